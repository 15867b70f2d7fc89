"""Back-pressure: a limit on the work that one reconcile does for each tenant.

A zone is reconciled as a whole. If `blog` creates 1,000 RecordSets, one edit by `shop` would have to wait until all are
written. So each tenant gets one *share* per reconcile: at most SHARE_OBJECTS objects or about SHARE_BYTES. The
reconcile writes 24 RecordSets of `blog` and the edit of `shop`, and *postpones* the rest to later reconciles.

There are separate shares for RecordSets to change, parts to write and statuses to write. The Zone's own namespace has
no limit.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.condition import is_condition_true
from controllers.api.derived import is_for_source
from controllers.api.group import CORE_FINALIZER, CORE_FINALIZERS
from controllers.api.record_set import RecordSet, RecordSetSpec, is_active
from controllers.api.record_withdrawal import RecordWithdrawal, RecordWithdrawalSpec, WithdrawalCondition
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.declaration.eviction import is_claim_evicted
from controllers.core.state.inputs import ZoneInputs
from controllers.core.state.parts import MAX_UNIT_BYTES, MergedZoneUnit, estimate_size_bytes
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.write_failure import revert_changes
from lib.base.model import encode_canonical
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX

SHARE_OBJECTS: Final = 24
SHARE_BYTES: Final = 96 * 1024
MAX_DYNAMIC_CHANGES: Final = 256
"""The most changes by dynamic updates that one reconcile writes together for a tenant, beyond the usual limit.

