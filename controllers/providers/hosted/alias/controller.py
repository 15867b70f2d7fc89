"""Conversion of `options.alias` RecordSets into ordinary A and AAAA records.

An unresolved alias has no snapshot entry, so it keeps its published addresses. This also holds after a restart.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.zone_unit import ZoneUnit
from controllers.probe.address import Address
from controllers.probe.client import DnsClient
from controllers.providers.hosted.alias.hosted_zones import HostedZones, LoadedZone, Requester, Route
from controllers.providers.hosted.alias.lookup import ADDRESS_TYPES, Lookups, has_private_address, is_cluster_name
from controllers.providers.hosted.alias.refresher import ExternalTarget, TargetRefresher
from controllers.providers.hosted.config import Intervals
from controllers.providers.hosted.zoneunit.snapshot import DesiredRecordSet, DesiredRecordSets, NameCache, build_desired
from controllers.providers.hosted.zoneunit.view import PublishDecision
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType

PAUSED: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED, "The alias is not being refreshed. See the Zone's conditions."
)
STILL_SERVED: Final = "Any previous addresses are still served."


@dataclass(frozen=True, slots=True)
class AliasPolicy:
    """How the aliases of a zone are resolved.

    The manager's resolvers usually know the cluster's Services and private networks, which tenants must not publish or
    explore. Private addresses are therefore limited to the namespaces of the Zone and the ZoneClass. Cluster names are
    limited to that of the ZoneClass, because a tenant can create its own Zone with a shared class.

    Attributes:
        resolvers: Empty selects the system resolvers, and None pauses resolution.
        allow_internal: Whether every namespace may use cluster names and private addresses.
        group: The server group. Targets are never resolved from the zones of another group, which may be private.
    """

    zone: ObjectKey
    domain: Fqdn
    class_namespace: str
    resolvers: tuple[Address, ...] | None
    allow_internal: bool
    group: str = DEFAULT_SERVER_GROUP

    @classmethod
    def build(cls, main: ZoneUnit, decision: PublishDecision, group: str) -> AliasPolicy:
        zone = main.spec.zone
        return cls(
            zone.place_key,
            Fqdn(zone.domain_name),
            zone.zone_class_ref.key.namespace,
            decision.resolvers,
            decision.allow_internal_alias_targets,
            group,
        )

    def allows_name(self, namespace: str, name: str) -> bool:
        if self.allow_internal or namespace == self.class_namespace:
            return True
        return not is_cluster_name(name)

    def allows_addresses(self, namespace: str, lookups: Lookups) -> bool:
        if self.allow_internal or namespace in (self.class_namespace, self.zone.namespace):
            return True
        return not has_private_address(lookups)


@dataclass(frozen=True, slots=True)
class _Alias:
    """An alias target, as one namespace uses it. Lookups use the privileges and the budget of `proven_tenant`."""

    namespace: str
    proven_tenant: str
    target: str


@dataclass(slots=True)
class _ZoneAliases:
    """The aliases of a zone. `resolved` caches the result for `parts` until a route or a lookup changes."""

    policy: AliasPolicy
    parts: tuple[DesiredRecordSets, ...] = ()
    routes: dict[_Alias, Route] = field(default_factory=dict)
    resolved: tuple[DesiredRecordSets, ...] | None = None
    target_names: NameCache = field(default_factory=lambda: NameCache(_alias_target))
    address_owners: tuple[NameCache, ...] = field(default_factory=lambda: tuple(map(_owners_of, ADDRESS_TYPES)))

    @property
    def domains(self) -> set[str]:
        """The domains at which a new snapshot can change a route."""
        return set[str]().union(*(route.domains for route in self.routes.values()))

    def external_target(self, alias: _Alias) -> ExternalTarget | None:
        """Return what to ask the resolvers for an alias, or None if they need not or must not be asked."""
        policy, name = self.policy, self.routes[alias].external_name
        if not name or policy.resolvers is None:
            return None
        # Even the difference between two errors would reveal which Services exist.
        if not policy.allows_name(alias.proven_tenant, name):
            return None
        return ExternalTarget(policy.zone, alias.proven_tenant, name, policy.resolvers)

    def has_both_families(self, name: str) -> bool:
        """Return whether a name has both an A and an AAAA RecordSet."""
        return all(any(name in names for names in owners.get(self.parts)) for owners in self.address_owners)


class AliasResolver:
    """The addresses of all aliases. It calls `notify` with a zone when they change.

    `published_zones` returns the Zones that have a snapshot for a server group and a domain.
    """

    def __init__(
        self,
        client: DnsClient,
        published_zones: Callable[[str, str], Iterable[ObjectKey]],
        notify: Callable[[ObjectKey], None],
        intervals: Intervals,
    ) -> None:
        self._notify = notify
        self._published_zones = published_zones
        self._hosted: dict[str, HostedZones] = {}
        self._refresher = TargetRefresher(client, self._invalidate, intervals)
        self._zones: dict[ObjectKey, _ZoneAliases] = {}
        self._dependents: dict[str, set[ObjectKey]] = {}  # The zones that have each domain among their `domains`.
        self.controller = self._refresher.controller

    def apply(self, policy: AliasPolicy, parts: tuple[DesiredRecordSets, ...]) -> tuple[DesiredRecordSets, ...]:
        """Return `parts` with the known addresses of their aliases, and start resolving new targets."""
        zone = self._zones.setdefault(policy.zone, _ZoneAliases(policy))
        if zone.resolved is not None and zone.policy == policy and zone.parts == parts:
            return zone.resolved
        zone.policy, zone.parts = policy, parts

        # A part without aliases stays the same object, so that the caches further on can skip it.
        with_aliases = {index for index, names in enumerate(zone.target_names.get(parts)) if names}
        aliases = {alias for index in with_aliases for item in parts[index] if (alias := _alias_of(item, policy))}
        self._update_routes(zone, aliases)
        resolved = list(parts)
        for index in with_aliases:
            resolved[index] = tuple(self._with_addresses(zone, item) for item in parts[index])
        zone.resolved = tuple(resolved)
        return zone.resolved

    def is_resolving(self, key: ObjectKey) -> bool:
        """Return whether the resolvers have yet to answer, or to fail, for a target in the zone's last `apply`."""
        zone = self._zones[key]
        targets = filter(None, map(zone.external_target, zone.routes))
        return not all(map(self._refresher.get, targets))

    def record_publication(self, published: LoadedZone, group: str = DEFAULT_SERVER_GROUP) -> None:
        """Resolve the targets in a zone from its newly published records."""
        if self._zones_of(group).load(published):
            self._reroute_dependents(published.header.domain_name)

    def forget(self, key: ObjectKey) -> None:
        """Drop the aliases and the records of a zone that is no longer published."""
        if zone := self._zones.pop(key, None):
            self._update_routes(zone, ())
        for hosted in list(self._hosted.values()):
            if domain := hosted.unload(key):
                self._reroute_dependents(domain)

    def _zones_of(self, group: str) -> HostedZones:
        if group not in self._hosted:
            self._hosted[group] = HostedZones(partial(self._published_zones, group))
        return self._hosted[group]

    def _reroute_dependents(self, domain: str) -> None:
        for key in list(self._dependents.get(domain, ())):
            zone = self._zones[key]
            before = zone.routes
            self._update_routes(zone, before)
            if zone.routes != before:
                self._invalidate(key)

    def _invalidate(self, key: ObjectKey) -> None:
        self._zones[key].resolved = None
        self._notify(key)

    def _update_routes(self, zone: _ZoneAliases, aliases: Iterable[_Alias]) -> None:
        """Route a zone's aliases, and follow the hosted zones and external names that they lead to."""
        key, old_domains = zone.policy.zone, zone.domains
        zone.routes = {
            alias: self._zones_of(zone.policy.group).route(
                alias.target, Requester(key, zone.policy.domain, alias.namespace)
            )
            for alias in aliases
        }
        new_domains = zone.domains
        for domain in new_domains - old_domains:
            self._dependents.setdefault(domain, set()).add(key)
        for domain in old_domains - new_domains:
            self._dependents[domain].remove(key)
            if not self._dependents[domain]:
                del self._dependents[domain]
        self._refresher.track(key, {target for alias in zone.routes if (target := zone.external_target(alias))})

    def _with_addresses(self, zone: _ZoneAliases, item: DesiredRecordSet) -> DesiredRecordSet:
        alias, source = _alias_of(item, zone.policy), item.source
        if alias is None:
            return item
        addresses = self._find_addresses(zone, alias, source.type)
        if isinstance(addresses, ConditionResult):
            return _unresolved(item, addresses)
        if addresses:
            body = {source.type.field: source.type.model.build_body(addresses)}
            return replace(build_desired(source.model_copy(update=body), zone.policy.domain), source=source)
        if zone.has_both_families(source.name):
            return replace(item, entry=None, error="")  # The other RecordSet keeps the name resolving.
        message = (
            f"Alias target {alias.target} has no {source.type} records. {STILL_SERVED} "
            "Change the target, or declare both an A and an AAAA RecordSet."
        )
        return _unresolved(item, condition_false(Reason.PROVIDER_UNAVAILABLE, message))

    def _find_addresses(
        self, zone: _ZoneAliases, alias: _Alias, record_type: RecordType
    ) -> tuple[str, ...] | ConditionResult:
        """Return an alias's addresses of one family, or the Programmed condition that says why they are unknown."""
        if zone.policy.resolvers is None:
            return PAUSED
        route = zone.routes[alias]
        lookups = route.lookups  # The hosted zones are published already, so they have nothing to hide.
        if route.external_name:
            target = zone.external_target(alias)
            if target is None:
                return _internal_target(alias)
            lookups = self._refresher.get(target)
            if not zone.policy.allows_addresses(alias.namespace, lookups):
                return _internal_target(alias)

        lookup = lookups.get(record_type)
        if lookup is None:
            return condition_false(Reason.PROVIDER_CHANGE_PENDING, f"Resolving alias target {alias.target}.")
        if lookup.error:
            source = "the ZoneClass's resolvers" if route.external_name else "the target's records in its hosted Zone"
            return condition_false(
                Reason.PROVIDER_UNAVAILABLE,
                f"Cannot resolve alias target {alias.target}: {lookup.error}. {STILL_SERVED} "
                f"Check spec.options.alias.dnsName and {source}.",
            )
        return lookup.addresses


