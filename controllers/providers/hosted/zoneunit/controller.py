"""The hosted provider's ZoneUnit controller, which publishes snapshots and reports their rollout."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import partial
from math import inf
from typing import Any, Final

from controllers.api.condition import ConditionStatus, Reason, condition_false
from controllers.api.group import HOSTED_ZONES, ZONE_UNITS
from controllers.api.routing import WeightedRouting
from controllers.api.server_group import SERVER_GROUP_FIELD
from controllers.api.zone_unit import ZoneUnit
from controllers.probe.client import NetworkDnsClient
from controllers.probe.prober import Prober, ProbeScheduler
from controllers.providers.hosted.alias.controller import AliasPolicy, AliasResolver
from controllers.providers.hosted.alias.hosted_zones import LoadedZone
from controllers.providers.hosted.catalog import Catalogs
from controllers.providers.hosted.config import Intervals
from controllers.providers.hosted.dnssec.manager import KeyManager
from controllers.providers.hosted.dnssec.zone_keys import ZoneKeys
from controllers.providers.hosted.secondary.zones import SecondaryZones
from controllers.providers.hosted.served.monitor import ServedZoneMonitor, build_expectations
from controllers.providers.hosted.servers import ServerSlice
from controllers.providers.hosted.zoneunit.generated import Generation
from controllers.providers.hosted.zoneunit.publisher import (
    EXPIRATION_ANNOTATION,
    PublishResult,
    Signing,
    SnapshotPublisher,
    ZoneCache,
)
from controllers.providers.hosted.zoneunit.serial import supersedes
from controllers.providers.hosted.zoneunit.snapshot import (
    NO_REVISION,
    DesiredRecordSet,
    DesiredRecordSets,
    SnapshotHistory,
    build_desired,
)
from controllers.providers.hosted.zoneunit.stale import STALE_AFTER_S
from controllers.providers.hosted.zoneunit.status import (
    RolloutStatus,
    build_item_results,
    build_unpublished_results,
    build_zone_result,
    track_rollout,
    warn_about_weights,
)
from controllers.providers.hosted.zoneunit.view import (
    HostedInformers,
    HostedObject,
    HostedView,
    ManifestObject,
    PublishAction,
    PublishDecision,
    ServiceMembers,
    decide_publication,
    find_replacement,
    gather,
    keep_published,
    published_header,
)
from controllers.providers.hosted.zoneunit.withdrawal import PublishedState, WithdrawalObserver
from controllers.providers.hosted.zoneunit.writer import HostedZoneWriter
from controllers.providers.shared.context import ZONE_INDEX, ControllerContext
from controllers.providers.shared.gauges import STALE_SERVERS, UNSERVED_ZONES
from controllers.providers.shared.health.tracker import ItemCodec, ZoneHealth
from controllers.providers.shared.keys import KeyMapper
from controllers.providers.shared.places import zones_for_other_place
from controllers.providers.shared.reporter import MIN_REQUEUE_S, StatusReporter
from controllers.providers.shared.status import StatusDelay
from controllers.providers.shared.view import find_managed_main
from controllers.runtime.controller import BATCH_DELAY_S, FOLLOW_UPS, Channel, Controller, Requeue, Watches, old_and_new
from controllers.runtime.recorder import EventType
from controllers.runtime.writes import send_patches
from lib.kube import own_writes
from lib.kube.client import Client
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectReference

CREATED: Final = "HostedZoneCreated"
DELETED: Final = "HostedZoneDeleted"
RETAINED: Final = "HostedZoneRetained"
DELETION_POLL_S: Final = 5.0
CHANGING_GROUP: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Removing the zone from a server group that its ZoneClass does not name."
)
RESOLVING_ALIASES: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Resolving the targets of the zone's aliases."
)
_ITEM_CODEC: Final = ItemCodec(
    WeightedRouting,
    build_desired,
    reject=lambda item, error: replace(item, entry=None, error=error),
    omit=lambda item: replace(item, entry=None),
)


@dataclass(frozen=True, slots=True)
class _Outcome:
    """What a reconcile wanted to publish, what it did publish, and how far that has reached the name servers."""

    decision: PublishDecision
    items: tuple[DesiredRecordSets, ...]
    keys: ZoneKeys | None
    publication: PublishResult
    history: SnapshotHistory
    rollout: RolloutStatus


class ZoneUnitReconciler:
    """Reconciler for all ZoneUnit parts of a zone, keyed by the Zone."""

    def __init__(
        self,
        client: Client,
        context: ControllerContext,
        informers: HostedInformers,
        intervals: Intervals,
        scheduler: ProbeScheduler,
        aliases: AliasResolver,
        dnssec: KeyManager,
    ) -> None:
        self._kube = client
        self._aliases = aliases
        self._dnssec = dnssec
        self._context = context
        self._informers = informers
        self._intervals = intervals
        self.writer = HostedZoneWriter(client)
        self._publisher = SnapshotPublisher(self.writer, context.wall_clock)
        delays_s = {StatusDelay.PENDING: intervals.pending_s, StatusDelay.OUTAGE: intervals.outage_s}
        self._reporter = StatusReporter(context, delays_s, partial(ObjectReference.from_key, HOSTED_ZONES))
        self._caches: dict[ObjectKey, ZoneCache] = {}
        self._health: dict[ObjectKey, ZoneHealth[DesiredRecordSet]] = {}
        self._withdrawals = WithdrawalObserver(scheduler)
        self.served = ServedZoneMonitor(NetworkDnsClient(), context.wall_clock, intervals.served_check_s)
        self.refreshed: Channel[ObjectKey] = Channel()
        self.secondaries = SecondaryZones(client, self.refreshed.publish, context.wall_clock)
        self.catalogs = Catalogs(context.informers.zone_units, informers.hosted_zones)

    def is_own_status(self, change: Change[ZoneUnit]) -> bool:
        """Return whether an event only shows a status that this reconciler has written."""
        return (
            change.old is not None
            and change.new is not None
            and self._reporter.is_own_status_write(change.old, change.new)
        )

    async def report_error(self, key: ObjectKey, message: str) -> None:
        """Report on the zone that its reconciles keep failing. Raises KubeError."""
        await send_patches(self._kube, self._reporter.report_error(find_managed_main(self._context, key), message))

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Publish the zone's snapshot and update its status from the name servers' reports."""
        self._reporter.start_reconcile(key)
        self.writer.start_reconcile(key)
        view = gather(self._context, self._informers, key)
        decision = decide_publication(view, self._context.binding)
        self._dnssec.export_expiry(view)
        UNSERVED_ZONES.set_or_remove(key, view.is_unserved)
        match decision.action:
            case PublishAction.IGNORE:
                self._caches.pop(key, None)
                self._stop_health_checks(key)
                self._aliases.forget(key)
                self._dnssec.forget(key)
                self.served.forget(key)
                STALE_SERVERS.remove(key)
                UNSERVED_ZONES.remove(key)
                self.secondaries.forget(key)
                self._withdrawals.forget(view)
                self._reporter.forget_zone(key)
                return None
            case PublishAction.WAIT:
                return Requeue(min(await self._renew_signatures(key), self._intervals.resync_s))
            case PublishAction.FINALIZE:
                return await self._finalize(view)
        main = view.main
        assert main is not None, "an active ZoneUnit must have part 0"
        if decision.action is PublishAction.SERVE and decision.header is not None:
            decision = replace(decision, header=self.catalogs.with_transfer_rules(main, decision.header))
        if (generation := await self._generate(view, main, decision)) is not None:
            return await self._sync_generated(view, main, decision, generation)
        try:
            return await self._sync(view, main, decision)
        except Exception:  # Signatures must be renewed whatever failed.
            # The error may persist. For example, etcd's size limit is reported as an internal server error.
            await self._renew_signatures(key)
            raise

    async def _generate(self, view: HostedView, main: ZoneUnit, decision: PublishDecision) -> Generation | None:
        """Return the content of a catalog or secondary zone, or None for a zone that publishes its RecordSets."""
        if decision.action is PublishAction.CONFLICT:
            self.secondaries.forget(view.key)
            return None
        if view.is_in_other_group:
            return None  # `_sync` removes the snapshot first.
        if main.spec.zone.catalog:
            return self.catalogs.generate(main, decision.header)
        return await self.secondaries.generate(view, main, decision)

    async def _sync_generated(
        self, view: HostedView, main: ZoneUnit, decision: PublishDecision, generation: Generation
    ) -> Requeue:
        state = self._caches.setdefault(view.key, ZoneCache())
        publication = PublishResult(view.manifest, None)
        if generation.zone is not None:
            await send_patches(self._kube, self._reporter.add_finalizers(view.parts))
            publication = await self._publisher.publish_generated(view, main, decision, state, generation.zone)
        if publication.created:
            self._emit_event(main, CREATED, f"Published the first snapshot of {main.spec.zone.domain_name}.")

        history = state.history or SnapshotHistory()
        rollout = self._track_rollout(replace(view, manifest=publication.manifest), history, decision)
        reported = replace(
            decision,
            header=published_header(publication.manifest),
            programmed=decision.programmed or generation.problem,
        )
        zone = build_zone_result(view.key, publication, history, rollout, reported)
        group = {SERVER_GROUP_FIELD: view.group} if view.group else {}
        zone = replace(zone, data={**(zone.data or {}), **group, **generation.data})
        if generation.note and zone.programmed is not None and zone.programmed.accepted:
            message = f"{zone.programmed.message} {generation.note}"
            zone = replace(zone, programmed=replace(zone.programmed, message=message))
        items = state.items.get_items(view.parts)
        results = build_unpublished_results(items, generation.item_message)
        await send_patches(self._kube, self._reporter.report(view.key, view.parts, zone, items, results))

        now, retention_s = self._context.now(), self._intervals.page_retention_s
        page_due_s = await self._publisher.delete_unused_pages(
            view, publication.manifest, state, rollout.served_revision, now, retention_s
        )
        await send_patches(self._kube, self._reporter.finalize_drained(view.parts))
        history.compact(rollout.served_revision, view.pages)
        retry_s = self._intervals.rejection_retry_s if publication.blocked_reason is not None else None
        waits_s = (generation.wait_s, page_due_s, retry_s, rollout.stale.wait_s)
        return self._reporter.requeue_after(view.key, self._intervals.resync_s, *waits_s)

    async def _renew_signatures(self, key: ObjectKey) -> float:
        """Keep the published records signed while nothing new can be published. Return the delay until the next check."""
        if self._dnssec.has_keys(key):
            # This reconcile may have stored keys or a snapshot before it failed. Older ones must not be signed again.
            await own_writes.wait_until_cached()
        view = gather(self._context, self._informers, key)
        main, manifest = view.main, view.manifest
        if main is None or manifest is None or not manifest.spec.soa_signatures:
            return inf
        decision = keep_published(view)
        keys = await self._dnssec.prepare(view, main, decision, None)
        if keys is None:
            return inf
        left_s = manifest.time_s(EXPIRATION_ANNOTATION) - self._context.wall_clock().timestamp()
        due_s = left_s - keys.ring.policy.signature_validity // 2 - keys.ring.clock_margin.future_s
        state = self._caches.setdefault(key, ZoneCache())
        has_current_keys = keys.signing.revision_in(state.history) is not None
        if has_current_keys and due_s > 0:
            return due_s
        publication = await self._publisher.publish(view, main, decision, state, (), keys.signing)
        await self._publisher.delete_unused_pages(
            view, publication.manifest, state, NO_REVISION, self._context.now(), self._intervals.page_retention_s
        )
        return self._intervals.rejection_retry_s

    async def _sync(self, view: HostedView, main: ZoneUnit, decision: PublishDecision) -> Requeue:
        state = self._caches.setdefault(view.key, ZoneCache())
        if decision.action is PublishAction.SERVE or view.manifest is not None:
            await send_patches(self._kube, self._reporter.add_finalizers(view.parts))

        items = self._select_healthy(view, main, state.items.get_items(view.parts))
        items = self._aliases.apply(AliasPolicy.build(main, decision, view.group), items)
        keys = await self._dnssec.prepare(view, main, decision, state.history)
        signing, items = (keys.signing, keys.reject_reserved(items)) if keys else (Signing(), items)
        signed_before = signing.published
        publication = await self._publish(view, main, decision, state, items, signing)

        history = state.history or SnapshotHistory()
        rollout = self._track_rollout(replace(view, manifest=publication.manifest), history, decision)
        if view.replaced_manifest is not None:
            rollout = replace(rollout, rejections=())  # Name servers reject a manifest while an older one exists.
        if rollout.served_revision > state.served_revision:
            self._reporter.record_progress(view.key)
        state.served_revision = rollout.served_revision
        await self._report(view, main, _Outcome(decision, items, keys, publication, history, rollout))

        page_due_s = await self._publisher.delete_unused_pages(
            view,
            publication.manifest,
            state,
            rollout.served_revision,
            self._context.now(),
            self._intervals.page_retention_s,
        )
        await send_patches(self._kube, self._reporter.finalize_drained(view.parts))
        history.compact(rollout.served_revision, view.pages)

        # Requeue deferred work even if its delay has already elapsed, because no event will trigger it.
        waits_s = [page_due_s, rollout.stale.wait_s]
        if keys:
            waits_s.append(self._dnssec.wait_s(keys))
        if signing.published is not signed_before:  # After a restart, the servers have nothing new to report.
            waits_s.append(MIN_REQUEUE_S)
        if view.replaced_manifest is not None:  # Its serial can still overtake ours.
            waits_s.append(DELETION_POLL_S)
        if publication.blocked_reason is not None:
            waits_s += [self._intervals.rejection_retry_s, await self._renew_signatures(view.key)]
        return self._reporter.requeue_after(view.key, self._intervals.resync_s, *waits_s)

    def _track_rollout(self, view: HostedView, history: SnapshotHistory, decision: PublishDecision) -> RolloutStatus:
        tracker = self._caches[view.key].stale_servers
        rollout = track_rollout(view, history, decision.min_ready_servers, tracker, self._context.now())
        STALE_SERVERS.set_or_remove(view.key, len(rollout.stale.live) + len(rollout.stale.unready))
        UNSERVED_ZONES.set_or_remove(view.key, view.is_unserved)  # This reconcile may have created the manifest.
        return rollout

    def _select_healthy(
        self, view: HostedView, main: ZoneUnit, items: tuple[DesiredRecordSets, ...]
    ) -> tuple[DesiredRecordSets, ...]:
        if view.key not in self._health:
            self._health[view.key] = ZoneHealth(view.key, self._context.health, self._context.recorder, _ITEM_CODEC)
        statuses = map(self._reporter.get_status, view.parts)
        return self._health[view.key].select(items, main.spec.zone, statuses)

    def _stop_health_checks(self, key: ObjectKey) -> None:
        if (health := self._health.pop(key, None)) is not None:
            health.close()

    def _published_state(self, view: HostedView, outcome: _Outcome) -> PublishedState:
        return PublishedState(
            outcome.decision.header,
            outcome.history,
            outcome.rollout,
            outcome.publication.manifest,
            outcome.decision.unknown_ttl_s,
            self._health[view.key].unserved_values,
        )

    async def _report(self, view: HostedView, main: ZoneUnit, outcome: _Outcome) -> None:
        """Write the status of the zone, its RecordSets and its withdrawals."""
        decision, publication = outcome.decision, outcome.publication
        history, rollout = outcome.history, outcome.rollout
        health = self._health[view.key]
        results = health.with_health(build_item_results(outcome.items, publication, history, rollout, decision))
        if decision.header is not None and decision.header.transfer.allow:
            results = warn_about_weights(outcome.items, results, self._caches[view.key].weighted_names)
        zone = build_zone_result(view.key, publication, history, rollout, decision)

        published = self._published_state(view, outcome)
        previous = self._reporter.get_status(main).withdrawals
        withdrawals = self._withdrawals.observe(view, main, published, previous, self._context.wall_clock())
        zone = replace(zone, withdrawals=withdrawals)
        if view.group:
            zone = replace(zone, data={**(zone.data or {}), SERVER_GROUP_FIELD: view.group})

        parent_ds = outcome.keys.parent_ds if outcome.keys else frozenset()
        wrong_answer = self.served.expect(view.key, build_expectations(publication.manifest, view.endpoints, parent_ds))
        if zone.programmed.status is ConditionStatus.TRUE:  # Otherwise the known cause is the more useful message.
            zone = replace(zone, programmed=wrong_answer or zone.programmed)

        if keys := outcome.keys:
            data = {**(zone.data or {}), **self._dnssec.report(main, keys, publication.manifest)}
            zone = replace(zone, data=data, programmed=keys.failure or zone.programmed)
        await send_patches(self._kube, self._reporter.report(view.key, view.parts, zone, outcome.items, results))

    async def _publish(
        self,
        view: HostedView,
        main: ZoneUnit,
        decision: PublishDecision,
        state: ZoneCache,
        items: tuple[DesiredRecordSets, ...],
        signing: Signing,
    ) -> PublishResult:
        if decision.action is PublishAction.CONFLICT or view.is_in_other_group:
            await self._publisher.unpublish(view, state)
            self._aliases.forget(view.key)
            return PublishResult(view.manifest, None, decision.programmed or CHANGING_GROUP)
        if main.spec.zone.standby and view.manifest is None and self._aliases.is_resolving(view.key):
            # Servers that have the parent, or that the delegation already names, answer from the first snapshot.
            return PublishResult(None, None, RESOLVING_ALIASES)
        publication = await self._publisher.publish(view, main, decision, state, items, signing)
        if (published := _published_records(view.key, publication, state.history)) is not None:
            self._aliases.record_publication(published, view.group)
        if publication.created:
            self._emit_event(main, CREATED, f"Published the first snapshot of {main.spec.zone.domain_name}.")
        return publication

    async def _finalize(self, view: HostedView) -> Requeue | None:
        """Delete the zone's HostedZones and remove the finalizer once the name servers have dropped the zone."""
        state = self._caches.setdefault(view.key, ZoneCache(unpublished_at=self._context.now()))
        if (replacement := self._pending_replacement(view)) is not None:
            if state.retained_for != replacement:
                state.retained_for = replacement
                message = f"The zone stays published until Zone {replacement} replaces it. See that Zone's conditions."
                self._emit_event(view.parts[0], RETAINED, message)
            return Requeue(min(await self._renew_signatures(view.key), DELETION_POLL_S))

        await self._dnssec.release(view)
        self.served.forget(view.key)
        STALE_SERVERS.remove(view.key)
        self.secondaries.forget(view.key)
        if await self._publisher.unpublish(view, state):
            first = view.parts[0]
            self._emit_event(first, DELETED, f"This Zone no longer publishes {first.spec.zone.domain_name}.")
        if view.manifest is not None or view.pages:
            state.unpublished_at = self._context.now()
            return Requeue(DELETION_POLL_S)
        # A name server that keeps the zone for longer is stale, and must not block the deletion.
        remaining_s = state.unpublished_at + STALE_AFTER_S - self._context.now()
        if remaining_s > 0 and self._withdrawals.may_serve_zone(view):
            return Requeue(remaining_s)
        self._caches.pop(view.key, None)
        self._stop_health_checks(view.key)
        self._aliases.forget(view.key)
        self._withdrawals.forget(view)
        await send_patches(self._kube, self._reporter.finalize(view.key, view.parts))
        return None

    def _pending_replacement(self, view: HostedView) -> ObjectKey | None:
        """Return the Zone that must be published before a terminating one can go without interrupting the domain."""
        replacement = find_replacement(view, self._context.binding)
        if view.manifest is None or replacement is None or supersedes(replacement.manifest, view.manifest):
            return None
        return replacement.unit.spec.zone.ref.key

    def _emit_event(self, part: ZoneUnit, reason: str, message: str) -> None:
        regarding, related = (
            ObjectReference.from_meta(ZONE_UNITS, part.meta),
            ObjectReference.from_key(HOSTED_ZONES, part.spec.zone.place_key),
        )
        self._context.recorder.event(regarding, EventType.NORMAL, reason, message, related)


