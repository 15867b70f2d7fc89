"""Type checking of ObjectMeta, and management of the fields that the server sets."""

from collections.abc import Callable
from dataclasses import replace
from datetime import datetime
from typing import Any

from dns_api.standalone.apiserver.request import RequestTarget
from dns_api.standalone.openapi.builtin import OBJECT_META
from dns_api.standalone.resource import JsonObject, Resource
from dns_api.standalone.schema.equality import json_equal, select_changed
from dns_api.standalone.schema.errors import invalid
from dns_api.standalone.schema.node import SchemaNode, json_type
from dns_api.standalone.schema.structural import parse_node
from dns_api.standalone.status import bad_request, invalid_object, undecodable
from lib.base import system

_SCHEMA = parse_node(OBJECT_META)
_GENERATED_CHARACTERS = "bcdfghjklmnpqrstvwxz2456789"  # Omits vowels and easily confused digits.
_MAX_GENERATED_PREFIX = 58
_EMPTY: tuple[Any, ...] = (None, "", {}, [])


def normalize_metadata(target: RequestTarget, obj: JsonObject, live: JsonObject | None = None) -> list[str]:
    """Replace `obj["metadata"]` with a type-checked copy that has no empty or unknown fields.

    Returns the paths of the unknown fields. Raises ApiError 400.
    """
    metadata = obj.get("metadata") or {}
    unchecked = metadata
    if live is not None and type(metadata) is dict:
        unchecked = select_changed(metadata, live["metadata"])
    _check_types(target.resource, _SCHEMA, unchecked, "ObjectMeta.metadata")
    obj["metadata"] = {
        name: _replace_null_strings(value) if name in ("labels", "annotations") else value
        for name, value in metadata.items()
        if name in _SCHEMA.properties and (value not in _EMPTY or name == "managedFields")
    }
    return [f"metadata.{name}" for name in sorted(metadata.keys() - _SCHEMA.properties.keys())]


def _check_types(resource: Resource, node: SchemaNode, value: Any, field: str) -> None:
    found = "null" if value is None else json_type(value)
    if found not in node.types:
        found = {"integer": "number", "boolean": "bool"}.get(found, found)
        detail = f"json: cannot unmarshal {found} into Go struct field {field} of type {node.types[0]}"
        raise undecodable(resource, detail)
    if node.items is not None:
        for item in value:
            _check_types(resource, node.items, item, field)
    elif found == "object":
        for name, member in value.items():
            child = node.properties.get(name, node.additional)
            if member is not None and child is not None and type(member) is not child.unconstrained_type:
                _check_types(resource, child, member, f"{field}.{name}")


def _replace_null_strings(texts: JsonObject) -> JsonObject:
    """Replace null label or annotation values with empty strings, as Go's decoder does."""
    return {name: text or "" for name, text in texts.items()} if None in texts.values() else texts


def check_identity(target: RequestTarget, obj: JsonObject) -> JsonObject:
    """Check apiVersion, kind and namespace against the URL and return the metadata. Raises ApiError 400 or 422."""
    resource = target.resource
    if not resource.custom:
        for name, known in (("apiVersion", resource.api_version), ("kind", resource.kind)):
            obj[name] = obj.get(name) or known
    version, kind = obj.get("apiVersion") or "", obj.get("kind") or ""
    if not kind:
        raise bad_request(
            f"the object provided is unrecognized (must be of type {resource.kind}): Object 'Kind' is missing"
        )
    if version != resource.api_version:
        raise bad_request(
            f"the API version in the data ({version}) does not match the expected API version ({resource.api_version})"
        )
    if kind != resource.kind and resource.custom:
        name = obj["metadata"].get("name", "")
        raise invalid_object(replace(resource, kind=kind), name, [invalid("kind", kind, f"must be {resource.kind}")])
    if kind != resource.kind:
        raise bad_request(f"the kind in the data ({kind}) does not match the expected kind ({resource.kind})")
    metadata: JsonObject = obj["metadata"]
    if resource.namespaced:
        if metadata.setdefault("namespace", target.namespace) != target.namespace:
            raise bad_request("the namespace of the provided object does not match the namespace sent on the request")
    else:
        metadata.pop("namespace", None)
    return metadata


