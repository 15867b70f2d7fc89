"""Tests for the master file backend."""

import asyncio
import stat
from collections.abc import Coroutine
from pathlib import Path
from typing import Any

import pytest

from lib.zonemodel.name import Fqdn
from lib.zonemodel.zonefile.codec import read_zone_file
from ownership.backends.zone_file import open_zone_file
from ownership.errors import ConflictError, RejectedError, UnavailableError
from ownership.legacy import migrate, parse_markers, restore
from ownership.naming import OwnerID
from ownership.publish import Publisher
from ownership.state import read_state
from tests.ownership import golden
from tests.ownership.master_files import TEXT, some

PROD = OwnerID("prod")


def run[T](work: Coroutine[Any, Any, T]) -> T:
    return asyncio.run(work)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    path = tmp_path / "zone"
    path.write_text(TEXT)
    path.chmod(0o640)
    return path


def test_snapshot_is_persisted_in_zone_file(path: Path) -> None:
    backend = open_zone_file(path)
    assert backend.zone == "example.com"
    run(Publisher(backend, PROD).publish(some(PROD, 500)))
    assert f"{golden.state_at('prod').removesuffix('.example.com')} 300 IN TXT" in path.read_text()
    state = run(read_state(open_zone_file(path)))
    assert state.get_entries(PROD) == some(PROD, 500)


def test_write_preserves_other_records_and_increments_serial(path: Path) -> None:
    before = read_zone_file(path, None)
    run(Publisher(open_zone_file(path), PROD).publish(some(PROD, 1)))
    after = read_zone_file(path, None)
    kept = [each for each in before.rrsets if each.rdtype != 6]
    assert {(each.owner, each.rdtype) for each in kept} < {(each.owner, each.rdtype) for each in after.rrsets}
    soa = next(each for each in after.rrsets if each.rdtype == 6)
    assert int.from_bytes(soa.rdatas[0][-20:-16], "big") == 1, "two writes should wrap the serial to 1"
    assert stat.S_IMODE(path.stat().st_mode) == 0o640
    assert {each.name for each in path.parent.iterdir()} == {"zone", "zone.orig"}


def test_repeated_publish_does_not_rewrite_file(path: Path) -> None:
    run(Publisher(open_zone_file(path), PROD).publish(some(PROD, 1)))
    before = path.stat()
    run(Publisher(open_zone_file(path), PROD).publish(some(PROD, 1)))
    assert (path.stat().st_ino, path.stat().st_mtime_ns) == (before.st_ino, before.st_mtime_ns)


async def test_owners_can_publish_concurrently(path: Path) -> None:
    owners = [OwnerID(name) for name in "abcd"]
    await asyncio.gather(*(Publisher(open_zone_file(path), owner).publish(some(owner, 30)) for owner in owners))
    state = await read_state(open_zone_file(path))
    assert {owner: state.get_entries(owner) for owner in state.owners} == {o: some(o, 30) for o in owners}


def test_markers_are_migrated_and_restored(path: Path) -> None:
    backend = open_zone_file(path)
    done = run(migrate(backend, PROD, parse_markers(run(backend.list_markers()))))
    assert (done.deleted, len(done.migration.ambiguous)) == (1, 1)
    assert "_dnsweaver.www" not in path.read_text()
    run(restore(backend, PROD))
    assert [each.value for each in run(backend.list_markers()) if each.name.startswith("_dnsweaver.www")] == [
        golden.WWW[1].encode()
    ]
    assert "_dnsweaver-state" not in path.read_text()


def test_add_conflicts_when_read_is_stale(path: Path) -> None:
    backend = open_zone_file(path)
    name = Fqdn("_dnsweaver.old.example.com")
    with pytest.raises(ConflictError):
        run(backend.add_txt(name, b"x", []))
    assert len(run(backend.read_txt(name))) == 1


def test_signed_zone_is_read_only(path: Path) -> None:
    signature = "www IN RRSIG A 13 3 300 20300101000000 20200101000000 1 example.com. AAAA\n"
    path.write_text(TEXT + signature)
    backend = open_zone_file(path)
    assert len(run(backend.list_markers())) == 2
    with pytest.raises(RejectedError, match="signed"):
        run(Publisher(backend, PROD).publish(some(PROD, 1)))
    assert path.read_text() == TEXT + signature


def test_unreadable_file_raises_unavailable_error(path: Path) -> None:
    backend = open_zone_file(path)
    path.write_text(TEXT + "www IN A not-an-address\n")
    with pytest.raises(UnavailableError, match="not-an-address"):
        run(read_state(backend))
    path.unlink()
    with pytest.raises(UnavailableError):
        run(backend.read_txt(Fqdn("www.example.com")))
    with pytest.raises(UnavailableError):
        open_zone_file(path)
