"""Discovery of an installation's object names and addresses."""

from __future__ import annotations

from contextlib import suppress
from ipaddress import ip_address
from typing import Final

from controllers.api.group import ENDPOINT_SLICES, GROUP, PROVIDERS
from kube.client import Client
from kube.errors import Forbidden, KubeError

NAME_PREFIX_LABEL: Final = f"{GROUP}/name-prefix"


async def installed_name(client: Client, default: str) -> str:
    """Apply the chart's name override, which it records on its Providers, to the default name of an object."""
    with suppress(KubeError):
        for provider in (await client.list(PROVIDERS, label_selector=NAME_PREFIX_LABEL)).items:
            if prefix := provider["metadata"].get("labels", {}).get(NAME_PREFIX_LABEL):
                return default.replace("dns-api", prefix, 1)
    return default


async def find_up_address(client: Client) -> tuple[str, int] | None:
    """Return the DNS address of `dns-api up`, or None in a cluster."""
    with suppress(Forbidden):
        for found in (await client.list(ENDPOINT_SLICES, namespace="dns-api-system")).items:
            for endpoint in found.get("endpoints") or ():
                if endpoint.get("targetRef", {}).get("name") == "dns-api-up":
                    host = endpoint["addresses"][0]
                    return "127.0.0.1" if ip_address(host).is_unspecified else host, found["ports"][0]["port"]
    return None
