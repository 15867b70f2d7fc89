"""What all listeners share to limit a remote client: the definition of a client, and bounds on its socket buffers."""

import socket
from contextlib import suppress
from typing import Final

_IPV4_MAPPED_PREFIX: Final = bytes(10) + b"\xff\xff"
_RECEIVE_BUFFER_BYTES: Final = 64 * 1024
"""Also bounds how much a connection delivers per event loop iteration, before an eviction can free memory."""
TCP_NOTSENT_LOWAT: Final[int] = getattr(socket, "TCP_NOTSENT_LOWAT", 25)
"""A Python that was built with old Linux headers, such as that of conda-forge, lacks this constant of linux/tcp.h."""

_UNSENT_BYTES: Final = 16 * 1024


def client_key(host: str) -> str:
    """Return the key under which a limit counts a peer's address: one for each IPv4 address, and one for each IPv6 /64.

    One IPv6 host can use all addresses of its /64 (RFC 8981), so a limit per address would not restrict that host.
    Access rules and logs use the address itself.
    """
    if ":" not in host:
        return host
    packed = socket.inet_pton(socket.AF_INET6, host.partition("%")[0])
    if packed.startswith(_IPV4_MAPPED_PREFIX):
        return socket.inet_ntoa(packed[12:])
    return packed[:8].hex()


def limit_kernel_buffers(listener: socket.socket) -> None:
    """Bound what the kernel queues for each accepted connection.

    By default, each queue grows to several MiB, which count towards the container's memory limit. Data in flight is not
    restricted, so that a transfer to a distant secondary stays fast.
    """
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _RECEIVE_BUFFER_BYTES)
    with suppress(OSError):  # A sandbox's network stack can lack this option.
        listener.setsockopt(socket.IPPROTO_TCP, TCP_NOTSENT_LOWAT, _UNSENT_BYTES)
