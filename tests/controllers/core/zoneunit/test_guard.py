"""Tests for the change guard's threshold, exemptions, confirmation and batching."""

import re
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import hypothesis
import pytest
from hypothesis import strategies as st

from controllers.api.condition import ConditionResult, ConditionStatus, ConditionType, Reason, find_condition
from controllers.api.group import CONFIRM_CHANGE, KEEP_RECORDS, UNDELETE
from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import UnitRecordSet, with_declared
from controllers.core.state.inputs import (
    GuardInputs,
    Namespaces,
    ZoneInputs,
)
from controllers.core.zoneunit.batches import MAX_SHARED_WAIT_S, MAX_WINDOW_S, QUIET_PERIOD_S, BatchWindow
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.guard import (
    AWAITING_BATCH,
    BLOCKED_BY_GUARD,
    BLOCKED_BY_PROTECTION,
    HELD_DELETION,
    GuardedAction,
    GuardedChange,
    confirmation_hash,
    find_changes,
    find_excessive,
    programmed_items,
    select_guarded,
)
from controllers.core.zoneunit.projection import project_record_set, project_zone
from lib.kube.objects import ObjectKey
from tests.controllers.core.build import (
    NOW,
    ZONE,
    condition,
    deleting,
    inputs,
    record_set,
    two_versions,
    unit,
    units,
    with_terminating,
    zone,
    zone_class,
)
from tests.controllers.core.zoneunit.guarded_zone import GUARDED, claims, confirmed, programmed_units

MOVED = {"a": {"addresses": ["192.0.2.9"]}}


def deleted(claim: RecordSet) -> RecordSet:
    return record_set(claim.meta.name, claim.spec.name, namespace=claim.meta.namespace, metadata=deleting(generation=2))


def edited(claim: RecordSet, generation: int = 2, **spec: Any) -> RecordSet:
    metadata = {"generation": generation}
    name, owner, namespace = claim.meta.name, claim.spec.name, claim.meta.namespace
    return record_set(name, owner, namespace=namespace, metadata=metadata, type="A", **(spec or MOVED))


def items(composition: Composition) -> dict[ObjectKey, UnitRecordSet]:
    assert composition.parts is not None
    return {item.key: item for spec in composition.parts.values() for item in spec.record_sets}


def records(composition: Composition) -> dict[ObjectKey, UnitRecordSet]:
    """Return the items as a provider reads them, without the notes about held changes."""
    return {key: with_declared(item, held=None) for key, item in items(composition).items()}


def blocked_result_of(composition: Composition) -> ConditionResult | None:
    return composition.change_set.blocked_result if composition.change_set is not None else None


def hash_of(composition: Composition) -> str:
    assert composition.change_set is not None
    return confirmation_hash(composition.change_set.blocked)


def zone_with_changes(count: int, of: int, change: Any = deleted, **more: Any) -> tuple[list[RecordSet], ZoneInputs]:
    """Return `of` programmed RecordSets, and inputs in which `change` is applied to the first `count`."""
    existing = claims(of)
    after = [change(each) for each in existing[:count]] + existing[count:]
    return existing, inputs(*after, units=programmed_units(existing), **{"zone_class": GUARDED, **more})


@pytest.mark.parametrize("change", [deleted, edited])
@pytest.mark.parametrize(
    ("count", "of", "guard", "is_blocked"),
    [
        (3, 10, {}, False),
        (4, 10, {}, True),
        (9, 9, {}, False),
        (9, 9, {"minRecords": 0}, True),
        (30, 100, {}, False),
        (31, 100, {}, True),
        (1, 100, {"maxPercent": 1}, False),
        (2, 100, {"maxPercent": 1}, True),
        (20, 20, {"maxPercent": 100}, False),
        (1, 3, {"maxPercent": 33, "minRecords": 3}, True),
        (1, 3, {"maxPercent": 34, "minRecords": 3}, False),
    ],
)
def test_changes_over_the_threshold_are_blocked(
    change: Any, count: int, of: int, guard: dict[str, int], is_blocked: bool
) -> None:
    existing, given = zone_with_changes(count, of, change, zone_class=zone_class(changeGuard=guard))
    composed = compose(given)
    assert composed.find_held() == (frozenset(each.key for each in existing[:count]) if is_blocked else frozenset())
    before = {item.key: item for unit in given.units for item in unit.spec.record_sets}
    assert (records(composed) == before) is is_blocked
    assert composed.needs_finalizer == before.keys(), "every claim keeps its finalizer"
    assert (blocked_result_of(composed) is not None) is is_blocked


