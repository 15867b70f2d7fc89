"""Tests for planning Cloudflare record changes."""

from datetime import timedelta
from typing import Any, cast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.condition import MAX_MESSAGE_CHARS
from controllers.providers.cloudflare.codec import ApiChange, CloudflareRecord
from controllers.providers.cloudflare.state import CloudflareFormat
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.state import Intent, RecordSetState, Stored
from controllers.providers.shared.status import invalid_item_result
from tests.controllers.providers.cloudflare.builders import (
    CODEC,
    GRACE,
    NOW,
    a,
    cname,
    item,
    plan,
    record,
    record_id,
)
from tests.controllers.providers.shared.planning import plan_all

ADDRESSES = [f"192.0.2.{number}" for number in range(1, 7)]
SETS = st.lists(st.sampled_from(ADDRESSES), min_size=1, max_size=6, unique=True)


def request(of: Plan) -> ApiChange:
    return cast("ApiChange", of.change.request) if of.change else ApiChange()


@given(SETS, SETS)
def test_update_changes_minimum_number_of_records(before: list[str], after: list[str]) -> None:
    records = [record(number, content=each) for number, each in enumerate(before)]
    found = plan(a("www", *after), records, RecordSetState(ids=tuple(each.id for each in records)))
    kept = len(set(before) & set(after))
    assert request(found).size == max(len(before), len(after)) - kept
    assert len(request(found).deletes) == max(0, len(before) - len(after))
    assert len(request(found).posts) == max(0, len(after) - len(before))
    assert len(before) - len(request(found).deletes) + len(request(found).posts) == len(after)


@given(SETS, st.sets(st.integers(0, 5)))
def test_unowned_records_are_never_changed(addresses: list[str], ours: set[int]) -> None:
    records = [record(number, content=each) for number, each in enumerate(ADDRESSES)]
    known = RecordSetState(ids=tuple(record_id(number) for number in ours))
    for deleting in (False, True):
        change = request(plan(a("www", *addresses, deletionRequested=deleting), records, known))
        touched = {*change.deletes, *(each for each, _ in change.patches)}
        assert touched <= {record_id(number) for number in ours}
        if len(ours) < len(records) and not deleting:
            assert not change.size, "unowned records must block the change"


def test_adoption_requires_complete_matching_record_set() -> None:
    adopting = a("www", "192.0.2.1", adoption={"recordIDs": [record_id(1)]})
    same, more, other = record(1, content="192.0.2.1"), record(2, content="192.0.2.2"), record(1, content="192.0.2.9")
    found = plan(adopting, [same])
    assert (found.adopts, found.owned_ids, bool(found.change)) == (True, (record_id(1),), False)
    for records in ([same, more], [other]):
        rejected = plan(adopting, records)
        assert rejected.blocked is not None
        assert (rejected.blocked.reason, rejected.owned_ids, bool(rejected.change)) == (
            "ExternalResourceMismatch",
            (),
            False,
        )
    healed = plan(adopting, [other], RecordSetState(ids=(record_id(1),)))
    assert [each for each, _ in request(healed).patches] == [record_id(1)], "drift after adoption must be repaired"


def test_cname_is_patched_in_place() -> None:
    found = plan(cname("www", "b.test"), [record(1, "CNAME", content="a.test")], RecordSetState(ids=(record_id(1),)))
    ((patched, body),) = request(found).patches
    assert (patched, body["content"]) == (record_id(1), "b.test")
    assert request(found).size == 1


def test_cname_is_replaced_by_address_atomically() -> None:
    old, records = cname("www", "a.test", deletionRequested=True), [record(1, "CNAME", content="a.test")]
    creating, deleting = plan_all(CODEC, [a("www"), old], {old.key: RecordSetState(ids=(record_id(1),))}, records)
    assert (request(deleting).deletes, len(request(creating).posts)) == ((record_id(1),), 1)
    assert creating.is_atomic
    assert deleting.is_atomic


def test_duplicate_record_set_cannot_adopt_records() -> None:
    records = [record(1)]
    first, second = a("www", claim="first"), a("www", claim="second", adoption={"recordIDs": [record_id(1)]})
    _, rejected = plan_all(CODEC, [first, second], {first.key: RecordSetState(ids=(record_id(1),))}, records)
    assert rejected.blocked is not None
    assert rejected.blocked.reason == "ProviderConflict"
    assert (rejected.state.ids, rejected.adopts) == ((), False)


