"""The RecordSets that a Zone with `spec.include` gets as copies of another Zone's."""

from __future__ import annotations

from typing import Final

from controllers.api.group import GROUP
from zonemodel.records import RecordType

INCLUDE_MANAGER: Final = "dns-api-include"
"""Field manager of the copies, and the value of their managed-by label."""
INCLUDED_FROM_ANNOTATION: Final = f"{GROUP}/included-from"
"""The annotation of a copy that names the included Zone."""
FOLLOWS_ANNOTATION: Final = f"{GROUP}/follows"
"""The annotation of an including Zone that records where the included Zone was served: `NAME/PROVIDER/GROUP/UID`."""
COPY_PREFIX: Final = "included-"
"""The start of a copy's object name."""

_ADDRESS_TYPES: Final = (RecordType.A, RecordType.AAAA)
_HOSTNAME_TYPES: Final = (*_ADDRESS_TYPES, RecordType.HTTPS, RecordType.SVCB)


def overrides(own: RecordType, included: RecordType) -> bool:
    """Return whether a Zone's own record set hides an included one with the same name."""
    if own == included or RecordType.CNAME in (own, included):
        return True
    # Clients combine these types. With an internal A and a public AAAA record, some would use the public address.
    if own in _ADDRESS_TYPES:
        return included in _HOSTNAME_TYPES
    return own is RecordType.NS and included is RecordType.DS


def may_displace_copy(tenant: str, original_tenant: str, zone_namespace: str) -> bool:
    """Return whether an override counts even while it reports a conflict, so that the original is not copied.

    Suppose that `shop` has `www` in the included Zone. `shop` and the view's owner can override it, but `blog` cannot.
    """
    return tenant in (original_tenant, zone_namespace)
