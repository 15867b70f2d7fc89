"""Resolution of an alias target from the records that the hosted provider publishes.

Resolvers do not see a private zone, and they return the previous provider's records until a domain has been moved.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import cached_property
from ipaddress import ip_address
from typing import Final

from controllers.providers.hosted.alias.lookup import ADDRESS_TYPES, Lookup, Lookups, combine_families, failure
from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.hosted.zoneunit.snapshot import RecordKey, SnapshotEntries
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX, Fqdn, NameTree, OwnerName, ancestors, owner_fqdn, relative_to
from lib.zonemodel.records import RecordType, encode_bodies
from lib.zonemodel.records.rdata import load_rdata

MAX_REDIRECTIONS: Final = 16
_IP_VERSIONS: Final = {RecordType.A: 4, RecordType.AAAA: 6}


@dataclass(frozen=True, slots=True)
class Route:
    """Where the addresses of a target come from. If neither field is set, a hosted zone has not been loaded yet.

    Attributes:
        lookups: The result, if the hosted zones determine it.
        external_name: Otherwise, the name to ask the resolvers for. CNAME records can make it differ from the target.
        domains: The domains at which a new snapshot can change the route, whether or not they are hosted now.
    """

    lookups: Lookups = field(default_factory=dict)
    external_name: str = ""
    domains: frozenset[str] = field(default=frozenset(), compare=False)


@dataclass(frozen=True)
class LoadedZone:
    """The published records of a Zone."""

    key: ObjectKey
    header: ZoneHeader
    entries: SnapshotEntries

    def is_delegated(self, name: OwnerName) -> bool:
        return name != APEX and any(self._has(each, RecordType.NS) for each in (name, *ancestors(name)))

    def redirection(self, name: OwnerName) -> str | None:
        """Return the absolute name that a DNAME above `name` or a CNAME at it leads to, if there is one."""
        domain = self.header.domain_name
        for above in () if name == APEX else (*ancestors(name), APEX):
            if dname := self.entries.get(RecordKey(above, RecordType.DNAME)):
                (rdata,) = encode_bodies(dname.record)
                target = load_rdata(RecordType.DNAME.code, rdata).target.to_text(omit_final_dot=True).lower()
                prefix = owner_fqdn(name, domain).removesuffix(owner_fqdn(OwnerName(above), domain))
                return f"{prefix}{target}"  # RFC 6672 section 2.2
        cname = self.entries.get(RecordKey(self._matching_owner(name), RecordType.CNAME))
        if cname is None or cname.record.cname is None:
            return None
        return cname.record.cname.target

    def addresses(self, name: OwnerName, record_type: RecordType) -> Lookup:
        owner = self._matching_owner(name)
        if entry := self.entries.get(RecordKey(owner, record_type)):
            found = [ip_address(rdata) for rdata in encode_bodies(entry.record)]
        else:
            found = [ip_address(text) for text in self._glue.get(owner, ())]
        return Lookup(tuple(sorted(str(each) for each in found if each.version == _IP_VERSIONS[record_type])))

    def _matching_owner(self, name: OwnerName) -> str:
        """Return the wildcard that answers for a name (RFC 4592), or else the name."""
        # The tree has every name in the zone and is built for each snapshot, so it is used only if it can matter.
        if self._leads_to_addresses(name):
            return name
        wildcards = ("*", *(f"*.{each}" for each in ancestors(name)))
        if not any(map(self._leads_to_addresses, wildcards)):
            return name
        return self._tree.matching_owner(name) or name

    def _leads_to_addresses(self, owner: str) -> bool:
        return any(self._has(owner, each) for each in (*ADDRESS_TYPES, RecordType.CNAME))

    def _has(self, owner: str, record_type: RecordType) -> bool:
        return RecordKey(owner, record_type) in self.entries

    @cached_property
    def _glue(self) -> dict[str, tuple[str, ...]]:
        """The addresses that the ZoneClass gives to the name servers inside the zone."""
        glue: dict[str, tuple[str, ...]] = {}
        for server in self.header.name_servers:
            if owner := relative_to(Fqdn(server.name), self.header.domain_name):
                glue[owner] = server.addresses
        return glue

    @cached_property
    def _tree(self) -> NameTree:
        return NameTree.from_owners([*self._glue, *(key.name for key in self.entries)])


@dataclass(frozen=True, slots=True)
class Requester:
    """The Zone and the namespace of an alias, which decide whose records it may follow."""

    zone: ObjectKey
    domain: Fqdn
    namespace: str

    def trusts(self, zone: ObjectKey, domain: str) -> bool:
        """Return whether a Zone speaks for its domain.

        Domain registration is not verified, so a tenant could create a Zone for `amazonaws.com` to redirect the aliases
        of others. A Zone below the alias's own needs its consent, and name servers answer from it in any case.
        """
        is_subdomain = relative_to(Fqdn(domain), self.domain) is not None
        return is_subdomain or zone.namespace in (self.zone.namespace, self.namespace)


class HostedZones:
    """The published records of all hosted zones. `published_zones` returns the Zones with a snapshot for a domain."""

    def __init__(self, published_zones: Callable[[str], Iterable[ObjectKey]]) -> None:
        self._published_zones = published_zones
        self._by_domain: dict[str, LoadedZone] = {}
        self._domains: dict[ObjectKey, str] = {}

    def load(self, zone: LoadedZone) -> bool:
        """Use a zone's records from now on, and return whether they may have changed."""
        domain = zone.header.domain_name
        old = self._by_domain.get(domain)
        is_unchanged = (
            old is not None and old.entries is zone.entries and (old.key, old.header) == (zone.key, zone.header)
        )
        if is_unchanged:
            return False
        self._by_domain[domain], self._domains[zone.key] = zone, domain
        return True

    def unload(self, key: ObjectKey) -> str | None:
        """Stop using a zone's records, and return its domain if they were in use."""
        domain = self._domains.pop(key, "")
        loaded = self._by_domain.get(domain)
        if loaded is None or loaded.key != key:  # Another Zone may have taken over the domain.
            return None
        del self._by_domain[domain]
        return domain

    def route(self, target: str, requester: Requester) -> Route:
        """Follow a target through the hosted zones, until it has addresses or leaves them."""
        name = target
        visited: set[str] = set()
        for _ in range(MAX_REDIRECTIONS):
            visited.update((name, *ancestors(name)))
            domains = frozenset(visited)
            domain = self._trusted_domain(name, requester)
            if domain is None:
                return Route(external_name=name, domains=domains)
            zone = self._by_domain.get(domain)
            if zone is None:
                return Route(domains=domains)

            owner = relative_to(Fqdn(name), Fqdn(domain)) or APEX
            if zone.is_delegated(owner):
                return Route(external_name=name, domains=domains)
            redirection = zone.redirection(owner)
            if redirection is None:
                return Route(combine_families([zone.addresses(owner, each) for each in ADDRESS_TYPES]), domains=domains)
            name = redirection
        return Route(failure("its CNAME records form a loop"), domains=frozenset(visited))

    def _trusted_domain(self, name: str, requester: Requester) -> str | None:
        """Return the domain of the closest hosted zone that contains a name, unless the requester does not trust it."""
        for domain in (name, *ancestors(name)):
            if domain == requester.domain:
                return domain  # It counts as hosted even before its first snapshot.
            loaded = self._by_domain.get(domain)
            zone = loaded.key if loaded else min(self._published_zones(domain), default=None)
            if zone is not None:
                return domain if requester.trusts(zone, domain) else None
        return None
