"""Validation of a Zone or RecordSet against its Provider version, and conversion of payloads to the storage version.

This repeats the admission checks, because admission can be bypassed and a Provider can change later. Suppose that a
RecordSet has `options` for version `v1` of a Provider whose storage version is `v2`. The options are validated against
the schema of `v1`, and then converted to `v2` for the ZoneUnit.

The functions do no I/O. If a conversion needs a webhook, they return a request for that call, and a later reconcile
receives the result.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.providercontract.compiler import ClaimKind, claim_variables
from controllers.core.providercontract.contract import Contract
from controllers.core.providercontract.conversion import (
    ConversionFailed,
    ConversionKey,
    ConversionOutcome,
    ConversionRequest,
    ConversionUnavailable,
    Converted,
    get_validated_result,
    plan_conversion,
)
from controllers.core.providercontract.field import format_errors
from controllers.core.state.inputs import ZoneInputs
from lib.base.field import Field, FieldError, FieldErrorType, describe_value
from lib.zonemodel.name import APEX
from lib.zonemodel.records import RecordType, body_field, encode_bodies, present_body_fields, validate_body
from lib.zonemodel.records.model import CoreValidation, ToggleState

_BODY_TOGGLES: Final[Mapping[RecordType, str]] = {
    RecordType.A: "require-a-addresses",
    RecordType.AAAA: "require-aaaa-addresses",
    RecordType.TXT: "require-txt-values",
}
"""By record type, the core validation that requires record data, such as the addresses of an A record.

A Provider disables that validation to make the data optional, for example for an alias.
"""


@dataclass(slots=True)
class _PayloadEvaluation:
    """The validation errors of one Zone or RecordSet, and the core validations that the Provider disables for it."""

    errors: list[FieldError] = field(default_factory=list)
    disabled: set[str] = field(default_factory=set)


def evaluate_zone_payload(zone: Zone, contract: Contract) -> ConditionResult:
    """Validate a Zone against the Provider's adoption schema and CEL rules."""
    return _result_from_errors(_evaluate_payloads(ClaimKind.ZONE, zone, contract).errors)


def evaluate_record_set_payload(claim: RecordSet, contract: Contract) -> ConditionResult:
    """Validate a RecordSet's records, and apply the Provider's schemas and CEL rules."""
    findings = _evaluate_payloads(ClaimKind.RECORD_SET, claim, contract)
    return _result_from_errors([*findings.errors, *_validate_records(claim, findings.disabled)])


def payloads_of(target: ClaimKind, claim: Zone | RecordSet) -> dict[str, Any]:
    """Return a claim's provider-specific fields by name. Unset fields are None."""
    return {name: getattr(claim.spec, name) for name in target.payloads}


def _evaluate_payloads(target: ClaimKind, claim: Zone | RecordSet, contract: Contract) -> _PayloadEvaluation:
    spec = Field("spec", payloads_of(target, claim))
    result = _PayloadEvaluation(
        [error for name in target.payloads for error in contract.validate_payload(target, name, spec)]
    )
    rule_set = contract.rule_set(target)
    if rule_set is None:
        return result
    meta = claim.meta
    metadata = {"name": meta.name, "namespace": meta.namespace, "labels": dict(meta.labels)}
    values = rule_set.bind(claim_variables({"metadata": metadata, "spec": claim.spec.dump()}))
    if isinstance(values, FieldError):
        result.errors.append(values)
        return result
    result.disabled.update(name for name, disabled in rule_set.evaluate_toggles(values) if disabled is True)
    evaluation = rule_set.evaluate(values)
    result.errors += evaluation.errors
    # A CEL rule that cannot be evaluated usually fails on a field that already has an error. Report such failures only
    # if there is no other error.
    if not result.errors:
        result.errors += evaluation.failures
    return result


