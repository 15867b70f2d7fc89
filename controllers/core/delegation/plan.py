"""Which delegation records to write, keep and delete for the Zones of one domain. This module does no I/O.

Whatever is not known to be safe stays as it is. A delegation is written only for a Zone that answers, and is removed
only when its Zone no longer asks for it or is about to go.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import Final

from controllers.api.condition import (
    AdvisoryType,
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
    find_condition,
    is_condition_true,
)
from controllers.api.derived import CHILD_DS, DELEGATION, source_of
from controllers.api.record_set import RecordSet, RecordSetSpec, is_live
from controllers.api.traits import traits_of
from controllers.api.ttl import minimum_ttl_s
from controllers.api.zone import covers_child
from controllers.api.zone_unit import UnitRecordSet, results_of
from controllers.core.declaration.takeover import Handover
from controllers.core.state.delegation_records import (
    MissingGlueError,
    build_ds,
    build_referral,
    delegation_ttl_s,
    derive,
)
from controllers.core.state.family import Child, Family, Parent
from controllers.derived.records import DerivedPlan, DerivedRecord, plan_derived
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType

_SEVERITY: Final = (ConditionStatus.FALSE, ConditionStatus.UNKNOWN, ConditionStatus.TRUE)
_MAX_QUOTED_CHARS: Final = 512
_NO_PARENT: Final = condition_false(
    Reason.NOT_DELEGATED, "No Zone in the same view is the parent of this one. Create it, or turn delegation off."
)
PUBLIC_PARENT: Final = condition_false(
    Reason.NOT_DELEGATED,
    "A public parent does not delegate to a zone on a private network. Turn delegation off, and let your resolvers "
    "forward the domain. If the Internet can reach the name servers, change spec.reachableFrom instead. "
    "If the parent is on your network too, set its spec.reachableFrom to PrivateNetwork.",
)
_PRIVATE: Final = condition_false(
    Reason.DELEGATION_FAILED, "A private zone answers in its VPCs without a delegation. Remove spec.delegation."
)
_WAITING_FOR_CHILD: Final = condition_unknown(
    Reason.DELEGATION_PENDING, "The zone is delegated as soon as it serves the names that it takes over."
)


@dataclass(slots=True)
class DelegationPlan:
    """The changes for one domain.

    Attributes:
        results: The Delegated condition of each Zone that has one.
        ttls_s: The Zones to which a parent may refer once the changes are written, with the highest TTL of that.
        switching: The Zones to which a parent may still refer, because it has yet to publish an edited RecordSet.
        awaited: The Zones whose records cannot be written or updated until they answer.
        requested: The Zones that ask for a delegation, or that a signed parent must delegate.
    """

    changes: DerivedPlan = field(default_factory=DerivedPlan)
    results: dict[ObjectKey, ConditionResult] = field(default_factory=dict)
    ttls_s: dict[ObjectKey, int] = field(default_factory=dict)
    switching: set[ObjectKey] = field(default_factory=set)
    awaited: set[ObjectKey] = field(default_factory=set)
    requested: set[ObjectKey] = field(default_factory=set)

    def report(self, child: Child, result: ConditionResult) -> None:
        """Record the result in one parent. The worst one becomes the condition."""
        known = self.results.get(child.key)
        if known is None or _SEVERITY.index(result.status) < _SEVERITY.index(known.status):
            self.results[child.key] = result

    def hold(self, zone: ObjectKey, *ttls_s: int | None) -> None:
        self.ttls_s[zone] = max(self.ttls_s.get(zone, 0), *(each or 0 for each in ttls_s))


def plan_delegations(
    family: Family, record_sets: Sequence[RecordSet], leaving: Collection[ObjectKey]
) -> DelegationPlan:
    """Plan the changes to `record_sets`, which were generated for the family's Zones.

    Only the delegation keeps the `leaving` Zones from being deleted.
    """
    plan = DelegationPlan()
    by_parent: dict[ObjectKey, list[RecordSet]] = {}
    for each in record_sets:
        by_parent.setdefault(each.spec.zone_ref.resolve_key(each.meta.namespace), []).append(each)
        if each.spec.type is RecordType.NS:
            plan.hold(ObjectKey(each.meta.namespace, source_of(each) or ""), each.spec.ttl, each.status.ttl)

    for parent in family.parents:
        existing = by_parent.pop(parent.key, [])
        children = [child for child in family.children_of(parent) if child.key not in leaving]
        _add_changes(plan, _ParentPlanner(plan, family, parent, children, existing).run(), existing)
    for existing in by_parent.values():  # These Zones are no longer parents.
        _add_changes(plan, [], existing)

    for child in family.children:
        has_request = child.zone.spec.delegation is not None
        if has_request or any(map(child.is_contradicted_by, family.parents)):
            plan.requested.add(child.key)
        if has_request and not child.zone.deleting and child.key not in plan.results:
            plan.report(child, _explain_missing_parent(child, family))
    return plan


def _explain_missing_parent(child: Child, family: Family) -> ConditionResult:
    if child.servers.is_private_cloud_zone:
        return _PRIVATE
    return PUBLIC_PARENT if any(map(child.stays_out_of, family.parents)) else _NO_PARENT


def _explain_contradiction(child: Child, parent: Parent) -> ConditionResult:
    fix = "Add NS records for the zone there, or move the zone to another server group."
    if covers_child(parent.zone, child.zone):
        fix = "Turn its spec.sources.coverChildZones off, or move the zone to another server group."
    message = f"Zone {parent.key} is signed and does not delegate the zone, so validation fails. {fix}"
    return condition_false(Reason.DELEGATION_FAILED, message)


def _add_changes(plan: DelegationPlan, desired: Sequence[DerivedRecord], existing: Sequence[RecordSet]) -> None:
    for derivation in (DELEGATION, CHILD_DS):
        changes = plan_derived(derivation, (each for each in desired if each.derivation is derivation), existing)
        plan.changes.writes.extend(changes.writes)
        plan.changes.deletions.extend(changes.deletions)


def has_records(record_set: RecordSet, spec: RecordSetSpec) -> bool:
    """Return whether a RecordSet declares the records of `spec`. It may name an earlier provider of its zone."""
    ignored = {"provider": spec.provider, "adoption": spec.adoption}
    return record_set.spec.model_copy(update=ignored) == spec


def _find_failure(record_set: RecordSet) -> str:
    """Return why a RecordSet is not published, or "" if it is or soon will be."""
    for kind in ConditionType:
        found = find_condition(record_set.status.conditions, kind)
        if found and found.is_failure(record_set.status.cause):
            spec = record_set.spec
            return f"The {spec.type} records at {spec.name} are not published: {found.message[:_MAX_QUOTED_CHARS]}"
    return ""


def _is_generated_for(record_set: RecordSet, child: Child) -> bool:
    return source_of(record_set) == child.key.name


class _ParentPlanner:
    """The planner for one parent. `children` are the Zones that stay, and that the parent can refer to."""

    def __init__(
        self,
        plan: DelegationPlan,
        family: Family,
        parent: Parent,
        children: Sequence[Child],
        existing: Sequence[RecordSet],
    ) -> None:
        self._plan, self._family, self._parent, self._children = plan, family, parent, children
        active = [each for each in existing if not each.deleting]
        self._referral = [each for each in active if each.spec.type is not RecordType.DS]
        self._ns = next((each for each in active if each.spec.type is RecordType.NS), None)
        self._ds = next((each for each in active if each.spec.type is RecordType.DS), None)
        self._incumbent = self._find_source(self._ns)

    def run(self) -> list[DerivedRecord]:
        """Report on each child, and return the records that the parent should have."""
        parent = self._parent
        self._hold_for_orphan()
        if any(each.meta.generation > 1 and not is_live(each) for each in self._referral):
            self._plan.switching.update(child.key for child in self._family.children_of(parent))
        if parent.is_read_only:
            self._report_all(None)
            return []
        target, referral = self._plan_referral()
        self._report_all(target)
        if target is None:
            target = self._find_manual_target()
        else:
            self._plan.hold(target.key, minimum_ttl_s(parent.zone_class), *(each.ttl for each in referral))
        if target is None:
            return []
        return [derive(target, parent.key, spec) for spec in (*referral, *self._plan_ds(target, referral))]

    def _asks(self, child: Child) -> bool:
        return child.asks(self._parent) and not child.zone.deleting

    def _find_source(self, record_set: RecordSet | None) -> Child | None:
        if record_set is None:
            return None
        return next((child for child in self._family.children if _is_generated_for(record_set, child)), None)

    def _hold_for_orphan(self) -> None:
        """Keep the zones while the parent serves NS records whose RecordSet was removed by force."""
        item = self._parent.generated_ns
        if item is None or self._ns is not None:
            return
        for child in self._family.children_of(self._parent):
            is_target = item.ns is not None and not child.name_servers.isdisjoint(item.ns.name_servers)
            if is_target and item.record_set_namespace == child.key.namespace:
                self._plan.hold(child.key, item.ttl)

    # NS and glue

    def _find_obstacle(self) -> str:
        """Return why the parent cannot get a generated delegation, or ""."""
        parent = self._parent
        if parent.is_read_only or parent.is_written_by_hand:
            return f"dns-api does not write to Zone {parent.key}. Add the NS records where that zone is edited."
        if parent.unit.deleting or (parent.zone is not None and parent.zone.deleting):
            return f"Zone {parent.key} is being deleted."
        if parent.retains_records and self._ns is None:
            return f"Zone {parent.key} could never remove a delegation. Change its record deletion policy to Delete."
        return ""

    @property
    def _is_delegated_by_hand(self) -> bool:
        item = self._parent.manual_ns
        return item is not None and not item.deletion_requested

    def _plan_referral(self) -> tuple[Child | None, list[RecordSetSpec]]:
        """Return the Zone that the parent should delegate to, if any, with the NS and glue record sets."""
        parent, incumbent = self._parent, self._incumbent
        if self._find_obstacle() or (self._is_delegated_by_hand and not parent.is_ns_included):
            return None, []
        unchanged = [each.spec for each in self._referral]
        candidates = self._find_candidates()
        for child in candidates:
            if referral := self._build_referral(child):
                return child, referral
            if incumbent is not None and child.waits_to_replace(incumbent):
                return child, unchanged
        if incumbent is not None and self._keeps_referral(incumbent, candidates):
            return incumbent, unchanged
        return None, []

    def _find_candidates(self) -> list[Child]:
        """Return the Zones that may get the delegation. None can take it from an incumbent that still asks for it."""
        asking = [child for child in self._children if self._asks(child) and child.is_in_view_of(self._parent)]
        return [child for child in asking if child is self._incumbent] or asking

    def _keeps_referral(self, incumbent: Child, candidates: Sequence[Child]) -> bool:
        """Return whether the current referral stays while no candidate is ready for a new one."""
        # A deletion can wait for long and can be cancelled, so a terminating Zone keeps its delegation until it leaves.
        is_child = any(child is incumbent for child in self._children)
        # If a server group is unknown, the Zone may still be in the parent's view.
        is_unknown = None in (incumbent.view, self._parent.servers.group)
        is_staying = is_child and (is_unknown or incumbent.is_in_view_of(self._parent))
        is_wanted = is_staying and incumbent.asks(self._parent)
        # A Zone in conflict may be waiting for the incumbent to go, so the incumbent must not wait for it.
        has_successor = any(child.programmed_reason != Reason.PROVIDER_CONFLICT for child in candidates)
        return is_wanted or has_successor

    def _build_referral(self, child: Child) -> list[RecordSetSpec]:
        """Return the current NS and glue record sets of a Zone, or none if they cannot be written now."""
        if self._parent.zone is None or not Handover(self._family, child).may_delegate(self._parent):
            self._plan.awaited.add(child.key)
            return []
        try:
            referral = build_referral(child, self._parent)
        except MissingGlueError as error:
            self._plan.report(child, condition_false(Reason.DELEGATION_FAILED, str(error)))
            return []
        if self._ns is not None and is_live(self._ns) and has_records(self._ns, referral[0]):
            return referral
        # The parent still refers to the previous name servers, which need their glue.
        wanted = {(each.name, each.type) for each in referral}
        return referral + [each.spec for each in self._referral if (each.spec.name, each.spec.type) not in wanted]

    # DS

    def _find_manual_target(self) -> Child | None:
        """Return the Zone that NS records of someone else refer to. A DS record would break a delegation to another."""
        servers, owner = self._parent.manual_servers, self._find_source(self._ds)
        if not self._is_delegated_by_hand:
            return None
        # Adding a secondary to the delegation must not make a secure zone insecure, and neither must an unknown state.
        is_staying = any(child is owner for child in self._children)
        if owner is not None and is_staying and (not owner.name_servers or servers & owner.name_servers):
            return owner
        return next((child for child in self._children if servers <= child.name_servers and child.cds), None)

    def _plan_ds(self, child: Child, referral: Sequence[RecordSetSpec]) -> list[RecordSetSpec]:
        parent, existing, records = self._parent, self._ds, child.cds
        # We do not manage the keys at other providers, so a child there gets DS records only on request.
        manages_keys = traits_of(child.zone.spec.provider.name).manages_dnssec_keys
        is_maintained = manages_keys or child.zone.spec.delegation is not None
        if records == () or parent.has_manual_ds or (existing is None and not is_maintained):
            return []
        ttl_s: int | None
        if referral:
            has_cut, ttl_s = self._ns is not None and is_live(self._ns), delegation_ttl_s(child)
        else:
            has_cut, ttl_s = True, parent.manual_ns.ttl if parent.manual_ns is not None else None
        if existing is None and not has_cut:
            return []
        if records is not None and (spec := build_ds(parent, records, ttl_s)) is not None:
            return [spec]
        return [existing.spec] if existing is not None and self._has_keys_of(child, existing) else []

    def _has_keys_of(self, child: Child, ds: RecordSet) -> bool:
        """Return whether DS records fit a Zone that asks for none."""
        owner = self._find_source(ds)
        return owner is child or (owner is not None and child.waits_to_replace(owner))

    # Conditions

    def _report_all(self, target: Child | None) -> None:
        for child in self._children:
            if (result := self._evaluate(child, target)) is not None:
                self._plan.report(child, result)

    def _evaluate(self, child: Child, target: Child | None) -> ConditionResult | None:
        parent = self._parent
        if child is target:
            return self._evaluate_generated(child)
        if not self._asks(child) and not child.trusts(parent):
            return None
        if parent.manual_servers & child.name_servers and self._is_delegated_by_hand:
            return self._evaluate_manual(child)
        if not child.is_in_view_of(parent):
            return _explain_contradiction(child, parent) if child.is_contradicted_by(parent) else None
        if self._asks(child):
            return self._evaluate_unmet_request(child, target)
        if parent.is_read_only or parent.is_written_by_hand or not child.name_servers:
            return None  # Nothing is known, or there is nothing to delegate to.
        return self._explain_not_delegated(child, target)

    def _evaluate_manual(self, child: Child) -> ConditionResult:
        key, cut = self._parent.key, self._parent.manual_ns
        assert cut is not None, "it names the child's servers"
        # Sources leave the parent when the condition becomes True, so the parent's provider must have agreed by then.
        was_delegated = is_condition_true(child.zone.status.conditions, AdvisoryType.DELEGATED)
        if was_delegated or self._has_passed_provider(cut):
            message = f"{cut.title} delegates the zone in Zone {key}. {self._describe_ds(child)}"
            return ConditionResult(ConditionStatus.TRUE, Reason.MANUALLY_DELEGATED, message.strip())
        claim = self._family.lookups.record_set(cut.key)
        if claim is not None and (failure := _find_failure(claim)):
            return condition_false(Reason.DELEGATION_FAILED, f"Zone {key} cannot delegate the zone. {failure}")
        return condition_unknown(Reason.DELEGATION_PENDING, f"Waiting for Zone {key} to publish the delegation.")

    def _has_passed_provider(self, cut: UnitRecordSet) -> bool:
        """Return whether the parent's provider can no longer block NS records for hiding unmanaged records."""
        parent = self._parent
        if parent.is_written_by_hand or traits_of(parent.unit.spec.provider.name).has_only_declared_records:
            return True
        results = results_of(self._family.lookups.units_of(parent.key))
        # A refusal means that the provider has unmanaged NS records at the name.
        return any(each.key == cut.key and (each.has_records or each.is_refused) for each in results)

    def _evaluate_unmet_request(self, child: Child, target: Child | None) -> ConditionResult:
        if obstacle := self._find_obstacle():
            return condition_false(Reason.DELEGATION_FAILED, obstacle)
        if not Handover(self._family, child).may_delegate(self._parent):
            self._plan.awaited.add(child.key)
            return _WAITING_FOR_CHILD
        return self._explain_not_delegated(child, target)

    def _explain_not_delegated(self, child: Child, target: Child | None) -> ConditionResult:
        parent = self._parent
        if target is not None:
            problem = f"Zone {parent.key} delegates the domain to Zone {target.key}."
        elif parent.manual_ns is not None and self._is_delegated_by_hand:
            problem = f"{parent.manual_ns.title} delegates the domain to other name servers. Change or delete it."
        else:
            problem = f"Zone {parent.key} has no NS records for the zone. Turn delegation on, or add them."
            if parent.servers.is_public and not (child.servers.is_private or child.servers.is_certainly_public):
                problem += " If only a private network uses the zone, set spec.reachableFrom to PrivateNetwork instead."
        return condition_false(Reason.NOT_DELEGATED, problem)

    def _evaluate_generated(self, child: Child) -> ConditionResult:
        key = self._parent.key
        for failure in filter(None, map(_find_failure, self._referral)):
            return condition_false(Reason.DELEGATION_FAILED, f"Zone {key} cannot delegate the zone. {failure}")
        if self._incumbent is not child or not all(map(is_live, self._referral)):
            return condition_unknown(Reason.DELEGATION_PENDING, f"Waiting for Zone {key} to publish the delegation.")
        message = f"Zone {key} delegates the zone automatically. {self._describe_ds(child)}"
        return ConditionResult(ConditionStatus.TRUE, Reason.DELEGATED, message.strip())

    def _describe_ds(self, child: Child) -> str:
        if self._parent.has_manual_ds:
            return "Its DS records were written by hand. Delete them to have them maintained."
        if self._ds is None or not _is_generated_for(self._ds, child):
            return ""
        return _find_failure(self._ds) or "Its DS records are maintained."
