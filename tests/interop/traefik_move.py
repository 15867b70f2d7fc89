"""A site moves from an Ingress to a Gateway and back, while a client requests it. check_gateway_move.py runs this.

One Traefik is the Ingress controller, and another one is the Gateway. Only they write the statuses that dns-api reads.
"""

import http.client
import http.server
import itertools
import json
import os
import socket
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

import dns.exception
import dns.resolver
import pytest

from lib.kube.objects import Manifest
from tests.cluster.installation import ValuesInstallation, host_address
from tests.cluster.product import ClusterProduct
from tests.readme.shell import Shell, code_blocks, read_page, read_section
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.chart import CHART
from tools.control_plane import binary_dir
from tools.polling import poll_until
from tools.process import ManagedProcess

HOST, INGRESS_ADDRESS, GATEWAY_ADDRESS = "shop.example.com", "192.0.2.1", "192.0.2.2"
BACKEND_PORT = 8000
TTL_S = 5
SECTION = read_section("docs/guides/endpoints.md", "Move from an Ingress to a Gateway")
READ_EVENTS, TEST_GATEWAY, MOVE, DELETE_INGRESS, MOVE_BACK = code_blocks(SECTION, "sh")

SITE = f"""
apiVersion: v1
kind: Service
metadata: {{name: shop}}
spec: {{ports: [{{name: http, port: 80}}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {{name: shop, labels: {{kubernetes.io/service-name: shop}}}}
addressType: IPv4
endpoints: [{{addresses: [{host_address()}], conditions: {{ready: true, serving: true}}}}]
ports: [{{name: http, port: {BACKEND_PORT}}}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{name: shop, annotations: {{external-dns.kubernetes.io/ttl: "{TTL_S}"}}}}
spec:
  tls: [{{hosts: [{HOST}], secretName: shop}}]
  rules:
  - host: {HOST}
    http: {{paths: [{{path: /, pathType: Prefix, backend: {{service: {{name: shop, port: {{number: 80}}}}}}}}]}}
"""
GATEWAY = """
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: traefik}
spec: {controllerName: traefik.io/gateway-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: public, namespace: edge}
spec:
  gatewayClassName: traefik
  listeners:
  - {name: http, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
  - {name: https, port: 443, protocol: HTTPS, allowedRoutes: {namespaces: {from: All}}, tls: {certificateRefs: [{name: shop}]}}
"""


def route(metadata: Manifest, path: str) -> str:
    rule = {"matches": [{"path": {"value": path}}], "backendRefs": [{"name": "shop", "port": 80}]}
    spec = {"parentRefs": [{"name": "public", "namespace": "edge"}], "hostnames": [HOST], "rules": [rule]}
    return json.dumps(
        {"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": metadata, "spec": spec}
    )


ROUTE = route({"name": "shop", "annotations": {"external-dns.kubernetes.io/ttl": str(TTL_S)}}, "/")
SOLVER = route({"name": "solver", "labels": {"acme.cert-manager.io/http01-solver": "true"}}, "/.well-known")


class ReadmeInstallation(ValuesInstallation):
    """The README's hosted values, and the CRDs of a Gateway API release."""

    def install(self) -> None:
        self.kubectl.ok("apply", "--server-side", "-f", os.environ["DNS_API_SOURCE_CRDS"])
        values = self.plane.folder / "my-values.yaml"
        values.write_text(code_blocks(read_page("README.md"), "yaml")[0])
        self.install_values(CHART / "values-hosted.yaml", values)


