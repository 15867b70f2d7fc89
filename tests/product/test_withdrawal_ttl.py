"""Withdrawals wait for the TTL of records that are already gone, and a Zone warns before it has too many."""

import asyncio
from dataclasses import replace

import pytest

from controllers.api.endpoint_group import RETIREMENT_ANNOTATION
from controllers.api.group import RECORD_SETS, SERVICES, ZONE_UNITS
from controllers.api.record_withdrawal import (
    ADDRESS_LABEL,
    RECORD_WITHDRAWALS,
    WITHDRAWAL_WARNING_THRESHOLD,
    address_label,
)
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from lib.kube.config import connect
from tests.helm.lifecycle import load_balancer
from tests.product.claim import ZONE, claim, zone_class
from tests.product.conftest import new_harness
from tests.product.harness import TIMEOUT_S, Harness, Object
from tests.product.product import Up
from tests.support.objects import PROVIDER, manifest, zone

pytestmark = pytest.mark.slow


async def withdraw(harness: Harness, owner: str, address: str) -> None:
    spec = {"zoneRef": {"name": ZONE}, "provider": PROVIDER, "name": owner, "address": address}
    obj = manifest("RecordWithdrawal", owner, spec)
    obj["metadata"] |= {"namespace": harness.namespace, "labels": {ADDRESS_LABEL: address_label(address)}}
    await harness.client.create(RECORD_WITHDRAWALS, obj)


async def until_waiting(harness: Harness, count: int) -> set[int]:
    """Wait until `count` withdrawals have had their first clean probe, and return the TTLs that they wait for."""

    def ttls_s(unit: Object) -> list[int]:
        states = (each.get("provider", {}).get("state", {}) for each in unit["status"].get("withdrawals", ()))
        return [state.get("ttlSeconds", 0) for state in states if "cleanSince" in state]

    return set(ttls_s(await harness.until_exists(ZONE_UNITS, ZONE, lambda unit: len(ttls_s(unit)) == count)))


async def test_services_deleted_together_wait_for_their_ttl(harness: Harness) -> None:
    for each in (zone_class(unknownTTL=0), zone(harness.domain)):
        await harness.apply(each)
    names = [f"app{number}" for number in range(20)]
    for number, name in enumerate(names, 1):
        service = load_balancer(f"192.0.2.{number}")
        annotations = {HOSTNAMES_ANNOTATION: f"{name}.{harness.domain}", RETIREMENT_ANNOTATION: "enabled"}
        service["metadata"] = {"namespace": harness.namespace, "name": name, "annotations": annotations}
        await harness.client.create(SERVICES, service)
        await harness.client.patch_merge(
            SERVICES, {"status": service["status"]}, namespace=harness.namespace, name=name, subresource="status"
        )
    async with asyncio.timeout(TIMEOUT_S):
        while len(await harness.names(RECORD_SETS)) < len(names):  # noqa: ASYNC110 - their names are generated
            await asyncio.sleep(0.1)
    await harness.until_all_programmed(RECORD_SETS, await harness.names(RECORD_SETS))
    await asyncio.gather(*(harness.delete(SERVICES, name) for name in names))
    assert await until_waiting(harness, len(names)) == {300}


async def test_lowered_ttl_survives_a_crash_and_many_withdrawals_cause_a_warning(own_product: Up) -> None:
    www = claim("www", "A", "192.0.2.1", ttl=7200)
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        await harness.set_up(www)
        await harness.publish(replace(www, ttl=60))
        await harness.delete(RECORD_SETS, www.name)
        await harness.until_deleted(RECORD_SETS, www.name)
    own_product.kill()
    own_product.start()
    async with connect(own_product.kubeconfig) as client:
        harness = replace(harness, client=client)
        await withdraw(harness, "www", "192.0.2.1")
        assert await until_waiting(harness, 1) == {7200}
        for number in range(1, WITHDRAWAL_WARNING_THRESHOLD):
            await withdraw(harness, f"host{number}", "192.0.2.1")
        assert "withdrawal archive" in (await harness.until_event(ZONE, "WithdrawalLimitApproaching"))["message"]
