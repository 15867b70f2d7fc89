"""Creation and binding of listening sockets."""

import errno
import fcntl
import socket
import struct
import termios
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Final

from lib.base import system
from lib.base.remote_client import TCP_NOTSENT_LOWAT, limit_kernel_buffers
from server.config import Address

_RECEIVE_BUFFER_BYTES: Final = 4 * 1024 * 1024
BACKLOG: Final = 4096
_MAX_PORT_ATTEMPTS: Final = 32

IP_PKTINFO: Final = 8
"""Missing from the socket module in some supported Python versions; see ip(7)."""
_PACKET_INFO: Final = {
    socket.AF_INET: (socket.IPPROTO_IP, IP_PKTINFO),
    socket.AF_INET6: (socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO),
}
"""Socket options that report the destination address of each datagram."""


_WILDCARDS: Final = ((socket.AF_INET, "0.0.0.0"), (socket.AF_INET6, "::"))


class ListenError(Exception):
    """A failure to bind or listen on an address."""


@dataclass(frozen=True, slots=True)
class DnsSockets:
    """The UDP and TCP sockets of one address. They share a port so that clients can retry over TCP.

    If there are several UDP sockets, the kernel distributes clients between them.
    """

    address: Address
    udp: tuple[socket.socket, ...]
    tcp: socket.socket

    def close(self) -> None:
        for sock in (*self.udp, self.tcp):
            sock.close()


@dataclass(frozen=True, slots=True)
class TlsSocket:
    """A listening socket for DNS over TLS."""

    address: Address
    tcp: socket.socket

    def close(self) -> None:
        self.tcp.close()


def open_dns_sockets(address: Address, udp_sockets: int = 1) -> DnsSockets:
    """Bind UDP and TCP to an address. Port 0 selects a port that is free for both. Raises ListenError."""
    for _ in range(_MAX_PORT_ATTEMPTS):
        udp = _open_udp(address, udp_sockets)
        bound = Address(address.host, udp[0].getsockname()[1])
        try:
            return DnsSockets(bound, udp, _open(bound, socket.SOCK_STREAM))
        except ListenError:
            for sock in udp:
                sock.close()
            if address.port:
                raise
    raise ListenError(
        f"cannot listen on {address}: no port was free for both UDP and TCP after {_MAX_PORT_ATTEMPTS} attempts"
    )


def open_tls(address: Address) -> TlsSocket:
    """Bind a socket for DNS over TLS. Raises ListenError."""
    tcp = open_tcp(address)
    return TlsSocket(Address(address.host, tcp.getsockname()[1]), tcp)


def wildcard_addresses(port: int) -> tuple[Address, ...]:
    """Return a wildcard address for each IP version that the kernel supports.

    A dual-stack socket would report IPv4-mapped addresses, which break rate limits and allow lists.
    """
    return tuple(Address(host, port) for family, host in _WILDCARDS if _is_family_supported(family))


def open_tcp(address: Address) -> socket.socket:
    """Bind a listening TCP socket. Raises ListenError."""
    return _open(address, socket.SOCK_STREAM)


def send_queue_bytes(sock: socket.socket) -> int:
    """Return the unsent and unacknowledged bytes in the kernel, or 0 if it does not report them (SIOCOUTQ in tcp(7))."""
    try:
        (size_bytes,) = struct.unpack("i", fcntl.ioctl(sock.fileno(), termios.TIOCOUTQ, bytes(4)))
    except OSError, ValueError:
        return 0
    return int(size_bytes)


def allow_long_send_queue(sock: socket.socket) -> None:
    """Remove the bound of `limit_kernel_buffers` on unsent data, which makes a zone transfer take a quarter longer."""
    with suppress(OSError):
        sock.setsockopt(socket.IPPROTO_TCP, TCP_NOTSENT_LOWAT, 0)  # Selects the system's default.


def reset_on_close(sock: socket.socket) -> None:
    """Make the kernel discard the send queue when the socket is closed, instead of retrying for minutes."""
    with suppress(OSError):
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def is_wildcard(address: Address) -> bool:
    return ip_address(address.host.partition("%")[0]).is_unspecified


def _open_udp(address: Address, sockets: int) -> tuple[socket.socket, ...]:
    """Bind UDP sockets to one address. The first binds without SO_REUSEPORT to detect a port that is in use."""
    first = _open(address, socket.SOCK_DGRAM)
    opened = [first]
    if sockets > 1:
        first.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        bound = Address(address.host, first.getsockname()[1])
        try:
            opened += (_open(bound, socket.SOCK_DGRAM, reuse_port=True) for _ in range(sockets - 1))
        except ListenError:
            for sock in opened:
                sock.close()
            raise
    return tuple(opened)


def _open(address: Address, kind: socket.SocketKind, *, reuse_port: bool = False) -> socket.socket:
    family = _family(address)
    sock = system.open_socket(family, kind)
    try:
        sock.setblocking(False)
        if family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        if kind == socket.SOCK_STREAM:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            limit_kernel_buffers(sock)
        else:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _RECEIVE_BUFFER_BYTES)
            if reuse_port:
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            if is_wildcard(address):
                sock.setsockopt(*_PACKET_INFO[family], 1)
        sock.bind(tuple(address))
        if kind == socket.SOCK_STREAM:
            sock.listen(BACKLOG)
    except OSError as error:
        sock.close()
        transport = "TCP" if kind == socket.SOCK_STREAM else "UDP"
        raise ListenError(
            f"cannot listen on {address} ({transport}): {_describe_bind_error(error, address, transport)}"
        ) from error
    return sock


def _is_family_supported(family: socket.AddressFamily) -> bool:
    try:
        system.open_socket(family, socket.SOCK_DGRAM).close()
    except OSError as error:
        if error.errno == errno.EAFNOSUPPORT:
            return False
        raise
    return True


def _family(address: Address) -> socket.AddressFamily:
    try:
        version = ip_address(address.host.partition("%")[0]).version
    except ValueError as error:
        raise ListenError(f"cannot listen on {address}: the host must be an IPv4 or IPv6 address") from error
    return socket.AF_INET6 if version == 6 else socket.AF_INET


def _describe_bind_error(error: OSError, address: Address, transport: str) -> str:
    reason = error.strerror or str(error)
    if error.errno == errno.EADDRINUSE:
        option = "-lntp" if transport == "TCP" else "-lnup"
        return f"{reason}; find the process using it with `ss {option} 'sport = :{address.port}'`, or listen on another port"
    if error.errno == errno.EACCES:
        return f"{reason}; grant CAP_NET_BIND_SERVICE or listen on port 1024 or higher"
    if error.errno == errno.EADDRNOTAVAIL:
        return f"{reason}; the address is not assigned to this host"
    return reason
