"""The CPU time and the peak memory of writes, as a share of those of an earlier release.

Both versions run in the same way on the same inputs. They take turns at each step, so that a drift in the machine's
speed affects both. A figure adds up the command and `dns-api up`, from the start of the work until `up` is idle again.
"""

import asyncio
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, ExitStack, contextmanager
from dataclasses import dataclass
from typing import Final

from bench import usage, workload
from bench.cluster_process import Cluster, is_available, run_cluster
from bench.dns_zone import ORIGIN, write_large_zone
from bench.edit import wait_for_answer
from bench.feature_inputs import zone_file
from bench.feature_site import TIMEOUT_S, Cost, Site, open_site
from bench.report import Measurement, median
from bench.versions import Version, prepare_versions
from lib.kube.config import connect

PARTS: Final = ("import", "undo", "delete", "restore", "mixed", "include", "ingresses", "edit", "cluster")
RECORDS: Final = 3000
"""The size of the first import. All other sizes, except that of the small zone for edits, are proportional to it."""
SMALL_ZONE: Final = 100
EDITS: Final = 30
_EDIT_INTERVAL_S: Final = 1.0
"""Lets an installation write the statuses and the history of one edit before the next edit starts."""
_IDLE_S: Final = 10.0
_SEED: Final = 1
_WAIT: Final = "--yes --timeout=15m"
_IMPORT: Final = f"zone import zone --apply --strict {_WAIT}"

type Sites = Mapping[Version, Site]


