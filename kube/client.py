"""A Kubernetes REST client that works with plain dicts. Caching and retries are left to callers."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from enum import StrEnum
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Self, TypedDict, Unpack

from kube import errors
from kube.errors import KubeError, Unavailable
from kube.objects import ObjectKey, ResourceRef, dump_json, parse_json
from kube.transport import ClientConfig, ConfigLoader, Transport, WarningHandler

if TYPE_CHECKING:
    from structlog.typing import FilteringBoundLogger


MAX_WATCH_LINE_BYTES: Final = 16 * 1024 * 1024


class WatchEventType(StrEnum):
    ADDED = "ADDED"
    MODIFIED = "MODIFIED"
    DELETED = "DELETED"
    BOOKMARK = "BOOKMARK"


@dataclass(frozen=True, slots=True)
class WatchEvent:
    """A watch event. In a BOOKMARK, only the object's `metadata.resourceVersion` is meaningful."""

    type: WatchEventType
    object: dict[str, Any]

    @property
    def resource_version(self) -> str:
        """The resourceVersion from which to resume the watch."""
        return str(self.object["metadata"]["resourceVersion"])


class LineSplitter:
    """An incremental, linear-time line splitter for byte streams."""

    def __init__(self, limit_bytes: int = MAX_WATCH_LINE_BYTES) -> None:
        self._limit_bytes = limit_bytes
        self._pending: list[bytes] = []
        self._pending_bytes = 0

    def feed(self, chunk: bytes) -> list[bytes]:
        """Return the non-empty lines completed by `chunk`. Raises Unavailable if a partial line exceeds the limit."""
        if b"\n" not in chunk:
            self._buffer(chunk)
            return []
        *complete, rest = chunk.split(b"\n")
        if self._pending:
            complete[0] = b"".join([*self._pending, complete[0]])
            self._pending.clear()
            self._pending_bytes = 0
        self._buffer(rest)
        return [line for line in complete if line]

    def _buffer(self, chunk: bytes) -> None:
        if not chunk:
            return
        self._pending.append(chunk)
        self._pending_bytes += len(chunk)
        if self._pending_bytes > self._limit_bytes:
            raise Unavailable(f"watch: event exceeds {self._limit_bytes} bytes")


_EVENT_TYPES: Final[Mapping[str, WatchEventType]] = {kind.value: kind for kind in WatchEventType}


def parse_watch_event(line: bytes) -> WatchEvent:
    """Parse one line of a watch. Raises the KubeError in an ERROR event, or Unavailable for a malformed line."""
    try:
        event = parse_json(line)
        name, obj = event["type"], event["object"]
        if (kind := _EVENT_TYPES.get(name)) is not None:
            obj["metadata"]["resourceVersion"]  # Raises KeyError if this required field is missing.
            return WatchEvent(kind, obj)
    except (ValueError, LookupError, TypeError) as error:
        raise Unavailable(f"watch: malformed event {line[:120]!r}") from error
    if name == "ERROR" and isinstance(obj, dict):
        raise errors.from_status(obj)
    raise Unavailable(f"watch: event type must be {', '.join(_EVENT_TYPES)} or ERROR, got {line[:120]!r}")


FAILURE_LOG_REPEAT_S: Final = 600.0
"""Interval between warnings for an ongoing failure."""
FAILURE_LOG_DEBOUNCE_S: Final = 10.0
"""Minimum interval between warnings for an intermittent failure."""
_UNREACHABLE_KEY: Final = "the API server"