def test_nothing_is_blocked_without_a_guard() -> None:
    _, given = zone_with_changes(20, 20, zone_class=zone_class())
    composed = compose(given)
    assert (composed.change_set, composed.find_held()) == (None, frozenset())
    assert all(item.deletion_requested for item in items(composed).values())


@pytest.mark.parametrize(("count", "is_blocked"), [(60, False), (61, True)])
def test_mass_change_threshold_counts_all_parts(count: int, is_blocked: bool) -> None:
    def text(number: int, **more: Any) -> RecordSet:
        return record_set(f"r{number:04}", f"w{number}", type="TXT", txt={"values": [f"{number}" + "x" * 3900]}, **more)

    stored = programmed_units([text(number) for number in range(200)])
    assert len(stored) > 1
    step = 200 // count
    chosen = list(range(0, 200, step))[:count]
    after = [text(number, metadata=deleting(generation=2) if number in chosen else {}) for number in range(200)]
    composed = compose(inputs(*after, units=stored, zone_class=GUARDED))
    assert len(composed.find_held()) == (count if is_blocked else 0)
    before = {item.key: item for unit in stored for item in unit.spec.record_sets}
    assert (records(composed) == before) is is_blocked


def test_message_contains_counts_and_confirmation_annotation() -> None:
    existing = claims(20)
    after = [*(deleted(each) for each in existing[:5]), *(edited(each) for each in existing[5:7]), *existing[7:]]
    composed = compose(inputs(*after, units=programmed_units(existing), zone_class=GUARDED))
    guard_condition = blocked_result_of(composed)
    assert guard_condition is not None
    assert (guard_condition.status, guard_condition.reason) == (ConditionStatus.FALSE, Reason.PROVIDER_CHANGE_PENDING)
    assert "5 of 20 programmed record sets would be deleted and 2 changed" in guard_condition.message
    assert "30 percent" in guard_condition.message
    assert guard_condition.message.endswith(f"{CONFIRM_CHANGE}: {hash_of(composed)}")
    assert {composed.record_results[each.key] for each in existing[:5]} == {HELD_DELETION}
    assert {composed.record_results[each.key] for each in existing[5:7]} == {BLOCKED_BY_GUARD}


def test_creations_proceed_while_other_changes_are_blocked() -> None:
    _, given = zone_with_changes(15, 20)
    new = [record_set(f"new-{number}", f"n{number}") for number in range(30)]
    composed = compose(replace(given, record_sets=(*given.record_sets, *new)))
    assert len(composed.find_held()) == 15
    assert {each.key for each in new} <= items(composed).keys()
    assert all(composed.record_results[each.key].accepted for each in new)


def test_creations_are_not_counted() -> None:
    existing = claims(10)
    composed = compose(inputs(*claims(100), units=programmed_units(existing), zone_class=GUARDED))
    assert composed.change_set is None
    assert len(items(composed)) == 100


def test_new_record_set_conflicts_with_one_whose_deletion_is_blocked() -> None:
    _, given = zone_with_changes(10, 10)
    duplicate = record_set("duplicate", "w0")
    composed = compose(replace(given, record_sets=(*given.record_sets, duplicate)))
    assert composed.record_results[duplicate.key].reason is Reason.RECORD_SET_CONFLICT


def test_unprogrammed_record_sets_are_not_counted() -> None:
    existing = claims(20)
    unseen = units(compose(inputs(*existing)), reported=False)
    composed = compose(inputs(*map(deleted, existing), units=unseen, zone_class=GUARDED))
    assert composed.find_held() == frozenset()


def test_unprogrammed_record_sets_do_not_count_against_programmed_ones() -> None:
    existing = claims(20)
    (stored,) = programmed_units(existing)
    half = replace(stored, status=stored.status.model_copy(update={"record_sets": stored.status.record_sets[:10]}))
    composed = compose(inputs(*existing[:10], *map(deleted, existing[10:]), units=[half], zone_class=GUARDED))
    assert composed.change_set is None


