"""Tests for ZoneClass changes, domain conflicts and deletion of hosted zones."""

from collections.abc import Mapping
from typing import Any

import pytest

from controllers.api.group import CORE_FINALIZER, HOSTED_ZONES, NAMESPACES, ZONE_UNITS
from lib.kube.errors import NotFound
from lib.kube.objects import ObjectKey
from tests.controllers.providers.hosted.harness import TEAM, Harness, item, keys
from tools.polling import wait_until

ZONE = ObjectKey(TEAM, "zone")
DIGEST = "sha256:" + "0" * 64


async def served_zone(env: Harness, *claims: str) -> None:
    await env.start_servers("ns-a")
    await env.zone_class()
    await env.unit("zone", [item(claim) for claim in claims])
    await env.wait_until(lambda: all(env.is_programmed("zone", claim) for claim in claims))


async def test_zone_unit_is_finalized_without_zone_class(env: Harness) -> None:
    await served_zone(env, "www")
    await env.client.delete(env.class_ref, namespace=TEAM, name="hosted")
    await env.wait_until(
        lambda: env.has_reason(env.zone_condition("zone", "Accepted"), "Unknown", "ZoneClassNotResolved")
    )
    assert keys(env.servers["ns-a"].records(ZONE)) == {"www"}
    await env.delete_unit("zone")
    assert await env.hosted("zone") is None


async def test_only_deletions_apply_when_zone_class_is_missing(env: Harness) -> None:
    await served_zone(env, "www", "mail")
    await env.client.delete(env.class_ref, namespace=TEAM, name="hosted")
    await env.edit("zone", [item("www", "192.0.2.9", generation=2), item("mail", deletionRequested=True), item("ftp")])
    await env.wait_until(lambda: env.is_deleted("zone", "mail") and env.caught_up("zone"))
    served = env.servers["ns-a"].records(ZONE)
    assert keys(served) == {"www"}
    assert served["www", "A"].a.addresses == ("192.0.2.1",)
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "ftp"), "False", "ProviderChangeDeferred"))

    await env.zone_class()
    await env.wait_until(lambda: env.is_programmed("zone", "www", generation=2) and env.is_programmed("zone", "ftp"))


async def test_namespace_deletion_completes(env: Harness) -> None:
    await served_zone(env, "www")
    await env.client.delete(NAMESPACES, name=TEAM)

    async def released() -> bool:
        obj = await env.client.get(ZONE_UNITS, namespace=TEAM, name="zone")
        return bool(obj["metadata"]["finalizers"] == [CORE_FINALIZER])

    await wait_until(released)
    await env.client.patch_merge(ZONE_UNITS, {"metadata": {"finalizers": None}}, namespace=TEAM, name="zone")

    async def is_gone() -> bool:
        try:
            await env.client.get(NAMESPACES, name=TEAM)
        except NotFound:
            return True
        return False

    await wait_until(is_gone)


async def test_terminating_zone_unit_reports_record_deletion(env: Harness) -> None:
    await served_zone(env, "www")
    await env.client.delete(ZONE_UNITS, namespace=TEAM, name="zone")

    async def released() -> bool:
        obj = await env.client.get(ZONE_UNITS, namespace=TEAM, name="zone")
        return bool(obj["metadata"]["finalizers"] == [CORE_FINALIZER])

    await wait_until(released)
    await env.edit("zone", [item("www", deletionRequested=True)])
    await env.wait_until(lambda: env.is_deleted("zone", "www") and env.caught_up("zone"))


async def test_next_zone_gets_domain_when_oldest_is_deleted(env: Harness) -> None:
    await served_zone(env, "www")
    await env.unit("later", [item("mail", claim="later-mail")])
    await env.wait_until(lambda: env.has_reason(env.zone_condition("later"), "False", "ProviderConflict"))
    condition = env.zone_condition("later")
    assert condition is not None
    assert "team/zone" in condition.message
    assert env.has_reason(env.programmed("later", "later-mail"), "False", "ProviderConflict")
    assert await env.hosted("later") is None

    await env.delete_unit("zone")
    await env.wait_until(lambda: env.is_programmed("later", "later-mail"))
    assert keys(env.servers["ns-a"].records(ObjectKey(TEAM, "later"))) == {"mail"}


async def test_record_in_conflicting_zone_can_be_deleted(env: Harness) -> None:
    await served_zone(env, "www")
    await env.unit("later", [item("mail", claim="later-mail")])
    await env.wait_until(lambda: env.has_reason(env.programmed("later", "later-mail"), "False", "ProviderConflict"))
    await env.edit("later", [item("mail", claim="later-mail", deletionRequested=True)])
    await env.wait_until(lambda: env.is_deleted("later", "later-mail") and env.caught_up("later"))


