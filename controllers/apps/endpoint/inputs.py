"""The cached objects that decide the RecordSets of one hostname."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import takewhile
from typing import Any, Final

from controllers.api.condition import Reason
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
from controllers.api.record_set import RecordSet, accepted_reason
from controllers.api.server_group import group_of_class
from controllers.api.source_history import current_settings
from controllers.api.ttl import default_ttl_s
from controllers.api.zone import Zone, find_zone_rejection, is_usable
from controllers.api.zone_sources import SourceSettings
from controllers.api.zone_tree import Servers
from controllers.apps.endpoint.selection import (
    Placement,
    SourceRequest,
    deciding_zones,
    domain_suffixes,
    leave_to_child,
    place,
)
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, read_skipped_hostnames
from kube.informer import Informer
from kube.objects import ObjectKey
from zonemodel.name import Fqdn, OwnerName, ancestors, owner_fqdn

DOMAIN_INDEX: Final = "endpoint/domain"
OWNER_INDEX: Final = "endpoint/owner"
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


class HostnameKey(ObjectKey):
    """The namespace of a hostname's sources, and the hostname. As an ObjectKey, it shares a work queue by namespace."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class EndpointInformers:
    """Informers for the endpoint API group."""

    endpoints: Informer[EndpointRecordSet]
    capabilities: Informer[EndpointProviderCapability]

    @classmethod
    def create(cls, context: AppContext) -> EndpointInformers:
        """Create the informers and add indexes to the shared ones. Call this before starting any informer."""
        endpoints = Informer(context.client, ENDPOINT_RECORD_SETS, parse_endpoint_record_set)
        endpoints.add_index(SUFFIX_INDEX, _requested_domains)
        endpoints.add_index(NAMESPACE_INDEX, lambda endpoint: (endpoint.meta.namespace,))
        endpoints.add_index(HOSTNAME_INDEX, endpoint_hostnames)
        endpoints.add_index(REQUEST_INDEX, lambda endpoint: endpoint.spec.hostnames)
        endpoints.add_index(WEIGHTED_INDEX, weighted_hostnames)
        context.record_sets.add_index(HOSTNAME_INDEX, generated_hostnames)
        capabilities = Informer(context.client, ENDPOINT_PROVIDER_CAPABILITIES, parse_endpoint_provider_capability)
        capabilities.add_index(CAPABILITY_INDEX, lambda capability: (capability.spec.provider,))
        context.zones.add_index(DOMAIN_INDEX, lambda zone: (zone.spec.domain_name,))
        context.record_sets.add_index(OWNER_INDEX, lambda each: filter(None, [owner_key(each)]))
        context.record_sets.add_index(RECORD_KEY_INDEX, lambda each: (record_key(each),))
        return cls(endpoints, capabilities)


