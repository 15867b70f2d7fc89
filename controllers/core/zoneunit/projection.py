"""Projection of provider results from ZoneUnit status onto Zones and RecordSets.

A result applies only to the generation that it was computed for. Suppose that `shop` edits its RecordSet for `www`,
which makes generation 2, while the ZoneUnit has Programmed=True for generation 1. The RecordSet does not get that
result. Its desired status is Programmed=Unknown until the provider has reported on generation 2.

Conditions, `cause` and `provider.data` are copied unchanged; `provider.state` is never copied.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from controllers.api.condition import (
    ACCEPTED,
    AdvisoryType,
    Cause,
    Condition,
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    awaits_confirmation,
    build_condition,
    changed_conditions,
    condition_false,
    condition_unknown,
    find_condition,
    find_provider_conflict,
    find_unmet,
    is_blocked,
    is_condition_true,
    is_progress,
    merge_conditions,
    with_health,
)
from controllers.api.meta import FullRef, ProviderRef
from controllers.api.ownership import OwnershipStatus
from controllers.api.proxy import PROXY, is_proxied, is_unproxied_tunnel, read_proxy_decision
from controllers.api.record_set import (
    AuditStatus,
    RecordSet,
    RecordSetStatus,
    RecordSetZoneStatus,
    is_active,
    proxy_decision_of,
)
from controllers.api.record_withdrawal import RecordWithdrawalStatus
from controllers.api.server_group import group_of_class, group_of_zone
from controllers.api.ttl import read_ttl_adjustment
from controllers.api.zone import BlockedChange, ProviderData, Removal, Zone, ZoneStatus
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_sources import SourceHistory
from controllers.api.zone_tree import Servers
from controllers.api.zone_unit import PrivateProviderData, UnitRecordSet, UnitRecordSetStatus, ZoneUnit
from controllers.core.state.parts import item_matches_claim
from controllers.core.state.places import find_failure, served_by
from controllers.core.state.projected_status import ProjectedStatus
from lib.base.text import format_list
from lib.kube.objects import ObjectKey

type Reasons = Mapping[tuple[ConditionType, ConditionStatus], Collection[Reason]]
AWAITING_PROVIDER: Final = condition_unknown(Reason.RECONCILING, "Waiting for the provider.")
DISABLED: Final = ConditionResult(
    ConditionStatus.TRUE, Reason.PROGRAMMED, "The RecordSet is disabled, so its records are not published."
)
"""The Programmed result of a disabled RecordSet whose records are gone.

The status is True because that is the requested state. Tools that wait for Programmed then see the RecordSet as
healthy.
"""
MAX_LISTED_CLAIMS: Final = 5


def project_record_set(
    claim: RecordSet,
    zone_key: ObjectKey,
    acceptance: ConditionResult,
    item: UnitRecordSet | None,
    result: UnitRecordSetStatus | None,
    now: str,
    *,
    is_held: bool = False,
    hidden_by: UnitRecordSet | None = None,
    provider: ProviderRef | None = None,
    statuses: SharedStatuses | None = None,
) -> ProjectedStatus:
    """Return the desired status of the RecordSet `claim`.

    Args:
        acceptance: Whether the core controller accepts the RecordSet. If it does, the status has the provider's
            Accepted condition instead.
        item: The RecordSet's entry in the ZoneUnit spec, which can be from an earlier generation.
        result: The provider's entry for that item in the ZoneUnit status.
        is_held: Whether a hold delays the change. Programmed then keeps describing the generation in `item`.
        hidden_by: The delegation that hides the records, if any.
        provider: The Zone's provider, which differs from the RecordSet's after a move.
        statuses: Lets the RecordSets of one reconcile share a status, if they get the same.
    """
    in_unit = _StoredRecords.match(item, result) if item is not None else None
    accepted_condition, programmed, cause = _record_set_conditions(claim, acceptance, in_unit, is_held=is_held)
    is_published = programmed is not None and programmed.status is ConditionStatus.TRUE
    ttl_change = _find_ttl_change(claim, in_unit) if in_unit is not None else None
    data = _record_set_data(claim, in_unit)
    warning = _find_warning(
        acceptance,
        hidden_by if is_published else None,
        ttl_change,
        ignores_adoption=acceptance.accepted and _ignores_adoption(claim, zone_key, item),
        lacks_proxy=_is_unproxied_tunnel(claim, provider or claim.spec.provider, data),
    )
    facts = _StatusFacts(
        generation=claim.meta.generation,
        before=claim.status.conditions,
        accepted=accepted_condition,
        programmed=programmed,
        cause=cause,
        healthy=_find_healthy(claim, in_unit),
        warning=warning,
        data=data,
        ttl_s=ttl_change.ttl_s if ttl_change is not None else None,
        is_on_its_way=_is_on_its_way(claim, accepted_condition, programmed),
        is_blocked=is_blocked(acceptance),
        zone=zone_key,
        audit=claim.status.audit,  # The audit controller writes it.
        now=now,
    )
    return statuses.get(facts) if statuses is not None else _build_status(facts)


class _StatusFacts(NamedTuple):
    """All that a RecordSet's status is built from. `before` has the stored conditions."""

    generation: int
    before: tuple[Condition, ...]
    accepted: Condition
    programmed: Condition | None
    cause: Cause | None
    healthy: Condition | None
    warning: ConditionResult | None
    data: ProviderData | None
    ttl_s: int | None
    is_on_its_way: bool
    is_blocked: bool
    zone: ObjectKey
    audit: AuditStatus | None
    now: str


