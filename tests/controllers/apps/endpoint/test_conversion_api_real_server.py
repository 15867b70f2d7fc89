"""Tests for the conversion APIs behind a real kube-apiserver. Requires DNS_API_KUBE_PROGRAMS."""

import json
import ssl
import urllib.error
import urllib.request
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from controllers.registry import REGISTRATIONS
from lib.base.tls import client_context
from tests.cluster.installation import WEBHOOK_SERVICE
from tests.cluster.product import ClusterProduct
from tests.controllers.apps.endpoint.conversion_request import PATH, REQUEST
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.chart import PROVIDERS
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.chart import BIN, NAMESPACE
from tools.control_plane import ControlPlane, binary_dir
from tools.polling import poll_until

pytestmark = pytest.mark.skipif(binary_dir() is None, reason="needs a real control plane: DNS_API_KUBE_PROGRAMS")

ALLOWED, DENIED = "allowed", "denied"
HEADERS = {"Content-Type": "application/json", "X-Remote-User": "system:admin", "X-Remote-Group": "system:masters"}
GROUP = HOSTED.resource.group
API_SERVICE = f"v1alpha1.{GROUP}"
ROLE = {
    "apiVersion": "rbac.authorization.k8s.io/v1",
    "kind": "ClusterRole",
    "metadata": {"name": ALLOWED},
    "rules": [{"apiGroups": [GROUP], "resources": [HOSTED.resource.plural], "verbs": ["create"]}],
}
BINDING = {
    "apiVersion": "rbac.authorization.k8s.io/v1",
    "kind": "ClusterRoleBinding",
    "metadata": {"name": ALLOWED},
    "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": ALLOWED},
    "subjects": [{"kind": "ServiceAccount", "namespace": "default", "name": ALLOWED}],
}


class Cluster:
    """A control plane running dns-api, with two ServiceAccounts of which only one may create conversions."""

    def __init__(self, plane: ControlPlane) -> None:
        self.plane = plane
        self.kubectl = Command(BIN / "kubectl", plane.folder)
        for name in (ALLOWED, DENIED):
            self.kubectl.ok("create", "serviceaccount", name)
        for manifest in (ROLE, BINDING):
            self.kubectl.ok("apply", "--server-side", "-f", "-", stdin=json.dumps(manifest))

    def request_as(self, account: str, method: str = "POST", path: str = PATH) -> tuple[int, Any]:
        """Send a request through the API server as a ServiceAccount."""
        token = self.plane.account_token("default", account)
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        trust = client_context(cadata=self.plane.ca_pem.decode())
        return send(f"{self.plane.url}{path}", headers, trust, method)

    def request_directly(self, certificate: KeyPairFiles | None) -> tuple[int, Any]:
        """Send a request with front-proxy headers directly to the manager."""
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if certificate is not None:
            context.load_cert_chain(certificate.certificate, certificate.key)
        return send(f"https://{self.manager()}{PATH}", HEADERS, context)

    def manager(self) -> str:
        found = self.kubectl.json(
            "get", "endpointslices", "-n", NAMESPACE, "-l", f"kubernetes.io/service-name={WEBHOOK_SERVICE}"
        )["items"][0]
        return f"{found['endpoints'][0]['addresses'][0]}:{found['ports'][0]['port']}"

    def available(self, name: str) -> bool:
        conditions = self.kubectl.json("get", "apiservice", name).get("status", {}).get("conditions", ())
        return any((each["type"], each["status"]) == ("Available", "True") for each in conditions)

    def reason(self, hostname: str) -> str:
        found = self.kubectl.json("get", "endpointrecordset", "one").get("status", {}).get("hostnames", ())
        conditions = [each["conditions"][0] for each in found if each["hostname"] == hostname]
        return conditions[0]["reason"] if conditions else ""

    def apply(self, manifest: dict[str, Any]) -> None:
        self.kubectl.ok("apply", "--server-side", "--force-conflicts", "-f", "-", stdin=json.dumps(manifest))


def send(url: str, headers: dict[str, str], trust: ssl.SSLContext, method: str = "POST") -> tuple[int, Any]:
    data = json.dumps(REQUEST).encode() if method == "POST" else None
    request = urllib.request.Request(url, data, headers, method=method)
    try:
        with urllib.request.urlopen(request, context=trust, timeout=20) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        with error:
            return error.code, json.load(error)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    found = binary_dir()
    assert found is not None, "control plane binaries not found"
    product = ClusterProduct(tmp_path_factory.mktemp("real"), found)
    try:
        product.start()
        yield Cluster(product.plane)
    finally:
        product.stop()
    assert product.logged_errors() == ""


