"""Progress reports of long operations."""

from collections.abc import Callable

type ProgressCallback = Callable[[str, int, int], None]
"""Receives the description of the current step, and its numbers of finished and total items."""


def ignore_progress(description: str, done: int, total: int) -> None:
    """The callback of a caller that shows no progress."""
