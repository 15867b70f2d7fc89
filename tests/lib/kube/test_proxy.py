"""Tests for the proxy variables. `tests/dns_api/cli/test_connection_kubeconfig.py` compares those that need no DNS with kubectl."""

import pytest

from lib.kube.client import Client
from lib.kube.errors import ConfigError, NotFound
from lib.kube.objects import ResourceRef
from lib.kube.proxy import select_proxy
from lib.kube.transport import ClientConfig
from tests.lib.kube.fake_api import FakeApi

SECRETS = ResourceRef("", "v1", "secrets", "Secret")


@pytest.mark.parametrize(
    ("no_proxy", "direct", "proxied"),
    [
        ("", "localhost 127.8.0.1 [::1] [::ffff:127.0.0.1]", "a.test a.test. localhost.test 10.0.0.1"),
        ("x, A.test ,", "a.test b.A.test:6443", "ba.test a.test.org"),
        (".a.test", "b.a.test", "a.test"),
        ("*.a.test", "c.b.a.test", "a.test"),
        ("a.test:443", "a.test b.a.test:443", "a.test:6443"),
        ("bücher.test", "xn--bcher-kva.test bücher.test", "bucher.test"),
        ("10.0.0.0/8,fd00::/8", "10.2.3.4:6443 [fd00::1]", "11.0.0.1 [fe00::1] a.test"),
        ("2001:db8:0::1", "[2001:db8::1]:6443", "[2001:db8::2]"),
        ("[2001:db8::1]:6443", "[2001:db8::1]:6443", "[2001:db8::1]"),
        (":443,0.1,10.0.0.0/99,https://a.test", "", "10.0.0.1 a.test"),
    ],
)
def test_no_proxy_exempts_only_the_servers_that_it_matches(no_proxy: str, direct: str, proxied: str) -> None:
    environ = {"HTTPS_PROXY": "proxy.test:3128", "NO_PROXY": no_proxy}
    expected = dict.fromkeys(direct.split()) | dict.fromkeys(proxied.split(), "http://proxy.test:3128")
    assert {host: select_proxy(f"https://{host}", None, environ) for host in expected} == expected


def test_socks_variable_is_refused_only_if_it_applies() -> None:
    environ = {"HTTPS_PROXY": "socks5h://127.0.0.1:1080"}
    assert select_proxy("https://localhost", None, environ) is None
    assert select_proxy("http://a.test", None, environ) is None
    with pytest.raises(ConfigError, match="HTTPS_PROXY: SOCKS"):
        select_proxy("https://a.test", None, environ)


@pytest.mark.parametrize(
    ("credentials", "header"),
    [("", None), ("me@", "Basic bWU6"), (":pw@", "Basic OnB3"), ("me:pw@", "Basic bWU6cHc=")],
)
async def test_proxy_gets_the_credentials_in_its_url(api: FakeApi, credentials: str, header: str | None) -> None:
    config = ClientConfig("http://api.test", proxy=f"http://{credentials}127.0.0.1:{api.port}")
    async with Client(config, field_manager="tester") as client:
        with pytest.raises(NotFound):
            await client.get(SECRETS, namespace="team", name="missing")
    assert api.requests[0].headers.get("Proxy-Authorization") == header
