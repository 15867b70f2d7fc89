"""Tests for selecting the content of a snapshot."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import Reason, condition_false
from controllers.providers.hosted.zoneunit.content import (
    MAX_TYPES_PER_NAME,
    CnameReplacementFinder,
    ContentCache,
    Disposition,
    Restrictions,
    build_content,
    desired_entries,
    needs_published,
    reject_dangling_replacements,
)
from controllers.providers.hosted.zoneunit.snapshot import (
    DEFAULT_TTL_S,
    DerivedEntries,
    DesiredRecordSets,
    RecordKey,
    SnapshotEntries,
    changed_keys,
)
from controllers.providers.hosted.zoneunit.status import PENDING
from controllers.providers.shared.dangling import DANGLING_TARGET
from lib.zonemodel.name import OwnerName
from lib.zonemodel.records import RecordType
from tests.controllers.providers.hosted.builders import DOMAIN, build_items, single_item
from tests.controllers.providers.hosted.harness import item

WWW = RecordKey("www", RecordType.A)
OLD = single_item(item("www", "192.0.2.1")).entry
assert OLD is not None
OPEN, FROZEN = Restrictions(), Restrictions(frozen=True)


@pytest.mark.parametrize(
    ("spec", "served_before", "frozen", "disposition", "address"),
    [
        (item("www", "192.0.2.2"), True, False, Disposition.SERVED, "192.0.2.2"),
        (item("www", "192.0.2.2"), False, False, Disposition.SERVED, "192.0.2.2"),
        (item("www", "192.0.2.2", allowed=False), True, False, Disposition.DEFERRED, "192.0.2.1"),
        (item("www", "192.0.2.1", allowed=False), True, False, Disposition.SERVED, "192.0.2.1"),
        (item("www", "192.0.2.2", allowed=False), False, False, Disposition.DEFERRED, None),
        (item("www", "192.0.2.2"), True, True, Disposition.DEFERRED, "192.0.2.1"),
        (item("www", "192.0.2.2"), False, True, Disposition.DEFERRED, None),
        (item("www", "256.0.2.2"), True, False, Disposition.INVALID, "192.0.2.1"),
        (item("www", "256.0.2.2"), False, False, Disposition.INVALID, None),
        (item("www", deletionRequested=True), True, False, Disposition.DELETING, None),
        (item("www", deletionRequested=True, allowed=False), True, False, Disposition.DELETING, None),
        (item("www", deletionRequested=True), True, True, Disposition.DELETING, None),
    ],
)
def test_item_state_determines_disposition_and_served_address(
    spec: dict[str, Any], served_before: bool, frozen: bool, disposition: Disposition, address: str | None
) -> None:
    assert OLD is not None
    content = build_content([build_items(spec)], {WWW: OLD} if served_before else {}, Restrictions(frozen))
    assert content.dispositions == ((disposition,),)
    entry = content.entries.get(WWW)
    body = entry.record.a if entry is not None else None
    assert (body.addresses[0] if body is not None else None) == address


ALIAS = RecordKey("ns1", RecordType.CNAME)
HOSTS = Restrictions(name_servers=frozenset({OwnerName("ns1")}))


def alias(target: str, **more: Any) -> dict[str, Any]:
    return item("ns1", type="CNAME", cname={"target": target}, **more)


@pytest.mark.parametrize(
    ("spec", "disposition"),
    [
        (alias("new.test"), Disposition.CNAME_AT_NAME_SERVER),
        (alias("old.test"), Disposition.CNAME_AT_NAME_SERVER),
        (alias("new.test", deletionRequested=True), Disposition.DELETING),
        (item("ns1"), Disposition.SERVED),
        (item("ns2", type="CNAME", cname={"target": "new.test"}), Disposition.SERVED),
    ],
)
def test_cname_at_name_server_name_is_not_published(spec: dict[str, Any], disposition: Disposition) -> None:
    content = build_content([build_items(spec)], {}, HOSTS)
    assert content.dispositions == ((disposition,),)
    assert ALIAS not in content.entries


def test_published_cname_is_kept_when_name_server_takes_its_name() -> None:
    old = single_item(alias("old.test")).entry
    assert old is not None
    items = build_items(alias("new.test"))
    assert needs_published([items], HOSTS)
    content = build_content([items], {ALIAS: old}, HOSTS)
    assert content.dispositions == ((Disposition.CNAME_AT_NAME_SERVER,),)
    assert content.entries == {ALIAS: old}


def test_first_of_duplicate_record_sets_is_served() -> None:
    content = build_content(
        [build_items(item("www", claim="a")), build_items(item("www", "192.0.2.9", claim="b"))], {}, OPEN
    )
    assert content.dispositions == ((Disposition.SERVED,), (Disposition.DUPLICATE,))
    assert content.entries == {WWW: OLD}


def test_terminating_record_set_does_not_block_its_replacement() -> None:
    items = build_items(item("www", claim="a", deletionRequested=True), item("www", "192.0.2.9", claim="b"))
    assert build_content([items], {}, OPEN).dispositions == ((Disposition.DELETING, Disposition.SERVED),)


def test_record_without_zone_unit_item_is_removed() -> None:
    assert OLD is not None
    assert build_content([build_items()], {WWW: OLD}, FROZEN).entries == {}


@pytest.mark.parametrize(
    ("spec", "frozen", "needed"),
    [
        (item("www"), False, False),
        (item("www"), True, True),
        (item("www", allowed=False), False, True),
        (item("www", "256.1.1.1"), False, True),
        (item("www", allowed=False, deletionRequested=True), False, False),
    ],
)
def test_previous_snapshot_is_needed_only_when_updates_are_blocked(
    spec: dict[str, Any], frozen: bool, needed: bool
) -> None:
    assert needs_published([build_items(spec)], Restrictions(frozen)) is needed


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        (item("www", type="MX"), "mx is missing"),
        (item("www", "1.2.3"), "a: Expected 4 octets in '1.2.3'"),
        (item("w" * 64), "a: "),
        (
            item("www", type="TYPE300", a=None, rdata=["\\# 1" + "\t" * 300_000 + "00"]),
            "rdata: must fit in 524288 bytes",
        ),
        (item(".".join(["w" * 62] * 4)), "octets in wire format"),
        (
            item("www", type="TXT", txt={"values": [f"{n:02}{'x' * 3998}" for n in range(17)]}),
            "txt: must fit in 65253 octets of a DNS message, got 68476",
        ),
    ],
)
def test_unencodable_record_set_reports_error(spec: dict[str, Any], message: str) -> None:
    found = single_item(spec)
    assert found.entry is None
    assert message in found.error


def test_entry_drops_other_types_and_defaults_ttl() -> None:
    entry = single_item(item("www", ttl=None, txt={"values": ["x"]})).entry
    assert entry is not None
    assert entry.record.dump() == {"name": "www", "type": "A", "ttl": DEFAULT_TTL_S, "a": {"addresses": ["192.0.2.1"]}}


@pytest.mark.parametrize("allowed", [True, False])
def test_invalid_replacement_keeps_the_old_records_unless_it_is_disallowed(allowed: bool) -> None:
    assert OLD is not None
    new = {**item("www", "256.0.2.2", allowed=allowed), "recordSetName": "new"}
    content = build_content([build_items(item("www", deletionRequested=True), new)], {WWW: OLD}, OPEN)
    assert content.entries == ({WWW: OLD} if allowed else {})
    assert [each.name for each in content.blockers.values()] == (["new"] if allowed else [])


def test_invalid_replacement_keeps_the_old_records_while_another_type_is_replaced() -> None:
    assert OLD is not None
    ipv6 = {**item("www"), "type": "AAAA", "a": None, "aaaa": {"addresses": ["2001:db8::1"]}}
    items = build_items(
        item("www", deletionRequested=True),
        {**item("www", "256.0.2.2"), "recordSetName": "new"},
        {**ipv6, "recordSetName": "old-ipv6", "deletionRequested": True},
        {**ipv6, "recordSetName": "new-ipv6"},
    )
    entries = build_content([items], {WWW: OLD}, OPEN).entries
    assert (entries.get(WWW), len(entries)) == (OLD, 2)


def test_frozen_zone_keeps_records_that_have_a_replacement() -> None:
    assert OLD is not None
    items = build_items(item("www", claim="a", deletionRequested=True), item("www", "192.0.2.9", claim="b"))
    assert build_content([items], {WWW: OLD}, FROZEN).entries == {WWW: OLD}
    replaced = build_content([items], {WWW: OLD}, OPEN).entries
    assert not build_content([items], replaced, FROZEN).blockers


@pytest.mark.parametrize("target", ["host", "x.wild", "x.sub", "out", "ns1", "missing", "www", "text", "wild"])
def test_cname_replaces_addresses_only_if_it_can_resolve(target: str) -> None:
    assert OLD is not None
    items = build_items(
        item("www", claim="old", deletionRequested=True),
        item("www", type="CNAME", cname={"target": f"{target}.{DOMAIN}"}),
        item("host"),
        item("*.wild"),
        item("sub", type="NS", ns={"nameServers": ["ns.example.net"]}),
        item("out", type="CNAME", cname={"target": "example.net"}),
        item("text", type="TXT", txt={"values": ["x"]}),
    )
    entries = build_content(reject_dangling_replacements((items,), {WWW: OLD}, DOMAIN, HOSTS), {WWW: OLD}, OPEN).entries
    expected = "A" if target in ("missing", "www", "text", "wild") else "CNAME"
    assert [key.type for key in entries if key.name == "www"] == [expected]


def typed(kind: str, **more: Any) -> dict[str, Any]:
    """Build an item at www. Its RecordSet is named after the type."""
    bodies = {"A": {"addresses": ["192.0.2.7"]}, "AAAA": {"addresses": ["2001:db8::1"]}, "CNAME": {"target": "x.test"}}
    return item("www", claim=kind.lower(), type=kind, **{"a": None, kind.lower(): bodies[kind], **more})


def entries_of(*items: dict[str, Any]) -> SnapshotEntries:
    return desired_entries([build_items(*items)])


CNAME = entries_of(typed("CNAME"))
OLD_CNAME = single_item(typed("CNAME", deletionRequested=True))
VALID_A, VALID_AAAA = single_item(typed("A")), single_item(typed("AAAA"))
INVALID_A = replace(VALID_A, entry=None, error="invalid")
UNRESOLVED_A = replace(INVALID_A, unresolved=PENDING)
EMPTY_AAAA = replace(VALID_AAAA, entry=None)


@pytest.mark.parametrize(
    ("items", "types", "blocker"),
    [
        ((OLD_CNAME, INVALID_A, VALID_AAAA), ["AAAA"], None),
        ((OLD_CNAME, INVALID_A, EMPTY_AAAA), ["CNAME"], "a"),
        ((OLD_CNAME, EMPTY_AAAA), [], None),
        ((UNRESOLVED_A,), ["CNAME"], None),
        ((UNRESOLVED_A, VALID_AAAA), ["AAAA"], None),
        ((replace(UNRESOLVED_A, source=single_item(typed("A", allowed=False)).source),), [], None),
        ((INVALID_A,), [], None),
    ],
)
def test_cname_stays_only_while_nothing_can_take_its_place(
    items: DesiredRecordSets, types: list[str], blocker: str | None
) -> None:
    content = build_content([items], CNAME, OPEN)
    assert [key.type for key in content.entries] == types
    assert [each.name for each in content.blockers.values()] == ([blocker] if blocker else [])


def test_deletion_of_unpublished_records_does_not_wait() -> None:
    assert not build_content([(OLD_CNAME, INVALID_A)], {}, OPEN).blockers


def test_disallowed_replacement_keeps_records_that_are_its_own() -> None:
    items = build_items(item("www", deletionRequested=True), typed("A", allowed=False))
    published = entries_of(typed("A"))
    assert build_content([items], published, OPEN).entries == published


def test_frozen_zone_deletes_a_cname_that_has_no_replacement() -> None:
    assert build_content([(OLD_CNAME,)], CNAME, FROZEN).entries == {}


def test_invalid_record_does_not_make_a_cname_target_resolve() -> None:
    cname = typed("CNAME", cname={"target": f"host.{DOMAIN}"})
    items = build_items(item("www", deletionRequested=True), cname, item("host", "256.0.0.1"))
    ((_, checked, _),) = reject_dangling_replacements((items,), entries_of(item("www")), DOMAIN, OPEN)
    assert checked.error == DANGLING_TARGET


@pytest.mark.slow
def test_only_the_highest_types_fail_at_a_crowded_name() -> None:
    codes = range(1000, 1000 + MAX_TYPES_PER_NAME)
    unusual = [item("www", claim=f"t{code}", type=f"TYPE{code}", a=None, rdata=["\\# 1 00"]) for code in codes]
    items = build_items(*unusual, item("www"), item("mail"))
    content = build_content([items], entries_of(*unusual), OPEN)
    failed = {each.key.name: found for each, found in zip(items, content.dispositions[0], strict=True)}
    assert {name: found for name, found in failed.items() if found is not Disposition.SERVED} == {
        f"t{codes[-1]}": Disposition.TOO_MANY_TYPES
    }
    assert len(content.entries) == MAX_TYPES_PER_NAME + 1


@pytest.mark.parametrize(("held", "rebuilt"), [(True, True), (False, False)])
def test_new_published_entries_rebuild_only_held_names(held: bool, rebuilt: bool) -> None:
    cache, parts, published = ContentCache(OPEN), (build_items(item("www", allowed=not held)),), entries_of(item("www"))
    first = cache.update(parts, published)
    assert cache.update(parts, published) is first
    assert (cache.update(parts, {}) is not first) is rebuilt


@pytest.mark.parametrize(
    ("other", "found"), [(typed("CNAME"), True), (typed("A"), False), (typed("CNAME", deletionRequested=True), False)]
)
def test_only_an_active_cname_can_be_a_dangling_replacement(other: dict[str, Any], found: bool) -> None:
    assert CnameReplacementFinder().has_any((build_items(item("www", deletionRequested=True), other),)) is found


def test_derived_entries_are_compared_in_full_with_any_version_but_their_parent() -> None:
    www, mail = single_item(item("www")).entry, single_item(item("mail")).entry
    assert www is not None
    assert mail is not None
    first = DerivedEntries({}, set(), {www.key: www})
    second = DerivedEntries(first, set(), {mail.key: mail})
    assert (changed_keys(first, second), changed_keys({}, second)) == ([mail.key], [www.key, mail.key])


@pytest.mark.parametrize(
    ("old_type", "target", "reason", "may_adopt", "is_kept"),
    [
        ("A", "old.test", Reason.PROVIDER_CHANGE_PENDING, False, True),
        ("A", "old.test", Reason.PROVIDER_UNAVAILABLE, False, False),
        ("A", "new.test", Reason.PROVIDER_CHANGE_PENDING, False, False),
        ("CNAME", "new.test", Reason.PROVIDER_UNAVAILABLE, False, False),
        ("CNAME", "new.test", Reason.PROVIDER_UNAVAILABLE, True, True),
    ],
)
def test_unresolved_alias_of_another_tenant_delays_a_deletion_only_with_a_right(
    old_type: str, target: str, reason: Reason, may_adopt: bool, is_kept: bool
) -> None:
    assert OLD is not None
    answer: dict[str, Any] = {"cname": {"target": "old.test"}}
    if old_type == "A":
        answer = {"options": {"alias": {"dnsName": "old.test"}}}
    old = single_item(item("www", type=old_type, a=None, deletionRequested=True, **answer))
    spec = item("www", a=None, options={"alias": {"dnsName": target}}, recordSetNamespace="rival", mayAdopt=may_adopt)
    competitor = replace(
        single_item(spec), entry=None, error="unresolved", unresolved=condition_false(reason, "unresolved")
    )

    content = build_content([(old, competitor)], {old.record_key: OLD}, OPEN)

    assert (bool(content.entries), bool(content.blockers)) == (is_kept, is_kept)
