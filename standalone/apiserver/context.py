"""Encoded watch events, kept for the moment in which all watchers of one kind send them.

Owns the bound of this memory. Never encodes anything.

Which built-in kinds have hooks, by the group and plural they are stored under.

Owns this table only.

What every verb works with: the store, the served resources, admission and the clock.

Owns nothing but the bundle and the small steps that several verbs share.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, TypeVar

from standalone.apiserver.admission import AdmissionChain
from standalone.apiserver.kinds import core, crd
from standalone.apiserver.kinds.resources import CUSTOM_RESOURCE_DEFINITION, NAMESPACE
from standalone.apiserver.kinds.strategy import CUSTOM_RESOURCE_STRATEGY, DEFAULT_STRATEGY, Strategy, WriteRequest
from standalone.apiserver.request import RequestTarget
from standalone.apiserver.scheduling import SerialExecutor
from standalone.apiserver.status import ApiError, forbidden, not_found
from standalone.registry import Registry
from standalone.resource import Resource
from standalone.store.record import Key, Record
from standalone.store.store import Store

MAX_FRAME_CACHE_BYTES = 4 * 1024 * 1024


class FrameCache:
    """The most recently encoded frames; the key says of which event and in which form."""

    def __init__(self) -> None:
        self._frames: OrderedDict[Hashable, bytes] = OrderedDict()
        self._bytes = 0

    def get(self, key: Hashable) -> bytes | None:
        return self._frames.get(key)

    def put(self, key: Hashable, frame: bytes) -> None:
        """Keep a new frame and drop the oldest that no longer fit."""
        self._frames[key] = frame
        self._bytes += len(frame)
        while self._bytes > MAX_FRAME_CACHE_BYTES:
            _, dropped = self._frames.popitem(last=False)
            self._bytes -= len(dropped)


BUILTIN_STRATEGIES: Mapping[tuple[str, str], Strategy] = {
    ("", "configmaps"): core.CONFIG_MAP_STRATEGY,
    ("", "events"): core.EVENT_STRATEGY,
    ("", "namespaces"): core.NAMESPACE_STRATEGY,
    ("", "secrets"): core.SECRET_STRATEGY,
    ("", "services"): core.SERVICE_STRATEGY,
    ("apiextensions.k8s.io", "customresourcedefinitions"): crd.CRD_STRATEGY,
}


JsonObject = dict[str, Any]
Result = TypeVar("Result")


def utc_now() -> str:
    """The present second in RFC 3339, as meta/v1 Time is written."""
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


@dataclass(frozen=True, slots=True)
class ApiContext:
    """The parts of a running API server that verbs and clean-up share."""

    store: Store
    registry: Registry
    admission: AdmissionChain = field(default_factory=AdmissionChain)
    now: Callable[[], str] = utc_now
    frames: FrameCache = field(default_factory=FrameCache)
    executor: SerialExecutor = field(default_factory=SerialExecutor)
    slow_executor: SerialExecutor = field(default_factory=SerialExecutor)
    """For kinds whose rules may take seconds, so that large objects of others need not wait for them."""

    def get_strategy(self, resource: Resource) -> Strategy:
        """What is special about a resource's kind."""
        return (
            CUSTOM_RESOURCE_STRATEGY
            if resource.custom
            else BUILTIN_STRATEGIES.get(resource.storage_key, DEFAULT_STRATEGY)
        )

    async def run_validation(self, target: RequestTarget, size_bytes: int, work: Callable[[], Result]) -> Result:
        """Do what a write of an object of `size_bytes` needs before it is admitted, beside the event loop when it may take long."""
        resource = target.resource
        schema = self.registry.schema(resource)
        if resource == CUSTOM_RESOURCE_DEFINITION or (schema is not None and schema.is_expensive):
            return await self.slow_executor.run_in_thread(work)
        return await self.executor.run(size_bytes, work)

    def build_write_request(self, obj: JsonObject, old: JsonObject | None, subresource: str = "") -> WriteRequest:
        """A write as a kind's hooks see it."""
        return WriteRequest(obj, old, self.registry, self.now(), subresource)

    def check_namespace(self, target: RequestTarget) -> None:
        """Refuse content for a namespace that is missing (404) or terminating (403). Raises ApiError."""
        if not target.namespace:
            return
        record = self.store.get(Key(*NAMESPACE.storage_key, "", target.namespace))
        if record is None:
            raise not_found(NAMESPACE, target.namespace)
        if record.terminating:
            raise _namespace_terminating_error(target)

    def check_crd(self, target: RequestTarget) -> None:
        """Refuse new objects of a kind whose definition is being deleted (403). Raises ApiError."""
        if not target.resource.custom:
            return
        definition = self.registry.get_crd(target.resource)
        if definition is None or "deletionTimestamp" in definition["metadata"]:
            detail = "create not allowed while custom resource definition is terminating"
            raise forbidden(target.resource, target.name, detail)


@dataclass(frozen=True, slots=True)
class WriteResult:
    """What a write came to: the HTTP code, the object as it is now, and warnings for the client."""

    code: int
    obj: JsonObject
    record: Record | None = None
    """The stored form of `obj` when it is stored; its bytes can be sent as they are."""
    warnings: tuple[str, ...] = ()


def _namespace_terminating_error(target: RequestTarget) -> ApiError:
    namespace = target.namespace
    cause = {
        "reason": "NamespaceTerminating",
        "message": f"namespace {namespace} is being terminated",
        "field": "metadata.namespace",
    }
    detail = f"unable to create new content in namespace {namespace} because it is being terminated"
    return forbidden(target.resource, target.name, detail, [cause])
