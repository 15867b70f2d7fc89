"""Creates and repairs files that only their owner may access."""

from __future__ import annotations

import os
import stat
from pathlib import Path

from standalone.store.failure import DataDirUnusableError


def write_private(path: Path, content: bytes) -> None:
    """Atomically replace `path` with a file that has mode 600 from its creation.

    Raises:
        DataDirUnusableError: The file cannot be written.
    """
    temporary = path.with_suffix(".new")
    try:
        # A leftover file would keep its mode, and another process could already have it open.
        temporary.unlink(missing_ok=True)
        with os.fdopen(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(path)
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
            if path.exists() and (mode := path.stat().st_mode) & (stat.S_IRWXG | stat.S_IRWXO):
                path.chmod(mode & stat.S_IRWXU)
        except OSError as error:
            raise DataDirUnusableError(
                f"cannot restrict {path} to its owner: {error.strerror}; chown it to the user that runs dns-api"
            ) from error
