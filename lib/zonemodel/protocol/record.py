"""Individual resource records, diffs between zone versions, and SOA serial arithmetic (RFC 1982)."""

from dataclasses import dataclass
from struct import Struct
from typing import Final, NamedTuple

from lib.zonemodel.name import WireName

_SOA_FIELDS: Final = Struct("!5I")
_SERIAL_HALF_RANGE: Final = 2**31
_SERIAL_MODULUS: Final = 2**32


@dataclass(frozen=True, slots=True)
class Soa:
    """The numeric fields of an SOA record (RFC 1035 section 3.3.13)."""

    serial: int
    refresh_s: int
    retry_s: int
    expire_s: int
    minimum_s: int


def read_soa(rdata: bytes) -> Soa:
    """Parse the numeric fields of SOA RDATA. Raises ValueError if it is too short."""
    if len(rdata) < _SOA_FIELDS.size + 2:
        raise ValueError(f"SOA RDATA must be at least {_SOA_FIELDS.size + 2} octets, got {len(rdata)}")
    return Soa(*_SOA_FIELDS.unpack_from(rdata, len(rdata) - _SOA_FIELDS.size))


def is_newer(serial: int, than: int) -> bool:
    """Return whether `serial` is greater than `than` (RFC 1982 section 3.2). An undefined comparison is False."""
    return 0 < (serial - than) % _SERIAL_MODULUS < _SERIAL_HALF_RANGE


class Record(NamedTuple):
    """A class IN record with a lowercase owner name and uncompressed RDATA."""

    owner: WireName
    rdtype: int
    ttl_s: int
    rdata: bytes


@dataclass(frozen=True, slots=True)
class ZoneDiff:
    """The changes between two versions of a zone. `removed` and `added` exclude the SOA."""

    old_soa: Record
    new_soa: Record
    removed: tuple[Record, ...]
    added: tuple[Record, ...]

    @property
    def from_serial(self) -> int:
        return read_soa(self.old_soa.rdata).serial

    @property
    def to_serial(self) -> int:
        return read_soa(self.new_soa.rdata).serial

    @property
    def is_empty(self) -> bool:
        """Whether the versions are identical, including the SOA."""
        return self.old_soa == self.new_soa and not self.removed and not self.added

    def as_records(self) -> list[Record]:
        """Return the records in IXFR order."""
        return [self.old_soa, *self.removed, self.new_soa, *self.added]
