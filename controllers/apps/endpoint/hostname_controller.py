"""The controller that writes the generated RecordSets. One reconcile handles one hostname of one namespace.

`decide.py` plans the RecordSets that the hostname should have. `retention.py` decides when the hostname's other
RecordSets are deleted.
"""

from collections.abc import Mapping
from functools import partial
from typing import Any, Final

import structlog

from controllers.api.endpoint import EndpointReason
from controllers.api.endpoint_group import OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.zone_sources import SourceKind
from controllers.apps.endpoint.conversion_client import (
    EndpointConversionClient,
    EndpointConversionResult,
    EndpointFailure,
)
from controllers.apps.endpoint.decide import decide
from controllers.apps.endpoint.inputs import (
    EndpointInformers,
    HostnameInputs,
    HostnameKey,
    gather,
    hostname_keys,
    owner_key,
)
from controllers.apps.endpoint.limit import MAX_HOSTNAMES_PER_NAMESPACE, HostnameLimit
from controllers.apps.endpoint.plan import EndpointConversionRequest, HostnamePlan
from controllers.apps.endpoint.retention import Decision
from controllers.apps.endpoint.retirement import AddressRetirer
from controllers.apps.endpoint.selection import deciding_zones
from controllers.apps.endpoint.status.controller import StatusController
from controllers.apps.endpoint.status.report import report_hostname
from controllers.apps.endpoint.watches import AffectedHostnames
from controllers.apps.endpoint.writer import RecordSetWriter
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.runtime.controller import BATCH_DELAY_S, FOLLOW_UPS, Blocked, Controller, Requeue, Watches, same_cost
from lib.base.fairness import TimeSlice, Turn
from lib.kube.objects import ObjectKey, ResourceRef

_log = structlog.get_logger(__name__)

WORKERS: Final = 16
BACKLOG_RETRY_S: Final = 2.0
DENIED_RETRY_S: Final = 60.0
FAILED_RETRY_S: Final = 600.0
REJECTED_RETRY_S: Final = 60.0
REJECTION_REASONS: Final = frozenset({EndpointReason.RECORD_SET_REJECTED, EndpointReason.RECORD_SET_NOT_OWNED})
"""The reasons for which a hostname is requeued after REJECTED_RETRY_S, because a write of a RecordSet is not possible.

Such a failure can end without a watch event for the hostname.
"""


