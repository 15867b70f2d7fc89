"""How catalog and secondary zones are selected, published and converted."""

from dataclasses import replace
from typing import Any
from unittest.mock import Mock

import pytest

from controllers.api.group import ZONE_UNITS
from controllers.api.zone_unit import ZoneUnit, parse_zone_unit
from controllers.providers.hosted.catalog import Catalogs, member_id
from controllers.providers.hosted.secondary.zones import FIRST_TRANSFER, SecondaryZones
from controllers.providers.hosted.zoneunit.generated import GeneratedZone, Generation
from controllers.providers.hosted.zoneunit.view import PublishAction, PublishDecision
from controllers.providers.shared.context import CATALOG_INDEX, SharedInformers
from lib.kube.informer import Informer
from lib.zonemodel.hosted_zone import SecondaryState
from tests.controllers.apps.caches import store
from tests.controllers.providers.hosted.builders import manifest, single_item, unit, zone_class
from tests.controllers.providers.hosted.harness import TEAM, item
from tests.controllers.providers.hosted.publishing import START, Publishing
from tests.controllers.providers.hosted.reconciling import decide, view

SECONDARY = {"primaries": ["192.0.2.1"]}
WWW = item("www")


def unit_with(*items: dict[str, Any], name: str = "zone", part: int = 0, **zone: Any) -> ZoneUnit:
    """Build a ZoneUnit part with additional fields in `spec.zone`."""
    return unit(*items, name=name, part=part, spec={"zone": unit(name=name).spec.zone.dump() | zone})


def test_catalog_lists_the_published_zones_of_its_class_except_catalogs() -> None:
    units = Informer(Mock(), ZONE_UNITS, parse_zone_unit)
    SharedInformers(Mock(), Mock(), units).register_indexes()
    catalog = unit_with(name="catalog", domainName="catalog.test", catalog=True)
    published = unit_with(name="published", domainName="published.test")
    waiting = unit_with(name="waiting", domainName="waiting.test")
    for each in (catalog, published, waiting):
        store(units, each.meta.name, {"spec": each.spec.dump()}, namespace=TEAM)
    hosted_zones: Any = {catalog.key: manifest(), published.key: manifest()}

    zone = Catalogs(units, hosted_zones).generate(catalog, Publishing().header).zone

    assert zone is not None
    assert {key.name for key in zone.entries} == {"version", f"{member_id('published.test')}.zones"}
    assert units.keys_by_index(CATALOG_INDEX, catalog.spec.zone.zone_class_ref.key.namespace) == [catalog.key]


def test_secondary_zone_needs_no_glue_for_the_name_servers_of_its_class() -> None:
    without_glue = zone_class(parameters={"nameServers": [{"name": "ns.example.test"}]})
    assert decide(view(zone_class=without_glue)).action is PublishAction.FREEZE
    assert decide(view(zone_class=without_glue, parts=(unit_with(secondary=SECONDARY),))).action is PublishAction.SERVE


async def publish_copy(zone: Publishing, serial: int = 7) -> None:
    entry = single_item(WWW).entry
    assert entry is not None
    copy = GeneratedZone(zone.header, {entry.key: entry}, serial, SecondaryState(primaries=("192.0.2.1",)))
    current, decision = zone.view(), PublishDecision(PublishAction.SERVE, header=zone.header)
    await zone.publisher.publish_generated(current, current.parts[0], decision, zone.cache, copy)


@pytest.fixture
async def copied() -> Publishing:
    """A secondary zone whose published copy has the record www."""
    zone = Publishing()
    await publish_copy(zone)
    return zone


async def test_copy_is_written_only_when_it_changes(copied: Publishing) -> None:
    await publish_copy(copied)
    assert (copied.manifest["metadata"]["generation"], copied.serial) == (1, 7)
    await publish_copy(copied, serial=8)
    assert (copied.manifest["metadata"]["generation"], copied.serial) == (2, 8)


async def test_edited_copy_is_repaired_under_the_serial_of_the_primary(copied: Publishing) -> None:
    copied.manifest["spec"]["recordSets"] = []
    copied.store.touch("zone")
    await publish_copy(copied)
    assert (copied.names(), copied.serial) == ({"www"}, 7)


async def generate(zone: Publishing, main: ZoneUnit, action: PublishAction = PublishAction.SERVE) -> Generation | None:
    client: Any = zone.store
    secondaries = SecondaryZones(client, Mock(), lambda: START)
    decision = PublishDecision(action, header=zone.header)
    return await secondaries.generate(replace(zone.view(), parts=(main,)), main, decision)


async def test_only_a_secondary_zone_waits_for_a_transfer() -> None:
    assert await generate(Publishing(), unit()) is None
    waiting = await generate(Publishing(), unit_with(secondary=SECONDARY))
    assert waiting is not None
    assert (waiting.zone, waiting.problem) == (None, FIRST_TRANSFER)


@pytest.mark.parametrize(
    ("main", "action", "obstacle"),
    [
        (unit(WWW), PublishAction.SERVE, None),
        (unit(), PublishAction.SERVE, "www A"),
        (unit_with(secondary=SECONDARY | {"forceConversion": True}), PublishAction.SERVE, None),
        (unit(WWW), PublishAction.FREEZE, "The ZoneClass cannot be used."),
    ],
    ids=["complete", "incomplete", "forced", "frozen"],
)
async def test_former_secondary_zone_serves_its_copy_until_record_sets_can_take_over(
    copied: Publishing, main: ZoneUnit, action: PublishAction, obstacle: str | None
) -> None:
    result = await generate(copied, main, action)
    if obstacle is None:
        assert result is None
        return
    assert result is not None
    assert result.zone is not None
    assert result.problem is not None
    assert result.zone.serial == 7
    assert obstacle in result.problem.message
