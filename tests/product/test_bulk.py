"""The requests of bulk work on one zone, counted in the simulator."""

import asyncio
import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from controllers.core.state.parts import MAX_PART_ITEMS
from controllers.core.zoneunit.floods import LONE_CHANGES
from dns_api.cli import change, restore
from dns_api.operations.change.bulk import MAX_CONCURRENT_WRITES
from lib.base import system
from lib.kube.client import Client
from tests.dns_api.cli.command import Cli, printed_restore
from tests.product.api_requests import ApiRequests
from tests.product.product import Up
from tools.control_plane import binary_dir

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(binary_dir() is not None, reason="counts the requests of the embedded API"),
]

DOMAIN = "big.test"
PARTS = 14
SIZE = PARTS * MAX_PART_ITEMS
SETTLED_S = 20
WRITE_S = 0.05
"""The time that each creation and deletion of a RecordSet takes, so that the controllers can run in between."""


@dataclass(frozen=True)
class Bulk:
    cli: Cli
    requests: ApiRequests
    folder: Path

    def run(self, *arguments: str) -> str:
        """Run a command, and count only the requests that it causes."""
        self.requests.clear()
        result = self.cli.ok(*arguments)
        system.run(asyncio.sleep(SETTLED_S))
        return result

    def load(self, size: int, *options: str) -> None:
        path = self.folder / "big.zone"
        records = "".join(f"host-{number} 60 A 192.0.2.{number % 250}\n" for number in range(size))
        path.write_text(f"$ORIGIN {DOMAIN}.\n@ 60 SOA ns.example. root 1 60 60 60 60\n@ 60 NS ns.example.\n{records}")
        self.run("zone", "import", str(path), "--apply", *options)

    def writes(self, resource: str) -> int:
        return sum(each.is_write and each.resource == resource for each in self.requests.received)

    def duration_s(self, method: str) -> float:
        """Return the time from the first to the last of the requests for RecordSets with this method."""
        sent = [each for each in self.requests.received if (each.method, each.resource) == (method, "recordsets")]
        return sent[-1].received_at_s - sent[0].received_at_s


@pytest.fixture
def bulk(own_product: Up, api_requests: ApiRequests, tmp_path: Path) -> Bulk:
    """An installation that has just imported a zone of SIZE record sets."""
    api_requests.delay(lambda each: each.is_write and each.resource == "recordsets", WRITE_S)
    environment = {"KUBECONFIG": str(own_product.kubeconfig), "HOME": str(tmp_path), "XDG_STATE_HOME": str(tmp_path)}
    installation = Bulk(Cli(environment), api_requests, tmp_path)
    installation.load(SIZE)
    return installation


@pytest.fixture
def progress(monkeypatch: pytest.MonkeyPatch) -> dict[str, tuple[int, int]]:
    """The latest counts that the commands have reported for each description."""
    reported = {}

    def on_progress(description: str, done: int, total: int) -> None:
        reported[description] = done, total

    for command in (change, restore):
        monkeypatch.setattr(command, "line_progress", lambda: on_progress)
    return reported


def assert_concurrent(bulk: Bulk, method: str) -> None:
    assert bulk.duration_s(method) <= 3 * WRITE_S * SIZE / MAX_CONCURRENT_WRITES


def test_import_writes_each_part_once_and_prune_is_concurrent(bulk: Bulk) -> None:
    early_writes = 3 * LONE_CHANGES // MAX_PART_ITEMS
    assert bulk.writes("recordsets/status") == SIZE
    assert bulk.writes("zoneunits") <= 2 * PARTS + early_writes + 4  # The creation, and the provider's finalizer.
    assert bulk.writes("zoneunits/status") <= PARTS + early_writes + 4

    bulk.load(1, "--prune", "--max-prune", "100", "--yes")

    assert bulk.writes("recordsets/status") == 0
    assert bulk.duration_s("DELETE") <= 6 * WRITE_S * SIZE / MAX_CONCURRENT_WRITES  # It includes the dry run.


