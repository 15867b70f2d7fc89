"""A typical zone of each writable provider, from its import to a rollback, with the commands and with the console."""

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Final
from unittest.mock import patch

import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS
from dns_api.cli.console.command import VIEWS
from dns_api.operations.history.reading import read_history
from dns_api.operations.output.errors import CommandError
from lib.kube.objects import ObjectKey
from tests.conformance.drivers import CloudDriver
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.simulation.console_pages import request
from tests.simulator.backends import CloudflareBackend
from tests.simulator.cluster import Features, Object, run_cluster
from tests.simulator.paths import PATHS, UpdatePath
from tests.simulator.site import (
    FOREIGN,
    FOREIGN_ADDRESS,
    HOSTED,
    PLATFORM,
    SHOP,
    Change,
    Site,
    View,
    create_namespaces,
    only,
    wait_until_programmed,
)

pytestmark = pytest.mark.slow

COMMON: Final = """\
@ 3600 MX 10 mail.example.net.
@ 3600 TXT "v=spf1 mx -all"
_dmarc 3600 TXT "v=DMARC1; p=reject"
app 300 A 192.0.2.10 ; the shop
"""
WWW: Final = "www 300 CNAME shop.example.net.\n"
ZONES: Final = {
    HOSTED: f"{WWW}@ 60 ALIAS app type=A\n",
    "route53": f"{WWW}@ 0 ALIAS d111111abcdef8.cloudfront.net.\nstore 0 ALIAS sso type=A\n",
    "cloudflare": """\
@ 1 CNAME shop.example.net. ; cf_tags=cf-proxied:true
www 1 CNAME shop.example.net. ; home page cf_tags=cf-proxied:true
tunnel 1 CNAME 6ff42ae2.cfargotunnel.com. ; cf_tags=cf-proxied:true
direct 1 A 192.0.2.11 ; cf_tags=cf-proxied:false
note 1 TXT "automatic"
""",
    "rfc2136": WWW,
    "webhook": WWW,
}
ZONE_ROUTE: Final = next(each for each in VIEWS if each.endswith("/record")).removesuffix("/record")
ORIGIN: Final = "192.0.2.80"


@dataclass
class Commands:
    view: View

    def run(self, *arguments: str, stdin: str | None = None) -> str:
        return self.view.cluster.cli.ok(*arguments, "-n", PLATFORM, stdin=stdin)

    def paste(self, text: str) -> None:
        with ExitStack() as stack:
            if self.view.provider not in (HOSTED, "rfc2136"):  # The other fakes have no name servers to query.
                stack.enter_context(patch("dns_api.cli.zone.apply.verify_import", return_value=None))
            self.run("zone", "import", "-", "--origin", self.view.domain, "--apply", stdin=text)

    def plans_nothing(self, text: str) -> bool:
        flags = ("--apply", "--prune", "--dry-run", "-n", PLATFORM)
        plan = self.view.cluster.cli.run("zone", "import", "-", *flags, stdin=text).stdout
        return "0 to create, 0 to change, 0 to delete" in plan

    def rows(self) -> list[str]:
        return self.run("record", "list", self.view.domain).splitlines()

    def add(self, label: str, address: str, *, proxied: bool) -> None:
        self.run("record", "add", f"{label}.{self.view.domain}", "A", address, *(["--proxied"] if proxied else []))

    def replace_cname(self, label: str, address: str) -> None:
        for flags in (["--dry-run"], []):
            self.run("record", "set", f"{label}.{self.view.domain}", "A", address, *flags)

    def export(self) -> tuple[str, int]:
        """Return the zone file, and the number of record sets that were reported as skipped."""
        result = self.view.cluster.cli.run("zone", "export", self.view.domain, "-n", PLATFORM)
        assert result.stdout, result
        return result.stdout, result.stderr.count("skipped: ") - result.stderr.count("is not managed by dns-api")

    def roll_back(self, revision: int) -> None:
        self.run("zone", "rollback", self.view.domain, f"--to={revision}", "--yes")


