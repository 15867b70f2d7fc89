"""What the controller cannot know about a move: the registrar's delegation, and records that only a server has."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final

from controllers.providers.rfc2136.client import PrimaryClient
from controllers.providers.rfc2136.identity.controller import MissingKey, load_primary
from controllers.providers.rfc2136.identity.resource import parse_identity
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.rrset import RRset
from kube.errors import Forbidden
from kube.text import format_list
from operations.change.records import ADDRESSES
from operations.diagnose.observer import Observer
from operations.move.places import Side
from operations.read.apex import read_apex_records
from operations.read.location import read_server_identity
from operations.read.objects import StoredZone
from operations.read.reader import Reader
from operations.read.registrar import Delegation, build_delegation
from operations.read.store import Record, list_records
from operations.zones.settings import SYSTEM_NAMESPACE
from ownership.naming import is_ownership_name
from zonemodel.name import Fqdn, is_at_or_below
from zonemodel.records import RecordType
from zonemodel.records.address import format_address

MAX_LISTED: Final = 10
_MAINTAINED_APEX_TYPES: Final = frozenset({"NS", "DNSKEY", "CDS", "CDNSKEY", "ZONEMD", "TYPE65534"})


@dataclass(frozen=True, slots=True)
class Outside:
    """The observations about one Zone and its `records`, within the limits of the reader's user."""

    reader: Reader
    observer: Observer
    zone: StoredZone
    records: Sequence[Record]

    @staticmethod
    async def open(reader: Reader, zone: StoredZone) -> Outside:
        others = [each for each in await reader.list_zones() if each.key != zone.key]
        zones = [zone, *(each for each in others if is_at_or_below(zone.domain, each.domain))]
        listed = await reader.list_record_sets([each.key for each in zones])
        records = await list_records(reader.client, zones, reader.namespace, listed)
        observer = await Observer.open(reader, SYSTEM_NAMESPACE, zones, records)
        return Outside(reader, observer, zone, [each for each in records if each.zone_key == zone.key])

    async def find_undeclared(self, side: Side) -> list[str] | None:
        """Return the names and types that a place serves without a RecordSet, or None if it cannot be listed."""
        listing = await self._transfer(side)
        if listing is None:
            return None
        # The zone can be edited meanwhile, so the RecordSets from before and after the transfer both count.
        later = await list_records(self.reader.client, [self.zone], self.reader.namespace)
        declared = {(each.fqdn, each.type) for each in (*self.records, *later) if not each.disabled}
        content = select_content(listing, self.zone.domain)
        return [f"{each.name} {each.type}" for each in content if (each.name, each.type) not in declared]

    async def read_delegation(self, side: Side) -> Delegation | None:
        """Return what the registrar needs in order to delegate to a place."""
        apex = await read_apex_records(self.reader.client, side.zone, self.records)
        delegation = build_delegation(side.zone, apex, self.records)
        listing = await self._transfer(side)
        if delegation is None or listing is None:
            return delegation
        glue = [each for each in listing if _is_glue(each, side.name_servers)]
        return replace(
            delegation, glue=sorted((each.name, format_address(rdata)) for each in glue for rdata in each.rdatas)
        )

    async def is_delegated_to(self, side: Side, other: Side) -> bool | None:
        """Return whether resolvers are sent to a server that only `side` has, or None if the parent cannot be asked."""
        path = [each async for each in self.observer.observe_path(self.zone.domain, self.zone)]
        if not path or (referral := path[-1].referral) is None:
            return None
        if referral.names & (side.name_servers - other.name_servers):
            return True
        # The parent may know the same machines by other names, or have outdated glue.
        addresses = set[str]().union(*referral.glue.values(), *path[-1].delegated.hosts.values())
        return bool(addresses & (await self._find_addresses(side) - await self._find_addresses(other)))

    async def is_validated(self) -> bool:
        """Return whether the parent is seen to have DS records for the zone."""
        path = [each async for each in self.observer.observe_path(self.zone.domain, self.zone)]
        return bool(path) and bool(path[-1].dnssec.ds)

    async def _find_addresses(self, side: Side) -> set[str]:
        servers = await self.observer.finder.find(side.zone)
        return set[str]().union(*servers.hosts.values())

    async def _transfer(self, side: Side) -> list[RRset] | None:
        if self.observer.client.is_confined:  # The user may have chosen the server's address.
            return None
        identity = await read_server_identity(self.reader.client, side.zone_class)
        if identity is None:
            return None
        with suppress(Forbidden, ProviderError):
            primary = await load_primary(self.reader.client, parse_identity(identity))
            if not isinstance(primary, MissingKey):
                return await PrimaryClient(primary, self.zone.domain).transfer()
        return None


def select_content(listing: Sequence[RRset], domain: str) -> list[RRset]:
    """Return the record sets of a transfer, without those that belong to its server and therefore do not move."""
    # The transfer names the servers even before a move has started, when no status does.
    apex = [each for each in listing if each.name_and_type == (domain, RecordType.NS)]
    name_servers = {RecordType.NS.model.from_rdata(rdata) for each in apex for rdata in each.values}
    return [each for each in listing if not _is_glue(each, name_servers) and not _is_maintained(each, domain)]


def _is_glue(rrset: RRset, name_servers: Collection[str]) -> bool:
    return rrset.name in name_servers and rrset.type in ADDRESSES


def _is_maintained(rrset: RRset, domain: str) -> bool:
    is_apex_data = rrset.name == domain and rrset.type in _MAINTAINED_APEX_TYPES
    return is_apex_data or is_ownership_name(Fqdn(rrset.name), Fqdn(domain))


def describe_unimported(old: Side, names: Sequence[str]) -> str:
    fix = "import them with `dns-api zone import`, or delete them there"
    return f"only {old.location} has {format_list(names, MAX_LISTED)}; {fix}"


def describe_stale(new: Side, names: Sequence[str]) -> str:
    return f"only {new.location} has {format_list(names, MAX_LISTED)}; delete them there if they are outdated"
