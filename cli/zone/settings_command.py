"""`dns-api zone show` and `dns-api zone set`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, fields
from typing import Annotated, Any, Final

import typer

from cli.connection import SystemNamespaceOption, run_with_client
from cli.flags import OutputFormat, print_data
from cli.record.command import CommonFlags, ForceOption, WriteFlags
from cli.zone.arguments import ZONE_HELP, WholeClassOption, YesOption, ZoneArgument, require_confirmation
from cli.zone.secondary_command import SecondaryFlags, change_source
from cli.zone.views_command import source_rows
from kube.client import Client
from kube.objects import ObjectKey
from operations.change.waiting import wait_error, with_progress
from operations.output.errors import CommandError
from operations.output.escaping import escape_line
from operations.output.table import TableWriter
from operations.read.apex import read_apex_records
from operations.read.conditions import pending_reasons
from operations.read.manifests import Manifest, class_key
from operations.read.registrar import Delegation, build_delegation
from operations.read.setting import (
    CHANGE_GUARD,
    DNSSEC,
    GUARD_MIN_RECORDS,
    NAME_SERVERS,
    NONE,
    SETTINGS,
    Edits,
    ListMode,
    normalize,
    settings_of,
)
from operations.read.store import (
    describe_delegation,
    dnssec_status,
    format_keys,
    get_zone,
    guard_message,
    list_records,
    summarize_status,
)
from operations.read.views import patch_zone, server_group_of
from operations.zones.parent import build_delegation_patch, has_automatic_delegation, wait_for_delegation
from operations.zones.reverse import build_reverse_patch, describe_forward_zones, format_forward_zones
from operations.zones.secondary import secondary_status
from operations.zones.settings import (
    SYSTEM_NAMESPACE,
    SettingsPlan,
    apply_settings,
    check_settings,
    plan_settings,
    read_class,
    read_inherited_settings,
    read_shared_domains,
    wait_for_settings,
)
from operations.zones.sharing import allows_all_namespaces, describe_sharing, set_all_namespaces

_POINTERS: Final = "Automatic PTR"


def show_command(name: ZoneArgument, *, flags: CommonFlags) -> None:
    """Show a zone's status and settings, and the records to enter at the registrar."""
    connection = flags.connect()

    async def show(client: Client) -> int:
        zone = await get_zone(client, name, connection.namespace)
        records = await list_records(client, [zone], connection.namespace)
        apex = await read_apex_records(client, zone, records)
        delegation = build_delegation(zone, apex, records)
        summary = {
            "zone": str(ObjectKey.parse(zone)),
            "domainName": zone["spec"]["domainName"],
            "status": summarize_status(zone),
            "provider": zone["spec"]["provider"]["name"],
            "zoneClass": str(class_key(zone)),
            "recordSets": len(records),
            "soa": next((each.values[0] for each in apex if each.type == "SOA"), None),
            **await _read_settings(client, zone),
            "dnssec": dnssec_status(zone) or None,
            **({"reverseFrom": format_forward_zones(zone)} if "reverse" in zone["spec"] else {}),
            **({"allowAllNamespaces": True} if allows_all_namespaces(zone) else {}),
            **_describe_source(zone),
        }
        if flags.output is OutputFormat.TABLE:
            typer.echo(
                "\n".join(
                    [
                        *_format_summary(summary, zone),
                        *format_delegation(None if has_automatic_delegation(zone) else delegation),
                    ]
                )
            )
        else:
            rows = delegation.records if delegation else []
            entries = [dict(zip(("name", "type", "value"), each, strict=True)) for each in rows]
            print_data(summary | {"delegation": entries}, flags.output)
        return 0

    run_with_client(connection, show)


def _describe_source(zone: Manifest) -> dict[str, Any]:
    """Return the entries of the summary that only a secondary zone has, or that differ for it."""
    if "secondary" not in zone["spec"]:
        return {}
    status = secondary_status(zone)
    secondary = {"primaries": zone["spec"]["secondary"]["primaries"], **status}
    return {"secondary": secondary, "recordSets": status.get("recordSets", 0)}


def _format_source(secondary: dict[str, Any]) -> list[tuple[str, str | None]]:
    refreshed = secondary.get("lastRefreshTime")
    return [
        ("Primaries", " ".join(secondary["primaries"])),
        ("TSIG key", secondary.get("tsigKey")),
        ("Last refresh", f"{refreshed} from {secondary.get('primary')}" if refreshed else "never"),
        ("Expires", secondary.get("expireTime")),
    ]


