"""The Zones and records that the user can read, as the clients of one view see them. Nothing here does I/O."""

import shlex
from collections.abc import Collection, Iterable, Sequence

from controllers.api.server_group import group_in, is_private
from controllers.api.traits import traits_of
from controllers.api.zone_tree import is_visible
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.reader import is_partial
from dns_api.operations.read.store import Record, group_by_zone
from lib.base.spelling import find_similar_name
from lib.zonemodel.name import Fqdn, NameTree, OwnerName, ancestors, owner_fqdn, relative_to


class ZoneRecords:
    """The readable RecordSets of one Zone, by absolute name."""

    def __init__(self, zone: StoredZone, records: Iterable[Record]) -> None:
        self.zone = zone
        self.key = zone.key
        self.domain = zone.domain
        self.server_group = group_in(zone.provider_data)
        self.is_private = is_private(zone.provider_data)
        self._by_name: dict[str, list[Record]] = {}
        for record in records:
            self._by_name.setdefault(record.fqdn, []).append(record)
        self._tree: NameTree | None = None

    @property
    def is_complete(self) -> bool:
        """Whether these are all records. At most providers, a zone can have records without a RecordSet."""
        return traits_of(self.zone.spec.provider.name).has_only_declared_records and self.zone.is_readable

    @property
    def has_all_delegations(self) -> bool:
        """Whether no NS record can come from a primary server or from a namespace that the user cannot read."""
        return self.is_complete and not is_secondary_or_catalog(self.zone) and not self.zone.spec.allowed_record_sets

    @property
    def is_editable(self) -> bool:
        """Whether the `record` commands change what the zone serves."""
        return not is_secondary_or_catalog(self.zone) and not traits_of(self.zone.spec.provider.name).is_written_by_hand

    def declared(self, name: str) -> list[Record]:
        """Return the RecordSets with exactly this name, including rejected and disabled ones."""
        return self._by_name.get(name, [])

    def published(self, name: str) -> list[Record]:
        return [each for each in self.declared(name) if not each.is_unpublished]

    def find(self, name: str, record_type: str) -> Record | None:
        return next((each for each in self.published(name) if each.type == record_type), None)

    def answering(self, name: str) -> list[Record]:
        """Return the records that answer for a name: its own, those of a wildcard, or a DNAME above it."""
        for above in reversed(ancestors(name)):
            if dname := self.find(above, "DNAME"):
                return [dname]
        if own := self.published(name):
            return own  # The tree is needed only to find a wildcard, and building it reads every record's status.
        if self._tree is None:
            servers = (each.rstrip(".").lower() for each in self.zone.status.name_servers)
            names = [*filter(self.published, self._by_name), *servers]
            self._tree = NameTree.from_owners(filter(None, (relative_to(Fqdn(each), self.domain) for each in names)))
        owner = self._tree.matching_owner(relative_to(Fqdn(name), self.domain) or "")
        return self.published(owner_fqdn(OwnerName(owner), self.domain)) if owner else []

    def find_similar(self, name: str, types: Collection[str]) -> str | None:
        """Return a name with one of `types` or a CNAME, of which `name` is probably a misspelling."""
        return find_similar_name(
            name, self.domain, lambda other: any(self.find(other, each) for each in (*types, "CNAME"))
        )

    def command(self, verb: str, *arguments: str) -> str:
        """Return a `dns-api record` command for this Zone, in backticks."""
        return f"`{shlex.join(['dns-api', 'record', verb, *arguments, '--zone', str(self.key)])}`"


class Directory:
    """Zones that the user can read, with all views of their domains."""

    def __init__(self, zones: Sequence[StoredZone], records: Iterable[Record]) -> None:
        self._by_domain: dict[str, list[ZoneRecords]] = {}
        self.add(zones, records)

    def add(self, zones: Sequence[StoredZone], records: Iterable[Record]) -> None:
        members = group_by_zone(records)
        for zone in zones:
            indexed = ZoneRecords(zone, members[zone.key])
            self._by_domain.setdefault(indexed.domain, []).append(indexed)

    def views_of(self, domain: str) -> list[ZoneRecords]:
        return self._by_domain.get(domain, [])

    def choose(self, domain: str, start: StoredZone | None) -> ZoneRecords | None:
        """Return the Zone for a domain that the clients of `start` get: that of its server group, or a public one."""
        if start is None:
            return next((each for each in self.views_of(domain) if not each.server_group), None)
        group = group_in(start.provider_data)

        def likeness(candidate: ZoneRecords) -> tuple[bool, ...]:
            zone = candidate.zone
            return (
                candidate.key == start.key,
                candidate.server_group == group,
                bool(zone.status.name_servers),
                zone.spec.provider.name == start.spec.provider.name,
                candidate.key.namespace == start.key.namespace,
            )

        candidates = [each for each in self.views_of(domain) if is_visible(each.server_group, group)]
        return max(candidates, key=likeness, default=None)

    def find_private(self, name: str, start: StoredZone | None) -> ZoneRecords | None:
        """Return the closest private cloud zone that answers for a name to the clients of `start`, if any."""
        enclosing = (self.choose(domain, start) for domain in (name, *ancestors(name)))
        return next((each for each in enclosing if each is not None and each.is_private), None)


def owner_of(record: Record) -> str:
    """Name the object, and so the team, that has a record."""
    if record.owner is None:
        return f"RecordSet {record.key}"
    return record.owner.name if is_partial(record.manifest) else f"RecordSet {record.key} from {record.owner.name}"


def advise(record: Record | None, fix: str) -> str:
    """Return `fix`, unless something manages the record and would undo it."""
    return fix if record is None or record.owner is None else record.owner.hint
