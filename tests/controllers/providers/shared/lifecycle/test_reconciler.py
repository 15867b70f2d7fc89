"""Tests for when a zone is reconciled, and when it is left alone."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from controllers.api.condition import Reason
from controllers.providers.shared.lifecycle.drift import DriftPacer, Turn
from controllers.providers.shared.lifecycle.errors import ProviderError, Scope
from controllers.providers.shared.lifecycle.model import BatchSize
from controllers.providers.shared.lifecycle.protocol import Intervals
from controllers.providers.shared.lifecycle.selection import FEW_NAMES
from tests.controllers.providers.shared.health.failover import healthy, www
from tests.controllers.providers.shared.lifecycle.fake import INVALID, OTHER_ADDRESS, a
from tests.controllers.providers.shared.lifecycle.harness import Cluster, published, zone_class
from tests.controllers.providers.shared.lifecycle.searching import SearchingCluster

INTERVALS = Intervals()
MANY = [a(f"host-{number}") for number in range(FEW_NAMES + 1)]


class TooManyZonesError(ProviderError):
    scope = Scope.OPERATION


def test_zone_of_another_controller_is_left_alone() -> None:
    cluster = Cluster()
    cluster.manifest["spec"]["zone"]["controllerName"] = "example.com/another"
    assert (cluster.reconcile(), cluster.writes, cluster.service.calls) == (None, [], [])


def test_status_is_unchanged_while_the_identity_is_being_verified() -> None:
    cluster = published(a())
    assert cluster.provider.identities is not None
    verifying = replace(cluster.provider.identities, credentials=lambda _: None)
    cluster.provider = replace(cluster.provider, identities=verifying)
    cluster.restart()
    cluster.writes.clear()
    cluster.reconcile()
    assert cluster.writes == []


def test_idle_zone_is_repaired_in_its_turn() -> None:
    cluster = SearchingCluster(a())
    cluster.service.records.clear()
    cluster.reconcile(2 * INTERVALS.resync_s)
    assert cluster.names == ["www"]


def test_edited_class_lists_the_zone() -> None:
    cluster = SearchingCluster(a())
    cluster.zone_class = zone_class(zoneDeletionPolicy="Delete")
    cluster.reconcile()
    assert cluster.has_listed


def test_health_that_changes_no_answer_is_reported_without_reading_records() -> None:
    cluster = SearchingCluster(www())
    cluster.checks.run(3)
    cluster.reconcile()
    assert (healthy(cluster), cluster.service.calls) == ("Healthy", ["get_zone"])


def test_many_records_are_sent_at_once_and_confirmed_after_their_change() -> None:
    cluster = Cluster()
    cluster.reconcile()
    cluster.service.change_id = "pending"
    cluster.declare(*MANY)
    cluster.reconcile()
    assert len(cluster.names) == len(MANY)
    cluster.service.change_id = None
    cluster.reconcile(INTERVALS.change_poll_s)
    assert {cluster.condition(each.key.name).reason for each in MANY} == {Reason.PROGRAMMED}


def test_overdue_drift_check_does_not_spin_while_a_change_is_pending() -> None:
    cluster = published()
    cluster.service.change_id = "pending"
    cluster.apply(a())
    assert cluster.reconcile(2 * INTERVALS.resync_s) == INTERVALS.change_poll_s


def test_accepted_change_is_confirmed_soon_however_long_another_has_been_failing() -> None:
    cluster = Cluster()
    cluster.service.limits = replace(cluster.service.limits, target=BatchSize(1), batches_per_sync=2)
    cluster.service.rejections = {"failing": ProviderError("The service is unavailable.")}
    cluster.declare(a("failing"))
    for _ in range(6):
        cluster.reconcile(INTERVALS.max_retry_s)
    cluster.declare(a(), a("failing"))
    delay_s = cluster.reconcile()
    assert delay_s is not None
    assert (cluster.names, delay_s <= 2 * INTERVALS.retry_s) == (["www"], True)


def test_limit_on_an_operation_is_retried_rarely() -> None:
    cluster = Cluster()
    cluster.service.failures["create_zone"] = TooManyZonesError("The account has too many zones.")
    assert cluster.reconcile() == INTERVALS.rejection_retry_s


# An account whose other zones have reserved the next hour for their drift checks


def restart_in_busy_account(cluster: SearchingCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(DriftPacer, "reserve", lambda pacer, now, requests: Turn(pacer, requests, now + 3600, 0.0))
    cluster.restart()
    cluster.service.calls.clear()
    cluster.reconcile()


def edit_class(cluster: Cluster) -> None:
    cluster.zone_class = zone_class(zoneDeletionPolicy="Delete")


def repeat_import(cluster: Cluster) -> None:
    cluster.zone_class = zone_class(importRegistries=[{"ownerID": "prod", "repeatTokens": ["again"]}])


def fail_deletion(cluster: Cluster) -> None:
    cluster.service.rejections = {"www": INVALID}
    cluster.apply(a(deleting=True))


def abandon_change(cluster: Cluster) -> None:
    cluster.service.change_id = "pending"
    cluster.apply(a("www", OTHER_ADDRESS))
    cluster.apply()


@pytest.mark.parametrize("prepare", [Cluster.declare, edit_class, repeat_import, fail_deletion, abandon_change])
def test_zone_with_work_does_not_wait_for_a_turn(
    prepare: Callable[[Cluster], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = SearchingCluster(a(), importRegistries=[{"ownerID": "prod"}])
    cluster.settle()
    assert cluster.condition().reason == Reason.PROGRAMMED
    prepare(cluster)
    restart_in_busy_account(cluster, monkeypatch)
    assert cluster.service.calls != []


def test_import_does_not_wait_for_a_turn(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = SearchingCluster(importRegistries=[{"ownerID": "prod"}])
    cluster.manifest["status"] = {}
    cluster.restart()
    cluster.reconcile()
    restart_in_busy_account(cluster, monkeypatch)
    assert cluster.has_listed


def test_deleted_zone_does_not_wait_for_a_turn(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = SearchingCluster()
    cluster.delete_zone()
    restart_in_busy_account(cluster, monkeypatch)
    assert not cluster.has_finalizer


def test_settled_zone_waits_for_its_turn_and_still_edits_by_name(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = SearchingCluster(a(), a("other"))
    restart_in_busy_account(cluster, monkeypatch)
    assert cluster.service.calls == []
    cluster.apply(a("www", OTHER_ADDRESS), a("other"))
    assert (cluster.service.searched, cluster.has_listed) == ({"www"}, False)
