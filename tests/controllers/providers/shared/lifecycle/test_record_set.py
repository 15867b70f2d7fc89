"""Tests for the conditions, Events and saved state that a sync of the records produces."""

from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest
from prometheus_client import REGISTRY

from controllers.api.condition import Cause, Reason
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection
from controllers.providers.shared.lifecycle.events import ADOPTED, ORPHAN_NAMESPACE, RETAINED, ZoneEvents
from controllers.providers.shared.lifecycle.model import BatchSize, Listing, Receipt
from controllers.providers.shared.lifecycle.plan import DISABLED_BUT_RETAINED
from controllers.providers.shared.lifecycle.protocol import Intervals
from controllers.providers.shared.lifecycle.record_set import DEFERRED, NOT_VISIBLE, SENDING
from lib.kube.objects import ObjectKey
from tests.controllers.providers.shared.lifecycle.fake import (
    ADDRESS,
    INVALID,
    NOW,
    OTHER_ADDRESS,
    FakeCodec,
    LostResponseError,
    Record,
    a,
    cname,
)
from tests.controllers.providers.shared.lifecycle.harness import CREATED, KEY, Cluster, published

PAST_RESYNC_S = 2 * Intervals().resync_s


def record_events(cluster: Cluster) -> list[tuple[str, str]]:
    return [event for event in cluster.events if event[1] in (ADOPTED, RETAINED)]


def with_foreign_record() -> Cluster:
    cluster = published()
    cluster.service.records.append(Record("foreign"))
    return cluster


def test_records_from_a_lost_response_are_owned_after_a_restart() -> None:
    cluster = published()
    cluster.service.failures["apply"] = LostResponseError("Timed out.")
    cluster.declare(a())
    cluster.reconcile()
    assert cluster.names == ["www"]
    cluster.restart()
    cluster.apply(a(deleting=True))
    assert cluster.names == []


def test_change_that_was_not_sent_claims_no_records() -> None:
    cluster = Cluster()
    cluster.service.limits = replace(cluster.service.limits, target=BatchSize(1), batches_per_sync=2)
    cluster.service.failures["apply"] = LostResponseError("Timed out.")
    cluster.declare(a("first"), a())
    cluster.reconcile()
    cluster.service.records.append(Record("foreign"))
    cluster.apply(a("first", deleting=True), a(deleting=True))
    assert cluster.service.records == [Record("foreign")]


def test_rejected_change_is_retried_with_backoff_and_keeps_its_reason() -> None:
    cluster = published()
    cluster.service.rejections = {"www": INVALID}
    cluster.apply(a())
    cluster.writes.clear()
    assert cluster.reconcile(Intervals().rejection_retry_s) == 2 * Intervals().rejection_retry_s
    assert cluster.service.batches == [["www"], ["www"]]
    assert {cluster.condition(unit=each).message for each in cluster.writes} == {INVALID.message}


def test_missing_records_are_not_programmed_while_they_are_recreated() -> None:
    cluster = published(a())
    cluster.service.records.clear()
    cluster.writes.clear()
    cluster.reconcile(PAST_RESYNC_S)
    assert cluster.condition(unit=cluster.writes[0]).message == SENDING.message


def test_outage_keeps_only_unchanged_record_sets_programmed() -> None:
    cluster = published(a(), a("edited"), a("deleted"))
    cluster.declare(a(), a("edited", OTHER_ADDRESS, observed_generation=2), a("deleted", deleting=True), a("new"))
    for _ in range(2):
        cluster.service.failures["list_records"] = ProviderError("The service is unavailable.")
        cluster.reconcile(PAST_RESYNC_S)
    assert cluster.condition().reason == Reason.PROGRAMMED
    assert {cluster.condition(each).reason for each in ("edited", "deleted", "new")} == {Reason.PROVIDER_UNAVAILABLE}


def test_record_set_without_records_is_deleted_during_an_outage() -> None:
    cluster = with_foreign_record()
    cluster.apply(a())
    cluster.service.failures["list_records"] = ProviderError("The service is unavailable.")
    cluster.declare(a(deleting=True))
    cluster.reconcile()
    assert cluster.is_deleted()


def test_invalid_record_set_keeps_its_records_and_can_be_deleted() -> None:
    cluster = published(a())
    cluster.apply(a(ttl=None))
    assert (cluster.names, "ttl: is required" in cluster.condition().message) == (["www"], True)
    cluster.apply(a(ttl=None, deleting=True))
    assert (cluster.names, cluster.is_deleted()) == ([], True)


