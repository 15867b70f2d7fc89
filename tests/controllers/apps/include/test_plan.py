"""Tests for the copies that a Zone gets of the records that it includes."""

from typing import Any
from unittest.mock import Mock

import pytest

from controllers.api.derived import TENANT_LABEL, WILDCARD, derivation_of, tenant_of
from controllers.api.endpoint_group import MANAGED_BY_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.group import DNSSEC_LABEL
from controllers.api.include import INCLUDE_MANAGER, INCLUDED_FROM_ANNOTATION, overrides
from controllers.api.record_set import RecordSet
from controllers.api.reverse import PTR_ANNOTATION
from controllers.apps.include.controller import INCLUDED_INDEX, IncludeReconciler, attach
from controllers.apps.include.plan import plan_include, translate
from controllers.apps.include.wildcard import Progress, with_stand_ins
from controllers.core.state.parts import build_item
from controllers.core.webhook.zone_sources import validate_include
from controllers.providers.cloudflare.contract import ENDPOINT as CLOUDFLARE
from controllers.providers.route53.contract import ENDPOINT as ROUTE53
from lib.base.field import Field
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType
from tests.controllers.apps.caches import DELETING, NAMESPACE, Caches, status

INSIDE = ObjectKey(NAMESPACE, "inside")
SOURCE, ORIGINAL = ObjectKey(NAMESPACE, "zone"), ObjectKey(NAMESPACE, "original")
ACCEPTED = status("Accepted", "True", "Accepted")
CONFLICT = status("Accepted", "False", "RecordSetConflict")
DENIED = status("Accepted", "False", "NotAllowedByZone")
OTHER_ADDRESS = {"a": {"addresses": ["192.0.2.9"]}}
COPY_LABELS = {MANAGED_BY_LABEL: INCLUDE_MANAGER}
WAITING: dict[str, Any] = {"published": False}


class Zones(Caches):
    """The Zone `inside`, which includes `zone`."""

    def __init__(self) -> None:
        super().__init__()
        attach(self.context)
        self.reconciler = IncludeReconciler(self.context, NAMESPACE)
        self.zone()
        self.zone("inside", spec={"include": {"name": "zone"}})
        self.publish(SOURCE, ORIGINAL, None)

    def original(self, spec: Any = None, state: Any = ACCEPTED, name: str = "original", **metadata: Any) -> RecordSet:
        metadata.setdefault("labels", {})
        return self.record_set(name, spec, state, **metadata)

    def member(self, name: str, spec: Any = None, state: Any = ACCEPTED, **metadata: Any) -> RecordSet:
        return self.original({"zoneRef": INSIDE._asdict(), **(spec or {})}, state, name, **metadata)

    def copy(self, name: str = "copy", tenant: str = NAMESPACE, **metadata: Any) -> RecordSet:
        defaults = {"labels": {**COPY_LABELS, TENANT_LABEL: tenant}, "annotations": {INCLUDED_FROM_ANNOTATION: "zone"}}
        return self.member(name, {"zoneRef": {"name": "inside"}}, **(defaults | metadata))

    def outcome(self) -> str:
        """Summarize the next plan, which must not depend on what the reconciler remembers of earlier ones."""
        reconcilers = (self.reconciler, self.reconciler, IncludeReconciler(self.context, NAMESPACE))
        plan, *others = (each._plan(INSIDE, self.context.zones.get(INSIDE), Progress()).plan for each in reconcilers)
        assert others == [plan, plan]
        steps = ["update" if each.existing else "create" for each in plan.writes]
        return " ".join(
            [*steps, *(f"delete {each.meta.name}" for each in plan.deletions), *["warn"] * len(plan.problems)]
        )


@pytest.fixture
def zones() -> Zones:
    return Zones()


@pytest.mark.parametrize(
    ("original", "without_copy", "with_copy"),
    [
        ({}, "create", ""),
        ({"spec": OTHER_ADDRESS}, "create", "update"),
        ({"namespace": "shop"}, "create", "create delete copy"),
        ({"labels": {OWNER_NAMESPACE_LABEL: "shop"}}, "create", "create delete copy"),
        ({"state": DENIED, **WAITING}, "", "delete copy"),
        (DELETING, "", ""),
        ({"state": CONFLICT, **WAITING}, "", "delete copy"),
        ({"labels": COPY_LABELS}, "", "delete copy"),
        ({"labels": {DNSSEC_LABEL: "ds"}, "spec": {"type": "DS", "a": None}}, "", "delete copy"),
        ({"labels": {DNSSEC_LABEL: "ds"}}, "create", ""),
    ],
)
def test_copy_follows_what_the_included_zone_publishes(
    zones: Zones, original: Any, without_copy: str, with_copy: str
) -> None:
    zones.original(**original)
    assert zones.outcome() == without_copy
    zones.copy()
    assert zones.outcome() == with_copy


