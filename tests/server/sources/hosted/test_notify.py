"""The relay of NOTIFY messages for hosted secondary zones."""

import asyncio

import pytest

from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import SecondaryState
from server.sources.hosted import notify
from server.sources.hosted.notify import NotifyRelay, is_from_primary

KEY = ObjectKey("default", "zone")


def test_only_a_primary_of_a_secondary_zone_can_notify() -> None:
    secondary = SecondaryState(primaries=("192.0.2.1", "2001:db8::1"))
    assert is_from_primary(secondary, "2001:db8::1")
    assert not is_from_primary(secondary, "192.0.2.2")
    assert not is_from_primary(None, "192.0.2.1")
    assert not is_from_primary(SecondaryState(primaries=("invalid",)), "192.0.2.1")


async def test_flood_is_reported_at_once_and_once_more_after_the_pause(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notify, "MIN_INTERVAL_S", 0)
    reports: asyncio.Queue[ObjectKey] = asyncio.Queue()
    relay = NotifyRelay(reports.put_nowait)
    for _ in range(100):
        relay.record(KEY)
    assert (relay.count(KEY), reports.get_nowait(), reports.empty()) == (1, KEY, True)
    await reports.get()
    for _ in range(5):
        await asyncio.sleep(0)
    assert (relay.count(KEY), reports.empty()) == (2, True)
    relay.forget(KEY)
    assert relay.count(KEY) is None
