"""Validation of status subresources.

Provider data and reasons are validated against the Provider's storage version, which controllers write. Unchanged
values are not validated again.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from controllers.api.condition import (
    CAUSE_REASONS,
    DELEGATED_REASONS,
    HEALTHY_REASONS,
    OWNERSHIP_REASONS,
    RECORD_SET_REASONS,
    WARNING_REASONS,
    ZONE_CLASS_REASONS,
    ZONE_REASONS,
    Cause,
    ConditionStatus,
    ConditionType,
    is_health_condition,
)
from controllers.api.record_withdrawal import WAIVER_REASONS, WITHDRAWAL_REASONS
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.contract import Contract
from controllers.core.providercontract.field import (
    generation_of,
    optional_items,
    require_enum,
    validate_integer,
    validate_observed_generation,
)
from controllers.core.webhook.claims import Resolution
from lib.base.field import Field, FieldError, FieldErrorType, require_string, validate_unique
from lib.kube.objects import ReadOnlyManifest
from lib.zonemodel.hosted_zone import MAX_NAME_SERVERS
from lib.zonemodel.records.model import require_host

MAX_CONDITIONS: Final = 16
MAX_MESSAGE_CHARS: Final = 32768
MAX_GENERATION: Final = 2**63 - 1

type ReasonTable = Mapping[Any, frozenset[Any]]
"""Reasons by (type, status)."""
ITEM_REASONS: Final[ReasonTable] = {**RECORD_SET_REASONS, **HEALTHY_REASONS}
"""The reasons of a RecordSet's result in a ZoneUnit."""
RECORD_SET_STATUS_REASONS: Final[ReasonTable] = {**ITEM_REASONS, **WARNING_REASONS}
ZONE_STATUS_REASONS: Final[ReasonTable] = {**ZONE_REASONS, **DELEGATED_REASONS, **OWNERSHIP_REASONS, **WARNING_REASONS}
type ReasonPredicate = Callable[[str, str, str], bool]
"""A function that returns whether the Provider declares a (type, status, reason)."""


def validate_conditions(
    conditions: Field, reasons: ReasonTable, declares_reason: ReasonPredicate, max_generation: int = MAX_GENERATION
) -> Iterator[FieldError]:
    """Reject conditions with an unknown type or reason, or an observedGeneration above `max_generation`."""
    items = yield from optional_items(conditions, "a list of conditions", MAX_CONDITIONS)
    for item in items:
        # Results nested in a ZoneUnit have no health conditions.
        if not (conditions.path == "status.conditions" and is_health_condition(item.value)):
            yield from _validate_condition(item, reasons, declares_reason)
        yield from validate_integer(item.child("observedGeneration"), 0, max_generation)
    yield from validate_unique(items, lambda item: item.child("type").text, "condition type")


def _validate_condition(item: Field, reasons: ReasonTable, declares_reason: ReasonPredicate) -> Iterator[FieldError]:
    kind, status, reason = item.child("type"), item.child("status"), item.child("reason")
    core_reasons = reasons.get((kind.text, status.text), frozenset())
    is_core_reason = reason.text in core_reasons
    errors: list[FieldError] = []
    if not is_core_reason:
        errors += require_enum(kind, list(dict.fromkeys(pair[0].value for pair in reasons)))
        errors += require_enum(status, list(ConditionStatus))
        errors += require_string(reason, "a condition reason")
    yield from errors
    message = item.child("message")
    if message.text is not None and len(message.text) > MAX_MESSAGE_CHARS:
        yield message.error(f"at most {MAX_MESSAGE_CHARS} characters", FieldErrorType.TOO_LONG)
    if is_core_reason or errors or not kind.text or not status.text or not reason.text:
        return
    if not declares_reason(kind.text, status.text, reason.text):
        allowed = f"a reason for {kind.text}={status.text} ({', '.join(sorted(core_reasons))}, or one that the Provider declares)"
        yield reason.error(allowed, FieldErrorType.NOT_SUPPORTED)


def validate_cause(result: Field) -> Iterator[FieldError]:
    """Reject a `cause` in a provider's result that is unknown, or contradicts the Programmed condition beside it."""
    cause = result.child("cause")
    if not cause.present:
        return
    if cause.text is None or cause.text not in list(Cause):
        yield cause.error(f"one of {', '.join(Cause)}", FieldErrorType.NOT_SUPPORTED)
        return
    conditions = result.child("conditions").items()
    programmed = next((each for each in conditions if each.child("type").text == ConditionType.PROGRAMMED), None)
    if programmed is None or programmed.child("status").text == ConditionStatus.TRUE:
        yield cause.error("no value unless Programmed is False or Unknown", FieldErrorType.FORBIDDEN)
        return
    required = CAUSE_REASONS.get(Cause(cause.text))
    if required is not None and programmed.child("reason").text != required:
        yield cause.error(f"no value unless Programmed has the reason {required}", FieldErrorType.FORBIDDEN)


def validate_zone_status(new: ReadOnlyManifest, old: ReadOnlyManifest | None, storage: Resolution) -> list[FieldError]:
    status, before = _status_field(new), _status_field(old)
    conditions, data = status.child("conditions"), status.at("provider.data")
    errors = list(validate_observed_generation(new))
    if conditions.value != before.child("conditions").value:
        errors += validate_conditions(
            conditions, ZONE_STATUS_REASONS, provider_reason_predicate(storage, ClaimKind.ZONE), generation_of(new)
        )
    errors += validate_name_servers(status.child("nameServers"))
    if data.value != before.at("provider.data").value:
        errors += validate_provider_data(data, storage, ClaimKind.ZONE)
    errors += _forbid_state(status)
    return errors


