"""Interoperable DNS server cookies (RFC 7873, RFC 9018)."""

import secrets
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from siphashc import siphash

from lib.base import system
from lib.base.files import read_key_text
from server.protocol.address import pack_address

SECRET_BYTES: Final = 16
CLIENT_BYTES: Final = 8

_VERSION: Final = b"\x01\x00\x00\x00"
"""Version 1 and three reserved octets (RFC 9018 section 4)."""

_SERVER_BYTES: Final = 16
_MAX_AGE_S: Final = 3600
_MAX_CLOCK_SKEW_S: Final = 300
_RENEW_AFTER_S: Final = 1800
_TIMESTAMP_MODULUS: Final = 1 << 32


class CookieSecretError(Exception):
    """An unreadable or invalid cookie secret file."""


class ServerCookies:
    """A generator and validator of server cookies.

    The first secret signs new cookies. All secrets are accepted, which allows rotation. If none is given, a
    random secret is used for the lifetime of the process.
    """

    def __init__(self, keys: Sequence[bytes] = (), now_s: Callable[[], float] = system.time) -> None:
        self.now_s = now_s
        self._keys: tuple[bytes, ...] = ()
        self._subscribers: list[Callable[[tuple[bytes, ...]], None]] = []
        self.set_secrets(keys)

    def set_secrets(self, keys: Sequence[bytes]) -> None:
        """Replace the secrets (RFC 9018 section 5)."""
        self._keys = tuple(keys) or (system.token_bytes(SECRET_BYTES),)
        for callback in self._subscribers:
            callback(self._keys)

    def subscribe(self, callback: Callable[[tuple[bytes, ...]], None]) -> None:
        """Call `callback` with the secrets now and whenever they change."""
        self._subscribers.append(callback)
        callback(self._keys)

    def answer(self, cookie: bytes, client: str) -> bytes | None:
        """Return the COOKIE option data for the response, or None if the query's cookie has an invalid length.

        A valid, recent server cookie is echoed. Otherwise a new one is generated.
        """
        size = len(cookie)
        if size != CLIENT_BYTES and not 16 <= size <= 40:
            return None  # RFC 7873 section 5.2.2
        now = int(self.now_s())
        address = pack_address(client)
        if size == CLIENT_BYTES + _SERVER_BYTES and (now - _timestamp(cookie)) % _TIMESTAMP_MODULUS <= _RENEW_AFTER_S:
            expected = siphash(self._keys[0], cookie[:16] + address).to_bytes(8, "little")
            if secrets.compare_digest(expected, cookie[16:]):
                return cookie
        head = cookie[:CLIENT_BYTES] + _VERSION + (now % _TIMESTAMP_MODULUS).to_bytes(4, "big")
        return head + siphash(self._keys[0], head + address).to_bytes(8, "little")

    def is_valid(self, cookie: bytes, client: str) -> bool:
        """Return whether `cookie` includes an unexpired server cookie issued to `client`."""
        if len(cookie) != CLIENT_BYTES + _SERVER_BYTES or cookie[8] != _VERSION[0]:
            return False
        # Timestamps use serial number arithmetic (RFC 1982).
        age_s = (int(self.now_s()) - _timestamp(cookie) + _MAX_CLOCK_SKEW_S) % _TIMESTAMP_MODULUS
        if age_s > _MAX_AGE_S + _MAX_CLOCK_SKEW_S:
            return False
        hashed = cookie[:16] + pack_address(client)
        return any(
            secrets.compare_digest(siphash(key, hashed).to_bytes(8, "little"), cookie[16:]) for key in self._keys
        )


def _timestamp(cookie: bytes) -> int:
    return int.from_bytes(cookie[12:16], "big")


def read_secrets(path: Path) -> tuple[bytes, ...]:
    """Read secrets of 32 hexadecimal digits, one per line. `#` starts a comment. Raises CookieSecretError."""
    try:
        text = read_key_text(path)
    except OSError as error:
        raise CookieSecretError(f"cannot read the cookie secrets in {path}: {error.strerror}") from error
    keys = [
        _parse_secret(path, line_number, line)
        for line_number, line in enumerate(text.splitlines(), 1)
        if _strip_comment(line)
    ]
    if not keys:
        raise CookieSecretError(f"{path} contains no cookie secret; add a line of 32 hexadecimal digits")
    return tuple(keys)


def _strip_comment(line: str) -> str:
    return line.partition("#")[0].strip()


def _parse_secret(path: Path, line_number: int, line: str) -> bytes:
    digits = _strip_comment(line)
    try:
        secret = bytes.fromhex(digits)
    except ValueError:
        secret = b""
    if len(secret) != SECRET_BYTES or len(digits) != 2 * SECRET_BYTES:
        raise CookieSecretError(
            f"{path}:{line_number}: a cookie secret must be 32 hexadecimal digits, got {len(digits)} characters;"
            " generate one with `openssl rand -hex 16`"
        )
    return secret
