"""Replacement of one Zone by another for the same domain, which renames it or moves it to another namespace.

Suppose that the Zone `new` replaces `old`, and both declare `www`. The name servers answer from `old` until `old` is
gone, so deleting `www` there would interrupt the name. `old` therefore keeps every record that `new` also declares.
When only such records are left and `old` is terminating, the ZoneUnits of `old` are deleted with the records still in
them, and the provider switches in one step.
This applies only if the Provider sets `zoneUnit.zoneReplacement`.

With any provider, a parent replaces its terminating child in the same way, for the names that both zones have.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping

from controllers.api.condition import ConditionType, Reason, condition_unknown, find_condition
from controllers.api.delegation import DELEGATION_FINALIZER
from controllers.api.group import MOVE_TO
from controllers.api.record_set import RecordSet, RecordSetSpec, is_active
from controllers.api.replacement import can_replace
from controllers.api.server_group import group_of_class
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet, items_of
from controllers.core.declaration.takeover import Handover, Names
from controllers.core.providercontract.contract import Contract
from controllers.core.state.authority import is_moving_to
from controllers.core.state.family import Lookups, Parent, read_family
from controllers.core.state.inputs import (
    DOMAIN_INDEX,
    ZONE_INDEX,
    CoreInformers,
    ReplacementZone,
    ZoneInputs,
    class_key_of,
)
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.hold import POLL_S, ZONE, Hold
from kube.objects import ObjectKey
from zonemodel.hostname import hostnames_of
from zonemodel.name import APEX
from zonemodel.records import RecordType


def find_replacement_zone(
    informers: CoreInformers, inputs: ZoneInputs, record_sets_of: Callable[[ObjectKey], Iterable[RecordSet]]
) -> ReplacementZone | None:
    """Return the Zone that replaces this one: one for the same domain, or else its parent."""
    return _find_successor(informers, inputs, record_sets_of) or _find_parent(informers, inputs, record_sets_of)


def _find_parent(
    informers: CoreInformers, inputs: ZoneInputs, record_sets_of: Callable[[ObjectKey], Iterable[RecordSet]]
) -> ReplacementZone | None:
    """Return the parent that has names of a terminating Zone, while resolvers may still ask the Zone for them."""
    zone = inputs.zone
    if zone is None or not zone.deleting:
        return None
    if DELEGATION_FINALIZER not in zone.meta.finalizers and not _can_be_replaced(inputs):
        return None  # The delegation has expired, and this provider needs the records to be deleted before the zone.
    family = read_family(Lookups.from_informers(informers), zone.meta.namespace, zone.spec.domain_name)
    child = next((each for each in family.children if each.key == zone.key), None)
    returning = Handover(family, child).find_returning() if child is not None else {}
    for parent in family.parents:
        if waiting := _find_waiting_at_cut(parent, record_sets_of(parent.key), inputs):
            returning.setdefault(parent.key, set()).update(waiting)
    if not returning:
        return None
    types: dict[str, set[RecordType]] = {}
    for name, kind in set().union(*returning.values()):
        types.setdefault(name, set()).add(kind)
    return ReplacementZone(min(returning), types, {}, is_parent=True)


def _find_waiting_at_cut(parent: Parent, record_sets: Iterable[RecordSet], inputs: ZoneInputs) -> Names:
    """Return what the holder of a child's apex requests at that name in the parent.

    A CNAME cannot share its name with the delegation, so the CNAME is admitted only when the NS records are deleted.
    """
    if parent.generated_ns is None:
        return set()
    at_apex = (item for item in items_of(inputs.units) if item.name == APEX and hostnames_of(item.name, item.type))
    holders = {item.tenant for item in at_apex}
    at_cut = (each for each in record_sets if each.spec.name == parent.name and is_active(each))
    requested = {each.spec.type for each in at_cut if inputs.tenant_of(each) in holders}
    return {(APEX, kind) for kind in requested if hostnames_of(APEX, kind)}


def _find_successor(
    informers: CoreInformers, inputs: ZoneInputs, record_sets_of: Callable[[ObjectKey], Iterable[RecordSet]]
) -> ReplacementZone | None:
    """Return the Zone in the move-to annotation, or else the next one for the domain in the same namespace."""
    zone = inputs.zone
    if zone is None or not _can_be_replaced(inputs):
        return None
    same_domain = informers.zones.by_index(DOMAIN_INDEX, zone.spec.domain_name)
    candidates = [other for other in same_domain if _can_take_over(other, zone, informers)]
    if not candidates:
        namespace, _, name = zone.meta.annotations.get(MOVE_TO, "").rpartition("/")
        # The owner intends a move, so a misspelled or missing Zone must not turn it into a deletion.
        return ReplacementZone(ObjectKey(namespace, name), {}, None) if name else None
    key = min(candidates, key=lambda other: (other.meta.creation_timestamp, other.key)).key
    return _read_replacement(informers, zone, key, record_sets_of(key))


def _read_replacement(
    informers: CoreInformers, zone: Zone, key: ObjectKey, record_sets: Iterable[RecordSet]
) -> ReplacementZone:
    items = (item for unit in informers.zone_units.by_index(ZONE_INDEX, key) for item in unit.spec.record_sets)
    stored = _types_by_name(item for item in items if not item.deletion_requested)
    # Anyone can create a RecordSet that is never admitted, so only the two Zones' owners can delay a deletion with one.
    owners = (zone.meta.namespace, key.namespace)
    claims = (claim for claim in record_sets if claim.meta.namespace in owners and is_active(claim))
    return ReplacementZone(key, stored, _types_by_name(claim.spec for claim in claims))


def _can_be_replaced(inputs: ZoneInputs) -> bool:
    """Return whether the provider replaces Zones, and this Zone is not itself the one that waits for the domain."""
    storage = inputs.versions.storage
    if not isinstance(storage, Contract) or not storage.version.zone_unit.zone_replacement:
        return False
    reported = inputs.units[0].status.zone if inputs.units else None
    programmed = find_condition(reported.conditions, ConditionType.PROGRAMMED) if reported is not None else None
    return programmed is not None and programmed.reason != Reason.PROVIDER_CONFLICT


def _can_take_over(other: Zone, zone: Zone, informers: CoreInformers) -> bool:
    if other.key == zone.key or other.deleting or other.spec.provider.name != zone.spec.provider.name:
        return False
    classes = (informers.zone_classes.get(class_key_of(each)) for each in (zone, other))
    if len({(each.spec.controller_name, group_of_class(each)) for each in classes if each is not None}) > 1:
        return False  # Another installation or server group serves that Zone.
    if MOVE_TO in zone.meta.annotations:
        return is_moving_to(zone, other)
    return other.meta.namespace == zone.meta.namespace


def _types_by_name(records: Iterable[UnitRecordSet | RecordSetSpec]) -> dict[str, set[RecordType]]:
    types: dict[str, set[RecordType]] = {}
    for record in records:
        types.setdefault(record.name, set()).add(record.type)
    return types


def hold_for_replacement_zone(draft: Draft) -> Iterator[Hold]:
    """Hold the deletions of the records that the replacement Zone will serve."""
    replacement = draft.inputs.replacement.zone
    if replacement is None or replacement.is_parent or not draft.can_hold_deletions:
        return
    zone = draft.zone
    if replacement.declared is None:
        fix = f"Create that Zone for the same domain and provider, or remove the {MOVE_TO} annotation."
    else:
        fix = f"To finish the move, delete Zone {zone.key} and all its RecordSets, and check that the new ones are accepted."
    result = condition_unknown(Reason.RECONCILING, f"The records stay until Zone {replacement.key} serves them. {fix}")
    # A Zone in another namespace is admitted only after this one is deleted, so at first its content is unknown.
    is_unknown = replacement.declared is None or (MOVE_TO in zone.meta.annotations and not replacement.stored)
    for item in draft.new_deletions():
        if not draft.claims[item.key].deleting:
            continue
        is_declared = _is_covered(item, replacement.stored) or _is_covered(item, replacement.declared or {})
        if is_declared or (is_unknown and zone.deleting):
            yield Hold(item.key, result, POLL_S)


def hold_for_parent(draft: Draft) -> Iterator[Hold]:
    """Hold the deletions of the records that the parent will serve."""
    parent = draft.inputs.replacement.zone
    if parent is None or not parent.is_parent or draft.state is not ZoneState.TERMINATING:
        return
    result = condition_unknown(Reason.RECONCILING, f"The records stay until Zone {parent.key} answers for them.")
    for item in draft.new_deletions():
        if draft.claims[item.key].deleting and _is_covered(item, parent.stored):
            yield Hold(item.key, result, POLL_S)


def hold_replaced_zone(draft: Draft) -> Iterator[Hold]:
    """Report on a terminating Zone that its RecordSets wait for the replacement Zone."""
    replacement = draft.inputs.replacement.zone
    if replacement is None or draft.state is not ZoneState.TERMINATING or draft.delete_units:
        return
    needs_confirmation = any(hold.blocked_change is not None for hold in draft.zone_holds)
    if not needs_confirmation and not draft.keys_with_item.isdisjoint(draft.record_holds):
        message = f"Their records stay until Zone {replacement.key} has accepted them and takes over."
        yield Hold(ZONE, condition_unknown(Reason.RECONCILING, message))


def is_ready_for_parent(draft: Draft) -> bool:
    """Return whether only records that the parent will serve are left."""
    parent = draft.inputs.replacement.zone
    return parent is not None and parent.is_parent and is_ready_to_switch(draft)


def is_ready_to_switch(draft: Draft) -> bool:
    """Return whether every remaining RecordSet is terminating and has its replacement in the other Zone's ZoneUnits."""
    replacement = draft.inputs.replacement.zone
    if replacement is None:
        return False
    return all(
        draft.claims[key].deleting and _is_covered(draft.items[key], replacement.stored) for key in draft.keys_with_item
    )


def _is_covered(item: UnitRecordSet, types_by_name: Mapping[str, set[RecordType]]) -> bool:
    return any(can_replace(kind, item.type) for kind in types_by_name.get(item.name, ()))
