"""Reconciliation and status of EndpointRecordSets."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any, Final

import orjson
from pydantic import ValidationError

from controllers.api.condition import (
    MAX_MESSAGE_CHARS,
    STALLED,
    Condition,
    ConditionStatus,
    ConditionType,
    Reason,
    changed_conditions,
    find_condition,
    merge_conditions,
    summarize_condition,
    with_health,
    without_health,
)
from controllers.api.endpoint import (
    ADOPTION_ANNOTATION,
    ENDPOINT_RECORD_SETS,
    OMITTED_HOSTNAMES_ANNOTATION,
    RESOLVED,
    RETIREMENT_ANNOTATION,
    UNKNOWN_REASONS,
    EndpointProviderCapability,
    EndpointReason,
    EndpointRecordSet,
    EndpointRecordSetStatus,
    Fragment,
    HostnameRecordSet,
    HostnameStatus,
    HostnameZone,
)
from controllers.api.group import GO_ENDPOINT_FINALIZER
from controllers.api.meta import FullRef
from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.apps.endpoint.conversion_client import CONVERSION_TIMEOUT_S, EndpointConversionClient, EndpointFailure
from controllers.apps.endpoint.inputs import (
    HOSTNAME_INDEX,
    NAMESPACE_INDEX,
    OWNED_ZONE_INDEX,
    SUFFIX_INDEX,
    EndpointInformers,
    EndpointInputs,
    endpoint_hostnames,
    gather,
    generated_hostnames,
    owner_key,
)
from controllers.apps.endpoint.plan import (
    GeneratedRecordSet,
    HostnamePlan,
    HostnameRequest,
    build_request,
    build_request_for_zone,
    hosted_zone_id,
    plan_hostname,
    previous_zones,
    removed_hostnames,
    report_unused_targets,
)
from controllers.apps.endpoint.writer import AddressRetirer, RecordSetWriter
from controllers.apps.shared.context import AppContext, AttachedApp
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, SkippedHostname
from controllers.runtime.controller import Controller, Requeue, Watches, old_and_new
from controllers.runtime.recorder import EventType
from kube.errors import NotFound
from kube.informer import Change
from kube.objects import ObjectKey, ObjectMeta, ObjectReference
from kube.ratelimit import map_concurrently
from kube.timestamp import format_time

RECORDS_RETAINED_MESSAGE = "Previously published records are kept."
MAX_STATUS_TARGETS: Final = 2000
"""Fragments repeat the targets for each hostname, so more than this could exceed the object size limit."""


def build_status(
    endpoint: EndpointRecordSet, inputs: EndpointInputs, plans: Mapping[str, HostnamePlan], now: str
) -> EndpointRecordSetStatus:
    """Build the status, with an entry for every hostname, including those that the source skipped."""
    before = {each.hostname: each for each in endpoint.status.hostnames}
    generation = endpoint.meta.generation
    found = [
        _hostname_status(plan, inputs, before.get(plan.hostname), generation, now) for _, plan in sorted(plans.items())
    ]
    found += [
        _skipped_status(each, before.get(each.hostname), generation, now)
        for each in read_skipped_hostnames(endpoint)
        if each.hostname not in plans
    ]
    conditions = merge_conditions(endpoint.status.conditions, [_summary_condition(plans, generation)], now)
    return EndpointRecordSetStatus(
        observed_generation=generation,
        hostname_count=len(endpoint.spec.hostnames),
        generated_record_set_count=sum(len(each.record_sets) for each in found),
        hostnames=tuple(found),
        conditions=with_health(
            conditions, generation, endpoint.status.conditions, _unprogrammed(plans, generation, now)
        ),
    )


def _unprogrammed(plans: Mapping[str, HostnamePlan], generation: int, now: str) -> Iterator[Condition]:
    """Yield a condition for each desired RecordSet that is not Programmed yet."""
    for each in (each for _, plan in sorted(plans.items()) for each in plan.desired if not each.programmed):
        existing = each.existing
        stalled = None
        if existing is not None and each.up_to_date and existing.status.observed_generation == existing.meta.generation:
            stalled = find_condition(existing.status.conditions, STALLED)
        yield Condition(
            type=ConditionType.PROGRAMMED,
            status=ConditionStatus.FALSE,
            observed_generation=generation,
            last_transition_time=now,
            reason=stalled.reason if stalled else Reason.PROVIDER_CHANGE_PENDING,
            message=f"RecordSet {each.key}: {stalled.message}"[:MAX_MESSAGE_CHARS]
            if stalled
            else "Waiting for the RecordSets to be Programmed.",
        )


def read_skipped_hostnames(endpoint: EndpointRecordSet) -> list[SkippedHostname]:
    """Parse the annotation that lists skipped hostnames, ignoring duplicate and malformed entries.

    The annotation is untrusted: anyone who can write the EndpointRecordSet can set it.
    """
    try:
        listed = orjson.loads(endpoint.meta.annotations.get(OMITTED_HOSTNAMES_ANNOTATION) or "[]")
    except orjson.JSONDecodeError:
        return []
    found: dict[str, SkippedHostname] = {}
    for each in listed if isinstance(listed, list) else ():
        skipped = _parse_skipped(each)
        if skipped is not None:
            found.setdefault(skipped.hostname, skipped)
    return list(found.values())[:MAX_SKIPPED_HOSTNAMES]


def _parse_skipped(item: object) -> SkippedHostname | None:
    try:
        return SkippedHostname.model_validate(item)
    except ValidationError:
        return None


def _hostname_status(
    plan: HostnamePlan, inputs: EndpointInputs, before: HostnameStatus | None, generation: int, now: str
) -> HostnameStatus:
    generated = _record_set_statuses(plan, inputs)
    reason, message = EndpointReason.RESOLVED, ""
    if plan.previous and plan.zone is not None:
        message = f"The hostname is moving to Zone {plan.zone.key}. Its old RecordSets are kept until the new ones are Programmed."
    if plan.failure is not None:
        reason = plan.failure.reason
        message = (
            f"{plan.failure.message} {RECORDS_RETAINED_MESSAGE}"
            if generated and reason is not EndpointReason.TARGET_CONFLICT
            else plan.failure.message
        )
    condition = _resolved_condition(reason, message, generation)
    return HostnameStatus(
        hostname=plan.hostname,
        zone=_zone_status(plan.zone) if plan.zone is not None else None,
        record_sets=tuple(generated),
        conditions=merge_conditions(before.conditions if before is not None else (), [condition], now),
    )


def _record_set_statuses(plan: HostnamePlan, inputs: EndpointInputs) -> list[HostnameRecordSet]:
    owned = sorted(inputs.record_sets_for(plan.hostname), key=lambda each: each.spec.type)
    listed = (*plan.desired, *plan.previous) if plan.desired and plan.resolved else owned
    return [_record_set_status(each, inputs) for each in listed]


def _record_set_status(record_set: GeneratedRecordSet | RecordSet, inputs: EndpointInputs) -> HostnameRecordSet:
    existing, endpoint = inputs.context.record_sets.get(record_set.key), inputs.endpoint
    body = record_set.spec.a or record_set.spec.aaaa
    targets = len(body.addresses) if body else 1
    fits = endpoint is not None and len(endpoint.spec.hostnames) * targets <= MAX_STATUS_TARGETS
    fragment = None
    with suppress(ValidationError):  # A retained RecordSet may have been stored without admission.
        fragment = Fragment.model_validate(record_set.spec.dump()) if fits else None
    return HostnameRecordSet(
        ref=FullRef(namespace=record_set.key.namespace, name=record_set.key.name),
        name=record_set.spec.name,
        type=record_set.spec.type,
        generation=existing.meta.generation if existing else None,
        observed_generation=existing.status.observed_generation if existing else None,
        fragment=fragment,
        conditions=without_health(existing.status.conditions) if existing else (),
    )


def _zone_status(zone: Zone) -> HostnameZone:
    return HostnameZone(
        ref=FullRef(namespace=zone.meta.namespace, name=zone.meta.name),
        domain_name=zone.spec.domain_name,
        provider=zone.spec.provider,
    )


def _skipped_status(
    skipped: SkippedHostname, before: HostnameStatus | None, generation: int, now: str
) -> HostnameStatus:
    condition = _resolved_condition(skipped.reason, skipped.message, generation)
    current = before.conditions if before is not None else ()
    return HostnameStatus(hostname=skipped.hostname, conditions=merge_conditions(current, [condition], now))


def _summary_condition(plans: Mapping[str, HostnamePlan], generation: int) -> Condition:
    """Build the top-level Resolved condition, using the failures' reason if they all share one."""
    failed = [(hostname, plan.failure) for hostname, plan in sorted(plans.items()) if plan.failure is not None]
    if not failed:
        return _resolved_condition(EndpointReason.RESOLVED, "", generation)
    reasons = {failure.reason for _, failure in failed}
    reason = reasons.pop() if len(reasons) == 1 else EndpointReason.HOSTNAMES_NOT_RESOLVED
    hostname, first = failed[0]
    count = f"{len(failed)} of {len(plans)} hostnames are not resolved; " if len(plans) > 1 else ""
    return _resolved_condition(reason, f"{count}{hostname}: {first.message}", generation)