def test_deletions_in_progress_are_not_counted_again() -> None:
    existing = claims(20)
    half = [*map(deleted, existing[:10]), *existing[10:]]
    going = programmed_units(half, units=programmed_units(existing))
    assert compose(inputs(*half, units=going, zone_class=GUARDED)).change_set is None
    completed = unit(going[0].spec, gone=[each.key for each in existing[:10]])
    assert compose(inputs(*half, units=[completed], zone_class=GUARDED)).change_set is None
    revived = [*map(edited, existing[:10]), *existing[10:]]
    assert compose(inputs(*revived, units=going, zone_class=GUARDED)).change_set is None
    composed = compose(inputs(*map(deleted, existing), units=going, zone_class=GUARDED))
    assert composed.find_held() == {each.key for each in existing[10:]}
    guard_condition = blocked_result_of(composed)
    assert guard_condition is not None
    assert "10 of 10" in guard_condition.message


def test_new_generation_with_unchanged_content_is_not_counted() -> None:
    existing, given = zone_with_changes(20, 20, lambda each: edited(each, a={"addresses": ["192.0.2.1"]}))
    composed = compose(given)
    assert composed.change_set is None
    assert {item.observed_generation for item in items(composed).values()} == {2}
    assert len(existing) == 20


def test_record_set_recreated_with_a_new_name_counts_as_a_deletion() -> None:
    _, given = zone_with_changes(10, 10, lambda each: record_set(each.meta.name, f"x{each.spec.name}"))
    composed = compose(given)
    assert composed.change_set is not None
    assert {each.action for each in composed.change_set.blocked} == {GuardedAction.DELETE}
    assert not any(item.deletion_requested for item in items(composed).values())


def test_revoked_grant_is_not_counted() -> None:
    existing = [record_set(f"r{number}", f"w{number}", namespace="other") for number in range(20)]
    team = {"team": {}, "other": {"team": "other"}}
    selector = {"selector": {"matchLabels": {"team": "other"}}}
    grant = zone(allowedRecordSets=[{"namespaces": selector, "records": [{"name": {"pattern": ".*"}, "types": ["A"]}]}])
    stored = programmed_units(existing, zone=grant, labels=team)
    composed = compose(inputs(*existing, labels=team, units=stored, zone_class=GUARDED))
    assert composed.change_set is None
    assert not any(item.allowed for item in items(composed).values())


def test_storage_version_migration_is_not_counted() -> None:
    existing, stored = claims(20), programmed_units(claims(20))
    composed = compose(inputs(*existing, provider=two_versions(), units=stored, zone_class=GUARDED))
    assert composed.change_set is None
    assert composed.parts is not None
    assert composed.parts[0].provider.version == "v2"


def test_terminating_zone_is_exempt() -> None:
    _, given = zone_with_changes(20, 20, zone=zone(deleting()))
    composed = compose(given)
    assert composed.change_set is None
    assert all(item.deletion_requested for item in items(composed).values())


def test_mass_deletion_is_allowed_in_a_terminating_namespace() -> None:
    _, given = zone_with_changes(20, 20)
    composed = compose(with_terminating(given, ZONE.namespace))
    assert composed.change_set is None
    assert all(item.deletion_requested for item in items(composed).values())


def test_record_sets_in_a_terminating_namespace_are_exempt() -> None:
    ours = claims(10)
    theirs = [record_set(f"t{number}", f"t{number}", namespace="other") for number in range(10)]
    team = {"team": {}, "other": {"team": "other"}}
    selector = {"selector": {"matchLabels": {"team": "other"}}}
    grant = zone(allowedRecordSets=[{"namespaces": selector, "records": [{"name": {"pattern": ".*"}, "types": ["A"]}]}])
    stored = programmed_units([*ours, *theirs], zone=grant, labels=team)
    given = inputs(*ours, *map(deleted, theirs), zone=grant, labels=team, units=stored, zone_class=GUARDED)
    assert compose(given).find_held() == {each.key for each in theirs}
    assert compose(with_terminating(given, "other")).find_held() == frozenset()
    assert compose(with_terminating(given, ZONE.namespace)).find_held() == frozenset()


@pytest.mark.parametrize("change", [deleted, edited])
def test_confirmation_applies_only_to_the_exact_change_set(change: Any) -> None:
    existing, given = zone_with_changes(10, 20, change)
    confirmation = hash_of(compose(given))
    through = compose(replace(given, zone=confirmed(confirmation)))
    assert (through.change_set, through.find_held()) == (None, frozenset())
    before = {item.key: item for unit in given.units for item in unit.spec.record_sets}
    assert {key for key, item in items(through).items() if item != before[key]} == {each.key for each in existing[:10]}

    one_more = (*given.record_sets[:10], change(existing[10]), *given.record_sets[11:])
    other = compose(replace(given, zone=confirmed(confirmation), record_sets=one_more))
    assert len(other.find_held()) == 11
    assert hash_of(other) != confirmation


