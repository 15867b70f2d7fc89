"""Encoding of outgoing transfer messages (RFC 5936 section 2.2).

Name compression is case-sensitive, so that names keep their case (RFC 5936 section 3.4).
"""

from collections.abc import Iterable, Iterator
from itertools import chain
from struct import Struct
from typing import Final

from lib.zonemodel.protocol.record import Record
from server.transfer.record import soa_record, zone_records
from server.zone.encode import COMPRESSIBLE_LAYOUTS
from server.zone.index import ZoneIndex

HEADER_BYTES: Final = 12
TARGET_BYTES: Final = 16 * 1024
"""Target message size. Compression pointers cannot address more (RFC 1035 section 4.1.4)."""

_FIXED: Final = Struct("!HHIH")
_MAX_POINTER_OFFSET: Final = 0x3FFF
_POINTER: Final = 0xC000
_CLASS_IN: Final = 1


class MessageBuilder:
    """A builder for one message. Only the first message of a transfer has a question."""

    def __init__(self, question: bytes = b"") -> None:
        self.count = 0
        self._body = bytearray(HEADER_BYTES) + question
        self._offsets: dict[bytes, bytes] = {}
        if question:
            self._register_suffixes(question[:-4])
        self._empty_bytes = len(self._body)
        self._owner = b""
        self._owner_pointer = b""

    def __len__(self) -> int:
        return len(self._body)

    def fits(self, record: Record) -> bool:
        """Return whether the record fits within the target size. The first record always fits."""
        body_bytes = len(self._body)
        return (
            body_bytes == self._empty_bytes or body_bytes + len(record.owner) + len(record.rdata) + 10 <= TARGET_BYTES
        )

    def add(self, record: Record) -> None:
        owner, rdtype, ttl_s, rdata = record
        body = self._body
        self.count += 1
        if owner == self._owner and self._owner_pointer:
            body += self._owner_pointer
        else:
            self._write_name(owner)
            self._owner, self._owner_pointer = owner, self._offsets.get(owner, b"")
        layout = COMPRESSIBLE_LAYOUTS.get(rdtype)
        if layout is None:
            body += _FIXED.pack(rdtype, _CLASS_IN, ttl_s, len(rdata)) + rdata
            return
        body += _FIXED.pack(rdtype, _CLASS_IN, ttl_s, 0)
        data_offset = len(body)
        prefix_bytes, names = layout
        body += rdata[:prefix_bytes]
        position = prefix_bytes
        for _ in range(names):
            end = position
            while length := rdata[end]:
                end += length + 1
            self._write_name(rdata[position : end + 1])
            position = end + 1
        body += rdata[position:]
        body[data_offset - 2 : data_offset] = (len(body) - data_offset).to_bytes(2, "big")

    def build(self, header: bytes, opt: bytes = b"") -> bytes:
        """Finish the message. `header` is the ID and flags; `opt` is an OPT record or empty."""
        questions = self._empty_bytes > HEADER_BYTES
        counts = (int(questions), self.count, 0, int(bool(opt)))
        self._body[:HEADER_BYTES] = header + b"".join(number.to_bytes(2, "big") for number in counts)
        return bytes(self._body) + opt

    def _write_name(self, name: bytes) -> None:
        offsets, body = self._offsets, self._body
        while len(name) > 1:
            pointer = offsets.get(name)
            if pointer is not None:
                body += pointer
                return
            offset = len(body)
            if offset <= _MAX_POINTER_OFFSET:
                offsets[name] = (_POINTER + offset).to_bytes(2, "big")
            label = name[0] + 1
            body += name[:label]
            name = name[label:]
        body.append(0)

    def _register_suffixes(self, name: bytes) -> None:
        position = HEADER_BYTES
        while len(name) > 1:
            self._offsets[name] = (_POINTER + position).to_bytes(2, "big")
            position += name[0] + 1
            name = name[name[0] + 1 :]


def pack(records: Iterable[Record], header: bytes, question: bytes, opt: bytes = b"") -> Iterator[bytes]:
    """Split records into messages. Only the first message includes the question and OPT record."""
    builder = MessageBuilder(question)
    for record in records:
        if not builder.fits(record):
            yield builder.build(header, opt)
            opt = b""
            builder = MessageBuilder()
        builder.add(record)
    yield builder.build(header, opt)


class TransferEncoder:
    """The Python encoder for transfer messages. See `pack` for the arguments."""

    def encode_records(self, records: Iterable[Record], header: bytes, question: bytes, opt: bytes) -> Iterator[bytes]:
        return pack(records, header, question, opt)

    def encode_zone(self, index: ZoneIndex, header: bytes, question: bytes, opt: bytes) -> Iterator[bytes]:
        """Encode a full zone, starting and ending with its SOA (RFC 5936 section 2.2)."""
        soa = soa_record(index)
        return pack(chain((soa,), zone_records(index), (soa,)), header, question, opt)
