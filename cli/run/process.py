"""What went wrong in parts that run beside one another: they fail as a group, people want to know of each.

How the process of a long-running command is set up before its event loop starts.
"""

from __future__ import annotations

import gc
from collections.abc import Iterator
from typing import Final


def flatten_exceptions(error: Exception) -> Iterator[Exception]:
    """Yield what a group holds, however deep, or the error itself."""
    if isinstance(error, ExceptionGroup):
        for each in error.exceptions:
            yield from flatten_exceptions(each)
    else:
        yield error


# Decoding one large object makes tens of thousands of containers and no cycles. With the interpreter's thresholds each of them
# makes the collector walk everything the caches hold, which takes longer than the decoding itself.
GC_THRESHOLDS: Final = (100_000, 50, 100)


def tune_gc() -> None:
    """Leave what is loaded so far out of collections, and make collections rare."""
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)
