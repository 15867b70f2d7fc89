"""What sources, views, reverse zones, parents, history and withdrawals make of a move."""

from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Final

import pytest

from controllers.api.group import HOSTED_ZONES, RECORD_SETS, ZONE_CLASSES
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.api.zone_history import ZONE_HISTORIES
from dns_api.standalone.tokens import SHARED_ZONES_EXTRA, Binding, Role, Token
from dns_api.standalone.up.prune import Pruner
from lib.kube.client import Client
from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef
from server.credential import digest_entry
from tests.product.harness import condition, is_programmed
from tests.simulation.moving_zones import MovingZone, publish, run_moving_site
from tests.simulator import faults
from tests.simulator.cluster import INTERNAL_GROUP, Features, run_cluster
from tests.simulator.paths import PATHS
from tests.simulator.site import (
    ANCHOR,
    HOSTED,
    PLATFORM,
    SHOP,
    Site,
    View,
    create_namespaces,
    manifest,
    only,
    wait_until_programmed,
)

BALANCER: Final = "my-lb-123.eu-central-1.elb.amazonaws.com"
pytestmark = pytest.mark.slow


def add_endpoint(site: Site, labels: str, **options: object) -> None:
    hostnames = [f"{each}.{site.domain}".removeprefix("@.") for each in labels]
    overrides = [{"hostname": each, "options": options} for each in hostnames]
    spec = {"hostnames": hostnames, "targets": [{"type": "Hostname", "value": BALANCER}], "overrides": overrides}
    site.cluster.apply(manifest("EndpointRecordSet", PLATFORM, "web", spec, "endpoint.dns.appthrust.io/v1alpha1"))


def generated_forms(site: Site) -> set[tuple[str, int | None]]:
    """Return the types and TTLs of the generated RecordSets, once they have settled."""
    site.cluster.world.sleep(60.0)
    generated = [each for each in site.cluster.list(RECORD_SETS) if each["spec"]["name"] != ANCHOR]
    assert [each["status"] for each in generated if not is_programmed(each)] == []
    return {(each["spec"]["type"], each["spec"].get("ttl")) for each in generated}


@pytest.mark.parametrize(
    ("provider", "shared", "native"),
    [("route53", {("CNAME", 30)}, {("A", None), ("AAAA", None)}), ("cloudflare", {("CNAME", 60)}, {("CNAME", 60)})],
)
def test_a_source_has_a_form_for_both_places_and_passes_the_guard(
    provider: str, shared: object, native: object
) -> None:
    with run_moving_site(HOSTED, provider) as (site, zone):
        away = zone.destination(provider)
        for view in (site.public, away):
            site.cluster.patch(view.zone_class(), {"spec": {"changeGuard": {"maxPercent": 20, "minRecords": 2}}})
        add_endpoint(site, "abc", ttl=30)
        hosted = generated_forms(site)

        for destination, final in [(away, native), (site.public, hosted)]:
            preview = site.cluster.cli.run(
                "zone", "move", site.domain, "--zone-class", f"{PLATFORM}/{destination.name}", "--dry-run"
            )
            assert preview.code == 0, preview.stderr
            zone.start(destination)
            zone.wait_for("Ready")
            assert site.public.answers("a", "CNAME") == only(f"{BALANCER}.")
            assert generated_forms(site) == shared
            zone.edit(step="Finish")
            zone.wait_for("Finished")
            assert generated_forms(site) == final


def test_a_move_does_not_take_a_source_out_from_behind_its_proxy() -> None:
    with run_moving_site("cloudflare") as (site, zone):
        add_endpoint(site, "a", proxied=True)
        before = generated_forms(site)
        zone.start(zone.destination(HOSTED))
        assert generated_forms(site) == before
        assert zone.status["phase"] == "Refused"
        assert "in its source" in zone.status["problems"][0]


