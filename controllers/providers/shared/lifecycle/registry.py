"""The TXT registry of external-dns, and the records that it assigns to a cluster. This module does no I/O.

The entry of a routing policy's member has that member's set identifier.
"""

from __future__ import annotations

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
from ownership.external_dns import TYPE_TEMPLATE, Affix, parse_txt_name, parse_txt_value
from ownership.member import MemberType
from zonemodel.records import RecordType

HOST_TYPES: Final = frozenset({"A", "AAAA", "CNAME"})
SHARED_OWNER_ID: Final = "default"
"""The ID of every instance that was given none, so its entries can be another cluster's."""


@dataclass(frozen=True, slots=True)
class RegistryEntry:
    """One registry value. `resource` is `KIND/NAMESPACE/NAME`, `KIND/NAME` or empty."""

    owner: str
    resource: str

    @property
    def namespace(self) -> str:
        parts = self.resource.split("/")
        return parts[1] if len(parts) == 3 and re.fullmatch(NAMESPACE_PATTERN, parts[1]) else ""


@dataclass(frozen=True, slots=True)
class Heir:
    """The namespace that gets an imported or retained record.

    Attributes:
        namespace: Empty if the registry names none.
        is_proven: The record is certainly this cluster's.
        is_abandoned: The source of the record has given it up.
    """

    namespace: str
    is_proven: bool
    is_abandoned: bool = False

    @property
    def is_released(self) -> bool:
        return self.is_proven and self.is_abandoned

    @property
    def is_doubtful(self) -> bool:
        """Whether other targets show that the record is another cluster's. An abandoned one has no request to compare."""
        return not self.is_proven and not self.is_abandoned


def find_imports(
    codec: Codec,
    records: Sequence[RemoteRecord],
    registries: Sequence[ImportRegistry],
    hostnames: HostnameFilter | None = None,
    takeovers: Mapping[str, str] | None = None,
    is_absent: Callable[[str], bool] = lambda _: False,
) -> dict[str, Heir]:
    """Return the heir of each record that these instances leave, by record ID. `records` are all of one zone.

    Clusters can share an owner ID if their domain filters differ, so names outside `hostnames` are left alone.
    `takeovers` override the namespaces of the entries. `is_absent` returns whether an entry's object is known not to exist.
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
    """Return the heirs for an untracked zone. There a rebuilt cluster imports too, and its sources may only be late."""
    return {key: replace(heir, is_abandoned=False) if heir.is_released else heir for key, heir in heirs.items()}


class Registry:
    """The owners of records, by name, type and set identifier, as the instance with these settings reads them."""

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
        # Another instance may use the default names. Ours never reads those, so they prove nothing for it.
        affixes = {affix} if entry.owner == self._owner_id else {affix, Affix()}
        for name, kind in filter(None, (parse_txt_name(record.name, each) for each in affixes)):
            self._entries[name, kind, set_identifier].add(entry)

    def _drop_legacy_twins(self) -> None:
        """Keep a source for the host `a-sso` from getting `sso`, whose entry has the name of that host's legacy entry.

        The releases that write both formats give such a host an equal entry at `a-a-sso`.
        """
        twins = []
        for (name, kind, set_identifier), entries in self._entries.items():
            misread = parse_txt_name(name, Affix())
            if kind is not None and misread is not None and misread[1] is not None:
                twins.append(((*misread, set_identifier), {each for each in entries if each.owner == self._owner_id}))
        for key, entries in twins:
            self._entries[key] -= entries

    def owners(self, record: RemoteRecord) -> Set[str]:
        """Return the owner IDs in the entries for a record's type or, without any, in its legacy entry."""
        return {entry.owner for entries in self._find_entries(record) for entry in entries}

    def namespaces(self, record: RemoteRecord) -> Set[str]:
        """Return the namespaces in this cluster's newest entries for a record. An entry without one yields ""."""
        newest = next(filter(None, self._find_entries(record)), frozenset[RegistryEntry]())
        return {entry.namespace for entry in newest if entry.owner == self._owner_id}

    def resources(self, record: RemoteRecord) -> Set[str]:
        """Return the objects that a record's entries name."""
        return {entry.resource for entries in self._find_entries(record) for entry in entries}

    def _find_entries(self, record: RemoteRecord) -> list[Set[RegistryEntry]]:
        """Return a record's entries in each format that applies, starting with the newest."""

        def registered(kind: str | None) -> Set[RegistryEntry]:
            return self._entries.get((record.name, kind, set_identifier_of(self.codec, record)), frozenset())

        found = [registered(record.type)]
        if record.type not in HOST_TYPES:
            return found
        if any(each and each.type is MemberType.CNAME for each in self.codec.members(record, ())):
            # An alias is registered as a CNAME or under its own type. If the two disagree, either can be a leftover.
            found.append(registered(RecordType.CNAME))
        elif record.type == RecordType.AAAA:
            return found  # The legacy format is older than support for plain AAAA records.
        return found if any(found) else [registered(None)]


def read_entries(codec: Codec, record: RemoteRecord) -> list[RegistryEntry]:
    """Return the registry values of a record, which has none unless it is part of a registry."""
    values = codec.txt_values(record) if record.type == RecordType.TXT else ()
    parsed = (parse_txt_value(each.decode(errors="replace")) for each in values)
    return [RegistryEntry(each.get("owner", ""), each.get("resource", "")) for each in parsed if each is not None]
