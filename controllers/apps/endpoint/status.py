"""The status of an EndpointRecordSet: where each hostname is published, and why."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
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
    TargetType,
)
from controllers.api.endpoint_group import MANAGED_BY_LABEL
from controllers.api.meta import FullRef
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.apps.endpoint.freezing import FrozenRecordSet
from controllers.apps.endpoint.inputs import (
    EndpointInputs,
)
from controllers.apps.endpoint.plan import (
    GeneratedRecordSet,
    HostnamePlan,
    Plans,
    plan_without_zone,
    report_unused_targets,
)
from controllers.apps.endpoint.reach import PUBLIC_PROVIDERS, is_private_zone
from controllers.apps.endpoint.selection import Verdict
from controllers.apps.endpoint.state import (
    find_answering,
    find_skipped,
    is_outside_zones,
    is_served,
    planned_state,
    skipped_state,
    with_frozen_records,
    with_start_time,
    without_source,
    worst_first,
)
from controllers.apps.shared.hostnames import SkippedHostname
from kube.text import format_list

RECORDS_RETAINED_MESSAGE = "Previously published records are kept."
MAX_STATUS_TARGETS: Final = 2000
"""Fragments repeat the targets for each hostname, so more than this could exceed the object size limit."""
PRIVATE_ADDRESS_EVENT: Final = "EndpointPrivateAddress"
MAX_EXPLAINED_PLACEMENTS: Final = 1200
"""With more hostnames and Zones than this, the messages could exceed the object size limit."""
_ABSENT: Final = frozenset(
    {
        PlacementReason.NOT_SELECTED,
        PlacementReason.ADDRESSES_EXCLUDED,
        PlacementReason.PROXY_REQUIRED,
        PlacementReason.NO_TARGETS,
    }
)


def build_status(
    endpoint: EndpointRecordSet,
    inputs: EndpointInputs,
    all_plans: Plans,
    now: str,
    frozen: Sequence[FrozenRecordSet] = (),
) -> EndpointRecordSetStatus:
    """Build the status, with an entry for every hostname, including those that the source skipped."""
    plans = {hostname: _own_plan(each, inputs) for hostname, each in all_plans.items()}
    before = {each.hostname: each for each in endpoint.status.hostnames}
    generation = endpoint.meta.generation
    skipped = {each.hostname: each for each in find_skipped(endpoint, inputs)}
    is_source_disabled = endpoint.meta.labels.get(MANAGED_BY_LABEL) in inputs.context.disabled_managers
    frozen_in = {each.hostname: each.zone.key for each in frozen if endpoint.key in each.endpoints}
    found = []
    for hostname in (*sorted(plans), *(each for each in skipped if each not in plans)):
        old = before.get(hostname)
        if plan := plans.get(hostname):
            entry = _hostname_status(plan, inputs, old, generation, now)
            state = planned_state(plan, skipped.get(hostname), _own_record_sets(hostname, inputs), inputs)
        else:
            entry = _skipped_status(skipped[hostname], old, generation, now)
            state = None if is_outside_zones(skipped[hostname], inputs) else skipped_state(skipped[hostname])
        if hostname in frozen_in:
            state = with_frozen_records(state, frozen_in[hostname])
        if is_source_disabled:
            state = without_source(state)
        publication = with_start_time(state, old.publication if old else None, now)
        found.append(entry.model_copy(update={"publication": publication}))
    conditions = merge_conditions(endpoint.status.conditions, [_summary_condition(plans, skipped, generation)], now)
    status = EndpointRecordSetStatus(
        observed_generation=generation,
        hostname_count=len(endpoint.spec.hostnames),
        generated_record_set_count=sum(len(each.record_sets) for each in found),
        hostnames=tuple(found),
        conditions=with_health(
            conditions, generation, endpoint.status.conditions, _unprogrammed(plans, inputs, generation, now)
        ),
    )
    return status.model_copy(update=_summarize_states(found))


def adds_only_progress(stored: EndpointRecordSetStatus, status: EndpointRecordSetStatus) -> bool:
    """Return whether `status` would tell its readers no more than that some hostnames are being published."""
    if not set(find_private_addresses(status)) <= set(find_private_addresses(stored)):
        return False
    before = {each.hostname: each.publication for each in stored.hostnames}
    if before.keys() - {each.hostname for each in status.hostnames}:
        return False  # A removed hostname must not stay live.
    changed = [each for each in status.hostnames if each.publication != before.get(each.hostname)]
    return bool(changed) and all(_has_only_begun(each, before.get(each.hostname)) for each in changed)


def _has_only_begun(entry: HostnameStatus, before: Publication | None) -> bool:
    if entry.publication is None or entry.publication.reason != Reason.PROVIDER_CHANGE_PENDING:
        return False
    ends_problem = before is not None and before.state in (HostnameState.REFUSED, HostnameState.FROZEN)
    # A RecordSet reports a pending change only if that repairs drift, follows a failure or is overdue.
    return not ends_problem and not any(find_unmet(each.conditions) for each in entry.record_sets)


def _summarize_states(entries: Sequence[HostnameStatus]) -> dict[str, str]:
    """Return the fields that `kubectl get` prints. None is omitted, because a merge patch would keep its old value."""
    states = {each.hostname: each.publication for each in entries if each.publication}
    if not states:
        return {"state": "Ignored", "reason": EndpointReason.ZONE_NOT_FOUND.value, "message": ""}
    hostname = min(states, key=lambda name: worst_first(states[name]))
    worst = states[hostname]
    message = f"{hostname}: {worst.message}" if worst.message else ""
    return {"state": worst.state.value, "reason": worst.reason, "message": message}


def _own_plan(plans: Sequence[HostnamePlan], inputs: EndpointInputs) -> HostnamePlan:
    """Combine the plans for the Zones that this endpoint's source goes to. The others exist for other endpoints."""
    hostname = plans[0].hostname
    own = [report_unused_targets(each, inputs) for each in plans if not _is_absent(hostname, each.zone, inputs)]
    if not own:
        return plan_without_zone(hostname, inputs)
    failed = next((each for each in own if not each.resolved), None)
    failure = failed.failure if failed is not None else None
    if failed is not None and failed.zone is not None and failure is not None and len(own) > 1:
        failure = replace(failure, message=f"Zone {failed.zone.key}: {failure.message}")
    desired = tuple(record_set for each in own for record_set in each.desired)
    return replace(own[0], desired=desired, failure=failure)


