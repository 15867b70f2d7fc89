"""`zone history` and `zone rollback`."""

from datetime import timedelta
from typing import Any
from unittest.mock import AsyncMock

import pytest

from controllers.api.group import NAMESPACES
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone_history import RecordChange
from dns_api.operations.change.predict.result import Prediction
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.history import reading, rollback
from dns_api.operations.history.entries import Entry, EntryFilter, format_content, group_entries
from dns_api.operations.history.reading import History, read_history
from dns_api.operations.history.rollback import RollBack, propose_rollback
from dns_api.operations.history.undo import propose_latest_undo
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.reader import Reader
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey
from tests.dns_api.operations.objects import (
    DELETING,
    GENERATED,
    GITOPS,
    INCLUDED,
    REJECTED,
    Run,
    blocked,
    build,
    content,
    record_set,
    refuse,
    report,
    requests,
    store,
    stored,
    unit,
    zone,
)
from tests.dns_api.operations.revisions import change, publish, revision
from tests.lib.kube.fake_api import FakeApi
from tests.simulator.world import active_world

pytestmark = pytest.mark.usefixtures("own_namespace")

KEY = ObjectKey("own", "z")
OLD, NEW = content("www"), content("www", "192.0.2.2")
ALIAS = content("www", "example.net", "CNAME")
TEXT = content("www", "hello", "TXT")


@pytest.fixture(autouse=True)
def _no_catch_up_delay(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reading, "CATCH_UP_DELAYS_S", (0,) * 5)


def describe(proposal: Proposal) -> list[str]:
    verbs = {(False, True): "create", (True, True): "change", (True, False): "delete"}
    steps = [f"{verbs[bool(each.old), bool(each.new)]} {each.record.key}" for each in proposal.changes]
    return steps + [f"skip {each}" for each in proposal.skipped]


DELETION, EDIT = change("a", OLD, None), change("a", OLD, NEW)
DYNAMIC = {"labels": {DYNAMIC_LABEL: "true"}}
UPDATE_KEY = build(
    "UpdateKey", "key", {"zoneRef": {"name": "z"}, "secretRef": {"name": "key"}, "names": ["*"], "types": ["*"]}
)
OF_ANOTHER_ZONE = record_set("a", NEW | {"zoneRef": {"name": "y"}})


@pytest.mark.parametrize(
    ("undone", "published", "unpublished", "expected"),
    [
        ([EDIT], [record_set("a", NEW)], [], ["change own/a"]),
        ([DELETION], [], [], ["create own/a"]),
        ([change("a", None, NEW)], [record_set("a", NEW)], [], ["delete own/a"]),
        ([change("a", None, NEW)], [], [], []),
        ([EDIT], [record_set("a", OLD)], [], []),
        ([EDIT], [record_set("a", NEW, GITOPS)], [], ["change own/a"]),
        (
            [DELETION, change("gone/b", TEXT, None)],
            [],
            [],
            ["create own/a", "skip www.z.test TXT: namespace gone is deleted"],
        ),
        # What a source generates is left to the source.
        ([EDIT], [record_set("a", NEW, GENERATED)], [], ["skip www.z.test A: managed by Service own/web"]),
        ([change("a", OLD, None, "Ingress web")], [], [], ["skip www.z.test A: managed by Ingress web"]),
        ([EDIT], [record_set("a", NEW, DYNAMIC)], [UPDATE_KEY], ["skip www.z.test A: managed by UpdateKey"]),
        # A record that no key can change any more is an ordinary one.
        ([EDIT], [record_set("a", NEW, DYNAMIC)], [], ["change own/a"]),
        # The name and type of a RecordSet cannot be edited, and a name that is in use cannot be reused.
        ([change("a", OLD, TEXT)], [record_set("a", TEXT)], [], ["create own/a-1", "delete own/a"]),
        ([DELETION], [], [OF_ANOTHER_ZONE], ["create own/a-1"]),
        ([DELETION], [], [record_set("a", OLD, DELETING)], ["create own/a-1"]),
        # Another RecordSet has the name now.
        (
            [DELETION],
            [record_set("b", NEW)],
            [],
            ["skip www.z.test A: the name now has another A record; delete that first"],
        ),
        (
            [DELETION],
            [record_set("b", ALIAS)],
            [],
            ["skip www.z.test A: the name now has another CNAME record; delete that first"],
        ),
        ([DELETION], [record_set("b", TEXT)], [], ["create own/a"]),
        ([DELETION], [record_set("b", NEW, INCLUDED)], [], ["create own/a"]),
        ([DELETION, change("b", None, NEW)], [record_set("b", NEW)], [], ["change own/b"]),
        (
            [DELETION, change("shop/b", None, NEW)],
            [record_set("shop/b", NEW)],
            [],
            ["create own/a", "delete shop/b"],
        ),
        (
            [change("a", ALIAS | {"name": "@"}, None)],
            [record_set("b", TEXT | {"name": "@"})],
            [],
            ["create own/a"],
        ),
        (
            [change("a", NEW, OLD)],
            [record_set("a", OLD, DELETING)],
            [],
            ["skip www.z.test A: it is still being deleted; try again when it is gone"],
        ),
    ],
)
async def test_plan(
    api: FakeApi,
    client: Client,
    undone: list[RecordChange],
    published: list[Manifest],
    unpublished: list[Manifest],
    expected: list[str],
) -> None:
    publish(api, unit(*published), revision(1), revision(2, *undone))
    store(api, *published, *unpublished)
    refuse(api, "GET", "providers")  # The manager's verdict cannot be predicted.
    assert describe(await propose_rollback(Reader(client, "own"), KEY, 1)) == expected


