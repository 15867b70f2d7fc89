"""When a generated RecordSet is deleted: no plan wants it, and none of the `RULES` keeps it.

A plan that cannot be made wants nothing, so every protection against a wrong deletion is a rule here.
*Unwanted* is stronger than unplanned: no source lists the hostname, or the Zone takes nothing from those that do.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.condition import ConditionStatus, ConditionType, find_condition
from controllers.api.endpoint import UNKNOWN_REASONS
from controllers.api.group import KEEP_RECORDS
from controllers.api.record_set import RecordSet
from controllers.apps.endpoint.freezing import FrozenRecordSet, find_frozen
from controllers.apps.endpoint.inputs import HostnameInputs, owner_key, record_key
from controllers.apps.endpoint.plan import GeneratedRecordSet, HostnamePlan, Plans, is_replaced
from controllers.apps.shared.deletion_delay import DeletionDelay
from kube.objects import ObjectKey
from zonemodel.name import ancestors

UNREADABLE_RETRY_S: Final = 60.0


@dataclass(frozen=True, slots=True)
class Keep:
    """Why a RecordSet stays. `recheck_s` is set if that can end without a watch event."""

    cause: str
    recheck_s: float | None = None


@dataclass(frozen=True, slots=True)
class Decision:
    """What happens to a hostname's RecordSets. `kept` and `deleted` follow from the fields, also if `plans` is replaced.

    Attributes:
        unplanned: The RecordSets that no plan wants and that are not terminating yet.
        frozen: Those of them that only an edit of a Zone has left out.
        delay_s: What remains of the hostname's deletion delay.
    """

    inputs: HostnameInputs
    plans: Plans
    unplanned: Sequence[RecordSet]
    frozen: Mapping[ObjectKey, FrozenRecordSet]
    delay_s: float

    @classmethod
    def from_plans(cls, inputs: HostnameInputs, plans: Plans, delay: DeletionDelay) -> Decision:
        """Compare the plans with the existing RecordSets, and start or reset the hostname's deletion delay."""
        desired = {each.key for plan in plans for each in plan.desired}
        unplanned = [each for each in inputs.record_sets if each.key not in desired and not each.deleting]
        frozen = {each.key: found for each in unplanned if (found := find_frozen(each, plans, inputs))}
        if not any(_starts_delay(each, inputs) for each in unplanned if each.key not in frozen):
            delay.reset(inputs.key)
            return cls(inputs, plans, unplanned, frozen, 0.0)
        now = inputs.context.clock()
        delay_s = delay.remaining_s(inputs.key, now, has_unread_source=inputs.may_have_unread_source())
        return cls(inputs, plans, unplanned, frozen, delay_s)

    @property
    def kept(self) -> dict[ObjectKey, Keep]:
        return {each.key: keep for each in self.unplanned if (keep := self._apply_rules(each))}

    @property
    def deleted(self) -> list[RecordSet]:
        return [each for each in self.unplanned if self._apply_rules(each) is None]

    @property
    def previous(self) -> list[GeneratedRecordSet]:
        """The RecordSets in Zones that the hostname is moving out of. They follow its targets for as long as they stay."""
        deleted = {each.key for each in self.deleted}
        staying = (each for plan in self.plans for each in plan.previous if each.key not in deleted)
        return [each for each in staying if each.existing is None or not each.existing.deleting]

    def _apply_rules(self, existing: RecordSet) -> Keep | None:
        return next((keep for rule in RULES if (keep := rule(existing, self))), None)


def unreadable_source(existing: RecordSet, decision: Decision) -> Keep | None:
    """An object that cannot be decoded still exists, and may ask for anything."""
    if owner_key(existing) in decision.inputs.informers.endpoints.undecodable:
        return Keep("Its EndpointRecordSet cannot be read.", UNREADABLE_RETRY_S)
    return None


def unknown_hostname(existing: RecordSet, decision: Decision) -> Keep | None:
    """A RecordSet that could be for any hostname of its source stays for as long as that source does."""
    owner = decision.inputs.labeled_owner(existing)
    if not decision.inputs.hostname and owner is not None and not owner.deleting:
        return Keep("Its Zone and its hostname annotation are both missing.")
    return None


def frozen_by_settings(existing: RecordSet, decision: Decision) -> Keep | None:
    """Published records that a source still asks for outlast an edit of `spec.sources`, until that is confirmed."""
    return Keep("Only an edit of a Zone leaves it out.") if existing.key in decision.frozen else None


