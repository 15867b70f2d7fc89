"""Read from the informer caches the objects that determine the RecordSets of one hostname."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import takewhile
from typing import Any, Final

from controllers.api.condition import AWAITS_NAME_REASONS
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
from controllers.api.source_history import current_settings
from controllers.api.ttl import default_ttl_s
from controllers.api.zone import Zone, covers_child, find_zone_rejection, is_usable
from controllers.api.zone_sources import SourceSettings
from controllers.api.zone_tree import Link, Servers, find_link, trusts, view_of_delegation
from controllers.apps.endpoint.precedent import Precedent
from controllers.apps.endpoint.selection import Placement, Placer, deciding_zones, domain_suffixes, leave_to_child
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, read_skipped_hostnames
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, OwnerName, ancestors, owner_fqdn, relative_to
from lib.zonemodel.records import RecordType

DOMAIN_INDEX: Final = "endpoint/domain"
OWNER_INDEX: Final = "endpoint/owner"
RECORD_KEY_INDEX: Final = "endpoint/record-key"
GENERATED_INDEX: Final = "endpoint/generated"
"""Index of generated RecordSets by the key of their Zone."""
SUFFIX_INDEX: Final = "endpoint/suffix"
NAMESPACE_INDEX: Final = "endpoint/namespace"
HOSTNAME_INDEX: Final = "endpoint/hostname"
"""Index of EndpointRecordSets and of generated RecordSets, by the source's namespace and the hostname."""
REQUEST_INDEX: Final = "endpoint/request"
"""Index of the EndpointRecordSets of all namespaces, by each hostname in their spec."""
WEIGHTED_INDEX: Final = "endpoint/weighted"
"""Index of EndpointRecordSets by each hostname for which they request weighted routing."""
CAPABILITY_INDEX: Final = "endpoint/provider"


class HostnameKey(ObjectKey):
    """The key of one reconcile: `namespace` is the namespace of the sources, and `name` is the hostname.

    It is an ObjectKey because the work queue limits how many ObjectKeys of one namespace are processed at a time.
    """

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
        context.record_sets.add_index(GENERATED_INDEX, lambda each: (record_key(each)[0],) if owner_key(each) else ())
        return cls(endpoints, capabilities)


