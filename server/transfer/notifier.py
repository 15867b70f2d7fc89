"""Sending of NOTIFY messages (RFC 1996) at startup and whenever a serial changes."""

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from ipaddress import ip_address
from typing import Final

import dns.rcode
import structlog

from lib.base import system
from lib.base.ratelimit import Backoff
from lib.base.udp import open_udp_socket
from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.presentation import format_name
from lib.zonemodel.protocol.message_reader import read_message
from lib.zonemodel.protocol.tsig import SignatureError, TsigVerifier, sign_request
from server.observe.counters import TransferCounters
from server.protocol.address import Address
from server.protocol.keyring import KeyStore
from server.protocol.wire import HEADER_BYTES, NOTIFY
from server.transfer.config import Peer
from server.transfer.message_writer import MessageBuilder
from server.transfer.policy import TransferPolicies
from server.transfer.quota import TransferQuota
from server.transfer.record import soa_record, zone_serial
from server.zone.catalog import Catalog

_MAX_ATTEMPTS: Final = 9
_REPLY_TIMEOUT_S: Final = 3.0
_BACKOFF: Final = Backoff(first_s=1.0, base_s=2.0, cap_s=60.0)
_MAX_IN_FLIGHT: Final = 512
_MAX_IN_FLIGHT_PER_TARGET: Final = 32
"""Each NOTIFY in flight uses a socket. The per-target limit stops an unreachable peer from blocking others."""
_AA_FLAG: Final = 0x04
_CLASS_IN: Final = b"\x00\x01"

log = structlog.get_logger(__name__)


@dataclass(slots=True)
class _PendingNotify:
    """The NOTIFY task for one zone and target. `changed` is set when another NOTIFY is needed."""

    changed: asyncio.Event = field(default_factory=asyncio.Event)
    task: asyncio.Task[None] | None = None


class SourceAddresses:
    """Source addresses for outgoing requests. Peers' ACLs expect the server's non-wildcard listen addresses."""

    def __init__(self, listen: Iterable[Address]) -> None:
        self._hosts = [address.host for address in listen if _is_specific_address(address.host)]

    def for_peer(self, host: str) -> tuple[str, int] | None:
        """Return the local address to bind for a peer, or None to let the kernel choose."""
        peer = ip_address(host.partition("%")[0])
        for text in self._hosts:
            local = ip_address(text.partition("%")[0])
            if (local.version, local.is_loopback) == (peer.version, peer.is_loopback):
                return text, 0
        return None


def _is_specific_address(host: str) -> bool:
    try:
        return not ip_address(host.partition("%")[0]).is_unspecified
    except ValueError:
        return False  # Binding the listener reports the invalid address.


def _build_notify(apex: WireName) -> bytes:
    """Build a NOTIFY for a zone with a random message ID."""
    header = system.token_bytes(2) + bytes((NOTIFY << 3 | _AA_FLAG, 0, 0, 1, 0, 0, 0, 0, 0, 0))
    return header + apex + rdtype.SOA.to_bytes(2, "big") + _CLASS_IN


async def exchange_datagram(message: bytes, peer: Address, source: tuple[str, int] | None, timeout_s: float) -> bytes:
    """Send a message over UDP and return the first response with its ID. Raises OSError or TimeoutError."""
    async with (
        open_udp_socket(local_addr=source, remote_addr=(peer.host, peer.port)) as udp,
        asyncio.timeout(timeout_s),
    ):
        udp.send(message)
        while True:
            received, _ = await udp.receive()
            if received[:2] == message[:2] and len(received) >= 12 and received[2] & 0x80:
                return received


