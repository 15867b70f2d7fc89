"""What the controller cannot know about a move: the registrar's delegation, and records that only a provider has."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from dns_api.operations.change.records import ADDRESSES
from dns_api.operations.diagnose.observer import Observer
from dns_api.operations.move.places import Side
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.apex import read_apex_records
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.registrar import Delegation, build_delegation
from dns_api.operations.read.store import Record, list_records
from dns_api.operations.zones.settings import SYSTEM_NAMESPACE
from dns_api.operations.zones.unmanaged import Unmanaged, find_unmanaged, format_import_command, transfer
from dns_api.operations.zones.writers import describe_by_writer
from lib.base.text import format_list
from lib.kube.client import Client
from lib.zonemodel.name import is_at_or_below
from lib.zonemodel.records.address import format_address

MAX_LISTED: Final = 10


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

    async def find_undeclared(self, side: Side) -> Unmanaged | None:
        """Return the record sets that a place serves without a RecordSet, or None if it cannot be listed."""
        return await find_unmanaged(self.reader, side.zone, self.records, may_transfer=self._may_transfer, is_move=True)

    @property
    def _may_transfer(self) -> bool:
        return not self.observer.client.is_confined  # Such a user may have chosen the server's address.

    async def read_delegation(self, side: Side) -> Delegation | None:
        """Return what the registrar needs in order to delegate to a place."""
        apex = await read_apex_records(self.reader.client, side.zone, self.records)
        delegation = build_delegation(side.zone, apex, self.records)
        listing = await transfer(self.reader.client, side.zone) if self._may_transfer else None
        if delegation is None or listing is None:
            return delegation
        glue = [each for each in listing if each.name in side.name_servers and each.type in ADDRESSES]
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


async def describe_unimported(client: Client, old: Side, found: Unmanaged | None) -> list[str]:
    """Say which records do not move. `found` is None if the old place cannot be listed."""
    command = await format_import_command(client, old.zone)
    if found is None:
        return [
            f"only the records that dns-api manages move; if {old.location} has others, import them with `{command}`"
        ]
    texts = []
    if found.hand_made:
        names = format_list(found.hand_made, MAX_LISTED)
        texts.append(f"only {old.location} has {names}; import them with `{command}`, or delete them there")
    for text, writer in describe_by_writer(found.of_others):
        fix = f"have it write them at the new place too; {escape_line(writer.takeover)}"
        texts.append(f"{text} only at {old.location}, and an import leaves them alone; {fix}")
    return texts


def describe_stale(new: Side, names: Sequence[str]) -> str:
    return f"only {new.location} has {format_list(names, MAX_LISTED)}; delete them there if they are outdated"
