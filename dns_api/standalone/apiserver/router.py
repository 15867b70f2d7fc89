"""Request routing, discovery endpoints and translation of exceptions into Status responses."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, cast
from urllib.parse import unquote

import orjson
import structlog
from aiohttp import HttpVersion11, web

from dns_api.standalone import discovery
from dns_api.standalone.apiserver.batch import parse_batch, run_batch
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.handlers import ResourceHandlers, View
from dns_api.standalone.apiserver.name_servers import NameServerAccess
from dns_api.standalone.apiserver.request import ApiRequest, RequestTarget, UserInfo
from dns_api.standalone.apiserver.response import Response, Stream, build_error_response, send_stream, to_http
from dns_api.standalone.apiserver.roles import describe_roles, may_read_path
from dns_api.standalone.apiserver.users import Caller, OpenRequests, authenticate_token, impersonate
from dns_api.standalone.apiserver.virtual import VirtualResources
from dns_api.standalone.openapi import swagger, v3
from dns_api.standalone.registry import Registry
from dns_api.standalone.resource import JsonObject, Resource
from dns_api.standalone.status import (
    ApiError,
    bad_request,
    internal_error,
    method_not_allowed,
    not_acceptable,
    path_not_found,
    too_large,
    unavailable,
)
from dns_api.standalone.store.errors import CommitError, ObjectTooLargeError
from dns_api.standalone.store.record import Record
from lib.kube.batch import BATCH_PATH


@dataclass(frozen=True, slots=True)
class ResourcePath:
    """A parsed path below `/api/VERSION` or `/apis/GROUP/VERSION`; absent parts are ""."""

    group: str
    version: str
    plural: str
    namespace: str = ""
    name: str = ""
    subresource: str = ""


def parse_path(raw_path: str) -> ResourcePath | None:
    """Parse a percent-encoded URL path. Return None if it is not a resource path."""
    segments = [unquote(segment) for segment in raw_path.strip("/").split("/")]
    if segments[0] == "api":
        group, rest = "", segments[1:]
    elif segments[0] == "apis" and len(segments) > 1:
        group, rest = segments[1], segments[2:]
    else:
        return None
    if len(rest) < 2 or "" in rest:
        return None
    version, *rest = rest
    if rest[0] == "namespaces" and len(rest) > 2 and not (len(rest) == 3 and rest[2] in ("status", "finalize")):
        namespace, rest = rest[1], rest[2:]
    else:
        namespace = ""
    if len(rest) > 3:
        return None
    plural, name, subresource = (*rest, "", "")[:3]
    return ResourcePath(group, version, plural, namespace, name, subresource)


JSON = "application/json"
TEXT = "text/plain"
AGGREGATED = "as=APIGroupDiscoveryList"

_HEALTH_PATHS = ("/healthz", "/livez", "/readyz")
_STATIC_ROUTES: dict[str, Callable[[Sequence[Resource]], dict[str, Any]]] = {
    "/": lambda _: {"paths": sorted([*_HEALTH_PATHS, *_STATIC_ROUTES])},
    "/api": discovery.build_api_versions,
    "/apis": discovery.build_group_list,
    "/openapi/v3": v3.v3_index,
    "/version": lambda _: discovery.version_info(),
}


@dataclass(frozen=True, slots=True)
class DiscoveryDocument:
    """An encoded document and its media type."""

    content: bytes
    content_type: str = JSON


class DiscoveryCache:
    """A cache of discovery and OpenAPI documents, invalidated when the registry changes."""

    def __init__(self, registry: Registry) -> None:
        self._registry = registry
        self._generation = -1
        self._cache: dict[tuple[str, str], DiscoveryDocument] = {}

    def find(self, path: str, accept: str) -> DiscoveryDocument | None:
        """Return the document at `path` in an accepted media type, or None if the path is unknown."""
        if self._generation != self._registry.generation:
            self._cache.clear()
            self._generation = self._registry.generation
        path = path.rstrip("/") or "/"
        media_type = _negotiate_media_type(path, accept)
        document = self._cache.get((path, media_type))
        if document is None:
            document = _build_document(path, media_type, self._registry.resources())
            if document is not None:  # Caching unknown paths would let the cache grow without limit.
                self._cache[path, media_type] = document
        return document


def _negotiate_media_type(path: str, accept: str) -> str:
    if (
        path in ("/api", "/apis")
        and AGGREGATED in accept
        and "v=v2;" in f"{accept.replace(' ', '').replace(',', ';')};"
    ):
        return discovery.AGGREGATED_CONTENT_TYPE
    if path == "/openapi/v2":
        if swagger.ACCEPT not in accept:
            raise not_acceptable([swagger.ACCEPT])
        return swagger.CONTENT_TYPE
    return TEXT if path in _HEALTH_PATHS else JSON


def _build_document(path: str, media_type: str, resources: Sequence[Resource]) -> DiscoveryDocument | None:
    if media_type == TEXT:
        return DiscoveryDocument(b"ok", media_type)
    if media_type == swagger.CONTENT_TYPE:
        return DiscoveryDocument(swagger.v2_protobuf(resources), media_type)
    if media_type == discovery.AGGREGATED_CONTENT_TYPE:
        return DiscoveryDocument(
            orjson.dumps(discovery.build_aggregated_discovery(resources, core=path == "/api")), media_type
        )
    content = (
        _STATIC_ROUTES[path](resources) if path in _STATIC_ROUTES else _build_group_version_document(path, resources)
    )
    return None if content is None else DiscoveryDocument(orjson.dumps(content))


def _build_group_version_document(path: str, resources: Sequence[Resource]) -> dict[str, Any] | None:
    match path.removeprefix("/").split("/"):
        case ["api", version]:
            return discovery.build_resource_list(resources, version)
        case ["apis", group]:
            return discovery.build_api_group(resources, group)
        case ["apis", group, version]:
            return discovery.build_resource_list(resources, f"{group}/{version}")
        case ["openapi", "v3", "api", version]:
            return v3.v3_document(version, resources)
        case ["openapi", "v3", "apis", group, version]:
            return v3.v3_document(f"{group}/{version}", resources)
    return None


log = structlog.get_logger()

MAX_BODY_BYTES = 3 * 1024 * 1024

type MarkStale = Callable[[JsonObject], None]
"""Edits a copy of an object, to withdraw the claims that hold only while its status can be updated."""


class Router:
    """The top-level HTTP handler. `authenticate` checks the owner's token before the body is read, or raises ApiError."""

    def __init__(
        self, api: ApiContext, authenticate: Callable[[web.BaseRequest], None], virtual_resources: VirtualResources
    ) -> None:
        self._registry = api.registry
        self._store = api.store
        self._documents = DiscoveryCache(api.registry)
        self._handlers = ResourceHandlers(api, virtual_resources)
        api.store.add_listener(self._handlers.on_event)
        self._authenticate = authenticate
        self.name_servers = NameServerAccess(api.store)
        self._open_requests = OpenRequests(api.store)
        self.stale_markers: dict[tuple[str, str], MarkStale] = {}
        """By (group, plural). They apply to the reads of HTTP clients while the store cannot write."""

    def close(self) -> None:
        """Close all open watches."""
        self._handlers.close()

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        """Handle an HTTP request, converting errors to Status responses."""
        try:
            return await self._route(request)
        except ConnectionError:
            raise
        except Exception as error:  # noqa: BLE001 - clients expect a Status even for unexpected errors
            return to_http(build_error_response(_to_api_error(error, request.method, request.path)))

    async def call(self, request: ApiRequest) -> Response | Stream:
        """Handle a request of this process, which needs no credentials. Errors become Status responses."""
        try:
            if len(request.body) > MAX_BODY_BYTES:
                raise _body_too_large()
            return await self._serve(request, self._find_target(request.path))
        except Exception as error:  # noqa: BLE001 - clients expect a Status even for unexpected errors
            return build_error_response(_to_api_error(error, request.method, request.path))

    async def _route(self, request: web.BaseRequest) -> web.StreamResponse:
        server = self.name_servers.authenticate(request)
        caller = self._identify(request) if server is None else Caller(UserInfo(server.name), (server.secret,))
        with self._open_requests.until_revoked(caller, request):
            target = self._find_target(request.rel_url.raw_path)
            if server is None:
                await _send_continue(request)
            else:
                await self.name_servers.authorize(server, request, target)
            if (request.method, request.rel_url.raw_path) == ("POST", BATCH_PATH):
                return await self._serve_batch(request, caller)
            return await self._serve_http(request, target, caller.user)

    async def _serve_batch(self, request: web.BaseRequest, caller: Caller) -> web.StreamResponse:
        writes = parse_batch(await request.read(), request.headers.get("User-Agent", ""), caller.user)
        with self._open_requests.counting(caller, len(writes[1:])):  # The batch itself is already counted.
            return await send_stream(request, await run_batch(writes, self._serve_batched))

    async def _serve_batched(self, request: ApiRequest) -> Response:
        """Handle one write of a batch. Errors become Status responses."""
        try:
            target = self._find_target(request.path)
            if target is None or not (target.name or request.method == "POST"):
                raise bad_request("each write in a batch must be for a single object")
            return cast(Response, await self._serve(request, target))  # Only collections are streamed.
        except Exception as error:  # noqa: BLE001 - clients expect a Status even for unexpected errors
            return build_error_response(_to_api_error(error, request.method, request.path))

    def _identify(self, request: web.BaseRequest) -> Caller:
        if caller := authenticate_token(self._store, request):
            return caller
        self._authenticate(request)
        return impersonate(self._store, request)

    def _find_target(self, raw_path: str) -> RequestTarget | None:
        """Return None if the path is not that of a resource. Raises ApiError 404."""
        path = parse_path(raw_path)
        resource = None if path is None else self._registry.lookup(path.group, path.version, path.plural)
        if path is None or resource is None:
            return None
        _check_path(path, resource)
        return RequestTarget(resource, path.namespace, path.name, path.subresource)

    async def _serve_http(
        self, request: web.BaseRequest, target: RequestTarget | None, user: UserInfo
    ) -> web.StreamResponse:
        needs_body = target is not None and request.method != "GET"
        received = ApiRequest(
            method=request.method,
            path=request.rel_url.raw_path,
            query=request.query,
            body=await request.read() if needs_body else b"",
            content_type=request.content_type if needs_body else "",
            accept=request.headers.get("Accept", ""),
            user_agent=request.headers.get("User-Agent", ""),
            user=user,
        )
        response = await self._serve(received, target, await self._find_view(request.method, target))
        return await send_stream(request, response) if isinstance(response, Stream) else to_http(response)

    async def _find_view(self, method: str, target: RequestTarget | None) -> View | None:
        if target is None or method != "GET":
            return None
        mark = self.stale_markers.get(target.resource.storage_key)
        if mark is None or not await self._store.find_write_problem():
            return None
        return partial(_mark_stale, mark)

    async def _serve(
        self, request: ApiRequest, target: RequestTarget | None, view: View | None = None
    ) -> Response | Stream:
        if target is not None:
            return await self._handlers.dispatch(request, target, view)
        path = unquote(request.path)
        if not may_read_path(request.user, path):
            denied = f'User "{request.user.name}" cannot {request.method.lower()} path "{path}"'
            raise ApiError(403, "Forbidden", f"{denied}: {describe_roles(request.user)}")
        if path == "/readyz" and (problem := await self._store.find_write_problem()):
            raise unavailable(f"changes cannot be saved: {problem}")
        document = self._documents.find(path, request.accept)
        if document is None:
            raise path_not_found()
        if request.method not in ("GET", "HEAD"):
            raise method_not_allowed()
        return Response(200, document.content, document.content_type)


