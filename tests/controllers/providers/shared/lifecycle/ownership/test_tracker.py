"""Tests for checking changes against the zone's ownership records, and for keeping those records up to date."""

from collections.abc import Collection, Iterable
from typing import Any, cast
from unittest.mock import AsyncMock, patch

import pytest

from controllers.api.condition import Cause, Reason
from controllers.api.ownership import TrackingFault
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.events import RETAINED
from controllers.providers.shared.lifecycle.model import Item, Listing
from controllers.providers.shared.lifecycle.ownership.snapshot import DUPLICATE_REPORT_S, REVISION_DELAY_S
from controllers.providers.shared.lifecycle.protocol import Intervals
from controllers.providers.shared.ownership import RESERVED_NAME
from lib.zonemodel.name import Fqdn
from ownership.entry import TENANT_KEY, WITHDRAWN_KEY, build_entry
from ownership.errors import QuotaError, RejectedError, UnavailableError
from ownership.member import Member, MemberType
from ownership.naming import MARKER_LABEL, OwnerID, owner_hash, owner_state_name, tenant_tag
from ownership.release import release
from tests.controllers.providers.shared.lifecycle.fake import (
    ADDRESS,
    DOMAIN,
    INVALID,
    OTHER_ADDRESS,
    TARGET,
    Record,
    a,
    cname,
    item,
)
from tests.controllers.providers.shared.lifecycle.harness import Cluster, published, run, zone_class
from tests.controllers.providers.shared.lifecycle.searching import SearchingCluster
from tests.controllers.providers.shared.lifecycle.tracked_zone import (
    ME,
    ORIGIN,
    OTHER,
    OTHER_ORIGIN,
    OTHER_TEAM,
    SHOP,
    TRACKED,
    WWW,
    add_competing_history,
    allow_writes,
    check_drift,
    entry,
    fault,
    find_pages,
    listed,
    lose_pages,
    orphans,
    publish_as,
    rebuild,
    refuse_writes,
    run_for,
    state_of,
    status,
    tracked,
    values,
    with_twin,
)
from tests.ownership.contract import mail_entry, write_standard_snapshot
from tests.ownership.fake_zone import CallOutcome


def revision(cluster: Cluster) -> int:
    snapshot = state_of(cluster).get_snapshot(ME)
    assert snapshot is not None
    return snapshot.encoded.manifest.revision


def confirm_removal(cluster: Cluster, token: str | None) -> None:
    cluster.manifest["spec"]["zone"]["removeOrphans"] = token
    cluster.manifest["metadata"]["generation"] += 1
    run_for(cluster, 60)


def addresses(count: int, first: int = 0) -> Iterable[str]:
    return (f"10.0.{number // 250}.{number % 250}" for number in range(first, first + count))


# The order of writes


def test_record_is_not_created_without_its_entry() -> None:
    cluster = tracked()
    cluster.service.ownership.outcome = lambda _: CallOutcome.UNSENT
    cluster.apply(a())
    assert cluster.names == []


def test_edits_and_deletions_go_first_and_share_one_revision() -> None:
    cluster = tracked(a(), a("old"))
    before = revision(cluster)
    cluster.apply(a(), a("old", deleting=True))
    cluster.apply(a("www", "192.0.2.9"))
    cluster.apply(a("www", OTHER_ADDRESS))
    assert (values(cluster), revision(cluster)) == ([OTHER_ADDRESS], before)
    run_for(cluster, REVISION_DELAY_S)
    assert (listed(cluster), revision(cluster)) == ({f"www {OTHER_ADDRESS}"}, before + 1)


def test_new_type_of_a_live_name_gets_its_entry_first() -> None:
    cluster = tracked(a())
    cluster.declare(a(deleting=True), cname("alias", name="www"))
    cluster.reconcile()
    assert f"www {TARGET}" in listed(cluster)


def test_constant_edits_do_not_postpone_the_revision() -> None:
    cluster = tracked(a())
    for number in range(10, 22):
        cluster.declare(a("www", f"192.0.2.{number}"))
        cluster.reconcile(5)
    assert f"www {ADDRESS}" not in listed(cluster)
    assert len(listed(cluster)) <= 2


def test_restart_does_not_lose_the_pending_revision() -> None:
    cluster = tracked(a(), a("old"))
    cluster.apply(a("www", OTHER_ADDRESS), a("old", deleting=True))
    cluster.apply(a("www", OTHER_ADDRESS))
    cluster.restart()
    cluster.reconcile()
    assert f"www {OTHER_ADDRESS}" in listed(cluster)
    check_drift(cluster)
    assert listed(cluster) == {f"www {OTHER_ADDRESS}"}


def test_zone_that_is_kept_gets_its_last_revision() -> None:
    cluster = tracked(a())
    cluster.apply(a("www", OTHER_ADDRESS))
    cluster.delete_zone()
    cluster.reconcile()
    assert (listed(cluster), cluster.has_finalizer) == ({f"www {OTHER_ADDRESS}"}, False)


def test_value_that_someone_else_put_in_our_record_gets_no_entry() -> None:
    cluster = tracked(a())
    cluster.service.records[0] = Record(cluster.service.records[0].id, "198.51.100.66")
    cluster.service.rejections = {"www": INVALID}
    check_drift(cluster)
    assert listed(cluster) == {f"www {ADDRESS}"}


def test_record_that_replaces_a_deleted_one_is_not_ours() -> None:
    cluster = tracked(a())
    cluster.apply(a(deleting=True))
    cluster.apply()
    cluster.service.records.append(Record("by hand"))
    cluster.apply(a("again", name="www"))
    assert cluster.condition("again").reason == Reason.PROVIDER_CONFLICT


