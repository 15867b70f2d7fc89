"""The record sets that secondaries accept.

By default, BIND refuses to load or transfer a zone in which any record set has more than 100 records (BIND 9
Administrator Reference Manual, `max-records-per-type`). It then serves its old copy of the whole zone. One record
that it cannot parse has the same effect.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final, NamedTuple

from controllers.api.traits import traits_of
from zonemodel.records import RecordBodies, RecordType, record_values
from zonemodel.records.strict import CHECKED_TYPES, find_strict_problem

MAX_TRANSFERABLE_RECORDS: Final = 100


class TransferProblem(NamedTuple):
    """A clause that continues "the record set ...", and what a tenant and the Zone's owner can do about it."""

    clause: str
    tenant_fix: str
    owner_fix: str


def find_transfer_problem(
    provider: str, record_type: RecordType, bodies: RecordBodies, options: Mapping[str, Any] | None
) -> TransferProblem | None:
    """Return why a valid record set would stop the transfers of its zone."""
    if not traits_of(provider).serves_transfers:
        return None
    values = bodies.rdata or record_values(record_type, bodies)
    # A transfer also has the values of weighted members, which the body need not list.
    weighted = _weighted_values(options or {})
    count = len(values) + len(weighted.difference(map(str, values)) if weighted else ())
    if count > MAX_TRANSFERABLE_RECORDS:
        clause = f"has {count} records, and by default BIND stops transferring a zone above {MAX_TRANSFERABLE_RECORDS}"
        return TransferProblem(clause, "Remove some", "raise max-records-per-type on such secondaries")
    return _find_unparsable(record_type, bodies)


def _find_unparsable(record_type: RecordType, bodies: RecordBodies) -> TransferProblem | None:
    if record_type.code not in CHECKED_TYPES:
        return None
    with suppress(ValueError):  # The provider rejects malformed data.
        for wire in record_values(record_type, bodies):
            if found := find_strict_problem(record_type.code, wire):
                clause = f"has {found}, which can stop BIND from transferring the zone"
                return TransferProblem(clause, "Correct it", "check it with named-rrchecker")
    return None


def _weighted_values(options: Mapping[str, Any]) -> set[object]:
    values: set[object] = set()
    with suppress(LookupError, TypeError, AttributeError):  # The provider rejects malformed options.
        for member in options["routing"]["weighted"]:
            values.update(member.get("values") or [member.get("value")])
    return values - {None}
