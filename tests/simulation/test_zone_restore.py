"""`dns-api restore --zone` after `zone delete`: each name returns to its tenant, and a refused request stays refused."""

import asyncio
from dataclasses import replace
from pathlib import Path

import pytest

from controllers.api.group import LEASES, RECORD_SETS, RESTORE_HOLDER, ZONE_UNITS
from controllers.api.pause import LASTING_PAUSE_S, LEASE_NAME
from dns_api.cli import restore as cli_restore
from dns_api.operations.backup import restore as backup_restore
from dns_api.operations.change.records import apply_changes
from dns_api.operations.output.errors import CommandError
from dns_api.operations.zones import deletion, undelete
from lib.kube.client import Client
from lib.kube.objects import ObjectKey
from tests.conformance.drivers import CloudDriver
from tests.dns_api.cli.command import printed_restore
from tests.product.harness import condition
from tests.simulation.delegations import LABEL, child_of, run_parent_site, wait_for_reason, wait_until_gone
from tests.simulation.zone_edits import INGRESS, SETTLE_S, ZONE, assert_holds, delete_zone, publish, run_shared_site
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.paths import PATHS
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    FOREIGN,
    FOREIGN_ADDRESS,
    HOSTED,
    OTHER_TEAM,
    OUTSIDER,
    PLATFORM,
    SHOP,
    TTL,
    Change,
    Site,
    create_namespaces,
    only,
    wait_until_programmed,
)
from tests.support.objects import new_namespace

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("provider", "options", "tracking"),
    [
        (HOSTED, (), False),
        (HOSTED, ("--keep-records",), False),
        ("route53", ("--keep-records",), True),
        ("cloudflare", ("--keep-records",), False),
        ("rfc2136", (), True),
        ("webhook", ("--keep-records",), False),
    ],
)
def test_names_return_to_their_tenants_although_competitors_are_older(
    provider: str, options: tuple[str, ...], tracking: bool
) -> None:
    with run_shared_site(provider, tracking=tracking) as site:
        cart = publish(site, "recordset", site.change(SHOP, "cart"))
        web = publish(site, "ingress", site.change(SHOP, "web"))
        joined = publish(site, "recordset", site.change(PLATFORM, "cart", "AAAA"))
        INGRESS.publish(site, site.change(OTHER_TEAM, "cart"))
        PATHS["recordset"].publish(site, site.change(OTHER_TEAM, "web"))
        restore = delete_zone(site, *options)
        free = site.change(OUTSIDER, "free")
        for each in (free, site.change(OUTSIDER, "web", "AAAA"), site.change(OUTSIDER, ANCHOR)):
            site.cluster.apply(site.public.record_set(each))
        site.cluster.world.sleep(2.0)

        site.cluster.cli.ok(*restore)

        site.public.wait_for("free", free.value)
        for path, change in (("recordset", cart), ("ingress", web), ("recordset", joined)):
            assert_holds(site, path, change)
        assert site.public.answers("web", "AAAA") == only()
        assert site.public.answers(ANCHOR) == only(ANCHOR_ADDRESS)


@pytest.mark.parametrize(("provider", "tracking"), [("route53", True), ("cloudflare", False), ("rfc2136", False)])
def test_request_for_a_foreign_record_stays_refused(provider: str, tracking: bool) -> None:
    with run_shared_site(provider, tracking=tracking) as site:
        INGRESS.publish(site, Change(OTHER_TEAM, FOREIGN, FOREIGN_ADDRESS))
        restore = delete_zone(site, "--keep-records")

        site.cluster.cli.ok(*restore)
        site.cluster.world.sleep(SETTLE_S)
        INGRESS.publish(site, site.change(OTHER_TEAM, FOREIGN))
        site.cluster.world.sleep(SETTLE_S)

        assert site.public.answers(FOREIGN) == only(FOREIGN_ADDRESS)
        (request,) = (each for each in site.cluster.list(RECORD_SETS) if each["metadata"]["namespace"] == OTHER_TEAM)
        assert (condition(request, "Programmed") or {})["reason"] == "ProviderConflict"