def _published_records(
    key: ObjectKey, publication: PublishResult, history: SnapshotHistory | None
) -> LoadedZone | None:
    """Return the records of the zone's latest snapshot, or None if there is none or they are unknown."""
    header = published_header(publication.manifest)
    if header is None or history is None or history.entries is None:
        return None
    return LoadedZone(key, header, history.entries)


def setup_zone_unit_controller(
    client: Client,
    context: ControllerContext,
    watches: Watches,
    informers: HostedInformers,
    prober: Prober,
    intervals: Intervals,
    dnssec: KeyManager,
) -> tuple[Controller[Any], ...]:
    """Create the ZoneUnit controller with its DNS probe workers, and register its watches."""
    probed: Channel[ObjectKey] = Channel()
    scheduler = ProbeScheduler("hosted", prober.probe, probed.publish, context.now)
    aliases = AliasResolver(NetworkDnsClient(), informers.published_zones, probed.publish, intervals)
    reconciler = ZoneUnitReconciler(client, context, informers, intervals, scheduler, aliases, dnssec)
    controller = Controller(
        "hosted-zone-unit",
        reconciler.reconcile,
        report_error=reconciler.report_error,
        batch_delay_s=BATCH_DELAY_S,
        follow_ups=FOLLOW_UPS,
        replaces_requeues=True,
        initial_cost=lambda key: len(context.informers.zone_units.keys_by_index(ZONE_INDEX, key)),
    )
    keys = KeyMapper(context, by_domain=True)

    def zones_for_zone_unit(change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        if not reconciler.is_own_status(change):
            yield from keys.zones_for_zone_unit(change)

    watches.watch(context.informers.zone_units, zones_for_zone_unit, controller)
    watches.watch(
        context.informers.zone_units, partial(zones_for_other_place, context.informers.zone_units), controller
    )
    watches.watch(context.informers.zone_classes, keys.zones_for_zone_class, controller)
    watches.watch(context.informers.providers, keys.zones_for_provider, controller)
    watches.watch(context.converted_classes, keys.zones_using_class, controller)
    watches.watch(context.health.changed, lambda zone: (zone,), controller)
    watches.watch(probed, lambda zone: (zone,), controller)
    watches.watch(reconciler.refreshed, lambda zone: (zone,), controller)
    watches.watch(context.informers.zone_units, reconciler.catalogs.for_zone_unit, controller)
    watches.watch(informers.hosted_zones, reconciler.catalogs.for_hosted_zone, controller)
    watches.watch(reconciler.served.changed, lambda zone: (zone,), controller)
    watches.watch(dnssec.parents.checked, lambda zone: (zone,), controller)
    watches.watch(context.informers.zone_units, dnssec.parents.zones_for_parent, dnssec.parents.controller)
    watches.watch(dnssec.clock.jumped, dnssec.zones_for_clock_jump, controller)
    watches.watch(dnssec.secrets, dnssec.zones_for_secret, controller)
    members: dict[str, ServiceMembers] = {}

    def zones_for_endpoint_slice(_: Change[ServerSlice]) -> list[ObjectKey]:
        nonlocal members
        previous, members = members, informers.servers_by_service()
        return keys.all_zones() if members != previous else []

    def zones_for_hosted_zone(change: Change[HostedObject]) -> Iterator[ObjectKey]:
        if reconciler.writer.take_echo(change.key, change.old, change.new):
            return
        for obj in old_and_new(change):
            yield obj.zone_key
            if isinstance(obj, ManifestObject) and (change.old is None or change.new is None):
                yield from keys.zones_with_domain(obj.spec.domain_name)

    watches.watch(informers.hosted_zones, zones_for_hosted_zone, controller)
    watches.watch(informers.endpoint_slices, zones_for_endpoint_slice, controller)
    return (
        controller,
        *scheduler.controllers,
        aliases.controller,
        dnssec.parents.controller,
        reconciler.served.controller,
        reconciler.secondaries.controller,
    )
