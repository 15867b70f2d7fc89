"""Pages that write. A change to records is applied only if it still matches the plan that the user saw."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Final, NamedTuple

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.meta import ProviderRef
from controllers.api.proxy import PROXIABLE_TYPES
from controllers.api.reverse import PtrChoice
from controllers.api.ttl import default_ttl_s
from controllers.runtime.rbac import Permission
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.forms import EditForm
from dns_api.cli.console.pages import PAGE_SIZE, search_records
from dns_api.cli.console.permissions import describe_refusal, namespace_for_records
from dns_api.cli.console.review import Dialog, report, review_change
from dns_api.cli.console.routing import read_routing_form, routing_form
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.records import ADDRESSES, Change
from dns_api.operations.change.rejection import rephrase
from dns_api.operations.change.result import done
from dns_api.operations.change.steps import propose_edit
from dns_api.operations.diagnose.doctor.rbac import is_permitted
from dns_api.operations.input import reach
from dns_api.operations.input.classless import reverse_zones
from dns_api.operations.input.routing import RoutingEdit
from dns_api.operations.input.values import (
    ALIAS,
    DEFAULT,
    EXAMPLES,
    InputError,
    Ttl,
    alias_target,
    is_alias,
    parse_domain,
    parse_record_ttl,
    parse_type,
    parse_value,
)
from dns_api.operations.output.errors import CommandError, format_api_error, parse_causes
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.glue import glue_of, read_glue, read_zone_class
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import ObjectStatus, Record, relative_name
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.records.rename import propose_rename
from dns_api.operations.zones import lifecycle
from dns_api.operations.zones.creation import CreateZone, describe_network
from dns_api.operations.zones.secondary import with_primaries
from dns_api.operations.zones.split import with_parents_records
from lib.base.text import pluralize
from lib.kube.errors import AlreadyExists, BadRequest, Conflict, Forbidden, Invalid, NotFound
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import validate_server_group
from lib.zonemodel.name import APEX, Fqdn, OwnerName
from lib.zonemodel.records import BODY_FIELDS, CORE_TYPES, RecordType
from lib.zonemodel.zonefile.codec import single_line

FIELD_MANAGER: Final = "dns-api-console"
CONNECT_WAIT_S: Final = 30
_FORM_FIELDS: Final = {"domainName": "zone", **dict.fromkeys(BODY_FIELDS, "values")}


@contextmanager
def collect_errors(errors: dict[str, str]) -> Iterator[None]:
    """Store a rejection in `errors` by form field. The empty key stands for the whole form."""
    try:
        yield
    except CommandError as error:
        errors[error.field if isinstance(error, InputError) else ""] = error.plain
    except (Conflict, AlreadyExists) as error:
        errors[""] = f"Conflict with another change: {error.message}"
    except Forbidden as error:
        errors[""] = describe_refusal(error)
    except (BadRequest, Invalid, NotFound) as error:
        for cause in parse_causes(error):
            name = re.split(r"[.\[]", cause.field.removeprefix("spec."))[0]
            errors.setdefault(_FORM_FIELDS.get(name, name), rephrase("the value", cause.message))
        errors.update({} if errors else {"": "; ".join(format_api_error(error))})


async def require_write_access(request: Request, namespace: str) -> None:
    """Refuse a user who cannot change records, before their text is parsed. Raises CommandError.

    The API server would refuse the change later, but crafted records take minutes to parse, while other users wait.
    """
    if not request.user:
        return
    for verb in ("create", "patch", "update"):
        permission = Permission(group=RECORD_SETS.group, resource=RECORD_SETS.plural, verb=verb, namespace=namespace)
        if await is_permitted(request.cluster.client, permission):
            return
    raise CommandError(
        f"{request.user} cannot change records in namespace {namespace}; ask the owner for the role edit"
    )


async def create_zone(request: Request) -> Page | Redirect:
    client, errors = request.cluster.client, dict[str, str]()
    namespace = request.field("namespace") or request.cluster.namespace
    if request.is_post and "back" not in request.form:
        with collect_errors(errors):
            return await _create_zones(request, namespace)
    try:
        classes = [str(ObjectKey.parse(each)) for each in await Reader(client, namespace).list_visible(ZONE_CLASSES)]
    except Forbidden:
        classes = []
    shown = {"classes": classes, "default_namespace": namespace}
    return Page("create_zone", errors=errors, **shown)


async def _create_zones(request: Request, namespace: str) -> Page | Redirect:
    client, text = request.cluster.client, request.field("zone")
    reverse = reverse_zones(text)
    domains = reverse if len(reverse) > 1 else [parse_domain(text)]
    zones = parse_each(StoredZone.parse, await Reader(client, namespace).list_visible(ZONES))
    requests = [_zone_request(request, Fqdn(each), namespace) for each in domains]
    missing = [wanted for wanted in requests if not any(_satisfies(zone, wanted) for zone in zones)]
    if not missing:
        raise InputError("zone", f"a Zone for {domains[0]} already exists; open it from the list of zones")
    delegate = False if "no-delegate" in request.form else None
    key_text = request.field("tsig") or None
    steps = [await CreateZone.build(client, each, delegate=delegate, key_text=key_text) for each in missing]
    reader = Reader(client, request.cluster.namespace)
    with_records = [each for step in steps for each in await with_parents_records(reader, step)]
    notes = describe_network(text, domains) or [f"This creates {steps[0]}."]
    proposal = Proposal(with_records, notes=[*notes, *steps[0].account_notes])

    dialog = Dialog("/", verb="Create all of them")
    if len(domains) == 1:
        dialog = Dialog(zone_path(steps[0].zone), verb="Create zone", always_asks=bool(proposal.changes))
    if missing[0].connection:  # A wrong address or key is shown in the form, where it can be corrected.
        dialog = replace(dialog, wait_s=CONNECT_WAIT_S)
    return await review_change(request, proposal, replace(dialog, heading=f"Create {text}", has_form=True))


def _zone_request(request: Request, domain: Fqdn, namespace: str) -> lifecycle.ZoneRequest:
    group = request.field("group")
    if group and request.field("class"):
        raise InputError("group", "the ZoneClass determines the server group; leave one of them empty")
    if group and (error := validate_server_group(group)):
        raise InputError("group", f"the server group {error}")
    primaries = request.field("primaries").split()
    if "catalog" in request.form and (primaries or "dnssec" in request.form):
        raise InputError("", "a catalog is neither signed nor copied from another server; clear those options")
    if request.field("tsig") and not primaries:
        raise InputError("primaries", "enter the server that the TSIG key is for")
    if primaries and "dnssec" in request.form:
        raise InputError("primaries", "a zone on another server is signed there; clear the DNSSEC option")
    wanted = lifecycle.ZoneRequest(
        domain,
        namespace,
        name=request.field("name") or None,
        zone_class=request.field("class") or None,
        provider=_read_provider(request),
        name_servers=request.field("servers").split(),
        dnssec="dnssec" in request.form,
        server_group=group,
        catalog="catalog" in request.form,
        derives_pointers=True,
        adopted_id=request.field("adopt") or None,
        reachable_from=reach.parse_reach(request.field(reach.FIELD) or DEFAULT),
    )
    return with_primaries(wanted, primaries, request.field("tsig") or None)


def _read_provider(request: Request) -> ProviderRef | None:
    """Return the chosen provider. A zone that stays on the user's server implies one, and needs an address and a key."""
    provider = lifecycle.parse_provider(request.field("provider"))
    if request.field("role") != "connect":
        return provider
    if not request.field("primaries"):
        raise InputError("primaries", "enter the address of the server that keeps the zone")
    if not request.field("tsig"):
        raise InputError("tsig", "enter the key that may transfer and update the zone")
    if provider not in (None, RFC2136):
        raise InputError("provider", "a zone that stays on your server uses rfc2136; leave this empty")
    return RFC2136


