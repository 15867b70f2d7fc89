"""Build the status of an EndpointRecordSet, which says where each hostname is published, and why.

`report_hostname` describes the decision about one hostname to one source. `build_status` joins those reports.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Final

from pydantic import ValidationError

from controllers.api.condition import (
    MAX_MESSAGE_CHARS,
    STALLED,
    Condition,
    ConditionStatus,
    ConditionType,
    Reason,
    find_condition,
    find_unmet,
    merge_conditions,
    with_health,
    without_health,
)
from controllers.api.endpoint import (
    MAX_STATE_MESSAGE_CHARS,
    RESOLVED,
    UNKNOWN_REASONS,
    EndpointReason,
    EndpointRecordSet,
    EndpointRecordSetStatus,
    Fragment,
    HostnamePlacement,
    HostnameRecordSet,
    HostnameState,
    HostnameStatus,
    HostnameZone,
    PlacementReason,
    Publication,
)
from controllers.api.endpoint_group import MANAGED_BY_LABEL
from controllers.api.meta import FullRef
from controllers.api.record_set import RecordSet, is_live
from controllers.api.zone import Zone
from controllers.api.zone_sources import SourceKind
from controllers.api.zone_tree import describe_private
from controllers.apps.endpoint.conversion_client import EndpointFailure
from controllers.apps.endpoint.defaults import defaults_of
from controllers.apps.endpoint.inputs import HostnameInputs, record_key
from controllers.apps.endpoint.plan import GeneratedRecordSet, HostnamePlan, plan_without_zone, report_unused_targets
from controllers.apps.endpoint.precedent import Precedent
from controllers.apps.endpoint.retention import Decision
from controllers.apps.endpoint.selection import Verdict
from controllers.apps.endpoint.status.state import (
    explain,
    find_answering,
    find_skipped,
    is_outside_zones,
    planned_state,
    skipped_state,
    with_frozen_records,
    with_start_time,
    without_source,
    worst_first,
)
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, SkippedHostname
from lib.base.text import format_list
from lib.kube.objects import ObjectKey

RECORDS_RETAINED_MESSAGE = "Previously published records are kept."
MAX_STATUS_TARGETS: Final = 2000
"""The limit on hostnames times addresses, above which the status omits the content of the generated RecordSets.

The status repeats the addresses for each hostname, so it could otherwise exceed the size limit of an object.
"""
MAX_EXPLAINED_PLACEMENTS: Final = 1200
"""The limit on hostnames times Zones, above which the status omits the message and warning for each Zone.

