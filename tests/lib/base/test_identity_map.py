from hypothesis import given
from hypothesis import strategies as st

from lib.base.identity_map import IdentityMap

OBJECTS = [[number // 2] for number in range(8)]
"""Pairs of equal objects, which must not count as the same."""


@given(st.lists(st.lists(st.integers(0, 7), unique=True, max_size=4), max_size=6))
def test_only_new_objects_are_computed(steps: list[list[int]]) -> None:
    mapped, before = IdentityMap[list[int], int](), list[int]()
    computed: list[int] = []

    def compute(value: list[int]) -> int:
        computed.append(id(value))
        return id(value)

    for numbers in steps:
        computed.clear()
        updated = mapped.updated((OBJECTS[each] for each in numbers), compute)
        assert updated.results == tuple(id(OBJECTS[each]) for each in numbers)
        assert computed == [id(OBJECTS[each]) for each in numbers if each not in before]
        assert (updated is mapped) == (numbers == before)
        mapped, before = updated, numbers
