"""Tests for Cloudflare API failures, throttling and inconsistent responses."""

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from controllers.api.group import RECONCILE_REQUEST, RECORD_SETS, ZONES
from controllers.runtime.writes import Patch, send_patch
from lib.base.ratelimit import RateLimitPolicy
from lib.kube.client import Client
from lib.kube.errors import Conflict
from tests.controllers.providers.cloudflare.fake.errors import Call, FaultKind
from tests.controllers.providers.cloudflare.harness import DOMAIN, INTERVALS, TEAM, ZONE, Harness, a, txt
from tools.polling import wait_until

pytestmark = pytest.mark.slow


def is_listing(call: Call) -> bool:
    return call.method == "GET" and call.path.endswith("/dns_records")


def is_batch(call: Call) -> bool:
    return call.path.endswith("/batch")


async def test_failed_list_page_reports_unknown_and_writes_nothing(tmp_path: Path) -> None:
    async with Harness(tmp_path, records_per_page=5) as env:
        zone_id = await env.ready_zone()
        await env.publish(a("www", "192.0.2.1"))
        for number in range(55):
            env.cloudflare.state.add_record(
                zone_id, type="A", name=f"host{number}.{DOMAIN}", content="192.0.2.1", ttl=300
            )
        await env.request_reconcile()
        fault = env.cloudflare.fail(
            FaultKind.SERVER_ERROR, lambda call: is_listing(call) and call.query["page"] == "11", times=1000
        )
        env.cloudflare.calls.clear()
        # The edits alone would not list the zone.
        request = {"metadata": {"annotations": {RECONCILE_REQUEST: "again"}}}
        await env.client.patch_merge(ZONES, request, namespace=TEAM, name=ZONE)
        await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "Unknown", "ProviderUnavailable"))
        await env.apply(a("www", "192.0.2.2"))
        await env.apply(a("new"))
        await env.wait_until(lambda: env.record_has_reason("new", "Unknown", "ProviderUnavailable"))
        await env.wait_until(lambda: env.record_has_reason("www", "Unknown", "ProviderUnavailable"))
        assert env.cloudflare.writes == []
        pages = [int(call.query["page"]) for call in env.cloudflare.calls if is_listing(call)]
        # An earlier listing may have been reading its last page when the fault began.
        assert set(pages[pages.index(1) :]) == set(range(1, 12))
        assert len(env.record_ids("www")) == 1
        fault.times = 0
        await env.wait_until(lambda: env.is_programmed("new") and env.is_programmed("www"))


