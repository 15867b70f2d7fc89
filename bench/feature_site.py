"""A running `dns-api up` with a client for each interface, and the cost of an action on it."""

from __future__ import annotations

import asyncio
import os
import re
import subprocess
import time
import urllib.request
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Final
from urllib.parse import urlencode

from bench import usage
from bench.standalone_process import COMMAND, StandaloneProcess, run_standalone
from lib.kube.client import Client
from lib.kube.config import connect
from tools.ports import free_port

TIMEOUT_S: Final = 900.0
_IDLE_INTERVAL_S: Final = 0.3
_IDLE_INTERVALS: Final = 4
"""Together, these outlast the pauses after which the controllers write statuses and the history."""


@dataclass(frozen=True, slots=True)
class Cost:
    """The CPU time of the command and of `dns-api up` with its console, and the sum of their peak memory."""

    cpu_s: float
    memory_mb: float


class Site:
    """An installation whose inputs have `size` record sets."""

    def __init__(self, up: StandaloneProcess, http_url: str, size: int, rng: Random) -> None:
        self.up = up
        self.http_url = http_url
        self.size = size
        self.rng = rng
        self._commands = Cost(0, 0)
        self._browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
        with self._browser.open(up.console_url, timeout=TIMEOUT_S) as response:
            self._console_root = response.url.rstrip("/")
            self._csrf = _find_field(response.read().decode(), "csrf")

    def path(self, name: str) -> Path:
        return self.up.directory / name

    def measure(self, action: Callable[[Site], object]) -> Cost:
        """Run an action, and wait for the work that follows it."""
        pid, self._commands = self.up.process.pid, Cost(0, 0)
        usage.reset_peak_memory(pid)
        before_s = usage.cpu_s(pid)
        action(self)
        usage.wait_until_idle(pid, _IDLE_INTERVAL_S, _IDLE_INTERVALS)
        used_s = usage.cpu_s(pid) - before_s
        return Cost(used_s + self._commands.cpu_s, usage.peak_memory_mb(pid) + self._commands.memory_mb)

    def run(self, line: str, exit_codes: tuple[int, ...] = (0,)) -> str:
        """Run a `dns-api` command in the site's directory, and return its output."""
        environment = os.environ | {"KUBECONFIG": str(self.up.kubeconfig), "XDG_STATE_HOME": str(self.up.directory)}
        output, errors = self.path("stdout"), self.path("stderr")
        with output.open("wb") as stdout, errors.open("wb") as stderr:
            command = (*COMMAND, *line.split())
            process = subprocess.Popen(command, cwd=self.up.directory, env=environment, stdout=stdout, stderr=stderr)
        _, status, used = os.wait4(process.pid, 0)  # Unlike `wait`, this returns the resources of one child.
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode not in exit_codes:
            text = output.read_text()[-1000:] + errors.read_text()[-1000:]
            raise RuntimeError(f"`dns-api {line}` exited with {process.returncode}: {text}")
        cpu_s = self._commands.cpu_s + used.ru_utime + used.ru_stime
        self._commands = Cost(cpu_s, max(self._commands.memory_mb, used.ru_maxrss / 1024))
        return output.read_text()

    def call(self, requests: Callable[[Client], Awaitable[object]]) -> None:
        """Send requests to the Kubernetes API."""

        async def send() -> None:
            async with connect(self.up.kubeconfig) as client:
                await requests(client)

        asyncio.run(send())

    def open(self, path: str, form: Mapping[str, str] | None = None) -> str:
        """Return a page of the console, or submit a form. Raises HTTPError."""
        data = None if form is None else urlencode({"csrf": self._csrf, **form}).encode()
        with self._browser.open(self._console_root + path, data, TIMEOUT_S) as response:
            return str(response.read().decode())

    def submit(self, path: str, form: Mapping[str, str]) -> None:
        """Submit a form and, if the console shows a plan first, apply that. Raises RuntimeError if nothing is saved."""
        page = self.open(path, form)
        if 'name="confirm"' in page:
            page = self.open(path, {**form, "confirm": _find_field(page, "confirm")})
        if 'role="status"' not in page or 'name="confirm"' in page:
            raise RuntimeError(f"the console did not apply the form {path}: {re.sub('<[^>]*>', ' ', page)[:2000]}")

    def wait_until(self, is_done: Callable[[], bool]) -> None:
        deadline_s = time.monotonic() + TIMEOUT_S
        while not is_done():
            if time.monotonic() > deadline_s:
                raise TimeoutError(f"the change was not served within {TIMEOUT_S:g} s")
            time.sleep(_IDLE_INTERVAL_S)


@contextmanager
def open_site(size: int, seed: int) -> Iterator[Site]:
    http = f"127.0.0.1:{free_port()}"
    options = (f"--dyndns={http}", "--ingress-source-enabled", "--log-level=error")
    with run_standalone(options=options, console="127.0.0.1:0") as up:
        yield Site(up, f"http://{http}", size, Random(seed))


def _find_field(page: str, name: str) -> str:
    return str(re.findall(rf'name="{name}" value="([^"]+)"', page)[0])
