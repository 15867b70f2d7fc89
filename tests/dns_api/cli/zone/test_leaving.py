"""Deleting and moving a zone that was imported from a primary server."""

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import patch

import pytest

from controllers.api.group import PROVIDERS
from controllers.registry import REGISTRATIONS
from dns_api.operations.change.setting import RECORD_DELETION_POLICY, ZONE_DELETION_POLICY
from dns_api.operations.output.errors import CommandError
from lib.base import system
from lib.kube.config import connect
from tests.controllers.providers.rfc2136.servers import KEY_NAME, SECRET
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.leaving import DOMAIN, ZONE_TEXT, import_from_server
from tests.dns_api.operations.objects import parsed_zone
from tests.product.product import Up
from tests.product.run import Products
from tests.server.client import DnsClient
from tests.simulator.primary import FakePrimary
from tests.simulator.world import active_world
from tests.support.objects import new_namespace, record_set, to_yaml, zone, zone_class
from tools.polling import poll_until


@dataclass
class Site:
    up: Up
    cli: Cli
    primary: FakePrimary

    @property
    def on_server(self) -> set[tuple[str, str, int, str]]:
        return {each for each in self.primary.records(DOMAIN) if each[1] != "SOA"}

    def names(self, kind: str) -> list[str]:
        return [each["metadata"]["name"] for each in (self.cli.object(kind) or {}).get("items", ())]


@pytest.fixture
def site(products: Products, home: Path, tmp_path: Path) -> Iterator[Site]:
    world = active_world()
    assert world is not None
    primary = FakePrimary(world.network.free_port())
    text = ZONE_TEXT.replace("*.wild", "mail")  # This server does not expand wildcards.
    primary.add_zone(DOMAIN, text.format(address="127.0.0.1"))

    async def serve() -> None:
        async with primary.serving():
            await asyncio.Event().wait()

    process = world.spawn("primary", serve())
    with products.run() as up:
        cli = Cli({"KUBECONFIG": str(up.kubeconfig), "HOME": str(home)})
        import_from_server(cli, f"127.0.0.1:{primary.port}", tmp_path, text)
        yield Site(up, cli, primary)
    process.kill()


def test_deletion_policies_are_settable_where_the_provider_has_them() -> None:
    for each in REGISTRATIONS:
        manifest = each.provider_manifest()
        zone = parsed_zone(provider={"name": manifest["metadata"]["name"], "version": "v1alpha1"})
        for setting in (RECORD_DELETION_POLICY, ZONE_DELETION_POLICY):
            assert setting.applies_to(zone) == (f"'{setting.path[-1]}':" in str(manifest)), each.name


@pytest.mark.slow
@pytest.mark.parametrize("has_policy", [False, True])
def test_deletion_can_keep_the_records(site: Site, has_policy: bool) -> None:
    before = site.on_server
    if has_policy:
        site.cli.ok("zone", "set", DOMAIN, "--record-deletion-policy", "Retain", "--yes")
    result = site.cli.run("zone", "delete", DOMAIN, "--yes", *([] if has_policy else ["--keep-records"]))
    assert result.code == 0, result
    assert f"will stay at the server 127.0.0.1:{site.primary.port}" in result.stdout
    assert (site.on_server, site.names("zones"), site.names("recordsets")) == (before, [], [])


@pytest.mark.slow
def test_undeletion_keeps_the_history_and_deletion_keeps_the_name_server(site: Site) -> None:
    site.cli.ok("record", "add", f"later.{DOMAIN}", "A", "192.0.2.7")
    history = site.cli.ok("zone", "history", DOMAIN)
    site.cli.run("delete", f"zone/{DOMAIN}", "--no-wait")
    site.cli.ok("zone", "undelete", DOMAIN)
    site.cli.ok("wait", f"zone/{DOMAIN}")
    assert site.cli.ok("zone", "history", DOMAIN) == history

    assert (
        f"erased from the server 127.0.0.1:{site.primary.port}"
        in site.cli.run("zone", "delete", DOMAIN, stdin="n\n").stdout
    )
    site.cli.ok("zone", "delete", DOMAIN, "--with-records")
    assert {each[:2] for each in site.on_server} == {(DOMAIN, "NS"), (f"ns1.{DOMAIN}", "A")}


def move(site: Site, *options: str) -> str:
    return site.cli.ok("zone", "move", DOMAIN, *options, "--yes")


