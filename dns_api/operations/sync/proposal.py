"""One plan for a whole directory.

The steps are ordered so that a sync can be killed at any write, and even be followed by another commit:

1. The SyncStates are created, and lose the entries that have left the directory. A RecordSet that is still to be
   deleted keeps its annotation, so the next run finds it.
2. The other manifests are applied, and the Zones that only a file declares are created.
3. The RecordSets are written, each together with its digest.
4. The SyncStates get the new digests. Before that, a missing RecordSet is one to create, and not one that was deleted.
"""

import os
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from controllers.api.condition import ConditionStatus
from controllers.api.group import NAMESPACES, ZONE_CLASSES, ZONES
from controllers.api.zone import parse_zone
from controllers.core.state.grant import evaluate_grants
from dns_api.operations.change.builder import ZoneImportError
from dns_api.operations.change.proposal import Proposal, Step
from dns_api.operations.change.review import Plan, review
from dns_api.operations.change.steps import AwaitRecords
from dns_api.operations.history.authors import read_latest_edits
from dns_api.operations.imports.apply import ImportRecords
from dns_api.operations.imports.header import PatchHeader
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.progress import ProgressCallback, ignore_progress
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import ObjectStatus, Record, list_records
from dns_api.operations.sync import report
from dns_api.operations.sync.directory import Directory
from dns_api.operations.sync.edits import Outcome, mark_of
from dns_api.operations.sync.fields import NO_DIGEST
from dns_api.operations.sync.objects import ObjectPlan, format_zone_deletion, plan_objects
from dns_api.operations.sync.state import FILE, SaveState, State, read_states
from dns_api.operations.sync.steps import MarkRecords, SyncRecords, find_refused
from dns_api.operations.sync.targets import TargetFinder, find_duplicates
from dns_api.operations.sync.zone import ZonePlan, plan_zone
from lib.base.text import format_list, pluralize
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import ObjectKey

MAX_ERRORS: Final = 50


@dataclass(frozen=True, slots=True)
class SyncRequest:
    """What the user asks for. `selected` is the namespace that they have named, if any."""

    name: str
    selected: str | None = None
    overwrite: bool = False
    is_dry_run: bool = False
    max_prune_percent: int | None = None


@dataclass(frozen=True, slots=True)
class SyncPlan:
    """A reviewed sync.

    Attributes:
        leftovers: What stays different from the directory, such as an emergency edit.
        differing: The number of people's records and objects that the sync takes over although they differ.
        excess: The error for deleting more than the limit allows, unless the user confirms it.
        remarks: What the only line of a run without changes adds.
        is_partial: Whether a second run must follow, for the aliases that need the ID of a new zone.
    """

    plan: Plan
    leftovers: Sequence[CommandError]
    differing: int
    excess: CommandError | None
    remarks: Sequence[str]
    is_partial: bool

    async def validate(self, client: Client) -> None:
        """Let the API server refuse a write, such as for lack of a permission, before the first one is made."""
        for step in self.plan.proposal.steps:
            await step.validate(client, is_thorough=False)


def _require_usable(errors: Sequence[str]) -> None:
    if errors:
        listed = format_list(list(dict.fromkeys(errors)), MAX_ERRORS, "\n  ")
        raise CommandError(f"nothing was changed, because the directory cannot be used as it is\n  {listed}")


def _find_emptied_files(directory: Directory, states: Iterable[State]) -> Iterator[str]:
    """Yield an error for each file that had records and is no longer recognized, as after a failed download."""
    known = {entry for state in states for entry in state.digests}
    for path in sorted(each for each in directory.skipped if _file_entry(directory, each) in known):
        yield f"{path} had records at the last sync, and has none that can be read now; restore it, or delete the file"


def _file_entry(directory: Directory, path: Path) -> str:
    return FILE + escape_line(os.path.relpath(path, directory.root))


