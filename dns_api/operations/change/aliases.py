"""An ALIAS as people see it: one record, although it is stored as an A and an AAAA RecordSet with the same target."""

from collections.abc import Iterable

from dns_api.operations.change.records import ADDRESSES
from dns_api.operations.read.store import ObjectStatus, Record


def with_other_half(record: Record, others: Iterable[Record]) -> list[Record]:
    """Return the RecordSets that an edit of `record` must change: both halves of an alias, or else only `record`.

    Two aliases that differ in anything but their type were made separately on purpose, and stay separate.
    """
    if not record.alias or record.type not in ADDRESSES:
        return [record]
    candidates = (each for each in others if each.name == record.name and each.type is not record.type)
    half = next((each for each in candidates if each.type in ADDRESSES and _traits(each) == _traits(record)), None)
    return sorted([record, half], key=lambda each: each.type) if half else [record]


def _traits(record: Record) -> object:
    is_deleting = record.status is ObjectStatus.DELETING
    target = record.alias.removesuffix(".")
    return record.key.namespace, record.owner, is_deleting, target, record.ttl, record.disabled, record.routing_lines
