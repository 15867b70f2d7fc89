"""`dns-api name-server`: add, list and delete name servers on other machines."""

import shlex
from dataclasses import asdict, dataclass, replace
from typing import Annotated, Final

import typer

from controllers.providers.hosted.parameters import SERVER_DESCRIPTION, parse_address_port
from dns_api.cli.change import show_plan
from dns_api.cli.connection import (
    Connection,
    ContextOption,
    KubeconfigOption,
    SystemNamespaceOption,
    connect,
    run_for_result,
    run_with_client,
)
from dns_api.cli.flags import OutputFormat, OutputFormatOption, as_usage_error, parse_duration, print_data
from dns_api.cli.prompt import is_confirmed
from dns_api.cli.result import finish, writes
from dns_api.cli.run.server import parse_server_group
from dns_api.operations.access.name_server import (
    NewServer,
    describe_revocation,
    find_credential,
    issue_credential,
    revoke_credential,
)
from dns_api.operations.change.outcome import carry_out
from dns_api.operations.change.proposal import WriteContext
from dns_api.operations.change.result import Deed, Result, Verb, done, failure, join_results
from dns_api.operations.change.review import Plan, review
from dns_api.operations.change.setting import ListMode
from dns_api.operations.change.waiting import with_progress
from dns_api.operations.input.values import parse_name
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import listen
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.name_servers import list_joined_servers, list_name_servers
from dns_api.operations.read.reader import CachingReader
from dns_api.operations.zones.name_servers import NameServerEdit, propose_name_server_edit
from lib.base.address import join_host_port
from lib.kube.client import Client
from lib.kube.errors import KubeError
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from lib.zonemodel.name import validate_host_name
from server.credential import JOIN_VARIABLE, JoinCode
from server.service import NAMESPACE

MAX_NAME_CHARS: Final = 200
"""Leaves room for the prefixes in the names of its Secret and EndpointSlice."""


@dataclass(frozen=True, slots=True)
class ApiFlags:
    system_namespace: SystemNamespaceOption = NAMESPACE
    kubeconfig: KubeconfigOption = None
    context: ContextOption = None

    def connect(self) -> Connection:
        return connect(self.kubeconfig, self.context)


@dataclass(frozen=True, slots=True)
class RecordFlags:
    update_zones: Annotated[
        bool | None,
        typer.Option("--update-zones/--no-update-zones", help="Change the NS records of the zones. Default: ask."),
    ] = None
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long to wait for the new NS records.")] = "2m"

    def __post_init__(self) -> None:
        parse_duration(self.timeout, "--timeout")


@writes
def add_command(
    server: Annotated[
        str, typer.Argument(metavar="NAME=ADDRESS[,...]", help="Public name and addresses of the new server.")
    ],
    api: Annotated[
        str | None,
        typer.Option(metavar="HOST[:PORT]", help="Where the new server reaches the API, if that is behind NAT."),
    ] = None,
    server_group: Annotated[
        str | None,
        typer.Option(
            metavar="NAME", help="Server group to join. Default: the default group, or its own with --rotate."
        ),
    ] = None,
    rotate: Annotated[bool, typer.Option("--rotate", help="Revoke the server's existing credential.")] = False,
    output: OutputFormatOption = OutputFormat.TABLE,
    *,
    records: RecordFlags,
    flags: ApiFlags,
) -> None:
    """Add a name server on another machine.

    This issues a credential that can only read the published zones, prints the command to run on that machine, and
    offers to add the server to the NS records.

    Example: `dns-api name-server add ns2.example.com=198.51.100.53`
    """
    group = DEFAULT_SERVER_GROUP if server_group is None else parse_server_group(server_group)
    new, connection = parse_new_server(server, group, api), flags.connect()

    document: dict[str, str] = {}

    async def issue(client: Client) -> Result:
        nonlocal new
        if rotate and server_group is None:  # In the default group, the server would answer with another view.
            joined = await list_joined_servers(client, flags.system_namespace)
            new = replace(new, group=next((each.group for each in joined if each.name == new.name), group))
        code = await issue_credential(client, new, flags.system_namespace, rotate=rotate)
        document["command"] = format_command(new, code)
        if output is OutputFormat.TABLE:  # The question about the NS records is answered after the server has started.
            typer.echo(f"Run this on {new.name}. It contains the credential, which is not shown again:\n", err=True)
            typer.echo(document["command"])
            typer.echo(err=True)
        note = f"To revoke the credential, run `dns-api name-server delete {new.name}`."
        return done([Deed(Verb.CREATE, f"a credential for {new.name}")], notes=[note])

    issued = run_for_result(connection, issue)
    entry = f"{new.name}={','.join(dict.fromkeys(each.host for each in new.addresses))}"
    changed = _offer_records(NameServerEdit(new.name, entry, new.group, ListMode.ADD), records, flags)
    finish(join_results([issued, changed]), output, document=document, uses_stdout=True)


