"""Every record type round-trips through each representation that admission, ownership and the providers use."""

import dns.rdata
import pytest

from controllers.probe.answer import format_rdata
from controllers.providers.cloudflare import codec as cloudflare
from controllers.providers.route53 import codec as route53
from ownership.entry import Marker, encode_marker, parse_marker
from ownership.member import members_of
from ownership.naming import OwnerID
from tests.zonemodel.samples import EXTENDED_SAMPLES
from zonemodel.field import Field
from zonemodel.records import MODELS, RecordBodies, RecordType, decode_rrset, encode_bodies, validate_body
from zonemodel.records.model import ToggleState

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
    ((value, fields),) = cloudflare.format_records(kind, sample_bodies(kind)).items()
    record = cloudflare.parse_record({"id": "0" * 32, "name": "www.example.com", "type": kind.value, **fields})
    assert record.values[0] == value == cloudflare.member_to_value(member.identity)


def test_type_without_a_codec_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(route53, "CODECS", {})
    monkeypatch.setattr(cloudflare, "CODECS", {})
    with pytest.raises(ValueError, match=r"Route 53 .* MX"):
        route53.format_values(RecordType.MX, sample_bodies(RecordType.MX))
    with pytest.raises(ValueError, match=r"Cloudflare .* MX"):
        cloudflare.format_records(RecordType.MX, sample_bodies(RecordType.MX))
