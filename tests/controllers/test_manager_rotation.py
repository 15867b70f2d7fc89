"""Tests for rotating the webhook certificate while requests are in flight."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import orjson
import pytest

from controllers.core.webhook.handler import AdmissionHandlers
from controllers.core.webhook.server import ServingCertificate, WebhookServer
from tests.controllers.core.webhook.build import FakeReader, record_set, review
from tests.controllers.manager_harness import harness
from tests.effort import effort
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.polling import wait_until

__all__ = ["harness"]

pytestmark = pytest.mark.real_process  # The simulator skips TLS.

PATH = "/validate/dns.appthrust.io/v1alpha1/recordsets"
REVIEWS = [
    review("recordsets", "CREATE", record_set()),
    review("recordsets", "CREATE", record_set("A", {"spec.ttl": 0})),
]
ROTATIONS = range(2, effort(4, full=7))
LIMIT_S = 60.0


class Load:
    """Eight concurrent clients. Half reuse their connection, and half reconnect for each request."""

    def __init__(self, port: int, authority: CertificateAuthority) -> None:
        self._url = f"https://localhost:{port}{PATH}"
        self._authority = authority
        self.responses: dict[bytes, int] = {}

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        async with asyncio.TaskGroup() as tasks:
            callers = [tasks.create_task(self._call(keep=bool(number % 2))) for number in range(8)]
            yield
            for caller in callers:
                caller.cancel()

    async def _call(self, *, keep: bool) -> None:
        connector = aiohttp.TCPConnector(ssl=self._authority.client_context(), force_close=not keep)
        async with aiohttp.ClientSession(connector=connector) as session:
            while True:
                for request in REVIEWS:
                    async with session.post(self._url, json=request) as response:
                        body = await response.read()
                        assert response.status == 200, body
                        self.responses[body] = self.responses.get(body, 0) + 1


@pytest.mark.slow
async def test_certificates_rotate_under_load(tmp_path: Path) -> None:
    authority, pair = CertificateAuthority(), KeyPairFiles(tmp_path)
    authority.write(pair, serial=1)
    certificate = ServingCertificate(pair.certificate, pair.key)
    hooks = AdmissionHandlers(FakeReader()).hooks()
    (handler,) = [hook.handler for hook in hooks if hook.path == PATH]
    expected = {orjson.dumps(await handler(request)) for request in REVIEWS}
    async with WebhookServer(hooks, certificate, host="127.0.0.1", port=0) as server:
        watcher = asyncio.create_task(certificate.watch(interval_s=0.001))
        load = Load(server.port, authority)
        async with asyncio.timeout(LIMIT_S), load.running():
            for serial in ROTATIONS:
                pair.key.write_text("half of a key")
                await _wait_for_responses(load, 40)
                assert await _serial(server.port, authority) == serial - 1
                authority.write(pair, serial)
                while await _serial(server.port, authority) != serial:
                    pass
                await _wait_for_responses(load, 40)
        watcher.cancel()
        await asyncio.gather(watcher, return_exceptions=True)

    assert set(load.responses) == expected


async def _wait_for_responses(load: Load, count: int) -> None:
    goal = sum(load.responses.values()) + count
    await wait_until(lambda: sum(load.responses.values()) >= goal)


async def _serial(port: int, authority: CertificateAuthority) -> int:
    _, writer = await asyncio.open_connection(
        "127.0.0.1", port, ssl=authority.client_context(), server_hostname="localhost"
    )
    found = writer.get_extra_info("peercert")["serialNumber"]
    writer.close()
    await writer.wait_closed()
    return int(found, 16)
