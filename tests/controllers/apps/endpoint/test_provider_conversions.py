"""Tests for each provider's endpoint conversion."""

import re
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.endpoint import ConversionInput, EndpointConversion, Fragment, Unconvertible, merge_options
from controllers.apps.source.annotations import PREFIXES, parse_annotations
from controllers.apps.source.gateway_plan import intersect_hostnames
from controllers.providers.cloudflare.contract import ENDPOINT as CLOUDFLARE
from controllers.providers.external.contract import ENDPOINT as EXTERNAL
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from controllers.providers.route53.contract import ELB_HOSTED_ZONES, Options, parse_load_balancer
from controllers.providers.route53.contract import ENDPOINT as ROUTE53

ALL = [HOSTED, EXTERNAL, CLOUDFLARE, ROUTE53]


def convert(conversion: EndpointConversion, *values: str, name: str = "app") -> list[dict[str, Any]] | str:
    """Return the fragments, or the failure reason."""
    found = conversion.convert(conversion_input(*values, name=name))
    return found.reason if isinstance(found, Unconvertible) else [each.dump() for each in found]


def conversion_input(*values: str, name: str = "app") -> ConversionInput:
    targets = [{"type": "IPAddress" if value[0].isdigit() else "Hostname", "value": value} for value in values]
    hostname = "example.test" if name == "@" else f"{name}.example.test"
    given = {"hostname": hostname, "name": name, "zone": {"domainName": "example.test"}, "targets": targets}
    return ConversionInput.model_validate(given)


@pytest.mark.parametrize("conversion", ALL, ids=lambda each: each.provider.name)
def test_addresses_convert_to_a_and_aaaa_records(conversion: EndpointConversion) -> None:
    found = convert(conversion, "192.0.2.1", "2001:db8::1", "192.0.2.2", "192.0.2.1")
    assert found == [
        {"type": "A", "name": "app", "ttl": 300, "a": {"addresses": ["192.0.2.1", "192.0.2.2"]}},
        {"type": "AAAA", "name": "app", "ttl": 300, "aaaa": {"addresses": ["2001:db8::1"]}},
    ]


@pytest.mark.parametrize("conversion", ALL, ids=lambda each: each.provider.name)
def test_conversion_rejects_mixed_targets_and_multiple_hostnames(conversion: EndpointConversion) -> None:
    assert convert(conversion, "192.0.2.1", "lb.test") == "MixedTargets"
    assert convert(conversion, "one.lb.test", "two.lb.test") == "SeveralHostnames"


@pytest.mark.parametrize("conversion", ALL, ids=lambda each: each.provider.name)
def test_hostname_target_converts_to_cname(conversion: EndpointConversion) -> None:
    assert convert(conversion, "lb.test") == [
        {"type": "CNAME", "name": "app", "ttl": 300, "cname": {"target": "lb.test"}}
    ]


def test_hosted_apex_hostname_converts_to_aliases() -> None:
    assert convert(HOSTED, "lb.test", name="@") == [
        {"type": each, "name": "@", "ttl": 60, "options": {"alias": {"dnsName": "lb.test"}}} for each in ("A", "AAAA")
    ]


def test_only_cloudflare_allows_apex_cname() -> None:
    assert convert(EXTERNAL, "lb.test", name="@") == "ApexHostname"
    assert isinstance(convert(CLOUDFLARE, "lb.test", name="@"), list)


@pytest.mark.parametrize("name", ["@", "app", "*"])
def test_route53_converts_load_balancer_to_a_and_aaaa_aliases(name: str) -> None:
    found = convert(ROUTE53, "x-1.us-east-1.elb.amazonaws.com", name=name)
    assert isinstance(found, list)
    assert [(each["type"], each["name"], "ttl" in each) for each in found] == [
        ("A", name, False),
        ("AAAA", name, False),
    ]
    alias = {
        "dnsName": "x-1.us-east-1.elb.amazonaws.com.",
        "hostedZoneID": "Z35SXDOTRQ7X7K",
        "evaluateTargetHealth": True,
    }
    assert all(each["options"] == {"alias": alias} for each in found)
    Options.model_validate(found[0]["options"], strict=True)


