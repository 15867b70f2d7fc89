"""Server-side apply: type-check and merge the patch, prune fields no longer applied, and detect conflicts."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import islice
from typing import Any, Final

import orjson

from dns_api.standalone.fields.compare import NO_CHANGES, compare
from dns_api.standalone.fields.fieldset import (
    FieldSet,
    collect_applied_fields,
    difference,
    format_path,
    has_path,
    item_element,
    iter_paths,
)
from dns_api.standalone.fields.managed_fields import (
    UPDATE,
    ManagedFieldsEntry,
    ManagedFieldsError,
    ManagerId,
    Managers,
    apply_manager_id,
    decode_managed_fields,
    find_conflicts,
    get_managed_fields,
    get_reset_fields,
    release_fields,
    set_managed_fields,
    strip_system_fields,
    update_manager_id,
    update_managers,
    without_managed_fields,
)
from dns_api.standalone.fields.merge import merge, prune_unapplied
from dns_api.standalone.fields.merge_schema import MergeSchema, derive_merge_schema
from dns_api.standalone.schema.equality import json_equal
from dns_api.standalone.schema.go_format import quote
from dns_api.standalone.schema.node import ListType
from dns_api.standalone.schema.structural import StructuralSchema
from dns_api.standalone.status import MAX_REPORTED, ApiError, bad_request
from lib.base.untrusted import DocumentError, decode_json


@dataclass(frozen=True, slots=True)
class FieldConflict:
    """A field owned by another manager. `manager` is formatted for error messages."""

    manager: str
    path: tuple[str, ...]

    @property
    def field(self) -> str:
        return format_path(self.path)


class ApplyConflictError(ApiError):
    """An apply would change fields owned by other managers."""

    def __init__(self, conflicts: Iterable[FieldConflict]) -> None:
        self.conflicts = tuple(conflicts)
        self.causes = [
            {"reason": "FieldManagerConflict", "message": f"conflict with {conflict.manager}", "field": conflict.field}
            for conflict in self.conflicts[:MAX_REPORTED]
        ]
        super().__init__(409, "Conflict", _format_conflicts(self.conflicts), {"causes": self.causes})


def list_conflicts(found: dict[ManagerId, FieldSet]) -> list[FieldConflict]:
    """Return one conflict per field, sorted by manager and path."""
    return [
        FieldConflict(_format_manager(manager_id), path)
        for manager_id in sorted(found)
        for path in iter_paths(found[manager_id])
    ]


def _format_manager(manager_id: ManagerId) -> str:
    text = quote(manager_id.manager)
    if manager_id.subresource:
        text = f"{text} with subresource {quote(manager_id.subresource)}"
    if manager_id.operation == UPDATE:
        text = f"{text} using {manager_id.api_version}"
    return text


def _format_conflicts(conflicts: tuple[FieldConflict, ...]) -> str:
    if len(conflicts) == 1:
        only = conflicts[0]
        return f"Apply failed with 1 conflict: conflict with {only.manager}: {only.field}"
    lines = []
    shown = conflicts[:MAX_REPORTED]
    for manager in sorted({conflict.manager for conflict in shown}):
        lines.append(f"conflicts with {manager}:")
        lines.extend(f"- {conflict.field}" for conflict in shown if conflict.manager == manager)
    return f"Apply failed with {len(conflicts)} conflicts: " + "\n".join(lines)


_TYPE_NAMES: Final = {bool: "boolean", str: "string", dict: "map", list: "list"}
_SCALAR_NAMES: Final = {
    "numeric": "numeric (int or float)",
    "string": "string",
    "boolean": "boolean",
    "untyped": "any scalar",
}


def validate_types(merge_schema: MergeSchema, value: Any, path: tuple[str, ...] = ()) -> Iterator[str]:
    """Yield error messages for undeclared fields, wrong types and invalid list keys, in document order."""
    found = _TYPE_NAMES.get(type(value), "numeric")
    is_expected_scalar = not isinstance(value, dict | list) and merge_schema.scalar in ("untyped", found)
    if value is None or is_expected_scalar:
        return
    if isinstance(value, dict) and merge_schema.allows_map:
        yield from _validate_map(merge_schema, value, path)
    elif isinstance(value, list) and merge_schema.allows_list:
        yield from _validate_list(merge_schema, value, path)
    else:
        expected = _SCALAR_NAMES.get(merge_schema.scalar) or ("map" if merge_schema.allows_map else "list")
        yield f"{format_path(path)}: expected {expected}, got {found}"


def _validate_map(merge_schema: MergeSchema, value: dict[str, Any], path: tuple[str, ...]) -> Iterator[str]:
    for name, member in value.items():
        subtree = merge_schema.member(name)
        if subtree is None:
            yield f"{format_path((*path, 'f:' + name))}: field not declared in schema"
        elif type(member) is not str or subtree.scalar != "string":
            yield from validate_types(subtree, member, (*path, "f:" + name))


def _validate_list(merge_schema: MergeSchema, value: list[Any], path: tuple[str, ...]) -> Iterator[str]:
    if merge_schema.list_type is ListType.ATOMIC:
        for index, item in enumerate(value):
            yield from validate_types(merge_schema.item, item, (*path, f"i:{index}"))
        return
    seen: set[str] = set()
    for index, item in enumerate(value):
        element = item_element(merge_schema, item)
        if element is None:
            yield f"{format_path(path)}: element {index}: {_describe_invalid_item(merge_schema, item)}"
            continue
        if element in seen:
            yield f"{format_path(path)}: duplicate entries for key {format_path((element,))}"
        seen.add(element)
        yield from validate_types(merge_schema.item, item, (*path, element))


def _describe_invalid_item(merge_schema: MergeSchema, item: Any) -> str:
    if not merge_schema.keys:
        kind = "map" if isinstance(item, dict) else "list" if isinstance(item, list) else "null"
        return f"associative list without keys has an element that's a {kind} type"
    if item is None:
        return "associative list with keys may not have a null element"
    if not isinstance(item, dict):
        return "associative list with keys may not have non-map elements"
    keys = " ".join(f'"{key}"' for key in merge_schema.keys)
    return (
        f"associative list with keys has an element that omits all key fields [{keys}] "
        "(and doesn't have default values for any key fields)"
    )


LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
_KUBECTL: Final = "kubectl"
_BEFORE_FIRST_APPLY: Final = "before-first-apply"
_MAX_ANNOTATIONS_BYTES: Final = 256 * 1024


@dataclass(frozen=True, slots=True)
class _ApplyRequest:
    """The inputs of one server-side apply."""

    merge_schema: MergeSchema
    live: dict[str, Any]
    applied: dict[str, Any]
    manager_id: ManagerId
    api_version: str
    excluded: FieldSet
    now: str


def server_side_apply(
    live: dict[str, Any] | None,
    applied: dict[str, Any],
    *,
    manager: str,
    force: bool,
    schema: StructuralSchema,
    api_version: str,
    kind: str,
    subresource: str,
    now: str,
    has_status: bool = True,
) -> dict[str, Any]:
    """Merge `applied` into `live` and return the result with updated managedFields.

    `live` is None if the object does not exist. The inputs are not modified, but the result shares subtrees with
    them. It is not defaulted or validated. Timestamps in managedFields change only if a value changes.

    Raises:
        ApplyConflictError: Another manager owns a changed field and `force` is false.
        ApiError: The patch has the wrong version or kind, sets managedFields, or does not match the schema.
    """
    _check_apply_patch(applied, api_version, kind)
    merge_schema = derive_merge_schema(schema)
    _check_patch_types(merge_schema, applied)
    start = without_managed_fields(live or {})
    request = _ApplyRequest(
        merge_schema,
        start,
        applied,
        apply_manager_id(manager, subresource),
        api_version,
        get_reset_fields(subresource, has_status=has_status),
        now,
    )
    managers = _load_managers(request, live)
    try:
        result, owners = _apply(request, managers, force=force)
    except ApplyConflictError as error:
        if manager != _KUBECTL or not _allowed_by_last_applied(request, error.conflicts):
            raise
        result, owners = _apply(request, managers, force=True)
    if manager == _KUBECTL:
        result = _with_last_applied(result, applied)
    result = {**result, "metadata": dict(result.get("metadata") or {})}
    set_managed_fields(result, owners)
    return result


def _check_apply_patch(applied: dict[str, Any], api_version: str, kind: str) -> None:
    if applied.get("apiVersion") != api_version:
        found = applied.get("apiVersion")
        raise bad_request(
            f"Incorrect version specified in apply patch. Specified patch version: {found}, expected: {api_version}",
        )
    if applied.get("kind") != kind:
        found = applied.get("kind") or ""
        raise bad_request(f"invalid object type: {api_version}, Kind={found}; expected: {kind}")
    if get_managed_fields(applied) is not None:
        raise bad_request("metadata.managedFields must be nil")


def _check_patch_types(merge_schema: MergeSchema, applied: dict[str, Any]) -> None:
    if errors := list(islice(validate_types(merge_schema, applied), MAX_REPORTED)):
        joined = errors[0] if len(errors) == 1 else "errors:" + "".join(f"\n  {error}" for error in errors)
        raise ApiError(500, "", f"failed to create typed patch object ({_describe_object(applied)}): {joined}")


def _describe_object(obj: dict[str, Any]) -> str:
    metadata = obj.get("metadata")
    named = metadata if isinstance(metadata, dict) else {}
    return f"{named.get('namespace') or ''}/{named.get('name') or ''}; {obj.get('apiVersion')}, Kind={obj.get('kind')}"


def _load_managers(request: _ApplyRequest, live: dict[str, Any] | None) -> Managers:
    """Decode the stored managedFields. If there are none, assign all fields to `before-first-apply`."""
    try:
        managers = decode_managed_fields(get_managed_fields(live))
    except ManagedFieldsError as error:
        raise ApiError(500, "", f"failed to decode managed fields: {error}") from error
    if managers or live is None:
        return managers
    manager_id = update_manager_id(_BEFORE_FIRST_APPLY, request.api_version, request.manager_id.subresource)
    return update_managers(
        managers,
        request.merge_schema,
        {},
        request.live,
        manager_id=manager_id,
        excluded=request.excluded,
        now=request.now,
    )


def _apply(request: _ApplyRequest, managers: Managers, *, force: bool) -> tuple[dict[str, Any], Managers]:
    merged = merge(request.merge_schema, request.live, request.applied)
    last = managers.get(request.manager_id)
    applied_fields = difference(
        collect_applied_fields(request.merge_schema, request.applied), request.excluded, recursive=True
    )
    updated_managers = {
        **managers,
        request.manager_id: ManagedFieldsEntry(applied_fields, request.api_version, last.time if last else ""),
    }
    result = merged if last is None else prune_unapplied(request.merge_schema, merged, last.fields, updated_managers)
    changes = NO_CHANGES  # They matter only to other managers.
    if len(updated_managers) > 1:
        changes = compare(request.merge_schema, request.live, result).without(request.excluded)
    conflicts = find_conflicts(updated_managers, changes, exclude=request.manager_id)
    if conflicts and not force:
        raise ApplyConflictError(list_conflicts(conflicts))
    owners = release_fields(updated_managers, changes, conflicts, exclude=request.manager_id)
    return result, _update_applier_entry(request, owners, changed=not json_equal(request.live, result))


def _update_applier_entry(request: _ApplyRequest, managers: Managers, *, changed: bool) -> Managers:
    entry = managers.get(request.manager_id)
    if entry is None:
        return managers
    fields = strip_system_fields(entry.fields)
    rest = {manager_id: other for manager_id, other in managers.items() if manager_id != request.manager_id}
    if not fields:
        return rest
    return {
        **rest,
        request.manager_id: ManagedFieldsEntry(fields, request.api_version, request.now if changed else entry.time),
    }


def _allowed_by_last_applied(request: _ApplyRequest, conflicts: tuple[FieldConflict, ...]) -> bool:
    """Return whether the conflicting fields are unchanged since kubectl's last client-side apply.

    Raises ApplyConflictError for any conflicts that the last-applied annotation does not cover.
    """
    last = _parse_last_applied(request.live)
    if last is None or last.get("apiVersion") != request.api_version:
        return False
    changes = compare(request.merge_schema, last, request.live)
    allowed = collect_applied_fields(request.merge_schema, last)
    for part in (changes.modified, changes.added, changes.removed):
        allowed = difference(allowed, part)
    remaining = tuple(conflict for conflict in conflicts if not has_path(allowed, conflict.path))
    if remaining:
        raise ApplyConflictError(remaining)
    return True


def _parse_last_applied(live: dict[str, Any]) -> dict[str, Any] | None:
    text = _get_annotations(live).get(LAST_APPLIED)
    if not isinstance(text, str):
        return None
    try:
        decoded = decode_json(text.encode())
    except DocumentError:
        return None
    return decoded if isinstance(decoded, dict) else None


def _get_annotations(obj: dict[str, Any]) -> dict[str, Any]:
    metadata = obj.get("metadata")
    annotations = metadata.get("annotations") if isinstance(metadata, dict) else None
    return annotations if isinstance(annotations, dict) else {}


def _with_last_applied(result: dict[str, Any], applied: dict[str, Any]) -> dict[str, Any]:
    """Update an existing last-applied annotation so that the user can switch back to client-side apply."""
    annotations = _get_annotations(result)
    if not annotations.get(LAST_APPLIED):
        return result
    metadata = {name: value for name, value in (applied.get("metadata") or {}).items() if name != "annotations"}
    if own := {name: text for name, text in _get_annotations(applied).items() if name != LAST_APPLIED}:
        metadata["annotations"] = own
    text = orjson.dumps({**applied, "metadata": metadata}, option=orjson.OPT_SORT_KEYS).decode() + "\n"
    synced = {**annotations, LAST_APPLIED: text}
    if sum(len(name) + len(str(value)) for name, value in synced.items()) > _MAX_ANNOTATIONS_BYTES:
        del synced[LAST_APPLIED]
    return {**result, "metadata": {**result["metadata"], "annotations": synced}}
