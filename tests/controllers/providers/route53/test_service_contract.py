"""Contract tests for the Route 53 and STS behavior that the provider relies on, run against the fake and moto.

moto cross-checks the fake. Its known differences are listed in `MOTO_GAPS` and marked xfail.
"""

import secrets
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError
from moto.server import ThreadedMotoServer

from controllers.providers.route53.client import RECORDS_PER_NAME, Route53Api
from controllers.providers.route53.codec import RecordKey, parse_name
from controllers.providers.route53.ownership_backend import user_credentials
from controllers.providers.route53.session import SessionCache
from lib.base.ratelimit import RateLimiter, RateLimitPolicy
from lib.base.timestamp import utc_now
from tests.controllers.providers.route53.fake.server import FakeAws, serving

pytestmark = pytest.mark.slow

KEY_ID, SECRET = "AKIACONTRACT00000001", "secret"
ACCOUNT, OTHER = "123456789012", "222222222222"
ROLE = f"arn:aws:iam::{OTHER}:role/dns-api"

MOTO_GAPS = {
    "test_new_zone_has_four_name_servers_and_apex_records": "generates zone IDs without a leading Z",
    "test_deleting_missing_record_set_is_rejected": "returns a different error code",
    "test_pagination_uses_name_type_and_identifier": "omits NextRecordIdentifier",
    "test_caller_reference_cannot_be_reused": "does not check caller references",
    "test_change_is_pending_before_insync": "reports INSYNC immediately",
    "test_unknown_change_is_not_found": "accepts any change ID",
    "test_escaped_and_literal_wildcards_are_equal": "does not normalize names",
    "test_record_names_are_case_insensitive": "does not normalize names",
    "test_invalid_value_is_rejected[A-1.2.3]": "does not validate addresses",
    "test_invalid_value_is_rejected[AAAA-192.0.2.1]": "does not validate addresses",
    "test_invalid_value_is_rejected[TXT-bare]": "does not require quotes",
    "test_invalid_value_is_rejected[MX-mx.example.net.]": "does not validate MX values",
    "test_invalid_value_is_rejected[CAA-0 issue x]": "does not require quotes",
    "test_txt_string_over_255_octets_is_rejected": "does not limit string length",
    "test_value_is_limited_to_4000_characters": "does not limit value length",
    "test_cname_cannot_coexist_with_other_types": "does not check CNAME conflicts",
    "test_apex_cname_is_rejected": "allows a CNAME at the apex",
    "test_delete_must_match_existing_values": "does not compare values",
    "test_batch_is_limited_to_32000_characters": "does not count characters",
    "test_assume_role_requires_external_id": "does not check external IDs",
    "test_unknown_access_key_is_rejected": "accepts any key",
    "test_alias_with_ttl_is_rejected": "allows a TTL on an alias",
    "test_tag_request_is_limited_to_ten_tags": "does not limit tags",
}

# moto's zone IDs are random, so one in 36 does start with Z.
NON_STRICT_XFAILS = {"test_new_zone_has_four_name_servers_and_apex_records"}


@dataclass(frozen=True, slots=True)
class Service:
    """The name and URL of an AWS implementation."""

    name: str
    url: str

    def client(self, service: str, key_id: str = KEY_ID, secret: str = SECRET, token: str | None = None) -> Any:
        return boto3.client(  # type: ignore[call-overload]  # the name of the service is a variable here
            service,
            region_name="us-east-1",
            endpoint_url=self.url,
            aws_access_key_id=key_id,
            aws_secret_access_key=secret,
            aws_session_token=token,
            config=Config(retries={"total_max_attempts": 1}),
        )


@pytest.fixture(scope="module")
def fake() -> Iterator[Service]:
    aws = FakeAws()
    aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
    aws.identities.add_role(ROLE, "external")
    with serving(aws):
        yield Service("fake", aws.url)


@pytest.fixture(scope="module")
def moto() -> Iterator[Service]:
    server = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    server.start()
    host, port = server.get_host_and_port()
    yield Service("moto", f"http://{host}:{port}")
    server.stop()


@pytest.fixture(params=["fake", "moto"])
def service(request: pytest.FixtureRequest) -> Service:
    if request.param == "moto":
        name = request.node.name.replace("[moto-", "[").replace("[moto]", "")
        reason = MOTO_GAPS.get(name)
        if reason is not None:
            request.applymarker(pytest.mark.xfail(reason=f"moto {reason}", strict=name not in NON_STRICT_XFAILS))
    found: Service = request.getfixturevalue(request.param)
    return found


