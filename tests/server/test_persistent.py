"""Versions of a mapping that share what they have in common."""

from __future__ import annotations

import sys
import tracemalloc

from hypothesis import given
from hypothesis import strategies as st

from server.zone.persistent import PersistentMap

ENTRIES = st.dictionaries(st.integers(0, 300), st.integers())
EDITS = st.lists(st.tuples(st.integers(0, 300), st.none() | st.integers()), max_size=60)


@given(ENTRIES, st.lists(EDITS, max_size=5))
def test_each_version_is_what_a_dict_would_be_and_stays_so(
    first: dict[int, int], versions: list[list[tuple[int, int | None]]]
) -> None:
    expected = [dict(first)]
    found = [PersistentMap.from_mapping(first)]
    for edits in versions:
        plain, later = dict(expected[-1]), found[-1].edit()
        for key, value in edits:
            if value is None:
                assert later.pop(key, None) == plain.pop(key, None)
            else:
                plain[key] = later[key] = value
            assert (len(later), key in later) == (len(plain), key in plain)
        expected.append(plain)
        found.append(later.finish())
    for plain, mapping in zip(expected, found, strict=True):
        assert mapping == plain
        assert len(mapping) == len(plain)
        assert all(mapping.get(key) == plain.get(key) and (key in mapping) == (key in plain) for key in range(301))


def test_a_mapping_that_grows_is_divided_up_anew() -> None:
    mapping = PersistentMap[int, int].with_capacity(0)
    for start in range(0, 20_000, 500):
        later = mapping.edit()
        later.update((number, number) for number in range(start, start + 500))
        mapping = later.finish()
    assert mapping == {number: number for number in range(20_000)}
    assert len(mapping.pages) > len(PersistentMap[int, int].with_capacity(0).pages)


def test_an_edit_copies_only_a_small_part_of_a_large_mapping() -> None:
    entries = {number: number for number in range(50_000)}
    mapping = PersistentMap.from_mapping(entries)
    tracemalloc.start()
    try:
        later = mapping.edit()
        later[7] = -1
        assert later.finish()[7] == -1
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < sys.getsizeof(entries) / 20
