"""What it costs to publish Ingresses to Route 53, with dns-api and with external-dns.

Each program gets its own kube-apiserver, etcd and fake Route 53, and starts when the Ingresses already exist.
In one zone, one address then changes, and then all do. In many zones, only the first sync is measured.
In a busy zone, edits arrive at random times, while earlier ones are still PENDING.
In a large zone, an edit competes with a restart, and with the new Ingresses of another namespace.
The chart's request limit applies, because it decides how many changes share a batch. It accounts for most of the time.
The part with many edits measures only memory, and therefore sends its requests and batches faster.
"""

import statistics
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Final

from bench import external_dns
from bench.cluster_process import is_available
from bench.fleet_cluster import ELB, Fleet, build_ingress, run_fleet
from bench.fleet_programs import Release, Site, install_chart, install_external_dns
from bench.report import Measurement, quarter_above
from bench.usage import peak_memory_mb
from bench.workload import domain
from lib.kube.objects import Manifest

ONE_ZONE, BUSY_ZONE, MANY_ZONES, LARGE_ZONE = "one-zone", "busy-zone", "many-zones", "large-zone"
MANY_EDITS = "many-edits"
EXTERNAL_DNS, DEFAULT, SMALLEST = "external-dns", "default", "smallest"
PARTS: Final = (ONE_ZONE, BUSY_ZONE, MANY_EDITS, MANY_ZONES, LARGE_ZONE)
PROGRAMS: Final = (EXTERNAL_DNS, DEFAULT, SMALLEST)
HOSTNAMES: Final = 300
ZONES: Final = 20
BUSY_EDITS: Final = 12
BUSY_GAP_S: Final = 10.0
"""The mean time between two edits in the busy zone."""
LARGE_FACTOR: Final = 5
BULK_FACTOR: Final = 8 / 3
"""The new hostnames of the other namespace, for each that the large zone has. That is 4,000 at the default size."""
BULK_S: Final = 40.0
"""For how long edits are timed after the other namespace begins."""
QUIET_S: Final = 6.0
"""Longer than the five seconds for which external-dns collects events, and for which dns-api waits before GetChange."""
DEFAULT_SETTINGS: Final = ("webhook.service.enabled=true", "manager.replicas=2")
SMALLEST_SETTINGS: Final = ("webhook.service.enabled=false", "manager.replicas=1")
MANY_EDITS_SETTINGS: Final = (
    *SMALLEST_SETTINGS,
    "providers.route53.requestsPerSecond=100",
    "manager.extraArgs={--route53-change-check-seconds=0.2}",
)
"""A busy zone sends one batch for each check of a pending change. With the chart's pace, an edit takes ten seconds."""


@dataclass(frozen=True, slots=True)
class Row:
    """A measured quantity. `at_most` limits the result of `program`, or its ratio to the result of `base`."""

    title: str
    at_most: float | None = None
    program: str = DEFAULT
    base: str = ""


type Results = Iterator[tuple[Row, float]]
type Installer = Callable[[Site], Release]
type Table = Mapping[Row, Mapping[str, float]]


def measure(
    records: int = HOSTNAMES,
    parts: Sequence[str] = PARTS,
    programs: Sequence[str] = PROGRAMS,
    seconds: float = QUIET_S,
    targets: str = ELB,
) -> Iterator[Measurement]:
    """Print the comparison, and yield the results that have a target. The targets assume the default size."""
    if not is_available():
        return
    installers = _find_installers()
    table: defaultdict[Row, dict[str, float]] = defaultdict(dict)

    def run(
        program: str,
        zones: int,
        hostnames: int,
        workload: Callable[[Fleet, int], Results],
        install: Installer | None = None,
    ) -> None:
        install = install or installers.get(program)
        if install is None:
            print(f"  skipped: {program} is not installed; run `make bench NAME=fleet`", flush=True)
            return
        print(f"  {program}: {hostnames:,} hostnames, {hostnames // zones:,} in each zone", flush=True)
        with run_fleet(install, zones, seconds, targets) as fleet:
            for row, value in workload(fleet, hostnames):
                table[row][program] = value

    if ONE_ZONE in parts:
        for program in programs:
            run(program, 1, records, _sync_and_change)
    if BUSY_ZONE in parts:
        for program in (each for each in programs if each in (EXTERNAL_DNS, SMALLEST)):
            run(program, 1, records, _edit_busy_zone)
    if MANY_EDITS in parts and SMALLEST in programs:
        run(SMALLEST, 1, records, _edit_every_hostname, partial(install_chart, MANY_EDITS_SETTINGS))
    if MANY_ZONES in parts:
        for program in (each for each in programs if each in (EXTERNAL_DNS, DEFAULT)):
            run(program, ZONES, LARGE_FACTOR * records, _sync_many_zones)
    if LARGE_ZONE in parts:
        for program in (each for each in programs if each in (EXTERNAL_DNS, SMALLEST)):
            run(program, 1, LARGE_FACTOR * records, _edit_large_zone)
    print(f"\n{render_comparison(table)}\n", flush=True)
    yield from filter(None, (_evaluate(row, results) for row, results in table.items()))


