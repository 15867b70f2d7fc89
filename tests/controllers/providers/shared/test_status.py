"""Statuses of a ledger's parts: what is written at once, what is held back, and what is left untouched."""

from __future__ import annotations

from typing import Any

import pytest

from controllers.api.condition import (
    ACCEPTED,
    ConditionResult,
    ConditionStatus,
    Reason,
    condition_false,
    find_condition,
)
from controllers.api.zone_unit import UnitRecordSetStatus, ZoneUnit, ZoneUnitStatus
from controllers.providers.hosted.zoneunit.snapshot import build_desired
from controllers.providers.hosted.zoneunit.status import PENDING, PROGRAMMED, UNAVAILABLE
from controllers.providers.shared.status import (
    ItemResult,
    StatusDelay,
    ZoneResult,
    build_status_patch,
    compute_statuses,
)
from controllers.providers.shared.view import ItemCache
from standalone.patch.json_patch import json_patch
from tests.controllers.providers.hosted.builders import NOW, unit
from tests.controllers.providers.hosted.harness import item

LATER = "2026-11-30T13:00:00Z"
EVERY_HOLD = frozenset(StatusDelay)
NOTHING: frozenset[StatusDelay] = frozenset()
SERVED = ItemResult(PROGRAMMED)
WAITS = ItemResult(PENDING)
GONE = ItemResult(PENDING, deleted=True)
CONFLICT = ItemResult(condition_false(Reason.PROVIDER_CONFLICT, "taken"))


def zone_result(programmed: ConditionResult = PROGRAMMED) -> ZoneResult:
    return ZoneResult(ACCEPTED, programmed, ("ns1.dns.test",), {"zone": "Z1"}, deferrable=True)


class StatusHarness:
    """One part whose status goes through several rounds."""

    def __init__(self, *items: dict[str, Any]) -> None:
        self.status = ZoneUnitStatus()
        self.held: set[StatusDelay] = set()
        self._generation = 0
        self.write(*items)

    def write(self, *items: dict[str, Any]) -> None:
        self._generation += 1
        self.unit: ZoneUnit = unit(*items, generation=self._generation)

    def round(
        self,
        *results: ItemResult,
        zone: ZoneResult | None = None,
        release: frozenset[StatusDelay] = NOTHING,
        now: str = NOW,
    ) -> list[dict[str, Any]]:
        """Settle once; returns the patch that it costs."""
        items = ItemCache(build_desired).get_items([self.unit])
        settlement = compute_statuses([self.unit], [self.status], zone or zone_result(), items, [results], release, now)
        old, self.status, self.held = self.status, settlement.statuses[0], settlement.delays
        operations = build_status_patch(old, self.status)
        before: dict[str, Any] = {"status": old.dump()} if old != ZoneUnitStatus() else {}
        assert ZoneUnitStatus.model_validate(json_patch(before, operations).get("status", {})) == self.status
        return operations

    def entry(self, claim: str) -> UnitRecordSetStatus | None:
        return next((each for each in self.status.record_sets if each.record_set_name == claim), None)

    def reason(self, claim: str) -> str | None:
        entry = self.entry(claim)
        found = find_condition(entry.conditions, "Programmed") if entry is not None else None
        return found.reason if found is not None else None

    @property
    def aggregate(self) -> ConditionStatus | None:
        found = find_condition(self.status.conditions, "Programmed")
        return found.status if found is not None else None


def test_a_zone_that_was_programmed_is_called_pending_only_when_that_lasts() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.round(SERVED)
    for release in (NOTHING, frozenset({StatusDelay.PENDING})):
        assert zone_unit.round(SERVED, zone=zone_result(PENDING), release=release) == []
        assert zone_unit.held == {StatusDelay.OUTAGE}
    zone_unit.round(SERVED, zone=zone_result(PENDING), release=EVERY_HOLD)
    assert zone_unit.status.zone is not None
    found = find_condition(zone_unit.status.zone.conditions, "Programmed")
    assert found is not None
    assert found.reason == "ProviderChangePending"


def test_served_items_are_reported_at_once() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    zone_unit.round(SERVED, SERVED)
    assert (zone_unit.reason("www"), zone_unit.reason("mail")) == ("Programmed", "Programmed")
    assert zone_unit.status.observed_generation == 1
    assert zone_unit.aggregate is ConditionStatus.TRUE
    assert zone_unit.held == set()


def test_second_round_with_the_same_results_costs_nothing() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    zone_unit.round(SERVED, CONFLICT)
    assert zone_unit.round(SERVED, CONFLICT, now=LATER) == []


