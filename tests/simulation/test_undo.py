"""The history shows one entry for each action, and any entry can be undone alone."""

import asyncio
import json
import random
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace

import pytest

from controllers.api.group import DESCRIPTION, DISMISS_ANNOTATION, FALLBACK_ANNOTATION, RECORD_SETS
from controllers.api.zone_history import ZONE_HISTORIES, ZoneHistorySpec
from dns_api.cli.console.command import VIEWS
from dns_api.operations.change.proposal import WriteContext
from dns_api.operations.change.review import apply, review
from dns_api.operations.change.steps import propose_edit
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import list_records
from dns_api.operations.records.editor import ZoneEditor
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType
from tests.effort import effort
from tests.simulation.console_pages import request
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.site import ANCHOR, HOSTED, PLATFORM, SHOP, Change, Site, View, create_namespaces, only
from tests.support.gateway_move import ingress

pytestmark = pytest.mark.slow


@dataclass(frozen=True)
class State:
    address: str
    ttl: int = 300
    comment: str = ""
    disabled: bool = False


@dataclass
class User:
    view: View

    def run(self, *arguments, stdin=None):
        return self.view.cluster.cli.ok(*arguments, "-n", PLATFORM, stdin=stdin)

    def zone(self, command, *arguments):
        return self.view.cluster.cli.run("zone", command, self.view.domain, *arguments, "-n", PLATFORM)

    def undo(self, *arguments):
        result = self.zone("undo", "--yes", *arguments)
        assert result.code == 0, result
        return result.stdout + result.stderr

    def record(self, command, label, *arguments):
        return self.run("record", command, f"{label}.{self.view.domain}", *arguments)

    def load(self, count, prefix="h"):
        text = "".join(f"{prefix}{n} 300 A 198.18.{n // 250}.{n % 250 + 1} ; host {n}\n" for n in range(count))
        self.run("zone", "import", "-", "--origin", self.view.domain, "--apply", "--yes", stdin=text)

    def entries(self):
        self.view.cluster.world.sleep(5)
        return json.loads(self.zone("history", "--limit", "0", "-o", "json").stdout)["revisions"]

    def summaries(self):
        return [each["summary"] for each in self.entries()[1:]]

    def states(self):
        return {
            spec["name"]: State(
                " ".join(spec["a"]["addresses"]),
                spec["ttl"],
                each["metadata"].get("annotations", {}).get(DESCRIPTION) or spec.get("options", {}).get("comment", ""),
                spec.get("disabled", False),
            )
            for each in self.view.cluster.list(RECORD_SETS)
            if (spec := each["spec"])["name"] != ANCHOR and spec["type"] == "A"
        }

    def page(self, name, form, *, is_post=False):
        route = next(each for each in VIEWS if each.endswith(f"}}/{name}"))
        return self.view.cluster.user.run(request(self.view, route, form, is_post=is_post))

    def confirm(self, name, form):
        (token,) = re.findall(r'name="confirm" value="(\w+)"', self.page(name, form, is_post=True))
        return self.page(name, form | {"confirm": token}, is_post=True)

    async def edit(self, author, wanted):
        """Give names their states in one action, as a command does. None deletes a name."""
        client = self.view.cluster.client
        reader = Reader(client, PLATFORM)
        zone = await reader.read_zone(ObjectKey(PLATFORM, self.view.name))
        editor = ZoneEditor(zone, await list_records(client, [zone], PLATFORM), PLATFORM)
        changes = []
        for name, state in wanted.items():
            if state is None:
                changes.append(editor.remove(editor.find(name, RecordType.A)))
                continue
            (change,) = editor.set(name, RecordType.A, [state.address], state.ttl)
            changes.append(replace(change, new=change.new.with_comment(state.comment).with_disabled(state.disabled)))
        plan = await review(reader, propose_edit(zone, changes, author), is_thorough=False)
        await (await apply(WriteContext(client, 600), plan)).wait(600)


@pytest.fixture
def user(request) -> Iterator[User]:
    provider = getattr(request, "param", HOSTED)
    with run_cluster(Features(providers={provider} - {HOSTED})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "undo", provider)
        site.create()
        cluster.world.sleep(10)
        yield User(site.public)


