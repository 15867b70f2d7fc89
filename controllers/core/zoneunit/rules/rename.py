"""The rules that keep names resolving while one Zone replaces another, to rename it or change its namespace.

Suppose that the Zone `new` replaces the Zone `old` for the same domain, and both declare `www`. The name servers answer
from `old` until `old` is gone, so deleting `www` there would interrupt the name. The core controller therefore holds
the deletion of every record of `old` that `new` also declares. When only such records are left and `old` is
terminating, the ZoneUnits of `old` are deleted with the records still in them, and the provider switches in one step.
This applies only if the Provider sets `zoneUnit.zoneReplacement`.

With any provider, a parent zone replaces its terminating child in the same way, for the names that both zones have.
"""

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
from lib.kube.objects import ObjectKey
from lib.zonemodel.hostname import hostnames_of
from lib.zonemodel.name import APEX
from lib.zonemodel.records import RecordType


def find_replacement_zone(
    informers: CoreInformers, inputs: ZoneInputs, record_sets_of: Callable[[ObjectKey], Iterable[RecordSet]]
) -> ReplacementZone | None:
    """Return the Zone that will answer for this Zone's names once this Zone is deleted, or None.

    That is another Zone for the same domain, or else a parent Zone that has some of the same names.
    """
    return _find_successor(informers, inputs, record_sets_of) or _find_parent(informers, inputs, record_sets_of)


