"""Locked cache directories. Everything here blocks, so call it from a thread."""

import errno
import fcntl
import os
from pathlib import Path
from typing import Final

import structlog

from lib.base.files import remove_temporary_files, replace_state_file
from lib.base.paths import exists

_LOCK_FILE: Final = "lock"
_UNWRITABLE_ERRNOS: Final = frozenset({errno.EROFS, errno.ENOSPC, errno.EDQUOT})
"""Errors from a file system that is still readable."""

log = structlog.get_logger(__name__)


class CacheError(Exception):
    """A cache directory that cannot be created, written or locked."""


class CacheDirectory:
    """A directory that one server locks for its exclusive use."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._lock_fd: int | None = None

    def open(self) -> None:
        """Create and lock the directory. Raises CacheError if it is not writable or is already locked.

        A previously used directory is accepted on a full or read-only disk, because it may have the only
        available copy of the zones.
        """
        try:
            was_used = exists(self.path / _LOCK_FILE)
            try:
                self._open_for_writing()
            except OSError as error:
                if error.errno not in _UNWRITABLE_ERRNOS or not was_used:
                    raise
                self._acquire_lock(os.O_RDONLY)
                log.error(
                    "Cache directory is not writable; using it read-only.", path=str(self.path), error=error.strerror
                )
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
        remove_temporary_files(self.path)
        replace_state_file(self.path / "probe", b"")
        (self.path / "probe").unlink()

    def _acquire_lock(self, flags: int) -> None:
        self.close()
        self._lock_fd = os.open(self.path / _LOCK_FILE, flags | os.O_CLOEXEC, 0o600)
        fcntl.flock(self._lock_fd, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def close(self) -> None:
        """Release the lock."""
        if self._lock_fd is not None:
            os.close(self._lock_fd)
            self._lock_fd = None