def test_edit_of_a_recovered_record_follows_its_entry() -> None:
    old = tracked(a())
    refuse_writes(old, UnavailableError("timed out"))
    cluster = rebuild(old)
    cluster.declare(a("www", OTHER_ADDRESS))
    cluster.reconcile()
    assert values(cluster) == [ADDRESS], "a crash could leave a value that neither status nor snapshot lists"
    cluster.settle()
    assert values(cluster) == [OTHER_ADDRESS]


def test_entries_of_values_that_the_service_dropped_do_not_pile_up() -> None:
    cluster = tracked(a())
    for number in range(10, 20, 2):
        cluster.declare(a("www", f"192.0.2.{number}", f"192.0.2.{number + 1}"))
        cluster.reconcile(REVISION_DELAY_S)
        del cluster.service.records[1:]
    assert len(listed(cluster)) <= 4


def test_blocked_record_sets_publish_no_entries() -> None:
    cluster = tracked()
    cluster.service.records.append(Record("foreign", TARGET, type="CNAME"))
    cluster.apply(a(), a("invalid", ttl=None))
    assert listed(cluster) == set()


def test_refused_creation_keeps_its_entry_between_retries() -> None:
    cluster = tracked()
    cluster.service.rejections = {"www": INVALID}
    cluster.apply(a())
    before = revision(cluster)
    run_for(cluster, 3600)
    assert revision(cluster) == before


def test_idle_zone_costs_no_ownership_requests() -> None:
    cluster = tracked(a())
    before = cluster.service.ownership.content.calls
    delay_s = cluster.reconcile(2 * Intervals().resync_s)
    assert cluster.service.ownership.content.calls == before
    assert delay_s is not None
    assert delay_s >= Intervals().resync_s


def test_snapshot_is_split_without_an_entry_change() -> None:
    cluster = Cluster(ownership=TRACKED)
    run(write_standard_snapshot(cluster.service.ownership, ME, mail_entry(ME, DOMAIN)))
    cluster.apply()
    assert not state_of(cluster).needs_split(ME)


# Trouble with a snapshot


@pytest.mark.parametrize(
    ("error", "reason", "reported"),
    [
        (RejectedError("denied"), Reason.PROVIDER_ACCESS_DENIED, TrackingFault.WRITE_REFUSED),
        (QuotaError("full"), Reason.PROVIDER_INVALID_REQUEST, TrackingFault.WRITE_REFUSED),
        (UnavailableError("timed out"), Reason.PROVIDER_UNAVAILABLE, TrackingFault.PROVIDER_UNAVAILABLE),
    ],
)
def test_unwritable_snapshot_blocks_only_new_records(error: Exception, reason: Reason, reported: TrackingFault) -> None:
    cluster = tracked(a(), a("old"), a("lb"))
    refuse_writes(cluster, error)
    changed = [a("www", OTHER_ADDRESS), cname("alias", name="lb"), a("new")]
    cluster.declare(*changed, a("old", deleting=True), a("lb", deleting=True))
    run_for(cluster, 60)
    assert (values(cluster), cluster.is_deleted("old")) == ([OTHER_ADDRESS, TARGET], True)
    assert (cluster.condition("new").reason, fault(cluster)) == (reason, reported)
    assert cluster.cause("new") is Cause.TRACKING_BLOCKED

    allow_writes(cluster)
    cluster.declare(*changed)
    check_drift(cluster)
    assert (listed(cluster), fault(cluster)) == ({f"www {OTHER_ADDRESS}", f"lb {TARGET}", f"new {ADDRESS}"}, None)


@pytest.mark.parametrize(
    ("error", "reported"),
    [
        (UnavailableError("timed out"), TrackingFault.PROVIDER_UNAVAILABLE),
        (RejectedError("denied"), TrackingFault.UNREADABLE),
    ],
)
def test_zone_reports_that_failed_reads_block_its_records(error: Exception, reported: TrackingFault) -> None:
    cluster = tracked(a())
    with patch.object(cluster.service.ownership, "list_states", side_effect=error):
        cluster.declare(a(deleting=True), a("new"))
        run_for(cluster, 60)
        assert cluster.cause("new") is Cause.TRACKING_BLOCKED
        assert fault(cluster) is reported
    run_for(cluster, 600)
    assert (cluster.names, fault(cluster)) == (["new"], None)


def test_refused_entry_is_not_tried_again_before_each_edit() -> None:
    cluster = tracked(a())
    refusal = refuse_writes(cluster, RejectedError("denied"))
    cluster.apply(a(), a("new"))
    cluster.apply(a("www", OTHER_ADDRESS), a("new"))
    assert (refusal.call_count, fault(cluster)) == (1, TrackingFault.WRITE_REFUSED)


def test_new_zone_reports_that_it_cannot_track_and_names_the_fix() -> None:
    cluster = Cluster(ownership=TRACKED)
    refuse_writes(cluster, RejectedError("denied"))
    cluster.reconcile()
    problem = status(cluster).problem
    assert problem is not None
    assert owner_state_name(DOMAIN, ME) in problem.message
    assert "ownership.mode: Disabled" in problem.message


def test_service_that_drops_txt_records_is_reported() -> None:
    cluster = Cluster(ownership=TRACKED)
    cluster.service.ownership.add_txt = AsyncMock()  # type: ignore[method-assign]
    cluster.reconcile()
    assert fault(cluster) is TrackingFault.NOT_STORED
    cluster.zone_class = zone_class()
    cluster.apply(a())
    assert cluster.unit.status.zone is not None
    assert (cluster.names, cluster.unit.status.zone.ownership) == (["www"], None)


