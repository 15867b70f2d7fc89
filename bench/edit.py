"""Latency from an API write until the change appears in DNS responses, and how it depends on the size of the zone."""

import asyncio
import json
import random
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Final

import dns.message
import dns.rdatatype

from bench.report import Measurement, median, percentile
from bench.standalone_process import StandaloneProcess, run_standalone
from bench.workload import NAMESPACE, domain, record_set, run_workload
from controllers.api.group import RECORD_SETS
from lib.kube.client import Client
from lib.kube.config import connect

RECORDS: Final = 1000
EDITS: Final = 200
P95_MS: Final = 250.0
TIMEOUT_S: Final = 10.0
SMALL, LARGE = 100, 5000
OPERATIONS: Final = ("update", "create", "delete")
SAMPLES: Final = 21
INTERVAL_S: Final = 1.0
MAX_RATIO: Final = 1.3


def measure() -> Iterator[Measurement]:
    yield from _measure_kubectl()
    with run_standalone() as small, run_standalone() as large:
        processes = {SMALL: small, LARGE: large}
        for records, standalone in processes.items():
            run_workload(standalone.kubeconfig, 1, records, 600.0)
        for operation in OPERATIONS:
            medians_s = dict(
                zip(processes, asyncio.run(measure_latencies(list(processes.items()), operation)), strict=True)
            )
            for records, median_s in medians_s.items():
                yield Measurement(
                    f"{operation} request to DNS response, {records} RecordSets: median", 1000 * median_s, "ms"
                )
            title = f"{operation} request to DNS response: {LARGE} / {SMALL} RecordSets"
            yield Measurement(title, medians_s[LARGE] / medians_s[SMALL], "x", MAX_RATIO)


async def measure_latencies(processes: Sequence[tuple[int, StandaloneProcess]], operation: str) -> list[float]:
    """Return the median for each zone, given its size. The zones take turns, so that other load affects them equally."""
    latencies: list[list[float]] = [[] for _ in processes]
    async with AsyncExitStack() as stack:
        clients = [await stack.enter_async_context(connect(each.kubeconfig)) for _, each in processes]
        for sample in range(SAMPLES):
            for client, (records, standalone), values in zip(clients, processes, latencies, strict=True):
                record = records + sample if operation == "create" else sample * records // SAMPLES
                started = time.monotonic()
                address = await _write(client, operation, record)
                wait_for_answer(standalone.dns_port, f"host-{record}.{domain(0)}", address)
                values.append(time.monotonic() - started)
                await asyncio.sleep(INTERVAL_S / len(processes) - values[-1])
    return [median(values) for values in latencies]


async def _write(client: Client, operation: str, record: int) -> str | None:
    """Change a RecordSet and return its new address."""
    manifest = record_set(0, record, address := "198.51.100.1")
    if operation == "delete":
        await client.delete(RECORD_SETS, name=manifest["metadata"]["name"], namespace=NAMESPACE)
        return None
    await client.apply(RECORD_SETS, manifest, manager="bench", force=True)
    return address


def _measure_kubectl() -> Iterator[Measurement]:
    with run_standalone() as standalone:
        run_workload(standalone.kubeconfig, 1, RECORDS, 120.0)
        latencies = [_edit(standalone, number) for number in range(EDITS)]
    title = f"kubectl apply to DNS response, {RECORDS} RecordSets"
    yield Measurement(f"{title}: median of {EDITS}", 1000 * median(latencies), "ms")
    yield Measurement(f"{title}: p95", 1000 * percentile(latencies, 0.95), "ms", P95_MS)
    yield Measurement(f"{title}: max", 1000 * max(latencies), "ms")


def find_kubectl() -> str:
    """Return the path of kubectl, preferring the virtual environment over PATH."""
    bundled = Path(sys.executable).with_name("kubectl")
    found = str(bundled) if bundled.exists() else shutil.which("kubectl")
    if found is None:
        raise FileNotFoundError("kubectl not found in the virtual environment or on PATH; run `make setup`")
    return found


def _edit(standalone: StandaloneProcess, number: int) -> float:
    record = random.Random(number).randrange(RECORDS)
    address = f"198.51.{100 + number // 250}.{number % 250 + 1}"
    command = [
        find_kubectl(),
        "--kubeconfig",
        str(standalone.kubeconfig),
        "apply",
        "--server-side",
        "--force-conflicts",
        "-f",
        "-",
    ]
    manifest = json.dumps(record_set(0, record, address))
    subprocess.run(command, input=manifest, text=True, check=True, stdout=subprocess.DEVNULL)
    returned = time.monotonic()
    wait_for_answer(standalone.dns_port, f"host-{record}.{domain(0)}", address)
    return time.monotonic() - returned


def wait_for_answer(
    port: int, name: str, address: str | None, host: str = "127.0.0.1", timeout_s: float = TIMEOUT_S
) -> None:
    """Poll until `name` has the address, or none if it is None. Raises TimeoutError."""
    query = dns.message.make_query(name, dns.rdatatype.A)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.connect((host, port))
        sock.settimeout(timeout_s)
        started = time.monotonic()
        while (elapsed_s := time.monotonic() - started) < timeout_s:
            sock.send(query.to_wire())
            answer = dns.message.from_wire(sock.recv(4096))
            if next((rdata.to_text() for rrset in answer.answer for rdata in rrset), None) == address:
                return
            time.sleep(max(0.001, elapsed_s / 100))  # Polling must not slow down a long wait.
    raise TimeoutError(f"{name} did not resolve to {address or 'an empty answer'} within {timeout_s:g} s")
