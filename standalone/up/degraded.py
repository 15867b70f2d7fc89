"""What `dns-api up` does when it cannot use its data directory: answer from the snapshots, and refuse every API request."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import replace
from typing import Final

from kube.client import Client
from kube.ratelimit import Backoff
from server.app import NameServer
from server.storage import CacheError
from standalone.apiserver.server import ApiListener, UnavailableApi
from standalone.store.data_dir import find_disk_problem
from standalone.store.errors import DataDirUnusableError
from standalone.up.config import UpConfig
from standalone.up.kubeconfig import write_kubeconfig
from standalone.up.server_groups import group_server_config, start_group_server

DISK_POLL_INTERVAL_S: Final = 1.0
_BACKOFF: Final = Backoff(first_s=1.0, base_s=5.0, cap_s=300.0)


class DegradedMode:
    """The name server keeps running between attempts to start normally, until `stop_name_server`."""

    def __init__(self, config: UpConfig) -> None:
        self._config = config
        self._name_server: NameServer | None = None
        self._name_server_stack = AsyncExitStack()
        self._attempts = 0

    @asynccontextmanager
    async def serve(self, error: DataDirUnusableError) -> AsyncIterator[NameServer]:
        """Answer API requests with `error` until the context exits.

        Raises:
            DataDirUnusableError: There are no zones to serve, or the API's credentials are unusable.
        """
        config = self._config
        if not os.access(config.snapshots, os.R_OK):
            raise error
        message = f"dns-api cannot use its data directory, so it only answers DNS queries: {error}"
        async with UnavailableApi(config.data_dir, *config.api, message) as api:
            with suppress(DataDirUnusableError):  # The existing file still works if the address is the same.
                write_kubeconfig(config.kubeconfig, api.url, ca_pem=api.security.ca_pem, token=api.security.token)
            if self._name_server is None:
                self._name_server = await self._start_name_server(api)
            if self._name_server is None:
                raise error
            yield self._name_server

    async def wait_until_retry(self) -> None:
        """Return when it is worth starting normally."""
        await asyncio.sleep(_BACKOFF.delay_s(self._attempts))
        self._attempts += 1
        while find_disk_problem(self._config.data_dir):  # noqa: ASYNC110 - polls the file system
            await asyncio.sleep(DISK_POLL_INTERVAL_S)

    async def stop_name_server(self) -> None:
        """Release the DNS addresses and the snapshots."""
        self._name_server = None
        await self._name_server_stack.aclose()

    async def _start_name_server(self, api: ApiListener) -> NameServer | None:
        """Start a name server that treats the fault like any other API outage. Return None if it has no zones."""
        client = await self._name_server_stack.enter_async_context(Client(api.access()))
        name_server = NameServer(replace(self._config.server, client=client, cache_dir=self._config.snapshots))
        try:
            await name_server.start()
        except CacheError:
            return None
        self._name_server_stack.push_async_callback(name_server.stop)
        servers = [name_server]
        for group in self._config.server_groups:
            with suppress(CacheError, DataDirUnusableError):  # The other groups are still worth serving.
                config = group_server_config(self._config, group, client)
                servers.append(await start_group_server(self._name_server_stack, config))
        return name_server if any(each.catalog.apexes for each in servers) else None
