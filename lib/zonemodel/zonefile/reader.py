"""The master file parser (RFC 1035 section 5, RFC 2308 section 4, RFC 3597)."""

import copy
import io
import re
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final, Protocol, cast, override

import dns.exception
import dns.name
import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.tokenizer
import dns.ttl
from dns.rdtypes.ANY.SOA import SOA

from lib.base.files import decode_text
from lib.zonemodel.name import WireName
from lib.zonemodel.records import MAX_TTL_S
from lib.zonemodel.zonefile.duration import BoundedTokenizer, parse_duration
from lib.zonemodel.zonefile.generate import GenerateError, expand, parse_directive
from lib.zonemodel.zonefile.legacy_types import parse_rdata, type_number

_NO_ORIGIN: Final = "is relative and no origin is known; specify the origin or add $ORIGIN"
TIME_STAMP: Final = re.compile(r"\[(?:AGE|Aging):\d+\]", re.IGNORECASE)
"""What Windows DNS writes before the TTL of a dynamic record, for its own removal of stale records."""
_MAX_QUOTED_LENGTH: Final = 100
_LINE_END: Final = re.compile(r"\r\n|\r|\n")
_RAW_OCTET: Final = re.compile(r"\\\\|\\?([\udc80-\udcff])")
_RDATA_SYNTAX: Final = {
    "A": "one IPv4 address such as 192.0.2.1",
    "AAAA": "one IPv6 address such as 2001:db8::1",
    "CAA": 'flags from 0 to 255, a tag and a value, such as 0 issue "ca.example.net"',
    "CNAME": "one domain name",
    "DNAME": "one domain name",
    "MX": "a preference from 0 to 65535 and a domain name",
    "NS": "one domain name",
    "PTR": "one domain name",
    "SOA": "two domain names, then serial, refresh, retry, expire and minimum",
    "SRV": "priority, weight and port from 0 to 65535 and a domain name",
    "TXT": "strings of at most 255 octets each",
}


class ZoneFileError(ValueError):
    """A master file is unreadable or invalid. The error includes the file name and line number.

    `lacks_origin` is True if the file needs an origin and none is known. A caller that can guess one may try again.
    """

    def __init__(self, file: str, line: int, message: str, *, lacks_origin: bool = False) -> None:
        super().__init__(f"{file}:{line}: {message}")
        self.file = file
        self.line = line
        self.message = message
        self.lacks_origin = lacks_origin


@dataclass(frozen=True, slots=True)
class Location:
    """A file name and 1-based line number."""

    file: str
    line: int

    @override
    def __str__(self) -> str:
        return f"{self.file}:{self.line}"

    def error(self, message: str, *, lacks_origin: bool = False) -> ZoneFileError:
        return ZoneFileError(self.file, self.line, message, lacks_origin=lacks_origin)

    def unreadable(self, path: Path | str, error: OSError) -> ZoneFileError:
        return self.error(f"cannot read {path}: {error.strerror or error}")


def rdata_syntax(rdtype: dns.rdatatype.RdataType) -> str:
    """Describe a type's RDATA syntax for error messages."""
    kind = dns.rdatatype.to_text(rdtype)
    return _RDATA_SYNTAX.get(kind, f"{kind} record data, or \\# with a length and hexadecimal digits (RFC 3597)")


def describe_error(error: Exception) -> str:
    """Format a dnspython error as one readable line."""
    if isinstance(error, dns.name.NeedAbsoluteNameOrOrigin):
        return f"a name {_NO_ORIGIN}"
    text = " ".join((str(error) or error.__doc__ or type(error).__name__).split()).rstrip(".")
    return text[0].lower() + text[1:] if text[1:2].islower() else text


MAX_INCLUDE_DEPTH: Final = 8
MAX_RDATA_OCTETS: Final = 65535
MAX_ENTRY_CHARS: Final = 2**20
"""The longest line, with the further lines in its parentheses. The largest record needs about a quarter of this."""

