"""Name servers to probe: NSD, Knot or BIND with zones that a test edits, and one that never answers."""

import asyncio
import os
import socket
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path

from controllers.probe.address import Address
from tests.support.name_servers import HOST, ThirdPartyServer

HEAD = """$ORIGIN {zone}.
$TTL 300
@ IN SOA ns1.{zone}. hostmaster.{zone}. {serial} 3600 600 86400 60
"""


def zone_text(zone: str, body: str, serial: int = 1, names: tuple[str, ...] = ("ns1", "ns2")) -> str:
    """Build a zone file with SOA and NS records followed by `body`."""
    servers = "".join(f"@ IN NS {name}.{zone}.\n" for name in names)
    return HEAD.format(zone=zone, serial=serial) + servers + body


class ReferenceServer(ThirdPartyServer):
    @property
    def address(self) -> Address:
        return Address(self.host, self.port)

    def write_zone(self, zone: str, text: str) -> Path:
        file = self.folder / f"{zone or 'root'}.zone"
        file.write_text(text)
        return file

    async def start_again(self, zone: str) -> None:
        """Start a stopped server, and wait until it serves the zone."""
        self.process.start()
        await asyncio.to_thread(self.wait_until_serving, zone)

    async def edit(self, zone: str, text: str, serial: int) -> None:
        """Replace a zone file and wait until the new serial is served."""
        file = self.write_zone(zone, text)
        # Some servers reload a file only if its mtime has advanced by a second.
        later = time.time() + serial
        os.utime(file, (later, later))
        self.reload()
        await asyncio.to_thread(self.wait_until_serving, zone, serial)


@asynccontextmanager
async def run_reference_server(
    kind: str, folder: Path, zones: dict[str, str], host: str = HOST, port: int = 0
) -> AsyncIterator[ReferenceServer]:
    server = ReferenceServer(kind, folder, port, host)
    files = {zone: server.write_zone(zone, text) for zone, text in zones.items()}
    with server.running(server.static_configuration(files)):
        await asyncio.to_thread(server.wait_until_serving, next(iter(zones)))
        yield server


@contextmanager
def blackhole_server(host: str = "127.0.0.1", port: int = 0) -> Iterator[Address]:
    """Bind a UDP socket that never responds."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.bind((host, port))
        yield Address(host, int(sock.getsockname()[1]))
