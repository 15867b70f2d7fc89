"""Decompression, validation and canonicalization of received names and RDATA.

See RFC 1035 section 4.1.4, RFC 3597 section 4 and RFC 4034 section 6.2. `read_name` is the only function that follows
compression pointers in data from the network.
"""

from collections.abc import Sequence
from struct import Struct
from typing import Final, NamedTuple

import dns.exception
import dns.rdata
import dns.rdataclass
import dns.rdatatype

from lib.zonemodel import rdtype
from lib.zonemodel.name import MAX_LABEL_OCTETS, MAX_NAME_OCTETS, WireName

_POINTER: Final = 0xC0
_MAX_STEPS: Final = 256
"""Enough for the longest name with a pointer before each label. A chain of bare pointers could have 8,000 steps."""
_RECORD_FIELDS: Final = Struct("!HHIH")


def read_name(packet: bytes, position: int, name_cache: dict[int, bytes] | None = None) -> tuple[WireName, int]:
    """Decompress the name at `position`, preserving case, and return it with its end offset. Raises ValueError.

    Pass the same `name_cache` for all names of a packet. No offset is then visited twice through pointers, so the
    total work is linear in the size of the packet.
    """
    start = position
    try:
        while 0 < (length := packet[position]) <= MAX_LABEL_OCTETS:
            position += length + 1
        if length:
            target = _read_pointer(packet, position, start)
            suffix = _read_suffix(packet, target, {} if name_cache is None else name_cache)
            name, end = packet[start:position] + suffix, position + 2
        else:
            name, end = packet[start : position + 1], position + 1
    except IndexError as error:
        raise ValueError("truncated name") from error
    if len(name) > MAX_NAME_OCTETS:
        raise ValueError(f"name is longer than {MAX_NAME_OCTETS} octets")
    return WireName(name), end


def _read_pointer(packet: bytes, position: int, start: int) -> int:
    """Return the target of a pointer, which must precede the labels that begin at `start`."""
    if packet[position] < _POINTER:
        raise ValueError("unknown label type")
    target = (packet[position] & 0x3F) << 8 | packet[position + 1]
    if target >= start:
        raise ValueError("compression pointer does not point backwards")
    return target


def _read_suffix(packet: bytes, start: int, name_cache: dict[int, bytes]) -> bytes:
    """Return the name that a pointer leads to, and cache the rest of that name at each offset on the way."""
    if start in name_cache:
        return name_cache[start]
    steps: list[tuple[int, bytes]] = []
    position = start
    while position not in name_cache and (length := packet[position]):
        if len(steps) == _MAX_STEPS:
            raise ValueError("name has too many labels or compression pointers")
        if length <= MAX_LABEL_OCTETS:
            steps.append((position, packet[position : position + length + 1]))
            position += length + 1
        else:
            steps.append((position, b""))
            position = start = _read_pointer(packet, position, start)
    name = name_cache.get(position, b"\0")
    for offset, label in reversed(steps):
        name = name_cache[offset] = label + name
    return name


class RecordHeader(NamedTuple):
    """A record that starts at `offset` in a packet, and whose RDATA is not decoded. `owner` keeps its case."""

    offset: int
    owner: WireName
    rdtype: int
    rdclass: int
    ttl_field: int
    rdata_offset: int
    rdata_bytes: int

    @property
    def ttl_s(self) -> int:
        """The TTL, which is 0 if the highest bit of the field is set (RFC 2181 section 8)."""
        return 0 if self.ttl_field >> 31 else self.ttl_field


def locate_records(
    packet: bytes, position: int, count: int, name_cache: dict[int, bytes]
) -> tuple[list[RecordHeader], int]:
    """Return the headers of `count` records from `position`, and their end offset. Raises ValueError."""
    headers: list[RecordHeader] = []
    for _ in range(count):
        if headers and headers[-1].rdtype == rdtype.TSIG:
            raise ValueError("TSIG is not the last record")
        owner, fields_offset = read_name(packet, position, name_cache)
        rdata_offset = fields_offset + _RECORD_FIELDS.size
        if rdata_offset > len(packet):
            raise ValueError("truncated message")
        rrtype, rdclass, ttl_field, size = _RECORD_FIELDS.unpack_from(packet, fields_offset)
        headers.append(RecordHeader(position, owner, rrtype, rdclass, ttl_field, rdata_offset, size))
        position = rdata_offset + size
        if position > len(packet):
            raise ValueError("truncated RDATA")
    return headers, position


_NAME: Final = -1
_STRING: Final = -2
_REST: Final = -3
"""Variable-length field kinds in an RDATA layout. A positive value is a fixed size in octets."""

_LAYOUTS: Final[dict[int, tuple[int, ...]]] = {
    rdtype.NS: (_NAME,),
    rdtype.MD: (_NAME,),
    rdtype.MF: (_NAME,),
    rdtype.CNAME: (_NAME,),
    rdtype.SOA: (_NAME, _NAME, 20),
    rdtype.MB: (_NAME,),
    rdtype.MG: (_NAME,),
    rdtype.MR: (_NAME,),
    rdtype.PTR: (_NAME,),
    rdtype.MINFO: (_NAME, _NAME),
    rdtype.MX: (2, _NAME),
    rdtype.RP: (_NAME, _NAME),
    rdtype.AFSDB: (2, _NAME),
    rdtype.RT: (2, _NAME),
    rdtype.SIG: (18, _NAME, _REST),
    rdtype.PX: (2, _NAME, _NAME),
    rdtype.NXT: (_NAME, _REST),
    rdtype.SRV: (6, _NAME),
    rdtype.NAPTR: (4, _STRING, _STRING, _STRING, _NAME),
    rdtype.KX: (2, _NAME),
    rdtype.DNAME: (_NAME,),
    rdtype.RRSIG: (18, _NAME, _REST),
}

