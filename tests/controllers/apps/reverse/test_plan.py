"""Tests for the planning of automatic PTR records."""

from ipaddress import ip_address
from typing import Any
from unittest.mock import Mock, patch

import pytest

from controllers.api.derived import DERIVED_FROM_ANNOTATION, REVERSE, TENANT_LABEL
from controllers.api.reverse import PTR_ANNOTATION
from controllers.apps.reverse import index
from controllers.apps.reverse.controller import ReverseReconciler, _ZoneState, attach
from controllers.apps.reverse.plan import ReversePlanner
from controllers.core.state.parts import build_item
from controllers.core.webhook.zone_sources import validate_reverse
from controllers.providers.route53.contract import ENDPOINT as ROUTE53
from controllers.runtime.controller import Watches
from lib.base.field import Field
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey
from lib.zonemodel.reverse import reverse_owner
from tests.controllers.apps.caches import DELETING, NAMESPACE, Caches, store
from tests.cost import CallCounter

DOMAIN = "2.0.192.in-addr.arpa"
KEY, FORWARD = ObjectKey(NAMESPACE, "reverse"), ObjectKey(NAMESPACE, "zone")
IN_REVERSE = {"zoneRef": {"name": "reverse"}, "name": "1", "a": None}
POINTER = {**IN_REVERSE, "type": "PTR", "ptr": {"records": [{"target": "app.example.test"}]}}


def grant(pattern: str = ".*", **more: Any) -> list[Any]:
    return [{"namespaces": {"from": "All"}, "records": [{"name": {"pattern": pattern}, "types": ["PTR"]}], **more}]


def addresses(*hosts: int) -> dict[str, Any]:
    return {"a": {"addresses": [f"192.0.2.{each}" for each in hosts]}}


class Zones(Caches):
    """The reverse Zone `reverse` and the forward Zone `zone`."""

    def __init__(self) -> None:
        super().__init__()
        attach(self.context)
        self.units: dict[ObjectKey, dict[str, Any]] = {}
        self.reconciler = ReverseReconciler(self.context)
        self.planner = ReversePlanner(self.reconciler._lookups)
        self.reconciler._states[KEY] = _ZoneState(self.planner)
        self.reconciler.register_watches(Watches(), Mock())
        self.zone()
        self.select({})
        self.place(FORWARD)
        self.place(KEY, domainName=DOMAIN)

    def select(self, reverse: Any, **more: Any) -> None:
        self.reverse = self.zone(
            "reverse", spec={"domainName": DOMAIN, "reverse": reverse, "allowedRecordSets": grant(), **more}
        )

    def place(self, key: ObjectKey, provider: Any = None, **fields: Any) -> None:
        ref = key._asdict()
        defaults = {"ref": ref, "observedGeneration": 2, "domainName": "example.test", "zoneClassRef": ref}
        self.units[key] = {"zone": {**defaults, "controllerName": "any", **fields}}
        if provider:
            self.units[key]["provider"] = provider
        self.publish(key, key, None)

    def publish(self, zone: ObjectKey, key: ObjectKey, item: Any, /, **more: Any) -> None:
        super().publish(zone, key, item, **(self.units[zone] | more))

    def add(self, name: str, spec: Any = None, choice: str = "auto", **metadata: Any) -> None:
        self.record_set(
            name, {"name": name, **(spec or {})}, labels={}, annotations={PTR_ANNOTATION: choice}, **metadata
        )

    def pointer(self, tenant: str = NAMESPACE) -> None:
        labels = dict([REVERSE.label, (TENANT_LABEL, tenant)])
        self.record_set("pointer", POINTER, labels=labels, annotations={DERIVED_FROM_ANNOTATION: "zone"})

    def outcome(self) -> str:
        plan = self.planner.plan(self.reverse)
        bodies = [(each.record.spec.name, each.record.spec.ptr) for each in plan.writes]
        writes = [f"{name}={body.records[0].target.partition('.')[0]}" for name, body in bodies if body]
        return " ".join([*writes, *["delete"] * len(plan.deletions), *["warn"] * len(plan.problems)])


