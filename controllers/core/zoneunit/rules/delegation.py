"""The rules for a child zone that takes names from its parent, or that the parent still delegates to."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from controllers.api.condition import (
    Reason,
    condition_unknown,
)
from controllers.api.delegation import DELEGATION_FINALIZER
from controllers.api.zone import BlockCause, BlockedChange, Removal
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.hold import POLL_S, ZONE, Hold

AWAITING_DELEGATION: Final = Hold(
    ZONE,
    condition_unknown(Reason.RECONCILING, "The zone stays until its delegation has been removed and has expired."),
    removal=Removal.DELEGATION,
)
"""The hold of a Zone whose deletion can proceed as soon as its generated delegation is gone."""


def hold_takeover(draft: Draft) -> Iterator[Hold]:
    """Report that a new child zone would hide names of its parent, and waits for those names or a confirmation."""
    blocked = draft.inputs.delegation.blocked_takeover
    if blocked is None:
        return
    # An Unknown condition is written late, and the missing RecordSets usually follow their Zone at once.
    condition = condition_unknown(Reason.RECONCILING, blocked.with_instructions())
    yield Hold(ZONE, condition, POLL_S, blocked)  # Deleting the parent's records causes no event here.


def hold_delegated_zone(draft: Draft) -> Iterator[Hold]:
    """Hold a terminating Zone while resolvers may still be sent to it.

    Suppose that example.com delegates shop.example.com to Route 53. If the hosted zone were deleted first, another
    AWS account could create a zone with that name on the same name servers.
    """
    units, lasting = draft.inputs.units, draft.inputs.delegation.lasting
    is_intact = bool(units) and not units[0].deleting
    if not draft.delete_units or not is_intact:
        return
    meta = draft.zone.meta
    if lasting:
        blocked = BlockedChange(cause=BlockCause.LASTING_DELEGATION, confirmation=meta.uid, message=lasting)
        yield Hold(ZONE, blocked_change=blocked)
    elif DELEGATION_FINALIZER in meta.finalizers:
        yield AWAITING_DELEGATION
    else:
        return
    # The provider's deletion policy decides later about the items that have no RecordSet.
    for key in draft.items.keys() - draft.keys_with_item:
        yield Hold(key)
