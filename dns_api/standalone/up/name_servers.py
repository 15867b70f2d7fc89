"""The supervisor of the name server process of `dns-api up`. This module must not import the controllers."""

import asyncio
import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

import structlog
from prometheus_client import generate_latest

from dns_api.standalone.store.data_dir import restrict_to_owner
from dns_api.standalone.store.record import Record
from dns_api.standalone.up.dns import MAIN_MODULE
from dns_api.standalone.up.dns.channel import CALL_ERRORS, CallError, Channel
from dns_api.standalone.up.dns.groups import DnsSettings, GroupStatus
from lib.base import system
from lib.base.child import Child
from lib.base.ratelimit import Backoff
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP, group_of_labels
from server.answer.forward import DRAIN_TIMEOUT_S
from server.config import Address
from server.credential import JoinCode

if TYPE_CHECKING:
    from controllers.apps.update.gateway import UpdateGateway
    from dns_api.standalone.apiserver.server import ApiServer

RESTART_BACKOFF: Final = Backoff(first_s=0.0, base_s=0.5, cap_s=5.0)
_COUNT_TIMEOUT_S: Final = 2.0
_STOP_MARGIN_S: Final = 10.0
_PING_INTERVAL_S: Final = 10.0
_MAX_SILENCE_S: Final = 60.0
_MAX_SILENCE_AT_START_S: Final = 600.0
"""A process that is killed because its zones take long to load would only have to load them again."""

log = structlog.get_logger(__name__)


