"""A complete `Codec` for services whose unit of change is a whole record set of standard DNS data."""

import hashlib
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, Final, override

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.shared.api import parse_adoption
from controllers.providers.shared.lifecycle.abilities import Alterations, CodecAbilities
from controllers.providers.shared.lifecycle.model import Adoption, BatchSize, Change, Item, Receipt
from controllers.providers.shared.lifecycle.protocol import Codec
from lib.zonemodel.name import APEX, Fqdn, OwnerName, owner_fqdn, validate_name_length
from lib.zonemodel.records import MAX_TTL_S, RecordType, body_field, encode_bodies
from lib.zonemodel.records.rdata import canonical_rdata, format_rdata
from lib.zonemodel.records.txt import join_strings
from ownership.member import Member
from ownership.policy import Members

_RECORD_OVERHEAD_OCTETS: Final = 12
"""The octets that a record takes in a DNS message, in addition to its data and the text of its name.

TYPE, CLASS, TTL and RDLENGTH take ten octets, and a name is two octets longer in wire format than in text.
"""
MAX_VALUE_DIGESTS: Final = 100
"""The most digests of single values that are saved in the status before a record set is created.

The limit keeps the status small. After a lost response, a value beyond the limit is recognized only if the service
stored the complete record set.
"""


@dataclass(frozen=True)
class RRset:
    """A desired or listed record set.

    Attributes:
        ttl_s: None if the service does not report it.
        rdatas: Sorted, in uncompressed wire format.
        properties: Sorted names and values of the service's own settings.
        unmanageable: Why no RecordSet can own this record set.
        raw: The record set as the service listed it.
    """

    name: str
    type: RecordType
    ttl_s: int | None
    rdatas: tuple[bytes, ...]
    properties: tuple[tuple[str, str], ...] = ()
    unmanageable: str | None = None
    raw: Any = field(default=None, compare=False)

    @property
    def name_and_type(self) -> tuple[str, str]:
        return self.name, self.type

    @property
    def id(self) -> str:
        # A RecordSet owns the record set whose ID it has saved. If someone replaces that record set with an
        # unmanageable one, the suffix changes the ID, so the RecordSet does not own the replacement.
        return f"{self.name}/{self.type}{'/unmanageable' if self.unmanageable else ''}"

    @property
    def lines(self) -> list[str]:
        return [f"{self.ttl_s or '-'} {format_rdata(self.type.code, each)}" for each in self.rdatas]

    @cached_property
    def values(self) -> tuple[bytes, ...]:
        """The data in a form that is equal for equivalent record sets. It ignores where TXT strings are split."""
        return tuple(sorted(_comparable(self.type, rdata) for rdata in self.rdatas))

    @property
    def fingerprint(self) -> str:
        """A hash of the record set's values. It omits the TTL, because some services change the TTL that they get."""
        return hashlib.sha256(",".join(value.hex() for value in self.values).encode()).hexdigest()[:32]

    @property
    def value_digests(self) -> list[str]:
        return [hashlib.sha256(value).hexdigest()[:8] for value in self.values]

    @property
    def intent(self) -> str:
        """The text to save before creating the record set, to recognize the record set if the response is lost.

        With several values, a digest of each value follows the fingerprint, because the service may store only some of
        the values.
        """
        if len(self.values) < 2:
            return self.fingerprint
        return " ".join((self.fingerprint, *self.value_digests[:MAX_VALUE_DIGESTS]))

    @property
    def size(self) -> BatchSize:
        """The number of records, and an upper bound of their octets in a DNS message."""
        overhead = len(self.name) + _RECORD_OVERHEAD_OCTETS
        return BatchSize(len(self.rdatas), sum(overhead + len(rdata) for rdata in self.rdatas))


def _comparable(record_type: RecordType, rdata: bytes) -> bytes:
    if record_type is RecordType.TXT:
        return join_strings(rdata)
    try:
        return canonical_rdata(record_type.code, rdata)
    except ValueError:
        return rdata


@dataclass(frozen=True, slots=True)
class Edit:
    """The change of one name and type from `old`, as it was listed, to `new`. None means that there is no record set."""

    name: str
    type: RecordType
    old: RRset | None
    new: RRset | None

    @property
    def name_and_type(self) -> tuple[str, str]:
        return self.name, self.type


def merge_edits(changes: Sequence[Change]) -> list[Edit]:
    """Return one edit per name and type of a batch.

    A batch can delete `www A` for one RecordSet and create `www A` for the RecordSet that replaces it. The two changes
    become one edit from the old to the new record set.
    """
    edits: dict[tuple[str, str], Edit] = {}
    for change in changes:
        edit: Edit = change.request
        deletion = edits.get(edit.name_and_type)
        edits[edit.name_and_type] = edit if deletion is None else Edit(edit.name, edit.type, deletion.old, edit.new)
    return list(edits.values())


def applied_receipt(changes: Sequence[Change]) -> Receipt:
    """Return the receipt for a batch that the service has committed.

    The receipt has the IDs of the created record sets. The service may still have altered or dropped their values.
    """
    created_ids = {change.item.key: (change.item.desired.id,) for change in changes if change.created}
    return Receipt(created_ids, is_proof=True)


