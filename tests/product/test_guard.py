"""The change guard blocks large changes until they are confirmed."""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.group import CONFIRM_CHANGE, CORE_FINALIZER, NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONES
from kube.config import connect
from kube.errors import Invalid
from tests.product.claim import ZONE, ZONE_CLASS, Claim, claim, zone, zone_class
from tests.product.conftest import new_harness
from tests.product.harness import Harness, Object, condition, is_programmed
from tests.product.product import ROOT, Product

HOSTS = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(1, 21)]
MOVED = [claim(each.owner, "A", f"198.51.100.{number}") for number, each in enumerate(HOSTS, 1)]
GUARD = {"maxPercent": 30, "minRecords": 10}


def guarded(**guard: Any) -> Object:
    """Return the ZoneClass, with a change guard if any settings are given."""
    manifest = zone_class()
    return {**manifest, "spec": {**manifest["spec"], **({"changeGuard": guard} if guard else {})}}


async def set_up(stage: Harness, *claims: Claim) -> None:
    await stage.set_up(*claims)
    await stage.apply(guarded(**GUARD))
    await stage.until_condition(ZONE_CLASSES, ZONE_CLASS, "Accepted", "True", "Accepted")


async def apply_all(stage: Harness, claims: Iterable[Claim]) -> None:
    await asyncio.gather(*(stage.apply(each.manifest()) for each in claims))


async def delete_all(stage: Harness, claims: Iterable[Claim]) -> None:
    await asyncio.gather(*(stage.delete(RECORD_SETS, each.name) for each in claims))


async def until_blocked(stage: Harness, counts: str) -> str:
    """Wait until the Zone reports a blocked change with these counts, and return its confirmation hash."""

    def holds(obj: Object) -> bool:
        found = condition(obj, "Programmed")
        return found is not None and counts in found["message"]

    found = condition(await stage.until_exists(ZONES, ZONE, holds), "Programmed")
    assert found is not None
    assert (found["status"], found["reason"]) == ("False", "ProviderChangePending")
    match = re.search(rf"{re.escape(CONFIRM_CHANGE)}: ([0-9a-f]+)$", found["message"])
    assert match is not None, found["message"]
    return match[1]


async def annotate(stage: Harness, value: str) -> None:
    patch = {"metadata": {"annotations": {CONFIRM_CHANGE: value}}}
    await stage.client.patch_merge(ZONES, patch, name=ZONE, namespace=stage.namespace)


async def until_record_blocked(stage: Harness, each: Claim) -> Object:
    """Wait until the RecordSet reports that the change guard blocks its current generation."""

    def holds(obj: Object) -> bool:
        found = condition(obj, "Accepted")
        return found is not None and "change guard" in found["message"]

    return await stage.until_exists(RECORD_SETS, each.name, holds)


async def until_unblocked(stage: Harness) -> None:
    await stage.until_exists(ZONES, ZONE, is_programmed)


def raw(obj: Object, kind: str) -> Object:
    found: Object = next(each for each in obj["status"]["conditions"] if each["type"] == kind)
    return found


async def test_mass_deletion_is_blocked_until_confirmed(stage: Harness) -> None:
    await set_up(stage, *HOSTS)
    await delete_all(stage, HOSTS[:15])
    confirmation = await until_blocked(stage, "15 of 20 programmed record sets would be deleted and 0 changed")
    blocked = await until_record_blocked(stage, HOSTS[0])
    assert CORE_FINALIZER in blocked["metadata"]["finalizers"]
    programmed = raw(blocked, "Programmed")
    assert (programmed["status"], programmed["observedGeneration"]) == ("True", 1)
    stage.assert_answered(HOSTS)

    new = claim("new", "A", "192.0.2.200")
    await stage.publish(new)
    stage.assert_answered([*HOSTS, new])
    assert await until_blocked(stage, "15 of 21") == confirmation, "creations must not change the hash"

    await annotate(stage, confirmation)
    for each in HOSTS[:15]:
        await stage.until_deleted(RECORD_SETS, each.name)
    await until_unblocked(stage)
    assert {stage.rcode(each.owner, "A") for each in HOSTS[:15]} == {"NXDOMAIN"}
    stage.assert_answered([*HOSTS[15:], new])


