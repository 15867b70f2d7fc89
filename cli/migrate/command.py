"""`dns-api migrate external-dns`: print manifests that adopt the records of external-dns. Writes nothing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any, Final

import dns.flags
import dns.name
import dns.rcode
import dns.rdatatype
import dns.rrset
import typer

from cli.allow_read import AllowReadOption
from cli.flags import with_option_groups
from cli.remote import RemoteFlags
from cli.zone.arguments import parse_object_name, parse_provider_ref
from controllers.api.group import ZONE_CLASSES
from controllers.api.meta import NamespacedRef
from controllers.providers.shared.api import DeletionPolicy, ProviderBinding
from controllers.providers.shared.source_zone import SourceZone
from controllers.registry import REGISTRATIONS
from kube import system
from operations.change.builder import ImportTarget, ZoneImportError, zone_object_name
from operations.imports.external_dns import (
    DEFAULT_OWNER_ID,
    REGISTRY_TYPES,
    Affix,
    MigrationOptions,
    MigrationPlan,
    plan_migration,
    txt_names,
)
from operations.imports.zone_access import REMOTE_FLAGS, ZONE_ACCESS
from operations.read.dns_client import (
    QueryError,
    QueryOptions,
    Question,
    Server,
    Transport,
    read_tsig_key,
    resolve_server,
    send_query,
    transfer_zone,
)
from operations.read.manifests import ManifestFormat, dump_manifests
from operations.read.providers import find_registration
from operations.read.tracking import derive_owner_id, track_ownership
from ownership.errors import BackendError
from zonemodel.name import Fqdn, to_wire, validate_domain_name
from zonemodel.rrset import RRset, ZoneData
from zonemodel.zonefile.codec import ZoneFileError, parse_zone_text, read_zone_file
from zonemodel.zonefile.scope import ReadScope

QUERIED_TYPES: Final = tuple(dns.rdatatype.RdataType(each.code) for each in REGISTRY_TYPES)


class Policy(StrEnum):
    """The values of external-dns's `--policy` that have an equivalent."""

    SYNC = "sync"
    UPSERT_ONLY = "upsert-only"


def query_names(zone: str, names: Iterable[str], affix: Affix, server: Server, timeout_s: float) -> ZoneData:
    """Query the given names and their possible TXT registry names. Raises QueryError."""
    sets: dict[tuple[bytes, int], RRset] = {}
    for name in names:
        questions = [(name, rdtype) for rdtype in QUERIED_TYPES]
        questions += [
            (each, dns.rdatatype.TXT) for each in txt_names(name, affix) if each == zone or each.endswith(f".{zone}")
        ]
        for each, rdtype in questions:
            for found in _query(each, rdtype, server, timeout_s):
                sets[found.owner, found.rdtype] = found
    return ZoneData(to_wire(zone), tuple(sets.values()))


def _query(name: str, rdtype: dns.rdatatype.RdataType, server: Server, timeout_s: float) -> Iterator[RRset]:
    qname = dns.name.from_text(name)
    reply = send_query(server, Question(qname, rdtype), QueryOptions(timeout_s=timeout_s)).reply
    if reply.rcode() not in {dns.rcode.NOERROR, dns.rcode.NXDOMAIN} or not reply.flags & dns.flags.AA:
        code = dns.rcode.to_text(reply.rcode())
        raise QueryError(f"{server} is not authoritative for {name} (rcode {code})")
    yield from (_to_rrset(each) for each in reply.answer if each.name == qname and each.rdtype == rdtype)


def _to_rrset(found: dns.rrset.RRset) -> RRset:
    rdatas: Sequence[bytes] = [each.to_digestable() for each in found]
    owner = to_wire(found.name.canonicalize().to_text())
    return RRset(owner, int(found.rdtype), found.ttl, tuple(dict.fromkeys(rdatas)))


EXIT_ERROR: Final = 1
EXIT_SKIPPED: Final = 3
_REMOTE_PROVIDERS: Final = {each.name: each for each in REGISTRATIONS if each.name in ZONE_ACCESS}
DEFAULT_PROVIDER: Final = next(iter(_REMOTE_PROVIDERS.values()))
_SOURCE_FLAGS: Final = ", ".join(REMOTE_FLAGS)
_HELP: Final = (
    "Generate manifests that adopt the records listed in the external-dns TXT registry.\n\n"
    f"Reads the zone from {_SOURCE_FLAGS} or --zone-file, by zone transfer from --server, "
    "or by querying --server for each --name. The command "
    "changes nothing: review the manifests, then apply them. Unmanaged records and the registry records are not adopted.\n\n"
    "Exit codes: 0 success; 1 the zone cannot be read; 2 usage error; 3 some records were skipped (see standard error)."
)


