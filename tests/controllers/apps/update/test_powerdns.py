"""Bodies, record content and passwords of the PowerDNS API."""

import json
from base64 import b64encode
from dataclasses import replace
from typing import Any

import dns.name
import pytest
from dns.rcode import Rcode
from dns.rdataclass import ANY, IN
from dns.rdatatype import RdataType
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.update_key import Dyndns, Powerdns
from controllers.apps.update.keys import parse_credentials
from controllers.apps.update.message import Record, RejectedError
from controllers.apps.update.powerdns_content import format_content, parse_content
from controllers.apps.update.powerdns_patch import MAX_RRSETS, order_update, parse_patch
from lib.zonemodel.records.rdata import canonical_rdata, load_rdata
from tests.controllers.apps.update.harness import KEY, SECRET

ORIGIN = dns.name.from_text("example.com")


def rrset(kind: str = "A", *contents: str, **fields: object) -> dict[str, Any]:
    records = [{"content": each} for each in contents or ["192.0.2.1"]]
    return {"name": "WWW.example.com.", "type": kind, "changetype": "REPLACE", "ttl": 60, "records": records, **fields}


def parse(*rrsets: object) -> list[Record]:
    return order_update(list(parse_patch(json.dumps({"rrsets": rrsets, "kind": "Native"}).encode(), ORIGIN)))


def test_all_deletions_precede_the_additions() -> None:
    deletion = rrset("a", changetype="delete", records=[{"content": "x", "disabled": True}, {"content": None}], ttl=0)
    assert parse(rrset("CNAME", "a.", comments=[]), deletion, rrset("TXT", records=[], ttl=None)) == [
        Record("www", RdataType.CNAME, ANY, 0, b""),
        Record("www", RdataType.A, ANY, 0, b""),
        Record("www", RdataType.TXT, ANY, 0, b""),
        Record("www", RdataType.CNAME, IN, 60, b"\x01a\x00"),
    ]


@pytest.mark.parametrize(
    ("rrsets", "problem"),
    [
        ([1], "rrsets.0"),
        ([rrset(name=None)], "rrsets.0.name"),
        ([rrset(name="www.example.com")], "End it with a dot"),
        ([rrset(name="www.notexample.com.")], "outside the zone"),
        ([rrset(name="www\\.example.com.")], "outside the zone"),
        ([rrset(name="a..example.com.")], "malformed"),
        ([rrset(name="\\999.example.com.")], "malformed"),
        ([rrset(name="é.example.com.")], "xn--"),
        ([rrset(name="a." * 100_000)], "too long"),
        *(([rrset(kind)], "is not supported") for kind in ("ALIAS", "LUA", "ANY", "RRSIG", "TYPE1", "")),
        ([rrset(changetype="EXTEND")], "Use REPLACE or DELETE"),
        *(([rrset(ttl=ttl)], "ttl must be") for ttl in (None, -1, 2**31)),
        ([rrset(records=None)], "use DELETE"),
        ([rrset(records=[{"content": None}])], "no content"),
        ([rrset(comments=[[]] * 20_000)], "smaller parts"),
        ([rrset(comments=[{"content": "n" * 1025}])], "comments.0.content"),
        ([rrset(comments=[{"content": ""}] * 101)], "at most 100"),
        ([rrset(records=[{"content": "192.0.2.1", "disabled": True}])], "Disabled"),
        ([rrset(records=[{"content": "192.0.2.1", "set-ptr": True}])], "set-ptr"),
        ([rrset(), rrset()], "twice"),
        ([rrset("MX", "1 a.", "1 A.")], "twice"),
        ([rrset("A", "192.0.2.1\n192.0.2.2")], "one line"),
        ([rrset("CNAME", "relative")], "end with a dot"),
        *(([rrset("TXT", text)], "double quotes") for text in ("v=spf1 -all", '"a"b', '"a', '"\\1"', "")),
        ([rrset("TXT", '"\\256"')], "invalid"),
    ],
)
def test_invalid_or_unsupported_rrset_is_refused(rrsets: list[object], problem: str) -> None:
    with pytest.raises(RejectedError, match=problem) as raised:
        parse(*rrsets)
    assert raised.value.rcode == Rcode.REFUSED
    assert len(str(raised.value)) < 400


