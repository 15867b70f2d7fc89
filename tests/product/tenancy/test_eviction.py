"""`dns-api zone evict`, and the names that a broad grant does not give away."""

import asyncio

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from tests.dns_api.cli.command import Cli
from tests.product.claim import ZONE, claim, zone_class
from tests.product.harness import Harness
from tests.product.product import Up
from tests.product.tenancy.conftest import label, tenant_record_set, zone_with_grant

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

SHOP = claim("shop", "A", "192.0.2.66")


async def test_evicted_record_stays_out_until_the_owner_allows_it(
    product: Up, harness: Harness, tenant: Harness
) -> None:
    cli = Cli({"KUBECONFIG": str(product.kubeconfig)}, harness.namespace)
    evict = ("zone", "evict", harness.domain, tenant.namespace, "--name=shop")
    hijack, shared = claim("ns1", "A", "203.0.113.66"), zone_class()
    shared["spec"]["parameters"]["nameServers"] = [{"name": f"ns1.{harness.domain}", "addresses": ["192.0.2.53"]}]
    await label(tenant, tenant="a")
    for each in (hijack, SHOP):  # They exist before the Zone reports its name servers.
        await tenant.apply(tenant_record_set(harness, each))
    await harness.apply(shared)
    await harness.apply(zone_with_grant(harness.domain, {"matchLabels": {"tenant": "a"}}, [("[a-z0-9-]+", "A")]))
    await tenant.until_condition(RECORD_SETS, hijack.name, "Accepted", "False", "RecordSetConflict")
    await tenant.until_programmed(RECORD_SETS, SHOP.name)
    await harness.until_programmed(ZONES, ZONE)
    assert harness.query("ns1", "A").answer[0][0].to_text() == "192.0.2.53"

    assert "Nothing was changed" in await asyncio.to_thread(cli.fails, *evict)
    harness.assert_answered([SHOP])
    assert "1 to delete" in await asyncio.to_thread(cli.ok, *evict, "--yes")
    assert harness.rcode("shop", "A") == "NXDOMAIN"

    await tenant.delete(RECORD_SETS, SHOP.name)
    await tenant.until_deleted(RECORD_SETS, SHOP.name)
    await tenant.apply(tenant_record_set(harness, SHOP))
    await tenant.until_condition(RECORD_SETS, SHOP.name, "Accepted", "False", "NotAllowedByZone")
    assert harness.rcode("shop", "A") == "NXDOMAIN"

    assert "no such eviction" in await asyncio.to_thread(cli.fails, *evict[:-1], "--lift")
    await asyncio.to_thread(cli.ok, *evict, "--lift")
    await tenant.until_programmed(RECORD_SETS, SHOP.name)
    harness.assert_answered([SHOP])
