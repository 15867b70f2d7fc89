"""A change that Route 53 is propagating delays its record's Programmed, and no other change."""

from collections.abc import Iterator
from typing import Final
from unittest.mock import patch

import pytest

from controllers.api.group import RECORD_SETS
from controllers.providers.route53.config import MAX_PENDING_CHANGES
from controllers.providers.shared.lifecycle import reconciler
from controllers.providers.shared.lifecycle.store import StatusStore
from tests.product.harness import is_programmed
from tests.simulation.orphans import SETTLE_S, publish, run_tracked_zone
from tests.simulation.tracked_zones import (
    BALANCER,
    OTHER_BALANCER,
    check_drift,
    expose,
    hosted_zone,
    ingress,
    list_entries,
)
from tests.simulator.backends import Route53Backend
from tests.simulator.cluster import Object
from tests.simulator.site import OTHER_TEAM, PLATFORM, SHOP, Change, Site, only, wait_until_programmed

pytestmark = pytest.mark.slow

PENDING_S: Final = 50.0
POLL_S: Final = 5.0
PROMPT_S: Final = 2.0
DAY_S: Final = 86_400.0


class SlowZone:
    """A tracked zone with the settled records `www` and `api`, whose further changes are PENDING for PENDING_S."""

    def __init__(self, site: Site) -> None:
        backend = site.cluster.backends["route53"]
        assert isinstance(backend, Route53Backend)
        self.site, self.cluster, self.world = site, site.cluster, site.cluster.world
        self.backend, self.aws, self.service = backend, backend._aws, backend._aws.route53
        self.www, self.api = publish(site, SHOP, "www"), publish(site, SHOP, "api")
        self.world.sleep(SETTLE_S)
        self.service.pending_s = lambda: PENDING_S

    def manifest(self, change: Change) -> Object:
        return self.site.public.record_set(change)

    def request(self, label: str, author: str = SHOP) -> Change:
        change = self.site.change(author, label)
        self.cluster.apply(self.manifest(change))
        return change

    def is_listed(self, change: Change) -> bool:
        return self.site.public.answers(change.label) == only(change.value)

    def send(self, label: str) -> Change:
        """Give a name a new address, and require that Route 53 gets it promptly."""
        change = self.request(label)
        self.world.sleep(PROMPT_S)
        assert self.is_listed(change)
        return change

    def is_programmed(self, change: Change) -> bool:
        return is_programmed(self.cluster.get(self.manifest(change)) or {})

    def reason_of(self, change: Change) -> str:
        conditions = (self.cluster.get(self.manifest(change)) or {})["status"]["conditions"]
        return str(next(each["reason"] for each in conditions if each["type"] == "Programmed"))

    def expect_programmed_at(self, change: Change, insync_at: float, slack_s: float = POLL_S + PROMPT_S) -> None:
        while not self.is_programmed(change):
            assert self.world.now < insync_at + slack_s, self.reason_of(change)
            self.world.sleep(0.5)
        assert self.world.now >= insync_at, "Programmed while the change is PENDING"
        assert self.is_listed(change)

    def finish_changes(self) -> None:
        self.service.pending_s = lambda: 0.0
        self.service.complete_changes()
        self.world.sleep(SETTLE_S)

    def restart(self) -> None:
        self.cluster.remove_managers()
        self.cluster.restore_managers()


@pytest.fixture
def zone() -> Iterator[SlowZone]:
    with run_tracked_zone("route53") as (site, _):
        yield SlowZone(site)
        assert not site.cluster.world.logged_errors()


@pytest.mark.parametrize("restarts", [False, True])
def test_each_record_waits_only_for_its_own_change(zone: SlowZone, restarts: bool) -> None:
    insync_at = {}
    for label in ("www", "new", "api"):
        sent_at = zone.world.now
        insync_at[zone.send(label)] = sent_at + PENDING_S
        zone.world.sleep(8.0)
    if restarts:
        zone.restart()
    for change, time in insync_at.items():
        zone.expect_programmed_at(change, time)
        assert sum(f"'{change.value}'" in str(call.request) for call in zone.aws.calls) == 1
    zone.finish_changes()
    assert list_entries(zone.site) == {f"{each.label} {each.value}" for each in insync_at}


