"""Recording of zone history, and rollbacks, with every provider."""

import base64
import random
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest import mock

import pytest

from controllers.api.endpoint_group import OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.group import RECORD_SETS
from controllers.api.zone_history import (
    MAX_STORED_BYTES,
    ZONE_HISTORIES,
    RecordChange,
    Revision,
    ZoneHistorySpec,
    archive_name,
)
from dns_api.operations.change.diff import format_values
from dns_api.operations.change.proposal import Proposal, WriteContext
from dns_api.operations.change.review import apply, review
from dns_api.operations.history.entries import verb_of
from dns_api.operations.history.reading import History, read_history
from dns_api.operations.history.rollback import propose_rollback
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.reader import Reader
from lib.kube.client import Client
from lib.kube.errors import Forbidden, Unavailable
from lib.kube.objects import ObjectKey, ResourceRef
from tests.conformance.harness import (
    EXISTING_ZONES,
    INTRUDER,
    OWNER,
    PROVIDERS,
    Harness,
    Object,
    grant,
    key_of,
    record_set,
    start_harness,
    zone,
)

pytestmark = pytest.mark.slow

OLD, NEW = "192.0.2.1", "192.0.2.2"


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harness]:
    with pytest.MonkeyPatch.context() as patch, start_harness(tmp_path_factory.mktemp("history")) as harness:
        patch.setattr("controllers.core.history.controller.QUIET_S", 0.01)
        patch.setattr("controllers.core.history.controller.ARCHIVE_PAUSE_S", 0.01)
        patch.setattr("dns_api.operations.history.reading.CATCH_UP_DELAYS_S", (0, *[0.1] * 600))
        harness.record_history = True
        harness.restart_manager()
        yield harness


class Scenario:
    def __init__(self, harness: Harness, provider: str = "hosted") -> None:
        self.harness, self.provider, self.run, self.client = harness, provider, harness._run, harness._client
        self.domain = harness.new_domain()
        harness.drivers[provider].prepare_zone(self.domain)
        self.zone = zone(OWNER, provider, self.domain, allowedRecordSets=grant("tenant", "A"))
        self.key = ObjectKey.parse(self.zone)
        harness.publish(self.zone)

    def a(self, name: str, value: str = OLD) -> Object:
        return record_set(OWNER, self.zone, name, "A", value)

    def history(self) -> History:
        self.harness.wait_until_idle()
        return self.run(read_history(self.client, self.key))

    def changes_after(self, number: int) -> list[tuple[str, str, str]]:
        revisions = [each for each in self.history().revisions if each.number > number]
        return sorted(
            (change.name, verb_of(change)[:-1], change.author) for each in revisions for change in each.changes
        )

    def plan(self, to: int | None) -> Proposal:
        return self.run(propose_rollback(Reader(self.client, self.key.namespace), self.key, to))

    def roll_back(self, to: int) -> None:
        plan = self.run(review(Reader(self.client, self.key.namespace), self.plan(to), is_thorough=False))
        self.run(apply(WriteContext(self.client, 60), plan))
        for each in plan.proposal.changes:
            (self.harness.wait if each.new else self.harness.wait_until_deleted)(each.record.manifest)

    def remove(self, manifest: Object) -> None:
        self.harness.delete(manifest)
        self.harness.wait_until_deleted(manifest)

    def answers(self, *names: str) -> list[object]:
        return [self.harness.resolve(self.provider, f"{name}.{self.domain}") for name in names]

    @contextmanager
    def changes_lost(self) -> Iterator[None]:
        """Reject history writes, and then discard them by restarting the manager."""
        apply = Client.apply

        async def deny(client: Client, ref: ResourceRef, *args: Any, **kwargs: Any) -> Object:
            if ref == ZONE_HISTORIES:
                raise Forbidden("denied")
            return await apply(client, ref, *args, **kwargs)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Client, "apply", deny)
            yield
            with self.harness.manager_stopped():
                patch.undo()


