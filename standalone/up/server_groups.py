"""The name servers of additional server groups in `dns-api up`."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import AsyncExitStack, suppress
from dataclasses import replace
from typing import Final

from controllers.api.group import ENDPOINT_SLICES
from kube.client import Client
from server.app import NameServer
from server.config import ServerConfig
from server.registration import build_endpoint_slice
from server.transfer.config import TransferConfig
from standalone.store.data_dir import restrict_to_owner
from standalone.up.config import FIELD_MANAGER, SERVER_NAME, SERVER_SERVICE, SYSTEM_NAMESPACE, UpConfig
from standalone.up.install import query_address
from zonemodel.hosted_zone import SERVER_GROUP_LABEL, group_labels, group_service

_SLICE_PREFIX: Final = "up-"


def group_server_config(config: UpConfig, group: str, client: Client) -> ServerConfig:
    """Return the default server's settings for another group, without its own zones and listeners."""
    return replace(
        config.server,
        group=group,
        name=f"{SERVER_NAME}-{group}",
        listen=config.server_groups[group],
        client=client,
        cache_dir=config.data_dir / f"snapshots-{group}",
        zone_files=(),
        zone_dirs=(),
        transfer=TransferConfig(key_files=config.server.transfer.key_files),
        http=(),
        tls=None,
    )


async def start_group_server(stack: AsyncExitStack, config: ServerConfig) -> NameServer:
    """Start a name server that stops with `stack`. Raises what `NameServer.start` does."""
    assert config.cache_dir is not None, "the servers of `up` have a cache"
    with suppress(OSError):  # The name server reports an unusable cache directory.
        config.cache_dir.mkdir(mode=0o700)
    restrict_to_owner(config.cache_dir)
    name_server = NameServer(config)
    await name_server.start()
    stack.push_async_callback(name_server.stop)
    return name_server


async def publish_group_endpoint(client: Client, config: ServerConfig, name_server: NameServer) -> None:
    """Publish a name server as the ready endpoint of its group's Service."""
    address = query_address(name_server.addresses[0], client.url)
    name = _SLICE_PREFIX + group_service(SERVER_SERVICE, config.group)
    manifest = build_endpoint_slice(name, config.name, address.host, address.port, config.group)
    manifest["metadata"]["labels"] |= group_labels(config.group)
    await client.apply(ENDPOINT_SLICES, manifest, manager=FIELD_MANAGER, force=True)


async def remove_other_group_endpoints(client: Client, groups: Collection[str]) -> None:
    """Delete the endpoints of groups that an earlier run served, so that their zones are not reported as served."""
    slices = await client.list(ENDPOINT_SLICES, namespace=SYSTEM_NAMESPACE, label_selector=SERVER_GROUP_LABEL)
    for metadata in (each["metadata"] for each in slices.items):
        if metadata["name"].startswith(_SLICE_PREFIX) and metadata["labels"][SERVER_GROUP_LABEL] not in groups:
            await client.delete(ENDPOINT_SLICES, namespace=SYSTEM_NAMESPACE, name=metadata["name"])
