"""Re-creation of a terminating Zone, since Kubernetes cannot cancel a deletion."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from controllers.api.delegation import DELEGATION_EXPIRES_ANNOTATION, DELEGATION_TTL_ANNOTATION
from controllers.api.group import (
    CONFIRM_CHANGE,
    CORE_FINALIZER,
    DELETED_BY_ANNOTATION,
    KEEP_RECORDS,
    MOVE_TO,
    RECORD_SETS,
    UNDELETE,
    ZONES,
)
from controllers.api.zone_history import ZONE_HISTORIES, archive_name
from kube.client import Client
from kube.errors import AlreadyExists, BadRequest, Forbidden, Invalid, KubeError, NotFound, ResourceNotServed
from kube.objects import Manifest, ObjectKey, ResourceRef
from kube.ratelimit import map_concurrently
from operations.change.diff import Section, compare_changes
from operations.change.proposal import Effect, Proposal, Step, WriteContext
from operations.change.records import MAX_CONCURRENT_WRITES, Change
from operations.output.errors import CommandError
from operations.output.notices import warn
from operations.read.conditions import DeletionGoal
from operations.read.objects import StoredZone
from operations.read.store import Record, short_name
from operations.read.waiting import wait_for

_DELETION_ANNOTATIONS: Final = frozenset(
    {
        CONFIRM_CHANGE,
        DELEGATION_EXPIRES_ANNOTATION,
        DELEGATION_TTL_ANNOTATION,
        DELETED_BY_ANNOTATION,
        KEEP_RECORDS,
        MOVE_TO,
        UNDELETE,
    }
)


async def annotate_zone(client: Client, zone: StoredZone, annotation: str) -> None:
    """Set an annotation to the Zone's UID, unless the Zone is already gone."""
    patch = {"metadata": {"annotations": {annotation: zone.meta.uid}}}
    with suppress(NotFound):
        await client.patch_merge(ZONES, patch, **zone.key._asdict())


def without_deletion(obj: Manifest) -> Manifest:
    """Return an object without its deletion timestamp and the annotations that steer a deletion."""
    metadata = {name: value for name, value in obj["metadata"].items() if not name.startswith("deletion")}
    annotations = metadata.get("annotations", {})
    metadata["annotations"] = {name: text for name, text in annotations.items() if name not in _DELETION_ANNOTATIONS}
    return obj | {"metadata": metadata}


def _as_new(ref: ResourceRef, obj: Manifest) -> Manifest:
    """Return the manifest that creates an object again."""
    old = without_deletion(obj)["metadata"]
    kept = ("namespace", "name", "labels", "annotations", "ownerReferences")
    metadata = {name: old[name] for name in kept if name in old}
    return {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, "spec": obj["spec"]}


@dataclass(frozen=True, slots=True)
class CancelDeletion(Step):
    """Replace a terminating Zone and its terminating RecordSets with new objects. The ZoneUnits stay as they are."""

    zone: StoredZone
    terminating: Sequence[Record]

    @property
    def _record_sets(self) -> list[Manifest]:
        return [_as_new(RECORD_SETS, each.manifest) for each in self.terminating]

    @property
    def _changes(self) -> list[Change]:
        return [Change(None, Record(each, self.zone.domain)) for each in self._record_sets]

    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone, self._changes)]

    def sections(self) -> Sequence[Section]:
        return [Section(compare_changes(self._changes))]

    def manifests(self) -> Sequence[Manifest]:
        return [_as_new(ZONES, self.zone.manifest), *self._record_sets]

    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        with suppress(AlreadyExists):
            await client.create(ZONES, _as_new(ZONES, self.zone.manifest), dry_run=True)
        for manifest in self._record_sets:
            with suppress(AlreadyExists):
                await client.create(RECORD_SETS, manifest, dry_run=True)
        return ()

    async def write(self, context: WriteContext) -> None:
        client = context.client
        histories = await _read_histories(client, self.zone.key)
        await _release(client, self.zone, context.timeout_s)
        with suppress(AlreadyExists):  # A GitOps tool may be faster.
            await _create_with_history(client, _as_new(ZONES, self.zone.manifest), histories)
        # A RecordSet that another finalizer keeps would make the creation of its successor look successful.
        previous = [each.manifest for each in self.terminating]
        failures = await wait_for(client, RECORD_SETS, previous, DeletionGoal().evaluate, context.timeout_s)
        failures += await _create_each(client, self._record_sets)
        if failures:
            raise CommandError("\n  ".join(["the zone is restored, except for these records:", *failures]))


