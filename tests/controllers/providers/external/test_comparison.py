"""Tests for comparing DNS answers with desired records."""

from typing import Any

import dns.message
import dns.rdatatype
import dns.rrset
import pytest

from controllers.api.zone_unit import UnitRecordSet
from controllers.probe.answer import MALFORMED, TIMED_OUT, Answer, AnswerKind, Question, build_question, parse_answer
from controllers.providers.external.comparison import (
    DesiredRecordSet,
    build_desired,
    check_removed,
    compare_records,
    lines_to_set,
)
from lib.zonemodel.name import Fqdn

DOMAIN = Fqdn("shop.test")


def item(kind: str, body: dict[str, Any], name: str = "www") -> UnitRecordSet:
    return UnitRecordSet.model_validate(
        {
            "recordSetNamespace": "team",
            "recordSetName": "claim",
            "observedGeneration": 1,
            "name": name,
            "type": kind,
            "ttl": 300,
            kind.lower(): body,
        }
    )


def desired_records(kind: str, body: dict[str, Any]) -> DesiredRecordSet:
    return build_desired(item(kind, body), DOMAIN)


def served(kind: str, *texts: str, ttl: int = 300) -> Answer:
    """Build an answer by round-tripping these records through a DNS message."""
    query = dns.message.make_query("www.shop.test", kind)
    reply = dns.message.make_response(query)
    reply.flags |= 0x0400
    reply.answer.append(dns.rrset.from_text("WWW.shop.test.", ttl, "IN", kind, *texts))
    question = Question("www.shop.test", dns.rdatatype.from_text(kind))
    return parse_answer(dns.message.from_wire(reply.to_wire()), question, DOMAIN)


SAME: list[tuple[str, dict[str, Any], list[str]]] = [
    ("A", {"addresses": ["192.0.2.2", "192.0.2.1"]}, ["192.0.2.1", "192.0.2.2"]),
    ("AAAA", {"addresses": ["2001:DB8:0:0:0:0:0:1"]}, ["2001:db8::1"]),
    ("CNAME", {"target": "app.shop.test"}, ["APP.Shop.Test."]),
    ("TXT", {"values": ["a" * 300]}, [f'"{"a" * 200}" "{"a" * 100}"']),
    ("TXT", {"values": ['say "hi" \\ ä']}, ['"say \\"hi\\" \\\\ \\195\\164"']),
    (
        "MX",
        {"records": [{"preference": 20, "exchange": "b.test"}, {"preference": 10, "exchange": "a.test"}]},
        ["10 A.test.", "20 b.test."],
    ),
    ("MX", {"records": [{"preference": 0, "exchange": "."}]}, ["0 ."]),
    ("CAA", {"records": [{"flags": 0, "tag": "issue", "value": "ca.test"}]}, ['0 ISSUE "ca.test"']),
    ("NS", {"nameServers": ["ns2.test", "ns1.test"]}, ["NS1.test.", "ns2.test."]),
]


@pytest.mark.parametrize(("kind", "body", "texts"), SAME)
def test_equivalent_records_match(kind: str, body: dict[str, Any], texts: list[str]) -> None:
    found = compare_records(desired_records(kind, body), [("ns1", served(kind, *texts))], require_all=True)
    assert (found.programmed.status, found.programmed.reason, found.missing) == ("True", "Programmed", False)


@pytest.mark.parametrize(
    ("kind", "body", "texts"),
    [
        ("A", {"addresses": ["192.0.2.1"]}, ["192.0.2.1", "192.0.2.2"]),
        ("A", {"addresses": ["192.0.2.1", "192.0.2.2"]}, ["192.0.2.1"]),
        ("TXT", {"values": ["ab"]}, ['"a" "c"']),
        ("TXT", {"values": ["a", "b"]}, ['"a" "b"']),
        ("TXT", {"values": ["Ab"]}, ['"ab"']),
        ("MX", {"records": [{"preference": 10, "exchange": "a.test"}]}, ["20 a.test."]),
        ("CAA", {"records": [{"flags": 0, "tag": "issue", "value": "ca.test"}]}, ['128 issue "ca.test"']),
    ],
)
def test_different_records_report_mismatch(kind: str, body: dict[str, Any], texts: list[str]) -> None:
    found = compare_records(desired_records(kind, body), [("ns1", served(kind, *texts))], require_all=True)
    assert (found.programmed.status, found.programmed.reason, found.missing) == (
        "False",
        "ExternalResourceMismatch",
        True,
    )


@pytest.mark.parametrize(("kind", "body", "texts"), SAME)
def test_pending_lines_parse_to_desired_records(kind: str, body: dict[str, Any], texts: list[str]) -> None:
    desired = desired_records(kind, body)
    lines = lines_to_set(desired, [])
    read = [dns.rrset.from_text(*line.split(" ", 4)[:2], *line.split(" ", 4)[2:]) for line in lines]  # type: ignore[arg-type] # a TTL
    assert {each.ttl for each in read} == {300}
    merged = served(kind, *(each[0].to_text() for each in read))
    assert merged.values == desired.values


WWW = desired_records("A", {"addresses": ["192.0.2.1"]})
GOOD = served("A", "192.0.2.1")
OTHER = served("A", "192.0.2.9")
ALIAS = Answer(AnswerKind.ALIAS, "NOERROR", frozenset(), 60, ("other.test",))
CUT = Answer(AnswerKind.REFERRAL, "NOERROR", frozenset({"ns.test"}), 60, cut="www.shop.test")
NO_NAME, NO_DATA = Answer(AnswerKind.NO_NAME, "NXDOMAIN"), Answer(AnswerKind.NO_DATA, "NOERROR")
LAME, FAILED = Answer(AnswerKind.LAME, "REFUSED"), Answer(AnswerKind.FAILED, "SERVFAIL")


