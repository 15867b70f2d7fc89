"""Tests for planning and batching Cloudflare record changes."""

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
def test_update_changes_minimum_number_of_records(before: list[str], after: list[str]) -> None:
    records = [record(number, content=each) for number, each in enumerate(before)]
    found = plan(a("www", *after), records, RecordSetState(tuple(each.id for each in records)))
    kept = len(set(before) & set(after))
    assert found.change.size == max(len(before), len(after)) - kept
    assert len(found.change.deletes) == max(0, len(before) - len(after))
    assert len(found.change.posts) == max(0, len(after) - len(before))
    assert len(found.remaining_ids) + len(found.change.posts) == len(after)


@given(SETS, st.sets(st.integers(0, 5)))
def test_unowned_records_are_never_changed(addresses: list[str], ours: set[int]) -> None:
    records = [record(number, content=each) for number, each in enumerate(ADDRESSES)]
    known = RecordSetState(tuple(record_id(number) for number in ours))
    for deleting in (False, True):
        change = plan(a("www", *addresses, deletionRequested=deleting), records, known).change
        touched = {*change.deletes, *(each for each, _ in change.patches)}
        assert touched <= {record_id(number) for number in ours}
        if len(ours) < len(records) and not deleting:
            assert not change, "unowned records must block the change"


def test_adoption_requires_complete_matching_record_set() -> None:
    adopting = a("www", "192.0.2.1", adoption={"recordIDs": [record_id(1)]})
    same, more, other = record(1, content="192.0.2.1"), record(2, content="192.0.2.2"), record(1, content="192.0.2.9")
    found = plan(adopting, [same])
    assert (found.adopted, found.owned_ids, bool(found.change)) == (True, (record_id(1),), False)
    for records in ([same, more], [other]):
        rejected = plan(adopting, records)
        assert rejected.condition is not None
        assert (rejected.condition.reason, rejected.owned_ids, bool(rejected.change)) == (
            "ExternalResourceMismatch",
            (),
            False,
        )
    healed = plan(adopting, [other], RecordSetState((record_id(1),)))
    assert [each for each, _ in healed.change.patches] == [record_id(1)], "drift after adoption must be repaired"


def test_cname_is_patched_in_place() -> None:
    found = plan(cname("www", "b.test"), [record(1, "CNAME", content="a.test")], RecordSetState((record_id(1),)))
    ((patched, body),) = found.change.patches
    assert (patched, body["content"]) == (record_id(1), "b.test")
    assert found.change.size == 1


def test_cname_is_replaced_by_address_in_one_batch() -> None:
    records = [record(1, "CNAME", content="a.test")]
    deleting = plan(cname("www", "a.test", deletionRequested=True), records, RecordSetState((record_id(1),)))
    creating = plan(a("www"), records)
    (request,) = build_batches(reject_type_conflicts([creating, deleting], observed(*records)), limit=200)
    assert (request.change.deletes, len(request.change.posts)) == ((record_id(1),), 1)
    assert [part.change.deletes for part in split_batch(request)] == [(record_id(1),), ()], (
        "a split batch must delete first"
    )


def test_record_set_is_never_split_across_batches() -> None:
    plans = [plan(a(f"host{number}", *ADDRESSES[:3])) for number in range(10)]
    requests = list(build_batches(plans, limit=7))
    assert [request.size for request in requests] == [6, 6, 6, 6, 6]
    assert {each.item.key for request in requests for each in request.plans} == {each.item.key for each in plans}
    large = plan(a("large", *ADDRESSES))
    assert [request.size for request in build_batches([*plans[:2], large, *plans[2:4]], limit=4)] == [3, 3, 3, 3, 6]
    parts = split_batch(requests[0])
    assert [len(part.plans) for part in parts] == [1, 1]
    assert split_batch(parts[0]) == ()


def test_duplicate_record_set_cannot_adopt_records() -> None:
    records = [record(1)]
    first = plan(a("www", claim="first"), records, RecordSetState((record_id(1),)))
    second = plan(a("www", claim="second", adoption={"recordIDs": [record_id(1)]}), records)
    assert second.adopted
    _, rejected = reject_duplicates([first, second])
    assert rejected.condition is not None
    assert rejected.condition.reason == "ProviderConflict"
    assert (rejected.owned_ids, rejected.adopted) == ((), False)


