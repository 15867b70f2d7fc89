"""Tests for assigning items to ZoneUnit parts."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.zone_unit import PrivateProviderData, UnitRecordSet, ZoneUnit
from controllers.core.state.parts import (
    MAX_PART_BYTES,
    MAX_PART_ITEMS,
    MAX_UNIT_BYTES,
    MergedZoneUnit,
    assign_parts,
    build_item,
    estimate_size_bytes,
)
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.items import _build_part
from lib.kube.objects import ObjectKey
from tests.controllers.core.build import inputs, position, record_set, stored_in, unit
from tests.controllers.core.withdrawal.build import inputs as with_withdrawal
from tests.controllers.core.withdrawal.build import withdrawal

EMPTY = MergedZoneUnit.empty()


def large(number: int, kilobytes: int) -> UnitRecordSet:
    values = [f"{index:03}" + "x" * 1021 for index in range(kilobytes)]
    return build_item(record_set(f"r{number}", f"w{number}", type="TXT", txt={"values": values}))


def test_small_or_empty_zone_has_one_part() -> None:
    assert assign_parts([], EMPTY) == {0: []}
    assert assign_parts([large(1, 1)], EMPTY).keys() == {0}


def test_new_part_is_added_when_existing_parts_are_full() -> None:
    parts = assign_parts([large(number, 25) for number in range(5)], EMPTY)
    assert [len(items) for items in parts.values()] == [2, 2, 1]


def test_existing_items_do_not_move_and_new_items_fill_gaps() -> None:
    items = [large(number, 25) for number in range(5)]
    stored = stored_in(assign_parts(items, EMPTY))
    before = stored.part_of
    kept = [item for item in items if item.key != items[0].key]
    new_claim = large(9, 25)
    after = position(assign_parts([*kept, new_claim], stored))
    assert {key: after[key] for key in before if key in after} == {item.key: before[item.key] for item in kept}
    assert after[new_claim.key] == before[items[0].key]


def test_empty_part_is_dropped_and_its_number_reused() -> None:
    items = [large(number, 40) for number in range(3)]
    stored = stored_in(assign_parts(items, EMPTY))
    before = stored.part_of
    assert sorted(before.values()) == [0, 1, 2]
    kept = [items[0], items[2]]
    assert assign_parts(kept, stored).keys() == {0, 2}
    assert position(assign_parts([*kept, large(9, 40)], stored))[ObjectKey("team", "r9")] == 1


def test_number_of_a_terminating_part_is_not_reused() -> None:
    kept, specs = large(0, 40), compose(inputs()).parts
    assert specs is not None
    terminating = unit(specs[0].model_copy(update={"part": 1}), metadata={"deletionTimestamp": "2026-01-01T00:00:00Z"})
    stored = replace(stored_in({0: [kept]}), units=(terminating,))
    assert assign_parts([kept, large(1, 40)], stored).keys() == {0, 2}


@given(sizes=st.lists(st.integers(1, 60), max_size=12))
def test_no_part_exceeds_the_size_limit(sizes: list[int]) -> None:
    parts = assign_parts([large(number, size) for number, size in enumerate(sizes)], EMPTY)
    assert all(sum(map(estimate_size_bytes, items)) <= MAX_PART_BYTES for items in parts.values())
    assert sum(len(items) for items in parts.values()) == len(sizes)


@given(kilobytes=st.integers(0, 50))
def test_size_estimate_covers_json_and_overhead(kilobytes: int) -> None:
    item = large(1, kilobytes) if kilobytes else build_item(record_set("r1"))
    actual = len(item.model_dump_json(by_alias=True, exclude_none=True))
    assert actual + 1100 <= estimate_size_bytes(item) <= actual + 1400


def test_many_small_records_are_split_across_parts() -> None:
    items = [build_item(record_set(f"r{number}", f"w{number}")) for number in range(1000)]
    parts = assign_parts(items, EMPTY)
    assert list(map(len, parts.values())) == [0] + [MAX_PART_ITEMS] * (1000 // MAX_PART_ITEMS) + [1000 % MAX_PART_ITEMS]


def test_sources_leave_part_0_small_when_they_arrive_one_by_one() -> None:
    items = [build_item(record_set(f"r{number}", f"w{number}")) for number in range(10)]
    parts = assign_parts([], EMPTY)
    for size in range(len(items)):
        parts = assign_parts(items[: size + 1], stored_in(parts), from_sources=True)
    assert list(map(len, parts.values())) == [4, 6]


def test_part_above_the_item_limit_keeps_its_items_and_takes_no_more() -> None:
    *items, new = [build_item(record_set(f"r{number:03}", f"w{number}")) for number in range(500)]
    assert assign_parts([*items, new], stored_in({0: items})) == {0: items, 1: [new]}


def test_name_is_split_when_its_part_is_too_large() -> None:
    items = [large(1, 500), large(2, 500)]
    other_type = large(3, 30).model_copy(update={"name": items[0].name})
    assert position(assign_parts([*items, other_type], stored_in({0: items})))[other_type.key] == 1


def test_size_counts_bytes_as_kube_apiserver_encodes_them() -> None:
    def size_bytes(character: str) -> int:
        return estimate_size_bytes(build_item(record_set("r", type="TXT", txt={"values": [character * 1000]})))

    assert [size_bytes(each) - size_bytes("x") for each in 'é"<&\u2028'] == [1000, 1000, 5000, 5000, 5000]


def test_part_that_is_filled_by_provider_results_takes_no_more_items() -> None:
    old, new = large(1, 1), large(2, 1)
    (reported,) = part(0, old).status.record_sets
    bulky = reported.model_copy(update={"provider": PrivateProviderData(state={"ids": "x" * 400_000})})
    stored = stored_in({0: [old]})
    assert assign_parts([old, new], stored).keys() == {0}
    assert assign_parts([old, new], replace(stored, results={old.key: bulky})) == {0: [old], 1: [new]}


def test_withdrawals_take_room_in_part_0() -> None:
    assert assign_parts([large(1, 1)], EMPTY, reserved_bytes=MAX_PART_BYTES).keys() == {0, 1}


@given(sizes=st.lists(st.none() | st.sampled_from([2, 60, 400]), max_size=12), source=st.integers(0, 2))
def test_only_edited_items_move_and_only_upward_until_every_part_fits(sizes: list[int | None], source: int) -> None:
    before = [large(number, 1) for number in range(len(sizes))]
    after = [
        item if size is None else large(number, size)
        for number, (item, size) in enumerate(zip(before, sizes, strict=True))
    ]
    parts = assign_parts(after, stored_in({source: before}))
    assert all(sum(map(estimate_size_bytes, items)) <= MAX_UNIT_BYTES for items in parts.values())
    assert sum(map(len, parts.values())) == len(sizes)
    for item, size in zip(after, sizes, strict=True):
        assert position(parts)[item.key] == source if size is None else position(parts)[item.key] >= source


def test_edited_items_stay_in_a_part_that_the_api_server_accepts() -> None:
    grown = [large(number, 60) for number in range(10)]
    assert assign_parts(grown, stored_in({0: [large(number, 1) for number in range(10)]})) == {0: grown}


def test_small_edit_stays_when_the_large_one_makes_room() -> None:
    stored = stored_in({0: [large(0, 1), large(1, 1)]})
    small, huge = large(0, 2), large(1, 2000)
    assert assign_parts([small, huge], stored) == {0: [small], 1: [huge]}
    assert assign_parts([huge], stored) == {0: [huge]}, "the last item has nothing to gain from moving"


def test_edit_leaves_an_overfilled_part() -> None:
    full = [large(number, 450) for number in range(1, 4)]
    edited, deleted = large(0, 2), full[0].model_copy(update={"deletion_requested": True})
    parts = assign_parts([edited, deleted, *full[1:]], stored_in({0: [large(0, 1), *full]}))
    assert parts == {0: [deleted, *full[1:]], 1: [edited]}


def test_replacement_that_does_not_fit_goes_to_a_higher_part() -> None:
    old = large(1, 600).model_copy(update={"deletion_requested": True})
    new = large(2, 600).model_copy(update={"name": old.name})
    assert assign_parts([old, new], stored_in({1: [old]})) == {0: [], 1: [old], 2: [new]}


def part(number: int, *items: UnitRecordSet) -> ZoneUnit:
    specs = compose(inputs()).parts
    assert specs is not None
    return unit(specs[0].model_copy(update={"part": number, "record_sets": items}))


def test_merged_view_reports_only_the_keys_of_changed_parts() -> None:
    first, second, third = (large(number, 1) for number in range(3))
    kept = part(0, first)
    merged, _ = EMPTY.updated([kept])
    merged, changed = merged.updated([kept, part(1, second)])
    assert changed == {second.key}
    assert merged.updated(merged.units) == (merged, set())
    merged, changed = merged.updated([kept, part(1, third)])
    assert changed == {second.key, third.key}
    assert merged.updated([kept])[0].part_of == {first.key: 0}


def test_highest_part_wins_while_an_item_is_in_two_parts() -> None:
    old, new = large(1, 1), large(1, 2)
    low, high = part(0, old), part(1, new)
    merged, _ = EMPTY.updated([high])
    both, _ = merged.updated([low, high])
    assert (both.items, both.part_of) == ({new.key: new}, {new.key: 1})
    assert both.updated([high])[0].items == {new.key: new}


def test_view_shares_the_mappings_that_a_write_does_not_change() -> None:
    composed = compose(inputs(record_set("a", "a"), record_set("b", "b")))
    assert composed.parts is not None
    before = unit(composed.parts[0])
    view, _ = EMPTY.updated([before])

    without_results, _ = view.updated([replace(before, status=type(before.status)())])
    assert (without_results.items is view.items, without_results.results) == (True, {})

    first, second = before.spec.record_sets
    edited = second.model_copy(update={"ttl": 5})
    spec = before.spec.model_copy(update={"record_sets": (first, edited)})
    assert view.updated([replace(before, spec=spec)])[0].items[second.key] is edited


def test_item_stays_when_one_of_two_parts_drops_it() -> None:
    claim = record_set("www")
    composed = compose(inputs(claim))
    assert composed.parts is not None
    old_part, new_part = (unit(composed.parts[0].model_copy(update={"part": part})) for part in (0, 1))
    during_move, _ = EMPTY.updated([old_part, new_part])
    emptied = unit(old_part.spec.model_copy(update={"record_sets": ()}))
    after_move, _ = during_move.updated([emptied, new_part])
    assert after_move.part_of == {claim.key: 1}
    assert list(after_move.items) == [claim.key]


@pytest.mark.parametrize("has_neighbour", [False, True])
def test_name_of_a_removed_item_does_not_attract_a_new_one(has_neighbour: bool) -> None:
    removed, neighbour = build_item(record_set("old", "www")), large(1, 1)
    spec = compose(inputs()).parts[0]  # type: ignore[index]
    second = spec.model_copy(update={"part": 1, "record_sets": (removed, neighbour) if has_neighbour else (removed,)})
    stored, _ = EMPTY.updated([unit(spec), unit(second)])
    added = build_item(record_set("new", "www"))
    assert position(assign_parts([neighbour, added] if has_neighbour else [added], stored))[added.key] == 0


def test_stored_part_is_reused_only_without_the_lists_of_part_0() -> None:
    main = compose(with_withdrawal(withdrawal())).parts[0]  # type: ignore[index]
    empty = main.model_copy(update={"withdrawals": ()})
    assert _build_part(empty, 0, (), empty) is empty
    for stored in (main, empty.model_copy(update={"parts": (1,)})):
        assert _build_part(empty, 0, (), stored) == empty