def test_result_that_says_not_yet_is_held_back_and_released() -> None:
    zone_unit = StatusHarness(item("www"))
    assert zone_unit.round(WAITS, zone=zone_result(PENDING)) == []
    assert zone_unit.held == {StatusDelay.PENDING}
    zone_unit.round(WAITS, zone=zone_result(PENDING), release=EVERY_HOLD)
    assert zone_unit.reason("www") == "ProviderChangePending"
    assert zone_unit.aggregate is ConditionStatus.FALSE
    assert zone_unit.round(WAITS, zone=zone_result(PENDING)) == []
    assert zone_unit.held == set(), "what is written is not held"


def test_edit_that_is_served_in_time_costs_one_entry() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"), item("ftp"))
    zone_unit.round(SERVED, SERVED, SERVED)
    zone_unit.write(item("www"), item("mail", "192.0.2.9", generation=2), item("ftp"))
    assert zone_unit.round(SERVED, WAITS, SERVED, zone=zone_result(PENDING)) == []
    operations = zone_unit.round(SERVED, SERVED, SERVED)
    assert [each["path"] for each in operations if each["op"] != "test" and "recordSets" in each["path"]] == [
        "/status/recordSets/1"
    ]
    assert zone_unit.status.observed_generation == 2


def test_what_was_served_is_called_unserved_later_than_what_is_new() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.round(SERVED)
    zone_unit.write(item("www"), item("mail"))
    down = ItemResult(UNAVAILABLE)
    zone_unit.round(down, down, zone=zone_result(UNAVAILABLE), release=frozenset({StatusDelay.PENDING}))
    assert (zone_unit.reason("www"), zone_unit.reason("mail")) == ("Programmed", "ProviderUnavailable")
    assert zone_unit.held == {StatusDelay.OUTAGE}
    zone_unit.round(down, down, zone=zone_result(UNAVAILABLE), release=EVERY_HOLD)
    assert zone_unit.reason("www") == "ProviderUnavailable"


def test_final_results_are_not_held_back() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.round(SERVED)
    zone_unit.round(CONFLICT)
    assert zone_unit.reason("www") == "ProviderConflict"


@pytest.mark.parametrize("reported_before", [True, False])
def test_deletion_is_told_by_an_absent_entry_at_the_generation_that_asks_for_it(reported_before: bool) -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    if reported_before:
        zone_unit.round(SERVED, SERVED)
    zone_unit.write(item("www"), item("mail", deletionRequested=True))
    zone_unit.round(SERVED, GONE)
    assert zone_unit.entry("mail") is None
    assert zone_unit.status.observed_generation == 2


def test_deletion_under_way_is_never_told_as_done() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"), item("ftp"))
    zone_unit.write(item("www"), item("mail", deletionRequested=True), item("ftp"))
    for results in ([WAITS, WAITS, WAITS], [SERVED, WAITS, WAITS], [SERVED, WAITS, SERVED]):
        zone_unit.round(*results)
        told_as_done = zone_unit.entry("mail") is None and zone_unit.status.observed_generation == 2
        assert not told_as_done
    zone_unit.round(SERVED, GONE, SERVED)
    assert zone_unit.entry("mail") is None


def test_entries_keep_their_places_when_others_go() -> None:
    claims = ["a", "b", "c", "d", "e"]
    zone_unit = StatusHarness(*(item(claim) for claim in claims))
    zone_unit.round(*(SERVED for _ in claims))
    zone_unit.write(*(item(claim, deletionRequested=claim in {"b", "d"}) for claim in claims), item("f"))
    operations = zone_unit.round(SERVED, GONE, SERVED, GONE, SERVED, SERVED)
    assert [each.record_set_name for each in zone_unit.status.record_sets] == ["a", "c", "e", "f"]
    assert [each["path"] for each in operations if each["op"] == "remove"] == [
        "/status/recordSets/3",
        "/status/recordSets/1",
    ]


def test_entry_of_an_item_that_left_the_ledger_goes() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    zone_unit.round(SERVED, SERVED)
    zone_unit.write(item("www"))
    zone_unit.round(SERVED)
    assert zone_unit.entry("mail") is None


def test_transition_time_moves_with_the_status_only() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.round(SERVED)
    zone_unit.write(item("www", "192.0.2.2", generation=2))
    zone_unit.round(SERVED, now=LATER)
    entry = zone_unit.entry("www")
    assert entry is not None
    assert {each.last_transition_time for each in entry.conditions} == {NOW}
    zone_unit.round(CONFLICT, now=LATER)
    entry = zone_unit.entry("www")
    assert entry is not None
    assert {each.type: each.last_transition_time for each in entry.conditions} == {"Accepted": NOW, "Programmed": LATER}


