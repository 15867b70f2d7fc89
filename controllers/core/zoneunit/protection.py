"""Deletion protection, which keeps records published until a user confirms their deletion.

It applies in two cases. In one, RecordSets are deleted along with their Zone, their namespace or the RecordSet CRD. But
if the namespace of an Ingress is deleted and the Zone is in another namespace, the records of that Ingress are deleted.
In the other, a batch deletes much of the zone's hand-written record sets, as a GitOps tool does after a bad sync.
"""

from collections.abc import Iterator
from functools import partial

from controllers.api.deletion_protection import (
    CONFIRM_DELETION,
    MAX_PERCENT,
    MIN_RECORDS,
    is_acme_token,
    is_hand_written,
    is_mass_deletion,
)
from controllers.api.derived import has_source_beside_it
from controllers.api.record_set import RecordSet
from controllers.api.traits import traits_of
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.state.inputs import ZoneInputs
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.guard import Changes, GuardedAction, count_up_to, find_excessive
from controllers.core.zoneunit.held import Successors
from lib.kube.objects import ObjectKey


def select_cascading(inputs: ZoneInputs, changes: Changes) -> Changes:
    """Return the protected deletions that follow from deleting a Zone, a namespace or the RecordSet CRD."""
    if not inputs.has_deletion_protection:
        return frozenset(change for change in changes if not change.uid and protects_lost_records(inputs))
    exempt = {claim.key for claim in inputs.record_sets if _goes_with_its_application(inputs, claim)}
    deletions = (change for change in changes if change.action is GuardedAction.DELETE and change.key not in exempt)
    return frozenset(change for change in deletions if deleted_container(inputs, change.key))


def protects_lost_records(inputs: ZoneInputs) -> bool:
    """Return whether the records of lost RecordSets hold a deleted Zone, whatever its ZoneClass says.

    An item outlives its RecordSet if someone removes the finalizer, or a restore leaves the RecordSet out. Nobody has
    asked to delete those records, and nothing would manage them if they stayed at the provider, so a user must choose.
    """
    if inputs.zone is None or not inputs.zone.deleting:
        return False
    standby = inputs.move.standby.units if inputs.move.standby is not None else ()
    providers = (inputs.zone.spec.provider, *(unit.spec.provider for unit in standby))
    return any(traits_of(each.name).keeps_zone_after_deletion for each in providers)


def _goes_with_its_application(inputs: ZoneInputs, claim: RecordSet) -> bool:
    """Return whether deletion protection exempts a RecordSet because its application's namespace is being deleted.

    When namespace `shop` is deleted, the records that were generated for its Ingresses, and its ACME challenges, should
    go too. Other RecordSets of `shop` stay protected.
    """
    namespace = claim.meta.namespace
    # Nothing is exempt in the Zone's own namespace. Deleting that namespace deletes the Zone, and deletion protection
    # keeps all records of a deleted Zone.
    is_application_deleted = namespace in inputs.namespaces.terminating and namespace != inputs.key.namespace
    # An ACME client that is deleted during a challenge cannot remove its TXT record, and that record is not worth
    # protecting.
    is_token = is_acme_token(claim.spec.name, claim.spec.type)
    return is_application_deleted and (is_token or has_source_beside_it(namespace, claim.meta.labels))


def deleted_container(inputs: ZoneInputs, key: ObjectKey) -> str:
    """Return the namespace, CRD or Zone that is being deleted along with a RecordSet, for a message, or else ""."""
    if key.namespace in inputs.namespaces.terminating:
        return f"namespace {key.namespace}"
    if inputs.guard.is_crd_terminating:
        return "the RecordSet CRD"
    return "the Zone" if inputs.zone is not None and inputs.zone.deleting else ""


def select_unannounced(draft: Draft, changes: Changes, successors: Successors) -> Changes:
    """Return the changes that count toward a mass deletion.

    These delete a hand-written RecordSet, which nobody has confirmed and which no other RecordSet replaces.
    """
    if not draft.inputs.has_deletion_protection:
        return frozenset()
    counted = set()
    for change in (each for each in changes if each.deleted_at):
        item, meta = draft.stored.items[change.key], draft.claims[change.key].meta
        is_confirmed = meta.annotations.get(CONFIRM_DELETION) == meta.uid
        if not is_confirmed and _is_hand_written(draft, item) and not successors.of(item):
            counted.add(change)
    return frozenset(counted)


def find_massive(draft: Draft, deletions: Changes) -> Changes:
    """Return those of a batch's `deletions` that need a confirmation, because they are too many."""
    hand_written = partial(hand_written_items, draft, deletions)
    total = count_up_to(max(MIN_RECORDS, len(deletions) * 100 // MAX_PERCENT + 1), hand_written())
    if not is_mass_deletion(len(deletions), total):
        return frozenset()
    return deletions if len(deletions) >= total else find_excessive(deletions, hand_written, MAX_PERCENT)


def hand_written_items(draft: Draft, deletions: Changes) -> Iterator[UnitRecordSet]:
    """Yield the hand-written record sets that the zone had before `deletions`. Earlier held deletions count as gone."""
    keys = {change.key for change in deletions}
    for key, item in draft.stored.items.items():
        is_gone = item.deletion_requested or item.is_held_deletion
        if key in keys or (not is_gone and _is_hand_written(draft, item)):
            yield item


def _is_hand_written(draft: Draft, item: UnitRecordSet) -> bool:
    claim = draft.find_claim(item.key)
    labels = claim.meta.labels if claim is not None else {}
    is_local = item.record_set_namespace == draft.inputs.key.namespace
    return is_hand_written(item.name, item.type, labels, is_local=is_local)
