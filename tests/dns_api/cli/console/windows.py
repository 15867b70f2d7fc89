"""Several windows and users in one Chromium."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from typing import Final

import pytest_asyncio
from playwright.async_api import Browser, BrowserContext

from dns_api.operations.access.tokens import TokenRequest, create_token, revoke_token
from dns_api.standalone.tokens import Role
from lib.kube.config import connect
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.browser import SCREENS, TIMEOUT_MS, User
from tests.product.product import Up

MESSAGE: Final = "main > [role=status]"
WRITERS: Final = ("owner", "admin", "edit")
EVERYONE: Final = (*WRITERS, "view")


@dataclass
class Office:
    """Opens windows on the served zone. `admin`, `edit` and `view` have a token for only that zone."""

    browser: Browser
    up: Up
    url: str
    cli: Cli
    namespace: str
    domain: str
    stack: AsyncExitStack
    errors: list[Exception] = field(default_factory=list)
    tokens: dict[str, str] = field(default_factory=dict)

    async def run(self, *args: str, stdin: str | None = None) -> str:
        return await asyncio.to_thread(self.cli.ok, *args, stdin=stdin)

    async def load(self, text: str) -> None:
        await self.run("zone", "import", "-", "--origin", self.domain, "--apply", stdin=text)

    async def token(self, who: str) -> str:
        """`who` is one of EVERYONE, or `namespace` for the admin of the zone's namespace."""
        if who == "owner":
            return self.url.partition("?token=")[2]
        if who not in self.tokens:
            role, zone = (Role.ADMIN, "") if who == "namespace" else (Role(who), f"{self.namespace}/zone")
            wanted = TokenRequest(self._token_name(who), role, self.namespace, zone, api="127.0.0.1")
            async with connect(self.up.kubeconfig) as client:
                self.tokens[who] = (await create_token(client, wanted)).text
        return self.tokens[who]

    async def revoke(self, who: str) -> None:
        async with connect(self.up.kubeconfig) as client:
            await revoke_token(client, self._token_name(who))

    async def sign_in(self, who: str) -> User:
        """Return a window of a new browser, which has its own cookies."""
        context = await self.stack.enter_async_context(await self.browser.new_context(viewport=SCREENS["desktop"]))
        user = await self._open(context, f"{self.url.partition('?')[0]}?token={await self.token(who)}")
        await user.page.goto(f"{user.page.url}zones/{self.namespace}/zone")
        return user

    async def second_window(self, user: User) -> User:
        return await self._open(user.page.context, user.page.url)

    async def _open(self, context: BrowserContext, url: str) -> User:
        page = await context.new_page()
        page.set_default_timeout(TIMEOUT_MS)
        page.on("pageerror", lambda error: self.errors.append(error))
        await page.goto(url)
        return User(page, (self.up.dns.host, self.up.dns.port), self.domain)

    def _token_name(self, who: str) -> str:
        return f"{who}-{self.namespace}"[:63]


@pytest_asyncio.fixture(loop_scope="module")
async def office(
    served_zone: str, browser: Browser, up: Up, url: str, cli: Cli, namespace: str
) -> AsyncIterator[Office]:
    async with AsyncExitStack() as stack:
        office = Office(browser, up, url, cli, namespace, served_zone, stack)
        yield office
        assert office.errors == []
