"""The rules for a Zone that is deleted while its records stay at the provider."""

from __future__ import annotations

from collections.abc import Iterator

from controllers.api.condition import (
    Reason,
    condition_false,
)
from controllers.api.group import KEEP_RECORDS
from controllers.core.zoneunit.deletion import is_kept_by_source, zone_deleting
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.hold import ZONE, Hold


def hold_for_sources(draft: Draft) -> Iterator[Hold]:
    """Hold a child Zone until its sources have moved to the parent. The child's items show who holds each name."""
    if draft.state is not ZoneState.KEEPING_RECORDS or not draft.inputs.authority.parent_refs:
        return
    if any(is_kept_by_source(draft, key) for key in draft.keys_with_item):
        draft.report_on_all(zone_deleting(draft))  # A source gives up a RecordSet that is no longer accepted.
        yield Hold(ZONE)


def hold_until_marked(draft: Draft) -> Iterator[Hold]:
    """Hold the Zone until part 0 has `keepRecords`. Without that mark, the provider would apply its deletion policy."""
    if draft.state is not ZoneState.KEEPING_RECORDS or not draft.delete_units:
        return
    main = draft.specs.get(0)
    if main is None or main.zone.keep_records or draft.inputs.units[0].deleting:
        return
    if draft.inputs.can_keep_records:
        draft.set_zone_fields(keep_records=True)
    else:
        # Such a provider would ignore the mark, and could erase the zone.
        message = (
            f"The deletion waits, because Provider {draft.zone.spec.provider.name} does not declare zoneUnit.keepRecords. "
            f"Undelete the Zone, or remove its annotation {KEEP_RECORDS} to follow the provider's deletion policy."
        )
        draft.zone_result = condition_false(Reason.DENIED_BY_POLICY, message)
    yield Hold(ZONE)
