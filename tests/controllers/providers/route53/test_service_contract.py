"""What the product relies on in Route 53 and STS, asked of our fake and of moto by the unmodified SDK.

A fake is worth what it has in common with the service. moto is a second opinion on ours; where it cannot follow, `MOTO_CANNOT` says why,
and a test says so too when it can again.
"""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError
from moto.server import ThreadedMotoServer

from tests.controllers.providers.route53.fake.server import FakeAws, serving

KEY_ID, SECRET = "AKIACONTRACT00000001", "secret"
ACCOUNT, OTHER = "123456789012", "222222222222"
ROLE = f"arn:aws:iam::{OTHER}:role/dns-api"

MOTO_CANNOT = {
    "test_a_zone_is_created_with_four_name_servers_and_its_own_records": "its hosted zone IDs do not begin with Z",
    "test_a_deletion_of_nothing_is_refused": "it refuses it with another code",
    "test_pages_go_on_by_name_type_and_identifier": "it never tells the identifier that a page begins with",
    "test_a_caller_reference_makes_one_zone": "it does not compare caller references",
    "test_a_change_is_pending_before_it_is_in_sync": "every change is INSYNC at once",
    "test_an_unknown_change_is_refused": "it knows every change",
    "test_an_asterisk_and_its_escape_are_one_record_set": "it keeps names as they were written",
    "test_case_makes_no_other_record_set": "it keeps names as they were written",
    "test_values_are_judged[A-1.2.3]": "it takes any address",
    "test_values_are_judged[AAAA-192.0.2.1]": "it takes any address",
    "test_values_are_judged[TXT-bare]": "it does not look for quotes",
    "test_values_are_judged[MX-mx.example.net.]": "it takes any text as an MX",
    "test_values_are_judged[CAA-0 issue x]": "it does not look for quotes",
    "test_a_string_of_256_octets_is_refused": "it does not count octets",
    "test_a_value_has_4000_characters_with_quotes_and_spaces": "it does not count characters",
    "test_a_cname_stands_alone": "it takes a CNAME beside anything",
    "test_a_cname_is_not_taken_at_the_apex": "it takes a CNAME anywhere",
    "test_a_deletion_names_what_is_there": "it does not compare values",
    "test_characters_are_counted": "it does not count characters",
    "test_a_role_asks_for_its_external_id": "it assumes any role",
    "test_an_unknown_key_is_refused": "it knows every key",
    "test_an_alias_has_no_ttl": "it stores both",
    "test_tags_are_set_ten_at_a_time": "it takes any number",
}

# Its zone IDs are random letters, so that one in 36 begins with Z after all.
NOW_AND_THEN = {"test_a_zone_is_created_with_four_name_servers_and_its_own_records"}


@dataclass(frozen=True, slots=True)
class Service:
    """One implementation, by its address."""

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
        reason = MOTO_CANNOT.get(name)
        if reason is not None:
            request.applymarker(
                pytest.mark.xfail(reason=f"moto cannot follow: {reason}", strict=name not in NOW_AND_THEN)
            )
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


def refused(call: Any) -> str:
    """The code of the refusal of a call."""
    with pytest.raises(ClientError) as rejection:
        call()
    return str(rejection.value.response["Error"]["Code"])


def test_a_zone_is_created_with_four_name_servers_and_its_own_records(service: Service) -> None:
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


def test_a_caller_reference_makes_one_zone(service: Service) -> None:
    api, reference = service.client("route53"), secrets.token_hex(8)
    api.create_hosted_zone(Name="one.example.org", CallerReference=reference)
    code = refused(lambda: api.create_hosted_zone(Name="two.example.org", CallerReference=reference))
    assert code == "HostedZoneAlreadyExists"


def test_zones_of_one_name_stand_beside_each_other(service: Service) -> None:
    api, name = service.client("route53"), f"{secrets.token_hex(4)}.example.org"
    ids = {
        api.create_hosted_zone(Name=name, CallerReference=secrets.token_hex(8))["HostedZone"]["Id"] for _ in range(2)
    }
    found = [
        each["Id"] for each in api.list_hosted_zones_by_name(DNSName=name)["HostedZones"] if each["Name"] == f"{name}."
    ]
    assert set(found) == ids


