"""Re-creation of a deleted Zone, and of a terminating one, since Kubernetes cannot cancel a deletion."""

from __future__ import annotations

import json
from collections.abc import Container, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from controllers.api.group import CORE_FINALIZER, RECORD_SETS, UNDELETE, ZONE_CLASSES, ZONES
from controllers.api.zone_history import ZONE_HISTORIES
from kube.client import Client
from kube.errors import AlreadyExists, BadRequest, Forbidden, Invalid, KubeError, NotFound
from kube.objects import ObjectKey, ObjectMeta
from kube.ratelimit import map_concurrently
from operations.change.diff import Row, Section, compare_changes
from operations.change.proposal import Effect, Fate, Proposal, Step, Wait, WriteContext
from operations.change.records import MAX_CONCURRENT_WRITES, Change, is_served
from operations.change.waiting import as_wait
from operations.output.errors import CommandError, NotInEffectError
from operations.output.notices import warn
from operations.read.conditions import DeletionGoal
from operations.read.manifests import Manifest
from operations.read.objects import StoredZone, parse_required
from operations.read.reader import fetch_zone, is_partial
from operations.read.store import Record, get_zone, list_records, short_name
from operations.read.values import InputError, parse_domain
from operations.read.waiting import wait_for
from operations.zones.holders import end_undeletion, is_being_undeleted, select_returning, with_holders
from operations.zones.lifecycle import read_future_group
from operations.zones.saved import (
    RETENTION,
    SavedObjects,
    SavedZone,
    as_new,
    copy_id,
    discard_copy,
    find_unsaved_namespaces,
    list_saved_zones,
    load_zone,
    read_histories,
    save_zone,
)
from operations.zones.seal import remove_seal


async def annotate_zone(client: Client, zone: StoredZone, annotation: str) -> None:
    """Set an annotation to the Zone's UID, unless the Zone is already gone."""
    patch = {"metadata": {"annotations": {annotation: zone.meta.uid}}}
    with suppress(NotFound):
        await client.patch_merge(ZONES, patch, **zone.key._asdict())


@dataclass(frozen=True, slots=True)
class CancelDeletion(Step):
    """Replace a terminating Zone and its terminating RecordSets with new objects.

    Attributes:
        removed: The RecordSets that `zone delete` has already removed. They return from its `copy`.
    """

    zone: StoredZone
    terminating: Sequence[Record]
    removed: Sequence[Manifest] = ()
    copy: SavedObjects | None = None

    @property
    def record_sets(self) -> list[Manifest]:
        return [*(as_new(RECORD_SETS, each.manifest) for each in self.terminating), *self.removed]

    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone, _as_creations(self.record_sets, self.zone))]

    def sections(self) -> Sequence[Section]:
        return [Section(compare_changes(_as_creations(self.record_sets, self.zone)))]

    def manifests(self) -> Sequence[Manifest]:
        return [as_new(ZONES, self.zone.manifest), *self.record_sets]

    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        with suppress(AlreadyExists):
            await client.create(ZONES, as_new(ZONES, self.zone.manifest), dry_run=True)
        for manifest in self.record_sets:
            with suppress(AlreadyExists):
                await client.create(RECORD_SETS, manifest, dry_run=True)
        return ()

    async def write(self, context: WriteContext) -> None:
        client = context.client
        histories = await read_histories(client, self.zone.key)
        # The objects are about to exist only in this process, so an interrupted command needs a copy to continue from.
        unsaved = await find_unsaved_namespaces(client, self.zone, self.terminating)
        await save_zone(client, self.zone, self.terminating, unsaved, keeps_records=False)
        await _release(client, self.zone, context.timeout_s)
        manifest = with_holders(as_new(ZONES, self.zone.manifest), self.copy.holders if self.copy else ())
        with suppress(AlreadyExists):  # A GitOps tool may be faster.
            await _create_with_history(client, manifest, histories)
        await _complete(context, await fetch_zone(client, self.zone.key), self.record_sets)
        if self.copy is None:
            namespaces = {self.zone.key.namespace, *(each.key.namespace for each in self.terminating)}
            await _discard(client, self.zone.key, copy_id(self.zone), sorted(namespaces))
        elif not self.copy.problems:  # Otherwise the copy has the only trace of some records.
            await _discard(client, self.zone.key, copy_id(self.zone), self.copy.namespaces)