def _is_absent(hostname: str, zone: Zone | None, inputs: EndpointInputs) -> bool:
    """Return whether a Zone has decided against this endpoint's hostname."""
    return zone is not None and inputs.placement(hostname, zone).verdicts[inputs.key].reason in _ABSENT


def _placement_statuses(hostname: str, inputs: EndpointInputs) -> tuple[HostnamePlacement, ...] | None:
    placements = inputs.placements(hostname)
    assert inputs.endpoint is not None, "only an existing endpoint has a status"
    explains = len(inputs.endpoint.spec.hostnames) * len(placements) <= MAX_EXPLAINED_PLACEMENTS
    found = []
    for placement in placements:
        zone, verdict = placement.zone, placement.verdicts[inputs.key]
        found.append(
            HostnamePlacement(
                ref=FullRef(namespace=zone.meta.namespace, name=zone.meta.name),
                reason=verdict.reason,
                message=verdict.message if explains else "",
                warning=_warn_of_private_addresses(zone, verdict, inputs) if explains else None,
            )
        )
    has_choice = len(placements) > 1 or any(each.zone.spec.sources is not None for each in placements)
    is_notable = any(each.warning or each.reason is not PlacementReason.DEFAULT for each in found)
    return tuple(found) if has_choice or is_notable else None


def _warn_of_private_addresses(zone: Zone, verdict: Verdict, inputs: EndpointInputs) -> str | None:
    if zone.spec.provider.name not in PUBLIC_PROVIDERS or is_private_zone(zone, inputs):
        return None
    addresses = [each.value for each in verdict.targets if each.type is TargetType.IP_ADDRESS]
    private = list(filter(inputs.is_private_address, addresses))
    if not private:
        return None
    return (
        f"The public Zone {zone.key} gets the private address {format_list(private, 1)}. "
        "To prevent that, set spec.sources.excludeNetworks to [private] in the Zone."
    )


def find_private_addresses(status: EndpointRecordSetStatus) -> Iterator[str]:
    """Yield a warning for each hostname that gets a private address in a public Zone."""
    for entry in status.hostnames:
        for placement in entry.placements or ():
            if placement.warning:
                yield f"{entry.hostname}: {placement.warning}"


def _unprogrammed(
    plans: Mapping[str, HostnamePlan], inputs: EndpointInputs, generation: int, now: str
) -> Iterator[Condition]:
    """Yield a condition for each desired RecordSet whose records are not served yet."""
    unprogrammed = ((plan, each) for _, plan in sorted(plans.items()) for each in plan.desired if not each.programmed)
    for plan, each in unprogrammed:
        holder = find_answering(each, plan, inputs)
        if holder is not None and is_served(holder):
            continue
        stalled = _find_stalled(each) if holder is None else None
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


def _find_stalled(desired: GeneratedRecordSet) -> Condition | None:
    existing = desired.existing
    if existing is None or not desired.up_to_date or existing.status.observed_generation != existing.meta.generation:
        return None
    return find_condition(existing.status.conditions, STALLED)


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
    # A hostname over the namespace's limit must not cause the work of placing it.
    placements = None if reason is EndpointReason.TOO_MANY_HOSTNAMES else _placement_statuses(plan.hostname, inputs)
    warning = next((each.warning for each in placements or () if each.warning), None)
    if warning and not message:
        message = f"Warning: {warning}"
    condition = _resolved_condition(reason, message, generation)
    return HostnameStatus(
        hostname=plan.hostname,
        zone=_zone_status(plan.zone) if plan.zone is not None else None,
        placements=placements,
        record_sets=tuple(generated),
        conditions=merge_conditions(before.conditions if before is not None else (), [condition], now),
    )


def _own_record_sets(hostname: str, inputs: EndpointInputs) -> list[RecordSet]:
    """Return a hostname's RecordSets in the Zones that this endpoint's source goes to."""
    generated = inputs.record_sets_for(hostname)
    return [each for each in generated if not _is_absent(hostname, inputs.zone_for(each), inputs)]


def _record_set_statuses(plan: HostnamePlan, inputs: EndpointInputs) -> list[HostnameRecordSet]:
    owned = sorted(_own_record_sets(plan.hostname, inputs), key=lambda each: each.spec.type)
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


def _summary_condition(
    plans: Mapping[str, HostnamePlan], skipped: Mapping[str, SkippedHostname], generation: int
) -> Condition:
    """Build the top-level Resolved condition, using the failures' reason if they all share one."""
    if not plans and skipped:
        cause = skipped[min(skipped)]
        return _resolved_condition(cause.reason, f"{cause.hostname}: {cause.message}", generation)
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