def register(app: typer.Typer) -> None:
    commands = typer.Typer(name="migrate", help="Migrate records from another DNS controller.", no_args_is_help=True)
    commands.command("external-dns", help=_HELP)(with_option_groups(external_dns_command))
    app.add_typer(commands)


def external_dns_command(
    zone: Annotated[str, typer.Option(help="Domain name of the zone.", metavar="DOMAIN")],
    remote: RemoteFlags,
    plan: Annotated[bool, typer.Option("--plan", help="Print the migration plan. Required.")] = False,
    zone_file: Annotated[Path | None, typer.Option(help="Read the zone from this zone file.", metavar="FILE")] = None,
    allow_read: AllowReadOption = None,
    server: Annotated[
        str | None,
        typer.Option("--server", "-s", help="Read the zone from this authoritative server.", metavar="HOST[:PORT]"),
    ] = None,
    names: Annotated[
        list[str] | None,
        typer.Option("--name", help="Query this name instead of transferring the zone. Repeatable.", metavar="NAME"),
    ] = None,
    tsig_keys: Annotated[Path | None, typer.Option(help="File with the TSIG key for the transfer.")] = None,
    tsig_key: Annotated[str | None, typer.Option(help="TSIG key name, if the file contains several keys.")] = None,
    timeout: Annotated[float, typer.Option(min=0.01, help="Timeout for each query, in seconds.")] = 5.0,
    owner_id: Annotated[
        str | None, typer.Option("--txt-owner-id", help="Migrate only records with this external-dns owner ID.")
    ] = None,
    txt_prefix: Annotated[str, typer.Option(help="The --txt-prefix value used by external-dns.")] = "",
    txt_suffix: Annotated[str, typer.Option(help="The --txt-suffix value used by external-dns.")] = "",
    txt_wildcard: Annotated[
        str,
        typer.Option(
            "--txt-wildcard-replacement", help="The label that external-dns substitutes for * in registry names."
        ),
    ] = "",
    policy: Annotated[
        Policy,
        typer.Option(
            help="The --policy value used by external-dns. upsert-only adds a ZoneClass that retains records."
        ),
    ] = Policy.SYNC,
    identity: Annotated[
        str | None,
        typer.Option(help="Identity or webhook endpoint for the ZoneClass of --policy upsert-only.", metavar="NAME"),
    ] = None,
    leave_to_sources: Annotated[
        bool,
        typer.Option(
            "--leave-to-sources", help="Grant names to their workloads' namespaces instead of copying records."
        ),
    ] = False,
    gateway_namespace: Annotated[
        list[str] | None, typer.Option(help="Also grant the names of routes to this namespace. Repeatable.")
    ] = None,
    apex_namespace: Annotated[str | None, typer.Option(help="Grant the zone apex to this namespace.")] = None,
    provider: Annotated[
        str | None,
        typer.Option(
            help=f"Provider and version. Default: the one that the zone is read from, or {DEFAULT_PROVIDER.title}.",
            metavar="NAME/VERSION",
        ),
    ] = None,
    zone_class: Annotated[
        str | None, typer.Option(help="Name of the ZoneClass. Default: the provider's short name.")
    ] = None,
    adopt_zone: Annotated[
        str | None, typer.Option(help="Provider ID of the existing zone to adopt.", metavar="ID")
    ] = None,
    namespace: Annotated[str | None, typer.Option("--namespace", "-n", help="Namespace of the manifests.")] = None,
    zone_name: Annotated[str | None, typer.Option(help="Name of the Zone object. Default: the domain name.")] = None,
    output_format: Annotated[
        ManifestFormat, typer.Option("--output", "-o", "--format", help="Output format.")
    ] = ManifestFormat.YAML,
) -> None:
    if not plan:
        raise typer.BadParameter("this flag is required; the command only prints a plan", param_hint="--plan")
    if len(remote.zones) + sum(map(bool, (server, zone_file))) != 1:
        raise typer.BadParameter(f"specify exactly one of {_SOURCE_FLAGS}, --server and --zone-file")
    _require_companion("--gateway-namespace", gateway_namespace, "--leave-to-sources", leave_to_sources)
    _require_companion("--name", names, "--server", server)
    domain = _parse_domain(zone)
    if (policy is Policy.UPSERT_ONLY) != (identity is not None):
        raise typer.BadParameter("--policy upsert-only and --identity must be used together")

    remote_zone = next(iter(remote.zones), None)
    default = (_REMOTE_PROVIDERS[remote_zone.provider] if remote_zone else DEFAULT_PROVIDER).binding.provider
    provider_ref = parse_provider_ref(provider, f"{default.name}/{default.version}") if provider else default
    zone_class = _choose_class_name(zone_class, provider_ref.name, policy)
    affix = Affix(txt_prefix.lower(), txt_suffix.lower(), txt_wildcard.lower())
    target = ImportTarget(
        parse_object_name(zone_name or zone_object_name(domain), "--zone-name"),
        namespace,
        NamespacedRef(name=parse_object_name(zone_class, "--zone-class")),
        provider_ref,
    )
    options = MigrationOptions(
        target, affix, owner_id, leave_to_sources, adopt_zone, gateway_namespace or (), apex_namespace
    )

    try:
        if remote_zone:
            source = system.run(remote_zone.read())
        elif zone_file is not None:
            scope = ReadScope.around(zone_file, allow_read or ())
            source = SourceZone.from_zone(read_zone_file(zone_file, domain, scope=scope))
        else:
            source = SourceZone.from_zone(_query_zone(domain, server, names or [], affix, timeout, tsig_keys, tsig_key))
        if source.origin != to_wire(domain):
            raise typer.BadParameter(f"the source is the zone {source.label}", param_hint="--zone")
        found = plan_migration(source, options)
    except (ZoneFileError, ZoneImportError, QueryError, BackendError, OSError) as error:
        typer.echo(f"error: {error}", err=True)
        raise typer.Exit(EXIT_ERROR) from error
    _print_summary(found)
    _print_manifests(found, target, identity, output_format)
    raise typer.Exit(EXIT_SKIPPED if found.warnings else 0)


