"""Validation of payload schemas (a subset of OpenAPI 3.0) and of payloads against them.

`$ref` is unsupported, patterns use RE2 and work is limited, so validation cannot fetch anything or stall. Unknown
fields are rejected unless `additionalProperties` or `x-kubernetes-preserve-unknown-fields` allows them. Unknown
formats are ignored and defaults are not applied.
"""

import json
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sized
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import datetime
from difflib import get_close_matches
from functools import lru_cache
from typing import Any, Final

import orjson
from jsonschema import (  # type: ignore[import-untyped] # no stubs are installed for jsonschema
    Draft4Validator,
    FormatChecker,
    ValidationError,
    validators,
)

from controllers.api.pattern import Pattern, PatternError
from lib.base.address import is_ipv4, is_ipv6
from lib.base.field import Field, FieldError, FieldErrorType, describe_value
from lib.base.text import format_list


def _is_date_time(value: object) -> bool:
    if not isinstance(value, str):
        return True
    try:
        return datetime.fromisoformat(value).tzinfo is not None
    except ValueError:
        return False


def _is_ipv4(value: object) -> bool:
    return not isinstance(value, str) or is_ipv4(value)


def _is_ipv6(value: object) -> bool:
    return not isinstance(value, str) or is_ipv6(value)


def _int_range_check(bits: int) -> Callable[[object], bool]:
    def check(value: object) -> bool:
        return not isinstance(value, int) or isinstance(value, bool) or -(2 ** (bits - 1)) <= value < 2 ** (bits - 1)

    return check


FORMATS: Final[Mapping[str, Callable[[object], bool]]] = {
    "date-time": _is_date_time,
    "ipv4": _is_ipv4,
    "ipv6": _is_ipv6,
    "int32": _int_range_check(32),
    "int64": _int_range_check(64),
}


MAX_WORK: Final = 30_000
"""Work budget of one validation, roughly in keyword evaluations."""
_PATTERN_STEPS_PER_WORK: Final = 3_000

_remaining_work: ContextVar[list[int]] = ContextVar("schema_work_left")


class WorkLimitError(Exception):
    """A validation that exceeded MAX_WORK."""


@dataclass(frozen=True, slots=True)
class SchemaViolation:
    """One keyword that a value does not satisfy; `path` leads from the root to the value."""

    path: tuple[str | int, ...]
    keyword: str
    expected: Any
    value: Any
    schema: Mapping[str, Any]
    detail: str


type Keyword = Callable[[Any, Any, Any, Any], Iterator[ValidationError] | None]


def find_violations(validator: Any, value: object, limit: int) -> list[SchemaViolation]:
    """Return at most `limit` violations. Raise WorkLimitError if the work budget runs out."""
    token = _remaining_work.set([MAX_WORK])
    try:
        errors = [error for error, _ in zip(validator.iter_errors(value), range(limit), strict=False)]
    finally:
        _remaining_work.reset(token)
    return [
        SchemaViolation(
            tuple(item.absolute_path), item.validator, item.validator_value, item.instance, item.schema, item.message
        )
        for item in errors
    ]


def make_payload_validator(schema: Mapping[str, Any]) -> Any:
    """Return a validator for a schema that has passed `validate_schema`."""
    return _PayloadValidator(schema, format_checker=_formats)


def make_validator(keywords: Mapping[str, Keyword], schema: Mapping[str, Any]) -> Any:
    """Return a validator that supports additional keywords."""
    return _make_validator_class({**_KEYWORDS, **keywords})(schema, format_checker=_formats)


def keyword_error(detail: str = "") -> ValidationError:
    """Return an error for the value being validated."""
    return ValidationError(detail)


def property_error(name: str, value: object, schema: Mapping[str, Any]) -> ValidationError:
    """Return an error for one property of the object being validated."""
    return ValidationError("", path=(name,), instance=value, schema=schema)


def _charge_work(work: int) -> None:
    remaining = _remaining_work.get()
    remaining[0] -= work
    if remaining[0] < 0:
        raise WorkLimitError


