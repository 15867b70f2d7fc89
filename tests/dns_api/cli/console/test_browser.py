"""Each console flow in Chromium, confirmed with DNS queries and checked with axe."""

import asyncio
from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from tests.dns_api.cli.command import Cli, spawn
from tests.dns_api.cli.console.browser import TIMEOUT_MS, User, browser, page, role, screen, user
from tests.product.claim import claim
from tests.product.product import Product
from tests.support.objects import manifest, record_set, to_yaml, zone_class
from tools.polling import poll_until

__all__ = ["browser", "page", "role", "screen", "user"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process, pytest.mark.asyncio(loop_scope="module")]

OUT_OF_VIEW = """() => [...document.querySelectorAll("#records :is(.actions a, .tag, .badge)")]
    .filter(each => each.getBoundingClientRect().right > each.closest(".card").getBoundingClientRect().right)
    .map(each => each.outerHTML)"""


async def run(cli: Cli, *args: str, stdin: str | None = None) -> str:
    return await asyncio.to_thread(cli.ok, *args, stdin=stdin)


async def recorded(cli: Cli, value: str, count: int) -> None:
    await asyncio.to_thread(poll_until, lambda: cli.ok("zone", "history", "zone").count(value) >= count, "the history")


async def test_first_zone_and_api_outage(page: Page, tmp_path: Path) -> None:
    product = Product(tmp_path)
    user = User(page, (product.dns.host, product.dns.port), "home.example")
    try:
        product.start()
        with spawn("console", "--port=0", environment={"KUBECONFIG": str(product.kubeconfig)}) as console:
            address, token = console.stdout.read_until("console  ").split()[1].split("?token=")
            await page.goto(address)
            await user.fill(token=token)
            await user.click("Sign in", "Diagnostics")
            await user.sees("passed", "#summary")
            await user.sees("up to date")
            await user.click("Zones", "Create your first zone")
            await user.fill(zone="Home.Example.")
            await user.click("Create zone")
            await user.sees("Live", "#zone")
            await user.click("Settings")
            await user.sees("Move this zone")
            for unused in ("Sources", "Other namespaces"):
                await expect(page.locator("main")).not_to_contain_text(unused)
            await user.click("Records", "Add the first record")
            await user.fill(name="NAS", values="192.0.2.500", ttl="soon")
            await user.click("Save")
            await user.sees("192.0.2.500", "#values-hint")
            await user.audit("The TTL must be")
            await user.fill(values="192.0.2.5", ttl="1m")
            await user.click("Save")
            await user.resolves("nas", "192.0.2.5")

            product.stop()
            await page.wait_for_selector("#stale")
            await user.click("Show details")
            await user.sees("The API server is unavailable")
            product.start()
            await user.sees("192.0.2.5")
    finally:
        product.stop()


async def test_edit_conflict_trace_delete_and_rollback(user: User, cli: Cli) -> None:
    await run(cli, "record", "add", f"www.{user.domain}", "A", "192.0.2.1")
    await user.click("Edit www A")
    await user.fill(values="192.0.2.3")
    await run(cli, "record", "set", f"www.{user.domain}", "A", "192.0.2.2")
    await user.click("Save")
    await user.sees("someone else changed the same field")
    await user.resolves("www", "192.0.2.2")
    await user.click("Save")
    await user.resolves("www", "192.0.2.3")
    await user.click("www")
    await user.audit("Clients that look up")
    await user.page.go_back()
    await recorded(cli, "192.0.2.3", 1)
    await user.click("Delete www A", "Delete")
    await user.resolves("www")
    await user.sees("No records yet")
    await recorded(cli, "192.0.2.3", 2)
    await user.click("History")
    await user.audit("in the console")
    await user.page.get_by_text("Roll back").first.click()
    await user.click("Apply")
    await user.resolves("www", "192.0.2.3")

    await expect(user.page.locator(".tabs")).not_to_contain_text("Withdrawals")
    await user.click("Settings", "Verify a withdrawal")
    await user.fill(name="www", address="192.0.2.3")
    await user.click("Start verification", "Waive")
    await user.fill(reason="Retired", reservation="/Service/default/web", uid="1234")
    await user.click("Create waiver")
    await user.sees("Ready:", "#withdrawals")
    await user.click("Records")
    await user.sees("Withdrawals", ".tabs")
    await user.click("Traffic")
    await user.sees("NOERROR")