_TEXT_TYPES: Final = frozenset(map(dns.rdatatype.from_text, ("TXT", "SPF", "AVC", "NINFO", "RESINFO", "WALLET")))
_SERVICE_BINDINGS: Final = frozenset({rdtype.SVCB, rdtype.HTTPS})
_LENIENT_TYPES: Final = frozenset({rdtype.URI, rdtype.AMTRELAY})
"""URI, whose target is arbitrary, and AMTRELAY, which may gain relay types (RFC 8777 section 4.2.3)."""

_FIXED_SIZES: Final = {rdtype.A: 4, rdtype.AAAA: 16}
_IN: Final = dns.rdataclass.IN


def read_rdata(packet: bytes, position: int, size: int, rrtype: int, name_cache: dict[int, bytes]) -> bytes:
    """Read and decompress RDATA. Raises ValueError if it is malformed for `rrtype`."""
    end = position + size
    layout = _LAYOUTS.get(rrtype)
    if layout is None:
        rdata = packet[position:end]
        _validate_rdata(rrtype, rdata)
        return rdata
    parts: list[bytes] = []
    for field in layout:
        if field == _NAME:
            name, after = read_name(packet, position, name_cache)
            parts.append(name)
        else:
            after = _field_end(packet, position, end, field)
            parts.append(packet[position:after])
        position = after
        if position > end:
            raise ValueError(f"truncated RDATA of type {rrtype}")
    if position != end:
        raise ValueError(f"trailing data after RDATA of type {rrtype}")
    return b"".join(parts)


def canonicalize_rdata(rrtype: int, rdata: bytes) -> bytes:
    """Lowercase the names in valid, uncompressed RDATA so that it can be compared."""
    layout = _LAYOUTS.get(rrtype)
    if layout is None:
        return rdata
    return b"".join(_lowercase_names(rdata, layout))


def _lowercase_names(rdata: bytes, layout: Sequence[int]) -> list[bytes]:
    parts: list[bytes] = []
    position = 0
    for field in layout:
        if field == _NAME:
            name, position = read_name(rdata, position)
            parts.append(name.lower())
        else:
            end = _field_end(rdata, position, len(rdata), field)
            parts.append(rdata[position:end])
            position = end
    return parts


def _field_end(octets: bytes, position: int, end: int, field: int) -> int:
    if field == _REST:
        return end
    if field == _STRING:
        return position + 1 + (octets[position] if position < end else 0)
    return position + field


def _validate_rdata(rrtype: int, rdata: bytes) -> None:
    """Validate only the structure of RDATA. Unknown field values are left to clients (RFC 3597)."""
    if rrtype in _FIXED_SIZES:
        if len(rdata) != _FIXED_SIZES[rrtype]:
            raise ValueError(f"RDATA of type {rrtype} must be {_FIXED_SIZES[rrtype]} octets, got {len(rdata)}")
    elif rrtype in _TEXT_TYPES:
        if not is_string_list(rdata):
            raise ValueError(f"RDATA of type {rrtype} must consist of one or more strings")
    elif rrtype == dns.rdatatype.HIP:
        _validate_hip(rdata)
    else:
        _validate_with_dnspython(rrtype, rdata)


def is_string_list(rdata: bytes) -> bool:
    """Return whether RDATA consists of one or more character strings, as that of TXT does."""
    end = 0
    while end < len(rdata):
        end += 1 + rdata[end]
    return 0 < end == len(rdata)


def _validate_hip(rdata: bytes) -> None:
    """Validate the only type with a list of names (RFC 8005 section 5). One record can have 65,000 of them."""
    position = 4 + int.from_bytes(rdata[:1]) + int.from_bytes(rdata[2:4])
    if position > len(rdata):
        raise ValueError("truncated RDATA of type HIP")
    while position < len(rdata):
        name, _ = read_name(rdata, position)
        if not rdata.startswith(name, position):
            raise ValueError("compressed name in RDATA of type HIP")
        position += len(name)


def _validate_with_dnspython(rrtype: int, rdata: bytes) -> None:
    if rrtype in _SERVICE_BINDINGS and rdata[:2] == b"\0\0":
        # Priority 0 may have parameters, which clients ignore (RFC 9460 section 2.4.2) but dnspython rejects.
        rdata = b"\0\1" + rdata[2:]
    try:
        dns.rdata.from_wire(_IN, dns.rdatatype.RdataType.make(rrtype), rdata, 0, len(rdata))
    except (dns.exception.DNSException, ValueError) as error:
        if isinstance(error.__cause__, ValueError) or rrtype in _LENIENT_TYPES:
            return
        reason = str(error) or type(error).__name__
        raise ValueError(f"malformed RDATA of type {rrtype}: {reason}") from error
