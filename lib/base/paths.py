"""Tests for the existence of a file that tell "absent" from "unknown".

`Path.exists`, `is_file` and `is_dir` return False after any error, even "Permission denied". Suppose that one manifest
cannot be examined. `up --prune` would take it for deleted, and delete its objects. These functions raise OSError instead.
"""

import errno
import stat
from pathlib import Path
from typing import Final

_ABSENT: Final = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)


def exists(path: Path) -> bool:
    return _read_mode(path) is not None


def is_file(path: Path) -> bool:
    return stat.S_ISREG(_read_mode(path) or 0)


def is_dir(path: Path) -> bool:
    return stat.S_ISDIR(_read_mode(path) or 0)


def _read_mode(path: Path) -> int | None:
    try:
        return path.stat().st_mode
    except ValueError:  # No file has a NUL character in its name.
        return None
    except OSError as error:
        if error.errno in _ABSENT:
            return None
        raise