def parse_new_server(text: str, group: str, api: str | None) -> NewServer:
    """Parse NAME=ADDRESS[,...]. Raises typer.BadParameter."""
    typed, _, addresses = text.partition("=")
    with as_usage_error(None, CommandError):
        name = parse_name(typed)
    if problem := validate_host_name(name):
        raise typer.BadParameter(f"the name {typed!r} {problem}")
    if len(name) > MAX_NAME_CHARS:
        raise typer.BadParameter(f"the name must have at most {MAX_NAME_CHARS} characters")
    try:
        return NewServer(name, tuple(map(parse_address_port, addresses.split(","))), group, api)
    except ValueError:
        raise typer.BadParameter(f"must be {name}=ADDRESS, where ADDRESS is {SERVER_DESCRIPTION}") from None


def format_command(server: NewServer, code: JoinCode) -> str:
    """Return the shell command that runs a server. The code is in the environment, where `ps` does not show it."""
    listen = (join_host_port(each.host, each.port) for each in server.addresses)
    return f"{JOIN_VARIABLE}={code.encode()} dns-api server " + " ".join(
        f"--listen {shlex.quote(each)}" for each in listen
    )


def list_command(output: OutputFormatOption = OutputFormat.TABLE, *, flags: ApiFlags) -> None:
    """List the name servers that are live or have a credential."""

    async def show(client: Client) -> None:
        servers = await list_name_servers(client, flags.system_namespace)
        if output is not OutputFormat.TABLE:
            print_data({"items": [asdict(each) for each in servers]}, output)
            return
        rows = [("NAME", "GROUP", "ADDRESS", "STATE", "CREDENTIAL")]
        for each in servers:
            rows.append(
                (each.name, each.group or "default", each.address, each.state, "own" if each.credential else "-")
            )
        typer.echo("\n".join(TableWriter().format_rows(rows)))

    run_with_client(flags.connect(), show)


@writes
def delete_command(
    name: Annotated[str, typer.Argument(metavar="NAME", help="Name of the server.")],
    output: OutputFormatOption = OutputFormat.TABLE,
    *,
    records: RecordFlags,
    flags: ApiFlags,
) -> None:
    """Delete a name server's credential, and offer to remove it from the NS records.

    The server keeps answering from its cache until you stop it.
    """
    edits: list[NameServerEdit] = []

    async def revoke(client: Client) -> Result:
        server = await find_credential(client, parse_name(name), flags.system_namespace)
        await revoke_credential(client, server, flags.system_namespace)
        edits.append(NameServerEdit(server.name, server.name, server.group, ListMode.REMOVE))
        return describe_revocation(server.name)

    revoked = run_for_result(flags.connect(), revoke)
    finish(join_results([revoked, _offer_records(edits[0], records, flags)]), output, uses_stdout=True)


def _offer_records(edit: NameServerEdit, records: RecordFlags, flags: ApiFlags) -> Result:
    """Show the change to the NS records of the group's zones, and make it if the user agrees.

    An error becomes part of the result, which must still have the credential that was issued before.
    """
    plans: list[Plan] = []

    async def make_plan(client: Client) -> Plan:
        proposal = await propose_name_server_edit(client, edit, flags.system_namespace)
        return await review(CachingReader(client, flags.system_namespace), proposal, is_thorough=True)

    async def prepare(client: Client) -> Result:
        try:
            plan = await make_plan(client)
            show_plan(plan, lambda text: typer.echo(text, err=True))
        except (CommandError, KubeError) as error:
            return failure(error)
        if not plan.is_empty:
            plans.append(plan)
        return done([])

    async def write(client: Client) -> Result:
        timeout_s = parse_duration(records.timeout, "--timeout")
        try:
            with listen(lambda _: None):  # The first review has shown its notices.
                current = await make_plan(client)
        except (CommandError, KubeError) as error:
            return failure(error)
        context = WriteContext(client, timeout_s)
        result = await carry_out(context, current, plans[0].token, wait_s=timeout_s, around_wait=with_progress)
        note = "Update the NS records at your registrar too; see `dns-api zone show`."
        return result if result.error else replace(result, notes=[note])

    result = done([]) if records.update_zones is False else run_for_result(flags.connect(), prepare)
    is_agreed = records.update_zones and not any(each.harms for each in plans)
    if plans and (is_agreed or _ask(edit)):
        return run_for_result(flags.connect(), write)
    if plans or records.update_zones is False:
        option = "--add" if edit.mode is ListMode.ADD else "--remove"
        later = f"dns-api zone set ZONE... {option} --name-server {edit.entry}"
        return done([], notes=[f"The NS records are unchanged. To change them later, run `{later}`."])
    return result


def _ask(edit: NameServerEdit) -> bool:
    hint = " Answer after the server has started." if edit.mode is ListMode.ADD else ""
    return is_confirmed(f"Change the NS records?{hint}")


SUBCOMMANDS = (add_command, list_command, delete_command)
