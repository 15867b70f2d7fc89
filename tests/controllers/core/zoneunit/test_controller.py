"""Tests for the writes and requeues of CoreReconciler against the embedded API server."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from controllers.api.condition import find_condition
from controllers.api.crd import custom_resource_definitions
from controllers.api.group import (
    CORE_FINALIZER,
    CRDS,
    MOVE_TO,
    NAMESPACES,
    PROVIDERS,
    RECORD_SETS,
    WRITE_IN_PROGRESS,
    ZONE_CLASSES,
    ZONE_UNITS,
    ZONES,
)
from controllers.api.provider import parse_provider
from controllers.api.record_set import parse_record_set
from controllers.api.zone import parse_zone
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_unit import parse_zone_unit
from controllers.core.state.inputs import CoreInformers
from controllers.core.zoneunit.controller import (
    PROVISIONAL_STATUS_DELAY_S,
    CoreReconciler,
)
from controllers.core.zoneunit.hold import POLL_S
from controllers.core.zoneunit.pacing import StatusShares
from controllers.core.zoneunit.writer import ZoneUnitWriter
from controllers.providers.hosted.contract import provider_manifest
from controllers.runtime.controller import BATCH_DELAY_S, Requeue
from controllers.runtime.recorder import EventRecorder, EventType
from controllers.runtime.writes import REJECTION_TTL_S
from lib.base.timestamp import utc_now
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, Conflict, Invalid, ResourceNotServed, StatusCause, TooLarge
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef
from lib.kube.transport import ClientConfig
from tests.controllers.core.build import condition, deleting
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.support.objects import PROVIDER, new_namespace
from tools.polling import wait_until

ZONE, CLAIM = ObjectKey("default", "zone"), ObjectKey("default", "www")
DEFINITIONS = ResourceRef(
    "apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", namespaced=False
)
WWW = {
    "zoneRef": {"name": ZONE.name},
    "provider": PROVIDER,
    "type": "A",
    "name": "www",
    "ttl": 60,
    "a": {"addresses": ["192.0.2.1"]},
}


class CountingRecorder(EventRecorder):
    """A recorder that keeps every event, including duplicates."""

    def __init__(self, client: Client) -> None:
        super().__init__(client, "test")
        self.reported: list[str] = []

    def event(
        self,
        regarding: ObjectReference,
        type: EventType | str,  # noqa: A002 - the Kubernetes field name
        reason: str,
        message: str,
        related: ObjectReference | None = None,
    ) -> None:
        self.reported.append(f"{regarding.kind} {reason}")


class Harness:
    """A CoreReconciler with a fake clock that reconciles only on demand."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.now = 1000.0
        self.core = CoreInformers(
            providers=Informer(client, PROVIDERS, parse_provider),
            zone_classes=Informer(client, ZONE_CLASSES, parse_zone_class),
            zones=Informer(client, ZONES, parse_zone),
            record_sets=Informer(client, RECORD_SETS, parse_record_set),
            all_units=Informer(client, ZONE_UNITS, parse_zone_unit),
            namespaces=Informer(client, NAMESPACES, ObjectMeta.parse),
        )
        self.core.register_indexes()
        self._tasks: list[asyncio.Task[None]] = []
        self.recorder = CountingRecorder(client)
        self.today: datetime = utc_now()
        self._composer = CoreReconciler(
            client, self.core, self.recorder, clock=lambda: self.now, wall_clock=lambda: self.today
        )

    @property
    def informers(self) -> tuple[Informer[Any], ...]:
        core = self.core
        return core.providers, core.zone_classes, core.zones, core.record_sets, core.all_units, core.namespaces

    async def start_informers(self, tasks: asyncio.TaskGroup) -> None:
        self._tasks = [tasks.create_task(each.run()) for each in self.informers]
        for each in self.informers:
            await each.synced.wait()

    def stall_informers(self) -> None:
        """Drop all further events, so that the caches become stale."""
        for each in self.informers:
            vars(each)["_handle_events"] = lambda _: None

    def stop_informers(self) -> None:
        for task in self._tasks:
            task.cancel()

    async def reconcile_at(self, after_s: float, key: ObjectKey = ZONE) -> float | None:
        """Reconcile at `after_s` on the fake clock and return the requeue delay, if any."""
        self.now = 1000.0 + after_s
        again = await self._composer.reconcile(key)
        assert again is None or isinstance(again, Requeue)
        return again.after_s if again is not None else None

    async def create(self, ref: ResourceRef, key: ObjectKey, spec: dict[str, Any]) -> None:
        metadata = {"namespace": key.namespace, "name": key.name}
        obj = {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, "spec": spec}
        await self.client.create(ref, obj)
        await wait_until(lambda: any(found == key for each in self.informers for found, _ in each.items()))

    async def create_accepted_class(self, name: str) -> None:
        key = ObjectKey("default", name)
        await self.create(ZONE_CLASSES, key, {"provider": PROVIDER, "controllerName": "a.test/b", "parameters": {}})
        accepted = condition("Accepted", "True", "Accepted")
        await self.client.patch_merge(
            ZONE_CLASSES, {"status": {"conditions": [accepted]}}, namespace="default", name=name, subresource="status"
        )
        await wait_until(lambda: bool((found := self.core.zone_classes.get(key)) and found.status.conditions))

    async def until_seen(self, ref: ResourceRef, key: ObjectKey, version: str) -> None:
        """Wait until the informer cache has this resourceVersion."""
        refs = (PROVIDERS, ZONE_CLASSES, ZONES, RECORD_SETS, ZONE_UNITS, NAMESPACES)
        informer = self.informers[refs.index(ref)]

        def shows() -> bool:
            found = informer.get(key)
            meta = found if isinstance(found, ObjectMeta) else getattr(found, "meta", None)
            return meta is not None and meta.resource_version == version

        await wait_until(shows)

    async def drain_queue(self) -> set[ObjectKey]:
        """Empty the work queue and return its keys."""
        self._composer.controller._start_initial_pass()
        queue, found = self._composer.controller.queue, set()
        while len(queue):
            found.add(key := await queue.get())
            queue.done(key)
        return found

    async def has_status(self, ref: ResourceRef, key: ObjectKey) -> bool:
        return "conditions" in (await self.client.get(ref, namespace=key.namespace, name=key.name))["status"]


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[Harness]:
    async with InsecureApiServer(tmp_path) as api, Client(ClientConfig(api.url)) as client:
        for definition in custom_resource_definitions():
            await client.create(DEFINITIONS, definition)
        await _until_served(client)
        await client.create(PROVIDERS, provider_manifest())
        harness = Harness(client)
        async with asyncio.TaskGroup() as tasks:
            await harness.start_informers(tasks)
            yield harness
            harness.stop_informers()


