"""The rules that check and rewrite a zone's plans before changes are sent, in the order in which they run. No I/O.

The planner computes one plan per item. A rule then looks at all plans, and can block a plan or add one. One sync in
`record_set.py` takes these steps:

1. Plan each item, read the ownership entries, and plan again if the entries can change the result.
2. Apply `REVIEW_RULES`, which block changes that are unsafe or would harm someone else's records. A preview stops here.
3. Apply `SENDING_RULES`, which use the results of earlier syncs to decide what may be sent now.
4. Publish the ownership entries that must precede the changes. If that fails for a plan, the plan is blocked. So
   `couple_replacements` runs again, and also blocks the deletion that the plan replaces.

Blocking a plan removes its change, and most rules skip a plan without a change. So a RecordSet reports the reason of
the first rule that blocks it. Suppose that `blog` asks for `www CNAME` while `www` has a hand-made A record.
`block_intruders` reports that someone else has records there, and `block_unsafe` never gets to report the conflict of
types.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.providers.shared.lifecycle import gate
from controllers.providers.shared.lifecycle.backoff import ChangeBackoff
from controllers.providers.shared.lifecycle.holders import Holders
from controllers.providers.shared.lifecycle.ownership.orphans import plan_leftovers
from controllers.providers.shared.lifecycle.ownership.tracker import OwnershipTracker
from controllers.providers.shared.lifecycle.plan import Plan, Planner, States
from controllers.providers.shared.lifecycle.registry_import import ImportPhase
from controllers.providers.shared.lifecycle.store import StatusStore
from lib.base.fairness import TimeSlice

type Rule[Inputs] = Callable[[list[Plan], Inputs], Iterable[Plan]]
"""A function that gets all plans of a zone, and returns all of them, changed or not.

A rule that is slow in a large zone returns a lazy iterator, so that other tasks can run between two plans.
"""


@dataclass(frozen=True, slots=True)
class ReviewInputs:
    """The inputs of `REVIEW_RULES`. `tracker` is None if ownership tracking is disabled."""

    planner: Planner
    holders: Holders
    saved: States
    tracker: OwnershipTracker | None


@dataclass(frozen=True, slots=True)
class SendingInputs:
    """The inputs of `SENDING_RULES`. Only a real sync has them, so a preview does not apply those rules."""

    planner: Planner
    zone_namespace: str
    store: StatusStore
    backoff: ChangeBackoff


async def apply_rules[Inputs](
    rules: Sequence[Rule[Inputs]], plans: list[Plan], inputs: Inputs, time_slice: TimeSlice
) -> list[Plan]:
    """Apply the rules in order, passing each rule the plans that the previous rule returned.

    If a rule returns an iterator instead of a list, other tasks get to run while the iterator is consumed.
    """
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
    """Add plans that delete records which have no RecordSet.

    Such records are deleted if a new RecordSet replaces them, as `www CNAME` replaces `www A`, or if a user has
    confirmed their removal.
    """
    confirmed = inputs.tracker.review_orphans(plans, inputs.holders) if inputs.tracker is not None else []
    deletions = {plan.key: plan for plan in (*plan_leftovers(inputs.holders, plans), *confirmed)}
    return [*plans, *deletions.values()]


def block_unsafe(plans: list[Plan], inputs: ReviewInputs) -> Iterable[Plan]:
    return inputs.planner.block_unsafe(plans)


REVIEW_RULES: Final[Sequence[Rule[ReviewInputs]]] = (
    # This rule runs first because blocking a plan cancels its adoption. The later rules read `Plan.held`, which must
    # not include records that belong to another owner ID.
    check_ownership,
    # This rule precedes `block_intruders`, which would block the same delegation with ProviderConflict. On an NS
    # RecordSet, that reason means that someone else already delegates the name.
    block_hiding_cuts,
    # This rule follows the ownership check. If that check has blocked a tenant's `www A`, the existing A records do not
    # count as the tenant's, so this rule can block the tenant's `www AAAA` too.
    block_intruders,
    # This rule follows the rules that reject RecordSets. Otherwise, a RecordSet that will not be published could cause
    # the deletion of the orphaned records that it was meant to replace.
    add_orphan_deletions,
    # This rule runs last. Whether types conflict, and whether a CNAME's target exists, depends on all changes that are
    # still planned, including the deletions of orphans.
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


def couple_glue(plans: list[Plan], inputs: SendingInputs) -> Iterable[Plan]:
    return gate.couple_glue(plans, inputs.store.items)


def detach_rejected(plans: list[Plan], inputs: SendingInputs) -> Iterable[Plan]:
    return gate.detach_rejected(plans, inputs.zone_namespace)


def couple_replacements(plans: list[Plan], inputs: SendingInputs) -> Iterable[Plan]:
    return inputs.planner.couple_replacements(plans)


def retain_records(plans: list[Plan], inputs: SendingInputs) -> Iterable[Plan]:
    """Under `recordDeletionPolicy: Retain`, let RecordSets finish deleting while their records stay at the service.

    The records are still deleted if another RecordSet replaces them in the same batch.
    """
    if not inputs.planner.retains_records:
        return plans
    return [plan.keep_records("recordDeletionPolicy is Retain") if _deletes_alone(plan) else plan for plan in plans]


def _deletes_alone(plan: Plan) -> bool:
    return plan.item.deleting and plan.change is not None and not plan.is_atomic and not plan.is_orphan


SENDING_RULES: Final[Sequence[Rule[SendingInputs]]] = (
    # This rule precedes `back_off`. A TXT value that imitates external-dns's registry is never sent, so the RecordSet
    # should report that error instead of waiting for a retry.
    block_registry_entries,
    # This rule precedes the rules that only delay a change. Delaying removes the change from the plan, and `back_off`
    # forgets the earlier failures of a plan that has no change.
    back_off,
    # This rule precedes `couple_replacements`, so that a deferred creation also delays the deletion of the records that
    # the creation replaces.
    defer_next_holders,
    # This rule follows the rules that can block a delegation's NS records or its glue, because it then delays the rest.
    couple_glue,
    # This rule acts on rejected RecordSets, so it follows every rule that can reject one. That includes `back_off`,
    # which reports the service's last rejection again.
    detach_rejected,
    # This rule follows every rule that blocks plans. If the new `www CNAME` is blocked, the deletion of the `www A`
    # that it replaces must be blocked too.
    couple_replacements,
    # This rule runs last. Under `recordDeletionPolicy: Retain`, a deleted RecordSet's records are removed only if
    # another RecordSet replaces them, and `couple_replacements` has only now marked those deletions.
    retain_records,
)
