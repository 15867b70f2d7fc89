"""Deleting, disabling or enabling the records that are selected in the table, and setting their TTL."""

from dataclasses import replace

from controllers.api.ttl import default_ttl_s
from dns_api.cli.console.changes import FIELD_MANAGER, collect_errors
from dns_api.cli.console.pages import read_view, table_path
from dns_api.cli.console.review import Dialog, review_change
from dns_api.cli.console.rows import Row
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.cli.console.table import read_matches, show_table
from dns_api.operations.change.records import Change
from dns_api.operations.change.steps import propose_edit
from dns_api.operations.input.values import parse_record_ttl
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.glue import glue_of, read_zone_class
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record
from dns_api.operations.records.editor import ZoneEditor
from lib.base.text import pluralize


async def edit_selection(request: Request) -> Page | Redirect:
    zone, errors = await request.cluster.zone(request.path), dict[str, str]()
    in_table = replace(request, form={**read_view(request), **request.form})
    selected = await _read_selected(in_table, zone)
    if any(each.is_editable for each in selected):
        with collect_errors(errors):
            return await _review(request, zone, selected)
    if errors:
        return await show_table(in_table, zone, errors)
    return Redirect(table_path(request, zone), "Select at least one record that you can edit.")


async def _read_selected(request: Request, zone: StoredZone) -> list[Row]:
    """A checkbox sends `select:KEY`, and the one in the header `all`. records.js sends all keys in `selected`.

    The Enable button of a row has the row's key as its value.
    """
    if "all" in request.form:
        return await read_matches(request, zone)
    keys = {name.removeprefix("select:") for name in request.form if name.startswith("select:")}
    keys.update(request.field("selected").split(), request.field("enable").split())
    rows = request.cluster.rows.build(await request.cluster.records(zone))
    return [row for row in rows if any(str(each.key) in keys for each in row.stored)]


async def _review(request: Request, zone: StoredZone, selected: list[Row]) -> Page | Redirect:
    path, editable = table_path(request, zone), [each for each in selected if each.is_editable]
    zone_class, records = await read_zone_class(request.cluster.client, zone), await request.cluster.records(zone)
    glue, ttl_s = glue_of(zone_class, zone.domain), default_ttl_s(zone_class)
    editor = ZoneEditor(zone, records, zone.meta.namespace, glue=glue, force=True, default_ttl_s=ttl_s)
    changes = [_change(request, editor, each) for row in editable for each in row.stored]
    skipped = len(selected) - len(editable)
    left = [CommandError(f"{pluralize(skipped, 'read-only record set')} will not change")] if skipped else []
    proposal = propose_edit(zone, [each for each in changes if each.old != each.new], FIELD_MANAGER)
    verb = next((each.capitalize() for each in ("delete", "disable", "enable") if each in request.form), "Apply")
    dialog = Dialog(path, zone, verb=verb, cancel=path, skips_routine=request.field("enable") == editable[0].key)
    return await review_change(request, replace(proposal, skipped=left), dialog)


def _change(request: Request, editor: ZoneEditor, record: Record) -> Change:
    if "delete" in request.form:
        return editor.remove(record)
    if "disable" in request.form or "enable" in request.form:
        return editor.switch(record, disabled="disable" in request.form)
    return editor.set_ttl(record, parse_record_ttl(request.field("ttl"), editor.default_ttl_s))
