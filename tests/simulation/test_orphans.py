"""Ownership as users see it: refused requests and orphans after a rebuild or in a move, and problems with tracking."""

from dataclasses import replace

import dns.message
import dns.zone
import pytest
from dns.rcode import Rcode

from controllers.api.group import CONFIRM_CHANGE, RECORD_SETS, REMOVE_ORPHANS, ZONE_UNITS
from controllers.runtime.recorder import EVENTS
from tests.controllers.providers.rfc2136.servers import KEY_NAME, SECRET
from tests.simulation.moving_zones import MovingZone, run_moving_site
from tests.simulation.orphans import (
    INGRESS,
    PROVIDERS,
    SETTLE_S,
    ZONE,
    findings,
    names_in,
    programmed_reasons,
    publish,
    rebuild,
    run_tracked_zone,
    wait_for_orphans,
)
from tests.simulator import primary
from tests.simulator.backends import RFC2136_PORT
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.paths import PATHS
from tests.simulator.site import (
    FOREIGN_ADDRESS,
    HOSTED,
    OTHER_TEAM,
    OUTSIDER,
    PLATFORM,
    SHOP,
    Change,
    only,
    wait_until_programmed,
)
from tests.support.name_servers import HOST

pytestmark = pytest.mark.slow


# Refused requests


@pytest.mark.parametrize(
    ("provider", "holder", "path", "rdtype"),
    [
        ("route53", PLATFORM, "recordset", "A"),
        ("cloudflare", SHOP, "ingress", "A"),
        ("rfc2136", SHOP, "recordset", "AAAA"),
    ],
)
def test_name_returns_to_its_tenant_although_squatters_were_first(
    provider: str, holder: str, path: str, rdtype: str
) -> None:
    with run_tracked_zone(provider) as (site, zone):
        cluster = site.cluster
        before = publish(site, holder, "sso")
        rebuild(site, zone)
        INGRESS.publish(site, site.change(OTHER_TEAM, "sso", rdtype))
        cluster.apply(site.public.record_set(Change(OUTSIDER, "sso", "attacker.example.net", "CNAME")))
        cluster.world.sleep(SETTLE_S)
        assert site.public.answers("sso") == only(before.value)

        after = site.change(holder, "sso")
        PATHS[path].publish(site, after)

        site.public.wait_for("sso", after.value)
        cluster.world.sleep(SETTLE_S)
        assert programmed_reasons(cluster, holder) == ["Programmed"]
        assert programmed_reasons(cluster, OTHER_TEAM, OUTSIDER) == ["ProviderConflict"] * 2
        wait_for_orphans(site)


def test_requests_for_a_foreign_record_come_to_rest_and_the_oldest_gets_the_name() -> None:
    with run_tracked_zone("route53") as (site, _):
        cluster, backend = site.cluster, site.cluster.backends["route53"]
        backend.set_addresses(site.domain, f"www.{site.domain}", FOREIGN_ADDRESS)
        requests = [site.change(each, "www") for each in (SHOP, OTHER_TEAM, OUTSIDER)]
        for each in requests:
            INGRESS.publish(site, each)
            cluster.world.sleep(SETTLE_S)

        generations = [each["metadata"]["generation"] for each in cluster.list(ZONE_UNITS)]
        cluster.world.sleep(10 * SETTLE_S)
        assert [each["metadata"]["generation"] for each in cluster.list(ZONE_UNITS)] == generations
        assert programmed_reasons(cluster, SHOP, OTHER_TEAM, OUTSIDER) == ["ProviderConflict"] * 3

        backend.set_addresses(site.domain, f"www.{site.domain}")
        cluster.world.sleep(10 * SETTLE_S)
        site.public.wait_for("www", requests[0].value)


def test_record_of_another_tenant_needs_both_a_grant_and_an_adoption() -> None:
    with run_tracked_zone("route53") as (site, zone):
        before = publish(site, SHOP, "web")
        rebuild(site, zone)
        after = site.change(OTHER_TEAM, "web")
        INGRESS.publish(site, after)
        site.cluster.world.sleep(SETTLE_S)
        assert site.public.answers("web") == only(before.value)

        site.cluster.patch(zone, {"spec": {"allowedRecordSets": site.public_zone()["spec"]["allowedRecordSets"]}})
        site.cluster.world.sleep(SETTLE_S)
        assert site.public.answers("web") == only(before.value)

        site.cluster.patch(zone, {"spec": {"takeovers": [{"name": "web", "namespace": OTHER_TEAM}]}})
        site.public.wait_for("web", after.value)


# Orphans


