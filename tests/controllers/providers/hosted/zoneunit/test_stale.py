"""Which name servers count as stale, and what the rollout status makes of them."""

from dataclasses import replace

from controllers.providers.hosted.zoneunit.snapshot import NO_REVISION
from controllers.providers.hosted.zoneunit.stale import STALE_AFTER_S, STARTUP_S, StaleServers, StaleServerTracker
from controllers.providers.hosted.zoneunit.status import PENDING, SERVED_EXCEPT_BY_STALE, RolloutStatus


def test_server_is_stale_when_it_stays_behind_another() -> None:
    tracker = StaleServerTracker()
    assert tracker.update({"a": 1, "b": 1}, {}, 0) == StaleServers()
    assert tracker.update({"a": 2, "b": 1}, {}, 100) == StaleServers(wait_s=STALE_AFTER_S)
    # Neither a pruned report nor the loss of readiness restarts the timer.
    assert tracker.update({"a": 3, "b": NO_REVISION}, {}, 100 + STALE_AFTER_S) == StaleServers(live=("b",))
    assert tracker.update({"a": 3}, {"b": NO_REVISION}, 101 + STALE_AFTER_S) == StaleServers(unready=("b",))
    assert tracker.update({"a": 3, "b": 3}, {}, 200) == StaleServers()


def test_lagging_server_is_not_stale_while_it_makes_progress() -> None:
    tracker = StaleServerTracker()
    for step in range(1, 5):
        assert not tracker.update({"a": step + 1, "b": step}, {}, step * STALE_AFTER_S).live


def test_starting_server_gets_more_time() -> None:
    tracker = StaleServerTracker()
    assert tracker.update({"a": 1}, {"b": NO_REVISION}, 0) == StaleServers(wait_s=STARTUP_S)
    assert tracker.update({"a": 1}, {"b": NO_REVISION}, STARTUP_S).unready == ("b",)


def test_change_needs_every_other_server_and_the_minimum() -> None:
    rollout = RolloutStatus(2, 1, 1, ("b",), (), StaleServers(live=("b",)), current_revision=2)
    assert (rollout.record_condition(2), rollout.is_removed(2)) == (SERVED_EXCEPT_BY_STALE, True)
    assert (rollout.record_condition(3), rollout.is_removed(3)) == (PENDING, False)
    assert replace(rollout, min_ready=2).record_condition(2) == PENDING
