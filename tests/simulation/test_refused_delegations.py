"""A delegation that cannot be published changes nothing in the parent, and the last working one stays."""

import pytest

from tests.simulation.delegations import LABEL, child_of, delegated, generated, run_parent_site, wait_for_reason
from tests.simulator.cluster import Object
from tests.simulator.site import NAME_SERVER_ADDRESS, PLATFORM, View, only, wait_until_programmed

pytestmark = pytest.mark.slow

SETTLE_S = 120.0


def with_server(child: View, label: str, *addresses: str) -> Object:
    zone_class = child.zone_class()
    zone_class["spec"]["parameters"]["nameServers"] = [{"name": f"{label}.{child.domain}", "addresses": [*addresses]}]
    return zone_class


def assert_delegates_to(parent: View, child: View, label: str) -> None:
    assert parent.answers(LABEL, "NS") == only(f"{label}.{child.domain}.")
    assert parent.answers(f"{label}.{LABEL}") == only(NAME_SERVER_ADDRESS)


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
def test_public_parent_never_gets_local_glue(provider: str) -> None:
    with run_parent_site(provider, parent=provider) as site:
        cluster, parent, child = site.cluster, site.public, child_of(site)
        cluster.apply(with_server(child, "ns1", "127.0.0.1"), child.zone(delegation={}))
        wait_for_reason(child, "DelegationFailed")
        assert "127.0.0.1" in delegated(child)["message"]
        assert generated(cluster, parent) == {}

        cluster.apply(with_server(child, "ns1", NAME_SERVER_ADDRESS))
        wait_for_reason(child, "Delegated")
        working = generated(cluster, parent)
        for label, address in (("ns1", "127.0.0.2"), ("ns2", "::1"), ("ns1", "169.254.0.53")):
            cluster.apply(with_server(child, label, "192.0.2.54", address))
            cluster.world.sleep(SETTLE_S)
            assert (delegated(child)["reason"], address in delegated(child)["message"]) == ("DelegationFailed", True)
            assert generated(cluster, parent) == working
            assert_delegates_to(parent, child, "ns1")

        cluster.apply(with_server(child, "ns1", "10.0.0.53"))
        parent.wait_for(f"ns1.{LABEL}", "10.0.0.53")


def test_local_glue_does_not_move_to_a_public_provider() -> None:
    with run_parent_site("route53") as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        cloud = View(cluster, "cloud", site.domain, "route53")
        cluster.apply(cloud.zone_class(), with_server(child, "ns1", "127.0.0.1"), child.zone(delegation={"ttl": 5}))
        wait_for_reason(child, "Delegated")
        move = ("zone", "move", site.public.name, "--zone-class", cloud.name, "-n", PLATFORM, "--yes")
        assert "glue address 127.0.0.1" in cluster.cli.fails(*move)

        cluster.apply(with_server(child, "ns1", NAME_SERVER_ADDRESS))
        cluster.world.sleep(10.0)
        cluster.cli.ok(*move)
        assert_delegates_to(cloud, child, "ns1")
        cluster.apply(with_server(child, "ns1", "127.0.0.1"))
        cluster.world.sleep(SETTLE_S)
        assert "127.0.0.1" not in str(cloud.answers(f"ns1.{LABEL}"))


@pytest.mark.parametrize("provider", ["route53", "cloudflare", "rfc2136", "webhook"])
def test_ns_records_and_glue_are_published_together_or_not_at_all(provider: str) -> None:
    with run_parent_site(provider, parent=provider) as site:
        cluster, parent, child = site.cluster, site.public, child_of(site, PLATFORM)
        backend = cluster.backends[provider]
        backend.set_addresses(site.domain, f"vpn.{child.domain}", "192.0.2.7")
        before = list(backend.zones())
        cluster.apply(with_server(child, "ns1", NAME_SERVER_ADDRESS), child.zone(delegation={}))
        wait_for_reason(child, "DelegationFailed")
        cluster.world.sleep(SETTLE_S)
        assert "would hide unmanaged records" in delegated(child)["message"]
        assert list(backend.zones()) == before

        backend.set_addresses(site.domain, f"vpn.{child.domain}")
        wait_for_reason(child, "Delegated")
        assert_delegates_to(parent, child, "ns1")

        # Someone else's address is where the glue of the next name server belongs.
        backend.set_addresses(site.domain, f"ns2.{child.domain}", "192.0.2.8")
        cluster.apply(with_server(child, "ns2", NAME_SERVER_ADDRESS))
        wait_for_reason(child, "DelegationFailed")
        cluster.world.sleep(SETTLE_S)
        assert_delegates_to(parent, child, "ns1")

        backend.set_addresses(site.domain, f"ns2.{child.domain}")
        wait_for_reason(child, "Delegated")
        parent.wait_for(f"ns1.{LABEL}")
        assert_delegates_to(parent, child, "ns2")


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
def test_ns_records_that_the_service_rejects_leave_no_glue(provider: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with run_parent_site(provider, parent=provider) as site:
        cluster, parent, child = site.cluster, site.public, child_of(site, PLATFORM)
        cluster.apply(with_server(child, "ns1", NAME_SERVER_ADDRESS), child.zone())
        wait_until_programmed(cluster, child.zone())
        with monkeypatch.context() as patch:
            # Route 53's fake looks for the text anywhere in a change, and Cloudflare's compares it with each value.
            rejected = "'NS'" if provider == "route53" else f"ns1.{child.domain}"
            cluster.backends[provider].intercept_batches(patch, rejected, lambda: None)
            cluster.apply(child.zone(delegation={}))
            wait_for_reason(child, "DelegationFailed")
            cluster.world.sleep(600.0)
            assert parent.answers(f"ns1.{LABEL}") == only()
        wait_for_reason(child, "Delegated")
        assert_delegates_to(parent, child, "ns1")
