"""Tests that publishing loses no entries under interruption, message loss and concurrency."""

from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from lib.zonemodel.name import Fqdn
from ownership.entry import Entry, build_entry, sorted_entries
from ownership.errors import AmbiguousError, BackendError, HistoryChangedError, OwnershipError, SnapshotTooLargeError
from ownership.member import Member, MemberType
from ownership.naming import OwnerID, shared_state_name
from ownership.publish import Publisher
from ownership.state import AmbiguityReason, read_state
from tests.effort import effort
from tests.ownership import golden
from tests.ownership.fake_zone import ZONE, CallOutcome, FakeBackend, FakeZone, run, run_until

PROD, TEST = OwnerID("prod"), OwnerID("test")
SETTINGS = [(True, True), (False, True), (True, False)]
"""Combinations of (backend can list names, backend supports conditional writes)."""


def make_entries(owner: OwnerID, numbers: Iterable[int]) -> tuple[Entry, ...]:
    """Build entries that compress poorly."""

    def one(number: int) -> Entry:
        return build_entry(owner, Fqdn(f"host-{number:03}.{ZONE}"), Member(MemberType.TXT, golden.sha(b"%d" % number)))

    return sorted_entries(map(one, numbers))


OLD, NEW = make_entries(PROD, range(24)), make_entries(PROD, range(12, 40))
THEIRS = make_entries(TEST, range(6))
LIMIT = 820
"""A TXT size limit that is small enough to require several pages."""


def backend(
    zone: FakeZone, setting: tuple[bool, bool], outcome: Callable[[int], CallOutcome] = lambda _: CallOutcome.DONE
) -> FakeBackend:
    zone.calls = 0
    return FakeBackend(zone, *setting, txt_value_bytes=LIMIT, outcome=outcome)


def published_entries(zone: FakeZone, owner: OwnerID = PROD) -> tuple[Entry, ...]:
    """Return the entries in the owner's snapshot, which must exist."""
    snapshot = run(read_state(FakeBackend(zone), (owner,))).get_snapshot(owner)
    assert snapshot is not None
    return snapshot.entries


def prepared(setting: tuple[bool, bool]) -> FakeZone:
    """Build a zone with current and superseded PROD snapshots, and a TEST snapshot."""
    zone = FakeZone()
    run(Publisher(backend(zone, setting), PROD).publish(make_entries(PROD, range(10))))
    before = zone.copy()
    run(Publisher(backend(zone, setting), PROD).publish(OLD))
    for name, values in before.texts.items():
        zone.texts[name] |= values
    run(Publisher(backend(zone, setting), TEST).publish(THEIRS))
    return zone


def assert_cleaned_up(zone: FakeZone, snapshots: int = 2) -> None:
    """Assert that the zone has only one manifest per snapshot and the pages that they list."""
    state = run(read_state(FakeBackend(zone)))
    assert not state.ambiguities
    assert len(state.listing) == len(state.snapshots) == snapshots
    pages = sum(len(each.snapshot.pages) for each in state.snapshots.values())
    assert sum(map(len, zone.texts.values())) == snapshots + pages


@pytest.mark.parametrize("setting", SETTINGS)
def test_published_entries_can_be_read_back(setting: tuple[bool, bool]) -> None:
    zone = FakeZone()
    for owned in (OLD, NEW, (), OLD):
        commit = run(Publisher(backend(zone, setting), PROD).publish(owned))
        assert commit.changed
        assert published_entries(zone) == owned
        assert_cleaned_up(zone, 1)
    name = golden.state_at("prod") if setting[0] else golden.SHARED_STATE
    assert name in zone.names()


@pytest.mark.parametrize("setting", SETTINGS)
def test_publish_is_idempotent(setting: tuple[bool, bool]) -> None:
    zone = FakeZone()
    run(Publisher(backend(zone, setting), PROD).publish(OLD))
    before = zone.copy()
    commit = run(Publisher(backend(zone, setting, lambda _: CallOutcome.DONE), PROD).publish(reversed(OLD)))
    assert not commit.changed
    assert zone.texts == before.texts


def test_publisher_adds_and_removes_entries() -> None:
    zone = FakeZone()
    publisher = Publisher(FakeBackend(zone), PROD)
    run(publisher.add(OLD))
    run(publisher.add(make_entries(PROD, [7, 100])))
    assert published_entries(zone) == make_entries(PROD, [*range(24), 100])
    run(publisher.remove(make_entries(PROD, [*range(24), 500])))
    assert published_entries(zone) == make_entries(PROD, [100])
    run(publisher.remove(make_entries(PROD, [100])))
    assert published_entries(zone) == ()
    assert zone.names() == [golden.state_at("prod")], "the empty snapshot keeps its manifest"