@pytest.mark.parametrize("damage", ["lost page", "corrupt page", "corrupt manifest"])
@pytest.mark.parametrize("restarts", [False, True])
def test_own_damaged_snapshot_is_rewritten(damage: str, restarts: bool) -> None:
    cluster = tracked(a())
    before, texts = revision(cluster), cluster.service.ownership.content.texts
    if damage == "lost page":
        lose_pages(cluster, ME)
    elif damage == "corrupt page":
        texts[find_pages(cluster, ME)[0]] = {b"dnsweaver-page=v1:cut"}
    else:
        texts[owner_state_name(DOMAIN, ME)] = {b"dnsweaver-state=v1:cut"}
    if restarts:
        cluster.restart()
    check_drift(cluster)
    assert (listed(cluster), fault(cluster)) == ({f"www {ADDRESS}"}, None)
    assert revision(cluster) == (1 if damage == "corrupt manifest" else before + 1)
    assert not any(value.endswith(b":cut") for each in texts.values() for value in each)


def test_unknown_value_at_our_manifest_name_is_kept_and_reported() -> None:
    cluster = tracked(a())
    cluster.service.ownership.content.put(owner_state_name(DOMAIN, ME), b"dnsweaver-state=v2:later")
    cluster.apply(a("www", OTHER_ADDRESS), a("new"))
    assert (values(cluster), fault(cluster)) == ([OTHER_ADDRESS], TrackingFault.UNREADABLE)


def test_damaged_snapshot_of_another_owner_blocks_only_adoptions() -> None:
    cluster = tracked(a(), a("old"))
    publish_as(cluster, OTHER, build_entry(OTHER, Fqdn(f"theirs.{DOMAIN}"), Member(MemberType.A, ADDRESS)))
    cluster.service.records.append(Record("theirs", name=f"theirs.{DOMAIN}"))
    lose_pages(cluster, OTHER)
    cluster.apply(a("www", OTHER_ADDRESS), a("old", deleting=True), a("new"), a("theirs", adoption={}))
    assert (cluster.names, OTHER_ADDRESS in values(cluster)) == (["new", "theirs", "www"], True)
    assert (cluster.condition("theirs").reason, fault(cluster)) == (Reason.PROVIDER_CONFLICT, TrackingFault.UNREADABLE)


def test_share_is_still_known_after_its_page_is_lost() -> None:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER))
    check_drift(cluster)
    lose_pages(cluster, OTHER)
    check_drift(cluster)
    cluster.apply(a(deleting=True))
    assert (cluster.names, cluster.is_deleted()) == (["www"], True)


@pytest.mark.parametrize("owner", [ME, OTHER])
def test_competing_histories_stop_the_zone(owner: OwnerID) -> None:
    cluster = tracked(a(), a("old"))
    publish_as(cluster, OTHER, entry(OTHER, "198.51.100.1"))
    add_competing_history(cluster, owner)
    cluster.apply(a("www", OTHER_ADDRESS), a("old", deleting=True), a("new"))
    assert (values(cluster), fault(cluster)) == ([ADDRESS, ADDRESS], TrackingFault.COMPETING_HISTORIES)
    assert "own ownerID" in cluster.condition("new").message
    assert cluster.cause("new") is Cause.TRACKING_BLOCKED


def test_pending_revision_is_not_written_while_histories_compete() -> None:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER, "198.51.100.1"))
    cluster.apply(a("www", OTHER_ADDRESS))
    add_competing_history(cluster, OTHER)
    cluster.apply(a("www", OTHER_ADDRESS), a("new"))
    check_drift(cluster)
    assert listed(cluster) == {f"www {ADDRESS}"}


@pytest.mark.parametrize("items", [[], [a()], [a(deleting=True)]], ids=["orphan", "live", "terminating"])
def test_entry_stays_while_the_absence_of_its_record_is_unverified(
    monkeypatch: pytest.MonkeyPatch, items: list[Item]
) -> None:
    cluster = tracked(a())
    listing = run(cluster.service.list_records(cast("Any", None), ()))
    doubtful = Listing([each for each in listing.records if each.name != WWW], unverified_sets=[(WWW, "A")])
    monkeypatch.setattr(cluster.service, "list_records", AsyncMock(return_value=doubtful))
    cluster.apply(*items)
    for _ in range(4):
        cluster.reconcile(2 * Intervals().resync_s)
    assert listed(cluster) == {f"www {ADDRESS}"}


def test_unlisted_records_are_not_abandoned_while_ownership_is_unreadable() -> None:
    cluster = tracked()
    cluster.service.records.append(Record("unlisted"))
    cluster.service.ownership.outcome = lambda _: CallOutcome.UNSENT
    cluster.apply(a(deleting=True))
    assert not cluster.is_deleted()
    assert ("www", RETAINED) not in cluster.events


# One entry fails alone


def test_long_value_gets_a_digest_that_recovers_it() -> None:
    def text(value: str) -> Item:
        return item("key", type="TXT", txt={"values": [value]})

    cluster = tracked(text("k" * 3000))
    assert [each.startswith("key (sha256:") for each in listed(cluster)] == [True]
    assert values(rebuild(cluster, text("new"))) == ["new"]


