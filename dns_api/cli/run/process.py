"""Process-level helpers for the long-running commands."""

import ctypes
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


_M_ARENA_MAX: Final = -8  # See mallopt(3).


def share_one_heap() -> None:
    """Make the threads that start from now on allocate from the main heap.

    By default, glibc gives each thread a heap of its own, and memory that is free in one cannot serve another. Large
    objects are handled by whichever worker thread is idle, so one heap after the other would grow to the size that they
    need. Separate heaps save no locking here, because the threads take turns with the interpreter lock.
    """
    ctypes.CDLL(None).mallopt(_M_ARENA_MAX, 1)
