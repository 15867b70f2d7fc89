"""Forced re-creation, invalid payloads and badly timed deletions."""

import asyncio
import secrets
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from controllers.api.group import (
    CORE_FINALIZER,
    NAMESPACES,
    PROVIDER_FINALIZER,
    RECORD_SETS,
    ZONE_CLASSES,
    ZONE_UNITS,
    ZONES,
)
from lib.kube.errors import Invalid
from tests.product.claim import ZONE, ZONE_CLASS, claim, zone_class
from tests.product.contract.fake_provider import FakeProvider, version
from tests.product.contract.in_process import InProcessProduct
from tests.product.contract.reason_case import WWW
from tests.product.contract.zone_units import item, zone_unit_manifest
from tests.product.harness import Harness, Object, condition
from tests.support.objects import new_namespace, zone

GOOD = [("Accepted", "True", "Accepted"), ("Programmed", "True", "Programmed")]
RECREATED = replace(WWW, values=("192.0.2.99",))


@pytest.fixture
async def instance(tmp_path: Path) -> AsyncIterator[InProcessProduct]:
    instance = InProcessProduct(tmp_path)
    await instance.start()
    yield instance
    await instance.close()


async def harness_for(instance: InProcessProduct, **labels: str) -> Harness:
    name = f"adverse-{secrets.token_hex(4)}"
    await instance.client.create(NAMESPACES, new_namespace(name, labels=labels))
    return Harness(instance.client, instance.target, name, f"{name}.test")


async def force_recreate(harness: Harness, other: FakeProvider) -> None:
    """Delete the RecordSet, remove its finalizer manually and create it again."""
    await harness.delete(RECORD_SETS, WWW.name)
    await harness.client.patch_merge(
        RECORD_SETS, {"metadata": {"finalizers": None}}, name=WWW.name, namespace=harness.namespace
    )
    await other.apply_record_set(RECREATED)


def has_condition(kind: str, status: str) -> Any:
    def predicate(obj: Object | None) -> bool:
        found = condition(obj, kind) if obj is not None else None
        return found is not None and found["status"] == status

    return predicate


@pytest.mark.parametrize("restarted", [False, True])
async def test_recreated_record_set_waits_for_new_provider_status(instance: InProcessProduct, restarted: bool) -> None:
    harness = await harness_for(instance)
    other = FakeProvider(harness)
    await other.set_up(WWW)
    await other.write_status(GOOD, GOOD)
    await harness.until_programmed(RECORD_SETS, WWW.name)
    if restarted:
        await instance.stop_manager()
    await force_recreate(harness, other)
    await instance.start_manager()
    await harness.until(RECORD_SETS, WWW.name, has_condition("Programmed", "Unknown"))
    unit = await harness.find(ZONE_UNITS, ZONE)
    assert unit is not None
    assert unit["spec"]["recordSets"][0]["a"] == {"addresses": ["192.0.2.99"]}
    await instance.stop_manager()
    await instance.start_manager()
    assert has_condition("Programmed", "Unknown")(await harness.find(RECORD_SETS, WWW.name))
    await other.write_status(GOOD, GOOD)
    await harness.until_programmed(RECORD_SETS, WWW.name)


@pytest.mark.slow
@pytest.mark.cluster
async def test_deleting_zone_keeps_zone_unit_of_a_different_domain(instance: InProcessProduct) -> None:
    harness = await harness_for(instance)
    unit = zone_unit_manifest(harness.namespace, item(harness.namespace, "lost"), domain="elsewhere.test")
    await instance.client.create(ZONE_UNITS, {**unit, "metadata": {"name": ZONE, "namespace": harness.namespace}})
    await harness.apply(zone_class())
    await harness.apply(zone(harness.domain))
    await harness.until_condition(ZONES, ZONE, "Accepted", "False", "ManagedResourceMismatch")
    await harness.delete(ZONES, ZONE)
    await harness.until_deleted(ZONES, ZONE)
    kept = await harness.find(ZONE_UNITS, ZONE)
    assert kept is not None
    assert "deletionTimestamp" not in kept["metadata"]
    assert [each["recordSetName"] for each in kept["spec"]["recordSets"]] == ["lost"]
    await harness.apply(zone("elsewhere.test"))
    await harness.until_programmed(ZONES, ZONE)


async def test_record_set_is_rejected_while_zone_is_terminating(instance: InProcessProduct) -> None:
    harness = await harness_for(instance)
    other = FakeProvider(harness)
    await other.set_up()
    held = {"metadata": {"finalizers": [CORE_FINALIZER, PROVIDER_FINALIZER]}}
    await instance.client.patch_merge(ZONE_UNITS, held, name=ZONE, namespace=harness.namespace)
    await harness.delete(ZONES, ZONE)
    await harness.until_exists(ZONE_UNITS, ZONE, lambda unit: "deletionTimestamp" in unit["metadata"])
    await other.apply_record_set(WWW)
    await harness.until_condition(RECORD_SETS, WWW.name, "Accepted", "False", "ZoneNotAccepted")
    cleaned = {"metadata": {"finalizers": [CORE_FINALIZER]}}
    await instance.client.patch_merge(ZONE_UNITS, cleaned, name=ZONE, namespace=harness.namespace)
    await harness.until_deleted(ZONES, ZONE)
    await harness.until_condition(RECORD_SETS, WWW.name, "Accepted", "Unknown", "ZoneNotResolved")


