"""The life of an installation: preview namespaces, a rebuild from the same manifests, and the ways out."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from controllers.api.derived import has_source_beside_it
from controllers.api.endpoint_group import (
    ADOPTION_ANNOTATION,
    ENDPOINT_MANAGER,
    ENDPOINT_RECORD_SETS,
    MANAGED_BY_LABEL,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
)
from controllers.api.group import CORE_FINALIZER, LEASES, NAMESPACES, PROVIDER_FINALIZER, RECORD_SETS, ZONE_UNITS, ZONES
from controllers.api.pause import LEASE_NAME
from dns_api.operations.backup.uninstall import STOP_TIMEOUT_S
from dns_api.operations.read.store import guard_message
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError
from tests.simulation.site_setups import INGRESS, features, run_protected_site
from tests.simulator.cluster import Cluster, Object, run_cluster
from tests.simulator.hostile import with_metadata
from tests.simulator.neighbor import run_neighbor
from tests.simulator.promises import QUIET_S, create_at_provider, delete_namespace, wait_until_gone
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    FOREIGN,
    FOREIGN_ADDRESS,
    OTHER_TEAM,
    OUTSIDER,
    PLATFORM,
    SHOP,
    Change,
    Site,
    create_namespaces,
    manifest,
    only,
    wait_until_programmed,
)

pytestmark = pytest.mark.slow

WRITING_PROVIDERS = ("route53", "cloudflare", "rfc2136", "webhook")


def publish(site: Site, author: str, label: str) -> Change:
    change = site.change(author, label)
    assert INGRESS.publish(site, change)
    site.public.wait_for(label, change.value)
    return change


def wait_until_blocked(site: Site, text: str) -> None:
    def message() -> str:
        return guard_message(site.cluster.get(site.public.zone()) or {})

    site.cluster.world.poll_until(lambda: text in message(), lambda: f"{text!r} in {message()!r}")


def findings(cluster: Cluster) -> list[tuple[str, str]]:
    """Return the results and messages of doctor's rebuild check."""
    found = json.loads(cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
    return [(each["result"], each["message"]) for each in found if each["check"] == "rebuild"]


# Namespaces


def test_only_the_hand_written_record_of_a_deleted_namespace_is_protected() -> None:
    with run_protected_site() as site:
        cluster, view = site.cluster, site.public
        publish(site, SHOP, "app")
        written = site.change(SHOP, "db")
        cluster.apply(view.record_set(written))
        wait_until_programmed(cluster, view.record_set(written))
        labels = {MANAGED_BY_LABEL: ENDPOINT_MANAGER, OWNER_NAMESPACE_LABEL: SHOP, OWNER_NAME_LABEL: "app"}
        with pytest.raises(Forbidden, match="was not generated"):
            cluster.apply(with_metadata(view.record_set(written), {"labels": labels}))

        delete_namespace(cluster, SHOP)
        view.wait_for("app")
        wait_until_blocked(site, f"namespace {SHOP} would delete 1 record sets")
        with pytest.raises(Forbidden, match="was not generated"):
            cluster.patch(view.record_set(written), {"metadata": {"labels": labels}})
        cluster.world.sleep(QUIET_S)
        assert view.answers("db") == only(written.value)


@pytest.mark.parametrize(
    ("label", "rdtype", "value", "is_protected"),
    [
        ("_acme-challenge", "TXT", "token", False),
        ("_acme-challenge", "CNAME", "acme.example.net", True),
        ("_validation-persist", "TXT", "ca.example", True),
    ],
)
def test_of_the_acme_records_only_a_challenge_is_not_protected(
    label: str, rdtype: str, value: str, is_protected: bool
) -> None:
    with run_protected_site() as site:
        cluster, view = site.cluster, site.public
        grant = {"namespaces": {"from": "All"}, "records": [{"name": {"pattern": ".*"}, "types": [rdtype]}]}
        cluster.apply(view.zone(allowedRecordSets=[grant]))
        challenge = view.record_set(Change(SHOP, "challenge", value, rdtype))
        challenge["spec"]["name"] = f"{label}.app"
        cluster.apply(challenge)
        wait_until_programmed(cluster, challenge)

        namespace = delete_namespace(cluster, SHOP)
        if is_protected:
            wait_until_blocked(site, f"namespace {SHOP} would delete 1 record sets")
        else:
            wait_until_gone(cluster, namespace)


def test_namespace_for_the_record_sets_of_others_is_protected() -> None:
    """With `endpoint.recordSetNamespace`, the sources outlive the namespace of their RecordSets."""
    labels = {MANAGED_BY_LABEL: ENDPOINT_MANAGER, OWNER_NAMESPACE_LABEL: SHOP, OWNER_NAME_LABEL: "app"}
    assert has_source_beside_it(SHOP, labels)
    assert not has_source_beside_it("generated", labels)


@pytest.mark.parametrize("deleted", ["Zone", "namespace"])
def test_generated_records_are_protected_with_their_zone(deleted: str) -> None:
    with run_protected_site() as site:
        changes = [publish(site, SHOP, "app"), publish(site, PLATFORM, "portal")]
        if deleted == "Zone":
            # The records of sources go last, so the hand-written one must not keep the Zone.
            site.cluster.delete(site.public.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS)))
            site.public.wait_for(ANCHOR)
            site.cluster.delete(site.public.zone())
        else:
            delete_namespace(site.cluster, PLATFORM)
        wait_until_blocked(site, "deletion protection")
        site.cluster.world.sleep(QUIET_S)
        assert [site.public.answers(each.label) for each in changes] == [only(each.value) for each in changes]


