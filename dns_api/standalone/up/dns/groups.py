"""The name servers of `dns-api up`, one for each server group.

They can answer from their snapshots while there is no API server: during a start, and in degraded mode. When the API
server is ready, the same servers connect to it, so no query is lost. This module must not import the controllers.
"""

import asyncio
import os
from collections.abc import AsyncGenerator, Callable, Container, Mapping, Sequence
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import orjson
import structlog

from dns_api.standalone.store.data_dir import write_private
from dns_api.standalone.store.errors import DataDirUnusableError
from dns_api.standalone.up.dns.channel import Channel
from lib.base.files import fsync_directory
from lib.kube.client import Client
from lib.kube.transport import ClientConfig
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from server.answer.gateway_client import RESPONSE_TIMEOUT_S
from server.app import NameServer
from server.config import Address, ServerConfig
from server.credential import JoinCode
from server.monitoring import ServerCollector
from server.process import STARTUP_ERRORS
from server.storage import CacheError
from server.transfer.config import TransferConfig

METRICS_TIMEOUT_S: Final = 2.0

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class DnsSettings:
    """The settings of the name server process. `configs` is by group, and `prepare_process` sets up logging."""

    data_dir: Path
    configs: Mapping[str, ServerConfig]
    prepare_process: Callable[[], None]

    @property
    def default(self) -> ServerConfig:
        return self.configs[DEFAULT_SERVER_GROUP]

    @property
    def caches(self) -> dict[str, Path]:
        """The snapshot directory of each group."""
        caches = {group: self.data_dir / f"snapshots-{group}" for group in self.configs}
        return caches | {DEFAULT_SERVER_GROUP: self.data_dir / "snapshots"}

    @property
    def record(self) -> Path:
        """The file that records what was served at the last clean shutdown."""
        return self.caches[DEFAULT_SERVER_GROUP] / "last-served"


class GroupStatus(NamedTuple):
    """The bound addresses of a group's server, and the number of its zones."""

    addresses: tuple[Address, ...]
    zones: int


