"""Sets of field paths in the FieldsV1 format of metadata.managedFields.

A set maps each path element (`f:spec`, `k:{"name":"a"}`, `v:"x"`) to a subtree. The element itself is a member if
its subtree is empty or contains `.`. Sets share structure and must never be mutated.
"""

from collections.abc import Iterator
from typing import Any, Final

import orjson

from dns_api.standalone.fields.merge_schema import DEDUCED, MergeSchema
from dns_api.standalone.schema import go_format
from dns_api.standalone.schema.node import ListType

type FieldSet = dict[str, FieldSet]

_MAX_SHOWN_CHARS: Final = 512
_CONTAINERS: Final = (dict, list)
SELF: Final = "."
MEMBER: Final[FieldSet] = {}
"""The shared subtree of a leaf member. Do not mutate it."""


def is_member(subtree: FieldSet) -> bool:
    """Return whether the element at the root of `subtree` is itself in the set."""
    return not subtree or SELF in subtree


def union(left: FieldSet, right: FieldSet) -> FieldSet:
    if not right or left is right:
        return left
    if not left:
        return right
    result = dict(left)
    for element, subtree in right.items():
        left_value = result.get(element)
        result[element] = subtree if left_value is None else _union_subtrees(left_value, subtree)
    return result


def _union_subtrees(left: FieldSet, right: FieldSet) -> FieldSet:
    if left == right:
        return left
    joined = union(_children(left), _children(right))
    return _node(is_member(left) or is_member(right), joined)


def difference(left: FieldSet, right: FieldSet, *, recursive: bool = False) -> FieldSet:
    """Return `left` without the members of `right`. With `recursive`, their descendants are removed too."""
    if not left or not right:
        return left
    result: FieldSet | None = None
    for element in left if len(left) < len(right) else right:
        left_value, right_value = left.get(element), right.get(element)
        if left_value is None or right_value is None or element == SELF:
            continue
        retained = None
        if not (recursive and is_member(right_value)):
            descendants = difference(_children(left_value), right_value, recursive=recursive)
            retained = _node_or_none(is_member(left_value) and not is_member(right_value), descendants)
        if retained == left_value:
            continue
        result = dict(left) if result is None else result
        _set_or_delete(result, element, retained)
    return left if result is None else result


def intersection(left: FieldSet, right: FieldSet) -> FieldSet:
    if len(right) < len(left):
        left, right = right, left
    result: FieldSet = {}
    for element, left_value in left.items():
        right_value = right.get(element)
        if right_value is None or element == SELF:
            continue
        both = is_member(left_value) and is_member(right_value)
        shared = _node_or_none(both, intersection(left_value, right_value))
        if shared is not None:
            result[element] = shared
    return result


def contains(superset: FieldSet, subset: FieldSet) -> bool:
    """Return whether every member of `subset` is in `superset`."""
    if superset is subset:
        return True
    for element, subtree in subset.items():
        if element == SELF:
            continue
        left_value = superset.get(element)
        if left_value is None or (is_member(subtree) and not is_member(left_value)):
            return False
        if not contains(left_value, subtree):
            return False
    return True


def has_path(fields: FieldSet, path: tuple[str, ...]) -> bool:
    subtree: FieldSet | None = fields
    for element in path:
        subtree = None if subtree is None else subtree.get(element)
    return subtree is not None and is_member(subtree)