def validate_record_set_status(
    new: ReadOnlyManifest, old: ReadOnlyManifest | None, storage: Resolution
) -> list[FieldError]:
    status, before = _status_field(new), _status_field(old)
    conditions, data = status.child("conditions"), status.at("provider.data")
    errors = list(validate_observed_generation(new))
    errors += _validate_zone(status.child("zone"), new)
    if conditions.value != before.child("conditions").value:
        declares_reason = provider_reason_predicate(storage, ClaimKind.RECORD_SET)
        errors += validate_conditions(conditions, RECORD_SET_STATUS_REASONS, declares_reason, generation_of(new))
    if data.value != before.at("provider.data").value:
        errors += validate_provider_data(data, storage, ClaimKind.RECORD_SET)
    errors += _forbid_state(status)
    return errors


def validate_zone_class_status(new: ReadOnlyManifest) -> list[FieldError]:
    status = _status_field(new)
    errors = list(validate_observed_generation(new))
    errors += validate_conditions(status.child("conditions"), ZONE_CLASS_REASONS, lambda *_: False, generation_of(new))
    return errors


def provider_reason_predicate(storage: Resolution, target: ClaimKind) -> ReasonPredicate:
    if not isinstance(storage, Contract):
        return lambda *_: False
    return lambda kind, status, reason: storage.declares_reason(target, kind, status, reason)


def validate_provider_data(data: Field, storage: Resolution, target: ClaimKind) -> Iterator[FieldError]:
    """Validate `provider.data` against the storage version. It must be empty if that version is unresolved."""
    if isinstance(storage, Contract):
        yield from storage.validate_status_data(target, data)
    elif data.present and data.value != {}:
        message = f" ({storage.message})" if storage else ""
        yield data.error(
            f"no value while the Provider's storage version is unresolved{message}", FieldErrorType.INVALID_PROVIDER
        )


def validate_name_servers(servers: Field) -> Iterator[FieldError]:
    """Reject invalid or duplicate name server hostnames."""
    items = yield from optional_items(servers, "a list of name servers", MAX_NAME_SERVERS)
    for item in items:
        yield from require_host(item)
    yield from validate_unique(items, lambda item: item.text, "name server")


def _status_field(manifest: ReadOnlyManifest | None) -> Field:
    return Field("", manifest).child("status")


def _validate_zone(zone: Field, manifest: ReadOnlyManifest) -> Iterator[FieldError]:
    """Require `status.zone` to contain only a reference that matches `spec.zoneRef`."""
    root = Field("", manifest)
    reference = root.at("spec.zoneRef")
    expected = {
        "namespace": reference.child("namespace").text or root.at("metadata.namespace").text,
        "name": reference.child("name").text,
    }
    if zone.value == {"ref": expected}:
        return
    for name in zone.names():
        if name != "ref":
            yield zone.child(name).error("no value (only ref is allowed)", FieldErrorType.FORBIDDEN)
    ref = zone.child("ref")
    if not ref.present:
        return
    for name in ref.names():
        if name not in expected:
            yield ref.child(name).error("no value (only namespace and name are allowed)", FieldErrorType.FORBIDDEN)
    for name, value in expected.items():
        if ref.child(name).value != value:
            yield ref.child(name).error(f'"{value}" to match spec.zoneRef')


def _forbid_state(status: Field) -> Iterator[FieldError]:
    provider = status.child("provider")
    for name in provider.names():
        if name not in ("name", "data"):
            yield provider.child(name).error(
                "no value (only data is allowed; internal state belongs in the ZoneUnit)", FieldErrorType.FORBIDDEN
            )


MAX_MESSAGE_BYTES: Final = 2048


def validate_withdrawal_status(
    new: ReadOnlyManifest, old: ReadOnlyManifest | None, storage: Resolution
) -> list[FieldError]:
    status, before = Field("", new).child("status"), Field("", old).child("status")
    errors = list(validate_observed_generation(new))
    errors += validate_withdrawal_conditions(status.child("conditions"), WITHDRAWAL_REASONS, generation_of(new))
    data = status.at("provider.data")
    if data.value != before.at("provider.data").value:
        errors += validate_evidence(data, storage)
    errors += _forbid_state(status)
    return errors


def validate_waiver_status(new: ReadOnlyManifest) -> list[FieldError]:
    status = Field("", new).child("status")
    errors = list(validate_observed_generation(new))
    errors += validate_withdrawal_conditions(status.child("conditions"), WAIVER_REASONS, generation_of(new))
    return errors


def validate_withdrawal_conditions(
    conditions: Field, reasons: ReasonTable, max_generation: int
) -> Iterator[FieldError]:
    """Validate conditions against a fixed reason table and limit the size of their messages."""
    yield from validate_conditions(conditions, reasons, lambda *_: False, max_generation)
    for item in conditions.items():
        message = item.child("message")
        if message.text is not None and len(message.text.encode(errors="replace")) > MAX_MESSAGE_BYTES:
            yield message.error(f"at most {MAX_MESSAGE_BYTES} bytes", FieldErrorType.TOO_LONG)


def validate_evidence(data: Field, storage: Resolution) -> Iterator[FieldError]:
    """Validate a withdrawal's `provider.data` against the Provider's storage version."""
    if isinstance(storage, Contract):
        yield from storage.validate_withdrawal_data(data)
    elif data.present and data.value != {}:
        yield data.error("no value while the Provider's storage version is unresolved", FieldErrorType.INVALID_PROVIDER)
