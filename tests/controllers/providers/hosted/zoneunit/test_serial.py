"""Tests for SOA serial allocation."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from controllers.providers.hosted.zoneunit.serial import SerialAllocator, supersedes
from tests.controllers.providers.hosted.builders import manifest, report

START = datetime(2026, 11, 30, 12, tzinfo=UTC)
START_S = int(START.timestamp())


class Clock:
    def __init__(self) -> None:
        self.passed_s = 0.0

    def __call__(self) -> datetime:
        return START + timedelta(seconds=self.passed_s)


def test_serial_is_unix_time_or_previous_plus_one() -> None:
    clock = Clock()
    serials = SerialAllocator(clock)
    assert serials.next("a.test", None) == START_S
    assert serials.next("a.test", START_S) == START_S + 1
    clock.passed_s = 60
    assert serials.next("a.test", START_S + 1) == START_S + 60


def test_serial_keeps_increasing_when_domain_changes_zone() -> None:
    serials = SerialAllocator(Clock())
    first = serials.next("a.test", None)
    ahead = serials.next("a.test", serials.next("a.test", first))
    assert serials.next("a.test", None) == ahead + 1


def test_serials_are_independent_per_domain() -> None:
    serials = SerialAllocator(Clock())
    assert serials.next("a.test", START_S + 1000) == START_S + 1001
    assert serials.next("b.test", None) == START_S


def test_serial_exceeds_zones_previous_serial() -> None:
    serials = SerialAllocator(Clock())
    serials.next("a.test", None)
    assert serials.next("a.test", START_S + 50) == START_S + 51


def test_serials_behind_clock_are_pruned() -> None:
    clock = Clock()
    serials = SerialAllocator(clock)
    for number in range(1000):
        clock.passed_s = number
        serials.next(f"{number}.test", None)
    assert len(serials) <= 2


@pytest.mark.parametrize(
    ("lead_s", "previous", "offset"),
    [(3600, None, None), (3601, None, 3601), (10_000, 9000, 9000), (10_000, 5000, 10_000), (0, 5000, 5000)],
)
def test_offset_records_only_forward_jumps(lead_s: int, previous: int | None, offset: int | None) -> None:
    assert SerialAllocator(Clock()).offset(START_S + lead_s, previous) == offset


PUBLISHED = "sha256:" + "0" * 64


@pytest.mark.parametrize(
    ("changes", "discarded"),
    [
        ({}, 50),
        ({"digest": PUBLISHED}, 50),
        ({"serial": 10}, 10),
        ({"serial": 10, "digest": PUBLISHED}, None),
        ({"serial": 9}, None),
        ({"serial": START_S + 2**22}, START_S + 2**22),
        ({"serial": START_S + 2**22 + 1}, None),
        ({"serial": 2**31}, None),
        ({"state": "Serving"}, None),
        ({"observedGeneration": 0}, None),
        ({"digest": ""}, None),
    ],
)
def test_rejection_reveals_a_discarded_serial(changes: dict[str, Any], discarded: int | None) -> None:
    rejection = report("ns", "later", state="Rejected") | {"serial": 50} | changes
    assert SerialAllocator(Clock()).discarded_serial(manifest(rejection, serial=10), is_unverified=False) == discarded


def test_forged_reports_do_not_add_up() -> None:
    allocator, serial, offset = SerialAllocator(Clock()), START_S, None
    for _ in range(10):
        forged = report("ns", "later", state="Rejected") | {"serial": serial + 2**21}
        found = manifest(forged, serial=serial, serialOffset=offset)
        serial = allocator.next("example.test", allocator.discarded_serial(found, is_unverified=False) or serial)
        offset = allocator.offset(serial, offset)
    assert 2**21 < serial - START_S < 2**22 + 20


@pytest.mark.parametrize(
    ("recovered", "spec", "discarded"),
    [
        (True, {}, START_S),
        (True, {"serialOffset": 7}, START_S + 7),
        (True, {"serial": START_S + 9}, START_S + 9),
        (True, {"transfer": {}}, None),
        (True, {"serial": None}, None),
        (False, {}, None),
    ],
)
def test_secondaries_may_know_serials_from_before_a_restart(
    recovered: bool, spec: dict[str, Any], discarded: int | None
) -> None:
    found = manifest(**{"serial": START_S - 60, "transfer": {"allow": ["192.0.2.1"]}, **spec})
    assert SerialAllocator(Clock()).discarded_serial(found, is_unverified=recovered) == discarded


@pytest.mark.parametrize(
    ("new", "old", "expected"),
    [(2, 1, True), (1, 1, False), (1, 2, False), (0, 2**32 - 1, True), (None, 1, False), (1, None, True)],
)
def test_manifest_supersedes_one_with_a_lower_serial(new: int | None, old: int | None, expected: bool) -> None:
    assert supersedes(manifest(serial=new), manifest(serial=old)) is expected
