"""Run `dns-api up` as a subprocess for benchmarks."""

import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Final

from bench import usage
from tools.process import ROOT

START_TIMEOUT_S: Final = 60
COMMAND: Final = (sys.executable, str(ROOT / "dns_api/__main__.py"))
"""The `dns-api` command. Unlike `python -m`, it does not depend on the working directory."""


@dataclass(frozen=True, slots=True)
class StandaloneProcess:
    """A running `dns-api up` process and its endpoints."""

    process: subprocess.Popen[str]
    kubeconfig: Path
    api_url: str
    dns_port: int
    directory: Path
    console_url: str = ""

    def peak_memory_mb(self) -> float:
        """Return the peak resident set size (VmHWM)."""
        return usage.peak_memory_mb(self.process.pid)

    def memory_mb(self) -> float:
        """Return the current resident set size."""
        return usage.memory_mb(self.process.pid)


@contextmanager
def run_standalone(
    *manifests: Path,
    options: Sequence[str] = (),
    directory: Path | None = None,
    entry: Sequence[str] = COMMAND,
    console: str = "off",
) -> Iterator[StandaloneProcess]:
    """Run `dns-api up` on free ports with its data under `directory`, which defaults to a temporary one."""
    with tempfile.TemporaryDirectory(prefix="dns-api-bench-") as name:
        directory = directory or Path(name)
        command = [*entry, "up", "--data-dir", str(directory / "data")]
        command += ["--api", "127.0.0.1:0", "--dns", "127.0.0.1:0", f"--console={console}", *options]
        for path in manifests:
            command += ["-f", str(path)]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        try:
            assert process.stdout is not None
            addresses = read_addresses(process.stdout)
            drain = threading.Thread(target=_drain, args=(process.stdout,), daemon=True)
            drain.start()
            yield StandaloneProcess(
                process,
                directory / "data" / "kubeconfig",
                addresses["API"],
                int(addresses["DNS"].rsplit(":", 1)[1]),
                directory,
                addresses.get("console", ""),
            )
        finally:
            process.terminate()
            process.wait(START_TIMEOUT_S)


def read_addresses(stream: IO[str]) -> dict[str, str]:
    """Wait until `dns-api up` is ready, and return the addresses that it printed."""
    addresses: dict[str, str] = {}
    for line in stream:
        fields = line.split()
        if len(fields) >= 2 and fields[0] in {"API", "DNS", "console"}:
            addresses[fields[0]] = fields[1]
        if line.startswith("Stop with"):
            return addresses
    raise RuntimeError("dns-api up exited before it was ready; see the errors above")


def _drain(stream: IO[str]) -> None:
    for _ in stream:
        pass
