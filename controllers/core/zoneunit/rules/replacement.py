"""Rules that keep a replaced record published until its replacement can be admitted.

If the Provider sets `zoneUnit.atomicReplacement`, it swaps the items once both are in the ZoneUnit; see
`controllers.api.replacement`. Otherwise the old item must go first, and only the records of sources are kept.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from controllers.api.condition import ConditionResult, Reason, condition_unknown
from controllers.api.derived import gives_way, is_for_source, possible_tenants
from controllers.api.endpoint_group import LEAVING_ANNOTATION
from controllers.api.equal_requests import is_answered_by
from controllers.api.record_set import RecordSet, is_active
from controllers.api.replacement import can_replace, find_replacements, replacement_blocked
from controllers.api.zone import has_duplicate_owner
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.hold import POLL_S, Hold
from kube.objects import ObjectKey
from zonemodel.hostname import hostnames_of
from zonemodel.records import RecordType

_OTHER_ADDRESS_TYPE: Final = {RecordType.A: RecordType.AAAA, RecordType.AAAA: RecordType.A}
AWAITING_DISPLACED: Final = condition_unknown(
    Reason.RECONCILING, "Waiting for the automatic record or refused request at this name to be removed."
)
"""The result of a RecordSet that displaces a derived record or a refused item, if the provider cannot swap them in one step."""
AWAITING_OTHER_TYPES: Final = condition_unknown(
    Reason.RECONCILING, "The records stay until the other RecordSets of the hostname are deleted too."
)


def hold_for_other_types(draft: Draft) -> Iterator[Hold]:
    """Hold the deletions at a hostname whose other types are about to be deleted too.

    Suppose that `shop` has A and AAAA records at `www`, and `blog` waits for that hostname. `blog` gets the hostname
    only when both are gone, so deleting the A record first would leave `www` without an IPv4 address for a while.
    `shop` can announce a deletion that never comes, so the wait has a time limit.

    Beside a second cluster with this owner ID, the provider leaves the records of a deleted hostname in place. It would
    take the deletion of the A record alone for a change of address families, and remove that record.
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
    """Return whether a RecordSet still exists, but the endpoint controller or its namespace will delete it."""
    if claim is None or not is_active(claim):
        return False
    if draft.state is ZoneState.TERMINATING and is_for_source(claim):
        return True
    return LEAVING_ANNOTATION in claim.meta.annotations or claim.meta.namespace in draft.inputs.namespaces.terminating


def is_heir(draft: Draft, claim: RecordSet, item: UnitRecordSet) -> bool:
    """Return whether a source's new item equals an item that is being deleted.

    Suppose that `shop` holds `www`, and `blog` requests the same address, so both are reported as live. When `shop`
    leaves, `blog` precedes any older request for another address, and the answer does not change.
    """
    if not is_for_source(claim):
        return False
    for key in draft.stored.keys_at.get(item.name, ()):
        old, result = draft.items.get(key) or draft.stored.items[key], draft.stored.results.get(key)
        # Copying a request that was evicted or refused gives no precedence.
        was_rightful = old.allowed and not (result is not None and result.is_refused)
        if old.deletion_requested and was_rightful and is_answered_by(item, old):
            return True
    return False


def rank_heirs(draft: Draft, requests: Sequence[tuple[RecordSet, UnitRecordSet]]) -> dict[ObjectKey, int]:
    """Return a sort key for each heir. A tenant that would add or drop an address family follows one that would not."""
    heirs = {item.key: item for claim, item in requests if is_heir(draft, claim, item)}
    differences: Counter[tuple[str, str]] = Counter()
    for _, item in requests:
        if item.type in _OTHER_ADDRESS_TYPE:
            differences[item.tenant, item.name] += -1 if item.key in heirs else 1
    return {key: differences[item.tenant, item.name] for key, item in heirs.items()}


def find_vacated(draft: Draft, keys: Iterable[ObjectKey]) -> list[UnitRecordSet]:
    """Return the items that the draft has dropped, and whose replacements could not be admitted until now."""
    if draft.inputs.has_atomic_replacement:
        return []
    dropped = (draft.stored.items[key] for key in keys if key not in draft.items)
    # An item that was evicted or has given way leaves its tenant no precedence.
    return [item for item in dropped if item.allowed]


def hold_in_accepted_zone(draft: Draft) -> Iterator[Hold]:
    """Hold the deletions whose replacement exists but was not admitted.

    The usual case is a CNAME that replaces A and AAAA. They are deleted one at a time, and the CNAME conflicts with
    the second, so the first must stay until then.
    """
    waiting = [claim for claim in draft.additions if _may_be_admitted_later(draft, claim)]
    candidates = _match_deletions(draft, waiting)
    if not candidates:
        return
    # If another replacement was admitted, it keeps the name resolving and cannot coexist with the old records.
    replaced = {key for each in find_replacements(draft.items.values()) for key in each.old}
    if not draft.inputs.has_atomic_replacement:
        ready = (claim for claim in waiting if _awaits_only_deletions(draft, claim))
        replaced.update(_match_deletions(draft, ready))
    live = {(item.name, item.type) for item in draft.items.values() if not item.deletion_requested}
    for key in candidates.keys() - replaced:
        claim = draft.claims[key]
        is_dual_stack = (claim.spec.name, _OTHER_ADDRESS_TYPE.get(claim.spec.type)) in live
        # A controller always deletes the second RecordSet. A user might not, so that wait has a time limit.
        if is_for_source(claim):
            yield Hold(key, awaiting_replacement(candidates[key]))
        elif is_dual_stack and _was_deleted_recently(claim, draft.inputs.replacement.cutoff):
            yield Hold(key, awaiting_replacement(candidates[key]), POLL_S)


