"""History of a zone's snapshots, and what reports say in its terms."""

from __future__ import annotations

from controllers.providers.hosted.zoneunit.snapshot import (
    MAX_HISTORY,
    NO_REVISION,
    RecordKey,
    SnapshotEntries,
    SnapshotHistory,
)
from controllers.providers.hosted.zoneunit.status import compute_rollout
from tests.controllers.providers.hosted.builders import build_items, manifest, report
from tests.controllers.providers.hosted.harness import item
from zonemodel.records import RecordType

WWW, MAIL = RecordKey("www", RecordType.A), RecordKey("mail", RecordType.A)


def lines(**addresses: str) -> SnapshotEntries:
    found = build_items(*(item(name, address) for name, address in addresses.items()))
    return {each.record_key: each.entry for each in found if each.entry is not None}


def two_snapshots() -> SnapshotHistory:
    history = SnapshotHistory()
    history.advance("one", 1, lines(www="192.0.2.1"), ())
    history.advance("two", 2, lines(www="192.0.2.1", mail="192.0.2.2"), ())
    return history


def test_record_is_what_it_is_since_the_snapshot_that_changed_it() -> None:
    history = two_snapshots()
    assert (history.changed_in(WWW), history.changed_in(MAIL)) == (1, 2)
    history.advance("three", 3, lines(mail="192.0.2.2"), ())
    assert history.changed_in(WWW) == 3, "absence counts from the snapshot that dropped it"


def test_unknown_snapshot_is_older_than_everything() -> None:
    history = two_snapshots()
    assert history.find_revision("never seen", 9) == NO_REVISION
    level = compute_rollout(("a",), manifest(report("a", "never seen")), history, 1)
    assert not level.is_removed(0)
    assert level.record_condition(0).reason == "ProviderChangePending"


def test_content_that_comes_back_counts_as_the_newest_for_who_has_seen_it_come_back() -> None:
    history = SnapshotHistory()
    for generation, (digest, address) in enumerate((("one", "1"), ("two", "2"), ("one", "1")), start=1):
        history.generation = generation
        history.advance(digest, generation, lines(www=f"192.0.2.{address}"), ())
    fresh = compute_rollout(("a",), manifest(report("a", "one", generation=3), generation=3), history, 1)
    assert fresh.record_condition(history.changed_in(WWW)).reason == "Programmed"
    stale = compute_rollout(("a",), manifest(report("a", "one", generation=1), generation=3), history, 1)
    assert stale.record_condition(history.changed_in(WWW)).reason == "ProviderChangePending", (
        "it may serve what came between"
    )
    assert not stale.is_removed(history.changed_in(WWW))


def test_reports_from_before_the_manifest_was_found_or_put_right_again_prove_nothing() -> None:
    found = SnapshotHistory(digest="one", seen_generation=3, entries=lines(www="192.0.2.1"))
    level = compute_rollout(("a",), manifest(report("a", "one", generation=2), generation=3), found, 1)
    assert level.record_condition(found.changed_in(WWW)).reason == "ProviderChangePending"
    found.generation = 5
    found.record_rewrite()
    for generation, reason in ((3, "ProviderChangePending"), (5, "Programmed")):
        level = compute_rollout(("a",), manifest(report("a", "one", generation=generation), generation=5), found, 1)
        assert level.record_condition(found.changed_in(WWW)).reason == reason


def test_when_the_former_content_is_not_known_everything_is_new() -> None:
    history = SnapshotHistory(digest="found", entries=None)
    history.advance("next", 2, lines(www="192.0.2.1"), ())
    level = compute_rollout(("a",), manifest(report("a", "found")), history, 1)
    assert level.record_condition(history.changed_in(WWW)).reason == "ProviderChangePending"
    assert not level.is_removed(history.changed_in(MAIL)), "it may have stood in the unknown content"


def test_each_record_is_judged_by_the_slowest_live_server() -> None:
    history = two_snapshots()
    level = compute_rollout(
        ("a", "b"), manifest(report("a", "two"), report("b", "one"), report("gone", "zero")), history, 1
    )
    assert level.record_condition(history.changed_in(WWW)).reason == "Programmed"
    assert level.record_condition(history.changed_in(MAIL)).reason == "ProviderChangePending"
    assert level.zone_condition(history.revision).message == "Waiting for name server b."


def test_too_few_live_servers_program_nothing_but_do_not_hold_up_deletions() -> None:
    history = two_snapshots()
    level = compute_rollout(("a",), manifest(report("a", "two")), history, 2)
    condition = level.zone_condition(history.revision)
    assert (condition.reason, condition.message) == (
        "ProviderChangePending",
        "Live name servers: 1, the ZoneClass asks for 2.",
    )
    assert level.is_removed(2)


def test_no_live_server_is_unavailable_and_proves_no_deletion() -> None:
    level = compute_rollout((), manifest(report("a", "two")), two_snapshots(), 1)
    assert level.record_condition(0).reason == "ProviderUnavailable"
    assert not level.is_removed(0)


def test_refusal_concerns_what_the_server_has_not_got_to() -> None:
    history = two_snapshots()
    refusing = report("a", "one", generation=2, state="Rejected", message="bad MX")
    level = compute_rollout(("a",), manifest(refusing, generation=2), history, 1)
    assert level.record_condition(history.changed_in(WWW)).reason == "Programmed"
    condition = level.record_condition(history.changed_in(MAIL))
    assert (condition.reason, condition.message) == (
        "ProviderInvalidRequest",
        "Name server a refuses the snapshot: bad MX",
    )


def test_refusal_of_a_snapshot_that_was_replaced_is_over() -> None:
    history = two_snapshots()
    stale = report("a", "one", generation=1, state="Rejected", message="bad MX")
    level = compute_rollout(("a",), manifest(stale, generation=2), history, 1)
    assert level.record_condition(history.changed_in(MAIL)).reason == "ProviderChangePending"


def test_memory_of_a_long_history_is_bounded_and_errs_on_the_safe_side() -> None:
    history = SnapshotHistory()
    for number in range(1, 2 * MAX_HISTORY + 10):
        history.advance(f"d{number}", number, lines(**{f"n{number}": "192.0.2.1"}), (f"p{number}",))
    history.compact(history.revision - 1, [f"p{history.revision - 1}"])
    assert history.find_revision("d1", 9) == NO_REVISION
    assert history.changed_in(WWW) == history.revision - 1
    assert history.last_referenced(f"p{history.revision - 1}") == history.revision - 1
    assert history.last_referenced("p1") is None
