"""Check that a CRD schema is structural and uses only keywords that the embedded API enforces."""

from collections.abc import Iterator, Mapping
from typing import Any, Final, get_args, get_origin

from dns_api.standalone.schema.errors import UNSUPPORTED, FieldError, forbidden, invalid, not_supported, required
from dns_api.standalone.schema.formats import FORMATS_BY_TYPE, Pattern

type Schema = Mapping[str, Any]

_LIST_TYPE: Final = "x-kubernetes-list-type"
_MAP_TYPE: Final = "x-kubernetes-map-type"
_MAP_KEYS: Final = "x-kubernetes-list-map-keys"
_RULES: Final = "x-kubernetes-validations"
_INT_OR_STRING: Final = "x-kubernetes-int-or-string"
_PRESERVE_UNKNOWN: Final = "x-kubernetes-preserve-unknown-fields"

_VALUE_KEYWORDS: Final[Schema] = {
    **dict.fromkeys(("maxLength", "minLength", "maxItems", "minItems", "maxProperties", "minProperties"), int),
    **dict.fromkeys(("maximum", "minimum"), float),
    **dict.fromkeys(("format", "pattern"), str),
    **dict.fromkeys(("items", "not", "properties"), dict),
    **dict.fromkeys(("anyOf", "oneOf", "enum"), list),
    "required": list[str],
}
"""The keywords that are also allowed inside anyOf, oneOf and not, with their types."""
_KEYWORDS: Final[Schema] = {
    **_VALUE_KEYWORDS,
    **dict.fromkeys(("type", "title", "description", _LIST_TYPE, _MAP_TYPE), str),
    **dict.fromkeys(("nullable", _INT_OR_STRING, _PRESERVE_UNKNOWN), bool),
    **dict.fromkeys(("default", "example", "externalDocs"), object),
    "additionalProperties": dict,
    _MAP_KEYS: list[str],
    _RULES: list[dict],  # type: ignore[type-arg]  # read at run time
}
_CHOICES: Final = {
    "type": ("array", "boolean", "integer", "number", "object", "string"),
    _LIST_TYPE: ("atomic", "set", "map"),
    _MAP_TYPE: ("atomic", "granular"),
}


def validate_schema(schema: Schema, path: str) -> list[FieldError]:
    """Return the errors of an `openAPIV3Schema` whose own field path is `path`."""
    errors = list(_validate_node(schema, path, in_junctor=False))
    if errors:
        return errors
    if schema.get("type") != "object":
        errors.append(invalid(f"{path}.type", schema.get("type"), "must be object at the root"))
    misplaced = [name for name in ("nullable", "additionalProperties", "anyOf", "oneOf", "not") if schema.get(name)]
    errors += [forbidden(f"{path}.{name}", f"{UNSUPPORTED} at the root of a schema") for name in misplaced]
    for name, kind in (("apiVersion", "string"), ("kind", "string"), ("metadata", "object")):
        child = (schema.get("properties") or {}).get(name)
        if child and (child.get("type") != kind or child.keys() - {"type", "description"}):
            errors.append(forbidden(f"{path}.properties[{name}]", f"anything but type: {kind} is {UNSUPPORTED}"))
    return errors


def _validate_node(schema: Any, path: str, *, in_junctor: bool) -> Iterator[FieldError]:
    if not isinstance(schema, dict):
        yield invalid(path, schema, "must be a schema object")
        return
    schema = {name: value for name, value in schema.items() if value is not None}
    if schema.get("anyOf") == [{"type": "integer"}, {"type": "string"}]:
        del schema["anyOf"]  # controller-gen adds this to every int-or-string field.
    errors = list(_validate_keywords(schema, path, _VALUE_KEYWORDS if in_junctor else _KEYWORDS))
    if not errors:
        for step, child in _subschemas(schema):
            nested = in_junctor or step.startswith(("anyOf", "oneOf", "not"))
            errors += _validate_node(child, f"{path}.{step}", in_junctor=nested)
    yield from errors
    # The structural rules assume well-formed keywords, and a junctor only constrains values.
    if not errors and not in_junctor:
        yield from _validate_structure(schema, path)
        yield from _validate_cel_rules(schema, path)


