"""Single checks against servers on loopback, and the addresses that they may reach."""

import asyncio
import errno
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from controllers.api.routing import HealthCheck
from controllers.probe.delegation import HostAddresses
from controllers.providers.shared.health.check import (
    DENIED,
    LOCAL_ERROR,
    NO_ROUTE,
    SUCCESS,
    UNREACHABLE,
    UNRESOLVED,
    Checker,
    Result,
    Target,
    build_request,
)
from controllers.providers.shared.health.networks import AllowedNetworks
from tests.server.certificate import write_certificate
from tools.ports import free_port

NAMES = {"web.test": ["127.0.0.1"], "mixed.test": ["10.0.0.1", "127.0.0.1"], "db.team.svc": ["127.0.0.1"]}


@pytest.mark.parametrize(
    ("listed", "allowed", "denied"),
    [
        ("", "", "8.8.8.8 127.0.0.1"),
        ("public", "8.8.8.8 2606:4700::1 64:ff9b::808:808", "10.0.0.1 fd00::1 100.64.0.1 168.63.129.16 64:ff9b::a00:1"),
        (
            "0.0.0.0/0 ::/0",
            "10.0.0.1 fd00::1",
            "127.0.0.1 ::1 169.254.169.254 fe80::1 ::ffff:127.0.0.1 0.0.0.0 :: 224.0.0.1 fd00:ec2::254",
        ),
        ("127.0.0.0/8 ::1 0.0.0.0/32", "127.0.0.2 ::1 ::ffff:127.0.0.1", "169.254.1.1 0.0.0.0 8.8.8.8"),
        ("public", "", "64:ff9b:1::a00:1 2002:a00:1:: 2001::f5ff:fffe ::a00:1 ::ffff:0:a00:1 ::ffff:a00:1"),
        ("public", "", "2606:4700::5efe:a00:1 fec0::1 192.0.0.192 3fff::1"),
        ("::/0", "", "64:ff9b:1::7f00:1 2002:a9fe:a9fe:: ::7f00:1"),
        ("64:ff9b:1::/96", "64:ff9b:1::a00:1", "2002:a00:1::"),
        ("127.0.0.1 64.0.0.0/2", "127.0.0.1 64.0.0.1", "127.0.0.2"),
    ],
)
def test_allowed_networks(listed: str, allowed: str, denied: str) -> None:
    networks = AllowedNetworks.parse(listed.split())
    assert list(filter(networks.allows, f"{allowed} {denied}".split())) == allowed.split()


def test_a_prefix_with_host_bits_is_an_error() -> None:
    with pytest.raises(ValueError, match="without host bits"):
        AllowedNetworks.parse(["10.0.0.1/8"])


async def resolve(name: str) -> HostAddresses:
    return HostAddresses(frozenset(NAMES.get(name, ())), complete=name != "timeout.test")


def checker(network: str = "127.0.0.1") -> Checker:
    return Checker(AllowedNetworks.parse([network]), resolve)


def target(port: int, value: str = "127.0.0.1", **settings: Any) -> Target:
    check = HealthCheck.model_validate({"protocol": "HTTP", "port": port, **settings})
    return Target.build(value, check, is_name=value[-1].isalpha())


@asynccontextmanager
async def serve(response: bytes | None, tls: ssl.SSLContext | None = None) -> AsyncIterator[tuple[int, list[bytes]]]:
    """Yield the port and the requests of a server. Without a response, it waits for the client to give up."""
    requests: list[bytes] = []

    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        requests.append(await reader.read(4096))
        writer.write(await reader.read() if response is None else response)
        writer.close()

    async with await asyncio.start_server(handle, "127.0.0.1", 0, ssl=tls) as server:
        yield server.sockets[0].getsockname()[1], requests


