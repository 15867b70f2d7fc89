"""Names in a generated kubeconfig stay text for kubectl."""

import pytest

from dns_api.standalone.up.kubeconfig import format_kubeconfig
from lib.base.untrusted.yaml import decode_yaml


@pytest.mark.parametrize("namespace", ["y", "n", "no", "08", "0o10", "0x1f", "1e3", "1e-3", "3scale"])
def test_namespace_stays_text(namespace: str) -> None:
    text = format_kubeconfig("https://127.0.0.1:6553", None, None, namespace=namespace)
    assert decode_yaml(text.encode())["contexts"][0]["context"]["namespace"] == namespace
