"""The ranking of the site's search, as a browser shows it. `make test-docs` builds the site first."""

from __future__ import annotations

from urllib.parse import urlsplit

from aiohttp import web
from aiohttp.test_utils import TestServer as AppServer
from playwright.async_api import async_playwright

from tests.support.requirements import require
from tools.process import ROOT

ARGUMENTS = ["--disable-gpu", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
FIRST_RESULTS = {
    "reverse": "guides/reverse.html",
    "change name servers": "guides/zones.html",
    "DHCP": "guides/update-keys.html",
    "upgrade": "guides/upgrade.html",
    "backup": "guides/backup.html",
    "second name server": "guides/second-server.html",
    "catalog": "guides/transfers.html",
}


async def test_common_searches_lead_to_the_right_page() -> None:
    chromium = require("chromium")
    site = web.Application()
    site.router.add_static("/", ROOT / "build/site")
    found = {}
    async with (
        AppServer(site) as server,
        async_playwright() as playwright,
        await playwright.chromium.launch(executable_path=chromium, args=ARGUMENTS) as browser,
    ):
        page = await browser.new_page()
        page.set_default_timeout(60_000)
        await page.goto(str(server.make_url("/index.html")))
        box, first = page.get_by_role("textbox", name="Search"), page.locator(".md-search-result__link").first
        for query in FIRST_RESULTS:
            await box.fill(query)
            await box.press("End")  # The search starts when a key is released.
            found[query] = urlsplit(await first.get_attribute("href") or "").path.removeprefix("/")
            await box.clear()
            await box.press("End")
            await first.wait_for(state="detached")
    assert found == FIRST_RESULTS