def _find_installers() -> dict[str, Installer]:
    installers: dict[str, Installer] = {
        DEFAULT: partial(install_chart, DEFAULT_SETTINGS),
        SMALLEST: partial(install_chart, SMALLEST_SETTINGS),
    }
    if external_dns.binary_path().exists():
        installers[EXTERNAL_DNS] = install_external_dns
    return installers


def _sync_and_change(fleet: Fleet, hostnames: int) -> Results:
    cost = fleet.first_sync(hostnames)
    yield Row(f"First sync of {hostnames:,} hostnames: seconds"), cost.published_s
    yield Row("First sync: CPU seconds"), cost.cpu_s
    yield Row("First sync: API writes per hostname", quarter_above(6.9)), cost.writes.total() / hostnames
    yield Row("First sync: Route 53 requests"), cost.requests.total()

    cost = fleet.change([hostnames // 2])
    yield Row("One address changes: seconds"), cost.published_s
    yield Row("One address changes: API writes", 13), cost.writes.total()
    yield Row("One address changes: KB written", quarter_above(144)), cost.written_bytes / 1000
    yield Row("One address changes: Route 53 requests", 18), cost.requests.total()

    cost = fleet.change(range(hostnames))
    yield Row("All change: seconds"), cost.published_s
    yield Row("All change: CPU seconds"), cost.cpu_s
    yield Row("All change: API writes per hostname", quarter_above(6.7)), cost.writes.total() / hostnames
    yield Row("All change: Route 53 requests"), cost.requests.total()

    release = fleet.release
    pods_mb = sum(peak_memory_mb(each.process.pid) for each in release.pods)
    yield Row("Pods", 1, SMALLEST), len(release.pods)
    yield Row("Webhooks", 0, SMALLEST), release.webhooks
    yield Row("Certificates from cert-manager", 0, SMALLEST), release.certificates
    yield Row("Peak memory of the pods, MiB", 2, SMALLEST, EXTERNAL_DNS), pods_mb
    yield Row("Peak memory of kube-apiserver, MiB"), peak_memory_mb(fleet.plane.api.pid)


def _edit_busy_zone(fleet: Fleet, hostnames: int) -> Results:
    fleet.first_sync(hostnames)
    random = Random(1)  # Each program gets the same edits at the same times.
    numbers = random.sample(range(hostnames), min(BUSY_EDITS, hostnames))
    waits_s, requests = fleet.time_scheduled_edits(
        {each: random.uniform(0, len(numbers) * BUSY_GAP_S) for each in numbers}
    )
    title = f"An edit every {BUSY_GAP_S:g} seconds"
    yield Row(f"{title}: median, seconds", 1, SMALLEST, EXTERNAL_DNS), statistics.median(waits_s)
    yield Row(f"{title}: slowest, seconds"), max(waits_s)
    yield Row(f"{title}: Route 53 requests per edit", 20, SMALLEST), requests / len(numbers)


def _edit_every_hostname(fleet: Fleet, hostnames: int) -> Results:
    fleet.first_sync(hostnames)
    first_mb = fleet.pods_memory_mb()
    print(f"    first sync: the pods use {first_mb:.0f} MiB", flush=True)
    yield Row("Memory of the pod after the first sync, MiB"), first_mb

    fleet.rename_one_by_one(range(hostnames))
    later_mb, title = fleet.pods_memory_mb(), f"After {hostnames:,} separate edits"
    yield Row(f"{title}: memory of the pod, MiB"), later_mb
    yield Row(f"{title}: growth, percent", 15, SMALLEST), 100 * (later_mb / first_mb - 1)
    yield Row(f"{title}: peak memory of the pod, MiB"), peak_memory_mb(fleet.release.pods[-1].process.pid)


def _sync_many_zones(fleet: Fleet, hostnames: int) -> Results:
    cost, title = fleet.first_sync(hostnames), f"First sync of {hostnames:,} in {ZONES} zones"
    yield Row(f"{title}: seconds"), cost.published_s
    yield Row(f"{title}: API writes per hostname"), cost.writes.total() / hostnames
    yield Row(f"{title}: Route 53 requests", 1800), cost.requests.total()


def _edit_large_zone(fleet: Fleet, hostnames: int) -> Results:
    cost, title = fleet.first_sync(hostnames), f"First sync of {hostnames:,} in one zone"
    yield Row(f"{title}: CPU seconds of the pod"), cost.pods_cpu_s
    yield Row(f"{title}: CPU seconds of kube-apiserver and etcd"), cost.plane_cpu_s
    yield (
        Row(f"{title}: pod / kube-apiserver and etcd", quarter_above(0.63), SMALLEST),
        cost.pods_cpu_s / cost.plane_cpu_s,
    )

    settled_s = fleet.time_edit(hostnames // 2)
    yield Row("A settled edit: seconds"), settled_s
    fleet.wait_until_quiet()
    restart_s = fleet.time_restart(hostnames - 1)
    yield (
        Row(
            "From the start of the pod until an edit is published: seconds", quarter_above(8.5), SMALLEST, EXTERNAL_DNS
        ),
        restart_s,
    )
    fleet.wait_until_quiet()
    yield Row("After the restart: peak memory of the pod, MiB"), peak_memory_mb(fleet.release.pods[-1].process.pid)

    names = _name_hosts("bulk", round(BULK_FACTOR * hostnames))
    ordinary = [build_ingress("bulk", f"app-{index}", [name], ["198.51.100.1"]) for index, name in enumerate(names)]
    yield from _edit_during(
        fleet, ordinary, f"another namespace creates {len(ordinary):,} Ingresses", settled_s, quarter_above(16)
    )

    # external-dns has no limit for a namespace, and would need hours for these million addresses.
    if fleet.release.has_record_sets:
        addresses = [f"198.51.100.{number}" for number in range(100)]
        large = [build_ingress("large", f"app-{each}", _name_hosts(f"x{each}", 500), addresses) for each in range(20)]
        yield from _edit_during(fleet, large, "a third adds 20 of 18 KB", settled_s, quarter_above(37))


def _name_hosts(prefix: str, count: int) -> list[str]:
    return [f"{prefix}-{number}.{domain(0)}" for number in range(count)]


def _edit_during(fleet: Fleet, bulk: Sequence[Manifest], description: str, settled_s: float, at_most: float) -> Results:
    waits, title = fleet.time_edits_during(bulk, 0, BULK_S), f"While {description}"
    yield Row(f"{title}: median edit, seconds"), statistics.median(waits.edits_s)
    yield Row(f"{title}: slowest edit / settled edit", at_most, SMALLEST), max(waits.edits_s) / settled_s
    yield Row(f"{title}: slowest probe, seconds"), max(waits.probes_s)
    yield Row(f"{title}: peak memory of the pod, MiB"), peak_memory_mb(fleet.release.pods[-1].process.pid)


def _evaluate(row: Row, results: Mapping[str, float]) -> Measurement | None:
    """Return the figure that a row's target limits, or None if it has no target or a program did not run."""
    if row.at_most is None or row.program not in results:
        return None
    if not row.base:
        return Measurement(f"{row.title}, {row.program}", results[row.program], "", row.at_most)
    if row.base not in results:
        return None
    ratio = results[row.program] / results[row.base]
    return Measurement(f"{row.title}, {row.program} / {row.base}", ratio, "x", row.at_most)


def render_comparison(table: Table) -> str:
    """Render the results as a Markdown table with a column for each program, and one for the targets."""
    lines = [f"| Measurement | {' | '.join(PROGRAMS)} | Target |", f"|---|{'---:|' * len(PROGRAMS)}---|"]
    for row, results in table.items():
        cells = [f"{results[each]:,.1f}".removesuffix(".0") if each in results else "" for each in PROGRAMS]
        lines.append(f"| {row.title} | {' | '.join(cells)} | {_describe_target(row, results)} |")
    return "\n".join(lines)


def _describe_target(row: Row, results: Mapping[str, float]) -> str:
    if (measurement := _evaluate(row, results)) is None:
        return ""
    subject = f"{row.program} / {row.base} = {measurement.value:.2f}" if row.base else row.program
    return f"{subject}: {'at most' if measurement.passed else '**misses**'} {row.at_most:,g}"