@pytest.mark.parametrize(
    ("first", "expected"),
    [
        pytest.param([], ["skip www.z.test A: managed by key"], id="earlier changes were dropped"),
        pytest.param([change("a", None, OLD)], ["change own/a"], id="the key took over later"),
    ],
)
async def test_value_of_an_update_key_does_not_replace_an_edit(
    api: FakeApi, client: Client, first: list[RecordChange], expected: list[str]
) -> None:
    later = revision(3, change("a", OLD, None, "key")), revision(4, change("a", None, NEW))
    publish(api, unit(record_set("a", NEW)), revision(1, *first), *later)
    store(api, record_set("a", NEW))
    assert describe(await propose_rollback(Reader(client, "own"), KEY, 1)) == expected


async def test_record_set_that_is_being_withdrawn_does_not_hold_its_name(api: FakeApi, client: Client) -> None:
    publish(api, unit(record_set("b", NEW), deletionRequested=True), revision(1, DELETION))
    store(api, unit(record_set("c", NEW), zone_name="y"))
    (write,) = (await propose_latest_undo(Reader(client, "own"), KEY)).changes
    assert write.record.manifest["spec"]["zoneRef"] == {"name": "z"}


async def test_namespaces_that_cannot_be_read_or_restored_are_left(api: FakeApi, client: Client) -> None:
    changes = [change(f"{name}/a", content(name), None) for name in ("hidden", "trimmed", "intact")]
    publish(api, unit(), revision(1), revision(2, *changes), dropped={"trimmed": 2, "intact": 1, "gone": 2})
    for name in ("trimmed", "intact"):
        api.put(NAMESPACES.path(), {"metadata": {"name": name}})
    refuse(api, "GET", "namespaces/hidden")
    refuse(api, "GET", "providers")
    plan = await propose_rollback(Reader(client, "own"), KEY, 1)
    assert describe(plan) == [
        "create intact/a",
        "skip hidden.z.test A: you cannot read the records in namespace hidden",
    ]
    assert [each.split()[1] for each in plan.warnings] == ["trimmed"]


@pytest.mark.parametrize(
    ("flag", "before", "after"), [("--yes", NEW, OLD), ("--yes", OLD, OLD), ("--dry-run", NEW, NEW)]
)
async def test_missing_history_is_an_error(
    api: FakeApi, run: Run, flag: str, before: Manifest, after: Manifest
) -> None:
    publish(api, unit(record_set("a", before)), revision(1), revision(2, EDIT), dropped={"trimmed": 2})
    store(api, record_set("a", before))
    refuse(api, "GET", "namespaces/trimmed")  # A namespace that cannot be read may still exist.
    assert "error: the rollback to revision 1 is incomplete" in await run(f"zone rollback z --to 1 {flag}", 1)
    assert stored(api, "RecordSet")["a"]["spec"]["a"] == after["a"]


