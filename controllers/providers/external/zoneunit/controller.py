"""The external provider's ZoneUnit controller, which schedules DNS probes and reports their results.

It never writes DNS, so a terminating ZoneUnit is finalized immediately.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Final

import dns.rdatatype

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_unknown
from controllers.api.group import RECONCILE_REQUEST
from controllers.api.record_withdrawal import ClassBinding, UnitWithdrawalStatus
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.probe.answer import Answer, ProbeRecord, build_question
from controllers.probe.prober import ProbePlan, Prober, ProbeResult, ProbeScheduler
from controllers.probe.round import VALUE_OVERHEAD_CHARS, ProbeRound
from controllers.providers.external.comparison import (
    apex_name_servers,
    build_desired,
    check_removed,
    compare_records,
    evaluate_zone_authority,
    lines_to_remove,
    lines_to_set,
)
from controllers.providers.external.contract import ExternalZoneProviderData, RecordSetData, ServerData
from controllers.providers.external.parameters import DeletionPolicy, ProbeSettings, evaluate_parameters
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.keys import KeyMapper
from controllers.providers.shared.reporter import StatusReporter
from controllers.providers.shared.status import BasicItem, ItemResult, ZoneResult, basic_items, invalid_item_result
from controllers.providers.shared.ttl_history import ANY_ADDRESS, RESOLVING_TYPES, TtlHistory
from controllers.providers.shared.view import (
    ZoneUnitPhase,
    ZoneUnitView,
    class_binding,
    determine_phase,
    evaluate_unit_class,
    find_managed_main,
    gather_zone_unit,
)
from controllers.providers.shared.withdrawal import (
    WithdrawalObservation,
    build_observation,
    build_withdrawal_statuses,
    hint_probe_for,
    probe_key_for,
)
from controllers.runtime.controller import BATCH_DELAY_S, Channel, Controller, Requeue, Watches
from controllers.runtime.writes import send_patches
from lib.base.model import Model
from lib.kube.client import Client
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import body_field, present_body_fields

PROBE_PENDING: Final = condition_unknown(Reason.RECONCILING, "Querying the zone's name servers.")
CLASS_NOT_ACCEPTED: Final = condition_unknown(
    Reason.RECONCILING, "Name servers are not queried until the ZoneClass is accepted."
)
MAX_REPORTED_SERVERS: Final = 64

type Results = list[list[ItemResult]]
type Items = Sequence[Sequence[BasicItem]]


@dataclass(frozen=True, slots=True)
class ReconcileContext:
    """A zone's probe settings and its latest probe round, if any.

    `unprobed_deletions` are the items whose deletion was requested after that round began.
    """

    domain: Fqdn
    settings: ProbeSettings
    probe_round: ProbeRound | None
    unprobed_deletions: frozenset[ObjectKey] = frozenset()


def build_item_results(ctx: ReconcileContext, items: Items) -> Results:
    """Return the RecordSet results, grouped by ZoneUnit part."""
    return [[_build_item_result(ctx, item.source) for item in part] for part in items]


def build_unprobed_results(items: Items) -> Results:
    """Return the RecordSet results for a zone whose ZoneClass is not accepted."""
    return [[ItemResult(CLASS_NOT_ACCEPTED) for _ in part] for part in items]


def build_zone_result(ctx: ReconcileContext, accepted: ConditionResult = ACCEPTED) -> ZoneResult:
    if ctx.probe_round is None:
        return ZoneResult(accepted, PROBE_PENDING)
    data = ExternalZoneProviderData(servers=tuple(_server_data(ctx.probe_round))[:MAX_REPORTED_SERVERS]).dump()
    names = apex_name_servers(ctx.probe_round)
    return ZoneResult(accepted, evaluate_zone_authority(ctx.probe_round), names or None, data=data, deferrable=True)


def _build_item_result(ctx: ReconcileContext, item: UnitRecordSet) -> ItemResult:
    if item.deletion_requested and ctx.settings.deletion_policy is DeletionPolicy.FORGET:
        return ItemResult(PROBE_PENDING, deleted=True)
    try:
        desired = build_desired(item, ctx.domain)
    except ValueError as error:
        return invalid_item_result(f"{body_field(item.type, item)}: {error}")
    answers = _current_answers(ctx, item)
    if answers is None:
        return ItemResult(PROBE_PENDING)
    if item.deletion_requested:
        blocked_reason = check_removed(desired, answers)
        if blocked_reason is None:
            return ItemResult(PROBE_PENDING, deleted=True)
        return ItemResult(blocked_reason, data=_pending_data(lines_to_remove(desired)))
    observation = compare_records(desired, answers, require_all=ctx.settings.require_all)
    needs_lines = observation.missing and item.allowed
    lines = lines_to_set(desired, (answer for _, answer in answers)) if needs_lines else ()
    if observation.programmed.accepted or lines:
        return ItemResult(observation.programmed, data=_pending_data(lines))
    # The probe was inconclusive, so keep the previously reported pending lines.
    return ItemResult(observation.programmed)


def _current_answers(ctx: ReconcileContext, item: UnitRecordSet) -> list[tuple[str, Answer]] | None:
    """Return what each server answered about an item, or None if the item needs another probe round."""
    probe_round = ctx.probe_round
    if probe_round is None:
        return None
    if item.key in ctx.unprobed_deletions:  # The records may have been added since the round.
        return None
    answers = probe_round.answers_for(build_question(item.name, item.type.code, ctx.domain, probe_round.label))
    is_newer_than_round = bool(probe_round.servers) and not answers
    return None if is_newer_than_round else answers


def _pending_data(lines: Iterable[str]) -> dict[str, Any]:
    return RecordSetData(pending=tuple(lines)).dump()


def _server_data(probe_round: ProbeRound) -> Iterable[ServerData]:
    for name, answer in probe_round.apex(dns.rdatatype.SOA):
        serials = [int(value.split()[2]) for value in answer.values]
        yield ServerData(server=name, answer=answer.code, serial=serials[0] if serials else None)


class ZoneTtls(Model):
    """The longest TTL of the zone's address and alias RecordSets, and its earlier values. Stored in the ZoneUnit."""

    longest_s: int = 0
    history: TtlHistory = TtlHistory()

    def update(self, longest_s: int, now: datetime) -> ZoneTtls:
        replaced = [(ANY_ADDRESS, self.longest_s)] if longest_s < self.longest_s else []
        return ZoneTtls(longest_s=longest_s, history=self.history.retire(replaced, now))


