"""The result of composing one zone."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from controllers.api.condition import ACCEPTED, ConditionResult, ConditionStatus, is_blocked
from controllers.api.record_set import RecordSet
from controllers.api.zone import BlockCause, BlockedChange
from controllers.api.zone_unit import ZoneUnitSpec
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.withdrawal.inventory import EMPTY_INVENTORY, WithdrawalInventory
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.guard import GuardedChangeSet
from controllers.core.zoneunit.hold import ZONE, Hold
from controllers.core.zoneunit.rules.replacement import AWAITING_DISPLACED
from lib.kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class Composition:
    """The ZoneUnit specs, finalizers and Accepted results that the core controller should write for one zone.

    Attributes:
        current: The stored ZoneUnits that the composition started from.
        zone_result: The Zone's Accepted result, or None to leave that condition unchanged.
        record_results: The Accepted result of each RecordSet. A RecordSet without a result keeps its status.
        parts: The desired specs by part number, or None to leave the ZoneUnits unchanged.
        needs_finalizer: The RecordSets that keep or get the finalizer. Other terminating RecordSets lose it.
        holds: The holds that the rules have returned for the Zone and for its RecordSets.
        change_set: The unconfirmed changes that the change guard has counted.
        inventory: The results of the zone's withdrawals.
        stale_results: The RecordSets whose provider result cannot be trusted, for example because the result belongs to
            a previous object with the same name.
        write_error: The Zone's Programmed result if changes cannot be written, for example because the API server
            rejects the ZoneUnit.
    """

    current: MergedZoneUnit
    zone_result: ConditionResult | None
    record_results: Mapping[ObjectKey, ConditionResult]
    parts: Mapping[int, ZoneUnitSpec] | None = None
    delete_units: bool = False
    zone_needs_finalizer: bool = False
    needs_finalizer: frozenset[ObjectKey] = frozenset()
    holds: tuple[Hold, ...] = ()
    change_set: GuardedChangeSet | None = None
    inventory: WithdrawalInventory = EMPTY_INVENTORY
    stale_results: frozenset[ObjectKey] = frozenset()
    write_error: ConditionResult | None = None

    @classmethod
    def from_draft(cls, draft: Draft) -> Composition:
        terminating = [key for key, claim in draft.claims.items() if claim.deleting]
        with_item = draft.keys_with_item.difference(key for key in terminating if draft.can_let_go(key))
        return cls(
            current=draft.current,
            zone_result=draft.zone_result,
            record_results=draft.results,
            parts=draft.parts,
            delete_units=draft.delete_units,
            zone_needs_finalizer=draft.zone_needs_finalizer,
            needs_finalizer=with_item.union(key for key in terminating if key in draft.record_holds),
            holds=(*draft.zone_holds, *draft.record_holds.values()),
            change_set=draft.change_set,
            inventory=draft.inventory,
            stale_results=frozenset(draft.stale_results).union(draft.cache.progress.stale_results),
            write_error=draft.write_error,
        )

    def find_held(self) -> frozenset[ObjectKey]:
        """Return the RecordSets that have a hold."""
        return frozenset(hold.subject for hold in self.holds if hold.subject is not None)

    @property
    def zone_holds(self) -> list[Hold]:
        return [hold for hold in self.holds if hold.subject is ZONE]

    @property
    def recheck_s(self) -> float:
        """The seconds until the first hold must be checked again, or 0 if a watch event will end every hold."""
        return min((hold.recheck_s for hold in self.holds if hold.recheck_s), default=0.0)

    @property
    def blocked_change(self) -> BlockedChange | None:
        """The first change that is held until a user confirms it, for the Zone's `status.blockedChange`."""
        return next((hold.blocked_change for hold in self.holds if hold.blocked_change is not None), None)

    @property
    def frozen_hold(self) -> Hold | None:
        """The hold that lists names which are still published although `spec.sources` no longer selects them."""
        for hold in self.holds:
            if hold.blocked_change is not None and hold.blocked_change.cause is BlockCause.FROZEN_NAMES:
                return hold
        return None

    @property
    def stuck_result(self) -> ConditionResult | None:
        """The Zone's Programmed result if a hold on the Zone or a failed write keeps changes from the provider.

        If there are several results, one with status False is preferred to one with status Unknown.
        """
        results = [hold.condition for hold in self.zone_holds if hold.condition is not None]
        if self.write_error is not None:
            if self.write_error.status is ConditionStatus.FALSE:
                # Report the failed write even if a hold asks for a confirmation, whose result can be False too.
                return self.write_error
            results.append(self.write_error)
        return min(results, key=lambda result: result.status is not ConditionStatus.FALSE, default=None)


def first_rejection(composition: Composition, changed: Sequence[RecordSet]) -> tuple[ConditionStatus, str] | None:
    """Return the Accepted status and message of the first `changed` RecordSet that a composition blocks or rejects."""
    for claim in changed:
        result = composition.record_results.get(claim.key, ACCEPTED)
        if is_blocked(result):
            message = (
                "The change guard or the deletion protection of the ZoneClass would block this change. "
                "Change fewer record sets at a time."
            )
            return ConditionStatus.FALSE, message
        if not result.accepted and result is not AWAITING_DISPLACED:
            return result.status, f"{claim.spec.name} {claim.spec.type}: {result.message}"
    return None
