"""Tests for releasing and transferring an owner's entries."""

import contextlib

import pytest

from lib.zonemodel.name import Fqdn
from ownership.entry import Entry, build_entry, build_name_entry
from ownership.errors import AmbiguousError, BackendError, FormatError, OwnershipError, UnknownOwnerError
from ownership.legacy import name_markers, parse_markers
from ownership.member import Member, MemberType
from ownership.naming import Layout, OwnerID, owner_state_name
from ownership.publish import Publisher
from ownership.release import Selection, plan_release, preview_release, release
from ownership.state import read_state
from ownership.view import read_ownership
from tests.ownership import golden
from tests.ownership.fake_zone import ZONE, CallOutcome, FakeBackend, FakeZone, run, run_until
from tests.ownership.golden import marker
from tests.ownership.legacy_markers import all_markers, owned_entries

OLD, NEW, OTHER = OwnerID("old"), OwnerID("new"), OwnerID("other")
OUTSIDE = {
    ("_dnsweaver.www.example.com", "heritage=dnsweaver,instance=old,malformed"),
    ("_dnsweaver.spf.example.com", "v=spf1"),
}
KINDS = [True, False]


def a(owner: OwnerID, host: str, address: str = "192.0.2.1") -> Entry:
    return build_entry(owner, Fqdn(f"{host}.{ZONE}"), Member(MemberType.A, address), {"note": "kept"})


def make_zone(enumerates: bool = True) -> FakeZone:
    """Build a zone where OLD has two snapshot entries and one marker, all shared with other owners."""
    zone = FakeZone()
    for owner, hosts in ((OLD, ("www", "api")), (OTHER, ("www",)), (NEW, ("api", "own"))):
        run(Publisher(FakeBackend(zone, enumerates), owner).publish(a(owner, host) for host in hosts))
    marked = a(OLD, "marked")
    zone.put(marked.name, marked.value.encode(), marker("other", "A", "192.0.2.9").encode())
    for name, value in OUTSIDE:
        zone.put(name, value.encode())
    return zone


def owned_hosts(zone: FakeZone, owner: OwnerID) -> set[str]:
    return {name.removeprefix("_dnsweaver.").removesuffix(f".{ZONE}") for name, _ in owned_entries(zone, owner)}


def is_untouched(zone: FakeZone) -> bool:
    return owned_hosts(zone, OTHER) == {"www", "marked"} and all(
        value.encode() in zone.texts[Fqdn(name)] for name, value in OUTSIDE
    )


@pytest.mark.parametrize("enumerates", KINDS)
def test_release_removes_only_owners_entries(enumerates: bool) -> None:
    zone = make_zone(enumerates)
    before = owned_hosts(zone, NEW)
    done = run(release(FakeBackend(zone, enumerates), OLD, all_markers(zone)))
    assert (done.deleted, done.incomplete_reason) == (1, "")
    assert ([entry.fqdn for entry in done.plan.entries], len(done.plan.ambiguous)) == (
        [f"api.{ZONE}", f"www.{ZONE}"],
        1,
    )
    assert owned_hosts(zone, OLD) == set()
    assert owned_hosts(zone, NEW) == before
    assert is_untouched(zone)
    state = run(read_state(FakeBackend(zone, enumerates), (OLD,)))
    assert state.snapshots[OLD, Layout.STANDARD].chain.selected.manifest.revision == 2, "expected a new, empty revision"
    assert len([name for name in zone.names() if name.startswith("_dw-p.")]) == 2, "the released page should be deleted"
    assert run(release(FakeBackend(zone, enumerates), OLD, all_markers(zone))).plan.all_entries == ()


@pytest.mark.parametrize(("enumerates", "step"), [(True, 2), (False, 3)])
@pytest.mark.slow
def test_interrupted_transfer_never_leaves_records_unowned(enumerates: bool, step: int) -> None:
    steps, ended = 0, False
    everything = {"www", "api", "marked"}
    while not ended:
        zone = make_zone(enumerates)
        work = release(FakeBackend(zone, enumerates), OLD, all_markers(zone), NEW)
        ended = run_until(work, steps)
        work.close()
        assert owned_hosts(zone, OLD) | owned_hosts(zone, NEW) >= everything
        assert is_untouched(zone)
        run(release(FakeBackend(zone, enumerates), OLD, all_markers(zone), NEW))
        assert (owned_hosts(zone, OLD), owned_hosts(zone, NEW)) == (set(), everything | {"own"})
        assert is_untouched(zone)
        steps += step
    assert steps > 60
    snapshot = run(read_state(FakeBackend(zone, enumerates), (NEW,))).snapshots[NEW, Layout.STANDARD].snapshot
    assert len(snapshot.entries) == 4, "existing entries must not be duplicated"
    assert {entry.marker.metadata for entry in snapshot.entries} == {(("note", "kept"),)}