class SharedStatuses:
    """The latest status that was built. In a bulk change, long runs of RecordSets get the same one."""

    def __init__(self) -> None:
        self._latest: tuple[_StatusFacts, ProjectedStatus] | None = None

    def get(self, facts: _StatusFacts) -> ProjectedStatus:
        if self._latest is None or self._latest[0] != facts:
            self._latest = facts, _build_status(facts)
        return self._latest[1]


def _build_status(facts: _StatusFacts) -> ProjectedStatus:
    before: Sequence[Condition] = facts.before
    if facts.programmed is None:
        desired = [facts.accepted]
        before = _without_condition(before, ConditionType.PROGRAMMED)
    else:
        desired = [facts.accepted, facts.programmed]
    if facts.healthy is None:
        merged = merge_conditions(_without_condition(before, AdvisoryType.HEALTHY), desired, facts.now)
    else:
        merged = merge_conditions(before, [*desired, facts.healthy], facts.now)
    conditions = _with_warning(merged, facts.warning, facts.generation, facts.now)
    status = RecordSetStatus(
        observed_generation=facts.generation,
        zone=RecordSetZoneStatus(ref=FullRef(namespace=facts.zone.namespace, name=facts.zone.name)),
        provider=facts.data,
        ttl=facts.ttl_s,
        conditions=with_health(conditions, facts.generation, before),
        cause=facts.cause,
        audit=facts.audit,
    )
    # A provisional status is written only after a delay. Do not delay a status that removes the Programmed condition,
    # because the stored condition is no longer true.
    removes_condition = len(before) < len(facts.before)
    is_provisional = _is_provisional(desired) or facts.is_on_its_way
    return ProjectedStatus(status, provisional=is_provisional and not removes_condition and not facts.is_blocked)


def _record_set_conditions(
    claim: RecordSet, acceptance: ConditionResult, in_unit: _StoredRecords | None, *, is_held: bool
) -> tuple[Condition, Condition | None, Cause | None]:
    """Return the Accepted condition, the Programmed condition and its cause.

    There is no Programmed condition if nothing is published or about to be.
    """
    generation = claim.meta.generation
    provider_conditions = _current_record_conditions(claim, acceptance, in_unit) if in_unit is not None else ()
    accepted = _accepted_condition(acceptance, provider_conditions, generation)
    if not provider_conditions and (conflict := _find_lasting_conflict(claim, acceptance, in_unit)) is not None:
        return accepted, conflict, claim.status.cause
    if in_unit is None and not acceptance.accepted:
        return accepted, None, None
    # A disabled RecordSet without an item never reaches the provider, so the core controller's result is final.
    if in_unit is None and claim.spec.disabled:
        accepted = build_condition(ConditionType.ACCEPTED, acceptance, generation)
        return accepted, build_condition(ConditionType.PROGRAMMED, DISABLED, generation), None
    if in_unit is not None and is_held and _stays_published(in_unit.item, claim):
        return accepted, *_programmed_while_held(claim, in_unit)
    pending = _pending_result(claim, acceptance, in_unit.item if in_unit is not None else None)
    programmed = _project_condition(provider_conditions, ConditionType.PROGRAMMED, generation, pending)
    is_from_provider = find_condition(provider_conditions, ConditionType.PROGRAMMED) is not None
    return accepted, programmed, in_unit.cause if in_unit is not None and is_from_provider else None


def _find_lasting_conflict(
    claim: RecordSet, acceptance: ConditionResult, in_unit: _StoredRecords | None
) -> Condition | None:
    """Return the ProviderConflict condition that a RecordSet keeps although the provider has no current result.

    When another tenant's request displaces an item that the provider has refused, the item's result is deleted. The
    RecordSet's own condition then records that it was refused, which lowers its rank in `declaration.refused`.
    """
    conflict = find_provider_conflict(claim.status.conditions)
    if conflict is None or not is_active(claim):
        return None
    has_live_item = in_unit is not None and not in_unit.item.deletion_requested
    if not has_live_item and not acceptance.accepted:
        return conflict
    # The RecordSet has an item again, or is about to get one. Keep the conflict if the RecordSet is accepted and has
    # not been edited, because the provider is expected to give the same answer.
    is_same_request = acceptance.accepted and conflict.observed_generation == claim.meta.generation
    return conflict if is_same_request else None


