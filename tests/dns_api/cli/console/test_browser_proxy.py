"""A Cloudflare zone in the console, in Chromium, with `dns-api up` and a fake Cloudflare."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio
from playwright.async_api import Page, expect

from tests.controllers.providers.cloudflare import harness
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.browser import TIMEOUT_MS, User, browser, page
from tests.product.product import Product
from tests.simulator.site import manifest, provider_ref
from tests.support.objects import to_yaml

__all__ = ["browser", "page"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process, pytest.mark.asyncio(loop_scope="module")]

CONSOLE = ("--console", "127.0.0.1:0")
WWW = '#records tr:has(a:text-is("www"))'


def create_zone(cli: Cli) -> None:
    spec = {
        "provider": provider_ref("cloudflare"),
        "controllerName": "cloudflare.dns.appthrust.io/controller",
        "identityRef": {"name": "cloudflare"},
        "parameters": {},
    }
    objects = [harness.secret(), harness.identity("cloudflare"), manifest("ZoneClass", "", "", spec)]
    cli.ok("apply", "-f", "-", stdin=to_yaml(*(each | {"metadata": {"name": "cloudflare"}} for each in objects)))
    cli.ok("zone", "create", "shop.example", "--zone-class=cloudflare")
    cli.ok("record", "add", "www.shop.example", "CNAME", "shop.example.net", "--ttl=120")
    cli.ok("record", "add", "app.shop.example", "CNAME", "6ff42ae2-765d-4adf-8112.cfargotunnel.com", "--proxied")
    cli.ok("record", "add", "mail.shop.example", "A", "192.0.2.25", "--ttl=auto")


@pytest_asyncio.fixture(loop_scope="module")
async def product(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Product]:
    async with FakeCloudflare() as api:
        api.state.add_token(harness.TOKEN, api.state.add_account())
        monkeypatch.setenv("CLOUDFLARE_BASE_URL", api.url)
        product = Product(tmp_path, options=["--cloudflare", *CONSOLE])
        try:
            product.start()
            await asyncio.to_thread(create_zone, Cli({"KUBECONFIG": str(product.kubeconfig)}))
            yield product
        finally:
            product.stop()


async def sign_in(page: Page, product: Product) -> User:
    await page.goto(product.banner.partition("  console ")[2].split()[0])
    return User(page, (product.dns.host, product.dns.port), "shop.example")


async def test_flag_of_a_provider_that_is_off_is_visible_without_a_click(
    page: Page, product: Product, tmp_path: Path
) -> None:
    product.stop()
    without_flag = Product(tmp_path, options=CONSOLE)
    try:
        without_flag.start()
        user = await sign_in(page, without_flag)
        advice = page.get_by_text("dns-api up --cloudflare")
        await expect(advice).to_be_visible()
        await user.click("shop.example")
        await user.sees("DNS only", WWW)
        await expect(advice).to_be_visible()

        # A page that was loaded while the provider was on shows any other problems in a collapsed list.
        await page.locator("#problems").evaluate(
            "(region) => region.outerHTML = '<div id=problems data-live><details id=problem-list>'"
        )
        await expect(advice).to_be_visible(timeout=TIMEOUT_MS)
    finally:
        without_flag.stop()


async def test_proxy_is_switched_on_kept_and_switched_off(page: Page, product: Product) -> None:
    user = await sign_in(page, product)
    switch = user.page.get_by_role("switch", name="Proxy through Cloudflare")
    await user.click("shop.example")
    await user.sees("DNS only", WWW)
    await user.click("Edit www CNAME")
    await switch.check()
    await expect(user.page.locator("#ttl")).to_have_value("auto")
    await user.audit("Proxy through Cloudflare")
    await user.click("Save")
    await user.sees("Proxied", WWW)
    await user.sees("Live", WWW)
    await user.audit("DNS only")

    await user.click("Edit www CNAME")
    await user.fill(type="A", values="192.0.2.80", ttl="60")
    await user.click("Save")
    await user.sees("cannot have a fixed TTL", "#ttl-hint")
    await user.fill(ttl="")
    await user.click("Save")
    await user.sees("auto 192.0.2.80 (proxied)")
    await user.click("Apply", "Edit www A")

    await switch.uncheck()
    await user.click("Save", "Back")
    await expect(switch).not_to_be_checked()
    await user.click("Save")
    await user.sees("its origin becomes public")
    await user.click("Apply")
    await user.sees("DNS only", f'{WWW}:has-text("192.0.2.80")')

    await user.click("Add record")
    await expect(switch).to_be_visible()
    await user.fill(type="TXT")
    await expect(switch).to_be_hidden()
