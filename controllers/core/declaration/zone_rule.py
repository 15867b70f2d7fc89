"""Whether a Zone can be composed: its class, its provider and the ledger that is already there.

Each rule looks at one thing and either objects or passes; the first objection is the verdict.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from controllers.api.condition import (
    ACCEPTED,
    ZONE_REASONS,
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
    find_condition,
)
from controllers.api.group import CORE_FINALIZER
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import ZoneUnit, part_name
from controllers.core.declaration.grant import evaluate_zone_grant
from controllers.core.declaration.payload_rule import AcceptanceResult, convert_zone, evaluate_zone_payload
from controllers.core.providercontract.contract import UnresolvedVersion
from controllers.core.providercontract.field import format_errors, validate_reference
from controllers.core.zoneunit.inputs import ZoneInputs, class_key_of, contracts_of
from kube.objects import ObjectMeta
from zonemodel.field import Field

Rule = Callable[[Zone, ZoneInputs], ConditionResult]
_UNKNOWN_REASONS: Final = ZONE_REASONS[ConditionType.ACCEPTED, ConditionStatus.UNKNOWN]


def validate_references(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Return the first rule's objection, or acceptance when none objects; the Zone's own payload is left aside."""
    return next((result for rule in RULES if not (result := rule(zone, inputs)).accepted), ACCEPTED)


def evaluate_and_convert_payload(zone: Zone, inputs: ZoneInputs) -> AcceptanceResult:
    """Return what stands against the Zone's payload, or what is known of it; the surroundings are accepted."""
    served, storage = contracts_of(inputs)
    result = evaluate_zone_payload(zone, served)
    return convert_zone(zone, inputs, served, storage) if result.accepted else result


