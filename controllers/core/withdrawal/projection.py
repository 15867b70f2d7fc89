"""Projection of provider results onto RecordWithdrawal status.

A result is used only if it passes all of FRESHNESS_CHECKS: it must match the current RecordWithdrawal,
ZoneClass, ZoneUnit generation and waiver. Otherwise the withdrawal is reported as unverified.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from controllers.api.condition import Condition, ConditionStatus, find_condition, is_condition_true, replace_conditions
from controllers.api.record_withdrawal import (
    ClassBinding,
    RecordWithdrawal,
    RecordWithdrawalStatus,
    UnitWithdrawal,
    UnitWithdrawalStatus,
    WithdrawalCondition,
    WithdrawalReason,
)
from controllers.api.zone import ProviderData
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import ZoneUnit
from controllers.core.state.inputs import ZoneInputs
from controllers.core.state.projected_status import ProjectedStatus
from controllers.core.withdrawal.inventory import WithdrawalAcceptance, WithdrawalInventory

NO_OBSERVATION_MESSAGE: Final = "No current identity-bound withdrawal observation is available."
MOVING_MESSAGE: Final = "The zone has two places. The address is verified when its move has ended."


@dataclass(frozen=True, slots=True)
class ProjectionInputs:
    """A RecordWithdrawal with its desired item, ZoneUnit part 0 and ZoneClass."""

    claim: RecordWithdrawal
    item: UnitWithdrawal | None
    unit: ZoneUnit | None
    zone_class: ZoneClass | None
    has_second_place: bool = False

    @property
    def result(self) -> UnitWithdrawalStatus | None:
        """The provider's result for this namespace and name, which may be stale."""
        results = self.unit.status.withdrawals if self.unit is not None else ()
        namespace, name = self.claim.key
        return next((each for each in results if each.claim_name == name and each.claim_namespace == namespace), None)


type FreshnessCheck = Callable[[ProjectionInputs, UnitWithdrawalStatus], bool]


def project_withdrawal(inputs: ProjectionInputs, acceptance: WithdrawalAcceptance, now: str) -> RecordWithdrawalStatus:
    """Return the next status of a withdrawal."""
    generation = inputs.claim.meta.generation
    result = _current_result(inputs)
    accepted = Condition(
        type=WithdrawalCondition.ACCEPTED,
        status=acceptance.status,
        observed_generation=generation,
        reason=acceptance.reason,
        message=acceptance.message,
    )
    message = MOVING_MESSAGE if inputs.has_second_place else NO_OBSERVATION_MESSAGE
    observed = _provider_conditions(result) if result is not None else _unobserved_conditions(generation, message)
    public = result.provider.data if result is not None and result.provider is not None else None
    return RecordWithdrawalStatus(
        observed_generation=generation,
        provider=ProviderData(data=public) if public is not None else None,
        conditions=replace_conditions(inputs.claim.status.conditions, [accepted, *observed], now),
    )


def _current_result(inputs: ProjectionInputs) -> UnitWithdrawalStatus | None:
    result = inputs.result
    return result if result is not None and all(check(inputs, result) for check in FRESHNESS_CHECKS) else None


def _unit_is_observed(inputs: ProjectionInputs, result: UnitWithdrawalStatus) -> bool:
    unit = inputs.unit
    return unit is not None and not unit.deleting and unit.status.observed_generation == unit.meta.generation


def _item_matches(inputs: ProjectionInputs, result: UnitWithdrawalStatus) -> bool:
    items = inputs.unit.spec.withdrawals if inputs.unit is not None else ()
    desired = inputs.item
    # Comparing whole items is slow, and a zone can have hundreds.
    return desired is not None and any(item == desired for item in items if item.claim_uid == desired.claim_uid)


def _claim_matches(inputs: ProjectionInputs, result: UnitWithdrawalStatus) -> bool:
    meta = inputs.claim.meta
    return (result.claim_uid, result.claim_generation) == (meta.uid, meta.generation)


def _waiver_matches(inputs: ProjectionInputs, result: UnitWithdrawalStatus) -> bool:
    return inputs.item is not None and result.waiver == inputs.item.waiver


def _class_matches(inputs: ProjectionInputs, result: UnitWithdrawalStatus) -> bool:
    return inputs.zone_class is not None and result.zone_class == class_binding(inputs.zone_class)


def _conditions_are_current(inputs: ProjectionInputs, result: UnitWithdrawalStatus) -> bool:
    conditions = [
        find_condition(result.conditions, kind) for kind in (WithdrawalCondition.WITHDRAWN, WithdrawalCondition.READY)
    ]
    return all(
        condition is not None and condition.observed_generation == inputs.claim.meta.generation
        for condition in conditions
    )


