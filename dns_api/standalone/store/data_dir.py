"""Locking and file permissions for the data directory."""

import fcntl
import os
import stat
from contextlib import suppress
from pathlib import Path

from dns_api.standalone.store.errors import DataDirInUseError, DataDirUnusableError
from lib.base.files import remove_temporary_files, replace_state_file
from lib.base.paths import exists

LOCK_NAME = "lock"
MIN_FREE_BYTES = 256 * 1024
"""A disk with less space counts as full, because a failed write usually leaves a few blocks unused."""


class DataDir:
    """An exclusively locked data directory. The kernel releases the lock if the process dies."""

    def __init__(self, path: Path, lock_fd: int) -> None:
        self.path = path
        self._lock_fd = lock_fd

    @classmethod
    def open(cls, path: Path) -> DataDir:
        """Create the directory when missing and lock it. Raises DataDirUnusableError or DataDirInUseError."""
        lock_path = path / LOCK_NAME
        try:
            path.mkdir(mode=0o700, parents=True, exist_ok=True)
            lock_fd = os.open(lock_path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError as error:
            raise DataDirUnusableError(
                find_disk_problem(path)
                or f"data directory {path} cannot be used: {error.strerror}; choose a writable directory with --data-dir"
            ) from error
        try:
            fcntl.flock(lock_fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            holder = os.pread(lock_fd, 32, 0).decode(errors="replace").strip() or "unknown"
            os.close(lock_fd)
            raise DataDirInUseError(
                f"data directory {path} is in use by process {holder}; stop it or choose another --data-dir"
            ) from error
        return cls(path, lock_fd)

    def record_pid(self) -> None:
        """Name this process in the lock file, for the error message of another one."""
        with suppress(OSError):  # The PID is only informational, and a full disk must not prevent startup.
            os.ftruncate(self._lock_fd, 0)
            os.pwrite(self._lock_fd, f"{os.getpid()}\n".encode(), 0)

    def clean_up(self) -> None:
        """Remove the temporary files of a process that was killed while it wrote."""
        with suppress(OSError):
            remove_temporary_files(self.path)

    def close(self) -> None:
        """Release the lock."""
        os.close(self._lock_fd)


def find_disk_problem(directory: Path) -> str | None:
    """Return a message with a suggested fix if the directory's file system is read-only or full."""
    try:
        stats = os.statvfs(directory)
    except OSError:
        return None  # Using the directory gives a more specific error.
    if stats.f_flag & os.ST_RDONLY:
        return f"the file system of {directory} is read-only; check it for errors and mount it read-write"
    free_blocks = stats.f_bfree if os.geteuid() == 0 else stats.f_bavail  # root can use the reserved blocks.
    # A total of zero means that the file system does not count blocks or inodes.
    if stats.f_blocks and free_blocks * stats.f_frsize < MIN_FREE_BYTES:
        return f"the file system of {directory} is full; free up disk space"
    if stats.f_files and not stats.f_favail:
        return f"the file system of {directory} has no free inodes; delete some files"
    return None


def write_private(path: Path, content: bytes) -> None:
    """Atomically replace `path` with a file that has mode 600 from its creation.

    Raises:
        DataDirUnusableError: The file cannot be written.
    """
    try:
        replace_state_file(path, content, is_private=True)
    except OSError as error:
        raise DataDirUnusableError(
            f"cannot write {path}: {error.strerror}; check the directory's permissions and free space"
        ) from error


def restrict_to_owner(*paths: Path) -> None:
    """Remove group and other permissions from each path that exists.

    Raises:
        DataDirUnusableError: The permissions cannot be changed.
    """
    for path in paths:
        try:
            if exists(path) and (mode := path.stat().st_mode) & (stat.S_IRWXG | stat.S_IRWXO):
                path.chmod(mode & stat.S_IRWXU)
        except OSError as error:
            raise DataDirUnusableError(
                f"cannot restrict {path} to its owner: {error.strerror}; chown it to the user that runs dns-api"
            ) from error
