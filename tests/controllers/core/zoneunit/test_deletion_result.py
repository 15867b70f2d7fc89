"""Tests for the results that confirm the deletion of an item."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import ACCEPTED, is_condition_true
from controllers.api.zone_unit import UnitRecordSetStatus, ZoneUnit
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.projection import project_record_set
from tests.controllers.core.build import NOW, ZONE, condition, deleting, inputs, record_set, units, zone

LIVE, TERMINATING = record_set("www"), record_set("www", metadata=deleting(generation=2))
COMPLETED = {"observedGeneration": 1, "deletionCompleted": True}


def with_result(unit: ZoneUnit, fields: dict[str, Any] | None) -> ZoneUnit:
    (item,) = unit.spec.record_sets
    key = {"recordSetNamespace": item.record_set_namespace, "recordSetName": item.record_set_name}
    results = () if fields is None else (UnitRecordSetStatus.model_validate(key | fields),)
    return replace(unit, status=unit.status.model_copy(update={"record_sets": results}))


@pytest.mark.parametrize(
    ("result", "is_released"),
    [
        (COMPLETED, True),
        (None, False),
        ({"observedGeneration": 1}, False),
        (COMPLETED | {"deletionCompleted": False}, False),
        (COMPLETED | {"observedGeneration": 0}, False),
        (COMPLETED | {"observedGeneration": 2}, False),
    ],
)
def test_only_a_confirmation_of_the_items_generation_releases_it(
    result: dict[str, Any] | None, is_released: bool
) -> None:
    (requested,) = units(compose(inputs(TERMINATING, units=units(compose(inputs(LIVE))))))
    composition = compose(inputs(TERMINATING, units=[with_result(requested, result)]))
    assert (LIVE.key not in composition.needs_finalizer) is is_released


@pytest.mark.parametrize("is_evicted", [False, True])
def test_confirmation_of_a_predecessor_does_not_confirm_the_next_deletion(is_evicted: bool) -> None:
    claim, parent = TERMINATING, zone()
    (stored,) = units(compose(inputs(LIVE)))
    if is_evicted:
        claim, parent = record_set("www", namespace="tenant"), zone(evictions=[{"namespace": "tenant"}])
        item = stored.spec.record_sets[0].dump() | {"recordSetNamespace": "tenant"}
        stored = replace(stored, spec=stored.spec.model_validate(stored.spec.dump() | {"recordSets": [item]}))
    (requested,) = units(compose(inputs(claim, zone=parent, units=[with_result(stored, COMPLETED)])))
    assert requested.spec.record_sets[0].deletion_requested

    for result, remaining in ((COMPLETED, 1), (COMPLETED | {"observedGeneration": 2}, 0)):
        (after,) = units(compose(inputs(claim, zone=parent, units=[with_result(requested, result)])))
        assert len(after.spec.record_sets) == remaining


def test_confirmation_of_a_predecessor_is_not_projected() -> None:
    (stored,) = units(compose(inputs(LIVE)))
    stored = with_result(stored, COMPLETED | {"conditions": [condition("Programmed", "True", "Programmed")]})
    projected = project_record_set(LIVE, ZONE, ACCEPTED, stored.spec.record_sets[0], stored.status.record_sets[0], NOW)
    assert not is_condition_true(projected.status.conditions, "Programmed")
