"""Servers for health checks to look at."""

import asyncio
from contextlib import closing, suppress
from typing import Final

from tests.simulator.cluster import Object
from tests.simulator.world import Process, World

WEB: Final = "web"
"""The name of their processes."""
BLUE, GREEN, BACKUP = WEB_ADDRESSES = "198.51.100.1", "198.51.100.2", "198.51.100.3"
BLUE_IPV6: Final = "2001:db8:c::1"
CHECK: Final[Object] = {"protocol": "HTTP", "expectedStatuses": [401], "intervalSeconds": 2, "timeoutSeconds": 1}
NOTICED_S: Final = 12.0
"""Long enough for CHECK to reach a threshold for every value, and for the result to be published."""


def start_web_server(world: World, address: str) -> Process:
    """Start a server that answers 401 on port 80."""

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            await reader.read(4096)
            writer.write(b"HTTP/1.1 401 Unauthorized\r\n\r\n")

    async def serve() -> None:
        with closing(await asyncio.start_server(respond, address, 80)):
            await asyncio.Future()

    return world.spawn(WEB, serve(), address=address)
