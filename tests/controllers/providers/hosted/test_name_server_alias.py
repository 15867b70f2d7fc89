"""Tests for a CNAME that conflicts with an in-zone name server."""

from __future__ import annotations

from typing import Any

from kube.objects import ObjectKey
from tests.controllers.providers.hosted.harness import TEAM, Harness, item, keys

ZONE = ObjectKey(TEAM, "zone")
INSIDE: dict[str, Any] = {"nameServers": [{"name": "ns1.example.test", "addresses": ["192.0.2.53"]}]}


def alias(generation: int = 1) -> dict[str, Any]:
    body = {"target": f"target-{generation}.test"}
    return item("ns1", claim="alias", type="CNAME", cname=body, a=None, generation=generation)


async def test_conflicting_cname_is_rejected_without_blocking_zone(world: Harness) -> None:
    await world.start_servers("ns-a")
    await world.zone_class(parameters=INSIDE)
    await world.unit("zone", [item("www"), alias()])
    await world.wait_until(
        lambda: world.has_reason(world.programmed("zone", "alias"), "False", "ProviderInvalidRequest")
    )
    await world.wait_until(lambda: world.is_programmed("zone", "www"))
    await world.edit("zone", [item("www", "192.0.2.9", generation=2), alias()])
    await world.wait_until(lambda: world.is_programmed("zone", "www", generation=2))
    assert keys(world.servers["ns-a"].records(ZONE)) == {"www"}
    assert world.has_reason(world.zone_condition("zone"), "True", "Programmed")


async def test_existing_cname_defers_name_server_addresses(world: Harness) -> None:
    await world.start_servers("ns-a")
    await world.zone_class()
    await world.unit("zone", [item("www"), alias()])
    await world.wait_until(lambda: world.is_programmed("zone", "alias"))

    patch = {"spec": {"parameters": INSIDE}}
    await world.client.patch_merge(world.class_ref, patch, namespace=TEAM, name="hosted")
    await world.wait_until(
        lambda: world.has_reason(world.programmed("zone", "alias"), "False", "ProviderInvalidRequest")
    )
    await world.edit("zone", [item("www", "192.0.2.9", generation=2), alias(generation=2)])
    await world.wait_until(lambda: world.is_programmed("zone", "www", generation=2))
    served = world.servers["ns-a"].records(ZONE)
    assert served["ns1", "CNAME"].cname.target == "target-1.test"
    assert await _name_servers(world) == [{"name": "ns1.example.test"}]

    await world.edit("zone", [item("www", "192.0.2.9", generation=2)])
    await world.wait_until(lambda: keys(world.servers["ns-a"].records(ZONE)) == {"www"})
    assert await _name_servers(world) == INSIDE["nameServers"]


async def _name_servers(world: Harness) -> list[dict[str, Any]]:
    hosted = await world.hosted("zone")
    assert hosted is not None
    return [{name: each for name, each in server.items() if each} for server in hosted["spec"]["nameServers"]]
