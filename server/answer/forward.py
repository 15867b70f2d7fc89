"""Forwarding to the update gateway (RFC 2136 section 6). Messages pass through unchanged, so the server needs no keys."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing, closing
from typing import Final

import structlog

from kube.ratelimit import TokenBucket
from server.answer.compose import Rcode
from server.answer.query import Query
from server.protocol.address import Address
from server.protocol.keyring import KeyStore
from server.protocol.tsig import read_tsig
from server.protocol.wire import ForwardedReply

Gateway = Callable[[bytes, str], AsyncGenerator[bytes]]
"""A function that takes a request and the client's address, and yields the responses."""

MAX_PENDING: Final = 512
MAX_PENDING_PER_CLIENT: Final = 128
UDP_RATE_PER_S: Final = 500
UDP_CLIENT_RATE_PER_S: Final = 200
_CLIENT_BUCKETS: Final = 1024
_CONNECT_TIMEOUT_S: Final = 2.0
_RESPONSE_TIMEOUT_S: Final = 120.0

log = structlog.get_logger(__name__)


async def exchange(address: Address, packet: bytes, client: str) -> AsyncGenerator[bytes]:
    """Send a request to a remote gateway over TCP, and yield responses until it closes the connection."""
    async with asyncio.timeout(_CONNECT_TIMEOUT_S):
        reader, writer = await asyncio.open_connection(address.host, address.port)
    with closing(writer):
        writer.write(len(packet).to_bytes(2, "big") + packet)
        writer.write_eof()
        while True:
            try:
                async with asyncio.timeout(_RESPONSE_TIMEOUT_S):
                    reply = await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
            except EOFError:
                return
            yield reply


class UpdateForwarder:
    """A bounded relay. Limits apply separately to UDP and TCP and to signed and unsigned requests."""

    def __init__(self, gateway: Gateway, keys: KeyStore) -> None:
        self._gateway = gateway
        self._keys = keys
        self._pending: Counter[object] = Counter()
        self._buckets: dict[object, TokenBucket] = {}

    def has_unknown_key(self, query: Query) -> bool:
        """Return whether a query is signed with a key that is not one of the server's transfer keys."""
        try:
            offset = query.tsig_offset
            return offset is not None and self._keys.keyring.get(read_tsig(query.packet, offset).key_name) is None
        except ValueError:
            return False

    def forward(self, query: Query, fallback: bytes, limit_bytes: int) -> bytes | ForwardedReply:
        """Relay a request. `fallback` is sent if the gateway is overloaded or down, or rejects an unsigned request."""
        signed = query.tsig_offset is not None
        if query.transport or (
            self._allow((signed, hash(query.client) % _CLIENT_BUCKETS), UDP_CLIENT_RATE_PER_S)
            and self._allow(signed, UDP_RATE_PER_S)
        ):
            return ForwardedReply(self._relay(query, fallback, limit_bytes), fallback)
        return _truncated(fallback) if signed else fallback

    def _allow(self, bucket: object, rate_per_s: int) -> bool:
        now_s = time.monotonic()
        if bucket not in self._buckets:
            self._buckets[bucket] = TokenBucket(rate_per_s, rate_per_s, now_s)
        return self._buckets[bucket].try_acquire(now_s)

    async def _relay(self, query: Query, fallback: bytes, limit_bytes: int) -> AsyncGenerator[bytes]:
        signed, answered = query.tsig_offset is not None, False
        group = (signed, query.transport)
        if self._pending[group] < MAX_PENDING and self._pending[group, query.client] < MAX_PENDING_PER_CLIENT:
            slots = Counter[object]((group, (group, query.client)))
            self._pending += slots
            try:
                async with aclosing(self._gateway(query.packet, query.client)) as replies:
                    async for reply in replies:
                        if signed or reply[3] & 0xF == Rcode.NOERROR:
                            answered = True
                            yield reply if len(reply) <= limit_bytes else _truncated(fallback)
            except OSError as error:
                if self._allow("log", 1):
                    log.warning("Cannot reach the update gateway.", error=repr(error))
            finally:
                self._pending -= slots
        if not answered:
            yield fallback


def _truncated(reply: bytes) -> bytes:
    """Set TC, so that the client retries over TCP."""
    return reply[:2] + bytes((reply[2] | 0x02,)) + reply[3:]