@pytest.mark.parametrize(
    ("response", "message"),
    [
        (b"HTTP/1.1 200 OK\r\n\r\n", ""),
        (b"HTTP/1.0 399\r\n", ""),
        (b"HTTP/1.1 302 Found\r\nLocation: /elsewhere\r\n\r\n", ""),
        (b"HTTP/1.1 400 secret\r\n\r\nsecret", "HTTP status 400"),
        (b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 503 No\r\n\r\n", "HTTP status 503"),
        (b"HTTP/1.1 100 Continue\r\n\r\n" * 100, "no valid HTTP response"),
        (b"SSH-2.0-secret\r\nHTTP/1.1 200 OK\r\n", "no valid HTTP response"),
        (b"x" * 20000, "no valid HTTP response"),
        (b"", "no valid HTTP response"),
    ],
    ids=range(9),
)
async def test_only_the_status_code_counts(response: bytes, message: str) -> None:
    async with serve(response) as (port, requests):
        result = await checker().check(target(port, path="/up?x=1", host="www.test"))
    assert (result.message, result == SUCCESS) == (message, not message)
    (request,) = requests
    assert request.startswith(f"GET /up?x=1 HTTP/1.1\r\nHost: www.test:{port}\r\n".encode())


def test_the_host_defaults_to_the_value() -> None:
    assert b"Host: [2001:db8::1]\r\n" in build_request("2001:db8::1", target(80, "2001:db8::1"))
    assert b"Host: web.test\r\n" in build_request("192.0.2.1", target(443, "web.test", protocol="HTTPS"))


@pytest.mark.real_process  # The simulator skips TLS.
async def test_connection_failures() -> None:
    assert (await checker().check(target(free_port(), protocol="TCP"))).message == "connection refused"
    async with serve(None) as (port, _):
        assert await checker().check(target(port, protocol="TCP")) == SUCCESS
        assert (await checker().check(replace(target(port), timeout_s=0))).message == "timed out"
    async with serve(b"HTTP/1.1 200 OK\r\n\r\n") as (port, _):
        assert (await checker().check(target(port, protocol="HTTPS"))).message == "TLS error"


@pytest.mark.real_process  # The simulator skips TLS.
async def test_https_accepts_any_certificate(tmp_path: Path) -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*write_certificate(tmp_path, 1))
    async with serve(b"HTTP/1.1 204 No Content\r\n\r\n", tls) as (port, _):
        assert await checker().check(target(port, protocol="HTTPS")) == SUCCESS


async def test_a_name_is_checked_only_at_allowed_addresses() -> None:
    async with serve(b"HTTP/1.1 200 OK\r\n\r\n") as (port, requests):
        for value in ("web.test", "127.0.0.1"):
            assert await checker("0.0.0.0/0").check(target(port, value)) == DENIED
        assert await checker().check(target(port, "db.team.svc")) == DENIED
        assert (await checker().check(target(port, "gone.test"))).message == "the name does not resolve"
        assert await checker().check(target(port, "mixed.test")) == SUCCESS
    assert len(requests) == 1


@pytest.mark.parametrize(("status", "message"), [(401, ""), (503, ""), (200, "HTTP status 200")])
async def test_expected_statuses_replace_the_default(status: int, message: str) -> None:
    async with serve(f"HTTP/1.1 {status} X\r\n\r\n".encode()) as (port, _):
        assert (await checker().check(target(port, expectedStatuses=[401, 503]))).message == message


async def test_a_resolver_failure_is_inconclusive() -> None:
    assert await checker().check(target(80, "timeout.test")) == UNRESOLVED


@pytest.mark.parametrize(
    ("number", "expected"),
    [
        (errno.EMFILE, LOCAL_ERROR),
        (errno.EADDRNOTAVAIL, LOCAL_ERROR),
        (errno.EHOSTUNREACH, UNREACHABLE),
        (errno.ENETUNREACH, UNREACHABLE),
    ],
)
async def test_errors_with_a_local_route(number: int, expected: Result) -> None:
    with patch("asyncio.open_connection", side_effect=OSError(number, "")):
        assert await checker().check(target(80)) == expected


async def test_an_address_without_a_route_is_inconclusive() -> None:
    with (
        patch("asyncio.open_connection", side_effect=OSError(errno.ENETUNREACH, "")),
        patch("controllers.providers.shared.health.check.has_route", return_value=False),
    ):
        assert await checker().check(target(80)) == NO_ROUTE
