"""A command on one zone reads nothing of unrelated zones, and says what it would say after reading everything."""

import json
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from controllers.api.group import API_VERSION
from controllers.core.state.parts import MAX_PART_ITEMS
from dns_api.operations.diagnose.references import Neighborhood
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import ListRequest
from lib.kube.client import Client
from lib.kube.errors import BadRequest
from tests.dns_api.cli.command import Cli, Result
from tests.simulator.up import SimulatedUp
from tests.simulator.world import World, simulate

pytestmark = pytest.mark.slow

COMMANDS = (
    "zone create small.example --name-server ns.example.net",
    "zone import {folder}/small.zone --apply",
    "record add new.small.example A 10.0.0.9 --dry-run",
    "plan -f {folder}/record.json",
    "record add new.small.example A 10.0.0.9",
    "record set www.small.example CNAME new.small.example.",
    "record list small.example",
    "trace www.small.example --resolver 127.0.0.1:9",
    "trace small.example TXT --resolver 127.0.0.1:9",
    "record delete new.small.example A",
    "zone show small.example",
    "zone export small.example",
    "zone history small.example",
    "zone set small.example --allow-transfer 192.0.2.1",
    "zone create sub.small.example --name-server ns.sub.small.example=10.0.0.53 --yes",
    "zone sources small.example --select all",
    "zone delete sub.small.example --dry-run",
    "zone set sub.small.example --no-delegate --yes",
    "zone delete sub.small.example --yes --timeout 10m",
    "zone delete small.example --yes",
)


@dataclass
class Cost:
    requests: list[str] = field(default_factory=list)
    objects: int = 0
    response_bytes: int = 0


