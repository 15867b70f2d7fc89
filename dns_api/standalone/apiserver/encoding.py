"""Content negotiation and JSON encoding of responses, either as objects or as a Table."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache

import orjson

from dns_api.standalone.apiserver.conversion import decode_record, encode_record
from dns_api.standalone.apiserver.read import Page
from dns_api.standalone.apiserver.scheduling import split_batches
from dns_api.standalone.printing.table import IncludeObject, build_rows, build_table
from dns_api.standalone.resource import JsonObject, Resource
from dns_api.standalone.status import not_acceptable
from dns_api.standalone.store.record import Record

JSON = "application/json"


@dataclass(frozen=True, slots=True)
class ResponseFormat:
    """Whether to respond with a Table, and how much of the object each row includes."""

    table: bool = False
    include_object: IncludeObject = "Metadata"


@lru_cache(maxsize=256)
def negotiate(accept: str, include_object: IncludeObject = "Metadata") -> ResponseFormat:
    """Return the first supported format in an Accept header. Raises ApiError 406 if there is none."""
    for clause in accept.split(",") if accept.strip() else ["*/*"]:
        media_type, *parameters = (part.strip() for part in clause.split(";"))
        values = dict(parameter.partition("=")[::2] for parameter in parameters)
        requested = values.get("as", "")
        if requested and (values.get("g"), values.get("v")) != ("meta.k8s.io", "v1"):
            continue
        if requested in ("", "Table") and media_type in (JSON, "application/*", "*/*"):
            return ResponseFormat(bool(requested), include_object)
    raise not_acceptable([JSON])


def encode_object(
    resource: Resource, record: Record, response_format: ResponseFormat, *, at_version: int | None = None
) -> bytes:
    """Encode a stored object. `at_version` overrides its resourceVersion, for filtered watch events."""
    if at_version is not None and at_version != record.version:
        obj = decode_record(resource, record)
        obj["metadata"]["resourceVersion"] = str(at_version)
        return encode_decoded(resource, obj, response_format)
    if not response_format.table:
        return encode_record(resource, record)
    return encode_decoded(resource, decode_record(resource, record), response_format)


def encode_decoded(resource: Resource, obj: JsonObject, response_format: ResponseFormat) -> bytes:
    if response_format.table:
        document = build_table(
            resource, [obj], include_object=response_format.include_object, list_metadata=_build_list_metadata(obj)
        )
        return orjson.dumps(document)
    return orjson.dumps(obj)


def encode_page(resource: Resource, page: Page, response_format: ResponseFormat) -> Iterator[bytes]:
    """Encode a list in chunks, reusing the stored JSON where possible."""
    yield _encode_list_header(resource, page, response_format)
    separator = b""
    for records in split_batches(page.records, lambda record: len(record.body)):
        yield separator + _encode_items(resource, records, response_format)
        separator = b","
    yield b"]}"


def _encode_list_header(resource: Resource, page: Page, response_format: ResponseFormat) -> bytes:
    """Encode a list up to the opening bracket of `items` or `rows`."""
    head: JsonObject = {"kind": resource.list_kind, "apiVersion": resource.api_version, "metadata": page.metadata}
    items = "items"
    if response_format.table:
        head = build_table(resource, (), include_object=response_format.include_object, list_metadata=page.metadata)
        items = "rows"
        del head[items]
    return b'%s,"%s":[' % (orjson.dumps(head)[:-1], items.encode())


def _encode_items(resource: Resource, records: Sequence[Record], response_format: ResponseFormat) -> bytes:
    """Encode comma-separated items or rows, without brackets."""
    if not response_format.table:
        return b",".join(encode_record(resource, record) for record in records)
    objects = [decode_record(resource, record) for record in records]
    return orjson.dumps(build_rows(resource, objects, include_object=response_format.include_object))[1:-1]


def _build_list_metadata(obj: JsonObject) -> JsonObject:
    return {"resourceVersion": obj["metadata"].get("resourceVersion", "")}
