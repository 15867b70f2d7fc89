"""Which versions the upgrade tests start from."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.requirements import REQUIRE_ALL, require
from tests.upgrade.previous import (
    REVISION_VARIABLE,
    UNTAGGED_RELEASES,
    extract_previous_version,
    find_latest_release,
    list_upgrade_revisions,
)


@pytest.fixture(autouse=True)
def environment_of_ci(monkeypatch: pytest.MonkeyPatch) -> None:
    require("git")
    # In a Git hook, these variables would point the commands below at the project's own repository.
    for name in [each for each in os.environ if each.startswith("GIT_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", os.devnull)
    monkeypatch.delenv(REVISION_VARIABLE, raising=False)
    monkeypatch.setenv(REQUIRE_ALL, "1")


def create_repository(folder: Path, *tags: str) -> None:
    """Create one commit for each tag. Its file `version` contains the tag."""

    def git(*arguments: str) -> None:
        identity = ("-c", "user.name=Test", "-c", "user.email=test@example.com")
        subprocess.run(["git", *identity, *arguments], cwd=folder, check=True, capture_output=True)

    git("init")
    for tag in tags:
        (folder / "version").write_text(tag)
        git("add", "version")
        git("commit", "--message", tag)
        git("tag", tag)


def test_upgrade_starts_from_the_highest_release_before_this_commit(tmp_path: Path) -> None:
    create_repository(tmp_path, "v0.9.0", "v0.10.0", "v0.11.0-rc1", "v0.11.0")
    assert list_upgrade_revisions(tmp_path) == [*UNTAGGED_RELEASES, "v0.10.0"]
    previous = extract_previous_version(tmp_path / "previous", repository=tmp_path)
    assert (previous.root / "version").read_text() == "v0.10.0"
    assert find_latest_release(previous.root) is None


def test_given_revision_replaces_the_release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    create_repository(tmp_path, "draft", "v0.1.0", "v0.2.0")
    monkeypatch.setenv(REVISION_VARIABLE, "HEAD~2")
    assert (
        extract_previous_version(tmp_path / "previous", repository=tmp_path).root / "version"
    ).read_text() == "draft"

    monkeypatch.setenv(REVISION_VARIABLE, "misspelled")
    with pytest.raises(subprocess.CalledProcessError):
        extract_previous_version(tmp_path / "other", repository=tmp_path)


@pytest.mark.parametrize("has_repository", [True, False])
def test_missing_history_fails_in_ci_and_skips_elsewhere(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_repository: bool
) -> None:
    if has_repository:
        create_repository(tmp_path, "draft")
    with pytest.raises(pytest.fail.Exception, match="--unshallow"):
        extract_previous_version(tmp_path / "previous", repository=tmp_path)
    monkeypatch.delenv(REQUIRE_ALL)
    with pytest.raises(pytest.skip.Exception, match="--unshallow"):
        extract_previous_version(tmp_path / "previous", repository=tmp_path)
