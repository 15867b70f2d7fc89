"""Tests that compare record encoding with dnspython."""

from ipaddress import IPv4Address, IPv6Address

import dns.rdata
import dns.rdataclass
import dns.rdatatype
import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import ValidationError

from lib.zonemodel.records import MODELS, RecordBodies, RecordType, encode_bodies
from lib.zonemodel.records.address import AAAABody, ABody, format_address
from lib.zonemodel.records.caa import CAABody, CAARecord
from lib.zonemodel.records.cname import CNAMEBody
from lib.zonemodel.records.mx import MXBody, MXRecord
from lib.zonemodel.records.ns import NSBody
from lib.zonemodel.records.txt import TXTBody, encode_text
from tests.lib.zonemodel.strategies import NAMES


def from_text(kind: str, text: str) -> bytes:
    wire = dns.rdata.from_text(dns.rdataclass.IN, dns.rdatatype.from_text(kind), text).to_wire()
    assert wire is not None
    return wire


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("::ffff:c000:201", "::ffff:192.0.2.1"),
        ("::FFFF:192.0.2.1", "::ffff:192.0.2.1"),
        ("::ffff:0:0", "::ffff:0.0.0.0"),
        ("::192.0.2.1", "::c000:201"),
        ("2001:DB8:0:0::1", "2001:db8::1"),
    ],
)
def test_address_text_does_not_depend_on_the_python_version(text: str, expected: str) -> None:
    model = RecordType.AAAA.model
    assert format_address(text) == model.normalize_text(text) == model.from_rdata(model.to_rdata(text)) == expected


def test_type_codes_match_iana_registry() -> None:
    assert {each: int(dns.rdatatype.from_text(each)) for each in RecordType} == {each: each.code for each in RecordType}


def test_every_type_has_a_body_field() -> None:
    assert {"rdata", "spelling", *map(str.lower, MODELS)} == set(RecordBodies.model_fields)


@given(st.lists(st.ip_addresses(v=4), min_size=1, max_size=5))
def test_a_rdata_matches_dnspython(addresses: list[IPv4Address]) -> None:
    body = RecordBodies(a=ABody(addresses=tuple(map(str, addresses))))
    assert encode_bodies(body) == tuple(sorted({from_text("A", str(each)) for each in addresses}))


@given(st.lists(st.ip_addresses(v=6), min_size=1, max_size=5))
def test_aaaa_rdata_matches_dnspython(addresses: list[IPv6Address]) -> None:
    body = RecordBodies(aaaa=AAAABody(addresses=tuple(map(str, addresses))))
    assert encode_bodies(body) == tuple(sorted({from_text("AAAA", str(each)) for each in addresses}))


def test_equivalent_ipv6_addresses_are_deduplicated() -> None:
    body = RecordBodies(aaaa=AAAABody(addresses=("2001:db8::1", "2001:0db8:0:0:0:0:0:1")))
    assert len(encode_bodies(body)) == 1


@given(st.text(st.characters(codec="utf-8"), max_size=1200))
def test_txt_is_split_into_255_octet_strings(text: str) -> None:
    wire = encode_text(text)
    parsed = dns.rdata.from_wire(dns.rdataclass.IN, dns.rdatatype.TXT, wire, 0, len(wire))
    strings = parsed.strings  # type: ignore[attr-defined]  # from_wire returns the base class
    assert b"".join(strings) == text.encode()
    assert all(len(each) == 255 for each in strings[:-1])


@given(NAMES)
def test_cname_rdata_matches_dnspython(target: str) -> None:
    assert encode_bodies(RecordBodies(cname=CNAMEBody(target=target))) == (from_text("CNAME", target + "."),)


@given(st.integers(0, 65535), NAMES)
def test_mx_rdata_matches_dnspython(preference: int, exchange: str) -> None:
    body = RecordBodies(mx=MXBody(records=(MXRecord(preference=preference, exchange=exchange),)))
    assert encode_bodies(body) == (from_text("MX", f"{preference} {exchange}."),)


def test_null_mx_encodes_root_exchange() -> None:
    body = RecordBodies(mx=MXBody(records=(MXRecord(preference=0, exchange="."),)))
    assert encode_bodies(body) == (b"\0\0\0",)


@given(st.integers(0, 255), st.from_regex(r"[a-z0-9]{1,15}", fullmatch=True), st.from_regex(r"[ -~]*", fullmatch=True))
def test_caa_rdata_matches_dnspython(flags: int, tag: str, value: str) -> None:
    body = RecordBodies(caa=CAABody(records=(CAARecord(flags=flags, tag=tag, value=value),)))
    (wire,) = encode_bodies(body)
    quoted = value.replace("\\", "\\\\").replace('"', '\\"')
    assert wire == from_text("CAA", f'{flags} {tag} "{quoted}"')


@given(st.lists(NAMES, min_size=1, max_size=4, unique=True))
def test_ns_rdata_matches_dnspython(names: list[str]) -> None:
    body = RecordBodies(ns=NSBody(name_servers=tuple(names)))
    assert encode_bodies(body) == tuple(sorted(from_text("NS", f"{each}.") for each in names))


def test_encoding_is_independent_of_value_order() -> None:
    one = RecordBodies(txt=TXTBody(values=("b", "a", "ab")))
    other = RecordBodies(txt=TXTBody(values=("ab", "b", "a")))
    assert encode_bodies(one) == encode_bodies(other)


@pytest.mark.parametrize(
    "bodies",
    [
        RecordBodies(),
        RecordBodies(a=ABody(addresses=("2001:db8::1",))),
        RecordBodies(aaaa=AAAABody(addresses=("192.0.2.1",))),
        RecordBodies(cname=CNAMEBody(target="a..b")),
        RecordBodies(caa=CAABody(records=(CAARecord(flags=0, tag="", value="x"),))),
        RecordBodies(caa=CAABody(records=(CAARecord(flags=0, tag="ä", value="x"),))),
    ],
)
def test_encode_bodies_rejects_invalid_values(bodies: RecordBodies) -> None:
    with pytest.raises(ValueError, match=r".+"):
        encode_bodies(bodies)


def test_record_models_reject_out_of_range_values() -> None:
    with pytest.raises(ValidationError):
        MXRecord(preference=65536, exchange="a")
    with pytest.raises(ValidationError):
        CAARecord(flags=256, tag="issue", value="x")
    with pytest.raises(ValidationError):
        ABody(addresses=())


def test_record_bodies_serialize_to_camel_case() -> None:
    body = RecordBodies.model_validate({"ns": {"nameServers": ["ns1.example.net"]}, "unknown": 1})
    assert body.ns == NSBody(name_servers=("ns1.example.net",))
    assert body.dump() == {"ns": {"nameServers": ["ns1.example.net"]}}