def draw_action(dice, names, model):
    """Return new states for some of `names`, each different from that in `model`."""
    wanted = {}
    for name in dice.sample(names, dice.choice([1, 2, 3, len(names)])):
        old, address = model.get(name), f"198.18.{dice.randrange(250)}.{dice.randrange(1, 250)}"
        if old is None:
            wanted[name] = State(address, comment=dice.choice(["", "new"]), disabled=dice.random() < 0.2)
            continue
        wanted[name] = dice.choice(
            [
                None,
                replace(old, address=address, comment=f"moved to {address}"),
                replace(old, ttl=old.ttl + 60),
                replace(old, comment=f"{old.comment}!"),
                replace(old, disabled=not old.disabled),
            ]
        )
    return wanted


@pytest.mark.parametrize("seed", range(effort(2, full=20)))
@pytest.mark.parametrize("user", [HOSTED, "route53", "cloudflare"], indirect=True)
def test_any_action_of_two_authors_can_be_undone_alone(user, seed):
    dice, model, actions = random.Random(seed), {}, {"alice": [], "bob": []}
    names = [f"n{number}" for number in range(24)]

    async def edit_at_once(wanted):
        await asyncio.gather(*(user.edit(author, each) for author, each in wanted.items()))

    for _ in range(5):
        dice.shuffle(names)
        wanted = {"alice": draw_action(dice, names[:12], model), "bob": draw_action(dice, names[12:], model)}
        user.view.cluster.user.run(edit_at_once(wanted))
        for author, states in wanted.items():
            actions[author].append({name: (model.get(name), state) for name, state in states.items()})
            model |= states

    entries = user.entries()[1:]
    assert len(entries) == 10
    undoable = []
    for author, made in actions.items():
        own = [each for each in entries if each["by"] == author]
        listed = [
            {(each.get("new") or each.get("old") or each["subject"])["name"] for each in entry["changes"]}
            for entry in own
        ]
        assert listed == [set(each) for each in made]
        undoable += zip(own, made, strict=True)

    entry, action = dice.choice(undoable)
    result = user.zone("undo", "--yes", "--revision", str(entry["number"]))
    alone = {name for name in action if f"{name}.{user.view.domain} A is left as it is" in result.stderr}
    assert result.code == (3 if alone else 0), result
    found = user.states()
    for name, current in model.items():
        before, after = action.get(name, (current, current))
        if current == after or name in alone:
            state = current if name in alone else before
            assert (found.get(name), current == after and name in alone) == (state, False), (name, before, after)
            assert user.view.answers(name) == (only(state.address) if state and not state.disabled else only())
        elif current and (after is None or current.address != after.address):
            assert current.address in found[name].address.split()  # test_undo_values.py has the exact model of this.


def test_deleting_300_records_in_the_console_is_one_entry_and_undo_brings_back_all(user):
    user.load(300)
    before = user.states()
    user.confirm("selection", {"all": "1", "q": "198.18.", "delete": "1"})
    (action,) = {each["action"] for each in stored_revisions(user) if each["changes"][0].get("before")}
    assert "300 to create" in user.zone("undo", "--dry-run").stdout.replace(",", "")
    user.confirm("undo", {"action": action})
    user.view.wait_for("h299", before["h299"].address)
    assert user.summaries() == ["Created 300 record sets", "Deleted 300 record sets", "Created 300 record sets"]
    assert user.states() == before
    assert before["h7"].comment == "host 7"

    page = user.page("history", {})
    assert (page.count(">Undo</a>"), page.count("Show all 300 record sets")) == (4, 3)
    assert "... and 292 more; see `dns-api zone history " in user.zone("history").stdout


def stored_revisions(user):
    user.view.cluster.world.sleep(5)
    specs = [ZoneHistorySpec.model_validate(each["spec"]) for each in user.view.cluster.list(ZONE_HISTORIES)]
    return [each.dump() for spec in specs for each in spec.decode() if each.changes]


def test_rollback_takes_back_the_whole_latest_manual_action(user):
    user.record("add", "kept", "A", "192.0.2.7")
    user.load(120)
    user.view.cluster.apply(ingress({"namespace": SHOP, "name": "web"}, f"shop.{user.view.domain}"))
    user.view.cluster.world.sleep(30)
    assert user.zone("rollback", "--yes").code == 0
    assert set(user.states()) <= {"kept", "shop"}
    assert "kept" in user.states()