def _resolved_condition(reason: EndpointReason, message: str, generation: int) -> Condition:
    if reason is EndpointReason.RESOLVED:
        status = ConditionStatus.TRUE
    else:
        status = ConditionStatus.UNKNOWN if reason in UNKNOWN_REASONS else ConditionStatus.FALSE
    return Condition(
        type=RESOLVED,
        status=status,
        observed_generation=generation,
        reason=reason,
        message=message[:MAX_MESSAGE_CHARS],
    )


WORKERS: Final = 16
MAX_CONCURRENT_HOSTNAMES: Final = 4
DENIED_RETRY_S: Final = 60.0
REJECTED_RETRY_S: Final = 60.0
REJECTION_REASONS: Final = frozenset({EndpointReason.RECORD_SET_REJECTED, EndpointReason.RECORD_SET_NOT_OWNED})
"""Failures that can clear without a watch event, and so are retried on a timer."""
FAILED_RETRY_S: Final = 600.0
ZONE_ANNOTATIONS: Final = (ADOPTION_ANNOTATION, RETIREMENT_ANNOTATION)


def attach(
    context: AppContext, delay: DeletionDelay, *, namespace: str | None = None, timeout_s: float = CONVERSION_TIMEOUT_S
) -> tuple[AttachedApp, EndpointInformers]:
    """Create the endpoint app and its informers.

    RecordSets are created in `namespace`, or in their EndpointRecordSet's namespace if it is None.
    """
    informers = EndpointInformers.create(context)

    @contextmanager
    def lead() -> Iterator[Sequence[Controller[Any]]]:
        app = EndpointController(context, informers, delay, namespace, timeout_s)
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
    ) -> None:
        self._context = context
        self._informers = informers
        self._delay = delay
        self._namespace = namespace
        self._conversions = EndpointConversionClient(context.client, context.clock, timeout_s=timeout_s)
        retirement = AddressRetirer(context)
        self._writer = RecordSetWriter(context.client, retirement)
        self.controller: Controller[ObjectKey] = Controller(
            "endpoint", self.reconcile, workers=WORKERS, max_cooldown_s=1.0
        )
        self._watches = Watches()
        watches, controller = self._watches, self.controller
        watches.watch(informers.endpoints, self._map_endpoint, controller)
        watches.watch(informers.capabilities, self._map_capability, controller)
        watches.watch(context.providers, self._map_provider, controller)
        watches.watch(context.zones, self._map_zone, controller)
        watches.watch(context.record_sets, self._map_record_set, controller)
        watches.watch(context.namespaces, self._map_namespace, controller)
        watches.watch(context.withdrawals, retirement.observe_withdrawal, controller)

    def close(self) -> None:
        """Unsubscribe from the informers."""
        self._watches.close()

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Sync the RecordSets of an EndpointRecordSet and update its status."""
        inputs = gather(self._context, self._informers, key, self._namespace)
        if inputs.endpoint is None and key in self._informers.endpoints.undecodable:
            return None  # The object still exists, so keep its records.
        endpoint = inputs.live_endpoint
        plans, delays_s = await self._plan(endpoint, inputs) if endpoint is not None else ({}, [])
        kept = self._delay.remaining_s(key, removed_hostnames(inputs), self._context.clock())
        delays_s += kept.values()
        writable = {name: each for name, each in inputs.by_hostname.items() if name not in kept}
        plans, previous_rejected = await self._writer.apply(replace(inputs, by_hostname=writable), plans)
        if previous_rejected or any(
            plan.failure is not None and plan.failure.reason in REJECTION_REASONS for plan in plans.values()
        ):
            delays_s.append(REJECTED_RETRY_S)
        if endpoint is not None:
            plans = {hostname: report_unused_targets(plan, inputs) for hostname, plan in plans.items()}
            now = format_time(self._context.wall_clock())
            await self._patch_status(endpoint, build_status(endpoint, inputs, plans, now))
        elif inputs.endpoint is not None and not inputs.by_hostname:
            await self._remove_go_finalizer(inputs.endpoint.meta)
        return Requeue(min(delays_s)) if delays_s else None

    async def _remove_go_finalizer(self, meta: ObjectMeta) -> None:
        if GO_ENDPOINT_FINALIZER in meta.finalizers:
            kept = [each for each in meta.finalizers if each != GO_ENDPOINT_FINALIZER]
            patch = {"metadata": {"resourceVersion": meta.resource_version, "finalizers": kept}}
            with suppress(NotFound):
                await self._context.client.patch_merge(
                    ENDPOINT_RECORD_SETS, patch, namespace=meta.namespace, name=meta.name
                )

    async def _plan(
        self, endpoint: EndpointRecordSet, inputs: EndpointInputs
    ) -> tuple[dict[str, HostnamePlan], list[float]]:
        """Return a plan for each hostname, and the retry delays in seconds for failed conversions."""
        delays_s: list[float] = []

        async def plan(request: HostnameRequest | HostnamePlan) -> HostnamePlan:
            if not isinstance(request, HostnameRequest):
                return request
            converted = await self._conversions.convert(request.api, request.input) if request.input else ()
            if isinstance(converted, EndpointFailure):
                delays_s.append(self._retry_after_s(request, converted))
            async with self._context.scheduler.turn(group=endpoint.meta.namespace, member=endpoint.meta.name):
                return plan_hostname(request, converted, inputs)

        async def plan_all_zones(hostname: str) -> HostnamePlan:
            """Include the Zones that the hostname is moving out of, which stay unchanged if conversion fails."""
            current = await plan(build_request(hostname, inputs))
            previous: list[GeneratedRecordSet] = []
            for zone in previous_zones(current, inputs):
                previous += (await plan(build_request_for_zone(zone, hostname, inputs))).desired
            return replace(current, previous=tuple(each for each in previous if each.existing is not None))

        # Conversion requests wait in one queue, which a few endpoints with many hostnames must not fill.
        generated = await map_concurrently(plan_all_zones, endpoint.spec.hostnames, MAX_CONCURRENT_HOSTNAMES)
        return {each.hostname: each for each in generated}, delays_s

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
        if status == endpoint.status:
            return
        try:
            await self._context.client.patch_merge(
                ENDPOINT_RECORD_SETS,
                {"metadata": {"uid": endpoint.meta.uid}, "status": status.dump()},
                namespace=endpoint.meta.namespace,
                name=endpoint.meta.name,
                subresource="status",
            )
        except NotFound:
            return
        self._emit_events(endpoint, status)

    def _emit_events(self, endpoint: EndpointRecordSet, status: EndpointRecordSetStatus) -> None:
        """Emit an Event for each changed condition, except an initial Resolved=True."""
        before = find_condition(endpoint.status.conditions, RESOLVED)
        for each in changed_conditions(endpoint.status.conditions, status.conditions):
            resolved = each.status is ConditionStatus.TRUE
            if resolved and before is None:
                continue
            kind = EventType.NORMAL if resolved else EventType.WARNING
            regarding = ObjectReference.from_meta(ENDPOINT_RECORD_SETS, endpoint.meta)
            self._context.recorder.event(regarding, kind, each.reason, summarize_condition(each))

    def _map_endpoint(self, change: Change[EndpointRecordSet]) -> Iterator[ObjectKey]:
        old, new = change.old, change.new
        if old is None or new is None or _metadata_fingerprint(old.meta) != _metadata_fingerprint(new.meta):
            yield change.key
            yield from self._sharing({name for each in old_and_new(change) for name in endpoint_hostnames(each)})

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
        owners = {owner_key(each) for each in (change.old, change.new) if each is not None}
        yield from (each for each in owners if each is not None)
        yield from self._sharing({name for each in old_and_new(change) for name in generated_hostnames(each)})

    def _map_namespace(self, change: Change[ObjectMeta]) -> Iterator[ObjectKey]:
        old, new = change.old, change.new
        if old is not None and new is not None and old.labels == new.labels:
            return
        if self._namespace == change.key.name:
            yield from (key for key, _ in self._informers.endpoints.items())
        yield from self._informers.endpoints.keys_by_index(NAMESPACE_INDEX, change.key.name)


def _metadata_fingerprint(meta: ObjectMeta) -> tuple[object, ...]:
    return meta.uid, meta.generation, dict(meta.annotations), meta.deleting


def _zone_fingerprint(zone: Zone) -> tuple[object, ...]:
    annotations = [zone.meta.annotations.get(name) for name in ZONE_ANNOTATIONS]
    accepted = find_condition(zone.status.conditions, ConditionType.ACCEPTED)
    return zone.meta.uid, zone.spec, zone.deleting, annotations, accepted, hosted_zone_id(zone)
