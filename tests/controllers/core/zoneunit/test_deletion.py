"""Tests for evictions in a composition, and for the advice on a terminating Zone."""

from dataclasses import replace

import pytest

from controllers.core.state.inputs import (
    ReplacementInputs,
    ReplacementZone,
    ZoneInputs,
)
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.controller import _deletion_advice
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType
from tests.controllers.core.build import deleting, inputs, record_set, units, with_terminating, zone, zone_class

GRANTS = [
    {
        "namespaces": {"selector": {"matchLabels": {"dns": "yes"}}},
        "records": [{"name": {"pattern": ".*"}, "types": ["A"]}],
    }
]
LABELS: dict[str, dict[str, str]] = {"team": {}, "app": {"dns": "yes"}}
EVICTIONS = [{"namespace": "app"}]
WWW, SHOP = record_set("www"), record_set("shop", "shop", namespace="app")
SHARED = units(compose(inputs(WWW, SHOP, zone=zone(allowedRecordSets=GRANTS), labels=LABELS)))
STORED = units(compose(inputs(WWW)))


def deletions(given: ZoneInputs) -> set[ObjectKey]:
    parts = compose(given).parts or {}
    return {item.key for spec in parts.values() for item in spec.record_sets if item.deletion_requested}


@pytest.mark.parametrize("tenant", ["active", "deleted its RecordSet", "deleted its namespace"])
def test_eviction_overrides_deletion_protection_and_the_change_guard(tenant: str) -> None:
    strict = zone_class(deletionProtection=True, changeGuard={"maxPercent": 1, "minRecords": 0})
    shop = SHOP if tenant == "active" else record_set("shop", "shop", namespace="app", metadata=deleting())
    given = inputs(WWW, shop, zone=zone(allowedRecordSets=GRANTS), zone_class=strict, units=SHARED, labels=LABELS)
    if tenant == "deleted its namespace":
        given = with_terminating(given, "app")
    assert deletions(given) == set()
    assert deletions(replace(given, zone=zone(allowedRecordSets=GRANTS, evictions=EVICTIONS))) == {SHOP.key}


@pytest.mark.parametrize(("domain", "evicted"), [("example.com", {SHOP.key}), ("example.org", set())])
def test_zone_evicts_only_from_a_zone_unit_for_its_own_domain(domain: str, evicted: set[ObjectKey]) -> None:
    assert deletions(inputs(zone=zone(domainName=domain, evictions=EVICTIONS), units=SHARED)) == evicted


def test_eviction_does_not_rewrite_zone_units_that_are_being_deleted() -> None:
    composed = compose(inputs(zone=zone(deleting(), evictions=EVICTIONS), units=SHARED))
    assert composed.delete_units
    assert composed.parts is None


def advice(given: ZoneInputs) -> str:
    terminating = zone(deleting())
    given = replace(given, zone=terminating)
    return _deletion_advice(terminating, given, compose(given))


@pytest.mark.parametrize(("name", "is_named"), [("www", True), ("other", False)])
def test_advice_names_the_replacement_zone_only_if_records_wait_for_it(name: str, is_named: bool) -> None:
    replacement = ReplacementZone(ObjectKey("team", "new"), {}, {name: {RecordType.A}})
    given = replace(
        inputs(record_set("www", metadata=deleting()), units=STORED), replacement=ReplacementInputs(zone=replacement)
    )
    assert ("until Zone team/new has accepted them" in advice(given)) is is_named


@pytest.mark.parametrize(
    ("given", "is_offered"),
    [
        pytest.param(inputs(WWW, units=STORED), True, id="waiting for a RecordSet"),
        pytest.param(inputs(units=STORED), False, id="deleting the ZoneUnits"),
        pytest.param(
            with_terminating(inputs(WWW, units=STORED), "team"),
            False,
            id="terminating namespace",
        ),
    ],
)
def test_advice_offers_undelete_only_while_it_can_work(given: ZoneInputs, is_offered: bool) -> None:
    assert ("dns-api zone undelete team/example" in advice(given)) is is_offered
