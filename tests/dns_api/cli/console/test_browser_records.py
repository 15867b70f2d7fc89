"""The record table in Chromium, at desktop and phone size and for each role."""

import asyncio
import os
from pathlib import Path

import pytest
from playwright.async_api import Locator, Route, expect

from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.browser import (
    TIMEOUT_MS,
    User,
    browser,
    for_each_role,
    on_each_screen,
    page,
    role,
    screen,
    user,
)

__all__ = ["browser", "page", "role", "screen", "user"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process, pytest.mark.asyncio(loop_scope="module")]
for_each_writer = pytest.mark.parametrize("role", ["owner", "edit"])
expect.set_options(timeout=TIMEOUT_MS)

MESSAGE = "main > [role=status]"
DKIM = "v=DKIM1; k=rsa; p=" + "A" * 230 + "SpansTwoStrings" + "B" * 137


async def run(cli: Cli, *args: str, stdin: str | None = None) -> str:
    return await asyncio.to_thread(cli.ok, *args, stdin=stdin)


async def load(user: User, cli: Cli, text: str) -> None:
    await run(cli, "zone", "import", "-", "--origin", user.domain, "--apply", stdin=text)
    await user.page.reload()


def row(user: User, name: str) -> Locator:
    return user.page.locator(f'#rows > tr:has(> .name > a:text-is("{name}"))')


async def shows(user: User, *names: str) -> None:
    await expect(user.page.locator("#rows > tr > .name > a")).to_have_text(list(names))


async def look(user: User, name: str) -> None:
    """Check that nothing sticks out of the screen. With SCREENSHOTS set to a directory, also save the page there."""
    assert await user.page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    assert await user.page.evaluate(
        "[...document.querySelectorAll('.flush')].every(e => e.scrollWidth <= e.clientWidth)"
    )
    if folder := os.environ.get("SCREENSHOTS"):
        for scheme in ("dark", "light"):
            await user.page.emulate_media(color_scheme=scheme)
            await user.page.screenshot(path=Path(folder, f"{name}-{user.page.viewport_size['width']}-{scheme}.png"))


@on_each_screen
@for_each_writer
async def test_record_is_added_edited_disabled_and_deleted_without_leaving_the_table(user: User, role: str) -> None:
    page, loads = user.page, []
    page.on("load", lambda _: loads.append(page.url))
    await user.click("Add record")
    await user.fill(name="NAS", values="192.0.2.500", ttl="5 min")
    await user.click("Save")
    await user.sees("192.0.2.500", "#values-hint")
    await user.sees("The TTL must be", "#ttl-hint")
    await user.fill(values="192.0.2.5", ttl="default")
    await user.sees(f"nas.{user.domain} A 192.0.2.5", "#publishes")
    await look(user, "add")
    await user.click("Save and add another")
    await user.resolves("nas", "192.0.2.5")
    await expect(page.locator("#name")).to_be_focused()
    await user.fill(name="www", type="CNAME", values="nas")
    await user.sees(f"www.{user.domain} CNAME nas.{user.domain}.", "#publishes")
    await page.keyboard.press("Shift+Tab")
    await page.keyboard.press("Enter")
    await expect(page.locator("tr.changed .name a")).to_have_text(["www"])
    await user.resolves("www", f"nas.{user.domain}.", kind="CNAME")

    await user.click("Edit nas A")
    await expect(row(user, "nas").locator("+ tr #values")).to_be_focused()
    await user.fill(values="192.0.2.6")
    await look(user, "edit")
    await user.audit("Publishes")
    await user.click("Save")
    await user.resolves("nas", "192.0.2.6")
    await expect(page.locator("tr.changed .name a")).to_have_text(["nas"])
    await expect(page.get_by_label("Edit nas A")).to_be_focused()
    await look(user, "saved")
    await user.click("Undo")
    await user.sees("Undo of revision", "#editor")
    await user.click("Undo")
    await user.resolves("nas", "192.0.2.5")

    await user.click("Disable www CNAME")
    await user.resolves("www", f"nas.{user.domain}.", kind="CNAME")
    await user.click("Disable")
    await user.resolves("www", kind="CNAME")
    await user.click("Edit www CNAME")
    await user.fill(values="example.net")
    await user.click("Save and enable")
    await user.resolves("www", "example.net.", kind="CNAME")
    await user.click("Disable www CNAME", "Disable", "Enable www CNAME")
    await user.resolves("www", "example.net.", kind="CNAME")
    await user.click("Delete www CNAME")
    await look(user, "delete")
    await user.audit("will be removed")
    await user.click("Delete")
    await user.resolves("www", kind="CNAME")
    await expect(row(user, "www")).to_have_count(0)
    assert loads == []

    await user.click("History")
    await user.sees("Owner" if role == "owner" else "edit-", "table")
    await expect(page.locator("main")).not_to_contain_text("dns-api-console")
    await expect(page.locator("time").first).to_contain_text("GMT+9")
    await look(user, "history")


