"""State and helpers shared by all API request handlers."""

from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field

from cachetools import FIFOCache

from dns_api.standalone.apiserver.admission import AdmissionChain
from dns_api.standalone.apiserver.kinds import core, crd
from dns_api.standalone.apiserver.kinds.resources import CUSTOM_RESOURCE_DEFINITION, NAMESPACE
from dns_api.standalone.apiserver.kinds.strategy import DEFAULT_STRATEGY, Strategy, WriteRequest
from dns_api.standalone.apiserver.request import RequestTarget
from dns_api.standalone.apiserver.scheduling import MAX_TRUSTED_INLINE_BYTES, SerialExecutor
from dns_api.standalone.registry import Registry
from dns_api.standalone.resource import JsonObject, Resource
from dns_api.standalone.status import ApiError, forbidden, not_found
from dns_api.standalone.store.record import Key, Record
from dns_api.standalone.store.store import Store
from lib.base.timestamp import format_now

MAX_FRAME_CACHE_BYTES = 2 * 1024 * 1024


BUILTIN_STRATEGIES: Mapping[tuple[str, str], Strategy] = {
    ("", "configmaps"): core.CONFIG_MAP_STRATEGY,
    ("", "events"): core.EVENT_STRATEGY,
    ("", "namespaces"): core.NAMESPACE_STRATEGY,
    ("", "secrets"): core.SECRET_STRATEGY,
    ("", "services"): core.SERVICE_STRATEGY,
    ("apiextensions.k8s.io", "customresourcedefinitions"): crd.CRD_STRATEGY,
}


@dataclass(frozen=True, slots=True)
class ApiContext:
    """Dependencies of the request handlers and cleanup controllers."""

    store: Store
    registry: Registry
    admission: AdmissionChain = field(default_factory=AdmissionChain)
    now: Callable[[], str] = format_now
    frames: FIFOCache[Hashable, bytes] = field(default_factory=lambda: FIFOCache(MAX_FRAME_CACHE_BYTES, getsizeof=len))
    """The watch events that differ from the stored JSON, so that each is encoded once for all watchers."""
    executor: SerialExecutor = field(default_factory=lambda: SerialExecutor(MAX_TRUSTED_INLINE_BYTES))
    slow_executor: SerialExecutor = field(default_factory=SerialExecutor)
    """Runs validation that can take seconds, so that it does not delay writes of other kinds."""

    def get_strategy(self, resource: Resource) -> Strategy:
        return DEFAULT_STRATEGY if resource.custom else BUILTIN_STRATEGIES.get(resource.storage_key, DEFAULT_STRATEGY)

    async def run_validation[Result](
        self, target: RequestTarget, size_bytes: int, work: Callable[[], Result]
    ) -> Result:
        """Run `work`, using a thread if the object is large or its schema is expensive to validate."""
        resource = target.resource
        schema = self.registry.schema(resource)
        if resource == CUSTOM_RESOURCE_DEFINITION or schema.is_expensive:
            return await self.slow_executor.run_in_thread(work)
        return await self.executor.run(size_bytes, work)

    def build_write_request(self, obj: JsonObject, old: JsonObject | None, subresource: str = "") -> WriteRequest:
        return WriteRequest(obj, old, self.registry, self.now(), subresource)

    def check_namespace(self, target: RequestTarget) -> None:
        """Raise ApiError if the target namespace is missing (404) or terminating (403)."""
        if not target.namespace:
            return
        record = self.store.get(Key(*NAMESPACE.storage_key, "", target.namespace))
        if record is None:
            raise not_found(NAMESPACE, target.namespace)
        if record.terminating:
            raise _namespace_terminating_error(target)

    def check_crd(self, target: RequestTarget) -> None:
        """Raise ApiError 403 if the target resource's CRD is being deleted."""
        if not target.resource.custom:
            return
        definition = self.registry.get_crd(target.resource)
        if definition is None or "deletionTimestamp" in definition["metadata"]:
            detail = "create not allowed while custom resource definition is terminating"
            raise forbidden(target.resource, target.name, detail)


@dataclass(frozen=True, slots=True)
class WriteResult:
    """The HTTP status code, resulting object and client warnings of a write."""

    code: int
    obj: JsonObject
    record: Record | None = None
    """The stored form of `obj`, if any. It can be sent without re-encoding."""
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
