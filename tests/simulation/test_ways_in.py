"""The same records reach every provider through every command, console page and source, and are served alike."""

import html
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final
from unittest.mock import AsyncMock

import dns.rdata
import pytest
from aiohttp.test_utils import make_mocked_request

from dns_api.cli.connection import Connection
from dns_api.cli.console.cluster import Cluster as ConsoleReader
from dns_api.cli.console.command import VIEWS
from dns_api.cli.console.server import Console, Page, Redirect, Request
from tests.simulator.backends import BACKENDS
from tests.simulator.cluster import Cluster, Features, run_cluster
from tests.simulator.site import HOSTED, PLATFORM, View, create_namespaces, manifest, wait_until_programmed

pytestmark = pytest.mark.slow

WITHOUT_NAME_SERVERS: Final = ("route53", "cloudflare", "webhook")
"""Their backends have an API but answer no DNS queries, so an import cannot compare its answers."""
KEY: Final = "MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEA" * 9


@dataclass(frozen=True)
class Text:
    """A TXT value as a person enters it, and the strings that it stands for."""

    entered: str
    strings: tuple[bytes, ...]

    @property
    def in_zone_file(self) -> str:
        return " ".join('"' + "".join(f"\\{octet:03d}" for octet in each) + '"' for each in self.strings)


def text(entered: str, *strings: str) -> Text:
    return Text(entered, tuple(each.encode() for each in strings))


TEXTS: Final = {
    "dkim": text(
        f'"v=DKIM1; k=rsa; " "p={KEY[:248]}" "{KEY[248:392]}"', "v=DKIM1; k=rsa; ", f"p={KEY[:248]}", KEY[248:392]
    ),
    "long": text(KEY, KEY[:255], KEY[255:]),
    "long-quoted": text(f'"{KEY}"', KEY[:255], KEY[255:]),
    "long-second": text(f'"p=" "{KEY}"', "p=", KEY[:255], KEY[255:]),
    "plain": text("v=DMARC1; p=none", "v=DMARC1; p=none"),
    "literal": text(r'say "hi" \065', r'say "hi" \065'),
    "escaped": text(r'"say \"hi\" \065\\"', 'say "hi" A\\'),
    "unicode": text("grüezi", "grüezi"),
    "binary": Text(r'"a\255"', (b"a\xff",)),
}
OTHERS: Final = {
    ("www", "A"): "192.0.2.1",
    ("www", "AAAA"): "2001:db8::1",
    ("app", "CNAME"): "example.net.",
    ("mail", "MX"): "10 mx.example.net.",
}
SERIAL: Final = 2026122401
ZONE_FILE: Final = "\n".join(
    [
        "$TTL 300",
        f"@ SOA ns.example.net. hostmaster {SERIAL} 7200 900 1209600 300",
        "@ NS ns.example.net.",
        *(f"{label} {kind} {value}" for (label, kind), value in OTHERS.items()),
        *(f"{label} TXT {each.in_zone_file}" for label, each in TEXTS.items()),
        "",
    ]
)
ENTERED: Final = OTHERS | {(label, "TXT"): each.entered for label, each in TEXTS.items()}


def run(cluster: Cluster, *arguments: str, stdin: str | None = None) -> str:
    result = cluster.cli.run(*arguments, "-n", PLATFORM, stdin=stdin)
    assert result.code == 0, f"{arguments}\n{result.output}"
    return result.output


def open_page(cluster: Cluster, zone: str, page: str, form: Mapping[str, str] | None = None) -> str:
    """Return a page of the console. With a form, return the plan that the form leads to, and confirm that plan."""
    route = next(each for each in VIEWS if each.endswith("}" + page)) if zone else page
    path, fields = {"namespace": PLATFORM, "zone": zone}, dict(form or {})

    async def browse() -> str:
        reader = ConsoleReader(Connection(cluster.client, PLATFORM, "test"), None, "dns-api-system")
        try:
            shown = await VIEWS[route](Request(reader, path, fields, is_post=bool(form)))
            if page == "/record" and isinstance(shown, Redirect):  # An edit without warnings has no plan.
                return shown.message
            assert isinstance(shown, Page)
            response = Console(reader, "token", {})._render(make_mocked_request("POST", "/"), shown, form=fields)
            content = html.unescape(response.text or "")
            if form:
                tokens = re.findall(r'name="confirm" value="(\w+)"', content)
                assert tokens, content
                done = await VIEWS[route](Request(reader, path, fields | {"confirm": tokens[0]}, is_post=True))
                assert not isinstance(done, Page)
            return content
        finally:
            await reader.close()

    return cluster.user.run(browse())


def create(view: View) -> None:
    view.cluster.apply(view.zone_class(), view.zone())
    wait_until_programmed(view.cluster, view.zone())


def import_file(view: View, *flags: str) -> str:
    path = view.cluster.folder / "zone"
    path.write_text(ZONE_FILE)
    return run(view.cluster, "zone", "import", str(path), "--origin", view.domain, "--name", view.name, *flags)


def by_import(view: View) -> str:
    create(view)
    return import_file(view, "--apply")


def by_manifests(view: View) -> str:
    path = str(view.cluster.folder / "manifests.yaml")
    view.cluster.apply(view.zone_class())
    said = import_file(view, "--zone-class", view.name, "--provider", view.provider, "--output-file", path)
    run(view.cluster, "apply", "-f", path)
    return said


def by_console_import(view: View) -> str:
    create(view)
    return open_page(view.cluster, view.name, "/import", {"text": ZONE_FILE})


