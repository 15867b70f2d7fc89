"""The change guard blocks large changes until they are confirmed."""

import asyncio
import json
import re
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from lib.kube.config import connect
from lib.kube.errors import Invalid
from tests.dns_api.cli.command import Cli
from tests.product.change_guard import annotate, guarded, until_blocked, until_unblocked
from tests.product.claim import ZONE, ZONE_CLASS, Claim, claim, zone_class
from tests.product.conftest import new_harness
from tests.product.harness import Harness, Object, condition
from tests.product.product import Up
from tests.product.run import Products
from tests.support.objects import new_namespace, zone

HOSTS = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(1, 21)]
MOVED = [claim(each.owner, "A", f"198.51.100.{number}") for number, each in enumerate(HOSTS, 1)]
GUARD = {"maxPercent": 30, "minRecords": 10}


async def set_up(harness: Harness, *claims: Claim) -> None:
    await harness.set_up(*claims)
    await harness.apply(guarded(**GUARD))
    await harness.until_condition(ZONE_CLASSES, ZONE_CLASS, "Accepted", "True", "Accepted")


async def apply_all(harness: Harness, claims: Iterable[Claim]) -> None:
    await asyncio.gather(*(harness.apply(each.manifest()) for each in claims))


async def delete_all(harness: Harness, claims: Iterable[Claim]) -> None:
    await asyncio.gather(*(harness.delete(RECORD_SETS, each.name) for each in claims))


async def until_record_blocked(harness: Harness, each: Claim) -> Object:
    """Wait until the RecordSet reports that the change guard blocks its current generation."""

    def predicate(obj: Object) -> bool:
        found = condition(obj, "Accepted")
        return found is not None and "change guard" in found["message"]

    return await harness.until_exists(RECORD_SETS, each.name, predicate)


def raw(obj: Object, kind: str) -> Object:
    found: Object = next(each for each in obj["status"]["conditions"] if each["type"] == kind)
    return found


async def test_mass_deletion_is_blocked_until_confirmed(harness: Harness) -> None:
    await set_up(harness, *HOSTS)
    await delete_all(harness, HOSTS[:15])
    confirmation = await until_blocked(harness, "15 of 20 programmed record sets would be deleted and 0 changed")
    for each in HOSTS[:15]:
        await harness.until_deleted(RECORD_SETS, each.name)
    harness.assert_answered(HOSTS)

    new = claim("new", "A", "192.0.2.200")
    await harness.publish(new)
    harness.assert_answered([*HOSTS, new])
    assert await until_blocked(harness, "15 of 21") == confirmation, "creations must not change the hash"

    await annotate(harness, confirmation)
    await until_unblocked(harness)
    await harness.until_exists(ZONE_UNITS, ZONE, lambda unit: len(unit["spec"]["recordSets"]) == 6)
    assert {harness.rcode(each.owner, "A") for each in HOSTS[:15]} == {"NXDOMAIN"}
    harness.assert_answered([*HOSTS[15:], new])


@pytest.mark.slow
@pytest.mark.cluster
async def test_confirmation_hash_changes_with_the_blocked_changes(harness: Harness) -> None:
    await set_up(harness, *HOSTS)
    await apply_all(harness, MOVED[:10])
    first = await until_blocked(harness, "0 of 20 programmed record sets would be deleted and 10 changed")
    await until_record_blocked(harness, HOSTS[0])
    await harness.delete(RECORD_SETS, HOSTS[10].name)
    second = await until_blocked(harness, "1 of 20 programmed record sets would be deleted and 10 changed")
    assert first != second

    await annotate(harness, first)
    new = claim("new", "A", "192.0.2.200")
    await harness.publish(new)  # Ensures that the controller has seen the annotation.
    harness.assert_answered([*HOSTS, new])
    assert await until_blocked(harness, "1 of 21") == second

    await annotate(harness, second)
    await harness.until_deleted(RECORD_SETS, HOSTS[10].name)
    for each in MOVED[:10]:
        await harness.until_programmed(RECORD_SETS, each.name)
    await until_unblocked(harness)
    harness.assert_answered([*MOVED[:10], *HOSTS[11:], new])


@pytest.mark.slow
@pytest.mark.cluster
async def test_confirmation_applies_only_once(harness: Harness) -> None:
    await set_up(harness, *HOSTS)
    await apply_all(harness, MOVED)
    await annotate(harness, await until_blocked(harness, "20 changed"))
    for each in MOVED:
        await harness.until_programmed(RECORD_SETS, each.name)
    await apply_all(harness, HOSTS)
    await until_blocked(harness, "20 changed")
    harness.assert_answered(MOVED)


