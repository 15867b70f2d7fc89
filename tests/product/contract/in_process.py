"""An in-process API server with a manager and name server that can be restarted separately.

Admission uses the most recently created manager, even while it is stopped.
"""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Any

from controllers.core.webhook.handler import AdmissionHook
from controllers.manager import Manager, ManagerConfig
from controllers.providers.hosted.config import HostedConfig
from controllers.providers.hosted.registration import enable_hosted
from kube.client import Client
from kube.transport import ClientConfig
from server.app import NameServer
from server.config import Address, ServerConfig
from standalone.up.config import SERVER_NAME, SERVER_SERVICE, SYSTEM_NAMESPACE
from standalone.up.install import publish_server_endpoint
from tests.server.client import DnsClient
from tests.standalone.preinstalled import preinstalled_api

LEASES = ("coordination.k8s.io", "leases")


class InProcessProduct:
    """One product on one data directory."""

    client: Client

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._stack = AsyncExitStack()
        self._hooks: dict[str, AdmissionHook] = {}
        self._manager: asyncio.Task[None] | None = None
        self._server: NameServer | None = None

    async def start(self) -> None:
        self._api = await self._stack.enter_async_context(preinstalled_api(self._folder / "api"))
        self.client = await self._stack.enter_async_context(Client(ClientConfig(self._api.url)))
        for hook in self._make_manager().admission.hooks():
            ref = hook.resource
            self._api.register_admission(
                ref.group,
                ref.version,
                ref.plural,
                hook.subresource,
                hook.operations,
                self._review(hook.path),
                name="test",
            )
        await self.start_manager()
        await self.start_server()

    async def stop(self) -> None:
        await self.kill_manager()
        await self.stop_server()
        await self._stack.aclose()

    @property
    def has_manager(self) -> bool:
        return self._manager is not None

    @property
    def target(self) -> DnsClient:
        """A DNS client for the name server, which must be running."""
        assert self._server is not None
        return DnsClient(*self._server.addresses[0])

    @property
    def writes(self) -> int:
        """Number of committed API writes, excluding Leases."""
        return sum(count for resource, count in self._api.writes.items() if resource != LEASES)

    async def start_manager(self) -> None:
        """Start the manager if it is stopped, and wait for its caches to sync."""
        if self._manager is None:
            manager = self._make_manager()
            self._manager = asyncio.create_task(manager.run())
            await manager.synced.wait()

    async def kill_manager(self) -> None:
        """Cancel the manager task."""
        task, self._manager = self._manager, None
        if task is not None:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task

    async def start_server(self) -> None:
        if self._server is None:
            config = ServerConfig(
                listen=(Address("127.0.0.1", 0),),
                name=SERVER_NAME,
                client=self.client,
                cache_dir=self._folder / "snapshots",
            )
            self._server = NameServer(config)
            await self._server.start()
            address = self._server.addresses[0]
            await publish_server_endpoint(self.client, address.host, address.port)

    async def stop_server(self) -> None:
        """Stop the name server but keep its endpoint, as after a crash."""
        server, self._server = self._server, None
        if server is not None:
            await server.stop()

    def _make_manager(self) -> Manager:
        config = ManagerConfig(
            SERVER_NAME, SYSTEM_NAMESPACE, (enable_hosted(HostedConfig(SYSTEM_NAMESPACE, SERVER_SERVICE)),)
        )
        manager = Manager(self.client, config)
        self._hooks = {hook.path: hook for hook in manager.admission.hooks()}
        return manager

    def _review(self, path: str) -> Any:
        async def admit(review: Any) -> Any:
            return await self._hooks[path].handler(review)

        return admit
