"""Parser for PROXY protocol version 2 headers."""

import socket
from dataclasses import dataclass
from typing import Final

SIGNATURE: Final = b"\r\n\r\n\x00\r\nQUIT\n"
_FIXED_BYTES: Final = 16
_MAX_HEADER_BYTES: Final = 4096
"""Larger than any header that real proxies send, including extensions."""

_LOCAL, _PROXY = 0, 1
_IPV4_MAPPED_PREFIX: Final = bytes(10) + b"\xff\xff"
"""Prefix of IPv4 addresses reported by a dual-stack proxy (RFC 4291 section 2.5.5.2)."""

_FAMILIES: Final = {1: (socket.AF_INET, 4), 2: (socket.AF_INET6, 16)}


class ProxyError(Exception):
    """An invalid PROXY header. The listener drops the packet or connection."""


@dataclass(frozen=True, slots=True)
class ProxyHeader:
    """A parsed header of `size` bytes. `client` is None for the proxy's own traffic, such as health checks."""

    size: int
    client: tuple[str, int] | None


def decode_proxy_header(octets: bytes) -> ProxyHeader | None:
    """Parse the header at the start of `octets`, or return None if it is incomplete. Raises ProxyError."""
    if not SIGNATURE.startswith(octets[: len(SIGNATURE)]):
        raise ProxyError("missing PROXY v2 signature")
    if len(octets) < _FIXED_BYTES:
        return None
    version, command = octets[12] >> 4, octets[12] & 0xF
    if version != 2 or command not in {_LOCAL, _PROXY}:
        raise ProxyError("unsupported PROXY version or command")
    size = _FIXED_BYTES + int.from_bytes(octets[14:16], "big")
    if size > _MAX_HEADER_BYTES:
        raise ProxyError("PROXY header is too long")
    if len(octets) < size:
        return None
    family = _FAMILIES.get(octets[13] >> 4)
    if command == _LOCAL or family is None:
        return ProxyHeader(size, None)
    kind, address_bytes = family
    ports_offset = _FIXED_BYTES + 2 * address_bytes
    if size < ports_offset + 4:
        raise ProxyError("truncated addresses in PROXY header")
    address = octets[_FIXED_BYTES : _FIXED_BYTES + address_bytes]
    if kind == socket.AF_INET6 and address.startswith(_IPV4_MAPPED_PREFIX):
        kind, address = socket.AF_INET, address.removeprefix(_IPV4_MAPPED_PREFIX)
    return ProxyHeader(
        size, (socket.inet_ntop(kind, address), int.from_bytes(octets[ports_offset : ports_offset + 2], "big"))
    )
