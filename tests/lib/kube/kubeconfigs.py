"""Write kubeconfig files for tests."""

import base64
from pathlib import Path
from typing import Any

import yaml


def kubeconfig(path: Path, server: str, user: dict[str, Any] | None = None, **cluster: Any) -> Path:
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "main",
        "clusters": [{"name": "c", "cluster": {"server": server, **cluster}}],
        "users": [{"name": "u", "user": user or {}}],
        "contexts": [
            {"name": "main", "context": {"cluster": "c", "user": "u"}},
            {"name": "anonymous", "context": {"cluster": "c"}},
        ],
    }
    path.write_text(yaml.safe_dump(config))
    return path


def data(path: Path) -> str:
    return base64.b64encode(path.read_bytes()).decode()
