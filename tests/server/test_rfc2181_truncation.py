"""Tests for response truncation (RFC 2181 section 9, RFC 9471, RFC 1035 section 4.2.1)."""

import dns.flags
import dns.message
import dns.rcode
import pytest

from tests.server.client import DnsClient, records


def size(message: dns.message.Message) -> int:
    return len(message.wire or b"")


def test_response_without_edns_is_limited_to_512_bytes(target: DnsClient) -> None:
    reply = target.query("middle.large.test.", "A")
    assert reply.flags & dns.flags.TC
    assert size(reply) <= 512


def test_edns_allows_larger_response(target: DnsClient) -> None:
    reply = target.query("middle.large.test.", "A", use_edns=0, payload=1232)
    assert not reply.flags & dns.flags.TC
    assert len(records(reply.answer)) == 40


@pytest.mark.parametrize("payload", [1232, 4096, 65535])
def test_udp_response_never_exceeds_1232_bytes(payload: int, target: DnsClient) -> None:
    reply = target.query("huge.large.test.", "TXT", use_edns=0, payload=payload)
    assert reply.flags & dns.flags.TC
    assert size(reply) <= 1232


def test_truncated_response_is_authoritative_and_has_no_partial_rrset(target: DnsClient) -> None:
    reply = target.query("huge.large.test.", "TXT", use_edns=0)
    assert reply.rcode() == dns.rcode.NOERROR
    assert reply.flags & dns.flags.AA
    assert not reply.answer
    assert reply.edns == 0


def test_tcp_response_is_not_truncated(target: DnsClient) -> None:
    reply = target.query("huge.large.test.", "TXT", tcp=True)
    assert not reply.flags & dns.flags.TC
    assert len(records(reply.answer)) == 8


def test_referral_sets_tc_when_in_domain_glue_does_not_fit(target: DnsClient) -> None:
    """See RFC 9471 section 3.1."""
    reply = target.query("x.child.large.test.", "A")
    assert reply.flags & dns.flags.TC
    assert size(reply) <= 512


def test_sibling_glue_is_dropped_by_rrset_without_tc(target: DnsClient) -> None:
    """See RFC 9471 section 3.2."""
    reply = target.query("x.sibling.large.test.", "A", use_edns=0, payload=900)
    assert not reply.flags & dns.flags.TC
    assert size(reply) <= 900
    assert len(records(reply.authority)) == 13
    assert 0 < len(reply.additional) < 13
    assert all(len(rrset) == 3 for rrset in reply.additional)


def test_truncation_starts_one_byte_over_payload_size(target: DnsClient) -> None:
    full_size = size(target.query("middle.large.test.", "A", use_edns=0, payload=1232))
    assert not target.query("middle.large.test.", "A", use_edns=0, payload=full_size).flags & dns.flags.TC
    assert target.query("middle.large.test.", "A", use_edns=0, payload=full_size - 1).flags & dns.flags.TC