@dataclass(frozen=True, slots=True)
class HostnameInputs:
    """A hostname of one namespace, and the objects that its RecordSets depend on.

    Attributes:
        sources: The EndpointRecordSets that list the hostname and are not terminating. They share its RecordSets.
        record_sets: The generated RecordSets, in all Zones.
        namespace: Where new RecordSets are created.
        grantees: The labels of each namespace that needs a grant, or None if the Namespace is not cached yet.
    """

    key: HostnameKey
    sources: Sequence[EndpointRecordSet]
    record_sets: Sequence[RecordSet]
    namespace: str
    grantees: Mapping[str, Mapping[str, str] | None]
    context: AppContext
    informers: EndpointInformers
    placed: dict[ObjectKey, Placement] = field(default_factory=dict)
    seen_zones: dict[ObjectKey, Zone | None] = field(default_factory=dict)
    seen_domains: dict[str, list[Zone]] = field(default_factory=dict)
    seen_children: dict[ObjectKey, Sequence[Zone]] = field(default_factory=dict)
    seen_published: dict[ObjectKey, bool] = field(default_factory=dict)

    @property
    def hostname(self) -> str:
        return self.key.name

    @property
    def owner(self) -> EndpointRecordSet:
        """The source that the RecordSets' labels are to name. When it leaves, they are relabeled, not deleted."""
        return self.sources[0]

    def labeled_owner(self, record_set: RecordSet) -> EndpointRecordSet | None:
        """Return the source that a RecordSet's labels name now. It may no longer list the hostname."""
        key = owner_key(record_set)
        return self.informers.endpoints.get(key) if key is not None else None

    def default_ttl_s(self, zone: Zone) -> int:
        return default_ttl_s(self.context.zone_classes.get(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace)))

    def servers_of(self, zone: Zone) -> Servers:
        """Return who serves a Zone. The server group is unknown while the Zone's class is missing."""
        zone_class = self.context.zone_classes.get(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace))
        return Servers.of_zone(zone, group_of_class(zone_class) if zone_class is not None else None)

    def parameters_of(self, zone: Zone) -> Mapping[str, Any]:
        """Return the parameters of a Zone's class, or none if that is missing."""
        zone_class = self.context.zone_classes.get(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace))
        return (zone_class.spec.parameters if zone_class is not None else None) or {}

    def is_published(self, record_set: RecordSet) -> bool:
        """Return whether a RecordSet has records in its ZoneUnit. The result stays the same for the whole reconcile."""
        if record_set.key not in self.seen_published:
            self.seen_published[record_set.key] = self.context.is_published(record_set)
        return self.seen_published[record_set.key]

    def is_requested(self) -> bool:
        """Return whether a source in this namespace asks for the hostname, even if it has no address for it."""
        for owner in filter(None, map(self.labeled_owner, self.record_sets)):
            if not owner.deleting and len(read_skipped_hostnames(owner)) == MAX_SKIPPED_HOSTNAMES:
                return True  # The list may be cut off.
        nearby = self.informers.endpoints.by_index(SUFFIX_INDEX, self.hostname.removeprefix("*."))
        live = (each for each in nearby if each.meta.namespace == self.key.namespace and not each.deleting)
        return any(self.hostname in _requested_hostnames(each) for each in live)

    def may_have_unread_source(self) -> bool:
        """Return whether a source in this namespace has not been read yet, and may turn out to request the hostname."""
        return any(each.may_request(self.key.namespace, [self.hostname]) for each in self.context.backlogs)

    def placements(self) -> list[Placement]:
        """Return the decisions of the Zones that may publish the hostname, nearest and oldest first."""
        return [self.placement(zone) for zone in deciding_zones(self.hostname, self.zones_for_domain)]

    def placement(self, zone: Zone) -> Placement:
        """Return what a Zone publishes for the hostname. The result stays the same for the whole reconcile."""
        if zone.key not in self.placed:
            if (child := self.find_child_in_other_view(zone)) is not None:
                self.placed[zone.key] = leave_to_child(zone, child, self.source_requests())
            else:
                self.placed[zone.key] = place(
                    zone, self.zones_for_domain(zone.spec.domain_name), self.source_requests()
                )
        return self.placed[zone.key]

    def find_child_in_other_view(self, zone: Zone) -> Zone | None:
        """Return the Zone that has taken the hostname from `zone`, if the clients of `zone` cannot get to it."""
        deciding = deciding_zones(self.hostname, self.zones_for_domain)
        is_deciding = any(each.key == zone.key for each in deciding)
        candidates = [] if is_deciding else deciding
        # A parent decides in place of a rejected child, but must not publish the addresses of the child's view.
        candidates += self._rejected_below(zone)
        if not candidates:
            return None
        children = {each.key for each in self._children_in_other_views(zone)}
        return next((each for each in candidates if each.key in children), None)

    def _rejected_below(self, zone: Zone) -> list[Zone]:
        """Return the rejected Zones that are closer to the hostname than `zone`."""
        closer = takewhile(lambda domain: domain != zone.spec.domain_name, domain_suffixes(self.hostname))
        return [each for domain in closer for each in self.zones_for_domain(domain) if find_zone_rejection(each)]

    def _children_in_other_views(self, zone: Zone) -> Sequence[Zone]:
        if zone.key not in self.seen_children:
            self.seen_children[zone.key] = self.context.children_in_other_views(zone)
        return self.seen_children[zone.key]

    def source_requests(self) -> list[SourceRequest]:
        return [SourceRequest.of(each, self.hostname) for each in self.sources]

    def settings_of(self, zone: Zone) -> SourceSettings:
        """Return the settings by which a Zone selects sources."""
        return current_settings(zone, self.zones_for_domain(zone.spec.domain_name))

    def removing_settings_of(self, zone: Zone) -> SourceSettings:
        """Return all settings that can take names from a Zone. This scans the Zones below it."""
        views = self.zones_for_domain(zone.spec.domain_name)
        return current_settings(zone, views, self._children_in_other_views(zone))

    def weighted_namespaces(self) -> set[str]:
        """Return the namespaces that request weighted members for the hostname."""
        return {key.namespace for key in self.informers.endpoints.keys_by_index(WEIGHTED_INDEX, self.hostname)}

    def placement_for(self, namespace: str, zone: Zone) -> Placement:
        """Return what another namespace requests for the hostname in a Zone."""
        endpoints = self.informers.endpoints.by_index(HOSTNAME_INDEX, (namespace, self.hostname))
        oldest_first = sorted(endpoints, key=lambda each: (each.meta.creation_timestamp, each.key))
        requests = [SourceRequest.of(each, self.hostname) for each in oldest_first]
        return place(zone, self.zones_for_domain(zone.spec.domain_name), requests)

    def is_unwanted(self, record_set: RecordSet) -> bool:
        """Return whether no source lists the hostname, or the RecordSet's Zone takes nothing from those that do."""
        if not self.sources:
            return True
        zone = self.zone_for(record_set)
        return zone is not None and is_usable(zone) and self.placement(zone).is_vacant

    def zones_for_domain(self, domain: str) -> list[Zone]:
        """Return the allowed Zones of a domain as this reconcile first saw them.

        Otherwise a RecordSet could be annotated with the settings of a new view, as if those had selected it.
        """
        if domain not in self.seen_domains:
            zones = (self.zone(each.key) for each in allowed_zones(self.context, domain))
            self.seen_domains[domain] = list(filter(None, zones))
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

    def find_invalid_zone(self) -> ObjectKey | None:
        """Return a Zone that cannot be decoded, and has the records of the hostname or would get its first ones."""
        if not self.context.zones.undecodable:
            return None
        if self.record_sets:
            zones = (zone for zone, _ in map(record_key, self.record_sets))
            return next((each for each in zones if each in self.context.zones.undecodable), None)
        invalid = self.context.invalid_zones_by_domain()
        for domain in domain_suffixes(self.hostname):
            if self.zones_for_domain(domain):
                return None
            if domain in invalid:
                return invalid[domain]
        return None

    def record_set(self, name: str) -> RecordSet | None:
        """Look up a RecordSet in the target namespace, regardless of its owner."""
        return self.context.record_sets.get(ObjectKey(self.namespace, name))


