"""Map each watch event to the hostnames that the endpoint controller must reconcile."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from controllers.api.condition import AdvisoryType, ConditionType, current_condition, find_condition
from controllers.api.delegation import read_signed_cuts
from controllers.api.endpoint import EndpointProviderCapability, EndpointRecordSet
from controllers.api.endpoint_group import (
    ADOPTION_ANNOTATION,
    FROZEN_BY_ANNOTATION,
    HOSTNAME_ANNOTATION,
    MANAGED_BY_LABEL,
    RETIREMENT_ANNOTATION,
)
from controllers.api.group import CONFIRM_CHANGE
from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet
from controllers.api.ttl import default_ttl_s
from controllers.api.zone import Zone, other_place
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import ZoneUnit
from controllers.apps.endpoint.inputs import (
    DOMAIN_INDEX,
    NAMESPACE_INDEX,
    OWNER_INDEX,
    REQUEST_INDEX,
    SUFFIX_INDEX,
    WEIGHTED_INDEX,
    HostnameKey,
    endpoint_hostnames,
    has_conflict,
    hostname_keys,
    owner_key,
    waiting_for,
    weighted_hostnames,
)
from controllers.apps.endpoint.plan import hosted_zone_id
from controllers.apps.endpoint.selection import SOURCE_MANAGERS
from controllers.apps.shared.context import AppContext
from controllers.runtime.controller import has_changed, old_and_new
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.name import ancestors

ZONE_ANNOTATIONS: Final = (ADOPTION_ANNOTATION, RETIREMENT_ANNOTATION, CONFIRM_CHANGE)


@dataclass(frozen=True, slots=True)
class AffectedHostnames:
    """The functions that map an event for each watched kind to the hostnames to reconcile.

    `namespace` is the shared namespace of all generated RecordSets, or None if they are in their sources' namespaces.
    """

    context: AppContext
    endpoints: Informer[EndpointRecordSet]
    namespace: str | None

    def at_start(self) -> Iterator[HostnameKey]:
        """Yield the hostnames whose EndpointRecordSet was changed or deleted while no controller was running."""
        for each in self.endpoints.values():
            if each.deleting or each.status.observed_generation != each.meta.generation:
                yield from self.of_source(each)
        for record_set in self.context.record_sets.values():
            if (owner := owner_key(record_set)) and self.endpoints.get(owner) is None:
                yield from hostname_keys([record_set], self.context)

    def of_source(self, source: EndpointRecordSet) -> list[HostnameKey]:
        """Return the hostnames that an EndpointRecordSet lists, or for which it still owns RecordSets."""
        owned = self.context.record_sets.by_index(OWNER_INDEX, source.key)
        return list(dict.fromkeys(endpoint_hostnames(source) + hostname_keys(owned, self.context)))

    def by_endpoint(self, change: Change[EndpointRecordSet]) -> Iterator[HostnameKey]:
        if not is_same_request(change.old, change.new):
            for each in old_and_new(change):
                yield from self.of_source(each)
                yield from self._sharing_weights(each)

    def by_capability(self, change: Change[EndpointProviderCapability]) -> Iterator[HostnameKey]:
        return self._all()

    def by_provider(self, change: Change[Provider]) -> Iterator[HostnameKey]:
        if has_changed(change, lambda provider: provider.spec):
            yield from self._all()

    def by_zone_class(self, change: Change[ZoneClass]) -> Iterator[HostnameKey]:
        if default_ttl_s(change.old) == default_ttl_s(change.new):
            return
        for key, zone in self.context.zones.items():
            if zone.spec.zone_class_ref.resolve_key(key.namespace) == change.key:
                yield from self._in_domain(zone.spec.domain_name)

    def by_zone(self, change: Change[Zone]) -> Iterator[HostnameKey]:
        for domain in changed_domains(change):
            yield from self._in_domain(domain)
            yield from hostname_keys(self.context.record_sets_of(change.key), self.context)
            yield from self._frozen_above(domain)

    def by_record_set(self, change: Change[RecordSet]) -> Iterator[HostnameKey]:
        if change.old is None and change.new is not None and self._is_first_of_its_source(change.new):
            return
        for each in old_and_new(change):
            yield from hostname_keys([each], self.context)
            # If `blog` requests the same records that `shop` has published, the state of the hostname for `blog`
            # follows the RecordSet of `shop`. So also enqueue the namespaces that wait for this name. A RecordSet that
            # has a conflict itself affects no other namespace.
            if each.status.conditions and not has_conflict(each):
                yield from hostname_keys(waiting_for(each, self.context), self.context)

    def by_zone_unit(self, change: Change[ZoneUnit]) -> Iterator[HostnameKey]:
        """Yield the hostnames whose RecordSets enter or leave a ZoneUnit, also for namespaces that wait for them.

        The event for a RecordSet's new status can arrive before the event for the ZoneUnit. The reconcile for the first
        event then saw the old ZoneUnit, and must be repeated.
        """
        if not has_changed(change, lambda unit: unit.meta.generation):
            return
        for key in sorted(_item_keys(change.old) ^ _item_keys(change.new)):
            record_set = self.context.record_sets.get(key)
            # Skip a new or terminating RecordSet. Its first status or its deletion will cause another event.
            if record_set is not None and record_set.status.conditions and not record_set.deleting:
                yield from hostname_keys([record_set, *waiting_for(record_set, self.context)], self.context)

    def by_namespace(self, change: Change[ObjectMeta]) -> Iterator[HostnameKey]:
        if not has_changed(change, lambda namespace: namespace.labels):
            return
        if self.namespace == change.key.name:
            yield from self._all()
        for each in self.endpoints.by_index(NAMESPACE_INDEX, change.key.name):
            yield from endpoint_hostnames(each)
            yield from self._sharing_weights(each)

    def _is_first_of_its_source(self, record_set: RecordSet) -> bool:
        """Return whether a RecordSet has no status yet, and its source's status lists no RecordSets yet.

        The creation of such a RecordSet changes neither the plan nor the status, so a reconcile can be saved. The
        hostname is reconciled when the RecordSet gets its first status.
        """
        owner = owner_key(record_set)
        source = self.endpoints.get(owner) if owner is not None else None
        if source is None or source.status.generated_record_set_count or record_set.status.conditions:
            return False
        return (
            is_managed_by_source_controller(source)
            and record_set.meta.annotations.get(HOSTNAME_ANNOTATION) in source.spec.hostnames
        )

    def _sharing_weights(self, source: EndpointRecordSet) -> Iterator[HostnameKey]:
        """Yield the keys, in all namespaces, of each weighted hostname that a change to `source` can affect.

        When several namespaces share a weighted hostname, the RecordSets of each namespace have the members of all.
        """
        own = set(weighted_hostnames(source))
        for hostname in source.spec.hostnames:
            # A source without weights matters too if another source in its namespace has weights, because it can
            # override that source's members or make them invalid.
            namespaces = {key.namespace for key in self.endpoints.keys_by_index(WEIGHTED_INDEX, hostname)}
            if hostname in own or source.meta.namespace in namespaces:
                requesting = {key.namespace for key in self.endpoints.keys_by_index(REQUEST_INDEX, hostname)}
                yield from (HostnameKey(each, hostname) for each in sorted(requesting))

    def _frozen_above(self, domain: str) -> Iterator[HostnameKey]:
        """Yield the hostnames that have frozen RecordSets in the Zones above a domain.

        The hash that confirms their removal covers the parent's child Zones in other views. So a change to any child
        Zone can change whether the removal is confirmed.
        """
        for ancestor in ancestors(domain):
            for parent in self.context.zones.keys_by_index(DOMAIN_INDEX, ancestor):
                record_sets = self.context.record_sets_of(parent)
                frozen = (each for each in record_sets if FROZEN_BY_ANNOTATION in each.meta.annotations)
                yield from hostname_keys(frozen, self.context)

    def _in_domain(self, domain: str) -> Iterator[HostnameKey]:
        for each in self.endpoints.by_index(SUFFIX_INDEX, domain):
            yield from endpoint_hostnames(each)

    def _all(self) -> Iterator[HostnameKey]:
        for each in self.endpoints.values():
            yield from endpoint_hostnames(each)


def is_managed_by_source_controller(source: EndpointRecordSet) -> bool:
    return source.meta.labels.get(MANAGED_BY_LABEL) in SOURCE_MANAGERS


def is_same_request(old: EndpointRecordSet | None, new: EndpointRecordSet | None) -> bool:
    """Return whether an EndpointRecordSet exists before and after an event that does not affect planning.

    Planning depends on the UID, the spec, the labels, the annotations and whether the object is terminating.
    """
    return old is not None and new is not None and _metadata_fingerprint(old.meta) == _metadata_fingerprint(new.meta)


def changed_domains(change: Change[Zone]) -> set[str]:
    """Return a Zone's domain before and after an event, or an empty set if the event cannot affect any hostname."""
    if not has_changed(change, _zone_fingerprint):
        return set()
    return {each.spec.domain_name for each in old_and_new(change)}


def _item_keys(unit: ZoneUnit | None) -> set[ObjectKey]:
    return {item.key for item in unit.spec.record_sets} if unit is not None else set()


def _metadata_fingerprint(meta: ObjectMeta) -> tuple[object, ...]:
    return meta.uid, meta.generation, meta.annotations, meta.labels, meta.deleting


def _zone_fingerprint(zone: Zone) -> tuple[object, ...]:
    annotations = [zone.meta.annotations.get(name) for name in ZONE_ANNOTATIONS]
    accepted = find_condition(zone.status.conditions, ConditionType.ACCEPTED)
    delegated = current_condition(zone, AdvisoryType.DELEGATED)
    return (
        zone.meta.uid,
        zone.spec,
        zone.deleting,
        annotations,
        accepted,
        (delegated.status, delegated.reason) if delegated is not None else None,
        zone.status.name_servers,
        zone.status.reachable_from,
        read_signed_cuts(zone.status.provider.data if zone.status.provider is not None else None),
        zone.status.source_history,
        hosted_zone_id(zone),
        other_place(zone),
    )