async def test_overlapping_zones_are_not_admitted_from_a_stale_cache(harness: Harness) -> None:
    other = ObjectKey("default", "other")
    await harness.create_accepted_class("class")
    for key in (ZONE, other):
        await harness.create(
            ZONES, key, {"domainName": "a.test", "zoneClassRef": {"name": "class"}, "provider": PROVIDER}
        )
    harness.stall_informers()
    await asyncio.gather(harness.reconcile_at(0), harness.reconcile_at(0, other))
    assert await harness.reconcile_at(0, other) == BATCH_DELAY_S
    assert len((await harness.client.list(ZONE_UNITS)).items) == 1


async def test_zone_that_acquires_no_names_does_not_wait_for_an_overlapping_zone(harness: Harness) -> None:
    other = ObjectKey("default", "other")
    await harness.create_accepted_class("class")
    for key, zone_class in ((ZONE, "class"), (other, "missing")):
        spec = {"domainName": "a.test", "zoneClassRef": {"name": zone_class}, "provider": PROVIDER}
        await harness.create(ZONES, key, spec)
    harness.stall_informers()
    await harness.reconcile_at(0)
    assert await harness.reconcile_at(0, other) == PROVISIONAL_STATUS_DELAY_S


async def test_record_sets_report_a_missing_provider(harness: Harness) -> None:
    await harness.create_accepted_class("class")
    missing = {**PROVIDER, "name": "missing.test"}
    await harness.create(ZONES, ZONE, {"domainName": "a.test", "zoneClassRef": {"name": "class"}, "provider": missing})
    await harness.create(RECORD_SETS, CLAIM, WWW)
    await harness.reconcile_at(0)
    assert "RecordSet ZoneNotAccepted" in harness.recorder.reported


