"""Tests that migration and restore never lose ownership, even when interrupted."""

import contextlib
from collections.abc import Collection
from dataclasses import dataclass, field

import pytest

from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import LegacyDiscovery
from ownership.entry import AmbiguousMarker, Entry, build_entry
from ownership.errors import AmbiguousError, BackendError, ConflictError, FormatError, OwnershipError, UnavailableError
from ownership.legacy import (
    fetch_markers,
    migrate,
    plan_migration,
    plan_restoration,
    restore,
)
from ownership.member import Member, MemberType
from ownership.naming import Layout, OwnerID
from ownership.publish import Publisher
from ownership.state import read_state
from tests.ownership import golden
from tests.ownership.fake_zone import ZONE, CallOutcome, FakeBackend, FakeZone, run, run_until
from tests.ownership.golden import marker
from tests.ownership.legacy_markers import PROD, TEST, all_markers, owned_entries

KINDS = [True, False]


def at(host: str) -> Fqdn:
    return Fqdn(f"_dnsweaver.{host}.{ZONE}")


OURS = {
    (at("www"), marker("prod", "A", "192.0.2.1")),
    (at("www"), marker("prod", "A", "192.0.2.2")),
    (at("*.apps"), marker("prod", "CNAME", "ingress.example.net", proxied="true")),
}
AMBIGUOUS = (at("old"), "heritage=dnsweaver,instance=prod")
FOREIGN = [
    (at("www"), marker("test", "A", "192.0.2.1")),
    (at("www"), "heritage=dnsweaver"),
    (at("www"), "heritage=dnsweaver-fork,instance=prod"),
    (at("spf"), "v=spf1 -all"),
]


def marked_zone() -> FakeZone:
    zone = FakeZone()
    for name, value in [*OURS, AMBIGUOUS, *FOREIGN]:
        zone.put(name, value.encode())
    return zone


def stored(zone: FakeZone) -> set[tuple[str, str]]:
    """Return the (name, value) pairs stored at marker names."""
    names = [name for name in zone.texts if name.startswith("_dnsweaver.")]
    return {(name, value.decode()) for name in names for value in zone.texts[name]}


@pytest.mark.parametrize("enumerates", KINDS)
def test_migrate_moves_only_owners_markers(enumerates: bool) -> None:
    zone = marked_zone()
    done = run(migrate(FakeBackend(zone, enumerates), PROD, all_markers(zone)))
    assert (done.deleted, done.incomplete_reason) == (3, "")
    assert [each.record.name for each in done.migration.ambiguous] == [AMBIGUOUS[0]]
    assert stored(zone) == {AMBIGUOUS, *FOREIGN}
    assert owned_entries(zone) == OURS


def test_migrate_is_idempotent() -> None:
    zone = marked_zone()
    run(migrate(FakeBackend(zone), PROD, all_markers(zone)))
    before = zone.copy()
    done = run(migrate(FakeBackend(zone), PROD, all_markers(zone)))
    assert (done.deleted, done.migration.moved) == (0, ())
    assert zone.texts == before.texts


def test_plan_migration_does_not_modify_zone() -> None:
    zone = marked_zone()
    before = zone.copy()
    plan = plan_migration(all_markers(zone), PROD)
    assert len(plan.moved) == 3
    assert [each.entry for each in plan.ambiguous] == [AmbiguousMarker(PROD, "record-version is missing")]
    assert zone.texts == before.texts


def test_migrate_supports_empty_owner_id() -> None:
    zone = marked_zone()
    zone.put(at("legacy"), marker("", "A", "192.0.2.9").encode())
    done = run(migrate(FakeBackend(zone), OwnerID(""), all_markers(zone)))
    assert [each.record.name for each in done.migration.moved] == [at("legacy")]
    assert [each.record.value for each in done.migration.ambiguous] == [b"heritage=dnsweaver"]
    assert owned_entries(zone, OwnerID("")) == {(at("legacy"), marker("", "A", "192.0.2.9"))}
    assert owned_entries(zone) == OURS


@pytest.mark.parametrize("enumerates", KINDS)
def test_interrupted_migration_loses_no_entries(enumerates: bool) -> None:
    steps, ended = 0, False
    while not ended:
        zone = marked_zone()
        work = migrate(FakeBackend(zone, enumerates), PROD, all_markers(zone))
        ended = run_until(work, steps)
        work.close()
        assert owned_entries(zone) == OURS
        run(migrate(FakeBackend(zone, enumerates), PROD, all_markers(zone)))
        assert owned_entries(zone) == OURS
        assert stored(zone) == {AMBIGUOUS, *FOREIGN}
        steps += 1
    assert steps > 20


@pytest.mark.parametrize("outcome", [CallOutcome.LOST, CallOutcome.UNSENT])
def test_migration_loses_no_entries_when_messages_are_lost(outcome: CallOutcome) -> None:
    number = 0
    while True:
        zone = marked_zone()
        markers = all_markers(zone)
        zone.calls, wanted = 0, number
        backend = FakeBackend(zone, outcome=lambda call, wanted=wanted: outcome if call == wanted else CallOutcome.DONE)  # type: ignore[misc]
        try:
            done = run(migrate(backend, PROD, markers))
        except BackendError:
            pass
        else:
            assert not done.incomplete_reason or stored(zone) >= {AMBIGUOUS, *FOREIGN}
        assert owned_entries(zone) == OURS
        if zone.calls <= number:
            break
        number += 1
    assert number > 10