def _override_matches(inputs: ProjectionInputs, result: UnitWithdrawalStatus) -> bool:
    """Require a waiver and a current OverrideAccepted condition for an operator-authorized release."""
    ready = find_condition(result.conditions, WithdrawalCondition.READY)
    if ready is None or ready.reason != WithdrawalReason.OPERATOR_AUTHORIZED_RELEASE:
        return True
    waiver = inputs.item.waiver if inputs.item is not None else None
    override = find_condition(result.conditions, WithdrawalCondition.OVERRIDE_ACCEPTED)
    return (
        waiver is not None
        and override is not None
        and override.status is ConditionStatus.TRUE
        and override.reason == WithdrawalReason.OPERATOR_AUTHORIZED_RELEASE
        and override.observed_generation == inputs.claim.meta.generation
    )


def _covers_all_places(inputs: ProjectionInputs, result: UnitWithdrawalStatus) -> bool:
    """Only the active place's servers are probed, so during a move nothing but a waiver releases an address."""
    return not inputs.has_second_place or result.waiver is not None


FRESHNESS_CHECKS: Final[tuple[FreshnessCheck, ...]] = (
    _covers_all_places,
    _unit_is_observed,
    _item_matches,
    _claim_matches,
    _waiver_matches,
    _class_matches,
    _conditions_are_current,
    _override_matches,
)


def class_binding(zone_class: ZoneClass) -> ClassBinding:
    return ClassBinding(uid=zone_class.meta.uid, generation=zone_class.meta.generation)


def _provider_conditions(result: UnitWithdrawalStatus) -> list[Condition]:
    """Return the provider's conditions, except those for an older generation."""
    kinds = (WithdrawalCondition.WITHDRAWN, WithdrawalCondition.READY, WithdrawalCondition.OVERRIDE_ACCEPTED)
    conditions = (find_condition(result.conditions, kind) for kind in kinds)
    return [
        condition
        for condition in conditions
        if condition is not None and condition.observed_generation == result.claim_generation
    ]


def _unobserved_conditions(generation: int, message: str) -> list[Condition]:
    return [
        Condition(
            type=kind,
            status=status,
            observed_generation=generation,
            reason=WithdrawalReason.DNS_PROBE_FAILED,
            message=message,
        )
        for kind, status in (
            (WithdrawalCondition.WITHDRAWN, ConditionStatus.UNKNOWN),
            (WithdrawalCondition.READY, ConditionStatus.FALSE),
        )
    ]


def changed_withdrawals(
    inputs: ZoneInputs, inventory: WithdrawalInventory, now: str
) -> Iterator[tuple[RecordWithdrawal, ProjectedStatus]]:
    """Yield each withdrawal whose status is out of date, with its desired status."""
    unit = next((unit for unit in inputs.units if unit.spec.part == 0), None)
    items = {item.key: item for item in inventory.items or ()}
    for claim in inputs.withdrawals.claims:
        acceptance = inventory.acceptances.get(claim.key)
        if acceptance is None:
            continue
        projection_inputs = ProjectionInputs(
            claim, items.get(claim.key), unit, inputs.zone_class, inputs.move.standby is not None
        )
        status = project_withdrawal(projection_inputs, acceptance, now)
        if status != claim.status:
            yield claim, ProjectedStatus(status, provisional=_can_delay(projection_inputs, status))


def _can_delay(inputs: ProjectionInputs, status: RecordWithdrawalStatus) -> bool:
    """Return whether the write may be delayed. A Ready=True that may be wrong must be cleared at once."""
    before = inputs.claim.status
    if _verdicts(status) == _verdicts(before):
        return True  # Only the evidence or a message is new.
    if is_condition_true(before.conditions, WithdrawalCondition.READY):
        # Otherwise, each new withdrawal would clear and then restore the status of all the others.
        return _is_outdated_only_by_other_withdrawals(inputs)
    withdrawn = find_condition(status.conditions, WithdrawalCondition.WITHDRAWN)
    return withdrawn is not None and withdrawn.status is ConditionStatus.UNKNOWN


def _is_outdated_only_by_other_withdrawals(inputs: ProjectionInputs) -> bool:
    """Return whether a Ready=True result lags behind part 0 only in changes that cannot publish an address."""
    unit, item, result = inputs.unit, inputs.item, inputs.result
    if unit is None or item is None or result is None:
        return False
    is_ready = item.allowed and is_condition_true(result.conditions, WithdrawalCondition.READY)
    is_for_this_claim = all(check(inputs, result) for check in FRESHNESS_CHECKS if check is not _unit_is_observed)
    return is_ready and is_for_this_claim and _is_content_observed(unit)


def _is_content_observed(unit: ZoneUnit) -> bool:
    """Return whether the provider has reported on the current settings and records of a part."""
    if unit.deleting or unit.status.zone is None:
        return False
    if any(each.observed_generation != unit.spec.zone.observed_generation for each in unit.status.zone.conditions):
        return False
    results = {result.key: result for result in unit.status.record_sets}
    for item in unit.spec.record_sets:
        # A removed record can uncover a wildcard, and revoking a grant does not change the generation.
        is_being_removed = item.deletion_requested or not item.allowed
        if is_being_removed or item.key not in results or not results[item.key].describes(item):
            return False
    return True


def _verdicts(status: RecordWithdrawalStatus) -> set[tuple[str, ConditionStatus, str]]:
    return {(condition.type, condition.status, condition.reason) for condition in status.conditions}
