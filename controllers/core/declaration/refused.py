"""The rule that an item which the provider has refused does not reserve its name.

Only the provider knows who may have a name that already has records. Suppose that a cluster is rebuilt, and `sso` still
has the records of `shop`. A RecordSet of `blog` asks for `sso` first and gets an item. The provider *refuses* that
item: it reports ProviderConflict and publishes nothing. When `shop` asks for `sso`, the item of `blog` *gives way*: the
core controller deletes that item and admits the RecordSet of `shop`.

A refused item gives way only to another tenant's request with a better `Rank`. A request that the provider has not
refused yet ranks best, so each tenant's request reaches the provider once. If the provider refuses all requests, the
request with the best rank keeps the item until the existing records are gone.

A RecordSet that has given way keeps ProviderConflict in its Programmed condition, which lowers its rank from then on.
If a refused item loses its grant, the item is deleted at once, because it has no records to freeze.
"""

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
from lib.kube.objects import ObjectKey


class RefusedGeneration(IntEnum):
    """Whether the provider has refused a RecordSet for a conflict, and whether the RecordSet was edited since."""

    NONE = 0
    EARLIER_GENERATION = 1
    THIS_GENERATION = 2


class Rank(NamedTuple):
    """The sort key that decides between RecordSets that ask for the same name. The lowest value wins.

    A RecordSet that the provider has never refused comes first, and then one that was edited after it was refused.
    Ties between refused RecordSets are decided by an entry in the Zone's `spec.takeovers`, and then by the right to
    adopt. Age decides all remaining ties.
    """

    refused_generation: RefusedGeneration
    is_refused_without_takeover: bool
    is_refused_without_right: bool
    """True if the provider has refused the RecordSet, and the tenant has no right to adopt the existing records.

    Between RecordSets that were never refused, the right to adopt gives no precedence.
    """
    created: str
    key: ObjectKey


@dataclass(frozen=True, slots=True)
class RefusedItems:
    """The items that the provider has refused because someone else's records are at the name, and their precedence.

    Attributes:
        active: The ZoneUnits of the zone's active place.
        standby: The ZoneUnits of the other place of a moving zone. Empty unless resolvers may be sent there.
        claim_of: Returns the RecordSet of an item, or None if the RecordSet is missing.
        gave_way: The RecordSets whose refused item this leader has deleted in favor of another request. Their status
            usually shows ProviderConflict too, but may not if the RecordSet is edited in quick succession.
    """

    zone_namespace: str
    active: MergedZoneUnit
    standby: MergedZoneUnit
    claim_of: Callable[[ObjectKey], RecordSet | None]
    gave_way: Container[ObjectKey]
    zone: Zone | None = None

    def is_refused(self, key: ObjectKey) -> bool:
        """Return whether the provider reports a conflict for an item, and the item has no records at either place."""
        result, copied = self.active.results.get(key), self.standby.results.get(key)
        if key not in self.active.items or result is None or not result.is_refused:
            return False
        return copied is None or not copied.has_records

    def is_rejected_without_records(self, key: ObjectKey) -> bool:
        """Return whether the provider has rejected an item, and deleting the item is certain to delete no records."""
        active = self.active
        result, copied = active.results.get(key), self.standby.results.get(key)
        if key not in active.items or result is None or (copied is not None and copied.has_records):
            return False
        at_name = [active.items[each] for each in active.keys_at[active.items[key].name]]
        return is_rejected_without_records(result, active.units, at_name)

    def is_giving_way(self, claim: RecordSet, item: UnitRecordSet) -> bool:
        """Return whether an item that the provider has refused is being deleted.

        The caller must not cancel that deletion, because another tenant may have been admitted at the name.
        """
        if not item.deletion_requested:
            return False
        return self.is_refused(item.key) or find_provider_conflict(claim.status.conditions) is not None

    def rank(self, claim: RecordSet, item: UnitRecordSet) -> Rank:
        """Return the sort key of a RecordSet that competes for a name. `item` is its stored or proposed item."""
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
        """Return the keys of the `conflicting` items that must be deleted so that the new `item` can be admitted.

        These are other tenants' items that the provider has refused, and that have a worse rank than `item`.
        """
        if gives_way(claim) or not self._is_zone_working():
            return []
        refused = (self.active.items[key] for key in sorted(set(conflicting)) if self.is_refused(key))
        return [other.key for other in refused if self._is_outranked(other, claim, item)]

    def give_way(self, item: UnitRecordSet) -> UnitRecordSet:
        """Return a copy of an item that the provider has refused, which asks the provider to delete the item."""
        # Clear the adoption, so that the provider does not delete the existing records that the item asked to adopt.
        # Clear `allowed` as an eviction does, so that the item's tenant cannot delay the deletion.
        powerless = item.model_copy(update={"adoption": None, "may_adopt": None, "allowed": False})
        return with_deletion_request(powerless, self.active.results.get(item.key))

    def _is_outranked(self, refused: UnitRecordSet, claim: RecordSet, item: UnitRecordSet) -> bool:
        # An item never gives way to its own tenant. The provider would refuse a second RecordSet of `blog` like the
        # first, and trying each RecordSet of `blog` would only delay `shop`.
        if refused.tenant == item.tenant:
            return False
        if self._awaits_tracking(refused.key):
            return False
        refused_claim = self.claim_of(refused.key)
        return refused_claim is None or self.rank(claim, item) < self.rank(refused_claim, refused)

    def _is_zone_working(self) -> bool:
        """Return whether the provider reports the zone as Programmed.

        While the whole zone has a problem, the provider also refuses the items of rightful owners. No item should lose
        its name for that.
        """
        status = self.active.units[0].status.zone if self.active.units else None
        return status is not None and is_condition_true(status.conditions, ConditionType.PROGRAMMED)

    def _awaits_tracking(self, key: ObjectKey) -> bool:
        """Return whether the provider refused an item because ownership tracking does not work at the moment.

        The provider then cannot determine who owns the existing records, so they may belong to the item's tenant.
        """
        return self.active.results[key].cause is Cause.TRACKING_BLOCKED
