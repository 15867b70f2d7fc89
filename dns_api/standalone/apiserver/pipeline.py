"""Steps shared by all writes: pruning, defaulting, validation and managedFields tracking."""

from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.decoding import translate_document_errors
from dns_api.standalone.apiserver.kinds.resources import coerce_value
from dns_api.standalone.apiserver.metadata.object_meta import normalize_metadata
from dns_api.standalone.apiserver.metadata.validation import collect_metadata_warnings, validate_object_meta
from dns_api.standalone.apiserver.request import FieldValidation, RequestTarget, UserInfo, WriteOptions
from dns_api.standalone.fields.managed_fields import MAX_MANAGERS, count_managers, track_update
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.schema.errors import FieldError
from dns_api.standalone.schema.structural import StructuralSchema
from dns_api.standalone.status import invalid_object, too_large, undecodable
from lib.base.field import FieldErrorType
from lib.base.untrusted import USER_LIMITS, check_shape


def check_bounds(obj: JsonObject, live: JsonObject | None, user: UserInfo) -> None:
    """Raise ApiError 400 or 413 if an object is too expensive to process. Small patches can add up to one."""
    if user.is_limited:
        with translate_document_errors("the resulting object"):
            check_shape(obj, USER_LIMITS)
    if user.is_client and count_managers(obj) > max(MAX_MANAGERS, count_managers(live)):
        raise too_large(f"metadata.managedFields can have at most {MAX_MANAGERS} entries; reuse a field manager")


def normalize_object(
    api: ApiContext, target: RequestTarget, obj: JsonObject, live: JsonObject | None, options: WriteOptions
) -> list[str]:
    """Prune and default `obj` in place and return warnings.

    `obj` must share no list or map with `live`. Raises ApiError 400 for unknown or duplicate fields when
    fieldValidation is Strict.
    """
    unknown = normalize_metadata(target, obj, live)
    metadata_warnings = collect_metadata_warnings(
        target.resource, obj["metadata"], live["metadata"] if live is not None else {}
    )
    schema = api.registry.schema(target.resource)
    if target.resource.custom:
        unknown += schema.normalize(obj, live)
    else:
        unknown += schema.prune(obj, live)
        _decode_builtin(target, schema, obj, live)
    warnings = [f'duplicate field "{path}"' for path in options.duplicate_fields]
    warnings += [f'unknown field "{path}"' for path in unknown]
    if warnings and options.field_validation is FieldValidation.STRICT:
        raise undecodable(target.resource, f"strict decoding error: {', '.join(warnings)}")
    return [*(warnings if options.field_validation is FieldValidation.WARN else []), *metadata_warnings]


def _decode_builtin(target: RequestTarget, schema: StructuralSchema, obj: JsonObject, live: JsonObject | None) -> None:
    """Coerce and default a built-in object in place. Raises ApiError 400, because strategies rely on correct types."""
    errors: list[FieldError] = []
    members = coerce_value(schema.root, {name: value for name, value in obj.items() if name != "metadata"}, "", errors)
    obj.update(members)
    schema.default(obj, live)  # Also drops nulls, which built-in kinds accept for any type.
    errors += [error for error in schema.validate(obj) if error.kind is FieldErrorType.TYPE_INVALID]
    if errors:
        raise undecodable(target.resource, "; ".join(error.message for error in errors))


def validate_object(api: ApiContext, target: RequestTarget, obj: JsonObject, live: JsonObject | None) -> None:
    """Run metadata, schema and kind-specific validation. Raises ApiError 422 listing all errors."""
    errors = validate_object_meta(target.resource.group, target.resource.plural, obj, live)
    errors.extend(api.registry.schema(target.resource).validate(obj, live))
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
