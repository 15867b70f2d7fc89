"""TXT records."""

import re
from collections.abc import Iterator, Sequence
from typing import Annotated, Any, Final, override

import pydantic

from lib.base.field import Field, FieldError, FieldErrorType, require_string, validate_unique
from lib.base.model import CompactModel
from lib.zonemodel import rdtype
from lib.zonemodel.records.model import (
    ATOMIC_LIST,
    MAX_STRING_OCTETS,
    CoreValidation,
    StringModel,
    ToggleLookup,
    ToggleState,
    decode_utf8,
    encode_utf8,
    escape_octets,
    validate_list,
)
from lib.zonemodel.records.rdata import parse_rdata

MAX_TEXT_BYTES: Final = 4000
TEXT_TYPES: Final = ("TXT", "SPF")
_NOT_PRINTABLE: Final = re.compile(r"[^\x20-\x7e]")
_QUOTED_STRING: Final = re.compile(rb'"((?:[^"\\]|\\[0-9]{3}|\\[^0-9])*)"')
_QUOTED_STRINGS: Final = re.compile(rb"(?:%b[ \t]*)+" % _QUOTED_STRING.pattern)
_ESCAPE: Final = re.compile(rb"\\(?:([0-9]{3})|([^0-9]))")


class TXTBody(CompactModel):
    """The data of a TXT record set (RFC 1035 section 3.3.14)."""

    values: Annotated[
        tuple[str, ...],
        pydantic.Field(
            min_length=1,
            description="Unquoted values of 1 to 4000 octets. Values over 255 octets are split into multiple strings automatically.",
        ),
        ATOMIC_LIST,
    ]


class TXTModel(StringModel[TXTBody]):
    """Each value is the concatenation of a record's character-strings; their boundaries are not preserved."""

    @override
    def validate(self, record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
        values = record.at("txt.values")
        required = toggles(CoreValidation.REQUIRE_TXT_VALUES)
        errors = list(validate_list(values, required, f"a non-empty list of strings of 1 to {MAX_TEXT_BYTES} octets"))
        yield from errors
        if errors or required is ToggleState.OFF:
            return
        printable = toggles(CoreValidation.FORBID_TXT_NON_PRINTABLE_ASCII) is ToggleState.ON
        items = list(values.items())
        for item in items:
            yield from _validate_text(item, printable)
        yield from validate_unique(items, lambda item: item.text, "value")

    @override
    def values(self, body: TXTBody) -> Sequence[str]:
        return body.values

    @override
    def build_body(self, values: Sequence[str]) -> TXTBody:
        return TXTBody(values=tuple(sorted(set(values))))

    @override
    def to_rdata(self, value: str) -> bytes:
        return encode_text(value)

    @override
    def from_rdata(self, rdata: bytes) -> str:
        return decode_utf8(join_strings(rdata), "text")

    @override
    def from_text(self, text: str) -> str:
        return text

    @override
    def normalize_text(self, text: str) -> str:
        return text

    @override
    def canonical_text(self, record: Any) -> str:
        return escape_octets(b"".join(record.strings))

    @override
    def zone_file_text(self, canonical: str) -> str:
        return '"{}"'.format(canonical.replace('"', '\\"'))


def split_strings(octets: bytes) -> list[bytes]:
    """Split data into one or more character-strings of at most 255 octets (RFC 1035 section 3.3)."""
    if len(octets) <= MAX_STRING_OCTETS:
        return [octets]
    return [octets[start : start + MAX_STRING_OCTETS] for start in range(0, len(octets), MAX_STRING_OCTETS)]


def encode_text(text: str | bytes) -> bytes:
    """Encode octets, or text in UTF-8, as TXT rdata."""
    octets = text.encode() if isinstance(text, str) else text
    return b"".join([bytes((len(chunk),)) + chunk for chunk in split_strings(octets)])


def parse_text(text: str) -> bytes:
    r"""Convert a TXT or SPF value, as a person enters it in a command, a form or a DNSEndpoint, to rdata.

    A value that starts with a quote is in zone file syntax, such as `"v=DKIM1; " "p=MIIB"`, and keeps its strings.
    So is a value that starts with `\# ` (RFC 3597). Any other value is literal text, including its spaces, semicolons
    and backslashes. Unlike in a zone file, a string may have more than 255 octets, and is then split.

    Raises:
        ValueError: The value is in zone file syntax, and is malformed.
    """
    if not text.startswith(('"', "\\# ")):
        return encode_text(text)
    octets = text.encode()
    if not _QUOTED_STRINGS.fullmatch(octets):
        return parse_rdata(rdtype.TXT, text)
    return b"".join(encode_text(_ESCAPE.sub(_unescape, each)) for each in _QUOTED_STRING.findall(octets))


def _unescape(escape: re.Match[bytes]) -> bytes:
    digits, character = escape.groups()
    if digits is None:
        return character
    if int(digits) > 0xFF:
        raise ValueError(f"the escape \\{int(digits)} must be at most \\255")
    return bytes([int(digits)])


def join_strings(rdata: bytes) -> bytes:
    """Concatenate the character-strings in TXT rdata."""
    return b"".join(list_strings(rdata))


def list_strings(rdata: bytes) -> list[bytes]:
    """Return the character-strings in TXT rdata."""
    strings = []
    position = 0
    while position < len(rdata):
        end = position + 1 + rdata[position]
        strings.append(rdata[position + 1 : end])
        position = end
    return strings


def _validate_text(item: Field, printable: bool) -> Iterator[FieldError]:
    allowed = f"a string of 1 to {MAX_TEXT_BYTES} octets in UTF-8"
    errors = list(require_string(item, allowed))
    yield from errors
    if errors or item.text is None:
        return
    octets = encode_utf8(item.text)
    if octets is None:
        yield item.error(f"{allowed}, without unpaired surrogates")
    elif len(octets) > MAX_TEXT_BYTES:
        yield item.error(f"{allowed} (actual size: {len(octets)})", FieldErrorType.TOO_LONG)
    if printable and (unprintable := _NOT_PRINTABLE.search(item.text)):
        character = f"U+{ord(unprintable[0]):04X}"
        yield item.error(
            f"printable ASCII only (0x20 to 0x7e); the value contains {character} at position {unprintable.start()}"
        )
