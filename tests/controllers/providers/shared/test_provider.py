"""Tests for the shared provider helpers, using the example provider in a real manager."""

import pytest

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from tests.controllers.providers.shared.conftest import NAMESPACE, Harness
from tools.polling import wait_until


async def test_provider_data_is_copied_to_zone_and_record_sets(env: Harness) -> None:
    await env.pen()
    await env.zone("a", "b")
    for name in ("a", "b"):
        await env.wait_for_reason(RECORD_SETS, name, "Programmed")
    await env.wait_for_reason(ZONES, "zone", "Programmed")
    record_set, zone = await env.get(RECORD_SETS, "b"), await env.get(ZONES, "zone")

    async def has_provider_data() -> bool:
        return bool((await env.get(RECORD_SETS, "b"))["status"].get("provider") == {"data": {"line": 1}})

    await wait_until(has_provider_data)
    assert zone["status"]["provider"] == {"data": {"page": 1}}
    assert zone["status"]["nameServers"] == ["shelf.example"]
    assert "state" not in str(record_set["status"]) + str(zone["status"])
    assert set(env.book.lines["example.test"]) == {("a", "A"), ("b", "A")}


async def test_provider_state_is_stored_in_zone_unit(env: Harness) -> None:
    await env.pen()
    await env.zone("a")
    await env.wait_for_reason(RECORD_SETS, "a", "Programmed")
    status = (await env.get(ZONE_UNITS, "zone"))["status"]
    assert status["provider"] == {"state": {"page": 1}}
    assert status["zone"]["provider"]["state"] == {"ink": "wet"}
    assert status["recordSets"][0]["provider"] == {"data": {"line": 0}, "state": {"secret": True}}


async def test_provider_data_survives_outage(env: Harness) -> None:
    await env.pen()
    await env.zone("a")
    await env.wait_for_reason(RECORD_SETS, "a", "Programmed")
    env.book.unavailable = True
    await env.record_set("b")
    await env.wait_for_reason(RECORD_SETS, "b", "ProviderUnavailable")
    await env.wait_for_reason(RECORD_SETS, "a", "ProviderUnavailable")
    unit = (await env.get(ZONE_UNITS, "zone"))["status"]
    assert unit["recordSets"][0]["provider"] == {"data": {"line": 0}, "state": {"secret": True}}
    assert unit["provider"] == {"state": {"page": 1}}
    assert (await env.get(RECORD_SETS, "a"))["status"]["provider"] == {"data": {"line": 0}}


@pytest.mark.slow
async def test_class_and_its_zones_wait_for_the_identity(env: Harness) -> None:
    await env.zone("a")
    await env.wait_for_reason(ZONE_CLASSES, "books", "IdentityNotResolved", "Accepted")
    await env.wait_for_reason(ZONES, "zone", "IdentityNotResolved", "Accepted")
    await env.pen()
    await env.wait_for_reason(ZONE_CLASSES, "books", "Accepted", "Accepted")
    await env.wait_for_reason(RECORD_SETS, "a", "Programmed")


@pytest.mark.slow
async def test_deletion_removes_provider_resources(env: Harness) -> None:
    await env.pen()
    await env.zone("a", "b")
    await env.wait_for_reason(RECORD_SETS, "a", "Programmed")
    await env.client.delete(RECORD_SETS, name="a", namespace=NAMESPACE)
    await env.wait_for_deletion(RECORD_SETS, "a")
    assert ("a", "A") not in env.book.lines["example.test"]
    await env.client.delete(RECORD_SETS, name="b", namespace=NAMESPACE)
    await env.client.delete(ZONES, name="zone", namespace=NAMESPACE)
    await env.wait_for_deletion(ZONES, "zone")
    await env.wait_for_deletion(ZONE_UNITS, "zone")
    assert env.book.lines == {}


@pytest.mark.slow
async def test_other_controllers_zone_class_is_ignored(env: Harness) -> None:
    await env.pen()
    await env.zone("a")
    await env.wait_for_reason(RECORD_SETS, "a", "Programmed")
    before = await env.get(ZONE_CLASSES, "books")
    spec = {key: value for key, value in before["spec"].items() if key != "allowedZones"}
    await env.create(ZONE_CLASSES, "foreign", {**spec, "controllerName": "other.example/controller"})
    await env.record_set("b")
    await env.wait_for_reason(RECORD_SETS, "b", "Programmed")
    assert (await env.get(ZONE_CLASSES, "foreign"))["status"] == {"observedGeneration": 0}


async def test_provider_kind_is_validated_at_admission(env: Harness) -> None:
    message = await env.admission_error(env.pen("pink"))
    assert "spec.colour" in message
    assert 'found "pink", expected blue or black' in message
