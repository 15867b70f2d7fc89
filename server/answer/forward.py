"""Forwarding to the update gateway (RFC 2136 section 6). Messages pass through unchanged, so the server needs no keys."""

import asyncio
import math
from collections import Counter
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing, suppress
from typing import Final

import structlog
from cachetools import FIFOCache
from dns.rcode import Rcode

from lib.base import system
from lib.base.ratelimit import TokenBucket
from lib.base.remote_client import client_key
from lib.zonemodel.name import WireName
from lib.zonemodel.protocol.tsig import read_tsig
from server.answer.query import Query
from server.protocol.keyring import KeyStore
from server.protocol.wire import ForwardedReply

type Gateway = Callable[[bytes, str], AsyncGenerator[bytes]]
"""A function that takes a request and the client's address, and yields the responses."""

MAX_PENDING: Final = 512
MAX_PENDING_PER_CLIENT: Final = 128
UDP_RATE_PER_S: Final = 100
UDP_CLIENT_RATE_PER_S: Final = 50
UDP_VERIFIED_RATE_PER_S: Final = 200
"""The separate rate of each client and key that the gateway has accepted a request from."""
REJECTED_BYTES_PER_S: Final = 32 * 1024
"""Above this rate, rejections over TCP are delayed. That stalls only the connections that cause them."""
MAX_REJECTION_DELAY_S: Final = 5.0
_REQUEST_OVERHEAD_BYTES: Final = 512
_BURST_S: Final = 4
_MAX_VERIFIED: Final = 4096
_PROCESSED: Final = frozenset({Rcode.NOERROR, Rcode.NXDOMAIN, Rcode.YXDOMAIN, Rcode.YXRRSET, Rcode.NXRRSET})
_CLIENT_BUCKETS: Final = 1024
DRAIN_TIMEOUT_S: Final = 75.0
"""How long a stopping server waits for the gateway. The chart's termination grace period allows for it."""
_CANCEL_TIMEOUT_S: Final = 1.0

log = structlog.get_logger(__name__)


