"""Whose Zones a name server uses to follow a CNAME."""

import pytest

from tests.simulator.cluster import Features, run_cluster
from tests.simulator.site import OUTSIDER, PLATFORM, Change, Site, View, create_namespaces, wait_until_programmed

pytestmark = pytest.mark.slow

ADDRESS = "192.0.2.66"


@pytest.mark.parametrize(
    ("namespace", "domain", "is_followed"),
    [(PLATFORM, "cloud.test", True), (OUTSIDER, "cloud.test", False)],
)
def test_cname_is_not_followed_into_the_zone_of_a_stranger(namespace: str, domain: str, is_followed: bool) -> None:
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example")
        site.create()
        other = View(cluster, "other", domain, namespace=namespace)
        target = other.record_set(Change(namespace, "lb", ADDRESS))
        cname = site.public.record_set(Change(PLATFORM, "www", f"lb.{domain}", "CNAME"))
        cluster.apply(other.zone_class(), other.zone(), target, cname)
        wait_until_programmed(cluster, target)
        wait_until_programmed(cluster, cname)
        server = next(iter(cluster.ready_servers(site.public.group)))
        reply = cluster.query(server, f"www.{site.domain}", "A", recursion=True)
        assert [each.rdtype.name for each in reply.answer] == (["CNAME", "A"] if is_followed else ["CNAME"])
