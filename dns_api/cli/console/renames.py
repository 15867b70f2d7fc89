"""The plan of a rename, which offers to update the records that point at the old name."""

from dataclasses import replace
from typing import Final

from dns_api.cli.console.review import Dialog, Offer, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.records.referrers import retarget_referrers
from dns_api.operations.records.rename import RenameRecord
from lib.base.text import pluralize

_UPDATE: Final = "update-referrers"


async def review_rename(request: Request, proposal: Proposal, dialog: Dialog) -> Page | Redirect:
    """Show or apply the result of `propose_rename`."""
    (step,) = proposal.steps_of(RenameRecord)
    old, new, offer = step.old[0], step.new[0], None
    referrers = await retarget_referrers(request.cluster, step.zone, old, new, step.manager)
    if referrers and request.field("offer") == _UPDATE:
        note = f"The records that point at {old.fqdn} are updated before it is deleted."
        proposal = replace(proposal, steps=[step.with_referrers(referrers)], notes=[*proposal.notes, note])
        offer = Offer("Leave the other records unchanged", "")
    elif count := sum(len(each.changes) for each in referrers):
        offer = Offer(f"Also update {pluralize(count, 'record')} pointing at {old.name}", _UPDATE)
    return await review_change(request, proposal, replace(dialog, verb="Rename", offer=offer))
