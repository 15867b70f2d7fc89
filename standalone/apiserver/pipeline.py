"""Steps shared by all writes: pruning, defaulting, validation and managedFields tracking."""

from __future__ import annotations

from typing import Any

from standalone.apiserver.context import ApiContext
from standalone.apiserver.kinds.resources import coerce_value
from standalone.apiserver.metadata.object_meta import normalize_metadata
from standalone.apiserver.metadata.validation import (
    collect_metadata_warnings,
    validate_object_meta,
    validate_object_meta_update,
)
from standalone.apiserver.request import FieldValidation, RequestTarget, WriteOptions
from standalone.fields.managed_fields import track_update
from standalone.schema.errors import FieldError, FieldErrorType
from standalone.schema.structural import StructuralSchema
from standalone.status import bad_request, invalid_object

JsonObject = dict[str, Any]


def normalize_object(
    api: ApiContext, target: RequestTarget, obj: JsonObject, live: JsonObject | None, options: WriteOptions
) -> list[str]:
    """Prune and default `obj` in place and return warnings.

    Subtrees shared with `live` are not modified. Raises ApiError 400 for unknown or duplicate fields when
    fieldValidation is Strict.
    """
    unknown = normalize_metadata(target, obj)
    metadata_warnings = collect_metadata_warnings(
        target.resource, obj["metadata"], live["metadata"] if live is not None else {}
    )
    schema = api.registry.schema(target.resource)
    if schema is not None:
        unknown += schema.prune(obj, live)
        decode_errors = [] if target.resource.custom else _coerce_builtin(schema, obj)
        schema.default(obj, live)  # Also drops nulls, which built-in kinds accept for any type.
        if not target.resource.custom:
            _check_types(target, schema, obj, decode_errors)
    warnings = [f'duplicate field "{path}"' for path in options.duplicate_fields]
    warnings += [f'unknown field "{path}"' for path in unknown]
    if warnings and options.field_validation is FieldValidation.STRICT:
        kind, version = target.resource.kind, target.resource.version
        errors = ", ".join(warnings)
        raise bad_request(
            f'{kind} in version "{version}" cannot be handled as a {kind}: strict decoding error: {errors}'
        )
    return [*(warnings if options.field_validation is FieldValidation.WARN else []), *metadata_warnings]


def _coerce_builtin(schema: StructuralSchema, obj: JsonObject) -> list[FieldError]:
    """Coerce a built-in object's fields in place and return any decoding errors."""
    errors: list[FieldError] = []
    members = coerce_value(schema.root, {name: value for name, value in obj.items() if name != "metadata"}, "", errors)
    obj.update(members)
    return errors


def _check_types(
    target: RequestTarget, schema: StructuralSchema, obj: JsonObject, decode_errors: list[FieldError]
) -> None:
    """Raise ApiError 400 for decoding and type errors. Strategy hooks rely on correct types."""
    errors = decode_errors + [error for error in schema.validate(obj) if error.kind is FieldErrorType.TYPE_INVALID]
    if errors:
        kind, detail = target.resource.kind, "; ".join(error.message for error in errors)
        raise bad_request(f'{kind} in version "{target.resource.version}" cannot be handled as a {kind}: {detail}')


def validate_object(api: ApiContext, target: RequestTarget, obj: JsonObject, live: JsonObject | None) -> None:
    """Run metadata, schema and kind-specific validation. Raises ApiError 422 listing all errors."""
    metadata = obj["metadata"]
    errors = (
        validate_object_meta(target, metadata)
        if live is None
        else validate_object_meta_update(target, metadata, live["metadata"])
    )
    schema = api.registry.schema(target.resource)
    if schema is not None:
        errors.extend(schema.validate(obj, live))
    errors.extend(api.get_strategy(target.resource).validate(api.build_write_request(obj, live)))
    if errors:
        raise invalid_object(target.resource, target.name, errors)


def update_managed_fields(
    api: ApiContext, target: RequestTarget, live: JsonObject | None, obj: JsonObject, manager: str, now: str
) -> None:
    """Make `manager` the owner of the fields of `obj` that differ from `live`."""
    track_update(
        live,
        obj,
        manager=manager,
        schema=api.registry.schema(target.resource),
        api_version=target.resource.api_version,
        subresource=target.subresource,
        now=now,
        has_status=target.resource.has_status,
    )
