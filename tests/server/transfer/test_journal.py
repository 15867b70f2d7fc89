"""Tests for on-disk journals, including recovery from corruption."""

import errno
import os
from collections.abc import Iterable
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from lib.base.ratelimit import Backoff
from lib.kube import workqueue
from lib.zonemodel import rdtype
from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import WireName, to_wire
from server.config import ServerConfig, ZoneFile
from server.storage import CacheError
from server.transfer.config import TransferConfig
from server.transfer.history import ZoneHistory
from server.transfer.journal import MAX_JOURNAL_BYTES, TransferStorage
from server.zone.index import ZoneIndex
from tests.effort import effort
from tests.server.async_server import ANY_PORT, run_server
from tests.server.transfer.harness import query, stream
from tests.server.transfer.journals import apply_versions, open_storage, serials, version
from tests.server.zone_strategy import APEX
from tools.polling import wait_until


def test_journal_is_restored_after_restart(tmp_path: Path) -> None:
    storage = open_storage(tmp_path)
    versions = [version(serial, *range(serial)) for serial in range(1, 6)]
    apply_versions(ZoneHistory.load(versions[0], storage), *versions[1:])
    reloaded = ZoneHistory.load(version(5, *range(5)), storage)
    assert serials(reloaded) == [1, 2, 3, 4]
    apply_versions(reloaded, version(6, 1))
    assert serials(ZoneHistory.load(version(6, 1), storage)) == [1, 2, 3, 4, 5]


def test_journal_is_trimmed_when_zone_is_older(tmp_path: Path) -> None:
    storage = open_storage(tmp_path)
    versions = [version(serial, *range(serial)) for serial in range(1, 6)]
    apply_versions(ZoneHistory.load(versions[0], storage), *versions[1:])
    reloaded = ZoneHistory.load(versions[2], storage)
    assert serials(reloaded) == [1, 2]
    apply_versions(reloaded, version(4, 9))
    assert serials(ZoneHistory.load(version(4, 9), storage)) == [1, 2, 3]


@pytest.mark.parametrize("index", [version(5, 1), version(7, *range(5)), version(4, *range(5))])
def test_journal_is_discarded_when_zone_does_not_match(index: ZoneIndex, tmp_path: Path) -> None:
    storage = open_storage(tmp_path)
    versions = [version(serial, *range(serial)) for serial in range(1, 6)]
    apply_versions(ZoneHistory.load(versions[0], storage), *versions[1:])
    reloaded = ZoneHistory.load(index, storage)
    assert serials(reloaded) == []
    reloaded.save()
    assert storage.read_journal(APEX) == []


def test_change_without_serial_increase_clears_journal(tmp_path: Path) -> None:
    storage = open_storage(tmp_path)
    history = ZoneHistory.load(version(1), storage)
    apply_versions(history, version(2, 1), version(2, 1, 2))
    assert serials(history) == []
    assert storage.read_journal(APEX) == []
    apply_versions(history, version(3, 1))
    assert serials(ZoneHistory.load(version(3, 1), storage)) == [2]
    apply_versions(history, version(1, 1))
    assert serials(history) == []


def test_journal_handles_serial_wraparound(tmp_path: Path) -> None:
    history = ZoneHistory.load(version(2**32 - 1), open_storage(tmp_path))
    apply_versions(history, version(5, 1))
    assert serials(history) == [2**32 - 1]


@settings(max_examples=effort(15, full=60))
@given(data=st.data())
def test_corrupt_journal_yields_only_valid_prefix(
    tmp_path_factory: pytest.TempPathFactory, data: st.DataObject
) -> None:
    folder = tmp_path_factory.mktemp("archive")
    storage = open_storage(folder)
    versions = [version(serial, *range(serial)) for serial in range(1, 6)]
    apply_versions(ZoneHistory.load(versions[0], storage), *versions[1:])
    (file,) = folder.glob("*.journal")
    octets = bytearray(file.read_bytes())
    offset = data.draw(st.integers(0, len(octets) - 1))
    if data.draw(st.booleans()):
        file.write_bytes(octets[:offset])
    else:
        octets[offset] ^= data.draw(st.integers(1, 255))
        file.write_bytes(octets)
    entries = storage.read_journal(APEX)
    assert [entry.from_serial for entry in entries] == list(range(1, len(entries) + 1))
    assert len(entries) < 4
    reloaded = ZoneHistory.load(versions[len(entries)], storage)
    apply_versions(reloaded, version(77, 7))
    assert serials(ZoneHistory.load(version(77, 7), storage)) == [*range(1, len(entries) + 2)]
    storage.close()


