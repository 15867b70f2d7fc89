"""The size of record sets that secondaries accept.

By default, BIND refuses to load or transfer a zone in which any record set has more than 100 records (BIND 9
Administrator Reference Manual, `max-records-per-type`). It then serves its old copy of the whole zone.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from controllers.api.group import GROUP
from zonemodel.hosted_zone import GROUP as HOSTED
from zonemodel.records import RecordBodies, RecordType, record_values

MAX_TRANSFERABLE_RECORDS: Final = 100
_TRANSFERRING_PROVIDERS: Final = (HOSTED, f"rfc2136.{GROUP}")


def find_transfer_problem(
    provider: str, record_type: RecordType, bodies: RecordBodies, options: Mapping[str, Any] | None
) -> str | None:
    """Return why a valid record set would stop the transfers of its zone, as a clause for a message."""
    if provider not in _TRANSFERRING_PROVIDERS:
        return None
    values = bodies.rdata or record_values(record_type, bodies)
    # A transfer also has the values of weighted members, which the body need not list.
    weighted = _weighted_values(options or {})
    count = len(values) + len(weighted.difference(map(str, values)) if weighted else ())
    if count <= MAX_TRANSFERABLE_RECORDS:
        return None
    return f"has {count} records, and by default BIND stops transferring a zone above {MAX_TRANSFERABLE_RECORDS}"


def _weighted_values(options: Mapping[str, Any]) -> set[object]:
    values: set[object] = set()
    with suppress(LookupError, TypeError, AttributeError):  # The provider rejects malformed options.
        for member in options["routing"]["weighted"]:
            values.update(member.get("values") or [member.get("value")])
    return values - {None}