@dataclass(frozen=True, slots=True)
class FinishUndeletion(Step):
    """Create the RecordSets that an interrupted undeletion has left `missing`, and open the zone to all tenants."""

    zone: StoredZone
    missing: Sequence[Manifest] = ()
    saved: SavedZone | None = None
    copy: SavedObjects | None = None

    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone, _as_creations(self.missing, self.zone))]

    def sections(self) -> Sequence[Section]:
        return [Section(compare_changes(_as_creations(self.missing, self.zone)))]

    def manifests(self) -> Sequence[Manifest]:
        return self.missing

    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()  # Each RecordSet fails alone.

    async def write(self, context: WriteContext) -> Wait | None:
        client = context.client
        await _complete(context, self.zone, self.missing)
        if self.saved is None or self.copy is None:
            return None
        if not self.copy.problems:
            await _discard(client, self.saved.key, self.saved.id, self.copy.namespaces)
        return as_wait(partial(_wait_until_restored, client, self.zone, self.copy))


async def _propose_finish(client: Client, zone: StoredZone, records: Sequence[Record]) -> Proposal:
    copies = await list_saved_zones(client, zone.key.namespace)
    saved = next((each for each in copies if (each.key, each.domain) == (zone.key, zone.domain)), None)
    if saved is None:
        return Proposal([FinishUndeletion(zone)], warnings=["no copy of the zone was found, so no records return"])
    copy = await load_zone(client, saved)
    present = {each.key for each in records if not each.meta.deleting}
    missing = [each for each in copy.record_sets if ObjectKey.parse(each) not in present]
    return Proposal([FinishUndeletion(zone, missing, saved, copy)], warnings=[*copy.problems, *_warn_if_unsealed(copy)])


async def _discard(client: Client, zone: ObjectKey, identifier: str, namespaces: Sequence[str]) -> None:
    await discard_copy(client, identifier, namespaces)
    await remove_seal(client, zone)


async def _complete(context: WriteContext, zone: StoredZone, record_sets: Sequence[Manifest]) -> None:
    """Create the RecordSets that a new Zone still lacks, and open it to all tenants. Raises CommandError.

    Those of the previous Zone may still be terminating under the same names. They must go first, and must not pass for
    restored ones, because the caller then discards the copy.
    """
    client = context.client
    records = await list_records(client, [zone], zone.key.namespace)
    present = {each.key for each in records if not each.meta.deleting and not is_partial(each.manifest)}
    missing = {key: each for each in record_sets if (key := ObjectKey.parse(each)) not in present}
    terminating = [each.manifest for each in records if each.key in missing and each.meta.deleting]
    stuck = await wait_for(client, RECORD_SETS, terminating, DeletionGoal().evaluate, context.timeout_s)
    if stuck:
        await _require_released(client, zone, missing)
    refused = await _create_each(client, list(missing.values()), dry_run=False)
    await end_undeletion(client, zone, context.timeout_s)
    failures = [*stuck, *refused.values()]
    if failures:
        raise CommandError("\n  ".join(["the zone is restored, except for these records:", *failures]))


async def _require_released(client: Client, zone: StoredZone, keys: Container[ObjectKey]) -> None:
    """Leave an undeletion unfinished while the manager is behind. A tenant's own finalizer must not have that effect."""
    for each in await list_records(client, [zone], zone.key.namespace):
        if each.key in keys and _awaits_cleanup(each.meta):
            raise NotInEffectError(f"RecordSet {each.key} is still being deleted; undelete the zone again to finish")


def _as_creations(record_sets: Sequence[Manifest], zone: StoredZone) -> list[Change]:
    return [Change(None, Record(each, zone.domain)) for each in record_sets]


