"""What `dns-api doctor` and the chart's alerts report about running processes."""

import asyncio
import json
import time
import urllib.request
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass

from tests.dns_api.cli.command import Cli
from tests.helm.monitoring import compare_alerts, linear_samples
from tests.helm.promtool import History, Vector, parse_samples
from tests.product.availability.cluster import Cluster
from tests.product.harness import TIMEOUT_S


@dataclass(frozen=True, slots=True)
class Scrape:
    time_s: float
    values: Vector


def scrape(cluster: Cluster) -> Scrape:
    """Read the metrics of every process that is running."""
    values: Vector = {}
    for pod, port in cluster.metrics_ports.items():
        with suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=30) as reply:
            values |= parse_samples(reply.read().decode(), pod=pod)
    return Scrape(time.monotonic(), values)


def extrapolate(cluster: Cluster, since: Scrape | None, growing: Collection[str]) -> History:
    """Return the samples that Prometheus would collect if the current state lasted.

    The metrics in `growing` keep the rate that they have had `since` an earlier scrape. All others keep their value.
    """
    now = scrape(cluster)
    history = {}
    for labels, value in now.values.items():
        rate = 0.0
        if since is not None and dict(labels)["__name__"] in growing:
            rate = (value - since.values.get(labels, 0.0)) / (now.time_s - since.time_s)
        history[labels] = linear_samples(value, rate * 60)
    return history


def failed_checks(cluster: Cluster) -> set[str]:
    """Run `dns-api doctor`, and return the names of the checks that fail. `api` means that it could not run any."""
    result = Cli({"KUBECONFIG": str(cluster.api.kubeconfig)}).run("doctor", "-o", "json")
    if not result.stdout:
        assert result.code == 1, result
        return {"api"}
    failed = {each["check"] for each in json.loads(result.stdout)["findings"] if each["result"] == "failed"}
    assert result.code == bool(failed), result
    return failed


async def until_reported(
    cluster: Cluster,
    *,
    doctor: Collection[str] = (),
    alerting: Collection[str] = (),
    since: Scrape | None = None,
    growing: Collection[str] = (),
) -> None:
    """Wait until exactly these doctor checks fail and exactly these alerts fire. By default, wait for full health."""

    def find_difference() -> str:
        if (failed := failed_checks(cluster)) != set(doctor):
            return f"doctor fails {failed}"
        return compare_alerts(extrapolate(cluster, since, growing), alerting)

    deadline = time.monotonic() + TIMEOUT_S
    while difference := await asyncio.to_thread(find_difference):
        assert time.monotonic() < deadline, difference