def finish_quietly(site: Site) -> None:
    result = site.cli.run("zone", "move", DOMAIN, "--finish", "--yes")
    assert (result.code, "using the view" in result.stderr) == (0, False), result
    assert "is finished" in result.stdout


def served(site: Site, name: str = "www") -> list[str]:
    return [str(each) for rrset in site.up.dns.query(f"{name}.{DOMAIN}", "A").answer for each in rrset]


@pytest.mark.slow
def test_move_there_and_back_replaces_outdated_records(site: Site, tmp_path: Path) -> None:
    before = site.on_server
    assert f"ns2.{DOMAIN}." in move(site, "--provider", "hosted")
    assert "is ready" in move(site)
    site.cli.ok("record", "add", f"during.{DOMAIN}", "A", "192.0.2.4")
    assert (f"during.{DOMAIN}", "A") in {each[:2] for each in site.on_server}
    site.cli.ok("record", "delete", f"during.{DOMAIN}", "A")
    finish_quietly(site)
    assert (site.on_server, served(site), site.names("zones")) == (before, ["192.0.2.1"], [DOMAIN])

    site.cli.ok("record", "set", f"www.{DOMAIN}", "A", "192.0.2.9")
    site.cli.ok("record", "set", DOMAIN, "MX", "--disable")
    (key := tmp_path / "key").write_text(f'key "{KEY_NAME}" {{ algorithm hmac-sha256; secret "{SECRET}"; }};')
    server = ("--provider", "rfc2136", "--primary", f"127.0.0.1:{site.primary.port}", "--tsig-keys", str(key))
    assert "is ready" in move(site, *server)
    move(site, "--cancel")
    assert f"has {DOMAIN} MX; delete them there" in move(site, "--zone-class", "bind")
    finish_quietly(site)
    assert (f"www.{DOMAIN}", "A", 5, "192.0.2.9") in site.on_server
    assert (served(site), site.names("zones"), site.names("zoneclasses")) == ([], [DOMAIN], ["bind"])
    assert len(site.names("recordsets")) == 5
    assert "Disabled" in site.cli.ok("record", "list")


@pytest.mark.slow
def test_move_does_not_finish_while_the_places_differ_and_can_be_cancelled(site: Site) -> None:
    objects = [site.names(each) for each in ("zones", "zoneclasses", "recordsets")]
    move(site, "--provider", "hosted")
    site.primary.set_records(DOMAIN, f"manual.{DOMAIN}", "A", 5, "192.0.2.5")
    assert f"has manual.{DOMAIN} A; import" in site.cli.fails("zone", "move", DOMAIN, "--finish", "--yes")
    result = site.cli.run("zone", "move", DOMAIN)
    assert (result.code, "manual" in result.stdout, "registrar" in result.stdout) == (1, True, False)

    before = site.on_server
    move(site, "--cancel")
    assert [site.names(each) for each in ("zones", "zoneclasses", "recordsets")] == objects
    assert (served(site), site.on_server) == ([], before)


@pytest.mark.slow
@pytest.mark.parametrize("erase", [False, True])
def test_move_resumes_after_a_kill(site: Site, erase: bool) -> None:
    before = site.on_server
    destination = ("--name-server", f"ns7.{DOMAIN}=192.0.2.53")
    with patch("dns_api.operations.move.steps.DeclareMove.write", side_effect=CommandError("killed")):
        assert "killed" in site.cli.fails("zone", "move", DOMAIN, *destination, "--yes")
    move(site, *destination, "--no-wait")
    move(site, *destination)
    assert site.names("zoneclasses") == ["bind", f"{DOMAIN}-hosted"]
    finish = ["--finish", "--delete-records"] if erase else ["--finish"]
    move(site, *finish, "--no-wait")
    site.up.kill()
    site.up.start()
    move(site, *finish)
    assert "cannot be cancelled" in site.cli.fails("zone", "move", DOMAIN, "--cancel", "--yes")
    site.cli.ok("record", "add", f"www.{DOMAIN}", "A", "192.0.2.3")
    assert (sorted(served(site)), len(site.names("recordsets"))) == (["192.0.2.1", "192.0.2.3"], 5)
    assert site.on_server == {each for each in before if not erase or each[1] == "NS" or each[0].startswith("ns1.")}