def awaits_provider(
    claim: RecordSet, acceptance: ConditionResult, item: UnitRecordSet | None, result: UnitRecordSetStatus | None
) -> bool:
    """Return whether a RecordSet's change is on its way to the provider, and nothing has gone wrong so far.

    This is a shortcut for `adds_only_progress`. A bulk change can then skip building a status that is not written.
    """
    if acceptance != ACCEPTED or claim.spec.disabled or find_unmet(claim.status.conditions):
        return False
    if item is None or result is None or not result.describes(item):
        return True
    return claim.deleting and not find_unmet(result.conditions)


def adds_only_progress(claim: RecordSet, status: RecordSetStatus) -> bool:
    """Return whether a new status would only say that the RecordSet's latest change is in progress.

    The caller can skip writing such a status for a generated RecordSet or a bulk change.
    """
    if find_unmet(claim.status.conditions):
        # The stored status has a condition that is not True, such as a conflict. Other controllers act on that
        # condition, so it must be replaced as soon as it no longer applies.
        return False
    if any(each.is_failure(status.cause) for each in changed_conditions(claim.status.conditions, status.conditions)):
        return False
    if awaits_confirmation(status.conditions, claim.meta.generation):
        return False
    if status.provider is not None and (status.provider.data or {}).get("pending"):
        # The status lists records that a person must enter at an external provider, so it must be written.
        return False
    unmet = find_unmet(status.conditions)
    if any(each.status is ConditionStatus.UNKNOWN and each.reason == Reason.PROVIDER_CHANGE_PENDING for each in unmet):
        # The hosted provider reports this when all name servers serve the records, except those that have stopped
        # updating. That is a result, so write it.
        return False
    # For a RecordSet without a status, an unresolved ZoneClass or identity counts as progress too. In a new
    # installation, RecordSets are generated while the ZoneClass and its credentials are still being checked.
    starting = () if claim.status.conditions else (Reason.ZONE_CLASS_NOT_RESOLVED, Reason.IDENTITY_NOT_RESOLVED)
    return bool(unmet) and all(is_progress(each.reason, status.cause) or each.reason in starting for each in unmet)


def _is_on_its_way(claim: RecordSet, accepted: Condition, programmed: Condition | None) -> bool:
    """Return whether the first status of a generation would only say that the provider is applying the change.

    The caller delays such a status briefly, because the final status may follow at once.
    """
    is_pending = programmed is not None and programmed.reason == Reason.PROVIDER_CHANGE_PENDING
    is_first = claim.status.observed_generation != claim.meta.generation
    return is_pending and is_first and accepted.status is ConditionStatus.TRUE and not claim.deleting


@dataclass(frozen=True, slots=True)
class _StoredRecords:
    """A ZoneUnit item, and the provider's result if that describes the item's generation."""

    item: UnitRecordSet
    result: UnitRecordSetStatus | None

    @classmethod
    def match(cls, item: UnitRecordSet, result: UnitRecordSetStatus | None) -> _StoredRecords:
        is_current = result is not None and result.describes(item)
        return cls(item, result if is_current else None)

    @property
    def conditions(self) -> tuple[Condition, ...]:
        return self.result.conditions if self.result is not None else ()

    @property
    def cause(self) -> Cause | None:
        return self.result.cause if self.result is not None else None


def _find_healthy(claim: RecordSet, in_unit: _StoredRecords | None) -> Condition | None:
    """Return the Healthy condition from the provider's result, or None if there is none.

    While the provider has not reported on the item's latest generation, the previous Healthy condition stays.
    """
    if in_unit is None:
        return None
    if in_unit.result is None:
        return find_condition(claim.status.conditions, AdvisoryType.HEALTHY)
    healthy = find_condition(in_unit.conditions, AdvisoryType.HEALTHY)
    if healthy is None:
        return None
    # Never report a generation above the RecordSet's own. A recreated RecordSet starts again at generation 1, while the
    # item can still have the higher generation of the deleted RecordSet.
    observed = min(healthy.observed_generation or 0, claim.meta.generation)
    return healthy.model_copy(update={"observed_generation": observed})