class _RRsetAlterations(Alterations):
    @override
    def is_part_of(self, record: RRset, fingerprint: str) -> bool:
        if record.unmanageable or not record.values:
            return False
        whole, *value_digests = fingerprint.split(" ")
        return whole == record.fingerprint or set(record.value_digests) <= set(value_digests)

    @override
    def with_listed_ttl(self, item: Item, records: Sequence[RRset]) -> Item | None:
        if len(records) != 1 or records[0].unmanageable or _is_in_sync(item, records[0]):
            return None
        adjusted = with_ttl(item, records[0].ttl_s)
        return adjusted if _is_in_sync(adjusted, records[0]) else None


class RRsetCodec(Codec):
    """A codec for whole record sets. `Item.desired` and the listed records are RRsets. `Change.request` is an Edit."""

    abilities = CodecAbilities(alterations=_RRsetAlterations(), unmanageable=lambda record: record.unmanageable)

    @override
    def convert(self, source: UnitRecordSet, domain: Fqdn) -> Item:
        name = owner_fqdn(OwnerName(source.name), domain)
        try:
            _check_name(source, domain)
            desired = RRset(name, source.type, _require_ttl(source), _encode(source), self.properties(source))
        except ValueError as error:
            return Item(source, name, None, error=str(error))
        match = parse_adoption(source.adoption)
        adoption = Adoption.from_match(match)
        return Item(source, name, desired, adoption)

    def properties(self, source: UnitRecordSet) -> tuple[tuple[str, str], ...]:
        """Return the DNS service's own settings for an item, such as the webhook provider's `options.providerSpecific`.

        Raises ValueError with the path of an invalid field.
        """
        return ()

    @override
    def diff(self, item: Item, records: Sequence[RRset]) -> Change | None:
        desired: RRset = item.desired
        if not records:
            edit = Edit(desired.name, desired.type, None, desired)
            return Change(item, edit, desired.size, created=(desired.intent,))
        (existing,) = records
        if _is_in_sync(item, existing):
            return None
        return Change(item, Edit(desired.name, desired.type, existing, desired), existing.size + desired.size)

    @override
    def delete(self, item: Item, records: Sequence[RRset]) -> Change:
        (existing,) = records
        edit = Edit(existing.name, existing.type, existing, None)
        return Change(item, edit, existing.size, deleted_ids=(existing.id,))

    @override
    def fingerprints(self, record: RRset) -> Sequence[str]:
        return () if record.unmanageable else (record.fingerprint,)

    @override
    def cname_target(self, record: RRset) -> str | None:
        if record.type is not RecordType.CNAME or not record.rdatas:
            return None
        return str(record.type.model.from_rdata(record.values[0]))

    @override
    def txt_values(self, record: RRset) -> Iterable[bytes]:
        return record.values

    @override
    def members(self, record: RRset, candidates: Iterable[Member]) -> Members:
        return {_to_member(record.type, rdata) for rdata in record.rdatas}

    @override
    def keeps_targets(self, item: Item, records: Sequence[RRset]) -> bool:
        return set(records[0].values) <= set(item.desired.values)


def remove_values(item: Item, removals: Sequence[tuple[RRset, Collection[Member]]]) -> Change:
    """`CodecAbilities.remove_values` for a backend that applies an Edit only if `Edit.old` is unchanged."""
    ((existing, removed),) = removals
    rdatas = tuple(rdata for rdata in existing.rdatas if _to_member(existing.type, rdata) not in removed)
    remaining = replace(existing, rdatas=rdatas, raw=None)
    return Change(item, Edit(existing.name, existing.type, existing, remaining), existing.size + remaining.size)


def with_ttl(item: Item, ttl_s: int | None) -> Item:
    """Return a copy of a valid item that uses `ttl_s`, the TTL that the service chose.

    If `ttl_s` is None, or outside the range that a RecordSet allows, return the item unchanged.
    """
    if ttl_s is None or not 1 <= ttl_s <= MAX_TTL_S:
        return item
    adjusted_ttl_s = ttl_s if ttl_s != item.source.ttl else None
    return replace(item, desired=replace(item.desired, ttl_s=ttl_s), adjusted_ttl_s=adjusted_ttl_s)


def _check_name(source: UnitRecordSet, domain: Fqdn) -> None:
    if error := validate_name_length(OwnerName(source.name), domain):
        raise ValueError(f"name: {error}")
    if source.type is RecordType.NS and source.name == APEX:
        raise ValueError('name: must name a child zone for type NS, got "@"')


def _require_ttl(source: UnitRecordSet) -> int:
    if source.ttl is None:
        raise ValueError("ttl: is required")
    return source.ttl


def _encode(source: UnitRecordSet) -> tuple[bytes, ...]:
    try:
        return encode_bodies(source, source.type)
    except ValueError as error:
        raise ValueError(f"{body_field(source.type, source)}: {error}") from error


def _is_in_sync(item: Item, existing: RRset) -> bool:
    desired: RRset = item.desired
    if existing.ttl_s is not None and desired.ttl_s is not None and existing.ttl_s != desired.ttl_s:
        return False
    if existing.properties != desired.properties:
        return False
    # A TXT value consists of several strings. Only `spec.rdata` specifies where the value is split, so only then does a
    # different split count as a difference.
    if desired.type is RecordType.TXT and item.source.rdata:
        return existing.rdatas == desired.rdatas
    return existing.rdatas == desired.rdatas or existing.values == desired.values


def _to_member(record_type: RecordType, rdata: bytes) -> Member | None:
    model = record_type.model
    try:
        return Member.from_text(record_type, model.to_text(model.from_rdata(rdata))).identity
    except ValueError:
        return None