async def _read_settings(client: Client, zone: Manifest) -> dict[str, Any]:
    try:
        zone_class = await read_class(client, zone)
    except CommandError as error:
        typer.echo(f"warning: {error}", err=True)
        return {"settings": {}, "sharedWith": [], "fromCatalogs": {}}
    spec, others = normalize(zone_class["spec"]), await read_shared_domains(client, zone, zone_class)
    settings = {name: each.shown(spec) for name, each in settings_of(zone).items()}
    if not CHANGE_GUARD.texts(spec):
        del settings[GUARD_MIN_RECORDS.name]
    return {"settings": settings, "sharedWith": others, "fromCatalogs": await read_inherited_settings(client, zone)}


def _format_summary(summary: dict[str, Any], zone: Manifest) -> list[str]:
    shared = f" (shared with {', '.join(summary['sharedWith'])})" if summary["sharedWith"] else ""
    domain = summary["domainName"]
    name, class_name = format_keys([ObjectKey.parse(zone), class_key(zone)])
    rows = [
        ("Zone", domain if name == domain else f"{domain} ({name})"),
        ("Status", summary["status"]),
        ("Problem", guard_message(zone) or next(iter(pending_reasons(zone, plain=True)), "")),
        ("Provider", summary["provider"].partition(".")[0]),
        ("ZoneClass", class_name + shared),
        ("Server group", server_group_of(zone)),
        ("Delegation", describe_delegation(zone)),
        ("Open to", describe_sharing(zone)),
        ("Includes", zone["spec"].get("include", {}).get("name")),
        *((label.removesuffix(":"), text) for label, text in source_rows(zone) if "sources" in zone["spec"]),
        (_POINTERS, describe_forward_zones(zone) if "secondary" not in zone["spec"] else ""),
        ("Record sets", f"{summary['recordSets']:,}"),
        ("SOA", summary["soa"]),
    ]
    if "secondary" in summary:
        rows += _format_source(summary["secondary"])
    for name, own in summary["settings"].items():
        values = own
        if inherited := summary["fromCatalogs"].get(name):
            values = [*(each for each in own if each != NONE), *(f"{each} (from a catalog)" for each in inherited)]
        rows.append((SETTINGS[name].label, " ".join(values) if name != DNSSEC.name or not summary["dnssec"] else ""))
    if dnssec := summary["dnssec"]:
        rows += [("DNSSEC", f"{dnssec['phase']}: {dnssec['nextAction']}"), ("Warning", dnssec.get("clockWarning"))]
    return TableWriter().format_rows((f"{label}:", text) for label, text in rows if text)


def format_delegation(delegation: Delegation | None) -> Iterator[str]:
    if delegation is None:
        return
    yield f"\nTo make {delegation.domain} public, enter these records at your registrar or in the parent zone:"
    yield from (f"  {line}" for line in TableWriter().format_rows(delegation.records))
    yield from delegation.notes


def _duration(help_text: str) -> Any:
    return typer.Option(metavar="DURATION", help=help_text)


