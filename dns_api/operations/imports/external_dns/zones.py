"""The zones of the instances: which they are, who owns their records, and what the values must say about them."""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cached_property
from typing import Final, override

from controllers.api.addresses import list_targets
from controllers.api.record_set import RecordSet
from controllers.api.zone import DELEGATING_TYPES
from controllers.api.zone_sources import HostnameFilter, allows_hostname
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.shared.account import Account, AccountZone, ListedZone
from controllers.providers.shared.lifecycle.holders import Holders
from controllers.providers.shared.lifecycle.model import Item, RemoteRecord
from controllers.providers.shared.lifecycle.peers import is_peer, set_identifier_of
from controllers.providers.shared.lifecycle.protocol import Codec
from controllers.providers.shared.lifecycle.registry import (
    HOST_TYPES,
    SHARED_OWNER_ID,
    Heir,
    Registry,
    find_imports,
    read_entries,
    without_releases,
)
from controllers.providers.shared.lifecycle.rrset import RRset
from controllers.providers.shared.ownership import ImportRegistry
from dns_api.operations.imports.external_dns.settings import WEBHOOK, Settings
from lib.base.private import is_private_target
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.hostname import hostnames_of
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn
from lib.zonemodel.records import RecordType

_HOST_TYPE_TAG: Final = re.compile(r"(?:a|cname)-")
_DEFAULT_TTL_S: Final = 300
_FIRST_WITH_AAAA_ALIASES: Final = (0, 16)


@dataclass(frozen=True, slots=True)
class Adoption:
    """A value of `--adopt`: a shell pattern for hostnames, and the namespace that gets them unless that is empty."""

    namespace: str
    pattern: str


class AdoptingRegistry(Registry):
    """A registry, and the shell patterns for the names that the user declares to be ours if they have no entry.

    A name that another owner may have registered under its own prefix must be listed literally.
    """

    def __init__(
        self, codec: Codec, records: Sequence[RemoteRecord], settings: ImportRegistry, patterns: Sequence[str] = ()
    ) -> None:
        super().__init__(codec, records, settings)
        self._patterns = patterns
        self._maybe_foreign: set[tuple[str, str]] = set()
        for record in records:
            if any(entry.owner != settings.owner_id for entry in read_entries(codec, record)):
                # Its prefix is unknown, so whatever follows a type can be the name of its record.
                names = (record.name[tag.end() :] for tag in _HOST_TYPE_TAG.finditer(record.name))
                self._maybe_foreign.update((name, set_identifier_of(codec, record)) for name in names)

    def is_ours(self, record: RemoteRecord) -> bool:
        """Return whether this cluster alone owns a record."""
        if owners := self.owners(record):
            return owners == {self._owner_id}
        if record.type not in HOST_TYPES:
            return False
        if (record.name, set_identifier_of(self.codec, record)) in self._maybe_foreign:
            return record.name in self._patterns
        return any(fnmatchcase(record.name, each) for each in self._patterns)


@dataclass(frozen=True, slots=True)
class GrantedName:
    """The types that a namespace may publish at a relative name."""

    namespace: str
    name: str
    types: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Request:
    """A RecordSet that a source would get if everything were granted, and the records that it would replace."""

    record_set: RecordSet
    item: Item
    source: str
    existing: Sequence[RemoteRecord]
    has_peers: bool

    @property
    def namespace(self) -> str:
        return self.record_set.meta.namespace

    @property
    def is_host(self) -> bool:
        return self.record_set.spec.type in HOST_TYPES


@dataclass(frozen=True, slots=True)
class Obstacle:
    """Why the request of a source is not carried out."""

    source: str
    message: str

    @override
    def __str__(self) -> str:
        return f"{self.source}: {self.message}"


