"""Build a minimal CoreDNS from source, because Debian does not package it.

`python -m bench.coredns` takes a few minutes and downloads several hundred megabytes.
"""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Final

VERSION: Final = "v1.12.0"
BUILD_DIR: Final = Path(__file__).resolve().parent / "target" / "coredns"
BINARY: Final = BUILD_DIR / "coredns"

_SOURCE: Final = """package main

import (
	_ "github.com/coredns/coredns/plugin/bind"
	_ "github.com/coredns/coredns/plugin/file"

	"github.com/coredns/coredns/coremain"
)

func main() { coremain.Run() }
"""
_MODULE: Final = "module bench/coredns\n\ngo 1.21\n"


def build() -> None:
    """Build the binary. Raises FileNotFoundError if Go is missing, or CalledProcessError if the build fails."""
    BUILD_DIR.mkdir(parents=True, exist_ok=True)
    (BUILD_DIR / "main.go").write_text(_SOURCE)
    (BUILD_DIR / "go.mod").write_text(_MODULE)
    for command in (
        ("get", f"github.com/coredns/coredns@{VERSION}"),
        ("mod", "tidy"),
        ("build", "-o", str(BINARY), "."),
    ):
        subprocess.run(("go", *command), cwd=BUILD_DIR, check=True)


if __name__ == "__main__":
    build()
    print(BINARY)
