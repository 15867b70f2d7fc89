"""The record types that a RecordSet can declare, and operations on bodies of any type.

Each type implements `RecordModel` in a module of this package. See "Adding a record type" in CONTRIBUTING.md.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from functools import cached_property
from typing import Annotated, Any, Final, assert_never

import pydantic

from zonemodel import rdtype
from zonemodel.field import (
    Field,
    FieldError,
    FieldErrorType,
)
from zonemodel.model import Model
from zonemodel.name import (
    validate_owner_name,
)
from zonemodel.records.address import AAAABody, AAAAModel, ABody, AModel
from zonemodel.records.caa import CAABody, CAAModel
from zonemodel.records.cname import CNAMEBody, CNAMEModel
from zonemodel.records.model import (
    RecordModel,
    ToggleLookup,
)
from zonemodel.records.mx import MXBody, MXModel
from zonemodel.records.ns import NSBody, NSModel
from zonemodel.records.txt import TXTBody, TXTModel
from zonemodel.rrset import MAX_ANSWER_OCTETS, answer_octets

MAX_TTL_S: Final = 2**31 - 1
EXPECTED_OWNER: Final = (
    'a name relative to the zone ("www", "*.apps", or "@" for the apex) in lowercase ASCII without a trailing dot'
)


class RecordType(StrEnum):
    """The record types that a RecordSet supports."""

    A = "A"
    AAAA = "AAAA"
    TXT = "TXT"
    CNAME = "CNAME"
    MX = "MX"
    CAA = "CAA"
    NS = "NS"

    @cached_property
    def model(self) -> RecordModel[Any, Any]:
        """The validation and conversions of this type."""
        match self:
            case RecordType.A:
                return AModel(rdtype.A)
            case RecordType.AAAA:
                return AAAAModel(rdtype.AAAA)
            case RecordType.TXT:
                return TXTModel(rdtype.TXT)
            case RecordType.CNAME:
                return CNAMEModel(rdtype.CNAME)
            case RecordType.MX:
                return MXModel(rdtype.MX)
            case RecordType.CAA:
                return CAAModel(rdtype.CAA)
            case RecordType.NS:
                return NSModel(rdtype.NS)
            case _:
                assert_never(self)

    @cached_property
    def code(self) -> int:
        return self.model.code

    @cached_property
    def field(self) -> str:
        """The key of the body in specs, e.g. `cname`."""
        return self.value.lower()


class RecordBodies(Model):
    """The type-specific data of a record set. Only the field for the record set's type may be set."""

    a: Annotated[ABody | None, pydantic.Field(description="Record data for type A.")] = None
    aaaa: Annotated[AAAABody | None, pydantic.Field(description="Record data for type AAAA.")] = None
    txt: Annotated[TXTBody | None, pydantic.Field(description="Record data for type TXT.")] = None
    cname: Annotated[CNAMEBody | None, pydantic.Field(description="Record data for type CNAME.")] = None
    mx: Annotated[MXBody | None, pydantic.Field(description="Record data for type MX.")] = None
    caa: Annotated[CAABody | None, pydantic.Field(description="Record data for type CAA.")] = None
    ns: Annotated[
        NSBody | None, pydantic.Field(description="Record data for type NS, which delegates a child zone.")
    ] = None


MODELS: Final[Mapping[str, RecordModel[Any, Any]]] = {each: each.model for each in RecordType}
TYPES_BY_CODE: Final[Mapping[int, RecordType]] = {each.code: each for each in RecordType}
UNDERSCORE_TYPES: Final = frozenset(each for each in RecordType if each.model.allows_underscore)
_BODY_FIELDS: Final = tuple((each.field, each) for each in RecordType)
_CHECK_OTHER_BODIES_FIRST: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.TXT})


def present_body_types(bodies: RecordBodies) -> tuple[RecordType, ...]:
    """Return the types whose body is present."""
    return tuple([record_type for field, record_type in _BODY_FIELDS if getattr(bodies, field) is not None])


def record_values(record_type: RecordType, bodies: RecordBodies) -> Sequence[Any]:
    """Return the values in the body of one type, or an empty sequence if that body is absent."""
    body = getattr(bodies, record_type.field)
    return () if body is None else record_type.model.values(body)


def encode_bodies(bodies: RecordBodies) -> tuple[bytes, ...]:
    """Return the rdata of the body that is present, deduplicated and in canonical order (RFC 4034 section 6.3).

    Raises:
        ValueError: No body is present, or a value has no wire format.
    """
    rdatas: set[bytes] = set()
    fields = vars(bodies)
    for field, record_type in _BODY_FIELDS:
        if (body := fields[field]) is not None:
            model = record_type.model
            for value in model.values(body):
                rdatas.add(model.to_rdata(value))
    if not rdatas:
        raise ValueError("a record set needs a body")
    return tuple(sorted(rdatas))


def decode_body(record_type: RecordType, rdatas: Iterable[bytes]) -> dict[str, Any]:
    """Convert an RRset's rdata to the JSON form of a body, with sorted values. The result may still fail `validate_body`.

    Raises:
        NotTextError: A manifest cannot represent one of the records.
    """
    model = record_type.model
    body: Model = model.build_body([model.from_rdata(rdata) for rdata in sorted(rdatas)])
    return body.dump()


def validate_owner_field(name: Field, record_type: str | None) -> Iterator[FieldError]:
    """Validate a record set's name. Only some record types allow labels with a leading underscore."""
    if not name.text:
        return
    if error := validate_owner_name(name.text, allow_underscore=record_type in UNDERSCORE_TYPES):
        yield name.error(f"{EXPECTED_OWNER}; the name {error}")


def validate_body(record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
    """Validate the body fields of a RecordSet spec or ZoneUnit item. Unknown record types are skipped."""
    record_type = record.child("type").text
    model = MODELS.get(record_type) if record_type else None
    if model is None or record_type is None:
        return
    if record_type in _CHECK_OTHER_BODIES_FIRST:
        yield from _forbid_other_bodies(record, record_type)
        yield from model.validate(record, toggles)
    else:
        yield from model.validate(record, toggles)
        yield from _forbid_other_bodies(record, record_type)


def _forbid_other_bodies(record: Field, record_type: str) -> Iterator[FieldError]:
    body_field = record_type.lower()
    for other in RecordType:
        body = record.child(other.field)
        if other.field != body_field and body.present:
            allowed = f"nothing; a record set of type {record_type} can set only {record.child(body_field).path}"
            yield body.error(allowed, FieldErrorType.FORBIDDEN)


def validate_size(record: Field) -> Iterator[FieldError]:
    """Yield an error if the record set does not fit in a DNS message, even over TCP (RFC 1035 section 4.2.2)."""
    name = record.child("type").text
    if name not in set(RecordType):
        return
    body = record.child(RecordType(name).field)
    try:
        octets = answer_octets(encode_bodies(RecordBodies.model_validate({RecordType(name).field: body.value})))
    except ValueError:  # A Provider that disables core validation checks such bodies itself.
        return
    if octets > MAX_ANSWER_OCTETS:
        allowed = f"a record set of at most {MAX_ANSWER_OCTETS} octets in a DNS message (actual size: {octets})"
        yield body.error(allowed, FieldErrorType.TOO_LONG)