@pytest.mark.parametrize(
    ("encoding", "served"),
    [("cp1252", r"Gr\252\223e"), ("utf-8-sig", r"Gr\195\188\195\159e"), ("utf-16", r"Gr\195\188\195\159e")],
)
async def test_chosen_file_gives_the_same_records_as_the_command(
    user: User, cli: Cli, served_zone: str, tmp_path: Path, encoding: str, served: str
) -> None:
    file = tmp_path / "saved on Windows.zone"
    file.write_bytes('hello 60 TXT "Grüße"\r\nwww 60 A 192.0.2.1\r\n'.encode(encoding))
    await user.click("Import")
    await user.page.set_input_files("#file", file)
    await expect(user.page.locator("[name=file]")).not_to_have_value("", timeout=TIMEOUT_MS)
    await user.click("Preview")
    if encoding == "cp1252":  # The form then has the file's text, which must stand for the same octets.
        await user.click("Back")
        await expect(user.page.locator("#text")).to_have_value(f'hello 60 TXT "{served}"\nwww 60 A 192.0.2.1\n')
        await user.page.set_input_files("#file", file)
        await expect(user.page.locator("[name=file]")).not_to_have_value("", timeout=TIMEOUT_MS)
        await user.click("Preview")
    await user.click("Apply")
    await user.resolves("www", "192.0.2.1")
    exported = await run(cli, "zone", "export", "zone")
    assert f'hello 60 IN TXT "{served}"' in exported
    await run(cli, "zone", "import", str(file), "--origin", served_zone, "--apply")
    assert await run(cli, "zone", "export", "zone") == exported


async def test_import_search_export_and_approval(user: User, cli: Cli) -> None:
    await user.click("Import")
    await user.fill(text="$INCLUDE /etc/passwd")
    await user.click("Preview")
    await user.sees("$INCLUDE", ".mistakes")
    await user.page.set_input_files(
        "#file",
        {"name": "db", "mimeType": "text/plain", "buffer": "$GENERATE 10-60 h$ 60 A 192.0.2.$".encode("utf-16")},
    )
    await expect(user.page.locator("#text")).to_have_value("", timeout=TIMEOUT_MS)
    await expect(user.page.locator("[name=file]")).not_to_have_value("", timeout=TIMEOUT_MS)
    await user.click("Preview", "Apply", "Next")
    await user.resolves("h60", "192.0.2.60")
    await user.sees("51–53 of 53")
    await user.fill(q="2.42")
    await user.sees("h42", "#records")
    async with user.page.expect_download() as download:
        await user.click("Export")
    assert "192.0.2.60" in (await (await download.value).path()).read_text()

    guarded = zone_class()
    guarded["spec"]["changeGuard"] = {"maxPercent": 1}
    await run(cli, "apply", "-f", "-", stdin=to_yaml(guarded))
    await run(cli, "wait", "zoneclass/class", "--for", "condition=Accepted")
    await run(cli, "wait", "zone,rrset")
    await user.click("Edit h42 A")
    await user.fill(values="198.51.100.1")
    await user.click("Save")
    await user.sees("The change guard will block")
    await user.click("Apply")
    await user.page.click("#problem-list summary")
    await user.click("Review")
    await user.sees("192.0.2.42", "del")
    await user.resolves("h42", "192.0.2.42")
    await user.click("Approve")
    await user.resolves("h42", "198.51.100.1")


