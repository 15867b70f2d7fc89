"""EndpointSlices for name servers that run outside Kubernetes. The manager and `verify` find servers through them."""

import asyncio
import re
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from ipaddress import ip_address
from typing import Any, Final
from urllib.parse import urlsplit

import structlog

from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError, NotFound, ResourceNotServed
from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP, group_service
from server.service import NAMESPACE, SERVICE

ENDPOINT_SLICES: Final = ResourceRef("discovery.k8s.io", "v1", "endpointslices", "EndpointSlice")
SECRETS: Final = ResourceRef("", "v1", "secrets", "Secret")
REFRESH_S: Final = 10.0
EXPIRY_PERIODS: Final = 6
RENEWED_AT: Final = "dns.appthrust.io/renewed-at"
DEREGISTER_TIMEOUT_S: Final = 2.0

log = structlog.get_logger(__name__)


def build_endpoint_slice(
    name: str, server: str, address: str, port: int, group: str = DEFAULT_SERVER_GROUP
) -> dict[str, Any]:
    """Return an EndpointSlice that lists `server` as a ready endpoint of its group's Service."""
    labels = {"kubernetes.io/service-name": group_service(SERVICE, group)}
    target = {"kind": "Pod", "namespace": NAMESPACE, "name": server}
    return {
        "apiVersion": ENDPOINT_SLICES.api_version,
        "kind": ENDPOINT_SLICES.kind,
        "metadata": {"namespace": NAMESPACE, "name": name, "labels": labels},
        "addressType": "IPv6" if ":" in address else "IPv4",
        "endpoints": [{"addresses": [address], "conditions": {"ready": True}, "targetRef": target}],
        "ports": [
            {"name": "dns", "port": port, "protocol": "UDP"},
            {"name": "dns-tcp", "port": port, "protocol": "TCP"},
        ],
    }


def secret_key(server: str) -> ObjectKey:
    """Return the Secret that stands for a server's credential. Deleting it revokes the credential."""
    return ObjectKey(NAMESPACE, f"name-server.{server}")


def registration_name(server: str, group: str) -> str:
    """Return the name of the EndpointSlice with which a server registers."""
    return re.sub(r"[^a-z0-9]+", "-", f"{group_service(SERVICE, group)}-{server}".lower())


@asynccontextmanager
async def registered(
    client: Client, server: str, address: str, port: int, *, any_api: bool = False, group: str = DEFAULT_SERVER_GROUP
) -> AsyncIterator[None]:
    """Keep the server registered until the context exits. API errors never stop it from answering.

    Unless `any_api` is set, it registers only with `dns-api up`. In a cluster, Kubernetes maintains the EndpointSlices.
    """
    name = registration_name(server, group)
    writing, active = asyncio.Lock(), asyncio.Event()

    async def refresh() -> None:
        if not any_api and not await _is_embedded_api(client):
            return
        active.set()
        while True:
            try:
                host = await asyncio.to_thread(reachable_address, address, client.url)
                manifest = build_endpoint_slice(name, server, host, port, group)
                manifest["metadata"]["annotations"] = {RENEWED_AT: str(int(system.time()))}
                async with writing:
                    await client.apply(ENDPOINT_SLICES, manifest, manager=SERVICE, force=True)
            except (KubeError, OSError) as error:
                log.warning("Cannot register the server; retrying.", endpoint_slice=name, error=str(error))
            await asyncio.sleep(REFRESH_S)

    task = asyncio.create_task(refresh())
    try:
        yield
    finally:
        try:
            # An apply that is still in flight could recreate the object after the deletion.
            async with asyncio.timeout(DEREGISTER_TIMEOUT_S), writing:
                if active.is_set():
                    await client.delete(ENDPOINT_SLICES, name=name, namespace=NAMESPACE)
        except (KubeError, TimeoutError) as error:
            log.warning(
                "Cannot deregister the server; delete its EndpointSlice.", endpoint_slice=name, error=str(error)
            )
        finally:
            task.cancel()
            await asyncio.wait([task])


async def _is_embedded_api(client: Client) -> bool:
    while True:
        try:
            return str((await client.get_raw("/version")).get("gitVersion")).endswith("+dns-api")
        except Forbidden, NotFound, ResourceNotServed:
            return False
        except KubeError:  # The HostedZone watch reports the outage.
            await asyncio.sleep(REFRESH_S)


def reachable_address(listen: str, api_url: str) -> str:
    """Return `listen`, or for a wildcard the local address that routes to the API server. Raises OSError."""
    if not ip_address(listen).is_unspecified:
        return listen
    host = urlsplit(api_url).hostname
    with system.open_socket(socket.AF_INET6 if ":" in listen else socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect((host, 1))  # Sends no packet.
        except OSError as error:
            raise OSError(f"{listen} has no route to {host}; set --advertise") from error
        return str(probe.getsockname()[0])


async def expire_registrations(client: Client, period_s: float = REFRESH_S) -> None:
    """Expire registrations that stay unchanged for EXPIRY_PERIODS, so that the servers' clocks do not matter."""
    ages: dict[tuple[str, str], int] = {}
    while True:
        await asyncio.sleep(period_s)
        with suppress(KubeError):  # Retried in the next period.
            slices = map(ObjectMeta.parse, (await client.list(ENDPOINT_SLICES, namespace=NAMESPACE)).items)
            versions = [(each.name, each.resource_version) for each in slices if RENEWED_AT in each.annotations]
            ages = {each: ages.get(each, -1) + 1 for each in versions}
            for (name, version), age in ages.items():
                if age >= EXPIRY_PERIODS:
                    await _expire(client, name, version)
                    log.warning("Name server registration expired; changes no longer wait for it.", endpoint_slice=name)


async def _expire(client: Client, name: str, version: str) -> None:
    """Delete a registration, or mark it as not ready if its server has a credential.

    Clients reach such a server through NS records until it is removed, so status must still be able to name it.
    """
    endpoints = (await client.get(ENDPOINT_SLICES, name=name, namespace=NAMESPACE)).get("endpoints") or [{}]
    server = (endpoints[0].get("targetRef") or {}).get("name", "")
    secrets = (await client.list(SECRETS, namespace=NAMESPACE)).items
    if secret_key(server) not in map(ObjectKey.parse, secrets):
        await client.delete(ENDPOINT_SLICES, name=name, namespace=NAMESPACE, resource_version=version)
        return
    patch = {
        "metadata": {"resourceVersion": version, "annotations": {RENEWED_AT: None}},
        "endpoints": [{**each, "conditions": {"ready": False}} for each in endpoints],
    }
    await client.patch_merge(ENDPOINT_SLICES, patch, name=name, namespace=NAMESPACE)
