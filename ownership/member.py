"""Members: the individual records of a record set, identified by type and data but not TTL."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from zonemodel.records import RecordBodies, RecordType, record_values
from zonemodel.records.model import normalize_name

MemberType = RecordType
"""A marker can describe a record of any type."""
_ALPN: Final = re.compile(r'(?:^| )alpn="([\w,./-]+)"')


@dataclass(frozen=True, slots=True)
class Srv:
    """The 16-bit numeric fields of an SRV record (RFC 2782)."""

    priority: int
    weight: int
    port: int


@dataclass(frozen=True, slots=True)
class Https:
    """The fields of an HTTPS record (RFC 9460); `priority` is 0 to 65535. `params` lists the other parameters."""

    priority: int
    target_name: str
    alpn: str
    params: str = ""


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
            return cls(kind, normalize_name(target) or ".", Srv(int(priority), int(weight), int(port)))
        if kind is MemberType.HTTPS:
            priority, target, params = f"{text} ".split(" ", 2)
            target, alpn = normalize_name(target) or ".", _ALPN.search(params)
            https = Https(int(priority), target, alpn[1] if alpn else "", _ALPN.sub("", params, 1).strip())
            return cls(kind, target, https=https)
        return cls(kind, text)

    @property
    def text(self) -> str:
        """The text form of the record; the inverse of `from_text`."""
        if srv := self.srv:
            return f"{srv.priority} {srv.weight} {srv.port} {self.target}"
        if https := self.https:
            alpn = f" alpn={https.alpn}" if https.alpn else ""
            return f"{https.priority} {https.target_name}{alpn} {https.params}".rstrip()
        return self.target

    @property
    def identity(self) -> Member:
        """The canonical form of the record, for comparisons."""
        if self.type not in (MemberType.SRV, MemberType.HTTPS):
            return Member(self.type, self.type.model.normalize_text(self.target))
        https = self.https and replace(self.https, target_name=normalize_name(self.https.target_name) or ".")
        return Member(self.type, normalize_name(self.target) or ".", self.srv, https)

    @property
    def is_valid(self) -> bool:
        """Whether the data is valid for the record type. Invalid data makes ownership ambiguous."""
        model = self.type.model
        try:
            model.to_rdata(model.from_text(self.text))
        except ValueError:
            return False
        return True


def members_of(record_type: RecordType, bodies: RecordBodies) -> Iterator[Member]:
    """Yield a member for each record in `bodies`."""
    for value in record_values(record_type, bodies):
        yield Member.from_text(record_type, record_type.model.to_text(value))
