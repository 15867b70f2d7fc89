"""Attacks on a running `dns-api up` by local users and by web pages in Chromium."""

import asyncio
import json
import os
import re
import shutil
import stat
import subprocess
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from controllers.api.group import NAMESPACES
from lib.kube.config import connect
from tests.dns_api.cli.command import ROOT, TIMEOUT_S, Cli
from tests.dns_api.standalone.rest_client import RestClient, authenticated_session
from tests.product.product import Product, Up
from tests.support.objects import config_map, to_yaml, zone
from tests.support.requirements import require
from tools.ports import free_port

if TYPE_CHECKING:
    from playwright.async_api import Page

pytestmark = pytest.mark.real_process

ZONES = "/apis/dns.appthrust.io/v1alpha1/namespaces/default/zones"
# A Blob without a type is sent without Content-Type, so the browser makes no preflight request.
NO_CORS_POST = """async ([url, body]) => {
    await fetch(url, {method: "POST", mode: "no-cors", body: new Blob([body])}).catch(() => {});
}"""


@pytest.fixture(scope="module")
def metrics_port() -> int:
    return free_port()


@pytest.fixture(scope="module")
def product(tmp_path_factory: pytest.TempPathFactory, metrics_port: int) -> Iterator[Product]:
    product = Product(
        tmp_path_factory.mktemp("security"), options=["--console=off", "--http", f"127.0.0.1:{metrics_port}"]
    )
    try:
        product.start()
        yield product
    finally:
        product.stop()
    assert product.logged_errors() == ""


@pytest.fixture
async def page() -> AsyncIterator[Page]:
    """An attacker's page. Its name resolves to loopback, and the user dismisses every certificate warning."""
    from playwright.async_api import async_playwright  # `make test` does not install it.

    chromium = require("chromium")
    arguments = [
        "--disable-gpu",
        "--disable-quic",
        "--no-proxy-server",
        "--host-resolver-rules=MAP attacker.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ]

    async def blank_page(request: web.BaseRequest) -> web.Response:
        return web.Response(text="<!doctype html><link rel=icon href=data:,>", content_type="text/html")

    async with (
        RawTestServer(blank_page) as site,
        async_playwright() as playwright,
        await playwright.chromium.launch(executable_path=chromium, args=arguments) as browser,
    ):
        page = await browser.new_page(ignore_https_errors=True)
        await page.goto(f"http://attacker.test:{site.port}/")
        yield page


@pytest.mark.slow
async def test_a_web_page_cannot_create_a_zone(product: Product, page: Page) -> None:
    # The page cannot see the status of a no-cors request, but DevTools can. It proves that the request arrived.
    statuses: asyncio.Queue[int] = asyncio.Queue()
    devtools = await page.context.new_cdp_session(page)
    devtools.on("Network.responseReceivedExtraInfo", lambda event: statuses.put_nowait(event["statusCode"]))
    await devtools.send("Network.enable")
    manifest = zone("victim.test")
    for scheme in ("http", "https"):
        await page.evaluate(NO_CORS_POST, [f"{scheme}://127.0.0.1:{product.api_port}{ZONES}", json.dumps(manifest)])
    async with authenticated_session(product.data_dir) as session:
        rest = RestClient(session, product.api_url)
        assert (await rest.get(ZONES)).ok()["items"] == []
        (await rest.post(ZONES, manifest, dryRun="All")).ok()
    async with asyncio.timeout(TIMEOUT_S):
        assert await statuses.get() == 403


@pytest.mark.slow
async def test_dns_rebinding_reads_neither_secrets_nor_metrics(product: Product, metrics_port: int, page: Page) -> None:
    for url in (
        f"https://attacker.test:{product.api_port}/api/v1/secrets",
        f"http://attacker.test:{metrics_port}/metrics",
    ):
        await page.goto(url)  # After rebinding, the attacker's script runs in this origin.
        assert await page.evaluate("async url => (await fetch(url)).status", url) == 403


async def test_the_metrics_listener_is_read_only_and_rejects_other_origins(product: Product, metrics_port: int) -> None:
    async with aiohttp.ClientSession(f"http://127.0.0.1:{metrics_port}") as session:
        for method, path, headers, status in (
            ("GET", "/metrics", {}, 200),
            ("GET", "/metrics", {"Origin": "http://attacker.test"}, 403),
            ("POST", "/metrics", {}, 405),
            ("GET", "/api/v1/secrets", {}, 404),
        ):
            async with session.request(method, path, headers=headers) as response:
                assert response.status == status


async def test_a_local_user_cannot_read_secrets_or_change_dns(product: Product) -> None:
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=False)) as session:
        rest = RestClient(session, product.api_url)
        (await rest.get("/api/v1/secrets")).assert_error(401, "Unauthorized")
        (await rest.post(ZONES, zone("victim.test"))).assert_error(401, "Unauthorized")
    assert accessible_to_others(product.data_dir) == []


def test_the_token_is_not_printed(up: Up) -> None:
    assert (up.kubeconfig.parent / "token").read_text() not in up.banner


def test_only_the_configured_tcp_ports_are_open(product: Product, metrics_port: int) -> None:
    descriptors = set()
    for path in (each for pid in (product.pid, product.name_server_pid) for each in Path(f"/proc/{pid}/fd").iterdir()):
        with suppress(FileNotFoundError):
            descriptors.add(os.readlink(path))
    rows = [line.split() for table in Path("/proc/net").glob("tcp*") for line in table.read_text().splitlines()[1:]]
    listening = {row[1] for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in descriptors}
    assert listening == {f"0100007F:{port:04X}" for port in (product.api_port, product.dns.port, metrics_port)}


async def test_the_kubeconfig_works_on_a_read_only_file_system(
    product: Product, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", os.devnull)
    async with connect(product.kubeconfig) as client:
        assert (await client.list(NAMESPACES)).items


@pytest.mark.slow
def test_the_documented_backup_is_private_and_restores(product: Product, tmp_path: Path) -> None:
    Cli({"KUBECONFIG": str(product.kubeconfig)}).ok("apply", "-f", "-", stdin=to_yaml(config_map("kept")))
    guide = (ROOT / "docs/guides/backup.md").read_text(encoding="utf-8")
    commands = re.findall(r"^    (.*backup\.sqlite.*)$", guide, re.MULTILINE)
    (tmp_path / ".dns-api").symlink_to(product.data_dir)
    for _ in ("new backup", "existing world-readable backup"):
        shutil.rmtree(tmp_path / "restored", ignore_errors=True)
        subprocess.run(["sh", "-ec", "\n".join(commands)], cwd=tmp_path, umask=0, check=True, timeout=TIMEOUT_S)
        assert accessible_to_others(tmp_path) == accessible_to_others(tmp_path / "restored") == []
        (tmp_path / "backup.sqlite").chmod(0o644)

    # Make it look like a careless copy: world-readable and without credentials.
    restored = Product(tmp_path)
    (tmp_path / "restored").rename(restored.data_dir)
    (restored.data_dir / "snapshots").mkdir()
    restored.kubeconfig.touch()
    for path in (restored.data_dir, *restored.data_dir.iterdir()):
        path.chmod(0o755 if path.is_dir() else 0o644)
    try:
        restored.start()
        assert "kept" in Cli({"KUBECONFIG": str(restored.kubeconfig)}).ok("get", "cm")
        assert accessible_to_others(restored.data_dir) == []
    finally:
        restored.stop()


def accessible_to_others(directory: Path) -> list[str]:
    return [path.name for path in directory.iterdir() if path.stat().st_mode & (stat.S_IRWXG | stat.S_IRWXO)]
