"""Comments and tags in Cloudflare's dashboard, through edits, changes of type, rollbacks and moves."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any
from unittest.mock import patch

import pytest

from controllers.api.group import RECORD_SETS
from controllers.providers.cloudflare.codec import parse_records
from controllers.providers.cloudflare.live_zone import convert_records
from dns_api.cli.console.command import VIEWS
from dns_api.operations.history.reading import read_history
from dns_api.operations.imports.formats.sources import FoundZones
from lib.kube.objects import ObjectKey
from tests.simulation.console_pages import request
from tests.simulator.backends import CloudflareBackend
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.site import HOSTED, PLATFORM, Site, View, create_namespaces

pytestmark = pytest.mark.slow

RECORD_PAGE = next(each for each in VIEWS if each.endswith("/record"))
LONG = "x" * 120


@dataclass
class User:
    view: View

    @property
    def backend(self) -> CloudflareBackend:
        backend = self.view.cluster.backends["cloudflare"]
        assert isinstance(backend, CloudflareBackend)
        return backend

    @property
    def zone_id(self) -> str:
        return self.backend._zone_id(self.view.domain)

    def at_provider(self, label: str = "www") -> list[dict[str, Any]]:
        records = self.backend._state.records[self.zone_id].values()
        return [each for each in records if each["name"] == f"{label}.{self.view.domain}"]

    def dashboard(self) -> list[tuple[str, str | None]]:
        self.view.cluster.world.sleep(60)
        return [(each["type"], each["comment"]) for each in self.at_provider()]

    def run(self, *arguments: str, stdin: str | None = None) -> str:
        return self.view.cluster.cli.ok(*arguments, "-n", PLATFORM, stdin=stdin)

    def set(self, *arguments: str) -> str:
        return self.run("record", "set", f"www.{self.view.domain}", *arguments)

    def listed_comment(self) -> str:
        (line,) = (each for each in self.run("record", "list", self.view.domain).splitlines() if "www." in each)
        return line.partition("  ; ")[2].strip()

    def revision(self) -> int:
        cluster = self.view.cluster
        cluster.world.sleep(60)
        return cluster.user.run(read_history(cluster.client, ObjectKey(PLATFORM, self.view.name))).latest

    def roll_back(self, revision: int) -> str:
        return self.run("zone", "rollback", self.view.domain, f"--to={revision}", "--yes")

    def edit_in_console(self, **fields: str) -> None:
        def open_page(form: dict[str, str], *, is_post: bool) -> str:
            return self.view.cluster.user.run(request(self.view, RECORD_PAGE, form, is_post=is_post))

        (old,) = (each for each in self.view.cluster.list(RECORD_SETS) if each["spec"]["name"] == "www")
        page = open_page({"key": "{namespace}/{name}".format_map(old["metadata"])}, is_post=False)
        assert "Cloudflare's dashboard" in page
        form = dict(re.findall(r'<input[^>]* name="(\w+)"[^>]* value="([^"]*)"', page)) | fields
        page = open_page(form, is_post=True)
        for token in re.findall(r'name="confirm" value="(\w+)"', page):
            page = open_page(form | {"confirm": token}, is_post=True)
        assert page.startswith("Saved")


@pytest.fixture(params=[False, True], ids=["untracked", "tracked"])
def user(request: pytest.FixtureRequest) -> Iterator[User]:
    with (
        run_cluster(Features(providers={"cloudflare"})) as cluster,
        patch("dns_api.cli.zone.apply.verify_import", return_value=None),  # The fake has no name servers to query.
    ):
        create_namespaces(cluster)
        site = Site(cluster, "notes", "cloudflare")
        site.create()
        if request.param:
            tracking = {"ownership": {"mode": "Snapshot", "ownerID": "prod"}}
            cluster.patch(site.public.zone_class(), {"spec": {"parameters": tracking}})
        yield User(site.public)


def test_comment_follows_edits_and_rollbacks(user: User) -> None:
    user.set("A", "192.0.2.1")
    without_comment = user.revision()
    assert user.set("A", "--comment", "the shop", "--dry-run").count("the shop") == 1
    assert user.dashboard() == [("A", None)]
    user.set("A", "--comment", "the shop")
    assert (user.dashboard(), user.listed_comment()) == ([("A", "the shop")], "the shop")
    with_comment = user.revision()
    user.set("A", "--comment", "the shop")
    assert user.revision() == with_comment

    exported = user.run("zone", "export", user.view.domain)
    assert "; the shop" in exported
    plan = user.view.cluster.cli.run("zone", "import", "-", "--apply", "--dry-run", "-n", PLATFORM, stdin=exported)
    assert "0 to create, 0 to change, 0 to delete" in plan.stdout

    user.set("CNAME", "lb.example.net")
    assert (user.dashboard(), user.listed_comment()) == ([("CNAME", "the shop")], "the shop")
    user.edit_in_console(values="lb.example.net.", comment="the blog")
    assert (user.dashboard(), user.listed_comment()) == ([("CNAME", "the blog")], "the blog")
    user.roll_back(with_comment)
    assert (user.dashboard(), user.listed_comment()) == ([("A", "the shop")], "the shop")
    user.roll_back(without_comment)
    assert (user.dashboard(), user.listed_comment()) == ([("A", None)], "")

    user.set("A", "192.0.2.2", "--comment", f"a\n{LONG}")
    assert user.dashboard() == [("A", f"a {LONG}"[:99] + "…")]
    assert user.listed_comment().endswith(LONG)
    user.set("A", "--comment", "")
    assert (user.dashboard(), user.listed_comment()) == ([("A", None)], "")


def test_comment_from_a_file_stays_local(user: User) -> None:
    user.run("zone", "import", "-", "--origin", user.view.domain, "--apply", stdin="www A 192.0.2.1 ; private")
    user.edit_in_console(values="192.0.2.2")
    user.set("CNAME", "lb.example.net")
    assert (user.dashboard(), user.listed_comment()) == ([("CNAME", None)], "private")


def test_import_from_the_api_keeps_what_the_dashboard_has(user: User) -> None:
    state, domain = user.backend._state, user.view.domain
    state.add_record(user.zone_id, type="A", name=f"www.{domain}", content="192.0.2.1", ttl=1, comment="the shop")
    for text, ttl in (("v=spf1 -all", 1), ("verification=1", 3600)):
        state.add_record(user.zone_id, type="TXT", name=f"mail.{domain}", content=f'"{text}"', ttl=ttl)
    records = parse_records([*user.at_provider(), *user.at_provider("mail")])
    found = FoundZones([convert_records(domain, records, user.zone_id)])
    with patch("dns_api.cli.zone.import_command.SourceFlags.read", return_value=found):
        user.run("zone", "import", "-", "--apply")
    assert user.listed_comment() == "the shop"
    user.run("record", "add", f"mail.{domain}", "TXT", "MS=ms1")
    assert [each["ttl"] for each in user.at_provider("mail")] == [1, 1, 1]

    user.at_provider()[0].update(comment="edited in the dashboard", tags=["team:web"])
    user.view.cluster.world.sleep(3600)
    user.set("CNAME", "lb.example.net")
    assert user.dashboard() == [("CNAME", "edited in the dashboard")]
    assert user.at_provider()[0]["tags"] == ["team:web"]


@pytest.mark.parametrize("user", [False], indirect=True)
def test_comment_survives_a_move_away_and_is_published_after_a_move_back(user: User) -> None:
    def move(destination: View) -> None:
        command = ("zone", "move", user.view.name, "--yes", "--timeout", "15m")
        user.run(*command, "--zone-class", destination.name)
        user.run(*command, "--finish", "--delete-records")

    user.set("A", "192.0.2.1", "--comment", "the shop")
    hosted = View(user.view.cluster, "next", user.view.domain, HOSTED)
    user.view.cluster.apply(hosted.zone_class())
    move(hosted)
    assert user.listed_comment() == "the shop"
    user.set("A", "--ttl", "5")  # Cloudflare has no such TTL, so a RecordSet for the hosted provider takes over.
    assert user.listed_comment() == "the shop"
    user.set("CNAME", "lb.example.net", "--ttl", "300")
    move(user.view)
    assert user.dashboard() == [("CNAME", None)]
    user.set("CNAME", "--comment", "the blog")
    assert (user.dashboard(), user.listed_comment()) == ([("CNAME", "the blog")], "the blog")
