"""Proposing a return of a zone's records to an earlier state, for a rollback and for the undoing of one action."""

from collections.abc import Iterable, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final, override

from controllers.api.action import read_stamp
from controllers.api.group import NAMESPACES, RECORD_SETS
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone_history import (
    Content,
    content_of,
    published_content,
)
from dns_api.operations.change.predict.record_edits import predict_changes
from dns_api.operations.change.proposal import Effect, Proposal, WriteContext
from dns_api.operations.change.records import Change, as_hand_written, check_changes
from dns_api.operations.change.steps import AwaitRecords, WriteRecords, split_phases
from dns_api.operations.history.planner import Planner
from dns_api.operations.history.reading import History, read_history
from dns_api.operations.history.release import ReleaseRecords, find_adoptions
from dns_api.operations.history.targets import Target, rewind
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.glue import read_glue
from dns_api.operations.read.held import list_held_deletions
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record, find_owner, forget_revoked_keys
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import ObjectKey

FIELD_MANAGER: Final = "dns-api-rollback"


@dataclass(frozen=True)
class Restore(WriteRecords):
    """Write earlier records. The next step waits for the RecordSets in `released` itself, and then deletes them."""

    released: frozenset[ObjectKey] = frozenset()

    @override
    async def _wait(self, context: WriteContext, written: Sequence[Change], timeout_s: float) -> None:
        await super()._wait(context, [each for each in written if each.record.key not in self.released], timeout_s)


@dataclass(frozen=True)
class RollBack(Restore):
    """Restore the records of `revision`, except in the namespaces `trimmed`, whose history no longer reaches it."""

    revision: int = 0
    trimmed: Sequence[str] = ()

    @property
    @override
    def shortfall(self) -> CommandError | None:
        """The error to report after the writes, if missing history prevents a part of the rollback."""
        if not self.trimmed:
            return None
        namespaces = pluralize(len(self.trimmed), "namespace")
        return CommandError(
            f"the rollback to revision {self.revision} is incomplete, because the history lacks changes of {namespaces}",
            "choose a later revision, or restore those records from a backup",
        )


async def read_current_history(client: Client, key: ObjectKey) -> History:
    """Raise CommandError if the history lacks the latest changes, because a plan would then miss them."""
    history = await read_history(client, key)
    if not history.is_current:
        raise CommandError(f"the history of Zone {key} lacks the latest changes; retry, or run `dns-api doctor`")
    return history


async def propose_rollback(reader: Reader, key: ObjectKey, to: int | None) -> Proposal:
    """Propose a return to the records after revision `to`. None takes back only the changes that are blocked."""
    client = reader.client
    history = await read_current_history(client, key)
    zone = await reader.read_zone(key)
    revision = history.latest if to is None else _require_reachable(history, zone, to)
    targets = rewind([change for each in history.revisions if each.number > revision for change in each.changes])
    if to is None:
        targets = _find_held_deletions(history)
    present = await Present.read(client, zone, {each.namespace for each in (*targets, *history.items)})
    for name, published in find_unpublished_edits(history, present.records).items():
        if name not in targets or targets[name].keeps_content:
            targets[name] = replace(targets.get(name, Target()), content=published, keeps_content=False)

    # Undoing only the changes that are left would restore a state that the user did not ask for.
    trimmed = await find_trimmed(client, history, revision)
    targets = {name: each for name, each in targets.items() if history.dropped.get(name.namespace, 0) <= revision}
    planned = await plan_restoration(reader, history, present, targets, revision)
    has_settings = any(each.settings for each in history.revisions if each.number > revision)
    step = RollBack([Effect(zone, planned.changes)], FIELD_MANAGER, True, planned.released, revision, tuple(trimmed))
    return Proposal(
        [step, *planned.releases, *planned.waits],
        title=f"Undo of the blocked change of {zone.domain}"
        if to is None
        else f"Rollback of {zone.domain} to revision {revision}",
        notes=[*planned.notes, *(["The edits of settings since then stay."] if has_settings else ())],
        retry_command=f"dns-api zone {f'undo {key} --blocked' if to is None else f'rollback {key} --to {revision}'}",
        skipped=planned.skipped,
        warnings=[
            f"namespace {namespace} is not rolled back, because its changes up to revision {number} are no longer stored"
            for namespace, number in trimmed.items()
        ],
    )


