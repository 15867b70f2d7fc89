"""`dns-api migrate external-dns`: print manifests that adopt the records of external-dns. Writes nothing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Annotated, Final

import dns.flags
import dns.name
import dns.rcode
import dns.rdatatype
import dns.rrset
import typer

from cli.dns_client import (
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
from cli.migrate.plan import Affix, MigrationOptions, MigrationPlan, plan_migration, txt_names
from cli.zone.builder import ImportTarget, parse_object_name, parse_provider_ref, zone_object_name
from cli.zone.manifests import ManifestFormat, dump_manifests
from controllers.api.meta import NamespacedRef
from zonemodel.name import Fqdn, to_wire, validate_domain_name
from zonemodel.rrset import RRset, ZoneData
from zonemodel.zonefile.codec import ZoneFileError, parse_zone_text, read_zone_file

QUERIED_TYPES: Final = (dns.rdatatype.A, dns.rdatatype.AAAA, dns.rdatatype.CNAME, dns.rdatatype.MX, dns.rdatatype.NS)


def query_names(zone: str, names: Iterable[str], affix: Affix, server: Server, timeout_s: float) -> ZoneData:
    """Return what a server answers about names, and about those where their registry entries may stand. Raises QueryError."""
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
    wanted = dns.name.from_text(name)
    reply = send_query(server, Question(wanted, rdtype), QueryOptions(timeout_s=timeout_s)).reply
    if reply.rcode() not in {dns.rcode.NOERROR, dns.rcode.NXDOMAIN} or not reply.flags & dns.flags.AA:
        code = dns.rcode.to_text(reply.rcode())
        raise QueryError(f"{server} is no authority for {name}: it answered {code}")
    yield from (_to_rrset(each) for each in reply.answer if each.name == wanted and each.rdtype == rdtype)


def _to_rrset(found: dns.rrset.RRset) -> RRset:
    rdatas: Sequence[bytes] = [each.to_digestable() for each in found]
    owner = to_wire(found.name.canonicalize().to_text())
    return RRset(owner, int(found.rdtype), found.ttl, tuple(dict.fromkeys(rdatas)))


EXIT_ERROR: Final = 1
EXIT_SKIPPED: Final = 3
ROUTE53_PROVIDER: Final = "route53.dns.appthrust.io/v1alpha1"
_HELP: Final = (
    "Print manifests for the records that external-dns keeps in a zone, as its TXT registry tells, with adoption.\n\n"
    "The zone is read from --zone-file, by transfer from --server, or by questions to --server about each --name. Nothing is written "
    "anywhere: look at the plan, then apply it. Records without a registry entry, and the entries themselves, stay as they are.\n\n"
    "Exit codes: 0 everything is in the plan; 1 the zone cannot be read; 2 wrong options; 3 some records are left out, each with its "
    "reason on standard error."
)


def register(app: typer.Typer) -> None:
    """Add the commands."""
    commands = typer.Typer(name="migrate", help="Take over what others keep in a zone.", no_args_is_help=True)
    commands.callback()(_group)
    commands.command("external-dns", help=_HELP)(external_dns_command)
    app.add_typer(commands)


def _group() -> None:
    """Keep the command's name although it is the only one."""