@pytest.mark.parametrize(
    ("hostname", "zone_id"),
    [
        ("a.eu-west-1.elb.amazonaws.com", "Z32O12XQLNTSW2"),
        ("dualstack.a.eu-west-1.elb.amazonaws.com", "Z32O12XQLNTSW2"),
        ("a.elb.eu-west-1.amazonaws.com", "Z2IFOLAFXWLO4F"),
        ("a.cn-north-1.elb.amazonaws.com.cn", "Z1GDH35T77C1KE"),
        ("a.elb.cn-north-1.amazonaws.com.cn", "Z3QFB96KMJ7ED6"),
        ("a.eusc-de-east-1.elb.amazonaws.eu", "Z0848868QWAJZ5VHWSVJ"),
        ("a.elb.eusc-de-east-1.amazonaws.eu", "Z083927214YZ13IELVBCU"),
        ("a.ap-south-2.elb.amazonaws.com", "Z0173938T07WNTVAEPZN"),
        ("a.elb.ap-south-2.amazonaws.com", "Z0711778386UTO08407HT"),
        ("a.ap-southeast-4.elb.amazonaws.com", "Z09517862IB2WZLPXG76F"),
        ("a.elb.ap-southeast-4.amazonaws.com", "Z01156963G8MIIL7X90IV"),
        ("a.ca-west-1.elb.amazonaws.com", "Z06473681N0SF6OS049SD"),
        ("a.elb.ca-west-1.amazonaws.com", "Z02754302KBB00W2LKWZ9"),
        ("a.il-central-1.elb.amazonaws.com", "Z09170902867EHPV2DABU"),
        ("a.elb.mx-central-1.amazonaws.com", "Z02031231H3ID6HYJ9A7U"),
        ("eu-west-1.elb.amazonaws.com", None),
        ("a.eu-west-1.elb.amazonaws.com.evil.test", None),
        ("aeu-west-1.elb.amazonaws.com", None),
        ("a.mars-1.elb.amazonaws.com", None),
        ("a.cn-north-1.elb.amazonaws.com", None),
        ("a.eu-west-1.elb.amazonaws.com.cn", None),
        ("a.eu-west-1.elb.amazonaws.eu", None),
        ("a.eusc-de-east-1.elb.amazonaws.com", None),
        ("d1.cloudfront.net", None),
    ],
)
def test_load_balancer_zone_id_lookup_matches_whole_labels(hostname: str, zone_id: str | None) -> None:
    found = parse_load_balancer(hostname)
    assert (found.zone_id if found is not None else None) == zone_id


def test_route53_rejects_hostname_that_is_not_a_load_balancer() -> None:
    assert convert(ROUTE53, "lb.test", name="@") == "ApexHostname"


@pytest.mark.parametrize("hostname", ["a.mars-1.elb.amazonaws.com", "a.elb.mars-1.amazonaws.com"])
def test_route53_load_balancer_in_unknown_region_gets_a_cname_below_the_apex(hostname: str) -> None:
    (fragment,) = ROUTE53.convert(conversion_input(hostname))
    assert (fragment.type, fragment.cname.target, fragment.options) == ("CNAME", hostname, None)
    assert "in mars-1 is unknown" in ROUTE53.warn(conversion_input(hostname))
    assert not ROUTE53.warn(conversion_input(hostname.replace("mars-1", "us-east-1")))

    found = ROUTE53.convert(conversion_input(hostname, name="@"))
    assert isinstance(found, Unconvertible)
    assert found.reason == "UnknownRegion"
    assert "region mars-1" in found.message


def test_elb_hosted_zone_ids_are_unique_and_well_formed() -> None:
    found = [each for pair in ELB_HOSTED_ZONES.values() for each in pair]
    assert len(found) == len(set(found))
    assert all(re.fullmatch(r"Z[0-9A-Z]{11,21}", each) for each in found)


