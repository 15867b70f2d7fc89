"""The interface that every record type implements, and helpers shared between types."""

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Enum
from typing import Any, Final, override

import pydantic

from lib.base.address import is_address
from lib.base.field import Field, FieldError, require_list, require_string
from lib.base.model import Model
from lib.zonemodel.name import WireName, label_text, to_wire, validate_domain_name, wire_labels

MAX_STRING_OCTETS: Final = 255
MAX_RECORDS: Final = 4096

"""Maximum records per set: a 65,535-octet DNS message holds no more at 16 octets each."""
EXPECTED_HOST: Final = "a lowercase ASCII DNS name without a trailing dot"
ATOMIC_LIST = pydantic.Field(json_schema_extra={"x-kubernetes-list-type": "atomic"})

_URI: Final = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*:")
_PRINTABLE: Final = {code: chr(code) for code in range(0x20, 0x7F)} | {0x5C: "\\\\"}


class NotTextError(ValueError):
    """Record data is not valid UTF-8, so a manifest cannot represent it."""


class ToggleState(Enum):
    """The state of a core validation. It is UNKNOWN if the Provider, which could disable it, is unavailable."""

    ON = "on"
    OFF = "off"
    UNKNOWN = "unknown"


class CoreValidation(Enum):
    """The core validations that a Provider can disable for a record set."""

    REQUIRE_TTL = "require-ttl"
    REQUIRE_A_ADDRESSES = "require-a-addresses"
    REQUIRE_AAAA_ADDRESSES = "require-aaaa-addresses"
    REQUIRE_TXT_VALUES = "require-txt-values"
    FORBID_CNAME_APEX = "forbid-cname-apex"
    FORBID_TXT_NON_PRINTABLE_ASCII = "forbid-txt-non-printable-ascii"


type ToggleLookup = Callable[[CoreValidation], ToggleState]


