"""Conversion of stored objects to the requested API version.

Custom resources only change apiVersion (conversion strategy None). Events also rename fields between groups.
"""

import orjson

from dns_api.standalone.resource import JsonObject, Resource
from dns_api.standalone.store.record import Record

_TO_EVENTS_GROUP = {
    "count": "deprecatedCount",
    "firstTimestamp": "deprecatedFirstTimestamp",
    "involvedObject": "regarding",
    "lastTimestamp": "deprecatedLastTimestamp",
    "message": "note",
    "reportingComponent": "reportingController",
    "source": "deprecatedSource",
}
_TO_CORE = {name: core_name for core_name, name in _TO_EVENTS_GROUP.items()}
_EVENT_FIELDS = {"v1": _TO_CORE, "events.k8s.io/v1": _TO_EVENTS_GROUP}


def decode_record(resource: Resource, record: Record) -> JsonObject:
    """Decode a new copy of the object in the API version of `resource`."""
    obj = record.object()
    return obj if record.api_version == resource.api_version else convert_version(resource, obj)


def encode_record(resource: Resource, record: Record) -> bytes:
    """Return the object as JSON in the API version of `resource`."""
    if record.api_version == resource.api_version:
        return record.body
    return orjson.dumps(decode_record(resource, record))


def convert_version(resource: Resource, obj: JsonObject) -> JsonObject:
    """Convert `obj` from another API version to that of `resource`."""
    names = _EVENT_FIELDS.get(resource.api_version, {}) if resource.kind == "Event" else {}
    renamed = {names.get(name, name): value for name, value in obj.items()}
    return renamed | {"apiVersion": resource.api_version}
