"""The cached objects that an EndpointRecordSet reconcile reads."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from controllers.api.condition import ConditionType, Reason, find_condition
from controllers.api.endpoint import (
    EndpointProviderCapability,
    EndpointRecordSet,
    parse_endpoint_provider_capability,
    parse_endpoint_record_set,
)
from controllers.api.endpoint_group import (
    ENDPOINT_MANAGER,
    ENDPOINT_PROVIDER_CAPABILITIES,
    ENDPOINT_RECORD_SETS,
    HOSTNAME_ANNOTATION,
    MANAGED_BY_LABEL,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
)
from controllers.api.meta import ProviderRef
from controllers.api.provider import ProviderVersion
from controllers.api.record_set import RecordSet
from controllers.api.source_history import current_settings
from controllers.api.ttl import default_ttl_s
from controllers.api.zone import Zone
from controllers.api.zone_sources import PRIVATE_NETWORKS, SourceSettings, is_in_networks
from controllers.api.zone_unit import is_published, items_of
from controllers.apps.endpoint.selection import (
    Claim,
    Placement,
    deciding_zones,
    domain_suffixes,
    is_usable,
    place,
)
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, read_skipped_hostnames
from kube.informer import Informer
from kube.objects import ObjectKey

DOMAIN_INDEX: Final = "endpoint/domain"
OWNER_INDEX: Final = "endpoint/owner"
OWNED_ZONE_INDEX: Final = "endpoint/zone"
RECORD_KEY_INDEX: Final = "endpoint/record-key"
SUFFIX_INDEX: Final = "endpoint/suffix"
NAMESPACE_INDEX: Final = "endpoint/namespace"
HOSTNAME_INDEX: Final = "endpoint/hostname"
"""Index of endpoints and their RecordSets by (endpoint namespace, hostname)."""
REQUEST_INDEX: Final = "endpoint/request"
"""Index of the endpoints of all namespaces by hostname."""
WEIGHTED_INDEX: Final = "endpoint/weighted"
"""Index of endpoints by the hostnames for which they have weighted members."""
CAPABILITY_INDEX: Final = "endpoint/provider"


@dataclass(frozen=True, slots=True)
class EndpointInformers:
    """Informers for the endpoint API group."""

    endpoints: Informer[EndpointRecordSet]
    capabilities: Informer[EndpointProviderCapability]

    @classmethod
    def create(cls, context: AppContext) -> EndpointInformers:
        """Create the informers and add indexes to the shared ones. Call this before starting any informer."""
        endpoints = Informer(context.client, ENDPOINT_RECORD_SETS, parse_endpoint_record_set)
        endpoints.add_index(SUFFIX_INDEX, lambda endpoint: _domains(_requested_hostnames(endpoint)))
        endpoints.add_index(NAMESPACE_INDEX, lambda endpoint: (endpoint.meta.namespace,))
        endpoints.add_index(HOSTNAME_INDEX, endpoint_hostnames)
        endpoints.add_index(REQUEST_INDEX, lambda endpoint: endpoint.spec.hostnames)
        endpoints.add_index(WEIGHTED_INDEX, weighted_hostnames)
        context.record_sets.add_index(HOSTNAME_INDEX, generated_hostnames)
        capabilities = Informer(context.client, ENDPOINT_PROVIDER_CAPABILITIES, parse_endpoint_provider_capability)
        capabilities.add_index(CAPABILITY_INDEX, lambda capability: (capability.spec.provider,))
        context.zones.add_index(DOMAIN_INDEX, lambda zone: (zone.spec.domain_name,))
        context.record_sets.add_index(OWNER_INDEX, _owners)
        context.record_sets.add_index(OWNED_ZONE_INDEX, _owned_zones)
        context.record_sets.add_index(RECORD_KEY_INDEX, lambda each: (record_key(each),))
        return cls(endpoints, capabilities)


@dataclass(frozen=True, slots=True)
class EndpointInputs:
    """An EndpointRecordSet and the objects that its RecordSets depend on.

    `by_hostname` holds the generated RecordSets, and `namespace` is where new ones are created. `grantees`
    maps each namespace that needs a grant from the Zone to its labels, or to None if the Namespace is not cached
    yet.

    The endpoints of one namespace that list a hostname share its RecordSets. `members` lists them. The first one
    owns and writes the RecordSets in all Zones. When it leaves, the next one relabels them, so the records are never
    deleted.
    """

    key: ObjectKey
    endpoint: EndpointRecordSet | None
    members: Mapping[str, Sequence[EndpointRecordSet]]
    by_hostname: Mapping[str | None, Sequence[RecordSet]]
    namespace: str
    grantees: Mapping[str, Mapping[str, str] | None]
    context: AppContext
    informers: EndpointInformers
    placed: dict[tuple[str, ObjectKey], Placement] = field(default_factory=dict)
    seen_zones: dict[ObjectKey, Zone | None] = field(default_factory=dict)
    seen_domains: dict[str, list[Zone]] = field(default_factory=dict)
    seen_settings: dict[ObjectKey, SourceSettings] = field(default_factory=dict)
    seen_addresses: dict[str, bool] = field(default_factory=dict)
    seen_names: dict[tuple[ObjectKey, str], set[str]] = field(default_factory=dict)

    @property
    def live_endpoint(self) -> EndpointRecordSet | None:
        """The endpoint, or None if it is deleted or terminating."""
        return None if self.endpoint is None or self.endpoint.deleting else self.endpoint

    def default_ttl_s(self, zone: Zone) -> int:
        return default_ttl_s(self.context.zone_classes.get(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace)))

    def parameters_of(self, zone: Zone) -> Mapping[str, Any]:
        """Return the parameters of a Zone's class, or none if that is missing."""
        zone_class = self.context.zone_classes.get(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace))
        return (zone_class.spec.parameters if zone_class is not None else None) or {}

    def is_private_address(self, address: str) -> bool:
        """Return whether an IP address is private. Hundreds of hostnames can share it, so it is parsed once."""
        if address not in self.seen_addresses:
            self.seen_addresses[address] = is_in_networks(address, PRIVATE_NETWORKS)
        return self.seen_addresses[address]

    def is_published(self, record_set: RecordSet) -> bool:
        """Do the same as `AppContext.is_published`, without scanning the whole zone for each of many hostnames."""
        zone, _ = record_key(record_set)
        parts = []
        for unit in self.context.units_of(zone):
            version = (unit.key, unit.meta.resource_version)
            if version not in self.seen_names:
                self.seen_names[version] = {each.record_set_name for each in unit.spec.record_sets}
            if record_set.meta.name in self.seen_names[version]:
                parts.append(unit)
        return is_published(record_set, items_of(parts))

    def is_requested(self, hostname: str) -> bool:
        """Return whether a source in this namespace asks for a hostname, even if it has no address for it."""
        own = self.live_endpoint
        if own is not None and len(read_skipped_hostnames(own)) == MAX_SKIPPED_HOSTNAMES:
            return True  # The list may be cut off.
        nearby = self.informers.endpoints.by_index(SUFFIX_INDEX, hostname.removeprefix("*."))
        live = (each for each in nearby if each.meta.namespace == self.key.namespace and not each.deleting)
        return any(hostname in _requested_hostnames(each) for each in live)

    def owner(self, hostname: str) -> EndpointRecordSet:
        return self.members[hostname][0]

    def is_writer(self, hostname: str | None) -> bool:
        """Return whether this endpoint is responsible for the hostname's RecordSets."""
        members = self.members.get(hostname or "")
        return not members or members[0].key == self.key

    def placements(self, hostname: str) -> list[Placement]:
        """Return the decisions of the Zones that may publish a hostname, nearest and oldest first."""
        zones = deciding_zones(hostname, self.zones_for_domain)
        return [self.placement(hostname, zone) for zone in zones]

    def placement(self, hostname: str, zone: Zone) -> Placement:
        """Return what a Zone publishes for a hostname. The result stays the same for the whole reconcile."""
        key = (hostname, zone.key)
        if key not in self.placed:
            self.placed[key] = place(zone, self.zones_for_domain(zone.spec.domain_name), self.claims(hostname))
        return self.placed[key]

    def claims(self, hostname: str) -> list[Claim]:
        return [Claim.of(each, hostname) for each in self.members.get(hostname, ())]

    def settings_of(self, zone: Zone) -> SourceSettings:
        """Return the settings that a Zone's placements follow from."""
        if zone.key not in self.seen_settings:
            self.seen_settings[zone.key] = current_settings(zone, self.zones_for_domain(zone.spec.domain_name))
        return self.seen_settings[zone.key]

    def weighted_namespaces(self, hostname: str) -> set[str]:
        """Return the namespaces that request weighted members for a hostname."""
        return {key.namespace for key in self.informers.endpoints.keys_by_index(WEIGHTED_INDEX, hostname)}

    def placement_for(self, namespace: str, hostname: str, zone: Zone) -> Placement:
        """Return what another namespace requests for a hostname in a Zone."""
        endpoints = self.informers.endpoints.by_index(HOSTNAME_INDEX, (namespace, hostname))
        oldest_first = sorted(endpoints, key=lambda each: (each.meta.creation_timestamp, each.key))
        claims = [Claim.of(each, hostname) for each in oldest_first]
        return place(zone, self.zones_for_domain(zone.spec.domain_name), claims)

    def is_unwanted(self, hostname: str, record_set: RecordSet) -> bool:
        """Return whether no endpoint has the hostname published in the RecordSet's Zone any more."""
        if not self.members.get(hostname):
            return True
        zone = self.zone_for(record_set)
        return zone is not None and is_usable(zone) and self.placement(hostname, zone).is_vacant

    def zones_for_domain(self, domain: str) -> list[Zone]:
        """Return the Zones of a domain, except those that the authority rule denies.

        The result stays the same for the whole reconcile. Otherwise a RecordSet could be annotated with the settings of
        a view that has just appeared, as if those had selected it.
        """
        if domain not in self.seen_domains:
            zones = (self.zone(each.key) for each in self.context.zones.by_index(DOMAIN_INDEX, domain))
            self.seen_domains[domain] = [
                each for each in zones if each is not None and not self.context.is_denied(each)
            ]
        return list(self.seen_domains[domain])

    def capabilities_for(self, provider: ProviderRef) -> list[EndpointProviderCapability]:
        return self.informers.capabilities.by_index(CAPABILITY_INDEX, provider)

    def provider_version(self, ref: ProviderRef) -> ProviderVersion | None:
        provider = self.context.providers.get(ObjectKey("", ref.name))
        versions = provider.spec.versions if provider is not None else ()
        return next((version for version in versions if version.name == ref.version), None)

    def zone(self, key: ObjectKey) -> Zone | None:
        """Return a Zone as this reconcile first saw it.

        The cache can change between planning and deleting. A Zone that is accepted in the meantime has no plan, so its
        RecordSets would appear to have moved elsewhere.
        """
        if key not in self.seen_zones:
            self.seen_zones[key] = self.context.zones.get(key)
        return self.seen_zones[key]

    def zone_for(self, record_set: RecordSet) -> Zone | None:
        return self.zone(record_set.spec.zone_ref.resolve_key(record_set.meta.namespace))

    def find_invalid_zone(self, hostname: str) -> ObjectKey | None:
        """Return a Zone that cannot be decoded, and has the records of a hostname or would get its first ones."""
        if not self.context.zones.undecodable:
            return None
        if record_sets := self.record_sets_for(hostname):
            zones = (zone for zone, _ in map(record_key, record_sets))
            return next((each for each in zones if each in self.context.zones.undecodable), None)
        invalid = self.context.invalid_zones_by_domain()
        for domain in domain_suffixes(hostname):
            if self.zones_for_domain(domain):
                return None
            if domain in invalid:
                return invalid[domain]
        return None

    def record_sets_for(self, hostname: str) -> Sequence[RecordSet]:
        return self.by_hostname.get(hostname, ())

    def record_set(self, name: str) -> RecordSet | None:
        """Look up a RecordSet in the target namespace, regardless of its owner."""
        return self.context.record_sets.get(ObjectKey(self.namespace, name))