@dataclass(slots=True)
class Zone:
    """A fresh hosted zone."""

    api: Any
    domain: str
    id: str

    def name(self, owner: str) -> str:
        return f"{owner}.{self.domain}."

    def change(self, *changes: tuple[str, dict[str, Any]]) -> Any:
        batch = {"Changes": [{"Action": action, "ResourceRecordSet": wire} for action, wire in changes]}
        return self.api.change_resource_record_sets(HostedZoneId=self.id, ChangeBatch=batch)

    def records(self, **query: Any) -> list[dict[str, Any]]:
        pages = self.api.get_paginator("list_resource_record_sets").paginate(HostedZoneId=self.id, **query)
        found = [each for page in pages for each in page["ResourceRecordSets"]]
        return [each for each in found if each["Type"] not in {"NS", "SOA"}]


@pytest.fixture
def zone(service: Service) -> Zone:
    api = service.client("route53")
    domain = f"{secrets.token_hex(6)}.example.org"
    answer = api.create_hosted_zone(Name=domain, CallerReference=secrets.token_hex(8))
    return Zone(api, domain, answer["HostedZone"]["Id"].rsplit("/", 1)[-1])


def values(name: str, kind: str, *texts: str, ttl: int = 60, **more: Any) -> dict[str, Any]:
    return {"Name": name, "Type": kind, "TTL": ttl, "ResourceRecords": [{"Value": text} for text in texts], **more}


def error_code(call: Any) -> str:
    """Return the error code of a call that must fail."""
    with pytest.raises(ClientError) as rejection:
        call()
    return str(rejection.value.response["Error"]["Code"])


def test_new_zone_has_four_name_servers_and_apex_records(service: Service) -> None:
    api = service.client("route53")
    answer = api.create_hosted_zone(Name="new.example.org", CallerReference=secrets.token_hex(8))
    assert answer["HostedZone"]["Id"].startswith("/hostedzone/Z")
    assert answer["HostedZone"]["Name"] == "new.example.org."
    assert answer["ChangeInfo"]["Id"].startswith("/change/C")
    assert len(answer["DelegationSet"]["NameServers"]) == 4
    found = api.get_hosted_zone(Id=answer["HostedZone"]["Id"])
    assert found["DelegationSet"]["NameServers"] == answer["DelegationSet"]["NameServers"]
    assert found["HostedZone"]["Config"]["PrivateZone"] is False
    listing = api.list_resource_record_sets(HostedZoneId=answer["HostedZone"]["Id"])
    assert [each["Type"] for each in listing["ResourceRecordSets"]] == ["NS", "SOA"]


def test_caller_reference_cannot_be_reused(service: Service) -> None:
    api, reference = service.client("route53"), secrets.token_hex(8)
    api.create_hosted_zone(Name="one.example.org", CallerReference=reference)
    code = error_code(lambda: api.create_hosted_zone(Name="two.example.org", CallerReference=reference))
    assert code == "HostedZoneAlreadyExists"


def test_zones_with_same_name_can_coexist(service: Service) -> None:
    api, name = service.client("route53"), f"{secrets.token_hex(4)}.example.org"
    ids = {
        api.create_hosted_zone(Name=name, CallerReference=secrets.token_hex(8))["HostedZone"]["Id"] for _ in range(2)
    }
    found = [
        each["Id"] for each in api.list_hosted_zones_by_name(DNSName=name)["HostedZones"] if each["Name"] == f"{name}."
    ]
    assert set(found) == ids


def test_list_by_name_includes_caller_reference(service: Service) -> None:
    api, name, reference = service.client("route53"), f"{secrets.token_hex(4)}.example.org", secrets.token_hex(8)
    api.create_hosted_zone(Name=name, CallerReference=reference)
    (found,) = (
        each for each in api.list_hosted_zones_by_name(DNSName=name)["HostedZones"] if each["Name"] == f"{name}."
    )
    assert found["CallerReference"] == reference


def test_unknown_zone_is_not_found(service: Service) -> None:
    api = service.client("route53")
    assert error_code(lambda: api.get_hosted_zone(Id="ZNOWHERE")) == "NoSuchHostedZone"
    assert error_code(lambda: api.list_resource_record_sets(HostedZoneId="ZNOWHERE")) == "NoSuchHostedZone"
    assert error_code(lambda: api.delete_hosted_zone(Id="ZNOWHERE")) == "NoSuchHostedZone"


