"""Records as Kubernetes objects: dns-api compared with the PowerDNS Operator, which writes to PowerDNS on SQLite.

In each round, each product gets a new kube-apiserver and etcd with the same settings. dns-api runs with its admission
webhooks; the operator has none. A client creates A records in one zone, and then edits some of them, one at a time.
A change counts when a DNS query returns it. CPU time is counted until every record has its status and the controller
is idle. Memory is the resident set size of the controller and the name server after the edits.

The project does not build the operator. `--operator-dir` names a directory with its binary and CRDs.
"""

import asyncio
import re
import time
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import dns.message
import dns.query
import yaml

from bench import usage, workload
from bench.cluster_process import Cluster, is_available, run_cluster
from bench.edit import wait_for_answer
from bench.powerdns import API_KEY, HOST, run_powerdns
from bench.report import Measurement, compare, median
from controllers.api.group import RECORD_SETS
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.objects import ResourceRef
from tools.control_plane import ControlPlane
from tools.polling import poll_until
from tools.process import ManagedProcess

RECORDS: Final = 1000
EDITS: Final = 15
PAUSE_S: Final = 1.0
"""Lets a controller write the statuses of one edit before the next edit starts."""
TIMEOUT_S: Final = 900.0
START_TIMEOUT_S: Final = 60.0
DOMAIN: Final = workload.domain(0)
OLD_ADDRESS, NEW_ADDRESS = "192.0.2.1", "198.51.100.1"

OPERATOR: Final = "PowerDNS Operator"
BINARY: Final = "manager"
GROUP, VERSION = "dns.cav.enablers.ob", "v1alpha2"
OPERATOR_ZONES: Final = ResourceRef(GROUP, VERSION, "zones", "Zone")
OPERATOR_RRSETS: Final = ResourceRef(GROUP, VERSION, "rrsets", "RRset")
_CRDS_PATH: Final = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


@dataclass(frozen=True, slots=True)
class Product:
    """A running controller and name server with an empty zone, and the kind of object that declares a record.

    `manifest` returns the object for the record `host-<number>` with an address.
    """

    client: Client
    ref: ResourceRef
    manifest: Callable[[int, str], dict[str, Any]]
    is_ready: workload.Predicate
    controller_pid: int
    server_pid: int
    dns_host: str
    dns_port: int

    def cpu_s(self) -> float:
        return usage.cpu_s(self.controller_pid) + usage.cpu_s(self.server_pid)

    def memory_mb(self) -> float:
        return usage.memory_mb(self.controller_pid) + usage.memory_mb(self.server_pid)

    def wait_for_zone(self) -> None:
        query = dns.message.make_query(DOMAIN, "SOA")

        def is_served() -> bool:
            return bool(dns.query.udp(query, self.dns_host, START_TIMEOUT_S, self.dns_port).answer)

        poll_until(is_served, f"the zone {DOMAIN}", START_TIMEOUT_S)

    def wait_for_record(self, number: int, address: str) -> None:
        wait_for_answer(self.dns_port, f"host-{number}.{DOMAIN}", address, self.dns_host, TIMEOUT_S)


@dataclass(frozen=True, slots=True)
class Run:
    """The results of one product in one round. `own_cpu_s` is the CPU time of the controller and the name server."""

    load_s: float
    own_cpu_s: float
    control_plane_cpu_s: float
    edits_s: Sequence[float]
    memory_mb: float


def measure(directory: Path | None, records: int, rounds: int) -> Iterator[Measurement]:
    if directory is None:
        print(f"  skipped: the {OPERATOR}; give --operator-dir a directory with its binary and CRDs", flush=True)
        return
    if missing := find_missing(directory):
        print(f"  skipped: the {OPERATOR}; {directory} lacks {missing}", flush=True)
        return
    if not is_available():
        return
    runs: dict[str, list[Run]] = {"dns-api": [], OPERATOR: []}
    for _ in range(rounds):
        with run_cluster() as cluster:
            runs[OPERATOR].append(asyncio.run(_measure_operator(cluster.plane, directory.absolute(), records)))
        with run_cluster() as cluster:
            runs["dns-api"].append(asyncio.run(_measure_dns_api(cluster, records)))
            kubernetes = cluster.plane.request("GET", "/version")["gitVersion"]
    print(f"  {OPERATOR} {read_version((directory / BINARY).read_bytes())}, kube-apiserver {kubernetes}", flush=True)
    yield from summarize(runs, records)


