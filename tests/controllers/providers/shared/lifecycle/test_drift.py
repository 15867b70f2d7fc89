"""Drift checks give way to edits, but not forever."""

import pytest

from controllers.providers.shared.lifecycle.drift import DriftCheck, DriftPacer
from controllers.runtime.metrics import provider_call


def test_a_turn_comes_although_edits_use_the_whole_rate() -> None:
    requests_per_s, busy_s = 3, 30
    pacer = DriftPacer(requests_per_s)
    pacer.reserve(0.0, 2)
    turn = pacer.reserve(0.0, 2)

    for _ in range(requests_per_s * busy_s):
        pacer.give_way()

    assert turn.planned_start < turn.start < busy_s


@pytest.mark.parametrize(("requests", "overrun_s"), [(2, 0.0), (5, 3.0)])
def test_only_unreserved_requests_postpone_other_turns(requests: int, overrun_s: float) -> None:
    pacer, check = DriftPacer(3), DriftCheck()
    check.wait_s(0.0, pacer)

    with check.take_turn():
        for _ in range(requests):
            with provider_call("test"):
                pass

    assert (pacer.overrun_s, check.requests) == (overrun_s, requests)