@on_each_screen
@for_each_role
async def test_table_is_searched_sorted_read_and_copied(user: User, cli: Cli, role: str) -> None:
    page = user.page
    await load(
        user,
        cli,
        f'@ 600 TXT "Grüße aus Köln"\nv6 60 AAAA 2001:db8:1::5\nother 120 AAAA 2001:db8:2::5\n'
        f'key._domainkey 300 TXT "{DKIM[:255]}" "{DKIM[255:]}"\n',
    )
    own = ["@", "key._domainkey", "other", "v6"]
    names = page.locator("#rows > tr > .name > a")
    await expect(names.first).to_be_visible()
    assert (await names.all_inner_texts())[:4] == own
    await user.sees(DKIM, "#records")
    await row(user, "key._domainkey").hover()
    await user.click("Copy the value of key._domainkey TXT")
    assert await page.evaluate("navigator.clipboard.readText()") == DKIM
    await look(user, f"table-{role}")
    await user.audit("Grüße aus Köln")
    assert await page.locator("#rows :is(input, .actions a)").count() == 0 or role != "view"

    for query, found in {
        "grüße": ["@"],
        "2001:db8:1::": ["v6"],
        "spanstwostrings": ["key._domainkey"],
        "@ txt": ["@"],
        f"{user.domain.partition('.')[0]} aaaa": [],
        f"other.{user.domain}.": ["other"],
    }.items():
        await user.fill(q=query)
        await shows(user, *found)
    await user.fill(q="", type="AAAA")
    await shows(user, "other", "v6")
    await user.click("Sort by TTL")
    await shows(user, "v6", "other")
    await user.click("Sort by TTL")
    await shows(user, "other", "v6")
    await expect(page.locator("th[aria-sort=descending]")).to_have_text("TTL")

    await user.click("Zones")
    await look(user, "zones")
    await user.click("Find records")
    await user.fill(value=f"{user.domain} köln")
    await user.click("Find")
    await look(user, "find")
    if role != "view":
        await user.click(f"Edit {user.domain} TXT")
        await expect(page.locator("#values")).to_have_value("Grüße aus Köln")
        await user.click("Cancel")
    await user.click(user.domain)
    assert set(await names.all_inner_texts()) == {"@"}


@on_each_screen
@for_each_writer
async def test_alias_is_one_row_and_an_unclear_target_is_a_question(user: User, cli: Cli) -> None:
    await load(user, cli, "c A 192.0.2.3\nc AAAA 2001:db8::3\nd A 192.0.2.4\nd AAAA 2001:db8::4\napp.eu A 192.0.2.9\n")
    await user.click("Add record")
    await user.fill(name="al", type="ALIAS", values="d")
    await user.click("Save", "Edit al ALIAS")
    await expect(row(user, "al")).to_have_count(1)
    await user.fill(values="c")
    await user.click("Save")
    await user.resolves("al", "192.0.2.3")
    await user.resolves("al", "2001:db8::3", kind="AAAA")
    await user.click("Edit al ALIAS")
    await user.fill(name="new")
    await user.click("Save", "Rename")
    await user.resolves("new", "2001:db8::3", kind="AAAA")
    await user.resolves("al", kind="AAAA")
    await user.click("Delete new ALIAS", "Delete")
    await user.resolves("new")
    await user.resolves("new", kind="AAAA")

    await user.click("Add record")
    await user.fill(name="go", type="CNAME", values="app.eu")
    await user.sees("Which name do you mean?", "#publishes")
    await user.click("Save")
    await user.sees("or the outside name app.eu", "#values-hint")
    await look(user, "ambiguous")
    await user.page.get_by_role("button", name="In this zone").click()
    await user.sees(f"CNAME app.eu.{user.domain}.", "#publishes")
    await user.click("Save")
    await user.resolves("go", f"app.eu.{user.domain}.", kind="CNAME")


