"""The rules for a child zone that takes names from its parent, or that the parent still delegates to.

Suppose that example.com has `api.shop`, and a Zone for shop.example.com is created without `api`. `hold_takeover`
reports on the child Zone that the name would be lost. When a delegated shop.example.com is deleted,
`hold_delegated_zone` keeps the zone at its provider until the delegation has been removed and has expired.
"""

from collections.abc import Iterator
from typing import Final

from controllers.api.condition import Reason, condition_unknown
from controllers.api.delegation import DELEGATION_FINALIZER
from controllers.api.zone import BlockCause, BlockedChange, Removal
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.hold import POLL_S, ZONE, Hold

AWAITING_DELEGATION: Final = Hold(
    ZONE,
    condition_unknown(Reason.RECONCILING, "The zone stays until its delegation has been removed and has expired."),
    removal=Removal.DELEGATION,
)
"""The hold of a terminating Zone, which asks the delegation controller to remove the parent's NS records."""


def hold_takeover(draft: Draft) -> Iterator[Hold]:
    """Report on a new child Zone that it lacks names which its parent has in the child's domain.

    The child does not take over from the parent until the child has those names, or a user confirms their loss.
    """
    blocked = draft.inputs.delegation.blocked_takeover
    if blocked is None:
        return
    # Use status Unknown, which the controller writes only after a short delay. The missing RecordSets are usually
    # created right after their Zone, and the user then never sees this condition.
    condition = condition_unknown(Reason.RECONCILING, blocked.with_instructions())
    # Poll, because the child is not reconciled when the missing names are deleted from the parent.
    yield Hold(ZONE, condition, POLL_S, blocked)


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
    # While the Zone is held, do not delete the items whose RecordSet is missing. When the ZoneUnits are deleted later,
    # the provider's deletion policy decides what happens to those records.
    for key in draft.items.keys() - draft.keys_with_item:
        yield Hold(key)
