"""The pause of a zone's reconciles during a bulk write."""

from typing import Any

import pytest

from controllers.api.action import ACTION_ANNOTATION
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.core.zoneunit.floods import (
    GAP_S,
    INTERRUPTION_S,
    LONE_CHANGES,
    MAX_EMPTYING_WAIT_S,
    MAX_WAIT_S,
    Floods,
)
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey

ZONE = ObjectKey("platform", "example.com")


def claim(**metadata: Any) -> RecordSet:
    spec = {"zoneRef": ZONE._asdict(), "provider": {"name": "p", "version": "v1"}, "name": "www", "type": "A"}
    defaults = {"namespace": ZONE.namespace, "name": "www", "generation": 1}
    return parse_record_set({"metadata": defaults | metadata, "spec": spec})


class Zone:
    def __init__(self) -> None:
        self.now = 0.0
        self.floods = Floods(lambda: self.now)

    def see(self, count: int, new: RecordSet, old: RecordSet | None = None) -> None:
        for _ in range(count):
            self.floods.observe(ZONE, Change(new.key, old, new))

    def delay_s(self) -> float:
        return self.floods.delay_s(ZONE)


@pytest.mark.parametrize(
    ("old", "new", "delay_s"),
    [
        pytest.param(None, claim(), GAP_S, id="creations"),
        pytest.param(claim(), claim(generation=2, deletionTimestamp="2026-01-01T00:00:00Z"), GAP_S, id="deletions"),
        pytest.param(claim(), claim(generation=2), 0, id="edits"),
        pytest.param(claim(), claim(), 0, id="statuses"),
        pytest.param(None, claim(namespace="shop"), 0, id="a tenant"),
        pytest.param(None, claim(labels={DYNAMIC_LABEL: "true"}), 0, id="dynamic updates"),
    ],
)
def test_only_a_bulk_write_of_the_owner_delays_a_zone(old: RecordSet | None, new: RecordSet, delay_s: float) -> None:
    zone = Zone()
    zone.see(LONE_CHANGES, new, old)
    assert zone.delay_s() == 0
    zone.see(1, new, old)
    assert zone.delay_s() == delay_s
    zone.now += GAP_S
    zone.see(1, new, old)
    assert zone.delay_s() == 0


def test_edits_of_one_action_are_a_flood_until_another_edit_arrives() -> None:
    def edit(action: str, generation: int = 2) -> RecordSet:
        return claim(generation=generation, annotations={ACTION_ANNOTATION: f"dns-api/{action * 12}/2"})

    for other in (edit("b"), edit("a", generation=3), claim(generation=2)):
        zone = Zone()
        zone.see(1, edit("a"), claim())
        zone.now += INTERRUPTION_S
        zone.see(LONE_CHANGES + 1, edit("a"), claim())
        assert zone.delay_s() == GAP_S
        zone.see(1, other, claim())
        assert zone.delay_s() == 0


def reconciles_during(zone: Zone, duration_s: float) -> int:
    count = 0
    for _ in range(int(duration_s * 8)):
        zone.now += 1 / 8
        zone.see(1, claim())
        count += zone.delay_s() == 0
    return count


def test_endless_flood_is_reconciled_at_intervals() -> None:
    zone = Zone()
    zone.see(LONE_CHANGES, claim())
    assert reconciles_during(zone, 4 * MAX_WAIT_S) == 4


def test_another_change_does_not_wait_for_a_flood() -> None:
    zone = Zone()
    zone.see(LONE_CHANGES, claim())
    zone.see(1, claim(namespace="shop"))
    assert reconciles_during(zone, INTERRUPTION_S) == 7
    assert reconciles_during(zone, MAX_WAIT_S / 2) == 0


def test_large_terminating_zone_waits_from_the_first_deletion_until_the_last() -> None:
    zone = Zone()
    deleted = claim(generation=2, deletionTimestamp="2026-01-01T00:00:00Z")
    while zone.now < MAX_EMPTYING_WAIT_S:
        zone.see(1, deleted, claim())
        assert 0 < zone.floods.delay_s(ZONE, is_emptying=True) <= GAP_S
        zone.now += GAP_S / 2
    zone.see(1, deleted, claim())
    assert zone.floods.delay_s(ZONE, is_emptying=True) == 0
