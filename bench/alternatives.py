"""How soon a change is answered, compared with external-dns, PowerDNS on SQLite and the PowerDNS Operator.

- A Service gets a new address. dns-api and external-dns watch it on the same kube-apiserver. external-dns runs with
  `--events` and its default intervals, and writes to PowerDNS.
- A zone file is imported with `dns-api zone import --apply` into `dns-api up`, and with `pdnsutil load-zone`.
- An address in that zone is changed through each server's HTTP API. A run is the median of several changes.
- Records are created and edited as Kubernetes objects. See `bench.powerdns_operator`.
"""

import asyncio
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from bench import external_dns, powerdns_operator
from bench.cluster_process import Cluster, is_available, run_cluster
from bench.dns_zone import ORIGIN, address, write_large_zone
from bench.edit import wait_for_answer
from bench.powerdns import API_KEY, HOST, PowerDns, find_schema, run_powerdns
from bench.report import Measurement, compare, median
from bench.standalone_process import StandaloneProcess, run_standalone
from bench.workload import NAMESPACE, apply_zones, domain
from bench.zone_import import import_zone
from controllers.api.group import RECORD_SETS, SERVICES
from lib.kube.client import Client
from lib.kube.config import connect
from tools.ports import free_port
from tools.process import ManagedProcess

PARTS: Final = ("powerdns", "external-dns", "operator")
RECORDS: Final = 3000
EDITS_PER_ROUND: Final = 7
PAUSE_S: Final = 0.5
TIMEOUT_S: Final = 120.0
SERVICE: Final = "web"
HOSTNAME_ANNOTATION: Final = "external-dns.kubernetes.io/hostname"


def measure(
    records: int | None = None, rounds: int = 3, parts: Sequence[str] = PARTS, operator_dir: Path | None = None
) -> Iterator[Measurement]:
    if find_schema() is None:
        print("  skipped: PowerDNS or its SQLite backend is missing; run `make bench NAME=alternatives`", flush=True)
        return
    if "powerdns" in parts:
        yield from _compare_with_powerdns(records or RECORDS, rounds)
    if "external-dns" in parts:
        yield from _measure_external_dns(rounds)
    if "operator" in parts:
        yield from powerdns_operator.measure(operator_dir, records or powerdns_operator.RECORDS, rounds)


def _measure_external_dns(rounds: int) -> Iterator[Measurement]:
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