def _subschemas(schema: Schema) -> Iterator[tuple[str, Any]]:
    """Yield each directly nested schema with the step that leads to it."""
    for name, child in schema.get("properties", {}).items():
        yield f"properties[{name}]", child
    for keyword in ("items", "additionalProperties", "not"):
        if keyword in schema:
            yield keyword, schema[keyword]
    for keyword in ("anyOf", "oneOf"):
        for index, child in enumerate(schema.get(keyword, ())):
            yield f"{keyword}[{index}]", child


def _validate_keywords(schema: Schema, path: str, allowed: Schema) -> Iterator[FieldError]:
    for name, value in schema.items():
        field = f"{path}.{name}"
        if name not in allowed:
            yield forbidden(field, f"{UNSUPPORTED}; remove it")
        elif not _has_type(value, allowed[name]):
            yield invalid(field, value, f"a value of this type is {UNSUPPORTED}")
        elif name in _CHOICES and value not in _CHOICES[name]:
            yield not_supported(field, value, _CHOICES[name])
        elif name == "format" and value not in FORMATS_BY_TYPE.get(str(schema.get("type", "string")), ()):
            yield invalid(field, value, f"{UNSUPPORTED}; remove it or use a pattern")
        elif name == "pattern":
            try:
                Pattern(value)
            except ValueError as error:
                yield invalid(field, value, f"must be a valid regular expression: {error}")


def _has_type(value: Any, expected: Any) -> bool:
    if get_origin(expected) is list:
        return type(value) is list and all(type(item) in get_args(expected) for item in value)
    return expected in (object, type(value)) or (expected is float and type(value) is int)


def _validate_structure(schema: Schema, path: str) -> Iterator[FieldError]:
    kind = schema.get("type")
    if not (kind or schema.get(_INT_OR_STRING) or schema.get(_PRESERVE_UNKNOWN)):
        yield required(f"{path}.type", "must not be empty for specified object fields")
    if kind == "array" and "items" not in schema:
        yield required(f"{path}.items", "must be specified")
    if schema.get("properties") and "additionalProperties" in schema:
        yield forbidden(f"{path}.additionalProperties", "must not be combined with properties")
    if schema.get(_PRESERVE_UNKNOWN) is False:
        yield invalid(f"{path}.{_PRESERVE_UNKNOWN}", False, "must be true or undefined")
    for keyword, expected in ((_LIST_TYPE, "array"), (_MAP_TYPE, "object")):
        if keyword in schema and kind != expected:
            yield invalid(f"{path}.type", kind, f"must be {expected} if {keyword} is specified")
    yield from _validate_list(schema, path)


def _validate_cel_rules(schema: Schema, path: str) -> Iterator[FieldError]:
    for index, rule in enumerate(schema.get(_RULES, ())):
        yield from _validate_keywords(rule, f"{path}.{_RULES}[{index}]", {"rule": str, "message": str})
        if not rule.get("rule"):
            yield required(f"{path}.{_RULES}[{index}].rule")
        elif len(str(rule.get("message") or rule["rule"]).strip().splitlines()) != 1:
            yield required(f"{path}.{_RULES}[{index}].message", "must be a single non-empty line")


def _validate_list(schema: Schema, path: str) -> Iterator[FieldError]:
    items, keys = schema.get("items", {}), schema.get(_MAP_KEYS, [])
    if bool(keys) != (schema.get(_LIST_TYPE) == "map") or len(set(keys)) != len(keys):
        yield invalid(f"{path}.{_MAP_KEYS}", keys, f"must list distinct keys if and only if {_LIST_TYPE} is map")
    if schema.get(_LIST_TYPE) == "set" and not _is_scalar(items):
        yield forbidden(f"{path}.items", f"a set of objects, lists or nullable values is {UNSUPPORTED}")
    if keys and (items.get("type") != "object" or items.get("nullable")):
        yield forbidden(f"{path}.items", f"must be a non-nullable object if {_LIST_TYPE} is map")
    for key in keys:
        child = (items.get("properties") or {}).get(key, {})
        if not _is_scalar(child) or (key not in (items.get("required") or ()) and child.get("default") is None):
            yield invalid(f"{path}.{_MAP_KEYS}", key, "must be a non-nullable scalar that is required or has a default")


def _is_scalar(schema: Schema) -> bool:
    return bool(schema) and schema.get("type") not in ("array", "object") and not schema.get("nullable")
