"""Prerequisites and update operations (RFC 2136 sections 3.2 and 3.4), without I/O."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

import dns.rdatatype
from dns.rcode import Rcode
from dns.rdataclass import ANY, IN, NONE
from dns.rdatatype import RdataType

from controllers.api.update_key import UpdateKey
from controllers.apps.update.message import Record, RejectedError
from controllers.apps.update.notes import Comments
from lib.zonemodel.hostname import CHALLENGE_LABEL
from lib.zonemodel.name import APEX
from lib.zonemodel.records import MAX_TTL_S, RecordType
from lib.zonemodel.records.rdata import canonical_rdata

_SINGLETONS: Final = (RdataType.CNAME, RdataType.DNAME)
_PROTECTED: Final = ((APEX, RdataType.SOA), (APEX, RdataType.NS))


class Value(NamedTuple):
    """One record, the UpdateKey that added it, and the Unix time at which it expires (0 for never).

    `text` is that of `Record`.
    """

    rdata: bytes
    key: str = ""
    expires_at: int = 0
    text: str = ""


@dataclass(frozen=True, slots=True)
class Content:
    """The records of an RRset by canonical rdata.

    Attributes:
        writer: The UpdateKey that last changed the records.
        read_only: Whether the gateway does not manage the records.
        adoptable: Whether read-only records are in a RecordSet of the key's namespace, which a key may take over.
        generated: Whether read-only records come from the ZoneClass or the provider instead of a RecordSet.
    """

    ttl: int = 0
    values: Mapping[bytes, Value] = field(default_factory=dict)
    writer: str = field(default="", compare=False)
    read_only: bool = field(default=False, compare=False)
    adoptable: bool = field(default=False, compare=False)
    generated: bool = field(default=False, compare=False)
    comments: Comments = ()

    @property
    def rdatas(self) -> set[bytes]:
        """The records as they were sent."""
        return {value.rdata for value in self.values.values()}

    def without(self, rdatas: Iterable[bytes]) -> Content:
        removed = set(rdatas)
        values = {rdata: value for rdata, value in self.values.items() if rdata not in removed}
        return replace(self, values=values) if values else replace(self, ttl=0, values={}, comments=())


EMPTY: Final = Content()
type RRsetKey = tuple[str, int]
type Changes = dict[RRsetKey, Content]
"""The new content of RRsets, by relative name and type code. Empty content deletes the RRset."""
type NodeReader = Callable[[str], Mapping[int, Content]]
"""A function that returns the RRsets that exist at a relative name."""
type _Node = dict[int, Content]
"""The RRsets at one name, by type code."""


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
    """Raise RejectedError for the first prerequisite that is malformed or not met (RFC 2136 section 3.2).

    The class of a record selects its meaning: ANY requires that something exists, NONE that it does not, and the
    records of class IN together list the exact content of their RRset.
    """
    expected: dict[RRsetKey, list[Record]] = defaultdict(list)
    for record in prerequisites:
        name = _require_in_zone(record)
        if not _is_valid_prerequisite(record):
            raise RejectedError(f"The prerequisite for {name} has an invalid class, TTL or data.", Rcode.FORMERR)
        if record.rdclass == IN:
            expected[name, record.rdtype].append(record)
        else:
            _check_existence(record, name, read(name))
    for (name, code), records in expected.items():
        if not _has_exactly(read(name).get(code, EMPTY), records):
            raise RejectedError(f"{name} {type_name(code)} does not have the expected records.", Rcode.NXRRSET)


def _has_exactly(content: Content, records: Sequence[Record]) -> bool:
    """Return whether an RRset consists of these records. Raises RejectedError."""
    # A key's names and types do not restrict its prerequisites, and decoding 64 KB of crafted records takes seconds.
    # The canonical form differs only in case, so most mismatches show without decoding. Empty data is cheap to decode,
    # and is a format error for most types.
    existing = {rdata.lower() for rdata in content.values}
    if any(each.rdata and each.rdata.lower() not in existing for each in records):
        return False
    return content.values.keys() == set(map(_canonical, records))


def _is_valid_prerequisite(record: Record) -> bool:
    if record.ttl:
        return False
    if record.rdclass in (ANY, NONE):
        return not record.rdata
    return record.rdclass == IN


def _check_existence(record: Record, name: str, node: Mapping[int, Content]) -> None:
    """Check a prerequisite of class ANY or NONE. With the type ANY, it is about the name instead of one RRset."""
    if record.rdtype == RdataType.ANY:
        subject, exists = name, bool(node)
        if_missing, if_present = Rcode.NXDOMAIN, Rcode.YXDOMAIN
    else:
        subject, exists = f"{name} {type_name(record.rdtype)}", record.rdtype in node
        if_missing, if_present = Rcode.NXRRSET, Rcode.YXRRSET
    if record.rdclass == ANY and not exists:
        raise RejectedError(f"{subject} does not exist.", if_missing)
    if record.rdclass == NONE and exists:
        raise RejectedError(f"{subject} exists.", if_present)


def plan_updates(
    updates: Iterable[Record], read: NodeReader, key: UpdateKey, now_s: int, on_ignored: Callable[[Record], None]
) -> Changes:
    """Return the net changes of a validated update section (RFC 2136 section 3.4.2).

    The records are applied in order to copies of their nodes, which are then compared with the originals. An update
    may therefore delete and re-add records that it is not allowed to change, as clients that synchronize a zone do.
    `on_ignored` receives the records that are skipped without an error.

    Raises:
        RejectedError: A record is malformed, or the net result changes an RRset that the gateway does not manage.
    """
    nodes: dict[str, _Node] = {}
    for record in updates:
        name = _require_in_zone(record)
        if name not in nodes:
            nodes[name] = dict(read(name))
        if _is_ignored(record, nodes[name]):
            on_ignored(record)
        elif record.rdclass == IN:
            _add(record, nodes[name], Value(record.rdata, key.meta.name, _expiry(record, key, now_s), record.text))
        else:
            _delete(record, nodes[name])

    changes: Changes = {}
    for name, node in nodes.items():
        for code, new in node.items():
            old = read(name).get(code, EMPTY)
            adopts = old.adoptable and key.spec.adopt
            if _is_unchanged(old, new, adopts=adopts):
                continue
            if _keeps_generated((name, code), old, new):
                on_ignored(Record(name, code, IN if new.values else ANY, new.ttl, b""))
                continue
            if not adopts:
                _require_managed(name, code, old)
            changes[name, code] = Content(
                new.ttl, new.values, key.meta.name, comments=old.comments if new.values else ()
            )
    return changes


def plan_comments(
    requested: Mapping[RRsetKey, Comments], read: NodeReader, planned: Changes, key: UpdateKey, now_s: int
) -> Changes:
    """Return the changes that replace the comments of RRsets, on top of the `planned` ones. Raises RejectedError."""
    changes: Changes = {}
    for (name, code), comments in requested.items():
        old = planned.get((name, code), read(name).get(code, EMPTY))
        dated = _with_times(comments, old.comments, now_s)
        # Many clients always send an empty list, also when they only repeat records that they may not change.
        if dated == old.comments or (old.read_only and not comments):
            continue
        if not (old.adoptable and key.spec.adopt):
            _require_managed(name, code, old)
        if not old.values:
            raise RejectedError(f"{name} {type_name(code)} has no records to comment on. Send them with the comment.")
        changes[name, code] = Content(old.ttl, old.values, key.meta.name, comments=dated)
    return changes


def _with_times(comments: Comments, previous: Comments, now_s: int) -> Comments:
    """Date the comments that have no time. A repeated one keeps its time, so that it causes no write."""
    times = {(each.content, each.account): each.modified_at for each in previous}
    return tuple(
        each._replace(modified_at=each.modified_at or times.get((each.content, each.account), now_s))
        for each in comments
    )


def require_exact_result(updates: Iterable[Record], read: NodeReader, changes: Changes) -> None:
    """Raise RejectedError unless `changes` leave each RRset of an update with exactly the records that it adds.

    RFC 2136 skips some records without an error. This turns each of those cases into one, for an update that deletes
    every RRset that it names before it adds any records.
    """
    requested: dict[RRsetKey, set[tuple[int, bytes]]] = {}
    for record in updates:
        added = requested.setdefault((_require_in_zone(record), record.rdtype), set())
        if record.rdclass == IN:
            added.add((record.ttl, _canonical(record)))
    for (name, code), added in requested.items():
        result = changes.get((name, code), read(name).get(code, EMPTY))
        if added == {(result.ttl, rdata) for rdata in result.values}:
            continue
        if result.generated:
            _require_managed(name, code, result)
        if code in _SINGLETONS and len(added) > 1:
            raise RejectedError(f"{name} {type_name(code)} can have only one record.")
        raise RejectedError(
            f"{name} {type_name(code)} conflicts with other records: a CNAME must be alone at its name."
        )


def _keeps_generated(rrset: RRsetKey, old: Content, new: Content) -> bool:
    """Return whether a change to records from the ZoneClass is skipped instead of refused.

    Tools that synchronize a whole zone send these records with their own default TTL, or delete the apex NS set if their
    configuration has none. Neither is worth failing the rest of the update (compare RFC 2136 section 3.4.2.4).
    """
    if not old.generated:
        return False
    if not new.values:
        return rrset == (APEX, RdataType.NS)
    return old.values.keys() == new.values.keys()


def _require_managed(name: str, code: int, content: Content) -> None:
    subject = f"{name} {type_name(code)}"
    if content.adoptable:
        raise RejectedError(
            f"{subject} was not created by a dynamic update. Set spec.adopt of the key to take it over, "
            "unless it has provider options, or a source, another Zone or a GitOps tool manages it."
        )
    if content.generated:
        raise RejectedError(f"{subject} comes from the ZoneClass or the provider, so an update cannot change it.")
    if content.read_only and not content.values:
        raise RejectedError(f"{subject} is an alias, which updates can neither read nor change.")
    if content.read_only or RecordType.from_code(code) is None:
        raise RejectedError(f"{subject} is not managed by dynamic updates from this namespace.")


def _is_ignored(record: Record, node: _Node) -> bool:
    """Return whether an update would delete the SOA or the apex NS set, or put a CNAME beside other data."""
    if record.rdclass == ANY:
        return (record.name, record.rdtype) in _PROTECTED
    if record.rdclass == NONE:
        return record.rdtype == RdataType.SOA
    # An alias is read-only and has no values, but it occupies its type.
    others = {code for code, content in node.items() if content.values or content.read_only} - {record.rdtype}
    if record.rdtype == RdataType.CNAME:
        return bool(others)
    return RdataType.CNAME in others


def _add(record: Record, node: _Node, value: Value) -> None:
    """Add one record. Its TTL applies to the whole RRset, and it replaces an existing CNAME or DNAME."""
    kept = {} if record.rdtype in _SINGLETONS else node.get(record.rdtype, EMPTY).values
    # A TTL with the high bit set means 0 (RFC 2181 section 8), and a RecordSet's TTL is at least 1.
    ttl = record.ttl if 0 < record.ttl <= MAX_TTL_S else 1
    node[record.rdtype] = Content(ttl, {**kept, _canonical(record): value})


def _delete(record: Record, node: _Node) -> None:
    """Delete one record (class NONE), one RRset (class ANY) or all RRsets at a name (class and type ANY)."""
    if record.rdclass == NONE:
        node[record.rdtype] = node.get(record.rdtype, EMPTY).without([_canonical(record)])
    elif record.rdtype != RdataType.ANY:
        node[record.rdtype] = EMPTY
    else:
        node.update({code: EMPTY for code in node if (record.name, code) not in _PROTECTED})


def _expiry(record: Record, key: UpdateKey, now_s: int) -> int:
    """Return the Unix time at which a new record expires, or 0 for never. Only ACME challenges expire."""
    first_label = (record.name or "").partition(".")[0]
    if record.rdtype != RdataType.TXT or first_label != CHALLENGE_LABEL:
        return 0
    lifetime_s = key.spec.challenge_lifetime_s
    return now_s + lifetime_s if lifetime_s else 0


def _is_unchanged(old: Content, new: Content, *, adopts: bool) -> bool:
    if not old.read_only:
        # The values include the key and expiry time, so adding a challenge again extends its life.
        return (old.ttl, old.values) == (new.ttl, new.values)
    if not old.values:
        return new is old  # An alias looks empty, but deleting it is a change.
    if adopts:  # A client that reads its records back also needs a change of spelling to be applied.
        is_respelled = any(each.text for each in new.values.values()) and old.values != new.values
        return (old.ttl, old.rdatas) == (new.ttl, new.rdatas) and not is_respelled
    return (old.ttl, old.values.keys()) == (new.ttl, new.values.keys())


def _require_in_zone(record: Record) -> str:
    if record.name is None:
        raise RejectedError("A name is outside the zone.", Rcode.NOTZONE)
    return record.name


def _canonical(record: Record) -> bytes:
    try:
        return record.canonical or canonical_rdata(record.rdtype, record.rdata)
    except ValueError:
        raise RejectedError(
            f"The data of {record.name} {type_name(record.rdtype)} is malformed.", Rcode.FORMERR
        ) from None
