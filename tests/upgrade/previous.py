"""The version that an installation must be able to upgrade from: the latest release, or DNS_API_UPGRADE_FROM."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from tests.rules.source import ROOT
from tests.support.requirements import require, skip_missing

REVISION_VARIABLE = "DNS_API_UPGRADE_FROM"
RELEASE_TAG = re.compile(r"v\d+\.\d+\.\d+")


@dataclass(frozen=True, slots=True)
class PreviousVersion:
    root: Path

    @property
    def entry(self) -> tuple[str, ...]:
        """The equivalent of `dns-api`. -P keeps the current checkout off the path."""
        # An editable installation would otherwise supply the current Rust extension.
        return ("env", f"PYTHONPATH={self.root}", "DNS_API_PURE_PYTHON=1", sys.executable, "-P", "-m", "cli.main")

    @property
    def chart(self) -> Path:
        return self.root / "helm"


def extract_previous_version(folder: Path, repository: Path = ROOT) -> PreviousVersion:
    """Unpack the version to upgrade from. Without one, skip the test, also in CI."""
    revision = os.environ.get(REVISION_VARIABLE) or find_latest_release(repository)
    if not revision:
        fix = f"Fetch the Git history with its tags, or set {REVISION_VARIABLE} to a revision."
        skip_missing("a release to upgrade from", fix, is_optional=True)
    archive = _git(repository, "archive", revision)
    folder.mkdir()
    subprocess.run(["tar", "--extract"], input=archive, cwd=folder, check=True)
    return PreviousVersion(folder)


def find_latest_release(repository: Path) -> str | None:
    """Return the highest release tag among the ancestors of the current commit."""
    # Git would otherwise find the repository that a source archive was unpacked in.
    if not (repository / ".git").exists():
        return None
    # The release workflow runs on the new tag, and must not upgrade that version to itself.
    tags = _git(repository, "tag", "--merged=HEAD", "--no-contains=HEAD", "--sort=-version:refname")
    return next(filter(RELEASE_TAG.fullmatch, tags.decode().split()), None)


def _git(repository: Path, *arguments: str) -> bytes:
    return subprocess.check_output([require("git"), *arguments], cwd=repository)