class NameServers:
    """The name servers of all groups, in a child process that is restarted if it ends or hangs.

    Attributes:
        running: The servers that have started, by group.
        reload_requested: Set on SIGHUP.
        stop_requested: Set on SIGINT and SIGTERM.
    """

    def __init__(self, settings: DnsSettings) -> None:
        self.settings = settings
        self.running: dict[str, GroupStatus] = {}
        self.reload_requested = asyncio.Event()
        self.stop_requested = asyncio.Event()
        self._gateway: UpdateGateway | None = None
        self._child: Child | None = None
        self._channel: Channel | None = None
        self._receiver: asyncio.Task[None] | None = None
        self._supervisor: asyncio.Task[None] | None = None
        self._writable_caches: set[int] = set()
        self._is_starting = False

    @property
    def _max_silence_s(self) -> float:
        # A stop waits for the start, so a process that hangs there would otherwise hold up Ctrl-C for ten minutes.
        needs_zones = self._is_starting and not self.stop_requested.is_set()
        return _MAX_SILENCE_AT_START_S if needs_zones else _MAX_SILENCE_S

    @property
    def default(self) -> GroupStatus:
        """The running server of the default group."""
        return self.running[DEFAULT_SERVER_GROUP]

    def adopt(self, child: Child) -> None:
        """Use a process that was started before the settings were known."""
        self._child = child

    def has_record(self) -> bool:
        """Return whether the last run recorded what it served, which `start_early` needs."""
        return os.access(self.settings.record, os.R_OK)

    async def start_early(self) -> None:
        """Start each server whose cache has exactly what it served last. The others wait for `connect`."""
        if self.has_record():
            with suppress(*CALL_ERRORS):  # If the problem remains, `connect` reports it.
                await self._start("start_early")

    async def start_degraded(self, read_hosted_zones: Callable[[], Sequence[Record] | None]) -> bool:
        """Serve the stored HostedZones, or else whatever the caches have. Return False if there is nothing to serve."""
        if not os.access(self.settings.caches[DEFAULT_SERVER_GROUP], os.R_OK):
            return False
        objects = {}
        if (hosted_zones := read_hosted_zones()) is not None:
            objects = {group: self._select(hosted_zones, group) for group in self.settings.configs}
        await self._start("start_degraded", objects)
        return DEFAULT_SERVER_GROUP in self.running and any(each.zones for each in self.running.values())

    async def connect(self, api: ApiServer, gateway: UpdateGateway) -> None:
        """Make all servers follow the API server, starting those that are not running. Call `stop` before it stops.

        Raises DataDirUnusableError, ListenError or CallError.
        """
        restrict_to_owner(*self.settings.caches.values())
        codes = {}
        for group, config in self.settings.configs.items():
            token = api.admit_name_server(config.name, group)
            codes[group] = JoinCode(name=config.name, url=api.url, ca=api.security.ca_pem.decode(), token=token)
        await self._start("connect", codes)
        self._gateway = gateway

    def use_gateway(self, gateway: UpdateGateway | None) -> None:
        """Forward dynamic updates to another gateway, or answer them with SERVFAIL while there is none."""
        self._gateway = gateway

    async def reload_on_request(self) -> None:
        """Have the servers reload their files after each SIGHUP, until cancelled."""
        while True:
            await self.reload_requested.wait()
            self.reload_requested.clear()
            with suppress(*CALL_ERRORS):  # The process has logged the error, or its successor reads the files.
                await self._call("reload")

    async def count_traffic(self) -> dict[str, dict[str, float]] | None:
        """Return each group's query counts since the process started, or None if that does not answer."""
        with suppress(*CALL_ERRORS, ValueError, TypeError):
            async with asyncio.timeout(_COUNT_TIMEOUT_S):
                counts = await self._call("count_traffic")
            return {str(group): dict(each) for group, each in dict(counts).items()}
        return None

    async def stop(self) -> None:
        """Let the servers drain and record what they served, and end the process. They can be started again."""
        self._gateway = None
        self.running = {}
        timeout_s = self.settings.default.limits.linger_s + DRAIN_TIMEOUT_S + _STOP_MARGIN_S
        try:
            await _cancel(self._supervisor)
            with suppress(*CALL_ERRORS):  # Without the record, the next start only answers later.
                async with asyncio.timeout(timeout_s):
                    await self._call("stop")
        finally:
            await self._end_process()

    async def _start(self, method: str, *arguments: object) -> None:
        """Make a call that starts servers, and repeat it in each new process."""
        await _cancel(self._supervisor)
        await self._start_once(method, arguments)
        self._supervisor = asyncio.create_task(self._supervise(method, arguments))

    async def _start_once(self, method: str, arguments: Sequence[object]) -> None:
        caches = self._create_caches()
        # A confined process cannot use a directory that was created later, such as after the repair of a disk.
        if self._receiver is not None and (self._receiver.done() or caches != self._writable_caches):
            await self._end_process()
        if self._receiver is None:
            await self._begin_process()
            self._writable_caches = caches
        self._is_starting = True
        try:
            self.running = _parse_statuses(await self._call(method, *arguments))
        finally:
            self._is_starting = False

    async def _supervise(self, method: str, arguments: Sequence[object]) -> None:
        attempts = 0
        while True:
            if self._receiver is not None:
                started_at = system.monotonic()
                await asyncio.wait([self._receiver])
                log.warning("The name server process has ended; restarting it.", status=await self._end_process())
                if system.monotonic() - started_at > RESTART_BACKOFF.cap_s:
                    attempts = 0
            await asyncio.sleep(RESTART_BACKOFF.delay_s(attempts))
            attempts += 1
            try:
                await self._start_once(method, arguments)
            except CALL_ERRORS as error:
                log.error("Cannot restart the name server; retrying.", error=str(error))
                await self._end_process()
            except asyncio.CancelledError:
                await self._end_process()  # The next call must not find servers that are half started.
                raise

    async def _begin_process(self) -> None:
        configs = dict(self.settings.configs)
        for group, config in configs.items():
            if group in self.running:  # Where the system chose a port, it has been published.
                ports = (each.port for each in self.running[group].addresses)
                listen = tuple(
                    Address(each.host, each.port or port) for each, port in zip(config.listen, ports, strict=False)
                )
                configs[group] = replace(config, listen=listen)
        self._child = self._child or system.start_child(MAIN_MODULE)
        connection = self._child.begin(replace(self.settings, configs=configs))
        self._channel = Channel(*await asyncio.open_connection(sock=connection), is_parent=True)
        self._receiver = asyncio.create_task(self._receive(self._channel))

    async def _receive(self, channel: Channel) -> None:
        """Handle the messages of the process until it ends or hangs."""
        async with asyncio.TaskGroup() as tasks:
            receiving = tasks.create_task(channel.run({"update": self._update, "metrics": _render_metrics}))
            watching = tasks.create_task(self._wait_until_hung(channel))
            await asyncio.wait([receiving, watching], return_when=asyncio.FIRST_COMPLETED)
            receiving.cancel()
            watching.cancel()

    async def _wait_until_hung(self, channel: Channel) -> None:
        """Return when a ping stays unanswered. Zones load in threads, so a busy process still answers."""
        while True:
            await asyncio.sleep(_PING_INTERVAL_S)
            ping = asyncio.create_task(_ping(channel))
            try:
                # Intervals are counted instead of reading the clock, so a night in suspend counts as only one.
                silence_s = 0.0
                while not ping.done() and silence_s < self._max_silence_s:
                    await asyncio.wait([ping], timeout=_PING_INTERVAL_S)
                    silence_s += _PING_INTERVAL_S
                if not ping.done():
                    log.warning("The name server process does not respond; killing it.", silence_s=silence_s)
                    return
            finally:
                await _cancel(ping)

    async def _end_process(self) -> int | None:
        """Return the exit status, or None if there was no process."""
        status = None if self._child is None else self._child.end()
        receiver = self._receiver
        self._child = self._channel = self._receiver = None
        await _cancel(receiver)
        return status

    async def _call(self, method: str, *arguments: object) -> Any:
        if self._channel is None:
            raise CallError("the name server process is not running")
        return await self._channel.call(method, *arguments)

    async def _update(self, group: str, packet_hex: str, client: str) -> list[bytes]:
        """Return the gateway's responses. Without a gateway there are none, and the name server answers SERVFAIL.

        Waiting would not help, because the gateway rejects what was signed before its start as a possible replay.
        """
        if self._gateway is None or group not in self.settings.configs:
            return []
        return [reply async for reply in self._gateway.handle(bytes.fromhex(packet_hex), str(client), group=group)]

    def _create_caches(self) -> set[int]:
        """Return the inode numbers of the cache directories that exist."""
        inodes = set()
        for cache in self.settings.caches.values():
            with suppress(OSError):  # The name server reports an unusable cache directory.
                cache.mkdir(mode=0o700, exist_ok=True)
                inodes.add(cache.stat().st_ino)
        return inodes

    def _select(self, hosted_zones: Sequence[Record], group: str) -> list[dict[str, Any]]:
        """Return the objects that a group's server would get from the API server."""
        visible = (each for each in hosted_zones if self.settings.default.namespace in (None, each.key.namespace))
        return [each.object() for each in visible if group_of_labels(each.labels) == group]


def _parse_statuses(reported: Any) -> dict[str, GroupStatus]:
    statuses = {}
    try:
        for group, (addresses, zones) in dict(reported).items():
            statuses[group] = GroupStatus(tuple(Address(str(host), int(port)) for host, port in addresses), int(zones))
    except (ValueError, TypeError) as error:
        raise CallError("the name server process has reported an invalid status") from error
    return statuses


async def _ping(channel: Channel) -> None:
    with suppress(*CALL_ERRORS):  # An error is an answer too, and `Channel.run` notices a closed connection.
        await channel.call("ping")


async def _render_metrics() -> bytes:
    return generate_latest()


async def _cancel(task: asyncio.Task[None] | None) -> None:
    if task is not None:
        task.cancel()
        await asyncio.wait([task])