With all messages, the status could exceed the size limit of an object.
"""
_PUBLISHED_FOR_OTHERS: Final = frozenset({EndpointReason.TARGET_CONFLICT, EndpointReason.AWAITING_HANDOVER})
_ABSENT: Final = frozenset(
    {
        PlacementReason.NOT_SELECTED,
        PlacementReason.ADDRESSES_EXCLUDED,
        PlacementReason.PROXY_REQUIRED,
        PlacementReason.NO_TARGETS,
    }
)


@dataclass(frozen=True, slots=True)
class HostnameReport:
    """The part of an EndpointRecordSet's status that describes one hostname.

    Timestamps and the generation of the EndpointRecordSet are added when the status is built. A report is stored
    between reconciles, so it has no reference to the `HostnameInputs` that it was computed from.

    Attributes:
        message: The message of the hostname's Resolved condition.
        unprogrammed: A Programmed=False condition for each desired RecordSet whose records are not served yet.
    """

    state: Publication | None
    failure: EndpointFailure | None
    message: str
    zone: HostnameZone | None = None
    placements: tuple[HostnamePlacement, ...] | None = None
    record_sets: tuple[HostnameRecordSet, ...] = ()
    unprogrammed: tuple[Condition, ...] = ()


def report_hostname(source: EndpointRecordSet, decision: Decision) -> HostnameReport:
    """Build the status report about a hostname for one of the EndpointRecordSets that list the hostname."""
    inputs, failure = decision.inputs, decision.plans[0].failure
    if failure is not None and _is_excess(failure):
        return _report_excess(source, decision, failure)
    plan = _own_plan(source.key, decision)
    own = [each for each in inputs.record_sets if not _is_absent(source.key, inputs.zone_for(each), inputs)]
    is_planned = plan.desired and plan.resolved
    listed = (*plan.desired, *plan.previous) if is_planned else sorted(own, key=lambda each: each.spec.type)
    return HostnameReport(
        state=_with_remarks(planned_state(plan, own, inputs), source, decision),
        failure=plan.failure,
        message=_resolved_message(plan, has_record_sets=bool(listed)),
        zone=_zone_status(plan.zone) if plan.zone is not None else None,
        placements=_placement_statuses(source, inputs),
        record_sets=tuple(_record_set_status(each, source, inputs) for each in listed),
        unprogrammed=tuple(_unprogrammed(plan, inputs)),
    )


def _with_remarks(state: Publication | None, source: EndpointRecordSet, decision: Decision) -> Publication | None:
    """Add what the plan does not show to a hostname's state: frozen records, an unsafe move or a withheld address."""
    inputs = decision.inputs
    if frozen := [each for each in decision.frozen.values() if source.key in each.endpoints]:
        causes = {each.zone.key: inputs.placement(each.zone).verdicts[source.key] for each in reversed(frozen)}
        # The state can name only one view. A user who has edited a view expects frozen names there, so prefer a view
        # that has lost the name to another Zone.
        zone = max(causes, key=lambda key: causes[key].is_in_child_zone or causes[key].is_selected_elsewhere)
        state = with_frozen_records(state, zone, causes[zone])
    if state is None:
        return None
    if unsafe := _warn_of_unsafe_handover(source, inputs):
        state = min(unsafe, state, key=worst_first)
    return _note_withheld_from_node(state, source, inputs) if state.is_live and not state.message else state


def _note_withheld_from_node(live: Publication, source: EndpointRecordSet, inputs: HostnameInputs) -> Publication:
    """Add a remark to the state of a Node's hostname if a public Zone leaves out the Node's private address.

    A Node without an external address can be live in a private view alone. Nobody chose that, as they would with an
    internal load balancer, so the Node's Event says why the name is missing from the public view.
    """
    if not any(each.kind is SourceKind.NODE for each in source.spec.origins or ()):
        return live
    for placement in inputs.placements():
        if withheld := placement.verdicts[source.key].exclusion.withheld:
            message = f"The public Zone {placement.zone.key} leaves out the private address {format_list(withheld, 1)}."
            return live.model_copy(update={"message": message[:MAX_STATE_MESSAGE_CHARS]})
    return live


def _warn_of_unsafe_handover(source: EndpointRecordSet, inputs: HostnameInputs) -> Publication | None:
    """Return a state that names the Zones that would lose the hostname if it moved to this route, if there are any.

    Suppose that the public Zone selects only the class of an Ingress, and that the Zone `lan` selects all sources. A
    test from the LAN shows that the route works, but the public records are deleted once the Ingress gives them up.
    """
    route = inputs.placer.routes.get(source.key)
    if route is None or route.spec.standby:
        return None
    without_route = (each for each in inputs.placements() if each.other_source and not each.has_route)
    publishing = {record_key(each)[0] for each in inputs.record_sets}
    losing = [each for each in without_route if each.zone.key in publishing]
    if not losing:
        return None
    selecting = [each for each in inputs.placements() if not _is_absent(source.key, each.zone, inputs)]
    if selecting and not any(each.other_source for each in selecting):
        return None  # This is no move. The route serves some views, and the other source serves the rest.
    zones = ", ".join(f"Zone {each.zone.key}" for each in losing)
    other = losing[0].other_source
    message = f"A move would delete the hostname in {zones}. There, {other} has it, and this route is left out."
    return explain(HostnameState.WAITING, EndpointReason.HANDOVER_UNSAFE, message)


