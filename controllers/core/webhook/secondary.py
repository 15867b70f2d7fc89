"""Validation of the Zone fields that replace RecordSets as the source of a zone: `secondary` and `catalog`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final

from controllers.core.providercontract.contract import Contract
from controllers.core.providercontract.field import require_items, require_object_name
from lib.base.field import Field, FieldError, FieldErrorType, validate_unique

MAX_PRIMARIES: Final = 8
EXPECTED_PRIMARY: Final = "an IP address with an optional port, such as 192.0.2.1, 192.0.2.1:5300 or [2001:db8::1]:5300"
_DNS_PORT: Final = 53
_WITH_PORT: Final = re.compile(r"(?:\[(?P<v6>[^\]]+)\]|(?P<v4>[0-9.]+)):(?P<port>[0-9]{1,5})")


def validate_zone_kind(spec: Field, old_spec: Field | None, contract: Contract | None) -> Iterator[FieldError]:
    """Yield the errors in `spec.secondary` and `spec.catalog`. `old_spec` is None on a create."""
    secondary, catalog = spec.child("secondary"), spec.child("catalog")
    if contract is not None and not contract.version.zone_unit.zone_transfers:
        for field in (secondary, catalog):
            if field.value:
                yield field.error(f"no value, because {contract.label} does not support it", FieldErrorType.FORBIDDEN)
    if not secondary.present:
        return
    if catalog.value:
        yield catalog.error("no value in a secondary zone", FieldErrorType.FORBIDDEN)
    if old_spec is not None:
        yield from _forbid_return_to_secondary(secondary, old_spec.child("secondary"))
    yield from _validate_primaries(secondary.child("primaries"))
    if secondary.child("tsigSecretRef").present:
        yield from require_object_name(secondary.at("tsigSecretRef.name"))


def _forbid_return_to_secondary(secondary: Field, old: Field) -> Iterator[FieldError]:
    """A transfer would replace all published records, and neither the change guard nor deletion protection sees it."""
    was_primary = not old.present or old.child("forceConversion").value
    if was_primary and not secondary.child("forceConversion").value:
        expected = "no value, because a primary zone cannot become a secondary; delete the Zone and create it again"
        yield secondary.error(expected, FieldErrorType.FORBIDDEN)


def _validate_primaries(primaries: Field) -> Iterator[FieldError]:
    items = yield from require_items(primaries, "a list of the primaries' addresses", MAX_PRIMARIES)
    yield from (item.error(EXPECTED_PRIMARY) for item in items if _parse_primary(item) is None)
    yield from validate_unique(items, _parse_primary, "address")


def _parse_primary(item: Field) -> tuple[object, int] | None:
    """Return the address and port. A host name is invalid, because it could resolve to an address that is not allowed."""
    text = item.text or ""
    match = _WITH_PORT.fullmatch(text)
    try:
        if match is None:
            address, port = ip_address(text), _DNS_PORT
        else:
            address, port = IPv6Address(match["v6"]) if match["v6"] else IPv4Address(match["v4"]), int(match["port"])
    except ValueError:
        return None
    return (address, port) if 1 <= port <= 65535 and "%" not in text else None
