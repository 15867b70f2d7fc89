"""Differential tests: skipping converged RecordSets and unrelated items must not change a composition."""

import random
from dataclasses import replace

import pytest

from controllers.api.condition import ACCEPTED
from controllers.api.group import CORE_FINALIZER
from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec
from controllers.core.declaration.owner import find_hidden
from controllers.core.zoneunit.acceptance import with_pending_claims
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from lib.base.overlay import OverlayDict
from lib.kube.objects import ObjectKey
from tests.controllers.core import build
from tests.controllers.core.build import NOW, TYPES, inputs, meta, record_set, zone
from tests.controllers.core.declaration.payloads import BODIES
from tests.controllers.core.zoneunit.unit_parser import ZoneUnitParser
from tests.effort import effort

NAMES = ("@", "a", "b", "c", "*", "*.a", "x.a", "y.a", "x.b", "x.y.a", "x.y.c", "y.y.c")
GRANT = {
    "namespaces": {"selector": {"matchLabels": {"dns": "yes"}}},
    "records": [{"name": {"pattern": "x.*|b"}, "types": TYPES}],
}


def next_version(rng: random.Random, key: ObjectKey, old: RecordSet | None, step: int) -> RecordSet | None:
    """Create, edit, terminate or forcibly remove a RecordSet."""
    if old is not None and (old.deleting or rng.random() < 0.1):
        return None
    kind = old.spec.type.value if old else rng.choice(["A", "A", "TXT", "CNAME", "NS"])
    deleted = NOW if old and rng.random() < 0.3 else None
    metadata = {"generation": step, "finalizers": [CORE_FINALIZER], "deletionTimestamp": deleted}
    owner = old.spec.name if old else rng.choice(NAMES)
    return record_set(key.name, owner, namespace=key.namespace, metadata=metadata, type=kind, ttl=step, **BODIES[kind])


def programmed(parser: ZoneUnitParser, spec: ZoneUnitSpec, step: int) -> ZoneUnit:
    results = [item.dump() | {"deletionCompleted": item.deletion_requested} for item in spec.record_sets]
    status = {"observedGeneration": step, "recordSets": results}
    return parser({"metadata": meta("team", f"p{spec.part}", generation=step), "spec": spec.dump(), "status": status})


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(effort(4, full=30)))
def test_incremental_composition_equals_full_composition(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.core.state.parts.MAX_PART_ITEMS", 3)
    rng, cache, parser = random.Random(seed), CompositionCache(), ZoneUnitParser()
    claims: dict[ObjectKey, RecordSet | None] = {}
    units: dict[int, ZoneUnit] = {}
    projected: dict[ObjectKey, object] = {}
    backups: list[ZoneUnit] = []
    skipped = 0
    for step in range(1, 150):
        key = ObjectKey(rng.choice(["team", "app"]), f"r{rng.randrange(10)}")
        claims[key] = next_version(rng, key, claims.get(key), step)
        cache.observe(key, claims[key])
        if step % 11 == 0 and backups:
            restored = rng.choice(backups)
            units[restored.spec.part] = restored
        given = inputs(
            *filter(None, claims.values()),
            zone=zone({"generation": 1 + step // 30}, allowedRecordSets=[] if step // 30 == 3 else [GRANT]),
            units=[units[part] for part in sorted(units)],
            labels={"team": {}, "app": {"dns": "yes" if step % 17 else "no"}},
        )
        given = given if step % 23 else replace(given, zone_class=None)
        narrowed = with_pending_claims(given, cache)
        actual = compose(narrowed, cache)
        with monkeypatch.context() as patch:
            patch.setattr("controllers.core.declaration.owner._MAX_SUBTREE_SCANS", -1)
            expected = compose(given)
        assert (actual.parts, actual.current) == (expected.parts, expected.current)
        assert actual.needs_finalizer.union(cache.converged) == expected.needs_finalizer
        skipped += len(cache.converged)
        hidden = find_hidden(expected.current.items.values(), "example.com")
        for claim in given.record_sets:
            key, result = claim.key, expected.record_results.get(claim.key)
            state = (claim, result, expected.current.items.get(key), expected.current.results.get(key), hidden.get(key))
            if key in cache.converged:
                assert projected[key] == state
                continue
            assert actual.record_results.get(key) == result
            projected[key] = state
            if result == ACCEPTED:
                cache.mark_if_converged(claim, actual.current.items.get(key))
        cache.retain(set(cache.pending))
        if actual.parts is not None:
            units = {
                part: units[part] if part in units and units[part].spec == spec else programmed(parser, spec, step)
                for part, spec in actual.parts.items()
            }
            backups += [unit for part, unit in units.items() if part]
    assert skipped > 100


def test_record_set_that_changes_during_a_reconcile_stays_pending() -> None:
    cache, claim = CompositionCache(), record_set("www", metadata={"finalizers": [CORE_FINALIZER]})
    cache.observe(claim.key, claim)
    parts = compose(with_pending_claims(inputs(), cache), cache).parts
    assert parts is not None
    cache.observe(claim.key, edited := record_set("www", ttl=5))
    cache.mark_if_converged(claim, parts[0].record_sets[0])
    assert with_pending_claims(inputs(), cache).record_sets == (edited,)


def test_stale_copy_of_a_converged_item_is_removed_from_its_old_part() -> None:
    cache, claim = CompositionCache(), record_set("www", metadata={"finalizers": [CORE_FINALIZER]})
    (main,) = build.units(compose(inputs(claim)))
    copies = [main, build.unit(main.spec.model_copy(update={"part": 1}))]
    cache.observe(claim.key, claim)
    first = compose(with_pending_claims(inputs(units=copies), cache), cache)
    cache.mark_if_converged(claim, first.current.items[claim.key])

    # The write that removes the copy has failed, so the next reconcile sees the same parts.
    narrowed = with_pending_claims(inputs(units=copies), cache)
    assert narrowed.record_sets == ()
    parts = compose(narrowed, cache).parts
    assert parts is not None
    assert {part: len(spec.record_sets) for part, spec in parts.items()} == {0: 0, 1: 1}


def test_new_record_set_is_composed_without_reading_the_whole_zone(monkeypatch: pytest.MonkeyPatch) -> None:
    cache, parser = CompositionCache(), ZoneUnitParser()
    claims = [record_set(f"r{number}", f"r{number}", metadata={"finalizers": [CORE_FINALIZER]}) for number in range(60)]
    units = [programmed(parser, spec, 1) for spec in (compose(inputs(*claims)).parts or {}).values()]
    for claim in claims:
        cache.observe(claim.key, claim)
    stored = compose(with_pending_claims(inputs(units=units), cache), cache).current
    for claim in claims:
        cache.mark_if_converged(claim, stored.items[claim.key])

    added = record_set("new", "new")
    cache.observe(added.key, added)
    monkeypatch.setattr(OverlayDict, "_flatten", lambda _: pytest.fail("iterated over all items"))
    parts = compose(with_pending_claims(inputs(units=units), cache), cache).parts

    assert parts is not None
    assert parts[1] is units[1].spec
    assert added.key in {item.key for item in parts[3].record_sets}
