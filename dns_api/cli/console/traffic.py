"""Query counts from the name servers, and their charts."""

from __future__ import annotations

import asyncio
import math
from collections import defaultdict, deque
from collections.abc import Sequence
from itertools import pairwise
from typing import Any, Final

import aiohttp
from prometheus_client.parser import text_string_to_metric_families

from controllers.api.group import ENDPOINT_SLICES
from dns_api.operations.diagnose.zone_servers import SERVER_SELECTOR
from dns_api.operations.read.installation import installed_name
from dns_api.standalone.up.web_console import MAX_SAMPLES, SAMPLE_INTERVAL_S, Sample
from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import KubeError

METRIC: Final = "dns_api_server_queries_total"


class Traffic:
    """Recent samples. `error` explains why the latest scrape failed."""

    def __init__(self) -> None:
        self.samples: deque[Sample] = deque(maxlen=MAX_SAMPLES)
        self.error = ""

    async def scrape(self, client: Client, namespace: str, urls: Sequence[str]) -> None:
        """Sample `urls`, or else the name server pods, until cancelled."""
        async with aiohttp.ClientSession(raise_for_status=True) as session:
            while True:
                try:
                    async with asyncio.timeout(2 * SAMPLE_INTERVAL_S):
                        pages = {url: await (await session.get(url)).text() for url in urls}
                        pages = pages or await _read_pod_metrics(client, namespace)
                    self.samples.append(Sample(system.time(), {name: _count(text) for name, text in pages.items()}))
                    self.error = "" if pages else f"No name server in namespace {namespace} exposes metrics."
                except (KubeError, aiohttp.ClientError, TimeoutError, ValueError) as error:
                    # aiohttp's messages contain the URL, which can contain credentials.
                    detail = error.message if isinstance(error, KubeError) else type(error).__name__
                    self.error = f"Cannot read the metrics: {detail}."
                await asyncio.sleep(SAMPLE_INTERVAL_S * (6 if self.error else 1))

    def summarize(self) -> dict[str, Any] | None:
        """Return rates per second, totals, and SVG points in a 100 by 100 box, or None without enough samples."""
        steps = [(old, new) for old, new in pairwise(self.samples) if new.time_s > old.time_s]
        if not steps:
            return None
        rates: dict[str, list[float]] = defaultdict(lambda: [0.0] * len(steps))
        totals: dict[str, float] = defaultdict(float)
        for index, (old, new) in enumerate(steps):
            for server in old.counts.keys() & new.counts.keys():
                for rcode, count in new.counts[server].items():
                    before = old.counts[server].get(rcode, 0)
                    added = count - before if count >= before else count  # A restart resets the counter.
                    totals[rcode] += added
                    rates[rcode][index] += added / (new.time_s - old.time_s)
        overall = [sum(each[index] for each in rates.values()) for index in range(len(steps))]
        start_s = min(old.time_s for old, _ in steps)
        span_s, top = max(new.time_s for _, new in steps) - start_s, math.ceil(max(overall) * 1.1) or 1
        xs = [0, *(100 * (new.time_s - start_s) / span_s for _, new in steps)]

        def points(values: list[float]) -> str:
            return " ".join(f"{x:.2f},{100 - 100 * y / top:.1f}" for x, y in zip(xs, values[:1] + values, strict=True))

        lines = {rcode: points(rates[rcode]) for rcode in sorted(rates)}
        return {
            "rates": overall,
            "totals": totals,
            "top": top,
            "span_s": span_s,
            "all": points(overall),
            "lines": lines,
        }


async def _read_pod_metrics(client: Client, namespace: str) -> dict[str, str]:
    selector = await installed_name(client, f"{SERVER_SELECTOR}-metrics")
    paths = {
        f"/api/v1/namespaces/{namespace}/pods/{endpoint['targetRef']['name']}:{port['port']}/proxy/metrics"
        for each in (await client.list(ENDPOINT_SLICES, namespace=namespace, label_selector=selector)).items
        for port in each.get("ports") or ()
        for endpoint in each.get("endpoints") or ()
        if "targetRef" in endpoint and endpoint.get("conditions", {}).get("serving", True)
    }
    return {path: await client.get_text(path) for path in paths}


def _count(metrics: str) -> dict[str, float]:
    counts: dict[str, float] = defaultdict(float)
    for family in text_string_to_metric_families(metrics):
        for sample in family.samples:
            if sample.name == METRIC:
                counts[sample.labels["rcode"]] += sample.value
    return counts
