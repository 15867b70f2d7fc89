"""The steps that many operations share: writing RecordSets, and patching or awaiting a Zone."""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Final, override

from controllers.api.group import ZONES
from dns_api.operations.change.action import current_action
from dns_api.operations.change.diff import Row, Section, compare_changes
from dns_api.operations.change.proposal import Effect, Proposal, Step, Wait, WriteContext
from dns_api.operations.change.record_deeds import describe_changes
from dns_api.operations.change.records import (
    REPLACEMENT_TIMEOUT_S,
    Change,
    apply_changes,
    check_changes,
    wait_for_changes,
)
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.waiting import as_wait, wait_for_all, wait_unless_blocked
from dns_api.operations.output.errors import StalePlanError
from dns_api.operations.output.notices import warn
from dns_api.operations.output.progress import ignore_progress
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import ObjectStatus, Record, find_owner, short_name
from dns_api.operations.read.switches import find_health_warnings
from dns_api.operations.read.waiting import wait_for
from lib.kube.client import Client
from lib.kube.errors import Conflict
from lib.kube.objects import Manifest, ObjectKey, ResourceRef
from lib.zonemodel.hostname import hostnames_of

_WRITE_ATTEMPTS: Final = 10
ZONE_MANAGER: Final = "dns-api-zone"


@dataclass(frozen=True, slots=True)
class WriteRecords(Step):
    """A step that creates, updates and deletes RecordSets in one or more zones.

    Attributes:
        manager: The field manager, which the history shows as the author.
        discards_rejected: Whether to delete a new RecordSet again if the core controller rejects it. A rejected
            RecordSet that stays could take effect unexpectedly later, for example when a conflict ends.
    """

    edits: Sequence[Effect]
    manager: str
    discards_rejected: bool = False

    @property
    def changes(self) -> list[Change]:
        return [change for each in self.edits for change in each.changes]

    @property
    @override
    def is_empty(self) -> bool:
        return not self.changes

    @property
    @override
    def is_undoable(self) -> bool:
        return True

    @override
    def deeds(self) -> Sequence[Deed]:
        return describe_changes(self.changes)

    @override
    def effects(self) -> Sequence[Effect]:
        return self.edits

    @override
    def sections(self) -> Sequence[Section]:
        if len(self.edits) == 1:
            return [Section(compare_changes(self.changes))]
        return [Section(compare_changes(each.changes), f"Zone {short_name(each.zone.key)}") for each in self.edits]

    @override
    def manifests(self) -> Sequence[Manifest]:
        return [each.new.manifest for each in self.changes if each.new]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        first, _ = split_phases(await check_changes(client, self.changes, self.manager))
        return first

    @override
    async def write(self, context: WriteContext) -> Wait:
        client = context.client
        # Write the creations first. The updates and deletions are then close together in time, so that the change guard
        # counts them together.
        first, late = split_phases(sorted(self.changes, key=lambda each: each.old is not None))
        written = await apply_changes(client, first, self.manager, on_progress=context.on_progress)
        if late:
            # Wait until the tenants' new records are served. Pass the deletions too: a new record can be in conflict
            # with a record that is still being deleted, and that conflict must not end the wait.
            created_or_deleted = [each for each in written if not each.old or not each.new]
            await wait_for_changes(client, created_or_deleted, REPLACEMENT_TIMEOUT_S)
            written += await apply_changes(client, late, self.manager, on_progress=context.on_progress)
        return partial(self._wait, context, written)

    async def _wait(self, context: WriteContext, written: Sequence[Change], timeout_s: float) -> None:
        client = context.client
        # The waits of several zones run side by side, so their counts would alternate.
        on_progress = context.on_progress if len(self.edits) == 1 else ignore_progress

        async def wait_for_zone(zone: StoredZone) -> None:
            own = [each for each in written if each.record.zone_key == zone.key]
            await wait_unless_blocked(
                client, zone, own, timeout_s, discard=self.discards_rejected, on_progress=on_progress
            )

        await wait_for_all([partial(wait_for_zone, each.zone) for each in self.edits])
        # Only the manager knows which addresses health checks may contact. So read these warnings from the status of
        # the RecordSets, now that the manager has processed them.
        for text in await find_health_warnings(client, [each.new.manifest for each in written if each.new]):
            warn(text)


