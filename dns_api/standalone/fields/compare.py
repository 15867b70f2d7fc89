"""Schema-aware comparison of objects. Equal subtrees are skipped, so cost scales with the size of the change."""

from dataclasses import dataclass
from typing import Any, Final

from dns_api.standalone.fields.fieldset import (
    MEMBER,
    SELF,
    FieldSet,
    collect_all_fields,
    collect_member_fields,
    difference,
    group_items,
    is_atomic,
    union,
)
from dns_api.standalone.fields.merge_schema import DEDUCED, MergeSchema
from dns_api.standalone.schema.equality import json_equal


@dataclass(frozen=True, slots=True)
class Comparison:
    """The disjoint sets of fields that were removed, modified and added."""

    removed: FieldSet
    modified: FieldSet
    added: FieldSet

    @property
    def written(self) -> FieldSet:
        return union(self.modified, self.added)

    def without(self, excluded: FieldSet) -> Comparison:
        """Return the comparison without the `excluded` fields and their descendants."""
        if not excluded:
            return self
        return Comparison(
            *(difference(part, excluded, recursive=True) for part in (self.removed, self.modified, self.added))
        )


NO_CHANGES: Final = Comparison({}, {}, {})


@dataclass(slots=True)
class _SubtreeDiff:
    """The differences within one subtree. An attribute is None if there are no changes of that type."""

    removed: FieldSet | None
    modified: FieldSet | None
    added: FieldSet | None


def compare(merge_schema: MergeSchema, old: dict[str, Any], new: dict[str, Any]) -> Comparison:
    """Return the fields that differ between two whole objects."""
    if json_equal(old, new):
        return NO_CHANGES
    subtree = _compare_maps(merge_schema, old, new)
    return Comparison(subtree.removed or {}, subtree.modified or {}, subtree.added or {})


def _compare(merge_schema: MergeSchema, old: Any, new: Any) -> _SubtreeDiff | None:
    if json_equal(old, new):
        return None
    old_type, new_type = _get_granular_type(merge_schema, old), _get_granular_type(merge_schema, new)
    if old_type is None and new_type is None:
        return _SubtreeDiff(None, MEMBER, None)
    if _are_comparable(old, old_type, new, new_type, dict):
        return _compare_maps(merge_schema, old or {}, new or {})
    if _are_comparable(old, old_type, new, new_type, list):
        return _compare_lists(merge_schema, old or [], new or [])
    removed = collect_all_fields(merge_schema, old) if old_type else None
    added = collect_all_fields(merge_schema, new) if new_type else None
    return _SubtreeDiff(_without_self(removed), MEMBER, _without_self(added))


def _get_granular_type(merge_schema: MergeSchema, value: Any) -> type | None:
    """Return the container type if its elements are owned individually, or None for an atomic value."""
    return None if is_atomic(merge_schema, value) else type(value)


def _are_comparable(old: Any, old_type: type | None, new: Any, new_type: type | None, container_type: type) -> bool:
    """Return whether each value is a granular `container_type`, an empty one, or null."""
    return all(
        left_value is container_type or value is None or (type(value) is container_type and not value)
        for value, left_value in ((old, old_type), (new, new_type))
    )


def _without_self(subtree: FieldSet | None) -> FieldSet | None:
    if not subtree:
        return None
    return {element: descendants for element, descendants in subtree.items() if element != SELF}


def _compare_maps(merge_schema: MergeSchema, old: dict[str, Any], new: dict[str, Any]) -> _SubtreeDiff:
    removed: FieldSet = {}
    modified: FieldSet = {}
    added: FieldSet = {}
    for name, before in old.items():
        element = "f:" + name
        if name not in new:
            removed[element] = collect_all_fields(merge_schema.member(name) or DEDUCED, before)
        elif (subtree := _compare(merge_schema.member(name) or DEDUCED, before, new[name])) is not None:
            _attach(element, subtree, removed, modified, added)
    new_members = {name: member for name, member in new.items() if name not in old}
    added |= collect_member_fields(merge_schema, new_members)
    return _SubtreeDiff(removed or None, modified or None, added or None)


def _attach(element: str, subtree: _SubtreeDiff, removed: FieldSet, modified: FieldSet, added: FieldSet) -> None:
    if subtree.removed is not None:
        removed[element] = subtree.removed
    if subtree.modified is not None:
        modified[element] = subtree.modified
    if subtree.added is not None:
        added[element] = subtree.added


def _compare_lists(merge_schema: MergeSchema, old: list[Any], new: list[Any]) -> _SubtreeDiff:
    before, after = (group_items(merge_schema, items) for items in _drop_equal_items(old, new))
    removed: FieldSet = {}
    modified: FieldSet = {}
    added: FieldSet = {}
    for element in dict.fromkeys([*before, *after]):
        left_value, right_value = before.get(element, []), after.get(element, [])
        _compare_items(merge_schema, element, left_value, right_value, (removed, modified, added))
    return _SubtreeDiff(removed or None, modified or None, added or None)


def _compare_items(
    merge_schema: MergeSchema, element: str, old: list[Any], new: list[Any], out: tuple[FieldSet, FieldSet, FieldSet]
) -> None:
    """Compare the list items that share a key. Duplicates, possible only in old data, are treated as one value."""
    removed, modified, added = out
    if len(old) > 1 and len(new) > 1:
        if not json_equal(old, new):
            modified[element] = MEMBER
        return
    if len(old) > 1:
        removed[element] = MEMBER
        old = []
    if len(new) > 1:
        added[element] = MEMBER
        new = []
    if old and new:
        if (subtree := _compare(merge_schema.item, old[0], new[0])) is not None:
            _attach(element, subtree, removed, modified, added)
    elif old:
        removed[element] = union(removed.get(element, {}), collect_all_fields(merge_schema.item, old[0]))
    elif new:
        added[element] = union(added.get(element, {}), collect_all_fields(merge_schema.item, new[0]))


def _drop_equal_items(old: list[Any], new: list[Any]) -> tuple[list[Any], list[Any]]:
    """Drop the common prefix, the common suffix and equal items at the same index.

    Computing an item's key costs more than comparing it, and most items in a large list are unchanged.
    """
    shorter = min(len(old), len(new))
    head = 0
    while head < shorter and json_equal(old[head], new[head]):
        head += 1
    tail = 0
    while tail < shorter - head and json_equal(old[-1 - tail], new[-1 - tail]):
        tail += 1
    old, new = old[head : len(old) - tail], new[head : len(new) - tail]
    if len(old) != len(new):
        return old, new
    differing = [index for index in range(len(old)) if not json_equal(old[index], new[index])]
    return [old[index] for index in differing], [new[index] for index in differing]
