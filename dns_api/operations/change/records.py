"""A change to one RecordSet, how such changes are written, and waiting until they are served.

`dns_api.operations.records.editor` builds the changes. Suppose that they replace the A record of `www` with a CNAME.
`apply_changes` creates the CNAME first. It deletes the A record only after the core controller has seen the CNAME, so
that the provider can swap the two records without a gap.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from controllers.api.action import DELETION
from controllers.api.condition import Reason
from controllers.api.deletion_protection import CONFIRM_DELETION
from controllers.api.grant_advice import format_grant_command
from controllers.api.group import (
    DELETED_BY_ANNOTATION,
    KEEP_RECORDS,
    RECORD_SETS,
    with_core_finalizer,
)
from controllers.api.include import COPY_PREFIX, overrides
from controllers.api.reverse import PtrChoice
from controllers.api.update_key import DYNAMIC_METADATA
from dns_api.operations.change.action import as_one_action, current_action
from dns_api.operations.change.bulk import BulkWriter, send_all, write_all
from dns_api.operations.change.manifests import FIELD_MANAGER as APPLY_MANAGER
from dns_api.operations.change.rejection import explain_rejection
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import CommandError, StalePlanError
from dns_api.operations.output.progress import ProgressCallback, ignore_progress
from dns_api.operations.read.conditions import ConditionGoal, DeletionGoal, Observe, WaitState, pending_reasons
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import lacks_grant, parse_conditions, parse_meta
from dns_api.operations.read.store import ObjectStatus, Record, StoredRecordSet, summarize_status
from dns_api.operations.read.waiting import wait_for
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, Conflict, Forbidden, Invalid, KubeError, NotFound
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.hostname import hostnames_of
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import canonical_rdata

REPLACEMENT_TIMEOUT_S: Final = 60
ALIAS_GRACE_S: Final = 15
DELETED: Final = "record sets deleted"
ADDRESSES: Final = (RecordType.A, RecordType.AAAA)


@dataclass(frozen=True, slots=True)
class Change:
    """The creation (no `old`), update or deletion (no `new`) of one RecordSet.

    If `new` has a different key than `old`, then `new` is a separate RecordSet that replaces `old`. That is needed to
    change an immutable field.

    `glue` has the records that the zone serves at this name and type while there is no RecordSet for them. These are
    name server addresses from the ZoneClass, or derived records such as the copies from an included Zone.
    """

    old: Record | None
    new: Record | None
    glue: Record | None = None

    @property
    def record(self) -> Record:
        return next(each for each in (self.new, self.old) if each)

    @property
    def served_before(self) -> Record | None:
        return self.old or self.glue

    @property
    def removes_records(self) -> bool:
        """Whether the change deletes or disables a RecordSet."""
        return self.new is None or (self.new.disabled and self.old is not None and not self.old.disabled)

    @property
    def removed_values(self) -> int:
        """The number of values that the record set loses. The target of an alias counts as one value."""
        old, new = self.served_before, self.new
        if old is None:
            return 0
        if old.alias:
            keeps_target = new is not None and new.alias.removesuffix(".") == old.alias.removesuffix(".")
            return 0 if keeps_target else 1
        if new is None:
            return len(old.rdatas)
        kept = {canonical_rdata(new.type.code, each) for each in new.rdatas}
        return sum(canonical_rdata(old.type.code, each) not in kept for each in old.rdatas)

    def with_ptr_choice(self, choice: PtrChoice | None) -> Change:
        """Return this change, with the new record's setting for automatic PTR records replaced by `choice`.

        None keeps the current setting. Raises InputError if the record cannot have automatic PTR records.
        """
        if choice is None or self.new is None:
            return self
        if choice is not PtrChoice.AUTO and (self.new.type not in ADDRESSES or self.new.alias):
            raise InputError("ptr", "only A and AAAA records with addresses get automatic PTR records")
        return replace(self, new=self.new.with_ptr_choice(choice))

    def with_comment(self, text: str | None) -> Change:
        """Return this change with `text` as the new record's local comment. None keeps the comment."""
        return self if text is None or self.new is None else replace(self, new=self.new.with_comment(text))


def split_replacements(changes: Sequence[Change]) -> list[Change]:
    """Split each change that replaces a RecordSet with a differently named one into a creation and a deletion."""
    writes = []
    for each in changes:
        if each.old and each.new and each.old.key != each.new.key:
            writes += [Change(None, each.new), Change(each.old, None)]
        else:
            writes.append(each)
    return writes


