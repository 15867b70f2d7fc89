"""Fixtures that test an embedded API server, or the real one at DNS_API_KUBE_URL.

Each test gets its own namespace and API group, so tests can share a real server.
"""

import os
import secrets
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import aiohttp
import pytest

from dns_api.standalone.apiserver.server import ApiServer
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.dns_api.standalone.kubectl.fixtures import bin_dir, cluster, helm, home, kubeconfig, kubectl
from tests.dns_api.standalone.rest_client import Response, RestClient
from tests.dns_api.standalone.widget import CRDS, NAMESPACES, Widgets

__all__ = ["bin_dir", "cluster", "helm", "home", "kubeconfig", "kubectl"]

REAL_URL = os.environ.get("DNS_API_KUBE_URL", "")
REAL_TOKEN = os.environ.get("DNS_API_KUBE_TOKEN", "")


@pytest.fixture
async def embedded(tmp_path: Path) -> AsyncIterator[ApiServer | None]:
    """Start an embedded server, or yield None when testing a real one."""
    if REAL_URL:
        yield None
        return
    async with InsecureApiServer(tmp_path / "data") as started:
        yield started


@pytest.fixture
def server(embedded: ApiServer | None) -> ApiServer:
    """Return the embedded server, skipping the test when it runs against a real one."""
    if embedded is None:
        pytest.skip("requires the embedded API server")
    return embedded


@pytest.fixture
async def rest(embedded: ApiServer | None) -> AsyncIterator[RestClient]:
    url = REAL_URL if embedded is None else embedded.url
    headers = {"Authorization": f"Bearer {REAL_TOKEN}"} if REAL_TOKEN else {}
    connector = aiohttp.TCPConnector(ssl=_insecure_ssl_context() if url.startswith("https:") else True)
    async with aiohttp.ClientSession(connector=connector, headers=headers) as session:
        yield RestClient(session, url)


@pytest.fixture
async def namespace(rest: RestClient) -> str:
    name = f"test-{secrets.token_hex(4)}"
    manifest = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
    (await rest.post(NAMESPACES, manifest)).ok()
    return name


@pytest.fixture
async def widgets(rest: RestClient, namespace: str) -> AsyncIterator[Widgets]:
    """Install the Widget CRD and wait until it is served."""
    kind = Widgets(group=f"g{secrets.token_hex(4)}.example.com", namespace=namespace)
    (await rest.post(CRDS, kind.crd)).ok()
    await rest.wait_until(kind.path, lambda reply: reply.code == 200)
    if REAL_URL:
        await _backdate(rest, kind)
    yield kind
    await force_delete_crd(rest, kind)


async def _backdate(rest: RestClient, kind: Widgets) -> None:
    """Avoid the 2 s delay that kube-apiserver adds to creates during the first 5 s after a CRD is established."""

    def established(reply: Response) -> bool:
        conditions = reply.body["status"].get("conditions") or ()
        return any((each["type"], each["status"]) == ("Established", "True") for each in conditions)

    status = (await rest.wait_until(kind.crd_path, established))["status"]
    conditions = [each | {"lastTransitionTime": "2020-01-01T00:00:00Z"} for each in status["conditions"]]
    (await rest.patch(f"{kind.crd_path}/status", {"status": {"conditions": conditions}})).ok()
    await rest.get(kind.path)  # One round trip usually lets the server's CRD cache catch up.


async def force_delete_crd(rest: RestClient, kind: Widgets) -> None:
    """Remove finalizers from all of the CRD's objects, then delete it. Otherwise deletion stalls on a real server."""
    listed = await rest.get(kind.all_namespaces_path)
    for item in listed.body["items"] if listed.code == 200 else ():
        path = f"/apis/{kind.api_version}/namespaces/{item['metadata']['namespace']}/{kind.plural}"
        await rest.patch(f"{path}/{item['metadata']['name']}", {"metadata": {"finalizers": None}})
    await rest.delete(kind.crd_path)


def _insecure_ssl_context() -> ssl.SSLContext:
    """Return a TLS context that accepts a test cluster's self-signed certificate."""
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
