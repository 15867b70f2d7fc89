"""`dns-api zone import`: its flags, and the loop over the zones of a source."""

import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Final

import typer

from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.providers.hosted.config import BINDING
from controllers.providers.shared.source_zone import SourceZone
from dns_api.cli.allow_read import AllowReadOption
from dns_api.cli.connection import (
    CommandFailure,
    Connection,
    ContextOption,
    KubeconfigOption,
    SystemNamespaceOption,
    connect,
    exit_on_error,
    explain_error,
    print_notice,
    run_for_result,
    run_with_client,
)
from dns_api.cli.flags import as_usage_error, parse_duration, parse_percent
from dns_api.cli.remote import RemoteFlags
from dns_api.cli.result import MessageOption, finish, reporting_failure, reserve_stdout
from dns_api.cli.server_options import parse_server_option
from dns_api.cli.zone.apply import ApplyOptions, ImportReport, apply_import, propose_exactly
from dns_api.cli.zone.arguments import parse_object_name, parse_provider_ref
from dns_api.cli.zone.own_id import find_own_id
from dns_api.operations.change.action import as_one_action
from dns_api.operations.change.builder import ImportTarget, ZoneImportError, zone_object_name
from dns_api.operations.change.result import (
    EXIT_ERROR,
    EXIT_INCOMPLETE,
    Result,
    Status,
    failure,
    interrupted,
    join_results,
)
from dns_api.operations.diagnose.verify import VerifyRequest
from dns_api.operations.imports.formats.input_files import STANDARD_INPUT
from dns_api.operations.imports.formats.master_file import read_master_text
from dns_api.operations.imports.formats.sources import FoundZones, read_piped_zones, read_zones
from dns_api.operations.imports.fragment import format_merge_warning
from dns_api.operations.imports.importer import (
    ZoneImport,
    format_apex,
    format_derived_warning,
    format_header_comment,
    format_problems,
    format_summary,
    import_zone,
    zone_domain,
)
from dns_api.operations.imports.zone_transfer import TransferError, read_tsig_key, resolve_server, transfer_zone
from dns_api.operations.input.values import parse_domain
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.files import require_other_file
from dns_api.operations.output.manifests import ManifestFormat, dump_manifests
from dns_api.operations.output.notices import listen
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.providers import find_registration
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import get_zone, record_namespace
from dns_api.operations.read.zone_access import REMOTE_FLAGS
from dns_api.operations.zones.cloud import resolve_adopted_zone
from dns_api.operations.zones.connection import ServerConnection, parse_connection
from dns_api.operations.zones.lifecycle import ZoneRequest, parse_name_server, parse_provider
from dns_api.operations.zones.tsig import parse_primary_key
from lib.base import system
from lib.base.files import read_key_text, replace_file
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.errors import KubeError
from lib.kube.journal import keep_journal
from lib.zonemodel.hosted_zone import validate_server_group
from lib.zonemodel.records.model import name_text
from lib.zonemodel.zonefile.reader import ZoneFileError
from ownership.errors import BackendError

DEFAULT_PROVIDER: Final = BINDING.provider
QUERY_TIMEOUT_S: Final = 5
TRANSFER_TIMEOUT_S: Final = 30
STDIN: Final = tuple(map(Path, ("-", "/dev/stdin", "/dev/fd/0", "/proc/self/fd/0")))

IMPORT_HELP: Final = (
    "Convert zones from files or a live server to Zone and RecordSet manifests.\n\n"
    "Reads zone files, Cloudflare exports, octoDNS zones and configurations, the output of "
    "`aws route53 list-resource-record-sets`, `gcloud dns record-sets export` and `dnscontrol print-ir`, "
    "and directories of such files.\n\n"
    "Without --apply, only print the manifests. With --apply, show a plan and write the source's records. "
    "Other record sets are kept, unless you add --prune, which needs a whole zone without unreadable lines. "
    "You can repeat this whenever the source changes. "
    "A few lines without an SOA record go into the existing zone --origin.\n\n"
    "With --route53 or --cloudflare, the zone stays at its provider. If no ZoneClass fits, --apply creates one for "
    "your account. A Cloudflare token is then stored in a Secret, but AWS keys are never stored.\n\n"
    "Unsupported records, and those outside the zone, are skipped and listed on standard error. "
    "If the zone stays at its provider, the records of external-dns, other owners and ACME clients are left alone. "
    "The SOA and apex NS records are configured in the ZoneClass.\n\n"
    "Exit codes: 0 success; 1 invalid source, or --apply failed; 2 usage error; 3 record sets were skipped (or changed, with --strict)."
)


