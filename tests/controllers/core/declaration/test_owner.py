"""Tests for the name tree of a zone: replaced delegations, hidden records and the selection of related items."""

from typing import Any

import pytest

from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.declaration.owner import OcclusionIndex, find_hidden, find_related
from controllers.core.state.parts import build_item
from tests.controllers.core.build import inputs, record_set, zone

BODIES: dict[str, dict[str, Any]] = {
    "A": {"a": {"addresses": ["192.0.2.1"]}},
    "TXT": {"txt": {"values": ["x"]}},
    "NS": {"ns": {"nameServers": ["ns.sub.example.com"]}},
    "DS": {"rdata": ["1 13 99 ab"]},
    "DNAME": {"rdata": ["example.net."]},
}


def claim(text: str) -> RecordSet:
    """Build a RecordSet from `namespace name TYPE`."""
    namespace, name, kind = text.split()
    return record_set(f"{name}-{kind}", name, namespace=namespace, type=kind, **BODIES[kind])


def item(text: str, *, terminating: bool = False) -> UnitRecordSet:
    return build_item(claim(text)).model_copy(update={"deletion_requested": terminating})


@pytest.mark.parametrize("terminating", [True, False])
def test_delegation_may_replace_only_a_terminating_one(terminating: bool) -> None:
    index = OcclusionIndex(zone(), inputs(), [item("a sub NS", terminating=terminating)], lambda _: None)
    assert index.check(item("b sub NS")).accepted is terminating


@pytest.mark.parametrize("order", [1, -1])
def test_replacement_of_a_delegation_controls_the_names_below_it(order: int) -> None:
    index = OcclusionIndex(
        zone(), inputs(), [item("a sub NS", terminating=True), item("b sub NS")][::order], lambda _: None
    )
    assert index.check(item("b www.sub A")).accepted
    assert not index.check(item("a www.sub A")).accepted


@pytest.mark.parametrize("delegator", ["a", "team"])
@pytest.mark.parametrize("author", ["a", "b", "team"])
def test_glue_comes_only_from_the_delegator_or_the_owner(delegator: str, author: str) -> None:
    index = OcclusionIndex(zone(), inputs(), [item(f"{delegator} sub NS")], lambda _: None)
    assert index.check(item(f"{author} ns.sub A")).accepted is (author in (delegator, "team"))


def test_terminating_delegation_still_hides_the_names_below_it() -> None:
    index = OcclusionIndex(zone(), inputs(), [item("a sub NS", terminating=True)], lambda _: None)
    assert not index.check(item("b www.sub A")).accepted


@pytest.mark.parametrize(
    ("text", "is_hidden"),
    [
        ("a www A", False),
        ("a sub DS", False),
        ("a ns.sub A", False),
        ("a ns.sub TXT", True),
        ("a sub A", True),
        ("a www.sub A", True),
        ("a www.deep.sub A", True),
    ],
)
def test_topmost_delegation_hides_everything_except_glue_and_ds(text: str, is_hidden: bool) -> None:
    cut, nested, other = item("a sub NS"), item("a deep.sub NS"), item(text)
    expected = {nested.key: cut, other.key: cut} if is_hidden else {nested.key: cut}
    assert find_hidden([cut, nested, other], "example.com") == expected


NAMES = ["@", "*.x", "apps", "one.apps", "two.apps", "www"]


@pytest.mark.parametrize(
    ("texts", "expected"),
    [
        (["a new A"], ["@"]),
        (["a www TXT"], ["@", "www"]),
        (["a new.apps A"], ["@", "*.x", "apps", "one.apps"]),
        (["a apps NS"], ["@", "apps", "one.apps", "two.apps"]),
        (["a @ DNAME"], NAMES),
        ([f"a new.branch{number} A" for number in range(40)], NAMES),
    ],
)
def test_related_items_are_those_that_can_conflict(texts: list[str], expected: list[str]) -> None:
    items = {each.key: each for each in (item(f"a {name} A") for name in NAMES)}
    related = find_related(items, {each.name: [key] for key, each in items.items()}, [claim(text) for text in texts])
    assert sorted(items[key].name for key in related) == sorted(expected)


def test_records_of_the_owner_need_only_the_items_above_them() -> None:
    items = {each.key: each for each in (item(f"a {name} A") for name in NAMES)}
    claims = [claim(f"a new.branch{number}.apps A") for number in range(40)]
    related = find_related(items, {each.name: [key] for key, each in items.items()}, claims, are_from_owner=True)
    assert sorted(items[key].name for key in related) == ["@", "apps"]
