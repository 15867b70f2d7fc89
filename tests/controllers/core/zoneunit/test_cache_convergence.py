"""Tests for when a RecordSet is left out of compositions, and for the events that bring it back."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.group import CORE_FINALIZER
from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import ZoneUnit
from controllers.core.state.inputs import ZoneInputs
from controllers.core.state.parts import build_item
from controllers.core.zoneunit.acceptance import with_pending_claims
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.conversion import conversion_requests
from tests.controllers.core.build import deleting, inputs, provider, record_set, two_versions, units, zone, zone_class

FINALIZED = {"finalizers": [CORE_FINALIZER]}
WWW = record_set("www", metadata=FINALIZED)


def evaluated(*claims: RecordSet, **more: Any) -> tuple[CompositionCache, ZoneInputs]:
    """Return a cache that has composed these programmed RecordSets, and its inputs."""
    cache = CompositionCache()
    for claim in claims:
        cache.observe(claim.key, claim)
    given = inputs(*claims, **{"units": units(compose(inputs(*claims))), **more})
    compose(with_pending_claims(given, cache), cache)
    return cache, given


def converge(cache: CompositionCache, given: ZoneInputs) -> None:
    for claim in given.record_sets:
        cache.mark_if_converged(claim, cache.merge(given).items[claim.key])


def pending(cache: CompositionCache, given: ZoneInputs) -> set[str]:
    return {claim.meta.name for claim in with_pending_claims(given, cache).record_sets}


def test_programmed_record_set_is_skipped() -> None:
    cache, given = evaluated(WWW)
    converge(cache, given)
    assert pending(cache, given) == set()


@pytest.mark.parametrize(
    "claim",
    [
        record_set("www"),
        record_set("www", metadata={"generation": 2, **FINALIZED}, ttl=5),
    ],
    ids=["no finalizer", "update not written"],
)
def test_record_set_with_work_left_stays_pending(claim: RecordSet) -> None:
    cache, given = evaluated(claim, units=units(compose(inputs(WWW))))
    converge(cache, given)
    assert pending(cache, given) == {"www"}


def test_terminating_record_set_stays_pending() -> None:
    cache, given = evaluated(WWW)
    terminating = record_set("www", metadata=deleting())
    cache.observe(WWW.key, terminating)
    assert given.zone is not None
    cache.precheck_record_set(terminating, given.zone, given)
    converge(cache, replace(given, record_sets=(terminating,)))
    assert pending(cache, given) == {"www"}


def test_record_set_that_was_edited_since_its_evaluation_stays_pending() -> None:
    cache, given = evaluated(WWW)
    edited = record_set("www", metadata={"generation": 2, **FINALIZED}, ttl=5)
    cache.observe(WWW.key, edited)
    converge(cache, replace(given, record_sets=(edited,)))
    assert pending(cache, given) == {"www"}


def test_record_set_with_a_stale_result_stays_pending() -> None:
    cache, given = evaluated(WWW)
    cache.progress.mark_result_stale(WWW.key, 0, given.units)
    converge(cache, given)
    assert pending(cache, given) == {"www"}


def test_every_record_set_is_pending_while_the_zone_changes_state() -> None:
    _, given = evaluated(WWW)
    (unit,) = given.units
    terminating = replace(unit, meta=replace(unit.meta, deletion_timestamp="2026-11-30T12:00:00Z"))
    migrating = replace(given.versions, previous={"v0": given.versions.storage})
    for change in ({"zone": None}, {"zone": zone(deleting())}, {"units": (terminating,)}, {"versions": migrating}):
        cache, _ = evaluated(WWW, units=given.units)
        converge(cache, given)
        assert pending(cache, replace(given, **change)) == {"www"}, change


def test_new_delegation_makes_the_records_that_it_hides_pending() -> None:
    text: dict[str, Any] = {"type": "TXT", "txt": {"values": ["x"]}, "metadata": FINALIZED}
    claims = [record_set(name, owner, **text) for name, owner in (("at", "sub"), ("below", "x.sub"), ("far", "www"))]
    cache, given = evaluated(*claims)
    converge(cache, given)
    cut = build_item(record_set("cut", "sub", type="NS", ns={"nameServers": ["ns.test"]}))
    (unit,) = given.units
    delegated: ZoneUnit = replace(unit, spec=unit.spec.model_copy(update={"part": 1, "record_sets": (cut,)}))
    delegated = replace(delegated, status=type(unit.status)())
    assert pending(cache, replace(given, units=(unit, delegated))) == {"at", "below"}


def test_zone_is_evaluated_again_when_its_labels_change() -> None:
    rule = {"rule": "!has(self.metadata.labels) || !('locked' in self.metadata.labels)"}
    strict, cache = provider(zone={"validationRules": [rule]}), CompositionCache()
    for labels, is_accepted in (({}, True), ({"locked": "yes"}, False)):
        result = compose(inputs(zone=zone({"labels": labels}), provider=strict), cache).zone_result
        assert result is not None
        assert result.accepted is is_accepted


@pytest.mark.parametrize("edited", ["a", "b"])
def test_pair_rules_are_evaluated_again_when_either_record_set_changes(edited: str) -> None:
    same_ttl = provider(zoneUnit={"validationRules": [{"rule": "self.ttl == other.ttl"}]})
    bodies: dict[str, dict[str, Any]] = {"a": {}, "b": {"type": "TXT", "txt": {"values": ["x"]}}}
    claims = {name: record_set(name, **body) for name, body in bodies.items()}
    cache = CompositionCache()
    first = compose(inputs(*claims.values(), provider=same_ttl), cache)
    assert first.parts is not None
    (unit,) = units(first)
    claims[edited] = record_set(edited, metadata={"generation": 2}, ttl=5, **bodies[edited])
    stored = replace(unit, spec=first.parts[0])
    after = compose(inputs(*claims.values(), provider=same_ttl, units=[stored]), cache)
    assert not after.record_results[claims[edited].key].accepted
    assert after.parts == first.parts


@pytest.mark.parametrize("state", [{"zone": zone(deleting())}, {"zone_class": zone_class(None)}, {"zone": None}])
def test_no_conversion_is_requested_for_a_zone_that_is_not_active(state: dict[str, Any]) -> None:
    assert conversion_requests(inputs(WWW, provider=two_versions(), **state), CompositionCache()) is None