A dynamic update must not be split. But a tenant can put the label of dynamic updates on any RecordSet, so this
exception needs a limit too.
"""


@dataclass(slots=True)
class Share:
    """The number and size of the objects that one reconcile has written for one tenant.

    The limits are checked before an object is added, so an object that is larger than SHARE_BYTES can still be written.
    """

    objects: int = 0
    size_bytes: int = 0

    @property
    def is_spent(self) -> bool:
        return self.objects >= SHARE_OBJECTS or self.size_bytes >= SHARE_BYTES

    def add(self, size_bytes: int) -> None:
        self.objects += 1
        self.size_bytes += size_bytes


@dataclass(frozen=True, slots=True)
class _Change:
    """The write that one RecordSet needs: a new `item` in `part`, or only a finalizer change if `item` is None."""

    claim: RecordSet
    item: UnitRecordSet | None = None
    part: int | None = None

    @property
    def size_bytes(self) -> int:
        return estimate_size_bytes(self.item) if self.item is not None else _size_bytes(self.claim)


def find_backlog(inputs: ZoneInputs, waiting: Sequence[ObjectKey], items: Collection[ObjectKey]) -> set[ObjectKey]:
    """Return the postponed RecordSets that this reconcile need not compose, because their turn will not come yet.

    These are new, generated RecordSets beyond the first SHARE_OBJECTS of their tenant in `waiting`. Composing thousands
    of them in each reconcile, only to postpone them again, would be wasted work. A RecordSet is composed anyway if it
    could lose its name to another tenant, or must be written together with another RecordSet at its name.
    """
    zone = inputs.zone
    if len(waiting) <= SHARE_OBJECTS or zone is None or zone.deleting or zone.spec.moves or not _can_postpone(inputs):
        return set()
    claims = {claim.key: claim for claim in inputs.record_sets}
    positions: Counter[str] = Counter()
    backlog = {}
    for claim in filter(None, map(claims.get, waiting)):
        tenant = inputs.tenant_of(claim)
        positions[tenant] += 1
        is_addition = is_for_source(claim) and is_active(claim) and claim.key not in items
        # The Zone's own namespace has no limit per reconcile. Its RecordSets are in `waiting` only until a burst of
        # generated changes ends, and are then all written, so they must be composed.
        if is_addition and positions[tenant] > SHARE_OBJECTS and tenant != inputs.key.namespace:
            backlog[claim.key] = tenant

    # Collect the tenants of the RecordSets that are not in `waiting`. Those in `waiting` were accepted in the same
    # composition, so they cannot conflict with each other.
    tenants_by_subtree: dict[str, set[str]] = defaultdict(set)
    for key in claims.keys() - waiting:
        tenants_by_subtree[_subtree_of(claims[key])].add(inputs.tenant_of(claims[key]))
    composed_names = {claim.spec.name for key, claim in claims.items() if key not in backlog}

    def is_independent(claim: RecordSet, tenant: str) -> bool:
        subtree = _subtree_of(claim)
        if subtree == APEX or claim.spec.name in composed_names:
            return False
        return all(other == tenant for each in (subtree, APEX) for other in tenants_by_subtree.get(each, ()))

    return {key for key, tenant in backlog.items() if is_independent(claims[key], tenant)}


def _subtree_of(claim: RecordSet) -> str:
    """Return the last label of a RecordSet's relative name, such as `eu` for `api.eu`, to group possible conflicts.

    Names with different last labels cannot conflict. The exceptions return APEX: the apex itself, and names that end in
    `*` or in an underscore label, such as `_acme-challenge`.
    """
    label = claim.spec.name.rpartition(".")[2]
    return APEX if label == "*" or label.startswith("_") else label


def postpone_excess(
    inputs: ZoneInputs, composition: Composition, waiting: Sequence[ObjectKey], gathered: Collection[ObjectKey] = ()
) -> tuple[Composition, tuple[ObjectKey, ...]]:
    """Limit the changes that one reconcile writes for each tenant.

    Return the composition without the changes beyond the limit, and the keys of the RecordSets that were postponed.

    Args:
        waiting: The RecordSets that the previous reconcile postponed. They go first, so that changes which always fail
            cannot use up the limit every time.
        gathered: The RecordSets that are delayed until a burst of generated changes ends; see `bursts`. If all changes
            of a tenant are among them, all are postponed.
    """
    owner = inputs.key.namespace
    claims = {claim.key: claim for claim in inputs.record_sets if gathered or inputs.tenant_of(claim) != owner}
    if not claims or not _can_postpone(inputs):
        return composition, ()

    changes = _find_changes(inputs, composition, claims)
    changes_by_tenant: dict[str, list[_Change]] = defaultdict(list)
    for key in dict.fromkeys((*waiting, *changes)):
        if key in changes and not _is_enforced_by_owner(changes[key], inputs):
            changes_by_tenant[inputs.tenant_of(claims[key])].append(changes[key])
    postponed: list[ObjectKey] = []
    for tenant, queue in changes_by_tenant.items():
        if all(change.claim.key in gathered for change in queue):
            postponed += (change.claim.key for change in queue)
        elif tenant != owner:
            postponed += _find_excess(queue, composition.current)
    if not postponed:
        return composition, ()
    return _postpone(composition, postponed, changes), tuple(postponed)


def _postpone(
    composition: Composition, postponed: Sequence[ObjectKey], changes: Mapping[ObjectKey, _Change]
) -> Composition:
    """Leave the items, statuses and finalizers of the `postponed` RecordSets as they are."""
    skipped = frozenset(postponed)
    kept = {key for key in skipped if _keeps_finalizer_while_postponed(changes[key].claim)}
    return replace(
        revert_changes(composition, {key for key in skipped if changes[key].item is not None}),
        record_results={key: result for key, result in composition.record_results.items() if key not in skipped},
        needs_finalizer=(composition.needs_finalizer - skipped) | kept,
    )


def _keeps_finalizer_while_postponed(claim: RecordSet) -> bool:
    # Postponing leaves the finalizer as it is. A terminating RecordSet keeps the finalizer, and a RecordSet without the
    # finalizer does not get it yet.
    return claim.deleting or CORE_FINALIZER in claim.meta.finalizers


class StatusShares:
    """A counter that limits the status writes of each tenant in one reconcile."""

    def __init__(self, inputs: ZoneInputs) -> None:
        self._inputs = inputs
        self._shares: dict[str, Share] = defaultdict(Share)

    def try_acquire(self, claim: Zone | RecordSet | RecordWithdrawal) -> bool:
        """Count a status write for the object's tenant, or return False if the tenant has reached its limit."""
        tenant = self._inputs.tenant_of(claim) if isinstance(claim.spec, RecordSetSpec) else claim.meta.namespace
        if tenant == self._inputs.key.namespace or _is_verified_withdrawal(claim):
            return True
        share = self._shares[tenant]
        if share.is_spent:
            return False
        # Count the size of the spec. For a status write, the API server processes the whole object, however small the
        # status is.
        share.add(_size_bytes(claim))
        return True


def _is_verified_withdrawal(claim: Zone | RecordSet | RecordWithdrawal) -> bool:
    """Return whether an object is a RecordWithdrawal whose stored status says that its address can be released.

    A change to such a status is never postponed, because someone could release the address while the status is wrong.
    """
    is_withdrawal = isinstance(claim.spec, RecordWithdrawalSpec)
    return is_withdrawal and is_condition_true(claim.status.conditions, WithdrawalCondition.READY)


