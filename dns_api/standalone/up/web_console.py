"""Socket activation of the web console.

`up` only binds the port. The first connection starts `dns-api console` as a child process, so the console adds nothing
to startup and never competes with DNS or the controllers for the event loop. The child reads its settings and then query
counts from standard input, and exits when that closes.
"""

import asyncio
import os
import socket
import sys
from collections import deque
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple

import orjson
import structlog
from yarl import URL

from dns_api.standalone.up.console_login import LOGIN_FILE, LoginStore
from dns_api.standalone.up.console_tls import ConsoleCertificate
from lib.base import system

if TYPE_CHECKING:  # The console imports this module, but needs no controllers.
    from dns_api.standalone.up.config import UpConfig

DEFAULT_PORT: Final = 8053
SAMPLE_INTERVAL_S: Final = 5
MAX_SAMPLES: Final = 361

_log = structlog.get_logger(__name__)


class Sample(NamedTuple):
    """The result of `server.monitoring.count_traffic` for each server, at a Unix time."""

    time_s: float
    counts: Mapping[str, Mapping[str, float]]


def bind(host: str, port: int) -> socket.socket:
    """Listen on `port`, or on a free port if that is unavailable. Raises OSError."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with suppress(OSError):
        return socket.create_server((host, port), family=family)
    return socket.create_server((host, 0), family=family)


def origin_of(listener: socket.socket, certificate: ConsoleCertificate | None = None) -> str:
    host, port = listener.getsockname()[:2]
    host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
    if certificate:
        return str(URL.build(scheme="https", host=certificate.find_host(host), port=port))
    return str(URL.build(scheme="http", host=host, port=port))


def _is_journal() -> bool:
    """Return whether standard output goes to systemd's journal, which other users can read (systemd.exec(5))."""
    with suppress(OSError):
        status = os.fstat(1)
        return os.environ.get("JOURNAL_STREAM") == f"{status.st_dev}:{status.st_ino}"
    return False


class ConsoleLauncher:
    """Starts the console on demand, and again if it exits."""

    def __init__(
        self,
        listener: socket.socket,
        config: UpConfig,
        count: Callable[[], Awaitable[Mapping[str, Mapping[str, float]] | None]],
    ) -> None:
        self._listener = listener
        self._config = config
        self._count = count
        self._login_file = config.data_dir / LOGIN_FILE
        self._logins = LoginStore.open(self._login_file, origin_of(listener, config.console_certificate))
        self._unsent: deque[bytes] = deque(maxlen=MAX_SAMPLES)

    @property
    def url(self) -> str:
        """The sign-in URL, or how to get it if printing it would put the token in a log."""
        login = self._logins.current()
        return f"{login.origin} (to sign in, run `dns-api console --url`)" if _is_journal() else login.url

    def _format_settings(self) -> bytes:
        certificate = self._config.console_certificate
        files = [certificate.chain, certificate.key] if certificate else None
        proxy_secret = self._config.console_proxy_secret.hex()
        return orjson.dumps([self._logins.current(), self._login_file, files, proxy_secret], default=str) + b"\n"

    async def run(self) -> None:
        loop, connecting = asyncio.get_running_loop(), asyncio.Event()
        while True:
            connecting.clear()
            loop.add_reader(self._listener.fileno(), connecting.set)
            try:
                while not connecting.is_set():
                    await self._sample()
                    with suppress(TimeoutError):
                        async with asyncio.timeout(SAMPLE_INTERVAL_S):
                            await connecting.wait()
            finally:
                loop.remove_reader(self._listener.fileno())
            try:
                await self._run_child()
            except (OSError, RuntimeError) as error:  # uvloop raises RuntimeError for a closed pipe.
                _log.warning("The web console failed; it restarts on the next request.", error=str(error))
                await asyncio.sleep(SAMPLE_INTERVAL_S)

    async def _sample(self) -> None:
        if (counts := await self._count()) is not None:
            self._unsent.append(orjson.dumps([system.time(), counts]) + b"\n")

    async def _run_child(self) -> None:
        fd = self._listener.fileno()
        # -P keeps modules in the working directory from being imported.
        arguments = [
            "-P",
            "-m",
            "dns_api.cli.main",
            "console",
            f"--kubeconfig={self._config.kubeconfig}",
            f"--socket-fd={fd}",
        ]
        child = await asyncio.create_subprocess_exec(
            sys.executable,
            *arguments,
            stdin=asyncio.subprocess.PIPE,
            pass_fds=[fd],
            start_new_session=True,
            env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},  # Includes the entry that the launcher adds.
        )
        assert child.stdin is not None
        try:
            child.stdin.write(self._format_settings())
            while child.returncode is None:
                child.stdin.write(b"".join(self._unsent))
                self._unsent.clear()
                await child.stdin.drain()
                await asyncio.sleep(SAMPLE_INTERVAL_S)
                await self._sample()
        finally:
            child.stdin.close()
            with suppress(ProcessLookupError):
                child.kill()
            await child.wait()
