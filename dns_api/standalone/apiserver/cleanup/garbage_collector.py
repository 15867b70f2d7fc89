"""Garbage collection based on ownerReferences.

An object is never collected while the kind of one of its owners cannot be resolved.
"""

from collections.abc import Callable
from enum import Enum, auto
from typing import Any

from dns_api.standalone.apiserver.cleanup.workers import (
    RETRYABLE_ERRORS,
    delete_record,
    ignore_not_found_or_conflict,
    resolve_target,
)
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.delete import FOREGROUND_FINALIZER, ORPHAN_FINALIZER
from dns_api.standalone.apiserver.request import GARBAGE_COLLECTOR, WriteOptions
from dns_api.standalone.apiserver.write import update_object
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.store.record import Event, EventType, Key, Record
from lib.kube.client import PropagationPolicy
from lib.kube.workqueue import WorkerPool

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
        for record in self._api.store.list_namespace(""):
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
        if record is None or resolve_target(self._api, key) is None:
            return
        if record.terminating:
            await self._finalize_owner(record)
        elif record.owner_uids:
            await self._reconcile_dependent(record)

    async def _finalize_owner(self, record: Record) -> None:
        """Orphan or delete a terminating object's dependents, then remove the corresponding finalizer."""
        dependents = self._api.store.list_dependents(record.uid)
        if ORPHAN_FINALIZER in record.finalizers:
            for dependent in dependents:
                await self._remove_items(dependent, "ownerReferences", lambda owner: owner["uid"] == record.uid)
            await self._remove_items(record, "finalizers", lambda name: name == ORPHAN_FINALIZER)
        elif FOREGROUND_FINALIZER in record.finalizers:
            for dependent in dependents:
                await delete_record(self._api, dependent, PropagationPolicy.FOREGROUND, GARBAGE_COLLECTOR)
            if not any(
                _blocks_owner_deletion(dependent, record.uid)
                for dependent in self._api.store.list_dependents(record.uid)
            ):
                await self._remove_items(record, "finalizers", lambda name: name == FOREGROUND_FINALIZER)

    async def _reconcile_dependent(self, record: Record) -> None:
        references = record.object()["metadata"]["ownerReferences"]
        owner_states = {item["uid"]: self._get_owner_state(record.key, item) for item in references}
        states = set(owner_states.values())
        if OwnerState.UNKNOWN in states:
            return
        if OwnerState.PRESENT in states:
            stale_uids = {uid for uid, state in owner_states.items() if state is not OwnerState.PRESENT}
            if stale_uids:
                await self._remove_items(record, "ownerReferences", lambda owner: owner["uid"] in stale_uids)
            return
        propagation = PropagationPolicy.FOREGROUND if OwnerState.DELETING_DEPENDENTS in states else None
        await delete_record(self._api, record, propagation, GARBAGE_COLLECTOR)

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

    async def _remove_items(self, record: Record, field: str, matches: Callable[[Any], bool]) -> None:
        """Remove the matching items from a list in the object's metadata."""

        def edit(live: JsonObject) -> JsonObject:
            retained = [item for item in live["metadata"].get(field, ()) if not matches(item)]
            return {**live, "metadata": {**live["metadata"], field: retained}}

        if target := resolve_target(self._api, record.key):
            await ignore_not_found_or_conflict(
                update_object(self._api, target, edit, _WRITE_OPTIONS, GARBAGE_COLLECTOR)
            )


def _blocks_owner_deletion(dependent: Record, owner_uid: str) -> bool:
    references = dependent.object()["metadata"].get("ownerReferences", ())
    return any(item["uid"] == owner_uid and item.get("blockOwnerDeletion") for item in references)
