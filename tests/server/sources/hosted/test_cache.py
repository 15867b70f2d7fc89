"""Tests for the on-disk snapshot cache."""

import asyncio
import errno
import os
import socket
from collections.abc import AsyncIterator
from contextlib import nullcontext
from pathlib import Path

import aiohttp
import pytest

from lib.base.ratelimit import Backoff
from lib.kube.client import Client
from lib.kube.objects import ObjectKey
from lib.kube.transport import ClientConfig
from server import storage
from server.config import ServerConfig
from server.sources.hosted import cache as cache_writer
from server.sources.hosted.cache import SnapshotCache
from server.sources.hosted.content import SnapshotContent
from server.storage import CacheError
from tests.lib.kube.fake_api import error_response
from tests.server.async_server import ANY_PORT, query_rdata, run_hosted_server, run_server, wait_for_answer
from tests.server.hosted_api import FakeHostedApi, a, manifest, paged_manifest
from tools.polling import wait_until

pytestmark = pytest.mark.real_process  # The simulator has no Rust fast path.


@pytest.fixture
async def api() -> AsyncIterator[FakeHostedApi]:
    async with FakeHostedApi() as server:
        yield server


def make_unavailable(api: FakeHostedApi) -> None:
    api.intercept(lambda request: error_response(503, "ServiceUnavailable"))
    api.abort_watches()


def cached(folder: Path) -> int:
    return len(list(folder.glob("*.zone")))


def cached_pages(folder: Path) -> list[Path]:
    return list(folder.glob("*.page"))


def damage(folder: Path) -> None:
    """Corrupt one page and add a truncated manifest."""
    for page in folder.glob("*.page"):
        page.write_bytes(page.read_bytes().replace(b"192.0.2.1", b"192.0.2.6"))
    (folder / "half.zone").write_bytes(b'{"format": 1')


async def test_restart_serves_cached_zones_when_api_is_unavailable(api: FakeHostedApi, tmp_path: Path) -> None:
    original, pages = paged_manifest("large", *(a(f"host-{number}", "192.0.2.7") for number in range(100)))
    for obj in (manifest("shop", a("www", "192.0.2.1"), serial=5), *pages, original):
        api.write(obj)
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        await wait_for_answer(server, "host-99.large.example", ["192.0.2.7"])
        await wait_until(lambda: cached(tmp_path) == 2, "both zones in the cache")
    make_unavailable(api)
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        assert await query_rdata(server, "www.shop.example") == ["192.0.2.1"]
        assert await query_rdata(server, "host-99.large.example") == ["192.0.2.7"]
        assert (await query_rdata(server, "shop.example", "SOA"))[0].split()[2] == "5"
        assert await query_rdata(server, "www.unknown.example") == "SERVFAIL"
        assert server.is_ready


async def test_restart_applies_changes_made_while_stopped(api: FakeHostedApi, tmp_path: Path) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    api.write(manifest("closed", a("www", "192.0.2.2")))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.closed.example", ["192.0.2.2"])
        await wait_until(lambda: cached(tmp_path) == 2, "both zones in the cache")
    api.delete("closed")
    api.write(manifest("shop", a("www", "192.0.2.3"), serial=2))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.3"])
        await wait_for_answer(server, "www.closed.example", "REFUSED")
        await wait_until(lambda: cached(tmp_path) == 1, "the closed zone out of the cache")


@pytest.mark.slow
@pytest.mark.pure_python
async def test_first_answer_after_restart_is_not_stale(api: FakeHostedApi, tmp_path: Path) -> None:
    for number in range(20):
        api.write(manifest(f"zone-{number}", a("www", "192.0.2.1")))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.zone-19.example", ["192.0.2.1"])
        await wait_until(lambda: cached(tmp_path) == 20, "all zones in the cache")
    for number in range(20):
        api.write(manifest(f"zone-{number}", a("www", "192.0.2.2"), serial=2))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        for number in range(20):
            assert await query_rdata(server, f"www.zone-{number}.example") == ["192.0.2.2"]


