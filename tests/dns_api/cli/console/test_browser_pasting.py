"""What people paste into the console, its wording, and the export of disabled records, in Chromium."""

import asyncio
import re
from pathlib import Path

import pytest
from playwright.async_api import Locator, expect

from tests.controllers.providers.rfc2136.servers import Bind
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.browser import TIMEOUT_MS, User, browser, on_each_screen, page, role, screen, user
from tests.dns_api.cli.console.session import JARGON
from tests.support.name_servers import HOST

__all__ = ["browser", "page", "role", "screen", "user"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process, pytest.mark.asyncio(loop_scope="module")]
for_each_writer = pytest.mark.parametrize("role", ["owner", "admin", "edit"])
expect.set_options(timeout=TIMEOUT_MS)

STRINGS = '"v=DKIM1; k=ed25519; "', f'"p={"A" * 43}="'
DKIM = "( {}\n\t  {} )  ; ----- DKIM key default".format(*STRINGS)
INTERNAL = re.compile(rf"{JARGON.pattern}|RecordSet|dns-api-\w|\bEOL\b|routing\.|healthCheck|input should")


async def run(cli: Cli, *args: str, stdin: str | None = None) -> str:
    return await asyncio.to_thread(cli.ok, *args, stdin=stdin)


async def load(user: User, cli: Cli, text: str) -> None:
    await run(cli, "zone", "import", "-", "--origin", user.domain, "--apply", "--yes", stdin=text)
    await user.page.reload()


async def paste(field: Locator, text: str) -> None:
    await field.page.evaluate("text => navigator.clipboard.writeText(text)", text)
    await field.focus()
    await field.page.keyboard.press("Control+V")


async def reads_plainly(user: User, text: str) -> None:
    await user.sees(text)
    shown = await user.page.locator("main").inner_text()
    assert not INTERNAL.search(shown), shown


@for_each_writer
async def test_export_keeps_a_disabled_record_and_an_import_restores_it(user: User, cli: Cli) -> None:
    await load(user, cli, "old 120 A 192.0.2.1 ; in the cellar\nwww 300 A 192.0.2.2\n")
    await user.click("Disable old A", "Disable")
    await user.resolves("old")
    async with user.page.expect_download() as download:
        await user.page.get_by_role("link", name="Export").click()
    exported = (await (await download.value).path()).read_text()
    assert "\n; disabled: old 120 IN A 192.0.2.1 ; in the cellar\n" in exported

    await user.click("Delete old A", "Delete", "Import")
    await user.fill(text=f"\ufeff{exported}; gone 300 IN A 192.0.2.3\n")
    await user.click("Preview")
    await user.sees("1 record set will change")
    await user.sees("120 192.0.2.1 (disabled)")
    await user.click("Apply")
    await user.sees("in the cellar", "tr.disabled")
    await user.resolves("old")
    await user.click("Enable old A")
    await user.resolves("old", "192.0.2.1")


@for_each_writer
async def test_dkim_key_is_pasted_as_a_value_or_as_a_whole_record(user: User) -> None:
    await user.click("Add record")
    await user.fill(name="a._domainkey", type="TXT")
    await paste(user.page.locator("#values"), f"\ufeff{DKIM}")
    await user.click("Save")
    await user.resolves("a._domainkey", " ".join(STRINGS), kind="TXT")
    await user.click("Add record")
    await paste(user.page.locator("#name"), f"b._domainkey\tIN\tTXT\t{DKIM}\n")
    await user.click("Save")
    await user.resolves("b._domainkey", " ".join(STRINGS), kind="TXT")


@pytest.mark.parametrize(
    ("kind", "label", "values"),
    [
        ("MX", "Mail server", ["20 mail.other.example."]),
        ("MX", "Priority", ["1 a.other.example.", "5 b.other.example."]),
        ("SRV", "Target", ["1 2 5060 sip.other.example."]),
        ("CAA", "Value", ['0 iodef "mailto:a@other.example"', '0 issuewild ""']),
    ],
)
async def test_whole_values_are_pasted_into_one_field(user: User, kind: str, label: str, values: list[str]) -> None:
    await user.click("Add record")
    await user.fill(name="_a._tcp", type=kind)
    await paste(user.page.locator("#value-fields").get_by_label(label), "\n".join(values))
    await expect(user.page.locator("#value-fields .row")).to_have_count(len(values))
    await user.click("Save", *(["Apply"] if kind == "MX" else []))
    await user.resolves("_a._tcp", *values, kind=kind)


async def test_whole_value_is_typed_into_the_last_field(user: User) -> None:
    await user.click("Add record")
    await user.fill(name="m", type="MX")
    await user.page.get_by_label("Mail server").press_sequentially("20 mail.other.example\n")
    await user.click("Apply")
    await user.resolves("m", "20 mail.other.example.", kind="MX")


