"""The one reader of users' files, and the one writer of files. Everything here blocks.

Every function raises OSError with `filename` set and a `strerror` that says what is wrong, so a caller needs one handler
for a missing file, a file that is too large, and one that is not text.
"""

import errno
import glob
import io
import json
import os
import select
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO, Final

from lib.base import system
from lib.base.paths import exists, is_file

MAX_FILE_BYTES: Final = 256 * 2**20
MAX_SETTINGS_BYTES: Final = 16 * 2**20
"""For files that do not grow with the number of records, such as configuration, keys and tokens."""

_STREAM_DIRECTORIES: Final = (Path("/dev"), Path("/dev/fd"))
_CHUNK_BYTES: Final = 2**20
_PRIVATE_MODE: Final = 0o600
_DEFAULT_MODE: Final = 0o666
_TEMPORARY_NAME_CHARS: Final = 48
"""How much of a file's name its temporary file repeats. The whole name may already have the maximum length."""
_TEMPORARY_SUFFIX_PATTERN: Final = f".{'[0-9a-f]' * 8}.new"
_ABANDONED_AFTER_S: Final = 3600


def read_text(path: Path, limit_bytes: int = MAX_FILE_BYTES) -> str:
    """Return the text of a file, with a line feed at the end of each line."""
    return normalize_newlines(decode_text(read_bytes(path, limit_bytes), str(path)))


def read_key_text(path: Path, limit_bytes: int = MAX_SETTINGS_BYTES) -> str:
    """Return the text of a file with keys. Keys are ASCII, so a comment in an unknown encoding is no reason to refuse it."""
    return normalize_newlines(decode_text(read_bytes(path, limit_bytes), str(path), "replace"))


def read_bytes(path: Path, limit_bytes: int = MAX_FILE_BYTES) -> bytes:
    with path.open("rb") as file:
        if os.fstat(file.fileno()).st_size > limit_bytes:
            raise _too_large(str(path), limit_bytes)
        return read_stream(file, str(path), limit_bytes)


def read_stream(stream: BinaryIO, name: str, limit_bytes: int = MAX_FILE_BYTES) -> bytes:
    """Read to the end of a stream whose size is not known in advance, such as standard input."""
    content = io.BytesIO()
    with _naming(name):
        while (chunk := stream.read(_CHUNK_BYTES)) != b"":
            if not chunk:  # None says that a non-blocking pipe is empty for now, but has not ended.
                select.select([stream], [], [])
                continue
            if content.tell() + len(chunk) > limit_bytes:
                raise _too_large(name, limit_bytes)
            content.write(chunk)
    return content.getvalue()


def _too_large(name: str, limit_bytes: int) -> OSError:
    limit = f"{limit_bytes // 2**20} MiB" if limit_bytes % 2**20 == 0 else f"{limit_bytes} bytes"
    return OSError(errno.EFBIG, f"it is larger than the limit of {limit}", name)


def decode_text(data: bytes, name: str, errors: str = "strict") -> str:
    """Decode UTF-8, or the UTF-16 that Windows PowerShell writes when it redirects output. A byte order mark is dropped."""
    try:
        return data.decode(json.detect_encoding(data), errors)
    except UnicodeDecodeError as error:
        offset = error.start + len(data) - len(error.object)  # The codec may have cut off the byte order mark.
        problem = f"byte {offset} is not valid {error.encoding.upper()}; save it as UTF-8"
        raise OSError(errno.EILSEQ, problem, name) from error


def normalize_newlines(text: str) -> str:
    return text.replace("\r\n", "\n").replace("\r", "\n")


def replace_file(file: Path, content: bytes, *, is_private: bool = False) -> None:
    """Replace a file that the user named in one step, so that a full disk or an interruption keeps the previous content.

    A symbolic link stays, and its target is replaced. The file keeps its owner and mode. If it `is_private`, it belongs
    to the current user and has mode 600 instead. A device or a pipe is written to directly.
    """
    with _naming(file):
        if file.parent in _STREAM_DIRECTORIES or (exists(file) and not is_file(file)):
            file.write_bytes(content)
            return
        target = Path(os.path.realpath(file))
        _remove_abandoned(target)
        if is_private or not exists(target):
            replace_state_file(target, content, is_private=is_private)
        else:
            _write_like(target, content, target.stat())
    with suppress(OSError):  # The file is in place, and the user may not be allowed to open its directory.
        fsync_directory(target.parent)


def replace_state_file(
    file: Path, content: bytes, *, is_private: bool = False, owner: tuple[int, int] | None = None
) -> None:
    """Replace a file in one of our own directories in one step. `owner` is a user ID and a group ID.

    A symbolic link is replaced and not followed, because a less privileged process may be able to write to the
    directory. The new name survives a power failure only after `fsync_directory`.
    """
    with _replacing(file, content, _PRIVATE_MODE if is_private else _DEFAULT_MODE) as descriptor:
        if owner is not None:
            os.fchown(descriptor, *owner)


def copy_file(source: Path, target: Path) -> None:
    """Make a complete copy of a file with its owner and mode, or none."""
    status = source.stat()
    _write_like(target, read_bytes(source, status.st_size), status)


def _write_like(file: Path, content: bytes, model: os.stat_result) -> None:
    with _replacing(file, content, _PRIVATE_MODE) as descriptor:
        # Only root can give a file away, but other users can still keep a group that they belong to.
        for owner in ((-1, model.st_gid), (model.st_uid, -1)):
            with suppress(OSError):
                os.fchown(descriptor, *owner)
        with suppress(PermissionError):  # Some file systems, such as FAT, have no modes.
            os.fchmod(descriptor, stat.S_IMODE(model.st_mode))


@contextmanager
def _replacing(file: Path, content: bytes, mode: int) -> Iterator[int]:
    """Yield the descriptor of a new temporary file to set its attributes. Then fill it, and rename it to `file`."""
    temporary = file.with_name(f".{file.name[:_TEMPORARY_NAME_CHARS]}.{system.token_hex(4)}.new")
    with _naming(file):
        descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode)
        try:
            with os.fdopen(descriptor, "wb") as output:
                yield descriptor
                output.write(content)
                output.flush()
                os.fsync(descriptor)
            temporary.replace(file)
        except BaseException:
            with suppress(OSError):
                temporary.unlink()
            raise


def remove_temporary_files(directory: Path) -> None:
    """Remove what writers left behind when they were killed. The caller must have locked the directory."""
    for temporary in directory.glob(f".*{_TEMPORARY_SUFFIX_PATTERN}"):
        temporary.unlink(missing_ok=True)


def _remove_abandoned(file: Path) -> None:
    """Remove the old temporary files of one file. Its directory has no lock, so a recent one may still be in use."""
    pattern = f".{glob.escape(file.name[:_TEMPORARY_NAME_CHARS])}{_TEMPORARY_SUFFIX_PATTERN}"
    with suppress(OSError):
        for temporary in file.parent.glob(pattern):
            if system.time() - temporary.lstat().st_mtime > _ABANDONED_AFTER_S:
                temporary.unlink()


def fsync_directory(directory: Path) -> None:
    """Make renames in a directory durable."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        with _naming(directory):
            os.fsync(descriptor)
    finally:
        os.close(descriptor)


@contextmanager
def _naming(name: Path | str) -> Iterator[None]:
    """Put `name` into an error. That of a failed read or write has no file name, or that of a temporary file."""
    try:
        yield
    except OSError as error:
        raise OSError(error.errno, error.strerror or str(error), str(name)) from error