@pytest.mark.slow
def test_hosted_zone_changes_its_class_in_place(cli: Cli, domain: str, up: Up) -> None:
    cli.ok("zone", "create", domain)
    cli.ok("record", "add", f"www.{domain}", "A", "192.0.2.1")
    assert "same servers" in cli.ok("zone", "move", domain, "--name-server", "ns.example.net", "--yes")
    cli.ok("zone", "move", domain, "--finish", "--yes")
    assert str(up.dns.query(domain, "NS").answer[0][0]) == "ns.example.net."
    assert up.dns.query(f"www.{domain}", "A").answer


@pytest.mark.slow
def test_records_cannot_be_kept_unless_the_provider_declares_it(site: Site) -> None:
    provider = site.cli.object("provider/rfc2136.dns.appthrust.io")
    del provider["spec"]["versions"][0]["zoneUnit"]["keepRecords"]
    patch_provider = {"spec": provider["spec"]}

    async def withdraw() -> None:
        async with connect(site.up.kubeconfig) as client:
            await client.patch_merge(PROVIDERS, patch_provider, name=provider["metadata"]["name"])

    system.run(withdraw())
    assert "zoneUnit.keepRecords" in site.cli.fails("zone", "delete", DOMAIN, "--keep-records", "--yes")
    assert "cannot keep" in site.cli.fails("zone", "move", DOMAIN, "--provider", "hosted", "--yes")
    move(site, "--provider", "hosted", "--delete-records")
    assert "zoneUnit.keepRecords" in site.cli.fails("zone", "move", DOMAIN, "--finish", "--yes")


@pytest.mark.slow
def test_move_to_a_server_group_takes_sources_and_tenants_along(products: Products, home: Path) -> None:
    world = active_world()
    assert world is not None
    inside = DnsClient("127.0.0.2", world.network.free_port())
    with products.run("--server-group", f"lan={inside.host}:{inside.port}") as up:
        cli = Cli({"KUBECONFIG": str(up.kubeconfig), "HOME": str(home)})
        granting = zone(DOMAIN)
        rule = {"name": {"pattern": "cart"}, "types": ["A"]}
        selector = {"matchLabels": {"kubernetes.io/metadata.name": "shop"}}
        granting["spec"]["allowedRecordSets"] = [{"namespaces": {"selector": selector}, "records": [rule]}]
        cart = record_set("cart", namespace="shop")
        cart["spec"]["zoneRef"]["namespace"] = "default"
        disabled = [record_set(f"off{n}", f"192.0.2.{n}", owner="off") for n in (1, 2)]
        for each in disabled:
            each["spec"]["disabled"] = True
        metadata = {"name": "app", "annotations": {"external-dns.alpha.kubernetes.io/target": "192.0.2.8"}}
        spec = {"rules": [{"host": f"app.{DOMAIN}"}]}
        ingress = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}
        shop = new_namespace("shop")
        cli.ok("apply", "-f", "-", stdin=to_yaml(shop, zone_class(), granting, cart, *disabled, ingress))
        poll_until(lambda: bool(up.dns.query(f"app.{DOMAIN}", "A").answer), "the source's record")
        cli.ok("key", "create", "dhcp", "--zone", DOMAIN, "--name", "pc")

        records = cli.ok("get", "recordsets", "-A", "-o", "name")
        cli.ok("zone", "move", DOMAIN, "--server-group", "lan", "--yes")
        cli.ok("zone", "move", DOMAIN, "--finish", "--yes")
        assert all(inside.query(f"{name}.{DOMAIN}", "A").answer for name in ("app", "cart"))
        assert not up.dns.query(f"cart.{DOMAIN}", "A").answer
        assert cli.ok("get", "recordsets", "-A", "-o", "name") == records


@pytest.mark.slow
def test_rules_of_a_catalog_are_shown_and_not_lost_silently(products: Products, home: Path) -> None:
    with products.run() as up:
        cli = Cli({"KUBECONFIG": str(up.kubeconfig), "HOME": str(home)})
        cli.ok("zone", "create", "early.test")
        cli.ok("zone", "create", "catalog.invalid", "--catalog")
        cli.ok("zone", "create", "late.test")
        cli.ok("zone", "set", "catalog.invalid", "--allow-transfer", "192.0.2.9", "--yes")
        for member in ("early.test", "late.test"):
            assert f"{member}." in cli.ok("record", "list", "catalog.invalid")
            assert "192.0.2.9 (from a catalog)" in cli.ok("zone", "show", member)
            cli.ok("zone", "set", member, "--negative-ttl", "60", "--yes")
        prompt = cli.fails("zone", "delete", "catalog.invalid", stdin="n\n")
        assert ("lose its transfer rules" in prompt, "(invalid)" in prompt) == (True, False)
