"""The record table, an import and Undo in Chromium, at each provider and on kube-apiserver too."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass

import pytest
import pytest_asyncio
from playwright.async_api import Page, expect

from dns_api.cli.connection import connect
from dns_api.cli.console.cluster import Cluster
from dns_api.cli.console.command import VIEWS
from dns_api.cli.console.server import LIMITS, Console
from lib.base.http_server import HttpListener
from lib.kube.client import Client
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY_NAME, Bind
from tests.controllers.providers.rfc2136.servers import SECRET as TSIG_SECRET
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.controllers.providers.route53.harness import ACCOUNT, KEY_ID, SECRET, runtime_credentials
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.browser import TIMEOUT_MS, User, browser, on_each_screen, page, screen
from tests.product.run import Products
from tests.support.name_servers import HOST
from tools.polling import poll_until

__all__ = ["browser", "page", "screen"]

pytestmark = [pytest.mark.slow, pytest.mark.cluster, pytest.mark.real_process, pytest.mark.asyncio(loop_scope="module")]

DOMAIN = "shop.example"


@dataclass
class Site:
    """`addresses` returns those of the A records that the provider has, and `client` is the console's."""

    user: User
    client: Client
    addresses: Callable[[], set[str]]

    async def publishes(self, *addresses: str) -> None:
        await asyncio.to_thread(poll_until, lambda: self.addresses() == set(addresses), f"the addresses {addresses}")


