"""Tests for creating, adopting and deleting Cloudflare zones."""

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from lib.kube.errors import KubeError
from tests.controllers.providers.cloudflare.fake.errors import FaultKind
from tests.controllers.providers.cloudflare.harness import (
    DOMAIN,
    ZONE,
    Harness,
    a,
    secret,
    zone_class,
)
from tools.polling import wait_until


async def test_zone_is_created_and_reported_in_status(env: Harness) -> None:
    zone_id = await env.ready_zone()
    found = env.zone
    assert found is not None
    assert found.status.name_servers == ("ada.ns.cloudflare.test", "bob.ns.cloudflare.test")
    assert found.status.provider is not None
    assert found.status.provider.data == {"zone": {"id": zone_id, "status": "pending", "type": "full"}}
    (created,) = [body for call, body in env.cloudflare.bodies if (call.method, call.path) == ("POST", "/zones")]
    assert created == {"account": {"id": env.account}, "name": DOMAIN, "type": "full"}
    assert env.has_reason(found, "Accepted", "True", "Accepted")


@pytest.mark.slow
async def test_unowned_zone_with_same_name_is_not_deleted(env: Harness) -> None:
    zone_id = await env.ready_zone(parameters={"zoneDeletionPolicy": "Delete"})
    del env.cloudflare.state.zones[zone_id], env.cloudflare.state.records[zone_id]
    other = env.cloudflare.state.add_zone(env.account, DOMAIN)
    await env.request_reconcile()
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "False", "ExternalResourceNotFound"))
    await env.delete_and_wait(ZONES, ZONE)
    assert list(env.cloudflare.state.zones) == [other]


@pytest.mark.parametrize("adopts", [False, True], ids=["created", "adopted"])
@pytest.mark.slow
async def test_punycode_domain_matches_unicode_zone_name(env: Harness, adopts: bool) -> None:
    domain = "xn--bcher-kva.example.com"
    adoption = {"zoneID": env.cloudflare.state.add_zone(env.account, domain)} if adopts else None
    await env.set_up(domain=domain, adoption=adoption)
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "True", "Programmed"))
    ((zone_id, found),) = env.cloudflare.state.zones.items()
    assert found["name"] == "bücher.example.com"
    await env.publish(a("www"))
    assert [each["name"] for each in env.cloudflare.state.records[zone_id].values()] == [f"www.{domain}"]


async def test_existing_unicode_zone_is_a_conflict(env: Harness) -> None:
    env.cloudflare.state.add_zone(env.account, "bücher.example.com")
    await env.set_up(domain="xn--bcher-kva.example.com")
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "False", "ProviderConflict"))
    assert env.cloudflare.writes == []


@pytest.mark.parametrize("fault", ["type", "moved"])
@pytest.mark.slow
async def test_partial_or_moved_zone_is_not_adopted(env: Harness, fault: str) -> None:
    zone_id = env.cloudflare.state.add_zone(
        env.account,
        DOMAIN,
        kind="partial" if fault == "type" else "full",
        status="moved" if fault == "moved" else "active",
    )
    await env.set_up(adoption={"zoneID": zone_id}, parameters={"zoneDeletionPolicy": "Delete"})
    await env.apply(a("www"))
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "False", "ExternalResourceMismatch"))
    await env.delete_and_wait(RECORD_SETS, "www")
    await env.delete_and_wait(ZONES, ZONE)
    assert env.cloudflare.writes == []


@pytest.mark.slow
async def test_zone_deletion_waits_when_token_is_for_another_account(env: Harness) -> None:
    zone_id = await env.ready_zone(parameters={"zoneDeletionPolicy": "Delete"})
    env.cloudflare.state.add_token("another-token", env.cloudflare.state.add_account("Other"))
    fault = env.cloudflare.fail(FaultKind.NOT_THERE, lambda call: zone_id in call.path, times=10_000)
    await env.apply(secret("another-token"))
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "False", "ProviderConflict"))
    await env.delete(ZONES, ZONE)
    await env.wait_until(lambda: env.unit is not None and env.unit.deleting)
    await env.wait_until_idle()
    assert env.unit is not None
    assert list(env.cloudflare.state.zones) == [zone_id]
    fault.times = 0
    await env.apply(secret())
    await env.wait_for_deletion(ZONES, ZONE)
    assert env.cloudflare.state.zones == {}


@pytest.mark.slow
async def test_html_404_is_not_treated_as_missing_zone(env: Harness) -> None:
    await env.ready_zone(parameters={"zoneDeletionPolicy": "Delete"})
    await env.publish(a("www"))
    fault = env.cloudflare.fail(FaultKind.NOT_FOUND_HTML, lambda call: call.path.startswith("/zones"), times=10_000)
    await env.apply(a("www", "192.0.2.9"))
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "False", "ProviderUnavailable"))
    await env.delete(RECORD_SETS, "www")
    await env.delete(ZONES, ZONE)
    left = fault.times
    await wait_until(lambda: _is(fault.times < left - 3))
    assert env.record_set("www") is not None
    fault.times = 0
    await env.wait_for_deletion(RECORD_SETS, "www")
    await env.wait_for_deletion(ZONES, ZONE)
    assert env.cloudflare.state.zones == {}


async def test_zone_in_another_account_is_not_adopted(env: Harness) -> None:
    other = env.cloudflare.state.add_account("Other")
    zone_id = env.cloudflare.state.add_zone(other, DOMAIN)
    await env.set_up(adoption={"zoneID": zone_id})
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "False", "ProviderAccessDenied"))
    assert env.cloudflare.writes == []


@pytest.mark.parametrize(
    ("state", "reason"), [("initializing", "ProviderChangePending"), ("moved", "ProviderConflict")]
)
@pytest.mark.slow
async def test_records_wait_until_zone_is_usable(env: Harness, state: str, reason: str) -> None:
    zone_id = await env.ready_zone()
    await env.publish(a("kept"))
    env.cloudflare.state.zones[zone_id]["status"] = state
    env.cloudflare.calls.clear()
    await env.apply(a("www"))
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "False", reason))
    await env.wait_until(lambda: env.record_has_reason("www", "False", "ProviderChangeDeferred"))
    assert env.cloudflare.writes == []
    env.cloudflare.state.zones[zone_id]["status"] = "active"
    await env.wait_until(lambda: env.is_programmed("www"))
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "True", "Programmed"))


@pytest.mark.slow
async def test_created_zone_is_recovered_after_lost_response(env: Harness) -> None:
    fault = env.cloudflare.fail(FaultKind.AFTER_HANG_UP, lambda call: (call.method, call.path) == ("POST", "/zones"))
    await env.ready_zone()
    assert fault.times == 0
    assert len(env.cloudflare.state.zones) == 1


@pytest.mark.slow
async def test_failed_zone_deletion_is_retried(env: Harness) -> None:
    await env.ready_zone(parameters={"zoneDeletionPolicy": "Delete"})
    env.cloudflare.fail(FaultKind.SERVER_ERROR, lambda call: call.method == "DELETE", times=2)
    await env.delete(ZONES, ZONE)
    await env.wait_for_deletion(ZONES, ZONE)
    assert env.cloudflare.state.zones == {}


async def test_unknown_deletion_policy_is_rejected(env: Harness) -> None:
    with pytest.raises(KubeError, match="zoneDeletionPolicy"):
        await env.apply(zone_class({"zoneDeletionPolicy": "Sometimes"}))


async def _is(value: bool) -> bool:
    return value
