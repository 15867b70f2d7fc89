"""The keywords of an `openAPIV3Schema`: which there are, what their values must be, which are not supported.

Owns the faults of single keywords. How keywords must go together is judged in `structure`.

How a schema may declare list and map types.

Owns the faults of `x-kubernetes-list-type`, `-list-map-keys` and `-map-type`. Uniqueness in objects is in `uniqueness`.

How a schema may declare `x-kubernetes-validations`.

Owns the faults of the entries themselves. Their expressions are compiled in `cel.rules`.

Judges an `openAPIV3Schema` itself: is it structural, and does it use only what Kubernetes supports.

Owns how keywords must go together, worded as the refusal of a CustomResourceDefinition words it. Lists and rules are
judged in `listrule` and `validation`; never looks at objects.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from enum import Enum
from typing import Any, Final

from standalone.schema.errors import FieldError, forbidden, invalid, not_supported, required
from standalone.schema.formats import Pattern

TYPES: Final = ("array", "boolean", "integer", "number", "object", "string")
REASONS: Final = ("FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired")
SCHEMA_LISTS: Final = ("allOf", "anyOf", "oneOf")
_UNSUPPORTED: Final = ("id", "additionalItems", "patternProperties", "definitions", "dependencies", "$ref")


def _is_string(value: Any) -> bool:
    return isinstance(value, str)


def _is_boolean(value: Any) -> bool:
    return isinstance(value, bool)


def _is_number(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)


def _is_integer(value: Any) -> bool:
    return isinstance(value, int) and not isinstance(value, bool)


def _is_string_list(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(item, str) for item in value)


def _is_object_list(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(item, Mapping) for item in value)


def _is_object(value: Any) -> bool:
    return isinstance(value, Mapping)


def _is_object_map(value: Any) -> bool:
    return isinstance(value, Mapping) and all(isinstance(item, Mapping) for item in value.values())


def _is_schema_or_boolean(value: Any) -> bool:
    return isinstance(value, Mapping | bool)


_EXPECTED: Final[Mapping[Callable[[Any], bool], str]] = {
    _is_string: "a string",
    _is_boolean: "a boolean",
    _is_number: "a number",
    _is_integer: "an integer",
    _is_string_list: "a list of strings",
    _is_object_list: "a list of objects",
    _is_object: "an object",
    _is_object_map: "an object whose members are schemas",
    _is_schema_or_boolean: "a schema or a boolean",
}
_KEYWORD_TYPES: Final[Mapping[str, Callable[[Any], bool]]] = {
    **dict.fromkeys(("type", "format", "title", "description", "pattern"), _is_string),
    **dict.fromkeys(("nullable", "uniqueItems", "exclusiveMaximum", "exclusiveMinimum"), _is_boolean),
    **dict.fromkeys(("maximum", "minimum", "multipleOf"), _is_number),
    **dict.fromkeys(("maxLength", "minLength", "maxItems", "minItems", "maxProperties", "minProperties"), _is_integer),
    **dict.fromkeys(("required", "x-kubernetes-list-map-keys"), _is_string_list),
    **dict.fromkeys((*SCHEMA_LISTS, "x-kubernetes-validations"), _is_object_list),
    **dict.fromkeys(
        (
            "x-kubernetes-preserve-unknown-fields",
            "x-kubernetes-embedded-resource",
            "x-kubernetes-int-or-string",
        ),
        _is_boolean,
    ),
    **dict.fromkeys(("x-kubernetes-list-type", "x-kubernetes-map-type"), _is_string),
    "properties": _is_object_map,
    "additionalProperties": _is_schema_or_boolean,
    "items": _is_object,
    "not": _is_object,
    "enum": lambda value: isinstance(value, list),
}


def validate_keyword_types(schema: Mapping[str, Any], path: str) -> list[FieldError]:
    """Return a fault for each keyword, here and below, whose value is of the wrong kind.

    Nothing else can be said of a schema before these are mended.
    """
    errors = []
    for name, is_valid in _KEYWORD_TYPES.items():
        value = schema.get(name)
        if value is not None and not is_valid(value):
            errors.append(invalid(f"{path}.{name}", value, f"must be {_EXPECTED.get(is_valid, 'a list')}"))
    if errors:
        return errors
    return [
        error
        for child, child_path in iter_subschemas(schema, path)
        for error in validate_keyword_types(child, child_path)
    ]


def iter_subschemas(schema: Mapping[str, Any], path: str) -> Iterator[tuple[Mapping[str, Any], str]]:
    """Yield the schemas directly below with their paths, those inside junctors included."""
    for name, child in (schema.get("properties") or {}).items():
        yield child, f"{path}.properties[{name}]"
    if isinstance(schema.get("additionalProperties"), Mapping):
        yield schema["additionalProperties"], f"{path}.additionalProperties"
    for keyword in ("items", "not"):
        if schema.get(keyword) is not None:
            yield schema[keyword], f"{path}.{keyword}"
    for keyword in SCHEMA_LISTS:
        for index, child in enumerate(schema.get(keyword) or ()):
            yield child, f"{path}.{keyword}[{index}]"


def validate_keywords(schema: Mapping[str, Any], path: str) -> list[FieldError]:
    """Return the faults of single keywords at one position."""
    errors = []
    kind = schema.get("type")
    if kind and kind not in TYPES:
        errors.append(not_supported(f"{path}.type", kind, TYPES))
    if kind == "null":
        detail = "type cannot be set to null, use nullable as an alternative"
        errors.append(forbidden(f"{path}.type", detail))
    errors.extend(forbidden(f"{path}.{name}", f"{name} is not supported") for name in _UNSUPPORTED if schema.get(name))
    if schema.get("uniqueItems"):
        detail = "uniqueItems cannot be set to true since the runtime complexity becomes quadratic"
        errors.append(forbidden(f"{path}.uniqueItems", detail))
    if schema.get("pattern"):
        try:
            Pattern(schema["pattern"])
        except ValueError as error:
            detail = f"must be a valid regular expression, but isn't: {error}"
            errors.append(invalid(f"{path}.pattern", schema["pattern"], detail))
    if schema.get("x-kubernetes-preserve-unknown-fields") is False:
        errors.append(invalid(f"{path}.x-kubernetes-preserve-unknown-fields", False, "must be true or undefined"))
    return errors


_LIST_TYPES: Final = ("atomic", "set", "map")
_MAP_TYPES: Final = ("atomic", "granular")
_KEYS: Final = "x-kubernetes-list-map-keys"
_LIST_TYPE: Final = "x-kubernetes-list-type"
_MAP_TYPE: Final = "x-kubernetes-map-type"


def validate_list_and_map_types(schema: Mapping[str, Any], path: str) -> list[FieldError]:
    """Return the faults of list and map types at one position."""
    errors = _validate_declared_type(schema, path, _MAP_TYPE, "object", _MAP_TYPES)
    errors += _validate_declared_type(schema, path, _LIST_TYPE, "array", _LIST_TYPES)
    list_type, keys = schema.get(_LIST_TYPE), schema.get(_KEYS) or []
    if keys and list_type is None:
        errors.append(required(f"{path}.{_LIST_TYPE}", f"must be map if {_KEYS} is non-empty"))
    elif keys and list_type != "map":
        errors.append(invalid(f"{path}.{_LIST_TYPE}", list_type, f"must be map if {_KEYS} is non-empty"))
    if list_type == "map":
        errors += _validate_map_list(schema, path, keys)
    if list_type == "set" and schema.get("type") == "array" and schema.get("items") is not None:
        errors += _validate_set_item(schema["items"], f"{path}.items")
    if list_type in ("map", "set") and (schema.get("items") or {}).get("nullable"):
        errors.append(forbidden(f"{path}.items.nullable", f"cannot be nullable when {_LIST_TYPE} is {list_type}"))
    return errors


def _validate_declared_type(
    schema: Mapping[str, Any], path: str, keyword: str, kind: str, allowed: tuple[str, ...]
) -> list[FieldError]:
    declared = schema.get(keyword)
    if declared is None:
        return []
    errors = []
    found = schema.get("type") or ""
    if not found:
        errors.append(required(f"{path}.type", f"must be {kind} if {keyword} is specified"))
    elif found != kind:
        errors.append(invalid(f"{path}.type", found, f"must be {kind} if {keyword} is specified"))
    if declared not in allowed:
        errors.append(not_supported(f"{path}.{keyword}", declared, allowed))
    return errors


def _validate_set_item(items: Mapping[str, Any], path: str) -> list[FieldError]:
    detail = f"must be atomic as item of a list with {_LIST_TYPE}=set"
    if items.get("type") == "array" and items.get(_LIST_TYPE) not in (None, "atomic"):
        return [invalid(f"{path}.{_LIST_TYPE}", items.get(_LIST_TYPE), detail)]
    if items.get("type") == "object" and items.get(_MAP_TYPE) != "atomic":
        return [invalid(f"{path}.{_MAP_TYPE}", items.get(_LIST_TYPE), detail)]
    return []


def _validate_map_list(schema: Mapping[str, Any], path: str, keys: list[str]) -> list[FieldError]:
    errors = []
    if not keys:
        errors.append(required(f"{path}.{_KEYS}", f"must not be empty if {_LIST_TYPE} is map"))
    items = schema.get("items")
    if items is None:
        return [*errors, required(f"{path}.items", f"must have a schema if {_LIST_TYPE} is map")]
    if items.get("type") != "object":
        found = items.get("type") or ""
        detail = f"must be object if parent array's {_LIST_TYPE} is map"
        return [*errors, invalid(f"{path}.items.type", found, detail)]
    for index, key in enumerate(keys):
        errors += _validate_map_key(items, path, key, keys)
        if key in keys[:index]:
            errors.append(invalid(f"{path}.{_KEYS}", keys, "must not contain duplicate entries"))
    return errors


def _validate_map_key(items: Mapping[str, Any], path: str, key: str, keys: list[str]) -> list[FieldError]:
    prop = (items.get("properties") or {}).get(key)
    if prop is None:
        return [invalid(f"{path}.{_KEYS}", keys, "entries must all be names of item properties")]
    errors = []
    child_path = f"{path}.items.properties[{key}]"
    if prop.get("type") in ("array", "object"):
        detail = f"must be a scalar type if parent array's {_LIST_TYPE} is map"
        errors.append(invalid(f"{child_path}.type", items.get("type"), detail))
    if key not in (items.get("required") or ()) and prop.get("default") is None:
        detail = f"this property is in {_KEYS}, so it must have a default or be a required property"
        errors.append(required(f"{child_path}.default", detail))
    if prop.get("nullable"):
        errors.append(forbidden(f"{child_path}.nullable", f"this property is in {_KEYS}, so it cannot be nullable"))
    return errors


_LINE_BREAK: Final = re.compile(r"[\n\r]")
_RULE_STRING_FIELDS: Final = ("rule", "message", "messageExpression", "reason", "fieldPath")


def validate_rule_entries(schema: Mapping[str, Any], path: str) -> list[FieldError]:
    """Return the faults of the rules' entries at one position."""
    errors: list[FieldError] = []
    for index, entry in enumerate(schema.get("x-kubernetes-validations") or ()):
        current_path = f"{path}.x-kubernetes-validations[{index}]"
        type_errors = [
            invalid(f"{current_path}.{name}", entry[name], "must be a string")
            for name in _RULE_STRING_FIELDS
            if entry.get(name) is not None and not isinstance(entry[name], str)
        ]
        errors += type_errors or _validate_rule_entry(entry, current_path)
    return errors