async def test_other_controllers_class_and_zones_are_ignored(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class(controllerName="other.example/controller")
    await env.unit("zone", [item("www")], controller="other.example/controller")
    await env.wait_until_idle()
    unit = await env.client.get(ZONE_UNITS, namespace=TEAM, name="zone")
    found = await env.client.get(env.class_ref, namespace=TEAM, name="hosted")
    assert not unit.get("status")
    assert found["status"] == {"observedGeneration": 0}
    assert unit["metadata"]["finalizers"] == [CORE_FINALIZER]
    assert await env.hosted("zone") is None


async def test_name_server_inside_the_zone_needs_an_address(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class(parameters={"nameServers": [{"name": "ns1.example.test"}]})
    await env.unit("zone", [item("www")])
    await env.wait_until(lambda: env.has_reason(env.zone_condition("zone"), "False", "ProviderInvalidRequest"))
    condition = env.zone_condition("zone")
    assert condition is not None
    assert "nameServers[0] ns1.example.test" in condition.message
    assert await env.hosted("zone") is None

    patch = {"spec": {"parameters": {"nameServers": [{"name": "ns1.example.test", "addresses": ["192.0.2.53"]}]}}}
    await env.client.patch_merge(env.class_ref, patch, namespace=TEAM, name="hosted")
    await env.wait_until(lambda: env.is_programmed("zone", "www"))


async def test_invalid_parameters_keep_published_zone(env: Harness) -> None:
    await served_zone(env, "www")
    patch = {"spec": {"parameters": {"nameServers": None}}}
    await env.client.patch_merge(env.class_ref, patch, namespace=TEAM, name="hosted")
    await env.wait_until(
        lambda: env.has_reason(env.zone_condition("zone", "Accepted"), "False", "ZoneClassNotAccepted")
    )
    assert keys(env.servers["ns-a"].records(ZONE)) == {"www"}
    assert env.is_programmed("zone", "www")


async def test_parameter_change_updates_snapshot(env: Harness) -> None:
    await served_zone(env, "www")
    patch = {"spec": {"parameters": {"negativeTTL": 30}}}
    await env.client.patch_merge(env.class_ref, patch, namespace=TEAM, name="hosted")
    await wait_until(lambda: _minimum_is(env, 30))
    await env.wait_until(lambda: env.has_reason(env.zone_condition("zone"), "True", "Programmed"))


async def _minimum_is(env: Harness, seconds: int) -> bool:
    snapshot = env.servers["ns-a"].served.get(ZONE)
    return snapshot is not None and snapshot.soa.minimum == seconds


async def test_hosted_zone_name_collision_is_reported_and_not_overwritten(env: Harness) -> None:
    digest = "sha256:" + "a" * 64
    unrelated = {
        "apiVersion": env.hosted_ref.api_version,
        "kind": env.hosted_ref.kind,
        "metadata": {"namespace": TEAM, "name": "zone"},
        "spec": {"page": {"zone": "other", "digest": digest, "recordSets": []}},
    }
    created = await env.client.create(env.hosted_ref, unrelated)
    await env.start_servers("ns-a")
    await env.zone_class()
    await env.unit("zone", [item("www")])
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "www"), "False", "ProviderInvalidRequest"))
    condition = env.zone_condition("zone")
    assert condition is not None
    assert "already exists and is a page of team/other" in condition.message
    assert await env.hosted("zone") == created


async def test_modified_manifest_is_repaired(env: Harness) -> None:
    await served_zone(env, "www", "mail")
    before = await env.hosted("zone")
    assert before is not None
    changes: list[dict[str, Any]] = [
        {"recordSets": []},
        {"domainName": "other.test"},
        {"pages": [{"name": "x", "digest": DIGEST}]},
    ]
    for wrong in changes:
        await env.client.patch_merge(HOSTED_ZONES, {"spec": wrong}, namespace=TEAM, name="zone")
        await wait_until(lambda: _spec_matches(env, before))
    after = await env.hosted("zone")
    assert after is not None
    assert after["spec"]["serial"] == before["spec"]["serial"]


async def test_manifest_modified_during_downtime_is_repaired(env: Harness) -> None:
    await served_zone(env, "www")
    before = await env.hosted("zone")
    assert before is not None
    await env.stop("manager")
    await env.client.patch_merge(HOSTED_ZONES, {"spec": {"recordSets": []}}, namespace=TEAM, name="zone")
    await wait_until(lambda: _is_rejected(env))
    await env.start_manager()
    await wait_until(lambda: _spec_matches(env, before))


@pytest.mark.slow
async def test_oversized_status_reports_reconcile_error(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class()
    # With its status, this ZoneUnit exceeds the object size limit.
    await env.unit("zone", [item(f"n{number}") for number in range(3000)])
    await env.wait_until(lambda: _reason(env) == "ReconcileError")
    assert len(env.servers["ns-a"].records(ZONE)) == 3000


def _reason(env: Harness) -> str | None:
    unit = env.cached_unit("zone")
    return unit.status.conditions[0].reason if unit is not None and unit.status.conditions else None


async def _spec_matches(env: Harness, before: Mapping[str, Any]) -> bool:
    found = await env.hosted("zone")
    return found is not None and found["spec"] == before["spec"]


async def _is_rejected(env: Harness) -> bool:
    found = await env.hosted("zone")
    return found is not None and found["status"]["servers"][0]["state"] == "Rejected"
