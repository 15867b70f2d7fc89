"""A name server serves cached zones during an API server outage and catches up afterwards."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from controllers.api.group import HOSTED_ZONES, RECORD_SETS
from kube.client import Client
from kube.config import connect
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
from tests.product.product import Product
from tests.product.server_process import ServerProcess, run_server
from tests.product.writer import Writer, make_tracked_records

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
def replica(fragile: Product, tmp_path: Path) -> Iterator[ServerProcess]:
    """Run a second name server in its own process."""
    options = ["--kubeconfig", str(fragile.kubeconfig), "--name", NAME, "--cache-dir", str(tmp_path / "cache")]
    with run_server(tmp_path, *options) as server:
        yield server
        assert "Traceback" not in server.log.read_text()


async def test_server_answers_during_api_outage_and_catches_up(fragile: Product, replica: ServerProcess) -> None:
    async with connect(fragile.kubeconfig) as client:
        stage = await _set_up(fragile, client)
        await stage.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
    seen = replace(stage, server=replica.dns)
    seen.assert_answered(CLAIMS)
    serial = seen.serial()

    fragile.kill()
    _assert_answers_unchanged(seen, replica, serial)
    for _ in range(2):
        replica.kill()
        replica.start()
        _assert_answers_unchanged(seen, replica, serial)

    fragile.start()
    async with connect(fragile.kubeconfig) as client:
        stage = replace(stage, client=client)
        edited = claim("www", "A", "192.0.2.2")
        await stage.publish(edited)
        await stage.delete(RECORD_SETS, "text-1-txt")
        await stage.until_deleted(RECORD_SETS, "text-1-txt")
        await stage.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
    seen.assert_answered([edited, *(each for each in CLAIMS if each.owner not in ("www", "text-1"))])
    assert seen.rcode("text-1", "TXT") == "NXDOMAIN"
    assert seen.serial() > serial


async def test_server_drops_record_deleted_while_it_was_down(fragile: Product, replica: ServerProcess) -> None:
    async with connect(fragile.kubeconfig) as client:
        stage = await _set_up(fragile, client)
        await stage.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
        replica.kill()
        await stage.delete(RECORD_SETS, "www-a")
        await stage.until_deleted(RECORD_SETS, "www-a")
        replica.start()
        await stage.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
        seen = replace(stage, server=replica.dns)
        assert seen.rcode("www", "A") == "NXDOMAIN"


@pytest.mark.slow
@pytest.mark.timeout(600)
async def test_server_recovers_from_kills_during_writes(fragile: Product, replica: ServerProcess) -> None:
    chance = random.Random(3)
    slots = make_tracked_records(40)
    writers = [Writer(slots[n::WRITERS], seed=n) for n in range(WRITERS)]
    async with connect(fragile.kubeconfig) as client:
        stage = await new_harness(fragile, client)
        await stage.set_up()
        seen = replace(stage, server=replica.dns)
        await stage.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
        for _ in range(KILLS):
            serial = seen.serial()
            await _kill_under_writes(stage, replica, writers, chance.uniform(0, MAX_WRITE_S))
            replica.start()
            first_serial(seen, serial)
            assert_answers_are_recent(seen, slots)
            await assert_nothing_is_lost(stage, slots)
            await until_converged(stage, slots)
            await stage.until_exists(HOSTED_ZONES, ZONE, _is_served_by_replica)
            assert_all_answered(seen, slots)
    fragile.kill()
    assert replica.stop() == 0
    replica.start()
    assert_all_answered(seen, slots)


async def _kill_under_writes(stage: Harness, replica: ServerProcess, writers: list[Writer], after_s: float) -> None:
    writing = [asyncio.create_task(each.run(stage)) for each in writers]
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


async def _set_up(product: Product, client: Client) -> Harness:
    stage = await new_harness(product, client)
    await stage.set_up(*CLAIMS)
    return stage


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
