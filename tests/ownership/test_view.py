"""Tests for looking up record set ownership."""

from __future__ import annotations

import pytest

from ownership.entry import Entry, build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from ownership.publish import Publisher
from ownership.view import OwnerKind, RecordSetOwnership, ZoneOwnership, read_ownership
from tests.ownership import golden
from tests.ownership.fake_zone import ZONE, FakeBackend, FakeZone, run
from tests.ownership.golden import marker
from zonemodel.name import Fqdn

ME, OTHER = OwnerID("prod"), OwnerID("test")
A = MemberType.A


def name(host: str) -> Fqdn:
    return Fqdn(f"{host}.{ZONE}")


def a(owner: OwnerID, host: str, address: str = "192.0.2.1") -> Entry:
    return build_entry(owner, name(host), Member(A, address))


def zone() -> FakeZone:
    content = FakeZone()
    run(Publisher(FakeBackend(content), ME).publish([a(ME, "mine"), a(ME, "mine", "192.0.2.2"), a(ME, "shared")]))
    run(Publisher(FakeBackend(content), OTHER).publish([a(OTHER, "theirs"), a(OTHER, "shared")]))
    content.put(f"_dnsweaver.old.{ZONE}", b"heritage=dnsweaver,instance=test")
    content.put(f"_dnsweaver.marked.{ZONE}", marker("third", "A", "192.0.2.1").encode())
    content.put(f"_dnsweaver.mine.{ZONE}", b"v=spf1 -all", b"heritage=dnsweaver-fork")
    return content


def view(content: FakeZone, me: OwnerID = ME) -> ZoneOwnership:
    return run(read_ownership(FakeBackend(content), me))


def test_lookup_returns_self_for_solely_owned_record_set() -> None:
    members = frozenset({Member(A, "192.0.2.1"), Member(A, "192.0.2.2")})
    assert view(zone()).lookup(name("mine"), A) == RecordSetOwnership(OwnerKind.SELF, (), members)


def test_ownership_is_tracked_per_record_type() -> None:
    assert view(zone()).lookup(name("mine"), MemberType.TXT).owner_kind is OwnerKind.UNOWNED


def test_lookup_identifies_other_owner() -> None:
    found = view(zone()).lookup(name("theirs"), A)
    assert (found.owner_kind, found.other_owners) == (OwnerKind.OTHER, (OTHER,))


def test_lookup_separates_members_of_shared_record_set() -> None:
    content = zone()
    run(Publisher(FakeBackend(content), OTHER).add([a(OTHER, "shared", "192.0.2.9")]))
    found = view(content).lookup(name("shared"), A)
    assert (found.owner_kind, found.other_owners) == (OwnerKind.SELF, (OTHER,))
    assert found.members == {Member(A, "192.0.2.1")}
    assert found.foreign_members == {Member(A, "192.0.2.1"), Member(A, "192.0.2.9")}


def test_lookup_returns_unowned_without_entries() -> None:
    found = view(zone()).lookup(name("free"), A)
    assert found.owner_kind is OwnerKind.UNOWNED


def test_legacy_marker_establishes_ownership() -> None:
    found = view(zone()).lookup(name("marked"), A)
    assert (found.owner_kind, found.other_owners) == (OwnerKind.OTHER, (OwnerID("third"),))
    assert view(zone(), OwnerID("third")).lookup(name("marked"), A).owner_kind is OwnerKind.SELF


def test_unversioned_marker_makes_name_ambiguous() -> None:
    for kind in MemberType:
        found = view(zone()).lookup(name("old"), kind)
        assert found.owner_kind is OwnerKind.AMBIGUOUS
        assert "a marker of 'test' does not identify a record" in found.ambiguity


def test_own_unversioned_marker_is_ambiguous_for_unlisted_types() -> None:
    content = zone()
    content.put(f"_dnsweaver.mine.{ZONE}", b"heritage=dnsweaver,instance=prod")
    found = view(content).lookup(name("mine"), A)
    assert (found.owner_kind, found.ambiguity) == (OwnerKind.SELF, "")
    assert view(content).lookup(name("mine"), MemberType.MX).owner_kind is OwnerKind.AMBIGUOUS