def test_records_matching_creation_intent_are_owned() -> None:
    desired = a("www", "192.0.2.1", "192.0.2.2")
    assert desired.desired is not None
    fingerprints = tuple(map(desired.desired.fingerprint, desired.desired.records))
    known = RecordSetState(intent=Intent(fingerprints, NOW, NOW))
    created = [record(1), record(2, content="192.0.2.2")]
    assert plan(desired, created, known).owned_ids == (record_id(1), record_id(2))
    others = [record(3, content="198.51.100.1"), record(4, ttl=60), record(5, created_on="2026-11-30T11:00:00Z")]
    for other in others:
        found = plan(desired, [other], known)
        assert found.owned_ids == ()
        assert found.blocked is not None
        assert found.blocked.reason == "ProviderConflict"


def test_deletion_waits_for_unconfirmed_create() -> None:
    deleting = a("www", deletionRequested=True)
    known = RecordSetState(intent=Intent(("0" * 16,), NOW, NOW))
    assert not plan(deleting, [], known).is_deleted
    assert plan(deleting, [], known, at=NOW + GRACE + timedelta(seconds=1)).is_deleted
    assert plan(deleting).is_deleted


def test_disallowed_record_set_can_only_be_deleted() -> None:
    found = plan(a("www", "192.0.2.9", allowed=False), [record(1)], RecordSetState(ids=(record_id(1),)))
    assert found.blocked is not None
    assert found.blocked.reason == "ProviderChangeDeferred"
    assert (request(found).size, found.owned_ids) == (0, (record_id(1),))
    gone = plan(a("www", allowed=False, deletionRequested=True), [record(1)], RecordSetState(ids=(record_id(1),)))
    assert request(gone).deletes == (record_id(1),)


def test_invalid_record_set_reports_error_and_can_be_deleted() -> None:
    found = plan(a("www", ttl=29), [record(1)], RecordSetState(ids=(record_id(1),)))
    assert found.blocked is not None
    assert "spec.ttl: must be between 30 and 86400 unless options.ttl is Auto, got 29" in found.blocked.message
    null = item("MX", "@", {"records": [{"preference": 0, "exchange": "."}]})
    assert not null.error
    twice = a("www", options={"tags": ["Team:a", "team:a"]})
    assert "must be unique" in twice.error
    deleting = plan(a("www", ttl=30, deletionRequested=True), [record(1)], RecordSetState(ids=(record_id(1),)))
    assert request(deleting).deletes == (record_id(1),)


def test_long_validation_message_is_truncated() -> None:
    wrong = a("www", options={"tags": [f"{number}-{'x' * 50}" for number in range(500)]})
    found = plan(wrong)
    assert found.blocked is not None
    reported = invalid_item_result(wrong.error)
    assert all(
        len(each.message) <= MAX_MESSAGE_CHARS for each in (found.blocked, reported.accepted, reported.programmed)
    )


def test_intent_is_stored_with_its_record_set() -> None:
    www, state_format = a("www"), CloudflareFormat()
    state = RecordSetState(intent=Intent(("a", "b"), NOW, NOW + GRACE))
    assert state_format.load_record_set(www, state_format.dump_record_set(www, state)) == state


def test_only_the_listed_records_are_owned() -> None:
    www, state_format = a("www"), CloudflareFormat()
    assert state_format.load_record_set(www, Stored({"records": [{"id": record_id(1)}]})).ids == (record_id(1),)
    assert state_format.load_record_set(www, Stored({"recordIDs": [record_id(1)]})).ids == ()


@pytest.mark.parametrize(
    ("existing", "desired"),
    [
        (record(1, "CNAME", content="a.test"), a("www")),
        (record(1), cname("www", "a.test")),
        (record(1, "NS", content="a.test"), item("TXT", "www", {"values": ["hello"]})),
    ],
)
def test_foreign_record_of_an_incompatible_type_is_a_conflict(existing: CloudflareRecord, desired: Item) -> None:
    blocked = plan(desired, [existing])
    assert blocked.blocked is not None
    assert blocked.blocked.reason == "ProviderConflict"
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
    assert rejected.blocked is not None
    assert rejected.blocked.reason == f"ExternalResource{reason}"
    assert not rejected.change
    assert not plan(a("www", deletionRequested=True, **spec), [existing]).change


def test_adoption_ignores_target_case_and_undeclared_comments() -> None:
    existing = record(1, "CNAME", content="Example.NET", comment="manual")
    result = plan(cname("www", "example.net", adoption={"recordIDs": [existing.id]}), [existing])
    assert result.adopts
    assert not result.change
