"""The native rate limiter, matcher, transfer encoder and UDP listener. Requires `server._native`."""

import asyncio
import socket
import struct
from collections.abc import Iterable, Iterator
from itertools import batched
from math import inf
from operator import add
from typing import Final, override

from lib.base.datagrams import ReturnPath
from lib.base.system import monotonic
from lib.zonemodel import rdtype
from lib.zonemodel.protocol.record import Record
from server._native import Limiter, MessageWriter, Tables, Worker
from server.answer.matcher import Matcher
from server.answer.rate_limit import ResponseRateLimiter, RrlAction
from server.answer.responder import AnswerPolicy
from server.config import Address, RateLimitConfig, ServerConfig
from server.listening.context import ListenerContext
from server.listening.sockets import IP_PKTINFO, is_wildcard
from server.listening.tcp import TcpListener
from server.listening.udp import BATCH_SIZE, DEADLINE_STRIDE, MAX_DRAIN_DATAGRAMS, TIME_SLICE_S, UdpListener
from server.observe.query_log import Exchange
from server.plane.catalog import NativeCatalog
from server.plane.index import NativeIndex
from server.plane.python import PythonPlane
from server.plane.tcp import NativeTcpListener
from server.protocol.address import NetworkSet
from server.protocol.wire import ForwardedReply, Reply, Transport
from server.transfer.message_writer import TransferEncoder
from server.transfer.record import iter_records, soa_record
from server.zone.index import ZoneIndex


def _prefixes(networks: NetworkSet) -> list[tuple[bytes, int]]:
    return [(network.network_address.packed, network.prefixlen) for network in networks]


class NativeRateLimiter(ResponseRateLimiter):
    """A rate limiter shared with the worker threads. When full, it evicts the least active networks."""

    def __init__(self, config: RateLimitConfig) -> None:
        super().__init__(config)
        self.native = Limiter(
            config.responses_per_s,
            config.slip,
            self.stride,
            config.ipv4_prefix // 8,
            config.ipv6_prefix // 8,
            _prefixes(config.exempt),
        )
        self.exceeded = self.native

    @property
    @override
    def dropped(self) -> int:
        return self.native.dropped

    @property
    @override
    def slipped(self) -> int:
        return self.native.slipped

    @override
    def tick(self) -> None:
        self.native.tick()

    @override
    def count(self, client: str, reply: bytes) -> None:
        self.native.count(client.partition("%")[0], reply)

    @override
    def is_limited(self, client: str, reply: bytes) -> bool:
        return self.native.is_limited(client.partition("%")[0], reply)

    @override
    def next_action(self) -> RrlAction:
        return RrlAction.SLIP if self.native.should_slip() else RrlAction.DROP


class NativeMatcher(Matcher):
    """A matcher that tries native code first. The catalog and policy must have the same settings.

    `answer_datagram` goes straight to Python, because the UDP worker has already tried the native matcher.
    """

    def __init__(self, catalog: NativeCatalog, policy: AnswerPolicy | None = None) -> None:
        policy = policy or AnswerPolicy()
        super().__init__(catalog, policy)
        self.answer = self._answer_natively
        self._native = catalog.native.answer
        if policy.forwarder is not None:
            catalog.native.forward_soa()
        policy.options.cookies.subscribe(catalog.native.set_cookie_secrets)

    def _answer_natively(self, packet: bytes, client: str, transport: Transport = Transport.UDP) -> Reply:
        reply = self._native(packet, client, transport is not Transport.UDP)
        return self.responder.respond(packet, client, transport) if reply is None else reply


_PACK_BATCH_SIZE: Final = 500
"""Records per native call."""


class NativeTransferEncoder(TransferEncoder):
    """A transfer encoder that reads zones without creating Python objects."""

    @override
    def encode_records(self, records: Iterable[Record], header: bytes, question: bytes, opt: bytes) -> Iterator[bytes]:
        writer = MessageWriter(header, question, opt)
        for batch in batched(records, _PACK_BATCH_SIZE, strict=False):
            yield from writer.add(list(batch))
        yield from writer.finish()

    @override
    def encode_zone(self, index: ZoneIndex, header: bytes, question: bytes, opt: bytes) -> Iterator[bytes]:
        bulk, page = NativeIndex.convert(index).bulk, 0
        writer = MessageWriter(header, question, opt)
        soa, apex = soa_record(index), index.origin
        yield from writer.add([soa])
        yield from writer.add([record for record in iter_records(index.rrsets_at(apex)) if record.rdtype != rdtype.SOA])
        while (messages := writer.add_page(bulk, page)) is not None:
            yield from messages
            page += 1
        yield from writer.add([soa])
        yield from writer.finish()


_NS_PER_S: Final = 1e9


