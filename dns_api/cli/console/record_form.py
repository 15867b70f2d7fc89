"""Adding a record, and editing or deleting the one that the field `key` names.

The form is a page of its own, which records.js shows inside the table. A link can fill in any of its fields.
`edit_record` reads what the form is about, and then deletes, saves or shows it. Saving builds a proposal, which
review.py shows or carries out. record_fields.py converts between the form's texts and a RecordSet.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final
from urllib.parse import urlencode

from controllers.api.group import RECORD_SETS
from controllers.api.proxy import PROXIABLE_TYPES
from controllers.api.reverse import PtrChoice
from controllers.api.ttl import default_ttl_s
from dns_api.cli.console.changes import FIELD_MANAGER, collect_errors, require_write_access
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.forms import EditForm
from dns_api.cli.console.pages import table_path
from dns_api.cli.console.permissions import namespace_for_records
from dns_api.cli.console.record_fields import (
    RecordFields,
    build_changes,
    describe_fields,
    format_fields,
    parse_fields,
    replacing_types,
    value_lines,
    with_switch,
)
from dns_api.cli.console.renames import review_rename
from dns_api.cli.console.review import Dialog, report, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.change.aliases import with_other_half
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import done
from dns_api.operations.change.steps import propose_edit
from dns_api.operations.input.values import ALIAS, EXAMPLES, InputError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.glue import Glue, glue_of, read_zone_class
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import get_optional
from dns_api.operations.read.store import Record, list_records
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.records.lookup import propose_at_names
from dns_api.operations.records.rename import propose_rename
from dns_api.operations.records.targets import AmbiguousTargetError, require_clear_targets
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import CORE_TYPES, RecordType

_KEY: Final = re.compile(r"[a-z0-9-]+/[a-z0-9][a-z0-9.-]*")
_TYPES: Final = (*CORE_TYPES, ALIAS, *(kind for kind in RecordType if kind not in CORE_TYPES))
"""The choices for the type, with the common ones first."""


@dataclass(frozen=True, slots=True)
class _Subject:
    """What the form is about.

    Attributes:
        stored: The RecordSets that it edits: none for a new record, and two for most aliases.
        overridden: The derived record that the user wants to replace with one of the zone's own.
        is_gone: The user wants to edit a record that no longer exists.
    """

    zone: StoredZone
    stored: Sequence[Record]
    overridden: Record | None
    namespace: str
    glue: Glue
    default_ttl_s: int
    is_gone: bool

    @property
    def old(self) -> Record | None:
        return next(iter(self.stored), None)

    @property
    def shown(self) -> Record | None:
        return self.old or self.overridden

    def editor(self, records: Sequence[Record], *, force: bool = True) -> ZoneEditor:
        ttl_s = self.default_ttl_s
        return ZoneEditor(self.zone, records, self.namespace, glue=self.glue, force=force, default_ttl_s=ttl_s)


async def edit_record(request: Request) -> Page | Redirect:
    subject = await _read_subject(request)
    if "delete" in request.form:
        return await _delete(request, subject)

    stored = format_fields(subject.shown) if subject.shown else {}
    form = EditForm(request, stored, switches=["proxied"])
    typed = _with_fixed_fields(form.values if request.is_post else {**stored, **request.form}, subject)
    errors: dict[str, str] = {}
    if form.can_save and not subject.is_gone:
        with collect_errors(errors):
            await require_write_access(request, subject.namespace)
            if fields := await _parse(request, subject, typed, errors):
                return await _save(request, subject, fields)
    return await _show_form(request, subject, form, typed, errors)


async def _parse(
    request: Request, subject: _Subject, typed: dict[str, str], errors: dict[str, str]
) -> RecordFields | None:
    return await request.cluster.worker.run_in_thread(
        lambda: parse_fields(typed, subject.zone, subject.shown, subject.default_ttl_s, errors)
    )


async def _show_form(
    request: Request, subject: _Subject, form: EditForm, typed: dict[str, str], errors: dict[str, str]
) -> Page:
    return form.page(
        "record",
        409 if subject.is_gone else None,
        zone=subject.zone,
        form=typed,
        errors=errors,
        old=subject.old,
        overridden=subject.overridden,
        is_gone=subject.is_gone,
        types=_TYPES,
        replacing_types=replacing_types(subject.old),
        proxiable_types=sorted(PROXIABLE_TYPES | {ALIAS}),
        examples=EXAMPLES,
        ptr_choices=list(PtrChoice),
        default_ttl_s=subject.default_ttl_s,
        cancel=table_path(request, subject.zone),
        **await _describe(request, subject, typed),
    )


async def _read_subject(request: Request) -> _Subject:
    cluster = request.cluster
    zone = await cluster.zone(request.path)
    record, neighbors = await _read_record(request, zone, request.field("key") or request.field("override"))
    stored: Sequence[Record] = []
    overridden = None
    if record and request.field("key"):
        stored = with_other_half(record, neighbors)
    elif record and record.is_overridable:
        overridden = record
    zone_class = await read_zone_class(cluster.client, zone)
    return _Subject(
        zone,
        stored,
        overridden,
        namespace=stored[0].key.namespace if stored else namespace_for_records(cluster, zone),
        glue=glue_of(zone_class, zone.domain),
        default_ttl_s=default_ttl_s(zone_class),
        is_gone="key" in request.form and not stored,
    )


async def _read_record(request: Request, zone: StoredZone, key: str) -> tuple[Record | None, list[Record]]:
    """Return a record and all records at its name. They do not come from the cache, which can lag behind an edit."""
    cluster = request.cluster
    if not _KEY.fullmatch(key):
        return None, []
    manifest = await get_optional(cluster.client, RECORD_SETS, ObjectKey(*key.split("/")))
    if manifest is None or zone_ref_key(manifest) != zone.key or manifest["metadata"].get("deletionTimestamp"):
        return None, []
    listed = await cluster.list_record_sets([zone.key], names=[manifest["spec"]["name"]])
    others = [each for each in listed if str(ObjectKey.parse(each)) != key]
    records = await list_records(cluster.client, [zone], cluster.namespace, [manifest, *others])
    return next(each for each in records if each.manifest is manifest), records


def _with_fixed_fields(values: dict[str, str], subject: _Subject) -> dict[str, str]:
    """Reset the fields that cannot be edited. An override keeps the name and the type of the derived record."""
    form = {"type": "A", **values}
    shown = subject.shown
    if shown and form["type"] not in replacing_types(subject.old):
        form["type"] = ALIAS if shown.alias else shown.type
    if subject.overridden:
        form["name"] = subject.overridden.name
    return form


async def _describe(request: Request, subject: _Subject, typed: dict[str, str]) -> dict[str, Any]:
    """Return what the form would publish. records.js sends the form with `back` to update that while the user types."""
    try:
        await require_write_access(request, subject.namespace)
    except CommandError:
        return {}
    published = await request.cluster.worker.run_in_thread(lambda: describe_fields(typed, subject.zone, subject.shown))
    try:
        if published.values:
            await require_clear_targets(
                request.cluster, subject.zone, typed["type"], value_lines(typed), subject.stored
            )
    except AmbiguousTargetError as error:
        return {"published": published, "targets": error.choices}
    return {"published": published}


async def _delete(request: Request, subject: _Subject) -> Page | Redirect:
    path = table_path(request, subject.zone)
    if not subject.stored:
        return report(done([], notes=["The record has already been deleted."]), path)
    editor = subject.editor(subject.stored)
    changes = [change for each in subject.stored for change in editor.delete(each.name, each.type)]
    dialog = Dialog(path, subject.zone, verb="Delete", cancel=path)
    return await review_change(request, propose_edit(subject.zone, changes, FIELD_MANAGER), dialog)


async def _save(request: Request, subject: _Subject, fields: RecordFields) -> Page | Redirect:
    zone = subject.zone
    disabled = _read_switch(request)
    is_rename = subject.old is not None and fields.name != subject.old.name

    async def propose(records: Sequence[Record]) -> Proposal:
        existing = subject.stored or [each for each in records if each.name == fields.name]
        await require_clear_targets(request.cluster, zone, fields.kind or ALIAS, fields.values, existing)
        build = _propose_rename if is_rename else _propose_edit
        return await request.cluster.worker.run_in_thread(lambda: build(subject, records, fields, disabled))

    proposal = await propose_at_names(request.cluster, zone, [fields.name], propose)
    review = review_rename if is_rename else review_change
    return await review(request, proposal, _build_dialog(request, zone))


def _read_switch(request: Request) -> bool | None:
    """Return True if the user has pressed Disable, False for Enable, and None for any other button."""
    if "disable" in request.form:
        return True
    return False if "enable" in request.form else None


def _build_dialog(request: Request, zone: StoredZone) -> Dialog:
    """Return the dialog for saving. It leads back to the table, or to an empty form if the user adds another record."""
    table = table_path(request, zone)
    next_page = table
    if "another" in request.form:
        kept = {name: request.field(name) for name in ("type", "ttl", "view") if request.field(name)}
        next_page = f"{zone_path(zone)}/record?{urlencode(kept)}"
    return Dialog(next_page, zone, has_form=True, cancel=table, skips_routine=True)


def _propose_edit(
    subject: _Subject, at_name: Sequence[Record], fields: RecordFields, disabled: bool | None
) -> Proposal:
    editor = subject.editor(_select_affected(subject, at_name, fields))
    changes = build_changes(editor, fields, subject.stored, subject.overridden)
    if disabled is not None:
        for record in subject.stored:
            # This only checks the switch. It raises if another record has taken the place of a disabled one.
            subject.editor(at_name).switch(record, disabled)
        changes = with_switch(changes, disabled=disabled)
    proposal = propose_edit(subject.zone, [change for change in changes if change.old != change.new], FIELD_MANAGER)
    if subject.shown:
        return proposal
    return replace(proposal, warnings=[*proposal.warnings, *_warn_of_unseen(changes)])


def _select_affected(subject: _Subject, at_name: Sequence[Record], fields: RecordFields) -> Sequence[Record]:
    """Return the records that an edit can change or replace."""
    old = subject.old
    if old is None:
        return at_name
    if fields.kind in replacing_types(old):  # A CNAME replaces both A and AAAA records.
        return [old if record.key == old.key else record for record in at_name]
    return subject.stored


def _warn_of_unseen(changes: Sequence[Change]) -> Iterator[str]:
    """Yield what an added value replaces in its record set. The form for a new record has not shown any of that."""
    for change in changes:
        old, new = change.old, change.new
        if old is None or new is None:
            continue
        if old.comment and old.comment != new.comment:
            yield f'{old} has one comment for all of its values, so yours replaces "{old.comment}"'
        if old.ttl_text != new.ttl_text:
            yield f"{old} has one TTL for all of its values, so it changes from {old.ttl_text} to {new.ttl_text}"


def _propose_rename(
    subject: _Subject, at_name: Sequence[Record], fields: RecordFields, disabled: bool | None
) -> Proposal:
    old = subject.stored[0]
    if fields.kind not in (None, old.type):
        raise InputError("type", "the name and the type cannot change together", "save one change first")
    edits = build_changes(subject.editor(subject.stored), fields._replace(name=old.name), subject.stored, None)
    if disabled is not None:
        edits = with_switch(edits, disabled=disabled)
    editor = subject.editor(at_name, force=False)
    copies = [editor.copy_to(fields.name, edit.record) for edit in edits[: len(subject.stored)]]
    return propose_rename(subject.zone, subject.stored[: len(copies)], copies, FIELD_MANAGER)