def test_update_adds_and_removes_in_one_revision() -> None:
    zone = FakeZone()
    run(Publisher(FakeBackend(zone), PROD).publish(OLD))
    commit = run(Publisher(FakeBackend(zone), PROD).update(make_entries(PROD, [3, 90]), make_entries(PROD, range(20))))
    assert published_entries(zone) == make_entries(PROD, [3, *range(20, 24), 90])
    assert commit.snapshot is not None
    assert commit.snapshot.encoded.manifest.revision == 2


def test_remove_writes_nothing_when_owner_has_no_snapshot() -> None:
    zone = FakeZone()
    assert run(Publisher(FakeBackend(zone), PROD).remove(OLD)).snapshot is None
    assert zone.names() == []


def test_publish_reuses_unchanged_pages() -> None:
    zone = FakeZone()
    run(Publisher(backend(zone, (True, True)), PROD).publish(OLD))
    commit = run(Publisher(backend(zone, (True, True)), PROD).remove(OLD[-1:]))
    assert commit.pages_written == 1
    assert commit.pages_kept == len(commit.snapshot.pages) - 1 if commit.snapshot else False
    assert commit.pages_kept > 2


@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.slow
def test_publish_recovers_from_interruption_at_any_point(setting: tuple[bool, bool]) -> None:
    origin = prepared(setting)
    steps, ended = 0, False
    seen = set()
    while not ended:
        zone = origin.copy()
        writer = Publisher(backend(zone, setting), PROD).publish(NEW)
        ended = run_until(writer, steps)
        writer.close()
        now = published_entries(zone)
        assert now in (OLD, NEW)
        seen.add(now)
        assert published_entries(zone, TEST) == THEIRS
        run(Publisher(backend(zone, setting), PROD).publish(NEW))
        assert published_entries(zone) == NEW
        assert published_entries(zone, TEST) == THEIRS
        assert_cleaned_up(zone)
        steps += 1
    assert seen == {OLD, NEW}
    assert steps > 60


@pytest.mark.slow
@pytest.mark.parametrize("setting", SETTINGS)
def test_publish_recovers_from_interruption_with_concurrent_owner(setting: tuple[bool, bool]) -> None:
    """Another owner publishes at each suspension point, then the first publisher resumes or restarts."""
    origin = prepared(setting)
    theirs = make_entries(TEST, range(4, 12))
    for resume in (True, False):
        steps, ended = 0, False
        while not ended:
            zone = origin.copy()
            writer = Publisher(backend(zone, setting), PROD).publish(NEW)
            ended = run_until(writer, steps)
            run(Publisher(backend(zone, setting), TEST).publish(theirs))
            assert published_entries(zone) in (OLD, NEW)
            if resume and not ended:
                run(writer)
            else:
                writer.close()
                run(Publisher(backend(zone, setting), PROD).publish(NEW))
            assert published_entries(zone) == NEW
            assert published_entries(zone, TEST) == theirs
            assert_cleaned_up(zone)
            steps += 1


@pytest.mark.slow
@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.parametrize("outcome", [CallOutcome.LOST, CallOutcome.UNSENT, CallOutcome.CONFLICT])
def test_publish_recovers_from_any_single_backend_failure(setting: tuple[bool, bool], outcome: CallOutcome) -> None:
    origin = prepared(setting)
    total = 0
    while True:
        zone = origin.copy()
        one = backend(zone, setting, lambda number, at=total: outcome if number == at else CallOutcome.DONE)  # type: ignore[misc]
        try:
            run(Publisher(one, PROD).publish(NEW))
        except BackendError:
            assert published_entries(zone) in (OLD, NEW)
            assert published_entries(zone, TEST) == THEIRS
            run(Publisher(backend(zone, setting), PROD).publish(NEW))
        assert published_entries(zone) == NEW
        calls = zone.calls
        run(Publisher(backend(zone, setting), PROD).publish(NEW))
        assert_cleaned_up(zone)
        if calls <= total:
            break
        total += 1
    assert total > 30


def test_write_is_not_repeated_when_response_is_lost() -> None:
    zone = FakeZone()
    writes: list[int] = []

    def outcome(number: int) -> CallOutcome:
        return CallOutcome.LOST if number in writes else CallOutcome.DONE

    one = FakeBackend(zone, outcome=outcome)
    plain_add = one.add_txt

    async def add(name: Fqdn, value: bytes, seen: Iterable[bytes]) -> None:
        assert value not in zone.texts[name]
        writes.append(zone.calls)
        await plain_add(name, value, list(seen))

    one.add_txt = add  # type: ignore[method-assign]  # drop only write responses
    commit = run(Publisher(one, PROD).publish(OLD))
    assert commit.changed
    assert len(writes) == len(commit.snapshot.pages) + 1 if commit.snapshot else False
    assert published_entries(zone) == OLD


