"""What endpoints become in an external zone: addresses A and AAAA records, one name a CNAME, which the apex cannot have. Pure.

The Provider object of the external provider: what its claims may say, for admission, tools and people.

Made from the same types that the controllers parse with. Reconciled by nobody.
"""

from __future__ import annotations

from functools import partial
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.endpoint import EndpointConversion, convert_to_standard_records
from controllers.api.provider import (
    Display,
    ProviderSpec,
    ProviderVersion,
    RecordSetContract,
    RecordSetSchemas,
    RecordWithdrawalContract,
    RecordWithdrawalSchemas,
    ZoneClassContract,
    ZoneClassSchemas,
    ZoneContract,
    ZoneSchemas,
    build_provider_manifest,
    empty_payload_schema,
    payload_schema,
)
from controllers.providers.external.comparison import MAX_LINES
from controllers.providers.external.config import BINDING
from controllers.providers.external.parameters import ATOMIC, Parameters
from controllers.providers.shared.withdrawal import Evidence
from zonemodel.model import Model
from zonemodel.records import RecordType

convert_endpoint: Final = partial(convert_to_standard_records, apex_alias=False)

ENDPOINT: Final = EndpointConversion(BINDING.provider, convert_endpoint)


_DESCRIPTION: Final = "Zones that somebody else edits: the product asks their servers and says what is still missing."
MAX_PENDING_LINES: Final = 2 * MAX_LINES


class ServerData(Model):
    """One server of an external zone."""

    server: Annotated[str, Field(description="The server: its name, with its address when it has several.")]
    answer: Annotated[str, Field(description="NOERROR when it speaks for the zone, or what it said instead.")]
    serial: Annotated[int | None, Field(ge=0, description="Serial of the zone that it has.")] = None


class ZoneData(Model):
    """Public facts about an external zone."""

    servers: Annotated[
        tuple[ServerData, ...],
        Field(max_length=64, description="The servers that were asked, and what they have.", json_schema_extra=ATOMIC),
    ] = ()


class RecordSetData(Model):
    """Public facts about an external record set."""

    pending: Annotated[
        tuple[str, ...],
        Field(
            max_length=MAX_PENDING_LINES,
            description="Zone file lines that a person has yet to put into the zone; comments say what to take out.",
            json_schema_extra=ATOMIC,
        ),
    ] = ()


def provider_manifest() -> dict[str, Any]:
    """Return the Provider, ready to be applied."""
    version = ProviderVersion(
        name=BINDING.provider_version,
        served=True,
        storage=True,
        zone_class=ZoneClassContract(
            schemas=ZoneClassSchemas(parameters=payload_schema(Parameters, "Settings of an external ZoneClass."))
        ),
        zone=ZoneContract(
            schemas=ZoneSchemas(
                adoption=empty_payload_schema("External zones are never changed, so there is nothing to take over."),
                status_provider_data=payload_schema(ZoneData, "Public facts about an external zone."),
            )
        ),
        record_set=RecordSetContract(
            supported_types=tuple(RecordType),
            schemas=RecordSetSchemas(
                options=empty_payload_schema("External record sets have no settings beyond the core ones."),
                adoption=empty_payload_schema("External records are never changed, so there is nothing to take over."),
                status_provider_data=payload_schema(RecordSetData, "Public facts about an external record set."),
            ),
        ),
        record_withdrawal=RecordWithdrawalContract(
            schemas=RecordWithdrawalSchemas(status_provider_data=payload_schema(Evidence, "Evidence of a withdrawal."))
        ),
    )
    spec = ProviderSpec(display=Display(name="External", description=_DESCRIPTION), versions=(version,))
    return build_provider_manifest(BINDING.provider_name, spec)