def external_dns_command(
    zone: Annotated[str, typer.Option(help="Name of the zone.", metavar="DOMAIN")],
    plan: Annotated[bool, typer.Option("--plan", help="Print the plan; there is nothing else to do here.")] = False,
    zone_file: Annotated[Path | None, typer.Option(help="Master file that holds the zone.", metavar="FILE")] = None,
    server: Annotated[
        str | None, typer.Option("--server", "-s", help="Authoritative server of the zone.", metavar="HOST[:PORT]")
    ] = None,
    names: Annotated[
        list[str] | None,
        typer.Option("--name", help="Ask about this name instead of a transfer; may be repeated.", metavar="NAME"),
    ] = None,
    tsig_keys: Annotated[Path | None, typer.Option(help="File with the TSIG key for the transfer.")] = None,
    tsig_key: Annotated[str | None, typer.Option(help="Name of the key, where the file has several.")] = None,
    timeout: Annotated[float, typer.Option(min=0.01, help="Seconds to wait for each answer.")] = 5.0,
    owner_id: Annotated[
        str | None, typer.Option("--txt-owner-id", help="Records of this owner only, as external-dns has it.")
    ] = None,
    txt_prefix: Annotated[str, typer.Option(help="Prefix of registry names, as external-dns has it.")] = "",
    txt_suffix: Annotated[str, typer.Option(help="Suffix of registry names, as external-dns has it.")] = "",
    txt_wildcard: Annotated[
        str, typer.Option("--txt-wildcard-replacement", help="What stands for * in registry names.")
    ] = "",
    leave_to_sources: Annotated[
        bool,
        typer.Option("--leave-to-sources", help="No manifests for what a Service or HTTPRoute publishes by itself."),
    ] = False,
    provider: Annotated[str, typer.Option(help="Provider and version.", metavar="NAME/VERSION")] = ROUTE53_PROVIDER,
    zone_class: Annotated[str, typer.Option(help="ZoneClass that provides the zone.")] = "route53",
    adopt_zone: Annotated[
        str | None, typer.Option(help="The provider's ID of the zone that is there.", metavar="ID")
    ] = None,
    namespace: Annotated[str | None, typer.Option("--namespace", "-n", help="Namespace of the manifests.")] = None,
    zone_name: Annotated[str | None, typer.Option(help="Name of the Zone object, by default the domain name.")] = None,
    output_format: Annotated[
        ManifestFormat, typer.Option("--format", "-o", help="Form of the manifests.")
    ] = ManifestFormat.YAML,
) -> None:
    """Print the plan; the help of the command says what is in it."""
    if not plan:
        raise typer.BadParameter("the command only plans: say so", param_hint="--plan")
    domain = _parse_domain(zone)
    affix = Affix(txt_prefix.lower(), txt_suffix.lower(), txt_wildcard.lower())
    target = ImportTarget(
        parse_object_name(zone_name or zone_object_name(domain), "--zone-name"),
        namespace,
        NamespacedRef(name=parse_object_name(zone_class, "--zone-class")),
        parse_provider_ref(provider, ROUTE53_PROVIDER),
    )
    try:
        data = _read_zone(domain, zone_file, server, names or [], affix, timeout, tsig_keys, tsig_key)
    except (ZoneFileError, QueryError, OSError) as error:
        typer.echo(f"error: {error}", err=True)
        raise typer.Exit(EXIT_ERROR) from error
    found = plan_migration(data, MigrationOptions(target, affix, owner_id, leave_to_sources, adopt_zone))
    _print_summary(found)
    typer.echo(dump_manifests(found.manifests, output_format), nl=False)
    raise typer.Exit(EXIT_SKIPPED if found.warnings else 0)


def _read_zone(
    domain: Fqdn,
    zone_file: Path | None,
    server: str | None,
    names: list[str],
    affix: Affix,
    timeout_s: float,
    tsig_keys: Path | None,
    tsig_key: str | None,
) -> ZoneData:
    if (zone_file is None) is (server is None):
        raise typer.BadParameter("give one of them: where the zone is", param_hint="--server, --zone-file")
    if zone_file is not None:
        return read_zone_file(zone_file, domain)
    found = resolve_server(str(server), Transport.TCP)
    if not names:
        text = transfer_zone(domain, found, read_tsig_key(tsig_keys, tsig_key), timeout_s)
        return parse_zone_text(text, domain, f"the transfer from {found}")
    inside = [each.lower().rstrip(".") for each in names]
    for each in inside:
        if each != domain and not each.endswith(f".{domain}"):
            raise typer.BadParameter(f"found {each!r}, allowed are names within {domain}", param_hint="--name")
    return query_names(domain, inside, affix, found, timeout_s)


def _print_summary(plan: MigrationPlan) -> None:
    for note in plan.warnings:
        typer.echo(note, err=True)
    typer.echo(
        f"{plan.domain}: external-dns keeps {plan.owned} record sets, {len(plan.manifests) - 1} of them are in the plan; "
        f"{plan.untouched} others stay untouched",
        err=True,
    )


def _parse_domain(text: str) -> Fqdn:
    domain = text.lower().rstrip(".")
    if error := validate_domain_name(domain):
        raise typer.BadParameter(f"found {text!r}: it {error}", param_hint="--zone")
    return Fqdn(domain)
