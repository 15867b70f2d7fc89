"""Tables for single rules that keep an unplanned RecordSet, without a cluster."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.group import KEEP_RECORDS
from controllers.apps.endpoint.retention import deletion_delay, served_by_child, terminating_zone
from tests.controllers.apps.caches import DELETING, Caches, status, store

ACCEPTED, RELEASED = status("Accepted", "True", "Accepted"), status("Accepted", "False", "ZoneDeleting")


@pytest.mark.parametrize(
    ("metadata", "successor", "record_status", "is_published", "is_kept"),
    [
        pytest.param(DELETING, None, ACCEPTED, True, True, id="still accepted"),
        pytest.param({}, None, ACCEPTED, True, False, id="not terminating"),
        pytest.param(DELETING, None, RELEASED, True, False, id="released"),
        pytest.param(DELETING | {"annotations": {KEEP_RECORDS: "zone"}}, None, ACCEPTED, True, False, id="retained"),
        pytest.param(DELETING, "example.test", ACCEPTED, True, False, id="renamed"),
        pytest.param(DELETING, "test", RELEASED, True, True, id="moving to the parent"),
        pytest.param(DELETING, "test", RELEASED, False, False, id="never published"),
        pytest.param({}, "app.example.test", ACCEPTED, True, False, id="moving to a child"),
    ],
)
def test_terminating_zone(
    metadata: dict[str, Any], successor: str | None, record_status: object, is_published: bool, is_kept: bool
) -> None:
    caches = Caches()
    caches.endpoint()
    caches.zone(**metadata)
    if successor is not None:
        caches.zone("successor", spec={"domainName": successor})
    existing = caches.record_set(status=record_status, published=is_published)
    assert (terminating_zone(existing, caches.decide()) is not None) is is_kept


def test_terminating_zone_keeps_nothing_without_a_source() -> None:
    caches = Caches()
    caches.zone(**DELETING)
    existing = caches.record_set(status=ACCEPTED)
    assert caches.decide().deleted == [existing]


@pytest.mark.parametrize(
    ("planned", "is_published", "is_kept"),
    [("test", True, True), ("test", False, False), ("example.test", True, False)],
)
def test_missing_child_zone_keeps_published_records(planned: str, is_published: bool, is_kept: bool) -> None:
    caches = Caches()
    caches.endpoint()
    caches.zone("other", spec={"domainName": planned})
    existing = caches.record_set(published=is_published)
    assert (served_by_child(existing, caches.decide()) is not None) is is_kept


def test_missing_zone_without_zone_units_serves_nothing() -> None:
    caches = Caches()
    caches.endpoint()
    caches.zone("parent", spec={"domainName": "test"})
    existing = store(caches.context.record_sets, "left", {"spec": Caches().record_set().spec.dump()})
    assert served_by_child(existing, caches.decide()) is None


@pytest.mark.parametrize(("new_target", "delay_s"), [(None, 5), ("lb.example.net", 0)])
def test_change_of_type_neither_starts_nor_awaits_the_deletion_delay(new_target: str | None, delay_s: float) -> None:
    caches = Caches()
    caches.zone()
    existing = caches.record_set()
    if new_target is not None:
        caches.endpoint(target=new_target)
    decision = caches.decide(delay_s=5)
    assert decision.delay_s == pytest.approx(delay_s)
    # The hostname's RecordSet in another view can have started the delay.
    assert (deletion_delay(existing, replace(decision, delay_s=5)) is not None) is bool(delay_s)