@pytest.mark.slow
@pytest.mark.cluster
async def test_record_sets_invalid_for_zone_unit_do_not_block_others(instance: InProcessProduct) -> None:
    harness = await harness_for(instance)
    other = FakeProvider(harness)
    toggles = [{"name": f"require-{kind}", "when": "true"} for kind in ("a-addresses", "txt-values")]
    await other.install(version(recordSet={"supportedTypes": ["A", "TXT"], "disableValidations": toggles}))
    await other.apply_class()
    await other.set_class_status()
    await other.apply_zone()
    bodies: list[Object] = [
        {"a": {"addresses": ["192.0.2.1", "192.0.2.1"]}},
        {"a": {"addresses": ["not-an-address"]}},
        {"type": "TXT", "txt": {"values": ["x", "x"]}, "a": None},
        {"type": "TXT", "txt": {"values": [""]}, "a": None},
    ]
    for number, body in enumerate(bodies):
        await other.apply_record_set(claim(f"bad-{number}", "A", "192.0.2.1"), **body)
    await other.apply_record_set(claim("empty", "A", "192.0.2.1"), a={"addresses": []})
    await other.apply_record_set(WWW)
    unit = await harness.until_exists(ZONE_UNITS, ZONE, lambda unit: len(unit["spec"].get("recordSets", ())) == 2)
    assert {each["name"]: each.get("a") for each in unit["spec"]["recordSets"]} == {
        "empty": None,
        "www": {"addresses": ["192.0.2.1"]},
    }
    for number in range(len(bodies)):
        await harness.until_condition(RECORD_SETS, f"bad-{number}-a", "Accepted", "False", "InvalidProviderPayload")
    for name in await harness.names(RECORD_SETS):
        await harness.delete(RECORD_SETS, name)
    await other.write_status(GOOD)  # Report no record conditions.
    await harness.until_deleted(RECORD_SETS, "bad-0-a")


async def test_zone_class_status_change_triggers_zone_reconcile(instance: InProcessProduct) -> None:
    """No provider controller runs, so the ZoneClass event is the only trigger."""
    harness = await harness_for(instance)
    other = FakeProvider(harness)
    await other.set_up(WWW)
    await other.set_class_status("False", "DeniedByPolicy")
    await harness.until_condition(ZONES, ZONE, "Accepted", "False", "ZoneClassNotAccepted")
    await other.set_class_status()
    await harness.until_condition(ZONES, ZONE, "Accepted", "Unknown", "Reconciling")
    await harness.delete(ZONE_CLASSES, ZONE_CLASS)
    await harness.until_condition(ZONES, ZONE, "Accepted", "Unknown", "ZoneClassNotResolved")


@pytest.mark.real_process  # The simulator has no threads.
async def test_zone_unit_domain_and_zone_are_immutable(instance: InProcessProduct) -> None:
    harness = await harness_for(instance)
    await harness.set_up(WWW)
    elsewhere = {"namespace": harness.namespace, "name": "elsewhere"}
    for spec in ({"zone": {"domainName": "elsewhere.test"}}, {"zone": {"ref": elsewhere}}):
        with pytest.raises(Invalid, match="immutable"):
            await instance.client.patch_merge(ZONE_UNITS, {"spec": spec}, name=ZONE, namespace=harness.namespace)
    assert await asyncio.to_thread(harness.answer, "www", "A") == WWW.records(harness.domain)


@pytest.mark.slow
@pytest.mark.cluster
async def test_undeclared_provider_reason_is_reported_as_reconcile_error(instance: InProcessProduct) -> None:
    harness = await harness_for(instance)
    other = FakeProvider(harness)
    own = {"conditionType": "Programmed", "status": "False", "reason": "QuotaIsUsedUp", "description": "No more."}
    types = ["A", "TXT"]
    await other.install(version(recordSet={"supportedTypes": types, "additionalConditionReasons": [own]}))
    await other.apply_class()
    await other.set_class_status()
    await other.apply_zone()
    await other.apply_record_set(WWW)
    await harness.until_exists(ZONE_UNITS, ZONE, lambda unit: len(unit["spec"].get("recordSets", ())) == 1)
    await instance.stop_manager()
    await other.write_status(GOOD, [("Accepted", "True", "Accepted"), ("Programmed", "False", "QuotaIsUsedUp")])
    await other.install()
    await instance.start_manager()
    found = await harness.until_condition(RECORD_SETS, WWW.name, "Programmed", "Unknown", "ReconcileError")
    assert found["message"].startswith("Cannot report the provider's reason QuotaIsUsedUp: ")
    await harness.until_condition(RECORD_SETS, WWW.name, "Accepted", "True", "Accepted")
    await other.write_status(GOOD, GOOD)
    await harness.until_programmed(RECORD_SETS, WWW.name)
