"""Finalization of deleted CustomResourceDefinitions."""

from functools import partial
from typing import override

from dns_api.standalone.apiserver.cleanup.workers import MAX_CONCURRENT_DELETES, ContainerFinalizer, delete_record
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.kinds.crd import CRD_FINALIZER
from dns_api.standalone.apiserver.kinds.resources import CUSTOM_RESOURCE_DEFINITION
from dns_api.standalone.apiserver.request import CRD_CONTROLLER, RequestTarget
from dns_api.standalone.apiserver.write import store_or_delete
from dns_api.standalone.store.record import Key
from lib.base.ratelimit import map_concurrently
from lib.kube.client import PropagationPolicy
from lib.kube.objects import has_condition

TERMINATING = "Terminating"


class CrdFinalizer(ContainerFinalizer):
    """A controller that deletes a terminating CRD's custom resources, then removes the CRD's finalizer."""

    def __init__(self, api: ApiContext) -> None:
        super().__init__(api, CUSTOM_RESOURCE_DEFINITION, "definition termination")

    @override
    def _enqueue_container_of(self, deleted: Key) -> None:
        name = f"{deleted.plural}.{deleted.group}"
        if name in self._terminating and not self._api.store.size(deleted.group, deleted.plural):
            self._queue.add(name)

    @override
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
