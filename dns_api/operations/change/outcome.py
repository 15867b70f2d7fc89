"""Carry out a plan, and describe what has become of it in a `Result`.

Suppose that a user deletes three record sets, and the API server refuses the second request. The plan then no longer
says what has changed. So after any error, the RecordSets are read again, and the result lists only what is saved.
If they cannot be read, it lists the writes that the API server has acknowledged, and those whose outcome is unknown.
"""

import shlex
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from controllers.api.group import RECORD_SETS
from dns_api.operations.change.action import as_one_action
from dns_api.operations.change.concern import Severity
from dns_api.operations.change.proposal import Fate, Proposal, WriteContext
from dns_api.operations.change.record_deeds import describe_changes
from dns_api.operations.change.record_edit import PLANNED, RecordEdit, has_effect
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Result, Status, interrupted
from dns_api.operations.change.review import Plan, apply
from dns_api.operations.change.steps import WriteRecords
from dns_api.operations.diagnose.hidden import HIDDEN
from dns_api.operations.input.values import ALIAS
from dns_api.operations.output.errors import CommandError, LeftoverError, NotInEffectError
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import ObjectStatus, Record
from lib.kube.client import Client
from lib.kube.errors import KubeError
from lib.kube.journal import Doubt, Journal, Method, Target, keep_journal
from lib.kube.objects import Manifest, ObjectKey

_DISABLED: Final = "disabled and not served"
_HIDDEN: Final = "hidden"


def preview(plan: Plan) -> Result:
    """Return the result of a dry run. For an empty plan, that is also the result of applying it."""
    return _describe(plan, Status.PLANNED)


async def carry_out(
    context: WriteContext,
    plan: Plan,
    confirmed: str | None = None,
    *,
    wait_s: float | None,
    around_wait: Callable[[Awaitable[None]], Awaitable[None]] = lambda waiting: waiting,
) -> Result:
    """Apply a plan, wait up to `wait_s` for its effect, and return the result. An error is part of that result.

    `confirmed` is as for `review.apply`. A `wait_s` of None does not wait. `around_wait` can show progress.
    """
    with as_one_action(plan.proposal.action) as action, keep_journal() as journal:
        try:
            outcome = await apply(context, plan, confirmed)
        except (CommandError, KubeError) as error:
            return await _describe_failure(context.client, plan, action.id, error, journal, is_written=False)
    if outcome.waits and wait_s is not None:
        try:
            with keep_journal(journal):  # A wait deletes the new objects that the manager rejects.
                await around_wait(outcome.wait(wait_s))
        except LeftoverError as error:
            result = _describe(plan, Status.LIVE, action.id)
            return replace(result, leftovers=[*result.leftovers, *error.leftovers])
        except (CommandError, KubeError) as error:
            return await _describe_failure(context.client, plan, action.id, error, journal, is_written=True)
    is_unconfirmed = bool(outcome.waits) and wait_s is None
    follows_later = any(step.follows_later for step in plan.proposal.steps)
    return _describe(plan, Status.PENDING if is_unconfirmed or follows_later else Status.LIVE, action.id)


def _describe(plan: Plan, status: Status, action: str = "") -> Result:
    """Return the result of a plan that has met no error."""
    proposal = plan.proposal
    hidden = {each.hidden for each in plan.concerns if each.hidden}
    edits = [
        RecordEdit(effect.zone, each, _status_of(each, status, hidden), _find_obstacle(proposal, each, hidden))
        for effect in proposal.effects
        for each in effect.changes
    ]
    records = [each for each in edits if has_effect(each.change)]
    deeds = list(dict.fromkeys(deed for step in proposal.steps for deed in step.deeds()))
    shortfalls = [step.shortfall for step in proposal.steps if step.shortfall]
    if not deeds:
        status = Status.UNCHANGED
    elif status is Status.LIVE and records and all(each.obstacle for each in records):
        status = Status.PENDING
    settings = [row for section in plan.sections for row in section.rows if not row.type]
    undoable = [] if status is Status.PLANNED else _find_undoable(proposal, records)
    return Result(
        status,
        deeds,
        records,
        settings,
        [*proposal.skipped, *shortfalls, *_find_unserved(plan, edits)],
        next(iter(shortfalls), None),
        title=proposal.title if proposal.steps_of(WriteRecords) else "",
        warnings=plan.warnings,
        record=next(iter(records or edits), None) if _is_about_one_record(proposal) else None,
        action=action if records or (deeds and settings) else "",
        undoable=[each.zone for each in undoable],
    )


