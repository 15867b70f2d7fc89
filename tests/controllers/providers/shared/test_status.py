"""Tests for computing, delaying and patching ZoneUnit status."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import (
    ACCEPTED,
    PROGRAMMED,
    ConditionResult,
    ConditionStatus,
    Reason,
    condition_false,
    condition_unknown,
    find_condition,
)
from controllers.api.record_withdrawal import UnitWithdrawalStatus
from controllers.api.zone_unit import UnitRecordSetStatus, ZoneUnit, ZoneUnitStatus
from controllers.providers.hosted.zoneunit.snapshot import build_desired
from controllers.providers.hosted.zoneunit.status import PENDING, UNAVAILABLE
from controllers.providers.shared.status import (
    ConditionAggregator,
    ItemHealth,
    ItemResult,
    StatusDelay,
    StatusUpdate,
    ZoneResult,
    basic_items,
    build_status_patch,
    compute_statuses,
)
from controllers.providers.shared.view import ItemCache
from dns_api.standalone.patch.json_patch import json_patch
from lib.kube.objects import ObjectKey
from tests.controllers.providers.hosted.builders import NOW, unit
from tests.controllers.providers.hosted.harness import item

LATER = "2026-11-30T13:00:00Z"
ALL_DELAYS = frozenset(StatusDelay)
NO_DELAYS: frozenset[StatusDelay] = frozenset()
SERVED = ItemResult(PROGRAMMED)
WAITING = ItemResult(PENDING)
DELETED = ItemResult(PENDING, deleted=True)
CONFLICT = ItemResult(condition_false(Reason.PROVIDER_CONFLICT, "taken"))


def zone_result(programmed: ConditionResult = PROGRAMMED) -> ZoneResult:
    return ZoneResult(ACCEPTED, programmed, ("ns1.dns.test",), {"zone": "Z1"}, deferrable=True)


class StatusHarness:
    """A ZoneUnit part whose status is updated repeatedly."""

    def __init__(self, *items: dict[str, Any]) -> None:
        self.status = ZoneUnitStatus()
        self.delays: set[StatusDelay] = set()
        self._generation = 0
        self.write(*items)

    def write(self, *items: dict[str, Any]) -> None:
        self._generation += 1
        self.unit: ZoneUnit = unit(*items, generation=self._generation)

    def apply(
        self,
        *results: ItemResult,
        zone: ZoneResult | None = None,
        expired: frozenset[StatusDelay] = NO_DELAYS,
        now: str = NOW,
    ) -> list[dict[str, Any]]:
        """Apply results to the status and return the JSON patch."""
        items = ItemCache(build_desired).get_items([self.unit])
        update = compute_statuses([self.unit], [self.status], zone or zone_result(), items, [results], expired, now)
        old, self.status, self.delays = self.status, update.statuses[0], update.delays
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


def test_programmed_zone_becomes_pending_only_after_outage_delay() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(SERVED)
    for expired in (NO_DELAYS, frozenset({StatusDelay.PENDING})):
        assert zone_unit.apply(SERVED, zone=zone_result(PENDING), expired=expired) == []
        assert zone_unit.delays == {StatusDelay.OUTAGE}
    zone_unit.apply(SERVED, zone=zone_result(PENDING), expired=ALL_DELAYS)
    assert zone_unit.status.zone is not None
    found = find_condition(zone_unit.status.zone.conditions, "Programmed")
    assert found is not None
    assert found.reason == "ProviderChangePending"


def test_programmed_results_are_written_immediately() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    zone_unit.apply(SERVED, SERVED)
    assert (zone_unit.reason("www"), zone_unit.reason("mail")) == ("Programmed", "Programmed")
    assert zone_unit.status.observed_generation == 1
    assert zone_unit.aggregate is ConditionStatus.TRUE
    assert zone_unit.delays == set()


def test_unchanged_results_produce_no_patch() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    zone_unit.apply(SERVED, CONFLICT)
    assert zone_unit.apply(SERVED, CONFLICT, now=LATER) == []


def test_pending_result_is_written_after_delay() -> None:
    zone_unit = StatusHarness(item("www"))
    assert zone_unit.apply(WAITING, zone=zone_result(PENDING)) == []
    assert zone_unit.delays == {StatusDelay.PENDING}
    zone_unit.apply(WAITING, zone=zone_result(PENDING), expired=ALL_DELAYS)
    assert zone_unit.reason("www") == "ProviderChangePending"
    assert zone_unit.aggregate is ConditionStatus.FALSE
    assert zone_unit.apply(WAITING, zone=zone_result(PENDING)) == []
    assert zone_unit.delays == set(), "a written condition needs no further delay"


def test_edit_programmed_within_delay_patches_one_entry() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"), item("ftp"))
    zone_unit.apply(SERVED, SERVED, SERVED)
    zone_unit.write(item("www"), item("mail", "192.0.2.9", generation=2), item("ftp"))
    assert zone_unit.apply(SERVED, WAITING, SERVED, zone=zone_result(PENDING)) == []
    operations = zone_unit.apply(SERVED, SERVED, SERVED)
    assert [each["path"] for each in operations if each["op"] != "test" and "recordSets" in each["path"]] == [
        "/status/recordSets/1"
    ]
    assert zone_unit.status.observed_generation == 2


def test_outage_is_reported_later_for_programmed_record_sets() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(SERVED)
    zone_unit.write(item("www"), item("mail"))
    down = ItemResult(UNAVAILABLE)
    zone_unit.apply(down, down, zone=zone_result(UNAVAILABLE), expired=frozenset({StatusDelay.PENDING}))
    assert (zone_unit.reason("www"), zone_unit.reason("mail")) == ("Programmed", "ProviderUnavailable")
    assert zone_unit.delays == {StatusDelay.OUTAGE}
    zone_unit.apply(down, down, zone=zone_result(UNAVAILABLE), expired=ALL_DELAYS)
    assert zone_unit.reason("www") == "ProviderUnavailable"


def test_non_transient_result_is_not_delayed() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(SERVED)
    zone_unit.apply(CONFLICT)
    assert zone_unit.reason("www") == "ProviderConflict"


@pytest.mark.parametrize("reported_before", [True, False])
def test_completed_deletion_is_confirmed_and_advances_generation(reported_before: bool) -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    if reported_before:
        zone_unit.apply(SERVED, SERVED)
    zone_unit.write(item("www"), item("mail", deletionRequested=True))
    zone_unit.apply(SERVED, DELETED)
    assert confirmed_deletions(zone_unit) == ["mail"]
    assert zone_unit.status.observed_generation == 2
    assert zone_unit.apply(SERVED, DELETED) == []


def confirmed_deletions(zone_unit: StatusHarness) -> list[str]:
    return [each.record_set_name for each in zone_unit.status.record_sets if each.deletion_completed]


def test_pending_deletion_never_appears_complete() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"), item("ftp"))
    zone_unit.write(item("www"), item("mail", deletionRequested=True), item("ftp"))
    for results in ([WAITING, WAITING, WAITING], [SERVED, WAITING, WAITING], [SERVED, WAITING, SERVED]):
        zone_unit.apply(*results)
        assert confirmed_deletions(zone_unit) == []
    zone_unit.apply(SERVED, DELETED, SERVED)
    assert confirmed_deletions(zone_unit) == ["mail"]

    zone_unit.write(item("www"), item("mail"), item("ftp"))
    zone_unit.apply(SERVED, SERVED, SERVED)
    assert confirmed_deletions(zone_unit) == []


def test_entry_order_is_preserved_after_deletions() -> None:
    claims = ["a", "b", "c", "d", "e"]
    zone_unit = StatusHarness(*(item(claim) for claim in claims))
    zone_unit.apply(*(SERVED for _ in claims))
    zone_unit.write(*map(item, "acef"))
    operations = zone_unit.apply(SERVED, SERVED, SERVED, SERVED)
    assert [each.record_set_name for each in zone_unit.status.record_sets] == ["a", "c", "e", "f"]
    assert [each["path"] for each in operations if each["op"] == "remove"] == [
        "/status/recordSets/3",
        "/status/recordSets/1",
    ]


def test_entry_is_removed_with_its_spec_item() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    zone_unit.apply(SERVED, SERVED)
    zone_unit.write(item("www"))
    zone_unit.apply(SERVED)
    assert zone_unit.entry("mail") is None


def test_transition_time_changes_only_with_status() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(SERVED)
    zone_unit.write(item("www", "192.0.2.2", generation=2))
    zone_unit.apply(SERVED, now=LATER)
    entry = zone_unit.entry("www")
    assert entry is not None
    assert {each.last_transition_time for each in entry.conditions} == {NOW}
    zone_unit.apply(CONFLICT, now=LATER)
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
        (PROGRAMMED, [SERVED, DELETED], ConditionStatus.TRUE),
    ],
)
def test_aggregate_condition_has_worst_status(
    zone: ConditionResult, results: list[ItemResult], status: ConditionStatus
) -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    zone_unit.apply(*results, zone=zone_result(zone))
    assert zone_unit.aggregate is status


def provider_data(zone_unit: StatusHarness, claim: str) -> tuple[Any, Any] | None:
    entry = zone_unit.entry(claim)
    assert entry is not None
    return (entry.provider.data, entry.provider.state) if entry.provider is not None else None


def test_provider_data_is_kept_until_replaced_or_cleared() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(ItemResult(PROGRAMMED, data={"id": 1}, state={"note": "x"}))
    assert provider_data(zone_unit, "www") == ({"id": 1}, {"note": "x"})
    zone_unit.apply(CONFLICT)
    assert provider_data(zone_unit, "www") == ({"id": 1}, {"note": "x"})
    zone_unit.apply(ItemResult(PROGRAMMED, state={}))
    assert provider_data(zone_unit, "www") == ({"id": 1}, None)
    zone_unit.apply(ItemResult(PROGRAMMED, data={}))
    assert provider_data(zone_unit, "www") is None


def test_provider_state_bypasses_status_delay() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(
        ItemResult(PENDING, state={"id": 1}), zone=ZoneResult(ACCEPTED, PENDING, unit_state={"change": "C1"})
    )
    assert provider_data(zone_unit, "www") == (None, {"id": 1})
    assert zone_unit.status.provider is not None
    assert zone_unit.status.provider.state == {"change": "C1"}


def test_provider_data_survives_spec_change() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(ItemResult(PROGRAMMED, data={"id": 1}))
    zone_unit.write(item("www", "192.0.2.9", generation=2))
    zone_unit.apply(WAITING, expired=ALL_DELAYS)
    assert provider_data(zone_unit, "www") == ({"id": 1}, None)
    assert zone_unit.reason("www") == "ProviderChangePending"


def test_zone_provider_data_is_kept_until_cleared() -> None:
    zone_unit = StatusHarness(item("www"))
    reported = ZoneResult(ACCEPTED, PROGRAMMED, ("ns1.dns.test",), {"id": "Z1"}, {"ref": "r"}, {"change": "C1"})
    zone_unit.apply(SERVED, zone=reported)
    zone_unit.apply(SERVED, zone=ZoneResult(ACCEPTED, UNAVAILABLE), expired=ALL_DELAYS)
    zone = zone_unit.status.zone
    assert zone is not None
    assert zone.provider is not None
    assert (zone.name_servers, zone.provider.data, zone.provider.state) == (
        ("ns1.dns.test",),
        {"id": "Z1"},
        {"ref": "r"},
    )
    zone_unit.apply(SERVED, zone=ZoneResult(ACCEPTED, PROGRAMMED, (), {}, {}, {}))
    assert zone_unit.status.provider is None
    assert zone_unit.status.zone is not None
    assert (zone_unit.status.zone.provider, zone_unit.status.zone.name_servers) == (None, ())


def test_unchanged_provider_data_produces_no_patch() -> None:
    zone_unit = StatusHarness(item("www"))
    reported = ItemResult(PROGRAMMED, data={"id": 1}, state={"note": ["x"]})
    zone = ZoneResult(ACCEPTED, PROGRAMMED, ("ns1.dns.test",), {"id": "Z1"}, {"ref": "r"}, {"change": "C1"})
    zone_unit.apply(reported, zone=zone)
    assert zone_unit.apply(reported, zone=zone, now=LATER) == []


def test_new_name_servers_are_pending_without_a_delay() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(SERVED)
    zone_unit.apply(SERVED, zone=replace(zone_result(PENDING), name_servers=("ns9.dns.test",)))
    zone = zone_unit.status.zone
    assert zone is not None
    assert zone.name_servers == ("ns9.dns.test",)
    assert [each.reason for each in zone.conditions if each.type == "Programmed"] == ["ProviderChangePending"]


def test_state_follows_an_item_that_moves_to_another_part() -> None:
    source = StatusHarness(item("www"))
    source.apply(ItemResult(PROGRAMMED, state={"id": "1"}))
    source.write()
    target = unit(item("www"))
    parts = [source.unit, replace(target, spec=target.spec.model_copy(update={"part": 1}))]
    items = [(), *ItemCache(build_desired).get_items(parts[1:])]

    def states(statuses: list[ZoneUnitStatus]) -> list[list[object]]:
        return [[each.provider and each.provider.state for each in status.record_sets] for status in statuses]

    statuses = [source.status, ZoneUnitStatus()]
    for expected in ([[{"id": "1"}], [{"id": "1"}]], [[], [{"id": "1"}]]):
        update = compute_statuses(parts, statuses, zone_result(), items, [(), (SERVED,)], NO_DELAYS, NOW)
        statuses = [update.statuses[0], update.statuses[1]]
        assert states(statuses) == expected, "the old part drops the entry only after the new one has stored it"


def test_aggregate_names_the_zone_or_else_the_first_false_record_set() -> None:
    unknown, total = condition_unknown(Reason.RECONCILING, "later"), ConditionAggregator()
    for name, condition in (("a", unknown), ("b", CONFLICT.programmed), ("c", PENDING)):
        total.add(ObjectKey("team", name), condition)
    assert total.result(PROGRAMMED).message == "2 of 3 targets are not programmed, including RecordSet team/b: taken"
    assert total.result(PENDING) == PENDING


def test_conflict_is_aggregated_while_another_result_is_delayed() -> None:
    zone_unit = StatusHarness(item("www"), item("mail"))
    zone_unit.apply(CONFLICT, WAITING)
    assert zone_unit.aggregate is ConditionStatus.FALSE
    assert (zone_unit.status.observed_generation, zone_unit.entry("mail")) == (1, None)


def test_edit_of_a_programmed_zone_is_pending_and_not_an_outage() -> None:
    zone_unit = StatusHarness()
    zone_unit.apply()
    zone_unit.unit = unit(spec={"zone": zone_unit.unit.spec.zone.dump() | {"observedGeneration": 2}}, generation=2)
    zone_unit.apply(zone=zone_result(PENDING))
    assert zone_unit.delays == {StatusDelay.PENDING}


def withdrawal_status(name: str, generation: int = 1) -> UnitWithdrawalStatus:
    claim = {"claimNamespace": "team", "claimName": name, "claimUID": name, "claimGeneration": generation}
    return UnitWithdrawalStatus.model_validate(claim | {"zoneClass": {"uid": "class", "generation": 1}})


def test_unchanged_withdrawals_do_not_end_a_delay() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(SERVED, zone=replace(zone_result(), withdrawals=(withdrawal_status("old"),)))
    zone_unit.write(item("www", "192.0.2.9", generation=2))
    assert zone_unit.apply(WAITING, zone=replace(zone_result(), withdrawals=(withdrawal_status("old"),))) == []


def test_only_the_changed_withdrawal_is_patched() -> None:
    old = ZoneUnitStatus(withdrawals=(withdrawal_status("a"), withdrawal_status("b")))
    new = ZoneUnitStatus(withdrawals=(withdrawal_status("a"), withdrawal_status("b", generation=2)))
    assert [each["path"] for each in build_status_patch(old, new) if each["op"] != "test"] == ["/status/withdrawals/1"]


def test_written_condition_of_a_health_checked_record_set_needs_no_further_delay() -> None:
    zone_unit, result = StatusHarness(item("www")), replace(WAITING, health=ItemHealth(PROGRAMMED, {}))
    zone_unit.apply(result, expired=ALL_DELAYS)
    assert (zone_unit.apply(result), zone_unit.delays) == ([], set())


def test_wrong_generation_of_an_entry_is_corrected() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(SERVED)
    (entry,) = zone_unit.status.record_sets
    edited = entry.model_copy(update={"observed_generation": 9})
    zone_unit.status = zone_unit.status.model_copy(update={"record_sets": (edited,)})
    zone_unit.apply(SERVED)
    assert zone_unit.entry("www") == entry


class Parts:
    """A zone with one part for each list of claims. Each update may skip what has converged in the previous one."""

    def __init__(self, *claims: list[str]) -> None:
        self.statuses = [ZoneUnitStatus()] * len(claims)
        self._previous: StatusUpdate | None = None
        self.write(*claims)

    def write(self, *claims: list[str]) -> None:
        self._parts = [unit(*map(item, names), part=number) for number, names in enumerate(claims)]

    def update(
        self, result: ItemResult = SERVED, zone: ConditionResult = PROGRAMMED, *, stored: bool = True
    ) -> StatusUpdate:
        items = basic_items(self._parts)
        results = [[result] * len(each) for each in items]
        self._previous = update = compute_statuses(
            self._parts, self.statuses, zone_result(zone), items, results, ALL_DELAYS, NOW, self._previous
        )
        if stored:
            self.statuses = [update.statuses[number] for number in range(len(items))]
        return update


def test_main_part_is_never_skipped() -> None:
    parts = Parts([], ["www"])
    parts.update()
    assert parts.update().converged.keys() == {1}
    assert [each.reason for each in parts.update(zone=PENDING).statuses[0].conditions] == [PENDING.reason]


def test_status_that_was_not_stored_is_computed_again() -> None:
    parts = Parts([], ["www"])
    first = parts.update(stored=False)
    assert parts.update().statuses == first.statuses


def test_lasting_failure_in_another_part_stays_in_the_aggregate() -> None:
    parts = Parts([], ["www"])
    for _ in range(3):
        assert [each.reason for each in parts.update(CONFLICT).statuses[0].conditions] == [Reason.PROVIDER_CONFLICT]


def test_part_is_not_skipped_while_it_keeps_the_entry_of_a_moved_item() -> None:
    parts = Parts([], ["www"], [])
    parts.update()
    parts.write([], [], ["www"])
    assert [len(parts.update().statuses[1].record_sets) for _ in range(2)] == [1, 0]


def test_generation_advances_although_no_result_changes() -> None:
    zone_unit = StatusHarness(item("www"))
    zone_unit.apply(SERVED)
    zone_unit.write(item("www"))
    zone_unit.apply(SERVED)
    assert zone_unit.status.observed_generation == 2
