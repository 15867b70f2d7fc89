"""The steps with which a sync writes RecordSets."""

from collections.abc import Sequence
from dataclasses import dataclass, fields, replace
from typing import override

from dns_api.operations.change.diff import Section
from dns_api.operations.change.proposal import Effect, Step, WriteContext
from dns_api.operations.change.records import Change, apply_changes, check_changes, split_replacements
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.imports.apply import ImportRecords
from dns_api.operations.imports.convergence import Convergence
from dns_api.operations.read.store import short_name
from dns_api.operations.sync.state import FIELD_MANAGER
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class SyncRecords(ImportRecords):
    """The records of one zone among several.

    Attributes:
        is_zone_changed: Whether an earlier step writes the Zone, its class or the records' namespace. Neither a dry run
            nor the prediction for an edit would know of that, so both are left out.
    """

    is_zone_changed: bool = False

    @classmethod
    def of(cls, step: ImportRecords, *, is_chosen: bool, is_zone_changed: bool) -> SyncRecords:
        # A record that was refused earlier is a leftover. Waiting for it would fail every merge that changes others.
        refused = find_refused(step.records)
        records = replace(step.records, unchanged=[each for each in step.records.unchanged if each.key not in refused])
        values = {each.name: getattr(step, each.name) for each in fields(step)}
        return replace(cls(**values), records=records, is_chosen=is_chosen, is_zone_changed=is_zone_changed)

    @override
    def deeds(self) -> Sequence[Deed]:
        names = {str(each.record) for each in self.records.changes}
        # A result lists equal deeds once, and two zones can both save two record sets.
        return [
            each if each.subject in names else replace(each, subject=f"{each.subject} in {self.zone.domain}")
            for each in super().deeds()
        ]

    @override
    def effects(self) -> Sequence[Effect]:
        return [replace(each, is_from_directory=True) for each in super().effects()]

    @override
    def sections(self) -> Sequence[Section]:
        return [Section(self.rows, f"Zone {short_name(self.zone.key)}")]

    @override
    def assume_valid(self) -> Sequence[Change]:
        changes = () if self.is_zone_changed else split_replacements(self.records.changes)
        return list(map(_with_next_generation, changes))

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return () if self.is_zone_changed else await super().validate(client, is_thorough=is_thorough)


def _with_next_generation(change: Change) -> Change:
    old, new = change.old, change.new
    if old is None or new is None or old.manifest["spec"] == new.manifest["spec"]:
        return change
    metadata = new.manifest["metadata"] | {"generation": old.meta.generation + 1}
    return replace(change, new=replace(new, manifest=new.manifest | {"metadata": metadata}))


@dataclass(frozen=True, slots=True)
class MarkRecords(Step):
    """Annotate RecordSets whose records stay as they are. `taken_over` of them were not the directory's before."""

    changes: Sequence[Change]
    domain: str
    taken_over: int

    @property
    @override
    def is_empty(self) -> bool:
        return not self.changes

    @override
    def deeds(self) -> Sequence[Deed]:
        subject = f"{pluralize(self.taken_over, 'equal record set')} in {self.domain}"
        return [Deed(Verb.TAKE_OVER, subject)] if self.taken_over else []

    @override
    def effects(self) -> Sequence[Effect]:
        return ()

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        await check_changes(client, self.changes[:1], FIELD_MANAGER)
        return ()

    @override
    async def write(self, context: WriteContext) -> None:
        await apply_changes(context.client, self.changes, FIELD_MANAGER, on_progress=context.on_progress)


def find_refused(records: Convergence) -> set[ObjectKey]:
    """Return the RecordSets that are as the directory says, and that will still be refused after the changes.

    Suppose that a sync was killed after it wrote `www CNAME`, and before it deleted `www A`. The CNAME is refused only
    until the next run deletes the address.
    """
    vacated = {each.old.name for each in records.changes if each.old and each.new is None}
    return {each.key for each in records.unchanged if each.is_rejected and each.name not in vacated}
