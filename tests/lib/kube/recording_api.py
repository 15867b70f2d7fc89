"""An HTTPS API server without objects, and proxies for it. They record how each client identifies itself."""

import json
import select
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer
from typing import Any

from tools.certificates import CertificateAuthority, KeyPairFiles

_ZONES = {"name": "zones", "singularName": "zone", "kind": "Zone", "namespaced": True, "verbs": ["list", "watch"]}
_DISCOVERY: dict[str, dict[str, Any]] = {
    "/api": {"kind": "APIVersions", "versions": ["v1"]},
    "/apis": {"kind": "APIGroupList", "groups": []},
    "/api/v1": {"kind": "APIResourceList", "groupVersion": "v1", "resources": [_ZONES]},
}
_EMPTY_LIST = {"kind": "ZoneList", "apiVersion": "v1", "metadata": {"resourceVersion": "1"}, "items": []}


@dataclass
class RecordingApi:
    """`folder` has `ca.crt`, and a key pair in each of `alice` and `bob`."""

    folder: Path
    tls: ssl.SSLContext
    port: int = 0
    proxy_port: int = 0
    tls_proxy_port: int = 0
    requests: list[str] = field(default_factory=list)
    """The credentials of each request, including the CONNECT requests of the proxies."""
    failures: list[int] = field(default_factory=list)
    """The status codes for the next lists."""


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def __init__(self, api: RecordingApi, *args: Any) -> None:
        self._api = api
        with suppress(OSError):  # Clients reject certificates, and exit without closing their connections.
            super().__init__(*args)

    def log_message(self, *_: Any, **__: Any) -> None:
        pass

    def do_GET(self) -> None:
        prefix, separator, rest = self.path.partition("?")[0].partition("/api")
        certificate = self.connection.getpeercert()
        subject = certificate["subject"][0][0][1] if certificate else ""
        if separator:
            self._record(f"GET {prefix} CN={subject}")
        code, content = 200, _DISCOVERY.get(separator + rest, _EMPTY_LIST)
        if rest.endswith("/zones") and self._api.failures:
            code = self._api.failures.pop(0)
            content = {"kind": "Status", "apiVersion": "v1", "code": code, "message": "try again later"}
        body = json.dumps(content).encode()
        self.send_response(code)
        self.send_header("Retry-After", "0")
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_CONNECT(self) -> None:
        self._record(f"CONNECT {self.path}")
        self.close_connection = True
        if self.path.startswith("denied."):
            self.send_error(407)
            return
        with socket.create_connection(("127.0.0.1", self._api.port)) as upstream:
            self.send_response(200)
            self.end_headers()
            peers = {upstream: self.connection, self.connection: upstream}
            while True:
                source = select.select(list(peers), [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                peers[source].sendall(data)

    def _record(self, request: str) -> None:
        headers = sorted(f"{name.lower()}: {value}" for name, value in self.headers.items())
        credentials = [each for each in headers if each.startswith(("authorization", "proxy-auth", "impersonate-"))]
        self._api.requests.append("; ".join([request, *credentials]))


@contextmanager
def _listen(api: RecordingApi, tls: ssl.SSLContext | None) -> Iterator[int]:
    with ThreadingTCPServer(("127.0.0.1", 0), partial(_Handler, api)) as server:
        server.daemon_threads = True
        server.socket.listen(128)
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


@contextmanager
def recording_api(folder: Path) -> Iterator[RecordingApi]:
    authority, pair = CertificateAuthority(), KeyPairFiles(folder)
    (folder / "ca.crt").write_bytes(authority.pem)
    authority.write(pair, 2, "api.test", "localhost", "127.0.0.1", "0.0.0.0")
    for serial, name in enumerate(("alice", "bob"), 3):
        (folder / name).mkdir()
        authority.write(KeyPairFiles(folder / name), serial, name)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(pair.certificate, pair.key)
    tls.load_verify_locations(folder / "ca.crt")
    tls.verify_mode = ssl.CERT_OPTIONAL
    api = RecordingApi(folder, tls)
    with ExitStack() as stack:
        api.port = stack.enter_context(_listen(api, tls))
        api.proxy_port = stack.enter_context(_listen(api, None))
        api.tls_proxy_port = stack.enter_context(_listen(api, tls))
        yield api
