"""Encoding of metadata.managedFields, and ownership tracking for writes other than server-side apply."""

from collections.abc import Hashable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, NamedTuple

import orjson

from dns_api.standalone.fields.compare import Comparison, compare
from dns_api.standalone.fields.fieldset import FieldSet, difference, intersection, union
from dns_api.standalone.fields.merge_schema import MergeSchema, derive_merge_schema
from dns_api.standalone.schema.equality import json_equal
from dns_api.standalone.schema.structural import StructuralSchema
from lib.base.memo import Memo

MAX_UPDATE_MANAGERS: Final = 10
MAX_MANAGERS: Final = 64
"""The entries that clients can give an object. Every change is compared with each of them."""
_MAX_IDENTITY_CHARS: Final = 512
_SCALARS: Final = frozenset({str, int, bool, float})
_FIELDS_TYPE: Final = "FieldsV1"
_ANCIENT_CHANGES_MANAGER: Final = "ancient-changes"
APPLY: Final = "Apply"
UPDATE: Final = "Update"


class ManagerId(NamedTuple):
    """The identity of a field manager. `api_version` is empty for Apply, whose ownership spans versions."""

    manager: str
    operation: str
    api_version: str = ""
    subresource: str = ""


@dataclass(frozen=True, slots=True)
class ManagedFieldsEntry:
    """The fields that one manager owns. `time` is an RFC 3339 timestamp or empty."""

    fields: FieldSet
    api_version: str
    time: str = ""


type Managers = dict[ManagerId, ManagedFieldsEntry]


class ManagedFieldsError(ValueError):
    """metadata.managedFields is malformed."""


def apply_manager_id(manager: str, subresource: str) -> ManagerId:
    return ManagerId(manager or "unknown", APPLY, "", subresource)


def update_manager_id(manager: str, api_version: str, subresource: str) -> ManagerId:
    return ManagerId(manager or "unknown", UPDATE, api_version, subresource)


def decode_managed_fields(entries: Any) -> Managers:
    """Decode a managedFields list. Raises ManagedFieldsError if it is malformed."""
    if entries is None:
        return {}
    if not isinstance(entries, list):
        raise ManagedFieldsError("managedFields must be a list")
    managers: Managers = {}
    for index, entry in enumerate(entries):
        manager_id = _parse_manager_id(index, entry)
        fields = entry.get("fieldsV1") or {}
        if not isinstance(fields, dict):
            raise ManagedFieldsError(f"fieldsV1 of managed fields entry {index} must be an object")
        managers[manager_id] = ManagedFieldsEntry(fields, entry["apiVersion"], entry.get("time") or "")
    return managers


def _parse_manager_id(index: int, entry: Any) -> ManagerId:
    if not isinstance(entry, Mapping):
        raise ManagedFieldsError(f"managed fields entry {index} must be an object")
    operation, api_version = entry.get("operation"), entry.get("apiVersion")
    if operation not in (APPLY, UPDATE):
        raise ManagedFieldsError("operation must be `Apply` or `Update`")
    if not api_version:
        raise ManagedFieldsError("apiVersion must not be empty")
    if not entry.get("fieldsType"):
        raise ManagedFieldsError(f"missing fieldsType in managed fields entry {index}")
    if entry["fieldsType"] != _FIELDS_TYPE:
        raise ManagedFieldsError(f'invalid fieldsType "{entry["fieldsType"]}" in managed fields entry {index}')
    subresource = entry.get("subresource") or ""
    known_version = "" if operation == APPLY else api_version
    return ManagerId(entry.get("manager") or "", operation, known_version, subresource)


def encode_managed_fields(managers: Managers) -> list[dict[str, Any]]:
    """Encode a managedFields list, sorted by operation, time, manager, version and subresource."""
    ordered = sorted(
        managers.items(),
        key=lambda pair: (pair[0].operation, pair[1].time, pair[0].manager, pair[1].api_version, pair[0].subresource),
    )
    return [_encode_entry(manager_id, entry) for manager_id, entry in ordered]


def _encode_entry(manager_id: ManagerId, entry: ManagedFieldsEntry) -> dict[str, Any]:
    encoded: dict[str, Any] = {
        "manager": manager_id.manager,
        "operation": manager_id.operation,
        "apiVersion": entry.api_version,
    }
    if entry.time:
        encoded["time"] = entry.time
    encoded |= {"fieldsType": _FIELDS_TYPE, "fieldsV1": entry.fields}
    if manager_id.subresource:
        encoded["subresource"] = manager_id.subresource
    return encoded


