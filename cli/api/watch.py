"""Objects as they change: a listing, then every change to it, across ended watches, lost connections and restarts of the server.

Never gives up by itself: the caller has the deadline.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from kube.client import Client, WatchEvent, WatchEventType
from kube.errors import Gone, RetryableError
from kube.objects import ObjectKey, ResourceRef

_MIN_BACKOFF_S: Final = 0.2
_MAX_BACKOFF_S: Final = 3.0


@dataclass(frozen=True, slots=True)
class WatchScope:
    """Which objects: of one namespace or, when empty, of all; of one name and of a label selector when given."""

    ref: ResourceRef
    namespace: str = ""
    name: str = ""
    label_selector: str | None = None
    field_selector: str | None = None

    @property
    def effective_field_selector(self) -> str | None:
        return f"metadata.name={self.name}" if self.name else self.field_selector


class ObjectChange(NamedTuple):
    """What an object has become, None when it is gone."""

    key: ObjectKey
    obj: dict[str, Any] | None


async def list_and_watch(
    client: Client, scope: WatchScope, on_error: Callable[[str], None] = lambda _: None
) -> AsyncGenerator[list[ObjectChange]]:
    """Yield all objects first, then the changes one by one; after lost connections only what differs.

    Raises the KubeError of the first listing; `trouble` is told of later ones that may pass.
    """
    known: dict[ObjectKey, str] = {}
    version, changes = await _relist(client, scope, known)
    yield changes
    backoff_s = _MIN_BACKOFF_S
    while True:
        try:
            async with aclosing(watch_from(client, scope, version)) as events:
                async for event in events:
                    backoff_s = _MIN_BACKOFF_S
                    yield [_apply_event(event, known)]
        except Gone:
            pass
        except RetryableError as error:
            on_error(error.message)
            await asyncio.sleep(backoff_s)
            backoff_s = min(2 * backoff_s, _MAX_BACKOFF_S)
        try:
            version, changes = await _relist(client, scope, known)
        except RetryableError as error:
            on_error(error.message)
        else:
            yield changes


async def watch_from(
    client: Client, scope: WatchScope, version: str, *, as_table: bool = False
) -> AsyncGenerator[WatchEvent]:
    """Yield every change after `version`; a watch that the server ends in time goes on in the next one.

    Raises KubeError: Gone when the version has left the history.
    """
    while True:
        async with aclosing(
            client.watch(
                scope.ref,
                resource_version=version,
                namespace=scope.namespace,
                label_selector=scope.label_selector,
                field_selector=scope.effective_field_selector,
                as_table=as_table,
            )
        ) as events:
            async for event in events:
                version = event.resource_version
                if event.type is not WatchEventType.BOOKMARK:
                    yield event


async def _relist(client: Client, scope: WatchScope, known: dict[ObjectKey, str]) -> tuple[str, list[ObjectChange]]:
    """Return where a watch goes on and what differs from `known`, which is brought up to date."""
    listing = await client.list(
        scope.ref,
        namespace=scope.namespace,
        label_selector=scope.label_selector,
        field_selector=scope.effective_field_selector,
    )
    changes: list[ObjectChange] = []
    versions = {}
    for obj in listing.items:
        key, version = ObjectKey.parse(obj), obj["metadata"]["resourceVersion"]
        versions[key] = version
        if known.get(key) != version:
            changes.append(ObjectChange(key, obj))
    changes += [ObjectChange(key, None) for key in known.keys() - versions.keys()]
    known.clear()
    known |= versions
    return listing.resource_version, changes


def _apply_event(event: WatchEvent, known: dict[ObjectKey, str]) -> ObjectChange:
    key = ObjectKey.parse(event.object)
    if event.type is WatchEventType.DELETED:
        known.pop(key, None)
        return ObjectChange(key, None)
    known[key] = event.resource_version
    return ObjectChange(key, event.object)