def _find_parent(
    informers: CoreInformers, inputs: ZoneInputs, record_sets_of: Callable[[ObjectKey], Iterable[RecordSet]]
) -> ReplacementZone | None:
    """Return the parent Zone that will answer for names of a terminating child Zone, together with those names.

    The child must keep its records for these names while resolvers may still be sent to the child.
    """
    zone = inputs.zone
    if zone is None or not zone.deleting:
        return None
    if DELEGATION_FINALIZER not in zone.meta.finalizers and not _can_be_replaced(inputs):
        # No resolver has a delegation to the child any more, so its records need not stay. They also must not, because
        # this provider needs the records to be deleted before the zone.
        return None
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
    """Return the record types that the holder of a child zone's apex has requested for that name in the parent.

    Suppose that `shop` has an A record at the apex of eu.example.com, and a RecordSet for `eu CNAME` in example.com. A
    CNAME cannot share its name with the delegation, so the parent has no item for the CNAME until the NS records are
    deleted. This function therefore reads the parent's RecordSets.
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
    """Return the Zone for the same domain that replaces this Zone, or None.

    That is the Zone that the move-to annotation names. Without the annotation, it is the oldest other Zone for the
    domain in the same namespace. The other Zone must have the same provider and servers, and must not be terminating.
    If the annotation names no such Zone, the result has only the name.
    """
    zone = inputs.zone
    if zone is None or not _can_be_replaced(inputs):
        return None
    same_domain = informers.zones.by_index(DOMAIN_INDEX, zone.spec.domain_name)
    candidates = [other for other in same_domain if _can_take_over(other, zone, informers)]
    if not candidates:
        namespace, _, name = zone.meta.annotations.get(MOVE_TO, "").rpartition("/")
        # If the move-to annotation names a Zone that is missing or cannot take over, return that name anyway. The
        # records of a deleted Zone then stay published, so a typo does not turn a move into a deletion.
        return ReplacementZone(ObjectKey(namespace, name), {}, None) if name else None
    key = min(candidates, key=lambda other: (other.meta.creation_timestamp, other.key)).key
    return _read_replacement(informers, zone, key, record_sets_of(key))


def _read_replacement(
    informers: CoreInformers, zone: Zone, key: ObjectKey, record_sets: Iterable[RecordSet]
) -> ReplacementZone:
    items = (item for unit in informers.zone_units.by_index(ZONE_INDEX, key) for item in unit.spec.record_sets)
    stored = _types_by_name(item for item in items if not item.deletion_requested)
    # Count a RecordSet without an item only if it is in the namespace of one of the two Zones. Any namespace can create
    # a RecordSet that is never admitted, and could otherwise delay the deletion forever.
    owners = (zone.meta.namespace, key.namespace)
    claims = (claim for claim in record_sets if claim.meta.namespace in owners and is_active(claim))
    return ReplacementZone(key, stored, _types_by_name(claim.spec for claim in claims))


def _can_be_replaced(inputs: ZoneInputs) -> bool:
    """Return whether the provider supports Zone replacement, and has reported on this Zone without a conflict.

    In a replacement, the new Zone reports ProviderConflict while the old Zone still serves the domain. The new Zone
    must not be mistaken for the Zone that is being replaced.
    """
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
        # The other Zone is served by another installation or server group, so it cannot take over this Zone's queries.
        return False
    if MOVE_TO in zone.meta.annotations:
        return is_moving_to(zone, other)
    return other.meta.namespace == zone.meta.namespace


def _types_by_name(records: Iterable[UnitRecordSet | RecordSetSpec]) -> dict[str, set[RecordType]]:
    types: dict[str, set[RecordType]] = {}
    for record in records:
        types.setdefault(record.name, set()).add(record.type)
    return types


def hold_for_replacement_zone(draft: Draft) -> Iterator[Hold]:
    """Hold the deletion of each record that another Zone for the same domain is going to serve.

    The name servers answer from this Zone until it is gone, so an earlier deletion would take the name offline.
    """
    replacement = draft.inputs.replacement.zone
    if replacement is None or replacement.is_parent or not draft.can_hold_deletions:
        return
    zone = draft.zone
    if replacement.declared is None:
        fix = f"Create that Zone for the same domain and provider, or remove the {MOVE_TO} annotation."
    else:
        fix = f"To finish the move, delete Zone {zone.key} and all its RecordSets, and check that the new ones are accepted."
    result = condition_unknown(Reason.RECONCILING, f"The records stay until Zone {replacement.key} serves them. {fix}")
    # Hold all deletions of a terminating Zone if the new Zone's records are unknown. They are unknown if the new Zone
    # is missing. They are also unknown at first for a new Zone in another namespace, which gets no items until this
    # Zone is terminating.
    is_unknown = replacement.declared is None or (MOVE_TO in zone.meta.annotations and not replacement.stored)
    for item in draft.new_deletions():
        if not draft.claims[item.key].deleting:
            continue
        is_declared = _is_covered(item, replacement.stored) or _is_covered(item, replacement.declared or {})
        if is_declared or (is_unknown and zone.deleting):
            yield Hold(item.key, result, POLL_S)


def hold_for_parent(draft: Draft) -> Iterator[Hold]:
    """Hold the deletion of each record of a terminating child Zone that the parent Zone is going to serve.

    Resolvers ask the child until its delegation has expired, so an earlier deletion would take the name offline.
    """
    parent = draft.inputs.replacement.zone
    if parent is None or not parent.is_parent or draft.state is not ZoneState.TERMINATING:
        return
    result = condition_unknown(Reason.RECONCILING, f"The records stay until Zone {parent.key} answers for them.")
    for item in draft.new_deletions():
        if draft.claims[item.key].deleting and _is_covered(item, parent.stored):
            yield Hold(item.key, result, POLL_S)


def hold_replaced_zone(draft: Draft) -> Iterator[Hold]:
    """Report on a terminating Zone that its records stay until the Zone that replaces it has taken over."""
    replacement = draft.inputs.replacement.zone
    if replacement is None or draft.state is not ZoneState.TERMINATING or draft.delete_units:
        return
    needs_confirmation = any(hold.blocked_change is not None for hold in draft.zone_holds)
    if not needs_confirmation and not draft.keys_with_item.isdisjoint(draft.record_holds):
        message = f"Their records stay until Zone {replacement.key} has accepted them and takes over."
        yield Hold(ZONE, condition_unknown(Reason.RECONCILING, message))


def is_ready_for_parent(draft: Draft) -> bool:
    """Return whether a child Zone has only terminating RecordSets left, all for names that its parent will serve."""
    parent = draft.inputs.replacement.zone
    return parent is not None and parent.is_parent and is_ready_to_switch(draft)


def is_ready_to_switch(draft: Draft) -> bool:
    """Return whether this Zone's ZoneUnits can be deleted, because the Zone that replaces it has all its records.

    Every RecordSet that still has an item must be terminating, and the other Zone must have an item that replaces it.
    """
    replacement = draft.inputs.replacement.zone
    if replacement is None:
        return False
    return all(
        draft.claims[key].deleting and _is_covered(draft.items[key], replacement.stored) for key in draft.keys_with_item
    )


def _is_covered(item: UnitRecordSet, types_by_name: Mapping[str, set[RecordType]]) -> bool:
    return any(can_replace(kind, item.type) for kind in types_by_name.get(item.name, ()))
