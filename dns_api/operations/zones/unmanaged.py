"""Find the records that a zone has at its provider, but that dns-api does not manage.

Many users keep some records, such as those for mail, in their provider's dashboard. An export or a move covers only the
RecordSets, so both must say what they leave behind.
"""

import shlex
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from controllers.api.group import GROUP
from controllers.providers.rfc2136.client import PrimaryClient
from controllers.providers.rfc2136.identity.controller import MissingKey, load_primary
from controllers.providers.rfc2136.identity.resource import parse_identity
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.rrset import RRset
from controllers.providers.shared.source_zone import SourceZone, type_name
from controllers.providers.shared.zone_access import MissingCredentialsError
from dns_api.operations.change.records import ADDRESSES
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.notices import inform
from dns_api.operations.read.glue import read_zone_class
from dns_api.operations.read.location import read_server_identity
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.providers import find_registration
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record, list_records
from dns_api.operations.read.tracking import read_owner_id
from dns_api.operations.read.zone_access import ZONE_ACCESS
from dns_api.operations.zones.writers import (
    HAND_MADE,
    REGISTRY,
    Origin,
    SetName,
    Writer,
    describe_by_writer,
    find_writers,
)
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.zonemodel.name import owner_fqdn, to_wire
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import canonical_rdata
from lib.zonemodel.records.txt import join_strings
from lib.zonemodel.rrset import RRset as WireRRset
from ownership.errors import BackendError

_MAINTAINED_APEX_TYPES: Final = frozenset({"SOA", "NS", "DNSKEY", "CDS", "CDNSKEY", "ZONEMD", "TYPE65534"})


@dataclass(frozen=True, slots=True)
class Unmanaged:
    """The record sets that a zone has at its provider without a RecordSet.

    Attributes:
        hand_made: Those that an import would adopt, as text such as `example.com MX`.
        of_others: Those that another program maintains, and that an import leaves alone.
    """

    hand_made: Sequence[str] = ()
    of_others: Mapping[SetName, Writer] = field(default_factory=dict)

    @property
    def names(self) -> list[str]:
        return [*self.hand_made, *map(_format, self.of_others)]

    def list_others(self) -> list[str]:
        return [f"{_format(key)} (written by {escape_line(writer.name)})" for key, writer in self.of_others.items()]

    def describe_others(self) -> list[str]:
        return [text for text, _ in describe_by_writer(self.of_others)]

    def without(self, names: Collection[str]) -> Unmanaged:
        of_others = {key: writer for key, writer in self.of_others.items() if _format(key) not in names}
        return Unmanaged([each for each in self.hand_made if each not in names], of_others)


def _format(key: SetName) -> str:
    return escape_line(" ".join(key))


async def read_listing(
    reader: Reader, zone: StoredZone, *, may_transfer: bool = True, is_move: bool = False
) -> SourceZone | None:
    """Return the records that a zone's provider has, or None if the zone cannot be listed.

    A cloud zone is listed with the credentials in this process's environment. Those of the console belong to its
    operator, so a remote reader never uses them.
    """
    listing = await transfer(reader.client, zone) if may_transfer else None
    if listing is None:
        return None if reader.is_remote else await _read_cloud_zone(zone)
    source = SourceZone.for_domain(zone.domain)
    for each in without_name_servers(listing, zone.domain) if is_move else listing:
        source.rrsets.append(WireRRset(to_wire(each.name), each.type.code, each.ttl_s or 0, each.rdatas))
    return source


async def find_unmanaged(
    reader: Reader, zone: StoredZone, records: Iterable[Record], *, may_transfer: bool = True, is_move: bool = False
) -> Unmanaged | None:
    """Return what a zone has at its provider without one of the RecordSets `records`, or None if that is unknown."""
    source = await read_listing(reader, zone, may_transfer=may_transfer, is_move=is_move)
    if source is None:
        return None
    # The zone can be edited meanwhile, so the RecordSets from before and after the listing both count.
    declared = [*records, *await list_records(reader.client, [zone], reader.namespace)]
    writers = find_writers(source, declared, await read_owner_id(reader.client, zone))
    if is_move:  # The entries stay after a migration. A record that external-dns still writes is named by itself.
        writers = {key: writer for key, writer in writers.items() if writer is not REGISTRY}
    content = (key for key in writers if key[0] != zone.domain or key[1] not in _MAINTAINED_APEX_TYPES)
    # Lists are often cut short, so the apex comes first and TXT records come last.
    ordered = sorted(content, key=lambda each: (each[0] != zone.domain, each[1] == "TXT", each))
    added = _find_added_values(source, [each for each in declared if not each.disabled]) if source.zone_id else ()
    return Unmanaged(
        [*map(escape_line, added), *(_format(key) for key in ordered if writers[key] is HAND_MADE)],
        {key: writers[key] for key in ordered if writers[key].origin is Origin.OTHER_WRITER},
    )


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


async def format_import_command(client: Client, zone: StoredZone) -> str:
    """Return the command that imports the records which a zone's provider has. FILE stands for a file of the user's."""
    source = "FILE"
    if zone_id := _find_cloud_id(zone):
        source = f"--{zone.spec.provider.name.removesuffix(f'.{GROUP}')} {zone_id}"
    elif identity := await read_server_identity(client, await read_zone_class(client, zone)):
        source = f"--axfr {shlex.quote(identity['spec']['server'])} --origin {zone.domain}"
        source += "" if identity["spec"].get("unsigned") else " --tsig-keys FILE"
    return f"dns-api zone import {source} --apply -n {zone.key.namespace} --name {zone.key.name}"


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


def without_name_servers(listing: Sequence[RRset], domain: str) -> list[RRset]:
    """Leave out the addresses of a zone's name servers, which belong to those servers and therefore do not move."""
    # The transfer names the servers even before a move has started, when no status does.
    apex = [each for each in listing if each.name_and_type == (domain, RecordType.NS)]
    name_servers = {RecordType.NS.model.from_rdata(rdata) for each in apex for rdata in each.values}
    return [each for each in listing if not (each.name in name_servers and each.type in ADDRESSES)]
