"""Tests for the rules of Route 53 that docs/development/cloud-fakes.md lists, in the fake and in the provider."""

from typing import Any

import pytest

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.route53.records import Route53Records
from lib.zonemodel.name import Fqdn
from tests.controllers.providers.route53.fake.errors import AwsError
from tests.controllers.providers.route53.fake.name import parse_name
from tests.controllers.providers.route53.fake.zone import CLOUDFRONT_ZONE_ID, HostedZone, Wire
from tests.controllers.providers.route53.harness import api_record_set
from tests.controllers.providers.route53.in_memory_harness import item

WEB = api_record_set("web.z.test", "A", "192.0.2.1")


def addresses(count: int) -> list[str]:
    return [f"10.0.{number // 256}.{number % 256}" for number in range(count)]


def alias(owner: str, target: str, rdtype: str = "A", zone_id: str = "ZOWN", **more: Any) -> Wire:
    alias_target = {"HostedZoneId": zone_id, "DNSName": target, "EvaluateTargetHealth": "true"}
    return {"Name": f"{owner}.z.test", "Type": rdtype, "AliasTarget": alias_target, **more}


def member(identifier: object, **policy: Any) -> Wire:
    return api_record_set("app.z.test", "A", "192.0.2.1", SetIdentifier=str(identifier), **policy)


def upserts(*wires: Wire) -> list[tuple[str, Wire]]:
    return [("UPSERT", each) for each in wires]


REJECTED = {
    "type AAAA .* not found": upserts(alias("app", "web.z.test", "AAAA")),
    "targets new.* not found": upserts(alias("app", "new.z.test"), {**WEB, "Name": "new.z.test"}),
    "targets web.* not found": upserts(alias("app", "web.z.test"), WEB),
    "does not lie within": upserts(alias("app", "lb.example.net")),
    "alias loop": upserts(alias("web", "web.z.test")),
    "CloudFront": upserts(alias("app", "d1.cloudfront.net", zone_id=CLOUDFRONT_ZONE_ID)),
    "conflicts with other": [("CREATE", api_record_set("web.z.test", "CNAME", "a.test")), ("DELETE", WEB)],
    "limit of 400": upserts(api_record_set("app.z.test", "A", *addresses(401))),
    "wildcard": upserts(api_record_set("*.z.test", "NS", "ns.example.net")),
    "limit of 100": upserts(*(member(each, Weight="1") for each in range(101))),
    "other RRSets exist": upserts(member(1, Weight="1"), member(2, Region="eu-west-1")),
    "same TTL": upserts(member(1, Weight="1"), member(2, Weight="1") | {"TTL": "5"}),
    "same Region": upserts(member(1, Region="eu-west-1"), member(2, Region="eu-west-1")),
    "'weight'": upserts(member(1, Weight="256")),
    "'setIdentifier'": upserts(member("x" * 129, Weight="1")),
    "multivalue": upserts(alias("app", "web.z.test", SetIdentifier="1", MultiValueAnswer="true")),
}


@pytest.mark.parametrize("problem", REJECTED)
def test_fake_rejects(problem: str) -> None:
    zone = HostedZone("ZOWN", parse_name("z.test"), "account", "reference", "", private=False)
    zone.apply(upserts(WEB))
    with pytest.raises(AwsError, match=problem):
        zone.apply(REJECTED[problem])


@pytest.mark.parametrize(("count", "error"), [(400, ""), (401, "a: must have at most 400 values on Route 53, got 401")])
def test_provider_checks_the_number_of_values(count: int, error: str) -> None:
    source = UnitRecordSet.model_validate({**item("www", ""), "a": {"addresses": addresses(count)}})
    assert Route53Records().convert(source, Fqdn("z.test")).error == error