_DIRECTIVES: Final = "$ORIGIN NAME, $TTL SECONDS, $INCLUDE FILE [ORIGIN] and $GENERATE RANGE RECORD"


@dataclass(frozen=True, slots=True)
class ParsedRecord:
    """A parsed record with a lowercase owner. `canonical` is its RDATA in canonical form (RFC 4034 section 6.2)."""

    owner: WireName
    rdtype: int
    ttl_s: int
    rdata: bytes
    canonical: bytes
    location: Location
    comment: str = ""


class EntryTokenizer(BoundedTokenizer):
    """A tokenizer that remembers the comment at the end of the last entry."""

    comment = ""

    def __init__(self, text: str | io.StringIO, name: str) -> None:
        super().__init__(text, name, _ASCII_ONLY)

    @override
    def get_eol_as_token(self) -> dns.tokenizer.Token:
        token = super().get_eol_as_token()
        self.comment = (token.comment or "").strip()
        return token


class _AsciiOnly(dns.name.IDNACodec):
    """A codec that rejects Unicode labels, because their encoding depends on the IDNA version."""

    @override
    def encode(self, label: str) -> bytes:
        if not label.isascii():
            message = f"the label {label!r} is not ASCII, write it in its xn-- form (RFC 5890)"
            raise dns.exception.SyntaxError(message)  # type: ignore[no-untyped-call]  # dnspython leaves it untyped
        return label.encode("ascii")


_ASCII_ONLY: Final = _AsciiOnly()  # type: ignore[no-untyped-call]  # dnspython leaves it untyped


@dataclass(slots=True)
class TtlState:
    """What decides the TTL of a record that states none, as in BIND. Shared with included files.

    A record that continues a record set of the current owner has the TTL of that set. Any other has `default_s`, which
    comes from $TTL (RFC 2308 section 4), or else the TTL of the record before it (RFC 1035 section 5.1). If the SOA
    record finds neither, its minimum field acts as $TTL.
    """

    default_s: int | None = None
    last_s: int | None = None
    _owner: bytes = b""
    _first_s: dict[int, int] = field(default_factory=dict)

    @property
    def implied_s(self) -> int | None:
        return self.last_s if self.default_s is None else self.default_s

    def assign(self, owner: WireName, rdtype: int, stated_s: int | None) -> int | None:
        """Return the TTL of the next record, or None if nothing gives it one."""
        own_s = self.implied_s if stated_s is None else stated_s
        if own_s is None:
            return None
        if owner != self._owner:
            self._owner, self._first_s = owner, {}
        # Each signature has the TTL of the set that it covers (RFC 4034 section 3).
        self.last_s = own_s if rdtype == dns.rdatatype.RRSIG else self._first_s.setdefault(rdtype, own_s)
        return self.last_s if stated_s is None else stated_s


class IncludedFiles(Protocol):
    """The files that $INCLUDE can name. Both methods raise OSError."""

    def find_include(self, directory: Path, name: str) -> Path:
        """Return the file that a file in `directory` means by `name`."""

    def read_text(self, path: Path) -> str: ...


def decode_zone_text(data: bytes, name: str) -> str:
    """Decode a zone file. Raises OSError.

    A name server serves the octets of a TXT value as they are in the file, so those that are not UTF-8 become escapes.
    """
    text = decode_text(data, name, "surrogateescape")
    if not text.isascii():
        text = _RAW_OCTET.sub(lambda match: f"\\{ord(match[1]) & 0xFF}" if match[1] else match[0], text)
    # A carriage return alone can be data in a quoted string, unless all lines end like that.
    return text.replace("\r\n", "\n") if "\n" in text else text.replace("\r", "\n")


