"""Evictions, and limits on the record sets of a grant."""

from typing import Any

import pytest

from controllers.api.endpoint_group import OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.update_key import DYNAMIC_LABEL, UNDO_ANNOTATION
from controllers.core.declaration.eviction import EVICTED
from tests.controllers.core import build
from tests.controllers.core.declaration.tenants import SharedZone, grant

OK, NOT_ALLOWED = "Accepted", "NotAllowedByZone"
RECORDS = ("a shop A", "a shop TXT", "a _acme-challenge.shop TXT", "a blog A", "b shop MX", "team www A")


@pytest.mark.parametrize(
    ("entry", "evicted"),
    [
        ({"namespace": "a"}, RECORDS[:4]),
        ({"namespace": "a", "name": "shop"}, RECORDS[:3]),
        ({"namespace": "a", "name": "shop", "type": "TXT"}, ["a shop TXT"]),
        ({"namespace": "a", "type": "A"}, ["a shop A", "a blog A"]),
        ({"namespace": "c"}, []),
        ({"namespace": "team"}, []),
    ],
)
def test_eviction_deletes_only_the_matching_records(entry: dict[str, str], evicted: list[str]) -> None:
    zone = SharedZone()
    assert {zone.add(each) for each in RECORDS} == {OK}
    zone.spec["evictions"] = [entry]
    assert zone.published() == set(RECORDS) - set(evicted)
    assert {each for each in RECORDS if zone.result(each) == EVICTED} == set(evicted)


def test_evicted_record_returns_only_when_the_eviction_is_lifted() -> None:
    zone = SharedZone()
    zone.add("a shop A")
    zone.spec["evictions"] = [{"namespace": "a", "name": "shop"}]
    zone.reconcile()
    zone.finish_deletions()
    assert [zone.add(each) for each in ("a shop AAAA", "a shop A")] == [NOT_ALLOWED] * 2
    assert zone.published() == set()
    zone.spec["evictions"] = None
    assert zone.published() == {"a shop A", "a shop AAAA"}


def test_result_from_before_an_eviction_is_not_reported() -> None:
    zone = SharedZone()
    zone.add("a shop A")
    zone.add("b blog A")
    zone.spec["evictions"] = [{"namespace": "a"}]
    assert [key.namespace for key in zone.reconcile().stale_results] == ["a"]


def test_waiting_record_takes_over_an_evicted_name() -> None:
    zone = SharedZone()
    assert (zone.add("a shop A"), zone.add("b shop A")) == (OK, "RecordSetConflict")
    zone.spec["evictions"] = [{"namespace": "a"}]
    zone.reconcile()
    assert zone.published() == {"b shop A"}


@pytest.mark.parametrize(
    "obstacle", ["guard", "missing RecordSet", "unfinished update", "rejected Zone", "replacement"]
)
def test_nothing_delays_an_eviction(obstacle: str) -> None:
    zone = SharedZone()
    generated = {"labels": {OWNER_NAME_LABEL: "web"}}
    zone.add("a shop A", **generated)
    match obstacle:
        case "guard":
            zone.overrides["zone_class"] = build.zone_class(changeGuard={"minRecords": 0})
            zone.delete("a shop A")
        case "missing RecordSet":
            zone.claims.clear()
        case "unfinished update":
            zone.claims.clear()
            zone.declare("a shop A", labels={DYNAMIC_LABEL: "true"}, annotations={UNDO_ANNOTATION: "[]"})
        case "rejected Zone":
            zone.overrides["zone_class"] = None
        case "replacement":
            zone.add("a shop TXT")
            zone.delete("a shop A")
            zone.declare("a shop CNAME", **generated)
    assert "a shop A" in zone.published()
    zone.spec["evictions"] = [{"namespace": "a", "name": "shop"}]
    assert zone.published() == set()


def test_eviction_does_not_touch_the_zone_unit_of_another_domain() -> None:
    zone = SharedZone()
    zone.add("a shop A")
    zone.spec |= {"domainName": "example.net", "evictions": [{"namespace": "a"}]}
    assert zone.published() == {"a shop A"}


def test_eviction_covers_endpoint_records_in_a_shared_namespace() -> None:
    zone = SharedZone()
    for name in "ab":
        zone.add(f"team {name} A", labels={OWNER_NAMESPACE_LABEL: name})
    zone.spec["evictions"] = [{"namespace": "a"}]
    assert zone.published() == {"team b A"}


def limited(limit: int, *args: Any) -> dict[str, Any]:
    return grant(*args, maxRecordSets=limit)


def test_grant_limits_each_namespace_separately() -> None:
    zone = SharedZone(limited(2, "a b team"))
    texts = [f"{namespace} {namespace}{number} A" for number in range(3) for namespace in ("a", "b", "team")]
    for text in texts:
        zone.declare(text)
    assert set(texts) - zone.published() == {"a a2 A", "b b2 A"}
    assert zone.result("a a2 A").reason == NOT_ALLOWED
    assert "Namespace a has reached" in zone.result("a a2 A").message
    zone.delete("a a0 A")
    assert "a a2 A" in zone.published()


def test_limit_counts_only_the_records_that_the_grant_covers() -> None:
    zone = SharedZone(limited(1, "a", "app.*", "A"), limited(1, "a", "app.*", "TXT"), grant("a", "app9"), grant("b"))
    assert [zone.add(f"a {each}") for each in ("app1 TXT", "app1 A", "app2 A", "app9 A")] == [OK, OK, NOT_ALLOWED, OK]


def test_lowering_a_limit_deletes_nothing() -> None:
    zone = SharedZone()
    zone.add("a one A")
    zone.spec["allowedRecordSets"] = [limited(0, "a")]
    assert (zone.add("a two A"), zone.result("a one A").reason) == (NOT_ALLOWED, OK)
    assert zone.published() == {"a one A"}