@pytest_asyncio.fixture(loop_scope="module")
async def site(
    provider: str, page: Page, tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[Site]:
    async with AsyncExitStack() as stack:
        aws, cloudflare = stack.enter_context(serving(FakeAws())), await stack.enter_async_context(FakeCloudflare())
        aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
        cloudflare.state.add_token(TOKEN, cloudflare.state.add_account())
        environment = runtime_credentials() | {"AWS_ENDPOINT_URL": aws.url, "CLOUDFLARE_BASE_URL": cloudflare.url}
        for name, value in environment.items():
            monkeypatch.setenv(name, value)
        running = Products(tmp_path_factory).run(*([] if provider == "hosted" else [f"--{provider}"]))
        up = await asyncio.to_thread(stack.enter_context, running)
        cli = Cli({"KUBECONFIG": str(up.kubeconfig), "CLOUDFLARE_API_TOKEN": TOKEN, **environment})
        servers = ["--name-server=ns.example.net"] if provider == "hosted" else []
        if provider == "rfc2136":
            bind = Bind(tmp_path_factory.mktemp("bind"))
            stack.callback(bind.stop)
            await asyncio.to_thread(bind.add_zone, DOMAIN)
            (bind.folder / "key").write_text(f"{ALGORITHM}:{KEY_NAME}:{TSIG_SECRET}\n")
            servers = [f"--primary={HOST}:{bind.port}", f"--tsig-keys={bind.folder / 'key'}"]
        await asyncio.to_thread(cli.ok, "zone", "create", DOMAIN, f"--provider={provider}", *servers)

        def addresses() -> set[str]:
            if provider == "rfc2136":
                return {value for _, kind, _, value in bind.records(DOMAIN) if kind == "A"}
            if provider == "hosted":
                return {
                    line.split()[-1]
                    for line in cli.run("zone", "export", DOMAIN).stdout.splitlines()
                    if " IN A " in line and not line.startswith(";")
                }
            if provider == "cloudflare":
                records = [each for zone in list(cloudflare.state.records.values()) for each in list(zone.values())]
                return {each["content"] for each in records if each["type"] == "A"}
            with aws.lock:
                sets = [each.to_response() for zone in aws.route53.zones.values() for each in zone.sorted()]
            return {value["Value"] for each in sets if each["Type"] == "A" for value in each["ResourceRecords"]}

        connection = connect(up.kubeconfig, None)
        await stack.enter_async_context(connection.client)
        cluster = Cluster(connection, None, "dns-api-system")
        listener = HttpListener(Console(cluster, "t", VIEWS).app, LIMITS)
        await listener.listen("127.0.0.1", 0)
        stack.push_async_callback(cluster.close)
        stack.push_async_callback(listener.stop)
        await page.goto(f"http://127.0.0.1:{listener.port}/?token=t")
        user = User(page, (up.dns.host, up.dns.port), DOMAIN)
        await user.click(DOMAIN)
        yield Site(user, connection.client, addresses)


@pytest.mark.parametrize(
    ("provider", "screen"),
    [("hosted", "desktop"), ("route53", "phone"), ("cloudflare", "desktop"), ("rfc2136", "desktop")],
)
async def test_table_import_and_undo(site: Site, screen: str) -> None:
    user = site.user
    await user.click("Add record")
    await user.fill(name="www", values="192.0.2.1")
    await user.click("Save")
    await site.publishes("192.0.2.1")
    await user.sees("Live", "tr.changed")
    await user.click("Edit www A")
    await user.fill(values="192.0.2.2")
    await user.click("Save")
    await site.publishes("192.0.2.2")
    await user.click("Undo", "Undo")
    await site.publishes("192.0.2.1")

    await user.click("Import")
    await user.fill(text="a 300 A 192.0.2.3\nb 300 A 192.0.2.4\n; disabled: c 300 IN A 192.0.2.5\n")
    await user.click("Preview", "Apply")
    await site.publishes("192.0.2.1", "192.0.2.3", "192.0.2.4")
    await expect(user.page.locator("tr.changed")).to_have_count(3, timeout=TIMEOUT_MS)
    await user.sees("192.0.2.5", "tr.disabled")
    await user.click("Undo", "Undo")
    await site.publishes("192.0.2.1")
    await expect(user.page.locator("tr.disabled")).to_have_count(0, timeout=TIMEOUT_MS)

    await user.click("Disable www A", "Disable")
    await site.publishes()
    await user.sees("Disabled", "tr.changed")
    await user.click("Enable www A")
    await site.publishes("192.0.2.1")
    await user.click("Delete www A", "Delete")
    await site.publishes()
    await user.click("Undo", "Undo")
    await site.publishes("192.0.2.1")


@on_each_screen
@pytest.mark.parametrize("provider", ["hosted"])
async def test_import_and_deletion_show_their_progress(
    site: Site, screen: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    user = site.user

    def hold_after(method: str, count: int) -> asyncio.Event:
        send, may_go, calls = getattr(site.client, method), asyncio.Event(), []

        async def held(ref, *args, **options):
            if ref.kind == "RecordSet" and not options.get("dry_run"):
                calls.append(ref)
                if len(calls) > count:
                    await may_go.wait()
            return await send(ref, *args, **options)

        monkeypatch.setattr(site.client, method, held)
        return may_go

    await user.click("Import")
    await user.fill(text="$GENERATE 1-5 h$ 300 A 192.0.2.$")
    await user.click("Preview")
    may_go = hold_after("create", 2)
    # Playwright does not look into a page that is waiting for the next one, so the page reports its own text.
    texts: list[str] = []
    user.page.on("console", lambda message: texts.append(message.text))
    await user.page.evaluate("setInterval(() => console.log(document.querySelector('#progress')?.textContent), 100)")
    await user.page.get_by_role("button", name="Apply").click(no_wait_after=True)
    await asyncio.to_thread(poll_until, lambda: "2 of 5 record sets saved" in texts, "the progress")
    may_go.set()

    await user.page.get_by_label("Select all 5 record sets").check()
    await user.click("Delete selected")
    may_go = hold_after("delete", 3)
    await user.page.get_by_role("button", name="Delete", exact=True).click()
    await user.sees("3 of 5 record sets deleted", "#progress")
    await expect(user.page.get_by_role("progressbar")).to_be_in_viewport()
    may_go.set()
    await site.publishes()
    await expect(user.page.locator("#progress")).to_have_count(0, timeout=TIMEOUT_MS)
