"""A name server serves cached zones during an API server outage and catches up afterwards."""

import asyncio
import random
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from controllers.api.group import HOSTED_ZONES, RECORD_SETS
from lib.kube.client import Client
from lib.kube.config import connect
from tests.effort import effort
from tests.product.claim import ZONE, claim
from tests.product.conftest import new_harness
from tests.product.harness import Harness, Object
from tests.product.invariants import (
    assert_all_answered,
    assert_answers_are_recent,
    assert_nothing_is_lost,
    first_serial,
    until_converged,
)
from tests.product.product import Up
from tests.product.server_process import ServerProcess, run_server
from tests.product.writer import Writer, make_tracked_records

pytestmark = pytest.mark.real_process

NAME = "alone"
KILLS = effort(4, full=15)
WRITERS = 3
MAX_WRITE_S = 1.0
CLAIMS = [
    claim("www", "A", "192.0.2.1"),
    claim("@", "MX", "10 mx.example.net"),
    *(claim(f"text-{number}", "TXT", "x" * 4000) for number in range(20)),
]


@pytest.fixture
def replica(own_product: Up, tmp_path: Path) -> Iterator[ServerProcess]:
    """Run a second name server in its own process."""
    options = ["--kubeconfig", str(own_product.kubeconfig), "--name", NAME, "--cache-dir", str(tmp_path / "cache")]
    with run_server(tmp_path, *options, "--no-register") as server:
        yield server
        assert "Traceback" not in server.log.read_text()


async def test_server_answers_during_api_outage_and_catches_up(own_product: Up, replica: ServerProcess) -> None:
    async with connect(own_product.kubeconfig) as client:
        harness = await _set_up(own_product, client)
        await harness.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
    seen = replace(harness, server=replica.dns)
    seen.assert_answered(CLAIMS)
    serial = seen.serial()

    own_product.kill()
    _assert_answers_unchanged(seen, replica, serial)
    for _ in range(2):
        replica.kill()
        replica.start()
        _assert_answers_unchanged(seen, replica, serial)

    own_product.start()
    async with connect(own_product.kubeconfig) as client:
        harness = replace(harness, client=client)
        edited = claim("www", "A", "192.0.2.2")
        await harness.publish(edited)
        await harness.delete(RECORD_SETS, "text-1-txt")
        await harness.until_deleted(RECORD_SETS, "text-1-txt")
        await harness.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
    seen.assert_answered([edited, *(each for each in CLAIMS if each.owner not in ("www", "text-1"))])
    assert seen.rcode("text-1", "TXT") == "NXDOMAIN"
    assert seen.serial() > serial


@pytest.mark.slow
@pytest.mark.cluster
async def test_server_drops_record_deleted_while_it_was_down(own_product: Up, replica: ServerProcess) -> None:
    async with connect(own_product.kubeconfig) as client:
        harness = await _set_up(own_product, client)
        await harness.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
        replica.kill()
        await harness.delete(RECORD_SETS, "www-a")
        await harness.until_deleted(RECORD_SETS, "www-a")
        replica.start()
        await harness.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
        seen = replace(harness, server=replica.dns)
        assert seen.rcode("www", "A") == "NXDOMAIN"


@pytest.mark.slow
@pytest.mark.timeout(600)
async def test_server_recovers_from_kills_during_writes(own_product: Up, replica: ServerProcess) -> None:
    rng = random.Random(3)
    tracked = make_tracked_records(40)
    writers = [Writer(tracked[n::WRITERS], seed=n) for n in range(WRITERS)]
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        await harness.set_up()
        seen = replace(harness, server=replica.dns)
        await harness.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
        for _ in range(KILLS):
            serial = seen.serial()
            await _kill_under_writes(harness, replica, writers, rng.uniform(0, MAX_WRITE_S))
            replica.start()
            first_serial(seen, serial)
            assert_answers_are_recent(seen, tracked)
            await assert_nothing_is_lost(harness, tracked)
            await until_converged(harness, tracked)
            await harness.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
            assert_all_answered(seen, tracked)
    own_product.kill()
    assert replica.stop() == 0
    replica.start()
    assert_all_answered(seen, tracked)


async def _kill_under_writes(harness: Harness, replica: ServerProcess, writers: list[Writer], after_s: float) -> None:
    writing = [asyncio.create_task(each.run(harness)) for each in writers]
    await asyncio.sleep(after_s)
    replica.kill()
    for task in writing:
        task.cancel()
    await asyncio.wait(writing)


def test_server_is_not_ready_without_api_or_cache(tmp_path: Path) -> None:
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text(
        "{apiVersion: v1, kind: Config, current-context: c, users: [{name: u, user: {}}],"
        " clusters: [{name: c, cluster: {server: 'http://127.0.0.1:1'}}],"
        " contexts: [{name: c, context: {cluster: c, user: u}}]}"
    )
    with run_server(tmp_path, "--kubeconfig", str(kubeconfig), "--cache-dir", str(tmp_path / "cache")) as server:
        status, body = server.readiness()
        assert (status, body["ready"], body["ageSeconds"]) == (503, False, None)
        assert body["message"] == "waiting for the initial sync with the API server"
        assert server.stop() == 0


async def _set_up(product: Up, client: Client) -> Harness:
    harness = await new_harness(product, client)
    await harness.set_up(*CLAIMS)
    return harness


def _assert_answers_unchanged(seen: Harness, replica: ServerProcess, serial: int) -> None:
    seen.assert_answered(CLAIMS)
    assert seen.serial() == serial
    status, body = replica.readiness()
    assert (status, body["ready"], body["zones"]) == (200, True, 1)
    assert 0 <= body["ageSeconds"] < 90
    assert body["message"] == "serving 1 zone"


def _is_served_by_replica(obj: Object) -> bool:
    servers = obj.get("status", {}).get("servers", ())
    return any(each["name"] == NAME and each["digest"] == obj["spec"]["digest"] for each in servers)
