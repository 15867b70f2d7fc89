"""Admission webhook latency over TLS, for RecordSets whose Provider has many validation rules."""

import asyncio
import json
import random
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import IO, Any, Final

import aiohttp
import orjson
import uvloop

from bench.edge_provider import PROVIDER_REF, build_provider
from bench.report import Measurement, median, percentile
from bench.standalone_process import START_TIMEOUT_S, StandaloneProcess, run_standalone
from controllers.api.group import API_VERSION, PROVIDERS, RECORD_SETS, ZONES
from lib.kube.client import Client
from lib.kube.config import connect
from tools.certificates import write_certificate


@dataclass(frozen=True, slots=True)
class Webhook:
    """A webhook's port and a TLS context that trusts its certificate."""

    port: int
    ssl_context: ssl.SSLContext


@contextmanager
def run_webhook(standalone: StandaloneProcess) -> Iterator[Webhook]:
    """Run a second manager that serves the webhook. The manager in `dns-api up` remains the leader."""
    directory = standalone.directory / "webhook"
    directory.mkdir()
    ssl_context = write_certificate(directory)
    command = [sys.executable, "-m", "dns_api.cli.main", "manager", "--kubeconfig", str(standalone.kubeconfig)]
    command += ["--drain-delay", "0"]
    command += ["--identity", "bench", "--webhook-listen", "127.0.0.1:0", "--webhook-cert-dir", str(directory)]
    process = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
    try:
        assert process.stderr is not None
        port = _read_port(process.stderr)
        drain = threading.Thread(target=_drain, args=(process.stderr,), daemon=True)
        drain.start()
        yield Webhook(port, ssl_context)
    finally:
        process.terminate()
        process.wait(START_TIMEOUT_S)


def _read_port(stream: IO[str]) -> int:
    seen = []
    for line in stream:
        if "webhook.listening" in line:
            return int(json.loads(line)["port"])
        seen.append(line)
    print("".join(seen), end="", file=sys.stderr)
    raise RuntimeError("dns-api manager exited before its webhook was ready; see the errors above")


def _drain(stream: IO[str]) -> None:
    for _ in stream:
        pass


IN_FLIGHT: Final = 8
WARM_UP: Final = 400
REVIEWS: Final = 8_000
P99_MS: Final = 20.0
ZONE: Final = {"namespace": "default", "name": "edge"}
DENIED_FRACTION: Final = 0.1

_PATH: Final = f"/validate/{RECORD_SETS.group}/{RECORD_SETS.version}/{RECORD_SETS.plural}"


@dataclass(slots=True)
class ReviewResults:
    latencies_s: list[float] = field(default_factory=list)
    denied: int = 0


def measure() -> Iterator[Measurement]:
    with run_standalone() as standalone, run_webhook(standalone) as webhook:
        results, duration_s = uvloop.run(_load(standalone, webhook))
    if not 0 < results.denied < REVIEWS:
        raise RuntimeError(f"expected both allowed and denied reviews, but {results.denied} of {REVIEWS} were denied")
    title = f"RecordSet admission, {IN_FLIGHT} concurrent requests over TLS"
    yield Measurement(f"{title}: p50", 1000 * median(results.latencies_s), "ms")
    yield Measurement(f"{title}: p99", 1000 * percentile(results.latencies_s, 0.99), "ms", P99_MS)
    yield Measurement(f"{title}: max", 1000 * max(results.latencies_s), "ms")
    yield Measurement(f"{title}: throughput", REVIEWS / duration_s, "/s")


async def _load(standalone: StandaloneProcess, webhook: Webhook) -> tuple[ReviewResults, float]:
    async with connect(standalone.kubeconfig) as client:
        await _prepare(client)
    connector = aiohttp.TCPConnector(ssl=webhook.ssl_context, limit=IN_FLIGHT)
    async with aiohttp.ClientSession(f"https://localhost:{webhook.port}", connector=connector) as session:
        await _wait_for_cache(session)
        await _send_reviews(session, [_build_review(number) for number in range(WARM_UP)])
        bodies = [_build_review(number) for number in range(WARM_UP, WARM_UP + REVIEWS)]
        started = time.perf_counter()
        results = await _send_reviews(session, bodies)
        return results, time.perf_counter() - started


