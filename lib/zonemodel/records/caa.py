"""CAA records."""

import re
from collections.abc import Hashable, Iterator, Sequence
from typing import Annotated, Any, Final, override

import pydantic

from lib.base.field import Field, FieldError, FieldErrorType, require_integer, require_string, validate_unique
from lib.base.model import Model
from lib.zonemodel.records.model import (
    ATOMIC_LIST,
    MAX_STRING_OCTETS,
    RecordModel,
    ToggleLookup,
    ToggleState,
    decode_utf8,
    encode_utf8,
    escape_octets,
    normalize_number,
    parse_number,
    validate_list,
)

MAX_RDATA_BYTES: Final = 65535
_TAG: Final = re.compile(r"[a-z0-9]{1,255}\Z")


class CAARecord(Model):
    """A Certification Authority Authorization record (RFC 8659)."""

    flags: Annotated[int, pydantic.Field(ge=0, le=255, description="Flags octet; 128 marks the property as critical.")]
    tag: Annotated[
        str,
        pydantic.Field(description="Property tag of lowercase letters and digits, such as issue, issuewild or iodef."),
    ]
    value: Annotated[str, pydantic.Field(description="Property value, written without quotes.")]


class CAABody(Model):
    """The data of a CAA record set."""

    records: Annotated[
        tuple[CAARecord, ...],
        pydantic.Field(
            min_length=1, description="CAA records. Each combination of flags, tag and value must be unique."
        ),
        ATOMIC_LIST,
    ]


class CAAModel(RecordModel[CAABody, CAARecord]):
    """The text form is `FLAGS TAG VALUE`. Tags are case-insensitive (RFC 8659 section 4.1)."""

    @override
    def validate(self, record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
        records = record.at("caa.records")
        errors = list(validate_list(records, ToggleState.ON, "a non-empty list of records with flags, tag and value"))
        yield from errors
        if errors:
            return
        items = list(records.items())
        for item in items:
            yield from require_integer(item.child("flags"), 0, 255)
            yield from _validate_tag(item.child("tag"))
            yield from _validate_caa_value(item.child("value"))
        yield from validate_unique(items, _caa_key, "combination of flags, tag and value")

    @override
    def values(self, body: CAABody) -> Sequence[CAARecord]:
        return body.records

    @override
    def build_body(self, values: Sequence[CAARecord]) -> CAABody:
        return CAABody(records=tuple(sorted(values, key=lambda caa: (caa.flags, caa.tag, caa.value))))

    @override
    def to_rdata(self, value: CAARecord) -> bytes:
        return encode_caa(value.flags, value.tag, value.value)

    @override
    def from_rdata(self, rdata: bytes) -> CAARecord:
        end = 2 + rdata[1]
        flags, tag, value = rdata[0], rdata[2:end], rdata[end:]
        return CAARecord(flags=flags, tag=decode_utf8(tag, "property tag"), value=decode_utf8(value, "property value"))

    @override
    def to_text(self, value: CAARecord) -> str:
        return f"{value.flags} {value.tag} {value.value}"

    @override
    def from_text(self, text: str) -> CAARecord:
        flags, tag, value = _split_text(text)
        return CAARecord(flags=parse_number(flags), tag=tag, value=value)

    @override
    def normalize_text(self, text: str) -> str:
        flags, tag, value = _split_text(text)
        return f"{normalize_number(flags)} {tag.lower()} {value}"

    @override
    def canonical_text(self, record: Any) -> str:
        return f'{record.flags} {escape_octets(record.tag).lower()} "{escape_octets(record.value)}"'


def encode_caa(flags: int, tag: str, value: str) -> bytes:
    """Encode CAA rdata (RFC 8659 section 4.1). Raises ValueError if a field is out of range."""
    octets = tag.encode("ascii")
    if not 1 <= len(octets) <= MAX_STRING_OCTETS:
        raise ValueError(f"CAA tag {tag!r} must be 1 to {MAX_STRING_OCTETS} octets, got {len(octets)}")
    return bytes((flags, len(octets))) + octets + value.encode()


def _split_text(text: str) -> tuple[str, str, str]:
    flags, _, rest = text.partition(" ")
    tag, _, value = rest.partition(" ")
    return flags, tag, value


def _validate_tag(tag: Field) -> Iterator[FieldError]:
    allowed = "a property tag of 1 to 255 lowercase letters and digits, such as issue (RFC 8659 section 4.1)"
    errors = list(require_string(tag, allowed))
    yield from errors
    if not errors and not _TAG.match(tag.text or ""):
        yield tag.error(allowed)


def _validate_caa_value(value: Field) -> Iterator[FieldError]:
    errors = list(require_string(value, "a non-empty string"))
    yield from errors
    if errors or value.text is None:
        return
    octets = encode_utf8(value.text)
    max_bytes = MAX_RDATA_BYTES - 2 - 255
    if octets is None:
        yield value.error("a string without unpaired Unicode surrogates")
    elif len(octets) > max_bytes:
        yield value.error(
            f"a string of at most {max_bytes} octets (actual size: {len(octets)})", FieldErrorType.TOO_LONG
        )


def _caa_key(item: Field) -> Hashable | None:
    flags, tag, value = item.child("flags").integer, item.child("tag").text, item.child("value").text
    return None if flags is None or tag is None or value is None else (flags, tag, value)
