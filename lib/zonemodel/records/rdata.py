"""Record data in presentation format (RFC 1035 section 5.1, RFC 3597), for any type."""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Any, Final, override

import dns.name
import dns.rdata
import dns.rdataclass
import dns.rdatatype

from lib.base.field import Field, FieldError, FieldErrorType, validate_unique
from lib.base.text import truncate
from lib.zonemodel import rdtype
from lib.zonemodel.protocol.parser import OPAQUE_NAME_TYPES, Parser
from lib.zonemodel.protocol.rdata import is_string_list, read_name
from lib.zonemodel.records.model import RecordModel, ToggleLookup, ToggleState, absolute_name, validate_list
from lib.zonemodel.zonefile import legacy_types
from lib.zonemodel.zonefile.duration import BoundedTokenizer

MAX_WIRE_OCTETS: Final = 65535
MAX_TEXT_CHARS: Final = 5 * MAX_WIRE_OCTETS
"""More text than the records of one DNS message need. An escaped octet takes four characters."""
MAX_PARTS: Final = 10_000
"""The most fields, labels and list items that are parsed at once. Each takes about 20 microseconds."""
EXPECTED_SIZE: Final = f"records that fit in a DNS message, with at most {MAX_PARTS} fields, labels and list items"
_FREE_LABELS: Final = 32
_CACHED_RECORDS: Final = 256
"""One change parses each of its records about ten times, in admission and in every controller that it passes."""
_MAX_CACHED_LENGTH: Final = 256

_TOKEN: Final = re.compile(r'(?:"(?:[^"\\]|\\.)*+"|\\.|\S)++')
_FIELD: Final = re.compile(r'(?:=?"(?:[^"\\]|\\.)*+"?|(?:[^\s"\\()=]|=(?!")|\\.?)++|[()])', re.DOTALL)
"""A field as dnspython splits it. The quoted value of an SVCB parameter keeps its `=`, because it can be a list."""
_SINGLE_RECORD: Final = re.compile(r'(?:"(?:[^"\\]|\\.)*+"|\\.|[^"\\;\n])*+')
_ADDRESS_OCTETS: Final = {rdtype.A: 4, rdtype.AAAA: 16}


def is_too_large(texts: Sequence[str]) -> bool:
    """Return whether parsing these records would take too long. The check itself takes a few milliseconds at most."""
    if len(texts) > MAX_PARTS or sum(map(len, texts)) > MAX_TEXT_CHARS:
        return True
    parts = 0
    for text in texts:
        for field in _FIELD.finditer(text):
            parts += _count_parts(field[0])
            if parts > MAX_PARTS:
                return True
    return False


def _count_parts(field: str) -> int:
    """Estimate the work of parsing one field, which may be a name or a comma-separated list."""
    is_string = field.startswith('"')
    if is_string:
        return 1
    labels = field.count(".")
    # dnspython encodes a name in quadratic time, so very long names count extra.
    return 1 + field.count(",") + labels + labels * labels // _FREE_LABELS


def parse_rdatas(code: int, texts: Sequence[str], origin: dns.name.Name | None = None) -> list[bytes]:
    """Convert the records of one set to wire format, in bounded time. Raises ValueError."""
    if is_too_large(texts):
        raise ValueError(f"expected {EXPECTED_SIZE}")
    wires, octets = [], 0
    for text in texts:
        wires.append(parse_rdata(code, text, origin))
        # Short text can expand a thousandfold, as in the port bitmap of WKS.
        octets += len(wires[-1])
        if octets > MAX_WIRE_OCTETS:
            raise ValueError(f"expected {EXPECTED_SIZE}")
    return wires


def parse_rdata(code: int, text: str, origin: dns.name.Name | None = None) -> bytes:
    """Convert one record to wire format. Names must be absolute unless `origin` is given. Raises ValueError."""
    if origin is None and len(text) <= _MAX_CACHED_LENGTH:
        return _parse_short_rdata(code, text)
    return _parse_rdata(code, text, origin)


