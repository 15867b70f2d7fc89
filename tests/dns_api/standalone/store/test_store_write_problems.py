"""The store explains why it cannot write, and notices when it can again."""

import os
import sqlite3
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from dns_api.standalone.store import database
from dns_api.standalone.store.data_dir import MIN_FREE_BYTES, find_disk_problem
from dns_api.standalone.store.errors import CommitError
from dns_api.standalone.store.record import Key
from dns_api.standalone.store.store import Store

HEALTHY = {"f_flag": 0, "f_frsize": 1, "f_blocks": 2**30, "f_files": 10, "f_favail": 1}


@pytest.mark.parametrize(
    ("user", "stats", "expected"),
    [
        (1000, {}, None),
        (1000, {"f_flag": os.ST_RDONLY | os.ST_NOSUID}, "read-only"),
        (1000, {"f_flag": os.ST_NOSUID}, None),
        (1000, {"f_bavail": MIN_FREE_BYTES - 1}, "full"),
        (0, {"f_bavail": 0}, None),
        (0, {"f_bfree": 0}, "full"),
        (1000, {"f_favail": 0}, "inodes"),
        (1000, {"f_blocks": 0, "f_bavail": 0, "f_files": 0, "f_favail": 0}, None),
    ],
)
def test_disk_problem(user: int, stats: dict[str, int], expected: str | None, monkeypatch: pytest.MonkeyPatch) -> None:
    found = SimpleNamespace(**HEALTHY | {"f_bavail": MIN_FREE_BYTES, "f_bfree": MIN_FREE_BYTES} | stats)
    with monkeypatch.context() as patch:
        patch.setattr(os, "statvfs", lambda _: found)
        patch.setattr(os, "geteuid", lambda: user)
        problem = find_disk_problem(Path("/data"))
    assert problem is None if expected is None else expected in str(problem)


async def test_problem_is_reported_until_writes_work_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(database, "LOCK_TIMEOUT_S", 0)
    file = tmp_path / database.FILE_NAME
    store = await Store.open(tmp_path)
    try:
        with closing(sqlite3.connect(file, isolation_level=None)) as other:
            other.execute("BEGIN IMMEDIATE")
            assert await store.find_write_problem() is None, "a healthy store must not write to check its health"
            with pytest.raises(CommitError):
                await store.put(Key("", "configmaps", "default", "one"), {"metadata": {"name": "one"}})
            assert "close the program that has locked" in str(await store.find_write_problem())
        assert await store.find_write_problem() is None

        file.rename(tmp_path / "elsewhere")
        assert "removed or replaced" in str(await store.find_write_problem())
        (tmp_path / "elsewhere").rename(file)
        assert await store.find_write_problem() is None
    finally:
        await store.close()
