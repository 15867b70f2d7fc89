"""The parsed schema tree, JSON type checks, and correlation of old and new values on update."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Final

from dns_api.standalone.schema.formats import Pattern


class ListType(Enum):
    """`x-kubernetes-list-type`; lists without one behave as atomic."""

    ATOMIC = "atomic"
    SET = "set"
    MAP = "map"


class Absent(Enum):
    """A sentinel for a missing value, as distinct from JSON null."""

    ABSENT = "absent"


ABSENT: Final = Absent.ABSENT


@dataclass(frozen=True, slots=True)
class ValueConstraints:
    """The range, length and pattern constraints of a schema node. None means unconstrained."""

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
    """An uncompiled entry of `x-kubernetes-validations`."""

    rule: str
    message: str = ""


@dataclass(frozen=True, slots=True, eq=False)
class SchemaNode:
    """A node in a structural schema. An empty `types` allows any type.

    Nodes compare by identity, so they can be used as cache keys.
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
    """A Python type whose values are always valid here, which lets validation skip them."""
    plain_type: type | None = None
    """The Python type of the values, unless they have several types or a junctor, or a format or enum that is rare for it."""
    defaulted: tuple[str, ...] = ()
    """The properties that have a default."""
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
    """Return a property's value in the old object, or ABSENT."""
    return old.get(name, ABSENT) if type(old) is dict and member is not None else ABSENT


def correlate_items(node: SchemaNode, value: Sequence[Any], old: Any) -> list[Any] | None:
    """Return the old item with the same key, or ABSENT, for each item. Return None if there is no old map list."""
    if node.list_type is not ListType.MAP or not isinstance(old, list) or not old:
        return None
    by_key: dict[Any, Any] = {}
    for item in old:
        key = map_key(node, item)
        if key is not None:
            by_key.setdefault(key, item)
    return [ABSENT if (key := map_key(node, item)) is None else by_key.get(key, ABSENT) for item in value]


def map_key(node: SchemaNode, item: Any) -> Any:
    """Return a hashable key for a map list item, or None if a key field is missing or not a scalar."""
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
    """Return the OpenAPI type of a non-null value. As in Go, an integer outside int64 is a `number`."""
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
    # Strings and arrays with a format are left to the format check.
    return bool(node.format) and "number" not in types and "integer" not in types
