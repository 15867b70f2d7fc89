"""SOA serial numbers and timers, read from record data (RFC 1035 section 3.3.13, RFC 1982).

Owns serial arithmetic. Never changes a serial.

Single resource records, as transfers carry them and as files keep them.

Owns the order of a zone's records and their uncompressed octet form. Never compresses names.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from struct import Struct, error
from typing import Final, NamedTuple

from server.zone.index import RRsetsByType, ZoneIndex
from zonemodel import rdtype
from zonemodel.name import WireName
from zonemodel.rrset import RRset

_SOA_FIELDS: Final = Struct("!5I")
_SERIAL_HALF_RANGE: Final = 2**31
_SERIAL_MODULUS: Final = 2**32


@dataclass(frozen=True, slots=True)
class Soa:
    """The numbers of a SOA record; all but the serial are seconds."""

    serial: int
    refresh_s: int
    retry_s: int
    expire_s: int
    minimum_s: int


def read_soa(rdata: bytes) -> Soa:
    """Return the numbers behind the two names; raises ValueError for data that are too short to hold them."""
    if len(rdata) < _SOA_FIELDS.size + 2:
        raise ValueError(f"SOA record data take {len(rdata)} octets, at least {_SOA_FIELDS.size + 2} are needed")
    return Soa(*_SOA_FIELDS.unpack_from(rdata, len(rdata) - _SOA_FIELDS.size))


def apex_soa(index: ZoneIndex) -> RRset:
    """Return a zone's SOA set; every zone has one."""
    return index.rrsets_at(index.origin)[rdtype.SOA]


def zone_serial(index: ZoneIndex) -> int:
    return read_soa(apex_soa(index).rdatas[0]).serial


def is_newer(serial: int, than: int) -> bool:
    """Say whether `serial` follows `than` (RFC 1982 section 3.2); two that cannot be compared do not follow one another."""
    return 0 < (serial - than) % _SERIAL_MODULUS < _SERIAL_HALF_RANGE


_FIXED: Final = Struct("!HIH")
"""Type, TTL and length of the data: the class is always IN."""


class Record(NamedTuple):
    """One record of class IN; `owner` lowercase, `rdata` uncompressed."""

    owner: WireName
    rdtype: int
    ttl_s: int
    rdata: bytes


def iter_records(sets: RRsetsByType) -> Iterator[Record]:
    """Yield the records of one owner. A signature has the TTL of the set that it covers (RFC 4034 section 3)."""
    for rrset in sets.values():
        if rrset.rdtype != rdtype.RRSIG:
            for rdata in rrset.rdatas:
                yield Record(rrset.owner, rrset.rdtype, rrset.ttl_s, rdata)
            continue
        for rdata in rrset.rdatas:
            covered = sets.get(int.from_bytes(rdata[:2], "big"))
            yield Record(rrset.owner, rrset.rdtype, (covered or rrset).ttl_s, rdata)


def zone_records(index: ZoneIndex) -> Iterator[Record]:
    """Yield a whole zone but for its SOA: the apex first, then the other owners in no promised order."""
    apex = index.origin
    yield from (record for record in iter_records(index.rrsets_at(apex)) if record.rdtype != rdtype.SOA)
    for owner, sets in index.sets.items():
        if owner != apex:
            yield from iter_records(sets)


def soa_record(index: ZoneIndex) -> Record:
    rrset = index.rrsets_at(index.origin)[rdtype.SOA]
    return Record(rrset.owner, rdtype.SOA, rrset.ttl_s, rrset.rdatas[0])


def encode_record(record: Record) -> bytes:
    """Return the form that `decode_records` reads."""
    owner, rrtype, ttl_s, rdata = record
    return owner + _FIXED.pack(rrtype, ttl_s, len(rdata)) + rdata


def encode_records(records: Iterable[Record]) -> bytes:
    return b"".join(map(encode_record, records))


def decode_records(octets: bytes) -> Iterator[Record]:
    """Yield the records that `encode_records` wrote; raises ValueError where they are cut short."""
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
                raise ValueError("the data of a record are cut short")
            yield Record(owner, rrtype, ttl_s, octets[data_offset:position])
    except (IndexError, error) as exc:
        raise ValueError("a record is cut short") from exc
