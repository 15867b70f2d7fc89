"""File system paths."""

from __future__ import annotations

import os
from pathlib import Path


def resolve_links(path: Path | str) -> Path:
    return Path(os.path.realpath(path))  # Before Python 3.13, `Path.resolve` raises RuntimeError for a loop.
