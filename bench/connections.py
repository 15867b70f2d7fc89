"""The name server's memory while hostile TLS connections fill the default connection table.

A container's memory limit also covers socket buffers, so the result adds the data in the server's kernel queues to the
peak resident set size. The idle timeout is raised, which has the effect of an attacker that keeps its connections active.
"""

import resource
import socket
import ssl
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import dns.exception
import dns.message
import dns.query

from bench.dns_zone import ORIGIN, write_zone
from bench.name_server import run_server, scratch_directory
from bench.report import Measurement
from bench.tls import DNS_API_TLS
from bench.usage import peak_memory_mb, wait_until_idle
from server.config import Limits
from tools.certificates import write_certificate
from tools.ports import free_port

CHART_LIMIT_MIB: Final = 1024
CONNECTIONS: Final = Limits().tcp_connections
NEW_CLIENTS: Final = 20
_HOST: Final = "127.0.0.1"
_TIMEOUT_S: Final = 30.0
_TCP_ESTABLISHED: Final = "01"

_LARGE_RECORDS: Final = "".join(f"large TXT {number:0250}\n" for number in range(200))
_LARGE_QUERY: Final = dns.message.make_query(f"large.{ORIGIN}", "TXT").to_wire(prepend_length=True)
_IGNORED_MESSAGE: Final = (65_000).to_bytes(2, "big") + b"\0\0\x80".ljust(65_000, b"\0")
"""The QR bit is set, so the server reads this message and sends no response."""


def _burst(sock: socket.socket) -> None:
    """Move much data in both directions, and leave nothing pending."""
    sock.sendall(_IGNORED_MESSAGE * 4 + _LARGE_QUERY)
    with sock.makefile("rb") as stream:
        stream.read(int.from_bytes(stream.read(2), "big"))


def _partial_record(sock: socket.socket) -> None:
    """Stop within a TLS record, just below the size from which the server counts a buffer."""
    socket.socket.sendall(sock, b"\x17\x03\x03\x40\x00" + bytes(4000))


def _partial_hello(sock: socket.socket) -> None:
    """Announce a ClientHello of 128 KiB."""
    sock.sendall(b"\x16\x03\x01\x00\x04\x01\x02\x00\x00")


def _only_hello(sock: socket.socket) -> None:
    output = ssl.MemoryBIO()
    with suppress(ssl.SSLWantReadError):
        _client_context().wrap_bio(ssl.MemoryBIO(), output).do_handshake()
    sock.sendall(output.read())


@dataclass(frozen=True, slots=True)
class Attack:
    """Steps that run in order against one server. Each step runs on all connections, and is then measured."""

    completes_handshake: bool
    steps: dict[str, Callable[[socket.socket], None]]


ATTACKS: Final = (
    Attack(True, {"burst": _burst, "burst, then a partial record": _partial_record}),
    Attack(
        True,
        {
            "one unread response": lambda sock: sock.sendall(_LARGE_QUERY),
            "many unread responses": lambda sock: sock.sendall(_LARGE_QUERY * 8),
        },
    ),
    Attack(False, {"partial ClientHello": _partial_hello}),
    Attack(False, {"partial handshake": _only_hello}),
)


def _client_context() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def _fill_table(stack: ExitStack, port: int, completes_handshake: bool) -> Iterator[socket.socket]:
    context = _client_context()
    for number in range(CONNECTIONS):
        sock = stack.enter_context(socket.socket())
        sock.settimeout(_TIMEOUT_S)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)  # Leaves unread responses with the server.
        sock.bind((f"127.0.1.{1 + number % 4}", 0))  # One client may not fill the table.
        sock.connect((_HOST, port))
        yield stack.enter_context(context.wrap_socket(sock)) if completes_handshake else sock


def _kernel_sockets(port: int) -> tuple[int, float]:
    """Return the server's open connections, and the MiB in the queues of all its sockets, including closed ones."""
    established, queued_bytes = set(), {}  # The file can list a socket twice.
    for line in Path("/proc/net/tcp").read_text(encoding="ascii").splitlines():
        _, local, remote, state, queues, *_ = line.split()
        if local == f"0100007F:{port:04X}":
            queued_bytes[remote] = sum(int(each, 16) for each in queues.split(":"))
            if state == _TCP_ESTABLISHED:
                established.add(remote)
    return len(established), sum(queued_bytes.values()) / 2**20


def _is_answered(port: int) -> bool:
    query = dns.message.make_query(f"h1.{ORIGIN}", "A")
    try:
        return bool(dns.query.tls(query, _HOST, _TIMEOUT_S, port, ssl_context=_client_context()).answer)
    except OSError, EOFError, dns.exception.Timeout:
        return False


def _run(attack: Attack, pid: int, port: int) -> Iterator[Measurement]:
    with ExitStack() as stack:
        sockets = list(_fill_table(stack, port, attack.completes_handshake))
        for name, step in attack.steps.items():
            for sock in sockets:
                with suppress(ConnectionError, ssl.SSLError):  # The server has evicted the connection.
                    step(sock)
            answered = sum(_is_answered(port) for _ in range(NEW_CLIENTS))
            wait_until_idle(pid)
            established, queued_mib = _kernel_sockets(port)
            yield Measurement(f"{name}: connections still open", established, "")
            yield Measurement(f"{name}: kernel queues", queued_mib, "MiB")
            yield Measurement(f"{name}: total memory", peak_memory_mb(pid) + queued_mib, "MiB", CHART_LIMIT_MIB)
            yield Measurement(f"{name}: new clients answered", answered, "", at_least=NEW_CLIENTS)


def measure() -> Iterator[Measurement]:
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    if descriptors * 3 // 4 < CONNECTIONS:
        raise RuntimeError(f"{descriptors} file descriptors are too few for the default table; raise `ulimit -Hn`")
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))
    with scratch_directory() as directory:
        zone = directory / "zone"
        write_zone(zone)
        zone.write_text(zone.read_text() + _LARGE_RECORDS)
        write_certificate(directory)
        for attack in ATTACKS:
            port = free_port()
            server = DNS_API_TLS.on_port(port, (directory / "tls.crt", directory / "tls.key"))
            with run_server(server.with_flags("--tcp-idle=3600"), directory / "server", zone) as process:
                yield from _run(attack, process.pid, port)
