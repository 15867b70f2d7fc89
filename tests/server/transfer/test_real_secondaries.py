"""Interoperability tests with NSD, Knot and BIND as secondaries, using AXFR, IXFR, NOTIFY and TSIG."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import dns.rdatatype
import dns.zone
import pytest

from lib.zonemodel.hosted_zone import Transfer
from server.app import NameServer
from server.config import Address, ServerConfig, ZoneFile
from server.transfer.config import TransferConfig
from server.transfer.record import zone_serial
from tests.effort import effort
from tests.server.async_server import run_server
from tests.server.conftest import ZONES
from tests.server.transfer.daemon import KEY_LINE, KEY_NAME, KINDS, Daemon, Role, run_daemon
from tests.server.transfer.harness import ZONE, edit, run_primary
from tests.server.transfer.zone import MutableZone, fetch, wait_for_serial
from tests.support.name_servers import HOST
from tools.ports import free_port

pytestmark = pytest.mark.real_process


@asynccontextmanager
async def pair(kind: str, zone: MutableZone, folder: Path) -> AsyncIterator[tuple[NameServer, Path, Daemon]]:
    """Run dns-api as the primary with a third-party secondary."""
    notified = free_port()
    allow = Transfer(allow=(f"key:{KEY_NAME}",), notify=(f"{HOST}:{notified}",))
    async with run_primary(zone, folder, all_zones=allow) as (server, file):
        role = Role(ZONE, primary=server.ports[0])
        async with run_daemon(kind, folder / kind, role, port=notified) as daemon:
            await wait_for_serial(daemon.port, ZONE, zone.serial)
            yield server, file, daemon


async def assert_converges(server: NameServer, daemon: Daemon, zone: MutableZone) -> None:
    try:
        await wait_for_serial(daemon.port, ZONE, zone.serial)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{daemon.log_file.read_text()[-4000:]}") from None
    ours, theirs = await fetch(server.ports[0], ZONE), await fetch(daemon.port, ZONE, signed=False)
    assert len(ours) > 100
    assert ours == theirs


@pytest.mark.parametrize("kind", KINDS)
async def test_secondary_receives_edits_by_ixfr(kind: str, tmp_path: Path) -> None:
    zone = MutableZone().fill(effort(150, full=500))
    async with pair(kind, zone, tmp_path) as (server, file, daemon):
        sent = server.transfers.counters.sent
        assert sent["AXFR"] >= 1
        for _ in range(10):
            await edit(server, zone, file)
            await wait_for_serial(daemon.port, ZONE, zone.serial)
        await assert_converges(server, daemon, zone)
        assert sent["IXFR"] >= 10
        assert sent["AXFR"] <= 3  # The initial transfer and the final comparison.


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
async def test_secondary_catches_up_after_burst_of_edits(kind: str, tmp_path: Path) -> None:
    zone = MutableZone().fill(effort(150, full=500))
    async with pair(kind, zone, tmp_path) as (server, file, daemon):
        for _ in range(20):
            await edit(server, zone, file)
        await assert_converges(server, daemon, zone)


@pytest.mark.slow
@pytest.mark.timeout(180)
@pytest.mark.parametrize("kind", KINDS)
async def test_secondary_converges_under_continuous_edits(kind: str, tmp_path: Path) -> None:
    zone = MutableZone().fill(2000)
    loop = asyncio.get_running_loop()
    async with pair(kind, zone, tmp_path) as (server, file, daemon):
        end_s = loop.time() + effort(5, full=60)
        while loop.time() < end_s or server.transfers.counters.sent["IXFR"] <= 10:
            await edit(server, zone, file, zone.random.randrange(1, 40))
            await asyncio.sleep(zone.random.uniform(0, 0.3))
        await assert_converges(server, daemon, zone)


@pytest.mark.parametrize("kind", KINDS)
async def test_dnssec_zone_is_transferred_unchanged(kind: str, tmp_path: Path) -> None:
    name, notified = "nsec3.signed.test", free_port()
    file = ZONES / f"{name}.zone"
    (tmp_path / "keys").write_text(KEY_LINE)
    allow = Transfer(allow=(f"key:{KEY_NAME}",), notify=(f"{HOST}:{notified}",))
    transfer = TransferConfig(key_files=(tmp_path / "keys",), all_zones=allow)
    config = ServerConfig((Address(HOST, 0),), zone_files=(ZoneFile(file),), transfer=transfer)
    async with run_server(config) as server:
        (index,) = (zone.index for zone in server.catalog.zones.values())
        role = Role(name, primary=server.ports[0])
        async with run_daemon(kind, tmp_path / kind, role, port=notified) as daemon:
            await wait_for_serial(daemon.port, name, zone_serial(index))
            ours, theirs = await fetch(server.ports[0], name), await fetch(daemon.port, name, signed=False)
    assert ours == theirs
    written = dns.zone.from_file(str(file), name, relativize=False).iterate_rdatas()
    assert ours == sorted(
        (owner.to_digestable().hex(), ttl_s, dns.rdatatype.to_text(rdata.rdtype), rdata.to_digestable().hex())
        for owner, ttl_s, rdata in written
    )