@dataclass(frozen=True, slots=True)
class SourceFlags:
    remote: RemoteFlags
    file: Annotated[
        Path | None,
        typer.Argument(
            help="File or directory, or - for standard input. The format is recognized from the content.",
            metavar="FILE",
        ),
    ] = None
    origin: Annotated[
        str | None,
        typer.Option(
            help="Domain or network of the zone, if the file names none. Of several zones, import only this one."
        ),
    ] = None
    default_ttl: Annotated[
        int | None,
        typer.Option(
            min=1, metavar="SECONDS", help="TTL of records without one: new ones in a few lines, or all in octoDNS."
        ),
    ] = None
    allow_read: AllowReadOption = None
    axfr: Annotated[
        str | None, typer.Option(metavar="HOST[:PORT]", help="Transfer the zone --origin from this server.")
    ] = None
    tsig_keys: Annotated[Path | None, typer.Option(help="File with the TSIG key for the transfer.")] = None
    tsig_key: Annotated[str | None, typer.Option(help="TSIG key name, if the file contains several keys.")] = None

    @property
    def label(self) -> str:
        if self.file in STDIN:
            return STANDARD_INPUT
        return self.file.name if self.file else self.axfr or self.remote.zones[0].zone_id

    def read(self) -> FoundZones:
        if len(self.remote.zones) + sum(map(bool, (self.file, self.axfr))) != 1:
            raise typer.BadParameter(f"specify exactly one of {', '.join(('FILE', '--axfr', *REMOTE_FLAGS))}")
        if (self.tsig_keys and not self.axfr) or (self.tsig_key and not self.tsig_keys):
            raise typer.BadParameter("a signed transfer requires --axfr and --tsig-keys")
        if self.file in STDIN:
            return read_piped_zones(sys.stdin.buffer, self.origin, self.default_ttl, self.allow_read or ())
        if self.file:
            return read_zones(self.file, self.origin, self.default_ttl, self.allow_read or ())
        try:
            return FoundZones([self._transfer(self.axfr) if self.axfr else self._read_remote()])
        except (ZoneFileError, TransferError, BackendError, UnicodeDecodeError) as error:
            return FoundZones(errors=[str(error)])

    def read_server(self) -> ServerConnection | None:
        """Return the server and the key of a signed transfer. Raises CommandError."""
        if not self.axfr or not self.tsig_keys:
            return None
        key = parse_primary_key(read_key_text(self.tsig_keys), self.tsig_key)
        return parse_connection(self.axfr, key)

    def _transfer(self, address: str) -> SourceZone:
        if not self.origin:
            raise typer.BadParameter("--axfr requires the zone's domain name", param_hint="--origin")
        with as_usage_error("--origin", CommandError):
            domain = parse_domain(self.origin)
        server, key = resolve_server(address), read_tsig_key(self.tsig_keys, self.tsig_key)
        return read_master_text(transfer_zone(domain, server, key, TRANSFER_TIMEOUT_S), domain, address)

    def _read_remote(self) -> SourceZone:
        if self.origin:
            raise typer.BadParameter("cannot be combined with a zone at a DNS service", param_hint="--origin")
        return replace(system.run(self.remote.zones[0].read()), gap="")  # A listing that breaks off raises an error.


