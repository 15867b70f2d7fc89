"""The name server as a process of its own: signals in, exit status out.

Owns SIGHUP (read master files, keys, certificate and cookie secrets again), SIGTERM and SIGINT (answer what was asked, then end).
"""

from __future__ import annotations

import asyncio
import gc
import os
import resource
import signal
import sys
from contextlib import nullcontext
from typing import Any, Final

import structlog
import uvloop

from kube.errors import KubeError
from server.app import NameServer
from server.config import ServerConfig
from server.listening.sockets import ListenError
from server.listening.tls import CertificateError
from server.observe.dnstap import DnstapMissingError
from server.protocol.cookie import CookieSecretError
from server.protocol.keyring import KeyFileError
from server.sources.hosted.cache import CacheError
from server.zone.validation import InvalidZoneError
from zonemodel.zonefile.codec import ZoneFileError

STARTUP_ERRORS: Final = (
    CacheError,
    CertificateError,
    CookieSecretError,
    DnstapMissingError,
    KeyFileError,
    KubeError,
    ListenError,
    ZoneFileError,
    InvalidZoneError,
)
"""What can keep a server from starting and is no fault of the program."""

log = structlog.get_logger(__name__)


def run(config: ServerConfig, *, ready_fd: int | None = None) -> int:
    """Serve until SIGTERM or SIGINT; return the exit status. What keeps the server from starting goes to standard error.

    The client, if there is one, is opened and closed here.
    Once the server answers, its addresses are written to `ready_fd`, one a line, those for TLS behind the word `tls`, and the
    descriptor is closed.
    """
    raise_open_file_limit()
    try:
        uvloop.run(_open_and_serve(config, ready_fd))
    except STARTUP_ERRORS as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    return 0


def raise_open_file_limit() -> None:
    """Take all the file descriptors that the system lets this process have: each TCP client needs one."""
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))


async def _open_and_serve(config: ServerConfig, ready_fd: int | None) -> None:
    async with config.client or nullcontext():
        await _serve(config, ready_fd)


async def _serve(config: ServerConfig, ready_fd: int | None) -> None:
    server = NameServer(config)
    loop = asyncio.get_running_loop()
    stop_requested = asyncio.Event()
    reload_requested = asyncio.Event()
    for signum in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(signum, stop_requested.set)
    # before the first answer, which may bring the first signal
    loop.add_signal_handler(signal.SIGHUP, reload_requested.set)
    await server.start()
    gc.collect()
    gc.freeze()  # zones stay: walking them again and again would only delay replies
    stop_task: asyncio.Future[Any] = asyncio.create_task(stop_requested.wait())
    reload_task = asyncio.create_task(_reload_loop(server, reload_requested))
    try:
        _signal_ready(server, ready_fd)
        await asyncio.wait([stop_task, server.failed], return_when=asyncio.FIRST_COMPLETED)
    finally:
        stop_task.cancel()
        reload_task.cancel()
        await asyncio.wait([reload_task])
        await server.stop()
    if server.failed.done():
        server.failed.result()


async def _reload_loop(server: NameServer, requested: asyncio.Event) -> None:
    """Reload once for all the signals that came since the last time: each sees what was on disk when it was sent, or newer."""
    while True:
        await requested.wait()
        requested.clear()
        await _reload(server)


async def _reload(server: NameServer) -> None:
    try:
        await server.reload()
    except Exception:  # the process edge: a fault in reading must not end the answering
        log.exception("reading files again failed")


def _signal_ready(server: NameServer, ready_fd: int | None) -> None:
    if ready_fd is not None:
        lines = [
            *(f"{address}\n" for address in server.addresses),
            *(f"tls {tls_address}\n" for tls_address in server.tls_addresses),
        ]
        os.write(ready_fd, "".join(lines).encode())
        os.close(ready_fd)
