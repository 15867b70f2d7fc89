"""An in-memory network with the part of the socket interface that asyncio and the product use.

Every packet has a random delay, and those of one connection stay in order. Buffers are unlimited.
"""

import errno
import heapq
import os
import socket
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final, Self

import dns.exception

from lib.base.datagrams import Request, ReturnPath

if TYPE_CHECKING:
    from tests.simulator.world import Process, World

type Endpoint = tuple[str, int]

LATENCY_S: Final = (0.0001, 0.001)
FIRST_DESCRIPTOR: Final = 1_000_000
"""Above all real descriptors, so that a mistaken system call fails instead of reaching another file."""
FIRST_EPHEMERAL_PORT: Final = 32768
WILDCARDS: Final = ("0.0.0.0", "::")


@dataclass(frozen=True, slots=True)
class Packet:
    """What a filter sees. `request` is the latest data that the connection's client sent."""

    source: Process
    destination: Process
    request: bytes


type PacketFilter = Callable[[Packet], bool]


def _os_error(number: int) -> OSError:
    return OSError(number, os.strerror(number))


class Network:
    """The sockets of a world. All addresses are reachable from all processes, unless `blocking` says otherwise."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._bound: dict[tuple[int, str, int], VirtualSocket] = {}
        self._in_flight: list[tuple[float, int, Callable[[], None]]] = []
        self._filters: list[PacketFilter] = []
        self.request_listeners: list[Callable[[Packet], None]] = []
        """Called whenever a TCP client sends data."""
        self.connection_listeners: list[Callable[[Packet], None]] = []
        """Called whenever a TCP handshake ends, before the client learns of it."""
        self.missing_routes: set[tuple[str, str]] = set()
        """Pairs of a process name and an address to which it cannot connect."""
        self.services: dict[str, list[str]] = {}
        """Virtual addresses. Each connection to one goes to a random address in its list."""
        self.lag_s: Callable[[Packet], float] | None = None
        """Returns the further delay of the data that a TCP server sends."""
        self._held: dict[VirtualSocket, None] = {}
        self._sequence = count()
        self.descriptors = count(FIRST_DESCRIPTOR)
        self._ports = count(FIRST_EPHEMERAL_PORT)

    @contextmanager
    def blocking(self, matches: PacketFilter) -> Iterator[None]:
        """Drop the matching datagrams, and hold back the matching TCP data until the block ends."""
        self._filters.append(matches)
        try:
            yield
        finally:
            self._filters.remove(matches)
            held, self._held = self._held, {}
            for receiver in held:
                receiver.flush()

    def is_blocked(self, source: Process, destination: Process, request: bytes = b"") -> bool:
        if not self._filters:
            return False
        packet = Packet(source, destination, request)
        return any(matches(packet) for matches in self._filters)

    def hold(self, receiver: VirtualSocket) -> None:
        self._held[receiver] = None

    def choose_backend(self, host: str) -> str:
        backends = self.services.get(host) or [host]
        return backends[0] if len(backends) == 1 else self._world.scheduler.choice(backends)

    def free_port(self) -> int:
        return next(self._ports)

    def bind(self, sock: VirtualSocket, host: str, port: int) -> Endpoint:
        port = port or self.free_port()
        if self._bound.setdefault((sock.type, host, port), sock) is not sock:
            raise _os_error(errno.EADDRINUSE)
        return host, port

    def unbind(self, sock: VirtualSocket, address: Endpoint) -> None:
        if self._bound.get((sock.type, *address)) is sock:
            del self._bound[sock.type, *address]

    def find(self, kind: int, address: Endpoint) -> VirtualSocket | None:
        host, port = address
        wildcard = WILDCARDS[":" in host]
        return self._bound.get((kind, host, port)) or self._bound.get((kind, wildcard, port))

    def send(self, arrive: Callable[[], None], lag_s: float = 0.0) -> None:
        """Call `arrive` after `lag_s` and a random delay."""
        due = self._world.now + lag_s + self._world.scheduler.uniform(*LATENCY_S)
        heapq.heappush(self._in_flight, (due, next(self._sequence), arrive))

    def next_arrival(self) -> float:
        return self._in_flight[0][0] if self._in_flight else float("inf")

    def deliver_due_packets(self) -> None:
        while self._in_flight and self._in_flight[0][0] <= self._world.now:
            heapq.heappop(self._in_flight)[2]()


class VirtualSocket:
    """A non-blocking TCP or UDP socket of one process."""

    proto = 0

    def __init__(self, process: Process, family: int, kind: int) -> None:
        self.process = process
        self.family = family
        self.type = kind
        self._network = process.world.network
        self._descriptor = next(self._network.descriptors)
        self._is_open = True
        self._local: Endpoint | None = None
        self._remote: Endpoint | None = None
        self._peer: VirtualSocket | None = None
        self._is_listening = False
        self._is_client = False
        self._request = b""
        self._arriving: deque[Callable[[], None]] = deque()
        self._arrived = 0
        self._received: deque[Any] = deque()
        """Connections, datagrams or bytes. Empty bytes are the end of a stream, and an OSError is raised."""
        process.sockets[self._descriptor] = self

    # Options

    def fileno(self) -> int:
        return self._descriptor if self._is_open else -1

    def setblocking(self, _: bool) -> None:
        """Do nothing: a virtual socket never blocks."""

    def setsockopt(self, level: int, option: int, value: Any) -> None:
        """Ignore all options but TCP_USER_TIMEOUT, which also stands for keepalive probes."""
        if (level, option) == (socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT):
            self._probe_peer(value / 1000, was_blocked=False)

    def _probe_peer(self, timeout_s: float, was_blocked: bool) -> None:
        if not self._is_open or self._peer is None:
            return
        is_blocked = self._network.is_blocked(self.process, self._peer.process)
        if is_blocked and was_blocked:
            self._receive(_os_error(errno.ETIMEDOUT))
        else:
            self.process.loop.call_later(timeout_s if is_blocked else 1.0, self._probe_peer, timeout_s, is_blocked)

    def getsockname(self) -> Endpoint:
        return self._local or (WILDCARDS[self.family == socket.AF_INET6], 0)

    def getpeername(self) -> Endpoint:
        if self._remote is None:
            raise _os_error(errno.ENOTCONN)
        return self._remote

    # Connections

    def bind(self, address: Endpoint) -> None:
        self._local = self._network.bind(self, *address[:2])

    def listen(self, _: int = 0) -> None:
        self._is_listening = True

    def connect(self, address: Endpoint) -> None:
        """Set the remote address. For TCP, `start_handshake` then makes the connection."""
        if (self.process.name, address[0]) in self._network.missing_routes:
            self.close()
            raise _os_error(errno.ENETUNREACH)
        self._remote = (self._network.choose_backend(address[0]), address[1])
        self._bind_for(self._remote)

    def start_handshake(self, done: Callable[[OSError | None], None]) -> None:
        self._is_client = True
        self._network.send(partial(self._handshake, done))

    def _handshake(self, done: Callable[[OSError | None], None]) -> None:
        if not self._is_open:
            return
        listener = self._network.find(socket.SOCK_STREAM, self.getpeername())
        if listener is None or not listener._is_listening or self.process.is_dead:
            done(_os_error(errno.ECONNREFUSED))
            return
        if self._network.is_blocked(self.process, listener.process):
            self.process.loop.call_later(1.0, self._handshake, done)  # The client repeats its SYN.
            return
        accepted = VirtualSocket(listener.process, self.family, self.type)
        accepted._local, accepted._remote = self._remote, self._local
        accepted._peer, self._peer = self, accepted
        listener._receive(accepted)
        for observe in list(self._network.connection_listeners):
            observe(Packet(self.process, listener.process, b""))
        done(None)

    def pair_with(self, other: VirtualSocket) -> None:
        """Connect two sockets that have no address, as socketpair(2) does."""
        self._peer, other._peer = other, self

    def accept(self) -> tuple[VirtualSocket, Endpoint]:
        accepted: VirtualSocket = self._take()
        return accepted, accepted.getpeername()

    def dup(self) -> VirtualSocket:
        """Move the address to a new socket. The product copies only bound sockets, and then closes the original."""
        copy, address = VirtualSocket(self.process, self.family, self.type), self.getsockname()
        self._network.unbind(self, address)
        copy.bind(address)
        return copy

    def shutdown(self, how: int) -> None:
        self._send_to_peer(b"")
        if how != socket.SHUT_WR:
            self._receive(b"")

    def close(self) -> None:
        if not self._is_open:
            return
        self._send_to_peer(b"")
        self._is_open = False
        del self.process.sockets[self._descriptor]
        self.process.readable.pop(self._descriptor, None)
        if self._local is not None:
            self._network.unbind(self, self._local)
        while self._is_listening and self._received:
            self._received.popleft().close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    # Sending

    def send(self, data: bytes) -> int:
        if self.type == socket.SOCK_DGRAM:
            return self.sendto(data, self.getpeername())
        if data:
            self._send_to_peer(bytes(data))
        if self._is_client and self._is_open and self._peer is not None:
            self._request = bytes(data)
            for listener in list(self._network.request_listeners):
                listener(Packet(self.process, self._peer.process, self._request))
        return len(data)

    def sendto(self, data: bytes, address: Endpoint) -> int:
        destination = (address[0], address[1])
        self._bind_for(destination)
        if not self.process.is_dead:
            self._network.send(partial(self._deliver_datagram, bytes(data), destination))
        return len(data)

    def sendmsg(self, buffers: Iterable[bytes], _: object = (), flags: int = 0, address: Endpoint | None = None) -> int:
        data = b"".join(buffers)
        return self.send(data) if address is None else self.sendto(data, address)

    def _bind_for(self, destination: Endpoint) -> None:
        if self._local is None:
            self.bind((self.process.source_address(destination[0]), 0))

    def _deliver_datagram(self, data: bytes, destination: Endpoint) -> None:
        receiver = self._network.find(socket.SOCK_DGRAM, destination)
        if receiver is None:
            if self._remote is not None:  # Only a connected socket learns of an ICMP error.
                self._receive(_os_error(errno.ECONNREFUSED))
            return
        if self._network.is_blocked(self.process, receiver.process, data):
            return
        host, port = self.getsockname()
        receiver._receive((data, (self.process.source_address(destination[0]) if host in WILDCARDS else host, port)))

    def _send_to_peer(self, data: bytes) -> None:
        peer = self._peer
        if peer is None or not self._is_open:
            return
        peer._arriving.append(partial(peer._receive, data))
        lag_s = 0.0
        if self._network.lag_s is not None and peer._is_client:
            lag_s = self._network.lag_s(Packet(self.process, peer.process, peer._request))
        self._network.send(peer._on_arrival, lag_s)

    # Receiving

    def _on_arrival(self) -> None:
        self._arrived += 1
        self.flush()

    def flush(self) -> None:
        """Pass the data that has arrived to the process, in order, unless a filter holds it back."""
        assert self._peer is not None
        if self._network.is_blocked(self._peer.process, self.process, self._request or self._peer._request):
            self._network.hold(self)
            return
        while self._arrived:
            self._arrived -= 1
            self._arriving.popleft()()

    def _receive(self, item: object) -> None:
        if self._is_open:
            self._received.append(item)
            self.process.readable[self._descriptor] = None

    @property
    def is_readable(self) -> bool:
        return bool(self._received)

    def _take(self) -> Any:
        if not self._received:
            raise BlockingIOError
        item = self._received.popleft()
        if not self._received:
            self.process.readable.pop(self._descriptor, None)
        if isinstance(item, OSError):
            raise item
        return item

    def recv(self, size: int) -> bytes:
        if self.type == socket.SOCK_DGRAM:
            return self.recvfrom(size)[0]
        if self._received and self._received[0] == b"":
            return b""
        if self._received and isinstance(first := self._received[0], bytes) and len(first) > size:
            self._received[0] = first[size:]
            return bytes(first[:size])
        return bytes(self._take())

    def recvfrom(self, size: int) -> tuple[bytes, Endpoint]:
        data, source = self._take()
        return data[:size], source


class VirtualDatagrams:
    """The interface of `lib.base.datagrams.Datagrams`, with batches of one request."""

    def __init__(self, sock: VirtualSocket) -> None:
        self._socket = sock
        self.unanswered: list[Request] = []

    def receive(self) -> None:
        self.unanswered = [self._socket.recvfrom(65535)]

    def send(self, replies: list[bytes | None]) -> list[OSError]:
        (reply,), (_, peer) = replies, self.unanswered.pop()
        try:
            if reply is not None:
                self._socket.sendto(reply, peer)
        except OSError as error:
            return [error]
        return []

    def return_path(self, index: int) -> ReturnPath:
        return ReturnPath(self.unanswered[index][1])


class BlockingSocket(VirtualSocket):
    """A socket for dnspython's synchronous queries. The world runs while a call waits."""

    TIMEOUT_S = 60.0

    def connect_ex(self, address: Endpoint) -> int:
        self.connect(address)
        if self.type == socket.SOCK_DGRAM:
            return 0
        results: list[OSError | None] = []
        self.start_handshake(results.append)
        self._wait(lambda: bool(results))
        return 0 if results[0] is None else errno.ECONNREFUSED

    def recv(self, size: int) -> bytes:
        self._wait(lambda: self.is_readable)
        return super().recv(size)

    def recvfrom(self, size: int) -> tuple[bytes, Endpoint]:
        self._wait(lambda: self.is_readable)
        return super().recvfrom(size)

    def _wait(self, is_ready: Callable[[], bool]) -> None:
        if not self.process.world.run_until(is_ready, self.TIMEOUT_S):
            raise dns.exception.Timeout
