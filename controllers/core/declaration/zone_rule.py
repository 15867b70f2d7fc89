"""The rules that decide whether the core controller accepts a Zone.

The functions in `RULES` run in order, and the first failure becomes the Zone's Accepted condition. Suppose that
namespace `shop` creates a Zone whose ZoneClass `platform/public` does not exist yet. The Zone reports Accepted=Unknown
with the reason ZoneClassNotResolved. If that ZoneClass is then created but does not allow `shop`, the Zone reports
Accepted=False with the reason NotAllowedByZoneClass.
"""

from collections.abc import Callable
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
from controllers.api.group import CORE_FINALIZERS
from controllers.api.server_group import group_of_class
from controllers.api.switches import DISABLED_ANNOTATION
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_tree import explain_contradiction
from controllers.api.zone_unit import find_missing_part, part_name
from controllers.core.declaration.payload_rule import AcceptanceResult, convert_zone, evaluate_zone_payload
from controllers.core.providercontract.contract import UnresolvedVersion
from controllers.core.providercontract.field import format_errors, validate_reference
from controllers.core.state.grant import evaluate_zone_grant
from controllers.core.state.inputs import ZoneInputs, class_key_of, contracts_of
from lib.base.field import Field
from lib.kube.objects import ObjectMeta

type Rule = Callable[[Zone, ZoneInputs], ConditionResult]
_UNKNOWN_REASONS: Final = ZONE_REASONS[ConditionType.ACCEPTED, ConditionStatus.UNKNOWN]


