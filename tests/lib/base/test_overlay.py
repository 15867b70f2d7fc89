"""OverlayDict behaves like a dict, and its copies are independent."""

from itertools import product

from hypothesis import given
from hypothesis import strategies as st

from lib.base.overlay import MAX_OVERLAY_ENTRIES, OverlayDict, keys_to_compare

STEPS = st.tuples(st.sampled_from(["set", "delete", "copy", "iterate"]), st.integers(0, 9), st.integers(0, 5))


@given(st.lists(STEPS, max_size=40))
def test_copies_match_independent_dicts(steps: list[tuple[str, int, int]]) -> None:
    pairs = [(OverlayDict({0: 0}), {0: 0})]
    for number, (action, which, key) in enumerate(steps):
        actual, expected = pairs[which % len(pairs)]
        if action == "set":
            actual[key] = expected[key] = number
        elif action == "delete":
            assert actual.pop(key, None) == expected.pop(key, None)
        elif action == "copy":
            pairs.append((OverlayDict(actual), dict(expected)))
        else:
            assert set(actual) == set(expected)
    for (old, before), (new, after) in product(pairs, repeat=2):
        compared = keys_to_compare(old, new)
        assert all(key in compared for key in before if before[key] != after.get(key))
    for actual, expected in pairs:
        assert [actual.get(key) for key in range(6)] == [expected.get(key) for key in range(6)]
        assert len(actual) == len(expected)
        assert actual == expected


def test_only_the_edited_keys_of_a_copy_are_compared() -> None:
    old = OverlayDict(dict.fromkeys("abc", 1))
    new = OverlayDict(old)
    del new["a"]
    new.update(b=2, d=2)
    assert list(keys_to_compare(old, new)) == ["a", "b"]


def test_values_is_a_live_view() -> None:
    entries = OverlayDict({"a": 1})
    values = entries.values()
    entries["b"] = 2
    assert sorted(values) == [1, 2]


def test_successive_edits_rarely_copy_the_entries() -> None:
    versions = [OverlayDict(dict.fromkeys(range(1000), "old"))]
    for key in range(2 * MAX_OVERLAY_ENTRIES):
        versions.append(OverlayDict(versions[-1]))
        versions[-1][key] = "new"
    assert len({id(version._layers.base) for version in versions}) == 2
