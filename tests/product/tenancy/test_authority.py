"""The authority rule end to end: a tenant cannot change the answers for another namespace's names."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controllers.api.endpoint import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from tests.product.claim import ZONE, claim, zone, zone_class
from tests.product.harness import Harness, Object
from tests.product.tenancy.conftest import tenant_record_set, zone_with_grant


def only(stage: Harness) -> Object:
    return {"matchLabels": {"kubernetes.io/metadata.name": stage.namespace}}


async def test_child_zone_cannot_take_over_a_name(stage: Harness, tenant: Harness) -> None:
    ours, theirs = claim("api", "A", "192.0.2.20"), claim("@", "A", "203.0.113.66")
    await stage.set_up(ours)
    for manifest in (zone_class(), zone(f"api.{stage.domain}"), theirs.manifest()):
        await tenant.apply(manifest)
    await tenant.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    assert await tenant.names(ZONE_UNITS) == []
    stage.assert_answered([ours])

    await stage.apply(zone_with_grant(stage.domain, only(tenant), [("api", "NS")]))
    await tenant.until_exists(ZONES, ZONE, lambda obj: ours.name in str(obj["status"]))
    await stage.delete(RECORD_SETS, ours.name)
    await tenant.until_programmed(RECORD_SETS, theirs.name)
    stage.assert_answered([claim("api", "A", "203.0.113.66")])


@pytest.mark.parametrize("prefix", ["api.", ""], ids=["child", "same-domain"])
async def test_denied_zone_does_not_inherit_a_deleted_zone(stage: Harness, tenant: Harness, prefix: str) -> None:
    await stage.set_up()
    for manifest in (zone_class(), zone(prefix + stage.domain)):
        await tenant.apply(manifest)
    await tenant.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    await stage.delete(ZONES, ZONE)
    await stage.until_deleted(ZONES, ZONE)
    await tenant.until_exists(ZONES, ZONE, lambda obj: "re-create" in str(obj["status"]))

    ours = claim("api", "A", "192.0.2.20")
    await stage.set_up(ours)
    stage.assert_answered([ours])
    assert await tenant.names(ZONE_UNITS) == []


async def test_losing_consent_deletes_nothing(stage: Harness, tenant: Harness) -> None:
    child, www = replace(tenant, domain=f"lab.{stage.domain}"), claim("www", "A", "192.0.2.3")
    delegation = claim("lab", "NS", *(each["name"] for each in zone_class()["spec"]["parameters"]["nameServers"]))
    await stage.set_up(delegation)
    await child.set_up(www)
    await stage.delete(RECORD_SETS, delegation.name)
    await child.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    edited = claim("www", "A", "192.0.2.4")
    await child.apply(edited.manifest())
    await child.until_condition(RECORD_SETS, www.name, "Accepted", "False", "ZoneNotAccepted")
    child.assert_answered([www])

    await stage.apply(zone_with_grant(stage.domain, only(tenant), [("lab", "NS")]))
    await child.until_programmed(RECORD_SETS, www.name)
    child.assert_answered([edited])


async def test_child_zone_cannot_attract_endpoint_records(stage: Harness, tenant: Harness) -> None:
    await stage.set_up()
    # Without its ZoneClass the Zone is Accepted=Unknown, so its status does not reveal the denial.
    await tenant.apply(zone_with_grant(f"api.{stage.domain}", only(stage), [(".*", "A")]))
    await tenant.until_condition(ZONES, ZONE, "Accepted", "Unknown", "ZoneClassNotResolved")
    endpoint = {
        "apiVersion": ENDPOINT_RECORD_SETS.api_version,
        "kind": ENDPOINT_RECORD_SETS.kind,
        "metadata": {"namespace": stage.namespace, "name": "api"},
        "spec": {"hostnames": [f"api.{stage.domain}"], "targets": [{"type": "IPAddress", "value": "192.0.2.20"}]},
    }
    await stage.client.create(ENDPOINT_RECORD_SETS, endpoint)
    await stage.until_condition(ENDPOINT_RECORD_SETS, "api", "Resolved", "True", "Resolved")
    (name,) = await stage.names(RECORD_SETS)
    assert (await stage.until_programmed(RECORD_SETS, name))["spec"]["name"] == "api"

    await tenant.apply(zone_class())
    await tenant.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    assert await stage.names(RECORD_SETS) == [name]
    assert stage.query("api", "A").answer[0][0].address == "192.0.2.20"


async def test_granted_delegation_cannot_hide_a_record(stage: Harness, tenant: Harness) -> None:
    ours, delegation = claim("db.team", "A", "192.0.2.5"), claim("team", "NS", "ns.example.net")
    await stage.set_up(ours)
    await stage.apply(zone_with_grant(stage.domain, only(tenant), [("team", "NS")]))
    await tenant.apply(tenant_record_set(stage, delegation))
    await tenant.until_condition(RECORD_SETS, delegation.name, "Accepted", "False", "RecordSetConflict")
    stage.assert_answered([ours])
    await stage.delete(RECORD_SETS, ours.name)
    await tenant.until_programmed(RECORD_SETS, delegation.name)