def gather(
    context: AppContext, informers: EndpointInformers, key: HostnameKey, namespace: str | None
) -> HostnameInputs:
    """Read a hostname's inputs from the caches. `namespace` overrides the namespace of its RecordSets."""
    target_namespace = namespace or key.namespace
    record_sets = [each for each in _find_labeled(context, key) if is_trusted(each, context, namespace)]
    sources = _order_sources(context, informers.endpoints.by_index(HOSTNAME_INDEX, key), record_sets, target_namespace)
    namespaces = {name: context.namespaces.get(ObjectKey("", name)) for name in (key.namespace, target_namespace)}
    grantees = {name: meta.labels if meta is not None else None for name, meta in namespaces.items()}
    return HostnameInputs(key, sources, record_sets, target_namespace, grantees, context, informers)


def _find_labeled(context: AppContext, key: HostnameKey) -> list[RecordSet]:
    """Look a hostname's RecordSets up by their annotation and by their Zone, because either can be missing."""
    candidates = context.record_sets.by_index(HOSTNAME_INDEX, key)
    for domain in (key.name, *ancestors(key.name)):
        name = "@" if key.name == domain else key.name.removesuffix(f".{domain}")
        for zone in context.zones.keys_by_index(DOMAIN_INDEX, domain):
            candidates += context.record_sets.by_index(RECORD_KEY_INDEX, (zone, name))
    found = {each.key: each for each in candidates if hostname_key(each, context) == key}
    return [each for _, each in sorted(found.items())]