class FailureLog:
    """A rate-limited log of request failures. Connection errors for all resources count as one failure."""

    def __init__(self) -> None:
        self._logged_at: dict[str, float] = {}
        self._active: set[str] = set()

    def record_failure(
        self, log: FilteringBoundLogger, message: str, resource: str, error: KubeError, **fields: Any
    ) -> str:
        """Log a warning, or a debug message for a recent repeat. Return the key to pass to `record_recovery`."""
        unreachable = isinstance(error, Unavailable) and not error.code
        failure_key = _UNREACHABLE_KEY if unreachable else f"{resource} {type(error).__name__}"
        emit = log.warning if self._should_warn(failure_key) else log.debug
        emit(message, error=type(error).__name__, message=error.message, **fields)
        return failure_key

    def record_recovery(self, log: FilteringBoundLogger, failure_key: str) -> None:
        """Log the recovery once, if the failure was logged as a warning."""
        if failure_key in self._active:
            self._active.remove(failure_key)
            log.info("API requests recovered")

    def _should_warn(self, failure_key: str) -> bool:
        now = asyncio.get_running_loop().time()
        interval_s = FAILURE_LOG_REPEAT_S if failure_key in self._active else FAILURE_LOG_DEBOUNCE_S
        if now - self._logged_at.get(failure_key, -math.inf) < interval_s:
            return False
        self._logged_at[failure_key] = now
        self._active.add(failure_key)
        return True


Manifest = Mapping[str, Any]

_JSON: Final = "application/json"
_JSON_PATCH: Final = "application/json-patch+json"
_MERGE_PATCH: Final = "application/merge-patch+json"
_APPLY_PATCH: Final = "application/apply-patch+yaml"
_TABLE: Final = f"application/json;as=Table;v=v1;g=meta.k8s.io,{_JSON}"
_WATCH_GRACE_S: Final = 15.0


class PropagationPolicy(StrEnum):
    """The garbage collection policy for a deleted object's dependents."""

    BACKGROUND = "Background"
    FOREGROUND = "Foreground"
    ORPHAN = "Orphan"


class ListOptions(TypedDict, total=False):
    namespace: str
    label_selector: str | None
    field_selector: str | None
    limit: int


class WriteOptions(TypedDict, total=False):
    """The keyword arguments of `_write`, which all create, update and patch methods accept."""

    subresource: str | None
    dry_run: bool
    field_manager: str | None
    field_validation: str | None


@dataclass(frozen=True, slots=True)
class ObjectList:
    """A consistent list of objects and the resourceVersion from which to watch."""

    items: list[dict[str, Any]]
    resource_version: str


