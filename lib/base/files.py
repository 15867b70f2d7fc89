"""The one reader of users' files, and the one writer of files. Everything here blocks.

Every function raises OSError with `filename` set and a `strerror` that says what is wrong, so a caller needs one handler
for a missing file, a file that is too large, and one that is not text.
"""

from __future__ import annotations

import errno
import json
import os
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO, Final

from lib.base import system

MAX_FILE_BYTES: Final = 256 * 2**20
_STREAM_DIRECTORIES: Final = (Path("/dev"), Path("/dev/fd"))
_CHUNK_BYTES: Final = 2**20


def read_text(path: Path, limit_bytes: int = MAX_FILE_BYTES) -> str:
    return decode_text(read_bytes(path, limit_bytes), str(path))


def read_bytes(path: Path, limit_bytes: int = MAX_FILE_BYTES) -> bytes:
    with path.open("rb") as file:
        if os.fstat(file.fileno()).st_size > limit_bytes:
            raise _too_large(str(path), limit_bytes)
        return read_stream(file, str(path), limit_bytes)


def read_stream(stream: BinaryIO, name: str, limit_bytes: int = MAX_FILE_BYTES) -> bytes:
    """Read to the end of a stream whose size is not known in advance, such as standard input."""
    chunks, size = [], 0
    while chunk := stream.read(_CHUNK_BYTES):
        size += len(chunk)
        if size > limit_bytes:
            raise _too_large(name, limit_bytes)
        chunks.append(chunk)
    return b"".join(chunks)


def _too_large(name: str, limit_bytes: int) -> OSError:
    limit = f"{limit_bytes // 2**20} MiB" if limit_bytes % 2**20 == 0 else f"{limit_bytes} bytes"
    return OSError(errno.EFBIG, f"it is larger than the limit of {limit}", name)


def decode_text(data: bytes, name: str, errors: str = "strict") -> str:
    """Decode UTF-8, or the UTF-16 that Windows PowerShell writes when it redirects output. A byte order mark is dropped."""
    try:
        return data.decode(json.detect_encoding(data), errors)
    except UnicodeDecodeError as error:
        problem = f"byte {error.start} is not valid {error.encoding.upper()}; save it as UTF-8"
        raise OSError(errno.EILSEQ, problem, name) from error


def replace_file(file: Path, content: bytes, *, is_private: bool = False) -> None:
    """Replace a file in one step, so that a full disk or an interruption keeps the previous content.

    A symbolic link stays, and its target is replaced. The file keeps its owner and mode, or gets mode 600 if it
    `is_private`.
    """
    if file.parent in _STREAM_DIRECTORIES or (file.exists() and not file.is_file()):
        file.write_bytes(content)
        return
    target = file.resolve()
    temporary = target.with_name(f".{target.name}.{system.token_hex(4)}")
    try:
        descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600 if is_private else 0o666)
        with os.fdopen(descriptor, "wb") as output:
            if target.exists() and not is_private:
                previous = target.stat()
                os.fchmod(descriptor, previous.st_mode)
                with suppress(PermissionError):
                    os.fchown(descriptor, previous.st_uid, previous.st_gid)
            output.write(content)
            output.flush()
            os.fsync(descriptor)
        temporary.replace(target)
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(file)) from error
    finally:
        with suppress(OSError):
            temporary.unlink()
