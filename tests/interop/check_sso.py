"""Single sign-on in Chromium, through oauth2-proxy from conda-forge and Dex built from source, and kubectl with a token."""

import json
import os
import re
import socket
import subprocess
import zipfile
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest
from playwright.sync_api import Page, expect, sync_playwright

from tests.dns_api.cli.command import Cli
from tests.product.product import EXAMPLE, Product
from tests.support.objects import record_set, to_yaml
from tests.support.requirements import require
from tools.chart import BIN
from tools.conda_tools import download_or_exit
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ROOT, ManagedProcess

pytestmark = pytest.mark.real_process

OAUTH2_PROXY: Final = "7.15.1"
DEX_COMMIT: Final = "20261021142137-75eb19238e10"
"""The releases of Dex are not valid Go module versions."""
PASSWORD_HASH: Final = "$2a$10$2b2cU8CPhOTaGrs1HRQuAueS7JTT5ZHsHSzYiFPm1leZck7Mc8T4W"
"""The bcrypt hash of `password`."""
GROUPS: Final = {"alice": ["staff", "dns-team"], "mallory": ["staff"]}


def find_oauth2_proxy() -> Path:
    prefix = ROOT / ".tools" / f"oauth2-proxy-{OAUTH2_PROXY}"
    download_or_exit([f"oauth2-proxy=={OAUTH2_PROXY}"], prefix, "Check your connection.")
    return prefix / "bin" / "oauth2-proxy"


def find_dex(folder: Path) -> Path:
    """Build Dex once, without optimization, which halves the time."""
    binary, module = ROOT / ".tools" / f"dex-{DEX_COMMIT}" / "dex", f"github.com/dexidp/dex@v0.0.0-{DEX_COMMIT}"
    if binary.exists():
        return binary
    environment = os.environ | {"GOTOOLCHAIN": "local", "CGO_ENABLED": "0"}
    # This fails after the download if the module asks for a newer Go, which it does not need.
    download = ["go", "mod", "download", "-json", module]
    found = subprocess.run(download, cwd=folder, env=environment, capture_output=True, check=False)
    with zipfile.ZipFile(json.loads(found.stdout)["Zip"]) as archive:
        archive.extractall(folder)
    api = "github.com/dexidp/dex/api/v2"
    edits = [
        "-go=1.26.0",
        "-droptool=entgo.io/ent/cmd/ent",
        f"-dropreplace={api}",
        f"-require={api}@v2.4.1-0.{DEX_COMMIT}",
    ]
    build = ["build", "-mod=mod", "-gcflags=all=-N -l", "-o", str(binary), "./cmd/dex"]
    for arguments in (["mod", "edit", *edits], build):
        subprocess.check_call(["go", *arguments], cwd=folder / module, env=environment)
    return binary


def start(stack: ExitStack, command: list[str], log: Path, port: int) -> None:
    process = ManagedProcess(command, log)
    process.start()
    stack.callback(process.stop)

    def is_listening() -> bool:
        process.assert_running()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    poll_until(is_listening, f"{log.stem} to listen")


@dataclass(frozen=True)
class Site:
    proxy_url: str
    local_url: str


def build_dex_config(port: int, proxy_url: str) -> str:
    users = [
        {"email": f"{name}@example.com", "hash": PASSWORD_HASH, "username": name, "userID": name, "groups": groups}
        for name, groups in GROUPS.items()
    ]
    config = {
        "issuer": f"http://127.0.0.1:{port}",
        "storage": {"type": "memory"},
        "web": {"http": f"127.0.0.1:{port}"},
        "oauth2": {"skipApprovalScreen": True},
        "staticClients": [
            {"id": "dns", "name": "dns", "secret": "s", "redirectURIs": [f"{proxy_url}/oauth2/callback"]}
        ],
        "enablePasswordDB": True,
        "staticPasswords": users,
    }
    return json.dumps(config)


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    dex_port, proxy_port, console_port, secret = free_port(), free_port(), free_port(), os.urandom(16).hex()
    proxy_url = f"http://dns.example.com:{proxy_port}"
    (tmp_path / "secret").write_text(f"{secret}\n")
    (tmp_path / "dex.json").write_text(build_dex_config(dex_port, proxy_url))
    options = (EXAMPLE, f"--console=127.0.0.1:{console_port}", f"--console-proxy-secret={tmp_path}/secret")
    proxy_options = {
        # As in the guide.
        "upstream": f"http://127.0.0.1:{console_port}",
        "basic-auth-password": secret,
        # Dex lists groups only on request.
        "scope": "openid email profile groups",
        # What any site of oauth2-proxy has.
        "provider": "oidc",
        "oidc-issuer-url": f"http://127.0.0.1:{dex_port}",
        "client-id": "dns",
        "client-secret": "s",
        "redirect-url": f"{proxy_url}/oauth2/callback",
        "http-address": f"127.0.0.1:{proxy_port}",
        "email-domain": "example.com",
        "cookie-secret": os.urandom(16).hex(),
        "approval-prompt": "auto",
        "cookie-secure": "false",
    }
    with ExitStack() as stack:
        product = Product(tmp_path, options=options)
        stack.callback(product.stop)
        product.start()
        start(stack, [str(find_dex(tmp_path)), "serve", f"{tmp_path}/dex.json"], tmp_path / "dex.log", dex_port)
        command = [str(find_oauth2_proxy()), *(f"--{name}={value}" for name, value in proxy_options.items())]
        start(stack, command, tmp_path / "oauth2-proxy.log", proxy_port)
        local_url = re.findall(r"console +(\S+)", product.banner)[0]
        yield Site(proxy_url, local_url)


