"""`dns-api zone export`: write a zone, or manifests, as a zone file."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from dns_api.cli.connection import (
    ConnectionFlags,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    connect,
    exit_on_error,
    run_with_client,
)
from dns_api.cli.zone.arguments import ZONE_HELP
from dns_api.operations.imports.exporter import ExportOptions, ZoneExportError, export_zone
from dns_api.operations.imports.gather import gather, missing_settings
from dns_api.operations.input.manifests import ManifestError, load_manifests
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.files import require_other_file
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import get_zone
from lib.base import system
from lib.base.files import replace_file
from lib.base.paths import exists
from lib.kube.client import Client
from lib.kube.objects import Manifest

if TYPE_CHECKING:
    from dns_api.operations.zones.unmanaged import Unmanaged


@dataclass(slots=True)
class FoundZone:
    """The objects to export. `unmanaged` has the record sets that only the provider has, if it could be listed."""

    manifests: Sequence[Manifest] = ()
    unmanaged: Unmanaged | None = None
    import_command: str = ""


def read_zone_objects(name: str, flags: ConnectionFlags) -> FoundZone:
    """Fetch a Zone with its RecordSets, ZoneClass and HostedZone, or print an error and exit."""
    connection = connect(flags.kubeconfig, flags.context)
    found = FoundZone()

    async def read(client: Client) -> None:
        zone = await get_zone(client, name, flags.namespace or connection.namespace)
        found.manifests = await gather(client, zone.key.name, zone.key.namespace)
        if not is_hosted(zone):
            from dns_api.operations.zones.unmanaged import (  # Loads every provider.
                find_unmanaged,
                format_import_command,
            )

            typer.echo("warning: the SOA record is a placeholder, because the provider manages it", err=True)
            found.unmanaged = await find_unmanaged(Reader(client, connection.namespace), zone, ())
            found.import_command = await format_import_command(client, zone)
        for line in missing_settings(found.manifests):
            typer.echo(f"warning: skipped {line}", err=True)

    run_with_client(connection, read)
    return found


EXIT_SKIPPED: Final = 3

EXPORT_HELP: Final = (
    "Export a Zone and its RecordSets as a zone file (RFC 1035).\n\n"
    "The SOA and NS records come from the first available of --name-server, the HostedZone, the ZoneClass and the Zone status.\n\n"
    "A zone at Route 53 or Cloudflare is listed with your own credentials, to name the records that dns-api does not manage.\n\n"
    "Exit codes: 0 success; 1 invalid manifests; 2 usage error; 3 some objects or hand-made records were skipped."
)


def export_command(
    sources: Annotated[
        list[str] | None,
        typer.Argument(
            help=f"{ZONE_HELP} Or manifest files or directories, or - for standard input.",
            metavar="ZONE|FILE|DIR|-",
        ),
    ] = None,
    zone: Annotated[str | None, typer.Option(help="Zone to export, if the manifests contain several.")] = None,
    namespace: NamespaceOption = None,
    name_server: Annotated[list[str] | None, typer.Option(help="Override the zone's name servers. Repeatable.")] = None,
    serial: Annotated[
        int | None,
        typer.Option(
            min=0, max=2**32 - 1, help="SOA serial. Default: the HostedZone's serial, or the current Unix time."
        ),
    ] = None,
    aliases: Annotated[bool, typer.Option(help="Write aliases as ALIAS lines, which are not standard.")] = True,
    output: Annotated[
        Path | None, typer.Option("--output-file", help="File to write instead of standard output.")
    ] = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    if sources and not zone and _names_a_zone(sources):
        zone, sources = sources[0], None
    options = ExportOptions(zone, namespace, tuple(name_server or ()), serial, aliases)
    with exit_on_error(CommandError):
        require_other_file(output, map(Path, sources or ()))
    with exit_on_error(ManifestError, ZoneExportError):
        if sources:
            found = FoundZone(load_manifests(sources, namespace))
        elif zone is None:
            raise typer.BadParameter("give a zone, or manifest files", param_hint="ZONE|FILE")
        else:
            found = read_zone_objects(zone, ConnectionFlags(namespace, kubeconfig, context))
            options = replace(options, zone_name=None, namespace=None, is_stored=True)  # They have only that Zone.
        if found.unmanaged is not None:
            options = replace(options, unmanaged=found.unmanaged.hand_made, of_others=found.unmanaged.list_others())
        result = export_zone(found.manifests, options, int(system.time()))
        _write(result.format_file(), output)
    if result.alias_warning:
        typer.echo(f"warning: {result.alias_warning}; use --no-aliases to omit them", err=True)
    for line in result.skipped:
        typer.echo(f"skipped: {line}", err=True)
    for line in options.unmanaged or ():
        typer.echo(f"skipped: {line} is not managed by dns-api", err=True)
    for line in found.unmanaged.describe_others() if found.unmanaged else ():
        typer.echo(f"left alone: {line}", err=True)
    if result.notice:
        fix = f"; to import them, run `{found.import_command}`" if found.import_command else ""
        typer.echo(f"warning: {result.notice}{fix}", err=True)
    raise typer.Exit(EXIT_SKIPPED if result.skipped or options.unmanaged else 0)


def _names_a_zone(arguments: Sequence[str]) -> bool:
    """Return whether the arguments of `export` are a zone rather than manifests."""
    first = arguments[0]
    is_path = first == "-" or first.endswith((".yaml", ".yml", ".json", "/")) or first.startswith(("/", "."))
    return len(arguments) == 1 and not is_path and not exists(Path(first))


def _write(text: str, output: Path | None) -> None:
    if output is None:
        typer.echo(text, nl=False)
    else:
        replace_file(output, text.encode())
