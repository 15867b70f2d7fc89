"""Tests for checking changes against the zone's ownership records, and for publishing those records."""

from __future__ import annotations

from unittest.mock import AsyncMock

import pytest

from controllers.api.condition import Reason
from controllers.providers.shared.lifecycle.events import RETAINED
from controllers.providers.shared.lifecycle.model import Item, Listing
from controllers.providers.shared.lifecycle.ownership import OwnershipTracker, _ListedRecords
from controllers.providers.shared.lifecycle.protocol import Intervals
from controllers.providers.shared.ownership import RESERVED_NAME
from ownership.backends.protocol import TxtRecord
from ownership.entry import Entry, build_entry
from ownership.errors import SnapshotTooLargeError, UnavailableError
from ownership.member import Member, MemberType
from ownership.naming import MARKER_LABEL, OwnerID, owner_state_name
from ownership.policy import mark_withdrawn
from ownership.publish import Publisher
from ownership.view import read_ownership
from tests.controllers.providers.shared.lifecycle.fake import (
    ADDRESS,
    CODEC,
    DOMAIN,
    OTHER_ADDRESS,
    TARGET,
    Record,
    a,
    cname,
    item,
    plan,
)
from tests.controllers.providers.shared.lifecycle.harness import Cluster, published, run, zone_class
from tests.ownership.contract import mail_entry, write_standard_snapshot
from tests.ownership.fake_zone import CallOutcome, FakeBackend
from zonemodel.name import Fqdn

ME, OTHER = OwnerID("me"), OwnerID("other")
WWW = Fqdn(f"www.{DOMAIN}")
TRACKED = {"mode": "Snapshot", "ownerID": ME}


def entry(owner: OwnerID) -> Entry:
    return build_entry(owner, WWW, Member(MemberType.A, ADDRESS))


def own_entries(cluster: Cluster) -> set[Entry]:
    return set(run(read_ownership(cluster.service.ownership, ME)).state.get_entries(ME))


def share_with_other_owner(cluster: Cluster) -> None:
    run(Publisher(cluster.service.ownership, OTHER).add([entry(OTHER)]))


def test_entry_is_added_with_its_record_and_removed_after_it() -> None:
    cluster = published(a(), ownership=TRACKED)
    assert own_entries(cluster) == {entry(ME)}
    cluster.declare(a("www", OTHER_ADDRESS, deleting=True))
    cluster.reconcile()
    assert (cluster.names, own_entries(cluster)) == ([], {mark_withdrawn(entry(ME))})
    cluster.settle()
    assert (cluster.is_deleted(), own_entries(cluster)) == (True, set())


def test_record_is_not_created_without_its_entry() -> None:
    cluster = published(ownership=TRACKED)
    cluster.service.ownership.outcome = lambda _: CallOutcome.UNSENT
    cluster.apply(a())
    assert cluster.names == []


def test_own_records_are_recovered_after_the_status_is_lost() -> None:
    cluster = published(a(), ownership=TRACKED)
    cluster.manifest["status"]["recordSets"] = []
    cluster.restart()
    cluster.apply(a(deleting=True))
    assert cluster.names == []


def test_unlisted_records_are_not_abandoned_while_ownership_is_unreadable() -> None:
    cluster = published(ownership=TRACKED)
    cluster.service.records.append(Record("unlisted"))
    cluster.service.ownership.outcome = lambda _: CallOutcome.UNSENT
    cluster.apply(a(deleting=True))
    assert cluster.entry() is not None
    assert ("www", RETAINED) not in cluster.events


def test_terminating_zone_keeps_the_records_that_a_successor_took_over() -> None:
    successor = a("successor", name="www")
    cluster = published(a(), ownership=TRACKED)
    cluster.declare(a(deleting=True), successor)
    cluster.reconcile()
    cluster.delete_zone()
    cluster.settle()
    assert (cluster.names, cluster.has_finalizer) == (["www"], False)


