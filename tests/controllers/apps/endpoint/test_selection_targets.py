"""Tables for the targets that one Zone takes from a hostname's sources and Gateways."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.endpoint import HostnameSpec
from controllers.api.zone import Zone
from controllers.api.zone_tree import Servers
from controllers.apps.endpoint.budget import Budget
from controllers.apps.endpoint.matching import SourceMetadata
from controllers.apps.endpoint.precedent import Precedent
from controllers.apps.endpoint.selection import Placement, SourceRequest, explain_left_out, find_replaced_origins, place
from lib.kube.objects import ObjectKey
from tests.controllers.apps.caches import HOSTNAME, NAMESPACE, Caches
from tests.controllers.apps.endpoint.views import as_targets, provider, weighted

type Fields = dict[str, Any]
ONE, TWO, DEFAULT, TUNNEL = "192.0.2.1", "192.0.2.2", "192.0.2.99", "abc.cfargotunnel.com"
LOST: Fields = {"lostAt": "2027-01-01T00:00:00Z"}
TEXT: Fields = {"records": [{"type": "TXT", "rdata": ['"text"']}]}
INVALID: Fields = {"options": {"unusable": [{"scope": "Weights", "message": "The weight is invalid."}]}}


def zone(provider_name: str = "hosted", **sources: Any) -> Zone:
    return Caches().zone(spec={"sources": sources or None, **provider(provider_name)})


def source(*targets: str, **fields: Any) -> SourceRequest:
    defaults = {
        "hostname": HOSTNAME,
        "targets": as_targets(*targets),
        "origins": [{"kind": "Ingress", "inferred": True}],
    }
    spec = HostnameSpec.model_validate(defaults | fields)
    key = ObjectKey(NAMESPACE, "source")
    return SourceRequest(key, spec, spec.origins or (), SourceMetadata(NAMESPACE, {}), is_tls_only=False)


def gateway(name: str, *targets: str, **fields: Any) -> Fields:
    return {"kind": "HTTPRoute", "gateway": f"{NAMESPACE}/{name}", "inferred": True, "targets": targets, **fields}


def route(*gateways: Fields) -> SourceRequest:
    return source(*(target for each in gateways for target in each["targets"]), origins=gateways)


def by_gateway(name: str) -> list[Fields]:
    return [{"gateways": [{"name": name}]}]


def place_in(view: Zone, *requests: SourceRequest) -> Placement:
    named = [replace(each, endpoint=ObjectKey(NAMESPACE, str(number))) for number, each in enumerate(requests)]
    return place(view, [view], named)


def outcome(view: Zone, *requests: SourceRequest) -> list[str] | str:
    """Return the published targets or, if nothing is written, the reason that the first request gets."""
    placement = place_in(view, *requests)
    if placement.spec is None:
        return next(iter(placement.verdicts.values())).reason
    return [each.value for each in placement.spec.targets or ()]


@pytest.mark.parametrize(
    ("requests", "expected"),
    [
        ([source(ONE, **INVALID), source(TWO)], "UnsupportedAnnotation"),
        ([source(ONE, **INVALID, standby=True), source(TWO)], [TWO]),
        ([source(ONE, **INVALID), source(TWO, **weighted("two"))], [TWO]),
        ([source("a.example.net"), source("b.example.net")], ["a.example.net"]),
        (
            [source("a.example.net", **weighted("a")), source("b.example.net", **weighted("b"))],
            ["a.example.net", "b.example.net"],
        ),
        ([source(**TEXT), source(**TEXT)], []),
    ],
)
def test_several_sources(requests: list[SourceRequest], expected: object) -> None:
    assert outcome(zone(), *requests) == expected


@pytest.mark.parametrize(
    ("name", "requested", "expected"),
    [
        ("hosted", source(TUNNEL), "ProxyRequired"),
        ("hosted", source(TUNNEL, ONE), [ONE]),
        ("hosted", source(TUNNEL, **TEXT), []),
        ("cloudflare", source(TUNNEL), [TUNNEL]),
    ],
)
def test_tunnel_needs_a_proxy(name: str, requested: SourceRequest, expected: object) -> None:
    assert outcome(zone(name), requested) == expected


@pytest.mark.parametrize(("kind", "is_kept"), [("Ingress", False), ("EndpointRecordSet", True)])
def test_only_hand_written_routing_reaches_a_provider_without_weights(kind: str, is_kept: bool) -> None:
    spec = place_in(zone("cloudflare"), source(ONE, origins=[{"kind": kind}], **weighted("one"))).spec
    assert spec is not None
    assert spec.options.is_weighted is is_kept


@pytest.mark.parametrize(
    ("is_tls_only", "ignores", "expected"), [(True, False, [ONE]), (False, True, [ONE]), (True, True, "NotSelected")]
)
def test_tls_host_is_published_unless_the_zone_ignores_it(is_tls_only: bool, ignores: bool, expected: object) -> None:
    assert outcome(zone(ignoreIngressTLS=ignores), replace(source(ONE), is_tls_only=is_tls_only)) == expected


@pytest.mark.parametrize(
    ("blue", "defaults", "expected"), [([ONE], None, [ONE]), ([], None, [TWO]), ([], {"targets": [DEFAULT]}, [DEFAULT])]
)
def test_fallback_gateway_is_used_only_if_the_selected_one_yields_nothing(
    blue: list[str], defaults: Fields | None, expected: list[str]
) -> None:
    view = zone(select=by_gateway("blue"), fallback=by_gateway("green"), defaults=defaults)
    assert outcome(view, route(gateway("blue", *blue), gateway("green", TWO))) == expected


@pytest.mark.parametrize(
    ("sources", "gateways", "expected"),
    [
        ({}, [gateway("blue", ONE, **LOST), gateway("green", TWO)], ["default/blue"]),
        ({}, [gateway("blue", ONE, **LOST), gateway("green")], []),
        ({}, [gateway("blue", ONE), gateway("green", TWO)], []),
        ({"select": by_gateway("blue")}, [gateway("blue", ONE, **LOST), gateway("green", TWO)], []),
        ({"select": by_gateway("green")}, [gateway("blue", ONE, **LOST), gateway("green", TWO)], []),
    ],
)
def test_lost_gateway_is_replaced_where_both_are_selected(
    sources: Fields, gateways: list[Fields], expected: list[str]
) -> None:
    views = [zone(**sources)]
    precedents = [Precedent(each, Servers.of_zone(each, "")) for each in views]
    assert [each.gateway for each in find_replaced_origins(precedents, lambda _: views, route(*gateways))] == expected


@pytest.mark.parametrize(
    ("origins", "subject"),
    [
        ([gateway("blue", ONE)], None),
        ([gateway("green", ONE), gateway("red")], "HTTPRoute of Gateway default/green."),
        ([{"kind": "Ingress", "ingressClass": "lan"}], "Ingress of class lan."),
        ([{"kind": "Service"}], "Service."),
    ],
)
def test_explanation_describes_the_source_that_is_left_out(origins: list[Fields], subject: str | None) -> None:
    zones = {"example.test": [zone(select=by_gateway("blue"))]}
    message = explain_left_out(source(ONE, origins=origins), lambda domain: zones.get(domain, []), Budget())
    assert (message and message.partition("matches this ")[2]) == subject


def test_targets_of_a_single_source_reach_the_conversion_unmerged() -> None:
    assert outcome(zone(), source(ONE, "lb.example.net")) == [ONE, "lb.example.net"]


@pytest.mark.parametrize("ignores", [False, True])
def test_verdict_mentions_a_target_annotation_only_if_it_is_ignored(ignores: bool) -> None:
    annotated = source(ONE, origins=[{"kind": "Ingress", "discovered": as_targets(TWO)}])
    (verdict,) = place_in(zone(ignoreTargetAnnotations=ignores), annotated).verdicts.values()
    assert ("ignoreTargetAnnotations" in verdict.message) is ignores
