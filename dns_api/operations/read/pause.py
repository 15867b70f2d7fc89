"""Finding out whether a restore keeps the controllers paused."""

from contextlib import suppress

from controllers.api.group import LEASES
from controllers.api.pause import LEASE_NAME, LastingPause, find_lasting_pause
from dns_api.standalone.up.config import SYSTEM_NAMESPACE
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound
from lib.kube.objects import Manifest


async def list_manager_leases(client: Client) -> list[Manifest]:
    """Return the managers' Lease, and any that a tenant has given the same name. Raises KubeError."""
    return list((await client.list(LEASES, field_selector=f"metadata.name={LEASE_NAME}")).items)


async def read_pause(client: Client, system_namespace: str = SYSTEM_NAMESPACE) -> LastingPause | None:
    """Return the pause of an unfinished restore, if there is one and the user may read the Lease. Never fails."""
    with suppress(KubeError):
        with suppress(NotFound):
            return find_lasting_pause(await client.get(LEASES, namespace=system_namespace, name=LEASE_NAME))
        # The chart is in another namespace. Among several Leases, a tenant's could recommend any command.
        leases = await list_manager_leases(client)
        if len(leases) == 1:
            return find_lasting_pause(leases[0])
    return None
