"""`dns-api zone move`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from typing import Annotated, TypeVar

import typer

from cli.change import require_confirmation
from cli.connection import run_with_client
from cli.write_flags import WriteFlags
from cli.zone.arguments import YesOption, ZoneArgument
from cli.zone.secondary_command import SecondaryFlags
from cli.zone.settings_command import format_delegation
from kube.client import Client
from kube.text import format_list
from operations.move.steps import (
    MAX_LISTED,
    Move,
    cancel_move,
    check_move,
    find_move,
    finish_move,
    get_moving_zone,
    plan_cancel,
    plan_finish,
    plan_move,
    start_move,
)
from operations.output.errors import CommandError
from operations.read.objects import StoredZone
from operations.read.store import format_keys
from operations.zones.lifecycle import ZoneRequest, parse_provider
from operations.zones.parent import removal_wait_s
from operations.zones.secondary import with_primaries
from zonemodel.hosted_zone import validate_server_group
from zonemodel.name import Fqdn

T = TypeVar("T")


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
    force: Annotated[
        bool, typer.Option("--force", help="Finish or cancel despite problems, unless that breaks DNSSEC.")
    ] = False,
    yes: YesOption = False,
    *,
    source: SecondaryFlags,
    flags: WriteFlags,
) -> None:
    """Move a zone to another provider, class or server group without an interruption.

    With a destination, publish the zone there too. Without options, compare both places and show the next step.
    Exits with 1 while the new place is not ready.

    Example: `dns-api zone move example.com --provider hosted`
    """
    has_target = bool(provider or zone_class or server_group or name_server or source.primary)
    key_text = source.read_new_key(catalog=False, dnssec=False)
    _check_step(has_target=has_target, finish=finish, cancel=cancel, has_end_options=delete_records or force)
    _check_destination(zone_class, server_group, name_server)
    steps = _Steps(flags, yes)
    zone, move = steps.run(lambda client: steps.find(client, name, must_exist=not has_target))
    if has_target:
        request = ZoneRequest(
            Fqdn(zone.domain),
            zone.meta.namespace,
            zone_class=zone_class,
            provider=parse_provider(provider or ("" if zone_class else "hosted")),
            name_servers=name_server or (),
            server_group=server_group or "",
        )
        request = with_primaries(request, source.primary or (), key_text)
        if move is None:
            move = steps.start(zone, request)
        else:
            target = f"Zone {steps.name(move.new)}"
            typer.echo(f"warning: continuing the move to {target}; cancel it to choose another destination", err=True)
    if move is None:
        return
    if finish:
        steps.finish(move, erase=delete_records, force=force)
    elif cancel:
        steps.cancel(move, erase=delete_records, force=force)
    else:
        steps.show(move, flags.timeout_s if has_target and flags.wait else 0.0)


def _check_step(*, has_target: bool, finish: bool, cancel: bool, has_end_options: bool) -> None:
    if [has_target, finish, cancel].count(True) > 1:
        raise typer.BadParameter("give only one of a destination, --finish and --cancel")
    ends_move = finish or cancel
    if has_end_options and not ends_move:
        raise typer.BadParameter("--delete-records and --force require --finish or --cancel")


def _check_destination(zone_class: str | None, server_group: str | None, name_servers: list[str] | None) -> None:
    if zone_class and (server_group or name_servers):
        raise typer.BadParameter("cannot be combined with --server-group or --name-server", param_hint="--zone-class")
    if server_group and (error := validate_server_group(server_group)):
        raise typer.BadParameter(error, param_hint="--server-group")


class _Steps:
    """The steps of the command. Each prompts outside the event loop, so that Ctrl-C interrupts it."""

    def __init__(self, flags: WriteFlags, yes: bool) -> None:
        self._flags, self._yes, self._connection = flags, yes, flags.connect()

    def run(self, step: Callable[[Client], Awaitable[T]]) -> T:
        results: list[T] = []

        async def call(client: Client) -> int:
            results.append(await step(client))
            return 0

        run_with_client(self._connection, call)
        return results[0]

    def name(self, zone: StoredZone) -> str:
        return format_keys([zone.key], self._connection.namespace)[0]

    def _confirm(self, lines: Iterable[str], question: str) -> bool:
        for line in lines:
            self._flags.report(line)
        if not self._flags.dry_run and not self._yes:
            require_confirmation(question)
        return not self._flags.dry_run

    async def find(self, client: Client, name: str, *, must_exist: bool) -> tuple[StoredZone, Move | None]:
        zone = await get_moving_zone(client, name, self._connection.namespace)
        self._flags.require_namespace(zone.manifest, f"zone {name}")
        move = await find_move(client, zone)
        if move is None and must_exist:
            raise CommandError(f"zone {name} is not being moved; start with --provider, --zone-class or --server-group")
        return zone, move

    def start(self, zone: StoredZone, request: ZoneRequest) -> Move | None:
        plan = self.run(lambda client: plan_move(client, zone, request))
        self._flags.print_manifests(plan.manifests)
        if not self._confirm([plan.summary, *(f"  - {each}" for each in plan.notes)], "Start the move?"):
            return None
        move = self.run(lambda client: start_move(client, zone, plan))
        self._flags.report(f"created Zone {self.name(move.new)}")
        self._flags.report(f"until the move is finished, edit the records in Zone {self.name(zone)}")
        return move

    def show(self, move: Move, timeout_s: float) -> None:
        command, say = f"dns-api zone move {self.name(move.new)}", self._flags.report
        if move.is_finishing:
            say(f"The move was interrupted while the old place was retired. Continue with `{command} --finish`.")
            raise typer.Exit(1)
        report = self.run(lambda client: check_move(client, move, timeout_s))
        say(report.summary)
        if listed := [*report.errors, *report.problems]:
            say("  - " + format_list(listed, MAX_LISTED, "\n  - "))
        for each in report.notes:
            say(f"warning: {each}")
        for each in report.to_change:
            say(f"before you finish: {each}")
        if not report.is_ready:
            say(f"Do not change the delegation yet. Check again with `{command}`, or add --cancel.")
            raise typer.Exit(1)
        for line in format_delegation(report.delegation):
            say(line)
        when = (
            "To switch"
            if report.is_in_place or report.is_delegated_automatically
            else "Remove the old name servers at the registrar. After their TTL has passed"
        )
        say(f"{when}, run `{command} --finish`.")

    def finish(self, move: Move, *, erase: bool, force: bool) -> None:
        async def plan(client: Client) -> list[str]:
            if move.is_finishing:
                return [f"Continuing. The old records are {'erased' if move.erases_old else 'kept'}, as first chosen."]
            return await plan_finish(client, await check_move(client, move), erase=erase, force=force)

        timeout_s = self._flags.timeout_s + removal_wait_s(move.old)
        if self._confirm(self.run(plan), f"Retire Zone {self.name(move.old)}?"):
            self.run(lambda client: finish_move(client, move, timeout_s, erase=erase, force=force))
            self._flags.report(f"moved {move.new.domain} to Zone {self.name(move.new)}")

    def cancel(self, move: Move, *, erase: bool, force: bool) -> None:
        deletion, lines = self.run(lambda client: plan_cancel(client, move, erase=erase, force=force))
        if self._confirm(lines, f"Delete Zone {self.name(move.new)}?"):
            self.run(
                lambda client: cancel_move(client, move, deletion, self._flags.timeout_s + removal_wait_s(move.new))
            )
            self._flags.report(f"cancelled the move of {move.new.domain}")