def test_largest_tenant_is_refused_first() -> None:
    def many(count: int) -> list[Item]:
        return [a(f"h{number}", *addresses(50, 50 * number), **OTHER_TEAM) for number in range(count)]

    cluster = Cluster(ownership=TRACKED)
    cluster.service.ownership.txt_value_bytes = 700
    cluster.apply(a(**SHOP))
    cluster.declare(a(**SHOP), *many(20))
    run_for(cluster, 60)
    refused = [each.key.name for each in many(20) if cluster.condition(each.key.name).reason != Reason.PROGRAMMED]
    assert 0 < len(refused) < 20
    assert cluster.condition(refused[0]).reason == Reason.PROVIDER_INVALID_REQUEST

    cluster.declare(a("www", OTHER_ADDRESS, **SHOP), a("new", **SHOP), *many(20))
    run_for(cluster, 60)
    assert {f"www {OTHER_ADDRESS}", f"new {ADDRESS}"} <= listed(cluster)
    problem = status(cluster).problem
    assert problem is not None
    assert (problem.reason, "rival" in problem.message, "shop" in problem.message) == ("SnapshotFull", True, False)


def test_growth_by_edits_cannot_fill_the_snapshot_either() -> None:
    cluster = Cluster(ownership=TRACKED)
    cluster.service.ownership.txt_value_bytes = 700
    cluster.apply(*(a(f"h{number}", **OTHER_TEAM) for number in range(20)))
    grown = [a(f"h{number}", *addresses(50, 50 * number), **OTHER_TEAM) for number in range(20)]
    cluster.declare(*grown)
    run_for(cluster, 3600)
    cluster.apply(*grown, a(**SHOP))
    assert (cluster.condition().reason, fault(cluster)) == (Reason.PROGRAMMED, TrackingFault.SNAPSHOT_FULL)


def test_proxied_record_is_listed_and_recovered_without_its_origin() -> None:
    cluster = tracked(a("www", ORIGIN), item("v6", name="www", type="AAAA", aaaa={"addresses": ["2001:db8::77"]}))
    assert listed(cluster) == {"www (proxied)"}
    assert OTHER_ORIGIN in values(rebuild(cluster, a("www", OTHER_ORIGIN)))


def test_origin_stays_hidden_while_the_proxy_cannot_be_turned_off() -> None:
    cluster = tracked(a("www", ORIGIN))
    cluster.service.rejections = {"www": INVALID}
    cluster.declare(a())
    check_drift(cluster)
    assert listed(cluster) == {"www (proxied)"}


def test_entry_without_a_value_recovers_only_proxied_records() -> None:
    cluster = tracked(a("www", ORIGIN))
    cluster.service.records[:] = [Record("by hand")]
    assert rebuild(cluster, a("www", ORIGIN)).condition().reason == Reason.PROVIDER_CONFLICT


def test_proxied_record_that_was_added_by_hand_is_not_ours() -> None:
    cluster = tracked(a("www", ORIGIN))
    cluster.service.records.append(Record("by hand", OTHER_ORIGIN))
    check_drift(cluster)
    assert (values(cluster), orphans(cluster)) == ([ORIGIN, OTHER_ORIGIN], [])
    cluster.apply(a("www", ORIGIN, deleting=True))
    cluster.apply()
    check_drift(cluster)
    assert (values(cluster), listed(cluster)) == ([OTHER_ORIGIN], set())


# Other owners


@pytest.mark.parametrize(
    "declared",
    [
        a(),
        a("www", OTHER_ADDRESS),
        a("www", OTHER_ADDRESS, adoption={"may_update": True, "may_redirect": True}),
        cname(),
    ],
)
def test_conflict_names_the_other_owner(declared: Item) -> None:
    cluster = tracked()
    cluster.service.records.append(Record("theirs"))
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.apply(declared)
    assert (cluster.condition().message.count("'other'"), listed(cluster), values(cluster)) == (1, set(), [ADDRESS])


def test_equal_values_are_not_created_while_another_owner_lists_them() -> None:
    cluster = tracked()
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.apply(a())
    assert (cluster.condition().reason, cluster.names) == (Reason.PROVIDER_CONFLICT, [])


@pytest.mark.parametrize("is_listed", [True, False])
def test_creation_that_lost_the_race_does_not_get_the_equal_record(is_listed: bool) -> None:
    cluster = tracked()
    cluster.service.rejections = {"www": INVALID}
    cluster.apply(a())
    cluster.service.records.append(Record("theirs"))
    publish_as(cluster, OTHER, *[entry(OTHER)] * is_listed)
    check_drift(cluster)
    assert (cluster.condition().reason, listed(cluster)) == (Reason.PROVIDER_CONFLICT, set())


def test_adoption_shares_a_record_once_its_entry_is_visible() -> None:
    cluster = tracked()
    cluster.service.records.append(Record("theirs"))
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.declare(a(adoption={}))
    cluster.reconcile()
    assert (listed(cluster), cluster.condition().reason) == ({f"www {ADDRESS}"}, Reason.PROVIDER_CHANGE_PENDING)
    cluster.service.records.clear()  # The other owner had decided to delete it.
    cluster.settle()
    assert (cluster.names, cluster.condition().reason) == (["www"], Reason.PROGRAMMED)


def test_deletion_leaves_a_shared_record_to_the_other_owner() -> None:
    cluster = tracked(a("www", ADDRESS, OTHER_ADDRESS))
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.declare(a(deleting=True))
    run_for(cluster, 60)
    assert (values(cluster), cluster.is_deleted(), listed(cluster)) == ([ADDRESS], True, set())