@on_each_screen
@for_each_writer
async def test_typed_input_survives_back_and_an_outage(user: User) -> None:
    page, table = user.page, user.page.url
    await user.click("Add record")
    await user.fill(name="mail", type="MX")
    await page.get_by_label("Mail server").fill("mx.example.net")
    await user.click("Save")
    await user.sees("Review the plan", "#editor")
    await user.resolves("mail", kind="MX")
    await page.go_back()
    await expect(page.get_by_label("Mail server")).to_have_value("mx.example.net")
    await user.click("Save", "Back")
    await expect(page.get_by_label("Mail server")).to_have_value("mx.example.net")
    await user.click("History")
    await page.go_back()
    await expect(page.locator("#name")).to_have_value("mail")
    await page.route("**/record", lambda route: route.abort())
    await user.click("Save")
    await user.sees("The console does not respond", "#editor")
    await page.unroute("**/record")
    await user.click("Save", "Apply", "Add record")
    await user.resolves("mail", "10 mx.example.net.", kind="MX")
    await expect(page.locator("#name")).to_have_value("")

    # The same form as a page of its own, which is where the links of other pages lead.
    await page.goto(f"{table}/record?type=MX&values=20+mx2.example.net")
    await user.fill(name="other")
    await user.click("Save")
    await user.sees("Review the plan")
    await page.go_back()
    await expect(page.locator("#name")).to_have_value("other")
    await user.click("Save", "Apply")
    await user.resolves("other", "20 mx2.example.net.", kind="MX")
    await page.go_back()
    await expect(page.locator("#name")).to_have_value("other")


@on_each_screen
@for_each_writer
async def test_selection_survives_paging_a_search_an_error_and_cancel(user: User, cli: Cli) -> None:
    page = user.page
    await load(user, cli, "$GENERATE 1-52 h$ 60 A 192.0.2.$\nkept 60 A 192.0.2.99\n")
    await user.fill(q="h 192.0.2.0/26")
    await page.get_by_label("Select all 52 matching record sets").check()
    await page.get_by_label("Select h2 A").uncheck()
    await user.sees("51 selected", "#selection")
    await user.click("Next")
    await expect(page.get_by_label("Select h52 A")).to_be_checked()
    await user.fill(q="kept")
    await shows(user, "kept")
    await user.fill(ttl="5 min")
    await user.click("Set TTL")
    await user.sees("The TTL must be", "#selection")
    await expect(page.locator("#selection [name=ttl]")).to_have_value("5 min")
    await look(user, "selection")
    await user.click("Delete selected")
    await user.sees("51 record sets will change", "#editor")
    await expect(page.get_by_role("button", name="Delete", exact=True)).to_be_in_viewport()
    await user.click("Cancel")
    await user.sees("51 selected", "#selection")
    await user.click("Delete selected", "Delete")
    await user.resolves("h52")
    await user.resolves("h2", "192.0.2.2")
    await expect(page.locator("#selection")).to_be_hidden()
    await expect(page.locator("[name=q]")).to_have_value("kept")