async def settle(harness: Harness) -> dict[str, dict[str, Any]]:
    """Reconcile until nothing changes, and return the items of the ZoneUnits by RecordSet name."""
    refs, previous = (ZONES, RECORD_SETS, ZONE_UNITS), None
    while (stored := [(await harness.client.list(ref)).items for ref in refs]) != previous:
        previous = stored
        for ref, objects in zip(refs, stored, strict=True):
            for each in objects:
                await harness.until_seen(ref, ObjectKey.parse(each), each["metadata"]["resourceVersion"])
        # Each step is long enough for provisional statuses to be written.
        for _ in range(2):
            with suppress(Conflict, AlreadyExists):  # The runtime retries after either, which a stale cache causes.
                await harness.reconcile_at(harness.now - 1000 + PROVISIONAL_STATUS_DELAY_S)
    assert not any(WRITE_IN_PROGRESS in unit["metadata"].get("annotations", {}) for unit in stored[2])
    items = [item for unit in stored[2] for item in unit["spec"].get("recordSets", ())]
    by_name = {item["recordSetName"]: item for item in items}
    assert len(by_name) == len(items), "no item may be in two parts"
    return by_name


async def create_text_zone(harness: Harness, count: int) -> None:
    """Create a Zone with www and `count` small TXT RecordSets named t0, t1 and so on."""
    await harness.create_accepted_class("class")
    await harness.create(ZONES, ZONE, {"domainName": "a.test", "zoneClassRef": {"name": "class"}, "provider": PROVIDER})
    await harness.create(RECORD_SETS, CLAIM, WWW)
    for name in (f"t{number}" for number in range(count)):
        spec = {**WWW, "name": name, "type": "TXT", "a": None, "txt": {"values": ["small"]}}
        await harness.create(RECORD_SETS, ObjectKey(ZONE.namespace, name), spec)
    await settle(harness)


async def edit(harness: Harness, name: str, **spec: Any) -> None:
    await harness.client.patch_merge(RECORD_SETS, {"spec": spec}, namespace=ZONE.namespace, name=name)


LARGE_TEXT = {"values": [f"{number:02}" + "x" * 3898 for number in range(16)]}


@pytest.mark.slow
async def test_records_that_outgrow_a_part_do_not_block_other_changes(harness: Harness) -> None:
    await create_text_zone(harness, 30)
    for number in range(30):
        await edit(harness, f"t{number}", txt=LARGE_TEXT)
    await edit(harness, CLAIM.name, ttl=77)
    items = await settle(harness)
    assert items.pop(CLAIM.name)["ttl"] == 77
    assert [item["txt"] for item in items.values()] == [LARGE_TEXT] * 30


@pytest.mark.parametrize("error", [Conflict("interrupted"), TooLarge("too large")])
async def test_failed_move_loses_no_item(harness: Harness, monkeypatch: pytest.MonkeyPatch, error: Exception) -> None:
    """Either the write to the old part is interrupted, or the new part is rejected."""
    await create_text_zone(harness, 1)
    monkeypatch.setattr("controllers.core.state.parts.MAX_UNIT_BYTES", 20_000)
    await edit(harness, CLAIM.name, ttl=77)
    await edit(harness, "t0", txt=LARGE_TEXT)
    await wait_until(lambda: all(claim.meta.generation == 2 for _, claim in harness.core.record_sets.items()))

    async def fail(*_: Any, **__: Any) -> None:
        raise error

    with monkeypatch.context() as patch:
        if isinstance(error, Conflict):
            patch.setattr(ZoneUnitWriter, "_patch", fail)
            with pytest.raises(Conflict):
                await harness.reconcile_at(100)
            _, further = (await harness.client.list(ZONE_UNITS)).items
            assert WRITE_IN_PROGRESS in further["metadata"]["annotations"], "providers must not see both copies"
        else:
            patch.setattr(ZoneUnitWriter, "_create", fail)
            items = await settle(harness)
            assert (items[CLAIM.name]["ttl"], items["t0"]["txt"]["values"]) == (77, ["small"])
            zone = parse_zone(await harness.client.get(ZONES, **ZONE._asdict()))
            programmed = find_condition(zone.status.conditions, "Programmed")
            assert programmed is not None
            assert (programmed.status, programmed.reason) == ("False", "ReconcileError")
            assert "RecordSet default/t0." in programmed.message
    items = await settle(harness)
    assert (items[CLAIM.name]["ttl"], items["t0"]["txt"]) == (77, LARGE_TEXT)


