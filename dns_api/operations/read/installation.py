"""Discovery of an installation's object names and addresses."""

import ssl
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Final

from controllers.api.group import ENDPOINT_SLICES, GROUP, OTHER_FAMILY_ADDRESS, PROVIDERS
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError

NAME_PREFIX_LABEL: Final = f"{GROUP}/name-prefix"
NAME_SERVER_LABEL: Final = f"{GROUP}/name-server"
"""The label of the Secret that stands for a name server's credential."""
NAME_SERVER_ADDRESS: Final = f"{GROUP}/name-server-address"
_MAX_AUTHORITIES: Final = 10


@dataclass(frozen=True, slots=True)
class UpServer:
    """A name server of `dns-api up`. `hosts` has one IP address for each family, and `port` is that of the first."""

    hosts: list[str]
    port: int


async def installed_name(client: Client, default: str) -> str:
    """Apply the chart's name override, which it records on its Providers, to the default name of an object."""
    with suppress(KubeError):
        for provider in (await client.list(PROVIDERS, label_selector=NAME_PREFIX_LABEL)).items:
            if prefix := provider["metadata"].get("labels", {}).get(NAME_PREFIX_LABEL):
                return default.replace("dns-api", prefix, 1)
    return default


async def is_embedded_api(client: Client) -> bool:
    return str((await client.get_raw("/version")).get("gitVersion")).endswith("+dns-api")


def trusted_authorities(client: Client) -> str:
    """Return the CA certificates of the user's kubeconfig as PEM, or "" if it relies on the system's roots."""
    certificates = client.ssl_context.get_ca_certs(binary_form=True) if client.ssl_context is not None else []
    is_system_store = len(certificates) > _MAX_AUTHORITIES
    return "" if is_system_store else "".join(map(ssl.DER_cert_to_PEM_cert, certificates))


async def find_up_address(client: Client, group: str = "") -> tuple[str, int] | None:
    """Return the DNS address of a server group of `dns-api up`, or None in a cluster."""
    server = await find_up_server(client, group)
    return None if server is None else (server.hosts[0], server.port)


async def find_up_server(client: Client, group: str = "") -> UpServer | None:
    """Return the name server of a server group of `dns-api up`, or None in a cluster."""
    name = f"dns-api-up-{group}" if group else "dns-api-up"
    with suppress(Forbidden):
        for found in (await client.list(ENDPOINT_SLICES, namespace="dns-api-system")).items:
            for endpoint in found.get("endpoints") or ():
                if endpoint.get("targetRef", {}).get("name") == name:
                    host = endpoint["addresses"][0]
                    hosts = ["127.0.0.1" if ip_address(host).is_unspecified else host]
                    if other := found["metadata"].get("annotations", {}).get(OTHER_FAMILY_ADDRESS):
                        hosts.append(other)
                    return UpServer(hosts, found["ports"][0]["port"])
    return None