def parse_origin(text: str, location: Location) -> dns.name.Name:
    """Parse a zone origin with an optional trailing dot. Raises ZoneFileError."""
    try:
        return dns.name.from_text(text, dns.name.root, _ASCII_ONLY).canonicalize()
    except dns.exception.DNSException as error:
        raise location.error(f"invalid origin {text!r} ({describe_error(error)}); expected a domain name") from error


class ZoneReader:
    """A single-pass parser for a master file and its includes.

    `origin` is the initial origin, defaulting to the SOA owner. $INCLUDE needs `directory`, where the file is, and
    `files`. The reader has no limits of its own, so reserve the text in a `ReadBudget` first.
    An included file's $TTL persists afterwards (RFC 2308 section 4), but its origin and current owner
    do not (RFC 1035 section 5.1).
    """

    def __init__(
        self,
        text: str,
        name: str,
        origin: dns.name.Name | None,
        directory: Path | None,
        *,
        files: IncludedFiles | None = None,
        ttl: TtlState | None = None,
    ) -> None:
        self._files = files
        self._has_directives = True
        self._depth = 0
        self._ttl = ttl or TtlState()
        self._owner: dns.name.Name | None = None
        self._open(text, name, origin, directory)

    def _open(self, text: str, name: str, origin: dns.name.Name | None, directory: Path | None) -> None:
        self._text = text
        self._name = name
        self._origin = origin
        self._directory = directory
        self._tokens = EntryTokenizer(text, name)
        self._lines: list[str] = []

    def _line(self, number: int) -> str:
        """Return a line, numbered from 1. The text is split only once, however many of its lines have errors."""
        self._lines = self._lines or _LINE_END.split(self._text)
        return self._lines[number - 1] if number <= len(self._lines) else ""

    def _quote(self, location: Location) -> str:
        """Quote and truncate a line for an error message."""
        stripped = self._line(location.line).strip()
        return repr(stripped if len(stripped) <= _MAX_QUOTED_LENGTH else f"{stripped[:_MAX_QUOTED_LENGTH]}...")

    def records(self) -> Iterator[ParsedRecord]:
        """Yield every record in file order; raises ZoneFileError."""
        while True:
            location = Location(self._name, self._tokens.line_number)
            self._begin_entry()
            try:
                token = self._tokens.get(want_leading=True)
                if token.is_eof():
                    return
                if token.is_eol():
                    continue
                if self._is_directive(token):
                    yield from self._parse_directive(token.value.upper(), location)
                elif (record := self._parse_record(token, location)) is not None:
                    yield record
            except ZoneFileError as error:
                self._reject_entry(error)
            except Exception as error:  # noqa: BLE001 - dnspython also raises struct.error and others for bad input
                allowed = f"NAME [TTL] [IN] TYPE DATA, {_DIRECTIVES}"
                self._reject_entry(self._syntax_error(location, error, f"one of {allowed}"))

    def _syntax_error(self, location: Location, error: Exception, expected: str) -> ZoneFileError:
        message = f"cannot parse {self._quote(location)} ({describe_error(error)}); expected {expected}"
        return location.error(message, lacks_origin=isinstance(error, dns.name.NeedAbsoluteNameOrOrigin))

    def _is_directive(self, token: dns.tokenizer.Token) -> bool:
        is_possible = self._has_directives and not self._tokens.multiline
        return is_possible and token.is_identifier() and token.value.startswith("$")

    def _begin_entry(self) -> None:
        """Called before each entry, so that a subclass which continues after an error can return to this place."""

    def _reject_entry(self, error: ZoneFileError) -> None:
        raise error

    def _parse_directive(self, name: str, location: Location) -> Iterator[ParsedRecord]:
        if name == "$ORIGIN":
            self._origin = self._parse_new_origin()
            self._tokens.get_eol_as_token()
        elif name == "$TTL":
            self._ttl.default_s = parse_ttl(self._tokens.get().value, location)
            self._tokens.get_eol_as_token()
        elif name == "$INCLUDE":
            yield from self._include(location)
        elif name == "$GENERATE":
            yield from self._generate(location)
        else:
            self._owner = None  # The word may have been meant as an owner.
            raise location.error(f"unknown directive {name}; expected one of {_DIRECTIVES}")

    def _parse_new_origin(self) -> dns.name.Name:
        return self._tokens.get_name(self._origin)

    def _include(self, location: Location) -> Iterator[ParsedRecord]:
        file = self._tokens.get_string()
        rest = self._tokens.get_remaining(1)
        origin = self._tokens.as_name(rest[0], self._origin) if rest else self._origin
        self._tokens.get_eol_as_token()
        if self._directory is None or self._files is None:
            raise location.error(f"$INCLUDE {file} is allowed only in a master file on disk")
        if self._depth >= MAX_INCLUDE_DEPTH:
            raise location.error(f"$INCLUDE is nested more than {MAX_INCLUDE_DEPTH} levels deep")
        try:
            path = self._files.find_include(self._directory, file)
            text = self._files.read_text(path)
        except OSError as error:
            raise location.unreadable(error.filename or file, error) from error
        nested = copy.copy(self)
        nested._depth += 1
        nested._open(text, str(path), origin, path.parent)
        yield from nested.records()

    def _generate(self, location: Location) -> Iterator[ParsedRecord]:
        self._tokens.get_remaining()
        self._tokens.get_eol_as_token()
        try:
            numbers, template = parse_directive(self._line(location.line))
            text = "\n".join(expand(template, number) for number in numbers)
            ttl = TtlState(self._ttl.default_s, self._ttl.last_s)
            nested = ZoneReader(text, self._name, self._origin, None, ttl=ttl)
            nested._has_directives = False  # As in BIND, the first word is a name, even if it starts with `$`.
            yield from [replace(record, location=location) for record in nested.records()]
            self._ttl.default_s, self._ttl.last_s = ttl.default_s, ttl.last_s
        except GenerateError as error:
            raise location.error(str(error)) from error
        except ZoneFileError as error:
            raise location.error(error.message, lacks_origin=error.lacks_origin) from error

    def _parse_record(self, first: dns.tokenizer.Token, location: Location) -> ParsedRecord | None:
        if first.is_whitespace():
            token = self._tokens.get()
            if token.is_eol_or_eof():
                return None
            self._tokens.unget(token)
            if self._owner is None:
                raise location.error("the record has no owner; start the line with a name or @")
        else:
            self._owner = None  # If the name is invalid, indented lines must not inherit the previous one.
            self._owner = self._absolute_owner(first, location)
        return self._parse_fields(self._owner, location)

    def _parse_fields(self, name: dns.name.Name, location: Location) -> ParsedRecord:
        ttl_s, rdtype = self._parse_ttl_class_type(location)
        if rdtype == dns.rdatatype.SOA and self._origin is None:
            self._origin = name
        rdata = self._parse_rdata(rdtype, location)
        if isinstance(rdata, SOA) and ttl_s is None and self._ttl.implied_s is None:
            self._ttl.default_s = min(rdata.minimum, MAX_TTL_S)
        owner = WireName(name.to_digestable())
        ttl_s = self._ttl.assign(owner, rdtype, ttl_s)
        if ttl_s is None:
            found = self._quote(location)
            raise location.error(f"no TTL in {found} and no default; add a TTL or a $TTL directive")
        wire = cast(bytes, rdata.to_wire())  # None only when a file to write to is given
        if len(wire) > MAX_RDATA_OCTETS:
            raise location.error(f"record data must be at most {MAX_RDATA_OCTETS} octets, got {len(wire)}")
        return ParsedRecord(owner, int(rdtype), ttl_s, wire, rdata.to_digestable(), location, self._tokens.comment)

    def _absolute_owner(self, token: dns.tokenizer.Token, location: Location) -> dns.name.Name:
        name = self._tokens.as_name(token, self._origin)
        if not name.is_absolute():
            raise location.error(f"the name {token.value!r} {_NO_ORIGIN}", lacks_origin=True)
        return name

    def _parse_ttl_class_type(self, location: Location) -> tuple[int | None, dns.rdatatype.RdataType]:
        """Read `[TTL] [class] type` or `[class] [TTL] type` (RFC 1035 section 5.1)."""
        ttl_s: int | None = None
        class_seen = False
        while True:
            token = self._tokens.get()
            if not token.is_identifier():
                found = self._quote(location)
                raise location.error(f"no record type in {found}; expected [TTL] [IN] TYPE DATA")
            text = token.value
            if ttl_s is None and text[0].isdigit():
                ttl_s = parse_ttl(text, location)
            elif not class_seen and (rdclass := _parse_class(text)) is not None:
                class_seen = True
                if rdclass != dns.rdataclass.IN:
                    raise location.error(f"class must be IN, got {text}")
            elif not TIME_STAMP.fullmatch(text):
                return ttl_s, _parse_type(text, location)

    def _parse_rdata(self, rdtype: dns.rdatatype.RdataType, location: Location) -> dns.rdata.Rdata:
        try:
            legacy = parse_rdata(rdtype, self._tokens, self._origin)
            if legacy is not None:
                return dns.rdata.GenericRdata(dns.rdataclass.IN, rdtype, legacy)
            return dns.rdata.from_text(
                dns.rdataclass.IN, rdtype, self._tokens, self._origin, relativize=False, idna_codec=_ASCII_ONLY
            )
        except dns.exception.DNSException as error:
            raise self._syntax_error(location, error, rdata_syntax(rdtype)) from error