def test_only_empty_zone_can_be_deleted(zone: Zone) -> None:
    wire = values(zone.name("www"), "A", "192.0.2.1")
    zone.change(("CREATE", wire))
    assert error_code(lambda: zone.api.delete_hosted_zone(Id=zone.id)) == "HostedZoneNotEmpty"
    zone.change(("DELETE", wire))
    zone.api.delete_hosted_zone(Id=zone.id)
    assert error_code(lambda: zone.api.get_hosted_zone(Id=zone.id)) == "NoSuchHostedZone"


def test_change_is_pending_before_insync(zone: Zone) -> None:
    first = zone.change(("CREATE", values(zone.name("a"), "A", "192.0.2.1")))["ChangeInfo"]
    second = zone.change(("CREATE", values(zone.name("b"), "A", "192.0.2.1")))["ChangeInfo"]
    assert first["Id"] != second["Id"]
    assert first["Status"] == "PENDING"
    states = [zone.api.get_change(Id=first["Id"])["ChangeInfo"]["Status"] for _ in range(3)]
    assert states[-1] == "INSYNC"


@pytest.mark.real_process
@pytest.mark.parametrize("owner", ["*.app", r"\052.app", "0/25", r"0\05725", r"a\100b"])
async def test_client_finds_a_name_however_it_was_spelled(
    service: Service, zone: Zone, owner: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    # More than a page of other names sorts between the two spellings.
    others = [name for number in range(RECORDS_PER_NAME + 1) for name in (f"{number}.app", f"0{number}")]
    zone.change(*(("CREATE", values(zone.name(each), "A", "192.0.2.1")) for each in (owner, *others)))
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", KEY_ID)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)
    key = RecordKey(parse_name(zone.name(owner)), "A")
    with ThreadPoolExecutor(1) as threads:
        api = Route53Api(
            user_credentials(), SessionCache(service.url, utc_now), RateLimiter(RateLimitPolicy(1000.0)), threads
        )
        assert [each.key for each in await api.list_names(zone.id, [key.name])] == [key]
        assert [each.key for each in await api.get_records(zone.id, key)] == [key]


def test_unknown_change_is_not_found(service: Service) -> None:
    assert error_code(lambda: service.client("route53").get_change(Id="CNOWHERE")) == "NoSuchChange"


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        ("A", "192.0.2.1"),
        ("AAAA", "2001:db8::1"),
        ("TXT", '"a \\"quoted\\" text; with \\134 more" "and more"'),
        ("CNAME", "target.example.net."),
        ("MX", "10 mx.example.net."),
        ("MX", "0 ."),
        ("CAA", '0 issue "ca.example.net"'),
        ("NS", "ns1.example.net."),
    ],
)
def test_values_are_returned_verbatim(zone: Zone, kind: str, text: str) -> None:
    zone.change(("CREATE", values(zone.name("www"), kind, text)))
    listing = zone.api.list_resource_record_sets(HostedZoneId=zone.id)["ResourceRecordSets"]
    (found,) = (each for each in listing if each["Name"] == zone.name("www"))
    assert (found["Type"], found["TTL"], found["ResourceRecords"]) == (kind, 60, [{"Value": text}])


def test_alias_has_target_and_no_values(zone: Zone) -> None:
    target = {"HostedZoneId": "Z14GRHDCWA56QT", "DNSName": "lb.example.net.", "EvaluateTargetHealth": True}
    zone.change(("UPSERT", {"Name": zone.name("www"), "Type": "A", "AliasTarget": target}))
    (found,) = zone.records()
    assert found["AliasTarget"] == target
    assert not found.get("ResourceRecords")


def test_alias_with_ttl_is_rejected(zone: Zone) -> None:
    target = {"HostedZoneId": "Z14GRHDCWA56QT", "DNSName": "lb.example.net.", "EvaluateTargetHealth": True}
    wire = {"Name": zone.name("www"), "Type": "A", "TTL": 60, "AliasTarget": target}
    assert error_code(lambda: zone.change(("CREATE", wire))) == "InvalidInput"


def test_existing_record_set_rejects_create_and_accepts_upsert(zone: Zone) -> None:
    wire = values(zone.name("www"), "A", "192.0.2.1")
    zone.change(("CREATE", wire))
    assert error_code(lambda: zone.change(("CREATE", wire))) == "InvalidChangeBatch"
    zone.change(("UPSERT", values(zone.name("www"), "A", "192.0.2.2", ttl=61)))
    (found,) = zone.records()
    assert (found["TTL"], found["ResourceRecords"]) == (61, [{"Value": "192.0.2.2"}])


