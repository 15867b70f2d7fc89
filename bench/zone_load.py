"""Time from server startup to the first response from a large zone file, and memory use at that point.

Three zones are measured:

- 1,000,000 A records.
- 1,000,000 mixed records: addresses, MX, TXT, PTR, CNAMEs, wildcards and delegations with glue.
- 500,000 delegations, as in a top-level domain (1,333,334 records including glue).
"""

from __future__ import annotations

import shutil
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from bench.dns_zone import write_delegations, write_large_zone, write_mixed
from bench.name_server import BIND, DNS_API, KNOT, NSD, NameServer, run_server
from bench.report import Measurement, chart_point, median

RECORDS: Final = 1_000_000
ROUNDS: Final = 3
START_S: Final = 1.3
MEMORY_MB: Final = 160.0
_WARM_UP_RECORDS: Final = 1000


@dataclass(frozen=True, slots=True)
class ZoneProfile:
    """A benchmark zone: its generator, its size and the owner name to query for readiness."""

    name: str
    write: Callable[[Path, int], None]
    entries: int
    owner: str


ADDRESSES: Final = ZoneProfile("1,000,000 A records", write_large_zone, RECORDS, f"h{RECORDS - 1}")
PROFILES: Final = (
    ADDRESSES,
    ZoneProfile("1,000,000 mixed records", write_mixed, RECORDS, f"h{RECORDS // 10 - 1}"),
    ZoneProfile("500,000 delegations", write_delegations, RECORDS // 2, f"d{RECORDS // 2 - 1}"),
)


def measure() -> Iterator[Measurement]:
    servers = [DNS_API, *(peer for peer in (NSD, KNOT, BIND) if peer.is_installed)]
    start_s, memory_mb = (
        defaultdict[tuple[str, str], list[float]](list),
        defaultdict[tuple[str, str], list[float]](list),
    )
    with tempfile.TemporaryDirectory(prefix="dns-api-load-") as temp_dir:
        directory = Path(temp_dir)
        directory.chmod(0o755)  # Some servers drop privileges before reading the zone.
        write_large_zone(directory / "small", _WARM_UP_RECORDS)
        for server in servers:  # Warm the page cache.
            _run(server, directory / f"{server.name}-small", directory / "small", f"h{_WARM_UP_RECORDS - 1}")
        for profile in PROFILES:
            profile.write(directory / "zone", profile.entries)
            for _ in range(ROUNDS):
                for server in servers:
                    elapsed_s, used_mb = _run(server, directory / server.name, directory / "zone", profile.owner)
                    start_s[profile.name, server.name].append(elapsed_s)
                    memory_mb[profile.name, server.name].append(used_mb)
    for profile in PROFILES:
        for server in servers:
            key = profile.name, server.name
            yield chart_point(f"startup time, {profile.name}", server.name, median(start_s[key]), "s")
            yield chart_point(f"memory after loading, {profile.name}", server.name, median(memory_mb[key]), "MB")
    key = ADDRESSES.name, DNS_API.name
    yield Measurement(f"startup time, dns-api, {ADDRESSES.name}", median(start_s[key]), "s", at_most=START_S)
    yield Measurement(f"memory, dns-api, {ADDRESSES.name}", median(memory_mb[key]), "MB", at_most=MEMORY_MB)


def _run(server: NameServer, directory: Path, zone: Path, owner: str) -> tuple[float, float]:
    shutil.rmtree(directory, ignore_errors=True)
    started = time.monotonic()
    with run_server(server, directory, zone, owner) as process:
        return time.monotonic() - started, process.memory_mb()
