"""`dns-api record`: add, set, delete and list records without writing manifests."""

import re
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Final, override

import typer
from typer.core import TyperCommand

from controllers.api.group import RECORD_SETS
from controllers.api.proxy import leaves_proxy_open
from controllers.api.reverse import PtrChoice
from controllers.api.ttl import default_ttl_s
from dns_api.cli.change import ask_always, run_change
from dns_api.cli.connection import AllNamespacesOption
from dns_api.cli.flags import OutputFormat, print_data, with_option_groups
from dns_api.cli.result import finish, writes
from dns_api.cli.write_flags import CommonFlags, ForceOption, IgnoreNotFoundOption, WriteFlags
from dns_api.operations.change.outcome import format_enable_command
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.record_deeds import describe_dismissal
from dns_api.operations.change.records import ADDRESSES, Change
from dns_api.operations.change.result import Deed, Result, Status, done
from dns_api.operations.change.review import Plan
from dns_api.operations.change.steps import AwaitRecords, propose_edit
from dns_api.operations.diagnose.audit import DISMISSIBLE, parse_causes, set_dismissed
from dns_api.operations.input.routing import NO_EDIT, RoutingEdit
from dns_api.operations.input.values import ALIAS, InputError, Ttl, alias_target, is_alias, parse_record_ttl, parse_type
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.ordering import name_order
from dns_api.operations.output.unicode_names import to_unicode
from dns_api.operations.read.apex import ApexRecord, list_apex_records
from dns_api.operations.read.glue import glue_of, read_zone_class
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.proxy import has_proxy, proxy_setting
from dns_api.operations.read.reader import CachingReader, Reader, get_optional
from dns_api.operations.read.record_row import build_record_row
from dns_api.operations.read.search import has_value
from dns_api.operations.read.selection import with_domain
from dns_api.operations.read.store import (
    Record,
    get_zone,
    infer_zone,
    infer_zones,
    list_records,
    record_namespace,
    relative_name,
)
from dns_api.operations.records.absence import delete_alias_if_present, delete_if_present
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.records.lookup import propose_at_names
from dns_api.operations.records.targets import require_clear_targets
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.name import APEX, OwnerName, is_at_or_below
from lib.zonemodel.policies import is_only_first_tag
from lib.zonemodel.records import RecordType

if TYPE_CHECKING:
    from dns_api.operations.diagnose.health import Health

FIELD_MANAGER: Final = "dns-api-record"
MAX_ATTEMPTS: Final = 10
_PROXY_CELLS: Final = {True: "proxied", False: "off", None: "-"}

TtlOption = Annotated[
    str | None,
    typer.Option(
        metavar="DURATION", help="TTL, such as 300, 5m or 1h, or auto at Cloudflare. Default: unchanged, or 5m."
    ),
]
ProxiedOption = Annotated[
    bool | None,
    typer.Option("--proxied/--no-proxied", help="Turn Cloudflare's proxy on or off. Default: as the name has it now."),
]
CommentOption = Annotated[
    str | None, typer.Option(metavar="TEXT", help="Note, also for Cloudflare's dashboard. Empty text removes it.")
]
PtrOption = Annotated[
    PtrChoice | None, typer.Option(help="Whether the automatic PTR records of the addresses point to this name.")
]
VALUES_ARGUMENT: Final = typer.Argument(
    metavar="VALUE", help="Record data, such as 10 mail.example.com. To give several such records, quote each one."
)


@dataclass(frozen=True, slots=True)
class RecordArguments:
    name: Annotated[str, typer.Argument(metavar="NAME", help="Full name, or an IP address for its reverse name.")]
    kind: Annotated[str, typer.Argument(metavar="TYPE", help="Record type, such as A, CNAME, MX or TXT, or ALIAS.")]
    zone: Annotated[
        str | None,
        typer.Option(metavar="[NAMESPACE/]ZONE", help="Zone, which allows a relative NAME. Default: the closest one."),
    ] = None
    force: ForceOption = False

    def check_type(self) -> None:
        """Raise InputError unless TYPE is a record type. The usual cause is the argument order of another tool."""
        if is_alias(self.kind):
            return
        try:
            parse_type(self.kind)
        except InputError as error:
            if error.cli_fix:
                raise
            order = "the order is NAME TYPE VALUE, as in `dns-api record add nas.home.example A 192.0.2.5`"
            raise InputError(error.field, error.problem, cli_fix=order) from error


