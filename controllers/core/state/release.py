"""Passing a RecordSet's request to keep its records on to its ZoneUnit item. See `controllers.api.release`."""

from controllers.api.group import KEEP_RECORDS
from controllers.api.record_set import RecordSet
from controllers.api.release import trial_value
from controllers.api.traits import traits_of
from controllers.api.zone_unit import UnitRecordSet, with_declared
from controllers.core.state.inputs import zone_key_of


def asks_to_keep_records(claim: RecordSet) -> bool:
    value = claim.meta.annotations.get(KEEP_RECORDS)
    if value is None:
        return False
    return value == claim.meta.uid or (value == trial_value(claim.meta.uid) and not claim.deleting)


def with_release_request(item: UnitRecordSet, claim: RecordSet, provider: str) -> UnitRecordSet:
    """Return `item` with `declared.kept` set or cleared, or the same object if nothing changes.

    Only a tenant who may adopt a name may release it. Any other could leave records behind that no limit counts and no
    eviction removes. An item that is deleted while its RecordSet stays, for example by an eviction, is never kept.
    """
    is_kept = (
        asks_to_keep_records(claim)
        and (claim.deleting or not item.deletion_requested)
        and item.may_adopt_in(zone_key_of(claim).namespace)
        and traits_of(provider).releases_records
    )
    return item if item.kept == is_kept else with_declared(item, kept=is_kept or None)
