"""A DNS service can be run without kubectl or YAML: once with the CLI, and once in Chromium.

Each run creates a zone, changes its name servers, feeds a Knot secondary, signs the zone, uses an update key, copies a
zone from BIND, converts it and deletes a zone. Set DNS_API_SCREENSHOTS to a directory to keep a picture of each page.
"""

import asyncio
import os
import re
import subprocess
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path

import pytest
import pytest_asyncio
from playwright.async_api import Page

from tests.dns_api.cli.command import Cli, spawn
from tests.dns_api.cli.console.browser import User, browser, page
from tests.server.transfer.daemon import ALGORITHM, KEY_LINE, KEY_NAME, SECRET, Role, run_daemon
from tests.support.name_servers import HOST
from tools.polling import poll_until
from tools.ports import free_port

__all__ = ["browser", "page"]

pytestmark = pytest.mark.asyncio(loop_scope="module")  # The browser belongs to that loop.

ZONE, COPY = "shop.example", "legacy.example"
NAME_SERVERS = (f"ns1.{ZONE}=192.0.2.53", "ns2.example.net")
COPY_TEXT = """$TTL 300
@ SOA ns1 hostmaster 2026010101 7200 900 86400 60
@ NS ns1
@ MX 10 mail
ns1 A 192.0.2.1
mail A 192.0.2.25
www A 192.0.2.80
"""


@dataclass
class Lab:
    """`dns-api up`, BIND as the primary of COPY, and a port for Knot."""

    cli: Cli
    url: str
    port: int
    bind_port: int
    knot_port: int
    folder: Path
    stack: AsyncExitStack

    async def run(self, *args: str, stdin: str | None = None) -> str:
        output = await asyncio.to_thread(self.cli.ok, *args, stdin=stdin)
        print(f"$ dns-api {' '.join(args)}\n{output}")
        return output

    async def expect(self, question: str, text: str, port: int | None = None) -> None:
        """Wait until dig's output contains `text`."""
        command = ["dig", f"@{HOST}", "-p", str(port or self.port), "+dnssec", "+tries=1", *question.split()]

        def is_answered() -> bool:
            return text in " ".join(subprocess.run(command, capture_output=True, text=True, check=False).stdout.split())

        await asyncio.to_thread(poll_until, is_answered, f"{question} to return {text}")

    async def check_name_servers(self) -> None:
        await self.expect(f"{ZONE} NS", "NS ns2.example.net.")
        await self.expect(f"ns1.{ZONE} A", "A 192.0.2.53")

    async def start_knot(self) -> None:
        role = Role(ZONE, primary=self.port)
        await self.stack.enter_async_context(run_daemon("knot", self.folder / "knot", role, port=self.knot_port))
        await self.expect(f"{ZONE} NS", "NS ns2.example.net.", self.knot_port)

    async def check_signed(self) -> None:
        for port in (self.port, self.knot_port):
            await self.expect(f"{ZONE} SOA", "RRSIG SOA", port)

    async def check_key(self, key_file: str) -> None:
        (self.folder / "router.key").write_text(key_file)
        script = f"server {HOST} {self.port}\nzone {ZONE}\nupdate add home.{ZONE} 60 A 192.0.2.8\nsend\n"
        command = ["nsupdate", "-k", str(self.folder / "router.key")]
        await asyncio.to_thread(subprocess.run, command, input=script, text=True, check=True)
        for port in (self.port, self.knot_port):
            await self.expect(f"home.{ZONE} A", "A 192.0.2.8", port)


@pytest_asyncio.fixture(loop_scope="module")
async def lab(tmp_path: Path) -> AsyncIterator[Lab]:
    (tmp_path / "transfer.key").write_text(KEY_LINE)
    flags = [f"--{each}={HOST}:0" for each in ("api", "dns", "console")]
    flags += [f"--data-dir={tmp_path}/data", f"--tsig-keys={tmp_path}/transfer.key"]
    environment = {"HOME": str(tmp_path), "XDG_STATE_HOME": str(tmp_path)}
    async with AsyncExitStack() as stack:
        up = stack.enter_context(spawn("up", *flags, environment=environment))
        url = up.stdout.read_until("  console ").split()[1]
        port = int(re.findall(r":(\d+)", up.stdout.read_until("  DNS "))[0])
        bind = await stack.enter_async_context(run_daemon("bind", tmp_path / "bind", Role(COPY, None, port), COPY_TEXT))
        lab = Lab(Cli(environment | {"KUBECONFIG": ""}), url, port, bind.port, free_port(), tmp_path, stack)
        await lab.expect(f"{COPY} SOA", "2026010101", bind.port)
        yield lab


