"""Tests for assigning items to ZoneUnit parts."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.parts import (
    EMPTY_ZONE_UNIT,
    MAX_PART_BYTES,
    MAX_PART_ITEMS,
    assign_parts,
    build_item,
    estimate_size_bytes,
)
from kube.objects import ObjectKey
from tests.controllers.core.build import inputs, record_set, unit


def large(number: int, kilobytes: int) -> UnitRecordSet:
    values = [f"{index:03}" + "x" * 1021 for index in range(kilobytes)]
    return build_item(record_set(f"r{number}", f"w{number}", type="TXT", txt={"values": values}))


def position(parts: dict[int, list[UnitRecordSet]]) -> dict[ObjectKey, int]:
    return {item.key: part for part, items in parts.items() for item in items}


def test_small_or_empty_zone_has_one_part() -> None:
    assert assign_parts([], {}) == {0: []}
    assert assign_parts([large(1, 1)], {}).keys() == {0}


def test_new_part_is_added_when_existing_parts_are_full() -> None:
    parts = assign_parts([large(number, 300) for number in range(5)], {})
    assert [len(items) for items in parts.values()] == [2, 2, 1]


def test_existing_items_do_not_move_and_new_items_fill_gaps() -> None:
    items = [large(number, 300) for number in range(5)]
    before = position(assign_parts(items, {}))
    kept = [item for item in items if item.key != items[0].key]
    new_claim = large(9, 300)
    after = position(assign_parts([*kept, new_claim], before))
    assert {key: after[key] for key in before if key in after} == {item.key: before[item.key] for item in kept}
    assert after[new_claim.key] == before[items[0].key]


def test_empty_part_is_dropped_and_its_number_reused() -> None:
    items = [large(number, 500) for number in range(3)]
    before = position(assign_parts(items, {}))
    assert sorted(before.values()) == [0, 1, 2]
    kept = [items[0], items[2]]
    assert assign_parts(kept, before).keys() == {0, 2}
    assert position(assign_parts([*kept, large(9, 500)], before))[ObjectKey("team", "r9")] == 1


@given(sizes=st.lists(st.integers(1, 400), max_size=12))
def test_no_part_exceeds_the_size_limit(sizes: list[int]) -> None:
    parts = assign_parts([large(number, size) for number, size in enumerate(sizes)], {})
    assert all(sum(map(estimate_size_bytes, items)) <= MAX_PART_BYTES for items in parts.values())
    assert sum(len(items) for items in parts.values()) == len(sizes)


@given(kilobytes=st.integers(0, 50))
def test_size_estimate_covers_json_and_overhead(kilobytes: int) -> None:
    item = large(1, kilobytes) if kilobytes else build_item(record_set("r1"))
    actual = len(item.model_dump_json(by_alias=True, exclude_none=True))
    assert actual + 1000 <= estimate_size_bytes(item) <= actual + 1400


def test_many_small_records_are_split_across_parts() -> None:
    items = [build_item(record_set(f"r{number}", f"w{number}")) for number in range(1000)]
    parts = assign_parts(items, {})
    assert list(map(len, parts.values())) == [MAX_PART_ITEMS] * 7 + [1000 % MAX_PART_ITEMS]


def test_part_above_the_item_limit_keeps_its_items_and_takes_no_more() -> None:
    *items, new = [build_item(record_set(f"r{number:03}", f"w{number}")) for number in range(500)]
    assert assign_parts([*items, new], {item.key: 0 for item in items}) == {0: items, 1: [new]}


def test_name_is_split_when_its_part_is_too_large() -> None:
    items = [large(1, 500), large(2, 500)]
    other_type = large(3, 100).model_copy(update={"name": items[0].name})
    assert position(assign_parts([*items, other_type], {item.key: 0 for item in items}))[other_type.key] == 1


def part(number: int, *items: UnitRecordSet) -> ZoneUnit:
    specs = compose(inputs()).parts
    assert specs is not None
    return unit(specs[0].model_copy(update={"part": number, "record_sets": items}))


def test_merged_view_reports_only_the_keys_of_changed_parts() -> None:
    first, second, third = (large(number, 1) for number in range(3))
    kept = part(0, first)
    merged, _ = EMPTY_ZONE_UNIT.updated([kept])
    merged, changed = merged.updated([kept, part(1, second)])
    assert changed == {second.key}
    assert merged.updated(merged.units) == (merged, set())
    merged, changed = merged.updated([kept, part(1, third)])
    assert changed == {second.key, third.key}
    assert merged.updated([kept])[0].part_of == {first.key: 0}


def test_highest_part_wins_while_an_item_is_in_two_parts() -> None:
    old, new = large(1, 1), large(1, 2)
    low, high = part(0, old), part(1, new)
    merged, _ = EMPTY_ZONE_UNIT.updated([high])
    both, _ = merged.updated([low, high])
    assert (both.items, both.part_of) == ({new.key: new}, {new.key: 1})
    assert both.updated([high])[0].items == {new.key: new}