def cap_update_managers(managers: Managers) -> Managers:
    """Merge the oldest Update entries of each API version to stay within MAX_UPDATE_MANAGERS."""
    updaters = [manager_id for manager_id in managers if manager_id.operation == UPDATE]
    surplus = len(updaters) - MAX_UPDATE_MANAGERS
    if surplus <= 0:
        return managers
    result = dict(managers)
    first_of_version: dict[str, ManagerId] = {}
    for manager_id in sorted(updaters, key=lambda item: (managers[item].time, item)):
        if surplus <= 0:
            break
        entry = result[manager_id]
        first = first_of_version.setdefault(entry.api_version, manager_id)
        if first == manager_id:
            continue
        bucket = ManagerId(_ANCIENT_CHANGES_MANAGER, UPDATE, entry.api_version)
        if bucket not in result:
            result[bucket] = result.pop(first)
        merged = union(entry.fields, result[bucket].fields)
        if manager_id != bucket:
            del result[manager_id]
        result[bucket] = replace(result[bucket], fields=merged, time=entry.time)
        surplus -= 1
    return result


_SYSTEM_FIELDS: Final[FieldSet] = {
    "f:apiVersion": {},
    "f:kind": {},
    "f:metadata": {
        ".": {},
        "f:name": {},
        "f:namespace": {},
        "f:creationTimestamp": {},
        "f:selfLink": {},
        "f:uid": {},
        "f:clusterName": {},
        "f:generation": {},
        "f:managedFields": {},
        "f:resourceVersion": {},
    },
}
_STATUS: Final[FieldSet] = {"f:status": {}}
_ALL_BUT_STATUS: Final[FieldSet] = {"f:metadata": {}, "f:spec": {}}


def get_reset_fields(subresource: str, *, has_status: bool) -> FieldSet:
    """Return the fields a request to this (sub)resource cannot set."""
    if subresource == "status":
        return _ALL_BUT_STATUS
    return _STATUS if has_status and not subresource else {}


def strip_system_fields(fields: FieldSet) -> FieldSet:
    """Remove identity and server-managed fields, which no manager can own."""
    return difference(fields, _SYSTEM_FIELDS)


def find_conflicts(managers: Managers, changes: Comparison, exclude: ManagerId | None) -> dict[ManagerId, FieldSet]:
    """Return the added or modified fields that are owned by each manager other than `exclude`."""
    written = changes.written
    found = {
        manager_id: intersection(entry.fields, written)
        for manager_id, entry in managers.items()
        if manager_id != exclude and written
    }
    return {manager_id: fields for manager_id, fields in found.items() if fields}


def release_fields(
    managers: Managers, changes: Comparison, conflicts: dict[ManagerId, FieldSet], exclude: ManagerId | None
) -> Managers:
    """Remove conflicting and deleted fields from each manager, dropping managers that then own nothing."""
    result: Managers = {}
    for manager_id, entry in managers.items():
        fields = entry.fields
        if manager_id != exclude:
            fields = difference(difference(fields, conflicts.get(manager_id, {})), changes.removed)
            # A modified value has no members. Some are still listed if its CRD has made it atomic since.
            fields = difference(fields, changes.modified, recursive=True)
        if fields:
            result[manager_id] = entry if fields is entry.fields else replace(entry, fields=fields)
    return result


def without_managed_fields(obj: dict[str, Any]) -> dict[str, Any]:
    """Return the object without metadata.managedFields. The result shares subtrees with `obj`."""
    metadata = obj.get("metadata")
    if not isinstance(metadata, dict) or "managedFields" not in metadata:
        return obj
    return {**obj, "metadata": {name: value for name, value in metadata.items() if name != "managedFields"}}


def get_managed_fields(obj: dict[str, Any] | None) -> Any:
    metadata = (obj or {}).get("metadata")
    return metadata.get("managedFields") if isinstance(metadata, dict) else None


def count_managers(obj: dict[str, Any] | None) -> int:
    entries = get_managed_fields(obj)
    return len(entries) if isinstance(entries, list) else 0


_RESET_REQUEST: Final[list[Any]] = [{}]
"""The value that a client sends to clear managedFields. An empty list leaves them unchanged."""
_TRACKED: Final[Memo[Hashable, bytes]] = Memo(max_bytes=256 * 1024)
"""The encoded managedFields after an update, by everything that decides them."""


