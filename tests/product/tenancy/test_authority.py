"""The authority rule end to end: a tenant cannot change the answers for another namespace's names."""

from dataclasses import replace

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from tests.product.claim import ZONE, claim, zone_class
from tests.product.harness import Harness, Object
from tests.product.tenancy.conftest import tenant_record_set, zone_with_grant
from tests.support.objects import zone

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


def only(harness: Harness) -> Object:
    return {"matchLabels": {"kubernetes.io/metadata.name": harness.namespace}}


async def test_child_zone_cannot_take_over_a_name(harness: Harness, tenant: Harness) -> None:
    ours, theirs = claim("api", "A", "192.0.2.20"), claim("@", "A", "203.0.113.66")
    await harness.set_up(ours)
    for manifest in (zone_class(), zone(f"api.{harness.domain}"), theirs.manifest()):
        await tenant.apply(manifest)
    await tenant.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    assert await tenant.names(ZONE_UNITS) == []
    harness.assert_answered([ours])

    await harness.apply(zone_with_grant(harness.domain, only(tenant), [("api", "NS")]))
    await tenant.until_exists(ZONES, ZONE, lambda obj: ours.name in str(obj["status"]))
    await harness.delete(RECORD_SETS, ours.name)
    await tenant.until_programmed(RECORD_SETS, theirs.name)
    harness.assert_answered([claim("api", "A", "203.0.113.66")])


@pytest.mark.parametrize("prefix", ["api.", ""], ids=["child", "same-domain"])
async def test_denied_zone_does_not_inherit_a_deleted_zone(harness: Harness, tenant: Harness, prefix: str) -> None:
    await harness.set_up()
    for manifest in (zone_class(), zone(prefix + harness.domain)):
        await tenant.apply(manifest)
    await tenant.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    await harness.delete(ZONES, ZONE)
    await harness.until_deleted(ZONES, ZONE)
    await tenant.until_exists(ZONES, ZONE, lambda obj: "re-create" in str(obj["status"]))

    ours = claim("api", "A", "192.0.2.20")
    await harness.set_up(ours)
    harness.assert_answered([ours])
    assert await tenant.names(ZONE_UNITS) == []


async def test_losing_consent_deletes_nothing(harness: Harness, tenant: Harness) -> None:
    child, www = replace(tenant, domain=f"lab.{harness.domain}"), claim("www", "A", "192.0.2.3")
    delegation = claim("lab", "NS", *(each["name"] for each in zone_class()["spec"]["parameters"]["nameServers"]))
    await harness.set_up(delegation)
    await child.set_up(www)
    await harness.delete(RECORD_SETS, delegation.name)
    await child.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    edited = claim("www", "A", "192.0.2.4")
    await child.apply(edited.manifest())
    await child.until_condition(RECORD_SETS, www.name, "Accepted", "False", "ZoneNotAccepted")
    child.assert_answered([www])

    await harness.apply(zone_with_grant(harness.domain, only(tenant), [("lab", "NS")]))
    await child.until_programmed(RECORD_SETS, www.name)
    child.assert_answered([edited])


async def test_child_zone_cannot_attract_endpoint_records(harness: Harness, tenant: Harness) -> None:
    await harness.set_up()
    # Without its ZoneClass the Zone is Accepted=Unknown, so its status does not reveal the denial.
    await tenant.apply(zone_with_grant(f"api.{harness.domain}", only(harness), [(".*", "A")]))
    await tenant.until_condition(ZONES, ZONE, "Accepted", "Unknown", "ZoneClassNotResolved")
    endpoint = {
        "apiVersion": ENDPOINT_RECORD_SETS.api_version,
        "kind": ENDPOINT_RECORD_SETS.kind,
        "metadata": {"namespace": harness.namespace, "name": "api"},
        "spec": {"hostnames": [f"api.{harness.domain}"], "targets": [{"type": "IPAddress", "value": "192.0.2.20"}]},
    }
    await harness.client.create(ENDPOINT_RECORD_SETS, endpoint)
    await harness.until_condition(ENDPOINT_RECORD_SETS, "api", "Resolved", "True", "Resolved")
    (name,) = await harness.names(RECORD_SETS)
    assert (await harness.until_programmed(RECORD_SETS, name))["spec"]["name"] == "api"

    await tenant.apply(zone_class())
    await tenant.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    assert await harness.names(RECORD_SETS) == [name]
    assert harness.query("api", "A").answer[0][0].address == "192.0.2.20"


async def test_granted_delegation_cannot_hide_a_record(harness: Harness, tenant: Harness) -> None:
    ours, delegation = claim("db.team", "A", "192.0.2.5"), claim("team", "NS", "ns.example.net")
    await harness.set_up(ours)
    await harness.apply(zone_with_grant(harness.domain, only(tenant), [("team", "NS")]))
    await tenant.apply(tenant_record_set(harness, delegation))
    await tenant.until_condition(RECORD_SETS, delegation.name, "Accepted", "False", "RecordSetConflict")
    harness.assert_answered([ours])
    await harness.delete(RECORD_SETS, ours.name)
    await tenant.until_programmed(RECORD_SETS, delegation.name)
