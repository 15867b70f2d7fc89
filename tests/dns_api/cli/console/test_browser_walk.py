"""Every page in Chromium, for each role and on each screen: its words, its size and its buttons."""

import asyncio
import re
import shlex
from typing import Final

import pytest
from playwright.async_api import Page
from yarl import URL

from dns_api.cli.console.command import VIEWS
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.browser import SCREENS, User, browser, for_each_role, page
from tests.dns_api.cli.console.screenshots import PAGES, create_examples, send_queries
from tests.dns_api.cli.console.session import JARGON
from tests.product.product import Up
from tests.product.run import SharedProducts

__all__ = ["browser", "page"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process, pytest.mark.asyncio(loop_scope="module")]

TEXT: Final = """() => {
    for (const each of document.querySelectorAll("details")) each.open = true;
    const hints = [...document.querySelectorAll("[placeholder], [title], option")];
    return [document.body.innerText, ...hints.map(each => each.placeholder || each.title || each.text)].join("\\n");
}"""
# A link inside a sentence is exempt (WCAG 2.5.5). A checkbox is as large as its label.
SMALL_TARGETS: Final = """() => [...document.querySelectorAll("a, button, input, select, textarea, summary")]
    .filter(each => each.checkVisibility() && !each.matches(".skip, p a:not(.button), h2 a, small a, :disabled"))
    .map(each => each.matches("[type=checkbox], [type=radio]") ? each.labels[0] ?? each : each)
    .filter(each => { const box = each.getBoundingClientRect(); return box.width < 43.5 || box.height < 43.5 })
    .map(each => each.outerHTML.slice(0, 150))"""
OVERFLOW: Final = """() => [document.documentElement, ...document.querySelectorAll(".card, nav")]
    .filter(each => each.scrollWidth > each.clientWidth + 1).map(each => each.outerHTML.slice(0, 100))"""
LINKS: Final = """() => [...document.querySelectorAll("a[href]:not([download])")].map(each => each.href)"""
POSTS: Final = """() => [...document.querySelectorAll("button")]
    .filter(each => each.type === "submit" && each.form?.method === "post")
    .map(each => new URL(each.form.getAttribute("action"), location).pathname.split("/").at(-1))"""
MAY_POST: Final = {
    "view": {"logout"},
    "edit": {"logout", "record", "selection", "import", "search", "undo", "rollback", "doctor"},
}


@pytest.fixture
def up(shared_products: SharedProducts) -> Up:
    return shared_products.get("console-walk", "--console", "127.0.0.1:0")


@pytest.fixture
def examples(cluster_cli: Cli, up: Up) -> None:
    if "signed.example" not in cluster_cli.ok("zone", "list"):
        create_examples(lambda arguments, stdin: cluster_cli.ok(*arguments, stdin=stdin))
    send_queries(up.dns.host, up.dns.port)


def shape_of(url: str) -> tuple[str, ...]:
    """Links that differ only in the record or revision that they name lead to the same kind of page."""
    return re.sub("/zones/[^/]+/[^/]+", "/zone", URL(url).path), *sorted(each[:6] for each in URL(url).query)


async def test_the_pictures_show_every_page_that_needs_no_special_state() -> None:
    shown = {re.sub("zones/default/[^/]+", "ZONE", each.partition("?")[0]) for each in PAGES}
    routes = {re.sub("zones/{.*}", "ZONE", each[1:]) for each in VIEWS}
    others = "approve backup convert export orphans release retransfer rollback selection undelete undo"
    assert {each for each in routes - shown if "progress" not in each} == {
        "outcome",  # Only a script asks for it.
        "undo",
        *(f"ZONE/{each}" for each in others.split()),
    }


@for_each_role
async def test_every_page(examples: None, page: Page, url: str, cluster_cli: Cli, up: Up, role: str) -> None:
    if role != "owner":
        kubeconfig = await asyncio.to_thread(
            cluster_cli.ok, "token", "create", role, f"--role={role}", "--api=127.0.0.1"
        )
        url = str(URL(url).with_query(token=re.findall("token: (.*)", kubeconfig)[0]))
    await page.goto(url)
    root, faults, commands = page.url, list[tuple[str, str, object]](), set[str]()
    # The owner opens each page. A token follows every kind of link, so it reaches whatever it is offered.
    queue = [root + each for each in PAGES] if role == "owner" else [root, f"{root}trace?name=docs.example.org"]
    queue += [f"{root}zones/default/{each}" for each in ("signed.example/dnssec", "copy.example", "example.com")]
    queue, seen = list(dict.fromkeys(queue)), set(map(shape_of, queue))
    for address in queue:
        response = await page.goto(address)
        found = {"status": response.status != 200 and response.status}
        found["jargon"] = [each[0] for each in JARGON.finditer(await page.evaluate(TEXT))]
        for name, size in SCREENS.items():
            await page.set_viewport_size(size)
            found[f"overflow on the {name}"] = await page.evaluate(OVERFLOW)
        found["small targets"] = await page.evaluate(SMALL_TARGETS)
        if role != "owner":
            found["buttons"] = set(await page.evaluate(POSTS)) - MAY_POST[role]
        faults += [(address.removeprefix(root), name, each) for name, each in found.items() if each]
        commands |= {each for each in await page.locator("code, pre").all_inner_texts() if each.startswith("dns-api ")}
        for link in await page.evaluate(LINKS):
            if link.startswith(root) and not link.endswith("/export") and shape_of(link) not in seen:
                seen.add(shape_of(link))
                queue.append(link.partition("#")[0])
    assert faults == [], "\n".join(map(str, faults))
    assert len(queue) >= 15

    # test_admin.py runs the command that restores a zone, with its file.
    for command in (each for each in commands if not each.startswith(("dns-api restore ", "dns-api up"))):
        result = await asyncio.to_thread(cluster_cli.run, *shlex.split(command)[1:])
        if command == "dns-api doctor":  # A token is told to ask the owner for this. No server has the zone to copy.
            assert re.findall(r"^FAILED +objects (\S+)", result.stdout, re.MULTILINE) == ["zones/default/copy.example"]
            assert " 1 failed" in result.stdout, result
            continue
        assert result.code == (1 if "trace docs." in command else 0), result  # That name is broken.


@pytest.mark.parametrize("scheme", ["light", "dark"])
async def test_pages_are_accessible(examples: None, page: Page, url: str, up: Up, scheme: str) -> None:
    await page.emulate_media(color_scheme=scheme)
    await page.goto(url)
    root, user = page.url, User(page, (up.dns.host, up.dns.port), "")
    for path, text in {
        "traffic": "By response code",
        "doctor": "Fix:",
        "zones/default/example.com/settings": "Host name",
        "zones/default/signed.example/dnssec": "Digest",
    }.items():
        await page.goto(root + path)
        await user.audit(text)
