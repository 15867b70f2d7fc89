"""A harness that runs the endpoint controllers against the embedded API server."""

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from controllers.api.crd import build_crd
from controllers.api.endpoint import CONVERSION_PLURAL, EndpointConversion, convert_to_standard_records
from controllers.api.endpoint_group import ENDPOINT_PROVIDER_CAPABILITIES, ENDPOINT_RECORD_SETS
from controllers.api.group import CRDS, PROVIDERS, RECORD_SETS, SERVICES, ZONES
from controllers.apps.endpoint.conversion_api import ConversionApi
from controllers.apps.registry import AppsConfig
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from controllers.apps.source.gateway_plan import GATEWAYS, HTTP_ROUTES
from controllers.providers.cloudflare.contract import ENDPOINT as CLOUDFLARE
from controllers.providers.external.contract import ENDPOINT as EXTERNAL
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from controllers.providers.registration import ProviderOptions
from controllers.providers.route53.contract import ENDPOINT as ROUTE53
from dns_api.standalone.up.config import SYSTEM_NAMESPACE
from dns_api.standalone.up.controllers import serve_conversions
from dns_api.standalone.up.install import install
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.objects import ObjectKey, ReadOnlyManifest, ResourceRef
from tests.cluster.api import allow_manager, manager_access_for
from tests.controllers.apps.gateway_api import definitions
from tests.controllers.providers.shared.example_provider import (
    BINDING,
    KINDS,
    Notebook,
    provider_manifest,
    registration,
)
from tests.support.installation import Installation
from tools.polling import wait_until

NAMESPACE = "default"
PROVIDER = HOSTED.provider.dump()
MISSING_CLASS = {"name": "class"}
EXAMPLE_CONVERSION = EndpointConversion(BINDING.provider, partial(convert_to_standard_records, apex_alias=False))

type Fault = Callable[[Mapping[str, Any]], Awaitable[dict[str, Any]]]


class ConvertingClient(Client):
    """A client that counts conversion requests and can inject faults into them."""

    fault: Fault | None = None
    calls = 0

    async def create(self, ref: ResourceRef, obj: ReadOnlyManifest, **options: Any) -> dict[str, Any]:
        if ref.plural == CONVERSION_PLURAL:
            self.calls += 1
            if self.fault is not None:
                return await self.fault(obj)
        return await super().create(ref, obj, **options)


async def install_all(client: Client) -> None:
    for definition in definitions():
        await client.apply(CRDS, definition, manager="test", force=True)
    await install(client)


async def install_with_example_provider(client: Client) -> None:
    await install_all(client)
    for own in KINDS:
        await client.apply(CRDS, build_crd(own.kind), manager="test", force=True)
    await client.create(PROVIDERS, provider_manifest())
    await client.create(ENDPOINT_PROVIDER_CAPABILITIES, EXAMPLE_CONVERSION.capability())


