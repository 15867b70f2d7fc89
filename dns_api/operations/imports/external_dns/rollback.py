"""The records that external-dns will not maintain after a rollback, and the registry entries that hand them back.

external-dns changes only records that have an entry, and dns-api writes none. So each name, type and member that was
added after the switch would keep its last answer.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from typing import Final

from pydantic import TypeAdapter, ValidationError

from controllers.api.derived import has_endpoint_label
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.preview.zone_diff import ClusterState
from controllers.providers.shared.account import Account, ExternalDnsFlags, ListedZone, SettingError
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.model import Listing, RemoteRecord
from controllers.providers.shared.lifecycle.peers import is_peer, set_identifier_of
from controllers.providers.shared.lifecycle.protocol import Codec
from controllers.providers.shared.lifecycle.registry import Registry, read_entries
from controllers.providers.shared.ownership import ImportRegistry
from controllers.registry import REGISTRATIONS
from dns_api.operations.change.predict.state import parse_state
from dns_api.operations.imports.external_dns.trial import open_account
from dns_api.operations.output.errors import CommandError
from lib.kube.client import Client
from lib.kube.errors import ResourceNotServed
from lib.zonemodel.name import Fqdn, OwnerName, is_at_or_below, owner_fqdn
from lib.zonemodel.records import RecordType
from ownership.entry import RETAINED_KEY
from ownership.errors import OwnershipError
from ownership.external_dns import HERITAGE, format_txt_name
from ownership.naming import OwnerID
from ownership.state import read_state

_MAX_LABEL_CHARS: Final = 63
_REGISTRIES: Final = TypeAdapter(list[ImportRegistry])


@dataclass(frozen=True, slots=True)
class Unregistered:
    """A record set without a registry entry.

    Attributes:
        entry_name: Empty if the entry would be outside the zone, or have too long a label.
    """

    name: str
    type: str
    set_identifier: str
    entry_name: str


@dataclass(frozen=True, slots=True)
class HandBack:
    """What a rollback leaves behind in one migrated Zone.

    Attributes:
        unregistered: The records of sources, newest first, and then those that Retain has kept.
        hand_written: The names of the other RecordSets. With an entry, external-dns would delete their records.
        unreadable: Why the registry is unknown. `unregistered` then has all records of sources.
    """

    zone: Zone
    entry_value: str
    unregistered: Sequence[Unregistered]
    hand_written: Sequence[str]
    unreadable: str = ""


@dataclass(frozen=True, slots=True)
class _MigratedZone:
    """A Zone that has replaced external-dns, and its published items, newest first."""

    zone: Zone
    registries: Sequence[ImportRegistry]
    from_sources: Sequence[UnitRecordSet]
    hand_written: Sequence[UnitRecordSet]

    @property
    def domain(self) -> Fqdn:
        return Fqdn(self.zone.spec.domain_name)

    def hostname_of(self, item: UnitRecordSet) -> str:
        return owner_fqdn(OwnerName(item.name), self.domain)

    async def find_unregistered(self, codec: Codec, listed: ListedZone) -> list[Unregistered]:
        """Raises OwnershipError."""
        readers = [Registry(codec, listed.listing.records, each) for each in self.registries]
        records = [*self._find_requested(codec, listed.listing), *await self._find_retained(codec, listed)]
        entries = {
            (each.name, set_identifier_of(codec, each)) for each in listed.listing.records if read_entries(codec, each)
        }

        def is_registered(record: RemoteRecord) -> bool:
            if record.type != RecordType.AAAA:
                return any(each.owners(record) for each in readers)
            # The import also accepts the entry of a CNAME for an AAAA alias, but external-dns does not.
            names = (format_txt_name(record.name, record.type, each.affix) for each in self.registries)
            return any((name, set_identifier_of(codec, record)) in entries for name in names)

        missing = (record for record in records if not is_registered(record))
        return [self.describe(each.name, each.type, set_identifier_of(codec, each)) for each in missing]

    def _find_requested(self, codec: Codec, listing: Listing) -> Iterator[RemoteRecord]:
        for source in self.from_sources:
            item = codec.convert(source, self.domain)
            if not item.error:
                yield from (each for each in listing.matching(item) if not is_peer(codec, item, each))

    async def _find_retained(self, codec: Codec, listed: ListedZone) -> list[RemoteRecord]:
        """Return the records that Retain has kept. An application that is installed again would stay on their address."""
        if self.zone.status.ownership is None:
            return []
        owner = OwnerID(self.zone.status.ownership.owner_id)
        retained = defaultdict(set)
        for entry in (await read_state(listed.ownership, (owner,))).get_entries(owner):
            if entry.is_exact and entry.get(RETAINED_KEY):
                retained[entry.fqdn, str(entry.record_type)].add(entry.member)
        found = []
        for (name, kind), members in retained.items():
            records = (each for each in listed.listing.at_name(name) if each.type == kind)
            found += [each for each in records if not members.isdisjoint(codec.members(each, members))]
        return found

    def describe(self, name: str, kind: str, set_identifier: str = "") -> Unregistered:
        entry_name = format_txt_name(name, kind, self.registries[0].affix)
        has_valid_labels = all(len(label) <= _MAX_LABEL_CHARS for label in entry_name.split("."))
        is_possible = has_valid_labels and is_at_or_below(entry_name, self.domain)
        return Unregistered(name, str(kind), set_identifier, entry_name if is_possible else "")


@dataclass(slots=True)
class _Accounts:
    """The providers, as the user's own credentials show them. The manager's are gone with the installation."""

    stack: AsyncExitStack
    _opened: dict[str, Account] = field(default_factory=dict)

    async def read(self, zone: Zone) -> tuple[Codec, ListedZone]:
        """List a Zone's records. Raises SettingError, CommandError, ProviderError or OwnershipError."""
        provider = next((each for each in REGISTRATIONS if each.binding.provider.name == zone.spec.provider.name), None)
        zone_id = (zone.spec.adoption or {}).get(provider.zone_adoption_key or "") if provider is not None else None
        if provider is None or zone_id is None:
            raise SettingError("only the installation could reach its provider")
        if provider.name not in self._opened:
            opening = open_account(provider.name, ExternalDnsFlags({}), zone.meta.namespace)
            self._opened[provider.name] = await self.stack.enter_async_context(opening)
        account = self._opened[provider.name]
        found = next((each for each in account.zones if each.id == zone_id), None)
        if found is None:
            raise SettingError(f"your credentials are not for the account of the zone {zone_id}")
        return account.provider.codec, await found.read()


