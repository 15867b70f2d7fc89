"""Throughput of weighted answers, and the effect of health checks on the latency of edits."""

import asyncio
import itertools
import multiprocessing
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import IPv4Address
from typing import Any, Final

import dns.message

from bench.edit import measure_latencies
from bench.load_generator import flood
from bench.name_server import SERVER_CORE
from bench.report import Measurement, median, repeated
from bench.standalone_process import StandaloneProcess, run_standalone
from bench.usage import with_children
from bench.workload import apply_zones, create_all, domain, record_set, wait_until_programmed
from lib.kube.config import connect

RECORDS: Final = 500
"""The number of plain RecordSets, and of routed ones. Each routed RecordSet has two addresses."""
TARGETS: Final = 2 * RECORDS
INTERVAL_S: Final = 10
ROUNDS: Final = 7
FLOOD_S: Final = 1.0
OUTSTANDING: Final = 100
MIN_THROUGHPUT_RATIO: Final = 0.9
MAX_LATENCY_RATIO: Final = 1.2
_ROUTED: Final = range(RECORDS, 2 * RECORDS)
_EXPECT_ANSWER: Final = 16


def measure() -> Iterator[Measurement]:
    yield from _measure_weights()
    yield from _measure_health_checks()


def _measure_weights() -> Iterator[Measurement]:
    rates: dict[str, list[float]] = {"plain": [], "weighted": []}
    with run_standalone() as standalone:
        asyncio.run(_populate(standalone, [_with_weights(number) for number in _ROUTED]))
        # As in the other throughput benchmarks, the server and the load generator each get a core.
        for pid in with_children(standalone.process.pid):
            pin = ("taskset", "--all-tasks", "--pid", "--cpu-list", str(SERVER_CORE), str(pid))
            subprocess.run(pin, check=True, capture_output=True)
        for kind, numbers in zip(rates, (range(RECORDS), _ROUTED), strict=True):
            (standalone.directory / kind).write_bytes(b"".join(map(_query, numbers)))
        for _, kind in itertools.product(range(ROUNDS), rates):
            rates[kind].append(flood(standalone.dns_port, standalone.directory / kind, FLOOD_S, OUTSTANDING)["qps"])
    for kind, values in rates.items():
        yield repeated(f"queries per second, {kind}", values, "k", 0.001)
    ratio = median(rates["weighted"]) / median(rates["plain"])
    yield Measurement("queries per second, weighted / plain", ratio, "x", at_least=MIN_THROUGHPUT_RATIO)


def _measure_health_checks() -> Iterator[Measurement]:
    options = ("--health-check-networks", "127.0.0.0/8", "--health-check-limit", str(TARGETS))
    with (
        _run_web_server() as (port, requests),
        run_standalone() as idle,
        run_standalone(options=options) as checking,
    ):
        check = {"protocol": "HTTP", "port": port, "intervalSeconds": INTERVAL_S}
        asyncio.run(_populate(idle, [_with_addresses(number) for number in _ROUTED]))
        asyncio.run(_populate(checking, [_with_addresses(number, healthCheck=check) for number in _ROUTED]))
        time.sleep(2 * INTERVAL_S)
        started, before = time.monotonic(), requests.value
        idle_s, checking_s = asyncio.run(measure_latencies([(RECORDS, idle), (RECORDS, checking)], "update"))
        rate = (requests.value - before) / (time.monotonic() - started)
    yield Measurement("health checks per second", rate, "", at_least=0.9 * TARGETS / INTERVAL_S)
    yield Measurement("update to DNS response, no checks: median", 1000 * idle_s, "ms")
    yield Measurement(f"update to DNS response, {TARGETS} targets: median", 1000 * checking_s, "ms")
    yield Measurement(f"update to DNS response, {TARGETS} targets / none", checking_s / idle_s, "x", MAX_LATENCY_RATIO)


async def _populate(standalone: StandaloneProcess, routed: list[dict[str, Any]]) -> None:
    async with connect(standalone.kubeconfig) as client:
        await apply_zones(client, 1, RECORDS)
        await create_all(client, routed)
        await wait_until_programmed(client, RECORDS + len(routed), 600.0)


def _addresses(number: int) -> list[str]:
    return [str(IPv4Address("127.1.0.0") + 2 * number + offset) for offset in (0, 1)]


def _with_addresses(number: int, **routing: Any) -> dict[str, Any]:
    manifest = record_set(0, number)
    manifest["spec"] |= {"a": {"addresses": _addresses(number)}} | (
        {"options": {"routing": routing}} if routing else {}
    )
    return manifest


def _with_weights(number: int) -> dict[str, Any]:
    blue, green = _addresses(number)
    members = [{"id": "blue", "value": blue, "weight": 80}, {"id": "green", "value": green, "weight": 20}]
    return _with_addresses(number, weighted=members)


def _query(number: int) -> bytes:
    wire = dns.message.make_query(f"host-{number}.{domain(0)}", "A", use_edns=0, id=_EXPECT_ANSWER).to_wire()
    return len(wire).to_bytes(2) + wire


@contextmanager
def _run_web_server() -> Iterator[tuple[int, Any]]:
    """Yield the port and a shared request counter. The targets differ by address, so it listens on all of them."""
    requests = multiprocessing.RawValue("q", 0)
    with socket.socket() as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")
        listener.listen(TARGETS)
        process = multiprocessing.Process(target=_serve, args=(listener, requests), daemon=True)
        process.start()
        try:
            yield listener.getsockname()[1], requests
        finally:
            process.kill()
            process.join()


def _serve(listener: socket.socket, requests: Any) -> None:
    while True:
        with listener.accept()[0] as connection:
            if connection.recv(4096):
                connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
                requests.value += 1
