"""The model of one zone. It follows the documentation and RFC 2136, and shares no code with the product."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import NamedTuple

DOMAIN = "model.test"
OWNER = "platform"
"""The namespace of the Zone."""
TENANTS = ("shop", "blog")
"""Namespaces that share a grant for the names below `apps`."""
NAME_SERVER = "ns1"
ADDRESS_TYPES = frozenset({"A", "AAAA", "CNAME"})


class Key(NamedTuple):
    """The relative name and type of a record set."""

    name: str
    type: str

    @property
    def fqdn(self) -> str:
        return DOMAIN if self.name == "@" else f"{self.name}.{DOMAIN}"

    def excludes(self, other: Key) -> bool:
        """A CNAME cannot share its name with another type (RFC 1034 section 3.6.2)."""
        return self.name == other.name and self.type != other.type and "CNAME" in (self.type, other.type)


class RRset(NamedTuple):
    """A TTL and records in zone file syntax."""

    ttl: int
    values: frozenset[str]


Records = Mapping[Key, RRset]
GLUE: Records = {Key(NAME_SERVER, "A"): RRset(3600, frozenset({"192.0.2.53"}))}
"""The name server's address in the ZoneClass. It is served unless a RecordSet has the same name and type."""


def lines(records: Records) -> set[str]:
    """Return one line per record, as the CLI prints them."""
    return {f"{key.fqdn} {rrset.ttl} {key.type} {value}" for key, rrset in records.items() for value in rrset.values}


def lowercase_targets(key: Key, rrset: RRset) -> RRset:
    """Return a record set as the typed body of a RecordSet stores it."""
    if key.type == "TXT":
        return rrset
    return RRset(rrset.ttl, frozenset(value.lower() for value in rrset.values))


class Via(Enum):
    HAND = auto()
    """A command, a manifest, an import or a rollback."""
    SOURCE = auto()
    UPDATE = auto()


class Writer(NamedTuple):
    namespace: str
    via: Via


class Entry(NamedTuple):
    rrset: RRset
    writer: Writer


class RefusedError(Exception):
    """The product must refuse the operation, and change nothing."""


