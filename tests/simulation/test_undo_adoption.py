"""Undoing an import that has adopted a zone's records leaves them at the provider as they were."""

import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from unittest.mock import patch

import pytest

from controllers.api.group import KEEP_RECORDS, RECORD_SETS, ZONES
from controllers.api.zone_history import ZONE_HISTORIES, ZoneHistorySpec
from dns_api.operations.history.release import ReleaseRecords
from dns_api.operations.output.errors import CommandError
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.site import PLATFORM, SHOP, Change, Site, View, create_namespaces

pytestmark = pytest.mark.slow

DOMAIN = "production.test"
ADDRESSES = {"www": "192.0.2.1", "mail": "192.0.2.2", "api": "192.0.2.3"}


@dataclass
class Production:
    """A zone that exists at the provider, with records that someone has made by hand."""

    view: View

    @property
    def backend(self):
        return self.view.cluster.backends[self.view.provider]

    def run(self, *arguments, stdin=None):
        cli = self.view.cluster.cli
        if self.view.provider == "cloudflare":
            credentials = {"CLOUDFLARE_API_TOKEN": TOKEN, "CLOUDFLARE_BASE_URL": self.backend._api.url}
            cli = replace(cli, environment={**cli.environment, **credentials})
        with patch("dns_api.cli.zone.apply.verify_import", return_value=None):
            return cli.ok(*arguments, "-n", PLATFORM, stdin=stdin)

    def import_in_place(self):
        self.run(
            "zone", "import", f"--{self.view.provider}", DOMAIN, "--zone-class", self.view.name, "--apply", "--yes"
        )
        assert self.managed() == set(ADDRESSES)

    def records(self, *labels):
        self.view.cluster.world.sleep(120)
        return {each: self.backend.lookup(DOMAIN, f"{each}.{DOMAIN}", "A") for each in (*ADDRESSES, *labels)}

    def managed(self):
        return {each["spec"]["name"] for each in self.view.cluster.list(RECORD_SETS)}

    def summaries(self):
        return [each["summary"] for each in json.loads(self.run("zone", "history", DOMAIN, "-o", "json"))["revisions"]]


@pytest.fixture
def zone(request) -> Iterator[Production]:
    provider, _, tracked = request.param.partition("-")
    with run_cluster(Features(providers={provider})) as cluster:
        create_namespaces(cluster)
        view, backend = View(cluster, "production", DOMAIN, provider), cluster.backends[provider]
        (backend.create_zone if provider in ("route53", "cloudflare") else backend.prepare_zone)(DOMAIN)
        for label, address in ADDRESSES.items():
            backend.set_addresses(DOMAIN, f"{label}.{DOMAIN}", address)
        zone_class = view.zone_class()
        zone_class["spec"].setdefault("parameters", {})
        if tracked:
            zone_class["spec"]["parameters"]["ownership"] = {"mode": "Snapshot", "ownerID": "prod"}
        cluster.apply(zone_class)
        cluster.world.sleep(10)
        yield Production(view)


CLOUDS = ["route53", "route53-tracked", "cloudflare", "cloudflare-tracked"]


@pytest.mark.parametrize("command", [("undo",), ("rollback", "--to", "0")], ids=["undo", "rollback"])
@pytest.mark.parametrize("zone", CLOUDS, indirect=True)
def test_adopted_records_are_released_and_can_be_adopted_again(zone, command):
    before = zone.records()
    zone.import_in_place()
    assert "Releases 3 adopted record sets" in zone.run("zone", command[0], DOMAIN, *command[1:], "--yes")
    assert (zone.records(), zone.managed()) == (before, set())
    (status,) = (each["status"] for each in zone.view.cluster.list(ZONES))
    assert status.get("ownership", {}).get("orphans", []) == []
    assert zone.summaries() == ["Created 3 record sets", "Released 3 record sets"]

    zone.run("zone", "undo", DOMAIN, "--yes")
    assert (zone.records(), zone.managed()) == (before, set(ADDRESSES))
    zone.run("record", "delete", f"www.{DOMAIN}", "A")
    assert zone.records() == before | {"www": set()}