@pytest.mark.parametrize("provider", ["route53", "cloudflare", "rfc2136"])
def test_refused_request_does_not_inherit_what_was_published_after_the_backup(provider: str) -> None:
    with run_shared_site(provider) as site:
        cluster, backup = site.cluster, str(site.cluster.folder / "backup.json")
        request = site.public.record_set(site.change(OTHER_TEAM, FOREIGN))
        cluster.apply(request)
        cluster.world.sleep(SETTLE_S)
        cluster.cli.ok("backup", backup)
        cluster.delete(request)
        cluster.backends[provider].set_addresses(site.domain, f"{FOREIGN}.{site.domain}")
        later = publish(site, "ingress", site.change(SHOP, FOREIGN))

        cluster.cli.ok("restore", backup, "--zone", ZONE)

        assert_holds(site, "ingress", later)


@pytest.mark.parametrize(
    ("provider", "policy"),
    [("route53", "Retain"), ("route53", "Delete"), ("cloudflare", "Retain"), ("cloudflare", "Delete"), ("rfc2136", "")],
)
def test_adopted_records_that_were_erased_are_created_again(provider: str, policy: str) -> None:
    with run_shared_site(provider) as site:
        cluster = site.cluster
        if policy:
            cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"zoneDeletionPolicy": policy}}})
        backend = cluster.backends[provider]
        adopter = site.public.record_set(Change(PLATFORM, FOREIGN, FOREIGN_ADDRESS))
        adopter["spec"]["adoption"] = backend.record_adoption(site.domain, f"{FOREIGN}.{site.domain}")
        cluster.apply(adopter)
        wait_until_programmed(cluster, adopter)
        if isinstance(backend, CloudDriver):
            cluster.patch(site.public.zone(), {"spec": {"adoption": backend.zone_adoption(site.domain)}})
        restore = delete_zone(site)
        assert backend.has_zone(site.domain) is (policy != "Delete")

        cluster.cli.ok(*restore)

        site.public.wait_for(FOREIGN, FOREIGN_ADDRESS)


@pytest.mark.parametrize(("provider", "rdtype"), [(HOSTED, "A"), (HOSTED, "AAAA"), ("webhook", "AAAA")])
def test_name_returns_after_the_zone_was_created_again_and_a_competitor_was_first(provider: str, rdtype: str) -> None:
    with run_shared_site(provider) as site:
        cluster = site.cluster
        web = publish(site, "ingress", site.change(SHOP, "web"))
        restore = delete_zone(site)
        cluster.delete(*INGRESS.objects(site, web))
        cluster.apply(site.public.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}]))
        publish(site, "ingress", site.change(OTHER_TEAM, "web", rdtype))
        INGRESS.publish(site, web)
        cluster.world.sleep(SETTLE_S)

        cluster.cli.ok(*restore)

        assert_holds(site, "ingress", web)
        assert site.public.answers("web", "AAAA") == only()


@pytest.mark.parametrize(("provider", "tracking"), [("route53", True), ("rfc2136", False)])
def test_record_that_someone_created_after_the_deletion_is_left_alone(provider: str, tracking: bool) -> None:
    with run_shared_site(provider, tracking=tracking) as site:
        publish(site, "recordset", site.change(SHOP, "web"))
        if provider == "route53":
            site.cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"zoneDeletionPolicy": "Retain"}}})
        restore = delete_zone(site)
        site.cluster.backends[provider].set_addresses(site.domain, f"web.{site.domain}", "203.0.113.9")

        site.cluster.cli.ok(*restore)

        site.cluster.world.sleep(SETTLE_S)
        assert site.public.answers("web") == only("203.0.113.9")


def test_kept_records_return_to_their_source_after_the_zone_was_applied_again() -> None:
    with run_shared_site("rfc2136") as site:
        web = publish(site, "ingress", site.change(SHOP, "web"))
        restore = delete_zone(site, "--keep-records")
        site.cluster.apply(site.public.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}]))
        site.cluster.world.sleep(SETTLE_S)

        site.cluster.cli.ok(*restore)

        assert_holds(site, "ingress", web)


