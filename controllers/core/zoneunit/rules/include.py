"""The rule that keeps a name resolving when a view's own record is deleted in favor of an included record.

Suppose that the Zone `internal` includes the Zone `public`, and both have `www A`. The record of `internal` is an
*override*: it keeps the public record from being copied. When the override is deleted, this rule keeps it published
until the copy exists, so that the provider can swap the two in one step. This applies only if the Provider sets
`zoneUnit.atomicReplacement`. See docs/adr/0017-views.md.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from controllers.api.condition import (
    AWAITS_NAME_REASONS,
    ConditionStatus,
    ConditionType,
    Reason,
    condition_unknown,
    find_condition,
)
from controllers.api.derived import INCLUDED, derivation_of, gives_way, included_from
from controllers.api.include import may_displace_copy, overrides
from controllers.api.record_set import RecordSet, accepted_reason, is_active
from controllers.api.replacement import can_replace
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.hold import POLL_S, Hold
from lib.zonemodel.records import RecordType

AWAITING_COPY: Final = condition_unknown(
    Reason.RECONCILING, "The records stay until the included records that they override have been copied."
)


def hold_for_included_records(draft: Draft) -> Iterator[Hold]:
    """Hold the deletion of a Zone's own record until the included record at that name has been copied.

    Suppose that the Zone `internal` includes the Zone `public` and overrides `www`. The include controller copies the
    public `www` only once the override is being deleted or disabled. Without this hold, `www` would not exist in
    between, and resolvers would cache that answer. The hold has a time limit, because the copy may be refused.
    """
    inputs = draft.inputs
    if inputs.include.find_items is None:
        return
    if draft.state is not ZoneState.ACCEPTED or not inputs.has_atomic_replacement:
        return
    deletions = [item for item in draft.new_deletions() if _may_wait_for_copy(draft, item)]
    if not deletions:
        return
    names = {item.name for item in deletions}
    included = _types_by_name(_without_successor(draft, inputs.include.find_items(names)), names)
    live = [item for item in draft.items.values() if item.name in names and not item.deletion_requested]
    copies = {item.key: item for item in live if included_from(draft.find_claim(item.key)) is not None}
    remaining = _types_by_name((item for item in live if item.key not in copies), names)
    copied = _copied_types(draft, copies.values(), names)
    for item in deletions:
        # Compare by type. If the included Zone has A and AAAA records, a copy of the AAAA record alone must not end the
        # hold of the A record.
        not_copied = included[item.name] - copied[item.name]
        if _awaits_copy(item.type, not_copied, remaining[item.name]):
            yield Hold(item.key, AWAITING_COPY, POLL_S)


def _without_successor(draft: Draft, originals: Iterable[UnitRecordSet]) -> Iterator[UnitRecordSet]:
    """Yield the included Zone's items that will be copied, leaving out those that a new RecordSet will override.

    Suppose that this Zone's own `www` changes from A to CNAME. The CNAME is rejected as a conflict until the A record
    is deleted, but it already keeps the included `www` from being copied. So the deletion must not wait for a copy.
    """
    waiting: dict[str, list[RecordSet]] = defaultdict(list)
    for claim in filter(_is_waiting_override, draft.find_without_item()):
        waiting[claim.spec.name].append(claim)
    for original in originals:
        successors = (each for each in waiting[original.name] if overrides(each.spec.type, original.type))
        tenants = map(draft.inputs.tenant_of, successors)
        if not any(may_displace_copy(each, original.tenant, draft.inputs.key.namespace) for each in tenants):
            yield original


def _is_waiting_override(claim: RecordSet) -> bool:
    """Return whether a RecordSet could override an included record, but is rejected because of a conflict.

    This reads the RecordSet's stored status, as the include controller does when it decides what to copy.
    """
    has_conflict = accepted_reason(claim) in AWAITS_NAME_REASONS
    can_override = derivation_of(claim) is not INCLUDED and not gives_way(claim)
    return has_conflict and can_override and is_active(claim)


def _copied_types(draft: Draft, admitted: Iterable[UnitRecordSet], names: set[str]) -> dict[str, set[RecordType]]:
    """Return, for each of the `names`, the record types that have been copied from the included Zone.

    A copy counts if its item is among `admitted`, or if its RecordSet exists and has yet to be admitted.
    """
    copied = _types_by_name(admitted, names)
    for claim in draft.claims.values():
        is_copy = derivation_of(claim) is INCLUDED and is_active(claim)
        if is_copy and claim.spec.name in names:
            copied[claim.spec.name].add(claim.spec.type)
    return copied


def _may_wait_for_copy(draft: Draft, item: UnitRecordSet) -> bool:
    claim = draft.claims[item.key]
    if not item.allowed or is_active(claim) or derivation_of(claim) is not None:
        return False
    accepted = find_condition(claim.status.conditions, ConditionType.ACCEPTED)
    is_waiting = accepted is not None and accepted.status is ConditionStatus.UNKNOWN
    if accepted is None or not is_waiting:
        return True
    cutoff = draft.inputs.replacement.cutoff
    return cutoff is not None and accepted.last_transition_time > cutoff


def _awaits_copy(deleted: RecordType, included: set[RecordType], remaining: set[RecordType]) -> bool:
    """Return whether the copy of an included record set will replace a deleted record set at the same name.

    `included` has the included Zone's types that are not copied yet, and `remaining` this Zone's own types that stay.
    """
    for original in included:
        # The included record set is not copied if another of this Zone's own record sets still overrides it.
        is_settled = any(overrides(each, original) for each in remaining)
        if can_replace(original, deleted) and not is_settled:
            return True
    return False


def _types_by_name(items: Iterable[UnitRecordSet], names: set[str]) -> dict[str, set[RecordType]]:
    found: dict[str, set[RecordType]] = {name: set() for name in names}
    for item in items:
        if item.name in found:
            found[item.name].add(item.type)
    return found
