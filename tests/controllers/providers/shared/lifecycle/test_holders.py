"""Tests for takeovers, releases and leftovers. tests/simulation/test_takeover.py has the whole table at each provider."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.providers.shared.lifecycle.events import ADOPTED
from controllers.providers.shared.lifecycle.holders import Holders
from controllers.providers.shared.lifecycle.model import Item, Listing
from ownership.entry import RETAINED_KEY, build_entry
from ownership.member import Member, MemberType
from tests.controllers.providers.shared.lifecycle.external_dns import Mode, answers, in_both_modes, request, unconnected
from tests.controllers.providers.shared.lifecycle.fake import (
    ADDRESS,
    CODEC,
    DOMAIN,
    INVALID,
    OTHER_ADDRESS,
    Record,
    a,
    cname,
    item,
    mark_unmanageable,
)
from tests.controllers.providers.shared.lifecycle.harness import Cluster, aaaa, published
from tests.controllers.providers.shared.lifecycle.searching import SearchingCluster
from tests.controllers.providers.shared.lifecycle.tracked_zone import (
    ME,
    OTHER,
    OTHER_TEAM,
    SHOP,
    TRACKED,
    WWW,
    check_drift,
    entry,
    lose_pages,
    orphans,
    publish_as,
    rebuild,
    run_for,
    state_of,
    tracked,
    values,
    with_twin,
)

IPV6, OLD_IPV6 = "2001:db8::66", "2001:db8::1"
RETAIN: dict[str, Any] = {"recordDeletionPolicy": "Retain"}
RELEASED: dict[str, Any] = {"deleting": True, "declared": {"released": True}}
LISTED: dict[str, Any] = {"may_adopt": True}
CONFLICT, PROGRAMMED = "ProviderConflict", "Programmed"


def competitors(**fields: Any) -> list[Item]:
    fields |= OTHER_TEAM
    return [a("new", OTHER_ADDRESS, name="www", **fields), aaaa(**fields), cname("new", name="www", **fields)]


def give_away(cluster: Cluster, *records: Record, namespace: str = "rival") -> Cluster:
    cluster.service.records += records
    cluster.manifest["spec"]["zone"]["takeovers"] = [{"name": "www", "namespace": namespace}]
    return cluster


# Takeovers


@in_both_modes
@pytest.mark.parametrize("wanted", competitors(**LISTED))
def test_takeover_replaces_every_address_type_in_one_batch(mode: Mode, wanted: Item) -> None:
    hand_made = Record("v4"), Record("v6", OLD_IPV6, type="AAAA"), Record("other", name=f"other.{DOMAIN}")
    cluster = give_away(published(ownership=mode), *hand_made)
    assert request(cluster, wanted) == PROGRAMMED
    assert (answers(cluster), len(cluster.service.batches)) == (sorted([ADDRESS, *wanted.desired]), 1)


def test_takeover_of_an_equal_address_removes_the_other_family() -> None:
    cluster = give_away(SearchingCluster(a("other")), Record("v4"), Record("v6", OLD_IPV6, type="AAAA"))
    cluster.apply(a("other"), a(**OTHER_TEAM, **LISTED))
    assert values(cluster) == [ADDRESS, ADDRESS]


@pytest.mark.parametrize("wanted", competitors(**LISTED))
def test_takeover_is_only_for_its_namespace(wanted: Item) -> None:
    cluster = give_away(published(), Record("v4"), namespace="shop")
    assert (request(cluster, wanted), values(cluster)) == (CONFLICT, [ADDRESS])


def test_takeover_leaves_other_types_alone() -> None:
    cluster = give_away(published(), Record("text", "old", type="TXT"))
    assert request(cluster, item("www", type="TXT", txt={"values": ["new"]}, **OTHER_TEAM, **LISTED)) == CONFLICT
    assert (request(cluster, cname(**OTHER_TEAM, **LISTED)), values(cluster)) == (CONFLICT, ["old"])


@pytest.mark.parametrize("wanted", competitors(**LISTED))
@pytest.mark.parametrize("is_readable", [True, False])
def test_takeover_leaves_what_another_owner_may_have(wanted: Item, is_readable: bool) -> None:
    cluster = give_away(tracked(), Record("theirs"))
    publish_as(cluster, OTHER, entry(OTHER))
    if not is_readable:
        lose_pages(cluster, OTHER)
    assert (request(cluster, wanted), values(cluster)) == (CONFLICT, [ADDRESS])


def test_deleted_request_takes_nothing_over() -> None:
    cluster = give_away(tracked(), Record("v4"))
    cluster.apply(a(deleting=True, **OTHER_TEAM, **LISTED))
    assert (values(cluster), cluster.is_deleted()) == ([ADDRESS], True)


# Releases


def retained(mode: Mode, deletion: dict[str, Any]) -> Cluster:
    cluster = published(a(**SHOP), ownership=mode, **RETAIN)
    cluster.apply(a(**deletion, **SHOP))
    cluster.apply()
    return cluster


@in_both_modes
@pytest.mark.parametrize("wanted", competitors())
@pytest.mark.parametrize("is_released", [True, False])
def test_only_a_released_record_goes_to_any_tenant(mode: Mode, wanted: Item, is_released: bool) -> None:
    cluster = retained(mode, RELEASED if is_released else {"deleting": True})
    cluster.restart()
    request(cluster, wanted)
    assert values(cluster) == (list(wanted.desired) if is_released else [ADDRESS])


@in_both_modes
@pytest.mark.parametrize("wanted", [*competitors(), a("new", OTHER_ADDRESS, name="www")])
@pytest.mark.parametrize("deletion", [{"deleting": True}, RELEASED, {"deleting": True, "allowed": False}])
def test_request_that_has_waited_gets_no_more_than_a_later_one(
    mode: Mode, wanted: Item, deletion: dict[str, Any]
) -> None:
    cluster = published(a(**SHOP), ownership=mode, **RETAIN)
    cluster.apply(a(**deletion, **SHOP), wanted)
    request(cluster, wanted)
    is_replacement = wanted.source.type != "AAAA"
    is_privileged = "allowed" in deletion or wanted.source.tenant != "rival"
    is_taken = deletion == RELEASED or (is_replacement and is_privileged)
    assert values(cluster) == (list(wanted.desired) if is_taken else [ADDRESS])


@in_both_modes
@pytest.mark.parametrize("successor", [a("new", name="www", **OTHER_TEAM), cname("new", name="www", **SHOP)])
def test_equal_request_and_own_tenant_replace_a_retained_record(mode: Mode, successor: Item) -> None:
    cluster = published(a(**SHOP), ownership=mode, **RETAIN)
    cluster.apply(a(deleting=True, **SHOP), successor)
    assert (request(cluster, successor), values(cluster)) == (PROGRAMMED, list(successor.desired))


@in_both_modes
@pytest.mark.parametrize("wanted", competitors())
def test_released_type_stays_with_the_rest_of_its_hostname(mode: Mode, wanted: Item) -> None:
    cluster = published(a(**SHOP), aaaa(**SHOP), ownership=mode, **RETAIN)
    cluster.apply(a(**RELEASED, **SHOP), aaaa(deletion_requested=True, **SHOP))
    assert (request(cluster, wanted), values(cluster)) == (CONFLICT, [ADDRESS, IPV6])


@in_both_modes
def test_released_record_that_someone_has_edited_is_theirs(mode: Mode) -> None:
    cluster = retained(mode, RELEASED)
    cluster.service.records[0] = replace(cluster.service.records[0], value="192.0.2.99")
    assert request(cluster, a(**OTHER_TEAM)) == CONFLICT


def test_release_survives_a_rebuild_until_the_record_is_taken() -> None:
    old = retained(TRACKED, RELEASED)
    check_drift(old)
    assert [each.get(RETAINED_KEY) for each in state_of(old).exact_entries] == ["released"]
    taken = rebuild(old, a(**OTHER_TEAM), **RETAIN)
    check_drift(taken)
    assert taken.condition().reason == PROGRAMMED
    assert rebuild(taken, a(**SHOP), **RETAIN).condition().reason == CONFLICT


def test_deleted_request_does_not_delete_a_released_record() -> None:
    old = retained(TRACKED, RELEASED)
    check_drift(old)
    assert values(rebuild(old, a(deleting=True, **OTHER_TEAM))) == [ADDRESS]


def test_nothing_is_released_beside_a_twin() -> None:
    cluster = with_twin(a(**SHOP), **RETAIN)
    cluster.apply(a(**RELEASED, **SHOP))
    assert request(cluster, a("new", name="www", **OTHER_TEAM)) == CONFLICT


def test_refused_successor_does_not_remove_a_retained_record() -> None:
    cluster = published(a(**SHOP), **RETAIN)
    cluster.service.records.append(Record("foreign", OLD_IPV6, type="AAAA"))
    cluster.apply(a(deleting=True, **SHOP), a("new", OTHER_ADDRESS, name="www", **OTHER_TEAM))
    assert (values(cluster), cluster.is_deleted()) == ([ADDRESS, OLD_IPV6], True)


@pytest.mark.parametrize(
    ("mode", "owner", "tenant", "reason"),
    [
        (TRACKED, "prod", OTHER_TEAM, PROGRAMMED),
        ({}, "prod", OTHER_TEAM, CONFLICT),
        ({}, "prod", SHOP, PROGRAMMED),
        (TRACKED, "default", OTHER_TEAM, CONFLICT),
        (TRACKED, "default", SHOP, PROGRAMMED),
    ],
)
def test_imported_record_of_an_absent_object(mode: Mode, owner: str, tenant: dict[str, Any], reason: str) -> None:
    cluster = unconnected(mode, owner=owner)
    cluster.absent = {"ingress/shop/web"}
    run_for(cluster, 60)
    cluster.absent.clear()
    assert request(cluster, a("www", OTHER_ADDRESS, **tenant)) == reason


# Leftovers


def dual_stack_orphans(*items: Item) -> Cluster:
    return rebuild(tracked(a(**SHOP), aaaa(**SHOP)), *items)


@pytest.mark.parametrize(
    ("items", "expected"),
    [
        ([a("www", OTHER_ADDRESS, **SHOP)], [OTHER_ADDRESS]),
        ([a(**SHOP)], [ADDRESS, IPV6]),
        ([a("www", ADDRESS, OTHER_ADDRESS, **SHOP)], [ADDRESS, OTHER_ADDRESS, IPV6]),
        ([a("www", OTHER_ADDRESS, **SHOP), aaaa(ttl=None, **SHOP)], [OTHER_ADDRESS, IPV6]),
        ([a("www", OTHER_ADDRESS)], [OTHER_ADDRESS, IPV6]),
        ([item("www", type="TXT", txt={"values": ["text"]}, **SHOP)], [ADDRESS, IPV6, "text"]),
    ],
    ids=["new address", "same address", "further address", "invalid sibling", "the Zone's namespace", "text"],
)
def test_only_new_addresses_replace_the_other_family_of_their_tenant(items: list[Item], expected: list[str]) -> None:
    assert values(dual_stack_orphans(*items)) == expected


def test_other_family_stays_if_the_new_address_is_rejected() -> None:
    cluster = dual_stack_orphans()
    cluster.service.rejections = {"www": INVALID}
    cluster.declare(a("www", OTHER_ADDRESS, **SHOP))
    check_drift(cluster)
    assert (values(cluster), orphans(cluster)) == ([ADDRESS, IPV6], ["www AAAA"])


@pytest.mark.parametrize("wanted", [a(**OTHER_TEAM), aaaa(**OTHER_TEAM), cname(**OTHER_TEAM)])
@pytest.mark.parametrize("is_listed", [True, False])
def test_record_of_an_unknown_tenant_needs_a_grant_that_lists_it(wanted: Item, is_listed: bool) -> None:
    cluster = tracked()
    cluster.service.records.append(Record("unknown"))
    publish_as(cluster, ME, build_entry(ME, WWW, Member(MemberType.A, ADDRESS)))
    wanted = replace(wanted, source=wanted.source.model_copy(update={"may_adopt": is_listed}))
    assert request(cluster, wanted) == (PROGRAMMED if is_listed else CONFLICT)
    assert values(cluster) == (list(wanted.desired) if is_listed else [ADDRESS])


@pytest.mark.parametrize(("are_deleted", "reason"), [(True, PROGRAMMED), (False, CONFLICT)])
def test_rejected_requests_keep_no_entries_of_deleted_records(are_deleted: bool, reason: str) -> None:
    old = tracked(a(**SHOP), aaaa(**SHOP))
    if are_deleted:
        old.service.records = []
    cluster = rebuild(old, a(**OTHER_TEAM), aaaa(**OTHER_TEAM))
    run_for(cluster, 120)
    assert (cluster.condition().reason, cluster.condition("v6").reason) == (reason, reason)


@pytest.mark.parametrize("syncs", [1, 2])
@pytest.mark.parametrize("listed", [0, 1])
def test_records_that_listings_miss_do_not_pass_to_another_tenant(syncs: int, listed: int) -> None:
    cluster = rebuild(tracked(a(**SHOP), aaaa(**SHOP)))
    records = cluster.service.records
    cluster.service.records = records[:listed]
    cluster.declare(a(**OTHER_TEAM), aaaa(**OTHER_TEAM))
    cluster.restart()
    for _ in range(syncs):
        cluster.reconcile()
    assert cluster.service.records == records[:listed]

    cluster.service.records = list(records)
    run_for(cluster, 120)
    assert cluster.service.records == records
    assert (cluster.condition().reason, cluster.condition("v6").reason) == (CONFLICT, CONFLICT)


def test_entry_reserves_its_hostname_although_a_listing_misses_the_record() -> None:
    old = tracked(cname(**SHOP))
    missed, old.service.records = old.service.records, []
    cluster = rebuild(old)
    cluster.declare(a(**OTHER_TEAM))
    cluster.restart()
    cluster.reconcile()
    assert (values(cluster), cluster.condition().reason) == ([], "ProviderChangePending")
    cluster.service.records = list(missed)
    run_for(cluster, 60)
    assert (cluster.service.records, cluster.condition().reason) == (missed, CONFLICT)


@pytest.mark.parametrize("fields", [{}, {**OTHER_TEAM, **LISTED, "adoption": {"may_update": True}}])
def test_address_is_not_published_beside_the_conflict_of_its_sibling(fields: dict[str, Any]) -> None:
    cluster = published()
    cluster.service.records.append(Record("foreign", "192.0.2.99"))
    cluster.apply(a(**fields), aaaa(**fields))
    assert (values(cluster), cluster.condition("v6").reason) == (["192.0.2.99"], CONFLICT)


def test_deletion_replaces_no_other_family() -> None:
    cluster = dual_stack_orphans(a(**SHOP))
    cluster.apply(a("www", OTHER_ADDRESS, deleting=True, **SHOP))
    assert values(cluster) == [IPV6]


def test_own_record_that_has_become_unmanageable_is_not_recovered(monkeypatch: pytest.MonkeyPatch) -> None:
    old = tracked(a(**SHOP))
    mark_unmanageable(monkeypatch, old.service.records[0])
    cluster = rebuild(old, a("www", OTHER_ADDRESS, **SHOP))
    assert (cluster.condition().reason, values(cluster)) == (CONFLICT, [ADDRESS])


@pytest.mark.parametrize("name", ["_acme-challenge.www", "_validation-persist.www"])
def test_orphaned_challenge_reserves_no_hostname(name: str) -> None:
    challenge = item("challenge", name=name, type="TXT", txt={"values": ["token"]}, **SHOP)
    assert rebuild(tracked(challenge), a(**OTHER_TEAM)).condition().reason == PROGRAMMED


@pytest.mark.parametrize("name", ["_acme-challenge.www", "_validation-persist.www"])
def test_orphan_reserves_its_hostname_against_a_challenge(name: str) -> None:
    challenge = item("www", name=name, type="TXT", txt={"values": ["token"]}, **OTHER_TEAM)
    assert rebuild(tracked(a(**SHOP)), challenge).condition().reason == CONFLICT


def test_adopted_record_of_another_tenant_is_never_an_orphan() -> None:
    cluster = rebuild(tracked(a(**SHOP)))
    cluster.declare(a(adoption={}, **OTHER_TEAM, **LISTED))
    cluster.reconcile()
    assert orphans(cluster) == []


def test_takeover_covers_no_other_name() -> None:
    holders = Holders(CODEC, DOMAIN, Listing(()), "team", takeovers={WWW: "rival"})
    assert holders.may_stand_beside(aaaa(**OTHER_TEAM), Record("www"))
    assert not holders.may_stand_beside(aaaa(**OTHER_TEAM), Record("apex", name=DOMAIN))


def test_recovery_is_no_adoption() -> None:
    assert ("www", ADOPTED) not in rebuild(tracked(a()), a()).events


def test_record_that_outlasts_its_refused_successor_names_the_policy() -> None:
    cluster = published(a(**SHOP), **RETAIN)
    cluster.service.records.append(Record("foreign", "text", type="TXT"))
    cluster.apply(a(deleting=True, **SHOP), cname("new", name="www", **OTHER_TEAM))
    assert cluster.messages[-1].endswith("recordDeletionPolicy is Retain.")
