"""The controller that writes each EndpointRecordSet's status, from the reports of its hostnames."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final

from controllers.api.condition import ConditionStatus, Reason, changed_conditions, find_condition, summarize_condition
from controllers.api.endpoint import (
    LEFT_OUT_BY_CHOICE,
    RESOLVED,
    EndpointReason,
    EndpointRecordSet,
    EndpointRecordSetStatus,
)
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import GO_ENDPOINT_FINALIZER
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.apps.endpoint.inputs import OWNER_INDEX, SUFFIX_INDEX, EndpointInformers, is_trusted, owner_key
from controllers.apps.endpoint.status.report import (
    PRIVATE_ADDRESS_EVENT,
    HostnameReport,
    adds_only_progress,
    build_status,
    find_private_addresses,
)
from controllers.apps.endpoint.watches import changed_domains, is_managed_by_source_controller, is_same_request
from controllers.apps.shared.context import AppContext
from controllers.generated.unreported import UnreportedChanges
from controllers.runtime.controller import BATCH_DELAY_S, FOLLOW_UPS, Controller, Requeue, Watches, same_cost
from controllers.runtime.recorder import EventType
from controllers.runtime.unprogrammed import UnprogrammedGauges
from kube.errors import NotFound
from kube.informer import Change
from kube.objects import ObjectKey, ObjectReference
from kube.timestamp import format_time, parse_time

WORKERS: Final = 16
HOSTNAME_KIND: Final = "Hostname"
"""The `kind` label of requested hostnames in the gauges of unprogrammed objects."""
_KNOWN_REASONS: Final = frozenset({*Reason, *EndpointReason})


class StatusController:
    """The writer of statuses, their Events and their gauges. Create one for each leader term."""

    def __init__(
        self,
        context: AppContext,
        informers: EndpointInformers,
        namespace: str | None,
        will_report: Callable[[ObjectKey], bool],
    ) -> None:
        self._will_report = will_report
        self._context = context
        self._endpoints = informers.endpoints
        self._namespace = namespace
        self.controller: Controller[ObjectKey] = Controller(
            "endpoint-status",
            self.reconcile,
            workers=WORKERS,
            batch_delay_s=BATCH_DELAY_S,
            follow_ups=FOLLOW_UPS,
            replaces_requeues=True,
            initial_cost=same_cost,
            on_blocked=context.blocked_endpoints.publish,
        )
        self._reports: dict[ObjectKey, dict[str, HostnameReport]] = {}
        """By source and then by hostname. They describe the cached version of the source."""
        self._postponed: set[ObjectKey] = set()
        self._unreported = UnreportedChanges(context.wall_clock)
        self._gauges = UnprogrammedGauges(lambda: context.wall_clock().timestamp())
        self._counted: dict[ObjectKey, list[tuple[str, str]]] = {}
        self._watches = Watches()
        self._watches.watch(informers.endpoints, self._map_endpoint, self.controller)
        self._watches.watch(context.zones, self._map_zone, self.controller)
        self._watches.watch(context.record_sets, self._map_record_set, self.controller)

    def close(self) -> None:
        """Unsubscribe from the informers."""
        self._watches.close()
        self._gauges.close()

    def store(self, source: EndpointRecordSet, hostname: str, report: HostnameReport) -> None:
        """Take a hostname's report. If the source has changed since it was read, another report will follow."""
        if not is_same_request(source, self._endpoints.get(source.key)):
            return
        reports = self._reports.setdefault(source.key, {})
        if report != reports.get(hostname):
            reports[hostname] = report
            self.controller.enqueue(source.key)

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Write a source's status once all its hostnames have a report."""
        context = self._context
        await self._remove_go_finalizer(key)
        async with context.scheduler.turn(group=key.namespace, member=key.name):
            endpoint, reports = self._endpoints.get(key), self._reports.get(key, {})
            if endpoint is None or endpoint.deleting or key in self._endpoints.undecodable:
                return None
            is_planned = all(each in reports for each in endpoint.spec.hostnames)
            if not is_planned or self._postpone(key, reports):
                return None
            status = build_status(endpoint, reports, context, format_time(context.wall_clock()))
        if status == endpoint.status:
            return None
        if (
            is_managed_by_source_controller(endpoint)
            and key in self._unreported
            and adds_only_progress(endpoint.status, status)
        ):
            if quiet_s := self._unreported.remaining_s(key):
                self._count_hostnames(key, status)
                return Requeue(quiet_s)
            # Events and alerts take the age of a wait from the status.
            status = build_status(endpoint, reports, context, format_time(self._unreported.began(key)))
        patch = {"metadata": {"uid": endpoint.meta.uid}, "status": status.dump()}
        with suppress(NotFound):
            await context.client.patch_merge(ENDPOINT_RECORD_SETS, patch, **key._asdict(), subresource="status")
            self._emit_events(endpoint, status)
        return None

    def _postpone(self, key: ObjectKey, reports: dict[str, HostnameReport]) -> bool:
        """Drop the reports that are about to be replaced, so that the status does not show half of a change."""
        outdated = [each for each in reports if self._will_report(ObjectKey(key.namespace, each))]
        if key in self._postponed or len(reports) == 1 or not outdated:
            self._postponed.discard(key)  # Waiting more than once would let constant changes hold the status back.
            return False
        for hostname in outdated:
            del reports[hostname]
        self._postponed.add(key)
        return True

    async def _remove_go_finalizer(self, key: ObjectKey) -> None:
        endpoint = self._endpoints.get(key)
        if endpoint is None or not endpoint.deleting or GO_ENDPOINT_FINALIZER not in endpoint.meta.finalizers:
            return
        owned = self._context.record_sets.by_index(OWNER_INDEX, key)
        if any(is_trusted(each, self._context, self._namespace) for each in owned):
            return
        kept = [each for each in endpoint.meta.finalizers if each != GO_ENDPOINT_FINALIZER]
        patch = {"metadata": {"resourceVersion": endpoint.meta.resource_version, "finalizers": kept}}
        with suppress(NotFound):
            await self._context.client.patch_merge(ENDPOINT_RECORD_SETS, patch, **key._asdict())

    def _emit_events(self, endpoint: EndpointRecordSet, status: EndpointRecordSetStatus) -> None:
        regarding = ObjectReference.from_meta(ENDPOINT_RECORD_SETS, endpoint.meta)
        known = set(find_private_addresses(endpoint.status))
        if message := next((each for each in find_private_addresses(status) if each not in known), None):
            self._context.recorder.event(regarding, EventType.WARNING, PRIVATE_ADDRESS_EVENT, message)
        if is_managed_by_source_controller(endpoint):
            return  # A source reports on its own object, and knows which hostnames to keep quiet about.
        is_first_status = find_condition(endpoint.status.conditions, RESOLVED) is None
        for each in changed_conditions(endpoint.status.conditions, status.conditions):
            resolved = each.status is ConditionStatus.TRUE
            if resolved and is_first_status:
                continue
            kind = EventType.NORMAL if resolved or each.reason in LEFT_OUT_BY_CHOICE else EventType.WARNING
            self._context.recorder.event(regarding, kind, each.reason, summarize_condition(each))

    def _count_hostnames(self, key: ObjectKey, status: EndpointRecordSetStatus | None) -> None:
        for hostname, reason in self._counted.pop(key, ()):
            self._gauges.series(HOSTNAME_KIND, reason).pop((key, hostname), None)
        for hostname, reason, since in _not_live(status):
            self._gauges.series(HOSTNAME_KIND, reason)[key, hostname] = since
            self._counted.setdefault(key, []).append((hostname, reason))

    def _map_endpoint(self, change: Change[EndpointRecordSet]) -> tuple[ObjectKey]:
        self._unreported.observe(change)
        self._count_hostnames(change.key, change.new.status if change.new is not None else None)
        if not is_same_request(change.old, change.new):
            self._reports.pop(change.key, None)
            self._postponed.discard(change.key)
        return (change.key,)

    def _map_zone(self, change: Change[Zone]) -> Iterator[ObjectKey]:
        """A skipped hostname has no report, but its state depends on the Zones."""
        for domain in changed_domains(change):
            yield from self._endpoints.keys_by_index(SUFFIX_INDEX, domain)

    def _map_record_set(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        """A terminating source waits for its RecordSets."""
        owner = owner_key(change.old) if change.old is not None else None
        if owner is not None and (endpoint := self._endpoints.get(owner)) and endpoint.deleting:
            yield owner


def _not_live(status: EndpointRecordSetStatus | None) -> Iterator[tuple[str, str, float]]:
    """Yield the name, reason and start time of each hostname that is not live."""
    for entry in status.hostnames if status is not None else ():
        found = entry.publication
        if found is None or found.is_live or (since := parse_time(found.since)) is None:
            continue
        # The reason becomes a metric label, and admission does not restrict it.
        reason = found.reason if found.reason in _KNOWN_REASONS else Reason.RECONCILING
        yield entry.hostname, str(reason), since.timestamp()
