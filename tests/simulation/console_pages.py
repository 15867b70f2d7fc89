"""Requests to the console's pages on a simulated cluster, without HTTP."""

import html
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

from aiohttp.test_utils import make_mocked_request

from dns_api.cli.connection import Connection
from dns_api.cli.console.cluster import Cluster as ConsoleReader
from dns_api.cli.console.command import VIEWS
from dns_api.cli.console.permissions import PermissionCache
from dns_api.cli.console.server import Console, Page, Redirect, Request
from tests.simulator.cluster import Cluster
from tests.simulator.site import (
    PLATFORM,
    View,
)


@asynccontextmanager
async def open_reader(cluster: Cluster) -> AsyncIterator[ConsoleReader]:
    reader = ConsoleReader(Connection(cluster.client, PLATFORM, "test"), None, "dns-api-system")
    try:
        yield reader
    finally:
        await reader.close()


async def request(view: View, route: str, form: Mapping[str, str], *, is_post: bool) -> str:
    """Return the text of a page, or the message of a redirect."""
    async with open_reader(view.cluster) as reader:
        result = await VIEWS[route](Request(reader, {"namespace": view.namespace, "zone": view.name}, form, is_post))
        if isinstance(result, Redirect):
            return f"Warning: {result.message}" if result.is_warning else result.message
        if not isinstance(result, Page):  # A download.
            return result.text or ""
        result.context["may"] = await PermissionCache().read(reader, result.context.get("zone"))
        response = Console(reader, "token", {})._render(make_mocked_request("POST", "/"), result, form=form)
        return html.unescape(response.text or "")
