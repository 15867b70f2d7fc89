"""Fixes, roles, risky actions, fields and traffic in Chromium, on a desktop and on a phone."""

import asyncio
import json
import re
from typing import Any

import dns.dnssec
import dns.message
import dns.query
import dns.rdata
import pytest
from playwright.async_api import Page, expect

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
from tests.support.objects import new_namespace, record_set, to_yaml, zone_class
from tools.polling import poll_until

__all__ = ["browser", "page", "role", "screen", "user"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process, pytest.mark.asyncio(loop_scope="module")]


async def run(cli: Cli, *args: str, stdin: str | None = None) -> str:
    return await asyncio.to_thread(cli.ok, *args, stdin=stdin)


async def stored(cli: Cli, kind: str, name: str) -> dict[str, Any]:
    return json.loads(await run(cli, "get", kind, name, "-o", "json"))


async def type_in_fields(page: Page, first: str, second: str) -> None:
    await page.keyboard.type(first)
    await page.keyboard.press("Tab")
    await page.keyboard.type(second)


async def copied(user: User, what: str) -> str:
    await user.click(f"Copy {what}")
    await expect(user.page.locator(f'[aria-label="Copied {what}"]').last).to_have_text("Copied")
    return await user.page.evaluate("navigator.clipboard.readText()")


async def downloaded(user: User, what: str) -> tuple[str, str]:
    async with user.page.expect_download() as download:
        await user.click(f"Download {what}")
    file = await download.value
    return file.suggested_filename, (await file.path()).read_text()


@on_each_screen
@for_each_role
async def test_the_button_of_a_problem_opens_its_fix(user: User, cli: Cli, role: str) -> None:
    page, www, app = user.page, f"www.{user.domain}", f"app.{user.domain}"
    await run(cli, "record", "add", app, "A", "192.0.2.1")
    await run(cli, "record", "add", www, "CNAME", "apq")
    await user.click("Trace")
    await user.fill(name=www)
    await page.keyboard.press("Enter")
    await user.sees(f"apq.{user.domain}", "#conclusion h2")
    await user.sees("does not exist", "#conclusion h2")
    await expect(page.locator("main")).not_to_contain_text("dns-api record")
    if role == "view":
        await expect(page.locator("#conclusion a")).to_have_count(0)
        return
    await page.get_by_role("link", name=f"Change {www} to {app}").press("Enter")
    await expect(page.locator("[name=values]").last).to_have_value(f"{app}.")
    await user.resolves("www", f"apq.{user.domain}.", kind="CNAME")
    await page.locator("form:has([name=values]) button.primary").last.press("Enter")
    await user.resolves("www", f"{app}.", kind="CNAME")


@on_each_screen
@pytest.mark.parametrize("role", ["edit", "view"])
async def test_line_of_a_kubeconfig_signs_in_and_refusals_are_sentences(
    page: Page, screen: str, url: str, cli: Cli, namespace: str, served_zone: str, role: str
) -> None:
    kubeconfig = await run(cli, "token", "create", namespace, f"--role={role}", "--api=127.0.0.1")
    path = f"/zones/{namespace}/zone/settings?soa=1"
    await page.goto(f"{url.partition('/?')[0]}/0123456789abcdef{path}")
    for text in ("wrong", re.findall(".*token: .*", kubeconfig)[0]):
        await page.get_by_label("Token").fill(text)
        await page.keyboard.press("Enter")
        await page.wait_for_selector("[aria-invalid]" if text == "wrong" else ".tabs")
    assert page.url.endswith(path)
    await expect(page.get_by_label("Host name").first).to_be_disabled()
    await expect(page.locator("main button, main .danger")).to_have_count(0)
    zone = page.url.removesuffix("/settings?soa=1")
    for forbidden in ("delete", "dnssec?dnssec=on", "dnssec?export=1"):
        assert (await page.goto(f"{zone}/{forbidden}")).status == 403
        await expect(page.locator("main")).to_contain_text("Your role does not let you")


@on_each_screen
async def test_name_servers_and_transfers_are_fields_and_their_plan_warns(user: User, cli: Cli) -> None:
    page, before = user.page, (await stored(cli, "zoneclass", "class"))["spec"]["parameters"]
    await user.click("Settings")
    await page.get_by_role("button", name="Add a name server").press("Enter")
    await type_in_fields(page, f"ns9.{user.domain}", "192.0.2.9, 2001:db8::9")
    await page.get_by_role("button", name="Add a secondary").press("Enter")
    await type_in_fields(page, "", "0.0.0.0/0\n")
    await user.sees("at your registrar too")
    await user.sees("lets anyone on the Internet copy every record")
    assert (await stored(cli, "zoneclass", "class"))["spec"]["parameters"] == before
    await user.click("Back")
    await expect(page.get_by_label("IP addresses").last).to_have_value("192.0.2.9, 2001:db8::9")
    await page.get_by_label("Allow by").select_option("TSIG key")
    await page.get_by_label("Address or key name").fill("copy")
    await user.click("Preview")
    await user.sees("key:copy")
    await expect(page.locator("main")).not_to_contain_text("anyone on the Internet")
    await user.click("Apply")
    await user.resolves("ns9", "2001:db8::9", kind="AAAA")