def gather(context: AppContext, informers: EndpointInformers, key: ObjectKey, namespace: str | None) -> EndpointInputs:
    """Read an endpoint's inputs from the caches. `namespace` overrides the namespace of its RecordSets."""
    target_namespace = namespace or key.namespace
    endpoint = informers.endpoints.get(key)
    hostnames = endpoint.spec.hostnames if endpoint is not None else ()
    by_hostname = _find_generated(context, key, hostnames, target_namespace)
    members = {}
    for hostname in filter(None, {*hostnames, *by_hostname}):
        candidates = informers.endpoints.by_index(HOSTNAME_INDEX, (key.namespace, hostname))
        members[hostname] = _order_members(context, candidates, by_hostname.get(hostname, ()), target_namespace)
    grantees = {}
    for name in (key.namespace, target_namespace):
        meta = context.namespaces.get(ObjectKey("", name))
        grantees[name] = meta.labels if meta is not None else None
    return EndpointInputs(
        key=key,
        endpoint=endpoint,
        members=members,
        by_hostname=by_hostname,
        namespace=target_namespace,
        grantees=grantees,
        context=context,
        informers=informers,
    )


def _find_generated(
    context: AppContext, key: ObjectKey, hostnames: Iterable[str], target_namespace: str
) -> dict[str | None, list[RecordSet]]:
    """Return, by hostname, the RecordSets that an endpoint owns or shares with others in its namespace."""
    found = {}
    for each in context.record_sets.by_index(OWNER_INDEX, key):
        # Anyone can forge the owner labels. A RecordSet elsewhere matters only if it is left from an earlier setting.
        if each.meta.namespace in (key.namespace, target_namespace) or context.is_published(each):
            found[each.key] = each
    for hostname in hostnames:
        for each in context.record_sets.by_index(HOSTNAME_INDEX, (key.namespace, hostname)):
            # The index is built from labels and an annotation, which anyone can forge on their own RecordSets.
            if each.meta.namespace == target_namespace and record_set_hostname(each, context.zones) == hostname:
                found[each.key] = each
    by_hostname: dict[str | None, list[RecordSet]] = {}
    for _, each in sorted(found.items()):
        by_hostname.setdefault(record_set_hostname(each, context.zones), []).append(each)
    return by_hostname


