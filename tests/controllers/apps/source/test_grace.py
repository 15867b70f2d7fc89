"""Tests for the grace period after a Service or Gateway loses all its addresses or a hostname."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest

from controllers.api.group import SERVICES
from controllers.apps.registry import AppsConfig
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from controllers.apps.source.gateway_plan import GATEWAYS, HTTP_ROUTES
from lib.kube.objects import ObjectKey, ResourceRef
from tests.controllers.apps.conftest import NAMESPACE, Harness
from tests.controllers.apps.provider_harness import READY, ProviderHarness
from tests.controllers.providers.shared.example_provider import Notebook
from tools.polling import wait_until

pytestmark = pytest.mark.slow

RECORD = ("shop", "A", "192.0.2.1")
WWW = ("www", "A", "192.0.2.1")
MARKER = ("marker", "A", "192.0.2.7")


@dataclass
class Clock:
    """A manually advanced clock."""

    now_s: float = 1000.0

    def __call__(self) -> float:
        return self.now_s


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    found = Clock()
    monkeypatch.setattr("controllers.manager.AppContext", partial(AppContext, clock=found))
    return found


@pytest.fixture
async def harness(tmp_path: Path, clock: Clock) -> AsyncIterator[Harness]:
    async with Harness(tmp_path, AppsConfig(sources=frozenset({"gateway", "service"}))) as found:
        await found.zone("zone", "example.test")
        yield found


async def force_reconcile(harness: Harness, number: int = 0) -> None:
    """Trigger a reconcile of the Service, then wait for a later marker Service to be published."""
    await harness.annotate(SERVICES, "shop", {"nudge": str(number)})
    await harness.service(f"marker{number}", f"marker{number}.example.test", "192.0.2.7")

    async def done() -> bool:
        return (f"marker{number}", "A", "192.0.2.7") in await harness.records()

    await wait_until(done)


async def records_without_markers(harness: Harness) -> set[tuple[str, str, str]]:
    return {each for each in await harness.records() if not each[0].startswith("marker")}


async def expire_grace_period(harness: Harness, clock: Clock, ref: ResourceRef, name: str) -> None:
    """Advance the clock until the records are deleted. One step may not suffice, as a retry can start the timer
    late.
    """

    async def withdrawn() -> bool:
        clock.now_s += 301
        await harness.annotate(ref, name, {"nudge": str(clock.now_s)})
        return await records_without_markers(harness) == set()

    await wait_until(withdrawn)


async def test_service_without_addresses_stays_published_for_five_minutes(harness: Harness, clock: Clock) -> None:
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.until_records(RECORD)
    await harness.set_load_balancer("shop")
    await force_reconcile(harness, 1)
    clock.now_s += 299
    await force_reconcile(harness, 2)
    assert await records_without_markers(harness) == {RECORD}
    await expire_grace_period(harness, clock, SERVICES, "shop")


async def test_new_address_resets_grace_period(harness: Harness, clock: Clock) -> None:
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.until_records(RECORD)
    await harness.set_load_balancer("shop")
    await force_reconcile(harness, 1)
    clock.now_s += 200
    await harness.set_load_balancer("shop", "192.0.2.2")

    async def is_updated() -> bool:
        return await records_without_markers(harness) == {("shop", "A", "192.0.2.2")}

    await wait_until(is_updated)
    await harness.set_load_balancer("shop")
    await force_reconcile(harness, 2)
    clock.now_s += 200
    await force_reconcile(harness, 3)
    assert await is_updated(), "the grace period must restart"


async def test_hostnames_are_removed_but_not_added_during_grace_period(harness: Harness) -> None:
    await harness.service("shop", "shop.example.test,www.example.test", "192.0.2.1")
    await harness.until_records(RECORD, WWW)
    await harness.set_load_balancer("shop")
    await force_reconcile(harness, 1)
    await harness.annotate(SERVICES, "shop", {HOSTNAMES_ANNOTATION: "www.example.test,new.example.test"})

    async def is_updated() -> bool:
        return await records_without_markers(harness) == {WWW}

    await wait_until(is_updated)
    await force_reconcile(harness, 2)
    assert await is_updated()


async def test_deleting_service_ends_grace_period(harness: Harness) -> None:
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.until_records(RECORD)
    await harness.set_load_balancer("shop")
    await force_reconcile(harness, 1)
    await harness.client.delete(SERVICES, namespace=NAMESPACE, name="shop")

    async def withdrawn() -> bool:
        return await records_without_markers(harness) == set()

    await wait_until(withdrawn)


@pytest.mark.parametrize("is_deleted", [False, True])
async def test_gateway_records_are_deleted_after_grace_period(harness: Harness, clock: Clock, is_deleted: bool) -> None:
    await harness.gateway("edge", "192.0.2.1")
    await harness.route("one", "edge", "shop.example.test")
    await harness.until_records(RECORD)
    if is_deleted:
        await harness.client.delete(GATEWAYS, namespace=NAMESPACE, name="edge")
    else:
        await harness.status(GATEWAYS, "edge", {"addresses": []})
    await harness.gateway("second", "192.0.2.7")
    await harness.route("three", "second", "marker.example.test")
    await harness.until_records(RECORD, MARKER)
    await expire_grace_period(harness, clock, HTTP_ROUTES, "one")


async def test_grace_period_expires_without_watch_event(tmp_path: Path) -> None:
    async with Harness(tmp_path, AppsConfig(no_targets_grace_s=0.5)) as harness:
        await harness.zone("zone", "example.test")
        await harness.service("shop", "shop.example.test", "192.0.2.1")
        await harness.until_records(RECORD)
        await harness.set_load_balancer("shop")
        await harness.until_records()


async def test_new_leader_restarts_grace_period(harness: Harness, clock: Clock) -> None:
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.until_records(RECORD)
    await harness.stop_manager()
    await harness.set_load_balancer("shop")
    clock.now_s += 1000
    await harness.start_manager()
    await force_reconcile(harness, 1)
    assert await records_without_markers(harness) == {RECORD}


async def test_hostname_keeps_its_record_set_when_removed_before_it_is_added(tmp_path: Path, clock: Clock) -> None:
    async with ProviderHarness(tmp_path, AppsConfig(deletion_delay_s=0.05), Notebook()) as harness:

        async def uids() -> list[str]:
            return [each["metadata"]["uid"] for each in await harness.generated() if each["spec"]["name"] == "shop"]

        async def www_expired() -> bool:
            clock.now_s += 0.05
            return WWW not in await harness.records()

        await harness.provider_zone("zone", "example.test", READY)
        await harness.service("old", "shop.example.test,www.example.test", "192.0.2.1")
        for name in ("shop", "www"):
            await harness.until_programmed(name)
        before = await uids()
        await harness.client.delete(SERVICES, namespace=NAMESPACE, name="old")
        await harness.service("shop", "shop.example.test")
        await force_reconcile(harness)
        await wait_until(www_expired)
        await harness.set_load_balancer("shop", "192.0.2.2")
        await harness.until_records(("shop", "A", "192.0.2.2"), ("marker0", "A", "192.0.2.7"))
        assert await uids() == before


def test_deletion_waits_a_limited_time_and_only_for_its_own_namespace() -> None:
    delay = DeletionDelay(5, {ObjectKey("team", "new"): {"a": 300}, ObjectKey("other", "new"): {"b": 300}})
    kept = [
        {name for name in "ab" if delay.remaining_s(ObjectKey("team", name), now, has_unread_source=False)}
        for now in (0, 4, 5, 300, 305)
    ]
    assert kept == [{"a", "b"}, {"a", "b"}, {"a"}, {"a"}, set()]
