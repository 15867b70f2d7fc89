"""The objects for the plan of a user who may not list all namespaces, such as a team's job for pull requests.

`dns-api up` filters a list for such a user. Kubernetes refuses the list, so there each namespace is read on its own.
"""

from collections.abc import Iterable
from contextlib import suppress

from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS
from dns_api.operations.change.predict.state import PARSERS, Objects
from lib.base.ratelimit import map_concurrently
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest, ObjectKey, ResourceRef


async def list_visible_objects(
    client: Client, candidates: Iterable[str], kinds: Iterable[ResourceRef] = PARSERS
) -> Objects:
    """List the objects of the namespaces in which the user has a role. On Kubernetes, only `candidates` are tried.

    Raises KubeError, including Forbidden if the user can read none, or only some of the kinds in one.
    """
    refs = list(kinds)
    try:
        found = [
            each.items
            for each in await map_concurrently(lambda ref: client.list(ref, allow_filtered=True), refs, len(refs))
        ]
    except Forbidden:
        namespaces = await _read_namespaces(client, candidates)
        if not namespaces:
            raise
        found = await map_concurrently(lambda ref: _list_in(client, ref, namespaces), refs, len(refs))
    return {ref: {ObjectKey.parse(each): each for each in items} for ref, items in zip(refs, found, strict=True)}


async def _read_namespaces(client: Client, names: Iterable[str]) -> list[Manifest]:
    """Return the Namespaces whose RecordSets the user can list. The built-in role `view` also reads its Namespace."""
    found = []
    for name in sorted(set(names)):
        with suppress(Forbidden, NotFound):
            await client.list(RECORD_SETS, namespace=name)
            found.append(await client.get(NAMESPACES, name=name))
    return found


async def _list_in(client: Client, ref: ResourceRef, namespaces: list[Manifest]) -> list[Manifest]:
    if ref is NAMESPACES:
        return namespaces
    if ref is PROVIDERS:
        with suppress(Forbidden):
            return (await client.list(ref)).items
        from controllers.registry import REGISTRATIONS  # Slow to import.

        return [each.provider_manifest() for each in REGISTRATIONS]  # A role in a namespace cannot grant this kind.
    lists = [await client.list(ref, namespace=each["metadata"]["name"]) for each in namespaces]
    return [item for each in lists for item in each.items]
