"""The metadata and override rules of included records.

A Zone with `spec.include` gets copies of the included Zone's record sets. It gets no copy of a derived record, of a
record set that its provider cannot express, or of a record set that it overrides.

Suppose that an internal view of example.com includes the public Zone, which has A and AAAA records at `www`. If the
view declares its own A record at `www`, neither public record set is copied.
"""

from typing import Final

from controllers.api.group import GROUP
from lib.zonemodel.records import RecordType

INCLUDE_MANAGER: Final = "dns-api-include"
"""The field manager of the RecordSets that are copied from an included Zone, and their managed-by label."""
INCLUDED_FROM_ANNOTATION: Final = f"{GROUP}/included-from"
"""The annotation of a copied RecordSet that names the included Zone."""
FOLLOWS_ANNOTATION: Final = f"{GROUP}/follows"
"""The annotation of a Zone with `spec.include` that identifies the included Zone: `NAME/PROVIDER/GROUP/UID`.

The include controller uses it to notice that the included Zone was re-created with another provider or server group.
"""
COPY_PREFIX: Final = "included-"
"""The prefix of the object names of RecordSets that are copied from an included Zone."""

_ADDRESS_TYPES: Final = (RecordType.A, RecordType.AAAA)
_HOSTNAME_TYPES: Final = (*_ADDRESS_TYPES, RecordType.HTTPS, RecordType.SVCB)


def overrides(own: RecordType, included: RecordType) -> bool:
    """Return whether a Zone's own record set of type `own` keeps an included one at the same name from being copied."""
    if own == included or RecordType.CNAME in (own, included):
        return True
    # Clients use the A, AAAA, HTTPS and SVCB records of a name together. If a view had an internal A record and a copy
    # of the public AAAA record, some clients would connect to the public address.
    if own in _ADDRESS_TYPES:
        return included in _HOSTNAME_TYPES
    return own is RecordType.NS and included is RecordType.DS


def may_displace_copy(tenant: str, original_tenant: str, zone_namespace: str) -> bool:
    """Return whether `tenant` may replace a view's copy of an included record that belongs to `original_tenant`.

    Suppose that `shop` has `www` in the included Zone. `shop` and the view's namespace may override `www` in the view,
    but `blog` may not. If this function returns true, the tenant's RecordSet keeps the original from being copied even
    while that RecordSet is rejected with RecordSetConflict.
    """
    return tenant in (original_tenant, zone_namespace)
