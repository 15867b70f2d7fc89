"""An in-process API server with a manager and name server that can be restarted separately."""

from pathlib import Path

from controllers.providers.hosted.config import HostedConfig
from controllers.providers.hosted.registration import enable_hosted
from dns_api.standalone.up.config import SERVER_NAME, SERVER_SERVICE, SYSTEM_NAMESPACE
from dns_api.standalone.up.install import publish_server_endpoint
from server.app import NameServer
from server.config import Address, ServerConfig
from tests.server.client import DnsClient
from tests.support.installation import Installation

LEASES = ("coordination.k8s.io", "leases")


class InProcessProduct(Installation):
    """One product on one data directory."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder, enable_hosted(HostedConfig(SYSTEM_NAMESPACE, SERVER_SERVICE)))
        self._server: NameServer | None = None

    async def start(self) -> None:
        await super().start()
        self._stack.push_async_callback(self.stop_server)
        await self.start_server()

    @property
    def target(self) -> DnsClient:
        """A DNS client for the name server, which must be running."""
        assert self._server is not None
        return DnsClient(*self._server.addresses[0])

    @property
    def writes(self) -> int:
        """Number of committed API writes, excluding Leases."""
        return sum(count for resource, count in self.api.writes.items() if resource != LEASES)

    async def start_server(self) -> None:
        if self._server is None:
            config = ServerConfig(
                listen=(Address("127.0.0.1", 0),),
                name=SERVER_NAME,
                client=self.client,
                cache_dir=self.folder / "snapshots",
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