@pytest.mark.parametrize("is_signed", [False, True])
def test_deletion_and_restore_of_a_zone(bulk: Bulk, progress: dict[str, tuple[int, int]], is_signed: bool) -> None:
    if is_signed:
        bulk.run("dnssec", "enable", DOMAIN, "--yes")

    arguments = printed_restore(bulk.run("zone", "delete", DOMAIN, "--with-records", "--yes"))

    assert bulk.writes("recordsets") == 2 * SIZE + 1  # The deletions, the finalizers and one dry run.
    assert bulk.writes("recordsets/status") == 0
    assert bulk.writes("zoneunits") <= 6 * PARTS
    assert bulk.requests.count("PATCH", "hostedzones") <= 6
    assert_concurrent(bulk, "DELETE")
    assert progress["record sets deleted"] == (SIZE, SIZE)

    bulk.run(*arguments)

    assert (bulk.writes("recordsets"), bulk.writes("recordsets/status")) == (SIZE, SIZE)
    assert bulk.requests.count("GET", "recordsets") < 10
    assert_concurrent(bulk, "PATCH")
    assert progress["record sets restored"] == (SIZE, SIZE)
    assert bulk.run("record", "list", DOMAIN).count("Live") >= SIZE


def test_restore_writes_only_the_record_sets_that_differ(bulk: Bulk) -> None:
    file = str(bulk.folder / "backup.json")
    bulk.run("backup", file)

    bulk.run("restore", file)
    assert [each.path for each in bulk.requests.received if each.is_write and each.resource == "leases"] == []
    assert (bulk.writes("recordsets"), bulk.writes("zoneunits")) == (0, 0)

    bulk.run("record", "set", f"host-7.{DOMAIN}", "A", "198.51.100.1")
    bulk.run("restore", file)
    written = {each.path for each in bulk.requests.received if each.is_write and each.resource == "recordsets"}
    assert [each.rpartition("/")[2] for each in written] == [f"host-7-a.{DOMAIN}"]
    assert "198.51.100.1" not in bulk.run("record", "list", DOMAIN)


@pytest.fixture
def listed(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The kinds of the objects that commands have listed."""
    kinds: list[str] = []
    send = Client.list

    async def record(client: Client, ref: Any, **options: Any) -> Any:
        listing = await send(client, ref, **options)
        kinds.extend([ref.kind] * len(listing.items))
        return listing

    monkeypatch.setattr(Client, "list", record)
    return kinds


def test_simple_edits_read_only_their_name(bulk: Bulk, listed: list[str]) -> None:
    for command in (
        "add new.big.test A 192.0.2.1",
        "add deep.new.big.test TXT hello --dry-run",
        "add host-7.big.test A 198.51.100.1 --dry-run",
        "set host-8.big.test A 198.51.100.1",
    ):
        listed.clear()
        bulk.run("record", *command.split())
        assert listed.count("RecordSet") <= 4, command
        assert listed.count("ZoneUnit") <= 3, command


def test_restored_record_set_stays_under_server_side_apply(bulk: Bulk) -> None:
    def read_owned_specs() -> list[tuple[str, str, Any]]:
        """Return who owns the spec of a RecordSet that the latest command has created."""
        path = f"/host-1-a.{DOMAIN}/status"
        stored = json.loads(next(each.body for each in bulk.requests.replies if each.request.path.endswith(path)))
        entries = (each for each in stored["metadata"]["managedFields"] if "f:spec" in each["fieldsV1"])
        return [(each["manager"], each["operation"], each["fieldsV1"]["f:spec"]) for each in entries]

    before = read_owned_specs()
    bulk.run(*printed_restore(bulk.run("zone", "delete", DOMAIN, "--with-records", "--yes")))

    assert [operation for _, operation, _ in before] == ["Apply"]
    assert read_owned_specs() == before
