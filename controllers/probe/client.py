"""A DNS client with rate limits, socket limits, TCP fallback and EDNS fallback.

Each query uses its own source port and ID. Responses that do not match it are ignored.
"""

import asyncio
import errno
import socket
from collections import Counter, deque
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from contextvars import ContextVar
from functools import partial
from ipaddress import ip_address
from typing import Final, Protocol
from weakref import WeakKeyDictionary

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.query
import dns.rcode
import dns.rdatatype

from controllers.probe.address import Address
from controllers.probe.answer import DEADLINE_EXCEEDED, MALFORMED, NO_ROUTE, TIMED_OUT, Answer, Question
from controllers.runtime.metrics import PROVIDER_CALLS, SUCCESS_CODE
from lib.base import system
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.base.udp import open_udp_socket
from lib.zonemodel.protocol.parser import parse_response

QUERIES_PER_S: Final = 48.0
"""Default rate per name server. The margin below 50 absorbs timer jitter."""


class FairSemaphore:
    """A semaphore that gives the next permit to the key that holds the fewest.

    The last `reserved` permits go only to keys that hold none. Not thread-safe.
    """

    def __init__(self, limit: int, reserved: int = 0) -> None:
        self._free = limit
        self._reserved = reserved
        self._in_use: Counter[object] = Counter()
        self._waiters: dict[object, deque[asyncio.Future[None]]] = {}

    @asynccontextmanager
    async def acquire(self, key: object) -> AsyncIterator[None]:
        """Hold one permit on behalf of `key` for the duration of the block."""
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiters.setdefault(key, deque()).append(waiter)
        self._wake_waiters()
        try:
            await waiter
        except asyncio.CancelledError:
            if waiter.cancelled():
                self._remove_waiter(key, waiter)
            else:  # The permit was granted just before the cancellation.
                self._release(key)
            raise
        try:
            yield
        finally:
            self._release(key)

    def _remove_waiter(self, key: object, waiter: asyncio.Future[None]) -> None:
        waiters = self._waiters[key]
        waiters.remove(waiter)
        if not waiters:
            del self._waiters[key]

    def _release(self, key: object) -> None:
        self._free += 1
        self._in_use[key] -= 1
        if not self._in_use[key]:
            del self._in_use[key]
        self._wake_waiters()

    def _wake_waiters(self) -> None:
        while self._free and (candidates := self._next_waiters()):
            key, waiter = min(candidates, key=lambda each: self._in_use[each[0]])
            if self._in_use[key] and self._free <= self._reserved:
                return
            self._remove_waiter(key, waiter)
            self._free -= 1
            self._in_use[key] += 1
            waiter.set_result(None)

    def _next_waiters(self) -> list[tuple[object, asyncio.Future[None]]]:
        """Return the first pending waiter of each key. Cancelled waiters remove themselves."""
        first = (
            (key, next((each for each in waiters if not each.done()), None)) for key, waiters in self._waiters.items()
        )
        return [(key, waiter) for key, waiter in first if waiter is not None]


EDNS_PAYLOAD_OCTETS: Final = 1232
ATTEMPT_TIMEOUT_FRACTIONS: Final = (0.25, 0.25, 0.5)
"""Each attempt's share of the query timeout. Short attempts recover from packet loss; the last allows for a slow
server.
"""
TIMEOUT_S: Final = 5.0
MAX_SOCKETS: Final = 256
"""Process-wide limit on open query sockets."""
RESERVED_SOCKET_DIVISOR: Final = 4
"""A quarter of the sockets is reserved, which guarantees one for each concurrent round."""
MAX_QUERIES_PER_ROUND: Final = 64
"""Limit on a round's in-flight queries, so that a zone with many slow servers cannot starve other zones."""
MAX_DATAGRAM_OCTETS: Final = 4096
"""Larger datagrams are far above the advertised EDNS size, and are ignored."""
MAX_INLINE_PARSE_OCTETS: Final = 512
_PARSER_POOL: Final = ThreadPoolExecutor(max_workers=1, thread_name_prefix="dns-answer")
"""Large responses are parsed off the event loop, because 64 KiB of records take over 100 ms."""
_NO_ROUTE_ERRNOS: Final = frozenset(
    {errno.ENETUNREACH, errno.EHOSTUNREACH, errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT, errno.EINVAL, errno.EACCES}
)
_SUCCESS_RCODES: Final = frozenset({dns.rcode.NOERROR, dns.rcode.NXDOMAIN})
_NO_EDNS_RCODES: Final = frozenset({dns.rcode.FORMERR, dns.rcode.NOTIMP})
_SEMAPHORES: WeakKeyDictionary[asyncio.AbstractEventLoop, FairSemaphore] = WeakKeyDictionary()
_CURRENT_ROUND: ContextVar[object] = ContextVar("current_round", default=None)
"""The key for sharing sockets fairly between rounds."""


