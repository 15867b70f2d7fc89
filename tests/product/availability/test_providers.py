"""When the leader fails during a provider batch, its successor finishes without repeating changes."""

import asyncio
import os
import secrets
import signal
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_UNITS, ZONES
from lib.kube.client import Client
from ownership.naming import OwnerID
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.cloudflare.fake.errors import FaultKind
from tests.product.availability.cloud import (
    FOREIGN,
    REFS,
    Cloud,
    Cloudflare,
    Object,
    serving_cloudflare,
    serving_route53,
)
from tests.product.availability.cluster import Cluster, run_cluster, wait_for_leader
from tests.product.availability.reports import scrape, until_reported
from tests.product.harness import Harness
from tests.support.objects import new_namespace
from tools.polling import poll_until, wait_until

pytestmark = pytest.mark.real_process

COUNT = 60
CLOUDS = [serving_route53, serving_cloudflare]
TAKEOVER_S = 60.0
NAMES = [f"host-{number}" for number in range(COUNT)]


@dataclass(frozen=True, slots=True)
class Scenario:
    """A cloud zone and two managers. The manager named `first` is the initial leader."""

    cloud: Cloud
    cluster: Cluster
    client: Client
    harness: Harness

    @property
    def namespace(self) -> str:
        return self.harness.namespace

    async def apply(self, *manifests: Object) -> None:
        for each in manifests:
            own = {**each, "metadata": {**each["metadata"], "namespace": self.namespace}}
            await self.client.apply(REFS[each["kind"]], own, manager="test", force=True)

    async def claim(self, names: list[str], address: str) -> None:
        await self.apply(*(self.cloud.address(each, address) for each in names))

    async def until_programmed(self, names: list[str]) -> None:
        await self.harness.until_all_programmed(RECORD_SETS, names, limit_s=TAKEOVER_S)

    def assert_nothing_was_done_twice(self) -> None:
        assert {what: times for what, times in self.cloud.change_counts().items() if times > 1} == {}
        assert self.cloud.rejected_writes() == []


@asynccontextmanager
async def run_scenario(folder: Path, cloud: Cloud) -> AsyncIterator[Scenario]:
    async with run_cluster(folder, cloud.args, cloud.environment) as cluster, cluster.connect() as client:
        cluster.start_manager("first")
        assert await wait_for_leader(client) == "first"
        cluster.start_manager("second")
        namespace = f"test-{secrets.token_hex(4)}"
        await client.create(NAMESPACES, new_namespace(namespace))
        scenario = Scenario(cloud, cluster, client, Harness(client, cluster.server.dns, namespace, cloud.domain))
        await scenario.apply(*cloud.claims())
        await scenario.harness.until_programmed(ZONES, "zone")
        await asyncio.to_thread(cloud.add_foreign_record)
        yield scenario
        assert cluster.logged_errors() == ""


@pytest.fixture(params=CLOUDS, ids=["route53", "cloudflare"])
async def scenario(tmp_path: Path, request: pytest.FixtureRequest) -> AsyncIterator[Scenario]:
    with request.param() as cloud:
        async with run_scenario(tmp_path, cloud) as scenario:
            yield scenario


def expected(address: str) -> dict[str, set[str]]:
    return {FOREIGN: {"192.0.2.99"}} | {name: {address} for name in NAMES}


def once(on_write: bool, action: Callable[[], None]) -> tuple[Callable[[bool], None], threading.Event]:
    """Return a callback that runs `action` on the first write (or read), and an event that it sets."""
    triggered = threading.Event()

    def callback(writes: bool) -> None:
        if writes is on_write and not triggered.is_set():
            triggered.set()
            action()

    return callback, triggered


