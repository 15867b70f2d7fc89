"""The controller that writes the status of each EndpointRecordSet.

Each hostname has its own reconcile, but an EndpointRecordSet can list hundreds. The hostname controller therefore
stores a report for each hostname here, and this controller joins the reports into one status.
"""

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
    HostnameReport,
    adds_only_progress,
    build_status,
)
from controllers.apps.endpoint.watches import changed_domains, is_managed_by_source_controller, is_same_request
from controllers.apps.shared.context import AppContext
from controllers.derived.unreported import UnreportedChanges
from controllers.runtime.controller import BATCH_DELAY_S, FOLLOW_UPS, Controller, Requeue, Watches, same_cost
from controllers.runtime.recorder import EventType
from controllers.runtime.unprogrammed import UnprogrammedGauges
from lib.base.timestamp import format_time, parse_time
from lib.kube.errors import NotFound
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectReference

WORKERS: Final = 16
HOSTNAME_KIND: Final = "Hostname"
"""The value of the `kind` label under which the metrics for unprogrammed objects count hostnames that are not live."""
_KNOWN_REASONS: Final = frozenset({*Reason, *EndpointReason})


class StatusController:
    """The controller for the status, Events and metrics of EndpointRecordSets. Create one for each leader term."""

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
        """The latest reports, by EndpointRecordSet and then by hostname.

        The reports of an EndpointRecordSet are dropped when its spec, labels or annotations change.
        """
        self._postponed: set[ObjectKey] = set()
        self._sent: dict[ObjectKey, EndpointRecordSetStatus] = {}
        """The statuses that were written, until the next watch event of their object."""
        self._unreported = UnreportedChanges(context.wall_clock)
        self._gauges = UnprogrammedGauges(lambda: context.wall_clock().timestamp())
        self._counted: dict[ObjectKey, list[tuple[str, str]]] = {}
        self._watches = Watches()
        self._watches.watch(informers.endpoints, self._map_endpoint, self.controller)
        self._watches.watch(context.zones, self._map_zone, self.controller)
        self._watches.watch_specs(context.record_sets, self._map_record_set, self.controller)

    def close(self) -> None:
        """Unsubscribe from the informers."""
        self._watches.close()
        self._gauges.close()

    def store(self, source: EndpointRecordSet, hostname: str, report: HostnameReport) -> None:
        """Store the report for one hostname of an EndpointRecordSet, and enqueue that object if the report has changed.

        The report is ignored if the object has changed since `source` was read. That change causes a new report.
        """
        if not is_same_request(source, self._endpoints.get(source.key)):
            return
        reports = self._reports.setdefault(source.key, {})
        if report != reports.get(hostname):
            reports[hostname] = report
            self.controller.enqueue(source.key)

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Write the status of an EndpointRecordSet, once there is a report for every hostname in its spec."""
        context = self._context
        self._sent.pop(key, None)  # If that write is not cached yet, its event must cause another reconcile.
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
            # A status that only reports progress was not written at first, because most changes finish quickly. This
            # change is overdue. Date the status back to the start of the change, because Events and alerts compute from
            # the status how long a hostname has been waiting.
            status = build_status(endpoint, reports, context, format_time(self._unreported.began(key)))
        patch = {"metadata": {"uid": endpoint.meta.uid}, "status": status.dump()}
        self._sent[key] = status
        with suppress(NotFound):
            await context.client.patch_merge(ENDPOINT_RECORD_SETS, patch, **key._asdict(), subresource="status")
            self._emit_events(endpoint, status)
        return None

    def _postpone(self, key: ObjectKey, reports: dict[str, HostnameReport]) -> bool:
        """Return whether to skip this status write, because some hostnames are about to be reconciled again.

        The reports of those hostnames are dropped, so the status is written when the new reports have arrived.
        Otherwise, a change that affects many hostnames would appear in the status for only some of them.
        """
        outdated = [each for each in reports if self._will_report(ObjectKey(key.namespace, each))]
        if key in self._postponed or len(reports) == 1 or not outdated:
            # Never postpone twice in a row. If hostnames changed all the time, the status would never be written.
            self._postponed.discard(key)
            return False
        for hostname in outdated:
            del reports[hostname]
        self._postponed.add(key)
        return True

    async def _remove_go_finalizer(self, key: ObjectKey) -> None:
        """Remove the finalizer of the Go implementation of dns-api from a terminating EndpointRecordSet.

        An object can still have that finalizer after a migration. It is removed once the object has no RecordSets.
        """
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
        if is_managed_by_source_controller(endpoint):
            # The source controller emits the Events on the Ingress or other source object, and decides which
            # hostnames deserve an Event.
            return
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

    def _map_endpoint(self, change: Change[EndpointRecordSet]) -> tuple[ObjectKey, ...]:
        new, sent = change.new, self._sent.pop(change.key, None)
        self._unreported.observe(change)
        self._count_hostnames(change.key, new.status if new is not None else None)
        is_same = is_same_request(change.old, new)
        if not is_same:
            self._reports.pop(change.key, None)
            self._postponed.discard(change.key)
        if new is None or new.deleting:
            return (change.key,)
        awaits_reports = not is_same and bool(new.spec.hostnames)  # `store` enqueues the object for each report.
        is_own_write = is_same and new.status == sent
        return () if awaits_reports or is_own_write else (change.key,)

    def _map_zone(self, change: Change[Zone]) -> Iterator[ObjectKey]:
        """Yield the EndpointRecordSets that have a hostname in the domain of a changed Zone.

        The hostname controller sends no report for a hostname that a source has skipped, although the state of that
        hostname depends on the Zones. So this controller must watch Zones itself.
        """
        for domain in changed_domains(change):
            yield from self._endpoints.keys_by_index(SUFFIX_INDEX, domain)

    def _map_record_set(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        """Yield the owner of a changed RecordSet, if that EndpointRecordSet is terminating.

        The EndpointRecordSet may have a finalizer from the Go implementation of dns-api. This controller removes that
        finalizer once the last RecordSet is gone.
        """
        owner = owner_key(change.old) if change.old is not None else None
        if owner is not None and (endpoint := self._endpoints.get(owner)) and endpoint.deleting:
            yield owner


def _not_live(status: EndpointRecordSetStatus | None) -> Iterator[tuple[str, str, float]]:
    """Yield each hostname that is not live, with the reason and the POSIX time since which it has not been live."""
    for entry in status.hostnames if status is not None else ():
        found = entry.publication
        if found is None or found.is_live or (since := parse_time(found.since)) is None:
            continue
        # The reason becomes a metric label, and admission allows any text in this field. Replace unknown reasons, so
        # that the number of time series stays bounded.
        reason = found.reason if found.reason in _KNOWN_REASONS else Reason.RECONCILING
        yield entry.hostname, str(reason), since.timestamp()
