"""Pebble, an ACME certificate authority for tests."""

import json
import os
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import patch

from cryptography import x509

from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ManagedProcess


@contextmanager
def run_pebble(folder: Path, dns_port: int) -> Iterator[str]:
    """Yield the URL of a Pebble that certbot and lego trust. It validates challenges against a local name server."""
    authority, port = CertificateAuthority(is_strict=True), free_port()
    authority.write(KeyPairFiles(folder), 2, "localhost")
    (folder / "ca.pem").write_bytes(authority.pem)
    config = {
        "listenAddress": f"127.0.0.1:{port}",
        "certificate": f"{folder}/tls.crt",
        "privateKey": f"{folder}/tls.key",
    }
    (folder / "pebble.json").write_text(json.dumps({"pebble": config}))
    command = ["pebble", "-config", f"{folder}/pebble.json", "-dnsserver", f"127.0.0.1:{dns_port}"]
    pebble = ManagedProcess(command, folder / "pebble.log", {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"})

    def is_listening() -> bool:
        pebble.assert_running()
        with socket.socket() as sock:
            return sock.connect_ex(("127.0.0.1", port)) == 0

    pebble.start()
    try:
        poll_until(is_listening, "Pebble")
        with patch.dict(os.environ, REQUESTS_CA_BUNDLE=f"{folder}/ca.pem", LEGO_CA_CERTIFICATES=f"{folder}/ca.pem"):
            yield f"https://localhost:{port}/dir"
    finally:
        pebble.stop()


def certificate_names(path: Path) -> set[str]:
    extensions = x509.load_pem_x509_certificate(path.read_bytes()).extensions
    return set(extensions.get_extension_for_class(x509.SubjectAlternativeName).value.get_values_for_type(x509.DNSName))
