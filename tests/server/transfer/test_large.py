"""Tests that transfers of a 100,000-record zone are atomic and do not block queries."""

import asyncio
import gc
import struct
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import dns.message
import dns.rcode
import pytest

from lib.zonemodel import rdtype
from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import to_wire
from lib.zonemodel.protocol.message_reader import read_message
from lib.zonemodel.protocol.record import Record
from lib.zonemodel.rrset import RRset, ZoneData
from server.app import NameServer
from server.config import ServerConfig
from server.transfer.config import TransferConfig
from server.zone.validation import validate_zone
from server.zone.version import Zone
from tests.server.async_server import ANY_PORT, run_server
from tests.server.client import query_udp
from tests.server.transfer.daemon import KEY_LINE, KEY_NAME, Role, run_daemon
from tests.server.transfer.harness import ZONE, query
from tests.server.transfer.zone import wait_for_serial
from tests.support.name_servers import HOST
from tools.ports import free_port

pytestmark = pytest.mark.real_process  # The simulator has no Rust fast path.

COUNT = 100_000
MAX_WAIT_S = 1.0
MAX_WAIT_SHARE = 0.5
"""A query may wait for this much CPU time, or for this share of the transfer on a slow machine."""


def version(serial: int) -> Zone:
    """Build a zone of COUNT hosts whose addresses encode the serial in their upper bits."""
    apex = to_wire(ZONE)
    soa = to_wire("ns." + ZONE) + to_wire("host." + ZONE) + struct.pack("!5I", serial, 3600, 1, 86400, 60)
    sets = [RRset(apex, rdtype.SOA, 3600, (soa,)), RRset(apex, rdtype.NS, 3600, (to_wire("ns." + ZONE),))]
    sets += (
        RRset(to_wire(f"h{number}.{ZONE}"), rdtype.A, 300, ((serial << 20 | number).to_bytes(4, "big"),))
        for number in range(COUNT)
    )
    return Zone(validate_zone(ZoneData(apex, tuple(sets))))


@pytest.fixture(scope="module")
def versions() -> tuple[Zone, Zone]:
    found = version(1), version(2)
    gc.collect()
    gc.freeze()  # As in the server process, avoid rescanning the zones on every collection.
    return found


@asynccontextmanager
async def serving(zone: Zone, folder: Path, *notified: int) -> AsyncIterator[NameServer]:
    """Serve `zone` and allow transfers from loopback."""
    transfer = Transfer(allow=(HOST, f"key:{KEY_NAME}"), notify=tuple(f"{HOST}:{port}" for port in notified))
    keys = folder / "keys"
    keys.write_text(KEY_LINE)
    config = ServerConfig((ANY_PORT,), transfer=TransferConfig(key_files=(keys,), all_zones=transfer))
    async with run_server(config) as server:
        server.catalog.replace(zone)
        yield server


async def fetch_axfr(port: int, midway: Callable[[], object] = lambda: None) -> list[Record]:
    """Fetch a zone by AXFR, calling `midway` after the first message."""
    reader, writer = await asyncio.open_connection(HOST, port, limit=4096)
    octets = query("AXFR").to_wire()
    writer.write(len(octets).to_bytes(2, "big") + octets)
    records: list[Record] = []
    try:
        while len(records) < 2 or records[-1] != records[0]:
            message = await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
            first = not records
            records += (await asyncio.to_thread(read_message, message)).answer
            if first:
                midway()
    finally:
        writer.close()
        await writer.wait_closed()
    return records


async def query_until_done(server: NameServer, work: asyncio.Task[Any]) -> list[float]:
    """Query until the work is done. Return the CPU time that this process used during each query."""
    durations_s = []
    message = dns.message.make_query("h5.edit.test", "A", flags=0)
    while not work.done():
        began_s = time.process_time()
        await query_udp(message, HOST, 30, server.ports[0])
        durations_s.append(time.process_time() - began_s)
    return durations_s


async def address_of(server: NameServer) -> str:
    message = dns.message.make_query(f"h77.{ZONE}", "A", flags=0)
    reply = await query_udp(message, HOST, 30, server.ports[0])
    return str(reply.answer[0][0]) if reply.answer else dns.rcode.to_text(reply.rcode())


@pytest.mark.slow
async def test_outgoing_axfr_is_unaffected_by_concurrent_update(versions: tuple[Zone, Zone], tmp_path: Path) -> None:
    async with serving(versions[0], tmp_path) as server:
        work = asyncio.create_task(fetch_axfr(server.ports[0], lambda: server.catalog.replace(versions[1])))
        durations_s = await query_until_done(server, work)
        addresses = [record.rdata for record in work.result() if record.rdtype == rdtype.A]
        assert len(set(addresses)) == COUNT
        assert {int.from_bytes(each, "big") >> 20 for each in addresses} == {1}
        assert await address_of(server) == "0.32.0.77"
        assert len(durations_s) > 50
        assert max(durations_s) < max(MAX_WAIT_S, MAX_WAIT_SHARE * sum(durations_s))


@pytest.mark.slow
async def test_nsd_receives_complete_large_zone(versions: tuple[Zone, Zone], tmp_path: Path) -> None:
    port = free_port()
    async with (
        serving(versions[0], tmp_path, port) as server,
        run_daemon("nsd", tmp_path / "nsd", Role(ZONE, primary=server.ports[0]), port=port) as daemon,
    ):
        await wait_for_serial(daemon.port, ZONE, 1)
        server.catalog.replace(versions[1])
        await wait_for_serial(daemon.port, ZONE, 2)
        theirs, ours = await fetch_axfr(daemon.port), await fetch_axfr(server.ports[0])
        assert sorted(theirs) == sorted(ours)
        assert len(ours) == COUNT + 3