async def test_unresponsive_api_does_not_block_startup(
    api: FakeHostedApi, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("server.app.INITIAL_SYNC_TIMEOUT_S", 0.05)
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        await wait_until(lambda: cached(tmp_path) == 1, "the zone in the cache")
    with socket.create_server(("127.0.0.1", 0)) as unresponsive:
        url = f"http://127.0.0.1:{unresponsive.getsockname()[1]}"
        config = ServerConfig((ANY_PORT,), name="pod-a", client=Client(ClientConfig(url)), cache_dir=tmp_path)
        assert config.client is not None
        async with config.client, run_server(config) as server:
            assert await query_rdata(server, "www.shop.example") == ["192.0.2.1"]


async def test_cached_snapshot_is_served_when_new_one_is_invalid(api: FakeHostedApi, tmp_path: Path) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        await wait_until(lambda: cached(tmp_path) == 1, "the zone in the cache")
    api.write(manifest("shop", a("www", "192.0.2.9"), serial=2, digest="sha256:" + "0" * 64))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_until(lambda: api.reported("shop", "state") == "Rejected", "the rejection reported")
        assert await query_rdata(server, "www.shop.example") == ["192.0.2.1"]
        assert api.servers("shop")["pod-a"]["serial"] == 1


async def test_corrupt_cached_snapshot_is_not_served(api: FakeHostedApi, tmp_path: Path) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    api.write(manifest("other", a("www", "192.0.2.2")))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        await wait_until(lambda: cached(tmp_path) == 2, "both zones in the cache")
    damage(tmp_path)
    make_unavailable(api)
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        assert await query_rdata(server, "www.shop.example") == "SERVFAIL"
        assert await query_rdata(server, "www.other.example") == ["192.0.2.2"]


async def test_corrupt_cached_page_is_rewritten(api: FakeHostedApi, tmp_path: Path) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        await wait_until(lambda: cached(tmp_path) == 1, "the zone in the cache")
    (page,) = cached_pages(tmp_path)
    original = page.read_bytes()
    page.write_bytes(b"")
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        await wait_until(lambda: page.exists() and page.read_bytes() == original, "the rewritten page")
    make_unavailable(api)
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        assert await query_rdata(server, "www.shop.example") == ["192.0.2.1"]


async def test_unreferenced_pages_are_pruned(api: FakeHostedApi, tmp_path: Path) -> None:
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        for serial in range(1, 6):
            api.write(manifest("shop", a("www", f"192.0.2.{serial}"), serial=serial))
            await wait_for_answer(server, "www.shop.example", [f"192.0.2.{serial}"])
        await wait_until(lambda: len(list(tmp_path.glob("*.page"))) == 1, "one page left")


async def test_failed_cache_write_does_not_block_other_zones(
    api: FakeHostedApi, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    store, failed = SnapshotCache.store, list[ObjectKey]()

    def failing_store(cache: SnapshotCache, key: ObjectKey, content: SnapshotContent) -> None:
        if content.header.serial == 2 and key.name == "first":
            failed.append(key)
            raise OSError(errno.ENOSPC, "No space left on device")
        store(cache, key, content)

    monkeypatch.setattr(SnapshotCache, "store", failing_store)
    monkeypatch.setattr(cache_writer, "_BACKOFF", Backoff(0.01, 0.01, 0.01))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        for serial in (1, 2):
            for name, network in (("first", "192.0.2"), ("second", "198.51.100")):
                api.write(manifest(name, a("www", f"{network}.{serial}"), serial=serial))
                await wait_for_answer(server, f"www.{name}.example", [f"{network}.{serial}"])
            await wait_until(lambda: cached_serials(tmp_path) == {"first": 1, "second": serial}, "cache writes")  # noqa: B023
        await wait_until(lambda: len(failed) > 1, "a retry")
    assert cached_serials(tmp_path) == {"first": 1, "second": 2}
    assert len(cached_pages(tmp_path)) == 2


def cached_serials(folder: Path) -> dict[str, int]:
    return {zone.key.name: zone.content.header.serial for zone in SnapshotCache(folder).load()}


async def test_readyz_and_metrics_report_snapshot_age(api: FakeHostedApi, tmp_path: Path) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        body = (await readiness(server.http_port))[1]
        assert (body["message"], body["ageSeconds"]) == ("serving 1 zone", 0)
        await wait_until(lambda: cached(tmp_path) == 1, "the zone in the cache")
    await asyncio.to_thread(SnapshotCache(tmp_path).record_contact, 1_700_000_000.0)
    make_unavailable(api)
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        status, body = await readiness(server.http_port)
        assert status == 200
        assert "s ago: no contact with the API server" in str(body["message"])
        metrics = await fetch(server.http_port, "metrics")
        (line,) = [line for line in metrics.splitlines() if line.startswith("dns_api_server_snapshot_age_seconds ")]
        assert float(line.split()[1]) > 1_000_000


async def test_contact_time_is_saved_after_short_run(api: FakeHostedApi, tmp_path: Path) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
    make_unavailable(api)
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        _, body = await readiness(server.http_port)
        assert body["ageSeconds"] in range(5)
        assert body["message"] == "serving 1 zone"


async def test_readyz_reports_unknown_age_without_contact_file(api: FakeHostedApi, tmp_path: Path) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
    (tmp_path / "contact").unlink(missing_ok=True)
    make_unavailable(api)
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        status, body = await readiness(server.http_port)
        assert (status, body["ageSeconds"]) == (200, None)
        assert "serving 1 zone of unknown age" in str(body["message"])


async def readiness(port: int | None) -> tuple[int, dict[str, object]]:
    async with aiohttp.ClientSession() as session, session.get(f"http://127.0.0.1:{port}/readyz") as response:
        return response.status, await response.json()


async def fetch(port: int | None, path: str) -> str:
    async with aiohttp.ClientSession() as session, session.get(f"http://127.0.0.1:{port}/{path}") as response:
        return await response.text()


def test_unusable_cache_directory_error_names_path(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(
        CacheError, match=r"cannot use .*file.* as cache directory: .*make it writable or choose another"
    ):
        SnapshotCache(tmp_path / "file").open()


def test_referenced_pages_raises_when_manifest_is_unreadable(tmp_path: Path) -> None:
    cache = SnapshotCache(tmp_path)
    (tmp_path / "cut.zone").write_bytes(b"{")
    assert cache.referenced_pages() == set()
    (tmp_path / "cut.zone").unlink()
    (tmp_path / "unreadable.zone").mkdir()
    with pytest.raises(IsADirectoryError):
        cache.referenced_pages()
    assert cache.load() == []


@pytest.mark.parametrize("is_new", [False, True])
def test_only_existing_cache_opens_on_full_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_new: bool
) -> None:
    def fail(_path: Path, _data: bytes) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    cache = SnapshotCache(tmp_path)
    if not is_new:
        cache.open()
        cache.close()
    monkeypatch.setattr(storage, "replace_state_file", fail)
    with pytest.raises(CacheError, match="No space left") if is_new else nullcontext():
        cache.open()
    cache.close()


def test_only_existing_cache_opens_on_read_only_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def read_only(path: Path, flags: int, mode: int = 0o777) -> int:
        if flags & os.O_RDWR:
            raise OSError(errno.EROFS, "Read-only file system")
        return really_open(path, flags, mode)

    used = SnapshotCache(tmp_path / "used")
    used.open()
    used.close()
    really_open = os.open
    monkeypatch.setattr(os, "open", read_only)
    (tmp_path / "new").mkdir()
    with pytest.raises(CacheError, match="Read-only file system"):
        SnapshotCache(tmp_path / "new").open()
    used.open()
    with pytest.raises(CacheError, match="in use by another server"):
        SnapshotCache(tmp_path / "used").open()
    used.close()


def test_cache_directory_is_locked_by_one_server(tmp_path: Path) -> None:
    first, second = SnapshotCache(tmp_path), SnapshotCache(tmp_path)
    first.open()
    with pytest.raises(CacheError, match="in use by another server"):
        second.open()
    first.close()
    second.open()
    second.close()
