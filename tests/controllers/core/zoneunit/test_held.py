"""Tests for mass deletions in a protected zone, and for the changes that the ZoneUnits store as held."""

from dataclasses import replace

import pytest

from controllers.api.action import ACTION_ANNOTATION
from controllers.api.deletion_protection import CONFIRM_DELETION
from controllers.api.derived import INCLUDED
from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL, OWNER_NAME_LABEL
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.core.state.inputs import GuardInputs
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.guard import AWAITING_BATCH, HELD_DELETION
from controllers.core.zoneunit.projection import project_record_set
from tests.controllers.core.build import NOW, ZONE, inputs, record_set, units, with_terminating, zone, zone_class
from tests.controllers.core.zoneunit.guarded_zone import GUARDED, claims, confirmed, programmed_units

PROTECTED = zone_class(deletionProtection=True)
EVERYONE = [{"namespaces": {"from": "All"}, "records": [{"name": {"pattern": ".*"}, "types": ["A"]}]}]


def changed(claim, **meta):
    return replace(claim, meta=replace(claim.meta, **meta))


def deleted(claim, second=0, **meta):
    return changed(claim, deletion_timestamp=f"2026-01-01T00:00:{second:02}Z", generation=2, **meta)


def edited(claim):
    return record_set(
        claim.meta.name, claim.spec.name, metadata={"generation": 2}, type="A", a={"addresses": ["192.0.2.9"]}
    )


def items(composition):
    return [item for spec in composition.parts.values() for item in spec.record_sets]


def count_held(composition):
    return sum(item.held is not None for item in items(composition))


def count_deleted(composition):
    return sum(item.deletion_requested for item in items(composition))


def delete(count, existing, selected_class=PROTECTED, *more, **settings):
    after = [*map(deleted, existing[:count]), *existing[count:], *more]
    stored = programmed_units(existing, **settings)
    return inputs(*after, units=stored, zone_class=selected_class, **settings)


@pytest.mark.parametrize(
    ("count", "of", "is_held"),
    [
        (2, 2, False),
        (3, 3, True),
        (8, 9, False),
        (9, 9, True),
        (3, 10, False),
        (4, 10, True),
        (30, 100, False),
        (31, 100, True),
    ],
)
def test_protection_holds_a_mass_deletion(count, of, is_held):
    composed = compose(delete(count, claims(of)))
    assert (count_held(composed), count_deleted(composed)) == ((count, 0) if is_held else (0, count))


def test_class_without_protection_holds_nothing():
    assert count_deleted(compose(delete(20, claims(20), zone_class()))) == 20


def automatic(kind, count):
    if kind == "challenge":
        return [record_set(f"c{n}", f"_acme-challenge.w{n}", type="TXT", txt={"values": ["x"]}) for n in range(count)]
    labels = {
        "source": {MANAGED_BY_LABEL: ENDPOINT_MANAGER},
        "key": {DYNAMIC_LABEL: "true"},
        "copy": dict([INCLUDED.label]),
    }
    return [record_set(f"c{n}", f"c{n}", metadata={"labels": labels[kind]}) for n in range(count)]


@pytest.mark.parametrize("kind", ["challenge", "source", "key", "copy"])
def test_automatic_records_count_neither_as_deleted_nor_as_remaining(kind):
    assert count_deleted(compose(delete(20, [*automatic(kind, 20), *claims(3)]))) == 20
    assert count_held(compose(delete(3, [*claims(3), *automatic(kind, 20)]))) == 3


@pytest.mark.parametrize(
    ("selected_class", "value", "held"), [(PROTECTED, None, 0), (PROTECTED, "true", 12), (GUARDED, None, 12)]
)
def test_mark_needs_the_uid_and_waives_only_protection(selected_class, value, held):
    existing = claims(12)
    after = [deleted(each, annotations={CONFIRM_DELETION: value or each.meta.uid}) for each in existing]
    composed = compose(inputs(*after, units=programmed_units(existing), zone_class=selected_class))
    assert count_held(composed) == held
    assert (composed.change_set is None) is (held == 0), "a confirmed deletion waits for no batch"


