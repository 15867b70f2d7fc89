"""A `dns-api up` that grows by signed zones, whose addresses feed one reverse zone."""

import asyncio
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any, Final

import dns.exception
import dns.message
import dns.query

from bench.command import command_cpu_s
from bench.rfc2136 import PAUSE_S, Primary, create_key
from bench.standalone_process import COMMAND, StandaloneProcess, run_standalone
from bench.usage import cpu_s
from bench.workload import create_all, domain, record_set, zone, zone_class
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from lib.kube.config import connect
from lib.kube.objects import ResourceRef

RECORDS_PER_ZONE: Final = 20
ZONES_PER_BATCH: Final = 50
NETWORK: Final = IPv4Network("10.0.0.0/8")
UNREACHABLE: Final = "255.255.255.255"
"""The kernel refuses to send to this resolver. A silent one would delay each zone's first keys by its timeouts."""
TIMEOUT_S: Final = 600.0
POLL_INTERVAL_S: Final = 0.05
BUSY_SHARE: Final = 0.15
"""More of a core than periodic checks use."""
SETTLE_TIMEOUT_S: Final = 60.0


def address(zone_number: int, number: int) -> IPv4Address:
    """Return the address of a record set. Each zone has its own /24."""
    return NETWORK[256 * zone_number + number + 1]


class Installation:
    """A running installation, which `close` stops. Zones are identified by their number in `bench.workload`."""

    def __init__(self, directory: Path) -> None:
        self._running = ExitStack()
        self.up = self._start(directory)
        self._next_zone = 0
        self._signed_zones = 0
        self._primary: Primary | None = None

    def close(self) -> None:
        self._running.close()

    def reopen(self) -> None:
        """Start again after `close`, with the same data and new ports."""
        self.up = self._start(self.up.directory)

    def prepare(self) -> None:
        """Create the ZoneClasses and the reverse zone."""
        unsigned, signed = zone_class(), zone_class()
        signed["metadata"]["name"] = "signed"
        signed["spec"]["parameters"] |= {"dnssec": {"enabled": True}, "resolvers": [UNREACHABLE]}
        self._create(ZONE_CLASSES, [unsigned, signed])
        self.run("zone", "create", str(NETWORK), "--zone-class=bench")

    def grow(self, zones: int) -> None:
        """Add signed zones until there are `zones`, and print the progress."""
        started_s = time.monotonic()
        while (batch := min(zones - self._signed_zones, ZONES_PER_BATCH)) > 0:
            before_s = self.cpu_s()
            self.add_signed_zones(batch)
            self.settle()
            progress = f"{self._signed_zones:,} of {zones:,} zones after {time.monotonic() - started_s:.0f} s"
            cost = f"{(self.cpu_s() - before_s) / batch:.2f} s of CPU each, peak {self.up.peak_memory_mb():,.0f} MB"
            print(f"  loaded {progress}, {cost}", flush=True)

    def add_signed_zones(self, count: int) -> None:
        """Add zones, and wait until their keys, records and PTR records are served."""
        numbers = self.add_zones(count, "signed", RECORDS_PER_ZONE)
        self._signed_zones += count
        for number in numbers:
            self._wait_for(domain(number), "DNSKEY")

    def add_small_zone(self) -> int:
        """Add an unsigned zone with one record set, and return its number when it is served."""
        return self.add_zone(records=1)

    def add_zone(self, records: int) -> int:
        """Add an unsigned zone with this many record sets, and return its number when they are served."""
        return self.add_zones(1, "bench", records)[0]

    def add_record(self, zone_number: int, number: int) -> None:
        """Add a record set, and wait until it is served."""
        self._create(RECORD_SETS, [record_set(zone_number, number)])
        self._wait_for(f"host-{number}.{domain(zone_number)}", "A")

    def primary(self) -> Primary:
        """Return a small zone that accepts dynamic updates. The first call creates it."""
        if self._primary is None:
            self._primary = create_key(self.up, "served", domain(self.add_small_zone()))
        return replace(self._primary, port=self.up.dns_port)

    def run(self, *arguments: str, exit_code: int = 0) -> float:
        """Run a `dns-api` command, and return its own CPU seconds."""
        return command_cpu_s((*COMMAND, *arguments, f"--kubeconfig={self.up.kubeconfig}"), exit_code)

    def cpu_s(self) -> float:
        """Return the CPU time since the last start."""
        return cpu_s(self.up.process.pid)

    def cost_s(self, action: Callable[[], float]) -> tuple[float, float]:
        """Return the result of `action`, and the CPU seconds of the installation until it has settled."""
        before_s = self.cpu_s()
        result = action()
        self.settle()
        return result, self.cpu_s() - before_s

    def settle(self) -> None:
        """Wait for the work that follows a change, such as statuses and history."""
        for _ in range(round(SETTLE_TIMEOUT_S / PAUSE_S)):
            before_s = self.cpu_s()
            time.sleep(PAUSE_S)
            if self.cpu_s() - before_s < BUSY_SHARE * PAUSE_S:
                return
        print(f"  warning: dns-api up is still busy after {SETTLE_TIMEOUT_S:g} s", flush=True)

    def _start(self, directory: Path) -> StandaloneProcess:
        return self._running.enter_context(run_standalone(directory=directory))

    def add_zones(self, count: int, class_name: str, records: int) -> range:
        """Add zones with this many record sets each, and return their numbers when they are served."""
        numbers = range(self._next_zone, self._next_zone + count)
        self._next_zone += count
        zones = [zone(number) for number in numbers]
        for manifest in zones:
            manifest["spec"]["zoneClassRef"] = {"name": class_name}
        self._create(ZONES, zones)
        hosts = [(number, record) for number in numbers for record in range(records)]
        self._create(RECORD_SETS, [record_set(*host, str(address(*host))) for host in hosts])
        for number, record in hosts:
            self._wait_for(f"host-{record}.{domain(number)}", "A")
            self._wait_for(address(number, record).reverse_pointer, "PTR")
        return numbers

    def _create(self, ref: ResourceRef, manifests: Sequence[dict[str, Any]]) -> None:
        async def create() -> None:
            async with connect(self.up.kubeconfig) as client:
                await create_all(client, manifests, ref)

        asyncio.run(create())

    def _wait_for(self, name: str, record_type: str) -> None:
        # Listing RecordSets for their status would add a cost that grows with the installation.
        query = dns.message.make_query(name, record_type)
        deadline_s = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline_s:
            with suppress(dns.exception.Timeout):
                if dns.query.udp(query, "127.0.0.1", 1, self.up.dns_port).answer:
                    return
            time.sleep(POLL_INTERVAL_S)
        raise TimeoutError(f"dns-api up did not serve {name} {record_type} within {TIMEOUT_S:g} s")