def test_one_setting_lets_every_namespace_publish() -> None:
    with run_protected_site() as site:
        cluster, view = site.cluster, site.public
        command = ("zone", "set", site.domain, "-n", PLATFORM, "--yes")

        def grants() -> list[Object]:
            return list((cluster.get(view.zone()) or {})["spec"]["allowedRecordSets"])

        before = grants()
        assert "wildcards" in cluster.cli.ok(*command, "--allow-all-namespaces", "--dry-run")
        assert grants() == before
        cluster.cli.ok(*command, "--allow-all-namespaces")
        assert "unchanged" in cluster.cli.ok(*command, "--allow-all-namespaces")
        assert grants() == [*before, {"namespaces": {"from": "All"}}]
        assert "all namespaces" in cluster.cli.ok("zone", "show", site.domain, "-n", PLATFORM)
        published = publish(site, OUTSIDER, "api.pr-1")
        INGRESS.publish(site, site.change(OUTSIDER, ANCHOR))

        cluster.cli.ok(*command, "--no-allow-all-namespaces")
        assert grants() == before
        cluster.world.sleep(1.0)
        INGRESS.publish(site, site.change(OUTSIDER, published.label))
        cluster.world.sleep(QUIET_S)
        assert view.answers(published.label) == only(published.value)
        assert view.answers(ANCHOR) == only(ANCHOR_ADDRESS)


def test_default_grant_for_all_namespaces_adopts_nothing() -> None:
    with run_protected_site("route53") as site:
        cluster, view = site.cluster, site.public
        for_all: Object = {"namespaces": {"from": "All"}}
        cluster.apply(view.zone(allowedRecordSets=[for_all]))
        takeover = site.change(OUTSIDER, FOREIGN)
        record_set = view.record_set(takeover)
        record_set["spec"]["adoption"] = {"enabled": True, "match": "Any"}
        unused = view.record_set(site.change(OUTSIDER, "unused"))
        unused["spec"]["adoption"] = {"enabled": True}
        cluster.apply(record_set, unused)
        wait_until_programmed(cluster, unused)
        cluster.world.sleep(QUIET_S)
        assert view.answers(FOREIGN) == only(FOREIGN_ADDRESS)

        listed = {"records": [{"name": {"pattern": FOREIGN}, "types": ["A"]}]}
        cluster.apply(view.zone(allowedRecordSets=[for_all | listed]))
        view.wait_for(FOREIGN, takeover.value)