@dataclass
class MigratedZone:
    """A zone, and the instances that write to it. `decide` fills in the attributes below.

    Attributes:
        granted: What the open grant does not cover.
        takeovers: By hostname, the namespace for records that the zone's own registry does not assign to it.
        defaults: The source defaults that the records show, and no flag does.
        obstacles: By hostname, why a source's request is not carried out.
        displaced: The RecordSets that give way, because their name is imported for another namespace.
        requested: The hostnames that sources request.
        is_absent: Returns whether the object of a registry entry is known not to exist. Set by the trial.
        repeat_tokens: Set by the trial if dns-api has managed the zone before.
        has_private_addresses: Whether the zone has a private address that a source requests. It is assumed
            until `decide` has run, so that the trial sees every request.
    """

    found: AccountZone
    listed: ListedZone
    account: Account
    writers: list[Settings]
    readers: list[AdoptingRegistry] = field(default_factory=list)
    granted: list[GrantedName] = field(default_factory=list)
    takeovers: dict[str, str] = field(default_factory=dict)
    defaults: Manifest = field(default_factory=dict)
    obstacles: dict[str, Obstacle] = field(default_factory=dict)
    displaced: set[ObjectKey] = field(default_factory=set)
    requested: set[str] = field(default_factory=set)
    is_absent: Callable[[str], bool] = lambda _: False
    repeat_tokens: Sequence[str] = ()
    has_private_addresses: bool = True

    @property
    def domain(self) -> Fqdn:
        return self.found.domain

    @property
    def codec(self) -> Codec:
        return self.account.provider.codec

    @property
    def records(self) -> Sequence[RemoteRecord]:
        return self.listed.listing.records

    @cached_property
    def hostnames(self) -> HostnameFilter:
        return HostnameFilter.model_validate(self.writers[0].build_zone_settings(self.domain).get("hostnames", {}))

    @property
    def namespaces(self) -> list[str]:
        """The namespaces that any writer reads. Empty means all."""
        if not all(each.namespaces for each in self.writers):
            return []
        return sorted({namespace for each in self.writers for namespace in each.namespaces})

    @property
    def open_types(self) -> list[str]:
        """The types of the open grant."""
        types = {kind for each in self.writers for kind in each.host_types}
        types.update(each.value for each in RecordType if self._is_managed(each))
        return sorted(types - DELEGATING_TYPES)

    def _has_private_address(self, request: Request) -> bool:
        """Return whether a source requests a private address or host, and the zone has those targets already."""
        is_private = any(map(is_private_target, list_targets(request.record_set.spec)))
        return is_private and self.codec.keeps_targets(request.item, request.existing)

    def _is_managed(self, kind: str) -> bool:
        return all(kind in each.managed_types for each in self.writers)

    def owners(self, record: RemoteRecord) -> set[str]:
        return {owner for each in self.readers for owner in each.owners(record)}

    def is_ours(self, record: RemoteRecord) -> bool:
        """Return whether the registry or `--adopt` says that a record is this cluster's."""
        own_ids = {each["ownerID"] for writer in self.writers for each in writer.registries}
        if not self.owners(record) <= own_ids or not allows_hostname(self.hostnames, record.name):
            return False
        # Without a registry, external-dns overwrites whatever a source requests.
        has_no_registry = all(each.flags.get("registry") == "noop" for each in self.writers)
        if has_no_registry and record.type in HOST_TYPES and record.name in self.requested:
            return True
        return any(each.is_ours(record) for each in self.readers)

    def find_holders(self, zone_namespace: str, items: Sequence[Item] = ()) -> Holders:
        """Label the records as the manager would after its import."""
        heirs = find_imports(self.codec, self.records, self.registries, self.hostnames, self.takeovers, self.is_absent)
        if not self.writers[0].is_tracked:
            heirs = without_releases(heirs)
        return Holders(self.codec, self.domain, self.listed.listing, zone_namespace, items, heirs, self.takeovers)

    @property
    def registries(self) -> list[ImportRegistry]:
        return [ImportRegistry.model_validate(each) for each in build_registries([self])]

    def decide(
        self,
        zone_namespace: str,
        record_sets: Iterable[RecordSet],
        sources: Mapping[ObjectKey, str],
        adoptions: Sequence[Adoption],
    ) -> None:
        """Derive the values from the RecordSets that the zone would get if it granted everything."""
        by_hostname = defaultdict(list)
        for each in record_sets:
            item = self._convert(each)
            matching = self.listed.listing.matching(item)
            # The other members of a routing policy are peers, which stay as they are.
            existing = [record for record in matching if not is_peer(self.codec, item, record)]
            by_hostname[item.name].append(
                Request(each, item, sources[each.key], existing, len(existing) < len(matching))
            )
        self.requested = set(by_hostname)
        published = (each for requests in by_hostname.values() for each in requests if each.existing)
        self.has_private_addresses = any(map(self._has_private_address, published))
        registered = self.find_holders(zone_namespace).heirs
        for hostname, requests in by_hostname.items():
            self._assign(hostname, requests, registered, adoptions)
        holders = self.find_holders(zone_namespace)
        for hostname, requests in by_hostname.items():
            for request in requests:
                self._review(hostname, request, holders)
        self.defaults = self._infer_defaults([each for requests in by_hostname.values() for each in requests])

    def hostname_of(self, name: str) -> str:
        return owner_fqdn(OwnerName(name), self.domain)

    def _convert(self, record_set: RecordSet) -> Item:
        identity = {"recordSetNamespace": record_set.meta.namespace, "recordSetName": record_set.meta.name}
        source = UnitRecordSet.model_validate(record_set.spec.dump() | identity | {"observedGeneration": 1})
        return self.codec.convert(source, self.domain)

    def _assign(
        self, hostname: str, requests: Sequence[Request], heirs: Mapping[str, Heir], adoptions: Sequence[Adoption]
    ) -> None:
        """Name the namespace of a host whose records are ours, if the user has or if only one namespace requests it."""
        requests = [each for each in requests if each.is_host]
        existing = self._find_replaced_hosts(hostname, requests)
        # A takeover replaces every address type, so all must be ours.
        if not existing or not all(map(self.is_ours, existing)):
            return
        adopters = _find_adopters(hostname, requests, adoptions)
        is_contested = _is_contested(requests, existing, heirs)
        is_assigned = all(_has_named_heir(each, heirs) for each in existing)
        if is_assigned and not is_contested and not adopters:
            return
        namespace = self._choose_namespace(requests, existing, adopters, is_contested=is_contested)
        if namespace is None:
            return
        if adopters or all(map(self._is_proven, existing)) or self._keeps_answer(namespace, requests, existing):
            self.takeovers[hostname] = namespace

    def _choose_namespace(
        self, requests: Sequence[Request], existing: Sequence[RemoteRecord], adopters: set[str], *, is_contested: bool
    ) -> str | None:
        """Return the only candidate for a hostname, or None if the user has to choose.

        The user's choice overrides the registry, which overrides the requests. If that leaves several namespaces for a
        contested hostname, the candidates are the namespaces whose targets the records already have.
        """
        requesters = {each.namespace for each in requests}
        candidates = adopters or self._find_registered_namespaces(existing, requesters) or requesters
        if len(candidates) > 1 and is_contested:
            candidates = {each for each in requesters if self._keeps_answer(each, requests, existing)}
        return next(iter(candidates)) if len(candidates) == 1 else None

    def _hosts_at(self, hostname: str) -> list[RemoteRecord]:
        return [each for each in self.listed.listing.at_name(hostname) if each.type in HOST_TYPES]

    def _find_replaced_hosts(self, hostname: str, requests: Sequence[Request]) -> list[RemoteRecord]:
        """Return the addresses and CNAMEs that any request would replace. Other members of a routing policy stay."""
        hosts = self._hosts_at(hostname)
        return [each for each in hosts if any(not is_peer(self.codec, request.item, each) for request in requests)]

    def _is_proven(self, record: RemoteRecord) -> bool:
        """Return whether one of our records is registered, and not under the default owner ID, which clusters share."""
        owners = self.owners(record)
        return bool(owners) and SHARED_OWNER_ID not in owners

    def _keeps_answer(self, namespace: str, requests: Sequence[Request], existing: Sequence[RemoteRecord]) -> bool:
        """Return whether a namespace asks for the targets that these records have."""
        own = (each for each in requests if each.namespace == namespace and each.existing)
        kept = {
            record.id for each in own if self.codec.keeps_targets(each.item, each.existing) for record in each.existing
        }
        return all(each.id in kept for each in existing)

    def _find_registered_namespaces(self, records: Sequence[RemoteRecord], requesters: set[str]) -> set[str]:
        """Return the namespaces that the registry entries of these records name, unless they have left the hostname."""
        namespaces = {namespace for reader in self.readers for each in records for namespace in reader.namespaces(each)}
        resources = (resource for reader in self.readers for each in records for resource in reader.resources(each))
        return namespaces & requesters if all(map(self.is_absent, resources)) else namespaces - {""}

    def _review(self, hostname: str, request: Request, holders: Holders) -> None:
        """Grant a request if it needs that and external-dns has honored it, or note why it is refused."""
        affected = self._find_affected(hostname, request)
        named = [each for each in affected if _has_named_heir(each, holders.heirs)]
        if rival := self._find_rival(hostname, request, named, holders):
            self.displaced.add(request.record_set.key)
            obstacle = f"The name goes to the namespace {rival}, unless you add {_adopt_option(hostname, request)}."
        else:
            obstacle = self._find_obstacle(hostname, request, _find_foreign(request, affected, holders))
        if obstacle:
            self.obstacles.setdefault(hostname, Obstacle(request.source, obstacle))
        elif any(_is_refused(request, each, holders) for each in named) or self._needs_listing(request, holders):
            self.granted.append(self._grant(hostname, request))

    def _find_affected(self, hostname: str, request: Request) -> Sequence[RemoteRecord]:
        """Return the records that a request would replace or take traffic from, as a new AAAA does from an A."""
        adds_address_type = request.is_host and not request.existing and not request.has_peers
        return self._hosts_at(hostname) if adds_address_type else request.existing

    def _find_rival(
        self, hostname: str, request: Request, named: Sequence[RemoteRecord], holders: Holders
    ) -> str | None:
        """Return the other namespace that gets the name instead of a request, if there is one.

        A takeover decides for addresses and CNAMEs. Otherwise, the request loses only if it may take none of `named`,
        the affected records that are imported for a namespace.
        """
        if request.is_host and hostname in self.takeovers:
            winner = self.takeovers[hostname]
        elif named and all(_is_refused(request, each, holders) for each in named):
            winner = min(holders.heirs[each.id].namespace for each in named)
        else:
            return None
        return None if winner == request.namespace else winner

    def _find_obstacle(self, hostname: str, request: Request, not_imported: Sequence[RemoteRecord]) -> str:
        kind = request.record_set.spec.type
        # Any tenant can leave a DNSEndpoint for NS or MX records that external-dns ignores.
        if kind not in HOST_TYPES and not self._is_managed(kind):
            return f"external-dns does not manage {kind} records. To grant them, extend --managed-record-types."
        if not not_imported:
            return ""
        if kind not in HOST_TYPES or any(map(self.owners, not_imported)):
            return "Its request is refused."
        return f"If the records are this object's, add {_adopt_option(hostname, request)}."

    def _needs_listing(self, request: Request, holders: Holders) -> bool:
        """Return whether the open grant would refuse a request, because it delegates or shares its name."""
        spec = request.record_set.spec
        if request.has_peers or spec.type in DELEGATING_TYPES:
            return True
        if spec.type in HOST_TYPES or not request.existing:
            return False
        # A takeover can name the namespace only for addresses and CNAMEs.
        if not all(holders.heirs[each.id].namespace for each in request.existing):
            return True
        # For example, external-dns maintains the MX records of an apex whose address was made by hand.
        names = map(self.hostname_of, {spec.name, *hostnames_of(spec.name, spec.type)})
        hosts = [each for name in names for each in self._hosts_at(name)]
        return not all(self._holder_name(each, holders) == request.namespace for each in hosts)

    def _holder_name(self, record: RemoteRecord, holders: Holders) -> str | None:
        heir = holders.heirs.get(record.id)
        return self.takeovers.get(record.name, heir.namespace if heir is not None else None)

    def _grant(self, hostname: str, request: Request) -> GrantedName:
        """Grant a RecordSet's type. A host may later change between addresses and a CNAME, unless others have those."""
        spec = request.record_set.spec
        types = {str(spec.type)}
        if types <= HOST_TYPES:
            types |= HOST_TYPES - {
                each.type for each in self.listed.listing.at_name(hostname) if not self.is_ours(each)
            }
        return GrantedName(request.namespace, spec.name, tuple(sorted(types)))

    def _infer_defaults(self, requests: Sequence[Request]) -> Manifest:
        settings = self.writers[0]
        if settings.provider == "route53" and settings.instance.is_older_than(_FIRST_WITH_AAAA_ALIASES):
            has_ipv6 = any(each.type == "AAAA" and self.is_ours(each) for each in self.records)
            return {} if has_ipv6 else {"addressFamilies": ["IPv4"]}
        if settings.provider != WEBHOOK:
            return {}
        # external-dns sends no TTL unless the source has one, so the service has chosen these.
        unset = [each for each in requests if each.record_set.spec.ttl == _DEFAULT_TTL_S]
        records = [record for each in unset for record in each.existing if self.is_ours(record)]
        ttls = Counter(each.ttl_s for each in records if isinstance(each, RRset) and each.ttl_s)
        usual_s = max(ttls, key=ttls.__getitem__, default=_DEFAULT_TTL_S)
        return {} if usual_s == _DEFAULT_TTL_S else {"ttl": usual_s}


