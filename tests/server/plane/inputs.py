"""Queries and signed zones for the differential tests of the native matcher."""

from collections.abc import Callable

import dns.dnssec
import dns.name

from lib.zonemodel.name import WireName
from lib.zonemodel.rdtype import NSEC3, NSEC3PARAM, RRSIG
from lib.zonemodel.rrset import RRset, ZoneData
from server.zone.index import ZoneIndex

OPTS = (
    b"",
    b"\0\0\x29\x04\xd0\0\0\0\0\0\0",
    b"\0\0\x29\x02\x00\0\0\x80\0\0\0",
    b"\0\0\x29\x00\x00\0\0\0\0\0\0",
    b"\0\0\x29\xff\xff\0\0\x80\0\0\0",
    b"\0\0\x29\x04\xd0\0\0\0\0\0\x0c\0\x0a\0\x08cookie!!",
)
DO_OPTS = (OPTS[2], OPTS[4])


def make_query(name: bytes, qtype: int, opt: bytes = b"", flags: bytes = b"\x01\x00") -> bytes:
    counts = b"\0\1\0\0\0\0\0" + bytes((1 if opt else 0,))
    return b"\xab\xcd" + flags + counts + name + qtype.to_bytes(2, "big") + b"\0\1" + opt


def with_dnssec(zone: ZoneData, denial: int, keep: Callable[[], bool] = lambda: True) -> ZoneData:
    """Add placeholder signatures, and NSEC or NSEC3 records for the names that `keep` selects."""
    parameters, rrsets = b"\1\0\0\2\1\xab", list(zone.rrsets)
    for name in sorted(ZoneIndex.from_zone(zone).children):
        label = dns.dnssec.nsec3_hash(dns.name.from_wire(name, 0)[0], b"\xab", 2, 1).lower().encode()
        owner = WireName(b"\x20" + label + zone.origin) if denial == NSEC3 else name
        rrsets += [RRset(owner, denial, 30, (parameters,))] if keep() else []
    rrsets += [RRset(zone.origin, NSEC3PARAM, 0, (parameters,))] if denial == NSEC3 else []
    for owner, sets in ZoneIndex.from_zone(ZoneData(zone.origin, tuple(rrsets))).sets.items():
        rrsets.append(RRset(owner, RRSIG, 5, tuple(type_.to_bytes(2, "big") + bytes(60) for type_ in sets)))
    return ZoneData(zone.origin, tuple(rrsets))
