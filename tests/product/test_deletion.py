"""Deletion removes records from DNS before their objects disappear, and leaves nothing behind."""

import pytest

from controllers.api.group import HOSTED_ZONES, NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from lib.kube.errors import Forbidden
from tests.effort import effort
from tests.product.claim import ZONE, ZONE_CLASS, Claim, claim, zone_class
from tests.product.harness import Harness
from tests.support.objects import zone

WWW = claim("www", "A", "192.0.2.1")
TEXT = claim("www", "TXT", "text")
HUGE = [
    claim(f"text-{number}", "TXT", *(f"{letter * 3998}{number:02}" for letter in "abcdefghij")) for number in range(45)
]
LARGE = [claim(f"host-{number}", "TXT", "x" * 4000) for number in range(40)]


async def test_record_set_is_removed_from_dns_before_deletion_completes(harness: Harness) -> None:
    await harness.set_up(WWW, TEXT)
    serial = harness.serial()
    await harness.delete(RECORD_SETS, WWW.name)
    await harness.until_deleted(RECORD_SETS, WWW.name)
    assert harness.answer("www", "A") == set()
    assert harness.serial() > serial
    await harness.delete(RECORD_SETS, TEXT.name)
    await harness.until_deleted(RECORD_SETS, TEXT.name)
    assert harness.rcode("www", "A") == "NXDOMAIN"
    (unit,) = (await harness.client.list(ZONE_UNITS, namespace=harness.namespace)).items
    assert unit["spec"].get("recordSets", []) == []


async def test_record_set_without_zone_is_deleted_immediately(harness: Harness) -> None:
    await harness.apply(WWW.manifest())
    await harness.until_condition(RECORD_SETS, WWW.name, "Accepted", "Unknown", "ZoneNotResolved")
    await harness.delete(RECORD_SETS, WWW.name)
    await harness.until_deleted(RECORD_SETS, WWW.name)


@pytest.mark.slow
@pytest.mark.cluster
async def test_deleted_record_set_can_be_recreated(harness: Harness) -> None:
    await harness.set_up(WWW)
    for number in range(2, 6):
        await harness.delete(RECORD_SETS, WWW.name)
        await harness.until_deleted(RECORD_SETS, WWW.name)
        assert harness.rcode("www", "A") == "NXDOMAIN"
        again = claim("www", "A", f"192.0.2.{number}")
        await harness.publish(again)
        harness.assert_answered([again])


async def test_empty_zone_is_deleted(harness: Harness) -> None:
    await harness.set_up()
    await harness.delete(ZONES, ZONE)
    await harness.until_deleted(ZONES, ZONE)
    assert harness.rcode("@", "SOA") == "REFUSED"
    assert await harness.remaining_objects() == {"ZoneClass": [ZONE_CLASS]}


@pytest.mark.slow
@pytest.mark.cluster
async def test_zone_deletion_waits_for_record_sets_and_lists_them(harness: Harness) -> None:
    await harness.set_up(WWW, TEXT)
    await harness.delete(ZONES, ZONE)
    found = await harness.until_condition(ZONES, ZONE, "Programmed", "False", "ProviderChangePending")
    for each in (WWW, TEXT):
        assert f"{harness.namespace}/{each.name}" in found["message"]
    harness.assert_answered([WWW, TEXT])

    late = claim("late", "A", "192.0.2.9")
    await harness.apply(late.manifest())
    await harness.until_condition(RECORD_SETS, late.name, "Accepted", "False", "ZoneNotAccepted")

    await harness.delete(RECORD_SETS, WWW.name)
    await harness.until_deleted(RECORD_SETS, WWW.name)
    assert harness.answer("www", "A") == set()
    found = await harness.until_condition(ZONES, ZONE, "Programmed", "False", "ProviderChangePending")
    await harness.until_exists(ZONES, ZONE, lambda obj: WWW.name not in str(obj["status"]["conditions"]))

    await harness.delete(RECORD_SETS, TEXT.name)
    await harness.until_deleted(ZONES, ZONE)
    assert harness.rcode("www", "TXT") == "REFUSED"
    await harness.until_condition(RECORD_SETS, late.name, "Accepted", "Unknown", "ZoneNotResolved")
    assert await harness.remaining_objects() == {"ZoneClass": [ZONE_CLASS], "RecordSet": [late.name]}
    await harness.delete(RECORD_SETS, late.name)
    await harness.until_deleted(RECORD_SETS, late.name)


@pytest.mark.slow
@pytest.mark.cluster
async def test_zone_record_sets_and_class_can_be_deleted_together(harness: Harness) -> None:
    await harness.set_up(WWW, TEXT)
    await harness.delete(ZONES, ZONE)
    for each in (WWW, TEXT):
        await harness.delete(RECORD_SETS, each.name)
    await harness.delete(ZONE_CLASSES, ZONE_CLASS)
    await harness.until_nothing_remains()
    assert harness.rcode("www", "A") == "REFUSED"