def _mark_stale(mark: MarkStale, record: Record) -> Record:
    obj = record.object()
    mark(obj)
    return replace(record, body=orjson.dumps(obj))


def _to_api_error(error: Exception, method: str, path: str) -> ApiError:
    """Translate the failure of a request, and log it if it is unexpected."""
    if isinstance(error, ApiError):
        return error
    if isinstance(error, ObjectTooLargeError):
        return too_large(f"etcdserver: request is too large: {error}")
    if isinstance(error, CommitError):
        return internal_error(str(error))
    if isinstance(error, web.HTTPRequestEntityTooLarge):
        return _body_too_large()
    if _is_recursion_error(error):
        return bad_request("the body of the request is nested too deeply")
    log.error("request failed", method=method, path=path, exc_info=error)
    return internal_error(f"{type(error).__name__}: {error}")


def _body_too_large() -> ApiError:
    return too_large(f"Request entity too large: limit is {MAX_BODY_BYTES}")


def _is_recursion_error(error: Exception) -> bool:
    """Return whether the error means excessive nesting, which orjson reports as a TypeError."""
    return isinstance(error, RecursionError) or (type(error) is TypeError and str(error) == "Recursion limit reached")


async def _send_continue(request: web.BaseRequest) -> None:
    """Respond to `Expect: 100-continue` (RFC 9110 section 10.1.1). Some clients wait indefinitely otherwise."""
    if request.headers.get("Expect", "").lower() == "100-continue" and request.version == HttpVersion11:
        await request.writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        request.writer.output_size = 0  # The interim response does not count towards the final one.


def _check_path(path: ResourcePath, resource: Resource) -> None:
    """Raise ApiError 404 if the path has the wrong scope or an unknown subresource."""
    unexpected_namespace = path.namespace and not resource.namespaced
    missing_namespace = path.name and resource.namespaced and not path.namespace
    unknown = path.subresource and path.subresource not in resource.subresources
    if unexpected_namespace or missing_namespace or unknown:
        raise path_not_found()
