"""A harness in which the embedded API server calls managers' webhooks over TLS."""

import io
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any

import aiohttp
import orjson
import pytest

from controllers.api.group import PROVIDERS
from controllers.core.webhook.manifests import validating_webhook_configuration
from controllers.core.webhook.server import ServingCertificate, WebhookConfig
from controllers.manager import Manager, ManagerConfig
from controllers.providers.hosted.config import HostedConfig
from controllers.providers.hosted.registration import enable_hosted
from tests.controllers.core.webhook.build import Manifest, provider
from tests.support.installation import ApiHarness
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.polling import wait_until

SYSTEM_NAMESPACE = "dns-api-system"


class Harness(ApiHarness):
    """An API server and any number of managers, used as an async context manager."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.authority = CertificateAuthority()
        self.pair = KeyPairFiles(directory)
        self.authority.write(self.pair, serial=1)
        self.managers: list[Manager] = []

    async def start(self) -> None:
        await super().start()
        connector = aiohttp.TCPConnector(ssl=self.authority.client_context())
        self.http = await self._stack.enter_async_context(aiohttp.ClientSession(connector=connector))
        manifest = {"apiVersion": PROVIDERS.api_version, "kind": PROVIDERS.kind, **provider()}
        await self.client.create(PROVIDERS, manifest)

    async def start_manager(self, port: int) -> Manager:
        """Start a manager and wait for its webhook server to be ready."""
        manager = self.manager(port)
        task = self.run_task(f"manager-{port}", manager.run())

        async def ready() -> bool:
            assert not task.done(), task.result()
            return await self.status(port, "/readyz") == 200

        await wait_until(ready)
        self.managers.append(manager)
        return manager

    def manager(self, port: int) -> Manager:
        """Create a manager without starting it."""
        certificate = ServingCertificate(self.pair.certificate, self.pair.key)
        webhook = WebhookConfig(certificate, "127.0.0.1", port)
        return Manager(
            self.client,
            ManagerConfig(
                f"manager-{port}", SYSTEM_NAMESPACE, (enable_hosted(HostedConfig(SYSTEM_NAMESPACE)),), webhook
            ),
        )

    async def status(self, port: int, path: str) -> int:
        """Return the HTTP status of a GET, or 0 if the connection fails."""
        try:
            async with self.http.get(f"https://localhost:{port}{path}") as response:
                return response.status
        except aiohttp.ClientConnectorError:
            return 0

    async def post(self, port: int, path: str, review: object) -> tuple[int, bytes]:
        return await self.send(port, path, orjson.dumps(review))

    async def send(self, port: int, path: str, body: bytes) -> tuple[int, bytes]:
        headers = {"Content-Type": "application/json"}
        address = f"https://localhost:{port}{path}?timeout=10s"
        async with self.http.post(address, data=io.BytesIO(body), headers=headers) as response:
            return response.status, await response.read()

    def call_webhooks(self, *ports: int) -> None:
        """Register the generated webhook configuration, sending requests to `ports` in round-robin order."""
        configuration = validating_webhook_configuration(self.managers[0].admission.hooks())
        for number, webhook in enumerate(configuration["webhooks"]):
            (rule,) = webhook["rules"]
            (group,), (version,), (resource,) = rule["apiGroups"], rule["apiVersions"], rule["resources"]
            plural, _, subresource = resource.partition("/")
            caller = self._caller(webhook["clientConfig"]["service"]["path"], ports, number)
            self.api.register_admission(
                group, version, plural, subresource or None, rule["operations"], caller, name=webhook["name"]
            )

    def _caller(self, path: str, ports: tuple[int, ...], start: int) -> Callable[[Manifest], Awaitable[Manifest]]:
        calls = start

        async def call(review: Mapping[str, Any]) -> Manifest:
            nonlocal calls
            calls += 1
            status, body = await self.post(ports[calls % len(ports)], path, review)
            assert status == 200, body
            response: Manifest = orjson.loads(body)
            return response

        return call


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[Harness]:
    async with Harness(tmp_path) as found:
        yield found
