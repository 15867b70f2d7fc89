"""Adding a record, and editing or deleting the one that the field `key` names.

The form is a page of its own, which records.js shows inside the table. A link can fill in any of its fields.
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


@dataclass(frozen=True, slots=True)
class _Subject:
    """What the form is about.

    Attributes:
        stored: The RecordSets that it edits: none for a new record, and two for most aliases.
        overridden: The derived record that the user wants to replace with one of the zone's own.
    """

    zone: StoredZone
    stored: Sequence[Record]
    overridden: Record | None
    namespace: str
    glue: Glue
    default_ttl_s: int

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
    form, errors = EditForm(request, stored, switches=["proxied"]), dict[str, str]()
    typed = _with_fixed_fields(form.values if request.is_post else {**stored, **request.form}, subject)
    is_gone = "key" in request.form and subject.old is None
    if form.can_save and not is_gone:
        with collect_errors(errors):
            await require_write_access(request, subject.namespace)
            if fields := await request.cluster.worker.run_in_thread(
                lambda: parse_fields(typed, subject.zone, subject.shown, subject.default_ttl_s, errors)
            ):
                return await _save(request, subject, fields)

    shown = {"form": typed, "old": subject.old, "overridden": subject.overridden, "is_gone": is_gone}
    choices = {
        "types": [*CORE_TYPES, ALIAS, *(each for each in RecordType if each not in CORE_TYPES)],
        "replacing_types": replacing_types(subject.old),
        "proxiable_types": sorted(PROXIABLE_TYPES | {ALIAS}),
        "examples": EXAMPLES,
        "ptr_choices": list(PtrChoice),
        "default_ttl_s": subject.default_ttl_s,
        "cancel": table_path(request, subject.zone),
    }
    choices |= await _describe(request, subject, typed)
    return form.page("record", 409 if is_gone else None, zone=subject.zone, errors=errors, **choices, **shown)


async def _read_subject(request: Request) -> _Subject:
    cluster, zone = request.cluster, await request.cluster.zone(request.path)
    old, neighbors = await _read_record(request, zone, request.field("key") or request.field("override"))
    stored = with_other_half(old, neighbors) if old and request.field("key") else []
    overridden = old if old and old.is_overridable and not stored else None
    namespace = stored[0].key.namespace if stored else namespace_for_records(cluster, zone)
    zone_class = await read_zone_class(cluster.client, zone)
    return _Subject(zone, stored, overridden, namespace, glue_of(zone_class, zone.domain), default_ttl_s(zone_class))


async def _read_record(request: Request, zone: StoredZone, key: str) -> tuple[Record | None, list[Record]]:
    """Return a record and all records at its name. They do not come from the cache, which can lag behind an edit."""
    cluster = request.cluster
    manifest = (
        await get_optional(cluster.client, RECORD_SETS, ObjectKey(*key.split("/"))) if _KEY.fullmatch(key) else None
    )
    if manifest is None or zone_ref_key(manifest) != zone.key or manifest["metadata"].get("deletionTimestamp"):
        return None, []
    listed = await cluster.list_record_sets([zone.key], names=[manifest["spec"]["name"]])
    others = [each for each in listed if str(ObjectKey.parse(each)) != key]
    records = await list_records(cluster.client, [zone], cluster.namespace, [manifest, *others])
    return next(each for each in records if each.manifest is manifest), records


def _with_fixed_fields(values: dict[str, str], subject: _Subject) -> dict[str, str]:
    """Reset the fields that cannot be edited. An override keeps the name and the type of the derived record."""
    form, shown = {"type": "A", **values}, subject.shown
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
    zone, table = subject.zone, table_path(request, subject.zone)
    disabled = "disable" in request.form if request.form.keys() & {"disable", "enable"} else None
    is_rename = subject.old is not None and fields.name != subject.old.name

    async def propose(records: Sequence[Record]) -> Proposal:
        existing = subject.stored or [each for each in records if each.name == fields.name]
        await require_clear_targets(request.cluster, zone, fields.kind or ALIAS, fields.values, existing)
        build = _propose_rename if is_rename else _propose_edit
        return await request.cluster.worker.run_in_thread(lambda: build(subject, records, fields, disabled))

    proposal = await propose_at_names(request.cluster, zone, [fields.name], propose)
    dialog = Dialog(table, zone, has_form=True, cancel=table, skips_routine=True)
    if "another" in request.form:
        kept = {name: request.field(name) for name in ("type", "ttl", "view") if request.field(name)}
        dialog = replace(dialog, path=f"{zone_path(zone)}/record?{urlencode(kept)}")
    return await (review_rename if is_rename else review_change)(request, proposal, dialog)


def _propose_edit(
    subject: _Subject, at_name: Sequence[Record], fields: RecordFields, disabled: bool | None
) -> Proposal:
    records = subject.stored or at_name
    if subject.old and fields.kind in replacing_types(subject.old):  # A CNAME replaces both A and AAAA records.
        records = [subject.old if each.key == subject.old.key else each for each in at_name]
    changes = build_changes(subject.editor(records), fields, subject.stored, subject.overridden)
    if disabled is not None:
        for each in subject.stored:
            subject.editor(at_name).switch(each, disabled)  # Another record may have taken its place.
        changes = with_switch(changes, disabled=disabled)
    proposal = propose_edit(subject.zone, [each for each in changes if each.old != each.new], FIELD_MANAGER)
    return proposal if subject.shown else replace(proposal, warnings=[*proposal.warnings, *_warn_of_unseen(changes)])


def _warn_of_unseen(changes: Sequence[Change]) -> Iterator[str]:
    """Yield what an added value replaces in its record set. The form for a new record has not shown any of that."""
    for old, new in ((each.old, each.new) for each in changes if each.old and each.new):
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
