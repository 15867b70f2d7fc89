"""Select the newest release of a Go module that the installed toolchain can build."""

from __future__ import annotations

import json
import os
import re
import subprocess
from pathlib import Path


def newest_buildable_version(module: str) -> str:
    """Return a version such as `v0.21.0`. Pre-releases are ignored."""
    toolchain = _parse_version(_go("env", "GOVERSION"))
    versions = json.loads(_go("list", "-m", "-json", "-versions", module))["Versions"]
    for version in reversed(versions):
        if "-" not in version and _required_go_version(module, version) <= toolchain:
            return str(version)
    raise AssertionError(f"every release of {module} needs a newer Go; upgrade Go")


def _required_go_version(module: str, version: str) -> tuple[int, ...]:
    go_mod = Path(json.loads(_go("list", "-m", "-json", f"{module}@{version}"))["GoMod"]).read_text(encoding="utf-8")
    return _parse_version(next(line for line in go_mod.splitlines() if line.startswith("go ")))


def _parse_version(text: str) -> tuple[int, ...]:
    found = re.search(r"\d+(\.\d+)+", text)
    assert found is not None, text
    return tuple(map(int, found[0].split(".")))


def _go(*args: str) -> str:
    return subprocess.check_output(["go", *args], env=os.environ | {"GOTOOLCHAIN": "local"}, text=True)
