"""Latency from the return of `kubectl apply` until the change appears in DNS responses."""

from __future__ import annotations

import json
import random
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import dns.message
import dns.rdatatype

from bench.report import Measurement, median, percentile
from bench.standalone_process import StandaloneProcess, run_standalone
from bench.workload import domain, record_set, run_workload

RECORDS: Final = 1000
EDITS: Final = 200
P95_MS: Final = 250.0
TIMEOUT_S: Final = 10.0


def measure() -> Iterator[Measurement]:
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
    _wait_for_answer(standalone.dns_port, f"host-{record}.{domain(0)}", address)
    return time.monotonic() - returned


def _wait_for_answer(port: int, name: str, address: str) -> None:
    query = dns.message.make_query(name, dns.rdatatype.A)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.connect(("127.0.0.1", port))
        sock.settimeout(TIMEOUT_S)
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            sock.send(query.to_wire())
            answer = dns.message.from_wire(sock.recv(4096))
            if any(rdata.to_text() == address for rrset in answer.answer for rdata in rrset):
                return
            time.sleep(0.001)
    raise TimeoutError(f"{name} did not resolve to {address} within {TIMEOUT_S:g} s")
