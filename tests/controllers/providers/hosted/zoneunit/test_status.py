"""Tests for snapshot history and rollout status."""

import pytest

from controllers.providers.hosted.zoneunit.publisher import UNKNOWN_CONTENT, PublishResult
from controllers.providers.hosted.zoneunit.snapshot import (
    MAX_HISTORY,
    NO_REVISION,
    RecordKey,
    SnapshotEntries,
    SnapshotHistory,
)
from controllers.providers.hosted.zoneunit.status import build_item_results, compute_rollout
from controllers.providers.hosted.zoneunit.view import PublishAction, PublishDecision
from lib.zonemodel.records import RecordType
from tests.controllers.providers.hosted.builders import build_items, manifest, report
from tests.controllers.providers.hosted.harness import item

WWW, MAIL = RecordKey("www", RecordType.A), RecordKey("mail", RecordType.A)


def build_entries(**addresses: str) -> SnapshotEntries:
    found = build_items(*(item(name, address) for name, address in addresses.items()))
    return {each.record_key: each.entry for each in found if each.entry is not None}


def two_snapshots() -> SnapshotHistory:
    history = SnapshotHistory()
    history.advance("one", 1, build_entries(www="192.0.2.1"), ())
    history.advance("two", 2, build_entries(www="192.0.2.1", mail="192.0.2.2"), ())
    return history


def test_history_tracks_last_change_of_each_record() -> None:
    history = two_snapshots()
    assert (history.changed_in(WWW), history.changed_in(MAIL)) == (1, 2)
    history.advance("three", 3, build_entries(mail="192.0.2.2"), ())
    assert history.changed_in(WWW) == 3, "a removal counts as a change"


def test_unknown_digest_counts_as_outdated() -> None:
    history = two_snapshots()
    assert history.find_revision("never seen", 9) == NO_REVISION
    rollout = compute_rollout(("a",), manifest(report("a", "never seen")), history, 1)
    assert not rollout.is_removed(0)
    assert rollout.record_condition(0).reason == "ProviderChangePending"


def test_reverted_content_requires_report_of_current_generation() -> None:
    history = SnapshotHistory()
    for generation, (digest, address) in enumerate((("one", "1"), ("two", "2"), ("one", "1")), start=1):
        history.generation = generation
        history.advance(digest, generation, build_entries(www=f"192.0.2.{address}"), ())
    fresh = compute_rollout(("a",), manifest(report("a", "one", generation=3), generation=3), history, 1)
    assert fresh.record_condition(history.changed_in(WWW)).reason == "Programmed"
    stale = compute_rollout(("a",), manifest(report("a", "one", generation=1), generation=3), history, 1)
    assert stale.record_condition(history.changed_in(WWW)).reason == "ProviderChangePending", (
        "the server may have loaded the intermediate snapshot"
    )
    assert not stale.is_removed(history.changed_in(WWW))


def test_reports_before_manifest_recovery_or_repair_are_ignored() -> None:
    found = SnapshotHistory(digest="one", seen_generation=3, entries=build_entries(www="192.0.2.1"))
    rollout = compute_rollout(("a",), manifest(report("a", "one", generation=2), generation=3), found, 1)
    assert rollout.record_condition(found.changed_in(WWW)).reason == "ProviderChangePending"
    found.generation = 5
    found.record_rewrite()
    for generation, reason in ((3, "ProviderChangePending"), (5, "Programmed")):
        rollout = compute_rollout(("a",), manifest(report("a", "one", generation=generation), generation=5), found, 1)
        assert rollout.record_condition(found.changed_in(WWW)).reason == reason


def test_all_records_count_as_changed_when_previous_content_is_unknown() -> None:
    history = SnapshotHistory(digest="found", entries=None)
    history.advance("next", 2, build_entries(www="192.0.2.1"), ())
    rollout = compute_rollout(("a",), manifest(report("a", "found")), history, 1)
    assert rollout.record_condition(history.changed_in(WWW)).reason == "ProviderChangePending"
    assert not rollout.is_removed(history.changed_in(MAIL)), "the unknown snapshot may contain the record"


def test_slowest_live_server_determines_record_status() -> None:
    history = two_snapshots()
    rollout = compute_rollout(
        ("a", "b"), manifest(report("a", "two"), report("b", "one"), report("gone", "zero")), history, 1
    )
    assert rollout.record_condition(history.changed_in(WWW)).reason == "Programmed"
    assert rollout.record_condition(history.changed_in(MAIL)).reason == "ProviderChangePending"
    assert rollout.zone_condition(history.revision).message == "Waiting for name server b."


def test_too_few_servers_block_programmed_but_not_deletion() -> None:
    history = two_snapshots()
    rollout = compute_rollout(("a",), manifest(report("a", "two")), history, 2)
    condition = rollout.zone_condition(history.revision)
    assert (condition.reason, condition.message) == (
        "ProviderChangePending",
        "Only 1 of the 2 name servers required by minReadyServers are live.",
    )
    assert rollout.is_removed(2)


def test_no_live_servers_reports_unavailable_and_blocks_deletion() -> None:
    rollout = compute_rollout((), manifest(report("a", "two")), two_snapshots(), 1)
    assert rollout.record_condition(0).reason == "ProviderUnavailable"
    assert not rollout.is_removed(0)


def test_snapshot_rejection_affects_only_unserved_changes() -> None:
    history = two_snapshots()
    rejecting = report("a", "one", generation=2, state="Rejected", message="bad MX")
    rollout = compute_rollout(("a",), manifest(rejecting, generation=2), history, 1)
    assert rollout.record_condition(history.changed_in(WWW)).reason == "Programmed"
    condition = rollout.record_condition(history.changed_in(MAIL))
    assert (condition.reason, condition.message) == (
        "ProviderInvalidRequest",
        "Name server a rejected the snapshot: bad MX",
    )


def test_rejection_of_replaced_snapshot_is_ignored() -> None:
    history = two_snapshots()
    stale = report("a", "one", generation=1, state="Rejected", message="bad MX")
    rollout = compute_rollout(("a",), manifest(stale, generation=2), history, 1)
    assert rollout.record_condition(history.changed_in(MAIL)).reason == "ProviderChangePending"


@pytest.mark.slow
def test_long_history_is_compacted_conservatively() -> None:
    history = SnapshotHistory()
    for number in range(1, 2 * MAX_HISTORY + 10):
        history.advance(f"d{number}", number, build_entries(**{f"n{number}": "192.0.2.1"}), (f"p{number}",))
    history.compact(history.revision - 1, [f"p{history.revision - 1}"])
    assert history.find_revision("d1", 9) == NO_REVISION
    assert history.changed_in(WWW) == history.revision - 1
    assert history.last_referenced(f"p{history.revision - 1}") == history.revision - 1
    assert history.last_referenced("p1") is None


@pytest.mark.parametrize("published", [False, True])
def test_deletion_in_a_blocked_zone_completes_only_if_nothing_is_published(published: bool) -> None:
    items, history = build_items(item("www", deletionRequested=True), item("mail")), SnapshotHistory()
    publication = PublishResult(manifest() if published else None, None, UNKNOWN_CONTENT)
    rollout, decision = compute_rollout((), None, history, 1), PublishDecision(PublishAction.SERVE)
    (results,) = build_item_results([items], publication, history, rollout, decision)
    assert [each.deleted for each in results] == [not published, False]
