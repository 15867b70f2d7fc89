"""`describe` shows the Events that a provider records, although the provider reads no Zone or RecordSet."""

import pytest

from controllers.runtime.recorder import EVENTS
from tests.simulator.cluster import Cluster, Features, Object, run_cluster
from tests.simulator.site import PLATFORM, SHOP, Site, create_namespaces, wait_until_programmed
from tests.support.events import is_shown_for

pytestmark = pytest.mark.slow

SETTLE_S = 30.0
ZONE_REASONS = {"Route53HostedZoneChangeSubmitted", "Route53HostedZoneChangeInSync"}
RECORD_SET_REASONS = {"Route53RecordSetChangeSubmitted", "Route53RecordSetChangeInSync"}


def shown_events(cluster: Cluster, manifest: Object) -> list[Object]:
    stored = cluster.get(manifest)
    assert stored is not None
    return [each for each in cluster.list(EVENTS) if is_shown_for(each, stored)]


def test_describe_shows_the_changes_at_route53() -> None:
    with run_cluster(Features(providers=("route53",))) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", "route53")
        site.create()
        zone, record_set = site.public.zone(), site.public.record_set(site.change(SHOP, "www"))
        zone_uid = (cluster.get(zone) or {})["metadata"]["uid"]

        # The second RecordSet has the name of the first, and must get Events with its own UID.
        for _ in range(2):
            cluster.apply(record_set)
            wait_until_programmed(cluster, record_set)
            cluster.world.sleep(SETTLE_S)
            events = shown_events(cluster, record_set)
            assert {each["reason"] for each in events} >= {"Programmed", *RECORD_SET_REASONS}
            assert {each["related"]["uid"] for each in events} == {zone_uid}
            description = cluster.cli.ok("describe", "recordset", record_set["metadata"]["name"], "-n", SHOP)
            assert all(reason in description for reason in RECORD_SET_REASONS), description
            cluster.delete(record_set)
            cluster.world.sleep(SETTLE_S)
            assert cluster.get(record_set) is None

        assert {each["reason"] for each in shown_events(cluster, zone)} >= ZONE_REASONS
        description = cluster.cli.ok("describe", "zone", zone["metadata"]["name"], "-n", PLATFORM)
        assert all(reason in description for reason in ZONE_REASONS), description
        assert [each for each in cluster.list(EVENTS) if "uid" not in each["involvedObject"]] == []