def test_records_matching_creation_intent_are_owned() -> None:
    desired = a("www", "192.0.2.1", "192.0.2.2")
    assert desired.desired is not None
    fingerprints = tuple(map(desired.desired.fingerprint, desired.desired.records))
    known = RecordSetState((), RecordIntent(NOW, NOW, fingerprints))
    created = [record(1), record(2, content="192.0.2.2")]
    assert plan(desired, created, known).owned_ids == (record_id(1), record_id(2))
    others = [record(3, content="198.51.100.1"), record(4, ttl=60), record(5, created_on="2026-11-30T11:00:00Z")]
    for other in others:
        found = plan(desired, [other], known)
        assert found.owned_ids == ()
        assert found.condition is not None
        assert found.condition.reason == "ProviderConflict"


def test_deletion_waits_for_unconfirmed_create() -> None:
    deleting = a("www", deletionRequested=True)
    known = RecordSetState((), RecordIntent(NOW, NOW, ("0" * 16,)))
    assert not plan(deleting, [], known).deleted
    assert plan(deleting, [], known, at=NOW + GRACE + timedelta(seconds=1)).deleted
    assert plan(deleting).deleted


def test_disallowed_record_set_can_only_be_deleted() -> None:
    found = plan(a("www", "192.0.2.9", allowed=False), [record(1)], RecordSetState((record_id(1),)))
    assert found.condition is not None
    assert found.condition.reason == "ProviderChangeDeferred"
    assert (found.change.size, found.owned_ids) == (0, (record_id(1),))
    gone = plan(a("www", allowed=False, deletionRequested=True), [record(1)], RecordSetState((record_id(1),)))
    assert gone.change.deletes == (record_id(1),)


def test_invalid_record_set_reports_error_and_can_be_deleted() -> None:
    found = plan(a("www", ttl=30), [record(1)], RecordSetState((record_id(1),)))
    assert found.condition is not None
    assert "spec.ttl: must be between 60 and 86400 unless options.ttl is Auto, got 30" in found.condition.message
    null = item("MX", "@", {"records": [{"preference": 0, "exchange": "."}]})
    assert not null.error
    twice = a("www", options={"tags": ["Team:a", "team:a"]})
    assert "must be unique" in twice.error
    deleting = plan(a("www", ttl=30, deletionRequested=True), [record(1)], RecordSetState((record_id(1),)))
    assert deleting.change.deletes == (record_id(1),)


def test_long_validation_message_is_truncated() -> None:
    wrong = a("www", options={"tags": [f"{number}-{'x' * 50}" for number in range(500)]})
    found = plan(wrong)
    assert found.condition is not None
    reported = invalid_item_result(wrong.error)
    assert all(
        len(each.message) <= MAX_MESSAGE_CHARS for each in (found.condition, reported.accepted, reported.programmed)
    )


def test_intents_round_trip_through_provider_state() -> None:
    key = ObjectKey("team", "www")
    intents = Intents().with_zone(NOW).with_records(key, NOW, ["a", "b"]).with_records(key, NOW + GRACE, ["b", "c"])
    again = parse_intents(intents.dump())
    assert again == intents
    assert again.records[key] == RecordIntent(NOW, NOW + GRACE, ("a", "b", "c"))
    assert parse_intents(again.with_zone(None).without([key]).dump()) == Intents()
    assert parse_intents({"creatingZone": {"since": "then"}, "creatingRecords": [{"since": 3}]}) == Intents()


class RejectingClient:
    """A client for an empty zone that rejects every batch with `code`."""

    def __init__(self, code: int) -> None:
        self.code = code
        self.batches = 0

    async def list_records(self, zone_id: str) -> RecordListing:
        return RecordListing((), NOW)

    async def submit_batch(self, zone_id: str, change: Change) -> tuple[CloudflareRecord, ...]:
        self.batches += 1
        raise RejectedError("Cloudflare API rejected the request", code=self.code)


