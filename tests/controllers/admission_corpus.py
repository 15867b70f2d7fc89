"""AdmissionReviews for every kind: valid ones, and variants with one field corrupted."""

from collections.abc import Iterator, Mapping
from typing import Any

from tests.controllers.core.webhook.build import (
    ABSENT,
    MANIFESTS,
    TYPES,
    Manifest,
    condition,
    record_set,
    review,
    with_changes,
    zone,
)

INVALID_VALUES: tuple[Any, ...] = (ABSENT, None, 0, "Ünfit..", [], {}, ["x"], {"x": "y"})
STATUSES: tuple[Manifest, ...] = (
    {"observedGeneration": 3},
    {"observedGeneration": 4},
    {"conditions": [condition("Accepted", "True", "Accepted")]},
    {"conditions": [condition("Accepted", "False", "Programmed"), condition("Accepted", "Maybe", "")]},
    {"zone": {"ref": {"namespace": "app", "name": "other"}, "controllerName": "x"}},
    {"provider": {"data": {"zoneID": 1}, "state": {}}},
)


def reviews() -> Iterator[tuple[str, str | None, Manifest]]:
    """Yield (plural, subresource, review)."""
    for plural, make in MANIFESTS.items():
        good = make()
        yield plural, None, review(plural, "CREATE", good)
        yield plural, None, review(plural, "UPDATE", good, good)
        yield plural, None, review(plural, "DELETE", None, good)
        # Validating a Provider compiles its rules, which is slow, so try only one invalid value per field.
        for number, path in enumerate(field_paths(good["spec"], "spec")):
            for value in INVALID_VALUES if plural != "providers" else (INVALID_VALUES[number % len(INVALID_VALUES)],):
                bad = with_changes(good, {path: value}) if value is not ABSENT or not path[-1].isdigit() else good
                operation, old = ("UPDATE", good) if number % 2 else ("CREATE", None)
                yield plural, None, review(plural, operation, bad, old, dryRun=number % 3 == 0)
        if plural == "providers":
            continue
        for status in STATUSES:
            yield plural, "status", review(plural, "UPDATE", {**good, "status": status}, good, subResource="status")
    for kind in TYPES:
        yield "recordsets", None, review("recordsets", "CREATE", record_set(kind))
    yield "zones", None, review("zones", "CREATE", zone({"metadata.name": "example.part-1"}))
    yield "zones", None, review("zones", "CREATE", None)
    yield "zones", None, review("zones", "CONVERT", zone())
    yield "zones", None, {}


def field_paths(value: object, path: str) -> Iterator[str]:
    """Yield the dotted path of every nested field."""
    children: Iterator[tuple[str, object]] = iter(())
    if isinstance(value, Mapping):
        children = iter(value.items())
    elif isinstance(value, list):
        children = ((str(index), item) for index, item in enumerate(value))
    for name, child in children:
        yield f"{path}.{name}"
        yield from field_paths(child, f"{path}.{name}")