@dataclass(frozen=True, slots=True)
class Present:
    """A Zone, and the RecordSets of all zones in `namespaces`, as far as those are `readable`."""

    zone: StoredZone
    records: Mapping[ObjectKey, Record]
    namespaces: set[str]
    readable: set[str]

    @property
    def own(self) -> dict[ObjectKey, Record]:
        """The Zone's RecordSets that are not being deleted."""
        return {
            key: each for key, each in self.records.items() if each.zone_key == self.zone.key and not each.meta.deleting
        }

    @property
    def has_tenants(self) -> bool:
        return bool(self.namespaces - {self.zone.key.namespace})

    @classmethod
    async def read(cls, client: Client, zone: StoredZone, namespaces: set[str]) -> Present:
        records, readable = dict[ObjectKey, Record](), set[str]()
        for namespace in sorted(namespaces):
            with suppress(Forbidden):
                listed = (await client.list(RECORD_SETS, namespace=namespace)).items
                found = [Record(each, zone.domain, find_owner(each)) for each in listed]
                records |= {each.key: each for each in await forget_revoked_keys(client, found)}
                readable.add(namespace)
        return cls(zone, records, namespaces, readable)


@dataclass(frozen=True, slots=True)
class Restoration:
    """The changes to RecordSets, the step that then releases adopted records if there are any, and what is left out."""

    changes: list[Change]
    releases: list[ReleaseRecords]
    skipped: list[CommandError]
    waits: list[AwaitRecords]
    """For the RecordSets that an earlier run has restored, but that are not served yet."""

    @property
    def released(self) -> frozenset[ObjectKey]:
        return frozenset(record.key for each in self.releases for record in each.restored)

    @property
    def notes(self) -> list[str]:
        counts = (pluralize(len(each.records), "adopted record set") for each in self.releases)
        return [f"Releases {count}. The provider keeps serving the records." for count in counts]


async def plan_restoration(
    reader: Reader, history: History, present: Present, targets: Mapping[ObjectKey, Target], revision: int
) -> Restoration:
    """Plan to give RecordSets the state that they had after `revision`."""
    client, zone = reader.client, present.zone
    planner = Planner(zone, present.records, history, revision, await read_glue(client, zone))
    adoptions = find_adoptions(zone, targets, present.own, history, revision)
    # A RecordSet that is gone has either been released already, or has taken its records with it.
    for name in history.released.intersection(adoptions.targets).difference(present.own):
        adoptions.targets[name] = None
    planned = await _plan_changes(client, planner, history, present, {**targets, **adoptions.targets})
    changes, unkeyed = await _give_up_forbidden_keys(client, planned)

    rejections = await _find_rejections(reader, changes) if present.has_tenants else {}
    accepted = [change for change in changes if change.record.key not in rejections]
    skipped = [*adoptions.skipped, *planner.skipped, *unkeyed, *map(CommandError, rejections.values())]

    written = {change.record.key for change in changes}
    adopted = adoptions.contents
    releases = _plan_releases(present, adopted, accepted, written)
    earlier = _find_restored_earlier(present, targets, handled=written | adopted.keys())
    held = await _find_still_served(reader, zone, targets)
    return Restoration(accepted, releases, skipped, AwaitRecords.if_unfinished(zone, [*earlier, *held]))


async def _plan_changes(
    client: Client, planner: Planner, history: History, present: Present, targets: Mapping[ObjectKey, Target | None]
) -> list[Change]:
    """Return the changes that reach the targets. `planner` collects the targets that are out of the user's reach."""
    deleted = await _find_deleted_namespaces(client, present)
    for name in sorted(targets):
        target = targets[name]
        if target is None:
            continue
        if name.namespace in deleted:
            planner.skip(None, target.content, f"namespace {name.namespace} is deleted")
        elif name.namespace in present.readable:
            planner.restore(name, target)
        else:
            reason = f"you cannot read the records in namespace {name.namespace}"
            planner.skip(content_of(history.items.get(name)), target.content, reason)
    return planner.finish()


async def _find_deleted_namespaces(client: Client, present: Present) -> set[str]:
    # A namespace that contains the Zone or a RecordSet exists, so only the other namespaces need a request.
    empty = present.readable - {key.namespace for key in (present.zone.key, *present.records)}
    return {namespace for namespace in sorted(empty) if await _is_deleted(client, namespace)}


