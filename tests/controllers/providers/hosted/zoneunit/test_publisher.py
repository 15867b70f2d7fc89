"""Tests for the writes, serials and recovery of the snapshot publisher."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import Reason, condition_false
from controllers.providers.hosted.parameters import DAY_S
from controllers.providers.hosted.zoneunit.publisher import EXPIRATION_ANNOTATION, UNKNOWN_CONTENT
from controllers.providers.hosted.zoneunit.snapshot import SnapshotHistory
from controllers.providers.hosted.zoneunit.ttl_history import UNSIGNED_UNTIL
from controllers.providers.hosted.zoneunit.view import ConflictingZone, PublishAction
from lib.kube.errors import Conflict
from tests.controllers.providers.hosted.builders import manifest, report, text_item, unit, zone_class
from tests.controllers.providers.hosted.harness import item
from tests.controllers.providers.hosted.publishing import START_S, Publishing

WWW, MAIL = item("www"), item("mail")
BLOCKED = item("www", "192.0.2.9", allowed=False)
PAGED = [WWW, *(text_item(f"t{number}", "x" * 3000) for number in range(16))]
NO_KEYS = condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, "No keys.")


@pytest.fixture
def zone() -> Publishing:
    return Publishing()


def confirm(zone: Publishing, **changes: Any) -> None:
    """Report that a name server serves the manifest."""
    found = report("ns", zone.manifest["spec"]["digest"], generation=zone.manifest["metadata"]["generation"])
    zone.manifest["status"] = {"servers": [found | changes]}


def a_page(zone: Publishing) -> str:
    """Return the name of a page that does not have www."""
    pages = ((name, obj["spec"].get("page")) for name, obj in zone.store.objects.items())
    return next(name for name, page in pages if page and all(each["name"] != "www" for each in page["recordSets"]))


async def test_only_a_change_is_written(zone: Publishing) -> None:
    assert (await zone.publish(WWW)).created
    await zone.publish(WWW)
    assert (zone.manifest["metadata"]["generation"], zone.serial) == (1, START_S)
    assert not (await zone.publish(WWW, MAIL)).created
    assert (zone.manifest["metadata"]["generation"], zone.serial) == (2, START_S + 1)


@pytest.mark.parametrize("signed", [False, True])
async def test_repair_changes_the_serial_only_of_a_signed_zone(zone: Publishing, signed: bool) -> None:
    if signed:
        zone.use_new_keys()
    await zone.publish(WWW)
    zone.manifest["spec"]["recordSets"] = []
    zone.store.touch("zone")
    await zone.publish(WWW)
    assert "www" in zone.names()
    assert zone.serial == START_S + signed


async def test_lost_owner_reference_is_restored(zone: Publishing) -> None:
    await zone.publish(WWW)
    owners = zone.manifest["metadata"].pop("ownerReferences")
    await zone.publish(WWW)
    assert zone.manifest["metadata"]["ownerReferences"] == owners


async def test_manifest_without_a_serial_gets_one(zone: Publishing) -> None:
    await zone.publish(WWW)
    del zone.manifest["spec"]["serial"]
    await zone.publish(WWW)
    assert zone.serial > START_S


@pytest.mark.parametrize(
    ("changes", "rewritten"),
    [({}, False), ({"observedGeneration": 0}, True), ({"digest": ""}, True), ({"state": "Rejected"}, True)],
)
async def test_restart_trusts_a_manifest_that_a_server_has_verified(
    zone: Publishing, changes: dict[str, Any], rewritten: bool
) -> None:
    await zone.publish(*PAGED)
    confirm(zone, **changes)
    zone.restart()
    await zone.publish(*PAGED)
    assert zone.manifest["metadata"]["generation"] == 1 + rewritten
    assert (zone.serial, zone.store.reads) == (START_S, 0)


async def test_serial_exceeds_one_that_a_restore_discarded(zone: Publishing) -> None:
    await zone.publish(WWW)
    confirm(zone, state="Rejected", serial=START_S + 5000)
    await zone.publish(WWW)
    assert (zone.serial, zone.manifest["spec"]["serialOffset"]) == (START_S + 5001, 5001)


@pytest.mark.parametrize(("minimum", "serial"), [(START_S + 500, START_S + 500), (START_S - 500, START_S + 1)])
async def test_new_minimum_serial_only_raises_the_serial(zone: Publishing, minimum: int, serial: int) -> None:
    await zone.publish(WWW)
    zone.set_soa(min_serial=minimum)
    await zone.publish(WWW)
    assert zone.serial == serial


async def test_minimum_serial_applies_once(zone: Publishing) -> None:
    zone.set_soa(min_serial=START_S + 500)
    await zone.publish(WWW)
    zone.manifest["spec"]["serial"] = START_S  # As if it had wrapped around.
    confirm(zone)
    zone.restart()
    await zone.publish(WWW, MAIL)
    assert zone.serial == START_S + 1


async def test_snapshot_of_another_manager_is_the_base_for_blocked_records(zone: Publishing) -> None:
    await zone.publish(WWW)
    stale = zone.cache
    zone.restart()
    await zone.publish(item("www", "192.0.2.5"))
    zone.cache = stale
    await zone.publish(BLOCKED)
    assert zone.manifest["spec"]["recordSets"][0]["a"] == {"addresses": ["192.0.2.5"]}


async def test_deleted_manifest_is_recreated_with_its_blocked_records(zone: Publishing) -> None:
    await zone.publish(WWW)
    del zone.store.objects["zone"]
    await zone.publish(BLOCKED)
    assert zone.names() == {"www"}


async def test_manifest_that_changes_during_recovery_is_a_conflict(zone: Publishing) -> None:
    await zone.publish(WWW)
    zone.overrides = {"manifest": zone.view().manifest}
    zone.manifest["spec"]["digest"] = "sha256:" + "1" * 64
    zone.restart()
    with pytest.raises(Conflict):
        await zone.publish(MAIL)


@pytest.mark.parametrize(
    ("first", "action", "paused"),
    [(MAIL, PublishAction.SERVE, False), (BLOCKED, PublishAction.SERVE, True), (MAIL, PublishAction.FREEZE, True)],
)
async def test_missing_page_pauses_only_a_zone_that_keeps_published_records(
    zone: Publishing, first: dict[str, Any], action: PublishAction, paused: bool
) -> None:
    await zone.publish(*PAGED)
    del zone.store.objects[a_page(zone)]
    zone.restart()
    result = await zone.publish(first, *PAGED[1:], action=action)
    assert result.blocked_reason == (UNKNOWN_CONTENT if paused else None)
    assert zone.serial == START_S + (not paused)


@pytest.mark.parametrize("forged", [False, True])
async def test_damaged_page_is_given_up_before_the_signatures_expire(zone: Publishing, forged: bool) -> None:
    zone.use_new_keys()
    await zone.publish(*PAGED)
    expiration_s = int(zone.manifest["metadata"]["annotations"][EXPIRATION_ANNOTATION])
    if forged:
        zone.store.objects[a_page(zone)]["spec"]["page"]["recordSets"].append({"name": "x", "type": "A", "ttl": 1})
    else:
        del zone.store.objects[a_page(zone)]
    zone.restart()
    zone.passed_s = expiration_s - START_S - 4 * DAY_S
    assert (await zone.publish(action=PublishAction.WAIT)).blocked_reason == UNKNOWN_CONTENT
    zone.passed_s += DAY_S
    assert (await zone.publish(action=PublishAction.WAIT)).blocked_reason is None
    assert "www" in zone.names()
    assert "x" not in zone.names()


@pytest.mark.parametrize("signed", [False, True], ids=["nothing-expires", "nothing-is-left"])
async def test_damaged_snapshot_is_not_given_up_in_vain(zone: Publishing, signed: bool) -> None:
    if signed:
        zone.use_new_keys()
    await zone.publish(*PAGED)
    for name in set(zone.view().pages) if signed else [a_page(zone)]:
        del zone.store.objects[name]
    zone.use_new_keys()
    zone.restart()
    zone.passed_s = 30 * DAY_S
    assert (await zone.publish(action=PublishAction.WAIT)).blocked_reason == UNKNOWN_CONTENT


async def test_page_name_with_other_content_is_reported(zone: Publishing) -> None:
    await zone.publish(*PAGED)
    zone.store.objects[a_page(zone)]["spec"]["page"]["digest"] = "sha256:" + "1" * 64
    del zone.store.objects["zone"]
    zone.overrides = {"pages": {}}
    zone.restart()
    result = await zone.publish(*PAGED)
    assert result.blocked_reason is not None
    assert "already exists" in result.blocked_reason.message


@pytest.mark.parametrize("published", ["nothing", "signed", "unsigned"])
async def test_signing_error_lets_only_an_unsigned_zone_change(zone: Publishing, published: str) -> None:
    if published == "signed":
        zone.use_new_keys()
    if published != "nothing":
        await zone.publish(WWW)
    zone.use_new_keys()
    zone.signing.error = NO_KEYS
    result = await zone.publish(WWW, MAIL)
    assert result.blocked_reason == (None if published == "unsigned" else NO_KEYS)
    if published == "unsigned":
        assert "soaSignatures" not in zone.manifest["spec"]


async def test_signed_revision_is_the_first_with_the_current_keys(zone: Publishing) -> None:
    await zone.publish(WWW)
    history = zone.cache.history
    assert zone.signing.revision_in(history) is None
    zone.use_new_keys()
    await zone.publish(WWW)
    await zone.publish(WWW, MAIL)
    assert zone.signing.revision_in(history) == 2
    assert zone.signing.revision_in(SnapshotHistory()) is None
    zone.use_new_keys()
    assert zone.signing.revision_in(history) is None


async def test_wait_for_a_ds_record_is_rounded_up(zone: Publishing) -> None:
    await zone.publish(WWW)
    zone.passed_s = 0.8
    await zone.publish(WWW, MAIL)
    assert zone.manifest["metadata"]["annotations"][UNSIGNED_UNTIL] == str(START_S + 1 + zone.header.soa.ttl)


async def test_only_unsigned_answers_extend_the_wait_for_a_ds_record(zone: Publishing) -> None:
    await zone.publish(WWW)
    zone.use_new_keys()
    await zone.publish(WWW)
    zone.passed_s = 100
    await zone.publish(WWW, MAIL)
    assert zone.manifest["metadata"]["annotations"][UNSIGNED_UNTIL] == str(START_S + zone.header.soa.ttl)


@pytest.mark.parametrize(
    ("served_revision", "restarted", "age_s", "wait_s"),
    [(1, False, 10, 50), (2, False, 10, None), (1, False, 60, None), (2, True, 10, 50)],
)
async def test_old_page_is_deleted_when_no_server_needs_it_or_it_expires(
    zone: Publishing, served_revision: int, restarted: bool, age_s: float, wait_s: float | None
) -> None:
    await zone.publish(*PAGED)
    await zone.publish(BLOCKED | {"allowed": True}, *PAGED[1:])
    if restarted:
        zone.restart()
    view = zone.view()
    await zone.publisher.delete_unused_pages(view, view.manifest, zone.cache, 0, 0, 60)
    assert (
        await zone.publisher.delete_unused_pages(view, view.manifest, zone.cache, served_revision, age_s, 60) == wait_s
    )
    assert len(view.pages) - len(zone.view().pages) == (wait_s is None)
    assert len(zone.names()) == len(PAGED)


async def test_replacement_continues_the_serial_and_records_of_a_terminating_zone(zone: Publishing) -> None:
    zone.set_soa(min_serial=START_S + 9000)
    await zone.publish(WWW)
    old = zone.store.objects["old"] = zone.store.objects.pop("zone")
    old["metadata"]["name"] = "old"
    terminating = ConflictingZone(unit(name="old", deletionTimestamp="2026-11-30T12:00:00Z"), zone_class(), None)
    replaced = replace(manifest(**old["spec"]), meta=replace(manifest().meta, name="old"))
    zone.overrides = {"conflicting_zones": (replace(terminating, manifest=replaced),)}
    zone.set_soa(min_serial=None)
    zone.restart()

    await zone.publish(item("www", "invalid"))
    assert zone.names() == {"www"}
    assert (zone.serial, zone.manifest["spec"]["serialOffset"]) == (START_S + 9001, 9000)
    await zone.publish(item("www", "invalid"))
    assert zone.serial == START_S + 9001

    renewed = replace(replaced, spec=replaced.spec.model_copy(update={"serial": START_S + 9005}))
    zone.overrides = {"conflicting_zones": (replace(terminating, manifest=renewed),)}
    await zone.publish(item("www", "invalid"))
    assert zone.serial == START_S + 9006


async def test_replacement_adopts_the_records_of_a_zone_that_terminates_later(zone: Publishing) -> None:
    await zone.publish(WWW)
    old = zone.store.objects["old"] = zone.store.objects.pop("zone")
    old["metadata"]["name"] = "old"
    replaced = replace(manifest(**old["spec"]), meta=replace(manifest().meta, name="old"))
    terminating = unit(name="old", deletionTimestamp="2026-11-30T12:00:00Z")
    zone.overrides = {"conflicting_zones": (ConflictingZone(terminating, zone_class(), replaced),)}
    zone.cache.history = SnapshotHistory()
    await zone.publish(BLOCKED)
    assert zone.names() == {"www"}


async def test_new_keys_sign_the_zone_again(zone: Publishing) -> None:
    zone.use_new_keys()
    await zone.publish(WWW)
    digest = zone.manifest["spec"]["digest"]
    zone.use_new_keys()
    await zone.publish(WWW)
    assert zone.manifest["spec"]["digest"] != digest
