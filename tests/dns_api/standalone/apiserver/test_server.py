"""Tests for API server startup, shutdown and recovery."""

import asyncio
import os
import resource
import socket
import sqlite3
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import pytest

from dns_api.standalone.apiserver.server import ListenError
from dns_api.standalone.store.data_dir import DataDir
from dns_api.standalone.store.errors import DataDirInUseError, DataDirUnusableError, DataDirVersionError
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.dns_api.standalone.rest_client import RestClient
from tests.dns_api.standalone.widget import CRDS, NAMESPACES, Widgets, config_map, config_maps


@asynccontextmanager
async def run_server(data_dir: Path) -> AsyncIterator[RestClient]:
    async with InsecureApiServer(data_dir) as server, aiohttp.ClientSession() as session:
        yield RestClient(session, server.url)


async def test_objects_survive_restart(tmp_path: Path) -> None:
    widgets = Widgets("stable.example.com", "default")
    async with run_server(tmp_path) as rest:
        (await rest.post(CRDS, widgets.crd)).ok()
        (await rest.post(widgets.path, widgets.make("one"))).ok()
        (await rest.post(widgets.path, widgets.make("two"))).ok()
        (await rest.delete(widgets.object_path("two"))).ok()
        before = (await rest.get(widgets.path)).ok()
    async with run_server(tmp_path) as rest:
        assert (await rest.get(widgets.path)).ok() == before
        (await rest.patch(widgets.object_path("one"), {"spec": {"size": 2}})).ok()
        after = (await rest.get(widgets.path)).ok()
        assert int(after["metadata"]["resourceVersion"]) > int(before["metadata"]["resourceVersion"])


async def test_watch_resumes_after_restart(tmp_path: Path) -> None:
    path = config_maps("default")
    async with run_server(tmp_path) as rest:
        start = (await rest.get(path)).ok()["metadata"]["resourceVersion"]
        (await rest.post(path, config_map("a", metadata={"labels": {"on": "yes"}}))).ok()
        (await rest.patch(f"{path}/a", {"metadata": {"labels": {"on": "no"}}})).ok()
    async with run_server(tmp_path) as rest:
        async with rest.watch(path, resourceVersion=start, labelSelector="on=yes") as stream:
            assert await stream.names(2) == [("ADDED", "a"), ("DELETED", "a")]
        (await rest.delete(f"{path}/a")).ok()
        async with rest.watch(path, resourceVersion=start) as stream:
            assert await stream.names(3) == [("ADDED", "a"), ("MODIFIED", "a"), ("DELETED", "a")]


async def test_garbage_collection_and_namespace_deletion_resume_after_restart(tmp_path: Path) -> None:
    async with run_server(tmp_path) as rest:
        owner = (await rest.post(config_maps("default"), config_map("owner"))).ok()
        reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["metadata"]["uid"]}
        held = {"ownerReferences": [reference]}
        (await rest.post(config_maps("default"), config_map("dependent", metadata=held))).ok()
        (await rest.post(NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "old"}})).ok()
    with sqlite3.connect(tmp_path / "objects.sqlite") as database:
        database.execute("DELETE FROM objects WHERE name = 'owner'")
        terminating = "json_set(CAST(body AS TEXT), '$.metadata.deletionTimestamp', '2026-01-01T00:00:00Z')"
        database.execute(f"UPDATE events SET body = CAST({terminating} AS BLOB) WHERE name = 'old'")
    database.close()
    async with run_server(tmp_path) as rest:
        await rest.wait_deleted(f"{config_maps('default')}/dependent")
        await rest.wait_deleted(f"{NAMESPACES}/old")


async def test_startup_fails_when_data_dir_is_locked(tmp_path: Path) -> None:
    async with InsecureApiServer(tmp_path):
        with pytest.raises(DataDirInUseError, match=rf"is in use by process {os.getpid()}; stop it or choose another"):
            await InsecureApiServer(tmp_path).start()
    async with InsecureApiServer(tmp_path):
        pass


