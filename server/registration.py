"""EndpointSlices for name servers that run outside Kubernetes. The manager and `verify` find servers through them."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, Final

import structlog

from kube.client import Client
from kube.errors import KubeError
from kube.objects import ResourceRef

ENDPOINT_SLICES: Final = ResourceRef("discovery.k8s.io", "v1", "endpointslices", "EndpointSlice")
NAMESPACE: Final = "dns-api-system"
SERVICE: Final = "dns-api-server"
REFRESH_S: Final = 10.0
DEREGISTER_TIMEOUT_S: Final = 2.0

log = structlog.get_logger(__name__)


def build_endpoint_slice(name: str, server: str, address: str, port: int) -> dict[str, Any]:
    """Return an EndpointSlice that lists `server` as a ready endpoint of the server Service."""
    target = {"kind": "Pod", "namespace": NAMESPACE, "name": server}
    return {
        "apiVersion": ENDPOINT_SLICES.api_version,
        "kind": ENDPOINT_SLICES.kind,
        "metadata": {"namespace": NAMESPACE, "name": name, "labels": {"kubernetes.io/service-name": SERVICE}},
        "addressType": "IPv6" if ":" in address else "IPv4",
        "endpoints": [{"addresses": [address], "conditions": {"ready": True}, "targetRef": target}],
        "ports": [
            {"name": "dns", "port": port, "protocol": "UDP"},
            {"name": "dns-tcp", "port": port, "protocol": "TCP"},
        ],
    }


@asynccontextmanager
async def registered(client: Client, server: str, address: str, port: int) -> AsyncIterator[None]:
    """Keep the server registered until the context exits. API errors never stop it from answering.

    A registration does not expire, because a server that cannot reach the API may still serve old data.
    """
    name = re.sub(r"[^a-z0-9]+", "-", f"{SERVICE}-{server}".lower())
    manifest = build_endpoint_slice(name, server, address, port)

    writing = asyncio.Lock()

    async def refresh() -> None:
        while True:
            try:
                async with writing:
                    await client.apply(ENDPOINT_SLICES, manifest, manager=SERVICE, force=True)
            except KubeError as error:
                log.warning("Cannot register the server; retrying.", endpoint_slice=name, error=error.message)
            await asyncio.sleep(REFRESH_S)

    task = asyncio.create_task(refresh())
    try:
        yield
    finally:
        try:
            # An apply that is still in flight could recreate the object after the deletion.
            async with asyncio.timeout(DEREGISTER_TIMEOUT_S), writing:
                await client.delete(ENDPOINT_SLICES, name=name, namespace=NAMESPACE)
        except (KubeError, TimeoutError) as error:
            log.warning(
                "Cannot deregister the server; delete its EndpointSlice.", endpoint_slice=name, error=str(error)
            )
        finally:
            task.cancel()
            await asyncio.wait([task])
