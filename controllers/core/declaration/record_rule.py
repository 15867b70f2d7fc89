"""The rules that decide whether one RecordSet is valid and allowed, without comparing it with other RecordSets.

The functions in `RULES` run in order, and the first failure becomes the RecordSet's Accepted condition. Suppose that
namespace `blog` creates `www A` in a Zone of namespace `platform`, and no grant gives `www` to `blog`. The RecordSet
reports Accepted=False with the reason NotAllowedByZone, and its record data is not validated. Conflicts between
RecordSets are resolved later, in `owner` and `hostname`.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, Final

from controllers.api.adoption import generated_adoption
from controllers.api.condition import (
    ACCEPTED,
    RECORD_SET_REASONS,
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
)
from controllers.api.derived import AUTOMATIC_ANNOTATION, CHILD_DS, DELEGATION, INCLUDED, derivation_of
from controllers.api.record_set import RecordSet
from controllers.api.transfer_limit import find_transfer_problem
from controllers.api.translation import translate_exactly
from controllers.api.zone import Zone
from controllers.api.zone_unit import PART_NAME, UnitRecordSet
from controllers.core.declaration.eviction import EVICTED, is_claim_evicted
from controllers.core.declaration.payload_rule import AcceptanceResult, convert_record_set, evaluate_record_set_payload
from controllers.core.providercontract.field import format_errors, validate_reference
from controllers.core.state.grant import evaluate_grants, evaluate_record_set_grant, find_held_cut, may_adopt
from controllers.core.state.inputs import ZoneInputs, class_key_of, contracts_of
from controllers.core.state.name_servers import find_name_server, name_server_names
from lib.base.field import Field, require_string
from lib.zonemodel.hostname import hostnames_of
from lib.zonemodel.name import Fqdn, OwnerName, validate_name_length
from lib.zonemodel.records import EXPECTED_OWNER, RecordType, validate_owner_field

type Rule = Callable[[RecordSet, Zone, ZoneInputs], ConditionResult]
_UNKNOWN_REASONS: Final = RECORD_SET_REASONS[ConditionType.ACCEPTED, ConditionStatus.UNKNOWN]


def evaluate_record_set(claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> AcceptanceResult:
    """Return the first rule that a RecordSet fails. If none fails, convert its payloads to the storage version.

    The Zone must be accepted.
    """
    declared, claim = claim, in_terms_of(zone, claim)
    for rule in RULES:
        if not (result := rule(claim, zone, inputs)).accepted:
            return result
    if not (result := _check_standby(declared, inputs)).accepted:
        return result
    adoption = _find_adoption(claim, zone, inputs)
    if adoption != claim.spec.adoption:
        claim = replace(claim, spec=claim.spec.model_copy(update={"adoption": adoption}))
    return convert_record_set(claim, zone, inputs, *contracts_of(inputs))


def _find_adoption(claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> dict[str, Any] | None:
    """Return the `adoption` value for a RecordSet's item, or None if the item must not adopt existing records.

    A derived record without `spec.adoption` adopts if the Zone has the adoption annotation. If no grant allows the
    adoption, the item gets none, and a RecordSet that sets `spec.adoption` gets a warning. The RecordSet is not
    rejected, because the provider may have no records to adopt.
    """
    adoption = claim.spec.adoption
    # A stand-in for `shop` would overwrite a hand-made record there, and delete it together with the challenge.
    if adoption is None and derivation_of(claim) is not None and AUTOMATIC_ANNOTATION not in claim.meta.annotations:
        adoption = generated_adoption(zone, contracts_of(inputs)[0].version)
    if adoption is None or may_adopt(claim, zone, inputs.labels_of(claim.meta.namespace)):
        return adoption
    return adoption if _is_granted_delegation(claim, [zone], inputs) else None


def with_adoption_right(item: UnitRecordSet, claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> UnitRecordSet:
    """Return `item` with `mayAdopt` set according to the current grants, or the same object if nothing changes."""
    right = (item.allowed and _tenant_may_adopt(claim, zone, inputs)) or None
    return item if item.may_adopt == right else item.model_copy(update={"may_adopt": right})


def _tenant_may_adopt(claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> bool:
    """Return whether the Zone lets a RecordSet's tenant adopt existing records of that name and type.

    The result is False for the Zone's own namespace, which may always adopt and so needs no `mayAdopt` on its items.
    """
    tenant = inputs.tenant_of(claim)
    labels = inputs.labels_of(tenant)
    if tenant == zone.meta.namespace or labels is None:
        return False
    if _is_granted_delegation(claim, [zone], inputs) or zone.spec.is_takeover(tenant, claim.spec.name, claim.spec.type):
        return True
    # Suppose that the RecordSet for an Ingress of `shop` is generated in the shared namespace `dns`. Both namespaces
    # need the right to adopt. Otherwise, a grant for `dns` would let every tenant adopt the name.
    if not may_adopt(claim, zone, inputs.labels_of(claim.meta.namespace)):
        return False
    zones = [zone]
    if inputs.include.zone is not None and derivation_of(claim) is INCLUDED:
        zones.append(inputs.include.zone)
    return any(evaluate_grants(each, labels, claim.spec.name, claim.spec.type, adopts=True).accepted for each in zones)


def in_terms_of(zone: Zone, claim: RecordSet) -> RecordSet:
    """Return a RecordSet whose spec is translated for the Zone's current provider.

    After a zone has moved from Cloudflare to Route 53, a RecordSet may still name Cloudflare in `spec.provider`. A
    RecordSet that needs no translation, or that has no exact translation, is returned unchanged.
    """
    provider = claim.spec.provider
    if provider == zone.spec.provider or not zone.spec.accepts_provider(provider):
        return claim
    return replace(claim, spec=translate_exactly(claim.spec, zone.spec.provider) or claim.spec)


def evaluate_at_place(claim: RecordSet, tenant: str, place: ZoneInputs) -> ConditionResult:
    """Check whether the provider and ZoneClass of one place of a moving zone could publish a RecordSet.

    The Provider versions of `place` must be resolved.
    """
    zone = place.zone
    assert zone is not None, "only a Zone has places"
    claim = in_terms_of(zone, claim)
    for rule in (_check_provider_matches, _check_provider_support, _check_payload, _check_transferable):
        if not (result := rule(claim, zone, place)).accepted:
            return result
    if tenant == zone.meta.namespace:
        return ACCEPTED
    name, kind = claim.spec.name, claim.spec.type
    new_servers = set(name_server_names(zone, place.zone_class)).difference(name_server_names(zone, None))
    if (server := find_name_server(new_servers, name, kind, hostnames_of(name, kind))) is not None:
        return condition_false(Reason.NOT_ALLOWED_BY_ZONE, f"{server} is a name server there. Use another name.")
    return ACCEPTED


def _check_standby(claim: RecordSet, inputs: ZoneInputs) -> ConditionResult:
    """Reject a RecordSet of a moving zone if the standby provider could not publish the records.

    During a move from Cloudflare to Route 53, resolvers may ask either provider. A proxied record would resolve at
    Cloudflare and be missing at Route 53.
    """
    standby = inputs.move.standby
    if standby is None or standby.zone is None or not standby.versions.are_resolved:
        return ACCEPTED
    if standby.units[0].deleting:
        return ACCEPTED
    result = evaluate_at_place(claim, inputs.tenant_of(claim), standby)
    if result.accepted:
        return result
    problem = f"The zone is moving, and ZoneClass {class_key_of(standby.zone)} cannot publish the records."
    return condition_false(Reason.INVALID_PROVIDER_PAYLOAD, f"{problem} {result.message}")


def evaluate_zone_ref(claim: RecordSet) -> ConditionResult:
    """Reject a `zoneRef` that can never refer to a Zone."""
    ref = claim.spec.zone_ref
    errors = list(validate_reference(Field("spec.zoneRef", ref.dump()), "a Zone reference"))
    if errors:
        return condition_false(Reason.INVALID_ZONE_REF, f"{format_errors(errors)}.")
    if PART_NAME.fullmatch(ref.name):
        return condition_false(
            Reason.INVALID_ZONE_REF,
            f'spec.zoneRef.name: must not end in .part-<digits> or .place-<digits>, which are reserved for ZoneUnits; got "{ref.name}".',
        )
    return ACCEPTED


def inherit_zone_result(zone_result: ConditionResult) -> ConditionResult:
    """Return the Accepted result of a RecordSet whose Zone is rejected or pending."""
    if zone_result.status is ConditionStatus.FALSE:
        return condition_false(Reason.ZONE_NOT_ACCEPTED, f"The Zone is not accepted: {zone_result.reason}.")
    reason = zone_result.reason if zone_result.reason in _UNKNOWN_REASONS else Reason.ZONE_NOT_RESOLVED
    return condition_unknown(reason, f"Waiting for the Zone to be accepted: {zone_result.reason}.")


def _check_eviction(claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    return EVICTED if is_claim_evicted(claim, zone, inputs.include.zone) else ACCEPTED


def _check_provider_matches(claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    expected, actual = zone.spec.provider, claim.spec.provider
    if actual == expected:
        return ACCEPTED
    # The RecordSet names another provider of the zone's move, and its spec has no translation for this provider.
    if zone.spec.accepts_provider(actual):
        features = ", ".join(f"spec.options.{name}" for name in claim.spec.options or ()) or "a CNAME at the apex"
        message = f"{expected.name} has no equivalent of {features} of {actual.name}. Use plain records instead."
        return condition_false(Reason.PROVIDER_MISMATCH, message)
    return condition_false(
        Reason.PROVIDER_MISMATCH,
        f"spec.provider must match the Zone's provider {expected.name}/{expected.version}, got {actual.name}/{actual.version}.",
    )


def _check_provider_support(claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    for contract in contracts_of(inputs):
        errors = list(contract.validate_rdata(claim.spec.type, Field("spec.rdata", claim.spec.rdata)))
        errors += contract.validate_name(Field("spec.name", claim.spec.name))
        if errors:
            return condition_false(Reason.INVALID_PROVIDER, f"{format_errors(errors)}.")
        declared = contract.version.record_set
        if not declared.supports(claim.spec.type):
            return condition_false(
                Reason.INVALID_PROVIDER,
                f'spec.type: must be a type that {contract.label} supports ({declared.type_names}), got "{claim.spec.type}".',
            )
    return ACCEPTED


def _check_name(claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Reject invalid names that bypassed admission."""
    name = Field("spec.name", claim.spec.name)
    if errors := [*require_string(name, EXPECTED_OWNER), *validate_owner_field(name)]:
        return condition_false(Reason.INVALID_ZONE_REF, f"{format_errors(errors)}.")
    error = validate_name_length(OwnerName(claim.spec.name), Fqdn(zone.spec.domain_name))
    return (
        ACCEPTED
        if error is None
        else condition_false(Reason.INVALID_ZONE_REF, f"spec.name is too long for this Zone: {error}.")
    )


