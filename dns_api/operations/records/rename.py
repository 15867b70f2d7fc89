"""Giving a record set another name. A RecordSet's `spec.name` is immutable, so a new RecordSet replaces the old one."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import override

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
    """Create the RecordSets `new`, update the `referrers` once those are Programmed, and then delete `old`.

    An alias has two RecordSets, and any other record has one. Wherever this step is interrupted, at least one of the two
    names resolves, and so does each referrer.
    """

    zone: StoredZone
    old: Sequence[Record]
    new: Sequence[Record]
    referrers: Sequence[Effect] = ()

    @override
    def deeds(self) -> Sequence[Deed]:
        renames = [Deed(Verb.RENAME, f"{old} to {new.fqdn}") for old, new in zip(self.old, self.new, strict=True)]
        return [*renames, *WriteRecords(self.referrers, self.manager).deeds()]

    def with_referrers(self, referrers: Sequence[Effect]) -> RenameRecord:
        own = [
            change for each in (*self.edits, *referrers) if each.zone.key == self.zone.key for change in each.changes
        ]
        others = [each for each in referrers if each.zone.key != self.zone.key]
        return replace(self, edits=[Effect(self.zone, own), *others], referrers=referrers)

    @override
    async def write(self, context: WriteContext) -> Wait:
        """Raise UnfinishedRenameError if both names remain. After any other error, only the old one exists."""
        client = context.client
        creations = [Change(None, each) for each in self.new]
        created = [each.record for each in await apply_changes(client, creations, self.manager)]
        try:
            problems = await self._await_programmed(context, created)
            if not problems:
                return await self._leave_old_name(context)
            is_refused = any([_is_refused(await client.get(RECORD_SETS, **each.key._asdict())) for each in created])
            if is_refused:  # The new RecordSet would otherwise take the name at some later time.
                await apply_changes(client, [Change(each, None) for each in created], self.manager)
        except CommandError as error:
            raise self._unfinished(error.problem) from error
        except KubeError as error:
            raise self._unfinished(error.message) from error
        if is_refused:
            raise CommandError(f"{self.new[0]} was rejected, so {self.old[0]} keeps its name\n  {problems[0]}")
        raise self._unfinished(problems[0])

    async def _leave_old_name(self, context: WriteContext) -> Wait:
        if self.referrers:
            wait = await WriteRecords(self.referrers, self.manager).write(context)
            await wait(context.timeout_s)
        deletion = Effect(self.zone, [Change(each, None) for each in self.old])
        return await WriteRecords([deletion], self.manager).write(context)

    async def _await_programmed(self, context: WriteContext, created: Sequence[Record]) -> list[str]:
        """Return why the new RecordSets are not Programmed, or an empty list if they are."""

        def check(obj: Manifest | None) -> WaitState:
            return replace(is_served(obj), terminal=obj is None or _is_refused(obj))

        waiting = wait_for(context.client, RECORD_SETS, [each.manifest for each in created], check, context.timeout_s)
        try:
            return await unless_blocked(context.client, self.zone, waiting, context.timeout_s)
        except NotInEffectError:
            return ["the zone has a change that needs approval"]

    def _unfinished(self, cause: str) -> UnfinishedRenameError:
        problem = f"{self.new[0]} is saved, but {self.old[0]} has not been deleted ({cause.removesuffix('.')})"
        return UnfinishedRenameError(problem, "delete the old record once the new one is Live")


def _is_refused(obj: Manifest) -> bool:
    """Return whether the manager has rejected a RecordSet, or the provider has someone else's record at its name."""
    stored = StoredRecordSet(obj)
    return stored.is_rejected or stored.reason == Reason.PROVIDER_CONFLICT


def propose_rename(zone: StoredZone, old: Sequence[Record], new: Sequence[Record], manager: str) -> Proposal:
    """Propose to replace `old` with the results of `ZoneEditor.copy_to`. Raises CommandError for a managed record."""
    for record in old:
        # The owner would create the old record again, and would never update or delete the new one.
        if owner := record.owner:
            raise CommandError(f"{record} cannot be renamed, because it is managed by {owner.name}", owner.hint)
    note = f"{new[0].fqdn} is created first. {old[0].fqdn} is deleted only once the provider has the new record."
    effect = Effect(zone, [*(Change(None, each) for each in new), *(Change(each, None) for each in old)])
    return Proposal([RenameRecord([effect], manager, zone=zone, old=old, new=new)], notes=[note], is_entered=True)
