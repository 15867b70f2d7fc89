"""The requests and reconciles that a change costs, counted in the simulator."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Hashable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from controllers.api.group import CORE_FINALIZER, LEASES, RECORD_SETS
from controllers.core.celruntime.expression import Expression
from controllers.runtime.controller import BATCH_DELAY_S, Controller
from controllers.runtime.recorder import EVENTS
from dns_api.standalone.apiserver import admission
from dns_api.standalone.apiserver.router import Router
from lib.base import system
from lib.kube.config import connect
from tests.cost import CallCounter
from tests.dns_api.cli.command import Cli
from tests.effort import effort
from tests.product.api_requests import ApiRequests, Request
from tests.product.claim import claim
from tests.product.conftest import new_harness
from tests.product.harness import Harness
from tests.product.product import Up
from tests.product.update.client import create_key
from tests.simulation.fleet import run_fleet
from tests.support.objects import zone
from tools.control_plane import binary_dir

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(binary_dir() is not None, reason="counts the requests of the embedded API"),
]

SETTLED_S = 3
SMALL, LARGE = 40, 140
"""The difference between two loads leaves out the costs that do not grow with them."""
TRICKLE_S = 0.05
"""About the time that a real control plane needs for one hostname."""
EVENT_REFILL_S = 100
"""After this time, each load can record the same number of routine Events."""


@dataclass(slots=True)
class Work:
    """The requests, and the reconciles by controller."""

    requests: ApiRequests
    reconciles: Counter[str] = field(default_factory=Counter)

    @property
    def counted_requests(self) -> list[Request]:
        """The requests for objects other than those that are renewed continually."""
        return [each for each in self.requests.received if each.resource not in (LEASES.plural, "endpointslices")]

    @property
    def writes(self) -> int:
        return sum(each.is_write for each in self.counted_requests)

    def clear(self) -> None:
        self.requests.clear()
        self.reconciles.clear()


@pytest.fixture
def product(own_product: Up) -> Up:
    """An installation without the zones of other tests, whose work would be counted too."""
    return own_product


@pytest.fixture
def work(api_requests: ApiRequests, monkeypatch: pytest.MonkeyPatch) -> Work:
    counted = Work(api_requests)
    reconcile = Controller._reconcile_once

    async def count_reconcile(controller: Controller[Any], key: Hashable) -> None:
        counted.reconciles[controller.name] += 1
        await reconcile(controller, key)

    monkeypatch.setattr(Controller, "_reconcile_once", count_reconcile)
    return counted


def write_zone_file(folder: Path, size: int) -> str:
    path = folder / f"size-{size}.test.zone"
    records = "".join(f"host-{number} 60 A 192.0.2.{number}\n" for number in range(size))
    path.write_text(f"$ORIGIN {path.stem}.\n@ 60 SOA ns.example. root 1 60 60 60 60\n@ 60 NS ns.example.\n{records}")
    return str(path)


def test_requests_per_imported_record_set(product: Up, work: Work, tmp_path: Path) -> None:
    cli = Cli({"KUBECONFIG": str(product.kubeconfig), "HOME": str(tmp_path)})

    def count_requests(size: int) -> int:
        system.run(asyncio.sleep(EVENT_REFILL_S))
        work.clear()
        cli.ok("zone", "import", write_zone_file(tmp_path, size), "--apply", "--with-zone-class")
        system.run(asyncio.sleep(SETTLED_S))
        return len(work.counted_requests)

    small, large = count_requests(SMALL), count_requests(LARGE)
    assert (large - small) / (LARGE - SMALL) <= 2.4


def test_checks_and_decodes_per_imported_record_set(product: Up, tmp_path: Path) -> None:
    """The counts cover the command, the API server, the controllers and the name server."""
    cli = Cli({"KUBECONFIG": str(product.kubeconfig), "HOME": str(tmp_path)})
    counted = {
        "reviews": admission._build_request.__code__,
        "evaluations": Expression.evaluate.__code__,
        "decodes": "<orjson.loads>",
        "HTTP requests": Router._identify.__code__,
    }

    def count(size: int) -> Counter[str]:
        system.run(asyncio.sleep(EVENT_REFILL_S))
        with CallCounter() as counter:
            cli.ok("zone", "import", write_zone_file(tmp_path, size), "--apply", "--with-zone-class")
            system.run(asyncio.sleep(SETTLED_S))
        calls = Counter({each.code: each.callcount for each in counter.getstats()})
        return Counter({name: calls[code] for name, code in counted.items()})

    count(1)  # The first import evaluates the rules.
    small, large = count(SMALL), count(LARGE)
    per_record = {name: (large[name] - small[name]) / (LARGE - SMALL) for name in counted}
    assert 2 <= per_record["reviews"] <= 2.2  # The creation, the status, and a share of the ZoneUnits.
    assert per_record["evaluations"] == 0
    assert 1 <= per_record["decodes"] <= 15
    assert per_record["HTTP requests"] <= 0.05


def test_applying_the_manifests_of_an_import_keeps_their_finalizer(product: Up, work: Work, tmp_path: Path) -> None:
    cli = Cli({"KUBECONFIG": str(product.kubeconfig), "HOME": str(tmp_path)})
    saved = str(tmp_path / "saved.yaml")
    cli.ok("zone", "import", write_zone_file(tmp_path, 1), "--apply", "--with-zone-class", "--output-file", saved)
    work.clear()
    cli.ok("apply", "-f", saved)
    system.run(asyncio.sleep(SETTLED_S))
    assert work.requests.count("PATCH", "recordsets") == 1  # The core controller has nothing to add again.
    assert cli.object("recordsets")["items"][0]["metadata"]["finalizers"] == [CORE_FINALIZER]


async def test_slow_name_server_causes_no_warnings_about_record_sets(harness: Harness, work: Work) -> None:
    await harness.set_up()
    for delay_s, status_writes in ((0.6, 1), (3, 2)):
        work.requests.delay(lambda request: request.resource == "hostedzones/status", delay_s)
        work.clear()
        await harness.publish(claim(f"host-{status_writes}", "A", "192.0.2.1"))
        await asyncio.sleep(SETTLED_S)
        assert work.requests.count("PATCH", "recordsets/status") == status_writes, delay_s
    events = (await harness.client.list(EVENTS, namespace=harness.namespace)).items
    assert {each["type"] for each in events if each["involvedObject"]["kind"] == "RecordSet"} == {"Normal"}


async def test_writes_per_record_set_in_a_bulk_load(harness: Harness, work: Work) -> None:
    await harness.set_up()

    async def count_writes(size: int) -> int:
        await asyncio.sleep(EVENT_REFILL_S)
        work.clear()
        claims = [claim(f"host-{size}-{number}", "A", f"192.0.2.{number}") for number in range(size)]
        await asyncio.gather(*(harness.apply(each.manifest()) for each in claims))
        await harness.until_all_programmed(RECORD_SETS, (each.name for each in claims))
        await asyncio.sleep(SETTLED_S)
        return work.writes

    small, large = await count_writes(SMALL), await count_writes(LARGE)
    assert (large - small) / (LARGE - SMALL) <= 3.3
    assert large / LARGE <= 3.35  # The order of events decides whether the zone is published once more.


async def test_cost_of_a_dynamic_update(harness: Harness, work: Work) -> None:
    await harness.set_up()
    updater = await create_key(harness)
    assert await updater.send("add first 60 A 192.0.2.1") == "NOERROR"
    await asyncio.sleep(SETTLED_S)
    work.clear()
    assert await updater.send("add second 60 A 192.0.2.2") == "NOERROR"
    await asyncio.sleep(SETTLED_S)
    assert work.writes <= 8
    assert work.reconciles.pop("audit") <= 2  # It writes nothing, and nothing waits for it.
    assert work.reconciles.total() <= 6, work.reconciles


async def test_update_of_a_paged_zone_needs_no_further_reconciles(harness: Harness, work: Work) -> None:
    await harness.set_up()
    updater = await create_key(harness, maxRecords=1000)
    text = "x" * 250
    assert await updater.send(*(f"add host-{number} 60 TXT {text}" for number in range(70))) == "NOERROR"
    await asyncio.sleep(20)
    work.clear()
    assert await updater.send("add new 60 A 192.0.2.2") == "NOERROR"
    await asyncio.sleep(SETTLED_S)
    assert [work.requests.count(method, "hostedzones") for method in ("POST", "DELETE")] == [1, 1]
    # One reconcile publishes the snapshot, and one reads the name server's report. The events of the pages need none.
    assert work.reconciles["hosted-zone-unit"] == 2


async def test_lone_change_waits_for_no_timer(harness: Harness) -> None:
    await harness.set_up()
    updater = await create_key(harness)

    async def run_alone(change: Awaitable[object]) -> object:
        await asyncio.sleep(SETTLED_S)
        async with asyncio.timeout(BATCH_DELAY_S / 3):  # Each packet takes up to 1 ms.
            return await change

    assert await run_alone(updater.send("add one 60 A 192.0.2.1")) == "NOERROR"
    assert await run_alone(updater.send("add two 60 A 192.0.2.2", "add two 60 TXT owner")) == "NOERROR"
    assert await run_alone(updater.send("delete one A")) == "NOERROR"
    for address in ("192.0.2.3", "192.0.2.4"):
        await run_alone(harness.publish(claim("three", "A", address)))


async def test_change_does_not_wait_for_the_initial_pass(product: Up, monkeypatch: pytest.MonkeyPatch) -> None:
    others, duration_s = 16, 1.0
    async with connect(product.kubeconfig) as client:
        harness = await new_harness(product, client)
        await harness.set_up()
        for number in range(others):
            await harness.apply(zone(f"other-{number}.test", f"other-{number}"))
        await asyncio.sleep(SETTLED_S)

    reconcile, finished = Controller._reconcile_once, Counter[str]()

    async def reconcile_slowly(controller: Controller[Any], key: Hashable) -> None:
        if "other-" in str(key):  # Computing takes no virtual time.
            await asyncio.sleep(duration_s)
            finished[controller.name] += 1
        await reconcile(controller, key)

    product.stop()
    monkeypatch.setattr(Controller, "_reconcile_once", reconcile_slowly)
    product.start()
    async with connect(product.kubeconfig) as client:
        await replace(harness, client=client).publish(claim("new", "A", "192.0.2.1"))
    assert not finished
    await asyncio.sleep(others * duration_s)
    assert [finished[name] for name in ("core", "hosted-zone-unit", "history")] == [others] * 3


async def test_update_does_little_work_for_the_other_records_of_its_zone(harness: Harness) -> None:
    await harness.set_up()
    updater = await create_key(harness, maxRecords=10000)

    async def count_calls(hosts: range) -> int:
        """Add the hosts, and return the function calls of one more update."""
        for start in hosts[::100]:
            lines = (f"add host-{number} 60 A 192.0.2.1" for number in range(start, start + 100))
            assert await updater.send(*lines) == "NOERROR"
        await asyncio.sleep(20)
        assert await updater.send(f"add warm-{hosts.stop} 60 A 192.0.2.2") == "NOERROR"
        await asyncio.sleep(SETTLED_S)
        with CallCounter() as counter:
            assert await updater.send(f"add new-{hosts.stop} 60 A 192.0.2.2") == "NOERROR"
        return counter.calls

    small, large = await count_calls(range(200)), await count_calls(range(200, 800))
    # What remains is work for each part, and the validation of one snapshot page, whose size has a limit.
    assert (large - small) / 600 <= 50


def test_cost_of_ingresses_in_one_zone() -> None:
    hostnames = range(effort(60, full=300))
    with run_fleet(zones=1) as fleet:
        fleet.expose(hostnames, "198.51.100.1")
        with fleet.measure() as first_sync:
            fleet.cluster.restore_managers()
        with fleet.measure() as one:
            fleet.expose([7], "198.51.100.2")
        with fleet.measure() as every:
            fleet.expose(hostnames, "198.51.100.3", TRICKLE_S)
    assert first_sync.writes.total() <= 6 * len(hostnames), first_sync
    assert every.writes.total() <= 6 * len(hostnames), every
    assert one.writes.total() <= 13, one
    assert one.written_bytes.total() <= 75_000, one
    assert one.requests.total() <= 18, one


def test_route53_requests_for_the_first_sync_of_many_zones() -> None:
    zones = effort(2, full=20)
    with run_fleet(zones) as fleet:
        fleet.expose(range(effort(25, full=75) * zones), "198.51.100.1")
        with fleet.measure() as cost:
            fleet.cluster.restore_managers()
    assert cost.requests.total() <= 30 * zones, cost


def test_route53_requests_for_ingresses_that_trickle_in() -> None:
    zones = effort(1, full=20)
    with run_fleet(zones) as fleet, fleet.measure() as cost:
        fleet.cluster.restore_managers()
        # At either size, a zone gets one hostname a second.
        fleet.expose(range(75 * zones), "198.51.100.1", 1 / zones)
    assert cost.requests.total() <= 81 * zones, cost  # This is a tenth above the 74 that one zone takes.
    # A batch lists the zone, writes the snapshot, reads the manifest back and writes the records. The other reads
    # do not grow with the number of batches.
    assert cost.requests["ListResourceRecordSets"] <= cost.requests["ChangeResourceRecordSets"] + 8 * zones, cost
