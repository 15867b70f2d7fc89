"""The tests in `tests/cluster/isolation.py` at full size, under the chart's memory limits."""

from collections.abc import Callable

import pytest

from tests.cluster.isolation import *  # noqa: F403 - pytest collects the tests and their fixture from here
from tests.cluster.isolation import MANAGER_LEASE
from tests.cluster.site import wait_until
from tests.pods.cluster import Cluster

pytestmark = pytest.mark.usefixtures("no_restarts")


@pytest.fixture(scope="module")
def is_full_size() -> bool:
    return True


@pytest.fixture
def restart_managers(cluster: Cluster) -> Callable[[], None]:
    def has_leader() -> bool:
        holder = cluster.api.get(MANAGER_LEASE)["spec"].get("holderIdentity")
        return holder in [pod["metadata"]["name"] for pod in cluster.pods("manager")]

    def restart() -> None:
        # The gateway also reads the tenant's RecordSets when it starts.
        for component in ("manager", "update-gateway"):
            cluster.start_rollout(component)
        cluster.wait_for_rollout("manager", "update-gateway")
        wait_until(has_leader, "a new manager to become the leader")

    return restart