@pytest.mark.parametrize(
    ("name", "value", "problem"),
    [
        ("format", 1, "cannot read; run `dns-api zone export`"),
        ("format", 99, "newer than this version"),
        ("release", "0.10.0", "newer than this version"),
        ("release", "12.0.0", "newer than this version"),
    ],
)
async def test_directory_of_another_version_is_refused_unchanged(
    tmp_path: Path, name: str, value: object, problem: str
) -> None:
    async with InsecureApiServer(tmp_path):
        pass
    with sqlite3.connect(tmp_path / "objects.sqlite") as database:
        database.execute("UPDATE meta SET value = ? WHERE name = ?", (value, name))
    database.close()
    (tmp_path / "lock").write_text("1\n")  # The PID of that version's process.
    before = read_files(tmp_path)
    with pytest.raises(DataDirVersionError, match=rf"{tmp_path} was written by .*{value}.*{problem}"):
        await InsecureApiServer(tmp_path).start()
    assert read_files(tmp_path) == before


def read_files(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


async def test_startup_rejects_other_applications_database(tmp_path: Path) -> None:
    with sqlite3.connect(tmp_path / "objects.sqlite") as database:
        database.execute("CREATE TABLE other (a)")
    database.close()
    with pytest.raises(DataDirUnusableError, match="is another program's SQLite database"):
        await InsecureApiServer(tmp_path).start()


async def test_startup_rejects_non_sqlite_file(tmp_path: Path) -> None:
    (tmp_path / "objects.sqlite").write_bytes(b"not a database at all" * 100)
    with pytest.raises(DataDirUnusableError, match="cannot be opened as a store: file is not a database"):
        await InsecureApiServer(tmp_path).start()


@pytest.mark.parametrize(
    "damage",
    [
        "UPDATE events SET body = CAST(substr(CAST(body AS TEXT), 2) AS BLOB)",
        "UPDATE events SET type = 'OTHER'",
        "DELETE FROM events",
        "DELETE FROM meta",
        "DROP TABLE events",
        "UPDATE events SET body = CAST('[]' AS BLOB)",
    ],
)
async def test_startup_rejects_corrupt_rows_with_recovery_hint(tmp_path: Path, damage: str) -> None:
    async with run_server(tmp_path) as rest:
        (await rest.post(config_maps("default"), config_map("a"))).ok()
    with sqlite3.connect(tmp_path / "objects.sqlite") as database:
        database.execute(damage)
    database.close()
    with pytest.raises(DataDirUnusableError, match=r"cannot be opened as a store: .*; "):
        await InsecureApiServer(tmp_path).start()


async def test_startup_rejects_empty_database_file_or_orphaned_wal(tmp_path: Path) -> None:
    async with run_server(tmp_path) as rest:
        (await rest.post(config_maps("default"), config_map("a"))).ok()
    file = tmp_path / "objects.sqlite"
    file.write_bytes(b"")
    for _ in range(2):
        with pytest.raises(
            DataDirUnusableError, match=rf"{file} is corrupt: .*; move objects.sqlite, objects.sqlite-wal and"
        ):
            await InsecureApiServer(tmp_path).start()
    assert file.stat().st_size == 0
    (tmp_path / "objects.sqlite-wal").write_bytes(b"rest")
    file.unlink()
    with pytest.raises(
        DataDirUnusableError, match=rf"{file} is missing, but its journal objects.sqlite-wal exists; move"
    ):
        await InsecureApiServer(tmp_path).start()
    (tmp_path / "objects.sqlite-wal").unlink()
    async with run_server(tmp_path) as rest:
        assert not (await rest.get(config_maps("default"))).ok()["items"]


async def test_startup_rejects_broken_database_symlink(tmp_path: Path) -> None:
    file = tmp_path / "objects.sqlite"
    file.symlink_to(tmp_path / "absent" / "objects.sqlite")
    with pytest.raises(
        DataDirUnusableError, match=rf"{file} is a broken symlink to {tmp_path}/absent/objects.sqlite; restore"
    ):
        await InsecureApiServer(tmp_path).start()
    assert file.is_symlink()


async def test_startup_rejects_database_without_tables(tmp_path: Path) -> None:
    file = tmp_path / "objects.sqlite"
    sqlite3.connect(file).execute("PRAGMA journal_mode = WAL").connection.close()
    assert file.stat().st_size
    with pytest.raises(DataDirUnusableError, match=rf"{file} is corrupt: .*; move objects.sqlite, "):
        await InsecureApiServer(tmp_path).start()


async def test_database_creation_failure_suggests_fixing_permissions(tmp_path: Path) -> None:
    (tmp_path / "objects.sqlite.new").mkdir()
    with pytest.raises(DataDirUnusableError, match="make it readable and writable or choose another --data-dir"):
        await InsecureApiServer(tmp_path).start()


async def test_unwritable_disk_allows_locking_but_fails_database_creation(tmp_path: Path) -> None:
    old, new = tmp_path / "old", tmp_path / "new"
    async with run_server(old) as rest:
        (await rest.post(config_maps("default"), config_map("a"))).ok()
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (0, limits[1]))
    try:
        DataDir.open(old).close()
        with pytest.raises(
            DataDirUnusableError, match=r"cannot be opened as a store: .*; check the data directory's disk"
        ):
            await InsecureApiServer(new).start()
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    async with InsecureApiServer(new):
        pass


