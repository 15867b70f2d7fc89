"""Tests for minimal responses to ANY queries (RFC 8482)."""

import dns.flags
import dns.rcode
import dns.rdatatype

from tests.server.client import DnsClient


def test_any_over_udp_returns_one_rrset(target: DnsClient) -> None:
    reply = target.query("several.kinds.test.", "ANY")
    assert len(reply.answer) == 1
    assert reply.flags & dns.flags.AA


def test_any_over_udp_returns_smallest_rrset(target: DnsClient) -> None:
    reply = target.query("several.large.test.", "ANY")
    assert [rrset.rdtype for rrset in reply.answer] == [dns.rdatatype.A]


def test_any_over_tcp_returns_all_rrsets(target: DnsClient) -> None:
    reply = target.query("several.kinds.test.", "ANY", tcp=True)
    assert {rrset.rdtype for rrset in reply.answer} == {dns.rdatatype.A, dns.rdatatype.AAAA, dns.rdatatype.TXT}


def test_any_does_not_follow_cname(target: DnsClient) -> None:
    for tcp in (False, True):
        reply = target.query("one.alias.test.", "ANY", tcp=tcp)
        assert [rrset.rdtype for rrset in reply.answer] == [dns.rdatatype.CNAME]


def test_any_at_wildcard_uses_qname_as_owner(target: DnsClient) -> None:
    reply = target.query("absent.star.test.", "ANY")
    assert [rrset.name.to_text() for rrset in reply.answer] == ["absent.star.test."]


def test_any_returns_normal_negative_answers_and_referrals(target: DnsClient) -> None:
    assert target.query("no.ent.test.", "ANY").rcode() == dns.rcode.NXDOMAIN
    nodata = target.query("top.ent.test.", "ANY")
    assert (nodata.rcode(), nodata.answer) == (dns.rcode.NOERROR, [])
    assert nodata.authority[0].rdtype == dns.rdatatype.SOA
    referral = target.query("x.inside.cut.test.", "ANY")
    assert referral.authority[0].rdtype == dns.rdatatype.NS
    assert not referral.flags & dns.flags.AA


def test_any_below_dname_returns_dname_and_cname(target: DnsClient) -> None:
    reply = target.query("x.old.redirect.test.", "ANY")
    assert [rrset.rdtype for rrset in reply.answer] == [dns.rdatatype.DNAME, dns.rdatatype.CNAME]