def find_missing(directory: Path) -> str:
    """Return what a directory lacks to run the operator, or an empty string."""
    if not (directory / BINARY).is_file():
        return f"the binary `{BINARY}`"
    names = {crd["metadata"]["name"] for crd in read_crds(directory)}
    for ref in (OPERATOR_ZONES, OPERATOR_RRSETS):
        if f"{ref.plural}.{GROUP}" not in names:
            return f"a *.yaml file with the CRD {ref.plural}.{GROUP}"
    return ""


def read_crds(directory: Path) -> list[dict[str, Any]]:
    """Return the CRDs in a directory's YAML files. Other objects, such as a release's Deployment, are left out."""
    documents: list[Any] = []
    for path in sorted(directory.glob("*.yaml")):
        documents += yaml.safe_load_all(path.read_text(encoding="utf-8"))
    return [each for each in documents if isinstance(each, dict) and each.get("kind") == "CustomResourceDefinition"]


def read_version(binary: bytes) -> str:
    """Return the operator's version from the build information that Go embeds. The operator has no version flag."""
    found = re.search(rb"\nmod\tgithub\.com/powerdns-operator/powerdns-operator\t(v\S+)", binary)
    return found[1].decode() if found else "of an unknown version"


def summarize(runs: Mapping[str, Sequence[Run]], records: int) -> Iterator[Measurement]:
    """Yield each quantity for both products, and the ratio of the first product to the second."""

    def row(title: str, unit: str, value: Callable[[Run], float]) -> list[Measurement]:
        results = {name: [value(run) for run in rounds] for name, rounds in runs.items()}
        return compare(f"{records:,} records, {title}", results, unit)

    yield from row("time until served", "s", lambda run: run.load_s)
    yield from row("own CPU", "s", lambda run: run.own_cpu_s)
    yield from row("control plane CPU", "s", lambda run: run.control_plane_cpu_s)
    yield from row("one edit", "ms", lambda run: 1000 * median(run.edits_s))
    yield from row("memory", "MB", lambda run: run.memory_mb)


async def _measure_dns_api(cluster: Cluster, records: int) -> Run:
    async with cluster.connect() as client:
        await cluster.start(client)
        await workload.apply_zones(client, 1, 0)
        product = Product(
            client=client,
            ref=RECORD_SETS,
            manifest=lambda number, address: workload.record_set(0, number, address),
            is_ready=workload.is_programmed,
            controller_pid=cluster.manager.pid,
            server_pid=cluster.server.pid,
            dns_host=cluster.address,
            dns_port=cluster.dns_port,
        )
        return await _run_workload(product, cluster.plane, records)


async def _measure_operator(plane: ControlPlane, directory: Path, records: int) -> Run:
    _install_crds(plane, directory)
    async with _run_operator(plane, directory) as product:
        zone = _operator_manifest(OPERATOR_ZONES, DOMAIN, {"kind": "Native", "nameservers": ["ns1.bench.test"]})
        await product.client.create(OPERATOR_ZONES, zone)
        await workload.wait_until_ready(product.client, OPERATOR_ZONES, is_synced, 1, START_TIMEOUT_S)
        return await _run_workload(product, plane, records)