@pytest.mark.slow
@pytest.mark.parametrize("enumerates", [True, False])
def test_delayed_write_does_not_fork_or_revert_history(enumerates: bool) -> None:
    """The delayed write's precondition fails because a newer revision has been published."""
    other = make_entries(PROD, range(200, 210))
    origin = prepared((enumerates, True))
    arrived = 0
    for delay in range(0, 48, 4):
        for number in range(12):
            zone = origin.copy()
            late = lambda call, at=number: CallOutcome.LATE if call == at else CallOutcome.DONE  # noqa: E731
            one = backend(zone, (enumerates, True), late)
            one.delay = delay
            deletes = one.delete_txt

            async def delete(name: Fqdn, value: bytes, one: FakeBackend = one, plain: Any = deletes) -> None:
                outcome, one.outcome = one.outcome, lambda _: CallOutcome.DONE
                await plain(name, value)
                one.outcome = outcome

            one.delete_txt = delete  # type: ignore[method-assign]  # delay only additions
            for owned in (NEW, other):
                for _ in range(3):
                    try:
                        run(Publisher(one, PROD).publish(owned))
                        break
                    except BackendError:
                        arrived += 1
            zone.calls += delay
            zone.apply_delayed_writes()
            assert published_entries(zone) == other
            assert published_entries(zone, TEST) == THEIRS
    assert arrived


@settings(max_examples=effort(30, full=120))
@given(
    st.lists(st.integers(0, 2), max_size=400),
    st.sampled_from(SETTINGS),
    st.dictionaries(st.integers(0, 120), st.sampled_from(CallOutcome), max_size=6),
    st.sets(st.integers(0, 400), max_size=4),
)
@pytest.mark.slow
def test_randomly_interleaved_owners_lose_no_entries(
    schedule: list[int], setting: tuple[bool, bool], outcomes: dict[int, CallOutcome], restarts: set[int]
) -> None:
    zone = FakeZone()
    owners = [OwnerID("a"), OwnerID("b"), OwnerID("")]
    first = [make_entries(owner, range(9)) for owner in owners]
    second = [make_entries(owner, range(5, 22)) for owner in owners]
    for owner, owned in zip(owners, first, strict=True):
        run(Publisher(backend(zone, setting), owner).publish(owned))
    zone.calls = 0
    shared = FakeBackend(
        zone, *setting, txt_value_bytes=LIMIT, outcome=lambda number: outcomes.get(number, CallOutcome.DONE)
    )
    writers = [Publisher(shared, owner).publish(owned) for owner, owned in zip(owners, second, strict=True)]
    for step, at in enumerate(schedule):
        if step in restarts:
            writers[at].close()
            writers[at] = Publisher(shared, owners[at]).publish(second[at])
        try:
            writers[at].send(None)
        except StopIteration, OwnershipError:
            writers[at].close()
            writers[at] = Publisher(shared, owners[at]).publish(second[at])
    for at, owner in enumerate(owners):
        writers[at].close()
        assert published_entries(zone, owner) in (first[at], second[at])
        run(Publisher(backend(zone, setting), owner).publish(second[at]))
        assert published_entries(zone, owner) == second[at]
    assert_cleaned_up(zone, 3)


def test_cleanup_keeps_uncommitted_pages() -> None:
    zone = FakeZone()
    run(Publisher(FakeBackend(zone), PROD).publish(OLD))
    staged = golden.page([(entry.name, entry.value) for entry in NEW])
    zone.put(golden.page_at("prod", staged), staged)
    run(Publisher(FakeBackend(zone), PROD).publish(make_entries(PROD, [1])))
    assert golden.page_at("prod", staged) in zone.names()


def test_failed_cleanup_is_reported_and_retried() -> None:
    zone = FakeZone()
    run(Publisher(FakeBackend(zone), PROD).publish(OLD))
    count = zone.copy()
    count.calls = 0
    run(Publisher(FakeBackend(count), PROD).publish(NEW))
    zone.calls = 0
    # The last four calls delete and read back: the old page, then the old manifest.
    one = FakeBackend(
        zone, outcome=lambda number: CallOutcome.UNSENT if number == count.calls - 4 else CallOutcome.DONE
    )
    commit = run(Publisher(one, PROD).publish(NEW))
    assert commit.changed
    assert "revision 1" in commit.cleanup.incomplete_reason
    assert published_entries(zone) == NEW
    assert len(zone.texts[Fqdn(golden.state_at("prod"))]) == 2
    again = run(Publisher(FakeBackend(zone), PROD).publish(NEW))
    assert not again.changed
    assert (again.cleanup.manifests, again.cleanup.incomplete_reason) == (1, "")
    assert_cleaned_up(zone, 1)