async def test_provisional_status_is_delayed_per_object(harness: Harness) -> None:
    await harness.create(ZONES, ZONE, {"domainName": "a.test", "zoneClassRef": {"name": "none"}, "provider": PROVIDER})
    assert await harness.reconcile_at(0) == PROVISIONAL_STATUS_DELAY_S
    await harness.create(RECORD_SETS, CLAIM, WWW)

    assert await harness.reconcile_at(0.75) == 0.25
    assert not await harness.has_status(ZONES, ZONE)

    assert await harness.reconcile_at(1) == 0.75
    assert await harness.has_status(ZONES, ZONE)
    assert not await harness.has_status(RECORD_SETS, CLAIM)
    await wait_until(lambda: bool((zone := harness.core.zones.get(ZONE)) and zone.status.conditions))

    assert await harness.reconcile_at(1.75) is None
    assert await harness.has_status(RECORD_SETS, CLAIM)


@pytest.mark.parametrize("how", ["gone", "edited"])
async def test_finalizer_conflict_requeues_without_blocking_other_record_sets(harness: Harness, how: str) -> None:
    await harness.create_accepted_class("hosted")
    await harness.create(
        ZONES, ZONE, {"domainName": "a.test", "zoneClassRef": {"name": "hosted"}, "provider": PROVIDER}
    )
    await harness.create(RECORD_SETS, CLAIM, WWW)
    other = ObjectKey(CLAIM.namespace, "other")
    await harness.create(RECORD_SETS, other, {**WWW, "name": "other"})
    harness.stall_informers()
    if how == "gone":
        await harness.client.delete(RECORD_SETS, namespace=CLAIM.namespace, name=CLAIM.name)
    else:
        edited = {"metadata": {"annotations": {"edited": "just now"}}}
        await harness.client.patch_merge(RECORD_SETS, edited, namespace=CLAIM.namespace, name=CLAIM.name)

    assert await harness.reconcile_at(0) == BATCH_DELAY_S

    (unit,) = (await harness.client.list(ZONE_UNITS)).items
    assert [item["recordSetName"] for item in unit["spec"]["recordSets"]] == ["other"]


async def test_status_is_not_written_to_a_recreated_record_set(harness: Harness) -> None:
    await harness.create(RECORD_SETS, CLAIM, WWW)
    await harness.reconcile_at(0)
    harness.stall_informers()
    await harness.client.delete(RECORD_SETS, namespace=CLAIM.namespace, name=CLAIM.name)
    metadata = {"namespace": CLAIM.namespace, "name": CLAIM.name}
    obj = {"apiVersion": RECORD_SETS.api_version, "kind": RECORD_SETS.kind, "metadata": metadata, "spec": WWW}
    await harness.client.create(RECORD_SETS, obj)

    with pytest.raises(Conflict):
        await harness.reconcile_at(PROVISIONAL_STATUS_DELAY_S)

    assert not await harness.has_status(RECORD_SETS, CLAIM)


async def test_status_is_not_written_to_a_later_generation(harness: Harness) -> None:
    """A former leader's request can arrive after the new leader has reported on an edit."""
    await harness.create(RECORD_SETS, CLAIM, WWW)
    await harness.reconcile_at(0)
    harness.stall_informers()
    await harness.client.patch_merge(RECORD_SETS, {"spec": {"ttl": 77}}, namespace=CLAIM.namespace, name=CLAIM.name)

    await harness.reconcile_at(PROVISIONAL_STATUS_DELAY_S)

    assert not await harness.has_status(RECORD_SETS, CLAIM)
    assert harness.recorder.reported == []


