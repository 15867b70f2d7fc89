"""Process-level helpers for the long-running commands."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from typing import Final


def flatten_exceptions(error: Exception) -> Iterator[Exception]:
    """Yield the leaf exceptions of nested exception groups."""
    if isinstance(error, ExceptionGroup):
        for each in error.exceptions:
            yield from flatten_exceptions(each)
    else:
        yield error


# Decoding a large object allocates tens of thousands of containers. With the default thresholds, this triggers
# collections that scan all informer caches and take longer than the decoding.
GC_THRESHOLDS: Final = (100_000, 50, 100)


def tune_gc() -> None:
    """Exclude existing objects from garbage collection and collect less often."""
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)
