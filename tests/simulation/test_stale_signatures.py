"""A key stays for as long as a name server that was behind can have left the key's signatures in caches."""

import pytest

from tests.simulator import faults
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.monitors import Validator
from tests.simulator.site import PLATFORM, SIGNED_TTL, Change, Site, create_namespaces

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("rolls_over_first", [True, False])
def test_rollover_waits_for_the_higher_ttl_that_a_stale_server_has_served(rolls_over_first: bool) -> None:
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", signed=True)
        site.create()
        record_set = site.public.record_set(Change(PLATFORM, "www", "192.0.2.10"))
        record_set["spec"]["ttl"] = 300
        cluster.apply(record_set)
        validator = Validator(site.public, "www")
        validator.wait_until_secure()
        rollover = ("dnssec", "rollover", f"{PLATFORM}/{site.public.name}", "--key", "zsk")

        with faults.cut_off(cluster, "ns-0"):
            if rolls_over_first:
                cluster.cli.ok(*rollover)
            cluster.patch(record_set, {"spec": {"ttl": SIGNED_TTL}})
            cluster.world.sleep(30.0)
        if not rolls_over_first:
            cluster.cli.ok(*rollover)
        cluster.world.sleep(10.0)

        assert validator.status["phase"] == "RollingOver"
        validator.wait_until_secure()


def test_new_key_waits_for_the_higher_dnskey_ttl_that_a_stale_server_has_served() -> None:
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", signed=True)
        site.create()
        cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"soa": {"ttl": 300}}}})
        validator = Validator(site.public)
        validator.wait_until_secure()
        cluster.world.sleep(10.0)

        with faults.cut_off(cluster, "ns-0"):
            cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"soa": {"ttl": SIGNED_TTL}}}})
            cluster.world.sleep(30.0)
        cluster.cli.ok("dnssec", "rollover", f"{PLATFORM}/{site.public.name}", "--key", "zsk")
        cluster.world.sleep(10.0)

        validator.wait_until_secure()