def test_request_that_waits_for_a_foreign_record_keeps_its_turn() -> None:
    with run_shared_site("rfc2136") as site:
        INGRESS.publish(site, first := site.change(SHOP, FOREIGN))
        site.cluster.world.sleep(SETTLE_S)
        site.cluster.apply(site.public.record_set(site.change(OTHER_TEAM, FOREIGN)))

        site.cluster.cli.ok(*delete_zone(site, "--keep-records"))

        site.cluster.world.sleep(SETTLE_S)
        site.cluster.backends["rfc2136"].set_addresses(site.domain, f"{FOREIGN}.{site.domain}")
        site.cluster.world.sleep(600)  # The provider looks again at its next drift check.
        assert site.public.answers(FOREIGN) == only(first.value)


def test_restore_warns_about_records_that_cannot_return() -> None:
    with run_parent_site() as site:
        publish(site, "recordset", site.change(OTHER_TEAM, "blog"))
        site.revoke(OTHER_TEAM)
        assert f"{OTHER_TEAM}/example-blog-a has lost its grant" in site.cluster.cli.run(*delete_zone(site)).stderr


def test_terminating_update_key_of_a_tenant_is_skipped() -> None:
    with run_shared_site() as site:
        cluster, backup = site.cluster, str(site.cluster.folder / "backup.json")
        secret, key = PATHS["update"].objects(site, site.change(OTHER_TEAM, "router"))
        cluster.apply(secret, key | {"metadata": key["metadata"] | {"finalizers": ["example.com/never"]}})
        cluster.cli.ok("backup", backup)
        delete_zone(site)
        cluster.delete(key)

        assert (
            f"UpdateKey {ObjectKey.parse(key)} is terminating"
            in cluster.cli.run("restore", backup, "--zone", ZONE).stderr
        )

        site.public.wait_for(ANCHOR, ANCHOR_ADDRESS)


def test_records_of_a_deleted_source_do_not_return() -> None:
    with run_shared_site() as site:
        web = publish(site, "ingress", site.change(SHOP, "web"))
        restore = delete_zone(site)
        site.cluster.delete(*INGRESS.objects(site, web))
        site.cluster.world.sleep(SETTLE_S)
        served: set[frozenset[str]] = set()
        site.cluster.listeners.append(lambda _: served.update(site.public.answers("web")))

        site.cluster.cli.ok(*restore)

        site.public.wait_for(ANCHOR, ANCHOR_ADDRESS)
        assert served == only()


def test_included_record_keeps_its_name_in_a_restored_view() -> None:
    with run_parent_site(internal=True) as site:
        cluster, view = site.cluster, site.internal
        assert view is not None
        cluster.patch(view.zone(), {"spec": {"allowedRecordSets": [{"namespaces": {"from": "All"}}]}})
        cart = site.change(SHOP, "cart")
        cluster.apply(site.public.record_set(cart))
        view.wait_for("cart", cart.value)
        cluster.apply(view.record_set(site.change(OTHER_TEAM, "cart")))
        cluster.world.sleep(SETTLE_S)
        assert view.answers("cart") == only(cart.value)

        cluster.cli.ok(*printed_restore(cluster.cli.ok("zone", "delete", f"{PLATFORM}/{view.name}", "--yes")))

        cluster.world.sleep(SETTLE_S)
        assert view.answers("cart") == only(cart.value)


def test_zone_that_took_the_domain_prevents_the_restore() -> None:
    with run_parent_site() as site:
        cluster, usurper = site.cluster, replace(site.public, namespace=OTHER_TEAM)
        cluster.apply(usurper.zone())
        cluster.world.sleep(SETTLE_S)
        cluster.cli.ok("backup", str(cluster.folder / "backup.json"))
        restore = delete_zone(site)
        cluster.delete(usurper.zone())
        wait_until_gone(usurper)
        cluster.apply(usurper.zone())
        wait_until_programmed(cluster, usurper.zone())

        for each in (restore, ["restore", str(cluster.folder / "backup.json"), "--zone", ZONE]):
            assert f"delete Zone {OTHER_TEAM}/example first" in cluster.cli.fails(*each)
        assert {each["metadata"]["namespace"] for each in cluster.list(ZONE_UNITS)} == {OTHER_TEAM}


