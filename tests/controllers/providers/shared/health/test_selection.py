"""An outage of the manager's network changes no answer, in whatever order the checks notice its start and its end."""

from itertools import permutations, product

import pytest

from controllers.api.routing import HealthCheck, Policy
from controllers.providers.shared.health.check import NO_ROUTE, SUCCESS, TIMED_OUT, Result, Target
from controllers.providers.shared.health.monitor import Subscription
from controllers.providers.shared.health.selection import select_values
from lib.zonemodel.records import RecordType
from tests.controllers.providers.shared.health.fake import CHECK, REFUSED

ONE, TWO, BACKUP = VALUES = "192.0.2.1", "192.0.2.2", "203.0.113.1"


class Checks:
    """Checks the values in turn, one at each step."""

    def __init__(self, order: tuple[str, ...], threshold: int) -> None:
        check = HealthCheck.model_validate(CHECK | {"failureThreshold": threshold, "successThreshold": threshold})
        self._policy = Policy(RecordType.A, check, (ONE, TWO), (BACKUP,), ())
        self._checks = {
            each: Subscription("team", Target.build(each, check, is_name=False), check, lambda: None) for each in order
        }
        self._order, self._step = order, 0
        self.served: tuple[str, ...] = ()

    def run(self, steps: int, down: tuple[str, ...], failure: Result = TIMED_OUT) -> set[tuple[str, ...]]:
        """Return the answers that were given."""
        answers = set()
        for _ in range(steps):
            self._step += 1
            value = self._order[self._step % len(self._order)]
            self._checks[value].observe(failure if value in down else SUCCESS, self._step)
            self.served = select_values(self._policy, self._checks, self.served).served
            answers.add(self.served)
        return answers


@pytest.mark.parametrize("failure", [TIMED_OUT, NO_ROUTE, REFUSED])
@pytest.mark.parametrize(("down", "answer"), [((), (ONE, TWO)), ((ONE,), (TWO,)), ((ONE, TWO), (BACKUP,))])
def test_values_that_fail_together_keep_the_answer(
    failure: Result, down: tuple[str, ...], answer: tuple[str, ...]
) -> None:
    # An outage shorter than one interval hits only some values, so it looks like a failure of those values.
    for order, threshold, steps in product(permutations(VALUES), (1, 3), range(3, 14)):
        checks = Checks(order, threshold)
        checks.run(15, down)
        assert checks.run(steps, VALUES, failure) | checks.run(15, down) == {answer}, (order, threshold, steps)


@pytest.mark.parametrize(("threshold", "rounds"), [(1, 2), (2, 2), (3, 3)])
def test_evidence_delays_a_failover_only_with_a_threshold_of_one(threshold: int, rounds: int) -> None:
    for order in permutations(VALUES):
        checks = Checks(order, threshold)
        checks.run(6, ())
        checks.run(3 * rounds, (ONE,))
        assert checks.served == (TWO,)
