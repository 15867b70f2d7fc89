"""Tests for the Zones that an event on an overlapping Zone or ZoneUnit enqueues."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from controllers.api.zone import Zone
from controllers.core.state.authority import domain_keys
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.controller import OverlapTracker
from lib.kube.informer import Change
from tests.controllers.core.build import ZONE, inputs, record_set, units, zone

CHILD = replace(zone(domainName="shop.example.com"), meta=replace(zone().meta, name="shop"))
(UNIT,) = units(compose(inputs()))


@pytest.fixture
def tracker() -> OverlapTracker:
    """Track the child Zone, which already has a ZoneUnit."""

    def by_domain(_index: str, key: str) -> list[Zone]:
        return [CHILD] if key in domain_keys(CHILD.spec.domain_name) else []

    informers: Any = SimpleNamespace(
        zones=SimpleNamespace(by_index=by_domain), directory=SimpleNamespace(unit_of=lambda _: UNIT)
    )
    return OverlapTracker(informers)


def test_child_zone_is_enqueued_only_when_the_spec_of_its_parent_changes(tracker: OverlapTracker) -> None:
    grant = {"namespaces": {"selector": {}}, "records": []}
    assert list(tracker.keys_for_zone(Change(ZONE, zone(), zone(allowedRecordSets=[grant])))) == [CHILD.key]
    assert list(tracker.keys_for_zone(Change(ZONE, zone(), zone({"labels": {"a": "b"}})))) == []


def test_child_zone_is_enqueued_only_when_the_zone_unit_may_change_its_consent(tracker: OverlapTracker) -> None:
    (delegating,) = units(compose(inputs(record_set("shop", "shop", type="NS", ns={"nameServers": ["ns.test"]}))))
    (recreated,) = units(compose(inputs()), metadata={"uid": "another"})
    (edited,) = units(compose(inputs(record_set("www"))), metadata={"generation": 2})
    for new, expected in ((delegating, [CHILD.key]), (recreated, [CHILD.key]), (edited, [])):
        assert list(tracker.keys_for_unit(Change(ZONE, UNIT, new))) == expected
