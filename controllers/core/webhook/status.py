"""Validation of `conditions` in a status: which types a kind has, and which reason may stand with which status.

Reasons are core's and those that the Provider's storage version adds. Judges words, never whether a condition is true.

Validation of the status of claims and classes: the fields that every controller writes alike.

Provider data and reasons are judged by the storage version of the Provider, since it is the one that controllers write in. What
an update leaves as it was is not judged again.

Validation of the status of withdrawals and waivers: a closed table of reasons, short messages, public evidence only.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from controllers.api.condition import RECORD_SET_REASONS, ZONE_CLASS_REASONS, ZONE_REASONS, ConditionStatus
from controllers.api.record_withdrawal import WAIVER_REASONS, WITHDRAWAL_REASONS
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.contract import Contract, UnresolvedVersion
from controllers.core.webhook.claims import Manifest
from zonemodel.field import (
    Field,
    FieldError,
    FieldErrorType,
    require_integer,
    require_list,
    require_string,
    validate_enum,
    validate_unique,
)
from zonemodel.records.model import require_host

MAX_CONDITIONS: Final = 16
MAX_MESSAGE_CHARS: Final = 32768
MAX_GENERATION: Final = 2**63 - 1

ReasonTable = Mapping[Any, frozenset[Any]]
"""Reasons by (type, status)."""
ReasonPredicate = Callable[[str, str, str], bool]
"""Whether the Provider adds a reason, by type, status and reason."""


def validate_conditions(
    conditions: Field, reasons: ReasonTable, declares_reason: ReasonPredicate, max_generation: int = MAX_GENERATION
) -> Iterator[FieldError]:
    """Object to conditions outside the tables or decided for a generation past `limit_generation`."""
    if not conditions.present or conditions.value == []:
        return
    errors = list(require_list(conditions, "a list of conditions", MAX_CONDITIONS))
    yield from errors
    if errors:
        return
    items = list(conditions.items())
    for item in items:
        yield from _validate_condition(item, reasons, declares_reason)
        generation = item.child("observedGeneration")
        if generation.present:
            yield from require_integer(generation, 0, max_generation)
    yield from validate_unique(items, lambda item: item.child("type").text, "condition type")


def _validate_condition(item: Field, reasons: ReasonTable, declares_reason: ReasonPredicate) -> Iterator[FieldError]:
    kind, status, reason = item.child("type"), item.child("status"), item.child("reason")
    kinds = list(dict.fromkeys(pair[0].value for pair in reasons))
    errors = [*require_string(kind, f"one of {', '.join(kinds)}")] or [*validate_enum(kind, kinds)]
    errors += [*require_string(status, f"one of {', '.join(ConditionStatus)}")] or [
        *validate_enum(status, list(ConditionStatus))
    ]
    errors += require_string(reason, "a reason of the condition")
    yield from errors
    message = item.child("message")
    if message.text is not None and len(message.text) > MAX_MESSAGE_CHARS:
        yield message.error(f"at most {MAX_MESSAGE_CHARS} characters", FieldErrorType.TOO_LONG)
    if errors or not kind.text or not status.text or not reason.text:
        return
    core_reasons = {
        entry.value
        for pair, allowed_reasons in reasons.items()
        if pair == (kind.text, status.text)
        for entry in allowed_reasons
    }
    if reason.text not in core_reasons and not declares_reason(kind.text, status.text, reason.text):
        allowed = f"with {kind.text}={status.text} one of {', '.join(sorted(core_reasons))}, or what the Provider adds"
        yield reason.error(allowed, FieldErrorType.NOT_SUPPORTED)


MAX_NAME_SERVERS: Final = 64

StorageResolution = Contract | UnresolvedVersion | None
"""The storage version of the object's Provider, why there is none, or None when the object names no Provider."""


def validate_zone_status(new: Manifest, old: Manifest | None, storage: StorageResolution) -> list[FieldError]:
    """Return everything that is wrong with the status of a Zone; `old` is the stored object."""
    status, before = _status_field(new), _status_field(old)
    conditions, data = status.child("conditions"), status.at("provider.data")
    errors = list(_validate_generation(status, new))
    if not _is_unchanged(conditions, before.child("conditions")):
        errors += validate_conditions(
            conditions, ZONE_REASONS, provider_reason_predicate(storage, ClaimKind.ZONE), generation_of(new)
        )
    errors += validate_name_servers(status.child("nameServers"))
    if not _is_unchanged(data, before.at("provider.data")):
        errors += validate_provider_data(data, storage, ClaimKind.ZONE)
    errors += _forbid_state(status)
    return errors


def validate_record_set_status(new: Manifest, old: Manifest | None, storage: StorageResolution) -> list[FieldError]:
    """Return everything that is wrong with the status of a RecordSet; `old` is the stored object."""
    status, before = _status_field(new), _status_field(old)
    conditions, data = status.child("conditions"), status.at("provider.data")
    errors = list(_validate_generation(status, new))
    errors += _validate_zone(status.child("zone"), new)
    if not _is_unchanged(conditions, before.child("conditions")):
        declares_reason = provider_reason_predicate(storage, ClaimKind.RECORD_SET)
        errors += validate_conditions(conditions, RECORD_SET_REASONS, declares_reason, generation_of(new))
    if not _is_unchanged(data, before.at("provider.data")):
        errors += validate_provider_data(data, storage, ClaimKind.RECORD_SET)
    errors += _forbid_state(status)
    return errors


def validate_zone_class_status(new: Manifest) -> list[FieldError]:
    """Return everything that is wrong with the status of a ZoneClass."""
    status = _status_field(new)
    errors = list(_validate_generation(status, new))
    errors += validate_conditions(status.child("conditions"), ZONE_CLASS_REASONS, lambda *_: False, generation_of(new))
    return errors


