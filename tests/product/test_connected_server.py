"""Connecting an existing primary server from the command line, without manifests."""

import asyncio
import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY_NAME, SECRET
from tests.dns_api.cli.command import Cli, printed_restore
from tests.product.run import Products
from tests.simulator.primary import FakePrimary
from tests.simulator.world import active_world
from tests.support.name_servers import HOST

pytestmark = pytest.mark.slow

DOMAIN = "private.test"
GENERATED = ("zones", "zoneclasses", "rfc2136identities", "secrets")


@dataclass(frozen=True)
class Site:
    cli: Cli
    primary: FakePrimary
    key_file: str

    @property
    def address(self) -> str:
        return f"{HOST}:{self.primary.port}"

    def connect(self, domain: str, address: str = "") -> list[str]:
        server = ["--primary", address or self.address, "--tsig-keys", self.key_file]
        return ["zone", "create", domain, "--provider", "rfc2136", *server]

    def objects(self) -> dict[str, int]:
        """Count the objects of each kind."""
        return {kind: len(json.loads(self.cli.ok("get", kind, "-o", "json"))["items"]) for kind in GENERATED}


@pytest.fixture
def site(products: Products, tmp_path: Path) -> Iterator[Site]:
    world = active_world()
    assert world is not None
    primary = FakePrimary(world.network.free_port())
    primary.add_zone(DOMAIN)
    (tmp_path / "key").write_text(f"{ALGORITHM}:{KEY_NAME}:{SECRET}\n")

    async def serve() -> None:
        async with primary.serving():
            await asyncio.Event().wait()

    process = world.spawn("primary", serve())
    with products.run("--rfc2136") as up:
        yield Site(Cli({"KUBECONFIG": str(up.kubeconfig), "HOME": str(tmp_path)}), primary, str(tmp_path / "key"))
    process.kill()


def test_zone_is_connected_edited_and_deleted_without_leftovers(site: Site) -> None:
    cli, nothing = site.cli, dict.fromkeys(GENERATED, 0)
    assert "needs a TSIG key" in cli.fails(*site.connect(DOMAIN)[:-2])
    assert "omit --server-group" in cli.fails(*site.connect(DOMAIN), "--server-group", "lan")
    refusal = cli.fails(*site.connect("absent.test"))
    assert "has no zone absent.test. Create" in refusal
    assert "default/" not in refusal
    assert "was rejected" in cli.fails(*site.connect(DOMAIN, f"{HOST}:9"))
    cli.ok(*site.connect(DOMAIN), "--dry-run")
    assert site.objects() == nothing

    cli.ok(*site.connect(DOMAIN))
    cli.ok("record", "add", f"www.{DOMAIN}", "A", "192.0.2.1")
    assert (f"www.{DOMAIN}", "A", 300, "192.0.2.1") in site.primary.records(DOMAIN)

    cli.ok("zone", "set", DOMAIN, "--primary", f"{HOST}:9")
    assert cli.object("rfc2136identity", DOMAIN)["spec"]["server"] == f"{HOST}:9"
    cli.ok("zone", "set", DOMAIN, "--primary", site.address, "--tsig-keys", site.key_file)
    cli.ok("record", "add", f"www.{DOMAIN}", "A", "192.0.2.2")

    cli.ok("verify", DOMAIN)
    site.primary.add_zone("other.test")
    assert "allowedZones" in cli.fails("zone", "create", "other.test", "--zone-class", DOMAIN)
    deletion = cli.ok("zone", "delete", DOMAIN, "--yes")
    assert "contains the TSIG key" in deletion
    restore = printed_restore(deletion)
    assert site.objects() == nothing
    cli.ok(*restore)
    cli.ok("wait", "recordsets")
    cli.ok("verify", DOMAIN)


def test_connected_zone_does_not_list_its_names(site: Site) -> None:
    before = {each[0] for each in site.primary.records(DOMAIN)}
    assert "must adopt the records" in site.cli.ok(*site.connect(DOMAIN), "--dry-run")
    site.cli.ok(*site.connect(DOMAIN))
    site.cli.ok("record", "add", f"unlisted.{DOMAIN}", "A", "192.0.2.1")
    assert {each[0] for each in site.primary.records(DOMAIN)} - before == {f"unlisted.{DOMAIN}"}


def test_tracked_zone_that_is_connected_again_gets_its_records_back(site: Site) -> None:
    cli, name = site.cli, f"www.{DOMAIN}"
    cli.ok(*site.connect(DOMAIN))
    cli.ok("zone", "set", DOMAIN, "--owner-id", "blue", "--yes")
    cli.ok("record", "add", name, "A", "192.0.2.1")
    cli.ok("zone", "delete", DOMAIN, "--keep-records", "--yes")

    cli.ok(*site.connect(DOMAIN))
    cli.ok("zone", "set", DOMAIN, "--owner-id", "blue", "--yes")
    cli.ok("record", "add", name, "A", "192.0.2.2")
    assert [each[3] for each in site.primary.records(DOMAIN) if each[0] == name] == ["192.0.2.2"]

    cli.ok("zone", "set", DOMAIN, "--owner-id", "off", "--yes")
    assert "ownership" not in cli.object("zoneclass", DOMAIN)["spec"]["parameters"]
    assert "'a,b' is not valid" in cli.fails("zone", "set", DOMAIN, "--owner-id", "a,b", "--yes")


def test_installations_that_share_a_key_keep_their_own_records(site: Site, products: Products, tmp_path: Path) -> None:
    name = f"www.{DOMAIN}"
    site.cli.ok(*site.connect(DOMAIN))
    site.cli.ok("record", "add", name, "A", "192.0.2.1")

    with products.run("--rfc2136") as up:
        other = Cli({"KUBECONFIG": str(up.kubeconfig), "HOME": str(tmp_path)})
        other.ok(*site.connect(DOMAIN))
        other.run("record", "add", name, "A", "192.0.2.2")
        other.ok("zone", "delete", DOMAIN, "--yes")
    assert [each[3] for each in site.primary.records(DOMAIN) if each[0] == name] == ["192.0.2.1"]
