"""Tables for the parts of the authority rule that concern views, renames, moves and overlapping records."""

from dataclasses import replace
from typing import Any
from unittest.mock import Mock

import pytest

from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL
from controllers.api.group import GROUP, MOVE_TO
from controllers.api.zone_unit import ZoneUnitStatus
from controllers.core.state.authority import AuthorityResult
from controllers.core.state.parts import build_item
from tests.controllers.core import build
from tests.controllers.core.state.nested_zones import CHILD, CONFLICT, DENIED, OK, PARENT, Cluster, key

type Fields = dict[str, Any]
OWN_CHILD, TWIN, HEIR = "a/team.example.com", "a/twin", "b/example.com"
INTERNAL: Fields = {"zoneClassRef": {"namespace": "team", "name": "lan"}}
COVERING: Fields = {"sources": {"coverChildZones": True}}
GENERATED = {MANAGED_BY_LABEL: ENDPOINT_MANAGER}


@pytest.fixture
def cluster() -> Cluster:
    found = Cluster()
    lan = build.zone_class(allowedZones={"namespaces": {"from": "All"}}, parameters={"serverGroup": "lan"})
    found.classes[key("team/lan")] = replace(lan, meta=replace(lan.meta, name="lan"))
    return found


def edit_metadata(objects: dict[Any, Any], name: str, **fields: Any) -> None:
    found = objects[key(name)]
    objects[key(name)] = replace(found, meta=replace(found.meta, **fields))


def evaluate(cluster: Cluster, zone: str) -> AuthorityResult:
    return cluster.directory.evaluate(cluster.zones[key(zone)])


def in_other_views(cluster: Cluster) -> list[str]:
    return [str(each.key) for each in cluster.directory.children_in_other_views(cluster.zones[key(PARENT)])]


@pytest.mark.parametrize(
    ("parent", "deleted_at", "has_public_twin", "expected"),
    [
        pytest.param({}, None, False, [OWN_CHILD], id="only internal"),
        pytest.param({}, build.NOW, False, [OWN_CHILD], id="terminating"),
        pytest.param({}, None, True, [], id="also public"),
        pytest.param(COVERING, None, False, [], id="covered by the parent"),
    ],
)
def test_internal_child_takes_hostnames_from_public_parent(
    cluster: Cluster, parent: Fields, deleted_at: str | None, has_public_twin: bool, expected: list[str]
) -> None:
    cluster.zone(PARENT, **parent)
    assert cluster.zone(OWN_CHILD, **INTERNAL) == OK
    edit_metadata(cluster.zones, OWN_CHILD, deletion_timestamp=deleted_at)
    if has_public_twin:
        cluster.zone(TWIN, domainName="team.example.com")
    assert in_other_views(cluster) == expected


@pytest.mark.parametrize(("deleted_at", "expected"), [(None, [OWN_CHILD]), (build.NOW, [])])
def test_terminating_child_returns_hostnames_to_an_internal_parent(
    cluster: Cluster, deleted_at: str | None, expected: list[str]
) -> None:
    lab = build.zone_class(allowedZones={"namespaces": {"from": "All"}}, parameters={"serverGroup": "lab"})
    cluster.classes[key("team/lab")] = replace(lab, meta=replace(lab.meta, name="lab"))
    cluster.zone(PARENT, **INTERNAL)
    assert cluster.zone(OWN_CHILD, zoneClassRef={"namespace": "team", "name": "lab"}) == OK
    edit_metadata(cluster.zones, OWN_CHILD, deletion_timestamp=deleted_at)
    assert in_other_views(cluster) == expected


def test_internal_child_takes_hostnames_before_it_has_a_zone_unit(cluster: Cluster) -> None:
    cluster.zone(PARENT)
    cluster.declare(OWN_CHILD, **INTERNAL)
    assert in_other_views(cluster) == [OWN_CHILD]


