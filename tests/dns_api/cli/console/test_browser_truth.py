"""In Chromium, green means that the name works, for every role."""

import asyncio

import pytest
from playwright.async_api import Locator, Page, expect

from controllers.api.group import RECORD_SETS
from lib.kube.config import connect
from tests.dns_api.cli.console.browser import TIMEOUT_MS, User, browser, page
from tests.dns_api.cli.console.truth import ROLES, Scene, scene, up

__all__ = ["browser", "page", "scene", "up"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process, pytest.mark.asyncio(loop_scope="module")]
expect.set_options(timeout=TIMEOUT_MS)

MESSAGE = "main > [role=status]"


async def visit(page: Page, scene: Scene, role: str) -> User:
    await page.goto(await scene.sign_in_url(role))
    await page.goto(page.url.removesuffix("/") + scene.path)
    return User(page, (scene.up.dns.host, scene.up.dns.port), scene.domain)


def badge(page: Page, name: str) -> Locator:
    return page.locator(f'#rows > tr:has(> .name > a:text-is("{name}")) > td:not(.value) .badge')


@pytest.mark.parametrize("role", ROLES)
async def test_an_open_page_shows_what_breaks(page: Page, scene: Scene, role: str) -> None:
    user = await visit(page, scene, role)
    await expect(page.locator("#zone .row .badge")).to_have_text("Live")
    await asyncio.to_thread(scene.add_faults)
    for name, status in {"www": "Live", "typo": "Broken", "down": "Unhealthy"}.items():
        await expect(badge(page, name)).to_have_text(status)
    await expect(page.locator("#zone .row .badge")).to_have_text("Degraded")
    await user.sees("3 problems", "#problem-list")

    await badge(page, "typo").click()
    await user.sees(f"secrt.{scene.domain}, which does not exist", "#conclusion.bad")
    await page.go_back()
    await user.click("www")
    await user.sees("get A 192.0.2.1", "#conclusion.ok")
    await user.click("Diagnostics")
    await user.sees("failed", "#summary.bad")
    await user.sees(f"secrt.{scene.domain} does not exist")


@pytest.mark.parametrize("role", ["owner", "edit"])
async def test_a_pending_message_ends_when_the_change_is_live(page: Page, scene: Scene, role: str) -> None:
    user = await visit(page, scene, role)
    # Another controller's finalizer keeps the deletion pending for as long as the test needs.
    async with connect(scene.up.kubeconfig) as client:
        key = {"namespace": scene.namespace, "name": "secret"}
        finalizers = (await client.get(RECORD_SETS, **key))["metadata"]["finalizers"]
        await client.patch_merge(RECORD_SETS, {"metadata": {"finalizers": [*finalizers, "example.com/slow"]}}, **key)
        await user.click("Delete secret A")
        await page.click("button[name=confirm]")
        await user.sees("The change is pending.", MESSAGE)
        await user.resolves("secret")
        await client.patch_merge(RECORD_SETS, {"metadata": {"finalizers": None}}, **key)
    await user.sees("The change is live.", f"{MESSAGE}.ok")
    await user.click("Undo")
    await page.click("button[name=confirm]")
    await user.resolves("secret", "192.0.2.1")
