"""How soon a change is answered, compared with external-dns and with PowerDNS on SQLite.

- A Service gets a new address. dns-api and external-dns watch it on the same kube-apiserver. external-dns runs with
  `--events` and its default intervals, and writes to PowerDNS.
- A zone file is imported with `dns-api zone import --apply` into `dns-api up`, and with `pdnsutil load-zone`.
- An address in that zone is changed through each server's HTTP API. A run is the median of several changes.
"""

from __future__ import annotations

import asyncio
import json
import socket
import sqlite3
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Final

from bench import external_dns
from bench.cluster_process import Cluster, is_available, run_cluster
from bench.dns_zone import ORIGIN, address, write_large_zone
from bench.edit import wait_for_answer
from bench.name_server import POWERDNS, scratch_directory, used_peers
from bench.report import Measurement, compare, median
from bench.standalone_process import StandaloneProcess, run_standalone
from bench.workload import NAMESPACE, apply_zones, domain
from bench.zone_import import import_zone
from controllers.api.group import RECORD_SETS, SERVICES
from kube.client import Client
from kube.config import connect
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ManagedProcess

RECORDS: Final = 3000
EDITS_PER_ROUND: Final = 7
PAUSE_S: Final = 0.5
TIMEOUT_S: Final = 120.0
HOST: Final = "127.0.0.1"
API_KEY: Final = "bench"
SCHEMA: Final = Path("/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql")
SERVICE: Final = "web"
HOSTNAME_ANNOTATION: Final = "external-dns.kubernetes.io/hostname"


