"""Tests for a service that accepts a record set, but stores it with another TTL or in another form."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

import pytest

from controllers.api.condition import Reason
from controllers.api.ttl import TTL_ADJUSTMENT
from controllers.providers.shared.lifecycle.model import Change, Listing, Receipt, RemoteZone
from controllers.providers.shared.lifecycle.rrset import RRset, applied_receipt, merge_edits, with_ttl
from lib.zonemodel.records import MAX_TTL_S
from tests.controllers.providers.shared.lifecycle.fake import ADDRESS, OTHER_ADDRESS, FakeService, a
from tests.controllers.providers.shared.lifecycle.harness import Cluster
from tests.controllers.providers.shared.lifecycle.rrsets import CODEC, item, rrset
from tests.controllers.providers.shared.lifecycle.tracked_zone import check_drift

MIN_TTL_S = 300
RAISED = rrset("A", ADDRESS, ttl_s=MIN_TTL_S)


@dataclass
class MinimumTtlService(FakeService):
    """Stores whole record sets, and silently raises their TTL."""

    rrsets: tuple[RRset, ...] = ()

    async def list_records(self, zone: RemoteZone, expected_ids: Sequence[tuple[str, ...]]) -> Listing:
        return Listing(self.rrsets)

    async def apply(self, zone: RemoteZone, changes: Sequence[Change]) -> Receipt:
        self.batches.append([change.item.key.name for change in changes])
        edits = merge_edits(changes)
        kept = [each for each in self.rrsets if all(edit.old != each for edit in edits)]
        self.rrsets = (*kept, *(replace(edit.new, ttl_s=MIN_TTL_S) for edit in edits if edit.new is not None))
        return applied_receipt(changes)


class RaisingCluster(Cluster):
    service: MinimumTtlService

    def __init__(self, **parameters: Any) -> None:
        super().__init__(**parameters)
        self.service = MinimumTtlService()
        self.provider = replace(self.provider, codec=CODEC)
        self.restart()

    @property
    def reports_adjustment(self) -> bool:
        entry = self.entry()
        assert entry is not None
        return entry.provider is not None and TTL_ADJUSTMENT in (entry.provider.data or {})


def test_raised_ttl_is_reported_and_not_written_again() -> None:
    cluster = RaisingCluster()
    cluster.apply(a())
    assert (cluster.condition().reason, cluster.reports_adjustment) == (Reason.PROGRAMMED, True)
    cluster.restart()
    check_drift(cluster)
    assert (cluster.condition().reason, len(cluster.service.batches)) == (Reason.PROGRAMMED, 1)


def test_any_other_ttl_is_drift() -> None:
    cluster = RaisingCluster()
    cluster.apply(a())
    cluster.service.rrsets = (replace(RAISED, ttl_s=900),)
    check_drift(cluster)
    assert cluster.service.rrsets == (RAISED,)


def test_record_set_that_becomes_invalid_before_its_change_is_confirmed_keeps_its_records() -> None:
    cluster = RaisingCluster()
    cluster.declare(a())
    cluster.reconcile()
    cluster.apply(a(ttl=None))
    assert (cluster.service.rrsets, "ttl: is required" in cluster.condition().message) == ((RAISED,), True)


def test_terminating_record_set_reports_no_adjustment() -> None:
    cluster = RaisingCluster()
    cluster.apply(a())
    cluster.declare(a(deleting=True))
    cluster.reconcile()
    assert (cluster.is_deleted(), cluster.reports_adjustment) == (False, False)


def test_retained_record_set_returns_to_its_tenant() -> None:
    cluster = RaisingCluster(recordDeletionPolicy="Retain")
    cluster.apply(a())
    cluster.apply(a(deleting=True))
    cluster.apply(a("new", OTHER_ADDRESS, name="www"))
    assert cluster.service.rrsets == (rrset("A", OTHER_ADDRESS, ttl_s=MIN_TTL_S),)


@pytest.mark.parametrize(
    "records",
    [
        [],
        [rrset("A", ADDRESS)],
        [rrset("A", OTHER_ADDRESS, ttl_s=MIN_TTL_S)],
        [replace(RAISED, unmanageable="It has a routing policy.")],
        [replace(RAISED, ttl_s=0)],
        [replace(RAISED, ttl_s=MAX_TTL_S + 1)],
    ],
    ids=["absent", "same TTL", "other value", "unmanageable", "zero", "too long"],
)
def test_nothing_but_another_valid_ttl_is_an_adjustment(records: list[RRset]) -> None:
    assert CODEC.abilities.alterations is not None
    assert CODEC.abilities.alterations.with_listed_ttl(item(), records) is None


def test_requested_ttl_is_no_adjustment() -> None:
    assert with_ttl(with_ttl(item(), MIN_TTL_S), 60) == item()


def test_unmanageable_record_set_is_not_what_remains_of_a_creation() -> None:
    alterations, intent = CODEC.abilities.alterations, rrset("A", ADDRESS, OTHER_ADDRESS).intent
    assert alterations is not None
    assert alterations.is_part_of(RAISED, intent)
    assert not alterations.is_part_of(replace(RAISED, unmanageable="It has a routing policy."), intent)


def test_text_that_the_service_splits_elsewhere_is_in_sync() -> None:
    assert CODEC.diff(item("TXT", txt={"values": ["onetwo"]}), [rrset("TXT", '"one" "two"')]) is None
