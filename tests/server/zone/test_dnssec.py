"""Tests for zones with incomplete or inconsistent DNSSEC records."""

import random
from collections.abc import Callable, Sequence
from pathlib import Path

import dns.message
import dns.name
import pytest

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.codec import read_zone_file
from server.answer.matcher import Matcher
from server.protocol.wire import Transport
from server.zone.catalog import Catalog
from server.zone.index import ZoneIndex
from server.zone.validation import InvalidZoneError, validate_zone
from server.zone.version import Zone
from tests.effort import effort
from tests.server.conftest import ZONES

TYPES = ("A", "NS", "DS", "TXT", "NSEC", "NSEC3", "RRSIG", "ANY", "DNSKEY")
DENIALS = {rdtype.NSEC, rdtype.NSEC3}
type Damage = Callable[[RRset], RRset | None]

rng = random.Random(1)


def without(*types: int) -> Damage:
    return lambda rrset: None if rrset.rdtype in types else rrset


def drop_half_of_denials(rrset: RRset) -> RRset | None:
    return None if rrset.rdtype in DENIALS and rng.random() < 0.5 else rrset


def drop_half_of_signatures(rrset: RRset) -> RRset | None:
    if rrset.rdtype != rdtype.RRSIG:
        return rrset
    kept = tuple(each for each in rrset.rdatas if rng.random() < 0.5)
    return RRset(rrset.owner, rrset.rdtype, rrset.ttl_s, kept) if kept else None


def unknown_hash(rrset: RRset) -> RRset:
    if rrset.rdtype not in {rdtype.NSEC3, rdtype.NSEC3PARAM}:
        return rrset
    return RRset(rrset.owner, rrset.rdtype, rrset.ttl_s, tuple(b"\x06" + each[1:] for each in rrset.rdatas))


def with_iterations(iterations: int) -> Damage:
    def damage(rrset: RRset) -> RRset:
        if rrset.rdtype not in {rdtype.NSEC3, rdtype.NSEC3PARAM}:
            return rrset
        rdatas = tuple(each[:2] + iterations.to_bytes(2, "big") + each[4:] for each in rrset.rdatas)
        return RRset(rrset.owner, rrset.rdtype, rrset.ttl_s, rdatas)

    return damage


DAMAGES: dict[str, Damage] = {
    "no NSEC or NSEC3": without(*DENIALS),
    "no NSEC3PARAM": without(rdtype.NSEC3PARAM),
    "half of the NSEC records missing": drop_half_of_denials,
    "half of the signatures missing": drop_half_of_signatures,
    "unknown hash algorithm": unknown_hash,
    "wrong iteration count": with_iterations(50),
}


def damaged(path: Path, damage: Damage) -> ZoneData:
    zone = read_zone_file(path, None)
    return ZoneData(zone.origin, tuple(each for rrset in zone.rrsets if (each := damage(rrset)) is not None))


@pytest.mark.slow
@pytest.mark.parametrize("damage", DAMAGES.values(), ids=DAMAGES.keys())
@pytest.mark.parametrize("path", sorted(ZONES.glob("*.signed.test.zone")), ids=lambda path: path.name.split(".")[0])
def test_damaged_zone_gives_parsable_responses(path: Path, damage: Damage) -> None:
    zone = damaged(path, damage)
    catalog = Catalog()
    catalog.replace(Zone(validate_zone(zone)))
    matcher = Matcher(catalog)
    names = [dns.name.from_wire(each, 0)[0] for each in ZoneIndex.from_zone(zone).children]
    names += [dns.name.Name((label, *each.labels)) for each in names for label in (b"absent", b"*")]
    step = effort(3, full=1)
    for index, name in enumerate(names):
        for kind in TYPES[index % step :: step]:
            query = dns.message.make_query(name, kind, want_dnssec=True, flags=0)
            reply = matcher.answer(query.to_wire(), "192.0.2.1", Transport.TCP)
            assert isinstance(reply, bytes)
            assert query.is_response(dns.message.from_wire(reply))