class Harness(Installation):
    """An installation with the endpoint controllers."""

    supports_real_api = True

    def __init__(self, folder: Path, apps: AppsConfig, backend: Notebook | None = None) -> None:
        """If `backend` is given, run the example provider on it. Otherwise nothing becomes Programmed."""
        installer = install_all if backend is None else install_with_example_provider
        enabled = [] if backend is None else [registration(backend).enable(ProviderOptions(SYSTEM_NAMESPACE, BINDING))]
        super().__init__(folder, *enabled, installer=installer, apps=apps)
        self._backend = backend

    async def new_manager_client(self) -> Client:
        self.converting = ConvertingClient(manager_access_for(self.api), field_manager="manager")
        return self.converting

    async def prepare(self) -> None:
        served = [HOSTED, EXTERNAL, ROUTE53, CLOUDFLARE]
        if self._backend is not None:
            for own in KINDS:
                allow_manager(self.api, own.kind.ref, "get", "list", "watch", "patch")
            allow_manager(self.api, ConversionApi(EXAMPLE_CONVERSION).conversion.resource, "create")
            served.append(EXAMPLE_CONVERSION)
        serve_conversions(self.api, [ConversionApi(each) for each in served])

    async def zone(
        self,
        name: str,
        domain: str,
        namespace: str = NAMESPACE,
        provider: Mapping[str, str] = PROVIDER,
        annotations: Mapping[str, str] | None = None,
        zone_class: Mapping[str, str] = MISSING_CLASS,
        **more: Any,
    ) -> None:
        spec = {"domainName": domain, "zoneClassRef": dict(zone_class), "provider": dict(provider), **more}
        await self.create(ZONES, name, spec, namespace, annotations=annotations or {})

    async def endpoint(self, name: str, hostnames: list[str], *values: str, namespace: str = NAMESPACE) -> None:
        spec = {"hostnames": hostnames, "targets": [target(each) for each in values or ("192.0.2.1",)]}
        await self.create(ENDPOINT_RECORD_SETS, name, spec, namespace)

    async def service(self, name: str, hostnames: str, *ips: str, annotation: str = HOSTNAMES_ANNOTATION) -> None:
        spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
        await self.create(SERVICES, name, spec, annotations={annotation: hostnames})
        await self.set_load_balancer(name, *ips)

    async def set_load_balancer(self, name: str, *ips: str) -> None:
        ingress = [{"ip": each} if each[0].isdigit() else {"hostname": each} for each in ips]
        await self.status(SERVICES, name, {"loadBalancer": {"ingress": ingress}})

    async def gateway(self, name: str, *addresses: str, **listener: Any) -> None:
        listeners = [{"name": "http", "port": 80, "protocol": "HTTP", **listener}]
        await self.create(GATEWAYS, name, {"gatewayClassName": "any", "listeners": listeners})
        await self.status(GATEWAYS, name, {"addresses": [{"type": "IPAddress", "value": each} for each in addresses]})

    async def route(self, name: str, gateway: str, *hostnames: str, accepted: bool | None = True) -> None:
        await self.create(HTTP_ROUTES, name, {"hostnames": list(hostnames), "parentRefs": [{"name": gateway}]})
        if accepted is not None:
            await self.set_route_status(name, gateway, accepted)

    async def set_route_status(
        self, route: str, gateway: str, accepted: bool, since: str = "2020-01-01T00:00:00Z", generation: int = 1
    ) -> None:
        condition = {
            "type": "Accepted",
            "status": str(accepted),
            "reason": "Accepted" if accepted else "NoMatchingParent",
            "observedGeneration": generation,
            "lastTransitionTime": since,
            "message": "",
        }
        parent = {"parentRef": {"name": gateway}, "controllerName": "test/test", "conditions": [condition]}
        await self.status(HTTP_ROUTES, route, {"parents": [parent]})

    async def status(self, ref: ResourceRef, name: str, status: Mapping[str, Any]) -> None:
        patch = {"status": status}
        await self.client.patch_merge(ref, patch, namespace=NAMESPACE, name=name, subresource="status")

    async def records(self) -> set[tuple[str, str, str]]:
        """Return every RecordSet as (name, type, values)."""
        found = set()
        for each in (await self.client.list(RECORD_SETS)).items:
            spec = each["spec"]
            body = spec.get(spec["type"].lower(), {})
            found.add((spec["name"], spec["type"], ",".join(body.get("addresses") or [body.get("target", "")])))
        return found

    async def hostname(self, endpoint: str, hostname: str, namespace: str = NAMESPACE) -> dict[str, Any]:
        """Return the hostname's status entry, or an empty dict."""
        found = (await self.get(ENDPOINT_RECORD_SETS, endpoint, namespace)).get("status", {}).get("hostnames", ())
        return next((dict(each) for each in found if each["hostname"] == hostname), {})

    async def reason(self, endpoint: str, hostname: str, namespace: str = NAMESPACE) -> str:
        conditions = (await self.hostname(endpoint, hostname, namespace)).get("conditions", ())
        return next((f"{each['status']}/{each['reason']}" for each in conditions), "")

    async def until_reason(self, endpoint: str, hostname: str, reason: str, namespace: str = NAMESPACE) -> None:
        async def matches() -> bool:
            try:
                return await self.reason(endpoint, hostname, namespace) == reason
            except NotFound:  # The source controller has not created the EndpointRecordSet yet.
                return False

        await wait_until(matches)

    async def until_records(self, *expected: tuple[str, str, str]) -> None:
        async def matches() -> bool:
            return await self.records() == set(expected)

        await wait_until(matches)

    async def endpoints(self) -> dict[ObjectKey, dict[str, Any]]:
        return {ObjectKey.parse(each): each for each in (await self.client.list(ENDPOINT_RECORD_SETS)).items}


class WriteBlocker:
    """An admission webhook that denies writes to a resource until `open` is set."""

    def __init__(self, harness: Harness, ref: ResourceRef) -> None:
        self.open = False
        self.calls = 0
        operations = ("CREATE", "UPDATE")
        harness.api.register_admission(ref.group, ref.version, ref.plural, None, operations, self._review, name="gate")

    async def was_called(self) -> bool:
        return self.calls > 0

    async def _review(self, review: Mapping[str, Any]) -> dict[str, Any]:
        self.calls += 1
        status = {"code": 403, "message": "Writes are blocked."}
        response = {"uid": review["request"]["uid"], "allowed": self.open, **({} if self.open else {"status": status})}
        return {"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}


def target(value: str) -> dict[str, str]:
    kind = "IPAddress" if value[0].isdigit() or ":" in value else "Hostname"
    return {"type": kind, "value": value}


def grant(namespace: str, pattern: str) -> dict[str, Any]:
    """Build a grant that allows a namespace to create A records."""
    labels = {"kubernetes.io/metadata.name": namespace}
    records = [{"name": {"pattern": pattern}, "types": ["A"]}]
    return {"namespaces": {"selector": {"matchLabels": labels}}, "records": records}


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[Harness]:
    apps = AppsConfig(sources=frozenset({"gateway", "service"}), conversion_timeout_s=0.3, acceptance_grace_s=3600.0)
    async with Harness(tmp_path, apps) as found:
        yield found