@pytest.mark.parametrize("edit", [{"generation": 3}, {"state": DENIED}, {"state": None}, {}])
def test_copy_has_the_content_of_the_zone_unit(zones: Zones, edit: Any) -> None:
    accepted = build_item(zones.original())
    zones.copy()
    zones.original(OTHER_ADDRESS, **edit)
    zones.publish(SOURCE, ORIGINAL, accepted)
    assert zones.outcome() == ""


def test_settled_copy_is_built_again_only_after_a_change(zones: Zones, monkeypatch: pytest.MonkeyPatch) -> None:
    def settle() -> None:
        zones.original()
        zones.copy()
        assert zones.outcome() == ""

    settle()
    with monkeypatch.context() as patch:
        patch.setattr("controllers.apps.include.plan.translate", spy := Mock(wraps=translate))
        zones.member("other", {"name": "other"})
        assert zones.reconciler._plan(INSIDE, zones.context.zones.get(INSIDE), Progress()).plan.writes == []
        assert spy.call_count == 0
    for change in (
        lambda: zones.original(OTHER_ADDRESS),
        lambda: zones.original(annotations={PTR_ANNOTATION: "never"}),
        lambda: zones.copy(annotations={}),
    ):
        change()
        assert zones.outcome() == "update"
        settle()
    zones.zone("inside", spec={"include": {"name": "zone"}, "sources": {"excludeNetworks": ["0.0.0.0/0"]}})
    assert zones.outcome() == "delete copy warn"


def _https(params: str) -> dict[str, Any]:
    return {"type": "HTTPS", "a": None, "https": {"records": [{"priority": 1, "target": ".", "params": params}]}}


def _routed(**routing: Any) -> dict[str, Any]:
    return {"options": {"routing": {"healthCheck": {"protocol": "HTTP", "host": "10.0.0.9"}, **routing}}}


@pytest.mark.parametrize(
    ("original", "without_copy", "with_copy"),
    [
        ({}, "create", ""),
        ({"a": {"addresses": ["10.0.0.5"]}}, "warn", "delete copy warn"),
        ({"a": {"addresses": ["10.0.0.5", "192.0.2.1"]}}, "create warn", "warn"),
        ({"type": "AAAA", "a": None, "aaaa": {"addresses": ["::ffff:10.0.0.5"]}}, "warn", "delete copy warn"),
        (_routed(backup=["10.0.0.5"]), "warn", "delete copy warn"),
        (_routed(backup=["192.0.2.5"]), "create", "update"),
        (_https('alpn=h2 ipv4hint="192.0.2.1,10.0.0.5"'), "warn", "delete copy warn"),
        (_https("ipv6hint=fd00::1"), "warn", "delete copy warn"),
        (_https("ipv4hint=192.0.2.1"), "create", "create delete copy"),
    ],
)
def test_excluded_networks_are_not_copied(zones: Zones, original: Any, without_copy: str, with_copy: str) -> None:
    zones.zone("inside", spec={"include": {"name": "zone"}, "sources": {"excludeNetworks": ["private"]}})
    zones.publish(SOURCE, ORIGINAL, build_item(zones.original(original), original))
    assert zones.outcome() == without_copy
    zones.copy()
    assert zones.outcome() == with_copy


def test_copy_stays_while_the_original_is_unknown(zones: Zones) -> None:
    item = build_item(zones.copy()).model_copy(update={"record_set_name": "missing"})
    zones.publish(SOURCE, item.key, item)
    assert zones.outcome() == ""
    zones.publish(SOURCE, item.key, None, parts=[1])
    assert zones.outcome() == ""
    zones.publish(SOURCE, item.key, None)
    assert zones.outcome() == "delete copy"


def test_copy_without_a_tenant_label_does_not_pass_to_another_tenant(zones: Zones) -> None:
    zones.original(namespace="shop")
    zones.copy(labels=COPY_LABELS)
    assert zones.outcome() == "create delete copy"


