"""Write fencing: prevent a former leader from sending requests after its Lease has expired."""

import asyncio
import types
from collections.abc import Callable, Coroutine, Generator
from contextvars import ContextVar
from typing import Any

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


@types.coroutine
def fenced[T](work: Coroutine[Any, Any, T]) -> Generator[Any, None, T]:
    """Await `work`, and cancel it instead of starting or resuming it if leadership was lost.

    The Lease can expire during any wait, such as for a rate limiter or a connection. Checking after each one means
    that no wait separates a check from a send, whichever client library sends. Other tasks and threads are not covered.
    """
    interruption: BaseException | None = None
    while True:
        try:
            assert_leading()
        except asyncio.CancelledError as deposed:
            interruption = deposed
        try:
            awaited = work.send(None) if interruption is None else work.throw(interruption)
        except StopIteration as finished:
            result: T = finished.value
            return result
        interruption = None
        try:
            yield awaited
        except GeneratorExit:
            work.close()
            raise
        except BaseException as error:  # noqa: BLE001 - it is passed on to `work`, as `await` would do
            interruption = error
