"""Field paths, field errors and generic validators for unparsed manifests.

A JSON null counts as absent, as in the Kubernetes API. Validators yield errors so that callers can report all of them at once.
Error messages stay short regardless of the size of the rejected value.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

MAX_VALUE_CHARS: Final = 80
ABSENT_VALUE: Final = "nothing"


class FieldErrorType(StrEnum):
    """Why a field is refused: the cause types of the Kubernetes API (metav1.CauseType) and one of the product's own."""

    REQUIRED = "FieldValueRequired"
    INVALID = "FieldValueInvalid"
    TYPE_INVALID = "FieldValueTypeInvalid"
    NOT_SUPPORTED = "FieldValueNotSupported"
    DUPLICATE = "FieldValueDuplicate"
    FORBIDDEN = "FieldValueForbidden"
    TOO_LONG = "FieldValueTooLong"
    TOO_MANY = "FieldValueTooMany"
    INVALID_PROVIDER = "InvalidProvider"


@dataclass(frozen=True, slots=True)
class FieldError:
    """One refused field; `found` and `allowed` are phrases for people."""

    field: str
    found: str
    allowed: str
    reason: FieldErrorType = FieldErrorType.INVALID

    @property
    def message(self) -> str:
        """What was found and what is allowed, without the field."""
        name = f"{self.reason}: " if self.reason is FieldErrorType.INVALID_PROVIDER else ""
        return f"{name}found {self.found}, allowed: {self.allowed}"

    def __str__(self) -> str:
        return f"{self.field}: {self.message}"


def describe_value(value: object) -> str:
    """Return a JSON value for a message: short values as they are, long texts by their beginning, large ones by their size."""
    match value:
        case None:
            return ABSENT_VALUE
        case str():
            return _quote(value)
        case Mapping():
            return (
                _describe_size("an object", len(value), "field")
                if len(value) > 1
                else _excerpt(value, value.values(), "an object")
            )
        case list() | tuple():
            return _describe_size("a list", len(value), "item") if len(value) > 3 else _excerpt(value, value, "a list")
        case _:
            return truncate(json.dumps(value, default=repr), MAX_VALUE_CHARS)


def _quote(text: str) -> str:
    if len(text) <= MAX_VALUE_CHARS:
        return json.dumps(text)
    return f"{json.dumps(text[:MAX_VALUE_CHARS])}... ({len(text)} characters)"


def _excerpt(value: object, leaves: Iterable[object], noun: str) -> str:
    """JSON of a small container whose leaves may be large all the same."""
    if not all(_is_short(leaf) for leaf in leaves):
        return noun
    return truncate(json.dumps(value, default=repr), MAX_VALUE_CHARS)


def _is_short(value: object) -> bool:
    return value is None or isinstance(value, bool | int | float) or (isinstance(value, str) and len(value) <= 60)


def _describe_size(noun: str, count: int, unit: str) -> str:
    return f"{noun} of {count} {unit}s"


def truncate(text: str, limit: int) -> str:
    """Cut text to `limit` characters, appending an ellipsis if it was longer."""
    return text if len(text) <= limit else f"{text[:limit]}..."


@dataclass(frozen=True, slots=True)
class Field:
    """One field: its path from the root of the manifest and its JSON value, None when it is absent."""

    path: str
    value: object

    @property
    def present(self) -> bool:
        return self.value is not None

    def child(self, name: str) -> Field:
        """Return the field `name` below this one, absent when this one is no object."""
        path = f"{self.path}.{name}" if self.path else name
        return Field(path, self.value.get(name) if isinstance(self.value, dict) else None)

    def at(self, dotted: str) -> Field:
        """Return the field at a dotted path below this one."""
        field = self
        for name in dotted.split("."):
            field = field.child(name)
        return field

    def names(self) -> list[str]:
        """Return the names of the fields below this one that are present."""
        return [key for key, value in self.value.items() if value is not None] if isinstance(self.value, dict) else []

    def items(self) -> Iterator[Field]:
        """Yield the items of a list, nothing for anything else."""
        if isinstance(self.value, list):
            for index, value in enumerate(self.value):
                yield Field(f"{self.path}[{index}]", value)

    @property
    def text(self) -> str | None:
        """The value when it is a text, also an empty one."""
        return self.value if isinstance(self.value, str) else None

    @property
    def integer(self) -> int | None:
        """The value when it is an integer."""
        return self.value if isinstance(self.value, int) and not isinstance(self.value, bool) else None

    @property
    def size(self) -> int:
        """How many items a list has, 0 for anything else."""
        return len(self.value) if isinstance(self.value, list) else 0

    def error(self, allowed: str, reason: FieldErrorType = FieldErrorType.INVALID) -> FieldError:
        """Return the fault that this field's value is not what is allowed."""
        return FieldError(self.path, describe_value(self.value), allowed, reason)


def require_object(field: Field, allowed: str) -> Iterator[FieldError]:
    """Object to a field that is absent or no JSON object."""
    if not field.present:
        yield field.error(allowed, FieldErrorType.REQUIRED)
    elif not isinstance(field.value, dict):
        yield field.error(allowed, FieldErrorType.TYPE_INVALID)


def require_string(field: Field, allowed: str) -> Iterator[FieldError]:
    """Object to a field that is absent, no text, or an empty one."""
    if not field.present or field.value == "":
        yield field.error(allowed, FieldErrorType.REQUIRED)
    elif field.text is None:
        yield field.error(allowed, FieldErrorType.TYPE_INVALID)


def require_list(field: Field, allowed: str, max_items: int) -> Iterator[FieldError]:
    """Object to a field that is absent, no list, an empty one or one of more than `limit_items`."""
    if not field.present or field.value == []:
        yield field.error(allowed, FieldErrorType.REQUIRED)
    elif not isinstance(field.value, list):
        yield field.error(allowed, FieldErrorType.TYPE_INVALID)
    elif field.size > max_items:
        yield field.error(f"at most {max_items} items", FieldErrorType.TOO_MANY)


def require_integer(field: Field, low: int, high: int) -> Iterator[FieldError]:
    """Object to a field that is absent or no integer from `low` to `high`."""
    allowed = f"an integer from {low} to {high}"
    if not field.present:
        yield field.error(allowed, FieldErrorType.REQUIRED)
    elif field.integer is None:
        yield field.error(allowed, FieldErrorType.TYPE_INVALID)
    elif not low <= field.integer <= high:
        yield field.error(allowed)


def validate_unique(
    items: Sequence[Field], identity: Callable[[Field], Hashable | None], description: str
) -> Iterator[FieldError]:
    """Object to each item whose identity stood before; an identity of None is not compared."""
    first: dict[Hashable, str] = {}
    for item in items:
        key = identity(item)
        if key is None:
            continue
        if key in first:
            yield item.error(f"each {description} once; it is the same as {first[key]}", FieldErrorType.DUPLICATE)
        else:
            first[key] = item.path


def validate_enum(field: Field, choices: Collection[str]) -> Iterator[FieldError]:
    """Object to a present field that is none of the choices."""
    if field.present and field.value not in list(choices):
        yield field.error(f"one of {', '.join(choices)}", FieldErrorType.NOT_SUPPORTED)
