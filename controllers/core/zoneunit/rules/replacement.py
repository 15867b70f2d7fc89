"""Rules that keep a replaced record published until its replacement can be admitted.

Suppose that `shop` has A and AAAA records at `www`, and replaces them with a CNAME. The two old RecordSets are deleted
one at a time, and the CNAME conflicts with whichever is left. If the first deletion were applied at once, `www` would
lack an address family until the second deletion. So the first deletion is held.

If the Provider sets `zoneUnit.atomicReplacement`, the provider swaps the old and new items once both are in the
ZoneUnit; see `controllers.api.replacement`. Otherwise, the old items must be deleted before the new item is admitted,
and only the deletions of generated RecordSets are held for a replacement that conflicts.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from controllers.api.condition import ConditionResult, Reason, condition_unknown
from controllers.api.derived import INCLUDED, derivation_of, gives_way, is_for_source, possible_tenants
from controllers.api.endpoint import CONVERTED_TYPES
from controllers.api.endpoint_group import LEAVING_ANNOTATION
from controllers.api.equal_requests import is_answered_by
from controllers.api.record_set import RecordSet, is_active, is_fallback
from controllers.api.replacement import can_replace, find_replacements, replacement_blocked
from controllers.api.zone import has_duplicate_owner
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.hold import POLL_S, Hold
from lib.kube.objects import ObjectKey
from lib.zonemodel.hostname import hostnames_of
from lib.zonemodel.records import RecordType

_OTHER_ADDRESS_TYPE: Final = {RecordType.A: RecordType.AAAA, RecordType.AAAA: RecordType.A}
AWAITING_DISPLACED: Final = condition_unknown(
    Reason.RECONCILING, "Waiting for the automatic record or refused request at this name to be removed."
)
"""The Accepted result of a new RecordSet until an automatic record or a refused item at its name is deleted.

It is used only if the provider cannot swap the old and new records in one step.
"""
AWAITING_OLD_TYPE: Final = condition_unknown(
    Reason.RECORD_SET_CONFLICT, "Waiting for the hostname's records of the previous type to be removed."
)
"""The Accepted result of a generated RecordSet during a change of type, such as from A to CNAME.