@lru_cache(maxsize=_CACHED_RECORDS)
def _parse_short_rdata(code: int, text: str) -> bytes:
    return _parse_rdata(code, text, None)


def _parse_rdata(code: int, text: str, origin: dns.name.Name | None) -> bytes:
    if is_too_large((text,)):
        raise ValueError(f"expected {EXPECTED_SIZE}")
    if not _SINGLE_RECORD.fullmatch(text):
        raise ValueError("it must be one line with balanced quotes and no unquoted semicolon")
    if not text.isascii() and code != rdtype.TXT:
        raise ValueError("non-ASCII octets must be escaped")
    try:
        tokens = BoundedTokenizer(text)
        wire = legacy_types.parse_rdata(code, tokens, origin)
        if wire is None:
            kind = dns.rdatatype.RdataType.make(code)
            wire = dns.rdata.from_text(dns.rdataclass.IN, kind, tokens, origin, relativize=False).to_wire() or b""
    except dns.name.NeedAbsoluteNameOrOrigin as error:
        raise ValueError("names must end with a dot") from error
    except Exception as error:  # dnspython also raises struct.error and others for out-of-range fields.
        raise ValueError(str(error)) from error
    load_rdata(code, wire)
    return wire


def load_rdata(code: int, wire: bytes) -> Any:
    """Return the dnspython record for uncompressed rdata. Raises ValueError if it is malformed."""
    return _load_short_rdata(code, bytes(wire)) if len(wire) <= _MAX_CACHED_LENGTH else _load_rdata(code, wire)


@lru_cache(maxsize=_CACHED_RECORDS)
def _load_short_rdata(code: int, wire: bytes) -> Any:
    return _load_rdata(code, wire)  # The records of dnspython are immutable.


def _load_rdata(code: int, wire: bytes) -> Any:
    try:
        record = Parser(bytes(wire)).get_rdata(dns.rdataclass.IN, code, 0, len(wire))
        record.to_text()
        encoded = record.to_wire()
    except Exception as error:  # See parse_rdata.
        raise ValueError(str(error)) from error
    if encoded != wire:
        raise ValueError("the data is compressed or has extra octets")
    return record


def format_rdata(code: int, wire: bytes) -> str:
    """Format rdata, using the generic syntax if the type's own syntax does not round-trip."""
    # Most records of a large zone are A records. Every address round-trips, so the slow check is not needed.
    if code == dns.rdatatype.A and len(wire) == 4:
        return ".".join(map(str, wire))
    with suppress(ValueError):
        text: str = load_rdata(code, wire).to_text(chunksize=0).strip()
        if text and parse_rdata(code, text) == wire:
            return text
    return f"\\# {len(wire)} {wire.hex()}".rstrip()


def canonical_rdata(code: int, wire: bytes) -> bytes:
    """Lowercase the names in rdata, so that equivalent records are equal. Raises ValueError if it is malformed."""
    if _is_address_or_text(code, wire):
        return bytes(wire)
    record = load_rdata(code, wire)
    if code in (rdtype.SVCB, rdtype.HTTPS):
        target, end = read_name(wire, 2)
        return wire[:2] + target.lower() + wire[end:]
    return wire.lower() if code in OPAQUE_NAME_TYPES else bytes(record.to_digestable())


def _is_address_or_text(code: int, wire: bytes) -> bool:
    """Recognize well-formed data of the commonest types, which have no names. dnspython takes a hundred times as long."""
    if code != rdtype.TXT:
        return len(wire) == _ADDRESS_OCTETS.get(code)
    return is_string_list(wire)