class PowerDns:
    """The configuration and clients of a PowerDNS server with an empty database."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.dns_port, self.api_port = free_port(), free_port()
        self.url = f"http://{HOST}:{self.api_port}"
        with closing(sqlite3.connect(directory / "pdns.db")) as database:
            database.executescript(SCHEMA.read_text(encoding="utf-8"))
        settings = {
            "launch": "gsqlite3",
            "gsqlite3-database": directory / "pdns.db",
            "socket-dir": directory,
            "local-address": HOST,
            "local-port": self.dns_port,
            "api": "yes",
            "api-key": API_KEY,
            "webserver-port": self.api_port,
            "security-poll-suffix": "",
            "zone-cache-refresh-interval": 0,  # Otherwise, a zone from pdnsutil is not served for five minutes.
        }
        (directory / "pdns.conf").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))

    def pdnsutil(self, *arguments: str) -> None:
        subprocess.run(("pdnsutil", f"--config-dir={self.directory}", *arguments), check=True, capture_output=True)

    def set_address(self, name: str, value: str) -> None:
        records = [{"content": value, "disabled": False}]
        rrset = {"name": f"{name}.", "type": "A", "ttl": 300, "changetype": "REPLACE", "records": records}
        url = f"{self.url}/api/v1/servers/localhost/zones/{ORIGIN}."
        body = json.dumps({"rrsets": [rrset]}).encode()
        request = urllib.request.Request(url, body, {"X-API-Key": API_KEY}, method="PATCH")
        urllib.request.urlopen(request, timeout=TIMEOUT_S).close()


@contextmanager
def run_powerdns() -> Iterator[PowerDns]:
    used_peers[POWERDNS.program] = POWERDNS
    with scratch_directory() as directory, ExitStack() as stack:
        server = PowerDns(directory)
        process = ManagedProcess([POWERDNS.program, f"--config-dir={directory}"], directory / "log")
        process.start()
        stack.callback(process.stop)

        def is_listening() -> bool:
            process.assert_running()
            with socket.socket() as probe:
                return probe.connect_ex((HOST, server.api_port)) == 0

        poll_until(is_listening, "PowerDNS")
        yield server


def measure(records: int = RECORDS, rounds: int = 3) -> Iterator[Measurement]:
    if not SCHEMA.exists():
        print("  skipped: PowerDNS or its SQLite backend is missing; run `make bench NAME=alternatives`", flush=True)
        return
    yield from _compare_with_powerdns(records, rounds)
    if not external_dns.binary_path().exists():
        print("  skipped: external-dns is not built; run `make bench NAME=alternatives`", flush=True)
    elif is_available():
        with run_cluster() as cluster, run_powerdns() as powerdns:
            yield from asyncio.run(_compare_with_external_dns(cluster, powerdns, rounds))


def _compare_with_powerdns(records: int, rounds: int) -> Iterator[Measurement]:
    import_s: dict[str, list[float]] = {"dns-api": [], "PowerDNS": []}
    edit_ms: dict[str, list[float]] = {"dns-api": [], "PowerDNS": []}
    for _ in range(rounds):
        with run_standalone() as up, run_powerdns() as powerdns:
            import_s["dns-api"].append(import_zone(up, records))
            import_s["PowerDNS"].append(_load_zone(powerdns, records))
            for name, samples_s in asyncio.run(_edit_in_turns(up, powerdns)).items():
                edit_ms[name].append(1000 * median(samples_s))
    yield from compare(f"import of {records:,} record sets", import_s, "s")
    yield from compare(f"API request to answer, {records:,} record sets", edit_ms, "ms")


def _load_zone(powerdns: PowerDns, records: int) -> float:
    write_large_zone(zone := powerdns.directory / "zone", records)
    started_s = time.perf_counter()
    powerdns.pdnsutil("load-zone", ORIGIN, str(zone))
    wait_for_answer(powerdns.dns_port, f"h{records - 1}.{ORIGIN}", address(records - 1))
    return time.perf_counter() - started_s


async def _edit_in_turns(up: StandaloneProcess, powerdns: PowerDns) -> dict[str, list[float]]:
    samples_s: dict[str, list[float]] = {"dns-api": [], "PowerDNS": []}
    async with connect(up.kubeconfig) as client:
        listing = await client.list(RECORD_SETS, namespace=NAMESPACE)
        claims = [each for each in listing.items if each["spec"]["name"].startswith("h")]
        for claim in claims[:EDITS_PER_ROUND]:
            name, value = f"{claim['spec']['name']}.{ORIGIN}", "198.51.100.1"
            patch = {"spec": {"a": {"addresses": [value]}}}

            started_s = time.perf_counter()
            await client.patch_merge(RECORD_SETS, patch, namespace=NAMESPACE, name=claim["metadata"]["name"])
            wait_for_answer(up.dns_port, name, value)
            samples_s["dns-api"].append(time.perf_counter() - started_s)
            await asyncio.sleep(PAUSE_S)

            started_s = time.perf_counter()
            powerdns.set_address(name, value)
            wait_for_answer(powerdns.dns_port, name, value)
            samples_s["PowerDNS"].append(time.perf_counter() - started_s)
    return samples_s


async def _compare_with_external_dns(cluster: Cluster, powerdns: PowerDns, rounds: int) -> list[Measurement]:
    servers = {"dns-api": (cluster.address, cluster.dns_port), "external-dns": (HOST, powerdns.dns_port)}

    def wait_for(server: str, value: str) -> float:
        host, port = servers[server]
        wait_for_answer(port, f"{SERVICE}.{domain(0)}", value, host, TIMEOUT_S)
        return time.perf_counter()

    elapsed_s: dict[str, list[float]] = {name: [] for name in servers}
    powerdns.pdnsutil("create-zone", domain(0), "ns1.bench.test")
    async with cluster.connect() as client:
        await cluster.start(client)
        await cluster.register_conversion_api(client)
        await apply_zones(client, 1, 0)
        await _create_service(client)
        with _run_external_dns(cluster, powerdns):
            for number in range(rounds + 2):
                value, started_s = f"198.51.100.{number + 1}", time.perf_counter()
                await _set_service_address(client, value)
                ends_s = await asyncio.gather(*(asyncio.to_thread(wait_for, name, value) for name in servers))
                for name, end_s in zip(servers, ends_s, strict=True):
                    elapsed_s[name].append(end_s - started_s)
                await asyncio.sleep(PAUSE_S)
    # The first change includes start-up, and the second can share a sync that start-up has scheduled.
    settled_ms = {name: [1000 * each for each in runs[2:]] for name, runs in elapsed_s.items()}
    return compare("Service address to answer", dict(reversed(settled_ms.items())), "ms")


async def _create_service(client: Client) -> None:
    metadata = {"namespace": NAMESPACE, "name": SERVICE, "annotations": {HOSTNAME_ANNOTATION: f"{SERVICE}.{domain(0)}"}}
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
    await client.create(SERVICES, {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    await _set_service_address(client, "192.0.2.1")


async def _set_service_address(client: Client, value: str) -> None:
    status = {"status": {"loadBalancer": {"ingress": [{"ip": value}]}}}
    await client.patch_merge(SERVICES, status, namespace=NAMESPACE, name=SERVICE, subresource="status")


@contextmanager
def _run_external_dns(cluster: Cluster, powerdns: PowerDns) -> Iterator[None]:
    flags = (
        "--events",
        "--source=service",
        "--policy=sync",
        "--txt-owner-id=bench",
        "--provider=pdns",
        f"--pdns-server={powerdns.url}",
        f"--pdns-api-key={API_KEY}",
        f"--kubeconfig={cluster.plane.kubeconfig}",
        f"--metrics-address={HOST}:{free_port()}",
    )
    process = ManagedProcess([external_dns.binary_path(), *flags], powerdns.directory / "external-dns.log")
    process.start()
    try:
        yield
    except TimeoutError as error:
        error.add_note(f"The log of external-dns ends with: {process.output()[-2000:]}")
        raise
    finally:
        process.stop()