class Notifier:
    """A NOTIFY sender that coalesces changes and retries with backoff."""

    def __init__(
        self,
        catalog: Catalog,
        policies: TransferPolicies,
        keys: KeyStore,
        sources: SourceAddresses,
        counters: TransferCounters,
    ) -> None:
        self._catalog = catalog
        self._policies = policies
        self._keys = keys
        self._sources = sources
        self._counters = counters
        self._pending: dict[tuple[WireName, Peer], _PendingNotify] = {}
        self._quota = TransferQuota(_MAX_IN_FLIGHT, _MAX_IN_FLIGHT_PER_TARGET, None)

    def notify(self, apex: WireName) -> None:
        """Schedule a NOTIFY to each of the zone's targets."""
        for target in self._policies.for_zone(apex).notify_targets:
            pending = self._pending.get((apex, target))
            if pending is None:
                pending = self._pending[apex, target] = _PendingNotify()
                pending.task = asyncio.create_task(self._run(apex, target, pending))
            pending.changed.set()

    async def stop(self) -> None:
        tasks = [pending.task for pending in self._pending.values() if pending.task is not None]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _run(self, apex: WireName, target: Peer, pending: _PendingNotify) -> None:
        try:
            while pending.changed.is_set():
                pending.changed.clear()
                await self._send_with_retries(apex, target, pending.changed)
        finally:
            del self._pending[apex, target]

    async def _send_with_retries(self, apex: WireName, target: Peer, changed: asyncio.Event) -> None:
        """Retry until the target accepts a NOTIFY or the attempts run out.

        An error response is retried too, because a secondary that follows a catalog refuses a new member zone until
        it has transferred the catalog.
        """
        error: str | None = None
        has_newer_serial = False
        for attempt in range(_MAX_ATTEMPTS):
            error = await self._try_send(apex, target)
            if error is None:
                return
            # A new serial is announced at once, but does not restart the attempts. Otherwise the failures of a zone
            # that changes every minute would never be counted.
            with suppress(TimeoutError):
                async with asyncio.timeout(_BACKOFF.delay_s(attempt)):
                    while await changed.wait():
                        changed.clear()
                        has_newer_serial = True
                        if await self._try_send(apex, target) is None:
                            return
        self._counters.notifies_failed += 1
        log.warning("NOTIFY failed; giving up.", zone=format_name(apex), target=str(target), error=error)
        if has_newer_serial:
            changed.set()  # That serial has not had all of its attempts.

    async def _try_send(self, apex: WireName, target: Peer) -> str | None:
        """Send one NOTIFY, if it is still needed. Return the reason for a failure, or None."""
        try:
            async with self._quota.acquire(str(target)):
                if self._should_notify(target, apex):  # The policy may have changed while waiting for the quota.
                    await self._send(apex, target)
        except (OSError, TimeoutError, SignatureError, ValueError) as failure:
            return str(failure) or type(failure).__name__
        return None

    def _should_notify(self, target: Peer, apex: WireName) -> bool:
        return apex in self._catalog.zones and target in self._policies.for_zone(apex).notify_targets

    async def _send(self, apex: WireName, target: Peer) -> None:
        """Send one NOTIFY and verify the response. Raises OSError, TimeoutError, SignatureError or ValueError."""
        index = self._catalog.zones[apex].index
        message = _build_notify(apex)
        builder = MessageBuilder(message[HEADER_BYTES:])
        builder.add(soa_record(index))
        message = builder.build(message[:4])
        verifier: TsigVerifier | None = None
        if target.key is not None:
            key = self._keys.get(target.key)
            if key is None:
                raise ValueError(f"TSIG key {format_name(target.key)} not found")
            message, verifier = sign_request(message, key, system.time())
        octets = await exchange_datagram(message, target.address, self._sources.for_peer(target.host), _REPLY_TIMEOUT_S)
        reply = read_message(octets)
        if verifier is not None:
            verifier.verify(octets, reply.tsig_offset, system.time())
        if reply.opcode != NOTIFY:
            raise ValueError("the response opcode is not NOTIFY")
        if reply.rcode:
            raise ValueError(f"the secondary answered {dns.rcode.to_text(dns.rcode.Rcode.make(reply.rcode))}")
        self._counters.notifies_sent += 1
        log.debug("Received NOTIFY response.", zone=format_name(apex), target=str(target), serial=zone_serial(index))