def test_confirmation_cannot_be_reused() -> None:
    existing, given = zone_with_changes(10, 20, edited)
    confirmation = hash_of(compose(given))
    stored = units(compose(replace(given, zone=confirmed(confirmation))))
    back = [edited(each, 3, a={"addresses": ["192.0.2.1"]}) for each in existing[:10]] + existing[10:]
    assert len(compose(inputs(*back, units=stored, zone=confirmed(confirmation), zone_class=GUARDED)).find_held()) == 10
    again = [edited(each, 4) for each in existing[:10]] + existing[10:]
    first = programmed_units(back, units=stored)
    assert len(compose(inputs(*again, units=first, zone=confirmed(confirmation), zone_class=GUARDED)).find_held()) == 10


def test_recreated_record_sets_need_a_new_confirmation() -> None:
    _, given = zone_with_changes(20, 20)
    confirmation = hash_of(compose(given))
    recreated = [replace(each, meta=replace(each.meta, uid=f"new-{each.meta.uid}")) for each in given.record_sets]
    composed = compose(replace(given, zone=confirmed(confirmation), record_sets=tuple(recreated)))
    assert len(composed.find_held()) == 20


def test_confirmation_survives_a_partial_write() -> None:
    existing, given = zone_with_changes(20, 20)
    cache = CompositionCache()
    agreed = confirmed(hash_of(compose(given, cache)))
    compose(replace(given, zone=agreed), cache)
    half = programmed_units([*map(deleted, existing[:5]), *existing[5:]], units=given.units)
    rest = replace(given, zone=agreed, units=tuple(half))
    assert compose(rest, cache).find_held() == frozenset()
    assert len(compose(rest).find_held()) == 15, "a restart requires a new confirmation"


@pytest.mark.parametrize(
    ("selected_class", "is_blocked"),
    [
        (zone_class(("False", "InvalidParameters"), changeGuard={}), 20),
        (zone_class(None, changeGuard={}), 20),
        (zone_class(("False", "InvalidParameters")), 0),
        (None, 0),
    ],
    ids=["class not accepted", "class not reconciled", "guard switched off", "class gone"],
)
def test_guard_applies_to_deletions_in_an_unaccepted_zone(selected_class: Any, is_blocked: int) -> None:
    _, given = zone_with_changes(20, 20, zone_class=selected_class)
    composed = compose(given)
    assert len(composed.find_held()) == is_blocked
    assert composed.needs_finalizer == {each.key for each in given.record_sets}
    if is_blocked:
        assert all(item.is_held_deletion for item in items(composed).values())
        agreed = compose(replace(given, zone=confirmed(hash_of(composed))))
        assert all(item.deletion_requested for item in items(agreed).values())
    else:
        assert all(item.deletion_requested for item in items(composed).values())


def test_small_change_is_deferred_while_the_batch_window_is_open() -> None:
    existing, given = zone_with_changes(1, 20)
    composed = compose(replace(given, guard=GuardInputs({"team": 0.5})))
    assert composed.find_held() == {existing[0].key}
    assert blocked_result_of(composed) is None
    assert composed.record_results[existing[0].key] == AWAITING_BATCH
    assert not any(item.deletion_requested for item in items(composed).values())


def test_zone_below_min_records_is_not_batched() -> None:
    _, given = zone_with_changes(1, 9)
    assert compose(given).change_set is None


