"""Names inside record sets: owners, and the hosts that records point at.

Seed of the rules: RFC 1035 section 2.3.1 for host names, RFC 8552 for names with underscores. Nothing is normalised.

The bodies of the seven record types: what each must hold, and that no other body stands beside it.

One generator of faults for each type, in the order in which a person should read them. Knows neither Providers nor zones.

How large a record set may be: one that no DNS message can hold could never be asked for.

Reads a body that has no other fault. Knows neither Providers nor zones.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Iterator, Mapping
from enum import Enum
from ipaddress import AddressValueError, IPv4Address, IPv6Address, ip_address
from typing import Final

from controllers.core.providercontract.field import (
    Field,
    FieldError,
    FieldErrorType,
    require_integer,
    require_list,
    require_string,
    validate_unique,
)
from zonemodel.name import APEX, validate_domain_name, validate_owner_name, validate_target_name
from zonemodel.record import RecordBodies, RecordType, encode_bodies
from zonemodel.rrset import MAX_ANSWER_OCTETS, answer_octets

EXPECTED_OWNER: Final = (
    'a name relative to the zone: "@" for the apex, "*", "*.rel" or "rel" in lowercase ASCII without a trailing dot'
)
EXPECTED_HOST: Final = "a lowercase ASCII DNS name without a trailing dot"
UNDERSCORE_TYPES: Final = frozenset({RecordType.TXT, RecordType.CNAME})

_URI: Final = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*:")


def validate_owner_field(name: Field, record_type: str | None) -> Iterator[FieldError]:
    """Object to a name that is no owner of that type; labels of TXT and CNAME owners may begin with an underscore."""
    if not name.text:
        return
    if error := validate_owner_name(name.text, allow_underscore=record_type in UNDERSCORE_TYPES):
        yield _name_error(name, EXPECTED_OWNER, error)


def validate_delegation(name: Field) -> Iterator[FieldError]:
    """Object to an owner that cannot be delegated to a child zone: the apex and wildcards."""
    if name.text == "@":
        yield name.error(
            "the name of a child zone; the provider owns the NS records of the apex", FieldErrorType.FORBIDDEN
        )
    elif name.text == "*" or (name.text or "").startswith("*."):
        yield name.error("the name of a child zone; a wildcard cannot be delegated", FieldErrorType.FORBIDDEN)


def require_host(
    host: Field, validate_name: Callable[[str], str | None] = validate_domain_name
) -> Iterator[FieldError]:
    """Object to a field that is absent or no canonical name of a host; `object_to` states the label rules."""
    yield from require_string(host, EXPECTED_HOST)
    yield from validate_host(host, validate_name)


def validate_host(
    host: Field, validate_name: Callable[[str], str | None] = validate_domain_name
) -> Iterator[FieldError]:
    """Object to a text that is no canonical name of a host."""
    if not host.text:
        return
    if is_address(host.text):
        yield host.error(f"{EXPECTED_HOST}, not an IP address")
    elif _URI.match(host.text):
        yield host.error(f"{EXPECTED_HOST}, not a URL or URI")
    elif error := validate_name(host.text):
        yield _name_error(host, EXPECTED_HOST, error)


def is_address(text: str) -> bool:
    """Say whether a text is an IPv4 or IPv6 address."""
    try:
        ip_address(text)
    except ValueError:
        return False
    return True


def _name_error(field: Field, allowed: str, error: str) -> FieldError:
    return field.error(f"{allowed}; this one {error}")


MAX_RECORDS: Final = 4096
"""Entries of one body: more cannot stand in a DNS message of 65,535 octets (RFC 1035 section 4.2.2), 16 octets each."""
MAX_TEXT_BYTES: Final = 4000
MAX_RDATA_BYTES: Final = 65535

_CHECK_OTHER_BODIES_FIRST: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.TXT})
_TAG: Final = re.compile(r"[a-z0-9]{1,255}\Z")
_NOT_PRINTABLE: Final = re.compile(r"[^\x20-\x7e]")


class ToggleState(Enum):
    """Whether a core validation holds; UNKNOWN while the Provider that could switch it off is not known."""

    ON = "on"
    OFF = "off"
    UNKNOWN = "unknown"


class CoreValidation(Enum):
    """The core validations that a Provider may switch off for a record set."""

    REQUIRE_TTL = "require-ttl"
    REQUIRE_A_ADDRESSES = "require-a-addresses"
    REQUIRE_AAAA_ADDRESSES = "require-aaaa-addresses"
    REQUIRE_TXT_VALUES = "require-txt-values"
    FORBID_CNAME_APEX = "forbid-cname-apex"
    FORBID_TXT_NON_PRINTABLE_ASCII = "forbid-txt-non-printable-ascii"


ToggleLookup = Callable[[CoreValidation], ToggleState]
BodyValidator = Callable[[Field, ToggleLookup], Iterator[FieldError]]


def validate_body(record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
    """Object to the body fields of a record set (a claim's spec or a ledger item); a type without a body is not judged."""
    record_type = record.child("type").text
    rule = _VALIDATORS.get(record_type) if record_type else None
    if rule is None or record_type is None:
        return
    if record_type in _CHECK_OTHER_BODIES_FIRST:
        yield from _forbid_other_bodies(record, record_type)
        yield from rule(record, toggles)
    else:
        yield from rule(record, toggles)
        yield from _forbid_other_bodies(record, record_type)


def _forbid_other_bodies(record: Field, record_type: str) -> Iterator[FieldError]:
    body_field = record_type.lower()
    for other in RecordType:
        body = record.child(other.field)
        if other.field != body_field and body.present:
            allowed = f"nothing; a record set of type {record_type} has no body but {record.child(body_field).path}"
            yield body.error(allowed, FieldErrorType.FORBIDDEN)


def _validate_a(record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
    addresses = record.at("a.addresses")
    yield from _validate_addresses(
        addresses, toggles(CoreValidation.REQUIRE_A_ADDRESSES), _parse_ipv4, "an IPv4 address such as 192.0.2.1"
    )


def _validate_aaaa(record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
    addresses = record.at("aaaa.addresses")
    yield from _validate_addresses(
        addresses, toggles(CoreValidation.REQUIRE_AAAA_ADDRESSES), _parse_ipv6, "an IPv6 address such as 2001:db8::1"
    )


def _validate_addresses(
    addresses: Field, required: ToggleState, parse: Callable[[Field], Hashable | None], allowed: str
) -> Iterator[FieldError]:
    errors = list(_validate_list(addresses, required, f"a list with at least one item, {allowed}"))
    yield from errors
    if errors or required is ToggleState.OFF:
        return
    items = list(addresses.items())
    parsed = {item.path: parse(item) for item in items}
    yield from (item.error(allowed) for item in items if parsed[item.path] is None)
    yield from validate_unique(items, lambda item: parsed[item.path], "address")


def _validate_txt(record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
    values = record.at("txt.values")
    required = toggles(CoreValidation.REQUIRE_TXT_VALUES)
    errors = list(_validate_list(values, required, f"a list with at least one text of 1 to {MAX_TEXT_BYTES} octets"))
    yield from errors
    if errors or required is ToggleState.OFF:
        return
    printable = toggles(CoreValidation.FORBID_TXT_NON_PRINTABLE_ASCII) is ToggleState.ON
    items = list(values.items())
    for item in items:
        yield from _validate_text(item, printable)
    yield from validate_unique(items, lambda item: item.text, "text")


def _validate_text(item: Field, printable: bool) -> Iterator[FieldError]:
    allowed = f"a text of 1 to {MAX_TEXT_BYTES} octets in UTF-8"
    errors = list(require_string(item, allowed))
    yield from errors
    if errors or item.text is None:
        return
    octets = _encode_utf8(item.text)
    if octets is None:
        yield item.error(f"{allowed}; this one holds half of a surrogate pair")
    elif len(octets) > MAX_TEXT_BYTES:
        yield item.error(f"{allowed}; this one takes {len(octets)}", FieldErrorType.TOO_LONG)
    if printable and (unprintable := _NOT_PRINTABLE.search(item.text)):
        character = f"U+{ord(unprintable[0]):04X}"
        yield item.error(
            f"printable ASCII only (0x20 to 0x7e); this one holds {character} at position {unprintable.start()}"
        )


def _validate_cname(record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
    name = record.child("name")
    if name.text == APEX and toggles(CoreValidation.FORBID_CNAME_APEX) is ToggleState.ON:
        yield name.error(
            "any name below the apex; a CNAME cannot stand beside the SOA of the zone (RFC 1034 section 3.6.2)",
            FieldErrorType.FORBIDDEN,
        )
    yield from require_host(record.at("cname.target"), validate_target_name)


def _validate_mx(record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
    records = record.at("mx.records")
    errors = list(_validate_list(records, ToggleState.ON, "a list with at least one item of preference and exchange"))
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


def _validate_null_mx(records: Field, items: list[Field]) -> Iterator[FieldError]:
    """Object to a "." exchange that is not the only record, with preference 0 (RFC 7505 section 3)."""
    null = next((item for item in items if item.child("exchange").text == "."), None)
    if null is None:
        return
    if len(items) != 1:
        yield records.error('exactly one item when an exchange is ".", which says that the name takes no mail')
    preference = null.child("preference")
    if preference.integer not in {None, 0}:
        yield preference.error('0 when the exchange is "."')


def _validate_caa(record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
    records = record.at("caa.records")
    errors = list(_validate_list(records, ToggleState.ON, "a list with at least one item of flags, tag and value"))
    yield from errors
    if errors:
        return
    items = list(records.items())
    for item in items:
        yield from require_integer(item.child("flags"), 0, 255)
        yield from _validate_tag(item.child("tag"))
        yield from _validate_caa_value(item.child("value"))
    yield from validate_unique(items, _caa_key, "combination of flags, tag and value")


def _validate_tag(tag: Field) -> Iterator[FieldError]:
    allowed = "a property tag of 1 to 255 lowercase letters and digits, such as issue (RFC 8659 section 4.1)"
    errors = list(require_string(tag, allowed))
    yield from errors
    if not errors and not _TAG.match(tag.text or ""):
        yield tag.error(allowed)


def _validate_caa_value(value: Field) -> Iterator[FieldError]:
    errors = list(require_string(value, "a text that is not empty"))
    yield from errors
    if errors or value.text is None:
        return
    octets = _encode_utf8(value.text)
    max_bytes = MAX_RDATA_BYTES - 2 - 255
    if octets is None:
        yield value.error("a text without halves of surrogate pairs")
    elif len(octets) > max_bytes:
        yield value.error(
            f"a text of at most {max_bytes} octets; this one takes {len(octets)}", FieldErrorType.TOO_LONG
        )


def _validate_ns(record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
    yield from validate_delegation(record.child("name"))
    servers = record.at("ns.nameServers")
    errors = list(_validate_list(servers, ToggleState.ON, "a list with at least one name of a server"))
    yield from errors
    if errors:
        return
    items = list(servers.items())
    for item in items:
        yield from require_host(item)
    yield from validate_unique(items, lambda item: item.text, "name server")


def _validate_list(field: Field, required: ToggleState, allowed: str) -> Iterator[FieldError]:
    """Object to a list that is missing, empty or too long; with UNKNOWN a missing one passes, with OFF everything does."""
    if required is ToggleState.OFF or (required is ToggleState.UNKNOWN and not field.present):
        return
    yield from require_list(field, allowed, MAX_RECORDS)


def _parse_ipv4(item: Field) -> Hashable | None:
    try:
        return IPv4Address(item.text).packed if item.text else None
    except AddressValueError:
        return None


def _parse_ipv6(item: Field) -> Hashable | None:
    try:
        return IPv6Address(item.text).packed if item.text and "%" not in item.text else None
    except AddressValueError:
        return None


def _mx_key(item: Field) -> Hashable | None:
    preference, exchange = item.child("preference").integer, item.child("exchange").text
    return None if preference is None or exchange is None else (preference, exchange)


def _caa_key(item: Field) -> Hashable | None:
    flags, tag, value = item.child("flags").integer, item.child("tag").text, item.child("value").text
    return None if flags is None or tag is None or value is None else (flags, tag, value)


def _encode_utf8(text: str) -> bytes | None:
    try:
        return text.encode()
    except UnicodeEncodeError:
        return None


_VALIDATORS: Final[Mapping[str, BodyValidator]] = {
    RecordType.A: _validate_a,
    RecordType.AAAA: _validate_aaaa,
    RecordType.TXT: _validate_txt,
    RecordType.CNAME: _validate_cname,
    RecordType.MX: _validate_mx,
    RecordType.CAA: _validate_caa,
    RecordType.NS: _validate_ns,
}


def validate_size(record: Field) -> Iterator[FieldError]:
    """Object to the body of a record set that does not fit in an answer over any transport (RFC 1035 section 4.2.2)."""
    name = record.child("type").text
    if name not in set(RecordType):
        return
    body = record.child(RecordType(name).field)
    try:
        octets = answer_octets(encode_bodies(RecordBodies.model_validate({RecordType(name).field: body.value})))
    except ValueError:  # the Provider takes bodies that core would have refused, and judges them itself
        return
    if octets > MAX_ANSWER_OCTETS:
        allowed = f"a set that takes at most {MAX_ANSWER_OCTETS} octets in a DNS message; this one takes {octets}"
        yield body.error(allowed, FieldErrorType.TOO_LONG)
