"""The patch verb: JSON Patch, merge patch, strategic merge patch and server-side apply."""

from typing import Any

from dns_api.standalone.apiserver.context import ApiContext, WriteResult
from dns_api.standalone.apiserver.request import RequestTarget, UserInfo, WriteOptions
from dns_api.standalone.apiserver.scheduling import MAX_INLINE_BYTES
from dns_api.standalone.apiserver.write import UpdateFunction, create_object, update_object
from dns_api.standalone.fields.apply import server_side_apply
from dns_api.standalone.patch.json_patch import MAX_COPIED_BYTES, json_patch
from dns_api.standalone.patch.merge_patch import merge_patch
from dns_api.standalone.patch.strategic import strategic_merge_patch
from dns_api.standalone.resource import JsonObject, PatchType, Resource
from dns_api.standalone.schema.errors import forbidden, required
from dns_api.standalone.status import ApiError, bad_request, conflict, invalid_options, unsupported_media_type


def parse_patch_type(resource: Resource, media_type: str) -> PatchType:
    """Parse a patch media type. Raises ApiError 415 if the resource does not support it."""
    if media_type not in resource.patch_types:
        raise unsupported_media_type(resource.patch_types)
    return PatchType(media_type)


async def patch(
    api: ApiContext, target: RequestTarget, kind: PatchType, content: Any, options: WriteOptions, user: UserInfo
) -> WriteResult:
    """Apply a decoded patch to the stored object; server-side apply creates it when it is absent. Raises ApiError."""
    _check_options(kind, options)
    if kind is PatchType.APPLY:
        return await _apply(api, target, content, options, user)
    return await update_object(api, target, _build_update_function(target.resource, kind, content, user), options, user)


def _build_update_function(resource: Resource, kind: PatchType, content: Any, user: UserInfo) -> UpdateFunction:
    if kind is PatchType.JSON:
        # Each copy can double the object, and a short patch runs on the event loop.
        max_copied_bytes = MAX_COPIED_BYTES if user.is_trusted else MAX_INLINE_BYTES
        return lambda live: json_patch(live, content, max_copied_bytes)
    if kind is PatchType.MERGE:
        return lambda live: merge_patch(live, content)
    return lambda live: strategic_merge_patch(live, content, resource)


async def _apply(
    api: ApiContext, target: RequestTarget, applied: Any, options: WriteOptions, user: UserInfo
) -> WriteResult:
    """Create or update an object with server-side apply."""
    if not isinstance(applied, dict):
        raise bad_request("the body of an apply patch must be a single object")

    def merge(live: JsonObject | None = None) -> JsonObject:
        return _merge_applied(api, target, live, applied, options)

    while True:
        absent = api.store.get(target.key) is None and not target.subresource
        try:
            if absent:
                _check_no_uid(target, applied)
                merged = await api.executor.run(options.body_bytes, merge)
                return await create_object(api, target, merged, options, user, applied=True)
            return await update_object(api, target, merge, options, user, applied=True)
        except ApiError as error:  # Retry if the object was created or deleted concurrently.
            race_reason = "AlreadyExists" if absent else "NotFound"
            if error.reason != race_reason or target.subresource or absent is (api.store.get(target.key) is None):
                raise


def _check_no_uid(target: RequestTarget, applied: JsonObject) -> None:
    """Raise ApiError 409 if an apply patch for a nonexistent object specifies a UID."""
    metadata = applied.get("metadata")
    if isinstance(metadata, dict) and (uid := metadata.get("uid")):
        detail = f"uid mismatch: the provided object specified uid {uid}, and no existing object was found"
        raise conflict(target.resource, target.name, detail)


def _merge_applied(
    api: ApiContext, target: RequestTarget, live: JsonObject | None, applied: JsonObject, options: WriteOptions
) -> JsonObject:
    resource = target.resource
    return server_side_apply(
        live,
        applied,
        manager=options.manager,
        force=options.force,
        schema=api.registry.schema(resource),
        api_version=resource.api_version,
        kind=resource.kind,
        subresource=target.subresource,
        now=api.now(),
        has_status=resource.has_status,
    )


def _check_options(kind: PatchType, options: WriteOptions) -> None:
    """Validate fieldManager and force for the patch type."""
    if kind is PatchType.APPLY and not options.explicit_manager:
        raise invalid_options("PatchOptions", required("fieldManager", "is required for apply patch"))
    if kind is not PatchType.APPLY and options.force:
        raise invalid_options("PatchOptions", forbidden("force", "may not be specified for non-apply patch"))