class _RecordCommand(TyperCommand):
    """A command that reads negative numbers and the `-all` of an unquoted SPF policy as values."""

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:  # Typer's context type is private.
        values = [f"\0{each}" if re.fullmatch(r"-all|-[\d.]+m?", each) else each for each in args]
        return super().parse_args(ctx, values)


def group_values(kind: str, args: Sequence[str]) -> list[str]:
    """Return one string per record. The arguments are either whole records or the fields of a single one."""
    args = [each.removeprefix("\0") for each in args]
    has_one_field = kind in ("A", "AAAA", "CNAME", "DNAME", "NS", "PTR") and "\\#" not in args
    are_whole = all((" " in each and kind != "HINFO") or each.startswith('"') for each in args)
    if has_one_field or len(args) == 1 or are_whole:
        return args
    if kind not in ("TXT", "SPF"):  # Restore the quotes that the shell removed.
        args = [f'"{each}"' if re.search(r"^$|[ ;()]", each) and '"' not in each else each for each in args]
    return [" ".join(args)]


def check_policy_is_complete(name: OwnerName, args: Sequence[str]) -> None:
    """Raise InputError if a TXT value is only the first tag of a mail policy, a DKIM key or an ACME proof.

    A shell ends the command at the semicolon of an unquoted `v=DMARC1; p=reject`, and runs the rest as a variable
    assignment without an error. The remaining `v=DMARC1` would replace a working policy.
    """
    for value in args:
        if is_only_first_tag(name, value):
            problem = f"the value is only {value}, probably because the shell ended the command at a semicolon"
            raise InputError("values", problem, cli_fix=f'put the whole value in quotes, as in "{value}; ..."')


def register(app: typer.Typer, subcommand: str = "") -> None:
    """Add the command group. If `subcommand` names one, the options of the others are not built."""
    commands = typer.Typer(name="record", help="Add, change, delete and find records.", no_args_is_help=True)
    functions = (add_command, set_command, delete_command, list_command, replace_command)
    by_name = {each.__name__.removesuffix("_command"): each for each in functions}
    for name, command in by_name.items():
        if name == subcommand or subcommand not in by_name:
            commands.command(name, cls=_RecordCommand)(with_option_groups(command))
    app.add_typer(commands)


@dataclass(frozen=True, slots=True)
class RoutingFlags:
    health_check: Annotated[
        str | None,
        typer.Option(
            metavar="URL|off",
            help="Check each value, such as http://:8080/healthz, 'https:// status=200,401' or 'tcp://:25 interval=5'.",
        ),
    ] = None
    backup: Annotated[
        list[str] | None, typer.Option(metavar="VALUE|off", help="Answer while all values are unhealthy. Repeatable.")
    ] = None
    weight: Annotated[
        list[str] | None,
        typer.Option(metavar="[ID=]VALUE=WEIGHT|off", help="Share of the answers, 0 to 255. Repeatable."),
    ] = None
    routing: Annotated[
        str | None,
        typer.Option(metavar="YAML|off", help="Replace spec.options.routing, such as with a Route 53 policy."),
    ] = None

    @property
    def edit(self) -> RoutingEdit:
        return RoutingEdit(self.health_check, self.backup or None, self.weight or None, self.routing)


@writes
def add_command(
    record: RecordArguments,
    values: Annotated[list[str], VALUES_ARGUMENT],
    *,
    ttl: TtlOption = None,
    proxied: ProxiedOption = None,
    comment: CommentOption = None,
    ptr: PtrOption = None,
    routes: RoutingFlags,
    flags: WriteFlags,
) -> None:
    """Add a record and keep the existing ones.

    Example: `dns-api record add nas.home.example A 192.0.2.5`
    """
    _edit(record, _Edit("add", values, ttl, comment, routes.edit, ptr=ptr, proxied=proxied), flags)


