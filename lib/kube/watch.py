"""Watches as async iterators, for commands that run without a controller."""

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any, NamedTuple

from lib.kube.client import Client, WatchEvent, WatchEventType
from lib.kube.errors import Gone, KubeError, RetryableError
from lib.kube.objects import ObjectKey, ResourceRef


@dataclass(frozen=True, slots=True)
class WatchScope:
    """The objects to watch. An empty namespace means all namespaces."""

    ref: ResourceRef
    namespace: str = ""
    name: str = ""
    label_selector: str | None = None
    field_selector: str | None = None

    @property
    def effective_field_selector(self) -> str | None:
        return f"metadata.name={self.name}" if self.name else self.field_selector


class ObjectChange(NamedTuple):
    """An object's new state. `obj` is None if it was deleted."""

    key: ObjectKey
    obj: dict[str, Any] | None


async def list_and_watch(
    client: Client, scope: WatchScope, on_error: Callable[[str], None] = lambda _: None
) -> AsyncGenerator[list[ObjectChange]]:
    """Yield the initial list as one batch, then batches of changes, which may be empty.

    With a named token, all namespaces are those of the user.
    Retryable errors after the initial list are passed to `on_error`. Any other KubeError is raised.
    """
    from lib.kube.informer import Informer  # Slow to import, and most commands do not watch.

    pending: list[ObjectChange] = []
    wakeup = asyncio.Event()

    def on_status(error: KubeError | None) -> None:
        if error is None:
            wakeup.set()
        elif informer.synced.is_set() and isinstance(error, RetryableError):
            on_error(error.message)
        elif not isinstance(error, Gone):
            raise error

    informer: Informer[dict[str, Any]] = Informer(
        client,
        scope.ref,
        dict,
        namespace=scope.namespace,
        label_selector=scope.label_selector,
        field_selector=scope.effective_field_selector,
        allow_filtered=True,
        on_status=on_status,
    )
    informer.subscribe(lambda change: pending.append(ObjectChange(change.key, change.new)))
    task = asyncio.create_task(informer.run())
    task.add_done_callback(lambda _: wakeup.set())
    try:
        while True:
            await wakeup.wait()
            if not task.done():
                wakeup.clear()
            elif not pending:
                task.result()
            batch, pending = pending, []
            yield batch
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def watch_from(
    client: Client, scope: WatchScope, version: str, *, as_table: bool = False
) -> AsyncGenerator[WatchEvent]:
    """Yield the events after `version`, reconnecting when a watch times out. Raises Gone if the version expires."""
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
