"""Giving a record set another name. A RecordSet's `spec.name` is immutable, so a new RecordSet replaces the old one."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from controllers.api.condition import Reason
from controllers.api.group import RECORD_SETS
from dns_api.operations.change.proposal import Effect, Proposal, Wait, WriteContext
from dns_api.operations.change.records import Change, apply_changes, is_served
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.steps import WriteRecords
from dns_api.operations.change.waiting import unless_blocked
from dns_api.operations.output.errors import CommandError, NotInEffectError
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record, StoredRecordSet
from dns_api.operations.read.waiting import wait_for
from lib.kube.errors import KubeError
from lib.kube.objects import Manifest


class UnfinishedRenameError(CommandError):
    """The new RecordSet is saved, and the old one has not been deleted."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RenameRecord(WriteRecords):
    """Create the RecordSet `new`, and delete `old` once `new` is Programmed.

    Wherever this step is interrupted, at least one of the two names resolves.
    """

    zone: StoredZone
    old: Record
    new: Record

    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.RENAME, f"{self.old} to {self.new.fqdn}")]

    async def write(self, context: WriteContext) -> Wait:
        """Raise UnfinishedRenameError if both RecordSets remain. After any other error, only the old one exists."""
        (created,) = await apply_changes(context.client, [Change(None, self.new)], self.manager)
        try:
            problems = await self._await_programmed(context, created.record)
            if not problems:
                deletion = Effect(self.zone, [Change(self.old, None)])
                return await WriteRecords([deletion], self.manager).write(context)
            is_refused = _is_refused(await context.client.get(RECORD_SETS, **self.new.key._asdict()))
            if is_refused:  # The new RecordSet would otherwise take the name at some later time.
                await apply_changes(context.client, [Change(created.record, None)], self.manager)
        except CommandError as error:
            raise self._unfinished(error.problem) from error
        except KubeError as error:
            raise self._unfinished(error.message) from error
        if is_refused:
            raise CommandError(f"{self.new} was rejected, so {self.old} keeps its name\n  {problems[0]}")
        raise self._unfinished(problems[0])

    async def _await_programmed(self, context: WriteContext, created: Record) -> list[str]:
        """Return why the new RecordSet is not Programmed, or an empty list if it is."""

        def check(obj: Manifest | None) -> WaitState:
            return replace(is_served(obj), terminal=obj is None or _is_refused(obj))

        waiting = wait_for(context.client, RECORD_SETS, [created.manifest], check, context.timeout_s)
        try:
            return await unless_blocked(context.client, self.zone, waiting, context.timeout_s)
        except NotInEffectError:
            return ["the zone has a change that needs approval"]

    def _unfinished(self, cause: str) -> UnfinishedRenameError:
        problem = f"{self.new} is saved, but {self.old} has not been deleted ({cause.removesuffix('.')})"
        return UnfinishedRenameError(problem, "delete the old record once the new one is Live")


def _is_refused(obj: Manifest) -> bool:
    """Return whether the manager has rejected a RecordSet, or the provider has someone else's record at its name."""
    stored = StoredRecordSet(obj)
    return stored.is_rejected or stored.reason == Reason.PROVIDER_CONFLICT


def propose_rename(zone: StoredZone, old: Record, new: Record, manager: str) -> Proposal:
    """Propose to replace `old` with the result of `ZoneEditor.copy_to`. Raises CommandError for a managed record."""
    # The owner would create the old record again, and would never update or delete the new one.
    if old.owner:
        raise CommandError(f"{old} cannot be renamed, because it is managed by {old.owner.name}", old.owner.hint)
    note = f"{new} is created first. {old} is deleted only once the provider has the new record."
    effect = Effect(zone, [Change(None, new), Change(old, None)])
    return Proposal([RenameRecord([effect], manager, zone=zone, old=old, new=new)], notes=[note], is_entered=True)