def _validate_rule_entry(entry: Mapping[str, Any], path: str) -> list[FieldError]:
    errors = _validate_rule_text(entry, path)
    expression = entry.get("messageExpression") or ""
    if expression and not expression.strip():
        errors.append(required(f"{path}.messageExpression", "messageExpression must be non-empty if specified"))
    reason = entry.get("reason")
    if reason is not None and reason not in REASONS:
        errors.append(not_supported(f"{path}.reason", reason, REASONS))
    field_path = entry.get("fieldPath") or ""
    if field_path and not field_path.strip():
        errors.append(invalid(f"{path}.fieldPath", field_path, "must be non-empty if specified"))
    if _LINE_BREAK.search(field_path):
        errors.append(invalid(f"{path}.fieldPath", field_path, "must not contain line breaks"))
    optional = entry.get("optionalOldSelf")
    if optional is not None and not isinstance(optional, bool):
        errors.append(invalid(f"{path}.optionalOldSelf", optional, "must be a boolean"))
    return errors


def _validate_rule_text(entry: Mapping[str, Any], path: str) -> list[FieldError]:
    """At most one fault of rule and message, the first that hides the others."""
    rule, message = (entry.get("rule") or "").strip(), entry.get("message") or ""
    if not rule:
        return [required(f"{path}.rule", "rule is not specified")]
    if message and not message.strip():
        return [invalid(f"{path}.message", message, "must be non-empty if specified")]
    if _LINE_BREAK.search(message.strip()):
        return [invalid(f"{path}.message", message, "must not contain line breaks")]
    if _LINE_BREAK.search(rule) and not message:
        return [required(f"{path}.message", "message must be specified if rule contains line breaks")]
    return []


