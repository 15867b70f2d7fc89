"""Interoperability tests with NSD, Knot and BIND as primaries, using AXFR, IXFR, NOTIFY and TSIG."""

from __future__ import annotations

from pathlib import Path

import pytest

from server.config import Address, ServerConfig
from server.protocol.keyring import parse_key_name
from server.transfer.config import Peer, SecondaryConfig, TransferConfig
from tests.server.async_server import run_server
from tests.server.transfer.daemon import KEY_LINE, KEY_NAME, KINDS, Role, run_daemon
from tests.server.transfer.zone import MutableZone, fetch, wait_for_serial
from tests.support.name_servers import HOST
from tools.ports import free_port
from zonemodel.hosted_zone import Transfer
from zonemodel.name import to_wire

pytestmark = pytest.mark.real_process

ZONE = "edit.test"


def secondary_config(folder: Path, port: int, primary: int, *notified: int) -> ServerConfig:
    """Configure a secondary that also serves transfers to downstream servers."""
    keys = folder / "keys"
    keys.write_text(KEY_LINE)
    target = Peer(Address(HOST, primary), parse_key_name(KEY_NAME))
    transfer = TransferConfig(
        key_files=(keys,),
        all_zones=Transfer(allow=(HOST,), notify=tuple(f"{HOST}:{each}" for each in notified)),
        secondaries=(SecondaryConfig(to_wire(ZONE), (target,)),),
    )
    return ServerConfig((Address(HOST, port),), cache_dir=folder / f"cache{port}", transfer=transfer)


@pytest.mark.parametrize("kind", KINDS)
async def test_ixfr_from_primary_propagates_through_two_secondaries(kind: str, tmp_path: Path) -> None:
    zone = MutableZone().fill(500)
    port, next_port = free_port(), free_port()
    role = Role(ZONE, secondary=port)
    async with (
        run_daemon(kind, tmp_path / kind, role, zone.text()) as daemon,
        run_server(secondary_config(tmp_path, port, daemon.port, next_port)) as server,
        run_server(secondary_config(tmp_path, next_port, port)) as next_server,
    ):
        await wait_for_serial(port, ZONE, zone.serial)
        await wait_for_serial(next_port, ZONE, zone.serial)
        for _ in range(5):
            zone.edit()
            zone.write(daemon.zone_file)
            daemon.reload()
            await wait_for_serial(port, ZONE, zone.serial)
            await wait_for_serial(next_port, ZONE, zone.serial)
        theirs = await fetch(daemon.port, ZONE, signed=False)
        assert len(theirs) > 100
        assert await fetch(port, ZONE) == theirs
        assert await fetch(next_port, ZONE) == theirs
        received = server.transfers.counters.received
        assert received["AXFR"] == 1, daemon.log_file.read_text()
        assert received["IXFR"] == 5, daemon.log_file.read_text()
        assert next_server.transfers.counters.received == {"AXFR": 1, "IXFR": 5}
