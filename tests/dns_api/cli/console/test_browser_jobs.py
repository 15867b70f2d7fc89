"""Jobs that must be possible from start to finish in Chromium, with only the buttons that the role can use."""

import asyncio
import re
import shlex
from dataclasses import replace
from pathlib import Path

import pytest
from playwright.async_api import Locator, expect

from tests.dns_api.cli.console.browser import TIMEOUT_MS, User, browser
from tests.dns_api.cli.console.windows import MESSAGE, WRITERS, Office, office

__all__ = ["browser", "office"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process, pytest.mark.asyncio(loop_scope="module")]
expect.set_options(timeout=TIMEOUT_MS)


async def freeze_record_of_team(office: Office) -> str:
    """Publish `shop A` for a team, and take its grant away. Return the team's namespace."""
    team, zone = f"{office.namespace}-shop", f"{office.namespace}/zone"
    await office.run("apply", "-f", "-", stdin=f"{{apiVersion: v1, kind: Namespace, metadata: {{name: {team}}}}}")
    await office.run("zone", "grant", zone, team, "shop", "--yes")
    await office.run("record", "add", f"shop.{office.domain}", "A", "192.0.2.7", "--zone", zone, "-n", team)
    await office.run("zone", "grant", zone, team, "shop", "--remove", "--yes")
    return team


def control(user: User, name: str) -> Locator:
    return user.page.locator(f'main :is(a, button):text-is("{name}")')


async def test_owner_gives_names_and_a_token_to_a_team_that_has_no_namespace_yet(office: Office) -> None:
    owner, team = await office.sign_in("owner"), f"{office.namespace}-new"
    await owner.click("Grants")
    await owner.fill(namespace=team, name="shop")
    await owner.click("Review")
    await owner.sees(f"This also creates the namespace {team}")
    await owner.click("Grant")
    await owner.sees(f"the namespace {team}", MESSAGE)
    await owner.click(f"Create a token for {team}")
    await owner.fill(name=team)
    await owner.click("Create token")
    office.tokens["team"] = await owner.page.locator("#token").inner_text()

    member = await office.sign_in("team")
    await member.click("Add record")
    await member.fill(name="shop", values="192.0.2.7")
    await member.click("Save", "Apply")
    await member.resolves("shop", "192.0.2.7")


async def test_problem_of_a_frozen_record_lets_the_owner_grant_the_name_again(office: Office) -> None:
    team = await freeze_record_of_team(office)
    created = await office.run("token", "create", team, "--role", "edit", "-n", team)
    office.tokens["team"] = re.search(r"token: (\S+)", created)[1]
    member, user = await office.sign_in("team"), await office.sign_in("owner")
    for each in (member, user):
        await each.page.locator("#problems summary").click()
        await each.sees(f"Namespace {team} has no grant for shop A, so the record is frozen", "#problems")
        await expect(each.page.locator("#problems")).not_to_contain_text("dns-api")
    await expect(control(member, "Grant the name")).to_have_count(0)
    await user.click("Grant the name")
    await expect(user.page.locator("[name^=type-]:checked")).to_have_count(1)
    await user.click("Review", "Grant", "Records")
    await expect(user.page.locator("#problems")).to_be_empty()


async def test_command_that_restores_a_deleted_zone_stays_and_works(office: Office, tmp_path: Path) -> None:
    await office.load("www 60 A 192.0.2.1\n")
    team = await freeze_record_of_team(office)
    user = await office.sign_in("owner")
    other = await office.second_window(user)
    await other.click("Zones")
    await user.click("Settings", "Delete zone")
    await user.sees(f"does not publish frozen records again until the zone allows them: shop.{office.domain} A")
    async with user.page.expect_download() as started:
        await user.click("Download backup")
    download = await started.value
    await download.save_as(tmp_path / download.suggested_filename)
    await user.fill(**{"typed-name": office.domain})
    await user.click("Delete zone")
    await user.sees("To get the zone back", MESSAGE)
    await user.page.reload()
    await user.audit("To get the zone back")
    await other.page.reload()
    await expect(other.page.locator(MESSAGE)).to_have_count(0)

    _, verb, file, *flags = shlex.split(await user.page.locator("#result-command").inner_text())
    await asyncio.to_thread(replace(office.cli, namespace=None).run, verb, str(tmp_path / file), *flags)
    await user.resolves("www", "192.0.2.1")
    await user.resolves("shop")
    await office.run("zone", "grant", f"{office.namespace}/zone", team, "shop", "--yes")
    await user.resolves("shop", "192.0.2.7")