@writes
def set_command(
    record: RecordArguments,
    values: Annotated[list[str] | None, VALUES_ARGUMENT] = None,
    *,
    ttl: TtlOption = None,
    proxied: ProxiedOption = None,
    comment: CommentOption = None,
    ptr: PtrOption = None,
    disable: Annotated[
        bool | None,
        typer.Option("--disable/--enable", help="Stop serving the records but keep them, or serve them again."),
    ] = None,
    dismiss: Annotated[
        list[str] | None,
        typer.Option(metavar="CAUSE|off", help="Stop the audit from reporting a cause, such as TargetMissing."),
    ] = None,
    routes: RoutingFlags,
    flags: WriteFlags,
) -> None:
    """Replace the values, TTL, comment or routing of a name and type, or disable it.

    A CNAME also replaces the name's addresses, and an address replaces its CNAME. The name keeps resolving meanwhile.
    A name that Cloudflare proxies stays proxied.

    The type ALIAS makes a name, even the apex, answer with the addresses of another one.
    """
    changes_answers = values or ttl or routes.edit or ptr or proxied is not None
    if dismiss and (changes_answers or comment is not None or disable is not None):
        raise typer.BadParameter("cannot be combined with another change", param_hint="--dismiss")
    if dismiss:
        _dismiss(record, dismiss, flags)
        return
    if disable is not None and changes_answers:
        raise typer.BadParameter("can be combined only with --comment", param_hint="--disable/--enable")
    _edit(record, _Edit("set", values or [], ttl, comment, routes.edit, disable, ptr, proxied), flags)


@writes
def delete_command(
    record: RecordArguments,
    values: Annotated[list[str] | None, VALUES_ARGUMENT] = None,
    ignore_not_found: IgnoreNotFoundOption = False,
    *,
    flags: WriteFlags,
) -> None:
    """Delete the given values, or all values of a name and type."""
    _edit(record, _Edit("delete", values or [], missing_ok=ignore_not_found), flags)


@dataclass(frozen=True, slots=True)
class _Edit:
    """What `add`, `set` or `delete` was asked to do with a name and type."""

    verb: str
    args: Sequence[str]
    ttl: str | None = None
    comment: str | None = None
    routing: RoutingEdit = NO_EDIT
    disable: bool | None = None
    ptr: PtrChoice | None = None
    proxied: bool | None = None
    missing_ok: bool = False

    def build(self, editor: ZoneEditor, name: OwnerName, kind: str) -> list[Change]:
        if self.disable is not None:
            aliased = [each for each in ADDRESSES if any(alias.type is each for alias in editor.find_aliases(name))]
            kinds = aliased if is_alias(kind) else [parse_type(kind)]
            return self._annotate(editor, editor.set_disabled(name, kinds, self.disable))
        ttl = None if self.ttl is None else parse_record_ttl(self.ttl.removeprefix("\0"), editor.default_ttl_s)
        if is_alias(kind) and self.routing:
            raise InputError(
                "type", "health checks and weights need values; for aliases with routing, write a manifest"
            )
        if is_alias(kind):
            return self._annotate(editor, self._build_alias(editor, name, ttl))
        return self._annotate(editor, self._build_records(editor, name, parse_type(kind), ttl))

    def _annotate(self, editor: ZoneEditor, changes: Sequence[Change]) -> list[Change]:
        return [editor.set_comment(each, self.comment).with_ptr_choice(self.ptr) for each in changes]

    @property
    def _keeps_values(self) -> bool:
        has_setting = any(each is not None for each in (self.ttl, self.comment, self.ptr, self.proxied)) or bool(
            self.routing
        )
        return not self.args and has_setting

    def _build_records(self, editor: ZoneEditor, name: OwnerName, kind: RecordType, ttl: Ttl | None) -> list[Change]:
        values = group_values(kind, self.args)
        if self.verb == "delete":
            return editor.delete(name, kind, values)
        if kind is RecordType.TXT:
            check_policy_is_complete(name, self.args)
        if self._keeps_values and (old := editor.find_served(name, kind)):
            if old.alias and not self.routing:
                return editor.set_alias(name, f"{old.alias.removesuffix('.')}.", ttl, [kind], proxied=self.proxied)
            values = list(old.values)
        write = editor.add if self.verb == "add" else editor.set
        return write(name, kind, values, ttl, self.routing, proxied=self.proxied)

    def _build_alias(self, editor: ZoneEditor, name: OwnerName, ttl: Ttl | None) -> list[Change]:
        if self.verb == "delete":
            return editor.delete_alias(name, self.args)
        if self._keeps_values and (aliases := editor.find_aliases(name)):
            return [change for each in aliases for change in self._build_records(editor, name, each.type, ttl)]
        write = editor.add_alias if self.verb == "add" else editor.set_alias
        return write(name, alias_target(self.args), ttl, proxied=self.proxied)


