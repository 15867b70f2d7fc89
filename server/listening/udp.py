"""DNS over UDP: datagrams in, replies out.

Owns the sockets' reading and writing, and what is done about a reply before it goes out. Never composes one.
"""

from __future__ import annotations

import asyncio
import socket
import struct
from collections.abc import Sized
from math import inf
from random import random
from time import perf_counter
from typing import Final

import structlog

from server.answer.rate_limit import RrlAction
from server.config import Address
from server.listening.context import ListenerContext
from server.listening.proxy import ProxyError, decode_proxy_header
from server.listening.sockets import IP_PKTINFO, is_wildcard
from server.observe.query_log import Endpoint, Exchange
from server.protocol.wire import Transport, read_rcode

BATCH_SIZE: Final = 64
"""Datagrams taken at one wake-up, so that other work of the event loop gets its turn under a flood."""

TIME_SLICE_S: Final = 0.002
"""How long a wake-up may last, where answers take longer than a look-up."""

MAX_DRAIN_DATAGRAMS: Final = 50_000
"""More small datagrams than the receive buffer holds: the bound on what a stopping server still answers."""

_MAX_DATAGRAM_BYTES: Final = 65535
_SAMPLE_STRIDE: Final = 16
"""One query of so many is timed, where nothing asks for more."""

_ANCILLARY_BYTES: Final = 64
_MAX_CACHED_SOURCES: Final = 1000

log = structlog.get_logger(__name__)


class UdpListener:
    """Answers on one bound, non-blocking socket, which it closes when it stops."""

    def __init__(self, sock: socket.socket, address: Address, context: ListenerContext) -> None:
        self._socket = sock
        self._address: Endpoint = (address.host, address.port)
        self._context = context
        self._answer = context.matcher.answer_datagram
        self._reply_to = self._reply_with_hooks if context.proxies or context.observers else self._reply
        self._exceeded: Sized = () if context.limiter is None else context.limiter.exceeded
        self._by_rcode = context.counters.udp
        self._max_sample_gap = 2 * (_SAMPLE_STRIDE if context.limiter is None else context.limiter.stride) - 1
        self._sample_gap = 1
        self._until_sample = self._sample_gap

    def start(self) -> None:
        asyncio.get_running_loop().add_reader(self._socket.fileno(), self._process_batch, BATCH_SIZE, TIME_SLICE_S)

    def stop(self) -> None:
        """Answer what has arrived already, then close.

        The socket is connected to itself before, so that nothing arrives any more: whoever asks from now on is told that nobody listens.
        """
        asyncio.get_running_loop().remove_reader(self._socket.fileno())
        self._stop_receiving()
        self._process_batch(MAX_DRAIN_DATAGRAMS)
        self._socket.close()

    def sync_counters(self) -> None:
        """Bring the service's counters up to date."""

    def _stop_receiving(self) -> None:
        try:
            self._socket.connect(self._local_address())
        except OSError as error:
            log.debug("udp socket cannot be closed to newcomers", error=str(error))

    def _local_address(self) -> tuple[str, int]:
        host, port = self._socket.getsockname()[:2]
        if is_wildcard(Address(host, port)):
            host = "127.0.0.1" if self._socket.family == socket.AF_INET else "::1"
        return host, port

    def _process_batch(self, limit: int, timeout_s: float = inf) -> None:
        """Answer up to so many datagrams that have arrived, for about so long."""
        deadline_s = perf_counter() + timeout_s
        receive, send, reply_to = self._socket.recvfrom, self._socket.sendto, self._reply_to
        for number in range(limit):
            if number and perf_counter() > deadline_s:
                return
            try:
                packet, peer = receive(_MAX_DATAGRAM_BYTES)
            except BlockingIOError:
                return
            except OSError as error:  # an ICMP error of an earlier reply is reported here
                self._record_error("udp receive failed", error)
                continue
            reply = reply_to(packet, peer)
            if reply is not None:
                try:
                    send(reply, peer)
                except OSError as error:  # unreachable, or no room to send: clients ask again
                    self._record_error("udp send failed", error)

    def _reply(self, packet: bytes, peer: Endpoint) -> bytes | None:
        """Return what to send back, None for nothing."""
        client = peer[0]
        self._until_sample -= 1
        try:
            reply = self._answer(packet, client) if self._until_sample else self._answer_sampled(packet, client)
        except Exception:  # the socket edge: one packet's fault must not end the others
            log.exception("query failed", transport="udp", packet=packet[:512].hex())
            return None
        if self._exceeded and reply is not None:
            reply = self._apply_rate_limit(packet, client, reply)
        if reply is None:
            self._context.counters.dropped += 1
            return None
        self._by_rcode[read_rcode(reply)] += 1
        return reply

    def _reply_with_hooks(self, packet: bytes, peer: Endpoint) -> bytes | None:
        """The same where proxies may stand between, or somebody is told about it."""
        context = self._context
        if peer[0] in context.proxies:
            try:
                packet, peer = _strip_proxy_header(packet, peer)
            except ProxyError:
                context.counters.proxy_errors += 1
                return None
        reply = self._reply(packet, peer)
        for observer in context.observers:
            observer.observe(Exchange(Transport.UDP, (peer[0], peer[1]), self._address, packet, reply))
        return reply

    def _answer_sampled(self, packet: bytes, client: str) -> bytes | None:
        """Answer a query that stands for others: it is timed, and its reply counted for the limiter."""
        context, weight = self._context, self._sample_gap
        self._sample_gap = 1 + int(random() * self._max_sample_gap)  # not foreseeable: no sender stays out of the count
        self._until_sample = self._sample_gap
        started_s = perf_counter()
        reply = self._answer(packet, client)
        context.counters.durations[Transport.UDP].add(perf_counter() - started_s, weight)
        if context.limiter is not None and reply is not None:
            context.limiter.count(client, reply)
        return reply

    def _apply_rate_limit(self, packet: bytes, client: str, reply: bytes) -> bytes | None:
        """Return what is sent in place of a reply while some network is over its limit."""
        limiter, responder = self._context.limiter, self._context.matcher.responder
        if limiter is None or not limiter.is_limited(client, reply) or responder.has_valid_cookie(packet, client):
            return reply
        return responder.slip(packet, client) if limiter.next_action() is RrlAction.SLIP else None

    def _record_error(self, event: str, error: OSError) -> None:
        self._context.counters.udp_errors += 1
        log.debug(event, error=str(error))


