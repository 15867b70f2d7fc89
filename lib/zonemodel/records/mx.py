"""MX records."""

from collections.abc import Hashable, Iterator, Sequence
from typing import Annotated, Any, override

import pydantic

from lib.base.field import Field, FieldError, require_integer, validate_unique
from lib.base.model import Model
from lib.zonemodel.name import to_wire
from lib.zonemodel.records.model import (
    ATOMIC_LIST,
    RecordModel,
    ToggleLookup,
    ToggleState,
    absolute_name,
    labels_text,
    name_text,
    normalize_name,
    normalize_number,
    parse_number,
    require_host,
    validate_list,
)


class MXRecord(Model):
    """One mail exchange (RFC 1035 section 3.3.9)."""

    preference: Annotated[
        int,
        pydantic.Field(ge=0, le=65535, description="Priority of this mail server. Lower values are tried first."),
    ]
    exchange: Annotated[
        str,
        pydantic.Field(
            description='Host name of the mail server. A single record with "." and preference 0 disables mail (RFC 7505).'
        ),
    ]


class MXBody(Model):
    """The data of an MX record set."""

    records: Annotated[
        tuple[MXRecord, ...],
        pydantic.Field(min_length=1, description="MX records. Each pair of preference and exchange must be unique."),
        ATOMIC_LIST,
    ]


class MXModel(RecordModel[MXBody, MXRecord]):
    """The text form is `PREFERENCE EXCHANGE`."""

    @override
    def validate(self, record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
        records = record.at("mx.records")
        errors = list(
            validate_list(records, ToggleState.ON, "a non-empty list of records with preference and exchange")
        )
        yield from errors
        if errors:
            return
        items = list(records.items())
        for item in items:
            yield from require_integer(item.child("preference"), 0, 65535)
            exchange = item.child("exchange")
            if exchange.text != ".":
                yield from require_host(exchange)
        yield from _validate_null_mx(records, items)
        yield from validate_unique(items, _mx_key, "pair of preference and exchange")

    @override
    def values(self, body: MXBody) -> Sequence[MXRecord]:
        return body.records

    @override
    def build_body(self, values: Sequence[MXRecord]) -> MXBody:
        return MXBody(records=tuple(sorted(values, key=lambda mx: (mx.preference, mx.exchange))))

    @override
    def to_rdata(self, value: MXRecord) -> bytes:
        return encode_mx(value.preference, value.exchange)

    @override
    def from_rdata(self, rdata: bytes) -> MXRecord:
        return MXRecord(preference=int.from_bytes(rdata[:2]), exchange=name_text(rdata[2:]))

    @override
    def to_text(self, value: MXRecord) -> str:
        return f"{value.preference} {value.exchange}"

    @override
    def from_text(self, text: str) -> MXRecord:
        preference, _, exchange = text.partition(" ")
        return MXRecord(preference=parse_number(preference), exchange=exchange.strip())

    @override
    def normalize_text(self, text: str) -> str:
        preference, _, exchange = text.partition(" ")
        return f"{normalize_number(preference)} {normalize_name(exchange)}"

    @override
    def canonical_text(self, record: Any) -> str:
        return f"{record.preference} {labels_text(record.exchange.labels)}"

    @override
    def zone_file_text(self, canonical: str) -> str:
        return absolute_name(canonical)


def encode_mx(preference: int, exchange: str) -> bytes:
    """Encode MX rdata (RFC 1035 section 3.3.9). Raises ValueError if a field is out of range."""
    return bytes(divmod(preference, 256)) + to_wire(exchange)


def _validate_null_mx(records: Field, items: list[Field]) -> Iterator[FieldError]:
    """Require a null MX to be the only record and to have preference 0 (RFC 7505 section 3)."""
    null = next((item for item in items if item.child("exchange").text == "."), None)
    if null is None:
        return
    if len(items) != 1:
        yield records.error('exactly one item when an exchange is "." (null MX, RFC 7505)')
    preference = null.child("preference")
    if preference.integer not in {None, 0}:
        yield preference.error('0 when the exchange is "."')


def _mx_key(item: Field) -> Hashable | None:
    preference, exchange = item.child("preference").integer, item.child("exchange").text
    return None if preference is None or exchange is None else (preference, exchange)