@dataclass(frozen=True, slots=True)
class ApplyFlags:
    apply: Annotated[
        bool,
        typer.Option("--apply", help="Create or update the zone, wait until it is served and compare the DNS answers."),
    ] = False
    prune: Annotated[
        bool, typer.Option("--prune", help="With --apply, delete the namespace's records that the source lacks.")
    ] = False
    max_prune: Annotated[
        str | None,
        typer.Option(
            metavar="PERCENT",
            help="Share of the record sets that --prune may delete without asking. "
            "Default: 30 if there are at least ten, and never all. --yes does not raise it.",
        ),
    ] = None
    dry_run: Annotated[bool, typer.Option("--dry-run", help="With --apply, only print and check the plan.")] = False
    yes: Annotated[
        bool,
        typer.Option(
            "--yes", "-y", help="With --apply, do not ask before a change that is harmful or cannot be undone."
        ),
    ] = False
    message: MessageOption = None
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long --apply waits.")] = "5m"
    verify_server: Annotated[
        list[str] | None, typer.Option(metavar="HOST[:PORT]", help="Name server that --apply queries. Repeatable.")
    ] = None
    system_namespace: SystemNamespaceOption = "dns-api-system"
    kubeconfig: KubeconfigOption = None
    context: ContextOption = None

    def __post_init__(self) -> None:
        for flag, is_set in (("--prune", self.prune), ("--dry-run", self.dry_run), ("--yes", self.yes)):
            if is_set and not self.apply:
                raise typer.BadParameter("requires --apply", param_hint=flag)
        if self.max_prune is not None and not self.prune:
            raise typer.BadParameter("requires --prune", param_hint="--max-prune")


@dataclass(frozen=True, slots=True)
class TargetFlags:
    zone_class: Annotated[
        str | None,
        typer.Option(
            metavar="[NAMESPACE/]NAME",
            help="ZoneClass. Default: with --apply, as for `zone create`; otherwise a new one for a hosted zone.",
        ),
    ] = None
    zone_class_namespace: Annotated[str | None, typer.Option(help="Namespace of the ZoneClass.")] = None
    with_zone_class: Annotated[
        bool,
        typer.Option(
            "--with-zone-class", help="Give the zone its own hosted ZoneClass with the source's SOA and NS records."
        ),
    ] = False
    name_server: Annotated[
        list[str] | None,
        typer.Option(
            metavar="NAME[=ADDRESS,...]",
            help="Use this name server instead of the source's. Implies --with-zone-class. Repeatable.",
        ),
    ] = None
    namespace: Annotated[str | None, typer.Option("--namespace", "-n", help="Namespace of the manifests.")] = None
    name: Annotated[str | None, typer.Option(help="Name of the Zone object. Default: the domain name.")] = None
    zone: Annotated[
        str | None,
        typer.Option(metavar="[NAMESPACE/]NAME", help="With --apply, an existing Zone, which may be another team's."),
    ] = None
    server_group: Annotated[
        str | None, typer.Option(metavar="NAME", help="With --apply, the group of name servers that serves the zone.")
    ] = None
    provider: Annotated[
        str | None,
        typer.Option(
            help="Provider and version. Default: that of a live cloud zone or the ZoneClass, otherwise hosted.",
            metavar="NAME/VERSION",
        ),
    ] = None
    adopt_zone: Annotated[
        str | None, typer.Option(metavar="DOMAIN|ID", help="Adopt this existing zone of the provider, and its records.")
    ] = None

    @property
    def creates_class(self) -> bool:
        return self.with_zone_class or bool(self.name_server)

    def check_server_group(self, *, applies: bool) -> None:
        if self.server_group is None:
            return
        error = validate_server_group(self.server_group)
        if not applies:
            error = "requires --apply; in manifests, set serverGroup in the ZoneClass's parameters"
        elif self.zone_class and not self.creates_class:
            error = "cannot be combined with an existing --zone-class, which decides the group"
        if error:
            raise typer.BadParameter(error, param_hint="--server-group")

    def with_adopted_id(self) -> TargetFlags:
        """Replace a domain in --adopt-zone with the ID of the provider's zone."""
        if self.adopt_zone is None:
            return self
        with as_usage_error("--adopt-zone", CommandError):
            zone_id = system.run(resolve_adopted_zone(parse_provider(self.provider or ""), self.adopt_zone))
        return replace(self, adopt_zone=zone_id)

    def require_one_zone(self, count: int) -> None:
        """Reject the flags that would give several zones the same object."""
        new_class = self.zone_class if self.creates_class else None
        for flag, value in (("--name", self.name), ("--adopt-zone", self.adopt_zone), ("--zone-class", new_class)):
            if value and count > 1:
                raise typer.BadParameter(f"the source has {count} zones; select one with --origin", param_hint=flag)

    def _provider_ref(self, source: SourceZone) -> ProviderRef | None:
        if self.provider:
            return parse_provider_ref(self.provider, f"{DEFAULT_PROVIDER.name}/{DEFAULT_PROVIDER.version}")
        registration = find_registration(source.provider or "")
        return registration.binding.provider if registration and source.zone_id else None

    def build_target(self, source: SourceZone) -> ImportTarget:
        """Return the names for manifests, which are chosen without asking the API server."""
        provider, domain = self._provider_ref(source) or DEFAULT_PROVIDER, zone_domain(source)
        zone_name = parse_object_name(self.name or zone_object_name(domain), "--name")
        default_class = zone_name if self.creates_class else provider.name.partition(".")[0]
        namespace, _, class_name = (self.zone_class or default_class).rpartition("/")
        if namespace and self.zone_class_namespace:
            raise typer.BadParameter("--zone-class already has a namespace", param_hint="--zone-class-namespace")
        zone_class = NamespacedRef(
            namespace=namespace or self.zone_class_namespace, name=parse_object_name(class_name, "--zone-class")
        )
        servers = [parse_name_server(each, domain) for each in self.name_server or ()]
        return ImportTarget(
            zone_name, self.namespace, zone_class, provider, self.creates_class, servers, self.adopt_zone
        )

    def build_manifest_target(self, source: SourceZone) -> ImportTarget:
        """Like `build_target`, but give a hosted zone its own class unless the user has named one.

        The manifests then work in a new installation, which has no ZoneClass.
        """
        target = self.build_target(source)
        names_class = self.zone_class or self.zone_class_namespace
        if names_class or source.is_fragment or target.provider != DEFAULT_PROVIDER:
            return target
        return replace(self, with_zone_class=True).build_target(source)

    def build_request(self, source: SourceZone, default_namespace: str) -> ZoneRequest:
        """Return what the user chose. The rest depends on the existing objects."""
        ref = self.build_target(source).zone_class
        return ZoneRequest(
            zone_domain(source),
            self.namespace or default_namespace,
            name=self.name,
            zone_class=f"{ref.namespace}/{ref.name}" if ref.namespace else self.zone_class,
            provider=self._provider_ref(source),
            name_servers=self.name_server or (),
            with_class=self.creates_class,
            server_group=self.server_group or "",
        )


