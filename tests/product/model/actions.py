"""A state machine whose steps are drawn from weighted actions.

Hypothesis disables a random share of its own rules in each example. That suits thousands of cheap examples, but here
there are only a few, and each must combine many features.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeVar

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule

Method = TypeVar("Method", bound=Callable[..., None])


@dataclass(frozen=True)
class Action:
    name: str
    weight: int = field(repr=False)
    is_possible: Callable[[Any], object] = field(repr=False)
    arguments: Mapping[str, st.SearchStrategy[Any]] = field(repr=False)


ACTIONS: list[Action] = []


def action(
    weight: int, when: Callable[[Any], object] = lambda _: True, **arguments: st.SearchStrategy[Any]
) -> Callable[[Method], Method]:
    """Register a method as a step. `weight` is its relative frequency, and `when` is its precondition."""

    def register(method: Method) -> Method:
        ACTIONS.append(Action(method.__name__, weight, when, arguments))
        return method

    return register


class ActionMachine(RuleBasedStateMachine):
    @rule(data=st.data())
    def act(self, data: st.DataObject) -> None:
        choices = [each for each in ACTIONS if each.is_possible(self) for _ in range(each.weight)]
        chosen = data.draw(st.sampled_from(choices))
        getattr(self, chosen.name)(**data.draw(st.fixed_dictionaries(dict(chosen.arguments))))
