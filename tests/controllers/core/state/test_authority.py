"""The authority rule over several zones. All objects share one creationTimestamp, and no state survives between compositions."""

from dataclasses import replace

import pytest

from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL
from controllers.core.preview.zone_diff import make_plan
from tests.controllers.core import build
from tests.controllers.core.state.nested_zones import (
    CHILD,
    CONFLICT,
    DENIED,
    OK,
    PARENT,
    Cluster,
    key,
    selector,
)


@pytest.fixture
def cluster() -> Cluster:
    return Cluster()


@pytest.mark.parametrize(
    ("grant", "reason"), [("b team NS", OK), ("b team A", DENIED), ("b other NS", DENIED), ("c team NS", DENIED)]
)
def test_child_needs_ns_grant_for_its_name(cluster: Cluster, grant: str, reason: str) -> None:
    cluster.zone(PARENT, grant)
    assert cluster.zone(CHILD) == reason
    assert (key(CHILD) in cluster.units) == (reason == OK)


@pytest.mark.parametrize(
    ("record", "reason"),
    [("a team ns1.example.com", OK), ("a team ns.vendor.test", DENIED), ("c team ns1.example.com", DENIED)],
)
def test_only_owners_delegation_to_same_servers_is_consent(cluster: Cluster, record: str, reason: str) -> None:
    cluster.zone(PARENT, "c team NS")
    assert cluster.record(record) == OK
    cluster.zone(PARENT)
    assert cluster.zone(CHILD) == reason


def test_delegation_does_not_override_another_namespaces_grant(cluster: Cluster) -> None:
    cluster.zone(PARENT, "b team NS")
    cluster.record("a team ns1.example.com")
    assert cluster.zone("c/team.example.com") == DENIED
    assert cluster.zone(CHILD) == OK
    cluster.zone(PARENT, "c team NS")
    assert cluster.reason(CHILD) == OK


def test_domain_is_exclusive_across_classes_and_providers(cluster: Cluster) -> None:
    cluster.zone(PARENT, "b .* NS")
    cluster.declare("b/example.com", provider={"name": "other.test", "version": "v1"}, zoneClassRef={"name": "other"})
    assert cluster.directory.is_denied(cluster.zones[key("b/example.com")])
    assert cluster.zone("a/twin", domainName="example.com") == OK


def test_later_parent_zone_does_not_affect_existing_zones(cluster: Cluster) -> None:
    cluster.zone(PARENT)
    assert cluster.zone("b/com") == OK
    assert cluster.reason(PARENT) == OK
    assert cluster.zone("a/new.example.com") == OK
    assert cluster.zone("a/twin", domainName="example.com") == OK
    assert cluster.record("b www.example", "b/com") == CONFLICT
    assert cluster.zone(CHILD) == DENIED


def test_later_intermediate_zone_does_not_affect_existing_zones(cluster: Cluster) -> None:
    cluster.zone(PARENT, "b team NS", "c db.team NS")
    cluster.zone("c/db.team.example.com")
    assert cluster.zone(CHILD) == OK
    assert cluster.reason("c/db.team.example.com") == OK
    assert cluster.record("a team ns1.example.com") == OK


@pytest.mark.parametrize(("sleeper", "reason"), [(CHILD, DENIED), ("b/example.com", DENIED), ("b/com", OK)])
def test_old_zone_that_becomes_valid_has_no_seniority(cluster: Cluster, sleeper: str, reason: str) -> None:
    assert cluster.zone(sleeper, zoneClassRef={"name": "late"}) == "ZoneClassNotResolved"
    old = cluster.zones[key(sleeper)]
    cluster.zones[old.key] = replace(old, meta=replace(old.meta, creation_timestamp="2020-01-01T00:00:00Z"))
    assert cluster.zone(PARENT) == OK
    cluster.classes[key("b/late")] = cluster.classes[key("team/hosted")]
    assert (cluster.reason(sleeper), cluster.reason(PARENT)) == (reason, OK)


def test_parent_goes_first_when_created_in_the_same_second(cluster: Cluster) -> None:
    cluster.declare("c/example.com")
    assert cluster.zone(CHILD) == "Reconciling"
    assert (cluster.reason("c/example.com"), cluster.reason(CHILD)) == (OK, DENIED)


