"""The DS record of a signed hosted zone is maintained in a parent zone on each cloud provider."""

from pathlib import Path

from dns_api.operations.read.store import dnssec_status
from tests.conformance.drivers import rrset
from tests.conformance.harness import CLOUDS, OWNER, record_set, start_harness, zone, zone_class
from tests.product.claim import NAME_SERVERS


def test_ds_is_added_and_removed(tmp_path: Path) -> None:
    with start_harness(tmp_path) as harness:
        signed = zone_class(harness.drivers["hosted"], "signed", "delete")
        policy = {"enabled": True, "propagationDelay": 0, "parentServers": ["127.0.0.1:9"]}
        signed["spec"]["parameters"] |= {"soa": {"ttl": 1}, "dnssec": policy}
        harness.apply(signed)
        for provider in CLOUDS:
            driver, domain = harness.drivers[provider], harness.new_domain()
            parent, child = zone(OWNER, provider, domain), zone(OWNER, "hosted", f"child.{domain}", "signed")
            cut = record_set(OWNER, parent, "child", "NS", NAME_SERVERS[0])
            harness.publish(parent, child, cut)
            for _ in harness.poll(lambda: "the DS record to appear"):
                ds = dnssec_status(harness.get(child) or {}).get("ds")
                if ds and driver.lookup(domain, f"child.{domain}", "DS") == rrset("DS", *ds):
                    break
            harness.delete(cut, parent)
            harness.wait_until_deleted(parent)