def test_a_listing_by_name_tells_caller_references(service: Service) -> None:
    api, name, reference = service.client("route53"), f"{secrets.token_hex(4)}.example.org", secrets.token_hex(8)
    api.create_hosted_zone(Name=name, CallerReference=reference)
    (found,) = (
        each for each in api.list_hosted_zones_by_name(DNSName=name)["HostedZones"] if each["Name"] == f"{name}."
    )
    assert found["CallerReference"] == reference


def test_a_zone_that_is_not_there_is_refused(service: Service) -> None:
    api = service.client("route53")
    assert refused(lambda: api.get_hosted_zone(Id="ZNOWHERE")) == "NoSuchHostedZone"
    assert refused(lambda: api.list_resource_record_sets(HostedZoneId="ZNOWHERE")) == "NoSuchHostedZone"
    assert refused(lambda: api.delete_hosted_zone(Id="ZNOWHERE")) == "NoSuchHostedZone"


def test_only_an_empty_zone_is_deleted(zone: Zone) -> None:
    wire = values(zone.name("www"), "A", "192.0.2.1")
    zone.change(("CREATE", wire))
    assert refused(lambda: zone.api.delete_hosted_zone(Id=zone.id)) == "HostedZoneNotEmpty"
    zone.change(("DELETE", wire))
    zone.api.delete_hosted_zone(Id=zone.id)
    assert refused(lambda: zone.api.get_hosted_zone(Id=zone.id)) == "NoSuchHostedZone"


def test_a_change_is_pending_before_it_is_in_sync(zone: Zone) -> None:
    first = zone.change(("CREATE", values(zone.name("a"), "A", "192.0.2.1")))["ChangeInfo"]
    second = zone.change(("CREATE", values(zone.name("b"), "A", "192.0.2.1")))["ChangeInfo"]
    assert first["Id"] != second["Id"]
    assert first["Status"] == "PENDING"
    states = [zone.api.get_change(Id=first["Id"])["ChangeInfo"]["Status"] for _ in range(3)]
    assert states[-1] == "INSYNC"


def test_an_unknown_change_is_refused(service: Service) -> None:
    assert refused(lambda: service.client("route53").get_change(Id="CNOWHERE")) == "NoSuchChange"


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
def test_values_come_back_as_they_were_sent(zone: Zone, kind: str, text: str) -> None:
    zone.change(("CREATE", values(zone.name("www"), kind, text)))
    listing = zone.api.list_resource_record_sets(HostedZoneId=zone.id)["ResourceRecordSets"]
    (found,) = (each for each in listing if each["Name"] == zone.name("www"))
    assert (found["Type"], found["TTL"], found["ResourceRecords"]) == (kind, 60, [{"Value": text}])


def test_an_alias_has_a_target_and_no_values(zone: Zone) -> None:
    target = {"HostedZoneId": "Z14GRHDCWA56QT", "DNSName": "lb.example.net.", "EvaluateTargetHealth": True}
    zone.change(("UPSERT", {"Name": zone.name("www"), "Type": "A", "AliasTarget": target}))
    (found,) = zone.records()
    assert found["AliasTarget"] == target
    assert not found.get("ResourceRecords")


def test_an_alias_has_no_ttl(zone: Zone) -> None:
    target = {"HostedZoneId": "Z14GRHDCWA56QT", "DNSName": "lb.example.net.", "EvaluateTargetHealth": True}
    wire = {"Name": zone.name("www"), "Type": "A", "TTL": 60, "AliasTarget": target}
    assert refused(lambda: zone.change(("CREATE", wire))) == "InvalidInput"


def test_a_record_set_is_created_once(zone: Zone) -> None:
    wire = values(zone.name("www"), "A", "192.0.2.1")
    zone.change(("CREATE", wire))
    assert refused(lambda: zone.change(("CREATE", wire))) == "InvalidChangeBatch"
    zone.change(("UPSERT", values(zone.name("www"), "A", "192.0.2.2", ttl=61)))
    (found,) = zone.records()
    assert (found["TTL"], found["ResourceRecords"]) == (61, [{"Value": "192.0.2.2"}])