@dataclass
class Console:
    view: View

    def open(self, page: str, form: Mapping[str, str], *, is_post: bool = False) -> str:
        route = ZONE_ROUTE + page
        return self.view.cluster.user.run(request(self.view, route, form, is_post=is_post))

    def confirm(self, page: str, form: dict[str, str]) -> None:
        message = self.open(page, form, is_post=True)
        token = re.search(r'name="confirm" value="(\w+)"', message)
        assert token or page == "/record", message
        if token:
            message = self.open(page, form | {"confirm": token[1]}, is_post=True)
        assert re.match(r"(Saved|Rollback of .*: saved)", message), message
        assert "Left undone" not in message

    def paste(self, text: str) -> None:
        self.confirm("/import", {"text": text})

    def plans_nothing(self, text: str) -> bool:
        return "Nothing to change." in self.open("/import", {"text": text}, is_post=True)

    def rows(self) -> list[str]:
        return self.open("", {}).split("<tr ")[1:]

    def add(self, label: str, address: str, *, proxied: bool) -> None:
        self.confirm("/record", {"name": label, "type": "A", "values": address, "proxied": "on" if proxied else ""})

    def replace_cname(self, label: str, address: str) -> None:
        (old,) = (each for each in self.view.cluster.list(RECORD_SETS) if each["spec"]["name"] == label)
        page = self.open("/record", {"key": "{namespace}/{name}".format_map(old["metadata"])})
        form = dict(re.findall(r'<input[^>]* name="(\w+)"[^>]* value="([^"]*)"', page))
        form |= dict.fromkeys(re.findall(r'<input[^>]* name="(\w+)"[^>]* checked', page), "on")
        self.confirm("/record", form | {"type": "A", "values": address})

    def export(self) -> tuple[str, int]:
        text = self.open("/export", {})
        return text, text.count("; skipped: ")

    def roll_back(self, revision: int) -> None:
        self.confirm("/rollback", {"to": str(revision)})


