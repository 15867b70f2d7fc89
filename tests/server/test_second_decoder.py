"""Encode queries and decode responses with dnslib.

The other tests use dnspython, which also parses the server's zone files, so a mistake in it could cancel out.
"""

import dnslib
import pytest

from tests.server.client import TIMEOUT_S, DnsClient, Expectation
from tests.server.lookup_cases import CASES

type Record = tuple[str, int, str, str]
SECTIONS = {"answer": "rr", "authority": "auth", "glue": "ar"}


def exchange(target: DnsClient, query: dnslib.DNSRecord, *, tcp: bool) -> dnslib.DNSRecord:
    wire = query.send(target.host, target.port, tcp=tcp, timeout=TIMEOUT_S, ipv6=":" in target.host)
    reply = dnslib.DNSRecord.parse(wire)
    assert (reply.header.id, reply.header.qr, reply.header.tc) == (query.header.id, 1, 0)
    assert reply.q.qname.label == query.q.qname.label
    return reply


def describe(record: dnslib.RR) -> Record:
    return str(record.rname).lower(), record.ttl, dnslib.QTYPE[record.rtype], record.rdata.toZone().lower()


def assert_section(case: Expectation, section: str, found: set[Record]) -> None:
    for name, ttl, kind, data in case.sections.get(section, ()):
        if data is None or kind not in dnslib.RDMAP:
            assert (name, ttl, kind) in {each[:3] for each in found}
        else:
            (expected,) = dnslib.RR.fromZone(f"owner. {ttl} IN {kind} {data}")
            assert (name, *describe(expected)[1:]) in found


@pytest.mark.parametrize("tcp", [False, True])
def test_lookup_cases(target: DnsClient, tcp: bool) -> None:
    for case in CASES:
        if "\\" in case.name:  # dnslib does not read escapes in names.
            continue
        reply = exchange(target, dnslib.DNSRecord.question(case.name, case.rdtype), tcp=tcp)
        assert (dnslib.RCODE[reply.header.rcode], reply.header.aa) == (case.rcode, case.authoritative), case.id
        assert len(reply.rr) == len(case.sections.get("answer", ())), case.id
        for section, attribute in SECTIONS.items():
            assert_section(case, section, {describe(each) for each in getattr(reply, attribute)})


@pytest.mark.parametrize(
    ("name", "kind", "rdata"),
    [
        ("kinds.test", "SOA", "ns.elsewhere.example. admin.elsewhere.example. 1 7200 900 1209600 60"),
        ("kinds.test", "CAA", '0 issue "ca.example.net"'),
        ("kinds.test", "MX", "10 mail.kinds.test."),
        ("nullmx.kinds.test", "MX", "0 ."),
        ("srv.kinds.test", "SRV", "1 2 443 mail.kinds.test."),
        ("ptr.kinds.test", "PTR", "mail.kinds.test."),
        ("https.kinds.test", "HTTPS", "1 . alpn=h2"),
        ("tlsa.kinds.test", "TLSA", "3 1 1 " + "00112233445566778899aabbccddeeff" * 2),
        ("SeVeRaL.kinds.test", "AAAA", "2001:db8::1"),
        ("under_score.kinds.test", "TXT", '""'),
    ],
)
def test_record_types(target: DnsClient, name: str, kind: str, rdata: str) -> None:
    reply = exchange(target, dnslib.DNSRecord.question(name, kind), tcp=False)
    assert [describe(each)[2:] for each in reply.rr] == [(kind, rdata)]


def test_signed_denial_with_edns(target: DnsClient) -> None:
    query = dnslib.DNSRecord.question("missing.nsec.signed.test", "A")
    query.add_ar(dnslib.EDNS0(flags="do", udp_len=1232))
    reply = exchange(target, query, tcp=False)

    assert dnslib.RCODE[reply.header.rcode] == "NXDOMAIN"
    (opt,) = reply.ar
    assert (opt.rtype, opt.edns_ver, opt.edns_do) == (dnslib.QTYPE.OPT, 0, 1)
    signatures = [each for each in reply.auth if each.rtype == dnslib.QTYPE.RRSIG]
    signed = {(each.rname, each.rtype) for each in reply.auth if each not in signatures}
    assert {kind for _, kind in signed} == {dnslib.QTYPE.SOA, dnslib.QTYPE.NSEC}
    assert {(each.rname, each.rdata.covered) for each in signatures} == signed
    assert {str(each.rdata.name) for each in signatures} == {"nsec.signed.test."}