@pytest.mark.parametrize("zone", ["route53", "cloudflare-tracked"], indirect=True)
def test_later_edits_of_adopted_records_are_taken_back_before_the_release(zone):
    before = zone.records("new")
    zone.import_in_place()
    zone.run("record", "set", f"www.{DOMAIN}", "A", "192.0.2.9")
    zone.run("record", "delete", f"mail.{DOMAIN}", "A")
    zone.run("record", "add", f"new.{DOMAIN}", "A", "192.0.2.8")
    zone.run("zone", "rollback", DOMAIN, "--to", "0", "--yes")
    assert (zone.records("new"), zone.managed()) == (before, set())


@pytest.mark.parametrize("zone", ["cloudflare"], indirect=True)
def test_later_edit_of_an_adopted_record_outlasts_an_undo_but_not_a_rollback(zone):
    before = zone.records()
    zone.import_in_place()
    zone.run("record", "set", f"www.{DOMAIN}", "A", "--proxied", "--yes")
    edited = zone.records()
    assert edited != before
    result = zone.view.cluster.cli.run("zone", "undo", DOMAIN, "--revision", "1", "--yes", "-n", PLATFORM)
    assert (result.code, "edited since its records were adopted" in result.stderr) == (3, True)
    assert (zone.records(), zone.managed()) == (edited, {"www"})
    zone.run("zone", "rollback", DOMAIN, "--to", "0", "--yes")
    assert (zone.records(), zone.managed()) == (before, set())


@pytest.mark.parametrize("command", [("undo", "--revision", "1"), ("rollback", "--to", "0")], ids=["undo", "rollback"])
@pytest.mark.parametrize("zone", ["cloudflare"], indirect=True)
def test_record_of_unknown_origin_is_released_and_named(zone, command):
    cluster, before = zone.view.cluster, zone.records()
    zone.import_in_place()
    cluster.world.sleep(10)
    cluster.remove_managers()
    (stored,) = cluster.list(ZONE_HISTORIES)
    spec = ZoneHistorySpec.model_validate(stored["spec"])
    # Version 0.2.0 stored neither the action nor whether a RecordSet adopts.
    older = [
        each.model_copy(
            update={
                "action": None,
                "changes": tuple(change.model_copy(update={"adopts": None, "after": None}) for change in each.changes),
            }
        )
        for each in spec.decode()
    ]
    cluster.patch(stored, {"spec": {"log": ZoneHistorySpec().extend(older, spec.checksum).log}})
    cluster.restore_managers()
    for option in ("--disable", "--enable"):
        zone.run("record", "set", f"mail.{DOMAIN}", "A", option)
    result = cluster.cli.run("zone", command[0], DOMAIN, *command[1:], "--yes", "-n", PLATFORM)
    assert (result.code, f"mail.{DOMAIN} A stays at the provider" in result.stderr) == (3, True), result
    assert (zone.records(), zone.managed()) == (before, set())


@pytest.mark.parametrize("zone", ["route53"], indirect=True)
def test_released_record_that_returns_disabled_is_reported_as_still_served(zone):
    zone.import_in_place()
    zone.run("record", "set", f"www.{DOMAIN}", "A", "--disable")
    zone.run("zone", "rollback", DOMAIN, "--to", "0", "--yes")
    result = zone.view.cluster.cli.run("zone", "undo", DOMAIN, "--yes", "-n", PLATFORM)
    assert (result.code, "still serves its released records" in result.stderr) == (3, True)
    zone.import_in_place()
    zone.run("record", "set", f"www.{DOMAIN}", "A", "--disable")
    assert zone.records()["www"] == set()