@dataclass(frozen=True, slots=True)
class HostnameInputs:
    """The cached objects for one reconcile of a hostname, as requested by the sources of one namespace.

    Attributes:
        sources: The EndpointRecordSets that list the hostname and are not terminating. They share one set of
            RecordSets.
        record_sets: The RecordSets that were generated for this hostname and these sources' namespace, in all Zones.
        namespace: The namespace in which new RecordSets are created.
        grantees: The labels of the sources' namespace and of `namespace`, both of which need a grant from the Zone. The
            value is None for a Namespace that is not cached yet.
    """

    key: HostnameKey
    sources: Sequence[EndpointRecordSet]
    record_sets: Sequence[RecordSet]
    namespace: str
    grantees: Mapping[str, Mapping[str, str] | None]
    context: AppContext
    informers: EndpointInformers
    placed: dict[ObjectKey, Placement] = field(default_factory=dict)
    placers: dict[str, Placer] = field(default_factory=dict)
    seen_zones: dict[ObjectKey, Zone | None] = field(default_factory=dict)
    seen_domains: dict[str, list[Zone]] = field(default_factory=dict)
    seen_children: dict[ObjectKey, Sequence[Zone]] = field(default_factory=dict)
    seen_published: dict[ObjectKey, bool] = field(default_factory=dict)

    @property
    def hostname(self) -> str:
        return self.key.name

    @property
    def owner(self) -> EndpointRecordSet:
        """The EndpointRecordSet that the owner labels of the hostname's RecordSets should name.

        If that object stops listing the hostname while another source remains, the RecordSets only get new labels.
        """
        return self.sources[0]

    def labeled_owner(self, record_set: RecordSet) -> EndpointRecordSet | None:
        """Return the EndpointRecordSet that a RecordSet's owner labels name, even if it has dropped the hostname."""
        key = owner_key(record_set)
        return self.informers.endpoints.get(key) if key is not None else None

    def default_ttl_s(self, zone: Zone) -> int:
        return default_ttl_s(self.context.class_of(zone))

    def servers_of(self, zone: Zone) -> Servers:
        return self.context.servers_of(zone)

    def parameters_of(self, zone: Zone) -> Mapping[str, Any]:
        """Return `spec.parameters` of a Zone's ZoneClass, or an empty mapping if the ZoneClass is missing."""
        zone_class = self.context.class_of(zone)
        return (zone_class.spec.parameters if zone_class is not None else None) or {}

    def is_published(self, record_set: RecordSet) -> bool:
        """Return whether a RecordSet has an item in its zone's ZoneUnit. The result is cached for this reconcile."""
        if record_set.key not in self.seen_published:
            self.seen_published[record_set.key] = self.context.is_published(record_set)
        return self.seen_published[record_set.key]

    def has_generated_records(self, zone: ObjectKey) -> bool:
        """Return whether a Zone has RecordSets for any source."""
        return bool(self.context.record_sets.keys_by_index(GENERATED_INDEX, zone))

    def record_sets_at_name(self, zone: Zone, name: str | None = None) -> list[RecordSet]:
        """Return the RecordSets of all namespaces that a Zone has for an absolute name, by default the hostname."""
        relative = relative_to(Fqdn(name or self.hostname), Fqdn(zone.spec.domain_name))
        return self.context.record_sets.by_index(RECORD_KEY_INDEX, (zone.key, relative))

    def link_to(self, child: Zone, parent: Zone) -> Link:
        """Return how the clients of a parent Zone reach a child Zone."""
        at_cut = self.record_sets_at_name(parent, child.spec.domain_name)
        has_cut = any(each.spec.type is RecordType.NS for each in at_cut)
        return find_link(self.servers_of(parent), self.servers_of(child), view_of_delegation(child), has_cut=has_cut)

    def precedent_in(self, zone: Zone) -> Precedent:
        return Precedent(zone, self.servers_of(zone), self)

    def is_requested(self) -> bool:
        """Return whether any source in this namespace still requests the hostname.

        A hostname also counts if the source controller had to skip it, for example because the source has no address.
        """
        owners = {each.key: each for each in filter(None, map(self.labeled_owner, self.record_sets))}
        for owner in owners.values():
            if not owner.deleting and len(read_skipped_hostnames(owner)) == MAX_SKIPPED_HOSTNAMES:
                # The annotation that lists the skipped hostnames is full, so this hostname may have been cut off.
                return True
        nearby = self.informers.endpoints.by_index(SUFFIX_INDEX, self.hostname.removeprefix("*."))
        live = (each for each in nearby if each.meta.namespace == self.key.namespace and not each.deleting)
        return any(self.hostname in _requested_hostnames(each) for each in live)

    def may_have_unread_source(self) -> bool:
        """Return whether a source object in this namespace may request the hostname, but has not been processed yet.

        The EndpointRecordSet of such an object can be missing or out of date, so `sources` may be incomplete.
        """
        return any(each.may_request(self.key.namespace, [self.hostname]) for each in self.context.backlogs)

    def placements(self) -> list[Placement]:
        """Evaluate the sources in each Zone that may publish the hostname, the nearest and oldest Zone first."""
        return [self.placement(zone) for zone in deciding_zones(self.hostname, self.zones_for_domain)]

    def placement(self, zone: Zone) -> Placement:
        """Return what a Zone publishes for the hostname. The result stays the same for the whole reconcile."""
        if zone.key not in self.placed:
            if (child := self.find_child_in_other_view(zone)) is not None:
                self.placed[zone.key] = leave_to_child(zone, child, self.placer.requests)
            else:
                views = self.zones_for_domain(zone.spec.domain_name)
                self.placed[zone.key] = self.placer.place(zone, views, self.precedent_in(zone))
        return self.placed[zone.key]

    def find_child_in_other_view(self, zone: Zone) -> Zone | None:
        """Return the child Zone that the hostname belongs to, if that child is in another view than `zone`.

        For example, `app.lab.example.com` belongs to an internal Zone lab.example.com. The clients of the public Zone
        example.com cannot reach that child.
        """
        deciding = deciding_zones(self.hostname, self.zones_for_domain)
        is_deciding = any(each.key == zone.key for each in deciding)
        candidates = [] if is_deciding else deciding
        # When a child Zone is rejected or terminating, its hostnames normally fall to the parent. Consider such
        # children too, so that the names of an internal child do not appear in a public parent.
        unusable = [each for each in self._zones_below(zone) if not is_usable(each)]
        candidates += unusable
        if not candidates:
            return None
        children = {each.key for each in self._children_in_other_views(zone)}
        children.update(each.key for each in unusable if self._keeps_new_name_out(each, zone))
        return next((each for each in candidates if each.key in children), None)

    def _keeps_new_name_out(self, child: Zone, parent: Zone) -> bool:
        """Return whether a private child keeps the hostname out of a public parent that has no records for it yet.

        If only the addresses of its name servers make the parent public, the child does not count as another view.
        The names that the parent has then go on following their sources, and only new names stay out.
        """
        if any(record_key(each)[0] == parent.key for each in self.record_sets) or covers_child(parent, child):
            return False
        units = self.context.units_of(child.key)
        if not units or not trusts(child.meta.namespace, units[0].spec.zone.parent_refs, parent.meta.namespace):
            return False
        if any(is_usable(each) for each in self.zones_for_domain(child.spec.domain_name)):
            return False
        is_private = self.servers_of(child).stays_out_of(self.servers_of(parent))
        return is_private and self.link_to(child, parent) is Link.NONE

    def rejected_below(self, zone: Zone) -> list[Zone]:
        """Return the rejected Zones that are closer to the hostname than `zone`."""
        return [each for each in self._zones_below(zone) if find_zone_rejection(each)]

    def _zones_below(self, zone: Zone) -> list[Zone]:
        closer = takewhile(lambda domain: domain != zone.spec.domain_name, domain_suffixes(self.hostname))
        return [each for domain in closer for each in self.zones_for_domain(domain)]

    def _children_in_other_views(self, zone: Zone) -> Sequence[Zone]:
        if zone.key not in self.seen_children:
            self.seen_children[zone.key] = self.context.children_in_other_views(zone)
        return self.seen_children[zone.key]

    @property
    def placer(self) -> Placer:
        return self._placer_of(self.key.namespace, self.sources)

    def _placer_of(self, namespace: str, sources: Sequence[EndpointRecordSet]) -> Placer:
        """Return this reconcile's only Placer for a namespace, so that all evaluations of its sources share a budget."""
        if namespace not in self.placers:
            self.placers[namespace] = Placer(sources, self.hostname)
        return self.placers[namespace]

    def settings_of(self, zone: Zone) -> SourceSettings:
        """Return the settings that decide which sources a Zone publishes.

        These are the Zone's `spec.sources` and, if the Zone has no selector, the selectors of the domain's other views.
        """
        return current_settings(zone, self.zones_for_domain(zone.spec.domain_name))

    def removing_settings_of(self, zone: Zone) -> SourceSettings:
        """Return all settings that can remove hostnames from a Zone.

        These are the Zone's source settings, and the domains of child Zones in other views. Finding those children
        scans all Zones below this Zone.
        """
        views = self.zones_for_domain(zone.spec.domain_name)
        return current_settings(zone, views, self._children_in_other_views(zone))

    def weighted_namespaces(self) -> set[str]:
        """Return the namespaces that request weighted members for the hostname."""
        return {key.namespace for key in self.informers.endpoints.keys_by_index(WEIGHTED_INDEX, self.hostname)}

    def placement_for(self, namespace: str, zone: Zone) -> Placement:
        """Return what a Zone would publish for the hostname if only the sources of another namespace requested it."""
        endpoints = self.informers.endpoints.by_index(HOSTNAME_INDEX, (namespace, self.hostname))
        oldest_first = sorted(endpoints, key=lambda each: (each.meta.creation_timestamp, each.key))
        views = self.zones_for_domain(zone.spec.domain_name)
        return self._placer_of(namespace, oldest_first).place(zone, views, self.precedent_in(zone))

    def zones_for_domain(self, domain: str) -> list[Zone]:
        """Return the Zones that are allowed to use a domain. The result is cached for this reconcile.

        If a new view appeared in the middle of a reconcile, a RecordSet could be planned without that view, but be
        annotated with a digest that includes the view's selectors. The digest would name settings that never selected
        the RecordSet.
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

        The informer cache can change between planning and deleting. Suppose that a Zone is rejected during planning,
        and so gets no plan, and is accepted a moment later. With the newer Zone, the RecordSets in that Zone would
        appear to have moved elsewhere, and could be deleted.
        """
        if key not in self.seen_zones:
            self.seen_zones[key] = self.context.zones.get(key)
        return self.seen_zones[key]

    def zone_for(self, record_set: RecordSet) -> Zone | None:
        return self.zone(record_set.spec.zone_ref.resolve_key(record_set.meta.namespace))

    def find_invalid_zone(self) -> ObjectKey | None:
        """Return the key of a Zone that cannot be decoded, if the hostname depends on that Zone.

        A hostname with RecordSets depends on the Zones of those RecordSets. A hostname without RecordSets depends on
        the Zone with the longest matching domain.
        """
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
        """Return the RecordSet with this name in the namespace for generated RecordSets, whoever created it."""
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
    """Return the RecordSets whose owner labels say that they were generated for a namespace's hostname.

    Search by the hostname annotation, and also by Zone and record name. The annotation may have been removed, or the
    Zone may have been deleted.
    """
    candidates = context.record_sets.by_index(HOSTNAME_INDEX, key)
    for domain in (key.name, *ancestors(key.name)):
        name = "@" if key.name == domain else key.name.removesuffix(f".{domain}")
        for zone in context.zones.keys_by_index(DOMAIN_INDEX, domain):
            candidates += context.record_sets.by_index(RECORD_KEY_INDEX, (zone, name))
    found = {each.key: each for each in candidates if hostname_key(each, context) == key}
    return [each for _, each in sorted(found.items())]


