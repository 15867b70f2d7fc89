"""A console with users in several roles, and the role that each page requires."""

import html
import re
from base64 import b64encode
from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from typing import Final

import aiohttp
import pytest
from aiohttp.typedefs import LooseHeaders

from dns_api.cli.connection import Connection
from dns_api.cli.console.cluster import Cluster
from dns_api.cli.console.command import VIEWS
from dns_api.cli.console.proxy import Proxy
from dns_api.cli.console.server import LIMITS, Console
from dns_api.operations.access.tokens import TokenRequest, create_token
from lib.base.http_server import HttpListener
from lib.kube.client import Client
from lib.kube.config import connect
from tests.dns_api.cli.console.session import Session, form_value
from tests.product.product import Up

SECRET: Final = b"the-password-of-the-proxy"


@dataclass(frozen=True)
class Row:
    """The first user who can open a page, and the first who changes something by sending and confirming `form`."""

    opens: str | None = "view"
    changes: str | None = None
    form: Mapping[str, str] = field(default_factory=dict)


TABLE: Final = {
    "/": Row(),
    "/doctor": Row(changes="edit", form={"cause": "Loop", "namespace": "{namespace}", "name": "classified"}),
    "/history": Row(),
    "/undo": Row(None),  # It needs the ID of an action.
    "/outcome": Row(),
    "/progress": Row(),
    "/trace": Row(),
    "/traffic": Row("owner"),
    "/keys": Row(),
    "/servers": Row("owner"),
    "/tokens": Row("owner", "owner", {"name": "from-the-console", "role": "view"}),
    "/search": Row(changes="edit", form={"value": "192.0.2.1", "new": "192.0.2.2"}),
    "/zones/new": Row(changes="namespace", form={"zone": "new.{domain}", "namespace": "{namespace}", "class": "class"}),
    "ZONE": Row(),
    "ZONE/backup": Row(),
    "ZONE/export": Row(),
    "ZONE/history": Row(),
    "ZONE/record": Row(changes="edit", form={"name": "api", "values": "192.0.2.3"}),
    "ZONE/import": Row(changes="edit", form={"text": "imported 60 A 192.0.2.4"}),
    "ZONE/selection": Row(changes="edit", form={"all": "1", "ttl": "120"}),
    "ZONE/rollback": Row("edit", changes="edit", form={"to": "1"}),
    "ZONE/undo": Row("edit", changes="edit", form={"revision": "1"}),
    "ZONE/evictions": Row(changes="admin", form={"namespace": "default"}),
    "ZONE/grants": Row(changes="admin", form={"namespace": "default", "name": "shop", "type": "A"}),
    "ZONE/withdrawals": Row(changes="admin", form={"name": "old", "address": "192.0.2.9"}),
    "ZONE/sources": Row(changes="namespace", form={"excludeNetworks": "private"}),
    "ZONE/delegation": Row(changes="namespace", form={"delegation": "on"}),
    "ZONE/sharing": Row(changes="admin", form={"allow-all-namespaces": "on"}),
    "ZONE/settings": Row(changes="owner", form={"soa-refresh": "7777"}),
    "ZONE/keys": Row(changes="owner", form={"name": "router", "client": "nsupdate"}),
    "ZONE/dnssec": Row(changes="owner", form={"dnssec": "on"}),
    # They act only on a zone that is secondary, blocked, moving or being deleted, or that has orphans.
    **{f"ZONE/{each}": Row() for each in ("approve", "orphans", "primaries", "retransfer", "undelete")},
    "ZONE/move": Row(changes="namespace"),
    "ZONE/convert": Row(None),
    "ZONE/release": Row("namespace", "namespace", {"typed-name": "{domain}"}),
    "ZONE/delete": Row("namespace", "namespace", {"typed-name": "{domain}"}),
}


@dataclass
class Site:
    """A console in this process, with the owner's credentials."""

    url: str
    owner: Client
    stack: AsyncExitStack

    async def browse(self, query: str = "", headers: LooseHeaders | None = None) -> tuple[int, Session]:
        http = aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True), headers=headers)
        async with (await self.stack.enter_async_context(http)).get(f"{self.url}/{query}") as response:
            csrf = form_value(await response.text(), "csrf") if 'name="csrf"' in await response.text() else ""
            return response.status, Session(http, str(response.url).rstrip("/"), csrf)

    async def with_token(self, request: TokenRequest) -> Session:
        status, session = await self.browse(f"?token={(await create_token(self.owner, request)).text}")
        assert status == 200
        return session

    async def with_groups(self, groups: str) -> Session:
        status, session = await self.browse(headers=proxy_headers(groups))
        assert status == 200
        session.csrf = form_value((await session.send("/zones/new"))[1], "csrf")
        return session


def proxy_headers(groups: str, password: bytes = SECRET) -> dict[str, str]:
    authorization = f"Basic {b64encode(b'a:user:' + password).decode()}"
    return {"Authorization": authorization, "X-Forwarded-Email": "erin@example.com", "X-Forwarded-Groups": groups}


@pytest.fixture
async def site(up: Up, served_zone: str) -> AsyncIterator[Site]:
    async with AsyncExitStack() as stack:
        client = await stack.enter_async_context(connect(up.kubeconfig))
        cluster = Cluster(Connection(client, "default", "test"), None, "dns-api-system")
        listener = HttpListener(Console(cluster, "t", VIEWS, Proxy(SECRET)).app, LIMITS)
        await listener.listen("127.0.0.1", 0)
        stack.push_async_callback(cluster.close)
        stack.push_async_callback(listener.stop)
        yield Site(f"http://127.0.0.1:{listener.port}", client, stack)


async def submit(session: Session, path: str, form: dict[str, str]) -> None:
    """Send a form, and confirm the plan that it leads to."""
    page = (await session.send(path, form))[1]
    if confirm := re.search(r'name="confirm" value="([^"]+)"', page):
        await session.send(path, form | {"confirm": html.unescape(confirm[1])})