def test_adoption_is_announced_once() -> None:
    cluster = with_foreign_record()
    cluster.apply(a(adoption={}))
    cluster.reconcile(PAST_RESYNC_S)
    assert record_events(cluster) == [("www", ADOPTED)]


def test_adoption_whose_update_is_rejected_owns_nothing() -> None:
    cluster = with_foreign_record()
    cluster.service.rejections = {"www": INVALID}
    cluster.apply(a("www", ADDRESS, OTHER_ADDRESS, adoption={"may_update": True}))
    assert record_events(cluster) == []
    cluster.service.rejections = {}
    cluster.apply(a("www", ADDRESS, OTHER_ADDRESS, adoption={"may_update": True}, deleting=True))
    assert cluster.service.records == [Record("foreign")]


@pytest.mark.parametrize(("has_successor", "expected"), [(False, [("www", RETAINED)]), (True, [])])
def test_foreign_records_are_announced_as_retained_unless_a_record_set_still_wants_them(
    has_successor: bool, expected: list[tuple[str, str]]
) -> None:
    cluster = with_foreign_record()
    cluster.declare(a(deleting=True), *([a("successor", name="www")] if has_successor else []))
    cluster.reconcile()
    assert record_events(cluster) == expected


def test_deleted_records_are_not_announced_as_retained() -> None:
    cluster = published(a())
    cluster.apply(a(deleting=True))
    assert (cluster.names, record_events(cluster)) == ([], [])


def test_retain_policy_keeps_deleted_records_and_still_creates_others() -> None:
    cluster = published(a(), recordDeletionPolicy="Retain")
    cluster.apply(a(deleting=True), a("new"))
    assert (cluster.names, cluster.is_deleted(), record_events(cluster)) == (["new", "www"], True, [("www", RETAINED)])


def test_retain_policy_still_replaces_records() -> None:
    cluster = published(a(), recordDeletionPolicy="Retain")
    cluster.apply(a(deleting=True), cname("new", name="www"))
    assert ([record.type for record in cluster.service.records], record_events(cluster)) == (["CNAME"], [])


def test_retain_policy_does_not_pretend_to_disable_records() -> None:
    cluster = published(a(), recordDeletionPolicy="Retain")
    cluster.apply(a(deleting=True, declared={"disabled": True}))
    assert (cluster.is_deleted(), cluster.condition().message) == (False, DISABLED_BUT_RETAINED.message)


def test_changes_wait_until_earlier_ones_have_propagated() -> None:
    cluster = published()
    cluster.service.change_id = "pending"
    cluster.apply(a())
    cluster.apply(a(), a("next"))
    assert (cluster.names, cluster.condition("next").message) == (["www"], DEFERRED.message)
    assert (cluster.cause("www"), cluster.cause("next")) == (Cause.SUBMITTED, Cause.QUEUED)
    cluster.service.change_id = None
    cluster.settle()
    assert cluster.names == ["next", "www"]


def test_change_that_the_service_accepts_but_ignores_is_not_resent_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster, apply = published(), AsyncMock(return_value=Receipt())
    monkeypatch.setattr(cluster.service, "apply", apply)
    cluster.apply(a())
    assert (cluster.condition().message, apply.call_count) == (f"{NOT_VISIBLE.message} Test lacks '192.0.2.1'.", 1)


def test_first_write_after_a_conflict_is_not_a_drift_repair() -> None:
    cluster = with_foreign_record()
    cluster.apply(a())
    repairs = REGISTRY.get_sample_value("dns_api_drift_repairs_total", {"provider": "test"})
    cluster.service.records.clear()
    cluster.reconcile(PAST_RESYNC_S)
    assert cluster.names == ["www"]
    assert REGISTRY.get_sample_value("dns_api_drift_repairs_total", {"provider": "test"}) == repairs


def test_codec_cannot_report_a_peer_conflict_without_peers(monkeypatch: pytest.MonkeyPatch) -> None:
    peers = SimpleNamespace(find_conflict=lambda *_, **__: "The routing policies differ.")
    monkeypatch.setattr(FakeCodec, "abilities", replace(FakeCodec.abilities, peers=peers))
    assert published(a()).names == ["www"]


def test_foreign_records_are_not_reported_as_retained_while_a_deletion_is_rejected() -> None:
    cluster = published(a())
    cluster.service.records.append(Record("foreign", OTHER_ADDRESS))
    cluster.service.rejections = {"www": INVALID}
    cluster.apply(a(deleting=True))
    assert record_events(cluster) == []