def _internal_target(alias: _Alias) -> ConditionResult:
    return condition_false(
        Reason.PROVIDER_INVALID_REQUEST,
        f"Alias target {alias.target} is a cluster name or has a private address, which namespace {alias.namespace} "
        f"must not publish. {STILL_SERVED} Use a public target, or set allowInternalAliasTargets in the ZoneClass.",
    )


def _unresolved(item: DesiredRecordSet, problem: ConditionResult) -> DesiredRecordSet:
    return replace(item, entry=None, error=problem.message, unresolved=problem)


def _alias_of(item: DesiredRecordSet, policy: AliasPolicy) -> _Alias | None:
    source, target = item.source, _alias_target(item)
    if not target:
        return None
    return _Alias(source.tenant, source.proven_tenant(policy.zone.namespace, policy.class_namespace), target)


def _alias_target(item: DesiredRecordSet) -> str | None:
    source = item.source
    if source.deletion_requested or source.type not in ADDRESS_TYPES:
        return None
    match source.options:
        case {"alias": {"dnsName": str(name)}}:
            return name.removesuffix(".")
    return None


def _owners_of(record_type: RecordType) -> NameCache:
    def select(item: DesiredRecordSet) -> str | None:
        source = item.source
        return source.name if source.type is record_type and not source.deletion_requested else None

    return NameCache(select)
