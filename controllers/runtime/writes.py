"""Kind-independent write primitives: patches as values, bounded concurrency and a cache of rejected writes."""

import asyncio
from collections.abc import Callable, Coroutine, Generator, Hashable, Iterable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Any, Final

from lib.base import system
from lib.base.fairness import next_stage
from lib.base.model import Model
from lib.kube.client import Client
from lib.kube.errors import Conflict, Invalid, KubeError, NotFound
from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef

MAX_CONCURRENT_WRITES: Final = 24
DUPLICATE_CAUSE: Final = "FieldValueDuplicate"


@dataclass(frozen=True, slots=True)
class Patch:
    """A JSON Patch request. An `incremental` patch applies only to the content that it was computed from."""

    ref: ResourceRef
    key: ObjectKey
    operations: Sequence[dict[str, Any]]
    subresource: str | None = None
    incremental: bool = True


type PatchSequence = Generator[Patch, str]
"""Patches to send in order. Each `yield` returns the object's new resourceVersion or raises the request's KubeError."""


def status_patch(ref: ResourceRef, meta: ObjectMeta, status: Model) -> Patch:
    """Build a patch that replaces the whole status, and that fails with Conflict if the object has changed."""
    operations: list[dict[str, Any]] = [
        {"op": "replace", "path": "/metadata/resourceVersion", "value": meta.resource_version},
        {"op": "add", "path": "/status", "value": status.dump()},
    ]
    return Patch(ref, meta.key, operations, "status", incremental=False)


async def send_patch(client: Client, patch: Patch) -> dict[str, Any]:
    """Send a patch and return the updated object. Raises Conflict if the patch was computed from a stale object."""
    try:
        return await client.patch_json(
            patch.ref,
            patch.operations,
            name=patch.key.name,
            namespace=patch.key.namespace,
            subresource=patch.subresource,
        )
    except Invalid as error:
        # A validation failure has causes; a failed `test` operation has none. A duplicate list entry means that the
        # cache had not yet seen the entry being added. An invalid observedGeneration means that the cache is ahead of
        # the API server, which happens after etcd is restored.
        is_stale = all(cause.reason == DUPLICATE_CAUSE for cause in error.causes) or any(
            cause.field == "status.observedGeneration" for cause in error.causes
        )
        if not (patch.incremental and is_stale):
            raise
        raise Conflict(error.message, code=error.code, reason=error.reason) from error


async def send_patches(client: Client, sequences: Iterable[PatchSequence]) -> None:
    """Run the sequences concurrently. When all have ended, raise the first error that a sequence did not handle."""

    async def send(sequence: PatchSequence) -> None:
        with closing(sequence), suppress(StopIteration):
            patch = next(sequence)
            while True:
                try:
                    updated = await send_patch(client, patch)
                except KubeError as error:
                    patch = sequence.throw(error)
                else:
                    patch = sequence.send(updated["metadata"]["resourceVersion"])

    await run_concurrently(map(send, sequences))


async def delete_unchanged(client: Client, ref: ResourceRef, meta: ObjectMeta) -> bool:
    """Delete an object and return whether it existed. Raises Conflict if it has changed since it was read."""
    try:
        await client.delete(
            ref, namespace=meta.namespace, name=meta.name, uid=meta.uid, resource_version=meta.resource_version
        )
    except NotFound:
        return False
    return True


async def run_concurrently(writes: Iterable[Coroutine[Any, Any, None]]) -> None:
    """Run the writes with bounded concurrency. After all have finished, raise the first error."""
    pending = tuple(writes)
    remaining = enumerate(pending)
    errors: dict[int, Exception] = {}

    # A task for each write would take megabytes in a bulk load, and Python returns little memory to the system.
    async def work() -> None:
        for index, write in remaining:
            try:
                await write
            except Exception as error:  # noqa: BLE001 - raised below
                errors[index] = error
            await next_stage()

    workers = [work() for _ in pending[:MAX_CONCURRENT_WRITES]]
    try:
        interruptions = await asyncio.gather(*workers, return_exceptions=True)
    finally:
        for _, write in remaining:
            write.close()  # After a cancellation, some have never started.
    for interruption in interruptions:
        if interruption is not None:  # Something that a write awaited was cancelled.
            raise interruption
    if errors:
        raise errors[min(errors)]


REJECTION_TTL_S: Final = 300.0
MIN_RETRY_S: Final = 1.0


class RejectionCache[K: Hashable]:
    """A cache of rejected writes, which avoids resending them. `cache_key` must cover every input of the write."""

    def __init__(self, clock: Callable[[], float] = system.monotonic) -> None:
        self._clock = clock
        self._entries: dict[K, tuple[object, Invalid, float]] = {}

    def get(self, key: K, cache_key: Callable[[], object]) -> Invalid | None:
        """Return the cached rejection unless it has expired or the inputs changed. `cache_key` is called only on a
        hit.
        """
        cached = self._entries.get(key)
        if cached is None:
            return None
        before, error, expires_at = cached
        if self._clock() < expires_at and before == cache_key():
            return error.with_traceback(None)  # Otherwise the traceback grows with every raise.
        del self._entries[key]
        return None

    def remaining_s(self, key: K) -> float | None:
        """Return the seconds until the key's rejection expires, at least MIN_RETRY_S, or None if there is none."""
        cached = self._entries.get(key)
        return max(cached[2] - self._clock(), MIN_RETRY_S) if cached is not None else None

    def record(self, key: K, cache_key: object, error: Invalid) -> None:
        """Cache a rejection and evict expired entries."""
        now = self._clock()
        self._entries = {value: cached for value, cached in self._entries.items() if now < cached[2]}
        self._entries[key] = cache_key, error, now + REJECTION_TTL_S