async def _prepare(client: Client) -> None:
    spec = {"domainName": "edge.bench.test", "zoneClassRef": {"name": "edge"}, "provider": PROVIDER_REF}
    await client.create(PROVIDERS, build_provider())
    await client.create(ZONES, {"apiVersion": API_VERSION, "kind": "Zone", "metadata": ZONE, "spec": spec})


async def _wait_for_cache(session: aiohttp.ClientSession) -> None:
    """Let the informer cache catch up, since each cache miss costs an API request."""
    await asyncio.sleep(1.0)
    await _send_review(session, _build_review(0), ReviewResults())


async def _send_reviews(session: aiohttp.ClientSession, bodies: list[bytes]) -> ReviewResults:
    results, remaining = ReviewResults(), iter(bodies)

    async def caller() -> None:
        for body in remaining:
            await _send_review(session, body, results)

    async with asyncio.TaskGroup() as tasks:
        for _ in range(IN_FLIGHT):
            tasks.create_task(caller())
    return results


async def _send_review(session: aiohttp.ClientSession, body: bytes, results: ReviewResults) -> None:
    started = time.perf_counter()
    async with session.post(_PATH, data=body, headers={"Content-Type": "application/json"}) as response:
        text = await response.read()
        results.latencies_s.append(time.perf_counter() - started)
        response.raise_for_status()
    results.denied += not orjson.loads(text)["response"]["allowed"]


def _build_review(number: int) -> bytes:
    claim = _build_record_set(number, random.Random(number))
    kind = {"group": RECORD_SETS.group, "version": RECORD_SETS.version, "kind": RECORD_SETS.kind}
    request = {
        "uid": f"00000000-0000-4000-8000-{number:012x}",
        "kind": kind,
        "operation": "CREATE",
        "namespace": "default",
        "name": claim["metadata"]["name"],
        "object": claim,
        "oldObject": None,
        "dryRun": False,
    }
    return orjson.dumps({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request})


def _build_record_set(number: int, rng: random.Random) -> dict[str, Any]:
    record_type, body = rng.choice(_BODIES)
    proxied = record_type in {"A", "AAAA", "CNAME"} and rng.random() < 0.5
    options: dict[str, Any] = {"comment": f"record {number}", "tags": [f"team:t{each}" for each in range(4)]}
    spec = {
        "zoneRef": {"name": ZONE["name"]},
        "provider": PROVIDER_REF,
        "type": record_type,
        "name": f"host-{number}",
        **body,
    }
    if proxied:
        options |= {"ttl": "Auto", "proxied": True}
    else:
        spec["ttl"] = 300
    if rng.random() < DENIED_FRACTION:
        options["tags"].append("TEAM:T0")
    spec["options"] = options
    metadata = {"namespace": "default", "name": f"claim-{number}", "generation": 1, "labels": {"app": "bench"}}
    return {"apiVersion": API_VERSION, "kind": "RecordSet", "metadata": metadata, "spec": spec}


_BODIES: Final[tuple[tuple[str, dict[str, Any]], ...]] = (
    ("A", {"a": {"addresses": ["192.0.2.1", "192.0.2.2", "192.0.2.3"]}}),
    ("AAAA", {"aaaa": {"addresses": ["2001:db8::1", "2001:db8::2"]}}),
    ("CNAME", {"cname": {"target": "www.example.net"}}),
    ("TXT", {"txt": {"values": ["v=spf1 include:_spf.example.net -all", "x" * 400]}}),
    ("MX", {"mx": {"records": [{"preference": each, "exchange": f"mx{each}.example.net"} for each in (10, 20)]}}),
)