@dataclass(frozen=True, slots=True)
class OutputFlags:
    output_format: Annotated[
        ManifestFormat | None,
        typer.Option(
            "--output",
            "-o",
            "--format",
            help="Output format of the manifests (default: yaml) or, with --apply, of the result.",
        ),
    ] = None
    output_file: Annotated[Path | None, typer.Option(help="File to write instead of standard output.")] = None
    limit: Annotated[int | None, typer.Option(min=1, help="Import only the first N record sets of a zone.")] = None
    strict: Annotated[
        bool, typer.Option("--strict", help="Write nothing if any record set would be skipped or changed.")
    ] = False


class _ManifestWriter:
    """A collector of the manifests of several zones."""

    def __init__(self, flags: OutputFlags, source_label: str) -> None:
        self._flags, self._source_label = flags, source_label
        self._zones: list[tuple[ZoneImport, str]] = []

    def add(self, result: ZoneImport, zone_class: NamespacedRef) -> None:
        self._zones.append((result, format_header_comment(result, self._source_label, zone_class)))

    def save(self, result: ZoneImport, zone_class: NamespacedRef) -> None:
        self.add(result, zone_class)
        self.write()

    def write(self) -> None:
        manifests = [each for result, _ in self._zones for each in result.manifests]
        text = dump_manifests(
            manifests, self._flags.output_format or ManifestFormat.YAML, "#\n".join(each for _, each in self._zones)
        )
        if self._flags.output_file is None:
            typer.echo(text, nl=False)
        else:
            replace_file(self._flags.output_file, text.encode())


def import_command(source: SourceFlags, flags: ApplyFlags, target: TargetFlags, output: OutputFlags) -> None:
    result_format = output.output_format if flags.apply else None
    with reporting_failure(result_format), reserve_stdout(result_format):
        result = _import(source, flags, target, output)
    finish(result, result_format, has_text=True)


