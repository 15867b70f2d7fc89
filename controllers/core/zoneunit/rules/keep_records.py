"""The rules for a Zone that is deleted while its records stay at the provider.

Suppose that a user annotates the Zone for example.com to keep its records, and deletes the Zone. The core controller
first sets `keepRecords` in the ZoneUnit, and deletes the ZoneUnits only in a later reconcile. The provider then leaves
the records in place, whatever its deletion policy says.
"""

from collections.abc import Iterator

from controllers.api.condition import Reason, condition_false
from controllers.api.group import KEEP_RECORDS
from controllers.core.zoneunit.deletion import is_kept_by_source, zone_deleting
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.hold import ZONE, Hold


def hold_for_sources(draft: Draft) -> Iterator[Hold]:
    """Hold a child Zone that is deleted with its records kept, until its generated RecordSets are being deleted.

    The sources of these RecordSets move to the parent Zone. The parent reads the child's items to find out which tenant
    holds each name, so the child's ZoneUnits must stay during that move.
    """
    if draft.state is not ZoneState.KEEPING_RECORDS or not draft.inputs.authority.parent_refs:
        return
    if any(is_kept_by_source(draft, key) for key in draft.keys_with_item):
        draft.report_on_all(zone_deleting(draft))
        yield Hold(ZONE)


def hold_until_marked(draft: Draft) -> Iterator[Hold]:
    """Set `keepRecords` in part 0 if a deleted Zone's records must stay, and hold the Zone until that is stored.

    If the ZoneUnits were deleted without that field, the provider would apply its deletion policy to the records.
    """
    if draft.state is not ZoneState.KEEPING_RECORDS or not draft.delete_units:
        return
    main = draft.specs.get(0)
    if main is None or main.zone.keep_records or draft.inputs.units[0].deleting:
        return
    if draft.inputs.can_keep_records:
        draft.set_zone_fields(keep_records=True)
    else:
        # This Provider does not declare support for `keepRecords`. Its controller would ignore the field and could
        # delete the zone, so the Zone stays held until a user intervenes.
        message = (
            f"The deletion waits, because Provider {draft.zone.spec.provider.name} does not declare zoneUnit.keepRecords. "
            f"Undelete the Zone, or remove its annotation {KEEP_RECORDS} to follow the provider's deletion policy."
        )
        draft.zone_result = condition_false(Reason.DENIED_BY_POLICY, message)
    yield Hold(ZONE)
