"""Query counts from the name servers."""

import asyncio
from collections import defaultdict, deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

import aiohttp
from prometheus_client.parser import text_string_to_metric_families

from controllers.api.group import ENDPOINT_SLICES
from dns_api.operations.diagnose.zone_servers import SERVER_SELECTOR
from dns_api.operations.read.installation import installed_name
from dns_api.standalone.up.web_console import MAX_SAMPLES, SAMPLE_INTERVAL_S, Sample
from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import KubeError

OUTSIDE: Final = "Outside your zones"


@dataclass(frozen=True, slots=True)
class Interval:
    """The queries between two samples. `counts` has their numbers by `rcode`, by `type` and by `zone`."""

    end_s: float
    duration_s: float
    counts: Mapping[str, Mapping[str, float]]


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

    def intervals(self) -> list[Interval]:
        pairs = (pair for pair in pairwise(self.samples) if pair[1].time_s > pair[0].time_s)
        return [_subtract(old, new) for old, new in pairs]


def _subtract(old: Sample, new: Sample) -> Interval:
    counts: dict[str, dict[str, float]] = {kind: defaultdict(float) for kind in ("rcode", "type", "zone")}
    for server in old.counts.keys() & new.counts.keys():
        for key, count in new.counts[server].items():
            before = old.counts[server].get(key, 0)
            kind, _, name = key.partition(":")
            if added := count - before if count >= before else count:  # A restart resets the counter.
                counts[kind][name.removesuffix(".") or name] += added
    # The server's own count of these also takes over the total of each zone that is removed.
    if (outside := sum(counts["type"].values()) - sum(counts["zone"].values())) > 0:
        counts["zone"][OUTSIDE] = outside
    return Interval(new.time_s, new.time_s - old.time_s, counts)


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
    from server.monitoring import count_traffic  # Loads the name server.

    return count_traffic(text_string_to_metric_families(metrics))
