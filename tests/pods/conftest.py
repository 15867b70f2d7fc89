"""Fixtures of the pod tests. All tests share one release."""

from collections.abc import Iterator

import pytest

from tests.cluster.site import HostedDomain, Site
from tests.pods.cluster import Cluster


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    """Install the chart in a namespace that enforces the restricted Pod Security Standard."""
    made = Cluster.connect()
    with made.api.pool:
        made.enforce_pod_security("restricted")
        made.deploy()
        yield made


@pytest.fixture(scope="session")
def site(cluster: Cluster) -> Site:
    return cluster.site


@pytest.fixture(scope="session")
def domain(site: Site) -> HostedDomain:
    """A signed zone in which www has the address 192.0.2.1."""
    made = site.new_domain(dnssec={"enabled": True})
    site.publish(made.record("www", "A", "192.0.2.1"))
    return made


@pytest.fixture
def no_restarts(cluster: Cluster) -> Iterator[None]:
    """Fail if a container crashes, exceeds its memory limit or fails its liveness probe."""
    before = cluster.container_failures()
    yield
    assert cluster.container_failures() <= before