def _report_excess(source: EndpointRecordSet, decision: Decision, failure: EndpointFailure) -> HostnameReport:
    """Build the report for a hostname that exceeds its namespace's limit on hostnames.

    Any number of sources can be over the limit, so they share one cached report object. If the hostname already has
    RecordSets, only the report for the owner of those RecordSets lists them.
    """
    inputs = decision.inputs
    shared = _shared_report(planned_state(decision.plans[0], inputs.record_sets, inputs), failure)
    if source is not inputs.owner or not inputs.record_sets:
        return shared
    record_sets = tuple(_record_set_status(each, source, inputs) for each in inputs.record_sets)
    return replace(shared, record_sets=record_sets, message=f"{failure.message} {RECORDS_RETAINED_MESSAGE}")


@lru_cache
def _shared_report(state: Publication | None, failure: EndpointFailure) -> HostnameReport:
    return HostnameReport(state, failure, failure.message)


def _is_excess(failure: EndpointFailure | None) -> bool:
    return failure is not None and failure.reason is EndpointReason.TOO_MANY_HOSTNAMES


def build_status(
    endpoint: EndpointRecordSet, reports: Mapping[str, HostnameReport], context: AppContext, now: str
) -> EndpointRecordSetStatus:
    """Build the status of an EndpointRecordSet from the reports of its hostnames.

    The status also lists the hostnames that the source controller has skipped, which have no report.
    """
    before = {each.hostname: each for each in endpoint.status.hostnames}
    generation = endpoint.meta.generation
    skipped = {each.hostname: each for each in find_skipped(endpoint, context)}
    is_source_disabled = endpoint.meta.labels.get(MANAGED_BY_LABEL) in context.disabled_managers
    listed = _list_hostnames(reports, skipped, context)
    found = []
    for hostname, report in listed.items():
        old = before.get(hostname)
        state = without_source(report.state) if is_source_disabled else report.state
        reason = report.failure.reason if report.failure is not None else EndpointReason.RESOLVED
        resolved = _resolved_condition(reason, report.message, generation)
        entry = HostnameStatus(
            hostname=hostname,
            zone=report.zone,
            placements=report.placements,
            record_sets=report.record_sets,
            conditions=merge_conditions(old.conditions if old else (), [resolved], now),
            publication=with_start_time(state, old.publication if old else None, now),
        )
        found.append(entry)
    conditions = merge_conditions(endpoint.status.conditions, [_summary_condition(reports, skipped, generation)], now)
    stamp = {"observed_generation": generation, "last_transition_time": now}
    unmet = (each.model_copy(update=stamp) for report in listed.values() for each in report.unprogrammed)
    status = EndpointRecordSetStatus(
        observed_generation=generation,
        hostname_count=len(endpoint.spec.hostnames),
        generated_record_set_count=sum(len(each.record_sets) for each in found),
        hostnames=tuple(found),
        conditions=with_health(conditions, generation, endpoint.status.conditions, unmet),
    )
    return status.model_copy(update=_summarize_states(found))


def _list_hostnames(
    reports: Mapping[str, HostnameReport], skipped: Mapping[str, SkippedHostname], context: AppContext
) -> dict[str, HostnameReport]:
    """Return a report for each hostname that the status lists, including the hostnames that the source has skipped.

    Of the hostnames that exceed the namespace's limit and have no RecordSets, only the first MAX_SKIPPED_HOSTNAMES are
    listed, so that the status stays small.
    """
    listed = dict(sorted(reports.items()))
    excess = [hostname for hostname, each in listed.items() if _is_excess(each.failure) and not each.record_sets]
    for hostname in excess[MAX_SKIPPED_HOSTNAMES:]:
        del listed[hostname]
    for hostname, each in skipped.items():
        report = listed.get(hostname)
        if report is None:
            state = None if is_outside_zones(each, context) else skipped_state(each)
            listed[hostname] = HostnameReport(state, EndpointFailure(each.reason, each.message), each.message)
        # The hostname is both in the spec and skipped: the source controller keeps the old targets, but cannot update
        # them.
        elif report.state is not None and report.state.is_live:
            listed[hostname] = replace(report, state=explain(HostnameState.FROZEN, each.reason, each.message))
    return listed