def by_move(view: View) -> str:
    origin = View(view.cluster, "origin", view.domain)
    by_import(origin)
    view.cluster.apply(view.zone_class())
    return run(view.cluster, "zone", "move", origin.name, "--zone-class", view.name, "--yes", "--timeout", "15m")


def by_record_add(view: View) -> str:
    create(view)
    return "".join(
        run(view.cluster, "record", "add", f"{label}.{view.domain}", kind, value, "--no-wait")
        for (label, kind), value in ENTERED.items()
    )


def by_console_form(view: View) -> str:
    create(view)
    return "".join(
        open_page(view.cluster, view.name, "/record", {"name": label, "type": kind, "values": value})
        for (label, kind), value in ENTERED.items()
    )


def by_dns_endpoint(view: View) -> None:
    create(view)
    endpoints = [
        {"dnsName": f"{label}.{view.domain}", "recordType": kind, "targets": [value]}
        for (label, kind), value in ENTERED.items()
    ]
    view.cluster.apply(
        manifest("DNSEndpoint", PLATFORM, "all", {"endpoints": endpoints}, "externaldns.k8s.io/v1alpha1")
    )


WAYS: Final[Mapping[str, Callable[[View], str | None]]] = {
    "import": by_import,
    "manifests": by_manifests,
    "console-import": by_console_import,
    "move": by_move,
    "record-add": by_record_add,
    "console-form": by_console_form,
    "dnsendpoint": by_dns_endpoint,
}
"""Each way fills a zone of its own, and returns what the user is told, unless no user is present."""


def read_served(view: View) -> dict[tuple[str, str], set[object]]:
    """Return the values that any server has for each name and type. A TXT value is its strings."""
    served: dict[tuple[str, str], set[object]] = {}
    for label, kind in ENTERED:
        values = [each for answer in view.answers(label, kind) for each in answer]
        if kind == "TXT":
            records = [dns.rdata.from_text("IN", "TXT", each).strings for each in values]  # type: ignore[attr-defined]
            served[label, kind] = set(records)
        else:
            served[label, kind] = set(values)
    return served


@pytest.mark.parametrize("provider", [HOSTED, *BACKENDS])
def test_every_way_in_serves_the_same_records(provider: str, monkeypatch: pytest.MonkeyPatch) -> None:
    if provider in WITHOUT_NAME_SERVERS:
        monkeypatch.setattr("dns_api.cli.zone.apply.verify_import", AsyncMock(return_value=None))
    expected: dict[tuple[str, str], set[object]] = {key: {value} for key, value in OTHERS.items()}
    for label, each in TEXTS.items():
        expected[label, "TXT"] = {each.strings}

    with run_cluster(Features(providers={provider} - {HOSTED}, sources=frozenset({"dnsendpoint"}))) as cluster:
        create_namespaces(cluster)
        views = [View(cluster, name, f"{name}.test", provider) for name in WAYS]
        for view in views:
            if provider != HOSTED:
                cluster.backends[provider].prepare_zone(view.domain)
            WAYS[view.name](view)
        for view in views:
            for _ in range(60):
                if read_served(view) == expected:
                    break
                cluster.world.sleep(2.0)
            assert read_served(view) == expected, view.name
        assert cluster.world.logged_errors() == ""


@pytest.mark.parametrize("provider", ["cloudflare", "rfc2136"])
def test_tracked_zone_serves_several_strings_and_refuses_only_what_is_not_text(provider: str) -> None:
    with run_cluster(Features(providers={provider})) as cluster:
        create_namespaces(cluster)
        view = View(cluster, "tracked", "tracked.test", provider)
        cluster.backends[provider].prepare_zone(view.domain)
        zone_class = view.zone_class()
        zone_class["spec"]["parameters"]["ownership"] = {"mode": "Snapshot", "ownerID": "team"}
        cluster.apply(zone_class, view.zone())
        wait_until_programmed(cluster, view.zone())

        run(cluster, "record", "add", "binary.tracked.test", "TXT", TEXTS["binary"].entered, "--no-wait")
        run(cluster, "record", "add", "dkim.tracked.test", "TXT", TEXTS["dkim"].entered)
        assert read_served(view)["dkim", "TXT"] == {TEXTS["dkim"].strings}
        assert "not UTF-8" in run(cluster, "get", "recordsets", "-o", "json")
        run(cluster, "record", "delete", "dkim.tracked.test", "TXT")
        run(cluster, "record", "delete", "binary.tracked.test", "TXT")
        view.wait_for("dkim", rdtype="TXT")
        assert cluster.world.logged_errors() == ""


def test_console_and_commands_agree_on_the_serial_and_the_status() -> None:
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        view = View(cluster, "shop.example", "shop.example")
        run(cluster, "zone", "create", view.domain, "--name-server", "ns.example.net")
        assert f"at least {SERIAL + 1}" in open_page(cluster, view.name, "/import", {"text": ZONE_FILE})
        view.wait_for("www", "192.0.2.1")
        serials = [int(soa.split()[2]) for answer in view.answers("@", "SOA") for soa in answer]
        assert min(serials) > SERIAL

        run(cluster, "record", "add", view.domain, "MX", "10", "missing")
        assert "Degraded" in run(cluster, "zone", "list")
        assert re.search(r"Status: +Degraded", run(cluster, "zone", "show", view.name))
        assert "Degraded" in open_page(cluster, "", "/")
        assert "Degraded" in open_page(cluster, view.name, "")