def test_class_gives_the_server_group_that_an_old_zone_unit_lacks(cluster: Cluster) -> None:
    cluster.zone(PARENT)
    cluster.zone(OWN_CHILD, **INTERNAL)
    unit = cluster.units[key(OWN_CHILD)]
    zone = unit.spec.zone.model_copy(update={"controller_name": None, "server_group": None})
    cluster.units[key(OWN_CHILD)] = replace(unit, spec=unit.spec.model_copy(update={"zone": zone}))
    assert in_other_views(cluster) == [OWN_CHILD]


@pytest.mark.parametrize(("record", "reason"), [("b www", OK), ("c www", CONFLICT), ("a www", OK), ("c new", OK)])
def test_renamed_zone_reserves_names_for_their_tenants(cluster: Cluster, record: str, reason: str) -> None:
    grants = ("b .* A", "c .* A")
    cluster.zone(PARENT, *grants)
    cluster.record("b www")
    cluster.zone(TWIN, *grants, domainName="example.com")
    assert cluster.record(record, TWIN) == reason


@pytest.mark.parametrize(
    ("tenant", "inherited", "is_accepted"),
    [("a", {}, True), ("b", {}, False), ("b", {"_acme-challenge.www TXT": {"b"}}, True)],
)
def test_renamed_zone_accepts_a_challenge_from_its_tenant_or_the_hostnames_holder(
    tenant: str, inherited: Fields, is_accepted: bool
) -> None:
    authority = AuthorityResult(inherited_names={"www": {"a"}, **inherited})
    challenge = build.record_set("r", "_acme-challenge.www", namespace=tenant, type="TXT", txt={"values": ["token"]})
    assert authority.check_inherited(build_item(challenge), build.zone()).accepted is is_accepted


@pytest.mark.parametrize(("year", "inherits"), [(2000, True), (2999, False)])
def test_names_are_inherited_only_from_an_older_zone(cluster: Cluster, year: int, inherits: bool) -> None:
    cluster.zone(PARENT, "b .* A")
    cluster.record("b www")
    cluster.zone(TWIN, domainName="example.com")
    edit_metadata(cluster.units, PARENT, creation_timestamp=f"{year}-01-01T00:00:00Z")
    assert ("www" in evaluate(cluster, TWIN).inherited_names) is inherits


@pytest.mark.parametrize(("provider", "expected"), [("hosted", [PARENT]), ("route53", [])])
def test_only_a_hosted_zone_replaces_another(cluster: Cluster, provider: str, expected: list[str]) -> None:
    cluster.zone(PARENT)
    cluster.declare(TWIN, domainName="example.com", provider={"name": f"{provider}.{GROUP}", "version": "v1alpha1"})
    assert [str(each.key) for each in evaluate(cluster, TWIN).replaces] == expected


@pytest.mark.parametrize(("domain", "reason"), [("example.com", OK), ("example.org", DENIED)])
def test_included_zone_consents_only_for_the_same_domain(cluster: Cluster, domain: str, reason: str) -> None:
    cluster.declare(TWIN, "b team NS", domainName=domain, **INTERNAL)
    cluster.report(TWIN, "False", "InvalidZoneClassRef")
    cluster.zone(PARENT, include={"name": "twin"})
    assert cluster.zone(CHILD) == reason


@pytest.mark.parametrize(
    ("named", "deleted_at", "moves"), [(HEIR, build.NOW, True), (HEIR, None, False), ("c/other", build.NOW, False)]
)
def test_domain_moves_from_a_terminating_zone_that_names_the_new_zone(
    cluster: Cluster, named: str, deleted_at: str | None, moves: bool
) -> None:
    cluster.zone(PARENT)
    edit_metadata(cluster.zones, PARENT, annotations={MOVE_TO: named}, deletion_timestamp=deleted_at)
    cluster.declare(HEIR)
    found = evaluate(cluster, HEIR)
    assert found.result.accepted is moves
    assert (found.moved_from is not None) is moves


@pytest.mark.parametrize(("child", "reason"), [(OWN_CHILD, OK), (CHILD, "Reconciling")])
def test_new_zone_waits_only_for_zones_of_other_namespaces(cluster: Cluster, child: str, reason: str) -> None:
    cluster.declare(PARENT)
    assert cluster.zone(child) == reason


