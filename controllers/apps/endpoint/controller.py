"""Reconciliation of EndpointRecordSets."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, contextmanager, nullcontext, suppress
from dataclasses import replace
from functools import partial
from typing import Any, Final

from controllers.api.condition import (
    AdvisoryType,
    ConditionStatus,
    ConditionType,
    Reason,
    changed_conditions,
    find_condition,
    summarize_condition,
)
from controllers.api.endpoint import (
    LEFT_OUT_BY_CHOICE,
    RESOLVED,
    EndpointProviderCapability,
    EndpointReason,
    EndpointRecordSet,
    EndpointRecordSetStatus,
)
from controllers.api.endpoint_group import (
    ADOPTION_ANNOTATION,
    ENDPOINT_RECORD_SETS,
    MANAGED_BY_LABEL,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
    RETIREMENT_ANNOTATION,
)
from controllers.api.group import CONFIRM_CHANGE, GO_ENDPOINT_FINALIZER
from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet
from controllers.api.ttl import default_ttl_s
from controllers.api.zone import Zone, other_place
from controllers.api.zone_class import ZoneClass
from controllers.apps.endpoint.conversion_client import (
    CONVERSION_TIMEOUT_S,
    EndpointConversionClient,
    EndpointConversionResult,
    EndpointFailure,
)
from controllers.apps.endpoint.freezing import FrozenRecordSet, find_frozen, find_outdated_annotations, without_frozen
from controllers.apps.endpoint.inputs import (
    HOSTNAME_INDEX,
    NAMESPACE_INDEX,
    OWNED_ZONE_INDEX,
    REQUEST_INDEX,
    SUFFIX_INDEX,
    WEIGHTED_INDEX,
    EndpointInformers,
    EndpointInputs,
    endpoint_hostnames,
    gather,
    generated_hostnames,
    has_conflict,
    owner_key,
    waiting_for,
    weighted_hostnames,
)
from controllers.apps.endpoint.limit import MAX_HOSTNAMES_PER_NAMESPACE, HostnameLimit
from controllers.apps.endpoint.plan import (
    GeneratedRecordSet,
    HostnamePlan,
    HostnameRequest,
    Plans,
    awaits_delegation,
    build_request,
    build_requests,
    hosted_zone_id,
    plan_hostname,
    previous_zones,
    removed_hostnames,
    without_removed,
)
from controllers.apps.endpoint.portable import convert_for_all_places
from controllers.apps.endpoint.selection import SOURCE_MANAGERS, deciding_zones
from controllers.apps.endpoint.status import (
    PRIVATE_ADDRESS_EVENT,
    adds_only_progress,
    build_status,
    find_private_addresses,
)
from controllers.apps.endpoint.weights import add_other_members
from controllers.apps.endpoint.writer import AddressRetirer, RecordSetWriter
from controllers.apps.shared.context import AppContext, AttachedApp
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES
from controllers.generated.unreported import UnreportedChanges
from controllers.runtime.controller import (
    BATCH_DELAY_S,
    FOLLOW_UPS,
    Controller,
    Requeue,
    Watches,
    old_and_new,
    same_cost,
)
from controllers.runtime.recorder import EventType
from controllers.runtime.unprogrammed import UnprogrammedGauges
from kube.errors import NotFound
from kube.informer import Change
from kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef
from kube.ratelimit import map_concurrently
from kube.timestamp import format_time, parse_time

WORKERS: Final = 16
MAX_CONCURRENT_HOSTNAMES: Final = 4
FEW_HOSTNAMES: Final = 4
BACKLOG_RETRY_S: Final = 2.0
DENIED_RETRY_S: Final = 60.0
REJECTED_RETRY_S: Final = 60.0
REJECTION_REASONS: Final = frozenset(
    {EndpointReason.RECORD_SET_REJECTED, EndpointReason.RECORD_SET_NOT_OWNED, EndpointReason.TOO_MANY_HOSTNAMES}
)
"""Failures that can clear without a watch event, and so are retried on a timer."""
FAILED_RETRY_S: Final = 600.0
HOSTNAME_KIND: Final = "Hostname"
"""The `kind` label of requested hostnames in the gauges of unprogrammed objects."""
_KNOWN_REASONS: Final = frozenset({*Reason, *EndpointReason})
ZONE_ANNOTATIONS: Final = (ADOPTION_ANNOTATION, RETIREMENT_ANNOTATION, CONFIRM_CHANGE)


def attach(
    context: AppContext,
    delay: DeletionDelay,
    *,
    namespace: str | None = None,
    timeout_s: float = CONVERSION_TIMEOUT_S,
    max_hostnames: int = MAX_HOSTNAMES_PER_NAMESPACE,
) -> tuple[AttachedApp, EndpointInformers]:
    """Create the endpoint app and its informers.

    RecordSets are created in `namespace`, or in their EndpointRecordSet's namespace if it is None.
    """
    informers = EndpointInformers.create(context)

    @contextmanager
    def lead() -> Iterator[Sequence[Controller[Any]]]:
        app = EndpointController(context, informers, delay, namespace, timeout_s, max_hostnames)
        try:
            yield (app.controller,)
        finally:
            app.close()
            delay.clear()

    return AttachedApp(lead, (informers.endpoints, informers.capabilities)), informers


class EndpointController:
    """The EndpointRecordSet controller. A new instance is created for each leader term."""

    def __init__(
        self,
        context: AppContext,
        informers: EndpointInformers,
        delay: DeletionDelay,
        namespace: str | None,
        timeout_s: float,
        max_hostnames: int = MAX_HOSTNAMES_PER_NAMESPACE,
    ) -> None:
        self._context = context
        self._informers = informers
        self._delay = delay
        self._namespace = namespace
        self._conversions = EndpointConversionClient(
            context.client, context.clock, timeout_s=timeout_s, local=context.local_conversions
        )
        self._limit = HostnameLimit(context, informers, max_hostnames)
        retirement = AddressRetirer(context)
        self._writer = RecordSetWriter(context.client, retirement, self._admit_in_turn)
        self.controller: Controller[ObjectKey] = Controller(
            "endpoint",
            self.reconcile,
            workers=WORKERS,
            batch_delay_s=BATCH_DELAY_S,
            follow_ups=FOLLOW_UPS,
            replaces_requeues=True,
            initial_cost=same_cost,
            on_blocked=context.blocked_endpoints.publish,
        )
        self._gauges = UnprogrammedGauges(lambda: context.wall_clock().timestamp())
        self._uncached_statuses: dict[ObjectKey, EndpointRecordSetStatus] = {}
        self._first_record_sets: dict[ObjectKey, set[ObjectKey]] = {}
        """For a new endpoint, the RecordSets that its latest reconcile has created and that the cache does not show yet."""
        self._unreported = UnreportedChanges(context.wall_clock)
        self._counted: dict[ObjectKey, list[tuple[str, str]]] = {}
        self._watches = Watches()
        watches, controller = self._watches, self.controller
        watches.watch(informers.endpoints, self._map_endpoint, controller)
        watches.watch(informers.endpoints, self._update_gauges, controller)
        watches.watch(informers.capabilities, self._map_capability, controller)
        watches.watch(context.providers, self._map_provider, controller)
        watches.watch(context.zone_classes, self._map_zone_class, controller)
        watches.watch(context.zones, self._map_zone, controller)
        watches.watch(context.record_sets, self._map_record_set, controller)
        watches.watch(context.namespaces, self._map_namespace, controller)
        watches.watch(context.withdrawals, retirement.observe_withdrawal, controller)
        self._enqueue_unfinished()

    def _enqueue_unfinished(self) -> None:
        """Put the endpoints that changed or went while no controller ran ahead of the initial pass."""
        endpoints = self._informers.endpoints
        for key, each in endpoints.items():
            if each.deleting or each.status.observed_generation != each.meta.generation:
                self.controller.queue.add(key)
        for owner in filter(None, (owner_key(each) for _, each in self._context.record_sets.items())):
            if endpoints.get(owner) is None:
                self.controller.queue.add(owner)

    def close(self) -> None:
        """Unsubscribe from the informers."""
        self._watches.close()
        self._gauges.close()

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Sync the RecordSets of an EndpointRecordSet and update its status."""
        async with self._turn_to_gather(key):
            # This reconcile may not see what the last one has created, so those events count again.
            self._first_record_sets.pop(key, None)
            inputs = gather(self._context, self._informers, key, self._namespace)
            if key in self._informers.endpoints.undecodable:
                # The object still exists, so keep its records. Its deletion may cause no event.
                return Requeue(REJECTED_RETRY_S)
            endpoint = inputs.live_endpoint
            if endpoint is not None and self._awaits_other_sources(endpoint, inputs):
                return Requeue(BACKLOG_RETRY_S)
            excess = self._find_excess(inputs)
        inputs = _leave_to_writers(inputs, excess)
        plans, delays_s = await self._plan(endpoint, inputs, excess) if endpoint is not None else ({}, [])
        frozen = find_frozen(inputs, plans)
        deletable = without_frozen(inputs, frozen)
        kept = self._delay.remaining_s(key, removed_hostnames(deletable), self._context.clock())
        delays_s += kept.values()
        first = _find_first_record_sets(inputs, plans)
        if first:
            self._first_record_sets[key] = set(first)
        plans, previous_rejected = await self._writer.apply(without_removed(deletable, kept), plans)
        annotations_rejected = await self._writer.annotate(find_outdated_annotations(inputs, plans, frozen))
        failures = {plan.failure.reason for each in plans.values() for plan in each if plan.failure is not None}
        if previous_rejected or annotations_rejected or failures & REJECTION_REASONS:
            delays_s.append(REJECTED_RETRY_S)
        if endpoint is not None:
            if quiet_s := await self._report(endpoint, inputs, plans, frozen):
                delays_s.append(quiet_s)
            elif self._first_record_sets.pop(key, first) != first:
                delays_s.append(0.0)  # A status was written after all, and may lack the RecordSets that have appeared.
        elif inputs.endpoint is not None and not inputs.by_hostname:
            await self._remove_go_finalizer(inputs.endpoint.meta)
        return Requeue(min(delays_s)) if delays_s else None

    def _turn_to_gather(self, key: ObjectKey) -> AbstractAsyncContextManager[None]:
        """Gathering reads every source of every hostname, which takes long only for an endpoint with many hostnames."""
        endpoint = self._informers.endpoints.get(key)
        if endpoint is None or len(endpoint.spec.hostnames) <= FEW_HOSTNAMES:
            return nullcontext()  # Waiting would spread the writes of a burst over more compositions.
        return self._context.scheduler.turn(group=key.namespace, member=key.name)

    def _find_excess(self, inputs: EndpointInputs) -> dict[str, HostnamePlan]:
        """Return a failed plan for each hostname that does not fit into the namespace's limit."""
        plans = {}
        for hostname in sorted(self._limit.find_excess(inputs)):
            message = self._limit.explain(is_published=hostname in inputs.by_hostname)
            plans[hostname] = HostnamePlan(hostname, None).with_failure(EndpointReason.TOO_MANY_HOSTNAMES, message)
        return plans

    async def _report(
        self, endpoint: EndpointRecordSet, inputs: EndpointInputs, plans: Plans, frozen: Sequence[FrozenRecordSet]
    ) -> float:
        """Write the status, or return for how many seconds it can wait because it shows only ordinary progress."""
        key = endpoint.key
        async with self._context.scheduler.turn(group=key.namespace, member=key.name):
            status = build_status(endpoint, inputs, plans, format_time(self._context.wall_clock()), frozen)
        is_generated = endpoint.meta.labels.get(MANAGED_BY_LABEL) in SOURCE_MANAGERS
        is_unreported = key in self._unreported and key not in self._uncached_statuses
        if is_generated and is_unreported and adds_only_progress(endpoint.status, status):
            if quiet_s := self._unreported.remaining_s(key):
                self._count_hostnames(key, status)
                return quiet_s
            # Events and alerts take the age of a wait from the status.
            status = build_status(endpoint, inputs, plans, format_time(self._unreported.began(key)), frozen)
        await self._patch_status(endpoint, status)
        return 0.0

    async def _admit_in_turn(self, ref: ResourceRef, manifest: Mapping[str, Any]) -> None:
        """Validate a RecordSet. Without turns, all concurrent writes would do that in one iteration of the event loop."""
        labels = manifest["metadata"]["labels"]
        async with self._context.scheduler.turn(group=labels[OWNER_NAMESPACE_LABEL], member=labels[OWNER_NAME_LABEL]):
            await self._context.admit(ref, manifest)

    def _awaits_other_sources(self, endpoint: EndpointRecordSet, inputs: EndpointInputs) -> bool:
        """Return whether a new endpoint could replace imported records with the targets of only some of their sources."""
        hostnames = endpoint.spec.hostnames
        if inputs.by_hostname or not any(
            each.may_request(endpoint.meta.namespace, hostnames) for each in self._context.backlogs
        ):
            return False
        zones = (zone for each in hostnames for zone in deciding_zones(each, inputs.zones_for_domain))
        return any(inputs.parameters_of(each).get("importRegistries") for each in zones)

    async def _remove_go_finalizer(self, meta: ObjectMeta) -> None:
        if GO_ENDPOINT_FINALIZER in meta.finalizers:
            kept = [each for each in meta.finalizers if each != GO_ENDPOINT_FINALIZER]
            patch = {"metadata": {"resourceVersion": meta.resource_version, "finalizers": kept}}
            with suppress(NotFound):
                await self._context.client.patch_merge(
                    ENDPOINT_RECORD_SETS, patch, namespace=meta.namespace, name=meta.name
                )

    async def _plan(
        self, endpoint: EndpointRecordSet, inputs: EndpointInputs, excess: Mapping[str, HostnamePlan]
    ) -> tuple[Plans, list[float]]:
        """Return the plans of each hostname, and the retry delays in seconds for failed conversions."""
        delays_s: list[float] = []
        turn = partial(self._context.scheduler.turn, group=endpoint.meta.namespace, member=endpoint.meta.name)

        async def convert(request: HostnameRequest) -> EndpointConversionResult:
            converted = await self._conversions.convert(request.api, request.input) if request.input else ()
            if isinstance(converted, EndpointFailure):
                delays_s.append(self._retry_after_s(request, converted))
            return converted

        async def plan(request: HostnameRequest | HostnamePlan) -> HostnamePlan:
            if isinstance(request, HostnameRequest):
                request = await add_other_members(request, convert, inputs)
            if not isinstance(request, HostnameRequest):
                return request
            chosen, converted = await convert_for_all_places(request, convert, inputs)
            async with turn():
                planned = plan_hostname(chosen, converted, inputs)
            return replace(planned, zone=request.zone, omits_own_targets=request.omits_own_targets)

        async def plan_all_zones(hostname: str) -> list[HostnamePlan]:
            """Include the Zones that the hostname is moving out of, which stay unchanged if conversion fails."""
            async with turn():
                requests = build_requests(hostname, inputs)
            first, *others = [await plan(each) for each in requests]
            previous: list[GeneratedRecordSet] = []
            for zone in previous_zones(first, inputs):
                old = await plan(build_request(inputs.placement(hostname, zone), hostname, inputs))
                # A parent can answer for an undelegated child indefinitely, so it must get new types too.
                is_answering = awaits_delegation(first.zone, zone, inputs)
                previous += (each for each in old.desired if each.existing is not None or is_answering)
            return [replace(first, previous=tuple(previous)), *others]

        admitted = [each for each in endpoint.spec.hostnames if each not in excess]
        # Conversion requests wait in one queue, which a few endpoints with many hostnames must not fill.
        generated = await map_concurrently(plan_all_zones, admitted, MAX_CONCURRENT_HOSTNAMES)
        # A hostname without a plan would lose its RecordSets. The status names only some others, so that it stays small.
        kept = [each for each in excess if each in inputs.by_hostname]
        refused = [each for each in excess if each not in inputs.by_hostname]
        for hostname in kept:
            async with turn():
                inputs.placements(hostname)  # Later steps ask for all of them at once, to see whether a Zone drops it.
        generated += [[excess[each]] for each in (*kept, *refused[:MAX_SKIPPED_HOSTNAMES])]
        return {each[0].hostname: each for each in generated}, delays_s

    def _retry_after_s(self, request: HostnameRequest, converted: EndpointFailure) -> float:
        """Return the retry delay for a failed conversion. Conversion APIs cannot be watched."""
        match converted.reason:
            case EndpointReason.CONVERSION_UNAVAILABLE:
                return self._conversions.retry_after_s(request.api)
            case EndpointReason.CONVERSION_FAILED:
                return FAILED_RETRY_S
            case _:
                return DENIED_RETRY_S

    async def _patch_status(self, endpoint: EndpointRecordSet, status: EndpointRecordSetStatus) -> None:
        # A status update causes no reconcile. So a write that the cache has yet to show must be corrected now.
        # So must one that it has shown since this reconcile read the endpoint.
        cached = self._informers.endpoints.get(endpoint.key) or endpoint
        last_written = self._uncached_statuses.get(endpoint.key, cached.status)
        if status == endpoint.status and status == last_written:
            return
        self._uncached_statuses[endpoint.key] = status
        try:
            await self._context.client.patch_merge(
                ENDPOINT_RECORD_SETS,
                {"metadata": {"uid": endpoint.meta.uid}, "status": status.dump()},
                namespace=endpoint.meta.namespace,
                name=endpoint.meta.name,
                subresource="status",
            )
        except NotFound:
            self._uncached_statuses.pop(endpoint.key, None)
            return
        self._emit_events(endpoint, status)

    def _emit_events(self, endpoint: EndpointRecordSet, status: EndpointRecordSetStatus) -> None:
        regarding = ObjectReference.from_meta(ENDPOINT_RECORD_SETS, endpoint.meta)
        # A source reports on its own object, and knows which hostnames to keep quiet about.
        if endpoint.meta.labels.get(MANAGED_BY_LABEL) not in SOURCE_MANAGERS:
            self._emit_condition_events(regarding, endpoint.status, status)
        known = set(find_private_addresses(endpoint.status))
        for message in find_private_addresses(status):
            if message not in known:
                self._context.recorder.event(regarding, EventType.WARNING, PRIVATE_ADDRESS_EVENT, message)
                break

    def _emit_condition_events(
        self, regarding: ObjectReference, old: EndpointRecordSetStatus, new: EndpointRecordSetStatus
    ) -> None:
        """Emit an Event for each changed condition, except an initial Resolved=True."""
        before = find_condition(old.conditions, RESOLVED)
        for each in changed_conditions(old.conditions, new.conditions):
            resolved = each.status is ConditionStatus.TRUE
            if resolved and before is None:
                continue
            kind = EventType.NORMAL if resolved or each.reason in LEFT_OUT_BY_CHOICE else EventType.WARNING
            self._context.recorder.event(regarding, kind, each.reason, summarize_condition(each))

    def _update_gauges(self, change: Change[EndpointRecordSet]) -> tuple[()]:
        """Count the hostnames that are not live. Enqueues nothing."""
        self._count_hostnames(change.key, change.new.status if change.new is not None else None)
        return ()

    def _count_hostnames(self, key: ObjectKey, status: EndpointRecordSetStatus | None) -> None:
        for hostname, reason in self._counted.pop(key, ()):
            self._gauges.series(HOSTNAME_KIND, reason).pop((key, hostname), None)
        for hostname, reason, since in _not_live(status):
            self._gauges.series(HOSTNAME_KIND, reason)[key, hostname] = since
            self._counted.setdefault(key, []).append((hostname, reason))

    def _map_endpoint(self, change: Change[EndpointRecordSet]) -> Iterator[ObjectKey]:
        old, new = change.old, change.new
        self._unreported.observe(change)
        if new is None or new.status == self._uncached_statuses.get(change.key):
            self._uncached_statuses.pop(change.key, None)
        if old is None or new is None or _metadata_fingerprint(old.meta) != _metadata_fingerprint(new.meta):
            yield change.key
            yield from self._sharing({name for each in old_and_new(change) for name in endpoint_hostnames(each)})
            yield from self._sharing_weights(old_and_new(change))

    def _sharing_weights(self, endpoints: Iterable[EndpointRecordSet]) -> Iterator[ObjectKey]:
        """Yield the endpoints of all namespaces whose RecordSets can have the weighted members of `endpoints`."""
        keys_by_index = self._informers.endpoints.keys_by_index
        for endpoint in endpoints:
            own = set(weighted_hostnames(endpoint))
            for hostname in endpoint.spec.hostnames:
                # An endpoint without weights can override or invalidate the members of others in its namespace.
                namespaces = {key.namespace for key in keys_by_index(WEIGHTED_INDEX, hostname)}
                if hostname in own or endpoint.meta.namespace in namespaces:
                    yield from keys_by_index(REQUEST_INDEX, hostname)

    def _sharing(self, hostnames: Iterable[tuple[str, str]]) -> Iterator[ObjectKey]:
        """Yield the endpoints that list one of the hostnames or still own its RecordSets."""
        for each in hostnames:
            yield from self._informers.endpoints.keys_by_index(HOSTNAME_INDEX, each)
            yield from filter(None, map(owner_key, self._context.record_sets.by_index(HOSTNAME_INDEX, each)))

    def _map_capability(self, change: Change[EndpointProviderCapability]) -> Iterator[ObjectKey]:
        yield from (key for key, _ in self._informers.endpoints.items())

    def _map_provider(self, change: Change[Provider]) -> Iterator[ObjectKey]:
        old, new = change.old, change.new
        if old is None or new is None or old.spec != new.spec:
            yield from (key for key, _ in self._informers.endpoints.items())

    def _map_zone_class(self, change: Change[ZoneClass]) -> Iterator[ObjectKey]:
        if default_ttl_s(change.old) == default_ttl_s(change.new):
            return
        for key, zone in self._context.zones.items():
            if zone.spec.zone_class_ref.resolve_key(key.namespace) == change.key:
                yield from self._informers.endpoints.keys_by_index(SUFFIX_INDEX, zone.spec.domain_name)

    def _map_zone(self, change: Change[Zone]) -> Iterator[ObjectKey]:
        """Yield the endpoints that have a hostname in the Zone's domain."""
        old, new = change.old, change.new
        if old is not None and new is not None and _zone_fingerprint(old) == _zone_fingerprint(new):
            return
        domains = {each.spec.domain_name for each in (old, new) if each is not None}
        for domain in domains:
            yield from self._informers.endpoints.keys_by_index(SUFFIX_INDEX, domain)
        if new is None or new.deleting:
            yield from self._endpoints_in_zone(change.key)

    def _endpoints_in_zone(self, zone: ObjectKey) -> Iterator[ObjectKey]:
        """Yield the endpoints that own RecordSets in the Zone."""
        for record_set in self._context.record_sets.by_index(OWNED_ZONE_INDEX, zone):
            owner = owner_key(record_set)
            if owner is not None:
                yield owner

    def _map_record_set(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        """Yield the affected endpoints. A new one learns nothing from the appearance of what it has just created."""
        creator = owner_key(change.new) if change.new is not None and not change.new.status.conditions else None
        if change.old is None and creator is not None and change.key in self._first_record_sets.get(creator, ()):
            self._first_record_sets[creator].remove(change.key)
            return (each for each in self._affected_by(change) if each != creator)
        return self._affected_by(change)

    def _affected_by(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        owners = {owner_key(each) for each in (change.old, change.new) if each is not None}
        yield from (each for each in owners if each is not None)
        yield from self._sharing({name for each in old_and_new(change) for name in generated_hostnames(each)})
        # The state of an equal request follows the holder's RecordSets. Requests that wait do not affect each other.
        for each in old_and_new(change):
            if each.status.conditions and not has_conflict(each):
                waiting = waiting_for(each, self._context)
                yield from self._sharing({name for other in waiting for name in generated_hostnames(other)})

    def _map_namespace(self, change: Change[ObjectMeta]) -> Iterator[ObjectKey]:
        old, new = change.old, change.new
        if old is not None and new is not None and old.labels == new.labels:
            return
        if self._namespace == change.key.name:
            yield from (key for key, _ in self._informers.endpoints.items())
        yield from self._informers.endpoints.keys_by_index(NAMESPACE_INDEX, change.key.name)
        yield from self._sharing_weights(self._informers.endpoints.by_index(NAMESPACE_INDEX, change.key.name))


def _leave_to_writers(inputs: EndpointInputs, excess: Container[str | None]) -> EndpointInputs:
    """Hide the RecordSets of the excess that another endpoint writes, so that only one source spends work on them."""
    own = {name: each for name, each in inputs.by_hostname.items() if name not in excess or inputs.is_writer(name)}
    return replace(inputs, by_hostname=own)


def _find_first_record_sets(inputs: EndpointInputs, plans: Plans) -> set[ObjectKey]:
    """Return the planned RecordSets of an endpoint that has none yet."""
    if inputs.by_hostname:
        return set()
    return {record_set.key for each in plans.values() for plan in each for record_set in plan.desired}


def _not_live(status: EndpointRecordSetStatus | None) -> Iterator[tuple[str, str, float]]:
    """Yield the name, reason and start time of each hostname that is not live."""
    for entry in status.hostnames if status is not None else ():
        found = entry.publication
        if found is None or found.is_live or (since := parse_time(found.since)) is None:
            continue
        # The reason becomes a metric label, and admission does not restrict it.
        reason = found.reason if found.reason in _KNOWN_REASONS else Reason.RECONCILING
        yield entry.hostname, str(reason), since.timestamp()


def _metadata_fingerprint(meta: ObjectMeta) -> tuple[object, ...]:
    return meta.uid, meta.generation, dict(meta.annotations), dict(meta.labels), meta.deleting


def _zone_fingerprint(zone: Zone) -> tuple[object, ...]:
    annotations = [zone.meta.annotations.get(name) for name in ZONE_ANNOTATIONS]
    accepted = find_condition(zone.status.conditions, ConditionType.ACCEPTED)
    delegated = find_condition(zone.status.conditions, AdvisoryType.DELEGATED)
    return (
        zone.meta.uid,
        zone.spec,
        zone.deleting,
        annotations,
        accepted,
        delegated.status if delegated is not None else None,
        zone.status.name_servers,
        zone.status.source_history,
        hosted_zone_id(zone),
        other_place(zone),
    )
