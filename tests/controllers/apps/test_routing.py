"""Routing annotations, from several sources of one hostname to each provider's RecordSets."""

from typing import Any

import pytest

from controllers.api.endpoint import (
    ConversionInput,
    ConversionZone,
    EndpointConversion,
    Fragment,
    HostnameSpec,
    Unconvertible,
)
from controllers.api.zone_unit import UnitRecordSet
from controllers.apps.endpoint.routing import convert_endpoint
from controllers.apps.endpoint.selection import merge_sources
from controllers.apps.source.annotations import COMMON_NAMES, PREFIXES, parse_annotations
from controllers.apps.source.dns_endpoint import parse_dns_endpoint, plan_dns_endpoint
from controllers.apps.source.plan import classify_targets
from controllers.apps.source.routing import BACKUP_ANNOTATION, HEALTH_CHECK_ANNOTATION
from controllers.providers.cloudflare.contract import ENDPOINT as CLOUDFLARE
from controllers.providers.external.contract import ENDPOINT as EXTERNAL
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from controllers.providers.route53.contract import ENDPOINT as ROUTE53
from controllers.providers.route53.record_group import desired_sets
from controllers.providers.route53.records import Route53Records
from lib.zonemodel.name import Fqdn
from tests.controllers.apps.source_objects import manifest

ONE, TWO, ELB = "192.0.2.1", "192.0.2.2", "lb.eu-central-1.elb.amazonaws.com"
OWN = {"check": HEALTH_CHECK_ANNOTATION, "backup": BACKUP_ANNOTATION}


def prefixed(**settings: str) -> dict[str, str]:
    return {OWN.get(name) or PREFIXES[1] + name.replace("_", "-"): text for name, text in settings.items()}


def source(*targets: str, **settings: str) -> HostnameSpec:
    parsed = parse_annotations(prefixed(**settings), COMMON_NAMES)
    assert not parsed.warnings()
    return HostnameSpec(hostname="www.z.test", targets=classify_targets(targets).valid, options=parsed.options)


def weighted(name: str, *targets: str, **settings: str) -> HostnameSpec:
    return source(*targets, **{"set_identifier": name, "aws_weight": "1", **settings})


def convert(provider: EndpointConversion, *sources: HostnameSpec) -> tuple[Fragment, ...] | Unconvertible:
    spec, zone = merge_sources(sources), ConversionZone(domain_name="z.test")
    request = ConversionInput(
        hostname=spec.hostname, name="www", zone=zone, targets=spec.targets or (), options=spec.options
    )
    return convert_endpoint(provider, ConversionInput.model_validate(request.dump()))


def specs(provider: EndpointConversion, *sources: HostnameSpec) -> list[dict[str, Any]]:
    fragments = convert(provider, *sources)
    assert not isinstance(fragments, Unconvertible), fragments
    return [each.dump() for each in fragments]


def test_sources_become_members_with_one_health_check() -> None:
    blue = weighted("blue", ONE, "2001:db8::1", aws_weight="80", check="https:///up", backup="203.0.113.1", ttl="30")
    ipv4, ipv6 = specs(HOSTED, weighted("green", TWO), blue)
    assert (ipv4["ttl"], ipv4["a"], ipv6["options"]["routing"].keys()) == (
        30,
        {"addresses": [ONE, TWO]},
        {"weighted", "healthCheck"},
    )
    assert ipv4["options"]["routing"] == {
        "weighted": [{"id": "blue", "weight": 80, "values": [ONE]}, {"id": "green", "weight": 1, "values": [TWO]}],
        "healthCheck": {"protocol": "HTTPS", "path": "/up", "host": "www.z.test"},
        "backup": ["203.0.113.1"],
    }


def test_each_set_keeps_its_alias_type() -> None:
    ipv4, ipv6 = specs(ROUTE53, weighted("blue", ELB, alias="A"), weighted("green", ELB, alias="true"))
    assert [each["id"] for each in ipv4["options"]["routing"]["weighted"]] == ["blue", "green"]
    assert [each["id"] for each in ipv6["options"]["routing"]["weighted"]] == ["green"]


def test_route_53_gets_aliases_and_the_ttl_of_each_set() -> None:
    near = source(ELB, set_identifier="eu", aws_region="eu-central-1", aws_health_check_id="abc")
    far = source(ONE, set_identifier="us", aws_region="us-east-1", ttl="60")
    other = source(TWO, set_identifier="ap", aws_region="ap-south-1")
    claim = {"recordSetNamespace": "team", "recordSetName": "www", "observedGeneration": 1}
    items = [
        Route53Records().convert(UnitRecordSet.model_validate(claim | each), Fqdn("z.test"))
        for each in specs(ROUTE53, near, far, other)
    ]
    found = [
        (each.type, each.routing_id, each.raw.get("TTL"), each.raw.get("HealthCheckId"))
        for item in items
        for each in desired_sets(item)
    ]
    assert found == [
        ("A", "ap", 300, None),
        ("A", "eu", None, "abc"),
        ("A", "us", 60, None),
        ("AAAA", "eu", None, "abc"),
    ]