@pytest.mark.parametrize("provider", PROVIDERS)
def test_orphans_are_listed_and_only_their_own_confirmation_removes_them(provider: str) -> None:
    with run_tracked_zone(provider) as (site, zone):
        cluster = site.cluster
        late, old = publish(site, SHOP, "late"), publish(site, SHOP, "old")
        rebuild(site, zone)
        stale_token = wait_for_orphans(site, "late", "old")["removalToken"]
        cluster.apply(site.public.record_set(late))
        token = wait_for_orphans(site, "old")["removalToken"]
        (finding,) = findings(cluster)
        assert (finding["result"], f"old.{site.domain} A" in finding["message"]) == ("warning", True)
        assert f"old.{site.domain} A" in cluster.cli.ok("zone", "show", ZONE)

        cluster.patch(zone, {"metadata": {"annotations": {REMOVE_ORPHANS: stale_token, CONFIRM_CHANGE: token}}})
        cluster.cli.ok("zone", "confirm", ZONE, "--yes")
        declined = cluster.cli.run("zone", "confirm", ZONE, "--remove-orphans", stdin="n\n")
        cluster.world.sleep(SETTLE_S)
        assert old.value in declined.stdout
        assert site.public.answers("old") == only(old.value)

        cluster.cli.ok("zone", "confirm", ZONE, "--remove-orphans", stdin="y\n")

        assert site.public.answers("old") == only()
        assert site.public.answers("late") == only(late.value)
        assert [each["result"] for each in findings(cluster)] == ["ok"]


def test_only_an_admin_of_the_zone_removes_orphans_and_a_tenant_does_not_see_them() -> None:
    with run_tracked_zone("rfc2136") as (site, zone):
        cluster = site.cluster
        publish(site, OTHER_TEAM, "secret")
        rebuild(site, zone)
        publish(site, SHOP, "web")
        wait_for_orphans(site, "secret")

        def run_as(name: str, *arguments: str) -> str:
            environment = {**cluster.cli.environment, "KUBECONFIG": str(cluster.folder / name)}
            return replace(cluster.cli, environment=environment).run(*arguments).output

        scopes = {
            "tenant": ("admin", "-n", SHOP),
            "editor": ("edit", "--zone", ZONE),
            "admin": ("admin", "--zone", ZONE),
        }
        for name, scope in scopes.items():
            (cluster.folder / name).write_text(cluster.cli.ok("token", "create", name, "--role", *scope))
        removal = ("zone", "confirm", ZONE, "--remove-orphans", "--yes")
        for command in (("doctor",), ("zone", "list"), ("zone", "show", ZONE), ("get", "events"), removal):
            assert "secret" not in run_as("tenant", *command)
        run_as("editor", *removal)
        cluster.world.sleep(SETTLE_S)
        assert site.public.answers("secret") != only()

        run_as("admin", *removal)
        assert site.public.answers("secret") == only()


@pytest.mark.parametrize("provider", PROVIDERS)
def test_move_back_waits_until_the_records_that_were_deleted_meanwhile_are_removed(provider: str) -> None:
    with run_tracked_zone(provider) as (site, manifest):
        cluster, zone = site.cluster, MovingZone(site.public, manifest)
        kept = [publish(site, SHOP, f"kept{number}") for number in range(6)]
        old = publish(site, SHOP, "old")
        zone.start(zone.destination(HOSTED), step="Finish")
        zone.wait_for("Finished")
        cluster.delete(site.public.record_set(old))
        cluster.world.sleep(SETTLE_S)
        offered: set[str] = set()

        def is_blocked() -> bool:
            offered.update(names_in(zone.status.get("standby", {}).get("ownership", {})))
            return any(f"old.{site.domain} A" in each for each in zone.status.get("problems", ()))

        adoption = {"adoption": manifest["spec"]["adoption"]} if "adoption" in manifest["spec"] else {}
        zone.start(site.public, step="Finish", **adoption)
        cluster.world.poll_until(is_blocked, lambda: f"the orphan in {zone.status}")
        cluster.world.sleep(SETTLE_S)
        assert (zone.status["phase"], offered) == ("Publishing", {"old"})
        assert [each["result"] for each in findings(cluster)] == ["warning"]

        cluster.cli.ok("zone", "confirm", ZONE, "--remove-orphans", "--yes")

        zone.wait_for("Finished")
        assert site.public.answers("old") == only()
        assert all(site.public.answers(each.label) == only(each.value) for each in kept)


@pytest.mark.parametrize(("provider", "ending"), [("route53", "move"), ("cloudflare", "eviction")])
def test_record_that_cannot_be_disabled_does_not_hinder_the_zones_owner(provider: str, ending: str) -> None:
    with run_tracked_zone(provider, admission=False) as (site, manifest):
        cluster, zone = site.cluster, MovingZone(site.public, manifest)
        policies = {"recordDeletionPolicy": "Retain", "zoneDeletionPolicy": "Retain"}
        cluster.patch(site.public.zone_class(), {"spec": {"parameters": policies}})
        retained = publish(site, SHOP, "retained")
        cluster.patch(site.public.record_set(retained), {"spec": {"disabled": True}})
        cluster.world.sleep(SETTLE_S)
        assert "still served" in cluster.cli.fails("wait", "recordsets", "-n", SHOP, "--timeout=1s")
        assert site.public.answers("retained") == only(retained.value)

        if ending == "move":
            zone.start(zone.destination(HOSTED), step="Finish")
            zone.wait_for("Finished")
        else:
            cluster.cli.ok("zone", "evict", ZONE, SHOP, "--yes")
        cluster.world.sleep(SETTLE_S)
        items = [item for unit in cluster.list(ZONE_UNITS) for item in unit["spec"].get("recordSets", ())]
        assert "retained" not in [each["name"] for each in items]