class WildcardUdpListener(UdpListener):
    """Answers on a socket for all addresses of the machine, from the address that was asked: clients take no other's replies."""

    def __init__(self, sock: socket.socket, address: Address, context: ListenerContext) -> None:
        super().__init__(sock, address, context)
        self._sources: dict[bytes, list[tuple[int, int, bytes]]] = {}

    def _process_batch(self, limit: int, timeout_s: float = inf) -> None:
        deadline_s = perf_counter() + timeout_s
        receive, send, reply_to = self._socket.recvmsg, self._socket.sendmsg, self._reply_to
        for number in range(limit):
            if number and perf_counter() > deadline_s:
                return
            try:
                packet, ancillary, _, peer = receive(_MAX_DATAGRAM_BYTES, _ANCILLARY_BYTES)
            except BlockingIOError:
                return
            except OSError as error:
                self._record_error("udp receive failed", error)
                continue
            reply = reply_to(packet, peer)
            if reply is not None:
                try:
                    send((reply,), self._reply_ancillary(ancillary), 0, peer)
                except OSError as error:
                    self._record_error("udp send failed", error)

    def _reply_ancillary(self, ancillary: list[tuple[int, int, bytes]]) -> list[tuple[int, int, bytes]]:
        """Return the ancillary data that send a reply from the address that a datagram was sent to, by any way."""
        if not ancillary:
            return []
        level, kind, pktinfo = ancillary[0]
        cached = self._sources.get(pktinfo)
        if cached is None:
            if len(self._sources) >= _MAX_CACHED_SOURCES:
                self._sources.clear()
            cached = self._sources[pktinfo] = [(level, kind, _reply_pktinfo(level, kind, pktinfo))]
        return cached


def create_udp_listener(sock: socket.socket, address: Address, context: ListenerContext) -> UdpListener:
    """Return the listener for a socket that `listen` opened on the address."""
    return (WildcardUdpListener if is_wildcard(address) else UdpListener)(sock, address, context)


def _reply_pktinfo(level: int, kind: int, pktinfo: bytes) -> bytes:
    """Turn what was told about a datagram (ip(7), ipv6(7)) into the source of a reply; the way back is left to routing."""
    if (level, kind) == (socket.IPPROTO_IP, IP_PKTINFO):
        return struct.pack("=I4s4x", 0, pktinfo[4:8])
    return struct.pack("=16sI", pktinfo[:16], 0)


def _strip_proxy_header(packet: bytes, peer: Endpoint) -> tuple[bytes, Endpoint]:
    """Return the packet and the client that a proxy speaks for; raises ProxyError."""
    header = decode_proxy_header(packet)
    if header is None:
        raise ProxyError("the header is cut short")
    return packet[header.size :], header.client or peer