Schema = Mapping[str, Any]


class Level(Enum):
    """Where a schema stands; decides how a missing type is told."""

    ROOT = "at the root"
    ITEM = "for specified array items"
    FIELD = "for specified object fields"


_RESOURCE_FIELDS: Final = ("apiVersion", "kind", "metadata")
_ONLY_OUTSIDE_JUNCTORS: Final = (
    ("type", "must be empty to be structural"),
    ("default", "must be undefined to be structural"),
    ("title", "must be empty to be structural"),
    ("description", "must be empty to be structural"),
    ("nullable", "must be false to be structural"),
    ("x-kubernetes-preserve-unknown-fields", "must be false to be structural"),
    ("x-kubernetes-embedded-resource", "must be false to be structural"),
    ("x-kubernetes-int-or-string", "must be false to be structural"),
    ("x-kubernetes-list-map-keys", "must be empty to be structural"),
    ("x-kubernetes-list-type", "must be undefined to be structural"),
    ("x-kubernetes-map-type", "must be undefined to be structural"),
    ("x-kubernetes-validations", "must be empty to be structural"),
)
_INT_OR_STRING: Final = [{"type": "integer"}, {"type": "string"}]


def validate_schema(schema: Schema, path: str) -> list[FieldError]:
    """Return every fault of a schema, by path and message; empty when objects can be held against it."""
    if errors := validate_keyword_types(schema, path):
        return errors
    errors = _validate_node(schema, path, Level.ROOT) + _validate_completeness(schema, path)
    if schema.get("nullable"):
        errors.append(forbidden(f"{path}.nullable", "nullable cannot be true at the root"))
    distinct = {error.message: error for error in errors}
    return [distinct[message] for message in sorted(distinct)]