def parse_entry(
    entry: bytes, origin: bytes | None, ttls: tuple[int | None, int | None]
) -> tuple[list[tuple[WireName, int, int, bytes]], tuple[int | None, ...]]:
    """Parse one entry for the native parser. Return its records and the new default TTLs, or raise ZoneFileError."""
    if len(entry) > MAX_ENTRY_CHARS:
        raise Location("", 1).error("the entry is too long")
    state = TtlState(*ttls)
    reader = ZoneReader(
        decode_zone_text(entry, ""), "", dns.name.from_wire(origin, 0)[0] if origin else None, None, ttl=state
    )
    records = [(each.owner, each.rdtype, each.ttl_s, each.rdata) for each in reader.records()]
    return records, (state.default_s, state.last_s)


def parse_ttl(text: str, location: Location) -> int:
    try:
        ttl_s = parse_duration(text)
    except dns.ttl.BadTTL as error:
        raise location.error(
            f"invalid TTL {text!r}; expected 0 to {MAX_TTL_S} seconds, or a duration such as 1h30m"
        ) from error
    if ttl_s > MAX_TTL_S:
        raise location.error(f"invalid TTL {text}; expected 0 to {MAX_TTL_S} seconds (RFC 2181 section 8)")
    return ttl_s


def _parse_class(text: str) -> dns.rdataclass.RdataClass | None:
    try:
        return dns.rdataclass.from_text(text)
    except dns.rdataclass.UnknownRdataclass, ValueError:
        return None


def _parse_type(text: str, location: Location) -> dns.rdatatype.RdataType:
    if (number := type_number(text)) is not None:
        return dns.rdatatype.RdataType.make(number)
    try:
        rdtype = dns.rdatatype.from_text(text)
    except (dns.rdatatype.UnknownRdatatype, ValueError) as error:
        allowed = "a type mnemonic such as A or TXT, or TYPE0 to TYPE65535 (RFC 3597)"
        raise location.error(f"unknown record type {text!r}; expected {allowed}") from error
    if rdtype == 0 or dns.rdatatype.is_metatype(rdtype):
        raise location.error(f"{text} is a reserved or meta type and cannot appear in a zone")
    return rdtype