@hypothesis.given(
    st.lists(st.sampled_from([None, deleted, edited, "new"]), max_size=30),
    st.integers(1, 100),
    st.integers(0, 12),
    st.booleans(),
)
@hypothesis.example([None, None, edited, deleted], 1, 0, False)
@pytest.mark.slow
def test_change_set_is_applied_or_blocked_atomically(
    changes: list[Any], percent: int, least: int, collecting: bool
) -> None:
    named = list(zip(claims(len(changes)), changes, strict=True))
    existing = [claim for claim, change in named if change != "new"]
    after = [change(claim) if callable(change) else claim for claim, change in named]
    guarded = zone_class(changeGuard={"maxPercent": percent, "minRecords": least})
    stored = programmed_units(existing)
    scene = replace(
        inputs(*after, units=stored, zone_class=guarded), guard=GuardInputs({"team": 0.5} if collecting else {})
    )
    composed, cache = compose(scene), CompositionCache()
    assert composed == compose(scene, cache) == compose(scene, cache)
    before = {item.key: item for unit in stored for item in unit.spec.record_sets}
    desired = records(composed)
    assert desired.keys() == {claim.key for claim in after}
    requested = {claim.key for claim, change in named if callable(change)}
    altered = {key for key, item in before.items() if desired[key] != item}
    assert altered in (set(), requested)
    assert composed.find_held() == requested - altered
    over = len(requested) * 100 > percent * len(existing) and len(existing) >= least
    assert (blocked_result_of(composed) is not None) is over
    assert not (altered and over)


@pytest.mark.slow
def test_single_change_reads_only_a_few_results() -> None:
    class Counting(dict[ObjectKey, Any]):
        requested = 0

        def get(self, key: ObjectKey, default: Any = None) -> Any:
            self.requested += 1
            return super().get(key, default)

    _, given = zone_with_changes(1, 1000, edited)
    composed = compose(given)
    counting = Counting(composed.current.results)
    watched = replace(composed.current, results=counting)
    changes = find_changes(watched, items(composed), {each.key: each for each in given.record_sets})
    assert len(changes) == 1
    assert select_guarded(given, watched, changes) == changes
    assert not find_excessive(changes, lambda: programmed_items(watched), 30)
    assert counting.requested < 20


def test_hash_ignores_order_and_covers_every_field() -> None:
    changes = [GuardedChange(ObjectKey("team", f"r{n}"), GuardedAction.DELETE, f"u{n}", n) for n in range(20)]
    assert confirmation_hash(changes) == confirmation_hash(reversed(changes))
    variants: Iterable[GuardedChange] = (
        replace(changes[0], uid="other"),
        replace(changes[0], generation=9),
        replace(changes[0], action=GuardedAction.CHANGE),
        replace(changes[0], key=ObjectKey("other", "r0")),
    )
    assert len({confirmation_hash([each, *changes[1:]]) for each in (changes[0], *variants)}) == 5


@pytest.mark.parametrize("change", [deleted, edited])
def test_blocked_record_set_reports_the_guard_and_its_programmed_generation(change: Any) -> None:
    existing, given = zone_with_changes(20, 20, change)
    composed = compose(given)
    key = existing[0].key
    claim = next(each for each in given.record_sets if each.key == key)
    acceptance, item, result = composed.record_results[key], composed.current.items[key], composed.current.results[key]
    status = project_record_set(claim, ZONE, acceptance, item, result, NOW, is_held=True).status
    accepted = find_condition(status.conditions, ConditionType.ACCEPTED)
    programmed = find_condition(status.conditions, ConditionType.PROGRAMMED)
    assert accepted is not None
    assert (accepted.status, accepted.reason, accepted.observed_generation) == ("Unknown", "Reconciling", 2)
    assert accepted.message == (HELD_DELETION if change is deleted else BLOCKED_BY_GUARD).message
    assert programmed is not None
    assert (programmed.status, programmed.reason, programmed.observed_generation) == ("True", "Programmed", 1)


def test_blocked_record_set_keeps_programmed_without_a_provider_result() -> None:
    _, given = zone_with_changes(20, 20, edited)
    composed = compose(given)
    claim = given.record_sets[0]
    actual = claim.status.model_validate({"conditions": [condition("Programmed", "True", "Programmed")]})
    item = composed.current.items[claim.key]
    status = project_record_set(
        replace(claim, status=actual), ZONE, BLOCKED_BY_GUARD, item, None, NOW, is_held=True
    ).status
    assert find_condition(status.conditions, ConditionType.PROGRAMMED) == actual.conditions[0]


def test_zone_is_not_programmed_while_a_change_is_blocked() -> None:
    _, given = zone_with_changes(20, 20)
    composed = compose(given)
    assert given.zone is not None
    found = project_zone(
        given.zone, composed.zone_result, given.units, (), NOW, stuck=blocked_result_of(composed)
    ).status
    accepted = find_condition(found.conditions, ConditionType.ACCEPTED)
    programmed = find_condition(found.conditions, ConditionType.PROGRAMMED)
    assert accepted is not None
    assert accepted.status is ConditionStatus.TRUE
    assert programmed is not None
    assert (programmed.status, programmed.reason) == ("False", "ProviderChangePending")
    assert found.dump()["nameServers"] == ["ns1.example.com"]


