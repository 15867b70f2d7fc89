"""In-place pruning and defaulting of objects against a structural schema."""

import copy
from collections.abc import Sequence
from typing import Any, Final

import orjson

from dns_api.standalone.schema.node import ABSENT, SchemaNode

TYPE_AND_OBJECT_META: Final = frozenset({"apiVersion", "kind", "metadata"})
_SCALARS: Final = frozenset({str, int, bool, float})
_EMPTY_SCHEMA: Final = SchemaNode()


def is_normalized(node: SchemaNode, value: dict[str, Any] | list[Any], old: Any) -> bool:
    """Return whether a map or list has no nulls, no unknown fields and all defaults, where it differs from `old`."""
    if old is not None and value == old:
        return True
    if isinstance(value, list):
        return _are_items_normalized(node, value, old if type(old) is list else ())
    previous = old if type(old) is dict else {}
    for name, member in value.items():
        child = node.properties.get(name, node.additional)
        if child is None:
            if node.preserve_unknown:
                continue
            return False
        if type(member) not in _SCALARS and (member is None or not is_normalized(child, member, previous.get(name))):
            return False
    return not node.defaulted or all(map(value.__contains__, node.defaulted))


def _are_items_normalized(node: SchemaNode, items: list[Any], old: Sequence[Any]) -> bool:
    if node.items is None:
        return node.preserve_unknown
    for index, item in enumerate(items):
        if type(item) not in _SCALARS and (
            item is None or not is_normalized(node.items, item, old[index] if index < len(old) else None)
        ):
            return False
    return True


def prune_object(root: SchemaNode, obj: dict[str, Any], old: Any = ABSENT) -> list[str]:
    """Remove unknown fields from `obj` and return their sorted paths.

    Subtrees that equal those of `old`, which must already be pruned, are skipped.
    """
    dropped: list[str] = []
    previous = old if isinstance(old, dict) else {}
    _prune_members(root, obj, previous, "", dropped, is_resource=True)
    return sorted(dropped)


def has_unknown_fields(node: SchemaNode, value: Any) -> bool:
    """Return whether pruning would change a nested value."""
    dropped: list[str] = []
    _prune(node, copy.deepcopy(value), ABSENT, "", dropped)
    return bool(dropped)


def _prune(node: SchemaNode, value: Any, old: Any, path: str, dropped: list[str]) -> None:
    if value == old:  # `==` takes 1 for true, which makes no difference to the fields that are known.
        return
    if isinstance(value, dict):
        previous = old if isinstance(old, dict) else {}
        _prune_members(node, value, previous, path, dropped, is_resource=False)
    elif isinstance(value, list):
        _prune_items(node, value, old if isinstance(old, list) else [], path, dropped)


def _prune_members(
    node: SchemaNode, value: dict[str, Any], old: dict[str, Any], path: str, dropped: list[str], *, is_resource: bool
) -> None:
    unknown: list[str] = []
    for name, member in value.items():
        if is_resource and name in TYPE_AND_OBJECT_META:
            continue
        child = node.properties.get(name, node.additional)
        if child is None:
            if not node.preserve_unknown:
                unknown.append(name)
        elif type(member) is dict or type(member) is list:
            _prune(child, member, old.get(name, ABSENT), _join_path(path, name), dropped)
    for name in unknown:
        del value[name]
        dropped.append(_join_path(path, name))


def _prune_items(node: SchemaNode, value: list[Any], old: list[Any], path: str, dropped: list[str]) -> None:
    if node.items is None and node.preserve_unknown:
        return
    child_node = node.items or _EMPTY_SCHEMA
    for index, item in enumerate(value):
        if type(item) is dict or type(item) is list:
            _prune(child_node, item, old[index] if index < len(old) else ABSENT, f"{path}[{index}]", dropped)


def _join_path(path: str, name: str) -> str:
    return f"{path}.{name}" if path else name


def apply_defaults(node: SchemaNode, value: Any, old: Any = ABSENT) -> None:
    """Set defaults and drop nulls from non-nullable fields, in place.

    Subtrees that equal those of `old`, which must already be defaulted, are skipped.
    """
    if value == old:
        return
    if isinstance(value, dict):
        _default_members(node, value, old if isinstance(old, dict) else {})
    elif isinstance(value, list):
        _default_items(node, value, old if isinstance(old, list) else [])


def set_defaults(node: SchemaNode, value: dict[str, Any]) -> None:
    """Set the defaults of a map's own members, but not those within them."""
    for name in node.defaulted:
        child = node.properties[name]
        if _needs_default(child, value.get(name, ABSENT)):
            value[name] = _copy(child.default)


def _copy(default: Any) -> Any:
    return default if type(default) in _SCALARS else orjson.loads(orjson.dumps(default))  # Faster than `deepcopy`.


def _default_members(node: SchemaNode, value: dict[str, Any], old: dict[str, Any]) -> None:
    set_defaults(node, value)
    for name, member in list(value.items()):
        child_node = node.properties.get(name, node.additional)
        if child_node is None:
            continue
        if member is None:
            if not child_node.nullable:
                del value[name]
        elif type(member) is dict or type(member) is list:
            apply_defaults(child_node, member, old.get(name, ABSENT))


def _needs_default(child: SchemaNode, member: Any) -> bool:
    return member is ABSENT or (member is None and not child.nullable)


def _default_items(node: SchemaNode, value: list[Any], old: list[Any]) -> None:
    if node.items is None:
        return
    for index, item in enumerate(value):
        if item is None and not node.items.nullable and node.items.default is not ABSENT:
            value[index] = _copy(node.items.default)
        else:
            apply_defaults(node.items, item, old[index] if index < len(old) else ABSENT)
