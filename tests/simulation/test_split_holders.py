"""A name keeps its holder, and keeps resolving, when a child zone is added or deleted."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, ZONE_UNITS
from dns_api.standalone.store.record import Event
from tests.conformance.drivers import Route53Driver
from tests.controllers.providers.route53 import harness as route53
from tests.simulation.competing_requests import refusals
from tests.simulation.competing_requests import request as request_targets
from tests.simulation.delegations import (
    GRANTS,
    LABEL,
    child_of,
    names_in,
    run_signed_parent,
    wait_for_reason,
    wait_until_gone,
)
from tests.simulation.zone_edits import INGRESS, SETTLE_S, ZONE, assert_holds, publish, run_shared_site
from tests.simulator import faults
from tests.simulator.cluster import MANAGERS, Cluster
from tests.simulator.resolver import proves_zone_cut
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    FOREIGN_ADDRESS,
    HOSTED,
    OTHER_TEAM,
    OUTSIDER,
    PLATFORM,
    SHOP,
    TTL,
    Answers,
    Change,
    Site,
    View,
    only,
    wait_until_programmed,
)

WEB = f"web.{LABEL}"
CHILD = f"{PLATFORM}/{LABEL}"
pytestmark = pytest.mark.slow


def run_tracked_site(provider: str) -> AbstractContextManager[Site]:
    return run_shared_site(provider, tracking=provider != HOSTED)


def add_child(site: Site, *, delegates: bool = True, **spec: object) -> View:
    child = child_of(site, PLATFORM, site.public.provider)
    if child.provider != HOSTED:
        site.cluster.backends[child.provider].prepare_zone(child.domain)
    spec = {"allowedRecordSets": GRANTS, **spec}
    if delegates:
        spec["delegation"] = {"ttl": TTL}
    site.cluster.apply(child.zone_class(), child.zone(**spec))
    return child


def delegate_at_route53(site: Site) -> None:
    backend = site.cluster.backends["route53"]
    assert isinstance(backend, Route53Driver)
    delegation = route53.api_record_set(f"{LABEL}.{site.domain}", "NS", "ns.example.net.", ttl=TTL)
    backend._zone(site.domain).apply([("CREATE", delegation)])


def publish_contested_name(site: Site, competitor: str = OTHER_TEAM) -> Change:
    """Give WEB to the shop. The competitor is refused, although it sorts first among requests of the same second."""
    web = publish(site, "ingress", site.change(SHOP, WEB))
    INGRESS.publish(site, site.change(competitor, WEB))
    site.cluster.world.sleep(SETTLE_S)
    return web


@contextmanager
def always_answering(site: Site, *changes: Change) -> Iterator[None]:
    """Check after every write that the names resolve, also for a resolver that has cached the delegation."""
    cluster, parent, child = site.cluster, site.public, child_of(site, PLATFORM, site.public.provider)
    problems, cached_until = set(), 0.0

    def resolve(label: str) -> Answers:
        nonlocal cached_until
        if parent.provider == HOSTED:
            return parent.answers(label)
        in_child = label.removesuffix(f".{LABEL}")
        if parent.answers(LABEL, "NS") != only():
            cached_until = cluster.world.now + TTL - 1
            return child.answers(in_child)
        return parent.answers(label) | (child.answers(in_child) if cluster.world.now < cached_until else set())

    def check(*_: object) -> None:
        for each in changes:
            if not (answers := resolve(each.label)) <= only(each.value):
                problems.add(f"{each.label} is {answers}")

    cluster.listeners.append(check)
    cluster.zone_listeners.append(check)
    yield
    cluster.world.sleep(SETTLE_S)
    cluster.listeners.remove(check)
    cluster.zone_listeners.remove(check)
    assert problems == set()


@contextmanager
def restarting(cluster: Cluster) -> Iterator[list[object]]:
    """Kill the manager whenever a RecordSet or a ZoneUnit has been created, edited or deleted."""
    kills: list[object] = []

    def read_generations() -> set[tuple[str, int]]:
        objects = (each for ref in (RECORD_SETS, ZONE_UNITS) for each in cluster.list(ref))
        return {(each["metadata"]["uid"], each["metadata"]["generation"]) for each in objects}

    seen = read_generations()

    def kill(event: Event) -> None:
        nonlocal seen
        before, seen = seen, read_generations()
        if seen != before and MANAGERS[0] in cluster.processes:
            kills.append(event.record.key)
            cluster.processes[MANAGERS[0]].kill()

    cluster.listeners.append(kill)
    yield kills
    cluster.listeners.remove(kill)


def state_of(site: Site, change: Change) -> tuple[str, str]:
    for endpoint in site.cluster.list(ENDPOINT_RECORD_SETS):
        for entry in endpoint["status"].get("hostnames", ()):
            if (endpoint["metadata"]["namespace"], entry["hostname"]) == (
                change.author,
                f"{change.label}.{site.domain}",
            ):
                return entry["publication"]["state"], entry["publication"]["reason"]
    raise AssertionError(f"{change} has no state")


@pytest.mark.parametrize(
    ("provider", "delegates", "competitor", "options"),
    [
        (HOSTED, True, OTHER_TEAM, ()),
        (HOSTED, False, PLATFORM, ()),
        (HOSTED, False, OTHER_TEAM, None),
        (HOSTED, False, OTHER_TEAM, ("--keep-records",)),
        ("route53", True, OTHER_TEAM, ()),
        ("route53", True, PLATFORM, None),
        ("route53", True, OTHER_TEAM, ("--keep-records",)),
        ("cloudflare", True, OTHER_TEAM, None),
    ],
)
def test_holder_keeps_its_name_in_a_new_child_and_after_its_deletion(
    provider: str, delegates: bool, competitor: str, options: tuple[str, ...] | None
) -> None:
    with run_tracked_site(provider) as site:
        cluster = site.cluster
        web = publish_contested_name(site, competitor)
        with always_answering(site, web):
            child = add_child(site, delegates=delegates)
            child.wait_for("web", web.value)
            cluster.world.sleep(SETTLE_S)
            assert state_of(site, web) == ("Live", "Programmed")

            if options is None:
                cluster.delete(child.zone())
            else:
                cluster.cli.ok("zone", "delete", CHILD, "--yes", "--force", *options)
            wait_until_gone(child)
        assert (names_in(child), refusals(site, SHOP)) == (set(), 0)
        assert_holds(site, "ingress", web)


@pytest.mark.parametrize("provider", [HOSTED, "route53"])
def test_holder_survives_a_restart_after_every_step(provider: str) -> None:
    with run_tracked_site(provider) as site:
        cluster = site.cluster
        web = publish_contested_name(site)
        with always_answering(site, web):
            child = add_child(site)
            with restarting(cluster) as kills:
                wait_for_reason(child, "Delegated")
            cluster.world.sleep(3 * SETTLE_S)
            cluster.delete(child.zone())
            with restarting(cluster) as later_kills:
                wait_until_gone(child)
        assert min(len(kills), len(later_kills)) > 2
        assert_holds(site, "ingress", web)


def test_competitor_gets_the_name_in_the_child_once_the_parent_has_no_holder() -> None:
    with run_shared_site() as site:
        record_set = site.public.record_set(publish(site, "recordset", site.change(PLATFORM, WEB)))
        INGRESS.publish(site, request := site.change(OTHER_TEAM, WEB))
        child = add_child(site)
        site.cluster.world.sleep(SETTLE_S)
        assert site.public.answers(WEB) == only(*record_set["spec"]["a"]["addresses"])

        site.cluster.delete(record_set)

        child.wait_for("web", request.value)


def test_request_that_lost_to_a_foreign_record_needs_a_listed_grant_in_the_child() -> None:
    with run_tracked_site("route53") as site:
        cluster = site.cluster
        cluster.backends["route53"].set_addresses(site.domain, f"{WEB}.{site.domain}", FOREIGN_ADDRESS)
        INGRESS.publish(site, request := site.change(OTHER_TEAM, WEB))
        cluster.world.sleep(SETTLE_S)
        child = add_child(site)
        cluster.world.sleep(SETTLE_S)
        cluster.cli.ok("zone", "confirm", CHILD, "--yes")
        wait_for_reason(child, "DelegationFailed")
        faults.kill_everything(cluster)
        cluster.world.sleep(2 * SETTLE_S)
        assert child.answers("web") == only()
        assert state_of(site, request) == ("Refused", "RecordSetConflict")

        listed = {**GRANTS[0], "records": [{"name": {"pattern": "web"}, "types": ["A"]}]}
        cluster.patch(child.zone(), {"spec": {"allowedRecordSets": [listed]}})

        child.wait_for("web", request.value)


def test_parent_follows_a_type_change_and_takes_the_name_back_from_another_provider() -> None:
    with run_shared_site("rfc2136") as site:
        cluster = site.cluster
        web = publish_contested_name(site)
        child = child_of(site, PLATFORM)
        cluster.apply(child.zone_class(), child.zone(allowedRecordSets=GRANTS))
        wait_for_reason(child, "NotDelegated")

        ingress = INGRESS.objects(site, web)[0]
        del ingress["spec"]
        cluster.apply(
            ingress | {"status": {"loadBalancer": {"ingress": [{"ip": "2001:db8::1"}]}}}, subresource="status"
        )
        site.public.wait_for(WEB, "2001:db8::1", rdtype="AAAA")
        site.public.wait_for(WEB)

        cluster.patch(child.zone(), {"spec": {"delegation": {"ttl": TTL}}})
        site.public.wait_for(WEB, rdtype="AAAA")
        cluster.world.sleep(SETTLE_S)
        cluster.delete(child.zone())
        wait_until_gone(child)
        assert site.public.answers(WEB, "AAAA") == only("2001:db8::1")


def test_name_is_live_only_in_a_zone_that_resolvers_reach() -> None:
    with run_tracked_site("route53") as site:
        cluster = site.cluster
        old = publish(site, "ingress", site.change(SHOP, WEB))
        child = add_child(site, delegates=False)
        wait_for_reason(child, "NotDelegated")
        deep = replace(child, name="deep", domain=f"deep.{child.domain}")
        cluster.apply(deep.zone_class(), deep.zone(allowedRecordSets=GRANTS, delegation={}))
        wait_for_reason(deep, "Delegated")
        new = [site.change(SHOP, f"new.{LABEL}"), site.change(SHOP, f"new.deep.{LABEL}")]
        for each in new:
            INGRESS.publish(site, each)
        cluster.world.sleep(SETTLE_S)
        assert state_of(site, old) == ("Live", "Programmed")
        assert {state_of(site, each) for each in new} == {("Waiting", "NotDelegated")}

        cluster.patch(child.zone(), {"spec": {"delegation": {}}})

        wait_for_reason(child, "Delegated")
        cluster.world.sleep(SETTLE_S)
        assert {state_of(site, each) for each in (old, *new)} == {("Live", "Programmed")}


def test_delegation_that_someone_else_maintains_is_taken_to_work() -> None:
    with run_tracked_site("route53") as site:
        cluster = site.cluster
        delegate_at_route53(site)
        INGRESS.publish(site, web := site.change(SHOP, WEB))
        cluster.world.sleep(SETTLE_S)

        child = add_child(site)
        cluster.world.sleep(SETTLE_S)

        cluster.cli.ok("zone", "confirm", CHILD, "--yes")  # The parent's refused request counts as a lost name.
        wait_for_reason(child, "DelegationFailed")
        child.wait_for("web", web.value)
        cluster.world.sleep(SETTLE_S)
        assert state_of(site, web) == ("Live", "Programmed")


def test_signed_parent_takes_over_as_soon_as_the_cut_is_gone() -> None:
    with run_signed_parent() as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        db = Change(PLATFORM, f"db.{LABEL}", *next(iter(site.public.answers(f"db.{LABEL}"))))
        add_child(site)
        cluster.apply(child.record_set(replace(db, label="db")))
        wait_for_reason(child, "Delegated")
        web = publish(site, "ingress", site.change(SHOP, WEB))
        bogus_at = []

        def check(*_: object) -> None:
            for server in cluster.ready_servers(child.group):
                has_cut = proves_zone_cut(cluster.query(server, child.domain, "DS"))
                if cluster.query(server, child.domain, "SOA").answer and not has_cut:
                    bogus_at.append(cluster.world.now)

        cluster.listeners.append(check)
        with always_answering(site, db, web):
            cluster.cli.ok("zone", "delete", CHILD, "--yes", "--force")

        assert max(bogus_at, default=0.0) - min(bogus_at, default=0.0) < 3.0


def test_deletion_protection_covers_names_that_the_parent_takes_over() -> None:
    with run_tracked_site("route53") as site:
        cluster = site.cluster
        web = publish_contested_name(site)
        child = add_child(site)
        cluster.patch(child.zone_class(), {"spec": {"deletionProtection": True}})
        wait_for_reason(child, "Delegated")
        with always_answering(site, web):
            cluster.delete(child.zone())
            cluster.world.sleep(5 * TTL)
            assert site.public.answers(LABEL, "NS") != only()
            assert state_of(site, web) == ("Frozen", "ZoneDeleting")

            cluster.cli.ok("zone", "confirm", CHILD, "--yes")
            wait_until_gone(child)


@pytest.mark.parametrize(("provider", "in_child"), [(HOSTED, False), (HOSTED, True), ("route53", False)])
def test_source_keeps_its_name_when_a_deletion_is_cancelled(provider: str, in_child: bool) -> None:
    with run_tracked_site(provider) as site:
        cluster, zone = site.cluster, site.public
        if in_child:
            zone = add_child(site)
            cluster.apply(zone.record_set(site.change(PLATFORM, "db")))
            wait_for_reason(zone, "Delegated")
        web = publish_contested_name(site)
        gone = publish(site, "ingress", site.change(SHOP, f"gone.{LABEL}"))
        with always_answering(site, web):
            cluster.delete(zone.zone())
            cluster.world.sleep(SETTLE_S)
            INGRESS.remove(site, gone)
            site.public.wait_for(gone.label)

            cluster.cli.ok("zone", "undelete", CHILD if in_child else ZONE)
        assert_holds(site, "ingress", web)


def test_command_shares_a_child_like_its_parent() -> None:
    with run_shared_site() as site:
        web = publish_contested_name(site)
        evictions = [
            {"namespace": OTHER_TEAM, "name": f"login.{LABEL}"},
            {"namespace": SHOP, "name": "web"},
            {"namespace": OUTSIDER},
        ]
        site.cluster.patch(site.public.zone(), {"spec": {"evictions": evictions}})
        for evicted in (OTHER_TEAM, OUTSIDER):
            INGRESS.publish(site, site.change(evicted, f"login.{LABEL}"))
        create = ("zone", "create", "-n", PLATFORM)

        with always_answering(site, web):
            assert "open to all namespaces" in site.cluster.cli.ok(*create, f"{LABEL}.{site.domain}")

        assert_holds(site, "ingress", web)
        assert site.public.answers(f"login.{LABEL}") == only()
        assert "Grant @ to namespace shop" in site.cluster.cli.run(*create, f"{WEB}.{site.domain}", "--yes").stderr


@pytest.mark.parametrize("is_manual", [False, True])
def test_parent_answers_for_its_unmanaged_records_until_the_child_has_them(is_manual: bool) -> None:
    with run_tracked_site("route53") as site:
        cluster, unmanaged = site.cluster, Change(PLATFORM, WEB, FOREIGN_ADDRESS)
        cluster.backends["route53"].set_addresses(site.domain, f"{WEB}.{site.domain}", FOREIGN_ADDRESS)
        managed = publish(site, "ingress", site.change(SHOP, f"cart.{LABEL}"))
        imported = site.public.record_set(unmanaged)
        imported["spec"]["adoption"] = {"enabled": True}
        with always_answering(site, unmanaged, managed):
            child = add_child(site, delegates=not is_manual)
            if is_manual:
                wait_for_reason(child, "NotDelegated")
                server = (cluster.get(child.zone()) or {})["status"]["nameServers"][0]
                cluster.apply(site.public.record_set(Change(PLATFORM, LABEL, server, "NS")))
            wait_for_reason(child, "DelegationFailed")
            INGRESS.publish(site, request := site.change(OTHER_TEAM, WEB))
            cluster.world.sleep(SETTLE_S)
            assert state_of(site, request) == ("Waiting", "NotDelegated")

            cluster.apply(imported)
            cluster.world.sleep(SETTLE_S)
            assert "to that Zone first" in str(cluster.get(imported))
            cluster.delete(*INGRESS.objects(site, request))
            cluster.world.sleep(SETTLE_S)
            assert site.public.answers(LABEL, "NS") == only()

            cluster.apply(child.record_set(replace(unmanaged, label="web")))
            wait_for_reason(child, "ManuallyDelegated" if is_manual else "Delegated")
        assert site.public.answers(LABEL, "NS") != only()


@pytest.mark.parametrize("kind", ["RecordSet", "Zone"])
def test_request_below_a_foreign_delegation_does_not_obstruct_the_owner(kind: str) -> None:
    with run_tracked_site("route53") as site:
        cluster = site.cluster
        delegate_at_route53(site)
        cluster.apply(site.public.record_set(site.change(OTHER_TEAM, WEB)))
        cluster.world.sleep(SETTLE_S)

        if kind == "Zone":
            added = add_child(site, delegates=False).zone()
        else:
            added = site.public.record_set(Change(PLATFORM, LABEL, "ns.example.net", "NS"))
            added["spec"]["adoption"] = {"enabled": True}
            cluster.apply(added)

        wait_until_programmed(cluster, added)
        cluster.world.sleep(SETTLE_S)
        assert site.public.answers(WEB) == only()


@pytest.mark.parametrize(("provider", "rdtype"), [(HOSTED, "CNAME"), ("cloudflare", "CNAME"), ("cloudflare", "A")])
def test_record_that_excludes_the_delegation_changes_places_with_it(provider: str, rdtype: str) -> None:
    with run_signed_parent() if provider == HOSTED else run_tracked_site(provider) as site:
        cluster, child = site.cluster, child_of(site, PLATFORM, provider)
        if provider == HOSTED:
            cluster.delete(*(each for each in cluster.list(RECORD_SETS) if each["spec"]["name"].endswith(LABEL)))
        request_targets(site, SHOP, f"{ANCHOR}.{site.domain}" if rdtype == "CNAME" else ANCHOR_ADDRESS, label=LABEL)
        gaps = []

        def check(*_: object) -> None:
            is_referred = provider != HOSTED and site.public.answers(LABEL, "NS") != only()
            view, label = (child, "@") if is_referred else (site.public, LABEL)
            if frozenset() in view.answers(label, "A" if provider == HOSTED else rdtype):
                gaps.append(cluster.world.now)

        cluster.listeners.append(check)
        apex = {**GRANTS[0], "records": [{"name": {"pattern": "@"}, "types": ["A", "AAAA", "CNAME"]}]}
        wait_for_reason(add_child(site, allowedRecordSets=[apex]), "Delegated")
        cluster.world.sleep(SETTLE_S)
        assert gaps == []

        cluster.delete(child.zone())
        wait_until_gone(child)
        assert gaps == []


def test_equal_request_inherits_in_the_parent_of_an_undelegated_child() -> None:
    with run_tracked_site("route53") as site:
        web = publish(site, "ingress", site.change(SHOP, WEB))
        INGRESS.publish(site, equal := replace(web, author=OTHER_TEAM))
        site.cluster.world.sleep(SETTLE_S)
        with always_answering(site, web):
            add_child(site, delegates=False)
            site.cluster.world.sleep(SETTLE_S)
            assert state_of(site, equal) == ("Live", "Programmed")
            INGRESS.remove(site, web)
        assert_holds(site, "ingress", equal)


@pytest.mark.parametrize(("provider", "was_unequal"), [(HOSTED, False), ("route53", False), ("route53", True)])
def test_request_that_is_equal_only_after_the_split_inherits(provider: str, was_unequal: bool) -> None:
    with run_tracked_site(provider) as site:
        web = publish_contested_name(site) if was_unequal else publish(site, "ingress", site.change(SHOP, WEB))
        with always_answering(site, web):
            add_child(site, delegates=False)
            site.cluster.world.sleep(SETTLE_S)
            INGRESS.publish(site, equal := replace(web, author=OTHER_TEAM))
            site.cluster.world.sleep(SETTLE_S)
            assert state_of(site, equal) == ("Live", "Programmed")
            INGRESS.remove(site, web)
        assert state_of(site, equal) == ("Live", "Programmed")


@pytest.mark.parametrize("provider", [HOSTED, "route53"])
def test_equal_request_does_not_inherit_from_a_holder_that_moves_to_the_child(provider: str) -> None:
    with run_tracked_site(provider) as site:
        web = publish(site, "ingress", site.change(SHOP, WEB))
        INGRESS.publish(site, replace(web, author=OTHER_TEAM))
        site.cluster.world.sleep(SETTLE_S)
        child = add_child(site, delegates=provider != HOSTED)
        site.cluster.world.sleep(2 * SETTLE_S)
        site.cluster.delete(child.zone())
        wait_until_gone(child)
        assert_holds(site, "ingress", web)