async def plan_sync(
    reader: Reader, directory: Directory, request: SyncRequest, on_progress: ProgressCallback = ignore_progress
) -> SyncPlan:
    """Plan and review a sync, with only the right to read. Raises CommandError or KubeError."""
    _require_usable(directory.errors)
    key = ObjectKey(reader.namespace, request.name)
    states = await read_states(reader, key)
    own_state = states.pop(None, None) or State(key, None)
    _require_usable(list(_find_emptied_files(directory, states.values())))
    objects = await plan_objects(
        reader, directory.documents, own_state, overwrite=request.overwrite, is_dry_run=request.is_dry_run
    )
    _require_usable(objects.errors)
    finder = TargetFinder(reader, objects, request.selected, is_dry_run=request.is_dry_run)
    await finder.add_all(directory.zone_files)
    builder = _Builder(reader, request, objects, on_progress)
    for state in (each for target, each in states.items() if target not in finder.declarations):
        await builder.add_absent(state, finder)
    errors = [*finder.errors, *find_duplicates(list(finder.declarations.values()))]
    _require_usable(errors)

    domains = frozenset(each.zone.domain for each in finder.declarations.values())
    # A parent is created before its children.
    for target, declaration in sorted(
        finder.declarations.items(), key=lambda each: (each[1].zone.domain.count("."), each[0])
    ):
        state = states.get(target) or State(key, target)
        if declaration.destination.is_new and state.digests:
            builder.before.append(
                SaveState(state, state := state.with_digests({}))
            )  # Those records went with their Zone.
        try:
            is_declared = target.zone in objects.zones
            plan = await plan_zone(
                reader, declaration, state, domains, is_declared=is_declared, overwrite=request.overwrite
            )
        except ZoneImportError as error:
            errors.append(f"{declaration.zone.domain}: {error}")
            continue
        paths = [
            *(each.path for each in declaration.files),
            *(directory.paths[each.location] for each in declaration.manifests),
        ]
        plan.digests |= {_file_entry(directory, each): NO_DIGEST for each in paths}
        errors += plan.errors or await builder.add_zone(plan)
    _require_usable(errors)
    return await builder.finish(own_state, directory)


