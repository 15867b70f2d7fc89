"""Oversized and deeply nested field values, each with the validator that must reject it."""

from collections.abc import Callable
from typing import Any

from controllers.core.webhook.claims import validate_record_set, validate_zone, validate_zone_class
from controllers.core.webhook.provider import validate_provider
from controllers.core.webhook.status import validate_record_set_status, validate_zone_status
from lib.base.field import FieldError
from tests.controllers.core.webhook.build import RESOLUTION, STORAGE, Manifest, provider, record_set, zone, zone_class

LABELS = {f"l{i}": "v" for i in range(100_000)}
PATTERNS = [{"name": {"pattern": "(\\pL{20}){9}" + str(i)}, "types": ["A"]} for i in range(20_000)]
SCHEMA = "spec.versions.0.zone.schemas.adoption.openAPIV3Schema"
RULES = "spec.versions.0.zone.validationRules"
type Validator = Callable[[Manifest], list[FieldError]]


def nest(depth: int) -> Any:
    value: Any = "x"
    for _ in range(depth):
        value = {"a": value}
    return value


def check_record_set(manifest: Manifest) -> list[FieldError]:
    return validate_record_set(manifest, None, RESOLUTION, "example.com")


def check_zone(manifest: Manifest) -> list[FieldError]:
    return validate_zone(manifest, None, RESOLUTION)


def check_zone_class(manifest: Manifest) -> list[FieldError]:
    return validate_zone_class(manifest, None, RESOLUTION)


def check_zone_status(manifest: Manifest) -> list[FieldError]:
    return validate_zone_status(manifest, zone(), STORAGE)


def check_record_set_status(manifest: Manifest) -> list[FieldError]:
    return validate_record_set_status(manifest, record_set(), STORAGE)


HUGE: dict[str, tuple[Validator, Manifest, str, Any]] = {
    "half a million wrong addresses": (check_record_set, record_set(), "spec.a.addresses", ["x"] * 500_000),
    "maximum number of invalid addresses": (check_record_set, record_set(), "spec.a.addresses", ["x"] * 4_096),
    "maximum number of duplicate TXT values": (check_record_set, record_set("TXT"), "spec.txt.values", ["x"] * 4_096),
    "one text of a megabyte": (check_record_set, record_set("TXT"), "spec.txt.values", ["é" * 500_000]),
    "a name of a megabyte": (check_record_set, record_set(), "spec.name", "a." * 500_000),
    "half a million mail exchanges": (check_record_set, record_set("MX"), "spec.mx.records", [{}] * 500_000),
    "a hundred thousand options": (check_record_set, record_set(), "spec.options", LABELS),
    "deep options": (check_record_set, record_set(), "spec.options", nest(900)),
    "a hundred thousand tags": (check_record_set, record_set(), "spec.options", {"tags": ["x"] * 100_000}),
    "a hundred thousand labels": (check_record_set, record_set(), "metadata.labels", LABELS),
    "twenty thousand patterns": (check_zone, zone(), "spec.allowedRecordSets.0.records", PATTERNS),
    "a hundred heavy patterns": (check_zone, zone(), "spec.allowedRecordSets.0.records", PATTERNS[:100]),
    "a hundred thousand grants": (check_zone, zone(), "spec.allowedRecordSets", [{}] * 100_000),
    "selected labels": (check_zone, zone(), "spec.allowedRecordSets.0.namespaces.selector.matchLabels", LABELS),
    "a parameter of a megabyte": (check_zone_class, zone_class(), "spec.parameters.policy", "x" * 1_000_000),
    "a hundred thousand conditions": (check_zone_status, zone(), "status.conditions", [{}] * 100_000),
    "a hundred thousand name servers": (check_zone_status, zone(), "status.nameServers", ["A."] * 100_000),
    "deep provider data": (check_record_set_status, record_set(), "status.provider.data", nest(900)),
    "a hundred thousand versions": (validate_provider, provider(), "spec.versions", [{}] * 100_000),
    "a hundred thousand properties": (validate_provider, provider(), f"{SCHEMA}.properties", LABELS),
    "a deep schema": (validate_provider, provider(), SCHEMA, nest(900)),
    "a hundred thousand rules": (validate_provider, provider(), RULES, [{"rule": "true"}] * 100_000),
}


def put(manifest: Manifest, path: str, value: Any) -> None:
    """Set a value that is too large or too deep to be copied."""
    *parents, last = path.split(".")
    place: Any = manifest
    for part in parents:
        place = place[int(part)] if isinstance(place, list) else place.setdefault(part, {})
    place[last] = value