def split_fields(layout: str, text: str) -> list[int | str]:
    """Split presentation format into JSON values. Raises ValueError if they cannot represent it.

    `layout` has one letter per field: `i` for an integer, `n` for a name, `q` for a quoted string and `r` for the rest.
    """
    if text.startswith("\\#"):
        raise ValueError("the data has only the generic syntax of RFC 3597")
    tokens = iter(_TOKEN.findall(text))
    values: list[int | str] = []
    for kind in layout:
        token = " ".join(tokens) if kind == "r" else next(tokens, "")
        if kind == "n":
            token = token.removesuffix(".") or "."
        elif kind == "q":
            token = re.sub(r"\\(.)", r"\1", token[1:-1])
        values.append(int(token) if kind == "i" else token)
    if join_fields(layout, values) != text:
        raise ValueError("strings must be printable ASCII")
    return values


def join_fields(layout: str, values: Iterable[Any]) -> str:
    """Build presentation format; the inverse of `split_fields`."""
    return " ".join([_FORMATTERS[kind](value) for kind, value in zip(layout, values, strict=True)]).strip()


_FORMATTERS: Final[dict[str, Callable[[Any], str]]] = {
    "i": lambda number: str(int(number)),
    "n": lambda name: absolute_name(str(name)),
    "q": lambda text: '"{}"'.format(re.sub(r'["\\]', r"\\\g<0>", text or "")),
    "r": lambda text: "" if text is None else str(text),
}


def validate_records(records: Field, code: int, to_text: Callable[[Field], str]) -> Iterator[FieldError]:
    """Require the items of a list to be distinct, well-formed records."""
    items = list(records.items())
    texts = [to_text(item) for item in items]
    if is_too_large(texts):
        yield records.error(EXPECTED_SIZE, FieldErrorType.TOO_LONG)
        return
    parsed = {}
    octets = 0
    for item, text in zip(items, texts, strict=True):
        if octets > MAX_WIRE_OCTETS:
            yield records.error(EXPECTED_SIZE, FieldErrorType.TOO_LONG)
            return
        try:
            parsed[item.path] = canonical_rdata(code, parse_rdata(code, text))
            octets += len(parsed[item.path])
        except ValueError as error:
            kind = dns.rdatatype.to_text(dns.rdatatype.RdataType.make(code))
            yield item.error(f"valid {kind} record data ({truncate(ascii(str(error))[1:-1], 120)})")
    yield from validate_unique(items, lambda item: parsed.get(item.path), "record")


def validate_rdata(rdata: Field, code: int) -> Iterator[FieldError]:
    """Validate the `rdata` field of a record set."""
    errors = list(validate_list(rdata, ToggleState.ON, "a non-empty list of records in zone file syntax"))
    errors = errors or [item.error("a record in zone file syntax") for item in rdata.items() if not item.text]
    yield from errors or validate_records(rdata, code, lambda item: item.text or "")
    if code == rdtype.DNAME and rdata.size > 1:
        yield rdata.error("exactly one DNAME record (RFC 6672 section 2.4)", FieldErrorType.TOO_MANY)


class RdataModel(RecordModel[Any, bytes]):
    """A type whose body is the `rdata` list. Values are rdata, and the text form is the presentation format."""

    @override
    def validate(self, record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
        return validate_rdata(record.child("rdata"), self.code)

    @override
    def values(self, body: Any) -> Sequence[bytes]:
        return parse_rdatas(self.code, body)

    @override
    def build_body(self, values: Sequence[bytes]) -> Any:
        return [format_rdata(self.code, value) for value in values]

    @override
    def to_rdata(self, value: bytes) -> bytes:
        return value

    @override
    def from_rdata(self, rdata: bytes) -> bytes:
        return rdata

    @override
    def to_text(self, value: bytes) -> str:
        return format_rdata(self.code, canonical_rdata(self.code, value))

    @override
    def from_text(self, text: str) -> bytes:
        return parse_rdata(self.code, text, dns.name.root)

    @override
    def normalize_text(self, text: str) -> str:
        try:
            return self.to_text(self.from_text(text))
        except ValueError:
            return text

    @override
    def canonical_text(self, record: Any) -> str:
        try:
            return self.to_text(record.to_wire())
        except ValueError:
            return format_rdata(self.code, record.to_wire())
