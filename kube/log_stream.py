"""The log of a process as a stream that nothing waits for.

Owns that lines which are not taken at once are left out, and counted. Never knows what they say.
"""

from __future__ import annotations

import os
import select
import sys
import time
from typing import Final, TextIO, cast

_CHUNK_BYTES: Final = select.PIPE_BUF
"""What a pipe that is not full takes at once."""

_MAX_WAIT_S: Final = 0.05
"""What a reader that was there until now gets to catch up, in one or several waits."""

_WAIT_REFILL_RATE: Final = 0.05
"""How much patience comes back with time: more than this part of it nobody waits for a slow reader."""


class NonBlockingStream:
    """Lines for a descriptor whose reader may stand still or be gone: then they are left out, and how many is told later."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._poller = select.poll()
        self._poller.register(descriptor, select.POLLOUT)
        self._wait_budget_s = _MAX_WAIT_S
        self._last_wait_s = 0.0
        self._dropped_lines = 0
        self._line_truncated = False

    def write(self, line: str) -> int:
        """Write a line, or nothing of it; of a long one perhaps its beginning only."""
        prefix = "\n" if self._line_truncated else ""
        if self._dropped_lines:
            prefix += f"{self._dropped_lines} lines of the log were left out\n"
        if self._try_write((prefix + line).encode(errors="backslashreplace")):
            self._dropped_lines = 0
        else:
            self._dropped_lines += 1
        return len(line)

    def flush(self) -> None:
        """Nothing is held."""

    def _try_write(self, data: bytes) -> bool:
        remaining = memoryview(data)
        try:
            while remaining and self._is_writable():
                remaining = remaining[os.write(self._descriptor, remaining[:_CHUNK_BYTES]) :]
        except OSError:  # the reader is gone: no reason to stop working
            pass
        wrote_any = len(remaining) < len(data)
        self._line_truncated = bool(remaining) if wrote_any else self._line_truncated
        return wrote_any

    def _is_writable(self) -> bool:
        return bool(self._poller.poll(0)) or (not self._dropped_lines and self._wait_writable())

    def _wait_writable(self) -> bool:
        """Wait as long as there is patience."""
        started_s = time.monotonic()
        self._wait_budget_s = min(
            self._wait_budget_s + (started_s - self._last_wait_s) * _WAIT_REFILL_RATE, _MAX_WAIT_S
        )
        is_ready = bool(self._poller.poll(max(self._wait_budget_s, 0.0) * 1000))
        self._last_wait_s = time.monotonic()
        self._wait_budget_s -= self._last_wait_s - started_s
        return is_ready


def nonblocking_stderr() -> TextIO:
    """Return the stream to log to."""
    try:
        descriptor = sys.stderr.fileno()
    except OSError:  # what stands for it in a test
        return sys.stderr
    return cast(TextIO, NonBlockingStream(descriptor))