def test_too_many_nsec3_iterations_are_rejected() -> None:
    with pytest.raises(InvalidZoneError, match="has 51 NSEC3 iterations; the maximum is 50"):
        validate_zone(damaged(ZONES / "nsec3.signed.test.zone", with_iterations(51)))


@pytest.mark.parametrize("kind", ["nsec3", "optout"])
def test_nsec3_records_keep_signatures_when_apex_has_wildcard(kind: str) -> None:
    """NSEC3 owner names do not exist in the zone, but must not match the wildcard (RFC 5155 section 7.2.8)."""
    zone = read_zone_file(ZONES / f"{kind}.signed.test.zone", None)
    star = RRset(WireName(b"\x01*" + zone.origin), rdtype.TXT, 60, (b"\x01*",))
    catalog = Catalog()
    catalog.replace(Zone(validate_zone(ZoneData(zone.origin, (*zone.rrsets, star)))))
    query = dns.message.make_query(f"www.{kind}.signed.test.", "AAAA", want_dnssec=True)
    reply = Matcher(catalog).answer(query.to_wire(), "192.0.2.1", Transport.TCP)
    assert isinstance(reply, bytes)
    authority = dns.message.from_wire(reply).authority
    denials = {rrset.name for rrset in authority if rrset.rdtype == rdtype.NSEC3}
    assert denials
    assert denials <= {rrset.name for rrset in authority if rrset.covers == rdtype.NSEC3}


def replies(zone: ZoneData, names: Sequence[dns.name.Name]) -> list[bytes]:
    catalog = Catalog()
    catalog.replace(Zone(validate_zone(zone)))
    matcher, found = Matcher(catalog), []
    for name in names:
        for kind in ("A", "DS", "TXT"):
            query = dns.message.make_query(name, kind, want_dnssec=True, id=1)
            reply = matcher.answer(query.to_wire(), "192.0.2.1", Transport.TCP)
            assert isinstance(reply, bytes)
            found.append(reply)
    return found


@pytest.mark.parametrize("parameters", [b"\x01\x00\x00\x05\x02\xaa\xbb", b"\x01\x01\x00\x05\x00", None])
@pytest.mark.parametrize("kind", ["nsec3", "optout"])
@pytest.mark.slow
def test_incomplete_second_nsec3_chain_is_ignored(kind: str, parameters: bytes | None) -> None:
    """A zone has two chains while its NSEC3 parameters change (RFC 5155 sections 4.1.2 and 7.1)."""
    zone = read_zone_file(ZONES / f"{kind}.signed.test.zone", None)
    hashing = parameters or b"\x01\x00\x00\x05\x00"
    partial_chain = []
    for number, rrset in enumerate(each for each in zone.rrsets if each.rdtype == rdtype.NSEC3):
        label = rrset.owner[1:33].translate(bytes.maketrans(b"0123456789abcdef", b"fedcba9876543210"))
        owner = WireName(b"\x20" + label + rrset.owner[33:])
        data = hashing + rrset.rdatas[0][5 + rrset.rdatas[0][4] :]
        if number % 2:
            partial_chain.append(RRset(owner, rdtype.NSEC3, rrset.ttl_s, (data,)))
    rrsets = [
        RRset(each.owner, each.rdtype, each.ttl_s, (parameters, *each.rdatas))
        if each.rdtype == rdtype.NSEC3PARAM and parameters
        else each
        for each in zone.rrsets
    ]
    names = [dns.name.from_wire(each, 0)[0] for each in ZoneIndex.from_zone(zone).children]
    names += [dns.name.Name((label, *each.labels)) for each in names for label in (b"absent", b"q")]
    assert replies(ZoneData(zone.origin, (*partial_chain, *rrsets)), names) == replies(zone, names)


def test_apex_ds_is_omitted_from_negative_answers() -> None:
    """DS is only meaningful at a delegation (RFC 4035 section 2.4)."""
    zone = read_zone_file(ZONES / "nsec.signed.test.zone", None)
    ds = RRset(zone.origin, rdtype.DS, 60, (b"\0\x01\x0d\x02" + bytes(32),))
    name = dns.name.from_text("nope.nsec.signed.test.")
    assert replies(ZoneData(zone.origin, (*zone.rrsets, ds)), [name]) == replies(zone, [name])