@pytest.mark.parametrize(
    ("zone", "results", "status"),
    [
        (PROGRAMMED, [SERVED, SERVED], ConditionStatus.TRUE),
        (PROGRAMMED, [SERVED, CONFLICT], ConditionStatus.FALSE),
        (ConditionResult(ConditionStatus.UNKNOWN, Reason.RECONCILING), [SERVED, SERVED], ConditionStatus.UNKNOWN),
        (ConditionResult(ConditionStatus.UNKNOWN, Reason.RECONCILING), [SERVED, CONFLICT], ConditionStatus.FALSE),
        (condition_false(Reason.PROVIDER_CONFLICT, ""), [SERVED, SERVED], ConditionStatus.FALSE),
        (PROGRAMMED, [SERVED, GONE], ConditionStatus.TRUE),
    ],
)
def test_aggregate_is_as_bad_as_the_worst_target(
    zone: ConditionResult, results: list[ItemResult], status: ConditionStatus
) -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    zone_unit.round(*results, zone=zone_result(zone))
    assert zone_unit.aggregate is status


def facts(zone_unit: StatusHarness, claim: str) -> tuple[Any, Any] | None:
    entry = zone_unit.entry(claim)
    assert entry is not None
    return (entry.provider.data, entry.provider.state) if entry.provider is not None else None


def test_facts_stay_until_a_result_says_otherwise() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.round(ItemResult(PROGRAMMED, data={"id": 1}, state={"note": "x"}))
    assert facts(zone_unit, "www") == ({"id": 1}, {"note": "x"})
    zone_unit.round(CONFLICT)
    assert facts(zone_unit, "www") == ({"id": 1}, {"note": "x"})
    zone_unit.round(ItemResult(PROGRAMMED, state={}))
    assert facts(zone_unit, "www") == ({"id": 1}, None)
    zone_unit.round(ItemResult(PROGRAMMED, data={}))
    assert facts(zone_unit, "www") is None


def test_facts_are_written_beside_a_result_that_would_be_held_back() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.round(
        ItemResult(PENDING, state={"id": 1}), zone=ZoneResult(ACCEPTED, PENDING, unit_state={"change": "C1"})
    )
    assert facts(zone_unit, "www") == (None, {"id": 1})
    assert zone_unit.status.provider is not None
    assert zone_unit.status.provider.state == {"change": "C1"}


def test_facts_outlive_an_edit_of_the_claim() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.round(ItemResult(PROGRAMMED, data={"id": 1}))
    zone_unit.write(item("www", "192.0.2.9", generation=2))
    zone_unit.round(WAITS, release=EVERY_HOLD)
    assert facts(zone_unit, "www") == ({"id": 1}, None)
    assert zone_unit.reason("www") == "ProviderChangePending"


def test_facts_of_the_zone_stay_until_a_result_says_otherwise() -> None:
    zone_unit = StatusHarness(item("www"))
    reported = ZoneResult(ACCEPTED, PROGRAMMED, ("ns1.dns.test",), {"id": "Z1"}, {"ref": "r"}, {"change": "C1"})
    zone_unit.round(SERVED, zone=reported)
    zone_unit.round(SERVED, zone=ZoneResult(ACCEPTED, UNAVAILABLE), release=EVERY_HOLD)
    zone = zone_unit.status.zone
    assert zone is not None
    assert zone.provider is not None
    assert (zone.name_servers, zone.provider.data, zone.provider.state) == (
        ("ns1.dns.test",),
        {"id": "Z1"},
        {"ref": "r"},
    )
    zone_unit.round(SERVED, zone=ZoneResult(ACCEPTED, PROGRAMMED, (), {}, {}, {}))
    assert zone_unit.status.provider is None
    assert zone_unit.status.zone is not None
    assert (zone_unit.status.zone.provider, zone_unit.status.zone.name_servers) == (None, ())


def test_same_facts_again_cost_nothing() -> None:
    zone_unit = StatusHarness(item("www"))
    reported = ItemResult(PROGRAMMED, data={"id": 1}, state={"note": ["x"]})
    zone = ZoneResult(ACCEPTED, PROGRAMMED, ("ns1.dns.test",), {"id": "Z1"}, {"ref": "r"}, {"change": "C1"})
    zone_unit.round(reported, zone=zone)
    assert zone_unit.round(reported, zone=zone, now=LATER) == []
