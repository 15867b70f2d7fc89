"""Tests for grouping, packing and splitting change batches."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.providers.route53.codec import (
    Change,
    ChangeAction,
    ChangeGroup,
    RecordKey,
    batch_size,
    build_record,
    group_changes,
    split_batch,
    take_batch,
)
from kube.objects import ObjectKey
from tests.controllers.providers.route53.fake.errors import AwsError
from tests.controllers.providers.route53.fake.zone import HostedZone


def change(
    name: str, kind: str = "TXT", action: ChangeAction = ChangeAction.CREATE, values: int = 1, length: int = 3
) -> Change:
    texts = [f'"{"x" * max(length - 2, 0)}"'] * values if kind == "TXT" else ["192.0.2.1"] * values
    return Change(action, build_record(RecordKey(f"{name}.test", kind), 60, texts), ObjectKey("team", f"{name}-{kind}"))


def test_upsert_counts_twice_against_limits() -> None:
    assert take_batch(group_changes(change(f"a{n}", action=ChangeAction.CREATE) for n in range(1001)))[1]
    batch, rest = take_batch(group_changes(change(f"a{n}", action=ChangeAction.UPSERT) for n in range(501)))
    assert (len(batch), len(rest)) == (500, 1)
    batch, rest = take_batch(group_changes(change(f"a{n}", action=ChangeAction.UPSERT, length=4000) for n in range(5)))
    assert (len(batch), len(rest)) == (4, 1)
    batch, rest = take_batch(group_changes(change(f"a{n}", action=ChangeAction.CREATE, length=4000) for n in range(9)))
    assert (len(batch), len(rest)) == (8, 1)


ACTIONS = st.sampled_from(ChangeAction)
CHANGES = st.lists(
    st.builds(
        change,
        st.sampled_from("abcdefgh"),
        st.sampled_from(["TXT", "A"]),
        ACTIONS,
        st.integers(1, 20),
        st.integers(3, 200),
    ),
    max_size=30,
)


@given(CHANGES)
def test_every_change_is_in_one_batch_and_every_batch_fits(changes: list[Change]) -> None:
    groups, seen, calls = group_changes(changes), 0, 0
    while groups:
        batch, groups = take_batch(groups)
        assert batch, "each batch must make progress"
        assert batch_size(batch).fits
        seen += sum(len(unit) for unit in batch)
        calls += 1
    assert seen == len(changes)


@given(CHANGES)
def test_groups_have_one_name_with_deletions_first(changes: list[Change]) -> None:
    for unit in group_changes(changes):
        actions = [each.action is ChangeAction.DELETE for each in unit]
        assert actions == sorted(actions, reverse=True)
        assert len({each.record.key.name for each in unit}) == 1


def _isolate(groups: list[ChangeGroup], bad: set[ObjectKey]) -> tuple[list[ObjectKey], list[ObjectKey], int]:
    """Simulate bisection and return the accepted items, rejected items and number of calls."""
    calls = 1
    items = [each.item for unit in groups for each in unit]
    if not bad & set(items):
        return items, [], calls
    parts = split_batch(groups)
    if not parts:
        return [], items, calls
    good: list[ObjectKey] = []
    rejected: list[ObjectKey] = []
    for part in parts:
        more, part_rejected, part_calls = _isolate(part, bad)
        good, rejected, calls = good + more, rejected + part_rejected, calls + part_calls
    return good, rejected, calls


@given(st.integers(1, 300), st.data())
def test_invalid_change_is_isolated_in_logarithmic_calls(count: int, data: st.DataObject) -> None:
    changes = [change(f"n{number}") for number in range(count)]
    bad = changes[data.draw(st.integers(0, count - 1))].item
    good, rejected, calls = _isolate(group_changes(changes), {bad})
    assert rejected == [bad]
    assert len(good) == count - 1
    assert calls <= 2 * count.bit_length() + 3


def test_group_is_split_by_record_set_with_deletion_first() -> None:
    group = group_changes([change("a", "A", ChangeAction.CREATE), change("a", "TXT", ChangeAction.DELETE)])
    (unit,) = group
    assert [each.action for each in unit] == [ChangeAction.DELETE, ChangeAction.CREATE]
    assert split_batch(group) == [[(unit[0],)], [(unit[1],)]]
    assert split_batch([(unit[0],)]) == []
    item = unit[0].item
    pair = (change("a", action=ChangeAction.DELETE), change("a", action=ChangeAction.CREATE))
    assert pair[0].item == pair[1].item == item
    assert split_batch([pair]) == [], "one RecordSet's DELETE and CREATE must stay together"


def test_batch_limits_match_route53() -> None:
    zone = HostedZone("Z1", (b"test",), "1", "r", "", private=False)
    batch, _ = take_batch(group_changes(change(f"a{n}", action=ChangeAction.UPSERT, length=40) for n in range(900)))
    zone.apply([(each.action.value, dict(each.record.raw)) for unit in batch for each in unit])
    more = [change(f"b{n}", action=ChangeAction.UPSERT, length=40) for n in range(501)]
    with pytest.raises(AwsError, match="InvalidChangeBatch"):
        zone.apply([(each.action.value, dict(each.record.raw)) for each in more])
