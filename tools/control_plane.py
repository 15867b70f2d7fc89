"""Run etcd, kube-apiserver and kube-controller-manager for tests and benchmarks.

Unlike the embedded API server, this has RBAC, API aggregation and audit logging. There is no kubelet, so no pods
run and tests must publish Service endpoints themselves. `tools.node` adds what pods need.
"""

import base64
import json
import os
import re
import secrets
import ssl
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from dns_api.standalone.up.kubeconfig import write_kubeconfig
from lib.base.tls import client_context
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ManagedProcess

START_TIMEOUT_S: Final = 90.0
REQUEST_TIMEOUT_S: Final = 20.0
HOST: Final = "127.0.0.1"
CONTROLLERS: Final = "namespace-controller,garbage-collector-controller,clusterrole-aggregation-controller,serviceaccount-token-controller"
PROXY: Final = "front-proxy-client"
ACCOUNTS: Final = "system:serviceaccounts:dns-api-system"
AUDIT_POLICY: Final = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived"],
    "rules": [{"level": "Metadata", "userGroups": [ACCOUNTS]}, {"level": "None"}],
}


class ControlPlane:
    """A restartable control plane with binaries in `programs` and state in `folder`. All methods block."""

    serving_names: tuple[str, ...] = (HOST,)
    """The names and addresses in the API server's certificate."""

    def __init__(self, programs: Path, folder: Path, audit_log: Path | None = None) -> None:
        self.folder = folder
        self.audit_log = audit_log or folder / "audit.log"
        self.token = secrets.token_hex(16)
        self.port, etcd_port, peer_port = free_port(), free_port(), free_port()
        self.kubeconfig = folder / "kubeconfig"
        self.etcd_url = f"http://{HOST}:{etcd_port}"
        self._authority = CertificateAuthority()
        self._write_keys()
        self.write_kubeconfig(self.kubeconfig, self.token)
        etcd_args = self._etcd_args(f"http://{HOST}:{peer_port}")
        self.etcd = ManagedProcess([programs / "etcd", *etcd_args], folder / "etcd.log")
        self.api = ManagedProcess(
            [programs / "kube-apiserver", *self._api_args(), *_feature_gates(programs / "etcd")],
            folder / "kube-apiserver.log",
        )
        controllers = [f"--kubeconfig={self.kubeconfig}", *self._controller_args(), "--secure-port=0"]
        self.controllers = ManagedProcess(
            [programs / "kube-controller-manager", *controllers, "--leader-elect=false"],
            folder / "kube-controller-manager.log",
        )

    @property
    def url(self) -> str:
        return f"https://{HOST}:{self.port}"

    @property
    def ca_pem(self) -> bytes:
        """The CA certificate of the API server."""
        return self._authority.pem

    def start(self) -> None:
        """Start everything and wait until the API server is ready."""
        self.etcd.start()
        poll_until(lambda: self._is_etcd_ready(), "etcd to become ready", START_TIMEOUT_S)
        self.start_api()
        self.controllers.start()

    def start_api(self) -> None:
        """Start only the API server and wait until it is ready."""
        self.api.start()
        poll_until(self._is_ready, "kube-apiserver to become ready", START_TIMEOUT_S)

    def stop(self) -> None:
        for each in (self.controllers, self.api, self.etcd):
            each.stop()

    def kill(self) -> None:
        """Stop all processes with SIGKILL."""
        for each in (self.etcd, self.api, self.controllers):
            each.stop(9)

    def write_kubeconfig(self, path: Path, token: str, port: int | None = None) -> None:
        """Write a kubeconfig for a token. `port` overrides the API server port, for example to use a proxy."""
        write_kubeconfig(path, f"https://{HOST}:{port or self.port}", ca_pem=self.ca_pem, token=token)

    def account_token(self, namespace: str, account: str) -> str:
        """Request a new ServiceAccount token."""
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        request = {
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenRequest",
            "spec": {"expirationSeconds": 7200},
        }
        return str(self.request("POST", path, request)["status"]["token"])

    def compact(self) -> None:
        """Compact etcd, so that watches from older resource versions fail with 410 Gone."""
        revision = self._etcd("kv/range", {"key": "AA=="})["header"]["revision"]
        self._etcd("kv/compaction", {"revision": revision, "physical": True})

    def stored_keys(self) -> list[str]:
        """Return the keys of all objects in etcd."""
        found = self._etcd(
            "kv/range", {"key": _base64("/registry/"), "range_end": _base64("/registry0"), "keys_only": True}
        )
        return [base64.b64decode(each["key"]).decode() for each in found.get("kvs", ())]

    def remove(self, key: str) -> None:
        """Delete an object directly from etcd, bypassing finalizers."""
        self._etcd("kv/deleterange", {"key": _base64(key)})

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Send a request as an administrator. Raise urllib.error.HTTPError on an error status."""
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{self.url}{path}", data, headers, method=method)
        with urllib.request.urlopen(request, context=self._context(), timeout=REQUEST_TIMEOUT_S) as answer:
            text = answer.read()
        return json.loads(text) if text.startswith(b"{") else text

    def _etcd(self, path: str, body: object) -> Any:
        request = urllib.request.Request(f"{self.etcd_url}/v3/{path}", json.dumps(body).encode())
        with urllib.request.urlopen(request, timeout=REQUEST_TIMEOUT_S) as answer:
            return json.load(answer)

    def _is_etcd_ready(self) -> bool:
        self.etcd.assert_running()
        try:
            self._etcd("kv/range", {"key": "AA=="})
        except OSError:
            return False
        return True

    def _is_ready(self) -> bool:
        self.api.assert_running()
        try:
            self.request("GET", "/readyz")
        except urllib.error.HTTPError as error:
            error.close()
            return False
        except OSError:
            return False
        return True

    def _context(self) -> ssl.SSLContext:
        return client_context(cadata=self.ca_pem.decode())

    def _write_keys(self) -> None:
        (self.folder / "tokens.csv").write_text(f'{self.token},system:admin,0,"system:masters"\n')
        (self.folder / "service-account.key").write_bytes(_private_key())
        (self.folder / "audit-policy.yaml").write_text(json.dumps(AUDIT_POLICY))
        proxies = CertificateAuthority()
        (self.folder / "front-proxy-ca.crt").write_bytes(proxies.pem)
        for authority, name, hosts in (
            (self._authority, "serving", self.serving_names),
            (proxies, "front-proxy", (PROXY,)),
        ):
            pair = KeyPairFiles(self.folder / name)
            pair.directory.mkdir()
            authority.write(pair, 2, *hosts)

    def _etcd_args(self, peer_url: str) -> Sequence[str]:
        return [
            f"--data-dir={self.folder}/etcd",
            f"--listen-client-urls={self.etcd_url}",
            f"--advertise-client-urls={self.etcd_url}",
            f"--listen-peer-urls={peer_url}",
            f"--initial-advertise-peer-urls={peer_url}",
            f"--initial-cluster=default={peer_url}",
        ]

    def _controller_args(self) -> Sequence[str]:
        return [f"--controllers={CONTROLLERS}", f"--service-account-private-key-file={self.folder}/service-account.key"]

    def _network_args(self) -> Sequence[str]:
        """Return the API server flags that depend on whether the cluster runs pods."""
        return [
            f"--bind-address={HOST}",
            "--disable-admission-plugins=ServiceAccount",
            "--enable-aggregator-routing=true",  # Without kube-proxy, cluster IPs are not routable.
        ]

    def _api_args(self) -> Sequence[str]:
        key = self.folder / "service-account.key"
        return [
            f"--etcd-servers={self.etcd_url}",
            f"--secure-port={self.port}",
            *self._network_args(),
            f"--tls-cert-file={self.folder}/serving/tls.crt",
            f"--tls-private-key-file={self.folder}/serving/tls.key",
            f"--token-auth-file={self.folder}/tokens.csv",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            "--service-account-issuer=https://kubernetes.default.svc",
            "--service-cluster-ip-range=10.0.0.0/24",
            "--authorization-mode=RBAC",
            f"--requestheader-client-ca-file={self.folder}/front-proxy-ca.crt",
            f"--requestheader-allowed-names={PROXY}",
            "--requestheader-username-headers=X-Remote-User",
            "--requestheader-group-headers=X-Remote-Group",
            "--requestheader-extra-headers-prefix=X-Remote-Extra-",
            f"--proxy-client-cert-file={self.folder}/front-proxy/tls.crt",
            f"--proxy-client-key-file={self.folder}/front-proxy/tls.key",
            f"--audit-policy-file={self.folder}/audit-policy.yaml",
            f"--audit-log-path={self.audit_log}",
        ]


@contextmanager
def run_control_plane(programs: Path, folder: Path, audit_log: Path | None = None) -> Iterator[ControlPlane]:
    """Run a control plane with an empty etcd for the duration of the block."""
    plane = ControlPlane(programs, folder, audit_log)
    try:
        plane.start()
        yield plane
    finally:
        plane.stop()


def binary_dir() -> Path | None:
    """Return the control plane binary directory from DNS_API_KUBE_PROGRAMS, or None if it is unset."""
    named = os.environ.get("DNS_API_KUBE_PROGRAMS")
    return Path(named).absolute() if named else None


def _base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def _private_key() -> bytes:
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    form = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return key.private_bytes(*form)


def _feature_gates(etcd: Path) -> list[str]:
    """Disable streaming lists if etcd lacks watch progress requests.

    Otherwise a watch without a resourceVersion waits for a cache update that may never come, and then fails.
    """
    output = subprocess.check_output([etcd, "--version"], text=True)
    version = tuple(map(int, re.findall(r"\d+", output)[:3]))
    supported = (3, 4, 31) <= version < (3, 5) or version >= (3, 5, 13)
    return [] if supported else ["--feature-gates=WatchList=false"]
