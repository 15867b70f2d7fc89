import pytest

from lib.base.paths import exists, is_dir, is_file


def test_kinds_of_files(tmp_path):
    (tmp_path / "file").touch()
    (tmp_path / "loop").symlink_to("loop")
    found = {
        name: [check(tmp_path / name) for check in (exists, is_file, is_dir)]
        for name in (".", "file", "missing", "file/below", "loop", "nul\0")
    }
    assert (found.pop("."), found.pop("file")) == ([True, False, True], [True, True, False])
    assert list(found.values()) == [[False, False, False]] * 4


@pytest.mark.parametrize("check", [exists, is_file, is_dir])
def test_other_error_is_raised(tmp_path, check):
    with pytest.raises(OSError, match="File name too long"):  # Unlike a permission, this also stops root.
        check(tmp_path / ("x" * 300))
