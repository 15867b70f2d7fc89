"""The rule that deletes the records that a Zone's `spec.evictions` lists.

Suppose that the Zone's owner evicts the `login` of `shop`. This rule requests the deletion of that item, although
`shop` has not deleted its RecordSet. The rule runs last and edits the finished specs, so no hold can delay an eviction.
"""

from collections.abc import Iterable, Iterator

from controllers.api.zone import Zone
from controllers.core.declaration.eviction import evict_items, is_claim_evicted
from controllers.core.declaration.zone_rule import check_zone_unit_binding
from controllers.core.state.inputs import ZoneInputs
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.hold import Hold
from lib.kube.objects import ObjectKey


def evict(draft: Draft) -> Iterable[Hold]:
    """Request the deletion of evicted items, even if an earlier rule has held them."""
    zone, included = draft.inputs.zone, draft.inputs.include.zone
    has_evictions = any(each.spec.evictions for each in (zone, included) if each is not None)
    if zone is None or not has_evictions:
        return ()
    if draft.delete_units or not check_zone_unit_binding(zone, draft.inputs).accepted:
        return ()
    specs = draft.specs
    parts = {
        part: evict_items(spec, draft.claims, draft.current.results, zone, included) for part, spec in specs.items()
    }
    if any(parts[part] is not spec for part, spec in specs.items()):
        draft.parts = parts
        # Do not report the stored provider results of these RecordSets. Statuses are written after the ZoneUnits, and
        # by then the provider may have deleted the records that a result calls Programmed.
        draft.stale_results.update(_find_newly_evicted(zone, draft.inputs, draft.current))
    return ()


def _find_newly_evicted(zone: Zone, inputs: ZoneInputs, current: MergedZoneUnit) -> Iterator[ObjectKey]:
    """Yield the evicted RecordSets whose stored item does not request its deletion yet."""
    for claim in inputs.record_sets:
        item = current.items.get(claim.key)
        is_published = item is not None and not item.deletion_requested
        if is_published and is_claim_evicted(claim, zone, inputs.include.zone):
            yield claim.key
