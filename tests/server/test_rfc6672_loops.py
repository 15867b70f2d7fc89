"""Tests for DNAME loops (RFC 6672 section 2.2, RFC 1034 section 3.6.2)."""

import dns.rcode
import dns.rdatatype
import pytest

from tests.server.client import DnsClient


@pytest.mark.parametrize("name", ["x.circle.redirect.test.", "x.spiral.redirect.test."])
def test_dname_loop_gives_bounded_answer(name: str, target: DnsClient) -> None:
    reply = target.query(name, "A", tcp=True)
    assert reply.rcode() in (dns.rcode.NOERROR, dns.rcode.YXDOMAIN)
    kinds = [rrset.rdtype for rrset in reply.answer]
    assert kinds.count(dns.rdatatype.DNAME) == 1
    assert 1 <= kinds.count(dns.rdatatype.CNAME) <= 32