def _import(source: SourceFlags, flags: ApplyFlags, target: TargetFlags, output: OutputFlags) -> Result:
    if output.limit and flags.prune:
        raise typer.BadParameter("cannot be combined with --limit", param_hint="--prune")
    with exit_on_error(CommandError):
        require_other_file(output.output_file, filter(None, [source.file]))
    max_prune_percent = parse_percent(flags.max_prune, "--max-prune")
    target.check_server_group(applies=flags.apply)
    target = target.with_adopted_id()
    zone = None
    if target.zone is not None:
        zone, target = _find_named_zone(flags, target)
        source = source if source.remote.zones else replace(source, origin=source.origin or zone.domain)
    with listen(print_notice):
        found = source.read()
    if zone and (others := [each.label for each in found.zones if zone_domain(each) != zone.domain]):
        raise typer.BadParameter(f"Zone {zone.key} is for {zone.domain}, and not for {others[0]}", param_hint="--zone")
    target.require_one_zone(len(found.zones))
    report = ImportReport([*(f"warning: {each}" for each in found.notes), *(f"error: {each}" for each in found.errors)])
    if found.errors and (output.strict or not found.zones):
        _report(*report.problems)
        raise CommandFailure("\n".join(map(str, found.errors)))
    writer = _ManifestWriter(output, source.label)
    if not flags.apply:
        codes = _convert_zones(found.zones, flags, target, output, writer, report)
        _report(*report.problems)
        raise typer.Exit(_combine(found, codes))

    connection = connect(flags.kubeconfig, flags.context)
    namespace = target.namespace or connection.namespace
    servers = tuple(parse_server_option(each, "--verify-server") for each in flags.verify_server or ())
    verify = VerifyRequest("", namespace, servers, (), QUERY_TIMEOUT_S, flags.system_namespace)
    timeout_s = parse_duration(flags.timeout, "--timeout")

    async def work(client: Client) -> Result:
        server = source.read_server() if parse_provider(target.provider or "") == RFC2136 else None
        options = ApplyOptions(
            limit=output.limit,
            prune=flags.prune,
            adopted_id=target.adopt_zone,
            source_server=server,
            zone=zone,
            domains=frozenset(name_text(each.origin) for each in found.zones),
            strict=output.strict,
            dry_run=flags.dry_run,
            yes=flags.yes,
            max_prune_percent=max_prune_percent,
            timeout_s=timeout_s,
            verify=verify,
        )
        save = writer if output.output_file else None
        checks_all_first = output.strict and len(found.zones) > 1
        try:
            if checks_all_first and not await _are_exact(client, found.zones, target, options, report):
                _report(*report.refusal.notes)
                return report.refusal
            with as_one_action(message=flags.message):
                results = await _apply_zones(connection, found.zones, target, options, report, save)
        finally:
            _report(*report.problems)
        _combine(found, [each.exit_code for each in results])
        return join_results([*results, *(failure(CommandError(str(each))) for each in found.errors)])

    try:
        return run_for_result(connection, work)
    except KeyboardInterrupt:
        _report(f"interrupted {report.position}; repeat the command to finish the import")
        raise


def _find_named_zone(flags: ApplyFlags, target: TargetFlags) -> tuple[StoredZone, TargetFlags]:
    """Return the Zone of --zone, and the flags with the namespace that gets the RecordSets."""
    if not flags.apply:
        raise typer.BadParameter("requires --apply", param_hint="--zone")
    if target.name:
        raise typer.BadParameter("cannot be combined with --name", param_hint="--zone")
    connection, found = connect(flags.kubeconfig, flags.context), list[StoredZone]()

    async def find(client: Client) -> None:
        namespace = target.namespace or connection.namespace
        found.append(await get_zone(client, target.zone or "", namespace, partial=True, destructive=flags.prune))

    run_with_client(connection, find)
    return found[0], replace(target, namespace=record_namespace(target.namespace, connection.namespace, found[0]))


