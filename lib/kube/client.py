"""A Kubernetes REST client that works with plain dicts. It retries only throttled requests, and caches nothing."""

import asyncio
import math
import ssl
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import partial
from http import HTTPStatus
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Self, TypedDict, Unpack
from urllib.parse import quote
from weakref import WeakValueDictionary

from lib.kube import errors
from lib.kube.batch import BATCH_MEDIA_TYPE, BATCH_PATH, BatchedWrite, BatchQueue, is_batching
from lib.kube.decoding import UNREADABLE_REASON, Document, UnreadableObject, decode_document, salvage
from lib.kube.errors import KubeError, ResponseTooLarge, Unavailable, Unreadable
from lib.kube.http_transport import HttpTransport
from lib.kube.journal import Method, note_write
from lib.kube.objects import ObjectKey, ReadOnlyManifest, ResourceRef, dump_json
from lib.kube.own_writes import UnseenWrites, Write
from lib.kube.retry import retry_throttled
from lib.kube.transport import (
    MESSAGE_MARK,
    ClientConfig,
    ConfigLoader,
    Transport,
    TransportFactory,
    WarningHandler,
    config_with_token,
)

if TYPE_CHECKING:
    from structlog.typing import FilteringBoundLogger


MAX_WATCH_LINE_BYTES: Final = 24 * 1024 * 1024
"""More than the largest object: requests are limited to 3 MiB, and JSON escapes can take six bytes per character."""
MAX_PAGE_BYTES: Final = 4 * 1024 * 1024
"""The largest list page with more than one object. Decoding can take 20 times as much memory."""
FILTERED_FIELD: Final = "filtered"
"""The list metadata with which the embedded API server explains that it has left out other users' namespaces."""
SEARCH_PARAMETER: Final = "search"
"""The list parameter, with one text per line, by which the embedded API server filters objects.

The server confirms it in the list metadata. Kubernetes ignores it.
"""
MAX_SEARCH_TEXTS: Final = 32


class WatchEventType(StrEnum):
    ADDED = "ADDED"
    MODIFIED = "MODIFIED"
    DELETED = "DELETED"
    BOOKMARK = "BOOKMARK"


@dataclass(frozen=True, slots=True)
class WatchEvent:
    """A watch event. In a BOOKMARK, only the object's `metadata.resourceVersion` is meaningful.

    `object` can be an UnreadableObject.
    """

    type: WatchEventType
    object: dict[str, Any]
    has_more: bool = field(default=False, compare=False)
    """Whether the next event has already arrived."""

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


def parse_watch_event(line: bytes, repair: Callable[[Any], Any] = salvage, *, has_more: bool = False) -> WatchEvent:
    """Parse one line of a watch. `repair` is applied to an object that may be unreadable.

    Raises the KubeError in an ERROR event, or Unavailable for a malformed line.
    """
    try:
        event = decode_document(line)
        name, obj = event.value["type"], event.value["object"]
        if not event.intact:
            obj = repair(obj)
        if (kind := _EVENT_TYPES.get(name)) is not None:
            obj["metadata"]["resourceVersion"]  # Raises KeyError if this required field is missing.
            return WatchEvent(kind, obj, has_more)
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


_JSON: Final = "application/json"
_JSON_PATCH: Final = "application/json-patch+json"
_MERGE_PATCH: Final = "application/merge-patch+json"
_APPLY_PATCH: Final = "application/apply-patch+yaml"
_TABLE: Final = f"application/json;as=Table;v=v1;g=meta.k8s.io,{_JSON}"
_WATCH_GRACE_S: Final = 15.0
MAX_WRITES_PER_NAMESPACE: Final = 32
_PAGE_SHRINK_FACTOR: Final = 4


class PropagationPolicy(StrEnum):
    """The garbage collection policy for a deleted object's dependents."""

    BACKGROUND = "Background"
    FOREGROUND = "Foreground"
    ORPHAN = "Orphan"


