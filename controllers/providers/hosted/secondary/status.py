"""The transfer state that a secondary Zone reports."""

from typing import Annotated

from pydantic import Field

from controllers.api.delegation import MAX_SIGNED_CUTS
from lib.base.model import Model


class SecondaryStatus(Model):
    """Transfer state of a secondary zone."""

    serial: Annotated[int | None, Field(description="SOA serial of the copy. Absent until the first transfer.")] = None
    record_sets: Annotated[int | None, Field(description="Number of record sets in the copy.")] = None
    is_catalog: Annotated[
        bool | None, Field(description="Set if the copy is a catalog zone (RFC 9432), whose members are not served.")
    ] = None
    signed_delegations: Annotated[
        tuple[str, ...] | None,
        Field(
            max_length=MAX_SIGNED_CUTS,
            description=f"Names that the copy delegates. Absent if it is unsigned, or has more than {MAX_SIGNED_CUTS}.",
            json_schema_extra={"items": {"type": "string", "description": "A name, relative to the zone."}},
        ),
    ] = None
    primary: Annotated[str | None, Field(description="Primary that answered the last successful refresh.")] = None
    tsig_key: Annotated[str | None, Field(description="Name of the TSIG key that signed that refresh.")] = None
    last_refresh_time: Annotated[str | None, Field(description="Time of that refresh (RFC 3339).")] = None
    expire_time: Annotated[
        str | None, Field(description="Time at which the copy stops being served unless it is refreshed (RFC 3339).")
    ] = None
    retransfer: Annotated[
        str | None, Field(description="The last value of spec.secondary.retransfer that was carried out.")
    ] = None
    refresh: Annotated[
        str | None, Field(description="The last value of spec.secondary.refresh for which the primaries were asked.")
    ] = None
    error: Annotated[str | None, Field(description="Why the latest refresh failed. Absent if it succeeded.")] = None