@dataclass(frozen=True, slots=True)
class SettingFlags:
    """One field for each setting, named after it."""

    name_server: Annotated[
        list[str] | None,
        typer.Option(
            metavar="NAME[=ADDRESS,...]", help="Name server. One inside the zone needs addresses. Repeatable."
        ),
    ] = None
    allow_transfer: Annotated[
        list[str] | None,
        typer.Option(metavar="NETWORK|key:NAME|none", help="Secondary that may transfer the zone. Repeatable."),
    ] = None
    notify: Annotated[
        list[str] | None,
        typer.Option(metavar="ADDRESS[:PORT]|none", help="Secondary to notify of each change. Repeatable."),
    ] = None
    soa_primary: Annotated[str | None, typer.Option(metavar="NAME", help="Primary name server (SOA MNAME).")] = None
    soa_contact: Annotated[str | None, typer.Option(metavar="EMAIL", help="Administrator (SOA RNAME).")] = None
    soa_refresh: Annotated[str | None, _duration("Interval at which secondaries check for changes.")] = None
    soa_retry: Annotated[str | None, _duration("Delay before a secondary retries a failed check.")] = None
    soa_expire: Annotated[str | None, _duration("Time after which a disconnected secondary stops answering.")] = None
    soa_ttl: Annotated[str | None, _duration("TTL of the SOA record and the name servers' addresses.")] = None
    ns_ttl: Annotated[str | None, _duration("TTL of the NS records.")] = None
    negative_ttl: Annotated[str | None, _duration("Time for which resolvers cache that a name does not exist.")] = None
    min_serial: Annotated[str | None, typer.Option(metavar="N", help="Lowest SOA serial to publish.")] = None
    change_guard: Annotated[
        str | None,
        typer.Option(metavar="PERCENT|off", help="Require confirmation to change more of the record sets at once."),
    ] = None
    change_guard_min_records: Annotated[
        str | None, typer.Option(metavar="N", help="Do not guard a zone that has fewer record sets.")
    ] = None
    deletion_protection: Annotated[
        bool | None,
        typer.Option(
            "--deletion-protection/--no-deletion-protection",
            help="Keep the records of a deleted Zone or namespace until the deletion is confirmed.",
        ),
    ] = None
    record_deletion_policy: Annotated[
        str | None, typer.Option(metavar="Delete|Retain", help="What the provider does with deleted records.")
    ] = None
    zone_deletion_policy: Annotated[
        str | None, typer.Option(metavar="Delete|Retain", help="What a cloud provider does with a deleted zone.")
    ] = None
    owner_id: Annotated[
        str | None,
        typer.Option(metavar="ID|off", help="Track ownership at the provider, so that a rebuild keeps its records."),
    ] = None

    @property
    def edits(self) -> Edits:
        edits = {}
        for field in fields(self):
            value = getattr(self, field.name)
            if isinstance(value, bool):
                value = "on" if value else "off"
            if value is not None:
                edits[field.name.replace("_", "-")] = [value] if isinstance(value, str) else value
        return edits


def set_command(
    names: Annotated[list[str], typer.Argument(metavar="ZONE", help=ZONE_HELP)],
    settings: SettingFlags,
    delegate: Annotated[
        bool | None,
        typer.Option(
            "--delegate/--no-delegate",
            help="Maintain the NS, glue and DS records in the parent zone.",
            show_default=False,
        ),
    ] = None,
    delegation_ttl: Annotated[str | None, _duration("TTL of those records. Deleting the zone takes this long.")] = None,
    add: Annotated[bool, typer.Option("--add", help="Add to the lists instead of replacing them.")] = False,
    remove: Annotated[bool, typer.Option("--remove", help="Remove from the lists instead of replacing them.")] = False,
    whole_class: WholeClassOption = False,
    force: ForceOption = False,
    yes: YesOption = False,
    system_namespace: SystemNamespaceOption = SYSTEM_NAMESPACE,
    *,
    reverse_from: Annotated[
        list[str] | None,
        typer.Option(metavar="ZONE|all|none", help="Zone whose addresses get PTR records in this one. Repeatable."),
    ] = None,
    allow_all_namespaces: Annotated[
        bool | None,
        typer.Option(
            "--allow-all-namespaces/--no-allow-all-namespaces",
            help="Let every namespace publish hostnames, except the apex and wildcards.",
            show_default=False,
        ),
    ] = None,
    source: SecondaryFlags,
    flags: WriteFlags,
) -> None:
    """Change the settings of one or more zones, after showing a plan.

    --name-server, --allow-transfer and --notify replace the whole list, unless you set --add or --remove.
    The value `default` resets any other setting.

    Example: `dns-api zone set example.com --add --allow-transfer 198.51.100.53 --notify 198.51.100.53`

    Exit codes: 0 success; 1 the change failed or was not confirmed; 2 usage error.
    """
    changes_delegation = delegate is not None or delegation_ttl is not None
    changes_source = bool(source.primary or source.tsig_keys)
    changes_class = bool(settings.edits or add or remove)
    # Each group has its own plan and its own wait, so one command changes one group.
    exclusive = {
        "--delegate, --delegation-ttl": changes_delegation,
        "--reverse-from": bool(reverse_from),
        "--allow-all-namespaces": allow_all_namespaces is not None,
        "--primary, --tsig-keys": changes_source,
    }
    given = [options for options, is_given in exclusive.items() if is_given]
    if len(given) + changes_class > 1:
        raise typer.BadParameter("cannot be combined with other settings", param_hint=given[0])
    if changes_delegation:
        _set_delegation(names, flags, enabled=delegate, ttl=delegation_ttl, force=force, yes=yes)
    elif reverse_from:
        _set_forward_zones(names, reverse_from, flags, force=force, ask=not yes)
    elif allow_all_namespaces is not None:
        _set_all_namespaces(names, flags, allowed=allow_all_namespaces, force=force, ask=not yes)
    elif changes_source:
        change_source(names, source, flags, force=force)
    else:
        mode = _list_mode(settings.edits, add=add, remove=remove)
        _set_class(names, settings, mode, flags, system_namespace, whole_class=whole_class, force=force, yes=yes)