def propose_cancellation(zone: StoredZone, records: Sequence[Record]) -> Proposal:
    """Propose to cancel the deletion of a Zone. Raises CommandError if it is not terminating."""
    if not zone.deleting:
        raise CommandError(f"Zone {zone.key} is not being deleted")
    terminating = [each for each in records if each.meta.deleting and CORE_FINALIZER in each.meta.finalizers]
    return Proposal([CancelDeletion(zone, terminating)])


async def _read_histories(client: Client, zone: ObjectKey) -> list[Manifest]:
    """Return a Zone's ZoneHistories without their owner, as far as the user can read them."""
    found = []
    for name in (archive_name(zone.name), zone.name):
        with suppress(Forbidden, NotFound, ResourceNotServed):
            history = _as_new(ZONE_HISTORIES, await client.get(ZONE_HISTORIES, namespace=zone.namespace, name=name))
            history["metadata"].pop("ownerReferences", None)
            found.append(history)
    return found


async def _release(client: Client, zone: StoredZone, timeout_s: float) -> None:
    """Have the manager remove a terminating Zone without its records. If it does not, take the request back."""
    await annotate_zone(client, zone, UNDELETE)
    if await wait_for(client, ZONES, [zone.manifest], DeletionGoal().evaluate, timeout_s):
        key = zone.key
        await client.patch_merge(ZONES, {"metadata": {"annotations": {UNDELETE: None}}}, **key._asdict())
        describe = f"dns-api describe zone {key.name} -n {key.namespace}"
        raise CommandError(f"the manager did not release Zone {key}; see `{describe}`")


async def _create_with_history(client: Client, manifest: Manifest, histories: Sequence[Manifest]) -> None:
    """Create a Zone that continues `histories`. The manager accepts a history without an owner, so they come first."""
    try:
        for each in histories:
            with suppress(NotFound):  # The garbage collector may not have removed the previous Zone's yet.
                await client.delete(ZONE_HISTORIES, **ObjectKey.parse(each)._asdict())
            await client.create(ZONE_HISTORIES, each)
    except KubeError as error:
        warn(f"the zone's history starts again: {error.message}")
    zone = await client.create(ZONES, manifest)
    owner = {
        "apiVersion": ZONES.api_version,
        "kind": ZONES.kind,
        **{each: zone["metadata"][each] for each in ("name", "uid")},
    }
    for each in histories:
        with suppress(Forbidden, NotFound):
            patch = {"metadata": {"ownerReferences": [owner]}}
            await client.patch_merge(ZONE_HISTORIES, patch, **ObjectKey.parse(each)._asdict())


async def _create_each(client: Client, record_sets: Sequence[Manifest]) -> list[str]:
    """Create RecordSets, and return a message for each one that the API server refuses."""
    failures = []

    async def create(manifest: Manifest) -> None:
        try:
            with suppress(AlreadyExists):
                await client.create(RECORD_SETS, manifest)
        except (BadRequest, Forbidden, Invalid, NotFound) as error:
            failures.append(f"RecordSet {short_name(ObjectKey.parse(manifest))}: {error.message}")

    await map_concurrently(create, record_sets, MAX_CONCURRENT_WRITES)
    return sorted(failures)
