"""Tests for concurrent managers and bursts of edits."""

import pytest

from controllers.providers.hosted.zoneunit.view import HostedObject, ManifestObject
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey
from tests.controllers.providers.hosted.harness import TEAM, Harness, item

pytestmark = pytest.mark.slow

ZONE = ObjectKey(TEAM, "zone")


async def test_concurrent_managers_converge(env: Harness) -> None:
    await env.start_servers("ns-a", "ns-b")
    await env.start_manager("second")
    await env.zone_class()
    await env.unit("zone", [item("www")])
    for number in range(2, 12):
        await env.edit("zone", [item("www", f"192.0.2.{number}", generation=number), item(f"n{number}")])
    await env.wait_until(lambda: env.is_programmed("zone", "www", generation=11))
    await env.wait_until_idle()
    serials = env.servers["ns-a"].serials
    assert serials == sorted(serials)
    assert env.servers["ns-a"].served[ZONE].digest == env.servers["ns-b"].served[ZONE].digest
    assert env.servers["ns-a"].records(ZONE)["www", "A"].a.addresses == ("192.0.2.11",)


async def test_serial_is_never_reused_for_different_content(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class()
    await env.unit("zone", [item("www")])
    seen: set[tuple[int | None, str | None]] = set()

    def on_change(change: Change[HostedObject]) -> None:
        if isinstance(change.new, ManifestObject):
            seen.add((change.new.spec.serial, change.new.spec.digest))

    env.own.hosted_zones.subscribe(on_change)
    for number in range(2, 22):
        await env.edit("zone", [item("www", f"192.0.2.{number}", generation=number)])
    await env.wait_until(lambda: env.is_programmed("zone", "www", generation=21))
    assert len({serial for serial, _ in seen}) == len(seen)
