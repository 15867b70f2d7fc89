"""Pure planning of the copies that a Zone needs of the RecordSets in the Zone that it includes.

The copies are ordinary RecordSets, so history, the change guard, signing and backups need no special case for them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from controllers.api.condition import ConditionType, Reason, find_condition
from controllers.api.endpoint import DEFAULT_TTL_S
from controllers.api.endpoint_group import MANAGED_BY_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.group import CORE_FINALIZER, DNSSEC_LABEL, RECORD_SETS
from controllers.api.include import COPY_PREFIX, INCLUDE_MANAGER, INCLUDED_FROM_ANNOTATION, overrides
from controllers.api.meta import NamespacedRef
from controllers.api.record_set import RecordSet, RecordSetSpec
from controllers.api.routing import ROUTING, Routing, WeightedRouting, parse_routing
from controllers.api.zone import Zone
from controllers.apps.endpoint.plan import hashed_name
from kube.objects import ObjectKey
from zonemodel.hosted_zone import GROUP as HOSTED
from zonemodel.name import APEX
from zonemodel.records import RecordType

RecordKey = tuple[str, RecordType]
"""A relative name and a type."""
_PORTABLE_OPTIONS: Final = frozenset({"proxied", "ttl", "comment", "tags"})
"""Options of one provider without which the records mean the same at another, apart from the provider's proxy."""


@dataclass(frozen=True, slots=True)
class Copy:
    """A copy to write. `existing` is the outdated one, if there is one."""

    key: ObjectKey
    spec: RecordSetSpec
    source: str
    existing: RecordSet | None

    def manifest(self) -> dict[str, Any]:
        metadata = {
            **self.key._asdict(),
            "labels": {MANAGED_BY_LABEL: INCLUDE_MANAGER},
            "annotations": {INCLUDED_FROM_ANNOTATION: self.source},
        }
        ref = RECORD_SETS
        return {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, "spec": self.spec.dump()}


@dataclass(frozen=True, slots=True)
class IncludePlan:
    """The copies to write and delete, and a message for each record set that cannot be included."""

    writes: list[Copy] = field(default_factory=list)
    deletions: list[RecordSet] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)


def is_copy(record_set: RecordSet) -> bool:
    """Return whether a RecordSet is a copy. The label counts only in the Zone's namespace, which tenants cannot write."""
    meta = record_set.meta
    is_local = record_set.spec.zone_ref.resolve_key(meta.namespace).namespace == meta.namespace
    return is_local and meta.labels.get(MANAGED_BY_LABEL) == INCLUDE_MANAGER


def find_include_problem(zone: Zone, source: Zone | None) -> str | None:
    """Return why a Zone cannot follow the one that it includes."""
    if source is None:
        return "The Zone in spec.include does not exist in this namespace. Create it, or remove spec.include."
    if source.deleting:  # Its records may only be moving to a Zone with another name.
        return f"Zone {source.key} in spec.include is being deleted. Include another Zone, or remove spec.include."
    if source.spec.domain_name != zone.spec.domain_name:
        return f"Zone {source.key} in spec.include has another domain. Include a Zone for {zone.spec.domain_name}."
    for each in (zone, source):
        if each.spec.read_only_reason is not None:
            return f"spec.include needs RecordSets in both Zones, but Zone {each.key} is a secondary or catalog zone."
    return None


def plan_include(zone: Zone, source: Zone, originals: Iterable[RecordSet], members: Iterable[RecordSet]) -> IncludePlan:
    """Plan the copies in `zone`. `originals` are the RecordSets of `source`, and `members` those of `zone`."""
    copies: dict[RecordKey, RecordSet] = {}
    own: dict[str, list[RecordSet]] = {}
    for each in members:
        if is_copy(each) and not each.deleting:
            copies[_record_key(each)] = each
        elif not each.deleting:
            own.setdefault(each.spec.name, []).append(each)

    plan = IncludePlan()
    for key, original in _select_originals(originals).items():
        rivals = [each for each in own.get(original.spec.name, ()) if overrides(each.spec.type, original.spec.type)]
        if any(_may_override(each, original, zone) for each in rivals):
            continue
        existing = copies.pop(key, None)
        # Until the core controller has decided on a new RecordSet, a new copy could take the name from it.
        is_contested = existing is None and any(_accepted_reason(each) is None for each in rivals)
        if _is_settled(original) and not is_contested:
            _plan_copy(plan, zone, source, original, existing)
    plan.deletions.extend(copies.values())
    return plan


