"""Validation of the Zone fields that replace RecordSets as the source of a zone: `secondary` and `catalog`."""

from collections.abc import Iterator
from typing import Final

from controllers.api.zone import CATALOG_NOT_FOLLOWED
from controllers.core.providercontract.contract import Contract
from controllers.core.providercontract.field import require_items, require_object_name
from lib.base.address import parse_ip_port
from lib.base.field import Field, FieldError, FieldErrorType, validate_unique

MAX_PRIMARIES: Final = 8
EXPECTED_PRIMARY: Final = "an IP address with an optional port, such as 192.0.2.1, 192.0.2.1:5300 or [2001:db8::1]:5300"
_DNS_PORT: Final = 53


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
        yield catalog.error(f"no value in a secondary zone, because {CATALOG_NOT_FOLLOWED}", FieldErrorType.FORBIDDEN)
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
    try:
        return parse_ip_port(item.text or "", _DNS_PORT)
    except ValueError:
        return None