def test_history_continues_between_shared_and_per_owner_names() -> None:
    """The manifest left at the previous name is cleaned up."""
    zone = FakeZone()
    run(Publisher(FakeBackend(zone, enumerates=False), PROD).publish(OLD))
    assert golden.SHARED_STATE in zone.names()
    run(Publisher(FakeBackend(zone), PROD).publish(NEW))
    assert golden.SHARED_STATE not in zone.names()
    run(Publisher(FakeBackend(zone, enumerates=False), PROD).publish(OLD))
    assert golden.state_at("prod") not in zone.names()
    assert published_entries(zone) == OLD
    assert_cleaned_up(zone, 1)


def test_publish_extends_history_written_by_another_program() -> None:
    zone = FakeZone()
    zone.put(golden.SHARED_STATE, *golden.CHAIN)
    for each in (golden.ONE_PAGE, golden.SECOND_PAGE):
        zone.put(golden.page_at("prod", each), each)
    commit = run(Publisher(FakeBackend(zone), PROD).add(make_entries(PROD, [1])))
    assert commit.snapshot is not None
    assert commit.snapshot.encoded.manifest.revision == 4
    assert commit.snapshot.encoded.manifest.previous == golden.sha(golden.THIRD)
    assert [each.name for each in run(read_state(FakeBackend(zone))).get_entries(PROD)] == [
        golden.MAIL[0],
        f"_dnsweaver.host-001.{ZONE}",
    ]
    assert_cleaned_up(zone, 2)  # The MX entry has moved to the extended snapshot.


AMBIGUOUS_MANIFESTS = {
    AmbiguityReason.COMPETING_CHILDREN: (
        golden.ONE,
        golden.SECOND,
        golden.manifest("prod", 2, golden.ONE, [golden.ONE_PAGE], 1),
    ),
    AmbiguityReason.REVISION_GAP: (golden.ONE, golden.THIRD),
    AmbiguityReason.UNRELATED_HISTORIES: (golden.ONE, golden.EMPTY),
    AmbiguityReason.INVALID_MANIFEST: (golden.ONE, b"dnsweaver-state=v2:e30"),
    AmbiguityReason.INVALID_PAGES: (golden.manifest("prod", 1, b"", [golden.LEGACY_PAGE], 1),),
}


@pytest.mark.parametrize(("reason", "manifests"), AMBIGUOUS_MANIFESTS.items(), ids=AMBIGUOUS_MANIFESTS)
@pytest.mark.parametrize("enumerates", [True, False])
def test_ambiguity_blocks_its_owners_publish(
    reason: AmbiguityReason, manifests: tuple[bytes, ...], enumerates: bool
) -> None:
    zone = FakeZone()
    own = FakeBackend(zone, enumerates)
    run(Publisher(own, TEST).publish(THEIRS))
    zone.put(golden.SHARED_STATE if not enumerates else golden.state_at("prod"), *manifests)
    for each in (golden.ONE_PAGE, golden.SECOND_PAGE):
        zone.put(golden.page_at("prod", each), each)
    before = zone.copy()
    state = run(read_state(own, (PROD,)))
    assert {each.reason for each in state.ambiguities} == {reason}
    assert not state.may_delete
    with pytest.raises(AmbiguousError, match=reason.value):
        run(Publisher(own, PROD).publish(NEW))
    assert zone.texts == before.texts
    if reason is AmbiguityReason.INVALID_MANIFEST and not enumerates:
        return  # An invalid manifest at the shared name could belong to any owner.
    commit = run(Publisher(own, TEST).publish(make_entries(TEST, [1])))
    assert other_owner_entries(own) == make_entries(TEST, [1])
    # Damage to one owner's snapshot does not keep another from removing its own old revisions.
    assert ("are blocked by ambiguous ownership" in commit.cleanup.incomplete_reason) is reason.is_about_history
    kept = all(values <= zone.texts[name] for name, values in before.texts.items())
    assert kept is reason.is_about_history


def other_owner_entries(one: FakeBackend) -> tuple[Entry, ...]:
    snapshot = run(read_state(one, (TEST,))).get_snapshot(TEST)
    return snapshot.entries if snapshot is not None else ()


