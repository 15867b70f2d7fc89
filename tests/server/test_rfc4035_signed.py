"""Tests for serving pre-signed zones (RFC 4035 section 3.1, RFC 5155 section 7.2).

The `nsec`, `nsec3` and `optout` zones under signed.test. have the same content and were signed externally.
"""

import calendar
from functools import cache

import dns.dnssec
import dns.flags
import dns.message
import dns.name
import dns.node
import dns.rcode
import dns.rdataset
import dns.rdatatype
import dns.rrset
import pytest

from tests.server.client import DnsClient

KINDS = ("nsec", "nsec3", "optout")
WITHIN_VALIDITY = calendar.timegm((2030, 1, 1, 0, 0, 0))
NSEC3_PARAMETERS = {"nsec3": ("AABBCCDD", 2), "optout": ("", 0)}


def query_dnssec(target: DnsClient, name: str, rdtype: str = "A") -> dns.message.Message:
    return target.query(name, rdtype, tcp=True, want_dnssec=True)


@cache
def keys(target: DnsClient, apex: str) -> dict[dns.name.Name, dns.node.Node | dns.rdataset.Rdataset]:
    return {dns.name.from_text(apex): query_dnssec(target, apex, "DNSKEY").answer[0]}


def validated(target: DnsClient, apex: str, section: list[dns.rrset.RRset]) -> dict[tuple[str, str], dns.rrset.RRset]:
    """Validate a section's signed RRsets and return them by (relative name, type).

    Unsigned RRsets, such as synthesized CNAMEs and referral NS records, are omitted.
    """
    signatures = {(rrset.name, rrset.covers): rrset for rrset in section if rrset.rdtype == dns.rdatatype.RRSIG}
    found = {}
    for rrset in section:
        if rrset.rdtype == dns.rdatatype.RRSIG:
            continue
        if (signature := signatures.get((rrset.name, rrset.rdtype))) is not None:
            dns.dnssec.validate(rrset, signature, keys(target, apex), None, WITHIN_VALIDITY)
            assert signature.ttl == rrset.ttl
            found[str(rrset.name.relativize(dns.name.from_text(apex))), dns.rdatatype.to_text(rrset.rdtype)] = rrset
    return found


def covers(kind: str, apex: str, name: str, rrset: dns.rrset.RRset) -> bool:
    """Return whether an NSEC3 RRset covers the name's hash."""
    salt, iterations = NSEC3_PARAMETERS[kind]
    digest = dns.dnssec.nsec3_hash(f"{name}.{apex}" if name else apex, salt, iterations, "SHA1")
    first = rrset.name.labels[0].decode().upper()
    last = str(rrset[0]).split()[4].upper()
    return first < digest < last if first < last else digest > first or digest < last


def matches(kind: str, apex: str, name: str, rrset: dns.rrset.RRset) -> bool:
    salt, iterations = NSEC3_PARAMETERS[kind]
    digest = dns.dnssec.nsec3_hash(f"{name}.{apex}" if name else apex, salt, iterations, "SHA1")
    return rrset.name.labels[0].decode().upper() == digest


@pytest.mark.parametrize("kind", KINDS)
def test_answers_have_valid_signatures(kind: str, target: DnsClient) -> None:
    apex = f"{kind}.signed.test."
    for name, rdtype, expected in (
        (apex, "SOA", {("@", "SOA")}),
        (apex, "DNSKEY", {("@", "DNSKEY")}),
        (f"www.{apex}", "A", {("www", "A")}),
        (f"alias.{apex}", "A", {("alias", "CNAME"), ("www", "A")}),
        (f"www.old.{apex}", "A", {("old", "DNAME"), ("www.new", "A")}),
        (f"secure.{apex}", "DS", {("secure", "DS")}),
    ):
        reply = query_dnssec(target, name, rdtype)
        assert reply.flags & dns.flags.AA
        assert validated(target, apex, reply.answer).keys() == expected


@pytest.mark.parametrize("kind", KINDS)
def test_dnssec_records_are_omitted_without_do_bit(kind: str, target: DnsClient) -> None:
    apex = f"{kind}.signed.test."
    for name in (f"www.{apex}", f"nope.{apex}", f"x.secure.{apex}", f"www.old.{apex}"):
        reply = target.query(name, "A", tcp=True, use_edns=0)
        kinds = {rrset.rdtype for rrset in (*reply.answer, *reply.authority)}
        assert not kinds & {dns.rdatatype.RRSIG, dns.rdatatype.NSEC, dns.rdatatype.NSEC3, dns.rdatatype.DS}


@pytest.mark.parametrize("kind", KINDS)
def test_rrsig_query_returns_signatures(kind: str, target: DnsClient) -> None:
    reply = query_dnssec(target, f"www.{kind}.signed.test.", "RRSIG")
    assert {rrset.rdtype for rrset in reply.answer} == {dns.rdatatype.RRSIG}


NSEC_PROOFS = {
    ("nope", "A"): {"www.new", "@"},
    ("zz", "A"): {"www", "@"},
    ("www", "AAAA"): {"www"},
    ("top", "A"): {"to-wild"},
    ("x.wild", "A"): {"*.wild"},
    ("x.wild", "TXT"): {"*.wild"},
    ("insecure", "DS"): {"insecure"},
    ("x.insecure", "A"): {"insecure"},
    ("lost", "A"): {"www.new", "@"},
}