@pytest.fixture(params=list(ZONES))
def view(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[View]:
    with run_cluster(Features(providers={request.param} - {HOSTED})) as cluster:
        if isinstance(backend := cluster.backends.get(request.param), CloudflareBackend):
            monkeypatch.setenv("CLOUDFLARE_BASE_URL", backend._api.url)
            monkeypatch.setenv("CLOUDFLARE_API_TOKEN", TOKEN)
        create_namespaces(cluster)
        site = Site(cluster, "daily", request.param)
        site.create()
        if request.param != HOSTED:
            tracking = {"ownership": {"mode": "Snapshot", "ownerID": "prod"}}
            cluster.patch(site.public.zone_class(), {"spec": {"parameters": tracking}})
        if isinstance(backend, CloudDriver):  # A Zone from a manifest must name its zone to survive a rebuild.
            cluster.patch(site.public.zone(), {"spec": {"adoption": backend.zone_adoption(site.domain)}})
        if request.param == "route53":
            add_weights(site.public)
        yield site.public


def add_weights(view: View) -> None:
    """Add weights between addresses and between aliases. A zone file can express neither."""
    weights = ("--weight=192.0.2.21=80", "--weight=192.0.2.22=20")
    Commands(view).run("record", "add", f"canary.{view.domain}", "A", "192.0.2.21", "192.0.2.22", *weights)
    record_set = view.record_set(Change(PLATFORM, "cdn", ""))
    del record_set["spec"]["a"], record_set["spec"]["ttl"]
    target = {"hostedZoneID": "Z2FDTNDATAQYW2", "evaluateTargetHealth": False}
    members = [{"id": each, "weight": 1, "alias": {"dnsName": f"{each}.cloudfront.net.", **target}} for each in "ab"]
    record_set["spec"]["options"] = {"routing": {"weighted": members}}
    view.cluster.apply(record_set)
    wait_until_programmed(view.cluster, record_set)


def list_live(view: View) -> list[Object]:
    """Let the zone settle, and return its records as scripts see them, except the SOA. All of them must be live."""
    view.cluster.world.sleep(120)
    listed = json.loads(Commands(view).run("record", "list", view.domain, "-o", "json"))
    records = [each for each in listed if each["type"] != "SOA"]
    assert {each["status"] for each in records} == {"Live"}, records
    return records


def proxied_at_provider(view: View) -> set[str]:
    backend = view.cluster.backends.get(view.provider)
    if not isinstance(backend, CloudflareBackend):
        return set()
    records = backend._state.records[backend._zone_id(view.domain)].values()
    return {each["name"] for each in records if each["proxied"]}


@pytest.mark.parametrize("interface", [Commands, Console])
def test_records_keep_their_meaning(view: View, interface: type[Commands | Console]) -> None:
    user, has_proxy = interface(view), view.provider == "cloudflare"
    proxied = {"daily.test", "www.daily.test", "tunnel.daily.test"} if has_proxy else set()

    text = COMMON + ZONES[view.provider]
    user.paste(text)
    imported = list_live(view)
    labels = {each["name"].removesuffix(view.domain).rstrip(".") or "@" for each in imported}
    assert labels >= {line.split()[0] for line in text.splitlines()}
    assert proxied_at_provider(view) == proxied == {each["name"] for each in imported if each.get("proxied")}
    history = view.cluster.user.run(read_history(view.cluster.client, ObjectKey(PLATFORM, view.name)))

    rows = user.rows()
    assert any("192.0.2.10" in each and "the shop" in each for each in rows)
    assert sum("proxied" in each.lower() for each in rows) == len(proxied)

    user.add("api", ORIGIN, proxied=has_proxy)
    view.wait_for("api", ORIGIN)
    user.replace_cname("www", ORIGIN)
    view.wait_for("www", ORIGIN)
    assert proxied_at_provider(view) == (proxied | {"api.daily.test"} if has_proxy else set())
    edited = list_live(view)

    exported, skipped = user.export()
    assert skipped == (2 if view.provider == "route53" else 0)
    assert exported.count("cf-proxied:true") == len(proxied_at_provider(view))
    # The record FOREIGN was made in the provider's dashboard. The console does not use the credentials that it has.
    is_listed = interface is Commands and view.provider in ("route53", "cloudflare", "rfc2136")
    assert re.findall("; not managed by dns-api: (.*)", exported) == [f"{FOREIGN}.daily.test A"] * is_listed
    assert ("only the records that dns-api manages" in exported) == (view.provider != HOSTED and not is_listed)
    assert user.plans_nothing(exported)
    assert not user.plans_nothing(exported.replace(ORIGIN, "192.0.2.81"))
    assert list_live(view) == edited

    user.roll_back(history.revisions[-1].number)
    view.wait_for("api")
    view.wait_for("www", "shop.example.net.", rdtype="CNAME")
    assert list_live(view) == imported
    assert proxied_at_provider(view) == proxied
    if view.provider != HOSTED:
        assert view.answers(FOREIGN) == only(FOREIGN_ADDRESS)
    assert " 0 warning, 0 failed" in view.cluster.cli.ok("doctor")


def edit_repeatedly(view: View, namespace: str, label: str, count: int) -> int:
    """Make `count` revisions, which end with the address 192.0.2.`count`. Return the number of the last revision."""
    for number in range(1, count + 1):
        view.cluster.apply(view.record_set(Change(namespace, label, f"192.0.2.{number}")))
        view.wait_for(label, f"192.0.2.{number}")
        view.cluster.world.sleep(5)
    return view.cluster.user.run(read_history(view.cluster.client, ObjectKey(PLATFORM, view.name))).latest


def test_rollback_with_a_full_history(view: View, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster, console = view.cluster, Console(view)
    cluster.world.sleep(5)
    stored = cluster.user.run(read_history(cluster.client, ObjectKey(PLATFORM, view.name))).revisions
    settings = sum(bool(each.settings) for each in stored)  # They have a share of their own.
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 8 + settings)
    good = edit_repeatedly(view, PLATFORM, "www", 2) - 1
    edit_repeatedly(view, SHOP, "pay", 8)

    form = {"to": str(good)}
    token = re.search(r'name="confirm" value="(\w+)"', console.open("/rollback", form))
    assert token
    assert console.open("/rollback", form | {"confirm": token[1]}, is_post=True).startswith("Warning: Rollback of")
    view.wait_for("www", "192.0.2.1")
    cluster.world.sleep(60)  # Until Route 53 confirms the change, a repeated rollback offers to wait for it.
    with pytest.raises(CommandError, match=f"namespace {SHOP} is not rolled back"):
        console.open("/rollback", form)
    assert "is incomplete" in cluster.cli.run("zone", "rollback", view.domain, f"--to={good}", "-n", PLATFORM).stderr

    # A deleted namespace has no share of the history, and its dropped changes are no error.
    cluster.user.run(cluster.client.delete(NAMESPACES, name=SHOP))
    view.wait_for("pay")
    cluster.world.sleep(120)
    edit_repeatedly(view, PLATFORM, "www", 6)
    Commands(view).roll_back(good)
    view.wait_for("www", "192.0.2.1")


@pytest.mark.parametrize("view", ["cloudflare"], indirect=True)
def test_console_says_how_to_keep_the_records_of_a_deleted_zone(view: View) -> None:
    for page, has_hint in (("/delete", True), ("/release", False)):
        assert ("To only stop managing the zone" in Console(view).open(page, {})) == has_hint


@pytest.mark.parametrize("protocol", ["update", "dyndns", "powerdns", "change of type"])
def test_dynamic_update_keeps_the_proxy(protocol: str) -> None:
    with run_cluster(Features(providers={"cloudflare"}, gateway=True)) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "daily", "cloudflare")
        site.create()
        path, first = PATHS.get(protocol, PATHS["update"]), Change(PLATFORM, "home", "192.0.2.7")
        assert isinstance(path, UpdatePath)
        assert path.publish(site, first)
        Commands(site.public).run("record", "set", "home.daily.test", "A", "--proxied", "--force")

        if protocol in PATHS:
            assert path.publish(site, Change(PLATFORM, "home", ORIGIN))
            site.public.wait_for("home", ORIGIN)
        else:
            assert path._send(site, first, "delete home A", "add home 300 AAAA 2001:db8::7")
            site.public.wait_for("home")
            site.public.wait_for("home", "2001:db8::7", rdtype="AAAA")
        assert proxied_at_provider(site.public) == {"home.daily.test"}