@pytest.mark.parametrize(
    ("successor", "held"),
    [
        ({}, 0),
        ({"type": "CNAME", "cname": {"target": "example.net"}}, 0),
        ({"type": "TXT", "txt": {"values": ["x"]}}, 3),
        ({"namespace": "other"}, 3),
        ({"metadata": {"labels": dict([INCLUDED.label])}}, 3),
        ({"disabled": True, "type": "A", "a": {"addresses": ["192.0.2.1"]}}, 3),
    ],
)
def test_only_a_replacement_from_the_same_namespace_is_exempt(successor, held):
    new = [record_set(f"new{number}", f"w{number}", **successor) for number in range(3)]
    assert count_held(compose(delete(3, claims(3), PROTECTED, *new, zone=zone(allowedRecordSets=EVERYONE)))) == held


def test_all_records_of_a_zone_are_held_although_each_namespace_has_few():
    existing = [record_set(f"r{n}", f"{name}{n}", namespace=name) for name in "ab" for n in range(2)]
    assert count_held(compose(delete(4, existing, zone=zone(allowedRecordSets=EVERYONE)))) == 4


def for_source(number, **spec):
    return record_set(f"new{number}", f"w{number}", metadata={"labels": {OWNER_NAME_LABEL: "ingress"}}, **spec)


@pytest.mark.parametrize(("address", "held"), [(None, 0), ("192.0.2.9", 3)])
def test_source_replaces_a_hand_written_record_only_with_the_same_values(address, held):
    existing = claims(3)
    values = [{"addresses": [address] if address else list(each.spec.a.addresses)} for each in existing]
    new = [for_source(number, type="A", a=each) for number, each in enumerate(values)]
    assert count_held(compose(delete(3, existing, PROTECTED, *new))) == held


@pytest.mark.parametrize(("labels", "held"), [({OWNER_NAME_LABEL: "ingress"}, 0), ({}, 12)])
def test_source_with_other_values_takes_back_only_the_held_records_of_a_source(labels, held):
    existing = [changed(each, labels=labels) for each in claims(12)]
    stored = units(compose(delete(12, existing, GUARDED)))
    new = [for_source(number, type="A", a={"addresses": ["192.0.2.9"]}) for number in range(12)]
    assert count_held(compose(inputs(*new, units=stored, zone_class=GUARDED))) == held


def test_edit_does_not_continue_a_held_deletion():
    existing = claims(20)
    stored = units(compose(delete(10, existing, GUARDED)))
    assert count_held(compose(inputs(edited(existing[10]), *existing[11:], units=stored, zone_class=GUARDED))) == 10


def test_all_records_of_several_namespaces_are_held_together():
    existing = [record_set("www", name, namespace=name) for name in "abc"]
    assert count_held(compose(delete(3, existing, zone=zone(allowedRecordSets=EVERYONE)))) == 3


def test_deletion_along_with_a_namespace_keeps_its_record_sets():
    composed = compose(with_terminating(delete(12, claims(12)), ZONE.namespace))
    assert (count_held(composed), count_deleted(composed), len(composed.needs_finalizer)) == (0, 0, 12)


def with_status(claim, composition):
    key, current = claim.key, composition.current
    result = composition.record_results[key]
    projected = project_record_set(claim, ZONE, result, current.items[key], current.results[key], NOW, is_held=True)
    assert not projected.provisional
    return replace(claim, status=projected.status)