def _longest_ttl_s(view: ZoneUnitView, probe_round: ProbeRound | None) -> int:
    """Return the longest declared or observed TTL of the RecordSets that can lead to an address."""
    items = [item for part in view.parts for item in part.spec.record_sets if item.type in RESOLVING_TYPES]
    ttls_s = [item.ttl for item in items]
    if probe_round is not None:
        for item in items:
            question = build_question(item.name, item.type.code, Fqdn(probe_round.zone), probe_round.label)
            ttls_s += [answer.ttl_s for _, answer in probe_round.answers_for(question)]
    return max(filter(None, ttls_s), default=0)


RESYNC_S: Final = 600.0


@dataclass(frozen=True, slots=True)
class ProbeTrigger:
    """Inputs that trigger an immediate probe when they change."""

    zone_class: ClassBinding | None
    request: str | None
    claims: frozenset[tuple[object, ...]]


class ZoneUnitReconciler:
    """Reconciler for all ZoneUnit parts of a zone, keyed by the Zone."""

    def __init__(self, client: Client, context: ControllerContext, scheduler: ProbeScheduler) -> None:
        self._kube = client
        self._context = context
        self._scheduler = scheduler
        self._reporter = StatusReporter(context)

    async def report_error(self, key: ObjectKey, message: str) -> None:
        """Report on the zone that its reconciles keep failing. Raises KubeError."""
        await send_patches(self._kube, self._reporter.report_error(find_managed_main(self._context, key), message))

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Report the latest probe results and schedule the next probe."""
        self._reporter.start_reconcile(key)
        view = gather_zone_unit(self._context, key)
        match determine_phase(view, self._context.binding):
            case ZoneUnitPhase.IGNORE:
                self._scheduler.forget(key)
                self._reporter.forget_zone(key)
                return None
            case ZoneUnitPhase.WAIT:
                return Requeue(RESYNC_S)
            case ZoneUnitPhase.FINALIZE:
                self._scheduler.forget(key)
                await send_patches(self._kube, self._reporter.finalize(key, view.parts))
                return None
        main = view.main
        assert main is not None, "an active ZoneUnit must have part 0"
        await send_patches(self._kube, self._reporter.add_finalizers(view.parts))
        await self._report(view, main)
        await send_patches(self._kube, self._reporter.finalize_drained(view.parts))
        return self._reporter.requeue_after(key, RESYNC_S)

    async def _report(self, view: ZoneUnitView, main: ZoneUnit) -> None:
        evaluation = evaluate_unit_class(view, main, self._context.binding, evaluate_parameters)
        items = basic_items(view.parts)
        evidence: ProbeRound | None = None
        if evaluation.parameters is None:
            self._scheduler.forget(view.key)
            zone, results = ZoneResult(evaluation.condition, CLASS_NOT_ACCEPTED), build_unprobed_results(items)
        else:
            plan = build_probe_plan(view, main, evaluation.parameters)
            probed = self._scheduler.request(view.key, plan)
            same_servers = probed is not None and probed.plan.has_same_servers(plan)
            probe_round = probed.round if probed is not None and same_servers else None
            ctx = ReconcileContext(plan.domain, evaluation.parameters, probe_round, _unprobed_deletions(view, probed))
            evidence = probed.round if probed is not None and is_valid_evidence(probed, plan) else None
            zone, results = build_zone_result(ctx, evaluation.condition), build_item_results(ctx, items)
        stored, now = self._reporter.get_status(main).provider, self._context.wall_clock()
        ttls = ZoneTtls.model_validate((stored.state if stored else None) or {})
        ttls = ttls.update(_longest_ttl_s(view, evidence), now)
        # Others edit the zone, so it may always have served the address with a TTL that no probe saw.
        unknown_ttl_s = evaluation.parameters.unknown_ttl_s if evaluation.parameters else 0
        cached_s = max(
            unknown_ttl_s, ttls.longest_s, ttls.history.remaining_s(ANY_ADDRESS, evidence.ended if evidence else now)
        )
        withdrawals = self._observe_withdrawals(view, main, evidence, cached_s)
        result = replace(zone, unit_state=ttls.dump(), deferrable=True, withdrawals=withdrawals)
        await send_patches(self._kube, self._reporter.report(view.key, view.parts, result, items, results))

    def _observe_withdrawals(
        self, view: ZoneUnitView, main: ZoneUnit, evidence: ProbeRound | None, cached_s: int
    ) -> tuple[UnitWithdrawalStatus, ...]:
        """Build withdrawal statuses. `evidence` is the latest probe round, if it is still valid."""
        observations: dict[str, WithdrawalObservation] = {}
        if evidence is not None:
            found = {
                item.claim_uid: build_observation(item, evidence) for item in main.spec.withdrawals if item.allowed
            }
            observations = {
                uid: replace(observation, cached_s=cached_s)
                for uid, observation in found.items()
                if observation is not None
            }
        previous = self._reporter.get_status(main).withdrawals
        now = self._context.wall_clock()
        return build_withdrawal_statuses(main.spec.withdrawals, previous, class_binding(view), observations, now)


def _unprobed_deletions(view: ZoneUnitView, probed: ProbeResult | None) -> frozenset[ObjectKey]:
    stamp = probed.plan.stamp if probed is not None else None
    known = stamp.claims if isinstance(stamp, ProbeTrigger) else frozenset()
    deletions = (item for part in view.parts for item in part.spec.record_sets if item.deletion_requested)
    return frozenset(item.key for item in deletions if (item.key, item.observed_generation, True) not in known)


def is_valid_evidence(probed: ProbeResult, plan: ProbePlan) -> bool:
    """Return whether a probe used the plan's ZoneClass, servers and zone, as withdrawal evidence must."""
    recorded, current = probed.plan.stamp, plan.stamp
    same_class = (
        isinstance(recorded, ProbeTrigger)
        and isinstance(current, ProbeTrigger)
        and recorded.zone_class == current.zone_class
    )
    return same_class and probed.plan.has_same_servers(plan)


