"""The journal is used only for the version that it ends at."""

from pathlib import Path

import pytest

from lib.zonemodel.name import WireName
from lib.zonemodel.protocol.record import read_soa
from server.transfer.history import ZoneHistory
from server.transfer.journal import JournalEntry
from server.transfer.record import decode_records, encode_record, soa_record
from server.zone.catalog import Catalog
from server.zone.version import Zone
from tests.server.transfer.journals import apply_versions, derive, open_storage, serials, serve, track, version
from tests.server.zone_strategy import APEX


async def test_journal_is_not_used_for_a_version_that_it_has_not_reached() -> None:
    catalog, (first, second, third) = Catalog(), (Zone(version(each, each)) for each in (1, 2, 3))
    async with track(catalog, {APEX}) as manager:
        await serve(catalog, manager, first, second)
        catalog.replace(third)
        assert manager.entries_since(third.index, 1) is None
        await manager.wait_until_synced(APEX)
        assert [each.to_serial for each in manager.entries_since(third.index, 1) or ()] == [2, 3]
        assert manager.entries_since(second.index, 1) is None


async def test_delta_is_trusted_only_if_it_starts_at_the_served_version() -> None:
    catalog, served, skipped = Catalog(), Zone(version(1, 1)), Zone(version(2, 1, 2))
    derived = derive(skipped, 3, 1, 2, 3)
    async with track(catalog, {APEX}) as manager:
        await serve(catalog, manager, served, derived)
        (entry,) = manager.entries_since(derived.index, 1) or []
    assert [each.owner[1:5] for each in entry.to_diff().added] == [b"0002", b"0003"]


async def test_wait_covers_a_version_that_arrives_during_a_sync() -> None:
    catalog, latest = Catalog(), Zone(version(2, 2))

    def replace_once(apex: WireName) -> None:
        if catalog.zones[apex] is not latest:
            catalog.replace(latest)

    async with track(catalog, {APEX}, replace_once) as manager:
        await serve(catalog, manager, Zone(version(1, 1)))
        assert manager.entries_since(latest.index, 1)


async def test_only_a_new_serial_is_announced() -> None:
    catalog, notified = Catalog(), list[WireName]()
    async with track(catalog, {APEX}, notified.append) as manager:
        await serve(catalog, manager, Zone(version(1, 1)), Zone(version(2, 2)), same := Zone(version(2, 2)))
        assert notified == [APEX, APEX]
        assert manager.entries_since(same.index, 1)


async def test_journal_is_deleted_with_the_permission_to_transfer(tmp_path: Path) -> None:
    catalog, tracked, storage = Catalog(), {APEX}, open_storage(tmp_path)
    async with track(catalog, tracked, storage=storage) as manager:
        await serve(catalog, manager, Zone(version(1, 1)), Zone(version(2, 2)))
        tracked.clear()
        await serve(catalog, manager, last := Zone(version(3, 3)))
        assert manager.entries_since(last.index, 2) is None
    assert storage.read_journal(APEX) == []


async def test_files_of_a_zone_that_was_never_loaded_are_kept(tmp_path: Path) -> None:
    catalog, storage = Catalog(), open_storage(tmp_path)
    apply_versions(ZoneHistory.load(version(1, 1), storage), version(2, 2))
    async with track(catalog, {APEX}, storage=storage) as manager:
        catalog.replace(Zone(version(2, 2)))
        catalog.remove(APEX)
        await manager.wait_until_synced(APEX)
    assert len(storage.read_journal(APEX)) == 1


async def test_flush_journals_a_version_that_arrived_during_shutdown(tmp_path: Path) -> None:
    catalog, storage = Catalog(), open_storage(tmp_path)
    async with track(catalog, {APEX}, storage=storage) as manager:
        await serve(catalog, manager, Zone(version(1, 1)))
    catalog.replace(Zone(version(2, 2)))
    await manager.flush()
    assert [each.to_serial for each in storage.read_journal(APEX)] == [2]


def test_history_is_saved_only_when_the_disk_has_it(tmp_path: Path) -> None:
    storage = open_storage(tmp_path)
    history = ZoneHistory.load(version(1, 1), storage)
    history.save()
    assert ZoneHistory.load(version(1, 1), storage).is_saved
    apply_versions(history, version(2, 2))
    history.advance(history.prepare_update(version(2, 2), None))
    assert (history.is_saved, serials(history)) == (True, [1])


def test_last_entry_with_a_corrupt_length_is_dropped(tmp_path: Path) -> None:
    storage, payload = open_storage(tmp_path), b"x" * 0x77
    storage.append(APEX, JournalEntry(1, 2, payload))
    path = storage._path(APEX)
    path.write_bytes(path.read_bytes().replace(b"\0\0\0\x77", b"\0\0\0\x78", 1))
    assert storage.read_journal(APEX) == []


def test_truncated_records_are_rejected() -> None:
    soa = soa_record(version(1))
    with pytest.raises(ValueError, match="truncated RDATA"):
        list(decode_records(encode_record(soa)[:-1]))
    with pytest.raises(ValueError, match="at least 22 octets"):
        read_soa(soa.rdata[-21:])
