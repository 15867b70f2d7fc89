"""Every record type round-trips through each representation that admission, ownership and the providers use."""

import botocore.loaders
import dns.rdata
import pytest

from controllers.api.zone_unit import UnitRecordSet
from controllers.probe.answer import format_rdata
from controllers.providers.cloudflare import codec as cloudflare
from controllers.providers.hosted.zoneunit.content import Restrictions, build_content
from controllers.providers.hosted.zoneunit.snapshot import build_desired
from controllers.providers.route53 import codec as route53
from lib.base.field import Field
from lib.zonemodel.name import Fqdn, OwnerName
from lib.zonemodel.records import MODELS, RecordBodies, RecordType, decode_rrset, encode_bodies, validate_body
from lib.zonemodel.records.model import ToggleState
from ownership.entry import Marker, encode_marker, parse_marker
from ownership.member import Https, Member, Srv, members_of
from ownership.naming import OwnerID
from tests.lib.zonemodel.samples import EXTENDED_SAMPLES

SAMPLES = {
    "A": "192.0.2.1",
    "AAAA": "2001:db8::1",
    "TXT": r'" a \"quoted\" \\ text "',
    "CNAME": "_target.example.net.",
    "MX": "300 mail.example.net.",
    "CAA": '128 issue "ca.example.net; account=1"',
    "NS": "ns.example.net.",
    **{kind: texts[0] for kind, texts in EXTENDED_SAMPLES.items()},
}
KINDS = [*RecordType, RecordType("TYPE65280")]


def sample_rdata(kind: RecordType) -> dns.rdata.Rdata:
    return dns.rdata.from_text("IN", kind, SAMPLES[kind])


def sample_bodies(kind: RecordType) -> RecordBodies:
    return RecordBodies.model_validate(decode_rrset(kind, [sample_rdata(kind).to_digestable()]))


@pytest.mark.parametrize("kind", KINDS)
def test_imported_body_is_valid_and_encodes_to_the_same_rdata(kind: RecordType) -> None:
    bodies = sample_bodies(kind)
    spec = {"type": kind.value, "name": "www"}
    assert list(validate_body(Field("spec", spec), lambda _: ToggleState.ON))
    assert not list(validate_body(Field("spec", spec | bodies.dump()), lambda _: ToggleState.ON))
    assert (bodies.rdata is None) == (kind in MODELS)
    assert encode_bodies(bodies, kind) == (sample_rdata(kind).to_wire(),)


@pytest.mark.parametrize("kind", KINDS)
def test_probed_record_converts_to_zone_file_syntax(kind: RecordType) -> None:
    assert kind.model.zone_file_text(format_rdata(sample_rdata(kind))) == SAMPLES[kind]


@pytest.mark.parametrize("kind", KINDS)
def test_ownership_marker_preserves_the_record(kind: RecordType) -> None:
    (member,) = members_of(kind, sample_bodies(kind))
    marker = Marker(OwnerID("owner"), member, ())
    assert member.is_valid
    assert parse_marker(encode_marker(marker)) == marker
    assert kind.model.to_rdata(kind.model.from_text(member.identity.text)) == sample_rdata(kind).to_wire()


@pytest.mark.parametrize("kind", list(map(RecordType, route53.CODECS)))
def test_route53_value_matches_the_ownership_member(kind: RecordType) -> None:
    (member,) = members_of(kind, sample_bodies(kind))
    (value,) = route53.format_values(kind, sample_bodies(kind))
    assert route53.value_to_member(kind, route53.parse_value(kind, value)) == member.identity


@pytest.mark.parametrize("kind", list(map(RecordType, cloudflare.CODECS)))
def test_cloudflare_record_matches_the_ownership_member(kind: RecordType) -> None:
    (member,) = members_of(kind, sample_bodies(kind))
    (desired,) = cloudflare.format_records(kind, sample_bodies(kind))
    record = cloudflare.parse_record({"id": "0" * 32, "name": "www.example.com", "type": kind.value, **desired.fields})
    assert record.values[0] == desired.value == cloudflare.member_to_value(member.identity)


def test_type_without_a_codec_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(route53, "CODECS", {})
    monkeypatch.setattr(cloudflare, "CODECS", {})
    with pytest.raises(ValueError, match=r"Route 53 .* MX"):
        route53.format_values(RecordType.MX, sample_bodies(RecordType.MX))
    with pytest.raises(ValueError, match=r"Cloudflare .* MX"):
        cloudflare.format_records(RecordType.MX, sample_bodies(RecordType.MX))


