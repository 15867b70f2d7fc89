"""Which RecordSets an edit of a Zone freezes, and which still go with their source."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION, HOSTNAME_ANNOTATION, SELECTED_BY_ANNOTATION
from controllers.api.group import CONFIRM_CHANGE
from controllers.api.source_history import (
    MAX_STORED_SETTINGS,
    current_settings,
    is_removal_confirmed,
    next_history,
    removal_hash,
)
from controllers.api.zone import Zone
from controllers.api.zone_sources import SourceSettings
from controllers.apps.endpoint.freezing import find_outdated_annotations
from controllers.apps.source.zones import SourceZones
from lib.kube.objects import ObjectKey
from tests.controllers.apps.caches import DELETING, HOSTNAME, NAMESPACE, status, store
from tests.controllers.apps.conftest import target
from tests.controllers.apps.endpoint.views import Views
from tests.support.objects import zone_class

type Object = dict[str, Any]
V4, V6 = "10.0.0.7", "2001:db8::7"
AAAA = {"type": "AAAA", "a": None, "aaaa": {"addresses": [V6]}}
CNAME = {"type": "CNAME", "a": None, "cname": {"target": "lb.example.net"}}
TXT = {"type": "TXT", "a": None, "txt": {"values": ["token"]}}
FROZEN, DELETED, KEPT = "frozen", "deleted", "kept"


def classes(*names: str) -> Object:
    return {"select": [{"ingressClasses": list(names)}]}


def settings(sources: Object) -> SourceSettings:
    return SourceSettings.model_validate({"sources": sources or None})


class Edited(Views):
    """The Zone `zone`, which has published the endpoint `one` under the settings `before`."""

    def __init__(self, before: Object, now: Object, **metadata: Any) -> None:
        super().__init__()
        self.before = settings(before)
        history = {"sourceHistory": {"settings": [self.before.dump()]}}
        self.edited = self.zone("zone", history, {"sources": now or None}, **metadata)
        self.source("nginx", V4)

    def source(self, ingress_class: str, *targets: str, **override: Any) -> None:
        typed = [{"type": "Hostname" if each.endswith(".net") else "IPAddress", "value": each} for each in targets]
        origins = [{"kind": "Ingress", "ingressClass": ingress_class, "inferred": True}]
        self.endpoint("one", V4, {"origins": origins, "targets": typed, **override})

    def generated(self, name: str = "a", spec: Mapping[str, Any] | None = None, **more: Any) -> None:
        annotations = {HOSTNAME_ANNOTATION: HOSTNAME, SELECTED_BY_ANNOTATION: self.before.digest}
        body = {"a": {"addresses": [V4]}, **(spec or {})}
        self.record_set(name, body, annotations=annotations | more.pop("annotations", {}), **more)

    def fate(self, name: str = "a") -> str:
        decision = self.decide()
        if any(each.meta.name == name for each in decision.deleted):
            return DELETED
        return FROZEN if any(key.name == name for key in decision.frozen) else KEPT

    def annotations_to_write(self) -> list[Mapping[str, str | None]]:
        decision = self.decide()
        return [each for _, each in find_outdated_annotations(decision.plans, decision.frozen.values())]


@pytest.mark.parametrize("before", [{}, classes("nginx"), {"fallback": [{}]}])
@pytest.mark.parametrize(
    "now",
    [
        classes("ngnix"),
        {"select": [{"namespaces": ["other"]}]},
        {"fallback": [{"kinds": ["Service"]}]},
        {"hostnames": {"exclude": ["app.*"]}},
        {"hostnames": {"include": ["www.*"]}},
        {"excludeNetworks": ["private"]},
        {"defaults": {"addressFamilies": ["IPv6"]}},
    ],
)
def test_edit_freezes_the_name_that_it_leaves_out(before: Object, now: Object) -> None:
    zone = Edited(before, now)
    zone.generated()
    assert zone.fate() == FROZEN
    assert zone.annotations_to_write() == [{FROZEN_BY_ANNOTATION: settings(now).digest}]


def test_new_view_freezes_the_name_that_it_takes_from_a_zone_without_selectors() -> None:
    zone = Edited({}, {})
    zone.generated()
    zone.view("private", **classes("nginx"))
    assert zone.fate() == FROZEN
    assert f"Zone {NAMESPACE}/private selects" in zone.report().message


@pytest.mark.parametrize("names", [("a", "b"), ("b", "a")])
def test_frozen_edit_of_one_view_does_not_hide_that_a_new_view_freezes_another(names: tuple[str, str]) -> None:
    zone, before = Edited({}, {}), settings(classes("nginx"))
    zone.zone("lan", {"sourceHistory": {"settings": [before.dump()]}}, {"sources": classes("ngnix")})
    zone.generated(names[0])
    zone.generated(names[1], {"zoneRef": {"name": "lan"}}, annotations={SELECTED_BY_ANNOTATION: before.digest})
    zone.view("private", **classes("nginx"))
    assert (zone.fate("a"), zone.fate("b")) == (FROZEN, FROZEN)
    assert f"Zone {NAMESPACE}/private selects" in zone.report().message


@pytest.mark.parametrize("names", [("a", "b"), ("b", "a")])
def test_frozen_edit_of_one_view_does_not_hide_that_a_child_zone_freezes_another(names: tuple[str, str]) -> None:
    covering = {"coverChildZones": True}
    zone, before = Edited(covering, {}), settings(covering | classes("nginx"))
    zone.zone("lan", {"sourceHistory": {"settings": [before.dump()]}}, {"sources": covering | classes("ngnix")})
    zone.generated(names[0])
    zone.generated(names[1], {"zoneRef": {"name": "lan"}}, annotations={SELECTED_BY_ANNOTATION: before.digest})
    zone.zone("child", None, {"domainName": HOSTNAME, "zoneClassRef": {"name": "other"}})
    for name, group in (("class", "default"), ("other", "internal")):
        store(zone.context.zone_classes, name, zone_class(name, spec={"parameters": {"serverGroup": group}}))
    assert (zone.fate("a"), zone.fate("b")) == (FROZEN, FROZEN)
    assert f"belongs to Zone {NAMESPACE}/child" in zone.report().message


def test_source_that_switches_to_the_class_of_another_view_leaves_during_an_edit_of_that_view() -> None:
    zone = Edited({}, {})
    zone.view("private", **classes("internal"))
    zone.before = current_settings(zone.edited, zone.inputs().zones_for_domain("example.test"))
    zone.zone("zone", {"sourceHistory": {"settings": [zone.before.dump()]}})
    zone.generated()
    zone.view("private", **classes("internal", "nginx"))
    assert zone.fate() == FROZEN
    zone.source("internal", V4)
    assert zone.fate() == DELETED


@pytest.mark.parametrize("now", [classes("nginx"), classes("nginx", "alb"), classes("ngnix")])
def test_source_that_switches_its_class_leaves_whatever_the_zone_does(now: Object) -> None:
    zone = Edited(classes("nginx"), now)
    zone.generated()
    zone.source("internal", V4)
    assert zone.fate() == DELETED


@pytest.mark.parametrize("targets", [("10.0.0.8",), (V6,), ("lb.example.net",)])
def test_frozen_name_stays_when_its_source_gets_other_targets(targets: tuple[str, ...]) -> None:
    zone = Edited(classes("nginx"), classes("ngnix"))
    zone.generated()
    zone.source("nginx", *targets)
    assert zone.fate() == FROZEN


def test_frozen_name_goes_when_its_source_has_no_address() -> None:
    zone = Edited(classes("nginx"), classes("ngnix"))
    zone.generated()
    zone.source("nginx")
    assert zone.fate() == DELETED


def test_name_that_had_only_the_default_target_is_frozen_when_that_is_removed() -> None:
    zone = Edited({"defaults": {"targets": [V4]}}, {})
    zone.generated()
    zone.source("nginx")
    assert zone.fate() == FROZEN
    assert SourceZones(zone.context).may_have_default_targets(HOSTNAME)


@pytest.mark.parametrize(("targets", "fate"), [((V4, V6), FROZEN), ((V4,), DELETED), (("lb.example.net",), DELETED)])
def test_excluded_family_is_frozen_while_the_source_has_it(targets: tuple[str, ...], fate: str) -> None:
    zone = Edited({}, {"defaults": {"addressFamilies": ["IPv4"]}})
    zone.generated("aaaa", AAAA)
    zone.source("nginx", *targets)
    assert zone.fate("aaaa") == fate


def test_alias_of_an_excluded_family_is_frozen() -> None:
    zone = Edited({}, {"defaults": {"addressFamilies": ["IPv4"]}})
    zone.generated("aaaa", AAAA)
    zone.source("nginx", "lb.example.net", options={"alias": True})
    assert zone.fate("aaaa") == FROZEN


def test_stored_selector_of_another_view_keeps_the_namespace_of_its_gateway() -> None:
    views = Views()
    other = views.zone("lan", None, {"sources": {"select": [{"gateways": [{"name": "internal"}]}]}}, namespace="edge")
    stored = current_settings(views.zone(), [other]).dump()
    assert stored["selectedElsewhere"] == [{"gateways": [{"namespace": "edge", "name": "internal"}]}]


def test_edit_that_changes_the_type_replaces_the_records() -> None:
    zone = Edited({}, {"defaults": {"targets": [V4], "overrideAddresses": True}})
    zone.generated("cname", CNAME)
    zone.source("nginx", "lb.example.net")
    assert zone.fate("cname") == DELETED


def overriding(*targets: str) -> Object:
    return {"defaults": {"targets": list(targets), "overrideAddresses": True}}


@pytest.mark.parametrize(
    ("before", "now", "targets"),
    [
        ({}, overriding(V4), (V4, V6)),
        ({}, overriding(V4), (V6,)),
        (overriding(V6), {}, (V4,)),
        (overriding(V4, V6), overriding(V4), (V4,)),
        ({"defaults": {"targets": [V6]}}, {"defaults": {"targets": [V4]}}, ()),
    ],
)
def test_edit_that_replaces_the_targets_leaves_no_old_address(before: Object, now: Object, targets: tuple[str]) -> None:
    zone = Edited(before, now)
    zone.generated("aaaa", AAAA)
    zone.source("nginx", *targets)
    assert zone.fate("aaaa") == DELETED


def test_ignoring_a_target_annotation_leaves_no_old_address() -> None:
    zone = Edited({}, {"ignoreTargetAnnotations": True})
    zone.generated("aaaa", AAAA)
    zone.source("nginx", V6, origins=[{"kind": "Ingress", "discovered": [{"type": "IPAddress", "value": V4}]}])
    assert zone.fate("aaaa") == DELETED


def test_ignoring_a_target_annotation_leaves_no_address_of_the_source_that_it_had_preferred() -> None:
    zone = Edited({}, {"ignoreTargetAnnotations": True})
    zone.generated("aaaa", AAAA)
    zone.source("nginx", V6, origins=[{"kind": "Ingress", "discovered": [{"type": "IPAddress", "value": V6}]}])
    zone.endpoint("two", V4, {"origins": [{"kind": "DNSEndpoint"}]})
    assert zone.fate("aaaa") == DELETED


def test_targets_that_replace_an_alias_leave_none_of_the_other_family() -> None:
    zone = Edited({}, overriding(V4))
    zone.generated("aaaa", AAAA)
    zone.source("nginx", "lb.example.net", options={"alias": True})
    assert zone.fate("aaaa") == DELETED


@pytest.mark.parametrize("targets", [(V4, V6), ("10.0.0.8", V6), (V4, "2001:db8::8")])
@pytest.mark.parametrize("before", [{}, overriding(V4, V6), overriding("lb.example.net")])
@pytest.mark.parametrize(("networks", "families"), [(["2001:db8::/32"], None), (None, ["IPv4"])])
def test_family_that_the_new_targets_have_is_frozen_if_the_same_edit_excludes_it(
    before: Object, targets: tuple[str, ...], networks: list[str] | None, families: list[str] | None
) -> None:
    defaults = overriding(*targets)["defaults"] | {"addressFamilies": families}
    zone = Edited(before, {"defaults": defaults, "excludeNetworks": networks})
    zone.generated("aaaa", AAAA)
    zone.source("nginx", V4, V6)
    assert zone.fate("aaaa") == FROZEN


def test_family_of_a_source_that_is_left_out_is_frozen_unless_the_new_targets_replace_it_too() -> None:
    for origin, fate in (({"kind": "DNSEndpoint"}, FROZEN), ({"kind": "Service", "inferred": True}, DELETED)):
        zone = Edited({}, classes("nginx") | overriding("10.0.0.9"))
        zone.generated("aaaa", AAAA)
        zone.endpoint("two", V4, {"origins": [origin], "targets": [{"type": "IPAddress", "value": V6}]})
        assert zone.fate("aaaa") == fate


def test_family_of_a_gateway_that_is_left_out_is_frozen_beside_replaced_targets() -> None:
    zone = Edited({}, {"select": [{"gateways": [{"name": "old"}]}], "ignoreTargetAnnotations": True})
    zone.generated("aaaa", AAAA)
    origins = [
        {"kind": "HTTPRoute", "gateway": f"{NAMESPACE}/{name}", "targets": [annotated], "discovered": [own]}
        for name, annotated, own in (
            ("old", V4, {"type": "IPAddress", "value": "10.0.0.8"}),
            ("new", V6, {"type": "IPAddress", "value": V6}),
        )
    ]
    zone.source("nginx", V4, V6, origins=origins)
    assert zone.fate("aaaa") == FROZEN


def test_family_is_frozen_if_the_new_targets_would_leave_the_earlier_sources_none() -> None:
    zone = Edited(classes("nginx") | {"defaults": {"targets": [V6]}}, classes("alb"))
    zone.generated("aaaa", AAAA)
    zone.source("nginx")
    zone.endpoint("two", V4, {"origins": [{"kind": "Ingress", "ingressClass": "alb", "inferred": True}]})
    assert zone.fate("aaaa") == FROZEN


@pytest.mark.parametrize("frozen_by", [overriding(V4), {"defaults": {"addressFamilies": ["IPv4"]}}])
def test_frozen_family_stays_frozen_when_the_targets_are_replaced(frozen_by: Object) -> None:
    """The first case is what release 0.3.0 has stored after the same edit."""
    zone = Edited({}, overriding(V4))
    zone.generated("aaaa", AAAA, annotations={FROZEN_BY_ANNOTATION: settings(frozen_by).digest})
    zone.source("nginx", V4, V6)
    assert zone.fate("aaaa") == FROZEN
    zone.source("nginx", V4)
    assert zone.fate("aaaa") == DELETED


def test_text_is_frozen_beside_the_new_targets_of_a_source_that_is_still_selected() -> None:
    zone = Edited({}, classes("nginx") | overriding("10.0.0.9"))
    zone.generated("txt", TXT)
    text = {"origins": [{"kind": "DNSEndpoint"}], "targets": [], "records": [{"type": "TXT", "rdata": ["token"]}]}
    zone.endpoint("two", V4, text)
    assert zone.fate("txt") == FROZEN


@pytest.mark.parametrize(("records", "fate"), [([{"type": "TXT", "rdata": ["token"]}], FROZEN), ([], DELETED)])
def test_other_types_are_frozen_while_the_source_has_them(records: list[Object], fate: str) -> None:
    zone = Edited(classes("nginx"), classes("ngnix"))
    zone.generated("txt", TXT)
    zone.source("nginx", V4, records=records)
    assert zone.fate("txt") == fate


def test_addresses_are_frozen_beside_the_text_of_a_source_that_is_still_selected() -> None:
    zone = Edited({}, {"select": [{"kinds": ["DNSEndpoint"]}]})
    zone.generated()
    text = {"origins": [{"kind": "DNSEndpoint"}], "targets": [], "records": [{"type": "TXT", "rdata": ["token"]}]}
    zone.endpoint("two", V4, text)
    assert zone.fate() == FROZEN
    (frozen,) = zone.decide().frozen.values()
    assert ObjectKey(NAMESPACE, "one") in frozen.endpoints


@pytest.mark.parametrize(("attached", "fate"), [(("public", "lan"), FROZEN), (("lan",), DELETED)])
def test_route_is_frozen_while_it_has_the_gateway_that_was_selected(attached: tuple[str, ...], fate: str) -> None:
    zone = Edited({"select": [{"gateways": [{"name": "public"}]}]}, {"select": [{"gateways": [{"name": "pulbic"}]}]})
    zone.view("lan", select=[{"gateways": [{"name": "lan"}]}])
    zone.generated()
    zone.endpoint(
        "one", V4, {"origins": [{"kind": "HTTPRoute", "gateway": f"{NAMESPACE}/{each}"} for each in attached]}
    )
    assert zone.fate() == fate


def test_request_that_was_never_published_is_not_frozen() -> None:
    zone = Edited(classes("nginx"), classes("ngnix"))
    zone.generated(published=False)
    assert zone.fate() == DELETED


def test_terminating_zone_freezes_nothing() -> None:
    zone = Edited(classes("nginx"), classes("ngnix"), **DELETING)
    zone.generated()
    assert zone.fate() == DELETED


def test_name_is_frozen_if_the_earlier_settings_are_lost() -> None:
    zone = Edited(classes("nginx"), classes("ngnix"))
    zone.generated()
    zone.zone("zone", None, {"sources": classes("ngnix")})
    assert zone.fate() == FROZEN


def test_earlier_label_selector_is_still_evaluated_and_unknown_until_then() -> None:
    by_label = {"select": [{"labels": {"matchLabels": {"dns": "public"}}}]}
    zone = Edited(by_label, classes("ngnix"))
    zone.generated()
    assert zone.fate() == FROZEN

    for labels, fate in (({"dns": "public", "version": "2"}, FROZEN), ({"dns": "private"}, DELETED)):
        results = SourceZones(zone.context).evaluate_selectors([HOSTNAME], (), {"labels": labels}, {})
        endpoint = zone.cached_endpoint()
        store(zone.informers.endpoints, "one", {"spec": endpoint.spec.dump() | {"selectorResults": results}})
        assert zone.fate() == fate


@pytest.mark.parametrize(
    ("before", "now", "is_served", "fate"),
    [
        ({}, {"hostnames": {"exclude": ["app.*"]}}, True, DELETED),
        ({}, {"hostnames": {"exclude": ["app.*"]}}, False, FROZEN),
        ({"coverChildZones": True}, {}, True, FROZEN),
    ],
    ids=["handed over", "not served by the child yet", "child of another view"],
)
def test_child_zone_takes_a_name_over_without_confirmation(
    before: Object, now: Object, is_served: bool, fate: str
) -> None:
    zone = Edited(before, now)
    zone.generated()
    zone.zone("child", None, {"domainName": HOSTNAME, "zoneClassRef": {"name": "other"}})
    for name in ("class", "other"):
        store(zone.context.zone_classes, name, zone_class(name))
    (desired,) = zone.plan().desired
    state = status("Programmed", "True" if is_served else "False", "Programmed")
    manifest = desired.manifest()
    store(zone.context.record_sets, body=manifest | {"status": state}, **manifest["metadata"])
    assert zone.fate() == fate


def test_name_that_is_still_selected_records_the_new_settings() -> None:
    zone = Edited(classes("nginx"), classes("nginx", "alb"))
    zone.generated(annotations={FROZEN_BY_ANNOTATION: "of an edit that was undone"})
    expected = {SELECTED_BY_ANNOTATION: settings(classes("nginx", "alb")).digest, FROZEN_BY_ANNOTATION: None}
    assert (zone.fate(), zone.annotations_to_write()) == (KEPT, [expected])


def test_zone_without_settings_needs_no_annotation_and_no_history() -> None:
    zone = Edited({}, {})
    zone.record_set("a", {"a": {"addresses": [V4]}})
    assert zone.annotations_to_write() == []
    assert next_history(zone.zone(), settings({}), lambda _: True) is None


def reconciled(zone: Zone, sources: Object, in_use: bool = True) -> Zone:
    history = next_history(zone, settings(sources), lambda _: in_use)
    return replace(zone, status=zone.status.model_copy(update={"source_history": history}))


def annotated(zone: Zone, value: str) -> Zone:
    return replace(zone, meta=replace(zone.meta, annotations={CONFIRM_CHANGE: value}))


def test_confirmed_edit_deletes_the_name() -> None:
    confirmation = removal_hash(Edited({}, {}).edited, settings(classes("alb")))
    for now, fate in ((classes("alb"), DELETED), (classes("ngnix"), FROZEN)):
        zone = Edited(classes("nginx"), now, annotations={CONFIRM_CHANGE: f"other, {confirmation}"})
        zone.generated()
        assert zone.fate() == fate


def test_confirmation_outlasts_its_annotation_but_not_the_settings() -> None:
    narrow = classes("alb")
    zone = reconciled(Views().zone(), classes("nginx"))
    zone = annotated(zone, removal_hash(zone, settings(narrow)))
    zone = reconciled(reconciled(zone, narrow), narrow)
    assert is_removal_confirmed(annotated(zone, ""), settings(narrow))
    assert reconciled(zone, narrow) == zone, "counting it again would write the status in every reconcile"

    zone = reconciled(zone, classes("nginx"))
    assert not is_removal_confirmed(zone, settings(narrow))
    assert is_removal_confirmed(annotated(zone, removal_hash(zone, settings(narrow))), settings(narrow))


def test_history_keeps_a_bounded_number_of_settings_that_are_in_use() -> None:
    zone = Views().zone()
    for number in range(2 * MAX_STORED_SETTINGS):
        zone = reconciled(zone, classes(f"class-{number}"))
    assert len(zone.status.source_history.settings) == MAX_STORED_SETTINGS  # type: ignore[arg-type,union-attr]
    history = reconciled(zone, classes("last"), in_use=False).status.source_history
    assert history is not None
    assert history.settings == (settings(classes("last")),)


@pytest.mark.parametrize(
    ("is_ignored", "annotated", "discovered", "published", "expected"),
    [
        (True, V4, [], {}, FROZEN),
        (True, "lb.example.net", [], CNAME, FROZEN),
        (True, V4, ["10.0.0.8"], {}, KEPT),
        (False, "0a1b.cfargotunnel.com", [V4], {}, FROZEN),
        (False, "10.0.0.8", [V4], {}, KEPT),
    ],
)
def test_ignoring_target_annotations_or_using_them_again_freezes_a_name_without_another_target(
    is_ignored: bool, annotated: str, discovered: list[str], published: Object, expected: str
) -> None:
    ignoring = {"ignoreTargetAnnotations": True}
    zone = Edited({}, ignoring) if is_ignored else Edited(ignoring, {})
    zone.endpoint("one", annotated, {"origins": [{"kind": "Ingress", "discovered": list(map(target, discovered))}]})
    zone.generated(spec=published)
    assert zone.fate() == expected