def _plan_releases(
    present: Present, adopted: Mapping[ObjectKey, Content], accepted: Sequence[Change], written: Set[ObjectKey]
) -> list[ReleaseRecords]:
    """Return the step that releases the `adopted` RecordSets once they have their original content, if there are any."""
    subjects = {(content["name"], content["type"]) for content in adopted.values()}
    restored = [change.new for change in accepted if change.new and (change.new.name, change.new.type) in subjects]
    own = present.own
    unchanged = [own[name] for name in adopted if name in own and name not in written]
    release = ReleaseRecords(present.zone, unchanged, restored, FIELD_MANAGER)
    return [] if release.is_empty else [release]


def _find_restored_earlier(present: Present, targets: Iterable[ObjectKey], handled: Set[ObjectKey]) -> list[Record]:
    """Return the RecordSets that an interrupted run has already written. They may not be served yet."""
    untouched = (present.records.get(name) for name in targets if name not in handled)
    return [record for record in untouched if record and _is_from_earlier_run(record, present.zone)]


async def _find_still_served(reader: Reader, zone: StoredZone, targets: Mapping[ObjectKey, Target]) -> list[Record]:
    """Return the records that should be absent, but are still served because their deletion is held."""
    absent = {name for name, target in targets.items() if target.content is None and not target.keeps_content}
    held = (Record(manifest, zone.domain) for manifest in await list_held_deletions(reader, [zone]))
    return [record for record in held if record.key in absent]


async def _give_up_forbidden_keys(client: Client, changes: list[Change]) -> tuple[list[Change], list[CommandError]]:
    """A token of `dns-api up` may delete the record of an update key, but not create one. It gets a hand-written one."""
    keyed = [each for each in changes if each.old is None and DYNAMIC_LABEL in each.record.meta.labels]
    try:
        await check_changes(client, keyed[:1])
    except Forbidden:
        keys = {each.record.key for each in keyed}
        plain = [
            replace(each, new=replace(each.record, manifest=as_hand_written(each.record.manifest)))
            if each.record.key in keys
            else each
            for each in changes
        ]
        cause = "returns as a hand-written record, because you may not give a record to an update key"
        return plain, [
            CommandError(f"{each.record} {cause}", "delete it before the key's next update") for each in keyed
        ]
    return changes, []


def _is_from_earlier_run(record: Record, zone: StoredZone) -> bool:
    stamp = read_stamp(record.meta.annotations)
    return record.zone_key == zone.key and stamp is not None and stamp.client == FIELD_MANAGER


async def find_trimmed(client: Client, history: History, revision: int) -> dict[str, int]:
    """Return the existing namespaces that have lost changes after `revision`, each with the latest such revision."""
    dropped = ((namespace, number) for namespace, number in sorted(history.dropped.items()) if number > revision)
    return {namespace: number for namespace, number in dropped if not await _is_deleted(client, namespace)}


async def _is_deleted(client: Client, namespace: str) -> bool:
    """Return whether a namespace is known to be deleted. Even a complete history could not restore its records.

    A list of namespaces cannot tell, because the embedded API server lists only those that the user has access to.
    """
    try:
        with suppress(Forbidden):
            await client.get(NAMESPACES, name=namespace)
    except NotFound:
        return True
    return False


def find_unpublished_edits(history: History, records: Mapping[ObjectKey, Record]) -> dict[ObjectKey, Content | None]:
    """Return the published content of the RecordSets with a blocked or rejected edit. The history lacks such edits."""
    return {
        key: content_of(item)
        for key, item in history.items.items()
        if key in records and records[key].meta.generation != item.observed_generation and not item.is_held_deletion
    }


def _find_held_deletions(history: History) -> dict[ObjectKey, Target]:
    """Return the state before each held deletion. The history adds the comment and labels, if it still has them."""
    published = {key: Target(published_content(item)) for key, item in history.items.items() if item.is_held_deletion}
    return published | rewind([change for each in history.revisions for change in each.changes if change.held])


async def _find_rejections(reader: Reader, changes: Sequence[Change]) -> dict[ObjectKey, str]:
    """Return why the manager would reject some writes, for example because another tenant now has the hostname."""
    first, _ = split_phases(changes)
    try:
        prediction = await predict_changes(reader, await check_changes(reader.client, first))
    except Forbidden:
        return {}
    written = {each.new.key for each in first if each.new}
    return {key: text for key, text in prediction.rejections.items() if key in written}


def _require_reachable(history: History, zone: StoredZone, revision: int) -> int:
    if history.earliest <= revision <= history.latest:
        return revision
    problem = "does not exist" if revision > history.latest else "is out of reach because later changes are not stored"
    choices = f"choose one from {history.earliest} to {history.latest}"
    raise CommandError(f"revision {revision} of Zone {zone.key} {problem}; {choices}")