def test_record_set_goes_only_after_the_note_and_its_status_are_stored():
    given = delete(12, claims(12))
    collecting = compose(replace(given, guard=GuardInputs({"team": 0.5})))
    assert set(collecting.record_results.values()) == {AWAITING_BATCH}
    assert (count_held(collecting), collecting.blocked_change, collecting.recheck_s) == (12, None, 0.5)
    noted = replace(given, units=tuple(units(collecting)))
    closed = compose(noted)
    assert set(closed.record_results.values()) == {HELD_DELETION}
    assert len(closed.needs_finalizer) == 12
    reported = tuple(with_status(each, closed) for each in given.record_sets)
    assert len(compose(replace(given, record_sets=reported)).needs_finalizer) == 12
    released = compose(replace(noted, record_sets=reported))
    assert (released.needs_finalizer, count_held(released)) == (frozenset(), 12)
    assert compose(replace(noted, record_sets=())).blocked_change == closed.blocked_change


@pytest.mark.parametrize("selected_class", [PROTECTED, GUARDED])
@pytest.mark.parametrize(
    ("second", "command", "is_held"), [(3, "", True), (4, "", False), (0, "dns-api/0123456789ab/deletion", False)]
)
def test_further_deletion_is_held_only_if_it_continues_the_same_sync(selected_class, second, command, is_held):
    existing = claims(20)
    stored = units(compose(delete(10, existing, selected_class)))
    late = deleted(existing[10], second, annotations={ACTION_ANNOTATION: command})
    composed = compose(inputs(late, *existing[11:], units=stored, zone_class=selected_class))
    assert (count_held(composed), count_deleted(composed)) == ((11, 0) if is_held else (10, 1))


def test_hash_is_the_same_before_and_after_the_record_sets_go():
    first = compose(delete(12, claims(12)))
    agreed = confirmed(first.blocked_change.confirmation)
    assert count_deleted(compose(inputs(units=units(first), zone=agreed))) == 12


def test_outdated_cache_does_not_take_a_deletion_back():
    existing = claims(12)
    stored = units(compose(delete(12, existing)))
    assert count_held(compose(inputs(*existing, units=stored))) == 12
    assert count_held(compose(inputs(*(changed(each, uid="new") for each in existing), units=stored))) == 0


def test_recreated_record_set_that_is_deleted_again_takes_nothing_back():
    existing = claims(12)
    stored = units(compose(delete(12, existing)))
    composed = compose(inputs(deleted(existing[0], 30, uid="new"), units=stored))
    assert (count_held(composed), count_deleted(composed)) == (12, 0)


def test_note_follows_a_second_edit_of_a_held_record():
    existing = claims(20)
    stored = units(compose(inputs(*map(edited, existing), units=programmed_units(existing), zone_class=GUARDED)))
    again = [changed(edited(each), generation=3) for each in existing]
    assert {item.held.generation for item in items(compose(inputs(*again, units=stored, zone_class=GUARDED)))} == {3}


def test_held_edit_is_not_taken_back_by_another_record_set():
    existing = claims(20)
    stored = units(compose(inputs(*map(edited, existing), units=programmed_units(existing), zone_class=GUARDED)))
    composed = compose(inputs(*map(edited, existing), record_set("rival", "w0"), units=stored, zone_class=GUARDED))
    assert (count_held(composed), count_deleted(composed), len(items(composed))) == (20, 0, 20)


def test_object_name_that_is_reused_for_another_record_releases_nothing():
    stored = units(compose(delete(12, claims(12))))
    reused = changed(record_set("r0000", "other"), uid="new")
    composed = compose(inputs(reused, units=stored))
    assert (count_held(composed), count_deleted(composed)) == (12, 0)


def test_held_edits_pass_once_they_are_within_the_same_limit():
    existing = claims(20)
    stored = units(compose(inputs(*map(edited, existing), units=programmed_units(existing), zone_class=GUARDED)))
    mostly_reverted = [edited(existing[0]), *(changed(each, generation=3) for each in existing[1:])]
    assert count_held(compose(inputs(*mostly_reverted, units=stored, zone_class=GUARDED))) == 0
    for other in (zone_class(), zone_class(changeGuard={"maxPercent": 90})):
        assert count_held(compose(inputs(*mostly_reverted, units=stored, zone_class=other))) == 1
