"""Automatic PTR records meet tenants, views, dynamic updates and the change guard. Wildcards meet included records."""

from base64 import b64encode
from dataclasses import replace

import dns.tsig
import pytest

from controllers.api.derived import REVERSE, TENANT_LABEL
from controllers.api.group import RECORD_SETS
from controllers.api.reverse import PTR_ANNOTATION
from tests.controllers.providers.webhook.services import FakeWebhook
from tests.product.update.client import Updater
from tests.server.client import DnsClient
from tests.simulation.site_setups import run_reverse_site
from tests.simulator.cluster import ADDRESSES, DNS_PORT, Features, Object
from tests.simulator.paths import PATHS, UpdatePath
from tests.simulator.site import (
    HOSTED,
    OTHER_TEAM,
    PLATFORM,
    POINTER_GRANT,
    SHOP,
    Change,
    View,
    manifest,
    only,
    wait_until_programmed,
)

pytestmark = pytest.mark.slow
DOMAIN, ADDRESS = "0.18.198.in-addr.arpa", "198.18.0.7"


def annotated(obj: Object, choice: str) -> Object:
    return obj | {"metadata": obj["metadata"] | {"annotations": {PTR_ANNOTATION: choice}}}


def test_tenant_keeps_its_address_and_internal_names_stay_inside() -> None:
    with run_reverse_site(replace(PATHS["ingress"].features, second_manager=True), internal=True) as site:
        cluster, public, internal = site.cluster, site.public, site.internal
        assert internal is not None
        reverse = View(cluster, "reverse", DOMAIN)
        grants = [
            {
                "namespaces": {"selector": {"matchLabels": {"kubernetes.io/metadata.name": tenant}}},
                "records": [{"name": {"pattern": pattern}, "types": ["PTR"]}],
                "maxRecordSets": 1,
            }
            for tenant, pattern in ((SHOP, ".*"), (OTHER_TEAM, "8"))
        ]
        older = Change(OTHER_TEAM, "aaa", "198.18.0.8")
        cluster.apply(
            reverse.zone_class(),
            reverse.zone(reverse={"zones": [public.name, internal.name]}, allowedRecordSets=grants),
        )
        cluster.apply(public.record_set(older), internal.record_set(Change(PLATFORM, "vault", "198.18.0.9")))
        reverse.wait_for("8", "aaa.example.test.", rdtype="PTR")
        (ingress,) = PATHS["ingress"].objects(site, Change(SHOP, "shop", ADDRESS))
        PATHS["ingress"].publish(site, Change(SHOP, "shop", ADDRESS))
        reverse.wait_for("7", "shop.example.test.", rdtype="PTR")

        forged = reverse.record_set(Change(OTHER_TEAM, "7", "", "PTR"))
        forged["spec"]["ptr"] = {"records": [{"target": "evil.test"}]}
        forged["metadata"]["labels"] = dict([REVERSE.label, (TENANT_LABEL, PLATFORM)])
        cluster.apply(annotated(public.record_set(Change(OTHER_TEAM, "aaa", ADDRESS)), "prefer"), forged)
        reverse.wait_for("8", rdtype="PTR")
        cluster.processes[cluster.leader].kill()
        cluster.wait_until_healthy()
        cluster.world.sleep(30.0)
        assert reverse.answers("7", "PTR") == only("shop.example.test.")
        assert reverse.answers("9", "PTR") == only()

        cluster.apply(annotated(public.record_set(Change(PLATFORM, "lb", ADDRESS)), "prefer"))
        reverse.wait_for("7", "lb.example.test.", rdtype="PTR")
        PATHS["ingress"].publish(site, Change(SHOP, "shop", "198.18.0.10"))
        reverse.wait_for("10", "shop.example.test.", rdtype="PTR")
        many = public.record_set(Change(SHOP, "many", ADDRESS))
        many["spec"]["a"]["addresses"] = [f"198.18.0.{each}" for each in range(100, 200)]
        cluster.apply(many)
        wait_until_programmed(cluster, many)
        cluster.patch(ingress, {"metadata": {"annotations": {PTR_ANNOTATION: "never"}}})
        reverse.wait_for("10", rdtype="PTR")
        reverse.wait_for("100", "many.example.test.", rdtype="PTR")
        cluster.world.sleep(10.0)
        pointers = (each for each in cluster.list(RECORD_SETS) if each["spec"]["type"] == "PTR")
        assert [each["metadata"]["labels"][TENANT_LABEL] for each in pointers].count(SHOP) == 1


