"""Answers to CHAOS-class queries for the server's version and identity (RFC 4892), and its state."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName, to_wire
from server.protocol.address import LOOPBACK, NetworkSet
from server.zone.encode import AUTHORITATIVE, Answer, encode_headers

CLASS_CHAOS: Final = 3
_VERSION_NAMES: Final = frozenset(map(to_wire, ("version.bind", "version.server")))
_IDENTITY_NAMES: Final = frozenset(map(to_wire, ("id.server", "hostname.bind")))
SYNCED_NAME: Final = to_wire("state.server")
SYNCED: Final = "synced"
_NOT_SYNCED: Final = "stale"
_MAX_TEXT_BYTES: Final = 255
_EMPTY_ANSWER: Final = Answer(encode_headers(AUTHORITATIVE, 0, 0, 0), b"")


@dataclass(frozen=True, slots=True)
class ChaosConfig:
    """The version and identity disclosed to clients in `allow`. Queries for an empty value are refused.

    If `is_synced` is set, any client can read its result. A server's peers can have any address.
    """

    version: str = "dns-api"
    identity: str = ""
    allow: NetworkSet = field(default=LOOPBACK)
    is_synced: Callable[[], bool] | None = None

    def __post_init__(self) -> None:
        for text in (self.version, self.identity):
            if (size := len(text.encode())) > _MAX_TEXT_BYTES:
                raise ValueError(f"{text[:32]!r}... must be at most {_MAX_TEXT_BYTES} octets, got {size}")

    def answer(self, name: WireName, qtype: int, client: str) -> Answer | None:
        """Answer a query for a lowercase name. Return None if the name is unknown or the client is not allowed."""
        text = self._text(name, client)
        if not text:
            return None
        if qtype not in {rdtype.TXT, rdtype.ANY}:
            return _EMPTY_ANSWER
        data = text.encode()
        record = rdtype.TXT.to_bytes(2, "big") + CLASS_CHAOS.to_bytes(2, "big") + bytes(4)
        body = b"\xc0\x0c" + record + (len(data) + 1).to_bytes(2, "big") + bytes((len(data),)) + data
        return Answer(encode_headers(AUTHORITATIVE, 1, 0, 0), body)

    def _text(self, name: WireName, client: str) -> str:
        if name == SYNCED_NAME and self.is_synced is not None:
            return SYNCED if self.is_synced() else _NOT_SYNCED
        if client not in self.allow:
            return ""
        if name in _VERSION_NAMES:
            return self.version
        return self.identity if name in _IDENTITY_NAMES else ""
