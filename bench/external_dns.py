"""Build external-dns in .tools: `python -m bench.external_dns`. DNS_API_EXTERNAL_DNS names a binary to use instead."""

import os
import subprocess
from pathlib import Path
from typing import Final

from tools.process import ROOT

MODULE: Final = "sigs.k8s.io/external-dns"
DEFAULT_VERSION: Final = "v0.24.0"


def binary_path(version: str = DEFAULT_VERSION) -> Path:
    if supplied := os.environ.get("DNS_API_EXTERNAL_DNS"):
        return Path(supplied).resolve()
    # The name includes the kind of build, because an existing binary is never rebuilt.
    return ROOT / ".tools" / f"external-dns-{version}-optimized" / "external-dns"


def find_binary(version: str = DEFAULT_VERSION) -> Path:
    """Return the binary, and build it first if it is missing."""
    binary = binary_path(version)
    if not binary.exists() and not os.environ.get("DNS_API_EXTERNAL_DNS"):
        environment = os.environ | {"GOBIN": str(binary.parent), "CGO_ENABLED": "0", "GOTOOLCHAIN": "auto"}
        # The benchmarks compare CPU time and memory, so keep the compiler's defaults, as a release of external-dns does.
        subprocess.run(["go", "install", f"{MODULE}@{version}"], env=environment, check=True)
    return binary


if __name__ == "__main__":
    find_binary()
