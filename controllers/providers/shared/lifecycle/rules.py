"""The rules that rewrite a zone's plans, in the order in which they run. The rules do no I/O.

One sync in `record_set.py` takes these steps:

1. Plan each item, read the ownership entries, and plan again if the entries can change the result.
2. Apply `REVIEW_RULES`, which block what is unsafe or someone else's. A preview stops here.
3. Apply `SENDING_RULES`, which depend on earlier syncs and decide what may be sent now.
4. Publish the ownership entries that must precede the changes. That can block plans, so couple the replacements again.

Blocking a plan removes its change. Most rules skip a plan without a change, so an earlier rule's reason is the one
that the RecordSet reports.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final, TypeVar

from controllers.providers.shared.lifecycle import gate
from controllers.providers.shared.lifecycle.backoff import ChangeBackoff
from controllers.providers.shared.lifecycle.holders import Holders
from controllers.providers.shared.lifecycle.ownership.orphans import plan_leftovers
from controllers.providers.shared.lifecycle.ownership.tracker import OwnershipTracker
from controllers.providers.shared.lifecycle.plan import Plan, Planner, States
from controllers.providers.shared.lifecycle.registry_import import ImportPhase
from controllers.providers.shared.lifecycle.store import StatusStore
from kube.fairness import TimeSlice

Inputs = TypeVar("Inputs")
Rule = Callable[[list[Plan], Inputs], Iterable[Plan]]
"""Returns all plans of the zone, changed or not. A rule that is slow in a large zone returns a lazy iterator."""


@dataclass(frozen=True, slots=True)
class ReviewInputs:
    """The inputs of `REVIEW_RULES`. `tracker` is None if ownership tracking is disabled."""

    planner: Planner
    holders: Holders
    saved: States
    tracker: OwnershipTracker | None


@dataclass(frozen=True, slots=True)
class SendingInputs:
    """The inputs of `SENDING_RULES`, which a preview does not have."""

    planner: Planner
    zone_namespace: str
    store: StatusStore
    backoff: ChangeBackoff


async def apply_rules(
    rules: Sequence[Rule[Inputs]], plans: list[Plan], inputs: Inputs, time_slice: TimeSlice
) -> list[Plan]:
    """Give each rule the result of the one before. Other tasks can run only while a lazy result is computed."""
    for rule in rules:
        result = rule(plans, inputs)
        plans = result if isinstance(result, list) else await time_slice.collect(result)
    return plans


def check_ownership(plans: list[Plan], inputs: ReviewInputs) -> Iterable[Plan]:
    if inputs.tracker is None:
        return plans
    return map(inputs.holders.mark_unrecovered, map(inputs.tracker.check, plans))


def block_hiding_cuts(plans: list[Plan], inputs: ReviewInputs) -> Iterable[Plan]:
    return gate.block_hiding_cuts(plans, inputs.saved, inputs.planner.listing)


def block_intruders(plans: list[Plan], inputs: ReviewInputs) -> Iterable[Plan]:
    return gate.block_intruders(plans, inputs.saved, inputs.holders)


def add_orphan_deletions(plans: list[Plan], inputs: ReviewInputs) -> Iterable[Plan]:
    """Add the deletions of the orphans that a plan replaces, and of the orphans whose removal is confirmed."""
    confirmed = inputs.tracker.review_orphans(plans, inputs.holders) if inputs.tracker is not None else []
    deletions = {plan.key: plan for plan in (*plan_leftovers(inputs.holders, plans), *confirmed)}
    return [*plans, *deletions.values()]


def block_unsafe(plans: list[Plan], inputs: ReviewInputs) -> Iterable[Plan]:
    return inputs.planner.block_unsafe(plans)


REVIEW_RULES: Final[Sequence[Rule[ReviewInputs]]] = (
    # First, because the later rules ask which records each plan holds, and a blocked plan adopts none.
    check_ownership,
    # Before `block_intruders`, whose ProviderConflict would say that someone else delegates the name already.
    block_hiding_cuts,
    # After the ownership check, so that the refusal of one address type also stops the other type of that request.
    block_intruders,
    # After the rules that refuse requests, because a refused request must not cause the deletion of an orphan.
    add_orphan_deletions,
    # Last, because type conflicts and dangling names depend on all remaining changes, including those deletions.
    block_unsafe,
)


def block_registry_entries(plans: list[Plan], inputs: SendingInputs) -> Iterable[Plan]:
    if inputs.store.registry_import.phase is not ImportPhase.DONE:
        return plans
    return [gate.block_registry_entry(plan) for plan in plans]


def back_off(plans: list[Plan], inputs: SendingInputs) -> Iterable[Plan]:
    return inputs.backoff.hold_back(plans, inputs.planner.listing, inputs.store.is_propagating)


def defer_next_holders(plans: list[Plan], inputs: SendingInputs) -> Iterable[Plan]:
    return gate.defer_next_holders(plans, inputs.store.is_propagating)


def detach_refused(plans: list[Plan], inputs: SendingInputs) -> Iterable[Plan]:
    return gate.detach_refused(plans, inputs.zone_namespace)


def couple_replacements(plans: list[Plan], inputs: SendingInputs) -> Iterable[Plan]:
    return inputs.planner.couple_replacements(plans)


def retain_records(plans: list[Plan], inputs: SendingInputs) -> Iterable[Plan]:
    """Under `recordDeletionPolicy: Retain`, complete each deletion that has no replacement without deleting records."""
    if not inputs.planner.retains_records:
        return plans
    return [plan.keep_records() if _deletes_alone(plan) else plan for plan in plans]


def _deletes_alone(plan: Plan) -> bool:
    return plan.item.deleting and plan.change is not None and not plan.is_atomic and not plan.is_orphan


SENDING_RULES: Final[Sequence[Rule[SendingInputs]]] = (
    # Before `back_off`, so that a change that will never be sent reports this refusal and waits for no retry.
    block_registry_entries,
    # Before the rules that only delay a change, because the backoff forgets the failure of a plan without a change.
    back_off,
    # Before `couple_replacements`, so that a deferred creation also delays the deletion that it replaces.
    defer_next_holders,
    # After every rule that can refuse a request, including `back_off`, which repeats the provider's rejection.
    detach_refused,
    # After every rule that blocks, because one blocked member must block its whole replacement.
    couple_replacements,
    # Last, because only its replacement can remove a retained record, and only now is it known which deletions have one.
    retain_records,
)
