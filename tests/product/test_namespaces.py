"""Grants and deletion when Zones, ZoneClasses and RecordSets are in different namespaces."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONES
from lib.kube.client import Client
from tests.product.claim import ZONE, ZONE_CLASS, Claim, claim, zone_class
from tests.product.conftest import new_harness
from tests.product.harness import Harness, Object, condition
from tests.product.product import Up
from tests.support.objects import zone

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

WWW, API = claim("www", "A", "192.0.2.1"), claim("api", "A", "192.0.2.2")


@pytest.fixture
async def team(product: Up, client: Client, harness: Harness) -> Harness:
    """Return a harness for a second namespace with the same domain."""
    return replace(await new_harness(product, client), domain=harness.domain)


def open_zone(domain: str, pattern: str, *types: str) -> Object:
    found = zone(domain)
    selector = {"matchLabels": {"team": "web"}}
    rule = {"namespaces": {"selector": selector}, "records": [{"name": {"pattern": pattern}, "types": list(types)}]}
    found["spec"]["allowedRecordSets"] = [rule]
    return found


def elsewhere(each: Claim, harness: Harness) -> Object:
    found = each.manifest()
    found["spec"]["zoneRef"]["namespace"] = harness.namespace
    return found


async def label(harness: Harness, **labels: Any) -> None:
    await harness.client.patch_merge(NAMESPACES, {"metadata": {"labels": labels}}, name=harness.namespace)


async def test_granted_records_are_served_and_others_report_why_not(harness: Harness, team: Harness) -> None:
    await harness.apply(zone_class())
    await harness.apply(open_zone(harness.domain, "www|.*[.]www", "A"))
    await harness.until_programmed(ZONES, ZONE)
    await team.apply(elsewhere(WWW, harness))
    found = await team.until_condition(RECORD_SETS, WWW.name, "Accepted", "False", "NotAllowedByZone")
    assert found["message"] == "RecordSet namespace is not allowed by the referenced Zone."
    assert harness.rcode("www", "A") == "NXDOMAIN"

    await label(team, team="web")
    await team.until_programmed(RECORD_SETS, WWW.name)
    harness.assert_answered([WWW])

    await team.apply(elsewhere(API, harness))
    found = await team.until_condition(RECORD_SETS, API.name, "Accepted", "False", "NotAllowedByZone")
    assert found["message"] == "RecordSet name is not allowed by the referenced Zone."
    text = claim("www", "TXT", "text")
    await team.apply(elsewhere(text, harness))
    found = await team.until_condition(RECORD_SETS, text.name, "Accepted", "False", "NotAllowedByZone")
    assert found["message"] == "RecordSet type is not allowed for this RecordSet name by the referenced Zone."


async def test_record_is_served_until_deleted_after_grant_is_revoked(harness: Harness, team: Harness) -> None:
    await harness.apply(zone_class())
    await harness.apply(open_zone(harness.domain, ".*", "A"))
    await label(team, team="web")
    await team.apply(elsewhere(WWW, harness))
    await team.until_programmed(RECORD_SETS, WWW.name)
    await label(team, team=None)
    await team.until_condition(RECORD_SETS, WWW.name, "Accepted", "False", "NotAllowedByZone")
    harness.assert_answered([WWW])
    await team.apply(elsewhere(replace(WWW, values=("192.0.2.9",)), harness))
    await team.until_condition(RECORD_SETS, WWW.name, "Accepted", "False", "NotAllowedByZone")
    harness.assert_answered([WWW])
    await team.delete(RECORD_SETS, WWW.name)
    await team.until_deleted(RECORD_SETS, WWW.name)
    assert harness.rcode("www", "A") == "NXDOMAIN"


async def test_tenant_namespace_deletion_keeps_zone(harness: Harness, team: Harness) -> None:
    await harness.apply(zone_class())
    await harness.apply(open_zone(harness.domain, ".*", "A"))
    await label(team, team="web")
    await team.apply(elsewhere(WWW, harness))
    await harness.publish(API)
    await team.until_programmed(RECORD_SETS, WWW.name)
    await team.delete(NAMESPACES, team.namespace)
    await team.until_deleted(NAMESPACES, team.namespace)
    assert harness.rcode("www", "A") == "NXDOMAIN"
    harness.assert_answered([API])


async def test_zone_deletion_waits_for_records_in_other_namespaces(harness: Harness, team: Harness) -> None:
    await harness.apply(zone_class())
    await harness.apply(open_zone(harness.domain, ".*", "A"))
    await label(team, team="web")
    await team.apply(elsewhere(WWW, harness))
    await team.until_programmed(RECORD_SETS, WWW.name)
    await harness.delete(ZONES, ZONE)
    found = await harness.until_condition(ZONES, ZONE, "Programmed", "False", "ProviderChangePending")
    assert f"{team.namespace}/{WWW.name}" in found["message"]
    harness.assert_answered([WWW])
    await team.delete(RECORD_SETS, WWW.name)
    await harness.until_deleted(ZONES, ZONE)
    assert await team.remaining_objects() == {}
    assert harness.rcode("www", "A") == "REFUSED"


async def test_zone_namespace_deletion_waits_for_tenant_records(harness: Harness, team: Harness) -> None:
    await harness.apply(zone_class())
    await harness.apply(open_zone(harness.domain, ".*", "A"))
    await label(team, team="web")
    await team.apply(elsewhere(WWW, harness))
    await team.until_programmed(RECORD_SETS, WWW.name)
    await harness.delete(NAMESPACES, harness.namespace)
    await harness.until_exists(ZONES, ZONE, lambda obj: team.namespace in str(condition(obj, "Programmed")))
    harness.assert_answered([WWW])
    await team.delete(RECORD_SETS, WWW.name)
    await team.until_deleted(RECORD_SETS, WWW.name)
    await harness.until_deleted(NAMESPACES, harness.namespace)
    assert harness.rcode("www", "A") == "REFUSED"


async def test_cross_namespace_class_requires_allowed_zones(harness: Harness, team: Harness) -> None:
    theirs = zone(harness.domain)
    theirs["spec"]["zoneClassRef"]["namespace"] = harness.namespace
    await harness.apply(zone_class())
    await team.apply(theirs)
    await team.until_condition(ZONES, ZONE, "Accepted", "False", "NotAllowedByZoneClass")
    opened = zone_class()
    opened["spec"]["allowedZones"] = {"namespaces": {"from": "All"}}
    await harness.apply(opened)
    await team.until_programmed(ZONES, ZONE)
    await team.publish(WWW)
    team.assert_answered([WWW])
    await harness.delete(NAMESPACES, harness.namespace)
    await harness.until_deleted(NAMESPACES, harness.namespace)
    assert await harness.find(ZONE_CLASSES, ZONE_CLASS) is None
    team.assert_answered([WWW])
    await team.delete(NAMESPACES, team.namespace)
    await team.until_deleted(NAMESPACES, team.namespace)
    assert team.rcode("www", "A") == "REFUSED"
