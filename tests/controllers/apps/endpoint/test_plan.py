"""Tables for the RecordSets that are planned for a hostname, and for the end of its move to a child Zone."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.derived import DELEGATION
from controllers.api.endpoint import EndpointReason
from controllers.api.endpoint_group import ADOPTION_ANNOTATION
from controllers.api.record_set import is_programmed
from controllers.api.zone import Zone
from controllers.apps.endpoint.plan import (
    EndpointConversionRequest,
    awaits_delegation,
    build_requests,
    is_replaced,
    previous_zones,
    report_unused_targets,
)
from controllers.apps.endpoint.status.report import RECORDS_RETAINED_MESSAGE
from controllers.core.zoneunit.guard import BLOCKED_BY_GUARD
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from tests.controllers.apps.caches import DELETING, HOSTNAME, NAMESPACE, Caches, status, store
from tests.controllers.apps.endpoint.views import Views, as_targets, provider, weighted
from tests.controllers.core import build

type Fields = dict[str, Any]
CONFLICT = status("Accepted", "False", "RecordSetConflict")
GUARDED = status("Accepted", BLOCKED_BY_GUARD.status, BLOCKED_BY_GUARD.reason)
REJECTED = status("Accepted", "False", "InvalidZoneClassRef")
DELEGATED = status("Delegated", "True", "Delegated")
CNAME: Fields = {"type": "CNAME", "a": None, "cname": {"target": "lb.example.net"}}


@pytest.fixture
def caches() -> Views:
    """A source, its hosted Zone and the ZoneClass."""
    found = Views()
    found.zone()
    found.endpoint()
    spec = {"controllerName": "example.com/controller", **provider("hosted")}
    store(found.context.zone_classes, "class", {"spec": spec})
    return found


def add_child(caches: Caches, zone_status: object = None, name: str = "child", domain: str = HOSTNAME) -> Zone:
    return caches.zone(name, zone_status, {"domainName": domain, "delegation": {}})


def use_local_conversion(caches: Caches, name: str) -> None:
    ref = HOSTED.provider.model_validate(provider(name)["provider"])
    caches.context = replace(caches.context, local_conversions=[replace(HOSTED, provider=ref)])


def failure_of(caches: Caches) -> EndpointReason | None:
    failure = report_unused_targets(caches.plan(), caches.cached_endpoint().key, caches.inputs()).failure
    return failure.reason if failure is not None else None


@pytest.mark.parametrize(
    ("override", "reason"),
    [
        ({}, None),
        ({"targets": []}, EndpointReason.INVALID_HOSTNAME),
        ({"targets": [], "origins": [{"kind": "Ingress"}]}, EndpointReason.NO_TARGETS),
        ({"targets": as_targets("abc.cfargotunnel.com")}, EndpointReason.PROXY_REQUIRED),
    ],
)
def test_reason_for_a_hostname_without_usable_targets(caches: Views, override: Fields, reason: object) -> None:
    caches.endpoint(override=override)
    assert failure_of(caches) is reason


def test_invalid_member_is_reported_although_the_plan_succeeds(caches: Views) -> None:
    plan = caches.plan()
    invalid = caches.endpoint(override={"options": {"unusable": [{"scope": "Weights", "message": "Invalid."}]}})
    caches.endpoint("two", "192.0.2.2", weighted("two"))
    reported = report_unused_targets(plan, invalid.key, caches.inputs())
    assert reported == plan.with_failure(EndpointReason.UNSUPPORTED_ANNOTATION, "Invalid.")


def test_standard_ttl_is_left_to_the_conversion(caches: Views) -> None:
    (request,) = build_requests(caches.inputs())
    assert isinstance(request, EndpointConversionRequest)
    assert request.input is not None
    assert request.input.options is None


def test_oversized_records_do_not_block_a_hostname_that_has_only_targets(caches: Views) -> None:
    large = {
        "hostname": "large.example.test",
        "records": [{"type": "TXT", "rdata": [f"{each} " * 1000 for each in range(100)]}],
    }
    spec = {"hostnames": [HOSTNAME, large["hostname"]], "targets": as_targets("192.0.2.1"), "overrides": [large]}
    assert store(caches.informers.endpoints, "one", {"spec": spec}).spec.has_oversized_records
    assert failure_of(caches) is None


TXT: Fields = {"type": "TXT", "a": None, "txt": {"values": ["text"]}}
LITERAL_DATA = {"TXT": '"text"', "HTTPS": "1 . alpn=h2"}
IN_GRANTING_ZONE: Fields = {"zoneRef": {"namespace": "platform", "name": "zone"}}


def add_granting_zone(caches: Caches, types: str, name: str = "zone", **spec: object) -> None:
    grant = {"namespaces": {"from": "All"}, "records": [{"name": {"pattern": ".*"}, "types": types.split()}]}
    caches.zone(name, spec={"allowedRecordSets": [grant], **spec}, namespace="platform")


def request_as_tenant(granted: str, *requests: str) -> Views:
    """Store a Zone that grants these types, and a source for each target or literal type, named after its position."""
    caches = Views()
    store(caches.context.namespaces, NAMESPACE, {}, namespace="")
    add_granting_zone(caches, granted)
    for position, request in enumerate(requests):
        if request in LITERAL_DATA:
            records = [{"type": request, "rdata": [LITERAL_DATA[request]]}]
            caches.endpoint(str(position), override={"targets": [], "records": records})
        else:
            caches.endpoint(str(position), request)
    return caches


@pytest.mark.parametrize(
    ("granted", "requests", "planned", "refused"),
    [
        ("A", ["192.0.2.1", "TXT"], ["A"], [None, "TXT"]),
        ("CNAME", ["HTTPS", "lb.example.net"], ["CNAME"], ["HTTPS", None]),
        ("A TXT", ["192.0.2.1", "TXT", "HTTPS"], ["A", "TXT"], [None, None, "HTTPS"]),
        ("A", ["192.0.2.1", "2001:db8::1"], ["A"], [None, "AAAA"]),
        ("TXT", ["192.0.2.1", "TXT"], ["TXT"], ["A", None]),
        ("TXT", ["lb.example.net", "TXT"], ["TXT"], ["CNAME", None]),
        ("A", ["TXT"], [], ["TXT"]),
    ],
)
def test_new_type_without_a_grant_is_reported_only_to_its_source(
    granted: str, requests: list[str], planned: list[str], refused: list[str | None]
) -> None:
    caches = request_as_tenant(granted, *requests)
    assert [each.spec.type for each in caches.plan().desired] == planned
    assert caches.plan().resolved is bool(planned)
    for position, kind in enumerate(refused):
        state = caches.report(str(position)).hostnames[0].publication
        if kind is None:
            assert state.state == "Waiting"
        else:
            assert (state.state, state.reason) == ("Refused", "NotAllowedByZone")
            assert f"type {kind}:" in state.message


@pytest.mark.parametrize(
    ("granted", "requests", "existing", "state", "deleted"),
    [
        pytest.param("A", ["TXT", "192.0.2.1"], [{}], "Refused", [], id="address stays"),
        pytest.param("A", ["TXT"], [{}], "Refused", ["A"], id="address goes with its source"),
        pytest.param("A CNAME", ["TXT", "lb.example.net"], [{}], "Refused", ["A"], id="change to a granted type"),
        pytest.param("A TXT", ["lb.example.net", "TXT"], [{}], "Frozen", [], id="change to a refused type"),
        pytest.param("A", ["2001:db8::1", "192.0.2.1"], [{}], "Refused", [], id="second address family"),
        pytest.param("TXT", ["192.0.2.1", "TXT"], [TXT], "Refused", [], id="first address"),
        pytest.param("A", ["TXT", "192.0.2.1"], [{}, TXT], "Frozen", [], id="revoked"),
        pytest.param("MX", ["HTTPS"], [{}, TXT], "Frozen", [], id="all revoked, and changed to a refused type"),
        pytest.param("A", ["HTTPS"], [{}, TXT], "Frozen", [], id="one revoked, and changed to a refused type"),
    ],
)
def test_refusal_deletes_only_records_that_no_source_requests(
    granted: str, requests: list[str], existing: list[Fields], state: str, deleted: list[str]
) -> None:
    caches = request_as_tenant(granted, *requests)
    for number, spec in enumerate(existing):
        caches.record_set(f"existing-{number}", spec | IN_GRANTING_ZONE)
    assert [each.spec.type for each in caches.decide().deleted] == deleted
    (hostname,) = caches.report("0").hostnames
    assert hostname.publication.state == state
    assert (RECORDS_RETAINED_MESSAGE in hostname.conditions[0].message) is (state == "Frozen")


@pytest.mark.parametrize(
    ("other_domain", "metadata", "is_resolved"),
    [
        pytest.param("example.test", {}, True, id="another view"),
        pytest.param("test", {}, False, id="parent that the hostname is leaving"),
        pytest.param("test", DELETING, True, id="terminating"),
    ],
)
def test_type_is_new_unless_the_plan_would_replace_it(other_domain: str, metadata: Fields, is_resolved: bool) -> None:
    caches = request_as_tenant("A", "192.0.2.1", "TXT")
    add_granting_zone(caches, "A", sources={"select": [{}]})
    add_granting_zone(caches, "A TXT", "other", domainName=other_domain, sources={"select": [{}]})
    in_other = {
        "zoneRef": {"namespace": "platform", "name": "other"},
        "name": HOSTNAME.removesuffix(f".{other_domain}"),
    }
    caches.record_set(spec=TXT | in_other, **metadata)
    (plan,) = (each for each in caches.decide().plans if each.zone and each.zone.meta.name == "zone")
    assert plan.resolved is is_resolved


@pytest.mark.parametrize(
    ("granted", "requests", "deleted"),
    [
        pytest.param("A", ["TXT"], [], id="only a refused record remains"),
        pytest.param("A TXT", ["TXT", "HTTPS"], ["A"], id="a granted record keeps the hostname"),
        pytest.param("A CNAME", ["TXT", "lb.example.net"], ["A"], id="change of type"),
    ],
)
def test_deletion_is_delayed_if_only_refused_records_remain(
    granted: str, requests: list[str], deleted: list[str]
) -> None:
    caches = request_as_tenant(granted, *requests)
    caches.record_set(spec=IN_GRANTING_ZONE)
    assert [each.spec.type for each in caches.decide(delay_s=5).deleted] == deleted


@pytest.mark.parametrize(
    ("in_parent", "in_child", "deleted"),
    [("A", "A", ["A"]), ("A", "A TXT", ["A"]), ("A", "MX", ["A"]), ("MX", "A", [])],
)
def test_address_leaves_the_parent_with_its_source_unless_it_is_revoked(
    in_parent: str, in_child: str, deleted: list[str]
) -> None:
    caches = request_as_tenant(in_child, "TXT")
    add_granting_zone(caches, in_parent, "parent", domainName="test")
    caches.record_set(spec={"zoneRef": {"namespace": "platform", "name": "parent"}, "name": "app.example"})
    assert [each.spec.type for each in caches.decide().deleted] == deleted
    assert caches.plan().resolved, "A grant that the parent has revoked must not freeze the hostname in the child."


@pytest.mark.parametrize(
    ("accepted", "message", "expected"),
    [
        pytest.param(CONFLICT, "", ("Refused", "RecordSetConflict"), id="conflict"),
        pytest.param(GUARDED, BLOCKED_BY_GUARD.message, ("Frozen", BLOCKED_BY_GUARD.reason), id="change guard"),
        pytest.param(GUARDED, "", ("Refused", "NotAllowedByZone"), id="waiting"),
    ],
)
def test_refused_type_does_not_hide_a_problem_of_the_other_records(
    accepted: Fields, message: str, expected: tuple[str, str]
) -> None:
    caches = request_as_tenant("A", "TXT", "192.0.2.1")
    (desired,) = caches.plan().desired
    reported = accepted | {"conditions": [accepted["conditions"][0] | {"message": message}]}
    metadata: Fields = {"labels": desired.labels, "annotations": desired.annotations}
    caches.record_set(spec=desired.spec.dump(), status=reported, published=accepted is not CONFLICT, **metadata)
    state = caches.report("0").hostnames[0].publication
    assert (state.state, state.reason) == expected


@pytest.mark.parametrize("view", ["lan", "zone-lan"], ids=["first view", "second view"])
@pytest.mark.parametrize(("granted_in_view", "state"), [("TXT", "Refused"), ("A", "Frozen")])
def test_refused_type_is_frozen_only_if_a_view_has_revoked_it(view: str, granted_in_view: str, state: str) -> None:
    caches = request_as_tenant("A", "TXT")
    add_granting_zone(caches, "A", sources={"select": [{}]})
    add_granting_zone(caches, granted_in_view, view, sources={"select": [{}]})
    caches.record_set(spec=TXT | {"zoneRef": {"namespace": "platform", "name": view}})
    (hostname,) = caches.report("0").hostnames
    assert hostname.publication.state == state
    assert (RECORDS_RETAINED_MESSAGE in hostname.conditions[0].message) is (state == "Frozen")


def test_second_capability_is_a_conflict(caches: Views) -> None:
    store(caches.informers.capabilities, "second", HOSTED.capability(), namespace="")
    assert failure_of(caches) is EndpointReason.CAPABILITY_CONFLICT


@pytest.mark.parametrize(("local", "reason"), [("rfc2136", None), ("route53", EndpointReason.CONVERSION_UNSUPPORTED)])
def test_provider_without_capability_needs_a_local_conversion(caches: Views, local: str, reason: object) -> None:
    caches.zone(spec=provider("rfc2136"))
    use_local_conversion(caches, local)
    assert failure_of(caches) is reason


@pytest.mark.parametrize(
    ("alias", "data", "expected"),
    [(True, {"hostedZoneID": "Z1"}, "Z1"), (None, {"hostedZoneID": "Z1"}, None), (True, {"serial": 1}, None)],
)
def test_hosted_zone_id_is_sent_for_an_alias(caches: Views, alias: bool | None, data: Fields, expected: object) -> None:
    caches.zone(status={"provider": {"data": data}})
    caches.endpoint(target="lb.example.net", override={"options": {"alias": alias}})
    (request,) = build_requests(caches.inputs())
    assert isinstance(request, EndpointConversionRequest)
    assert request.input is not None
    assert request.input.zone.id == expected


@pytest.mark.parametrize(
    ("name", "ttl_s", "expected"),
    [("cloudflare", 1, (None, {"ttl": "Auto"})), ("cloudflare", 60, (60, None)), ("hosted", 1, (1, None))],
)
def test_ttl_of_one_is_automatic_only_at_cloudflare(caches: Views, name: str, ttl_s: int, expected: object) -> None:
    caches.zone(spec=provider(name))
    use_local_conversion(caches, name)
    caches.endpoint(override={"targets": [], "records": [{"type": "TXT", "ttl": ttl_s, "rdata": ['"text"']}]})
    assert [(each.spec.ttl, each.spec.options) for each in caches.plan().desired] == [expected]


@pytest.mark.parametrize(("name", "is_edited"), [("hosted", True), ("route53", False)])
def test_record_set_of_an_unrelated_provider_is_not_edited(caches: Views, name: str, is_edited: bool) -> None:
    existing = caches.record_set(spec=provider(name))
    assert (caches.plan().desired[0].key == existing.key) is is_edited


@pytest.mark.parametrize(("is_listed", "adoption"), [(True, {"enabled": True}), (False, None)])
def test_adoption_needs_a_grant_that_lists_the_name(is_listed: bool, adoption: Fields | None) -> None:
    caches = Caches()
    caches.endpoint()
    schemas = {"adoption": build.schema(enabled={"type": "boolean"})}
    spec = build.provider(recordSet={"supportedTypes": ["A"], "schemas": schemas}).spec
    store(caches.context.providers, HOSTED.provider.name, {"spec": spec.dump()}, namespace="")
    store(caches.context.namespaces, NAMESPACE, {}, namespace="", labels={"team": "shop"})
    records = [{"name": {"pattern": "app"}, "types": ["A"]}]
    listing = {"namespaces": {"selector": {"matchLabels": {"team": "shop"}}}, "records": records}
    grant = listing if is_listed else {"namespaces": {"from": "All"}}
    caches.zone(spec={"allowedRecordSets": [grant]}, namespace="platform", annotations={ADOPTION_ANNOTATION: "enabled"})
    assert [each.spec.adoption for each in caches.plan().desired] == [adoption]


@pytest.mark.parametrize(("metadata", "expected"), [({}, True), (DELETING, False)])
def test_terminating_record_set_is_not_up_to_date(caches: Views, metadata: Fields, expected: bool) -> None:
    (desired,) = caches.plan().desired
    assert replace(desired, existing=caches.record_set(**metadata)).up_to_date is expected


@pytest.mark.parametrize(
    ("value", "generation", "expected"), [("True", 2, True), ("True", 1, False), ("False", 2, False)]
)
def test_programmed_counts_only_at_the_current_generation(value: str, generation: int, expected: bool) -> None:
    assert is_programmed(Caches().record_set(status=status("Programmed", value, "Any", generation))) is expected


@pytest.mark.parametrize(
    ("domain", "zone_status", "expected"), [(HOSTNAME, None, True), (HOSTNAME, DELEGATED, False), ("test", None, False)]
)
def test_only_an_undelegated_child_awaits_delegation(
    caches: Views, domain: str, zone_status: object, expected: bool
) -> None:
    add_child(caches, name="undelegated-view")
    new = add_child(caches, zone_status, domain=domain)
    assert awaits_delegation(new, caches.zone(), caches.inputs()) is expected


@pytest.mark.parametrize(
    ("parent", "child_status", "own_status", "is_published", "expected"),
    [
        pytest.param({}, None, CONFLICT, True, ["zone"], id="parent answers for the holder"),
        pytest.param({}, None, None, True, [], id="no conflict"),
        pytest.param({}, DELEGATED, CONFLICT, True, [], id="delegated"),
        pytest.param({}, None, CONFLICT, False, [], id="nothing published"),
        pytest.param({"zone_status": REJECTED}, None, CONFLICT, True, [], id="parent rejected"),
        pytest.param({"select": [{"ingressClasses": ["other"]}]}, None, CONFLICT, True, [], id="not selected"),
    ],
)
def test_waiting_namespace_also_waits_in_the_parent(
    caches: Views, parent: Fields, child_status: object, own_status: object, is_published: bool, expected: list[str]
) -> None:
    caches.view("zone", **parent)
    add_child(caches, child_status)
    caches.record_set("holder", published=is_published, namespace="shop", labels={})
    caches.record_set("own", {"zoneRef": {"name": "child"}, "name": "@"}, own_status, published=False)
    assert [each.meta.name for each in previous_zones(caches.plan(), caches.inputs())] == expected


@pytest.mark.parametrize("has_new_type", [False, True])
def test_old_type_leaves_the_parent_once_the_new_type_is_written(caches: Views, has_new_type: bool) -> None:
    add_child(caches)
    old = caches.record_set("old", CNAME)
    if has_new_type:
        caches.record_set("new")
    assert is_replaced(old, caches.zone(), [caches.plan()], caches.inputs()) is has_new_type


@pytest.mark.parametrize(
    ("child_domain", "has_other_records", "has_failed", "expected"),
    [
        pytest.param(HOSTNAME, False, False, True, id="only obstacle"),
        pytest.param(HOSTNAME, True, False, False, id="other obstacles remain"),
        pytest.param(HOSTNAME, False, True, False, id="child cannot publish the hostname"),
        pytest.param("example.test", False, False, False, id="hostname is not the child's apex"),
    ],
)
def test_record_set_gives_way_to_the_delegation_that_it_blocks(
    caches: Views, child_domain: str, has_other_records: bool, has_failed: bool, expected: bool
) -> None:
    parent = caches.zone(spec={"domainName": "test"})
    add_child(caches, domain=child_domain)
    at_cut = {"name": "app.example"}
    existing = caches.record_set(spec=at_cut)
    delegation = {**at_cut, "type": "NS", "a": None, "ns": {"nameServers": ["ns.example.net"]}}
    caches.record_set("delegation", delegation, CONFLICT, published=False, labels=dict([DELEGATION.label]))
    caches.record_set("other", at_cut, published=has_other_records, labels={})
    plan = caches.plan()
    if has_failed:
        plan = plan.with_failure(EndpointReason.RECORD_SET_REJECTED, "")
    assert is_replaced(existing, parent, [plan], caches.inputs()) is expected
