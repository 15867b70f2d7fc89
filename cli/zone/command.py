"""`dns-api zone`: import and export zone files."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any, Final

import typer

from cli.api.connection import CommandError, ContextOption, KubeconfigOption, NamespaceOption, connect, run_with_client
from cli.zone.builder import ImportTarget, ZoneImportError, parse_object_name, parse_provider_ref, zone_object_name
from cli.zone.exporter import ExportOptions, ZoneExportError, export_zone
from cli.zone.importer import format_apex, format_header_comment, format_report, import_zone, zone_domain
from cli.zone.manifests import Manifest, ManifestError, ManifestFormat, dump_manifests, load_manifests, zone_ref_key
from controllers.api.group import HOSTED_ZONES, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.meta import NamespacedRef
from kube.client import Client
from kube.errors import NotFound, ResourceNotServed
from kube.objects import ResourceRef
from zonemodel.zonefile.codec import ZoneFileError, format_zone_file, read_zone_file


@dataclass(frozen=True, slots=True)
class ZoneQuery:
    """The Zone to export and the connection flags."""

    name: str
    namespace: str | None
    kubeconfig: Path | None
    context: str | None = None


def read_zone_objects(query: ZoneQuery) -> list[Manifest]:
    """Fetch a Zone with its RecordSets, ZoneClass and HostedZone, or print an error and exit."""
    connection = connect(query.kubeconfig, query.context)
    found: list[Manifest] = []

    async def read(client: Client) -> int:
        try:
            found.extend(await gather(client, query.name, query.namespace or connection.namespace))
        except NotFound as error:
            raise CommandError(f"Zone {query.namespace or connection.namespace}/{query.name} does not exist") from error
        return 0

    run_with_client(connection, read)
    return found


async def gather(client: Client, name: str, namespace: str) -> list[Manifest]:
    """Fetch a Zone and its related objects. Raises NotFound if the Zone does not exist."""
    zone = await client.get(ZONES, name=name, namespace=namespace)
    reference = zone["spec"]["zoneClassRef"]
    zone_class = await _get_optional(client, ZONE_CLASSES, reference["name"], reference.get("namespace", namespace))
    hosted = await _get_optional(client, HOSTED_ZONES, name, namespace)
    listed = await client.list(RECORD_SETS)
    members = [each for each in listed.items if zone_ref_key(each) == (namespace, name)]
    found = [(ZONES, zone), (ZONE_CLASSES, zone_class), (HOSTED_ZONES, hosted)] + [
        (RECORD_SETS, each) for each in members
    ]
    return [{**manifest, **_type_meta(ref)} for ref, manifest in found if manifest is not None]


async def _get_optional(client: Client, ref: ResourceRef, name: str, namespace: str) -> dict[str, Any] | None:
    try:
        return await client.get(ref, name=name, namespace=namespace)
    except (NotFound, ResourceNotServed):
        return None


def _type_meta(ref: ResourceRef) -> dict[str, str]:
    """Return apiVersion and kind, which list items may omit."""
    return {"apiVersion": ref.api_version, "kind": ref.kind}


HOSTED_PROVIDER: Final = "hosted.dns.appthrust.io/v1alpha1"

EXIT_ERROR: Final = 1
EXIT_SKIPPED: Final = 3

_IMPORT_HELP: Final = (
    "Convert a zone file (RFC 1035) to Zone and RecordSet manifests.\n\n"
    "Unsupported records are skipped and listed on standard error. The SOA and apex NS records are configured in the ZoneClass, "
    "so they are printed as ZoneClass parameters, on standard error and in a YAML comment.\n\n"
    "Exit codes: 0 success; 1 invalid file or zone; 2 usage error; 3 record sets were skipped (or changed, with --strict)."
)
_EXPORT_HELP: Final = (
    "Export a Zone and its RecordSets as a zone file (RFC 1035).\n\n"
    "The SOA and NS records come from the first available of --name-server, the HostedZone, the ZoneClass and the Zone status.\n\n"
    "Exit codes: 0 success; 1 invalid manifests; 2 usage error; 3 some objects were skipped."
)


ReadObjects = Callable[[ZoneQuery], Sequence[Manifest]]
"""Fetches a Zone and its related objects."""


def register(app: typer.Typer) -> None:
    app.add_typer(build_zone_app(read_zone_objects))


def build_zone_app(read_objects: ReadObjects) -> typer.Typer:
    """Build the command group. `export` calls `read_objects` when no manifest files are given."""
    commands = typer.Typer(name="zone", help="Import and export zone files.", no_args_is_help=True)
    commands.command("import", help=_IMPORT_HELP)(import_command)

    @commands.command("export", help=_EXPORT_HELP)
    def export_command(
        sources: Annotated[
            list[str] | None,
            typer.Argument(
                help="Manifest files or directories, or - for standard input. Default: read from the API server.",
                metavar="FILE|DIR|-",
            ),
        ] = None,
        zone: Annotated[
            str | None, typer.Option(help="Name of the Zone. Required unless the manifests contain exactly one.")
        ] = None,
        namespace: NamespaceOption = None,
        name_server: Annotated[
            list[str] | None, typer.Option(help="Override the zone's name servers. Repeatable.")
        ] = None,
        serial: Annotated[
            int | None,
            typer.Option(
                min=0, max=2**32 - 1, help="SOA serial. Default: the HostedZone's serial, or the current Unix time."
            ),
        ] = None,
        output: Annotated[Path | None, typer.Option(help="File to write instead of standard output.")] = None,
        kubeconfig: KubeconfigOption = None,
        context: ContextOption = None,
    ) -> None:
        options = ExportOptions(zone, namespace, tuple(name_server or ()), serial)
        with _exit_on_error():
            manifests = load_manifests(sources) if sources else _read_api(options, kubeconfig, context, read_objects)
            result = export_zone(manifests, options, int(time.time()))
            _write(format_zone_file(result.zone), output)
        for line in result.skipped:
            typer.echo(f"skipped: {line}", err=True)
        raise typer.Exit(EXIT_SKIPPED if result.skipped else 0)

    return commands


def import_command(
    file: Annotated[Path, typer.Argument(help="Zone file to import.", metavar="FILE")],
    origin: Annotated[str | None, typer.Option(help="Zone origin. Default: the owner name of the SOA record.")] = None,
    zone_class: Annotated[str, typer.Option(help="Name of the ZoneClass to reference.")] = "hosted",
    zone_class_namespace: Annotated[str | None, typer.Option(help="Namespace of the ZoneClass.")] = None,
    with_zone_class: Annotated[
        bool, typer.Option("--with-zone-class", help="Also generate a hosted ZoneClass from the SOA and NS records.")
    ] = False,
    namespace: Annotated[str | None, typer.Option("--namespace", "-n", help="Namespace of the manifests.")] = None,
    name: Annotated[str | None, typer.Option(help="Name of the Zone object. Default: the domain name.")] = None,
    provider: Annotated[str, typer.Option(help="Provider and version.", metavar="NAME/VERSION")] = HOSTED_PROVIDER,
    output_format: Annotated[
        ManifestFormat, typer.Option("--format", "-o", help="Output format.")
    ] = ManifestFormat.YAML,
    output: Annotated[Path | None, typer.Option(help="File to write instead of standard output.")] = None,
    limit: Annotated[int | None, typer.Option(min=1, help="Import only the first N record sets.")] = None,
    strict: Annotated[
        bool, typer.Option("--strict", help="Write no output if any record set would be skipped or changed.")
    ] = False,
) -> None:
    with _exit_on_error():
        zone = read_zone_file(file, origin)
        zone_name = name or zone_object_name(zone_domain(zone))
        target = ImportTarget(
            parse_object_name(zone_name, "--name"),
            namespace,
            NamespacedRef(namespace=zone_class_namespace, name=parse_object_name(zone_class, "--zone-class")),
            parse_provider_ref(provider, HOSTED_PROVIDER),
            with_zone_class,
        )
        result = import_zone(zone, target, limit)
        for line in (*zone.warnings, *format_apex(result, target.zone_class), *format_report(result)):
            typer.echo(line, err=True)
        if strict and not result.is_exact:
            typer.echo("no manifests written because of --strict", err=True)
            raise typer.Exit(EXIT_SKIPPED)
        _write(
            dump_manifests(
                result.manifests, output_format, format_header_comment(result, file.name, target.zone_class)
            ),
            output,
        )
    raise typer.Exit(EXIT_SKIPPED if result.skipped else 0)


def _read_api(
    options: ExportOptions, kubeconfig: Path | None, context: str | None, read_objects: ReadObjects
) -> Sequence[Manifest]:
    if options.zone_name is None:
        raise typer.BadParameter("specify manifest files, or --zone to read from the API server", param_hint="FILE")
    return read_objects(ZoneQuery(options.zone_name, options.namespace, kubeconfig, context))


def _write(text: str, output: Path | None) -> None:
    if output is None:
        typer.echo(text, nl=False)
    else:
        output.write_text(text, encoding="utf-8")


@contextmanager
def _exit_on_error() -> Iterator[None]:
    try:
        yield
    except (ZoneFileError, ZoneImportError, ManifestError, ZoneExportError) as error:
        typer.echo(f"error: {error}", err=True)
        raise typer.Exit(EXIT_ERROR) from error
