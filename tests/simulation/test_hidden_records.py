"""A list calls a record Hidden while the zone publishes a delegation above it, even if the NS RecordSet is rejected."""

import json

import pytest

from tests.simulator.cluster import Features, run_cluster
from tests.simulator.published import SETTLE_S
from tests.simulator.site import HOSTED, PLATFORM, SHOP, Change, Site, create_namespaces
from tests.support.advice import follow_advice
from tests.support.objects import Object

pytestmark = pytest.mark.slow


def grant(*types: str) -> list[Object]:
    return [{"namespaces": {"from": "All"}, "records": [{"name": {"pattern": ".*"}, "types": list(types)}]}]


@pytest.mark.parametrize("provider", [HOSTED, "route53", "cloudflare", "rfc2136"])
def test_record_stays_hidden_until_a_frozen_delegation_is_deleted(provider: str) -> None:
    with run_cluster(Features(providers={provider} - {HOSTED})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "shop", provider)
        site.create()
        view = site.public
        cluster.apply(view.zone(allowedRecordSets=grant("A", "NS")))
        cluster.apply(view.record_set(Change(SHOP, "www.lab", "192.0.2.10")))
        view.wait_for("www.lab", "192.0.2.10")
        delegation = view.record_set(Change(SHOP, "lab", "ns.example.net", "NS"))
        cluster.apply(delegation)
        cluster.world.sleep(SETTLE_S)

        def list_rows() -> dict[str, Object]:
            rows = json.loads(cluster.cli.ok("record", "list", f"--zone={PLATFORM}/{view.name}", "-A", "-o", "json"))
            return {each["name"].removesuffix(f".{site.domain}"): each for each in rows}

        cluster.apply(view.zone(allowedRecordSets=grant("A")))
        cluster.world.sleep(SETTLE_S)
        rows = list_rows()
        assert (rows["lab"]["status"], rows["www.lab"]["status"]) == ("NotAllowedByZone", "Hidden")
        described = follow_advice(cluster.cli, rows["www.lab"]["problem"]["fix"], "describe")
        assert f"{SHOP}/{delegation['metadata']['name']} delegates lab" in described.stdout
        assert f"recordsets/{SHOP}/{delegation['metadata']['name']}" in cluster.cli.run("doctor").stdout

        cluster.delete(delegation)
        cluster.world.sleep(SETTLE_S)
        assert list_rows()["www.lab"]["status"] == "Live"
