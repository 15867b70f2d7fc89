"""Planning of record set changes from desired and observed state.

A record set is owned if the provider state says so or it is adopted. Other record sets are never modified.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.replacement import find_replacements, replacement_blocked
from controllers.providers.route53.codec import (
    Alias,
    Change,
    ChangeAction,
    ObservedRecords,
    RecordKey,
    RecordValues,
    Route53Record,
    batch_size,
    fingerprint,
    txt_strings,
)
from controllers.providers.route53.contract import AdoptionMatch, parse_adoption
from controllers.providers.route53.zoneunit.state import DesiredRecordSet, RecordSetState
from controllers.providers.shared.dangling import DANGLING, find_dangling
from kube.objects import ObjectKey
from zonemodel.name import Fqdn, relative_to


class ItemAction(Enum):
    NOOP = auto()  # owned and in sync
    ADOPT = auto()  # matches the spec and becomes owned
    WRITE = auto()  # has changes to submit
    DELETED = auto()  # absent or never owned
    SKIP = auto()  # blocked


@dataclass(frozen=True, slots=True)
class ItemPlan:
    """The plan for one RecordSet.

    `pending_state` is saved before the changes are sent, and `final_state` once they are accepted or unnecessary.
    `condition` explains a SKIP. `retained` means that deletion leaves an unowned record set in place.
    """

    item: DesiredRecordSet
    action: ItemAction
    current_state: RecordSetState | None = None
    pending_state: RecordSetState | None = None
    final_state: RecordSetState | None = None
    changes: tuple[Change, ...] = ()
    condition: ConditionResult | None = None
    retained: bool = False
    successor: ObjectKey | None = None
    """The RecordSet whose records replace these in the same batch."""


DELETION_INTENT: Final = "nothing"
"""Persisted intent that matches no fingerprint, so a record set recreated after deletion is not owned."""

_ROUTING_FIELDS: Final = frozenset({"SetIdentifier", "TrafficPolicyInstanceId"})

NOT_ALLOWED: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED,
    "The Zone no longer allows this RecordSet. Its Route 53 records are left unchanged.",
)
DUPLICATE: Final = condition_false(
    Reason.PROVIDER_CONFLICT, "Another RecordSet of the Zone has the same name and type."
)
NOT_OWNED: Final = condition_false(
    Reason.PROVIDER_CONFLICT,
    "The hosted zone already has an unmanaged record set with this name and type. "
    "Set spec.adoption.enabled to adopt it.",
)
HAS_ROUTING_POLICY: Final = condition_false(
    Reason.PROVIDER_CONFLICT,
    "The existing record sets with this name and type have a routing policy, which dns-api does not manage.",
)
TOO_LARGE: Final = condition_false(
    Reason.PROVIDER_INVALID_REQUEST,
    "The update exceeds the Route 53 batch limit of 1,000 values or 32,000 characters.",
)
NOT_FOUND: Final = condition_false(
    Reason.EXTERNAL_RESOURCE_NOT_FOUND, "The hosted zone has no record set of this name and type to adopt."
)
ADOPTION_MISMATCH: Final = condition_false(
    Reason.EXTERNAL_RESOURCE_MISMATCH,
    "Cannot adopt the record set because its TTL, values or alias target differ from the RecordSet.",
)


def plan_items(
    zone_id: str,
    desired: Iterable[DesiredRecordSet],
    record_states: Mapping[ObjectKey, RecordSetState],
    observed: ObservedRecords,
) -> dict[ObjectKey, ItemPlan]:
    in_use: set[RecordKey] = set()
    plans: dict[ObjectKey, ItemPlan] = {}
    vacated: set[RecordKey] = set()
    # Plan deletions first, because their replacements are created in the same batch.
    ordered = sorted(desired, key=lambda each: not each.source.deletion_requested)
    predecessors = {key: each.old for each in find_replacements(item.source for item in ordered) for key in each.new}
    dangling = _find_dangling(ordered, observed) if predecessors else ()
    for item in ordered:
        current = _applicable_state(record_states.get(item.key), zone_id, item.record_key)
        existing = () if item.record_key in vacated else observed.get(item.record_key, ())
        if item.source.deletion_requested:
            plan = _plan_deletion(item, current, existing)
            if plan.changes:
                vacated.add(item.record_key)
        elif item.record_key in in_use:
            plan = _skip(item, current, DUPLICATE)
        else:
            in_use.add(item.record_key)
            replaces = any(plans[key].changes for key in predecessors.get(item.key, ()))
            plan = _plan_sync(item, current, existing, RecordSetState(zone_id, item.record_key), replaces=replaces)
            if replaces and item.key in dangling:
                plan = _skip(item, current, DANGLING)
        plans[item.key] = plan
    return plans


def _find_dangling(desired: Iterable[DesiredRecordSet], observed: ObservedRecords) -> set[ObjectKey]:
    def target(record: Route53Record) -> str | None:
        values = (
            record.content.values if record.key.type == "CNAME" and isinstance(record.content, RecordValues) else ()
        )
        return next((each for each in values if isinstance(each, str)), None)

    domain = Fqdn(next((key.name for key in observed if key.type == "SOA"), ""))
    published = ((relative_to(Fqdn(key.name), domain), key.type, target(each[0])) for key, each in observed.items())
    return find_dangling([item.source for item in desired], published, domain)


def couple_replacements(
    plans: Mapping[ObjectKey, ItemPlan], rejected: Container[ObjectKey]
) -> dict[ObjectKey, ItemPlan]:
    """Make the changes of each replacement atomic, or cancel them if a member is blocked or `rejected`."""
    coupled = dict(plans)
    for replacement in find_replacements(
        each.item.source for each in plans.values() if each.action is not ItemAction.DELETED
    ):
        blockers = [key for key in replacement.members if plans[key].action is ItemAction.SKIP or key in rejected]
        fits = batch_size(plans[key].changes for key in replacement.members).fits
        for key in replacement.members:
            plan = plans[key]
            if not plan.changes or key in blockers:
                continue
            if blockers or not fits:
                condition = replacement_blocked(blockers[0]) if blockers else TOO_LARGE
                coupled[key] = _skip(plan.item, plan.current_state, condition)
            elif any(plans[each].changes for each in replacement.new):
                changes = tuple(replace(change, atomic=True) for change in plan.changes)
                successor = replacement.new[0] if key in replacement.old else None
                coupled[key] = replace(plan, changes=changes, successor=successor)
    return coupled


def _plan_deletion(
    item: DesiredRecordSet, current: RecordSetState | None, existing: tuple[Route53Record, ...]
) -> ItemPlan:
    if not existing:
        return ItemPlan(item, ItemAction.DELETED)
    # dns-api never writes routing policies, so such a record set has replaced the owned one.
    if current is None or not _matches_intent(current, existing) or _has_routing_policy(existing):
        return ItemPlan(item, ItemAction.DELETED, retained=True)
    # A DELETE must match the observed record set exactly, even if it has drifted.
    change = Change(ChangeAction.DELETE, existing[0], item.key)
    return ItemPlan(item, ItemAction.WRITE, current, current, replace(current, intent=DELETION_INTENT), (change,))


def _plan_sync(
    item: DesiredRecordSet,
    current: RecordSetState | None,
    existing: tuple[Route53Record, ...],
    owned_state: RecordSetState,
    *,
    replaces: bool,
) -> ItemPlan:
    if not item.source.allowed:
        return _skip(item, current, NOT_ALLOWED)
    if item.record is None:
        return _skip(item, current)
    adoption = parse_adoption(item.source.adoption)
    if not existing:
        if current is None and adoption is AdoptionMatch.EXACT and not replaces:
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
    if same and item.source.rdata and item.record_key.type == "TXT":
        same = txt_strings(existing[0]) == txt_strings(item.record)
    if current is not None and _matches_intent(current, existing):
        return (
            ItemPlan(item, ItemAction.NOOP, current, final_state=owned_state)
            if same
            else _plan_update(item, item.record, existing[0], owned_state)
        )
    if adoption is None:
        return _skip(item, None, NOT_OWNED)
    if same:
        return ItemPlan(item, ItemAction.ADOPT, final_state=owned_state)
    if adoption is AdoptionMatch.TARGETS and _keeps_targets(item.record, existing[0]):
        # The record set stays unowned if the update is blocked or rejected.
        return replace(_plan_update(item, item.record, existing[0], owned_state), current_state=None)
    return _skip(item, None, ADOPTION_MISMATCH)


def _keeps_targets(desired: Route53Record, existing: Route53Record) -> bool:
    match desired.content, existing.content:
        case Alias(new), Alias(old):
            return new.removeprefix("dualstack.") == old.removeprefix("dualstack.")
        case RecordValues(values=new_values), RecordValues(values=old_values):
            return old_values <= new_values
    return False


def _plan_update(
    item: DesiredRecordSet, record: Route53Record, existing: Route53Record, owned_state: RecordSetState
) -> ItemPlan:
    """Plan an UPSERT, or a DELETE and CREATE if the UPSERT is too large because it counts twice."""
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
    """Return the state without its completed change ID, or None if it is for another zone or record set."""
    if record_state is None or (record_state.hosted_zone_id, record_state.key) != (zone_id, key):
        return None
    return replace(record_state, change_id=None) if record_state.change_id is not None else record_state


def _has_routing_policy(existing: tuple[Route53Record, ...]) -> bool:
    """Return whether a routing policy or traffic policy controls the record sets."""
    return len(existing) != 1 or not _ROUTING_FIELDS.isdisjoint(existing[0].raw)


def _matches_intent(record_state: RecordSetState, existing: tuple[Route53Record, ...]) -> bool:
    """Return whether the record set is owned. After an unconfirmed CREATE, it must match the saved fingerprint."""
    return record_state.intent is None or any(fingerprint(record) == record_state.intent for record in existing)