class GroupServers:
    """The servers of all groups. The methods that start servers return the status of all that are running.

    A server writes its cache after it serves a change, so the cache can be older than an answer that a client has
    seen. `stop` therefore records what was served last, and `connect` removes that record before anything can change.
    """

    def __init__(self, settings: DnsSettings, parent: Channel) -> None:
        self._settings = settings
        self._parent = parent
        self._running: dict[str, NameServer] = {}
        self._collectors: dict[NameServer, ServerCollector] = {}
        self._codes: Mapping[str, JoinCode] = {}
        self._clients = {group: Client(partial(self._client_config, group)) for group in settings.configs}
        self._stack = AsyncExitStack()
        self._namespace = settings.default.namespace
        self._record = settings.record

    async def start_early(self) -> dict[str, GroupStatus]:
        """Start each server whose cache has exactly what it served last."""
        fingerprints = self._read_record()
        for group in self._stopped_groups():
            if group not in fingerprints:
                continue
            try:
                await self._start_from_cache(group, fingerprints[group])
            except STARTUP_ERRORS as error:  # If the problem remains, `connect` reports it.
                log.info("Cannot answer from the snapshots yet.", group=group, reason=str(error))
        return self._statuses()

    async def start_degraded(self, objects: Mapping[str, Sequence[Mapping[str, Any]]]) -> dict[str, GroupStatus]:
        """Serve each group's HostedZones in `objects`, or else whatever its cache has."""
        for group in self._stopped_groups():
            with suppress(CacheError):  # The other groups are still worth serving.
                await self._start_from_cache(group, None, objects.get(group))
        return self._statuses()

    async def connect(self, codes: Mapping[str, JoinCode]) -> dict[str, GroupStatus]:
        """Make all servers follow the API server. Raises DataDirUnusableError, or what `NameServer.start` does."""
        self._remove_record()
        self._codes = codes
        for group, client in self._clients.items():
            await self._stack.enter_async_context(client)
            if group in self._running:
                await self._running[group].start_watch()
            else:
                server = self._build(group)
                await server.start()
                self._running[group] = server
        return self._statuses()

    async def reload(self) -> None:
        for server in list(self._running.values()):
            await server.reload()

    async def count_traffic(self) -> dict[str, dict[str, float]]:
        """Return the query counts of each group. A collector remembers which zones have a count of their own."""
        servers = self._running
        self._collectors = {each: self._collectors.get(each) or ServerCollector(each) for each in servers.values()}
        return {group: self._collectors[server].count_traffic() for group, server in servers.items()}

    async def stop(self) -> None:
        """Close the servers, and record what they served."""
        servers = self._running
        await self.close()
        self._write_record(servers)

    async def close(self) -> None:
        """Release the DNS addresses and the caches."""
        servers, self._running = self._running, {}
        async with self._stack:
            await asyncio.gather(*(server.stop() for server in servers.values()))

    def _statuses(self) -> dict[str, GroupStatus]:
        return {group: GroupStatus(each.addresses, len(each.catalog.apexes)) for group, each in self._running.items()}

    def _stopped_groups(self) -> list[str]:
        return [group for group in self._settings.configs if group not in self._running]

    async def _start_from_cache(
        self, group: str, fingerprint: str | None, objects: Sequence[Mapping[str, Any]] | None = None
    ) -> None:
        server = self._build(group)
        await server.start_from_cache(fingerprint, objects)
        self._running[group] = server

    def _build(self, group: str) -> NameServer:
        config = replace(
            self._settings.configs[group],
            client=self._clients[group],
            cache_dir=self._settings.caches[group],
            update_gateway=partial(self._forward_update, group),
            process_metrics=self._read_parent_metrics,
        )
        return NameServer(config)

    async def _client_config(self, group: str) -> ClientConfig:
        return self._codes[group].client_config()

    async def _forward_update(self, group: str, packet: bytes, client: str) -> AsyncGenerator[bytes]:
        async with asyncio.timeout(RESPONSE_TIMEOUT_S):
            replies = await self._parent.call("update", group, packet.hex(), client)
        for reply in replies:
            yield reply

    async def _read_parent_metrics(self) -> bytes:
        with suppress(OSError):  # The name server's own metrics are still worth having.
            async with asyncio.timeout(METRICS_TIMEOUT_S):
                return bytes(await self._parent.call("metrics"))
        return b""

    def _read_record(self) -> dict[str, str]:
        """Return the fingerprints by group, or none if the last run crashed or served another namespace."""
        try:
            # The data directory's permissions have not been checked yet.
            is_ours = self._record.stat().st_uid == os.geteuid()
            record = orjson.loads(self._record.read_bytes())
            return dict(record["groups"]) if is_ours and record["namespace"] == self._namespace else {}
        except OSError, ValueError, LookupError, TypeError:
            return {}

    def _write_record(self, servers: Mapping[str, NameServer]) -> None:
        fingerprints = {group: found for group, server in servers.items() if (found := server.snapshot_fingerprint())}
        if not fingerprints:  # If the servers never connected, the previous record is still true.
            return
        with suppress(DataDirUnusableError):  # Without the record, the next start only answers later.
            write_private(self._record, orjson.dumps({"namespace": self._namespace, "groups": fingerprints}))

    def _remove_record(self) -> None:
        if not os.access(self._record, os.F_OK):
            return
        try:
            self._record.unlink()
            fsync_directory(self._record.parent)
        except OSError as error:
            raise DataDirUnusableError(
                f"cannot remove {self._record}: {error.strerror}; check the directory's permissions"
            ) from error


def build_configs(
    default: ServerConfig, groups: Mapping[str, tuple[Address, ...]], follow_cnames_in: Container[str]
) -> dict[str, ServerConfig]:
    """Return the settings by group, given those of the default group and the addresses of the others."""
    configs = {DEFAULT_SERVER_GROUP: default}
    for group, listen in groups.items():
        follows = default.follow_cnames or group in follow_cnames_in
        configs[group] = replace(_group_config(default, group, listen), follow_cnames=follows)
    return configs


def _group_config(default: ServerConfig, group: str, listen: tuple[Address, ...]) -> ServerConfig:
    """Return the default server's settings for another group, without its own zones and listeners."""
    return replace(
        default,
        group=group,
        name=f"{default.name}-{group}",
        listen=listen,
        zone_files=(),
        zone_dirs=(),
        transfer=TransferConfig(key_files=default.transfer.key_files),
        http=(),
        tls=None,
    )
