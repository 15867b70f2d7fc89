"""`dns-api trace`: find out whether a name works and, if not, why."""

from typing import Annotated, Final

import typer

from dns_api.cli.connection import ConnectionFlags, SystemNamespaceOption
from dns_api.cli.flags import OutputFormat, OutputFormatOption, print_data
from dns_api.cli.progress import show_progress
from dns_api.cli.server_options import parse_resolvers
from dns_api.operations.diagnose.finding import Status
from dns_api.operations.diagnose.trace.run import TraceRequest, trace_name
from dns_api.operations.read.reader import CachingReader
from lib.kube.client import Client

EXIT_CODES: Final = {Status.PROBLEM: 1, Status.UNKNOWN: 3}


def trace_command(
    name: Annotated[
        str, typer.Argument(metavar="NAME", help="Full name, URL, email address or IP address.", show_default=False)
    ],
    kind: Annotated[
        str | None, typer.Argument(metavar="TYPE", help="Record type. Default: addresses and the name's other types.")
    ] = None,
    zone: Annotated[
        str | None, typer.Option(metavar="[NAMESPACE/]ZONE", help="Trace only in this view. Default: in all.")
    ] = None,
    resolver: Annotated[
        list[str] | None,
        typer.Option(metavar="ADDRESS[:PORT]", help="Resolver that clients use. Repeatable. Default: this machine's."),
    ] = None,
    output: OutputFormatOption = OutputFormat.TABLE,
    system_namespace: SystemNamespaceOption = "dns-api-system",
    *,
    flags: ConnectionFlags,
) -> None:
    """Follow a name as a resolver does, and say what clients get or what is wrong.

    This checks each delegation and DS record on the way, asks every name server, and follows CNAMEs, aliases and MX and
    SRV targets to their end. For an address, it lists the records that use it. It changes nothing.

    Example: `dns-api trace www.example.com`

    Exit codes: 0 the name works; 1 something is wrong; 2 usage error; 3 no server could be asked.
    """
    request = TraceRequest(name, kind or "", zone, parse_resolvers(resolver), system_namespace)

    async def work(client: Client, namespace: str) -> int:
        with show_progress() as on_progress:
            trace = await trace_name(CachingReader(client, namespace), request, on_progress)
        if output is OutputFormat.TABLE:
            typer.echo("\n".join(trace.format_lines()))
        else:
            print_data(trace.to_json(), output)
        return EXIT_CODES.get(trace.status, 0)

    flags.run(work)
