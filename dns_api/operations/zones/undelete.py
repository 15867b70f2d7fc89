"""Re-creation of a terminating Zone, since Kubernetes cannot cancel a deletion."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Final, override

from controllers.api.action import ACTION_ANNOTATION
from controllers.api.condition import ConditionType, Reason
from controllers.api.delegation import DELEGATION_EXPIRES_ANNOTATION, DELEGATION_TTL_ANNOTATION
from controllers.api.deletion_protection import CONFIRM_DELETION
from controllers.api.group import (
    CONFIRM_CHANGE,
    CORE_FINALIZER,
    DELETED_BY_ANNOTATION,
    KEEP_RECORDS,
    MOVE_TO,
    RECORD_SETS,
    REMOVED_RECORDS_ANNOTATION,
    UNDELETE,
    ZONES,
)
from controllers.api.zone_history import ZONE_HISTORIES, archive_name
from dns_api.operations.change.bulk import write_all
from dns_api.operations.change.diff import Section, compare_changes
from dns_api.operations.change.proposal import Effect, Proposal, Step, Wait, WriteContext
from dns_api.operations.change.records import Change, is_served, wait_for_changes
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.waiting import unless_blocked, wait_error
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.conditions import DeletionGoal, WaitState
from dns_api.operations.read.objects import StoredZone, parse_conditions
from dns_api.operations.read.reader import fetch_zone
from dns_api.operations.read.store import Record, list_records, short_name
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.zones.removed_records import RemovedRecords, find_removed_records
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, BadRequest, Forbidden, Invalid, KubeError, NotFound, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey, ResourceRef

_DELETION_ANNOTATIONS: Final = frozenset(
    {
        ACTION_ANNOTATION,
        CONFIRM_CHANGE,
        CONFIRM_DELETION,
        DELEGATION_EXPIRES_ANNOTATION,
        DELEGATION_TTL_ANNOTATION,
        DELETED_BY_ANNOTATION,
        KEEP_RECORDS,
        MOVE_TO,
        REMOVED_RECORDS_ANNOTATION,
        UNDELETE,
    }
)
_REFUSALS: Final = (BadRequest, Forbidden, Invalid, NotFound)
_USE_BACKUP: Final = "`dns-api restore` gets them back from a backup"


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
    """Replace a terminating Zone with a new object, and create its deleted RecordSets again. The ZoneUnits stay.

    Attributes:
        terminating: The deleted RecordSets that still exist.
        gone: The deleted RecordSets that no longer exist.
        unpublished: The keys of those in both groups that published nothing before the deletion.
        lost: The number of deleted RecordSets whose content is unknown.
    """

    zone: StoredZone
    terminating: Sequence[Record]
    gone: Sequence[Record] = ()
    unpublished: frozenset[ObjectKey] = frozenset()
    lost: int = 0

    @property
    def _changes(self) -> list[Change]:
        records = (each.with_declared_proxy() for each in (*self.terminating, *self.gone))
        return [Change(None, Record(_as_new(RECORD_SETS, each.manifest), self.zone.domain)) for each in records]

    @override
    def deeds(self) -> Sequence[Deed]:
        records = pluralize(len(self.terminating) + len(self.gone), "deleted record set")
        return [Deed(Verb.RESTORE, f"zone {self.zone.domain} and {records}")]

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone, self._changes)]

    @override
    def sections(self) -> Sequence[Section]:
        return [Section(compare_changes(self._changes))]

    @override
    def manifests(self) -> Sequence[Manifest]:
        return [_as_new(ZONES, self.zone.manifest), *(each.record.manifest for each in self._changes)]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        with suppress(AlreadyExists):
            await client.create(ZONES, _as_new(ZONES, self.zone.manifest), dry_run=True)
        # The undeletion removes these objects, so it must not begin unless it can create them again.
        for each in self.terminating:
            with suppress(AlreadyExists):
                await client.create(RECORD_SETS, _as_new(RECORD_SETS, each.manifest), dry_run=True)
        return ()

    def _published(self, records: Sequence[Record]) -> list[Record]:
        return [each for each in records if each.key not in self.unpublished]

    @override
    async def write(self, context: WriteContext) -> Wait:
        client, creation = context.client, _Creation(context)
        histories = await _read_histories(client, self.zone.key)
        # These come first, because their only copy disappears with the terminating Zone.
        await creation.create(self._published(self.gone))
        await _release(client, self.zone, context.timeout_s)
        with suppress(AlreadyExists):  # A GitOps tool may be faster.
            await _create_with_history(client, _as_new(ZONES, self.zone.manifest), histories)
        # A RecordSet that another finalizer keeps would make the creation of its successor look successful.
        previous = [each.manifest for each in self.terminating]
        creation.failures += await wait_for(client, RECORD_SETS, previous, DeletionGoal().evaluate, context.timeout_s)
        await creation.create(self._published(self.terminating))

        wait = partial(_wait_until_served, client, await fetch_zone(client, self.zone.key), list(creation.created))
        if waiting := [each for each in (*self.terminating, *self.gone) if each.key in self.unpublished]:
            # A RecordSet that waited for a name must not get it before its holder has it back.
            with suppress(CommandError):
                await wait(context.timeout_s)
            await creation.create(waiting)
        if self.lost:
            creation.failures.append(f"{pluralize(self.lost, 'record set')} that the history lacks; {_USE_BACKUP}")
        if creation.failures:
            summary = "the zone is restored, except for these records:"
            raise CommandError("\n  ".join([summary, *sorted(creation.failures)]))
        return wait


async def _wait_until_served(client: Client, zone: StoredZone, created: Sequence[Change], timeout_s: float) -> None:
    async def find_problems() -> list[str]:
        problems = await wait_for(client, ZONES, [zone.manifest], is_served, timeout_s)
        manifests = [each.record.manifest for each in created]
        problems = problems or await wait_for(client, RECORD_SETS, manifests, _has_seen_zone, timeout_s)
        return problems or await wait_for_changes(client, created, timeout_s)

    if problems := await unless_blocked(client, zone, find_problems(), timeout_s):
        raise wait_error(problems)


def _has_seen_zone(record_set: Manifest | None) -> WaitState:
    """Check that a RecordSet's status is no longer the rejection that it got while its Zone was terminating."""
    accepted = parse_conditions(record_set or {}).find(ConditionType.ACCEPTED)
    return WaitState(accepted is None or accepted.reason != Reason.ZONE_NOT_ACCEPTED, "its Zone is not accepted")