def _set_class(
    names: Sequence[str],
    settings: SettingFlags,
    mode: ListMode,
    flags: WriteFlags,
    system_namespace: str,
    *,
    whole_class: bool,
    force: bool,
    yes: bool,
) -> None:
    edits = settings.edits
    connection = flags.connect()
    plans: list[SettingsPlan] = []

    async def prepare(client: Client) -> int:
        zones = [await get_zone(client, each, connection.namespace) for each in names]
        for zone in zones:
            flags.require_namespace(zone, f"zone {zone['spec']['domainName']}")
        plans.extend(await plan_settings(client, zones, edits, mode))
        flags.report("\n".join(line for plan in plans for line in format_plan(plan)))
        for plan in plans:
            require_allowed(plan, whole_class=whole_class, force=force or flags.dry_run)
        results = [await check_settings(client, plan) for plan in plans]
        flags.print_manifests(results + [each.new.manifest for p in plans for each in p.record_changes if each.new])
        return 0

    async def write(client: Client) -> int:
        applied = [await apply_settings(client, plan) for plan in plans]
        for each in applied if flags.wait else ():
            if problems := await with_progress(wait_for_settings(client, each, flags.timeout_s, system_namespace)):
                raise wait_error(problems)
        flags.report(f"the settings are {'in effect' if flags.wait else 'saved'}")
        if NAME_SERVERS.name in edits:
            await _report_delegations(client, plans, connection.namespace, flags)
        return 0

    run_with_client(connection, prepare)
    if flags.dry_run or all(plan.is_empty for plan in plans):
        return
    if not yes:
        require_confirmation()
    run_with_client(connection, write)


def _set_delegation(
    names: Sequence[str], flags: WriteFlags, *, enabled: bool | None, ttl: str | None, force: bool, yes: bool
) -> None:
    connection = flags.connect()
    patches: list[tuple[Manifest, Manifest]] = []

    async def prepare(client: Client) -> int:
        results = []
        for name in names:
            zone = await get_zone(client, name, connection.namespace)
            domain = zone["spec"]["domainName"]
            flags.require_namespace(zone, f"zone {domain}")
            patch = build_delegation_patch(zone, enabled=enabled, ttl=ttl)
            results.append(await patch_zone(client, zone, patch, force=force or flags.dry_run, dry_run=True))
            patches.append((zone, patch))
            if enabled is False:
                flags.report(f"The generated NS and glue records of {domain} will be removed from its parent zone.")
            else:
                flags.report(f"The NS, glue and DS records of {domain} will be maintained in its parent zone.")
        flags.print_manifests(results)
        return 0

    async def write(client: Client) -> int:
        zones = [await patch_zone(client, zone, patch, force=force) for zone, patch in patches]
        waits = flags.wait and enabled is not False
        for zone in zones if waits else ():
            if problems := await with_progress(wait_for_delegation(client, zone, flags.timeout_s)):
                raise wait_error(problems)
            flags.report(describe_delegation(await get_zone(client, str(ObjectKey.parse(zone)), connection.namespace)))
        if not waits:
            flags.report("the settings are saved")
        return 0

    run_with_client(connection, prepare)
    if flags.dry_run:
        return
    if not yes:
        require_confirmation()
    run_with_client(connection, write)


