"""The endpoints of additional server groups in `dns-api up`."""

from collections.abc import Collection, Sequence
from typing import Final

from controllers.api.group import ENDPOINT_SLICES
from dns_api.standalone.up.config import FIELD_MANAGER, SERVER_SERVICE, SYSTEM_NAMESPACE
from dns_api.standalone.up.install import other_family_annotation, query_address
from lib.kube.client import Client
from lib.zonemodel.hosted_zone import SERVER_GROUP_LABEL, group_labels, group_service
from server.config import Address, ServerConfig
from server.registration import build_endpoint_slice

_SLICE_PREFIX: Final = "up-"


async def publish_group_endpoint(client: Client, config: ServerConfig, listeners: Sequence[Address]) -> None:
    """Publish a name server as the ready endpoint of its group's Service."""
    address = query_address(listeners[0], client.url)
    name = _SLICE_PREFIX + group_service(SERVER_SERVICE, config.group)
    manifest = build_endpoint_slice(name, config.name, address.host, address.port, config.group)
    manifest["metadata"]["labels"] |= group_labels(config.group)
    if annotations := other_family_annotation(listeners, client.url):
        manifest["metadata"]["annotations"] = annotations
    await client.apply(ENDPOINT_SLICES, manifest, manager=FIELD_MANAGER, force=True)


async def remove_other_group_endpoints(client: Client, groups: Collection[str]) -> None:
    """Delete the endpoints of groups that an earlier run served, so that their zones are not reported as served."""
    slices = await client.list(ENDPOINT_SLICES, namespace=SYSTEM_NAMESPACE, label_selector=SERVER_GROUP_LABEL)
    for metadata in (each["metadata"] for each in slices.items):
        if metadata["name"].startswith(_SLICE_PREFIX) and metadata["labels"][SERVER_GROUP_LABEL] not in groups:
            await client.delete(ENDPOINT_SLICES, namespace=SYSTEM_NAMESPACE, name=metadata["name"])
