"""Zone diffs, as used by IXFR (RFC 1995 section 4) and the journal, and zone fingerprints.

A fingerprint is a sum of record hashes, so it is independent of order and can be updated from a diff. It detects
mismatched files but does not resist deliberate collisions.
"""

from collections.abc import Iterable, Sequence
from hashlib import blake2b
from struct import Struct, error
from typing import Final

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.protocol.record import Record, ZoneDiff
from server.transfer.record import decode_records, encode_record, encode_records, iter_records, soa_record, zone_records
from server.zone.index import ZoneIndex

_LENGTHS: Final = Struct("!III")


def diff_zones(before: ZoneIndex, after: ZoneIndex, owners: Iterable[WireName] | None = None) -> ZoneDiff:
    """Compare two versions of a zone, only at `owners` if given."""
    removed: list[Record] = []
    added: list[Record] = []
    for owner in sorted(_changed_owners(before, after) if owners is None else owners):
        old, new = (
            dict.fromkeys(iter_records(before.rrsets_at(owner))),
            dict.fromkeys(iter_records(after.rrsets_at(owner))),
        )
        removed += (record for record in old if record not in new and record.rdtype != rdtype.SOA)
        added += (record for record in new if record not in old and record.rdtype != rdtype.SOA)
    return ZoneDiff(soa_record(before), soa_record(after), tuple(removed), tuple(added))


def _changed_owners(before: ZoneIndex, after: ZoneIndex) -> set[WireName]:
    old, new = before.sets, after.sets
    owners = {owner for owner, sets in new.items() if (previous := old.get(owner)) is not sets and previous != sets}
    owners.update(owner for owner in old if owner not in new)
    return owners


def condense(diffs: Sequence[ZoneDiff]) -> ZoneDiff:
    """Merge consecutive diffs into one (RFC 1995 section 5)."""
    removed: dict[Record, None] = {}
    added: dict[Record, None] = {}
    for diff in diffs:
        _cancel_out(diff.removed, added, removed)
        _cancel_out(diff.added, removed, added)
    return ZoneDiff(diffs[0].old_soa, diffs[-1].new_soa, tuple(removed), tuple(added))


def _cancel_out(records: Iterable[Record], opposite: dict[Record, None], same: dict[Record, None]) -> None:
    for record in records:
        if record in opposite:
            del opposite[record]
        else:
            same[record] = None


def encode_diff(diff: ZoneDiff) -> bytes:
    """Serialize a diff for the journal."""
    parts = (encode_record(diff.old_soa), encode_record(diff.new_soa), encode_records(diff.removed))
    return b"".join((_LENGTHS.pack(*map(len, parts)), *parts, encode_records(diff.added)))


def decode_diff(octets: bytes) -> ZoneDiff:
    """Deserialize the output of `encode_diff`. Raises ValueError if it is malformed."""
    try:
        lengths = _LENGTHS.unpack_from(octets)
    except error as exc:
        raise ValueError("truncated diff") from exc
    parts, position = [], _LENGTHS.size
    for length in lengths:
        parts.append(tuple(decode_records(octets[position : position + length])))
        position += length
    (old_soa,), (new_soa,), removed = parts
    return ZoneDiff(old_soa, new_soa, removed, tuple(decode_records(octets[position:])))


FINGERPRINT_BYTES: Final = 16
_MODULUS: Final = 1 << 8 * FINGERPRINT_BYTES


def zone_fingerprint(index: ZoneIndex) -> int:
    """Compute the fingerprint of a full zone. This takes about 1.5 microseconds per record."""
    return (_sum_hashes(zone_records(index)) + _sum_hashes((soa_record(index),))) % _MODULUS


def update_fingerprint(fingerprint: int, diff: ZoneDiff) -> int:
    """Return a zone's fingerprint after applying `diff`."""
    removed = _sum_hashes((diff.old_soa, *diff.removed))
    return (fingerprint - removed + _sum_hashes((diff.new_soa, *diff.added))) % _MODULUS


def _sum_hashes(records: Iterable[Record]) -> int:
    return sum(
        int.from_bytes(blake2b(encode_record(record), digest_size=FINGERPRINT_BYTES).digest(), "big")
        for record in records
    )