def _with_work_limit(name: str, keyword: Keyword) -> Keyword:
    def apply(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[ValidationError]:
        visited = len(instance) if name in _ITERATING_KEYWORDS and isinstance(instance, Sized) else 0
        _charge_work(1 + visited + (len(value) // 8 if isinstance(value, list | dict) else 0))
        return keyword(validator, value, instance, schema) or iter(())

    return apply


def _check_type(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[ValidationError]:
    if not (instance is None and schema.get("nullable") is True) and not validator.is_type(instance, value):
        yield keyword_error()


def _check_required(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[ValidationError]:
    if isinstance(instance, dict):
        properties = schema.get("properties", {})
        yield from (property_error(name, None, properties.get(name, {})) for name in value if name not in instance)


def _check_enum(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[ValidationError]:
    if instance is None and schema.get("nullable") is True:
        return
    if not any(item == instance and isinstance(item, bool) == isinstance(instance, bool) for item in value):
        yield keyword_error()


def _check_pattern(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[ValidationError]:
    if not isinstance(instance, str):
        return
    pattern = _compile_pattern(value)
    _charge_work(pattern.size * len(instance) // _PATTERN_STEPS_PER_WORK)
    if not pattern.search(instance):
        yield keyword_error()


@lru_cache(maxsize=512)
def _compile_pattern(text: str) -> Pattern:
    return Pattern(text)


def _check_additional_properties(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[ValidationError]:
    if not isinstance(instance, dict) or value is True:
        return
    extras = [name for name in instance if name not in schema.get("properties", {})]
    if value is False:
        yield from (property_error(name, instance[name], schema) for name in extras)
        return
    for name in extras:
        yield from validator.descend(instance[name], value, path=name)


def _canonical_json(value: Any) -> bytes:
    """Serialize a value for comparison. Fall back to `json` for integers over 64 bits, which orjson rejects."""
    try:
        return orjson.dumps(value, option=orjson.OPT_SORT_KEYS)
    except TypeError:
        return json.dumps(value, sort_keys=True).encode()


def _check_unique_items(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[ValidationError]:
    if value and isinstance(instance, list):
        seen = {_canonical_json(item) for item in instance}
        if len(seen) != len(instance):
            yield keyword_error()


def _check_multiple_of(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[ValidationError]:
    if not isinstance(instance, int | float) or isinstance(instance, bool):
        return
    if isinstance(instance, int) and isinstance(value, int):
        is_multiple = instance % value == 0
    else:
        quotient = instance / value
        is_multiple = math.isfinite(quotient) and math.isclose(quotient, round(quotient), rel_tol=1e-9)
    if not is_multiple:
        yield keyword_error()


_ITERATING_KEYWORDS: Final = frozenset({"items", "additionalProperties", "uniqueItems"})
_DRAFT4_KEYWORDS: Final = (
    "properties",
    "items",
    "minItems",
    "maxItems",
    "minLength",
    "maxLength",
    "minProperties",
    "maxProperties",
    "minimum",
    "maximum",
    "format",
    "allOf",
    "anyOf",
    "oneOf",
    "not",
)
_KEYWORDS: Final[Mapping[str, Keyword]] = {
    "type": _check_type,
    "required": _check_required,
    **{name: Draft4Validator.VALIDATORS[name] for name in _DRAFT4_KEYWORDS},
    "additionalProperties": _check_additional_properties,
    "enum": _check_enum,
    "pattern": _check_pattern,
    "uniqueItems": _check_unique_items,
    "multipleOf": _check_multiple_of,
}


def _make_validator_class(keywords: Mapping[str, Keyword]) -> Any:
    return validators.create(
        meta_schema={},
        validators={name: _with_work_limit(name, keyword) for name, keyword in keywords.items()},
        type_checker=Draft4Validator.TYPE_CHECKER,
    )


def _make_formats() -> Any:
    checker = FormatChecker(formats=())
    for name, check in FORMATS.items():
        checker.checks(name)(check)
    return checker


_formats: Final = _make_formats()
_PayloadValidator: Final = _make_validator_class(_KEYWORDS)


MAX_DEPTH: Final = 32
MAX_NODES: Final = 20_000


class SizeError(ValueError):
    """A JSON value that is too large or too deeply nested."""


def check_size(value: object) -> None:
    """Raise SizeError if a value exceeds MAX_DEPTH or MAX_NODES."""
    level: list[object] = [value]
    nodes = 0
    for _ in range(MAX_DEPTH + 1):
        nodes += len(level)
        if nodes > MAX_NODES:
            raise SizeError(f"more than {MAX_NODES} values")
        level = [inner for outer in level for inner in _children(outer)]
        if not level:
            return
    raise SizeError(f"more than {MAX_DEPTH} levels of nesting")


def _children(value: object) -> list[object]:
    if isinstance(value, Mapping):
        return list(value.values())
    return list(value) if isinstance(value, list | tuple) else []


_MAX_LISTED_CHOICES: Final = 20
_MAX_NAME_CHARS: Final = 64

_TYPE_DESCRIPTIONS: Final = {
    "array": "a list",
    "boolean": "true or false",
    "integer": "an integer",
    "number": "a number",
    "object": "an object",
    "string": "a string",
}


def to_field_error(root: str, violation: SchemaViolation) -> FieldError:
    formatter, reason = _FORMATTERS.get(violation.keyword, (_describe_default, FieldErrorType.INVALID))
    return FieldError(_format_path(root, violation.path), describe_value(violation.value), formatter(violation), reason)


def _format_path(root: str, path: Iterable[str | int]) -> str:
    for part in path:
        root = f"{root}[{part}]" if isinstance(part, int) else f"{root}.{part[:_MAX_NAME_CHARS]}"
    return root


def _describe_required(violation: SchemaViolation) -> str:
    allowed = _TYPE_DESCRIPTIONS.get(violation.schema.get("type", ""), "a value")
    description = violation.schema.get("description")
    return f"{allowed} ({description})" if description else allowed


def _describe_unknown_field(violation: SchemaViolation) -> str:
    properties = list(violation.schema.get("properties", {}))
    name = str(violation.path[-1])[:_MAX_NAME_CHARS]
    close = get_close_matches(name, properties, n=1)
    if close:
        return f"a known field (did you mean {close[0]}?)"
    return f"a known field ({_format_choices(properties)})" if properties else "no value (the schema has no fields)"


def _describe_unknown_keyword(violation: SchemaViolation) -> str:
    close = get_close_matches(str(violation.path[-1]), list(violation.schema.get("properties", {})), n=1)
    suggestion = f" (did you mean {close[0]}?)" if close else ""
    return f"an OpenAPI 3.0 schema keyword other than $ref{suggestion}"


def _format_choices(choices: Iterable[object]) -> str:
    return format_list(list(choices), _MAX_LISTED_CHOICES)


def _describe_type(violation: SchemaViolation) -> str:
    return _TYPE_DESCRIPTIONS.get(violation.expected, "another type")


def _describe_minimum(violation: SchemaViolation) -> str:
    return f"{'more than' if violation.schema.get('exclusiveMinimum') else 'at least'} {violation.expected}"


def _describe_maximum(violation: SchemaViolation) -> str:
    return f"{'less than' if violation.schema.get('exclusiveMaximum') else 'at most'} {violation.expected}"


def _describe_pattern(violation: SchemaViolation) -> str:
    description = violation.schema.get("description")
    allowed = f"a string that matches {violation.expected}"
    return f"{allowed} ({description})" if description else allowed


def _describe_default(violation: SchemaViolation) -> str:
    return "a value that matches the schema"


_FORMATTERS: Final[Mapping[str, tuple[Callable[[SchemaViolation], str], FieldErrorType]]] = {
    "required": (_describe_required, FieldErrorType.REQUIRED),
    "itemSchema": (lambda _: "a schema for the array's items", FieldErrorType.REQUIRED),
    "additionalProperties": (_describe_unknown_field, FieldErrorType.FORBIDDEN),
    "known": (_describe_unknown_keyword, FieldErrorType.FORBIDDEN),
    "type": (_describe_type, FieldErrorType.TYPE_INVALID),
    "enum": (lambda violation: f"one of {_format_choices(violation.expected)}", FieldErrorType.NOT_SUPPORTED),
    "pattern": (_describe_pattern, FieldErrorType.INVALID),
    "format": (lambda violation: f"a valid {violation.expected} value", FieldErrorType.INVALID),
    "minimum": (_describe_minimum, FieldErrorType.INVALID),
    "maximum": (_describe_maximum, FieldErrorType.INVALID),
    "multipleOf": (lambda violation: f"a multiple of {violation.expected}", FieldErrorType.INVALID),
    "minLength": (lambda violation: f"a string of at least {violation.expected} characters", FieldErrorType.INVALID),
    "maxLength": (lambda violation: f"a string of at most {violation.expected} characters", FieldErrorType.TOO_LONG),
    "minItems": (lambda violation: f"a list of at least {violation.expected} items", FieldErrorType.INVALID),
    "maxItems": (lambda violation: f"a list of at most {violation.expected} items", FieldErrorType.TOO_MANY),
    "uniqueItems": (lambda _: "a list without duplicates", FieldErrorType.DUPLICATE),
    "minProperties": (lambda violation: f"an object with at least {violation.expected} fields", FieldErrorType.INVALID),
    "maxProperties": (lambda violation: f"an object with at most {violation.expected} fields", FieldErrorType.TOO_MANY),
    "re2": (lambda violation: f"a valid RE2 pattern ({violation.detail})", FieldErrorType.INVALID),
}


MAX_PAYLOAD_ERRORS: Final = 100


class CompiledSchema:
    """A reusable validator for one payload schema."""

    __slots__ = ("_validator", "schema")

    def __init__(self, schema: Mapping[str, Any]) -> None:
        self.schema = schema
        self._validator: Any = make_payload_validator(_forbid_unknown_fields(schema))

    def validate(self, payload: Field) -> Iterator[FieldError]:
        try:
            check_size(payload.value)
            violations = find_violations(self._validator, payload.value, MAX_PAYLOAD_ERRORS)
        except SizeError as error:
            yield FieldError(
                payload.path, str(error), "a value within the payload size limits", FieldErrorType.TOO_LONG
            )
        except WorkLimitError:
            yield FieldError(
                payload.path, "a value that takes too long to validate", "a smaller value", FieldErrorType.TOO_LONG
            )
        else:
            yield from (to_field_error(payload.path, item) for item in violations)


def _forbid_unknown_fields(schema: Mapping[str, Any]) -> dict[str, Any]:
    """Default `additionalProperties` to false for every object that declares properties.

    Subschemas of allOf, anyOf and oneOf are skipped, because each may list only some of the properties.
    """
    out = dict(schema)
    if "properties" in schema:
        out["properties"] = {name: _forbid_unknown_fields(value) for name, value in schema["properties"].items()}
        if schema.get("x-kubernetes-preserve-unknown-fields") is not True:
            out.setdefault("additionalProperties", False)
    for name in ("items", "additionalProperties"):
        if isinstance(out.get(name), Mapping):
            out[name] = _forbid_unknown_fields(out[name])
    return out


MAX_SCHEMA_ERRORS: Final = 50
TYPES: Final = ("array", "boolean", "integer", "number", "object", "string")


def validate_schema(schema: Field) -> Iterator[FieldError]:
    """Require an object schema that uses only supported keywords and describes every property."""
    try:
        check_size(schema.value)
        violations = find_violations(_META_VALIDATOR, schema.value, MAX_SCHEMA_ERRORS)
    except SizeError, WorkLimitError:
        yield FieldError(
            schema.path,
            "a very large schema",
            "a schema with at most a few hundred properties",
            FieldErrorType.TOO_LONG,
        )
        return
    yield from (to_field_error(schema.path, item) for item in violations)
    if violations:
        return
    kind = schema.child("type")
    if kind.value != "object":
        yield kind.error('"object"')
    yield from _validate_descriptions(schema)


def _validate_descriptions(schema: Field) -> Iterator[FieldError]:
    properties = schema.child("properties")
    for name in properties.names():
        item = properties.child(name)
        if not item.child("description").text:
            yield item.child("description").error("a description of the property", FieldErrorType.REQUIRED)
        yield from _validate_descriptions(item)
    for name in ("items", "additionalProperties", "not"):
        if isinstance(schema.child(name).value, Mapping):
            yield from _validate_descriptions(schema.child(name))


def _check_subschema(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[Any]:
    yield from validator.descend(instance, META_SCHEMA)


def _check_schema_or_boolean(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[Any]:
    if not isinstance(instance, bool):
        yield from validator.descend(instance, META_SCHEMA)


def _check_known_keywords(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[Any]:
    """Reject keywords that the validator would silently ignore."""
    if isinstance(instance, Mapping):
        yield from (property_error(name, instance[name], META_SCHEMA) for name in _unknown_keywords(instance))


def _check_re2(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[Any]:
    if isinstance(instance, str):
        try:
            Pattern(instance)
        except PatternError as error:
            yield keyword_error(str(error))


def _check_items_present(validator: Any, value: Any, instance: Any, schema: Any) -> Iterator[Any]:
    if isinstance(instance, Mapping) and instance.get("type") == "array" and "items" not in instance:
        yield property_error("items", None, {})


def _unknown_keywords(instance: Mapping[str, Any]) -> list[str]:
    return [
        name
        for name in instance
        if name not in META_SCHEMA["properties"]
        and (not str(name).startswith("x-") or name == "x-kubernetes-validations")
    ]


_COUNT_SCHEMA: Final = {"type": "integer", "minimum": 0}
_SCHEMA_LIST: Final = {"type": "array", "minItems": 1, "items": {"schema": True}}
META_SCHEMA: Final[dict[str, Any]] = {
    "type": "object",
    "known": True,
    "itemSchema": True,
    "properties": {
        "title": {"type": "string"},
        "description": {"type": "string"},
        "type": {"type": "string", "enum": list(TYPES)},
        "format": {"type": "string"},
        "nullable": {"type": "boolean"},
        "enum": {"type": "array", "minItems": 1},
        "default": {},
        "example": {},
        "deprecated": {"type": "boolean"},
        "readOnly": {"type": "boolean"},
        "writeOnly": {"type": "boolean"},
        "minimum": {"type": "number"},
        "maximum": {"type": "number"},
        "exclusiveMinimum": {"type": "boolean"},
        "exclusiveMaximum": {"type": "boolean"},
        "multipleOf": {"type": "number", "minimum": 0, "exclusiveMinimum": True},
        "minLength": _COUNT_SCHEMA,
        "maxLength": _COUNT_SCHEMA,
        "pattern": {"type": "string", "re2": True},
        "minItems": _COUNT_SCHEMA,
        "maxItems": _COUNT_SCHEMA,
        "uniqueItems": {"type": "boolean"},
        "items": {"schema": True},
        "minProperties": _COUNT_SCHEMA,
        "maxProperties": _COUNT_SCHEMA,
        "required": {"type": "array", "minItems": 1, "uniqueItems": True, "items": {"type": "string"}},
        "properties": {"type": "object", "additionalProperties": {"schema": True}},
        "additionalProperties": {"schemaOrBoolean": True},
        "allOf": _SCHEMA_LIST,
        "anyOf": _SCHEMA_LIST,
        "oneOf": _SCHEMA_LIST,
        "not": {"schema": True},
        "discriminator": {"type": "object"},
        "externalDocs": {"type": "object"},
    },
}
_META_VALIDATOR: Final = make_validator(
    {
        "schema": _check_subschema,
        "schemaOrBoolean": _check_schema_or_boolean,
        "known": _check_known_keywords,
        "re2": _check_re2,
        "itemSchema": _check_items_present,
    },
    META_SCHEMA,
)
