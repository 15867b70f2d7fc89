"""Download the Go modules that contain the CRDs of other projects."""

import json
import os
import subprocess
from pathlib import Path

GATEWAY_API = "sigs.k8s.io/gateway-api@v1.7.1"


def download_module(module: str) -> dict[str, str]:
    # Go refuses even to download a module that needs a newer toolchain, unless it may fetch that too.
    environment = os.environ | {"GOTOOLCHAIN": "auto"}
    return dict(json.loads(subprocess.check_output(["go", "mod", "download", "-json", module], env=environment)))


def crd_directory(module: str, path: str = "config/crd") -> Path:
    return Path(download_module(module)["Dir"]) / path