def test_record_that_needs_its_provider_is_not_included(zones: Zones) -> None:
    provider = {"provider": ROUTE53.provider.dump()}
    zones.zone(spec=provider)
    options = {"options": {"other": 1}}
    zones.publish(SOURCE, ORIGINAL, build_item(zones.original(provider | options), options), **provider)
    zones.copy()
    assert zones.outcome() == "delete copy warn"


@pytest.mark.parametrize("name", ["a", "z"])
def test_successor_is_copied_instead_of_its_terminating_predecessor(zones: Zones, name: str) -> None:
    if name == "z":
        zones.original(OTHER_ADDRESS)
    zones.original(name=name, **DELETING)
    zones.original(OTHER_ADDRESS)
    assert zones.outcome() == "create"


@pytest.mark.parametrize(
    ("competitor", "without_copy", "with_copy"),
    [
        ({"state": CONFLICT, **WAITING}, "", "delete copy"),
        ({"state": CONFLICT, "namespace": "shop", **WAITING}, "", "delete copy"),
        ({"state": CONFLICT, "namespace": "intruder", **WAITING}, "create", ""),
        ({"state": CONFLICT, "labels": {OWNER_NAMESPACE_LABEL: "intruder"}, **WAITING}, "create", ""),
        (
            {"state": CONFLICT, "namespace": "intruder", "labels": {OWNER_NAMESPACE_LABEL: "shop"}, **WAITING},
            "create",
            "",
        ),
        ({"namespace": "earlier", **WAITING}, "", "delete copy"),
        ({"state": DENIED, "namespace": "revoked"}, "", "delete copy"),
        ({"state": DENIED, "namespace": "shop", **WAITING}, "create", ""),
        ({"state": None, "namespace": "intruder", **WAITING}, "create", ""),
        ({"state": None, **WAITING}, "", ""),
        ({"spec": {"type": "TXT", "a": None}}, "create", ""),
        (DELETING, "create", ""),
    ],
)
def test_only_the_owner_and_the_same_team_can_displace_a_copy(
    zones: Zones, competitor: Any, without_copy: str, with_copy: str
) -> None:
    zones.original(namespace="shop")
    zones.member("rival", **competitor)
    assert zones.outcome() == without_copy
    zones.copy(tenant="shop")
    assert zones.outcome() == with_copy


@pytest.mark.parametrize(
    ("own", "hidden"),
    [
        ("A", "A AAAA CNAME HTTPS"),
        ("CNAME", "A AAAA CNAME HTTPS TXT NS DS"),
        ("TXT", "CNAME TXT"),
        ("NS", "CNAME NS DS"),
    ],
)
def test_override_hides_what_clients_would_combine_with_it(own: str, hidden: str) -> None:
    types = ["A", "AAAA", "CNAME", "HTTPS", "TXT", "NS", "DS"]
    assert [each for each in types if overrides(RecordType(own), RecordType(each))] == hidden.split()


def test_label_of_a_tenant_does_not_make_a_copy(zones: Zones) -> None:
    forged = zones.member("forged", namespace="shop", labels={**COPY_LABELS, TENANT_LABEL: NAMESPACE})
    assert (derivation_of(forged), tenant_of(forged)) == (None, "shop")


def test_copies_stay_while_the_included_zone_is_unusable_and_go_with_the_setting(zones: Zones) -> None:
    zones.copy()
    zones.copy("going", **DELETING)
    zones.member("own", {"name": "own"})
    zones.zone(**DELETING)
    assert zones.outcome() == "warn"
    zones.zone(spec={"domainName": "other.test"})
    assert zones.outcome() == "warn"
    zones.zone(spec={"secondary": {"primaries": ["192.0.2.1"]}})
    assert zones.outcome() == "warn"
    zones.zone("inside", spec={"include": {"name": "missing"}})
    assert zones.outcome() == "warn"
    zones.zone("inside", spec={"include": {"name": "missing"}}, **DELETING)
    assert zones.outcome() == "delete copy"
    zones.zone("inside")
    assert zones.outcome() == "delete copy"


