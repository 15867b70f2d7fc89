"""One objection to one field, worded as Kubernetes words it (apimachinery field errors).

Owns the kinds and the message text. Never collects, sorts or judges faults.

Field paths as linked steps, so that descending costs one small tuple and text is made only for a fault.

Owns the two spellings Kubernetes uses for one path. Never walks objects.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final, NamedTuple

from standalone.schema import go_format


class FieldErrorType(Enum):
    """The `reason` of a Status cause; Kubernetes' names for what is wrong with a field."""

    REQUIRED = "FieldValueRequired"
    DUPLICATE = "FieldValueDuplicate"
    INVALID = "FieldValueInvalid"
    TYPE_INVALID = "FieldValueTypeInvalid"
    NOT_SUPPORTED = "FieldValueNotSupported"
    FORBIDDEN = "FieldValueForbidden"
    TOO_LONG = "FieldValueTooLong"
    TOO_MANY = "FieldValueTooMany"


class Omitted(Enum):
    """Stands for a value that is too large to be worth repeating in a message."""

    OMITTED = "omitted"


_TITLES: Final = {
    FieldErrorType.REQUIRED: "Required value",
    FieldErrorType.DUPLICATE: "Duplicate value",
    FieldErrorType.INVALID: "Invalid value",
    FieldErrorType.TYPE_INVALID: "Invalid value",
    FieldErrorType.NOT_SUPPORTED: "Unsupported value",
    FieldErrorType.FORBIDDEN: "Forbidden",
    FieldErrorType.TOO_LONG: "Too long",
    FieldErrorType.TOO_MANY: "Too many",
}
_WITHOUT_VALUE: Final = frozenset({FieldErrorType.REQUIRED, FieldErrorType.FORBIDDEN, FieldErrorType.TOO_LONG})
BLOCKING_ERROR_TYPES: Final = frozenset(
    {
        FieldErrorType.NOT_SUPPORTED,
        FieldErrorType.REQUIRED,
        FieldErrorType.TOO_LONG,
        FieldErrorType.TOO_MANY,
        FieldErrorType.TYPE_INVALID,
    }
)
"""Kinds after which validation rules are not evaluated: the rules could not trust the object's shape."""

UNSUPPORTED: Final = "not supported by the embedded API"

NO_FIELD: Final = "<nil>"
"""The path Kubernetes prints when a fault belongs to the object as a whole."""


@dataclass(frozen=True, slots=True)
class FieldError:
    """A fault at `field` (`spec.recordSets[0].ttl`); `value` is what was found, `detail` what is allowed."""

    kind: FieldErrorType
    field: str
    value: Any = ""
    detail: str = ""

    @property
    def message(self) -> str:
        return f"{self.field}: {self.body}"

    @property
    def body(self) -> str:
        """The message without the field path, as a Status cause carries it."""
        text = _TITLES[self.kind]
        if self.kind not in _WITHOUT_VALUE and self.value is not Omitted.OMITTED:
            text = f"{text}: {_format_value(self.value)}"
        return f"{text}: {self.detail}" if self.detail else text

    @property
    def cause(self) -> dict[str, str]:
        """The entry of a Status' `details.causes` (meta/v1 StatusCause)."""
        return {"reason": self.kind.value, "message": self.body, "field": self.field}


def _format_value(value: Any) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int | float):
        return go_format.format_number(value)
    if isinstance(value, str):
        return go_format.quote(value)
    return go_format.format_json(value)


class SchemaError(Exception):
    """A schema that is not structural; `faults` names every offending place in it."""

    def __init__(self, errors: Iterable[FieldError]) -> None:
        self.errors = tuple(errors)
        super().__init__("; ".join(error.message for error in self.errors))


def required(field: str, detail: str = "") -> FieldError:
    return FieldError(FieldErrorType.REQUIRED, field, "", detail)


def invalid(field: str, value: Any, detail: str) -> FieldError:
    return FieldError(FieldErrorType.INVALID, field, value, detail)


def type_invalid(field: str, value: Any, detail: str) -> FieldError:
    return FieldError(FieldErrorType.TYPE_INVALID, field, value, detail)


def forbidden(field: str, detail: str) -> FieldError:
    return FieldError(FieldErrorType.FORBIDDEN, field, "", detail)


def duplicate(field: str, value: Any) -> FieldError:
    return FieldError(FieldErrorType.DUPLICATE, field, value)


def not_supported(field: str, value: Any, allowed: Iterable[str]) -> FieldError:
    """`allowed` are listed in the order given; an empty list leaves the hint out."""
    quoted = ", ".join(go_format.quote(choice) for choice in allowed)
    return FieldError(FieldErrorType.NOT_SUPPORTED, field, value, f"supported values: {quoted}" if quoted else "")


def too_long(field: str, limit_bytes: int) -> FieldError:
    unit = "byte" if limit_bytes == 1 else "bytes"
    return FieldError(FieldErrorType.TOO_LONG, field, "<value omitted>", f"may not be more than {limit_bytes} {unit}")


def too_many(field: str, found: int, limit: int) -> FieldError:
    return FieldError(
        FieldErrorType.TOO_MANY, field, found, f"must have at most {limit} {'item' if limit == 1 else 'items'}"
    )


class FieldPath(NamedTuple):
    """One step below `parent`; the root is None. `is_key` marks an entry of a map, a string `step` else is a field."""

    parent: FieldPath | None
    step: str | int
    is_key: bool = False


def format_path(path: FieldPath | None) -> str:
    """Return `spec.tags[0].name`, with map entries as fields: the spelling inside OpenAPI validation messages."""
    return "".join(
        f"[{step.step}]" if isinstance(step.step, int) else f".{step.step}" if step.parent else step.step
        for step in _iter_steps(path)
    )


def format_path_with_keys(path: FieldPath | None) -> str:
    """Return `spec.tags[0].labels[app]`: the spelling of fault fields outside OpenAPI validation; `<nil>` for the root."""
    if path is None:
        return "<nil>"
    return "".join(
        f"[{step.step}]"
        if isinstance(step.step, int) or step.is_key
        else f".{step.step}"
        if step.parent
        else str(step.step)
        for step in _iter_steps(path)
    )


def _iter_steps(path: FieldPath | None) -> Iterator[FieldPath]:
    steps: list[FieldPath] = []
    while path is not None:
        steps.append(path)
        path = path.parent
    return reversed(steps)