def _convert_zones(
    zones: Sequence[SourceZone],
    flags: ApplyFlags,
    target: TargetFlags,
    output: OutputFlags,
    writer: _ManifestWriter,
    report: ImportReport,
) -> list[int]:
    """Write the manifests and then their summaries, and return an exit code for each zone."""
    codes = []
    summaries: list[str] = []
    for zone in zones:
        with report.for_zone(zone.label, is_one_of_several=len(zones) > 1):
            try:
                names = target.build_manifest_target(zone)
                if names.provider != DEFAULT_PROVIDER:  # A hosted zone is a copy, which needs every writer's records.
                    names = replace(
                        names, owner_id=find_own_id(zone, flags.kubeconfig, flags.context, target.namespace)
                    )
                result = import_zone(zone, names, output.limit)
            except (ZoneImportError, CommandError) as error:
                report.problems.append(f"error: {error}")
                codes.append(EXIT_ERROR)
                continue
            report.problems += (*format_derived_warning(result), *format_merge_warning(result))
            report.problems += format_problems(result)
        if len(zones) > 1:
            summaries.append(f"Zone {zone.label}:")
        summaries += (*format_apex(result, names.zone_class), *format_summary(result, "converted"))
        if not (names.with_class or target.zone_class or zone.is_fragment):
            summaries.append(f"the manifests need ZoneClass {names.zone_class.name}; to use another, set --zone-class")
        writer.add(result, names.zone_class)
        is_incomplete = not result.is_exact if output.strict else result.skipped
        codes.append(EXIT_INCOMPLETE if is_incomplete else 0)
    if output.strict and any(codes):
        _report(*summaries, "no manifests written because of --strict")
    elif set(codes) != {EXIT_ERROR}:
        writer.write()
        _report(*summaries, "nothing was changed; to import the records, add --apply")
    return codes


async def _are_exact(
    client: Client, zones: Sequence[SourceZone], target: TargetFlags, options: ApplyOptions, report: ImportReport
) -> bool:
    """Plan every zone, so that --strict can stop before the first one is written."""
    are_exact = True
    for zone in zones:
        with report.for_zone(zone.label, is_one_of_several=True):
            try:
                request = target.build_request(zone, options.verify.namespace)
                with listen(lambda _: None):  # The import itself repeats the notices.
                    imported = await propose_exactly(Reader(client, request.namespace), zone, request, options, report)
            except ZoneImportError as error:
                raise CommandError(str(error)) from error
        are_exact &= imported is not None
    return are_exact


async def _apply_zones(
    connection: Connection,
    zones: Sequence[SourceZone],
    target: TargetFlags,
    options: ApplyOptions,
    report: ImportReport,
    writer: _ManifestWriter | None,
) -> list[Result]:
    """Import each zone, even if another one is rejected, and print and return their results."""
    client, results = connection.client, list[Result]()
    save = writer.save if writer else None
    for zone in zones:
        if len(zones) > 1:
            _report(f"Zone {zone.label}:")
        with report.for_zone(zone.label, is_one_of_several=len(zones) > 1):
            with keep_journal() as journal:
                try:
                    request = target.build_request(zone, options.verify.namespace)
                    result = await apply_import(client, zone, request, options, report, save)
                except ZoneImportError as error:
                    result = interrupted(CommandError(str(error)), journal)
                except (CommandError, KubeError) as error:
                    result = interrupted(error, journal)
            is_outage = isinstance(result.error, KubeError) and Status.after(result.error) is Status.FAILED
            result = explain_error(result, connection)
            if result.is_changed or result.status is Status.UNCHANGED:
                _report(escape_line(result.message))
            _report(*result.notes)
            if result.error:
                report.problems.append(f"error: {result.error}")
        results.append(result)
        if is_outage:  # The other zones would fail too.
            untried = [CommandError(f"zone {each.label} is not imported") for each in zones[len(results) :]]
            report.problems += (f"error: {each}" for each in untried)
            return [*results, *map(failure, untried)]
    return results


def _combine(found: FoundZones, codes: Sequence[int]) -> int:
    """Summarize the import of several zones, and return the exit code."""
    failed = len(found.errors) + codes.count(EXIT_ERROR)
    if (total := len(found.errors) + len(codes)) > 1:
        counts = f"{codes.count(0):,} complete, {codes.count(EXIT_INCOMPLETE):,} incomplete, {failed:,} failed"
        _report(f"{pluralize(total, 'zone')}: {counts}")
    return EXIT_ERROR if failed else max(codes)


def _report(*lines: str) -> None:
    for line in lines:
        typer.echo(line, err=True)
