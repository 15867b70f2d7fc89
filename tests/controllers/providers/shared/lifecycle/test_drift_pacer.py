"""Drift checks give way to edits, but not forever."""

from __future__ import annotations

from controllers.providers.shared.lifecycle.drift import DriftPacer


def test_a_turn_comes_although_edits_use_the_whole_rate() -> None:
    requests_per_s, busy_s = 3, 30
    pacer = DriftPacer(requests_per_s)
    pacer.reserve(0.0, 2)
    turn = pacer.reserve(0.0, 2)

    for _ in range(requests_per_s * busy_s):
        pacer.give_way()

    assert turn.planned_start < turn.start < busy_s
