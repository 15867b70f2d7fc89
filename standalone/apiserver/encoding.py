"""The forms in which a client may want objects: as they are, as a printed Table, or as metadata only.

Owns the choice by Accept header (api-concepts, "Receiving resources as Tables", "Metadata-only fetches") and the
encoding of objects, lists and bookmarks in that form.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import Enum
from functools import lru_cache
from typing import Any

import orjson
import yaml

from standalone.apiserver.conversion import decode_record, encode_record
from standalone.apiserver.read import Page
from standalone.apiserver.scheduling import split_batches
from standalone.apiserver.status import not_acceptable
from standalone.printing.table import IncludeObject, build_rows, build_table
from standalone.resource import Resource
from standalone.store.record import Record

JsonObject = dict[str, Any]

JSON = "application/json"
YAML = "application/yaml"


class Representation(Enum):
    """What an answer shows of an object."""

    OBJECT = ""
    TABLE = "Table"
    METADATA = "PartialObjectMetadata"
    METADATA_LIST = "PartialObjectMetadataList"


@dataclass(frozen=True, slots=True)
class ResponseFormat:
    """A shape in a media type. `include_object` says what of the object a Table row carries."""

    representation: Representation = Representation.OBJECT
    media_type: str = JSON
    include_object: IncludeObject = "Metadata"

    def encode_bookmark(self, resource: Resource, obj: JsonObject) -> bytes:
        """A bookmark in this form: in a Table it is the object of an otherwise empty row."""
        if self.representation is Representation.TABLE:
            document = build_table(
                resource, [obj], include_object=self.include_object, list_metadata=_build_list_metadata(obj)
            )
            return orjson.dumps(document)
        if self.representation is not Representation.OBJECT:
            return orjson.dumps(obj | {"kind": Representation.METADATA.value, "apiVersion": "meta.k8s.io/v1"})
        return orjson.dumps(obj)


@lru_cache(maxsize=256)
def negotiate(accept: str, include_object: IncludeObject = "Metadata") -> ResponseFormat:
    """The first form of an Accept header that this server can give. Raises ApiError 406 when there is none."""
    for clause in accept.split(",") if accept.strip() else ["*/*"]:
        media_type, *parameters = (part.strip() for part in clause.split(";"))
        values = dict(parameter.partition("=")[::2] for parameter in parameters)
        requested = values.get("as", "")
        if requested and (values.get("g"), values.get("v")) != ("meta.k8s.io", "v1"):
            continue
        representation = next((item for item in Representation if item.value == requested), None)
        if representation is None:
            continue
        if media_type in (JSON, "application/*", "*/*"):
            return ResponseFormat(representation, JSON, include_object)
        if media_type == YAML and representation is Representation.OBJECT:
            return ResponseFormat(representation, YAML)
    raise not_acceptable([JSON, YAML])


def encode_object(
    resource: Resource, record: Record, response_format: ResponseFormat, *, at_version: int | None = None
) -> bytes:
    """A stored object in a form. `at_version` shows it as of a later version, as the end of a selected watch needs."""
    if at_version is not None and at_version != record.version:
        obj = decode_record(resource, record)
        obj["metadata"]["resourceVersion"] = str(at_version)
        return encode_decoded(resource, obj, response_format)
    if response_format.representation is Representation.OBJECT and response_format.media_type == JSON:
        return encode_record(resource, record)
    return encode_decoded(resource, decode_record(resource, record), response_format)


def encode_decoded(resource: Resource, obj: JsonObject, response_format: ResponseFormat) -> bytes:
    """A decoded object in a form."""
    if response_format.representation is Representation.TABLE:
        document = build_table(
            resource, [obj], include_object=response_format.include_object, list_metadata=_build_list_metadata(obj)
        )
        return orjson.dumps(document)
    if response_format.representation is not Representation.OBJECT:
        return orjson.dumps(_to_partial_metadata(obj))
    return serialize(obj, response_format)


def encode_page(resource: Resource, page: Page, response_format: ResponseFormat) -> Iterator[bytes]:
    """A list in a form, in parts; stored bytes are joined without decoding them where that is possible."""
    yield _encode_list_header(resource, page, response_format)
    separator = b""
    for records in split_batches(page.records, lambda record: len(record.body)):
        yield separator + _encode_items(resource, records, response_format)
        separator = b"" if response_format.media_type == YAML else b","
    if response_format.media_type == JSON:
        yield b"]}"
    elif not page.records:
        yield b" []\n"


def _encode_list_header(resource: Resource, page: Page, response_format: ResponseFormat) -> bytes:
    """The beginning of a list, up to where its items or rows stand."""
    head: JsonObject = {"kind": resource.list_kind, "apiVersion": resource.api_version, "metadata": page.metadata}
    items = "items"
    if response_format.representation is Representation.TABLE:
        head = build_table(resource, (), include_object=response_format.include_object, list_metadata=page.metadata)
        items = "rows"
        del head[items]
    elif response_format.representation is not Representation.OBJECT:
        head |= {"kind": Representation.METADATA_LIST.value, "apiVersion": "meta.k8s.io/v1"}
    if response_format.media_type == YAML:
        return serialize(head, response_format) + b"items:" + (b"\n" if page.records else b"")
    return b'%s,"%s":[' % (orjson.dumps(head)[:-1], items.encode())


def _encode_items(resource: Resource, records: Sequence[Record], response_format: ResponseFormat) -> bytes:
    """Some of the items or rows, without what is around them."""
    if response_format.representation is Representation.OBJECT and response_format.media_type == JSON:
        return b",".join(encode_record(resource, record) for record in records)
    objects = [decode_record(resource, record) for record in records]
    if response_format.representation is Representation.TABLE:
        return orjson.dumps(build_rows(resource, objects, include_object=response_format.include_object))[1:-1]
    if response_format.representation is not Representation.OBJECT:
        return orjson.dumps([_to_partial_metadata(obj) for obj in objects])[1:-1]
    return serialize(objects, response_format)


def serialize(obj: JsonObject | list[JsonObject], response_format: ResponseFormat) -> bytes:
    """Any JSON value in the form's media type."""
    if response_format.media_type == YAML:
        text: str = yaml.dump(obj, Dumper=yaml.CSafeDumper, sort_keys=False)
        return text.encode()
    return orjson.dumps(obj)


def _to_partial_metadata(obj: JsonObject) -> JsonObject:
    return {"kind": Representation.METADATA.value, "apiVersion": "meta.k8s.io/v1", "metadata": obj["metadata"]}


def _build_list_metadata(obj: JsonObject) -> JsonObject:
    return {"resourceVersion": obj["metadata"].get("resourceVersion", "")}
