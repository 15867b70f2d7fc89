"""Count API writes by watching resources."""

import asyncio
from collections import Counter
from collections.abc import Iterable
from contextlib import aclosing
from dataclasses import dataclass

from controllers.api.group import LEASES
from lib.kube.client import Client
from lib.kube.discovery import Discovery
from lib.kube.objects import ObjectKey, ResourceRef

type Write = tuple[str, ObjectKey]


@dataclass(frozen=True, slots=True)
class Checkpoint:
    """A point in the history of each resource."""

    versions: dict[ResourceRef, str]


async def watchable_resources(client: Client) -> list[ResourceRef]:
    """Return all watchable resources except Leases, which are renewed continually."""
    served = await Discovery(client).list_preferred_resources()
    return [each.ref for each in served if {"list", "watch"} <= each.verbs and each.ref != LEASES]


async def checkpoint(client: Client, refs: Iterable[ResourceRef]) -> Checkpoint:
    """Return the current resourceVersion of each resource."""
    return Checkpoint({ref: (await client.list(ref)).resource_version for ref in refs})


async def versions(client: Client, refs: Iterable[ResourceRef]) -> dict[Write, str]:
    """Return the version of every object."""
    return {
        (ref.kind, ObjectKey.parse(obj)): obj["metadata"]["resourceVersion"]
        for ref in refs
        for obj in (await client.list(ref)).items
    }


async def writes_since(client: Client, start: Checkpoint, seconds: float, namespace: str = "") -> Counter[Write]:
    """Count writes per object from `start` until `seconds` from now."""
    found: Counter[Write] = Counter()

    async def count(ref: ResourceRef, version: str) -> None:
        scope = namespace if ref.namespaced else ""
        watch = client.watch(ref, resource_version=version, namespace=scope, timeout_s=seconds, bookmarks=False)
        async with aclosing(watch) as events:
            async for event in events:
                found[ref.kind, ObjectKey.parse(event.object)] += 1

    async with asyncio.TaskGroup() as tasks:
        for ref, version in start.versions.items():
            tasks.create_task(count(ref, version))
    return found
