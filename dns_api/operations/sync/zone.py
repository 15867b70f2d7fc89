"""Planning the records that a directory declares for one namespace in one zone.

The importer converts the files and plans the writes. This module withholds from it the record sets whose live edits
stay, names the RecordSets to delete, and marks what is written.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.api.action import NOTE_ANNOTATIONS
from controllers.api.group import with_core_finalizer
from controllers.providers.shared.source_zone import SkippedRecordSet, SkipReason
from dns_api.operations.change.records import Change
from dns_api.operations.imports.apply import (
    Conversion,
    ImportOptions,
    ProposedImport,
    convert_source,
    propose_changes,
)
from dns_api.operations.imports.convergence import Convergence, find_obstacle, plan_records
from dns_api.operations.imports.importer import ZoneImport
from dns_api.operations.imports.proxy import merge_proxy_settings
from dns_api.operations.imports.pruning import PrunedShare
from dns_api.operations.read.digests import digest_record
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Owner, Record, short_name
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.sync.edits import (
    Decision,
    Decisions,
    Outcome,
    Wanted,
    decide,
    declared_content,
    mark_of,
)
from dns_api.operations.sync.header import HeaderDecision, decide_header
from dns_api.operations.sync.state import FIELD_MANAGER, State, describe_holder
from dns_api.operations.sync.targets import Declaration, join_sources
from lib.base.text import format_list
from lib.kube.objects import ObjectKey

_PROXY_FIX: Final = (
    "; give it the TTL 1 and the comment `cf_tags=cf-proxied:true`, or end the proxy with `cf_tags=cf-proxied:false`"
)


@dataclass(slots=True)
class ZonePlan:
    """What a sync does with one target.

    Attributes:
        marks: The writes that only mark a RecordSet, whose records are as the directory says already.
        digests: The content of the SyncState afterwards.
        pruned: How many of the synced record sets are deleted without a successor at their name.
        errors: Why the files cannot be used as they are.
    """

    declaration: Declaration
    state: State
    header: HeaderDecision
    conversion: Conversion
    decisions: Decisions
    records: Convergence
    imported: ProposedImport
    marks: list[Change] = field(default_factory=list)
    digests: dict[str, str] = field(default_factory=dict)
    pruned: PrunedShare = field(default_factory=PrunedShare)
    errors: list[str] = field(default_factory=list)


async def plan_zone(
    reader: Reader,
    declaration: Declaration,
    state: State,
    domains: frozenset[str],
    *,
    is_declared: bool,
    overwrite: bool,
) -> ZonePlan:
    """Plan one target. `is_declared` says that a manifest has the Zone's settings. Raises the errors of an import."""
    zone, namespace = declaration.zone, declaration.namespace
    source = join_sources([each.source for each in declaration.files], zone.domain)
    header = await decide_header(reader, declaration, source, state, is_declared=is_declared, overwrite=overwrite)
    options = ImportOptions(zone=zone, field_manager=FIELD_MANAGER, domains=domains, is_read_only=True)
    conversion = await convert_source(reader, source, header.request, options, declaration.destination)
    conversion, foreign = await _respect_other_directories(reader, conversion, state)
    editor, merged = conversion.editor, merge_proxy_settings(conversion.result, source, conversion.editor)

    wanted = [*_list_from_files(conversion.result, merged), *_list_from_manifests(declaration)]
    decisions = decide(wanted, editor, namespace, state, overwrite=overwrite)
    written = decisions.having(Outcome.FOLLOWS_FILE, Outcome.REPLACES_EDIT, Outcome.NEEDS_CONSENT)
    kept = {(each.wanted.record.name, each.wanted.record.type) for each in decisions.having(Outcome.KEEPS_EDIT)}
    result = replace(
        merged,
        record_sets=tuple(each.wanted.record.manifest for each in written if not _is_exact(each)),
        changed=tuple(each for each in merged.changed if (each.name, each.type) not in kept),
    )
    unwanted = {each.key: each for each in (*decisions.removed, *(rival for each in written for rival in each.rivals))}
    records = plan_records(result, editor, prune=False, unwanted=list(unwanted.values()))
    records.extra = []
    _plan_manifests(records, conversion, written, unwanted.keys())
    marks, digests = _mark(records, decisions, state)

    imported = await propose_changes(reader, replace(conversion, result=result), records, options)
    plan = ZonePlan(declaration, state, header, conversion, decisions, records, imported, marks, digests)
    plan.digests |= header.digests
    named = {each.record.name for each in wanted}
    plan.pruned = PrunedShare(sum(each.name not in named for each in decisions.removed), decisions.synced)
    plan.errors = list(_list_errors(declaration, imported.result, wanted, foreign))
    return plan


