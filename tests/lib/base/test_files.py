"""The reader of users' files, and the writer of files."""

import errno
import io
import os
import resource
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import Mock

import pytest

from lib.base import system
from lib.base.files import (
    copy_file,
    read_bytes,
    read_key_text,
    read_stream,
    read_text,
    remove_temporary_files,
    replace_file,
    replace_state_file,
)


@contextmanager
def file_size_limit(size_bytes: int) -> Iterator[None]:
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size_bytes, limits[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "file"
    path.write_bytes(b"before")
    return path


@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("mark", ["", "\ufeff"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_text_is_the_same_however_it_was_saved(file: Path, encoding: str, mark: str, newline: str) -> None:
    file.write_bytes(f"{mark}café{newline}two{newline}".encode(encoding))
    assert read_text(file) == read_key_text(file) == "café\ntwo\n"


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (b"caf\xe9", "byte 3 is not valid UTF-8"),
        (b"\xef\xbb\xbfcaf\xe9", "byte 6 is not valid UTF-8"),
        ("cut".encode("utf-16")[:-1], "byte 6 is not valid UTF-16"),
    ],
)
def test_other_bytes_are_refused_with_their_position(file: Path, content: bytes, problem: str) -> None:
    file.write_bytes(content)
    with pytest.raises(OSError, match=problem) as caught:
        read_text(file)
    assert caught.value.filename == str(file)


def test_key_file_can_have_a_comment_in_another_encoding(file: Path) -> None:
    file.write_bytes(b"# caf\xe9\nkey")
    assert read_key_text(file).splitlines()[1] == "key"


def test_limit_is_the_largest_size_that_is_read(file: Path) -> None:
    assert read_bytes(file, 6) == read_stream(io.BytesIO(b"before"), "input", 6) == b"before"
    with pytest.raises(OSError, match=f"limit of 5 bytes: '{file}'"):
        read_bytes(file, 5)
    with pytest.raises(OSError, match="limit of 5 bytes: 'input'"):
        read_stream(io.BytesIO(b"before"), "input", 5)


def test_failed_read_names_the_stream() -> None:
    with pytest.raises(OSError, match="Input/output error: 'input'"):
        read_stream(Mock(read=Mock(side_effect=OSError(errno.EIO, "Input/output error"))), "input")


@pytest.mark.parametrize("is_private", [False, True])
@pytest.mark.parametrize("write", [replace_file, replace_state_file])
def test_failed_write_keeps_the_file_and_names_it(file: Path, write, is_private: bool) -> None:
    with pytest.raises(OSError, match="File too large") as caught, file_size_limit(10):
        write(file, b"x" * 100, is_private=is_private)
    assert (caught.value.filename, file.read_bytes(), os.listdir(file.parent)) == (str(file), b"before", ["file"])


def test_failed_copy_leaves_nothing(file: Path) -> None:
    with pytest.raises(OSError, match="copy'"), file_size_limit(2):
        copy_file(file, file.with_name("copy"))
    assert os.listdir(file.parent) == ["file"]


def test_interrupted_write_leaves_no_temporary_file(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "fsync", Mock(side_effect=KeyboardInterrupt))
    with pytest.raises(KeyboardInterrupt):
        replace_file(file, b"after")
    assert (file.read_bytes(), os.listdir(file.parent)) == (b"before", ["file"])


def test_device_is_written_directly_and_named_in_the_error() -> None:
    with pytest.raises(OSError, match="No space left on device: '/dev/full'"):
        replace_file(Path("/dev/full"), b"after")


def test_file_keeps_its_owner_and_mode_unless_it_is_private(file: Path) -> None:
    owner = (1234, 5678) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
    os.chown(file, *owner)
    file.chmod(0o664)
    replace_file(file, b"after")
    copy_file(file, copy := file.with_name("copy"))
    for status in (file.stat(), copy.stat()):
        assert (status.st_uid, status.st_gid, status.st_mode & 0o777, status.st_size) == (*owner, 0o664, 5)
    replace_file(file, b"secret", is_private=True)
    assert (file.stat().st_uid, file.stat().st_mode & 0o777) == (os.geteuid(), 0o600)


def test_only_a_link_that_the_user_named_is_followed(file: Path) -> None:
    (link := file.with_name("link")).symlink_to(file)
    replace_file(link, b"user")
    assert (link.is_symlink(), file.read_bytes()) == (True, b"user")
    replace_state_file(link, b"state")
    assert (link.is_symlink(), link.read_bytes(), file.read_bytes()) == (False, b"state", b"user")


def test_state_file_needs_no_call_that_the_confined_name_server_lacks(file: Path, monkeypatch) -> None:
    monkeypatch.delattr(os, "fchmod")
    monkeypatch.delattr(os, "fchown")
    replace_state_file(file, b"after")
    assert file.read_bytes() == b"after"


def test_name_can_have_the_maximum_length(tmp_path: Path) -> None:
    replace_file(path := tmp_path / ("n" * 255), b"after")
    assert path.read_bytes() == b"after"


def leave_temporary_file(file: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Write as a process does that is killed before the rename."""
    before = set(file.parent.iterdir())
    with monkeypatch.context() as patched:
        patched.setattr(Path, "replace", Mock())
        replace_file(file, b"lost")
    (temporary,) = set(file.parent.iterdir()) - before
    return temporary


def test_locked_directory_is_cleared_of_temporary_files_only(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    leave_temporary_file(file, monkeypatch)
    file.with_name(".notes.new").touch()
    remove_temporary_files(file.parent)
    assert sorted(os.listdir(file.parent)) == [".notes.new", "file"]


def test_next_write_removes_an_old_temporary_file(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    old, recent = leave_temporary_file(file, monkeypatch), leave_temporary_file(file, monkeypatch)
    os.utime(old, (0, system.time() - 7200))
    os.utime(recent, (0, system.time()))
    replace_file(file, b"after")
    assert set(file.parent.iterdir()) == {file, recent}