@pytest.fixture
def zones() -> Zones:
    return Zones()


@pytest.mark.parametrize(
    ("address", "domain", "name"),
    [
        ("192.0.2.1", "0.192.in-addr.arpa", "1.2"),
        ("192.0.2.1", "1.2.0.192.in-addr.arpa", "@"),
        ("192.0.12.1", DOMAIN, None),
        ("192.0.2.130", f"128/25.{DOMAIN}", "130"),
        ("192.0.2.127", f"128-255.{DOMAIN}", None),
        ("2001:db8::a1", "8.b.d.0.1.0.0.2.ip6.arpa", "1.a" + ".0" * 22),
        ("::ffff:192.0.2.1", DOMAIN, None),
    ],
)
def test_address_has_a_name_in_the_zones_that_cover_it(address: str, domain: str, name: str | None) -> None:
    assert reverse_owner(ip_address(address), domain) == name


FAILOVER = [
    {"id": "a", "role": "Secondary", "value": "192.0.2.1"},
    {"id": "b", "role": "Primary", "value": "192.0.2.2"},
]


@pytest.mark.parametrize(
    ("spec", "outcome"),
    [
        ({}, "1=app"),
        ({"name": "*"}, ""),
        ({"name": "*.apps"}, ""),
        ({"a": None, "options": {"alias": {"dnsName": "lb.example.net"}}}, ""),
        ({"options": {"proxied": True}}, ""),
        ({"options": {"routing": {"backup": ["192.0.2.9"]}}}, "1=app"),
        ({"a": {"addresses": ["192.0.2.1", "192.0.2.2"]}, "options": {"routing": {"failover": FAILOVER}}}, "2=app"),
    ],
)
def test_only_host_addresses_get_a_pointer(zones: Zones, spec: Any, outcome: str) -> None:
    claim = zones.record_set("app", spec, labels={})
    zones.publish(FORWARD, claim.key, build_item(claim, {"options": spec.get("options")}))
    assert zones.outcome() == outcome


@pytest.mark.parametrize(
    ("competitor", "outcome"),
    [
        ({"namespace": "rival", "choice": "prefer"}, "1=app"),
        ({"namespace": "shop"}, "1=app"),
        ({"namespace": "shop", "choice": "prefer"}, "1=aaa"),
        ({}, "1=app"),
        ({"choice": "prefer"}, "1=aaa delete"),
        ({"choice": "Prefer"}, "1=app warn"),
    ],
)
def test_only_its_tenant_and_the_owner_can_redirect_a_pointer(zones: Zones, competitor: Any, outcome: str) -> None:
    zones.add("app", namespace="shop")
    zones.pointer("shop")
    zones.add("aaa", **competitor)
    assert zones.outcome() == outcome


@pytest.mark.parametrize(
    ("grants", "outcome"),
    [([], "3=mail"), (grant("2"), "2=app 3=mail"), (grant(maxRecordSets=1), "1=app 3=mail warn")],
)
def test_tenant_names_only_what_the_reverse_zone_grants(zones: Zones, grants: Any, outcome: str) -> None:
    zones.select({}, allowedRecordSets=grants)
    zones.add("app", addresses(*range(1, 100)), namespace="shop")
    zones.add("mail", addresses(3))
    assert zones.outcome() == outcome


def test_budget_counts_planned_records_and_is_reused(zones: Zones) -> None:
    zones.select({}, allowedRecordSets=grant(maxRecordSets=1))
    zones.add("app", addresses(5), namespace="shop")
    assert zones.outcome() == "5=app"
    zones.add("next", addresses(2, 3), namespace="shop")
    assert zones.outcome() == "warn", "although the cache does not show the first record"
    zones.add("app", addresses(5), namespace="shop", **DELETING)
    assert zones.outcome() == "2=next warn"


