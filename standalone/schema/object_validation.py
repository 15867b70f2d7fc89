"""allOf, anyOf, oneOf and not: which alternatives hold, and whose objections are worth showing.

Owns the summary faults and the choice of the closest alternative. The alternatives themselves are judged by `check`.

Validates a value against its schema node, with the messages of Kubernetes' OpenAPI validator.

Owns types, limits, enums, formats, required fields and the walk. `junctor` owns allOf, anyOf, oneOf and not;
`uniqueness` set and map lists; `cel` validation rules. Never changes the value.

Set and map lists: their items, or their items' keys, must be unique.

Owns the duplicate faults. `check` owns the shape of the items.

Objects inside objects (`x-kubernetes-embedded-resource`): their type and metadata.

Owns what an embedded object must say of itself. The rest of it is judged by its own schema; the metadata of the outer
object is not judged here.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from typing import Any, Final

from standalone.schema import go_format
from standalone.schema.equality import json_equal
from standalone.schema.errors import (
    NO_FIELD,
    FieldError,
    FieldPath,
    duplicate,
    format_path,
    format_path_with_keys,
    invalid,
    not_supported,
    required,
    too_long,
    too_many,
    type_invalid,
)
from standalone.schema.formats import Pattern, matches_format
from standalone.schema.node import (
    ABSENT,
    INT64,
    NATIVE_FORMATS,
    ListType,
    SchemaNode,
    ValueConstraints,
    correlate_items,
    correlate_property,
    json_type,
    matches_type,
)

Validator = Callable[[SchemaNode, Any, FieldPath | None], list[FieldError]]
"""Returns what is wrong with a value at a path, judged against one node."""


def check_junctors(
    node: SchemaNode, value: Any, path: FieldPath | None, errors: list[FieldError], validate: Validator
) -> None:
    """Append what the junctors of `node` object to."""
    name = go_format.quote(format_path(path))
    if node.any_of:
        errors.extend(
            _validate_any_of(node.any_of, value, [validate(choice, value, path) for choice in node.any_of], name)
        )
    if node.one_of:
        errors.extend(
            _validate_one_of(node.one_of, value, [validate(choice, value, path) for choice in node.one_of], name)
        )
    if node.all_of:
        errors.extend(_validate_all_of([validate(part, value, path) for part in node.all_of], name))
    if node.not_ is not None and not validate(node.not_, value, path):
        errors.append(_summary_error(f"{name} must not validate the schema (not)"))


def _validate_any_of(
    choices: Sequence[SchemaNode], value: Any, results: Sequence[list[FieldError]], name: str
) -> list[FieldError]:
    if not all(results):
        return []
    summary = _summary_error(f"{name} must validate at least one schema (anyOf)")
    return [summary, *_best_match_errors(choices, value, results)]


def _validate_one_of(
    choices: Sequence[SchemaNode], value: Any, results: Sequence[list[FieldError]], name: str
) -> list[FieldError]:
    valid_count = sum(not errors for errors in results)
    if valid_count == 1:
        return []
    found = f"Found {valid_count} valid alternatives" if valid_count else "Found none valid"
    summary = _summary_error(f"{name} must validate one and only one schema (oneOf). {found}")
    return [summary] if valid_count else [summary, *_best_match_errors(choices, value, results)]


def _validate_all_of(results: Sequence[list[FieldError]], name: str) -> list[FieldError]:
    if not any(results):
        return []
    suffix = ". None validated" if all(results) else ""
    errors = [error for result in results for error in result]
    return [*errors, _summary_error(f"{name} must validate all the schemas (allOf){suffix}")]


def _summary_error(detail: str) -> FieldError:
    return invalid(NO_FIELD, "", detail)


def _best_match_errors(
    choices: Sequence[SchemaNode], value: Any, results: Sequence[list[FieldError]]
) -> list[FieldError]:
    """Return the objections of the alternative with the most parts that hold; the first one wins a tie."""
    scores = [_score_match(choice, value) for choice in choices]
    return results[scores.index(max(scores))]


def _score_match(node: SchemaNode, value: Any) -> int:
    """Count what holds the way Kubernetes counts it when it picks the objections to report.

    Two for the node, two for its junctors and what they add, one or two for its type, and for what the value holds.
    """
    if value is None:
        return int(not node.types or node.nullable)
    kind = json_type(value)
    typed = 1 + matches_type(node, value, kind) if node.types or node.format else 0
    score = 4 + typed + sum(_score_match(part, value) for part in node.all_of)
    for choices in (node.any_of, node.one_of):
        score += max((_score_match(choice, value) for choice in choices), default=0)
    if kind == "string":
        return score + 1 + bool(node.format)
    if kind in ("integer", "number"):
        return score + 2
    if kind == "array":
        return score + 2 + sum(_score_match(node.items, item) for item in value if node.items is not None)
    if kind == "object":
        children = ((node.properties.get(name, node.additional), member) for name, member in value.items())
        return score + 1 + sum(_score_match(child, member) for child, member in children if child is not None)
    return score


_INT32: Final = range(-(1 << 31), 1 << 31)
_FLOAT32_MAX: Final = 3.4028234663852886e38


def check_value(node: SchemaNode, value: Any, old: Any, path: FieldPath | None, errors: list[FieldError]) -> None:
    """Append what is wrong with `value`.

    `old` is the correlated earlier value, or ABSENT: an unchanged sub-tree is not judged again (ratcheting), so that
    objects stored under an older schema can still be updated and a small edit in a large object stays cheap.
    """
    if old is not ABSENT and json_equal(value, old):
        return
    if value is None:
        _check_null(node, path, errors)
        return
    kind = json_type(value)
    _check_type(node, value, kind, path, errors)
    if node.all_of or node.any_of or node.one_of or node.not_:
        check_junctors(node, value, path, errors, validate_value)
    if kind == "string":
        _check_string(node, value, path, errors)
    elif kind in ("integer", "number"):
        _check_number(node, value, path, errors)
    elif kind == "array":
        _check_array(node, value, old, path, errors)
    if node.enum and not any(_equals_enum_value(value, choice) for choice in node.enum):
        errors.append(not_supported(format_path(path) or NO_FIELD, value, _format_enum_values(node)))
    if kind == "object":
        _check_object(node, value, old, path, errors)


def validate_value(node: SchemaNode, value: Any, path: FieldPath | None) -> list[FieldError]:
    """Return what is wrong with `value` on its own, without regard to an earlier one."""
    errors: list[FieldError] = []
    check_value(node, value, ABSENT, path, errors)
    return errors


def _check_null(node: SchemaNode, path: FieldPath | None, errors: list[FieldError]) -> None:
    name = format_path(path)
    if node.types and not node.nullable:
        detail = f'{name} in body must be of type {",".join(node.types)}: "null"'
        errors.append(type_invalid(name or NO_FIELD, "null", detail))
    if node.enum:
        errors.append(not_supported(name or NO_FIELD, None, _format_enum_values(node)))


def _check_type(node: SchemaNode, value: Any, kind: str, path: FieldPath | None, errors: list[FieldError]) -> None:
    if matches_type(node, value, kind):
        return
    expected, actual = ",".join(node.types), kind
    if node.format and kind not in ("string", "array"):
        expected, actual = node.format, NATIVE_FORMATS.get(kind, "")
    name = format_path(path)
    detail = f"{name} in body must be of type {expected}: {go_format.quote(actual)}"
    errors.append(type_invalid(name or NO_FIELD, actual, detail))


def _check_string(node: SchemaNode, text: str, path: FieldPath | None, errors: list[FieldError]) -> None:
    if node.limits is not None and (error := _validate_string_limits(node.limits, text, path)) is not None:
        errors.append(error)
    if node.format and not matches_format(node.format, text):
        name = format_path(path)
        detail = f"{name} in body must be of type {node.format}: {go_format.quote(text)}"
        errors.append(type_invalid(name or NO_FIELD, text, detail))


def _validate_string_limits(limits: ValueConstraints, text: str, path: FieldPath | None) -> FieldError | None:
    if limits.max_length is not None and len(text) > limits.max_length:
        return too_long(format_path(path) or NO_FIELD, limits.max_length)
    if limits.min_length is not None and len(text) < limits.min_length:
        return _invalid(path, text, f"should be at least {limits.min_length} chars long")
    if limits.pattern is not None and not limits.pattern.matches(text):
        return _invalid(path, text, f"should match '{limits.pattern.text}'")
    return None


def _check_number(node: SchemaNode, value: float, path: FieldPath | None, errors: list[FieldError]) -> None:
    if len(node.types) == 1 and not _in_range(node.types[0], node.format, value):
        with_format = f"with format {node.format}" if node.format else "(default format)"
        detail = f"Checked value must be of type {node.types[0]} {with_format} in {format_path(path)}"
        errors.append(invalid(NO_FIELD, "", detail))
    if node.limits is None:
        return
    limits = node.limits
    if limits.multiple_of is not None and not _is_multiple(value, limits.multiple_of):
        errors.append(_invalid(path, value, f"should be a multiple of {go_format.format_number(limits.multiple_of)}"))
    if limits.minimum is not None:
        bound = _coerce_bound(limits.minimum, value)
        if value < bound or (limits.exclusive_minimum and value == bound):
            comparison = "greater than" if limits.exclusive_minimum else "greater than or equal to"
            errors.append(_invalid(path, value, f"should be {comparison} {go_format.format_number(bound)}"))
    if limits.maximum is not None:
        bound = _coerce_bound(limits.maximum, value)
        if value > bound or (limits.exclusive_maximum and value == bound):
            comparison = "less than" if limits.exclusive_maximum else "less than or equal to"
            errors.append(_invalid(path, value, f"should be {comparison} {go_format.format_number(bound)}"))


def _coerce_bound(limit: float, value: float) -> float:
    """Integers are compared with the limit cut to an integer, floats with the limit as a float, as Kubernetes does."""
    return int(limit) if isinstance(value, int) and value in INT64 else float(limit)


def _in_range(type_name: str, format_name: str, value: float) -> bool:
    if type_name == "integer":
        return int(value) == value and int(value) in (_INT32 if format_name == "int32" else INT64)
    return format_name != "float" or abs(value) <= _FLOAT32_MAX


def _is_multiple(value: float, factor: float) -> bool:
    if isinstance(value, int) and float(factor).is_integer():
        return value % int(factor) == 0
    quotient = 1 / factor * value if factor < 1 else value / factor
    return abs(quotient - round(quotient)) < 1e-9


def _check_array(
    node: SchemaNode, value: list[Any], old: Any, path: FieldPath | None, errors: list[FieldError]
) -> None:
    if node.items is not None:
        item_node = node.items
        unconstrained_type = item_node.unconstrained_type
        previous = correlate_items(node, value, old)
        for index, item in enumerate(value):
            if type(item) is not unconstrained_type:
                check_value(item_node, item, previous[index] if previous else ABSENT, FieldPath(path, index), errors)
    if node.limits is None:
        return
    if node.limits.min_items is not None and len(value) < node.limits.min_items:
        errors.append(_invalid(path, len(value), f"should have at least {node.limits.min_items} items"))
    if node.limits.max_items is not None and len(value) > node.limits.max_items:
        errors.append(too_many(format_path(path) or NO_FIELD, len(value), node.limits.max_items))
    if node.limits.unique_items and _has_duplicates(value):
        errors.append(_invalid(path, "", "shouldn't contain duplicates"))


def _has_duplicates(value: list[Any]) -> bool:
    return any(json_equal(item, previous) for index, item in enumerate(value) for previous in value[:index])


def _check_object(
    node: SchemaNode, value: dict[str, Any], old: Any, path: FieldPath | None, errors: list[FieldError]
) -> None:
    if node.limits is not None:
        _check_size(node.limits, value, path, errors)
    properties, additional = node.properties, node.additional
    for name, member in value.items():
        child = properties.get(name, additional)
        if child is None:
            if node.additional_forbidden:
                errors.append(_invalid_text(path, name, f"{format_path(path)}.{name} in body is a forbidden property"))
        elif type(member) is not child.unconstrained_type:
            check_value(child, member, correlate_property(old, name, member), FieldPath(path, name), errors)
    errors.extend(required(format_path(FieldPath(path, name))) for name in node.required if name not in value)


def _check_size(
    limits: ValueConstraints, value: dict[str, Any], path: FieldPath | None, errors: list[FieldError]
) -> None:
    if limits.min_properties is not None and len(value) < limits.min_properties:
        errors.append(_invalid(path, len(value), f"should have at least {limits.min_properties} properties"))
    if limits.max_properties is not None and len(value) > limits.max_properties:
        errors.append(too_many(format_path(path) or NO_FIELD, len(value), limits.max_properties))


def _equals_enum_value(value: Any, choice: Any) -> bool:
    if type(value) in (int, float) and type(choice) in (int, float):
        return bool(value == choice)
    return json_equal(value, choice)


def _format_enum_values(node: SchemaNode) -> list[str]:
    return [choice if isinstance(choice, str) else go_format.format_json(choice) for choice in node.enum]


def _invalid(path: FieldPath | None, value: Any, detail: str) -> FieldError:
    return _invalid_text(path, value, f"{format_path(path)} in body {detail}")


def _invalid_text(path: FieldPath | None, value: Any, detail: str) -> FieldError:
    return invalid(format_path(path) or NO_FIELD, value, detail)


def check_uniqueness(node: SchemaNode, value: Any, old: Any, path: FieldPath | None, errors: list[FieldError]) -> None:
    """Append a fault for the second appearance of each item or key.

    `old` is the value at the same place before the update, or ABSENT; equal sub-trees are skipped.
    """
    if not node.has_keyed_lists or (old is not ABSENT and json_equal(value, old)):
        return
    if isinstance(value, list):
        _check_list_uniqueness(node, value, old, path, errors)
    elif isinstance(value, dict):
        for name, member in value.items():
            child = node.properties.get(name)
            child_node = child or node.additional
            if child_node is not None and child_node.has_keyed_lists:
                previous = old.get(name, ABSENT) if isinstance(old, dict) else ABSENT
                check_uniqueness(child_node, member, previous, FieldPath(path, name, child is None), errors)


def _check_list_uniqueness(
    node: SchemaNode, value: list[Any], old: Any, path: FieldPath | None, errors: list[FieldError]
) -> None:
    if node.list_type is ListType.SET:
        duplicates = _find_duplicate_indexes(map(_to_hashable, value))
        errors.extend(duplicate(format_path_with_keys(FieldPath(path, index)), value[index]) for index in duplicates)
    elif node.list_type is ListType.MAP:
        _check_map_keys(node.list_map_keys, value, path, errors)
    if node.items is not None and node.items.has_keyed_lists:
        for index, item in enumerate(value):
            previous = old[index] if isinstance(old, list) and index < len(old) else ABSENT
            check_uniqueness(node.items, item, previous, FieldPath(path, index), errors)


def _check_map_keys(keys: tuple[str, ...], value: list[Any], path: FieldPath | None, errors: list[FieldError]) -> None:
    for index, item in enumerate(value):
        if item is not None and type(item) is not dict:
            detail = "must be an object for an array of list-type map"
            errors.append(invalid(format_path_with_keys(FieldPath(path, index)), item, detail))
            return
    found = [{key: item[key] for key in keys if key in item} if item else {} for item in value]
    duplicates = _find_duplicate_indexes(_key_identity(keys, key) for key in found)
    errors.extend(duplicate(format_path_with_keys(FieldPath(path, index)), found[index]) for index in duplicates)


def _key_identity(keys: tuple[str, ...], key: dict[str, Any]) -> Hashable:
    return tuple(_to_hashable(key[name]) if name in key else ABSENT for name in keys)


def _to_hashable(value: Any) -> Hashable:
    if type(value) is str:
        return value
    if type(value) is dict or type(value) is list:
        return (type(value).__name__, go_format.format_json(value))
    return (type(value).__name__, value)


def _find_duplicate_indexes(identities: Iterable[Hashable]) -> list[int]:
    counts: dict[Hashable, int] = {}
    indexes: list[int] = []
    for index, identity in enumerate(identities):
        counts[identity] = seen = counts.get(identity, 0) + 1
        if seen == 2:
            indexes.append(index)
    return indexes


_KIND: Final = Pattern(r"^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$")
_NAMESPACE: Final = Pattern(r"^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
_KIND_DETAIL: Final = (
    "may have mixed case, but should otherwise match: a DNS-1035 label must consist of lower case alphanumeric "
    "characters or '-', start with an alphabetic character, and end with an alphanumeric character (e.g. 'my-name',  "
    "or 'abc-123', regex used for validation is '[a-z]([-a-z0-9]*[a-z0-9])?')"
)
_NAMESPACE_DETAIL: Final = (
    "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with "
    "an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is "
    "'[a-z0-9]([-a-z0-9]*[a-z0-9])?')"
)
_METADATA_TYPES: Final[Mapping[str, type]] = {
    "annotations": dict,
    "creationTimestamp": str,
    "deletionGracePeriodSeconds": int,
    "deletionTimestamp": str,
    "finalizers": list,
    "generateName": str,
    "generation": int,
    "labels": dict,
    "managedFields": list,
    "name": str,
    "namespace": str,
    "ownerReferences": list,
    "resourceVersion": str,
    "selfLink": str,
    "uid": str,
}
_TYPE_NAMES: Final = {dict: "an object", list: "a list", str: "a string", int: "an integer"}


def check_embedded(node: SchemaNode, value: Any, old: Any, path: FieldPath | None, errors: list[FieldError]) -> None:
    """Append the faults of every embedded object below `value`; sub-trees equal to `old` are skipped."""
    if not (node.embedded or node.has_nested_resources) or (old is not ABSENT and json_equal(value, old)):
        return
    if isinstance(value, dict):
        if node.embedded:
            errors.extend(_validate_type_meta(value, path))
            if value.get("metadata") is not None:
                errors.extend(_validate_metadata(value["metadata"], FieldPath(path, "metadata")))
        for name, member in value.items():
            child = node.properties.get(name)
            child_node = child or node.additional
            if child_node is not None:
                previous = old.get(name, ABSENT) if isinstance(old, dict) else ABSENT
                check_embedded(child_node, member, previous, FieldPath(path, name, child is None), errors)
    elif isinstance(value, list) and node.items is not None:
        for index, item in enumerate(value):
            previous = old[index] if isinstance(old, list) and index < len(old) else ABSENT
            check_embedded(node.items, item, previous, FieldPath(path, index), errors)


def _validate_type_meta(value: dict[str, Any], path: FieldPath | None) -> list[FieldError]:
    errors = []
    for name in ("apiVersion", "kind"):
        field_path = format_path_with_keys(FieldPath(path, name))
        text = value.get(name)
        if name not in value:
            errors.append(required(field_path))
        elif not isinstance(text, str):
            errors.append(invalid(field_path, text, "must be a string"))
        elif not text:
            errors.append(invalid(field_path, text, "must not be empty"))
        elif name == "apiVersion" and text.count("/") > 1:
            errors.append(invalid(field_path, text, f"unexpected GroupVersion string: {text}"))
        elif name == "kind" and not _KIND.matches(text.lower()):
            errors.append(invalid(field_path, text, _KIND_DETAIL))
    return errors


def _validate_metadata(metadata: Any, path: FieldPath) -> list[FieldError]:
    field_path = format_path_with_keys(path)
    if not isinstance(metadata, dict):
        return [invalid(field_path, metadata, "must be an object")]
    type_errors = [
        invalid(f"{field_path}.{name}", metadata[name], f"must be {_TYPE_NAMES[expected]}")
        for name, expected in _METADATA_TYPES.items()
        if metadata.get(name) is not None and not _has_type(metadata[name], expected)
    ]
    return type_errors or _validate_metadata_values(metadata, field_path)


def _has_type(value: Any, expected: type) -> bool:
    return isinstance(value, expected) and not isinstance(value, bool)


def _validate_metadata_values(metadata: dict[str, Any], field_path: str) -> list[FieldError]:
    errors = []
    for name in ("name", "generateName"):
        text = metadata.get(name) or ""
        if name == "name" and text in (".", ".."):
            errors.append(invalid(f"{field_path}.{name}", text, f"may not be '{text}'"))
        errors.extend(
            invalid(f"{field_path}.{name}", text, f"may not contain '{character}'")
            for character in "/%"
            if character in text
        )
    namespace = metadata.get("namespace") or ""
    if namespace and not _NAMESPACE.matches(namespace):
        errors.append(invalid(f"{field_path}.namespace", namespace, _NAMESPACE_DETAIL))
    for name in ("labels", "annotations"):
        errors.extend(
            invalid(f"{field_path}.{name}", text, f"the value of {key} must be a string")
            for key, text in (metadata.get(name) or {}).items()
            if not isinstance(text, str)
        )
    return errors
