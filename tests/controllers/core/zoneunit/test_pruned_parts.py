"""A part that has lost its last item terminates for as long as the provider takes. The zone must not notice."""

from dataclasses import replace

import pytest

from controllers.api.condition import ACCEPTED, Reason
from controllers.api.group import CORE_FINALIZER, KEEP_RECORDS
from controllers.api.zone_unit import ZoneUnit
from controllers.core.zoneunit.acceptance import with_pending_claims
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.deletion import can_undelete
from tests.controllers.core import build
from tests.controllers.core.build import NOW, inputs, record_set, zone

WWW = record_set("www", metadata={"finalizers": [CORE_FINALIZER]})
TERMINATING = {"deletionTimestamp": NOW, "finalizers": [CORE_FINALIZER]}


def main_and_pruned() -> list[ZoneUnit]:
    """The pruned part still confirms the deletion of an earlier `www`."""
    (main,) = build.units(compose(inputs(WWW)))
    other = build.unit(main.spec.model_copy(update={"part": 1}), metadata=TERMINATING, gone=[WWW.key])
    return [main, replace(other, spec=other.spec.model_copy(update={"record_sets": ()}))]


def test_edits_proceed_in_other_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.core.state.parts.MAX_PART_ITEMS", 1)
    added = record_set("new", "new")
    composition = compose(inputs(WWW, added, units=main_and_pruned()))
    assert composition.record_results == {WWW.key: ACCEPTED, added.key: ACCEPTED}
    assert list(composition.parts or {}) == [0, 2]
    assert not composition.current.results[WWW.key].deletion_completed
    assert not composition.current.has_duplicates


def test_converged_record_sets_are_not_visited() -> None:
    cache, units = CompositionCache(), main_and_pruned()
    cache.observe(WWW.key, WWW)
    first = compose(with_pending_claims(inputs(units=units[:1]), cache), cache)
    cache.mark_if_converged(WWW, first.current.items[WWW.key])
    assert with_pending_claims(inputs(units=units), cache).record_sets == ()


def test_released_zone_is_marked_before_it_is_deleted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.core.state.inputs.ZoneInputs.can_keep_records", True)
    released = zone(TERMINATING | {"annotations": {KEEP_RECORDS: zone().meta.uid}})
    composition = compose(inputs(WWW, zone=released, units=main_and_pruned()))
    assert not composition.delete_units
    assert composition.parts is not None
    assert composition.parts[0].zone.keep_records


def test_zone_can_be_undeleted() -> None:
    assert can_undelete(inputs(WWW, zone=zone(TERMINATING), units=main_and_pruned()))


def test_new_zone_waits_for_the_last_part_of_its_predecessor() -> None:
    composition = compose(inputs(WWW, units=main_and_pruned()[1:]))
    assert composition.parts is None
    assert composition.zone_result is not None
    assert composition.zone_result.reason is Reason.RECONCILING
