"""Count an idle installation's writes in the API server audit log."""

import time
from collections import Counter
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.cluster.audit import read_requests
from tests.cluster.fast_clock import SPEED
from tests.cluster.harness import ClusterHarness, run_cluster
from tests.helm.lifecycle import create_everything

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

SETTLED_S = 30.0
QUIET_S = 3600 / SPEED
HOUR_MINUTES = 60
FAST = ("-m", "tests.cluster.fast_clock")
LEASE_S = 15
LONG_LEASE_S = 600
RENEWALS = 3
"""Renewals per Lease duration."""


@pytest.fixture(scope="module")
def cluster(programs: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterHarness]:
    with run_cluster(tmp_path_factory.mktemp("cluster"), programs) as cluster:
        yield cluster
    assert cluster.product.logged_errors() == ""


def test_idle_installation_writes_less_than_once_per_minute(cluster: ClusterHarness) -> None:
    """The limit includes Lease renewals, so the test uses a long Lease duration."""
    create_everything(cluster)
    begun = _after(0)
    renewals, _, _ = _count_requests(cluster, begun, _after(SETTLED_S))
    cluster.product.replace_manager(FAST, f"--lease-duration-seconds={LONG_LEASE_S}")
    start = _after(SETTLED_S)
    before = _provider_calls(cluster)
    end = _after(QUIET_S)
    calls = [after - at_first for after, at_first in zip(_provider_calls(cluster), before, strict=True)]
    leases, others, requests = _count_requests(cluster, start, end)
    summary = f"{others.total()} writes and {leases} renewals of a Lease of {LONG_LEASE_S} s, {requests} requests"
    print(
        f"\none simulated idle hour: {summary}; Route 53 and Cloudflare calls: {calls};"
        f" {renewals} renewals of a {LEASE_S} s Lease in {SETTLED_S:g} s; writes: {dict(others)}"
    )
    assert min(calls) > 0
    assert 0 < leases + others.total() < HOUR_MINUTES, others
    assert 0 < renewals <= SETTLED_S * RENEWALS / LEASE_S + 1


def _count_requests(cluster: ClusterHarness, start: str, end: str) -> tuple[int, Counter[str], int]:
    """Return the counts of Lease renewals, other writes by permission, and all requests."""
    every = [each for each in read_requests(cluster.product.plane.audit_log) if start <= each.at < end]
    writes = Counter(f"{each.account}: {each.permission}" for each in every if each.is_write)
    leases = sum(count for permission, count in writes.items() if " leases." in permission)
    return (
        leases,
        Counter({permission: count for permission, count in writes.items() if " leases." not in permission}),
        len(every),
    )


def _provider_calls(cluster: ClusterHarness) -> tuple[int, int]:
    """Return the number of Route 53 and Cloudflare API calls so far."""
    return len(cluster.aws.calls), len(cluster.cloudflare.calls)


def _after(seconds: float) -> str:
    """Sleep, then return the current time in audit log format."""
    time.sleep(seconds)  # The test measures activity over a fixed period.
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