@pytest.mark.parametrize("provider", [HOSTED, "webhook"])
def test_dynamic_update_displaces_an_automatic_record_under_the_change_guard(
    provider: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The webhook provider cannot swap two RecordSets in one step."""
    monkeypatch.setattr(FakeWebhook, "types", (*FakeWebhook.types, "PTR"))
    with run_reverse_site(Features(gateway=True, providers=() if provider == HOSTED else (provider,))) as site:
        cluster = site.cluster
        reverse = View(cluster, "reverse", DOMAIN, provider)
        if provider != HOSTED:
            cluster.backends[provider].prepare_zone(DOMAIN)
        guarded = reverse.zone_class()
        guarded["spec"]["changeGuard"] = {"maxPercent": 1, "minRecords": 0}
        spec = {"zoneRef": {"name": "reverse"}, "secretRef": {"name": "dhcp"}, "names": ["*"], "types": ["PTR"]}
        key = manifest("UpdateKey", PLATFORM, "dhcp", spec)
        data = {"secret": b64encode(b64encode(UpdatePath.SECRET)).decode()}
        cluster.apply(
            guarded, reverse.zone(reverse={"zones": [site.public.name]}, allowedRecordSets=[POINTER_GRANT]), key
        )
        cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": key["metadata"], "data": data})
        forward = site.public.record_set(Change(SHOP, "laptop", ADDRESS))
        cluster.apply(forward)
        reverse.wait_for("7", "laptop.example.test.", rdtype="PTR")
        cluster.world.sleep(20.0)  # The guard counts only Programmed records.

        def send(*lines: str) -> str:
            update = Updater(DNS_PORT, DOMAIN, dns.tsig.Key(f"dhcp.{PLATFORM}", UpdatePath.SECRET)).build(*lines)
            return str(DnsClient(ADDRESSES["ns-0"], DNS_PORT).send(update, tcp=True).rcode().name)

        assert send("absent 7", "add 7 60 PTR leased.example.test.") == "NOERROR"
        reverse.wait_for("7", "leased.example.test.", rdtype="PTR")
        cluster.world.sleep(20.0)
        (dynamic,) = (each for each in cluster.list(RECORD_SETS) if each["spec"]["type"] == "PTR")
        wait_until_programmed(cluster, dynamic)

        cluster.apply(site.public.record_set(Change(SHOP, "other", "198.18.0.8")))
        reverse.wait_for("8", "other.example.test.", rdtype="PTR")
        cluster.world.sleep(20.0)
        cluster.delete(site.public.record_set(Change(SHOP, "other", "198.18.0.8")))
        reverse.wait_for("8", rdtype="PTR")


def test_included_challenge_never_switches_off_the_wildcard() -> None:
    with run_reverse_site(Features(), internal=True) as site:
        cluster, internal = site.cluster, site.internal
        assert internal is not None
        wildcard = internal.record_set(Change(PLATFORM, "wildcard", "10.0.0.1"))
        wildcard["spec"]["name"] = "*"
        cluster.apply(wildcard)
        internal.wait_for("www.sso", "10.0.0.1")
        challenge = site.public.record_set(Change(PLATFORM, "challenge", "", "TXT"))
        challenge["spec"] |= {"name": "_acme-challenge.nas", "txt": {"values": ["token"]}}

        def watch(*values: str) -> None:
            """Query after every step of the cluster until the challenge has these values and all is quiet."""
            deadline = cluster.world.now + 1.5
            while cluster.world.now < deadline:
                assert internal.answers("nas") == only("10.0.0.1")
                cluster.world.sleep(0.01)
            assert internal.answers("_acme-challenge.nas", "TXT") == only(*values)

        before = len(cluster.list(RECORD_SETS))
        cluster.apply(challenge)
        watch('"token"')
        assert internal.answers("web.nas") == only("10.0.0.1")
        cluster.delete(challenge)
        watch()
        cluster.world.poll_until(lambda: len(cluster.list(RECORD_SETS)) == before, "the stand-ins to go")

        cluster.apply(challenge)
        internal.wait_for("_acme-challenge.nas", '"token"', rdtype="TXT")
        cluster.patch(wildcard, {"spec": {"a": {"addresses": ["10.0.0.2"]}}})
        internal.wait_for("nas", "10.0.0.2")
        cluster.apply(site.public.record_set(Change(SHOP, "nas", ADDRESS)))
        internal.wait_for("nas", ADDRESS)
