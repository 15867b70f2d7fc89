"""Prerequisites and update operations (RFC 2136 sections 3.2 and 3.4), without I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

import dns.rdatatype
from dns.rcode import Rcode
from dns.rdataclass import ANY, IN, NONE
from dns.rdatatype import RdataType

from controllers.api.update_key import CHALLENGE_LABEL, UpdateKey
from controllers.apps.update.message import Record, RejectedError
from zonemodel.name import APEX
from zonemodel.records import MAX_TTL_S, RecordType
from zonemodel.records.rdata import canonical_rdata

_SINGLETONS: Final = (RdataType.CNAME, RdataType.DNAME)
_PROTECTED: Final = ((APEX, RdataType.SOA), (APEX, RdataType.NS))


class Value(NamedTuple):
    """One record, the UpdateKey that added it, and the Unix time at which it expires (0 for never)."""

    rdata: bytes
    key: str = ""
    expires_at: int = 0


@dataclass(frozen=True, slots=True)
class Content:
    """The records of an RRset by canonical rdata. `writer` is the UpdateKey that last changed them."""

    ttl: int = 0
    values: Mapping[bytes, Value] = field(default_factory=dict)
    writer: str = field(default="", compare=False)
    read_only: bool = field(default=False, compare=False)

    def without(self, rdatas: Iterable[bytes]) -> Content:
        removed = set(rdatas)
        values = {rdata: value for rdata, value in self.values.items() if rdata not in removed}
        return replace(self, ttl=self.ttl if values else 0, values=values)


EMPTY: Final = Content()
RRsetKey = tuple[str, int]
Changes = dict[RRsetKey, Content]
"""The new content of RRsets, by relative name and type code. Empty content deletes the RRset."""
NodeReader = Callable[[str], Mapping[int, Content]]
"""A function that returns the RRsets that exist at a relative name."""


def type_name(code: int) -> str:
    return str(RecordType.from_code(code) or dns.rdatatype.to_text(RdataType.make(code)))


def validate_updates(updates: Iterable[Record]) -> None:
    """Check the format of the update section (RFC 2136 section 3.4.1). Raises RejectedError."""
    for record in updates:
        name, is_meta = _require_in_zone(record), dns.rdatatype.is_metatype(RdataType.make(record.rdtype))
        if record.rdclass == ANY:
            valid = not record.ttl and not record.rdata and (not is_meta or record.rdtype == RdataType.ANY)
        else:
            valid = not is_meta and (record.rdclass == IN or (record.rdclass == NONE and not record.ttl))
        if not valid:
            raise RejectedError(f"The update of {name} has an invalid class, type or TTL.", Rcode.FORMERR)


def check_prerequisites(prerequisites: Iterable[Record], read: NodeReader) -> None:
    """Raise RejectedError for the first prerequisite that is malformed or not met."""
    expected: dict[RRsetKey, set[bytes]] = defaultdict(set)
    for record in prerequisites:
        name, any_type = _require_in_zone(record), record.rdtype == RdataType.ANY
        if record.ttl or (record.rdclass != IN and (record.rdclass not in (ANY, NONE) or record.rdata)):
            raise RejectedError(f"The prerequisite for {name} has an invalid class, TTL or data.", Rcode.FORMERR)
        exists = bool(read(name)) if any_type else record.rdtype in read(name)
        subject = name if any_type else f"{name} {type_name(record.rdtype)}"
        if record.rdclass == IN:
            expected[name, record.rdtype].add(_canonical(record))
        elif record.rdclass == ANY and not exists:
            raise RejectedError(f"{subject} does not exist.", Rcode.NXDOMAIN if any_type else Rcode.NXRRSET)
        elif record.rdclass == NONE and exists:
            raise RejectedError(f"{subject} exists.", Rcode.YXDOMAIN if any_type else Rcode.YXRRSET)
    for (name, code), rdatas in expected.items():
        if read(name).get(code, EMPTY).values.keys() != rdatas:
            raise RejectedError(f"{name} {type_name(code)} does not have the expected records.", Rcode.NXRRSET)


def plan_updates(
    updates: Iterable[Record], read: NodeReader, key: UpdateKey, now_s: int, on_ignored: Callable[[Record], None]
) -> Changes:
    """Return the net changes of a validated update section. Raises RejectedError.

    `on_ignored` receives the records that RFC 2136 section 3.4.2 requires a server to skip.
    """
    nodes: dict[str, dict[int, Content]] = {}
    for record in updates:
        name, code = _require_in_zone(record), record.rdtype
        node = nodes.setdefault(name, dict(read(name)))
        current = node.get(code, EMPTY)
        others = {each for each, content in node.items() if each != code and (content.values or content.read_only)}
        if code == RdataType.ANY:
            node.update({each: EMPTY for each in node if (name, each) not in _PROTECTED})
        elif record.rdclass == ANY and (name, code) not in _PROTECTED:
            node[code] = EMPTY
        elif record.rdclass == NONE and code != RdataType.SOA:
            node[code] = current.without([_canonical(record)])
        elif record.rdclass == IN and not (others and RdataType.CNAME in (code, *others)):
            is_challenge = code == RdataType.TXT and name.partition(".")[0] == CHALLENGE_LABEL
            lifetime_s = key.spec.challenge_lifetime_seconds if is_challenge else 0
            value = Value(record.rdata, key.meta.name, lifetime_s and now_s + lifetime_s)
            ttl = record.ttl if 0 < record.ttl <= MAX_TTL_S else 1
            node[code] = Content(ttl, {**({} if code in _SINGLETONS else current.values), _canonical(record): value})
        else:
            on_ignored(record)
    changes: Changes = {}
    for name, node in nodes.items():
        for code, new in node.items():
            old = read(name).get(code, EMPTY)
            if new is old or (not old.read_only and new == old):
                continue
            if old.read_only and old.values and (old.ttl, old.values.keys()) == (new.ttl, new.values.keys()):
                continue
            if old.read_only or RecordType.from_code(code) is None:
                raise RejectedError(f"{name} {type_name(code)} is not managed by dynamic updates from this namespace.")
            changes[name, code] = replace(new, writer=key.meta.name)
    return changes


def _require_in_zone(record: Record) -> str:
    if record.name is None:
        raise RejectedError("A name is outside the zone.", Rcode.NOTZONE)
    return record.name


def _canonical(record: Record) -> bytes:
    try:
        return canonical_rdata(record.rdtype, record.rdata)
    except ValueError:
        raise RejectedError(
            f"The data of {record.name} {type_name(record.rdtype)} is malformed.", Rcode.FORMERR
        ) from None
