"""The fields of the record form: their text for a stored record, and the changes that typed text asks for.

Nothing here does I/O. Crafted text is slow to parse, so `record_form.py` calls the parsers in the user's worker thread.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from controllers.api.reverse import PtrChoice
from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.routing import read_routing_form, routing_form
from dns_api.operations.change.records import ADDRESSES, Change
from dns_api.operations.input.pasted import split_values
from dns_api.operations.input.routing import RoutingEdit
from dns_api.operations.input.values import (
    ALIAS,
    InputError,
    Ttl,
    alias_target,
    format_as_typed,
    is_alias,
    parse_record_ttl,
    parse_type,
    parse_value,
)
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record, relative_name
from dns_api.operations.records.editor import ZoneEditor
from lib.zonemodel.name import APEX, OwnerName, owner_fqdn
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import format_rdata
from lib.zonemodel.zonefile.codec import single_line


class RecordFields(NamedTuple):
    name: OwnerName
    kind: RecordType | None
    """None for an alias."""
    values: list[str]
    ttl: Ttl | None
    comment: str | None
    routing: RoutingEdit
    ptr: PtrChoice | None
    proxied: bool | None


class Published(NamedTuple):
    """The full name and values that a form stands for. A part is empty while its field is invalid."""

    name: str
    values: Sequence[str]


def format_fields(record: Record) -> dict[str, str]:
    return {
        "name": record.name,
        "type": ALIAS if record.alias else record.type,
        "ttl": str(record.ttl or ""),
        "values": record.alias or "\n".join(format_as_typed(record.type, each) for each in record.values),
        "comment": single_line(record.comment),
        "ptr": record.ptr_choice,
        "proxied": "on" if record.is_proxied else "",
        **routing_form(record.manifest["spec"]),
    }


def replacing_types(old: Record | None) -> Sequence[RecordType]:
    """Return the types that an edit can change a record to. As in `record set`, a CNAME and addresses can be swapped."""
    if old is None or old.alias or old.owner or old.is_unpublished:
        return ()
    if old.type is RecordType.CNAME:
        return ADDRESSES
    return (RecordType.CNAME,) if old.type in ADDRESSES else ()


def value_lines(form: Mapping[str, str]) -> list[str]:
    return split_values(form["type"].strip().upper(), form.get("values", ""))


def _parse_name(form: Mapping[str, str], zone: StoredZone, existing: Record | None) -> OwnerName:
    # A stored name can end with the domain, as in www.example.com.example.com. Parsing it again would rename it.
    text = form.get("name", "").strip() or APEX
    return existing.name if existing and text == existing.name else relative_name(text, zone)


def _parse_values(form: Mapping[str, str], zone: StoredZone) -> list[str]:
    kind = RecordType.CNAME if is_alias(form["type"]) else parse_type(form["type"])
    wires = [parse_value(kind, each, zone.domain) for each in value_lines(form)]
    return [format_as_typed(kind, format_rdata(kind.code, each)) for each in wires]


def describe_fields(form: Mapping[str, str], zone: StoredZone, existing: Record | None) -> Published:
    name, values = "", list[str]()
    with collect_errors({}):
        name = owner_fqdn(_parse_name(form, zone, existing), zone.domain)
    with collect_errors({}):
        values = _parse_values(form, zone)
    return Published(name, values)


def parse_fields(
    form: Mapping[str, str], zone: StoredZone, existing: Record | None, default_ttl_s: int, errors: dict[str, str]
) -> RecordFields | None:
    """Parse the form, or return None after adding an error for each invalid field."""
    with collect_errors(errors):
        name = _parse_name(form, zone, existing)
    with collect_errors(errors):
        ttl = parse_record_ttl(form["ttl"], default_ttl_s) if form.get("ttl", "").strip() else None
    with collect_errors(errors):
        kind = None if is_alias(form["type"]) else parse_type(form["type"])
        _parse_values(form, zone)
    with collect_errors(errors):
        proxied = _read_proxy_switch(form, existing)
    ptr = next((each for each in PtrChoice if each == form.get("ptr")), None)
    if errors:
        return None
    if proxied and existing and ttl == existing.ttl:
        ttl = None  # The form was filled in with this TTL, so the user has not asked for a fixed TTL.
    elif ttl is None and existing and existing.ttl and not proxied:
        ttl = default_ttl_s  # The user has cleared the field.
    return RecordFields(name, kind, value_lines(form), ttl, form.get("comment"), read_routing_form(form), ptr, proxied)


def _read_proxy_switch(form: Mapping[str, str], existing: Record | None) -> bool | None:
    """Return the chosen proxy setting, or None to keep the setting of the name.

    A browser sends nothing for a switch that is off. That turns the proxy off only if the form edits a proxied
    record, so that adding a value to a proxied name does not publish the origin's addresses. The form
    for a new record has a second switch that refuses the proxy.
    """
    if form.get("proxied") and form.get("dns_only"):
        raise InputError("proxied", "a record cannot be both proxied and DNS only", "turn one of the switches off")
    if form.get("proxied"):
        return True
    return False if (existing and existing.is_proxied) or form.get("dns_only") else None


def build_changes(
    editor: ZoneEditor, fields: RecordFields, stored: Sequence[Record], overridden: Record | None
) -> list[Change]:
    """`stored` has the RecordSets that the form edits. It is empty for a new record, and can have two for an alias."""
    name, kind, values, ttl, comment, routing, ptr, proxied = fields
    replaced = [overridden] if overridden else stored
    if kind is not None:
        changes = (editor.set if replaced else editor.add)(name, kind, values, ttl, routing, proxied=proxied)
    elif routing.health_check or routing.weights:
        raise InputError("routing", "health checks and weights need values, not an alias")
    elif replaced:
        changes = editor.set_alias(name, alias_target(values), ttl, [each.type for each in replaced], proxied=proxied)
    else:
        changes = editor.add_alias(name, alias_target(values), ttl, proxied=proxied)
    if stored or ptr is not PtrChoice.AUTO:  # Adding a value to a record set keeps its choice.
        changes = [each.with_ptr_choice(ptr) for each in changes]
    # The field is one line, and is empty when a value is added to a record set that has a comment.
    is_untouched = comment == (single_line(stored[0].comment) if stored else "")
    return changes if is_untouched else [editor.set_comment(each, comment) for each in changes]


def with_switch(changes: Sequence[Change], *, disabled: bool) -> list[Change]:
    """Return the changes of an edit that also disables or enables the record."""
    return [replace(each, new=each.new.with_disabled(disabled)) if each.new else each for each in changes]