def _current_record_conditions(
    claim: RecordSet, acceptance: ConditionResult, in_unit: _StoredRecords
) -> tuple[Condition, ...]:
    """Return the provider's conditions that apply to the RecordSet as it is now."""
    if claim.spec.disabled and in_unit.item.disabled and find_failure(in_unit.result):
        # The provider has failed to remove the disabled records. Report all its conditions, so that Accepted does not
        # say that the provider has yet to answer.
        return in_unit.conditions
    # The item of an active RecordSet can be deleted too: an eviction requests the deletion and clears `allowed`.
    is_unwanted = not is_active(claim) or not in_unit.item.allowed
    if is_unwanted and in_unit.item.deletion_requested:
        # A deletion request does not change the item's generation, so a True condition may be from before the request.
        # Report only the other conditions, which show what delays the deletion.
        return tuple(condition for condition in in_unit.conditions if condition.status is not ConditionStatus.TRUE)
    if claim.spec.disabled:
        return ()  # The RecordSet is disabled, but the provider's conditions still describe the published records.
    return in_unit.conditions if _item_is_current(claim, in_unit.item, acceptance) else ()


def _stays_published(item: UnitRecordSet, claim: RecordSet) -> bool:
    return not item.deletion_requested and not _is_from_previous_claim(item, claim)


def _programmed_while_held(claim: RecordSet, in_unit: _StoredRecords) -> tuple[Condition | None, Cause | None]:
    """Return the Programmed condition and its cause for a RecordSet whose edit or deletion is held.

    The previous records stay published, so the condition describes the generation in the stored item.
    """
    reported = find_condition(in_unit.conditions, ConditionType.PROGRAMMED)
    if reported is None:
        return find_condition(claim.status.conditions, ConditionType.PROGRAMMED), claim.status.cause
    return reported.model_copy(update={"observed_generation": in_unit.item.observed_generation}), in_unit.cause


@dataclass(frozen=True, slots=True)
class _TtlChange:
    ttl_s: int
    message: str


def _find_ttl_change(claim: RecordSet, in_unit: _StoredRecords) -> _TtlChange | None:
    """Return the TTL of the records if it is not the one that their RecordSet declares."""
    item = in_unit.item
    declared_s = item.declared_ttl or item.ttl
    provider = in_unit.result.provider if in_unit.result is not None else None
    adjustment = read_ttl_adjustment(provider.data if provider is not None else None, item.ttl)
    if adjustment is not None and adjustment.shared:
        ttl_s, cause = (
            adjustment.published,
            "other writers' members of the routing policy have it, and all need the same",
        )
    elif adjustment is not None:
        ttl_s, cause = adjustment.published, "the provider changes it"
    elif item.ttl is not None:
        ttl_s, cause = item.ttl, "that is the minimum of the ZoneClass"
    else:
        return None
    if ttl_s == declared_s or not item_matches_claim(claim, item):
        return None
    return _TtlChange(ttl_s, f"The TTL is {ttl_s} instead of {declared_s}, because {cause}.")


def _ignores_adoption(claim: RecordSet, zone_key: ObjectKey, item: UnitRecordSet | None) -> bool:
    if claim.spec.adoption is None or claim.meta.namespace == zone_key.namespace:
        return False
    return item is not None and item.adoption is None and item_matches_claim(claim, item)


def _is_unproxied_tunnel(claim: RecordSet, provider: ProviderRef, data: ProviderData | None) -> bool:
    spec = claim.spec
    if spec.cname is None:
        return False
    decision = read_proxy_decision(data.data) if data is not None else None
    return is_unproxied_tunnel(spec.cname.target, provider.name, is_proxied=is_proxied(spec.options, decision))


def _find_warning(
    acceptance: ConditionResult | None,
    hidden_by: UnitRecordSet | None = None,
    ttl_change: _TtlChange | None = None,
    *,
    ignores_adoption: bool = False,
    lacks_proxy: bool = False,
) -> ConditionResult | None:
    """Return the Warning condition of a Zone or RecordSet, or None if there is nothing to warn about.

    If several warnings apply, the result has the reason of the most serious one and the messages of all. Warnings need
    a separate condition, because the provider's messages in Accepted and Programmed are copied unchanged.
    """
    remarks: dict[Reason, str] = {}
    if hidden_by is not None:
        remarks[Reason.HIDDEN_BY_DELEGATION] = (
            f"The records are published but hidden: {hidden_by.title} delegates {hidden_by.name}, "
            "so queries get a referral. Create the records in the child zone."
        )
    if lacks_proxy:
        remarks[Reason.TUNNEL_NOT_PROXIED] = (
            "The CNAME leads to a Cloudflare Tunnel, which works only if Cloudflare proxies it."
        )
    if acceptance is not None and acceptance.accepted and acceptance.message:
        remarks[Reason.SHARED_HOSTNAME] = acceptance.message
    if ignores_adoption:
        remarks[Reason.ADOPTION_IGNORED] = (
            "spec.adoption is ignored, because no grant of the Zone lists this name and type in its records. "
            "Remove the field, or ask the Zone's owner for such a grant."
        )
    if ttl_change is not None:
        remarks[Reason.TTL_ADJUSTED] = ttl_change.message
    if not remarks:
        return None
    return ConditionResult(ConditionStatus.TRUE, next(iter(remarks)), " ".join(remarks.values()))


