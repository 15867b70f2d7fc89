"""Fixtures that start Chromium, and a user who operates the console in it."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Final

import dns.message
import dns.query
import pytest
import pytest_asyncio
from axe_playwright_python.base import AXE_SCRIPT
from playwright.async_api import Browser, Page, async_playwright, expect

from dns_api.operations.access.tokens import TokenRequest, create_token
from dns_api.standalone.tokens import Role
from lib.kube.config import connect
from tests.product.product import Up
from tests.support.requirements import require
from tools.polling import poll_until

TIMEOUT_MS = 90_000
SCREENS: Final = {"desktop": {"width": 1280, "height": 800}, "phone": {"width": 390, "height": 844}}
on_each_screen = pytest.mark.parametrize("screen", SCREENS)
for_each_role = pytest.mark.parametrize("role", ["owner", "edit", "view"])
AXE_RUN = """async () => (await axe.run({resultTypes: ["violations"], preload: false})).violations
    .filter(each => ["serious", "critical"].includes(each.impact)).map(each => [each.id, each.nodes[0].html])"""


@dataclass
class User:
    page: Page
    server: tuple[str, int]
    domain: str

    async def click(self, *names: str) -> None:
        for name in names:
            control = f':is(a, button):is(:text-is("{name}"), [aria-label="{name}"])'
            scope = "#editor " if await self.page.locator(f"#editor {control}").count() else ""
            await self.page.locator(scope + control).last.click()
            await self.page.wait_for_load_state()
            await expect(self.page.locator("#table[aria-busy], #table form[aria-busy]")).to_have_count(
                0, timeout=TIMEOUT_MS
            )

    async def fill(self, **fields: str) -> None:
        for name, value in fields.items():
            # The record table has a filter and a bar with the same names as the form that it shows between its rows.
            scope = "#editor " if await self.page.locator(f"#editor [name={name}]").count() else ""
            await (self.page.select_option if name == "type" else self.page.fill)(
                f"{scope}[name={name}]:visible", value
            )

    async def sees(self, text: str, selector: str = "main") -> None:
        await expect(self.page.locator(selector)).to_contain_text(text, timeout=TIMEOUT_MS)

    async def audit(self, text: str) -> None:
        """Wait for text, and check the accessibility of the page."""
        await self.sees(text)
        await self.page.wait_for_load_state()
        # A live refresh would detach the elements that axe is examining.
        await self.page.evaluate(
            "() => { Element.prototype.replace = Element.prototype.replaceWith; Element.prototype.replaceWith = () => {} }"
        )
        await self.page.evaluate(AXE_SCRIPT)
        assert await self.page.evaluate(AXE_RUN) == []
        await self.page.evaluate("() => { Element.prototype.replaceWith = Element.prototype.replace }")

    async def resolves(self, name: str, *values: str, kind: str = "A") -> None:
        def matches() -> bool:
            query = dns.message.make_query(f"{name}.{self.domain}", kind)
            answer = dns.query.tcp(query, self.server[0], 60, self.server[1]).answer
            return {each.to_text() for rrset in answer for each in rrset} == set(values)

        await asyncio.to_thread(poll_until, matches, f"{name} to resolve to {values}")


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def browser() -> AsyncIterator[Browser]:
    chromium = require("chromium")
    arguments = ["--disable-gpu", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    async with (
        async_playwright() as playwright,
        await playwright.chromium.launch(executable_path=chromium, args=arguments) as browser,
    ):
        yield browser


@pytest.fixture
def screen() -> str:
    """A key of SCREENS. Parametrize a test to replace it, as `on_each_screen` does."""
    return "desktop"


@pytest.fixture
def role() -> str:
    """`owner`, or the role of a token. Parametrize a test to replace it, as `for_each_role` does."""
    return "owner"


@pytest_asyncio.fixture(loop_scope="module")
async def page(browser: Browser, request: pytest.FixtureRequest) -> AsyncIterator[Page]:
    """A page with its own cookies and storage, of the size that the test's `screen` names."""
    errors: list[Exception] = []
    size = request.getfixturevalue("screen") if "screen" in request.fixturenames else "desktop"
    options = {"locale": "en-GB", "timezone_id": "Asia/Tokyo", "permissions": ["clipboard-read", "clipboard-write"]}
    async with await browser.new_page(viewport=SCREENS[size], has_touch=size == "phone", **options) as page:
        page.set_default_timeout(TIMEOUT_MS)
        page.on("pageerror", lambda error: errors.append(error))
        yield page
        assert errors == []


@pytest_asyncio.fixture(loop_scope="module")
async def user(served_zone: str, page: Page, url: str, up: Up, namespace: str, screen: str, role: str) -> User:
    """Someone who has signed in with `role` for the test's namespace, and is on the page of the served zone."""
    if role != "owner":
        async with connect(up.kubeconfig) as client:
            wanted = TokenRequest(f"{role}-{namespace}"[:63], Role(role), namespace, api="127.0.0.1")
            url = f"{url.partition('?')[0]}?token={(await create_token(client, wanted)).text}"
    await page.goto(url)
    await page.goto(f"{page.url}zones/{namespace}/zone")
    return User(page, (up.dns.host, up.dns.port), served_zone)
