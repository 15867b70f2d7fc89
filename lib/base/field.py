"""Field paths, field errors and generic validators for JSON documents that have not been parsed into models.

A JSON null counts as absent. Validators yield errors so that callers can report all of them at once.
Error messages stay short regardless of the size of the rejected value.
"""

import json
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final, override

from lib.base.text import truncate

MAX_VALUE_CHARS: Final = 80
ABSENT_VALUE: Final = "nothing"


class FieldErrorType(StrEnum):
    """The Kubernetes field error types (metav1.CauseType), plus InvalidProvider."""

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
    """A field validation error. `found` and `allowed` describe the actual and expected values."""

    field: str
    found: str
    allowed: str
    reason: FieldErrorType = FieldErrorType.INVALID

    @property
    def message(self) -> str:
        """The error message without the field path."""
        name = f"{self.reason}: " if self.reason is FieldErrorType.INVALID_PROVIDER else ""
        return f"{name}found {self.found}, expected {self.allowed}"

    @override
    def __str__(self) -> str:
        return f"{self.field}: {self.message}"


def describe_value(value: object) -> str:
    """Format a JSON value for an error message, truncating long strings and summarizing large containers."""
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
    """Return a small container as JSON, or `noun` if it has long or nested values."""
    if not all(_is_short(leaf) for leaf in leaves):
        return noun
    return truncate(json.dumps(value, default=repr), MAX_VALUE_CHARS)


def _is_short(value: object) -> bool:
    return value is None or isinstance(value, bool | int | float) or (isinstance(value, str) and len(value) <= 60)


def _describe_size(noun: str, count: int, unit: str) -> str:
    return f"{noun} of {count} {unit}s"


@dataclass(slots=True)  # Validating one object creates dozens, and a frozen one takes three times as long to create.
class Field:
    """A field's path within a document, and its JSON value (None if absent)."""

    path: str
    value: object

    @property
    def present(self) -> bool:
        return self.value is not None

    def child(self, name: str) -> Field:
        """Return the child field `name`, which is absent if this field is not an object."""
        path = f"{self.path}.{name}" if self.path else name
        return Field(path, self.value.get(name) if isinstance(self.value, dict) else None)

    def at(self, dotted: str) -> Field:
        """Return the descendant at a dotted path."""
        value = self.value
        for name in dotted.split("."):
            value = value.get(name) if isinstance(value, dict) else None
        return Field(f"{self.path}.{dotted}" if self.path else dotted, value)

    def names(self) -> list[str]:
        """Return the names of the non-null child fields."""
        return [key for key, value in self.value.items() if value is not None] if isinstance(self.value, dict) else []

    def items(self) -> Iterator[Field]:
        """Yield the items if the value is a list."""
        if isinstance(self.value, list):
            for index, value in enumerate(self.value):
                yield Field(f"{self.path}[{index}]", value)

    @property
    def text(self) -> str | None:
        """The value if it is a string, otherwise None."""
        return self.value if isinstance(self.value, str) else None

    @property
    def integer(self) -> int | None:
        """The value if it is an integer, otherwise None."""
        return self.value if isinstance(self.value, int) and not isinstance(self.value, bool) else None

    @property
    def size(self) -> int:
        """The length of the value if it is a list, otherwise 0."""
        return len(self.value) if isinstance(self.value, list) else 0

    def error(self, allowed: str, reason: FieldErrorType = FieldErrorType.INVALID) -> FieldError:
        """Build an error for this field. `allowed` describes the expected value."""
        return FieldError(self.path, describe_value(self.value), allowed, reason)


def require_object(field: Field, allowed: str) -> Iterator[FieldError]:
    """Yield an error unless the field is a JSON object."""
    if not field.present:
        yield field.error(allowed, FieldErrorType.REQUIRED)
    elif not isinstance(field.value, dict):
        yield field.error(allowed, FieldErrorType.TYPE_INVALID)


def require_string(field: Field, allowed: str) -> Iterator[FieldError]:
    """Yield an error unless the field is a non-empty string."""
    if not field.present or field.value == "":
        yield field.error(allowed, FieldErrorType.REQUIRED)
    elif field.text is None:
        yield field.error(allowed, FieldErrorType.TYPE_INVALID)


def require_list(field: Field, allowed: str, max_items: int) -> Iterator[FieldError]:
    """Yield an error unless the field is a list of 1 to `max_items` items."""
    if not field.present or field.value == []:
        yield field.error(allowed, FieldErrorType.REQUIRED)
    elif not isinstance(field.value, list):
        yield field.error(allowed, FieldErrorType.TYPE_INVALID)
    elif field.size > max_items:
        yield field.error(f"at most {max_items} items", FieldErrorType.TOO_MANY)


def require_integer(field: Field, low: int, high: int) -> Iterator[FieldError]:
    """Yield an error unless the field is an integer from `low` to `high`, inclusive."""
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
    """Yield an error for each duplicate item, skipping items whose identity is None."""
    first: dict[Hashable, str] = {}
    for item in items:
        key = identity(item)
        if key is None:
            continue
        if key in first:
            yield item.error(f"a unique {description}; it is the same as {first[key]}", FieldErrorType.DUPLICATE)
        else:
            first[key] = item.path


def validate_enum(field: Field, choices: Collection[str]) -> Iterator[FieldError]:
    """Yield an error if the field is set to a value outside `choices`."""
    if field.present and field.value not in list(choices):
        yield field.error(f"one of {', '.join(choices)}", FieldErrorType.NOT_SUPPORTED)


def format_location(location: Iterable[int | str]) -> str:
    """Format the location of a pydantic error as the end of a field path, such as `.servers[0].name`."""
    return "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in location)