def _check_class_ref(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    ref = Field("spec.zoneClassRef", zone.spec.zone_class_ref.dump())
    errors = list(validate_reference(ref, "the ZoneClass of the zone"))
    return condition_false(Reason.INVALID_ZONE_CLASS_REF, f"{format_errors(errors)}.") if errors else ACCEPTED


def _check_provider_version(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    served, storage = inputs.versions.served, inputs.versions.storage
    if isinstance(served, UnresolvedVersion):
        return condition_false(Reason.INVALID_PROVIDER, f"{served.message}.")
    if isinstance(storage, UnresolvedVersion):
        return condition_unknown(Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED, f"{storage.message}.")
    return ACCEPTED


def _check_class_exists(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    if inputs.zone_class is None:
        return condition_unknown(Reason.ZONE_CLASS_NOT_RESOLVED, f"ZoneClass {class_key_of(zone)} does not exist yet.")
    return ACCEPTED


def _check_provider_matches(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    zone_class = _class_of(inputs)
    if zone.spec.provider != zone_class.spec.provider:
        expected, actual = zone_class.spec.provider, zone.spec.provider
        return condition_false(
            Reason.PROVIDER_MISMATCH,
            f"spec.provider is {actual.name}/{actual.version}, the ZoneClass has {expected.name}/{expected.version}.",
        )
    return ACCEPTED


def _check_grant(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    return evaluate_zone_grant(zone, _class_of(inputs), inputs.labels_of(zone.meta.namespace))


def _check_identity_ref(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """The Provider may have changed since the class was admitted."""
    zone_class, (served, _) = _class_of(inputs), contracts_of(inputs)
    identity, ref = served.version.identity, zone_class.spec.identity_ref
    if identity is None and ref is not None:
        return condition_false(
            Reason.INVALID_IDENTITY_REF,
            f'ZoneClass {zone_class.key} names the identity "{ref.name}", but {served.label} needs none.',
        )
    if identity is not None and ref is None:
        kind = f"{identity.resource.kind}.{identity.resource.group}"
        return condition_false(
            Reason.INVALID_IDENTITY_REF,
            f"ZoneClass {zone_class.key} names no identity, but {served.label} needs one of kind {kind}.",
        )
    return ACCEPTED


def _check_class_accepted(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    zone_class = _class_of(inputs)
    condition = find_condition(zone_class.status.conditions, ConditionType.ACCEPTED)
    if condition is None or condition.observed_generation != zone_class.meta.generation:
        return condition_unknown(
            Reason.ZONE_CLASS_NOT_RESOLVED,
            f"ZoneClass {zone_class.key} has not been judged yet by its controller {zone_class.spec.controller_name}.",
        )
    if condition.status is ConditionStatus.FALSE:
        return condition_false(
            Reason.ZONE_CLASS_NOT_ACCEPTED, f"ZoneClass {zone_class.key} is not accepted: {condition.reason}."
        )
    if condition.status is ConditionStatus.UNKNOWN:
        # What the class waits for, the Zone waits for, too: an identity, say, that a person has to make.
        reason = next(
            (_unknown_reason for _unknown_reason in _UNKNOWN_REASONS if _unknown_reason == condition.reason),
            Reason.ZONE_CLASS_NOT_RESOLVED,
        )
        return condition_unknown(reason, f"ZoneClass {zone_class.key} is not decided yet: {condition.reason}.")
    return ACCEPTED


def has_only_foreign_finalizers(meta: ObjectMeta) -> bool:
    """Say whether an object that is being deleted was let go by core and is kept by finalizers of others."""
    return meta.deleting and bool(meta.finalizers) and CORE_FINALIZER not in meta.finalizers


def describe_finalizers(meta: ObjectMeta) -> str:
    """Say what keeps such an object."""
    return f"the object is kept by {', '.join(meta.finalizers)}"


def deletion_blocked_reason(inputs: ZoneInputs) -> str:
    """Return why a deleted Zone does not go on though nothing of the product's is under way, and what a person can do; mostly empty.

    A class may have been deleted and made again for another provider, or with the name of a controller that nobody runs.
    """
    if inputs.zone is not None and not inputs.units and has_only_foreign_finalizers(inputs.zone.meta):
        return f"Nothing of it is left; {describe_finalizers(inputs.zone.meta)}."
    if inputs.units and all(has_only_foreign_finalizers(unit.meta) for unit in inputs.units):
        first = inputs.units[0]
        return f"Nothing of it is left but ZoneUnit {first.key}; {describe_finalizers(first.meta)}."
    zone_class = inputs.zone_class
    if zone_class is None or not inputs.units:
        return ""
    provider, controller = inputs.units[0].spec.provider.name, zone_class.spec.controller_name
    condition = find_condition(zone_class.status.conditions, ConditionType.ACCEPTED)
    if zone_class.spec.provider.name != provider:
        expected = zone_class.spec.provider.name
        return f"ZoneClass {zone_class.key} is for {expected}: delete it and create it again for {provider}, which made the ledger."
    if condition is None or condition.observed_generation != zone_class.meta.generation:
        message = f"Nobody has judged ZoneClass {zone_class.key}, whose controllerName is {controller}"
    elif condition.reason == Reason.INVALID_PROVIDER:
        message = f"ZoneClass {zone_class.key} is not accepted by {controller}: {condition.reason}"
    else:
        return ""
    return (
        f"{message}. Unless that controller serves {provider}, delete the class and create it with the one that does."
    )


def check_zone_unit_binding(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Object to a ledger of another domain, provider or class: what they have made is never taken over, nor cleaned up in passing."""
    for unit in inputs.units:
        existing, zone_class = unit.spec.zone, class_key_of(zone)
        for description, expected, actual in (
            ("domain", existing.domain_name, zone.spec.domain_name),
            ("Provider", unit.spec.provider.name, zone.spec.provider.name),
            ("ZoneClass", str(existing.zone_class_ref.key), str(zone_class)),
        ):
            if expected != actual:
                return condition_false(
                    Reason.MANAGED_RESOURCE_MISMATCH,
                    f"ZoneUnit {unit.key} belongs to {description} {expected}; it must be cleaned up before {actual} can use it.",
                )
    return ACCEPTED


def _check_parts_complete(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    missing = find_missing_part(inputs.units)
    if missing is None:
        return ACCEPTED
    return condition_unknown(
        Reason.OWNER_STATE_NOT_RESOLVED,
        f"ZoneUnit {inputs.key.namespace}/{part_name(inputs.key.name, missing)}, which belongs to the ledger, is not there; "
        "what it owns is not known.",
    )


def _check_authority(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    return inputs.authority.result


def find_missing_part(units: Sequence[ZoneUnit]) -> int | None:
    """Return the number of a part that the ledger must have and that is not there; without any unit there is no ledger yet."""
    existing = {unit.spec.part for unit in units}
    desired = {0, *(part for unit in units for part in unit.spec.parts)} if units else set()
    return min(desired - existing, default=None)


def _class_of(inputs: ZoneInputs) -> ZoneClass:
    assert inputs.zone_class is not None, "ruled out by _class_exists, which stands before"
    return inputs.zone_class


RULES: Final[tuple[Rule, ...]] = (
    _check_class_ref,
    _check_provider_version,
    _check_class_exists,
    _check_provider_matches,
    _check_grant,
    _check_identity_ref,
    _check_class_accepted,
    check_zone_unit_binding,
    _check_parts_complete,
    _check_authority,
)
