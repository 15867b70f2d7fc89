"""The default cache directory of `dns-api server`."""

import hashlib
import os
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path

import structlog

from server.storage import CacheDirectory, CacheError

log = structlog.get_logger(__name__)


def default_cache_dir(source: str, environ: Mapping[str, str]) -> Path:
    """Return the directory for the zones from `source`, so that a server never starts with those of another one.

    It is state rather than cache in the XDG sense: during an outage, it cannot be rebuilt.
    """
    if systemd_directories := environ.get("STATE_DIRECTORY"):
        base = Path(systemd_directories.partition(":")[0])
    else:
        base = Path(environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")) / "dns-api"
    return base / "servers" / hashlib.sha256(source.encode()).hexdigest()[:16]


def prepare_default_cache(source: str) -> Path | None:
    """Create the default directory, or log a warning and return None. The default cache is optional."""
    path = default_cache_dir(source, os.environ)
    try:
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
        with closing(CacheDirectory(path)) as directory:
            directory.open()
    except (OSError, CacheError) as error:
        log.warning(
            "Running without a cache, so a restart during an outage loses all zones; set --cache-dir.", error=str(error)
        )
        return None
    return path