def _order_members(
    context: AppContext, endpoints: Iterable[EndpointRecordSet], generated: Iterable[RecordSet], target_namespace: str
) -> list[EndpointRecordSet]:
    """Put the endpoint that already owns a hostname's records first, so that they keep their owner, then the oldest."""
    owners = {
        owner_key(each)
        for each in generated
        if each.meta.namespace == target_namespace and not each.deleting and not lost_conflict(each, context)
    }
    return sorted(endpoints, key=lambda each: (each.key not in owners, each.meta.creation_timestamp, each.key))


def record_set_hostname(record_set: RecordSet, zones: Informer[Zone]) -> str | None:
    """Return a RecordSet's absolute name, falling back to its hostname annotation if the Zone is missing."""
    zone = zones.get(record_set.spec.zone_ref.resolve_key(record_set.meta.namespace))
    if zone is None:
        return record_set.meta.annotations.get(HOSTNAME_ANNOTATION)
    return absolute_name(record_set.spec.name, zone)


def record_key(record_set: RecordSet) -> tuple[ObjectKey, str]:
    """Return a RecordSet's Zone key and relative name."""
    return record_set.spec.zone_ref.resolve_key(record_set.meta.namespace), record_set.spec.name


def absolute_name(name: str, zone: Zone) -> str:
    domain = zone.spec.domain_name
    return domain if name == "@" else f"{name}.{domain}"