async def find_hand_backs(client: Client) -> AsyncIterator[HandBack]:
    """Yield the migrated Zones in which external-dns will not maintain every record. Raises KubeError."""
    try:
        state = parse_state(
            {ref: (await client.list(ref)).items for ref in (ZONE_CLASSES, ZONES, ZONE_UNITS, RECORD_SETS)}
        )
    except ResourceNotServed:
        return
    async with AsyncExitStack() as stack:
        accounts = _Accounts(stack)
        for migrated in _find_migrated(state):
            hand_back = await _review(migrated, accounts)
            if hand_back.unregistered or hand_back.hand_written:
                yield hand_back


async def _review(migrated: _MigratedZone, accounts: _Accounts) -> HandBack:
    unreadable = ""
    try:
        unregistered = await migrated.find_unregistered(*await accounts.read(migrated.zone))
    except (SettingError, CommandError, ProviderError, OwnershipError) as error:
        # An unknown registry must not look like a complete one.
        unreadable = str(error).removesuffix(".")
        unregistered = [migrated.describe(migrated.hostname_of(each), each.type) for each in migrated.from_sources]
    entry_value = f'"{HERITAGE},external-dns/owner={migrated.registries[0].owner_id}"'
    hand_written = sorted(set(map(migrated.hostname_of, migrated.hand_written)))
    return HandBack(migrated.zone, entry_value, list(dict.fromkeys(unregistered)), hand_written, unreadable)


def _find_migrated(state: ClusterState) -> Iterator[_MigratedZone]:
    for key, zone in sorted(state.zones.items()):
        zone_class = state.zone_classes.get(zone.spec.zone_class_ref.resolve_key(key.namespace))
        registries = _read_registries(zone_class) if zone_class is not None else ()
        if not registries:
            continue
        from_sources: list[UnitRecordSet] = []
        hand_written: list[UnitRecordSet] = []
        published = sorted(_find_published(state, zone), key=lambda each: each[0].meta.creation_timestamp, reverse=True)
        for record_set, item in published:
            is_for_source = has_endpoint_label(record_set.meta.labels)
            (from_sources if is_for_source else hand_written).append(item)
        yield _MigratedZone(zone, registries, from_sources, hand_written)


def _read_registries(zone_class: ZoneClass) -> Sequence[ImportRegistry]:
    try:
        return _REGISTRIES.validate_python((zone_class.spec.parameters or {}).get("importRegistries") or ())
    except ValidationError:
        return ()  # The provider has rejected this class, so it has imported nothing.


def _find_published(state: ClusterState, zone: Zone) -> Iterator[tuple[RecordSet, UnitRecordSet]]:
    for unit in state.zone_units.values():
        if unit.spec.zone.ref.key != zone.key:
            continue
        with_records = {each.key for each in unit.status.record_sets if each.has_records}
        for item in unit.spec.record_sets:
            if item.key in with_records and item.key in state.record_sets:
                yield state.record_sets[item.key], item