@pytest.mark.parametrize("outcome", [CallOutcome.LOST, CallOutcome.UNSENT])
@pytest.mark.slow
def test_transfer_never_leaves_records_unowned_when_messages_are_lost(outcome: CallOutcome) -> None:
    number = 0
    while True:
        zone = make_zone()
        markers = all_markers(zone)
        zone.calls = 0
        backend = FakeBackend(zone, outcome=lambda call, at=number: outcome if call == at else CallOutcome.DONE)  # type: ignore[misc]
        with contextlib.suppress(BackendError):
            run(release(backend, OLD, markers, NEW))
        calls = zone.calls
        assert owned_hosts(zone, OLD) | owned_hosts(zone, NEW) >= {"www", "api", "marked"}
        assert is_untouched(zone)
        if calls <= number:
            break
        number += 1
    assert number > 30


@pytest.mark.slow
def test_transfer_stops_when_new_owners_entries_are_removed_concurrently() -> None:
    kept, steps, ended = 0, 0, False
    while not ended:
        zone = make_zone()
        work = release(FakeBackend(zone), OLD, all_markers(zone), NEW)
        ended = run_until(work, steps)
        had = owned_hosts(zone, OLD)
        run(Publisher(FakeBackend(zone), NEW).publish([]))
        if not ended:
            try:
                done = run(work)
            except OwnershipError:
                assert owned_hosts(zone, OLD) == had
            else:
                if "concurrently removed" in done.incomplete_reason:
                    kept += 1
                    assert owned_hosts(zone, OLD) == had
        work.close()
        steps += 1
    assert kept


def test_release_fails_when_zone_is_ambiguous() -> None:
    zone = make_zone()
    zone.put(golden.state_at("prod"), golden.manifest("prod", 1, b"", [golden.ONE_PAGE], 1))
    before = zone.copy()
    for to in (None, NEW):
        with pytest.raises(AmbiguousError, match="InvalidPages"):
            run(release(FakeBackend(zone), OLD, all_markers(zone), to))
    assert zone.texts == before.texts


def test_release_rejects_unknown_owner_and_transfer_to_self() -> None:
    zone = make_zone()
    before = zone.copy()
    with pytest.raises(UnknownOwnerError, match="has no owner 'odl'; known owners: 'new', 'old', 'other'"):
        run(release(FakeBackend(zone), OwnerID("odl"), all_markers(zone)))
    with pytest.raises(FormatError, match="'old' to itself"):
        run(release(FakeBackend(zone), OLD, all_markers(zone), OLD))
    with pytest.raises(UnknownOwnerError, match="known owners: none"):
        plan_release(run(read_state(FakeBackend())), parse_markers(()), OLD)
    assert zone.texts == before.texts


def test_release_preview_checks_new_owners_manifests() -> None:
    zone = make_zone(enumerates=False)
    zone.put(owner_state_name(ZONE, NEW), b"no manifest")
    backend = FakeBackend(zone, enumerates=False)
    assert len(run(preview_release(backend, OLD, all_markers(zone))).all_entries) == 3
    for work in (preview_release, release):
        with pytest.raises(AmbiguousError, match="InvalidManifest"):
            run(work(backend, OLD, all_markers(zone), NEW))


@pytest.mark.parametrize("to", [None, NEW])
@pytest.mark.parametrize("is_in_snapshot", [False, True])
def test_release_removes_or_transfers_an_unversioned_marker(to: OwnerID | None, is_in_snapshot: bool) -> None:
    zone, adopted = FakeZone(), a(NEW, "three")
    backend, name_entry = FakeBackend(zone, True), build_name_entry(OLD, adopted.name)
    run(Publisher(backend, NEW).add([adopted]))
    if is_in_snapshot:
        run(Publisher(backend, OLD).add([name_entry]))
    else:
        zone.put(name_entry.name, name_entry.value.encode())

    def is_blocked(kind: MemberType) -> bool:
        return bool(run(read_ownership(backend, NEW)).find_doubt((adopted.fqdn, kind)))

    def listed_owners() -> list[OwnerID]:
        return [each.owner for each in (*all_markers(zone), *name_markers(run(read_state(backend, ()))))]

    run(release(backend, OLD, all_markers(zone), to, selection=Selection(types=frozenset({"A"}))))
    assert listed_owners() == [OLD]
    assert is_blocked(MemberType.A)
    done = run(release(backend, OLD, all_markers(zone), to, selection=Selection(frozenset({adopted.fqdn}))))
    assert (done.plan.ambiguous, done.plan.unmatched, done.incomplete_reason) == ((), (), "")
    assert listed_owners() == ([to] if to else [])
    assert not is_blocked(MemberType.A)
    assert is_blocked(MemberType.AAAA) == bool(to)
