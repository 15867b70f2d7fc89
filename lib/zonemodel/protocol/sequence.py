"""The order of the records in an AXFR or IXFR response."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import Enum, auto

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.protocol.rdata import canonicalize_rdata
from lib.zonemodel.protocol.record import Record, ZoneDiff, is_newer, read_soa
from lib.zonemodel.records.model import name_text


class SequenceError(ValueError):
    """A sequence of records that is not a valid AXFR or IXFR response."""


@dataclass(frozen=True, slots=True)
class UpToDate:
    """The result when the primary has no newer version."""


@dataclass(frozen=True, slots=True)
class Axfr:
    """A full zone. The SOA is the first record and is not repeated."""

    records: list[Record]


@dataclass(frozen=True, slots=True)
class Ixfr:
    """Consecutive diffs from the requested serial to the primary's serial."""

    diffs: list[ZoneDiff]


type TransferResult = UpToDate | Axfr | Ixfr


class _ParserState(Enum):
    FIRST = auto()
    SECOND = auto()
    AXFR = auto()
    REMOVED = auto()
    ADDED = auto()
    COMPLETE = auto()


@dataclass(slots=True)
class _PendingDiff:
    old_soa: Record
    new_soa: Record | None = None
    removed: list[Record] = field(default_factory=list)
    added: list[Record] = field(default_factory=list)


class TransferParser:
    """An incremental parser of transfer responses (RFC 5936 section 2.2, RFC 1995 section 4).

    `current_serial` is the serial in the IXFR request, or None for AXFR.
    """

    def __init__(self, apex: WireName, current_serial: int | None) -> None:
        self._apex = apex
        self._current_serial = current_serial
        self._state = _ParserState.FIRST
        self._soa: Record
        self._records: list[Record] = []
        self._pending: _PendingDiff
        self._diffs: list[ZoneDiff] = []
        self.result: TransferResult | None = None
        """The parsed transfer, or None until it is complete."""

    def feed(self, records: Iterable[Record]) -> None:
        """Process the records of the next message. Raises SequenceError."""
        for record in records:
            if record.rdtype == rdtype.SOA:
                if record.owner != self._apex:
                    raise SequenceError(
                        f"the transfer contains the SOA record of another zone, {name_text(record.owner)}"
                    )
                self._feed_soa(record)
            elif self._records and self.result is None:  # The body of an AXFR.
                self._records.append(record)
            else:
                self._feed_data(record)

    def _feed_soa(self, record: Record) -> None:
        serial = read_soa(record.rdata).serial
        match self._state:
            case _ParserState.FIRST:
                self._begin(record, serial)
            case _ParserState.SECOND if self._current_serial is not None and serial == self._current_serial:
                self._pending, self._state = _PendingDiff(record), _ParserState.REMOVED
            case _ParserState.SECOND | _ParserState.AXFR:
                # Name compression can change case.
                if canonicalize_rdata(rdtype.SOA, record.rdata) != canonicalize_rdata(rdtype.SOA, self._soa.rdata):
                    raise SequenceError("the first and last SOA records of the transfer differ")
                self._finish(Axfr([self._soa, *self._records]))
            case _ParserState.REMOVED:
                self._pending.new_soa, self._state = record, _ParserState.ADDED
            case _ParserState.ADDED:
                self._close_diff(serial)
                if serial == read_soa(self._soa.rdata).serial:
                    self._finish(Ixfr(self._diffs))
                else:
                    self._pending, self._state = _PendingDiff(record), _ParserState.REMOVED
            case _ParserState.COMPLETE:
                raise SequenceError("the transfer continues after the final SOA record")

    def _begin(self, record: Record, serial: int) -> None:
        self._soa, self._state = record, _ParserState.SECOND
        if self._current_serial is not None and not is_newer(serial, self._current_serial):
            self._finish(UpToDate())

    def _feed_data(self, record: Record) -> None:
        match self._state:
            case _ParserState.FIRST:
                raise SequenceError("the transfer does not begin with an SOA record")
            case _ParserState.SECOND | _ParserState.AXFR:
                self._state = _ParserState.AXFR
                self._records.append(record)
            case _ParserState.REMOVED:
                self._pending.removed.append(record)
            case _ParserState.ADDED:
                self._pending.added.append(record)
            case _ParserState.COMPLETE:
                raise SequenceError("the transfer continues after the final SOA record")

    def _close_diff(self, serial: int) -> None:
        """Finish the pending diff. `serial`, from the next SOA, must equal the diff's new serial."""
        last, new_soa = self._pending, self._pending.new_soa
        assert new_soa is not None  # Set on the transition from REMOVED to ADDED.
        if read_soa(new_soa.rdata).serial != serial:
            raise SequenceError("an IXFR diff does not start at the serial where the previous one ended")
        self._diffs.append(ZoneDiff(last.old_soa, new_soa, tuple(last.removed), tuple(last.added)))

    def _finish(self, result: TransferResult) -> None:
        self.result, self._state = result, _ParserState.COMPLETE
