"""Progress reports of long operations."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")
ProgressCallback = Callable[[str, int, int], None]
"""Receives the description of the current step, and its numbers of finished and total items."""


def ignore_progress(description: str, done: int, total: int) -> None:
    """The callback of a caller that shows no progress."""


def counted(
    work: Callable[P, Awaitable[T]], description: str, total: int, on_progress: ProgressCallback
) -> Callable[P, Awaitable[T]]:
    """Wrap a function so that each finished call is reported as one of `total` items."""
    done = 0

    async def wrapper(*args: P.args, **kwargs: P.kwargs) -> T:
        nonlocal done
        result = await work(*args, **kwargs)
        done += 1
        on_progress(description, min(done, total), total)
        return result

    return wrapper