def _validate_node(schema: Schema, path: str, level: Level) -> list[FieldError]:
    errors = validate_keywords(schema, path) + _validate_type(schema, path, level)
    errors += validate_list_and_map_types(schema, path) + validate_rule_entries(schema, path)
    errors += _validate_additional_properties(schema, path, level) + _validate_resource(schema, path, level)
    errors += _validate_junctor(schema, path)
    for name, child in (schema.get("properties") or {}).items():
        child_path = f"{path}.properties[{name}]"
        if level is Level.ROOT and name in _RESOURCE_FIELDS:
            errors += _forbid_defaults(child, child_path, f"must not be set in top-level {name}")
        errors += _validate_node(child, child_path, Level.FIELD)
    if schema.get("items") is not None:
        errors += _validate_node(schema["items"], f"{path}.items", Level.ITEM)
    if isinstance(schema.get("additionalProperties"), Mapping):
        errors += _validate_node(schema["additionalProperties"], f"{path}.additionalProperties", Level.FIELD)
    return errors


def _forbid_defaults(schema: Schema, path: str, detail: str) -> list[FieldError]:
    errors = [] if schema.get("default") is None else [forbidden(f"{path}.default", detail)]
    return errors + [
        error
        for child, child_path in iter_subschemas(schema, path)
        for error in _forbid_defaults(child, child_path, detail)
    ]