def _with_warning(
    conditions: Sequence[Condition], warning: ConditionResult | None, generation: int, now: str
) -> Sequence[Condition]:
    if warning is None:
        return _without_condition(conditions, AdvisoryType.WARNING)
    return merge_conditions(conditions, [build_condition(AdvisoryType.WARNING, warning, generation)], now)


def _record_set_data(claim: RecordSet, in_unit: _StoredRecords | None) -> ProviderData | None:
    if in_unit is None:
        # A disabled RecordSet has no item, so only its status remembers the proxy setting until it is enabled again.
        decision = proxy_decision_of(claim)
        return ProviderData(data={PROXY: decision.dump()}) if decision is not None else None
    # The provider has not reported on this generation yet, so keep the data in the RecordSet's status.
    if in_unit.result is None:
        return claim.status.provider
    return _public_data(in_unit.result.provider)


def project_zone(
    zone: Zone,
    acceptance: ConditionResult | None,
    units: Sequence[ZoneUnit],
    remaining: Iterable[ObjectKey],
    now: str,
    *,
    zone_class: ZoneClass | None = None,
    stuck: ConditionResult | None = None,
    withdrawals: Iterable[ObjectKey] = (),
    blocked_reason: str = "",
    blocked_change: BlockedChange | None = None,
    source_history: SourceHistory | None = None,
    removals: tuple[Removal, ...] = (),
    read_error: str = "",
) -> ProjectedStatus:
    """Return a Zone's desired status.

    Args:
        remaining: The RecordSets that delay the deletion of a terminating Zone.
        stuck: The Programmed result while a hold or a failed write keeps some changes from the provider.
        withdrawals: The RecordWithdrawals that delay the deletion of a terminating Zone.
        blocked_reason: Further text on what delays the deletion, and how to finish or cancel it.
        read_error: Why the informer caches may be stale. If this is set, the Zone is not reported as Programmed.
    """
    generation = zone.meta.generation
    unit = units[0] if units else None
    reported = _current_zone_conditions(zone, unit) if unit is not None else ()
    desired: list[Condition] = []
    if acceptance is not None:
        desired.append(_accepted_condition(acceptance, reported, generation))

    is_accepted = acceptance is not None and acceptance.accepted
    has_records = unit is not None or is_accepted
    if zone.deleting:
        desired.append(_deletion_condition(zone, remaining, withdrawals, reported, blocked_reason))
    elif stuck is not None:
        programmed = _zone_programmed(zone, unit, reported, is_accepted=is_accepted, read_error=read_error)
        desired.append(_programmed_while_stuck(programmed, stuck, blocked_change, generation))
    elif not read_error and (blocked := _find_tracking_block(units, reported)):
        desired.append(build_condition(ConditionType.PROGRAMMED, blocked, generation))
    elif has_records:
        desired.append(_zone_programmed(zone, unit, reported, is_accepted=is_accepted, read_error=read_error))

    before: Sequence[Condition] = zone.status.conditions
    if find_condition(desired, ConditionType.PROGRAMMED) is None:
        # This status has no new Programmed condition to overwrite an earlier ReconcileError, so remove that error.
        before = [each for each in before if not _is_reconcile_error(each)]
    merged = _with_warning(merge_conditions(before, desired, now), _find_warning(acceptance), generation, now)
    # Until the provider has reported on the Zone's current generation, keep the name servers, provider data and
    # ownership that the Zone's status already has.
    name_servers, provider, ownership = zone.status.name_servers, zone.status.provider, zone.status.ownership
    if reported and (result := units[0].status.zone) is not None:
        name_servers, provider, ownership = result.name_servers, _public_data(result.provider), result.ownership
    conditions = _with_ownership_tracked(merged, ownership, generation, now)
    group = group_of_class(zone_class) if zone_class is not None else group_of_zone(zone)
    with_servers = zone.status.model_copy(update={"name_servers": name_servers, "provider": provider})
    status = ZoneStatus(
        observed_generation=generation,
        name_servers=name_servers,
        reachable_from=Servers.of_zone(replace(zone, status=with_servers), group, zone_class).reachable_from,
        provider=provider,
        blocked_change=blocked_change,
        source_history=source_history,
        served_by=served_by(zone),
        removals=removals or None,
        move=zone.status.move,
        ownership=ownership,
    )
    status = status.model_copy(update={"conditions": _summarize(status, conditions, generation, before)})
    return ProjectedStatus(status, provisional=_is_provisional(desired))


