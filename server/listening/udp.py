"""DNS over UDP, including rate limiting."""

import asyncio
import socket
from collections import Counter
from collections.abc import Sized
from contextlib import aclosing
from functools import cached_property
from math import inf
from typing import Final, cast

import structlog

from lib.base.datagrams import Datagrams, ReturnPath
from lib.base.system import monotonic, open_datagrams, random
from server.answer.rate_limit import RrlAction
from server.config import Address
from server.listening.context import ListenerContext
from server.listening.proxy import ProxyError, decode_proxy_header
from server.listening.sockets import is_wildcard
from server.observe.query_log import Endpoint, Exchange
from server.protocol.wire import UPDATE, ForwardedReply, Transport, read_rcode

BATCH_SIZE: Final = 64
"""Maximum number of datagrams per wake-up, so that a flood cannot starve the event loop."""

TIME_SLICE_S: Final = 0.002
"""Maximum processing time per wake-up."""

DEADLINE_STRIDE: Final = 4
"""Number of datagrams between two readings of the clock."""

MAX_DRAIN_DATAGRAMS: Final = 50_000
"""Maximum number of datagrams answered at shutdown. This is more than the receive buffer can contain."""

MAX_UPDATES_PER_S: Final = 1000
"""Updates parsed per source address and port during a backlog. A long one counts once per 512 bytes."""

_LARGE_UPDATE_BYTES: Final = 1232
"""Larger updates can take milliseconds to parse, so all sources share one limit for them."""
_SAMPLE_STRIDE: Final = 16
"""One query in this many is timed, unless the rate limiter needs more samples."""

log = structlog.get_logger(__name__)