@pytest.mark.parametrize("is_undone", [False, True])
def test_second_edit_of_a_pending_record_is_sent_and_awaited(zone: SlowZone, is_undone: bool) -> None:
    zone.send("www")
    zone.world.sleep(20.0)
    second, sent_at = zone.www if is_undone else zone.site.change(SHOP, "www"), zone.world.now
    zone.cluster.apply(zone.manifest(second))
    zone.world.sleep(PROMPT_S)
    assert zone.is_listed(second)
    zone.expect_programmed_at(second, sent_at + PENDING_S)


def test_undoing_an_unsent_edit_still_awaits_the_pending_change(zone: SlowZone) -> None:
    sent_at, first = zone.world.now, zone.send("www")
    zone.service.refuses_while_pending = True
    zone.request("www")
    zone.world.sleep(PROMPT_S)
    zone.cluster.apply(zone.manifest(first))
    zone.expect_programmed_at(first, sent_at + PENDING_S)


@pytest.mark.parametrize("restarts", [False, True])
def test_deletion_of_a_pending_record_keeps_its_entry_until_insync(zone: SlowZone, restarts: bool) -> None:
    new = zone.send("new")
    zone.service.pending_s = lambda: DAY_S
    zone.cluster.delete(zone.manifest(new))
    zone.world.sleep(PROMPT_S)
    assert zone.site.public.answers("new") == only()
    competitor = zone.site.change(OTHER_TEAM, "new", "AAAA")
    zone.cluster.apply(zone.manifest(competitor))
    if restarts:
        zone.restart()
    check_drift(zone.site)
    zone.send("other")  # This writes a revision of the snapshot.
    assert zone.cluster.get(zone.manifest(new)) is not None
    assert f"new {new.value}" in list_entries(zone.site)
    assert zone.site.public.answers("new", "AAAA") == only()

    zone.finish_changes()
    assert zone.cluster.get(zone.manifest(new)) is None
    assert f"new {new.value}" not in list_entries(zone.site)
    assert zone.is_programmed(competitor)


def test_recovered_record_awaits_the_change_of_its_predecessor(zone: SlowZone) -> None:
    zone.cluster.patch(
        zone.site.public.zone_class(),
        {"spec": {"parameters": {"recordDeletionPolicy": "Retain", "zoneDeletionPolicy": "Retain"}}},
    )
    zone.world.sleep(POLL_S)
    sent_at, new = zone.world.now, zone.send("new")
    zone.cluster.delete(zone.manifest(new))
    zone.world.sleep(PROMPT_S)
    zone.cluster.apply(zone.manifest(new))
    zone.expect_programmed_at(new, sent_at + PENDING_S)


@pytest.mark.parametrize("label", ["www", "api"], ids=["pending record", "settled record"])
@pytest.mark.parametrize("applied", [False, True])
def test_lost_response_makes_nothing_programmed_early(zone: SlowZone, label: str, applied: bool) -> None:
    zone.send("www")
    zone.world.sleep(15.0)
    zone.backend.disconnect_next_batch(applied=applied)
    sent_at, change = zone.world.now, zone.request(label)
    zone.world.sleep(POLL_S)
    assert zone.is_listed(change)
    zone.send("other")
    zone.expect_programmed_at(change, sent_at + PENDING_S, slack_s=15.0)


def test_service_that_takes_one_change_at_a_time_starves_nothing(zone: SlowZone) -> None:
    zone.service.refuses_while_pending = True
    requested_at = {}
    for number in range(24):
        requested_at[zone.request({3: "www", 9: "api"}.get(number, f"new-{number}"))] = zone.world.now
        zone.world.sleep(15.0)
        # New records take two changes, and can just have missed the two of the records before them.
        overdue = [each for each, time in requested_at.items() if zone.world.now - time > 4 * (PENDING_S + 15.0)]
        assert all(map(zone.is_listed, overdue))
        if zone.service.pending_changes(hosted_zone(zone.site).id):
            accepted = [call for call in zone.aws.calls if "ChangeBatch" in call.request and not call.code]
            pending = [each for each in requested_at if f"'{each.value}'" in str(accepted[-1].request)]
            assert not any(map(zone.is_programmed, pending))
    zone.world.poll_until(lambda: all(map(zone.is_programmed, requested_at)), "all records", 900.0)
    assert 0 < sum(call.code == "PriorRequestNotComplete" for call in zone.aws.calls) < 5 * len(requested_at)
    zone.finish_changes()
    assert list_entries(zone.site) == {f"{each.label} {each.value}" for each in requested_at}