def adds_only_progress(stored: EndpointRecordSetStatus, status: EndpointRecordSetStatus) -> bool:
    """Return whether `status` reports no change from `stored`, except that some hostnames are being published.

    The controller can delay such a status. If the hostnames become live in the meantime, that saves a write.
    """
    before = {each.hostname: each.publication for each in stored.hostnames}
    if before.keys() - {each.hostname for each in status.hostnames}:
        return False  # A hostname was removed, and the stored status must not go on showing it as live.
    changed = [each for each in status.hostnames if each.publication != before.get(each.hostname)]
    return bool(changed) and all(_has_only_begun(each, before.get(each.hostname)) for each in changed)


def _has_only_begun(entry: HostnameStatus, before: Publication | None) -> bool:
    if entry.publication is None or entry.publication.reason != Reason.PROVIDER_CHANGE_PENDING:
        return False
    ends_problem = before is not None and before.state in (HostnameState.REFUSED, HostnameState.FROZEN)
    # A generated RecordSet omits the status for an ordinary pending change. So if a RecordSet does report an unmet
    # condition, the change repairs drift, follows a failure or is overdue, and users should see that at once.
    return not ends_problem and not any(find_unmet(each.conditions) for each in entry.record_sets)


def _summarize_states(entries: Sequence[HostnameStatus]) -> dict[str, str]:
    """Return the top-level state, reason and message that `kubectl get` prints, taken from the worst hostname.

    A missing message is the empty string. None would be left out of the merge patch, and the old message would stay.
    """
    states = {each.hostname: each.publication for each in entries if each.publication}
    if not states:
        return {"state": "Ignored", "reason": EndpointReason.ZONE_NOT_FOUND.value, "message": ""}
    hostname = min(states, key=lambda name: worst_first(states[name]))
    worst = states[hostname]
    message = f"{hostname}: {worst.message}" if worst.message else ""
    return {"state": worst.state.value, "reason": worst.reason, "message": message}


def _own_plan(source: ObjectKey, decision: Decision) -> HostnamePlan:
    """Merge a hostname's plans into one plan for the status of `source`.

    A Zone that leaves this source out can still have a plan, for the hostname's other sources. That plan is ignored.
    """
    inputs = decision.inputs
    placed = (each for each in decision.plans if each.zone is not None and not _is_absent(source, each.zone, inputs))
    own = [report_unused_targets(each, source, inputs) for each in placed]
    if not own:
        return plan_without_zone(source, inputs)
    # A view that only refuses a new record type must not hide that the plan has failed in another view.
    unresolved = (each for each in own if not each.resolved)
    failed = min(unresolved, key=lambda each: each.failure is not None and each.failure.is_partial, default=None)
    failure = failed.failure if failed is not None else None
    if failed is not None and failed.zone is not None and failure is not None and len(own) > 1:
        failure = replace(failure, message=f"Zone {failed.zone.key}: {failure.message}")
    desired = tuple(record_set for each in own for record_set in each.desired)
    return replace(own[0], desired=desired, failure=failure)


def _is_absent(source: ObjectKey, zone: Zone | None, inputs: HostnameInputs) -> bool:
    """Return whether a Zone does not select a source, or has no target that it can publish for the source."""
    return zone is not None and inputs.placement(zone).verdicts[source].reason in _ABSENT


def _placement_statuses(source: EndpointRecordSet, inputs: HostnameInputs) -> tuple[HostnamePlacement, ...] | None:
    placements = inputs.placements()
    explains = len(source.spec.hostnames) * len(placements) <= MAX_EXPLAINED_PLACEMENTS
    found = []
    for placement in placements:
        zone, verdict = placement.zone, placement.verdicts[source.key]
        found.append(
            HostnamePlacement(
                ref=FullRef(namespace=zone.meta.namespace, name=zone.meta.name),
                reason=verdict.reason,
                message=verdict.message if explains else "",
                warning=_note_private_addresses(zone, verdict, inputs) if explains else None,
            )
        )
    has_choice = len(placements) > 1 or any(each.zone.spec.sources is not None for each in placements)
    is_notable = any(each.warning or each.reason is not PlacementReason.DEFAULT for each in found)
    is_partial = any(each.verdicts[source.key].exclusion.withheld for each in placements)
    return tuple(found) if has_choice or is_notable or is_partial else None


