"""Build and run the Rust load generator. dnsperf is too slow, at about 165,000 queries per second per core."""

import json
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any

from bench.name_server import LOAD_CORE, SERVER_CORE, ServerProcess
from bench.report import quarter_below
from tools.ports import free_port

CRATE_DIR = Path(__file__).resolve().parent / "generator"
ECHO_SHARE = quarter_below(0.87)
"""The share of the echo server's rate that dns-api must reach."""


@cache
def build_generator() -> str:
    """Build the generator with cargo and return the path of the binary."""
    subprocess.run(("cargo", "build", "--release", "--quiet"), cwd=CRATE_DIR, check=True)
    metadata = subprocess.run(
        ("cargo", "metadata", "--no-deps", "--format-version", "1"), cwd=CRATE_DIR, check=True, capture_output=True
    )
    return str(Path(json.loads(metadata.stdout)["target_directory"]) / "release" / "dns-load-generator")


def flood(port: int, queries: Path | str, duration_s: float, mode: int | str, core: int = LOAD_CORE) -> dict[str, Any]:
    """Run the generator and return its results. See generator/src/main.rs for the modes."""
    command = ("taskset", "-c", str(core), build_generator(), str(port), str(queries), str(duration_s), str(mode))
    result: dict[str, Any] = json.loads(subprocess.run(command, check=True, capture_output=True, text=True).stdout)
    return result


@contextmanager
def run_echo_server() -> Iterator[ServerProcess]:
    """Run a UDP echo server, which shows the machine's maximum throughput."""
    port = free_port()
    process = subprocess.Popen(("taskset", "-c", str(SERVER_CORE), build_generator(), "echo", str(port)))
    try:
        time.sleep(0.2)
        yield ServerProcess(port, process.pid)
    finally:
        process.kill()
        process.wait()