async def test_markup_is_inert(user: User, cli: Cli) -> None:
    markup = "</textarea><img id=injected src=x onerror=window.ran=1>"
    await user.page.emulate_media(color_scheme="dark")
    await user.click("Add record")
    await user.fill(name="text", type="TXT", values=markup)
    for step in ("Save", "Edit text TXT", "Save and disable", "Back", "Cancel"):
        await user.click(step)
        await user.sees(markup)
        assert await user.page.locator("#injected").count() == 0
    await user.resolves("text", f'"{markup}"', kind="TXT")
    inline = (
        "document.head.append(Object.assign(document.createElement('script'), {text: 'window.ran = 1'})), window.ran"
    )
    assert await user.page.evaluate(inline) is None

    spec = {"hostnames": [f"app.{user.domain}"], "targets": [{"type": "IPAddress", "value": "192.0.2.9"}]}
    source = manifest("EndpointRecordSet", "app", spec) | {"apiVersion": ENDPOINT_RECORD_SETS.api_version}
    flux = record_set("git", labels={"kustomize.toolkit.fluxcd.io/name": "dns"})
    await run(cli, "apply", "-f", "-", stdin=to_yaml(source, flux, record_set("copy", owner="git")))
    for text in ("Read-only", "Flux", "Record set conflict"):
        await user.sees(text, "#records")
    await user.page.click("#problem-list summary")
    await user.audit("Fix:")


async def test_separate_fields_and_selection(user: User) -> None:
    page = user.page
    await user.click("Add record")
    await user.fill(name="mail", type="MX")
    await page.get_by_label("Mail server").fill("mx1.example.net")
    await user.click("Add another value")
    await page.get_by_label("Priority").last.fill("20")
    await page.get_by_label("Mail server").last.fill("mx2.example.net")
    await user.audit("Priority")
    await user.click("Save", "Apply")
    await user.resolves("mail", "10 mx1.example.net.", "20 mx2.example.net.", kind="MX")
    await user.click("Edit mail MX", "Remove", "Save", "Apply")
    await user.resolves("mail", "10 mx1.example.net.", kind="MX")
    for name in ("a", "b"):
        await user.click("Add record")
        await user.fill(name=name, type="CAA")
        await page.get_by_label("Value", exact=True).fill("ca.test; a=b")
        await user.click("Save")
        await user.resolves(name, '0 issue "ca.test; a=b"', kind="CAA")

    await page.get_by_label("Select all 3 record sets").check()
    await user.audit("3 selected")
    await page.get_by_label("Select a CAA").uncheck()
    await user.fill(ttl="1h")
    await user.click("Set TTL")
    await user.sees("2 record sets will change")
    await user.click("Apply")
    await user.fill(type="CAA")
    await page.get_by_label("Select all 2 matching record sets").check()
    await user.click("Delete selected", "Delete")
    await user.resolves("a", kind="CAA")
    await user.resolves("b", kind="CAA")
    await user.fill(type="MX")
    await user.sees("3600", "tr:has-text('mx1')")


async def test_unchecked_and_included_records_at_desktop_and_phone_width(user: User, cli: Cli, tmp_path: Path) -> None:
    page, www = user.page, f"www.{user.domain}"
    routing = ("--health-check=tcp://:8080", "--backup=10.0.0.73", "--weight=10.0.0.71=20", "--weight=10.0.0.72=80")
    await run(cli, "record", "set", www, "A", "10.0.0.71", "10.0.0.72", *routing)
    await run(cli, "record", "set", f"a-rather-long-name.for-a-phone.{user.domain}", "AAAA", "2001:db8::1")
    await page.reload()
    await user.sees("set health-check-networks to", "#problems")
    await user.sees("10.0.0.72 (weight 80, 80%)", "#records")
    for width in (1280, 960, 390):
        await page.set_viewport_size({"width": width, "height": 900})
        await page.screenshot(path=tmp_path / f"records-{width}.png", full_page=True)
        assert await page.evaluate(OUT_OF_VIEW) == []

    view = ("--name=inner", "--server-group=inner", f"--name-server=ns.{user.domain}=192.0.2.53", "--no-wait")
    await run(cli, "zone", "create", user.domain, *view)
    await run(cli, "zone", "include", "inner", "zone", "--no-wait")
    await page.goto(page.url.removesuffix("zone") + "inner")
    await user.click("Override a-rather-long-name.for-a-phone AAAA")
    await expect(page.locator("[name=values]")).to_have_value("2001:db8::1")
    await page.screenshot(path=tmp_path / "override.png", full_page=True)
    await user.fill(values="2001:db8::2")
    await user.click("Save")
    await user.sees("2001:db8::2", "tr.changed")
    await user.sees("Manual", "tr.changed")


