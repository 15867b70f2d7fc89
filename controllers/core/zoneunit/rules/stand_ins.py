"""The rules that keep an automatic record from taking other names from a wildcard, even for a moment.

`controllers/derived/clearance.py` describes the order of the writes.
"""

from collections.abc import Collection, Iterator, Set
from typing import Final

from controllers.api.condition import Reason, condition_unknown
from controllers.api.derived import WILDCARD, derivation_of, is_for_source
from controllers.api.record_set import RecordSet
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.wildcards import Clearance, hosts_above, rules_of, wildcard_below
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.hold import Hold
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX, ancestors

AWAITING_STAND_INS: Final = condition_unknown(
    Reason.RECONCILING, "Waiting for the records that keep a wildcard answering for the names above this one."
)
AWAITING_OTHERS: Final = condition_unknown(
    Reason.RECONCILING, "Waiting for the records that are published with this one."
)


def hold_deleted_stand_ins(draft: Draft) -> Iterator[Hold]:
    """Hold the deletion of a stand-in until the related ones are deleted too, or until it has been replaced."""
    cleared = draft.inputs.cleared
    if cleared is None or draft.state is not ZoneState.ACCEPTED:
        return
    for item in draft.new_deletions():
        claim = draft.claims[item.key]
        if claim.deleting and derivation_of(claim) is WILDCARD and Clearance.of(claim) not in cleared:
            yield Hold(item.key)


def hold_for_stand_ins(draft: Draft) -> Iterator[Hold]:
    """Take new stand-ins, and the new automatic records that may need some, out of the draft until they are cleared.

    This follows the admission, so that a RecordSet which is rejected causes no stand-ins.
    """
    cleared = draft.inputs.cleared
    if cleared is None:
        return
    updating = set()
    new_names = {claim.spec.name for claim in draft.additions if claim.key in draft.items}
    for claim in draft.additions:
        if claim.key not in draft.items or Clearance.of(claim) in cleared:
            continue
        if derivation_of(claim) is WILDCARD:
            del draft.items[claim.key]
            yield Hold(claim.key, AWAITING_OTHERS)
        elif _may_take_names(draft, claim, new_names):
            del draft.items[claim.key]
            yield Hold(claim.key, AWAITING_STAND_INS)
            if DYNAMIC_LABEL in claim.meta.labels:
                updating.add(claim.meta.namespace)
    if updating:
        yield from _hold_rest_of_update(draft, updating)


def _may_take_names(draft: Draft, claim: RecordSet, new_names: Collection[str]) -> bool:
    """Return whether a RecordSet is automatic, and has an empty name above it that lies below a wildcard.

    This reads only a few names. The include controller decides which stand-ins are needed, if any.
    """
    name, keys_at = claim.spec.name, draft.stored.keys_at
    hosts = hosts_above(name)
    if not hosts or keys_at.get(name) or derivation_of(claim) is not None:
        return False
    # A wildcard among the `new_names` counts, because the provider may get it a moment before this record.
    wildcards = map(wildcard_below, (*ancestors(hosts[0]), APEX))
    if not any(keys_at.get(each) or each in new_names for each in wildcards):
        return False
    if any(_is_lasting(draft, key) for key in keys_at.get(hosts[0], ())):
        return False
    return rules_of(draft.zone).classify(name, claim.spec.type, is_for_source=is_for_source(claim)).cause is not None


def _is_lasting(draft: Draft, key: ObjectKey) -> bool:
    claim = draft.find_claim(key)
    return claim is not None and not claim.deleting and derivation_of(claim) is not WILDCARD


def _hold_rest_of_update(draft: Draft, namespaces: Collection[str]) -> Iterator[Hold]:
    """Hold the other changes of the dynamic update that has brought a challenge, because an update is atomic."""
    changed = [key for key in draft.keys_with_item if draft.items[key] is not draft.stored.items.get(key)]
    dynamic = {key for key in changed if key.namespace in namespaces and DYNAMIC_LABEL in draft.claims[key].meta.labels}
    # Another RecordSet may have given way to a change, or taken the name that the change has freed.
    contested = {draft.items[key].name for key in changed if key not in dynamic}
    for key in dynamic:
        if draft.items[key].name in contested or not draft.items[key].allowed:
            continue
        if key not in draft.stored.items:
            del draft.items[key]
        yield Hold(key, AWAITING_OTHERS)


def find_requests(composition: Composition, earlier: Set[ObjectKey], pending: Collection[ObjectKey]) -> set[ObjectKey]:
    """Return the RecordSets that need their stand-ins although they have no stored item yet.

    An `earlier` request lasts until its item is stored, or else the stand-ins would go just as the record is published.
    `pending` are the zone's RecordSets that still need work.
    """
    requests = {hold.subject for hold in composition.holds if hold.condition is AWAITING_STAND_INS and hold.subject}
    for key in earlier:
        result = composition.record_results.get(key)
        if key in pending and key not in composition.current.items and (result is None or result.accepted):
            requests.add(key)
    return requests
