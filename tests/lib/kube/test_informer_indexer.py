import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.kube.informer import CacheEntry, Change, Indexer, ObjectVersion
from lib.kube.objects import ObjectKey

type Value = tuple[str, int]
NAMES = st.sampled_from("abcd")
VALUES = st.tuples(st.sampled_from("xyz"), st.integers(0, 3))
PUT = st.tuples(st.just("put"), NAMES, VALUES)
REMOVE = st.tuples(st.just("remove"), NAMES, st.none())
REPLACE = st.tuples(st.just("replace"), st.dictionaries(NAMES, st.one_of(st.none(), VALUES)), st.none())


def key(name: str) -> ObjectKey:
    return ObjectKey("ns", name)


def store() -> Indexer[Value]:
    empty: Indexer[Value] = Indexer()
    empty.add_index("letter", lambda value: [value[0], value[0]])
    empty.add_index("numbers", lambda value: range(value[1]))
    return empty


def entry(indexer: Indexer[Value], value: Value) -> CacheEntry[Value]:
    return indexer.build_entry(value, ObjectVersion("uid", f"{value[0]}{value[1]}"))


def check(indexer: Indexer[Value], model: dict[ObjectKey, Value]) -> None:
    assert dict(indexer.items()) == model
    assert len(indexer) == len(model)
    for letter in "xyz":
        assert sorted(indexer.keys_by_index("letter", letter)) == sorted(k for k, v in model.items() if v[0] == letter)
    for number in range(4):
        assert sorted(indexer.by_index("numbers", number)) == sorted(v for v in model.values() if number < v[1])


@given(st.lists(st.one_of(PUT, REMOVE, REPLACE), max_size=20))
def test_indexer_matches_a_dict_model(steps: list[tuple[str, object, Value | None]]) -> None:
    indexer = store()
    model: dict[ObjectKey, Value] = {}
    for step, argument, value in steps:
        if step == "put" and isinstance(argument, str) and value is not None:
            assert indexer.put(key(argument), entry(indexer, value)) == Change(
                key(argument), model.get(key(argument)), value
            )
            model[key(argument)] = value
        elif step == "remove" and isinstance(argument, str):
            old = model.pop(key(argument), None)
            assert indexer.remove(key(argument)) == (None if old is None else Change(key(argument), old, None))
        elif isinstance(argument, dict):
            listing = {key(name): None if new is None else entry(indexer, new) for name, new in argument.items()}
            changes = indexer.replace(listing)
            after = {k: v for k, v in model.items() if k in listing}
            after |= {key(name): new for name, new in argument.items() if new is not None}
            differing = [k for k in model.keys() | after.keys() if model.get(k) != after.get(k)]
            assert sorted(change.key for change in changes) == sorted(differing)
            assert all(change == Change(change.key, model.get(change.key), after.get(change.key)) for change in changes)
            model = after
        check(indexer, model)


def test_new_uid_with_the_same_resource_version_is_a_change() -> None:
    indexer = store()
    indexer.put(key("a"), indexer.build_entry(("x", 1), ObjectVersion("old", "5")))
    changes = indexer.replace({key("a"): indexer.build_entry(("y", 1), ObjectVersion("new", "5"))})
    assert changes == [Change(key("a"), ("x", 1), ("y", 1))]


def test_add_index_rejects_duplicate_and_late_indexes() -> None:
    indexer = store()
    with pytest.raises(ValueError, match="already exists"):
        indexer.add_index("letter", lambda value: [value])
    indexer.put(key("a"), entry(indexer, ("x", 1)))
    with pytest.raises(ValueError, match="before the first object"):
        indexer.add_index("other", lambda value: [value])


def test_failing_index_function_leaves_the_store_unchanged() -> None:
    indexer = store()
    indexer.put(key("a"), entry(indexer, ("x", 1)))
    with pytest.raises(TypeError):
        indexer.build_entry(("x", "not a number"), ObjectVersion("", "2"))  # type: ignore[arg-type]  # Deliberately invalid.
    check(indexer, {key("a"): ("x", 1)})


def test_index_returns_the_latest_version_of_an_object_whose_index_value_is_unchanged() -> None:
    store: Indexer[str] = Indexer()
    store.add_index("initial", lambda text: (text[0],))
    for version, text in enumerate(("apple", "apricot")):
        store.put(ObjectKey("team", "fruit"), store.build_entry(text, ObjectVersion("uid", str(version))))
    assert store.by_index("initial", "a") == ["apricot"]
