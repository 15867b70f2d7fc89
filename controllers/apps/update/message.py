"""Request parsing, TSIG verification (RFC 8945) and responses.

`dns.message.from_wire` is unsuitable here: it decodes every record before it checks the signature, and it discards
the TTLs that RFC 2136 requires a server to check.
"""

import struct
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, Final

import dns.edns
import dns.exception
import dns.flags
import dns.name
import dns.opcode
import dns.rdata
import dns.renderer
import dns.rrset
import dns.tsig
from dns.rcode import Rcode
from dns.rdataclass import RdataClass
from dns.rdatatype import RdataType, is_metatype

from lib.base import system
from lib.zonemodel.name import APEX, label_text
from lib.zonemodel.protocol.parser import Parser
from lib.zonemodel.protocol.rdata import RecordHeader, locate_records, read_rdata
from lib.zonemodel.records.model import labels_text

MAX_FUDGE_S: Final = 300
"""The largest accepted clock difference, which bounds how long a signature must be remembered."""
MAX_MESSAGE_BYTES: Final = 65535
UDP_PAYLOAD_BYTES: Final = 1232
PARSE_ERRORS: Final = (dns.exception.DNSException, ValueError, IndexError, struct.error)
_QUESTION_OFFSET: Final = 12
_TRANSFER_CHUNK_BYTES: Final = 16384
_RECORD_HEADER: Final = struct.Struct("!HHIH")


class RejectedError(Exception):
    """A request that fails with `rcode`. The message is sent to the client."""

    def __init__(self, message: str, rcode: Rcode = Rcode.REFUSED, tsig_error: int = 0) -> None:
        super().__init__(message)
        self.rcode = rcode
        self.tsig_error = tsig_error


class RateLimitedError(RejectedError):
    """A request above its key's rate, which can succeed if it is sent again later."""


@dataclass(frozen=True, slots=True)
class Record:
    """A prerequisite or update. `name` is relative to the zone, or None if outside it. `rdata` is uncompressed."""

    name: str | None
    rdtype: int
    rdclass: int
    ttl: int
    rdata: bytes
    canonical: bytes = field(default=b"", compare=False)
    """The canonical form of `rdata`, if the parser has computed it already."""
    text: str = field(default="", compare=False)
    """The record as a client of the PowerDNS API wrote it, unless that is its usual spelling."""


def relative_name(name: dns.name.Name, origin: dns.name.Name) -> str | None:
    """Return a name as `spec.name` spells it, or None if it is outside the zone."""
    if name == origin:
        return "@"
    return labels_text(name.relativize(origin).labels) if name.is_subdomain(origin) else None


class _RelativeNames:
    """`relative_name` for the lowercase wire-format owners of one message.

    Thousands of owners can point to the same 120 labels, so each suffix is formatted only once.
    """

    def __init__(self, origin: dns.name.Name) -> None:
        self._texts: dict[bytes, str | None] = {b"\0": None, origin.to_digestable(): APEX}

    def format(self, name: bytes) -> str | None:
        if name in self._texts:
            return self._texts[name]
        label_end = 1 + name[0]
        text = self.format(name[label_end:])
        if text is not None:
            label = label_text(name[1:label_end])
            text = label if text == APEX else f"{label}.{text}"
        self._texts[name] = text
        return text


def _add_rrset(renderer: Any, section: int, rrset: dns.rrset.RRset) -> None:
    """Add records without compressing their data, because a pointer would change its case (RFC 4343 section 4.1)."""
    opaque = [dns.rdata.GenericRdata(each.rdclass, each.rdtype, each.to_wire()) for each in rrset]
    renderer.add_rrset(section, dns.rrset.from_rdata_list(rrset.name, rrset.ttl, opaque))