def test_dns_endpoint_entries_keep_their_own_targets() -> None:
    weight = [{"name": "aws/weight", "value": "5"}]
    entries = [
        {
            "dnsName": "www.z.test",
            "recordType": "CNAME",
            "targets": [f"{each}.test"],
            "setIdentifier": each,
            "providerSpecific": weight,
        }
        for each in "ab"
    ]
    obj = {
        "metadata": {"namespace": "team", "name": "www", "uid": "1", "resourceVersion": "1"},
        "spec": {"endpoints": entries},
    }
    desired = plan_dns_endpoint(parse_dns_endpoint(obj), {}).hostnames["www.z.test"]
    (spec,) = specs(HOSTED, HostnameSpec(hostname="www.z.test", targets=desired.targets.valid, options=desired.options))
    assert [each["values"] for each in spec["options"]["routing"]["weighted"]] == [["a.test"], ["b.test"]]


@pytest.mark.parametrize(
    ("provider", "sources", "problem"),
    [
        (CLOUDFLARE, [weighted("a", ONE)], "no weighted routing"),
        (EXTERNAL, [source(ONE, check="http://")], "neither health checks"),
        (HOSTED, [source(ONE, set_identifier="a", aws_failover="PRIMARY")], "no failover routing"),
        (HOSTED, [weighted("a", ONE, aws_health_check_id="abc")], "no Route 53 health checks"),
        (HOSTED, [weighted("a", ONE), source(TWO)], "Only some"),
        (HOSTED, [weighted("a", ONE), weighted("a", TWO, aws_weight="2")], "different routing settings"),
        (HOSTED, [weighted("a", ONE), weighted("b", "b.test")], "CNAME and others addresses"),
        (HOSTED, [source(ONE, check="http://"), source(TWO, check="https://")], "different health checks"),
        (HOSTED, [source(ONE, check="http://", backup="b.test")], "needs CNAME records"),
        (
            ROUTE53,
            [weighted("a", ONE), source(TWO, set_identifier="b", aws_multi_value_answer="")],
            "same routing policy",
        ),
        (ROUTE53, [source(ELB, check="http://")], "alias"),
    ],
)
def test_unsupported_combinations_name_the_provider(
    provider: EndpointConversion, sources: list[HostnameSpec], problem: str
) -> None:
    result = convert(provider, *sources)
    assert isinstance(result, Unconvertible)
    assert provider.provider.name in result.message
    assert problem in result.message


@pytest.mark.parametrize(
    "settings",
    [
        {"aws_weight": "1"},
        {"set_identifier": "a"},
        {"set_identifier": "a", "aws_weight": "256"},
        {"set_identifier": "a", "aws_weight": "1", "aws_region": "us-east-1"},
        {"check": "ftp://"},
        {"backup": ONE},
    ],
)
def test_incomplete_annotations_freeze_the_records(settings: dict[str, str]) -> None:
    parsed = parse_annotations(prefixed(**settings), COMMON_NAMES)
    assert parsed.blockers or parsed.options.unusable


@pytest.mark.parametrize(
    ("settings", "problem"),
    [
        ({"set_identifier": "a", "aws_weight": "+1"}, "must be 0 to 255"),
        ({"set_identifier": "a", "aws_weight": "256"}, "must be 0 to 255"),
        ({"check": "http://", "backup": ""}, "must list IP addresses or hostnames"),
        ({"check": "http://", "backup": f"{ONE},192.0.2.256"}, "must list IP addresses or hostnames"),
    ],
)
def test_invalid_value_is_explained(settings: dict[str, str], problem: str) -> None:
    assert problem in parse_annotations(prefixed(**settings), COMMON_NAMES).warnings()[0].message


@pytest.mark.parametrize(
    ("hostname", "check", "host"),
    [("www.z.test", "http://", "www.z.test"), ("www.z.test", "tcp://:443", None), ("*.z.test", "http://", None)],
)
def test_only_an_http_check_of_a_specific_name_sends_it_as_the_host(
    hostname: str, check: str, host: str | None
) -> None:
    (spec,) = specs(HOSTED, source(ONE, check=check).model_copy(update={"hostname": hostname}))
    assert spec["options"]["routing"]["healthCheck"].get("host") == host


def test_member_has_its_own_ttl_only_if_it_differs() -> None:
    primary = source(ONE, set_identifier="a", aws_failover="PRIMARY", ttl="30")
    secondary = source(TWO, set_identifier="b", aws_failover="SECONDARY", ttl="90")
    (spec,) = specs(ROUTE53, primary, secondary)
    assert (spec["ttl"], [each.get("ttl") for each in spec["options"]["routing"]["failover"]]) == (30, [None, 90])


def test_health_check_does_not_hide_a_conflict_between_dns_endpoint_entries() -> None:
    check = [{"name": HEALTH_CHECK_ANNOTATION, "value": "http://"}]
    entries = [
        {"dnsName": "www.z.test", "recordType": kind, "targets": [target], "providerSpecific": check}
        for kind, target in (("A", ONE), ("CNAME", "b.test"))
    ]
    desired = plan_dns_endpoint(parse_dns_endpoint(manifest({"endpoints": entries})), {}).hostnames["www.z.test"]
    assert desired.options.routing is not None
    assert "either addresses or a hostname" in desired.targets.errors[0]