def measure(records: int = RECORDS, parts: Collection[str] = PARTS) -> Iterator[Measurement]:
    versions = prepare_versions()
    if {"import", "undo", "delete", "restore"} & set(parts):
        yield from _measure_addresses(versions, records, parts)
    if "mixed" in parts:
        yield from _measure_mixed(versions, records // 3)
    if "include" in parts:
        yield from _measure_view(versions, records * 2 // 3)
    if "ingresses" in parts:
        yield from _measure_ingresses(versions, records // 10)
    if "edit" in parts:
        yield from _measure_edits(versions, records * 5 // 3)
    if "cluster" in parts and is_available():
        yield from _measure_cluster(versions, records // 3)


def compare_costs(title: str, costs: Mapping[Version, Cost], at_most: float, unit: str = "s") -> list[Measurement]:
    """Return the CPU time and the peak memory of the first version, each divided by that of the second."""
    scale = {"s": 1, "ms": 1000}[unit]
    cpu = {version.name: scale * cost.cpu_s for version, cost in costs.items()}
    memory = {version.name: cost.memory_mb for version, cost in costs.items()}
    return [_divide(f"{title}: CPU, {unit}", cpu, at_most), _divide(f"{title}: peak memory, MB", memory, 1)]


def _divide(title: str, results: Mapping[str, float], at_most: float) -> Measurement:
    current, baseline = results.values()
    return Measurement(title, current / baseline, "x", at_most, servers=results)


@contextmanager
def _open_sites(versions: Sequence[Version], size: int, *options: str) -> Iterator[Sites]:
    with ExitStack() as stack:
        sites = {
            version: stack.enter_context(open_site(size, _SEED, options=options, entry=version.entry))
            for version in versions
        }
        for site in sites.values():
            usage.wait_until_idle(site.up.process.pid, 0.3)
        yield sites


def _take_turns(sites: Sites, action: Callable[[Site], object]) -> dict[Version, Cost]:
    return {version: site.measure(action) for version, site in sites.items()}


def _run(sites: Sites, line: str) -> dict[Version, Cost]:
    return _take_turns(sites, lambda site: site.run(line))


def _import_addresses(sites: Sites, records: int) -> dict[Version, Cost]:
    for site in sites.values():
        write_large_zone(site.path("zone"), records)
    return _run(sites, _IMPORT)


def _import_mixed(sites: Sites, records: int) -> dict[Version, Cost]:
    for site in sites.values():
        site.path("zone").write_text(zone_file(site.rng, ORIGIN, records))
    return _run(sites, _IMPORT)


def _expect_hosts(sites: Sites, *, are_served: bool) -> None:
    """Raise RuntimeError if a command has not done the work that was measured."""
    for version, site in sites.items():
        for name in (f"h0.{ORIGIN}", f"h{site.size - 1}.{ORIGIN}"):
            if site.is_served(name) != are_served:
                raise RuntimeError(f"{version.name} {'does not serve' if are_served else 'still serves'} {name}")


def _measure_addresses(versions: Sequence[Version], records: int, parts: Collection[str]) -> Iterator[Measurement]:
    with _open_sites(versions, records) as sites:
        _import_addresses(sites, 0)  # The zone exists first, so that the undo takes back only the addresses.
        costs = _import_addresses(sites, records)
        _expect_hosts(sites, are_served=True)
        if "import" in parts:
            yield from compare_costs(f"Importing {records:,} A records", costs, 0.45)
        if "undo" in parts:
            for title, are_served in (("Undoing that import", False), ("Undoing the undo", True)):
                costs = _run(sites, f"zone undo {ORIGIN} {_WAIT}")
                _expect_hosts(sites, are_served=are_served)
                yield from compare_costs(title, costs, 0.6)
        if "delete" in parts or "restore" in parts:
            costs = _run(sites, f"zone delete {ORIGIN} --with-records {_WAIT}")
            _expect_hosts(sites, are_served=False)
            if "delete" in parts:
                yield from compare_costs(f"Deleting a zone of {records:,}", costs, 0.6)
        if "restore" in parts:
            costs = _take_turns(sites, _restore)
            _expect_hosts(sites, are_served=True)
            yield from compare_costs(f"Restoring a zone of {records:,}", costs, 0.6)


def _restore(site: Site) -> None:
    (backup,) = site.up.directory.glob("dns-api/backups/*.json")
    site.run(f"restore {backup.relative_to(site.up.directory)}")
    site.wait_until_served(f"h{site.size - 1}.{ORIGIN}")  # The controllers can be idle for a while before they resume.


def _measure_mixed(versions: Sequence[Version], records: int) -> Iterator[Measurement]:
    with _open_sites(versions, records) as sites:
        yield from compare_costs(f"Importing {records:,} records of mixed types", _import_mixed(sites, records), 0.6)


def _measure_view(versions: Sequence[Version], records: int) -> Iterator[Measurement]:
    with _open_sites(versions, records) as sites:
        _import_mixed(sites, records)
        view = "--name=inside --server-group=inside --name-server=ns.inside.test"
        _run(sites, f"zone create {ORIGIN} {view} --no-wait")
        # The view's server group has no name server, so the command cannot wait until the records are served.
        costs = _run(sites, f"zone include inside {ORIGIN} --yes --no-wait")
        for version, site in sites.items():
            if (count := site.count_record_sets()) < 2 * records:
                raise RuntimeError(f"{version.name} has only {count} RecordSets after including {records}")
        yield from compare_costs(f"Including {records:,} records in a view", costs, 0.6)


def _measure_ingresses(versions: Sequence[Version], count: int) -> Iterator[Measurement]:
    with _open_sites(versions, count, "--ingress-source-enabled") as sites:
        _import_mixed(sites, 0)
        costs = _take_turns(sites, lambda site: site.publish_ingresses(ORIGIN, count))
        yield from compare_costs(f"Publishing {count:,} Ingresses", costs, 0.8)


@dataclass(frozen=True, slots=True)
class _Edit:
    """The mean cost of an edit, and the median time from its request until a query returns the new address."""

    cost: Cost
    latency_s: float


def _measure_edits(versions: Sequence[Version], records: int) -> Iterator[Measurement]:
    with _open_sites(versions, SMALL_ZONE) as small, _open_sites(versions, records) as large:
        sites = [*small.values(), *large.values()]
        for site in sites:
            site.measure(lambda site: workload.run_workload(site.up.kubeconfig, 1, site.size, TIMEOUT_S))
        edits = asyncio.run(_edit_in_turns(sites))
    for size, group in ((SMALL_ZONE, small), (records, large)):
        costs = {version: edits[site].cost for version, site in group.items()}
        yield from compare_costs(f"One edit in a zone of {size:,}", costs, 0.8, "ms")
    cpu, latency = {}, {}
    for version in versions:
        in_large, in_small = edits[large[version]], edits[small[version]]
        cpu[version.name] = in_large.cost.cpu_s / in_small.cost.cpu_s
        latency[version.name] = in_large.latency_s / in_small.latency_s
    for quantity, growth in (("CPU", cpu), ("time until served", latency)):
        title = f"One edit in a zone of {records:,} / of {SMALL_ZONE}: {quantity}"
        yield Measurement(title, growth[versions[0].name], "x", 1.3, servers=growth)


async def _edit_in_turns(sites: Sequence[Site]) -> dict[Site, _Edit]:
    """Change one address at a time through the API. What an idle installation uses in the same time is subtracted."""

    def read_cpu_s() -> dict[Site, float]:
        return {site: usage.cpu_s(site.up.process.pid) for site in sites}

    latencies_s: dict[Site, list[float]] = {site: [] for site in sites}
    before_idle_s = read_cpu_s()
    await asyncio.sleep(_IDLE_S)
    async with AsyncExitStack() as stack:
        clients = {site: await stack.enter_async_context(connect(site.up.kubeconfig)) for site in sites}
        for site in sites:
            usage.reset_peak_memory(site.up.process.pid)
        before_s, started_s = read_cpu_s(), time.monotonic()
        for edit in range(EDITS):
            for site, client in clients.items():
                number, address = edit * site.size // EDITS, f"198.51.100.{edit + 1}"
                sent_s = time.monotonic()
                await workload.edit_record(client, 0, number, address)
                wait_for_answer(site.up.dns_port, f"host-{number}.{workload.domain(0)}", address)
                latencies_s[site].append(time.monotonic() - sent_s)
                await asyncio.sleep(_EDIT_INTERVAL_S / len(sites) - latencies_s[site][-1])
        await asyncio.sleep(_EDIT_INTERVAL_S)
        after_s, idle_periods = read_cpu_s(), (time.monotonic() - started_s) / _IDLE_S
    edits = {}
    for site in sites:
        used_s = after_s[site] - before_s[site] - idle_periods * (before_s[site] - before_idle_s[site])
        edits[site] = _Edit(Cost(used_s / EDITS, site.up.peak_memory_mb()), median(latencies_s[site]))
    return edits


def _measure_cluster(versions: Sequence[Version], records: int) -> Iterator[Measurement]:
    costs = {}
    for version in versions:
        with run_cluster(version) as cluster:
            costs[version] = asyncio.run(_load_cluster(cluster, records))
    yield from compare_costs(f"{records:,} RecordSets on kube-apiserver, the manager", costs, 0.75)


async def _load_cluster(cluster: Cluster, records: int) -> Cost:
    async with cluster.connect() as client:
        await cluster.start(client)
        await workload.apply_zones(client, 1, 0)
        pid = cluster.manager.pid
        usage.wait_until_idle(pid)
        before_s = usage.cpu_s(pid)
        await workload.create_all(client, [workload.record_set(0, number) for number in range(records)])
        await workload.wait_until_programmed(client, records, TIMEOUT_S)
        usage.wait_until_idle(pid)
        return Cost(usage.cpu_s(pid) - before_s, usage.peak_memory_mb(pid))
