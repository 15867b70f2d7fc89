"""Validation of Providers. All schemas and rules are compiled, so errors surface when the Provider is applied."""

import re
from collections.abc import Iterator
from typing import Final

from controllers.api.condition import ConditionStatus, ConditionType
from controllers.core.providercontract.compiler import (
    MAX_VERSION_CHARS,
    ClaimKind,
    compile_version,
    expression_chars,
    expressions_too_long_error,
)
from controllers.core.providercontract.field import is_label, is_subdomain, optional_items, require_enum, require_valid
from lib.base.field import (
    Field,
    FieldError,
    FieldErrorType,
    require_list,
    require_object,
    require_string,
    validate_enum,
    validate_unique,
)
from lib.kube.objects import ReadOnlyManifest
from lib.zonemodel.records import ALL_TYPES, CORE_TYPES, MAX_LISTED_TYPES, validate_type

MAX_VERSIONS: Final = 16
MAX_PROVIDER_CHARS: Final = 2 * MAX_VERSION_CHARS
MAX_REASONS: Final = 64
VERSION_NAME: Final = "a DNS label such as v1alpha1"
REASON_NAME: Final = "one CamelCase word of at most 128 letters and digits"

_REASON: Final = re.compile(r"[A-Z][A-Za-z0-9]{0,127}\Z")
_KIND: Final = re.compile(r"[A-Z][A-Za-z0-9]{0,62}\Z")


def validate_provider(new: ReadOnlyManifest) -> list[FieldError]:
    root = Field("", new)
    spec, name = root.child("spec"), root.at("metadata.name").text or "the Provider"
    versions = spec.child("versions")
    errors = list(require_string(spec.at("display.name"), "a human-readable name"))
    field_errors = list(require_list(versions, "a list with at least one version", MAX_VERSIONS))
    errors += field_errors
    if field_errors:
        return errors
    items = list(versions.items())
    errors += _validate_names(items)
    errors += _validate_storage(versions, items)
    chars = sum(expression_chars(item) for item in items)
    if chars > MAX_PROVIDER_CHARS:
        return [*errors, expressions_too_long_error(versions, chars, MAX_PROVIDER_CHARS)]
    for item in items:
        errors += _validate_version(item, f"{name}/{item.child('name').text or item.path}")
    return errors


def _validate_names(versions: list[Field]) -> Iterator[FieldError]:
    for version in versions:
        yield from require_valid(version.child("name"), VERSION_NAME, is_label)
    yield from validate_unique(versions, lambda version: version.child("name").text, "version name")


def _validate_storage(versions: Field, items: list[Field]) -> Iterator[FieldError]:
    for item in items:
        for flag in ("served", "storage"):
            yield from _require_bool(item.child(flag))
    count = sum(item.child("storage").value is True for item in items)
    if count != 1:
        yield FieldError(
            versions.path, f"{count or 'no'} versions with storage: true", "a list with exactly one storage version"
        )


def _require_bool(flag: Field) -> Iterator[FieldError]:
    if not isinstance(flag.value, bool):
        yield flag.error("true or false", FieldErrorType.TYPE_INVALID if flag.present else FieldErrorType.REQUIRED)


def _validate_version(version: Field, label: str) -> Iterator[FieldError]:
    yield from _validate_supported_types(version.at("recordSet.supportedTypes"))
    yield from _validate_extended_types(version.at("recordSet.extendedTypes"))
    yield from _validate_reasons(version, ClaimKind.ZONE)
    yield from _validate_reasons(version, ClaimKind.RECORD_SET)
    yield from _validate_identity(version.child("identity"))
    yield from compile_version(version, label).errors
    yield from _validate_conversions(version)


def _validate_supported_types(types: Field) -> Iterator[FieldError]:
    yield from require_list(types, f"a list with at least one of {', '.join(CORE_TYPES)}", len(CORE_TYPES))
    items = list(types.items())[: len(CORE_TYPES) + 1]
    for item in items:
        yield from validate_enum(item, list(CORE_TYPES))
    yield from validate_unique(items, lambda item: item.text, "type")


def _validate_extended_types(types: Field) -> Iterator[FieldError]:
    if not types.present or types.value == []:
        return
    yield from require_list(types, "a list of record types", MAX_LISTED_TYPES)
    items = list(types.items())[:MAX_LISTED_TYPES]
    for item in items:
        if item.text != ALL_TYPES:
            yield from validate_type(item)
    yield from validate_unique(items, lambda item: item.text, "type")


def _validate_reasons(version: Field, target: ClaimKind) -> Iterator[FieldError]:
    reasons = version.child(target.value).child("additionalConditionReasons")
    items = yield from optional_items(reasons, "a list of condition reasons", MAX_REASONS)
    for item in items:
        yield from _validate_reason(item, target)
    yield from validate_unique(items, _reason_key, "combination of conditionType, status and reason")


def _validate_reason(item: Field, target: ClaimKind) -> Iterator[FieldError]:
    kind, status, reason = item.child("conditionType"), item.child("status"), item.child("reason")
    yield from require_enum(kind, list(ConditionType))
    yield from require_enum(status, list(ConditionStatus))
    yield from require_valid(reason, REASON_NAME, _REASON.match)
    yield from require_string(item.child("description"), "a description of when the reason is reported")
    core = target.reasons or {}
    if any((kind.text, status.text) == pair and reason.text in core_reasons for pair, core_reasons in core.items()):
        yield reason.error(
            f"a reason that is not already built in for {kind.text}={status.text}", FieldErrorType.DUPLICATE
        )


def _reason_key(item: Field) -> tuple[str, str, str] | None:
    kind, status, reason = item.child("conditionType").text, item.child("status").text, item.child("reason").text
    return (kind, status, reason) if kind and status and reason else None


def _validate_identity(identity: Field) -> Iterator[FieldError]:
    if not identity.present:
        return
    resource = identity.child("resource")
    errors = list(require_object(resource, "an object with the identity's group, kind and scope"))
    yield from errors
    if errors:
        return
    group, kind, scope = resource.child("group"), resource.child("kind"), resource.child("scope")
    yield from require_string(group, "an API group")
    if group.text and not is_subdomain(group.text):
        yield group.error("an API group (a DNS subdomain)")
    yield from require_valid(kind, "a kind in CamelCase", _KIND.match)
    if scope.present and scope.value != "Namespaced":
        yield scope.error(
            "Namespaced (an identity is in the same namespace as its ZoneClass)", FieldErrorType.NOT_SUPPORTED
        )


def _validate_conversions(version: Field) -> Iterator[FieldError]:
    """Forbid conversions on the storage version, and require them on other served versions that have payloads."""
    storage, served = version.child("storage").value, version.child("served").value
    for target in ClaimKind:
        contract = version.child(target.value)
        conversion = contract.child("conversion")
        # Go clients serialize an unset conversion as `toStorage: {}`.
        if storage is True and conversion.child("toStorage").value:
            yield conversion.error("no value on the storage version", FieldErrorType.FORBIDDEN)
        payloads = [name for name in target.payloads if contract.child("schemas").child(name).present]
        if storage is False and served is True and payloads and not conversion.present:
            allowed = f"a toStorage conversion for {' and '.join(payloads)}"
            yield conversion.error(allowed, FieldErrorType.REQUIRED)
