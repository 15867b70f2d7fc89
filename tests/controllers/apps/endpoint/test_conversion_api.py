"""Tests for front-proxy authentication and discovery of the conversion APIs."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from controllers.apps.endpoint.conversion_api import (
    AUTH_CONFIG_NAME,
    AUTH_CONFIG_NAMESPACE,
    CONFIG_MAPS,
    AggregatedApi,
    ConversionApi,
    front_proxy_informer,
    watch_client_ca,
)
from controllers.apps.endpoint.resources import build_api_service
from controllers.core.webhook.handler import AdmissionHandlers, NullReader
from controllers.core.webhook.server import ServingCertificate, WebhookServer
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from controllers.providers.route53.contract import ENDPOINT as ROUTE53
from lib.kube.client import Client
from lib.kube.transport import ClientConfig
from tests.controllers.apps.endpoint.conversion_request import GROUP, PATH, REQUEST
from tests.dns_api.standalone.insecure import InsecureApiServer
from tools.certificates import CertificateAuthority, KeyPairFiles

pytestmark = pytest.mark.real_process  # The simulator skips TLS.

USER = {"X-Remote-User": "system:serviceaccount:dns-api-system:dns-api"}


class Cluster:
    """An API server and a webhook server that hosts conversion APIs."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.serving, self.proxies = CertificateAuthority(), CertificateAuthority()
        self._stack = AsyncExitStack()

    async def __aenter__(self) -> Cluster:
        pair = KeyPairFiles(self.folder)
        self.serving.write(pair, serial=2)
        certificate = ServingCertificate(pair.certificate, pair.key)
        api = await self._stack.enter_async_context(InsecureApiServer(self.folder / "data"))
        self.client = await self._stack.enter_async_context(Client(ClientConfig(api.url)))
        informer = front_proxy_informer(self.client)
        watch_client_ca(informer, certificate.set_client_ca)
        task = asyncio.create_task(informer.run())
        self._stack.callback(task.cancel)
        await informer.synced.wait()
        mounts = [AggregatedApi([ConversionApi(HOSTED), ConversionApi(ROUTE53)], informer).mount]
        hooks = AdmissionHandlers(NullReader()).hooks()
        server = WebhookServer(hooks, certificate, host="127.0.0.1", port=0, mounts=mounts)
        self.server = await self._stack.enter_async_context(server)
        self.informer = informer
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._stack.aclose()

    async def publish(self, *names: str) -> None:
        """Publish the front-proxy CA as kube-apiserver does."""
        quoted = ", ".join(f'"{each}"' for each in names)
        data = {
            "requestheader-client-ca-file": self.proxies.pem.decode(),
            "requestheader-allowed-names": f"[{quoted}]",
            "requestheader-username-headers": '["X-Remote-User"]',
        }
        metadata = {"namespace": AUTH_CONFIG_NAMESPACE, "name": AUTH_CONFIG_NAME}
        await self.client.apply(
            CONFIG_MAPS, {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
        )
        async with asyncio.timeout(60):
            while not list(self.informer.items()):  # noqa: ASYNC110 - polls the informer
                await asyncio.sleep(0.01)

    def identity(self, name: str | None, authority: CertificateAuthority | None = None) -> ssl.SSLContext:
        """Return a TLS context, with a client certificate for `name` unless it is None."""
        context = self.serving.client_context()
        if name is not None:
            pair = KeyPairFiles(self.folder / f"client-{name}")
            pair.directory.mkdir(exist_ok=True)
            (authority or self.proxies).write(pair, serial=3, host=name)
            context.load_cert_chain(pair.certificate, pair.key)
        return context

    async def request(
        self,
        context: ssl.SSLContext,
        method: str = "POST",
        path: str = PATH,
        body: Any = REQUEST,
        headers: dict[str, str] = USER,
    ) -> tuple[int, dict[str, Any]]:
        url = f"https://localhost:{self.server.port}{path}"
        connector = aiohttp.TCPConnector(ssl=context)
        async with aiohttp.ClientSession(connector=connector) as session:
            sent = body if method == "POST" else None
            async with session.request(method, url, json=sent, headers=headers) as response:
                return response.status, await response.json()


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    async with Cluster(tmp_path) as found:
        yield found


async def test_conversion_api_serves_front_proxy(cluster: Cluster) -> None:
    await cluster.publish("front-proxy-client")
    status, response = await cluster.request(cluster.identity("front-proxy-client"))
    assert status == 201
    assert response["status"]["uid"] == "one"
    assert [each["type"] for each in response["status"]["output"]["fragments"]] == ["A"]


async def test_conversion_api_rejects_other_clients(cluster: Cluster) -> None:
    status, _ = await cluster.request(cluster.identity(None))
    assert status == 401, "CA not loaded yet"
    await cluster.publish("front-proxy-client")
    assert (await cluster.request(cluster.identity(None)))[0] == 401, "without a certificate"
    assert (await cluster.request(cluster.identity("other")))[0] == 401, "common name not allowed"
    proxy = cluster.identity("front-proxy-client")
    assert (await cluster.request(proxy, headers={}))[0] == 401, "without a user"
    assert (await cluster.request(proxy, method="GET", path="/apis", headers={}))[0] == 401
    with pytest.raises(aiohttp.ClientError):
        await cluster.request(cluster.identity("front-proxy-client", CertificateAuthority()))


async def test_any_common_name_is_accepted_when_allowed_names_is_empty(cluster: Cluster) -> None:
    await cluster.publish()
    assert (await cluster.request(cluster.identity("any")))[0] == 201


async def test_admission_does_not_require_client_certificate(cluster: Cluster) -> None:
    await cluster.publish("front-proxy-client")
    path = "/validate/dns.appthrust.io/v1alpha1/recordsets"
    url = f"https://localhost:{cluster.server.port}{path}"
    connector = aiohttp.TCPConnector(ssl=cluster.identity(None))
    async with aiohttp.ClientSession(connector=connector) as session, session.post(url, json={}) as response:
        assert response.status == 400


async def test_discovery_lists_conversion_resources(cluster: Cluster) -> None:
    await cluster.publish()
    proxy = cluster.identity("any")
    _, groups = await cluster.request(proxy, "GET", "/apis")
    assert [each["name"] for each in groups["groups"]] == [
        "endpoint.hosted.dns.appthrust.io",
        "endpoint.route53.dns.appthrust.io",
    ]
    _, resources = await cluster.request(proxy, "GET", f"{GROUP}/v1alpha1")
    (resource,) = resources["resources"]
    assert (resource["name"], resource["verbs"], resource["namespaced"]) == (
        "endpointrecordsetconversions",
        ["create"],
        False,
    )
    accept = {**USER, "Accept": "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"}
    _, aggregated = await cluster.request(proxy, "GET", "/apis", headers=accept)
    assert aggregated["items"][0]["versions"][0]["resources"][0]["verbs"] == ["create"]


@pytest.mark.parametrize(
    ("method", "path"), [("GET", PATH), ("DELETE", PATH), ("GET", f"{PATH}/one"), ("PUT", f"{PATH}/one")]
)
async def test_conversion_api_supports_only_create(cluster: Cluster, method: str, path: str) -> None:
    await cluster.publish()
    assert (await cluster.request(cluster.identity("any"), method, path))[0] == 405


async def test_malformed_request_is_rejected_with_field_errors(cluster: Cluster) -> None:
    await cluster.publish()
    proxy = cluster.identity("any")
    spec = {**REQUEST["spec"], "input": {"hostname": "app.example.test", "name": "app", "targets": []}}
    status, response = await cluster.request(proxy, body={**REQUEST, "spec": spec})
    assert status == 422
    assert {each["field"] for each in response["details"]["causes"]} == {"spec.input.zone", "spec.input.targets"}
    assert (await cluster.request(proxy, body={**REQUEST, "kind": "Other"}))[0] == 422
    assert (await cluster.request(proxy, body=[1]))[0] == 400


def test_api_service_points_to_webhook_service() -> None:
    service = build_api_service(HOSTED)
    assert service["metadata"]["name"] == "v1alpha1.endpoint.hosted.dns.appthrust.io"
    assert service["spec"]["service"] == {"namespace": "dns-api-system", "name": "dns-api-webhook-service", "port": 443}
