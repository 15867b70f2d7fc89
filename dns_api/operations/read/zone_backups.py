"""Where commands keep the backups of deleted zones on this machine."""

from contextlib import suppress
from pathlib import Path
from typing import Final

from dns_api.standalone.up.instances import state_directory

_MAX_NAME_CHARS: Final = 200
"""A domain can be longer than a file name."""


def backup_directory() -> Path:
    """Raises RuntimeError if the user has no home directory."""
    return state_directory() / "backups"


def backup_prefix(domain: str) -> str:
    return f"{domain.replace('/', '_')[:_MAX_NAME_CHARS]}-"


def find_latest_backup(domain: str, uid: str) -> Path | None:
    """Return the newest backup of a domain that has the object with `uid`, and is thus from this installation."""
    with suppress(OSError, RuntimeError):
        files = [each for each in backup_directory().iterdir() if each.name.startswith(backup_prefix(domain))]
        matching = (each for each in files if uid.encode() in each.read_bytes())
        return max(matching, key=lambda each: each.stat().st_mtime_ns, default=None)
    return None