The status is Unknown because the conflict ends by itself. The reason tells other controllers that the RecordSet is
valid and allowed, and waits only for its name.
"""
AWAITING_OTHER_TYPES: Final = condition_unknown(
    Reason.RECONCILING, "The records stay until the other RecordSets of the hostname are deleted too."
)


def hold_for_other_types(draft: Draft) -> Iterator[Hold]:
    """Hold the deletion of one record type at a hostname while the hostname's other types are about to be deleted.

    Suppose that `shop` has A and AAAA records at `www`, and `blog` has requested that hostname too. `blog` gets the
    hostname only when both are gone, so deleting the A record first would leave `www` without an IPv4 address for a
    while. The hold has a time limit, because `shop` can announce a deletion that never comes.

    The hold also applies if a second cluster uses the same owner ID. The provider then leaves the records of a deleted
    hostname in place. But it would treat the deletion of the A record alone as a change of address families, and would
    remove that record.
    """
    can_hand_over = draft.state is ZoneState.ACCEPTED and draft.inputs.has_atomic_replacement
    if not can_hand_over and not has_duplicate_owner(draft.inputs.zone):
        return
    for item in draft.new_deletions():
        is_recent = _was_deleted_recently(draft.claims[item.key], draft.inputs.replacement.cutoff)
        if not item.allowed or not is_recent or not hostnames_of(item.name, item.type):
            continue
        others = (draft.items.get(key) for key in draft.stored.keys_at[item.name])
        same_holder = (each for each in others if each is not None and _have_same_holder(each, item))
        if any(_is_leaving(draft.find_claim(each.key), draft) for each in same_holder):
            yield Hold(item.key, AWAITING_OTHER_TYPES, POLL_S)


def _have_same_holder(first: UnitRecordSet, second: UnitRecordSet) -> bool:
    return (first.record_set_namespace, first.tenant) == (second.record_set_namespace, second.tenant)


def _is_leaving(claim: RecordSet | None, draft: Draft) -> bool:
    """Return whether an active RecordSet is about to be deleted, by the endpoint controller or with its namespace."""
    if claim is None or not is_active(claim):
        return False
    if draft.state is ZoneState.TERMINATING and is_for_source(claim):
        return True
    return LEAVING_ANNOTATION in claim.meta.annotations or claim.meta.namespace in draft.inputs.namespaces.terminating


def is_heir(draft: Draft, claim: RecordSet, item: UnitRecordSet) -> bool:
    """Return whether a new, generated item asks for the same records as an item that is being deleted.

    Such an item is admitted first. Suppose that `shop` holds `www`, and an Ingress of `blog` requests the same address,
    so both are reported as live. When `shop` deletes its Ingress, `blog` gets `www` ahead of any older request for
    another address, and the DNS answer does not change.
    """
    if not is_for_source(claim):
        return False
    for key in draft.stored.keys_at.get(item.name, ()):
        old, result = draft.items.get(key) or draft.stored.items[key], draft.stored.results.get(key)
        # The old item counts only if it was allowed and the provider had not refused it. A tenant must not gain
        # precedence by copying the records of an evicted or refused item.
        was_rightful = old.allowed and not (result is not None and result.is_refused)
        if old.deletion_requested and was_rightful and is_answered_by(item, old):
            return True
    return False


def rank_heirs(draft: Draft, requests: Sequence[tuple[RecordSet, UnitRecordSet]]) -> dict[ObjectKey, int]:
    """Return a sort key for each new item that asks for the same records as an item that is being deleted.

    The lowest key is admitted first. Suppose that the A and AAAA records of `www` are being deleted. A tenant that
    requests both unchanged goes before a tenant that requests only the A record, or another AAAA record.
    """
    heirs = {item.key: item for claim, item in requests if is_heir(draft, claim, item)}
    differences: Counter[tuple[str, str]] = Counter()
    for _, item in requests:
        if item.type in _OTHER_ADDRESS_TYPE:
            differences[item.tenant, item.name] += -1 if item.key in heirs else 1
    return {key: differences[item.tenant, item.name] for key, item in heirs.items()}


def find_vacated(draft: Draft, keys: Iterable[ObjectKey]) -> list[UnitRecordSet]:
    """Return the items that the draft has just removed, because the provider has confirmed their deletion.

    A provider without atomic replacement must delete `www CNAME` before the `www A` of the same tenant can be admitted.
    The caller uses the removed item to admit that tenant first. With atomic replacement, the result is empty.
    """
    if draft.inputs.has_atomic_replacement:
        return []
    dropped = (draft.stored.items[key] for key in keys if key not in draft.items)
    # Leave out the items that are not `allowed`, such as an evicted item or a refused item that was displaced. The
    # tenant of such an item gets no precedence for the name.
    return [item for item in dropped if item.allowed]


def is_type_change(draft: Draft, claim: RecordSet, blocking: Collection[ObjectKey]) -> bool:
    """Return whether all items that block a new, generated RecordSet are items that the RecordSet replaces.

    Suppose that the load balancer of an Ingress changes from an address to a hostname. The endpoint controller creates
    the CNAME RecordSet, and then deletes the A RecordSet. Nobody has to act on the conflict in between. The include
    controller replaces its copies in a view in the same way.
    """

    def is_for_targets(each: RecordSet) -> bool:
        is_generated = is_for_source(each) or derivation_of(each) is INCLUDED
        return is_generated and each.spec.type in CONVERTED_TYPES

    def is_replaced(old: RecordSet | None) -> bool:
        if old is None or not is_for_targets(old) or _requester_of(old) != _requester_of(claim):
            return False
        if derivation_of(old) is not derivation_of(claim):
            return False
        # When a change of type is undone quickly, a terminating RecordSet can have the type of the new RecordSet.
        return old.spec.type != claim.spec.type or old.deleting

    return bool(blocking) and is_for_targets(claim) and all(is_replaced(draft.find_claim(key)) for key in blocking)


def hold_in_accepted_zone(draft: Draft) -> Iterator[Hold]:
    """Hold the deletion of a record whose replacement exists as a RecordSet, but could not be admitted yet.

    The usual case is a CNAME that replaces A and AAAA records. The two old RecordSets are deleted one at a time, and
    the CNAME conflicts with the one that is left. So the record that is deleted first stays until both are deleted.
    """
    waiting = [claim for claim in draft.additions if _may_be_admitted_later(draft, claim)]
    candidates = _match_deletions(draft, waiting)
    if not candidates:
        return
    # Do not hold an old record if some other new item that replaces it was admitted. That item keeps the name
    # resolving, and cannot be published beside the old record.
    replaced = {key for each in find_replacements(draft.items.values()) for key in each.old}
    if not draft.inputs.has_atomic_replacement:
        ready = (claim for claim in waiting if _awaits_only_deletions(draft, claim))
        replaced.update(_match_deletions(draft, ready))
    live = {(item.name, item.type) for item in draft.items.values() if not item.deletion_requested}
    for key in candidates.keys() - replaced:
        claim = draft.claims[key]
        is_dual_stack = (claim.spec.name, _OTHER_ADDRESS_TYPE.get(claim.spec.type)) in live
        # The endpoint controller always deletes the other generated RecordSets at the name, so that hold needs no time
        # limit. A user might delete the A record and keep the AAAA record, so a hand-written RecordSet is held only for
        # a short time after its deletion, and only while the other address type remains.
        if is_for_source(claim):
            yield Hold(key, awaiting_replacement(candidates[key]))
        elif is_dual_stack and _was_deleted_recently(claim, draft.inputs.replacement.cutoff):
            yield Hold(key, awaiting_replacement(candidates[key]), POLL_S)


def _awaits_only_deletions(draft: Draft, claim: RecordSet) -> bool:
    """Return whether a new RecordSet is rejected for a conflict, but every conflicting item at its name can go.

    Each such item is being deleted already, or is an automatic record or a refused item that can be displaced.
    """
    if draft.results[claim.key].reason is not Reason.RECORD_SET_CONFLICT:
        return False
    at_name = (draft.items[key] for key in draft.stored.keys_at.get(claim.spec.name, ()) if key in draft.items)
    conflicting = (item for item in at_name if can_replace(claim.spec.type, item.type))
    return all(item.deletion_requested or _can_be_displaced(draft, item.key) for item in conflicting)


def _can_be_displaced(draft: Draft, key: ObjectKey) -> bool:
    return gives_way(draft.find_claim(key)) or draft.refused_items.is_refused(key)


def find_reserved(draft: Draft) -> set[ObjectKey]:
    """Return the generated items that are being deleted, but must keep other tenants from their hostname.

    Suppose that an Ingress of `shop` changes `www` from A to CNAME. The A item is being deleted, but `blog` must not
    get `www` before the CNAME is admitted. If the CNAME is not admitted, `hold_in_accepted_zone` keeps the A item.
    """
    candidates = _match_deletions(draft, (each for each in draft.additions if not is_fallback(each)))
    return {key for key in candidates if is_for_source(draft.claims[key])}


def hold_in_rejected_zone(draft: Draft) -> Iterator[Hold]:
    """While the Zone is not accepted, hold the deletion of each record that a new RecordSet is meant to replace.

    No new RecordSet is admitted until the Zone is accepted again, so the deletion would take the name offline. If the
    Provider does not set `zoneUnit.atomicReplacement`, only the deletions of generated RecordSets are held.
    """
    if draft.state is not ZoneState.REJECTED:
        return
    waiting = [claim for claim in draft.find_without_item() if is_active(claim)]
    for key, replacement in _match_deletions(draft, waiting).items():
        yield Hold(key, awaiting_replacement(replacement))


def may_be_replaced(draft: Draft, item: UnitRecordSet) -> bool:
    """Return whether another RecordSet may have taken the name of an item whose deletion was requested.

    Suppose that `shop` deletes `www A`, `blog` is admitted as the replacement, and `shop` creates the RecordSet again.
    Reviving the old item would give `www` two owners.
    """
    if not item.deletion_requested:
        return False
    if not draft.inputs.has_atomic_replacement and not gives_way(draft.claims.get(item.key)):
        return False

    def conflicts(key: ObjectKey, tenant: str, kind: RecordType) -> bool:
        # Suppose that `shop` has disabled `www A`, and enables it again while the provider still serves the records.
        # `shop` needs the old item back. So another record set of `shop` that can exist beside the item, such as
        # `www TXT`, does not count as having taken the name.
        is_sibling = item.disabled and tenant == item.tenant and not can_replace(kind, item.type)
        return key != item.key and not is_sibling

    stored = (each for each in draft.stored.items.values() if each.name == item.name)
    if any(conflicts(each.key, each.tenant, each.type) for each in stored):
        return True
    declared = (each for each in draft.claims.values() if each.spec.name == item.name)
    if item.disabled:
        # For a disabled item, count only RecordSets that are valid and allowed. Otherwise, `blog` could create a
        # RecordSet without a grant, and so force the deletion of records of `shop` that are still served.
        declared = (each for each in declared if _is_admissible(draft, each))
    return any(conflicts(each.key, draft.inputs.tenant_of(each), each.spec.type) for each in declared)


def _is_admissible(draft: Draft, claim: RecordSet) -> bool:
    return is_active(claim) and isinstance(draft.cache.evaluate(claim, draft.zone, draft.inputs), UnitRecordSet)


def awaiting_replacement(replacement: ObjectKey) -> ConditionResult:
    """Return the Accepted result of a RecordSet whose records stay until `replacement` can be written."""
    return condition_unknown(Reason.RECONCILING, replacement_blocked(replacement).message)


def _may_be_admitted_later(draft: Draft, claim: RecordSet) -> bool:
    """Return whether a new RecordSet was not admitted, but may be later without an edit by a user.

    That is so if the RecordSet is generated, or if it was rejected for a conflict with another RecordSet.
    """
    if claim.key in draft.items:
        return False
    return is_for_source(claim) or draft.results[claim.key].reason is Reason.RECORD_SET_CONFLICT


def _match_deletions(draft: Draft, waiting: Iterable[RecordSet]) -> dict[ObjectKey, ObjectKey]:
    """Map each item whose deletion the draft requests to a `waiting` RecordSet that would replace the item.

    The two must have the same DNS name, namespace and tenant, and either the same type or a CNAME on one side. If the
    Provider does not set `zoneUnit.atomicReplacement`, the items of hand-written RecordSets are left out.
    """
    by_requester: dict[_Requester, list[RecordSet]] = defaultdict(list)
    for claim in waiting:
        by_requester[_requester_of(claim)].append(claim)
    matches = {}
    for item in draft.new_deletions():
        # The item has lost its grant, so its tenant may not keep the name by creating a replacement.
        if not item.allowed:
            continue
        if not draft.inputs.has_atomic_replacement and not is_for_source(draft.claims[item.key]):
            continue
        for claim in by_requester[_requester_of(draft.claims[item.key])]:
            if can_replace(claim.spec.type, item.type):
                matches[item.key] = claim.key
    return matches


class _Requester(NamedTuple):
    """A DNS name together with the namespace and tenant whose RecordSet asks for the name.

    Only a RecordSet with the same value counts as the replacement of a deleted one. Otherwise, a rejected RecordSet of
    `blog` could delay a deletion by `shop`.
    """

    namespace: str
    name: str
    tenants: frozenset[str]


def _requester_of(claim: RecordSet) -> _Requester:
    return _Requester(claim.meta.namespace, claim.spec.name, frozenset(possible_tenants(claim)))


def _was_deleted_recently(claim: RecordSet, cutoff: str | None) -> bool:
    return cutoff is not None and (claim.meta.deletion_timestamp or "") > cutoff
