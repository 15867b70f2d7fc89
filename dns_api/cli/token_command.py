"""`dns-api token`: create, list and revoke the named tokens of `dns-api up`."""

from collections.abc import Collection
from functools import partial
from typing import Annotated, Any

import typer

from dns_api.cli.connection import ContextOption, KubeconfigOption, connect, run_for_result, run_with_client
from dns_api.cli.flags import OutputFormat, OutputFormatOption, print_data
from dns_api.cli.result import finish, writes
from dns_api.cli.write_flags import IgnoreNotFoundOption
from dns_api.operations.access.tokens import TokenRequest, create_token, revoke_token
from dns_api.operations.change.result import Deed, Result, Verb, done
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.credentials import find_missing_zones
from dns_api.operations.read.tokens import list_tokens
from dns_api.standalone.tokens import Role, Token
from lib.kube.client import Client
from lib.kube.objects import ObjectKey

NameArgument = Annotated[str, typer.Argument(metavar="NAME", help="Name of the token, which the history shows.")]


@writes
def create_command(
    name: NameArgument,
    role: Annotated[Role, typer.Option(help="view reads, edit also changes records, and admin also changes Zones.")],
    zone: Annotated[str | None, typer.Option("--zone", metavar="ZONE", help="Limit the token to this zone.")] = None,
    namespace: Annotated[
        str,
        typer.Option("--namespace", "-n", metavar="NAME", help="Its namespace. Default: the zone's, or `default`."),
    ] = "",
    expires: Annotated[str, typer.Option(metavar="DURATION|DATE", help="Such as 90d. Default: never.")] = "",
    group: Annotated[
        str, typer.Option(metavar="NAME", help="Issue no token, but give the role to this single sign-on group.")
    ] = "",
    api: Annotated[
        str,
        typer.Option(metavar="HOST[:PORT]", help="Where its user reaches the API, if not at this machine's address."),
    ] = "",
    output: OutputFormatOption = OutputFormat.TABLE,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Create a token for one namespace or one zone, and print a kubeconfig that contains it.

    The kubeconfig works with dns-api and with Kubernetes tools. The token in it also signs in to the web console.

    Example: `dns-api token create alice --role edit --zone example.com > alice.kubeconfig`
    """
    if zone == "":  # An unset variable in a script must not widen the token.
        raise typer.BadParameter("is empty; leave it out for all zones of the namespace", param_hint="--zone")
    request = TokenRequest(name, role, namespace, zone or "", expires, group, api)

    document: dict[str, object] = {}

    async def create(client: Client) -> Result:
        created = await create_token(client, request)
        document.update(token=_to_json(created.token), kubeconfig=created.kubeconfig or None)
        if output is OutputFormat.TABLE:
            typer.echo(created.kubeconfig, nl=False)
        until = f" until {created.token.expires}" if created.token.expires else ""
        holder = f"The group {group}" if group else f"The token {name}"
        notes = [*(f"note: {each}" for each in created.notes), f"{holder} has the role {created.token.binding}{until}."]
        if not group:
            notes.append("It is not shown again. To use it, set KUBECONFIG to a file with the kubeconfig.")
        return done([Deed(Verb.CREATE, f"the token {name}")], notes=notes)

    finish(run_for_result(connect(kubeconfig, context), create), output, document=document, uses_stdout=True)


def list_command(
    output: OutputFormatOption = OutputFormat.TABLE, kubeconfig: KubeconfigOption = None, context: ContextOption = None
) -> None:
    """List the tokens, and the roles of single sign-on groups."""

    async def show(client: Client) -> None:
        tokens = await list_tokens(client)
        if output is not OutputFormat.TABLE:
            print_data({"items": list(map(_to_json, tokens))}, output)
        elif tokens:
            missing = await find_missing_zones(client, (each.binding.zone for each in tokens))
            header = "NAME", "ROLE", "NAMESPACE", "ZONE", "GROUP", "EXPIRES"
            typer.echo("\n".join(TableWriter().format_rows([header, *(_to_row(each, missing) for each in tokens)])))
        else:
            typer.echo("No tokens found.", err=True)

    run_with_client(connect(kubeconfig, context), show)


def _to_row(token: Token, missing_zones: Collection[ObjectKey]) -> tuple[str, ...]:
    binding, expires = token.binding, "expired" if token.is_expired else token.expires or "never"
    zone = f"{binding.zone} (deleted)" if binding.zone in missing_zones else str(binding.zone or "all")
    return token.name, binding.role, binding.namespace, zone, token.group or "-", expires


def _to_json(token: Token) -> dict[str, Any]:
    binding = token.binding
    return {
        "name": token.name,
        "role": binding.role.value,
        "namespace": binding.namespace,
        "zone": binding.zone and str(binding.zone),
        "group": token.group or None,
        "created": token.created,
        "expires": token.expires or None,
    }


@writes
def delete_command(
    name: NameArgument,
    ignore_not_found: IgnoreNotFoundOption = False,
    output: OutputFormatOption = OutputFormat.TABLE,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Delete a token. This ends its watches and console logins, and keeps its records."""
    revoke = partial(revoke_token, name=name, missing_ok=ignore_not_found)
    finish(run_for_result(connect(kubeconfig, context), revoke), output, uses_stdout=True)


SUBCOMMANDS = (create_command, list_command, delete_command)