async def test_undo_says_so_if_the_history_lacks_the_action_or_a_part(api: FakeApi, client: Client) -> None:
    api.put(NAMESPACES.path(), {"metadata": {"name": "trimmed"}})
    store(api, record_set("a", NEW))
    publish(api, unit(record_set("a", NEW)), revision(1), revision(2, EDIT), dropped={"trimmed": 2})
    assert describe(await propose_latest_undo(Reader(client, "own"), KEY)) == [
        "change own/a",
        "skip the history of z.test lacks some changes of revision 2; restore those records from a backup",
    ]
    publish(api, unit(record_set("a", NEW)), revision(2, EDIT), revision(3), dropped={"trimmed": 3})
    with pytest.raises(CommandError, match="the latest action, revision 3, is no longer in the history"):
        await propose_latest_undo(Reader(client, "own"), KEY)


async def test_blocked_edit_is_undone_instead_of_the_last_revision(api: FakeApi, client: Client) -> None:
    publish(api, unit(record_set("a", OLD)), revision(1, change("a", None, OLD)))
    store(api, zone(state=blocked()), record_set("a", NEW, {"generation": 2}))
    plan = await propose_latest_undo(Reader(client, "own"), KEY)
    assert (plan.steps_of(RollBack)[0].revision, describe(plan), plan.changes[0].record.values) == (
        1,
        ["change own/a"],
        ("192.0.2.1",),
    )


@pytest.mark.parametrize(("to", "error"), [(4, "does not exist"), (1, "out of reach")])
async def test_unreachable_revision_is_refused(api: FakeApi, client: Client, to: int, error: str) -> None:
    publish(api, unit(), revision(1), revision(2, incomplete=True), revision(3))
    with pytest.raises(CommandError, match=f"{error}.*from 2 to 3"):
        await propose_rollback(Reader(client, "own"), KEY, to)


async def test_outdated_history_is_shown_but_not_restored(api: FakeApi, run: Run) -> None:
    publish(api, unit(), revision(1, DELETION), checksum=1)
    assert "not recorded yet" in await run("zone history z")
    assert "lacks the latest changes" in await run("zone rollback z --yes", 1)


@pytest.mark.parametrize(("checksum", "reads"), [(0, 1), (1, 3)])
async def test_reading_stops_once_the_history_matches_or_keeps_moving(
    api: FakeApi, client: Client, checksum: int, reads: int
) -> None:
    publish(api, unit())

    def advance(request: Any) -> None:
        if "zonehistories" in request.path:
            spec = stored(api, "ZoneHistory")["z"]["spec"]
            spec |= {"revision": spec.get("revision", 0) + 1, "checksum": checksum}

    api.intercept(advance)
    found = await read_history(client, KEY)
    assert (found.latest, found.is_current) == (reads, True)


async def test_rollback_writes_only_after_confirmation(api: FakeApi, run: Run) -> None:
    world = active_world()
    assert world is not None
    world.suspend(timedelta(days=7).total_seconds())  # The clock starts before the dates of the revisions.
    publish(api, unit(record_set("a", NEW)), revision(1), revision(2, EDIT))
    store(api, record_set("a", NEW, GITOPS))
    assert (await run("zone rollback z --dry-run")).splitlines()[1:4] == [
        "  - www.z.test 60 A 192.0.2.2",
        "  + www.z.test 60 A 192.0.2.1",
        "Plan: 0 to create, 1 to change, 0 to delete; removes 1 value",
    ]
    await run("zone rollback z", 1, "n\n")
    assert "revision 2" in await run("zone rollback z --to 1s")
    assert "history begins after" in await run("zone rollback z --to 2025-01-01T00:00Z", 1)
    assert requests(api) == []
    assert "to revision 1: saved" in await run("zone rollback z --to 2026-01-01T12:00Z --yes")
    assert stored(api, "RecordSet")["a"]["spec"]["a"] == OLD["a"]


@pytest.mark.parametrize(("flag", "code", "text"), [("", 1, "was rejected"), ("--no-wait", 0, "the change is pending")])
async def test_rollback_reports_a_rejection_if_it_waits(
    api: FakeApi, run: Run, flag: str, code: int, text: str
) -> None:
    publish(api, unit(), revision(1, DELETION))
    report(api, "POST", "recordsets", REJECTED)
    assert text in await run(f"zone rollback z --to 0 --yes {flag}", code)