def test_all_conversion_api_services_are_available(cluster: Cluster) -> None:
    expected = {each.endpoint.resource for each in REGISTRATIONS if each.endpoint is not None}
    assert len(expected) == len(PROVIDERS)
    for ref in expected:
        poll_until(partial(cluster.available, f"{ref.version}.{ref.group}"), f"an available {ref.group}")
        discovered = cluster.kubectl.ok("api-resources", "--api-group", ref.group, "--no-headers", "-o", "name")
        assert discovered.split() == [f"{ref.plural}.{ref.group}"]


def test_authorized_account_can_create_conversion(cluster: Cluster) -> None:
    status, response = cluster.request_as(ALLOWED)
    assert status == 201
    assert (response["kind"], response["status"]["uid"]) == ("EndpointRecordSetConversion", "one")
    assert response["status"]["output"]["fragments"][0]["a"] == {"addresses": ["192.0.2.1"]}


def test_unauthorized_account_is_forbidden(cluster: Cluster) -> None:
    status, response = cluster.request_as(DENIED)
    assert (status, response["reason"]) == (403, "Forbidden")
    assert f"system:serviceaccount:default:{DENIED}" in response["message"]


def test_conversions_cannot_be_listed(cluster: Cluster) -> None:
    assert cluster.request_as(ALLOWED, "GET")[0] == 403, "the role allows only create"
    stderr = cluster.kubectl.fails("get", f"{HOSTED.resource.plural}.{GROUP}")
    assert "MethodNotAllowed" in stderr or "does not allow this method" in stderr, stderr


def test_manager_requires_front_proxy_certificate(cluster: Cluster, tmp_path: Path) -> None:
    assert cluster.request_directly(None)[0] == 401
    proxy = KeyPairFiles(cluster.plane.folder / "front-proxy")
    assert cluster.request_directly(proxy)[0] == 201
    forged = KeyPairFiles(tmp_path)
    CertificateAuthority().write(forged, 5, "front-proxy-client")
    with pytest.raises((urllib.error.URLError, ssl.SSLError, ConnectionError)):
        cluster.request_directly(forged)


def test_records_are_kept_while_api_service_is_unavailable(cluster: Cluster) -> None:
    endpoint = {
        "apiVersion": "endpoint.dns.appthrust.io/v1alpha1",
        "kind": "EndpointRecordSet",
        "metadata": {"name": "one", "namespace": "default"},
        "spec": {"hostnames": ["app.example.test"], "targets": [{"type": "IPAddress", "value": "192.0.2.1"}]},
    }
    zone = {
        "apiVersion": "dns.appthrust.io/v1alpha1",
        "kind": "Zone",
        "metadata": {"name": "zone", "namespace": "default"},
        "spec": {
            "domainName": "example.test",
            "zoneClassRef": {"name": "hosted"},
            "provider": HOSTED.provider.dump(),
        },
    }
    cluster.apply(zone)
    cluster.apply(endpoint)
    poll_until(lambda: cluster.reason("app.example.test") == "Resolved", "a hostname that is resolved")
    before = cluster.kubectl.json("get", "recordsets")["items"]
    assert [each["spec"]["a"]["addresses"] for each in before] == [["192.0.2.1"]]
    set_service_port(cluster, 444)
    poll_until(lambda: not cluster.available(API_SERVICE), "an API service that is not available")
    endpoint["spec"] = {"hostnames": ["app.example.test"], "targets": [{"type": "IPAddress", "value": "192.0.2.2"}]}
    cluster.apply(endpoint)
    unavailable = "EndpointRecordSetConversionUnavailable"
    poll_until(lambda: cluster.reason("app.example.test") == unavailable, "a reported conversion outage")
    after = cluster.kubectl.json("get", "recordsets")["items"]
    assert [each["spec"] for each in after] == [each["spec"] for each in before]
    set_service_port(cluster, 443)
    poll_until(lambda: cluster.reason("app.example.test") == "Resolved", "a hostname that is resolved again", 60)
    after = cluster.kubectl.json("get", "recordsets")["items"]
    assert [each["spec"]["a"]["addresses"] for each in after] == [["192.0.2.2"]]
    assert [each["metadata"]["uid"] for each in after] == [each["metadata"]["uid"] for each in before]


def set_service_port(cluster: Cluster, port: int) -> None:
    patch = json.dumps({"spec": {"service": {"port": port}}})
    cluster.kubectl.ok("patch", "apiservice", API_SERVICE, "--type=merge", "-p", patch)