def _find_adopters(hostname: str, requests: Sequence[Request], adoptions: Sequence[Adoption]) -> set[str]:
    """Return the namespaces that request a hostname and that the user has named for that hostname with `--adopt`."""
    named = {each.namespace for each in adoptions if fnmatchcase(hostname, each.pattern)}
    return named & {each.namespace for each in requests}


def _is_contested(requests: Sequence[Request], records: Sequence[RemoteRecord], heirs: Mapping[str, Heir]) -> bool:
    """Return whether several namespaces request a hostname that its registered source has left."""
    requesters = {each.namespace for each in requests}
    return len(requesters) > 1 and any(heirs[each.id].is_released for each in records if each.id in heirs)


def _has_named_heir(record: RemoteRecord, heirs: Mapping[str, Heir]) -> bool:
    return record.id in heirs and bool(heirs[record.id].namespace)


def _is_refused(request: Request, record: RemoteRecord, holders: Holders) -> bool:
    holder = holders.holder_of(record)
    return holder is not None and holders.refuses(request.item, holder)


def _find_foreign(request: Request, affected: Sequence[RemoteRecord], holders: Holders) -> list[RemoteRecord]:
    """Return the affected records that are not imported, and beside which the request may not be published."""
    not_imported = (each for each in affected if each.id not in holders.heirs)
    return [each for each in not_imported if not holders.may_stand_beside(request.item, each)]


