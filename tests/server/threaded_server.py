"""Helpers that run a name server in its own thread, so that tests can use blocking sockets."""

import asyncio
import contextlib
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import uvloop

from server.app import NameServer
from server.config import Address, ServerConfig, ZoneFile
from tests.server.async_server import ANY_PORT
from tests.server.client import DnsClient
from tools.polling import wait_until

TIMEOUT_S = 60.0
ZONES = Path(__file__).parent / "zones"
ALL_ZONES = tuple(ZoneFile(path) for path in sorted(ZONES.glob("*.zone")))


@dataclass
class ThreadedServer:
    """A running server and its event loop."""

    server: NameServer
    loop: asyncio.AbstractEventLoop
    stop_requested: asyncio.Event

    @property
    def target(self) -> DnsClient:
        return target(self.server.addresses[0])

    @property
    def tls_target(self) -> DnsClient:
        return target(self.server.tls_addresses[0])

    def reload(self) -> None:
        asyncio.run_coroutine_threadsafe(self.server.reload(), self.loop).result(TIMEOUT_S)

    def read[T](self, value: Callable[[], T]) -> T:
        """Call a function on the server's event loop and return its result."""

        async def step() -> T:
            return value()

        return asyncio.run_coroutine_threadsafe(step(), self.loop).result(TIMEOUT_S)

    def wait_until(self, condition: Callable[[], object], description: str) -> None:
        """Poll a condition on the server's event loop until it is true."""
        asyncio.run_coroutine_threadsafe(wait_until(condition, description), self.loop).result()


def target(address: Address) -> DnsClient:
    host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(address.host, address.host)
    return DnsClient(host, address.port)


def config(**options: Any) -> ServerConfig:
    """Build a configuration that, by default, serves all test zones on a free loopback port."""
    return ServerConfig(**{"listen": (ANY_PORT,), "zone_files": ALL_ZONES, **options})


@contextmanager
def run_in_thread(server_config: ServerConfig) -> Iterator[ThreadedServer]:
    ready = threading.Event()
    found: list[ThreadedServer] = []
    failures: list[BaseException] = []

    async def serve() -> None:
        server, stop_requested = NameServer(server_config), asyncio.Event()
        try:
            await server.start()
            loop = asyncio.get_running_loop()
            found.append(ThreadedServer(server, loop, stop_requested))
            ready.set()
            await stop_requested.wait()
        finally:
            await server.stop()

    def run() -> None:
        try:
            uvloop.run(serve())
        except BaseException as error:  # noqa: BLE001 - re-raised in the test thread
            failures.append(error)
        finally:
            ready.set()

    thread = threading.Thread(target=run)
    thread.start()
    try:
        ready.wait(TIMEOUT_S)
        if not found:
            raise failures[0]
        yield found[0]
    finally:
        if found and thread.is_alive():
            with contextlib.suppress(RuntimeError):  # The loop may be closed if the test stopped the server.
                found[0].loop.call_soon_threadsafe(found[0].stop_requested.set)
        thread.join(TIMEOUT_S)
    if failures:
        raise failures[0]
