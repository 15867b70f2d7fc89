"""Write fencing: prevent a former leader from sending requests after its Lease has expired."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextvars import ContextVar

_LEADER_CHECK: ContextVar[Callable[[], bool] | None] = ContextVar("leader_check", default=None)


def set_leader_check(is_leader: Callable[[], bool]) -> None:
    """Fence writes in this context and in contexts copied from it. `is_leader` must be thread-safe."""
    _LEADER_CHECK.set(is_leader)


def writes_allowed() -> bool:
    """Return False if the current context belongs to a leadership term that has ended."""
    is_leader = _LEADER_CHECK.get()
    return is_leader is None or is_leader()


def assert_leading() -> None:
    """Raise asyncio.CancelledError if leadership was lost, ahead of the elector's own cancellation.

    Does nothing outside a leader's context, so worker threads must be given a copy of that context.
    """
    if not writes_allowed():
        raise asyncio.CancelledError("the lease is no longer held")