async def test_problems_take_one_line_until_a_rename_repairs_them(user: User, cli: Cli) -> None:
    page = user.page
    aliases = [claim(name, "CNAME", f"nas.{user.domain}").manifest() for name in "abcd"]
    await run(cli, "apply", "-f", "-", stdin=to_yaml(*aliases, record_set("nsa")))
    await user.sees("4 problems", "#problems")
    for width in (390, 1280):
        await page.set_viewport_size({"width": width, "height": 720})
        assert await page.evaluate("document.querySelector('#problem-list').offsetHeight") < 50
    await page.click("#problem-list summary")
    await run(cli, "record", "delete", f"d.{user.domain}", "CNAME")
    await user.sees("3 problems", "#problems")
    await expect(page.get_by_text("Fix:").first).to_be_visible()  # The refresh has left the list open.

    await user.click("Edit nsa A")
    await user.fill(name="a")
    await user.click("Save")
    await user.sees("already exists", "#name-hint")
    await user.fill(name="nas")
    await user.click("Save", "Rename")
    await user.resolves("nas", "192.0.2.1")
    await user.resolves("nsa")
    await expect(page.locator("#problem-list")).to_have_count(0, timeout=TIMEOUT_MS)


async def test_broken_record_is_marked_until_it_is_repaired(user: User, cli: Cli) -> None:
    await user.page.keyboard.press("Tab")
    await expect(user.page.locator(".skip:focus")).to_be_in_viewport()
    await user.page.keyboard.press("Enter")
    await expect(user.page.locator("main")).to_be_focused()
    await run(cli, "record", "add", f"wiki.{user.domain}", "CNAME", "nas")
    await user.sees("Broken", "#records")
    await user.audit("Degraded")
    await run(cli, "record", "add", f"nas.{user.domain}", "A", "192.0.2.5")
    await user.sees("Live", "#zone")


async def test_history_of_all_zones_undoes_an_action_in_both(user: User, cli: Cli) -> None:
    other = f"other-{user.domain}"
    await run(cli, "zone", "create", other)
    for domain in (user.domain, other):
        await run(cli, "record", "add", f"db.{domain}", "A", "198.51.100.41")
    await run(cli, "record", "replace", "198.51.100.41", "198.51.100.42", "--yes", "--message", "<b>OPS-7</b>")
    await recorded(cli, "OPS-7", 1)
    await user.page.get_by_role("navigation", name="Main").get_by_role("link", name="History").click()
    await user.audit("<b>OPS-7</b>")
    await user.page.get_by_role("row").filter(has_text="OPS-7").get_by_role("link", name="Undo").click()
    await user.audit("in 2 zones")
    await user.click("Undo")
    await user.resolves("db", "198.51.100.41")
    assert "198.51.100.41" in await run(cli, "record", "list", other)


async def test_message_offers_to_undo_the_change(user: User, cli: Cli) -> None:
    for name in ("one", "two"):
        await run(cli, "record", "add", f"{name}.{user.domain}", "A", "192.0.2.8", "--comment", f"Host {name}")
    await user.page.reload()
    for checkbox in await user.page.locator('input[name^="select:"]').all():
        await checkbox.check()
    await user.click("Delete selected", "Delete")
    await user.audit("Deleted 2 record sets")
    await user.resolves("one")

    await user.page.get_by_role("status").get_by_role("link", name="Undo").click()
    await user.sees("Undo of revision")
    await user.resolves("one")  # The link only shows the plan.
    await user.click("Undo")
    for name in ("one", "two"):
        await user.resolves(name, "192.0.2.8")
        await user.sees(f"Host {name}")