@pytest.mark.parametrize(
    ("answers", "status", "reason"),
    [
        ([GOOD, GOOD], "True", "Programmed"),
        ([GOOD, OTHER], "False", "ExternalResourceMismatch"),
        ([GOOD, ALIAS], "False", "ExternalResourceMismatch"),
        ([GOOD, CUT], "False", "ExternalResourceMismatch"),
        ([GOOD, NO_NAME], "False", "ExternalResourceNotFound"),
        ([GOOD, NO_DATA], "False", "ExternalResourceNotFound"),
        ([GOOD, LAME], "False", "ProviderConflict"),
        ([GOOD, TIMED_OUT], "Unknown", "ProviderUnavailable"),
        ([GOOD, FAILED], "Unknown", "ProviderUnavailable"),
        ([GOOD, MALFORMED], "Unknown", "ProviderUnavailable"),
        ([TIMED_OUT, FAILED], "False", "ProviderUnavailable"),
        ([], "False", "ProviderUnavailable"),
        ([OTHER, NO_NAME, LAME, TIMED_OUT], "False", "ExternalResourceMismatch"),
        ([NO_NAME, LAME, TIMED_OUT], "False", "ExternalResourceNotFound"),
        ([LAME, TIMED_OUT], "False", "ProviderConflict"),
    ],
)
def test_wrong_answers_take_precedence_over_missing_answers(answers: list[Answer], status: str, reason: str) -> None:
    reported = [(f"ns{number}", answer) for number, answer in enumerate(answers)]
    found = compare_records(WWW, reported, require_all=True).programmed
    assert (found.status, found.reason) == (status, reason)


def test_one_matching_server_suffices_without_require_all() -> None:
    reported = [("ns1", GOOD), ("ns2", OTHER), ("ns3", TIMED_OUT)]
    assert compare_records(WWW, reported, require_all=False).programmed.accepted
    assert compare_records(WWW, reported[1:], require_all=False).programmed.reason == "ExternalResourceMismatch"


@pytest.mark.parametrize(
    ("answers", "stopped"),
    [
        ([NO_NAME, NO_DATA, OTHER, ALIAS, CUT], True),
        ([NO_NAME, GOOD], False),
        ([NO_NAME, served("A", "192.0.2.1", "192.0.2.9")], False),
        ([NO_NAME, TIMED_OUT], False),
        ([NO_NAME, LAME], False),
        ([NO_NAME, FAILED], False),
        ([], False),
    ],
)
def test_deletion_completes_when_all_servers_confirm(answers: list[Answer], stopped: bool) -> None:
    reported = [(f"ns{number}", answer) for number, answer in enumerate(answers)]
    assert (check_removed(WWW, reported) is None) is stopped


@pytest.mark.parametrize("kind", ["TXT", "CAA"])
def test_control_characters_in_answers_are_escaped(kind: str) -> None:
    evil = b"x\nevil IN A 192.0.2.66\r\x1b[2J\x00\xff"
    escaped = "".join(f"\\{octet:03}" for octet in evil)
    texts = {"TXT": f'"{escaped}"', "CAA": f'0 issue "{escaped}"'}
    bodies: dict[str, dict[str, Any]] = {
        "TXT": {"values": ["good"]},
        "CAA": {"records": [{"flags": 0, "tag": "issue", "value": "ca.test"}]},
    }
    desired, answer = desired_records(kind, bodies[kind]), served(kind, texts[kind])
    message = compare_records(desired, [("ns1", answer)], require_all=True).programmed.message
    reported = [message, *lines_to_set(desired, [answer])]
    assert "evil IN A" in reported[0]
    assert all(line.isprintable() and line.isascii() for line in reported)


def test_messages_and_lines_are_bounded() -> None:
    values = [f"{number:04}" + "x" * 3990 for number in range(100)]
    desired = desired_records("TXT", {"values": values})
    reported = [(f"ns{number}.a-server-with-a-rather-long-name.example", OTHER) for number in range(64)]
    assert len(compare_records(desired, reported, require_all=True).programmed.message) <= 2048
    lines = lines_to_set(desired, [OTHER] * 64)
    assert sum(map(len, lines)) < 30_000
    assert any(line.startswith("; and ") for line in lines)
    many = served("TXT", *(f'"{number:03}{"y" * 200}"' for number in range(200)))
    surplus = lines_to_set(desired_records("TXT", {"values": ["good"]}), [many])
    assert len(surplus) == 18
    assert surplus[-1] == "; remove: 184 more records of TXT at www.shop.test."
    assert sum(map(len, surplus)) < 6_000


def test_truncated_removal_hint_ends_with_ellipsis() -> None:
    answer = served("TXT", '"short"', f'"{"y" * 255}"')
    _, short, long = lines_to_set(desired_records("TXT", {"values": ["good"]}), [answer])
    assert short == '; remove: www.shop.test. TXT "short"'
    assert long.endswith("y…")
    assert len(long.removeprefix("; remove: ")) == 256


def test_wildcard_is_queried_with_probe_label() -> None:
    assert build_question("*", 1, DOMAIN, "x1").name == "x1.shop.test"
    assert build_question("*.app", 1, DOMAIN, "x1").name == "x1.app.shop.test"
    assert build_question("@", 1, DOMAIN, "x1").name == "shop.test"
    assert build_question("www", 1, DOMAIN, "x1").name == "www.shop.test"
