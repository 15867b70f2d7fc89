"""The delete and deletecollection verbs."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from dns_api.standalone.apiserver.admission import Operation
from dns_api.standalone.apiserver.authors import log_change, record_author
from dns_api.standalone.apiserver.context import ApiContext, WriteResult
from dns_api.standalone.apiserver.conversion import decode_record
from dns_api.standalone.apiserver.kinds import core
from dns_api.standalone.apiserver.kinds.resources import NAMESPACE
from dns_api.standalone.apiserver.request import Query, RequestTarget, UserInfo, WriteOptions, parse_dry_run
from dns_api.standalone.apiserver.roles import check_stored
from dns_api.standalone.apiserver.write import has_finalizers
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.schema.errors import invalid, not_supported
from dns_api.standalone.status import (
    ApiError,
    bad_request,
    forbidden,
    invalid_options,
    kind_conflict,
    not_found,
    success_status,
)
from dns_api.standalone.store.record import Record
from lib.base.fairness import TimeSlice
from lib.kube.client import PropagationPolicy

FOREGROUND_FINALIZER = "foregroundDeletion"
ORPHAN_FINALIZER = "orphan"
DELETE_OPTIONS_KIND = "DeleteOptions"
_OPTION_TYPES = {
    "preconditions": dict,
    "dryRun": list,
    "gracePeriodSeconds": int,
    "orphanDependents": bool,
    "propagationPolicy": str,
}


@dataclass(frozen=True, slots=True)
class DeleteOptions:
    """meta/v1 DeleteOptions; `uid` and `version` are preconditions."""

    propagation: PropagationPolicy | None = None
    uid: str | None = None
    version: str | None = None
    dry_run: bool = False


def parse_delete_options(body: Any, query: Query) -> DeleteOptions:
    """Parse DeleteOptions from the body, or from the query if the body is empty. Raises ApiError 400 or 422."""
    if body is not None and not isinstance(body, dict):
        raise bad_request("the body of a DELETE request must be a DeleteOptions object")
    raw_options = _options_from_body(body) if body else _options_from_query(query)
    preconditions = raw_options.get("preconditions") or {}
    return DeleteOptions(
        propagation=_parse_propagation_policy(raw_options),
        uid=preconditions.get("uid"),
        version=preconditions.get("resourceVersion"),
        dry_run=parse_dry_run([str(item) for item in raw_options.get("dryRun") or ()], DELETE_OPTIONS_KIND),
    )


def _options_from_body(body: JsonObject) -> JsonObject:
    """Check the kind and field types of a DeleteOptions body. Raises ApiError 400."""
    if body.get("kind", DELETE_OPTIONS_KIND) != DELETE_OPTIONS_KIND:
        raise bad_request(f"the body of a DELETE request must have kind {DELETE_OPTIONS_KIND}, got {body['kind']!r}")
    for name, expected in _OPTION_TYPES.items():
        if body.get(name) is not None and type(body[name]) is not expected:
            raise bad_request(f"{DELETE_OPTIONS_KIND}.{name} must be of type {expected.__name__}, got {body[name]!r}")
    return body


def _options_from_query(query: Query) -> JsonObject:
    raw_options: JsonObject = {
        "dryRun": query.getall("dryRun", []),
        "propagationPolicy": query.get("propagationPolicy", ""),
    }
    orphan = query.get("orphanDependents", "")
    return raw_options | ({"orphanDependents": orphan in ("true", "1")} if orphan else {})


async def delete(api: ApiContext, target: RequestTarget, options: DeleteOptions, user: UserInfo) -> WriteResult:
    """Delete the object, or set its deletionTimestamp if it has finalizers. Raises ApiError 403, 404 or 409."""
    # Deleting the dependents first would erase the history of a Zone whose own deletion is then blocked.
    if user.is_limited and options.propagation in (PropagationPolicy.ORPHAN, PropagationPolicy.FOREGROUND):
        raise forbidden(target.resource, target.name, "only the owner can choose a cascade other than background")
    if target.name in api.get_strategy(target.resource).protected_names:
        raise forbidden(target.resource, target.name, f"this {target.resource.singular} may not be deleted")
    async with api.store.locked(target.key) as record:
        if record is None:
            raise not_found(target.resource, target.name)
        check_stored(api.store, user, "delete", target, record)
        live = decode_record(target.resource, record)
        _check_preconditions(target, live, options)
        write_options = WriteOptions(manager="", dry_run=options.dry_run, precondition_uid=options.uid)
        warnings = tuple(await api.admission.review(Operation.DELETE, target, None, live, write_options, user))
        marked = _mark_for_deletion(api, target, live, options.propagation)
        if marked is not None:
            record_author(target, marked, live, user)
        if options.dry_run:
            return WriteResult(200, marked or _build_success_status(target, live), None, warnings)
        if marked is None:
            await api.store.remove(target.key, live)
            log_change("delete", target, user)
            return WriteResult(200, _build_success_status(target, live), None, warnings)
        stored = record
        if marked != live:
            stored = await api.store.put(target.key, marked, target.resource.selectable_fields)
    log_change("delete", target, user)
    return WriteResult(200, marked, stored, warnings)


async def delete_collection(
    api: ApiContext, target: RequestTarget, records: list[Record], options: DeleteOptions, user: UserInfo
) -> None:
    """Delete the given objects, skipping any that no longer exist."""
    time_slice = TimeSlice()
    for record in records:
        member = replace(target, namespace=record.key.namespace, name=record.key.name)
        try:
            await delete(api, member, options, user)
        except ApiError as error:
            if error.code != 404:
                raise
        await time_slice.yield_if_spent()  # A dry run does no I/O, so it would never yield otherwise.


def _parse_propagation_policy(raw_options: Mapping[str, Any]) -> PropagationPolicy | None:
    value, orphan = raw_options.get("propagationPolicy"), raw_options.get("orphanDependents")
    if value and orphan is not None:
        detail = "orphanDependents and deletionPropagation cannot be both set"
        raise invalid_options(DELETE_OPTIONS_KIND, invalid("propagationPolicy", value, detail))
    if value:
        try:
            return PropagationPolicy(value)
        except ValueError:
            policies = (PropagationPolicy.FOREGROUND, PropagationPolicy.BACKGROUND, PropagationPolicy.ORPHAN, "nil")
            raise invalid_options(DELETE_OPTIONS_KIND, not_supported("propagationPolicy", value, policies)) from None
    if orphan is None:
        return None
    return PropagationPolicy.ORPHAN if orphan else PropagationPolicy.BACKGROUND


def _check_preconditions(target: RequestTarget, live: JsonObject, options: DeleteOptions) -> None:
    metadata = live["metadata"]
    if options.uid is not None and options.uid != metadata["uid"]:
        detail = f"the UID in the precondition ({options.uid}) does not match the UID in record ({metadata['uid']})"
        raise kind_conflict(
            target.resource, target.name, f"{detail}. The object might have been deleted and then recreated"
        )
    version = metadata["resourceVersion"]
    if options.version is not None and options.version != version:
        detail = (
            f"the ResourceVersion in the precondition ({options.version}) does not match the ResourceVersion in record"
        )
        raise kind_conflict(target.resource, target.name, f"{detail} ({version}). The object might have been modified")


def _mark_for_deletion(
    api: ApiContext, target: RequestTarget, live: JsonObject, propagation: PropagationPolicy | None
) -> JsonObject | None:
    """Return the object marked as terminating, or None if it has no finalizers and can be removed now."""
    finalizers = _compute_finalizers(live, propagation)
    metadata = {**live["metadata"], "finalizers": finalizers}
    if not finalizers:
        del metadata["finalizers"]
    if "deletionTimestamp" not in metadata:
        metadata |= {"deletionTimestamp": api.now(), "deletionGracePeriodSeconds": 0}
        if "generation" in metadata:
            metadata["generation"] += 1
    marked = {**live, "metadata": metadata}
    if target.resource is NAMESPACE:
        marked["status"] = {**live.get("status", {}), "phase": core.TERMINATING}
    return marked if has_finalizers(target, marked) else None


def _compute_finalizers(live: JsonObject, propagation: PropagationPolicy | None) -> list[str]:
    """Return the object's finalizers, adjusted for the propagation policy."""
    present = list(live["metadata"].get("finalizers") or ())
    if propagation is None:
        return present
    retained = [name for name in present if name not in (FOREGROUND_FINALIZER, ORPHAN_FINALIZER)]
    if propagation is PropagationPolicy.FOREGROUND:
        retained.append(FOREGROUND_FINALIZER)
    elif propagation is PropagationPolicy.ORPHAN:
        retained.append(ORPHAN_FINALIZER)
    return retained


def _build_success_status(target: RequestTarget, live: JsonObject) -> JsonObject:
    return success_status(target.resource, target.name, live["metadata"]["uid"])
