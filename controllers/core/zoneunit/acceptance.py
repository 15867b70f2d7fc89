"""The first step of a composition, which checks the Zone and decides what may happen to its items.

If the Zone is accepted, items can be added, updated and deleted. Suppose instead that the ZoneClass of example.com has
been deleted. The Zone is then not accepted: the published records stay, and no edit reaches the ZoneUnit, but a
RecordSet can still be deleted. `ZoneState` lists all cases.
"""

from dataclasses import replace

from controllers.api.condition import ConditionResult, Reason, condition_unknown
from controllers.api.group import KEEP_RECORDS, UNDELETE
from controllers.api.zone import Zone
from controllers.api.zone_unit import is_torn_down
from controllers.core.declaration.payload_rule import resolve_conversion
from controllers.core.declaration.record_rule import evaluate_zone_ref, inherit_zone_result
from controllers.core.declaration.zone_rule import check_zone_unit_binding, validate_references
from controllers.core.providercontract.conversion import Converted
from controllers.core.state.empty_part import build_empty_part
from controllers.core.state.inputs import ZoneInputs, contracts_of
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.conversion import migrate_storage_version
from controllers.core.zoneunit.deletion import can_undelete, zone_deleting
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.single_unit import MERGING, merge_blocked_reason


def with_pending_claims(inputs: ZoneInputs, cache: CompositionCache) -> ZoneInputs:
    """Return the inputs with only the RecordSets that need work, so that an edit does not visit the whole zone."""
    if _affects_every_record_set(inputs, cache):
        cache.mark_pending(cache.converged)
    cache.merge(inputs)
    return replace(inputs, record_sets=tuple(cache.pending.values()))


def _affects_every_record_set(inputs: ZoneInputs, cache: CompositionCache) -> bool:
    """Return whether every RecordSet must be composed again, including those whose item and status were up to date.

    For example, when the Zone is deleted or rejected, all its RecordSets must report that.
    """
    zone = inputs.zone
    if zone is None or zone.deleting:
        return True
    is_migrating = bool(inputs.versions.previous)
    if is_migrating or inputs.has_unsupported_parts or is_torn_down(inputs.units):
        return True
    return isinstance(_evaluate_zone(zone, inputs, cache), ConditionResult)


def accept_zone(inputs: ZoneInputs, cache: CompositionCache) -> Draft:
    """Check the Zone, and return the draft that the later steps edit, in the matching `ZoneState`.

    If the Zone is missing or rejected, this also sets the Accepted result of each RecordSet.
    """
    cache.progress.refresh_stale_results(inputs.record_sets, inputs.units)
    current = cache.merge(inputs)
    draft = Draft(inputs, cache, ZoneState.UNBOUND, current, stored=current)
    zone = inputs.zone
    if zone is None:
        return _start_missing(draft)
    if zone.deleting:
        return _start_terminating(draft)
    if is_torn_down(inputs.units):
        message = f"Waiting for the previous ZoneUnit {inputs.key} to be deleted."
        draft.zone_result = condition_unknown(Reason.RECONCILING, message)
        draft.report_on_all(draft.zone_result)
        return draft
    payloads = _evaluate_zone(zone, inputs, cache)
    if isinstance(payloads, ConditionResult):
        return _start_rejected(draft, payloads)
    migrated = migrate_storage_version(current, zone, inputs)
    if isinstance(migrated, ConditionResult):
        return _start_rejected(draft, migrated)
    if inputs.has_unsupported_parts:
        return _start_merging(draft, migrated, payloads)
    return Draft(inputs, cache, ZoneState.ACCEPTED, current, stored=migrated, payloads=payloads)


def _evaluate_zone(zone: Zone, inputs: ZoneInputs, cache: CompositionCache) -> ConditionResult | Converted:
    result = validate_references(zone, inputs)
    if not result.accepted:
        return result
    return resolve_conversion(cache.precheck_zone(zone, inputs), inputs.conversion_results, contracts_of(inputs)[1])


def _start_missing(draft: Draft) -> Draft:
    """Report that the Zone does not exist. The ZoneUnits stay, because the Zone may be restored or re-created."""
    missing = condition_unknown(Reason.ZONE_NOT_RESOLVED, f"Zone {draft.inputs.key} does not exist yet.")
    for key, claim in draft.claims.items():
        reference = evaluate_zone_ref(claim)
        draft.results[key] = missing if reference.accepted else reference
    return draft


def _start_rejected(draft: Draft, zone_result: ConditionResult) -> Draft:
    draft.state = ZoneState.REJECTED
    draft.zone_result = zone_result
    draft.report_on_all(inherit_zone_result(zone_result))
    return draft


def _start_terminating(draft: Draft) -> Draft:
    """Set the state of the draft for a terminating Zone, according to the Zone's annotations.

    An annotation can cancel the deletion, or keep the records at the provider. Otherwise, the records are deleted.
    """
    meta = draft.zone.meta
    if not check_zone_unit_binding(draft.zone, draft.inputs).accepted:
        # The ZoneUnit with this Zone's name was created for another domain, Provider or ZoneClass. Remove the Zone's
        # finalizer, and leave that ZoneUnit in place.
        draft.zone_needs_finalizer = False
        draft.report_on_all(zone_deleting(draft))
    elif can_undelete(draft.inputs) and meta.annotations.get(UNDELETE) == meta.uid:
        draft.state = ZoneState.UNDELETING
    elif meta.annotations.get(KEEP_RECORDS) == meta.uid:
        draft.state = ZoneState.KEEPING_RECORDS
    else:
        draft.state = ZoneState.TERMINATING
        draft.report_on_all(zone_deleting(draft))
    return draft


def _start_merging(draft: Draft, migrated: MergedZoneUnit, payloads: Converted) -> Draft:
    """Move all items to part 0, because the zone has several ZoneUnits and its Provider does not support parts.

    If the parts cannot be merged yet, for example because they are too large, the Zone is not accepted.
    """
    blocked_reason = merge_blocked_reason(draft.inputs, draft.current)
    # Distrust all provider results. A provider without support for parts treats each part as the whole zone. While it
    # applies one part, it may delete records that it has reported as Programmed in another part.
    draft.stale_results.update(draft.current.items)
    draft.write_error = condition_unknown(Reason.RECONCILING, (blocked_reason or MERGING).message)
    if blocked_reason is not None:
        return _start_rejected(draft, blocked_reason)
    draft.state = ZoneState.MERGING
    draft.zone_result = MERGING
    draft.report_on_all(MERGING)
    # Copy the items unchanged. If the merge is interrupted, an item can be in two parts, and it then does not matter
    # which copy is read.
    items = tuple(migrated.items[key] for key in sorted(migrated.items))
    empty = build_empty_part(draft.zone, draft.inputs, payloads)
    draft.parts = {0: empty.model_copy(update={"record_sets": items})}
    return draft