@pytest.mark.slow
async def test_successor_finishes_batch_after_leader_sigterm(scenario: Scenario) -> None:
    await scenario.claim(NAMES[: COUNT // 2], "192.0.2.1")
    ending = asyncio.to_thread(scenario.cluster.managers["first"].stop)
    await asyncio.gather(ending, scenario.claim(NAMES[COUNT // 2 :], "192.0.2.1"))
    await scenario.until_programmed(NAMES)
    assert await wait_for_leader(scenario.client) == "second"
    assert scenario.cloud.addresses() == expected("192.0.2.1")
    scenario.assert_nothing_was_done_twice()


@pytest.mark.slow
async def test_batch_is_not_repeated_when_leader_is_killed_mid_request(scenario: Scenario) -> None:
    """The provider applies the batch, but the leader never receives the response."""
    pid = scenario.cluster.managers["first"].pid
    callback, triggered = once(True, lambda: os.kill(pid, signal.SIGKILL))
    scenario.cloud.listen(callback)
    await scenario.claim(NAMES, "192.0.2.1")
    await scenario.until_programmed(NAMES)
    assert triggered.is_set()
    assert await wait_for_leader(scenario.client) == "second"
    assert scenario.cloud.addresses() == expected("192.0.2.1")
    scenario.assert_nothing_was_done_twice()
    await until_reported(scenario.cluster)


@pytest.mark.slow
@pytest.mark.parametrize("fault", [FaultKind.SERVER_ERROR, FaultKind.TOO_MANY])
async def test_cloud_outage_keeps_the_records_and_is_reported(tmp_path: Path, fault: FaultKind) -> None:
    with serving_cloudflare() as cloud:
        assert isinstance(cloud, Cloudflare)
        async with run_scenario(tmp_path, cloud) as scenario:
            await scenario.claim(["www"], "192.0.2.1")
            await scenario.until_programmed(["www"])
            began = await asyncio.to_thread(scrape, scenario.cluster)
            with cloud.failing(fault):
                await scenario.claim(["www"], "192.0.2.2")
                await scenario.harness.until_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderUnavailable")
                await until_reported(
                    scenario.cluster,
                    doctor={"objects"},
                    alerting={"DnsApiProviderFails", "DnsApiNotProgrammed"},
                    since=began,
                    growing={"dns_api_provider_calls_total", "dns_api_unprogrammed_seconds"},
                )
                assert cloud.addresses()["www"] == {"192.0.2.1"}
            await scenario.until_programmed(["www"])
            assert cloud.addresses()["www"] == {"192.0.2.2"}
            await until_reported(scenario.cluster)


@pytest.mark.slow
async def test_other_owner_and_dropped_address_are_reported(tmp_path: Path) -> None:
    with serving_cloudflare() as cloud:
        assert isinstance(cloud, Cloudflare)
        async with run_scenario(tmp_path, cloud) as scenario:
            cloud.assign(FOREIGN, "192.0.2.99", OwnerID("blue"))
            cloud.keep_one_address("www")
            await scenario.apply(cloudflare.zone_class({"ownership": {"mode": "Snapshot", "ownerID": "green"}}))
            await scenario.apply(cloudflare.a(FOREIGN, "192.0.2.99", adoption={"enabled": True}))
            await scenario.until_programmed([FOREIGN])
            await until_reported(scenario.cluster)

            for name, addresses, reason in (
                (FOREIGN, ["192.0.2.1"], "ProviderConflict"),
                ("www", ["192.0.2.1", "192.0.2.2"], "ProviderChangePending"),
            ):
                began = await asyncio.to_thread(scrape, scenario.cluster)
                await scenario.apply(cloudflare.a(name, *addresses))
                await scenario.harness.until_condition(RECORD_SETS, name, "Programmed", "False", reason)
                await until_reported(
                    scenario.cluster,
                    doctor={"objects"} if reason == "ProviderConflict" else (),  # A pending change fails only later.
                    alerting={"DnsApiNotProgrammed"},
                    since=began,
                    growing={"dns_api_unprogrammed_seconds"},
                )
                await scenario.client.delete(RECORD_SETS, namespace=scenario.namespace, name=name)
                await until_reported(scenario.cluster)
            await wait_until(lambda: cloud.addresses() == {FOREIGN: {"192.0.2.99"}}, "the deletions")


@pytest.mark.slow
@pytest.mark.parametrize("writes", [False, True], ids=["between read and write", "while it writes"])
async def test_suspended_leader_writes_nothing_after_resuming(scenario: Scenario, writes: bool) -> None:
    """The old leader resumes with stale state after another manager has taken over."""
    first = scenario.cluster.managers["first"]
    callback, triggered = once(writes, lambda: os.kill(first.pid, signal.SIGSTOP))
    scenario.cloud.listen(callback)
    try:
        await scenario.claim(NAMES, "192.0.2.1")
        await asyncio.to_thread(triggered.wait, 30)
        assert await wait_for_leader(scenario.client, lambda each: each == "second", limit_s=TAKEOVER_S) == "second"
        await scenario.until_programmed(NAMES)
        scenario.assert_nothing_was_done_twice()
        await scenario.claim(NAMES, "192.0.2.2")
        await scenario.until_programmed(NAMES)
        written = await until_idle(scenario)
        done = scenario.cloud.change_counts().copy()
    finally:
        os.kill(first.pid, signal.SIGCONT)
    await asyncio.to_thread(poll_until, lambda: "lost leadership" in first.output(), "the manager to lose leadership")
    await until_reported(scenario.cluster)  # In particular, there is only one leader.
    await asyncio.to_thread(first.stop)  # Graceful shutdown completes any work in progress.
    assert scenario.cloud.change_counts() == done
    assert await versions(scenario) == written
    assert scenario.cloud.addresses() == expected("192.0.2.2")
    assert scenario.cloud.rejected_writes() == []
    assert await wait_for_leader(scenario.client) == "second"


async def until_idle(scenario: Scenario) -> dict[tuple[str, str], str]:
    """Wait until writes stop, and return the resource versions."""
    before, now = None, await versions(scenario)
    async with asyncio.timeout(TAKEOVER_S):
        while before != now:
            await asyncio.sleep(2.0)
            before, now = now, await versions(scenario)
    return now


async def versions(scenario: Scenario) -> dict[tuple[str, str], str]:
    """Return the resourceVersion of every Zone, RecordSet and ZoneUnit."""
    found = {}
    for ref in (ZONES, RECORD_SETS, ZONE_UNITS):
        for each in (await scenario.client.list(ref, namespace=scenario.namespace)).items:
            found[ref.kind, each["metadata"]["name"]] = each["metadata"]["resourceVersion"]
    return found
