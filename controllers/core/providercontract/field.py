"""Validators for lists, Kubernetes names, references and immutable fields, and formatting of errors for conditions."""

import re
from collections.abc import Callable, Collection, Generator, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from controllers.api.condition import MAX_MESSAGE_CHARS
from controllers.api.group import IMMUTABLE_MESSAGE
from lib.base.field import (
    Field,
    FieldError,
    FieldErrorType,
    describe_value,
    require_integer,
    require_list,
    require_object,
    require_string,
    validate_enum,
)
from lib.base.text import truncate
from lib.kube.names import validate_dns1123_label


def format_errors(errors: Iterable[FieldError]) -> str:
    """Join errors into a condition message, truncated to the length limit."""
    text = "; ".join(str(error) for error in errors)
    return truncate(text, MAX_MESSAGE_CHARS - len("..."))


def require_items(field: Field, allowed: str, max_items: int) -> Generator[FieldError, None, list[Field]]:
    """Require a list of 1 to `max_items` items. Return the items to validate, which are none after an error."""
    errors = list(require_list(field, allowed, max_items))
    yield from errors
    return [] if errors else list(field.items())


def optional_items(field: Field, allowed: str, max_items: int) -> Generator[FieldError, None, list[Field]]:
    """Do the same as `require_items`, but also accept a list that is absent or empty."""
    if field.value in (None, []):
        return []
    return (yield from require_items(field, allowed, max_items))


def require_valid(field: Field, allowed: str, is_valid: Callable[[str], object]) -> Iterator[FieldError]:
    """Require a non-empty string that `is_valid` accepts."""
    yield from require_string(field, allowed)
    if field.text and not is_valid(field.text):
        yield field.error(allowed)


def require_enum(field: Field, choices: Collection[str]) -> Iterator[FieldError]:
    yield from require_string(field, f"one of {', '.join(choices)}")
    if field.text:
        yield from validate_enum(field, choices)


def validate_integer(field: Field, low: int, high: int) -> Iterator[FieldError]:
    """Yield an error if the field is set to anything but an integer from `low` to `high`, inclusive."""
    if field.present:
        yield from require_integer(field, low, high)


MAX_NAME_CHARS: Final = 253
EXPECTED_OBJECT_NAME: Final = "an object name (at most 253 lowercase letters, digits, hyphens and dots)"
EXPECTED_NAMESPACE_NAME: Final = "a namespace name (at most 63 lowercase letters, digits and hyphens)"

_LABEL: Final = r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?"
_SUBDOMAIN: Final = re.compile(rf"{_LABEL}(?:\.{_LABEL})*\Z")


def require_object_name(field: Field) -> Iterator[FieldError]:
    """Require a valid object name (an RFC 1123 subdomain)."""
    return require_valid(field, EXPECTED_OBJECT_NAME, is_subdomain)


def validate_reference(field: Field, description: str) -> Iterator[FieldError]:
    """Require a reference with a name and an optional namespace. `description` is used in the error message."""
    errors = list(require_object(field, f"{description} with a name and an optional namespace"))
    if errors:
        yield from errors
        return
    yield from require_object_name(field.child("name"))
    namespace = field.child("namespace")
    if namespace.present and not is_label(namespace.text):
        yield namespace.error(EXPECTED_NAMESPACE_NAME)


def validate_immutable(new: Field, old: Field, names: Sequence[str]) -> Iterator[FieldError]:
    """Reject changes to the named fields."""
    for name in names:
        before, after = old.at(name), new.at(name)
        if before.value != after.value:
            allowed = f"{describe_value(before.value)} (field {IMMUTABLE_MESSAGE})"
            yield after.error(allowed, FieldErrorType.FORBIDDEN)


def is_subdomain(text: str) -> bool:
    """Return whether `text` is a lowercase RFC 1123 subdomain of at most 253 characters."""
    return len(text) <= MAX_NAME_CHARS and _SUBDOMAIN.match(text) is not None


def is_label(text: str | None) -> bool:
    """Return whether `text` is a lowercase RFC 1123 label, such as the name of a namespace."""
    return text is not None and not validate_dns1123_label(text)


def generation_of(manifest: Mapping[str, Any]) -> int:
    return Field("", manifest).at("metadata.generation").integer or 0


def validate_observed_generation(manifest: Mapping[str, Any]) -> Iterator[FieldError]:
    """Reject an observedGeneration that is greater than the object's generation."""
    return validate_integer(Field("", manifest).at("status.observedGeneration"), 0, generation_of(manifest))
