"""What `dns-api up` does when it cannot use its data directory: answer DNS queries, and refuse every API request."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Final

import structlog

from dns_api.standalone.apiserver.server import UnavailableApi
from dns_api.standalone.store.data_dir import find_disk_problem
from dns_api.standalone.store.database import read_objects
from dns_api.standalone.store.errors import DataDirUnusableError
from dns_api.standalone.store.record import Record
from dns_api.standalone.up.config import UpConfig
from dns_api.standalone.up.kubeconfig import write_kubeconfig
from dns_api.standalone.up.name_servers import NameServers
from lib.base.ratelimit import Backoff
from server.sources.hosted.manifest import HOSTED_ZONES

DISK_POLL_INTERVAL_S: Final = 1.0
_BACKOFF: Final = Backoff(first_s=1.0, base_s=5.0, cap_s=300.0)

log = structlog.get_logger(__name__)


class DegradedMode:
    """The name servers keep running between attempts to start normally, and the attempt that succeeds takes them over."""

    def __init__(self, config: UpConfig, servers: NameServers) -> None:
        self._config = config
        self._servers = servers
        self._attempts = 0

    @asynccontextmanager
    async def serve(self, error: DataDirUnusableError) -> AsyncIterator[None]:
        """Answer API requests with `error` until the context exits.

        Raises:
            DataDirUnusableError: There are no zones to serve, or the API's credentials are unusable.
        """
        config = self._config
        if not await self._servers.start_degraded(self._read_hosted_zones):
            raise error
        message = f"dns-api cannot use its data directory, so it only answers DNS queries: {error}"
        async with UnavailableApi(config.data_dir, *config.api, message) as api:
            with suppress(DataDirUnusableError):  # The existing file still works if the address is the same.
                write_kubeconfig(config.kubeconfig, api.url, ca_pem=api.security.ca_pem, token=api.security.token)
            yield

    def _read_hosted_zones(self) -> list[Record] | None:
        """Return None if the database is unreadable. It comes first, because the caches can lack acknowledged changes."""
        try:
            return read_objects(self._config.data_dir, HOSTED_ZONES.group, HOSTED_ZONES.plural)
        except DataDirUnusableError:
            log.warning("Cannot read the database. Serving the cached snapshots, which can lack the latest changes.")
            return None

    async def wait_until_retry(self) -> None:
        """Return when it is worth starting normally."""
        await asyncio.sleep(_BACKOFF.delay_s(self._attempts))
        self._attempts += 1
        while find_disk_problem(self._config.data_dir):  # noqa: ASYNC110 - polls the file system
            await asyncio.sleep(DISK_POLL_INTERVAL_S)