def prepare_create(target: RequestTarget, obj: JsonObject, now: str, is_in_use: Callable[[str], bool]) -> str:
    """Set a new object's server-generated metadata in place and return its name. Raises ApiError 400."""
    metadata = check_identity(target, obj)
    if target.name:
        _check_name(target, metadata)
    elif get_resource_version(metadata):
        raise bad_request("resourceVersion should not be set on objects to be created")
    prefix = metadata.get("generateName")
    if prefix and not metadata.get("name"):
        metadata["name"] = generate_name(prefix, is_in_use)
    for name in ("selfLink", "deletionTimestamp", "deletionGracePeriodSeconds", "resourceVersion", "generation"):
        metadata.pop(name, None)
    metadata["uid"] = system.new_uid()
    metadata["creationTimestamp"] = now
    if target.resource.has_generation:
        metadata["generation"] = 1
    final_name: str = metadata.get("name", "")
    return final_name


def generate_name(prefix: str, is_in_use: Callable[[str], bool]) -> str:
    """Return an unused name made of `prefix` and five random characters."""
    while True:
        suffix = "".join(_GENERATED_CHARACTERS[byte % len(_GENERATED_CHARACTERS)] for byte in system.token_bytes(5))
        name = prefix[:_MAX_GENERATED_PREFIX] + suffix
        if not is_in_use(name):
            return name


def get_resource_version(metadata: JsonObject) -> str:
    """Return the resourceVersion precondition, or "" if it is unset or "0"."""
    version: str = metadata.get("resourceVersion") or ""
    return "" if version == "0" else version


def _check_name(target: RequestTarget, metadata: JsonObject) -> None:
    """Raise ApiError 400 if the name is missing or differs from the name in the URL."""
    name = metadata.get("name")
    if not name:
        detail = "was undeterminable: name must be provided"
        raise bad_request(f"the name of the object ({target.name} based on URL) {detail}")
    if name != target.name:
        raise bad_request(f"the name of the object ({name}) does not match the name on the URL ({target.name})")


def copy_system_fields(target: RequestTarget, live: JsonObject, proposed: JsonObject) -> None:
    """Copy server-managed metadata from `live` into `proposed`. Raises ApiError 400."""
    metadata = check_identity(target, proposed)
    stored = live["metadata"]
    _check_name(target, metadata)
    if not metadata.get("uid"):
        metadata["uid"] = stored["uid"]
    metadata["creationTimestamp"] = stored["creationTimestamp"]
    metadata.pop("selfLink", None)
    for name in ("generation", "resourceVersion"):
        metadata.pop(name, None)
    retained = ("generation", "resourceVersion", "deletionTimestamp", "deletionGracePeriodSeconds")
    for name in retained:
        if name in stored:
            metadata.setdefault(name, stored[name])
    deletion_timestamp = stored.get("deletionTimestamp", "")
    if _is_same_instant(metadata.get("deletionTimestamp", ""), deletion_timestamp):
        metadata["deletionTimestamp"] = deletion_timestamp


def _is_same_instant(text: str, other: str) -> bool:
    """Return whether two different strings denote the same time. Some clients rewrite `Z` as `+00:00`."""
    try:
        return text != other and datetime.fromisoformat(text) == datetime.fromisoformat(other)
    except ValueError:
        return False


def update_generation(live: JsonObject, proposed: JsonObject, *, has_status: bool) -> None:
    """Increment `metadata.generation` if anything outside metadata and the status subresource changed."""
    ignored = ("metadata", "status", "apiVersion") if has_status else ("metadata", "apiVersion")
    names = (live.keys() | proposed.keys()).difference(ignored)
    if not all(json_equal(live.get(name), proposed.get(name)) for name in names):
        proposed["metadata"]["generation"] = live["metadata"].get("generation", 0) + 1