@dataclass(frozen=True)
class Zone:
    """The RecordSets of the zone. Each operation returns a new Zone, or raises RefusedError."""

    entries: Mapping[Key, Entry] = field(default_factory=dict)

    @property
    def declared(self) -> Records:
        return {key: entry.rrset for key, entry in self.entries.items()}

    @property
    def served(self) -> Records:
        return {**GLUE, **self.declared}

    def serves(self, key: Key, rrset: RRset) -> bool:
        """Return whether the zone has exactly these records, in any spelling of their targets."""
        return key in self.served and lowercase_targets(key, self.served[key]) == lowercase_targets(key, rrset)

    def keys_of(self, writer: Writer) -> list[Key]:
        return sorted(key for key, entry in self.entries.items() if entry.writer == writer)

    def excluded_by(self, key: Key) -> list[Key]:
        return [other for other in self.served if key.excludes(other)]

    def put(self, writer: Writer, key: Key, rrset: RRset) -> Zone:
        """Create or replace a record set."""
        if writer.namespace != OWNER and not key.name.endswith(".apps"):
            raise RefusedError("the name is not granted")
        if key == Key("@", "CNAME") or self.excluded_by(key):
            raise RefusedError("a CNAME cannot share its name")
        if key in self.entries and self.entries[key].writer != writer:
            raise RefusedError("the record set has another writer")
        if self._is_hostname_of_another_tenant(writer, key):
            raise RefusedError("another tenant has the hostname")
        return replace(self, entries={**self.entries, key: Entry(rrset, writer)})

    def _is_hostname_of_another_tenant(self, writer: Writer, key: Key) -> bool:
        """The addresses of a name have one owner, but the Zone's namespace can add to any, and published ones stay."""
        return writer.namespace != OWNER and key not in self.entries and self.shares_hostname(writer, key)

    def shares_hostname(self, writer: Writer, key: Key) -> bool:
        """Return whether another namespace has addresses of another type at the same name."""
        if key.type not in ADDRESS_TYPES:
            return False
        neighbors = (self.entries.get(Key(key.name, kind)) for kind in ADDRESS_TYPES - {key.type})
        return any(each and each.writer.namespace != writer.namespace for each in neighbors)

    def adopt(self, writer: Writer, key: Key) -> Zone:
        """Give a record set to `writer` if its namespace wrote it by hand."""
        if key not in self.keys_of(Writer(writer.namespace, Via.HAND)):
            return self
        return replace(self, entries={**self.entries, key: Entry(self.entries[key].rrset, writer)})

    def remove(self, writer: Writer, keys: Iterable[Key]) -> Zone:
        keys = set(keys)
        if not keys <= set(self.keys_of(writer)):
            raise RefusedError("a record set is missing or has another writer")
        return replace(self, entries={key: entry for key, entry in self.entries.items() if key not in keys})

    def put_if_possible(self, entries: Mapping[Key, Entry]) -> Zone:
        """Put each entry that is not refused."""
        zone = self
        for key, entry in entries.items():
            try:
                zone = zone.put(entry.writer, key, entry.rrset)
            except RefusedError:
                continue
        return zone

    def only(self, *vias: Via) -> Zone:
        return replace(self, entries={key: entry for key, entry in self.entries.items() if entry.writer.via in vias})

    # `dns-api record`

    def add_values(self, writer: Writer, key: Key, rrset: RRset) -> Zone:
        if key in self.served:
            rrset = RRset(rrset.ttl, rrset.values | self.served[key].values)
        if key.type == "CNAME" and len(rrset.values) > 1:
            raise RefusedError("a name has only one CNAME")
        return self.put(writer, key, rrset)

    def set_values(self, writer: Writer, key: Key, rrset: RRset) -> Zone:
        """Replace the values. Addresses and a CNAME also replace each other."""
        replaced = [other for other in self.excluded_by(key) if {key.type, other.type} <= ADDRESS_TYPES]
        return self.remove(writer, replaced).put(writer, key, rrset)

    def delete_values(self, writer: Writer, key: Key, values: frozenset[str]) -> Zone:
        old = self.served[key]
        if kept := old.values - values:
            return self.put(writer, key, RRset(old.ttl, kept))
        return self.remove(writer, [key])

    # Views

    def seen_through(self, own: Records) -> Records:
        """Return the records of a view that includes this zone, and has the address and TXT records `own`."""

        def is_hidden(key: Key) -> bool:
            return any(
                key == other
                or key.excludes(other)
                or (key.name == other.name and {key.type, other.type} <= ADDRESS_TYPES)
                for other in own
            )

        return {**{key: rrset for key, rrset in self.declared.items() if not is_hidden(key)}, **own}

    # Whole zones

    def import_records(self, records: Records, *, prune: bool) -> Zone:
        """Converge on a zone file, skipping the names that others hold."""
        writer, zone = Writer(OWNER, Via.HAND), self
        if prune:
            zone = zone.remove(writer, [key for key in self.keys_of(writer) if key not in records])
        changed = {key: Entry(rrset, writer) for key, rrset in records.items() if not self.serves(key, rrset)}
        return zone.put_if_possible(changed)

    def roll_back(self, earlier: Zone, skipped: Collection[Key] = ()) -> Zone:
        """Restore the records that were written by hand, unless another writer now holds their names or hostnames."""
        wanted = {key: entry for key, entry in earlier.only(Via.HAND).entries.items() if key not in skipped}
        wanted |= {key: entry for key, entry in self.only(Via.HAND).entries.items() if key in skipped}
        staying = {key: entry for key, entry in wanted.items() if key in self.keys_of(entry.writer)}
        zone = replace(self, entries={**self.only(Via.SOURCE, Via.UPDATE).entries, **staying})
        # The owner can add to a tenant's hostname, so its records come last.
        return zone.put_if_possible(dict(sorted(wanted.items(), key=lambda item: item[1].writer.namespace == OWNER)))


def apply_update(records: Records, key: Key, *, delete: bool, add: RRset | None) -> Records:
    """Delete a record set, add to it, or both, as RFC 2136 section 3.4.2 describes."""
    result = dict(records)
    if delete:
        result.pop(key, None)
    is_ignored = key == Key("@", "CNAME") or any(key.excludes(other) for other in result)
    if add is None or is_ignored:
        return result
    kept = result[key].values if key in result and key.type != "CNAME" else frozenset()
    # A record that differs only in the case of its target is the same record, in a new spelling.
    added = lowercase_targets(key, add).values
    kept = frozenset(value for value in kept if key.type == "TXT" or value.lower() not in added)
    result[key] = RRset(add.ttl, add.values | kept)
    return result
