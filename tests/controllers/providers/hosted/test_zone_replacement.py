"""Tests for a Zone that takes over the domain of a terminating one."""

from typing import Any

import pytest

from controllers.api.group import CORE_FINALIZER, ZONE_CLASSES, ZONE_UNITS
from controllers.providers.hosted.zoneunit.writer import HostedZoneWriter
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey
from tests.controllers.providers.hosted.builders import text_item
from tests.controllers.providers.hosted.harness import PARAMETERS, TEAM, Harness, item, keys
from tools.polling import wait_until

pytestmark = pytest.mark.slow

HIGH_SERIAL = 2_500_000_000


def record_manifests(env: Harness) -> list[dict[str, int | None]]:
    """Return a list that grows by the serials of all manifests whenever one of them changes."""
    informer, states = env.servers["ns-a"].informer, []
    informer.subscribe(
        lambda _: states.append({key.name: each.spec.serial for key, each in informer.items() if not each.spec.page})
    )
    return states


async def is_finalized(env: Harness, name: str) -> bool:
    obj = await env.client.get(ZONE_UNITS, namespace=TEAM, name=name)
    return bool(obj["metadata"]["finalizers"] == [CORE_FINALIZER])


async def test_renamed_zone_is_always_published_and_its_serial_increases(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class(parameters=PARAMETERS | {"soa": {"minSerial": HIGH_SERIAL}, "resolvers": ["127.0.0.1:1"]})
    await env.unit("old", [item("www")])
    await env.wait_until(lambda: env.is_programmed("old", "www"))
    without_minimum = {"spec": {"parameters": {"soa": None}}}
    await env.client.patch_merge(ZONE_CLASSES, without_minimum, namespace=TEAM, name="hosted")
    await env.unit("renamed", [item("www", a=None, options={"alias": {"dnsName": "unresolvable.test"}})])
    await env.wait_until(lambda: env.has_reason(env.zone_condition("renamed"), "False", "ProviderConflict"))
    states = record_manifests(env)

    await env.stop("manager")
    await env.client.delete(ZONE_UNITS, namespace=TEAM, name="old")
    await env.start_manager()
    await wait_until(lambda: is_finalized(env, "old"))
    await env.wait_until(lambda: env.has_reason(env.zone_condition("renamed"), "True", "Programmed"))

    assert all(states)
    *_, both = (state for state in states if len(state) == 2)
    assert HIGH_SERIAL <= (both["old"] or 0) < (both["renamed"] or 0)
    assert keys(env.servers["ns-a"].records(ObjectKey(TEAM, "renamed"))) == {"www"}


async def test_zone_stays_published_until_its_stuck_replacement_is_deleted(
    env: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def forbid(*_: Any) -> None:
        raise Forbidden("exceeded quota")

    async def is_explained() -> bool:
        return "HostedZoneRetained" in await env.event_reasons("old")

    await env.start_servers("ns-a")
    await env.zone_class()
    await env.unit("old", [item("www")])
    await env.wait_until(lambda: env.is_programmed("old", "www"))
    monkeypatch.setattr(HostedZoneWriter, "publish", forbid)
    await env.unit("renamed", [item("www")])
    await env.client.delete(ZONE_UNITS, namespace=TEAM, name="old")
    await env.wait_until(lambda: env.has_reason(env.zone_condition("renamed"), "False", "ProviderAccessDenied"))
    await wait_until(is_explained)
    assert await env.hosted("old") is not None

    await env.delete_unit("renamed")
    await wait_until(lambda: is_finalized(env, "old"))


async def test_zone_is_not_finalized_while_a_page_remains(env: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    delete = HostedZoneWriter.delete

    async def delete_only_manifests(self: HostedZoneWriter, meta: Any) -> None:
        if meta.name == "zone":
            await delete(self, meta)

    await env.zone_class()
    await env.unit("zone", [text_item(f"t{number}", "x" * 3000) for number in range(8)])
    await env.wait_until(lambda: env.zone_condition("zone") is not None)
    monkeypatch.setattr(HostedZoneWriter, "delete", delete_only_manifests)
    await env.client.delete(ZONE_UNITS, namespace=TEAM, name="zone")
    await env.wait_until(lambda: env.own.hosted_zones.get(ObjectKey(TEAM, "zone")) is None)
    await env.wait_until_idle()
    assert not await is_finalized(env, "zone")
