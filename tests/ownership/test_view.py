"""Who owns a record set: me, another, nobody, or nobody can tell."""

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


def test_what_i_alone_claim_is_mine_and_may_be_deleted() -> None:
    members = frozenset({Member(A, "192.0.2.1"), Member(A, "192.0.2.2")})
    assert view(zone()).lookup(name("mine"), A) == RecordSetOwnership(OwnerKind.SELF, (), members)


def test_another_type_of_the_same_name_is_another_record_set() -> None:
    assert view(zone()).lookup(name("mine"), MemberType.TXT).owner_kind is OwnerKind.UNOWNED


def test_what_another_claims_is_theirs_by_name() -> None:
    found = view(zone()).lookup(name("theirs"), A)
    assert (found.owner_kind, found.other_owners) == (OwnerKind.OTHER, (OTHER,))


def test_what_both_claim_is_mine_and_stays() -> None:
    content = zone()
    run(Publisher(FakeBackend(content), OTHER).add([a(OTHER, "shared", "192.0.2.9")]))
    found = view(content).lookup(name("shared"), A)
    assert (found.owner_kind, found.other_owners) == (OwnerKind.SELF, (OTHER,))
    assert found.members == {Member(A, "192.0.2.1")}
    assert found.foreign_members == {Member(A, "192.0.2.1"), Member(A, "192.0.2.9")}


def test_what_nobody_claims_is_nobodys() -> None:
    found = view(zone()).lookup(name("free"), A)
    assert found.owner_kind is OwnerKind.UNOWNED


def test_a_marker_in_the_zone_claims_like_an_entry() -> None:
    found = view(zone()).lookup(name("marked"), A)
    assert (found.owner_kind, found.other_owners) == (OwnerKind.OTHER, (OwnerID("third"),))
    assert view(zone(), OwnerID("third")).lookup(name("marked"), A).owner_kind is OwnerKind.SELF


def test_a_marker_that_tells_no_record_makes_its_name_ambiguous() -> None:
    for kind in MemberType:
        found = view(zone()).lookup(name("old"), kind)
        assert found.owner_kind is OwnerKind.AMBIGUOUS
        assert "a marker of 'test' does not tell which record" in found.ambiguity


def test_my_own_unclear_marker_is_no_reason_to_delete() -> None:
    content = zone()
    content.put(f"_dnsweaver.mine.{ZONE}", b"heritage=dnsweaver,instance=prod")
    found = view(content).lookup(name("mine"), A)
    assert (found.owner_kind, found.ambiguity != "") == (OwnerKind.SELF, True)


def test_an_owner_that_cannot_be_told_freezes_deletions_and_nothing_else() -> None:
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
def test_a_claim_to_what_no_record_can_be_is_a_reason_to_keep_the_record_set(kind: MemberType, target: str) -> None:
    content = FakeZone()
    run(Publisher(FakeBackend(content), OTHER).publish([build_entry(OTHER, name("www"), Member(kind, target))]))
    found = view(content).lookup(name("www"), kind)
    assert found.owner_kind is OwnerKind.OTHER
    assert f"found {target!r} claimed by 'test', which no such record can be" in found.ambiguity
    assert view(content).lookup(name("www"), MemberType.TXT).owner_kind is OwnerKind.UNOWNED, (
        "other record sets are as clear as before"
    )
    assert view(content).may_delete


def test_what_a_record_can_be_is_clear() -> None:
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


def test_my_record_sets_are_listed() -> None:
    assert view(zone()).owned_keys() == {(name("mine"), A), (name("shared"), A)}


def test_the_others_are_listed() -> None:
    assert view(zone()).other_owners() == (OTHER, OwnerID("third"))


def test_my_claims_to_a_record_set_are_what_to_withdraw() -> None:
    content = zone()
    claims = view(content).own_entries(name("mine"), A)
    assert claims == (a(ME, "mine"), a(ME, "mine", "192.0.2.2"))
    run(Publisher(FakeBackend(content), ME).remove(claims))
    assert view(content).lookup(name("mine"), A).owner_kind is OwnerKind.UNOWNED
    assert view(content).own_entries(name("theirs"), A) == ()


def test_without_enumeration_the_markers_of_the_names_asked_about_are_looked_at() -> None:
    content = zone()
    backend = FakeBackend(content, enumerates=False)
    assert (
        run(read_ownership(backend, ME, [name("old"), name("marked")])).lookup(name("old"), A).owner_kind
        is OwnerKind.AMBIGUOUS
    )
    assert run(read_ownership(backend, ME, [name("marked")])).lookup(name("marked"), A).owner_kind is OwnerKind.OTHER
    assert run(read_ownership(backend, ME)).lookup(name("mine"), A).owner_kind is OwnerKind.SELF
