"""`dns-api doctor` must not endanger a manager whose memory limit it shares."""

import tracemalloc
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from controllers.api.group import ZONES
from dns_api.operations.diagnose.doctor.zones import MAX_REPORTED_OBJECTS, check_objects
from dns_api.operations.read import scan as memory
from dns_api.operations.read.reader import Reader
from lib.kube.client import Client
from lib.kube.objects import dump_json
from lib.kube.transport import ClientConfig, TransportFactory
from tests.lib.kube.fake_api import FakeApi
from tests.lib.kube.fake_api_fixtures import api

__all__ = ["api"]

MIB = 2**20
RECORD_SETS = "/apis/dns.appthrust.io/v1alpha1/recordsets"


@pytest.fixture
def cgroup(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(memory, "CGROUP", tmp_path)
    return tmp_path


def leave_free(cgroup: Path, free_bytes: int) -> None:
    (cgroup / "memory.max").write_text(f"{768 * MIB}\n")
    (cgroup / "memory.stat").write_text(f"anon {768 * MIB - free_bytes}\nfile {free_bytes}\n")


def test_free_memory_is_read_from_either_cgroup_version(cgroup: Path) -> None:
    assert memory.free_bytes(cgroup) is None
    (cgroup / "memory").mkdir()
    (cgroup / "memory/memory.limit_in_bytes").write_text("1000\n")
    (cgroup / "memory/memory.stat").write_text("cache 600\ntotal_rss 400\n")
    assert memory.free_bytes(cgroup) == 600
    leave_free(cgroup, 5)
    assert memory.free_bytes(cgroup) == 5


def test_container_without_a_limit_is_never_short(cgroup: Path) -> None:
    leave_free(cgroup, 0)
    (cgroup / "memory.max").write_text("max\n")
    memory.check_free_memory()


def test_reserve_applies_only_in_the_container_of_another_process(
    cgroup: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    leave_free(cgroup, memory.RESERVE_BYTES)
    memory.check_free_memory()
    leave_free(cgroup, memory.RESERVE_BYTES - 1)
    with pytest.raises(memory.LowMemoryError, match="95 MiB"):
        memory.check_free_memory()
    monkeypatch.setattr("os.getpid", lambda: 1)
    memory.check_free_memory()


@pytest.fixture
def many_record_sets(api: FakeApi) -> int:
    count = 2 * memory.PAGE_ITEMS + 1
    for number in range(count):
        api.put(RECORD_SETS, {"metadata": {"namespace": "team", "name": f"r{number}"}})
    return count


@pytest.mark.usefixtures("cgroup")
async def test_objects_of_all_pages_are_counted(api: FakeApi, many_record_sets: int) -> None:
    async with Client(ClientConfig(api.url)) as client:
        findings = [each async for each in check_objects(Reader(client, "team")) if "recordsets" in each.subject]
    assert len(findings) == MAX_REPORTED_OBJECTS + 1
    assert f"{many_record_sets - MAX_REPORTED_OBJECTS} more" in findings[-1].message


@pytest.mark.usefixtures("many_record_sets")
async def test_no_further_page_is_read_when_memory_runs_short(api: FakeApi, cgroup: Path) -> None:
    async def check_while_memory_runs_out(client: Client) -> None:
        async for finding in check_objects(Reader(client, "team")):
            if "recordsets" in finding.subject:
                leave_free(cgroup, 0)

    async with Client(ClientConfig(api.url)) as client:
        with pytest.raises(memory.LowMemoryError):
            await check_while_memory_runs_out(client)
    assert sum(request.path == RECORD_SETS for request in api.requests) == 1


@pytest.mark.usefixtures("cgroup")
async def test_scan_releases_each_page_before_it_requests_the_next() -> None:
    page_bytes = 4_000_000
    item = {"metadata": {"name": "a", "annotations": {"note": "x" * (page_bytes // 100)}}}
    held: list[int] = []

    async def request(*_: object, **__: object) -> bytes:
        held.append(tracemalloc.get_traced_memory()[0])
        metadata = {"resourceVersion": "1", "continue": "next" if len(held) < 3 else None}
        return dump_json({"metadata": metadata, "items": [item] * 100})

    async with Client(TransportFactory(lambda *_: AsyncMock(request=request))) as client:
        tracemalloc.start()
        try:
            names = [each["metadata"]["name"] async for each in memory.scan(Reader(client, "team"), ZONES)]
        finally:
            tracemalloc.stop()
    assert len(names) == 300
    assert max(held) < page_bytes // 4