def test_withdrawal_leaves_a_record_that_the_other_owner_has_edited_meanwhile() -> None:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.declare(a(deleting=True))
    while listed(cluster):
        cluster.reconcile()
    # The other owner now has the record to itself, so its entry follows the edit.
    cluster.service.records[0] = Record(cluster.service.records[0].id, OTHER_ADDRESS)
    run_for(cluster, 60)
    assert (values(cluster), cluster.is_deleted()) == ([OTHER_ADDRESS], True)


@pytest.mark.parametrize("is_rebuilt", [False, True])
def test_last_owner_to_withdraw_deletes_the_record_despite_crashes(is_rebuilt: bool) -> None:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER))
    cluster = rebuild(cluster) if is_rebuilt else cluster
    cluster.declare(a(deleting=True))
    while listed(cluster):
        cluster.restart()
        cluster.reconcile()
    assert not cluster.is_deleted()
    publish_as(cluster, OTHER)
    cluster.restart()
    cluster.settle()
    assert (cluster.names, cluster.is_deleted()) == ([], True)


def test_withdrawal_that_cannot_be_written_is_not_polled() -> None:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER))
    refuse_writes(cluster, RejectedError("refused"))
    cluster.declare(a(deleting=True))
    assert cluster.reconcile() == Intervals().rejection_retry_s