def test_a_batch_is_done_as_a_whole_or_not_at_all(zone: Zone) -> None:
    good, bad = values(zone.name("good"), "A", "192.0.2.1"), values(zone.name("bad"), "A", "192.0.2.1")
    zone.change(("CREATE", bad))
    assert refused(lambda: zone.change(("CREATE", good), ("CREATE", bad))) == "InvalidChangeBatch"
    assert [each["Name"] for each in zone.records()] == [zone.name("bad")]


def test_a_type_is_changed_in_one_batch(zone: Zone) -> None:
    old, new = values(zone.name("www"), "A", "192.0.2.1"), values(zone.name("www"), "CNAME", "x.example.net.")
    zone.change(("CREATE", old))
    zone.change(("DELETE", old), ("CREATE", new))
    (found,) = zone.records()
    assert found["Type"] == "CNAME"


def test_an_asterisk_and_its_escape_are_one_record_set(zone: Zone) -> None:
    zone.change(("CREATE", values(zone.name("*"), "A", "192.0.2.1")))
    zone.change(("UPSERT", values(zone.name("\\052"), "A", "192.0.2.2")))
    (found,) = zone.records()
    assert (found["Name"], found["ResourceRecords"]) == (zone.name("\\052"), [{"Value": "192.0.2.2"}])


def test_case_makes_no_other_record_set(zone: Zone) -> None:
    zone.change(("CREATE", values(zone.name("WWW"), "A", "192.0.2.1")))
    assert refused(lambda: zone.change(("CREATE", values(zone.name("www"), "A", "192.0.2.1")))) == "InvalidChangeBatch"
    assert [each["Name"] for each in zone.records()] == [zone.name("www")]


@pytest.mark.parametrize(
    ("kind", "text"),
    [("A", "1.2.3"), ("AAAA", "192.0.2.1"), ("TXT", "bare"), ("MX", "mx.example.net."), ("CAA", "0 issue x")],
)
def test_values_are_judged(zone: Zone, kind: str, text: str) -> None:
    assert refused(lambda: zone.change(("CREATE", values(zone.name("www"), kind, text)))) == "InvalidChangeBatch"


def test_a_string_of_256_octets_is_refused(zone: Zone) -> None:
    text = '"' + "x" * 256 + '"'
    assert refused(lambda: zone.change(("CREATE", values(zone.name("www"), "TXT", text)))) == "InvalidChangeBatch"


def test_a_value_has_4000_characters_with_quotes_and_spaces(zone: Zone) -> None:
    strings = ['"' + "x" * 255 + '"'] * 15
    longest = " ".join([*strings, '"' + "x" * 128 + '"'])
    zone.change(("CREATE", values(zone.name("www"), "TXT", longest)))
    longer = " ".join([*strings, '"' + "x" * 129 + '"'])
    assert refused(lambda: zone.change(("CREATE", values(zone.name("api"), "TXT", longer)))) == "InvalidInput"


def test_a_cname_stands_alone(zone: Zone) -> None:
    zone.change(("CREATE", values(zone.name("www"), "A", "192.0.2.1")))
    cname = values(zone.name("www"), "CNAME", "x.example.net.")
    assert refused(lambda: zone.change(("CREATE", cname))) == "InvalidChangeBatch"


def test_a_cname_is_not_taken_at_the_apex(zone: Zone) -> None:
    cname = values(f"{zone.domain}.", "CNAME", "x.example.net.")
    assert refused(lambda: zone.change(("CREATE", cname))) == "InvalidChangeBatch"


def test_a_deletion_names_what_is_there(zone: Zone) -> None:
    zone.change(("CREATE", values(zone.name("www"), "A", "192.0.2.1")))
    wrong = values(zone.name("www"), "A", "192.0.2.2")
    assert refused(lambda: zone.change(("DELETE", wrong))) == "InvalidChangeBatch"
    assert len(zone.records()) == 1


def test_a_deletion_of_nothing_is_refused(zone: Zone) -> None:
    wire = values(zone.name("www"), "A", "192.0.2.1")
    assert refused(lambda: zone.change(("DELETE", wire))) == "InvalidChangeBatch"


def test_a_thousand_changes_are_the_limit(zone: Zone) -> None:
    wires = [values(zone.name(f"n{number}"), "A", "192.0.2.1") for number in range(1001)]
    assert refused(lambda: zone.change(*(("CREATE", wire) for wire in wires))) == "InvalidChangeBatch"
    zone.change(*(("CREATE", wire) for wire in wires[:1000]))
    assert len(zone.records()) == 1000


