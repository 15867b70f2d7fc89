"""Keys, records and events of the object store."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, NamedTuple

import orjson

from lib.kube.objects import field_text, parse_finalizers, share_text

_NO_LABELS: Mapping[str, str] = {}


class Key(NamedTuple):
    """An object's storage key. `namespace` is empty for cluster-scoped objects."""

    group: str
    plural: str
    namespace: str
    name: str


class EventType(StrEnum):
    """The type of a watch event."""

    ADDED = "ADDED"
    MODIFIED = "MODIFIED"
    DELETED = "DELETED"


class SelectableFields(NamedTuple):
    """The values of the fields that a field selector can name."""

    paths: tuple[str, ...]
    values: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Record:
    """An object's JSON at one resource version, with frequently used metadata extracted."""

    key: Key
    version: int
    body: bytes
    uid: str
    api_version: str
    labels: Mapping[str, str]
    owner_uids: tuple[str, ...]
    finalizers: tuple[str, ...]
    terminating: bool
    selectable: SelectableFields | None = None
    """Set by a write through the API, so that field selectors need not decode the object."""

    def object(self) -> dict[str, Any]:
        """Decode a new copy of the object, which the caller may modify."""
        decoded: dict[str, Any] = orjson.loads(self.body)
        return decoded


@dataclass(frozen=True, slots=True)
class Event:
    """A change to one object. For a deletion, `record` is the object's final state."""

    type: EventType
    record: Record
    previous: Record | None

    @property
    def version(self) -> int:
        return self.record.version

    @property
    def size_bytes(self) -> int:
        return len(self.record.body)


def build_record(
    key: Key, version: int, obj: Mapping[str, Any], body: bytes, selectable: SelectableFields | None = None
) -> Record:
    """Build a Record from an object and its encoded JSON."""
    metadata: Mapping[str, Any] = obj.get("metadata") or {}
    owners = metadata.get("ownerReferences") or ()
    return Record(
        key=key,
        version=version,
        body=body,
        uid=metadata.get("uid", ""),
        api_version=share_text(obj.get("apiVersion", "")),
        labels=metadata.get("labels") or _NO_LABELS,
        owner_uids=tuple(owner["uid"] for owner in owners),
        finalizers=parse_finalizers(metadata),
        terminating="deletionTimestamp" in metadata,
        selectable=selectable,
    )


def encode_at(key: Key, version: int, obj: dict[str, Any], selectable: SelectableFields | None = None) -> Record:
    """Set `metadata.resourceVersion` on `obj` and encode it as a Record."""
    obj["metadata"]["resourceVersion"] = str(version)
    body = bytes(memoryview(orjson.dumps(obj)))  # Copy to release orjson's over-allocated buffer.
    return build_record(key, version, obj, body, selectable)


def read_selectable(obj: Mapping[str, Any], paths: tuple[str, ...]) -> SelectableFields:
    return SelectableFields(paths, tuple([field_text(obj, path) for path in paths]))


def decode(key: Key, version: int, body: bytes) -> Record:
    """Build a Record from stored JSON."""
    return build_record(key, version, orjson.loads(body), body)