def test_records_that_the_provider_kept_are_managed_again() -> None:
    with run_parent_site("rfc2136", parent="rfc2136") as site:
        cluster, public, child = site.cluster, site.public, child_of(site)
        cluster.apply(child.zone_class(), child.zone(delegation={"ttl": TTL}))
        wait_for_reason(child, "Delegated")

        cluster.cli.ok(*delete_zone(site, "--keep-records"))

        cluster.world.sleep(SETTLE_S)
        wait_for_reason(child, "Delegated")
        cluster.delete(child.zone())
        wait_until_gone(child)
        assert public.answers(LABEL, "NS") == public.answers(f"{child.name_server}.{LABEL}") == only()
        assert public.answers(FOREIGN) == only(FOREIGN_ADDRESS)


def test_delegation_to_a_child_that_was_deleted_meanwhile_does_not_return() -> None:
    with run_parent_site("rfc2136", parent="rfc2136") as site:
        cluster, child = site.cluster, child_of(site)
        cluster.apply(child.zone_class(), child.zone(delegation={"ttl": TTL}))
        wait_for_reason(child, "Delegated")
        restore = delete_zone(site)
        cluster.delete(child.zone())
        wait_until_gone(child)
        served: set[frozenset[str]] = set()
        cluster.listeners.append(lambda _: served.update(site.public.answers(LABEL, "NS")))

        cluster.cli.ok(*restore)

        site.public.wait_for(ANCHOR, ANCHOR_ADDRESS)
        assert served == only()


def test_child_takes_over_from_its_parent_like_a_new_one() -> None:
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", signed=True)
        site.create()
        child = child_of(site, PLATFORM)
        www = site.change(PLATFORM, "www")
        cluster.apply(child.zone_class(), child.zone(delegation={"ttl": TTL}), child.record_set(www))
        wait_for_reason(child, "Delegated")
        restore = printed_restore(cluster.cli.ok("zone", "delete", f"{PLATFORM}/{child.name}", "--yes"))
        cluster.apply(site.public.record_set(newer := site.change(PLATFORM, f"new.{LABEL}")))
        site.public.wait_for(newer.label, newer.value)

        cluster.cli.ok(*restore)

        cluster.world.sleep(SETTLE_S)
        assert site.public.answers(newer.label) == only(newer.value)
        cluster.delete(site.public.record_set(newer))
        child.wait_for("www", www.value)


@pytest.mark.parametrize("obstacle", ["finalizer", "namespace"])
def test_tenant_cannot_keep_the_zone_from_being_restored(obstacle: str) -> None:
    with run_shared_site() as site:
        cluster = site.cluster
        cart = publish(site, "recordset", site.change(SHOP, "cart"))
        competing = site.public.record_set(publish(site, "recordset", site.change(OTHER_TEAM, "blog")))
        restore = delete_zone(site)
        # The finalizer keeps the RecordSet, or else another one keeps the namespace, in the terminating state.
        name = competing["metadata"]["name"] if obstacle == "finalizer" else "other"
        stuck = competing | {"metadata": {"namespace": OTHER_TEAM, "name": name, "finalizers": ["example.com/never"]}}
        cluster.apply(stuck)
        cluster.delete(stuck if obstacle == "finalizer" else new_namespace(OTHER_TEAM))

        assert f"RecordSet {OTHER_TEAM}/example-blog-a" in cluster.cli.fails(*restore)

        assert_holds(site, "recordset", cart)


def interrupt_after(patch: pytest.MonkeyPatch, module: object, name: str) -> None:
    original = getattr(module, name)

    async def interrupt(*arguments: object, **options: object) -> None:
        await original(*arguments, **options)
        raise CommandError("interrupted")

    patch.setattr(module, name, interrupt)


def announced_file(output: str) -> str:
    return output.partition("A backup is saved first, as ")[2].splitlines()[0].removesuffix(".")