@given(st.lists(st.ip_addresses().map(str), min_size=1, max_size=10))
def test_conversion_does_not_duplicate_addresses(addresses: list[str]) -> None:
    found = convert(HOSTED, *[each for each in addresses if each[0].isdigit()] or ["192.0.2.1"])
    assert isinstance(found, list)
    converted = [
        each for fragment in found for body in ("a", "aaaa") for each in fragment.get(body, {}).get("addresses", ())
    ]
    assert len(converted) == len(set(converted))
    assert all(Fragment.model_validate(each) for each in found)


@pytest.mark.parametrize(
    ("routes", "listener", "found"),
    [
        (["a.example.test"], "", {"a.example.test"}),
        ([], "a.example.test", {"a.example.test"}),
        ([], "", set()),
        (["a.example.test"], "a.example.test", {"a.example.test"}),
        (["a.example.test"], "b.example.test", set()),
        (["a.example.test", "a.b.example.test"], "*.example.test", {"a.example.test", "a.b.example.test"}),
        (["*.example.test"], "a.example.test", {"a.example.test"}),
        (["*.example.test"], "*.example.test", {"*.example.test"}),
        (["*.b.example.test"], "*.example.test", {"*.b.example.test"}),
        (["*.example.test"], "*.b.example.test", {"*.b.example.test"}),
        (["example.test"], "*.example.test", set()),
        (["notexample.test"], "*.example.test", set()),
        (["*.example.test"], "*.elsewhere.test", set()),
    ],
)
def test_route_and_listener_hostname_intersection(routes: list[str], listener: str, found: set[str]) -> None:
    assert intersect_hostnames(set(routes or [""]), {listener}) == found


ELB = "a.eu-west-1.elb.amazonaws.com"


@pytest.mark.parametrize(
    ("target", "options", "expected"),
    [
        (ELB, {"evaluateTargetHealth": False, "ttl": 5}, ("Z32O12XQLNTSW2", False)),
        (ELB, {"alias": False}, None),
        ("d1.cloudfront.net", {}, ("Z2FDTNDATAQYW2", False)),
        ("d1.execute-api.eu-west-1.amazonaws.com", {}, ("ZLY8HYME6SFDD", True)),
        ("www.example.test", {"alias": True}, ("ZOWN", True)),
        ("www.example.test", {}, None),
        ("notexample.test", {"alias": True}, None),
    ],
)
def test_route53_chooses_between_alias_and_cname(target: str, options: dict[str, Any], expected: object) -> None:
    given = {
        **conversion_input(target).dump(),
        "options": options,
        "zone": {"domainName": "example.test", "id": "ZOWN"},
    }
    found = ROUTE53.convert(ConversionInput.model_validate(given))
    assert isinstance(found, tuple)
    alias = (found[0].options or {}).get("alias")
    assert (alias and (alias["hostedZoneID"], alias["evaluateTargetHealth"])) == expected


@pytest.mark.parametrize(
    ("conversion", "requested", "ttl"), [(HOSTED, 5, 5), (CLOUDFLARE, 5, 60), (CLOUDFLARE, 1, None)]
)
def test_requested_ttl_is_adjusted_to_the_provider(
    conversion: EndpointConversion, requested: int, ttl: int | None
) -> None:
    given = {**conversion_input("lb.test", name="@").dump(), "options": {"ttl": requested}}
    found = conversion.convert(ConversionInput.model_validate(given))
    assert isinstance(found, tuple)
    assert {each.ttl for each in found} == {ttl}


@pytest.mark.parametrize("conversion", [ROUTE53, HOSTED], ids=["route53", "hosted"])
@pytest.mark.parametrize(
    ("values", "expected"),
    [("A", "A"), ("AAAA", "AAAA"), ("true", "A AAAA"), ("A AAAA", "A AAAA"), ("AAAA true", "A AAAA")],
)
def test_alias_annotations_select_the_types(conversion: EndpointConversion, values: str, expected: str) -> None:
    sources = [parse_annotations({f"{PREFIXES[0]}alias": each}, {"alias"}) for each in values.split()]
    given = {
        **conversion_input("web.example.test").dump(),
        "options": merge_options(each.options for each in sources).dump(),
        "zone": {"domainName": "example.test", "id": "ZOWN"},
    }
    found = conversion.convert(ConversionInput.model_validate(given))
    assert isinstance(found, tuple)
    assert [each.type for each in found] == expected.split()