class Request:
    """A message whose records are located but not decoded. The constructor raises one of PARSE_ERRORS."""

    def __init__(self, wire: bytes, *, udp: bool = False) -> None:
        self._wire = wire
        parser = Parser(wire)
        self._id, self._flags, questions, *self._counts = parser.get_struct("!6H")
        self.opcode = dns.opcode.from_flags(self._flags)
        self.name = parser.get_name()
        self.rdtype, self.rdclass = parser.get_struct("!HH")
        self.udp = udp
        self.edns_version = -1
        self.key_name = dns.name.root
        self.tsig: Any = None
        self._key: dns.tsig.Key | None = None
        self._mac_context: Any = None
        self._udp_bytes = 512
        self._records_offset, self._tsig_offset = parser.current, 0
        # The headers are not kept: with expanded names, a request that awaits authentication could occupy megabytes.
        headers, end = locate_records(wire, parser.current, sum(self._counts), parser.name_cache)
        if questions != 1 or end != len(wire):
            raise ValueError("the section counts do not match the message")
        for header in headers[sum(self._counts[:2]) :]:
            if header.rdtype == RdataType.OPT:
                self.edns_version = header.ttl_field >> 16 & 0xFF
                self._udp_bytes = min(max(header.rdclass, 512), UDP_PAYLOAD_BYTES)
            elif (header.rdtype, header.rdclass) == (RdataType.TSIG, RdataClass.ANY):
                self.key_name, self._tsig_offset = parser.to_name(header.owner), header.offset
                self.tsig = parser.get_rdata(header.rdclass, header.rdtype, header.rdata_offset, header.rdata_bytes)

    def verify(self, secret: bytes, algorithm: str) -> None:
        """Check the signature, and sign the responses if it is authentic. Raises RejectedError."""
        tsig, key, self._key = self.tsig, dns.tsig.Key(self.key_name, secret, algorithm), None
        if not secret or tsig.algorithm != key.algorithm:
            raise RejectedError("Unknown key or algorithm.", Rcode.NOTAUTH, Rcode.BADKEY)
        try:
            dns.tsig.validate(self._wire, key, self.key_name, tsig, tsig.time_signed, b"", self._tsig_offset)
        except dns.exception.DNSException:
            raise RejectedError("The signature is invalid.", Rcode.NOTAUTH, Rcode.BADSIG) from None
        self._key = key
        if abs(system.time() - tsig.time_signed) > min(tsig.fudge, MAX_FUDGE_S):
            raise RejectedError("The signature has expired. Check the client's clock.", Rcode.NOTAUTH, Rcode.BADTIME)

    def read_sections(self) -> tuple[list[Record], list[Record]]:
        """Decode the prerequisite and update sections. Raises RejectedError."""
        name_cache: dict[int, bytes] = {}
        owners = _RelativeNames(self.name)
        try:
            headers, _ = locate_records(self._wire, self._records_offset, sum(self._counts[:2]), name_cache)
            records = [self._read_record(header, owners, name_cache) for header in headers]
        except PARSE_ERRORS:
            raise RejectedError("A record is malformed.", Rcode.FORMERR) from None
        return records[: self._counts[0]], records[self._counts[0] :]

    def _read_record(self, header: RecordHeader, owners: _RelativeNames, name_cache: dict[int, bytes]) -> Record:
        rdata = b""
        if header.rdata_bytes:
            if is_metatype(RdataType.make(header.rdtype)):
                raise ValueError("a meta type has no record data")
            rdata = read_rdata(self._wire, header.rdata_offset, header.rdata_bytes, header.rdtype, name_cache)
        return Record(owners.format(header.owner.lower()), header.rdtype, header.rdclass, header.ttl_field, rdata)

    def reject(self, error: RejectedError) -> bytes:
        return self._finish(self._start(error.rcode & 0xF), error)

    def reply(
        self,
        answer: Iterable[dns.rrset.RRset] = (),
        authority: Iterable[dns.rrset.RRset] = (),
        *,
        referral: bool = False,
    ) -> bytes:
        """Build a response, which is truncated if it exceeds the transport's limit."""
        flags = dns.flags.AA if self.opcode == dns.opcode.QUERY and not referral else 0
        renderer = self._start(flags)
        renderer.max_size = self._udp_bytes if self.udp else MAX_MESSAGE_BYTES
        try:
            for section, rrsets in ((dns.renderer.ANSWER, answer), (dns.renderer.AUTHORITY, authority)):
                for rrset in rrsets:
                    _add_rrset(renderer, section, rrset)
            return self._finish(renderer)
        except dns.exception.TooBig:
            self._mac_context = None
            return self._finish(self._start(flags | dns.flags.TC))

    def transfer(self, rrsets: Iterable[dns.rrset.RRset]) -> Iterator[bytes]:
        """Yield the messages of a zone transfer."""
        renderer = self._start(dns.flags.AA)
        for rrset in rrsets:
            for rdata in rrset:
                if renderer.output.tell() + len(rdata.to_wire()) > _TRANSFER_CHUNK_BYTES:
                    yield self._finish(renderer)
                    renderer = self._start(dns.flags.AA)
                _add_rrset(renderer, dns.renderer.ANSWER, dns.rrset.from_rdata(rrset.name, rrset.ttl, rdata))
        yield self._finish(renderer)

    def _start(self, flags: int) -> Any:
        renderer = dns.renderer.Renderer(self._id, dns.flags.QR | self._flags & 0x7900 | flags)  # Echo opcode and RD.
        renderer.add_question(self.name, self.rdtype, self.rdclass)
        # A received name does not enter the compression table by itself, but the owners of answers should point to it.
        if self.name != dns.name.root:
            renderer.compress[self.name] = _QUESTION_OFFSET
        return renderer

    def _finish(self, renderer: Any, error: RejectedError | None = None) -> bytes:
        if self.edns_version >= 0:
            options = [dns.edns.EDEOption(dns.edns.EDECode.OTHER, str(error)[:250])] if error and self._key else []
            renderer.add_edns(0, error.rcode >> 4 << 24 if error else 0, UDP_PAYLOAD_BYTES, options)
        renderer.write_header()
        message = bytes(renderer.get_wire())
        tsig_error = error.tsig_error if error else 0
        if self.tsig is None or not (self._key or tsig_error):
            return message
        return self._add_tsig(message, tsig_error, renderer.max_size)

    def _add_tsig(self, message: bytes, error: int, max_bytes: int) -> bytes:
        """Append a TSIG record, which has a MAC only if the request was authentic (RFC 8945 section 5.3)."""
        tsig, signed_at, other = self.tsig, int(system.time()), b""
        if error == Rcode.BADTIME:  # RFC 8945 section 5.2.3
            signed_at, other = tsig.time_signed, signed_at.to_bytes(6, "big")
        if error or tsig.error or tsig.other:  # Copying is slow, and otherwise signing sets every field that differs.
            tsig = tsig.replace(error=error, other=other)
        if self._key is None:
            tsig = tsig.replace(mac=b"")
        else:
            tsig, self._mac_context = dns.tsig.sign(
                message, self._key, tsig, signed_at, self.tsig.mac, self._mac_context, multi=True
            )
        rdata: bytes = tsig.to_wire()
        record = (self.key_name.to_wire() or b"") + _RECORD_HEADER.pack(RdataType.TSIG, RdataClass.ANY, 0, len(rdata))
        if len(message) + len(record) + len(rdata) > max_bytes:
            raise dns.exception.TooBig
        additional_count = int.from_bytes(message[10:12], "big") + 1
        return message[:10] + additional_count.to_bytes(2, "big") + message[12:] + record + rdata