def _satisfies(zone: StoredZone, wanted: lifecycle.ZoneRequest) -> bool:
    """Return whether a Zone is the requested one, or holds its domain in another namespace."""
    is_held = zone.domain == wanted.domain and zone.meta.namespace != wanted.namespace
    return is_held or lifecycle.is_requested_zone(zone, wanted)


async def _read_selected(request: Request, records: Sequence[Record]) -> Record | None:
    """Read the record named by the `key` field again, because the cache can lag behind a concurrent edit."""
    with suppress(NotFound):
        if cached := next((each for each in records if str(each.key) == request.field("key")), None):
            live = replace(cached, manifest=await request.cluster.client.get(RECORD_SETS, **cached.key._asdict()))
            if live.status is not ObjectStatus.DELETING and live.zone_key == cached.zone_key:
                return live
    return None


async def edit_record(request: Request) -> Page | Redirect:
    """Add a record, or edit or delete the RecordSet named by the `key` field."""
    zone = await request.cluster.zone(request.path)
    records = await request.cluster.records(zone)
    old = await _read_selected(request, records)
    zone_class = await read_zone_class(request.cluster.client, zone)
    glue, ttl_s = glue_of(zone_class, zone.domain), default_ttl_s(zone_class)
    namespace = old.key.namespace if old else namespace_for_records(request.cluster, zone)
    editable = _editable_records(old, records, request.field("type"))
    editor = ZoneEditor(zone, editable, namespace, glue=glue, force=True, default_ttl_s=ttl_s)

    if "delete" in request.form:
        if not old:
            return report(done([], notes=["The record has already been deleted."]), zone_path(zone))
        return await _review_records(request, zone, editor.delete(old.name, old.type))

    overridden = _find_overridden(request, records)
    form, errors = _record_form(request, old or overridden), dict[str, str]()
    typed = _with_fixed_fields(form.values, old, overridden)
    is_gone = "key" in request.form and old is None
    if form.can_save:
        with collect_errors(errors):
            await require_write_access(request, namespace)
    can_parse = form.can_save and not is_gone and not errors
    if can_parse and (fields := _parse_record_form(typed, zone, old or overridden, errors)):
        with collect_errors(errors):
            if old and fields.name != old.name:
                if fields.kind not in (None, old.type):
                    raise InputError("type", "the name and the type cannot change together", "save one change first")
                edited = _build_changes(editor, fields._replace(name=old.name), old, None)[0].record
                renamed = ZoneEditor(zone, records, namespace, glue=glue).copy_to(fields.name, edited)
                return await _review_rename(request, zone, old, renamed)
            return await _review_records(request, zone, _build_changes(editor, fields, old, overridden))

    shown = {"form": typed, "old": old, "overridden": overridden, "is_gone": is_gone}
    choices = {
        "types": [*CORE_TYPES, ALIAS, *(each for each in RecordType if each not in CORE_TYPES)],
        "replacing_types": _replacing_types(old),
        "proxiable_types": sorted(PROXIABLE_TYPES | {ALIAS}),
        "examples": EXAMPLES,
        "ptr_choices": list(PtrChoice),
    }
    return form.page("record", 409 if is_gone else None, zone=zone, errors=errors, **choices, **shown)


