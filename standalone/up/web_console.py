"""Socket activation of the web console.

`up` only binds the port. The first connection starts `dns-api console` as a child process, so the console adds nothing
to startup and never competes with DNS or the controllers for the event loop. The child reads its token and then query
counts from standard input, and exits when that closes.
"""

from __future__ import annotations

import asyncio
import os
import secrets
import socket
import sys
import time
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import orjson
import structlog
from yarl import URL

DEFAULT_PORT: Final = 8053
SAMPLE_INTERVAL_S: Final = 5
MAX_SAMPLES: Final = 361

_log = structlog.get_logger(__name__)


class Sample(NamedTuple):
    """Cumulative response counts by server and RCODE, at a Unix time."""

    time_s: float
    counts: Mapping[str, Mapping[str, float]]


def bind(host: str, port: int) -> socket.socket:
    """Listen on `port`, or on a free port if that is unavailable. Raises OSError."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with suppress(OSError):
        return socket.create_server((host, port), family=family)
    return socket.create_server((host, 0), family=family)


def login_url(listener: socket.socket, token: str) -> str:
    host, port = listener.getsockname()[:2]
    host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
    return str(URL.build(scheme="http", host=host, port=port, path="/", query={"token": token}))


class ConsoleLauncher:
    """Starts the console on demand, and again if it exits."""

    def __init__(self, listener: socket.socket, kubeconfig: Path, count: Callable[[], Mapping[str, float]]) -> None:
        self._listener = listener
        self._kubeconfig = kubeconfig
        self._count = count
        self._token = secrets.token_urlsafe(24)
        self._unsent: deque[bytes] = deque(maxlen=MAX_SAMPLES)
        self.url = login_url(listener, self._token)

    async def run(self) -> None:
        loop, connecting = asyncio.get_running_loop(), asyncio.Event()
        while True:
            connecting.clear()
            loop.add_reader(self._listener.fileno(), connecting.set)
            try:
                while not connecting.is_set():
                    self._sample()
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

    def _sample(self) -> None:
        self._unsent.append(orjson.dumps([time.time(), {"up": self._count()}]) + b"\n")

    async def _run_child(self) -> None:
        fd = self._listener.fileno()
        # -P keeps modules in the working directory from being imported.
        arguments = ["-P", "-m", "cli.main", "console", f"--kubeconfig={self._kubeconfig}", f"--socket-fd={fd}"]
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
            child.stdin.write(f"{self._token}\n".encode())
            while child.returncode is None:
                child.stdin.write(b"".join(self._unsent))
                self._unsent.clear()
                await child.stdin.drain()
                await asyncio.sleep(SAMPLE_INTERVAL_S)
                self._sample()
        finally:
            child.stdin.close()
            with suppress(ProcessLookupError):
                child.kill()
            await child.wait()