def test_sources_get_only_unused_names_from_the_default_grant_of_a_migrated_zone() -> None:
    with run_protected_site("route53") as site:
        cluster, view = site.cluster, site.public
        zone = view.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}])
        cluster.apply(with_metadata(zone, {"annotations": {ADOPTION_ANNOTATION: "enabled"}}))
        publish(site, SHOP, "app")
        for change in (Change(OUTSIDER, FOREIGN, FOREIGN_ADDRESS), site.change(OUTSIDER, FOREIGN)):
            INGRESS.publish(site, change)
            cluster.world.sleep(QUIET_S)
        assert view.answers(FOREIGN) == only(FOREIGN_ADDRESS)


# Rebuilds


@pytest.mark.parametrize("provider", WRITING_PROVIDERS)
def test_rebuilt_cluster_updates_the_names_of_its_ingresses(provider: str) -> None:
    """Tracking is turned on after the name was published, as by a user who follows doctor's advice."""
    with run_cluster(features(provider)) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", provider)
        zone = site.public_zone()
        zone["spec"] |= create_at_provider(site.public)
        zone["metadata"]["annotations"] = {ADOPTION_ANNOTATION: "enabled"}  # As `migrate external-dns` leaves it.
        cluster.apply(site.public.zone_class(), zone)
        publish(site, SHOP, "web")
        ((result, message),) = findings(cluster)
        # On an RFC 2136 server, the records would list the zone's names for anyone, so doctor does not ask for them.
        is_advised = provider != "rfc2136"
        assert (result == "warning", "does not track ownership" in message) == (is_advised, is_advised)

        cluster.cli.ok("zone", "set", site.domain, "-n", PLATFORM, "--owner-id", "prod", "--yes")
        assert [result for result, _ in findings(cluster)] == ["ok"]
        cluster.world.sleep(QUIET_S)
        zone_class = site.public.zone_class() | {"spec": (cluster.get(site.public.zone_class()) or {})["spec"]}
        cluster.remove_managers()

        with run_neighbor(cluster) as rebuilt:
            create_namespaces(rebuilt)
            rebuilt.apply(zone_class, zone)
            again = Site.of(replace(site.public, cluster=rebuilt))
            assert INGRESS.publish(again, Change(SHOP, "web", "192.0.2.220"))
            again.public.wait_for("web", "192.0.2.220")


def test_doctor_warns_about_a_cloud_zone_whose_id_is_only_in_its_status() -> None:
    with run_protected_site("route53") as site:
        site.cluster.cli.ok("zone", "set", site.domain, "-n", PLATFORM, "--owner-id", "prod", "--yes")
        ((result, message),) = findings(site.cluster)
        assert (result, "would not find it" in message) == ("warning", True)

        zone_id = (site.cluster.get(site.public.zone()) or {})["status"]["provider"]["data"]["hostedZoneID"]
        site.cluster.patch(site.public.zone(), {"spec": {"adoption": {"hostedZoneId": zone_id}}})
        wait_until_programmed(site.cluster, site.public.zone())
        assert [result for result, _ in findings(site.cluster)] == ["ok"]


# The ways out


@pytest.mark.parametrize("provider", WRITING_PROVIDERS)
def test_released_zone_keeps_the_names_of_ingresses(provider: str) -> None:
    with run_protected_site(provider) as site:
        cluster = site.cluster
        publish(site, SHOP, "app")
        changes = [publish(site, SHOP, "app"), publish(site, PLATFORM, "portal")]
        command = ("zone", "delete", site.domain, "-n", PLATFORM, "--keep-records", "--yes")
        cluster.cli.ok(*command, "--dry-run")
        cluster.cli.ok(*command)

        cluster.world.sleep(QUIET_S)
        assert [cluster.list(ref) for ref in (ZONES, ZONE_UNITS, RECORD_SETS)] == [[], [], []]
        wait_until_gone(cluster, delete_namespace(cluster, SHOP))
        assert [site.public.answers(each.label) for each in changes] == [only(each.value) for each in changes]