def _validate_type(schema: Schema, path: str, level: Level) -> list[FieldError]:
    kind = schema.get("type") or ""
    errors = []
    if schema.get("x-kubernetes-embedded-resource"):
        detail = "must be object if x-kubernetes-embedded-resource is true"
        if not kind:
            errors.append(required(f"{path}.type", detail))
        elif kind != "object":
            errors.append(invalid(f"{path}.type", kind, detail))
    elif not kind and not _any_type_allowed(schema):
        errors.append(required(f"{path}.type", f"must not be empty {level.value}"))
    if level is Level.ROOT and kind and kind != "object":
        errors.append(invalid(f"{path}.type", kind, "must be object at the root"))
    if kind == "array" and schema.get("items") is None:
        errors.append(required(f"{path}.items", "must be specified"))
    if schema.get("x-kubernetes-int-or-string"):
        detail = "must be false if x-kubernetes-int-or-string is true"
        names = ("x-kubernetes-preserve-unknown-fields", "x-kubernetes-embedded-resource")
        errors.extend(invalid(f"{path}.{name}", True, detail) for name in names if schema.get(name))
    return errors


def _any_type_allowed(schema: Schema) -> bool:
    return bool(schema.get("x-kubernetes-int-or-string") or schema.get("x-kubernetes-preserve-unknown-fields"))


def _validate_additional_properties(schema: Schema, path: str, level: Level) -> list[FieldError]:
    additional = schema.get("additionalProperties")
    if additional is None:
        return []
    child_path = f"{path}.additionalProperties"
    errors = []
    if level is Level.ROOT:
        errors.append(forbidden(child_path, "must not be used at the root"))
    if schema.get("properties") and additional is not True:
        errors.append(forbidden(child_path, "additionalProperties and properties are mutual exclusive"))
    if schema.get("x-kubernetes-embedded-resource"):
        errors.append(forbidden(child_path, "must not be used if x-kubernetes-embedded-resource is set"))
    return errors


def _validate_resource(schema: Schema, path: str, level: Level) -> list[FieldError]:
    """What a whole object, or an embedded one, says of apiVersion, kind and metadata."""
    properties = schema.get("properties") or {}
    embedded = bool(schema.get("x-kubernetes-embedded-resource"))
    errors = []
    if embedded and not schema.get("x-kubernetes-preserve-unknown-fields") and not properties:
        detail = (
            "must not be empty if x-kubernetes-embedded-resource is true without x-kubernetes-preserve-unknown-fields"
        )
        errors.append(required(f"{path}.properties", detail))
    if level is not Level.ROOT and not embedded:
        return errors
    for name, kind in (("apiVersion", "string"), ("kind", "string"), ("metadata", "object")):
        child = properties.get(name)
        if child is not None and child.get("type") != kind:
            found = child.get("type") or ""
            errors.append(invalid(f"{path}.properties[{name}].type", found, f"must be {kind}"))
    metadata = properties.get("metadata")
    if level is Level.ROOT and metadata is not None and not _constrains_only_names(metadata):
        detail = "must not specify anything other than name and generateName, but metadata is implicitly specified"
        errors.append(forbidden(f"{path}.properties[metadata]", detail))
    return errors


def _constrains_only_names(metadata: Schema) -> bool:
    keywords = {name for name, value in metadata.items() if value not in (None, "", [], {}, False)}
    names = set(metadata.get("properties") or {})
    return (
        keywords <= {"type", "default", "properties", "description"}
        and names <= {"name", "generateName"}
        and ("description" not in keywords)
    )


