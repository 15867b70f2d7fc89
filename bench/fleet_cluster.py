"""A control plane with Ingresses, a fake Route 53, and meters for the program that connects the two."""

import asyncio
import base64
import json
import time
import urllib.request
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import count
from typing import Final, override

from bench import usage
from bench.cluster_process import BIN_DIR
from bench.fleet_programs import ACCESS_KEY, ACCOUNT, SECRET_KEY, Release, Site
from bench.name_server import scratch_directory
from bench.workload import domain, is_programmed
from controllers.api.group import API_VERSION
from controllers.apps.source.ingress import INGRESSES
from controllers.providers.shared.lifecycle.ownership.snapshot import REVISION_DELAY_S
from lib.base.ratelimit import map_concurrently
from lib.kube.config import connect
from lib.kube.objects import Manifest, ObjectKey
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tools.chart import NAMESPACE
from tools.control_plane import ControlPlane
from tools.polling import responds

TEAMS: Final = tuple(f"team-{number}" for number in range(10))
ELB, IPV4 = "elb", "ipv4"
TARGETS: Final = (ELB, IPV4)
"""What the status of an Ingress has: the hostname of a load balancer, which becomes an alias, or an address."""
CONCURRENCY: Final = 4
POLL_INTERVAL_S: Final = 0.25
EDIT_POLL_INTERVAL_S: Final = 0.02
EDIT_PAUSE_S: Final = 2.0
EDITS_PER_REPORT: Final = 25
PENDING_S: Final = 30.0
"""For how long Route 53 reports a change as PENDING."""
RECORD_SETS_QUOTA: Final = 50_000
"""external-dns needs four record sets for an alias, and so more than the default quota of a hosted zone."""
PROGRESS_INTERVAL_S: Final = 15.0
TIMEOUT_S: Final = 1800.0
_UNCOUNTED: Final = frozenset({"leases", "masterleases", "ingress"})
"""The etcd prefixes of heartbeats, and of the benchmark's own writes."""


@dataclass(frozen=True, slots=True)
class Cost:
    """What it took to publish a change.

    Attributes:
        published_s: The time until Route 53 had every address.
        pods_cpu_s: The CPU time of the pods, until the last write or Route 53 request.
        plane_cpu_s: That of kube-apiserver and etcd.
        writes: The changes in etcd, by resource.
        requests: The Route 53 requests, by operation.
    """

    published_s: float
    pods_cpu_s: float
    plane_cpu_s: float
    writes: Counter[str]
    written_bytes: int
    requests: Counter[str]

    @property
    def cpu_s(self) -> float:
        return self.pods_cpu_s + self.plane_cpu_s


@dataclass(frozen=True, slots=True)
class Waits:
    """The seconds until each of several edits was published, and until each readiness probe was answered."""

    edits_s: list[float]
    probes_s: list[float]


class MeteredPlane(ControlPlane):
    """A control plane that keeps the history of etcd."""

    _audit_offset = 0

    @override
    def _api_args(self) -> Sequence[str]:
        return [*super()._api_args(), "--etcd-compaction-interval=0"]

    def mark(self) -> int:
        """Write a key that is not an object, and return its revision."""
        return int(self._etcd("kv/put", {"key": _encode("/mark")})["header"]["revision"])

    def writes_since(self, mark: int) -> Iterator[tuple[str, int]]:
        """Yield the resource and size of each write. Reading them afterwards adds nothing to the measured CPU time."""
        end = self.mark()
        watch = {"key": _encode("/"), "range_end": _encode("0"), "start_revision": mark + 1, "fragment": True}
        body = json.dumps({"create_request": watch}).encode()
        with urllib.request.urlopen(f"{self.etcd_url}/v3/watch", body, TIMEOUT_S) as stream:
            for entry in (event["kv"] for line in stream for event in json.loads(line)["result"].get("events", ())):
                if int(entry["mod_revision"]) == end:
                    return
                # A key is /registry/[GROUP/]RESOURCE/..., and only a group contains a dot.
                _, _, first, second, *_ = base64.b64decode(entry["key"]).decode().split("/")
                resource = second if "." in first else first
                if resource not in _UNCOUNTED:
                    yield resource, len(base64.b64decode(entry.get("value", "")))
        raise RuntimeError("etcd ended the watch before it had sent all writes")

    def has_new_writes(self) -> bool:
        """Return whether a pod has written anything but a Lease since the last call."""
        with self.audit_log.open("rb") as log:
            log.seek(self._audit_offset)
            *lines, incomplete = log.read().split(b"\n")
            self._audit_offset = log.tell() - len(incomplete)
        writes = (each for each in map(json.loads, lines) if each["verb"] not in ("get", "list", "watch"))
        return any(each["objectRef"]["resource"] != "leases" for each in writes)


