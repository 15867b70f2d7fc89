"""The versions that an installation must be able to upgrade from, unpacked from the Git history."""

import os
import re
import subprocess
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.rules.source import ROOT
from tests.support.requirements import find_program, require, skip_missing
from tools.revision import entry_of, unpack_revision

REVISION_VARIABLE = "DNS_API_UPGRADE_FROM"
UNTAGGED_RELEASES = ("ea393167", "19241d0f", "7adf993c")
"""The commits that users have installed, oldest first. The first two are version 0.2.0, and the last is 0.3.0."""
RELEASE_TAG = re.compile(r"v\d+\.\d+\.\d+")


@dataclass(frozen=True, slots=True)
class PreviousVersion:
    root: Path

    @property
    def entry(self) -> tuple[str, ...]:
        return entry_of(self.root)

    @property
    def version(self) -> tuple[int, ...]:
        return parse_version(
            tomllib.loads((self.root / "pyproject.toml").read_text(encoding="utf-8"))["project"]["version"]
        )

    @property
    def chart(self) -> Path:
        return self.root / "helm"


def parse_version(text: str) -> tuple[int, ...]:
    """Return the major, minor and patch numbers, without a suffix such as `-rc1`."""
    return tuple(map(int, re.findall(r"\d+", text)[:3]))


def list_releases(repository: Path = ROOT) -> list[str]:
    """Return the untagged releases and the latest release tag, oldest first."""
    tag = find_latest_release(repository)
    return [*UNTAGGED_RELEASES, tag] if tag else [*UNTAGGED_RELEASES]


def list_upgrade_revisions(repository: Path = ROOT) -> list[str]:
    """Return the revisions to upgrade from: the one in DNS_API_UPGRADE_FROM, or else the releases."""
    revision = os.environ.get(REVISION_VARIABLE)
    return [revision] if revision else list_releases(repository)


def extract_previous_version(
    folder: Path, revision: str = "", *, paths: Sequence[str] = (), repository: Path = ROOT
) -> PreviousVersion:
    """Unpack a revision, by default the newest one to upgrade from. With `paths`, unpack only those."""
    revision = revision or list_upgrade_revisions(repository)[-1]
    if revision in UNTAGGED_RELEASES:
        require_commit(revision, repository)
    require("git")
    unpack_revision(repository, revision, folder, paths)
    return PreviousVersion(folder)


def require_commit(revision: str, repository: Path = ROOT) -> None:
    """Skip the test in a source archive or a shallow clone. In CI, fail instead."""
    if not _is_clone(repository) or not _git(repository, "rev-list", "--ignore-missing", "-1", revision):
        skip_missing(f"the commit {revision}", "Use a Git clone, and run `git fetch --unshallow --tags` in it.")


def find_latest_release(repository: Path) -> str | None:
    """Return the highest release tag among the ancestors of the current commit."""
    if not _is_clone(repository):
        return None
    # The release workflow runs on the new tag, and must not upgrade that version to itself.
    tags = _git(repository, "tag", "--merged=HEAD", "--no-contains=HEAD", "--sort=-version:refname")
    return next(filter(RELEASE_TAG.fullmatch, tags.decode().split()), None)


def _is_clone(repository: Path) -> bool:
    # Git would otherwise find the repository that a source archive was unpacked in.
    return (repository / ".git").exists() and find_program("git") is not None


def _git(repository: Path, *arguments: str) -> bytes:
    return subprocess.check_output([require("git"), *arguments], cwd=repository)
