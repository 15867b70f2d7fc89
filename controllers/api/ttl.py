"""The default and minimum TTL of a ZoneClass, and a provider's report that it has published a different TTL.

See docs/concepts/resources.md.
"""

from collections.abc import Mapping
from typing import Annotated, Any, Final

from pydantic import Field, ValidationError

from controllers.api.release import AdoptionData
from controllers.api.zone_class import ZoneClass
from lib.base.model import Model
from lib.zonemodel.records import MAX_TTL_S

DEFAULT_TTL_S: Final = 300
AUTOMATIC_TTL: Final = 1
"""The special TTL value with which a source requests Cloudflare's automatic TTL."""
TTL_ADJUSTMENT: Final = "ttlAdjustment"
"""The key of the `TtlAdjustment` in a RecordSet's `status.provider.data`."""


def minimum_ttl_s(zone_class: ZoneClass | None) -> int:
    """Return a ZoneClass's `spec.ttl.minimum`, or 0 if there is no minimum."""
    if zone_class is None or zone_class.spec.ttl is None:
        return 0
    return zone_class.spec.ttl.minimum or 0


def default_ttl_s(zone_class: ZoneClass | None) -> int:
    """Return the TTL that a source or a command gives a new record if the user has named no TTL.

    That is the ZoneClass's default or 300 s, but at least the ZoneClass's minimum.
    """
    if zone_class is None or zone_class.spec.ttl is None:
        return DEFAULT_TTL_S
    return max(zone_class.spec.ttl.default or DEFAULT_TTL_S, minimum_ttl_s(zone_class))


class TtlAdjustment(Model):
    """A report that the DNS service publishes a record set with a different TTL than the requested one."""

    requested: Annotated[int, Field(ge=1, le=MAX_TTL_S, description="TTL in seconds that was asked for.")]
    published: Annotated[int, Field(ge=0, le=MAX_TTL_S, description="TTL in seconds that the service uses instead.")]
    shared: Annotated[
        bool | None, Field(description="True if the TTL is that of other writers' members of the routing policy.")
    ] = None


class ObservedRecords(AdoptionData):
    """Observed state of the records."""

    ttl_adjustment: Annotated[TtlAdjustment | None, Field(description="Set if the service has changed the TTL.")] = None


def read_ttl_adjustment(data: Mapping[str, Any] | None, requested_s: int | None) -> TtlAdjustment | None:
    """Return the provider's report, in `status.provider.data`, that it has published another TTL than `requested_s`.

    Return None if the report is missing or malformed, or if it was made for a different requested TTL.
    """
    if not data or TTL_ADJUSTMENT not in data:
        return None
    try:
        adjustment = TtlAdjustment.model_validate(data[TTL_ADJUSTMENT])
    except ValidationError:
        return None
    return adjustment if adjustment.requested == requested_s else None