async def test_status_rejection_without_causes_is_not_treated_as_a_conflict(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Conflicts are retried at once, which would cause a hot loop if a third-party webhook keeps rejecting."""
    await harness.create(RECORD_SETS, CLAIM, WWW)
    await harness.reconcile_at(0)

    async def reject(*_: Any, **__: Any) -> dict[str, Any]:
        raise Invalid("no", code=422, reason="Invalid")

    monkeypatch.setattr(harness.client, "patch_json", reject)
    with pytest.raises(Invalid):
        await harness.reconcile_at(PROVISIONAL_STATUS_DELAY_S)


async def test_missing_zone_unit_finalizer_is_restored(harness: Harness) -> None:
    await harness.create_accepted_class("hosted")
    await harness.create(
        ZONES, ZONE, {"domainName": "a.test", "zoneClassRef": {"name": "hosted"}, "provider": PROVIDER}
    )
    await harness.reconcile_at(0)
    await wait_until(lambda: harness.core.zone_units.get(ZONE) is not None)
    await harness.client.patch_merge(
        ZONE_UNITS, {"metadata": {"finalizers": None}}, namespace=ZONE.namespace, name=ZONE.name
    )
    await wait_until(lambda: bool((unit := harness.core.zone_units.get(ZONE)) and not unit.meta.finalizers))

    await harness.reconcile_at(0)

    unit = await harness.client.get(ZONE_UNITS, namespace=ZONE.namespace, name=ZONE.name)
    assert unit["metadata"]["finalizers"] == [CORE_FINALIZER]


async def test_event_is_emitted_only_when_status_or_reason_changes(harness: Harness) -> None:
    await harness.create(ZONES, ZONE, {"domainName": "a.test", "zoneClassRef": {"name": "none"}, "provider": PROVIDER})
    await harness.create(RECORD_SETS, CLAIM, WWW)
    await harness.reconcile_at(0)
    await harness.reconcile_at(1)
    reported = ["RecordSet ZoneClassNotResolved", "Zone ZoneClassNotResolved"]
    assert sorted(harness.recorder.reported) == reported  # The two statuses are written at the same time.
    await wait_until(lambda: bool((reported := harness.core.record_sets.get(CLAIM)) and reported.status.conditions))

    edited = {"spec": {"ttl": 61}}
    await harness.client.patch_merge(RECORD_SETS, edited, namespace=CLAIM.namespace, name=CLAIM.name)
    await wait_until(lambda: bool((claim := harness.core.record_sets.get(CLAIM)) and claim.meta.generation == 2))
    await harness.reconcile_at(2)
    await harness.reconcile_at(3)

    await wait_until(
        lambda: bool((reported := harness.core.record_sets.get(CLAIM)) and reported.status.observed_generation == 2)
    )
    assert sorted(harness.recorder.reported) == reported


@pytest.mark.parametrize("foreign", [False, True])
async def test_fallback_for_a_rejected_status_is_written_once(
    harness: Harness, monkeypatch: pytest.MonkeyPatch, foreign: bool
) -> None:
    await harness.create_accepted_class("hosted")
    await harness.create(
        ZONES, ZONE, {"domainName": "a.test", "zoneClassRef": {"name": "hosted"}, "provider": PROVIDER}
    )
    await harness.create(RECORD_SETS, CLAIM, WWW)
    if foreign:
        await _patch_status(harness, RECORD_SETS, CLAIM, {"conditions": [condition("Foreign", "True", "Found")]})
        await wait_until(lambda: bool((claim := harness.core.record_sets.get(CLAIM)) and claim.status.conditions))
    await harness.reconcile_at(0)
    await wait_until(lambda: bool((unit := harness.core.zone_units.get(ZONE)) and unit.spec.record_sets))
    results = [condition("Accepted", "True", "Accepted"), condition("Programmed", "False", "QuotaIsUsedUp")]
    result = {"recordSetNamespace": CLAIM.namespace, "recordSetName": CLAIM.name, "observedGeneration": 1}
    given = {"observedGeneration": 1, "recordSets": [{**result, "conditions": results}]}
    await _patch_status(harness, ZONE_UNITS, ZONE, given)
    await wait_until(lambda: bool((unit := harness.core.zone_units.get(ZONE)) and unit.status.record_sets))
    rejections = _reject_statuses(monkeypatch, harness.client, "QuotaIsUsedUp", "Foreign")

    versions = set()
    for after_s in range(1, 5):
        harness.today += timedelta(hours=1)
        again_s = await harness.reconcile_at(after_s)
        assert again_s == REJECTION_TTL_S - max(after_s - 1 - foreign, 0), "the retry must be scheduled"
        claim = await harness.client.get(RECORD_SETS, namespace=CLAIM.namespace, name=CLAIM.name)
        assert [each["reason"] for each in claim["status"]["conditions"]] == [
            "Accepted",
            "ReconcileError",
            "ReconcileError",
        ]
        version = claim["metadata"]["resourceVersion"]
        versions.add(version)
        await harness.until_seen(RECORD_SETS, CLAIM, version)

    assert len(versions) == 1
    # A status that is not sent needs no share, so it never causes an early retry.
    with monkeypatch.context() as patched:
        patched.setattr(StatusShares, "try_acquire", lambda *_, **__: False)
        assert await harness.reconcile_at(4) != BATCH_DELAY_S
    # The rejection is cached, so the same status is not sent again until the entry expires.
    assert len(rejections) == 1 + foreign
    await harness.reconcile_at(5 + REJECTION_TTL_S)
    assert len(rejections) == 2 + foreign


async def _patch_status(harness: Harness, ref: ResourceRef, key: ObjectKey, status: dict[str, Any]) -> None:
    await harness.client.patch_merge(
        ref, {"status": status}, namespace=key.namespace, name=key.name, subresource="status"
    )


def _reject_statuses(monkeypatch: pytest.MonkeyPatch, client: Client, *expected_text: str) -> list[str]:
    """Reject RecordSet status patches that contain one of these strings. Return the live list of rejections."""
    write = client.patch_json
    rejections: list[str] = []

    async def reject_matching(ref: ResourceRef, operations: list[dict[str, Any]], **where: Any) -> dict[str, Any]:
        if ref is RECORD_SETS and (found := [each for each in expected_text if f"'{each}'" in str(operations)]):
            message = f"found {found[0]}"
            rejections.append(message)
            cause = StatusCause("status.conditions", "FieldValueNotSupported", message)
            raise Invalid(message, code=422, reason="Invalid", causes=(cause,))
        return await write(ref, operations, **where)

    monkeypatch.setattr(client, "patch_json", reject_matching)
    return rejections


async def test_change_to_any_dependency_enqueues_the_zone(harness: Harness) -> None:
    await harness.create_accepted_class("hosted")
    await harness.create(
        ZONES, ZONE, {"domainName": "a.test", "zoneClassRef": {"name": "hosted"}, "provider": PROVIDER}
    )
    away = ObjectKey("away", CLAIM.name)
    namespace = new_namespace(away.namespace)
    await harness.client.create(NAMESPACES, namespace)
    await harness.create(RECORD_SETS, away, {**WWW, "zoneRef": {"namespace": ZONE.namespace, "name": ZONE.name}})
    await harness.reconcile_at(0)
    await wait_until(lambda: harness.core.zone_units.get(ZONE) is not None)
    await wait_until(lambda: bool((cached := harness.core.zones.get(ZONE)) and cached.meta.finalizers))
    await wait_until(lambda: bool((reported := harness.core.record_sets.get(away)) and reported.status.conditions))
    rejected = {"status": {"conditions": [condition("Accepted", "False", "DeniedByPolicy")]}}
    labelled = {"metadata": {"labels": {"dns": "yes"}}}
    for ref, key, patch, subresource in (
        (ZONE_CLASSES, ObjectKey(ZONE.namespace, "hosted"), rejected, "status"),
        (ZONE_UNITS, ZONE, {"status": {"observedGeneration": 1}}, "status"),
        (PROVIDERS, ObjectKey("", PROVIDER["name"]), {"spec": {"display": {"name": "Another"}}}, None),
        (NAMESPACES, ObjectKey("", ZONE.namespace), labelled, None),
        (NAMESPACES, ObjectKey("", away.namespace), labelled, None),
        (RECORD_SETS, away, {"spec": {"ttl": 61}}, None),
    ):
        await harness.drain_queue()
        changed = await harness.client.patch_merge(
            ref, patch, name=key.name, namespace=key.namespace, subresource=subresource
        )
        await harness.until_seen(ref, key, changed["metadata"]["resourceVersion"])
        assert ZONE in await harness.drain_queue(), ref.kind


async def test_zone_that_was_never_decoded_is_not_treated_as_deleted(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    await create_text_zone(harness, 1)
    await harness.client.delete(RECORD_SETS, **CLAIM._asdict())
    refs = (ZONES, RECORD_SETS, ZONE_UNITS)
    before = [(await harness.client.list(ref)).items for ref in refs]
    assert all(before)

    def reject(_: object) -> None:
        raise ValueError("written by a newer version")

    monkeypatch.setattr(f"{__name__}.parse_zone", reject)
    restarted = Harness(harness.client)
    async with asyncio.TaskGroup() as tasks:
        await restarted.start_informers(tasks)
        restarted.stop_informers()
    assert ZONE in restarted.core.zones.undecodable

    delays_s = [await restarted.reconcile_at(after_s) for after_s in (0, PROVISIONAL_STATUS_DELAY_S)]

    assert [(await harness.client.list(ref)).items for ref in refs] == before
    assert restarted.recorder.reported == []
    assert delays_s == [POLL_S] * 2


@pytest.mark.parametrize("parser", ["parse_record_set", "parse_zone_class", "parse_provider", "ObjectMeta"])
async def test_records_stay_if_an_input_was_never_decoded(
    harness: Harness, monkeypatch: pytest.MonkeyPatch, parser: str
) -> None:
    await create_text_zone(harness, 1)
    before = [unit["spec"] for unit in (await harness.client.list(ZONE_UNITS)).items]

    def reject(_: object) -> None:
        raise ValueError("written by a newer version")

    with monkeypatch.context() as patch:
        patch.setattr(f"{__name__}.{parser}", SimpleNamespace(parse=reject) if parser == "ObjectMeta" else reject)
        restarted = Harness(harness.client)
    async with asyncio.TaskGroup() as tasks:
        await restarted.start_informers(tasks)
        restarted.stop_informers()
    assert any(informer.undecodable for informer in restarted.informers)

    await restarted.reconcile_at(0)

    assert [unit["spec"] for unit in (await harness.client.list(ZONE_UNITS)).items] == before


async def test_deletion_that_waits_for_a_replacement_zone_is_polled(harness: Harness) -> None:
    await create_text_zone(harness, 0)
    await _patch_status(
        harness, ZONE_UNITS, ZONE, {"zone": {"conditions": [condition("Programmed", "True", "Programmed")]}}
    )
    await harness.client.patch_merge(ZONES, {"metadata": {"annotations": {MOVE_TO: "default/new"}}}, **ZONE._asdict())
    await settle(harness)
    assert await harness.reconcile_at(50) is None

    await harness.client.delete(ZONES, **ZONE._asdict())
    await harness.client.delete(RECORD_SETS, **CLAIM._asdict())

    assert not (await settle(harness))[CLAIM.name].get("deletionRequested")
    assert await harness.reconcile_at(100) == POLL_S


async def test_terminating_crd_blocks_a_protected_deletion_and_is_polled(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    await create_text_zone(harness, 0)
    key = ObjectKey("default", "class")
    await harness.client.patch_merge(ZONE_CLASSES, {"spec": {"deletionProtection": True}}, **key._asdict())
    accepted = condition("Accepted", "True", "Accepted", generation=2)
    await _patch_status(harness, ZONE_CLASSES, key, {"conditions": [accepted]})
    protected = await harness.client.get(ZONE_CLASSES, **key._asdict())
    await harness.until_seen(ZONE_CLASSES, key, protected["metadata"]["resourceVersion"])
    read = harness.client.get

    async def with_terminating_crd(ref: ResourceRef, **where: Any) -> dict[str, Any]:
        return {"metadata": deleting(name=where["name"])} if ref is CRDS else await read(ref, **where)

    with monkeypatch.context() as patch:
        patch.setattr(harness.client, "get", with_terminating_crd)
        await harness.client.delete(RECORD_SETS, **CLAIM._asdict())
        assert not (await settle(harness))[CLAIM.name].get("deletionRequested")
        assert await harness.reconcile_at(100) == POLL_S


async def _until_served(client: Client) -> None:
    for ref in (PROVIDERS, ZONE_CLASSES, ZONES, RECORD_SETS, ZONE_UNITS):
        await wait_until(partial(_is_served, client, ref), ref.kind)


async def _is_served(client: Client, ref: ResourceRef) -> bool:
    try:
        await client.list(ref)
    except ResourceNotServed:
        return False
    return True


async def test_backlog_of_a_tenant_takes_one_reconcile_for_each_share(harness: Harness) -> None:
    async def stored_names() -> list[str]:
        """Wait for the cache, and check that only stored RecordSets have their finalizer."""
        parts = (await harness.client.list(ZONE_UNITS)).items
        claims = (await harness.client.list(RECORD_SETS)).items
        for ref, objects in (
            (ZONE_UNITS, parts),
            (RECORD_SETS, claims),
            (ZONES, (await harness.client.list(ZONES)).items),
        ):
            for each in objects:
                await harness.until_seen(ref, ObjectKey.parse(each), each["metadata"]["resourceVersion"])
        names = sorted(item["name"] for each in parts for item in each["spec"].get("recordSets", ()))
        assert sorted(each["metadata"]["name"] for each in claims if each["metadata"].get("finalizers")) == names
        return names

    await harness.create_accepted_class("class")
    await harness.client.create(NAMESPACES, new_namespace("busy"))
    selector = {"matchExpressions": [{"key": "blocked", "operator": "DoesNotExist"}]}
    grant = {"namespaces": {"selector": selector}, "records": [{"name": {"pattern": ".*"}, "types": ["TXT"]}]}
    zone = {"domainName": "a.test", "zoneClassRef": {"name": "class"}, "provider": PROVIDER}
    await harness.create(ZONES, ZONE, {**zone, "allowedRecordSets": [grant]})
    await harness.reconcile_at(0)
    text = {"values": [f"{number}{'x' * 3900}" for number in range(7)]}
    spec = {"zoneRef": {"namespace": "default", "name": "zone"}, "provider": PROVIDER, "type": "TXT", "txt": text}
    for name in "abcde":
        await harness.create(RECORD_SETS, ObjectKey("busy", name), {**spec, "name": name, "ttl": 60})
    assert await stored_names() == []

    assert await harness.reconcile_at(0) == BATCH_DELAY_S
    assert await stored_names() == list("abcd")
    assert await harness.reconcile_at(0) != BATCH_DELAY_S
    assert await stored_names() == list("abcde")


async def test_only_a_write_that_needs_another_step_enqueues_the_zone(harness: Harness) -> None:
    async def is_enqueued_by_own_write() -> bool:
        await harness.drain_queue()
        await harness.reconcile_at(harness.now - 1000)
        part = await harness.client.get(ZONE_UNITS, **ZONE._asdict())
        await harness.until_seen(ZONE_UNITS, ZONE, part["metadata"]["resourceVersion"])
        return ZONE in await harness.drain_queue()

    await create_text_zone(harness, 0)
    await edit(harness, CLAIM.name, ttl=77)
    await wait_until(lambda: all(claim.meta.generation == 2 for _, claim in harness.core.record_sets.items()))
    assert not await is_enqueued_by_own_write()
    assert [item.ttl for _, part in harness.core.zone_units.items() for item in part.spec.record_sets] == [77]

    await harness.client.delete(RECORD_SETS, **CLAIM._asdict())
    await wait_until(lambda: all(claim.deleting for _, claim in harness.core.record_sets.items()))
    assert await is_enqueued_by_own_write()


async def prepare_stale_part(harness: Harness) -> None:
    """Create part 0 and a RecordSet that is not in it yet, and stop the caches."""
    await harness.create_accepted_class("class")
    await harness.create(ZONES, ZONE, {"domainName": "a.test", "zoneClassRef": {"name": "class"}, "provider": PROVIDER})
    await harness.reconcile_at(0)
    await wait_until(lambda: harness.core.zone_units.get(ZONE) is not None)
    await harness.create(RECORD_SETS, CLAIM, WWW)
    harness.stall_informers()


async def test_status_write_of_the_provider_does_not_undo_a_reconcile(harness: Harness) -> None:
    await prepare_stale_part(harness)
    status = {"status": {"observedGeneration": 1}}
    await harness.client.patch_merge(ZONE_UNITS, status, namespace="default", name="zone", subresource="status")
    await harness.reconcile_at(0)
    part = await harness.client.get(ZONE_UNITS, namespace="default", name="zone")
    assert [item["name"] for item in part["spec"]["recordSets"]] == ["www"]


async def test_concurrent_change_to_a_spec_is_never_overwritten(harness: Harness) -> None:
    await prepare_stale_part(harness)
    await harness.client.patch_merge(ZONE_UNITS, {"spec": {"parts": [1]}}, namespace="default", name="zone")
    with pytest.raises(Conflict):
        await harness.reconcile_at(0)
