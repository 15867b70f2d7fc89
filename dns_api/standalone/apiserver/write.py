"""The create and update verbs. An update that changes nothing is not written to the store."""

from collections.abc import Callable
from dataclasses import replace

from dns_api.standalone.apiserver.admission import Operation
from dns_api.standalone.apiserver.authors import keep_finalizers, log_change, record_author
from dns_api.standalone.apiserver.context import ApiContext, WriteResult
from dns_api.standalone.apiserver.conversion import decode_record
from dns_api.standalone.apiserver.kinds.resources import NAMESPACE
from dns_api.standalone.apiserver.metadata.object_meta import (
    copy_system_fields,
    get_resource_version,
    prepare_create,
    update_generation,
)
from dns_api.standalone.apiserver.pipeline import check_bounds, normalize_object, update_managed_fields, validate_object
from dns_api.standalone.apiserver.request import RequestTarget, UserInfo, WriteOptions
from dns_api.standalone.apiserver.roles import check_change, check_stored
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.schema.equality import json_equal
from dns_api.standalone.status import (
    already_exists,
    attach_warnings,
    conflict,
    not_found,
    version_conflict,
    version_missing,
)
from dns_api.standalone.store.record import Record


async def create_object(
    api: ApiContext,
    target: RequestTarget,
    obj: JsonObject,
    options: WriteOptions,
    user: UserInfo,
    *,
    applied: bool = False,
) -> WriteResult:
    """Validate, admit and store a new object. Raises ApiError.

    Set `applied` if server-side apply has already computed managedFields.
    """
    target, warnings = await api.run_validation(
        target, options.body_bytes, lambda: _prepare_new_object(api, target, obj, options, user, applied=applied)
    )
    with attach_warnings(warnings):
        check_change(api.store, user, target, obj, None)
        record_author(target, obj, None, user)
        warnings += await api.admission.review(Operation.CREATE, target, obj, None, options, user)
        async with api.store.locked(target.key) as existing:
            if existing is not None:
                raise already_exists(target.resource, target.name, terminating=existing.terminating)
            if options.dry_run:
                return WriteResult(201, obj, None, tuple(warnings))
            api.check_namespace(target)  # The namespace may have started terminating during admission.
            api.check_crd(target)
            record = await api.store.put(target.key, obj, target.resource.selectable_fields)
    log_change("create", target, user)
    return WriteResult(201, obj, record, tuple(warnings))


def _prepare_new_object(
    api: ApiContext, target: RequestTarget, obj: JsonObject, options: WriteOptions, user: UserInfo, *, applied: bool
) -> tuple[RequestTarget, list[str]]:
    """Default and validate the object in place. Return the target with its final name, and any warnings."""
    check_bounds(obj, None, user)
    now = api.now()
    warnings = normalize_object(api, target, obj, None, options)
    with attach_warnings(warnings):
        name = prepare_create(target, obj, now, lambda item: api.store.get(replace(target, name=item).key) is not None)
        target = replace(target, name=name)
        api.check_namespace(target)
        api.check_crd(target)
        if target.resource.has_status:
            obj.pop("status", None)
        api.get_strategy(target.resource).prepare(api.build_write_request(obj, None))
        if not applied:
            update_managed_fields(api, target, None, obj, options.manager, now)
        validate_object(api, target, obj, None)
        schema = api.registry.schema(target.resource)
        if target.resource.custom and target.resource.has_status:
            # Restore the default status, which kube-apiserver does when it reads the object back from storage.
            defaults: JsonObject = {}
            schema.default(defaults, None)
            if "status" in defaults:
                obj["status"] = defaults["status"]
    return target, warnings


type UpdateFunction = Callable[[JsonObject], JsonObject]


async def replace_object(
    api: ApiContext, target: RequestTarget, obj: JsonObject, options: WriteOptions, user: UserInfo
) -> WriteResult:
    """Replace the stored object (PUT), treating its resourceVersion as a precondition. Raises ApiError."""

    def replaced(live: JsonObject) -> JsonObject:
        _check_uid(target, live, obj)
        if target.resource.custom and not _get_requested_version(obj):
            raise version_missing(target.resource, target.name)
        return obj

    return await update_object(api, target, replaced, options, user)


async def update_object(
    api: ApiContext,
    target: RequestTarget,
    edit: UpdateFunction,
    options: WriteOptions,
    user: UserInfo,
    *,
    applied: bool = False,
) -> WriteResult:
    """Apply `edit` to the stored object, then validate, admit and store the result.

    `edit` gets a private copy of the stored object and returns the new one. Set `applied` if it also updates
    managedFields. Raises ApiError 404, 409 or 422.
    """
    async with api.store.locked(target.key) as record:
        if record is None:
            raise not_found(target.resource, target.name)
        check_stored(api.store, user, "update", target, record)
        size_bytes = max(options.body_bytes, len(record.body))
        live, obj, warnings = await api.run_validation(
            target,
            size_bytes,
            lambda: _prepare_update(api, target, record, edit, options, user, applied=applied),
        )
        with attach_warnings(warnings):
            if obj is not live:
                keep_finalizers(obj, live, user)
                check_change(api.store, user, target, obj, live)
                record_author(target, obj, live, user)
            warnings += await api.admission.review(Operation.UPDATE, target, obj, live, options, user)
        if obj is live:
            return WriteResult(200, live, record, tuple(warnings))
        if options.dry_run:
            return WriteResult(200, obj, None, tuple(warnings))
        stored = await store_or_delete(api, target, obj)
    log_change("update", target, user)
    return WriteResult(200, obj, stored, tuple(warnings))