def test_pointer_outlasts_a_lower_limit_and_unknown_labels_but_not_its_grant(zones: Zones) -> None:
    zones.add("app", namespace="shop")
    zones.pointer("shop")
    zones.select({}, allowedRecordSets=grant(maxRecordSets=0, namespaces={"selector": {"matchLabels": {"ptr": "yes"}}}))
    assert zones.outcome() == ""
    for label, outcome in (("yes", ""), ("no", "delete")):
        store(zones.context.namespaces, "shop", {}, namespace="", labels={"ptr": label})
        assert zones.outcome() == outcome


@pytest.mark.parametrize("holder", [NAMESPACE, "shop"])
def test_another_zone_cannot_redirect_a_pointer(zones: Zones, holder: str) -> None:
    zones.place(ObjectKey(NAMESPACE, "lab"), domainName="lab.test")
    zones.add("app", namespace=holder)
    zones.pointer(holder)
    zones.add("x", {"zoneRef": {"name": "lab"}}, choice="prefer")
    assert zones.outcome() == "1=app warn"
    zones.add("app", namespace=holder, choice="never")
    zones.planner.retry(["1"])  # As the watch of annotations does.
    assert zones.outcome().startswith("1=x")


def test_pointer_is_cached_for_a_day_at_most(zones: Zones) -> None:
    zones.add("app", {"ttl": 2**31 - 1})
    assert [each.record.spec.ttl for each in zones.planner.plan(zones.reverse).writes] == [86_400]


def test_name_that_opts_out_keeps_its_address_from_other_tenants(zones: Zones) -> None:
    zones.add("lb", choice="never")
    zones.add("app", namespace="shop")
    assert zones.outcome() == ""


@pytest.mark.parametrize(
    "spec",
    [
        POINTER,
        {**IN_REVERSE, "type": "CNAME", "cname": {"target": f"1.0-25.{DOMAIN}"}},
        {**IN_REVERSE, "type": "NS", "ns": {"nameServers": ["ns.example.net"]}},
        {"name": "app", "type": "NS", "a": None, "ns": {"nameServers": ["ns.example.net"]}},
    ],
)
def test_pointer_goes_while_its_name_is_taken_or_delegated(zones: Zones, spec: Any) -> None:
    zones.add("app")
    zones.pointer()
    assert zones.outcome() == ""
    zones.add("obstacle", spec)
    assert zones.outcome() == "delete"
    zones.add("obstacle", spec, **DELETING)
    assert zones.outcome() == ""


@pytest.mark.parametrize(
    ("forward", "has_other_view", "by_default", "by_name"),
    [
        ({}, True, "1=app", "1=app"),
        ({"serverGroup": "internal"}, False, "", "warn"),
        ({"provider": ROUTE53.provider.dump()}, False, "", "1=app"),
        ({"provider": ROUTE53.provider.dump()}, True, "", "1=app"),
        ({"provider": {"name": "rfc2136.dns.appthrust.io", "version": "v1alpha1"}}, False, "", "1=app"),
        ({"provider": {"name": "rfc2136.dns.appthrust.io", "version": "v1alpha1"}}, True, "", "warn"),
        ({"controllerName": None}, False, "", "warn"),
    ],
)
def test_names_stay_in_their_view(forward: Any, has_other_view: bool, by_default: str, by_name: str) -> None:
    for reverse, outcome in (({}, by_default), ({"zones": ["zone"]}, by_name)):
        zones = Zones()
        zones.place(FORWARD, **forward)
        if has_other_view:
            zones.place(ObjectKey(NAMESPACE, "other"), serverGroup="other")
        zones.select(reverse)
        zones.add("app")
        assert zones.outcome() == outcome