@pytest.mark.slow
@pytest.mark.cluster
async def test_zone_is_served_and_deletable_after_class_is_deleted(harness: Harness) -> None:
    await harness.set_up(WWW)
    await harness.delete(ZONE_CLASSES, ZONE_CLASS)
    await harness.until_deleted(ZONE_CLASSES, ZONE_CLASS)
    await harness.until_condition(ZONES, ZONE, "Accepted", "Unknown", "ZoneClassNotResolved")
    harness.assert_answered([WWW])
    await harness.delete(RECORD_SETS, WWW.name)
    await harness.until_deleted(RECORD_SETS, WWW.name)
    assert harness.rcode("www", "A") == "NXDOMAIN"
    await harness.delete(ZONES, ZONE)
    await harness.until_nothing_remains()
    assert harness.rcode("@", "SOA") == "REFUSED"


@pytest.mark.slow
@pytest.mark.cluster
async def test_updates_resume_when_class_is_recreated(harness: Harness) -> None:
    await harness.set_up(WWW)
    await harness.delete(ZONE_CLASSES, ZONE_CLASS)
    await harness.until_condition(ZONES, ZONE, "Accepted", "Unknown", "ZoneClassNotResolved")
    edited = claim("www", "A", "192.0.2.2")
    await harness.apply(edited.manifest())
    await harness.apply(zone_class())
    await harness.until_programmed(RECORD_SETS, edited.name)
    harness.assert_answered([edited])


@pytest.mark.slow
@pytest.mark.cluster
async def test_namespace_deletion_removes_zone_and_records(harness: Harness) -> None:
    several = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(1, 31)]
    await harness.set_up(*several)
    await harness.delete(NAMESPACES, harness.namespace)
    await harness.until_deleted(NAMESPACES, harness.namespace)
    assert await harness.remaining_objects() == {}
    assert harness.rcode("@", "SOA") == "REFUSED"
    assert harness.rcode("host-1", "A") == "REFUSED"


@pytest.mark.slow
@pytest.mark.cluster
async def test_deleting_paged_zone_removes_all_pages(harness: Harness) -> None:
    await harness.set_up(*LARGE)
    pages = [name for name in await harness.names(HOSTED_ZONES) if name != ZONE]
    assert pages, "the zone must span several pages"
    harness.assert_answered(LARGE)
    for each in LARGE[1:]:
        await harness.delete(RECORD_SETS, each.name)
    for each in LARGE[1:]:
        await harness.until_deleted(RECORD_SETS, each.name)
    assert harness.rcode(LARGE[1].owner, "TXT") == "NXDOMAIN"
    harness.assert_answered(LARGE[:1])
    await harness.delete(NAMESPACES, harness.namespace)
    await harness.until_deleted(NAMESPACES, harness.namespace)
    assert await harness.remaining_objects() == {}
    assert harness.rcode("@", "SOA") == "REFUSED"


@pytest.mark.slow
@pytest.mark.cluster
async def test_multipart_zone_shrinks_and_grows(harness: Harness) -> None:
    await harness.set_up()
    for _ in range(effort(1, full=2)):
        await publish_huge(harness)
        assert len(await harness.names(ZONE_UNITS)) > 2, "the zone must span several ZoneUnit parts"
        await delete_all(harness, HUGE[1:])
        harness.assert_answered(HUGE[:1])
        await harness.until_only(ZONE_UNITS, ZONE)
        await delete_all(harness, HUGE[:1])
        assert harness.rcode(HUGE[0].owner, "TXT") == "NXDOMAIN"
    await publish_huge(harness)
    await harness.delete(NAMESPACES, harness.namespace)
    await harness.until_deleted(NAMESPACES, harness.namespace)
    assert await harness.remaining_objects() == {}


@pytest.mark.slow
@pytest.mark.cluster
async def test_deleting_multipart_zone_removes_all_parts(harness: Harness) -> None:
    await harness.set_up()
    await publish_huge(harness)
    await harness.delete(ZONES, ZONE)
    await delete_all(harness, HUGE)
    await harness.until_deleted(ZONES, ZONE)
    assert await harness.remaining_objects() == {"ZoneClass": [ZONE_CLASS]}


async def publish_huge(harness: Harness) -> None:
    for each in HUGE:
        await harness.apply(each.manifest())
    await harness.until_all_programmed(RECORD_SETS, {each.name for each in HUGE})


async def delete_all(harness: Harness, claims: list[Claim]) -> None:
    for each in claims:
        await harness.delete(RECORD_SETS, each.name)
    for each in claims:
        await harness.until_deleted(RECORD_SETS, each.name)


@pytest.mark.slow
@pytest.mark.cluster
async def test_domain_can_be_reused_after_zone_deletion(harness: Harness) -> None:
    await harness.set_up(WWW)
    serial = harness.serial()
    await harness.delete(RECORD_SETS, WWW.name)
    await harness.delete(ZONES, ZONE)
    await harness.until_deleted(ZONES, ZONE)
    await harness.apply(zone(harness.domain))
    await harness.until_programmed(ZONES, ZONE)
    assert harness.rcode("www", "A") == "NXDOMAIN"
    assert harness.serial() >= serial
    await harness.publish(WWW)
    harness.assert_answered([WWW])


async def test_zone_unit_cannot_be_deleted_while_zone_exists(harness: Harness) -> None:
    await harness.set_up(WWW)
    with pytest.raises(Forbidden, match="in use by Zone"):
        await harness.delete(ZONE_UNITS, ZONE)
    harness.assert_answered([WWW])
