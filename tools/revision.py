"""An earlier revision of the project, unpacked from the Git history, for the upgrade tests and the benchmarks."""

import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path


def unpack_revision(repository: Path, revision: str, folder: Path, paths: Sequence[str] = ()) -> None:
    """Create `folder` with the files of a revision, or only with `paths`."""
    archive = subprocess.check_output(["git", "archive", revision, *paths], cwd=repository)
    folder.mkdir()
    subprocess.run(["tar", "--extract"], input=archive, cwd=folder, check=True)


def entry_of(folder: Path) -> tuple[str, ...]:
    """Return the equivalent of `dns-api` for an unpacked revision. -P keeps the current checkout off the path."""
    # An editable installation would otherwise supply the current Rust extension.
    return ("env", f"PYTHONPATH={folder}", "DNS_API_PURE_PYTHON=1", sys.executable, "-P", "-m", "dns_api")
