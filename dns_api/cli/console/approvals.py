"""The pages that approve a blocked change, and that remove orphaned records."""

from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.review import Dialog, report, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.change.result import done
from dns_api.operations.read.store import has_frozen_names
from dns_api.operations.zones.approval import propose_approval
from dns_api.operations.zones.orphans import propose_orphan_removal


async def approve(request: Request) -> Page | Redirect:
    zone = await request.cluster.zone(request.path)
    proposal = await propose_approval(request.cluster.client, zone, await request.cluster.records(zone))
    if not proposal.steps:
        return report(done([], notes=["No change is waiting for approval."]), zone_path(zone))
    path = "/" if zone.deleting else zone_path(zone)
    heading = (
        "Approve the deletion of these records" if has_frozen_names(zone.manifest) else "Approve the blocked change"
    )
    return await review_change(request, proposal, Dialog(path, zone, heading, "Approve"))


async def remove_orphans(request: Request) -> Page | Redirect:
    zone = await request.cluster.zone(request.path)
    proposal = propose_orphan_removal(zone)
    if not proposal.steps:
        return report(done([], notes=["There are no orphaned records that can be removed."]), zone_path(zone))
    return await review_change(
        request, proposal, Dialog(zone_path(zone), zone, "Remove the orphaned records", "Remove")
    )
