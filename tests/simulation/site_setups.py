"""Start a site with deletion protection, or with a reverse zone."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from controllers.api.endpoint_group import ENDPOINT_PROVIDER_CAPABILITIES
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.paths import PATHS
from tests.simulator.site import HOSTED, Site, create_namespaces

INGRESS = PATHS["ingress"]


def features(provider: str) -> Features:
    """Return the features of the recommended chart values, which have no conversion APIs."""
    return replace(INGRESS.features, providers=() if provider == HOSTED else (provider,), conversion_apis=False)


@contextmanager
def run_protected_site(provider: str = HOSTED) -> Iterator[Site]:
    """Run a zone with deletion protection."""
    with run_cluster(features(provider)) as cluster:
        create_namespaces(cluster)
        cluster.delete(*cluster.list(ENDPOINT_PROVIDER_CAPABILITIES))
        site = Site(cluster, "example", provider)
        site.create()
        cluster.patch(site.public.zone_class(), {"spec": {"deletionProtection": True}})
        yield site
        assert cluster.world.logged_errors() == ""


@contextmanager
def run_reverse_site(features: Features, *, internal: bool = False) -> Iterator[Site]:
    with run_cluster(features, 0) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", internal=internal)
        site.create()
        yield site
        assert cluster.world.logged_errors() == ""