async def test_record_stays_programmed_during_short_outage(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(a("www"))
    statuses: list[str] = []

    def on_change(_: object) -> None:
        condition = env.cached_condition(env.record_set("www"), "Programmed")
        statuses.append(condition.status if condition is not None else "nothing")

    env.record_sets.subscribe(on_change)
    env.cloudflare.fail(FaultKind.SERVER_ERROR, is_listing, times=1)
    await env.request_reconcile()
    assert set(statuses) <= {"True"}


@pytest.mark.parametrize("kind", FaultKind)
async def test_record_creation_recovers_from_api_fault(env: Harness, kind: FaultKind) -> None:
    await env.ready_zone()
    fault = env.cloudflare.fail(kind, is_batch, times=2)
    await env.apply(a("www", "192.0.2.1", "192.0.2.2"))
    await env.apply(txt("@", "one", "two"))
    await env.wait_until(lambda: env.is_programmed("www") and env.is_programmed("apex"))
    assert fault.times < 2
    assert {each["content"] for each in env.records() if each["type"] == "A"} == {"192.0.2.1", "192.0.2.2"}
    assert sorted(each["id"] for each in env.records()) == sorted(env.record_ids("www") + env.record_ids("apex"))
    await env.delete_and_wait(RECORD_SETS, "www")
    await env.delete_and_wait(RECORD_SETS, "apex")
    assert env.records() == []


@pytest.mark.parametrize("kind", [FaultKind.MALFORMED_ID, FaultKind.DUPLICATE_ID])
@pytest.mark.parametrize("where", ["listing", "batch"])
async def test_invalid_record_ids_are_not_written_to_status(env: Harness, kind: FaultKind, where: str) -> None:
    await env.ready_zone()
    seen: set[str] = set()

    def on_change(change: object) -> None:
        unit = env.unit
        if unit is not None:
            seen.update(
                each
                for entry in unit.status.record_sets
                if entry.provider is not None and entry.provider.data
                for each in (record["id"] for record in entry.provider.data["records"])
            )

    env.units.subscribe(on_change)
    await env.publish(a("kept", "192.0.2.1", "192.0.2.2"))
    env.cloudflare.fail(kind, is_listing if where == "listing" else is_batch, times=3)
    env.cloudflare.fail(kind, lambda call: call.path == "/zones", times=1)
    await env.apply(a("www", "192.0.2.1", "192.0.2.2"))
    await env.wait_until(lambda: env.is_programmed("www") and env.is_programmed("kept"))
    assert seen == {each["id"] for each in env.records()}


async def test_record_is_programmed_after_throttling(env: Harness) -> None:
    await env.ready_zone()
    fault = env.cloudflare.fail(FaultKind.TOO_MANY, is_listing, times=1, retry_after_s=1)
    env.cloudflare.calls.clear()
    await env.apply(a("www"))
    await env.wait_until(lambda: env.is_programmed("www"))
    assert fault.times == 0


async def test_update_backs_off_when_listed_record_is_not_found(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(a("www", "192.0.2.1"))
    fault = env.cloudflare.fail(FaultKind.NOT_THERE, is_batch, times=10_000)
    await env.apply(a("www", "192.0.2.2"))
    await wait_until(lambda: _true(fault.times < 10_000))
    begun, clock = fault.times, asyncio.get_running_loop().time
    at = clock()
    await wait_until(lambda: _true(fault.times <= begun - 3))
    assert clock() - at >= 2 * INTERVALS.rejection_retry_s, "retries must use the rejection backoff"
    assert env.record_has_reason("www", "False", "ProviderChangePending")
    fault.times = 0
    await env.wait_until(lambda: env.is_programmed("www"))


async def test_resources_stay_programmed_while_rate_limited(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "tests.controllers.providers.cloudflare.harness.RATE_LIMIT", RateLimitPolicy(10_000, 10_000, max_wait_s=0.1)
    )
    async with Harness(tmp_path) as env:
        await env.ready_zone()
        await env.publish(a("www"))
        statuses: set[str] = set()

        def on_change(_: object) -> None:
            for obj in (env.record_set("www"), env.zone):
                condition = env.cached_condition(obj, "Programmed")
                statuses.add(f"{condition.status}/{condition.reason}" if condition is not None else "nothing")

        env.record_sets.subscribe(on_change)
        env.zones.subscribe(on_change)
        fault = env.cloudflare.fail(FaultKind.TOO_MANY, is_listing, times=1, retry_after_s=1)
        await env.request_reconcile()
        await wait_until(lambda: _true(fault.times == 0))
        env.cloudflare.calls.clear()
        await wait_until(lambda: _true(any(map(is_listing, env.cloudflare.calls))))
        await env.wait_until_idle()
        assert statuses <= {"True/Programmed"}


async def test_rejected_record_set_does_not_block_others(env: Harness) -> None:
    env.cloudflare.state.plan = "free"  # the free plan does not support tags
    await env.ready_zone()
    await env.stop_manager()
    names = [f"host{number}" for number in range(9)]
    for name in names:
        await env.apply(a(name))
    await env.apply(a("wrong", options={"tags": ["a:b"]}))
    await env.apply(a("wrong-too", options={"tags": ["a:b"]}))
    await env.start_manager()
    await env.wait_until(lambda: all(map(env.is_programmed, names)))
    for name in ("wrong", "wrong-too"):
        await env.wait_until(lambda name=name: env.record_has_reason(name, "False", "ProviderInvalidRequest"))  # type: ignore[misc]
    condition = env.cached_condition(env.record_set("wrong"), "Programmed")
    assert condition is not None
    assert condition.message.startswith("Cloudflare API rejected the request: HTTP 400, code 9300: ")
    assert {each["name"] for each in env.records()} == {f"{name}.{DOMAIN}" for name in names}
    await env.publish(a("wrong"))


def posts(env: Harness, name: str) -> list[list[dict[str, Any]]]:
    """Return the posts of each batch that includes `name`."""
    bodies = [body.get("posts", []) for call, body in env.cloudflare.bodies if is_batch(call)]
    return [body for body in bodies if any(name in each["name"] for each in body)]


async def test_rejected_change_is_retried_in_own_batch_after_backoff(tmp_path: Path) -> None:
    async with Harness(tmp_path, intervals=replace(INTERVALS, rejection_retry_s=600.0)) as env:
        env.cloudflare.state.plan = "free"
        await env.ready_zone()
        await env.apply(a("wrong", options={"tags": ["a:b"]}))
        await env.wait_until(lambda: env.record_has_reason("wrong", "False", "ProviderInvalidRequest"))
        sent = len(posts(env, "wrong"))
        for number in range(5):
            await env.publish(a(f"host{number}"))
        assert len(posts(env, "wrong")) == sent

        async def again() -> bool:
            return len(posts(env, "wrong")) >= sent + 2

        await env.stop_manager()
        env.intervals = INTERVALS
        await env.start_manager()
        await wait_until(again)
        assert all(len(each) == 1 for each in posts(env, "wrong")), "the retry must be in its own batch"


async def test_record_normalized_by_cloudflare_is_not_rewritten_repeatedly(tmp_path: Path) -> None:
    async with Harness(tmp_path, intervals=replace(INTERVALS, rejection_retry_s=600.0)) as env:
        env.cloudflare.state.alter = lambda record: record.update(comment=(record["comment"] or "").strip())
        await env.ready_zone()
        await env.apply(a("odd", options={"comment": " spaces "}))
        await env.wait_until(lambda: env.record_has_reason("odd", "False", "ProviderChangePending"))
        env.cloudflare.calls.clear()
        for number in range(5):
            await env.publish(a(f"host{number}"))
        sent = [body for call, body in env.cloudflare.bodies if call in env.cloudflare.calls and is_batch(call)]
        assert sum(bool(body.get("patches")) for body in sent) <= 1


async def test_records_are_created_up_to_zone_quota(env: Harness) -> None:
    env.cloudflare.state.plan = "free"
    env.cloudflare.state.quotas["free"] = 6
    await env.ready_zone()
    await env.stop_manager()
    names = [f"host{number}" for number in range(9)]
    for name in names:
        await env.apply(a(name))
    await env.start_manager()
    await env.wait_until(lambda: sum(map(env.is_programmed, names)) == 6)
    await env.wait_until(
        lambda: sum(env.record_has_reason(name, "False", "ProviderInvalidRequest") for name in names) == 3
    )
    gone = next(name for name in names if env.is_programmed(name))
    await env.delete_and_wait(RECORD_SETS, gone)
    await env.wait_until(lambda: sum(env.is_programmed(name) for name in names if name != gone) == 6)


async def test_record_set_over_batch_limit_is_rejected(env: Harness) -> None:
    env.cloudflare.state.plan = "free"
    env.cloudflare.state.quotas["free"] = 1000
    await env.ready_zone()
    addresses = [f"192.0.{number // 250}.{number % 250}" for number in range(201)]
    await env.apply(a("large", *addresses))
    await env.publish(a("largest", *addresses[:200]))
    await env.wait_until(lambda: env.record_has_reason("large", "False", "ProviderInvalidRequest"))
    assert {each["name"] for each in env.records()} == {f"largest.{DOMAIN}"}


async def test_read_only_token_reports_access_denied(env: Harness) -> None:
    zone_id = await env.ready_zone()
    for token in env.cloudflare.state.tokens.values():
        token.may_write = False
    await env.apply(a("www"))
    await env.wait_until(lambda: env.record_has_reason("www", "False", "ProviderAccessDenied"))
    for token in env.cloudflare.state.tokens.values():
        token.may_write = True
    await env.wait_until(lambda: env.is_programmed("www"))
    assert len(env.records(zone_id)) == 1


async def test_crash_before_status_write_does_not_leak_records(env: Harness) -> None:
    await env.ready_zone()
    fault = env.cloudflare.fail(FaultKind.AFTER_HANG_UP, is_batch, times=1000)
    await env.apply(a("www", "192.0.2.1"))
    await wait_until(lambda: _true(len(env.records()) == 1))
    await env.stop_manager()
    fault.times = 0
    await env.apply(a("www", "192.0.2.2"))
    await env.delete(RECORD_SETS, "www")
    await env.start_manager()
    await env.wait_for_deletion(RECORD_SETS, "www")
    assert env.records() == []


async def test_deletion_removes_record_missing_from_listing(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(a("www"))
    env.cloudflare.state.unlisted |= set(env.record_ids("www"))
    await env.delete_and_wait(RECORD_SETS, "www")
    assert env.records() == []


async def test_lookups_of_unlisted_records_are_limited_per_reconcile(env: Harness) -> None:
    zone_id = await env.ready_zone()
    names = [f"h{number}" for number in range(4)]
    for number, name in enumerate(names):
        await env.publish(a(name, *(f"192.0.{number}.{each}" for each in range(30))))
    await env.stop_manager()
    state = env.cloudflare.state
    for record_id in env.record_ids("h0"):
        del state.records[zone_id][record_id]
    state.unlisted |= set(state.records[zone_id])
    for name in names:
        await env.delete(RECORD_SETS, name)
    await env.apply(a("new"))
    env.cloudflare.calls.clear()
    # Until the ZoneUnit requests the deletions, the provider would recreate the missing records.
    fault = env.cloudflare.fail(FaultKind.SERVER_ERROR, is_listing, times=1000)
    await env.start_manager()
    await env.wait_until(lambda: env.record_has_reason("new", "Unknown", "ProviderUnavailable"))
    fault.times = 0
    for name in names:
        await env.wait_for_deletion(RECORD_SETS, name)
    await env.wait_until(lambda: env.is_programmed("new"))
    assert {each["name"] for each in env.records()} == {f"new.{DOMAIN}"}
    paths = [call.path.partition("?")[0] for call in env.cloudflare.calls]
    first = paths.index(next(path for path in paths if path.endswith("/batch")))
    assert sum("/dns_records/" in path for path in paths[:first]) == 30, "only one RecordSet fits the lookup limit"


async def test_record_stays_owned_when_temporarily_unlisted(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(a("www", "192.0.2.1"))
    env.cloudflare.state.unlisted |= set(env.record_ids("www"))
    env.cloudflare.before_write = lambda _: env.cloudflare.state.unlisted.clear()
    await env.publish(a("www", "192.0.2.2"))
    await wait_until(lambda: _true(len(env.records()) == 1))
    await env.wait_until(lambda: env.is_programmed("www"))
    assert env.contents() == {(f"www.{DOMAIN}", "A", "192.0.2.2")}


async def _true(value: bool) -> bool:
    return value


@pytest.mark.parametrize(
    "limit",
    ["core.state.parts.MAX_PART_ITEMS", "providers.cloudflare.backend.MAX_CHANGES_PER_REQUEST"],
    ids=["several parts", "several batches"],
)
async def test_created_records_stay_owned_if_saving_their_ids_fails(
    env: Harness, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    failed: list[Patch] = []

    async def fail_once(client: Client, patch: Patch) -> Any:
        ids = [each["id"] for each in env.records() if each["name"] == f"second.{DOMAIN}"]
        if ids and not failed and ids[0] in str(patch.operations):
            failed.append(patch)
            raise Conflict("injected")
        return await send_patch(client, patch)

    await env.ready_zone()
    await env.stop_manager()
    monkeypatch.setattr(f"controllers.{limit}", 1)
    monkeypatch.setattr("controllers.runtime.writes.send_patch", fail_once)
    names = ("first", "second", "third")
    for name in names:
        await env.apply(a(name))
    await env.start_manager()
    await env.wait_until(lambda: all(map(env.is_programmed, names)))
    assert failed
    assert len(env.records()) == len(names)