async def propose_cancellation(client: Client, zone: StoredZone, namespace: str) -> Proposal:
    """Propose to cancel the deletion of a Zone. `namespace` is the user's own. Raises CommandError or KubeError."""
    if not zone.deleting:
        raise CommandError(f"Zone {zone.key} is not being deleted")
    records = [each for each in await list_records(client, [zone], namespace) if not each.is_held_deletion]
    removed = await find_removed_records(client, zone)
    deleted = (each for each in records if each.meta.deleting)
    terminating = [each for each in deleted if CORE_FINALIZER in each.meta.finalizers or each.key in removed.manifests]
    existing = {each.key for each in records}
    gone = [Record(manifest, zone.domain) for key, manifest in removed.manifests.items() if key not in existing]
    lost = 0 if removed.is_complete else max(0, removed.total - len(records) - len(gone))
    step = CancelDeletion(zone, terminating, gone, removed.unpublished, lost)
    return Proposal([step], warnings=_describe_gap(removed))


def _describe_gap(removed: RemovedRecords) -> list[str]:
    problem = "the zone's history does not cover the whole deletion, so records that are already gone may not return"
    if removed.is_complete and removed.is_from_history:
        problem = "the history lacks rejected record sets and tenants' unpublished ones, so those do not return if they are deleted"
    elif removed.is_complete:
        return []
    return [f"{problem}; {_USE_BACKUP}"]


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


class _Creation:
    """Creates RecordSets, and collects the results and a message for each one that the API server refuses."""

    def __init__(self, context: WriteContext) -> None:
        self._client, self._on_progress = context.client, context.on_progress
        self.created: list[Change] = []
        self.failures: list[str] = []

    async def create(self, records: Sequence[Record]) -> None:
        await write_all(self._create_one, records, "record sets restored", self._on_progress)

    async def _create_one(self, record: Record) -> None:
        try:
            with suppress(AlreadyExists):
                stored = await self._client.create(
                    RECORD_SETS, _as_new(RECORD_SETS, record.with_declared_proxy().manifest)
                )
                self.created.append(Change(None, Record(stored, record.domain)))
        except _REFUSALS as error:
            self.failures.append(f"RecordSet {short_name(record.key)}: {error.message}")
