"""The share of one reconcile that a tenant's changes may take.

A zone is reconciled as a whole, so everyone waits for the writes of everyone else. Without a limit, a tenant that changes
many or large RecordSets at once would delay the other namespaces for as long as the API server needs to store them all.
The changes beyond its share are *postponed*: their items, finalizers and statuses wait for a later reconcile.
The Zone's own namespace has no limit.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from controllers.api.record_set import RecordSet, RecordSetSpec
from controllers.api.record_withdrawal import RecordWithdrawal, RecordWithdrawalSpec
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.declaration.eviction import is_claim_evicted
from controllers.core.zoneunit.compose import Composition
from controllers.core.zoneunit.inputs import ZoneInputs
from controllers.core.zoneunit.parts import estimate_size_bytes
from controllers.core.zoneunit.write_failure import revert_changes
from kube.objects import ObjectKey
from zonemodel.model import encode_canonical

SHARE_BYTES: Final = 96 * 1024
"""The size of the items that one namespace may change in one reconcile. A single change may exceed it."""
MIN_CHANGE_BYTES: Final = 4 * 1024
"""The least that a change counts, because even a small one takes several requests."""
MAX_DYNAMIC_BYTES: Final = 1024 * 1024
"""The size up to which dynamic updates stay together. There must be a limit, because a tenant can set their label itself."""
STATUS_SHARE_BYTES: Final = 2 * SHARE_BYTES
"""The size of the RecordSets whose status may be written. A change usually causes two such writes."""
MAX_PROVISIONAL_WITHDRAWALS: Final = 8
"""The provisional statuses of RecordWithdrawals that one reconcile writes. One edit can outdate those of a whole zone."""


def postpone_excess(
    inputs: ZoneInputs, composition: Composition, waiting: Sequence[ObjectKey], *, is_resting: bool = False
) -> Composition:
    """Return the composition without the changes that exceed their namespace's share, and list them in `postponed`.

    `waiting` is the previous reconcile's list. Those changes go first, so changes that always fail cannot starve them.
    While `is_resting`, their namespaces get no share at all.
    """
    if not _can_postpone(inputs):
        return composition
    claims = {claim.key: claim for claim in inputs.record_sets if inputs.tenant_of(claim) != inputs.key.namespace}
    if not claims:
        return composition
    changes = _find_changes(inputs, composition, claims)
    by_tenant: dict[str, list[UnitRecordSet]] = defaultdict(list)
    for key in dict.fromkeys((*waiting, *changes)):
        if key in changes:
            by_tenant[inputs.tenant_of(claims[key])].append(changes[key])

    dynamic = {key for key, claim in claims.items() if DYNAMIC_LABEL in claim.meta.labels}
    resting = {inputs.tenant_of(claims[key]) for key in waiting if key in claims} if is_resting else set()
    postponed: list[ObjectKey] = []
    for tenant, items in by_tenant.items():
        postponed += [item.key for item in items] if tenant in resting else _find_excess(items, dynamic)
    if not postponed:
        return composition

    skipped = frozenset(postponed)
    return replace(
        revert_changes(composition, skipped),
        record_results={key: result for key, result in composition.record_results.items() if key not in skipped},
        needs_finalizer=composition.needs_finalizer - skipped.difference(composition.current.items),
        postponed=tuple(postponed),
    )


class StatusShares:
    """The status writes of one reconcile."""

    def __init__(self, inputs: ZoneInputs) -> None:
        self._inputs = inputs
        self._used_bytes: Counter[str] = Counter()
        self._withdrawals = 0

    def try_acquire(self, claim: Zone | RecordSet | RecordWithdrawal, *, is_provisional: bool = False) -> bool:
        """Count a status write, or return False if it must wait."""
        if isinstance(claim.spec, RecordSetSpec):
            return self._try_acquire_bytes(claim)
        if isinstance(claim.spec, RecordWithdrawalSpec) and is_provisional:
            self._withdrawals += 1
            return self._withdrawals <= MAX_PROVISIONAL_WITHDRAWALS
        return True

    def _try_acquire_bytes(self, claim: RecordSet) -> bool:
        # The API server processes the whole object, however small the status is.
        tenant = self._inputs.tenant_of(claim)
        if tenant == self._inputs.key.namespace:
            return True
        if self._used_bytes[tenant] >= STATUS_SHARE_BYTES:
            return False
        self._used_bytes[tenant] += max(len(encode_canonical(claim.spec.dump())), MIN_CHANGE_BYTES)
        return True


def _can_postpone(inputs: ZoneInputs) -> bool:
    # ZoneUnits that are rebuilt must have every record at once, because the provider may still publish them all.
    is_new = not inputs.units
    # The items of a part must change their storage version together.
    is_migrating = bool(inputs.versions.previous)
    return not is_new and not is_migrating


def _find_changes(
    inputs: ZoneInputs, composition: Composition, claims: Mapping[ObjectKey, RecordSet]
) -> dict[ObjectKey, UnitRecordSet]:
    """Return the desired items of the changes to `claims` that can wait."""
    zone, parts, current = inputs.zone, composition.parts, composition.current
    if zone is None or parts is None:
        return {}
    stored_specs = {id(unit.spec) for unit in inputs.units}
    changed_specs = [spec for spec in parts.values() if id(spec) not in stored_specs]
    # The old items of a replacement follow its new ones, which may belong to another namespace.
    replaced = {key for replacement in current.find_started_replacements(changed_specs) for key in replacement.old}
    changes = {}
    for item in (item for spec in changed_specs for item in spec.record_sets):
        claim = claims.get(item.key)
        if claim is None or item.key in replaced or item == current.items.get(item.key):
            continue
        is_enforced_by_owner = not item.allowed or is_claim_evicted(claim, zone)
        if not is_enforced_by_owner:
            changes[item.key] = item
    return changes


def _find_excess(changes: Sequence[UnitRecordSet], dynamic: set[ObjectKey]) -> Iterator[ObjectKey]:
    """Yield the keys of one namespace's changes that do not fit in its share.

    The changes to one name stay together, because a Provider's pair rules compare them.
    """
    names: set[str] = set()
    used_bytes = 0
    for item in changes:
        used_bytes += _cost_bytes(item)
        if names and used_bytes > SHARE_BYTES:
            break
        names.add(item.name)

    # A dynamic update is atomic (RFC 2136 section 3.7), and nothing shows where one ends and the next begins.
    updates = [item for item in changes if item.key in dynamic]
    if _fits(updates, MAX_DYNAMIC_BYTES):
        names.update(item.name for item in updates)
    yield from (item.key for item in changes if item.name not in names)


def _fits(changes: Iterable[UnitRecordSet], limit_bytes: int) -> bool:
    used_bytes = 0
    for item in changes:
        used_bytes += _cost_bytes(item)
        if used_bytes > limit_bytes:
            return False
    return True


def _cost_bytes(item: UnitRecordSet) -> int:
    return max(estimate_size_bytes(item), MIN_CHANGE_BYTES)
