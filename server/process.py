"""The name server process. SIGHUP reloads its files; SIGTERM and SIGINT shut it down gracefully."""

import asyncio
import gc
import os
import resource
import signal
import sys
from contextlib import nullcontext
from typing import Any, Final

import structlog

from lib.base.event_loop import run_event_loop
from lib.kube.errors import KubeError
from lib.zonemodel.zonefile.reader import ZoneFileError
from server.app import NameServer
from server.config import ServerConfig
from server.listening.sockets import ListenError
from server.listening.tls import CertificateError, CertificateStore
from server.observe.dnstap import DnstapMissingError
from server.protocol.cookie import CookieSecretError, read_secrets
from server.protocol.keyring import KeyFileError, read_keys
from server.sources.files import ZoneFileSource
from server.storage import CacheError
from server.zone.catalog import Catalog
from server.zone.validation import InvalidZoneError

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
"""Configuration and environment errors, which are reported without a traceback."""

log = structlog.get_logger(__name__)


async def check_files(config: ServerConfig) -> None:
    """Read the files that a start would read, without opening a socket. Raises one of STARTUP_ERRORS."""
    read_keys(config.transfer.key_files)
    if config.cookie_secrets is not None:
        read_secrets(config.cookie_secrets)
    if config.tls is not None:
        CertificateStore(config.tls)
    await ZoneFileSource(config.zone_files, config.zone_dirs, Catalog()).load()


def run(config: ServerConfig, *, ready_fd: int | None = None) -> int:
    """Serve until SIGTERM or SIGINT and return the exit status. Startup errors are printed to stderr.

    This opens and closes `config.client`. Once the server is answering, it writes its addresses to `ready_fd`,
    one per line with TLS addresses prefixed by `tls`, and closes the descriptor.
    """
    raise_open_file_limit()
    try:
        run_event_loop(_open_and_serve(config, ready_fd))
    except STARTUP_ERRORS as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    return 0


def raise_open_file_limit() -> None:
    """Raise the soft open file limit to the hard limit, because each TCP connection needs a descriptor."""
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
    # Install this before starting: a SIGHUP can arrive as soon as the server answers.
    loop.add_signal_handler(signal.SIGHUP, reload_requested.set)
    await server.start()
    gc.collect()
    gc.freeze()  # Zones are long-lived, and rescanning them would add latency.
    stop_task: asyncio.Future[Any] = asyncio.create_task(stop_requested.wait())
    reload_task = asyncio.create_task(_reload_on_request(server, reload_requested))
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


async def _reload_on_request(server: NameServer, requested: asyncio.Event) -> None:
    """Reload on request. Signals that arrive during a reload are coalesced into one more reload."""
    while True:
        await requested.wait()
        requested.clear()
        await _reload(server)


async def _reload(server: NameServer) -> None:
    try:
        await server.reload()
    except Exception:  # A failed reload must not stop the server.
        log.exception("Reload failed.")


def _signal_ready(server: NameServer, ready_fd: int | None) -> None:
    if ready_fd is not None:
        lines = [
            *(f"{address}\n" for address in server.addresses),
            *(f"tls {tls_address}\n" for tls_address in server.tls_addresses),
        ]
        os.write(ready_fd, "".join(lines).encode())
        os.close(ready_fd)