def test_batch_window_closes_after_the_quiet_period_or_maximum_wait() -> None:
    now = 0.0
    window = BatchWindow(lambda: now)
    changes = [GuardedChange(ObjectKey("team", f"r{n}"), GuardedAction.DELETE, f"u{n}", n) for n in range(100)]

    def left_s(count: int) -> float:
        return window.remaining_s(ZONE, frozenset(changes[:count])).get("team", 0)

    assert left_s(1) == QUIET_PERIOD_S
    now = QUIET_PERIOD_S / 2
    assert left_s(1) == QUIET_PERIOD_S / 2
    assert left_s(2) == QUIET_PERIOD_S
    now += QUIET_PERIOD_S
    assert left_s(2) == 0
    assert left_s(3) == QUIET_PERIOD_S
    now = MAX_WINDOW_S
    assert left_s(4) == 0
    assert left_s(0) == 0
    assert left_s(5) == QUIET_PERIOD_S


EVERYONE = [
    {
        "namespaces": {"selector": {"matchExpressions": [{"key": "x", "operator": "DoesNotExist"}]}},
        "records": [{"name": {"pattern": ".*"}, "types": ["A"]}],
    }
]


def shared_zone(annotation: str = "", **tenants: tuple[int, int]) -> Composition:
    """Compose a guarded zone in which each namespace deletes (some, of all) of its RecordSets."""
    existing, after = [], []
    for name, (count, total) in tenants.items():
        own = [record_set(f"r{number}", f"{name}{number}", namespace=name) for number in range(total)]
        existing += own
        after += [*map(deleted, own[:count]), *own[count:]]
    shared = zone({"annotations": {CONFIRM_CHANGE: annotation}}, allowedRecordSets=EVERYONE)
    return compose(inputs(*after, zone=shared, zone_class=GUARDED, units=programmed_units(existing, zone=shared)))


@pytest.mark.parametrize(
    ("tenants", "blocked"),
    [
        ({"a": (8, 8), "b": (1, 12)}, "a"),
        ({"a": (8, 8), "b": (1, 1), "c": (0, 11)}, "a"),
        ({"a": (6, 6), "b": (1, 1), "c": (0, 13)}, ""),
        ({"a": (8, 8), "b": (4, 4), "c": (0, 8)}, "a"),
        ({"a": (4, 4), "b": (4, 4), "c": (4, 4), "d": (1, 8)}, "abc"),
    ],
)
def test_one_tenants_changes_do_not_block_another_tenant(tenants: dict[str, tuple[int, int]], blocked: str) -> None:
    assert {key.namespace for key in shared_zone("", **tenants).find_held()} == set(blocked)


def test_message_names_each_namespace_and_its_hash_confirms_only_that_one() -> None:
    result = blocked_result_of(shared_zone(a=(8, 8), b=(8, 12)))
    assert result is not None
    hashes = dict(re.findall(r"(\w+) \(8, hash (\w+)\)", result.message))
    rest = shared_zone(hashes["a"], a=(8, 8), b=(8, 12))
    assert {key.namespace for key in rest.find_held()} == {"b"}
    assert "in namespace b." in (blocked_result_of(rest) or result).message
    for both in (",".join(hashes.values()), result.message.rpartition(" ")[2]):
        assert not shared_zone(both, a=(8, 8), b=(8, 12)).find_held()


def test_busy_tenant_cannot_keep_the_batch_of_another_open() -> None:
    now = 0.0
    window = BatchWindow(lambda: now)

    def open_batches(generation: int) -> set[str]:
        versions = (("quiet", 1), ("busy", generation))
        changes = (GuardedChange(ObjectKey(name, "r"), GuardedAction.CHANGE, "", each) for name, each in versions)
        return set(window.remaining_s(ZONE, frozenset(changes)))

    assert open_batches(1) == {"quiet", "busy"}
    now = MAX_SHARED_WAIT_S - 0.1
    assert open_batches(2) == {"quiet", "busy"}
    now = MAX_SHARED_WAIT_S
    assert open_batches(3) == {"busy"}