async def _write(client: Client, change: Change, manager: str | None = None, *, dry_run: bool = False) -> Change:
    """Write one change, and return the change with the RecordSet as the API server has stored it.

    If the write conflicts with a controller's update of the status, it is retried. If someone has edited the RecordSet
    since `change.old` was read, raise StalePlanError.
    """
    record = change.record
    while True:
        try:
            if change.new is None:
                await _delete(client, record, manager, dry_run=dry_run)
                return change
            manifest = (
                as_hand_written(record.manifest) if change.old and change.old.has_revoked_key else record.manifest
            )
            if manager and not dry_run:
                manifest = current_action().stamp(manifest, change.old.manifest if change.old else None, manager)
            if change.old:
                stored = await client.update(RECORD_SETS, manifest, dry_run=dry_run, field_manager=manager)
            else:
                stored = await _create(client, manifest, manager, dry_run=dry_run)
            return replace(change, new=replace(record, manifest=stored))
        except Invalid as error:
            raise explain_rejection(error, record) from error
        except (AlreadyExists, Conflict) as error:
            rebased = await _rebase(client, record, change.old) if change.old else None
            if rebased is None:
                raise StalePlanError(f"{record} changed after the plan was made", "try again") from error
            record = rebased


def as_hand_written(manifest: Manifest) -> Manifest:
    """Return the record of an update key as a hand-written one. Otherwise, the history would credit edits to the key."""
    metadata = dict(manifest["metadata"])
    for section in ("labels", "annotations"):
        metadata[section] = {
            name: text for name, text in metadata.get(section, {}).items() if name not in DYNAMIC_METADATA
        }
    return manifest | {"metadata": metadata}


async def _rebase(client: Client, record: Record, old: Record) -> Record | None:
    """Prepare to retry a write that got a Conflict: return `record` with the RecordSet's current metadata.

    Return None if a retry is not safe, because the RecordSet was recreated or its spec or labels were edited since
    `old` was read, or because someone else has also edited an annotation that `record` changes, such as the comment.
    """
    stored = await client.get(RECORD_SETS, **record.key._asdict())
    read, wanted, live = old.meta, record.meta, parse_meta(stored)
    is_edited = (read.uid, read.generation, read.labels) != (live.uid, live.generation, live.labels)
    if is_edited or wanted.resource_version == live.resource_version:
        return None
    rebased = replace(
        record, manifest=record.manifest | {"metadata": stored["metadata"] | {"labels": dict(wanted.labels)}}
    )
    before, after, now = (each.manifest["metadata"].get("annotations") or {} for each in (old, record, rebased))
    for name in (each for each in before | after if before.get(each) != after.get(each)):
        if now.get(name) not in (before.get(name), after.get(name)):
            return None
        rebased = rebased.with_annotation(name, after.get(name, ""))
    return rebased


async def _delete(client: Client, record: Record, manager: str | None, *, dry_run: bool) -> None:
    key, version = record.key._asdict(), record.meta.resource_version
    if KEEP_RECORDS in record.meta.annotations and not dry_run:  # An undo was interrupted before it could release them.
        patch = {"metadata": {"resourceVersion": version, "annotations": {KEEP_RECORDS: None}}}
        record = replace(record, manifest=await client.patch_merge(RECORD_SETS, patch, **key))
        version = record.meta.resource_version
    if manager and not dry_run:
        # If the annotations cannot be set, delete anyway. The history then lacks the author, and a mass deletion is held.
        with suppress(Forbidden, Invalid, NotFound):
            version = parse_meta(await announce_deletion(client, record, manager)).resource_version
    with suppress(NotFound):
        await client.delete(RECORD_SETS, **key, resource_version=version, dry_run=dry_run)


async def announce_deletion(client: Client, record: Record, manager: str) -> Manifest:
    """Note who is about to delete a RecordSet, and in which action. Kubernetes records neither.

    The user has seen this deletion in a plan, so deletion protection is told not to ask again.
    """

    async def annotate(annotations: dict[str, str]) -> Manifest:
        patch = {"metadata": {"resourceVersion": record.meta.resource_version, "annotations": annotations}}
        return await client.patch_merge(RECORD_SETS, patch, **record.key._asdict())

    action = current_action()
    stamp = action.annotation(manager, DELETION) | {CONFIRM_DELETION: record.meta.uid}
    if action.may_name_remover:
        with suppress(Forbidden):
            return await annotate(stamp | {DELETED_BY_ANNOTATION: manager})
        action.may_name_remover = False
    return await annotate(stamp)


