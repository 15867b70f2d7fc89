"""What belongs to one window in Chromium: the result of its request, its unsaved input, and its session."""

import asyncio

import pytest
from playwright.async_api import Route, expect

from tests.dns_api.cli.console.browser import TIMEOUT_MS, User, browser
from tests.dns_api.cli.console.windows import EVERYONE, MESSAGE, WRITERS, Office, office

__all__ = ["browser", "office"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process, pytest.mark.asyncio(loop_scope="module")]
expect.set_options(timeout=TIMEOUT_MS)


async def edit(user: User, name: str, /, **fields: str) -> None:
    await user.click(f"Edit {name} A")
    await user.fill(**fields)


async def has_marks(user: User, *names: str) -> None:
    fields = user.page.locator(".field:has(> .restored) [name]")
    await expect(fields).to_have_count(len(names))
    assert await fields.evaluate_all("all => all.map(each => each.name)") == list(names)


@pytest.mark.parametrize("who", WRITERS)
async def test_result_and_its_undo_reach_only_the_window_that_saved(office: Office, who: str) -> None:
    await office.load("a 60 A 192.0.2.1\nb 60 A 192.0.2.2\n")
    first = await office.sign_in(who)
    second = await office.second_window(first)
    is_saved, may_follow = asyncio.Event(), asyncio.Event()

    async def delay_redirect(route: Route) -> None:
        response = await route.fetch(max_redirects=0)
        if response.status == 303:
            is_saved.set()
            await may_follow.wait()
        await route.fulfill(response=response)

    # Between the first window's write and its request for the next page, the second window loads that page and saves.
    await edit(first, "a", values="192.0.2.11")
    await first.page.route("**/record", delay_redirect)
    saving = asyncio.create_task(first.click("Save"))
    await is_saved.wait()
    await second.page.reload()
    await expect(second.page.locator(MESSAGE)).to_have_count(0)
    await edit(second, "b", values="192.0.2.22")
    await second.click("Save")
    may_follow.set()
    await saving

    await first.sees(f"a.{office.domain}", MESSAGE)
    await second.sees(f"b.{office.domain}", MESSAGE)
    await first.click("Undo", "Undo")
    await first.resolves("a", "192.0.2.1")
    await first.resolves("b", "192.0.2.22")


async def test_request_without_an_answer_leaves_no_undo_of_an_older_change(office: Office) -> None:
    await office.load("a 60 A 192.0.2.1\n")
    user = await office.sign_in("owner")
    await edit(user, "a", values="192.0.2.2")
    await user.click("Save")
    await user.sees("Undo", MESSAGE)
    await edit(user, "a", values="192.0.2.3")
    await user.page.route("**/record", lambda route: route.abort())
    await user.click("Save")
    await user.sees("The console does not respond", "#editor")
    await expect(user.page.locator(MESSAGE)).to_have_count(0)


@pytest.mark.parametrize("who", WRITERS)
async def test_cancel_and_escape_discard_the_input(office: Office, who: str) -> None:
    await office.load("c 60 A 192.0.2.3\n")
    user = await office.sign_in(who)
    await edit(user, "c", values="192.0.2.66")
    await user.click("Cancel")
    await user.page.reload()
    await edit(user, "c", comment="Abandoned")
    await user.page.keyboard.press("Escape")
    await edit(user, "c", name="abandoned")
    await user.click("Save")
    await user.sees("Review the plan", "#editor")
    await user.click("Cancel")

    await edit(user, "c", ttl="120")
    await has_marks(user)
    await user.click("Save")
    await user.sees("120", "tr.changed")
    await user.resolves("c", "192.0.2.3")
    await expect(user.page.locator("#rows")).not_to_contain_text("bandoned", ignore_case=True)


async def test_restored_fields_of_a_record_are_marked(office: Office) -> None:
    await office.load("c 60 A 192.0.2.3\n")
    user = await office.sign_in("edit")
    await edit(user, "c", name="d", values="192.0.2.66")
    await user.click("Save", "Back")
    await has_marks(user, "name", "values")
    await user.click("History")
    await user.page.go_back()
    await expect(user.page.locator("#values")).to_have_value("192.0.2.66")
    await has_marks(user, "name", "values")
    await user.audit("Restored, not saved yet")
    await user.fill(ttl="soon")
    await user.click("Save")
    await user.sees("The TTL must be", "#ttl-hint")
    await has_marks(user, "name", "ttl", "values")
    await user.click("Cancel")
    await user.click("Edit c A")
    await expect(user.page.locator("#values")).to_have_value("192.0.2.3")


async def test_form_of_a_page_survives_back_but_not_cancel(office: Office) -> None:
    user = await office.sign_in("owner")
    await user.page.goto(f"{user.page.url}/settings?soa=1")
    field = user.page.locator("#soa-refresh")
    stored = await field.input_value()
    await field.fill("7777")
    await field.press("Enter")
    await user.sees("Review the plan")
    await user.click("Back")
    await has_marks(user, "soa-refresh")
    await field.press("Enter")
    await user.sees("Review the plan")
    await user.page.go_back()
    await expect(field).to_have_value("7777")
    await has_marks(user, "soa-refresh")
    await field.press("Enter")
    await user.sees("Review the plan")
    await user.click("Cancel")
    await expect(field).to_have_value(stored)
    await user.page.reload()
    await expect(field).to_have_value(stored)


async def test_forms_for_a_key_and_a_token_are_empty_after_done(office: Office) -> None:
    user = await office.sign_in("owner")
    adopt = user.page.get_by_label("May take over existing records")
    await user.click("Update keys")
    await user.fill(name="router", names="home")
    await adopt.check()
    await user.click("Create key", "Done")
    await user.sees("router", "#keys")
    await expect(adopt).not_to_be_checked()
    await expect(user.page.locator("#names")).to_have_value("")

    await user.click("Tokens")
    await user.fill(name=office.namespace)
    await user.page.select_option("#role", "admin")
    await user.click("Create token")
    await user.sees("Copy this now")
    await user.page.reload()
    await expect(user.page.locator("#name")).to_have_value("")
    await expect(user.page.locator("#role")).to_have_value("view")


@pytest.mark.parametrize("who", EVERYONE)
async def test_every_window_says_that_its_session_has_ended(office: Office, who: str) -> None:
    first = await office.sign_in(who)
    second = await office.second_window(first)
    await second.click("History")
    if who == "owner":
        await (await office.sign_in(who)).click("Sign out")
    else:
        await office.revoke(who)
    await first.sees("Your session has ended")
    await expect(first.page.locator("#table, nav")).to_have_count(0)
    await second.page.reload()
    await second.audit("Your session has ended")


@pytest.mark.parametrize("who", ["owner", "edit"])
async def test_input_that_an_ended_session_did_not_save_returns_after_signing_in(office: Office, who: str) -> None:
    await office.load("c 60 A 192.0.2.3\n")
    user = await office.sign_in(who)
    await edit(user, "c", values="192.0.2.66")
    # A hidden page does not refresh, so it is Save that meets the ended session.
    await user.page.evaluate("Object.defineProperty(document, 'hidden', { value: true })")
    await (await office.sign_in(who)).click("Sign out")
    await user.page.locator("#editor button.primary").click()
    await user.sees("Your session has ended")
    await user.resolves("c", "192.0.2.3")
    await user.fill(token=await office.token(who))
    await user.click("Sign in")
    await has_marks(user, "values")
    await user.click("Save")
    await user.resolves("c", "192.0.2.66")