class ListOptions(TypedDict, total=False):
    namespace: str
    label_selector: str | None
    field_selector: str | None
    search: Sequence[str]
    limit: int
    allow_filtered: bool


class WriteOptions(TypedDict, total=False):
    """The keyword arguments of `_write`, which all create, update and patch methods accept."""

    subresource: str | None
    dry_run: bool
    field_manager: str | None
    field_validation: str | None


@dataclass(frozen=True, slots=True)
class ObjectList:
    """A consistent list of objects and the resourceVersion from which to watch.

    The objects in `unreadable` exist too. The client has named each of them in a warning.
    """

    items: list[dict[str, Any]]
    resource_version: str
    unreadable: Sequence[UnreadableObject] = ()
    is_searched: bool = False
    """Whether the server has applied `search`."""


class Client:
    """An API client, used as an async context manager. Failed requests always raise KubeError.

    `namespace` is empty for cluster-scoped resources and for lists across all namespaces. Methods that take an
    object read the namespace and name from its metadata.

    Writes to one namespace can use only a few of the `connections`. Admission can hold up a tenant's objects, and
    that must leave connections for other namespaces and for the Lease.
    """

    def __init__(
        self,
        config: ClientConfig | ConfigLoader | TransportFactory,
        *,
        field_manager: str = "dns-api",
        connections: int = 128,
        timeout_s: float = 30.0,
        warn: WarningHandler | None = None,
    ) -> None:
        self._config = config
        self._field_manager = field_manager
        self._connections = connections
        self._write_limits: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        self._timeout_s = timeout_s
        self._warn = warn
        self._transport: Transport | None = None
        self._loaded: ClientConfig | None = None
        self._caches: dict[tuple[str, str], list[UnseenWrites]] = {}
        self._batches = BatchQueue(self._post_batch)
        self.failure_log = FailureLog()
        self.message: str | None = None
        """The reason for this client's requests, for the server's audit log. Set it before the client is opened."""

    async def __aenter__(self) -> Self:
        if self._transport is not None:
            raise RuntimeError("the client is already open")
        self._transport = await self._create_transport()
        return self

    async def _create_transport(self) -> Transport:
        agent = self._field_manager + (MESSAGE_MARK + quote(self.message, safe=" /:#@,") if self.message else "")
        if isinstance(self._config, TransportFactory):
            return self._config.create(agent, self._warn)
        config = self._loaded = self._config if isinstance(self._config, ClientConfig) else await self._config()
        return HttpTransport(config, connections=self._connections, user_agent=agent, warn=self._warn)

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if self._transport is not None:
            await self._batches.close()
            await self._transport.close()
            self._transport = None

    def for_user(self, *, token: str | None = None, headers: Sequence[tuple[str, str]] = ()) -> Client:
        """Return an unopened client for the same server, with another bearer token or with impersonation headers.

        A token replaces this client's certificate and impersonation too. Without one, see `assert_can_impersonate`.
        """
        if self._loaded is None:
            raise RuntimeError("the client has not been opened over HTTP")
        config = replace(self._loaded, headers=tuple(headers))
        if token is None:
            self.assert_can_impersonate()
        else:
            own = config_with_token(config.url, token)
            config = replace(
                config, authorization=own.authorization, certificate_context=own.certificate_context, renew=own.renew
            )
        return Client(config, field_manager=self._field_manager, timeout_s=self._timeout_s, warn=self._warn)

    def assert_can_impersonate(self) -> None:
        """Raise ConfigError if the open client impersonates a user. Replacing that user would lift its restrictions."""
        if self._loaded is not None and self._loaded.headers:
            raise errors.ConfigError(
                "the kubeconfig's user has the field 'as', so single sign-on cannot impersonate other users; "
                "remove the field or select another context"
            )

    @property
    def url(self) -> str:
        return self._require_transport().base_url

    @property
    def accepts_batches(self) -> bool:
        """Whether the writes in a `batching` block share requests. It is known after the first response."""
        return self._require_transport().accepts_batches

    @property
    def ssl_context(self) -> ssl.SSLContext | None:
        """The context that verifies the API server, or None if it uses the system's roots or no TLS."""
        return self._require_transport().ssl_context

    @contextmanager
    def reporting_writes(self, ref: ResourceRef, cache: UnseenWrites) -> Iterator[None]:
        """During the block, tell `cache` of each write to a resource, in any API version. Then end its waits."""
        caches = self._caches.setdefault((ref.group, ref.plural), [])
        caches.append(cache)
        try:
            yield
        finally:
            caches.remove(cache)
            cache.release(cache.snapshot())

    async def get_raw(self, path: str, *, accept: str | None = None) -> dict[str, Any]:
        """GET a non-resource path such as `/version`. Raises ResourceNotServed on 404."""
        return await self._send("GET", path, {}, accept=accept)

    async def get_text(self, path: str) -> str:
        """GET a path that returns plain text, such as a pod's proxied metrics."""
        body = await self._request("GET", path, {}, accept="*/*")
        return body.decode(errors="replace")

    async def get(
        self, ref: ResourceRef, *, name: str, namespace: str = "", subresource: str | None = None
    ) -> dict[str, Any]:
        """Get an object. Raises NotFound or Unreadable."""
        return await self._send("GET", ref.path(namespace, name, subresource), {})

    async def list(self, ref: ResourceRef, **options: Unpack[ListOptions]) -> ObjectList:
        """List all objects in pages of `limit`. Raises Gone if the continue token expires."""
        items: list[dict[str, Any]] = []
        unreadable: list[UnreadableObject] = []
        version, is_searched = "", False
        async for page in self.list_pages(ref, **options):
            items += page.items
            unreadable += page.unreadable
            version, is_searched = page.resource_version, page.is_searched
        return ObjectList(items, version, unreadable, is_searched)

    async def list_pages(
        self,
        ref: ResourceRef,
        *,
        namespace: str = "",
        label_selector: str | None = None,
        field_selector: str | None = None,
        search: Sequence[str] = (),
        limit: int = 500,
        allow_filtered: bool = False,
    ) -> AsyncGenerator[ObjectList]:
        """Yield the pages of a list, always at least one.

        A list of all namespaces that has only the user's raises Forbidden, as it does in Kubernetes, unless
        `allow_filtered` is set. A backup or a safety check would otherwise take it for complete.

        With `search`, a server may leave out the objects whose JSON, in lowercase, contains none of these texts.

        A page has at most `limit` objects, and fewer if they would exceed MAX_PAGE_BYTES. The API cannot limit a page by
        size, so an oversized one is abandoned and requested again with fewer objects. A `limit` of 0 disables pagination.
        """
        path = ref.path(namespace)
        query = _build_query(labelSelector=label_selector, fieldSelector=field_selector)
        if search:
            query[SEARCH_PARAMETER] = "\n".join(search)
        page_limit = limit
        while True:
            if limit:
                query["limit"] = str(page_limit)
            try:
                body = await self._request("GET", path, query, max_bytes=MAX_PAGE_BYTES if page_limit > 1 else None)
            except ResponseTooLarge:
                page_limit = max(page_limit // _PAGE_SHRINK_FACTOR, 1)
                continue
            page, token = self._decode_page(ref, body, allow_filtered=allow_filtered)
            yield page
            if not token:
                return
            query["continue"] = token
            if len(body) < MAX_PAGE_BYTES // _PAGE_SHRINK_FACTOR:
                page_limit = min(page_limit * 2, limit)
            del body, page  # Otherwise they stay in memory while the next page is read and decoded.

    def _decode_page(self, ref: ResourceRef, body: bytes, *, allow_filtered: bool) -> tuple[ObjectList, str | None]:
        """Return a list page and its continue token."""
        response = _decode_response(body)
        metadata = response.value["metadata"]
        if FILTERED_FIELD in metadata and not allow_filtered:
            raise errors.Forbidden(metadata[FILTERED_FIELD], code=403)
        items = response.value.get("items") or []
        unreadable = []
        if not response.intact:
            salvaged = [self._salvage(ref.kind, item) for item in items]
            items = [item for item in salvaged if not isinstance(item, UnreadableObject)]
            unreadable = [item for item in salvaged if isinstance(item, UnreadableObject)]
        page = ObjectList(items, metadata["resourceVersion"], unreadable, SEARCH_PARAMETER in metadata)
        return page, metadata.get("continue")

    def _salvage(self, kind: str, obj: Any) -> Any:
        """Return what can be read of an object, and name the object in a warning if that is not all of it."""
        try:
            if isinstance(obj, dict) and obj.get("kind") == "Table":  # Each row has the metadata of its object.
                rows = [{**row, "object": self._salvage(kind, row.get("object"))} for row in obj.get("rows") or ()]
                return {**obj, "rows": rows}
            salvaged = salvage(obj)
            if salvaged is obj:
                return obj
            key = ObjectKey.parse(salvaged)
        except ValueError as error:
            raise Unavailable(f"the response cannot be read: {UNREADABLE_REASON}") from error
        if isinstance(salvaged, UnreadableObject):
            warning = f"{kind} {key} is skipped: {UNREADABLE_REASON}. Correct or delete it."
        else:
            warning = f"metadata.managedFields of {kind} {key} is ignored: {UNREADABLE_REASON}. Set it to [{{}}]."
        self._require_transport().warn(warning)
        return salvaged

    async def get_table(
        self,
        ref: ResourceRef,
        *,
        namespace: str = "",
        name: str = "",
        label_selector: str | None = None,
    ) -> dict[str, Any]:
        """Get an object or collection as a meta.k8s.io/v1 Table. Servers without Table support return it as is."""
        query = _build_query(labelSelector=label_selector)
        response = _decode_response(await self._request("GET", ref.path(namespace, name), query, accept=_TABLE))
        table: dict[str, Any] = response.value if response.intact else self._salvage(ref.kind, response.value)
        return table

    async def create(self, ref: ResourceRef, obj: ReadOnlyManifest, **options: Unpack[WriteOptions]) -> dict[str, Any]:
        """Create an object. Raises AlreadyExists, Invalid, Forbidden or TooLarge, or NotFound for a missing namespace."""
        metadata = obj["metadata"]
        return await self._write(
            "POST", _JSON, ref, obj, metadata.get("namespace") or "", metadata.get("name") or "", **options
        )

    async def update(self, ref: ResourceRef, obj: ReadOnlyManifest, **options: Unpack[WriteOptions]) -> dict[str, Any]:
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
        self,
        ref: ResourceRef,
        patch: ReadOnlyManifest,
        *,
        name: str,
        namespace: str = "",
        **options: Unpack[WriteOptions],
    ) -> dict[str, Any]:
        """Apply a JSON Merge Patch (RFC 7386). Raises Conflict if it contains a stale resourceVersion."""
        return await self._write("PATCH", _MERGE_PATCH, ref, patch, namespace, name, **options)

    async def apply(
        self,
        ref: ResourceRef,
        obj: ReadOnlyManifest,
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
        key = ObjectKey.parse(obj)
        sending = self._send("PATCH", ref.path(*key, subresource), query, obj, _APPLY_PATCH)
        return await (sending if dry_run else self._track(sending, ref, key, Method.UPDATE))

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
        sending = self._send("DELETE", ref.path(namespace, name), {}, options, _JSON)
        return await (sending if dry_run else self._track(sending, ref, ObjectKey(namespace, name), Method.DELETE))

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
        repair = partial(self._salvage, ref.kind)
        open_stream = partial(
            self._require_transport().stream,
            ref.path(namespace),
            query,
            timeout_s=limit_s,
            idle_timeout_s=idle_timeout_s or limit_s,
            accept=_TABLE if as_table else None,
        )
        async with AsyncExitStack() as stack:
            chunks = await retry_throttled("GET", lambda: stack.enter_async_context(open_stream()))
            if on_open is not None:
                on_open()
            async for chunk in chunks:
                lines = splitter.feed(chunk)
                for number, line in enumerate(lines, 1):
                    yield parse_watch_event(line, repair, has_more=number < len(lines))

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
        is_creation = method == "POST" and not subresource
        path = ref.path(namespace) if is_creation else ref.path(namespace, name, subresource)
        sending = self._send(method, path, query, body, media_type)
        if dry_run:
            return await sending
        return await self._track(
            sending, ref, ObjectKey(namespace, name), Method.CREATE if is_creation else Method.UPDATE
        )

    async def _track(
        self, sending: Awaitable[dict[str, Any]], ref: ResourceRef, key: ObjectKey, method: Method
    ) -> dict[str, Any]:
        """Await a write, and report its outcome to the open journals and to the informers."""
        try:
            response = await sending
        except BaseException as error:
            note_write(ref, key, method, error)
            raise
        note_write(ref, key, method)
        for cache in self._caches.get((ref.group, ref.plural), ()):
            cache.expect(Write.parse(key, response, is_delete=method is Method.DELETE))
        return response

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
        response = _decode_response(await self._request(method, path, query, body, media_type, accept))
        obj: dict[str, Any] = response.value
        if response.intact:
            return obj
        kind = str(obj.get("kind") or "object")
        salvaged: dict[str, Any] = self._salvage(kind, obj)
        if isinstance(salvaged, UnreadableObject) and method != "DELETE":
            raise Unreadable(f"{kind} {ObjectKey.parse(salvaged)} cannot be read: {UNREADABLE_REASON}. Delete it.")
        return salvaged

    async def _request(
        self,
        method: str,
        path: str,
        query: Mapping[str, str],
        body: object = None,
        media_type: str | None = None,
        accept: str | None = None,
        *,
        max_bytes: int | None = None,
    ) -> bytes:
        # Each attempt is fenced by the transport. It also takes its own place in the write limit, so that throttled
        # writes do not block the Lease of their namespace while they wait.
        async def send() -> bytes:
            if media_type is not None and is_batching() and self.accepts_batches:
                return await self._send_in_batch(BatchedWrite(method, path, query, media_type, dump_json(body)))
            async with self._write_limit(method, path):
                return await self._require_transport().request(
                    method,
                    path,
                    query,
                    timeout_s=self._timeout_s,
                    body=None if media_type is None else dump_json(body),
                    media_type=media_type,
                    accept=accept,
                    max_bytes=max_bytes,
                )

        return await retry_throttled(method, send)

    async def _send_in_batch(self, write: BatchedWrite) -> bytes:
        response = await self._batches.send(write)
        for warning in response.warnings:
            self._require_transport().warn(warning)
        if response.code >= HTTPStatus.MULTIPLE_CHOICES:
            raise errors.from_response(response.code, response.body)
        return response.body

    async def _post_batch(self, body: bytes) -> bytes:
        return await self._require_transport().request(
            "POST", BATCH_PATH, {}, timeout_s=self._timeout_s, body=body, media_type=BATCH_MEDIA_TYPE
        )

    def _write_limit(self, method: str, path: str) -> AbstractAsyncContextManager[object]:
        namespace = path.partition("/namespaces/")[2].partition("/")[0]
        if method == "GET" or not namespace:
            return nullcontext()
        return self._write_limits.setdefault(namespace, asyncio.Semaphore(MAX_WRITES_PER_NAMESPACE))

    def _require_transport(self) -> Transport:
        if self._transport is None:
            raise RuntimeError("the client is not open: use it inside `async with`")
        return self._transport


def _build_query(**parameters: str | None) -> dict[str, str]:
    return {name: value for name, value in parameters.items() if value is not None}


def _decode_response(body: bytes) -> Document:
    try:
        response = decode_document(body)
    except ValueError as error:
        raise Unavailable(f"response is not valid JSON: {body[:60]!r}") from error
    if not isinstance(response.value, dict):
        raise Unavailable(f"response must be a JSON object, got {type(response.value).__name__}")
    return response