def _is_about_one_record(proposal: Proposal) -> bool:
    """A CNAME that replaces addresses and an alias for both families have several changes, but only one name."""
    changes = proposal.changes
    if not proposal.is_entered or len({each.record.fqdn for each in changes}) != 1:
        return False
    return all(each.new is None for each in changes[1:]) or all(each.record.alias for each in changes)


def _status_of(change: Change, status: Status, hidden: set[ObjectKey]) -> str:
    if status is Status.PLANNED:
        return PLANNED
    if status is Status.PENDING:
        return ObjectStatus.PENDING
    if change.record.disabled:
        return ObjectStatus.DISABLED
    return HIDDEN if change.record.key in hidden else ObjectStatus.LIVE


def _find_obstacle(proposal: Proposal, change: Change, hidden: set[ObjectKey]) -> str:
    """Return why DNS will not answer with values that the user has just entered, or empty text.

    An import or a rollback only copies what its source has, whether or not that is served.
    """
    old, new = change.old, change.new
    if new is None or not proposal.is_entered:
        return ""
    if new.disabled:
        has_new_values = old is not None and old.disabled and not set(new.answer_lines) <= set(old.answer_lines)
        return _DISABLED if has_new_values else ""
    return _HIDDEN if new.key in hidden else ""


def _find_unserved(plan: Plan, edits: Sequence[RecordEdit]) -> Iterator[CommandError]:
    reasons = {each.hidden: each.text for each in plan.concerns if each.severity is Severity.HIDDEN}
    for edit in edits:
        old, new, glue = edit.change.old, edit.change.new, edit.change.glue
        is_removed = plan.proposal.is_entered and (new is None or new.disabled)
        if is_removed and old and glue and not old.disabled and not set(old.rdatas).isdisjoint(glue.rdatas):
            problem = f"{edit} is still served, because the zone's settings have that address for a name server"
            yield CommandError(problem, "change the name servers in the settings")
        if edit.obstacle == _HIDDEN:
            yield CommandError(reasons[edit.change.record.key])
        elif edit.obstacle:
            problem = f"{edit} is disabled, so its new values are not served"
            yield CommandError(problem, "enable it", cli_fix=f"serve it with `{format_enable_command(edit)}`")


def format_enable_command(edit: RecordEdit) -> str:
    """Return the command that serves a disabled record set again."""
    record, zone = edit.change.record, edit.zone.key
    kind = ALIAS if record.alias else record.type
    command = f"dns-api record set {shlex.quote(record.fqdn)} {kind} --enable --zone {zone}"
    return command if record.key.namespace == zone.namespace else f"{command} -n {record.key.namespace}"


def _find_undoable(proposal: Proposal, records: Sequence[RecordEdit]) -> list[RecordEdit]:
    """Return one edit of each zone whose history can take the change back."""
    effects = (effect for step in proposal.steps if step.is_undoable for effect in step.effects())
    keys = {effect.zone.key for effect in effects if effect.fate is Fate.KEPT}
    return list({each.zone.key: each for each in records if each.zone.key in keys}.values())


