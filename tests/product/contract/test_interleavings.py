"""Random writes to classes, zones, grants and claims, with manager and name server ended and started meanwhile.

Whenever all is quiet, the ledger, the statuses and the answers are what a small model of its own says. Hypothesis decides what is done
and in which order; the details come from a seed that it draws for each step, so that a long run is small to describe and to repeat.
"""

from __future__ import annotations

import asyncio
import tempfile
from collections.abc import Coroutine
from pathlib import Path
from random import Random
from typing import Any, ClassVar, TypeVar

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition, rule, run_state_machine_as_test

from tests.product.contract.driver import Driver
from tests.product.contract.in_process import InProcessProduct
from tests.product.contract.model import ONE, TWO
from tests.product.contract.observer import KEYS, LABELS

T = TypeVar("T")
seeds = st.integers(0, 2**24)
ZONES = (ONE, ONE, TWO)
SELDOM = 0.25


class Interleavings(RuleBasedStateMachine):
    """One product and its model."""

    operations: ClassVar[list[int]] = []
    """How many there were in each run."""

    def __init__(self) -> None:
        super().__init__()
        self.folder = tempfile.TemporaryDirectory(prefix="dns-api-interleavings-")
        self.runner = asyncio.Runner()
        self.hands = Driver(InProcessProduct(Path(self.folder.name)))
        self.run(self.hands.start())

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        return self.runner.run(work)

    def draw(self, seed: int) -> Random:
        self.hands.rng = Random(seed)
        return self.hands.rng

    def teardown(self) -> None:
        try:
            self.run(self.hands.converge())
            self.operations.append(self.hands.operations)
        finally:
            self.run(self.hands.world.stop())
            self.runner.close()
            self.folder.cleanup()

    @rule(seed=seeds)
    def make_claims(self, seed: int) -> None:
        luck = self.draw(seed)
        for key in luck.sample(sorted(KEYS.values()), luck.randint(2, 6)):
            self.run(self.hands.make_claim(key))

    @precondition(lambda self: self.hands.live_claims())
    @rule(seed=seeds)
    def edit_a_claim(self, seed: int) -> None:
        self.run(self.hands.edit_claim(self.draw(seed).choice(self.hands.live_claims())))

    @precondition(lambda self: self.hands.live_claims())
    @rule(seed=seeds)
    def delete_a_claim(self, seed: int) -> None:
        self.run(self.hands.delete_claim(self.draw(seed).choice(self.hands.live_claims())))

    @rule(seed=seeds)
    def make_or_delete_a_zone(self, seed: int) -> None:
        luck = self.draw(seed)
        act = self.hands.delete_zone if luck.random() < SELDOM else self.hands.make_zone
        self.run(act(luck.choice(ZONES)))

    @rule(seed=seeds)
    def change_the_grant(self, seed: int) -> None:
        luck = self.draw(seed)
        if luck.random() < SELDOM:
            self.run(self.hands.label_team(luck.random() < SELDOM * 2))
        else:
            self.run(self.hands.grant(frozenset(luck.sample(LABELS, luck.randint(0, len(LABELS))))))

    @rule(seed=seeds)
    def change_the_class(self, seed: int) -> None:
        luck = self.draw(seed)
        if luck.random() < SELDOM:
            self.run(self.hands.delete_class())
        else:
            self.run(self.hands.set_class(luck.choice(("All", "All", "Same"))))

    @rule(seed=seeds)
    def let_rivals_come(self, seed: int) -> None:
        self.draw(seed)
        self.run(self.hands.create_conflicts())

    @rule(seed=seeds)
    def shut_a_claim_out(self, seed: int) -> None:
        self.draw(seed)
        self.run(self.hands.revoke_grant())

    @rule(seed=seeds)
    def take_the_class_away(self, seed: int) -> None:
        self.draw(seed)
        self.run(self.hands.remove_class_temporarily())

    @rule()
    def kill_manager(self) -> None:
        self.run(self.hands.kill_manager())

    @rule()
    def start_manager(self) -> None:
        self.run(self.hands.start_manager())

    @rule()
    def stop_server(self) -> None:
        self.run(self.hands.stop_server())

    @rule()
    def start_server(self) -> None:
        self.run(self.hands.start_server())

    @rule()
    def settle_and_pause(self) -> None:
        self.run(self.hands.converge_and_pause())

    @rule()
    def settle(self) -> None:
        self.run(self.hands.converge())


def _hold(runs: int, steps: int, operations: int, *, derandomize: bool = False) -> None:
    """Have so many runs, the longest with at least so many operations: hypothesis leaves some rules out of each.

    Its own first run, of the smallest values, comes on top.
    """
    Interleavings.operations.clear()
    run_state_machine_as_test(
        Interleavings,
        settings=settings(
            max_examples=runs + 1,
            stateful_step_count=steps,
            deadline=None,
            derandomize=derandomize,
            database=None,
            phases=[Phase.generate],
            suppress_health_check=list(HealthCheck),
        ),
    )
    done = sorted(Interleavings.operations, reverse=True)
    assert len(done) >= runs, done
    assert done[0] >= operations, done


def test_a_few_writes_end_as_the_model_says() -> None:
    _hold(1, 15, 20, derandomize=True)


@pytest.mark.parametrize("seed", range(2))
def test_what_chance_seldom_leads_to_ends_as_the_model_says(seed: int) -> None:
    machine = Interleavings()
    machine.draw(seed)
    try:
        for _ in range(2):
            machine.run(machine.hands.create_conflicts())
            machine.run(machine.hands.revoke_grant())
        machine.run(machine.hands.remove_class_temporarily())
    finally:
        machine.teardown()


@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_two_hundred_writes_end_as_the_model_says() -> None:
    _hold(2, 120, 200)
