"""The refusal rule: a request that the provider has refused reserves nothing.

Only the provider knows who may have a name that already has records. Suppose that `blog` asks for `sso` in a rebuilt
cluster, and is refused because the records belong to `shop`. When `shop` asks, the item of `blog` gives way.

A refused item gives way only to another tenant's request with a better `Rank`. So every request is sent to the provider
once. If the provider refuses all requests, the best request keeps the name until the existing records have gone.
A RecordSet that has given way remembers its refusal in its Programmed condition.
A refused item that loses its grant goes at once, because it has no records to freeze.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable
from dataclasses import dataclass
from enum import IntEnum
from typing import NamedTuple

from controllers.api.condition import Cause, ConditionType, find_provider_conflict, is_condition_true
from controllers.api.derived import gives_way
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet, is_rejected_without_records, with_deletion_request
from controllers.core.state.parts import MergedZoneUnit
from kube.objects import ObjectKey


class RefusedGeneration(IntEnum):
    """Which generation of a RecordSet the provider has refused last."""

    NONE = 0
    EARLIER_GENERATION = 1
    THIS_GENERATION = 2


class Rank(NamedTuple):
    """The precedence of a request. The lowest is the best."""

    refused_generation: RefusedGeneration
    is_refused_without_takeover: bool
    is_refused_without_right: bool
    """Of the refused requests, one that may adopt the records comes first. Otherwise, a grant gives no precedence."""
    created: str
    key: ObjectKey


@dataclass(frozen=True, slots=True)
class RefusedItems:
    """The refused items of a zone.

    Attributes:
        standby: The other place of a moving zone, if resolvers may be sent there.
        claim_of: Returns the RecordSet of an item, or None if it is missing.
        gave_way: The RecordSets that are known to have given way. Rapid edits can keep that out of their status.
    """

    zone_namespace: str
    active: MergedZoneUnit
    standby: MergedZoneUnit
    claim_of: Callable[[ObjectKey], RecordSet | None]
    gave_way: Container[ObjectKey]
    zone: Zone | None = None

    def is_refused(self, key: ObjectKey) -> bool:
        """Return whether the provider has refused an item, which has no records at any place."""
        result, copied = self.active.results.get(key), self.standby.results.get(key)
        if key not in self.active.items or result is None or not result.is_refused:
            return False
        return copied is None or not copied.has_records

    def holds_nothing(self, key: ObjectKey) -> bool:
        """Return whether an item is refused, and certainly has no records that its deletion would remove."""
        active = self.active
        result, copied = active.results.get(key), self.standby.results.get(key)
        if key not in active.items or result is None or (copied is not None and copied.has_records):
            return False
        at_name = [active.items[each] for each in active.keys_at[active.items[key].name]]
        return is_rejected_without_records(result, active.units, at_name)

    def is_giving_way(self, claim: RecordSet, item: UnitRecordSet) -> bool:
        """Return whether a refused item is being deleted. The item cannot return, because the name may have a new holder."""
        if not item.deletion_requested:
            return False
        return self.is_refused(item.key) or find_provider_conflict(claim.status.conditions) is not None

    def rank(self, claim: RecordSet, item: UnitRecordSet) -> Rank:
        """Return the precedence of a RecordSet, whose stored or proposed item is `item`."""
        conditions = self.active.results[item.key].conditions if self.is_refused(item.key) else claim.status.conditions
        condition = find_provider_conflict(conditions)
        if condition is None and claim.key not in self.gave_way:
            return Rank(RefusedGeneration.NONE, False, False, claim.meta.creation_timestamp, claim.key)
        is_current = condition is not None and condition.observed_generation == claim.meta.generation
        refused_generation = RefusedGeneration.THIS_GENERATION if is_current else RefusedGeneration.EARLIER_GENERATION
        may_adopt = item.may_adopt_in(self.zone_namespace)
        is_takeover = self.zone is not None and self.zone.spec.is_takeover(item.tenant, item.name, item.type)
        return Rank(refused_generation, not is_takeover, not may_adopt, claim.meta.creation_timestamp, claim.key)

    def select_outranked(
        self, claim: RecordSet, item: UnitRecordSet, conflicting: Iterable[ObjectKey]
    ) -> list[ObjectKey]:
        """Return the `conflicting` that the provider has refused, and that must give way to the new `item`."""
        if gives_way(claim) or not self._is_zone_working():
            return []
        refused = (self.active.items[key] for key in sorted(set(conflicting)) if self.is_refused(key))
        return [other.key for other in refused if self._is_outranked(other, claim, item)]

    def give_way(self, item: UnitRecordSet) -> UnitRecordSet:
        """Return a refused item with the request to delete it."""
        # The deletion must not reach the records that the item has asked to adopt. Like an eviction, it is not `allowed`,
        # so its tenant cannot delay it.
        powerless = item.model_copy(update={"adoption": None, "may_adopt": None, "allowed": False})
        return with_deletion_request(powerless, self.active.results.get(item.key))

    def _is_outranked(self, refused: UnitRecordSet, claim: RecordSet, item: UnitRecordSet) -> bool:
        # A second request of `blog` would be refused like the first. Trying every one would only delay `shop`.
        if refused.tenant == item.tenant:
            return False
        if self._awaits_tracking(refused.key):
            return False
        refused_claim = self.claim_of(refused.key)
        return refused_claim is None or self.rank(claim, item) < self.rank(refused_claim, refused)

    def _is_zone_working(self) -> bool:
        """While the whole zone has a problem, the provider refuses rightful requests too."""
        status = self.active.units[0].status.zone if self.active.units else None
        return status is not None and is_condition_true(status.conditions, ConditionType.PROGRAMMED)

    def _awaits_tracking(self, key: ObjectKey) -> bool:
        """Return whether the provider cannot tell who may have the name. The refused request may then be rightful."""
        return self.active.results[key].cause is Cause.TRACKING_BLOCKED