def test_pointer_stays_while_a_part_is_missing(zones: Zones) -> None:
    zones.pointer()
    zones.publish(FORWARD, FORWARD, None, parts=[1])
    assert zones.outcome() == ""
    zones.publish(FORWARD, FORWARD, None)
    assert zones.outcome() == "delete"


def test_tenant_that_the_reverse_zone_evicts_loses_the_address(zones: Zones) -> None:
    zones.add("app", namespace="shop")
    zones.pointer("shop")
    zones.select({}, evictions=[{"namespace": "shop"}])
    assert zones.outcome() == "delete"


def test_edit_reads_only_the_addresses_that_it_changes(zones: Zones) -> None:
    for number in range(40):
        zones.add(f"host{number}", {"a": {"addresses": [f"192.0.2.{number}"]}})
    assert len(zones.outcome().split()) == 40
    zones.add("host7", {"a": {"addresses": ["192.0.2.200"]}})
    with patch.object(index, "reverse_owner", wraps=reverse_owner) as parse:
        assert zones.outcome() == "200=host7"
    assert parse.call_count == 2


def test_one_more_zone_costs_the_same_beside_many(zones: Zones) -> None:
    def count_calls(number: int) -> int:
        name = f"zone{number}"
        zones.place(ObjectKey(NAMESPACE, name), domainName=f"{name}.test")
        zones.add(name, {"zoneRef": {"name": name}, **addresses(number)})
        delegation = {"type": "NS", "a": None, "ns": {"nameServers": ["ns.example.net"]}}
        zones.add(f"cut{number}", {"zoneRef": {"name": name}, **delegation})
        with CallCounter() as counter:
            assert zones.outcome() == f"{number}={name}"
        return counter.calls

    calls = [count_calls(number) for number in range(10, 40)]
    assert calls[-1] <= calls[2] + 10


def test_pointer_follows_a_zone_that_leaves_the_view_and_returns(zones: Zones) -> None:
    zones.add("app")
    zones.pointer()
    assert zones.outcome() == ""
    for key, fields in ((FORWARD, {}), (KEY, {"domainName": DOMAIN})):
        zones.place(key, serverGroup="internal", **fields)
        assert zones.outcome() == "delete"
        zones.place(key, **fields)
        zones.planner.retry(["1"])
        assert zones.outcome() == ""


def test_pointer_follows_the_name_servers_of_a_zone_class(zones: Zones) -> None:
    zone = zones.zone(spec={"zoneClassRef": {"name": "zone"}})
    assert zones.outcome() == ""
    for host in (1, 2):
        servers = [{"name": "ns.example.test", **addresses(host)["a"]}]
        spec = {"provider": zone.spec.provider.dump(), "controllerName": "any", "parameters": {"nameServers": servers}}
        store(zones.context.zone_classes, "zone", {"spec": spec}, generation=host)
        assert zones.outcome() == f"{host}=ns"


async def test_failed_write_is_repeated_and_a_refused_one_waits(zones: Zones) -> None:
    zones.add("app")
    zones.client.apply.side_effect = [OSError("lost"), Forbidden("quota")]
    with pytest.raises(OSError, match="lost"):
        await zones.reconciler.reconcile(KEY)
    for _ in range(2):
        assert await zones.reconciler.reconcile(KEY) is not None
    assert zones.client.apply.call_count == 2


@pytest.mark.parametrize(
    ("spec", "errors"),
    [
        ({"domainName": DOMAIN, "reverse": {}}, 0),
        ({"domainName": "example.test", "reverse": {}}, 1),
        ({"domainName": DOMAIN, "reverse": {}, "secondary": {}}, 1),
        ({"domainName": DOMAIN, "reverse": {"zones": []}}, 1),
        ({"domainName": DOMAIN, "reverse": {"zones": ["other/zone"]}}, 1),
    ],
)
def test_only_a_primary_reverse_zone_selects_forward_zones(spec: Any, errors: int) -> None:
    assert len(list(validate_reverse(Field("spec", spec)))) == errors
