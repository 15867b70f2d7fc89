"""Tests for ownership tracking together with partial listings, health checks and failures, and for what it costs."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any
from unittest.mock import Mock

import pytest

from controllers.api.condition import Cause, Reason
from controllers.api.ownership import TrackingFault
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.events import ORPHAN_NOT_DELETED
from controllers.providers.shared.lifecycle.model import BatchSize, Item
from controllers.providers.shared.lifecycle.ownership.snapshot import REVISION_DELAY_S, SnapshotMemory
from controllers.providers.shared.lifecycle.protocol import Intervals
from controllers.providers.shared.lifecycle.store import OWNER_IDS_KEY, read_stored_zone
from lib.zonemodel.records import RecordType
from ownership.entry import WITHDRAWN_KEY, build_entry
from ownership.errors import FormatError, QuotaError, RejectedError
from ownership.member import Member, MemberType
from ownership.naming import MARKER_LABEL, OwnerID
from tests.controllers.providers.shared.lifecycle.fake import (
    ADDRESS,
    INVALID,
    OTHER_ADDRESS,
    FakeCodec,
    Record,
    a,
    cname,
)
from tests.controllers.providers.shared.lifecycle.harness import Cluster, aaaa, published, zone_class
from tests.controllers.providers.shared.lifecycle.searching import SearchingCluster
from tests.controllers.providers.shared.lifecycle.tracked_zone import (
    ME,
    ORIGIN,
    OTHER,
    TRACKED,
    WWW,
    add_competing_history,
    allow_writes,
    check_drift,
    entry,
    fault,
    listed,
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
from tests.ownership.fake_zone import CallOutcome

INTERVALS = Intervals()
PAST_RESYNC_S = 2 * INTERVALS.resync_s
NAME_MARKER = "heritage=dnsweaver,instance=other"
API, EDITED_API = a("api"), a("api", OTHER_ADDRESS)


def mark_name(cluster: Cluster) -> None:
    cluster.service.ownership.content.put(f"{MARKER_LABEL}.{WWW}", NAME_MARKER.encode())


def omit_everything(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """Treat all items as health checks treat an address family that is down."""
    convert = FakeCodec.convert
    monkeypatch.setattr(FakeCodec, "convert", lambda *args: replace(convert(*args), is_omitted=True))
    cluster.restart()


def with_orphan() -> SearchingCluster:
    cluster = SearchingCluster(a(), API, ownership=TRACKED)
    cluster.declare(API)
    cluster.reconcile(PAST_RESYNC_S)
    assert orphans(cluster) == ["www A"]
    return cluster


def confirm(cluster: Cluster) -> None:
    cluster.manifest["spec"]["zone"]["removeOrphans"] = status(cluster).removal_token


# Orphans


def test_zone_without_orphans_offers_no_removal() -> None:
    assert status(tracked(a())).removal_token is None


def test_orphan_causes_no_further_listings() -> None:
    delay_s = with_orphan().reconcile()
    assert delay_s is not None
    assert delay_s >= INTERVALS.resync_s


def test_confirmed_removal_is_part_of_the_next_edit() -> None:
    cluster = with_orphan()
    confirm(cluster)
    cluster.apply(EDITED_API)
    assert cluster.names == ["api"]
    assert cluster.messages[-1].endswith("their removal was confirmed.")


def test_entry_of_a_removed_orphan_goes_with_the_next_listing() -> None:
    cluster = rebuild(tracked(a()))
    confirm(cluster)
    cluster.apply()
    assert (cluster.names, listed(cluster)) == ([], set())


def test_failed_removal_is_announced() -> None:
    cluster = with_orphan()
    cluster.service.rejections = {f"A {WWW}": INVALID}
    confirm(cluster)
    cluster.apply(API)
    assert ("zone", ORPHAN_NOT_DELETED) in cluster.events


@pytest.mark.parametrize(
    "obstruct",
    [mark_name, lambda cluster: add_competing_history(cluster, ME), Cluster.delete_zone],
    ids=["marker", "competing histories", "terminating zone"],
)
def test_confirmed_orphan_stays_while_its_removal_is_unsafe(obstruct: Callable[[Cluster], None]) -> None:
    cluster = with_orphan()
    confirm(cluster)
    obstruct(cluster)
    cluster.apply(a("api", deleting=True))
    assert "www" in cluster.names


def test_recovered_orphan_leaves_the_status_at_once() -> None:
    cluster = with_orphan()
    cluster.apply(a(), API)
    assert orphans(cluster) == []


def test_entry_of_a_vanished_orphan_does_not_wait_for_another_drift_check() -> None:
    cluster = with_orphan()
    cluster.service.records = [each for each in cluster.service.records if each.name != WWW]
    cluster.reconcile(PAST_RESYNC_S)
    run_for(cluster, 2 * REVISION_DELAY_S)
    assert listed(cluster) == {f"api {ADDRESS}"}


# Markers and entries of others


@pytest.mark.parametrize(
    ("declared", "is_known"), [(a(deleting=True), False), (a("www", OTHER_ADDRESS), True)], ids=["deletion", "edit"]
)
def test_sync_of_one_name_reads_its_marker(declared: Item, is_known: bool) -> None:
    cluster = SearchingCluster(a(), ownership=TRACKED)
    mark_name(cluster)
    if is_known:
        cluster.reconcile(PAST_RESYNC_S)
    cluster.apply(declared)
    assert values(cluster) == [ADDRESS]


def test_marker_protects_records_from_a_type_change() -> None:
    cluster = tracked(a())
    mark_name(cluster)
    cluster.apply(a(deleting=True), cname("new", name="www"))
    assert values(cluster) == [ADDRESS]


def test_marker_protects_records_from_a_health_check(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = tracked(a())
    mark_name(cluster)
    omit_everything(cluster, monkeypatch)
    cluster.settle()
    assert values(cluster) == [ADDRESS]


def test_only_text_is_a_marker() -> None:
    cluster = tracked(a())
    cluster.service.records.append(Record("other", NAME_MARKER, f"{MARKER_LABEL}.{WWW}", "CAA"))
    cluster.apply(a(deleting=True))
    assert cluster.is_deleted()


def test_entry_with_a_value_protects_a_proxied_record() -> None:
    cluster = tracked()
    cluster.service.records.append(Record("theirs", ORIGIN))
    publish_as(cluster, OTHER, entry(OTHER, ORIGIN))
    cluster.apply(a(adoption={"may_update": True, "may_redirect": True}))
    assert values(cluster) == [ORIGIN]


@pytest.mark.parametrize("has_other_owner", [False, True])
def test_adoption_waits_for_its_entry_only_beside_another_owner(has_other_owner: bool) -> None:
    cluster = tracked()
    cluster.service.records.append(Record("foreign"))
    if has_other_owner:
        publish_as(cluster, OTHER, entry(OTHER, OTHER_ADDRESS))
    refuse_writes(cluster, RejectedError("denied"))
    cluster.apply(a(adoption={}))
    assert (cluster.condition().reason != Reason.PROGRAMMED) == has_other_owner


# Own entries


def test_both_families_are_listed_with_their_values() -> None:
    assert listed(tracked(a(), aaaa())) == {f"www {ADDRESS}", "www 2001:db8::66"}


def test_entries_follow_the_edit_of_an_omitted_record_set(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = tracked(a())
    omit_everything(cluster, monkeypatch)
    cluster.settle()
    cluster.declare(a("www", OTHER_ADDRESS))
    run_for(cluster, 2 * REVISION_DELAY_S)
    assert (values(cluster), listed(cluster)) == ([], {f"www {OTHER_ADDRESS}"})


def test_record_that_no_entry_can_describe_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = published(a())
    monkeypatch.setattr("ownership.policy.build_entry", Mock(side_effect=FormatError("the value is too long")))
    cluster.zone_class = zone_class(ownership=TRACKED)
    cluster.settle()
    assert "the value is too long" in cluster.condition().message


def with_small_batches() -> Cluster:
    cluster = Cluster()
    cluster.service.limits = replace(cluster.service.limits, target=BatchSize(1), batches_per_sync=1)
    cluster.zone_class = zone_class(ownership=TRACKED)
    cluster.settle()
    return cluster


def test_batch_waits_only_for_its_own_entries() -> None:
    cluster = with_small_batches()
    cluster.declare(API, a())
    cluster.reconcile()
    assert (cluster.names, listed(cluster)) == (["api"], {f"api {ADDRESS}"})
    run_for(cluster, 2 * INTERVALS.change_poll_s)
    assert cluster.names == ["api", "www"]


def test_creation_without_an_entry_does_not_fill_the_batch(monkeypatch: pytest.MonkeyPatch) -> None:
    def build_unless_api(*arguments: Any, **options: Any) -> object:
        if "api." in str((arguments, options)):
            raise FormatError("the value is too long")
        return build_entry(*arguments, **options)

    cluster = with_small_batches()
    monkeypatch.setattr("ownership.policy.build_entry", build_unless_api)
    cluster.apply(API, a())
    assert cluster.names == ["www"]


def test_confirmed_edit_sleeps_until_its_revision() -> None:
    cluster = tracked(a())
    cluster.declare(a("www", OTHER_ADDRESS))
    cluster.reconcile()
    assert cluster.reconcile(INTERVALS.change_poll_s) == REVISION_DELAY_S - INTERVALS.change_poll_s


def test_edit_brings_the_retry_of_a_refused_revision_forward() -> None:
    cluster = tracked(a())
    refuse_writes(cluster, RejectedError("denied"))
    cluster.declare(a("www", "192.0.2.9"))
    run_for(cluster, REVISION_DELAY_S)
    allow_writes(cluster)
    cluster.declare(a("www", OTHER_ADDRESS))
    run_for(cluster, REVISION_DELAY_S)
    assert listed(cluster) == {f"www {OTHER_ADDRESS}"}


def test_refused_entry_is_tried_again_after_the_delay() -> None:
    cluster = tracked()
    refuse_writes(cluster, RejectedError("denied"))
    cluster.apply(a())
    allow_writes(cluster)
    cluster.reconcile(INTERVALS.rejection_retry_s)
    assert cluster.names == ["www"]


@pytest.mark.parametrize("enumerates", [False, True])
def test_refusal_suggests_an_update_policy_only_for_a_name_server(enumerates: bool) -> None:
    cluster = Cluster(ownership=TRACKED)
    cluster.service.ownership.enumerates = enumerates
    refuse_writes(cluster, RejectedError("denied"))
    cluster.settle()
    assert ("zonesub" not in str(status(cluster).problem)) == enumerates


def test_competing_histories_are_neither_polled_nor_written_to() -> None:
    cluster = tracked(a())
    cluster.apply(a("www", OTHER_ADDRESS))
    add_competing_history(cluster, ME)
    writes = refuse_writes(cluster, RejectedError("denied"))
    cluster.declare(a("www", OTHER_ADDRESS), API)
    assert (cluster.reconcile(REVISION_DELAY_S), writes.call_count) == (INTERVALS.rejection_retry_s, 0)


def test_zone_that_is_kept_without_pending_entries_costs_no_request() -> None:
    cluster = tracked(a())
    cluster.delete_zone()
    cluster.reconcile()
    assert (cluster.service.calls, cluster.has_finalizer) == ([], False)


# A second cluster with our ID


def test_failed_read_does_not_hide_the_twin() -> None:
    cluster = with_twin(a())
    cluster.service.ownership.outcome = lambda _: CallOutcome.UNSENT
    cluster.apply(a(deleting=True))
    assert fault(cluster) is TrackingFault.DUPLICATE_OWNER


def test_new_owner_id_has_no_twin() -> None:
    cluster = with_twin(a())
    cluster.zone_class = zone_class(ownership={"mode": "Snapshot", "ownerID": OTHER})
    cluster.settle()
    assert fault(cluster) is None


def test_records_that_stay_for_the_twin_name_that_cause() -> None:
    cluster = with_twin(a())
    cluster.declare(a(deleting=True))
    cluster.reconcile()
    assert cluster.messages[-1].endswith("another cluster has this owner ID.")


# Conflicts


@pytest.mark.parametrize("owners", [[], [OTHER]])
def test_conflict_names_an_owner_only_if_an_entry_lists_the_record(owners: list[OwnerID]) -> None:
    cluster = tracked()
    cluster.service.records.append(Record("foreign"))
    for owner in owners:
        publish_as(cluster, owner, entry(owner))
    cluster.apply(a("www", OTHER_ADDRESS))
    message = cluster.condition().message
    assert ("belongs to 'other'" in message, "has records of" in message) == (bool(owners), False)


THEIR_ADDRESS, THEIR_MAIL = Member(MemberType.A, ADDRESS), Member(MemberType.MX, "10 mx.example.net")


@pytest.mark.parametrize(
    ("requested", "has_address", "theirs", "cause"),
    [
        pytest.param(a("www", OTHER_ADDRESS), True, THEIR_ADDRESS, Cause.OTHER_OWNER, id="same type"),
        pytest.param(a(), False, THEIR_ADDRESS, Cause.OTHER_OWNER, id="entry without a record"),
        pytest.param(cname(), True, THEIR_ADDRESS, Cause.OTHER_OWNER, id="CNAME beside their address"),
        pytest.param(cname(), True, THEIR_MAIL, Cause.OTHER_OWNER, id="CNAME beside their MX"),
        pytest.param(a("www", OTHER_ADDRESS), True, THEIR_MAIL, None, id="unowned address beside their MX"),
    ],
)
def test_cause_is_another_owner_only_if_its_entry_is_in_the_way(
    requested: Item, has_address: bool, theirs: Member, cause: Cause | None
) -> None:
    cluster = tracked()
    if has_address:
        cluster.service.records.append(Record("foreign"))
    publish_as(cluster, OTHER, build_entry(OTHER, WWW, theirs))
    cluster.apply(requested)
    assert (cluster.condition().reason, cluster.cause()) == (Reason.PROVIDER_CONFLICT, cause)


def test_adoption_cannot_change_a_record_that_its_owner_wants_to_change() -> None:
    cluster = tracked()
    cluster.service.records.append(Record("theirs"))
    publish_as(cluster, OTHER, entry(OTHER, **{WITHDRAWN_KEY: "true"}))
    cluster.apply(a("www", ADDRESS, OTHER_ADDRESS, adoption={"may_update": True}))
    assert (values(cluster), "must release it first" in cluster.condition().message) == ([ADDRESS], True)
    assert cluster.cause() is Cause.OTHER_OWNER


def test_marker_does_not_block_a_further_value() -> None:
    cluster = tracked(a())
    mark_name(cluster)
    cluster.apply(a("www", ADDRESS, OTHER_ADDRESS))
    assert values(cluster) == [ADDRESS, OTHER_ADDRESS]


def test_record_set_that_had_records_is_recreated_with_a_value_that_another_owner_lists() -> None:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER, OTHER_ADDRESS))
    cluster.service.records.clear()
    cluster.apply(a("www", OTHER_ADDRESS))
    assert values(cluster) == [OTHER_ADDRESS]


def test_lost_race_leaves_no_entry_for_the_other_records() -> None:
    cluster = tracked()
    cluster.service.rejections = {"www": INVALID}
    cluster.apply(a())
    cluster.service.records.append(Record("foreign", OTHER_ADDRESS))
    check_drift(cluster)
    assert listed(cluster) == set()


def test_deletion_during_an_outage_does_not_repeat_an_earlier_conflict() -> None:
    cluster = tracked()
    cluster.service.records.append(Record("foreign"))
    cluster.apply(a())
    cluster.service.failures["list_records"] = ProviderError("The service is unavailable.")
    cluster.declare(a(deleting=True))
    cluster.reconcile()
    assert cluster.condition().reason == Reason.PROVIDER_UNAVAILABLE


# Reads and writes of the snapshot


def test_deletion_reads_no_snapshot_again_if_the_service_cannot_search_for_owners() -> None:
    cluster = tracked(a())
    backend = cluster.service.ownership
    backend.enumerates = False
    backend.content.texts.clear()
    check_drift(cluster)
    calls = backend.content.calls
    cluster.apply(a(deleting=True))
    assert (cluster.names, backend.content.calls) == ([], calls)


def test_delayed_revision_builds_on_the_current_snapshot() -> None:
    cluster = SearchingCluster(a(), ownership=TRACKED)
    cluster.service.ownership.conditional = False
    cluster.apply(a("www", OTHER_ADDRESS))
    publish_as(cluster, ME, *state_of(cluster).exact_entries, entry(ME, "192.0.2.9"))
    run_for(cluster, REVISION_DELAY_S)
    assert (state_of(cluster).ambiguities, f"www {OTHER_ADDRESS}" in listed(cluster)) == ((), True)


def test_revision_over_the_quota_is_not_repeated_if_it_cannot_shrink() -> None:
    cluster = Cluster(ownership=TRACKED)
    writes = refuse_writes(cluster, QuotaError("full"))
    cluster.reconcile()
    assert writes.call_count == 1


def test_nothing_is_recovered_while_histories_compete() -> None:
    old = tracked(a())
    publish_as(old, OTHER, entry(OTHER, OTHER_ADDRESS))
    add_competing_history(old, OTHER)
    assert rebuild(old, a()).condition().reason == Reason.PROVIDER_CONFLICT


def test_entry_goes_when_someone_else_replaces_the_record() -> None:
    cluster = tracked(a())
    cluster.service.records = [Record("foreign", OTHER_ADDRESS)]
    cluster.reconcile(PAST_RESYNC_S)
    assert listed(cluster) == set()


def test_owner_id_is_remembered_while_tracking_is_off() -> None:
    cluster = tracked(a())
    cluster.zone_class = zone_class()
    cluster.settle()
    assert read_stored_zone(cluster.unit.status).state[OWNER_IDS_KEY] == [ME]


def test_reverted_entries_need_no_revision() -> None:
    memory = SnapshotMemory("zone", ME)
    memory.set_entries((WWW, RecordType.A), frozenset({entry(ME)}))
    memory.set_entries((WWW, RecordType.A), frozenset())
    assert memory.pending == {}


def test_creation_with_fewer_values_than_its_entries_waits_for_no_revision() -> None:
    cluster = tracked()
    cluster.service.rejections = {"www": INVALID}
    cluster.apply(a("www", ADDRESS, OTHER_ADDRESS))
    cluster.service.rejections = {}
    refuse_writes(cluster, RejectedError("denied"))
    cluster.apply(a())
    assert values(cluster) == [ADDRESS]


# Shared records


def shared() -> Cluster:
    cluster = tracked(a())
    publish_as(cluster, OTHER, entry(OTHER))
    return cluster


def test_shared_record_is_not_polled() -> None:
    delay_s = shared().reconcile(PAST_RESYNC_S)
    assert delay_s is not None
    assert delay_s >= INTERVALS.resync_s


def test_omission_of_a_shared_record_waits_for_the_other_owner(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = shared()
    omit_everything(cluster, monkeypatch)
    cluster.settle()
    assert (values(cluster), cluster.cause()) == ([ADDRESS], Cause.SHARED)


def test_shared_record_passes_to_its_successor_in_one_sync() -> None:
    cluster = shared()
    cluster.declare(a(deleting=True), a("new", name="www"))
    cluster.reconcile()
    assert (cluster.is_deleted(), cluster.condition("new").reason) == (True, Reason.PROGRAMMED)