def _note_private_addresses(zone: Zone, verdict: Verdict, inputs: HostnameInputs) -> str | None:
    """Return a note for `dns-api doctor` if a public Zone has a private target only because it had one before."""
    own = (each.value for each in verdict.targets if each.value not in (defaults_of(zone).targets or ()))
    servers = inputs.servers_of(zone)
    private = Precedent(zone, servers).find_withheld(own) if servers.is_public else []
    return f"The public Zone {zone.key} has {describe_private(private, 1)}." if private else None


def _unprogrammed(plan: HostnamePlan, inputs: HostnameInputs) -> Iterator[Condition]:
    for each in plan.desired:
        answering = find_answering(each, plan, inputs)
        if each.programmed or (answering is not None and is_live(answering)):
            continue
        reason, message = str(Reason.PROVIDER_CHANGE_PENDING), "Waiting for the RecordSets to be Programmed."
        if answering is None and (stalled := _find_stalled(each)):
            reason, message = stalled.reason, f"RecordSet {each.key}: {stalled.message}"[:MAX_MESSAGE_CHARS]
        yield Condition(type=ConditionType.PROGRAMMED, status=ConditionStatus.FALSE, reason=reason, message=message)


def _find_stalled(desired: GeneratedRecordSet) -> Condition | None:
    existing = desired.existing
    if existing is None or not desired.up_to_date or existing.status.observed_generation != existing.meta.generation:
        return None
    return find_condition(existing.status.conditions, STALLED)


def _resolved_message(plan: HostnamePlan, *, has_record_sets: bool) -> str:
    if plan.failure is not None:
        is_still_updated = plan.failure.reason in _PUBLISHED_FOR_OTHERS or plan.failure.is_partial
        is_retained = has_record_sets and not is_still_updated
        return f"{plan.failure.message} {RECORDS_RETAINED_MESSAGE}" if is_retained else plan.failure.message
    if plan.previous and plan.zone is not None:
        return f"The hostname is moving to Zone {plan.zone.key}. Its old RecordSets are kept until the new ones are Programmed."
    return ""


def _record_set_status(
    record_set: GeneratedRecordSet | RecordSet, source: EndpointRecordSet, inputs: HostnameInputs
) -> HostnameRecordSet:
    existing = inputs.context.record_sets.get(record_set.key)
    body = record_set.spec.a or record_set.spec.aaaa
    targets = len(body.addresses) if body else 1
    fits = len(source.spec.hostnames) * targets <= MAX_STATUS_TARGETS
    fragment = None
    # An existing RecordSet can be invalid if it was stored without admission. Omit its content in that case.
    with suppress(ValidationError):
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


def _summary_condition(
    reports: Mapping[str, HostnameReport], skipped: Mapping[str, SkippedHostname], generation: int
) -> Condition:
    """Build the top-level Resolved condition of an EndpointRecordSet.

    If all failed hostnames have the same reason, the condition has that reason, and otherwise HostnamesNotResolved.
    """
    if not reports and skipped:
        cause = skipped[min(skipped)]
        return _resolved_condition(cause.reason, f"{cause.hostname}: {cause.message}", generation)
    failed = [(hostname, each.failure) for hostname, each in sorted(reports.items()) if each.failure is not None]
    if not failed:
        return _resolved_condition(EndpointReason.RESOLVED, "", generation)
    reasons = {failure.reason for _, failure in failed}
    reason = reasons.pop() if len(reasons) == 1 else EndpointReason.HOSTNAMES_NOT_RESOLVED
    hostname, first = failed[0]
    count = f"{len(failed)} of {len(reports)} hostnames are not resolved; " if len(reports) > 1 else ""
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