def _adopt_option(hostname: str, request: Request) -> str:
    return f"--adopt '{request.namespace}/{hostname}'"


def build_registries(zones: Sequence[MigratedZone]) -> list[Manifest]:
    """Return `importRegistries` for zones that have the same writers."""
    registries = [each for writer in zones[0].writers for each in writer.registries]
    if tokens := sorted({token for zone in zones for token in zone.repeat_tokens}):
        registries[0]["repeatTokens"] = tokens
    return registries


@dataclass(frozen=True, slots=True)
class Entry:
    """The zones of an item of the chart's `zones`, which share a ZoneClass. The only item has an empty name."""

    name: str
    zones: Sequence[MigratedZone]

    @property
    def settings(self) -> Settings:
        return self.zones[0].writers[0]

    @property
    def account(self) -> Account:
        return self.zones[0].account


def zone_name(domain: str, entry_name: str) -> str:
    return f"{domain}-{entry_name}" if entry_name else domain


def number_repeats(names: Iterable[str]) -> Iterator[str]:
    """Make names unique by appending -2, -3 and so on."""
    taken: set[str] = set()
    for name in names:
        unique, number = name, 1
        while unique in taken:
            number += 1
            unique = f"{name}-{number}"
        taken.add(unique)
        yield unique


def group_zones(zones: Sequence[MigratedZone], adoptions: Sequence[Adoption]) -> list[Entry]:
    """Group zones by their writers and visibility, and read their registries. Each group has a domain only once."""
    groups = defaultdict(list)
    views: Counter[object] = Counter()
    for zone in zones:
        kind = (tuple(each.name for each in zone.writers), zone.found.is_private)
        views[kind, zone.domain] += 1
        groups[kind, views[kind, zone.domain]].append(zone)
    names = []
    for group in groups.values():
        _read_registries(group, [each.pattern for each in adoptions])
        name = group[0].writers[0].name
        names.append(
            f"{name.removesuffix('-private')}-private" if group[0].found.is_private and name != "private" else name
        )
    if len(names) == 1:
        names = [""]
    return list(map(Entry, number_repeats(names), groups.values(), strict=True))


def _read_registries(zones: Sequence[MigratedZone], patterns: Sequence[str]) -> None:
    # The entry of a zone's apex has a name beside the apex, and is therefore in the parent zone.
    records = [record for zone in zones for record in zone.records]
    for each in zones[0].registries:
        reader = AdoptingRegistry(zones[0].codec, records, each, patterns)
        for zone in zones:
            zone.readers.append(reader)
