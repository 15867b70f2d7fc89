"""Detect record sets that would stop a secondary name server from transferring their zone.

By default, BIND refuses to load or transfer a zone in which any record set has more than 100 records (BIND 9
Administrator Reference Manual, `max-records-per-type`). One record that BIND cannot parse has the same effect. So if
`shop` published 101 addresses at `www`, a BIND secondary would keep serving its old copy of the whole zone, including
the records of all other tenants.
"""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final, NamedTuple

from controllers.api.traits import traits_of
from lib.zonemodel.records import RecordBodies, RecordType, record_values
from lib.zonemodel.records.strict import CHECKED_TYPES, find_strict_problem

MAX_TRANSFERABLE_RECORDS: Final = 100


class TransferProblem(NamedTuple):
    """Why a record set would stop zone transfers, as parts of a message.

    Attributes:
        clause: The problem. It continues a sentence that starts with "The record set".
        tenant_fix: The advice for a tenant.
        owner_fix: The advice for the Zone's owner.
    """

    clause: str
    tenant_fix: str
    owner_fix: str


def find_transfer_problem(
    provider: str, record_type: RecordType, bodies: RecordBodies, options: Mapping[str, Any] | None
) -> TransferProblem | None:
    """Return why a BIND secondary would stop transferring a zone that contains this record set, or None."""
    if not traits_of(provider).serves_transfers:
        return None
    values = bodies.rdata or record_values(record_type, bodies)
    # Count the values of weighted members too. A zone transfer includes them, even if `bodies` does not list them.
    weighted = _weighted_values(options or {})
    count = len(values) + len(weighted.difference(map(str, values)) if weighted else ())
    if count > MAX_TRANSFERABLE_RECORDS:
        clause = f"has {count} records, and by default BIND stops transferring a zone above {MAX_TRANSFERABLE_RECORDS}"
        return TransferProblem(clause, "Remove some", "raise max-records-per-type on such secondaries")
    return _find_unparsable(record_type, bodies)


def _find_unparsable(record_type: RecordType, bodies: RecordBodies) -> TransferProblem | None:
    if record_type.code not in CHECKED_TYPES:
        return None
    # Malformed data is not a transfer problem, because the provider rejects it and never publishes it.
    with suppress(ValueError):
        for wire in record_values(record_type, bodies):
            if found := find_strict_problem(record_type.code, wire):
                clause = f"has {found}, which can stop BIND from transferring the zone"
                return TransferProblem(clause, "Correct it", "check it with named-rrchecker")
    return None


def _weighted_values(options: Mapping[str, Any]) -> set[object]:
    values: set[object] = set()
    # Malformed options are not a transfer problem, because the provider rejects them and never publishes the records.
    with suppress(LookupError, TypeError, AttributeError):
        for member in options["routing"]["weighted"]:
            values.update(member.get("values") or [member.get("value")])
    return values - {None}