async def test_command_line(lab: Lab) -> None:
    await lab.run("zone", "create", ZONE)
    await lab.expect(f"{ZONE} NS", f"NS ns1.{ZONE}.")
    await lab.run("zone", "set", ZONE, *(f"--name-server={each}" for each in NAME_SERVERS), stdin="y\n")
    await lab.check_name_servers()
    await lab.expect(f"{ZONE} AXFR", "Transfer failed")
    await lab.run("zone", "set", ZONE, f"--allow-transfer=key:{KEY_NAME}", f"--notify={HOST}:{lab.knot_port}", "--yes")
    await lab.start_knot()
    await lab.run("dnssec", "enable", ZONE)
    await lab.check_signed()
    await lab.check_key(await lab.run("key", "create", "router", "--zone", ZONE))
    await lab.run("zone", "show", ZONE)

    await lab.run("zone", "create", COPY, f"--primary={HOST}:{lab.bind_port}", f"--tsig-keys={lab.folder}/transfer.key")
    await lab.expect(f"{COPY} SOA", "2026010101")
    await lab.run("zone", "convert", COPY, stdin="y\n")
    await lab.expect(f"www.{COPY} A", "A 192.0.2.80")
    await lab.run("record", "add", f"new.{COPY}", "A", "192.0.2.9")
    await lab.expect(f"new.{COPY} A", "A 192.0.2.9")
    await lab.run("record", "list")
    await lab.run("zone", "delete", COPY, stdin="y\n")
    await lab.expect(f"{COPY} SOA", "REFUSED")


async def test_console(lab: Lab, page: Page) -> None:
    user = User(page, (HOST, lab.port), ZONE)

    async def look(name: str, text: str) -> None:
        await user.audit(text)
        if directory := os.environ.get("DNS_API_SCREENSHOTS"):
            await page.screenshot(path=f"{directory}/{name}.png", full_page=True)

    await page.goto(lab.url)
    await user.click("Create your first zone")
    await user.fill(zone=ZONE)
    await user.click("Create zone")
    await lab.expect(f"{ZONE} NS", f"NS ns1.{ZONE}.")
    await look("01-new-zone", "Instructions for your registrar")

    await user.click("Settings")
    await page.get_by_role("button", name="Add a name server").click()
    for row, (name, _, address) in enumerate(each.partition("=") for each in NAME_SERVERS):
        await page.get_by_label("Host name").nth(row).fill(name)
        await page.get_by_label("IP addresses").nth(row).fill(address)
    await look("02-settings", "Safeguards")
    await user.click("Preview")
    await look("03-plan", "Review the plan")
    await user.click("Apply")
    await lab.check_name_servers()
    await lab.expect(f"{ZONE} AXFR", "Transfer failed")
    await page.get_by_role("button", name="Add a secondary").click()
    await page.get_by_label("Address or key name").fill(HOST)
    await page.get_by_role("button", name="Add a server to notify").click()
    await page.get_by_label("Address", exact=True).fill(f"{HOST}:{lab.knot_port}")
    await user.click("Preview", "Apply")
    await lab.start_knot()

    await user.click("DNSSEC", "Sign the zone", "Apply")
    await lab.check_signed()
    await look("04-dnssec", "Export private keys")

    await user.click("Update keys")
    await user.fill(name="router")
    await look("05-keys", "Create a key")
    await user.click("Create key")
    await look("06-key", "Created the key router")
    key_file = await page.inner_text("#configuration")
    await user.click("Done")
    await user.sees("Accepted", "#keys")
    await lab.check_key(key_file)

    await user.click("Zones", "Create zone")
    await page.get_by_text("Use another server").click()
    await user.fill(zone=COPY, primaries=f"{HOST}:{lab.bind_port}", tsig=f"{ALGORITHM}:{KEY_NAME}:{SECRET}")
    await look("07-create-secondary", "Primary servers")
    await user.click("Create zone")
    await lab.expect(f"{COPY} SOA", "2026010101")
    await look("08-secondary", "192.0.2.80")
    await user.click("Convert to a primary zone")
    await look("09-convert", "stops following")
    await user.click("Convert")
    await lab.expect(f"www.{COPY} A", "A 192.0.2.80")
    await user.click("Add record")
    await user.fill(name="_sip._tcp", type="SRV")
    await page.get_by_label("Port").fill("5060")
    await page.get_by_label("Target").fill("www")
    await look("10-srv", "Weight")
    await user.click("Save")
    await lab.expect(f"_sip._tcp.{COPY} SRV", f"SRV 0 0 5060 www.{COPY}.")
    await page.get_by_label("Select www A").check()
    await look("11-records", "1 selected")

    await user.click("Name servers")
    await look("12-servers", "Ready")
    await user.click("Zones")
    await look("13-zones", COPY)
    await user.click(COPY, "Settings", "Delete zone")
    await look("14-delete", "Download a backup first")
    await page.get_by_label("To confirm, type").fill(COPY)
    await user.click("Delete zone")
    await lab.expect(f"{COPY} SOA", "REFUSED")
    await user.sees(f"Deleted zone {COPY}")
