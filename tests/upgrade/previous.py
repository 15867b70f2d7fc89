"""The versions that an installation must be able to upgrade from."""

from __future__ import annotations

import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.rules.source import PACKAGES, ROOT

COMMITS = ("ece69299",)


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


def extract_previous_version(commit: str, folder: Path) -> PreviousVersion:
    """Unpack a commit from the Git history. Skips the test in a source archive or a shallow clone."""
    shallow = subprocess.run(
        ["git", "rev-parse", "--is-shallow-repository"], cwd=ROOT, capture_output=True, check=False
    )
    if shallow.stdout.strip() != b"false":
        pytest.skip("needs the Git history: git fetch --unshallow")
    archive = subprocess.check_output(["git", "archive", commit, "helm", *PACKAGES], cwd=ROOT)
    folder.mkdir()
    subprocess.run(["tar", "--extract"], input=archive, cwd=folder, check=True)
    return PreviousVersion(folder)