class Backend(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(200)
        self.end_headers()


class Visitor:
    """A client that requests the site at each address that a resolver can still have in its cache."""

    def __init__(self, dns_port: int, authority: CertificateAuthority) -> None:
        self.answers: list[list[str]] = []
        self.failures: list[str] = []
        self._resolver = dns.resolver.Resolver(configure=False)
        self._resolver.nameservers, self._resolver.port = ["127.0.0.1"], dns_port
        self._tls = authority.client_context()
        self._expiries: dict[str, float] = {}

    def visit(self) -> str:
        """Return why the site is unavailable, or an empty string."""
        now = time.time()
        try:
            answer = self._resolver.resolve(HOST)
            self._expiries |= {str(each): answer.expiration for each in answer}
            self.answers.append(sorted(map(str, answer)))
            statuses = {address: self._get(address) for address, expiry in self._expiries.items() if expiry > now}
        except (dns.exception.DNSException, http.client.HTTPException, OSError) as error:
            return repr(error)
        return "" if set(statuses.values()) == {200} else str(statuses)

    def _get(self, address: str) -> int:
        connection = http.client.HTTPConnection(HOST)
        connection.sock = self._tls.wrap_socket(socket.create_connection((address, 443), 30), server_hostname=HOST)
        with connection.sock:
            connection.request("GET", "/")
            with connection.getresponse() as response:
                return response.status

    @contextmanager
    def visiting(self) -> Iterator[None]:
        stop = threading.Event()

        def repeat() -> None:
            while not stop.wait(0.1):
                if failure := self.visit():
                    self.failures.append(failure)

        with ThreadPoolExecutor(1) as thread:
            visits = thread.submit(repeat)
            try:
                yield
            finally:
                stop.set()
            visits.result()

    def expect(self, *addresses: str) -> None:
        """Wait for the last address and for the TTL. Require that the name has had these addresses, one at a time."""
        poll_until(lambda: self.answers[-1] == [addresses[-1]], f"the address {addresses[-1]}")
        time.sleep(TTL_S + 1)
        assert [answer for answer, _ in itertools.groupby(self.answers)] == [[each] for each in addresses]
        assert self.failures == []


@pytest.fixture
def product(tmp_path: Path) -> Iterator[ClusterProduct]:
    roles = {
        INGRESS_ADDRESS: [
            f"--providers.kubernetesingress.ingressendpoint.ip={INGRESS_ADDRESS}",
            "--entrypoints.https.http.tls",
        ],
        GATEWAY_ADDRESS: [f"--providers.kubernetesgateway.statusaddress.ip={GATEWAY_ADDRESS}"],
    }
    programs = binary_dir()
    assert programs is not None
    with ExitStack() as stack:
        product = ClusterProduct(tmp_path, programs, installation=ReadmeInstallation)
        stack.callback(product.stop)
        product.start()
        backend = stack.enter_context(http.server.ThreadingHTTPServer((host_address(), BACKEND_PORT), Backend))
        threading.Thread(target=backend.serve_forever).start()
        stack.callback(backend.shutdown)
        for address, options in roles.items():
            subprocess.check_call(["ip", "address", "add", f"{address}/32", "dev", "lo"])
            listeners = [f"--entrypoints.http.address={address}:80", f"--entrypoints.https.address={address}:443"]
            command = [os.environ["DNS_API_TRAEFIK"], "--global.checknewversion=false", *listeners, *options]
            traefik = ManagedProcess(command, tmp_path / f"{address}.log", {"KUBECONFIG": str(product.kubeconfig)})
            traefik.start()
            stack.callback(traefik.stop)
        yield product


def test_no_request_fails(product: ClusterProduct, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    shell, authority = Shell(tmp_path, product.kubeconfig, product.dns.port), CertificateAuthority()
    authority.write(KeyPairFiles(tmp_path), 2, HOST)
    (tmp_path / "ca.crt").write_bytes(authority.pem)
    monkeypatch.setenv("CURL_CA_BUNDLE", str(tmp_path / "ca.crt"))
    monkeypatch.setenv("no_proxy", "*")
    add_certificate = "kubectl create secret tls shop --cert=tls.crt --key=tls.key"

    def add_route(manifest: str) -> None:
        shell.ok("kubectl apply -f -", manifest)
        accepted = '{.status.parents[0].conditions[?(@.type=="Accepted")].status}'
        shell.ok(f"kubectl wait -f - --for=jsonpath='{accepted}'=True", manifest)

    def select_sources(sources: Manifest | None) -> None:
        patch = json.dumps({"spec": {"sources": sources}})
        shell.ok(f"kubectl patch -f - --type=merge -p '{patch}'", shell.ok("kubectl get zones -A -o json"))

    def wait_for_event(text: str) -> None:
        poll_until(lambda: text in shell.ok(READ_EVENTS), f"an Event with {text}", interval_s=1)

    shell.ok(f"kubectl create namespace edge && {add_certificate}")
    shell.ok("kubectl apply -f -", f"{SITE}---{GATEWAY}")
    visitor = Visitor(product.dns.port, authority)
    poll_until(lambda: not visitor.visit(), "the site")

    with visitor.visiting():
        # The Gateway has no certificate yet, so every request that reached it would fail.
        add_route(SOLVER)
        visitor.expect(INGRESS_ADDRESS)
        select_sources({"select": [{"kinds": ["Ingress"]}]})
        add_route(ROUTE)
        wait_for_event("HandoverUnsafe")
        select_sources(None)
        wait_for_event("AwaitingHandover")
        product.replace_manager(product.entry[1:])
        visitor.expect(INGRESS_ADDRESS)
        assert shell.run(TEST_GATEWAY).returncode != 0

        shell.ok(f"{add_certificate} -n edge && kubectl delete httproute solver")
        poll_until(lambda: shell.run(TEST_GATEWAY).returncode == 0, "the site at the Gateway")
        visitor.expect(INGRESS_ADDRESS)

        shell.ok(MOVE)
        wait_for_event("HostnameLive")
        product.replace_manager(product.entry[1:])
        visitor.expect(INGRESS_ADDRESS, GATEWAY_ADDRESS)

        there_and_back = (INGRESS_ADDRESS, GATEWAY_ADDRESS, INGRESS_ADDRESS)
        shell.ok(MOVE_BACK)
        visitor.expect(*there_and_back)
        # The Gateway works now, but it has only the solver's route.
        shell.ok("kubectl delete httproute shop")
        add_route(SOLVER)
        visitor.expect(*there_and_back)

        add_route(ROUTE)
        poll_until(lambda: shell.run(TEST_GATEWAY).returncode == 0, "the site at the Gateway")
        shell.ok(MOVE)
        visitor.expect(*there_and_back, GATEWAY_ADDRESS)
        shell.ok(f"{DELETE_INGRESS}kubectl delete httproute solver")
        visitor.expect(*there_and_back, GATEWAY_ADDRESS)

    print(f"{len(visitor.answers)} visits")
    assert product.logged_errors() == ""
