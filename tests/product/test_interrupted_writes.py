"""The result of a command whose API server fails in the middle of its writes."""

import asyncio
import json
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from aiohttp import web

from dns_api.standalone.apiserver.request import ApiRequest, RequestTarget
from dns_api.standalone.apiserver.router import Router
from dns_api.standalone.store.database import Database
from dns_api.standalone.store.record import Event
from lib.base import system
from tests.dns_api.cli.command import Cli, printed_restore
from tests.product.run import Products, run_product
from tools.control_plane import binary_dir

pytestmark = [pytest.mark.slow, pytest.mark.skipif(binary_dir() is not None, reason="breaks the embedded API")]

DOMAIN = "big.test"
SIZE = 200
WRITES_BEFORE_FAULT = 70
type Fault = Callable[[], AbstractContextManager[None]]


@contextmanager
def disk_fills() -> Iterator[None]:
    """Fail every commit after some RecordSets were created or deleted. Reads still work."""
    commit, changed = Database.commit, set[object]()

    def commit_until_full(database: Database, events: Sequence[Event]) -> None:
        if len(changed) >= WRITES_BEFORE_FAULT:
            raise sqlite3.OperationalError("database or disk is full")
        commit(database, events)
        relevant = (each.record for each in events if each.previous is None or each.record.terminating)
        changed.update(each.key for each in relevant if each.key.plural == "recordsets")

    with patch.object(Database, "commit", commit_until_full):
        yield


@contextmanager
def server_vanishes() -> Iterator[None]:
    """Cut off the clients after some RecordSets were created or deleted, and before the latest writes are answered."""
    route, serve = Router._route, Router._serve
    requests, changed = list[web.BaseRequest](), set[str]()

    def disconnect() -> None:
        for each in requests:
            if each.transport is not None:
                each.transport.abort()

    async def route_until_gone(router: Router, request: web.BaseRequest) -> web.StreamResponse:
        requests.append(request)
        if len(changed) >= WRITES_BEFORE_FAULT:
            disconnect()
            raise ConnectionResetError
        return await route(router, request)

    async def count(router: Router, sent: ApiRequest, target: RequestTarget | None, *rest: Any) -> object:
        response = await serve(router, sent, target, *rest)
        is_relevant = sent.method == "DELETE" or "apply" in sent.content_type
        is_dry_run = "dryRun" in sent.query or b"dryRun" in sent.body
        if sent.user.is_client and is_relevant and not is_dry_run and "/recordsets/" in sent.path:
            changed.add(sent.path)
            if len(changed) >= WRITES_BEFORE_FAULT:
                disconnect()
        return response

    with patch.object(Router, "_route", route_until_gone), patch.object(Router, "_serve", count):
        yield


@dataclass(frozen=True)
class Site:
    cli: Cli
    zone_file: str

    def run(self, *arguments: str) -> str:
        output = self.cli.ok(*arguments)
        system.run(asyncio.sleep(20))
        return output

    def hosts(self) -> set[str]:
        items = self.cli.object("recordsets")["items"]
        return {each["spec"]["name"] for each in items if "deletionTimestamp" not in each["metadata"]}

    def fail(self, fault: Fault, *arguments: str) -> tuple[dict[str, Any], str, set[str]]:
        """Run a command into a fault. Return its result, its text, and the hosts that it has created or deleted."""
        before = self.hosts()
        with fault():
            ended = self.cli.run(*arguments, "-o", "json")
        changed = before ^ self.hosts()
        assert ended.code == 1
        assert 0 < len(changed) < SIZE
        return json.loads(ended.stdout)["result"], ended.stderr, changed


def write_zone_file(path: Path, domain: str, size: int) -> str:
    records = "".join(f"host{number} 60 A 192.0.2.{number}\n" for number in range(size))
    path.write_text(f"$ORIGIN {domain}.\n@ 60 SOA ns.example. root 1 60 60 60 60\n@ 60 NS ns.example.\n{records}")
    return str(path)


@pytest.fixture
def site(products: Products, tmp_path: Path) -> Iterator[Site]:
    """An installation with an empty zone. Unlike `own_product`, it may log errors."""
    with run_product(tmp_path) as product:
        cli = Cli({"KUBECONFIG": str(product.kubeconfig), "HOME": str(tmp_path), "XDG_STATE_HOME": str(tmp_path)})
        created = Site(cli, write_zone_file(tmp_path / "big.zone", DOMAIN, SIZE))
        created.run("zone", "create", DOMAIN)
        yield created


def hosts_in(subjects: Sequence[str]) -> set[str]:
    """Return the hosts among subjects such as `host1.big.test A` and `RecordSet default/host1-a.big.test`."""
    names = (each.rpartition("/")[2].partition(".")[0].removesuffix("-a") for each in subjects)
    return {each for each in names if each.startswith("host")}


def prepare(site: Site, command: str, folder: Path) -> Sequence[str]:
    importing = ("zone", "import", site.zone_file, "--apply", "--yes")
    if command == "import":
        return importing
    if command == "apply":
        manifests = str(folder / "records.yaml")
        site.run(*importing, "--dry-run", "--output-file", manifests)
        return "apply", "-f", manifests
    site.run(*importing)
    if command == "restore":
        return printed_restore(site.run("zone", "delete", DOMAIN, "--with-records", "--yes"))
    return {
        "undo": ("zone", "undo", DOMAIN, "--yes"),
        "zone delete": ("zone", "delete", DOMAIN, "--with-records", "--yes"),
        "delete": ("delete", "recordsets", "--all", "--yes"),
    }[command]


@pytest.mark.parametrize("fault", [disk_fills, server_vanishes])
@pytest.mark.parametrize("command", ["import", "undo", "zone delete", "restore", "apply", "delete"])
def test_result_lists_what_is_saved_or_unknown(site: Site, command: str, fault: Fault, tmp_path: Path) -> None:
    result, text, changed = site.fail(fault, *prepare(site, command, tmp_path))

    rows = [(each["after"] or each["before"])["name"] for each in result["records"]]
    # `delete` first saves its confirmation in each RecordSet.
    objects = [each["subject"] for each in result["operations"] if (command, each["verb"]) != ("delete", "save")]
    saved, unknown = hosts_in(rows or objects), hosts_in(result["unknown"])
    assert result["changed"]
    assert saved <= changed <= saved | unknown
    assert saved.isdisjoint(unknown)
    assert len(saved | unknown) < SIZE
    if fault is server_vanishes:
        assert result["status"] == "failed"
        assert unknown
        assert "a part may be saved" in text
    elif command in ("import", "undo", "zone delete"):  # These can read what is saved.
        assert (result["status"], saved, unknown) == ("failed", changed, set())
        assert f"{len(saved)} record sets" in text
        assert result["action"]


def test_import_that_fails_in_its_second_zone_lists_the_first(site: Site, tmp_path: Path) -> None:
    (folder := tmp_path / "zones").mkdir()
    for domain, size in (("a.test", 1), (DOMAIN, SIZE), ("c.test", 1)):
        write_zone_file(folder / f"{domain}.zone", domain, size)

    result, text, _ = site.fail(server_vanishes, "zone", "import", str(folder), "--apply", "--yes")

    assert "host0.a.test" in {each["after"]["name"] for each in result["records"]}
    assert "zone c.test is not imported" in text
