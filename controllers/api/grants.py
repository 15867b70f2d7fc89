"""Find the entries of a Zone's `spec.allowedRecordSets` that cover a record set.

The core controller and the controllers that write derived records share this code, so that they reach the same result.
"""

from collections.abc import Mapping
from functools import lru_cache

from controllers.api.pattern import Pattern, PatternError
from controllers.api.zone import RecordGrant, Zone

type GrantLimits = Mapping[int, int | None]
"""Maps the index of a grant in `spec.allowedRecordSets` to the grant's `maxRecordSets`. None means unlimited."""


def grant_limits(zone: Zone, labels: Mapping[str, str], name: str, record_type: str) -> GrantLimits:
    """Return the `maxRecordSets` of each grant that allows a namespace with `labels` to use a relative name and type.

    The result is empty if no grant allows that.
    """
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
    """Compile a grant's name pattern. Return None if the pattern is invalid, so that the grant matches no name."""
    try:
        return Pattern(text)
    except PatternError:
        return None
