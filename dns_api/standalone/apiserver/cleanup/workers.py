"""Queueing, deletion and error handling shared by the cleanup controllers."""

from abc import ABC, abstractmethod
from collections.abc import Awaitable

from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.delete import DeleteOptions, delete
from dns_api.standalone.apiserver.request import RequestTarget, UserInfo
from dns_api.standalone.resource import Resource
from dns_api.standalone.status import ApiError
from dns_api.standalone.store.errors import StoreError
from dns_api.standalone.store.record import Event, EventType, Key, Record
from lib.kube.client import PropagationPolicy
from lib.kube.workqueue import WorkerPool

RETRYABLE_ERRORS = (ApiError, StoreError)
MAX_CONCURRENT_DELETES = 32


class ContainerFinalizer(ABC):
    """A controller that empties the terminating objects of a kind that contains other objects, such as namespaces."""

    def __init__(self, api: ApiContext, container: Resource, queue_name: str) -> None:
        self._api = api
        self._container = container
        self._terminating: set[str] = set()
        self._queue = WorkerPool[str](queue_name, self._finalize, expected_errors=RETRYABLE_ERRORS)

    def start(self) -> None:
        """Enqueue the containers that were already terminating at startup."""
        for record in self._api.store.records(*self._container.storage_key):
            self._enqueue_if_terminating(record)

    async def run(self) -> None:
        await self._queue.run()

    def on_event(self, event: Event) -> None:
        """Enqueue a container when it starts terminating, and again as its objects are deleted."""
        key = event.record.key
        if (key.group, key.plural) == self._container.storage_key:
            if event.type is EventType.DELETED:
                self._terminating.discard(key.name)
            else:
                self._enqueue_if_terminating(event.record)
        elif event.type is EventType.DELETED:
            self._enqueue_container_of(key)

    def _enqueue_if_terminating(self, record: Record) -> None:
        if record.terminating and record.key.name not in self._terminating:
            self._terminating.add(record.key.name)
            self._queue.add(record.key.name)

    @abstractmethod
    def _enqueue_container_of(self, deleted: Key) -> None: ...

    @abstractmethod
    async def _finalize(self, name: str) -> None: ...


def resolve_target(api: ApiContext, key: Key) -> RequestTarget | None:
    """Return the request target for a stored object, or None if its resource is not served."""
    resource = api.registry.lookup_stored(key.group, key.plural)
    return None if resource is None else RequestTarget(resource, key.namespace, key.name)


async def delete_record(
    api: ApiContext, record: Record, propagation: PropagationPolicy | None, user: UserInfo, *, check_uid: bool = True
) -> None:
    """Delete an object, unless it is terminating, gone, recreated or not served. Raises ApiError."""
    if not record.terminating and (target := resolve_target(api, record.key)):
        options = DeleteOptions(propagation, record.uid if check_uid else None)
        await ignore_not_found_or_conflict(delete(api, target, options, user))


async def ignore_not_found_or_conflict(write: Awaitable[object]) -> None:
    """Await a write, ignoring errors that mean the object was deleted or recreated."""
    try:
        await write
    except ApiError as error:
        if error.code not in (404, 409):
            raise
