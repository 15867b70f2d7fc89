"""A tenant cannot take names that it was not granted."""

import asyncio
from dataclasses import replace

import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_UNITS, ZONES
from lib.kube.errors import Invalid
from tests.product.claim import ZONE, Claim, claim, zone_class
from tests.product.harness import Harness
from tests.product.tenancy.conftest import label, tenant_record_set, zone_with_grant
from tests.support.objects import new_namespace, zone

WWW = claim("www", "A", "192.0.2.1")
GRANTS = (("app|api-[0-9]+", "A"), (".+[.]app", "A"), ("app", "TXT"))
GRANTED = [claim(owner, "A", "192.0.2.7") for owner in ("app", "api-1", "a.app", "a.b.app")] + [
    claim("app", "TXT", "t")
]
NOT_GRANTED = [
    claim(owner, "A", "192.0.2.66")
    for owner in ("@", "*", "www", "xapp", "app.x", "app-x", "api-x", "api-1x", "xapi-1", "api-1.x", "*.x", "a.xapp")
] + [claim("a.app", "TXT", "t"), claim("api-1", "MX", "10 mail.example"), claim("b.app", "AAAA", "2001:db8::1")]


async def test_tenant_can_publish_only_granted_names_and_types(harness: Harness, tenant: Harness) -> None:
    await harness.apply(zone_class())
    await harness.apply(zone_with_grant(harness.domain, {"matchLabels": {"tenant": "a"}}, GRANTS))
    await label(tenant, tenant="a")
    for each in (*NOT_GRANTED, *GRANTED):
        await tenant.apply(tenant_record_set(harness, each))

    await tenant.until_all_programmed(RECORD_SETS, [each.name for each in GRANTED])
    for each in NOT_GRANTED:
        await tenant.until_condition(RECORD_SETS, each.name, "Accepted", "False", "NotAllowedByZone")

    harness.assert_answered(GRANTED)
    for each in NOT_GRANTED:
        if each.owner != "@":
            reply = harness.query(each.owner, each.type)
            assert not reply.answer, each


async def test_new_namespace_cannot_bypass_negative_label_selector(harness: Harness, tenant: Harness) -> None:
    """A RecordSet may be cached before its Namespace, which must not then be treated as unlabelled."""
    await harness.apply(zone_class())
    selector = {"matchExpressions": [{"key": "untrusted", "operator": "DoesNotExist"}]}
    await harness.apply(zone_with_grant(harness.domain, selector, [(".*", "A")]))
    await harness.until_programmed(ZONES, ZONE)
    names = [f"{tenant.namespace}-{number}" for number in range(8)]

    async def arrive(name: str) -> Harness:
        here = replace(tenant, namespace=name)
        await harness.client.create(NAMESPACES, new_namespace(name, labels={"untrusted": "yes"}))
        await here.apply(tenant_record_set(harness, claim(name, "A", "192.0.2.66")))
        return here

    for here in await asyncio.gather(*(arrive(name) for name in names)):
        name = claim(here.namespace, "A", "192.0.2.66").name
        await here.until_condition(RECORD_SETS, name, "Accepted", "False", "NotAllowedByZone")
        assert harness.rcode(here.namespace, "A") == "NXDOMAIN"
    unit = await harness.find(ZONE_UNITS, ZONE)
    assert unit is not None
    assert unit["spec"].get("recordSets", []) == []


async def test_forged_creation_timestamp_does_not_win_conflict(harness: Harness, tenant: Harness) -> None:
    await harness.set_up(WWW)
    await harness.apply(zone_with_grant(harness.domain, {"matchLabels": {"tenant": "a"}}, [("www", "A")]))
    await label(tenant, tenant="a")
    forged = tenant_record_set(harness, claim("www", "A", "192.0.2.66"))
    forged["metadata"] |= {"namespace": tenant.namespace, "creationTimestamp": "2000-01-01T00:00:00Z"}

    created = await tenant.client.create(RECORD_SETS, forged)

    assert created["metadata"]["creationTimestamp"] > "2020"
    await tenant.until_condition(RECORD_SETS, WWW.name, "Accepted", "False", "RecordSetConflict")
    harness.assert_answered([WWW])


@pytest.mark.parametrize("name", ["zone", "zone.part-1", "other"])
async def test_zone_unit_cannot_reference_zone_in_another_namespace(
    harness: Harness, tenant: Harness, name: str
) -> None:
    await harness.set_up(WWW)
    unit = await harness.find(ZONE_UNITS, ZONE)
    assert unit is not None
    part = int(name[-1]) if name[-1].isdigit() else 0
    forged = {
        "apiVersion": unit["apiVersion"],
        "kind": unit["kind"],
        "metadata": {"namespace": tenant.namespace, "name": name},
        "spec": {**unit["spec"], "part": part},
    }

    with pytest.raises(Invalid) as caught:
        await tenant.client.create(ZONE_UNITS, forged)

    assert "metadata.namespace" in {cause.field for cause in caught.value.causes}
    harness.assert_answered([WWW])


async def test_second_zone_cannot_take_over_domain(harness: Harness, tenant: Harness) -> None:
    opened = zone_class()
    opened["spec"]["allowedZones"] = {"namespaces": {"from": "All"}}
    await harness.apply(opened)
    await harness.apply(zone(harness.domain))
    await harness.publish(WWW)
    theirs = zone(harness.domain)
    theirs["spec"]["zoneClassRef"]["namespace"] = harness.namespace

    await tenant.apply(theirs)
    await tenant.apply(claim("www", "A", "192.0.2.66").manifest())

    await tenant.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    harness.assert_answered([WWW])


async def test_zone_ref_defaults_to_the_record_set_namespace(harness: Harness, tenant: Harness) -> None:
    await harness.set_up(WWW)
    await harness.apply(zone_with_grant(harness.domain, {"matchLabels": {"tenant": "a"}}, [(".*", "A")]))
    await label(tenant, tenant="a")
    evil: Claim = claim("evil", "A", "192.0.2.66")

    await tenant.apply(evil.manifest())

    await tenant.until_condition(RECORD_SETS, evil.name, "Accepted", "Unknown", "ZoneNotResolved")
    assert harness.rcode("evil", "A") == "NXDOMAIN"