def finalizers(cluster: Cluster) -> set[str]:
    objects = (each for ref in (ZONES, ZONE_UNITS, RECORD_SETS, ENDPOINT_RECORD_SETS) for each in cluster.list(ref))
    return {name for each in objects for name in each["metadata"].get("finalizers", ())}


def test_uninstall_refuses_while_a_manager_runs() -> None:
    with run_protected_site() as site:
        cluster, started = site.cluster, site.cluster.world.now
        before = finalizers(cluster)
        assert "is still running" in cluster.cli.fails("uninstall")
        assert STOP_TIMEOUT_S <= cluster.world.now - started < STOP_TIMEOUT_S + 10
        assert finalizers(cluster) == before


def test_leases_of_tenants_do_not_stall_uninstall() -> None:
    with run_protected_site() as site:
        cluster = site.cluster
        cluster.remove_managers()
        leases = {}
        for tenant, duration_s in ((OUTSIDER, 50), (PLATFORM, 50), (OTHER_TEAM, 3600), (SHOP, 2_000_000_000)):
            spec = {"holderIdentity": "x", "leaseDurationSeconds": duration_s}
            leases[tenant] = manifest(LEASES.kind, tenant, LEASE_NAME, spec, LEASES.api_version)
        leases[SHOP]["metadata"]["finalizers"] = ["example.test/forever"]
        cluster.apply(*leases.values())
        started = cluster.world.now
        message = cluster.cli.fails("uninstall")
        assert cluster.world.now - started < STOP_TIMEOUT_S + 10
        for tenant in (OTHER_TEAM, SHOP):
            assert f"`dns-api delete lease {LEASE_NAME} -n {tenant} --no-wait`" in message
            cluster.cli.ok("delete", "lease", LEASE_NAME, "-n", tenant, "--no-wait")
        assert cluster.get(leases[SHOP]) is not None
        cluster.cli.ok("uninstall")


def test_restore_that_cannot_pause_a_tenants_lease_resumes_the_managers(tmp_path: Path) -> None:
    patch_merge = Client.patch_merge

    async def fail_for_the_shop(client: Client, *arguments: Any, **options: Any) -> object:
        if options.get("namespace") == SHOP:
            raise KubeError("etcdserver: request is too large", code=500)
        return await patch_merge(client, *arguments, **options)

    with run_protected_site() as site:
        cluster, backup = site.cluster, str(tmp_path / "backup")
        cluster.apply(manifest(LEASES.kind, SHOP, LEASE_NAME, {}, LEASES.api_version))
        cluster.cli.ok("backup", backup)
        cluster.patch(site.public.zone(), {"metadata": {"labels": {"edited": "later"}}})
        with patch.object(Client, "patch_merge", fail_for_the_shop):
            assert "request is too large" in cluster.cli.fails("restore", backup)
        publish(site, SHOP, "cart")


def test_uninstall_releases_a_stuck_namespace_and_can_be_undone() -> None:
    with run_protected_site("route53") as site:
        cluster = site.cluster
        published = publish(site, SHOP, "blog")
        anchor = site.public.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS))
        cluster.patch(anchor, {"metadata": {"finalizers": [CORE_FINALIZER, "example.com/backup"]}})
        everything = {CORE_FINALIZER, PROVIDER_FINALIZER, "example.com/backup"}
        assert "would remove the finalizers" in cluster.cli.ok("uninstall", "--dry-run")
        cluster.remove_managers()
        namespace = delete_namespace(cluster, SHOP)

        assert "would remove the finalizers of 2 RecordSets" in cluster.cli.ok("uninstall", "--dry-run")
        assert finalizers(cluster) == everything
        assert cluster.find(NAMESPACES, name=SHOP) is not None
        cluster.cli.ok("uninstall")
        assert finalizers(cluster) == {"example.com/backup"}
        wait_until_gone(cluster, namespace)
        assert "removed" not in cluster.cli.ok("uninstall")

        cluster.restore_managers()
        cluster.world.poll_until(lambda: finalizers(cluster) == everything, "the finalizers to return")
        publish(site, PLATFORM, "portal")
        assert site.public.answers("blog") == only(published.value)
