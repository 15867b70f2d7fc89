"""Tests for creating, adopting, caching and deleting a zone."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from controllers.api.condition import Reason, condition_false
from controllers.api.group import RECONCILE_REQUEST, WRITE_IN_PROGRESS
from controllers.api.server_group import PRIVATE_GROUP, ZONE_TYPE_FIELD
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.events import RETAINED
from controllers.providers.shared.lifecycle.model import Item, ZoneSearch
from controllers.providers.shared.lifecycle.protocol import Intervals
from controllers.providers.shared.lifecycle.steps import WAITING_FOR_ZONE
from controllers.providers.shared.lifecycle.store import read_stored_zone
from controllers.providers.shared.lifecycle.zone import CREATING, DELETING
from tests.controllers.providers.shared.lifecycle.fake import INVALID, LostResponseError, a, cname
from tests.controllers.providers.shared.lifecycle.harness import Cluster, published, zone_class
from tests.controllers.providers.shared.lifecycle.searching import SearchingCluster
from tests.controllers.providers.shared.planning import ZONE

PAST_RESYNC_S = 2 * Intervals().resync_s


@pytest.mark.parametrize("adopts", [False, True])
def test_created_zone_is_recreated_unless_the_zone_now_adopts_it(adopts: bool) -> None:
    cluster = published()
    if adopts:
        cluster.adopt(ZONE.id)
    cluster.service.zone = None
    cluster.reconcile(PAST_RESYNC_S)
    assert (cluster.service.zone is None) == adopts


def test_adopted_zone_is_not_recreated_after_the_adoption_is_removed() -> None:
    cluster = Cluster()
    cluster.service.zone = ZONE
    cluster.adopt(ZONE.id)
    cluster.settle()
    del cluster.manifest["spec"]["zone"]["adoption"]
    cluster.service.zone = None
    cluster.reconcile(PAST_RESYNC_S)
    assert cluster.zone_condition.reason == Reason.EXTERNAL_RESOURCE_NOT_FOUND
    assert "create_zone" not in cluster.service.calls


def test_zone_in_another_account_is_neither_recreated_nor_reported_as_deleted() -> None:
    cluster = published(zoneDeletionPolicy="Delete")
    cluster.service.account, cluster.service.zone = "other", None
    cluster.reconcile(PAST_RESYNC_S)
    cluster.delete_zone()
    cluster.settle()
    assert (cluster.service.calls, cluster.has_finalizer) == ([], True)


def test_zone_is_found_by_its_token_after_a_lost_response() -> None:
    cluster = Cluster()
    cluster.service.failures["create_zone"] = LostResponseError("Timed out.")
    cluster.settle()
    assert (cluster.zone_condition.reason, cluster.service.calls.count("create_zone")) == (Reason.PROGRAMMED, 1)


def test_token_of_a_refused_creation_is_forgotten() -> None:
    cluster = Cluster(zoneDeletionPolicy="Delete")
    cluster.service.failures["create_zone"] = ProviderError("Refused.")
    cluster.reconcile()
    assert cluster.unit.status.provider is None


def test_zone_from_a_lost_response_is_deleted() -> None:
    cluster = Cluster(zoneDeletionPolicy="Delete")
    cluster.service.failures["create_zone"] = LostResponseError("Timed out.")
    cluster.reconcile()
    cluster.delete_zone()
    cluster.reconcile()
    assert (cluster.service.zone, cluster.has_finalizer) == (None, False)


def test_zone_that_is_still_being_created_is_deleted_once() -> None:
    cluster = Cluster(zoneDeletionPolicy="Delete")
    cluster.service.change_id = "pending"
    cluster.reconcile()
    cluster.delete_zone()
    cluster.settle()
    assert (cluster.service.zone, cluster.has_finalizer) == (None, True)
    cluster.service.change_id = None
    cluster.settle()
    assert (cluster.service.calls.count("delete_zone"), cluster.has_finalizer) == (1, False)


def test_zone_of_another_zone_object_is_released_without_credentials() -> None:
    cluster = published(a(), zoneDeletionPolicy="Delete")
    cluster.add_older_zone()
    cluster.identities.clear()
    cluster.restart()
    cluster.declare(a(deleting=True))
    cluster.delete_zone()
    cluster.reconcile()
    assert (cluster.service.calls, cluster.has_finalizer) == ([], False)


def test_zone_that_no_longer_matches_is_not_deleted() -> None:
    cluster = published(zoneDeletionPolicy="Delete")
    cluster.service.zone = replace(ZONE, mismatch="The zone has another name.")
    cluster.delete_zone()
    cluster.settle()
    assert ("delete_zone" in cluster.service.calls, cluster.has_finalizer) == (False, True)


def test_zone_with_live_record_sets_is_not_deleted() -> None:
    cluster = published(a(), zoneDeletionPolicy="Delete")
    cluster.delete_zone()
    cluster.settle()
    assert (cluster.zone_condition.reason, cluster.service.calls) == (Reason.PROVIDER_CONFLICT, [])


def test_retained_zone_loses_only_the_records_of_deleted_record_sets() -> None:
    cluster = published(a(), a("kept"))
    cluster.delete_zone()
    cluster.apply(a(deleting=True), a("kept"))
    assert (cluster.names, cluster.has_finalizer) == (["kept"], False)
    assert cluster.service.zone is not None
    assert ("zone", RETAINED) in cluster.events


def test_unchanged_zone_is_not_read_before_its_resync() -> None:
    cluster = published(a())
    cluster.reconcile(1.0)
    assert cluster.service.calls == []
    cluster.reconcile(PAST_RESYNC_S)
    assert cluster.service.calls == ["get_zone", "list_records"]


def test_zone_is_not_changed_while_its_parts_are_being_written() -> None:
    cluster = published(a())
    cluster.manifest["metadata"]["annotations"][WRITE_IN_PROGRESS] = "true"
    cluster.apply(a(deleting=True))
    assert cluster.service.calls == []


@pytest.mark.parametrize("caches_zone", [False, True])
def test_record_change_reads_the_zone_unless_it_is_cached(caches_zone: bool) -> None:
    cluster = published(caches_zone=caches_zone)
    cluster.apply(a())
    assert ("get_zone" not in cluster.service.calls) == caches_zone


def test_cached_zone_is_read_again_on_request_and_at_a_resync() -> None:
    cluster = published(caches_zone=True)
    cluster.manifest["metadata"]["annotations"][RECONCILE_REQUEST] = "now"
    cluster.reconcile()
    assert cluster.service.calls.count("get_zone") == 1
    cluster.reconcile(PAST_RESYNC_S)
    assert cluster.service.calls.count("get_zone") == 2


def test_adopted_zone_follows_the_deletion_policy() -> None:
    cluster = Cluster(zoneDeletionPolicy="Delete")
    cluster.service.zone = ZONE
    cluster.adopt(ZONE.id)
    cluster.settle()
    cluster.delete_zone()
    cluster.reconcile()
    assert (cluster.service.calls.count("delete_zone"), cluster.has_finalizer) == (1, False)


def test_zone_from_a_lost_response_is_kept_after_creation_is_denied() -> None:
    cluster = Cluster()
    cluster.service.failures["create_zone"] = LostResponseError("Timed out.")
    cluster.reconcile()
    cluster.zone_class = zone_class(zoneCreationPolicy="Deny")
    cluster.settle()
    assert cluster.zone_condition.reason == Reason.PROGRAMMED


def test_token_of_a_lost_response_survives_a_refused_retry() -> None:
    cluster = Cluster()
    cluster.service.failures["create_zone"] = LostResponseError("Timed out.")
    cluster.reconcile()
    late_zone, cluster.service.zone = cluster.service.zone, None
    cluster.service.failures["create_zone"] = ProviderError("Refused.")
    cluster.reconcile(PAST_RESYNC_S)
    cluster.service.zone = late_zone
    cluster.reconcile(PAST_RESYNC_S)
    assert (cluster.zone_condition.reason, cluster.service.zone) == (Reason.PROGRAMMED, late_zone)


def test_unusable_zone_is_neither_changed_nor_cached() -> None:
    cluster = published(caches_zone=True)
    cluster.service.zone = replace(ZONE, unusable=condition_false(Reason.PROVIDER_CONFLICT, "The zone is locked."))
    assert cluster.reconcile(PAST_RESYNC_S) == Intervals().rejection_retry_s
    cluster.apply(a())
    assert (cluster.names, cluster.condition().reason) == ([], Reason.PROVIDER_CHANGE_DEFERRED)
    cluster.service.zone = ZONE
    cluster.reconcile(Intervals().rejection_retry_s)
    assert cluster.names == ["www"]


def test_unusable_zone_completes_deletions_and_defers_other_changes() -> None:
    cluster = published(a(), a("old"))
    cluster.service.zone = replace(ZONE, unusable=condition_false(Reason.PROVIDER_CONFLICT, "The zone has moved."))
    cluster.apply(a(), a("old", deleting=True), a("new"))
    cluster.reconcile(Intervals().change_poll_s)
    assert (cluster.names, cluster.is_deleted("old")) == (["www"], True)
    assert (cluster.zone_condition.message, cluster.condition().message) == (
        "The zone has moved.",
        WAITING_FOR_ZONE.message,
    )


def test_unusable_zone_keeps_records_whose_replacement_is_deferred() -> None:
    cluster = published(a())
    cluster.service.zone = replace(ZONE, unusable=condition_false(Reason.PROVIDER_CONFLICT, "The zone has moved."))
    cluster.apply(a(deleting=True), cname("alias", name="www"))
    cluster.reconcile(Intervals().change_poll_s)
    assert (cluster.names, cluster.is_deleted("www")) == (["www"], False)


def after_lost_creation(**parameters: Any) -> Cluster:
    cluster = Cluster(**parameters)
    cluster.service.failures["create_zone"] = LostResponseError("Timed out.")
    cluster.reconcile()
    return cluster


def test_zone_does_not_switch_to_another_id() -> None:
    cluster = published()
    cluster.adopt("another")
    cluster.apply(a())
    assert (cluster.names, cluster.service.calls) == ([], [])


@pytest.mark.parametrize("standby", [False, True])
def test_zone_of_another_zone_object_is_not_adopted(standby: bool) -> None:
    cluster = Cluster()
    cluster.service.zone = ZONE
    cluster.add_older_zone(like=published())
    cluster.manifest["spec"]["zone"]["standby"] = standby
    cluster.adopt(ZONE.id)
    cluster.apply(a())
    assert (cluster.names, cluster.zone_condition.reason) == ([], Reason.PROVIDER_CONFLICT)
    assert ("Cancel the move" in cluster.zone_condition.message) == standby


@pytest.mark.parametrize("is_deleted", [False, True])
def test_zone_from_a_lost_response_is_left_to_the_zone_object_that_has_adopted_it(is_deleted: bool) -> None:
    cluster = after_lost_creation(zoneDeletionPolicy="Delete")
    cluster.add_older_zone(like=published())
    if is_deleted:
        cluster.delete_zone()
    cluster.apply(a(deleting=is_deleted))
    assert (cluster.names, cluster.service.zone) == ([], ZONE)
    assert all("zone_id" not in read_stored_zone(each.status).unit_state for each in cluster.writes)


def test_creation_is_not_repeated_after_it_is_denied() -> None:
    cluster = after_lost_creation()
    cluster.service.zone = None
    cluster.zone_class = zone_class(zoneCreationPolicy="Deny")
    cluster.settle()
    assert cluster.service.calls.count("create_zone") == 1


@pytest.mark.parametrize("may_appear", [False, True])
def test_deletion_waits_for_a_zone_that_may_still_appear(may_appear: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = after_lost_creation(zoneDeletionPolicy="Delete")
    monkeypatch.setattr(cluster.service, "find_zone", AsyncMock(return_value=ZoneSearch("new", may_appear=may_appear)))
    cluster.delete_zone()
    cluster.reconcile()
    assert cluster.has_finalizer == may_appear


def test_another_account_cannot_confirm_a_deletion() -> None:
    cluster = published(zoneDeletionPolicy="Delete")
    cluster.service.change_id = "pending"
    cluster.delete_zone()
    cluster.reconcile()
    cluster.service.account, cluster.service.change_id = "other", None
    cluster.settle()
    assert (cluster.zone_condition.reason, cluster.has_finalizer) == (Reason.EXTERNAL_RESOURCE_MISMATCH, True)


@pytest.mark.parametrize(
    ("policy", "keeps_records", "cause"),
    [("Retain", False, "zoneDeletionPolicy is Retain"), ("Delete", True, "the request to keep its records")],
)
def test_retained_zone_names_the_cause(policy: str, keeps_records: bool, cause: str) -> None:
    cluster = published(zoneDeletionPolicy=policy)
    cluster.manifest["spec"]["zone"]["keepRecords"] = keeps_records
    cluster.delete_zone()
    cluster.reconcile()
    assert (cluster.service.zone, cluster.has_finalizer) == (ZONE, False)
    assert cause in cluster.messages[-1]


@pytest.mark.parametrize(
    "items",
    [[a(deleting=True), cname("new", name="www")], [a(deleting=True, declared={"disabled": True})]],
    ids=["replaced", "disabled"],
)
def test_terminating_zone_retains_its_records_without_a_request(items: list[Item]) -> None:
    cluster = published(a(), recordDeletionPolicy="Retain")
    cluster.declare(*items)
    cluster.delete_zone()
    cluster.reconcile()
    assert (cluster.service.calls, cluster.has_finalizer) == ([], False)


def test_cached_zone_is_read_again_once_a_request_misses_it() -> None:
    cluster, missing = published(caches_zone=True), ProviderError("No such zone.")
    missing.reason = Reason.EXTERNAL_RESOURCE_NOT_FOUND
    cluster.service.zone, cluster.service.failures["list_records"] = None, missing
    cluster.apply(a())
    assert "create_zone" in cluster.service.calls


def test_zone_never_reports_a_reason_that_only_record_sets_may_have() -> None:
    cluster, busy = Cluster(), ProviderError("The zone is busy.")
    busy.reason = Reason.PROVIDER_CHANGE_DEFERRED
    cluster.service.failures["list_records"] = busy
    cluster.reconcile()
    assert cluster.zone_condition.reason == Reason.PROVIDER_CHANGE_PENDING


@pytest.mark.parametrize(
    ("zone_reason", "record_reason"),
    [
        (Reason.PROVIDER_CONFLICT, Reason.PROVIDER_CHANGE_DEFERRED),
        (Reason.PROVIDER_INVALID_REQUEST, Reason.PROVIDER_CHANGE_DEFERRED),
        (Reason.EXTERNAL_RESOURCE_NOT_FOUND, Reason.PROVIDER_CHANGE_DEFERRED),
        (Reason.PROVIDER_ACCESS_DENIED, Reason.PROVIDER_ACCESS_DENIED),
        (Reason.PROVIDER_IDENTITY_NOT_READY, Reason.PROVIDER_IDENTITY_NOT_READY),
        (Reason.PROVIDER_UNAVAILABLE, Reason.PROVIDER_UNAVAILABLE),
    ],
)
def test_records_report_only_identity_failures_and_outages(zone_reason: Reason, record_reason: Reason) -> None:
    cluster, error = Cluster(), ProviderError("The request failed.")
    error.reason = zone_reason
    cluster.service.failures["find_zone"] = error
    cluster.declare(a())
    cluster.reconcile()
    assert (cluster.zone_condition.reason, cluster.condition().reason) == (zone_reason, record_reason)


def test_private_zone_is_marked_before_the_provider_answers() -> None:
    cluster = Cluster()
    cluster.manifest["spec"]["zone"]["serverGroup"] = PRIVATE_GROUP
    cluster.service.failures["find_zone"] = ProviderError("The service is unavailable.")
    cluster.reconcile()
    assert read_stored_zone(cluster.unit.status).data[ZONE_TYPE_FIELD] == PRIVATE_GROUP


def test_records_wait_until_the_zone_has_propagated() -> None:
    cluster = Cluster()
    cluster.service.change_id = "pending"
    cluster.apply(a())
    assert (cluster.names, cluster.zone_condition.message) == ([], CREATING.message)


def test_terminating_zone_waits_for_a_rejected_deletion() -> None:
    cluster = published(a())
    cluster.service.rejections = {"www": INVALID}
    cluster.delete_zone()
    cluster.apply(a(deleting=True))
    cluster.reconcile(Intervals().outage_s)
    assert (cluster.has_finalizer, cluster.zone_condition.message) == (True, DELETING.message)


def test_missing_zone_is_named_and_completes_the_deletions_in_it() -> None:
    cluster = published(a(), a("old"))
    cluster.adopt(ZONE.id)
    cluster.service.zone = None
    cluster.apply(a(), a("old", deleting=True))
    assert cluster.zone_condition.message == f"Test has no zone {ZONE.id}."
    assert (cluster.condition().message, cluster.is_deleted("old")) == (WAITING_FOR_ZONE.message, True)


def test_settings_are_repaired_by_the_drift_check_and_not_by_an_edit() -> None:
    cluster, configure = SearchingCluster(caches_zone=True), AsyncMock()
    cluster.service.more_abilities["zone_settings"] = SimpleNamespace(configure_zone=configure)
    cluster.adopt(ZONE.id)
    cluster.reconcile(0.5 * Intervals().resync_s)
    assert configure.call_count == 0
    cluster.reconcile(0.7 * Intervals().resync_s)
    assert configure.call_count == 1