def sign_in(page: Page, site: Site, name: str) -> None:
    page.goto(site.proxy_url)
    page.get_by_role("button", name="Sign in").click()
    page.locator("#login").fill(f"{name}@example.com")
    page.locator("#password").fill("password")
    page.locator("#submit-login").click()


def test_sign_in_through_oauth2_proxy_and_dex(site: Site, tmp_path: Path) -> None:
    arguments = ["--no-proxy-server", "--host-resolver-rules=MAP dns.example.com 127.0.0.1"]
    expect.set_options(timeout=60_000)
    with (
        sync_playwright() as playwright,
        playwright.chromium.launch(executable_path=require("chromium"), args=arguments) as browser,
    ):
        owner = browser.new_page()
        owner.goto(site.local_url)
        owner.get_by_role("link", name="Tokens").click()
        owner.get_by_label("Name", exact=True).fill("dns-team")
        owner.get_by_label("Zone", exact=True).select_option(label="example.com")
        owner.locator("summary").click()
        owner.get_by_label("Single sign-on group").fill("dns-team")
        owner.get_by_label("Role").select_option("edit")
        owner.get_by_role("button", name="Create token").click()
        owner.get_by_role("link", name="Done").click()
        owner.screenshot(path=tmp_path / "tokens.png", full_page=True)

        alice = browser.new_page()
        sign_in(alice, site, "alice")
        alice.get_by_role("link", name="example.com", exact=True).click()
        zone_url = alice.url
        alice.get_by_role("link", name="Add record").click()
        alice.locator("#name").fill("sso")
        alice.locator("#values").fill("192.0.2.77")
        alice.get_by_role("button", name="Save", exact=True).click()
        expect(alice.get_by_role("status")).to_contain_text("Saved sso")
        alice.get_by_role("navigation", name="Zone").get_by_role("link", name="History").click()
        expect(alice.get_by_role("cell", name="alice@example.com")).to_be_visible()
        alice.screenshot(path=tmp_path / "history.png")

        # Neither the proxy nor the console takes these headers from a browser.
        mallory = browser.new_page()
        mallory.set_extra_http_headers({"X-Forwarded-Groups": "dns-team", "X-Forwarded-Email": "alice@example.com"})
        sign_in(mallory, site, "mallory")
        expect(mallory.locator("main")).to_contain_text("mallory@example.com has no role")
        direct = mallory.goto(site.local_url.partition("?")[0] + "sso/")
        assert direct is not None
        assert direct.status == 403

        alice.get_by_role("link", name="Sign out").click()
        expect(alice.get_by_role("button", name="Sign in")).to_be_visible()
        sign_in(alice, site, "alice")
        expect(alice.get_by_role("link", name="example.com", exact=True)).to_be_visible()
        owner.get_by_role("link", name="Revoke dns-team").click()
        owner.get_by_role("button", name="Revoke token").click()
        expect(owner.get_by_role("status")).to_contain_text("Revoked")
        alice.goto(zone_url)
        expect(alice.locator("main")).to_contain_text("alice@example.com has no role")


def test_kubectl_and_the_cli_use_a_named_token(tmp_path: Path) -> None:
    product, kubeconfig = Product(tmp_path, options=(EXAMPLE,)), tmp_path / "alice"

    def kubectl(*arguments: str) -> str:
        command = [str(BIN / "kubectl"), f"--kubeconfig={kubeconfig}", f"--cache-dir={tmp_path}/cache", *arguments]
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout

    try:
        product.start()
        owner = Cli({"KUBECONFIG": str(product.kubeconfig), "HOME": str(tmp_path)})
        kubeconfig.write_text(
            owner.ok("token", "create", "alice", "--role=edit", "--zone=example.com", "--api=localhost")
        )
        Cli({"KUBECONFIG": str(kubeconfig), "HOME": str(tmp_path)}).ok(
            "record", "add", "cli.example.com", "A", "192.0.2.1"
        )
        manifest = record_set("by-kubectl")
        manifest["spec"]["zoneRef"]["name"] = "example.com"
        (tmp_path / "record.yaml").write_text(to_yaml(manifest))
        assert "created" in kubectl("apply", "-f", f"{tmp_path}/record.yaml")
        assert "condition met" in kubectl("wait", "--for=condition=Programmed", "recordset/by-kubectl")
        assert "by-kubectl" in kubectl("get", "recordsets", "--all-namespaces")
        assert "token:alice" in kubectl("describe", "recordset", "by-kubectl")
        assert "token:alice" in kubectl("auth", "whoami")
        assert [kubectl("auth", "can-i", "delete", each).split()[0] for each in ("recordsets", "zones")] == [
            "yes",
            "no",
        ]
        assert "Forbidden" in kubectl("get", "secrets", "--all-namespaces")
        assert "cannot impersonate" in kubectl("get", "zones", "--as=system:admin")
        assert "deleted" in kubectl("delete", "recordset", "by-kubectl")
    finally:
        product.stop()