async def test_confirmation_hash_changes_with_the_blocked_changes(stage: Harness) -> None:
    await set_up(stage, *HOSTS)
    await apply_all(stage, MOVED[:10])
    first = await until_blocked(stage, "0 of 20 programmed record sets would be deleted and 10 changed")
    await until_record_blocked(stage, HOSTS[0])
    await stage.delete(RECORD_SETS, HOSTS[10].name)
    second = await until_blocked(stage, "1 of 20 programmed record sets would be deleted and 10 changed")
    assert first != second

    await annotate(stage, first)
    new = claim("new", "A", "192.0.2.200")
    await stage.publish(new)  # Ensures that the controller has seen the annotation.
    stage.assert_answered([*HOSTS, new])
    assert await until_blocked(stage, "1 of 21") == second

    await annotate(stage, second)
    await stage.until_deleted(RECORD_SETS, HOSTS[10].name)
    for each in MOVED[:10]:
        await stage.until_programmed(RECORD_SETS, each.name)
    await until_unblocked(stage)
    stage.assert_answered([*MOVED[:10], *HOSTS[11:], new])


async def test_confirmation_applies_only_once(stage: Harness) -> None:
    await set_up(stage, *HOSTS)
    await apply_all(stage, MOVED)
    await annotate(stage, await until_blocked(stage, "20 changed"))
    for each in MOVED:
        await stage.until_programmed(RECORD_SETS, each.name)
    await apply_all(stage, HOSTS)
    await until_blocked(stage, "20 changed")
    stage.assert_answered(MOVED)


async def test_small_changes_and_small_zones_are_not_blocked(stage: Harness) -> None:
    await set_up(stage, *HOSTS[:12])
    await stage.publish(MOVED[0])
    await stage.delete(RECORD_SETS, HOSTS[1].name)
    await stage.until_deleted(RECORD_SETS, HOSTS[1].name)
    await stage.delete(RECORD_SETS, HOSTS[2].name)
    await stage.delete(RECORD_SETS, HOSTS[3].name)
    for each in HOSTS[2:4]:
        await stage.until_deleted(RECORD_SETS, each.name)
    for each in HOSTS[4:12]:  # Nine remain, which is below minRecords.
        await stage.delete(RECORD_SETS, each.name)
    for each in HOSTS[4:12]:
        await stage.until_deleted(RECORD_SETS, each.name)
    stage.assert_answered(MOVED[:1])


async def test_reverting_changes_unblocks_zone(stage: Harness) -> None:
    await set_up(stage, *HOSTS)
    await apply_all(stage, MOVED)
    await until_blocked(stage, "20 changed")
    await apply_all(stage, HOSTS)
    for each in HOSTS:
        await stage.until_programmed(RECORD_SETS, each.name)
    await until_unblocked(stage)
    stage.assert_answered(HOSTS)


@pytest.mark.parametrize("how", ["guard switched off", "class gone"])
async def test_blocked_changes_proceed_when_guard_is_removed(stage: Harness, how: str) -> None:
    await set_up(stage, *HOSTS)
    await delete_all(stage, HOSTS[:12])
    await stage.apply(MOVED[12].manifest())
    await until_blocked(stage, "12 of 20 programmed record sets would be deleted and 1 changed")
    if how == "class gone":
        await stage.delete(ZONE_CLASSES, ZONE_CLASS)
    else:
        await stage.apply(guarded())
    for each in HOSTS[:12]:
        await stage.until_deleted(RECORD_SETS, each.name)
    if how == "class gone":
        stage.assert_answered(HOSTS[12:])
        await stage.apply(guarded(**GUARD))
    await stage.until_programmed(RECORD_SETS, MOVED[12].name)
    await until_unblocked(stage)
    stage.assert_answered([MOVED[12], *HOSTS[13:]])


async def test_zone_deletion_releases_blocked_deletions(stage: Harness) -> None:
    await set_up(stage, *HOSTS)
    await delete_all(stage, HOSTS)
    await until_blocked(stage, "20 of 20")
    await stage.delete(ZONES, ZONE)
    await stage.until_deleted(ZONES, ZONE)
    assert await stage.remaining_objects() == {"ZoneClass": [ZONE_CLASS]}
    assert stage.rcode("@", "SOA") == "REFUSED"


async def test_zone_namespace_deletion_is_not_blocked(stage: Harness) -> None:
    await set_up(stage, *HOSTS)
    await stage.delete(NAMESPACES, stage.namespace)
    await stage.until_deleted(NAMESPACES, stage.namespace)
    assert stage.rcode("host-1", "A") == "REFUSED"