def _programmed_while_stuck(
    reported: Condition, stuck: ConditionResult, blocked: BlockedChange | None, generation: int
) -> Condition:
    """Return the Programmed condition of a Zone in which a hold or a failed write delays some changes.

    That is normally `stuck`. But if `stuck` only asks for a confirmation while the provider reports a failure, return
    the failure. The failure also stops the changes that need no confirmation, so the user must see it.
    """
    asks_for_confirmation = blocked is not None and blocked.needs_person and is_progress(stuck.reason, None)
    has_failed = reported.status is not ConditionStatus.TRUE and not is_progress(reported.reason, None)
    if asks_for_confirmation and has_failed:
        return reported
    return build_condition(ConditionType.PROGRAMMED, stuck, generation)


def _summarize(
    status: object, conditions: Iterable[Condition], generation: int | None, before: Iterable[Condition]
) -> tuple[Condition, ...]:
    """Return the conditions with Stalled or Reconciling added, which GitOps tools read as the object's health."""
    blocked = status.blocked_change if isinstance(status, ZoneStatus) else None
    # Report a change that needs confirmation as Stalled. If the Zone were Reconciling, Argo CD would keep waiting for
    # it, and would not apply a later commit that undoes the change.
    unconfirmed = blocked.with_instructions() if blocked is not None and blocked.needs_person else ""
    return with_health(conditions, generation, before, unconfirmed=unconfirmed)


def _is_reconcile_error(condition: Condition) -> bool:
    return condition.type == ConditionType.PROGRAMMED and condition.reason == Reason.RECONCILE_ERROR


def with_reconcile_error(projected: ProjectedStatus, zone: Zone, message: str, now: str) -> ProjectedStatus:
    """Report in the Programmed condition of a Zone that the core controller keeps failing."""
    status, generation, before = projected.status, zone.meta.generation, zone.status.conditions
    failure = build_condition(ConditionType.PROGRAMMED, condition_false(Reason.RECONCILE_ERROR, message), generation)
    # Merge with the stored Programmed condition to keep its `lastTransitionTime`. The same error then gives the same
    # status, which needs no write.
    stored = [each for each in before if each.type == ConditionType.PROGRAMMED]
    others = _without_condition(status.conditions, ConditionType.PROGRAMMED)
    conditions = _summarize(status, merge_conditions([*others, *stored], [failure], now), generation, before)
    return ProjectedStatus(status.model_copy(update={"conditions": conditions}), provisional=False)


def _find_tracking_block(units: Sequence[ZoneUnit], reported: Iterable[Condition]) -> ConditionResult | None:
    """Return Programmed=False for a Zone in which an ownership tracking problem keeps every record unprogrammed.

    The provider reports such a zone as Programmed, because the zone itself exists. Tools that read only that condition
    would show the Zone as healthy. The ZoneUnit keeps the provider's condition, so delegations and moves are not
    affected. Return None for any other Zone.
    """
    if not is_condition_true(reported, ConditionType.PROGRAMMED):
        return None
    status = units[0].status.zone
    if status is None or status.ownership is None or status.ownership.problem is None:
        return None
    results = [each for unit in units for each in unit.status.record_sets]
    if any(is_condition_true(each.conditions, ConditionType.PROGRAMMED) for each in results):
        return None
    if not any(each.cause == Cause.TRACKING_BLOCKED for each in results):
        return None
    return condition_false(Reason.PROVIDER_CHANGE_PENDING, status.ownership.problem.message)


def _with_ownership_tracked(
    conditions: Sequence[Condition], ownership: OwnershipStatus | None, generation: int, now: str
) -> Sequence[Condition]:
    """Set the OwnershipTracked condition from the provider's report, or remove it if the zone has no tracking.

    The condition is separate from Programmed, because most tracking problems block only some changes, such as new
    records.
    """
    if ownership is None:
        return _without_condition(conditions, AdvisoryType.OWNERSHIP_TRACKED)
    result = ConditionResult(ConditionStatus.TRUE, Reason.TRACKED)
    if ownership.problem is not None:
        result = condition_false(Reason(ownership.problem.reason), ownership.problem.message)
    return merge_conditions(conditions, [build_condition(AdvisoryType.OWNERSHIP_TRACKED, result, generation)], now)


