"""The rule that makes a dynamic update of several RecordSets atomic (RFC 2136 section 3.7).

Suppose that one update changes both `www A` and `www AAAA`. The update gateway must write the two RecordSets one after
the other. Until it has finished, an annotation on one RecordSet stores how to undo the update. This rule holds both
RecordSets while that annotation exists, so the provider never gets half of the update.
"""

from collections.abc import Iterator
from typing import Final

from controllers.api.condition import Reason, condition_unknown
from controllers.api.update_key import DYNAMIC_LABEL, UNDO_ANNOTATION
from controllers.core.state.grant import evaluate_record_set_grant
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.hold import Hold

AWAITING_GATEWAY: Final = condition_unknown(
    Reason.RECONCILING, "Waiting for the update gateway to finish or roll back an update."
)


def hold_unfinished(draft: Draft) -> Iterator[Hold]:
    """Hold the RecordSets that dynamic updates manage, in each namespace that has an unfinished update.

    The update gateway keeps an undo annotation on a RecordSet until it has written or rolled back the whole update.
    """
    inputs, zone = draft.inputs, draft.inputs.zone
    # Hold nothing if the Zone or the RecordSet's namespace is being deleted. The update gateway may never finish an
    # update there, and the hold would block the deletion.
    if zone is None or zone.deleting:
        return
    dynamic = [claim for claim in inputs.record_sets if DYNAMIC_LABEL in claim.meta.labels]
    updating = {claim.meta.namespace for claim in dynamic if UNDO_ANNOTATION in claim.meta.annotations}
    updating -= inputs.namespaces.terminating
    for claim in dynamic:
        namespace = claim.meta.namespace
        is_cleaned_up = claim.deleting and claim.key not in draft.items
        if namespace not in updating or is_cleaned_up:
            continue
        # Do not hold a RecordSet that has lost its grant. A tenant can write the undo annotation itself, and could
        # otherwise keep the revocation from reaching the ZoneUnit.
        if not evaluate_record_set_grant(claim, zone, inputs.labels_of(namespace)).accepted:
            continue
        has_undo_log = UNDO_ANNOTATION in claim.meta.annotations
        yield Hold(claim.key, AWAITING_GATEWAY if has_undo_log else None)