@pytest.mark.parametrize("provider", [*PROVIDERS, *EXISTING_ZONES])
def test_changes_made_without_a_manager_are_recorded_and_rolled_back(harness: Harness, provider: str) -> None:
    case, names = Scenario(harness, provider), ("added", "changed", "deleted", "retyped")
    harness.publish(*map(case.a, names[1:]))
    good, answers = case.history().latest, case.answers(*names)
    alias = record_set(OWNER, case.zone, "retyped", "CNAME", "example.net")
    with harness.manager_stopped():
        patch = {"spec": case.a("changed", NEW)["spec"]}
        case.run(case.client.patch_merge(RECORD_SETS, patch, **key_of(case.a("changed")), field_manager="editor"))
        harness.apply(case.a("added"), alias)
        harness.delete(case.a("deleted"), case.a("retyped"))
    for each in (alias, case.a("added"), case.a("changed")):
        harness.wait(each)
    harness.wait_until_deleted(case.a("deleted"))
    assert case.changes_after(good) == [
        ("added", "create", "test"),
        ("changed", "change", "editor"),
        ("deleted", "delete", ""),
        ("retyped", "create", "test"),
        ("retyped", "delete", ""),
    ]
    bad = case.history().latest
    case.roll_back(good)
    assert case.answers(*names) == answers
    assert [author for *_, author in case.changes_after(bad)] == ["dns-api-rollback"] * 5
    assert case.plan(good).changes == []


def test_failing_history_blocks_nothing_and_lost_changes_are_recovered(harness: Harness) -> None:
    case = Scenario(harness)
    harness.publish(case.a("changed"))
    good = case.history().latest
    with case.changes_lost():
        harness.publish(case.a("changed", NEW), case.a("added"))
    assert case.changes_after(good) == [("added", "create", "test"), ("changed", "change", "test")]
    assert [format_values(each.new) for each in case.plan(good).changes] == [[f"60 {OLD}"], []]

    before = harness.list_objects(ZONE_HISTORIES)
    harness.restart_manager()
    harness.wait_until_idle()
    assert harness.list_objects(ZONE_HISTORIES) == before


