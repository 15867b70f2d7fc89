"""A packet that is more than a look-up, read once and handed on as one value.

Owns what was read. Never answers.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from server.protocol.edns import OptionHandler
from server.protocol.wire import (
    HEADER_BYTES,
    NOTIFY,
    Edns,
    MalformedQueryError,
    Question,
    Transport,
    opcode,
    read_meta_records,
    read_question,
    section_count,
)
from zonemodel import rdtype

_TRANSFER_TYPES: Final = frozenset({rdtype.AXFR, rdtype.IXFR})


@dataclass(frozen=True, slots=True)
class Query:
    """What could be read of a packet that is a query.

    `question` is None when there is not exactly one that can be read. `options` are those of the reply's OPT record, `padded` says
    that the reply is to be. `tsig_at` is where a TSIG record begins that signs the query.
    """

    packet: bytes
    client: str
    transport: Transport
    question: Question | None = None
    edns: Edns | None = None
    response_options: bytes = b""
    padded: bool = False
    tsig_offset: int | None = None
    malformed: bool = False

    @property
    def request_options(self) -> bytes:
        """The options of the query, which are whole unless it is malformed; those of another version of EDNS are not read."""
        return b"" if self.edns is None or self.edns.version else self.edns.options

    @property
    def needs_delegate(self) -> bool:
        """Say whether it asks for a transfer, tells about one, or is signed."""
        if self.malformed or self.question is None:
            return False
        is_transfer_or_notify = opcode(self.packet) == NOTIFY or self.question.qtype in _TRANSFER_TYPES
        return is_transfer_or_notify or self.tsig_offset is not None


def parse_query(packet: bytes, client: str, transport: Transport, option_handler: OptionHandler) -> Query:
    """Read a packet of at least a header; what is wrong with it is told by the value."""
    question, edns, options, padded, tsig_offset = None, None, b"", False, None
    questions = section_count(packet, 0)
    try:
        if questions == 1:
            question = read_question(packet)
        if questions <= 1:
            records = read_meta_records(packet, HEADER_BYTES if question is None else question.end)
            edns, tsig_offset = records.edns, records.tsig_offset
        if edns is not None and edns.version == 0:
            options, padded = option_handler.process(edns.options, client, transport)
    except (MalformedQueryError, ValueError):
        return Query(packet, client, transport, question, edns, malformed=True)
    return Query(packet, client, transport, question, edns, options, padded, tsig_offset)
