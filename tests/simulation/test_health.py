"""Health checks of `dns-api up` while its resolver or its disk fails."""

import asyncio
import json
import sqlite3
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from unittest.mock import patch

import dns.message
import pytest

from dns_api.standalone.store.database import Database
from tests.dns_api.cli.command import Cli
from tests.product.harness import condition, is_programmed
from tests.simulator.cluster import CHECKED_IPV6_NETWORK, CHECKED_NETWORK, PRIMARY_PORT
from tests.simulator.primary import FakePrimary
from tests.simulator.up import SimulatedUp
from tests.simulator.web_servers import BACKUP, BLUE, BLUE_IPV6, NOTICED_S, start_web_server
from tests.simulator.world import LOOPBACK, Process, World, simulate

pytestmark = pytest.mark.slow

NAME = "app.example.test"
CHECK = "http:// status=401 interval=2 timeout=1"


@dataclass
class Installation:
    world: World
    up: SimulatedUp
    cli: Cli
    primary: Process

    def run(self, *arguments: str) -> str:
        result = self.cli.run(*arguments)
        assert result.code == 0, result.stdout + result.stderr
        return result.stdout

    def observe(self, rdtype: str, after_s: float = NOTICED_S) -> tuple[str, str]:
        """Wait, and return the answer and the reason of the Healthy condition."""
        self.world.sleep(after_s)
        record_sets = json.loads(self.run("get", "recordsets", "-o", "json"))["items"]
        (healthy,) = filter(None, (condition(each, "Healthy") for each in record_sets))
        (answer,) = self.up.dns.send(dns.message.make_query(NAME, rdtype)).answer[0]
        return str(answer), healthy["reason"]


@pytest.fixture
def installation(tmp_path: Path) -> Iterator[Installation]:
    resolver = FakePrimary(PRIMARY_PORT)
    resolver.add_zone("hosts.test")
    for label, address in (("blue", BLUE), ("backup", BACKUP)):
        resolver.set_records("hosts.test", f"{label}.hosts.test", "A", 60, address)

    async def resolve() -> None:
        async with resolver.serving():
            await asyncio.Future()

    networks = f"{CHECKED_NETWORK},{CHECKED_IPV6_NETWORK}"
    options = ["--health-check-networks", networks, "--health-check-resolvers", f"{LOOPBACK}:{PRIMARY_PORT}"]
    with simulate() as world:
        world.spawn("resolver", resolve())
        start_web_server(world, BACKUP)
        up = SimulatedUp(world, tmp_path, options=options)
        up.start()
        started = Installation(world, up, Cli({"KUBECONFIG": str(up.kubeconfig)}), start_web_server(world, BLUE))
        started.run("zone", "create", "example.test")
        yield started
        up.stop()


def test_resolver_outage_keeps_the_backup(installation: Installation) -> None:
    routing = ["--health-check", CHECK, "--backup", "backup.hosts.test"]
    installation.run("record", "set", NAME, "CNAME", "blue.hosts.test", *routing)
    installation.primary.kill()
    assert installation.observe("CNAME") == ("backup.hosts.test.", "FailedOver")
    with installation.world.network.blocking(lambda each: each.destination.name == "resolver"):
        assert installation.observe("CNAME", 60.0) == ("backup.hosts.test.", "HealthUnknown")
        assert "HealthUnknown" in installation.cli.run("doctor").stdout
        installation.up.kill()
        installation.world.sleep(1.0)
        installation.up.start()
        assert installation.observe("CNAME", 60.0) == ("backup.hosts.test.", "HealthUnknown")
    assert installation.observe("CNAME", 60.0) == ("backup.hosts.test.", "FailedOver")


def test_nothing_is_called_healthy_while_the_disk_is_full(installation: Installation) -> None:
    installation.run("record", "set", NAME, "A", BLUE, "--health-check", CHECK, "--backup", BACKUP)
    assert installation.observe("A") == (BLUE, "Healthy")
    full = sqlite3.OperationalError("database or disk is full")
    with patch.object(Database, "commit", side_effect=full), patch.object(Database, "probe", side_effect=full):
        installation.primary.kill()
        assert installation.observe("A") == (BLUE, "HealthUnknown")
        assert f"{BLUE} is of unknown health" in installation.run("record", "list")
        for plural in ("recordsets", "zoneunits"):
            stored = installation.run("get", plural, "-o", "json")
            assert '"state": "Unknown"' in stored
            assert '"state": "Healthy"' not in stored
    assert installation.observe("A", 60.0) == (BACKUP, "FailedOver")


def test_change_that_fills_the_disk_is_not_programmed_until_it_is_served(installation: Installation) -> None:
    def observe() -> tuple[str, bool]:
        installation.world.sleep(60.0)
        record_sets = json.loads(installation.run("get", "recordsets", "-o", "json"))["items"]
        return str(installation.up.dns.query(NAME, "A").answer[0][0]), all(map(is_programmed, record_sets))

    def commit_and_fill(*arguments: Any) -> object:
        commit.side_effect = full
        return real_commit(*arguments)

    installation.run("record", "set", NAME, "A", BLUE)
    assert observe() == (BLUE, True)
    real_commit, full = Database.commit, sqlite3.OperationalError("database or disk is full")
    with (
        patch.object(Database, "commit", autospec=True, side_effect=commit_and_fill) as commit,
        patch.object(Database, "probe", side_effect=full),
    ):
        installation.run("record", "set", NAME, "A", BACKUP, "--no-wait")
        assert observe() == (BLUE, False)
    assert observe() == (BACKUP, True)


def test_omitted_address_family_is_not_reported_as_drift(installation: Installation) -> None:
    ipv6 = start_web_server(installation.world, BLUE_IPV6)
    installation.run("record", "set", NAME, "A", BLUE, "--health-check", CHECK, "--backup", BACKUP)
    installation.run("record", "set", NAME, "AAAA", BLUE_IPV6, "--health-check", CHECK)
    installation.primary.kill()
    ipv6.kill()
    installation.world.sleep(NOTICED_S)
    assert not installation.up.dns.query(NAME, "AAAA").answer
    installation.run("verify", "example.test")
    assert f"{BLUE_IPV6} is unhealthy" in installation.run("trace", NAME)
