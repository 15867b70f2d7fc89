"""Members: the individual records of a record set, identified by type and data but not TTL."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from zonemodel.records import MODELS, RecordBodies, RecordType, present_body_types, record_values
from zonemodel.records.model import normalize_name


class MemberType(StrEnum):
    """The record types that the ownership format supports."""

    A = "A"
    AAAA = "AAAA"
    CNAME = "CNAME"
    TXT = "TXT"
    SRV = "SRV"
    HTTPS = "HTTPS"
    MX = "MX"
    CAA = "CAA"
    NS = "NS"
    # Every other RecordType is a member too, so a new record type needs no entry here.
    vars().update({name: name for name in sorted(RecordType.__members__.keys() - vars().keys())})


@dataclass(frozen=True, slots=True)
class Srv:
    """The 16-bit numeric fields of an SRV record (RFC 2782)."""

    priority: int
    weight: int
    port: int


@dataclass(frozen=True, slots=True)
class Https:
    """The fields of an HTTPS record (RFC 9460); `priority` is 0 to 65535."""

    priority: int
    target_name: str
    alpn: str


@dataclass(frozen=True, slots=True)
class Member:
    """One record. `target` is its data as text, such as `PREFERENCE EXCHANGE` for MX or `FLAGS TAG VALUE` for CAA.

    `srv` and `https` are set only for records of those types.
    """

    type: MemberType
    target: str
    srv: Srv | None = None
    https: Https | None = None

    @classmethod
    def from_text(cls, record_type: str, text: str) -> Member:
        """Build a member from the text form of a record (see `RecordModel`). Raises ValueError if either argument is invalid."""
        kind = MemberType(record_type)
        if kind is MemberType.SRV:
            priority, weight, port, target = text.split(" ", 3)
            return cls(kind, target, Srv(int(priority), int(weight), int(port)))
        return cls(kind, text)

    @property
    def text(self) -> str:
        """The text form of the record; the inverse of `from_text`."""
        srv = self.srv
        return self.target if srv is None else f"{srv.priority} {srv.weight} {srv.port} {self.target}"

    @property
    def identity(self) -> Member:
        """The canonical form of the record, for comparisons."""
        https = self.https
        if https is not None:
            https = Https(https.priority, normalize_name(https.target_name), https.alpn)
        model = _TARGET_MODELS.get(self.type)
        return Member(self.type, model.normalize_text(self.target) if model else self.target, self.srv, https)

    @property
    def is_valid(self) -> bool:
        """Whether `target` is valid for the record type. An invalid target makes ownership ambiguous."""
        model = _TARGET_MODELS.get(self.type)
        try:
            return model is None or bool(model.to_rdata(model.from_text(self.target)))
        except ValueError:
            return False


# The ownership format stores the numbers of an SRV record separately, so its target is a bare name, like that of a CNAME.
_TARGET_MODELS: Final = {**MODELS, "SRV": RecordType.CNAME.model}


def members_of(bodies: RecordBodies) -> Iterator[Member]:
    """Yield a member for each record in `bodies`."""
    for record_type in present_body_types(bodies):
        for value in record_values(record_type, bodies):
            yield Member.from_text(record_type, record_type.model.to_text(value))
