"""Types and size limits of CEL inputs, derived from OpenAPI schemas.

Cost estimation assumes the limits in a `Shape`, and `convert_input` enforces them at run time.
"""

import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum
from functools import reduce
from typing import Any, Final

MAX_INPUT_BYTES: Final = 512 * 1024
"""Maximum total size of an input value."""
MAX_TEXT_BYTES: Final = 4096
MAX_ITEMS: Final = 1024
"""Maximum size of a list or map, whatever its schema allows."""
MAX_DEPTH: Final = 32

_FIELD_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*\Z")
_KEYWORDS: Final = frozenset({"in", "true", "false", "null"})


class ShapeKind(Enum):
    """The type of a shape. ANY is used where the schema specifies no type."""

    TEXT = "string"
    INTEGER = "integer"
    NUMBER = "number"
    BOOLEAN = "boolean"
    OBJECT = "object"
    MAP = "map"
    LIST = "list"
    ANY = "any"


@dataclass(frozen=True, slots=True)
class Shape:
    """The type and size limits of a value. An OBJECT has `fields`; a MAP or LIST has an `element`."""

    kind: ShapeKind
    fields: Mapping[str, Shape] = field(default_factory=dict)
    element: Shape | None = None
    max_items: int = MAX_ITEMS
    max_bytes: int = MAX_TEXT_BYTES
    nullable: bool = False
    aliases: Mapping[str, str] = field(default_factory=dict)
    """JSON property names by CEL identifier, for fields whose names are escaped."""


ANY: Final = Shape(ShapeKind.ANY)
TEXT: Final = Shape(ShapeKind.TEXT)


def shape_from_schema(schema: Mapping[str, Any], depth: int = 0) -> Shape:
    if depth > MAX_DEPTH:
        return ANY
    nullable = schema.get("nullable") is True
    match schema.get("type"):
        case "string":
            return Shape(ShapeKind.TEXT, max_bytes=_max_string_bytes(schema), nullable=nullable)
        case "integer":
            return Shape(ShapeKind.INTEGER, nullable=nullable)
        case "number":
            return Shape(ShapeKind.NUMBER, nullable=nullable)
        case "boolean":
            return Shape(ShapeKind.BOOLEAN, nullable=nullable)
        case "array":
            items = schema.get("items")
            element = shape_from_schema(items, depth + 1) if isinstance(items, Mapping) else ANY
            return Shape(ShapeKind.LIST, element=element, max_items=_get_limit(schema, "maxItems", MAX_ITEMS))
        case "object":
            return _object_shape(schema, depth)
        case _:
            return ANY


def _object_shape(schema: Mapping[str, Any], depth: int) -> Shape:
    properties = schema.get("properties")
    if isinstance(properties, Mapping) and all(_is_identifier(name) for name in properties):
        fields = {
            name: shape_from_schema(value, depth + 1)
            for name, value in properties.items()
            if isinstance(value, Mapping)
        }
        return Shape(ShapeKind.OBJECT, fields=fields)
    values = schema.get("additionalProperties")
    if isinstance(values, Mapping) and not properties:
        max_items = _get_limit(schema, "maxProperties", MAX_ITEMS)
        return Shape(ShapeKind.MAP, element=shape_from_schema(values, depth + 1), max_items=max_items)
    return Shape(ShapeKind.MAP, element=ANY)


def _is_identifier(name: object) -> bool:
    """Return whether `value.name` is valid CEL. Objects with other property names are treated as maps."""
    return isinstance(name, str) and _FIELD_NAME.match(name) is not None and name not in _KEYWORDS


def _max_string_bytes(schema: Mapping[str, Any]) -> int:
    """Return the maximum UTF-8 size of a string: the longest enum value, or four bytes per character."""
    choices = schema.get("enum")
    if isinstance(choices, list) and all(isinstance(choice, str) for choice in choices):
        return max((len(choice.encode("utf-8", "replace")) for choice in choices), default=0)
    return min(_get_limit(schema, "maxLength", MAX_TEXT_BYTES) * 4, MAX_TEXT_BYTES)


def _get_limit(schema: Mapping[str, Any], keyword: str, maximum: int) -> int:
    value = schema.get(keyword)
    return min(value, maximum) if isinstance(value, int) and not isinstance(value, bool) and value >= 0 else maximum


VALUE_OVERHEAD_BYTES: Final = 16
"""Size charged for every value, in addition to its string content."""