async def test_tenant_namespace_deletion_is_not_blocked(stage: Harness) -> None:
    tenant = replace(stage, namespace=f"{stage.namespace}-tenant")
    labels = {"tenant": tenant.namespace}
    metadata = {"name": tenant.namespace, "labels": labels}
    await stage.client.create(NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
    grant = {
        "namespaces": {"selector": {"matchLabels": labels}},
        "records": [{"name": {"pattern": ".*"}, "types": ["A"]}],
    }
    manifest = zone(stage.domain)
    await set_up(stage, *HOSTS[:8])
    await stage.apply({**manifest, "spec": {**manifest["spec"], "allowedRecordSets": [grant]}})
    for each in HOSTS[8:]:
        theirs = each.manifest()
        theirs["spec"]["zoneRef"]["namespace"] = stage.namespace
        await tenant.apply(theirs)
    await tenant.until_all_programmed(RECORD_SETS, {each.name for each in HOSTS[8:]})

    await stage.client.delete(NAMESPACES, name=tenant.namespace)
    await stage.until_deleted(NAMESPACES, tenant.namespace)
    await until_unblocked(stage)
    assert {stage.rcode(each.owner, "A") for each in HOSTS[8:]} == {"NXDOMAIN"}
    stage.assert_answered(HOSTS[:8])


async def test_consecutive_deletions_count_as_one_change(stage: Harness) -> None:
    await set_up(stage, *HOSTS)
    for each in HOSTS:
        await stage.delete(RECORD_SETS, each.name)
        await asyncio.sleep(0.02)  # Simulate a rate-limited client.
    await until_blocked(stage, "20 of 20")
    stage.assert_answered(HOSTS)


async def test_blocked_change_stays_blocked_after_crash(fragile: Product) -> None:
    async with connect(fragile.kubeconfig) as client:
        stage = await new_harness(fragile, client)
        await set_up(stage, *HOSTS)
        await delete_all(stage, HOSTS[:10])
        confirmation = await until_blocked(stage, "10 of 20")
    fragile.kill()
    fragile.start()
    async with connect(fragile.kubeconfig) as client:
        live = replace(stage, client=client)
        new = claim("new", "A", "192.0.2.200")
        await live.publish(new)
        assert await until_blocked(live, "10 of 21") == confirmation
        live.assert_answered([*HOSTS, new])
        await annotate(live, confirmation)
        for each in HOSTS[:10]:
            await live.until_deleted(RECORD_SETS, each.name)
        live.assert_answered([*HOSTS[10:], new])


async def test_plan_reports_blocked_change_and_confirmation_hash(stage: Harness, product: Product) -> None:
    await set_up(stage, *HOSTS)
    manifests = [each.manifest() for each in MOVED]
    args = ["plan", "-f", "-", "--force", "-n", stage.namespace, "--kubeconfig", str(product.kubeconfig)]

    async def plan(*more: str) -> str:
        command = [sys.executable, "-m", "cli.main", *args, *more]
        text = "\n---\n".join(json.dumps(each) for each in manifests)
        done = await asyncio.to_thread(
            subprocess.run, command, cwd=ROOT, input=text, capture_output=True, text=True, check=False
        )
        assert done.returncode == 2, done
        return str(done.stdout)

    (planned,) = json.loads(await plan("-o", "json"))["zones"]
    assert {each["effect"] for each in planned["recordSets"]} == {"none"}
    message, confirmation = planned["held"]["message"], planned["held"]["confirmation"]
    assert f"    blocked: {message}" in (await plan()).splitlines()

    await apply_all(stage, MOVED)
    assert await until_blocked(stage, "0 of 20 programmed record sets would be deleted and 20 changed") == confirmation


@pytest.mark.parametrize(
    ("guard", "field"),
    [
        ({"maxPercent": 0}, "spec.changeGuard.maxPercent"),
        ({"maxPercent": 101}, "spec.changeGuard.maxPercent"),
        ({"minRecords": -1}, "spec.changeGuard.minRecords"),
    ],
)
async def test_out_of_range_guard_setting_is_rejected(stage: Harness, guard: dict[str, int], field: str) -> None:
    with pytest.raises(Invalid, match=re.escape(field)):
        await stage.apply(guarded(**guard))


async def test_guard_has_defaults(stage: Harness) -> None:
    manifest = zone_class()
    found = await stage.apply({**manifest, "spec": {**manifest["spec"], "changeGuard": {}}})
    assert found["spec"]["changeGuard"] == GUARD