def test_deletion_leaves_a_shared_record_to_the_other_owner() -> None:
    cluster = published(a("www", ADDRESS, OTHER_ADDRESS), ownership=TRACKED)
    share_with_other_owner(cluster)
    cluster.apply(a(deleting=True))
    assert [record.value for record in cluster.service.records] == [ADDRESS]
    assert (cluster.is_deleted(), own_entries(cluster)) == (True, set())


def test_change_of_a_shared_record_is_checked_again_before_the_resync() -> None:
    cluster = published(a(), ownership=TRACKED)
    share_with_other_owner(cluster)
    cluster.declare(a("www", OTHER_ADDRESS))
    delay_s = cluster.reconcile()
    assert delay_s == Intervals().change_poll_s
    assert cluster.reconcile(delay_s) == Intervals().rejection_retry_s
    assert [record.value for record in cluster.service.records] == [ADDRESS]
    assert cluster.condition().reason == Reason.PROVIDER_CONFLICT


@pytest.mark.parametrize("declared", [a("www", OTHER_ADDRESS), a("www", OTHER_ADDRESS, adoption={}), cname()])
def test_conflict_names_the_other_owner(declared: Item) -> None:
    cluster = published(ownership=TRACKED)
    cluster.service.records.append(Record("theirs"))
    share_with_other_owner(cluster)
    cluster.apply(declared)
    assert (cluster.condition().message.count("'other'"), own_entries(cluster)) == (1, set())


def test_entry_of_a_creation_that_lost_the_race_is_removed() -> None:
    cluster = published(ownership=TRACKED)
    run(Publisher(cluster.service.ownership, ME).add([build_entry(ME, WWW, Member(MemberType.A, OTHER_ADDRESS))]))
    cluster.service.records.append(Record("theirs"))
    share_with_other_owner(cluster)
    cluster.apply(a("www", OTHER_ADDRESS))
    assert (cluster.condition().reason, own_entries(cluster)) == (Reason.PROVIDER_CONFLICT, set())


def test_successor_inherits_the_share_of_a_terminating_record_set() -> None:
    cluster = published(a(), ownership=TRACKED)
    share_with_other_owner(cluster)
    cluster.apply(a(deleting=True), a("successor", name="www"))
    assert (cluster.is_deleted(), cluster.condition("successor").reason) == (True, Reason.PROGRAMMED)
    assert ("apply" in cluster.service.calls, own_entries(cluster)) == (False, {entry(ME)})


def test_entries_of_values_that_the_service_dropped_do_not_pile_up() -> None:
    cluster = published(a(), ownership=TRACKED)
    for number in range(10, 20, 2):
        cluster.declare(a("www", f"192.0.2.{number}", f"192.0.2.{number + 1}"))
        cluster.reconcile()
        del cluster.service.records[1:]
    assert len(own_entries(cluster)) <= 5


def test_healthy_zone_waits_for_its_resync() -> None:
    delay_s = published(ownership=TRACKED).reconcile(2 * Intervals().resync_s)
    assert delay_s is not None
    assert delay_s >= Intervals().resync_s


def test_zone_with_another_owner_is_not_deleted() -> None:
    cluster = published(ownership=TRACKED, zoneDeletionPolicy="Delete")
    share_with_other_owner(cluster)
    cluster.delete_zone()
    cluster.settle()
    assert ("delete_zone" in cluster.service.calls, cluster.has_finalizer) == (False, True)


def test_record_set_cannot_write_at_a_reserved_name() -> None:
    cluster = published(ownership=TRACKED)
    cluster.apply(item("forged", name=f"{MARKER_LABEL}.www", type="TXT", txt={"values": ["forged"]}), a())
    assert (cluster.names, cluster.condition("forged").message) == (["www"], RESERVED_NAME.message)


def test_snapshot_is_split_without_an_entry_change() -> None:
    cluster = published(ownership=TRACKED)
    run(write_standard_snapshot(cluster.service.ownership, ME, mail_entry(ME, DOMAIN), entry(ME)))
    cluster.apply(a())
    assert not run(read_ownership(cluster.service.ownership, ME)).state.needs_split(ME)


