"""Validators for Kubernetes names, references and immutable fields, and formatting of errors for conditions."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from controllers.api.condition import MAX_MESSAGE_CHARS
from controllers.api.group import IMMUTABLE_MESSAGE
from zonemodel.field import Field, FieldError, FieldErrorType, describe_value, require_object, require_string, truncate


def format_errors(errors: Iterable[FieldError]) -> str:
    """Join errors into a condition message, truncated to the length limit."""
    text = "; ".join(str(error) for error in errors)
    return truncate(text, MAX_MESSAGE_CHARS - len("..."))


MAX_NAME_CHARS: Final = 253
MAX_LABEL_CHARS: Final = 63
EXPECTED_OBJECT_NAME: Final = "an object name (at most 253 lowercase letters, digits, hyphens and dots)"
EXPECTED_NAMESPACE_NAME: Final = "a namespace name (at most 63 lowercase letters, digits and hyphens)"

_LABEL: Final = r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?"
_NAMESPACE: Final = re.compile(rf"{_LABEL}\Z")
_SUBDOMAIN: Final = re.compile(rf"{_LABEL}(?:\.{_LABEL})*\Z")


def require_object_name(field: Field) -> Iterator[FieldError]:
    """Require a valid object name (an RFC 1123 subdomain)."""
    yield from require_string(field, EXPECTED_OBJECT_NAME)
    if field.text and not is_subdomain(field.text):
        yield field.error(EXPECTED_OBJECT_NAME)


def validate_reference(field: Field, description: str) -> Iterator[FieldError]:
    """Require a reference with a name and an optional namespace. `description` is used in the error message."""
    errors = list(require_object(field, f"{description} with a name and an optional namespace"))
    if errors:
        yield from errors
        return
    yield from require_object_name(field.child("name"))
    namespace = field.child("namespace")
    if namespace.present and (namespace.text is None or not _NAMESPACE.match(namespace.text)):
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
