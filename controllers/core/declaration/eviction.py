"""Evictions: a Zone's `spec.evictions` deletes other namespaces' records and keeps them from returning.

An entry matches by namespace and DNS name, so re-creating or renaming a RecordSet does not evade it.
"""

from __future__ import annotations

from typing import Final

from controllers.api.condition import Reason, condition_false
from controllers.api.endpoint import OWNER_NAMESPACE_LABEL
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet

EVICTED: Final = condition_false(
    Reason.NOT_ALLOWED_BY_ZONE,
    "The Zone's owner has evicted these records. Delete the RecordSet, or ask the owner to lift the eviction.",
)


def is_claim_evicted(claim: RecordSet, zone: Zone) -> bool:
    """Return whether the Zone evicts a RecordSet."""
    return _is_evicted(zone, _namespaces_of(claim), claim.spec.name, claim.spec.type)


def is_item_evicted(item: UnitRecordSet, claim: RecordSet | None, zone: Zone) -> bool:
    """Return whether the Zone evicts a ZoneUnit item. `claim` is its RecordSet, if that is known."""
    namespaces = _namespaces_of(claim) if claim is not None else {item.record_set_namespace}
    return _is_evicted(zone, namespaces, item.name, item.type)


def _namespaces_of(claim: RecordSet) -> set[str]:
    # Endpoint records can be stored in a shared namespace. A forged label can only evict its own RecordSet.
    return {claim.meta.namespace, claim.meta.labels.get(OWNER_NAMESPACE_LABEL, claim.meta.namespace)}


def _is_evicted(zone: Zone, namespaces: set[str], name: str, record_type: str) -> bool:
    foreign = namespaces - {zone.meta.namespace}
    return any(entry.namespace in foreign and entry.covers(name, record_type) for entry in zone.spec.evictions or ())
