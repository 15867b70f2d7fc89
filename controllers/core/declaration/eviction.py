"""Evictions: a Zone's `spec.evictions` deletes other namespaces' records and keeps them from returning.

Suppose that the owner evicts the `login` of `shop`, and a GitOps tool in `shop` creates the RecordSet again. An entry
matches by namespace and DNS name, so the new RecordSet is evicted too, whatever the object is called.
"""

from collections.abc import Mapping
from typing import Final

from controllers.api.condition import Reason, condition_false
from controllers.api.derived import INCLUDED, derivation_of, possible_tenants
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSetStatus, ZoneUnitSpec, with_deletion_request, with_disabled
from lib.kube.objects import ObjectKey

EVICTED: Final = condition_false(
    Reason.NOT_ALLOWED_BY_ZONE,
    "The Zone's owner has evicted these records. Delete the RecordSet, or ask the owner to lift the eviction.",
)


def is_claim_evicted(claim: RecordSet, zone: Zone, included: Zone | None = None) -> bool:
    """Return whether a RecordSet is evicted by its Zone, or by the `included` Zone that it is derived from."""
    # The tenant labels are not verified here. By forging them, a tenant can only get its own RecordSet evicted.
    namespaces, record = possible_tenants(claim), claim.spec
    if _is_evicted(zone, namespaces, record.name, record.type):
        return True
    return derivation_of(claim) is INCLUDED and _is_evicted(included, namespaces, record.name, record.type)


def evict_items(
    spec: ZoneUnitSpec,
    claims: Mapping[ObjectKey, RecordSet],
    results: Mapping[ObjectKey, UnitRecordSetStatus],
    zone: Zone,
    included: Zone | None,
) -> ZoneUnitSpec:
    """Return a ZoneUnit part in which the evicted items request their deletion, or `spec` itself if none is evicted.

    `claims` can leave out the converged RecordSets, which are accepted and need no work. An evicted RecordSet is
    rejected, so it is never among those.
    """
    listed = {entry.namespace for entry in zone.spec.evictions or ()}
    evicted = {}
    for item in spec.record_sets:
        claim = claims.get(item.key)
        if claim is None and item.tenant not in listed and item.record_set_namespace not in listed:
            continue  # No eviction names this item's namespace. Skipping such items early keeps a large zone cheap.
        is_evicted = _is_evicted(zone, {item.record_set_namespace, item.tenant}, item.name, item.type)
        if is_evicted or (claim is not None and is_claim_evicted(claim, zone, included)):
            requested = with_deletion_request(item, results.get(item.key))
            evicted[item.key] = with_disabled(requested, disabled=False).model_copy(update={"allowed": False})
    if not evicted:
        return spec
    return spec.model_copy(update={"record_sets": tuple(evicted.get(item.key, item) for item in spec.record_sets)})


def _is_evicted(zone: Zone | None, namespaces: set[str], name: str, record_type: str) -> bool:
    if zone is None:
        return False
    foreign = namespaces - {zone.meta.namespace}
    return any(entry.namespace in foreign and entry.covers(name, record_type) for entry in zone.spec.evictions or ())