@pytest.mark.slow
@pytest.mark.cluster
async def test_small_changes_and_small_zones_are_not_blocked(harness: Harness) -> None:
    await set_up(harness, *HOSTS[:12])
    await harness.publish(MOVED[0])
    await harness.delete(RECORD_SETS, HOSTS[1].name)
    await harness.until_deleted(RECORD_SETS, HOSTS[1].name)
    await harness.delete(RECORD_SETS, HOSTS[2].name)
    await harness.delete(RECORD_SETS, HOSTS[3].name)
    for each in HOSTS[2:4]:
        await harness.until_deleted(RECORD_SETS, each.name)
    for each in HOSTS[4:12]:  # Nine remain, which is below minRecords.
        await harness.delete(RECORD_SETS, each.name)
    for each in HOSTS[4:12]:
        await harness.until_deleted(RECORD_SETS, each.name)
    harness.assert_answered(MOVED[:1])


@pytest.mark.slow
@pytest.mark.cluster
async def test_reverting_changes_unblocks_zone(harness: Harness) -> None:
    await set_up(harness, *HOSTS)
    await apply_all(harness, MOVED)
    await until_blocked(harness, "20 changed")
    await apply_all(harness, HOSTS)
    for each in HOSTS:
        await harness.until_programmed(RECORD_SETS, each.name)
    await until_unblocked(harness)
    harness.assert_answered(HOSTS)


@pytest.mark.parametrize("how", ["guard switched off", "class gone"])
@pytest.mark.slow
@pytest.mark.cluster
async def test_blocked_changes_stay_blocked_when_guard_is_removed(harness: Harness, how: str) -> None:
    await set_up(harness, *HOSTS)
    # The edits come first, because held edits count toward a later deletion however slowly the API server answers.
    await apply_all(harness, MOVED[:12])
    await until_blocked(harness, "12 changed")
    await harness.delete(RECORD_SETS, HOSTS[12].name)
    confirmation = await until_blocked(harness, "1 of 20 programmed record sets would be deleted and 12 changed")
    if how == "class gone":
        await harness.delete(ZONE_CLASSES, ZONE_CLASS)
        await harness.until_deleted(ZONE_CLASSES, ZONE_CLASS)
    await harness.apply(guarded())
    await harness.publish(claim("new", "A", "192.0.2.200"))
    assert await until_blocked(harness, "1 of 21 programmed record sets would be deleted and 12 changed at once.")
    harness.assert_answered(HOSTS)
    await annotate(harness, confirmation)
    for each in MOVED[:12]:
        await harness.until_programmed(RECORD_SETS, each.name)
    await until_unblocked(harness)
    harness.assert_answered([*MOVED[:12], *HOSTS[13:]])
    assert harness.rcode(HOSTS[12].owner, "A") == "NXDOMAIN"


@pytest.mark.slow
@pytest.mark.cluster
async def test_zone_deletion_waits_for_the_confirmation_of_held_deletions(harness: Harness) -> None:
    await set_up(harness, *HOSTS)
    await delete_all(harness, HOSTS)
    confirmation = await until_blocked(harness, "20 of 20")
    await harness.delete(ZONES, ZONE)
    await harness.until_exists(ZONES, ZONE, lambda obj: obj["status"]["observedGeneration"] == 2)
    harness.assert_answered(HOSTS)
    await annotate(harness, confirmation)
    await harness.until_deleted(ZONES, ZONE)
    assert await harness.remaining_objects() == {"ZoneClass": [ZONE_CLASS]}
    assert harness.rcode("@", "SOA") == "REFUSED"


@pytest.mark.slow
@pytest.mark.cluster
async def test_zone_namespace_deletion_is_not_blocked(harness: Harness) -> None:
    await set_up(harness, *HOSTS)
    await harness.delete(NAMESPACES, harness.namespace)
    await harness.until_deleted(NAMESPACES, harness.namespace)
    assert harness.rcode("host-1", "A") == "REFUSED"


@pytest.mark.slow
@pytest.mark.cluster
async def test_tenant_namespace_deletion_is_not_blocked(harness: Harness) -> None:
    tenant = replace(harness, namespace=f"{harness.namespace}-tenant")
    labels = {"tenant": tenant.namespace}
    await harness.client.create(NAMESPACES, new_namespace(tenant.namespace, labels=labels))
    grant = {
        "namespaces": {"selector": {"matchLabels": labels}},
        "records": [{"name": {"pattern": ".*"}, "types": ["A"]}],
    }
    manifest = zone(harness.domain)
    await set_up(harness, *HOSTS[:8])
    await harness.apply({**manifest, "spec": {**manifest["spec"], "allowedRecordSets": [grant]}})
    for each in HOSTS[8:]:
        theirs = each.manifest()
        theirs["spec"]["zoneRef"]["namespace"] = harness.namespace
        await tenant.apply(theirs)
    await tenant.until_all_programmed(RECORD_SETS, {each.name for each in HOSTS[8:]})

    await harness.client.delete(NAMESPACES, name=tenant.namespace)
    await harness.until_deleted(NAMESPACES, tenant.namespace)
    await until_unblocked(harness)
    assert {harness.rcode(each.owner, "A") for each in HOSTS[8:]} == {"NXDOMAIN"}
    harness.assert_answered(HOSTS[:8])