def _set_forward_zones(
    names: Sequence[str], texts: Sequence[str], flags: WriteFlags, *, force: bool, ask: bool
) -> None:
    connection = flags.connect()
    patches: list[tuple[Manifest, Manifest]] = []

    async def prepare(client: Client) -> int:
        results = []
        for name in names:
            zone = await get_zone(client, name, connection.namespace)
            flags.require_namespace(zone, f"zone {zone['spec']['domainName']}")
            patch = await build_reverse_patch(client, zone, texts)
            results.append(await patch_zone(client, zone, patch, force=force or flags.dry_run, dry_run=True))
            before, after = describe_forward_zones(zone), describe_forward_zones(results[-1])
            if before == after:
                flags.report(f"The settings of {zone['spec']['domainName']} are unchanged.")
                continue
            patches.append((zone, patch))
            flags.report(f"Settings of {zone['spec']['domainName']}:")
            flags.report(f"  - {_POINTERS}: {before}\n  + {_POINTERS}: {after}")
        flags.print_manifests(results)
        return 0

    async def write(client: Client) -> int:
        for zone, patch in patches:
            await patch_zone(client, zone, patch, force=force)
        flags.report("the settings are saved; the records follow within a few seconds")
        return 0

    run_with_client(connection, prepare)
    if patches and not flags.dry_run:
        if ask:
            require_confirmation()
        run_with_client(connection, write)


def _set_all_namespaces(names: Sequence[str], flags: WriteFlags, *, allowed: bool, force: bool, ask: bool) -> None:
    connection = flags.connect()
    changing: list[Manifest] = []

    async def prepare(client: Client) -> int:
        results = []
        for name in names:
            zone = await get_zone(client, name, connection.namespace)
            domain = zone["spec"]["domainName"]
            flags.require_namespace(zone, f"zone {domain}")
            is_forced = force or flags.dry_run
            results.append(await set_all_namespaces(client, zone, allowed=allowed, force=is_forced, dry_run=True))
            if allows_all_namespaces(zone) == allowed:
                flags.report(f"The settings of {domain} are unchanged.")
                continue
            changing.append(zone)
            if allowed:
                flags.report(f"Every namespace will be able to publish A, AAAA and CNAME records below {domain}.")
                flags.report("The apex, wildcards and names with an underscore need a grant of their own.")
            else:
                flags.report(f"The records of namespaces without another grant will stay in {domain}, but be frozen.")
        flags.print_manifests(results)
        return 0

    async def write(client: Client) -> int:
        for zone in changing:
            await set_all_namespaces(client, zone, allowed=allowed, force=force)
        flags.report("the settings are saved")
        return 0

    run_with_client(connection, prepare)
    if changing and not flags.dry_run:
        if ask:
            require_confirmation()
        run_with_client(connection, write)


def _list_mode(edits: Edits, *, add: bool, remove: bool) -> ListMode:
    if not edits:
        raise typer.BadParameter("give at least one setting, such as --name-server; `dns-api zone show` lists them")
    if add and remove:
        raise typer.BadParameter("cannot be combined with --add", param_hint="--remove")
    if not add and not remove:
        return ListMode.REPLACE
    if not any(SETTINGS[name].is_list for name in edits):
        flag = "--add" if add else "--remove"
        raise typer.BadParameter("requires --name-server, --allow-transfer or --notify", param_hint=flag)
    return ListMode.ADD if add else ListMode.REMOVE


def require_allowed(plan: SettingsPlan, *, whole_class: bool, force: bool) -> None:
    """Raise CommandError if a plan changes zones that the user did not name, or a class that a tool manages."""
    if plan.settings and plan.owner:
        plan.owner.require_editable(f"ZoneClass {plan.key}", force)
    if plan.others and not whole_class:
        raise CommandError(f"ZoneClass {plan.key} also applies to {plan.others}; to change them all, add --whole-class")


def format_plan(plan: SettingsPlan) -> Iterator[str]:
    requested = ", ".join(each.domain for each in plan.zones if each.is_requested)
    if plan.is_empty:
        yield f"The settings of {requested} are unchanged."
    else:
        also = f", and of {plan.others}, which share ZoneClass {plan.key}" if plan.others else ""
        yield f"Settings of {requested}{also}:"
    yield from (f"  {escape_line(line)}" for each in plan.settings for line in each.format_lines())
    for effect in plan.zones:
        if effect.lines:
            yield f"Records of {effect.domain}:"
        yield from (f"  {line}" for line in effect.lines)
        yield from (f"  warning: {escape_line(note)}" for note in effect.notes)


async def _report_delegations(client: Client, plans: Sequence[SettingsPlan], namespace: str, flags: WriteFlags) -> None:
    for zone in (each.zone for plan in plans for each in plan.zones if each.is_requested and each.lines):
        if has_automatic_delegation(zone):
            flags.report(f"the delegation of {zone['spec']['domainName']} follows automatically")
            continue
        records = await list_records(client, [zone], namespace)
        for line in format_delegation(build_delegation(zone, await read_apex_records(client, zone, records), records)):
            flags.report(line)
