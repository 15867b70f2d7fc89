"""Compare random writes and restarts with a reference model.

Hypothesis chooses the steps and one seed for each step's details, which keeps long runs easy to reproduce.
"""

import asyncio
import tempfile
from collections.abc import Coroutine
from contextlib import ExitStack
from pathlib import Path
from random import Random
from typing import Any, ClassVar

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition, rule, run_state_machine_as_test

from tests.effort import effort, vary_seed
from tests.product.contract.driver import Driver
from tests.product.contract.in_process import InProcessProduct
from tests.product.contract.model import ONE, TWO
from tests.product.contract.observer import KEYS, LABELS
from tests.simulator.world import simulate

seeds = st.integers(0, 2**24)
ZONES = (ONE, ONE, TWO)
SELDOM = 0.25


class Interleavings(RuleBasedStateMachine):
    """One simulated product and its model."""

    operations: ClassVar[list[int]] = []
    """Number of operations in each run."""

    def __init__(self) -> None:
        super().__init__()
        self.stack = ExitStack()
        folder = self.stack.enter_context(tempfile.TemporaryDirectory(prefix="dns-api-interleavings-"))
        world = self.stack.enter_context(simulate(vary_seed(0)))
        self.runner = self.stack.enter_context(asyncio.Runner(loop_factory=world.new_event_loop))
        self.driver = Driver(InProcessProduct(Path(folder)))
        self.stack.callback(lambda: self.run(self.driver.instance.close()))
        self.run(self.driver.start())

    def run[T](self, work: Coroutine[Any, Any, T]) -> T:
        return self.runner.run(work)

    def draw(self, seed: int) -> Random:
        self.driver.rng = Random(seed)
        return self.driver.rng

    def teardown(self) -> None:
        with self.stack:
            self.run(self.driver.converge())
            self.operations.append(self.driver.operations)

    @rule(seed=seeds)
    def make_claims(self, seed: int) -> None:
        rng = self.draw(seed)
        for key in rng.sample(sorted(KEYS.values()), rng.randint(2, 6)):
            self.run(self.driver.make_claim(key))

    @precondition(lambda self: self.driver.live_claims())
    @rule(seed=seeds)
    def edit_a_claim(self, seed: int) -> None:
        self.run(self.driver.edit_claim(self.draw(seed).choice(self.driver.live_claims())))

    @precondition(lambda self: self.driver.live_claims())
    @rule(seed=seeds)
    def delete_a_claim(self, seed: int) -> None:
        self.run(self.driver.delete_claim(self.draw(seed).choice(self.driver.live_claims())))

    @rule(seed=seeds)
    def make_or_delete_a_zone(self, seed: int) -> None:
        rng = self.draw(seed)
        act = self.driver.delete_zone if rng.random() < SELDOM else self.driver.make_zone
        self.run(act(rng.choice(ZONES)))

    @rule(seed=seeds)
    def change_the_grant(self, seed: int) -> None:
        rng = self.draw(seed)
        if rng.random() < SELDOM:
            self.run(self.driver.label_team(rng.random() < SELDOM * 2))
        else:
            self.run(self.driver.grant(frozenset(rng.sample(LABELS, rng.randint(0, len(LABELS))))))

    @rule(seed=seeds)
    def change_the_class(self, seed: int) -> None:
        rng = self.draw(seed)
        if rng.random() < SELDOM:
            self.run(self.driver.delete_class())
        else:
            self.run(self.driver.set_class(rng.choice(("All", "All", "Same"))))

    @rule(seed=seeds)
    def create_conflicts(self, seed: int) -> None:
        self.draw(seed)
        self.run(self.driver.create_conflicts())

    @rule(seed=seeds)
    def revoke_grant(self, seed: int) -> None:
        self.draw(seed)
        self.run(self.driver.revoke_grant())

    @rule(seed=seeds)
    def remove_class(self, seed: int) -> None:
        self.draw(seed)
        self.run(self.driver.remove_class_temporarily())

    @rule()
    def kill_manager(self) -> None:
        self.run(self.driver.kill_manager())

    @rule()
    def start_manager(self) -> None:
        self.run(self.driver.start_manager())

    @rule()
    def stop_server(self) -> None:
        self.run(self.driver.stop_server())

    @rule()
    def start_server(self) -> None:
        self.run(self.driver.start_server())

    @rule()
    def converge_and_pause(self) -> None:
        self.run(self.driver.converge_and_pause())

    @rule()
    def converge(self) -> None:
        self.run(self.driver.converge())


def _run_machine(runs: int, steps: int, operations: int, *, derandomize: bool = False) -> None:
    """Run the state machine `runs` times, plus Hypothesis's initial minimal example.

    Only the longest run must reach `operations`, because Hypothesis disables some rules in each run.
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


@pytest.mark.slow
@pytest.mark.cluster
def test_short_random_sequence_matches_model() -> None:
    _run_machine(1, 15, 20, derandomize=True)


@pytest.mark.slow
@pytest.mark.cluster
@pytest.mark.parametrize("seed", range(2))
def test_conflicts_revocations_and_class_removal_match_model(seed: int) -> None:
    machine = Interleavings()
    machine.draw(seed)
    try:
        for _ in range(2):
            machine.run(machine.driver.create_conflicts())
            machine.run(machine.driver.revoke_grant())
        machine.run(machine.driver.remove_class_temporarily())
    finally:
        machine.teardown()


@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_long_random_sequence_matches_model() -> None:
    _run_machine(effort(1, full=2), effort(50, full=120), effort(50, full=200), derandomize=True)
