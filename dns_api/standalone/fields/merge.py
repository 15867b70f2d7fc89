"""The merge and prune steps of server-side apply. Results share unchanged subtrees with the inputs."""

from collections.abc import Iterator
from typing import Any

from dns_api.standalone.fields.fieldset import (
    MEMBER,
    SELF,
    FieldSet,
    collect_applied_fields,
    contains,
    difference,
    intersection,
    is_atomic,
    is_member,
    item_element,
    union,
)
from dns_api.standalone.fields.managed_fields import Managers
from dns_api.standalone.fields.merge_schema import DEDUCED, MergeSchema
from dns_api.standalone.schema.node import ListType


def prune_unapplied(
    merge_schema: MergeSchema, merged: dict[str, Any], last: FieldSet, managers: Managers
) -> dict[str, Any]:
    """Remove the previously applied fields in `last` that no manager owns any longer."""
    owned: FieldSet = {}
    for entry in managers.values():
        owned = union(owned, entry.fields)
    if contains(owned, last):
        return merged
    last_named = with_named_fields(merge_schema, last)
    all_fields = with_named_fields(merge_schema, collect_applied_fields(merge_schema, merged))
    stripped = remove_fields(merge_schema, merged, last_named)
    retained = union(
        with_named_fields(merge_schema, collect_applied_fields(merge_schema, stripped)),
        with_named_fields(merge_schema, owned),
    )
    pruned = remove_fields(merge_schema, merged, difference(all_fields, retained))
    removed = difference(all_fields, with_named_fields(merge_schema, collect_applied_fields(merge_schema, pruned)))
    result = remove_fields(merge_schema, merged, intersection(removed, last_named))
    return result if isinstance(result, dict) else {}


def with_named_fields(merge_schema: MergeSchema, fields: FieldSet) -> FieldSet:
    """Add the schema-declared parent fields of the set's members."""
    result: FieldSet = {}
    for element, subtree in fields.items():
        if not subtree:
            result[element] = subtree
            continue
        child = _get_child_schema(merge_schema, element)
        descendants = with_named_fields(child, subtree)
        if element.startswith("f:") and element[2:] in merge_schema.fields:
            descendants = {SELF: MEMBER, **descendants}
        result[element] = descendants
    return result


def _get_child_schema(merge_schema: MergeSchema, element: str) -> MergeSchema:
    if element.startswith("f:"):
        return merge_schema.member(element[2:]) or DEDUCED
    return merge_schema.item


def remove_fields(merge_schema: MergeSchema, value: Any, fields: FieldSet) -> Any:
    """Return `value` without `fields`. Containers that become empty are replaced with null."""
    if not fields:
        return value
    if is_atomic(merge_schema, value):
        return None if isinstance(value, dict | list) else value
    if isinstance(value, dict):
        return _remove_members(merge_schema, value, fields)
    return _remove_items(merge_schema, value, fields)


def _remove_members(merge_schema: MergeSchema, value: dict[str, Any], fields: FieldSet) -> dict[str, Any] | None:
    result = {}
    for name, member in value.items():
        subtree = fields.get("f:" + name)
        if subtree is None:
            result[name] = member
        elif not is_member(subtree):
            result[name] = remove_fields(merge_schema.member(name) or DEDUCED, member, subtree)
    return result or None


def _remove_items(merge_schema: MergeSchema, value: list[Any], fields: FieldSet) -> list[Any] | None:
    result = []
    for item in value:
        element = item_element(merge_schema, item)
        subtree = None if element is None else fields.get(element)
        if subtree is None:
            result.append(item)
        elif not is_member(subtree):
            result.append(remove_fields(merge_schema.item, item, subtree))
    return result or None


def merge(merge_schema: MergeSchema, live: Any, applied: Any) -> Any:
    """Merge `applied` into `live`, without modifying either."""
    if _is_map(merge_schema, live, applied):
        return _merge_maps(merge_schema, live or {}, applied or {})
    if _is_list(merge_schema, live, applied):
        return _merge_lists(merge_schema, live or [], applied or [])
    return live if type(live) is type(applied) and live == applied and not live else applied


def _is_map(merge_schema: MergeSchema, live: Any, applied: Any) -> bool:
    """Return whether to merge the values key by key. Null counts as an empty map, and two empty values are atomic."""
    if merge_schema.atomic_map or not merge_schema.allows_map or not (live or applied):
        return False
    return isinstance(applied, dict | None) and isinstance(live, dict | None)


def _is_list(merge_schema: MergeSchema, live: Any, applied: Any) -> bool:
    if merge_schema.list_type is ListType.ATOMIC or not (live or applied):
        return False
    return isinstance(applied, list | None) and isinstance(live, list | None)


def _merge_maps(merge_schema: MergeSchema, live: dict[str, Any], applied: dict[str, Any]) -> dict[str, Any]:
    result: dict[str, Any] | None = None
    for name, desired in applied.items():
        if name in live:
            found = live[name]
            merged = merge(merge_schema.member(name) or DEDUCED, found, desired)
            if merged is found:
                continue
        else:
            merged = desired
        result = dict(live) if result is None else result
        result[name] = merged
    return live if result is None else result


def _merge_lists(merge_schema: MergeSchema, live: list[Any], applied: list[Any]) -> list[Any]:
    """Merge lists by key, in the applied order. Live-only items keep their position relative to shared items."""
    desired = {element: item for item in applied if (element := item_element(merge_schema, item)) is not None}
    present: dict[str, Any] = {}
    order: list[tuple[str, Any]] = []
    for item in live:
        element = item_element(merge_schema, item)
        if element is None:
            continue
        order.append((element, item))
        # Items with duplicate keys, possible only in old data, are replaced instead of merged.
        present[element] = None if element in present else item
    result = [
        _merge_item(merge_schema, element, item, desired, present) for element, item in _merge_order(order, desired)
    ]
    unchanged = len(result) == len(live) and all(
        left_value is right_value for left_value, right_value in zip(result, live, strict=True)
    )
    return live if unchanged else result


def _merge_item(
    merge_schema: MergeSchema, element: str, item: Any, desired: dict[str, Any], present: dict[str, Any]
) -> Any:
    if element not in desired:
        return item
    found = present.get(element)
    return desired[element] if found is None else merge(merge_schema.item, found, desired[element])


def _merge_order(order: list[tuple[str, Any]], desired: dict[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yield (element, item) in merged order. `item` is the live item, or None if the element was applied.

    Applied elements keep their applied order, and the others their live order. The elements in both lists are anchors:
    when the live list reaches the next anchor, the applied elements up to that anchor take its place.
    """
    live_elements = {element for element, _ in order}
    anchors = (element for element in desired if element in live_elements)
    anchor = next(anchors, None)
    unplaced = iter(desired)
    for element, item in order:
        if element not in desired:
            yield element, item
        elif element == anchor:
            for applied in unplaced:
                yield applied, None
                if applied == anchor:
                    break
            anchor = next(anchors, None)
    for applied in unplaced:
        yield applied, None