async def propose_cancellation(client: Client, zone: StoredZone, records: Sequence[Record]) -> Proposal:
    """Propose to cancel a Zone's deletion, or to finish its undeletion. Raises CommandError if there is neither."""
    if is_being_undeleted(zone):
        return await _propose_finish(client, zone, records)
    if not zone.deleting:
        raise CommandError(f"Zone {zone.key} is not being deleted")
    terminating = [each for each in records if _awaits_cleanup(each.meta)]
    copies = {each.id: each for each in await list_saved_zones(client, zone.key.namespace)}
    if copy_id(zone) not in copies:
        return Proposal([CancelDeletion(zone, terminating)])
    copy = await load_zone(client, copies[copy_id(zone)])
    present = {each.key for each in records if not each.meta.deleting or _awaits_cleanup(each.meta)}
    removed = [each for each in copy.record_sets if ObjectKey.parse(each) not in present]
    warnings = [*copy.problems, *_warn_if_unsealed(copy)]
    return Proposal([CancelDeletion(zone, terminating, removed, copy)], warnings=warnings)


async def _release(client: Client, zone: StoredZone, timeout_s: float) -> None:
    """Have the manager remove a terminating Zone without its records. If it does not, take the request back."""
    await annotate_zone(client, zone, UNDELETE)
    if await wait_for(client, ZONES, [zone.manifest], DeletionGoal().evaluate, timeout_s):
        key = zone.key
        await client.patch_merge(ZONES, {"metadata": {"annotations": {UNDELETE: None}}}, **key._asdict())
        raise CommandError(f"the manager did not release Zone {key}; see `dns-api describe zone/{key.name}`")


async def _create_with_history(client: Client, manifest: Manifest, histories: Sequence[Manifest]) -> Manifest:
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
    return zone


async def list_deleted_zones(client: Client, namespace: str, *, prune: bool = False) -> list[SavedZone]:
    """Return the latest copy of each Zone that no longer exists, newest first."""
    latest: dict[ObjectKey, SavedZone] = {}
    for each in await list_saved_zones(client, namespace, prune=prune):
        latest.setdefault(each.key, each)
    deleted = []
    for each in latest.values():
        try:
            await client.get(ZONES, **each.key._asdict())
        except NotFound:
            deleted.append(each)
    return deleted


async def find_undeletable(client: Client, text: str, namespace: str) -> StoredZone | SavedZone:
    """Return the terminating Zone or the copy that `text` names, as `get_zone` reads it. Raises CommandError."""
    deleted = [each for each in await list_deleted_zones(client, namespace) if _is_named(each, text)]
    # Anyone can forge a copy in their own namespace, and it would be restored with this user's permissions.
    own = [each for each in deleted if each.key.namespace == namespace or text == str(each.key)]
    deleted = own or deleted
    try:
        zone = await get_zone(client, text, namespace)
        if zone.meta.deleting or is_being_undeleted(zone) or not deleted:
            return zone
    except InputError as error:
        if not deleted:
            raise CommandError(f"{error}\n  no such zone was deleted in the last {RETENTION.days} days") from error
    if len(deleted) > 1:
        raise CommandError(
            f"several deleted zones match; specify one of {', '.join(str(each.key) for each in deleted)}"
        )
    if not own:
        raise CommandError(f"the deleted zone {text} was in another namespace; specify it as {deleted[0].key}")
    return deleted[0]


def _is_named(saved: SavedZone, text: str) -> bool:
    with suppress(InputError):
        return text in (saved.key.name, str(saved.key)) or saved.domain == parse_domain(text)
    return False