def test_a_manifest_at_the_name_of_another_owner_is_ambiguous_for_both() -> None:
    zone = FakeZone()
    zone.put(golden.state_at("test"), golden.EMPTY)
    for owner in (PROD, TEST):
        with pytest.raises(AmbiguousError, match="the name of another owner"):
            run(Publisher(FakeBackend(zone), owner).publish(make_entries(owner, [1])))
    run(Publisher(FakeBackend(zone), OwnerID("third")).publish(make_entries(OwnerID("third"), [1])))


def test_publish_detects_concurrent_writer_with_same_owner_id() -> None:
    """A second replica publishes at each suspension point of the first."""
    noticed, steps, ended = 0, 0, False
    while not ended:
        zone = FakeZone()
        run(Publisher(FakeBackend(zone), PROD).publish(OLD))
        writer = Publisher(FakeBackend(zone), PROD).publish(NEW)
        ended = run_until(writer, steps)
        replica = make_entries(PROD, [*range(24), 200])
        run(Publisher(FakeBackend(zone), PROD).publish(replica))
        try:
            run(writer) if not ended else writer.close()
        except HistoryChangedError:
            noticed += 1
            assert published_entries(zone) == replica
        except BackendError, AmbiguousError:
            pass
        steps += 1
    assert noticed > 4


def test_publish_detects_newer_revision_or_invalid_manifest() -> None:
    found: Counter[str] = Counter()
    steps, ended = 0, False
    while not ended:
        for junk in (False, True):
            zone = FakeZone()
            run(Publisher(FakeBackend(zone), PROD).publish(OLD))
            writer = Publisher(FakeBackend(zone), PROD).publish(NEW)
            ended = run_until(writer, steps)
            if junk:
                zone.put(golden.state_at("prod"), b"dnsweaver-state=v2:e30")
            elif published_entries(zone) == NEW:
                run(Publisher(FakeBackend(zone), PROD).publish(OLD))
            try:
                run(writer) if not ended else writer.close()
            except OwnershipError as error:
                found[type(error).__name__ + ("/junk" if junk else "")] += 1
                found["another"] += "another revision" in str(error)
        steps += 1
    assert found["another"], "the newer revision was never detected"
    assert found["HistoryChangedError/junk"]


def test_unrelated_txt_values_at_page_name_are_preserved() -> None:
    zone = FakeZone()
    commit = run(Publisher(FakeBackend(zone), PROD).publish(OLD))
    assert commit.snapshot is not None
    (page,) = commit.snapshot.pages
    zone.put(golden.page_at("prod", page.value), b"a stranger's", b"zzz")
    assert published_entries(zone) == OLD
    assert run(Publisher(FakeBackend(zone), PROD).publish([])).cleanup.pages == 1
    assert zone.texts[Fqdn(golden.page_at("prod", page.value))] == {b"a stranger's", b"zzz"}


def test_cleanup_deletes_manifest_from_shared_and_per_owner_names() -> None:
    zone = FakeZone()
    run(Publisher(FakeBackend(zone), PROD).publish(OLD))
    zone.put(golden.SHARED_STATE, *zone.texts[Fqdn(golden.state_at("prod"))])
    run(Publisher(FakeBackend(zone), PROD).publish(NEW))
    assert published_entries(zone) == NEW
    assert golden.SHARED_STATE not in zone.names()
    assert_cleaned_up(zone, 1)


def test_read_state_detects_replaced_manifest() -> None:
    zone = FakeZone()
    zone.put(golden.SHARED_STATE, golden.manifest("one", 1, b"", [], 0))

    def outcome(number: int) -> CallOutcome:
        if number == 0:
            zone.texts[Fqdn(golden.SHARED_STATE)] = {golden.manifest("two", 1, b"", [], 0)}
        return CallOutcome.DONE

    assert set(run(read_state(FakeBackend(zone, outcome=outcome))).owners) == {"two"}


def test_oversized_snapshot_fails_before_any_write() -> None:
    zone = FakeZone()
    with pytest.raises(SnapshotTooLargeError):
        run(Publisher(FakeBackend(zone, txt_value_bytes=400), PROD).publish(make_entries(PROD, range(300))))
    assert zone.names() == []


def test_read_state_fails_when_manifests_keep_changing() -> None:
    zone = FakeZone()
    one = FakeBackend(zone)
    number = 0

    def outcome(_: int) -> CallOutcome:
        nonlocal number
        number += 1
        zone.put(shared_state_name(ZONE), golden.manifest(f"owner-{number}", 1, b"", [], 0))
        return CallOutcome.DONE

    one.outcome = outcome
    with pytest.raises(BackendError, match="kept changing"):
        run(read_state(one))