def _check_grant(claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    result = evaluate_record_set_grant(claim, zone, inputs.labels_of(claim.meta.namespace))
    # Suppose that the Zone `internal` includes the Zone `public`, and `public` grants `eu NS` to `shop`. That grant
    # also allows the generated delegation in `internal` to the child Zone `eu` of `shop`.
    if result.accepted or _is_granted_delegation(claim, [zone, inputs.include.zone], inputs):
        return ACCEPTED
    return result


def _is_granted_delegation(claim: RecordSet, zones: Sequence[Zone | None], inputs: ZoneInputs) -> bool:
    """Return whether a RecordSet is a generated NS, glue or DS record for a child Zone that has a grant of type NS.

    If one of the `zones` grants `eu NS` to `shop`, the generated glue and DS records for the child Zone `eu` of `shop`
    need no grant of their own.
    """
    namespace = claim.meta.namespace
    labels = inputs.labels_of(namespace)
    if labels is None or derivation_of(claim) not in (DELEGATION, CHILD_DS):
        return False
    cut = find_held_cut(inputs.authority.children, namespace, claim.spec.name, claim.spec.type)
    if cut is None:
        return False
    return any(evaluate_grants(zone, labels, cut, RecordType.NS).accepted for zone in zones if zone is not None)


def _check_payload(claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    return evaluate_record_set_payload(claim, contracts_of(inputs)[0])


def _check_transferable(claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> ConditionResult:
    """Reject a tenant's record set that could stop zone transfers.

    For example, 101 addresses at one name of `shop` make a BIND secondary with default settings reject the whole zone.
    The Zone's owner knows how the secondaries are configured, and is exempt.
    """
    if inputs.tenant_of(claim) == zone.meta.namespace:
        return ACCEPTED
    spec = claim.spec
    problem = find_transfer_problem(zone.spec.provider.name, spec.type, spec, spec.options)
    if problem is None:
        return ACCEPTED
    return condition_false(
        Reason.NOT_ALLOWED_BY_ZONE,
        f"The record set {problem.clause}. {problem.tenant_fix}, or ask the Zone's owner to publish it.",
    )


RULES: Final[tuple[Rule, ...]] = (
    _check_eviction,
    _check_provider_matches,
    _check_provider_support,
    _check_name,
    _check_grant,
    _check_payload,
    _check_transferable,
)