def _can_postpone(inputs: ZoneInputs) -> bool:
    # Postpone nothing if the zone has no ZoneUnits. They may have been lost while the provider still publishes all
    # records, so the new ZoneUnits must have every record from the start.
    is_new = not inputs.units
    # Postpone nothing during a change of the Provider's storage version. A part has one version for all its items, so
    # they must be converted together.
    is_migrating = bool(inputs.versions.previous)
    return not is_new and not is_migrating


def _find_changes(
    inputs: ZoneInputs, composition: Composition, claims: Mapping[ObjectKey, RecordSet]
) -> dict[ObjectKey, _Change]:
    """Return, for each RecordSet in `claims`, the change to its item or finalizer that the composition makes."""
    current = composition.current
    stored_specs = {id(unit.spec) for unit in inputs.units}
    changed_specs = [spec for spec in (composition.parts or {}).values() if id(spec) not in stored_specs]
    changes = {key: _Change(claim) for key, claim in claims.items() if _changes_finalizer(claim, composition)}
    for spec in changed_specs:
        for item in spec.record_sets:
            if item.key in claims and item != current.items.get(item.key):
                changes[item.key] = _Change(claims[item.key], item, spec.part)
    # Do not count the deletion of an item that a new item replaces. That deletion is written or postponed together with
    # the new item, which may belong to another tenant.
    for replacement in current.find_started_replacements(changed_specs):
        for key in replacement.old:
            changes.pop(key, None)
    return changes


def _changes_finalizer(claim: RecordSet, composition: Composition) -> bool:
    is_needed = claim.key in composition.needs_finalizer
    if claim.deleting:
        return not is_needed and not CORE_FINALIZERS.isdisjoint(claim.meta.finalizers)
    return is_needed and CORE_FINALIZER not in claim.meta.finalizers


def _is_enforced_by_owner(change: _Change, inputs: ZoneInputs) -> bool:
    """Return whether the Zone no longer exists, or the Zone's owner caused a change by revoking a grant or evicting.

    Such a change is never postponed, so a tenant cannot delay it by making many other changes.
    """
    is_revoked = change.item is not None and not change.item.allowed
    return inputs.zone is None or is_revoked or is_claim_evicted(change.claim, inputs.zone, inputs.include.zone)


def _find_excess(changes: Sequence[_Change], current: MergedZoneUnit) -> list[ObjectKey]:
    """Return the keys of one tenant's changes that exceed the limit of this reconcile."""
    taken = [*_take_share(changes, current), *_take_dynamic_updates(changes)]
    keys = {change.claim.key for change in taken}
    # Write all of the tenant's changes at one DNS name together, even beyond the limit. The Provider's CEL rules
    # compare the items at a name, and could reject a mix of old and new items.
    names = {change.item.name for change in taken if change.item is not None}
    keys.update(change.claim.key for change in changes if change.item is not None and change.item.name in names)
    return [change.claim.key for change in changes if change.claim.key not in keys]


def _take_share(changes: Sequence[_Change], current: MergedZoneUnit) -> list[_Change]:
    """Return the first of a tenant's changes that one reconcile may write.

    Two limits apply: the number and size of the changed RecordSets, and the number and size of the parts to rewrite.
    """
    record_sets, parts = Share(), Share()
    unwritten = {unit.spec.part: unit.spec for unit in current.units}
    taken = []
    for change in changes:
        if record_sets.is_spent:
            break
        if change.part in unwritten:
            if parts.is_spent:
                continue
            parts.add(sum(map(current.size_bytes, unwritten.pop(change.part).record_sets)))
        record_sets.add(change.size_bytes)
        taken.append(change)
    return taken


def _take_dynamic_updates(changes: Sequence[_Change]) -> list[_Change]:
    """Return all of a tenant's changes that come from dynamic updates, so that one reconcile writes them together.

    Each dynamic update must be published atomically (RFC 2136 section 3.7). The RecordSets do not show which update
    they belong to, so the changes cannot be divided. If they exceed MAX_DYNAMIC_CHANGES or MAX_UNIT_BYTES, the result
    is empty, and only the tenant's usual limit applies.
    """
    updates = [change for change in changes if change.item is not None and DYNAMIC_LABEL in change.claim.meta.labels]
    fits = len(updates) <= MAX_DYNAMIC_CHANGES and sum(change.size_bytes for change in updates) <= MAX_UNIT_BYTES
    return updates if fits else []


def _size_bytes(claim: Zone | RecordSet | RecordWithdrawal) -> int:
    return len(encode_canonical(claim.spec.dump()))