async def test_startup_recovers_from_interrupted_database_creation(tmp_path: Path) -> None:
    for name in ("objects.sqlite.new", "objects.sqlite.new-journal"):
        (tmp_path / name).write_bytes(b"half a store")
    async with run_server(tmp_path) as rest:
        (await rest.post(config_maps("default"), config_map("a"))).ok()
    assert [name for name in os.listdir(tmp_path) if name.startswith("objects")] == ["objects.sqlite"]


async def test_startup_rejects_corrupt_pages_with_recovery_hint(tmp_path: Path) -> None:
    async with run_server(tmp_path) as rest:
        for number in range(50):
            (await rest.post(config_maps("default"), config_map(f"m{number}", text="x" * 900))).ok()
    path = tmp_path / "objects.sqlite"
    with path.open("r+b") as file:
        file.seek(4096 * 3)
        file.write(b"\xa5" * (path.stat().st_size - 4096 * 5))
    with pytest.raises(
        DataDirUnusableError, match=r"malformed; move objects.sqlite, .* elsewhere, then restore a backup"
    ):
        await InsecureApiServer(tmp_path).start()


async def test_startup_fails_when_data_dir_is_a_file(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(DataDirUnusableError, match=r"cannot be used: .*; choose a writable directory with --data-dir"):
        await InsecureApiServer(tmp_path / "file").start()
    with pytest.raises(DataDirUnusableError, match="cannot be used: Not a directory"):
        await InsecureApiServer(tmp_path / "file" / "below").start()


@pytest.mark.skipif(os.geteuid() == 0, reason="root ignores file permissions")
async def test_startup_fails_when_data_dir_is_read_only(tmp_path: Path) -> None:
    os.chmod(tmp_path, 0o500)
    with pytest.raises(DataDirUnusableError, match="cannot be used: Permission denied"):
        await InsecureApiServer(tmp_path).start()


@pytest.mark.real_process
async def test_startup_releases_data_dir_when_port_is_in_use(tmp_path: Path) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        message = f"address 127.0.0.1:{port} is in use by another program"
        with pytest.raises(ListenError, match=message):
            await InsecureApiServer(tmp_path, port=port).start()
    async with InsecureApiServer(tmp_path):
        pass


async def test_shutdown_closes_watches_and_keeps_acknowledged_writes(tmp_path: Path) -> None:
    path = config_maps("default")
    async with aiohttp.ClientSession() as session:
        server = InsecureApiServer(tmp_path)
        await server.start()
        rest = RestClient(session, server.url)
        start = (await rest.get(path)).ok()["metadata"]["resourceVersion"]
        async with rest.watch(path, resourceVersion=start) as stream:
            writes = [asyncio.create_task(rest.post(path, config_map(f"n{number}"))) for number in range(20)]
            await stream.names(1)
            await asyncio.gather(server.stop(), *writes, return_exceptions=True)
    acknowledged = {
        write.result().body["metadata"]["name"]
        for write in writes
        if not write.exception() and write.result().code == 201
    }
    async with run_server(tmp_path) as rest:
        kept = {item["metadata"]["name"] for item in (await rest.get(path)).ok()["items"]}
    assert acknowledged <= kept
    assert acknowledged