class HostnameController:
    """The controller that generates RecordSets from EndpointRecordSets. Create one for each leader term.

    RecordSets are written to `namespace`, or to the namespace of their sources if `namespace` is None.
    """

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
        self._delay = delay
        self._gather = partial(gather, context, informers, namespace=namespace)
        self._conversions = EndpointConversionClient(
            context.client, context.clock, timeout_s=timeout_s, local=context.local_conversions
        )
        published = set(hostname_keys(context.record_sets.values(), context))
        self._limit = HostnameLimit(max_hostnames, map(self._gather, published))
        self._unfinished: set[HostnameKey] = set()
        self.statuses = StatusController(context, informers, namespace, self._will_report)
        retirement = AddressRetirer(context)
        self._writer = RecordSetWriter(context.client, retirement, self._validate_in_turn)
        self.controller: Controller[HostnameKey] = Controller(
            "endpoint",
            self.reconcile,
            workers=WORKERS,
            batch_delay_s=BATCH_DELAY_S,
            follow_ups=FOLLOW_UPS,
            replaces_requeues=True,
            initial_cost=same_cost,
            on_blocked=self._report_blocked,
        )
        self._watches = Watches()
        affected = AffectedHostnames(context, informers.endpoints, namespace)
        self._watches.watch(informers.endpoints, affected.by_endpoint, self.controller)
        self._watches.watch(informers.capabilities, affected.by_capability, self.controller)
        self._watches.watch(context.providers, affected.by_provider, self.controller)
        self._watches.watch(context.zone_classes, affected.by_zone_class, self.controller)
        self._watches.watch(context.zones, affected.by_zone, self.controller)
        self._watches.watch(context.record_sets, affected.by_record_set, self.controller)
        self._watches.watch_specs(context.zone_units, affected.by_zone_unit, self.controller)
        self._watches.watch(context.namespaces, affected.by_namespace, self.controller)
        self._watches.watch(context.withdrawals, retirement.observe_withdrawal, self.controller)
        for key in affected.at_start():
            # These hostnames changed while no controller was running. Put them ahead of the initial pass, which checks
            # all hostnames.
            self.controller.queue.add(key)

    def close(self) -> None:
        """Unsubscribe from the informers, and reset the deletion delay of every hostname."""
        self._watches.close()
        self.statuses.close()
        self._delay.clear()

    async def reconcile(self, key: HostnameKey) -> Requeue | None:
        """Plan and write a hostname's RecordSets, and pass the result for each source to the status controller."""
        delays_s: list[float] = []
        self._unfinished.add(key)
        async with self._context.scheduler.turn(group=key.namespace, member=key.name) as turn:
            inputs = self._gather(key)
            if not self._admit(inputs):
                decision = Decision.from_plans(inputs, [HostnamePlan(None, failure=self._limit.failure)], self._delay)
            elif self._awaits_other_sources(inputs):
                self._prioritize_sources(key.namespace)
                return Requeue(BACKLOG_RETRY_S)
            else:
                decision = await decide(inputs, partial(self._convert, turn, delays_s), self._delay, turn.give_way)

        if decision.delay_s:
            self._prioritize_sources(key.namespace)
        decision, was_rejected = await self._writer.apply(decision)
        self._unfinished.discard(key)
        await self._report(decision)

        if was_rejected or any(each.failure and each.failure.reason in REJECTION_REASONS for each in decision.plans):
            delays_s.append(REJECTED_RETRY_S)
        delays_s += (each.recheck_s for each in decision.kept.values() if each.recheck_s is not None)
        return Requeue(min(delays_s)) if delays_s else None

    def _will_report(self, key: ObjectKey) -> bool:
        """Return whether a hostname is queued or has an unfinished reconcile, so that a newer report will follow."""
        return key in self._unfinished or self.controller.queue.is_waiting(HostnameKey(*key))

    def _admit(self, inputs: HostnameInputs) -> bool:
        fits = self._limit.admit(inputs)
        if refused := self._limit.pop_next(inputs.key.namespace):
            self.controller.enqueue(refused)
        return fits

    def _awaits_other_sources(self, inputs: HostnameInputs) -> bool:
        """Return whether a new hostname must wait, because an unread source in its namespace may request it too.

        This applies in a zone that imports records from external-dns. Suppose that external-dns published the addresses
        of two Services for `www`, and that only one Service has been read so far. A RecordSet written now would take
        over the record, and remove the address of the other Service.

        In any zone, a route waits for unread Ingresses. If a cluster is rebuilt in the middle of a move to a Gateway,
        the route must not get the hostname merely because the route was read first.
        """
        if inputs.record_sets or not inputs.sources:
            return False
        ingresses = (each for each in self._context.backlogs if each.kind == SourceKind.INGRESS)
        has_only_routes = all(each.is_route for each in inputs.placer.requests)
        if has_only_routes and any(each.may_request(inputs.key.namespace, [inputs.hostname]) for each in ingresses):
            return True
        zones = deciding_zones(inputs.hostname, inputs.zones_for_domain)
        if not any(inputs.parameters_of(each).get("importRegistries") for each in zones):
            return False
        return inputs.may_have_unread_source()

    def _prioritize_sources(self, namespace: str) -> None:
        for backlog in self._context.backlogs:
            backlog.prioritize(namespace)

    async def _convert(
        self, turn: Turn, delays_s: list[float], request: EndpointConversionRequest
    ) -> EndpointConversionResult:
        """Call the conversion API for a hostname's targets, and let other hostnames use the CPU during the call.

        No watch event shows that a conversion API has recovered, so a failure appends a requeue delay to `delays_s`.
        """
        if request.input is None:
            return ()
        async with turn.pause():
            converted = await self._conversions.convert(request.api, request.input)
        match converted:
            case EndpointFailure(reason=EndpointReason.CONVERSION_UNAVAILABLE):
                delays_s.append(self._conversions.retry_after_s(request.api))
            case EndpointFailure(reason=EndpointReason.CONVERSION_FAILED):
                delays_s.append(FAILED_RETRY_S)
            case EndpointFailure():
                delays_s.append(DENIED_RETRY_S)
        return converted

    async def _validate_in_turn(self, ref: ResourceRef, manifest: Mapping[str, Any]) -> None:
        """Run the admission checks for a RecordSet, once the scheduler gives the source's namespace a turn on the CPU.

        Without the scheduler, all concurrent writes would be validated back to back, which would block the event loop.
        """
        labels = manifest["metadata"]["labels"]
        async with self._context.scheduler.turn(group=labels[OWNER_NAMESPACE_LABEL], member=labels[OWNER_NAME_LABEL]):
            await self._context.admit(ref, manifest)

    async def _report(self, decision: Decision) -> None:
        for key, keep in decision.kept.items():
            _log.debug("unplanned RecordSet kept", record_set=str(key), cause=keep.cause)
        time_slice = TimeSlice()
        for source in decision.inputs.sources:
            self.statuses.store(source, decision.inputs.hostname, report_hostname(source, decision))
            await time_slice.yield_if_spent()

    def _report_blocked(self, blocked: Blocked[HostnameKey]) -> None:
        inputs = self._gather(blocked.key)
        owners = filter(None, map(owner_key, inputs.record_sets))
        for key in sorted({*owners, *(each.key for each in inputs.sources)}):
            self._context.blocked_endpoints.publish(Blocked(key, blocked.message, blocked.since, blocked.duration_s))
