"""In a conflict, the current owner keeps the name or domain until it is deleted."""

from dataclasses import replace

import pytest

from controllers.api.group import HOSTED_ZONES, RECORD_SETS, ZONES
from lib.kube.client import Client
from tests.product.claim import ZONE, Claim, claim, zone_class
from tests.product.conftest import new_harness
from tests.product.harness import Harness
from tests.product.product import Up
from tests.support.objects import zone

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

OWNER = claim("www", "A", "192.0.2.1")
CONTENDERS = [claim("www", "A", "192.0.2.2"), claim("www", "CNAME", "elsewhere.example.net")]


@pytest.mark.parametrize("contender", CONTENDERS, ids=lambda each: each.type)
async def test_conflicting_record_set_takes_over_after_owner_is_deleted(harness: Harness, contender: Claim) -> None:
    await harness.set_up(OWNER)
    await harness.apply(contender.manifest(name="contender"))
    found = await harness.until_condition(RECORD_SETS, "contender", "Accepted", "False", "RecordSetConflict")
    assert f"{harness.namespace}/{OWNER.name}" in found["message"]
    harness.assert_answered([OWNER])

    edited = replace(OWNER, values=("192.0.2.9",))
    await harness.publish(edited)
    harness.assert_answered([edited])

    await harness.delete(RECORD_SETS, OWNER.name)
    await harness.until_programmed(RECORD_SETS, "contender")
    harness.assert_answered([contender])
    assert await harness.find(RECORD_SETS, OWNER.name) is None


async def test_cname_conflicts_with_other_types(harness: Harness) -> None:
    alias, beside = claim("www", "CNAME", "elsewhere.example.net"), claim("www", "TXT", "text")
    await harness.set_up(alias)
    await harness.apply(beside.manifest())
    found = await harness.until_condition(RECORD_SETS, beside.name, "Accepted", "False", "RecordSetConflict")
    assert f"{harness.namespace}/{alias.name}" in found["message"]
    assert harness.answer("www", "TXT") == alias.records(harness.domain)


async def test_deleting_conflicting_record_set_does_not_affect_owner(harness: Harness) -> None:
    await harness.set_up(OWNER)
    await harness.apply(CONTENDERS[0].manifest(name="contender"))
    await harness.until_condition(RECORD_SETS, "contender", "Accepted", "False", "RecordSetConflict")
    await harness.delete(RECORD_SETS, "contender")
    await harness.until_deleted(RECORD_SETS, "contender")
    harness.assert_answered([OWNER])


async def test_oldest_record_set_wins_when_zone_is_created_last(harness: Harness) -> None:
    """The object name breaks ties between RecordSets created in the same second."""
    names = [f"contender-{number}" for number in range(4)]
    for number, name in enumerate(names):
        await harness.apply(claim("www", "A", f"192.0.2.{number}").manifest(name=name))
    await harness.apply(zone_class())
    await harness.apply(zone(harness.domain))
    await harness.until_programmed(RECORD_SETS, names[0])
    harness.assert_answered([claim("www", "A", "192.0.2.0")])
    for name in names[1:]:
        found = await harness.until_condition(RECORD_SETS, name, "Accepted", "False", "RecordSetConflict")
        assert f"{harness.namespace}/{names[0]}" in found["message"]


async def test_recreated_zone_acquires_a_released_domain(product: Up, client: Client, harness: Harness) -> None:
    loser = replace(await new_harness(product, client), domain=harness.domain)
    theirs = claim("www", "A", "192.0.2.2")
    await harness.set_up(OWNER)
    for manifest in (zone_class(), zone(loser.domain), theirs.manifest()):
        await loser.apply(manifest)
    found = await loser.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    assert f"{harness.namespace}/{ZONE}" in found["message"]
    await loser.until_condition(RECORD_SETS, theirs.name, "Accepted", "False", "ZoneNotAccepted")
    assert await loser.names(HOSTED_ZONES) == []
    harness.assert_answered([OWNER])
    serial = harness.serial()

    await harness.delete(ZONES, ZONE)
    await harness.delete(RECORD_SETS, OWNER.name)
    await harness.until_deleted(ZONES, ZONE)
    await loser.delete(ZONES, ZONE)
    await loser.until_deleted(ZONES, ZONE)
    await loser.apply(zone(loser.domain))
    await loser.until_programmed(ZONES, ZONE)
    await loser.until_programmed(RECORD_SETS, theirs.name)
    loser.assert_answered([theirs])
    assert loser.serial() >= serial


async def test_two_zones_of_one_namespace_do_not_share_a_domain(harness: Harness) -> None:
    await harness.set_up(OWNER)
    await harness.apply(zone(harness.domain, name="second"))
    found = await harness.until_condition(ZONES, "second", "Programmed", "False", "ProviderConflict")
    assert f"{harness.namespace}/{ZONE}" in found["message"]
    await harness.delete(ZONES, "second")
    await harness.until_deleted(ZONES, "second")
    harness.assert_answered([OWNER])