def test_revocation_freezes_descendants(cluster: Cluster) -> None:
    grandchild = "b/db.team.example.com"
    cluster.zone(PARENT, "b team NS")
    assert (cluster.zone(CHILD), cluster.zone(grandchild), cluster.record("b www", CHILD)) == (OK, OK, OK)
    cluster.zone(PARENT)
    before = dict(cluster.units)
    assert {cluster.reason(CHILD), cluster.reason(grandchild), cluster.zone("b/new.team.example.com")} == {DENIED}
    assert cluster.record("b new", CHILD) == "ZoneNotAccepted"
    assert cluster.units == before
    del cluster.zones[key(CHILD)], cluster.units[key(CHILD)]
    assert cluster.reason(grandchild) == DENIED
    del cluster.zones[key(PARENT)], cluster.units[key(PARENT)]
    assert cluster.reason(grandchild) == OK


def test_child_zone_that_was_admitted_without_its_parent_stays(cluster: Cluster) -> None:
    legacy = Cluster()
    legacy.zone(CHILD)
    cluster.zone(PARENT)
    cluster.units.update(legacy.units)
    assert cluster.zone(CHILD) == OK
    assert cluster.units[key(CHILD)] == legacy.units[key(CHILD)]


@pytest.mark.parametrize("record", ["a x.team", "c db.x.team", "c *.x.team", "c x.team ns.test", "c team ns.test"])
@pytest.mark.parametrize("record_first", [True, False])
def test_consented_child_and_foreign_record_conflict(cluster: Cluster, record: str, record_first: bool) -> None:
    child = "b/x.team.example.com"
    cluster.zone(PARENT, "b x.team NS", "c .* A NS")
    if record_first:
        assert (cluster.record(record), cluster.zone(child)) == (OK, DENIED)
    else:
        assert (cluster.zone(child), cluster.record(record)) == (OK, CONFLICT)


def test_owner_can_split_zone_when_generated_records_can_move(cluster: Cluster) -> None:
    cluster.zone(PARENT, "b .* A")
    cluster.record("b www.eu", labels={MANAGED_BY_LABEL: ENDPOINT_MANAGER})
    assert cluster.zone("a/eu.example.com") == DENIED
    assert cluster.zone("a/eu.example.com", "b www A") == OK


@pytest.mark.parametrize("other", ["a db.team", "a team", "a *.team", "c x.y.team", "c sub.team ns.test"])
@pytest.mark.parametrize("order", [1, -1])
def test_delegation_and_foreign_record_conflict(cluster: Cluster, other: str, order: int) -> None:
    cluster.zone(PARENT, "b team NS", "c .* A NS")
    assert [cluster.record(each) for each in ["b team ns.test", other][::order]] == [OK, CONFLICT]
    assert cluster.record("a myteam") == OK


def test_glue_is_allowed_but_cannot_capture_a_record(cluster: Cluster) -> None:
    cluster.zone(PARENT, "b .* NS")
    assert (cluster.record("b one ns.one.example.com"), cluster.record("a ns.one")) == (OK, OK)
    assert (cluster.record("a db.two"), cluster.record("b two db.two.example.com")) == (OK, CONFLICT)


def test_only_owner_can_delegate_over_revoked_records(cluster: Cluster) -> None:
    cluster.zone(PARENT, "c .* A")
    cluster.record("c db.team")
    cluster.zone(PARENT, "b team NS")
    assert (cluster.record("b team ns.test"), cluster.record("a team ns.test")) == (CONFLICT, OK)


@pytest.mark.parametrize("suffix", ["", ".apps"])
def test_empty_non_terminal_cannot_mask_foreign_wildcard(cluster: Cluster, suffix: str) -> None:
    cluster.zone(PARENT, "b x[.].*|shop.* A")
    cluster.record(f"a *{suffix}")
    assert cluster.record(f"b x.www{suffix}") == CONFLICT
    assert cluster.record(f"b x.shop{suffix}") == OK
    assert (cluster.record(f"a db{suffix}"), cluster.record(f"b x.db{suffix}")) == (OK, OK)


