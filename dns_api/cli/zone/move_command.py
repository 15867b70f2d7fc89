"""`dns-api zone move`."""

from collections.abc import AsyncIterator, Iterator
from typing import Annotated

import typer

from dns_api.cli.change import ask_always, run_change
from dns_api.cli.result import writes
from dns_api.cli.write_flags import WriteFlags
from dns_api.cli.zone.arguments import ZoneArgument
from dns_api.cli.zone.secondary_command import SecondaryFlags
from dns_api.cli.zone.settings_command import format_delegation
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.result import Result
from dns_api.operations.change.review import Plan
from dns_api.operations.move.proposals import propose_cancel, propose_finish, propose_start
from dns_api.operations.move.report import MoveReport, report_move
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import CachingReader, Reader, fetch_zone
from dns_api.operations.read.store import get_zone
from dns_api.operations.zones.cloud import with_cloud_account
from dns_api.operations.zones.lifecycle import ZoneRequest, parse_provider
from dns_api.operations.zones.secondary import with_primaries
from lib.kube.client import Client
from lib.zonemodel.hosted_zone import validate_server_group


@writes
def move_command(
    name: ZoneArgument,
    provider: Annotated[
        str, typer.Option(metavar="NAME", help="Provider to move to, such as hosted or rfc2136.", show_default=False)
    ] = "",
    zone_class: Annotated[str | None, typer.Option(metavar="[NAMESPACE/]NAME", help="ZoneClass to move to.")] = None,
    server_group: Annotated[str | None, typer.Option(metavar="NAME", help="Group of name servers to move to.")] = None,
    name_server: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME[=ADDRESS,...]", help="Name server of the new hosted zone. Repeatable."),
    ] = None,
    finish: Annotated[bool, typer.Option("--finish", help="Retire the old place.")] = False,
    cancel: Annotated[bool, typer.Option("--cancel", help="Give up the new place.")] = False,
    delete_records: Annotated[
        bool, typer.Option("--delete-records", help="Erase the records at the place that is given up.")
    ] = False,
    *,
    source: SecondaryFlags,
    flags: WriteFlags,
) -> None:
    """Move a zone to another provider, class or server group without an interruption.

    With a destination, publish the zone there too. Without options, show the progress and the next step.
    Exits with 1 while the new place is not ready, or the move has problems.

    Example: `dns-api zone move example.com --provider hosted`
    """
    has_target = bool(provider or zone_class or server_group or name_server or source.primary)
    key_text = source.read_new_key(catalog=False, dnssec=False)
    step_count = [has_target, finish, cancel].count(True)
    if step_count > 1:
        raise typer.BadParameter("give only one of a destination, --finish and --cancel")
    if delete_records and not step_count:
        raise typer.BadParameter("--delete-records requires a destination, --finish or --cancel")
    _check_destination(zone_class, server_group, name_server)
    if not step_count:
        _show_status(name, flags)
        return

    async def propose(reader: Reader) -> Proposal:
        zone = await _find_zone(reader, name, flags, destructive=delete_records)
        if not has_target:
            propose_end = propose_finish if finish else propose_cancel
            return await propose_end(reader, zone, erase=delete_records, is_preview=flags.dry_run)
        request = ZoneRequest(
            zone.domain,
            zone.meta.namespace,
            zone_class=zone_class,
            provider=parse_provider(provider or ("" if zone_class else "hosted")),
            name_servers=name_server or (),
            server_group=server_group or "",
        )
        request = with_primaries(request, source.primary or (), key_text)
        request = await with_cloud_account(reader.client, request)
        return await propose_start(reader, zone, request, erase=delete_records, is_preview=flags.dry_run)

    async def advise(client: Client, plan: Plan, _result: Result) -> AsyncIterator[str | CommandError]:
        if flags.wait:
            zone = await fetch_zone(client, plan.proposal.effects[-1].zone.key)
            report = await report_move(CachingReader(client, zone.key.namespace), zone)
            for line in _format_report(report, f"dns-api zone move {zone.key}"):
                yield line
            if _has_problems(report):
                yield CommandError("the move cannot go on yet", cli_fix=f"see `dns-api zone move {zone.key}`")

    run_change(flags, propose, ask=ask_always, advise=advise)


def _has_problems(report: MoveReport) -> bool:
    return bool(report.problems) or (report.is_open and not report.is_ready)


def _check_destination(zone_class: str | None, server_group: str | None, name_servers: list[str] | None) -> None:
    if zone_class and (server_group or name_servers):
        raise typer.BadParameter("cannot be combined with --server-group or --name-server", param_hint="--zone-class")
    if server_group and (error := validate_server_group(server_group)):
        raise typer.BadParameter(error, param_hint="--server-group")


async def _find_zone(reader: Reader, name: str, flags: WriteFlags, *, destructive: bool = False) -> StoredZone:
    zone = await get_zone(reader.client, name, reader.namespace, destructive=destructive)
    flags.require_namespace(zone.manifest, f"zone {name}")
    return zone


def _show_status(name: str, flags: WriteFlags) -> None:
    async def show(client: Client, namespace: str) -> int:
        reader = CachingReader(client, namespace)
        zone = await _find_zone(reader, name, flags)
        report = await report_move(reader, zone)
        command = f"dns-api zone move {zone.key}"
        for line in _format_report(report, command):
            flags.report(line)
        return int(_has_problems(report))

    flags.run(show)


def _format_report(report: MoveReport, command: str) -> Iterator[str]:
    yield report.summary
    yield from (f"  - {escape_line(each)}" for each in report.problems)
    yield from (f"warning: {escape_line(each)}" for each in report.warnings)
    if report.delegation:
        yield from format_delegation(report.delegation)
        yield f"Remove the old name servers at the registrar. After their TTL has passed, run `{command} --finish`."
    elif report.is_ready:
        yield f"To switch, run `{command} --finish`."
    elif report.is_open:
        yield f"Do not change the delegation yet. Check again with `{command}`, or add --cancel."