def _validate_records(claim: RecordSet, disabled: set[str]) -> Iterator[FieldError]:
    """Apply the core validations, except the `disabled` ones, to a RecordSet's TTL, name and body."""
    spec = claim.spec
    body = body_field(spec.type, spec)
    is_body_required = _BODY_TOGGLES.get(spec.type) not in disabled

    # The parser has left the invalid values out of the spec. Report each such field as invalid here, and remember the
    # field so that the checks below do not also report it as missing.
    dropped = set()
    for invalid in spec.invalid_fields:
        if invalid.field == body and not is_body_required:
            continue  # The Provider lets this RecordSet omit its record data, for example because it is an alias.
        dropped.add(invalid.field)
        yield FieldError(f"spec.{invalid.path}", describe_value(invalid.value), f"a valid value ({invalid.message})")

    if spec.ttl is None and "require-ttl" not in disabled and "ttl" not in dropped:
        yield Field("spec.ttl", None).error("a TTL in seconds", FieldErrorType.REQUIRED)
    if spec.type is RecordType.CNAME and spec.name == APEX and "forbid-cname-apex" not in disabled:
        yield FieldError("spec.name", f'"{APEX}"', "a name below the apex for a CNAME (RFC 1034 section 3.6.2)")

    has_body = getattr(spec, body) is not None
    if has_body or not is_body_required:
        yield from _validate_body(claim, body, disabled)
    elif body not in dropped:
        yield Field(f"spec.{body}", None).error(f"{spec.type} record data", FieldErrorType.REQUIRED)


def _validate_body(claim: RecordSet, body: str, disabled: set[str]) -> list[FieldError]:
    """Validate the record data in the spec field that `body` names. The field may be unset.

    If invalid data reached the ZoneUnit, admission would reject the whole write, including other RecordSets' items.
    """
    requires_printable_txt = disabled.isdisjoint({"require-txt-values", "forbid-txt-non-printable-ascii"})

    def state_of(validation: CoreValidation) -> ToggleState:
        if validation is CoreValidation.FORBID_TXT_NON_PRINTABLE_ASCII and requires_printable_txt:
            return ToggleState.ON
        return ToggleState.UNKNOWN  # The caller has already run the other validations that a Provider can disable.

    errors = list(validate_body(Field("spec", _dump_records(claim)), state_of))
    if errors or getattr(claim.spec, body) is None:
        return errors
    try:
        encode_bodies(claim.spec)
    except ValueError as error:
        found = f"values that cannot be encoded: {error}"
        return [FieldError(f"spec.{body}", found, f"valid {claim.spec.type} record data")]
    return []


def _dump_records(claim: RecordSet) -> dict[str, Any]:
    fields = {"type", "name", *present_body_fields(claim.spec)}
    return claim.spec.model_dump(mode="json", by_alias=True, exclude_none=True, include=fields)


def _result_from_errors(errors: list[FieldError]) -> ConditionResult:
    if not errors:
        return ACCEPTED
    unknown = any(error.reason is FieldErrorType.INVALID_PROVIDER for error in errors)
    return condition_false(
        Reason.INVALID_PROVIDER if unknown else Reason.INVALID_PROVIDER_PAYLOAD, f"{format_errors(errors)}."
    )


type AcceptanceResult = ConditionResult | Converted | ConversionRequest
"""A rejection, the converted payloads, or a request for a conversion webhook."""


def convert_zone(zone: Zone, inputs: ZoneInputs, served: Contract, storage: Contract) -> AcceptanceResult:
    """Convert a Zone's payloads to the storage version."""
    context = {"zone": _zone_context(zone)}
    return _convert(
        ClaimKind.ZONE,
        payloads_of(ClaimKind.ZONE, zone),
        served,
        storage,
        _claim_conversion_key(zone, inputs.provider),
        context,
    )