class Client:
    """An API client, used as an async context manager. Failed requests always raise KubeError.

    `namespace` is empty for cluster-scoped resources and for lists across all namespaces. Methods that take an
    object read the namespace and name from its metadata. `max_requests` limits concurrent requests other than watches.
    """

    def __init__(
        self,
        config: ClientConfig | ConfigLoader,
        *,
        field_manager: str = "dns-api",
        connections: int = 64,
        max_requests: int | None = None,
        timeout_s: float = 30.0,
        warn: WarningHandler | None = None,
    ) -> None:
        self._config = config
        self._field_manager = field_manager
        self._connections = connections
        self._request_limit = asyncio.Semaphore(max_requests) if max_requests else nullcontext()
        self._timeout_s = timeout_s
        self._warn = warn
        self._transport: Transport | None = None
        self.failure_log = FailureLog()

    async def __aenter__(self) -> Self:
        if self._transport is not None:
            raise RuntimeError("the client is already open")
        config = self._config if isinstance(self._config, ClientConfig) else await self._config()
        self._transport = Transport(
            config, connections=self._connections, user_agent=self._field_manager, warn=self._warn
        )
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if self._transport is not None:
            await self._transport.close()
            self._transport = None

    @property
    def url(self) -> str:
        return self._require_transport().base_url

    async def get_raw(self, path: str, *, accept: str | None = None) -> dict[str, Any]:
        """GET a non-resource path such as `/version`. Raises ResourceNotServed on 404."""
        return await self._send("GET", path, {}, accept=accept)

    async def get_text(self, path: str) -> str:
        """GET a path that returns plain text, such as a pod's proxied metrics."""
        body = await self._require_transport().request("GET", path, {}, timeout_s=self._timeout_s, accept="*/*")
        return body.decode(errors="replace")

    async def get(
        self, ref: ResourceRef, *, name: str, namespace: str = "", subresource: str | None = None
    ) -> dict[str, Any]:
        """Get an object. Raises NotFound."""
        return await self._send("GET", ref.path(namespace, name, subresource), {})

    async def list(self, ref: ResourceRef, **options: Unpack[ListOptions]) -> ObjectList:
        """List all objects in pages of `limit`. Raises Gone if the continue token expires."""
        items: list[dict[str, Any]] = []
        version = ""
        async for page in self.list_pages(ref, **options):
            items += page.items
            version = page.resource_version
        return ObjectList(items, version)

    async def list_pages(
        self,
        ref: ResourceRef,
        *,
        namespace: str = "",
        label_selector: str | None = None,
        field_selector: str | None = None,
        limit: int = 500,
    ) -> AsyncGenerator[ObjectList]:
        """Yield the pages of a list, always at least one. A `limit` of 0 disables pagination."""
        query = _build_query(
            labelSelector=label_selector, fieldSelector=field_selector, limit=str(limit) if limit else None
        )
        while True:
            response = await self._send("GET", ref.path(namespace), query)
            metadata = response["metadata"]
            yield ObjectList(response.get("items") or [], metadata["resourceVersion"])
            if not metadata.get("continue"):
                return
            query["continue"] = metadata["continue"]

    async def get_table(
        self,
        ref: ResourceRef,
        *,
        namespace: str = "",
        name: str = "",
        label_selector: str | None = None,
        field_selector: str | None = None,
    ) -> dict[str, Any]:
        """Get an object or collection as a meta.k8s.io/v1 Table. Servers without Table support return it as is."""
        query = _build_query(labelSelector=label_selector, fieldSelector=field_selector)
        return await self._send("GET", ref.path(namespace, name), query, accept=_TABLE)

    async def create(self, ref: ResourceRef, obj: Manifest, **options: Unpack[WriteOptions]) -> dict[str, Any]:
        """Create an object. Raises AlreadyExists, Invalid, Forbidden or TooLarge, or NotFound for a missing namespace."""
        metadata = obj["metadata"]
        name = metadata["name"] if options.get("subresource") else ""
        return await self._write("POST", _JSON, ref, obj, metadata.get("namespace") or "", name, **options)

    async def update(self, ref: ResourceRef, obj: Manifest, **options: Unpack[WriteOptions]) -> dict[str, Any]:
        """Replace an object. Raises NotFound, or Conflict if `metadata.resourceVersion` is stale."""
        return await self._write("PUT", _JSON, ref, obj, *ObjectKey.parse(obj), **options)

    async def patch_json(
        self,
        ref: ResourceRef,
        ops: Sequence[Mapping[str, Any]],
        *,
        name: str,
        namespace: str = "",
        **options: Unpack[WriteOptions],
    ) -> dict[str, Any]:
        """Apply a JSON Patch (RFC 6902). Raises Invalid if a `test` operation fails."""
        return await self._write("PATCH", _JSON_PATCH, ref, ops, namespace, name, **options)

    async def patch_merge(
        self, ref: ResourceRef, patch: Manifest, *, name: str, namespace: str = "", **options: Unpack[WriteOptions]
    ) -> dict[str, Any]:
        """Apply a JSON Merge Patch (RFC 7386). Raises Conflict if it contains a stale resourceVersion."""
        return await self._write("PATCH", _MERGE_PATCH, ref, patch, namespace, name, **options)

    async def apply(
        self,
        ref: ResourceRef,
        obj: Manifest,
        *,
        manager: str | None = None,
        force: bool = False,
        subresource: str | None = None,
        dry_run: bool = False,
        field_validation: str | None = None,
    ) -> dict[str, Any]:
        """Create or update an object with server-side apply. Applying to a subresource never creates the object.

        Unless `force` is set, raises Conflict with one cause per field that another manager owns.
        """
        query = self._build_write_query(dry_run, manager, field_validation)
        query["force"] = "true" if force else "false"
        return await self._send("PATCH", ref.path(*ObjectKey.parse(obj), subresource), query, obj, _APPLY_PATCH)

    async def delete(
        self,
        ref: ResourceRef,
        *,
        name: str,
        namespace: str = "",
        uid: str | None = None,
        resource_version: str | None = None,
        propagation: PropagationPolicy | str | None = None,
        dry_run: bool = False,
    ) -> dict[str, Any]:
        """Delete an object. Return the object if it has finalizers, otherwise a Status.

        Raises NotFound, or Conflict if the `uid` or `resource_version` precondition fails.
        """
        preconditions = _build_query(uid=uid, resourceVersion=resource_version)
        options: dict[str, Any] = {"kind": "DeleteOptions", "apiVersion": "v1"}
        if preconditions:
            options["preconditions"] = preconditions
        if propagation:
            options["propagationPolicy"] = str(propagation)
        if dry_run:
            options["dryRun"] = ["All"]
        return await self._send("DELETE", ref.path(namespace, name), {}, options, _JSON)

    async def watch(
        self,
        ref: ResourceRef,
        *,
        resource_version: str,
        namespace: str = "",
        label_selector: str | None = None,
        field_selector: str | None = None,
        timeout_s: float = 300.0,
        idle_timeout_s: float | None = None,
        bookmarks: bool = True,
        as_table: bool = False,
        on_open: Callable[[], None] | None = None,
    ) -> AsyncGenerator[WatchEvent]:
        """Yield the events after `resource_version` until the server closes the watch, for at most `timeout_s`.

        `on_open` is called when the server accepts the watch. With `as_table`, each event contains a Table. Use
        `contextlib.aclosing` if you stop iterating early.

        Raises:
            Gone: The resourceVersion has expired.
            Unavailable: The connection failed or was idle for `idle_timeout_s`.
        """
        query = _build_query(
            watch="true",
            resourceVersion=resource_version,
            labelSelector=label_selector,
            fieldSelector=field_selector,
            timeoutSeconds=str(max(1, round(timeout_s))),
            allowWatchBookmarks="true" if bookmarks else None,
        )
        limit_s = timeout_s + _WATCH_GRACE_S
        splitter = LineSplitter()
        async with self._require_transport().stream(
            ref.path(namespace),
            query,
            timeout_s=limit_s,
            idle_timeout_s=idle_timeout_s or limit_s,
            accept=_TABLE if as_table else None,
        ) as chunks:
            if on_open is not None:
                on_open()
            async for chunk in chunks:
                for line in splitter.feed(chunk):
                    yield parse_watch_event(line)

    async def _write(
        self,
        method: str,
        media_type: str,
        ref: ResourceRef,
        body: object,
        namespace: str,
        name: str,
        *,
        subresource: str | None = None,
        dry_run: bool = False,
        field_manager: str | None = None,
        field_validation: str | None = None,
    ) -> dict[str, Any]:
        query = self._build_write_query(dry_run, field_manager, field_validation)
        return await self._send(method, ref.path(namespace, name, subresource), query, body, media_type)

    def _build_write_query(
        self, dry_run: bool, field_manager: str | None, field_validation: str | None
    ) -> dict[str, str]:
        return _build_query(
            fieldManager=field_manager or self._field_manager,
            dryRun="All" if dry_run else None,
            fieldValidation=field_validation,
        )

    async def _send(
        self,
        method: str,
        path: str,
        query: Mapping[str, str],
        body: object = None,
        media_type: str | None = None,
        accept: str | None = None,
    ) -> dict[str, Any]:
        async with self._request_limit:
            response = await self._require_transport().request(
                method,
                path,
                query,
                timeout_s=self._timeout_s,
                body=None if media_type is None else dump_json(body),
                media_type=media_type,
                accept=accept,
            )
        return _decode_response(response)

    def _require_transport(self) -> Transport:
        if self._transport is None:
            raise RuntimeError("the client is not open: use it inside `async with`")
        return self._transport


def _build_query(**parameters: str | None) -> dict[str, str]:
    return {name: value for name, value in parameters.items() if value is not None}


def _decode_response(body: bytes) -> dict[str, Any]:
    try:
        response = parse_json(body)
    except ValueError as error:
        raise Unavailable(f"response is not valid JSON: {body[:60]!r}") from error
    if not isinstance(response, dict):
        raise Unavailable(f"response must be a JSON object, got {type(response).__name__}")
    return response