async def test_plan_and_count_follow_the_selection(user: User, cli: Cli) -> None:
    page = user.page
    await load(user, cli, "$GENERATE 1-4 h$ 60 A 192.0.2.$\n")
    await page.get_by_label("Select all 4 record sets").check()
    await user.click("Delete selected")
    await user.sees("4 record sets will change", "#editor")
    await page.get_by_label("Select h1 A").uncheck()
    await expect(page.locator("#editor")).to_have_count(0)
    await run(cli, "record", "delete", f"h2.{user.domain}", "A", "--yes")
    await user.sees("2 selected", "#selection")

    async def untick_first(route: Route) -> None:
        await page.get_by_label("Select h3 A").uncheck()
        await route.continue_()

    await page.route("**/selection", untick_first, times=1)
    await user.click("Delete selected")
    await user.sees("1 record set will change", "#editor")
    await user.click("Delete")
    await user.resolves("h4")
    await user.resolves("h1", "192.0.2.1")
    await user.resolves("h3", "192.0.2.3")


async def test_error_in_a_folded_field_is_shown(user: User, cli: Cli) -> None:
    await run(cli, "record", "add", f"www.{user.domain}", "A", "192.0.2.1", "--weight", "192.0.2.1=5")
    await user.click("Add record")
    await user.fill(name="www", values="192.0.2.2")
    await user.click("Save")
    await user.sees("192.0.2.2 has no weight", "#weights-hint:visible")
    await user.fill(name="new", backup="nowhere")
    await user.click("Save")
    await user.sees("IPv4 address", "#backup-hint:visible")


async def test_unsaved_input_does_not_hide_a_later_change_of_another_field(user: User, cli: Cli) -> None:
    await load(user, cli, "nas 60 A 192.0.2.1\n")
    await user.click("Edit nas A")
    await user.fill(comment="In the cellar", ttl="120")
    await user.click("Add record")
    await run(cli, "record", "set", f"nas.{user.domain}", "A", "192.0.2.2", "--ttl", "180")
    await user.click("Edit nas A")
    await expect(user.page.locator("#comment")).to_have_value("In the cellar")
    await expect(user.page.locator("#values")).to_have_value("192.0.2.2")
    await user.click("Save")
    await user.sees("Someone else has changed this field too", "#ttl-hint")


@on_each_screen
@for_each_writer
async def test_import_lists_every_mistake_and_starts_with_its_button(user: User) -> None:
    page, soa = user.page, "@ 60 SOA ns.example.net. admin.example.net. 77 2 3 4 5\n@ 60 NS ns.example.net.\n"
    text = soa + "a 60 A 192.0.2.500\nb 60 A 192.0.2.1\nc 60 MX nowhere\n_dmarc 60 TXT v=DMARC1; p=reject\n"
    await user.click("Import")
    await user.fill(text=text)
    await user.click("Preview")
    await expect(page.locator(".mistakes a")).to_have_text(["Line 3", "Line 5", "Line 6"])
    await look(user, "mistakes")
    await user.audit("3 mistakes")
    await user.click("Line 5")
    assert (
        await page.locator("#text").evaluate("e => e.value.slice(e.selectionStart, e.selectionEnd)")
        == "c 60 MX nowhere"
    )

    text = soa + "".join(f"h{each} 60 A 192.0.2.{each}\n" for each in range(1, 41))
    await user.fill(text=text)
    await user.click("Preview")
    await user.sees("40 record sets will change: 40 added")
    await look(user, "import")
    await expect(page.get_by_role("button", name="Apply")).to_be_in_viewport()
    for word in ("ZoneClass", "--"):
        await expect(page.locator("main")).not_to_contain_text(word)
    await page.go_back()
    await expect(page.locator("#text")).to_have_value(text)
    await user.click("Preview", "Apply")
    await user.resolves("h40", "192.0.2.40")
    await expect(page.locator("tr.changed")).to_have_count(40)


@on_each_screen
async def test_pasted_url_creates_its_domain(user: User, namespace: str) -> None:
    await user.click("Zones", "Create zone")
    await user.fill(zone=f"https://Shop-{user.domain}:8443/cart?a=1")
    await user.page.get_by_text("Provider and namespace").click()
    await user.fill(namespace=namespace, **{"class": "class"})
    await look(user, "create")
    await user.click("Create zone")
    await user.sees(f"shop-{user.domain}", "h1")