@dataclass(frozen=True, slots=True)
class RestoreZone(Step):
    """Create a deleted zone again from its copy. `record_sets` are those of the copy that the API server accepts.

    The Zone comes last. It is thus never served without its records, and an interrupted step can be repeated.
    """

    saved: SavedZone
    copy: SavedObjects
    zone: StoredZone
    record_sets: Sequence[Manifest]
    server_group: str

    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone, _as_creations(self.record_sets, self.zone), Fate.CREATED, self.server_group)]

    def sections(self) -> Sequence[Section]:
        objects = [(ZONES, self.copy.zone.manifest), *self.copy.dependencies]
        rows = [Row(ref.kind, "", [], [short_name(ObjectKey.parse(each))]) for ref, each in objects]
        rows += [Row("Grant", "", [], [json.dumps(each.dump())]) for each in self.zone.spec.allowed_record_sets or ()]
        if not self.copy.is_sealed:
            rows += [Row(ref.kind, "spec", [], [json.dumps(each["spec"])]) for ref, each in objects if "spec" in each]
        return [Section(rows + compare_changes(_as_creations(self.record_sets, self.zone)))]

    def manifests(self) -> Sequence[Manifest]:
        return [self.copy.zone.manifest, *self.record_sets]

    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        await client.create(ZONES, self.copy.zone.manifest, dry_run=True)
        await self._create_dependencies(client, dry_run=True)
        return ()

    async def write(self, context: WriteContext) -> Wait:
        client = context.client
        await self._create_dependencies(client, dry_run=False)
        await _create_each(client, self.record_sets, dry_run=False)  # `_complete` retries and reports the failures.
        zone = await _create_with_history(
            client, with_holders(self.copy.zone.manifest, self.copy.holders), self.copy.histories
        )
        await _complete(context, StoredZone.parse(zone), self.record_sets)
        is_complete = not self.copy.problems and len(self.record_sets) == len(self.copy.record_sets)
        if is_complete:  # Otherwise the copy has the only trace of some records.
            await _discard(client, self.saved.key, self.saved.id, self.copy.namespaces)
        return as_wait(partial(_wait_until_restored, client, StoredZone.parse(zone), self.copy))

    async def _create_dependencies(self, client: Client, *, dry_run: bool) -> None:
        for ref, manifest in self.copy.dependencies:
            with suppress(AlreadyExists):
                await client.create(ref, manifest, dry_run=dry_run)


async def propose_restoration(client: Client, saved: SavedZone) -> Proposal:
    """Propose to create a deleted zone again, skipping the parts that cannot return. Raises CommandError or KubeError."""
    copy = await load_zone(client, saved)
    zone = parse_required(StoredZone.parse, copy.zone.manifest)
    failures = await _create_each(client, copy.record_sets, dry_run=True)
    accepted = [each for each in copy.record_sets if ObjectKey.parse(each) not in failures]
    group = await read_future_group(client, zone, [each for ref, each in copy.dependencies if ref == ZONE_CLASSES])
    skipped = [CommandError(each) for each in (*copy.problems, *failures.values())]
    step = RestoreZone(saved, copy, zone, accepted, group)
    return Proposal([step], warnings=_warn_if_unsealed(copy), skipped=skipped)


def uses_unsealed_copy(proposal: Proposal) -> bool:
    """Return whether an undeletion would create objects from a copy that may be forged."""
    steps = [each for each in proposal.steps if isinstance(each, CancelDeletion | FinishUndeletion | RestoreZone)]
    return any(each.copy is not None and not each.copy.is_sealed for each in steps)


def _warn_if_unsealed(copy: SavedObjects) -> list[str]:
    if copy.is_sealed:
        return []
    writers = f"anyone who can write Secrets in namespace {copy.zone.key.namespace}"
    return [f"{writers} could have forged this copy; check each spec, which is created with your permissions"]


async def _create_each(client: Client, record_sets: Sequence[Manifest], *, dry_run: bool) -> dict[ObjectKey, str]:
    """Create RecordSets, and return a message for each one that the API server refuses."""
    failures = {}

    async def create(manifest: Manifest) -> None:
        key = ObjectKey.parse(manifest)
        try:
            with suppress(AlreadyExists):
                await client.create(RECORD_SETS, manifest, dry_run=dry_run)
        except (BadRequest, Forbidden, Invalid, NotFound) as error:
            failures[key] = f"RecordSet {short_name(key)}: {error.message}"

    await map_concurrently(create, record_sets, MAX_CONCURRENT_WRITES)
    return dict(sorted(failures.items()))


def _awaits_cleanup(meta: ObjectMeta) -> bool:
    return meta.deleting and CORE_FINALIZER in meta.finalizers


async def _wait_until_restored(client: Client, zone: StoredZone, objects: SavedObjects, timeout_s: float) -> list[str]:
    """Wait until a restored Zone and its records are served. Returns a message for each one that is not."""
    if problems := await wait_for(client, ZONES, [zone.manifest], is_served, timeout_s):
        return problems
    keys = set(map(ObjectKey.parse, objects.record_sets))
    records = await list_records(client, [zone], zone.meta.namespace)
    # A tenant's request that was already refused before the deletion must not make the command fail.
    returning = select_returning(records, zone, set(objects.holders))
    restored = [each.manifest for each in returning if each.key in keys and not is_partial(each.manifest)]
    return await wait_for(client, RECORD_SETS, restored, is_served, timeout_s)
