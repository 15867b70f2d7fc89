"""Request routing, discovery endpoints and translation of exceptions into Status responses."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote

import orjson
import structlog
from aiohttp import HttpVersion11, web

from standalone import discovery
from standalone.apiserver.context import ApiContext
from standalone.apiserver.handlers import ResourceHandlers, build_error_response
from standalone.apiserver.name_servers import NameServerAccess
from standalone.apiserver.request import RequestTarget
from standalone.apiserver.virtual import VirtualResources
from standalone.openapi import swagger, v3
from standalone.registry import Registry
from standalone.resource import Resource
from standalone.status import (
    ApiError,
    bad_request,
    internal_error,
    method_not_allowed,
    not_acceptable,
    path_not_found,
    too_large,
    unavailable,
)
from standalone.store.errors import CommitError, ObjectTooLargeError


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


class Router:
    """The top-level HTTP handler. `authenticate` runs before the body is read and raises ApiError to reject."""

    def __init__(
        self, api: ApiContext, authenticate: Callable[[web.BaseRequest], None], virtual_resources: VirtualResources
    ) -> None:
        self._registry = api.registry
        self._store = api.store
        self._documents = DiscoveryCache(api.registry)
        self._handlers = ResourceHandlers(api, virtual_resources)
        api.store.add_listener(self._handlers.on_event)
        self._authenticate = authenticate
        self._name_servers = NameServerAccess(api.store)

    def close(self) -> None:
        """Close all open watches."""
        self._handlers.close()

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        """Handle a request, converting errors to Status responses."""
        try:
            return await self._route(request)
        except ApiError as error:
            return build_error_response(error)
        except ObjectTooLargeError as error:
            return build_error_response(too_large(f"etcdserver: request is too large: {error}"))
        except CommitError as error:
            return build_error_response(internal_error(str(error)))
        except web.HTTPRequestEntityTooLarge:
            return build_error_response(too_large(f"Request entity too large: limit is {MAX_BODY_BYTES}"))
        except (ConnectionError, asyncio.CancelledError):
            raise
        except Exception as error:  # Clients expect a Status even for unexpected errors.
            if _is_recursion_error(error):
                return build_error_response(bad_request("the body of the request is nested too deeply"))
            log.exception("request failed", method=request.method, path=request.path)
            return build_error_response(internal_error(f"{type(error).__name__}: {error}"))

    async def _route(self, request: web.BaseRequest) -> web.StreamResponse:
        server = self._name_servers.authenticate(request)
        if server is None:
            self._authenticate(request)
            await _send_continue(request)
            return await self._serve(request, self._find_target(request))
        with self._name_servers.until_revoked(server, request):
            target = self._find_target(request)
            await self._name_servers.authorize(server, request, target)
            return await self._serve(request, target)

    def _find_target(self, request: web.BaseRequest) -> RequestTarget | None:
        """Return None if the path is not that of a resource. Raises ApiError 404."""
        path = parse_path(request.rel_url.raw_path)
        resource = None if path is None else self._registry.lookup(path.group, path.version, path.plural)
        if path is None or resource is None:
            return None
        _check_path(path, resource)
        return RequestTarget(resource, path.namespace, path.name, path.subresource)

    async def _serve(self, request: web.BaseRequest, target: RequestTarget | None) -> web.StreamResponse:
        if target is not None:
            return await self._handlers.dispatch(request, target)
        if request.path == "/readyz" and (problem := await self._store.find_write_problem()):
            raise unavailable(f"changes cannot be saved: {problem}")
        return self._serve_document(request)

    def _serve_document(self, request: web.BaseRequest) -> web.Response:
        document = self._documents.find(request.rel_url.path, request.headers.get("Accept", ""))
        if document is None:
            raise path_not_found()
        if request.method not in ("GET", "HEAD"):
            raise method_not_allowed()
        return web.Response(body=document.content, headers={"Content-Type": document.content_type})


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
