"""`dns-api up` keeps answering when its disk or database fails, and says what is wrong."""

import asyncio
import os
import re
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from lib.kube.config import connect
from lib.kube.errors import Unavailable
from tests.dns_api.cli.command import Cli, Result
from tests.dns_api.cli.console.session import sign_in
from tests.product.claim import claim
from tests.product.harness import Harness
from tests.product.product import ENTRY, READY, START_S, LineReader, Product
from tests.product.small_disk import mount_small_disk
from tools.polling import poll_until

pytestmark = pytest.mark.real_process

WWW = claim("www", "A", "192.0.2.1")
LATER = claim("later", "A", "192.0.2.2")


@dataclass
class Installation:
    product: Product
    kubeconfig: Path
    output: LineReader

    def restart(self) -> None:
        self.product.stop()
        self.output = self.product.launch()
        assert self.output.until(READY, START_S), self.product.log.read_text()

    @asynccontextmanager
    async def connect(self) -> AsyncIterator[Harness]:
        async with connect(self.kubeconfig) as client:
            yield Harness(client, self.product.dns, "default", "example.test")

    async def doctor(self) -> Result:
        return await asyncio.to_thread(Cli({"KUBECONFIG": str(self.kubeconfig)}).run, "doctor")

    async def console_page(self) -> str:
        url = re.findall(r"http://\S+token=\S+", self.output.text)[-1]
        async with sign_in(url) as session:
            return (await session.send("/"))[1]

    async def assert_reported(self, reason: str) -> None:
        doctor = await self.doctor()
        assert doctor.code == 1
        assert reason in " ".join((doctor.stdout + doctor.stderr).split())

    async def assert_degraded(self, reason: str) -> None:
        assert re.search(f"dns-api is degraded: .*{reason}", self.output.text), self.output.text
        await self.assert_reported(reason)
        async with self.connect() as harness:
            harness.assert_answered([WWW])
            with pytest.raises(Unavailable, match=reason):
                await harness.apply(LATER.manifest())

    async def assert_healthy(self) -> None:
        assert await asyncio.to_thread(self.output.until, "Try:", START_S), self.output.text
        async with self.connect() as harness:
            await harness.publish(LATER)
            harness.assert_answered([WWW, LATER])
        assert (await self.doctor()).code == 0


@asynccontextmanager
async def install(product: Product, kubeconfig: Path) -> AsyncIterator[Installation]:
    try:
        installation = Installation(product, kubeconfig, product.launch())
        assert installation.output.until(READY, START_S), product.log.read_text()
        async with installation.connect() as harness:
            await harness.set_up(WWW)
        yield installation
    finally:
        product.stop()
    assert "Traceback" not in product.log.read_text()


@pytest.mark.slow
async def test_full_and_read_only_disks(tmp_path: Path) -> None:
    product = Product(tmp_path, options=["--console=127.0.0.1:0"])
    product.data_dir.mkdir()
    with mount_small_disk(product.data_dir) as disk:
        product.entry = (*disk.enter, *ENTRY)
        async with install(product, disk.path / "kubeconfig") as up:
            poll_until(
                lambda: any(b"www" in page.read_bytes() for page in disk.path.glob("snapshots/*.page")), "the cache"
            )
            disk.fill()
            await up.assert_reported("is full; free up disk space")
            assert "is full; free up disk space" in await up.console_page()

            # After a crash, SQLite's journal files still exist, so the database can be opened.
            product.kill()
            up.restart()
            await up.assert_reported("is full")
            async with up.connect() as harness:
                harness.assert_answered([WWW])

            product.stop()
            disk.fill()  # Closing the database has freed its journal.
            up.restart()
            await up.assert_degraded("is full")
            disk.repair()
            await up.assert_healthy()

            product.stop()
            disk.make_read_only()
            up.restart()
            await up.assert_degraded("is read-only")
            disk.repair()
            await up.assert_healthy()


@pytest.mark.slow
async def test_acknowledged_change_is_served_after_a_crash_on_a_full_disk(tmp_path: Path) -> None:
    product = Product(tmp_path)
    product.data_dir.mkdir()
    with mount_small_disk(product.data_dir) as disk:
        product.entry = (*disk.enter, *ENTRY)
        async with install(product, disk.path / "kubeconfig") as up:
            product.stop()
            old_cache = shutil.copytree(disk.path / "snapshots", tmp_path / "old", ignore=lambda *_: ["last-served"])
            up.restart()
            async with up.connect() as harness:
                await harness.publish(LATER)
            product.kill()
            shutil.rmtree(disk.path / "snapshots")
            shutil.copytree(old_cache, disk.path / "snapshots")

            disk.fill()
            disk.make_read_only()  # The change is only in the journal, which SQLite cannot recover now.
            up.restart()
            await up.assert_degraded("is read-only")
            async with up.connect() as harness:
                harness.assert_answered([WWW, LATER])


@pytest.mark.slow
@pytest.mark.cluster
async def test_corrupt_and_missing_database(tmp_path: Path) -> None:
    product = Product(tmp_path, options=["--console=127.0.0.1:0"])
    database = product.data_dir / "objects.sqlite"
    async with install(product, product.kubeconfig) as up:
        product.stop()
        intact = database.read_bytes()

        database.write_bytes(intact[:4096] + os.urandom(len(intact) - 4096))
        up.restart()
        await up.assert_degraded("objects.sqlite cannot be opened")
        assert "objects.sqlite cannot be opened" in await up.console_page()

        database.unlink()
        up.restart()
        await up.assert_degraded("objects.sqlite is missing")
        assert not database.exists()

        database.write_bytes(intact)
        up.restart()
        await up.assert_healthy()
