"""Validators for Kubernetes names, references and immutable fields, and formatting of errors for conditions."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from controllers.api.condition import MAX_MESSAGE_CHARS
from zonemodel.field import Field, FieldError, FieldErrorType, describe_value, require_object, require_string, truncate


def format_errors(errors: Iterable[FieldError]) -> str:
    """Return faults as the message of a condition, all that fit in it."""
    text = "; ".join(str(error) for error in errors)
    return truncate(text, MAX_MESSAGE_CHARS - len("..."))


MAX_NAME_CHARS: Final = 253
MAX_LABEL_CHARS: Final = 63
EXPECTED_OBJECT_NAME: Final = (
    "the name of an object: lowercase letters, digits, hyphens and dots, at most 253 characters"
)
EXPECTED_NAMESPACE_NAME: Final = "the name of a namespace: lowercase letters, digits and hyphens, at most 63 characters"

_LABEL: Final = r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?"
_NAMESPACE: Final = re.compile(rf"{_LABEL}\Z")
_SUBDOMAIN: Final = re.compile(rf"{_LABEL}(?:\.{_LABEL})*\Z")


def require_object_name(field: Field) -> Iterator[FieldError]:
    """Object to a field that cannot be the name of an object (RFC 1123 subdomain)."""
    yield from require_string(field, EXPECTED_OBJECT_NAME)
    if field.text and not is_subdomain(field.text):
        yield field.error(EXPECTED_OBJECT_NAME)


def validate_reference(field: Field, description: str) -> Iterator[FieldError]:
    """Object to a field that is no `{namespace?, name}` reference; `what` says what it must name."""
    errors = list(require_object(field, f"{description}: name, and namespace when it is another one"))
    if errors:
        yield from errors
        return
    yield from require_object_name(field.child("name"))
    namespace = field.child("namespace")
    if namespace.present and (namespace.text is None or not _NAMESPACE.match(namespace.text)):
        yield namespace.error(EXPECTED_NAMESPACE_NAME)


def validate_immutable(new: Field, old: Field, names: Sequence[str]) -> Iterator[FieldError]:
    """Object to each field below `new` that differs from the one below `old`."""
    for name in names:
        before, after = old.at(name), new.at(name)
        if before.value != after.value:
            yield after.error(f"{describe_value(before.value)}, since the field is immutable", FieldErrorType.FORBIDDEN)


def is_subdomain(text: str) -> bool:
    """Say whether a text is a lowercase RFC 1123 subdomain of at most 253 characters."""
    return len(text) <= MAX_NAME_CHARS and _SUBDOMAIN.match(text) is not None