@dataclass(frozen=True, slots=True)
class SizeBound:
    """Upper bounds on a value's string length (`octets`), element count (`items`) and total bytes (`weight`).

    `element` bounds list items and map values, and `fields` bounds object fields. Without either, the global
    input limits apply.
    """

    octets: int = 0
    items: int = 0
    weight: int = VALUE_OVERHEAD_BYTES
    element: SizeBound | None = None
    fields: Mapping[str, SizeBound] = field(default_factory=dict)
    is_map: bool = False

    def select(self, name: str) -> SizeBound:
        """Return the bound of a field."""
        return self.fields.get(name) or self.item

    @property
    def item(self) -> SizeBound:
        """The bound of an indexed element."""
        return self.element or (DYNAMIC_BOUND if self.items else SCALAR_BOUND)

    @property
    def loop_variable(self) -> SizeBound:
        """The bound of the loop variable, which is the key when iterating over a map."""
        return KEY_BOUND if self.is_map else self.item

    @property
    def min_full_bytes(self) -> int:
        """The minimum size of the value if one of its strings has maximum length, or 0 if unknown."""
        inner = list(self.fields.values())
        if self.items or any(item.items or item.fields for item in inner):
            return 0
        return min((octets for octets in (self.octets, *(item.octets for item in inner)) if octets), default=0)

    def as_empty(self) -> SizeBound:
        """Return the bound of this value when all its strings and lists are empty."""
        return SizeBound(fields={name: value.as_empty() for name, value in self.fields.items()}, is_map=self.is_map)


def bound_from_shape(shape: Shape) -> SizeBound:
    match shape.kind:
        case ShapeKind.TEXT:
            return text_bound(shape.max_bytes)
        case ShapeKind.LIST | ShapeKind.MAP if shape.element is not None:
            element = bound_from_shape(shape.element)
            value = element.weight + (KEY_BOUND.weight if shape.kind is ShapeKind.MAP else 0)
            weight = _clamp_weight(VALUE_OVERHEAD_BYTES + shape.max_items * value)
            return SizeBound(0, shape.max_items, weight, element, is_map=shape.kind is ShapeKind.MAP)
        case ShapeKind.OBJECT:
            fields = {name: bound_from_shape(value) for name, value in shape.fields.items()}
            return SizeBound(
                weight=_clamp_weight(VALUE_OVERHEAD_BYTES + sum(value.weight for value in fields.values())),
                fields=fields,
            )
        case ShapeKind.ANY:
            return DYNAMIC_BOUND
        case _:
            return SCALAR_BOUND


def text_bound(octets: int) -> SizeBound:
    return SizeBound(octets, 0, VALUE_OVERHEAD_BYTES + octets)


def union_bound(first: SizeBound, second: SizeBound) -> SizeBound:
    """Return a bound that covers both arguments."""
    if first is second:
        return first
    fields = {
        name: union_bound(item, second.fields[name]) if name in second.fields else item
        for name, item in first.fields.items()
    } | {name: item for name, item in second.fields.items() if name not in first.fields}
    elements = [item for item in (first.element, second.element) if item is not None]
    element = union_bound(elements[0], elements[-1]) if elements else None
    open_ended = any(item.items and item.element is None for item in (first, second))
    return SizeBound(
        max(first.octets, second.octets),
        max(first.items, second.items),
        max(first.weight, second.weight),
        None if open_ended else element,
        fields,
        first.is_map or second.is_map,
    )


def concat_bound(first: SizeBound, second: SizeBound) -> SizeBound:
    """Return the bound of two concatenated strings or lists."""
    widest = union_bound(first, second)
    return SizeBound(
        first.octets + second.octets,
        first.items + second.items,
        first.weight + second.weight,
        widest.element,
        is_map=widest.is_map,
    )


def merge_bound(bounds: list[SizeBound]) -> SizeBound:
    """Return the bound of a list or map that contains the elements and fields of all the arguments."""
    element = reduce(union_bound, (item for each in bounds for item in (each.item, *each.fields.values())))
    items = sum(each.items + len(each.fields) for each in bounds)
    is_map = any(each.is_map or each.fields for each in bounds)
    return SizeBound(0, items, sum(each.weight for each in bounds), element, is_map=is_map)


def _clamp_weight(weight: int) -> int:
    return min(weight, MAX_INPUT_BYTES)


SCALAR_BOUND: Final = SizeBound()
KEY_BOUND: Final = text_bound(MAX_TEXT_BYTES)
DYNAMIC_BOUND: Final = SizeBound(MAX_TEXT_BYTES, MAX_ITEMS, MAX_INPUT_BYTES)


