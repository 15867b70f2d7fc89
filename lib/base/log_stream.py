"""A log stream that drops lines instead of blocking on a slow reader."""

import os
import select
import sys
import time
from typing import Final, TextIO, cast

_CHUNK_BYTES: Final = select.PIPE_BUF
"""The largest write that cannot block on a writable pipe."""

_MAX_WAIT_S: Final = 0.05
"""The maximum time budget for waiting on the reader."""

_WAIT_REFILL_RATE: Final = 0.05
"""The long-term fraction of time that may be spent waiting on the reader."""


class NonBlockingStream:
    """A writer that drops lines while the reader is stalled or closed, and reports the count on recovery."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._poller = select.poll()
        self._poller.register(descriptor, select.POLLOUT)
        self._wait_budget_s = _MAX_WAIT_S
        self._last_wait_s = 0.0
        self._dropped_lines = 0
        self._line_truncated = False

    def write(self, line: str) -> int:
        """Write or drop a line. Lines longer than PIPE_BUF may be truncated."""
        prefix = "\n" if self._line_truncated else ""
        if self._dropped_lines:
            prefix += f"{self._dropped_lines} log lines were dropped\n"
        if self._try_write((prefix + line).encode(errors="backslashreplace")):
            self._dropped_lines = 0
        else:
            self._dropped_lines += 1
        return len(line)

    def flush(self) -> None:
        """Do nothing: the stream is unbuffered."""

    def _try_write(self, data: bytes) -> bool:
        remaining = memoryview(data)
        try:
            while remaining and self._is_writable():
                remaining = remaining[os.write(self._descriptor, remaining[:_CHUNK_BYTES]) :]
        except OSError:  # A closed pipe must not stop the process.
            pass
        wrote_any = len(remaining) < len(data)
        self._line_truncated = bool(remaining) if wrote_any else self._line_truncated
        return wrote_any

    def _is_writable(self) -> bool:
        return bool(self._poller.poll(0)) or (not self._dropped_lines and self._wait_writable())

    def _wait_writable(self) -> bool:
        """Wait for the descriptor to become writable, within the remaining budget."""
        started_s = time.monotonic()
        self._wait_budget_s = min(
            self._wait_budget_s + (started_s - self._last_wait_s) * _WAIT_REFILL_RATE, _MAX_WAIT_S
        )
        is_ready = bool(self._poller.poll(max(self._wait_budget_s, 0.0) * 1000))
        self._last_wait_s = time.monotonic()
        self._wait_budget_s -= self._last_wait_s - started_s
        return is_ready


def nonblocking_stderr() -> TextIO:
    try:
        descriptor = sys.stderr.fileno()
    except OSError:  # stderr was replaced by an in-memory stream.
        return sys.stderr
    return cast(TextIO, NonBlockingStream(descriptor))
