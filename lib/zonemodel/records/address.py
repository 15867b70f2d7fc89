"""A and AAAA records."""

from collections.abc import Iterator, Sequence
from ipaddress import IPv4Address, IPv6Address, ip_address
from socket import inet_aton
from typing import Annotated, Any, override

import pydantic

from lib.base.address import is_ipv4
from lib.base.field import Field, FieldError, validate_unique
from lib.base.model import CompactModel, Model
from lib.zonemodel.records.model import (
    ATOMIC_LIST,
    CoreValidation,
    StringModel,
    ToggleLookup,
    ToggleState,
    validate_list,
)


def format_address(value: str | bytes | IPv4Address | IPv6Address) -> str:
    """Return the canonical text of an IP address (RFC 5952). Raises ValueError if it is invalid.

    Use this instead of `str` for text that is stored or compared. Only newer Python versions end an IPv4-mapped
    address in dotted decimal form (RFC 5952 section 5).
    """
    address = ip_address(value) if isinstance(value, str | bytes) else value
    if isinstance(address, IPv6Address) and address.ipv4_mapped is not None and address.scope_id is None:
        return f"::ffff:{address.ipv4_mapped}"
    return str(address)


class ABody(CompactModel):
    """The data of an A record set (RFC 1035 section 3.4.1)."""

    addresses: Annotated[
        tuple[str, ...],
        pydantic.Field(min_length=1, description="Unique IPv4 addresses in dotted decimal form."),
        ATOMIC_LIST,
    ]


class AAAABody(CompactModel):
    """The data of an AAAA record set (RFC 3596)."""

    addresses: Annotated[
        tuple[str, ...],
        pydantic.Field(
            min_length=1, description="Unique IPv6 addresses. Different notations of one address count as duplicates."
        ),
        ATOMIC_LIST,
    ]


class _AddressModel[BodyT: Model](StringModel[BodyT]):
    address_type: type[IPv4Address | IPv6Address]

    @override
    def to_rdata(self, value: str) -> bytes:
        return self.address_type(value).packed

    @override
    def from_rdata(self, rdata: bytes) -> str:
        return format_address(self.address_type(rdata))

    @override
    def normalize_text(self, text: str) -> str:
        try:
            return format_address(self.address_type(text.strip()))
        except ValueError:
            return text

    @override
    def canonical_text(self, record: Any) -> str:
        return self.normalize_text(record.address)

    def _validate_addresses(self, addresses: Field, required: ToggleState, allowed: str) -> Iterator[FieldError]:
        errors = list(validate_list(addresses, required, f"a non-empty list in which each item is {allowed}"))
        yield from errors
        if errors or required is ToggleState.OFF:
            return
        items = list(addresses.items())
        parsed = {item.path: self._parse(item.text) for item in items}
        yield from (item.error(allowed) for item in items if parsed[item.path] is None)
        yield from validate_unique(items, lambda item: parsed[item.path], "address")

    def _parse(self, text: str | None) -> bytes | None:
        try:
            return self.to_rdata(text) if text and "%" not in text else None
        except ValueError:
            return None


class AModel(_AddressModel[ABody]):
    """Each value is an IPv4 address."""

    address_type = IPv4Address

    @override
    def to_rdata(self, value: str) -> bytes:
        # Each write encodes an address several times, so leave only the errors to the slow `ipaddress`.
        return inet_aton(value) if is_ipv4(value) else super().to_rdata(value)

    @override
    def normalize_text(self, text: str) -> str:
        # A valid IPv4 address has only one spelling, and parsing it is slow.
        has_padding = text != text.strip()
        return super().normalize_text(text) if has_padding else text

    @override
    def validate(self, record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
        required = toggles(CoreValidation.REQUIRE_A_ADDRESSES)
        return self._validate_addresses(record.at("a.addresses"), required, "an IPv4 address such as 192.0.2.1")

    @override
    def values(self, body: ABody) -> Sequence[str]:
        return body.addresses

    @override
    def build_body(self, values: Sequence[str]) -> ABody:
        return ABody(addresses=tuple(values))


class AAAAModel(_AddressModel[AAAABody]):
    """Each value is an IPv6 address."""

    address_type = IPv6Address

    @override
    def validate(self, record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
        required = toggles(CoreValidation.REQUIRE_AAAA_ADDRESSES)
        return self._validate_addresses(record.at("aaaa.addresses"), required, "an IPv6 address such as 2001:db8::1")

    @override
    def values(self, body: AAAABody) -> Sequence[str]:
        return body.addresses

    @override
    def build_body(self, values: Sequence[str]) -> AAAABody:
        return AAAABody(addresses=tuple(values))
