"""Controllers write only the objects that change."""

from __future__ import annotations

import pytest

from controllers.api.group import RECONCILE_REQUEST, RECORD_SETS, ZONE_UNITS, ZONES
from controllers.runtime.recorder import EVENTS
from kube.client import Client
from kube.objects import ObjectKey
from tests.product.claim import ZONE, claim, zone
from tests.product.harness import ALL_RESOURCES, Harness
from tests.product.write_counter import checkpoint, watchable_resources, writes_since

SETTLED_S = 2
QUIET_S = 20
SPEC_AND_STATUS = 3  # Spec, status, and an intermediate pending status on a slow machine.
MANY = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(50)]
LARGE = [claim(f"text-{number}", "TXT", "x" * 2000) for number in range(50)]


async def test_edit_writes_only_record_set_zone_unit_and_hosted_zone(stage: Harness) -> None:
    await stage.set_up(*MANY)
    start = await checkpoint(stage.client, ALL_RESOURCES)
    edited = claim(MANY[7].owner, "A", "198.51.100.1")
    await stage.publish(edited)
    written = await writes_since(stage.client, start, SETTLED_S, stage.namespace)
    touched = {("RecordSet", edited.name), ("ZoneUnit", ZONE), ("HostedZone", ZONE)}
    assert written.keys() == {(kind, ObjectKey(stage.namespace, name)) for kind, name in touched}
    assert max(written.values()) <= SPEC_AND_STATUS


async def test_edit_in_large_zone_replaces_one_page(stage: Harness) -> None:
    await stage.set_up(*LARGE)
    start = await checkpoint(stage.client, ALL_RESOURCES)
    edited = claim(LARGE[7].owner, "TXT", "y" * 2000)
    await stage.publish(edited)
    written = await writes_since(stage.client, start, SETTLED_S, stage.namespace)
    pages = {key: count for (kind, key), count in written.items() if kind == "HostedZone" and key.name != ZONE}
    others = {(kind, key.name) for kind, key in written if key not in pages}
    assert list(pages.values()) == [1, 1]  # One page created, one deleted.
    assert others == {("RecordSet", edited.name), ("ZoneUnit", ZONE), ("HostedZone", ZONE)}
    assert max(written.values()) <= SPEC_AND_STATUS


async def test_unchanged_apply_writes_nothing(stage: Harness) -> None:
    await stage.set_up(*MANY[:5])
    start = await checkpoint(stage.client, ALL_RESOURCES)
    await stage.apply(zone(stage.domain))
    for each in MANY[:5]:
        await stage.apply(each.manifest())
    assert await writes_since(stage.client, start, SETTLED_S, stage.namespace) == {}


async def test_conflicting_record_set_causes_no_writes_to_other_objects(stage: Harness) -> None:
    await stage.set_up(*MANY[:5])
    start = await checkpoint(stage.client, ALL_RESOURCES)
    rival = claim(MANY[0].owner, "A", "192.0.2.200").manifest(name="rival")
    await stage.apply(rival)
    await stage.until_condition(RECORD_SETS, "rival", "Accepted", "False", "RecordSetConflict")
    written = await writes_since(stage.client, start, SETTLED_S, stage.namespace)
    assert written.keys() == {("RecordSet", ObjectKey(stage.namespace, "rival"))}
    assert max(written.values()) <= SPEC_AND_STATUS


async def test_reconcile_request_is_only_copied_to_zone_unit(stage: Harness) -> None:
    await stage.set_up(*MANY[:5])
    refs = [ref for ref in await watchable_resources(stage.client) if ref.kind != EVENTS.kind]  # Both Event API groups.
    start = await checkpoint(stage.client, refs)
    request = {"metadata": {"annotations": {RECONCILE_REQUEST: "now"}}}
    await stage.client.patch_merge(ZONES, request, namespace=stage.namespace, name=ZONE)
    await stage.until_exists(
        ZONE_UNITS, ZONE, lambda obj: obj["metadata"].get("annotations", {}).get(RECONCILE_REQUEST) == "now"
    )
    written = await writes_since(stage.client, start, SETTLED_S, stage.namespace)
    assert written == {("Zone", ObjectKey(stage.namespace, ZONE)): 1, ("ZoneUnit", ObjectKey(stage.namespace, ZONE)): 1}


@pytest.mark.slow
async def test_idle_controllers_write_nothing(client: Client, stage: Harness) -> None:
    await stage.set_up(*MANY, *LARGE)
    refs = await watchable_resources(client)
    await writes_since(client, await checkpoint(client, refs), SETTLED_S)
    start = await checkpoint(client, refs)
    assert await writes_since(client, start, QUIET_S) == {}
