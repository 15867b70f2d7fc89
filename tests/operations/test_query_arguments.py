"""The dig-style arguments of a query."""

from __future__ import annotations

import dns.rdataclass
import dns.rdatatype
import pytest

from operations.read.dns_client import QuestionError, parse_question


def test_server_class_and_type_are_parsed_in_any_order() -> None:
    question, server = parse_question(["@192.0.2.1:53", "www.example.com", "MX"])
    assert (str(question), server) == ("www.example.com. MX", "192.0.2.1:53")
    question, _ = parse_question(["id.server", "TXT", "CH"])
    assert (question.rdclass, question.rdtype) == (dns.rdataclass.CH, dns.rdatatype.TXT)
    assert str(question) == "id.server. CH TXT"
    assert str(parse_question(["www.example.com", "type65280"])[0]) == "www.example.com. TYPE65280"
    assert str(parse_question(["mx", "A"])[0]) == "mx. A"


@pytest.mark.parametrize(
    ("arg", "question"),
    [("192.0.2.7", "7.2.0.192.in-addr.arpa. PTR"), ("2001:db8::1", "1." + "0." * 23 + "8.b.d.0.1.0.0.2.ip6.arpa. PTR")],
)
def test_ip_address_becomes_a_ptr_query(arg: str, question: str) -> None:
    assert str(parse_question([arg])[0]) == question


def test_invalid_query_error_shows_the_syntax() -> None:
    with pytest.raises(QuestionError, match=r"must be NAME \[CLASS\] \[TYPE\] \[@SERVER\]"):
        parse_question(["www.example.com", "A", "www.example.org"])
