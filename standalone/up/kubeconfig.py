"""Generation of the kubeconfig for the embedded API server."""

from __future__ import annotations

import base64
from pathlib import Path
from typing import Any, Final

import yaml

from standalone.store.data_dir import write_private

KUBECONFIG_CONTEXT: Final = "dns-api"


def write_kubeconfig(path: Path, url: str, *, ca_pem: bytes | None = None, token: str | None = None) -> None:
    """Atomically write a kubeconfig that only its owner can read."""
    cluster: dict[str, Any] = {"server": url}
    if ca_pem is not None:
        cluster["certificate-authority-data"] = base64.b64encode(ca_pem).decode("ascii")
    content = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": KUBECONFIG_CONTEXT, "cluster": cluster}],
        "users": [{"name": KUBECONFIG_CONTEXT, "user": {"token": token} if token is not None else {}}],
        "contexts": [
            {"name": KUBECONFIG_CONTEXT, "context": {"cluster": KUBECONFIG_CONTEXT, "user": KUBECONFIG_CONTEXT}}
        ],
        "current-context": KUBECONFIG_CONTEXT,
    }
    write_private(path, yaml.safe_dump(content, sort_keys=False).encode())
