"""Controllers write only the objects that change."""

import pytest

from controllers.api.group import RECONCILE_REQUEST, RECORD_SETS, ZONE_UNITS, ZONES
from controllers.runtime.recorder import EVENTS
from dns_api.operations.history.reading import read_history
from lib.kube.client import Client
from lib.kube.objects import ObjectKey
from tests.product.claim import ZONE, claim
from tests.product.harness import ALL_RESOURCES, Harness
from tests.product.write_counter import checkpoint, watchable_resources, writes_since
from tests.support.objects import zone

SETTLED_S = 2
QUIET_S = 20
SPEC_AND_STATUS = 3  # Spec, status, and an intermediate pending status on a slow machine.
MANY = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(50)]
LARGE = [claim(f"text-{number}", "TXT", "x" * 2000) for number in range(50)]


@pytest.mark.slow
@pytest.mark.cluster
async def test_edit_writes_only_record_set_zone_unit_and_hosted_zone(harness: Harness) -> None:
    await harness.set_up(*MANY)
    start = await checkpoint(harness.client, ALL_RESOURCES)
    edited = claim(MANY[7].owner, "A", "198.51.100.1")
    await harness.publish(edited)
    written = await writes_since(harness.client, start, SETTLED_S, harness.namespace)
    # The part that holds the record set depends on the order in which the RecordSets arrived.
    (part,) = (key.name for kind, key in written if kind == "ZoneUnit")
    touched = {("RecordSet", edited.name), ("ZoneUnit", part), ("HostedZone", ZONE)}
    assert written.keys() == {(kind, ObjectKey(harness.namespace, name)) for kind, name in touched}
    assert max(written.values()) <= SPEC_AND_STATUS


@pytest.mark.slow
@pytest.mark.cluster
async def test_edit_in_large_zone_replaces_one_page(harness: Harness) -> None:
    await harness.set_up(*LARGE)
    start = await checkpoint(harness.client, ALL_RESOURCES)
    edited = claim(LARGE[7].owner, "TXT", "y" * 2000)
    await harness.publish(edited)
    written = await writes_since(harness.client, start, SETTLED_S, harness.namespace)
    pages = {key: count for (kind, key), count in written.items() if kind == "HostedZone" and key.name != ZONE}
    others = {(kind, key.name) for kind, key in written if key not in pages}
    assert list(pages.values()) == [1, 1]  # One page created, one deleted.
    (part,) = (name for kind, name in others if kind == "ZoneUnit")
    assert others == {("RecordSet", edited.name), ("ZoneUnit", part), ("HostedZone", ZONE)}
    assert max(written.values()) <= SPEC_AND_STATUS


@pytest.mark.slow
@pytest.mark.cluster
async def test_unchanged_apply_writes_nothing(harness: Harness) -> None:
    await harness.set_up(*MANY[:5])
    start = await checkpoint(harness.client, ALL_RESOURCES)
    await harness.apply(zone(harness.domain))
    for each in MANY[:5]:
        await harness.apply(each.manifest())
    assert await writes_since(harness.client, start, SETTLED_S, harness.namespace) == {}


@pytest.mark.slow
@pytest.mark.cluster
async def test_conflicting_record_set_causes_no_writes_to_other_objects(harness: Harness) -> None:
    await harness.set_up(*MANY[:5])
    start = await checkpoint(harness.client, ALL_RESOURCES)
    contender = claim(MANY[0].owner, "A", "192.0.2.200").manifest(name="contender")
    await harness.apply(contender)
    await harness.until_condition(RECORD_SETS, "contender", "Accepted", "False", "RecordSetConflict")
    written = await writes_since(harness.client, start, SETTLED_S, harness.namespace)
    assert written.keys() == {("RecordSet", ObjectKey(harness.namespace, "contender"))}
    assert max(written.values()) <= SPEC_AND_STATUS


@pytest.mark.slow
@pytest.mark.cluster
async def test_reconcile_request_is_only_copied_to_zone_unit(harness: Harness) -> None:
    await harness.set_up(*MANY[:5])
    assert (await read_history(harness.client, ObjectKey(harness.namespace, ZONE))).is_current
    refs = [
        ref for ref in await watchable_resources(harness.client) if ref.kind != EVENTS.kind
    ]  # Both Event API groups.
    start = await checkpoint(harness.client, refs)
    request = {"metadata": {"annotations": {RECONCILE_REQUEST: "now"}}}
    await harness.client.patch_merge(ZONES, request, namespace=harness.namespace, name=ZONE)
    await harness.until_exists(
        ZONE_UNITS, ZONE, lambda obj: obj["metadata"].get("annotations", {}).get(RECONCILE_REQUEST) == "now"
    )
    written = await writes_since(harness.client, start, SETTLED_S, harness.namespace)
    assert written == {
        ("Zone", ObjectKey(harness.namespace, ZONE)): 1,
        ("ZoneUnit", ObjectKey(harness.namespace, ZONE)): 1,
    }


@pytest.mark.slow
async def test_idle_controllers_write_nothing(client: Client, harness: Harness) -> None:
    await harness.set_up(*MANY, *LARGE)
    refs = await watchable_resources(client)
    await writes_since(client, await checkpoint(client, refs), SETTLED_S)
    start = await checkpoint(client, refs)
    assert await writes_since(client, start, QUIET_S) == {}
