"""Query parsing for the slow path."""

from dataclasses import dataclass
from typing import Final

from lib.zonemodel import rdtype
from server.protocol.edns import OptionHandler
from server.protocol.wire import (
    HEADER_BYTES,
    NOTIFY,
    QUERY,
    Edns,
    MalformedQueryError,
    Question,
    Transport,
    opcode,
    read_meta_records,
    read_question,
)

_TRANSFER_TYPES: Final = frozenset({rdtype.AXFR, rdtype.IXFR})


@dataclass(slots=True)  # Not frozen, which would slow down every query.
class Query:
    """A parsed query, which may be malformed.

    `question` is None unless there is exactly one valid question. `padded` is true if the response must be
    padded. `tsig_offset` is the start of the TSIG record, if any.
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
    opcode: int = QUERY

    @property
    def request_options(self) -> bytes:
        """The query's raw EDNS options, or empty if the EDNS version is not 0."""
        return b"" if self.edns is None or self.edns.version else self.edns.options

    @property
    def dnssec_ok(self) -> bool:
        return self.edns is not None and self.edns.dnssec_ok

    @property
    def needs_delegate(self) -> bool:
        """Whether this is a transfer request, a NOTIFY or a TSIG-signed query."""
        if self.malformed or self.question is None:
            return False
        is_transfer_or_notify = self.opcode == NOTIFY or self.question.qtype in _TRANSFER_TYPES
        return is_transfer_or_notify or self.tsig_offset is not None


def parse_query(packet: bytes, client: str, transport: Transport, option_handler: OptionHandler) -> Query:
    """Parse a packet that has a complete header. Errors set `malformed` instead of raising."""
    question, edns, options, padded, tsig_offset = None, None, b"", False, None
    questions = packet[4] << 8 | packet[5]
    try:
        if questions == 1:
            question = read_question(packet)
        if questions <= 1:
            records = read_meta_records(packet, HEADER_BYTES if question is None else question.end)
            edns, tsig_offset = records.edns, records.tsig_offset
        if edns is not None and edns.version == 0 and edns.options:
            options, padded = option_handler.process(edns.options, client, transport)
    except MalformedQueryError, ValueError:
        return Query(packet, client, transport, question, edns, malformed=True, opcode=opcode(packet))
    return Query(packet, client, transport, question, edns, options, padded, tsig_offset, False, opcode(packet))
