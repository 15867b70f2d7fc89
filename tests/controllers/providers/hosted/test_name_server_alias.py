"""Tests for a CNAME that conflicts with an in-zone name server."""

from typing import Any

from lib.kube.objects import ObjectKey
from tests.controllers.providers.hosted.harness import TEAM, Harness, item, keys

ZONE = ObjectKey(TEAM, "zone")
INSIDE: dict[str, Any] = {"nameServers": [{"name": "ns1.example.test", "addresses": ["192.0.2.53"]}]}


def alias(generation: int = 1) -> dict[str, Any]:
    body = {"target": f"target-{generation}.test"}
    return item("ns1", claim="alias", type="CNAME", cname=body, a=None, generation=generation)


async def test_conflicting_cname_is_rejected_without_blocking_zone(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class(parameters=INSIDE)
    await env.unit("zone", [item("www"), alias()])
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "alias"), "False", "ProviderInvalidRequest"))
    await env.wait_until(lambda: env.is_programmed("zone", "www"))
    await env.edit("zone", [item("www", "192.0.2.9", generation=2), alias()])
    await env.wait_until(lambda: env.is_programmed("zone", "www", generation=2))
    assert keys(env.servers["ns-a"].records(ZONE)) == {"www"}
    assert env.has_reason(env.zone_condition("zone"), "True", "Programmed")


async def test_existing_cname_defers_name_server_addresses(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class()
    await env.unit("zone", [item("www"), alias()])
    await env.wait_until(lambda: env.is_programmed("zone", "alias"))

    patch = {"spec": {"parameters": INSIDE}}
    await env.client.patch_merge(env.class_ref, patch, namespace=TEAM, name="hosted")
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "alias"), "False", "ProviderInvalidRequest"))
    await env.edit("zone", [item("www", "192.0.2.9", generation=2), alias(generation=2)])
    await env.wait_until(lambda: env.is_programmed("zone", "www", generation=2))
    served = env.servers["ns-a"].records(ZONE)
    assert served["ns1", "CNAME"].cname.target == "target-1.test"
    assert await _name_servers(env) == [{"name": "ns1.example.test"}]

    await env.edit("zone", [item("www", "192.0.2.9", generation=2)])
    await env.wait_until(lambda: keys(env.servers["ns-a"].records(ZONE)) == {"www"})
    assert await _name_servers(env) == INSIDE["nameServers"]


async def _name_servers(env: Harness) -> list[dict[str, Any]]:
    hosted = await env.hosted("zone")
    assert hosted is not None
    return [{name: each for name, each in server.items() if each} for server in hosted["spec"]["nameServers"]]
