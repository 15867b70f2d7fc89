"""Aliases, comments, DNS-SD names and warnings in the record editor."""

import pytest

from dns_api.operations.change.occlusion import ZoneAfterChanges
from dns_api.operations.input.values import InputError, parse_name, parse_value
from lib.zonemodel.name import APEX, OwnerName
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import format_rdata
from tests.dns_api.operations.record_editing import WWW, editor, lines


def test_alias_replaces_a_cname_only_with_set() -> None:
    zone = editor("www 120 CNAME old.test.\n")
    expected = ["+ www 120 A alias lb.test.", "+ www 120 AAAA alias lb.test.", "- www 120 CNAME old.test."]
    assert lines(zone.set_alias(WWW, "LB.test")) == expected
    for body in ("www CNAME old.test.\n", "www AAAA ::1\n"):
        with pytest.raises(InputError, match="excludes this alias"):
            editor(body).add_alias(WWW, "lb.test")


def test_alias_takes_the_form_of_the_provider() -> None:
    assert lines(editor(provider="cloudflare").set_alias(APEX, "lb.test")) == ["+ t.example 300 CNAME lb.test."]
    first, _ = editor(provider="route53").set_alias(APEX, "d1.cloudfront.net")
    assert first.record.manifest["spec"]["options"]["alias"]["hostedZoneID"] == "Z2FDTNDATAQYW2"


@pytest.mark.parametrize(
    ("provider", "target", "ttl", "problem"),
    [
        ("hosted", "www", None, "of itself"),
        ("external", "lb.test", None, "has no aliases"),
        ("route53", "lb.test", None, "known hosted zone ID"),
        ("route53", "d1.cloudfront.net", 60, "omit the TTL"),
    ],
)
def test_impossible_alias_is_refused(provider: str, target: str, ttl: int | None, problem: str) -> None:
    with pytest.raises(InputError, match=problem):
        editor(provider=provider).set_alias(WWW, target, ttl)


def test_cname_to_itself_is_refused() -> None:
    with pytest.raises(InputError, match="CNAME to itself"):
        editor().set(WWW, RecordType.CNAME, ["WWW.t.example."])


def test_comment_survives_a_change_of_type() -> None:
    change, _ = editor("www A 192.0.2.1 ; the shop\n").set(WWW, RecordType.CNAME, ["lb.test"])
    assert change.record.comment == "the shop"
    assert change.with_comment(None) == change
    assert change.with_comment("").record.manifest["metadata"]["annotations"] == {}


@pytest.mark.parametrize(
    ("body", "record", "warning"),
    [
        ("sub NS ns.test.\n", "a.sub A 192.0.2.1", "below the delegation of sub.t.example"),
        ("sub NS ns.test.\n", "sub TXT x", "at the delegation"),
        ("sub DNAME other.test.\n", "a.sub A 192.0.2.1", "below the DNAME"),
        ("sub NS a.sub\n", "a.sub A 192.0.2.1", None),
        ("a.sub A 192.0.2.1\nb A 192.0.2.1\n", "sub NS ns.test", "hides a.sub.t.example A"),
    ],
)
def test_unanswered_records_are_reported(body: str, record: str, warning: str | None) -> None:
    zone, (name, kind, value) = editor(body), record.split()
    result = ZoneAfterChanges("t.example", zone.records, zone.add(OwnerName(name), RecordType(kind), [value]))
    found = [text for _, text in result.written_but_hidden(children=())] + [
        f"hides {each}" for each in result.newly_hidden()
    ]
    assert [str(warning) in each for each in found] == ([True] if warning else [])


def test_instance_names_can_be_typed() -> None:
    for text in ("Büro 1\\.2._IPP._tcp.t.example.", "b\\195\\188ro\\0321\\0462._ipp._tcp.t.example"):
        assert parse_name(text) == "b\\195\\188ro\\0321\\0462._ipp._tcp.t.example"
    for text in ("My Printer._ipp._tcp", "My\\032Printer._ipp._tcp.t.example."):
        wire = parse_value(RecordType.PTR, text, "t.example")
        assert format_rdata(RecordType.PTR.code, wire) == "My\\032Printer._ipp._tcp.t.example."
