"""Handlers for the API verbs."""

from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable
from dataclasses import dataclass, replace

import orjson

from dns_api.standalone.apiserver import delete, patch, read, roles, watch, write
from dns_api.standalone.apiserver.authors import note_user_agent
from dns_api.standalone.apiserver.context import ApiContext, WriteResult
from dns_api.standalone.apiserver.decoding import decode_json, decode_object, decode_yaml, find_duplicate_fields
from dns_api.standalone.apiserver.encoding import (
    JSON,
    ResponseFormat,
    encode_decoded,
    encode_object,
    encode_page,
    negotiate,
)
from dns_api.standalone.apiserver.kinds.resources import CUSTOM_RESOURCE_DEFINITION
from dns_api.standalone.apiserver.request import (
    ApiRequest,
    FieldValidation,
    ListOptions,
    RequestTarget,
    WriteOptions,
    parse_bool,
    parse_include_object,
    parse_list_options,
    parse_write_options,
)
from dns_api.standalone.apiserver.response import Response, Stream
from dns_api.standalone.apiserver.reviews import review_access
from dns_api.standalone.apiserver.scheduling import MAX_BATCH_BYTES, MAX_BATCH_ITEMS, SerialExecutor
from dns_api.standalone.apiserver.virtual import VirtualResources
from dns_api.standalone.resource import PatchType, Resource
from dns_api.standalone.status import ApiError, method_not_allowed
from dns_api.standalone.store.record import Event, Record

type View = Callable[[Record], Record]
"""Returns what a reader gets in place of a stored object."""


def build_write_response(resource: Resource, result: WriteResult, response_format: ResponseFormat) -> Response:
    if result.record is not None:
        content = encode_object(resource, result.record, response_format)
    elif result.obj.get("kind") == "Status":
        content = orjson.dumps(result.obj)
    else:
        content = encode_decoded(resource, result.obj, response_format)
    return Response(result.code, content, warnings=result.warnings)


@dataclass(frozen=True, slots=True)
class RequestContext:
    """A request with its target resource and negotiated response format."""

    api: ApiContext
    request: ApiRequest
    target: RequestTarget
    response_format: ResponseFormat
    view: View | None = None

    def present(self, records: list[Record]) -> list[Record]:
        return records if self.view is None else list(map(self.view, records))


_OPTION_KINDS = {"POST": "CreateOptions", "PUT": "UpdateOptions", "PATCH": "PatchOptions"}

type VerbHandler = Callable[[RequestContext], Awaitable[Response | Stream]]