def test_migrate_keeps_markers_when_zone_is_ambiguous() -> None:
    zone = marked_zone()
    zone.put(golden.state_at("test"), golden.manifest("test", 1, b"", [golden.ONE_PAGE], 1))
    done = run(migrate(FakeBackend(zone), PROD, all_markers(zone)))
    assert "InvalidPages" in done.incomplete_reason
    assert stored(zone) == {*OURS, AMBIGUOUS, *FOREIGN}


def test_migrate_keeps_malformed_markers() -> None:
    zone = FakeZone()
    odd = marker("prod", "A", "192.0.2.1").encode() + b",note=\xff"
    zone.put(at("www"), odd)
    zone.put("_dnsweaver.under score.example.com", marker("prod", "A", "192.0.2.1").encode())
    done = run(migrate(FakeBackend(zone), PROD, all_markers(zone)))
    assert done.migration.moved == ()
    assert [
        "UTF-8" in each.entry.reason for each in done.migration.ambiguous if isinstance(each.entry, AmbiguousMarker)
    ] == [
        False,
        True,
    ]
    assert odd in zone.texts[at("www")]


def test_fetch_markers_reads_only_valid_requested_names() -> None:
    zone = marked_zone()
    too_long = Fqdn(".".join(["a" * 60] * 4) + f".{ZONE}"[:12])
    found = run(fetch_markers(FakeBackend(zone, False), [Fqdn(f"www.{ZONE}"), too_long, Fqdn(f"www.{ZONE}")]))
    assert sorted(each.owner for each in found) == ["", "prod", "prod", "test"]


def migrated_zone(enumerates: bool = True) -> FakeZone:
    zone = marked_zone()
    run(migrate(FakeBackend(zone, enumerates), PROD, all_markers(zone)))
    run(
        Publisher(FakeBackend(zone, enumerates), TEST).publish(
            [build_entry(TEST, Fqdn(f"t.{ZONE}"), Member(MemberType.A, "x"))]
        )
    )
    return zone


@pytest.mark.parametrize("enumerates", KINDS)
def test_restore_recreates_markers_and_deletes_snapshot(enumerates: bool) -> None:
    zone = migrated_zone(enumerates)
    others = owned_entries(zone, TEST)
    seen: list[tuple[str, int, int]] = []
    done = run(restore(FakeBackend(zone, enumerates), PROD, lambda *step: seen.append(step)))
    assert (len(done.entries), done.incomplete_reason) == (3, "")
    assert seen[-1] == ("markers written", 3, 3)
    assert stored(zone) == {*OURS, AMBIGUOUS, *FOREIGN}
    assert set(run(read_state(FakeBackend(zone, enumerates), (PROD, TEST))).owners) == {TEST}
    assert owned_entries(zone, TEST) == others
    assert len([name for name in zone.names() if name.startswith("_dw-p.")]) == 1
    assert run(restore(FakeBackend(zone, enumerates), PROD)).entries == ()


@pytest.mark.parametrize("enumerates", KINDS)
def test_interrupted_restore_loses_no_entries(enumerates: bool) -> None:
    origin = migrated_zone(enumerates)
    steps, ended = 0, False
    while not ended:
        zone = origin.copy()
        work = restore(FakeBackend(zone, enumerates), PROD)
        ended = run_until(work, steps)
        work.close()
        assert owned_entries(zone) == OURS
        run(restore(FakeBackend(zone, enumerates), PROD))
        assert owned_entries(zone) == OURS
        assert stored(zone) == {*OURS, AMBIGUOUS, *FOREIGN}
        assert set(run(read_state(FakeBackend(zone, enumerates), (PROD,))).owners) == {TEST}
        steps += 1
    assert steps > 40


def test_restore_keeps_snapshot_until_markers_are_verified() -> None:
    zone = migrated_zone()
    before = zone.copy()
    zone.calls = 0
    backend = FakeBackend(zone, outcome=lambda call: CallOutcome.UNSENT if call > 8 else CallOutcome.DONE)
    with pytest.raises(BackendError):
        run(restore(backend, PROD))
    assert zone.texts[Fqdn(golden.state_at("prod"))] == before.texts[Fqdn(golden.state_at("prod"))]
    assert owned_entries(zone) == OURS


def test_restore_fails_when_zone_is_ambiguous() -> None:
    zone = migrated_zone()
    zone.put(golden.state_at("test"), golden.manifest("test", 7, golden.ONE, [], 0))
    before = zone.copy()
    with pytest.raises(AmbiguousError, match="RevisionGap"):
        run(restore(FakeBackend(zone), PROD))
    assert zone.texts == before.texts


