"""Tests for Cloudflare API failures, throttling and inconsistent responses."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from controllers.api.group import RECORD_SETS
from kube.ratelimit import RateLimitPolicy
from tests.controllers.providers.cloudflare.fake.errors import Call, FaultKind
from tests.controllers.providers.cloudflare.harness import DOMAIN, INTERVALS, Harness, a, txt


def is_listing(call: Call) -> bool:
    return call.method == "GET" and call.path.endswith("/dns_records")


def is_batch(call: Call) -> bool:
    return call.path.endswith("/batch")


async def test_failed_list_page_reports_unknown_and_writes_nothing(tmp_path: Path) -> None:
    async with Harness(tmp_path, records_per_page=5) as world:
        zone_id = await world.ready_zone()
        await world.publish(a("www", "192.0.2.1"))
        for number in range(55):
            world.cloudflare.state.add_record(
                zone_id, type="A", name=f"host{number}.{DOMAIN}", content="192.0.2.1", ttl=300
            )
        await world.request_reconcile()
        fault = world.cloudflare.fail(
            FaultKind.SERVER_ERROR, lambda call: is_listing(call) and call.query["page"] == "11", times=1000
        )
        world.cloudflare.calls.clear()
        await world.apply(a("www", "192.0.2.2"))
        await world.apply(a("new"))
        await world.wait_until(lambda: world.record_has_reason("new", "Unknown", "ProviderUnavailable"))
        await world.wait_until(lambda: world.record_has_reason("www", "Unknown", "ProviderUnavailable"))
        assert world.cloudflare.writes == []
        assert {call.query["page"] for call in world.cloudflare.calls if is_listing(call)} == {
            str(page) for page in range(1, 12)
        }
        assert len(world.record_ids("www")) == 1
        fault.times = 0
        await world.wait_until(lambda: world.is_programmed("new") and world.is_programmed("www"))


async def test_record_stays_programmed_during_short_outage(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(a("www"))
    statuses: list[str] = []

    def on_change(_: object) -> None:
        condition = world.condition(world.record_set("www"), "Programmed")
        statuses.append(condition.status if condition is not None else "nothing")

    world.record_sets.subscribe(on_change)
    world.cloudflare.fail(FaultKind.SERVER_ERROR, is_listing, times=1)
    await world.request_reconcile()
    assert set(statuses) <= {"True"}


QUICK = (FaultKind.SERVER_ERROR, FaultKind.OK_HTML, FaultKind.AFTER_HANG_UP, FaultKind.MALFORMED_ID)


@pytest.mark.parametrize(
    "kind", [pytest.param(kind, marks=() if kind in QUICK else pytest.mark.slow) for kind in FaultKind]
)
async def test_record_creation_recovers_from_api_fault(world: Harness, kind: FaultKind) -> None:
    await world.ready_zone()
    fault = world.cloudflare.fail(kind, is_batch, times=2)
    await world.apply(a("www", "192.0.2.1", "192.0.2.2"))
    await world.apply(txt("@", "one", "two"))
    await world.wait_until(lambda: world.is_programmed("www") and world.is_programmed("apex"))
    assert fault.times < 2
    assert {each["content"] for each in world.records() if each["type"] == "A"} == {"192.0.2.1", "192.0.2.2"}
    assert sorted(each["id"] for each in world.records()) == sorted(world.record_ids("www") + world.record_ids("apex"))
    await world.delete_and_wait(RECORD_SETS, "www")
    await world.delete_and_wait(RECORD_SETS, "apex")
    assert world.records() == []


@pytest.mark.parametrize("kind", [FaultKind.MALFORMED_ID, FaultKind.DUPLICATE_ID])
@pytest.mark.parametrize("where", ["listing", "batch"])
async def test_invalid_record_ids_are_not_written_to_status(world: Harness, kind: FaultKind, where: str) -> None:
    await world.ready_zone()
    seen: set[str] = set()

    def on_change(change: object) -> None:
        unit = world.unit
        if unit is not None:
            seen.update(
                each
                for entry in unit.status.record_sets
                if entry.provider is not None and entry.provider.data
                for each in entry.provider.data["recordIDs"]
            )

    world.units.subscribe(on_change)
    await world.publish(a("kept", "192.0.2.1", "192.0.2.2"))
    world.cloudflare.fail(kind, is_listing if where == "listing" else is_batch, times=3)
    world.cloudflare.fail(kind, lambda call: call.path == "/zones", times=1)
    await world.apply(a("www", "192.0.2.1", "192.0.2.2"))
    await world.wait_until(lambda: world.is_programmed("www") and world.is_programmed("kept"))
    assert seen == {each["id"] for each in world.records()}


async def test_record_is_programmed_after_throttling(world: Harness) -> None:
    await world.ready_zone()
    fault = world.cloudflare.fail(FaultKind.TOO_MANY, is_listing, times=1, retry_after_s=1)
    world.cloudflare.calls.clear()
    await world.apply(a("www"))
    await world.wait_until(lambda: world.is_programmed("www"))
    assert fault.times == 0


async def test_update_backs_off_when_listed_record_is_not_found(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(a("www", "192.0.2.1"))
    fault = world.cloudflare.fail(FaultKind.NOT_THERE, is_batch, times=10_000)
    await world.apply(a("www", "192.0.2.2"))
    await world.wait_until_async(lambda: _true(fault.times < 10_000))
    begun, clock = fault.times, asyncio.get_running_loop().time
    at = clock()
    await world.wait_until_async(lambda: _true(fault.times <= begun - 3))
    assert clock() - at >= 2 * INTERVALS.rejection_retry_s, "retries must use the rejection backoff"
    assert world.record_has_reason("www", "False", "ProviderChangePending")
    fault.times = 0
    await world.wait_until(lambda: world.is_programmed("www"))


async def test_resources_stay_programmed_while_rate_limited(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "tests.controllers.providers.cloudflare.harness.RATE_LIMIT", RateLimitPolicy(10_000, 10_000, max_wait_s=0.1)
    )
    async with Harness(tmp_path) as world:
        await world.ready_zone()
        await world.publish(a("www"))
        statuses: set[str] = set()

        def on_change(_: object) -> None:
            for obj in (world.record_set("www"), world.zone):
                condition = world.condition(obj, "Programmed")
                statuses.add(f"{condition.status}/{condition.reason}" if condition is not None else "nothing")

        world.record_sets.subscribe(on_change)
        world.zones.subscribe(on_change)
        fault = world.cloudflare.fail(FaultKind.TOO_MANY, is_listing, times=1, retry_after_s=1)
        await world.request_reconcile()
        await world.wait_until_async(lambda: _true(fault.times == 0))
        world.cloudflare.calls.clear()
        await world.wait_until_async(lambda: _true(any(map(is_listing, world.cloudflare.calls))))
        await world.wait_until_idle()
        assert statuses <= {"True/Programmed"}


async def test_rejected_record_set_does_not_block_others(world: Harness) -> None:
    world.cloudflare.state.plan = "free"  # the free plan does not support tags
    await world.ready_zone()
    await world.stop_manager()
    names = [f"host{number}" for number in range(9)]
    for name in names:
        await world.apply(a(name))
    await world.apply(a("wrong", options={"tags": ["a:b"]}))
    await world.apply(a("wrong-too", options={"tags": ["a:b"]}))
    await world.start_manager()
    await world.wait_until(lambda: all(map(world.is_programmed, names)))
    for name in ("wrong", "wrong-too"):
        await world.wait_until(lambda name=name: world.record_has_reason(name, "False", "ProviderInvalidRequest"))  # type: ignore[misc]
    condition = world.condition(world.record_set("wrong"), "Programmed")
    assert condition is not None
    assert condition.message.startswith("Cloudflare API rejected the request: HTTP 400, code 9300: ")
    assert {each["name"] for each in world.records()} == {f"{name}.{DOMAIN}" for name in names}
    await world.publish(a("wrong"))


def posts(world: Harness, name: str) -> list[list[dict[str, Any]]]:
    """Return the posts of each batch that includes `name`."""
    bodies = [body.get("posts", []) for call, body in world.cloudflare.bodies if is_batch(call)]
    return [body for body in bodies if any(name in each["name"] for each in body)]


async def test_rejected_change_is_retried_in_own_batch_after_backoff(tmp_path: Path) -> None:
    async with Harness(tmp_path, intervals=replace(INTERVALS, rejection_retry_s=600.0)) as world:
        world.cloudflare.state.plan = "free"
        await world.ready_zone()
        await world.apply(a("wrong", options={"tags": ["a:b"]}))
        await world.wait_until(lambda: world.record_has_reason("wrong", "False", "ProviderInvalidRequest"))
        sent = len(posts(world, "wrong"))
        for number in range(5):
            await world.publish(a(f"host{number}"))
        assert len(posts(world, "wrong")) == sent

        async def again() -> bool:
            return len(posts(world, "wrong")) >= sent + 2

        await world.stop_manager()
        world.intervals = INTERVALS
        await world.start_manager()
        await world.wait_until_async(again)
        assert all(len(each) == 1 for each in posts(world, "wrong")), "the retry must be in its own batch"


async def test_record_normalized_by_cloudflare_is_not_rewritten_repeatedly(tmp_path: Path) -> None:
    async with Harness(tmp_path, intervals=replace(INTERVALS, rejection_retry_s=600.0)) as world:
        world.cloudflare.state.alter = lambda record: record.update(comment=(record["comment"] or "").strip())
        await world.ready_zone()
        await world.apply(a("odd", options={"comment": " spaces "}))
        await world.wait_until(lambda: world.record_has_reason("odd", "False", "ProviderChangePending"))
        world.cloudflare.calls.clear()
        for number in range(5):
            await world.publish(a(f"host{number}"))
        sent = [body for call, body in world.cloudflare.bodies if call in world.cloudflare.calls and is_batch(call)]
        assert sum(bool(body.get("patches")) for body in sent) <= 1


async def test_records_are_created_up_to_zone_quota(world: Harness) -> None:
    world.cloudflare.state.plan = "free"
    world.cloudflare.state.quotas["free"] = 6
    await world.ready_zone()
    await world.stop_manager()
    names = [f"host{number}" for number in range(9)]
    for name in names:
        await world.apply(a(name))
    await world.start_manager()
    await world.wait_until(lambda: sum(map(world.is_programmed, names)) == 6)
    await world.wait_until(
        lambda: sum(world.record_has_reason(name, "False", "ProviderInvalidRequest") for name in names) == 3
    )
    gone = next(name for name in names if world.is_programmed(name))
    await world.delete_and_wait(RECORD_SETS, gone)
    await world.wait_until(lambda: sum(world.is_programmed(name) for name in names if name != gone) == 6)


async def test_record_set_over_batch_limit_is_rejected(world: Harness) -> None:
    world.cloudflare.state.plan = "free"
    world.cloudflare.state.quotas["free"] = 1000
    await world.ready_zone()
    addresses = [f"192.0.{number // 250}.{number % 250}" for number in range(201)]
    await world.apply(a("large", *addresses))
    await world.publish(a("largest", *addresses[:200]))
    await world.wait_until(lambda: world.record_has_reason("large", "False", "ProviderInvalidRequest"))
    assert {each["name"] for each in world.records()} == {f"largest.{DOMAIN}"}


async def test_read_only_token_reports_access_denied(world: Harness) -> None:
    zone_id = await world.ready_zone()
    for token in world.cloudflare.state.tokens.values():
        token.may_write = False
    await world.apply(a("www"))
    await world.wait_until(lambda: world.record_has_reason("www", "False", "ProviderAccessDenied"))
    for token in world.cloudflare.state.tokens.values():
        token.may_write = True
    await world.wait_until(lambda: world.is_programmed("www"))
    assert len(world.records(zone_id)) == 1


async def test_crash_before_status_write_does_not_leak_records(world: Harness) -> None:
    await world.ready_zone()
    fault = world.cloudflare.fail(FaultKind.AFTER_HANG_UP, is_batch, times=1000)
    await world.apply(a("www", "192.0.2.1"))
    await world.wait_until_async(lambda: _true(len(world.records()) == 1))
    await world.stop_manager()
    fault.times = 0
    await world.apply(a("www", "192.0.2.2"))
    await world.delete(RECORD_SETS, "www")
    await world.start_manager()
    await world.wait_for_deletion(RECORD_SETS, "www")
    assert world.records() == []


async def test_deletion_removes_record_missing_from_listing(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(a("www"))
    world.cloudflare.state.unlisted |= set(world.record_ids("www"))
    await world.delete_and_wait(RECORD_SETS, "www")
    assert world.records() == []


async def test_lookups_of_unlisted_records_are_limited_per_reconcile(world: Harness) -> None:
    zone_id = await world.ready_zone()
    names = [f"h{number}" for number in range(4)]
    for number, name in enumerate(names):
        await world.publish(a(name, *(f"192.0.{number}.{each}" for each in range(30))))
    await world.stop_manager()
    state = world.cloudflare.state
    for record_id in world.record_ids("h0"):
        del state.records[zone_id][record_id]
    state.unlisted |= set(state.records[zone_id])
    for name in names:
        await world.delete(RECORD_SETS, name)
    await world.apply(a("new"))
    world.cloudflare.calls.clear()
    await world.start_manager()
    for name in names:
        await world.wait_for_deletion(RECORD_SETS, name)
    await world.wait_until(lambda: world.is_programmed("new"))
    assert {each["name"] for each in world.records()} == {f"new.{DOMAIN}"}
    paths = [call.path.partition("?")[0] for call in world.cloudflare.calls]
    first = paths.index(next(path for path in paths if path.endswith("/batch")))
    assert sum("/dns_records/" in path for path in paths[:first]) == 30, "only one RecordSet fits the lookup limit"


async def test_record_stays_owned_when_temporarily_unlisted(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(a("www", "192.0.2.1"))
    world.cloudflare.state.unlisted |= set(world.record_ids("www"))
    world.cloudflare.before_write = lambda _: world.cloudflare.state.unlisted.clear()
    await world.publish(a("www", "192.0.2.2"))
    await world.wait_until_async(lambda: _true(len(world.records()) == 1))
    await world.wait_until(lambda: world.is_programmed("www"))
    assert world.contents() == {(f"www.{DOMAIN}", "A", "192.0.2.2")}


async def _true(value: bool) -> bool:
    return value