class UdpListener:
    """A listener that takes ownership of a bound, non-blocking UDP socket."""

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
        self._forwarded: set[asyncio.Task[None]] = set()
        self._update_counts: Counter[Endpoint] = Counter()  # Cleared whenever the backlog is empty.
        self._large_update_count = 0
        self._flooders: set[Endpoint] = set()
        self._update_second = 0
        self._parsed_update = False
        self._resumption: asyncio.Handle | None = None

    def start(self) -> None:
        asyncio.get_running_loop().add_reader(self._socket.fileno(), self._process_batch, BATCH_SIZE, TIME_SLICE_S)

    def stop(self) -> None:
        """Answer the queued datagrams, then close the socket.

        The socket is first connected to itself, so new queries get ICMP port unreachable instead of a timeout.
        """
        asyncio.get_running_loop().remove_reader(self._socket.fileno())
        self._stop_receiving()
        self._process_batch(MAX_DRAIN_DATAGRAMS)
        self._close()

    def _close(self) -> None:
        if self._resumption is not None:
            self._resumption.cancel()
        for task in self._forwarded:
            task.cancel()
        self._socket.close()

    def _send_forwarded(self, reply: ForwardedReply, path: ReturnPath) -> None:
        """Send the update gateway's response when it arrives. The forwarder limits the rate of these responses."""

        async def send() -> None:
            async with aclosing(reply.messages) as messages:
                message = await anext(messages)
            self._by_rcode[read_rcode(message)] += 1
            self._send(message, path)

        task = asyncio.create_task(send())
        self._forwarded.add(task)
        task.add_done_callback(self._forwarded.discard)

    def _send(self, reply: bytes, path: ReturnPath) -> None:
        try:
            self._socket.sendmsg((reply,), path.ancillary, 0, path.peer)
        except OSError as error:
            self._record_error("UDP send failed.", error)

    def sync_counters(self) -> None:
        """Flush pending counts to the shared counters. Only the native listener has any."""

    def _stop_receiving(self) -> None:
        try:
            self._socket.connect(self._local_address())
        except OSError as error:
            log.debug("Cannot stop receiving on the UDP socket.", error=str(error))

    def _local_address(self) -> tuple[str, int]:
        host, port = self._socket.getsockname()[:2]
        if is_wildcard(Address(host, port)):
            host = "127.0.0.1" if self._socket.family == socket.AF_INET else "::1"
        return host, port

    @cached_property
    def _datagrams(self) -> Datagrams:
        return open_datagrams(self._socket)

    def _process_batch(self, limit: int, timeout_s: float = inf) -> None:
        """Answer about `limit` queued datagrams, stopping after about `timeout_s`."""
        deadline_s = monotonic() + timeout_s
        datagrams = self._datagrams
        while limit > 0:
            if not datagrams.unanswered:
                try:
                    datagrams.receive()
                except BlockingIOError:
                    self._update_counts.clear()
                    return
                except OSError as error:  # ICMP errors caused by earlier responses surface here.
                    self._record_error("UDP receive failed.", error)
                    limit -= 1
                    continue
            replies = self._reply_until(datagrams, deadline_s)
            limit -= len(replies)
            for failure in datagrams.send(replies):  # Unreachable peer or full send buffer. The client will retry.
                self._record_error("UDP send failed.", failure)
            if monotonic() > deadline_s:
                break
        if datagrams.unanswered and self._resumption is None:  # The socket need not become readable again.
            self._resumption = asyncio.get_running_loop().call_soon(self._resume)

    def _resume(self) -> None:
        self._resumption = None
        self._process_batch(BATCH_SIZE, TIME_SLICE_S)

    def _reply_until(self, datagrams: Datagrams, deadline_s: float) -> list[bytes | None]:
        """Return the replies to the first requests, and to at least one."""
        replies: list[bytes | None] = []
        reply_to = self._reply_to
        for index, (packet, peer) in enumerate(datagrams.unanswered):
            if not index % DEADLINE_STRIDE and index and monotonic() > deadline_s:
                break
            reply = reply_to(packet, peer)
            if type(reply) is bytes or reply is None:
                replies.append(reply)
            else:
                self._send_forwarded(cast(ForwardedReply, reply), datagrams.return_path(index))
                replies.append(None)
        return replies

    def _reply(self, packet: bytes, peer: Endpoint) -> bytes | ForwardedReply | None:
        if len(packet) > 2 and packet[2] >> 3 == UPDATE and not self._admit_update(packet, peer):
            self._context.counters.udp_shed += 1
            return None
        client = peer[0]
        self._until_sample -= 1
        try:
            reply = self._answer(packet, client) if self._until_sample else self._answer_sampled(packet, client)
        except Exception:  # One failing query must not affect the others.
            log.exception("Query failed.", transport="udp", packet=packet[:512].hex())
            return None
        if self._exceeded and isinstance(reply, bytes):
            reply = self._apply_rate_limit(packet, client, reply)
        if type(reply) is bytes:
            self._by_rcode[read_rcode(reply)] += 1
        elif reply is None:
            self._context.counters.dropped += 1
        return reply

    def _admit_update(self, packet: bytes, peer: Endpoint) -> bool:
        if (second := int(monotonic())) != self._update_second:
            self._update_second, self._large_update_count, self._flooders = second, 0, set()
            self._update_counts.clear()
        cost, is_large = 1 + len(packet) // 512, len(packet) > _LARGE_UPDATE_BYTES
        if peer in self._flooders or (is_large and self._large_update_count >= MAX_UPDATES_PER_S):
            return False
        self._large_update_count += cost * is_large
        self._update_counts[peer] += cost
        if self._update_counts[peer] >= MAX_UPDATES_PER_S:
            self._flooders.add(peer)
        self._parsed_update = True
        return True

    def _reply_with_hooks(self, packet: bytes, peer: Endpoint) -> bytes | ForwardedReply | None:
        """Wrap `_reply` with PROXY header parsing and query observers."""
        context = self._context
        if peer[0] in context.proxies:
            try:
                packet, peer = _strip_proxy_header(packet, peer)
            except ProxyError:
                context.counters.proxy_errors += 1
                return None
        reply = self._reply(packet, peer)
        sent = reply if isinstance(reply, bytes) else None
        for observer in context.observers:
            observer.observe(Exchange(Transport.UDP, (peer[0], peer[1]), self._address, packet, sent))
        return reply

    def _answer_sampled(self, packet: bytes, client: str) -> bytes | ForwardedReply | None:
        """Answer a sampled query, recording its duration and counting it for rate limiting."""
        context, weight = self._context, self._sample_gap
        self._sample_gap = 1 + int(random() * self._max_sample_gap)  # Random, so senders cannot evade sampling.
        self._until_sample = self._sample_gap
        started_s = monotonic()
        reply = self._answer(packet, client)
        context.counters.durations[Transport.UDP].add(monotonic() - started_s, weight)
        if context.limiter is not None and isinstance(reply, bytes):
            context.limiter.count(client, reply)
        return reply

    def _apply_rate_limit(self, packet: bytes, client: str, reply: bytes) -> bytes | None:
        """Return the original response, a slip response, or None to drop it."""
        limiter, responder = self._context.limiter, self._context.matcher.responder
        if limiter is None or not limiter.is_limited(client, reply) or responder.has_valid_cookie(packet, client):
            return reply
        return responder.slip(packet, client) if limiter.next_action() is RrlAction.SLIP else None

    def _record_error(self, event: str, error: OSError) -> None:
        self._context.counters.udp_errors += 1
        log.debug(event, error=str(error))


def _strip_proxy_header(packet: bytes, peer: Endpoint) -> tuple[bytes, Endpoint]:
    """Return the DNS message and the original client address. Raises ProxyError."""
    header = decode_proxy_header(packet)
    if header is None:
        raise ProxyError("truncated PROXY header")
    return packet[header.size :], header.client or peer
