"""The steps that many operations share: writing RecordSets, and patching or awaiting a Zone."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from controllers.api.group import ZONES
from kube.client import Client
from kube.errors import Conflict
from kube.objects import Manifest
from operations.change.diff import Row, Section, compare_changes
from operations.change.proposal import Effect, Proposal, Step, Wait, WriteContext
from operations.change.records import REPLACEMENT_TIMEOUT_S, Change, apply_changes, check_changes, wait_for_changes
from operations.change.waiting import as_wait, wait_for_all, wait_unless_blocked
from operations.output.errors import StalePlanError
from operations.output.notices import warn
from operations.read.conditions import WaitState
from operations.read.objects import StoredZone
from operations.read.store import find_owner, short_name
from operations.read.switches import find_health_warnings
from operations.read.waiting import wait_for
from zonemodel.hostname import hostnames_of

_WRITE_ATTEMPTS: Final = 10


@dataclass(frozen=True, slots=True)
class WriteRecords(Step):
    """Create, update and delete RecordSets in one or more zones.

    Attributes:
        manager: The field manager, which the history shows as the author.
        discards_rejected: Delete new RecordSets again if the manager rejects them, so that they cannot take effect later.
    """

    edits: Sequence[Effect]
    manager: str
    discards_rejected: bool = False

    @property
    def changes(self) -> list[Change]:
        return [change for each in self.edits for change in each.changes]

    @property
    def is_empty(self) -> bool:
        return not self.changes

    def effects(self) -> Sequence[Effect]:
        return self.edits

    def sections(self) -> Sequence[Section]:
        if len(self.edits) == 1:
            return [Section(compare_changes(self.changes))]
        return [Section(compare_changes(each.changes), f"Zone {short_name(each.zone.key)}") for each in self.edits]

    def manifests(self) -> Sequence[Manifest]:
        return [each.new.manifest for each in self.changes if each.new]

    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        first, _ = split_phases(await check_changes(client, self.changes, self.manager))
        return first

    async def write(self, context: WriteContext) -> Wait:
        client = context.client
        # Updates and deletions are adjacent, so that the change guard counts them together.
        first, late = split_phases(sorted(self.changes, key=lambda each: each.old is not None))
        written = await apply_changes(client, first, self.manager)
        if late:
            # With the deletions, the wait outlasts a conflict with a record that is still giving up the hostname.
            created_or_deleted = [each for each in written if not each.old or not each.new]
            await wait_for_changes(client, created_or_deleted, REPLACEMENT_TIMEOUT_S)
            written += await apply_changes(client, late, self.manager)
        return partial(self._wait, client, written)

    async def _wait(self, client: Client, written: Sequence[Change], timeout_s: float) -> None:
        async def wait_for_zone(zone: StoredZone) -> None:
            own = [each for each in written if each.record.zone_key == zone.key]
            await wait_unless_blocked(client, zone, own, timeout_s, discard=self.discards_rejected)

        await wait_for_all([partial(wait_for_zone, each.zone) for each in self.edits])
        # Only the manager knows which addresses it may check.
        for text in await find_health_warnings(client, [each.new.manifest for each in written if each.new]):
            warn(text)


def propose_edit(zone: StoredZone, changes: Sequence[Change], manager: str) -> Proposal:
    """Propose changes from a `ZoneEditor`."""
    return Proposal([WriteRecords([Effect(zone, changes)], manager, discards_rejected=len(changes) == 1)])


def split_phases(writes: Sequence[Change]) -> tuple[list[Change], list[Change]]:
    """Return the writes that come first, and those that must wait for them.

    The Zone's namespace can add records to a tenant's hostname, but not the other way around.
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
    """Change some fields of a Zone's spec.

    Attributes:
        result: The Zone as it will be.
        until: Waits for the stored Zone with a timeout in seconds, and returns its problems.
    """

    zone: StoredZone
    result: StoredZone
    patch: Manifest
    rows: Sequence[Row] = ()
    until: Callable[[Client, StoredZone, float], Awaitable[list[str]]] | None = None

    @classmethod
    async def build(cls, client: Client, zone: StoredZone, patch: Manifest, *, force: bool) -> PatchZone:
        """Prepare a merge patch of the spec. Raises CommandError if a tool manages the Zone, or KubeError."""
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
        """Add a row for one setting, if the patch changes it."""
        row = Row(label, "", [describe(self.zone)], [describe(self.result)])
        return replace(self, rows=[*self.rows, row]) if row.is_changed else self

    @property
    def is_empty(self) -> bool:
        return self.zone.spec.declared == self.result.spec.declared and self.until is None

    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone)]

    def sections(self) -> Sequence[Section]:
        return [Section(self.rows, f"Settings of {self.zone.domain}")]

    def manifests(self) -> Sequence[Manifest]:
        return [self.result.manifest]

    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()  # `result` comes from a dry run.

    async def write(self, context: WriteContext) -> Wait | None:
        stored = await self.store(context.client)
        return as_wait(partial(self.until, context.client, stored)) if self.until else None

    async def store(self, client: Client) -> StoredZone:
        """Write the patch, as part of this or an enclosing step. Raises StalePlanError if the spec has changed."""
        # A patch replaces whole lists. Applied to a newer spec, it could restore a grant that was just revoked.
        key = self.zone.key
        for _ in range(_WRITE_ATTEMPTS):
            live = StoredZone.parse(await client.get(ZONES, **key._asdict()))
            if (live.meta.uid, live.spec) != (self.zone.meta.uid, self.zone.spec):
                break
            patch = {"metadata": {"resourceVersion": live.meta.resource_version}, "spec": self.patch}
            with suppress(Conflict):  # Its status is written concurrently.
                return StoredZone.parse(await client.patch_merge(ZONES, patch, **key._asdict()))
        raise StalePlanError(f"Zone {key} changed after the plan was made", "try again")


@dataclass(frozen=True, slots=True)
class AwaitZone(Step):
    """Write nothing, and wait until a Zone passes `check`. A repeated command thus ends as the first one would have.

    Attributes:
        is_declared: The user asked for this Zone, so it is among the manifests.
    """

    zone: StoredZone
    check: Callable[[Manifest | None], WaitState]
    is_declared: bool = False

    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone)]

    def manifests(self) -> Sequence[Manifest]:
        return [self.zone.manifest] if self.is_declared else []

    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()

    async def write(self, context: WriteContext) -> Wait:
        return as_wait(partial(wait_for, context.client, ZONES, [self.zone.manifest], self.check))
