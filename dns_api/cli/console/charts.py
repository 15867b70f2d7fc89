"""The Traffic page."""

from __future__ import annotations

from aiohttp import web

from dns_api.cli.console.server import Page, Request


async def traffic(request: Request) -> Page:
    if request.user:  # The counts do not come from the API server, so no role covers them.
        raise web.HTTPForbidden(text="The traffic of all zones is counted together, so only the owner can see it.")
    return Page("traffic", chart=request.cluster.traffic.summarize(), error=request.cluster.traffic.error)