async def _run_workload(product: Product, plane: ControlPlane, records: int) -> Run:
    def control_plane_cpu_s() -> float:
        return usage.cpu_s(plane.api.pid) + usage.cpu_s(plane.etcd.pid)

    manifests = [product.manifest(number, OLD_ADDRESS) for number in range(records)]
    product.wait_for_zone()
    usage.wait_until_idle(product.controller_pid)

    own_before_s, plane_before_s = product.cpu_s(), control_plane_cpu_s()
    started_s = time.perf_counter()
    await workload.create_all(product.client, manifests, product.ref)
    # Start with the last record. Following the controller from record to record would take CPU time away from it.
    for number in reversed(range(records)):
        product.wait_for_record(number, OLD_ADDRESS)
    load_s = time.perf_counter() - started_s
    await workload.wait_until_ready(product.client, product.ref, product.is_ready, records, TIMEOUT_S)
    usage.wait_until_idle(product.controller_pid)
    own_cpu_s, plane_cpu_s = product.cpu_s() - own_before_s, control_plane_cpu_s() - plane_before_s

    edits_s = [await _edit(product, number) for number in edited_records(records)]
    return Run(load_s, own_cpu_s, plane_cpu_s, edits_s, product.memory_mb())


def edited_records(records: int) -> list[int]:
    """Return record numbers from the whole zone. None repeats, because a second edit would already be answered."""
    return sorted({edit * records // EDITS for edit in range(EDITS)})


async def _edit(product: Product, number: int) -> float:
    """Change the address of a record, and return the seconds until it is answered."""
    await asyncio.sleep(PAUSE_S)
    manifest = product.manifest(number, NEW_ADDRESS)
    name, patch = manifest["metadata"]["name"], {"spec": manifest["spec"]}
    started_s = time.perf_counter()
    await product.client.patch_merge(product.ref, patch, namespace=workload.NAMESPACE, name=name)
    product.wait_for_record(number, NEW_ADDRESS)
    return time.perf_counter() - started_s


def _install_crds(plane: ControlPlane, directory: Path) -> None:
    crds = read_crds(directory)
    for crd in crds:
        plane.request("POST", _CRDS_PATH, crd)
    plurals = {crd["spec"]["names"]["plural"] for crd in crds}

    def are_discoverable() -> bool:
        try:
            discovery = plane.request("GET", f"/apis/{GROUP}/{VERSION}")
        except OSError:
            return False
        return plurals <= {resource["name"] for resource in discovery["resources"]}

    poll_until(are_discoverable, "the operator's CRDs", START_TIMEOUT_S)


@asynccontextmanager
async def _run_operator(plane: ControlPlane, directory: Path) -> AsyncIterator[Product]:
    with run_powerdns() as powerdns:
        flags = (
            f"--kubeconfig={plane.kubeconfig}",
            f"--pdns-api-url={powerdns.url}",
            f"--pdns-api-key={API_KEY}",
            "--health-probe-bind-address=0",
        )
        operator = ManagedProcess([directory / BINARY, *flags], plane.folder / "operator.log")
        operator.start()
        try:
            async with connect(plane.kubeconfig, field_manager="bench") as client:
                yield Product(
                    client=client,
                    ref=OPERATOR_RRSETS,
                    manifest=_operator_rrset,
                    is_ready=is_synced,
                    controller_pid=operator.pid,
                    server_pid=powerdns.process.pid,
                    dns_host=HOST,
                    dns_port=powerdns.dns_port,
                )
        except TimeoutError as error:
            error.add_note(f"The operator's log ends with: {operator.output()[-2000:]}")
            raise
        finally:
            operator.stop()


def is_synced(obj: dict[str, Any]) -> bool:
    """Return whether the operator reports that it has written the current generation of an object to PowerDNS."""
    status = obj.get("status", {})
    is_current: bool = status.get("observedGeneration") == obj["metadata"]["generation"]
    return is_current and status.get("syncStatus") == "Succeeded"


def _operator_rrset(number: int, address: str) -> dict[str, Any]:
    name = f"host-{number}"
    spec = {"zoneRef": {"kind": "Zone", "name": DOMAIN}, "name": name, "type": "A", "ttl": 60, "records": [address]}
    return _operator_manifest(OPERATOR_RRSETS, name, spec)


def _operator_manifest(ref: ResourceRef, name: str, spec: dict[str, Any]) -> dict[str, Any]:
    metadata = {"namespace": workload.NAMESPACE, "name": name}
    return {"apiVersion": f"{GROUP}/{VERSION}", "kind": ref.kind, "metadata": metadata, "spec": spec}
