"""Writing the files that a user asks for, such as a backup or an export."""

from __future__ import annotations

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from kube import system
from operations.output.errors import CommandError

_STREAM_DIRECTORIES: Final = (Path("/dev"), Path("/dev/fd"))


def replace_file(file: Path, content: bytes, *, is_private: bool = False) -> None:
    """Replace a file in one step, so that a full disk or an interruption keeps the previous content. Raises OSError.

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


def require_other_file(output: Path | None, inputs: Iterable[Path]) -> None:
    """Raise CommandError if a conversion would replace a file that it reads."""
    if output and output.is_file() and any(each.is_file() and each.samefile(output) for each in inputs):
        raise CommandError(f"the output would replace the input {output}", "give --output-file another path")
