"""The watch stream as values: newline-delimited JSON in, `WatchEvent`s out.

Turns in-stream ERROR events into the error tree. Never reconnects and remembers no resourceVersion.

What the log says of requests that fail again and again: once when it begins, rarely while it lasts, once when it is over.

Owns when a failure is news. All who use one client share it: when the API server does not answer at all, one of them says so for all.

Typed verbs of one API server over one pooled session; manifests are plain dicts.

Owns media types, query parameters, paging and decoding. Never caches, never retries, never interprets a manifest.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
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
    """What happened to the object of an event."""

    ADDED = "ADDED"
    MODIFIED = "MODIFIED"
    DELETED = "DELETED"
    BOOKMARK = "BOOKMARK"


@dataclass(frozen=True, slots=True)
class WatchEvent:
    """One change; for BOOKMARK only `metadata.resourceVersion` of the object has a meaning."""

    type: WatchEventType
    object: dict[str, Any]

    @property
    def resource_version(self) -> str:
        """Where a next watch may go on from."""
        return str(self.object["metadata"]["resourceVersion"])


class LineSplitter:
    """Cuts a byte stream into lines, in time linear to its length."""

    def __init__(self, limit_bytes: int = MAX_WATCH_LINE_BYTES) -> None:
        self._limit_bytes = limit_bytes
        self._pending: list[bytes] = []
        self._pending_bytes = 0

    def feed(self, chunk: bytes) -> list[bytes]:
        """The lines that `chunk` completes, without their newline and without empty ones.

        Raises Unavailable when an unfinished line passes the limit.
        """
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
            raise Unavailable(f"watch: an event passes {self._limit_bytes} bytes")


_EVENT_TYPES: Final[Mapping[str, WatchEventType]] = {kind.value: kind for kind in WatchEventType}


def parse_watch_event(line: bytes) -> WatchEvent:
    """One line of a watch stream. Raises the KubeError of an ERROR event, and Unavailable for what is no event."""
    try:
        event = parse_json(line)
        name, obj = event["type"], event["object"]
        if (kind := _EVENT_TYPES.get(name)) is not None:
            obj["metadata"]["resourceVersion"]  # every event of ours needs it; its absence is a broken stream
            return WatchEvent(kind, obj)
    except (ValueError, LookupError, TypeError) as error:
        raise Unavailable(f"watch: found {line[:120]!r}, an event is required") from error
    if name == "ERROR" and isinstance(obj, dict):
        raise errors.from_status(obj)
    raise Unavailable(f"watch: found {line[:120]!r}, allowed event types are {', '.join(_EVENT_TYPES)} and ERROR")


FAILURE_LOG_REPEAT_S: Final = 600.0
"""After so long the same failure is told once more."""
FAILURE_LOG_DEBOUNCE_S: Final = 10.0
"""A failure that comes back sooner, after it was over, is not told another time."""
_UNREACHABLE_KEY: Final = "the API server"


class FailureLog:
    """Failures that have been told, by what they are about."""

    def __init__(self) -> None:
        self._logged_at: dict[str, float] = {}
        self._active: set[str] = set()

    def record_failure(
        self, log: FilteringBoundLogger, message: str, resource: str, error: KubeError, **fields: Any
    ) -> str:
        """Log a failure, as a warning when it is news; returns what it is known by, for `over`."""
        unreachable = isinstance(error, Unavailable) and not error.code
        failure_key = _UNREACHABLE_KEY if unreachable else f"{resource} {type(error).__name__}"
        emit = log.warning if self._should_warn(failure_key) else log.debug
        emit(message, error=type(error).__name__, message=error.message, **fields)
        return failure_key

    def record_recovery(self, log: FilteringBoundLogger, failure_key: str) -> None:
        """Log that what had failed works again, once."""
        if failure_key in self._active:
            self._active.remove(failure_key)
            log.info("the api answers again")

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
    """What happens to the objects that a deleted one owns."""

    BACKGROUND = "Background"
    FOREGROUND = "Foreground"
    ORPHAN = "Orphan"


class PatchOptions(TypedDict, total=False):
    """What a patch may be sent with: to which subresource, whether it is stored, by whom, and how strictly fields are looked at."""

    subresource: str | None
    dry_run: bool
    field_manager: str | None
    field_validation: str | None


@dataclass(frozen=True, slots=True)
class ObjectList:
    """Objects of one consistent listing; `resource_version` is where a watch goes on from."""

    items: list[dict[str, Any]]
    resource_version: str


class Client:
    """Async context manager; every method raises KubeError and nothing else when a request fails.

    `namespace` is empty for cluster-scoped resources and for lists over all namespaces. Where a manifest is sent,
    namespace and name come from its metadata. `dry_run` lets the server do everything but store.
    """

    def __init__(
        self,
        config: ClientConfig | ConfigLoader,
        *,
        field_manager: str = "dns-api",
        connections: int = 64,
        timeout_s: float = 30.0,
        warn: WarningHandler | None = None,
    ) -> None:
        self._config = config
        self._field_manager = field_manager
        self._connections = connections
        self._timeout_s = timeout_s
        self._warn = warn
        self._transport: Transport | None = None
        self.failure_log = FailureLog()
        """What has been told of requests that fail; all who use this client share it."""

    async def __aenter__(self) -> Self:
        if self._transport is not None:
            raise RuntimeError("the client is open already")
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

    async def get_raw(self, path: str, *, accept: str | None = None) -> dict[str, Any]:
        """The JSON answer to a GET of any path: discovery, `/version`. Raises ResourceNotServed when there is none."""
        return await self._send("GET", path, {}, accept=accept)

    async def get(
        self, ref: ResourceRef, *, name: str, namespace: str = "", subresource: str | None = None
    ) -> dict[str, Any]:
        """The object as the server has it now. Raises NotFound."""
        return await self._send("GET", ref.path(namespace, name, subresource), {})

    async def list(
        self,
        ref: ResourceRef,
        *,
        namespace: str = "",
        label_selector: str | None = None,
        field_selector: str | None = None,
        limit: int = 500,
    ) -> ObjectList:
        """All objects, fetched in pages of `limit`. Raises Gone when the listing expired between two pages."""
        items: list[dict[str, Any]] = []
        version = ""
        async for page in self.list_pages(
            ref, namespace=namespace, label_selector=label_selector, field_selector=field_selector, limit=limit
        ):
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
        """The pages of one consistent listing, at least one. `limit` 0 asks for a single page."""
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
        """One object, or a whole collection, as the server prints it: a `Table` of meta.k8s.io/v1.

        A server that cannot print the resource answers with the object or list itself.
        """
        query = _build_query(labelSelector=label_selector, fieldSelector=field_selector)
        return await self._send("GET", ref.path(namespace, name), query, accept=_TABLE)

    async def create(
        self,
        ref: ResourceRef,
        obj: Manifest,
        *,
        namespace: str | None = None,
        subresource: str | None = None,
        dry_run: bool = False,
        field_manager: str | None = None,
        field_validation: str | None = None,
    ) -> dict[str, Any]:
        """The created object. Raises AlreadyExists, Invalid, Forbidden, TooLarge; NotFound for a missing namespace."""
        metadata = obj["metadata"]
        target_namespace = metadata.get("namespace") or "" if namespace is None else namespace
        name = metadata["name"] if subresource else ""
        path = ref.path(target_namespace, name, subresource)
        return await self._send(
            "POST", path, self._build_write_query(dry_run, field_manager, field_validation), obj, _JSON
        )

    async def update(
        self,
        ref: ResourceRef,
        obj: Manifest,
        *,
        subresource: str | None = None,
        dry_run: bool = False,
        field_manager: str | None = None,
        field_validation: str | None = None,
    ) -> dict[str, Any]:
        """The object after replacement. Raises Conflict when `metadata.resourceVersion` is set and stale; NotFound."""
        path = ref.path(*ObjectKey.parse(obj), subresource)
        return await self._send(
            "PUT", path, self._build_write_query(dry_run, field_manager, field_validation), obj, _JSON
        )

    async def patch_json(
        self,
        ref: ResourceRef,
        ops: Sequence[Mapping[str, Any]],
        *,
        name: str,
        namespace: str = "",
        **options: Unpack[PatchOptions],
    ) -> dict[str, Any]:
        """The object after the operations of RFC 6902. Raises Invalid when a `test` operation fails."""
        return await self._patch(_JSON_PATCH, ref, ops, namespace, name, **options)

    async def patch_merge(
        self, ref: ResourceRef, patch: Manifest, *, name: str, namespace: str = "", **options: Unpack[PatchOptions]
    ) -> dict[str, Any]:
        """The object after the merge patch (RFC 7386). Raises Conflict when the patch holds a stale resourceVersion."""
        return await self._patch(_MERGE_PATCH, ref, patch, namespace, name, **options)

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
        """The object after server-side apply as `manager`; created when missing, save through a subresource.

        Raises Conflict with one cause for each field that another manager owns, unless `force` takes them over.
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
        """The object while finalizers hold it, else a Status. Raises NotFound; Conflict when a precondition fails."""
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
        """Changes after `resource_version`, until the server ends the watch, at the latest after `timeout_s`.

        `opened` is called once the server has accepted the watch. With `as_table` the objects of events are Tables, as
        those of `table`. Raises Gone when the version has left the history, by status or in the stream; Unavailable when
        the connection breaks or stays silent for `idle_timeout_s`. Wrap it in `contextlib.aclosing` when leaving early.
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

    async def _patch(
        self,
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
        return await self._send("PATCH", ref.path(namespace, name, subresource), query, body, media_type)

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
        raise Unavailable(f"found an answer that begins {body[:60]!r}, JSON is required") from error
    if not isinstance(response, dict):
        raise Unavailable(f"found an answer that is a JSON {type(response).__name__}, an object is required")
    return response