def test_class_restricts_domains_per_namespace() -> None:
    cluster = Cluster(domains=[{**selector("a"), "names": ["example.com"]}])
    assert {cluster.zone(each) for each in ("a/com", "a/myexample.com", "b/com", CHILD)} == {"NotAllowedByZoneClass"}
    assert {cluster.zone(PARENT), cluster.zone("a/eu.example.com")} == {OK}


def test_class_restricts_adoption_per_namespace() -> None:
    cluster = Cluster(adoption={"from": "Selector", **selector("a")})
    assert cluster.zone("b/b.test", adoption={"id": "Z1"}) == "NotAllowedByZoneClass"
    assert cluster.zone("b/b.test") == OK
    # The class allows this one; the test Provider has no adoption schema.
    assert cluster.zone("a/a.test", adoption={"id": "Z1"}) == "InvalidProvider"


@pytest.mark.parametrize("existing", [True, False])
def test_plan_reports_missing_consent(cluster: Cluster, existing: bool) -> None:
    if existing:
        cluster.zone(PARENT, "b team NS")
        cluster.zone(CHILD)
    before = cluster.world()
    cluster.declare(PARENT)
    cluster.declare(CHILD)
    reasons = {each.key: each.result.reason for each in make_plan(before, cluster.world()).zones if each.result}
    assert reasons[key(CHILD)] == DENIED


@pytest.mark.parametrize(
    ("one", "other", "reason"),
    [
        ("b old DNAME", "c x.y.old", CONFLICT),
        ("a old DNAME", "a *.old", CONFLICT),
        ("b @ DNAME", "a www", CONFLICT),
        ("b old DNAME", "b old ns.test", CONFLICT),
        ("b old DNAME", "c old", OK),
        ("b @ DNAME", "a @", OK),
        ("b team ns.test", "b team DS", OK),
        ("b team ns.test", "a team DS", OK),
        ("b team ns.test", "c team DS", CONFLICT),
        ("b team ns.test", "a x.team DS", CONFLICT),
    ],
)
def test_dname_and_ds_conflicts_do_not_depend_on_order(one: str, other: str, reason: str) -> None:
    for first, second in ((one, other), (other, one)):
        cluster = Cluster()
        cluster.zone(PARENT, "b .* NS DS DNAME", "c .* A DS")
        assert (cluster.record(first), cluster.record(second)) == (OK, reason)


def test_child_zone_is_protected_from_foreign_dname_and_ds(cluster: Cluster) -> None:
    cluster.zone(PARENT, "b .* NS DS", "c .* DS DNAME")
    assert cluster.zone(CHILD) == OK
    assert {cluster.record(each) for each in ("c @ DNAME", "c team DNAME", "c team DS")} == {CONFLICT}
    assert (cluster.record("a team ns.test"), cluster.record("b team DS")) == (OK, OK)
    assert cluster.record("b old DNAME") == "NotAllowedByZone"
    assert cluster.record("c old DNAME") == OK
    assert cluster.zone("b/x.old.example.com") != OK


@pytest.mark.parametrize(("earlier", "reason"), [(DENIED, DENIED), ("NotAllowedByZoneClass", OK)])
def test_denied_zone_stays_denied_after_the_holder_is_deleted(cluster: Cluster, earlier: str, reason: str) -> None:
    cluster.declare(PARENT)
    cluster.report(PARENT, "False", earlier)
    assert cluster.reason(PARENT) == reason


@pytest.mark.parametrize("zone", [CHILD, "a/twin"])
def test_denied_zone_is_accepted_once_the_holder_allows_it(cluster: Cluster, zone: str) -> None:
    cluster.zone(PARENT, "b team NS")
    cluster.declare(zone, domainName="team.example.com" if zone == CHILD else "example.com")
    cluster.report(zone, "False", DENIED)
    assert cluster.reason(zone) == OK


