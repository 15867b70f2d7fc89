"""Tests for the copy-on-write `PersistentMap`."""

from __future__ import annotations

import sys
import tracemalloc

from hypothesis import given
from hypothesis import strategies as st

from server.zone.persistent import PersistentMap

ENTRIES = st.dictionaries(st.integers(0, 300), st.integers())
EDITS = st.lists(st.tuples(st.integers(0, 300), st.none() | st.integers()), max_size=60)


@given(ENTRIES, st.lists(EDITS, max_size=5))
def test_each_version_matches_dict_and_is_immutable(
    first: dict[int, int], versions: list[list[tuple[int, int | None]]]
) -> None:
    expected = [dict(first)]
    found = [PersistentMap.from_mapping(first)]
    for edits in versions:
        model, editor = dict(expected[-1]), found[-1].edit()
        for key, value in edits:
            if value is None:
                assert editor.pop(key, None) == model.pop(key, None)
            else:
                model[key] = editor[key] = value
            assert (len(editor), key in editor) == (len(model), key in model)
        expected.append(model)
        found.append(editor.finish())
    for model, mapping in zip(expected, found, strict=True):
        assert mapping == model
        assert len(mapping) == len(model)
        assert all(mapping.get(key) == model.get(key) and (key in mapping) == (key in model) for key in range(301))


def test_map_is_rehashed_when_it_grows() -> None:
    mapping = PersistentMap[int, int].with_capacity(0)
    for start in range(0, 20_000, 500):
        editor = mapping.edit()
        editor.update((number, number) for number in range(start, start + 500))
        mapping = editor.finish()
    assert mapping == {number: number for number in range(20_000)}
    assert len(mapping.pages) > len(PersistentMap[int, int].with_capacity(0).pages)


def test_edit_copies_small_fraction_of_large_map() -> None:
    entries = {number: number for number in range(50_000)}
    mapping = PersistentMap.from_mapping(entries)
    tracemalloc.start()
    try:
        editor = mapping.edit()
        editor[7] = -1
        assert editor.finish()[7] == -1
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < sys.getsizeof(entries) / 20
