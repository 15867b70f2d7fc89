"""`dns-api zone`: manage zones."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any, Final

import typer

from cli.api.connection import ContextOption, KubeconfigOption, NamespaceOption, connect, run_with_client
from cli.dns_client import QueryError, Transport, read_tsig_key, resolve_server, transfer_zone
from cli.flags import parse_duration, with_option_groups
from cli.ownership.command import CLOUDFLARE_TOKEN_ENV, CLOUDFLARE_URL_ENV
from cli.record.access import Reader
from cli.record.published import is_generated, read_pages
from cli.record.store import get_zone
from cli.verify import SystemNamespaceOption, VerifyRequest, parse_server_option
from cli.zone.apply import EXIT_SKIPPED, ImportOptions, apply_import
from cli.zone.approval_command import confirm_command
from cli.zone.arguments import ZONE_HELP
from cli.zone.builder import ImportTarget, ZoneImportError, parse_object_name, parse_provider_ref, zone_object_name
from cli.zone.eviction_command import evict_command
from cli.zone.exporter import ExportOptions, ZoneExportError, export_zone
from cli.zone.history_command import history_command, rollback_command
from cli.zone.importer import (
    ZoneImport,
    format_apex,
    format_header_comment,
    format_problems,
    format_summary,
    import_zone,
    zone_domain,
)
from cli.zone.lifecycle import ZoneRequest
from cli.zone.lifecycle_command import create_command, delete_command, list_command, undelete_command
from cli.zone.manifests import Manifest, ManifestError, ManifestFormat, dump_manifests, load_manifests
from cli.zone.secondary_command import convert_command
from cli.zone.settings_command import set_command, show_command
from cli.zone.sources import SourceZone, from_cloudflare, from_route53, read_master_file, read_octodns
from controllers.api.group import HOSTED_ZONES, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.meta import NamespacedRef, ProviderRef
from kube.client import Client
from kube.errors import Forbidden, NotFound, ResourceNotServed
from kube.objects import ObjectKey, ResourceRef
from ownership.errors import BackendError
from zonemodel.name import validate_domain_name
from zonemodel.zonefile.codec import ZoneFileError, format_zone_file, parse_zone_text
from zonemodel.zonefile.reader import UnparsedRecord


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
        key = ObjectKey.parse(await get_zone(client, query.name, query.namespace or connection.namespace))
        found.extend(await gather(client, key.name, key.namespace))
        for line in missing_settings(found):
            typer.echo(f"warning: skipped {line}", err=True)
        return 0

    run_with_client(connection, read)
    return found


async def gather(client: Client, name: str, namespace: str) -> list[Manifest]:
    """Fetch a Zone and its related objects. Raises NotFound if the Zone does not exist."""
    zone = await client.get(ZONES, name=name, namespace=namespace)
    reference = zone["spec"]["zoneClassRef"]
    zone_class = await _get_optional(client, ZONE_CLASSES, reference["name"], reference.get("namespace", namespace))
    hosted = await _get_optional(client, HOSTED_ZONES, name, namespace)
    members = await Reader(client, namespace).list_record_sets([ObjectKey(namespace, name)], complete=True)
    found = [(ZONES, zone), (ZONE_CLASSES, zone_class), (HOSTED_ZONES, hosted)] + [
        (RECORD_SETS, each) for each in members
    ]
    if hosted is not None and is_generated(zone):
        found += [(HOSTED_ZONES, page) for page in await read_pages(client, hosted)]
    return [{**manifest, **_type_meta(ref)} for ref, manifest in found if manifest is not None]


def missing_settings(gathered: Sequence[Manifest]) -> list[str]:
    kinds = {each["kind"] for each in gathered}
    is_missing = HOSTED_ZONES.kind in kinds and ZONE_CLASSES.kind not in kinds
    return ["the SOA settings and name server addresses, because you cannot read the ZoneClass"] if is_missing else []


async def _get_optional(client: Client, ref: ResourceRef, name: str, namespace: str) -> dict[str, Any] | None:
    try:
        return await client.get(ref, name=name, namespace=namespace)
    except (Forbidden, NotFound, ResourceNotServed):
        return None


def _type_meta(ref: ResourceRef) -> dict[str, str]:
    """Return apiVersion and kind, which list items may omit."""
    return {"apiVersion": ref.api_version, "kind": ref.kind}


HOSTED_PROVIDER: Final = "hosted.dns.appthrust.io/v1alpha1"

QUERY_TIMEOUT_S: Final = 5
TRANSFER_TIMEOUT_S: Final = 30

EXIT_ERROR: Final = 1

_IMPORT_HELP: Final = (
    "Convert a zone file, an octoDNS file or a live zone to Zone and RecordSet manifests.\n\n"
    "With --apply, show a plan and make the zone equal to the source. You can repeat this whenever the source changes.\n\n"
    "Unsupported records are skipped and listed on standard error. The SOA and apex NS records are configured in the ZoneClass, "
    "so they are printed as ZoneClass parameters, on standard error and in a YAML comment.\n\n"
    "Exit codes: 0 success; 1 invalid source, or --apply failed; 2 usage error; 3 record sets were skipped (or changed, with --strict)."
)
_EXPORT_HELP: Final = (
    "Export a Zone and its RecordSets as a zone file (RFC 1035).\n\n"
    "The SOA and NS records come from the first available of --name-server, the HostedZone, the ZoneClass and the Zone status.\n\n"
    "Exit codes: 0 success; 1 invalid manifests; 2 usage error; 3 some objects were skipped."
)


OutputFileOption = Annotated[
    Path | None, typer.Option("--output-file", help="File to write instead of standard output.")
]
ReadObjects = Callable[[ZoneQuery], Sequence[Manifest]]
"""Fetches a Zone and its related objects."""


def register(app: typer.Typer) -> None:
    app.add_typer(build_zone_app(read_zone_objects))


def build_zone_app(read_objects: ReadObjects) -> typer.Typer:
    """Build the command group. `export` calls `read_objects` when no manifest files are given."""
    commands = typer.Typer(
        name="zone", help="Create, configure, import, export and roll back zones.", no_args_is_help=True
    )
    for name, command in (
        ("create", create_command),
        ("list", list_command),
        ("show", show_command),
        ("set", set_command),
        ("confirm", confirm_command),
        ("convert", convert_command),
        ("delete", delete_command),
        ("undelete", undelete_command),
    ):
        commands.command(name)(with_option_groups(command))
    commands.command("history")(with_option_groups(history_command))
    commands.command("rollback")(with_option_groups(rollback_command))
    commands.command("evict")(with_option_groups(evict_command))
    commands.command("import", help=_IMPORT_HELP)(with_option_groups(import_command))

    @commands.command("export", help=_EXPORT_HELP)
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
        name_server: Annotated[
            list[str] | None, typer.Option(help="Override the zone's name servers. Repeatable.")
        ] = None,
        serial: Annotated[
            int | None,
            typer.Option(
                min=0, max=2**32 - 1, help="SOA serial. Default: the HostedZone's serial, or the current Unix time."
            ),
        ] = None,
        output: OutputFileOption = None,
        kubeconfig: KubeconfigOption = None,
        context: ContextOption = None,
    ) -> None:
        if sources and not zone and _names_a_zone(sources):
            zone, sources = sources[0], None
        options = ExportOptions(zone, namespace, tuple(name_server or ()), serial)
        with _exit_on_error():
            if sources:
                manifests: Sequence[Manifest] = load_manifests(sources)
            else:
                manifests = _read_api(options, kubeconfig, context, read_objects)
                options = replace(options, zone_name=None, namespace=None)  # They contain only that Zone.
            result = export_zone(manifests, options, int(time.time()))
            _write(format_zone_file(result.zone), output)
        for line in result.skipped:
            typer.echo(f"skipped: {line}", err=True)
        raise typer.Exit(EXIT_SKIPPED if result.skipped else 0)

    return commands


@dataclass(frozen=True, slots=True)
class SourceFlags:
    file: Annotated[Path | None, typer.Argument(help="Zone file, or octoDNS file (.yaml or .yml).", metavar="FILE")] = (
        None
    )
    origin: Annotated[
        str | None, typer.Option(help="Zone origin. Default: the owner of the SOA record, or the octoDNS file's name.")
    ] = None
    axfr: Annotated[
        str | None, typer.Option(metavar="HOST[:PORT]", help="Transfer the zone --origin from this server.")
    ] = None
    tsig_keys: Annotated[Path | None, typer.Option(help="File with the TSIG key for the transfer.")] = None
    tsig_key: Annotated[str | None, typer.Option(help="TSIG key name, if the file contains several keys.")] = None
    route53: Annotated[
        str | None, typer.Option(metavar="ZONE_ID", help="Read a Route 53 zone with the default AWS credentials.")
    ] = None
    cloudflare: Annotated[
        str | None, typer.Option(metavar="ZONE_ID", help=f"Read a Cloudflare zone with ${CLOUDFLARE_TOKEN_ENV}.")
    ] = None

    @property
    def label(self) -> str:
        return self.file.name if self.file else str(self.axfr or self.route53 or self.cloudflare)

    def read(self) -> SourceZone:
        if sum(map(bool, (self.file, self.axfr, self.route53, self.cloudflare))) != 1:
            raise typer.BadParameter("specify exactly one of FILE, --axfr, --route53 and --cloudflare")
        if (self.tsig_keys and not self.axfr) or (self.tsig_key and not self.tsig_keys):
            raise typer.BadParameter("a signed transfer requires --axfr and --tsig-keys")
        if self.file:
            read = read_octodns if self.file.suffix in (".yaml", ".yml") else read_master_file
            return read(self.file, self.origin)
        if self.axfr:
            domain = (self.origin or "").lower().removesuffix(".")
            if not domain or validate_domain_name(domain):
                raise typer.BadParameter("--axfr requires the zone's domain name", param_hint="--origin")
            server, key = resolve_server(self.axfr, Transport.TCP), read_tsig_key(self.tsig_keys, self.tsig_key)
            text = transfer_zone(domain, server, key, TRANSFER_TIMEOUT_S)
            unparsed: list[UnparsedRecord] = []
            return SourceZone.from_zone(parse_zone_text(text, domain, self.axfr, unparsed), unparsed)
        if self.origin:
            raise typer.BadParameter("cannot be combined with a zone ID", param_hint="--origin")
        return asyncio.run(_read_route53(self.route53) if self.route53 else _read_cloudflare(str(self.cloudflare)))


async def _read_route53(zone_id: str) -> SourceZone:
    # Imported lazily because provider SDKs are optional.
    from controllers.providers.route53.ownership_backend import open_route53_backend

    async with open_route53_backend(zone_id) as backend:
        return from_route53(backend.zone, zone_id.rpartition("/")[2], await backend.list_all_records())


async def _read_cloudflare(zone_id: str) -> SourceZone:
    from controllers.providers.cloudflare.ownership_backend import open_cloudflare_backend

    if not (token := os.environ.get(CLOUDFLARE_TOKEN_ENV)):
        raise typer.BadParameter(f"${CLOUDFLARE_TOKEN_ENV} must be set", param_hint="--cloudflare")
    async with open_cloudflare_backend(zone_id, token, os.environ.get(CLOUDFLARE_URL_ENV)) as backend:
        return from_cloudflare(backend.zone, zone_id, await backend.list_all_records())


@dataclass(frozen=True, slots=True)
class ApplyFlags:
    apply: Annotated[
        bool,
        typer.Option("--apply", help="Create or update the zone, wait until it is served and compare the DNS answers."),
    ] = False
    prune: Annotated[
        bool, typer.Option("--prune", help="With --apply, delete the namespace's records that the source lacks.")
    ] = False
    dry_run: Annotated[bool, typer.Option("--dry-run", help="With --apply, only print and check the plan.")] = False
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long --apply waits.")] = "5m"
    verify_server: Annotated[
        list[str] | None, typer.Option(metavar="HOST[:PORT]", help="Name server that --apply queries. Repeatable.")
    ] = None
    system_namespace: SystemNamespaceOption = "dns-api-system"
    kubeconfig: KubeconfigOption = None
    context: ContextOption = None

    def __post_init__(self) -> None:
        for flag, is_set in (("--prune", self.prune), ("--dry-run", self.dry_run)):
            if is_set and not self.apply:
                raise typer.BadParameter("requires --apply", param_hint=flag)


@dataclass(frozen=True, slots=True)
class TargetFlags:
    zone_class: Annotated[
        str | None,
        typer.Option(
            metavar="[NAMESPACE/]NAME",
            help="ZoneClass. Default: with --apply, as for `zone create`; otherwise the provider's short name.",
        ),
    ] = None
    zone_class_namespace: Annotated[str | None, typer.Option(help="Namespace of the ZoneClass.")] = None
    with_zone_class: Annotated[
        bool,
        typer.Option(
            "--with-zone-class", help="Give the zone its own hosted ZoneClass with the source's SOA and NS records."
        ),
    ] = False
    namespace: Annotated[str | None, typer.Option("--namespace", "-n", help="Namespace of the manifests.")] = None
    name: Annotated[str | None, typer.Option(help="Name of the Zone object. Default: the domain name.")] = None
    provider: Annotated[
        str | None,
        typer.Option(
            help="Provider and version. Default: that of a cloud source or the ZoneClass, otherwise hosted.",
            metavar="NAME/VERSION",
        ),
    ] = None

    def _provider_ref(self, source: SourceZone) -> ProviderRef | None:
        if self.provider:
            return parse_provider_ref(self.provider, HOSTED_PROVIDER)
        return source.provider.binding.provider if source.provider and source.zone_id else None

    def build_target(self, source: SourceZone) -> ImportTarget:
        """Return the names for manifests, which are chosen without asking the API server."""
        provider = self._provider_ref(source) or parse_provider_ref(HOSTED_PROVIDER, HOSTED_PROVIDER)
        zone_name = parse_object_name(self.name or zone_object_name(zone_domain(source)), "--name")
        default_class = zone_name if self.with_zone_class else provider.name.partition(".")[0]
        namespace, _, class_name = (self.zone_class or default_class).rpartition("/")
        if namespace and self.zone_class_namespace:
            raise typer.BadParameter("--zone-class already has a namespace", param_hint="--zone-class-namespace")
        zone_class = NamespacedRef(
            namespace=namespace or self.zone_class_namespace, name=parse_object_name(class_name, "--zone-class")
        )
        return ImportTarget(zone_name, self.namespace, zone_class, provider, self.with_zone_class)

    def build_request(self, source: SourceZone, default_namespace: str) -> ZoneRequest:
        """Return what the user chose. The rest depends on the existing objects."""
        ref = self.build_target(source).zone_class
        return ZoneRequest(
            zone_domain(source),
            self.namespace or default_namespace,
            name=self.name,
            zone_class=f"{ref.namespace}/{ref.name}" if ref.namespace else self.zone_class,
            provider=self._provider_ref(source),
            with_class=self.with_zone_class,
        )


def import_command(
    source: SourceFlags,
    flags: ApplyFlags,
    target: TargetFlags,
    output_format: Annotated[
        ManifestFormat, typer.Option("--output", "-o", "--format", help="Output format.")
    ] = ManifestFormat.YAML,
    output: OutputFileOption = None,
    limit: Annotated[int | None, typer.Option(min=1, help="Import only the first N record sets.")] = None,
    strict: Annotated[
        bool, typer.Option("--strict", help="Write nothing if any record set would be skipped or changed.")
    ] = False,
) -> None:
    if limit and flags.prune:
        raise typer.BadParameter("cannot be combined with --limit", param_hint="--prune")
    with _exit_on_error():
        zone = source.read()

        def write_manifests(result: ZoneImport, zone_class: NamespacedRef) -> None:
            comment = format_header_comment(result, source.label, zone_class)
            _write(dump_manifests(result.manifests, output_format, comment), output)

        if flags.apply:
            connection = connect(flags.kubeconfig, flags.context)
            request = target.build_request(zone, connection.namespace)
            options = _import_options(flags, request.namespace, limit=limit, strict=strict)
            save = write_manifests if output else None
            run_with_client(connection, lambda client: apply_import(client, zone, request, options, save))
            return

        names = target.build_target(zone)
        result = import_zone(zone, names, limit)
        for line in (*format_apex(result, names.zone_class), *format_problems(result), *format_summary(result)):
            typer.echo(line, err=True)
        if strict and not result.is_exact:
            typer.echo("no manifests written because of --strict", err=True)
            raise typer.Exit(EXIT_SKIPPED)
        write_manifests(result, names.zone_class)
    raise typer.Exit(EXIT_SKIPPED if result.skipped else 0)


def _import_options(flags: ApplyFlags, namespace: str, *, limit: int | None, strict: bool) -> ImportOptions:
    servers = tuple(parse_server_option(each, "--verify-server") for each in flags.verify_server or ())
    verify = VerifyRequest("", namespace, servers, (), QUERY_TIMEOUT_S, flags.system_namespace)
    return ImportOptions(limit, strict, flags.prune, flags.dry_run, parse_duration(flags.timeout, "--timeout"), verify)


def _names_a_zone(arguments: Sequence[str]) -> bool:
    """Return whether the arguments of `export` are a zone rather than manifests."""
    first = arguments[0]
    is_path = first == "-" or first.endswith((".yaml", ".yml", ".json", "/")) or first.startswith(("/", "."))
    return len(arguments) == 1 and not is_path and not Path(first).exists()


def _read_api(
    options: ExportOptions, kubeconfig: Path | None, context: str | None, read_objects: ReadObjects
) -> Sequence[Manifest]:
    if options.zone_name is None:
        raise typer.BadParameter("give a zone, or manifest files", param_hint="ZONE|FILE")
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
    except (ZoneFileError, ZoneImportError, ManifestError, ZoneExportError, QueryError, BackendError) as error:
        typer.echo(f"error: {error}", err=True)
        raise typer.Exit(EXIT_ERROR) from error
