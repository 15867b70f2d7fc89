"""Which deletions of RecordSets need a confirmation in a zone whose ZoneClass sets `deletionProtection`.

The core controller applies this rule to every writer. Commands apply it before they write, in order to ask first.
"""

from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from controllers.api.addresses import list_targets
from controllers.api.derived import find_derivation, has_endpoint_label
from controllers.api.group import GROUP
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone import BlockCause, BlockedChange
from lib.zonemodel.hostname import is_challenge
from lib.zonemodel.records import RecordType, record_values

if TYPE_CHECKING:
    from controllers.api.record_set import RecordSetSpec
    from controllers.api.zone_unit import UnitRecordSet

CONFIRM_DELETION: Final = f"{GROUP}/confirm-deletion"
"""The annotation of a RecordSet whose deletion someone has confirmed, so that it is no part of a mass deletion.

The value must be the RecordSet's UID, so a manifest cannot confirm the deletion of the object that it creates.
The change guard ignores the annotation.
"""
MAX_PERCENT: Final = 30
MIN_RECORDS: Final = 10
"""In a zone with fewer hand-written record sets, only the deletion of all of them is a mass deletion."""
MIN_DELETED: Final = 3
"""Fewer record sets than this are never a mass deletion."""


def is_mass_deletion(deleted: int, total: int) -> bool:
    """Return whether deleting `deleted` of a zone's `total` hand-written record sets at once needs a confirmation."""
    if deleted >= total:
        return total >= MIN_DELETED
    return total >= MIN_RECORDS and deleted * 100 > total * MAX_PERCENT


def is_hand_written(name: str, record_type: str, labels: Mapping[str, str], *, is_local: bool) -> bool:
    """Return whether a RecordSet counts toward a mass deletion. `is_local` says that it is in its Zone's namespace.

    The others come and go by themselves: ACME challenges, derived records, and those of sources and update keys.
    """
    if is_acme_token(name, record_type) or has_endpoint_label(labels) or DYNAMIC_LABEL in labels:
        return False
    return find_derivation(labels, record_type, is_local=is_local) is None


def has_same_values(old: RecordSetSpec | UnitRecordSet, new: RecordSetSpec | UnitRecordSet) -> bool:
    """Return whether two record sets give the same answer, apart from the TTL. Only then does a source replace one."""
    return old.type is new.type and _list_values(old) == _list_values(new)


def _list_values(records: RecordSetSpec | UnitRecordSet) -> set[str]:
    values = set(list_targets(records))
    with suppress(ValueError):  # An alias has only a target.
        values.update(map(records.type.model.to_text, record_values(records.type, records)))
    return values


def is_acme_token(name: str, record_type: str) -> bool:
    return record_type == RecordType.TXT and is_challenge(name)


def blocks_record_sets(blocked: BlockedChange | None) -> bool:
    """Return whether a Zone's blocked change consists of edits or deletions of RecordSets."""
    return blocked is not None and blocked.cause in (BlockCause.CHANGE_GUARD, BlockCause.DELETION_PROTECTION)
