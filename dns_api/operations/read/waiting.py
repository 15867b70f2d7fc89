"""Watching objects until they reach a goal."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import aclosing, suppress
from dataclasses import replace

from controllers.api.group import RECORD_SETS
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.selection import in_zones
from dns_api.operations.read.store import short_name
from lib.kube.client import Client
from lib.kube.errors import BadRequest
from lib.kube.objects import Manifest, ObjectKey, ResourceRef
from lib.kube.watch import WatchScope, list_and_watch


class Refusal(str):
    """The message about an object that will never reach its goal, as opposed to one that has not reached it yet."""

    __slots__ = ()


async def wait_for(
    client: Client,
    ref: ResourceRef,
    objects: Sequence[Manifest],
    check: Callable[[Manifest | None], WaitState],
    timeout_s: float,
    on_count: Callable[[int, int], None] = lambda done, total: None,
) -> list[str]:
    """Wait for stored objects to pass `check`, and return a message for each one that does not.

    `on_count` receives the number of objects whose wait has ended, and the number of all.
    """
    uids = {ObjectKey.parse(each): each["metadata"]["uid"] for each in objects}
    states = dict.fromkeys(uids, WaitState(False, "not seen yet"))

    pending = set(uids)

    async def watch(namespace: str) -> None:
        keys = {key for key in uids if key.namespace == namespace}
        scope = WatchScope(ref, namespace, next(iter(keys)).name if len(keys) == 1 else "")
        try:
            await follow(replace(scope, field_selector=_select_zone(ref, objects)), keys)
        except BadRequest:  # See `Reader.list_objects`.
            await follow(scope, keys)

    async def follow(scope: WatchScope, keys: set[ObjectKey]) -> None:
        absent = set(keys)  # An object that the first list lacks is already gone.
        async with aclosing(list_and_watch(client, scope)) as batches:
            async for batch in batches:
                absent.difference_update(key for key, _ in batch)
                # Check every version in order. The last status of a deleted object may be all that explains its fate.
                for key, obj in [*batch, *((key, None) for key in absent)]:
                    if key not in keys:
                        continue
                    states[key] = check(obj if obj and obj["metadata"]["uid"] == uids[key] else None)
                    if states[key].reached or states[key].terminal:
                        keys.remove(key)
                        pending.remove(key)
                absent.clear()
                on_count(len(uids) - len(pending), len(uids))
                if not keys:
                    return

    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            await asyncio.gather(*map(watch, {key.namespace for key in uids}))
    unmet = {f"{ref.kind} {short_name(key)}: {each.message}": each for key, each in states.items() if not each.reached}
    return [Refusal(message) if state.terminal else message for message, state in unmet.items()]


def _select_zone(ref: ResourceRef, objects: Sequence[Manifest]) -> str | None:
    """Return the field selector for RecordSets that all belong to one Zone."""
    if ref != RECORD_SETS:
        return None
    requests = in_zones(ObjectKey(*zone_ref_key(each)) for each in objects).requests(ref, "")
    return requests[0].field_selector if len(requests) == 1 else None
