"""Take pictures of the console, with example zones in a temporary `dns-api up`.

    tools/with-netns python -m tests.dns_api.cli.console.screenshots docs/images/console.png
    tools/with-netns python -m tests.dns_api.cli.console.screenshots build/screenshots

The first takes the picture in the README, and the second every page in each size and colour scheme. Trace and
Diagnostics send queries, hence the network namespace. `test_browser_walk.py` checks the same zones and pages.
"""

import itertools
import os
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Final

import dns.message
import dns.query
from playwright.sync_api import Browser, sync_playwright

from tests.support.requirements import require
from tools.polling import poll_until

ZONE: Final = "zones/default/example.com"
SIGNED: Final = "zones/default/signed.example"
PAGES: Final = (
    *(
        "",
        "history",
        "search?value=192.0.2.10",
        "zones/new",
        "servers",
        "trace",
        "trace?name=docs.example.org",
        "traffic",
    ),
    *("trace?name=www.example.com", "doctor", "doctor?dismissed", "keys", "keys?revoke=default/router", "tokens"),
    *(ZONE, f"{ZONE}/record", f"{ZONE}/history", f"{ZONE}/import", f"{ZONE}/keys", f"{ZONE}/dnssec"),
    *(f"{ZONE}/{each}" for each in ("settings", "sources", "sharing", "grants", "delegation", "move", "evictions")),
    *(f"{ZONE}/withdrawals", f"{ZONE}/delete", f"{ZONE}/dnssec?dnssec=on", "zones/default/example.org"),
    *(f"{SIGNED}/dnssec{each}" for each in ("", "?rollover=KSK", "?export=1", "?dnssec=off")),
    *("zones/default/copy.example", "zones/default/copy.example/primaries"),
)
_MANIFESTS: Final = """
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: endpoint.dns.appthrust.io/v1alpha1
kind: EndpointRecordSet
metadata: {name: shop, namespace: shop}
spec: {hostnames: [shop.example.com], targets: [{type: IPAddress, value: 198.51.100.20}]}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata: {name: quick, namespace: default}
spec:
  provider: {name: hosted.dns.appthrust.io, version: v1alpha1}
  controllerName: hosted.dns.appthrust.io/controller
  allowedZones: {namespaces: {from: Same}}
  parameters:
    nameServers: [{name: ns1.example.com}]
    negativeTTL: 1
    soa: {ttl: 1}
    dnssec: {enabled: true, propagationDelay: 0}
"""
_COMMANDS: Final = """
zone create example.com --name-server ns1.example.com=192.0.2.53 --name-server ns2.example.com=198.51.100.53
zone set example.com --allow-all-namespaces --yes
apply -f -
zone create signed.example --zone-class quick
zone create example.org --name-server ns1.example.com
zone create copy.example --primary 192.0.2.99 --no-wait
record add example.com A 192.0.2.10 192.0.2.11 --yes
record add example.com MX '10 mail.example.com.' --yes
record add example.com TXT 'v=spf1 mx -all' --yes
record add mail.example.com A 192.0.2.25 --comment 'Mail server in the office' --yes
record add www.example.com CNAME example.com. --yes
record add app.example.org A 192.0.2.30 --yes
record add docs.example.org CNAME apq.example.org. --yes
key create router --zone example.com --name office --type A --type AAAA
token create alice --role edit --zone example.com --expires 90d
"""
_QUERIES: Final = (
    *[("www.example.com", "A")] * 9,
    *[("example.com", "AAAA"), ("app.example.org", "A"), ("example.com", "MX")] * 3,
    *[("old.example.com", "TXT"), ("signed.example", "DNSKEY"), ("outside.test", "A")],
)
_SCREENS: Final = {"desktop": (1280, 800), "phone": (390, 844)}
_DNS_PORT: Final = 5353


def create_examples(run: Callable[[list[str], str], str]) -> None:
    """`run` takes the arguments and the standard input of a command, and returns its output."""
    for line in _COMMANDS.strip().splitlines():
        run(shlex.split(line), _MANIFESTS if line.startswith("apply") else "")
    poll_until(lambda: " IN DS " in run(["dnssec", "status", "signed.example"], ""), "the DS record")


def send_queries(host: str, port: int) -> None:
    for name, kind in _QUERIES:
        dns.query.udp(dns.message.make_query(name, kind), host, 10, port)


def _take_all(browser: Browser, url: str, directory: Path) -> None:
    page = browser.new_page()
    page.goto(url)
    root = page.url
    for number, path in enumerate(PAGES):
        send_queries("127.0.0.1", _DNS_PORT)
        page.goto(root + path)
        for (screen, (width, height)), scheme in itertools.product(_SCREENS.items(), ("light", "dark")):
            page.set_viewport_size({"width": width, "height": height})
            page.emulate_media(color_scheme=scheme)
            page.screenshot(path=directory / f"{screen}-{scheme}-{number:02}.png", full_page=True)


def _take_records(browser: Browser, url: str, file: Path) -> None:
    page = browser.new_page(viewport={"width": 1200, "height": 700}, device_scale_factor=1.5)
    page.goto(url)
    page.goto(page.url + ZONE)
    page.screenshot(path=file, full_page=True)


def main(target: Path) -> None:
    command = [sys.executable, "-m", "dns_api.cli.main"]
    with tempfile.TemporaryDirectory() as data, sync_playwright() as playwright:
        environment = os.environ | {"KUBECONFIG": f"{data}/kubeconfig"}

        def run(arguments: list[str], stdin: str) -> str:
            return subprocess.check_output([*command, *arguments], input=stdin, text=True, env=environment)

        flags = ["up", f"--data-dir={data}", f"--dns=127.0.0.1:{_DNS_PORT}"]
        with subprocess.Popen([*command, *flags], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as up:
            try:
                url = next(line.split()[1] for line in up.stdout or () if line.startswith("  console "))
                create_examples(run)
                browser = playwright.chromium.launch(executable_path=require("chromium"), args=["--disable-gpu"])
                (_take_records if target.suffix == ".png" else _take_all)(browser, url, target)
            finally:
                up.terminate()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