def _is_exact(decision: Decision) -> bool:
    """Return whether a record set gets exactly its declared options. The importer would keep weights that were added."""
    takes_weights_back = decision.outcome is Outcome.REPLACES_EDIT and decision.wanted.lacks_weights_of(decision.live)
    return bool(decision.wanted.manifest_location) or takes_weights_back


async def _respect_other_directories(
    reader: Reader, conversion: Conversion, state: State
) -> tuple[Conversion, dict[tuple[str, str], Owner]]:
    """Give an owner to the records of other directories, so that the importer leaves them alone, and return those."""
    owners: dict[tuple[ObjectKey, str], Owner | None] = {}
    foreign: dict[tuple[str, str], Owner] = {}
    records = []
    for record in conversion.records:
        mark, owner = mark_of(record), None
        if mark and not state.has_written(mark) and record.owner is None:
            if (claim := (mark.directory, mark.state_id)) not in owners:
                hint = await describe_holder(reader, mark)
                owners[claim] = Owner(f"the directory {short_name(mark.directory)}", hint) if hint else None
            owner = owners[claim]
        if owner:
            foreign[record.name, record.type] = owner
        records.append(replace(record, owner=owner) if owner else record)
    if not foreign:
        return conversion, {}
    glue = conversion.old_glue if conversion.header.glue is None else conversion.header.glue
    editor = ZoneEditor(conversion.destination.zone, records, conversion.request.namespace, glue=glue)
    return replace(conversion, records=records, editor=editor), foreign


def _subjects(records: Sequence[Record]) -> Iterator[str]:
    """Yield the name and type of each record. Only a disabled one beside a served one needs a further word."""
    served = {(each.name, each.type) for each in records if not each.disabled}
    for each in records:
        yield f"{each.name} {each.type}" + (" disabled" if each.disabled and (each.name, each.type) in served else "")


def _list_from_files(converted: ZoneImport, merged: ZoneImport) -> Iterator[Wanted]:
    adjusted = {(each.name, each.type) for each in merged.changed}
    stated = [Record(each, converted.domain) for each in converted.record_sets]
    for subject, record, manifest in zip(_subjects(stated), stated, merged.record_sets, strict=True):
        is_adjusted = (record.name, record.type) in adjusted
        yield Wanted(subject, Record(manifest, merged.domain), digest_record(record), is_adjusted=is_adjusted)


def _list_from_manifests(declaration: Declaration) -> Iterator[Wanted]:
    records = [Record(each.content, declaration.zone.domain) for each in declaration.manifests]
    for subject, record, document in zip(_subjects(records), records, declaration.manifests, strict=True):
        yield Wanted(subject, record, digest_record(record), document.location)


def _plan_manifests(
    plan: Convergence, conversion: Conversion, written: Sequence[Decision], leaving: Collection[ObjectKey]
) -> None:
    """Plan the RecordSet manifests. Unlike a line of a zone file, a manifest also says which options a record lacks."""
    declared = list(filter(_is_exact, written))
    if not declared:
        return
    editor, zone = conversion.editor, conversion.destination.zone
    together = ZoneEditor(zone, [each.wanted.record for each in written], conversion.request.namespace)
    taken = {each.key for each in conversion.records} | {each.record.key for each in plan.changes}
    for decision in declared:
        new, live = decision.wanted.record, decision.live
        obstacle = None
        if not new.disabled and (beside := together.excluded_by(new.name, new.type)):
            obstacle = SkipReason.CONFLICT, f"it cannot share its name with {beside[0]}"
        elif (live and live.owner) or not (new.disabled or new.is_fallback):
            obstacle = find_obstacle(editor, new, leaving, keeps_routing=False)
        if obstacle:
            plan.skipped.append(SkippedRecordSet(new.name, new.type, *obstacle))
        elif live is None:
            name = new.key.name if new.key not in taken else editor.build(new.name, new.type, {}, taken=taken).key.name
            created = replace(new, manifest=new.manifest | {"metadata": new.manifest["metadata"] | {"name": name}})
            taken.add(created.key)
            plan.changes.append(
                Change(None, created, editor.find_served(new.name, new.type) if not new.disabled else None)
            )
        else:
            _plan_update(plan, editor, live, new)