async def test_empty_caa_value_is_kept_and_an_empty_ttl_is_the_default(user: User, cli: Cli) -> None:
    await load(user, cli, 'c 77 CAA 0 issuewild ""\nc 77 CAA 0 issue "ca.example"\n')
    await user.click("Edit c CAA")
    await user.fill(ttl="")
    await user.page.get_by_label("Value", exact=True).first.fill("other.example")
    await user.click("Add another value")
    await expect(user.page.locator("#value-fields input:invalid")).to_have_count(1)
    await user.click("Remove", "Save")
    await user.resolves("c", '0 issue "other.example"', '0 issuewild ""', kind="CAA")
    await expect(user.page.locator("tr.changed [data-label=TTL]")).to_have_text("300")


@on_each_screen
async def test_selected_rows_that_a_search_hides_are_counted_apart(user: User, cli: Cli) -> None:
    await load(user, cli, "one 60 A 192.0.2.1\ntwo 60 A 192.0.2.2\nthree 60 A 192.0.2.3\n")
    await user.page.get_by_label("Select all 3 record sets").check()
    await expect(user.page.locator("#selected")).to_have_text("3 selected")
    await user.page.get_by_label("Search records").fill("two")
    await expect(user.page.locator("#selected")).to_have_text("3 selected, 2 not shown")
    assert await user.page.evaluate("document.documentElement.scrollWidth <= innerWidth")


@pytest.mark.parametrize("role", ["owner", "view"])
async def test_internationalized_names_have_both_forms(user: User, cli: Cli, namespace: str) -> None:
    domain, ascii_domain = f"bücher.{user.domain}.example", f"xn--bcher-kva.{user.domain}.example"
    await run(cli, "zone", "create", domain, "--name-server=ns.other.example")
    await run(cli, "record", "add", f"café.{domain}", "CNAME", "münchen.example.")
    assert domain in await run(cli, "zone", "list")
    assert f"café.{domain}" in await run(cli, "record", "list", "--zone", domain)
    await user.page.get_by_role("link", name="Zones", exact=True).click()
    await user.sees(domain)
    await user.click(ascii_domain)
    for text in (ascii_domain, domain):
        await user.sees(text, "#zone")
    for text in ("xn--caf-dma", "café", "xn--mnchen-3ya.example.", "münchen.example."):
        await user.sees(text, "#rows")
    await user.audit("café")
    await user.click("History")
    await user.sees("café", ".history")


@pytest.mark.parametrize("screen", ["phone"])
async def test_new_zone_on_a_phone_starts_with_its_first_record(user: User) -> None:
    await expect(user.page.get_by_role("link", name="Add the first record")).to_be_in_viewport(ratio=1)
    name = user.page.locator("#delegation .name").first
    assert await name.evaluate("cell => cell.offsetWidth / cell.parentNode.offsetWidth") > 0.85


async def test_weights_and_their_errors(user: User) -> None:
    await user.click("Add record")
    await user.page.get_by_text("Failover and weights").click()
    await user.fill(name="w", values="192.0.2.5", backup="192.0.2.6")
    await user.click("Save")
    await user.sees("A backup needs a health check", "#backup-hint")
    await user.fill(backup="", weights="192.0.2.5=800")
    await user.click("Save")
    await reads_plainly(user, "A weight must be at most 255")
    await user.fill(weights="192.0.2.5=80")
    await user.click("Save", "Edit w A")
    await expect(user.page.locator("#weights")).to_have_value("192.0.2.5=80")


async def test_import_and_undo_use_plain_words(user: User, cli: Cli) -> None:
    await user.click("Import")
    await user.fill(text="a 60 A 192.0.2.1 192.0.2.2\n")
    await user.click("Preview")
    await reads_plainly(user, 'unexpected "192.0.2.2" after the value')
    await user.fill(text=f"a 60 A 192.0.2.1\nb.{user.domain} 60 CNAME other.\n")
    await user.click("Preview")
    await reads_plainly(user, "relative to the zone")
    await user.click("Apply", "Delete a A", "Delete")
    await user.resolves("a")
    await run(cli, "record", "add", f"a.{user.domain}", "CNAME", "other.example.")
    await user.click("History", "Undo #3")
    await reads_plainly(user, "made with the command")
    await user.click("History", "Undo #2")
    await reads_plainly(user, "the name now has another CNAME record")


async def test_refused_transfer_is_about_the_primary(user: User, cli: Cli, tmp_path: Path) -> None:
    domain, bind = f"copy-{user.domain}", Bind(tmp_path)
    try:
        await asyncio.to_thread(bind.add_zone, domain)
        create = "zone", "create", domain, f"--primary={HOST}:{bind.port}", "--name-server=ns.other.example"
        await run(cli, *create, "--no-wait")
        await user.page.get_by_role("link", name="Zones", exact=True).click()
        await user.click(domain)
        await user.sees("Provider access denied", "#problems")
        await user.sees("Check that the primary runs and allows the transfer", "#problems")
        await run(cli, "zone", "delete", domain, "--yes")
    finally:
        bind.stop()