def is_trusted(record_set: RecordSet, context: AppContext, namespace: str | None) -> bool:
    """Return whether to believe the owner labels of a RecordSet, which anyone can put on their own RecordSets.

    The labels are believed in the source's namespace, and in `namespace`, the shared namespace for generated
    RecordSets. A RecordSet elsewhere may be left from an earlier setting of the shared namespace. It counts only if it
    is published.
    """
    expected = (record_set.meta.labels[OWNER_NAMESPACE_LABEL], namespace)
    return record_set.meta.namespace in expected or context.is_published(record_set)


def allowed_zones(context: AppContext, domain: str) -> list[Zone]:
    """Return the Zones of a domain, except for the Zones that are forbidden to use that domain."""
    return [each for each in context.zones.by_index(DOMAIN_INDEX, domain) if not context.is_denied(each)]


def _order_sources(
    context: AppContext, endpoints: Iterable[EndpointRecordSet], generated: Iterable[RecordSet], target_namespace: str
) -> list[EndpointRecordSet]:
    """Sort the EndpointRecordSets of a hostname: first the current owner of the RecordSets, and then by age.

    The first EndpointRecordSet becomes the owner. This order keeps the owner the same when another source is added.
    """
    owners = {
        owner_key(each)
        for each in generated
        if each.meta.namespace == target_namespace and not each.deleting and not lost_conflict(each, context)
    }
    return sorted(endpoints, key=lambda each: (each.key not in owners, each.meta.creation_timestamp, each.key))


