"""Property tests that compare FieldSet operations with Python sets."""

from functools import partial
from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from dns_api.standalone.fields.fieldset import FieldSet, contains, difference, has_path, intersection, iter_paths, union

PATHS = st.sets(st.lists(st.sampled_from(["f:a", "f:b", 'v:"c"']), min_size=1, max_size=3).map(tuple), max_size=6)


def trie(members: Any) -> FieldSet:
    """Build a FieldSet from a set of paths."""
    built: FieldSet = {}
    for path in sorted(members, key=len, reverse=True):
        here = built
        for element in path:
            here = here.setdefault(element, {})
        if here:
            here["."] = {}
    return built


def members(fields: FieldSet) -> set[tuple[str, ...]]:
    return set(iter_paths(fields))


@given(PATHS)
def test_field_set_round_trips_paths(one: Any) -> None:
    assert members(trie(one)) == one
    assert all(has_path(trie(one), path) for path in one)


@given(PATHS, PATHS)
def test_union_matches_python_set(one: Any, two: Any) -> None:
    assert union(trie(one), trie(two)) == trie(one | two)


@given(PATHS, PATHS)
def test_difference_matches_python_set(one: Any, two: Any) -> None:
    assert difference(trie(one), trie(two)) == trie(one - two)


@given(PATHS, PATHS)
def test_recursive_difference_removes_descendants(one: Any, two: Any) -> None:
    kept = {path for path in one if not any(path[: len(other)] == other for other in two)}
    assert difference(trie(one), trie(two), recursive=True) == trie(kept)


@given(PATHS, PATHS)
def test_intersection_matches_python_set(one: Any, two: Any) -> None:
    assert intersection(trie(one), trie(two)) == trie(one & two)


@given(PATHS, PATHS)
def test_contains_matches_python_subset(one: Any, two: Any) -> None:
    assert contains(trie(one), trie(two)) == (two <= one)


@given(PATHS, PATHS)
def test_set_operations_do_not_mutate_inputs(one: Any, two: Any) -> None:
    left, right = trie(one), trie(two)
    for operation in (union, difference, partial(difference, recursive=True), intersection, contains):
        operation(left, right)
    assert left == trie(one)
    assert right == trie(two)