async def _find_zone(reader: Reader, record: RecordArguments) -> StoredZone:
    record.check_type()  # With swapped arguments, the search would fail first, and advise creating a zone.
    if record.zone:
        return await get_zone(reader.client, record.zone, reader.namespace, partial=True)
    return await infer_zone(reader, record.name, RecordType.parse(record.kind.upper()))


def _dismiss(record: RecordArguments, texts: Sequence[str], flags: WriteFlags) -> None:
    stored: list[Manifest] = []

    async def run(client: Client, namespace: str) -> Result:
        causes, zone = parse_causes(texts), await _find_zone(CachingReader(client, namespace), record)
        name, kind = relative_name(record.name, zone), None if is_alias(record.kind) else parse_type(record.kind)
        listed = await list_records(client, [zone], namespace)
        named = [each for each in listed if each.name == name and (each.type is kind if kind else each.alias)]
        targets = [each for each in named if flags.includes(each.manifest) and not each.is_rejected]
        if not targets:
            raise InputError("name", f"there is no such record at {name}", cli_fix="see `dns-api record list`")
        restored, deeds = () if causes else DISMISSIBLE, list[Deed]()
        for each in targets:
            stored.append(
                await set_dismissed(client, each.key, FIELD_MANAGER, add=causes, remove=restored, dry_run=flags.dry_run)
            )
            deeds += describe_dismissal(str(each), each.manifest, stored[-1])
        return done(deeds, is_dry_run=flags.dry_run)

    finish(flags.write(run), flags.output, manifests=stored)


def _edit(record: RecordArguments, edit: _Edit, flags: WriteFlags) -> None:
    async def propose(reader: Reader) -> Proposal:
        zone = await _find_zone(reader, record)
        name = relative_name(record.name, zone)
        return await propose_at_names(reader, zone, [name], partial(propose_with, reader, zone, name))

    async def propose_with(reader: Reader, zone: StoredZone, name: OwnerName, records: Sequence[Record]) -> Proposal:
        editor = await _read_editor(reader, zone, records, flags, force=record.force or flags.prints_manifests_only)
        if edit.verb != "delete":
            await _require_clear_targets(reader, zone, record.kind, edit.args, editor.records_at(name))
        if not edit.missing_ok:
            changes = edit.build(editor, name, record.kind)
        elif is_alias(record.kind):
            changes = delete_alias_if_present(editor, zone.domain, name, edit.args)
        else:
            kind = parse_type(record.kind)
            changes = delete_if_present(editor, zone.domain, name, kind, group_values(kind, edit.args))
        for each in changes:
            flags.require_namespace(each.record.manifest, str(each.record))
        if edit.missing_ok and not changes:
            kinds = ADDRESSES if is_alias(record.kind) else (parse_type(record.kind),)
            earlier = (each for each in records if each.name == name and each.type in kinds)
            if waits := AwaitRecords.if_unfinished(zone, earlier):
                return Proposal(waits)
        return propose_edit(zone, changes, FIELD_MANAGER)

    run_change(flags, propose, advise=_advise, attempts=MAX_ATTEMPTS)


async def _require_clear_targets(
    reader: Reader, zone: StoredZone, kind: str, args: Sequence[str], existing: Sequence[Record]
) -> None:
    if args and is_alias(kind):
        await require_clear_targets(reader, zone, ALIAS, args, existing)
    elif args:
        await require_clear_targets(reader, zone, parse_type(kind), group_values(parse_type(kind), args), existing)


async def _advise(client: Client, _plan: Plan, result: Result) -> AsyncIterator[str]:
    edit = result.record
    if edit is None or edit.change.new is None or result.status is not Status.LIVE:
        return
    new = edit.change.new
    if new.disabled:
        yield f"serve it with `{format_enable_command(edit)}`"
    # The plan cannot say which proxy setting the provider chooses, if a hand-made wildcard decides that.
    if edit.change.old is None and leaves_proxy_open(new.provider_name, new.type, new.options):
        stored = await get_optional(client, RECORD_SETS, new.key)
        if stored is not None and (decision := Record(stored, new.domain).proxy_decision) is not None:
            yield f"{new} {decision.describe()}"


