"""The parsed form of one schema: a tree of frozen nodes.

Owns the shape and the facts derived from it once (what lies below a node, which values need no look). Parsing is in
`parse`, the passes over objects are in `prune`, `default`, `check` and `uniqueness`.

Finds the earlier value that a part of an updated object continues.

Owns Kubernetes' rules of correlation: members by name, items of map lists by their keys, nothing inside other lists.
Never compares the values.

OpenAPI type names of JSON values, and whether a value is of a schema's type.

Owns the equivalences Kubernetes grants (whole floats are integers, integers are numbers). Never words faults.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Final

from standalone.schema.formats import Pattern


class ListType(Enum):
    """`x-kubernetes-list-type`; lists without one behave as atomic."""

    ATOMIC = "atomic"
    SET = "set"
    MAP = "map"


class Absent(Enum):
    """Marks what is not there, where None would be a value."""

    ABSENT = "absent"


ABSENT: Final = Absent.ABSENT


@dataclass(frozen=True, slots=True)
class ValueConstraints:
    """Value validations of one node; None means the schema sets no such limit."""

    maximum: float | None = None
    minimum: float | None = None
    max_length: int | None = None
    min_length: int | None = None
    pattern: Pattern | None = None
    max_items: int | None = None
    min_items: int | None = None
    max_properties: int | None = None
    min_properties: int | None = None


@dataclass(frozen=True, slots=True)
class ValidationRule:
    """One entry of `x-kubernetes-validations`, as written."""

    rule: str
    message: str = ""


@dataclass(frozen=True, slots=True, eq=False)
class SchemaNode:
    """A schema position. `types` is empty where any type is allowed; int-or-string has two.

    Nodes are equal only to themselves, so that they can key caches.
    """

    types: tuple[str, ...] = ()
    nullable: bool = False
    format: str = ""
    properties: Mapping[str, SchemaNode] = field(default_factory=dict)
    required: tuple[str, ...] = ()
    additional: SchemaNode | None = None
    items: SchemaNode | None = None
    enum: tuple[Any, ...] = ()
    limits: ValueConstraints | None = None
    any_of: tuple[SchemaNode, ...] = ()
    one_of: tuple[SchemaNode, ...] = ()
    not_: SchemaNode | None = None
    default: Any = ABSENT
    preserve_unknown: bool = False
    list_type: ListType = ListType.ATOMIC
    list_map_keys: tuple[str, ...] = ()
    atomic_map: bool = False
    rules: tuple[ValidationRule, ...] = ()
    unconstrained_type: type | None = None
    """The Python type whose values this node accepts without a further look; None when there is more to check."""
    has_nested_defaults: bool = False
    has_keyed_lists: bool = False
    has_nested_rules: bool = False

    def children(self) -> Iterator[tuple[str, SchemaNode]]:
        """Yield each direct child with its path relative to this schema."""
        yield from ((f"properties[{name}]", child) for name, child in self.properties.items())
        if self.additional is not None:
            yield "additionalProperties", self.additional
        if self.items is not None:
            yield "items", self.items


def correlate_property(old: Any, name: str, member: Any) -> Any:
    """Return the earlier member, or ABSENT."""
    return old.get(name, ABSENT) if type(old) is dict and member is not None else ABSENT


def correlate_items(node: SchemaNode, value: Sequence[Any], old: Any) -> list[Any] | None:
    """Return one earlier item or ABSENT for each item of `value`; None when no item has a predecessor."""
    if node.list_type is not ListType.MAP or not isinstance(old, list) or not old:
        return None
    by_key: dict[Any, Any] = {}
    for item in old:
        key = map_key(node, item)
        if key is not None:
            by_key.setdefault(key, item)
    return [ABSENT if (key := map_key(node, item)) is None else by_key.get(key, ABSENT) for item in value]


def map_key(node: SchemaNode, item: Any) -> Any:
    """Return a hashable identity of a map-list item; None when the item cannot have one.

    Booleans and numbers are told apart. An item that lacks one of its keys is nobody's successor.
    """
    if type(item) is not dict:
        return None
    values = [item.get(key) for key in node.list_map_keys]
    if any(value is None or type(value) is dict or type(value) is list for value in values):
        return None
    return tuple(value if type(value) is str else (type(value).__name__, value) for value in values)


INT64: Final = range(-(1 << 63), 1 << 63)
NATIVE_FORMATS: Final[Mapping[str, str]] = {"integer": "int64", "number": "float64"}
_TYPE_NAMES: Final[Mapping[type, str]] = {
    bool: "boolean",
    str: "string",
    int: "integer",
    float: "number",
    list: "array",
    dict: "object",
}


def json_type(value: Any) -> str:
    """Return the type name of a value that is not None; an integer past 64 bits is a number, as Go decodes it."""
    name = _TYPE_NAMES[type(value)]
    return "number" if name == "integer" and value not in INT64 else name


def matches_type(node: SchemaNode, value: Any, kind: str) -> bool:
    """Return whether a value of type `kind` satisfies the node's type and format name."""
    types = node.types
    if kind in types or not (types or node.format):
        return True
    if ("integer" in types and kind == "number" and float(value).is_integer()) or (
        "number" in types and kind == "integer"
    ):
        return True
    if node.format and kind not in ("string", "array"):
        return node.format == NATIVE_FORMATS.get(kind, "")
    # A format speaks for the type of strings and arrays: what they hold is the format check's to judge.
    return bool(node.format) and "number" not in types and "integer" not in types