def test_journal_file_size_is_bounded(tmp_path: Path) -> None:
    storage = open_storage(tmp_path)
    history = ZoneHistory.load(version(1), storage)
    for serial in range(2, 400):
        apply_versions(history, version(serial, serial % 7, size=20_000))
    (file,) = tmp_path.glob("*.journal")
    assert file.stat().st_size < 2.2 * MAX_JOURNAL_BYTES
    assert sum(len(entry.octets) for entry in history.journal) <= MAX_JOURNAL_BYTES
    reloaded = ZoneHistory.load(history.index, storage)
    assert serials(reloaded) == serials(history)


def test_oversized_diff_clears_journal(tmp_path: Path) -> None:
    storage = open_storage(tmp_path)
    history = ZoneHistory.load(version(1), storage)
    apply_versions(history, version(2, 1), version(3, *range(200), size=10_000))
    assert serials(history) == []
    assert storage.read_journal(APEX) == []
    apply_versions(history, version(4, *range(199), size=10_000))
    assert serials(history) == [3]


def test_storage_directory_is_locked_by_one_server(tmp_path: Path) -> None:
    first = open_storage(tmp_path)
    with pytest.raises(CacheError, match="in use by another server"):
        open_storage(tmp_path)
    first.close()
    open_storage(tmp_path).close()


def test_failed_save_can_be_retried(tmp_path: Path) -> None:
    storage = open_storage(tmp_path)
    history = ZoneHistory.load(version(1), storage)
    apply_versions(history, version(2, 1))
    (file,) = tmp_path.glob("*.journal")
    os.rename(file, tmp_path / "away")
    file.mkdir()
    history.advance(history.prepare_update(version(3), None))
    with pytest.raises(OSError, match="directory"):
        history.save()
    was_saved = history.is_saved
    file.rmdir()
    history.save()
    assert (was_saved, history.is_saved) == (False, True)
    assert [entry.from_serial for entry in storage.read_journal(APEX)] == [1, 2]
    assert rdtype.SOA in history.index.rrsets_at(APEX)


async def test_shutdown_flush_continues_after_write_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    save, failing, tried = ZoneHistory.save, {b"one", b"two"}, set[bytes]()

    def failing_save(history: ZoneHistory) -> None:
        label = history.index.origin[1:4]
        if history.journal.last_serial == 2:
            tried.add(label)
            if label in failing:
                raise OSError(errno.ENOSPC, "No space left on device")
        save(history)

    monkeypatch.setattr(ZoneHistory, "save", failing_save)
    monkeypatch.setattr(workqueue, "_POOL_BACKOFF", Backoff(3600, 3600, 3600))
    files = {label: tmp_path / label for label in ("one", "two")}
    config = ServerConfig(
        (ANY_PORT,),
        zone_files=tuple(ZoneFile(path, f"{label}.test") for label, path in files.items()),
        cache_dir=tmp_path / "cache",
        transfer=TransferConfig(all_zones=Transfer(allow=("127.0.0.1",))),
    )
    write_zones(files.values(), 1)
    async with run_server(config) as server:
        for label in files:
            await stream(server, query("IXFR", f"{label}.test", serial=0))  # Waits for the journal to be created.
        write_zones(files.values(), 2)
        await server.reload()
        await wait_until(lambda: tried == failing, "both writes to fail")
        failing.remove(b"two")
    storage = open_storage(tmp_path / "cache" / "transfer")
    assert [len(storage.read_journal(to_wire(f"{label}.test"))) for label in files] == [0, 1]
    storage.close()


async def test_failed_journal_deletion_is_retried(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    real_delete, tried = TransferStorage.delete, list[WireName]()

    def failing_delete(storage: TransferStorage, apex: WireName) -> None:
        tried.append(apex)
        if len(tried) < 3:
            raise OSError(errno.EIO, "Input/output error")
        real_delete(storage, apex)

    monkeypatch.setattr(TransferStorage, "delete", failing_delete)
    monkeypatch.setattr(workqueue, "_POOL_BACKOFF", Backoff(0, 0, 0))
    file, apex = tmp_path / "zone", to_wire("one.test")
    write_zones([file], 1)
    transfer = TransferConfig(all_zones=Transfer(allow=("127.0.0.1",)))
    config = ServerConfig((ANY_PORT,), zone_files=(ZoneFile(file, "one.test"),), cache_dir=tmp_path, transfer=transfer)
    async with run_server(config) as server:
        await stream(server, query("IXFR", "one.test", serial=0))
        server.catalog.remove(apex)
        await wait_until(lambda: len(tried) == 3, "the third deletion attempt")


def write_zones(files: Iterable[Path], serial: int) -> None:
    for path in files:
        path.write_text(f"@ 300 SOA . . {serial} 0 0 0 0\n@ 300 NS ns.elsewhere.test.\n")
