"""Discovery of the object names that the Helm chart used."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from controllers.api.group import GROUP, PROVIDERS
from kube.client import Client
from kube.errors import KubeError

NAME_PREFIX_LABEL: Final = f"{GROUP}/name-prefix"


async def installed_name(client: Client, default: str) -> str:
    """Apply the chart's name override, which it records on its Providers, to the default name of an object."""
    with suppress(KubeError):
        for provider in (await client.list(PROVIDERS, label_selector=NAME_PREFIX_LABEL)).items:
            if prefix := provider["metadata"].get("labels", {}).get(NAME_PREFIX_LABEL):
                return default.replace("dns-api", prefix, 1)
    return default
