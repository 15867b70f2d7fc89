"""What is done for an item, from what it wants, what is known of it and what is there."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import timedelta
from typing import Any, cast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.condition import MAX_MESSAGE_CHARS
from controllers.providers.cloudflare.client import CloudflareClient, RecordListing
from controllers.providers.cloudflare.codec import Change, CloudflareRecord, CloudflareZone
from controllers.providers.cloudflare.config import Intervals
from controllers.providers.cloudflare.errors import RejectedError
from controllers.providers.cloudflare.zoneunit.batch import (
    QUOTA_CODE,
    BatchRequest,
    BatchSubmitter,
    build_batches,
    split_batch,
)
from controllers.providers.cloudflare.zoneunit.events import ProviderEvents
from controllers.providers.cloudflare.zoneunit.plan import (
    ItemPlan,
    RecordSetState,
    reject_duplicates,
    reject_type_conflicts,
)
from controllers.providers.cloudflare.zoneunit.record_set import RecordSetSyncer
from controllers.providers.cloudflare.zoneunit.state import (
    DesiredRecordSet,
    Intents,
    RecordIntent,
    ZoneCache,
    parse_intents,
)
from controllers.providers.shared.status import invalid_item_result
from kube.objects import ObjectKey
from tests.controllers.providers.cloudflare.builders import (
    GRACE,
    NOW,
    a,
    cname,
    item,
    observed,
    plan,
    record,
    record_id,
)

ADDRESSES = [f"192.0.2.{number}" for number in range(1, 7)]
SETS = st.lists(st.sampled_from(ADDRESSES), min_size=1, max_size=6, unique=True)


@given(SETS, SETS)
def test_an_edit_changes_as_few_records_as_it_can(before: list[str], after: list[str]) -> None:
    records = [record(number, content=each) for number, each in enumerate(before)]
    found = plan(a("www", *after), records, RecordSetState(tuple(each.id for each in records)))
    kept = len(set(before) & set(after))
    assert found.change.size == max(len(before), len(after)) - kept
    assert len(found.change.deletes) == max(0, len(before) - len(after))
    assert len(found.change.posts) == max(0, len(after) - len(before))
    assert len(found.remaining_ids) + len(found.change.posts) == len(after)


@given(SETS, st.sets(st.integers(0, 5)))
def test_records_that_are_not_ours_are_in_no_change(wanted: list[str], ours: set[int]) -> None:
    records = [record(number, content=each) for number, each in enumerate(ADDRESSES)]
    known = RecordSetState(tuple(record_id(number) for number in ours))
    for leaving in (False, True):
        change = plan(a("www", *wanted, deletionRequested=leaving), records, known).change
        touched = {*change.deletes, *(each for each, _ in change.patches)}
        assert touched <= {record_id(number) for number in ours}
        if len(ours) < len(records) and not leaving:
            assert not change, "records of others in the way stop everything"


def test_an_adoption_takes_the_whole_set_as_it_is_and_nothing_else() -> None:
    adopting = a("www", "192.0.2.1", adoption={"recordIDs": [record_id(1)]})
    same, more, other = record(1, content="192.0.2.1"), record(2, content="192.0.2.2"), record(1, content="192.0.2.9")
    found = plan(adopting, [same])
    assert (found.adopted, found.owned_ids, bool(found.change)) == (True, (record_id(1),), False)
    for records in ([same, more], [other]):
        refused = plan(adopting, records)
        assert refused.condition is not None
        assert (refused.condition.reason, refused.owned_ids, bool(refused.change)) == (
            "ExternalResourceMismatch",
            (),
            False,
        )
    healed = plan(adopting, [other], RecordSetState((record_id(1),)))
    assert [each for each, _ in healed.change.patches] == [record_id(1)], "what is ours already is healed"


def test_a_cname_is_patched_and_not_replaced() -> None:
    found = plan(cname("www", "b.test"), [record(1, "CNAME", content="a.test")], RecordSetState((record_id(1),)))
    ((patched, body),) = found.change.patches
    assert (patched, body["content"]) == (record_id(1), "b.test")
    assert found.change.size == 1


def test_a_cname_makes_room_for_addresses_in_one_request() -> None:
    records = [record(1, "CNAME", content="a.test")]
    leaving = plan(cname("www", "a.test", deletionRequested=True), records, RecordSetState((record_id(1),)))
    coming = plan(a("www"), records)
    (request,) = build_batches(reject_type_conflicts([coming, leaving], observed(*records)), limit=200)
    assert (request.change.deletes, len(request.change.posts)) == ((record_id(1),), 1)
    assert [part.change.deletes for part in split_batch(request)] == [(record_id(1),), ()], (
        "refused, the room is made first"
    )


def test_a_request_never_holds_a_part_of_an_item() -> None:
    plans = [plan(a(f"host{number}", *ADDRESSES[:3])) for number in range(10)]
    requests = list(build_batches(plans, limit=7))
    assert [request.size for request in requests] == [6, 6, 6, 6, 6]
    assert {each.item.key for request in requests for each in request.plans} == {each.item.key for each in plans}
    large = plan(a("large", *ADDRESSES))
    assert [request.size for request in build_batches([*plans[:2], large, *plans[2:4]], limit=4)] == [3, 3, 3, 3, 6]
    parts = split_batch(requests[0])
    assert [len(part.plans) for part in parts] == [1, 1]
    assert split_batch(parts[0]) == ()


def test_a_second_record_set_of_a_name_takes_nothing_over() -> None:
    records = [record(1)]
    first = plan(a("www", claim="first"), records, RecordSetState((record_id(1),)))
    second = plan(a("www", claim="second", adoption={"recordIDs": [record_id(1)]}), records)
    assert second.adopted
    _, refused = reject_duplicates([first, second])
    assert refused.condition is not None
    assert refused.condition.reason == "ProviderConflict"
    assert (refused.owned_ids, refused.adopted) == ((), False)


def test_what_was_noted_and_came_is_ours() -> None:
    desired = a("www", "192.0.2.1", "192.0.2.2")
    assert desired.desired is not None
    prints = tuple(map(desired.desired.fingerprint, desired.desired.records))
    known = RecordSetState((), RecordIntent(NOW, NOW, prints))
    came = [record(1), record(2, content="192.0.2.2")]
    assert plan(desired, came, known).owned_ids == (record_id(1), record_id(2))
    others = [record(3, content="198.51.100.1"), record(4, ttl=60), record(5, created_on="2026-11-30T11:00:00Z")]
    for other in others:
        found = plan(desired, [other], known)
        assert found.owned_ids == ()
        assert found.condition is not None
        assert found.condition.reason == "ProviderConflict"


def test_a_deletion_waits_for_what_may_still_come() -> None:
    leaving = a("www", deletionRequested=True)
    known = RecordSetState((), RecordIntent(NOW, NOW, ("0" * 16,)))
    assert not plan(leaving, [], known).deleted
    assert plan(leaving, [], known, at=NOW + GRACE + timedelta(seconds=1)).deleted
    assert plan(leaving).deleted


def test_what_is_not_allowed_any_more_is_left_as_it_is() -> None:
    found = plan(a("www", "192.0.2.9", allowed=False), [record(1)], RecordSetState((record_id(1),)))
    assert found.condition is not None
    assert found.condition.reason == "ProviderChangeDeferred"
    assert (found.change.size, found.owned_ids) == (0, (record_id(1),))
    gone = plan(a("www", allowed=False, deletionRequested=True), [record(1)], RecordSetState((record_id(1),)))
    assert gone.change.deletes == (record_id(1),)


def test_a_faulty_item_is_told_of_and_deleted_on_request() -> None:
    found = plan(a("www", ttl=30), [record(1)], RecordSetState((record_id(1),)))
    assert found.condition is not None
    assert "spec.ttl: found 30, allowed are 60 to 86400" in found.condition.message
    null = item("MX", "@", {"records": [{"preference": 0, "exchange": "."}]})
    assert "null MX" in null.error
    twice = a("www", options={"tags": ["Team:a", "team:a"]})
    assert "twice" in twice.error
    leaving = plan(a("www", ttl=30, deletionRequested=True), [record(1)], RecordSetState((record_id(1),)))
    assert leaving.change.deletes == (record_id(1),)


def test_what_is_told_of_many_faults_fits_in_a_condition() -> None:
    wrong = a("www", options={"tags": [f"{number}-{'x' * 50}" for number in range(500)]})
    found = plan(wrong)
    assert found.condition is not None
    reported = invalid_item_result(wrong.error)
    assert all(
        len(each.message) <= MAX_MESSAGE_CHARS for each in (found.condition, reported.accepted, reported.programmed)
    )


def test_notes_survive_a_round_trip() -> None:
    key = ObjectKey("team", "www")
    notes = Intents().with_zone(NOW).with_records(key, NOW, ["a", "b"]).with_records(key, NOW + GRACE, ["b", "c"])
    again = parse_intents(notes.dump())
    assert again == notes
    assert again.records[key] == RecordIntent(NOW, NOW + GRACE, ("a", "b", "c"))
    assert parse_intents(again.with_zone(None).without([key]).dump()) == Intents()
    assert parse_intents({"creatingZone": {"since": "then"}, "creatingRecords": [{"since": 3}]}) == Intents()


class RefusingClient:
    """An empty zone that takes nothing; `code` is that of its refusals."""

    def __init__(self, code: int) -> None:
        self.code = code
        self.batches = 0

    async def list_records(self, zone_id: str) -> RecordListing:
        return RecordListing((), NOW)

    async def submit_batch(self, zone_id: str, change: Change) -> tuple[CloudflareRecord, ...]:
        self.batches += 1
        raise RejectedError("Cloudflare API rejected the request", code=self.code)


async def refusals_in(hours: int, code: int, memory: ZoneCache) -> int:
    """How often records are sent that are refused each time, when a look is made each half minute."""
    client, fact = (
        RefusingClient(code),
        CloudflareZone(record_id(1), "example.com", "active", "full", record_id(2), (), 200, NOW),
    )

    async def note(_: Intents) -> None:
        return

    for number in range(hours * 120):
        work = RecordSetSyncer(
            cast(CloudflareClient, client),
            ObjectKey("team", "zone"),
            fact,
            memory,
            Intervals(),
            cast(ProviderEvents, None),  # nothing is done that could be told of
            note,
            1000.0 + number * 30.0,
        )
        await work.sync([a("www")], [], Intents())
    return client.batches


async def test_what_is_refused_again_and_again_is_sent_less_and_less() -> None:
    memory = ZoneCache()
    assert await refusals_in(2, 9003, memory) <= 14, "after 1, 2, 4, 8 and 12 minutes, and each 12 minutes then"
    memory.reset_backoff("now")
    assert await refusals_in(1, 9003, memory) >= 5, "a request for a look has it tried at once"
    assert await refusals_in(1, QUOTA_CODE, ZoneCache()) == 60, "what wants room alone is asked for steadily"


class CrowdedClient:
    """A zone that has room for some more records."""

    def __init__(self, room: int) -> None:
        self.room = room
        self.batches: list[Change] = []

    async def submit_batch(self, zone_id: str, change: Change) -> tuple[CloudflareRecord, ...]:
        self.batches.append(change)
        left = self.room + len(change.deletes) - len(change.posts)
        if left < 0:
            raise RejectedError("Cloudflare API rejected the request", code=QUOTA_CODE)
        self.room = left
        return tuple(
            record(len(self.batches) * 100 + number, name=each["name"]) for number, each in enumerate(change.posts)
        )


async def note_nothing(_: Intents) -> None:
    return


async def submitted(client: CrowdedClient, requests: Iterable[BatchRequest]) -> BatchSubmitter:
    submission = BatchSubmitter(cast(CloudflareClient, client), record_id(1), NOW, Intents(), note_nothing)
    await submission.run(requests)
    return submission


def names_done(submission: BatchSubmitter) -> set[str]:
    return {key.name for key, outcome in submission.outcomes.items() if outcome.applied}


def large_ones(number: int) -> list[ItemPlan]:
    return [plan(a(f"a{each}", *(f"192.0.2.{octet}" for octet in range(4)))) for each in range(number)]


async def test_what_a_zone_has_no_room_for_does_not_hold_up_what_is_smaller() -> None:
    small = [plan(a(f"b{each}")) for each in range(20)]
    client = CrowdedClient(1)
    submission = await submitted(client, build_batches([], 200, isolated=[*large_ones(20), *small]))
    assert names_done(submission) == {"b0-a"}
    assert len(client.batches) == 3, "one of each size tells of the others, and one had room"
    assert {outcome for outcome in submission.outcomes.values() if outcome.rejected} == {submission.quota_result}
    client = CrowdedClient(1)
    assert names_done(await submitted(client, build_batches([*large_ones(20), *small], 200))) == {"b0-a"}
    assert len(client.batches) <= 14


async def test_a_full_zone_lets_go_of_what_is_deleted_at_once() -> None:
    there = record(1, name="gone.example.com")
    leaving = plan(a("gone", deletionRequested=True), [there], RecordSetState((there.id,)))
    client = CrowdedClient(0)
    assert names_done(await submitted(client, build_batches([*large_ones(4), leaving], 200))) == {"gone-a"}


@pytest.mark.parametrize(
    ("existing", "desired"),
    [
        (record(1, "CNAME", content="a.test"), a("www")),
        (record(1), cname("www", "a.test")),
        (record(1, "NS", content="a.test"), item("TXT", "www", {"values": ["hello"]})),
    ],
)
def test_foreign_record_of_an_incompatible_type_is_a_conflict(
    existing: CloudflareRecord, desired: DesiredRecordSet
) -> None:
    (blocked,) = reject_type_conflicts([plan(desired, [existing])], observed(existing))
    assert blocked.condition is not None
    assert blocked.condition.reason == "ProviderConflict"
    assert not blocked.change


@pytest.mark.parametrize(
    ("existing", "spec", "reason"),
    [
        (record(1), {"ttl": None, "options": {"ttl": "Auto"}}, "Mismatch"),
        (record(1, proxied=True), {}, "Mismatch"),
        (record(1, comment="other"), {"options": {"comment": "declared"}}, "Mismatch"),
        (record(1, tags=["a:b"]), {"options": {"tags": ["a:c"]}}, "Mismatch"),
        (record(1, name="other.example.com"), {}, "Mismatch"),
        (record(1), {"adoption": {"recordIDs": [record_id(1), record_id(2)]}}, "NotFound"),
    ],
)
def test_failed_adoption_neither_changes_nor_deletes_records(
    existing: CloudflareRecord, spec: dict[str, Any], reason: str
) -> None:
    spec = {"adoption": {"recordIDs": [existing.id]}, **spec}
    rejected = plan(a("www", **spec), [existing])
    assert rejected.condition is not None
    assert rejected.condition.reason == f"ExternalResource{reason}"
    assert not rejected.change
    assert not plan(a("www", deletionRequested=True, **spec), [existing]).change


def test_adoption_ignores_target_case_and_undeclared_comments() -> None:
    existing = record(1, "CNAME", content="Example.NET", comment="manual")
    result = plan(cname("www", "example.net", adoption={"recordIDs": [existing.id]}), [existing])
    assert result.adopted
    assert not result.change