async def count_attempts(hours: int, code: int, cache: ZoneCache) -> int:
    """Count the batches sent when reconciling every 30 seconds for `hours`."""
    client, remote_zone = (
        RejectingClient(code),
        CloudflareZone(record_id(1), "example.com", "active", "full", record_id(2), (), 200, NOW),
    )

    async def save_intents(_: Intents) -> None:
        return

    for number in range(hours * 120):
        syncer = RecordSetSyncer(
            cast(CloudflareClient, client),
            ObjectKey("team", "zone"),
            remote_zone,
            cache,
            Intervals(),
            cast(ProviderEvents, None),  # no change succeeds, so no Events are emitted
            save_intents,
            1000.0 + number * 30.0,
        )
        await syncer.sync([a("www")], [], Intents())
    return client.batches


async def test_rejected_change_backs_off_exponentially() -> None:
    cache = ZoneCache()
    assert await count_attempts(2, 9003, cache) <= 14, "expected delays of 1, 2, 4, 8 and then 12 minutes"
    cache.reset_backoff("now")
    assert await count_attempts(1, 9003, cache) >= 5, "a reconcile request must trigger a retry"
    assert await count_attempts(1, QUOTA_CODE, ZoneCache()) == 60, "quota errors must be retried at a fixed interval"


class QuotaClient:
    """A client for a zone with a limited remaining record quota."""

    def __init__(self, capacity: int) -> None:
        self.capacity = capacity
        self.batches: list[Change] = []

    async def submit_batch(self, zone_id: str, change: Change) -> tuple[CloudflareRecord, ...]:
        self.batches.append(change)
        left = self.capacity + len(change.deletes) - len(change.posts)
        if left < 0:
            raise RejectedError("Cloudflare API rejected the request", code=QUOTA_CODE)
        self.capacity = left
        return tuple(
            record(len(self.batches) * 100 + number, name=each["name"]) for number, each in enumerate(change.posts)
        )


async def discard_intents(_: Intents) -> None:
    return


async def submitted(client: QuotaClient, requests: Iterable[BatchRequest]) -> BatchSubmitter:
    submission = BatchSubmitter(cast(CloudflareClient, client), record_id(1), NOW, Intents(), discard_intents)
    await submission.run(requests)
    return submission


def names_done(submission: BatchSubmitter) -> set[str]:
    return {key.name for key, outcome in submission.outcomes.items() if outcome.applied}


def large_plans(number: int) -> list[ItemPlan]:
    return [plan(a(f"a{each}", *(f"192.0.2.{octet}" for octet in range(4)))) for each in range(number)]


async def test_record_set_over_quota_does_not_block_smaller_ones() -> None:
    small = [plan(a(f"b{each}")) for each in range(20)]
    client = QuotaClient(1)
    submission = await submitted(client, build_batches([], 200, isolated=[*large_plans(20), *small]))
    assert names_done(submission) == {"b0-a"}
    assert len(client.batches) == 3, "expected one rejection per size and one success"
    assert {outcome for outcome in submission.outcomes.values() if outcome.rejected} == {submission.quota_result}
    client = QuotaClient(1)
    assert names_done(await submitted(client, build_batches([*large_plans(20), *small], 200))) == {"b0-a"}
    assert len(client.batches) <= 14


async def test_deletion_proceeds_when_zone_is_at_quota() -> None:
    current = record(1, name="gone.example.com")
    deleting = plan(a("gone", deletionRequested=True), [current], RecordSetState((current.id,)))
    client = QuotaClient(0)
    assert names_done(await submitted(client, build_batches([*large_plans(4), deleting], 200))) == {"gone-a"}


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


async def test_intents_of_earlier_batches_stay_saved_up_to_a_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    """Record IDs are saved after the last batch. Until then, only the intents prove ownership."""
    monkeypatch.setattr("controllers.providers.cloudflare.zoneunit.batch.MAX_INTENTS", 3)
    saved = []

    async def save(intents: Intents) -> None:
        saved.append(sorted(key.name for key in intents.records))

    submitter = BatchSubmitter(cast(CloudflareClient, QuotaClient(100)), record_id(1), NOW, Intents(), save)
    await submitter.run(build_batches(large_plans(4), 4))
    assert saved == [["a0-a"], ["a0-a", "a1-a"], ["a0-a", "a1-a", "a2-a"]]
    assert [each.condition.reason for each in submitter.outcomes.values()][3:] == ["ProviderChangeDeferred"]
