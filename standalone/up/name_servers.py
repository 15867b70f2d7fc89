"""The name servers of `dns-api up`, one for each server group.

They can answer from their snapshots while there is no API server: during a start, and in degraded mode. When the API
server is ready, the same servers connect to it, so no query is lost. This module must not import the controllers.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncGenerator, Callable, Container, Mapping, Sequence
from contextlib import AsyncExitStack, aclosing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import orjson
import structlog

from kube.client import Client
from kube.transport import Transport, TransportFactory, WarningHandler
from server.app import NameServer
from server.config import Address, ServerConfig
from server.process import STARTUP_ERRORS
from server.storage import CacheError, fsync_directory
from server.transfer.config import TransferConfig
from standalone.store.data_dir import restrict_to_owner, write_private
from standalone.store.errors import DataDirUnusableError
from standalone.store.record import Record
from zonemodel.hosted_zone import DEFAULT_SERVER_GROUP, SERVER_GROUP_LABEL

if TYPE_CHECKING:
    from controllers.apps.update.gateway import UpdateGateway

log = structlog.get_logger(__name__)


class NameServers:
    """The servers of all groups. `default` has the default group's settings, and `groups` the others' addresses.

    A server writes its cache after it serves a change, so the cache can be older than an answer that a client has
    seen. `stop` therefore records what was served last, and `connect` removes that record before anything can change.

    Attributes:
        running: The servers that are answering, by group.
        reload_requested: Set on SIGHUP.
    """

    def __init__(
        self,
        data_dir: Path,
        default: ServerConfig,
        groups: Mapping[str, tuple[Address, ...]],
        follow_cnames_in: Container[str] = (),
    ) -> None:
        self.running: dict[str, NameServer] = {}
        self.reload_requested = asyncio.Event()
        self._api: TransportFactory | None = None
        self._client = Client(TransportFactory(self._create_transport))
        self._gateway: UpdateGateway | None = None
        self._stack = AsyncExitStack()
        self._namespace = default.namespace
        self._caches = {DEFAULT_SERVER_GROUP: data_dir / "snapshots"}
        self.configs = {DEFAULT_SERVER_GROUP: default}
        for group, listen in groups.items():
            self._caches[group] = data_dir / f"snapshots-{group}"
            follows = default.follow_cnames or group in follow_cnames_in
            self.configs[group] = replace(_group_config(default, group, listen), follow_cnames=follows)
        self._record = self._caches[DEFAULT_SERVER_GROUP] / "last-served"

    @property
    def default(self) -> NameServer:
        """The running server of the default group."""
        return self.running[DEFAULT_SERVER_GROUP]

    def has_record(self) -> bool:
        """Return whether the last run recorded what it served, which `start_early` needs."""
        return bool(self._read_record())

    async def start_early(self) -> None:
        """Start each server whose cache has exactly what it served last. The others wait for `connect`."""
        fingerprints = self._read_record()
        for group in self._stopped_groups():
            if group not in fingerprints:
                continue
            try:
                await self._start_from_cache(group, fingerprints[group])
            except STARTUP_ERRORS as error:  # If the problem remains, `connect` reports it.
                log.info("Cannot answer from the snapshots yet.", group=group, reason=str(error))

    async def start_degraded(self, read_hosted_zones: Callable[[], Sequence[Record] | None]) -> bool:
        """Serve the stored HostedZones, or else whatever the caches have. Return False if there is nothing to serve."""
        if not os.access(self._caches[DEFAULT_SERVER_GROUP], os.R_OK):
            return False
        hosted_zones = read_hosted_zones()
        for group in self._stopped_groups():
            with suppress(CacheError):  # The other groups are still worth serving.
                objects = None if hosted_zones is None else self._select(hosted_zones, group)
                await self._start_from_cache(group, None, objects)
        has_zones = any(server.catalog.apexes for server in self.running.values())
        return has_zones and DEFAULT_SERVER_GROUP in self.running

    async def connect(self, api: TransportFactory, gateway: UpdateGateway) -> None:
        """Make all servers follow the API server, starting those that are not running. Call `stop` before it stops.

        Raises DataDirUnusableError, or what `NameServer.start` does.
        """
        self._remove_record()
        self._api = api
        await self._stack.enter_async_context(self._client)
        for group, cache in self._caches.items():
            _create_cache(cache)
            restrict_to_owner(cache)
            if group in self.running:
                await self.running[group].start_watch()
            else:
                server = self._build(group)
                await server.start()
                self.running[group] = server
        self._gateway = gateway

    def use_gateway(self, gateway: UpdateGateway | None) -> None:
        """Forward dynamic updates to another gateway, or answer them with SERVFAIL while there is none."""
        self._gateway = gateway

    async def stop(self) -> None:
        """Release the DNS addresses and the caches, and record what was served. The servers can be started again."""
        self._gateway = None
        servers, self.running = self.running, {}
        async with self._stack:
            for server in servers.values():
                self._stack.push_async_callback(server.stop)
        self._write_record(servers)

    def _stopped_groups(self) -> list[str]:
        return [group for group in self.configs if group not in self.running]

    def _select(self, hosted_zones: Sequence[Record], group: str) -> list[dict[str, Any]]:
        """Return the objects that a group's server would get from the API server."""
        visible = (each for each in hosted_zones if self._namespace in (None, each.key.namespace))
        return [each.object() for each in visible if each.labels.get(SERVER_GROUP_LABEL, DEFAULT_SERVER_GROUP) == group]

    async def _start_from_cache(
        self, group: str, fingerprint: str | None, objects: Sequence[Mapping[str, Any]] | None = None
    ) -> None:
        _create_cache(self._caches[group])
        server = self._build(group)
        await server.start_from_cache(fingerprint, objects)
        self.running[group] = server

    def _build(self, group: str) -> NameServer:
        config = replace(
            self.configs[group],
            client=self._client,
            cache_dir=self._caches[group],
            update_gateway=partial(self._forward_update, group),
            update_secrets=self._find_update_secret,
        )
        return NameServer(config)

    def _create_transport(self, user_agent: str, warn: WarningHandler | None) -> Transport:
        assert self._api is not None, "only `connect` opens the client"
        return self._api.create(user_agent, warn)

    async def _forward_update(self, group: str, packet: bytes, client: str) -> AsyncGenerator[bytes]:
        """Yield the gateway's responses. Without a gateway there are none, and the name server answers SERVFAIL.

        Waiting would not help, because the gateway rejects what was signed before its start as a possible replay.
        """
        if self._gateway is None:
            return
        async with aclosing(self._gateway.handle(packet, client, group=group)) as replies:
            async for reply in replies:
                yield reply

    def _find_update_secret(self, name: str) -> bytes | None:
        return None if self._gateway is None else self._gateway.cached_secret(name)

    def _read_record(self) -> dict[str, str]:
        """Return the fingerprints by group, or none if the last run crashed or served another namespace."""
        try:
            # The data directory's permissions have not been checked yet.
            is_ours = self._record.stat().st_uid == os.geteuid()
            record = orjson.loads(self._record.read_bytes())
            return dict(record["groups"]) if is_ours and record["namespace"] == self._namespace else {}
        except (OSError, ValueError, LookupError, TypeError):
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


def _create_cache(path: Path) -> None:
    with suppress(OSError):  # The name server reports an unusable cache directory.
        path.mkdir(mode=0o700)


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
