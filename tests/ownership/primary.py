"""BIND and Knot primaries that accept TSIG-signed updates on loopback, and a lossy TCP proxy."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

import dns.asyncquery
import dns.message
import dns.name
import dns.opcode
import dns.rdatatype
import dns.tsig

from lib.base import system
from lib.zonemodel.name import Fqdn
from ownership.backends.rfc2136 import Rfc2136Backend
from tests.server.transfer.daemon import KEY
from tests.support.name_servers import HOST, ThirdPartyServer

ZONE = Fqdn("example.com")
ZONE_TEXT = f"""$ORIGIN {ZONE}.
$TTL 300
@ IN SOA ns hostmaster 1 3600 600 86400 60
@ IN NS ns
ns IN A 192.0.2.53
www IN A 192.0.2.1
*.wild IN TXT "anything"
"""


KINDS = ("bind", "knot")


@dataclass(frozen=True, slots=True)
class Primary:
    """A running primary server."""

    port: int
    zone_file: Path

    def backend(self, key: dns.tsig.Key | None = KEY, port: int | None = None) -> Rfc2136Backend:
        return Rfc2136Backend(ZONE, HOST, self.port if port is None else port, key, system=system)

    async def query(self, name: str, kind: str = "TXT") -> list[bytes]:
        """Return a name's TXT values using an unsigned query."""
        reply = await dns.asyncquery.tcp(dns.message.make_query(name, kind), HOST, 5.0, self.port)
        return [b"".join(rdata.strings) for rrset in reply.answer for rdata in rrset]


@asynccontextmanager
async def run_primary(kind: str, folder: Path, zone_text: str = ZONE_TEXT) -> AsyncIterator[Primary]:
    server = ThirdPartyServer(kind, folder)
    zone_file = folder / "zone"
    zone_file.write_text(zone_text)
    with server.running(server.updatable_configuration({ZONE: zone_file}, KEY)):
        await asyncio.to_thread(server.wait_until_serving, ZONE)
        yield Primary(server.port, zone_file)


class LossyProxy:
    """A DNS proxy that drops the requests or replies that `loses` selects."""

    def __init__(self, port: int, loses: Callable[[bytes], str | None]) -> None:
        self._port = port
        self._loses = loses
        self.lost = 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            request = await _message(reader)
            dropped = self._loses(request)
            if dropped != "request":
                server_reader, server_writer = await asyncio.open_connection(HOST, self._port)
                server_writer.write(len(request).to_bytes(2, "big") + request)
                reply = await _message(server_reader)
                server_writer.close()
                if dropped is None:
                    writer.write(len(reply).to_bytes(2, "big") + reply)
                    await writer.drain()
            self.lost += dropped is not None
        except OSError, EOFError:
            pass
        finally:
            writer.close()


@asynccontextmanager
async def lossy(port: int, loses: Callable[[bytes], str | None]) -> AsyncIterator[tuple[LossyProxy, int]]:
    link = LossyProxy(port, loses)
    server = await asyncio.start_server(link.serve, HOST, 0)
    async with server:
        yield link, server.sockets[0].getsockname()[1]


def is_update(request: bytes) -> bool:
    return (request[2] >> 3) & 0xF == dns.opcode.UPDATE


async def _message(reader: asyncio.StreamReader) -> bytes:
    length = int.from_bytes(await reader.readexactly(2), "big")
    return await reader.readexactly(length)
