"""The end of a pending change. outcome.js asks about it for as long as a page shows the change's message."""

from aiohttp import web

from dns_api.cli.console.review import report
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.cli.console.signing_progress import PendingSigningChange, follow_signing
from dns_api.operations.change.follow_up import follow_up


async def outcome(request: Request) -> Page | Redirect | web.Response:
    """Lead to a page that has only the final message, or respond without content while there is none."""
    if "id" not in request.form:
        return Page("layout", title="Result")
    pending = request.cluster.pending.get(request.field("id"))
    if pending is None:
        return web.Response(status=204)
    if isinstance(pending, PendingSigningChange):
        result = await follow_signing(request.cluster, pending)
    else:
        result = await follow_up(request.cluster, pending)
    return report(result, "/outcome", pending.notices) if result else web.Response(status=204)
