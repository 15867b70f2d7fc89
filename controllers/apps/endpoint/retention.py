"""Decide whether a generated RecordSet that is in no plan is deleted or kept.

Such a RecordSet is called *unplanned*. It is deleted unless one of the `RULES` keeps it. A failed plan normally has no
RecordSets, so being unplanned does not show that a RecordSet is obsolete. Every protection against a wrong deletion is
therefore a rule in this module.

Suppose that an Ingress in namespace `shop` has published `www`:

- If the Zone's owner revokes the grant of `shop`, the plan fails, and `failed_plan` keeps the RecordSet.
- If the Ingress is deleted, there is no plan. `deletion_delay` keeps the RecordSet for a few seconds, in case another
  source takes over the hostname. After that no rule applies, and the RecordSet is deleted.

Only in the second case is the RecordSet also *unwanted*: no source lists the hostname, or the Zone leaves out all
sources that do, or refuses all of their records as new literal types.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.condition import ConditionStatus, ConditionType, find_condition
from controllers.api.endpoint import UNKNOWN_REASONS
from controllers.api.group import KEEP_RECORDS
from controllers.api.record_set import RecordSet
from controllers.apps.endpoint.freezing import FrozenRecordSet, find_frozen
from controllers.apps.endpoint.inputs import HostnameInputs, owner_key, record_key
from controllers.apps.endpoint.plan import GeneratedRecordSet, HostnamePlan, Plans, is_replaced, is_unwanted
from controllers.apps.shared.deletion_delay import DeletionDelay
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import ancestors

UNREADABLE_RETRY_S: Final = 60.0


@dataclass(frozen=True, slots=True)
class Keep:
    """The reason why an unplanned RecordSet is not deleted.

    `recheck_s` is the time until the next reconcile. It is set if the reason can end without a watch event.
    """

    cause: str
    recheck_s: float | None = None


@dataclass(frozen=True, slots=True)
class Decision:
    """The plans for a hostname, and what happens to the hostname's RecordSets that are in no plan.

    `kept` and `deleted` are computed on each access. So if the writer replaces a plan with a failed plan after a
    rejected write, both reflect the failure.

    Attributes:
        unplanned: The existing RecordSets that are in no plan and are not terminating yet.
        frozen: The unplanned RecordSets that only a change to the Zones has left out.
        delay_s: The remaining time of the hostname's deletion delay, or 0.
    """

    inputs: HostnameInputs
    plans: Plans
    unplanned: Sequence[RecordSet]
    frozen: Mapping[ObjectKey, FrozenRecordSet]
    delay_s: float

    @classmethod
    def from_plans(cls, inputs: HostnameInputs, plans: Plans, delay: DeletionDelay) -> Decision:
        """Compare the plans with the existing RecordSets, and start or reset the hostname's deletion delay."""
        desired = {each.key for plan in plans for each in plan.desired}
        unplanned = [each for each in inputs.record_sets if each.key not in desired and not each.deleting]
        frozen = {each.key: found for each in unplanned if (found := find_frozen(each, plans, inputs))}
        if not any(_starts_delay(each, inputs) for each in unplanned if each.key not in frozen):
            delay.reset(inputs.key)
            return cls(inputs, plans, unplanned, frozen, 0.0)
        now = inputs.context.clock()
        delay_s = delay.remaining_s(inputs.key, now, has_unread_source=inputs.may_have_unread_source())
        return cls(inputs, plans, unplanned, frozen, delay_s)

    @property
    def kept(self) -> dict[ObjectKey, Keep]:
        return {each.key: keep for each in self.unplanned if (keep := self._apply_rules(each))}

    @property
    def deleted(self) -> list[RecordSet]:
        return [each for each in self.unplanned if self._apply_rules(each) is None]

    @property
    def previous(self) -> list[GeneratedRecordSet]:
        """The desired RecordSets in Zones that the hostname is moving out of, except those that are being deleted.

        Resolvers may still get these records, so the writer keeps them up to date with the sources' targets.
        """
        deleted = {each.key for each in self.deleted}
        staying = (each for plan in self.plans for each in plan.previous if each.key not in deleted)
        return [each for each in staying if each.existing is None or not each.existing.deleting]

    def _apply_rules(self, existing: RecordSet) -> Keep | None:
        return next((keep for rule in RULES if (keep := rule(existing, self))), None)


def unreadable_source(existing: RecordSet, decision: Decision) -> Keep | None:
    """Keep a RecordSet whose EndpointRecordSet cannot be decoded, because that object may still list the hostname."""
    if owner_key(existing) in decision.inputs.informers.endpoints.undecodable:
        return Keep("Its EndpointRecordSet cannot be read.", UNREADABLE_RETRY_S)
    return None


def unknown_hostname(existing: RecordSet, decision: Decision) -> Keep | None:
    """Keep a RecordSet whose hostname is unknown, until its EndpointRecordSet is deleted.

    The hostname is unknown if both the Zone and the hostname annotation are missing. The RecordSet could then belong to
    any hostname that the EndpointRecordSet still lists.
    """
    owner = decision.inputs.labeled_owner(existing)
    if not decision.inputs.hostname and owner is not None and not owner.deleting:
        return Keep("Its Zone and its hostname annotation are both missing.")
    return None


def frozen_by_settings(existing: RecordSet, decision: Decision) -> Keep | None:
    """Keep a published RecordSet that only a change to the Zones has left out, such as an edit of `spec.sources`.

    The edit may be a mistake, so the records stay until the Zone's owner confirms their removal.
    """
    return Keep("Only an edit of a Zone leaves it out.") if existing.key in decision.frozen else None