def test_changes_are_deferred_at_the_bound(zone: SlowZone) -> None:
    zone.service.pending_s = lambda: DAY_S
    for _ in range(MAX_PENDING_CHANGES):
        zone.send("www")
        zone.world.sleep(POLL_S)
    deferred = [zone.request("www"), zone.request("api")]
    zone.world.sleep(SETTLE_S)
    assert not any(map(zone.is_listed, deferred))
    assert set(map(zone.reason_of, deferred)) == {"ProviderChangeDeferred"}
    zone.finish_changes()
    assert all(zone.is_listed(each) and zone.is_programmed(each) for each in deferred)


def test_poll_takes_one_request_and_does_not_load_the_zone(zone: SlowZone) -> None:
    zone.send("www")
    zone.send("api")
    zone.aws.calls.clear()
    with patch.object(reconciler, "StatusStore", wraps=StatusStore) as load:
        zone.world.sleep(4 * POLL_S)
    assert [each.operation for each in zone.aws.calls] == 4 * ["GetChange"]
    assert not load.called


def test_pending_change_delays_neither_the_snapshot_nor_a_drift_check(zone: SlowZone) -> None:
    zone.service.pending_s = lambda: DAY_S
    www = zone.send("www")
    zone.world.sleep(SETTLE_S)
    assert f"www {www.value}" in list_entries(zone.site)
    zone.backend.set_addresses(zone.site.domain, f"api.{zone.site.domain}", "203.0.113.1")
    zone.world.poll_until(lambda: zone.is_listed(zone.api), "the drift check", 700.0)
    assert not zone.is_programmed(www)


def test_alias_does_not_wait_for_its_target_to_propagate(zone: SlowZone) -> None:
    alias = zone.manifest(zone.site.change(PLATFORM, "alias"))
    del alias["spec"]["a"], alias["spec"]["ttl"]
    target = {"dnsName": f"new.{zone.site.domain}.", "hostedZoneID": hosted_zone(zone.site).id}
    alias["spec"]["options"] = {"alias": target | {"evaluateTargetHealth": False}}
    zone.cluster.apply(alias)
    zone.send("new")
    zone.world.sleep(POLL_S)
    assert any("AliasTarget" in each.wire for each in hosted_zone(zone.site).records.values())
    wait_until_programmed(zone.cluster, alias)


def test_both_aliases_of_a_hostname_share_a_batch(zone: SlowZone) -> None:
    for balancer in (BALANCER, OTHER_BALANCER, BALANCER):
        zone.aws.calls.clear()
        expose(zone.site, "app", balancer)
        zone.world.sleep(POLL_S)
        aliases = [str(call.request).count("AliasTarget") for call in zone.aws.calls]
        assert list(filter(None, aliases)) == [2]
    zone.finish_changes()
    assert all(map(is_programmed, zone.cluster.list(RECORD_SETS)))


def listed_types(zone: SlowZone, label: str) -> set[str]:
    records = hosted_zone(zone.site).records.values()
    return {each.wire["Type"] for each in records if each.wire["Name"].startswith(f"{label}.")}


def test_pending_type_change_can_be_undone_repeatedly(zone: SlowZone) -> None:
    for target, record_type in 3 * [("192.0.2.7", "A"), ("lb.example.net", "CNAME")]:
        expose(zone.site, "app", target)
        zone.world.sleep(POLL_S + PROMPT_S)
        assert listed_types(zone, "app") == {record_type}
    zone.finish_changes()
    assert listed_types(zone, "app") == {"CNAME"}
    assert all(map(is_programmed, zone.cluster.list(RECORD_SETS)))


def test_pending_deletion_of_an_ingress_can_be_undone(zone: SlowZone) -> None:
    expose(zone.site, "app", "192.0.2.7")
    zone.world.sleep(2 * PENDING_S)
    zone.cluster.delete(ingress("app", SHOP))
    zone.world.poll_until(lambda: not listed_types(zone, "app"), "the deletion", 900.0)
    expose(zone.site, "app", "192.0.2.7")
    zone.world.sleep(PROMPT_S)
    assert listed_types(zone, "app") == {"A"}
    zone.finish_changes()
    assert listed_types(zone, "app") == {"A"}
    assert "app 192.0.2.7" in list_entries(zone.site)