def test_batch_is_atomic(zone: Zone) -> None:
    good, bad = values(zone.name("good"), "A", "192.0.2.1"), values(zone.name("bad"), "A", "192.0.2.1")
    zone.change(("CREATE", bad))
    assert error_code(lambda: zone.change(("CREATE", good), ("CREATE", bad))) == "InvalidChangeBatch"
    assert [each["Name"] for each in zone.records()] == [zone.name("bad")]


def test_type_can_be_changed_in_one_batch(zone: Zone) -> None:
    old, new = values(zone.name("www"), "A", "192.0.2.1"), values(zone.name("www"), "CNAME", "x.example.net.")
    zone.change(("CREATE", old))
    zone.change(("DELETE", old), ("CREATE", new))
    (found,) = zone.records()
    assert found["Type"] == "CNAME"


def test_escaped_and_literal_wildcards_are_equal(zone: Zone) -> None:
    zone.change(("CREATE", values(zone.name("*"), "A", "192.0.2.1")))
    zone.change(("UPSERT", values(zone.name("\\052"), "A", "192.0.2.2")))
    (found,) = zone.records()
    assert (found["Name"], found["ResourceRecords"]) == (zone.name("\\052"), [{"Value": "192.0.2.2"}])


def test_record_names_are_case_insensitive(zone: Zone) -> None:
    zone.change(("CREATE", values(zone.name("WWW"), "A", "192.0.2.1")))
    assert (
        error_code(lambda: zone.change(("CREATE", values(zone.name("www"), "A", "192.0.2.1")))) == "InvalidChangeBatch"
    )
    assert [each["Name"] for each in zone.records()] == [zone.name("www")]


@pytest.mark.parametrize(
    ("kind", "text"),
    [("A", "1.2.3"), ("AAAA", "192.0.2.1"), ("TXT", "bare"), ("MX", "mx.example.net."), ("CAA", "0 issue x")],
)
def test_invalid_value_is_rejected(zone: Zone, kind: str, text: str) -> None:
    assert error_code(lambda: zone.change(("CREATE", values(zone.name("www"), kind, text)))) == "InvalidChangeBatch"


def test_txt_string_over_255_octets_is_rejected(zone: Zone) -> None:
    text = '"' + "x" * 256 + '"'
    assert error_code(lambda: zone.change(("CREATE", values(zone.name("www"), "TXT", text)))) == "InvalidChangeBatch"


def test_value_is_limited_to_4000_characters(zone: Zone) -> None:
    strings = ['"' + "x" * 255 + '"'] * 15
    longest = " ".join([*strings, '"' + "x" * 128 + '"'])
    zone.change(("CREATE", values(zone.name("www"), "TXT", longest)))
    longer = " ".join([*strings, '"' + "x" * 129 + '"'])
    assert error_code(lambda: zone.change(("CREATE", values(zone.name("api"), "TXT", longer)))) == "InvalidInput"


def test_cname_cannot_coexist_with_other_types(zone: Zone) -> None:
    zone.change(("CREATE", values(zone.name("www"), "A", "192.0.2.1")))
    cname = values(zone.name("www"), "CNAME", "x.example.net.")
    assert error_code(lambda: zone.change(("CREATE", cname))) == "InvalidChangeBatch"


def test_apex_cname_is_rejected(zone: Zone) -> None:
    cname = values(f"{zone.domain}.", "CNAME", "x.example.net.")
    assert error_code(lambda: zone.change(("CREATE", cname))) == "InvalidChangeBatch"


def test_delete_must_match_existing_values(zone: Zone) -> None:
    zone.change(("CREATE", values(zone.name("www"), "A", "192.0.2.1")))
    wrong = values(zone.name("www"), "A", "192.0.2.2")
    assert error_code(lambda: zone.change(("DELETE", wrong))) == "InvalidChangeBatch"
    assert len(zone.records()) == 1


def test_deleting_missing_record_set_is_rejected(zone: Zone) -> None:
    wire = values(zone.name("www"), "A", "192.0.2.1")
    assert error_code(lambda: zone.change(("DELETE", wire))) == "InvalidChangeBatch"


