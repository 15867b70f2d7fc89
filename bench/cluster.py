"""Time and manager memory needed to program 10,000 RecordSets in 100 zones on a real kube-apiserver and etcd.

Time runs from the first request until the last RecordSet is Programmed. The manager and name server are separate
processes, and admission webhooks are not installed. Requires the control plane binaries from `make tools`.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Final

from bench.report import Measurement
from bench.workload import apply_zones, wait_until_programmed
from kube.config import connect
from standalone.up.config import SERVER_NAME, SYSTEM_NAMESPACE
from standalone.up.install import install, publish_server_endpoint
from tools.control_plane import run_control_plane
from tools.ports import free_port

ZONES: Final = 100
RECORDS_PER_ZONE: Final = 100
TARGET_S: Final = 300.0
MEMORY_MB: Final = 600.0
STOP_TIMEOUT_S: Final = 30.0
POD_ADDRESS: Final = "192.0.2.53"
"""A placeholder endpoint address that is never queried. kube-apiserver rejects loopback addresses."""
POLL_S: Final = 2.0
"""Listing all RecordSets takes about a second, so frequent polling would distort the result."""
BIN_DIR: Final = Path(os.environ.get("DNS_API_KUBE_PROGRAMS", Path(sys.prefix) / "bin"))
MANAGER_ARGS: Final = (
    "manager",
    "--hosted-controller-enabled",
    "--no-route53-controller-enabled",
    "--no-cloudflare-controller-enabled",
)
CLI_COMMAND: Final = (sys.executable, "-m", "cli.main")


def measure() -> Iterator[Measurement]:
    if not (BIN_DIR / "kube-apiserver").exists():
        print(f"  skipped: {BIN_DIR / 'kube-apiserver'} not found; run `make tools`", flush=True)
        return
    with tempfile.TemporaryDirectory(prefix="dns-api-bench-") as name, run_control_plane(BIN_DIR, Path(name)):
        yield from _measure_cluster(Path(name))


def _measure_cluster(directory: Path) -> Iterator[Measurement]:
    kubeconfig = directory / "kubeconfig"
    port = free_port()
    asyncio.run(_install(kubeconfig, port))
    server = ["server", "--listen", f"127.0.0.1:{port}", "--name", SERVER_NAME]
    with _run_process("server", server, directory), _run_process("manager", list(MANAGER_ARGS), directory) as manager:
        created, programmed = asyncio.run(_load(kubeconfig))
        title = f"{ZONES * RECORDS_PER_ZONE:,} RecordSets in {ZONES} zones, kube-apiserver"
        yield Measurement(f"{title}: created", created, "s")
        yield Measurement(f"{title}: all Programmed", programmed, "s", TARGET_S)
        yield Measurement(f"{title}: manager peak memory", _peak_memory_mb(manager), "MB", MEMORY_MB)


async def _install(kubeconfig: Path, port: int) -> None:
    async with connect(kubeconfig, field_manager="bench") as client:
        await install(client)
        await publish_server_endpoint(client, POD_ADDRESS, port)


async def _load(kubeconfig: Path) -> tuple[float, float]:
    """Return the seconds until all RecordSets are created, and until all are Programmed."""
    async with connect(kubeconfig, field_manager="bench") as client:
        started = time.monotonic()
        await apply_zones(client, ZONES, RECORDS_PER_ZONE)
        created = time.monotonic() - started
        await wait_until_programmed(client, ZONES * RECORDS_PER_ZONE, 2 * TARGET_S, poll_s=POLL_S)
        return created, time.monotonic() - started


@contextmanager
def _run_process(name: str, args: list[str], directory: Path) -> Iterator[subprocess.Popen[bytes]]:
    environment = os.environ | {"POD_NAME": name, "POD_NAMESPACE": SYSTEM_NAMESPACE}
    with _open_log(directory, name) as log:
        process = subprocess.Popen(
            [*CLI_COMMAND, *args, "--kubeconfig", str(directory / "kubeconfig")],
            stdout=log,
            stderr=log,
            env=environment,
        )
        try:
            yield process
        finally:
            process.terminate()
            process.wait(STOP_TIMEOUT_S)


def _open_log(directory: Path, name: str) -> IO[bytes]:
    return (directory / f"{name}.log").open("wb")


def _peak_memory_mb(process: subprocess.Popen[bytes]) -> float:
    """Return the peak resident set size (VmHWM)."""
    status = Path(f"/proc/{process.pid}/status").read_text(encoding="ascii")
    line = next(line for line in status.splitlines() if line.startswith("VmHWM:"))
    return int(line.split()[1]) / 1024
