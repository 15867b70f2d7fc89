"""The individual records of a zone, and their storage format."""

from collections.abc import Iterable, Iterator
from struct import Struct, error
from typing import Final

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.protocol.record import Record, read_soa
from lib.zonemodel.rrset import RRset
from server.zone.index import RRsetsByType, ZoneIndex


def apex_soa(index: ZoneIndex) -> RRset:
    return index.rrsets_at(index.origin)[rdtype.SOA]


def zone_serial(index: ZoneIndex) -> int:
    return read_soa(apex_soa(index).rdatas[0]).serial


_FIXED: Final = Struct("!HIH")
"""Type, TTL and RDLENGTH. The class is always IN and is not stored."""


def iter_records(sets: RRsetsByType) -> Iterator[Record]:
    """Yield the records at one name. Each RRSIG gets the TTL of the RRset that it covers (RFC 4034 section 3)."""
    for rrset in sets.values():
        if rrset.rdtype != rdtype.RRSIG:
            for rdata in rrset.rdatas:
                yield Record(rrset.owner, rrset.rdtype, rrset.ttl_s, rdata)
            continue
        for rdata in rrset.rdatas:
            covered = sets.get(int.from_bytes(rdata[:2], "big"))
            yield Record(rrset.owner, rrset.rdtype, (covered or rrset).ttl_s, rdata)


def zone_records(index: ZoneIndex) -> Iterator[Record]:
    """Yield all records except the SOA: the apex first, then the other names in arbitrary order."""
    apex = index.origin
    yield from (record for record in iter_records(index.rrsets_at(apex)) if record.rdtype != rdtype.SOA)
    for owner, sets in index.sets.items():
        if owner != apex:
            yield from iter_records(sets)


def soa_record(index: ZoneIndex) -> Record:
    rrset = index.rrsets_at(index.origin)[rdtype.SOA]
    return Record(rrset.owner, rdtype.SOA, rrset.ttl_s, rrset.rdatas[0])


def encode_record(record: Record) -> bytes:
    """Serialize a record for storage."""
    owner, rrtype, ttl_s, rdata = record
    return owner + _FIXED.pack(rrtype, ttl_s, len(rdata)) + rdata


def encode_records(records: Iterable[Record]) -> bytes:
    return b"".join(map(encode_record, records))


def decode_records(octets: bytes) -> Iterator[Record]:
    """Deserialize the output of `encode_records`. Raises ValueError if it is truncated."""
    position, total_bytes = 0, len(octets)
    try:
        while position < total_bytes:
            end = position
            while length := octets[end]:
                end += length + 1
            owner = WireName(octets[position : end + 1])
            rrtype, ttl_s, size = _FIXED.unpack_from(octets, end + 1)
            data_offset = end + 1 + _FIXED.size
            position = data_offset + size
            if position > total_bytes:
                raise ValueError("truncated RDATA")
            yield Record(owner, rrtype, ttl_s, octets[data_offset:position])
    except (IndexError, error) as exc:
        raise ValueError("truncated record") from exc