def deletion_delay(existing: RecordSet, decision: Decision) -> Keep | None:
    """A published hostname stays briefly after its last source has left a Zone. A replaced record type does not."""
    if decision.delay_s and decision.inputs.is_unwanted(existing):
        return Keep("Another source may take the hostname over.", decision.delay_s)
    return None


def terminating_zone(existing: RecordSet, decision: Decision) -> Keep | None:
    """While a source lists the hostname, its RecordSet holds the name in a terminating Zone until the parent has it."""
    inputs, plans = decision.inputs, decision.plans
    zone = inputs.zone_for(existing)
    if not inputs.sources or zone is None or not zone.deleting:
        return None
    if zone.spec.domain_name in _planned_domains(plans):
        return None  # The core controller keeps the records until the Zone's successor serves them.
    accepted = find_condition(existing.status.conditions, ConditionType.ACCEPTED)
    provider_keeps_records = zone.meta.annotations.get(KEEP_RECORDS) == zone.meta.uid
    is_released = provider_keeps_records or accepted is None or accepted.status is ConditionStatus.FALSE
    if not is_released:
        return Keep("Its terminating Zone still accepts it.")
    if not all(map(_is_settled, plans)) and inputs.is_published(existing):
        return Keep("The hostname is moving out of its terminating Zone.")
    return None


def served_by_child(existing: RecordSet, decision: Decision) -> Keep | None:
    """A missing child Zone whose ZoneUnits have the records is being undeleted or restored. Resolvers still ask it."""
    inputs = decision.inputs
    units = inputs.context.units_of(record_key(existing)[0])
    if inputs.zone_for(existing) is not None or not units:
        return None
    is_child = not _planned_domains(decision.plans).isdisjoint(ancestors(units[0].spec.zone.domain_name))
    return Keep("A child zone still serves it.") if is_child and inputs.is_published(existing) else None


def failed_plan(existing: RecordSet, decision: Decision) -> Keep | None:
    """A revoked grant, a failed conversion, a rejected write and the limit on hostnames all delete nothing."""
    failure = next((plan.failure for plan in decision.plans if plan.failure is not None), None)
    if failure is not None and _lacks_successor(existing, decision):
        return Keep(f"The hostname has failed with {failure.reason}.")
    return None


def awaits_successor(existing: RecordSet, decision: Decision) -> Keep | None:
    """A hostname that moves to another Zone stays in the old one until the new one is Programmed and delegated."""
    return Keep("No other Zone has taken its place yet.") if _lacks_successor(existing, decision) else None


RULES: Final[Sequence[Callable[[RecordSet, Decision], Keep | None]]] = (
    unreadable_source,
    unknown_hostname,
    frozen_by_settings,
    deletion_delay,
    terminating_zone,
    served_by_child,
    failed_plan,
    awaits_successor,
)
"""Any one rule keeps a RecordSet. The first that applies gives the cause and the time of the next check."""


def _starts_delay(existing: RecordSet, inputs: HostnameInputs) -> bool:
    """Return whether deleting an unplanned RecordSet could cost its namespace the hostname."""
    zone = inputs.zone_for(existing)
    if zone is None or zone.deleting or not inputs.is_unwanted(existing):
        return False
    # Just after a change of type, the new RecordSet is not published yet, and the ZoneUnit still has the terminating
    # one that it replaces. A namespace that only waits for the hostname has no published RecordSet, and nothing to keep.
    in_zone = (each for each in inputs.record_sets if record_key(each) == record_key(existing))
    return any(inputs.is_published(each) for each in in_zone)


def _lacks_successor(existing: RecordSet, decision: Decision) -> bool:
    """Return whether a source still needs a RecordSet's records, and nothing has replaced them."""
    inputs = decision.inputs
    zone = inputs.zone_for(existing)
    if zone is not None and zone.deleting:
        return False  # A successor may never come, and a tenant must not be able to block the Zone's deletion.
    return not inputs.is_unwanted(existing) and not is_replaced(existing, zone, decision.plans, inputs)


def _planned_domains(plans: Plans) -> set[str]:
    return {plan.zone.spec.domain_name for plan in plans if plan.zone is not None}


def _is_settled(plan: HostnamePlan) -> bool:
    """Return whether waiting would get the hostname no further in a plan's Zone."""
    if plan.failure is not None:
        return plan.failure.reason not in UNKNOWN_REASONS
    return all(each.is_settled for each in plan.desired)