@pytest.mark.parametrize("body", [b"", b"{", b"\xff", b"[" * 10_000, b'{"rrsets": [{"name": "\\ud800"}]}'], ids=len)
def test_malformed_json_is_a_bad_request(body: bytes) -> None:
    with pytest.raises(RejectedError) as raised:
        next(parse_patch(body, ORIGIN))
    assert raised.value.rcode == Rcode.FORMERR


def test_each_step_parses_one_record() -> None:
    steps = parse_patch(json.dumps({"rrsets": [rrset("A", "192.0.2.1", "invalid")]}).encode(), ORIGIN)
    assert [each.rdclass for each in order_update([next(steps), next(steps)])] == [ANY, IN]
    with pytest.raises(RejectedError, match="invalid"):
        next(steps)


@given(st.sampled_from([RdataType.A, RdataType.AAAA, RdataType.TXT]), st.lists(st.integers(0, 3), max_size=17))
def test_shortcuts_for_common_types_agree_with_dnspython(code: RdataType, octets: list[int]) -> None:
    for wire in (bytes(octets[:size]) for size in range(len(octets) + 1)):
        try:
            record = load_rdata(code, wire)
        except ValueError:
            with pytest.raises(ValueError, match=r"."):
                canonical_rdata(code, wire)
        else:
            assert canonical_rdata(code, wire) == record.to_digestable()
            assert code == RdataType.TXT or format_content(code, wire) == record.to_text()


def test_oversized_patch_is_refused() -> None:
    def spread(count: int, kind: str, *contents: str) -> list[dict[str, Any]]:
        return [rrset(kind, *contents, name=f"h{number}.example.com.") for number in range(count)]

    too_large = {
        "at most 1000 items": spread(MAX_RRSETS + 1, "A"),
        "smaller parts": spread(26, "AAAA", *(f"::{number}" for number in range(100))),
        "too many records": spread(9, "WKS", "192.0.2.1 6 65535"),
        "do not fit": spread(1, "TXT", *(f'"{letter * 40_000}"' for letter in "ab")),
    }
    for problem, rrsets in too_large.items():
        with pytest.raises(RejectedError, match=problem):
            parse(*rrsets)


@pytest.mark.parametrize(
    ("kind", "sent", "returned"),
    [
        ("TXT", f'"{"k" * 600}"', None),
        ("TXT", r'"a" "" "é \"b\" \\"', None),
        ("TXT", r'"\000\255"', None),
        ("TXT", r'"v=DKIM1\; p=\065"', '"v=DKIM1; p=A"'),
        ("HTTPS", '1 . alpn=h2,h3 port=443 ipv6hint=::1 key667="a"', None),
        ("TLSA", f"3 1 0 {'ab' * 70}", None),
        ("LOC", "1 2 3.000 S 4 5 6.000 W 0.00m 1.00m 10000.00m 10.00m", None),
        ("MX", "10 Mail.Example.net.", None),
    ],
    ids=lambda value: str(value)[:20],
)
def test_content_is_returned_as_powerdns_spells_it(kind: str, sent: str, returned: str | None) -> None:
    code = RdataType.from_text(kind)
    assert format_content(code, parse_content(code, sent)) == (returned or sent)


@given(st.lists(st.binary(max_size=6) | st.binary(min_size=1, max_size=1).map(lambda each: each * 255), min_size=1))
def test_text_round_trips(strings: list[bytes]) -> None:
    wire = b"".join(bytes([len(each)]) + each for each in strings)
    assert parse_content(RdataType.TXT, format_content(RdataType.TXT, wire)) == wire


@pytest.mark.parametrize(
    ("password", "is_enabled", "is_valid"),
    [
        (b"the-password-of-a-script", True, True),
        (b"the-password-of-a-script", False, False),
        (b"the-password-of-a-router", True, False),
        (b64encode(SECRET), True, False),
        (b"short", True, False),
        (b"", True, False),
    ],
)
def test_api_password_differs_from_the_other_secrets(password: bytes, is_enabled: bool, is_valid: bool) -> None:
    protocols = {"dyndns": Dyndns(), "powerdns": Powerdns() if is_enabled else None}
    entries = {"secret": b64encode(SECRET), "password": b"the-password-of-a-router", "api-password": password}
    stored = {"metadata": {}, "data": {name: b64encode(value) for name, value in entries.items()}}
    credentials = parse_credentials(replace(KEY, spec=KEY.spec.model_copy(update=protocols)), stored)
    assert (credentials.has_api_password(password), credentials.has_api_password(password + b"x")) == (is_valid, False)
