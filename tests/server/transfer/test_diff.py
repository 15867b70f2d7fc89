"""Tests for zone diffs and the in-memory journal."""

import itertools

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.zonemodel import rdtype
from lib.zonemodel.protocol.record import Record, ZoneDiff
from lib.zonemodel.rrset import RRset, ZoneData
from server.transfer.diff import (
    condense,
    decode_diff,
    diff_zones,
    encode_diff,
    update_fingerprint,
    zone_fingerprint,
)
from server.transfer.journal import Journal, JournalEntry
from server.transfer.record import soa_record, zone_records
from server.zone.index import ZoneIndex
from tests.server.zone_strategy import APEX, apply_edit, rrsets, soa, zones

edits = st.lists(rrsets(), min_size=1, max_size=6)


def versions_of(zone: ZoneData, found: list[RRset]) -> list[ZoneIndex]:
    """Return one zone version per valid edit, with serials counting from 1."""
    versions = [with_serial(zone, 1)]
    for edit in found:
        if (later := apply_edit(versions[-1], edit)) is not None:
            versions.append(with_serial(later, len(versions) + 1))
    return [ZoneIndex.from_zone(each) for each in versions]


def with_serial(zone: ZoneData, serial: int) -> ZoneData:
    return ZoneData(APEX, (soa(serial), *(each for each in zone.rrsets if each.rdtype != rdtype.SOA)))


def diffs_between(versions: list[ZoneIndex]) -> list[ZoneDiff]:
    return [diff_zones(old, new) for old, new in itertools.pairwise(versions)]


def content(index: ZoneIndex) -> set[Record]:
    return {soa_record(index), *zone_records(index)}


def apply_diffs(index: ZoneIndex, diffs: list[ZoneDiff]) -> set[Record]:
    """Return the records that a secondary has after applying the diffs."""
    records = content(index)
    for diff in diffs:
        removed = {diff.old_soa, *diff.removed}
        assert removed <= records
        records = (records - removed) | {diff.new_soa, *diff.added}
    return records


@given(zones, edits)
def test_applying_diffs_yields_latest_version(zone: ZoneData, found: list[RRset]) -> None:
    versions = versions_of(zone, found)
    diffs = diffs_between(versions)
    for start in range(len(diffs)):
        assert apply_diffs(versions[start], diffs[start:]) == content(versions[-1])
        joined = condense(diffs[start:])
        assert apply_diffs(versions[start], [joined]) == content(versions[-1])
        assert update_fingerprint(zone_fingerprint(versions[start]), joined) == zone_fingerprint(versions[-1])
        assert not set(joined.removed) & set(joined.added)


@given(zones, edits)
@pytest.mark.slow
def test_diff_encoding_round_trips(zone: ZoneData, found: list[RRset]) -> None:
    for diff in diffs_between(versions_of(zone, found)):
        assert decode_diff(encode_diff(diff)) == diff


@given(zones, edits)
@pytest.mark.slow
def test_diff_of_changed_owners_equals_full_diff(zone: ZoneData, found: list[RRset]) -> None:
    versions = versions_of(zone, found)
    for old, new in itertools.pairwise(versions):
        owners = {owner for owner in {*old.sets, *new.sets} if old.rrsets_at(owner) != new.rrsets_at(owner)}
        assert diff_zones(old, new, owners) == diff_zones(old, new)


def test_diff_of_identical_zones_is_empty() -> None:
    index = ZoneIndex.from_zone(with_serial(ZoneData(APEX, ()), 1))
    assert diff_zones(index, index).is_empty


def test_rrsig_ttl_follows_covered_rrset() -> None:
    signature = rdtype.A.to_bytes(2, "big") + bytes(16) + APEX + b"sig"

    def signed(ttl_s: int) -> ZoneIndex:
        sets = (RRset(APEX, rdtype.A, ttl_s, (bytes(4),)), RRset(APEX, rdtype.RRSIG, 60, (signature,)))
        return ZoneIndex.from_zone(ZoneData(APEX, (soa(ttl_s), *sets)))

    old, new = signed(300), signed(600)
    assert Record(APEX, rdtype.RRSIG, 300, signature) in list(zone_records(old))
    difference = diff_zones(old, new)
    assert [record.ttl_s for record in difference.removed] == [300, 300]
    assert [record.ttl_s for record in difference.added] == [600, 600]


def entry(since: int, until: int, octets: int = 10) -> JournalEntry:
    return JournalEntry(since, until, bytes(octets), until)


def test_journal_returns_entries_since_serial() -> None:
    journal = Journal([entry(1, 2), entry(2, 5), entry(5, 6)])
    assert [each.to_serial for each in journal.entries_since(2) or ()] == [5, 6]
    assert [each.to_serial for each in journal.entries_since(1) or ()] == [2, 5, 6]
    assert journal.entries_since(3) is None
    assert journal.entries_since(6) is None
    assert journal.last_serial == 6


def test_journal_drops_oldest_entries_at_size_limit() -> None:
    journal = Journal((), limit_bytes=100)
    for serial in range(1, 30):
        journal.append(entry(serial, serial + 1, 25))
    assert [each.from_serial for each in journal] == [26, 27, 28, 29]
    journal.append(entry(30, 31, 101))
    assert len(journal) == 0
    assert journal.last_serial is None


def test_serial_gap_clears_journal() -> None:
    journal = Journal([entry(1, 2), entry(3, 4)])
    assert [each.from_serial for each in journal] == [3]
