"""The check that the API server can store changes."""

from collections.abc import AsyncIterator
from contextlib import suppress

from dns_api.operations.diagnose.doctor.report import failed, ok
from dns_api.operations.diagnose.finding import Finding
from lib.kube.client import Client
from lib.kube.errors import KubeError, Unavailable

_REMEDY = "for `dns-api up`, repair the data directory as the message says; in a cluster, check etcd"


async def find_storage_problem(client: Client) -> str | None:
    """Return why the API server reports that it is not ready, or None. Raises KubeError if it gives no report."""
    try:
        await client.get_text("/readyz")
    except Unavailable as error:
        if not error.code:
            raise
        return error.message
    return None


async def check_storage(client: Client) -> AsyncIterator[Finding]:
    """Yield nothing if a proxy or RBAC hides /readyz. The other checks report an unreachable server."""
    with suppress(KubeError):
        problem = await find_storage_problem(client)
        yield (
            failed("storage", "API server", problem, _REMEDY)
            if problem
            else ok("storage", "API server", "ready for writes")
        )
