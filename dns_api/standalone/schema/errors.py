"""Field validation errors and field paths, formatted like those of k8s.io/apimachinery."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final, NamedTuple

from dns_api.standalone.schema import go_format
from lib.base.field import FieldErrorType


class Omitted(Enum):
    """A placeholder for a value that is left out of the error message."""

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
"""Error types that prevent CEL rules from running, because the object may not have the expected structure."""

UNSUPPORTED: Final = "not supported by the embedded API"

NO_FIELD: Final = "<nil>"
"""The path that Kubernetes prints for an error that has no field."""


@dataclass(frozen=True, slots=True)
class FieldError:
    """A validation error for `value` at a path such as `spec.recordSets[0].ttl`."""

    kind: FieldErrorType
    field: str
    value: Any = ""
    detail: str = ""

    @property
    def message(self) -> str:
        return f"{self.field}: {self.body}"

    @property
    def body(self) -> str:
        """The message without the field path."""
        text = _TITLES[self.kind]
        if self.kind not in _WITHOUT_VALUE and self.value is not Omitted.OMITTED:
            text = f"{text}: {go_format.format_value(self.value)}"
        return f"{text}: {self.detail}" if self.detail else text

    @property
    def cause(self) -> dict[str, str]:
        """The error as a meta/v1 StatusCause."""
        return {"reason": self.kind.value, "message": self.body, "field": self.field}


class SchemaError(Exception):
    """A CRD schema is invalid or unsupported. `errors` lists every problem."""

    def __init__(self, errors: Iterable[FieldError]) -> None:
        self.errors = tuple(errors)
        super().__init__("; ".join(error.message for error in self.errors))


def deduplicate(errors: Iterable[FieldError]) -> list[FieldError]:
    return list({(error.kind, error.message): error for error in errors}.values())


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
    """Build an "Unsupported value" error that lists the `allowed` values, if any."""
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
    """A field path as a linked list, which is cheap to extend. The root is None, and `is_key` marks a map key."""

    parent: FieldPath | None
    step: str | int
    is_key: bool = False


def format_path(path: FieldPath | None, *, bracket_keys: bool = False) -> str:
    """Format a path, by default with dotted map keys (`spec.labels.app`) as in OpenAPI validation errors."""
    if path is None:
        return ""
    parent = format_path(path.parent, bracket_keys=bracket_keys)
    if isinstance(path.step, int) or (bracket_keys and path.is_key):
        return f"{parent}[{path.step}]"
    return f"{parent}.{path.step}" if path.parent else path.step


def format_path_with_keys(path: FieldPath | None) -> str:
    """Format a path with bracketed map keys (`spec.labels[app]`). The root is `<nil>`."""
    return format_path(path, bracket_keys=True) or NO_FIELD
