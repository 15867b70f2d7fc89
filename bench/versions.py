"""This checkout and the release that its speed is compared with."""

import compileall
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from tools.process import ROOT
from tools.revision import entry_of, unpack_revision

BASELINE: Final = "7adf993c"
"""Version 0.3.0."""
_PACKAGES: Final = ("controllers", "dns_api", "lib", "ownership", "server")


@dataclass(frozen=True, slots=True)
class Version:
    """The sources of dns-api in `root`. Only the checkout has a Rust extension, so every version runs without it."""

    name: str
    root: Path

    @property
    def entry(self) -> tuple[str, ...]:
        return entry_of(self.root)


def prepare_versions() -> tuple[Version, Version]:
    """Return the checkout and the baseline, both with bytecode. The baseline is unpacked once, below `build`."""
    folder = ROOT / "build/bench" / BASELINE
    if not folder.exists():
        folder.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as name:  # An interrupted run must not leave half a copy.
            unpack_revision(ROOT, BASELINE, unpacked := Path(name) / BASELINE, (*_PACKAGES, "crds"))
            unpacked.rename(folder)
    versions = Version("dns-api", ROOT), Version(BASELINE, folder)
    for version in versions:
        for package in _PACKAGES:
            compileall.compile_dir(version.root / package, quiet=1)
    return versions
