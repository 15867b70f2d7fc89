"""A running `dns-api up` with a client for each interface, and the cost of an action on it."""

import asyncio
import os
import re
import subprocess
import time
import urllib.request
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Final
from urllib.parse import urlencode

import dns.message
import dns.query

from bench import usage, workload
from bench.feature_inputs import ingresses
from bench.standalone_process import COMMAND, StandaloneProcess, run_standalone
from controllers.api.group import RECORD_SETS
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.objects import ResourceRef
from tools.ports import free_port

TIMEOUT_S: Final = 900.0
_INGRESSES: Final = ResourceRef("networking.k8s.io", "v1", "ingresses", "Ingress")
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

    def __init__(self, up: StandaloneProcess, http_url: str, size: int, rng: Random, entry: Sequence[str]) -> None:
        self.up = up
        self.http_url = http_url
        self.size = size
        self.rng = rng
        self._entry = entry
        self._commands = Cost(0, 0)
        self._browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
        self._console_root = self._csrf = ""

    def log_in(self) -> None:
        """Log in to the console, which starts its process."""
        with self._browser.open(self.up.console_url, timeout=TIMEOUT_S) as response:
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
            command = (*self._entry, *line.split())
            process = subprocess.Popen(command, cwd=self.up.directory, env=environment, stdout=stdout, stderr=stderr)
        memory_mb = usage.follow_peak_memory_mb(process.pid)
        _, status, used = os.wait4(process.pid, 0)  # Unlike `wait`, this returns the resources of one child.
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode not in exit_codes:
            text = output.read_text()[-1000:] + errors.read_text()[-1000:]
            raise RuntimeError(f"`dns-api {line}` exited with {process.returncode}: {text}")
        cpu_s = self._commands.cpu_s + used.ru_utime + used.ru_stime
        self._commands = Cost(cpu_s, max(self._commands.memory_mb, memory_mb))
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

    def is_served(self, name: str) -> bool:
        return bool(dns.query.udp(dns.message.make_query(name, "A"), "127.0.0.1", TIMEOUT_S, self.up.dns_port).answer)

    def count_record_sets(self) -> int:
        async def count() -> int:
            async with connect(self.up.kubeconfig) as client:
                return sum([len(page.items) async for page in client.list_pages(RECORD_SETS)])

        return asyncio.run(count())

    def publish_ingresses(self, domain: str, count: int) -> None:
        """Create Ingresses with one hostname each, and wait until all are served."""
        manifests = list(ingresses(self.rng, domain, count))
        self.call(lambda client: workload.create_all(client, manifests, _INGRESSES))
        for manifest in manifests:
            self.wait_until_served(manifest["spec"]["rules"][0]["host"])

    def wait_until_served(self, name: str) -> None:
        deadline_s = time.monotonic() + TIMEOUT_S
        while not self.is_served(name):
            if time.monotonic() > deadline_s:
                raise TimeoutError(f"{name} was not served within {TIMEOUT_S:g} s")
            time.sleep(_IDLE_INTERVAL_S)


@contextmanager
def open_site(size: int, seed: int, *, options: Sequence[str] = (), entry: Sequence[str] = COMMAND) -> Iterator[Site]:
    http = f"127.0.0.1:{free_port()}"
    options = (f"--dyndns={http}", "--log-level=error", *options)
    with run_standalone(options=options, entry=entry, console="127.0.0.1:0") as up:
        yield Site(up, f"http://{http}", size, Random(seed), entry)


def _find_field(page: str, name: str) -> str:
    return str(re.findall(rf'name="{name}" value="([^"]+)"', page)[0])
