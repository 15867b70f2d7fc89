"""Tests for looking up record set ownership."""

import hashlib

import pytest

from lib.zonemodel.name import Fqdn
from ownership.entry import Entry, build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from ownership.publish import Publisher
from ownership.view import ZoneOwnership, read_ownership
from tests.ownership import golden
from tests.ownership.contract import lose_page
from tests.ownership.fake_zone import ZONE, FakeBackend, FakeZone, run
from tests.ownership.golden import marker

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


def test_own_entries_are_indexed_by_name_and_type() -> None:
    assert view(zone()).published == {
        (name("mine"), A): {a(ME, "mine"), a(ME, "mine", "192.0.2.2")},
        (name("shared"), A): {a(ME, "shared")},
    }


def test_entries_of_other_owners_are_kept_apart() -> None:
    found = view(zone())
    assert [found.foreign_entries((name(host), A)) for host in ("mine", "shared")] == [(), [a(OTHER, "shared")]]
    assert [found.other_owners_at(name(host)) for host in ("theirs", "free")] == [(OTHER,), ()]


def test_legacy_marker_establishes_ownership() -> None:
    third, key = OwnerID("third"), (name("marked"), A)
    assert view(zone()).other_owners_at(name("marked")) == (third,)
    assert (view(zone(), third).own_markers(key), view(zone(), third).published) == ([a(third, "marked")], {})


def test_unversioned_marker_makes_name_ambiguous() -> None:
    for kind in MemberType:
        assert "a marker of 'test' does not identify a record" in view(zone()).find_doubt((name("old"), kind))


def test_own_unversioned_marker_is_ambiguous_for_unlisted_types() -> None:
    content = zone()
    content.put(f"_dnsweaver.mine.{ZONE}", b"heritage=dnsweaver,instance=prod")
    assert not view(content).find_doubt((name("mine"), A))
    assert view(content).find_doubt((name("mine"), MemberType.MX))


def test_damaged_snapshot_casts_no_doubt_on_other_records() -> None:
    content = zone()
    content.put(golden.state_at("third"), golden.manifest("third", 1, b"", [golden.LEGACY_PAGE], 1))
    found = view(content)
    assert not found.state.may_delete
    assert not any(found.find_doubt((name(host), A)) for host in ("mine", "theirs", "free"))


def test_readable_pages_of_a_damaged_snapshot_still_count() -> None:
    backend = FakeBackend(txt_value_bytes=600)
    entries = [a(OTHER, hashlib.sha256(bytes([number])).hexdigest()[:20]) for number in range(25)]
    snapshot = run(Publisher(backend, OTHER).publish(entries)).snapshot
    assert snapshot is not None
    lost, *readable = snapshot.pages
    run(lose_page(backend, OTHER, lost.digest))

    found = view(backend.content)

    known = {entry for entry in entries if found.foreign_entries((entry.fqdn, A))}
    assert known == {entry for page in readable for entry in page.entries} != set()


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
    found = view(content)
    assert f"owner 'test' has invalid data {target!r}" in found.find_doubt((name("www"), kind))
    assert not found.find_doubt((name("www"), MemberType.TXT))
    assert found.state.may_delete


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


def test_other_owners_includes_legacy_marker_owners() -> None:
    assert view(zone()).other_owners() == (OTHER, OwnerID("third"))


def test_markers_are_read_by_name_when_backend_cannot_list() -> None:
    backend = FakeBackend(zone(), enumerates=False)
    assert run(read_ownership(backend, ME, [name("old"), name("marked")])).find_doubt((name("old"), A))
    assert run(read_ownership(backend, ME, [name("marked")])).other_owners_at(name("marked"))
    assert (name("mine"), A) in run(read_ownership(backend, ME)).published