@pytest.mark.parametrize("ending", ["Finish", "Cancel"])
def test_destination_that_retains_a_disabled_record_says_so(ending: str) -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        cluster, away = site.cluster, zone.destination("rfc2136")
        parameters = {"recordDeletionPolicy": "Retain", "ownership": {"mode": "Snapshot", "ownerID": "prod"}}
        cluster.patch(away.zone_class(), {"spec": {"parameters": parameters}})
        labels = "enabled", "deleted", "disabled"
        enabled, deleted, disabled = (site.public.record_set(publish(site, SHOP, each)) for each in labels)
        zone.start(away)
        zone.wait_for("Ready")
        preview = cluster.cli.run("record", "set", f"disabled.{site.domain}", "A", "--disable", "--dry-run", "-n", SHOP)
        assert "the other provider keeps serving" in str(preview)
        for each in (enabled, deleted, disabled):
            cluster.patch(each, {"spec": {"disabled": True}})
        cluster.world.sleep(10.0)
        assert away.answers("disabled") != only()
        assert "still served" in str(cluster.get(disabled))

        cluster.patch(enabled, {"spec": {"disabled": False}})
        wait_until_programmed(cluster, enabled)
        cluster.world.sleep(SETTLE_S)
        cluster.delete(deleted)
        cluster.world.sleep(3.0)
        assert "deleted" not in [each["spec"]["name"] for each in cluster.list(RECORD_SETS)]
        cluster.apply(deleted)  # The move would wait for a retained record that has no RecordSet.

        is_finished = ending == "Finish"
        zone.edit(step=ending, deleteRecords=True)
        zone.wait_for("Finished" if is_finished else "Cancelled")
        cluster.world.sleep(10.0)
        assert ("still served" in str(cluster.get(disabled))) == is_finished


def test_move_waits_for_a_retained_record_which_no_confirmation_removes() -> None:
    with run_tracked_zone("route53") as (site, manifest):
        cluster, zone = site.cluster, MovingZone(site.public, manifest)
        policies = {"recordDeletionPolicy": "Retain", "zoneDeletionPolicy": "Retain"}
        cluster.patch(site.public.zone_class(), {"spec": {"parameters": policies}})
        retained = publish(site, SHOP, "retained")
        cluster.delete(site.public.record_set(retained))
        cluster.world.sleep(SETTLE_S)
        zone.start(zone.destination(HOSTED), step="Finish")
        zone.wait_for("Finished")

        zone.start(site.public, step="Finish", adoption=manifest["spec"]["adoption"])
        cluster.world.sleep(SETTLE_S)
        cluster.cli.ok("zone", "confirm", ZONE, "--remove-orphans", "--yes")
        cluster.world.sleep(SETTLE_S)

        assert zone.status["phase"] == "Publishing"
        assert f"retained.{site.domain} A (retained)" in zone.status["problems"][0]
        cluster.apply(site.public.record_set(retained))
        zone.wait_for("Finished")


# Problems


def test_commands_report_a_key_that_cannot_write_ownership_records(monkeypatch: pytest.MonkeyPatch) -> None:
    apply_update = primary._apply_update

    def allow_only_apps(zone: dns.zone.Zone, update: dns.message.Message) -> Rcode:
        is_allowed = all(".apps." in str(each.name) for each in update.authority)
        return apply_update(zone, update) if is_allowed else Rcode.REFUSED

    monkeypatch.setattr(primary, "_apply_update", allow_only_apps)
    with run_cluster(Features(providers=("rfc2136",))) as cluster:
        cluster.backends["rfc2136"].prepare_zone("example.test")
        key_file = cluster.folder / "key"
        key_file.write_text(f'key "{KEY_NAME}" {{ algorithm hmac-sha256; secret "{SECRET}"; }};')
        connection = ("--provider", "rfc2136", "--primary", f"{HOST}:{RFC2136_PORT}", "--tsig-keys", str(key_file))

        cluster.cli.ok("zone", "create", "example.test", *connection)

        tracked = cluster.cli.run("zone", "set", "example.test", "--owner-id", "prod", "--yes")

        assert "WriteRefused" in tracked.stderr, tracked
        for command in (("zone", "list"), ("zone", "show", "example.test")):
            assert "WriteRefused" in cluster.cli.run(*command).output
        assert [each["result"] for each in findings(cluster)] == ["failed"]
        cluster.world.sleep(SETTLE_S)
        assert ("Warning", "WriteRefused") in {(each["type"], each["reason"]) for each in cluster.list(EVENTS)}
        assert "Degraded" in cluster.cli.ok("zone", "list")
        cluster.cli.run("record", "add", "www", "A", "192.0.2.1", "--zone", "example.test", "--timeout", "10")
        assert cluster.cli.ok("get", "zones", "-A").split()[-3:-1] == ["False", "WriteRefused"]
