"""dyndns2 requests and passwords."""

import asyncio
from base64 import b64encode
from dataclasses import replace
from typing import Any
from urllib.parse import parse_qsl

import pytest

from controllers.api.update_key import Dyndns
from controllers.apps.update.dyndns import AddressRequest, BadRequestError, parse_request
from controllers.apps.update.keys import parse_credentials
from tests.controllers.apps.update.harness import KEY, SECRET, Gateway

PASSWORD = b"a:sixteen-bytes!"
LOGIN = f"Basic {b64encode(b'key.team:' + PASSWORD).decode()}"


def parse(query: str, authorization: str = LOGIN) -> AddressRequest:
    return parse_request(authorization, parse_qsl(query, keep_blank_values=True), "::ffff:198.51.100.1")


@pytest.mark.parametrize(
    ("query", "addresses"),
    [
        ("", "198.51.100.1"),
        ("myip=&wildcard=NOCHG&mx=&backmx=NO&offline=no&system=dyndns", "198.51.100.1"),
        ("myip=192.0.2.1,&myipv4=192.0.2.1", "192.0.2.1"),
        ("myip=192.0.2.1&myipv6=2001:DB8::1%25eth0", "192.0.2.1 2001:db8::1"),
        ("myip=0.0.0.0,2001:db8::1", "2001:db8::1"),
        *((f"{name}=203.0.113.77", "203.0.113.77") for name in ("ip", "IP", "ipv4", "myip4", "ipaddr", "ip_address")),
        *((f"{name}=2001:db8::7", "2001:db8::7") for name in ("ipv6", "ip6", "ip6addr", "address", "wanipv6")),
        ("ipv4=auto&ipv6=2001:db8::7/128", "198.51.100.1 2001:db8::7"),
        ("myip=203.0.113.2,2001:db8:1:200::/64", "203.0.113.2"),
        ("myip=203.0.113.2&ip6lanprefix=2001:db8:1:200::/64", "203.0.113.2"),
    ],
)
def test_addresses(query: str, addresses: str) -> None:
    request = parse(f"hostname=A.example.com.,*.example.com&{query}")
    assert (request.username, request.password) == ("key.team", PASSWORD)
    assert request.hostnames == ("a.example.com", "*.example.com")
    assert " ".join(map(str, request.addresses)) == addresses


@pytest.mark.parametrize(
    ("query", "authorization", "code"),
    [
        ("hostname=a.b", LOGIN.replace("Basic", "Bearer"), "badauth"),
        ("hostname=a.b", "Basic /w==", "badauth"),
        ("", LOGIN, "notfqdn"),
        ("hostname=a.b,home", LOGIN, "notfqdn"),
        ("hostname=a%0a.b", LOGIN, "notfqdn"),
        ("hostname=" + "a.b," * 21, LOGIN, "numhost"),
        ("hostname=a.b&myip=<ipaddr>", LOGIN, "badagent"),
        ("hostname=a.b&myip=" + "::1," * 17, LOGIN, "badagent"),
        ("hostname=a.b&wildcard=ON", LOGIN, "badagent"),
        ("hostname=a.b&myip=0.0.0.0", LOGIN, "dnserr"),
        ("hostname=a.b&dnsto=203.0.113.77", LOGIN, "badagent"),
        ("hostname=a.b&myip=192.0.2.1&aaaa=2001:db8::1", LOGIN, "badagent"),
        ("hostname=a.b&ipv6prefix=2001:db8::/64", LOGIN, "badagent"),
    ],
)
def test_bad_request(query: str, authorization: str, code: str) -> None:
    with pytest.raises(BadRequestError) as raised:
        parse(query, authorization)
    assert raised.value.code == code


@pytest.mark.parametrize(
    ("password", "is_enabled", "is_valid"),
    [
        (PASSWORD, True, True),
        (PASSWORD, False, False),
        (b"short", True, False),
        (b"", True, False),
        (b64encode(SECRET), True, False),
    ],
)
def test_password(password: bytes, is_enabled: bool, is_valid: bool) -> None:
    key = replace(KEY, spec=KEY.spec.model_copy(update={"dyndns": Dyndns() if is_enabled else None}))
    data = {"secret": b64encode(b64encode(SECRET)), "password": b64encode(password + b"\n")}
    credentials = parse_credentials(key, {"metadata": {}, "data": data})
    assert (credentials.has_password(password), credentials.has_password(password + b"x")) == (is_valid, False)


async def test_request_is_bound_by_the_scope_rate_and_current_password_of_its_key() -> None:
    tasks: Any = asyncio
    gateway = Gateway(tasks)
    gateway.use_key("team", "www", "new", types="A", dyndns={}, requestsPerSecond=1)
    gateway.secret["data"]["password"] = b64encode(PASSWORD)

    async def send(query: str) -> list[str]:
        return [each.code for each in await gateway.gateway.update_addresses(parse(query))]

    hostnames = "hostname=www.example.com,new.example.com,static.example.com,www.example.net"
    assert await send(f"{hostnames}&myip=192.0.2.1") == ["nochg", "good", "nohost", "nohost"]
    assert await send("hostname=new.example.com&myip=::1") == ["nohost"]
    gateway.secret["data"]["password"] = b64encode(PASSWORD + b"new")
    assert await send("hostname=new.example.com") == ["badauth"]
    gateway.secret["data"]["password"] = b64encode(PASSWORD)
    await gateway.gateway._keys.read_current(gateway.update_key)
    assert await send("hostname=" + "new.example.com," * 20) == ["911"]