async def test_tenant_regains_its_hostname_before_the_zone_owner_adds_to_it(api: FakeApi, run: Run) -> None:
    api.put(NAMESPACES.path(), {"metadata": {"name": "shop"}})
    publish(
        api,
        unit(),
        revision(1, change("a", content("_acme-challenge.www", "proof", "TXT"), None), change("shop/b", OLD, None)),
    )
    refuse(api, "GET", "providers")
    await run("zone rollback z --yes --no-wait")
    calls = [each for each in api.requests if each.is_watch or (each.method == "POST" and not each.is_dry_run)]
    assert [each.path.split("/")[-2] for each in calls if not each.is_watch] == ["shop", "own"]
    assert any(each.is_list and "fieldSelector" in each.query and "/shop/" in each.path for each in api.requests)


async def test_history_is_filtered_and_limited(api: FakeApi, run: Run) -> None:
    publish(api, unit())
    assert await run("zone history z") == "No changes found.\n"
    other = change("b", None, content("api"))
    publish(api, unit(), revision(1, change("a", None, OLD)), revision(2, other), revision(3, EDIT, incomplete=True))
    output = await run("zone history z --limit 1")
    assert output.splitlines()[1].endswith("Changed www A")
    assert [line.strip() for line in output.splitlines()[2:5]] == [
        "- www.z.test 60 A 192.0.2.1",
        "+ www.z.test 60 A 192.0.2.2",
        "? some changes were not recorded",
    ]
    assert "showing 1 of 3" in output
    assert "api.z.test" not in await run("zone history z --name www")
    assert '"latest": 3' in await run("zone history z -o json")


def test_incomplete_revision_matches_any_name() -> None:
    revisions = [revision(1, EDIT), revision(2, incomplete=True)]
    assert [each.number for each in EntryFilter("api").select(group_entries(revisions))] == [2]


def test_record_set_loses_its_source_only_when_it_is_written_by_hand() -> None:
    changes = [change("a", None, OLD, "Ingress web"), DELETION, change("a", None, OLD)]
    found = History([revision(number, each) for number, each in enumerate(changes, 1)], 3, {}, True)
    assert [list(found.sources_at(number).values()) for number in (1, 2, 3)] == [["Ingress web"], ["Ingress web"], []]


def test_provider_options_are_part_of_the_content() -> None:
    assert format_content("A", OLD | {"options": {"proxied": True}})[0].endswith(" (proxied)")


async def test_plan_shows_the_glue_that_returns(api: FakeApi, run: Run) -> None:
    override = content("ns1", "192.0.2.9")
    publish(api, unit(record_set("a", override)), revision(1, change("a", None, override)))
    store(api, record_set("a", override))
    assert "+ ns1.z.test 3600 A 192.0.2.53" in await run("zone rollback z --dry-run")


async def test_step_that_the_manager_would_reject_is_skipped(
    api: FakeApi, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    api.put(NAMESPACES.path(), {"metadata": {"name": "shop"}})
    publish(api, unit(), revision(1, change("shop/a", OLD, None)))
    predicted = Prediction({ObjectKey("shop", "a"): "taken"})
    monkeypatch.setattr(rollback, "predict_changes", AsyncMock(return_value=predicted))
    assert describe(await propose_latest_undo(Reader(client, "own"), KEY)) == ["skip taken"]


@pytest.mark.parametrize(
    ("by", "numbers"),
    [
        ("alice", [1, 2]),
        ("token:ALICE", [1]),
        ("shop/web", [3]),
        ("ingress shop/web", [3]),
        ("router", [4]),
        ("ali", []),
    ],
)
def test_author_matches_with_or_without_its_kind(by, numbers):
    authors = [
        {"user": "token:alice"},
        {"author": "alice"},
        {"source": "Ingress shop/web"},
        {"source": "update-key/router"},
    ]
    subject = {"namespace": "own", "record_set": "www", "new": {"name": "www", "type": "A"}}
    entries = [Entry(number, number, "", [RecordChange(**subject, **each)]) for number, each in enumerate(authors, 1)]
    assert [each.number for each in EntryFilter(by=by).select(entries)] == numbers