def with_reporter(projected: ProjectedStatus, declared: ProviderRef, zone: Zone | None) -> ProjectedStatus:
    """Set `status.provider.name` if the zone has moved to another provider than the object's spec names.

    Admission validates `status.provider.data` against a provider's schema. The name selects the schema of the provider
    that wrote the data.
    """
    status = projected.status
    if zone is None or not zone.spec.moves or isinstance(status, RecordWithdrawalStatus):
        return projected
    name = zone.spec.provider.name if zone.spec.provider.name != declared.name else None
    data = status.provider.data if status.provider is not None else None
    provider = ProviderData(name=name, data=data) if name or data is not None else None
    return ProjectedStatus(status.model_copy(update={"provider": provider}), projected.provisional)


def with_delegated(projected: ProjectedStatus, zone: Zone, result: ConditionResult | None, now: str) -> ProjectedStatus:
    """Set or remove the Delegated condition in the desired status of a Zone."""
    status, generation = projected.status, zone.meta.generation
    if result is None:
        conditions: Sequence[Condition] = _without_condition(status.conditions, AdvisoryType.DELEGATED)
    else:
        desired = build_condition(AdvisoryType.DELEGATED, result, generation)
        conditions = merge_conditions(status.conditions, [desired], now)
    conditions = _summarize(status, conditions, generation, zone.status.conditions)
    updated = status.model_copy(update={"conditions": conditions})
    return ProjectedStatus(updated, projected.provisional)


def _zone_programmed(
    zone: Zone, unit: ZoneUnit | None, reported: Iterable[Condition], *, is_accepted: bool, read_error: str
) -> Condition:
    """Return the provider's Programmed condition, or the reason why there is no current one."""
    generation = zone.meta.generation
    if read_error:
        stale = condition_unknown(Reason.RECONCILE_ERROR, read_error)
        return build_condition(ConditionType.PROGRAMMED, stale, generation)
    default = AWAITING_PROVIDER
    if unit is not None and not is_accepted:
        default = _stale_generation_result("Zone", unit.spec.zone.observed_generation, generation)
    return _project_condition(reported, ConditionType.PROGRAMMED, generation, default)


def strip_provider_status(
    status: ZoneStatus | RecordSetStatus, reasons: Reasons, message: str, before: Iterable[Condition]
) -> ZoneStatus | RecordSetStatus:
    """Remove provider data and provider-specific reasons from a status that admission rejected with `message`.

    This is needed when a Provider drops a reason or field that a ZoneUnit result still uses.
    """
    conditions = tuple(
        condition
        if condition.reason in _known_reasons(condition, reasons)
        else _fallback_condition(condition, message, find_condition(before, condition.type))
        for condition in status.conditions
        if condition.type in list(ConditionType)
    )
    update = {"conditions": _summarize(status, conditions, status.observed_generation, before), "provider": None}
    programmed = find_condition(status.conditions, ConditionType.PROGRAMMED)
    if isinstance(status, RecordSetStatus) and programmed not in conditions:
        update["cause"] = None  # The cause belongs to the Programmed condition that was just replaced.
    return status.model_copy(update=update)


def _known_reasons(condition: Condition, reasons: Reasons) -> Collection[Reason]:
    return reasons.get((ConditionType(condition.type), condition.status), ())


def _fallback_condition(condition: Condition, message: str, before: Condition | None) -> Condition:
    """Return a ReconcileError condition in place of a condition whose reason admission does not allow.

    If the stored condition `before` is Unknown already, its `lastTransitionTime` is kept.
    """
    acceptance = condition_unknown(
        Reason.RECONCILE_ERROR, f"Cannot report the provider's reason {condition.reason}: {message}"
    )
    since = before if before is not None and before.status is acceptance.status else condition
    return condition.model_copy(
        update={
            "status": acceptance.status,
            "reason": acceptance.reason,
            "message": acceptance.message,
            "last_transition_time": since.last_transition_time,
        }
    )


def _current_zone_conditions(zone: Zone, unit: ZoneUnit) -> tuple[Condition, ...]:
    """Return the provider's conditions for the Zone, or none if they describe an earlier generation.

    For a terminating Zone, the conditions count as current once the provider has observed the ZoneUnit's deletion. The
    provider's finalizer can have any name, so the finalizers do not show whether the provider has finished.
    """
    composed = unit.spec.zone.observed_generation
    if zone.meta.deleting:
        seen = unit.status.observed_generation == unit.meta.generation
        current = unit.meta.deleting and seen
    else:
        current = composed == zone.meta.generation
    if not current or unit.status.zone is None:
        return ()
    return tuple(condition for condition in unit.status.zone.conditions if condition.observed_generation == composed)


def _accepted_condition(acceptance: ConditionResult, results: Iterable[Condition], generation: int) -> Condition:
    if not acceptance.accepted:
        return build_condition(ConditionType.ACCEPTED, acceptance, generation)
    return _project_condition(results, ConditionType.ACCEPTED, generation)


