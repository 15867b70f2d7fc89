"""Tests that hostile manifests cause bounded work and bounded responses.

Work is measured in function calls, so the results do not depend on machine speed.
"""

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from controllers.core.webhook.claims import validate_record_set, validate_zone, validate_zone_class
from controllers.core.webhook.handler import deny, parse_request
from controllers.core.webhook.provider import validate_provider
from controllers.core.webhook.status import validate_record_set_status, validate_zone_class_status, validate_zone_status
from controllers.core.webhook.zone_unit import validate_zone_unit, validate_zone_unit_status
from tests.controllers.core.webhook.build import (
    RESOLUTION,
    STORAGE,
    Manifest,
    provider,
    record_set,
    review,
    with_changes,
    zone,
    zone_class,
    zone_unit,
)
from tests.controllers.core.webhook.hostile_manifests import (
    HUGE,
    Validator,
    check_record_set,
    put,
)

CALL_LIMIT = 200_000
ANSWER_LIMIT_OCTETS = 200_000


class Calls:
    """A function call counter for `sys.setprofile`."""

    def __init__(self) -> None:
        self.count = 0

    def record(self, frame: FrameType, event: str, argument: object) -> None:
        self.count += event in {"call", "c_call"}


@contextmanager
def counted() -> Iterator[Calls]:
    calls = Calls()
    sys.setprofile(calls.record)
    try:
        yield calls
    finally:
        sys.setprofile(None)


@pytest.mark.parametrize(("validate", "manifest", "path", "value"), HUGE.values(), ids=HUGE.keys())
def test_huge_manifest_causes_bounded_work_and_response_size(
    validate: Validator, manifest: Manifest, path: str, value: Any
) -> None:
    put(manifest, path, value)

    with counted() as calls:
        errors = validate(manifest)

    assert calls.count < CALL_LIMIT
    answer = deny(parse_request(review("recordsets", "CREATE", record_set())), errors)
    assert len(json.dumps(answer)) < ANSWER_LIMIT_OCTETS


def test_denial_truncates_the_error_list_and_reports_the_total() -> None:
    errors = check_record_set(record_set("MX", {"spec.mx.records": [{}] * 500}))

    status = deny(parse_request(review("recordsets", "CREATE", record_set())), errors)["response"]["status"]

    assert len(status["details"]["causes"]) == 200
    assert "1000 errors" in status["message"]
    assert "and 800 more" in status["message"]


@pytest.mark.parametrize("size", [250, 1_000])
def test_zone_unit_update_validates_only_changed_items(size: int) -> None:
    item = zone_unit()["spec"]["recordSets"][0]
    items = [{**item, "recordSetName": f"r{i}", "name": f"n{i}"} for i in range(size)]
    old = zone_unit({"spec.recordSets": items})
    new = zone_unit({"spec.recordSets": [*items, {**item, "recordSetName": "new", "name": "new"}]})

    with counted() as calls:
        errors = validate_zone_unit(new, old, STORAGE)

    assert errors == []
    assert calls.count < 30 * size + 2_000


json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=8),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=8), inner, max_size=3),
    max_leaves=8,
)
PLACES = {
    "A": ["spec", "spec.a", "spec.a.addresses", "spec.zoneRef", "spec.options", "spec.ttl", "spec.name", "metadata"],
    "MX": ["spec.mx", "spec.mx.records", "spec.mx.records.0", "spec.mx.records.0.exchange"],
    "CAA": ["spec.caa", "spec.caa.records", "spec.caa.records.0.flags", "spec.caa.records.0.value"],
    "NS": ["spec.ns", "spec.ns.nameServers", "spec.type", "spec.provider"],
    "TXT": ["spec.txt", "spec.txt.values", "spec.adoption"],
}


@settings(deadline=None)
@given(place=st.sampled_from([(kind, path) for kind, paths in PLACES.items() for path in paths]), value=json_values)
def test_arbitrary_record_set_values_do_not_raise(place: tuple[str, str], value: object) -> None:
    kind, path = place
    manifest = record_set(kind, {path: value})

    for error in validate_record_set(manifest, record_set(kind), RESOLUTION, "example.com"):
        assert len(str(error)) < 2_000


@settings(deadline=None)
@given(
    path=st.sampled_from(
        [
            "spec",
            "spec.versions",
            "spec.versions.0",
            "spec.versions.0.zone",
            "spec.versions.0.zone.schemas",
            "spec.versions.0.zone.schemas.adoption.openAPIV3Schema",
            "spec.versions.0.zone.schemas.adoption.openAPIV3Schema.properties.zoneID",
            "spec.versions.0.recordSet.validationRules",
            "spec.versions.0.recordSet.validationRules.0.rule",
            "spec.versions.0.recordSet.disableValidations.0",
            "spec.versions.0.recordSet.supportedTypes",
            "spec.versions.0.identity",
            "spec.versions.0.zoneClass.conversion",
        ]
    ),
    value=json_values,
)
@pytest.mark.slow
def test_arbitrary_provider_values_do_not_raise(path: str, value: object) -> None:
    validate_provider(provider({path: value}))


@settings(deadline=None)
@given(
    path=st.sampled_from(
        ["status", "status.conditions", "status.zone", "status.recordSets", "status.provider", "spec.recordSets", "spec.zone", "spec"]
    ),
    value=json_values | st.lists(json_values, max_size=2),
)  # fmt: skip
def test_arbitrary_status_and_zone_unit_values_do_not_raise(path: str, value: object) -> None:
    validate_zone_status(zone({path: value}), zone(), STORAGE)
    validate_record_set_status(record_set("A", {path: value}), record_set(), STORAGE)
    validate_zone_class_status(zone_class({path: value}))
    validate_zone_unit(with_changes(zone_unit(), {path: value}), None, STORAGE)
    validate_zone_unit_status(with_changes(zone_unit(), {path: value}), zone_unit(), STORAGE)


@settings(deadline=None)
@given(
    path=st.sampled_from(
        [
            "spec.allowedRecordSets",
            "spec.allowedRecordSets.0.records.0.name.pattern",
            "spec.domainName",
            "spec.adoption",
        ]
    ),
    value=json_values,
)
def test_arbitrary_zone_and_zone_class_values_do_not_raise(path: str, value: object) -> None:
    validate_zone(zone({path: value}), zone(), RESOLUTION)
    validate_zone_class(zone_class({path: value, "spec.allowedZones": value}), None, RESOLUTION)
