"""The setting of Cloudflare's proxy, as lists of records show it."""

from controllers.api.proxy import PROXIABLE_TYPES
from controllers.api.traits import traits_of
from dns_api.operations.read.apex import ApexRecord
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record


def has_proxy(zone: StoredZone) -> bool:
    """Return whether the zone's active provider can proxy records."""
    return bool(traits_of(zone.spec.provider.name).has_proxy)


def proxy_setting(record: Record | ApexRecord, zone: StoredZone) -> bool | None:
    """Return whether a record of `zone` is proxied, or None if the provider or the record's type has no proxy."""
    if isinstance(record, Record) and record.type in PROXIABLE_TYPES and has_proxy(zone):
        return record.is_proxied
    return None