def _prepare_update(
    api: ApiContext,
    target: RequestTarget,
    record: Record,
    edit: UpdateFunction,
    options: WriteOptions,
    user: UserInfo,
    *,
    applied: bool,
) -> tuple[JsonObject, JsonObject, list[str]]:
    """Apply `edit`, then default and validate. Return `live`, the result (`live` itself if unchanged) and warnings."""
    # Roles, validation and admission check a change by comparing it with `live`. The edit and the in-place pruning of
    # its result work on a second copy, so nothing that a request says can alter what it is compared with.
    proposed = dict(edit(decode_record(target.resource, record)))
    live = decode_record(target.resource, record)
    check_bounds(proposed, live, user)
    warnings = normalize_object(api, target, proposed, live, options)
    with attach_warnings(warnings):
        proposed = _apply_update_strategy(api, target, live, proposed)
        if not applied:
            update_managed_fields(api, target, live, proposed, options.manager, api.now())
        if json_equal(proposed, live):
            return live, live, warnings
        validate_object(api, target, proposed, live)
    return live, proposed, warnings


def _apply_update_strategy(
    api: ApiContext, target: RequestTarget, live: JsonObject, proposed: JsonObject
) -> JsonObject:
    """Check the resourceVersion and restore fields that the client cannot change. Raises ApiError 400 or 409."""
    _check_version(target, live, proposed)
    copy_system_fields(target, live, proposed)
    proposed = isolate_status(target, live, proposed)
    api.get_strategy(target.resource).prepare(api.build_write_request(proposed, live, target.subresource))
    # Only the metadata is edited in place from here on. Share the other unchanged parts with `live`, so that the many
    # later steps that compare them see at once that they are equal.
    for name in proposed.keys() & live.keys() - {"metadata"}:
        if json_equal(proposed[name], live[name]):
            proposed[name] = live[name]
    if target.resource.has_generation:
        update_generation(live, proposed, has_status=target.resource.has_status)
    return proposed


async def store_or_delete(api: ApiContext, target: RequestTarget, obj: JsonObject) -> Record:
    """Store the object, or delete it if it is terminating and has no finalizers. The caller must lock its key."""
    if "deletionTimestamp" in obj["metadata"] and not has_finalizers(target, obj):
        return await api.store.remove(target.key, obj)
    return await api.store.put(target.key, obj, target.resource.selectable_fields)


def isolate_status(target: RequestTarget, live: JsonObject, proposed: JsonObject) -> JsonObject:
    """Keep only status changes for a write to `/status`, and discard status changes for any other write."""
    if not target.resource.has_status:
        return proposed
    if target.subresource == "status":
        metadata = {name: value for name, value in live["metadata"].items() if name != "managedFields"}
        if "managedFields" in proposed["metadata"]:
            metadata["managedFields"] = proposed["metadata"]["managedFields"]
        base = {**live, "metadata": metadata}
        source = proposed
    else:
        base, source = dict(proposed), live
    base.pop("status", None)
    if "status" in source:
        base["status"] = source["status"]
    return base


def _check_version(target: RequestTarget, live: JsonObject, proposed: JsonObject) -> None:
    """Raise ApiError 409 if the resourceVersion is stale."""
    version = get_resource_version(proposed["metadata"])
    if version and version != live["metadata"]["resourceVersion"]:
        raise version_conflict(target.resource, target.name)


def _check_uid(target: RequestTarget, live: JsonObject, obj: JsonObject) -> None:
    """Raise ApiError 409 if the UID differs, which means that the object was deleted and recreated."""
    metadata, stored = obj.get("metadata"), live["metadata"]["uid"]
    uid = metadata.get("uid") if isinstance(metadata, dict) else None
    if uid and uid != stored:
        detail = f"Precondition failed: UID in precondition: {uid}, UID in object meta: {stored}"
        raise conflict(target.resource, target.name, detail)


def _get_requested_version(obj: JsonObject) -> str:
    metadata = obj.get("metadata")
    return get_resource_version(metadata) if isinstance(metadata, dict) else ""


def has_finalizers(target: RequestTarget, obj: JsonObject) -> bool:
    """Return whether the object has finalizers. A Namespace also has them in its spec."""
    return bool(obj["metadata"].get("finalizers") or (target.resource is NAMESPACE and obj["spec"].get("finalizers")))