def test_write_with_a_lost_response_is_recorded_once(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    case = Scenario(harness)
    apply = Client.apply

    async def lose_response(client: Client, ref: ResourceRef, *args: Any, **kwargs: Any) -> Object:
        stored = await apply(client, ref, *args, **kwargs)
        if ref == ZONE_HISTORIES:
            raise Unavailable("timeout")
        return stored

    monkeypatch.setattr(Client, "apply", lose_response)
    for name in ("first", "second"):
        harness.publish(case.a(name))
    assert case.changes_after(0) == [("first", "create", "test"), ("second", "create", "test")]


def test_large_history_is_archived_and_survives_an_interrupted_move(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    case = Scenario(harness)
    apply, written = Client.apply, []

    async def fail_after_second_archiving(client: Client, ref: ResourceRef, obj: Object, **kwargs: Any) -> Object:
        if ref == ZONE_HISTORIES:
            written.append("archive" if obj["metadata"]["name"] == archive_name(case.key.name) else "recent")
            if written[-2:] == ["archive", "recent"] and written.count("archive") == 2:
                raise Unavailable("timeout")
        return await apply(client, ref, obj, **kwargs)

    def publish(name: str, size_bytes: int) -> list[str]:
        start = len(written)
        harness.publish(
            record_set(OWNER, case.zone, name, "TXT", base64.b64encode(random.randbytes(size_bytes)).decode())
        )
        case.history()
        harness.wait_until_idle()
        return written[start:]

    case.history()
    monkeypatch.setattr(Client, "apply", fail_after_second_archiving)
    assert publish("large", 2900) == ["archive", "recent"]
    assert publish("small", 10) == ["recent"]
    publish("interrupted", 2900)
    publish("last", 10)
    assert [name for name, _, _ in case.changes_after(0)] == ["interrupted", "large", "last", "small"]
    assert [each.number for each in case.history().revisions] == [1, 2, 3, 4]
    assert len(case.plan(0).changes) == 4


def test_changes_wait_after_an_archive_is_written(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    case = Scenario(harness)
    start = case.history().latest
    monkeypatch.setattr("controllers.core.history.controller.ARCHIVE_PAUSE_S", 600)
    harness.publish(record_set(OWNER, case.zone, "large", "TXT", secrets.token_urlsafe(2900)))
    assert case.history().latest == start + 1
    harness.publish(case.a("small"))
    with mock.patch("dns_api.operations.history.reading.CATCH_UP_DELAYS_S", (0, 0.5)):
        assert not case.history().is_current
    harness.restart_manager()
    assert [name for name, *_ in case.changes_after(start)] == ["large", "small"]


def test_rollback_past_truncated_or_lost_changes_fails(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 2)
    case = Scenario(harness)
    for number, name in enumerate(("first", "second", "third"), 1):
        harness.publish(case.a(name))
        assert case.history().latest == number
    assert len(case.plan(1).changes) == 2
    for to in (0, 4):
        with pytest.raises(CommandError, match="from 1 to 3"):
            case.plan(to)
    with case.changes_lost():
        harness.publish(case.a("first", NEW))
    with pytest.raises(CommandError, match="from 4 to 4"):
        case.plan(3)

    for each in (*map(case.a, ("first", "second", "third")), case.zone):
        case.remove(each)
    harness.publish(case.zone)
    assert case.history().latest == 0


def test_rollback_skips_sources_and_unreadable_namespaces(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    case = Scenario(harness)
    generated, removed = case.a("taken", NEW), case.a("removed")
    generated["metadata"]["name"] += "-generated"
    for each in (generated, removed):
        each["metadata"]["labels"] = {OWNER_NAMESPACE_LABEL: OWNER, OWNER_NAME_LABEL: "web"}
    harness.publish(case.a("taken"), removed)
    good = case.history().latest
    case.remove(case.a("taken"))
    case.remove(removed)
    harness.publish(generated, record_set(INTRUDER, case.zone, "tenant", "A", OLD))
    assert [each.record.key.namespace for each in case.plan(good).changes] == [INTRUDER]
    assert {each["metadata"]["namespace"] for each in harness.list_objects(ZONE_HISTORIES)} == {OWNER}
    list_objects = case.client.list

    async def list_own(ref: ResourceRef, **kwargs: Any) -> object:
        if kwargs.get("namespace") != OWNER:
            raise Forbidden("denied")
        return await list_objects(ref, **kwargs)

    monkeypatch.setattr(case.client, "list", list_own)
    plan = case.plan(good)
    assert plan.changes == []
    assert sorted(each.problem.partition(".")[0] for each in plan.skipped) == ["removed", "taken", "taken", "tenant"]


@pytest.mark.parametrize(("sizes_kb", "kept"), [((200, 200, 100), [2, 3]), ((1, 600), [])])
def test_log_is_bounded_in_bytes(sizes_kb: tuple[int, ...], kept: list[int]) -> None:
    spec = ZoneHistorySpec()
    for number, size in enumerate(sizes_kb, 1):
        change = RecordChange(namespace="a", record_set="b", new={"txt": random.randbytes(size * 1024).hex()})
        spec = spec.extend([Revision(number=number, time="", changes=(change,))], 0)
    assert len(spec.log) <= MAX_STORED_BYTES
    assert (spec.revision, [each.number for each in spec.decode()]) == (len(sizes_kb), kept)


def test_rollback_skips_a_namespace_whose_changes_were_dropped(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 3)
    case = Scenario(harness)
    harness.publish(case.a("www"))
    for number in range(1, 5):
        assert case.history().latest == number
        harness.publish(record_set(INTRUDER, case.zone, "tenant", "A", f"192.0.2.{number}"))
    plan = case.plan(0)
    assert [each.record.name for each in plan.changes] == ["www"]
    assert [INTRUDER in each for each in plan.warnings] == [True]
    assert case.plan(3).warnings == []