def propose_edit(zone: StoredZone, changes: Sequence[Change], manager: str) -> Proposal:
    """Return a proposal that writes the changes which a `ZoneEditor` has built for one zone."""
    step = WriteRecords([Effect(zone, changes)], manager, discards_rejected=len(changes) == 1)
    return Proposal([step], is_entered=True)


def split_phases(writes: Sequence[Change]) -> tuple[list[Change], list[Change]]:
    """Split writes into those to make first, and those that must wait until the first have taken effect.

    The Zone's namespace can add records to a hostname that a tenant holds, but a tenant cannot add records to a
    hostname of the Zone's namespace. Suppose that `platform` owns the Zone, and a change creates `www A` in `shop` and
    `www AAAA` in `platform`. The RecordSet of `platform` must then wait, or the RecordSet of `shop` could be rejected.
    """
    created = [each for each in writes if not each.old]
    of_tenants = {name for each in created if not _is_of_zone_owner(each) for name in _hostnames(each)}
    late = [each for each in created if _is_of_zone_owner(each) and not of_tenants.isdisjoint(_hostnames(each))]
    late_keys = {each.record.key for each in late}
    return [each for each in writes if each.record.key not in late_keys], late


def _is_of_zone_owner(change: Change) -> bool:
    return change.record.key.namespace == change.record.zone_key.namespace


def _hostnames(change: Change) -> tuple[str, ...]:
    return hostnames_of(change.record.name, change.record.type)


@dataclass(frozen=True, slots=True)
class PatchZone(Step):
    """A step that changes some fields of a Zone's spec.

    Attributes:
        result: The Zone as it will be after the patch.
        until: A function that waits until the patch is in effect. It takes the stored Zone and a timeout in seconds,
            and returns a message for each remaining problem.
    """

    zone: StoredZone
    result: StoredZone
    patch: Manifest
    rows: Sequence[Row] = ()
    until: Callable[[Client, StoredZone, float], Awaitable[list[str]]] | None = None

    @classmethod
    async def build(cls, client: Client, zone: StoredZone, patch: Manifest, *, force: bool) -> PatchZone:
        """Build the step for a merge patch of a Zone's spec, using a dry run to compute the result.

        Raises KubeError, or CommandError if a tool such as a GitOps controller manages the Zone and `force` is not set.
        """
        result = await client.patch_merge(ZONES, {"spec": patch}, **zone.key._asdict(), dry_run=True)
        step = cls(zone, StoredZone.parse(result), patch)
        if not step.is_empty and (owner := find_owner(zone.manifest)):
            owner.require_editable(f"Zone {zone.key}", force)
        return step

    def propose(self, notes: Sequence[str] = ()) -> Proposal:
        return Proposal(
            [self], notes=[f"The settings of {self.zone.domain} are unchanged."] if self.is_empty else notes
        )

    def showing(self, label: str, describe: Callable[[StoredZone], str]) -> PatchZone:
        """Return this step with a row that shows one setting before and after the patch, if the setting changes."""
        row = Row(label, "", [describe(self.zone)], [describe(self.result)])
        return replace(self, rows=[*self.rows, row]) if row.is_changed else self

    @property
    @override
    def is_empty(self) -> bool:
        return not self._changes_spec and self.until is None

    @property
    def _changes_spec(self) -> bool:
        return self.zone.spec.declared != self.result.spec.declared

    @property
    @override
    def follows_later(self) -> bool:
        return self._changes_spec and self.until is None

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.SAVE, f"the settings of {self.zone.domain}")] if self._changes_spec else []

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone, versions=(self.zone, self.result))]

    @override
    def sections(self) -> Sequence[Section]:
        return [Section(self.rows, f"Settings of {self.zone.domain}")]

    @override
    def manifests(self) -> Sequence[Manifest]:
        return [self.result.manifest]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()  # `build` has already validated the patch in a dry run.

    @override
    async def write(self, context: WriteContext) -> Wait | None:
        stored = await self.store(context.client)
        return as_wait(partial(self.until, context.client, stored)) if self.until else None

    async def store(self, client: Client) -> StoredZone:
        """Write the patch and return the stored Zone. A step that contains this step can call this too.

        Raises StalePlanError if someone has changed the Zone's spec since the plan was made.
        """
        # A merge patch replaces whole lists. If the patch were applied to a newer spec, it could restore a grant that
        # someone has just revoked. So patch only while the spec is the one that the plan was made from.
        key = self.zone.key
        for _ in range(_WRITE_ATTEMPTS):
            live = StoredZone.parse(await client.get(ZONES, **key._asdict()))
            if (live.meta.uid, live.spec) != (self.zone.meta.uid, self.zone.spec):
                break
            patch = {"metadata": {"resourceVersion": live.meta.resource_version}, "spec": self.patch}
            if self._changes_spec:
                patch = current_action().stamp_patch(patch, live.meta.generation, ZONE_MANAGER)
            with suppress(Conflict):  # A controller may have written the Zone's status in between. Try again.
                return StoredZone.parse(await client.patch_merge(ZONES, patch, **key._asdict()))
        raise StalePlanError(f"Zone {key} changed after the plan was made", "try again")


