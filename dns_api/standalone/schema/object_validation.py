"""Validate a value against its schema, with the messages of Kubernetes' OpenAPI validator."""

from collections.abc import Hashable, Iterable
from itertools import repeat
from operator import itemgetter
from typing import Any, Final

from dns_api.standalone.schema import go_format
from dns_api.standalone.schema.equality import equal_by_value, json_equal
from dns_api.standalone.schema.errors import (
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
from dns_api.standalone.schema.formats import matches_format
from dns_api.standalone.schema.node import (
    ABSENT,
    INT64,
    NATIVE_FORMATS,
    ListType,
    SchemaNode,
    ValueConstraints,
    correlate_items,
    correlate_property,
    json_type,
    map_key,
    matches_type,
)

_INT32: Final = range(-(1 << 31), 1 << 31)


def check_value(node: SchemaNode, value: Any, old: Any, path: FieldPath | None, errors: list[FieldError]) -> None:
    """Validate `value` and append any errors to `errors`.

    Subtrees that are unchanged from `old` are skipped (validation ratcheting). This keeps small updates cheap,
    and lets clients update objects that were stored under an older schema.
    """
    if old is not ABSENT and json_equal(value, old):
        return
    if old is ABSENT and type(value) is dict and is_plainly_valid(node, value):
        return
    if value is None:
        _check_null(node, path, errors)
        return
    kind = json_type(value)
    _check_type(node, value, kind, path, errors)
    if node.any_of or node.one_of or node.not_:
        _check_junctors(node, value, path, errors)
    if kind == "string":
        _check_string(node, value, path, errors)
    elif kind in ("integer", "number"):
        _check_number(node, value, path, errors)
    elif kind == "array":
        _check_array(node, value, old, path, errors)
    if node.enum and not any(equal_by_value(value, choice) for choice in node.enum):
        errors.append(not_supported(format_path(path) or NO_FIELD, value, _format_enum_values(node)))
    if kind == "object":
        _check_object(node, value, old, path, errors)


def validate_value(node: SchemaNode, value: Any, path: FieldPath | None) -> list[FieldError]:
    """Return the validation errors for `value`, without ratcheting."""
    errors: list[FieldError] = []
    check_value(node, value, ABSENT, path, errors)
    return errors


def _check_junctors(node: SchemaNode, value: Any, path: FieldPath | None, errors: list[FieldError]) -> None:
    """Check anyOf, oneOf and not. If no alternative matches, also report the one with the fewest errors."""
    name = go_format.quote(format_path(path))
    results = [validate_value(choice, value, path) for choice in node.any_of]
    if results and all(results):
        errors += [invalid(NO_FIELD, "", f"{name} must validate at least one schema (anyOf)"), *min(results, key=len)]
    results = [validate_value(choice, value, path) for choice in node.one_of]
    if results and (valid := results.count([])) != 1:
        found = f"{valid} valid alternatives" if valid else "none valid"
        errors.append(invalid(NO_FIELD, "", f"{name} must validate one and only one schema (oneOf). Found {found}"))
        closest = min(results, key=len)
        errors += closest
    if node.not_ is not None and not validate_value(node.not_, value, path):
        errors.append(invalid(NO_FIELD, "", f"{name} must not validate the schema (not)"))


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
    bounds = _INT32 if node.format == "int32" else INT64
    if node.types == ("integer",) and not (int(value) == value and int(value) in bounds):
        with_format = f"with format {node.format}" if node.format else "(default format)"
        detail = f"Checked value must be of type {node.types[0]} {with_format} in {format_path(path)}"
        errors.append(invalid(NO_FIELD, "", detail))
    if node.limits is None:
        return
    limits = node.limits
    if limits.minimum is not None and value < (bound := _coerce_bound(limits.minimum, value)):
        errors.append(_invalid(path, value, f"should be greater than or equal to {go_format.format_number(bound)}"))
    if limits.maximum is not None and value > (bound := _coerce_bound(limits.maximum, value)):
        errors.append(_invalid(path, value, f"should be less than or equal to {go_format.format_number(bound)}"))


def _coerce_bound(limit: float, value: float) -> float:
    """Convert a bound to the value's numeric type, as Kubernetes does before comparing them."""
    return int(limit) if isinstance(value, int) and value in INT64 else float(limit)


def _check_array(
    node: SchemaNode, value: list[Any], old: Any, path: FieldPath | None, errors: list[FieldError]
) -> None:
    if node.items is not None:
        doubtful = _find_doubtful_items(node, node.items, value, old)
        previous = correlate_items(node, value, old) if doubtful else None
        for index in doubtful:
            old_item = previous[index] if previous else ABSENT
            check_value(node.items, value[index], old_item, FieldPath(path, index), errors)
    if node.limits is None:
        return
    if node.limits.min_items is not None and len(value) < node.limits.min_items:
        errors.append(_invalid(path, len(value), f"should have at least {node.limits.min_items} items"))
    if node.limits.max_items is not None and len(value) > node.limits.max_items:
        errors.append(too_many(format_path(path) or NO_FIELD, len(value), node.limits.max_items))


def _find_doubtful_items(node: SchemaNode, item_node: SchemaNode, value: list[Any], old: Any) -> list[int]:
    """Return the indexes of the items that need `check_value`. Long lists consist mostly of others."""
    stored = old if node.list_type is ListType.MAP and type(old) is list else ()
    doubtful = []
    for index, item in enumerate(value):
        is_unchanged = index < len(stored) and json_equal(item, stored[index])
        is_ratcheted = is_unchanged and map_key(node, item) is not None
        if not is_ratcheted and not is_plainly_valid(item_node, item):
            doubtful.append(index)
    return doubtful


def is_plainly_valid(node: SchemaNode, value: Any) -> bool:
    """Return True only if `check_value` would find no error. This is several times faster, because it builds no paths.

    False means that the value may be invalid, or that its schema uses a less common keyword.
    """
    kind, limits = type(value), node.limits
    if kind is not node.plain_type:
        return False
    if kind is str:
        if (node.enum and value not in node.enum) or (node.format and not matches_format(node.format, value)):
            return False
        return limits is None or _validate_string_limits(limits, value, None) is None
    if kind is dict:
        return limits is None and _has_plainly_valid_members(node, value)
    if kind is list:
        if limits is not None and not _is_within(len(value), limits.min_items, limits.max_items):
            return False
        return node.items is None or all(map(is_plainly_valid, repeat(node.items), value))
    if kind is int:
        return value in _INT32 and (limits is None or _is_within(value, limits.minimum, limits.maximum))
    return True


def _has_plainly_valid_members(node: SchemaNode, value: dict[str, Any]) -> bool:
    for name, member in value.items():
        child = node.properties.get(name, node.additional)
        if child is None or type(member) is child.unconstrained_type:
            continue
        if not is_plainly_valid(child, member):
            return False
    return all(map(value.__contains__, node.required))


def _is_within(number: int, minimum: float | None, maximum: float | None) -> bool:
    return (minimum is None or number >= minimum) and (maximum is None or number <= maximum)


def _check_object(
    node: SchemaNode, value: dict[str, Any], old: Any, path: FieldPath | None, errors: list[FieldError]
) -> None:
    if node.limits is not None:
        _check_size(node.limits, value, path, errors)
    properties, additional = node.properties, node.additional
    for name, member in value.items():
        child = properties.get(name, additional)
        if child is not None and type(member) is not child.unconstrained_type:
            previous = correlate_property(old, name, member)
            if member is not previous:
                check_value(child, member, previous, FieldPath(path, name), errors)
    errors.extend(required(format_path(FieldPath(path, name))) for name in node.required if name not in value)


def _check_size(
    limits: ValueConstraints, value: dict[str, Any], path: FieldPath | None, errors: list[FieldError]
) -> None:
    if limits.min_properties is not None and len(value) < limits.min_properties:
        errors.append(_invalid(path, len(value), f"should have at least {limits.min_properties} properties"))
    if limits.max_properties is not None and len(value) > limits.max_properties:
        errors.append(too_many(format_path(path) or NO_FIELD, len(value), limits.max_properties))


def _format_enum_values(node: SchemaNode) -> list[str]:
    return [choice if isinstance(choice, str) else go_format.format_json(choice) for choice in node.enum]


def _invalid(path: FieldPath | None, value: Any, detail: str) -> FieldError:
    return invalid(format_path(path) or NO_FIELD, value, f"{format_path(path)} in body {detail}")


def check_uniqueness(node: SchemaNode, value: Any, old: Any, path: FieldPath | None, errors: list[FieldError]) -> None:
    """Append an error for each duplicate in a set or map list, skipping subtrees that are unchanged from `old`."""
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
    if node.list_type is ListType.SET and len(value) > 1:
        duplicates = _find_duplicate_indexes(map(_to_hashable, value))
        errors.extend(duplicate(format_path_with_keys(FieldPath(path, index)), value[index]) for index in duplicates)
    elif node.list_type is ListType.MAP and not _has_distinct_keys(node.list_map_keys, value):
        _check_map_keys(node.list_map_keys, value, path, errors)
    if node.items is not None and node.items.has_keyed_lists:
        for index, item in enumerate(value):
            previous = old[index] if isinstance(old, list) and index < len(old) else ABSENT
            check_uniqueness(node.items, item, previous, FieldPath(path, index), errors)


def _has_distinct_keys(keys: tuple[str, ...], value: list[Any]) -> bool:
    """Return True only if `_check_map_keys` would find no error."""
    try:
        return len(set(map(itemgetter(*keys), value))) == len(value)
    except KeyError, TypeError:  # An item is not an object, or its key is missing or not a scalar.
        return False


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