def track_update(
    old: dict[str, Any] | None,
    new: dict[str, Any],
    *,
    manager: str,
    schema: StructuralSchema,
    api_version: str,
    subresource: str,
    now: str,
    has_status: bool = True,
) -> None:
    """Update the managedFields of `new` in place, making `manager` the owner of the changed fields.

    `old` is None on create. If `has_status` is set, status fields can be owned only through the status
    subresource. An existing object without managedFields stays untracked until its first apply.
    """
    manager_id = update_manager_id(manager, api_version, subresource)
    excluded = get_reset_fields(subresource, has_status=has_status)

    def track() -> None:
        managers = _load_managers(old, new, is_subresource=bool(subresource))
        if managers or old is None:
            before, after = without_managed_fields(old or {}), without_managed_fields(new)
            merge_schema = derive_merge_schema(schema)
            managers = update_managers(
                managers, merge_schema, before, after, manager_id=manager_id, excluded=excluded, now=now
            )
        set_managed_fields(new, cap_update_managers(managers))

    if old is None or not get_managed_fields(old):
        track()
        return
    # A bulk operation makes the same change to many objects, such as giving them a status or removing their finalizer.
    change = orjson.dumps([get_managed_fields(old), _outline_change(old, new)])
    key = (schema.identity, manager_id, has_status, now, change)
    if known := _TRACKED.get(key):
        new.setdefault("metadata", {})["managedFields"] = orjson.loads(known)
        return
    track()
    if entries := get_managed_fields(new):
        encoded = orjson.dumps(entries)
        _TRACKED.put((*key[:-1], _trim(change)), _trim(encoded), len(change) + len(encoded) + _MAX_IDENTITY_CHARS)


def _outline_change(old: Any, new: Any) -> Any:
    """Describe the difference between two values, without the scalars, whose content cannot affect who owns them."""
    if type(old) in _SCALARS and type(new) in _SCALARS:
        return "modified"
    if not (type(old) is dict and type(new) is dict and old and new):
        return ["replaced", old, new]
    outline: dict[str, Any] = {name: ["removed", value] for name, value in old.items() if name not in new}
    for name, value in new.items():
        if name not in old:
            outline[name] = "added" if type(value) in _SCALARS else ["added", value]
        elif not json_equal(old[name], value):
            outline[name] = _outline_change(old[name], value)
    return outline


def _trim(encoded: bytes) -> bytes:
    """Copy the output of orjson, whose buffer is larger than its content."""
    return bytes(memoryview(encoded))


def update_managers(
    managers: Managers,
    merge_schema: MergeSchema,
    before: dict[str, Any],
    after: dict[str, Any],
    *,
    manager_id: ManagerId,
    excluded: FieldSet,
    now: str,
) -> Managers:
    """Return field ownership after `manager_id` changes `before` to `after`."""
    changes = compare(merge_schema, before, after).without(excluded)
    conflicts = find_conflicts(managers, changes, exclude=None)
    result = release_fields(managers, changes, conflicts, exclude=None)
    acquired = strip_system_fields(difference(changes.written, excluded, recursive=True))
    if acquired:
        previous = result.get(manager_id)
        fields = acquired if previous is None else union(acquired, previous.fields)
        api_version = manager_id.api_version
        result[manager_id] = ManagedFieldsEntry(fields, api_version, now)
    return result


def _load_managers(old: dict[str, Any] | None, new: dict[str, Any], *, is_subresource: bool) -> Managers:
    """Use the request's managedFields if they are valid and sent to the main resource, otherwise the stored ones."""
    if not is_subresource:
        requested = get_managed_fields(new)
        if requested == _RESET_REQUEST:
            return {}
        managers = _decode_or_empty(requested)
        if managers and (requested == get_managed_fields(old) or _are_well_formed(managers)):
            return managers
    return _decode_or_empty(get_managed_fields(old))


def _are_well_formed(managers: Managers) -> bool:
    """Return whether later writes can use a client's entries. Each conflict repeats the identity of its manager."""
    has_short_names = all(len("".join(manager_id)) <= _MAX_IDENTITY_CHARS for manager_id in managers)
    return has_short_names and all(_is_field_set(entry.fields) for entry in managers.values())


def _is_field_set(value: Any) -> bool:
    return isinstance(value, dict) and all(map(_is_field_set, value.values()))


def _decode_or_empty(entries: Any) -> Managers:
    try:
        return decode_managed_fields(entries)
    except ManagedFieldsError:
        return {}


def set_managed_fields(obj: dict[str, Any], managers: Managers) -> None:
    metadata = obj.setdefault("metadata", {})
    if managers:
        metadata["managedFields"] = encode_managed_fields(managers)
    else:
        metadata.pop("managedFields", None)