def _pending_result(claim: RecordSet, acceptance: ConditionResult, item: UnitRecordSet | None) -> ConditionResult:
    """Return the Programmed result for a RecordSet that has no current provider result."""
    if acceptance.accepted or item is None or claim.meta.deleting:
        return AWAITING_PROVIDER
    if _is_from_previous_claim(item, claim):
        previous = "The ZoneUnit still has the records of a previous RecordSet with this name"
        return condition_unknown(Reason.RECONCILING, f"{previous}; see the Accepted condition.")
    return _stale_generation_result("RecordSet", item.observed_generation, claim.meta.generation)


def _item_is_current(claim: RecordSet, item: UnitRecordSet, acceptance: ConditionResult) -> bool:
    """Return whether an item is known to describe this RecordSet, and not a deleted one with the same name."""
    if not item_matches_claim(claim, item):
        return False
    # `item_matches_claim` skips the options and adoption, because the item may store them in another Provider version.
    # That check is enough if neither side has these fields. It is also enough for an accepted RecordSet: the
    # composition updates the item, and marks the old result as stale if the item changes.
    payloads = (claim.spec.options, claim.spec.adoption, item.options, item.adoption)
    if acceptance.accepted or all(payload is None for payload in payloads):
        return True
    # The item of a rejected RecordSet is not updated, so the item may have the options of a deleted RecordSet with the
    # same name. The RecordSet's status shows whether that is so. A recreated object starts without a status and gets
    # only AWAITING_PROVIDER. Any other Programmed condition for this generation proves that the item was current before
    # the RecordSet was rejected.
    reported = find_condition(claim.status.conditions, ConditionType.PROGRAMMED)
    if reported is None or reported.observed_generation != claim.meta.generation:
        return False
    return (reported.status, reported.reason, reported.message) != (
        AWAITING_PROVIDER.status,
        AWAITING_PROVIDER.reason,
        AWAITING_PROVIDER.message,
    )


def _is_from_previous_claim(item: UnitRecordSet, claim: RecordSet) -> bool:
    """Return whether an item is certain to come from a deleted RecordSet with the same name.

    Every edit of a spec increments the generation, so different content at the same generation proves that the object
    was recreated. With different generations, the item may simply predate an edit.
    """
    return item.observed_generation == claim.meta.generation and not item_matches_claim(claim, item)


def _stale_generation_result(kind: str, composed: int, generation: int) -> ConditionResult:
    if composed == generation:
        return AWAITING_PROVIDER
    previous = f"The ZoneUnit still has generation {composed} of the {kind}"
    return condition_unknown(Reason.RECONCILING, f"{previous}; see the Accepted condition.")


def _project_condition(
    results: Iterable[Condition], kind: ConditionType, generation: int, default: ConditionResult = AWAITING_PROVIDER
) -> Condition:
    condition = find_condition(results, kind)
    if condition is None:
        return build_condition(kind, default, generation)
    if condition.observed_generation == generation:
        return condition
    return condition.model_copy(update={"observed_generation": generation})


def _deletion_condition(
    zone: Zone,
    remaining: Iterable[ObjectKey],
    withdrawals: Iterable[ObjectKey],
    results: Iterable[Condition],
    blocked_reason: str,
) -> Condition:
    waits = [
        f"{len(keys)} {kind} to be {action}: {format_list(keys, MAX_LISTED_CLAIMS)}"
        for keys, kind, action in (
            (sorted(remaining), "RecordSets", "deleted"),
            (sorted(withdrawals), "RecordWithdrawals", "archived and deleted manually"),
        )
        if keys
    ]
    if not waits:
        condition = find_condition(results, ConditionType.PROGRAMMED)
        if condition is not None and condition.status is ConditionStatus.FALSE:
            return condition.model_copy(update={"observed_generation": zone.meta.generation})
        message = blocked_reason or "Waiting for the provider to clean up."
    else:
        message = f"Waiting for {'; and for '.join(waits)}. {blocked_reason}".rstrip()
    acceptance = ConditionResult(ConditionStatus.FALSE, Reason.PROVIDER_CHANGE_PENDING, message)
    return build_condition(ConditionType.PROGRAMMED, acceptance, zone.meta.generation)


def _public_data(provider: PrivateProviderData | None) -> ProviderData | None:
    return ProviderData(data=provider.data) if provider is not None and provider.data is not None else None


def _without_condition(conditions: Iterable[Condition], kind: ConditionType | AdvisoryType) -> list[Condition]:
    return [condition for condition in conditions if condition.type != kind]


def _is_provisional(desired: Iterable[Condition]) -> bool:
    return any(condition.status is ConditionStatus.UNKNOWN for condition in desired)
