"""Objects that `dns-api up` creates at startup: CRDs, Providers and system objects."""

import asyncio
from collections.abc import Mapping, Sequence
from ipaddress import ip_address
from typing import Final

from controllers.api.group import CRDS, DNSSEC_NAMESPACE, ENDPOINT_SLICES, NAMESPACES, OTHER_FAMILY_ADDRESS
from controllers.manifests import manifests
from dns_api.standalone.up.config import FIELD_MANAGER, SERVER_NAME, SERVER_SERVICE, SYSTEM_NAMESPACE
from lib.kube.client import Client
from lib.kube.discovery import Discovery
from lib.kube.objects import has_condition
from server.config import Address
from server.registration import build_endpoint_slice, reachable_address

ESTABLISHED_POLL_S: Final = 0.02
ESTABLISHED_TIMEOUT_S: Final = 30.0


async def install(client: Client) -> None:
    """Apply the CRDs, system namespace and built-in objects. This is idempotent.

    Raises KubeError if a request fails, or TimeoutError if a CRD does not become Established.
    """
    discovery = Discovery(client)
    rest = []
    for manifest in manifests():
        if manifest["kind"] == CRDS.kind:
            await client.apply(CRDS, dict(manifest), manager=FIELD_MANAGER, force=True)
        else:
            rest.append(manifest)
    await _wait_until_established(client)
    for name in (SYSTEM_NAMESPACE, DNSSEC_NAMESPACE):
        namespace = {"apiVersion": NAMESPACES.api_version, "kind": NAMESPACES.kind, "metadata": {"name": name}}
        await client.apply(NAMESPACES, namespace, manager=FIELD_MANAGER, force=True)
    for manifest in rest:
        ref = await discovery.resolve_kind(manifest["apiVersion"], manifest["kind"])
        await client.apply(ref, dict(manifest), manager=FIELD_MANAGER, force=True)


def query_address(listen: Address, api_url: str) -> Address:
    """Return the address at which clients query a server that listens on `listen`.

    A wildcard address cannot be queried: the reply would come from another address. Whoever reaches the API can also
    reach the name server at the API's address.
    """
    try:
        return Address(reachable_address(listen.host, api_url), listen.port)
    except OSError:  # The API uses the other address family.
        return Address("::1" if ":" in listen.host else "127.0.0.1", listen.port)


def other_family_annotation(listeners: Sequence[Address], api_url: str) -> dict[str, str]:
    """Return the annotation with a server's address in the family that its first listener lacks, if it has one.

    An EndpointSlice has addresses of only one family, but `zone create` gives a name server an address of each.
    """
    first, *others = (ip_address(query_address(each, api_url).host) for each in listeners)
    for other in others:
        # Clients that reach the first address from another machine cannot use such an address.
        is_local_only = other.is_link_local or (other.is_loopback and not first.is_loopback)
        if other.version != first.version and not is_local_only:
            return {OTHER_FAMILY_ADDRESS: str(other)}
    return {}


async def publish_server_endpoint(
    client: Client, address: str, port: int, annotations: Mapping[str, str] | None = None
) -> None:
    """Publish the default group's name server as the ready endpoint of the server Service, as a cluster would."""
    slice_ = build_endpoint_slice(SERVER_SERVICE, SERVER_NAME, address, port)
    if annotations:
        slice_["metadata"]["annotations"] = dict(annotations)
    await client.apply(ENDPOINT_SLICES, slice_, manager=FIELD_MANAGER, force=True)


async def _wait_until_established(client: Client) -> None:
    async with asyncio.timeout(ESTABLISHED_TIMEOUT_S):
        while not all(has_condition(crd, "Established") for crd in (await client.list(CRDS)).items):  # noqa: ASYNC110 - polls the API
            await asyncio.sleep(ESTABLISHED_POLL_S)
