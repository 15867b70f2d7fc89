"""What is to be done about each item of the ledger, from what is wanted, what is ours and what Route 53 holds.

Pure. Owns the rule whose a record set is: ours is what we have noted down as ours, or what an adoption allows us to take over unchanged.
Everything else is left as it is. Never sends anything.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.providers.route53.codec import (
    Change,
    ChangeAction,
    ObservedRecords,
    RecordKey,
    Route53Record,
    batch_size,
    fingerprint,
)
from controllers.providers.route53.contract import is_adoption_enabled
from controllers.providers.route53.zoneunit.state import DesiredRecordSet, RecordSetState
from kube.objects import ObjectKey


class ItemAction(Enum):
    """What is to be done."""

    NOOP = auto()  # it is there as it should be
    ADOPT = auto()  # it is there as it should be, and becomes ours
    WRITE = auto()  # the change has to be sent
    DELETED = auto()  # it is not there any more, or it never was ours
    SKIP = auto()  # it is not to be changed


@dataclass(frozen=True, slots=True)
class ItemPlan:
    """One item's step.

    `held` is what is noted of it so far, `sending` what has to be noted before its changes are sent, `done` what is to be noted once they
    are accepted or nothing has to be done. `verdict` says why a record set is kept as it is, `left_behind` that a deletion leaves
    somebody else's record set where it is.
    """

    item: DesiredRecordSet
    action: ItemAction
    current_state: RecordSetState | None = None
    pending_state: RecordSetState | None = None
    final_state: RecordSetState | None = None
    changes: tuple[Change, ...] = ()
    condition: ConditionResult | None = None
    retained: bool = False


DELETION_INTENT: Final = "nothing"
"""The intent of a deletion: no record set has this fingerprint."""

_ROUTING_FIELDS: Final = frozenset({"SetIdentifier", "TrafficPolicyInstanceId"})

NOT_ALLOWED: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED, "The Zone no longer allows it; what is in Route 53 stays as it is."
)
DUPLICATE: Final = condition_false(
    Reason.PROVIDER_CONFLICT, "Another RecordSet of the Zone has the same name and type."
)
NOT_OWNED: Final = condition_false(
    Reason.PROVIDER_CONFLICT,
    "The hosted zone has a record set of this name and type that dns-api did not make. To take it over as it is, give it "
    "spec.adoption.enabled.",
)
HAS_ROUTING_POLICY: Final = condition_false(
    Reason.PROVIDER_CONFLICT,
    "The hosted zone has record sets of this name and type with a routing policy; dns-api leaves those alone.",
)
TOO_LARGE: Final = condition_false(
    Reason.PROVIDER_INVALID_REQUEST,
    "To change it, more than 1,000 values or 32,000 characters would have to be sent at a time, which Route 53 does not take.",
)
NOT_FOUND: Final = condition_false(
    Reason.EXTERNAL_RESOURCE_NOT_FOUND, "The hosted zone has no record set of this name and type to adopt."
)
ADOPTION_MISMATCH: Final = condition_false(
    Reason.EXTERNAL_RESOURCE_MISMATCH,
    "The record set to adopt has another TTL, other values or another alias target than the RecordSet says.",
)


def plan_items(
    zone_id: str,
    desired: Iterable[DesiredRecordSet],
    record_states: Mapping[ObjectKey, RecordSetState],
    observed: ObservedRecords,
) -> dict[ObjectKey, ItemPlan]:
    """Return a decision for each item of a zone."""
    in_use: set[RecordKey] = set()
    plans: dict[ObjectKey, ItemPlan] = {}
    # What is to be deleted comes first: its name and type are free for another item only afterwards.
    for item in sorted(desired, key=lambda each: not each.source.deletion_requested):
        current = _applicable_state(record_states.get(item.key), zone_id, item.record_key)
        existing = observed.get(item.record_key, ())
        if item.source.deletion_requested:
            plan = _plan_deletion(item, current, existing)
            if plan.changes:
                in_use.add(item.record_key)
        elif item.record_key in in_use:
            plan = _skip(item, current, DUPLICATE)
        else:
            in_use.add(item.record_key)
            plan = _plan_sync(item, current, existing, RecordSetState(zone_id, item.record_key))
        plans[item.key] = plan
    return plans


def _plan_deletion(
    item: DesiredRecordSet, current: RecordSetState | None, existing: tuple[Route53Record, ...]
) -> ItemPlan:
    if not existing:
        return ItemPlan(item, ItemAction.DELETED)
    # Beside one with a routing policy there is none of ours any more, which has never had one.
    if current is None or not _matches_intent(current, existing) or _has_routing_policy(existing):
        return ItemPlan(item, ItemAction.DELETED, retained=True)
    # What is there is what has to be named, be it as we wrote it or not. Once that is done, nothing there is ours any more.
    change = Change(ChangeAction.DELETE, existing[0], item.key)
    return ItemPlan(item, ItemAction.WRITE, current, current, replace(current, intent=DELETION_INTENT), (change,))


def _plan_sync(
    item: DesiredRecordSet,
    current: RecordSetState | None,
    existing: tuple[Route53Record, ...],
    owned_state: RecordSetState,
) -> ItemPlan:
    if not item.source.allowed:
        return _skip(item, current, NOT_ALLOWED)
    if item.record is None:
        return _skip(item, current)
    can_adopt = is_adoption_enabled(item.source.adoption)
    if not existing:
        if current is None and can_adopt:
            return _skip(item, current, NOT_FOUND)
        intended = replace(owned_state, intent=fingerprint(item.record))
        return ItemPlan(
            item,
            ItemAction.WRITE,
            current,
            intended,
            owned_state,
            (Change(ChangeAction.CREATE, item.record, item.key),),
        )
    if _has_routing_policy(existing):
        return _skip(item, current, HAS_ROUTING_POLICY)
    same = existing[0] == item.record
    if current is not None and _matches_intent(current, existing):
        return (
            ItemPlan(item, ItemAction.NOOP, current, final_state=owned_state)
            if same
            else _plan_update(item, item.record, existing[0], owned_state)
        )
    if can_adopt:
        return (
            ItemPlan(item, ItemAction.ADOPT, final_state=owned_state) if same else _skip(item, None, ADOPTION_MISMATCH)
        )
    return _skip(item, None, NOT_OWNED)


def _plan_update(
    item: DesiredRecordSet, record: Route53Record, existing: Route53Record, owned_state: RecordSetState
) -> ItemPlan:
    """Put a record set in place of the one that is there.

    An UPSERT takes the limits of a batch twice; one that is too large for that is deleted and created instead, in the same batch.
    """
    upsert = Change(ChangeAction.UPSERT, record, item.key)
    if upsert.size.fits:
        return ItemPlan(item, ItemAction.WRITE, owned_state, owned_state, owned_state, (upsert,))
    pair = (Change(ChangeAction.DELETE, existing, item.key), Change(ChangeAction.CREATE, record, item.key))
    if batch_size([pair]).fits:
        return ItemPlan(item, ItemAction.WRITE, owned_state, owned_state, owned_state, pair)
    return _skip(item, owned_state, TOO_LARGE)


def _skip(item: DesiredRecordSet, current: RecordSetState | None, condition: ConditionResult | None = None) -> ItemPlan:
    return ItemPlan(item, ItemAction.SKIP, current, condition=condition)


def _applicable_state(record_state: RecordSetState | None, zone_id: str, key: RecordKey) -> RecordSetState | None:
    """A mark of another hosted zone or record set says nothing about this one; changes are not under way when this is asked."""
    if record_state is None or (record_state.hosted_zone_id, record_state.key) != (zone_id, key):
        return None
    return replace(record_state, change_id=None) if record_state.change_id is not None else record_state


def _has_routing_policy(existing: tuple[Route53Record, ...]) -> bool:
    """Say whether there are several, or one that a routing policy or a traffic policy governs: no simple one can take its place."""
    return len(existing) != 1 or not _ROUTING_FIELDS.isdisjoint(existing[0].raw)


def _matches_intent(record_state: RecordSetState, existing: tuple[Route53Record, ...]) -> bool:
    """Say whether what is there is ours: what was only about to be created is so as it was meant, and not otherwise."""
    return record_state.intent is None or any(fingerprint(record) == record_state.intent for record in existing)