def _plan_update(plan: Convergence, editor: ZoneEditor, live: Record, new: Record) -> None:
    spec_fields = dict.fromkeys(declared_content(live)) | declared_content(new)
    change = editor.update(live, spec_fields | ({"adoption": new.adoption} if new.adoption else {}))
    stored = change.record.meta
    annotations = {name: text for name, text in stored.annotations.items() if name not in NOTE_ANNOTATIONS}
    given = {"annotations": annotations | dict(new.meta.annotations), "labels": {**stored.labels, **new.meta.labels}}
    if change.record.manifest["spec"] == live.manifest["spec"] and given == {
        "annotations": stored.annotations,
        "labels": stored.labels,
    }:
        plan.unchanged.append(live)
        return
    manifest = change.record.manifest | {"metadata": change.record.manifest["metadata"] | given}
    plan.changes.append(replace(change, new=replace(change.record, manifest=manifest)))


def _mark(plan: Convergence, decisions: Decisions, state: State) -> tuple[list[Change], dict[str, str]]:
    """Mark the RecordSets that `plan` writes. Return the writes that mark its unchanged ones, and the new digests."""
    by_set = {
        (each.wanted.record.name, each.wanted.record.type, each.wanted.record.disabled): each.wanted
        for each in decisions.of_files
    }
    digests = {each.wanted.subject: each.wanted.digest for each in decisions.having(Outcome.KEEPS_EDIT)}

    def mark(record: Record) -> Record:
        wanted = by_set[record.name, record.type, record.disabled]
        digests[wanted.subject] = wanted.digest
        return wanted.mark(record, state)

    for index, change in enumerate(plan.changes):
        if change.new:
            new = mark(change.new)
            plan.changes[index] = replace(
                change, new=new if change.old else replace(new, manifest=with_core_finalizer(new.manifest))
            )
    marks = [Change(each, mark(each)) for each in plan.unchanged]
    return [each for each in marks if each.old and each.record.meta.annotations != each.old.meta.annotations], digests


def _list_errors(
    declaration: Declaration, result: ZoneImport, wanted: Sequence[Wanted], foreign: dict[tuple[str, str], Owner]
) -> Iterator[str]:
    """Yield why the files cannot be used exactly as they are."""
    claimed = [each.record for each in wanted if (each.record.name, each.record.type) in foreign]
    for owner in dict.fromkeys(foreign[each.name, each.type] for each in claimed):
        records = [each for each in claimed if foreign[each.name, each.type] == owner]
        problem = f"{owner.name} has written {format_list(records, 3)}"
        yield f"{declaration.locate(records[0].name, records[0].type)}: {problem}; check --name and -n or, {owner.hint}"
    for skipped in (each for each in result.skipped if (each.name, each.type) not in foreign):
        line = declaration.locate(skipped.name, skipped.type)
        detail = skipped.detail if line in skipped.detail else f"{line}: {skipped.detail}"
        yield f"{skipped.name} {skipped.type} of {result.domain}: {skipped.reason}; {detail}"
    for changed in result.changed:
        line = declaration.locate(changed.name, changed.type)
        problem = (
            f"{changed.name} {changed.type} of {result.domain} cannot be published as {line} says: {changed.detail}"
        )
        is_proxied = any(
            each.is_adjusted and each.record.is_proxied and each.record.name == changed.name for each in wanted
        )
        yield problem + (_PROXY_FIX if is_proxied else "")
    yield from (f"{result.domain}: {each}" for each in result.assumptions)
