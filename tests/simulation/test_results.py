"""Every command and page that writes, once with a change and once without: text, JSON, exit code and DNS agree."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass

import jsonschema
import pytest
import yaml

from controllers.api.group import RECORD_SETS, SECRETS, ZONE_CLASSES, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS
from controllers.api.update_key import UPDATE_KEYS
from dns_api.cli.console.command import VIEWS
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.output.errors import CommandError
from lib.kube.errors import KubeError
from tests.dns_api.cli.command import Result
from tests.simulation.console_pages import open_reader
from tests.simulation.writes import ROWS, Row, Site, find_command, read_schema
from tests.simulator.cluster import Object
from tests.simulator.site import PLATFORM

pytestmark = pytest.mark.slow

SETTLE_S = 2
ZONE_ROUTE = next(each for each in VIEWS if each.endswith("/undelete")).removesuffix("/undelete")
DECLARED = ZONES, ZONE_CLASSES, RECORD_SETS, SECRETS, UPDATE_KEYS, RECORD_WITHDRAWALS, RECORD_WITHDRAWAL_WAIVERS


def declared(site: Site) -> object:
    """Return what users have saved, and nothing that a controller changes by itself as time passes."""
    site.cluster.world.sleep(SETTLE_S)

    def content(obj: Object) -> object:
        metadata = obj["metadata"]
        has_finalizers = bool(metadata.get("finalizers"))
        return (
            metadata["uid"],
            obj.get("spec"),
            metadata.get("annotations"),
            "deletionTimestamp" in metadata,
            has_finalizers,
        )

    objects = [content(each) for ref in DECLARED for each in site.cluster.list(ref)]
    return objects, [each.read_text() for each in site.folder.glob("*.zone")]


def check_answers(site: Site, row: Row) -> None:
    for question, expected in row.answers.items():
        name, kind = site.fill(question).split()
        assert site.answers(name, kind) == set(site.fill(expected).split()), question


def run_for_json(site: Site, line: str) -> Object:
    """Run a command with -o json, and check that its text, its document and its exit code say the same."""
    run: Result = site.run(f"{line} -o json")
    result = json.loads(run.stdout)["result"]
    jsonschema.validate(result, read_schema())
    assert result["exitCode"] == run.code, run
    assert (run.code == 0) == (not result["error"] and not result["leftovers"]), run
    assert result["changed"] == bool(result["operations"])
    if result["error"]:
        assert result["error"].splitlines()[0] in run.stderr, run
    elif line.startswith(("apply", "delete")):  # They print a line for each object, as kubectl does.
        assert all(each["subject"] in run.stderr for each in result["operations"]), run
    elif not (line.startswith("zone import") and result["status"] == "planned"):
        assert result["message"] in run.stderr, run
    return result


def check_rows(site: Site, result: Object) -> None:
    """Check that the rows of a live result are those of `record list`, and that DNS answers as they say."""
    if result["status"] != "live" or not result["records"]:
        return
    listed = json.loads(site.run("record list -o json").stdout)
    for each in result["records"]:
        after, row = each["after"], each["after"] or each["before"]
        assert after is None or after in listed, after
        served = set(after["values"]) if after and not after.get("disabled") else set()
        assert site.answers(row["name"], row["type"]) == served, row


@pytest.mark.parametrize("row", [each for each in ROWS if each.command], ids=lambda each: each.name)
def test_command(row: Row) -> None:
    with Site.prepare(row) as site:
        before = declared(site)
        planned = None
        if any("--dry-run" in each.opts for each in find_command(row.command).params):
            planned = run_for_json(site, f"{row.command} --dry-run")
            assert (planned["status"], planned["changed"], planned["action"]) == ("planned", True, None), planned
            assert declared(site) == before

        first = run_for_json(site, row.command)
        assert (first["status"], first["changed"], first["exitCode"]) == (row.status, True, row.exit_code), first
        if row.status == "live":  # Before any time passes.
            check_answers(site, row)
            check_rows(site, first)
        if planned and not row.command.startswith("restore"):  # Only the restore itself counts its objects.
            assert planned["operations"] == first["operations"]
        after = declared(site)
        assert after != before
        check_answers(site, row)

        second = run_for_json(site, row.second_command or row.command)
        assert (second["status"], second["changed"]) == (row.second, row.second in ("live", "pending")), second
        assert (declared(site) != after) == second["changed"]
        check_answers(site, row)


@dataclass(frozen=True)
class Shown:
    """What a page has said. The tone `bad` is an error on the form or on a page of its own."""

    tone: str
    text: str = ""
    links: tuple[str, ...] = ()


def submit(site: Site, route: str, form: Mapping[str, str]) -> Shown:
    """Submit a form, and confirm its plan if it shows one."""
    view = VIEWS[route[1:] if route.startswith("//") else ZONE_ROUTE + route]

    async def post(fields: Mapping[str, str]) -> Shown:
        async with open_reader(site.cluster) as reader:
            page = await view(Request(reader, {"namespace": PLATFORM, "zone": site.domain}, fields, is_post=True))
        if isinstance(page, Redirect):
            return Shown(page.tone, page.message, tuple(each.path for each in page.links))
        assert isinstance(page, Page)
        if page.template == "plan" and "confirm" not in fields:
            return await post({**fields, "confirm": page.context["plan"].token})
        return Shown("ok" if page.template.endswith("_created") else "bad", str(page.context.get("errors")))

    try:
        return site.cluster.user.run(post({site.fill(name): site.fill(text) for name, text in form.items()}))
    except (CommandError, KubeError) as error:
        return Shown("bad", str(error))


@pytest.mark.parametrize("row", [each for each in ROWS if each.page], ids=lambda each: each.name)
def test_page(row: Row) -> None:
    with Site.prepare(row) as site:
        before = declared(site)
        first = submit(site, row.page, row.form)
        status = row.page_status or row.status
        assert first.tone == (
            "warn" if row.exit_code or status == "waiting" else "ok" if status == "live" else "info"
        ), first
        assert row.says in first.text
        assert first.tone == "ok" or "is live" not in first.text
        if status == "live":
            check_answers(site, row)
        after = declared(site)
        assert after != before
        check_answers(site, row)
        assert bool(first.links) == row.has_undo, first

        second = submit(site, row.page, row.form)
        is_repeated = (row.second_page or row.second) in ("live", "pending")
        assert (declared(site) != after) == is_repeated, second
        if not is_repeated:
            assert (second.tone != "ok", second.links) == (True, ()), second
            assert second.tone != "info" or second.text.startswith("Nothing was changed."), second

        if row.has_undo and not is_repeated:
            (action,) = re.fullmatch(rf"/zones/{PLATFORM}/{site.domain}/undo\?action=(\w+)", first.links[0]).groups()
            undone = submit(site, "/undo", {"action": action})
            assert undone.tone == "ok", undone


def test_script_tells_a_rejection_from_a_delay_and_from_an_outage() -> None:
    with Site.prepare(Row("failures")) as site:
        rejected = run_for_json(site, "record add www.{z} A 192.0.2.1 -n shop --zone platform/{z}")
        delayed = run_for_json(site, "record add late.{z} A 192.0.2.2 --timeout 0s")
        absent = run_for_json(site, "record delete nothing.{z} A")
        unconfirmed = run_for_json(site, "record add soon.{z} A 192.0.2.3 --no-wait")
        summaries = [
            (each["status"], each["changed"], each["exitCode"]) for each in (rejected, delayed, absent, unconfirmed)
        ]
        assert summaries == [("rejected", False, 1), ("pending", True, 1), ("rejected", False, 1), ("pending", True, 0)]
        assert (rejected["records"], delayed["records"][0]["after"]["values"]) == ([], ["192.0.2.2"])
        site.cluster.world.sleep(SETTLE_S)
        assert site.answers(site.fill("late.{z}"), "A") == {"192.0.2.2"}


def test_failed_first_transfer_is_not_live() -> None:
    with Site.prepare(Row("transfer", has_zone=False)) as site:
        created = run_for_json(site, "zone create {z} {hosted} --primary {primary}")
        assert (created["status"], created["exitCode"]) == ("pending", 1)
        assert submit(site, "/retransfer", {}).tone == "warn"
        form = {"zone": "other.{z}", "servers": "ns.example.net", "primaries": "{primary}", "no-delegate": ""}
        shown = submit(site, "//zones/new", form)
        assert (shown.tone, "transfer has not succeeded" in shown.text) == ("warn", True), shown


def test_unknown_transfer_key_is_not_live() -> None:
    with Site.prepare(Row("unknown key")) as site:
        result = run_for_json(site, "zone set {z} --allow-transfer key:nosuch --yes")
        assert (result["status"], result["exitCode"], "nosuch, which no name" in result["error"]) == (
            "pending",
            1,
            True,
        )
        shown = submit(site, "/settings", {"allow-transfer": "key:other"})
        assert (shown.tone, "other, which no name server has" in shown.text) == ("warn", True), shown

        # The manager reports it, so a ZoneClass from a manifest gets the same.
        site.cluster.world.sleep(SETTLE_S)
        status = site.cluster.find(ZONES, namespace=PLATFORM, name=site.domain)["status"]
        assert status["provider"]["data"]["missingTransferKeys"] == ["other"]
        assert "other, which no name server has" in str(status["conditions"])
        assert "Degraded" in site.run("zone show {z}").stdout
        assert site.answers(site.fill("www.{z}"), "A") == {"192.0.2.1"}

        assert run_for_json(site, "zone set {z} --allow-transfer 192.0.2.53 --yes")["status"] == "live"
        site.cluster.world.sleep(SETTLE_S)
        assert "Degraded" not in site.run("zone show {z}").stdout


def test_yaml_keeps_its_manifests_and_has_the_result_in_a_comment() -> None:
    with Site.prepare(Row("formats")) as site:
        line = "record add new.{z} A 192.0.2.7 --dry-run"
        as_json, as_yaml = (site.run(f"{line} -o {each}").stdout for each in ("json", "yaml"))
        document = json.loads(as_json)
        assert list(yaml.safe_load_all(as_yaml)) == document["items"]
        comment = "\n".join(each[2:] for each in as_yaml.splitlines() if each.startswith("# "))
        assert yaml.safe_load(comment) == {"result": document["result"]}
        for text in (as_json, as_yaml):
            assert "created (dry run)" in site.cluster.cli.ok("apply", "-f", "-", "--dry-run", stdin=text)
