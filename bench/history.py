"""Listing a week of history in all zones, beside `zone list` there.

Each zone has a week's work: 20 record sets that were created together, and one edit a day.
CPU time is that of the command and of `dns-api up`.
"""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import Final

from bench.installation import RECORDS_PER_ZONE, Installation
from bench.name_server import scratch_directory
from bench.report import Measurement, ratio, repeated
from bench.workload import record_set
from controllers.api.group import RECORD_SETS
from lib.kube.config import connect
from lib.kube.objects import ObjectKey

DAYS: Final = 7
TARGET: Final = 2.0


def measure(zones: Sequence[int] = (300,), rounds: int = 3) -> Iterator[Measurement]:
    """Measure at the last size in `zones`."""
    size = zones[-1]
    with scratch_directory() as directory, closing(Installation(directory)) as installation:
        installation.prepare()
        numbers = installation.add_zones(size, "bench", RECORDS_PER_ZONE)
        for day in range(1, DAYS + 1):
            print(f"  editing day {day} of {DAYS}", flush=True)
            asyncio.run(_edit(installation, numbers, ttl_s=1000 + day))
            installation.settle()

        def cost_s(*arguments: str) -> float:
            return sum(installation.cost_s(lambda: installation.run("zone", *arguments)))

        listed, history = zip(*((cost_s("list"), cost_s("history", "--since=7d")) for _ in range(rounds)), strict=True)
    yield repeated(f"CPU of `zone list`: {size:,} zones", listed, "s")
    yield repeated(f"CPU of `zone history --since 7d`: {size:,} zones", history, "s")
    yield ratio("`zone history --since 7d` / `zone list`", history, listed, TARGET)


async def _edit(installation: Installation, numbers: Sequence[int], ttl_s: int) -> None:
    async with connect(installation.up.kubeconfig) as client:
        for number in numbers:
            key = ObjectKey.parse(record_set(number, 0))
            await client.patch_merge(RECORD_SETS, {"spec": {"ttl": ttl_s}}, **key._asdict())