def test_restore_fails_when_marker_name_is_too_long() -> None:
    zone = FakeZone()
    long = Fqdn(".".join(["a" * 60] * 3 + ["b" * 50]) + f".{ZONE}")
    entry = build_entry(PROD, long, Member(MemberType.A, "192.0.2.1"))
    run(Publisher(FakeBackend(zone), PROD).publish([entry]))
    state = run(read_state(FakeBackend(zone), (PROD,)))
    with pytest.raises(FormatError, match="too long or outside zone"):
        plan_restoration(state, PROD)


@dataclass
class Catalogued(FakeBackend):
    """A backend whose readers find markers through a catalogue."""

    catalogue: set[str] = field(default_factory=set)
    broken: bool = False

    async def restore_legacy_discovery(self, entries: Collection[Entry]) -> None:
        if self.broken:
            raise UnavailableError("the catalogue cannot be written")
        self.catalogue |= {entry.name for entry in entries}


def test_restore_rebuilds_marker_index_before_deleting_snapshot() -> None:
    zone = migrated_zone()
    backend = Catalogued(zone, broken=True)
    assert isinstance(backend, LegacyDiscovery)
    assert not isinstance(FakeBackend(zone), LegacyDiscovery)
    with pytest.raises(UnavailableError, match="catalogue"):
        run(restore(backend, PROD))
    assert zone.texts[Fqdn(golden.state_at("prod"))]
    backend.broken = False
    assert run(restore(backend, PROD)).incomplete_reason == ""
    assert backend.catalogue == {name for name, _ in OURS}


def test_migrate_keeps_markers_when_entries_are_removed_concurrently() -> None:
    """Another replica removes an entry at each possible suspension point."""
    kept, steps, ended = 0, 0, False
    rest = [each.entry for each in plan_migration(all_markers(marked_zone()), PROD).moved[1:]]
    while not ended:
        zone = marked_zone()
        work = migrate(FakeBackend(zone), PROD, all_markers(zone))
        ended = run_until(work, steps)
        run(Publisher(FakeBackend(zone), PROD).publish(each for each in rest if isinstance(each, Entry)))
        if not ended:
            try:
                done = run(work)
            except OwnershipError:
                assert owned_entries(zone) == OURS
            else:
                if "concurrently removed" in done.incomplete_reason:
                    kept += 1
                    assert stored(zone) == {*OURS, AMBIGUOUS, *FOREIGN}
        work.close()
        steps += 1
    assert kept


def test_restore_keeps_snapshot_when_marker_is_deleted_concurrently() -> None:
    name, value = min(OURS)
    noticed, steps, ended = 0, 0, False
    while not ended:
        zone = migrated_zone()
        work = restore(FakeBackend(zone), PROD)
        ended = run_until(work, steps)
        all_restored = len(stored(zone) & OURS) == len(OURS)
        zone.texts[name].discard(value.encode())
        if not ended:
            try:
                run(work)
            except ConflictError:
                noticed += all_restored
                assert owned_entries(zone) == OURS
            except OwnershipError:
                pass
        work.close()
        steps += 1
    assert noticed


def test_restore_preserves_concurrently_added_entry() -> None:
    extra = build_entry(PROD, Fqdn(f"extra.{ZONE}"), Member(MemberType.A, "192.0.2.1"))
    left, steps, ended = 0, 0, False
    while not ended:
        zone = migrated_zone()
        work = restore(FakeBackend(zone), PROD)
        ended = run_until(work, steps)
        run(Publisher(FakeBackend(zone), PROD).add([extra]))
        if not ended:
            with contextlib.suppress(OwnershipError):
                left += "has new entries" in run(work).incomplete_reason
        work.close()
        assert owned_entries(zone) == {*OURS, (extra.name, extra.value)}
        steps += 2
    assert left


def test_restore_keeps_manifest_when_zone_becomes_ambiguous() -> None:
    left, steps, ended = 0, 0, False
    while not ended:
        zone = migrated_zone()
        work = restore(FakeBackend(zone), PROD)
        ended = run_until(work, steps)
        zone.put(golden.state_at("third"), golden.manifest("third", 7, golden.ONE, [golden.ONE_PAGE], 1))
        if not ended:
            with contextlib.suppress(OwnershipError):
                left += "has become ambiguous" in run(work).incomplete_reason
        work.close()
        assert owned_entries(zone) == OURS
        steps += 2
    assert left


def test_restore_keeps_empty_snapshot_until_predecessors_are_deleted() -> None:
    left, number = 0, 0
    while True:
        zone = migrated_zone()
        zone.calls = 0
        backend = FakeBackend(
            zone,
            outcome=lambda call, at=number: CallOutcome.UNSENT if call == at else CallOutcome.DONE,  # type: ignore[misc]
        )
        with contextlib.suppress(OwnershipError):
            left += bool(run(restore(backend, PROD)).incomplete_reason)
            owner_state = run(read_state(FakeBackend(zone), (PROD,))).snapshots.get((PROD, Layout.STANDARD))
            assert owner_state is None or owner_state.snapshot.entries == ()
        if zone.calls <= number:
            break
        number += 1
    assert left > 1
