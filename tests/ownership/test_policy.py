"""Decision tables of the ownership policy."""

from dataclasses import replace

import pytest

from lib.zonemodel.name import Fqdn
from ownership.entry import TENANT_KEY, build_entry
from ownership.member import Member, MemberType
from ownership.naming import Layout, OwnerID, owner_state_name
from ownership.policy import RecordSetPolicy, check_zone_deletion, mark_withdrawn
from ownership.publish import Publisher
from ownership.view import read_ownership
from tests.ownership.fake_zone import ZONE, FakeBackend, FakeZone, run

ME, OTHER = OwnerID("prod"), OwnerID("test")
NAME = Fqdn(f"www.{ZONE}")
KEY = NAME, MemberType.A
SHOP = "shop"
TARGET = Member(MemberType.CNAME, "lb.example.net")


def members(digits: str) -> set[Member]:
    return {Member(MemberType.A, f"192.0.2.{digit}") for digit in digits if digit.isdigit()}


def observed(digits: str) -> set[Member | None]:
    """Each digit is an address, and `?` is a value that cannot be parsed."""
    return {*members(digits), None} if "?" in digits else {*members(digits)}


def policy(ours: str, theirs: str = "") -> RecordSetPolicy:
    """Each digit is an address of the tenant `shop`. `@` is an alias, `!` a corrupt manifest and `-` marks all as withdrawn.

    With `w`, the entries are dnsweaver's, and have no tenant.
    """
    zone = FakeZone()
    for owner, spec in ((ME, ours), (OTHER, theirs)):
        entries = [
            build_entry(owner, NAME, each, {} if "w" in spec else {TENANT_KEY: "shop"}) for each in members(spec)
        ]
        if "@" in spec:
            entries.append(build_entry(owner, NAME, TARGET, {"route53-alias": "A", TENANT_KEY: "shop"}))
        if "-" in spec:
            entries = list(map(mark_withdrawn, entries))
        if "!" in spec:
            zone.put(owner_state_name(ZONE, owner), b"dnsweaver-state=v1:corrupt")
        else:
            run(Publisher(FakeBackend(zone), owner).publish(entries))
    view = run(read_ownership(FakeBackend(zone), ME))
    return RecordSetPolicy(view, KEY, view.published.get(KEY, frozenset()))


def units(records: str) -> dict[str, set[Member | None]]:
    return {each: observed(each) for each in records.split()}


@pytest.mark.parametrize(
    ("ours", "theirs", "records", "own"),
    [
        ("12", "", "1 2", "1 2"),
        ("1", "1", "1", "1"),
        ("1", "2", "1 2", "1"),
        ("1", "", "12 1?", ""),
        ("", "1", "1", ""),
    ],
)
def test_only_records_whose_values_are_all_listed_are_ours(ours: str, theirs: str, records: str, own: str) -> None:
    assert " ".join(policy(ours, theirs).find_own(units(records))) == own


@pytest.mark.parametrize(("theirs", "kept"), [("", ""), ("1", "1"), ("12", "1 23"), ("1-", "1"), ("4", ""), ("!", "")])
def test_deletion_leaves_each_record_with_a_value_of_another_owner(theirs: str, kept: str) -> None:
    assert " ".join(policy("123", theirs).find_shared(units("1 23"))) == kept


@pytest.mark.parametrize(
    ("theirs", "existing", "desired", "is_opposed"),
    [
        pytest.param("1", "1", "2", True, id="replacement"),
        pytest.param("1", "1", "12", True, id="addition"),
        pytest.param("1", "1", "1", True, id="settings"),
        pytest.param("1", "12", "1", False, id="drift"),
        pytest.param("1-", "1", "2", False, id="withdrawn"),
        pytest.param("3", "1", "2", False, id="not-shared"),
        pytest.param("!", "1", "2", False, id="unreadable"),
    ],
)
def test_shared_records_change_only_if_the_other_owner_agrees(
    theirs: str, existing: str, desired: str, is_opposed: bool
) -> None:
    assert policy("1", theirs).find_opponents(observed(existing), members(desired)) == [OTHER] * is_opposed


@pytest.mark.parametrize(("theirs", "kept"), [("1", ("2",)), ("", ())])
def test_deletion_leaves_a_value_that_another_owner_may_have_just_written(theirs: str, kept: tuple[str, ...]) -> None:
    assert policy("1", theirs).find_shared(units("2")) == kept


@pytest.mark.parametrize(("theirs", "exclusive"), [("", "123"), ("1w", "23"), ("2w", "13"), ("1", "23"), ("2", "1")])
def test_only_a_program_that_owns_single_values_leaves_us_ours(theirs: str, exclusive: str) -> None:
    assert policy("123", theirs).find_exclusive(units("1 23")) == members(exclusive)


def test_former_id_is_not_another_owner() -> None:
    assert not replace(policy("", "1"), former_owners=[OTHER]).owners_of(observed("1"))


def test_equal_value_in_another_member_of_a_routing_policy_is_not_shared() -> None:
    assert not policy("", "1").owners_of({each.in_set("blue") for each in members("1")})


def test_withdrawn_entry_still_names_its_record_in_the_standard_snapshot() -> None:
    entry = mark_withdrawn(build_entry(ME, NAME, Member(MemberType.A, "192.0.2.1")))
    assert (entry.layout, {entry.marker.member}) == (Layout.STANDARD, members("1"))
    assert entry.marker.metadata == (("dns-api-withdrawn", "true"),)


def test_entry_keeps_the_metadata_of_other_programs_and_loses_its_marks() -> None:
    (member,) = members("1")
    rules = replace(policy(""), own=frozenset({mark_withdrawn(build_entry(ME, NAME, member, {"note": "x"}))}))
    assert dict(rules.build_entries([member], SHOP)[member].marker.metadata) == {"note": "x", TENANT_KEY: "shop"}


def test_alias_entry_applies_only_to_its_record_type() -> None:
    rules = policy("@", "@")
    assert (rules.find_own({"id": {TARGET}}), rules.owners_of({TARGET})) == (("id",), [OTHER])
    assert set(policy("").build_entries([TARGET], SHOP).values()) == rules.own
    for kind in (MemberType.AAAA, MemberType.CNAME):
        assert not replace(rules, key=(NAME, kind)).owners_of({TARGET})


@pytest.mark.parametrize(("theirs", "is_allowed"), [("", True), ("2", False), ("!", False)])
def test_zone_deletion_requires_sole_ownership(theirs: str, is_allowed: bool) -> None:
    assert (not check_zone_deletion(policy("1", theirs).view)) is is_allowed