def _replacing_types(old: Record | None) -> Sequence[RecordType]:
    """Return the types that an edit can change a record to. As in `record set`, a CNAME and addresses can be swapped."""
    if old is None or old.alias or old.owner or old.is_unpublished:
        return ()
    if old.type is RecordType.CNAME:
        return ADDRESSES
    return (RecordType.CNAME,) if old.type in ADDRESSES else ()


def _editable_records(old: Record | None, records: Sequence[Record], kind: str) -> Sequence[Record]:
    """Return the records that the form can affect. A new CNAME replaces both the A and the AAAA records of a name."""
    if old is None:
        return records
    if kind in _replacing_types(old):
        return [old if each.key == old.key else each for each in records]
    return [old]


def _find_overridden(request: Request, records: Sequence[Record]) -> Record | None:
    """Return the derived record that the user wants to replace with one of the zone's own."""
    derived = (each for each in records if each.is_overridable)
    return next((each for each in derived if str(each.key) == request.field("override")), None)


def _record_form(request: Request, shown: Record | None) -> EditForm:
    if shown is None:
        return EditForm(request, {})
    stored = {
        "name": shown.name,
        "type": ALIAS if shown.alias else shown.type,
        "ttl": str(shown.ttl or ""),
        "values": shown.alias or "\n".join(shown.values),
        "comment": single_line(shown.comment),
        "ptr": shown.ptr_choice,
        "proxied": "on" if shown.is_proxied else "",
        **routing_form(shown.manifest["spec"]),
    }
    return EditForm(request, stored, switches=["proxied"])


def _with_fixed_fields(values: Mapping[str, str], old: Record | None, overridden: Record | None) -> dict[str, str]:
    """Reset the fields that cannot be edited. An override keeps the name and the type of the derived record."""
    form, shown = {"type": "A", **values}, old or overridden
    if shown and form["type"] not in _replacing_types(old):
        form["type"] = ALIAS if shown.alias else shown.type
    if shown and old is None:
        form["name"] = shown.name
    return form


class _RecordFields(NamedTuple):
    name: OwnerName
    kind: RecordType | None
    """None for an alias."""
    values: list[str]
    ttl: Ttl | None
    comment: str | None
    routing: RoutingEdit
    ptr: PtrChoice | None
    proxied: bool | None