class DnsClient(Protocol):
    """The interface for sending a DNS query."""

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        """Return the response, or an Answer that describes the failure."""


class BoundedDnsClient:
    """A wrapper that limits one round to `limit` concurrent queries and `budget_s` seconds in total.

    Queries that miss the deadline return DEADLINE_EXCEEDED and set `deadline_exceeded`.
    """

    def __init__(self, client: DnsClient, limit: int = MAX_QUERIES_PER_ROUND, budget_s: float | None = None) -> None:
        self._client = client
        self._semaphore = asyncio.Semaphore(limit)
        self._loop = asyncio.get_running_loop()
        self._deadline = self._loop.time() + budget_s if budget_s is not None else None
        self.deadline_exceeded = False

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        if self._deadline is None or self._loop.time() < self._deadline:
            try:
                async with asyncio.timeout_at(self._deadline), self._semaphore:
                    _CURRENT_ROUND.set(self)
                    return await self._client.query(server, question, timeout_s, recursion=recursion)
            except TimeoutError:
                pass
        self.deadline_exceeded = True
        return DEADLINE_EXCEEDED


class NetworkDnsClient:
    """A DnsClient that uses the network and rate-limits queries per server. `provider` labels its metrics."""

    def __init__(self, rate_limiter: KeyedRateLimiter | None = None, provider: str = "external") -> None:
        self._provider = provider
        self._rate_limiter = rate_limiter or KeyedRateLimiter(RateLimitPolicy(QUERIES_PER_S))

    async def query(
        self, server: Address, question: Question, timeout_s: float = TIMEOUT_S, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        """Send a query, retrying on timeout, and return the response or an Answer that describes the failure.

        `timeout_s` excludes time spent waiting for the rate limiter or a socket.
        """
        if not has_route(server):
            return NO_ROUTE
        reply: dns.message.Message | Answer = TIMED_OUT
        use_edns = True
        for fraction in ATTEMPT_TIMEOUT_FRACTIONS:
            try:
                query = _build_query(question, recursion=recursion, use_edns=use_edns)
            except dns.exception.DNSException:  # A name taken from an earlier response may be invalid.
                return MALFORMED
            reply = await self._attempt(server, query, timeout_s * fraction)
            _record_metric(self._provider, reply)
            if isinstance(reply, dns.message.Message) and use_edns and reply.rcode() in _NO_EDNS_RCODES:
                use_edns = False
            elif reply is not TIMED_OUT:
                break
        return reply

    async def _attempt(
        self, server: Address, query: dns.message.Message, timeout_s: float
    ) -> dns.message.Message | Answer:
        try:
            return await self._query_with_fallback(server, query, timeout_s)
        except OSError:  # Includes TimeoutError.
            return TIMED_OUT
        except dns.exception.DNSException, EOFError:
            return MALFORMED

    async def _query_with_fallback(
        self, server: Address, query: dns.message.Message, timeout_s: float
    ) -> dns.message.Message:
        await self._rate_limiter.acquire(server)
        try:
            async with _socket_semaphore().acquire(_CURRENT_ROUND.get()), asyncio.timeout(timeout_s):
                return await _query_udp(server, query)
        except dns.message.Truncated:
            await self._rate_limiter.acquire(server)
            async with _socket_semaphore().acquire(_CURRENT_ROUND.get()), asyncio.timeout(timeout_s):
                wire = await _query_tcp(server, query.to_wire())
            return await _parse_response(wire, query)


async def _query_udp(server: Address, query: dns.message.Message) -> dns.message.Message:
    """Wait for a matching response, ignoring all other datagrams. Raises Truncated or OSError."""
    request, peer = query.to_wire(), (ip_address(server.host), server.port)
    async with open_udp_socket(family=socket.AF_INET6 if ":" in server.host else socket.AF_INET) as udp:
        udp.send(request, (server.host, server.port))
        while True:
            wire, source = await udp.receive()
            if wire[:2] != request[:2] or len(wire) > MAX_DATAGRAM_OCTETS or (ip_address(source[0]), source[1]) != peer:
                continue
            try:
                return await _parse_response(wire, query, raise_on_truncation=True)
            except dns.message.Truncated as error:
                if query.is_response(error.kwargs["message"]):
                    raise
            except dns.exception.DNSException, ValueError:
                pass
            await asyncio.sleep(0)  # `receive` does not yield while datagrams are queued.


async def query_over_tcp(server: Address, query: dns.message.Message) -> dns.message.Message:
    """Send one query, without a timeout or rate limit. Raises OSError, EOFError or DNSException."""
    return await _parse_response(await _query_tcp(server, query.to_wire()), query)


async def _query_tcp(server: Address, query: bytes) -> bytes:
    """Return the raw response. Raises OSError, or EOFError if the connection closes early."""
    reader, writer = await asyncio.open_connection(server.host, server.port)
    try:
        writer.write(len(query).to_bytes(2, "big") + query)
        size = int.from_bytes(await reader.readexactly(2), "big")
        return await reader.readexactly(size)
    finally:
        writer.close()


async def _parse_response(
    wire: bytes, query: dns.message.Message, *, raise_on_truncation: bool = False
) -> dns.message.Message:
    """Parse a response. Raises DNSException if it is malformed or does not match the query."""
    read = partial(parse_response, wire, raise_on_truncation=raise_on_truncation)
    reply = (
        await asyncio.get_running_loop().run_in_executor(_PARSER_POOL, read)
        if len(wire) > MAX_INLINE_PARSE_OCTETS
        else read()
    )
    if not query.is_response(reply):
        raise dns.query.BadResponse
    return reply


def _socket_semaphore() -> FairSemaphore:
    loop = asyncio.get_running_loop()
    found = _SEMAPHORES.get(loop)
    if found is None:
        found = _SEMAPHORES[loop] = FairSemaphore(MAX_SOCKETS, MAX_SOCKETS // RESERVED_SOCKET_DIVISOR)
    return found


def has_route(server: Address) -> bool:
    """Return whether this host has a route to the address, without sending a packet.

    Without this check, an unroutable address would be reported as a timeout.
    """
    family = socket.AF_INET6 if ":" in server.host else socket.AF_INET
    try:
        with system.open_socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((server.host, server.port))
    except OSError as error:
        return error.errno not in _NO_ROUTE_ERRNOS
    return True


def _record_metric(provider: str, reply: dns.message.Message | Answer) -> None:
    code = reply.outcome.value if isinstance(reply, Answer) else dns.rcode.to_text(reply.rcode())
    if isinstance(reply, dns.message.Message) and reply.rcode() in _SUCCESS_RCODES:
        code = SUCCESS_CODE
    PROVIDER_CALLS.labels(provider, code).inc()


def _build_query(question: Question, *, recursion: bool, use_edns: bool) -> dns.message.Message:
    flags = dns.flags.RD if recursion else dns.flags.Flag(0)
    if question.checking_disabled:
        flags |= dns.flags.CD
    return dns.message.make_query(
        dns.name.from_text(f"{question.name}."),
        dns.rdatatype.RdataType(question.type),
        flags=flags,
        use_edns=0 if use_edns else False,
        payload=EDNS_PAYLOAD_OCTETS if use_edns else None,
        want_dnssec=question.dnssec_ok and use_edns,
    )