def deletion_delay(existing: RecordSet, decision: Decision) -> Keep | None:
    """Keep a RecordSet for a few seconds after the last source of its hostname has left the Zone.

    When an Ingress is replaced by a route, for example, the Ingress may be deleted just before the route appears. The
    delay does not apply when a source only changes the record type, such as from A to CNAME.
    """
    if decision.delay_s and is_unwanted(existing, decision.inputs):
        return Keep("Another source may take the hostname over.", decision.delay_s)
    return None


def terminating_zone(existing: RecordSet, decision: Decision) -> Keep | None:
    """Keep a RecordSet in a Zone that is being deleted, while a source still lists the hostname.

    Suppose that eu.example.com is deleted, so that `api.eu.example.com` of namespace `shop` returns to example.com. The
    RecordSet in the child shows that `shop` holds the hostname, so no other namespace can take it in the parent. The
    RecordSet stays while the child accepts it, unless the provider is to keep the zone's records. After that, a
    published RecordSet stays until the RecordSets in the parent are Programmed or cannot make progress.
    """
    inputs, plans = decision.inputs, decision.plans
    zone = inputs.zone_for(existing)
    if not inputs.sources or zone is None or not zone.deleting:
        return None
    if zone.spec.domain_name in _planned_domains(plans):
        # Another Zone for the same domain replaces this Zone. The RecordSet can be deleted, because the core controller
        # keeps the records published until the new Zone serves them.
        return None
    accepted = find_condition(existing.status.conditions, ConditionType.ACCEPTED)
    provider_keeps_records = zone.meta.annotations.get(KEEP_RECORDS) == zone.meta.uid
    is_released = provider_keeps_records or accepted is None or accepted.status is ConditionStatus.FALSE
    if not is_released:
        return Keep("Its terminating Zone still accepts it.")
    if not all(map(_is_settled, plans)) and inputs.is_published(existing):
        return Keep("The hostname is moving out of its terminating Zone.")
    return None


def served_by_child(existing: RecordSet, decision: Decision) -> Keep | None:
    """Keep a published RecordSet of a child Zone whose Zone object is missing, but whose ZoneUnits still exist.

    That happens while the child is undeleted or restored from a backup. The hostname is planned in the parent Zone for
    that time, but resolvers still query the child's name servers, so deleting the RecordSet would break the hostname.
    """
    inputs = decision.inputs
    units = inputs.context.units_of(record_key(existing)[0])
    if inputs.zone_for(existing) is not None or not units:
        return None
    is_child = not _planned_domains(decision.plans).isdisjoint(ancestors(units[0].spec.zone.domain_name))
    return Keep("A child zone still serves it.") if is_child and inputs.is_published(existing) else None


def failed_plan(existing: RecordSet, decision: Decision) -> Keep | None:
    """Keep a RecordSet while a plan for its hostname has failed, and nothing has replaced the RecordSet.

    So published records survive a revoked grant, a failed conversion, a rejected write and the limit on hostnames.
    """
    failure = next((plan.failure for plan in decision.plans if plan.failure is not None), None)
    if failure is not None and _lacks_successor(existing, decision):
        return Keep(f"The hostname has failed with {failure.reason}.")
    return None


def awaits_successor(existing: RecordSet, decision: Decision) -> Keep | None:
    """Keep the old RecordSet of a hostname that moves to another Zone, until the new Zone serves the hostname.

    The new RecordSets must be Programmed. If the new Zone is a child of the old Zone, resolvers must also get from the
    parent to the child, which normally takes a delegation.
    """
    return Keep("No other Zone has taken its place yet.") if _lacks_successor(existing, decision) else None


RULES: Final[Sequence[Callable[[RecordSet, Decision], Keep | None]]] = (
    unreadable_source,
    unknown_hostname,
    frozen_by_settings,
    deletion_delay,
    terminating_zone,
    served_by_child,
    failed_plan,
    awaits_successor,
)
"""The rules that can keep an unplanned RecordSet from being deleted. One rule that returns a Keep is enough.

The first such rule determines the logged cause and the time of the next check.
"""


def _starts_delay(existing: RecordSet, inputs: HostnameInputs) -> bool:
    """Return whether an unplanned RecordSet needs the deletion delay.

    It does if the sources have left the Zone, and the namespace has published records there for the hostname. Deleting
    those records would free the hostname for other namespaces.
    """
    zone = inputs.zone_for(existing)
    if zone is None or zone.deleting or not is_unwanted(existing, inputs):
        return False
    # Look at all of the namespace's RecordSets at this name. Just after a change from A to CNAME, the CNAME is not
    # published yet, but the ZoneUnit still has the terminating A. If none is published, the namespace was only waiting
    # for the hostname, and a delay would protect nothing.
    in_zone = (each for each in inputs.record_sets if record_key(each) == record_key(existing))
    return any(inputs.is_published(each) for each in in_zone)


def _lacks_successor(existing: RecordSet, decision: Decision) -> bool:
    """Return whether a source may still need the records of an unplanned RecordSet, and no plan has replaced them."""
    inputs = decision.inputs
    zone = inputs.zone_for(existing)
    if zone is not None and zone.deleting:
        # Do not wait for a replacement in a terminating Zone. There may never be one, and a tenant's RecordSet would
        # then block the deletion of the Zone.
        return False
    return not is_unwanted(existing, inputs) and not is_replaced(existing, zone, decision.plans, inputs)


def _planned_domains(plans: Plans) -> set[str]:
    return {plan.zone.spec.domain_name for plan in plans if plan.zone is not None}


def _is_settled(plan: HostnamePlan) -> bool:
    """Return whether a plan has gone as far as it can without a person's help.

    That is so if the plan has failed for a lasting reason, or if each of its RecordSets is Programmed or Stalled.
    """
    if plan.failure is not None:
        return plan.failure.reason not in UNKNOWN_REASONS
    return all(each.is_settled for each in plan.desired)