def generation_of(manifest: Manifest) -> int:
    """Return `metadata.generation`, 0 when there is none."""
    return Field("", manifest).at("metadata.generation").integer or 0


def provider_reason_predicate(storage: StorageResolution, target: ClaimKind) -> ReasonPredicate:
    """Return what tells whether the Provider adds a reason for conditions of a kind."""
    if not isinstance(storage, Contract):
        return lambda *_: False
    return lambda kind, status, reason: storage.declares_reason(target, kind, status, reason)


def validate_provider_data(data: Field, storage: StorageResolution, target: ClaimKind) -> Iterator[FieldError]:
    """Object to public provider data that the storage version does not describe, or that nothing describes."""
    if isinstance(storage, Contract):
        yield from storage.validate_status_data(target, data)
    elif data.present and data.value != {}:
        message = f": {storage.message}" if storage else ""
        yield data.error(f"nothing while no Provider describes it{message}", FieldErrorType.INVALID_PROVIDER)


def validate_name_servers(servers: Field) -> Iterator[FieldError]:
    """Object to names of servers that are not canonical or stand twice."""
    if not servers.present or servers.value == []:
        return
    errors = list(require_list(servers, "a list of names of servers", MAX_NAME_SERVERS))
    yield from errors
    if errors:
        return
    items = list(servers.items())
    for item in items:
        yield from require_host(item)
    yield from validate_unique(items, lambda item: item.text, "name server")


def _status_field(manifest: Manifest | None) -> Field:
    return Field("", manifest).child("status")


def _is_unchanged(field: Field, before: Field) -> bool:
    return field.value == before.value


def _validate_generation(status: Field, manifest: Manifest) -> Iterator[FieldError]:
    """Object to an observed generation that the object has not reached."""
    observed = status.child("observedGeneration")
    if observed.present:
        yield from require_integer(observed, 0, generation_of(manifest))


def _validate_zone(zone: Field, manifest: Manifest) -> Iterator[FieldError]:
    """Object to a zone that is not the one of the spec, and to anything beside its reference."""
    root = Field("", manifest)
    reference = root.at("spec.zoneRef")
    expected = {
        "namespace": reference.child("namespace").text or root.at("metadata.namespace").text,
        "name": reference.child("name").text,
    }
    for name in zone.names():
        if name != "ref":
            yield zone.child(name).error("only ref", FieldErrorType.FORBIDDEN)
    ref = zone.child("ref")
    if not ref.present:
        return
    for name in ref.names():
        if name not in expected:
            yield ref.child(name).error("only namespace and name", FieldErrorType.FORBIDDEN)
    for name, value in expected.items():
        if ref.child(name).value != value:
            yield ref.child(name).error(f'"{value}", as spec.zoneRef says')


def _forbid_state(status: Field) -> Iterator[FieldError]:
    """Object to anything of the provider's beside its public data: private state has its place in the ledger."""
    provider = status.child("provider")
    for name in provider.names():
        if name != "data":
            yield provider.child(name).error(
                "only data; private state stands in the ZoneUnit", FieldErrorType.FORBIDDEN
            )


MAX_MESSAGE_BYTES: Final = 2048


def validate_withdrawal_status(new: Manifest, old: Manifest | None, storage: StorageResolution) -> list[FieldError]:
    """Return everything that is wrong with the status of a RecordWithdrawal; `old` is the stored object."""
    status, before = Field("", new).child("status"), Field("", old).child("status")
    errors = list(_validate_withdrawal_generation(status, new))
    errors += validate_withdrawal_conditions(status.child("conditions"), WITHDRAWAL_REASONS, generation_of(new))
    data = status.at("provider.data")
    if data.value != before.at("provider.data").value:
        errors += validate_evidence(data, storage)
    provider = status.child("provider")
    for name in provider.names():
        if name != "data":
            allowed = "only data; private state stands in the ZoneUnit"
            errors.append(provider.child(name).error(allowed, FieldErrorType.FORBIDDEN))
    return errors


def validate_waiver_status(new: Manifest) -> list[FieldError]:
    """Return everything that is wrong with the status of a RecordWithdrawalWaiver."""
    status = Field("", new).child("status")
    errors = list(_validate_withdrawal_generation(status, new))
    errors += validate_withdrawal_conditions(status.child("conditions"), WAIVER_REASONS, generation_of(new))
    return errors


def validate_withdrawal_conditions(
    conditions: Field, reasons: ReasonTable, max_generation: int
) -> Iterator[FieldError]:
    """Object to conditions outside a table that no Provider adds to, and to long messages."""
    yield from validate_conditions(conditions, reasons, lambda *_: False, max_generation)
    for item in conditions.items():
        message = item.child("message")
        if message.text is not None and len(message.text.encode(errors="replace")) > MAX_MESSAGE_BYTES:
            yield message.error(f"at most {MAX_MESSAGE_BYTES} bytes", FieldErrorType.TOO_LONG)


def validate_evidence(data: Field, storage: StorageResolution) -> Iterator[FieldError]:
    """Object to evidence that the storage version of the Provider does not describe."""
    if isinstance(storage, Contract):
        yield from storage.validate_withdrawal_data(data)
    elif data.present and data.value != {}:
        yield data.error(
            "nothing, since the Provider's storage version cannot be told", FieldErrorType.INVALID_PROVIDER
        )


def _validate_withdrawal_generation(status: Field, manifest: Manifest) -> Iterator[FieldError]:
    observed = status.child("observedGeneration")
    if observed.present:
        yield from require_integer(observed, 0, generation_of(manifest))
