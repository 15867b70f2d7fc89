"""An edit waits neither for the checks after a restart, nor for the bulk of another namespace."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterator
from functools import partial
from typing import Any, Final

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS, HOSTNAME_ANNOTATION
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONE_UNITS
from controllers.apps.endpoint import decide, selection
from controllers.apps.registry import AppsConfig
from controllers.core.zoneunit import batches
from controllers.core.zoneunit import cache as core_cache
from controllers.core.zoneunit import controller as core_controller
from controllers.core.zoneunit.pacing import SHARE_OBJECTS
from controllers.providers.shared.lifecycle.ownership import tracker
from controllers.providers.shared.lifecycle.ownership.review import Review
from controllers.providers.shared.lifecycle.plan import Planner
from controllers.runtime.controller import Controller
from controllers.runtime.recorder import EVENTS
from dns_api.standalone.store.record import Event
from lib.base import fairness
from lib.kube.objects import ObjectKey
from tests.simulation.fleet import Cost, Fleet, run_fleet
from tests.simulation.orphans import SETTLE_S, run_tracked_zone
from tests.simulation.tracked_zones import NEW, OLD, expose, ingress, records_at, wait_for_records
from tests.simulator import cluster as simulated
from tests.simulator.site import OTHER_TEAM, SHOP, Site

pytestmark = pytest.mark.slow

HOSTNAMES: Final = 60
FEW: Final = 8


@pytest.fixture
def reconciles(monkeypatch: pytest.MonkeyPatch) -> dict[str, list[Hashable]]:
    """The keys that each controller has reconciled, in order."""
    keys: dict[str, list[Hashable]] = defaultdict(list)
    reconcile = Controller._reconcile_once

    async def note(controller: Controller[Any], key: Hashable) -> None:
        keys[controller.name].append(key)
        await reconcile(controller, key)

    monkeypatch.setattr(Controller, "_reconcile_once", note)
    return keys


@pytest.fixture
def work(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """The hostnames that were planned and placed, the sources that were read, and the RecordSets that were evaluated and composed."""
    counts: Counter[str] = Counter()

    def count(title: str, module: object, name: str, size: Callable[[Any], int] = lambda _: 1) -> None:
        function = getattr(module, name)

        def counted(first: object, *others: object) -> object:
            counts[title] += size(first)
            return function(first, *others)

        monkeypatch.setattr(module, name, counted)

    count("planned", decide, "plan_hostname")
    count("read", selection.SourceRequest, "of")
    count("placed", selection, "place")
    count("evaluated", core_cache, "evaluate_record_set")
    count("composed", core_controller, "compose", lambda inputs: len(inputs.record_sets))
    return counts


@pytest.fixture
def fleet(request: pytest.FixtureRequest) -> Iterator[Fleet]:
    """A fleet that has just become live, so that all its states are recent."""
    with run_fleet(zones=1) as created:
        created.expose(range(getattr(request, "param", HOSTNAMES)), OLD)
        created.cluster.restore_managers()
        created.cluster.world.sleep(30)
        yield created


def test_restart_writes_nothing_for_unchanged_sources_and_takes_an_edit_first(
    fleet: Fleet, reconciles: dict[str, list[Hashable]]
) -> None:
    cluster, idle = fleet.cluster, Cost()
    cluster.remove_managers()
    cluster.listeners.append(idle.count)
    cluster.restore_managers()
    cluster.world.sleep(SETTLE_S)
    assert set(idle.writes) <= {"route53identities"}, "only the credentials are verified again"

    checked_before: list[int] = []

    def note_write(event: Event) -> None:
        if event.record.key.plural == RECORD_SETS.plural:
            checked_before.append(len(reconciles["endpoint"]))

    cluster.remove_managers()
    fleet.expose([HOSTNAMES - 1], NEW)
    reconciles.clear()
    cluster.listeners.append(note_write)
    with fleet.measure():
        cluster.restore_managers()
    assert reconciles["endpoint-ingress"][0] == ObjectKey("team2", f"app-{HOSTNAMES - 1}")
    assert checked_before[0] < HOSTNAMES == len(set(reconciles["endpoint"]))


@pytest.mark.parametrize("fleet", [FEW], indirect=True)
def test_edit_after_a_restart_does_not_wait_for_the_rest_of_its_zone(
    fleet: Fleet, work: Counter[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(core_cache, "MAX_RESUMED", 2)
    cluster, (site,), evaluated_before = fleet.cluster, fleet.sites, []

    def note_write(event: Event) -> None:
        if event.record.key.plural == ZONE_UNITS.plural:
            evaluated_before.append(work["evaluated"])

    cluster.remove_managers()
    cluster.apply(site.public.record_set(site.change(SHOP, "new")))
    cluster.listeners.append(note_write)
    work.clear()
    cluster.restore_managers()
    cluster.world.sleep(1)
    assert evaluated_before[0] <= 3
    assert work["evaluated"] == FEW + 1


@pytest.mark.parametrize("fleet", [FEW], indirect=True)
@pytest.mark.parametrize("is_guarded", [False, True])
def test_setting_that_changed_during_a_restart_reaches_every_record_or_the_guard(
    fleet: Fleet, is_guarded: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(core_cache, "MAX_RESUMED", 2)
    # Each reconcile's changes would pass the guard, unless they happened to meet in its window.
    monkeypatch.setattr(batches, "QUIET_PERIOD_S", 0)
    cluster, (site,), minimum_s = fleet.cluster, fleet.sites, 7200
    change_guard = {"maxPercent": 90, "minRecords": 1} if is_guarded else None

    cluster.remove_managers()
    zone_class = site.public.zone_class()
    cluster.patch(zone_class, {"spec": {"ttl": {"minimum": minimum_s}, "changeGuard": change_guard}})
    # The provider can accept the class before the zone has its turn.
    (stored,) = cluster.list(ZONE_CLASSES)
    for condition in stored["status"]["conditions"]:
        condition["observedGeneration"] = stored["metadata"]["generation"]
    cluster.apply(zone_class | {"status": stored["status"]}, subresource="status")
    cluster.restore_managers()
    cluster.world.sleep(SETTLE_S)

    ttls_s = [item["ttl"] for unit in cluster.list(ZONE_UNITS) for item in unit["spec"].get("recordSets", ())]
    assert len(ttls_s) == FEW
    assert ttls_s.count(minimum_s) == (0 if is_guarded else FEW)


@pytest.mark.parametrize("fleet", [FEW], indirect=True)
def test_bulk_of_one_namespace_repeats_little_work_and_delays_no_edit(fleet: Fleet, work: Counter[str]) -> None:
    cluster, (site,), bulk = fleet.cluster, fleet.sites, 4 * SHARE_OBJECTS
    units: list[bytes] = []
    cluster.listeners.append(
        lambda event: units.append(event.record.body) if event.record.key.plural == ZONE_UNITS.plural else None
    )
    work.clear()
    for number in range(bulk):
        expose(site, f"bulk-{number}", OLD)
    fleet.expose([0], NEW)
    cluster.world.sleep(SETTLE_S)

    def position(text: str) -> int:
        return next(index for index, body in enumerate(units) if text.encode() in body)

    assert position(NEW) < position(f'"bulk-{2 * SHARE_OBJECTS}"')
    assert records_at(site, f"bulk-{bulk - 1}") == {f"A {OLD}"}
    assert work["evaluated"] == bulk + 1
    # A hostname is planned to create its RecordSet, and to report that it is live.
    assert work["planned"] <= 2 * bulk + 3
    assert work["composed"] <= 10 * bulk


@pytest.mark.parametrize("fleet", [FEW], indirect=True)
def test_other_tasks_run_while_a_provider_plans_a_whole_zone(fleet: Fleet, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fairness, "TIME_SLICE_S", 0)
    uninterrupted: list[str] = []
    longest: Counter[str] = Counter()
    total: Counter[str] = Counter()

    def watch(owner: object, name: str) -> None:
        step = getattr(owner, name)

        def watched(*arguments: object) -> object:
            asyncio.get_running_loop().call_soon(uninterrupted.clear)
            uninterrupted.append(name)
            longest[name] = max(longest[name], uninterrupted.count(name))
            total[name] += 1
            return step(*arguments)

        monkeypatch.setattr(owner, name, watched)

    watch(Planner, "_plan_item")
    watch(Review, "check")
    watch(tracker, "compute_entries")
    with fleet.measure():
        fleet.expose(range(FEW), NEW)
    assert min(total.values()) >= FEW
    assert longest == {"_plan_item": 1, "check": 1, "compute_entries": 1}


def share_www(site: Site, name: str, target: str) -> None:
    source: dict[str, Any] = ingress(name) | {"spec": {"rules": [{"host": f"www.{site.domain}"}]}}
    source["metadata"]["annotations"] = {"external-dns.alpha.kubernetes.io/target": target}
    site.cluster.apply(source)


def test_another_source_of_a_hostname_causes_one_plan(work: Counter[str]) -> None:
    with run_tracked_zone("route53", admission=False) as (site, _):
        for number in range(100):
            share_www(site, f"route-{number}", OLD)
        site.cluster.world.sleep(SETTLE_S)
        work.clear()
        share_www(site, "one-more", OLD)
        site.cluster.world.sleep(SETTLE_S)
        assert (work["planned"], work["read"]) == (1, 101)
        assert {each["status"]["state"] for each in site.cluster.list(ENDPOINT_RECORD_SETS)} == {"Live"}


def test_change_guard_counts_the_hostnames_of_a_deleted_source_together() -> None:
    with run_tracked_zone("route53", admission=False) as (site, _):
        cluster, labels = site.cluster, [f"x{number}" for number in range(HOSTNAMES)]
        cluster.patch(site.public.zone_class(), {"spec": {"changeGuard": {"maxPercent": 90, "minRecords": 1}}})
        expose(site, "www", OLD, hostname=",".join(f"{each}.{site.domain}" for each in labels))
        cluster.world.sleep(SETTLE_S)
        cluster.delete(ingress("www"))
        cluster.world.sleep(SETTLE_S)
        assert all(records_at(site, each) for each in labels)


def test_shared_hostname_follows_its_sources_while_the_limit_is_lowered(monkeypatch: pytest.MonkeyPatch) -> None:
    with run_tracked_zone("route53", admission=False) as (site, _):

        def restart(limit: int, target: str) -> None:
            monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=limit))
            site.cluster.remove_managers()
            for number in range(FEW):
                share_www(site, f"route-{number}", target)
            site.cluster.restore_managers()
            site.cluster.world.sleep(SETTLE_S)
            assert records_at(site, "www") == {f"A {target}"}

        restart(FEW // 2, OLD)
        expose(site, "more", OLD)
        restart(1, NEW)
        assert generated_names(site) == ["www"]
        restart(FEW, OLD)
        assert generated_names(site) == ["more", "www"]


def addresses(count: int, first: int = 0) -> str:
    return ",".join(f"192.0.2.{number}" for number in range(first, first + count))


def test_namespace_gets_only_its_limit_and_keeps_what_it_has(
    work: Counter[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=3))
    with run_tracked_zone("route53", admission=False) as (site, _):
        cluster = site.cluster

        def published(namespace: str) -> list[str]:
            cluster.world.sleep(SETTLE_S)
            own = (each for each in cluster.list(RECORD_SETS) if each["metadata"]["namespace"] == namespace)
            return sorted(each["spec"]["name"] for each in own)

        expose(site, "large", OLD, target=addresses(11))
        assert published(SHOP) == ["large"]
        expose(site, "www", OLD, hostname=",".join(f"x{number}.{site.domain}" for number in range(200)))
        expose(site, "blog", OLD, OTHER_TEAM)
        assert (published(SHOP), published(OTHER_TEAM)) == (["large", "www"], ["blog"])
        assert work["placed"] < 50, "the excess causes no work"
        (refusal,) = (each for each in cluster.list(EVENTS) if each["reason"] == "HostnameRefused")
        assert "maxHostnamesPerNamespace" in str(refusal)

        monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=2))
        cluster.remove_managers()
        expose(site, "new", OLD)
        expose(site, "www", NEW)
        (www,) = (each for each in cluster.list(RECORD_SETS) if each["spec"]["name"] == "www")
        cluster.patch(www, {"metadata": {"annotations": {HOSTNAME_ANNOTATION: None}}})
        cluster.restore_managers()
        wait_for_records(site, "www", f"A {NEW}", timeout_s=SETTLE_S)
        assert published(SHOP) == ["large", "www"]

        cluster.delete(ingress("large"))
        assert (published(SHOP), records_at(site, "new")) == (["new", "www"], {f"A {OLD}"})


def generated_names(site: Site) -> list[str]:
    return sorted(each["spec"]["name"] for each in site.cluster.list(RECORD_SETS))


def test_hostname_counts_until_its_record_sets_are_gone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=1))
    with run_tracked_zone("route53", admission=False) as (site, _):
        cluster = site.cluster
        expose(site, "www", OLD)
        wait_for_records(site, "www", f"A {OLD}")
        # Another source takes the hostname over during the deletion delay.
        cluster.delete(ingress("www"))
        cluster.world.sleep(1)
        expose(site, "more", OLD)
        cluster.world.sleep(1)
        expose(site, "www", NEW)
        cluster.world.sleep(SETTLE_S)
        assert (generated_names(site), records_at(site, "www")) == (["www"], {f"A {NEW}"})


def test_sources_that_share_a_hostname_get_the_last_places(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=2))
    with run_tracked_zone("route53", admission=False) as (site, _):
        cluster = site.cluster
        expose(site, "old", OLD, target=addresses(11))
        cluster.world.sleep(2)
        expose(site, "www", OLD)
        cluster.world.sleep(2)
        share_www(site, "canary", OLD)
        share_www(site, "preview", OLD)
        cluster.world.sleep(SETTLE_S)
        assert generated_names(site) == ["old"]
        cluster.delete(ingress("old"))
        wait_for_records(site, "www", f"A {OLD}", timeout_s=2 * SETTLE_S)


def test_hostname_that_is_too_large_keeps_its_records_and_recovers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.apps.endpoint.budget.MAX_STEPS", 100)
    with run_tracked_zone("route53") as (site, _):
        cluster = site.cluster
        expose(site, "www", OLD)
        wait_for_records(site, "www", f"A {OLD}", timeout_s=SETTLE_S)
        share_www(site, "large", addresses(50))
        cluster.world.sleep(SETTLE_S)
        assert {each["status"]["reason"] for each in cluster.list(ENDPOINT_RECORD_SETS)} == {"HostnameTooLarge"}

        cluster.remove_managers()
        expose(site, "www", NEW)
        expose(site, "api", NEW)
        cluster.restore_managers()
        cluster.world.sleep(SETTLE_S)
        assert (records_at(site, "www"), records_at(site, "api")) == ({f"A {OLD}"}, {f"A {NEW}"})

        cluster.delete(ingress("large"))
        wait_for_records(site, "www", f"A {NEW}", timeout_s=SETTLE_S)


def test_published_hostnames_grow_only_into_free_room(work: Counter[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=6))
    with run_tracked_zone("route53", admission=False) as (site, _):
        cluster, labels = site.cluster, ("api", "blog", "www")

        def settle() -> list[int]:
            cluster.world.sleep(SETTLE_S)
            return [len(records_at(site, label)) for label in labels]

        def states() -> dict[str, str]:
            endpoints = cluster.list(ENDPOINT_RECORD_SETS)
            return {each["metadata"]["name"].split("-")[0]: each["status"]["state"] for each in endpoints}

        for label in labels:
            expose(site, label, OLD)
        assert settle() == [1, 1, 1]
        expose(site, "api", OLD, target=addresses(40))
        assert settle() == [40, 1, 1]
        expose(site, "blog", OLD, target=addresses(11))
        assert settle() == [40, 1, 1]
        assert states() == {"api": "Live", "blog": "Frozen", "www": "Live"}
        assert any("maxHostnamesPerNamespace" in str(each) and "blog" in str(each) for each in cluster.list(EVENTS))

        # What has not grown follows its source, and a restart admits nothing more.
        cluster.remove_managers()
        expose(site, "api", OLD, target=addresses(40, first=100))
        expose(site, "www", NEW)
        cluster.restore_managers()
        assert settle() == [40, 1, 1]
        assert ("A 192.0.2.100" in records_at(site, "api"), records_at(site, "www")) == (True, {f"A {NEW}"})

        share_www(site, "copy0", NEW)
        assert (settle(), states()["copy0"]) == ([40, 1, 1], "Live"), "a second source needs no room"
        work.clear()
        for number in range(1, FEW):
            share_www(site, f"copy{number}", addresses(1, first=number))
        assert (settle(), work["planned"]) == ([40, 1, 1], 0)
        assert (states()["www"], states()["copy0"]) == ("Frozen", "Frozen")

        # A frozen hostname outlives the source that wrote it, and is removed with the last one.
        cluster.delete(ingress("www"))
        assert settle() == [40, 1, 1]
        for number in range(FEW):
            cluster.delete(ingress(f"copy{number}"))
        wait_for_records(site, "www", timeout_s=SETTLE_S)
        assert settle() == [40, 11, 0]
        assert states() == {"api": "Live", "blog": "Live"}


def test_records_that_a_failure_keeps_count_against_the_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=3))
    with run_tracked_zone("route53", admission=False) as (site, _):
        expose(site, "large", OLD, target=addresses(30))
        site.cluster.world.sleep(SETTLE_S)
        expose(site, "large", OLD, target=f"large.{site.domain}")  # A hostname cannot be its own target.
        site.cluster.world.sleep(1)
        expose(site, "more", OLD)
        site.cluster.world.sleep(SETTLE_S)
        assert (len(records_at(site, "large")), generated_names(site)) == (30, ["large"])


def test_members_of_a_routing_policy_count_against_the_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=2))
    with run_tracked_zone("route53", admission=False) as (site, _):

        def request(label: str, members: int, target: str = "lb.example.net") -> list[str]:
            hostname = f"{label}.{site.domain}"
            routing = {"sets": [{"id": f"member-{number}", "weight": 1} for number in range(members)]}
            spec = {
                "hostnames": [hostname],
                "targets": [{"type": "Hostname", "value": target}],
                "overrides": [{"hostname": hostname, "options": {"routing": routing}}],
            }
            kind = {"apiVersion": ENDPOINT_RECORD_SETS.api_version, "kind": ENDPOINT_RECORD_SETS.kind}
            site.cluster.apply(kind | {"metadata": {"namespace": SHOP, "name": label}, "spec": spec})
            site.cluster.world.sleep(5)
            return generated_names(site)

        assert request("large", 21) == []
        assert request("large", 20) == ["large"]
        assert request("large", 1, target=f"large.{site.domain}") == ["large"]  # The failure keeps all members.
        assert request("more", 1) == ["large"]


def test_records_that_are_being_replaced_give_no_room_to_grow(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=2))
    with run_tracked_zone("route53", admission=False) as (site, _):
        cluster = site.cluster

        def request_ipv6(count: int) -> int:
            expose(site, "www", OLD, target=",".join(f"2001:db8::{number + 1}" for number in range(count)))
            cluster.world.sleep(5)
            return sum(len(each["spec"].get("aaaa", {}).get("addresses", ())) for each in cluster.list(RECORD_SETS))

        for label in ("large", "www"):
            expose(site, label, OLD)
            wait_for_records(site, label, f"A {OLD}")
        expose(site, "large", OLD, target=addresses(50))
        cluster.world.sleep(5)
        (www,) = (each for each in cluster.list(RECORD_SETS) if each["spec"]["name"] == "www")
        cluster.patch(www, {"metadata": {"finalizers": [*www["metadata"].get("finalizers", ()), "example.com/slow"]}})
        assert (request_ipv6(10), request_ipv6(20)) == (10, 10)


def test_record_set_with_invalid_records_does_not_stop_its_hostname() -> None:
    with run_tracked_zone("route53", admission=False) as (site, _):
        expose(site, "www", OLD)
        wait_for_records(site, "www", f"A {OLD}")
        (www,) = site.cluster.list(RECORD_SETS)
        metadata = {key: www["metadata"][key] for key in ("namespace", "labels", "annotations")} | {"name": "invalid"}
        spec = {key: www["spec"][key] for key in ("zoneRef", "provider", "name", "ttl")}
        spec |= {"type": "SRV", "srv": {"records": [{"priority": 0, "weight": 0, "port": 1, "target": "a..b"}]}}
        site.cluster.apply({"apiVersion": www["apiVersion"], "kind": www["kind"], "metadata": metadata, "spec": spec})
        expose(site, "www", NEW)
        wait_for_records(site, "www", f"A {NEW}")


def test_deleted_sources_without_record_sets_leave_no_usage(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=1))
    with run_tracked_zone("route53", admission=False) as (site, _):
        cluster = site.cluster
        annotations = {"external-dns.alpha.kubernetes.io/target": OLD}
        for name in ("early", "late"):
            metadata = ingress(name)["metadata"] | {"annotations": annotations}
            cluster.apply(ingress(name) | {"metadata": metadata, "spec": {"rules": [{"host": "outside.example.org"}]}})
            cluster.world.sleep(2)
        for name in ("early", "late"):
            cluster.delete(ingress(name))
            cluster.world.sleep(2)
        expose(site, "www", OLD)
        wait_for_records(site, "www", f"A {OLD}", timeout_s=2 * SETTLE_S)