@pytest.mark.parametrize(
    ("occupant", "writes", "warnings"), [(None, 1, 0), ({}, 0, 1), ({"labels": COPY_LABELS, **DELETING}, 0, 0)]
)
async def test_copy_never_overwrites_another_object(zones: Zones, occupant: Any, writes: int, warnings: int) -> None:
    zones.original()
    (copy,) = zones.reconciler._plan(INSIDE, zones.context.zones.get(INSIDE), Progress()).plan.writes
    if occupant is not None:
        zones.member(copy.key.name, {"name": "other"}, **occupant)
    await zones.reconciler.reconcile(INSIDE)
    recorder: Any = zones.context.recorder
    assert (zones.client.apply.call_count, recorder.event.call_count) == (writes, warnings)


def test_provider_options_are_translated_or_refused(zones: Zones) -> None:
    def translated(source: Any, target: Any = None, **spec: Any) -> Any:
        zone = zones.zone("inside", spec={"provider": target.provider.dump()} if target else {})
        found = translate(zones.original({"provider": source.provider.dump(), **spec}).spec, zone)
        return found and (found.ttl, found.options)

    alias = {"alias": {"dnsName": "lb.example.net.", "hostedZoneID": "Z1"}}
    assert translated(CLOUDFLARE, ttl=None, options={"ttl": "Auto", "proxied": True}) == (300, None)
    assert translated(ROUTE53, ttl=None, a=None, options=alias) == (300, {"alias": {"dnsName": "lb.example.net."}})
    assert translated(ROUTE53, ROUTE53, ttl=None, a=None, options=alias) == (None, alias)
    assert translated(ROUTE53, CLOUDFLARE, options=alias) is None
    cname = {"type": "CNAME", "a": None, "cname": {"target": "lb.example.net"}}
    assert translated(CLOUDFLARE, name="@", **cname) is None
    assert translated(CLOUDFLARE, **cname) == translated(CLOUDFLARE, name="@") == (300, None)


@pytest.mark.parametrize(
    ("options", "in_hosted", "in_cloudflare"),
    [
        ({"routing": {"healthCheck": {"protocol": "HTTP"}, "backup": ["192.0.2.9"]}}, True, True),
        ({"routing": {"weighted": [{"id": "a", "weight": 1}]}}, True, False),
        ({"routing": {"weighted": [{"id": "a", "weight": 1, "healthCheckID": "x"}]}}, False, False),
        ({"routing": {"weighted": [{"id": "a", "weight": 1}]}, "alias": {"dnsName": "lb.example.net."}}, False, False),
        ({"routing": {"latency": [{"id": "a", "region": "eu-west-1"}]}}, False, False),
    ],
)
def test_routing_is_included_where_it_means_the_same(
    zones: Zones, options: Any, in_hosted: bool, in_cloudflare: bool
) -> None:
    spec = zones.original({"provider": ROUTE53.provider.dump(), "options": options}).spec
    for target, is_included in (({}, in_hosted), ({"provider": CLOUDFLARE.provider.dump()}, in_cloudflare)):
        copy = translate(spec, zones.zone("inside", spec=target))
        assert (copy and copy.options) == (options if is_included else None)


def test_only_relevant_changes_requeue_a_zone(zones: Zones) -> None:
    def requeued(old: Any, new: Any) -> list[ObjectKey]:
        return list(zones.reconciler.zones_for_record_set(Change(new.key, old, new)))

    assert zones.context.zones.keys_by_index(INCLUDED_INDEX, ObjectKey(NAMESPACE, "zone")) == [INSIDE]
    original = zones.original()
    assert requeued(original, zones.original()) == []
    assert requeued(original, zones.original(state=DENIED)) == requeued(None, zones.member("own")) == [INSIDE]
    zones.zone(**DELETING)
    assert (requeued(None, original), requeued(None, zones.member("own"))) == ([], [INSIDE])
    zones.zone()
    zones.zone("inside")
    assert requeued(None, zones.member("own")) == requeued(None, original) == []
    assert requeued(None, zones.copy()) == [INSIDE]


@pytest.mark.parametrize(("include", "errors"), [(None, 0), ({"name": "other"}, 0), ({"name": "own"}, 1), ({}, 1)])
def test_zone_cannot_include_itself(include: Any, errors: int) -> None:
    assert len(list(validate_include(Field("include", include), "own"))) == errors


def test_copy_names_the_zone_that_is_included_now(zones: Zones) -> None:
    zones.original()
    zones.copy(annotations={INCLUDED_FROM_ANNOTATION: "former"})
    assert zones.outcome() == "update"


def test_alias_without_a_target_name_is_not_translated(zones: Zones) -> None:
    alias = zones.original({"provider": ROUTE53.provider.dump(), "a": None, "options": {"alias": {}}})
    assert translate(alias.spec, zones.zone("inside")) is None