@dataclass(slots=True)
class _Builder:
    """The parts of a SyncPlan. `before`, `steps` and `after` are the steps in their order."""

    reader: Reader
    request: SyncRequest
    objects: ObjectPlan
    on_progress: ProgressCallback
    before: list[Step] = field(default_factory=list)
    steps: list[Step] = field(default_factory=list)
    after: list[Step] = field(default_factory=list)
    plans: list[ZonePlan] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    leftovers: list[CommandError] = field(default_factory=list)

    async def add_absent(self, state: State, finder: TargetFinder) -> None:
        """Handle a target that the directory had at the last sync, and for which it has no records now."""
        assert state.target is not None
        key, namespace = state.target.zone, state.target.namespace
        try:
            zone = await finder.find_zone(key)
        except CommandError as error:
            self.leftovers.append(CommandError(error.problem, f"to forget its records, run `{state.release_command}`"))
            return
        if zone and key in finder.zone_keys:
            await finder.declare(zone, namespace)
            return
        records = await list_records(self.reader.client, [zone], namespace) if zone and not zone.deleting else []
        count = sum(state.has_written(mark_of(each)) for each in records)
        is_owner = key.namespace == namespace
        if zone is None or zone.deleting or not (count or is_owner):
            self.after.append(SaveState(state, None))
            return
        problem = f"the directory has no file for Zone {key} any more, and its {pluralize(count, 'record set')} stay"
        fix = f"to delete the zone, run `{format_zone_deletion(key)}`"
        if not is_owner:
            fix = f"to delete them, keep a file with only `$ORIGIN {zone.domain}.` and sync with --max-prune 100"
        self.leftovers.append(CommandError(problem, f"{fix}; to keep them outside Git, run `{state.release_command}`"))
        self.objects.abandoned.pop((ZONES, key), None)

    async def add_zone(self, plan: ZonePlan) -> list[str]:
        """Add the steps and the report of one target, and return why the manager or the provider would refuse it."""
        self.plans.append(plan)
        zone = plan.declaration.zone
        self._add_steps(plan)
        edits = await read_latest_edits(self.reader.client, zone) if report.has_edits(plan) else {}
        self.leftovers += (*plan.header.leftovers, *report.list_kept_edits(plan, edits))
        self.notes += (*plan.header.notes, *report.list_notes(plan, edits))
        if plan.records.changes or plan.header.is_new:
            self.notes += plan.imported.proposal.notes
            self.warnings += report.list_warnings(plan)
        self._add_unfinished(plan)
        written = [each.new for each in plan.records.changes if each.new]
        return [*[each async for each in self._find_denied(plan, written)], *await self._ask_name_servers(plan)]

    def _add_steps(self, plan: ZonePlan) -> None:
        state, zone = plan.state, plan.declaration.zone
        is_namespace_new = state.directory.namespace in self.objects.new_namespaces
        unmarked = (each for each in plan.decisions.removed if not state.has_written(mark_of(each)))
        needed = {*plan.digests, *(f"{each.name} {each.type}" for each in unmarked)}
        remaining = state.with_digests({name: each for name, each in state.digests.items() if name in needed})
        final = state.with_digests(plan.digests)
        final.build_spec()  # Refuses a zone that is too large.
        is_empty = not (plan.digests or plan.records.changes or state.is_stored)
        if not is_empty:
            self.before.append(SaveState(state, remaining, is_namespace_new))
            self.after.append(SaveState(remaining, final))
        taken_over = sum(each.old is not None and not state.has_written(mark_of(each.old)) for each in plan.marks)
        self.steps.append(MarkRecords(plan.marks, zone.domain, taken_over))
        for step in plan.imported.proposal.steps:
            if not isinstance(step, ImportRecords):
                self.steps.append(step)
            elif step.records.changes or step.rows or plan.declaration.destination.is_new:
                self.steps.append(
                    SyncRecords.of(
                        step, is_chosen=bool(plan.header.request.name), is_zone_changed=self._changes_zone(plan)
                    )
                )

    def _changes_zone(self, plan: ZonePlan) -> bool:
        zone = plan.declaration.zone
        return (
            plan.declaration.destination.is_new
            or zone.key in self.objects.list_written(ZONES)
            or (zone.is_readable and zone.class_key in self.objects.list_written(ZONE_CLASSES))
            or ObjectKey("", plan.declaration.namespace) in self.objects.list_written(NAMESPACES)
        )

    def _add_unfinished(self, plan: ZonePlan) -> None:
        """Wait for what an interrupted sync has written, and report what is refused or held."""
        has_changes = bool(plan.records.changes)
        pending: list[Record] = []
        refused = find_refused(plan.records)
        for record, problem in report.list_unserved(plan):
            if record.key in refused and self._changes_zone(plan):
                continue  # This run may bring the grant that it lacks.
            if record.key in refused or (self.request.is_dry_run and not has_changes):
                self.leftovers.append(problem)
            else:
                pending.append(record)
        if has_changes:
            return  # The step for the changes waits for the zone, and they may take a held change back.
        if block := report.find_block(plan):
            self.leftovers.append(block)
        elif not self.request.is_dry_run:
            deleting = (each for each in plan.conversion.records if each.status is ObjectStatus.DELETING)
            pending += (each for each in deleting if plan.state.has_written(mark_of(each)))
            self.steps += [AwaitRecords(plan.declaration.zone, pending)] if pending else []

    async def _find_denied(self, plan: ZonePlan, written: Sequence[Record]) -> AsyncIterator[str]:
        """Yield an error for each record of a team that the Zone's grants do not allow."""
        zone, namespace = plan.declaration.zone, plan.declaration.namespace
        written = [each for each in written if not each.disabled]
        if not written or namespace == zone.key.namespace:
            return
        labels = await self._read_labels(namespace) if zone.is_readable else None
        if labels is None:
            self.warnings.append(
                f"you cannot read the grants of Zone {zone.key}, so a name outside them fails only in the sync"
            )
            return
        parsed = parse_zone(zone.manifest)
        for record in written:
            result = evaluate_grants(parsed, labels, record.name, record.type)
            if result.status is ConditionStatus.FALSE:
                yield f"{plan.declaration.locate(record.name, record.type)}: {record}: {result.message}"

    async def _read_labels(self, namespace: str) -> Mapping[str, str] | None:
        write = self.objects.list_written(NAMESPACES).get(ObjectKey("", namespace))
        with suppress(Forbidden, NotFound):
            manifest = write.manifest if write else await self.reader.client.get(NAMESPACES, name=namespace)
            return {"kubernetes.io/metadata.name": namespace, **manifest["metadata"].get("labels", {})}
        return None

    async def _ask_name_servers(self, plan: ZonePlan) -> list[str]:
        zone = plan.declaration.zone
        new = [each.new for each in plan.records.changes if each.new and (each.old is None or each.old.is_unpublished)]
        if not new:
            return []
        from dns_api.operations.sync.provider_records import find_provider_records  # Slow to import.
        from dns_api.operations.zones.unmanaged import format_import_command

        found = await find_provider_records(self.reader, zone, plan.conversion.records, new, self.on_progress)
        if found.unchecked:
            names = format_list(found.unchecked, report.MAX_LISTED)
            self.warnings.append(
                f"not checked for records that were made at the provider, because {found.cause}: {names}"
            )
        if not found.taken:
            return []
        fix = f"delete such records at the provider, or first adopt them with `{await format_import_command(self.reader.client, zone)}`"
        errors = [
            f"{plan.declaration.locate(record.name, record.type)}: the provider has {record.fqdn} {rival} already"
            for record, rival in found.taken
        ]
        return [*errors[:-1], f"{errors[-1]}; {fix}"]

    async def finish(self, own_state: State, directory: Directory) -> SyncPlan:
        namespaces, others = await self.objects.build_steps(self.reader)
        if self.objects.digests or own_state.is_stored:
            final = own_state.with_digests(self.objects.digests) if self.objects.digests else None
            self.after.append(SaveState(own_state, final, own_state.directory.namespace in self.objects.new_namespaces))
        steps = [each for each in (namespaces, *self.before, others, *self.steps, *self.after) if _is_needed(each)]
        notes = [*self.notes, *(f"Takes over: {each} differs from Git" for each in self.objects.differing)]
        notes += (line for each in self.plans for line in report.describe_others(each))
        if ignored := [f"{each.display_name} in {each.location}" for each in directory.ignored]:
            notes.append(f"Not about DNS, and not applied: {format_list(ignored, report.MAX_LISTED)}")
        if self.objects.unchecked:
            notes.append(
                f"Not compared, because you cannot read them: {format_list(self.objects.unchecked, report.MAX_LISTED)}"
            )
        self.warnings += _describe_needed_role(steps) if self.request.is_dry_run else ()
        proposal = Proposal(steps, f"Sync of {self.request.name}", notes, self.warnings)
        plan = await review(self.reader, proposal, is_thorough=True, is_read_only=True)
        # The editor has seen the other namespaces' records in the ZoneUnits, and the grants are checked above.
        plan = replace(plan, concerns=[each for each in plan.concerns if not each.is_about_review])
        differing = len(self.objects.differing) + sum(
            len(each.decisions.having(Outcome.NEEDS_CONSENT)) for each in self.plans
        )
        is_partial = any(each.imported.deferred for each in self.plans)
        leftovers = [*self.objects.leftovers, *self.objects.abandoned.values(), *self.leftovers]
        return SyncPlan(plan, leftovers, differing, self._find_excess(), list(self._list_remarks()), is_partial)

    def _find_excess(self) -> CommandError | None:
        excessive = [each for each in self.plans if each.pruned.exceeds(self.request.max_prune_percent)]
        if not excessive:
            return None
        shares = " and ".join(f"{each.pruned} in {each.declaration.zone.domain}" for each in excessive)
        percent = max(each.pruned.percent for each in excessive)
        return CommandError(
            f"the sync would delete {shares}", f"if the files are complete, repeat it with --max-prune {percent}"
        )

    def _list_remarks(self) -> Iterator[str]:
        if others := [record for each in self.plans for record in each.decisions.others]:
            yield escape_line(f"not in Git: {format_list(others, 3)}")
        if self.objects.unchecked:
            yield f"not compared: {format_list(self.objects.unchecked, 3)}"


def _describe_needed_role(steps: Sequence[Step]) -> Iterator[str]:
    """A plan cannot know the credentials of the merge, and most merge jobs may only write records."""
    kinds = {each["kind"] for step in steps for each in step.manifests()}
    kinds |= {ZONE_CLASSES.kind for each in steps if isinstance(each, PatchHeader)}
    if kinds:
        role = "the role admin" if kinds == {ZONES.kind} else "more than a token's role"
        yield f"the sync writes objects of the kind {' and '.join(sorted(kinds))}, so it needs {role}"


def _is_needed(step: Step) -> bool:
    """The step for the records of a new zone also waits until that zone is served."""
    return not step.is_empty or isinstance(step, SyncRecords)