def test_shared_record_keeps_its_cause_during_an_outage(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.apply(a("www", OTHER_ADDRESS))
    listing = AsyncMock(side_effect=ProviderError("Timeout."))
    monkeypatch.setattr(cluster.service, "list_records", listing)
    check_drift(cluster)
    assert (listing.called, cluster.cause()) == (True, Cause.SHARED)


def test_change_of_a_shared_record_waits_and_marks_its_entry() -> None:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.declare(a("www", OTHER_ADDRESS))
    assert cluster.reconcile() == Intervals().change_poll_s
    assert cluster.reconcile(Intervals().change_poll_s) == Intervals().rejection_retry_s
    assert (values(cluster), cluster.cause()) == ([ADDRESS], Cause.SHARED)
    assert [each.get(WITHDRAWN_KEY) for each in state_of(cluster).get_entries(ME)] == ["true"]
    publish_as(cluster, OTHER, entry(OTHER, **{WITHDRAWN_KEY: "true"}))
    check_drift(cluster)
    assert (values(cluster), listed(cluster)) == ([OTHER_ADDRESS], {f"www {OTHER_ADDRESS}"})


def test_edit_that_lists_only_its_name_sees_a_new_share() -> None:
    cluster = SearchingCluster(a())
    cluster.zone_class = zone_class(ownership=TRACKED)
    run_for(cluster, 60)
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.service.calls.clear()
    cluster.apply(a("www", OTHER_ADDRESS))
    assert (values(cluster), cluster.has_listed) == ([ADDRESS], False)


def test_listing_that_may_have_lost_a_marker_is_not_trusted(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = tracked(a())
    listing = run(cluster.service.list_records(cast("Any", None), ()))
    doubtful = Listing(listing.records, unverified_sets=[(f"{MARKER_LABEL}.{WWW}", "TXT")])
    monkeypatch.setattr(cluster.service, "list_records", AsyncMock(return_value=doubtful))
    cluster.service.ownership.outcome = lambda _: CallOutcome.UNSENT
    cluster.apply(a("www", OTHER_ADDRESS))
    assert values(cluster) == [ADDRESS]


def test_type_change_of_a_shared_record_keeps_the_name_until_the_other_owner_leaves() -> None:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.apply(a(deleting=True), cname("alias", name="www"))
    assert [each.get(WITHDRAWN_KEY) for each in state_of(cluster).get_entries(ME)] == ["true"]
    assert (values(cluster), cluster.is_deleted()) == ([ADDRESS], False)
    publish_as(cluster, OTHER)
    check_drift(cluster)
    assert (values(cluster), cluster.service.batches[-1]) == ([TARGET], ["www", "alias"])


def test_successor_inherits_the_share_of_a_terminating_record_set() -> None:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.apply(a(deleting=True), a("successor", name="www"))
    assert (cluster.is_deleted(), cluster.condition("successor").reason) == (True, Reason.PROGRAMMED)
    assert ("apply" in cluster.service.calls, listed(cluster)) == (False, {f"www {ADDRESS}"})


def test_terminating_zone_keeps_the_records_that_a_successor_took_over() -> None:
    cluster = tracked(a())
    cluster.declare(a(deleting=True), a("successor", name="www"))
    cluster.reconcile()
    cluster.delete_zone()
    cluster.settle()
    assert (cluster.names, listed(cluster), cluster.has_finalizer) == (["www"], {f"www {ADDRESS}"}, False)


@pytest.mark.parametrize("declared", [a("www", OTHER_ADDRESS), a(deleting=True)])
def test_marker_for_a_whole_name_protects_its_records(declared: Item) -> None:
    cluster = tracked(a())
    cluster.service.ownership.content.put(f"{MARKER_LABEL}.{WWW}", b"heritage=dnsweaver,instance=other")
    cluster.apply(declared)
    assert (values(cluster), cluster.condition().reason) == ([ADDRESS], Reason.PROVIDER_CONFLICT)


def test_zone_with_another_owner_is_not_deleted() -> None:
    cluster = tracked(zoneDeletionPolicy="Delete")
    publish_as(cluster, OTHER, entry(OTHER))
    cluster.delete_zone()
    cluster.settle()
    assert ("delete_zone" in cluster.service.calls, cluster.has_finalizer) == (False, True)


# The owner ID


@pytest.mark.parametrize("owners", [["eu"], ["eu", ME], [None, "eu"]])
def test_editing_the_owner_id_is_harmless(owners: list[OwnerID | None]) -> None:
    cluster = tracked(a(), a("old"))
    for owner in owners:
        cluster.zone_class = zone_class(ownership={"mode": "Snapshot", "ownerID": owner} if owner else {})
        run_for(cluster, 60)
    cluster.declare(a("www", OTHER_ADDRESS), a("old", deleting=True))
    run_for(cluster, 60)
    assert (values(cluster), fault(cluster)) == ([OTHER_ADDRESS], None)
    assert [(each.owner, each.member.text) for each in state_of(cluster).exact_entries] == [(owners[-1], OTHER_ADDRESS)]


def test_former_id_keeps_its_entries_until_the_new_one_has_them() -> None:
    cluster = tracked(a())
    backend, add_txt = cluster.service.ownership, cluster.service.ownership.add_txt

    async def refuse_new_id(name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        if owner_hash(OTHER) in name:
            raise RejectedError("denied")
        await add_txt(name, value, seen)

    backend.add_txt = refuse_new_id  # type: ignore[method-assign]
    cluster.zone_class = zone_class(ownership={"mode": "Snapshot", "ownerID": OTHER})
    cluster.settle()
    assert listed(cluster) == {f"www {ADDRESS}"}


def test_second_cluster_with_our_id_is_reported_and_can_be_given_its_own() -> None:
    first = tracked(a())
    twin = rebuild(first, a("twin"))
    check_drift(first)
    assert fault(first) is TrackingFault.DUPLICATE_OWNER

    twin.zone_class = zone_class(ownership={"mode": "Snapshot", "ownerID": OTHER})
    twin.settle()
    assert (listed(first), listed(first, OTHER)) == ({f"www {ADDRESS}"}, {f"twin {ADDRESS}"})
    first.now += DUPLICATE_REPORT_S
    check_drift(first)
    assert fault(first) is None


def test_delayed_removal_keeps_the_entry_that_a_second_cluster_has_written_since() -> None:
    cluster = tracked(a())
    cluster.apply(a(deleting=True))
    cluster.apply()
    publish_as(cluster, ME, entry(ME, OTHER_ADDRESS))
    run_for(cluster, REVISION_DELAY_S)
    assert f"www {OTHER_ADDRESS}" in listed(cluster)


@pytest.mark.parametrize("restarts", [False, True])
def test_idle_clusters_with_one_id_report_each_other_for_as_long_as_both_run(restarts: bool) -> None:
    first = tracked(a())
    twin = rebuild(first)
    for _ in range(8):
        for each in (first, twin):
            check_drift(each)
        assert {fault(first), fault(twin)} == {TrackingFault.DUPLICATE_OWNER}
        if restarts:
            first.restart()
            first.reconcile()
            check_drift(twin)


@pytest.mark.parametrize("restarts", [False, True])
def test_deletion_beside_a_twin_finishes_and_is_never_replayed(restarts: bool) -> None:
    cluster = with_twin(a())
    if restarts:
        cluster.restart()
    cluster.apply(a(deleting=True))
    assert (cluster.is_deleted("www"), cluster.names) == (True, ["www"])
    assert RETAINED in str(cluster.events)

    cluster.apply()
    run_for(cluster, 2 * DUPLICATE_REPORT_S)
    assert (fault(cluster), orphans(cluster), listed(cluster)) == (None, ["www A"], {f"www {ADDRESS}"})
    cluster.apply(a())
    cluster.apply(a(deleting=True))
    assert cluster.names == []


def test_deletion_that_discovers_the_twin_leaves_its_records() -> None:
    first = tracked(a())
    rebuild(first, a())
    first.apply(a(deleting=True))
    assert (first.names, fault(first)) == (["www"], TrackingFault.DUPLICATE_OWNER)


@pytest.mark.parametrize(
    ("items", "expected"),
    [
        ([a(deleting=True, allowed=False)], []),
        ([a(deleting=True, declared={"disabled": True})], []),
        ([a(deleting=True), cname("new", name="www")], [TARGET]),
        (
            [a(deleting=True), item("new", name="www", type="AAAA", aaaa={"addresses": ["2001:db8::1"]})],
            ["2001:db8::1"],
        ),
    ],
    ids=["evicted", "disabled", "cname", "other-family"],
)
def test_eviction_and_type_change_apply_beside_a_twin(items: list[Item], expected: list[str]) -> None:
    cluster = with_twin(a())
    cluster.apply(*items)
    assert values(cluster) == expected


def test_zone_that_is_deleted_beside_a_twin_stays_at_the_provider() -> None:
    cluster = with_twin(a(), zoneDeletionPolicy="Delete")
    cluster.declare(a(deleting=True))
    cluster.delete_zone()
    cluster.settle()
    assert (cluster.names, cluster.has_finalizer) == (["www"], False)
    assert "delete_zone" not in cluster.service.calls
    assert cluster.messages[-1].endswith("another cluster has this owner ID.")


def test_rebuilt_cluster_does_not_report_its_predecessor() -> None:
    cluster = rebuild(tracked(a()), a())
    before = revision(cluster)
    cluster.restart()
    run_for(cluster, 7200)
    assert (fault(cluster), revision(cluster)) == (None, before)


def test_transfer_from_another_owner_is_not_a_second_cluster() -> None:
    cluster = tracked()
    cluster.service.records.append(Record("theirs"))
    publish_as(cluster, OTHER, entry(OTHER, **{TENANT_KEY: "shop"}))
    check_drift(cluster)
    run(release(cluster.service.ownership, OTHER, (), ME))
    check_drift(cluster)
    assert (fault(cluster), orphans(cluster)) == (None, ["www A"])


def test_second_cluster_that_deletes_our_record_is_reported() -> None:
    first = tracked(a())
    twin = rebuild(first, a())
    twin.declare(a(deleting=True))
    run_for(twin, 60)
    check_drift(first)
    assert (first.names, fault(first)) == (["www"], TrackingFault.DUPLICATE_OWNER)


def test_own_write_with_a_lost_response_is_not_a_second_cluster() -> None:
    for lost_from in range(12):
        cluster = tracked(a())
        backend = cluster.service.ownership
        first_lost = backend.content.calls + lost_from
        backend.outcome = lambda call, first=first_lost: CallOutcome.LOST if call >= first else CallOutcome.DONE  # type: ignore[misc]
        cluster.apply(a(), a("new"))
        backend.outcome = lambda _: CallOutcome.DONE
        check_drift(cluster)
        assert (cluster.names, fault(cluster)) == (["new", "www"], None)


# Tenants


@pytest.mark.parametrize(
    "request_",
    [
        a("www", OTHER_ADDRESS, **OTHER_TEAM),
        a("www", ADDRESS, **OTHER_TEAM),
        cname(**OTHER_TEAM),
        item("www", type="AAAA", aaaa={"addresses": ["2001:db8::66"]}, **OTHER_TEAM),
        item("www", name="_acme-challenge.www", type="TXT", txt={"values": ["token"]}, **OTHER_TEAM),
    ],
)
def test_hostname_does_not_go_to_another_tenant_in_a_rebuild(request_: Item) -> None:
    assert_rebuild_keeps_the_holder(request_)


@pytest.mark.parametrize(
    "request_",
    [
        a("www", OTHER_ADDRESS, may_adopt=True, **OTHER_TEAM),
        cname(may_adopt=True, **OTHER_TEAM),
        item("www", type="AAAA", aaaa={"addresses": ["2001:db8::66"]}, may_adopt=True, **OTHER_TEAM),
    ],
)
def test_grant_that_lists_the_name_does_not_take_it_from_another_tenant_in_a_rebuild(request_: Item) -> None:
    assert_rebuild_keeps_the_holder(request_)


def test_grant_that_lists_a_challenge_still_applies_in_a_rebuild() -> None:
    token = item("www", name="_acme-challenge.www", type="TXT", txt={"values": ["token"]}, may_adopt=True, **OTHER_TEAM)
    assert rebuild(tracked(a(**SHOP)), token).condition().reason == Reason.PROGRAMMED


def assert_rebuild_keeps_the_holder(request_: Item) -> None:
    cluster = rebuild(tracked(a(**SHOP)), request_)
    assert (values(cluster), cluster.condition().reason) == ([ADDRESS], Reason.PROVIDER_CONFLICT)
    assert orphans(cluster) == ["www A"]
    cluster.apply(a("own", OTHER_ADDRESS, name="www", **SHOP))
    assert (values(cluster), orphans(cluster)) == ([OTHER_ADDRESS], [])


def test_orphan_of_another_tenant_does_not_keep_the_holder_from_its_hostname() -> None:
    platforms = item("v6", name="www", type="AAAA", aaaa={"addresses": ["2001:db8::1"]})
    challenge = item("challenge", name="_acme-challenge.www", type="TXT", txt={"values": ["token"]}, **SHOP)
    cluster = rebuild(tracked(a(**SHOP), platforms), a(**SHOP))
    cluster.apply(a(**SHOP), challenge)
    assert (cluster.condition("challenge").reason, orphans(cluster)) == (Reason.PROGRAMMED, ["www AAAA"])


def test_hostname_is_free_soon_after_a_restart_has_interrupted_its_deletion() -> None:
    cluster = tracked(a(**SHOP))
    cluster.apply(a(deleting=True, **SHOP))
    cluster.apply()
    cluster.restart()
    cluster.declare(cname(**OTHER_TEAM))
    run_for(cluster, 60)
    assert values(cluster) == [TARGET]


@pytest.mark.parametrize("may_adopt", [None, True])
def test_deleted_request_of_another_tenant_deletes_nothing(may_adopt: bool | None) -> None:
    assert rebuild(tracked(a(**SHOP)), a(deleting=True, may_adopt=may_adopt, **OTHER_TEAM)).names == ["www"]


@pytest.mark.parametrize("fields", [{}, {**OTHER_TEAM, "may_adopt": True, "adoption": {"may_update": True}}])
def test_record_goes_to_a_tenant_that_adopts_it(fields: dict[str, Any]) -> None:
    cluster = rebuild(tracked(a(**SHOP)), a(**fields))
    tenant = fields.get("record_set_namespace", "team")
    assert [each.get(TENANT_KEY) for each in state_of(cluster).exact_entries] == [tenant_tag(DOMAIN, tenant)]


def test_own_records_are_recovered_for_their_deletion() -> None:
    assert rebuild(tracked(a(**SHOP)), a(deleting=True, **SHOP)).names == []


# Orphans


def test_orphans_are_listed_and_never_removed_unasked() -> None:
    old = tracked(a(), a("gone"), a("edited"))
    old.service.records = [each for each in old.service.records if not each.name.startswith("edited")]
    old.service.records += [Record("1", OTHER_ADDRESS, f"edited.{DOMAIN}"), Record("2", name=f"foreign.{DOMAIN}")]
    cluster = rebuild(old, a())
    run_for(cluster, 7200)
    assert (orphans(cluster), cluster.names) == (["gone A"], ["edited", "foreign", "gone", "www"])
    assert listed(cluster) == {f"www {ADDRESS}", f"gone {ADDRESS}"}


def test_listing_that_misses_an_orphan_once_does_not_disown_it() -> None:
    old = tracked(a())
    records, old.service.records = old.service.records, []
    cluster = rebuild(old)
    cluster.service.records = records
    check_drift(cluster)
    assert orphans(cluster) == ["www A"]


@pytest.mark.parametrize(("before", "after"), [(cname(**SHOP), a(**SHOP)), (a(**SHOP), cname(**SHOP))])
def test_orphan_in_the_way_of_its_tenant_is_replaced_in_one_batch(before: Item, after: Item) -> None:
    cluster = rebuild(tracked(before), after)
    run_for(cluster, 60)
    assert (values(cluster), len(cluster.service.batches[-1])) == (list(after.desired), 2)
    assert (listed(cluster), orphans(cluster)) == ({f"www {after.desired[0]}"}, [])


def test_orphan_is_not_replaced_for_another_tenant_that_may_adopt() -> None:
    cluster = rebuild(tracked(a(**SHOP)), cname())
    assert (values(cluster), cluster.condition().reason) == ([ADDRESS], Reason.PROVIDER_CONFLICT)


def test_orphan_stays_if_its_replacement_is_refused() -> None:
    old = tracked(cname(**SHOP))
    old.service.rejections = {"www": INVALID}
    cluster = rebuild(old, a(**SHOP))
    run_for(cluster, 3600)
    assert (values(cluster), orphans(cluster)) == ([TARGET], ["www CNAME"])


def test_shared_orphan_is_neither_replaced_nor_deleted() -> None:
    old = tracked(a())
    publish_as(old, OTHER, entry(OTHER))
    cluster = rebuild(old, cname())
    confirm_removal(cluster, status(cluster).removal_token)
    assert (values(cluster), listed(cluster), orphans(cluster)) == ([ADDRESS], set(), [])


def test_confirmation_removes_exactly_the_listed_orphans() -> None:
    cluster = rebuild(tracked(a(), a("late"), a("gone")), a())
    outdated = status(cluster).removal_token
    cluster.apply(a(), a("late"))
    confirm_removal(cluster, outdated)
    assert cluster.names == ["gone", "late", "www"]
    confirm_removal(cluster, status(cluster).removal_token)
    assert (cluster.names, listed(cluster)) == (["late", "www"], {f"www {ADDRESS}", f"late {ADDRESS}"})
    assert (status(cluster).orphan_count, status(cluster).removal_token) == (None, None)


@pytest.mark.parametrize("request_", [a("www", OTHER_ADDRESS, **OTHER_TEAM), cname(**OTHER_TEAM)])
def test_confirmed_removal_does_not_wait_for_a_request_that_the_orphan_blocks(request_: Item) -> None:
    cluster = rebuild(tracked(a(**SHOP)), request_)
    confirm_removal(cluster, status(cluster).removal_token)
    assert (values(cluster), orphans(cluster)) == (list(request_.desired), [])


def test_confirmation_does_not_apply_in_another_cluster() -> None:
    first = rebuild(tracked(a()))
    second = rebuild(first)
    confirm_removal(second, status(first).removal_token)
    assert second.names == ["www"]


def test_removal_skips_retained_records_even_after_the_policy_has_changed() -> None:
    old = tracked(a("kept"), a("gone"), recordDeletionPolicy="Retain")
    old.apply(a("kept", deleting=True), a("gone"))
    cluster = rebuild(old)
    assert [(each.name, each.retained) for each in status(cluster).orphans] == [
        (f"gone.{DOMAIN}", None),
        (f"kept.{DOMAIN}", True),
    ]
    confirm_removal(cluster, status(cluster).removal_token)
    assert (cluster.names, status(cluster).removal_token) == (["kept"], None)


def test_request_of_another_tenant_does_not_make_a_retained_record_removable() -> None:
    cluster = rebuild(tracked(a(**SHOP)), a(**OTHER_TEAM), recordDeletionPolicy="Retain")
    assert (orphans(cluster), status(cluster).removal_token) == (["www A"], None)


@pytest.mark.parametrize("declared", [a(ttl=None), a(allowed=False)])
def test_record_whose_item_cannot_be_written_is_no_orphan(declared: Item) -> None:
    cluster = rebuild(tracked(a()), declared)
    check_drift(cluster)
    assert (orphans(cluster), listed(cluster)) == ([], {f"www {ADDRESS}"})


# Reserved names


def test_record_set_cannot_write_at_a_reserved_name() -> None:
    cluster = tracked()
    cluster.apply(item("forged", name=f"{MARKER_LABEL}.www", type="TXT", txt={"values": ["forged"]}), a())
    assert (cluster.names, cluster.condition("forged").message) == (["www"], RESERVED_NAME.message)


def test_record_set_cannot_adopt_a_record_at_a_reserved_name() -> None:
    cluster = tracked()
    cluster.service.records.append(Record("foreign", name=f"{MARKER_LABEL}.{WWW}"))
    cluster.apply(a(name=f"{MARKER_LABEL}.www", adoption={}))
    assert cluster.condition().message == RESERVED_NAME.message


def test_record_at_a_reserved_name_that_predates_tracking_can_be_deleted() -> None:
    cluster = published(a(name=f"{MARKER_LABEL}.www"))
    cluster.zone_class = zone_class(ownership=TRACKED)
    cluster.apply(a(name=f"{MARKER_LABEL}.www", deleting=True))
    assert (cluster.names, cluster.is_deleted()) == ([], True)
