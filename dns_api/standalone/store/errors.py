"""Exceptions raised by the object store."""

from typing import Final


class StoreError(Exception):
    """The base class for store errors."""


class DataDirError(StoreError):
    """The data directory cannot be used."""


class DataDirUnusableError(DataDirError):
    """The data directory is inaccessible or its contents are invalid."""


class DatabaseDamagedError(DataDirUnusableError):
    """The database is corrupt or missing. Only an operator can repair it."""


class DataDirInUseError(DataDirError):
    """Another process has the directory open."""


class DataDirVersionError(DataDirError):
    """The data directory has an unsupported format version."""


_ERROR_HINTS: Final = {
    "SQLITE_FULL": "free up disk space for the data directory",
    "SQLITE_BUSY": "close the program that has locked the database",
    "SQLITE_READONLY": "make the data directory writable",
    "SQLITE_IOERR": "check the data directory's disk for free space and errors",
}


def get_error_hint(error: Exception) -> str:
    """Return a suggested fix for an SQLite error, or "" if there is none."""
    name = getattr(error, "sqlite_errorname", "")  # Only set on errors from the SQLite library.
    return next((text for code, text in _ERROR_HINTS.items() if name.startswith(code)), "")


def describe_error(error: Exception) -> str:
    """Return a database error's message, followed by a suggested fix if one is known."""
    hint = get_error_hint(error)
    return f"{error}; {hint}" if hint else str(error)


class CommitError(StoreError):
    """The commit failed; no part of it is durable or visible."""

    @classmethod
    def from_exception(cls, error: Exception) -> CommitError:
        return cls(f"the change could not be written to disk: {describe_error(error)}")


class VersionTooOldError(StoreError):
    """The requested resource version has been compacted. `oldest` is the earliest available version."""

    def __init__(self, requested: int, oldest: int) -> None:
        super().__init__(f"resource version {requested} has been compacted; the oldest available version is {oldest}")
        self.requested = requested
        self.oldest = oldest


class ObjectTooLargeError(StoreError):
    """An encoded object exceeds the size limit."""

    def __init__(self, size_bytes: int, limit_bytes: int) -> None:
        super().__init__(f"the object is {size_bytes} bytes and the limit is {limit_bytes}")
