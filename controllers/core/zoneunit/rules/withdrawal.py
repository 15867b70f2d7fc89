"""The rule that copies a zone's RecordWithdrawals into its ZoneUnit, so that the provider can verify them."""

from collections.abc import Iterator

from controllers.core.withdrawal.inventory import compose_withdrawals, with_withdrawals
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.hold import ZONE, Hold


def add_withdrawals(draft: Draft) -> Iterator[Hold]:
    """Add the zone's RecordWithdrawals to part 0, and hold the Zone while any of them exists.

    A RecordWithdrawal is the evidence that a name no longer resolves to an address. So a deleted Zone keeps its
    ZoneUnits until a user has archived and deleted the RecordWithdrawals.
    """
    has_withdrawals = bool(draft.inputs.withdrawals.claims)
    if has_withdrawals:
        yield Hold(ZONE)
    specs = draft.specs
    keeps_units = has_withdrawals or not draft.delete_units
    draft.inventory = compose_withdrawals(draft.inputs, specs.get(0) if keeps_units else None)
    if draft.inventory.items is None:
        return
    desired = with_withdrawals(specs[0], draft.inventory.items)
    if desired is not specs[0]:
        draft.parts = {**specs, 0: desired}