async def _create(client: Client, manifest: Manifest, manager: str | None, *, dry_run: bool) -> Manifest:
    # Use server-side apply, so that the field manager of `dns-api apply` owns the fields. A later `dns-api apply` would
    # otherwise need --force to change them.
    if manager == APPLY_MANAGER:
        return await client.apply(RECORD_SETS, with_core_finalizer(manifest), manager=manager, dry_run=dry_run)
    return await client.create(RECORD_SETS, manifest, dry_run=dry_run, field_manager=manager)


def find_overridden_copies(record_sets: Sequence[Manifest], new: Sequence[Record]) -> list[Manifest]:
    """Return the copies of included records that the manager deletes once the `new` records exist."""
    types: dict[object, list[RecordType]] = {}
    for each in (each for each in new if not each.disabled):
        types.setdefault((each.zone_key, each.name), []).append(each.type)
    copies = (each for each in map(StoredRecordSet, record_sets) if each.is_included)
    return [
        dict(copy.manifest)
        for copy in copies
        for own in types.get((copy.zone_key, copy.name), ())
        if overrides(own, copy.type)
    ]


async def apply_changes(
    client: Client,
    changes: Sequence[Change],
    manager: str | None = None,
    *,
    on_progress: ProgressCallback = ignore_progress,
) -> list[Change]:
    """Write changes and return them as stored. Raises StalePlanError after a concurrent edit.

    Deletions come last. If a new CNAME replaces an A record, the CNAME then already exists when the A record is
    deleted, and the provider can swap the two in one step.
    """
    changes = split_replacements(changes)
    writes = [each for each in changes if each.new]
    deletions = [each for each in changes if not each.new]
    write, deleter = partial(_write, client, manager=manager), BulkWriter(DELETED, len(deletions), on_progress)
    with as_one_action():
        written = await write_all(write, writes, "record sets saved", on_progress)
        created = [each.record for each in written if not each.old]
        replaced = {each.fqdn for each in created}
        predecessors = [each for each in deletions if each.record.fqdn in replaced]
        await _delete_predecessors(client, deleter, predecessors, created, manager)
        await deleter.write(write, [each for each in deletions if each.record.fqdn not in replaced])
    return written + deletions


async def check_changes(client: Client, changes: Sequence[Change], manager: str | None = None) -> list[Change]:
    """Send changes to the API server as a dry run, and return them as the API server would store them.

    Raises CommandError or KubeError if the API server would reject a change.
    """
    check = partial(_write, client, manager=manager, dry_run=True)
    return await send_all(check, split_replacements(changes))


async def _delete_predecessors(
    client: Client, deleter: BulkWriter, deletions: Sequence[Change], created: Sequence[Record], manager: str | None
) -> None:
    """Make the `deletions`, after waiting until the `created` RecordSets at the same names are ready to replace them.

    A new RecordSet is ready if it is accepted, or has RecordSetConflict, which the deletion is expected to end. After
    any other rejection or a timeout, keep the old records and raise CommandError.
    """
    vacated = {each.record.fqdn for each in deletions}
    waiting = [each for each in created if each.fqdn in vacated]
    freed: set[str] = set()

    async def delete(deletion: Change) -> None:
        await _write(client, deletion, manager)
        freed.add(deletion.record.fqdn)

    try:
        manifests = [each.manifest for each in waiting]
        if unmet := await wait_for(client, RECORD_SETS, manifests, _can_take_over, REPLACEMENT_TIMEOUT_S):
            raise CommandError(f"the existing records are kept because of {unmet[0]}")
        await deleter.write(delete, deletions)
    except CommandError, KubeError:
        # Delete the new RecordSets whose predecessors still exist. Otherwise, such a RecordSet would take over the name
        # unexpectedly, whenever someone deletes the old records.
        successors = [Change(each, None) for each in waiting if each.fqdn not in freed]
        await write_all(partial(_write, client), successors, DELETED, ignore_progress)
        raise


async def discard_rejected(client: Client, changes: Sequence[Change]) -> list[Record]:
    """Delete and return the RecordSets that `changes` created and that have been rejected.

    A rejected RecordSet that stays could take effect unexpectedly later, for example when a conflict ends.
    """
    created = [each.record for each in changes if not each.old]
    rejected = []
    for record in created:
        stored = await client.get(RECORD_SETS, **record.key._asdict())
        if parse_conditions(stored).is_rejected and summarize_status(stored) != ObjectStatus.FALLBACK:
            rejected.append(record)
    return [(await _write(client, Change(each, None))).record for each in rejected]


def _can_take_over(obj: Manifest | None) -> WaitState:
    ready = ConditionGoal("Accepted").evaluate(obj).reached
    return WaitState(True) if ready or (obj and summarize_status(obj) == Reason.RECORD_SET_CONFLICT) else is_served(obj)


