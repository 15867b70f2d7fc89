"""Find the records that a zone has at its provider, but that dns-api does not manage.

Many users keep some records, such as those for mail, in their provider's dashboard. An export or a move covers only the
RecordSets, so both must say what they leave behind.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Final

from controllers.api.group import GROUP
from controllers.providers.rfc2136.client import PrimaryClient
from controllers.providers.rfc2136.identity.controller import MissingKey, load_primary
from controllers.providers.rfc2136.identity.resource import parse_identity
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.rrset import RRset
from controllers.providers.shared.source_zone import SourceZone, type_name
from controllers.providers.shared.zone_access import MissingCredentialsError
from kube.client import Client
from kube.errors import Forbidden
from operations.change.records import ADDRESSES
from operations.output.escaping import escape_line
from operations.output.notices import inform
from operations.read.glue import read_zone_class
from operations.read.location import read_server_identity
from operations.read.objects import StoredZone
from operations.read.providers import find_registration
from operations.read.reader import Reader
from operations.read.store import Record, list_records
from operations.read.zone_access import ZONE_ACCESS
from ownership.errors import BackendError
from ownership.naming import is_ownership_name
from zonemodel.name import Fqdn, OwnerName, owner_fqdn
from zonemodel.records import RecordType
from zonemodel.records.rdata import canonical_rdata
from zonemodel.records.txt import join_strings

_MAINTAINED_APEX_TYPES: Final = frozenset({"SOA", "NS", "DNSKEY", "CDS", "CDNSKEY", "ZONEMD", "TYPE65534"})


async def find_unmanaged(
    reader: Reader, zone: StoredZone, records: Iterable[Record], *, may_transfer: bool = True
) -> list[str] | None:
    """Return what a zone has at its provider without a RecordSet, as in `example.com MX`, or None if it cannot be listed.

    A cloud zone is listed with the credentials in this process's environment. Those of the console belong to its
    operator, so a remote reader never uses them. `records` are the zone's RecordSets.
    """
    source = None if reader.is_remote else await _read_cloud_zone(zone)
    listing = await transfer(reader.client, zone) if may_transfer else None
    if source is not None:
        found = {(str(owner_fqdn(name, zone.domain)), kind) for name, kind in _list_sets(source)}
    elif listing is not None:
        found = {(each.name, each.type) for each in select_content(listing, zone.domain)}
    else:
        return None
    # The zone can be edited meanwhile, so the RecordSets from before and after the listing both count.
    later = await list_records(reader.client, [zone], reader.namespace)
    declared = [each for each in (*records, *later) if not each.disabled]
    for each in declared:
        # Cloudflare lists a CNAME at the apex as the addresses that it stands for.
        is_flattened = each.type is RecordType.CNAME and each.fqdn == zone.domain
        found -= {(each.fqdn, kind) for kind in (ADDRESSES if is_flattened else (each.type,))}
    # Lists are often cut short, so the apex comes first and the many TXT records of other tools come last.
    ordered = sorted(found, key=lambda each: (each[0] != zone.domain, each[1] == "TXT", each))
    names = [f"{name} {kind}" for name, kind in ordered if not _is_maintained(name, kind, zone.domain)]
    return list(map(escape_line, [*(_find_added_values(source, declared) if source else ()), *names]))


def _find_added_values(source: SourceZone, declared: Sequence[Record]) -> Iterator[str]:
    """Describe the managed record sets that have further values at the provider, such as a verification at the apex."""
    known: dict[tuple[str, str], set[bytes]] = defaultdict(set)
    for record in (each for each in declared if each.rdatas and not each.routing_lines):
        known[record.name, record.type].update(_normalize(record.type.code, each) for each in record.rdatas)
    for rrset in source.rrsets:
        name, kind = source.relative(rrset.owner), type_name(rrset.rdtype)
        values = known.get((name, kind))
        if values and not values.issuperset(_normalize(rrset.rdtype, each) for each in rrset.rdatas):
            yield f"a value of {owner_fqdn(name, declared[0].domain)} {kind}"


def _normalize(code: int, rdata: bytes) -> bytes:
    """Return a form in which equal values compare equal. A provider can split a text into other strings."""
    return join_strings(rdata) if code == RecordType.TXT.code else canonical_rdata(code, rdata)


async def _read_cloud_zone(zone: StoredZone) -> SourceZone | None:
    provider, zone_id = zone.spec.provider.name.removesuffix(f".{GROUP}"), _find_cloud_id(zone)
    if zone_id is None:
        return None
    try:
        async with ZONE_ACCESS[provider].open(zone_id) as backend:
            return await backend.read_zone()
    except (MissingCredentialsError, BackendError, ModuleNotFoundError) as error:
        inform(f"cannot list {zone.domain} with your own credentials: {escape_line(str(error))}")
        return None


def _find_cloud_id(zone: StoredZone) -> str | None:
    registration = find_registration(zone.spec.provider.name)
    if registration is None or registration.zone_adoption_key is None:
        return None
    adoption = registration.adoption_of(zone.provider_data) or zone.spec.adoption or {}
    return adoption.get(registration.zone_adoption_key)


def _list_sets(source: SourceZone) -> Iterator[tuple[OwnerName, str]]:
    """Yield the relative name and the type of each record set, including those that cannot be imported."""
    yield from ((source.relative(each.owner), type_name(each.rdtype)) for each in source.rrsets)
    yield from ((source.relative(each.owner), each.type) for each in source.aliases)
    yield from ((source.relative(each.owner), each.type) for each in source.routed)
    yield from ((OwnerName(each.name), each.type) for each in source.skipped)


def format_import_command(zone: StoredZone) -> str:
    """Return the command that imports the records which a zone's provider has."""
    zone_id = _find_cloud_id(zone)
    if zone_id is None:
        return "dns-api zone import"
    provider = zone.spec.provider.name.removesuffix(f".{GROUP}")
    return f"dns-api zone import --{provider} {zone_id} --apply -n {zone.key.namespace} --name {zone.key.name}"


async def transfer(client: Client, zone: StoredZone) -> list[RRset] | None:
    """Return the records at a zone's RFC 2136 server, or None if it has none or the user cannot transfer the zone."""
    identity = await read_server_identity(client, await read_zone_class(client, zone))
    if identity is None:
        return None
    with suppress(Forbidden, ProviderError):
        primary = await load_primary(client, parse_identity(identity))
        if not isinstance(primary, MissingKey):
            return await PrimaryClient(primary, zone.domain).transfer()
    return None


def select_content(listing: Sequence[RRset], domain: str) -> list[RRset]:
    """Return the record sets of a transfer, without those that belong to its server and therefore do not move."""
    # The transfer names the servers even before a move has started, when no status does.
    apex = [each for each in listing if each.name_and_type == (domain, RecordType.NS)]
    name_servers = {RecordType.NS.model.from_rdata(rdata) for each in apex for rdata in each.values}
    own = (each for each in listing if not (each.name in name_servers and each.type in ADDRESSES))
    return [each for each in own if not _is_maintained(each.name, each.type, domain)]


def _is_maintained(name: str, kind: str, domain: str) -> bool:
    is_apex_data = name == domain and kind in _MAINTAINED_APEX_TYPES
    return is_apex_data or is_ownership_name(Fqdn(name), Fqdn(domain))
