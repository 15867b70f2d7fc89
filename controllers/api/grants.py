"""Which of a Zone's grants cover a record set. The core controller and the writers of derived records must agree."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache

from controllers.api.pattern import Pattern, PatternError
from controllers.api.zone import RecordGrant, Zone

GrantLimits = Mapping[int, int | None]
"""The `maxRecordSets` of some grants, by their index in `spec.allowedRecordSets`. None is unlimited."""


def grant_limits(zone: Zone, labels: Mapping[str, str], name: str, record_type: str) -> GrantLimits:
    """Return the limits of the grants that cover a relative name and type for a namespace with these labels."""
    return {
        index: grant.max_record_sets
        for index, grant in enumerate(zone.spec.allowed_record_sets)
        if grant.namespaces.matches(labels) and any(covers(each, name, record_type) for each in grant.granted)
    }


def covers(record: RecordGrant, name: str, record_type: str) -> bool:
    return record_type in record.types and matches_name(record, name)


def matches_name(record: RecordGrant, name: str) -> bool:
    pattern = _compile(record.name.pattern)
    return pattern is not None and pattern.fullmatch(name)


@lru_cache(maxsize=1024)
def _compile(text: str) -> Pattern | None:
    """Compile a pattern. Return None, which grants nothing, if it is invalid."""
    try:
        return Pattern(text)
    except PatternError:
        return None