def validate_references(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Check a Zone against its ZoneClass, its Provider, its existing ZoneUnits and other Zones."""
    if inputs.references_result is not None:
        return inputs.references_result
    return next((result for rule in RULES if not (result := rule(zone, inputs)).accepted), ACCEPTED)


def evaluate_and_convert_payload(zone: Zone, inputs: ZoneInputs) -> AcceptanceResult:
    """Validate a Zone's payload and convert it to the storage version. `validate_references` must have passed."""
    served, storage = contracts_of(inputs)
    result = evaluate_zone_payload(zone, served)
    return convert_zone(zone, inputs, served, storage) if result.accepted else result


def _check_class_ref(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    ref = Field("spec.zoneClassRef", zone.spec.zone_class_ref.dump())
    errors = list(validate_reference(ref, "a ZoneClass reference"))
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
            f"spec.provider must match the ZoneClass's provider {expected.name}/{expected.version}, got {actual.name}/{actual.version}.",
        )
    return ACCEPTED


def _check_grant(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    always_adopts = any(contract.version.zone.always_adopts for contract in contracts_of(inputs))
    labels = inputs.labels_of(zone.meta.namespace)
    return evaluate_zone_grant(zone, _class_of(inputs), labels, always_adopts=always_adopts)


def _check_zone_transfers(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Reject a secondary or catalog zone that its provider would publish as an ordinary zone."""
    if zone.spec.secondary is None and not zone.spec.catalog:
        return ACCEPTED
    for contract in contracts_of(inputs):
        if not contract.version.zone_unit.zone_transfers:
            message = f"{contract.label} supports neither spec.secondary nor spec.catalog."
            return condition_false(Reason.INVALID_PROVIDER, message)
    return ACCEPTED


def _check_reachable_from(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Reject a Zone at a cloud whose `spec.reachableFrom` is not true there. Admission does not see the ZoneClass."""
    group = group_of_class(inputs.zone_class)
    if reason := explain_contradiction(zone.spec.provider.name, zone.spec.reachable_from, group):
        return condition_false(Reason.INVALID_PROVIDER, f"Remove spec.reachableFrom: {reason}.")
    return ACCEPTED


def _check_catalog_namespace(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Reject a catalog zone that is not in the namespace of its ZoneClass.

    A catalog zone lists the zones of every namespace that uses the ZoneClass. If `shop` could create a catalog zone,
    `shop` would learn the domains of `blog`.
    """
    zone_class = _class_of(inputs)
    if zone.spec.catalog and zone.meta.namespace != zone_class.meta.namespace:
        message = f"A catalog zone must be in the namespace of its ZoneClass {zone_class.key}."
        return condition_false(Reason.NOT_ALLOWED_BY_ZONE_CLASS, message)
    return ACCEPTED


def _check_identity_ref(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Reject a Zone whose ZoneClass lacks an identity that the Provider requires, or has one that it does not use.

    Admission checks `identityRef` too, but the Provider may have changed since the ZoneClass was admitted.
    """
    zone_class, (served, _) = _class_of(inputs), contracts_of(inputs)
    identity, ref = served.version.identity, zone_class.spec.identity_ref
    if identity is None and ref is not None:
        return condition_false(
            Reason.INVALID_IDENTITY_REF,
            f'ZoneClass {zone_class.key} references identity "{ref.name}", but {served.label} does not use an identity.',
        )
    if identity is not None and ref is None:
        kind = f"{identity.resource.kind}.{identity.resource.group}"
        return condition_false(
            Reason.INVALID_IDENTITY_REF,
            f"ZoneClass {zone_class.key} has no spec.identityRef, but {served.label} requires an identity of kind {kind}.",
        )
    return ACCEPTED


def _check_class_accepted(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    zone_class = _class_of(inputs)
    condition = find_condition(zone_class.status.conditions, ConditionType.ACCEPTED)
    if condition is None or condition.observed_generation != zone_class.meta.generation:
        if inputs.provider is not None and (advice := inputs.provider.meta.annotations.get(DISABLED_ANNOTATION)):
            message = f"The provider of ZoneClass {zone_class.key} is off; {advice}."
            return condition_unknown(Reason.ZONE_CLASS_NOT_RESOLVED, message)
        return condition_unknown(
            Reason.ZONE_CLASS_NOT_RESOLVED,
            f"ZoneClass {zone_class.key} has not been reconciled yet by its controller {zone_class.spec.controller_name}.",
        )
    if condition.status is ConditionStatus.FALSE:
        return condition_false(
            Reason.ZONE_CLASS_NOT_ACCEPTED, f"ZoneClass {zone_class.key} is not accepted: {condition.reason}."
        )
    if condition.status is ConditionStatus.UNKNOWN:
        # Copy the ZoneClass's reason if a Zone may report that reason too. The Zone then shows what is missing, for
        # example an identity.
        reason = next(
            (candidate for candidate in _UNKNOWN_REASONS if candidate == condition.reason),
            Reason.ZONE_CLASS_NOT_RESOLVED,
        )
        return condition_unknown(reason, f"Waiting for ZoneClass {zone_class.key} to be accepted: {condition.reason}.")
    return ACCEPTED


def has_only_foreign_finalizers(meta: ObjectMeta) -> bool:
    """Return whether a terminating object has finalizers left, but not the core finalizer."""
    return meta.deleting and bool(meta.finalizers) and CORE_FINALIZERS.isdisjoint(meta.finalizers)


def describe_finalizers(meta: ObjectMeta) -> str:
    return f"deletion is blocked by finalizers: {', '.join(meta.finalizers)}"


def deletion_blocked_reason(inputs: ZoneInputs) -> str:
    """Explain why a Zone's deletion is stuck and how to fix it. Return "" if it is not stuck.

    For example, the ZoneClass may have been recreated with another provider or with a controller that is not
    running.
    """
    if inputs.zone is not None and not inputs.units and has_only_foreign_finalizers(inputs.zone.meta):
        return f"Cleanup is complete; {describe_finalizers(inputs.zone.meta)}."
    if inputs.units and all(has_only_foreign_finalizers(unit.meta) for unit in inputs.units):
        first = inputs.units[0]
        return f"Only ZoneUnit {first.key} remains; {describe_finalizers(first.meta)}."
    zone_class = inputs.zone_class
    if zone_class is None or not inputs.units:
        return ""
    if inputs.units[0].spec.zone.find_class_mismatch(zone_class) is not None:
        # The ZoneClass was recreated with other settings. The provider controller that the ZoneUnit names still deletes
        # the zone, as if the ZoneClass were missing, so the deletion is not stuck.
        return ""
    provider, controller = inputs.units[0].spec.provider.name, zone_class.spec.controller_name
    condition = find_condition(zone_class.status.conditions, ConditionType.ACCEPTED)
    if zone_class.spec.provider.name != provider:
        expected = zone_class.spec.provider.name
        return f"ZoneClass {zone_class.key} uses {expected}, but the zone was created by {provider}. Recreate the class with that provider."
    if condition is None or condition.observed_generation != zone_class.meta.generation:
        message = f"ZoneClass {zone_class.key} has not been reconciled by its controller {controller}"
    elif condition.reason == Reason.INVALID_PROVIDER:
        message = f"ZoneClass {zone_class.key} is not accepted by {controller}: {condition.reason}"
    else:
        return ""
    return (
        f"{message}. If that controller does not manage {provider}, recreate the class with the correct controllerName."
    )


def check_zone_unit_binding(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Reject a Zone whose existing ZoneUnit belongs to another domain, Provider or ZoneClass."""
    wanted = (zone.spec.domain_name, zone.spec.provider.name, class_key_of(zone))
    checked_zone = checked_provider = None
    for unit in inputs.units:
        spec = unit.spec
        if spec.zone is checked_zone and spec.provider is checked_provider:
            continue  # This part shares its `zone` and `provider` objects with the part that was just checked.
        checked_zone, checked_provider = spec.zone, spec.provider
        bound = (spec.zone.domain_name, spec.provider.name, spec.zone.zone_class_ref.key)
        if bound == wanted:
            continue
        for description, expected, actual in zip(("domain", "Provider", "ZoneClass"), bound, wanted, strict=True):
            if expected != actual:
                return condition_false(
                    Reason.MANAGED_RESOURCE_MISMATCH,
                    f"ZoneUnit {unit.key} belongs to {description} {expected}; it must be cleaned up before {actual} can use it.",
                )
    return ACCEPTED


def _check_group_recorded(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Reject a hosted zone whose ZoneUnit does not say which server group serves the zone.

    The Go dns-api wrote such ZoneUnits. The hosted provider leaves the published snapshot of such a zone unchanged.
    """
    if not inputs.units or not inputs.units[0].spec.has_unknown_group:
        return ACCEPTED
    return condition_false(
        Reason.MANAGED_RESOURCE_MISMATCH,
        f"ZoneUnit {inputs.units[0].key} was written by the Go dns-api, and records no server "
        f"group. Copy the controllerName and any serverGroup of ZoneClass {class_key_of(zone)} to the ZoneUnit's "
        "spec.zone, or delete this Zone and then the ZoneUnit.",
    )


def _check_recreated_objects(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Reject a Zone if an immutable setting of the Zone or its ZoneClass differs from what the ZoneUnit has stored.

    Admission forbids an edit of such a setting, but a user can delete the object and create it again with another
    value. Deleting the rejected Zone still deletes the ZoneUnits, which is not so if `check_zone_unit_binding` fails.
    """
    if not inputs.units:
        return ACCEPTED
    stored, zone_class = inputs.units[0].spec.zone, _class_of(inputs)
    if (setting := stored.find_class_mismatch(zone_class)) is not None:
        return condition_false(
            Reason.MANAGED_RESOURCE_MISMATCH,
            f"The zone was created with {setting}, and stays where it is. "
            f"Create ZoneClass {zone_class.key} again with {setting}, or delete this Zone.",
        )
    # A user can convert a secondary zone to a primary by removing `spec.secondary`, and then add the field again with
    # `forceConversion`. A forced conversion transfers nothing, so that edit does not count as becoming a secondary
    # zone.
    transfers = zone.spec.secondary is not None and not zone.spec.secondary.force_conversion
    becomes_secondary = transfers and stored.secondary is None
    if becomes_secondary or bool(zone.spec.catalog) != bool(stored.catalog):
        field = "spec.secondary" if becomes_secondary else "spec.catalog"
        return condition_false(
            Reason.MANAGED_RESOURCE_MISMATCH,
            f"The zone was created with another {field}. Delete this Zone and its records before you change that.",
        )
    return ACCEPTED


def _check_parts_complete(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    missing = find_missing_part(inputs.units)
    if missing is None:
        return ACCEPTED
    return condition_unknown(
        Reason.OWNER_STATE_NOT_RESOLVED,
        f"ZoneUnit {inputs.key.namespace}/{part_name(inputs.units[0].spec.zone.place_key.name, missing)} is missing, "
        "so record ownership cannot be determined.",
    )


def _check_authority(zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    return inputs.authority.result


def _class_of(inputs: ZoneInputs) -> ZoneClass:
    assert inputs.zone_class is not None, "_check_class_exists must run first"
    return inputs.zone_class


RULES: Final[tuple[Rule, ...]] = (
    _check_class_ref,
    _check_provider_version,
    _check_class_exists,
    _check_provider_matches,
    _check_grant,
    _check_zone_transfers,
    _check_reachable_from,
    _check_catalog_namespace,
    _check_identity_ref,
    _check_class_accepted,
    check_zone_unit_binding,
    _check_group_recorded,
    _check_recreated_objects,
    _check_parts_complete,
    _check_authority,
)
