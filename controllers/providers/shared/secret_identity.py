"""Helpers for identities whose credential is in a Secret: reading the Secret, and validating the identity."""

import base64
import binascii
import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final

from controllers.api.condition import ConditionStatus, is_health_condition
from controllers.core.providercontract.field import require_object_name, require_valid, validate_observed_generation
from lib.base.field import Field, FieldError, FieldErrorType
from lib.kube.objects import ObjectKey

SECRET_KEY_DESCRIPTION: Final = "a key of a Secret: letters, digits, -, _ and dots, at most 253 characters"
_SECRET_KEY: Final = re.compile(r"[A-Za-z0-9._-]{1,253}\Z")

type Reasons = Mapping[tuple[str, ConditionStatus], Collection[str]]
"""The valid reasons for each condition type and status."""


def read_secret_text(secret: Mapping[str, Any], key: str) -> str | None:
    """Return a Secret's value without surrounding whitespace: None if the key is absent, and "" if it is not ASCII."""
    encoded = (secret.get("data") or {}).get(key)
    if not isinstance(encoded, str):
        return None
    try:
        return base64.b64decode(encoded, validate=True).decode("ascii").strip()
    except binascii.Error, UnicodeDecodeError:
        return ""


def describe_forbidden(secret: ObjectKey) -> str:
    return (
        f"The controller lacks RBAC permission to read Secret {secret}. "
        f"Ask an administrator to add it to the chart value manager.secrets.{secret.namespace}."
    )


def validate_secret_ref(ref: Field) -> list[FieldError]:
    """Validate a reference to a key of a Secret in the identity's namespace."""
    errors = list(require_object_name(ref.child("name")))
    errors += require_valid(ref.child("key"), SECRET_KEY_DESCRIPTION, _SECRET_KEY.match)
    errors += [
        ref.child(name).error("no value (the Secret must be in the identity's namespace)", FieldErrorType.FORBIDDEN)
        for name in ref.names()
        if name not in {"name", "key"}
    ]
    return errors


def validate_identity_status(identity: Mapping[str, Any], reasons: Reasons) -> list[FieldError]:
    errors = list(validate_observed_generation(identity))
    for item in Field("", identity).at("status.conditions").items():
        if not is_health_condition(item.value):
            errors += _validate_condition(item, reasons)
    return errors


def _validate_condition(item: Field, reasons: Reasons) -> Iterator[FieldError]:
    kind, status, reason = item.child("type"), item.child("status"), item.child("reason")
    kinds = sorted({known for known, _ in reasons})
    if kind.value not in kinds:
        yield kind.error(f"one of {', '.join(kinds)}", FieldErrorType.NOT_SUPPORTED)
        return
    states = sorted(known.value for each, known in reasons if each == kind.value)
    if status.value not in states:
        yield status.error(f"one of {', '.join(states)}", FieldErrorType.NOT_SUPPORTED)
        return
    allowed = next(each for pair, each in reasons.items() if pair == (kind.value, status.value))
    if reason.value not in allowed:
        expected = f"one of {', '.join(sorted(allowed))} for {kind.value}={status.value}"
        yield reason.error(expected, FieldErrorType.NOT_SUPPORTED)