def convert_record_set(
    claim: RecordSet, zone: Zone, inputs: ZoneInputs, served: Contract, storage: Contract
) -> AcceptanceResult:
    """Convert a RecordSet's payloads to the storage version."""
    payloads = payloads_of(ClaimKind.RECORD_SET, claim)
    context = _record_set_context(zone, claim.meta.namespace, claim.meta.name, claim.spec.name, claim.spec.type)
    return _convert(
        ClaimKind.RECORD_SET, payloads, served, storage, _claim_conversion_key(claim, inputs.provider), context
    )


def convert_item(
    item: UnitRecordSet, zone: Zone, inputs: ZoneInputs, previous: Contract, storage: Contract
) -> AcceptanceResult:
    """Convert a ZoneUnit item's payloads from the `previous` storage version to the current one."""
    payloads = {"options": item.options, "adoption": item.adoption}
    context = _record_set_context(zone, item.record_set_namespace, item.record_set_name, item.name, item.type)
    # Do not use the RecordSet's key for the conversion result. The RecordSet may have been edited or deleted since the
    # item was stored, so the payloads can differ.
    key = _conversion_key(f"zoneunit/{item.key}", item.observed_generation, inputs.provider)
    return _convert(ClaimKind.RECORD_SET, payloads, previous, storage, key, context)


def resolve_conversion(
    acceptance: AcceptanceResult, conversion_results: Mapping[ConversionKey, ConversionOutcome], storage: Contract
) -> ConditionResult | Converted:
    """Replace a conversion request with its result, or with an Unknown condition while it is pending."""
    if not isinstance(acceptance, ConversionRequest):
        return acceptance
    outcome = get_validated_result(acceptance, conversion_results, storage)
    versions = f"from {acceptance.from_version} to {acceptance.to_version}"
    match outcome:
        case None:
            return condition_unknown(Reason.RECONCILING, f"Waiting for {acceptance.description}.")
        case ConversionUnavailable():
            message = f"The conversion {versions} is not available: {outcome.message}."
            return condition_unknown(Reason.PROVIDER_CONVERSION_UNAVAILABLE, message)
        case ConversionFailed():
            return _conversion_failed(outcome, versions)
    return outcome


def _convert(
    target: ClaimKind,
    payloads: Mapping[str, Any],
    served: Contract,
    storage: Contract,
    key: ConversionKey,
    context: Mapping[str, Mapping[str, str]],
) -> AcceptanceResult:
    plan = plan_conversion(target, payloads, served, storage)
    if isinstance(plan, Converted):
        return plan
    if isinstance(plan, ConversionFailed):
        return _conversion_failed(plan, f"from {served.version.name} to {storage.version.name}")
    return ConversionRequest(
        key=key,
        webhook=plan,
        target=target,
        provider=served.provider,
        from_version=served.version.name,
        to_version=storage.version.name,
        payload={name: payload for name, payload in payloads.items() if payload is not None},
        context=context,
    )


def _conversion_failed(failure: ConversionFailed, versions: str) -> ConditionResult:
    return condition_false(Reason.PROVIDER_CONVERSION_FAILED, f"The conversion {versions} failed: {failure.message}.")


def _claim_conversion_key(claim: Zone | RecordSet, provider: Provider | None) -> ConversionKey:
    return _conversion_key(claim.meta.uid, claim.meta.generation, provider)


def _conversion_key(object_id: str, generation: int, provider: Provider | None) -> ConversionKey:
    meta = provider.meta if provider is not None else None
    return ConversionKey(object_id, generation, meta.uid if meta else "", meta.generation if meta else 0)


def _zone_context(zone: Zone) -> dict[str, str]:
    return {"namespace": zone.meta.namespace, "name": zone.meta.name, "domainName": zone.spec.domain_name}


def _record_set_context(
    zone: Zone, namespace: str, name: str, record_name: str, record_type: str
) -> dict[str, dict[str, str]]:
    record_set = {"namespace": namespace, "name": name, "recordName": record_name, "type": str(record_type)}
    return {"zone": _zone_context(zone), "recordSet": record_set}