def _awaits_only_deletions(draft: Draft, claim: RecordSet) -> bool:
    """Return whether a new RecordSet is valid, and conflicts with no item that will stay at its name."""
    if draft.results[claim.key].reason is not Reason.RECORD_SET_CONFLICT:
        return False
    at_name = (draft.items[key] for key in draft.stored.keys_at.get(claim.spec.name, ()) if key in draft.items)
    conflicting = (item for item in at_name if can_replace(claim.spec.type, item.type))
    return all(item.deletion_requested or _can_be_displaced(draft, item.key) for item in conflicting)


def _can_be_displaced(draft: Draft, key: ObjectKey) -> bool:
    return gives_way(draft.find_claim(key)) or draft.refused_items.is_refused(key)


def find_reserved(draft: Draft) -> set[ObjectKey]:
    """Return the generated items that `hold_in_accepted_zone` keeps if their replacement is not admitted.

    Suppose that an Ingress of `shop` changes `www` from A to CNAME. The A item is terminating, but `blog` must not get
    `www` before the CNAME is admitted.
    """
    candidates = _match_deletions(draft, draft.additions)
    return {key for key in candidates if is_for_source(draft.claims[key])}


def hold_in_rejected_zone(draft: Draft) -> Iterator[Hold]:
    """Hold the deletions that have a replacement, because nothing can be admitted until the Zone recovers."""
    if draft.state is not ZoneState.REJECTED:
        return
    waiting = [claim for claim in draft.find_without_item() if is_active(claim)]
    for key, replacement in _match_deletions(draft, waiting).items():
        yield Hold(key, awaiting_replacement(replacement))


def may_be_replaced(draft: Draft, item: UnitRecordSet) -> bool:
    """Return whether another RecordSet may have taken the name of a terminating item.

    Suppose that `shop` deletes `www A`, `blog` is admitted as the replacement, and `shop` creates the RecordSet again.
    Reviving the old item would give `www` two owners.
    """
    if not item.deletion_requested:
        return False
    if not draft.inputs.has_atomic_replacement and not gives_way(draft.claims.get(item.key)):
        return False

    def conflicts(key: ObjectKey, tenant: str, kind: RecordType) -> bool:
        # The provider may still serve a disabled `www A`.
        # To enable it, `shop` needs that item back, even beside its own `www TXT`.
        is_sibling = item.disabled and tenant == item.tenant and not can_replace(kind, item.type)
        return key != item.key and not is_sibling

    stored = (each for each in draft.stored.items.values() if each.name == item.name)
    if any(conflicts(each.key, each.tenant, each.type) for each in stored):
        return True
    declared = (each for each in draft.claims.values() if each.spec.name == item.name)
    if item.disabled:
        # Otherwise, a namespace without a grant could make `shop` give up the records that are still served.
        declared = (each for each in declared if _is_admissible(draft, each))
    return any(conflicts(each.key, draft.inputs.tenant_of(each), each.spec.type) for each in declared)


def _is_admissible(draft: Draft, claim: RecordSet) -> bool:
    return is_active(claim) and isinstance(draft.cache.evaluate(claim, draft.zone, draft.inputs), UnitRecordSet)


def awaiting_replacement(replacement: ObjectKey) -> ConditionResult:
    """Return the Accepted result of a RecordSet whose records stay until `replacement` can be written."""
    return condition_unknown(Reason.RECONCILING, replacement_blocked(replacement).message)


def _may_be_admitted_later(draft: Draft, claim: RecordSet) -> bool:
    """Return whether a new RecordSet was rejected for a reason that can pass without anyone editing it."""
    if claim.key in draft.items:
        return False
    return is_for_source(claim) or draft.results[claim.key].reason is Reason.RECORD_SET_CONFLICT


def _match_deletions(draft: Draft, waiting: Iterable[RecordSet]) -> dict[ObjectKey, ObjectKey]:
    """Map each new deletion to a `waiting` RecordSet from the same source that would replace it."""
    by_requester: dict[_Requester, list[RecordSet]] = defaultdict(list)
    for claim in waiting:
        by_requester[_requester_of(claim)].append(claim)
    matches = {}
    for item in draft.new_deletions():
        if not item.allowed:  # Without a grant, a namespace has no right to keep the name.
            continue
        if not draft.inputs.has_atomic_replacement and not is_for_source(draft.claims[item.key]):
            continue
        for claim in by_requester[_requester_of(draft.claims[item.key])]:
            if can_replace(claim.spec.type, item.type):
                matches[item.key] = claim.key
    return matches


class _Requester(NamedTuple):
    """The party that declares a name. A rejected RecordSet of `blog` must not delay a deletion by `shop`."""

    namespace: str
    name: str
    tenants: frozenset[str]


def _requester_of(claim: RecordSet) -> _Requester:
    return _Requester(claim.meta.namespace, claim.spec.name, frozenset(possible_tenants(claim)))


def _was_deleted_recently(claim: RecordSet, cutoff: str | None) -> bool:
    return cutoff is not None and (claim.meta.deletion_timestamp or "") > cutoff