class RecordModel[BodyT: Model, ValueT](ABC):
    """Validation and conversions for one record type.

    A *body* is the type's field in a RecordSet spec. It holds one *value* per record. A record has three other forms:

    - *rdata*: the uncompressed wire format.
    - *text*: its fields separated by spaces, without quotes or escapes. Ownership markers persist this form.
    - *canonical text*: a printable form for comparing and displaying DNS answers, which may contain arbitrary bytes.
    """

    def __init__(self, code: int) -> None:
        self.code = code

    @abstractmethod
    def validate(self, record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
        """Validate this type's body in an unparsed RecordSet spec or ZoneUnit item."""

    @abstractmethod
    def values(self, body: BodyT) -> Sequence[ValueT]:
        """Return one value per record, in declaration order."""

    @abstractmethod
    def build_body(self, values: Sequence[ValueT]) -> BodyT:
        """Build a body from at least one value. Values arrive in rdata order and may be sorted for readability."""

    @abstractmethod
    def to_rdata(self, value: ValueT) -> bytes:
        """Encode a value. Raises ValueError if it has no wire format."""

    @abstractmethod
    def from_rdata(self, rdata: bytes) -> ValueT:
        """Decode well-formed rdata. Raises NotTextError if a manifest cannot represent it."""

    @abstractmethod
    def to_text(self, value: ValueT) -> str:
        """Return the text form of a value."""

    @abstractmethod
    def from_text(self, text: str) -> ValueT:
        """Parse the text form. For malformed text, either this method or `to_rdata` raises ValueError."""

    @abstractmethod
    def normalize_text(self, text: str) -> str:
        """Map equivalent text forms to the same string. Malformed text must not raise."""

    @abstractmethod
    def canonical_text(self, record: Any) -> str:
        """Format a dnspython record of this type as printable ASCII that is equal for equivalent records."""

    def zone_file_text(self, canonical: str) -> str:
        """Convert canonical text to zone file syntax."""
        return canonical


class StringModel[BodyT: Model](RecordModel[BodyT, str]):
    """A record type whose value is a single string."""

    @override
    def to_text(self, value: str) -> str:
        return value

    @override
    def from_text(self, text: str) -> str:
        return text.strip()


class NameModel[BodyT: Model](StringModel[BodyT]):
    """A record type whose value is a domain name."""

    @override
    def to_rdata(self, value: str) -> bytes:
        return to_wire(value)

    @override
    def from_rdata(self, rdata: bytes) -> str:
        return name_text(rdata)

    @override
    def normalize_text(self, text: str) -> str:
        return normalize_name(text)

    @override
    def canonical_text(self, record: Any) -> str:
        return labels_text(record.target.labels)

    @override
    def zone_file_text(self, canonical: str) -> str:
        return absolute_name(canonical)


def validate_list(field: Field, required: ToggleState, allowed: str) -> Iterator[FieldError]:
    """Require a list of 1 to MAX_RECORDS items. UNKNOWN allows a missing list, and OFF skips the check."""
    if required is ToggleState.OFF or (required is ToggleState.UNKNOWN and not field.present):
        return
    yield from require_list(field, allowed, MAX_RECORDS)


def require_host(
    host: Field, validate_name: Callable[[str], str | None] = validate_domain_name
) -> Iterator[FieldError]:
    """Yield an error if the field is missing or is not a canonical host name."""
    yield from require_string(host, EXPECTED_HOST)
    yield from validate_host(host, validate_name)


def validate_host(
    host: Field, validate_name: Callable[[str], str | None] = validate_domain_name
) -> Iterator[FieldError]:
    """Yield an error if the field is a non-empty string that is not a canonical host name."""
    if not host.text:
        return
    if is_address(host.text):
        yield host.error(f"{EXPECTED_HOST}, not an IP address")
    elif _URI.match(host.text):
        yield host.error(f"{EXPECTED_HOST}, not a URL or URI")
    elif error := validate_name(host.text):
        yield host.error(f"{EXPECTED_HOST}; the name {error}")


def name_text(wire: bytes) -> str:
    """Format an uncompressed wire-format name with `labels_text`."""
    return labels_text(wire_labels(WireName(wire)))


def labels_text(labels: Iterable[bytes]) -> str:
    """Format a name in lowercase without a trailing dot, or as "." for the root.

    Special characters are escaped (RFC 1035 section 5.1), so only a DNS-SD instance name can have them.
    """
    return ".".join([label_text(label) for label in labels if label]) or "."


def absolute_name(text: str) -> str:
    """Append a trailing dot if there is none."""
    return text if text.endswith(".") else f"{text}."


def normalize_name(name: str) -> str:
    """Lowercase a name and remove surrounding whitespace and the trailing dot."""
    return name.strip().lower().removesuffix(".")


def normalize_number(digits: str) -> str:
    """Remove leading zeros from a decimal number. Other text is returned unchanged."""
    return digits.lstrip("0") or "0" if digits.isdecimal() and digits.isascii() else digits


def parse_number(digits: str) -> int:
    """Parse one to nine ASCII digits, or raise ValueError."""
    if not (digits.isascii() and digits.isdecimal() and len(digits) < 10):
        raise ValueError(f"{digits!r} is not an unsigned decimal number of at most 9 digits")
    return int(digits)


def escape_octets(octets: bytes) -> str:
    """Escape backslashes and non-printable octets (RFC 1035 section 5.1), making untrusted data safe to print."""
    return "".join(_PRINTABLE.get(each) or f"\\{each:03}" for each in octets)


def encode_utf8(text: str) -> bytes | None:
    """Encode text as UTF-8, or return None if it contains a lone surrogate."""
    try:
        return text.encode()
    except UnicodeEncodeError:
        return None


def decode_utf8(octets: bytes, what: str) -> str:
    """Decode UTF-8, or raise NotTextError naming the field as `what`."""
    try:
        return octets.decode()
    except UnicodeDecodeError as error:
        raise NotTextError(f"the {what} contains the octet 0x{octets[error.start]:02x}, which is not UTF-8") from error