def owner_key(record_set: RecordSet) -> ObjectKey | None:
    """Return the key of the EndpointRecordSet that generated a RecordSet, if any."""
    labels = record_set.meta.labels
    namespace, name = labels.get(OWNER_NAMESPACE_LABEL), labels.get(OWNER_NAME_LABEL)
    if labels.get(MANAGED_BY_LABEL) != ENDPOINT_MANAGER or not namespace or not name:
        return None
    return ObjectKey(namespace, name)


def endpoint_hostnames(endpoint: EndpointRecordSet) -> list[tuple[str, str]]:
    return [(endpoint.meta.namespace, name) for name in endpoint.spec.hostnames if not endpoint.deleting]


def weighted_hostnames(endpoint: EndpointRecordSet) -> list[str]:
    return [each.hostname for each in endpoint.spec.overrides or () if each.options.is_weighted]


def generated_hostnames(record_set: RecordSet) -> list[tuple[str, str]]:
    owner = owner_key(record_set)
    return [(owner.namespace, record_set.meta.annotations.get(HOSTNAME_ANNOTATION, ""))] if owner else []


def lost_conflict(existing: RecordSet, context: AppContext) -> bool:
    """Return whether the RecordSet was never published because another one owns its name."""
    return has_conflict(existing) and not context.is_published(existing)


def waiting_for(record_set: RecordSet, context: AppContext) -> list[RecordSet]:
    """Return the other RecordSets with the same name in the Zone that report a conflict."""
    others = context.record_sets.by_index(RECORD_KEY_INDEX, record_key(record_set))
    return [each for each in others if each.key != record_set.key and has_conflict(each)]


def has_conflict(record_set: RecordSet) -> bool:
    return accepted_reason(record_set) == Reason.RECORD_SET_CONFLICT


def accepted_reason(record_set: RecordSet) -> str | None:
    accepted = find_condition(record_set.status.conditions, ConditionType.ACCEPTED)
    return accepted.reason if accepted is not None else None


def _owners(record_set: RecordSet) -> tuple[ObjectKey, ...]:
    owner = owner_key(record_set)
    return (owner,) if owner is not None else ()


def _owned_zones(record_set: RecordSet) -> tuple[ObjectKey, ...]:
    owned = owner_key(record_set) is not None
    return (record_set.spec.zone_ref.resolve_key(record_set.meta.namespace),) if owned else ()


def _requested_hostnames(endpoint: EndpointRecordSet) -> list[str]:
    """Include the skipped hostnames, which have a state only while a Zone contains them."""
    return [*endpoint.spec.hostnames, *(each.hostname for each in read_skipped_hostnames(endpoint))]


def _domains(hostnames: Iterable[str]) -> set[str]:
    return {domain for hostname in hostnames for domain in domain_suffixes(hostname)}
