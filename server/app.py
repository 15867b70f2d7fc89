"""Startup and shutdown of a name server's listeners, zone sources and transfers."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence, Set
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from ipaddress import ip_address
from typing import Any, Final

import structlog

from lib.zonemodel.name import Fqdn
from server.answer.forward import UpdateForwarder
from server.config import Address, ServerConfig
from server.listeners import Listeners
from server.monitoring import HealthServer
from server.observe.counters import Counters
from server.plane.factory import make_plane
from server.protocol.wire import ForwardedReply, Reply, Transport
from server.registration import registered
from server.sources.files import ZoneFileSource
from server.sources.hosted.cache import SnapshotCache
from server.sources.hosted.watcher import HostedZoneWatcher
from server.storage import CacheError
from server.transfer.service import TransferService

INITIAL_SYNC_TIMEOUT_S: Final = 1.0
"""How long startup waits for an unresponsive API server before serving from the cache."""

log = structlog.get_logger(__name__)


class NameServer:
    """A name server that runs on the current event loop.

    If the HostedZone watch fails permanently, the `failed` future receives the exception and the loaded zones are
    still served.
    """

    def __init__(self, config: ServerConfig) -> None:
        """Build the server. Raises CookieSecretError, CertificateError or DnstapMissingError."""
        if config.peers:
            config = replace(config, chaos=replace(config.chaos, is_synced=self._is_synced))
        plane = make_plane(config)
        self.catalog = plane.catalog
        self.transfers = TransferService(
            config.transfer,
            self.catalog,
            config.cache_dir,
            config.listen,
            self._answer_unsigned,
            config.limits.udp_payload_bytes,
            plane.transfer_encoder,
        )
        gateway = config.update_gateway
        forwarder = UpdateForwarder(gateway, self.transfers.keys) if gateway else None
        self.listeners = Listeners(config, plane, self.transfers.delegate, forwarder)
        self.failed: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.is_draining = False
        self._config = config
        self._started = False
        self._registration = AsyncExitStack()
        self._http: HealthServer | None = None
        self.zone_files = ZoneFileSource(config.zone_files, config.zone_dirs, self.catalog)
        self._watcher = self._make_watcher()
        if self._watcher is not None:
            self.transfers.delegate.relay_notify = self._watcher.relay_notify
        self._watch_task: asyncio.Task[None] | None = None

    @property
    def counters(self) -> Counters:
        """The up-to-date query and connection counters."""
        self.listeners.sync_counters()
        return self.listeners.counters

    @property
    def addresses(self) -> tuple[Address, ...]:
        """The bound DNS addresses in configuration order, with port 0 replaced by the assigned port."""
        return self.listeners.addresses

    @property
    def tls_addresses(self) -> tuple[Address, ...]:
        """The bound DNS over TLS addresses."""
        return self.listeners.tls_addresses

    @property
    def ports(self) -> tuple[int, ...]:
        return tuple(address.port for address in self.addresses)

    @property
    def http_port(self) -> int | None:
        """The health and metrics port, or None if HTTP is disabled."""
        return None if self._http is None else self._http.port

    @property
    def group(self) -> str:
        return self._config.group

    @property
    def is_ready(self) -> bool:
        """Whether the server is running, has loaded its zones, and is not the one that is cut off."""
        if not self._started or self.is_draining or self.is_cut_off:
            return False
        return self._watcher is None or self._watcher.is_ready

    @property
    def is_cut_off(self) -> bool:
        """Whether the server has lost the API server while one of its peers has not."""
        return self._watcher is not None and self._watcher.peers.is_cut_off

    def _is_synced(self) -> bool:
        return self.is_ready and self._watcher is not None and self._watcher.is_in_contact()

    @property
    def withheld_hosted_zones(self) -> Set[Fqdn]:
        """The domains whose HostedZone this server cannot load."""
        return frozenset() if self._watcher is None else self._watcher.store.withheld

    def snapshot_age_s(self) -> float | None:
        """Return the seconds since the last API server contact: infinity before the first, None if not configured."""
        return None if self._watcher is None else self._watcher.contact_age_s()

    def snapshot_fingerprint(self) -> str | None:
        """Return a hash of the served HostedZones, or None if the API server may have others."""
        watcher = self._watcher
        return watcher.store.fingerprint() if watcher is not None and watcher.is_complete else None

    async def start(self) -> None:
        """Bind the sockets, load the zones and start answering.

        Raises ListenError, CacheError, KeyFileError, ZoneFileError or InvalidZoneError, after releasing all
        resources.
        """
        async with self._close_on_error():
            await self._load()
            await self.start_watch()
            await self._listen()

    async def start_from_cache(
        self, fingerprint: str | None = None, objects: Sequence[Mapping[str, Any]] | None = None
    ) -> None:
        """Like `start`, but do not use the API client until `start_watch`.

        If `fingerprint` is given, raises CacheError unless the cache has exactly those snapshots.
        If `objects` is given, it has all current HostedZones, and they take precedence over the cache.
        """
        assert self._watcher is not None, "only HostedZones are cached"
        async with self._close_on_error():
            await self._load()
            if fingerprint not in (None, self._watcher.store.fingerprint()):
                raise CacheError(f"the cache in {self._config.cache_dir} differs from what was last served")
            if objects is not None:
                await self._watcher.load_objects(objects)
            await self._listen()

    async def start_watch(self) -> None:
        """Start following the HostedZones, and wait briefly for their current state."""
        if self._watcher is None:
            self.catalog.complete = True
            return
        self._watch_task = asyncio.create_task(self._watcher.run())
        self._watch_task.add_done_callback(self._on_watch_done)
        await self._watcher.wait_for_initial_sync(INITIAL_SYNC_TIMEOUT_S)

    @asynccontextmanager
    async def _close_on_error(self) -> AsyncIterator[None]:
        try:
            yield
        except BaseException:
            await self._close()
            raise

    async def _load(self) -> None:
        self.listeners.bind()
        if self._config.http:
            self._http = HealthServer(self, self._config.http, self._config.process_metrics)
        await self.transfers.load()
        await self.zone_files.load()
        if self._watcher is not None:
            await self._watcher.load()

    async def _listen(self) -> None:
        await self.listeners.start()
        self.transfers.start()
        if self._http is not None:
            await self._http.start()
        self._started = True
        config = self._config
        if config.client is not None and config.register:
            # Prefer an address that other machines can reach, and IPv4.
            address = min(self.addresses, key=lambda each: (ip_address(each.host).is_loopback, ":" in each.host))
            await self._registration.enter_async_context(
                registered(
                    config.client,
                    config.name,
                    config.advertise or address.host,
                    address.port,
                    any_api=bool(config.advertise),
                    group=config.group,
                )
            )
        log.info(
            "Name server started.",
            addresses=[str(address) for address in self.addresses],
            tls=[str(address) for address in self.tls_addresses],
            http_port=self.http_port,
        )

    async def stop(self) -> None:
        """Report not ready, keep answering for `linger_s` while clients move away, then shut down."""
        self.is_draining = True
        if self._started:
            self.listeners.begin_drain()
            await asyncio.sleep(self._config.limits.linger_s)
        await self._close()

    async def reload(self) -> None:
        """Reload master files, TSIG keys, the certificate and cookie secrets. Invalid files are logged and skipped."""
        self.listeners.reload()
        self.transfers.keys.reload()
        changed = await self.zone_files.reload()
        if self._watcher is not None:
            self._watcher.recheck_precedence(changed)

    async def _close(self) -> None:
        self.is_draining = True
        await self.listeners.stop()
        await self._registration.aclose()
        if self._watch_task is not None:
            self._watch_task.cancel()
            await asyncio.wait([self._watch_task])
        await self.transfers.stop()
        if self._watcher is not None:
            self._watcher.close()
        if self._http is not None:
            await self._http.stop()

    def _answer_unsigned(self, packet: bytes, client: str, transport: Transport) -> Reply:
        reply = self.listeners.matcher.answer(packet, client, transport)
        return reply.fallback if isinstance(reply, ForwardedReply) else reply

    def _make_watcher(self) -> HostedZoneWatcher | None:
        config = self._config
        if config.client is None:
            return None
        cache = None if config.cache_dir is None else SnapshotCache(config.cache_dir)
        watcher = HostedZoneWatcher(
            config.client,
            config.namespace,
            config.name,
            self.catalog,
            self.zone_files.serves,
            cache,
            config.limits.withheld_wait_s,
            config.group,
            config.peers,
            self.transfers.missing_keys,
        )
        self.transfers.keys.reload_handlers.append(watcher.report_again)
        return watcher

    def _on_watch_done(self, task: asyncio.Task[None]) -> None:
        if task.cancelled() or self.failed.done():
            return
        error = task.exception() or RuntimeError("the HostedZone watch stopped unexpectedly")
        log.error("HostedZone watch stopped.", error=str(error))
        self.failed.set_exception(error)
