"""The event loop of the long-running processes."""

import asyncio
import socket
from collections.abc import Coroutine
from typing import Any, override

import uvloop

from lib.base.address import is_address


class EventLoop(uvloop.Loop):
    """A uvloop on which connections to IP addresses do not depend on the resolver.

    uvloop's `sock_connect`, which aiohttp uses, looks up even an IP address in libuv's thread pool. That pool runs two
    lookups at a time and cannot cancel them. While the cluster's DNS is down, the lookups of one Service name would
    therefore keep a process from reaching the API server.
    """

    @override
    async def getaddrinfo(
        self,
        host: str | bytes | None,
        port: str | bytes | int | None,
        *,
        family: int = 0,
        type: int = 0,
        proto: int = 0,
        flags: int = 0,
    ) -> Any:
        if isinstance(host, str) and is_address(host):
            return socket.getaddrinfo(host, port, family, type, proto, flags | socket.AI_NUMERICHOST)
        return await super().getaddrinfo(host, port, family=family, type=type, proto=proto, flags=flags)


def run_event_loop[T](main: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine on a new EventLoop, and return its result."""
    with asyncio.Runner(loop_factory=EventLoop) as runner:
        return runner.run(main)