@dataclass(frozen=True, slots=True)
class AwaitRecords(Step):
    """A step that writes nothing, and only waits until earlier edits and deletions of RecordSets are served.

    Suppose that the change guard blocks a deletion, and a script repeats the command. Nothing is left to write, but DNS
    still answers with the record. With this step, the second run ends like the first.
    """

    zone: StoredZone
    records: Sequence[Record]

    @classmethod
    def if_unfinished(cls, zone: StoredZone, records: Iterable[Record]) -> list[AwaitRecords]:
        """Return a step for those of `records` whose earlier values may still be served, if there are any."""
        finished = (ObjectStatus.LIVE, ObjectStatus.DISABLED, ObjectStatus.FALLBACK)
        edited = (each for each in records if each.meta.deleting or each.meta.generation > 1)
        unfinished = [each for each in edited if each.status not in finished]
        return [cls(zone, unfinished)] if unfinished else []

    @override
    def deeds(self) -> Sequence[Deed]:
        return ()

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone)]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()

    @override
    async def write(self, context: WriteContext) -> Wait:
        changes = [Change(each, None if each.meta.deleting else each) for each in self.records]
        return partial(wait_unless_blocked, context.client, self.zone, changes)


@dataclass(frozen=True, slots=True)
class AwaitZone(Step):
    """A step that writes nothing, and only waits until a Zone passes `check`.

    Suppose that a user repeats a command whose change is already saved. With this step, the second run still waits for
    the change to take effect, and so ends like an uninterrupted first run.

    Attributes:
        is_declared: Whether the user asked to create this Zone, so that `manifests` includes the Zone.
    """

    zone: StoredZone
    check: Callable[[Manifest | None], WaitState]
    is_declared: bool = False

    @override
    def deeds(self) -> Sequence[Deed]:
        return ()

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone)]

    @override
    def manifests(self) -> Sequence[Manifest]:
        return [self.zone.manifest] if self.is_declared else []

    @override
    async def preview_objects(self, client: Client) -> Sequence[Manifest]:
        return ()

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()

    @override
    async def write(self, context: WriteContext) -> Wait:
        return as_wait(partial(wait_for, context.client, ZONES, [self.zone.manifest], self.check))


async def patch_settings(
    client: Client, ref: ResourceRef, key: ObjectKey, spec: Manifest, *, dry_run: bool
) -> Manifest:
    """Apply a merge patch to the spec of a Zone or a ZoneClass, as a part of the current action."""
    patch = {"spec": spec}
    if not dry_run:
        # The mark counts only for the generation that it names, so it must not be left by a patch that changes nothing.
        live = await client.get(ref, **key._asdict())
        if (await client.patch_merge(ref, patch, **key._asdict(), dry_run=True))["spec"] != live["spec"]:
            patch = current_action().stamp_patch(patch, live["metadata"]["generation"], ZONE_MANAGER)
    return await client.patch_merge(ref, patch, **key._asdict(), dry_run=dry_run)
