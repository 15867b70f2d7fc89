"""Telling this installation's ownership entries from those of others, for an import that only prints manifests."""

import asyncio
from pathlib import Path
from typing import Final

from controllers.providers.shared.source_zone import SourceZone
from dns_api.cli.connection import load_connection
from dns_api.operations.imports.importer import zone_domain
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import with_domain
from dns_api.operations.read.tracking import choose_owner_id, read_owner_id
from dns_api.operations.zones.writers import find_writers
from lib.base import system
from lib.kube.errors import ConfigError, KubeError

_TIMEOUT_S: Final = 10


def find_own_id(source: SourceZone, kubeconfig: Path | None, context: str | None, namespace: str | None) -> str | None:
    """Return the ID under which the user's installation tracks a zone, or None if no installation can be asked.

    Printing manifests needs no API server, so this connects only if the zone has ownership entries.
    """
    listed = {each.owner_id for each in find_writers(source, (), None).values() if each.owner_id}
    if not listed:
        return None

    async def ask() -> str:
        connection = load_connection(kubeconfig, context)
        reader = Reader(connection.client, namespace or connection.namespace)
        async with asyncio.timeout(_TIMEOUT_S), connection.client as client:
            for zone in await reader.list_zones(with_domain([zone_domain(source)])):
                if (owner_id := await read_owner_id(client, zone)) in listed:
                    return owner_id
            return await choose_owner_id(client, reader.namespace)

    try:
        return system.run(ask())
    except ConfigError, KubeError, TimeoutError:
        return None
