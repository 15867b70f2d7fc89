"""`dns-api zone show` and `dns-api zone set`."""

from collections.abc import AsyncIterator, Iterator, Sequence
from dataclasses import dataclass, fields
from functools import partial
from typing import Annotated, Any, Final

import typer

from controllers.api.grant_access import list_access
from controllers.api.zone import CATALOG_NOT_FOLLOWED
from dns_api.cli.change import ask_always, run_change
from dns_api.cli.connection import SystemNamespaceOption
from dns_api.cli.flags import OutputFormat, print_data
from dns_api.cli.record.faults import warn_about_controllers, warn_about_faults
from dns_api.cli.result import writes
from dns_api.cli.write_flags import CommonFlags, ForceOption, WriteFlags
from dns_api.cli.zone.arguments import ZONE_HELP, ReachableFromOption, WholeClassOption, ZoneArgument
from dns_api.cli.zone.secondary_command import SecondaryFlags, change_source
from dns_api.cli.zone.views_command import source_rows
from dns_api.operations.change.proposal import Proposal, join_proposals
from dns_api.operations.change.result import Result, Status
from dns_api.operations.change.review import Plan
from dns_api.operations.change.setting import (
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
from dns_api.operations.change.steps import PatchZone
from dns_api.operations.diagnose.health import read_health
from dns_api.operations.history.settings import propose_patch
from dns_api.operations.input.reach import format_reach
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.apex import read_apex_records
from dns_api.operations.read.conditions import pending_reasons
from dns_api.operations.read.moves import describe_move, is_moving
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.orphans import tracked_places
from dns_api.operations.read.published import secondary_status
from dns_api.operations.read.reader import CachingReader, Reader, fetch_zone
from dns_api.operations.read.registrar import Delegation, build_delegation
from dns_api.operations.read.store import (
    describe_delegation,
    dnssec_status,
    format_keys,
    get_zone,
    guard_message,
    list_records,
)
from dns_api.operations.read.views import server_group_of
from dns_api.operations.zones.parent import has_automatic_delegation, propose_delegation
from dns_api.operations.zones.reverse import build_reverse_patch, describe_forward_zones, format_forward_zones
from dns_api.operations.zones.settings import (
    SYSTEM_NAMESPACE,
    EditClass,
    edit_classes,
    propose_settings,
    read_class,
    read_inherited_settings,
    read_shared_domains,
)
from dns_api.operations.zones.sharing import allows_all_namespaces, propose_sharing, propose_takeovers
from lib.kube.client import Client

_POINTERS: Final = "Automatic PTR"


def show_command(name: ZoneArgument, *, flags: CommonFlags) -> None:
    """Show a zone's status and settings, and the records to enter at the registrar."""

    async def show(client: Client, namespace: str) -> None:
        zone = await get_zone(client, name, namespace)
        records = await list_records(client, [zone], namespace)
        apex = await read_apex_records(client, zone, records)
        delegation = build_delegation(zone, apex, records)
        health = await read_health(CachingReader(client, namespace), [zone], records)
        warn_about_controllers(health)
        summary = {
            "zone": str(zone.key),
            "domainName": zone.domain,
            "status": health.zone_status(zone),
            "provider": zone.spec.provider.name,
            "zoneClass": str(zone.class_key),
            "reachableFrom": servers_of(zone).reachable_from,
            "recordSets": len(records),
            "soa": next((each.values[0] for each in apex if each.type == "SOA"), None),
            **await _read_settings(client, zone),
            "dnssec": dnssec_status(zone.manifest) or None,
            **({"reverseFrom": format_forward_zones(zone)} if zone.spec.reverse is not None else {}),
            **({"allowAllNamespaces": True} if allows_all_namespaces(zone) else {}),
            "grants": [each.to_json() for each in list_access(zone)],
            **({"move": zone.status.move.dump()} if zone.status.move else {}),
            **({"ownership": zone.status.ownership.dump()} if zone.status.ownership else {}),
            **_describe_source(zone),
        }
        if flags.output is OutputFormat.TABLE:
            typer.echo(
                "\n".join(
                    [
                        *_format_summary(summary, zone),
                        *format_delegation(None if has_automatic_delegation(zone) or is_moving(zone) else delegation),
                    ]
                )
            )
        else:
            rows = delegation.records if delegation else []
            entries = [dict(zip(("name", "type", "value"), each, strict=True)) for each in rows]
            print_data(summary | {"delegation": entries}, flags.output)
        warn_about_faults(health, records)

    flags.run(show)


def _describe_source(zone: StoredZone) -> dict[str, Any]:
    """Return the entries of the summary that only a secondary zone has, or that differ for it."""
    if zone.spec.secondary is None:
        return {}
    status = secondary_status(zone)
    secondary = {"primaries": list(zone.primaries), **status}
    return {"secondary": secondary, "recordSets": status.get("recordSets", 0)}


def _format_source(secondary: dict[str, Any]) -> list[tuple[str, str | None]]:
    refreshed = secondary.get("lastRefreshTime")
    return [
        ("Primaries", " ".join(secondary["primaries"])),
        ("TSIG key", secondary.get("tsigKey")),
        ("Last refresh", f"{refreshed} from {secondary.get('primary')}" if refreshed else "never"),
        ("Expires", secondary.get("expireTime")),
        *([("Catalog", CATALOG_NOT_FOLLOWED)] if secondary.get("isCatalog") else []),
    ]


async def _read_settings(client: Client, zone: StoredZone) -> dict[str, Any]:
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


def _format_summary(summary: dict[str, Any], zone: StoredZone) -> list[str]:
    shared = f" (shared with {', '.join(summary['sharedWith'])})" if summary["sharedWith"] else ""
    domain = summary["domainName"]
    name, class_name = format_keys([zone.key, zone.class_key])
    rows = [
        ("Zone", domain if name == domain else f"{domain} ({name})"),
        ("Status", summary["status"]),
        ("Problem", guard_message(zone.manifest) or next(iter(pending_reasons(zone.manifest, plain=True)), "")),
        *(("Problem", each.problem) for each in tracked_places(zone)),
        *(("Orphans", f"{each.orphans} {each.orphans_fix}") for each in tracked_places(zone) if each.orphans),
        ("Provider", summary["provider"].partition(".")[0]),
        ("ZoneClass", class_name + shared),
        ("Move", f"{describe_move(zone)} See `dns-api zone move {zone.key}`." if is_moving(zone) else ""),
        ("Server group", server_group_of(zone)),
        ("Reachable from", summary["reachableFrom"] and format_reach(summary["reachableFrom"])),
        ("Delegation", describe_delegation(zone)),
        *(("Grant", str(each)) for each in list_access(zone)),
        ("Includes", zone.included_name),
        *((label.removesuffix(":"), text) for label, text in source_rows(zone) if zone.spec.sources is not None),
        (_POINTERS, describe_forward_zones(zone) if zone.spec.secondary is None else ""),
        ("Record sets", f"{summary['recordSets']:,}"),
        ("SOA", summary["soa"]),
    ]
    if "secondary" in summary:
        rows += _format_source(summary["secondary"])
    rows += _format_settings(summary)
    if dnssec := summary["dnssec"]:
        rows += [("DNSSEC", f"{dnssec['phase']}: {dnssec['nextAction']}"), ("Warning", dnssec.get("clockWarning"))]
    return TableWriter().format_rows((f"{label}:", text) for label, text in rows if text)


def _format_settings(summary: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield each setting with what catalogs add to it. A signed zone shows its DNSSEC phase instead of that setting."""
    for name, own in summary["settings"].items():
        if name == DNSSEC.name and summary["dnssec"]:
            continue
        values = own
        if inherited := summary["fromCatalogs"].get(name):
            values = [*(each for each in own if each != NONE), *(f"{each} (from a catalog)" for each in inherited)]
        yield SETTINGS[name].label, " ".join(values)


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
        typer.Option(
            metavar="ADDRESS[:PORT][#KEY]|none",
            help="Secondary to notify of each change, and the TSIG key to sign with. Repeatable.",
        ),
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


@writes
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
    system_namespace: SystemNamespaceOption = SYSTEM_NAMESPACE,
    *,
    reachable_from: ReachableFromOption = None,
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
    take_over: Annotated[
        list[str] | None,
        typer.Option(
            metavar="NAMESPACE/NAME",
            help="Let a namespace replace the provider's existing records for a hostname. Repeatable. Undo with --remove.",
        ),
    ] = None,
    no_tsig_key: Annotated[
        bool, typer.Option("--no-tsig-key", help="Remove the TSIG key of a secondary zone.")
    ] = False,
    patch: Annotated[
        str | None, typer.Option(metavar="JSON", help="Merge patch for the Zone's spec, as `zone undo` suggests it.")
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
    changes_delegation = (delegate, delegation_ttl, reachable_from) != (None, None, None)
    changes_source = bool(source.primary or source.tsig_keys or no_tsig_key)
    changes_class = bool(settings.edits) or ((add or remove) and not take_over)
    # Each group has its own plan and its own wait, so one command changes one group.
    exclusive = {
        "--delegate, --delegation-ttl, --reachable-from": changes_delegation,
        "--reverse-from": bool(reverse_from),
        "--allow-all-namespaces": allow_all_namespaces is not None,
        "--take-over": bool(take_over),
        "--primary, --tsig-keys": changes_source,
        "--patch": patch is not None,
    }
    given = [options for options, is_given in exclusive.items() if is_given]
    if len(given) + changes_class > 1:
        raise typer.BadParameter("cannot be combined with other settings", param_hint=given[0])
    if add and remove:
        raise typer.BadParameter("cannot be combined with --add", param_hint="--remove")
    if changes_source:
        change_source(names, source, flags, remove_key=no_tsig_key, force=force)
        return
    mode = ListMode.REPLACE if given else _list_mode(settings.edits, add=add, remove=remove)
    is_forced = force or flags.dry_run

    async def propose_for(client: Client, zone: StoredZone) -> Proposal:
        if patch is not None:
            return await propose_patch(client, zone, patch, force=is_forced)
        if reverse_from:
            step = await PatchZone.build(
                client, zone, await build_reverse_patch(client, zone, reverse_from), force=is_forced
            )
            return step.showing(_POINTERS, describe_forward_zones).propose()
        if take_over:
            return await propose_takeovers(client, zone, take_over, remove=remove, force=is_forced)
        if allow_all_namespaces is not None:
            return await propose_sharing(client, zone, allowed=allow_all_namespaces, force=is_forced)
        return await propose_delegation(
            client, zone, enabled=delegate, ttl=delegation_ttl, reach=reachable_from, force=is_forced
        )

    async def propose(reader: Reader) -> Proposal:
        zones = await _find_zones(reader, names, flags)
        if not changes_class:
            return join_proposals([await propose_for(reader.client, each) for each in zones])
        steps = await edit_classes(reader.client, zones, settings.edits, mode)
        for step in steps:
            require_allowed(step, whole_class=whole_class, force=is_forced)
        return propose_settings(steps, system_namespace)

    advise = partial(_advise_on_name_servers, settings.edits) if changes_class else _describe_delegations
    run_change(flags, propose, ask=ask_always, advise=advise)


async def _find_zones(reader: Reader, names: Sequence[str], flags: WriteFlags) -> list[StoredZone]:
    zones = {}
    for name in names:
        zone = await get_zone(reader.client, name, reader.namespace)
        flags.require_namespace(zone.manifest, f"zone {zone.domain}")
        zones[zone.key] = zone
    return list(zones.values())


async def _describe_delegations(client: Client, plan: Plan, result: Result) -> AsyncIterator[str]:
    for step in plan.proposal.steps_of(PatchZone):
        if step.until and result.status is not Status.PENDING:
            yield describe_delegation(await fetch_zone(client, step.zone.key))


def _list_mode(edits: Edits, *, add: bool, remove: bool) -> ListMode:
    if not edits:
        raise typer.BadParameter("give at least one setting, such as --name-server; `dns-api zone show` lists them")
    if not add and not remove:
        return ListMode.REPLACE
    if not any(SETTINGS[name].is_list for name in edits):
        flag = "--add" if add else "--remove"
        raise typer.BadParameter("requires --name-server, --allow-transfer or --notify", param_hint=flag)
    return ListMode.ADD if add else ListMode.REMOVE


def require_allowed(step: EditClass, *, whole_class: bool, force: bool) -> None:
    """Raise CommandError if a step changes zones that the user did not name, or a class that a tool manages."""
    if step.owner:
        step.owner.require_editable(f"ZoneClass {step.key}", force)
    if step.others and not whole_class:
        raise CommandError(f"ZoneClass {step.key} also applies to {step.others}; to change them all, add --whole-class")


async def _advise_on_name_servers(edits: Edits, client: Client, plan: Plan, _result: Result) -> AsyncIterator[str]:
    if NAME_SERVERS.name not in edits:
        return
    headers = (each for step in plan.proposal.steps_of(EditClass) for each in step.zones)
    for zone in (each.zone for each in headers if each.is_requested and each.rows):
        if has_automatic_delegation(zone):
            yield f"the delegation of {zone.domain} follows automatically"
            continue
        records = await list_records(client, [zone], zone.key.namespace)
        for line in format_delegation(build_delegation(zone, await read_apex_records(client, zone, records), records)):
            yield line