@pytest.mark.parametrize("who", WRITERS)
async def test_rename_offers_to_update_the_records_that_point_at_the_name(office: Office, who: str) -> None:
    await office.load("mail 60 A 192.0.2.1\n@ 60 MX 10 mail\n@ 60 MX 20 mx.example.net.\nimap 90 CNAME mail\n")
    user = await office.sign_in(who)
    await user.click("Delete mail A")
    await user.sees(f"MX: it would lose its target mail.{office.domain}", "#editor")
    await expect(user.page.locator("#editor")).not_to_contain_text("create it")
    await user.click("Cancel", "Edit mail A")
    await user.fill(name="smtp")
    await user.click("Save", "Also update 2 records pointing at mail", "Leave the other records unchanged")
    await user.sees("would lose its target", "#editor")
    await user.click("Also update 2 records pointing at mail")
    await user.sees("1 added, 2 edited, 1 deleted", "#editor")
    await expect(user.page.locator("#editor .notice")).to_have_count(0)
    await user.click("Rename")
    await user.resolves("imap", f"smtp.{office.domain}.", kind="CNAME")
    await user.resolves("mail")
    await user.sees(f"10 smtp.{office.domain}", "#rows")
    await user.sees("20 mx.example.net", "#rows")

    await user.click("Undo", "Undo")
    await user.resolves("imap", f"mail.{office.domain}.", kind="CNAME")
    await user.resolves("mail", "192.0.2.1")


async def test_rename_updates_aliases_and_other_zones_but_not_another_view(office: Office) -> None:
    domain, other = office.domain, f"other-{office.domain}"
    await office.load("app 60 A 192.0.2.1\napp 60 AAAA 2001:db8::1\n")
    await office.run("record", "add", f"web.{domain}", "ALIAS", "app")
    await office.run("record", "add", f"al.{domain}", "ALIAS", "web")
    await office.run("zone", "create", other)
    await office.run("record", "add", f"www.{other}", "CNAME", f"web.{domain}.")
    view = ["--name", "inside", "--server-group", "inside", "--name-server", "ns.example.net", "--no-wait", "--yes"]
    await office.run("zone", "create", domain, *view)
    inside = ["--zone", f"{office.namespace}/inside", "--no-wait"]
    await office.run("record", "add", f"go.{domain}", "CNAME", f"web.{domain}.", *inside)
    user = await office.sign_in("owner")
    await user.click("Edit web ALIAS")
    await user.fill(name="site")
    await user.click("Save", "Also update 3 records pointing at web")
    await expect(user.page.locator("#editor")).not_to_contain_text(f"go.{domain}")
    await user.click("Rename")
    await user.resolves("web")
    await user.resolves("al", "2001:db8::1", kind="AAAA")
    await User(user.page, user.server, other).resolves("www", f"site.{domain}.", kind="CNAME")


async def test_admin_of_a_namespace_creates_a_zone_with_the_default_form(office: Office) -> None:
    office.namespace = team = f"{office.namespace}-team"
    await office.token("namespace")
    user = await office.sign_in("namespace")
    await user.click("Zones")
    await user.sees("Ask the owner to create a zone for you")
    await expect(control(user, "Create zone")).to_have_count(0)

    await office.run("zone", "create", f"first-{office.domain}", "-n", team)
    await user.page.reload()
    await user.click("Create zone")
    await expect(user.page.locator("[name=dnssec], [name=catalog], [name=servers]")).to_have_count(0)
    user.domain = f"second-{office.domain}"
    await user.fill(zone=user.domain)
    await user.click("Create zone")
    await user.sees(f"with the shared settings {team}/first-")
    await user.click("Create zone", "Add record")
    await user.fill(name="www", values="192.0.2.1")
    await user.click("Save")
    await user.resolves("www", "192.0.2.1")


async def test_admin_of_a_zone_is_offered_to_revoke_only_the_keys_of_that_zone(office: Office) -> None:
    other = f"other-{office.domain}"
    await office.run("zone", "create", other)
    owner = await office.sign_in("owner")
    await owner.click("Update keys")
    await owner.fill(name="wide", names="home", zones=other)
    await owner.click("Create key")
    await owner.sees(f"It can change names home and all types in {office.domain}")
    await owner.click("Done")
    await owner.fill(name="narrow")
    await owner.click("Create key")

    admin = await office.sign_in("admin")
    for page in ("Keys", "Update keys"):
        await admin.click(page)
        await admin.sees("Ask an admin of the namespace", "#keys")
        await expect(admin.page.locator("#keys .actions a")).to_have_count(1)
        await admin.page.go_back()
    await admin.click("Keys", "Revoke narrow", "Revoke key")
    await admin.sees("Revoked the key narrow", MESSAGE)


@pytest.mark.parametrize("who", ["admin", "edit", "view"])
async def test_diagnostics_has_no_button_that_opens_diagnostics(office: Office, who: str) -> None:
    user = await office.sign_in(who)
    await user.click("Diagnostics")
    await user.sees("Ask the server's owner to run dns-api doctor")
    await expect(control(user, "Open Diagnostics")).to_have_count(0)
