"""Finalization of deleted namespaces."""

from collections import Counter
from collections.abc import Iterable
from typing import override

from dns_api.standalone.apiserver.cleanup.workers import (
    MAX_CONCURRENT_DELETES,
    ContainerFinalizer,
    delete_record,
    resolve_target,
)
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.kinds.core import NAMESPACE_FINALIZER
from dns_api.standalone.apiserver.kinds.crd import build_condition
from dns_api.standalone.apiserver.kinds.resources import NAMESPACE
from dns_api.standalone.apiserver.request import NAMESPACE_CONTROLLER, RequestTarget
from dns_api.standalone.apiserver.write import store_or_delete
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.status import ApiError
from dns_api.standalone.store.record import Key, Record
from lib.base.ratelimit import map_concurrently
from lib.kube.client import PropagationPolicy

RETRY_DELAY_S = 1.0


class NamespaceController(ContainerFinalizer):
    """A controller that empties terminating namespaces and reports progress in their conditions."""

    def __init__(self, api: ApiContext) -> None:
        super().__init__(api, NAMESPACE, "namespace termination")

    @override
    def _enqueue_container_of(self, deleted: Key) -> None:
        if deleted.namespace not in self._terminating:
            return
        if self._api.store.is_namespace_empty(deleted.namespace):
            self._queue.add(deleted.namespace)
        else:
            self._queue.add_after(deleted.namespace, RETRY_DELAY_S)  # coalesces a burst of deletions

    @override
    async def _finalize(self, name: str) -> None:
        """Delete the namespace's objects, and remove its finalizer once it is empty."""
        store = self._api.store
        target = RequestTarget(NAMESPACE, name=name)
        record = store.get(target.key)
        if record is None or not record.terminating:
            return
        await store.flush()  # Commit in-flight writes so that the list below includes them.
        results = await map_concurrently(self._delete, list(store.list_namespace(name)), MAX_CONCURRENT_DELETES)
        failures = list(filter(None, results))
        remaining = list(store.list_namespace(name))
        async with store.locked(target.key) as record:
            if record is None:
                return
            obj = record.object()
            if remaining:
                conditions = _build_conditions(
                    remaining, failures, obj.get("status", {}).get("conditions", ()), self._api.now()
                )
                changed = {**obj, "status": {**obj.get("status", {}), "conditions": conditions}}
            else:
                retained = [item for item in obj.get("spec", {}).get("finalizers", ()) if item != NAMESPACE_FINALIZER]
                changed = {**obj, "spec": {"finalizers": retained} if retained else {}}
            if changed != obj:
                await store_or_delete(self._api, target, changed)
        if failures:
            self._queue.add_after(name, RETRY_DELAY_S)

    async def _delete(self, record: Record) -> str | None:
        """Delete one object and return an error message on failure."""
        if not record.terminating and resolve_target(self._api, record.key) is None:
            return f"{record.key.plural}.{record.key.group} is not served"
        try:
            # Like Kubernetes, send no precondition. Nothing can be re-created in a terminating namespace.
            await delete_record(self._api, record, PropagationPolicy.BACKGROUND, NAMESPACE_CONTROLLER, check_uid=False)
        except ApiError as error:
            return error.message
        return None


def _build_conditions(
    remaining: Iterable[Record], failures: list[str], previous: Iterable[JsonObject], now: str
) -> list[JsonObject]:
    """Build the conditions that Kubernetes sets on a terminating namespace."""
    kinds = Counter(f"{key.plural}.{key.group}" for key in (record.key for record in remaining))
    finalizers = Counter(finalizer for record in remaining for finalizer in record.finalizers)
    resources = ", ".join(f"{kind} has {count} resource instances" for kind, count in sorted(kinds.items()))
    finalizer_summary = ", ".join(f"{name} in {count} resource instances" for name, count in sorted(finalizers.items()))
    conditions = [
        ("NamespaceDeletionDiscoveryFailure", False, "ResourcesDiscovered", "All resources successfully discovered"),
        (
            "NamespaceDeletionGroupVersionParsingFailure",
            False,
            "ParsedGroupVersions",
            "All legacy kube types successfully parsed",
        ),
        (
            "NamespaceDeletionContentFailure",
            False,
            "ContentDeleted",
            "All content successfully deleted, may be waiting on finalization",
        ),
        ("NamespaceContentRemaining", True, "SomeResourcesRemain", f"Some resources are remaining: {resources}"),
        ("NamespaceFinalizersRemaining", False, "ContentHasNoFinalizers", "All content-preserving finalizers finished"),
    ]
    if failures:
        message = f"Failed to delete all resource types, {len(failures)} remaining: {'; '.join(failures)}"
        conditions[2] = ("NamespaceDeletionContentFailure", True, "ContentDeletionFailed", message)
    if finalizer_summary:
        message = f"Some content in the namespace has finalizers remaining: {finalizer_summary}"
        conditions[4] = ("NamespaceFinalizersRemaining", True, "SomeFinalizersRemain", message)
    before = {item["type"]: item for item in previous}
    return [
        build_condition(before.get(kind), kind, "True" if is_true else "False", reason, message, now)
        for kind, is_true, reason, message in conditions
    ]