@on_each_screen
async def test_sources_are_fields(user: User, cli: Cli) -> None:
    page = user.page
    await run(cli, "zone", "sources", "zone", "--exclude-hostname", "(a|b)[0-9]", "--yes")
    await page.goto(f"{page.url}/sources")
    await page.get_by_role("button", name="Add a selector").first.click()
    await page.get_by_label("Kind").select_option("Ingress")
    await page.get_by_label("Ingress classes").fill("public, edge")
    await page.get_by_role("button", name="Add a rule").last.click()
    await page.get_by_role("combobox", name="The hostname").last.select_option("starts with")
    await page.get_by_label("Text").last.fill("test.")
    await user.fill(ttl="1m")
    await page.get_by_label("only in an Ingress's TLS section").check()
    await user.click("Save")
    await user.sees("Saved the settings", "body")
    sources = (await stored(cli, "zone", "zone"))["spec"]["sources"]
    assert sources == {
        "select": [{"kinds": ["Ingress"], "ingressClasses": ["public", "edge"]}],
        "hostnames": {"exclude": ["(a|b)[0-9]", r"test\..*"]},
        "defaults": {"ttl": 60},
        "ignoreIngressTLS": True,
    }
    await expect(page.get_by_role("combobox", name="The hostname").last).to_have_value("starts with")
    await expect(page.get_by_label("Text").last).to_have_value("test.")


@on_each_screen
async def test_names_are_granted_and_removed(user: User, cli: Cli, namespace: str) -> None:
    page, team = user.page, f"{namespace}-team"
    await run(cli, "apply", "-f", "-", stdin=to_yaml(new_namespace(team)))
    await page.reload()
    await user.click("Grants")
    await user.fill(namespace=team, name="sh op")
    await page.get_by_label("TXT", exact=True).uncheck()
    await user.click("Review")
    await expect(page.get_by_label("Name", exact=True)).to_have_attribute("aria-invalid", "true")
    await user.fill(name="Shop")
    await user.click("Review", "Back", "Review")
    await user.sees("shop, *.shop (A, AAAA, CNAME)")
    assert "allowedRecordSets" not in (await stored(cli, "zone", "zone"))["spec"]
    await user.click("Grant")
    await user.audit(f"every name below shop.{user.domain}")
    assert await page.evaluate("document.documentElement.scrollWidth <= innerWidth")

    await run(cli.in_namespace(team), "record", "add", f"api.shop.{user.domain}", "A", "192.0.2.1")
    await user.click(f"Remove *.shop from {team}")
    await user.sees(f"freezes api.shop.{user.domain} A of namespace {team}")
    await user.click("Remove")
    await expect(page.locator("tbody tr")).to_have_count(1)
    assert f"namespace {team}: shop (A, AAAA, CNAME)" in await run(cli, "zone", "show", "zone")


@for_each_role
async def test_only_an_admin_is_offered_to_change_grants(user: User, cli: Cli, role: str) -> None:
    await run(cli, "zone", "grant", "zone", "blog", "blog")
    await user.page.reload()
    await user.click("Grants")
    await user.sees(f"only blog.{user.domain}")
    await expect(user.page.locator("main form button")).to_have_count(2 if role == "owner" else 0)


@on_each_screen
async def test_unsharing_and_deleting_ask(user: User, cli: Cli, namespace: str) -> None:
    page, team, zone = user.page, f"{namespace}-team", user.page.url
    await run(cli, "zone", "set", "zone", "--allow-all-namespaces", "--yes")
    record = record_set("shop")
    record["metadata"]["namespace"], record["spec"]["zoneRef"]["namespace"] = team, namespace
    await run(cli.in_namespace(team), "apply", "-f", "-", stdin=to_yaml(new_namespace(team), record))
    await user.resolves("shop", "192.0.2.1")
    warning = f"freezes shop.{user.domain} A of namespace {team}"
    printed = await asyncio.to_thread(cli.run, "zone", "set", "zone", "--no-allow-all-namespaces", "--dry-run")
    assert warning in printed.stdout + printed.stderr
    await page.goto(f"{zone}/sharing")
    await page.get_by_label("Allow all namespaces").select_option("off")
    await user.click("Preview")
    await user.sees(warning)
    assert "allowedRecordSets" in (await stored(cli, "zone", "zone"))["spec"]

    await user.click("Cancel", "Settings", "Delete zone")
    await page.get_by_label("To confirm, type").fill("another.test")
    await user.click("Delete zone")
    await page.wait_for_selector("[aria-invalid]")
    await user.resolves("shop", "192.0.2.1")
    await page.get_by_label("To confirm, type").fill(user.domain)
    await user.click("Delete zone")
    await asyncio.to_thread(poll_until, lambda: user.domain not in cli.ok("zone", "list"), "the deletion")