def _choose_class_name(requested: str | None, provider_name: str, policy: Policy) -> str:
    name = requested or provider_name.partition(".")[0]
    if policy is Policy.UPSERT_ONLY:
        # A class of its own, so that applying the plan does not change the policy of other zones.
        return f"{name}-upsert-only"
    return name


def _require_companion(flag: str, value: object, companion: str, companion_value: object) -> None:
    """Reject a flag that is set without the flag that gives it a meaning."""
    if value and not companion_value:
        raise typer.BadParameter(f"requires {companion}", param_hint=flag)


def _print_manifests(
    plan: MigrationPlan, target: ImportTarget, identity: str | None, output_format: ManifestFormat
) -> None:
    manifests = list(plan.manifests)
    if identity is not None:
        manifests.insert(0, _retaining_class(target, parse_object_name(identity, "--identity"), plan.owner_id))
        if plan.owner_id == DEFAULT_OWNER_ID:
            typer.echo(
                f"the ZoneClass has the owner ID {DEFAULT_OWNER_ID}; if another cluster writes to {plan.domain}, give each "
                "its own ownerID, or they overwrite each other's records",
                err=True,
            )
    typer.echo(dump_manifests(manifests, output_format), nl=False)


def _retaining_class(target: ImportTarget, identity: str, owner_id: str) -> dict[str, Any]:
    """Return a ZoneClass that, like `--policy=upsert-only`, leaves the records of deleted RecordSets in place."""
    namespace = {"namespace": target.namespace} if target.namespace else {}
    parameters: dict[str, Any] = {
        "recordDeletionPolicy": DeletionPolicy.RETAIN.value,
        "ownership": track_ownership(derive_owner_id(owner_id)),
    }
    account: dict[str, Any] = {"identityRef": {"name": identity}}
    provider = find_registration(target.provider.name)
    if provider is not None and provider.class_parameter is not None:
        parameters[provider.class_parameter] = identity
        account = {}
    return {
        "apiVersion": ZONE_CLASSES.api_version,
        "kind": ZONE_CLASSES.kind,
        "metadata": {"name": target.zone_class.name, **namespace},
        "spec": {
            "provider": target.provider.dump(),
            "controllerName": ProviderBinding.for_provider(target.provider.name).controller_name,
            **account,
            "parameters": parameters,
        },
    }


def _query_zone(
    domain: Fqdn,
    server: str | None,
    names: list[str],
    affix: Affix,
    timeout_s: float,
    tsig_keys: Path | None,
    tsig_key: str | None,
) -> ZoneData:
    found = resolve_server(str(server), Transport.TCP)
    if not names:
        text = transfer_zone(domain, found, read_tsig_key(tsig_keys, tsig_key), timeout_s)
        return parse_zone_text(text, domain, f"the transfer from {found}")
    normalized = [each.lower().rstrip(".") for each in names]
    for each in normalized:
        if each != domain and not each.endswith(f".{domain}"):
            raise typer.BadParameter(f"must be a name within {domain}, got {each!r}", param_hint="--name")
    return query_names(domain, normalized, affix, found, timeout_s)


def _print_summary(plan: MigrationPlan) -> None:
    for warning in (*plan.notes, *plan.warnings):
        typer.echo(warning, err=True)
    typer.echo(
        f"{plan.domain}: external-dns manages {plan.owned} record sets, {len(plan.manifests) - 1} included in the plan; "
        f"{plan.untouched} others are not affected",
        err=True,
    )


def _parse_domain(text: str) -> Fqdn:
    domain = text.lower().rstrip(".")
    if error := validate_domain_name(domain):
        raise typer.BadParameter(f"{text!r} {error}", param_hint="--zone")
    return Fqdn(domain)