_INTEGER_BITS: Final = 63
_LISTS: Final = (list, tuple)
_NUMBERS: Final = (int, float)
_MAPS: Final = (dict, Mapping)  # The test for a dict is much faster than that for an abstract class.

type _Path = str | tuple[_Path, str | int]
"""A variable, or a path and one more key or index. It becomes text only for an error."""


class InputError(ValueError):
    """A CEL input that is too large, too deeply nested or not valid JSON."""


class InputSizeError(InputError):
    """A string or collection that exceeds its own limit."""


def convert_input(value: object, shape: Shape, name: str, *, bounded: bool = True) -> Any:
    """Prepare a value for CEL: drop null and undeclared fields, and convert numbers to their schema type.

    Raises:
        InputError: The value is invalid or exceeds a limit. The path in the message starts with `name`.
    """
    return _InputConverter(bounded=bounded).read(value, shape, name, 0)


class _InputConverter:
    """A single-use converter that tracks the total size of its input."""

    def __init__(self, *, bounded: bool) -> None:
        self._bounded = bounded
        self._weight = 0
        self._max_weight = MAX_INPUT_BYTES if bounded else math.inf

    def read(self, value: object, shape: Shape, path: _Path, depth: int) -> Any:
        self._weight += VALUE_OVERHEAD_BYTES
        if self._weight > self._max_weight:
            raise _total_size_error(path)
        if depth > MAX_DEPTH:
            raise InputError(f"{_format(path)} is nested more than {MAX_DEPTH} levels deep")
        if isinstance(value, str):
            return self._read_string(value, shape, path)
        if isinstance(value, _LISTS):
            self._check_item_count(len(value), shape, path)
            element = (shape.element if shape.kind is ShapeKind.LIST else None) or ANY
            return [self.read(item, element, (path, index), depth + 1) for index, item in enumerate(value)]
        if value is None or isinstance(value, bool):
            return value
        if isinstance(value, _NUMBERS):
            return _convert_number(value, shape, path)
        if isinstance(value, _MAPS):
            return self._read_object(value, shape, path, depth)
        raise InputError(f"{_format(path)} is not a JSON value")

    def _read_object(self, value: Mapping[Any, Any], shape: Shape, path: _Path, depth: int) -> dict[str, Any]:
        if shape.kind is ShapeKind.OBJECT:
            fields = shape.fields
            members = {key: value.get(shape.aliases.get(key, key)) for key in fields} if shape.aliases else value
            return {
                key: self.read(item, fields[key], (path, key), depth + 1)
                for key, item in members.items()
                if item is not None and key in fields
            }
        self._check_item_count(len(value), shape, path)
        element = (shape.element if shape.kind is ShapeKind.MAP else None) or ANY
        for key in value:
            self._read_string(str(key), TEXT, path)
        return {str(key): self.read(item, element, (path, str(key)), depth + 1) for key, item in value.items()}

    def _read_string(self, value: str, shape: Shape, path: _Path) -> str:
        if "\0" in value:  # the engine would truncate the string at the NUL
            raise InputError(f"{_format(path)} contains a NUL character")
        max_bytes = shape.max_bytes if shape.kind is ShapeKind.TEXT else MAX_TEXT_BYTES
        try:
            octets = len(value) if value.isascii() else len(value.encode())
        except UnicodeEncodeError:
            raise InputError(f"{_format(path)} contains an unpaired surrogate") from None
        if self._bounded and octets > max_bytes:
            raise InputSizeError(f"{_format(path)} must be at most {max_bytes} bytes, got {octets}")
        self._weight += octets
        if self._weight > self._max_weight:
            raise _total_size_error(path)
        return value

    def _check_item_count(self, items: int, shape: Shape, path: _Path) -> None:
        if self._bounded and items > shape.max_items:
            raise InputSizeError(f"{_format(path)} must have at most {shape.max_items} items, got {items}")


def _format(path: _Path) -> str:
    if isinstance(path, str):
        return path
    parent, step = path
    return f"{_format(parent)}[{step}]" if isinstance(step, int) else f"{_format(parent)}.{step}"


def _total_size_error(path: _Path) -> InputError:
    return InputError(f"total input size exceeds {MAX_INPUT_BYTES} bytes at {_format(path)}")


def _convert_number(value: float, shape: Shape, path: _Path) -> float:
    if isinstance(value, int) and value.bit_length() > _INTEGER_BITS:
        raise InputError(f"{_format(path)} does not fit in 64 bits")
    if not math.isfinite(value):
        raise InputError(f"{_format(path)} is not a finite number")
    return float(value) if shape.kind is ShapeKind.NUMBER else value