@on_each_screen
async def test_ds_and_dnskey_can_be_copied_and_key_actions_ask(user: User, cli: Cli) -> None:
    page, quick = user.page, zone_class()
    quick["metadata"]["name"] = "quick"
    quick["spec"]["parameters"] |= {
        "negativeTTL": 1,
        "soa": {"ttl": 1},
        "dnssec": {"enabled": True, "propagationDelay": 0},
    }
    user.domain = f"signed-{user.domain}"
    await run(cli, "apply", "-f", "-", stdin=to_yaml(quick))
    await run(cli, "zone", "create", user.domain, "--zone-class=quick")
    await page.goto(page.url.removesuffix("zone") + user.domain)
    await user.click("DNSSEC")
    await user.sees("Enter the DS record below at your registrar")
    await expect(page.locator("#signing time").last).to_contain_text("GMT+9")
    ds = await copied(user, "the DS record")
    assert await downloaded(user, "the DS record") == (f"{user.domain}.ds", f"{ds}\n")
    await page.get_by_text("asks for the DNSKEY record").click()
    key = dns.rdata.from_text("IN", "DNSKEY", (await copied(user, "the DNSKEY record")).partition(" DNSKEY ")[2])
    assert dns.dnssec.make_ds(f"{user.domain}.", key, "SHA256") == dns.rdata.from_text("IN", "DS", ds.split(" DS ")[1])

    await user.click("Export private keys")
    await user.sees("can forge answers")
    await user.click("Back to DNSSEC", "Replace the KSK")
    await user.sees("replace the DS record at your registrar")
    await user.click("Cancel", "Stop signing")
    await user.sees(f"Remove the DS records of {user.domain} at your registrar")
    assert (await run(cli, "dnssec", "status", user.domain)).count(" KSK  ") == 1
    await user.click("Cancel", "Replace the KSK", "Start the rollover")
    await expect(page.locator("#signing tr", has_text="KSK")).to_have_count(2, timeout=TIMEOUT_MS)


@on_each_screen
async def test_token_and_key_can_be_copied_and_downloaded(user: User, cli: Cli, namespace: str) -> None:
    page = user.page
    await user.click("Update keys")
    await user.fill(name="Router", names=f"Home, nas.{user.domain}.", types="a AA")
    await user.click("Create key")
    await user.sees("'AA' is not a record type", "#types-hint")
    await user.fill(types="a, aaaa")
    await user.click("Create key")
    await user.sees("names home,nas and types A,AAAA")
    name, text = await downloaded(user, "the key")
    assert (name, text.strip()) == ("router.key", (await copied(user, "the key")).strip())
    assert "secret" in text

    await user.click("Tokens")
    await user.fill(name=namespace)
    await page.get_by_label("Zone", exact=True).select_option(f"{namespace}/zone")
    await page.get_by_text("single sign-on and API address").click()
    await user.fill(api="127.0.0.1")
    await user.click("Create token")
    await user.sees(f"view in zone {namespace}/zone")
    name, kubeconfig = await downloaded(user, "the kubeconfig")
    assert name == f"{namespace}.kubeconfig"
    assert await copied(user, "the token") in kubeconfig


@on_each_screen
async def test_traffic_says_what_is_asked(user: User, screen: str) -> None:
    page, (host, port) = user.page, user.server
    await user.click("Traffic")
    await user.sees("By zone")  # The queries come after the first sample.
    for _ in range(7):
        await asyncio.to_thread(dns.query.udp, dns.message.make_query(f"no.{user.domain}", "SRV"), host, 60, port)
    row = page.locator("#by-zone li", has_text=user.domain)
    await expect(row.locator("strong")).to_have_text("7", timeout=TIMEOUT_MS)
    await user.sees("SRV", "#by-type")
    await user.sees("NXDOMAIN", "#by-rcode")

    column = page.locator("#chart-rcode g:has(.warn)").last
    await (column.tap() if screen == "phone" else column.hover())
    await expect(page.locator("#tooltip li", has_text="NXDOMAIN")).to_have_text(re.compile(r"NXDOMAIN[\d.]*[1-9]"))
    await page.keyboard.press("Escape")
    await page.locator("#chart-type").focus()
    await user.sees("SRV", "#tooltip")
    last = await page.locator("#tooltip small").inner_text()
    await page.keyboard.press("ArrowLeft")
    await expect(page.locator("#tooltip small")).not_to_have_text(last)