@pytest.mark.parametrize("is_repeated", [False, True])
def test_interrupted_deletion_is_restored_completely(is_repeated: bool) -> None:
    with run_shared_site() as site:
        cluster = site.cluster
        records = [publish(site, "recordset", site.change(SHOP, label)) for label in ("a", "b")]
        history = cluster.cli.ok("zone", "history", ZONE).splitlines()
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(deletion, "apply_changes", lambda client, changes, **_: apply_changes(client, changes[:1]))
            interrupt_after(patch, deletion, "apply_changes")
            file = announced_file(cluster.cli.run("zone", "delete", ZONE, "--yes").stdout)
        site.public.wait_for("a")
        if is_repeated:
            assert delete_zone(site) == ["restore", file, "--zone", ZONE]
            assert len(list(Path(file).parent.iterdir())) == 2

        cluster.cli.ok("restore", file)

        for each in records:
            assert_holds(site, "recordset", each)
        assert set(history) <= set(cluster.cli.ok("zone", "history", ZONE).splitlines())
        assert "is not being deleted" in cluster.cli.fails("zone", "undelete", ZONE)


@pytest.mark.parametrize("last_call", ["_release", "_create_with_history"])
def test_interrupted_cancellation_is_finished_by_a_restore(last_call: str) -> None:
    with run_parent_site() as site:
        cluster, public = site.cluster, site.public
        record_set = public.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS))
        cluster.patch(public.zone_class(), {"spec": {"deletionProtection": True}})
        for each in (public.zone(), record_set):
            cluster.world.sleep(2.0)
            cluster.delete(each)
        served: set[frozenset[str]] = set()
        cluster.listeners.append(lambda _: served.update(public.answers(ANCHOR)))
        with pytest.MonkeyPatch.context() as patch:
            interrupt_after(patch, undelete, last_call)
            file = announced_file(cluster.cli.run("zone", "undelete", ZONE).stdout)
        assert cluster.get(record_set) is None

        cluster.cli.ok("restore", file)

        wait_until_programmed(cluster, record_set)
        assert served == only(ANCHOR_ADDRESS)


def test_cancellation_waits_for_a_record_set_that_another_finalizer_keeps() -> None:
    with run_parent_site() as site:
        cluster, public = site.cluster, site.public
        record_set = public.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS))
        finalizers = [*(cluster.get(record_set) or {})["metadata"]["finalizers"], "example.com/slow"]
        cluster.patch(record_set, {"metadata": {"finalizers": finalizers}})
        cluster.patch(public.zone_class(), {"spec": {"deletionProtection": True}})
        for each in (public.zone(), record_set):
            cluster.world.sleep(2.0)
            cluster.delete(each)

        async def release_later() -> None:
            await asyncio.sleep(5.0)
            patch = {"metadata": {"finalizers": None}}
            await cluster.client.patch_merge(RECORD_SETS, patch, **ObjectKey.parse(record_set)._asdict())

        cluster.user.start_task(release_later())
        cluster.cli.ok("zone", "undelete", ZONE)

        cluster.world.sleep(SETTLE_S)
        wait_until_programmed(cluster, record_set)
        assert public.answers(ANCHOR) == only(ANCHOR_ADDRESS)


@pytest.mark.parametrize("was_paused", [False, True])
def test_restore_that_is_refused_after_the_pause_resumes_the_controllers(
    was_paused: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """They stay paused only if an earlier restore has left them so, because the objects may then be half written."""
    with run_shared_site() as site:
        cluster = site.cluster
        arguments = delete_zone(site)
        (lease,) = (each for each in cluster.list(LEASES) if each["metadata"]["name"] == LEASE_NAME)
        if was_paused:
            cluster.patch(lease, {"spec": {"holderIdentity": RESTORE_HOLDER, "leaseDurationSeconds": LASTING_PAUSE_S}})

        async def refuse(_client: Client, _request: backup_restore.RestoreRequest) -> object:
            raise CommandError("cannot restore: a ZoneUnit has started to terminate")

        # The command's own check comes before the pause, and passes. Only the check after the pause refuses.
        monkeypatch.setattr(cli_restore, "check_restore", backup_restore.check_restore)
        monkeypatch.setattr(backup_restore, "check_restore", refuse)
        output = cluster.cli.fails(*arguments)

        assert "started to terminate" in output
        assert ("unfinished restore" in output) == was_paused
        assert ((cluster.get(lease) or {})["spec"]["holderIdentity"] == RESTORE_HOLDER) == was_paused