class UpdateForwarder:
    """A bounded relay. Limits apply separately to UDP and TCP and to signed and unsigned requests."""

    def __init__(self, gateway: Gateway, keys: KeyStore) -> None:
        self._gateway = gateway
        self._keys = keys
        self._pending: Counter[object] = Counter()
        self._buckets: dict[object, TokenBucket] = {}
        self._verified: FIFOCache[object, TokenBucket] = FIFOCache(_MAX_VERIFIED)
        self._next_rejection_at = -math.inf
        self._is_draining = False
        self._is_idle = asyncio.Event()
        self._is_idle.set()
        self._waits: set[asyncio.Timeout] = set()

    async def drain(self) -> None:
        """Forward no more requests, and wait until those in progress have a response.

        After DRAIN_TIMEOUT_S, they get their fallback.
        """
        self._is_draining = True
        await asyncio.sleep(0)  # A request that was just accepted starts its relay.
        with suppress(TimeoutError):
            async with asyncio.timeout(DRAIN_TIMEOUT_S):
                await self._is_idle.wait()
        for wait in self._waits:
            if not wait.expired():
                wait.reschedule(0)
        if self._waits:
            with suppress(TimeoutError):
                async with asyncio.timeout(_CANCEL_TIMEOUT_S):
                    await self._is_idle.wait()

    def has_unknown_key(self, query: Query) -> bool:
        """Return whether a query is signed with a key that is not one of the server's transfer keys."""
        name = _read_key_name(query)
        return name is not None and self._keys.keyring.get(name) is None

    def reject(self, query: Query, reply: bytes) -> bytes | ForwardedReply:
        """Send `reply` to a request that is not worth forwarding."""
        delay_s = self._charge_rejection(query)
        return ForwardedReply(_delayed(reply, delay_s), reply) if delay_s else reply

    def forward(self, query: Query, fallback: bytes, limit_bytes: int) -> bytes | ForwardedReply:
        """Relay a request. `fallback` is sent if the gateway is unavailable or rejects an unsigned request."""
        signed = query.tsig_offset is not None
        if self._is_draining:
            return fallback
        if query.transport or self._allow_datagram(query, signed):
            return ForwardedReply(self._relay(query, fallback, limit_bytes), fallback)
        return _truncated(fallback) if signed else fallback

    def _allow_datagram(self, query: Query, signed: bool) -> bool:
        name = _read_key_name(query)
        client = client_key(query.client)
        if bucket := self._verified.get((client, name)):
            return bucket.try_acquire(system.monotonic())
        client_bucket = (signed, hash(client) % _CLIENT_BUCKETS)
        return self._allow(client_bucket, UDP_CLIENT_RATE_PER_S) and self._allow(signed, UDP_RATE_PER_S)

    def _allow(self, bucket: object, rate_per_s: int) -> bool:
        if bucket not in self._buckets:
            self._buckets[bucket] = _new_bucket(rate_per_s)
        return self._buckets[bucket].try_acquire(system.monotonic())

    def _charge_rejection(self, query: Query) -> float:
        """Return the seconds by which to delay a rejection."""
        if not query.transport:
            return 0.0
        now_s, cost_s = system.monotonic(), (len(query.packet) + _REQUEST_OVERHEAD_BYTES) / REJECTED_BYTES_PER_S
        delay_s = min(max(self._next_rejection_at - now_s, -_BURST_S) + cost_s, MAX_REJECTION_DELAY_S)
        self._next_rejection_at = now_s + delay_s
        return max(delay_s, 0.0)

    def _record_result(self, query: Query, rcode: int) -> None:
        sender = (client_key(query.client), _read_key_name(query))
        if rcode in _PROCESSED and sender[1] is not None:
            self._verified[sender] = self._verified.pop(sender, _new_bucket(UDP_VERIFIED_RATE_PER_S))
        elif rcode == Rcode.NOTAUTH:
            self._verified.pop(sender, None)

    async def _relay(self, query: Query, fallback: bytes, limit_bytes: int) -> AsyncGenerator[bytes]:
        signed, answered, rejection = query.tsig_offset is not None, False, fallback
        group = (signed, query.transport)
        client = client_key(query.client)
        if self._pending[group] < MAX_PENDING and self._pending[group, client] < MAX_PENDING_PER_CLIENT:
            slots = Counter[object]((group, (group, client)))
            self._pending += slots
            self._is_idle.clear()
            try:
                async with aclosing(self._gateway(query.packet, query.client)) as replies:
                    while reply := await self._next_reply(replies):
                        rcode, sent = reply[3] & 0xF, reply if len(reply) <= limit_bytes else _truncated(fallback)
                        if signed:
                            self._record_result(query, rcode)
                        if rcode in _PROCESSED:
                            answered = True
                            yield sent
                        elif signed:
                            rejection = sent
            except OSError as error:
                if self._allow("log", 1):
                    log.warning("Cannot reach the update gateway.", error=repr(error))
            finally:
                self._pending -= slots
                if not self._pending:
                    self._is_idle.set()
        if not answered:
            if signed and (delay_s := self._charge_rejection(query)):
                await asyncio.sleep(delay_s)
            yield rejection

    async def _next_reply(self, replies: AsyncGenerator[bytes]) -> bytes | None:
        """Return the next response, or None at the end. Raises TimeoutError if `drain` gives up."""
        async with asyncio.timeout(None) as wait:
            self._waits.add(wait)
            try:
                return await anext(replies, None)
            finally:
                self._waits.remove(wait)


def _new_bucket(rate_per_s: int) -> TokenBucket:
    return TokenBucket(rate_per_s, _BURST_S * rate_per_s, system.monotonic())


def _read_key_name(query: Query) -> WireName | None:
    try:
        return None if query.tsig_offset is None else read_tsig(query.packet, query.tsig_offset).key_name
    except ValueError:
        return None


async def _delayed(reply: bytes, delay_s: float) -> AsyncGenerator[bytes]:
    await asyncio.sleep(delay_s)
    yield reply


def _truncated(reply: bytes) -> bytes:
    """Set TC, so that the client retries over TCP."""
    return reply[:2] + bytes((reply[2] | 0x02,)) + reply[3:]