def hostname_key(record_set: RecordSet, context: AppContext) -> HostnameKey | None:
    """Return the source namespace and hostname that a RecordSet was generated for, or None if it was not generated.

    The hostname is taken from the RecordSet's Zone and name, or else from an annotation. If both the Zone and the
    annotation are missing, the hostname is the empty string.
    """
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
    """Return whether a RecordSet is unpublished, and reports that another RecordSet has its name."""
    return has_conflict(existing) and not context.is_published(existing)


def waiting_for(record_set: RecordSet, context: AppContext) -> list[RecordSet]:
    """Return the other RecordSets with the same Zone and name as `record_set` that report RecordSetConflict."""
    others = context.record_sets.by_index(RECORD_KEY_INDEX, record_key(record_set))
    return [each for each in others if each.key != record_set.key and has_conflict(each)]


def has_conflict(record_set: RecordSet) -> bool:
    return accepted_reason(record_set) in AWAITS_NAME_REASONS


def _requested_hostnames(endpoint: EndpointRecordSet) -> list[str]:
    """Return the hostnames in an EndpointRecordSet's spec, and the hostnames that its source controller has skipped.

    The status of a skipped hostname depends on the Zones that contain it. So skipped hostnames are indexed by domain
    too, and a change to such a Zone updates the status.
    """
    return [*endpoint.spec.hostnames, *(each.hostname for each in read_skipped_hostnames(endpoint))]


def _requested_domains(endpoint: EndpointRecordSet) -> set[str]:
    return {domain for hostname in _requested_hostnames(endpoint) for domain in domain_suffixes(hostname)}
