"""Garbage collection based on ownerReferences.

An object is never collected while the kind of one of its owners cannot be resolved.
"""

from __future__ import annotations

from collections.abc import Awaitable
from enum import Enum, auto

from kube.workqueue import WorkerPool
from standalone.apiserver.cleanup.workers import RETRYABLE_ERRORS
from standalone.apiserver.context import ApiContext
from standalone.apiserver.delete import (
    FOREGROUND_FINALIZER,
    ORPHAN_FINALIZER,
    DeleteOptions,
    PropagationPolicy,
    delete,
)
from standalone.apiserver.request import GARBAGE_COLLECTOR, RequestTarget, WriteOptions
from standalone.apiserver.write import update_object
from standalone.resource import JsonObject
from standalone.status import ApiError
from standalone.store.record import Event, EventType, Key, Record

_WRITE_OPTIONS = WriteOptions(manager="kube-controller-manager")


class OwnerState(Enum):
    """The state of the object that an ownerReference points to."""

    PRESENT = auto()
    DELETING_DEPENDENTS = auto()
    """The owner is in foreground deletion and is waiting for this dependent."""
    ABSENT = auto()
    UNKNOWN = auto()


class GarbageCollector:
    """A controller that deletes objects whose owners no longer exist."""

    def __init__(self, api: ApiContext) -> None:
        self._api = api
        self._queue = WorkerPool[Key]("garbage collection", self._reconcile, expected_errors=RETRYABLE_ERRORS)

    def start(self) -> None:
        """Enqueue all owned or terminating objects, to resume work interrupted by a restart."""
        for record in self._api.store.all():
            if record.owner_uids or record.terminating:
                self._queue.add(record.key)

    async def run(self) -> None:
        await self._queue.run()

    def on_event(self, event: Event) -> None:
        """Enqueue the changed object, its dependents or its owners, as needed."""
        record = event.record
        previous = event.previous
        if event.type is not EventType.DELETED:
            owners_changed = previous is not None and previous.owner_uids != record.owner_uids
            if record.terminating or (record.owner_uids and (previous is None or owners_changed)):
                self._queue.add(record.key)
            if previous is not None and owners_changed:
                self._enqueue_owners(previous)
            return
        for dependent in self._api.store.list_dependents(record.uid):
            self._queue.add(dependent.key)
        if record.owner_uids:
            self._enqueue_owners(record)

    def _enqueue_owners(self, record: Record) -> None:
        for reference in record.object()["metadata"].get("ownerReferences", ()):
            key = self._owner_key(record.key, reference)
            if key is not None:
                self._queue.add(key)

    async def _reconcile(self, key: Key) -> None:
        record = self._api.store.get(key)
        if record is None:
            return
        target = self._resolve_target(record)
        if target is None:
            return
        if record.terminating:
            await self._finalize_owner(record, target)
        elif record.owner_uids:
            await self._reconcile_dependent(record, target)

    async def _finalize_owner(self, record: Record, target: RequestTarget) -> None:
        """Orphan or delete a terminating object's dependents, then remove the corresponding finalizer."""
        dependents = self._api.store.list_dependents(record.uid)
        if ORPHAN_FINALIZER in record.finalizers:
            for dependent in dependents:
                await self._remove_owner_references(dependent, {record.uid})
            await self._remove_finalizer(target, ORPHAN_FINALIZER)
        elif FOREGROUND_FINALIZER in record.finalizers:
            for dependent in dependents:
                if not dependent.terminating:
                    await self._delete(dependent, PropagationPolicy.FOREGROUND)
            if not any(
                _blocks_owner_deletion(dependent, record.uid)
                for dependent in self._api.store.list_dependents(record.uid)
            ):
                await self._remove_finalizer(target, FOREGROUND_FINALIZER)

    async def _reconcile_dependent(self, record: Record, target: RequestTarget) -> None:
        references = record.object()["metadata"]["ownerReferences"]
        owner_states = {item["uid"]: self._get_owner_state(record.key, item) for item in references}
        states = set(owner_states.values())
        if OwnerState.UNKNOWN in states:
            return
        if OwnerState.PRESENT in states:
            stale_uids = {uid for uid, state in owner_states.items() if state is not OwnerState.PRESENT}
            if stale_uids:
                await self._remove_owner_references(record, stale_uids)
            return
        await self._delete(record, PropagationPolicy.FOREGROUND if OwnerState.DELETING_DEPENDENTS in states else None)

    def _get_owner_state(self, dependent: Key, reference: JsonObject) -> OwnerState:
        key = self._owner_key(dependent, reference)
        if key is None:
            return OwnerState.UNKNOWN
        owner = self._api.store.get(key)
        if owner is None or owner.uid != reference["uid"]:
            return OwnerState.ABSENT
        waits = owner.terminating and FOREGROUND_FINALIZER in owner.finalizers
        return OwnerState.DELETING_DEPENDENTS if waits and reference.get("blockOwnerDeletion") else OwnerState.PRESENT

    def _owner_key(self, dependent: Key, reference: JsonObject) -> Key | None:
        """Return the owner's store key, or None if the reference cannot be resolved."""
        resource = self._api.registry.lookup_kind(reference["apiVersion"], reference["kind"])
        if resource is None or (resource.namespaced and not dependent.namespace):
            return None
        return Key(*resource.storage_key, dependent.namespace if resource.namespaced else "", reference["name"])

    def _resolve_target(self, record: Record) -> RequestTarget | None:
        key = record.key
        resource = self._api.registry.lookup_stored(key.group, key.plural)
        return None if resource is None else RequestTarget(resource, key.namespace, key.name)

    async def _delete(self, record: Record, propagation: PropagationPolicy | None) -> None:
        target = self._resolve_target(record)
        if target is None:
            return
        options = DeleteOptions(propagation=propagation, uid=record.uid)
        await _ignore_not_found_or_conflict(delete(self._api, target, options, GARBAGE_COLLECTOR))

    async def _remove_owner_references(self, record: Record, owner_uids: set[str]) -> None:
        target = self._resolve_target(record)
        if target is None:
            return

        def without_owners(live: JsonObject) -> JsonObject:
            retained = [item for item in live["metadata"].get("ownerReferences", ()) if item["uid"] not in owner_uids]
            return {**live, "metadata": {**live["metadata"], "ownerReferences": retained}}

        await _ignore_not_found_or_conflict(
            update_object(self._api, target, without_owners, _WRITE_OPTIONS, GARBAGE_COLLECTOR)
        )

    async def _remove_finalizer(self, target: RequestTarget, finalizer: str) -> None:
        def without_finalizer(live: JsonObject) -> JsonObject:
            retained = [item for item in live["metadata"].get("finalizers", ()) if item != finalizer]
            return {**live, "metadata": {**live["metadata"], "finalizers": retained}}

        await _ignore_not_found_or_conflict(
            update_object(self._api, target, without_finalizer, _WRITE_OPTIONS, GARBAGE_COLLECTOR)
        )


def _blocks_owner_deletion(dependent: Record, owner_uid: str) -> bool:
    references = dependent.object()["metadata"].get("ownerReferences", ())
    return any(item["uid"] == owner_uid and item.get("blockOwnerDeletion") for item in references)


async def _ignore_not_found_or_conflict(write: Awaitable[object]) -> None:
    """Await a write, ignoring errors that mean the object was deleted or recreated."""
    try:
        await write
    except ApiError as error:
        if error.code not in (404, 409):
            raise
