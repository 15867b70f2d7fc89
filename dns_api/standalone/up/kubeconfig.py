"""Generation of the kubeconfig for the embedded API server."""

import base64
from pathlib import Path
from typing import Any, Final

import yaml

from dns_api.standalone.store.data_dir import write_private
from dns_api.standalone.store.errors import DataDirUnusableError
from lib.base.untrusted.yaml import KubernetesDumper

KUBECONFIG_CONTEXT: Final = "dns-api"


def format_kubeconfig(
    url: str, ca_pem: bytes | None, token: str | None, *, namespace: str = "", tls_server_name: str | None = None
) -> str:
    cluster: dict[str, Any] = {"server": url}
    if ca_pem:
        cluster["certificate-authority-data"] = base64.b64encode(ca_pem).decode("ascii")
    if tls_server_name:
        cluster["tls-server-name"] = tls_server_name
    context = {"cluster": KUBECONFIG_CONTEXT, "user": KUBECONFIG_CONTEXT}
    if namespace:
        context["namespace"] = namespace
    content = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": KUBECONFIG_CONTEXT, "cluster": cluster}],
        "users": [{"name": KUBECONFIG_CONTEXT, "user": {"token": token} if token is not None else {}}],
        "contexts": [{"name": KUBECONFIG_CONTEXT, "context": context}],
        "current-context": KUBECONFIG_CONTEXT,
    }
    return yaml.dump(content, Dumper=KubernetesDumper, sort_keys=False)


def write_kubeconfig(path: Path, url: str, *, ca_pem: bytes | None = None, token: str | None = None) -> None:
    """Atomically write a kubeconfig that only its owner can read. Raises DataDirUnusableError."""
    encoded = format_kubeconfig(url, ca_pem, token).encode()
    try:
        write_private(path, encoded)
    except DataDirUnusableError:
        if not _has_content(path, encoded):  # A full disk does not matter if nothing has changed.
            raise


def _has_content(path: Path, content: bytes) -> bool:
    try:
        return path.read_bytes() == content
    except OSError:
        return False
