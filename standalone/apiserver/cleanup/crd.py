"""Finalization of deleted CustomResourceDefinitions."""

from __future__ import annotations

from functools import partial

from kube.client import PropagationPolicy
from kube.objects import has_condition
from kube.ratelimit import map_concurrently
from kube.workqueue import WorkerPool
from standalone.apiserver.cleanup.workers import (
    MAX_CONCURRENT_DELETES,
    RETRYABLE_ERRORS,
    delete_record,
)
from standalone.apiserver.context import ApiContext
from standalone.apiserver.kinds.crd import CRD_FINALIZER
from standalone.apiserver.kinds.resources import CUSTOM_RESOURCE_DEFINITION
from standalone.apiserver.request import CRD_CONTROLLER, RequestTarget
from standalone.apiserver.write import store_or_delete
from standalone.store.record import Event, EventType, Record

TERMINATING = "Terminating"


class CrdFinalizer:
    """A controller that deletes a terminating CRD's custom resources, then removes the CRD's finalizer."""

    def __init__(self, api: ApiContext) -> None:
        self._api = api
        self._terminating: set[str] = set()
        self._queue = WorkerPool[str]("definition termination", self._finalize, expected_errors=RETRYABLE_ERRORS)

    def start(self) -> None:
        """Enqueue CRDs that were already terminating at startup."""
        for record in self._api.store.records(*CUSTOM_RESOURCE_DEFINITION.storage_key):
            self._enqueue_if_terminating(record)

    async def run(self) -> None:
        await self._queue.run()

    def on_event(self, event: Event) -> None:
        """Enqueue a CRD when it starts terminating or its last custom resource is deleted."""
        key = event.record.key
        if (key.group, key.plural) == CUSTOM_RESOURCE_DEFINITION.storage_key:
            if event.type is EventType.DELETED:
                self._terminating.discard(key.name)
            else:
                self._enqueue_if_terminating(event.record)
        elif event.type is EventType.DELETED and self._terminating and not self._api.store.size(key.group, key.plural):
            name = f"{key.plural}.{key.group}"
            if name in self._terminating:
                self._queue.add(name)

    def _enqueue_if_terminating(self, record: Record) -> None:
        if record.terminating and record.key.name not in self._terminating:
            self._terminating.add(record.key.name)
            self._queue.add(record.key.name)

    async def _finalize(self, name: str) -> None:
        store = self._api.store
        target = RequestTarget(CUSTOM_RESOURCE_DEFINITION, name=name)
        record = store.get(target.key)
        if record is None or not record.terminating:
            return
        spec = record.object()["spec"]
        group, plural = spec["group"], spec["names"]["plural"]
        await store.flush()  # Commit in-flight creates so that the list below includes them.
        if instances := store.records(group, plural):
            await self._set_terminating_condition(target)
        delete_one = partial(delete_record, self._api, propagation=PropagationPolicy.BACKGROUND, user=CRD_CONTROLLER)
        await map_concurrently(delete_one, instances, MAX_CONCURRENT_DELETES)
        if store.size(group, plural):
            return
        async with store.locked(target.key) as record:
            if record is None:
                return
            obj = record.object()
            retained = [item for item in obj["metadata"].get("finalizers", ()) if item != CRD_FINALIZER]
            obj["metadata"]["finalizers"] = retained
            await store_or_delete(self._api, target, obj)

    async def _set_terminating_condition(self, target: RequestTarget) -> None:
        async with self._api.store.locked(target.key) as record:
            if record is None or has_condition(obj := record.object(), TERMINATING):
                return
            message = "CustomResource deletion is in progress"
            condition = {"type": TERMINATING, "status": "True", "lastTransitionTime": self._api.now()}
            condition |= {"reason": "InstanceDeletionInProgress", "message": message}
            obj["status"]["conditions"] = [*obj["status"].get("conditions", ()), condition]
            await self._api.store.put(target.key, obj)
