"""The cloud providers' clients with the proxy variables that clusters really have, and with broken ones."""

import asyncio
import os
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

import pytest

from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.config import DEFAULT_RATE_LIMIT, ApiEndpoint
from controllers.providers.route53.identity.resource import IdentitySpec
from controllers.providers.route53.session import CredentialChain, SessionCache
from controllers.providers.shared.lifecycle.errors import ProviderError
from lib.base.ratelimit import RateLimiter
from lib.base.timestamp import utc_now
from lib.kube.objects import ObjectKey
from tests.controllers.providers.route53.harness import identity

type Call = Callable[[str], Awaitable[None]]
NOT_LOOPBACK = "0.0.0.0"  # Linux connects to this machine, but the proxy variables apply.
ODD_ENTRIES = "10.96.0.0/12,fd00:10:96::/112, [::1]:6443,fe80::1%eth0,,.svc,*.local,a b,host:port,http://[,bücher.test"


async def call_cloudflare(url: str) -> None:
    client = CloudflareClient("token", ApiEndpoint(url), RateLimiter(DEFAULT_RATE_LIMIT))
    try:
        await client.verify_token()
    finally:
        await client.close()


async def call_aws(url: str) -> None:
    chain = CredentialChain(ObjectKey("team", "aws"), IdentitySpec.model_validate(identity()["spec"]))
    await asyncio.to_thread(SessionCache(url, utc_now).get_caller_account, chain)


pytestmark = [pytest.mark.real_process, pytest.mark.parametrize("call", [call_cloudflare, call_aws])]


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "key")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")


@asynccontextmanager
async def listen(name: str, reached: set[str]) -> AsyncIterator[str]:
    """Yield the address of a server that adds its name to `reached` and hangs up."""

    def handle(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        reached.add(name)
        writer.close()

    async with await asyncio.start_server(handle, "127.0.0.1", 0) as server:
        yield f"{NOT_LOOPBACK}:{server.sockets[0].getsockname()[1]}"


@pytest.mark.parametrize(
    ("variables", "expected"),
    [
        ({"NO_PROXY": ODD_ENTRIES}, {"api"}),
        ({"HTTPS_PROXY": "http://{}", "NO_PROXY": ODD_ENTRIES}, {"proxy"}),
        ({"HTTPS_PROXY": "http://{}", "no_proxy": f"{ODD_ENTRIES},{NOT_LOOPBACK}"}, {"api"}),
        ({"HTTPS_PROXY": "ftp://{}", "NO_PROXY": "*"}, {"api"}),
        ({"https_proxy": "{}", "ALL_PROXY": "socks://{}"}, {"proxy"}),
        ({"HTTPS_PROXY": "", "HTTP_PROXY": "http://["}, {"api"}),
        ({"HTTPS_PROXY": "http://user:swordfish@{}"}, {"proxy"}),
        ({"HTTPS_PROXY": "http://user:swordfish@{}x"}, set()),
    ],
)
async def test_request_takes_the_configured_route(
    call: Call, variables: dict[str, str], expected: set[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    reached: set[str] = set()
    async with listen("api", reached) as api, listen("proxy", reached) as proxy:
        for name, value in variables.items():
            monkeypatch.setenv(name, value.format(proxy))
        with pytest.raises(ProviderError) as raised:
            await call(f"https://{api}")
    assert reached == expected
    assert "swordfish" not in raised.value.message


async def test_unreachable_proxy_is_an_outage(call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTPS_PROXY", "http://127.0.0.1:1")
    with pytest.raises(ProviderError) as raised:
        await call(f"https://{NOT_LOOPBACK}:2")
    assert raised.value.reason == "ProviderUnavailable"
