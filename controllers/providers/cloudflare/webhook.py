"""CloudflareIdentity validation, shared by admission and the controller."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from controllers.api.condition import is_health_condition
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.core.providercontract.field import require_object_name
from controllers.providers.cloudflare.identity.resource import IDENTITY_CONDITIONS, IDENTITY_KIND
from zonemodel.field import Field, FieldError, FieldErrorType, require_integer, require_string

SECRET_KEY_DESCRIPTION: Final = "a key of a Secret: letters, digits, -, _ and dots, at most 253 characters"
_SECRET_KEY: Final = re.compile(r"[A-Za-z0-9._-]{1,253}\Z")

Manifest = Mapping[str, Any]


def validate_spec(new: Manifest, old: Manifest | None) -> list[FieldError]:
    ref = Field("", new).at("spec.accessToken.secretRef")
    key = ref.child("key")
    errors = [*require_object_name(ref.child("name")), *require_string(key, SECRET_KEY_DESCRIPTION)]
    if key.text and not _SECRET_KEY.match(key.text):
        errors.append(key.error(SECRET_KEY_DESCRIPTION))
    errors += [
        ref.child(name).error("no value (the Secret must be in the identity's namespace)", FieldErrorType.FORBIDDEN)
        for name in ref.names()
        if name not in {"name", "key"}
    ]
    return errors


def validate_status(new: Manifest, old: Manifest | None) -> list[FieldError]:
    root = Field("", new)
    generation = root.at("metadata.generation").integer or 0
    observed = root.at("status.observedGeneration")
    errors = list(require_integer(observed, 0, generation)) if observed.present else []
    for item in root.at("status.conditions").items():
        if not is_health_condition(item.value):
            errors += _validate_condition(item)
    return errors


def _validate_condition(item: Field) -> Iterator[FieldError]:
    kind, status, reason = item.child("type"), item.child("status"), item.child("reason")
    kinds = sorted({known for known, _ in IDENTITY_CONDITIONS})
    if kind.value not in kinds:
        yield kind.error(f"one of {', '.join(kinds)}", FieldErrorType.NOT_SUPPORTED)
        return
    states = sorted(known.value for each, known in IDENTITY_CONDITIONS if each == kind.value)
    if status.value not in states:
        yield status.error(f"one of {', '.join(states)}", FieldErrorType.NOT_SUPPORTED)
        return
    allowed = next(each for pair, each in IDENTITY_CONDITIONS.items() if pair == (kind.value, status.value))
    if reason.value not in allowed:
        reasons = ", ".join(sorted(each.value for each in allowed))
        yield reason.error(f"one of {reasons} for {kind.value}={status.value}", FieldErrorType.NOT_SUPPORTED)


KINDS: Final = (ExtensionKind(IDENTITY_KIND, validate_spec, validate_status),)