def test_a_move_does_not_take_a_name_out_from_behind_a_proxy_that_it_has_kept() -> None:
    with run_moving_site("cloudflare") as (site, zone):
        for options in ({"proxied": True}, {}):
            add_endpoint(site, "a", **options)
            generated_forms(site)
        zone.start(zone.destination(HOSTED))
        generated_forms(site)
        assert zone.status["phase"] == "Refused"
        assert "would publish its origin" in zone.status["problems"][0]

        add_endpoint(site, "a", proxied=False)
        zone.wait_for("Ready")


def add_reverse_zone(site: Site) -> MovingZone:
    view = View(site.cluster, "reverse", "2.0.192.in-addr.arpa")
    site.cluster.apply(view.zone_class(), view.zone(reverse={}))
    view.wait_for("1", f"{ANCHOR}.{site.domain}.", rdtype="PTR")
    return MovingZone(view, view.zone(reverse={}))


def test_pointers_stay_when_both_zones_move_and_their_old_classes_are_deleted() -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, forward):
        reverse = add_reverse_zone(site)
        for zone in (forward, reverse):
            away = zone.destination("rfc2136", f"next-{zone.view.name}")
            zone.start(away, step="Finish")
            zone.wait_for("Finished")
            site.cluster.delete(zone.view.zone_class())
        site.cluster.world.sleep(20.0)
        away.wait_for("1", f"{ANCHOR}.{site.domain}.", rdtype="PTR")


def test_another_server_group_is_refused_until_the_owner_decides_about_pointers_and_the_delegation() -> None:
    with run_moving_site(HOSTED) as (site, _):
        cluster, reverse = site.cluster, add_reverse_zone(site)
        view = View(cluster, "lab", f"lab.{site.domain}")
        inside = replace(view, name="inside", group=INTERNAL_GROUP)
        child = MovingZone(view, view.zone(delegation={"ttl": 5}))
        cluster.apply(view.zone_class(), inside.zone_class(), child.manifest)
        wait_until_programmed(cluster, child.manifest)

        refused = cluster.cli.run("zone", "move", f"{PLATFORM}/lab", "--zone-class", f"{PLATFORM}/inside", "--dry-run")
        assert "spec.reverse.zones" in refused.stderr
        child.start(inside)
        child.wait_for("Refused")
        delegation, pointers = child.status["problems"]
        assert "spec.delegation.serverGroup" in delegation
        assert "spec.reverse.zones" in pointers

        cluster.patch(reverse.manifest, {"spec": {"reverse": {"zones": [site.public.name]}}})
        child.manifest["spec"]["delegation"]["serverGroup"] = ""
        child.edit(step="Finish")
        child.wait_for("Finished")


def test_a_move_is_only_an_edit_of_settings_and_suspends_the_verification_of_withdrawals() -> None:
    with run_moving_site("external") as (site, zone):
        cluster = site.cluster
        for _ in range(2):
            PATHS["service"].publish(site, site.change(SHOP, "www"))
            cluster.world.sleep(10.0)

        def is_verified() -> bool:
            (withdrawal,) = cluster.list(RECORD_WITHDRAWALS)
            return (condition(withdrawal, "Ready") or {}).get("status") == "True"

        def revision() -> int:
            cluster.world.sleep(10.0)
            return int(cluster.list(ZONE_HISTORIES)[0]["spec"]["revision"])

        before, away = revision(), zone.destination(HOSTED)
        cluster.patch(away.zone_class(), {"spec": {"parameters": {"unknownTTL": 10}}})
        zone.start(away, step="Finish")
        zone.wait_for("Finished")
        cluster.world.poll_until(is_verified, lambda: str(cluster.list(RECORD_WITHDRAWALS)))
        assert revision() == before + 1
        assert "Changed the settings" in cluster.cli.ok("zone", "history", "--since", "1h")
        publish(site, SHOP, "shop")
        assert revision() == before + 2

        assert is_verified()
        zone.start(site.public)
        cluster.world.sleep(5.0)
        assert not is_verified()