def test_batch_is_limited_to_1000_values(zone: Zone) -> None:
    wires = [values(zone.name(f"n{number}"), "A", "192.0.2.1") for number in range(1001)]
    assert error_code(lambda: zone.change(*(("CREATE", wire) for wire in wires))) == "InvalidChangeBatch"
    zone.change(*(("CREATE", wire) for wire in wires[:1000]))
    assert len(zone.records()) == 1000


def test_upsert_counts_twice_against_limit(zone: Zone) -> None:
    wires = [values(zone.name(f"n{number}"), "A", "192.0.2.1") for number in range(501)]
    assert error_code(lambda: zone.change(*(("UPSERT", wire) for wire in wires))) == "InvalidChangeBatch"
    zone.change(*(("UPSERT", wire) for wire in wires[:500]))


def test_batch_is_limited_to_32000_characters(zone: Zone) -> None:
    long = " ".join(['"' + "x" * 255 + '"'] * 15)
    wires = [values(zone.name(f"n{number}"), "TXT", long) for number in range(9)]
    assert error_code(lambda: zone.change(*(("CREATE", wire) for wire in wires))) == "InvalidChangeBatch"
    zone.change(*(("CREATE", wire) for wire in wires[:8]))


def test_name_outside_zone_is_rejected(zone: Zone) -> None:
    wire = values("www.example.net.", "A", "192.0.2.1")
    assert error_code(lambda: zone.change(("CREATE", wire))) == "InvalidChangeBatch"


def test_pagination_uses_name_type_and_identifier(zone: Zone) -> None:
    weighted = [
        values(zone.name("www"), "A", "192.0.2.1", SetIdentifier=f"set-{number}", Weight=1) for number in range(3)
    ]
    others = [values(zone.name("www"), "TXT", '"t"'), values(zone.name("api"), "A", "192.0.2.1")]
    zone.change(*(("CREATE", wire) for wire in (*weighted, *others)))
    everything = zone.records()
    assert len(everything) == 5
    assert zone.records(PaginationConfig={"PageSize": 1}) == everything
    assert zone.records(PaginationConfig={"PageSize": 2}) == everything


def test_tag_update_preserves_other_tags(zone: Zone) -> None:
    def tags() -> dict[str, str]:
        answer = zone.api.list_tags_for_resource(ResourceType="hostedzone", ResourceId=zone.id)
        return {each["Key"]: each["Value"] for each in answer["ResourceTagSet"]["Tags"]}

    def add(**pairs: str) -> None:
        added = [{"Key": key, "Value": value} for key, value in pairs.items()]
        zone.api.change_tags_for_resource(ResourceType="hostedzone", ResourceId=zone.id, AddTags=added)

    add(a="1", b="2")
    add(b="3")
    assert tags() == {"a": "1", "b": "3"}


def test_tag_request_is_limited_to_ten_tags(zone: Zone) -> None:
    added = [{"Key": f"k{number}", "Value": "v"} for number in range(11)]
    code = error_code(
        lambda: zone.api.change_tags_for_resource(ResourceType="hostedzone", ResourceId=zone.id, AddTags=added)
    )
    assert code == "InvalidInput"


def test_caller_identity_reports_account_of_key_and_role(service: Service) -> None:
    sts = service.client("sts")
    assert sts.get_caller_identity()["Account"] == ACCOUNT
    found = sts.assume_role(RoleArn=ROLE, RoleSessionName="dns-api", ExternalId="external")["Credentials"]
    role = service.client("sts", found["AccessKeyId"], found["SecretAccessKey"], found["SessionToken"])
    assert role.get_caller_identity()["Account"] == OTHER


def test_assume_role_requires_external_id(service: Service) -> None:
    sts = service.client("sts")
    code = error_code(lambda: sts.assume_role(RoleArn=ROLE, RoleSessionName="dns-api", ExternalId="wrong"))
    assert code == "AccessDenied"


def test_unknown_access_key_is_rejected(service: Service) -> None:
    stranger = service.client("sts", "AKIASTRANGER", "x")
    assert error_code(stranger.get_caller_identity) == "InvalidClientTokenId"


def test_zone_in_another_account_is_not_found(service: Service, zone: Zone) -> None:
    found = service.client("sts").assume_role(RoleArn=ROLE, RoleSessionName="dns-api", ExternalId="external")
    keys = found["Credentials"]
    other = service.client("route53", keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])
    assert error_code(lambda: other.get_hosted_zone(Id=zone.id)) == "NoSuchHostedZone"