def _validate_junctor(schema: Schema, path: str) -> list[FieldError]:
    """Inside allOf, anyOf, oneOf and not, only values are judged: structure belongs outside."""
    errors: list[FieldError] = []
    for keyword in SCHEMA_LISTS:
        choices = schema.get(keyword) or ()
        if keyword == "anyOf" and list(choices) == _INT_OR_STRING:
            continue
        for index, child in enumerate(choices):
            types_allowed = keyword == "allOf" and index == 0
            errors += _validate_nested(child, f"{path}.{keyword}[{index}]", any_of_types_allowed=types_allowed)
    if schema.get("not") is not None:
        errors += _validate_nested(schema["not"], f"{path}.not", any_of_types_allowed=False)
    return errors


def _validate_nested(schema: Schema, path: str, *, any_of_types_allowed: bool) -> list[FieldError]:
    errors = [error for error in validate_keywords(schema, path) if not error.field.endswith(".type")]
    errors.extend(forbidden(f"{path}.{name}", detail) for name, detail in _ONLY_OUTSIDE_JUNCTORS if schema.get(name))
    if schema.get("additionalProperties") not in (None, False):
        errors.append(forbidden(f"{path}.additionalProperties", "must be undefined to be structural"))
    properties = schema.get("properties") or {}
    if "metadata" in properties:
        errors.append(forbidden(f"{path}.properties[metadata]", "must not be specified in a nested context"))
    for name, child in properties.items():
        errors += _validate_nested(child, f"{path}.properties[{name}]", any_of_types_allowed=False)
    if schema.get("items") is not None:
        errors += _validate_nested(schema["items"], f"{path}.items", any_of_types_allowed=False)
    if any_of_types_allowed and schema.get("anyOf") == _INT_OR_STRING:
        schema = {name: value for name, value in schema.items() if name != "anyOf"}
    return errors + _validate_junctor(schema, path)


def _validate_completeness(skeleton: Schema, path: str) -> list[FieldError]:
    """Whatever a junctor of the root judges must be specified outside of it, on the spine, too."""
    errors: list[FieldError] = []
    for keyword in SCHEMA_LISTS:
        for index, child in enumerate(skeleton.get(keyword) or ()):
            errors += _find_unspecified_fields(skeleton, child, f"{path}.{keyword}[{index}]", path)
    if skeleton.get("not") is not None:
        errors += _find_unspecified_fields(skeleton, skeleton["not"], f"{path}.not", path)
    return errors


def _find_unspecified_fields(
    skeleton: Schema, nested: Schema, nested_path: str, skeleton_path: str
) -> list[FieldError]:
    errors: list[FieldError] = []
    detail = f"because it is defined in {nested_path}"
    for name, child in (nested.get("properties") or {}).items():
        skeleton_child = (skeleton.get("properties") or {}).get(name)
        if skeleton_child is None:
            errors.append(required(f"{skeleton_path}.properties[{name}]", f"{detail}.properties[{name}]"))
        else:
            errors += _find_unspecified_fields(
                skeleton_child, child, f"{nested_path}.properties[{name}]", f"{skeleton_path}.properties[{name}]"
            )
    if nested.get("items") is not None:
        if skeleton.get("items") is None:
            errors.append(required(f"{skeleton_path}.items", f"{detail}.items"))
        else:
            errors += _find_unspecified_fields(
                skeleton["items"], nested["items"], f"{nested_path}.items", f"{skeleton_path}.items"
            )
    for keyword in SCHEMA_LISTS:
        for index, child in enumerate(nested.get(keyword) or ()):
            errors += _find_unspecified_fields(skeleton, child, f"{nested_path}.{keyword}[{index}]", skeleton_path)
    if nested.get("not") is not None:
        errors += _find_unspecified_fields(skeleton, nested["not"], f"{nested_path}.not", skeleton_path)
    return errors
