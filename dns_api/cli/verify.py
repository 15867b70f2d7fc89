"""`dns-api verify`: compare live DNS answers with a Zone's RecordSets."""

from typing import Annotated

import typer

from dns_api.cli.connection import ConnectionFlags, SystemNamespaceOption
from dns_api.cli.flags import OutputFormat, OutputFormatOption, print_data
from dns_api.cli.progress import show_progress
from dns_api.cli.server_options import parse_resolvers, parse_server_option
from dns_api.cli.zone.arguments import ZONE_HELP
from dns_api.operations.diagnose.verify import VerifyRequest, verify_zone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import get_zone
from lib.kube.client import Client
from lib.kube.objects import ObjectKey


def verify_command(
    zone: Annotated[str, typer.Argument(metavar="ZONE", help=ZONE_HELP, show_default=False)],
    server: Annotated[
        list[str] | None,
        typer.Option("--server", "-s", metavar="HOST[:PORT]", help="Name server to query. Repeatable."),
    ] = None,
    resolver: Annotated[
        list[str] | None,
        typer.Option(
            "--resolver", metavar="ADDRESS[:PORT]", help="Resolver used to discover the name servers. Repeatable."
        ),
    ] = None,
    timeout: Annotated[int, typer.Option(min=1, max=30, help="Timeout for each query, in seconds.")] = 5,
    differences: Annotated[bool, typer.Option("--differences", "-d", help="Show only mismatches.")] = False,
    output: OutputFormatOption = OutputFormat.TABLE,
    system_namespace: SystemNamespaceOption = "dns-api-system",
    *,
    flags: ConnectionFlags,
) -> None:
    """Query a Zone's name servers for every RecordSet and compare the answers with the spec.

    Asks every server in the zone's NS records, and those that registered with the installation or that the ZoneClass
    lists, and compares their serials. --server replaces them all, and --resolver finds them from the delegation.

    Exit codes: 0 all answers match; 1 an answer differs or is missing, or a server is stale; 2 usage error.
    """
    servers = tuple(parse_server_option(each, "--server") for each in server or ())
    addresses = parse_resolvers(resolver)

    async def work(client: Client, namespace: str) -> int:
        key = ObjectKey.parse((await get_zone(client, zone, namespace)).manifest)
        request = VerifyRequest(key.name, key.namespace, servers, addresses, timeout, system_namespace)
        with show_progress() as on_progress:
            comparison = await verify_zone(Reader(client, key.namespace), request, on_progress)
        for warning in comparison.warnings:
            typer.echo(f"warning: {warning}", err=True)
        if output is not OutputFormat.TABLE:
            document = comparison.to_json(differences=differences)
            print_data(document, output)
        else:
            for line in comparison.format_lines(differences=differences):
                typer.echo(line)
        return comparison.exit_code

    flags.run(work)
