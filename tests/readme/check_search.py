"""The ranking of the site's search, as a browser shows it. `make test-docs` builds the site first."""

import json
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
    "second name server": "guides/secondaries.html",
    "catalog": "guides/secondaries.html",
}
AMONG_FIRST_THREE = {
    "MX record": "guides/records.html",
    "DKIM": "guides/records.html",
    "query log": "guides/monitoring.html",
    "REST API": "guides/update-keys.html",
    "undo": "guides/history.html",
    "load test": "guides/load-test.html",
    "test zone in CI": "guides/test-in-ci.html",
}


def test_pages_for_contributors_are_not_searched() -> None:
    index = json.loads((ROOT / "build/site/search/search_index.json").read_bytes())
    directories = {entry["location"].partition("/")[0] for entry in index["docs"]}
    assert "guides" in directories
    assert directories.isdisjoint({"adr", "development"})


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
        box = page.get_by_role("textbox", name="Search")
        # Each result is one page. Its first link leads to the page, and the others to sections.
        links = page.locator(".md-search-result__item > .md-search-result__link:first-child")
        for query in FIRST_RESULTS | AMONG_FIRST_THREE:
            await box.fill(query)
            await box.press("End")  # The search starts when a key is released.
            await links.first.wait_for()
            targets = [await link.get_attribute("href") or "" for link in (await links.all())[:3]]
            found[query] = [urlsplit(target).path.removeprefix("/") for target in targets]
            await box.clear()
            await box.press("End")
            await links.first.wait_for(state="detached")
    assert {query: found[query][0] for query in FIRST_RESULTS} == FIRST_RESULTS
    assert {query: found[query] for query, wanted in AMONG_FIRST_THREE.items() if wanted not in found[query]} == {}