@dataclass(frozen=True)
class Installation:
    world: World
    cli: Cli
    folder: Path

    def run(self, command: str) -> Result:
        result = self.cli.run(*shlex.split(command.format(folder=self.folder)))
        assert "error:" not in result.stderr.lower(), (command, result)
        return result

    def write_zone(self, label: str, *lines: str) -> None:
        (self.folder / f"{label}.zone").write_text("\n".join([f"$ORIGIN {label}.example.", "$TTL 300", *lines, ""]))

    def add_zone(self, label: str, *lines: str) -> None:
        self.write_zone(label, *lines)
        self.run(f"zone create {label}.example --name-server ns.example.net")
        self.run(f"zone import {{folder}}/{label}.zone --apply")

    def write_record(self, zone: str, name: str, address: str) -> None:
        provider = {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"}
        spec = {"zoneRef": {"name": zone}, "provider": provider, "name": name, "type": "A", "ttl": 300}
        manifest = {"apiVersion": API_VERSION, "kind": "RecordSet", "metadata": {"name": "planned"}}
        (self.folder / "record.json").write_text(
            json.dumps(manifest | {"spec": spec | {"a": {"addresses": [address]}}})
        )

    def measure(self, command: str) -> Cost:
        self.world.sleep(5.0)
        cost, send = Cost(), Client._request

        async def count(client: Client, method: str, path: str, query: Any, *rest: Any, **options: Any) -> bytes:
            body = await send(client, method, path, query, *rest, **options)
            if client in clients and not _renews_watch(query):
                cost.requests.append(f"{method} {path} {query}")
                cost.objects += len(json.loads(body).get("items", ()))
                cost.response_bytes += len(body)
            return body

        with _opened_clients() as clients, patch.object(Client, "_request", count):
            self.run(command)
        return cost


def _renews_watch(query: Any) -> bool:
    """A watch ends after a random time, so a long wait makes a varying number of these requests."""
    return query.get("limit") == "1" and query.get("fieldSelector", "").startswith("metadata.name=")


@contextmanager
def _opened_clients() -> Iterator[list[Client]]:
    """Collect the clients of commands. Those of the installation are open already."""
    clients, enter = list[Client](), Client.__aenter__

    async def record(client: Client) -> Client:
        clients.append(client)
        return await enter(client)

    with patch.object(Client, "__aenter__", record):
        yield clients


@contextmanager
def run_installation(folder: Path) -> Iterator[Installation]:
    with simulate() as world:
        up = SimulatedUp(world, folder)
        up.start()
        try:
            installation = Installation(world, Cli({"KUBECONFIG": str(up.kubeconfig), "HOME": str(folder)}), folder)
            installation.run("zone create 10.0.0.0/16")
            yield installation
        finally:
            up.stop()


def test_cost_does_not_depend_on_unrelated_zones(tmp_path: Path) -> None:
    def add_unrelated(number: int, hosts: int) -> None:
        addresses = [f"h{each} A 10.0.{number}.{each}" for each in range(hosts)]
        site.add_zone(f"other{number}", *addresses, "www CNAME h0", "@ MX 10 h0")

    with run_installation(tmp_path) as site:
        site.write_zone("small", "host A 10.0.0.1", "www CNAME host", '@ TXT "v=spf1 -all"')
        site.write_record("small.example", "new", "10.0.0.9")
        add_unrelated(1, hosts=MAX_PART_ITEMS)  # The first part of the reverse zone is always read, so fill it.
        before = {each: site.measure(each) for each in COMMANDS}
        for number in (2, 3):
            add_unrelated(number, hosts=3)
        for command, old in before.items():
            new = site.measure(command)
            assert (len(new.requests), new.objects) == (len(old.requests), old.objects), (command, new.requests)
            assert new.response_bytes <= old.response_bytes * 1.02, command  # Version numbers get longer.


@contextmanager
def reading_everything() -> Iterator[None]:
    """Act as Kubernetes 1.30 does, and give each preview the whole installation."""
    send, add_domains = Reader._send, Neighborhood.add_domains

    async def reject_selectors(reader: Reader, request: ListRequest) -> Any:
        if "spec." in (request.field_selector or ""):
            raise BadRequest("field label not supported", code=400)
        return await send(reader, request._replace(search=()))

    async def add_all(near: Neighborhood, domains: Any) -> None:
        await near.add_everything()
        await add_domains(near, domains)

    with patch.object(Reader, "_send", reject_selectors), patch.object(Neighborhood, "add_domains", add_all):
        yield


def test_previews_find_what_depends_on_other_zones(tmp_path: Path) -> None:
    expected = {
        "record delete host.a.example A --dry-run": [
            "breaks far.c.example",
            "breaks via.e.example",
            "PTR twin.f.example",
        ],
        "zone delete a.example --dry-run": ["breaks near.b.example", "breaks far.c.example"],
        "zone delete sub.a.example --dry-run": ["- sub.a.example 300 NS", "- 2.0.0.10.in-addr.arpa"],
        "zone create g.example --name-server ns.g.example=10.0.0.8 --dry-run": ["PTR ns.g.example"],
        "record add x.any.b.example A 10.0.0.7 --dry-run": ["breaks wild.c.example", "PTR x.any.b.example"],
        "record add new.f.example CNAME gone.old.d.example. --dry-run": ["gone.a.example"],
        "record add x.sub.a.example A 10.0.0.2 --zone a.example --dry-run": ["is not served"],
        "record add manual.f.example A 10.0.0.3 --dry-run": ["would change"],
        "plan -f {folder}/record.json": ["wild.c.example", "PTR x.any.b.example"],
        "record list e.example": ["Broken"],
        "trace far.c.example --resolver 127.0.0.1:9": ["10.0.0.1"],
    }
    with run_installation(tmp_path) as site:
        site.add_zone("a", "host A 10.0.0.1")
        site.add_zone("sub.a", "@ A 10.0.0.2")
        site.add_zone("b", "near CNAME host.a.example.", "* A 192.0.2.1")
        site.add_zone("c", "far CNAME near.b.example.", "wild CNAME any.b.example.")
        site.add_zone("d", "old DNAME a.example.")
        site.add_zone("e", "via CNAME host.old.d.example.", "lost CNAME gone.old.d.example.")
        site.add_zone("f", "twin A 10.0.0.1")
        site.run("record add 10.0.0.3 PTR by-hand.example.")
        site.write_record("b.example", "x.any", "10.0.0.7")
        site.world.sleep(5.0)
        for command, texts in expected.items():
            result = site.run(command)
            assert [each for each in texts if each not in result.stdout + result.stderr] == [], (command, result)
            with reading_everything():
                assert site.run(command) == result, command


def test_plan_rejects_a_malformed_body_instead_of_following_it(tmp_path: Path) -> None:
    bodies = {"cname": {"target": None}, "txt": {"values": [12345]}}  # An empty template value, and missing quotes.
    path = tmp_path / "record.json"
    with run_installation(tmp_path) as site:
        for name, body in bodies.items():
            site.write_record("0.10.in-addr.arpa", "new", "10.0.0.9")
            manifest = json.loads(path.read_text())
            del manifest["spec"]["a"]
            manifest["spec"] |= {"type": name.upper(), name: body}
            path.write_text(json.dumps(manifest))
            assert f"rejected: spec.{name}." in site.run(f"plan -f {path}").stdout


def test_simple_edits_say_what_they_would_say_after_reading_the_zone(tmp_path: Path) -> None:
    expected = {
        "add new.a.example A 192.0.2.9": "+ new.a.example",
        "set host.a.example A 192.0.2.9": "- host.a.example",
        "add x.lab.a.example A 192.0.2.9": "below the delegation of lab.a.example",
        "add x.old.a.example A 192.0.2.9": "DNAME",
        "add x.any.wild.a.example A 192.0.2.9": "breaks via.a.example",
        "add host.a.example.a.example A 192.0.2.9": "host.a.example.a.example",
        "add _dmarc.a.example TXT v=DMARC1;p=never": "DMARC",
        "add www.a.example TXT hello": "CNAME",
    }
    with run_installation(tmp_path) as site:
        site.run("zone delete 10.0.0.0/16 --yes")
        records = ["host A 192.0.2.1", "www CNAME host", "lab NS ns.example.net.", "old DNAME example.net."]
        site.add_zone("a", *records, "*.wild A 192.0.2.2", "via CNAME any.wild")
        for command, text in expected.items():
            result = site.cli.run("record", *command.split(), "--dry-run")
            assert text in result.stdout + result.stderr, (command, result)
            with patch("dns_api.operations.change.surroundings._writes_plain_data", return_value=False):
                assert site.cli.run("record", *command.split(), "--dry-run") == result, command


def test_new_record_set_avoids_an_object_name_that_another_dns_name_has(tmp_path: Path) -> None:
    with run_installation(tmp_path) as site:
        site.add_zone("a", "host A 192.0.2.1")
        site.write_record("a.example", "other", "192.0.2.2")
        file = tmp_path / "record.json"
        file.write_text(file.read_text().replace('"planned"', '"new-a.a.example"'))
        site.run("apply -f {folder}/record.json")

        site.run("record add new.a.example A 192.0.2.3")

        assert "192.0.2.3" in site.run("get recordset new-a.a.example-2 -o yaml").stdout
        assert "192.0.2.2" in site.run("get recordset new-a.a.example -o yaml").stdout


POINTER_CASES = [
    ("add new.a.example CNAME host", "", False),
    ("add new.a.example CNAME example.net", "", False),
    ("set www.a.example CNAME example.net", "", False),
    ("add mail.a.example MX 10 host", "", False),
    ("add host.a.example MX 10 example.net", "", True),
    ("add new.a.example CNAME hots", "host.a.example", True),
    ("add new.a.example CNAME gone.b.example", "does not exist", True),
    ("add mail.a.example MX 10 www", "CNAME", True),
    ("add mail.a.example MX 10 text", "has no address", True),
    ("add later.a.example CNAME host", "CNAME", True),
    ("add far.a.example CNAME host", "CNAME", True),
    ("add x.lab.a.example CNAME host", "below the delegation", True),
]
"""The command, a part of its warnings, and whether the audit reads the zone."""


def test_record_with_a_target_gets_the_review_of_the_whole_zone(tmp_path: Path) -> None:
    with run_installation(tmp_path) as site:
        site.run("zone delete 10.0.0.0/16 --yes")
        records = ["host A 192.0.2.1", "text TXT hello", "www CNAME host", "lab NS ns.example.net.", "m MX 10 later"]
        site.add_zone("a", *records)
        site.add_zone("b", "m MX 10 far.a.example.")
        for command, text, reads_zone in POINTER_CASES:
            arguments = ("record", *command.split(), "--dry-run")
            with patch.object(Neighborhood, "add_change", autospec=True, side_effect=Neighborhood.add_change) as read:
                result = site.cli.run(*arguments)
            assert (text in result.stderr, read.called) == (True, reads_zone), (command, result)
            with patch("dns_api.operations.change.surroundings._writes_pointer", return_value=False):
                assert site.cli.run(*arguments) == result, command
