"""The records that come from a zone's settings instead of RecordSets: SOA, NS and the name servers' addresses."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

import dns.name
import dns.rdatatype

from controllers.api.deletion_protection import blocks_record_sets
from controllers.api.group import HOSTED_ZONES
from controllers.providers.hosted.config import PROVIDER_NAME as HOSTED
from controllers.providers.hosted.parameters import ZoneHeader
from dns_api.operations.read.glue import build_glue, header_of, read_zone_class
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.published import is_secondary_or_catalog, read_published_zone
from dns_api.operations.read.store import ObjectStatus, Record, group_by_zone, summarize_status
from lib.base.ratelimit import map_concurrently
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest
from lib.zonemodel.name import APEX, OwnerName, owner_fqdn
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import format_rdata
from lib.zonemodel.rrset import RRset

_CONCURRENT_READS: Final = 16


@dataclass(frozen=True, slots=True)
class ApexRecord:
    """A record set that the provider publishes by itself. The TTL is None if only the provider knows it."""

    zone: StoredZone
    name: OwnerName
    type: str
    ttl: int | None
    values: tuple[str, ...]

    @property
    def fqdn(self) -> str:
        return owner_fqdn(self.name, self.zone.domain)

    @property
    def status(self) -> str:
        """The Zone's status. A change that waits for a confirmation is one of other records."""
        status = summarize_status(self.zone.manifest)
        is_other_change = status == ObjectStatus.NEEDS_CONFIRMATION and blocks_record_sets(
            self.zone.status.blocked_change
        )
        return ObjectStatus.LIVE.value if is_other_change else status

    @property
    def manager(self) -> str:
        if is_secondary_or_catalog(self.zone):
            return "catalog" if self.zone.spec.catalog else "primary server"
        return "zone settings" if is_hosted(self.zone) else "provider"


def is_hosted(zone: StoredZone) -> bool:
    return bool(zone.spec.provider.name == HOSTED)


async def read_snapshot(client: Client, zone: StoredZone) -> Manifest | None:
    """Return a Zone's HostedZone, or None if it has none or the user cannot read it."""
    if is_hosted(zone) and zone.is_readable:
        with suppress(Forbidden, NotFound):
            return await client.get(HOSTED_ZONES, **zone.place_key._asdict())
    return None


async def read_apex_records(client: Client, zone: StoredZone, records: Sequence[Record]) -> list[ApexRecord]:
    """Return what the user can find out about these records. Addresses that one of `records` replaces are omitted.

    For a secondary or catalog zone, these are all of its records.
    """
    servers = zone.status.name_servers
    if not servers:
        return []  # The zone is not served.
    if is_secondary_or_catalog(zone):
        with suppress(Forbidden):
            return [_from_rrset(zone, each) for each in (await read_published_zone(client, zone)).rrsets]
    header = None if is_secondary_or_catalog(zone) else header_of(await read_zone_class(client, zone), zone.domain)
    if header is None:
        return [ApexRecord(zone, APEX, "NS", None, tuple(f"{each.removesuffix('.')}." for each in servers))]
    snapshot = await read_snapshot(client, zone)
    return build_apex_records(zone, header, snapshot["spec"].get("serial") if snapshot else None, records)


async def list_apex_records(client: Client, zones: Sequence[StoredZone], records: Sequence[Record]) -> list[ApexRecord]:
    """Return the results of `read_apex_records` for several zones. `records` has the RecordSets of all of them."""
    members = group_by_zone(records)

    async def read(zone: StoredZone) -> list[ApexRecord]:
        return await read_apex_records(client, zone, members[zone.key])

    return [each for found in await map_concurrently(read, zones, _CONCURRENT_READS) for each in found]


async def read_copied_records(client: Client, zone: StoredZone) -> list[Record]:
    """Return the records below a secondary zone's apex as RecordSets without values, if they can be RecordSets."""
    copied = (each for each in await read_apex_records(client, zone, ()) if each.name != APEX)
    specs = ({"name": each.name, "type": each.type} for each in copied if RecordType.parse(each.type))
    return [Record({"metadata": zone.key._asdict(), "spec": spec}, zone.domain) for spec in specs]


def _from_rrset(zone: StoredZone, rrset: RRset) -> ApexRecord:
    origin = dns.name.from_text(zone.domain)
    name = OwnerName(dns.name.from_wire(rrset.owner, 0)[0].relativize(origin).to_text())
    values = tuple(format_rdata(rrset.rdtype, each) for each in rrset.rdatas)
    return ApexRecord(
        zone, name, dns.rdatatype.to_text(dns.rdatatype.RdataType.make(rrset.rdtype)), rrset.ttl_s, values
    )


def build_apex_records(
    zone: StoredZone, header: ZoneHeader, serial: int | None, records: Sequence[Record]
) -> list[ApexRecord]:
    soa = header.soa
    timers = f"{soa.refresh} {soa.retry} {soa.expire} {soa.minimum}"
    start = f"{soa.mname}. {soa.rname}. {'SERIAL' if serial is None else serial} {timers}"
    servers = tuple(f"{each.name}." for each in header.name_servers)
    found = [
        ApexRecord(zone, APEX, "SOA", soa.ttl, (start,)),
        ApexRecord(zone, APEX, "NS", soa.ttl if soa.ns_ttl is None else soa.ns_ttl, servers),
    ]
    all_glue = build_glue(header, zone.class_key)
    replaced = published_by_key([each for each in records if (each.name, each.type) in all_glue])
    for key, glue in all_glue.items():
        if key not in replaced:
            found.append(ApexRecord(zone, glue.name, glue.type, glue.ttl, glue.values))
    return found


def published_by_key(records: Sequence[Record]) -> dict[tuple[str, str], Record]:
    """Index the records that are neither rejected nor disabled by name and type."""
    return {(each.name, each.type): each for each in records if not each.is_unpublished}
