"""Tests for ZoneClass changes, domain conflicts and deletion of hosted zones."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from controllers.api.group import CORE_FINALIZER, HOSTED_ZONES, NAMESPACES, ZONE_UNITS
from kube.errors import NotFound
from kube.objects import ObjectKey
from tests.controllers.providers.hosted.harness import TEAM, Harness, item, keys

ZONE = ObjectKey(TEAM, "zone")
DIGEST = "sha256:" + "0" * 64


async def served_zone(world: Harness, *claims: str) -> None:
    await world.start_servers("ns-a")
    await world.zone_class()
    await world.unit("zone", [item(claim) for claim in claims])
    await world.wait_until(lambda: all(world.is_programmed("zone", claim) for claim in claims))


async def test_zone_unit_is_finalized_without_zone_class(world: Harness) -> None:
    await served_zone(world, "www")
    await world.client.delete(world.class_ref, namespace=TEAM, name="hosted")
    await world.wait_until(
        lambda: world.has_reason(world.zone_condition("zone", "Accepted"), "Unknown", "ZoneClassNotResolved")
    )
    assert keys(world.servers["ns-a"].records(ZONE)) == {"www"}
    await world.delete_unit("zone")
    assert await world.hosted("zone") is None


async def test_only_deletions_apply_when_zone_class_is_missing(world: Harness) -> None:
    await served_zone(world, "www", "mail")
    await world.client.delete(world.class_ref, namespace=TEAM, name="hosted")
    await world.edit(
        "zone", [item("www", "192.0.2.9", generation=2), item("mail", deletionRequested=True), item("ftp")]
    )
    await world.wait_until(lambda: world.entry("zone", "mail") is None and world.caught_up("zone"))
    served = world.servers["ns-a"].records(ZONE)
    assert keys(served) == {"www"}
    assert served["www", "A"].a.addresses == ("192.0.2.1",)
    await world.wait_until(lambda: world.has_reason(world.programmed("zone", "ftp"), "False", "ProviderChangeDeferred"))

    await world.zone_class()
    await world.wait_until(
        lambda: world.is_programmed("zone", "www", generation=2) and world.is_programmed("zone", "ftp")
    )


async def test_namespace_deletion_completes(world: Harness) -> None:
    await served_zone(world, "www")
    await world.client.delete(NAMESPACES, name=TEAM)

    async def released() -> bool:
        obj = await world.client.get(ZONE_UNITS, namespace=TEAM, name="zone")
        return bool(obj["metadata"]["finalizers"] == [CORE_FINALIZER])

    await world.wait_until_async(released)
    await world.client.patch_merge(ZONE_UNITS, {"metadata": {"finalizers": None}}, namespace=TEAM, name="zone")

    async def is_gone() -> bool:
        try:
            await world.client.get(NAMESPACES, name=TEAM)
        except NotFound:
            return True
        return False

    await world.wait_until_async(is_gone)


async def test_terminating_zone_unit_reports_record_deletion(world: Harness) -> None:
    await served_zone(world, "www")
    await world.client.delete(ZONE_UNITS, namespace=TEAM, name="zone")

    async def released() -> bool:
        obj = await world.client.get(ZONE_UNITS, namespace=TEAM, name="zone")
        return bool(obj["metadata"]["finalizers"] == [CORE_FINALIZER])

    await world.wait_until_async(released)
    await world.edit("zone", [item("www", deletionRequested=True)])
    await world.wait_until(lambda: world.entry("zone", "www") is None and world.caught_up("zone"))


async def test_next_zone_gets_domain_when_oldest_is_deleted(world: Harness) -> None:
    await served_zone(world, "www")
    await world.unit("later", [item("mail", claim="later-mail")])
    await world.wait_until(lambda: world.has_reason(world.zone_condition("later"), "False", "ProviderConflict"))
    condition = world.zone_condition("later")
    assert condition is not None
    assert "team/zone" in condition.message
    assert world.has_reason(world.programmed("later", "later-mail"), "False", "ProviderConflict")
    assert await world.hosted("later") is None

    await world.delete_unit("zone")
    await world.wait_until(lambda: world.is_programmed("later", "later-mail"))
    assert keys(world.servers["ns-a"].records(ObjectKey(TEAM, "later"))) == {"mail"}


async def test_record_in_conflicting_zone_can_be_deleted(world: Harness) -> None:
    await served_zone(world, "www")
    await world.unit("later", [item("mail", claim="later-mail")])
    await world.wait_until(
        lambda: world.has_reason(world.programmed("later", "later-mail"), "False", "ProviderConflict")
    )
    await world.edit("later", [item("mail", claim="later-mail", deletionRequested=True)])
    await world.wait_until(lambda: world.entry("later", "later-mail") is None and world.caught_up("later"))


async def test_other_controllers_class_and_zones_are_ignored(world: Harness) -> None:
    await world.start_servers("ns-a")
    await world.zone_class(controllerName="other.example/controller")
    await world.unit("zone", [item("www")])
    await world.wait_until_idle()
    unit = await world.client.get(ZONE_UNITS, namespace=TEAM, name="zone")
    found = await world.client.get(world.class_ref, namespace=TEAM, name="hosted")
    assert not unit.get("status")
    assert not found.get("status")
    assert unit["metadata"]["finalizers"] == [CORE_FINALIZER]
    assert await world.hosted("zone") is None


async def test_name_server_inside_the_zone_needs_an_address(world: Harness) -> None:
    await world.start_servers("ns-a")
    await world.zone_class(parameters={"nameServers": [{"name": "ns1.example.test"}]})
    await world.unit("zone", [item("www")])
    await world.wait_until(lambda: world.has_reason(world.zone_condition("zone"), "False", "ProviderInvalidRequest"))
    condition = world.zone_condition("zone")
    assert condition is not None
    assert "nameServers[0] ns1.example.test" in condition.message
    assert await world.hosted("zone") is None

    patch = {"spec": {"parameters": {"nameServers": [{"name": "ns1.example.test", "addresses": ["192.0.2.53"]}]}}}
    await world.client.patch_merge(world.class_ref, patch, namespace=TEAM, name="hosted")
    await world.wait_until(lambda: world.is_programmed("zone", "www"))


async def test_invalid_parameters_keep_published_zone(world: Harness) -> None:
    await served_zone(world, "www")
    patch = {"spec": {"parameters": {"nameServers": None}}}
    await world.client.patch_merge(world.class_ref, patch, namespace=TEAM, name="hosted")
    await world.wait_until(
        lambda: world.has_reason(world.zone_condition("zone", "Accepted"), "False", "ZoneClassNotAccepted")
    )
    assert keys(world.servers["ns-a"].records(ZONE)) == {"www"}
    assert world.is_programmed("zone", "www")


async def test_parameter_change_updates_snapshot(world: Harness) -> None:
    await served_zone(world, "www")
    patch = {"spec": {"parameters": {"negativeTTL": 30}}}
    await world.client.patch_merge(world.class_ref, patch, namespace=TEAM, name="hosted")
    await world.wait_until_async(lambda: _minimum_is(world, 30))
    await world.wait_until(lambda: world.has_reason(world.zone_condition("zone"), "True", "Programmed"))


async def _minimum_is(world: Harness, seconds: int) -> bool:
    snapshot = world.servers["ns-a"].served.get(ZONE)
    return snapshot is not None and snapshot.soa.minimum == seconds


async def test_hosted_zone_name_collision_is_reported_and_not_overwritten(world: Harness) -> None:
    digest = "sha256:" + "a" * 64
    unrelated = {
        "apiVersion": world.hosted_ref.api_version,
        "kind": world.hosted_ref.kind,
        "metadata": {"namespace": TEAM, "name": "zone"},
        "spec": {"page": {"zone": "other", "digest": digest, "recordSets": []}},
    }
    created = await world.client.create(world.hosted_ref, unrelated)
    await world.start_servers("ns-a")
    await world.zone_class()
    await world.unit("zone", [item("www")])
    await world.wait_until(lambda: world.has_reason(world.programmed("zone", "www"), "False", "ProviderInvalidRequest"))
    condition = world.zone_condition("zone")
    assert condition is not None
    assert "already exists and is a page of team/other" in condition.message
    assert await world.hosted("zone") == created


async def test_modified_manifest_is_repaired(world: Harness) -> None:
    await served_zone(world, "www", "mail")
    before = await world.hosted("zone")
    assert before is not None
    changes: list[dict[str, Any]] = [
        {"recordSets": []},
        {"domainName": "other.test"},
        {"pages": [{"name": "x", "digest": DIGEST}]},
    ]
    for wrong in changes:
        await world.client.patch_merge(HOSTED_ZONES, {"spec": wrong}, namespace=TEAM, name="zone")
        await world.wait_until_async(lambda: _spec_matches(world, before))
    after = await world.hosted("zone")
    assert after is not None
    assert after["spec"]["serial"] == before["spec"]["serial"]


async def test_manifest_modified_during_downtime_is_repaired(world: Harness) -> None:
    await served_zone(world, "www")
    before = await world.hosted("zone")
    assert before is not None
    await world.stop("manager")
    await world.client.patch_merge(HOSTED_ZONES, {"spec": {"recordSets": []}}, namespace=TEAM, name="zone")
    await world.wait_until_async(lambda: _is_rejected(world))
    await world.start_manager()
    await world.wait_until_async(lambda: _spec_matches(world, before))


async def test_oversized_status_reports_reconcile_error(world: Harness) -> None:
    await world.start_servers("ns-a")
    await world.zone_class()
    # With status and managedFields, this ZoneUnit exceeds the object size limit.
    await world.unit("zone", [item(f"n{number}") for number in range(1500)])
    await world.wait_until(lambda: _reason(world) == "ReconcileError")
    assert len(world.servers["ns-a"].records(ZONE)) == 1500


def _reason(world: Harness) -> str | None:
    unit = world.cached_unit("zone")
    return unit.status.conditions[0].reason if unit is not None and unit.status.conditions else None


async def _spec_matches(world: Harness, before: Mapping[str, Any]) -> bool:
    found = await world.hosted("zone")
    return found is not None and found["spec"] == before["spec"]


async def _is_rejected(world: Harness) -> bool:
    found = await world.hosted("zone")
    return found is not None and found["status"]["servers"][0]["state"] == "Rejected"