def test_an_upsert_counts_twice(zone: Zone) -> None:
    wires = [values(zone.name(f"n{number}"), "A", "192.0.2.1") for number in range(501)]
    assert refused(lambda: zone.change(*(("UPSERT", wire) for wire in wires))) == "InvalidChangeBatch"
    zone.change(*(("UPSERT", wire) for wire in wires[:500]))


def test_characters_are_counted(zone: Zone) -> None:
    long = " ".join(['"' + "x" * 255 + '"'] * 15)
    wires = [values(zone.name(f"n{number}"), "TXT", long) for number in range(9)]
    assert refused(lambda: zone.change(*(("CREATE", wire) for wire in wires))) == "InvalidChangeBatch"
    zone.change(*(("CREATE", wire) for wire in wires[:8]))


def test_a_name_outside_of_the_zone_is_refused(zone: Zone) -> None:
    wire = values("www.example.net.", "A", "192.0.2.1")
    assert refused(lambda: zone.change(("CREATE", wire))) == "InvalidChangeBatch"


def test_pages_go_on_by_name_type_and_identifier(zone: Zone) -> None:
    weighted = [
        values(zone.name("www"), "A", "192.0.2.1", SetIdentifier=f"set-{number}", Weight=1) for number in range(3)
    ]
    others = [values(zone.name("www"), "TXT", '"t"'), values(zone.name("api"), "A", "192.0.2.1")]
    zone.change(*(("CREATE", wire) for wire in (*weighted, *others)))
    everything = zone.records()
    assert len(everything) == 5
    assert zone.records(PaginationConfig={"PageSize": 1}) == everything
    assert zone.records(PaginationConfig={"PageSize": 2}) == everything


def test_tags_are_added_changed_and_left(zone: Zone) -> None:
    def tags() -> dict[str, str]:
        answer = zone.api.list_tags_for_resource(ResourceType="hostedzone", ResourceId=zone.id)
        return {each["Key"]: each["Value"] for each in answer["ResourceTagSet"]["Tags"]}

    def add(**pairs: str) -> None:
        added = [{"Key": key, "Value": value} for key, value in pairs.items()]
        zone.api.change_tags_for_resource(ResourceType="hostedzone", ResourceId=zone.id, AddTags=added)

    add(a="1", b="2")
    add(b="3")
    assert tags() == {"a": "1", "b": "3"}


def test_tags_are_set_ten_at_a_time(zone: Zone) -> None:
    added = [{"Key": f"k{number}", "Value": "v"} for number in range(11)]
    code = refused(
        lambda: zone.api.change_tags_for_resource(ResourceType="hostedzone", ResourceId=zone.id, AddTags=added)
    )
    assert code == "InvalidInput"


def test_sts_names_the_account_of_a_key_and_of_a_role(service: Service) -> None:
    sts = service.client("sts")
    assert sts.get_caller_identity()["Account"] == ACCOUNT
    found = sts.assume_role(RoleArn=ROLE, RoleSessionName="dns-api", ExternalId="external")["Credentials"]
    role = service.client("sts", found["AccessKeyId"], found["SecretAccessKey"], found["SessionToken"])
    assert role.get_caller_identity()["Account"] == OTHER


def test_a_role_asks_for_its_external_id(service: Service) -> None:
    sts = service.client("sts")
    code = refused(lambda: sts.assume_role(RoleArn=ROLE, RoleSessionName="dns-api", ExternalId="wrong"))
    assert code == "AccessDenied"


def test_an_unknown_key_is_refused(service: Service) -> None:
    stranger = service.client("sts", "AKIASTRANGER", "x")
    assert refused(stranger.get_caller_identity) == "InvalidClientTokenId"


def test_zones_of_another_account_are_not_there(service: Service, zone: Zone) -> None:
    found = service.client("sts").assume_role(RoleArn=ROLE, RoleSessionName="dns-api", ExternalId="external")
    keys = found["Credentials"]
    other = service.client("route53", keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])
    assert refused(lambda: other.get_hosted_zone(Id=zone.id)) == "NoSuchHostedZone"