class NativeUdpListener(UdpListener):
    """A UDP listener with a native worker thread. The event loop answers only slow-path queries.

    `worker_id` selects the thread's counters and starts at 1.
    """

    def __init__(
        self,
        sock: socket.socket,
        address: Address,
        context: ListenerContext,
        tables: Tables,
        limiter: Limiter | None,
        worker_id: int,
    ) -> None:
        super().__init__(sock, address, context)
        self._tables = tables
        self._limiter = limiter
        self._worker_id = worker_id
        self._use_pktinfo = is_wildcard(address)
        self._worker: Worker | None = None

    @override
    def start(self) -> None:
        self._worker = self._tables.start_worker(
            self._socket.fileno(),
            self._worker_id,
            self._use_pktinfo,
            self._limiter,
            _prefixes(self._context.proxies),
            [observer.sample_interval for observer in self._context.observers],
        )
        asyncio.get_running_loop().add_reader(self._worker.fileno(), self._process_batch, BATCH_SIZE, TIME_SLICE_S)

    @override
    def stop(self) -> None:
        if self._worker is not None:
            asyncio.get_running_loop().remove_reader(self._worker.fileno())
            self._stop_receiving()
            self._worker.stop()
            self._process_batch(MAX_DRAIN_DATAGRAMS)
            self.sync_counters()
        self._close()

    @override
    def sync_counters(self) -> None:
        if self._worker is None:
            return
        counters = self._context.counters
        counts = self._worker.take_counts()
        by_rcode = counts.by_rcode
        counters.udp[: len(by_rcode)] = map(add, counters.udp, by_rcode, strict=False)
        histogram = counters.durations[Transport.UDP]
        histogram.buckets[:] = map(add, histogram.buckets, counts.duration_buckets, strict=False)
        histogram.sum_s += counts.busy_ns / _NS_PER_S
        counters.dropped += counts.dropped
        counters.udp_errors += counts.errors
        counters.udp_shed += counts.shed
        counters.proxy_errors += counts.proxy_errors
        for observer, count in zip(self._context.observers, counts.unobserved, strict=True):
            observer.dropped += count

    @override
    def _process_batch(self, limit: int, timeout_s: float = inf) -> None:
        deadline_s = monotonic() + timeout_s
        for start in range(0, limit, DEADLINE_STRIDE):
            if start and monotonic() > deadline_s:
                return
            if self._worker is None or not (events := self._worker.take_events(DEADLINE_STRIDE)):
                return
            for event in events:
                if event.observer is None:
                    self._handle_miss(event.packet, event.peer, event.pktinfo)
                else:
                    client, reply = event.peer[:2], event.reply or None
                    exchange = Exchange(Transport.UDP, client, self._address, event.packet, reply, event.time_ns)
                    self._context.observers[event.observer].record(exchange)
            if len(events) < DEADLINE_STRIDE:
                self._update_counts.clear()
            if self._parsed_update and timeout_s < inf:  # Yield early, because forged sources evade the update limit.
                self._parsed_update = False
                return

    def _handle_miss(
        self, packet: bytes, peer: tuple[str, int, int, int], pktinfo: tuple[int, int, bytes] | None
    ) -> None:
        reply = self._reply_to(packet, peer[:2])
        if reply is None:
            return
        target = peer[:2] if self._socket.family == socket.AF_INET else peer
        path = ReturnPath(target, [_reply_pktinfo(*pktinfo)] if pktinfo else ())
        if isinstance(reply, ForwardedReply):
            self._send_forwarded(reply, path)
        else:
            self._send(reply, path)


def _reply_pktinfo(level: int, kind: int, pktinfo: bytes) -> tuple[int, int, bytes]:
    """Convert received packet info (ip(7), ipv6(7)) for sending, leaving the interface choice to routing."""
    if (level, kind) == (socket.IPPROTO_IP, IP_PKTINFO):
        return level, kind, struct.pack("=I4s4x", 0, pktinfo[4:8])
    return level, kind, struct.pack("=16sI", pktinfo[:16], 0)


class NativePlane(PythonPlane):
    """A data plane with one thread per UDP socket."""

    def __init__(self, config: ServerConfig) -> None:
        self._native_catalog = NativeCatalog(
            config.limits.udp_payload_bytes,
            len(config.listen) * config.udp_sockets,
            minimal_responses=config.minimal_responses,
            rotate_addresses=config.rotate_addresses,
            follow_cnames=config.follow_cnames,
        )
        self.catalog = self._native_catalog
        self.transfer_encoder = NativeTransferEncoder()
        self._worker_count = 0

    @override
    def run_maintenance(self) -> None:
        self._native_catalog.native.collect()

    @override
    def make_matcher(self, policy: AnswerPolicy) -> Matcher:
        return NativeMatcher(self._native_catalog, policy)

    @override
    def make_limiter(self, config: RateLimitConfig) -> ResponseRateLimiter:
        return NativeRateLimiter(config)

    @override
    def make_udp_listener(self, sock: socket.socket, address: Address, context: ListenerContext) -> UdpListener:
        self._worker_count += 1
        limiter = context.limiter.native if isinstance(context.limiter, NativeRateLimiter) else None
        return NativeUdpListener(sock, address, context, self._native_catalog.native, limiter, self._worker_count)

    @override
    def make_tcp_listener(self, sock: socket.socket, address: Address, context: ListenerContext) -> TcpListener:
        if context.proxies:
            return super().make_tcp_listener(sock, address, context)
        return NativeTcpListener(sock, address, context, self._native_catalog.native)