def test_corrupt_snapshot_blocks_deletions_but_keeps_known_owners() -> None:
    content = zone()
    content.put(golden.state_at("third"), golden.manifest("third", 1, b"", [golden.LEGACY_PAGE], 1))
    found = view(content)
    assert not found.may_delete
    mine, theirs, free = (found.lookup(name(host), A) for host in ("mine", "theirs", "free"))
    assert (mine.owner_kind, mine.ambiguity != "") == (OwnerKind.SELF, True)
    assert theirs.owner_kind is OwnerKind.OTHER
    assert free.owner_kind is OwnerKind.AMBIGUOUS
    assert "InvalidPages: owner 'third'" in free.ambiguity


@pytest.mark.parametrize(
    ("kind", "target"),
    [
        (A, "192.000.002.001"),
        (A, "2001:db8::1"),
        (MemberType.AAAA, "fe80:"),
        (MemberType.CNAME, "a..b"),
        (MemberType.MX, "mail.example.com"),
        (MemberType.MX, "65536 mail.example.com"),
        (MemberType.CAA, "256 issue ca.test"),
        (MemberType.NS, "bücher.example.com"),
    ],
)
def test_invalid_record_data_makes_record_set_ambiguous(kind: MemberType, target: str) -> None:
    content = FakeZone()
    run(Publisher(FakeBackend(content), OTHER).publish([build_entry(OTHER, name("www"), Member(kind, target))]))
    found = view(content).lookup(name("www"), kind)
    assert found.owner_kind is OwnerKind.OTHER
    assert f"owner 'test' has invalid data {target!r}" in found.ambiguity
    assert view(content).lookup(name("www"), MemberType.TXT).owner_kind is OwnerKind.UNOWNED, (
        "other record sets must be unaffected"
    )
    assert view(content).may_delete


def test_non_canonical_record_data_is_valid() -> None:
    targets = {
        A: ("192.0.2.1", " 192.0.2.1 "),
        MemberType.AAAA: ("2001:DB8::1",),
        MemberType.CNAME: ("*.example.com.", "x"),
        MemberType.MX: ("0 .", "010 Mail.example.com."),
        MemberType.CAA: ("0 issue ", "128 Issue ca.test; a=b"),
        MemberType.NS: ("ns.example.com",),
        MemberType.TXT: ("", "é"),
    }
    assert all(Member(kind, target).is_valid for kind, found in targets.items() for target in found)


def test_owned_keys_lists_own_record_sets() -> None:
    assert view(zone()).owned_keys() == {(name("mine"), A), (name("shared"), A)}


def test_other_owners_includes_legacy_marker_owners() -> None:
    assert view(zone()).other_owners() == (OTHER, OwnerID("third"))


def test_removing_own_entries_leaves_record_set_unowned() -> None:
    content = zone()
    claims = view(content).own_entries(name("mine"), A)
    assert claims == (a(ME, "mine"), a(ME, "mine", "192.0.2.2"))
    run(Publisher(FakeBackend(content), ME).remove(claims))
    assert view(content).lookup(name("mine"), A).owner_kind is OwnerKind.UNOWNED
    assert view(content).own_entries(name("theirs"), A) == ()


def test_markers_are_read_by_name_when_backend_cannot_list() -> None:
    content = zone()
    backend = FakeBackend(content, enumerates=False)
    assert (
        run(read_ownership(backend, ME, [name("old"), name("marked")])).lookup(name("old"), A).owner_kind
        is OwnerKind.AMBIGUOUS
    )
    assert run(read_ownership(backend, ME, [name("marked")])).lookup(name("marked"), A).owner_kind is OwnerKind.OTHER
    assert run(read_ownership(backend, ME)).lookup(name("mine"), A).owner_kind is OwnerKind.SELF