def test_only_relevant_changes_of_the_included_zone_requeue_the_including_one(zones: Zones) -> None:
    def requeued(old: Any, new: Any) -> list[ObjectKey]:
        return list(zones.reconciler.zones_for_zone(Change(new.key, old, new)))

    included = zones.zone()
    assert requeued(included, zones.zone(status=ACCEPTED)) == []
    assert requeued(None, included) == requeued(included, zones.zone(**DELETING)) == [INSIDE]


async def test_only_a_problem_is_retried_on_a_timer(zones: Zones) -> None:
    assert await zones.reconciler.reconcile(INSIDE) is None
    zones.zone("inside", spec={"include": {"name": "missing"}})
    assert await zones.reconciler.reconcile(INSIDE) is not None


def test_terminating_copy_is_replaced_and_not_deleted_again(zones: Zones) -> None:
    zones.copy(**DELETING)
    assert zones.outcome() == ""
    zones.original()
    assert zones.outcome() == "create"


TEXT = {"type": "TXT", "a": None, "txt": {"values": ["token"]}}
ALIAS = {"type": "CNAME", "a": None, "cname": {"target": "lb.example.net"}}


@pytest.mark.parametrize(
    ("wildcard", "included", "stand_ins", "problems"),
    [
        ({}, {"name": "_acme-challenge.nas", **TEXT}, "*.nas nas", 0),
        ({}, {"name": "nas", **TEXT}, "*.nas nas", 0),
        ({}, {"name": "nas"}, "*.nas", 0),
        ({}, {"name": "*.nas"}, "nas", 0),
        ({}, {"name": "_dmarc", **TEXT}, "", 0),
        ({}, {"name": "_acme-challenge.ns", **TEXT}, "", 0),
        ({}, {"name": "child", "type": "NS", "a": None, "ns": {"nameServers": ["ns.example.net"]}}, "", 0),
        ({}, {"name": "_x.e.d.c.b.a", **TEXT}, "*.a *.b.a *.c.b.a *.d.c.b.a a b.a c.b.a d.c.b.a", 0),
        ({"name": "*.apps"}, {"name": "_acme-challenge.nas", **TEXT}, "", 0),
        ({"name": "*.apps"}, {"name": "_acme-challenge.a.apps", **TEXT}, "*.a.apps a.apps", 0),
        (ALIAS, {"name": "_acme-challenge.nas", **TEXT}, "*.nas nas", 0),
        (ALIAS, {"name": "nas", **TEXT}, "*.nas", 1),
    ],
)
def test_wildcard_is_repeated_at_the_names_that_copies_create(
    zones: Zones, wildcard: Any, included: Any, stand_ins: str, problems: int
) -> None:
    inside = zones.zone("inside", {"nameServers": ["ns.example.test"]}, {"include": {"name": "zone"}})
    zones.member("wildcard", {"name": "*", **wildcard})
    zones.original(included)
    target, source = zones.reconciler._read(inside), zones.reconciler._read(zones.zone())
    plan = with_stand_ins(
        plan_include(target, source, zones.reconciler._tenancy), target, source, zones.context.namespaces.get
    )
    names = [each.record.spec.name for each in plan.writes if each.record.derivation is WILDCARD]
    assert (sorted(names), len(plan.problems)) == (stand_ins.split(), problems)


def test_stand_ins_count_against_the_grant_of_their_wildcard(zones: Zones) -> None:
    grant = {"namespaces": {"from": "All"}, "records": [{"name": {"pattern": r"\*"}, "types": ["A"]}]}
    spec = {"include": {"name": "zone"}, "allowedRecordSets": [{**grant, "maxRecordSets": 2}]}
    inside = zones.zone("inside", {"nameServers": ["ns.example.test"]}, spec)
    zones.member("wildcard", {"name": "*"}, namespace="shop")
    zones.original({"name": "a.b.nas", **TEXT})
    target, source = zones.reconciler._read(inside), zones.reconciler._read(zones.zone())
    copies = plan_include(target, source, zones.reconciler._tenancy)
    plan = with_stand_ins(copies, target, source, zones.context.namespaces.get)
    names = [each.record.spec.name for each in plan.writes if each.record.derivation is WILDCARD]
    assert (names, len(plan.problems)) == (["nas", "*.nas"], 1)
