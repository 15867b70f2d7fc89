"""EDNS options (RFC 6891) and Extended DNS Errors (RFC 8914).

The server supports NSID (RFC 5001), COOKIE (RFC 7873), edns-tcp-keepalive (RFC 7828) and Padding (RFC 7830), and
ignores other options.
"""

import struct
from collections.abc import Iterator
from enum import IntEnum
from functools import lru_cache
from typing import Final

from server.protocol.cookie import ServerCookies
from server.protocol.wire import Transport

NSID: Final = 3
COOKIE: Final = 10
KEEPALIVE: Final = 11
PADDING: Final = 12
EXTENDED_ERROR: Final = 15

OPTION_HEADER_BYTES: Final = 4


def encode_option(code: int, data: bytes = b"") -> bytes:
    return code.to_bytes(2, "big") + len(data).to_bytes(2, "big") + data


def decode_options(octets: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield (code, data) for each option. Raises ValueError if an option is truncated."""
    position = 0
    while position < len(octets):
        data_offset = position + OPTION_HEADER_BYTES
        end = data_offset + int.from_bytes(octets[position + 2 : data_offset], "big")
        if data_offset > len(octets) or end > len(octets):
            raise ValueError("truncated EDNS option")
        yield int.from_bytes(octets[position : position + 2], "big"), octets[data_offset:end]
        position = end


class EdeCode(IntEnum):
    """The Extended DNS Error INFO-CODEs that the server sends."""

    NOT_READY = 14
    PROHIBITED = 18
    NOT_AUTHORITATIVE = 20
    NOT_SUPPORTED = 21

    def to_option(self) -> bytes:
        """Encode this code as an EDNS option without EXTRA-TEXT."""
        return encode_option(EXTENDED_ERROR, self.to_bytes(2, "big"))


PADDING_BLOCK_BYTES: Final = 468
"""Responses are padded to a multiple of this size (RFC 8467 section 4.1)."""

_OPTION_HEADER: Final = struct.Struct("!HH")
_COOKIE_HEADER: Final = encode_option(COOKIE, bytes(24))[:OPTION_HEADER_BYTES]
_KEEPALIVE_UNITS_PER_S: Final = 10
_MAX_KEEPALIVE: Final = 0xFFFF
_CACHED_RESULTS: Final = 1024
_MAX_CACHED_OPTION_BYTES: Final = 128


class OptionHandler:
    """A builder of response options. An empty `nsid` disables NSID; `idle_s` is the keepalive timeout."""

    def __init__(self, cookies: ServerCookies | None = None, nsid: bytes = b"", idle_s: float = 10.0) -> None:
        self.cookies = cookies or ServerCookies()
        self._nsid = encode_option(NSID, nsid) if nsid else b""
        self._keepalive = _keepalive_option(idle_s)
        # A resolver sends the same cookie with every query, and the response's options stay the same for a second.
        self._build_once = lru_cache(_CACHED_RESULTS)(self._build)
        self.cookies.subscribe(lambda _: self._build_once.cache_clear())

    def disable_keepalive(self) -> None:
        """Advertise a timeout of 0, which asks clients to close their connections (RFC 7828 section 3.3.2)."""
        self._keepalive = _keepalive_option(0)
        self._build_once.cache_clear()

    def process(self, options: bytes, client: str, transport: Transport) -> tuple[bytes, bool]:
        """Return the response options and whether the response must be padded.

        Raises ValueError (FORMERR) for a truncated option or an invalid cookie length.
        """
        build = self._build_once if len(options) <= _MAX_CACHED_OPTION_BYTES else self._build
        return build(options, client, transport, self.cookies.now_s() // 1)

    def _build(self, options: bytes, client: str, transport: Transport, _second: float) -> tuple[bytes, bool]:
        encoded, padded, cookie = b"", False, False
        position, end = 0, len(options)
        while (data_offset := position + OPTION_HEADER_BYTES) <= end:
            code, size = _OPTION_HEADER.unpack_from(options, position)
            position = data_offset + size
            if code == COOKIE and not cookie:  # Only the first cookie is used (RFC 7873 section 5.2).
                answer = self.cookies.answer(options[data_offset:position], client)
                if answer is None:
                    raise ValueError("invalid cookie length")
                cookie = True
                encoded += _COOKIE_HEADER + answer
            elif code == NSID and self._nsid not in encoded:
                encoded += self._nsid
            elif code == KEEPALIVE and transport and self._keepalive not in encoded:
                encoded += self._keepalive
            elif code == PADDING:
                padded = transport is Transport.TLS  # Padding is useless without encryption (RFC 7830 section 6).
        if position != end:
            raise ValueError("truncated EDNS option")
        return encoded, padded

    def has_valid_cookie(self, options: bytes, client: str) -> bool:
        """Return whether the options include a valid server cookie for `client`."""
        cookie = next((data for code, data in decode_options(options) if code == COOKIE), b"")
        return self.cookies.is_valid(cookie, client)


def _keepalive_option(idle_s: float) -> bytes:
    units = min(int(idle_s * _KEEPALIVE_UNITS_PER_S), _MAX_KEEPALIVE)
    return encode_option(KEEPALIVE, units.to_bytes(2, "big"))


def has_cookie(options: bytes) -> bool:
    """Return whether well-formed options include a COOKIE option."""
    return any(code == COOKIE for code, _ in decode_options(options))


def padding_for(size_bytes: int) -> bytes:
    """Return the Padding option that extends a response of `size_bytes` (including OPT) to a block boundary."""
    return encode_option(PADDING, bytes(-(size_bytes + OPTION_HEADER_BYTES) % PADDING_BLOCK_BYTES))