def test_batch_stays_closed_while_it_is_written_in_steps() -> None:
    now = 0.0
    window = BatchWindow(lambda: now)
    changes = [GuardedChange(ObjectKey("busy", name), GuardedAction.CHANGE, "", 1) for name in "abc"]
    assert window.remaining_s(ZONE, frozenset(changes[:2]))
    now = MAX_SHARED_WAIT_S
    assert not window.remaining_s(ZONE, frozenset(changes[1:2]))
    assert window.remaining_s(ZONE, frozenset(changes[1:]))


PROTECTED = zone_class(deletionProtection=True)


@pytest.mark.parametrize("selected_class", [PROTECTED, None], ids=["class exists", "class deleted"])
@pytest.mark.parametrize(
    ("metadata", "cause"),
    [
        ({}, {"namespaces": Namespaces({"team": {}}, terminating=frozenset({"team"}))}),
        ({}, {"guard": GuardInputs(is_crd_terminating=True)}),
        (deleting(), {}),
    ],
    ids=["namespace", "CRD", "Zone"],
)
def test_protection_blocks_cascading_deletion_until_confirmed(
    selected_class: Any, metadata: dict[str, Any], cause: dict[str, Any]
) -> None:
    stored = units(compose(inputs(*claims(2), zone_class=PROTECTED)), reported=False)
    given = inputs(*map(deleted, claims(2)), zone=zone(metadata), zone_class=selected_class, units=stored)
    composed = compose(replace(given, **cause))
    assert set(composed.record_results.values()) == {BLOCKED_BY_PROTECTION}
    assert composed.parts in (None, {0: stored[0].spec})
    assert not composed.delete_units
    agreed = zone({**metadata, "annotations": {CONFIRM_CHANGE: hash_of(composed)}})
    assert all(item.deletion_requested for item in items(compose(replace(given, zone=agreed, **cause))).values())


def test_protection_does_not_block_ordinary_changes() -> None:
    _, given = zone_with_changes(6, 20, zone_class=PROTECTED)
    assert not compose(given).find_held()
    _, given = zone_with_changes(20, 20, edited, zone_class=PROTECTED)
    assert not compose(replace(given, guard=GuardInputs(is_crd_terminating=True))).find_held()


@pytest.mark.parametrize("is_terminating", [True, False])
def test_uid_confirms_only_the_deletion_of_the_zone(is_terminating: bool) -> None:
    metadata = {**(deleting() if is_terminating else {}), "annotations": {CONFIRM_CHANGE: zone().meta.uid}}
    _, given = zone_with_changes(2, 2, zone_class=PROTECTED, zone=zone(metadata))
    assert bool(compose(replace(given, guard=GuardInputs(is_crd_terminating=True))).find_held()) is not is_terminating


def test_protection_keeps_the_zone_unit_of_records_whose_record_sets_are_missing() -> None:
    composed = compose(inputs(zone=zone(deleting()), zone_class=PROTECTED, units=programmed_units(claims(2))))
    assert (composed.delete_units, composed.parts, composed.zone_needs_finalizer) == (False, None, True)


def test_provider_that_cannot_keep_records_is_not_asked_to_delete_anything() -> None:
    _, given = zone_with_changes(1, 2, zone=zone(deleting(annotations={KEEP_RECORDS: zone().meta.uid})))
    composed = compose(given)
    assert (composed.parts, composed.delete_units, composed.zone_needs_finalizer) == (None, False, True)
    assert composed.zone_result is not None
    assert "zoneUnit.keepRecords" in composed.zone_result.message


def test_undelete_releases_the_record_sets_and_then_the_zone_without_deleting_records() -> None:
    _, given = zone_with_changes(1, 2, zone=zone(deleting(annotations={UNDELETE: zone().meta.uid})))
    live = given.record_sets[1]
    first, second = compose(given), compose(replace(given, record_sets=(live,)))
    for composed in (first, second):
        assert (composed.parts, composed.delete_units, composed.needs_finalizer) == (None, False, frozenset({live.key}))
    assert (first.zone_needs_finalizer, second.zone_needs_finalizer) == (True, False)
    copied = zone(deleting(annotations={UNDELETE: "the UID of an earlier Zone"}))
    for change in ({"namespaces": Namespaces({"team": {}}, terminating=frozenset({"team"}))}, {"zone": copied}):
        assert compose(replace(given, record_sets=(live,), **change)).zone_needs_finalizer
