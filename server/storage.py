"""Files that survive a crash: whole or not there.

Owns the order of writing, syncing and renaming. Blocking: the caller takes it off the event loop.

A folder of files that one server keeps for itself across restarts.

Owns taking it, and the words for a folder that cannot be had. Never knows what lies in it.
"""

from __future__ import annotations

import errno
import fcntl
import os
from pathlib import Path
from typing import Final

import structlog


def write_atomic(path: Path, data: bytes) -> None:
    """Put a file in place whole: nobody sees a part of it, not even after a crash."""
    temp_path = path.with_name(path.name + ".new")
    with temp_path.open("wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    temp_path.replace(path)


def fsync_directory(directory: Path) -> None:
    """Make the renames in a folder durable."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


_LOCK_FILE: Final = "lock"
_UNWRITABLE_ERRNOS: Final = frozenset({errno.EROFS, errno.ENOSPC, errno.EDQUOT})
"""What a disk says that gives what it has and takes nothing more."""

log = structlog.get_logger(__name__)


class CacheError(Exception):
    """The cache folder cannot be used; the message says why and what to do."""


class CacheDirectory:
    """One folder, used by one server at a time. Blocking: the caller takes it off the event loop."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._lock_fd: int | None = None

    def open(self) -> None:
        """Make the folder and take it; raises CacheError when it cannot be made or written, or when another server has it.

        One that was in use before is taken also on a disk that is read-only or full by now: what it holds may be all there is to serve.
        """
        try:
            was_used = (self.path / _LOCK_FILE).exists()
            try:
                self._open_for_writing()
            except OSError as error:
                if error.errno not in _UNWRITABLE_ERRNOS or not was_used:
                    raise
                self._acquire_lock(os.O_RDONLY)
                log.error("cache directory cannot be written", path=str(self.path), error=error.strerror)
        except BlockingIOError as error:
            raise CacheError(
                f"the cache directory {self.path} is in use by another server; give each server its own"
            ) from error
        except OSError as error:
            reason = error.strerror or str(error)
            raise CacheError(
                f"cannot use {self.path} as cache directory: {reason}; make it writable or choose another"
            ) from error

    def _open_for_writing(self) -> None:
        self.path.mkdir(parents=True, exist_ok=True)
        self._acquire_lock(os.O_RDWR | os.O_CREAT)
        for stale_file in self.path.glob("*.new"):
            stale_file.unlink()
        write_atomic(self.path / "probe", b"")
        (self.path / "probe").unlink()

    def _acquire_lock(self, flags: int) -> None:
        self.close()
        self._lock_fd = os.open(self.path / _LOCK_FILE, flags | os.O_CLOEXEC, 0o600)
        fcntl.flock(self._lock_fd, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def close(self) -> None:
        """Let another server have the folder."""
        if self._lock_fd is not None:
            os.close(self._lock_fd)
            self._lock_fd = None