def _encode(key: str) -> str:
    return base64.b64encode(key.encode()).decode()


class Fleet:
    """Numbered Ingresses with one hostname each. A change is complete after `quiet_s` without writes or requests.

    Every change moves its Ingresses to a new load balancer.
    """

    def __init__(self, plane: MeteredPlane, aws: FakeAws, release: Release, quiet_s: float, targets: str) -> None:
        self.plane, self.release = plane, release
        self._aws, self._quiet_s = aws, quiet_s
        self._zones = list(aws.route53.zones.values())
        self._uses_elb = targets == ELB
        self._balancers = count(1)
        self._addresses: dict[int, str] = {}
        self._renames: Counter[int] = Counter()
        self._pod_pids: list[int] = []

    def first_sync(self, hostnames: int) -> Cost:
        """Create the Ingresses, and then start the program."""
        asyncio.run(self._write_ingresses(range(hostnames)))
        return self._measure("first sync", self._start_pods)

    def change(self, numbers: Sequence[int]) -> Cost:
        title = f"new address for {len(numbers):,}"
        # Ownership is published before a new record, but some time after an edit.
        delay_s = REVISION_DELAY_S if self.release.has_record_sets else 0
        return self._measure(title, lambda: asyncio.run(self._write_ingresses(numbers)), delay_s)

    def time_edit(self, number: int) -> float:
        """Change one Ingress, and return the seconds until Route 53 has its address."""
        asyncio.run(self._write_ingresses([number]))
        return self._wait_for(number, "edit", time.monotonic())

    def rename_one_by_one(self, numbers: Sequence[int]) -> None:
        """Give each Ingress a new hostname, after the edit of the previous Ingress is published.

        Ownership is published before a new record, so each of these edits writes its own ownership revision. Edits of
        only the address would have to be REVISION_DELAY_S apart for that.
        """
        self._aws.route53.pending_s = lambda: 0.0  # The provider limits its pending changes, which would add waits.
        for done, number in enumerate(numbers, 1):
            self._renames[number] += 1
            asyncio.run(self._write_hostname(number))
            self._wait_until_published(number, "rename")
            if done % EDITS_PER_REPORT == 0:
                print(f"    {done} of {len(numbers)} edits: the pods use {self.pods_memory_mb():.0f} MiB", flush=True)
        self._settle("last edits", REVISION_DELAY_S)

    def pods_memory_mb(self) -> float:
        return sum(map(usage.memory_mb, self._pod_pids))

    def time_restart(self, number: int) -> float:
        """Change one Ingress while the program is stopped. Return the seconds from its start until that is published."""
        for pod in self.release.pods:
            pod.process.stop()
        asyncio.run(self._write_ingresses([number]))
        started_s = time.monotonic()
        self._start_pods()
        return self._wait_for(number, "restart", started_s)

    def time_edits_during(self, bulk: Sequence[Manifest], number: int, duration_s: float) -> Waits:
        """Keep changing one Ingress for `duration_s`, while those of `bulk` are created and published."""
        self.plane.request("POST", "/api/v1/namespaces", {"metadata": {"name": bulk[0]["metadata"]["namespace"]}})
        ends_s, edits_s = time.monotonic() + duration_s, []
        with ThreadPoolExecutor() as pool:
            creation = pool.submit(asyncio.run, self._create_all(bulk))
            probes = pool.submit(self._time_probes, ends_s)
            while time.monotonic() < ends_s:
                time.sleep(EDIT_PAUSE_S)
                edits_s.append(self.time_edit(number))
            creation.result()
            return Waits(edits_s, probes.result())

    def time_scheduled_edits(self, offsets_s: Mapping[int, float]) -> tuple[list[float], int]:
        """Change each Ingress at its offset from now, whether or not the earlier edits are published.

        Return the seconds until each was published, and the number of AWS requests until the last one was.
        """
        started_s, first_call = time.monotonic(), len(self._aws.calls)
        edited_at: dict[int, float] = {}
        waits_s: dict[int, float] = {}
        for now_s in self._poll("busy zone", EDIT_POLL_INTERVAL_S):
            for number in offsets_s.keys() - edited_at.keys():
                if now_s >= started_s + offsets_s[number]:
                    asyncio.run(self._write_ingresses([number]))
                    edited_at[number] = time.monotonic()
            for number in filter(self._is_published, edited_at.keys() - waits_s.keys()):
                waits_s[number] = time.monotonic() - edited_at[number]
            if len(waits_s) == len(offsets_s):
                break
        return list(waits_s.values()), len(self._aws.calls) - first_call

    def wait_until_quiet(self) -> None:
        self._settle("settling", 0)

    def _time_probes(self, ends_s: float) -> list[float]:
        durations_s = []
        while (started_s := time.monotonic()) < ends_s:
            responds(self.release.pods[-1].ready_url)
            durations_s.append(time.monotonic() - started_s)
            time.sleep(POLL_INTERVAL_S)
        return durations_s

    def _start_pods(self) -> None:
        for pod in self.release.pods:
            pod.start()
        self._pod_pids = [each.process.pid for each in self.release.pods]

    async def _create_all(self, ingresses: Sequence[Manifest]) -> None:
        async with connect(self.plane.kubeconfig) as client:
            await map_concurrently(lambda each: client.create(INGRESSES, each), ingresses, CONCURRENCY)

    async def _write_ingresses(self, numbers: Sequence[int]) -> None:
        balancer = next(self._balancers)
        address = f"k8s-{balancer}-1234567890.us-east-1.elb.amazonaws.com" if self._uses_elb else f"192.0.2.{balancer}"
        status = {"status": {"loadBalancer": {"ingress": [{"hostname" if self._uses_elb else "ip": address}]}}}

        async def write(number: int) -> None:
            team, name = self._ingress_key(number)
            if number not in self._addresses:
                await client.create(INGRESSES, build_ingress(team, name, [self._hostname(number)]))
            await client.patch_merge(INGRESSES, status, namespace=team, name=name, subresource="status")
            self._addresses[number] = address

        async with connect(self.plane.kubeconfig) as client:
            await map_concurrently(write, numbers, CONCURRENCY)

    async def _write_hostname(self, number: int) -> None:
        team, name = self._ingress_key(number)
        patch = {"spec": {"rules": [{"host": self._hostname(number)}]}}
        async with connect(self.plane.kubeconfig) as client:
            await client.patch_merge(INGRESSES, patch, namespace=team, name=name)

    def _ingress_key(self, number: int) -> ObjectKey:
        return ObjectKey(TEAMS[number // len(self._zones) % len(TEAMS)], f"app-{number}")

    def _hostname(self, number: int) -> str:
        suffix = f"-v{self._renames[number]}" if number in self._renames else ""
        return f"app-{number}{suffix}.{domain(number % len(self._zones))}"

    def _wait_until_published(self, number: int, title: str) -> None:
        for _ in self._poll(title, EDIT_POLL_INTERVAL_S):
            if self._is_published(number):
                return

    def _wait_for(self, number: int, title: str, started_s: float) -> float:
        self._wait_until_published(number, title)
        published_s = time.monotonic() - started_s
        print(f"    {title}: published in {published_s:.1f} s", flush=True)
        return published_s

    def _measure(self, title: str, action: Callable[[], None], delay_s: float = 0) -> Cost:
        mark, first_call = self.plane.mark(), len(self._aws.calls)
        started_s, (pods_before_s, plane_before_s) = time.monotonic(), self._cpu_s()
        action()
        for _ in self._poll(title):
            if all(map(self._is_published, self._addresses)):
                break
        published_s = time.monotonic() - started_s
        pods_s, plane_s = self._settle(title, delay_s)

        requests = Counter(each.operation for each in self._aws.calls[first_call:])
        del requests["GetCallerIdentity"]  # This is a request to STS.
        written = list(self.plane.writes_since(mark))
        writes, written_bytes = Counter(resource for resource, _ in written), sum(size for _, size in written)
        cost = Cost(published_s, pods_s - pods_before_s, plane_s - plane_before_s, writes, written_bytes, requests)
        used = f"{cost.pods_cpu_s:.1f} s of CPU in the pods and {cost.plane_cpu_s:.1f} s in the control plane"
        print(f"    {title}: published in {published_s:.1f} s, with {used}", flush=True)
        print(f"      writes: {dict(writes.most_common())}\n      requests: {dict(requests.most_common())}", flush=True)
        return cost

    def _settle(self, title: str, delay_s: float) -> tuple[float, float]:
        """Wait for statuses, Events and ownership records. Return `_cpu_s` as of the last of them."""
        calls, used_s, active_s = len(self._aws.calls), self._cpu_s(), time.monotonic()
        earliest_s = active_s + delay_s + self._quiet_s
        for now_s in self._poll(title):
            if self.plane.has_new_writes() or len(self._aws.calls) > calls:
                calls, used_s, active_s = len(self._aws.calls), self._cpu_s(), now_s
            if now_s >= max(earliest_s, active_s + self._quiet_s):
                if self._is_programmed():
                    break
                active_s = now_s
        return used_s

    def _poll(self, title: str, interval_s: float = POLL_INTERVAL_S) -> Iterator[float]:
        """Yield the time at intervals, and print the progress. Fail if a pod exits or the wait is too long."""
        started_s = reported_s = time.monotonic()
        while (now_s := time.monotonic()) - started_s < TIMEOUT_S:
            for pod in self.release.pods:
                pod.process.assert_running()
            if now_s - reported_s >= PROGRESS_INTERVAL_S:
                reported_s = now_s
                published = f"{sum(map(self._is_published, self._addresses)):,} of {len(self._addresses):,} published"
                print(f"    {title}: {published}, {len(self._aws.calls):,} AWS requests so far", flush=True)
            yield now_s
            time.sleep(interval_s)
        log = self.release.pods[-1].process.output()[-2000:]
        raise TimeoutError(f"{title} took more than {TIMEOUT_S:g} s; the log ends with: {log}")

    def _is_published(self, number: int) -> bool:
        return all(self._has_address(number, each) for each in (("A", "AAAA") if self._uses_elb else ("A",)))

    def _has_address(self, number: int, record_type: str) -> bool:
        labels = tuple(self._hostname(number).encode().split(b"."))
        record = self._zones[number % len(self._zones)].records.get((labels, record_type, ""))
        if record is None:
            return False
        if alias := record.wire.get("AliasTarget"):
            return self._addresses[number] in alias["DNSName"]
        return bool(record.wire["ResourceRecords"] == [{"Value": self._addresses[number]}])

    def _is_programmed(self) -> bool:
        if not self.release.has_record_sets:
            return True
        return all(map(is_programmed, self.plane.request("GET", f"/apis/{API_VERSION}/recordsets")["items"]))

    def _cpu_s(self) -> tuple[float, float]:
        """Return the CPU time of the pods, and that of the control plane."""
        return sum(map(usage.cpu_s, self._pod_pids)), usage.cpu_s(self.plane.api.pid) + usage.cpu_s(self.plane.etcd.pid)


def build_ingress(namespace: str, name: str, hostnames: Sequence[str], addresses: Sequence[str] = ()) -> Manifest:
    """Build an Ingress. With `addresses`, it is published without a status."""
    backend = {"service": {"name": name, "port": {"number": 80}}}
    spec = {"defaultBackend": backend, "rules": [{"host": each} for each in hostnames]}
    annotations = {"external-dns.alpha.kubernetes.io/target": ",".join(addresses)} if addresses else {}
    metadata = {"namespace": namespace, "name": name, "annotations": annotations}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}


@contextmanager
def run_fleet(install: Callable[[Site], Release], zones: int, quiet_s: float, targets: str) -> Iterator[Fleet]:
    """Install a program on a new control plane, beside an account with empty hosted zones."""
    with scratch_directory() as directory, serving(FakeAws()) as aws, ExitStack() as stack:
        aws.identities.add_user(ACCESS_KEY, SECRET_KEY, ACCOUNT)
        aws.route53.pending_s = lambda: PENDING_S
        zone_ids = {}
        for name in map(domain, range(zones)):
            created = aws.route53.create_hosted_zone(ACCOUNT, {"Name": name, "CallerReference": name})
            zone_ids[name] = created["HostedZone"]["Id"].removeprefix("/hostedzone/")
            aws.route53.zones[zone_ids[name]].quota = RECORD_SETS_QUOTA

        plane = MeteredPlane(BIN_DIR, directory)
        stack.callback(plane.kill)
        plane.start()
        for name in (NAMESPACE, *TEAMS):
            plane.request("POST", "/api/v1/namespaces", {"metadata": {"name": name}})

        release = install(Site(plane, aws.url, zone_ids))
        for pod in release.pods:
            stack.callback(pod.kill)
        yield Fleet(plane, aws, release, quiet_s, targets)
