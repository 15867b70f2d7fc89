"""Tests that a recreated RecordSet with the same generation does not inherit the previous one's result."""

from dataclasses import replace

from controllers.api.record_set import RecordSet, RecordSetStatus
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec, parse_zone_unit
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from tests.controllers.core.build import condition, inputs, meta, provider, record_set, unit

ORIGINAL, RECREATED = record_set("www"), record_set("www", metadata={"uid": "another"}, ttl=77)
PROGRAMMED = replace(
    RECREATED, status=RecordSetStatus.model_validate({"conditions": [condition("Programmed", "True", "Programmed")]})
)


def at(spec: ZoneUnitSpec, generation: int, seen: int) -> ZoneUnit:
    """Build part 0 at `generation`, with provider results for generation `seen`."""
    reported = unit(spec)
    status = {**reported.status.dump(), "observedGeneration": seen}
    metadata = meta("team", "example", generation=generation)
    return parse_zone_unit({"metadata": metadata, "spec": spec.dump(), "status": status})


def spec_of(*claims: RecordSet) -> ZoneUnitSpec:
    parts = compose(inputs(*claims)).parts
    assert parts is not None
    return parts[0]


BEFORE, AFTER = spec_of(ORIGINAL), spec_of(RECREATED)


def test_result_is_hidden_until_the_provider_observes_the_recreated_item() -> None:
    cache = CompositionCache()
    compose(inputs(ORIGINAL, units=[at(BEFORE, 1, 1)]), cache)
    for stored, is_hidden in (
        (at(BEFORE, 1, 1), True),  # before the write
        (at(AFTER, 2, 1), True),  # written but not observed
        (at(AFTER, 3, 1), True),  # after an unrelated write
        (at(AFTER, 3, 2), False),
        (at(AFTER, 3, 3), False),
    ):
        composed = compose(inputs(RECREATED, units=[stored]), cache)
        assert (RECREATED.key in composed.stale_results) is is_hidden, stored.meta


def test_normal_update_hides_no_result() -> None:
    edited = record_set("www", metadata={"generation": 2}, ttl=77)
    cache = CompositionCache()
    compose(inputs(ORIGINAL, units=[at(BEFORE, 1, 1)]), cache)
    assert compose(inputs(edited, units=[at(BEFORE, 1, 1)]), cache).stale_results == frozenset()


def test_result_is_shown_again_when_the_item_was_not_written() -> None:
    cache = CompositionCache()
    compose(inputs(RECREATED, units=[at(BEFORE, 1, 1)]), cache)
    assert compose(inputs(ORIGINAL, units=[at(BEFORE, 1, 1)]), cache).stale_results == frozenset()


def test_restart_hides_results_that_were_never_reported() -> None:
    cache = CompositionCache()
    assert RECREATED.key in compose(inputs(RECREATED, units=[at(AFTER, 2, 1)]), cache).stale_results
    assert RECREATED.key in compose(inputs(RECREATED, units=[at(AFTER, 3, 1)]), cache).stale_results
    assert compose(inputs(RECREATED, units=[at(AFTER, 3, 2)]), cache).stale_results == frozenset()
    assert compose(inputs(RECREATED, units=[at(AFTER, 4, 3)]), cache).stale_results == frozenset(), (
        "markers are rebuilt only once"
    )


def test_restart_does_not_hide_current_results() -> None:
    assert compose(inputs(PROGRAMMED, units=[at(AFTER, 2, 1)]), CompositionCache()).stale_results == frozenset()
    assert compose(inputs(RECREATED, units=[at(AFTER, 2, 2)]), CompositionCache()).stale_results == frozenset()


def test_result_stays_visible_when_the_recreated_record_set_is_rejected() -> None:
    text = record_set("text", type="TXT", txt={"values": ["x"]})
    same_ttl = provider(zoneUnit={"validationRules": [{"rule": "self.ttl == other.ttl"}]})
    composed = compose(inputs(RECREATED, text, provider=same_ttl, units=[at(spec_of(ORIGINAL, text), 1, 1)]))
    assert not composed.record_results[RECREATED.key].accepted
    assert composed.stale_results == frozenset()