async def _read_editor(
    reader: Reader, zone: StoredZone, records: Sequence[Record], flags: WriteFlags, *, force: bool
) -> ZoneEditor:
    zone_class = await read_zone_class(reader.client, zone)
    namespace = record_namespace(flags.namespace, reader.namespace, zone)
    glue = glue_of(zone_class, zone.domain, str(zone.key))
    return ZoneEditor(zone, records, namespace, glue=glue, force=force, default_ttl_s=default_ttl_s(zone_class))


def list_command(
    name: Annotated[
        str | None, typer.Argument(metavar="ZONE|NAME", help="Show only this zone, or this name and those below it.")
    ] = None,
    kind: Annotated[str | None, typer.Argument(metavar="TYPE", help="Show only this type.")] = None,
    zone: Annotated[str | None, typer.Option(metavar="[NAMESPACE/]ZONE", help="Show only this zone.")] = None,
    all_namespaces: AllNamespacesOption = False,
    *,
    value: Annotated[
        str | None,
        typer.Option(metavar="ADDRESS|NETWORK|TEXT", help="Show only records with such an address, or with this text."),
    ] = None,
    objects: Annotated[
        bool, typer.Option("--objects", help="With -o, print RecordSets instead of plain records.")
    ] = False,
    flags: CommonFlags,
) -> None:
    """List records with their status and what manages them.

    The table includes the SOA and NS records and the name servers' addresses, which `zone set` changes.
    """
    from dns_api.cli.record.faults import (
        warn_about_controllers,
        warn_about_faults,
    )  # Slow to import, and an edit does not need them.
    from dns_api.operations.diagnose.health import Health, read_health

    if objects and flags.output is OutputFormat.TABLE:
        raise typer.BadParameter("requires -o json or -o yaml", param_hint="--objects")

    async def show(client: Client, own: str) -> None:
        wanted_type = None if kind is None else _parse_listed_type(kind)
        zones, top = await _select_scope(client, own, zone, name)

        def is_selected(record: Record | ApexRecord, holder: Manifest) -> bool:
            in_subtree = top == APEX or is_at_or_below(record.name, top)
            in_namespace = all_namespaces or flags.includes(holder)
            is_wanted_alias = wanted_type == ALIAS and isinstance(record, Record) and bool(record.alias)
            has_type = is_wanted_alias or wanted_type in (None, record.type)
            return in_subtree and in_namespace and has_type and (value is None or has_value(record, value))

        listed = await list_records(client, zones, own)
        health = Health() if objects else await read_health(CachingReader(client, own), zones, listed)
        records = [each for each in listed if is_selected(each, each.manifest)]
        apex = [] if objects else await list_apex_records(client, zones, listed)
        apex = [each for each in apex if is_selected(each, each.zone.manifest)]
        for each in (zone for zone in zones if not zone.is_readable):
            typer.echo(f"warning: you cannot see other teams' records in {each.domain}", err=True)
        if flags.output is not OutputFormat.TABLE and not objects:
            warn_about_controllers(health)
            zones_by_key = {each.key: each for each in zones}
            print_data(
                [_plain_record(each, zones_by_key, health) for each in _in_dns_order(records, apex)], flags.output
            )
            return
        if_empty = "no records found; see `dns-api record add --help`"
        flags.print_list(
            [each.manifest for each in records], list(_record_rows(records, apex, zones, health)), if_empty
        )
        warn_about_faults(health, records)

    flags.run(show)


def _parse_listed_type(text: str) -> str:
    return text.upper() if text.upper() in ("SOA", ALIAS) else parse_type(text)


async def _select_scope(
    client: Client, namespace: str, zone: str | None, name: str | None
) -> tuple[list[StoredZone], OwnerName]:
    """Return the Zones to list, and the relative name at the top of the subtree to list."""
    if zone:
        found = await get_zone(client, zone, namespace, partial=True)
        return [found], relative_name(name or APEX, found)
    reader = CachingReader(client, namespace)
    if not name:
        return await reader.list_zones(), APEX
    visible = [] if "/" in name else await reader.list_zones(with_domain([name]))
    if len(visible) > 1:  # The table shows each record's view.
        return await infer_zones(reader, name), APEX
    try:
        return [await get_zone(client, name, namespace, partial=True)], APEX
    except InputError:  # It is a name inside a zone, or the domain of several Zones.
        zones = await infer_zones(reader, name)
        return zones, relative_name(name, zones[0])