def iter_paths(fields: FieldSet, prefix: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    """Yield member paths in sorted order, parents first."""
    for element in sorted(fields):
        if element == SELF:
            continue
        subtree = fields[element]
        current_path = (*prefix, element)
        if is_member(subtree):
            yield current_path
        yield from iter_paths(subtree, current_path)


def _children(subtree: FieldSet) -> FieldSet:
    if SELF not in subtree:
        return subtree
    return {element: descendants for element, descendants in subtree.items() if element != SELF}


def _node(member: bool, children: FieldSet) -> FieldSet:
    return {SELF: {}, **children} if member and children else children


def _node_or_none(member: bool, children: FieldSet) -> FieldSet | None:
    return _node(member, children) if member or children else None


def _set_or_delete(result: FieldSet, element: str, subtree: FieldSet | None) -> None:
    if subtree is None:
        del result[element]
    else:
        result[element] = subtree


def item_element(merge_schema: MergeSchema, item: Any) -> str | None:
    """Return the path element for an item of a set or map list, or None if the item has no valid key."""
    if not merge_schema.keys:
        return None if isinstance(item, dict | list) or item is None else "v:" + _encode_json(item)
    if not isinstance(item, dict):
        return None
    found = {}
    for key in merge_schema.keys:
        if key in item:
            found[key] = item[key]
        elif key in merge_schema.key_defaults:
            found[key] = merge_schema.key_defaults[key]
    return "k:" + _encode_json(found) if found else None


def _encode_json(value: Any) -> str:
    text = orjson.dumps(value, option=orjson.OPT_SORT_KEYS).decode()
    is_plain = text.isascii() and "<" not in text and ">" not in text and "&" not in text
    if is_plain and (type(value) is str or "." not in text):  # Go formats fractions differently.
        return text
    return go_format.format_json(value)


def format_path(path: tuple[str, ...]) -> str:
    """Format a path for conflict messages, as in `.spec.ports[port=80,protocol="TCP"].name`."""
    return "".join(_format_element(element) for element in path)


def _format_element(element: str) -> str:
    if len(element) > _MAX_SHOWN_CHARS:  # The key of a list item is repeated in the path of each of its fields.
        return f"[{element[:_MAX_SHOWN_CHARS]}...]"
    kind, _, rest = element.partition(":")
    if kind == "f":
        return f".{rest}"
    if kind == "v":
        return f"[={rest}]"
    if kind == "k":
        keys = orjson.loads(rest)
        return "[" + ",".join(f"{name}={go_format.format_json(keys[name])}" for name in sorted(keys)) + "]"
    return f"[{rest}]"


def is_atomic(merge_schema: MergeSchema, value: Any) -> bool:
    """Return whether a value is owned as a whole: scalars, nulls, empty containers, atomic maps and lists."""
    if isinstance(value, dict):
        return not value or merge_schema.atomic_map or not merge_schema.allows_map
    if isinstance(value, list):
        return not value or merge_schema.list_type is ListType.ATOMIC
    return True


def group_items(merge_schema: MergeSchema, items: list[Any]) -> dict[str, list[Any]]:
    """Group list items by path element, preserving order."""
    found: dict[str, list[Any]] = {}
    for item in items:
        element = item_element(merge_schema, item)
        if element is not None:
            found.setdefault(element, []).append(item)
    return found


def collect_all_fields(merge_schema: MergeSchema, value: Any) -> FieldSet:
    """Return all fields in `value`, including containers and `value` itself."""
    if is_atomic(merge_schema, value):
        return MEMBER
    if isinstance(value, dict):
        return {SELF: MEMBER, **collect_member_fields(merge_schema, value)}
    subtree: FieldSet = {SELF: MEMBER}
    for element, duplicates in group_items(merge_schema, value).items():
        subtree[element] = collect_all_fields(merge_schema.item, duplicates[0]) if len(duplicates) == 1 else MEMBER
    return subtree


def collect_member_fields(merge_schema: MergeSchema, value: dict[str, Any]) -> FieldSet:
    """Return all fields in a map, excluding the map itself."""
    return {
        "f:" + name: collect_all_fields(merge_schema.member(name) or DEDUCED, member) for name, member in value.items()
    }


def collect_applied_fields(merge_schema: MergeSchema, value: Any) -> FieldSet:
    """Return the fields that a manager owns after applying `value`.

    Containers declared in the schema are excluded, so that several managers can share them. List items and map
    entries are included, so that they are pruned when no manager applies them.
    """
    if is_atomic(merge_schema, value):
        return MEMBER
    subtree: FieldSet = {}
    if isinstance(value, dict):
        for name, member in value.items():
            if isinstance(member, _CONTAINERS):
                child, owned = merge_schema.member(name) or DEDUCED, name not in merge_schema.fields
                _add_applied_field(subtree, "f:" + name, child, member, owned=owned)
            else:
                subtree["f:" + name] = MEMBER
        return subtree
    for element, duplicates in group_items(merge_schema, value).items():
        if len(duplicates) > 1:
            subtree[element] = MEMBER
        else:
            _add_applied_field(subtree, element, merge_schema.item, duplicates[0], owned=True)
    return subtree


def _add_applied_field(subtree: FieldSet, element: str, merge_schema: MergeSchema, value: Any, *, owned: bool) -> None:
    if is_atomic(merge_schema, value):
        # Applying an empty non-atomic list does not take ownership of the list.
        if owned or value != [] or merge_schema.list_type is ListType.ATOMIC:
            subtree[element] = MEMBER
        return
    descendants = collect_applied_fields(merge_schema, value)
    if owned:
        subtree[element] = {SELF: MEMBER, **descendants} if descendants else MEMBER
    elif descendants:
        subtree[element] = descendants
