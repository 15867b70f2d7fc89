"""Decoding of untrusted data into dnspython objects, at a cost that is linear in the size of the names.

dnspython's own functions are unsuitable for data from the network, for three reasons:

- They decode a name again for each compression pointer to it.
- They encode a name in quadratic time, and do so whenever a record is compared or added to an RRset.
- They index a message by a hash of the owner names, and a sender can choose thousands of names with the same hash.
"""

from functools import cached_property
from typing import Any, Final, override

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.rdata
import dns.rrset
import dns.wire
from dns.rdataclass import RdataClass
from dns.rdatatype import RdataType

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName, wire_labels
from lib.zonemodel.protocol.rdata import RecordHeader, locate_records, read_name, read_rdata

OPAQUE_NAME_TYPES: Final = frozenset({rdtype.MB, rdtype.MG, rdtype.MR, rdtype.MINFO})
"""Types that consist of compressible names (RFC 3597 section 4), but that dnspython treats as opaque data."""


class UncompressedName(dns.name.Name):
    """An absolute name that is always encoded without compression, which takes linear time."""

    @cached_property
    def _wire(self) -> bytes:
        """The wire format, which dnspython asks for each time that it hashes or compares a record."""
        return b"".join([len(label).to_bytes() + label for label in self.labels])

    @override
    def to_wire(
        self, file: Any = None, compress: Any = None, origin: dns.name.Name | None = None, canonicalize: bool = False
    ) -> bytes | None:
        wire = self._wire.lower() if canonicalize else self._wire
        if file is None:
            return wire
        file.write(wire)
        return None


class Parser(dns.wire.Parser):
    """A dnspython parser that decodes names with `read_name`. Methods raise DNSException or ValueError."""

    def __init__(self, wire: bytes) -> None:
        super().__init__(wire)
        self.name_cache: dict[int, bytes] = {}
        self._names: dict[WireName, dns.name.Name] = {}

    @override
    def get_name(self, origin: dns.name.Name | None = None, decompress: bool = False) -> dns.name.Name:
        name, end = read_name(self.wire, self.current, self.name_cache)
        if not decompress and not self.wire.startswith(name, self.current):
            raise dns.name.DecompressionForbidden
        self.seek(end)
        return self.to_name(name)

    def to_name(self, name: WireName) -> dns.name.Name:
        if name not in self._names:
            self._names[name] = UncompressedName([*wire_labels(name), b""])
        return self._names[name]

    def get_rdata(self, rdclass: int, rrtype: int, position: int, size: int) -> dns.rdata.Rdata:
        """Decode the `size` octets of RDATA at `position`."""
        class_, kind = RdataClass.make(rdclass), RdataType.make(rrtype)
        if rrtype in OPAQUE_NAME_TYPES:
            return dns.rdata.GenericRdata(class_, kind, read_rdata(self.wire, position, size, rrtype, self.name_cache))
        self.seek(position)
        with self.restrict_to(size):
            return dns.rdata.from_wire_parser(class_, kind, self)


def parse_response(wire: bytes, *, raise_on_truncation: bool = False) -> dns.message.Message:
    """Parse the response to a query. Trailing data is ignored, and a TSIG record is skipped without verification.

    Raises:
        dns.message.Truncated: The TC flag and `raise_on_truncation` are set. The records were not read.
        dns.exception.DNSException: The response is malformed.
    """
    parser = Parser(wire)
    message_id, flags, questions, *counts = parser.get_struct("!6H")
    if questions > 1:
        raise dns.exception.FormError
    message = dns.message.QueryMessage(message_id)
    message.flags, message.wire = dns.flags.Flag(flags), wire
    message.index = None  # type: ignore[assignment]  # Without an index, `find_rrset` searches the section.
    try:
        if questions:
            name = parser.get_name()
            rrtype, rdclass = parser.get_struct("!HH")
            message.question.append(dns.rrset.RRset(name, RdataClass.make(rdclass), RdataType.make(rrtype)))
        if raise_on_truncation and flags & dns.flags.TC:
            raise dns.message.Truncated(message=message)  # type: ignore[no-untyped-call]
        position = parser.current
        for section, count in zip(message.sections[1:], counts, strict=True):
            headers, position = locate_records(wire, position, count, parser.name_cache)
            _fill_section(message, section, parser, headers)
    except ValueError as error:
        raise dns.exception.FormError from error
    return message


def _fill_section(
    message: dns.message.Message, section: list[dns.rrset.RRset], parser: Parser, headers: list[RecordHeader]
) -> None:
    rrsets: dict[tuple[bytes, int, int, int], dns.rrset.RRset] = {}
    for header in headers:
        if header.rdtype == rdtype.TSIG:
            continue
        rdata = parser.get_rdata(header.rdclass, header.rdtype, header.rdata_offset, header.rdata_bytes)
        if header.rdtype == rdtype.OPT:
            if section is not message.additional or message.opt or header.owner != b"\0":
                raise ValueError("duplicate or misplaced OPT record")
            message.opt = dns.rrset.from_rdata(dns.name.root, header.ttl_field, rdata)
            continue
        key = header.owner.lower(), header.rdclass, header.rdtype, rdata.covers()
        if key not in rrsets:
            rrsets[key] = dns.rrset.RRset(parser.to_name(header.owner), rdata.rdclass, rdata.rdtype, rdata.covers())
        rrsets[key].add(rdata, header.ttl_s)
    section.extend(rrsets.values())
