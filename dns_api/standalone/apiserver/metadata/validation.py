"""Validation errors and warnings for ObjectMeta whose field types have already been checked."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any

import orjson

from dns_api.standalone.resource import JsonObject, Resource
from dns_api.standalone.schema.errors import FieldError, forbidden, invalid, required, too_long
from dns_api.standalone.schema.go_format import quote
from lib.kube.names import (
    is_qualified_finalizer,
    validate_dns1123_label,
    validate_dns1123_subdomain,
    validate_label_value,
    validate_qualified_name,
)

type Metadata = Mapping[str, Any]

MAX_ANNOTATIONS_BYTES = 256 * 1024
_MAX_CACHED_CHARS = 128
_IMMUTABLE = ("name", "namespace", "uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds")
_NAME_VALIDATORS = {("", "namespaces"): validate_dns1123_label, ("", "services"): validate_dns1123_label}


def validate_object_meta(group: str, plural: str, obj: JsonObject, live: JsonObject | None) -> list[FieldError]:
    """Validate an object's metadata. `live` is None on create."""
    metadata = obj["metadata"]
    if live is not None:
        return _validate_update(group, metadata, live["metadata"])
    name = metadata.get("name", "")
    if not name:
        return [required("metadata.name", "name or generateName is required"), *_validate_content(group, metadata)]
    messages = _NAME_VALIDATORS.get((group, plural), validate_dns1123_subdomain)(name)
    return [*(invalid("metadata.name", name, message) for message in messages), *_validate_content(group, metadata)]


def _validate_update(group: str, metadata: Metadata, stored: Metadata) -> list[FieldError]:
    """Validate the metadata fields that an update changes."""
    errors = [
        invalid(f"metadata.{name}", metadata.get(name), "field is immutable")
        for name in _IMMUTABLE
        if metadata.get(name) != stored.get(name)
    ]
    if "deletionTimestamp" in stored:
        added = sorted(set(metadata.get("finalizers", ())) - set(stored.get("finalizers", ())))
        if added:
            joined = ", ".join(quote(name) for name in added)
            detail = "no new finalizers can be added if the object is being deleted, found new finalizers "
            errors.append(forbidden("metadata.finalizers", f"{detail}[]string{{{joined}}}"))
    changed = {name: value for name, value in metadata.items() if value != stored.get(name)}
    return [*errors, *_validate_content(group, changed)]


def _validate_content(group: str, metadata: Metadata) -> Iterator[FieldError]:
    yield from _validate_labels(metadata.get("labels", {}))
    yield from _validate_annotations(metadata.get("annotations", {}))
    yield from _validate_owners(metadata.get("ownerReferences", ()))
    yield from _validate_finalizers(metadata.get("finalizers", ()), core=not group)


def _validate_key(name: str) -> Sequence[str]:
    """Validate a label key, an annotation key or a finalizer. The same few recur in all objects."""
    return () if len(name) <= _MAX_CACHED_CHARS and _is_valid_key(name) else validate_qualified_name(name)


@lru_cache(maxsize=256)
def _is_valid_key(name: str) -> bool:
    return not validate_qualified_name(name)


def _validate_labels(labels: Mapping[str, str]) -> Iterator[FieldError]:
    for key, value in labels.items():
        for message in _validate_key(key):
            yield invalid("metadata.labels", key, message)
        yield from (invalid("metadata.labels", value, message) for message in validate_label_value(value))


def _validate_annotations(annotations: Mapping[str, str]) -> Iterator[FieldError]:
    size_bytes = 0
    for key, value in annotations.items():
        size_bytes += len(key.encode()) + len(value.encode())
        for message in _validate_key(key.lower()):
            yield invalid("metadata.annotations", key, message)
    if size_bytes > MAX_ANNOTATIONS_BYTES:
        yield too_long("metadata.annotations", MAX_ANNOTATIONS_BYTES)


def _validate_owners(owners: list[Mapping[str, Any]]) -> Iterator[FieldError]:
    controllers = []
    for index, owner in enumerate(owners):
        field = f"metadata.ownerReferences[{index}]"
        for name in ("apiVersion", "kind", "name", "uid"):
            if not owner.get(name):
                yield required(f"{field}.{name}", "must not be empty")
        if owner.get("apiVersion") == "v1" and owner.get("kind") == "Event":
            yield invalid(field, owner, "/v1, Kind=Event is disallowed from being an owner")
        if owner.get("controller"):
            controllers.append(f"{owner.get('kind')}/{owner.get('name')}")
    if len(controllers) > 1:
        detail = 'Only one reference can have Controller set to true. Found "true" in references for '
        yield invalid("metadata.ownerReferences", owners, f"{detail}{controllers[0]} and {controllers[1]}")


def _validate_finalizers(finalizers: list[str], *, core: bool) -> Iterator[FieldError]:
    for index, name in enumerate(finalizers):
        for message in _validate_key(name):
            yield invalid("metadata.finalizers", name, message)
        if core and not is_qualified_finalizer(name):
            detail = "name is neither a standard finalizer name nor is it fully qualified"
            yield invalid(f"metadata.finalizers[{index}]", name, detail)
    if {"orphan", "foregroundDeletion"} <= set(finalizers):
        yield invalid("metadata.finalizers", finalizers, "finalizer orphan and foregroundDeletion cannot be both set")


def collect_metadata_warnings(resource: Resource, metadata: JsonObject, stored: JsonObject) -> list[str]:
    """Remove duplicate ownerReferences in place, and return warnings about them and unqualified finalizers."""
    warnings = _deduplicate_owners(metadata)
    if resource.custom:
        known = set(stored.get("finalizers", ()))
        warnings += [
            f"metadata.finalizers: {quote(name)}: prefer a domain-qualified finalizer name to avoid accidental conflicts "
            "with other finalizer writers"
            for name in metadata.get("finalizers", ())
            if name not in known and not is_qualified_finalizer(name)
        ]
    return warnings


def _deduplicate_owners(metadata: JsonObject) -> list[str]:
    owners = metadata.get("ownerReferences", ())
    if len(owners) < 2:
        return []
    uids = Counter(str(owner.get("uid")) for owner in owners)
    repeated = sorted(uid for uid, count in uids.items() if count > 1)
    if not repeated:
        return []
    distinct = {orjson.dumps(owner, option=orjson.OPT_SORT_KEYS): owner for owner in owners}
    metadata["ownerReferences"] = list(distinct.values())
    joined = ", ".join(repeated)
    prefix = (
        ".metadata.ownerReferences contains duplicate entries; API server dedups owner references in 1.20+, and may "
    )
    return [
        f"{prefix}reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: {joined}"
    ]