def test_idle_zone_costs_no_ownership_requests() -> None:
    backend = FakeBackend()
    tracker = OwnershipTracker(backend, ME, CODEC, Listing([]))
    invalid = [plan(a(ttl=None))]
    assert run(tracker.publish(run(tracker.review(invalid, lambda *_: invalid, ())))) == invalid
    assert backend.content.calls == 0


def test_listing_yields_only_txt_records_at_manifest_names() -> None:
    name = owner_state_name(DOMAIN, ME)
    records = [Record("1", "manifest", name, "TXT"), Record("2", ADDRESS, name), Record("3", "text", WWW, "TXT")]
    listed = _ListedRecords(FakeBackend(), CODEC, Listing(records))
    assert run(listed.list_states([ME])) == [TxtRecord(name, b"manifest")]


def test_unreadable_ownership_blocks_everything_that_depends_on_it() -> None:
    cluster = published(a(), a("absent"), a("idle"), ownership=TRACKED)
    cluster.service.records = [each for each in cluster.service.records if not each.name.startswith("absent")]
    cluster.service.records.append(Record("foreign", name=f"taken.{DOMAIN}"))
    cluster.service.ownership.outcome = lambda _: CallOutcome.UNSENT
    cluster.apply(a(deleting=True), a("absent", deleting=True), a("taken"), a("idle"))
    cluster.reconcile(Intervals().outage_s)  # a shorter outage is not reported
    assert {cluster.condition(each).reason for each in ("www", "absent", "taken")} == {Reason.PROVIDER_UNAVAILABLE}
    assert (cluster.condition("idle").reason, cluster.names) == (Reason.PROGRAMMED, ["idle", "taken", "www"])


def test_failure_to_publish_blocks_only_the_changes_that_need_an_entry(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = published(a(), ownership=TRACKED)
    cluster.service.records.append(Record("foreign", name=f"adopted.{DOMAIN}"))
    monkeypatch.setattr(cluster.service.ownership, "add_txt", AsyncMock(side_effect=UnavailableError("timed out")))
    cluster.declare(a(deleting=True), a("new"), a("adopted", adoption={}))
    cluster.reconcile()
    assert (cluster.names, cluster.condition("adopted").reason) == (["adopted", "www"], Reason.PROGRAMMED)


def test_full_snapshot_does_not_block_a_deletion(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = published(a(), ownership=TRACKED)
    update = Publisher.update

    async def refuse_additions(publisher: Publisher, added: list[Entry], removed: list[Entry], _: object) -> object:
        if added:
            raise SnapshotTooLargeError("too many pages")
        return await update(publisher, added, removed)

    monkeypatch.setattr(Publisher, "update", refuse_additions)
    cluster.apply(a(deleting=True))
    assert (cluster.names, cluster.is_deleted(), own_entries(cluster)) == ([], True, set())


def test_blocked_record_sets_publish_no_entries() -> None:
    cluster = published(ownership=TRACKED)
    cluster.service.records.append(Record("foreign", TARGET, type="CNAME"))
    cluster.apply(a(), a("invalid", ttl=None))
    assert own_entries(cluster) == set()


def test_record_set_cannot_adopt_a_record_at_a_reserved_name() -> None:
    cluster = published(ownership=TRACKED)
    cluster.service.records.append(Record("foreign", name=f"{MARKER_LABEL}.{WWW}"))
    cluster.apply(a(name=f"{MARKER_LABEL}.www", adoption={}))
    assert cluster.condition().message == RESERVED_NAME.message


def test_record_at_a_reserved_name_that_predates_tracking_can_be_deleted() -> None:
    cluster = published(a(name=f"{MARKER_LABEL}.www"))
    cluster.zone_class = zone_class(ownership=TRACKED)
    cluster.apply(a(name=f"{MARKER_LABEL}.www", deleting=True))
    assert (cluster.names, cluster.is_deleted()) == ([], True)


def test_invalid_record_set_at_a_reserved_name_keeps_its_own_error() -> None:
    tracker = OwnershipTracker(FakeBackend(), ME, CODEC, Listing([]))
    invalid = [plan(a(name=f"{MARKER_LABEL}.www", ttl=None))]
    assert run(tracker.review(invalid, lambda *_: invalid, ())) == invalid