def test_undo_keeps_later_edits_and_can_be_limited_to_a_name(user):
    user.load(3)
    user.confirm("selection", {"all": "1", "q": "198.18.", "delete": "1"})
    deletion = str(user.entries()[-1]["number"])
    user.record("add", "other", "A", "192.0.2.7")
    user.record("add", "h2", "A", "192.0.2.8")

    user.undo("--revision", deletion, "--name", "h0")
    assert set(user.states()) == {"h0", "h2", "other"}
    assert user.zone("undo", "--revision", deletion).code == 1
    assert set(user.states()) == {"h0", "h2", "other"}
    user.undo("--revision", deletion)
    assert user.view.answers("h2") == only("192.0.2.8", "198.18.0.3")
    assert user.view.answers("h1") == only("198.18.0.2")
    assert "did not change other." in user.zone("undo", "--revision", deletion, "--name", "other").stderr
    assert "does not exist" in user.zone("undo", "--revision", "999").stderr


def test_edits_that_dns_does_not_show_are_entries_too(user):
    user.record("add", "b", "A", "192.0.2.1", "--ttl", "300", "--comment", "first")
    user.record("set", "b", "A", "--comment", "second")
    user.undo()
    assert user.states() == {"b": State("192.0.2.1", comment="first")}
    user.record("set", "b", "A", "--disable")
    user.record("delete", "b", "A")
    user.undo()
    assert user.states() == {"b": State("192.0.2.1", comment="first", disabled=True)}
    assert user.summaries() == [
        f"{verb} b A" for verb in ("Created", "Changed", "Changed", "Disabled", "Deleted", "Created")
    ]
    assert {each["by"] for each in user.entries()[1:]} == {"dns-api-record", "dns-api-rollback"}


def test_dismissal_is_an_entry_and_returns_with_a_deleted_record(user):
    def dismissed():
        (found,) = (each for each in user.view.cluster.list(RECORD_SETS) if each["spec"]["name"] == "old")
        return found["metadata"]["annotations"].get(DISMISS_ANNOTATION)

    user.record("add", "old", "CNAME", "gone.example.net")
    user.record("set", "old", "CNAME", "--dismiss", "TargetMissing")
    user.record("delete", "old", "CNAME")
    user.undo()
    assert dismissed() == "TargetMissing"
    user.record("set", "old", "CNAME", "--dismiss", "off")
    assert dismissed() is None
    output = user.undo()
    assert dismissed() == "TargetMissing"
    assert ("dismissed findings: TargetMissing" in output, "nothing was changed" in output) == (True, False)


def test_waiting_fallback_returns_as_a_fallback(user):
    cluster = user.view.cluster
    cluster.apply(ingress({"namespace": PLATFORM, "name": "web"}, f"shop.{user.view.domain}"))
    cluster.world.sleep(30)
    fallback = user.view.record_set(Change(PLATFORM, "shop", "192.0.2.9"))
    fallback["metadata"]["annotations"] = {FALLBACK_ANNOTATION: "true"}
    cluster.apply(fallback)
    cluster.world.sleep(30)
    cluster.delete(fallback)
    cluster.world.sleep(30)
    user.undo()
    restored = cluster.get(fallback)
    assert (restored["metadata"]["annotations"][FALLBACK_ANNOTATION], restored["spec"]["a"]) == (
        "true",
        fallback["spec"]["a"],
    )


def test_history_has_no_unpublished_record_of_a_tenant(user):
    cluster = user.view.cluster
    secret = user.view.record_set(Change(SHOP, "launch", "192.0.2.77"))
    secret["spec"]["disabled"] = True
    secret["metadata"]["annotations"] = {DESCRIPTION: "until Friday"}
    cluster.apply(secret)
    cluster.world.sleep(10)
    cluster.patch(secret, {"metadata": {"annotations": {DESCRIPTION: "until Monday"}}})
    result = cluster.cli.run("record", "delete", f"launch.{user.view.domain}", "A", "-n", SHOP)
    assert (result.code, "This cannot be undone" in result.stderr, cluster.get(secret) is None) == (1, True, False)
    cluster.cli.ok("record", "delete", f"launch.{user.view.domain}", "A", "-n", SHOP, "--yes")
    assert not re.search("launch|192.0.2.77|until", json.dumps(stored_revisions(user)))