def test_route53_supports_every_type_of_its_api() -> None:
    model = botocore.loaders.Loader().load_service_model("route53", "service-2")
    assert {*route53.CODECS, "SOA"} == set(model["shapes"]["RRType"]["enum"])


@pytest.mark.parametrize(
    "name",
    ["SOA", "RRSIG", "ANY", "srv", "TYPE0", "TYPE2", "TYPE39", "TYPE41", "TYPE46", "TYPE200", "TYPE0999", "TYPE65535"],
)
def test_reserved_types_and_second_spellings_are_rejected(name: str) -> None:
    assert RecordType.parse(name) is None


@pytest.mark.parametrize(
    ("kind", "fields", "path"),
    [
        ("A", {"a": {"addresses": ["192.0.2.1"]}, "rdata": ["192.0.2.2"]}, "rdata"),
        ("TXT", {"txt": {"values": ["a"]}, "rdata": ["a"]}, "txt"),
        ("TXT", {"rdata": ["v=DMARC1; p=none"]}, "rdata[0]"),
        ("TXT", {"rdata": ["a\nb"]}, "rdata[0]"),
        ("TXT", {"rdata": [r"\# 0"]}, "rdata[0]"),
        ("TXT", {"rdata": ["a " * 300_000]}, "rdata"),
        ("PTR", {"rdata": ["relative"]}, "rdata[0]"),
        ("PTR", {"rdata": ["a.test.", "A.test."]}, "rdata[1]"),
        ("MB", {"rdata": [r"\# 2 c00c"]}, "rdata[0]"),
        ("SVCB", {"rdata": [r"\# 4 0001c000"]}, "rdata[0]"),
        ("LOC", {"rdata": ["1 N 1 E -200000m"]}, "rdata[0]"),
        ("DNAME", {"rdata": ["a.test.", "b.test."]}, "rdata"),
        ("DNAME", {"name": "*.a", "rdata": ["a.test."]}, "name"),
        ("DS", {"name": "@", "rdata": [SAMPLES["DS"]]}, "name"),
        ("DS", {"ds": {"records": [{"keyTag": 1, "algorithm": 8, "digestType": 2, "digest": "ab"}]}}, "ds.records[0]"),
        ("SVCB", {"svcb": {"records": [{"priority": 65536, "target": "."}]}}, "svcb.records[0].priority"),
        ("SVCB", {"svcb": {"records": [{"priority": 1, "target": "a. port=1"}]}}, "svcb.records[0].target"),
    ],
)
def test_invalid_data_is_reported_at_its_field(kind: str, fields: dict[str, object], path: str) -> None:
    errors = validate_body(Field("", {"type": kind, "name": "www", **fields}), lambda _: ToggleState.ON)
    assert [error.field for error in errors] == [path]


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        ("TXT", '"a" "b"'),
        ("TXT", r'"\255"'),
        ("TXT", '""'),
        ("CAA", '0 issue ""'),
        ("MX", "10 ."),
        ("PTR", r"My\032Printer.test."),
    ],
)
def test_data_that_a_typed_body_would_change_becomes_rdata(kind: str, text: str) -> None:
    assert decode_rrset(RecordType(kind), [dns.rdata.from_text("IN", kind, text).to_wire() or b""]) == {"rdata": [text]}


def test_srv_and_https_members_use_the_dnsweaver_fields() -> None:
    assert Member.from_text("SRV", "1 2 3 a.test.") == Member(RecordType.SRV, "a.test", Srv(1, 2, 3))
    assert Member.from_text("HTTPS", '1 . alpn="h2,h3"') == Member(RecordType.HTTPS, ".", https=Https(1, ".", "h2,h3"))


@pytest.mark.parametrize(("name", "served"), [("@", False), ("dns", False), ("ns.dns", True), ("other", True)])
def test_hosted_dname_cannot_hide_a_name_server(name: str, served: bool) -> None:
    key = {"recordSetNamespace": "a", "recordSetName": "b", "observedGeneration": 1, "allowed": True}
    item = UnitRecordSet.model_validate({**key, "name": name, "type": "DNAME", "rdata": ["example.net."]})
    desired = build_desired(item, Fqdn("example.com"))
    restrictions = Restrictions(name_servers=frozenset({OwnerName("ns.dns")}))
    assert bool(build_content([(desired,)], {}, restrictions).entries) == served