def _select_originals(record_sets: Iterable[RecordSet]) -> Mapping[RecordKey, RecordSet]:
    """Return the RecordSet that holds each name and type, including terminating ones that are still published."""
    found: dict[RecordKey, RecordSet] = {}
    for each in record_sets:
        # Copies are not copied again, so Zones can include each other. A maintained DS record is for the child's
        # keys in one server group only.
        if is_copy(each) or DNSSEC_LABEL in each.meta.labels or CORE_FINALIZER not in each.meta.finalizers:
            continue
        if _record_key(each) not in found or _is_settled(each):
            found[_record_key(each)] = each
    return found


def _is_settled(original: RecordSet) -> bool:
    """Return whether the current spec of a RecordSet is what its Zone publishes. Otherwise its copy stays as it is."""
    accepted = find_condition(original.status.conditions, ConditionType.ACCEPTED)
    if original.deleting or accepted is None:
        return False
    return accepted.reason == Reason.ACCEPTED and accepted.observed_generation == original.meta.generation


def _may_override(rival: RecordSet, original: RecordSet, zone: Zone) -> bool:
    """Return whether a RecordSet hides an included one. One tenant cannot displace the copy of another's record."""
    reason = _accepted_reason(rival)
    if reason == Reason.RECORD_SET_CONFLICT:
        return _tenant(rival) in (_tenant(original), (zone.meta.namespace, zone.meta.namespace))
    is_published = reason is not None and CORE_FINALIZER in rival.meta.finalizers
    return reason == Reason.ACCEPTED or is_published


def _tenant(record_set: RecordSet) -> tuple[str, str]:
    """Return a RecordSet's namespace and that of its source, which differ if endpoints share one namespace."""
    meta = record_set.meta
    return meta.namespace, meta.labels.get(OWNER_NAMESPACE_LABEL, meta.namespace)


def _accepted_reason(record_set: RecordSet) -> str | None:
    accepted = find_condition(record_set.status.conditions, ConditionType.ACCEPTED)
    return accepted.reason if accepted is not None else None


def _plan_copy(plan: IncludePlan, zone: Zone, source: Zone, original: RecordSet, existing: RecordSet | None) -> None:
    spec = translate(original.spec, zone)
    if spec is None:
        plan.problems.append(
            f"RecordSet {original.key} cannot be included, because it depends on features of its provider. "
            "Declare the name in this Zone."
        )
        plan.deletions.extend([existing] if existing is not None else [])
        return
    if existing is None:
        name = hashed_name(f"{COPY_PREFIX}{spec.type.lower()}", (zone.meta.name, spec.name, spec.type))
        plan.writes.append(Copy(ObjectKey(zone.meta.namespace, name), spec, source.meta.name, None))
    elif existing.spec != spec or existing.meta.annotations.get(INCLUDED_FROM_ANNOTATION) != source.meta.name:
        plan.writes.append(Copy(existing.key, spec, source.meta.name, existing))


def translate(spec: RecordSetSpec, zone: Zone) -> RecordSetSpec | None:
    """Return the spec of a copy in `zone`, or None if the Zone's provider cannot express the records."""
    update: dict[str, Any] = {
        "zone_ref": NamespacedRef(name=zone.meta.name),
        "provider": zone.spec.provider,
        "adoption": None,
    }
    if spec.provider == zone.spec.provider:
        return spec.model_copy(update=update)
    options = spec.options or {}
    is_flattened = spec.type is RecordType.CNAME and spec.name == APEX
    if is_flattened or not options.keys() <= _PORTABLE_OPTIONS | {"alias", ROUTING}:
        return None
    update |= {"ttl": spec.ttl or DEFAULT_TTL_S, "options": None}
    if ROUTING in options:
        if "alias" in options or not _supports_routing(zone, options[ROUTING]):
            return None
        update["options"] = {ROUTING: options[ROUTING]}
    if "alias" in options:
        target = options["alias"].get("dnsName")
        if zone.spec.provider.name != HOSTED or not target:
            return None
        update["options"] = {"alias": {"dnsName": target}}
    return spec.model_copy(update=update)


def _supports_routing(zone: Zone, routing: Mapping[str, Any]) -> bool:
    """Return whether another provider's routing means the same in `zone`: health checks do, and weights if hosted."""
    try:
        parse_routing(WeightedRouting if zone.spec.provider.name == HOSTED else Routing, routing)
    except ValueError:
        return False
    return True


def plan_removal(members: Sequence[RecordSet]) -> IncludePlan:
    """Plan the deletion of all copies in a Zone."""
    return IncludePlan(deletions=[each for each in members if is_copy(each) and not each.deleting])


def _record_key(record_set: RecordSet) -> RecordKey:
    return record_set.spec.name, record_set.spec.type
