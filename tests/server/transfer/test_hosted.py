"""Tests for transfers of zones served from HostedZone objects."""

from collections.abc import AsyncIterator
from pathlib import Path

import dns.rcode
import pytest

from lib.zonemodel.hosted_zone import HostedRecordSet, Transfer
from lib.zonemodel.name import Fqdn
from lib.zonemodel.snapshot import record_sets_digest, snapshot_digest
from server.transfer.config import TransferConfig
from tests.lib.kube.fake_api import Json
from tests.server.async_server import run_hosted_server, wait_for_answer
from tests.server.hosted_api import NAME_SERVERS, SOA_VALUES, FakeHostedApi, a, manifest
from tests.server.transfer.daemon import KEY_LINE, KEY_NAME, Role, run_daemon
from tests.server.transfer.harness import query, send_tcp, serials, stream
from tests.server.transfer.zone import fetch, wait_for_serial
from tests.support.name_servers import HOST
from tools.polling import wait_until
from tools.ports import free_port

pytestmark = pytest.mark.real_process  # The simulator has no Rust fast path.

ZONE = "shop.example"
ALLOW_LOOPBACK = Transfer(allow=("127.0.0.0/8",))


@pytest.fixture
async def api() -> AsyncIterator[FakeHostedApi]:
    async with FakeHostedApi() as server:
        yield server


def transferable(serial: int, *record_sets: HostedRecordSet, transfer: Transfer = ALLOW_LOOPBACK) -> Json:
    """Build a HostedZone with `spec.transfer` set."""
    pages = [record_sets_digest(record_sets)] if record_sets else []
    digest = snapshot_digest(Fqdn(ZONE), SOA_VALUES, NAME_SERVERS, transfer, pages)
    obj = manifest("shop", *record_sets, serial=serial, digest=digest)
    obj["spec"]["transfer"] = transfer.dump()
    return obj


def hosts(count: int, last: int = 1) -> list[HostedRecordSet]:
    return [a(f"h{number}", f"192.0.2.{last}") for number in range(count)]


async def test_hosted_zone_spec_controls_transfer_acl(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        assert (await send_tcp(server, query("AXFR", ZONE))).rcode() == dns.rcode.REFUSED
        api.write(transferable(2, a("www", "192.0.2.2")))
        await wait_for_answer(server, "www.shop.example", ["192.0.2.2"])
        assert serials(await stream(server, query("AXFR", ZONE))) == [2, 2]
        api.write(transferable(3, a("www", "192.0.2.3"), transfer=Transfer(allow=("nonsense", "192.0.2.0/24"))))
        await wait_for_answer(server, "www.shop.example", ["192.0.2.3"])
        assert (await send_tcp(server, query("AXFR", ZONE))).rcode() == dns.rcode.REFUSED


async def test_snapshot_journal_survives_restart(api: FakeHostedApi, tmp_path: Path) -> None:
    api.write(transferable(1, *hosts(20)))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "h1.shop.example", ["192.0.2.1"])
        await stream(server, query("IXFR", ZONE, serial=0))
        api.write(transferable(2, *hosts(20), a("new", "192.0.2.7")))
        await wait_for_answer(server, "new.shop.example", ["192.0.2.7"])
        assert serials(await stream(server, query("IXFR", ZONE, serial=1))) == [2, 1, 2, 2]
        await wait_until(lambda: list((tmp_path / "transfer").glob("*.journal")), "a journal")
        await wait_until(lambda: list(tmp_path.glob("*.zone")), "a snapshot in the cache")
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "new.shop.example", ["192.0.2.7"])
        assert serials(await stream(server, query("IXFR", ZONE, serial=1))) == [2, 1, 2, 2]
        api.write(transferable(3, *hosts(20)))
        await wait_for_answer(server, "new.shop.example", "NXDOMAIN")
        assert serials(await stream(server, query("IXFR", ZONE, serial=2))) == [3, 2, 3, 3]
        (joined,) = await stream(server, query("IXFR", ZONE, serial=1))
        assert len(joined.answer) == 4  # The addition and removal cancel out.


async def test_deleting_hosted_zone_deletes_journal(api: FakeHostedApi, tmp_path: Path) -> None:
    api.write(transferable(1, *hosts(20)))
    async with run_hosted_server(api, cache_dir=tmp_path) as server:
        await wait_for_answer(server, "h1.shop.example", ["192.0.2.1"])
        api.write(transferable(2, *hosts(19)))
        await wait_until(lambda: list((tmp_path / "transfer").glob("*.journal")), "a journal")
        api.delete("shop")
        await wait_for_answer(server, "h1.shop.example", "REFUSED")
        await wait_until(lambda: not list((tmp_path / "transfer").glob("*.journal")), "no journal")


@pytest.mark.slow
@pytest.mark.pure_python
async def test_nsd_secondary_receives_snapshots_by_ixfr(api: FakeHostedApi, tmp_path: Path) -> None:
    notified = free_port()
    transfer = Transfer(allow=(f"key:{KEY_NAME}", HOST), notify=(f"{HOST}:{notified}",))
    api.write(transferable(1, *hosts(200), transfer=transfer))
    keys = tmp_path / "keys"
    keys.write_text(KEY_LINE)
    async with run_hosted_server(api, transfer=TransferConfig(key_files=(keys,))) as server:
        await wait_for_answer(server, "h1.shop.example", ["192.0.2.1"])
        role = Role(ZONE, primary=server.ports[0])
        async with run_daemon("nsd", tmp_path / "nsd", role, port=notified) as daemon:
            await wait_for_serial(daemon.port, ZONE, 1)
            for serial in range(2, 8):
                api.write(transferable(serial, *hosts(200 - serial), a("new", f"192.0.2.{serial}"), transfer=transfer))
                await wait_for_serial(daemon.port, ZONE, serial)
            ours = await fetch(server.ports[0], ZONE, signed=False)
            assert len(ours) == 196
            assert ours == await fetch(daemon.port, ZONE, signed=False)
        assert server.transfers.counters.sent["IXFR"] == 6