def build_probe_plan(view: ZoneUnitView, main: ZoneUnit, settings: ProbeSettings) -> ProbePlan:
    record_keys = [ProbeRecord(item.name, item.type.code) for part in view.parts for item in part.spec.record_sets]
    record_keys += [
        build(item) for item in main.spec.withdrawals if item.allowed for build in (probe_key_for, hint_probe_for)
    ]
    claims: list[tuple[object, ...]] = [
        (item.key, item.observed_generation, item.deletion_requested)
        for part in view.parts
        for item in part.spec.record_sets
    ]
    claims += [(item.key, item.claim_uid, item.allowed) for item in main.spec.withdrawals]
    trigger = ProbeTrigger(class_binding(view), main.meta.annotations.get(RECONCILE_REQUEST), frozenset(claims))
    return ProbePlan(
        Fqdn(main.spec.zone.domain_name),
        tuple(dict.fromkeys(record_keys)),
        name_servers=settings.name_servers,
        resolvers=settings.resolvers,
        interval_s=settings.interval_s,
        timeout_s=settings.timeout_s,
        stamp=trigger,
        expected_chars=sum(_estimate_chars(item) for part in view.parts for item in part.spec.record_sets),
    )


def _estimate_chars(item: UnitRecordSet) -> int:
    """Estimate the room for an item's answer, without the cost of parsing its values."""
    bodies = (getattr(item, name) for name in present_body_fields(item))
    return sum(len(text) + text.count(",") * VALUE_OVERHEAD_CHARS for text in map(repr, bodies))


def setup_zone_unit_controller(
    client: Client, context: ControllerContext, watches: Watches, prober: Prober
) -> tuple[Controller[ObjectKey], ...]:
    """Create the ZoneUnit controller with its DNS probe workers, and register its watches."""
    probed: Channel[ObjectKey] = Channel()
    scheduler = ProbeScheduler("external", prober.probe, probed.publish, context.now)
    reconciler = ZoneUnitReconciler(client, context, scheduler)
    controller = Controller(
        "external-zone-unit", reconciler.reconcile, report_error=reconciler.report_error, batch_delay_s=BATCH_DELAY_S
    )
    keys = KeyMapper(context)
    watches.watch(context.informers.zone_units, keys.zones_for_zone_unit, controller)
    watches.watch(context.informers.zone_classes, keys.zones_for_zone_class, controller)
    watches.watch(context.informers.providers, keys.zones_for_provider, controller)
    watches.watch(context.converted_classes, keys.zones_using_class, controller)
    watches.watch(probed, lambda zone: (zone,), controller)
    return controller, *scheduler.controllers