def test_a_token_finds_its_zone_and_class_after_a_move() -> None:
    with run_moving_site("rfc2136") as (site, zone):
        cluster = site.cluster
        zone.start(zone.destination(HOSTED), step="Finish")
        zone.wait_for("Finished")

        def client_of(namespace: str) -> Client:
            text, binding = f"dns-api.{namespace}.secret", Binding(Role.EDIT, namespace, ObjectKey.parse(zone.manifest))
            cluster.apply(Token(namespace, binding, digest_entry(text)).to_secret())
            return cluster.client.for_user(token=text)

        async def read(owner: Client, tenant: Client) -> None:
            async with owner, tenant:
                await owner.get(ZONE_CLASSES, namespace=PLATFORM, name="next")
                await owner.get(HOSTED_ZONES, namespace=PLATFORM, name="example.place-1")
                ref = ResourceRef(
                    "authentication.k8s.io", "v1", "selfsubjectreviews", "SelfSubjectReview", namespaced=False
                )
                review = await tenant.create(ref, {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": {}})
                (shared,) = review["status"]["userInfo"]["extra"][SHARED_ZONES_EXTRA]
                assert HOSTED in shared

        cluster.user.run(read(client_of(PLATFORM), client_of(SHOP)))


def test_only_the_classes_that_a_zone_has_left_are_pruned(tmp_path: Path) -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        cluster = site.cluster
        zone.start(zone.destination("rfc2136"))
        pruner = Pruner(cluster.client, tmp_path / "inventory", enabled=True)
        for each in cluster.list(ZONE_CLASSES):
            pruner.record(ZONE_CLASSES, ObjectMeta.parse(each), tmp_path / "gone.yaml")

        for step, phase, kept in [("Prepare", "Ready", {"example", "next"}), ("Finish", "Finished", {"next"})]:
            zone.edit(step=step)
            zone.wait_for(phase)
            cluster.user.run(pruner.prune([tmp_path], (), ""))
            assert {each["metadata"]["name"] for each in cluster.list(ZONE_CLASSES)} == kept


def test_an_update_is_not_acknowledged_while_only_one_place_serves_it() -> None:
    with run_cluster(Features(["rfc2136"], gateway=True)) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", "rfc2136")
        site.create()
        zone, path = MovingZone(site.public, site.public_zone()), PATHS["update"]
        away = zone.destination(HOSTED)
        zone.start(away)
        zone.wait_for("Ready")
        change = site.change(SHOP, "www")
        for request, expected in [(path.publish, only(change.value)), (path.remove, only())]:
            with ExitStack() as delay:
                delay.enter_context(faults.delayed_watch(cluster, "ns-0", "hostedzones"))
                cluster.user.loop.call_later(2.0, delay.close)
                assert request(site, change)
                assert away.answers("www") == expected


def test_an_alias_at_the_apex_moves_to_route53_in_its_terms() -> None:
    with run_moving_site(HOSTED, "route53") as (site, zone):
        add_endpoint(site, "@")
        site.cluster.world.sleep(5.0)
        zone.start(zone.destination("route53"), step="Finish")
        zone.wait_for("Finished")
        assert generated_forms(site) == {("A", None), ("AAAA", None)}


def test_a_child_does_not_move_to_the_webhook_of_its_parent() -> None:
    with run_moving_site("webhook") as (site, _):
        view = View(site.cluster, "lab", f"lab.{site.domain}")
        child = MovingZone(view, view.zone(delegation={}))
        site.cluster.apply(view.zone_class(), child.manifest)
        wait_until_programmed(site.cluster, child.manifest)
        child.start(child.destination("webhook"))
        site.cluster.world.sleep(5.0)  # Until then, the class is not accepted.
        child.wait_for("Refused")
        assert "cannot tell a delegation" in child.status["problems"][0]
