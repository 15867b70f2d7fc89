"""Build a minimal CoreDNS from source, because Debian does not package it.

`python -m bench.coredns` takes a few minutes and downloads several hundred megabytes.
"""

import subprocess
from pathlib import Path
from typing import Final

VERSION: Final = "v1.12.0"
TARGET_DIR: Final = Path(__file__).resolve().parent / "target"
BINARY: Final = TARGET_DIR / f"coredns-{VERSION}" / "coredns"

_MAIN: Final = """package main

import "github.com/coredns/coredns/coremain"
{imports}
func main() {{ coremain.Run() }}
"""
_MODULE: Final = "module bench/coredns\n\ngo 1.21\n"
_PLUGINS: Final = ("bind", "cache", "errors", "file", "forward", "loadbalance")
"""The plugins that the benchmarks use, and those in the Corefiles of docs/guides/cluster-dns.md."""


def build(version: str = VERSION) -> Path:
    """Build a version, unless it exists with all plugins, and return the binary.

    Raises FileNotFoundError if Go is missing, or CalledProcessError if the build fails.
    """
    folder = TARGET_DIR / f"coredns-{version}"
    binary = folder / "coredns"
    if binary.exists() and _has_plugins(binary):
        return binary
    folder.mkdir(parents=True, exist_ok=True)
    imports = "".join(f'import _ "github.com/coredns/coredns/plugin/{each}"\n' for each in _PLUGINS)
    (folder / "main.go").write_text(_MAIN.format(imports=imports))
    (folder / "go.mod").write_text(_MODULE)
    for command in (
        ("get", f"github.com/coredns/coredns@{version}"),
        ("mod", "tidy"),
        ("build", "-o", str(binary), "."),
    ):
        subprocess.run(("go", *command), cwd=folder, check=True)
    return binary


def _has_plugins(binary: Path) -> bool:
    listed = subprocess.check_output((binary, "-plugins"), text=True).split()
    return {each.removeprefix("dns.") for each in listed}.issuperset(_PLUGINS)


if __name__ == "__main__":
    print(build())
