"""The bounds of the replay log."""

import asyncio

import pytest
from dns.rcode import Rcode

from controllers.apps.update.replay import POSSIBLE_REPLAY, Failure, ReplayLog, Result, Signature
from lib.base import system

THROTTLED = Failure("throttled", Rcode.REFUSED)


def outcome(log: ReplayLog, signature: Signature) -> object:
    result = log.find(signature)
    return "new" if result is None else result.result()


async def test_only_an_applied_update_is_reported_as_applied_after_a_restart() -> None:
    log, restarted = ReplayLog(), ReplayLog()
    results: dict[str, Result] = {name: asyncio.Future() for name in ("applied", "failed", "running", "cancelled")}
    results["applied"].set_result(None)
    results["failed"].set_result(THROTTLED)
    results["cancelled"].cancel()
    for name, result in results.items():
        log.add(Signature(10, name), result)
    restarted.load(log.dump())
    outcomes = [outcome(restarted, Signature(10, name)) for name in (*results, "other")]
    assert outcomes == [None, POSSIBLE_REPLAY, POSSIBLE_REPLAY, POSSIBLE_REPLAY, "new"]


async def test_throttled_updates_are_bounded_but_never_new_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.apps.update.replay.MAX_THROTTLED_UPDATES", 1)
    log = ReplayLog()
    for at in (1, 2):
        log.add_throttled(Signature(at, "x"), THROTTLED)
    assert [outcome(log, Signature(at, "x")) for at in (1, 2, 3)] == [POSSIBLE_REPLAY, THROTTLED, "new"]


async def test_only_expired_signatures_are_pruned() -> None:
    log, signatures = ReplayLog(), [Signature(int(system.time()) - age_s, "x") for age_s in (400, 200)]
    for each in signatures:
        log.add_throttled(each, THROTTLED)
    log.prune()
    assert [outcome(log, each) for each in signatures] == ["new", THROTTLED]
