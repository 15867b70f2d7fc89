"""Interoperability with NSD, Knot, BIND and dns-api as primaries, using AXFR, IXFR, NOTIFY and TSIG."""

import asyncio
from pathlib import Path

import pytest

from controllers.providers.hosted.secondary.copy import ZoneCopy, build_copy
from controllers.providers.hosted.secondary.primary import Primary
from lib.base import system
from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import WireName, to_wire
from lib.zonemodel.protocol.client import Budget, Client
from lib.zonemodel.protocol.sequence import Ixfr
from lib.zonemodel.protocol.tsig import TsigKey
from tests.server.transfer.daemon import KEY, KEY_NAME, KINDS, Role, run_daemon
from tests.server.transfer.harness import TIMEOUT_S, ZONE, edit, run_primary
from tests.server.transfer.zone import MutableZone, wait_for_serial
from tests.support.name_servers import HOST

pytestmark = pytest.mark.real_process

APEX = to_wire(ZONE)


def connect(port: int) -> Primary:
    return Primary(Client(HOST, port, TsigKey.from_dnspython(KEY), system), APEX, Budget(2**24))


async def apply_ixfr(primary: Primary, base: ZoneCopy) -> ZoneCopy:
    """Update a copy without the fallback to AXFR, which would hide a diff that does not fit."""
    result = await primary.client.transfer(APEX, base.serial, primary.budget)
    assert isinstance(result, Ixfr)
    return build_copy(APEX, result, base)


def assert_has_zone(copy: ZoneCopy, zone: MutableZone) -> None:
    assert copy.serial == zone.serial
    assert {key.name for key in copy.entries} == {"ns", *(owner for owner, _, _ in zone.records)}
    assert sum(len(each.record.wire or ()) for each in copy.entries.values()) == len(zone.records) + 1


@pytest.mark.parametrize("kind", KINDS)
async def test_copy_follows_a_third_party_primary(kind: str, tmp_path: Path) -> None:
    zone, notified = MutableZone().fill(500), asyncio.Event()

    def relay_notify(apex: WireName, sender: str) -> bool:
        if (apex, sender) == (APEX, HOST):
            notified.set()
        return True

    async with (
        run_primary(MutableZone("other.test"), tmp_path) as (server, _),
        run_daemon(kind, tmp_path / kind, Role(ZONE, secondary=server.ports[0]), zone.text()) as daemon,
    ):
        server.transfers.delegate.relay_notify = relay_notify
        await wait_for_serial(daemon.port, ZONE, zone.serial)
        primary = connect(daemon.port)
        copy = await primary.transfer()
        for _ in range(5):
            zone.edit()
            zone.write(daemon.zone_file)
            notified.clear()
            daemon.reload()
            async with asyncio.timeout(TIMEOUT_S):
                await notified.wait()
            await wait_for_serial(daemon.port, ZONE, zone.serial)
            assert await primary.query_serial() == zone.serial
            copy = await apply_ixfr(primary, copy)
        assert copy == await primary.transfer()
    assert_has_zone(copy, zone)


async def test_copy_follows_a_dns_api_primary(tmp_path: Path) -> None:
    zone = MutableZone().fill(500)
    async with run_primary(zone, tmp_path, all_zones=Transfer(allow=(f"key:{KEY_NAME}",))) as (server, file):
        primary = connect(server.ports[0])
        copy = await primary.transfer()
        await primary.client.transfer(APEX, 0, primary.budget)  # An IXFR waits for the journal to be created.
        for _ in range(5):
            await edit(server, zone, file)
            copy = await apply_ixfr(primary, copy)
        assert copy == await primary.transfer()
    assert_has_zone(copy, zone)
