"""Tests for the deletion rule: what proceeds when the ZoneClass or identity is deleted or unusable."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import ConditionResult, ConditionStatus, ConditionType, Reason, find_condition
from controllers.core.providercontract.conversion_queue import CONVERSION_PENDING
from controllers.providers.shared.lifecycle.access import SECRET_NOT_FOUND, check_zone_class
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.store import SAVED_CLASS_KEY, read_saved_class
from controllers.providers.shared.lifecycle.zone import PAUSED
from tests.controllers.providers.shared.lifecycle.fake import OTHER_ADDRESS, a, cname
from tests.controllers.providers.shared.lifecycle.harness import CREATED, Cluster, identity, published, zone_class


class AccessDeniedError(ProviderError):
    reason = Reason.PROVIDER_ACCESS_DENIED


def blocked_deletion(cluster: Cluster) -> str:
    """Delete the RecordSet, check that its records stay, and return the explanation."""
    cluster.apply(a(deleting=True))
    assert cluster.names == ["www"]
    return cluster.condition().message


@pytest.mark.parametrize("zones", ["Retain", "Delete"])
@pytest.mark.parametrize("records", ["Retain", "Delete"])
def test_class_cannot_retain_records_but_delete_their_zone(zones: str, records: str) -> None:
    result = check_zone_class(Cluster().provider, zone_class(zoneDeletionPolicy=zones, recordDeletionPolicy=records))
    assert isinstance(result, ConditionResult) == ((zones, records) == ("Delete", "Retain"))


def test_deleted_class_allows_only_deletions_even_after_a_restart() -> None:
    cluster = published(a(), a("kept"))
    cluster.zone_class = None
    cluster.restart()
    cluster.apply(a(deleting=True), a("kept", OTHER_ADDRESS), a("new"))
    assert (cluster.names, cluster.service.batches[1:], cluster.is_deleted()) == (["kept"], [["www"]], True)


def test_deleted_class_causes_no_requests_without_a_deletion() -> None:
    cluster = published(a())
    cluster.zone_class = None
    cluster.apply(a(), a("new"))
    assert cluster.service.calls == []


def test_deleted_class_keeps_records_whose_replacement_is_paused() -> None:
    cluster = published(a())
    cluster.zone_class = None
    cluster.apply(a(deleting=True), cname("new", name="www"))
    assert [record.type for record in cluster.service.records] == ["A"]


def test_invalid_class_is_not_replaced_by_its_saved_settings() -> None:
    cluster = published(a())
    cluster.zone_class = zone_class(ownership={"mode": "Snapshot"})
    assert "ZoneClass team/class is not accepted" in blocked_deletion(cluster)


def test_deleted_identity_allows_only_deletions() -> None:
    cluster = published(a())
    cluster.identities.clear()
    cluster.apply(a(deleting=True), a("new"))
    assert (cluster.names, cluster.is_deleted()) == ([], True)


def test_terminating_identity_counts_as_deleted() -> None:
    cluster = published(a())
    cluster.identities["pen"] = identity(deletionTimestamp=CREATED)
    cluster.apply(a(deleting=True), a("new"))
    assert cluster.names == []


def test_restart_loses_the_credentials_of_a_deleted_identity() -> None:
    cluster = published(a())
    cluster.identities.clear()
    cluster.restart()
    assert "Pen team/pen does not exist. Recreate it." in blocked_deletion(cluster)


def test_last_credentials_are_not_used_for_another_identity() -> None:
    cluster = published(a())
    cluster.zone_class = zone_class("other")
    assert "Pen team/other does not exist" in blocked_deletion(cluster)


def test_revoked_credentials_of_a_deleted_identity_are_tried_once() -> None:
    cluster = published(a())
    cluster.identities.clear()
    cluster.service.failures["get_zone"] = AccessDeniedError("The token is revoked.")
    assert "Pen team/pen does not exist" in blocked_deletion(cluster)


@pytest.mark.parametrize(("reason", "is_shown"), [(SECRET_NOT_FOUND, True), ("AccountMismatch", False)])
def test_tenants_see_only_a_missing_secret_of_an_identity_that_is_not_ready(reason: str, is_shown: bool) -> None:
    cluster = published(a())
    cluster.identities["pen"] = identity(reason, "Some details.")
    assert ("Some details." in blocked_deletion(cluster)) == is_shown


def test_zone_deletion_waits_for_the_conversion_of_its_class() -> None:
    cluster = published()
    cluster.zone_class, cluster.converted = zone_class(zoneDeletionPolicy="Delete"), CONVERSION_PENDING
    cluster.delete_zone()
    cluster.settle()
    assert cluster.has_finalizer, "the saved policy is outdated"
    cluster.converted = None
    cluster.settle()
    assert (cluster.has_finalizer, cluster.service.zone) == (False, None)


def test_saved_policy_deletes_the_zone_of_a_deleted_class() -> None:
    cluster = published(zoneDeletionPolicy="Delete")
    cluster.zone_class = None
    cluster.restart()
    cluster.delete_zone()
    cluster.reconcile()
    assert (cluster.service.zone, cluster.has_finalizer) == (None, False)


def test_policy_is_saved_before_the_zone_is_created() -> None:
    writes = published().writes
    first = next(each.status for each in writes if each.status.provider is not None)
    assert read_saved_class(first) is not None


@pytest.mark.parametrize("saved", [{}, {SAVED_CLASS_KEY: {"parameters": {"zoneDeletionPolicy": "Delete"}}}])
def test_deleted_class_without_usable_saved_settings_deletes_nothing(saved: dict[str, object]) -> None:
    cluster = published(a(), zoneDeletionPolicy="Delete")
    cluster.manifest["status"]["zone"]["provider"]["state"] = saved
    cluster.zone_class = None
    cluster.restart()
    assert "ZoneClass team/class does not exist. Recreate it." in blocked_deletion(cluster)
    cluster.apply(a("unowned", deleting=True))
    assert cluster.is_deleted("unowned")
    cluster.delete_zone()
    cluster.reconcile()
    assert (cluster.service.calls, cluster.has_finalizer) == ([], False)


def test_provider_without_identities_deletes_with_saved_settings() -> None:
    cluster = Cluster()
    cluster.provider, cluster.zone_class = replace(cluster.provider, identities=None), zone_class(None)
    cluster.restart()
    cluster.apply(a())
    assert cluster.names == ["www"]
    cluster.zone_class = None
    cluster.apply(a(deleting=True))
    assert cluster.names == []


def test_edited_identity_is_not_used_until_it_is_checked() -> None:
    cluster = published(a())
    cluster.identities["pen"] = identity(generation=2)
    assert "Pen team/pen is not ready" in blocked_deletion(cluster)


def test_record_set_without_records_is_deleted_without_credentials() -> None:
    cluster = published()
    cluster.identities["pen"] = identity(SECRET_NOT_FOUND)
    cluster.apply(a(deleting=True))
    assert cluster.is_deleted()


@pytest.mark.parametrize(
    ("fields", "parameters"),
    [({"adoption": {"ids": ("1",)}}, {}), ({}, {"ownership": {"mode": "Snapshot", "ownerID": "me"}})],
)
def test_deletion_waits_for_credentials_if_records_can_be_owned_without_a_status(
    fields: dict[str, Any], parameters: dict[str, Any]
) -> None:
    cluster = published(**parameters)
    cluster.identities["pen"] = identity(SECRET_NOT_FOUND)
    cluster.apply(a(deleting=True, **fields))
    assert cluster.condition().reason == Reason.PROVIDER_IDENTITY_NOT_READY


def test_zone_and_new_record_sets_stay_paused_while_a_deletion_proceeds() -> None:
    cluster = published(a())
    cluster.zone_class = None
    cluster.declare(a(deleting=True), a("new"))
    cluster.reconcile()
    assert (cluster.zone_condition.message, cluster.condition("new").message) == (PAUSED.message, PAUSED.message)


def accepted_reason(cluster: Cluster) -> str | None:
    entry = cluster.entry()
    assert entry is not None
    condition = find_condition(entry.conditions, ConditionType.ACCEPTED)
    return condition.reason if condition is not None else None


def test_record_set_repeats_only_the_reasons_that_concern_its_class() -> None:
    cluster = published(a())
    assert accepted_reason(cluster) == Reason.ACCEPTED
    cluster.adopt("another")
    cluster.settle()
    assert accepted_reason(cluster) == Reason.ZONE_NOT_ACCEPTED
    cluster.zone_class = None
    cluster.settle()
    assert accepted_reason(cluster) == Reason.ZONE_CLASS_NOT_RESOLVED


def test_class_with_a_rejected_identity_is_not_accepted() -> None:
    cluster, pen = Cluster(), identity()
    conditions = tuple(each.model_copy(update={"status": ConditionStatus.FALSE}) for each in pen.status.conditions)
    cluster.identities["pen"] = replace(pen, status=pen.status.model_copy(update={"conditions": conditions}))
    result = check_zone_class(cluster.provider, zone_class())
    assert isinstance(result, ConditionResult)
    assert result.reason is Reason.INVALID_IDENTITY_REF


def test_identity_that_is_not_ready_is_reported_by_programmed_record_sets() -> None:
    cluster = published(a())
    cluster.identities["pen"] = identity("Revoked")
    cluster.settle()
    assert {cluster.zone_condition.reason, cluster.condition().reason} == {Reason.PROVIDER_IDENTITY_NOT_READY}


def test_missing_zone_does_not_hide_the_missing_class() -> None:
    cluster = published(a(), a("old"))
    cluster.zone_class, cluster.service.zone = None, None
    cluster.declare(a(), a("old", deleting=True))
    cluster.reconcile()
    assert accepted_reason(cluster) == Reason.ZONE_CLASS_NOT_RESOLVED
