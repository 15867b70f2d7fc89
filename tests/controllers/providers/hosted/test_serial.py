"""Tests for SOA serial allocation."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from controllers.providers.hosted.zoneunit.serial import SerialAllocator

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