@pytest.mark.parametrize(
    "command",
    [("undo",), ("rollback", "--to", "2"), ("rollback", "--to", "1")],
    ids=" ".join,
)
@pytest.mark.parametrize("last_try", ["192.0.2.9", "192.0.2.50"], ids=["other value", "same value"])
@pytest.mark.parametrize("zone", ["route53", "cloudflare-tracked"], indirect=True)
def test_value_that_the_provider_has_refused_does_not_overwrite_the_adopted_record(zone, last_try, command):
    zone.import_in_place()
    zone.backend.set_addresses(DOMAIN, f"shop.{DOMAIN}", "192.0.2.50")
    before = zone.records("shop")
    for value in ("192.0.2.8", last_try):
        zone.run("record", "set", f"shop.{DOMAIN}", "A", value, "--ttl", "60", "--no-wait")
        assert zone.records("shop") == before
    zone.run("zone", "import", f"--{zone.view.provider}", DOMAIN, "--apply", "--yes")
    assert (zone.records("shop"), zone.summaries()[-1]) == (before, "Adopted shop A")
    assert zone.view.cluster.cli.run("zone", "undo", DOMAIN, "--revision", "2", "--yes", "-n", PLATFORM).code == 3
    zone.run("zone", command[0], DOMAIN, *command[1:], "--yes")
    assert (zone.records("shop"), zone.managed()) == (before, set(ADDRESSES))


@pytest.mark.parametrize("zone", ["rfc2136", "webhook"], indirect=True)
def test_records_that_an_adopting_import_created_or_changed_do_not_stay(zone):
    before = zone.records("new")
    zone.view.cluster.apply(zone.view.zone())
    manifests = []
    for label, addresses in {"www": ["192.0.2.1"], "mail": ["192.0.2.2", "192.0.2.22"], "new": ["192.0.2.8"]}.items():
        manifest = zone.view.record_set(Change(PLATFORM, label, ""))
        manifest["spec"] |= {"a": {"addresses": addresses}, "adoption": {"enabled": True, "match": "Targets"}}
        manifests.append(json.dumps(manifest))
    zone.run("apply", "-f", "-", stdin="\n---\n".join(manifests))
    assert len(zone.records()["mail"]) == 2
    zone.run("zone", "undo", DOMAIN, "--yes")
    assert (zone.records("new"), zone.managed()) == (before, set())


@pytest.mark.parametrize("zone", ["route53", "cloudflare"], indirect=True)
def test_interrupted_release_does_not_turn_a_later_deletion_into_a_release(zone):
    zone.import_in_place()
    before, acknowledge = zone.records(), ReleaseRecords._wait_for_acknowledgement

    async def interrupt(*arguments):
        await acknowledge(*arguments)
        raise CommandError("interrupted")

    with patch.object(ReleaseRecords, "_wait_for_acknowledgement", interrupt):
        zone.view.cluster.cli.fails("zone", "undo", DOMAIN, "--yes", "-n", PLATFORM)
    (www,) = (each for each in zone.view.cluster.list(RECORD_SETS) if each["spec"]["name"] == "www")
    assert KEEP_RECORDS in www["metadata"]["annotations"]
    zone.view.cluster.delete(www)
    after = zone.records()
    assert not after.pop("www")
    assert (after, zone.managed()) == ({name: before[name] for name in ("mail", "api")}, {"mail", "api"})


def test_tenant_without_the_right_to_adopt_cannot_leave_records_behind():
    with run_cluster(Features(providers={"route53"})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "shared", "route53")
        site.create()
        cluster.patch(site.public.zone(), {"spec": {"allowedRecordSets": [{"namespaces": {"from": "All"}}]}})
        for author, is_kept in ((SHOP, False), (PLATFORM, True)):
            change = site.change(author, author)
            manifest = site.public.record_set(change)
            cluster.apply(manifest)
            site.public.wait_for(author, change.value)
            cluster.patch(
                manifest, {"metadata": {"annotations": {KEEP_RECORDS: cluster.get(manifest)["metadata"]["uid"]}}}
            )
            cluster.delete(manifest)
            cluster.world.sleep(120)
            assert (cluster.get(manifest), site.public.answers(author) == {frozenset({change.value})}) == (
                None,
                is_kept,
            )