def test_result_in_an_emptied_part_does_not_hide_that_of_a_recreated_record_set() -> None:
    cluster = published(a())
    cluster.apply(a(deleting=True))
    old = cluster.unit
    cluster.apply()
    cluster.apply(a())
    terminating = replace(old.meta, name="emptied", uid="emptied", deletion_timestamp=CREATED, finalizers=("other",))
    emptied = old.spec.model_copy(update={"part": 1, "record_sets": ()})
    cluster.other_parts.append(replace(old, meta=terminating, spec=emptied))
    cluster.restart()

    cluster.apply(a(deleting=True))

    assert cluster.names == []


def count_repairs() -> float:
    return REGISTRY.get_sample_value("dns_api_drift_repairs_total", {"provider": "test"}) or 0.0


def test_recreation_of_programmed_records_is_a_drift_repair() -> None:
    cluster, before = published(a()), count_repairs()
    cluster.service.records.clear()
    cluster.reconcile(PAST_RESYNC_S)
    assert count_repairs() == before + 1


def test_retained_foreign_records_are_not_blamed_on_the_policy() -> None:
    cluster = with_foreign_record()
    cluster.apply(a(deleting=True))
    assert cluster.messages[-1].endswith("dns-api did not create or adopt them.")


def test_request_that_certainly_failed_claims_no_records() -> None:
    cluster = published()
    cluster.service.failures["apply"] = ProviderError("The service is unavailable.")
    cluster.declare(a())
    cluster.reconcile()
    cluster.service.records.append(Record("foreign"))
    cluster.apply(a(deleting=True))
    assert cluster.service.records == [Record("foreign")]


def test_request_with_a_lost_response_is_retried_in_parts() -> None:
    cluster = published()
    cluster.service.rejections = {"fatal": LostResponseError("Timed out.")}
    cluster.apply(a(), a("fatal"))
    assert cluster.names == ["www"]


def test_records_of_a_partly_applied_request_are_ours(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster, partial = published(), ChangeRejectedError(Rejection.INVALID, INVALID.reason, "No.", is_partial=True)
    monkeypatch.setattr("controllers.providers.shared.lifecycle.batch.MAX_REJECTIONS_PER_SYNC", 1)
    cluster.service.failures["apply"] = partial
    cluster.declare(a(), a("other"))
    cluster.reconcile()
    cluster.service.records.append(Record("applied"))
    cluster.settle()
    assert (cluster.names, cluster.condition().reason) == (["other", "www"], Reason.PROGRAMMED)


def test_late_duplicate_of_a_repeated_creation_is_deleted_too(monkeypatch: pytest.MonkeyPatch) -> None:
    async def list_records(*_: object) -> Listing:
        return Listing(cluster.service.records, NOW + timedelta(seconds=cluster.now))

    cluster = published()
    monkeypatch.setattr(cluster.service, "list_records", list_records)
    cluster.service.rejections = {"www": LostResponseError("Timed out.")}
    cluster.declare(a())
    cluster.reconcile()
    cluster.service.rejections = {}
    cluster.settle()
    cluster.apply(a(deleting=True))
    assert (cluster.names, cluster.is_deleted()) == ([], False)
    cluster.service.records.append(Record("late"))
    cluster.reconcile(Intervals().grace_s)
    cluster.settle()
    assert (cluster.names, cluster.is_deleted()) == ([], True)


def test_record_that_reuses_the_id_of_a_deleted_one_is_not_ours() -> None:
    cluster = published(a())
    (record,) = cluster.service.records
    cluster.declare(a(deleting=True))
    cluster.reconcile()
    cluster.service.records.append(record)
    cluster.settle()
    assert (cluster.service.records, cluster.is_deleted()) == ([record], True)


def test_deletion_that_was_rejected_with_another_tenants_request_is_sent_alone() -> None:
    cluster = published(a())
    cluster.service.rejections = {"new": INVALID}
    cluster.declare(a(deleting=True), cname("new", name="www", record_set_namespace="rival"))
    assert cluster.reconcile() == Intervals().change_poll_s
    cluster.settle()
    assert cluster.names == []


def test_orphan_has_no_record_set_for_an_event() -> None:
    recorder = Mock()
    ZoneEvents(recorder, KEY).on_record_set(ObjectKey(ORPHAN_NAMESPACE, "A www"), RETAINED, "Retained.")
    assert recorder.method_calls == []


def test_edit_that_creates_nothing_saves_no_intent() -> None:
    cluster = published(a("www", ADDRESS, OTHER_ADDRESS))
    cluster.service.failures["apply"] = LostResponseError("Timed out.")
    cluster.declare(a())
    cluster.reconcile()
    result = cluster.entry()
    assert result is not None
    assert result.provider is not None
    assert set(result.provider.state or {}) == {"zone_id", "ids"}
