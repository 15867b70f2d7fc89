"""In a conflict, the current owner keeps the name or domain until it is deleted."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controllers.api.group import HOSTED_ZONES, RECORD_SETS, ZONES
from kube.client import Client
from tests.product.claim import ZONE, Claim, claim, zone, zone_class
from tests.product.conftest import new_harness
from tests.product.harness import Harness
from tests.product.product import Product

OWNER = claim("www", "A", "192.0.2.1")
RIVALS = [claim("www", "A", "192.0.2.2"), claim("www", "CNAME", "elsewhere.example.net")]


@pytest.mark.parametrize("rival", RIVALS, ids=lambda each: each.type)
async def test_conflicting_record_set_takes_over_after_owner_is_deleted(stage: Harness, rival: Claim) -> None:
    await stage.set_up(OWNER)
    await stage.apply(rival.manifest(name="rival"))
    found = await stage.until_condition(RECORD_SETS, "rival", "Accepted", "False", "RecordSetConflict")
    assert f"{stage.namespace}/{OWNER.name}" in found["message"]
    stage.assert_answered([OWNER])

    edited = replace(OWNER, values=("192.0.2.9",))
    await stage.publish(edited)
    stage.assert_answered([edited])

    await stage.delete(RECORD_SETS, OWNER.name)
    await stage.until_programmed(RECORD_SETS, "rival")
    stage.assert_answered([rival])
    assert await stage.find(RECORD_SETS, OWNER.name) is None


async def test_cname_conflicts_with_other_types(stage: Harness) -> None:
    alias, beside = claim("www", "CNAME", "elsewhere.example.net"), claim("www", "TXT", "text")
    await stage.set_up(alias)
    await stage.apply(beside.manifest())
    found = await stage.until_condition(RECORD_SETS, beside.name, "Accepted", "False", "RecordSetConflict")
    assert f"{stage.namespace}/{alias.name}" in found["message"]
    assert stage.answer("www", "TXT") == alias.records(stage.domain)


async def test_deleting_conflicting_record_set_does_not_affect_owner(stage: Harness) -> None:
    await stage.set_up(OWNER)
    await stage.apply(RIVALS[0].manifest(name="rival"))
    await stage.until_condition(RECORD_SETS, "rival", "Accepted", "False", "RecordSetConflict")
    await stage.delete(RECORD_SETS, "rival")
    await stage.until_deleted(RECORD_SETS, "rival")
    stage.assert_answered([OWNER])


async def test_oldest_record_set_wins_when_zone_is_created_last(stage: Harness) -> None:
    """The object name breaks ties between RecordSets created in the same second."""
    names = [f"rival-{number}" for number in range(4)]
    for number, name in enumerate(names):
        await stage.apply(claim("www", "A", f"192.0.2.{number}").manifest(name=name))
    await stage.apply(zone_class())
    await stage.apply(zone(stage.domain))
    await stage.until_programmed(RECORD_SETS, names[0])
    stage.assert_answered([claim("www", "A", "192.0.2.0")])
    for name in names[1:]:
        found = await stage.until_condition(RECORD_SETS, name, "Accepted", "False", "RecordSetConflict")
        assert f"{stage.namespace}/{names[0]}" in found["message"]


async def test_recreated_zone_acquires_a_released_domain(product: Product, client: Client, stage: Harness) -> None:
    loser = replace(await new_harness(product, client), domain=stage.domain)
    theirs = claim("www", "A", "192.0.2.2")
    await stage.set_up(OWNER)
    for manifest in (zone_class(), zone(loser.domain), theirs.manifest()):
        await loser.apply(manifest)
    found = await loser.until_condition(ZONES, ZONE, "Accepted", "False", "DeniedByPolicy")
    assert f"{stage.namespace}/{ZONE}" in found["message"]
    await loser.until_condition(RECORD_SETS, theirs.name, "Accepted", "False", "ZoneNotAccepted")
    assert await loser.names(HOSTED_ZONES) == []
    stage.assert_answered([OWNER])
    serial = stage.serial()

    await stage.delete(ZONES, ZONE)
    await stage.delete(RECORD_SETS, OWNER.name)
    await stage.until_deleted(ZONES, ZONE)
    await loser.delete(ZONES, ZONE)
    await loser.until_deleted(ZONES, ZONE)
    await loser.apply(zone(loser.domain))
    await loser.until_programmed(ZONES, ZONE)
    await loser.until_programmed(RECORD_SETS, theirs.name)
    loser.assert_answered([theirs])
    assert loser.serial() >= serial


async def test_two_zones_of_one_namespace_do_not_share_a_domain(stage: Harness) -> None:
    await stage.set_up(OWNER)
    await stage.apply(zone(stage.domain, name="second"))
    found = await stage.until_condition(ZONES, "second", "Programmed", "False", "ProviderConflict")
    assert f"{stage.namespace}/{ZONE}" in found["message"]
    await stage.delete(ZONES, "second")
    await stage.until_deleted(ZONES, "second")
    stage.assert_answered([OWNER])
