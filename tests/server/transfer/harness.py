"""Helpers that run dns-api as a primary and request transfers from it."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import dns.asyncquery
import dns.flags
import dns.message
import dns.name
import dns.opcode
import dns.rcode
import dns.rdataclass
import dns.rdatatype
import dns.rrset

from lib.zonemodel.records.model import name_text
from server.answer.query import Query
from server.app import NameServer
from server.config import Address, ServerConfig, ZoneFile
from server.protocol.wire import Question, Transport
from server.transfer.config import TransferConfig
from server.transfer.message_writer import TransferEncoder
from server.transfer.service import TransferService
from server.zone.catalog import Catalog
from tests.server.async_server import run_server
from tests.server.client import query_udp
from tests.server.transfer.daemon import KEY_LINE, KEY_NAME
from tests.server.transfer.zone import MutableZone, keyring
from tests.server.zone_strategy import APEX
from tests.support.name_servers import HOST

ZONE = "edit.test"
TIMEOUT_S = 30.0


@asynccontextmanager
async def run_primary(
    zone: MutableZone, folder: Path, port: int = 0, **transfer: Any
) -> AsyncIterator[tuple[NameServer, Path]]:
    """Serve `zone` from a master file. Keyword arguments are passed to TransferConfig."""
    keys, file = folder / "keys", folder / "edit.zone"
    keys.write_text(KEY_LINE)
    zone.write(file)
    config = ServerConfig(
        (Address(HOST, port),),
        zone_files=(ZoneFile(file),),
        cache_dir=folder / "cache",
        transfer=TransferConfig(key_files=(keys,), **transfer),
    )
    async with run_server(config) as server:
        yield server, file


async def edit(server: NameServer, zone: MutableZone, file: Path, changes: int = 5) -> None:
    """Make random changes to the zone and reload the server."""
    zone.edit(changes)
    zone.write(file)
    await server.reload()


def query(kind: str, name: str = ZONE, *, serial: int | None = None, signed: bool = False) -> dns.message.Message:
    """Build a request. `serial` is the client's serial for IXFR."""
    message = dns.message.make_query(name, kind, flags=0, use_edns=False)
    if serial is not None:
        soa = dns.rrset.from_text(name + ".", 0, "IN", "SOA", f". . {serial} 0 0 0 0")
        message.authority.append(soa)
    if signed:
        message.use_tsig(keyring(), dns.name.from_text(KEY_NAME))
    return message


async def send_udp(server: NameServer, message: dns.message.Message) -> dns.message.Message:
    return await query_udp(message, HOST, TIMEOUT_S, server.ports[0])


async def send_tcp(server: NameServer, message: dns.message.Message) -> dns.message.Message:
    """Return the first message of the response."""
    return await dns.asyncquery.tcp(message, HOST, TIMEOUT_S, server.ports[0])


async def stream(
    server: NameServer, message: dns.message.Message, count: int | None = None
) -> list[dns.message.Message]:
    """Read `count` response messages over TCP, or the entire transfer, with one record per RRset."""
    reader, writer = await asyncio.open_connection(HOST, server.ports[0])
    try:
        octets = message.to_wire()
        writer.write(len(octets).to_bytes(2, "big") + octets)
        found: list[dns.message.Message] = []
        async with asyncio.timeout(TIMEOUT_S):
            while len(found) != count:
                size = int.from_bytes(await reader.readexactly(2), "big")
                found.append(dns.message.from_wire(await reader.readexactly(size), one_rr_per_rrset=True))
                if count is None and _is_complete([rrset for each in found for rrset in each.answer]):
                    break
        return found
    finally:
        writer.close()
        await writer.wait_closed()


def _is_complete(records: list[dns.rrset.RRset]) -> bool:
    if not records:
        return True
    same = [each for each in records if each.rdtype == dns.rdatatype.SOA and each[0] == records[0][0]]
    is_ixfr = len(records) > 1 and records[1].rdtype == dns.rdatatype.SOA
    return records[-1].rdtype == dns.rdatatype.SOA and len(same) == (3 if is_ixfr else 2)


def serials(messages: list[dns.message.Message]) -> list[int]:
    """Return the serials of a response's SOA records, in order."""
    return [rrset[0].serial for each in messages for rrset in each.answer if rrset.rdtype == dns.rdatatype.SOA]


def build_service(catalog: Catalog) -> TransferService:
    return TransferService(TransferConfig(), catalog, None, (), lambda *_: None, 1232, TransferEncoder())


def build_request(kind: str, opcode: dns.opcode.Opcode = dns.opcode.QUERY, serial: int | None = None) -> Query:
    message = query(kind, name_text(APEX), serial=serial)
    message.set_opcode(opcode)
    question = Question(APEX, message.question[0].rdtype, 1, 12 + len(APEX) + 4)
    return Query(message.to_wire(), HOST, Transport.UDP, question)
