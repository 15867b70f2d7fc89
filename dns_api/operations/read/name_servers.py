"""The name servers of an installation, and their state."""

import shlex
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Final

from controllers.api.group import ENDPOINT_SLICES, SECRETS
from controllers.probe.address import Address, parse_server
from controllers.providers.hosted.servers import SERVICE_LABEL, live_endpoints, parse_server_slice
from dns_api.operations.read.installation import NAME_SERVER_ADDRESS, NAME_SERVER_LABEL, installed_name
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest
from lib.zonemodel.hosted_zone import group_of_labels, group_service
from server.credential import SECRET_TYPE
from server.service import NAMESPACE, SERVICE

READY: Final = "Ready"
NOT_CONNECTED: Final = "NotConnected"
NOT_MONITORED: Final = "NotMonitored"
"""A server outside a cluster does not register, so its state is unknown."""
SERVICE_ACCOUNT_TOKEN: Final = "kubernetes.io/service-account-token"


@dataclass(frozen=True, slots=True)
class NameServerInfo:
    """A name server that is live, has its own `credential`, or both."""

    name: str
    group: str
    address: str
    state: str
    credential: bool = False

    @property
    def addresses(self) -> list[Address]:
        with suppress(ValueError):  # The annotation can be edited.
            return [each for each in map(parse_server, self.address.split(",")) if isinstance(each, Address)]
        return []


async def list_name_servers(client: Client, namespace: str = NAMESPACE) -> list[NameServerInfo]:
    """Return the name servers of all groups, sorted by group and name. Raises KubeError."""
    service = await installed_name(client, SERVICE)
    slices = (await client.list(ENDPOINT_SLICES, namespace=namespace, label_selector=SERVICE_LABEL)).items
    by_group: dict[str, list[Manifest]] = {}
    for each in slices:
        label = each["metadata"]["labels"][SERVICE_LABEL]
        group = label.partition(f"{service}-group-")[2]
        if label == group_service(service, group):
            by_group.setdefault(group, []).append(each)

    servers: dict[tuple[str, str], NameServerInfo] = {}
    for group, members in by_group.items():
        for server in live_endpoints(map(parse_server_slice, members)):
            address = ",".join(map(str, server.addresses))
            servers[group, server.name] = NameServerInfo(server.name, group, address, READY)
    with suppress(Forbidden):
        for info in await list_joined_servers(client, namespace):
            servers[info.group, info.name] = replace(servers.get((info.group, info.name), info), credential=True)
    return [servers[key] for key in sorted(servers)]


async def list_joined_servers(client: Client, namespace: str) -> list[NameServerInfo]:
    """Return the servers that have a credential of their own, without their live state. Raises KubeError."""
    return list(map(describe_credential, await list_credentials(client, namespace)))


def format_add_command(server: NameServerInfo, *, rotate: bool = False) -> str:
    """Return the command that gives a server a new credential."""
    words = ["dns-api", "name-server", "add", f"{server.name}={server.address}"]
    words += ["--server-group", server.group] if server.group else []
    return shlex.join([*words, "--rotate"] if rotate else words)


async def describe_locked_out(client: Client, saved: Sequence[Mapping[str, str]]) -> list[str]:
    """Return a warning for each joined server of a backup that has no credential here. Raises KubeError."""
    joined = {each.name for each in await list_joined_servers(client, "")} if saved else set()
    lost = [NameServerInfo(each["name"], each["group"], each["address"], NOT_CONNECTED) for each in saved]
    return [
        f"name server {each.name} is locked out and serves old data, because a backup does not contain its credential; "
        f"run `{format_add_command(each)}`, and restart the server with the command that this prints"
        for each in lost
        if each.name not in joined
    ]


async def list_credentials(client: Client, namespace: str) -> list[Manifest]:
    return list((await client.list(SECRETS, namespace=namespace, label_selector=NAME_SERVER_LABEL)).items)


def describe_credential(secret: Mapping[str, Any]) -> NameServerInfo:
    metadata = secret["metadata"]
    address = metadata.get("annotations", {}).get(NAME_SERVER_ADDRESS, "")
    state = NOT_CONNECTED if secret.get("type") == SECRET_TYPE else NOT_MONITORED
    return NameServerInfo(metadata["name"].partition(".")[2], group_of_labels(metadata["labels"]), address, state, True)