async def _describe_failure(
    client: Client, plan: Plan, action: str, error: CommandError | KubeError, journal: Journal, *, is_written: bool
) -> Result:
    """Return the result of a plan whose writes have failed or, if `is_written`, whose wait has."""
    # The writes have succeeded even if the user cannot watch their effect.
    status = Status.PENDING if is_written and isinstance(error, KubeError) else Status.after(error)
    intended = replace(_describe(plan, Status.PENDING, action), status=status, error=error)
    is_kept = is_written and isinstance(error, NotInEffectError | KubeError)
    saved, unknown = await _sort_edits(client, intended.records, journal, is_kept=is_kept)
    if is_kept and len(saved) == len(intended.records):
        return replace(intended, records=saved)
    listed = {each.change.record.key for each in (*saved, *unknown)}
    unsaved = [
        CommandError(f"{each} is not changed") for each in intended.records if each.change.record.key not in listed
    ]
    records = (record for each in plan.proposal.changes for record in (each.old, each.new) if record)
    others = interrupted(error, journal, {Target(RECORD_SETS, each.key) for each in records})
    return replace(
        intended,
        deeds=[*describe_changes(each.change for each in saved), *others.deeds],
        records=saved,
        settings=intended.settings if is_kept else [],
        leftovers=[*plan.proposal.skipped, *(unsaved if listed else ())],
        record=None,
        action=action if listed else "",
        undoable=[each.zone for each in _find_undoable(plan.proposal, saved)],
        unknown=[*map(str, unknown), *others.unknown],
    )


async def _sort_edits(
    client: Client, edits: Sequence[RecordEdit], journal: Journal, *, is_kept: bool
) -> tuple[list[RecordEdit], list[RecordEdit]]:
    """Return the edits that are saved, and those of which that is unknown. `is_kept` says that all were written."""
    if not edits or not (is_kept or journal.acknowledged or journal.unknown):
        return [], []
    doubts = [(each, doubt) for each in edits if (doubt := _find_doubt(each, journal))]
    try:
        saved = await _select_saved(client, edits)
    except KubeError:
        acknowledged = [each for each in edits if is_kept or _is_acknowledged(each, journal)]
        return [each for each in acknowledged if not _find_doubt(each, journal)], [each for each, _ in doubts]
    keys = {each.change.record.key for each in saved}
    return saved, [each for each, doubt in doubts if not doubt.has_finished and each.change.record.key not in keys]


def _is_acknowledged(edit: RecordEdit, journal: Journal) -> bool:
    method = journal.acknowledged.get(Target(RECORD_SETS, edit.change.record.key))
    return method is not None and (method is Method.DELETE) == (edit.change.new is None)


def _find_doubt(edit: RecordEdit, journal: Journal) -> Doubt | None:
    doubt = journal.unknown.get(Target(RECORD_SETS, edit.change.record.key))
    # A deletion is first announced in an annotation. If that write has failed, the deletion itself was never sent.
    is_announcement = doubt is not None and edit.change.new is None and doubt.method is not Method.DELETE
    return None if is_announcement else doubt


async def _select_saved(client: Client, edits: Sequence[RecordEdit]) -> list[RecordEdit]:
    """Return the edits that the API server has, each with its current status. Raises KubeError."""
    records = [each.change.record for each in edits]
    reader = Reader(client, records[0].key.namespace)
    reader.other_namespaces = tuple(sorted({each.key.namespace for each in records}))
    return find_saved(edits, await reader.list_record_sets(list({each.zone.key for each in edits})))


def find_saved(edits: Sequence[RecordEdit], listed: Sequence[Manifest]) -> list[RecordEdit]:
    """Return the edits that the `listed` RecordSets of their zones show, each with its current status."""
    stored = {ObjectKey.parse(each): each for each in listed if not each["metadata"].get("deletionTimestamp")}
    return [found for each in edits if (found := _as_stored(each, stored))]


def _as_stored(edit: RecordEdit, stored: Mapping[ObjectKey, Manifest]) -> RecordEdit | None:
    new, manifest = edit.change.new, stored.get(edit.change.record.key)
    if new is None:
        return edit if manifest is None else None
    if manifest is None:
        return None
    current = Record(manifest, new.domain)
    is_same = (set(current.answer_lines), current.ttl, current.disabled, current.comment) == (
        set(new.answer_lines),
        new.ttl,
        new.disabled,
        new.comment,
    )
    return replace(edit, status=current.status_text) if is_same else None