@pytest.mark.slow
@pytest.mark.cluster
async def test_consecutive_deletions_count_as_one_change(harness: Harness) -> None:
    await set_up(harness, *HOSTS)
    for each in HOSTS:
        await harness.delete(RECORD_SETS, each.name)
        await asyncio.sleep(0.02)  # Simulate a rate-limited client.
    await until_blocked(harness, "20 of 20")
    harness.assert_answered(HOSTS)


@pytest.mark.slow
@pytest.mark.cluster
async def test_blocked_change_stays_blocked_after_crash(own_product: Up) -> None:
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        await set_up(harness, *HOSTS)
        await delete_all(harness, HOSTS[:10])
        confirmation = await until_blocked(harness, "10 of 20")
    own_product.kill()
    own_product.start()
    async with connect(own_product.kubeconfig) as client:
        live = replace(harness, client=client)
        new = claim("new", "A", "192.0.2.200")
        await live.publish(new)
        assert await until_blocked(live, "10 of 21") == confirmation
        live.assert_answered([*HOSTS, new])
        await annotate(live, confirmation)
        for each in HOSTS[:10]:
            await live.until_deleted(RECORD_SETS, each.name)
        live.assert_answered([*HOSTS[10:], new])


@pytest.mark.slow
@pytest.mark.cluster
async def test_plan_reports_blocked_change_and_confirmation_hash(harness: Harness, product: Up) -> None:
    await set_up(harness, *HOSTS)
    manifests = [each.manifest() for each in MOVED]
    args = ["plan", "-f", "-", "--force", "-n", harness.namespace, "--kubeconfig", str(product.kubeconfig)]

    async def plan(*more: str) -> str:
        text = "\n---\n".join(json.dumps(each) for each in manifests)
        done = await asyncio.to_thread(Cli({}).run, *args, *more, stdin=text)
        assert done.code == 2, done
        return done.stdout

    (planned,) = json.loads(await plan("-o", "json"))["zones"]
    assert {each["effect"] for each in planned["recordSets"]} == {"none"}
    message, confirmation = planned["blocked"]["message"], planned["blocked"]["confirmation"]
    assert f"    blocked: {message}" in (await plan()).splitlines()

    await apply_all(harness, MOVED)
    assert (
        await until_blocked(harness, "0 of 20 programmed record sets would be deleted and 20 changed") == confirmation
    )


@pytest.mark.parametrize(
    ("guard", "field"),
    [
        ({"maxPercent": 0}, "spec.changeGuard.maxPercent"),
        ({"maxPercent": 101}, "spec.changeGuard.maxPercent"),
        ({"minRecords": -1}, "spec.changeGuard.minRecords"),
    ],
)
async def test_out_of_range_guard_setting_is_rejected(harness: Harness, guard: dict[str, int], field: str) -> None:
    with pytest.raises(Invalid, match=re.escape(field)):
        await harness.apply(guarded(**guard))


async def test_guard_has_defaults(harness: Harness) -> None:
    manifest = zone_class()
    found = await harness.apply({**manifest, "spec": {**manifest["spec"], "changeGuard": {}}})
    assert found["spec"]["changeGuard"] == GUARD


@pytest.mark.slow
async def test_pruning_is_subject_to_the_guard(products: Products, tmp_path: Path) -> None:
    folder = tmp_path / "manifests"
    folder.mkdir()
    (folder / "zone.json").write_text(
        json.dumps({"kind": "List", "items": [guarded(maxPercent=30, minRecords=1), zone("prune.test")]})
    )
    (folder / "host.json").write_text(json.dumps(HOSTS[0].manifest()))
    with products.run("-f", str(folder), "--prune") as product:
        async with connect(product.kubeconfig) as client:
            harness = Harness(client, product.dns, "default", "prune.test")
            await harness.until_programmed(RECORD_SETS, HOSTS[0].name)
            (folder / "host.json").unlink()
            confirmation = await until_blocked(harness, "1 of 1")
            harness.assert_answered(HOSTS[:1])
            await annotate(harness, confirmation)
            await harness.until_deleted(RECORD_SETS, HOSTS[0].name)