def test_burst_of_one_client_is_one_entry_and_each_apply_is_its_own(user):
    cluster = user.view.cluster
    manifests = [user.view.record_set(Change(PLATFORM, f"k{n}", f"198.18.1.{n + 1}")) for n in range(14)]
    for each in manifests[:8]:
        cluster.apply(each)
        cluster.world.sleep(1)
    for batch in (manifests[8:11], manifests[11:]):
        assert user.run("apply", "-f", "-", stdin="\n---\n".join(map(json.dumps, batch))).count("created") == 3
    assert user.summaries() == ["Created 8 record sets", "Created 3 record sets", "Created 3 record sets"]

    again = json.dumps(manifests[8])
    assert "unchanged" in user.run("apply", "-f", "-", stdin=again)
    assert cluster.cli.run("plan", "-f", "-", "-n", PLATFORM, stdin=again).code == 0
    user.record("set", "k8", "A", "--comment", "by hand", "--force")
    manifests[8]["spec"]["ttl"] += 1
    assert "configured" in user.run("apply", "-f", "-", stdin=json.dumps(manifests[8]))


def test_plan_says_first_that_an_action_does_not_fit_in_the_history(user):
    dice = random.Random(1)
    text = "".join(f"t{n} 300 TXT{''.join(f' {dice.randbytes(120).hex()}' for _ in range(12))}\n" for n in range(300))
    for lines, is_warned in ((300, True), (100, False)):
        part = "".join(text.splitlines(keepends=True)[:lines])
        arguments = ("zone", "import", "-", "--origin", user.view.domain, "--apply", "--dry-run", "-n", PLATFORM)
        result = user.view.cluster.cli.run(*arguments, stdin=part)
        assert ("too large for the history" in result.stderr) is is_warned

    result = user.view.cluster.cli.run(*arguments[:6], "-n", PLATFORM, stdin=text)
    assert (result.code, "earlier entries" in result.stderr, "This cannot be undone" in result.stderr) == (
        1,
        True,
        True,
    )
    assert len(user.view.cluster.list(RECORD_SETS)) == 1


def test_rename_and_restore_are_one_entry_each(user, tmp_path):
    user.load(4)
    user.record("set", "h1", "A", "192.0.2.1")
    before = user.states()
    user.view.cluster.cli.ok("backup", str(tmp_path / "backup"))
    (key,) = (ObjectKey.parse(each) for each in user.view.cluster.list(RECORD_SETS) if each["spec"]["name"] == "h0")
    user.confirm("record", {"key": str(key), "name": "renamed", "type": "A", "ttl": "300", "values": "198.18.0.1"})
    assert user.summaries()[-1] == "Created renamed A, deleted h0 A"
    user.undo()
    assert user.states() == before

    user.confirm("selection", {"all": "1", "q": "198.18.", "delete": "1"})
    user.record("set", "h1", "A", "192.0.2.2")
    count, mistaken = len(user.entries()), user.states()
    user.view.cluster.cli.ok("restore", str(tmp_path / "backup"), "--zone", f"{PLATFORM}/{user.view.name}")
    user.view.cluster.world.sleep(30)
    assert (user.states(), len(user.entries())) == (before, count + 1)
    assert user.entries()[-1]["by"] == "dns-api-restore"
    user.undo()
    assert user.states() == mistaken


def test_undelete_brings_back_comments_and_disabled_records_from_the_history(user):
    cluster = user.view.cluster
    user.load(2)
    user.record("set", "h1", "A", "--disable")
    before = user.states()
    cluster.world.sleep(10)
    cluster.delete(user.view.zone())
    cluster.world.sleep(2)
    cluster.delete(*(each for each in cluster.list(RECORD_SETS) if each["spec"]["name"] != ANCHOR))
    cluster.world.sleep(10)
    assert user.states() == {}
    assert user.zone("undelete").code == 0
    assert user.states() == before