def is_trusted(record_set: RecordSet, context: AppContext, namespace: str | None) -> bool:
    """Anyone can forge the owner labels. A RecordSet elsewhere matters only if it is left from an earlier `namespace`."""
    expected = (record_set.meta.labels[OWNER_NAMESPACE_LABEL], namespace)
    return record_set.meta.namespace in expected or context.is_published(record_set)


def allowed_zones(context: AppContext, domain: str) -> list[Zone]:
    """Return the Zones of a domain, except those that the authority rule denies."""
    return [each for each in context.zones.by_index(DOMAIN_INDEX, domain) if not context.is_denied(each)]


def _order_sources(
    context: AppContext, endpoints: Iterable[EndpointRecordSet], generated: Iterable[RecordSet], target_namespace: str
) -> list[EndpointRecordSet]:
    """Put the endpoint that already owns a hostname's records first, so that they keep their owner, then the oldest."""
    owners = {
        owner_key(each)
        for each in generated
        if each.meta.namespace == target_namespace and not each.deleting and not lost_conflict(each, context)
    }
    return sorted(endpoints, key=lambda each: (each.key not in owners, each.meta.creation_timestamp, each.key))


def hostname_key(record_set: RecordSet, context: AppContext) -> HostnameKey | None:
    """Return the key of a generated RecordSet. Its name is empty if both the Zone and the annotation are missing."""
    owner = owner_key(record_set)
    if owner is None:
        return None
    zone_key, name = record_key(record_set)
    if (zone := context.zones.get(zone_key)) is not None:
        return HostnameKey(owner.namespace, owner_fqdn(OwnerName(name), Fqdn(zone.spec.domain_name)))
    return HostnameKey(owner.namespace, record_set.meta.annotations.get(HOSTNAME_ANNOTATION, ""))


def hostname_keys(record_sets: Iterable[RecordSet], context: AppContext) -> list[HostnameKey]:
    return [key for each in record_sets if (key := hostname_key(each, context)) is not None]


def record_key(record_set: RecordSet) -> tuple[ObjectKey, str]:
    """Return a RecordSet's Zone key and relative name."""
    return record_set.spec.zone_ref.resolve_key(record_set.meta.namespace), record_set.spec.name


def owner_key(record_set: RecordSet) -> ObjectKey | None:
    """Return the key of the EndpointRecordSet that generated a RecordSet, if any."""
    labels = record_set.meta.labels
    namespace, name = labels.get(OWNER_NAMESPACE_LABEL), labels.get(OWNER_NAME_LABEL)
    if labels.get(MANAGED_BY_LABEL) != ENDPOINT_MANAGER or not namespace or not name:
        return None
    return ObjectKey(namespace, name)


def endpoint_hostnames(endpoint: EndpointRecordSet) -> list[HostnameKey]:
    return [HostnameKey(endpoint.meta.namespace, name) for name in endpoint.spec.hostnames if not endpoint.deleting]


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


def _requested_hostnames(endpoint: EndpointRecordSet) -> list[str]:
    """Include the skipped hostnames, which have a state only while a Zone contains them."""
    return [*endpoint.spec.hostnames, *(each.hostname for each in read_skipped_hostnames(endpoint))]


def _requested_domains(endpoint: EndpointRecordSet) -> set[str]:
    return {domain for hostname in _requested_hostnames(endpoint) for domain in domain_suffixes(hostname)}
