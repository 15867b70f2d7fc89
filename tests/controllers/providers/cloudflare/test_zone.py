"""Tests for creating, adopting and deleting Cloudflare zones."""

from __future__ import annotations

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from kube.errors import KubeError
from tests.controllers.providers.cloudflare.fake.errors import FaultKind
from tests.controllers.providers.cloudflare.harness import (
    DOMAIN,
    ZONE,
    Harness,
    a,
    secret,
    zone_class,
)


async def test_zone_is_created_and_reported_in_status(world: Harness) -> None:
    zone_id = await world.ready_zone()
    found = world.zone
    assert found is not None
    assert found.status.name_servers == ("ada.ns.cloudflare.test", "bob.ns.cloudflare.test")
    assert found.status.provider is not None
    assert found.status.provider.data == {"zone": {"id": zone_id, "status": "pending", "type": "full"}}
    (created,) = [body for call, body in world.cloudflare.bodies if (call.method, call.path) == ("POST", "/zones")]
    assert created == {"account": {"id": world.account}, "name": DOMAIN, "type": "full"}
    assert world.has_reason(found, "Accepted", "True", "Accepted")


async def test_unowned_zone_with_same_name_is_not_deleted(world: Harness) -> None:
    zone_id = await world.ready_zone(parameters={"zoneDeletionPolicy": "Delete"})
    del world.cloudflare.state.zones[zone_id], world.cloudflare.state.records[zone_id]
    other = world.cloudflare.state.add_zone(world.account, DOMAIN)
    await world.request_reconcile()
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "False", "ExternalResourceNotFound"))
    await world.delete_and_wait(ZONES, ZONE)
    assert list(world.cloudflare.state.zones) == [other]


@pytest.mark.parametrize("adopts", [False, True], ids=["created", "adopted"])
async def test_punycode_domain_matches_unicode_zone_name(world: Harness, adopts: bool) -> None:
    domain = "xn--bcher-kva.example.com"
    adoption = {"zoneID": world.cloudflare.state.add_zone(world.account, domain)} if adopts else None
    await world.set_up(domain=domain, adoption=adoption)
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "True", "Programmed"))
    ((zone_id, found),) = world.cloudflare.state.zones.items()
    assert found["name"] == "bücher.example.com"
    await world.publish(a("www"))
    assert [each["name"] for each in world.cloudflare.state.records[zone_id].values()] == [f"www.{domain}"]


async def test_existing_unicode_zone_is_a_conflict(world: Harness) -> None:
    world.cloudflare.state.add_zone(world.account, "bücher.example.com")
    await world.set_up(domain="xn--bcher-kva.example.com")
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "False", "ProviderConflict"))
    assert world.cloudflare.writes == []


@pytest.mark.parametrize("fault", ["type", "moved"])
async def test_partial_or_moved_zone_is_not_adopted(world: Harness, fault: str) -> None:
    zone_id = world.cloudflare.state.add_zone(
        world.account,
        DOMAIN,
        kind="partial" if fault == "type" else "full",
        status="moved" if fault == "moved" else "active",
    )
    await world.set_up(adoption={"zoneID": zone_id}, parameters={"zoneDeletionPolicy": "Delete"})
    await world.apply(a("www"))
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "False", "ExternalResourceMismatch"))
    await world.delete_and_wait(RECORD_SETS, "www")
    await world.delete_and_wait(ZONES, ZONE)
    assert world.cloudflare.writes == []


async def test_zone_deletion_waits_when_token_is_for_another_account(world: Harness) -> None:
    zone_id = await world.ready_zone(parameters={"zoneDeletionPolicy": "Delete"})
    world.cloudflare.state.add_token("another-token", world.cloudflare.state.add_account("Other"))
    fault = world.cloudflare.fail(FaultKind.NOT_THERE, lambda call: zone_id in call.path, times=10_000)
    await world.apply(secret("another-token"))
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "False", "ProviderConflict"))
    await world.delete(ZONES, ZONE)
    await world.wait_until(lambda: world.unit is not None and world.unit.deleting)
    await world.wait_until_idle()
    assert world.unit is not None
    assert list(world.cloudflare.state.zones) == [zone_id]
    fault.times = 0
    await world.apply(secret())
    await world.wait_for_deletion(ZONES, ZONE)
    assert world.cloudflare.state.zones == {}


async def test_html_404_is_not_treated_as_missing_zone(world: Harness) -> None:
    await world.ready_zone(parameters={"zoneDeletionPolicy": "Delete"})
    await world.publish(a("www"))
    fault = world.cloudflare.fail(FaultKind.NOT_FOUND_HTML, lambda call: call.path.startswith("/zones"), times=10_000)
    await world.apply(a("www", "192.0.2.9"))
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "False", "ProviderUnavailable"))
    await world.delete(RECORD_SETS, "www")
    await world.delete(ZONES, ZONE)
    left = fault.times
    await world.wait_until_async(lambda: _is(fault.times < left - 3))
    assert world.record_set("www") is not None
    fault.times = 0
    await world.wait_for_deletion(RECORD_SETS, "www")
    await world.wait_for_deletion(ZONES, ZONE)
    assert world.cloudflare.state.zones == {}


async def test_zone_in_another_account_is_not_adopted(world: Harness) -> None:
    other = world.cloudflare.state.add_account("Other")
    zone_id = world.cloudflare.state.add_zone(other, DOMAIN)
    await world.set_up(adoption={"zoneID": zone_id})
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "False", "ProviderAccessDenied"))
    assert world.cloudflare.writes == []


@pytest.mark.parametrize(
    ("state", "reason"), [("initializing", "ProviderChangePending"), ("moved", "ProviderConflict")]
)
async def test_records_wait_until_zone_is_usable(world: Harness, state: str, reason: str) -> None:
    zone_id = await world.ready_zone()
    await world.publish(a("kept"))
    world.cloudflare.state.zones[zone_id]["status"] = state
    world.cloudflare.calls.clear()
    await world.apply(a("www"))
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "False", reason))
    await world.wait_until(lambda: world.record_has_reason("www", "False", reason))
    assert world.cloudflare.writes == []
    world.cloudflare.state.zones[zone_id]["status"] = "active"
    await world.wait_until(lambda: world.is_programmed("www"))
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "True", "Programmed"))


async def test_created_zone_is_recovered_after_lost_response(world: Harness) -> None:
    fault = world.cloudflare.fail(FaultKind.AFTER_HANG_UP, lambda call: (call.method, call.path) == ("POST", "/zones"))
    await world.ready_zone()
    assert fault.times == 0
    assert len(world.cloudflare.state.zones) == 1


async def test_failed_zone_deletion_is_retried(world: Harness) -> None:
    await world.ready_zone(parameters={"zoneDeletionPolicy": "Delete"})
    world.cloudflare.fail(FaultKind.SERVER_ERROR, lambda call: call.method == "DELETE", times=2)
    await world.delete(ZONES, ZONE)
    await world.wait_for_deletion(ZONES, ZONE)
    assert world.cloudflare.state.zones == {}


async def test_unknown_deletion_policy_is_rejected(world: Harness) -> None:
    with pytest.raises(KubeError, match="zoneDeletionPolicy"):
        await world.apply(zone_class({"zoneDeletionPolicy": "Sometimes"}))


async def _is(value: bool) -> bool:
    return value