@pytest.mark.parametrize(("order", "earlier"), [((PARENT, CHILD), set()), ((CHILD, PARENT), {"team"})])
def test_child_that_came_first_has_no_parent(cluster: Cluster, order: tuple[str, str], earlier: set[str]) -> None:
    for each in order:
        cluster.zone(each, "b team NS")
    assert evaluate(cluster, PARENT).earlier_children == earlier
    assert evaluate(cluster, PARENT).relatives is not None
    assert (evaluate(cluster, CHILD).relatives is None) is bool(earlier)


@pytest.mark.parametrize(
    ("child", "record", "labels", "advice"),
    [
        (OWN_CHILD, "c www.team", GENERATED, "Grant www to namespace c"),
        (OWN_CHILD, "c team", GENERATED, "Grant @ to namespace c"),
        (OWN_CHILD, "c www.team", {}, "Ask its owner to delete"),
        (CHILD, "c www.team", GENERATED, "Ask its owner to delete"),
        ("a/eu.team.example.com", "c team ns.vendor.test", GENERATED, "Ask its owner to delete"),
    ],
)
def test_grant_is_advised_only_if_it_would_move_the_overlapping_record(
    cluster: Cluster, child: str, record: str, labels: Fields, advice: str
) -> None:
    cluster.zone(PARENT, "b team NS", "c .* A", "c team NS")
    assert cluster.record(record, labels=labels) == OK
    assert cluster.zone(child) == DENIED
    assert advice in evaluate(cluster, child).result.message


@pytest.mark.parametrize(("parent", "reason"), [({}, DENIED), (COVERING, OK)])
def test_covered_child_hides_no_records(cluster: Cluster, parent: Fields, reason: str) -> None:
    cluster.zone(PARENT, "c .* A", **parent)
    cluster.record("c www.team")
    assert cluster.zone(OWN_CHILD, **INTERNAL) == reason


@pytest.mark.parametrize(("child", "reason"), [(OWN_CHILD, OK), (CHILD, DENIED)])
def test_only_the_parents_owner_may_hide_a_refused_record(cluster: Cluster, child: str, reason: str) -> None:
    cluster.zone(PARENT, "b team NS", "c .* A")
    cluster.record("c www.team")
    conflict = build.condition("Programmed", "False", "ProviderConflict")
    result = {"recordSetNamespace": "c", "recordSetName": "r0", "observedGeneration": 1, "conditions": [conflict]}
    status = ZoneUnitStatus.model_validate({"recordSets": [result]})
    cluster.units[key(PARENT)] = replace(cluster.units[key(PARENT)], status=status)
    assert cluster.zone(child) == reason


def test_zone_does_not_move_within_its_namespace(cluster: Cluster) -> None:
    """The Go implementation could leave a ZoneUnit of a second namespace for the same domain."""
    cluster.zone(HEIR)
    leftover = cluster.units.pop(key(HEIR))
    cluster.zone(PARENT)
    cluster.units[key(HEIR)] = leftover
    edit_metadata(cluster.zones, PARENT, annotations={MOVE_TO: TWIN}, deletion_timestamp=build.NOW)
    cluster.declare(TWIN, domainName="example.com")
    assert evaluate(cluster, TWIN).moved_from is None


def test_consent_of_nested_views_takes_a_linear_number_of_lookups(cluster: Cluster) -> None:
    depth = 8
    for level in range(depth):
        for view in ("one", "two"):
            cluster.zone(f"a/{view}{level}", domainName="sub." * level + "example.com")
    lookup = Mock(wraps=cluster.zones.get)
    assert replace(cluster.directory, zone=lookup).evaluate(cluster.zones[key(f"a/one{depth - 1}")]).result.accepted
    assert lookup.call_count <= 4 * len(cluster.zones)


def test_new_child_in_the_same_view_is_not_evaluated(cluster: Cluster) -> None:
    cluster.zone(PARENT)
    cluster.declare(CHILD)
    lookup = Mock(wraps=cluster.directory.namespace)
    assert replace(cluster.directory, namespace=lookup).children_in_other_views(cluster.zones[key(PARENT)]) == []
    lookup.assert_not_called()