@pytest.mark.parametrize(
    ("status", "reported", "reason"),
    [("Unknown", "Reconciling", "Reconciling"), ("Unknown", "ReconcileError", OK), ("False", "InvalidAdoption", OK)],
)
def test_zone_waits_only_for_an_older_zone_that_can_succeed(
    cluster: Cluster, status: str, reported: str, reason: str
) -> None:
    cluster.declare(PARENT)
    cluster.report(PARENT, status, reported)
    assert cluster.zone(CHILD) == reason


def test_zone_does_not_wait_for_a_terminating_zone(cluster: Cluster) -> None:
    cluster.declare(PARENT)
    old = cluster.zones[key(PARENT)]
    cluster.zones[old.key] = replace(old, meta=replace(old.meta, deletion_timestamp=build.NOW))
    assert cluster.zone(CHILD) == OK


def test_child_zone_may_hide_its_own_namespaces_records(cluster: Cluster) -> None:
    cluster.zone(PARENT, "b .* A NS")
    assert (cluster.record("b www.team"), cluster.zone(CHILD)) == (OK, OK)


@pytest.mark.parametrize("record", ["c @", "c other ns.test", "c old DNAME"])
def test_child_zone_ignores_records_that_do_not_redirect_its_name(cluster: Cluster, record: str) -> None:
    cluster.zone(PARENT, "b team NS", "c .* A NS DNAME")
    assert (cluster.record(record), cluster.zone(CHILD)) == (OK, OK)


@pytest.mark.parametrize(("child", "reason"), [("a/team.example.com", OK), (CHILD, DENIED)])
def test_only_owners_child_zone_may_hide_revoked_records(cluster: Cluster, child: str, reason: str) -> None:
    cluster.zone(PARENT, "c .* A")
    cluster.record("c db.team")
    cluster.zone(PARENT, "b team NS")
    assert cluster.zone(child) == reason


@pytest.mark.parametrize(
    ("record", "reason"), [("b team ns.test", OK), ("c team ns.test", CONFLICT), ("c other ns.test", OK)]
)
def test_delegation_cannot_hide_another_namespaces_child_zone(cluster: Cluster, record: str, reason: str) -> None:
    cluster.zone(PARENT, "b .* NS", "c .* NS")
    assert cluster.zone("b/x.team.example.com") == OK
    assert cluster.record(record) == reason


def test_zone_owner_may_mask_a_foreign_wildcard(cluster: Cluster) -> None:
    cluster.zone(PARENT, "b [*] A")
    assert (cluster.record("b *"), cluster.record("a x.www")) == (OK, OK)


def test_zone_owner_cannot_delegate_over_a_granted_record(cluster: Cluster) -> None:
    cluster.zone(PARENT, "c .* A")
    assert (cluster.record("c db.team"), cluster.record("a team ns.test")) == (OK, CONFLICT)


def test_zone_owner_cannot_delegate_inside_a_child_zone(cluster: Cluster) -> None:
    cluster.zone(PARENT, "b team NS")
    assert (cluster.zone(CHILD), cluster.record("a x.team ns.test")) == (OK, CONFLICT)


def test_generated_records_do_not_move_to_another_namespaces_child_zone(cluster: Cluster) -> None:
    cluster.zone(PARENT, "b team NS", "c .* A")
    cluster.record("c www.team", labels={MANAGED_BY_LABEL: ENDPOINT_MANAGER})
    assert cluster.zone(CHILD, "c www A") == DENIED


def test_granted_child_zone_cannot_capture_a_name_server(cluster: Cluster) -> None:
    servers = {"nameServers": [{"name": "ns1.team.example.com"}]}
    shared = build.zone_class(allowedZones={"namespaces": {"from": "All"}}, parameters=servers)
    cluster.classes[shared.key] = shared
    cluster.zone(PARENT, "b .* NS")
    assert (cluster.zone(CHILD), cluster.zone("b/other.example.com")) == (DENIED, OK)
    assert cluster.directory.evaluate(cluster.zones[key(CHILD)]).result.message.startswith("team.example.com contains")
    cluster.declare("a/team.example.com")
    assert not cluster.directory.is_denied(cluster.zones.pop(key("a/team.example.com")))
    assert (cluster.record("a team ns1.team.example.com"), cluster.reason(CHILD)) == (OK, OK)