def _build_changes(
    editor: ZoneEditor, fields: _RecordFields, old: Record | None, overridden: Record | None
) -> list[Change]:
    name, kind, values, ttl, comment, routing, ptr, proxied = fields
    if kind is not None:
        changes = (editor.set if old or overridden else editor.add)(name, kind, values, ttl, routing, proxied=proxied)
    elif routing.health_check or routing.weights:
        raise InputError("routing", "health checks and weights need values, not an alias")
    elif replaced := old or overridden:
        changes = editor.set_alias(name, alias_target(values), ttl, [replaced.type], proxied=proxied)
    else:
        changes = editor.add_alias(name, alias_target(values), ttl, proxied=proxied)
    if old or ptr is not PtrChoice.AUTO:  # Adding a value to a record set keeps its choice.
        changes = [each.with_ptr_choice(ptr) for each in changes]
    # The field is one line, and is empty when a value is added to a record set that has a comment.
    is_untouched = comment == (single_line(old.comment) if old else "")
    return changes if is_untouched else [editor.set_comment(each, comment) for each in changes]


def _parse_record_form(
    form: Mapping[str, str], zone: StoredZone, existing: Record | None, errors: dict[str, str]
) -> _RecordFields | None:
    """Parse the form, or return None after adding an error for each invalid field."""
    values = [line.strip() for line in form.get("values", "").split("\n") if line.strip()]
    with collect_errors(errors):
        # A stored name can end with the domain, as in www.example.com.example.com. Parsing it again would rename it.
        text = form.get("name", "").strip() or APEX
        name = existing.name if existing and text == existing.name else relative_name(text, zone)
    with collect_errors(errors):
        ttl = parse_record_ttl(form["ttl"]) if form.get("ttl", "").strip() else None
    with collect_errors(errors):
        kind = None if is_alias(form["type"]) else parse_type(form["type"])
        for value in values:
            parse_value(kind or RecordType.CNAME, value, zone.domain)
    ptr = next((each for each in PtrChoice if each == form.get("ptr")), None)
    if errors:
        return None
    proxied = _read_proxy_switch(form, existing)
    if proxied and existing and ttl == existing.ttl:
        ttl = None  # The form was filled in with this TTL, so the user has not asked for a fixed TTL.
    return _RecordFields(name, kind, values, ttl, form.get("comment"), read_routing_form(form), ptr, proxied)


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


async def edit_selection(request: Request) -> Page | Redirect:
    """Delete, disable or enable the records that are selected in the table, or set their TTL."""
    zone = await request.cluster.zone(request.path)
    records = await request.cluster.records(zone)
    if "all" in request.form:
        selected = search_records(records, request.field("q"), request.field("type"))
    else:
        selected = [each for each in records if f"select:{each.key}" in request.form]
    editable = [
        each
        for each in selected
        if each.status is not ObjectStatus.DELETING and not (each.owner and each.owner.is_source)
    ]
    if not editable:
        return Redirect(zone_path(zone), "Select at least one record that you can edit.")
    glue, changes = await read_glue(request.cluster.client, zone), list[Change]()
    editor = ZoneEditor(zone, records, zone.meta.namespace, glue=glue, force=True)
    for record in editable:
        if "delete" in request.form:
            changes.append(editor.remove(record))
        elif "disable" in request.form or "enable" in request.form:
            changes.append(editor.switch(record, disabled="disable" in request.form))
        else:
            changes.append(editor.set_ttl(record, parse_record_ttl(request.field("ttl"))))
    skipped = len(selected) - len(editable)
    left = [CommandError(f"{pluralize(skipped, 'read-only record set')} will not change")] if skipped else []
    return await _review_records(request, zone, changes, left)


async def _review_records(
    request: Request, zone: StoredZone, changes: list[Change], skipped: Sequence[CommandError] = ()
) -> Page | Redirect:
    changes = [each for each in changes if each.old != each.new]
    proposal = replace(propose_edit(zone, changes, FIELD_MANAGER), skipped=skipped)
    path = await _path_showing(request, zone, changes[0].record) if len(changes) == 1 else zone_path(zone)
    verb = "Delete" if "delete" in request.form else "Apply"
    return await review_change(request, proposal, Dialog(path, zone, verb=verb, has_form="values" in request.form))


async def _review_rename(request: Request, zone: StoredZone, old: Record, new: Record) -> Page | Redirect:
    proposal, path = propose_rename(zone, old, new, FIELD_MANAGER), await _path_showing(request, zone, new)
    return await review_change(request, proposal, Dialog(path, zone, verb="Rename", has_form=True))


async def _path_showing(request: Request, zone: StoredZone, record: Record) -> str:
    """Return the path of the record table, with a search for `record` if that may not be on the first page."""
    has_several_pages = len(await request.cluster.records(zone)) > PAGE_SIZE
    return f"{zone_path(zone)}?q={record.fqdn}" if has_several_pages else zone_path(zone)
