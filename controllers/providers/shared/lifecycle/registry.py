"""Read the TXT registry of external-dns, to find out which namespace gets each record after a migration. No I/O.

For each record, external-dns writes a TXT *entry* with its owner ID and the object that requested the record. Suppose
that the entry at `a-www` names the owner `prod` and `ingress/shop/web`, and that the ZoneClass imports `prod`. The
namespace `shop` is then the *heir* of `www A`, and a RecordSet of `shop` takes that record without an adoption.

A *legacy* entry has no record type in its name, such as an entry at `www` itself. The entry for a member of a routing
policy has the same set identifier as that member.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.zone_sources import HostnameFilter, allows_hostname
from controllers.providers.shared.lifecycle.model import RemoteRecord
from controllers.providers.shared.lifecycle.peers import set_identifier_of
from controllers.providers.shared.lifecycle.protocol import Codec
from controllers.providers.shared.ownership import NAMESPACE_PATTERN, ImportRegistry
from lib.zonemodel.records import RecordType
from ownership.external_dns import TYPE_TEMPLATE, Affix, parse_txt_name, parse_txt_value
from ownership.member import MemberType

HOST_TYPES: Final = frozenset({"A", "AAAA", "CNAME"})
SHARED_OWNER_ID: Final = "default"
"""The owner ID that external-dns uses if none is configured. Entries with this ID may belong to another cluster."""


@dataclass(frozen=True, slots=True)
class RegistryEntry:
    """One TXT value of external-dns's registry.

    `resource` names the object that requested the record, as `KIND/NAMESPACE/NAME` or `KIND/NAME`. It can be empty.
    """

    owner: str
    resource: str

    @property
    def namespace(self) -> str:
        parts = self.resource.split("/")
        return parts[1] if len(parts) == 3 and re.fullmatch(NAMESPACE_PATTERN, parts[1]) else ""


@dataclass(frozen=True, slots=True)
class Heir:
    """The namespace that may take a record which was imported from external-dns, or retained after a deletion.

    Attributes:
        namespace: Empty if the registry entries name no namespace, or more than one.
        is_proven: The record is certainly this cluster's.
        is_abandoned: The record's source, such as an Ingress, no longer exists or no longer requests the hostname.
    """

    namespace: str
    is_proven: bool
    is_abandoned: bool = False

    @property
    def is_released(self) -> bool:
        return self.is_proven and self.is_abandoned

    @property
    def is_doubtful(self) -> bool:
        """Whether a RecordSet may take the record only if the RecordSet keeps the record's targets.

        If the record is not proven to be this cluster's, different targets suggest that it is another cluster's. The
        test does not apply to an abandoned record, because the source whose targets should match is gone.
        """
        return not self.is_proven and not self.is_abandoned


def find_imports(
    codec: Codec,
    records: Sequence[RemoteRecord],
    registries: Sequence[ImportRegistry],
    hostnames: HostnameFilter | None = None,
    takeovers: Mapping[str, str] | None = None,
    is_absent: Callable[[str], bool] = lambda _: False,
) -> dict[str, Heir]:
    """Return, by record ID, the namespace that gets each record of the external-dns instances in `registries`.

    `records` must be all records of one zone. Records outside `hostnames` are skipped, because clusters with different
    domain filters can share an owner ID. `takeovers` maps hostnames to namespaces, and overrides the namespace in a
    registry entry. `is_absent` returns whether the object that an entry names is known not to exist.

    Raises PatternError.
    """
    readers = [Registry(codec, records, each) for each in registries]
    owner_ids = {each.owner_id for each in registries}
    heirs = {}
    for record in records:
        if read_entries(codec, record) or codec.abilities.unmanageable(record):
            continue
        owners = {owner for reader in readers for owner in reader.owners(record)}
        if not owners or not owners <= owner_ids or not allows_hostname(hostnames, record.name):
            continue
        namespaces = {namespace for reader in readers for namespace in reader.namespaces(record)}
        is_proven = SHARED_OWNER_ID not in owners
        if record.type in HOST_TYPES and takeovers and record.name in takeovers:
            heirs[record.id] = Heir(takeovers[record.name], is_proven)
        elif namespaces:
            is_abandoned = all(is_absent(each) for reader in readers for each in reader.resources(record))
            heirs[record.id] = Heir(namespaces.pop() if len(namespaces) == 1 else "", is_proven, is_abandoned)
    return heirs


def without_releases(heirs: Mapping[str, Heir]) -> dict[str, Heir]:
    """Keep released records reserved for their namespaces. This is for a zone without ownership tracking.

    A record is released to all tenants if its source, such as an Ingress, does not exist at the import. But without
    tracking, a rebuilt cluster imports again, and a missing source may just not have been restored yet.
    """
    return {key: replace(heir, is_abandoned=False) if heir.is_released else heir for key, heir in heirs.items()}


class Registry:
    """external-dns's TXT entries by name, type and set identifier, as an instance with `settings` reads them."""

    def __init__(self, codec: Codec, records: Iterable[RemoteRecord], settings: ImportRegistry) -> None:
        self.codec = codec
        self._owner_id = settings.owner_id
        self._entries: dict[tuple[str, str | None, str], set[RegistryEntry]] = defaultdict(set)
        affix = settings.affix
        for record in records:
            for entry in read_entries(codec, record):
                self._add(record, entry, affix)
        if TYPE_TEMPLATE not in affix.prefix + affix.suffix:
            self._drop_legacy_twins()

    def _add(self, record: RemoteRecord, entry: RegistryEntry, affix: Affix) -> None:
        set_identifier = set_identifier_of(self.codec, record)
        # Suppose that the imported instance of external-dns puts the prefix `txt.` before the names of its entries. An
        # instance with another owner ID may use no prefix, so read other owners' entries both with and without `txt.`.
        # The imported instance ignores names without the prefix, so such names do not count for the imported owner ID.
        affixes = {affix} if entry.owner == self._owner_id else {affix, Affix()}
        for name, kind in filter(None, (parse_txt_name(record.name, each) for each in affixes)):
            self._entries[name, kind, set_identifier].add(entry)

    def _drop_legacy_twins(self) -> None:
        """Drop the entries that seem to describe one host, but are the legacy entry of another host.

        A TXT entry at `a-sso` can be the entry for the A record of `sso`. It can also be the legacy entry, without a
        type prefix, of a host named `a-sso`. Releases of external-dns that write both formats give that host an equal
        entry at `a-a-sso`. If such an equal entry exists, the source of `a-sso` must not get the record of `sso`.
        """
        twins = []
        for (name, kind, set_identifier), entries in self._entries.items():
            misread = parse_txt_name(name, Affix())
            if kind is not None and misread is not None and misread[1] is not None:
                twins.append(((*misread, set_identifier), {each for each in entries if each.owner == self._owner_id}))
        for key, entries in twins:
            self._entries[key] -= entries

    def owners(self, record: RemoteRecord) -> Set[str]:
        """Return the owner IDs in a record's registry entries.

        The legacy entry, which has no type in its name, counts only if there is no entry for the record's type.
        """
        return {entry.owner for entries in self._find_entries(record) for entry in entries}

    def namespaces(self, record: RemoteRecord) -> Set[str]:
        """Return the namespaces that the imported owner ID's entries name for a record, in the newest format.

        An entry that names no namespace yields "".
        """
        newest = next(filter(None, self._find_entries(record)), frozenset[RegistryEntry]())
        return {entry.namespace for entry in newest if entry.owner == self._owner_id}

    def resources(self, record: RemoteRecord) -> Set[str]:
        """Return the objects that a record's entries name."""
        return {entry.resource for entries in self._find_entries(record) for entry in entries}

    def _find_entries(self, record: RemoteRecord) -> list[Set[RegistryEntry]]:
        """Return a record's registry entries, as one set for each naming format that applies, newest format first."""

        def registered(kind: str | None) -> Set[RegistryEntry]:
            return self._entries.get((record.name, kind, set_identifier_of(self.codec, record)), frozenset())

        found = [registered(record.type)]
        if record.type not in HOST_TYPES:
            return found
        if any(each and each.type is MemberType.CNAME for each in self.codec.members(record, ())):
            # external-dns registers an alias either as a CNAME or under the alias's own type. If both entries exist and
            # disagree, either could be outdated, so return both.
            found.append(registered(RecordType.CNAME))
        elif record.type == RecordType.AAAA:
            # Legacy entries, which have no type in their name, predate external-dns's support for plain AAAA records.
            # So a legacy entry never describes such a record.
            return found
        return found if any(found) else [registered(None)]


def read_entries(codec: Codec, record: RemoteRecord) -> list[RegistryEntry]:
    """Return the external-dns registry entries among a TXT record's values. Any other record has none."""
    values = codec.txt_values(record) if record.type == RecordType.TXT else ()
    parsed = (parse_txt_value(each.decode(errors="replace")) for each in values)
    return [RegistryEntry(each.get("owner", ""), each.get("resource", "")) for each in parsed if each is not None]