def _in_dns_order(records: Sequence[Record], apex: Sequence[ApexRecord]) -> list[Record | ApexRecord]:
    rows: list[Record | ApexRecord] = [*apex, *records]
    return sorted(rows, key=lambda each: name_order(each.fqdn))  # The sort keeps SOA and NS first.


def _plain_record(
    record: Record | ApexRecord, zones: Mapping[ObjectKey, StoredZone], health: Health
) -> dict[str, object]:
    if isinstance(record, ApexRecord):
        plain = {"name": record.fqdn, "type": record.type, "ttl": record.ttl, "values": record.values}
        return {**plain, "status": record.status, "zone": str(record.zone.key), "managedBy": record.manager}
    row = build_record_row(record, zones[record.zone_key], health.record_status(record))
    if fault := health.fault_of(record):
        row["problem"] = {"cause": str(fault.cause), "message": fault.message, "fix": fault.fix}
    return row


def _record_rows(
    records: Sequence[Record], apex: Sequence[ApexRecord], zones: Sequence[StoredZone], health: Health
) -> Iterator[tuple[str, ...]]:
    """Yield the table. It names each record's Zone if a domain has several, and the proxy if a Zone has one."""
    has_views = len({each.domain for each in zones}) < len(zones)
    zones_by_key = {each.key: each for each in zones}
    shows_proxy = any(map(has_proxy, zones))
    view = ["ZONE"] if has_views else []
    proxy = ["PROXY"] if shows_proxy else []
    yield "NAME", "TYPE", *view, "TTL", *proxy, "STATUS", "MANAGED BY", "VALUE"
    for record in _in_dns_order(records, apex):
        if isinstance(record, ApexRecord):
            zone, status = record.zone.key, record.status
            manager, values = record.manager, record.values
            ttl = str(record.ttl or "-")
        else:
            zone, status = record.zone_key, health.record_status(record)
            manager, values = record.owner.name if record.owner else "-", _annotated_values(record)
            ttl = record.ttl_text
        view = [zone.name] if has_views else []
        proxy = [_PROXY_CELLS[proxy_setting(record, zones_by_key[zone])]] if shows_proxy else []
        for value in values:
            yield record.fqdn, record.type, *view, ttl, *proxy, status, manager, value


def _annotated_values(record: Record) -> tuple[str, ...]:
    first, *others = *record.answer_lines, *record.routing_lines, *record.health_lines
    choice = "" if record.ptr_choice == PtrChoice.AUTO else f"PTR: {record.ptr_choice}"
    if note := "; ".join(filter(None, (to_unicode(record.fqdn), choice, record.comment))):
        first += f"  ; {escape_line(note)}"
    return first, *others


@writes
def replace_command(
    old: Annotated[str, typer.Argument(metavar="OLD", help="Address, or a network such as 192.0.2.0/24.")],
    new: Annotated[str, typer.Argument(metavar="NEW", help="Address, or a network of the same size.")],
    *,
    zone: Annotated[
        list[str] | None, typer.Option(metavar="[NAMESPACE/]ZONE", help="Change only this zone. Repeatable.")
    ] = None,
    force: ForceOption = False,
    flags: WriteFlags,
) -> None:
    """Replace an address or renumber a network in all zones, after showing a plan.

    PTR records, name server addresses, backups and weights follow. What cannot be changed is listed with the reason.

    Exit codes: 0 success; 1 the change failed or was not confirmed; 2 usage error; 3 something keeps an old address.
    """
    from dns_api.operations import renumber  # Slow to import.

    async def propose(reader: Reader) -> Proposal:
        mapping = renumber.Renumbering.parse(old, new)
        zones = [await get_zone(reader.client, each, reader.namespace, partial=True) for each in zone or ()]
        if flags.namespace and not zones:
            zones = [
                each for each in await reader.list_zones() if not each.is_readable or flags.includes(each.manifest)
            ]
            if not zones:
                raise CommandError(f"namespace {flags.namespace} has no zones; set --zone, or omit -n")
        return await renumber.propose_renumbering(reader, mapping, zones, force=force or flags.prints_manifests_only)

    run_change(flags, propose, ask=ask_always)
