"""Strategic merge patch for built-in kinds.

Supports the `$patch`, `$retainKeys`, `$setElementOrder` and `$deleteFromPrimitiveList` directives.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any, Final

from dns_api.standalone.openapi.builtin import OBJECT_META
from dns_api.standalone.resource import JsonObject, Resource
from dns_api.standalone.status import bad_request, patch_failed, unsupported_media_type

_DIRECTIVE: Final = "$patch"

_MERGE_KEY: Final = "x-kubernetes-patch-merge-key"
_MAX_REPEATS: Final = 16
"""Each patch item with the same merge key copies the result of the earlier ones."""

type Schema = Mapping[str, Any]


def _get_child(schema: Schema, name: str) -> Schema:
    child: Schema = schema.get("properties", {}).get(name, {})
    return child


def _is_merged_list(schema: Schema) -> bool:
    return schema.get("x-kubernetes-patch-strategy") == "merge"


def merge_items(original: list[Any], patch: list[Any], schema: Schema) -> list[Any]:
    """Merge two lists. Raises ApiError 422 if an item lacks its merge key or the item types differ."""
    if not original and not patch:
        return original
    kinds = {dict if isinstance(item, dict) else list if isinstance(item, list) else None for item in original + patch}
    if list in kinds:
        raise patch_failed("lists of lists are not supported")
    if len(kinds) > 1:
        raise patch_failed("list element types are not identical")
    if kinds == {None}:
        return order_items(_deduplicate(original + patch), patch, original, "")
    return _merge_maps_by_key(original, patch, schema)


def _merge_maps_by_key(original: list[Any], patch: list[Any], schema: Schema) -> list[Any]:
    key = schema.get(_MERGE_KEY)
    if not key:
        raise patch_failed("cannot merge lists without merge key")
    retained, patch_items = _apply_list_directives(original, patch, key)
    merged = list(retained)
    positions = {_item_key(item, key): position for position, item in reversed(list(enumerate(merged)))}
    repeats: Counter[int] = Counter()
    for item in patch_items:
        position = positions.setdefault(_get_merge_key(item, key), len(merged))
        repeats[position] += 1
        if repeats[position] > _MAX_REPEATS:
            raise patch_failed(f"more than {_MAX_REPEATS} items of a list have the same {key}; combine them")
        if position == len(merged):
            merged.append(item)
        else:
            merged[position] = _merge_maps(merged[position], item, schema["items"])
    return order_items(merged, patch_items, retained, key)


def _apply_list_directives(original: list[Any], patch: list[Any], key: str) -> tuple[list[Any], list[Any]]:
    """Apply `$patch: delete` and `$patch: replace` items, and return the remaining original and patch items."""
    deleted = set()
    patch_items = [item for item in patch if _DIRECTIVE not in item]
    replaces = False
    for item in patch:
        directive = item.get(_DIRECTIVE)
        if directive == "delete":
            deleted.add(_get_merge_key(item, key))
        elif directive == "replace":
            replaces = True
        elif _DIRECTIVE in item:
            raise bad_request(f"unknown patch type: {directive}; $patch must be replace or delete")
    retained = [item for item in original if _item_key(item, key) not in deleted]
    return (patch_items, []) if replaces else (retained, patch_items)


def _get_merge_key(item: JsonObject, key: str) -> Any:
    if key not in item:
        raise patch_failed(f"map: {item} does not contain declared merge key: {key}")
    return _item_key(item, key)


def order_items(merged: list[Any], order: Sequence[Any], server_order: Sequence[Any], key: str) -> list[Any]:
    """Sort items by `order`, interleaving unlisted items according to their position in `server_order`."""
    positions = {_item_key(item, key): position for position, item in reversed(list(enumerate(order)))}
    server_positions = {_item_key(item, key): position for position, item in reversed(list(enumerate(server_order)))}
    ordered = [item for item in merged if _item_key(item, key) in positions]
    ordered.sort(key=lambda item: positions[_item_key(item, key)])
    others = [item for item in merged if _item_key(item, key) not in positions]
    others.sort(key=lambda item: server_positions.get(_item_key(item, key), -1))
    return _interleave(others, ordered, [server_positions.get(_item_key(item, key)) for item in others + ordered])


def _interleave(others: list[Any], ordered: list[Any], server_positions: list[int | None]) -> list[Any]:
    result: list[Any] = []
    left, right = 0, 0
    while left < len(others) and right < len(ordered):
        left_position, right_position = server_positions[left], server_positions[len(others) + right]
        if left_position is not None and right_position is not None and left_position < right_position:
            result.append(others[left])
            left += 1
        else:
            result.append(ordered[right])
            right += 1
    return result + others[left:] + ordered[right:]


def remove_values(current: list[Any], values: list[Any]) -> list[Any]:
    """Return `current` without the given scalars."""
    unwanted = {_item_key(value, "") for value in values}
    return [item for item in current if _item_key(item, "") not in unwanted]


def _deduplicate(items: list[Any]) -> list[Any]:
    return list({_item_key(item, ""): item for item in items}.values())


def _item_key(item: Any, key: str) -> Any:
    value = item.get(key) if isinstance(item, dict) else item
    return (type(value).__name__, str(value))


_RETAIN_KEYS: Final = "$retainKeys"
_SET_ORDER: Final = "$setElementOrder/"
_DELETE_VALUES: Final = "$deleteFromPrimitiveList/"


def strategic_merge_patch(document: JsonObject, patch: Any, resource: Resource) -> JsonObject:
    """Return `document` with the strategic merge patch applied.

    Raises ApiError: 400 if the patch is malformed, 415 for a custom resource, or 422 for a missing merge key.
    """
    if resource.custom:
        raise unsupported_media_type(resource.patch_types)
    if not isinstance(patch, dict):
        raise bad_request("error decoding patch: a strategic merge patch must be an object")
    return _merge_maps(document, patch, {"properties": {**resource.schema["properties"], "metadata": OBJECT_META}})


def _merge_maps(original: JsonObject, patch: JsonObject, schema: Schema) -> JsonObject:
    if _DIRECTIVE in patch:
        return _apply_map_directive(patch)
    result = _apply_retain_keys(original, patch)
    ordered = {name.removeprefix(_SET_ORDER): order for name, order in patch.items() if name.startswith(_SET_ORDER)}
    for name, order in ordered.items():
        _set_list_in_order(result, name, patch.get(name), order, _get_child(schema, name))
    for name, value in patch.items():
        if name.startswith(_DELETE_VALUES):
            _delete_values(result, name.removeprefix(_DELETE_VALUES), value)
        elif name != _RETAIN_KEYS and not name.startswith(_SET_ORDER) and name not in ordered:
            _set_member(result, name, value, _get_child(schema, name))
    return result


def _apply_map_directive(patch: JsonObject) -> JsonObject:
    directive = patch[_DIRECTIVE]
    if directive == "replace":
        return {name: value for name, value in patch.items() if name != _DIRECTIVE}
    if directive == "delete":
        return {}
    raise bad_request(f"unknown patch type: {directive}; $patch must be replace or delete")


def _apply_retain_keys(original: JsonObject, patch: JsonObject) -> JsonObject:
    if _RETAIN_KEYS not in patch:
        return dict(original)
    if not isinstance(patch[_RETAIN_KEYS], list):
        raise bad_request("invalid patch format of retainKeys")
    retained = {name for name in patch[_RETAIN_KEYS] if isinstance(name, str)}
    for name, value in patch.items():
        if value is not None and not name.startswith("$") and name not in retained:
            raise bad_request("invalid patch format of retainKeys")
    return {name: value for name, value in original.items() if name in retained}


def _set_member(result: JsonObject, name: str, value: Any, schema: Schema) -> None:
    current = result.get(name)
    if value is None:
        result.pop(name, None)
    elif isinstance(value, dict) and isinstance(current, dict):
        result[name] = _merge_maps(current, value, schema)
    elif isinstance(value, list) and isinstance(current, list):
        result[name] = merge_items(current, value, schema) if _is_merged_list(schema) else value
    elif isinstance(value, dict) and _DIRECTIVE in value:
        result.pop(name, None)
    else:
        result[name] = strip_directives(value)


def strip_directives(value: Any) -> Any:
    """Recursively remove patch directives and null fields from a value."""
    if isinstance(value, dict):
        return {
            name: strip_directives(member)
            for name, member in value.items()
            if member is not None
            and not name.startswith("$")
            and not (isinstance(member, dict) and _DIRECTIVE in member)
        }
    if isinstance(value, list):
        return [strip_directives(item) for item in value if not (isinstance(item, dict) and _DIRECTIVE in item)]
    return value


def _set_list_in_order(result: JsonObject, name: str, patch_items: Any, order: Any, schema: Schema) -> None:
    if not isinstance(order, list) or not isinstance(patch_items, list | None):
        raise bad_request("invalid patch format of setElementOrder list")
    current = result.get(name)
    if not isinstance(current, list | None):
        raise bad_request(f"$setElementOrder requires {name} to be a list")
    if current is None and patch_items is None:
        return
    if patch_items is None or current is None:
        merged = current if patch_items is None else strip_directives(patch_items)
    elif not _is_merged_list(schema):
        merged = patch_items
    else:
        merged = merge_items(current, patch_items, schema)
    result[name] = order_items(merged or [], order, current or [], schema.get(_MERGE_KEY, ""))


def _delete_values(result: JsonObject, name: str, values: Any) -> None:
    if not isinstance(values, list):
        raise bad_request("invalid patch format of primitive list")
    current = result.get(name)
    if isinstance(current, list):
        result[name] = remove_values(current, values)