@pytest.mark.parametrize(("name", "rdtype"), NSEC_PROOFS)
def test_nsec_proves_nonexistence(name: str, rdtype: str, target: DnsClient) -> None:
    apex = "nsec.signed.test."
    reply = query_dnssec(target, f"{name}.{apex}", rdtype)
    found = validated(target, apex, reply.authority)
    assert {owner for owner, kind in found if kind == "NSEC"} == NSEC_PROOFS[name, rdtype]
    if name != "x.insecure" and (name, rdtype) != ("x.wild", "A"):
        assert ("@", "SOA") in found


@pytest.mark.parametrize("kind", ["nsec3", "optout"])
def test_nsec3_proves_nxdomain(kind: str, target: DnsClient) -> None:
    """The proof has the closest encloser, the next closer name and the wildcard (RFC 5155 section 7.2.2)."""
    apex = f"{kind}.signed.test."
    reply = query_dnssec(target, f"a.b.nope.{apex}")
    assert reply.rcode() == dns.rcode.NXDOMAIN
    proofs = [rrset for (_, type_), rrset in validated(target, apex, reply.authority).items() if type_ == "NSEC3"]
    assert any(matches(kind, apex, "", proof) for proof in proofs)
    assert any(covers(kind, apex, "nope", proof) for proof in proofs)
    assert any(covers(kind, apex, "*", proof) for proof in proofs)


@pytest.mark.parametrize("kind", ["nsec3", "optout"])
@pytest.mark.parametrize(("name", "rdtype"), [("www", "AAAA"), ("top", "A"), ("mid.top", "A"), ("secure", "DS")])
def test_nsec3_proves_nodata(kind: str, name: str, rdtype: str, target: DnsClient) -> None:
    apex = f"{kind}.signed.test."
    reply = query_dnssec(target, f"{name}.{apex}", rdtype)
    proofs = [rrset for (_, type_), rrset in validated(target, apex, reply.authority).items() if type_ == "NSEC3"]
    if name == "secure":
        assert not proofs
    else:
        assert len(proofs) == 1
        assert matches(kind, apex, name, proofs[0])


@pytest.mark.parametrize("kind", ["nsec3", "optout"])
def test_nsec3_proves_wildcard_answer_and_nodata(kind: str, target: DnsClient) -> None:
    """RFC 5155 sections 7.2.5 and 7.2.6."""
    apex = f"{kind}.signed.test."
    answer = query_dnssec(target, f"x.y.wild.{apex}")
    assert validated(target, apex, answer.answer).keys() == {("x.y.wild", "A")}
    (proof,) = validated(target, apex, answer.authority).values()
    assert covers(kind, apex, "y.wild", proof)
    denial = query_dnssec(target, f"x.y.wild.{apex}", "TXT")
    proofs = [rrset for (_, type_), rrset in validated(target, apex, denial.authority).items() if type_ == "NSEC3"]
    assert any(matches(kind, apex, "wild", proof) for proof in proofs)
    assert any(covers(kind, apex, "y.wild", proof) for proof in proofs)
    assert any(matches(kind, apex, "*.wild", proof) for proof in proofs)


@pytest.mark.parametrize("kind", KINDS)
def test_signed_delegation_includes_ds(kind: str, target: DnsClient) -> None:
    apex = f"{kind}.signed.test."
    reply = query_dnssec(target, f"x.secure.{apex}")
    assert not reply.flags & dns.flags.AA
    assert reply.authority[0].rdtype == dns.rdatatype.NS
    assert validated(target, apex, reply.authority).keys() == {("secure", "DS")}


@pytest.mark.parametrize("kind", ["nsec3", "optout"])
def test_nsec3_proves_unsigned_delegation(kind: str, target: DnsClient) -> None:
    """Opt-out uses a closest encloser proof (RFC 5155 sections 7.2.4 and 7.2.7)."""
    apex = f"{kind}.signed.test."
    reply = query_dnssec(target, f"x.insecure.{apex}")
    proofs = list(validated(target, apex, reply.authority).values())
    if kind == "optout":
        assert any(matches(kind, apex, "", proof) for proof in proofs)
        assert any(covers(kind, apex, "insecure", proof) for proof in proofs)
    else:
        assert len(proofs) == 1
        assert matches(kind, apex, "insecure", proofs[0])


def test_nsec3_owner_name_returns_nxdomain(target: DnsClient) -> None:
    """RFC 5155 section 7.2.8."""
    apex = "nsec3.signed.test."
    (proof, *_) = [
        each for each in query_dnssec(target, f"nope.{apex}").authority if each.rdtype == dns.rdatatype.NSEC3
    ]
    for rdtype in ("NSEC3", "A"):
        assert query_dnssec(target, str(proof.name), rdtype).rcode() == dns.rcode.NXDOMAIN


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("rdtype", ["RRSIG", "ANY"])
@pytest.mark.parametrize("want_dnssec", [False, True])
def test_rrsigs_are_unique_and_have_ttl_of_covered_rrset(
    kind: str, rdtype: str, want_dnssec: bool, target: DnsClient
) -> None:
    """RFC 4034 section 3."""
    reply = target.query(f"{kind}.signed.test.", rdtype, tcp=True, want_dnssec=want_dnssec)
    signatures = [rrset for rrset in reply.answer if rrset.rdtype == dns.rdatatype.RRSIG]
    assert {rrset.ttl for rrset in signatures} == ({60, 3600} if kind == "nsec" else {0, 3600})
    assert all(rdata.original_ttl == rrset.ttl for rrset in signatures for rdata in rrset)
    assert len(answer_records(reply)) == len(set(answer_records(reply)))


def answer_records(reply: dns.message.Message) -> list[tuple[str, str]]:
    assert reply.wire is not None
    each = dns.message.from_wire(reply.wire, one_rr_per_rrset=True)
    return [(str(rrset.name), str(rdata)) for rrset in each.answer for rdata in rrset]
