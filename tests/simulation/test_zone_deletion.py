"""`dns-api zone delete` in a zone that other namespaces write to."""

import pytest

from tests.simulator.cluster import run_cluster
from tests.simulator.hostile import forged_metadata, with_metadata
from tests.simulator.paths import PATHS
from tests.simulator.site import OUTSIDER, PLATFORM, SHOP, Site, create_namespaces

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("is_forced", [False, True])
def test_only_a_published_record_of_a_source_keeps_a_zone_from_being_deleted(is_forced: bool) -> None:
    ingress = PATHS["ingress"]
    with run_cluster(ingress.features) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example")
        site.create()
        for number, forged in enumerate(forged_metadata(cluster, OUTSIDER)):
            forged.pop("finalizers", None)
            cluster.apply(with_metadata(site.public.record_set(site.change(OUTSIDER, f"forged-{number}")), forged))
        ingress.publish(site, site.change(OUTSIDER, "refused"))
        published = site.change(SHOP, "shop")
        ingress.publish(site, published)
        site.public.wait_for("shop", published.value)
        command = ("zone", "delete", site.domain, "--with-records", "-n", PLATFORM)

        assert f"shop.{site.domain} A is managed by Ingress" in cluster.cli.fails(*command)

        if is_forced:
            cluster.cli.ok(*command, "--force")
        else:
            ingress.remove(site, published)
            cluster.world.sleep(10.0)
            cluster.cli.ok(*command)
        assert cluster.get(site.public.zone()) is None