def is_served(obj: Manifest | None) -> WaitState:
    """Return the state of a wait for a Zone or RecordSet to be served. A rejection or deletion ends the wait."""
    if obj is None:
        return WaitState(False, "it was deleted", terminal=True)
    status = summarize_status(obj)
    if status in (ObjectStatus.LIVE, ObjectStatus.DISABLED, ObjectStatus.FALLBACK):
        return WaitState(True)
    reason = next(iter(pending_reasons(obj, plain=True)), status)
    if status == Reason.NOT_ALLOWED_BY_ZONE:  # A tenant cannot look up the grants in the Zone.
        reason += " Ask the Zone's owner which names and types your namespace can use"
        if lacks_grant(obj):
            spec, namespace = obj["spec"], obj["metadata"]["namespace"]
            command = format_grant_command(ObjectKey(*zone_ref_key(obj)), namespace, spec["name"], [spec["type"]])
            reason += f", or to grant this one with {command}"
        reason += "."
    # A RecordSet that overrides an included record is in conflict until the manager has deleted the copy of that
    # record. This conflict is temporary, so keep waiting.
    is_overriding = status == Reason.RECORD_SET_CONFLICT and f"/{COPY_PREFIX}" in reason
    return WaitState(False, reason, parse_conditions(obj).is_rejected and not is_overriding)


async def wait_for_changes(
    client: Client,
    changes: Sequence[Change],
    timeout_s: float,
    on_progress: ProgressCallback = ignore_progress,
    observe: Observe = lambda _: None,
) -> list[str]:
    """Wait until the result of `apply_changes` is served. Returns a message for each RecordSet that is not."""
    deleted = [each.record.manifest for each in changes if not each.new]
    if len(deleted) == len(changes):
        return await wait_until_deleted(client, deleted, timeout_s, on_progress, observe)
    # Watch the deleted RecordSets from the start, because one whose deletion is held says so only briefly before it goes.
    deletions = asyncio.create_task(wait_until_deleted(client, deleted, timeout_s, ignore_progress, observe))
    try:
        return await _wait_until_served(client, changes, timeout_s, on_progress, observe) or await deletions
    finally:
        deletions.cancel()
        await asyncio.gather(deletions, return_exceptions=True)


async def _wait_until_served(
    client: Client, changes: Sequence[Change], timeout_s: float, on_progress: ProgressCallback, observe: Observe
) -> list[str]:
    vacated = {name for each in changes if each.removes_records for name in _name_and_hostnames(each.record.manifest)}

    unresolved: list[Manifest] = []

    def check(obj: Manifest | None) -> WaitState:
        if obj:
            observe(obj)
        if obj and _is_unresolved_alias(obj):
            unresolved.append(obj)
            return WaitState(True)
        # A new RecordSet is in conflict until the RecordSet that it replaces is gone. Keep waiting in that case.
        waiting = (
            obj
            and vacated
            and not vacated.isdisjoint(_name_and_hostnames(obj))
            and summarize_status(obj) == Reason.RECORD_SET_CONFLICT
        )
        return replace(is_served(obj), terminal=False) if waiting else is_served(obj)

    written = [each.new.manifest for each in changes if each.new]
    unserved = await wait_for(
        client, RECORD_SETS, written, check, timeout_s, partial(on_progress, "record sets served")
    )
    # Give the aliases whose target did not resolve a short extra wait, because the target may have been created by the
    # same changes. If not, the target probably does not exist, and the full timeout would not help.
    return unserved + await wait_for(client, RECORD_SETS, unresolved, is_served, min(timeout_s, ALIAS_GRACE_S))


async def wait_until_deleted(
    client: Client,
    record_sets: Sequence[Manifest],
    timeout_s: float,
    on_progress: ProgressCallback,
    observe: Observe = lambda _: None,
) -> list[str]:
    """Wait until deleted RecordSets are gone. Returns a message for each that is not."""
    on_count = partial(on_progress, "record sets removed")
    return await wait_for(client, RECORD_SETS, record_sets, DeletionGoal(observe).evaluate, timeout_s, on_count)


def _is_unresolved_alias(obj: Manifest) -> bool:
    is_alias = "alias" in obj["spec"].get("options", {})
    return is_alias and summarize_status(obj) == Reason.PROVIDER_UNAVAILABLE


def _name_and_hostnames(obj: Manifest) -> tuple[str, ...]:
    spec = obj["spec"]
    return spec["name"], *hostnames_of(spec["name"], spec["type"])
