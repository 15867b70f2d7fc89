"""Tests that transfers resume correctly after the server is killed."""

import asyncio
import signal
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import dns.query
import dns.rdatatype
import pytest

from tests.server.process import ROOT, STOP_TIMEOUT_S
from tests.server.transfer.daemon import KEY_LINE, KEY_NAME, Role, run_daemon
from tests.server.transfer.zone import MutableZone, fetch, wait_for_serial
from tests.support.name_servers import HOST
from tools.fork import ForkedCommand
from tools.polling import wait_until
from tools.ports import free_port

pytestmark = pytest.mark.real_process

ZONE = "edit.test"


class DnsApiServer:
    """A `dns-api server` process that can be killed and restarted with the same port and cache directory."""

    def __init__(self, folder: Path, *options: str) -> None:
        folder.mkdir(exist_ok=True)
        self.port = free_port()
        self.folder = folder
        self._options = options
        self._process: ForkedCommand | None = None

    def start(self) -> None:
        command = [sys.executable, "-m", "dns_api.cli.main", "server"]
        command += ["--listen", f"{HOST}:{self.port}", "--cache-dir", str(self.folder / "cache"), *self._options]
        with (self.folder / "server.log").open("ab") as output:
            self._process = ForkedCommand(command, cwd=ROOT, stdout=output, stderr=output)

    def reload(self) -> None:
        assert self._process is not None
        self._process.send_signal(signal.SIGHUP)

    def kill(self) -> None:
        assert self._process is not None
        self._process.kill()
        self._process.wait(STOP_TIMEOUT_S)

    @property
    def log(self) -> str:
        return (self.folder / "server.log").read_text()

    def journal_bytes(self) -> int:
        return sum(file.stat().st_size for file in (self.folder / "cache" / "transfer").glob("*.journal"))


@asynccontextmanager
async def started(server: DnsApiServer) -> AsyncIterator[None]:
    server.start()
    try:
        yield
    finally:
        await asyncio.to_thread(server.kill)
    assert "Traceback" not in server.log, server.log


def primary_of(zone: MutableZone, folder: Path, *options: str) -> DnsApiServer:
    """Create a primary for `zone` that allows transfers from loopback."""
    keys, file = folder / "keys", folder / "edit.zone"
    keys.write_text(KEY_LINE)
    zone.write(file)
    allow = ("--allow-transfer", HOST, "--allow-transfer", f"{ZONE}=key:{KEY_NAME}")
    return DnsApiServer(folder / "server", "--zonefile", str(file), "--tsig-keys", str(keys), *allow, *options)


async def edit(server: DnsApiServer, zone: MutableZone, folder: Path) -> None:
    zone.edit()
    zone.write(folder / "edit.zone")
    server.reload()
    await wait_for_serial(server.port, ZONE, zone.serial)


def soa_serials(port: int, since: int) -> list[int]:
    """Request an IXFR and return the serials of its SOA records."""
    messages = dns.query.xfr(HOST, ZONE, "IXFR", port=port, serial=since, relativize=False, lifetime=10)
    records = [rrset for message in messages for rrset in message.answer]
    return [rdata.serial for rrset in records if rrset.rdtype == dns.rdatatype.SOA for rdata in rrset]


async def wait_for_journal_growth(server: DnsApiServer, before: int) -> None:
    await wait_until(lambda: server.journal_bytes() > before, "an entry on disk")


async def test_journal_survives_crash(tmp_path: Path) -> None:
    zone = MutableZone().fill(300)
    server = primary_of(zone, tmp_path)
    async with started(server):
        await wait_for_serial(server.port, ZONE, 1)
        for _ in range(4):
            before = server.journal_bytes()
            await edit(server, zone, tmp_path)
            await wait_for_journal_growth(server, before)
    async with started(server):
        await wait_for_serial(server.port, ZONE, 5)
        assert await asyncio.to_thread(soa_serials, server.port, 2) == [5, 2, 5, 5]
        await edit(server, zone, tmp_path)
        assert await asyncio.to_thread(soa_serials, server.port, 1) == [6, 1, 6, 6]


@pytest.mark.slow
async def test_bind_secondary_converges_after_primary_crashes(tmp_path: Path) -> None:
    zone, notified = MutableZone().fill(300), free_port()
    server = primary_of(zone, tmp_path, "--notify", f"{ZONE}={HOST}:{notified}#{KEY_NAME}")
    role = Role(ZONE, primary=server.port)
    async with run_daemon("bind", tmp_path / "bind", role, port=notified) as daemon:
        for _ in range(2):
            async with started(server):
                await wait_for_serial(server.port, ZONE, zone.serial)
                for _ in range(zone.random.randrange(1, 5)):
                    await edit(server, zone, tmp_path)
        async with started(server):
            await wait_for_serial(server.port, ZONE, zone.serial)
            await wait_for_serial(daemon.port, ZONE, zone.serial)
            ours = await fetch(server.port, ZONE)
            assert len(ours) > 100
            assert ours == await fetch(daemon.port, ZONE, signed=False)