class ResourceHandlers:
    """The verb handlers and open watches of an API server."""

    def __init__(self, api: ApiContext, virtual_resources: VirtualResources) -> None:
        self._api = api
        # A second queue for large requests, so that the owner and the controllers do not wait behind other users.
        self._untrusted_api = replace(api, executor=SerialExecutor())
        self._virtual_resources = virtual_resources
        self._watches: dict[watch.Watch, None] = {}  # in order of arrival
        self._object_handlers: dict[str, tuple[str, VerbHandler]] = {
            "GET": ("get", self._get),
            "PUT": ("update", self._update),
            "PATCH": ("patch", self._patch),
            "DELETE": ("delete", self._delete),
        }
        self._collection_handlers: dict[str, tuple[str, VerbHandler]] = {
            "GET": ("list", self._list),
            "POST": ("create", self._create),
            "DELETE": ("deletecollection", self._delete_collection),
        }

    def close(self) -> None:
        """End all watches, so that their connections can close."""
        for stream in list(self._watches):
            stream.subscription.close()

    def on_event(self, event: Event) -> None:
        """Close watches on resources that are no longer served after a CRD change."""
        key = event.record.key
        if (key.group, key.plural) != CUSTOM_RESOURCE_DEFINITION.storage_key:
            return
        for stream in list(self._watches):
            resource = stream.target.resource
            if self._api.registry.lookup(resource.group, resource.version, resource.plural) is None:
                stream.subscription.close()

    async def dispatch(self, request: ApiRequest, target: RequestTarget, view: View | None = None) -> Response | Stream:
        """Call the handler for the request's verb. `view` applies to the existing objects that it reads. Raises ApiError."""
        verbs = self._object_handlers if target.name else self._collection_handlers
        name, verb = verbs.get(request.method, ("", None))
        if name == "list" and parse_bool(request.query, "watch"):
            roles.authorize(request.user, "watch", target)
        else:
            roles.authorize(request.user, name or request.method.lower(), target)
        across_namespaces = target.resource.namespaced and not target.namespace
        allowed = target.resource.subresources.get(target.subresource, target.resource.verbs)
        if verb is None or name not in allowed or (across_namespaces and name != "list"):
            raise method_not_allowed()
        response_format = negotiate(request.accept, parse_include_object(request.query))
        api = self._api if request.user.is_trusted else self._untrusted_api
        note_user_agent(request.user_agent)
        return await verb(RequestContext(api, request, target, response_format, view))

    async def _get(self, context: RequestContext) -> Response:
        target, options = context.target, parse_list_options(context.request.query)
        stored = read.get(self._api, target, options)
        roles.check_stored(self._api.store, context.request.user, "get", target, stored)
        (record,) = context.present([stored])
        return Response(200, encode_object(target.resource, record, context.response_format))

    async def _list(self, context: RequestContext) -> Response | Stream:
        options, user = self._read_list_options(context, "list"), context.request.user
        if parse_bool(context.request.query, "watch"):
            return self._watch(context, options)
        page = await read.list_page(self._api, context.target, options)
        if roles.is_filtered(user, context.target):
            denied = f'User "{user.name}" cannot list resource "{context.target.resource.plural}" in all namespaces'
            page = replace(page, filtered=f"{denied}: {roles.describe_roles(user)}")
        return _build_page_response(context, replace(page, records=context.present(page.records)))

    def _read_list_options(self, context: RequestContext, verb: str) -> ListOptions:
        is_permitted = roles.build_filter(self._api.store, context.request.user, verb, context.target)
        return replace(parse_list_options(context.request.query), is_permitted=is_permitted)

    def _watch(self, context: RequestContext, options: ListOptions) -> Response | Stream:
        """Stream watch events. An expired resourceVersion is reported as an ERROR event."""
        try:
            opened = watch.start(self._api, context.target, options, context.response_format)
        except ApiError as error:
            if error.code != 410:
                raise
            return Response(200, watch.encode_error_frame(error))
        opened.initial = context.present(opened.initial)
        self._watches[opened] = None

        def release() -> None:
            del self._watches[opened]
            opened.close()

        return Stream(opened.chunks(), release)

    async def _create(self, context: RequestContext) -> Response:
        obj, options = await self._read_object(context), await self._read_write_options(context)
        if virtual := self._virtual_resources.get((context.target.resource.api_version, context.target.resource.kind)):
            result = await context.api.executor.run(
                options.body_bytes, lambda: virtual.create(context.api, context.target, obj, options)
            )
            if context.request.user.is_limited:
                result.obj["status"] = review_access(self._api, context.request.user, result.obj)
        else:
            result = await write.create_object(context.api, context.target, obj, options, context.request.user)
        return build_write_response(context.target.resource, result, context.response_format)

    async def _update(self, context: RequestContext) -> Response:
        obj, options = await self._read_object(context), await self._read_write_options(context)
        result = await write.replace_object(context.api, context.target, obj, options, context.request.user)
        return build_write_response(context.target.resource, result, context.response_format)

    async def _patch(self, context: RequestContext) -> Response:
        kind = patch.parse_patch_type(context.target.resource, context.request.content_type)
        content = context.request.body
        decode = decode_yaml if kind is PatchType.APPLY else decode_json
        decoded = await context.api.executor.run(len(content), lambda: decode(content, context.request.user))
        options = await self._read_write_options(context)
        result = await patch.patch(context.api, context.target, kind, decoded, options, context.request.user)
        return build_write_response(context.target.resource, result, context.response_format)

    async def _delete(self, context: RequestContext) -> Response:
        options = await _read_delete_options(context)
        result = await delete.delete(self._api, context.target, options, context.request.user)
        return build_write_response(context.target.resource, result, context.response_format)

    async def _read_object(self, context: RequestContext) -> dict[str, object]:
        request, content = context.request, context.request.body
        return await context.api.executor.run(
            len(content), lambda: decode_object(content, request.content_type, context.target.resource, request.user)
        )

    async def _read_write_options(self, context: RequestContext) -> WriteOptions:
        """Parse the write options. The slow duplicate-key check runs only if the client sets fieldValidation."""
        request, content = context.request, context.request.body
        options = parse_write_options(request.query, request.user_agent, _OPTION_KINDS[request.method], len(content))
        validation_requested = (
            "fieldValidation" in request.query and options.field_validation is not FieldValidation.IGNORE
        )
        if not validation_requested or request.content_type != JSON:
            return options
        duplicates = await context.api.executor.run(len(content), lambda: tuple(find_duplicate_fields(content)))
        return replace(options, duplicate_fields=duplicates)

    async def _delete_collection(self, context: RequestContext) -> Response | Stream:
        target, options = context.target, await _read_delete_options(context)
        page = await read.list_page(self._api, target, self._read_list_options(context, "deletecollection"))
        await delete.delete_collection(self._api, target, page.records, options, context.request.user)
        return _build_page_response(context, page)


def _build_page_response(context: RequestContext, page: read.Page) -> Response | Stream:
    """Stream a large list, so that it does not block the event loop."""
    chunks = encode_page(context.target.resource, page, context.response_format)
    if len(page.records) <= MAX_BATCH_ITEMS and sum(len(record.body) for record in page.records) <= MAX_BATCH_BYTES:
        return Response(200, b"".join(chunks))
    return Stream(_to_async(chunks))


async def _to_async(chunks: Iterable[bytes]) -> AsyncGenerator[bytes]:
    for chunk in chunks:
        yield chunk


async def _read_delete_options(context: RequestContext) -> delete.DeleteOptions:
    request = context.request

    def parse() -> delete.DeleteOptions:
        body = decode_object(request.body, request.content_type, None, request.user) if request.body else None
        return delete.parse_delete_options(body, request.query)

    return await context.api.executor.run(len(request.body), parse)
