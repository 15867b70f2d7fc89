"""Latency from a record change to the first response that contains it, under full query load.

The hosted case starts from a decoded snapshot page of a zone with 10,000 record sets. The large case edits a zone
of 1,000,000 records that was loaded from a zone file. One client polls for the change while a load generator on
the other core counts lost responses.
"""

import asyncio
import os
import socket
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from bench.dns_zone import ORIGIN, address, write_large_zone
from bench.load_generator import build_generator, flood
from bench.name_server import SERVER_CORE
from bench.queries import MIX
from bench.report import Measurement, median, percentile
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import SOA, NameServer, Transfer
from lib.zonemodel.name import Fqdn, WireName, to_wire
from lib.zonemodel.rrset import RRset
from server.sources.hosted.content import EncodedPage, SnapshotContent, SnapshotHeader, encode_page
from server.sources.hosted.store import SnapshotStore
from server.zone.index import ZoneChanges
from server.zone.version import Zone

HOSTED: Final = 10_000
LARGE: Final = 1_000_000
EDITS: Final = 100
PAGE: Final = 1500
HOSTED_MS: Final = 10.0
LARGE_MS: Final = 20.0
FLOOD_S: Final = 3.0
_KEY: Final = ObjectKey("bench", "bench")
_TIMEOUT_S: Final = 5.0


def measure() -> Iterator[Measurement]:
    with tempfile.TemporaryDirectory(prefix="dns-api-update-") as temp_dir:
        directory = Path(temp_dir)
        MIX.write(directory / "queries")
        build_generator()
        for name, make, records, target_ms in (
            (f"hosted zone of {HOSTED:,} record sets", _HostedZoneEditor, HOSTED, HOSTED_MS),
            (f"zone of {LARGE:,} records", _LargeZoneEditor, LARGE, LARGE_MS),
        ):
            with Harness() as harness:
                elapsed_ms, lost = _measure_edits(harness, make(harness, directory), records, directory / "queries")
            yield Measurement(f"update latency, {name}: median", median(elapsed_ms), "ms", at_most=target_ms)
            yield Measurement(f"update latency, {name}: p99", percentile(elapsed_ms, 0.99), "ms")
            yield Measurement(f"lost responses, {name}", lost, "", at_most=0)


class Harness:
    """A native data plane with one UDP worker, and a client that polls it."""

    def __init__(self) -> None:
        from server.plane.catalog import NativeCatalog  # Requires the extension.

        self.catalog = NativeCatalog(1232, 1)
        self.catalog.complete = True
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)

    def __enter__(self) -> Harness:
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        self._socket.setblocking(False)
        self._socket.bind(("127.0.0.1", 0))
        self.port: int = self._socket.getsockname()[1]
        self._client.connect(("127.0.0.1", self.port))
        self._client.settimeout(_TIMEOUT_S)
        self._cores = os.sched_getaffinity(0)
        os.sched_setaffinity(0, {SERVER_CORE})
        self._worker = self.catalog.native.start_worker(self._socket.fileno(), 1, False, None)
        return self

    def __exit__(self, *_: object) -> None:
        self._worker.stop()
        os.sched_setaffinity(0, self._cores)
        self._socket.close()
        self._client.close()

    def wait_for_answer(self, owner: str, data: bytes) -> None:
        """Poll until the response ends with `data`, or raise TimeoutError."""
        query = b"\0\1\0\0\0\1\0\0\0\0\0\0" + to_wire(f"{owner}.{ORIGIN}") + b"\0\1\0\1"
        deadline = time.monotonic() + _TIMEOUT_S
        while time.monotonic() < deadline:
            self._client.send(query)
            if self._client.recv(4096).endswith(data):
                return
        raise TimeoutError(f"{owner} did not change within {_TIMEOUT_S:g} s")


def _measure_edits(
    harness: Harness, edit: Callable[[int, str], None], records: int, queries: Path
) -> tuple[list[float], float]:
    """Return the latency of each edit in milliseconds, and the number of responses lost meanwhile."""
    results: list[dict[str, Any]] = []
    load = threading.Thread(target=lambda: results.append(flood(harness.port, queries, FLOOD_S, 100)))
    load.start()
    time.sleep(0.5)
    elapsed_ms = []
    for number in range(EDITS):
        host = f"198.51.100.{number + 1}"
        host_index = number * 7919 % records
        started = time.perf_counter()
        edit(host_index, host)
        harness.wait_for_answer(f"h{host_index}", socket.inet_aton(host))
        elapsed_ms.append((time.perf_counter() - started) * 1e3)
        time.sleep(0.01)
    load.join()
    return elapsed_ms, float(results[0]["lost"])


class _HostedZoneEditor:
    """An editor that replaces one snapshot page per change."""

    def __init__(self, harness: Harness, _directory: Path) -> None:
        soa = SOA(mname=f"ns1.{ORIGIN}", rname=f"hostmaster.{ORIGIN}")
        servers = (NameServer(name=f"ns1.{ORIGIN}", addresses=("192.0.2.1",)),)
        self._header = SnapshotHeader(Fqdn(ORIGIN), 1, soa, servers, Transfer())
        self._sets = [_record_set(number, address(number)) for number in range(HOSTED)]
        self._pages = [self._page(start) for start in range(0, HOSTED, PAGE)]
        self._loop = asyncio.new_event_loop()
        self._store = SnapshotStore(harness.catalog, lambda _apex: False)
        self._serve()

    def __call__(self, host_index: int, host: str) -> None:
        self._sets[host_index] = _record_set(host_index, host)
        self._pages[host_index // PAGE] = self._page(host_index // PAGE * PAGE)
        self._header = replace(self._header, serial=self._header.serial + 1)
        self._serve()

    def _page(self, start: int) -> EncodedPage:
        return encode_page(self._sets[start : start + PAGE], lambda _: True)

    def _serve(self) -> None:
        pages = {page.digest: page.lines for page in self._pages}
        content = SnapshotContent(self._header, self._header.digest_with(pages), pages)
        self._loop.run_until_complete(self._store.replace(_KEY, content))


def _record_set(number: int, host: str) -> Mapping[str, Any]:
    return {"name": f"h{number}", "type": "A", "ttl": 300, "a": {"addresses": [host]}}


class _LargeZoneEditor:
    """An editor that changes one RRset and the serial of a bulk-loaded zone."""

    def __init__(self, harness: Harness, directory: Path) -> None:
        write_large_zone(directory / "zone", LARGE)
        zone = harness.catalog.load_file(directory / "zone", None)
        if zone is None:
            raise RuntimeError("the native loader rejected the benchmark zone")
        self._catalog = harness.catalog
        self._zone: Zone = zone
        self._catalog.replace(zone)

    def __call__(self, host_index: int, host: str) -> None:
        index = self._zone.index
        before = index.rrsets_at(index.origin)[6]
        (data,) = before.rdatas
        serial = int.from_bytes(data[-20:-16], "big") + 1
        soa = RRset(before.owner, 6, before.ttl_s, (data[:-20] + serial.to_bytes(4, "big") + data[-16:],))
        owner = WireName(to_wire(f"h{host_index}.{ORIGIN}"))
        changes = ZoneChanges((soa, RRset(owner, 1, 300, (socket.inet_aton(host),))))
        self._zone = self._zone.next_version(index.with_changes(changes), changes)
        self._catalog.replace(self._zone)
