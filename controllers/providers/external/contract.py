"""The external Provider manifest and its status payloads."""

from functools import partial
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.endpoint import EndpointConversion, convert_to_standard_records
from controllers.api.provider import (
    ProviderVersion,
    RecordSetContract,
    RecordSetSchemas,
    RecordWithdrawalContract,
    RecordWithdrawalSchemas,
    ZoneClassContract,
    ZoneClassSchemas,
    ZoneContract,
    ZoneSchemas,
    ZoneUnitContract,
    build_provider_manifest,
    empty_payload_schema,
    payload_schema,
)
from controllers.providers.external.comparison import MAX_LINES
from controllers.providers.external.config import BINDING
from controllers.providers.external.parameters import Parameters
from controllers.providers.shared.withdrawal import Evidence
from lib.base.model import Model
from lib.zonemodel.records import ALL_TYPES, CORE_TYPES
from lib.zonemodel.records.model import ATOMIC_LIST

convert_endpoint: Final = partial(convert_to_standard_records, apex_alias=False)

ENDPOINT: Final = EndpointConversion(BINDING.provider, convert_endpoint, routing_policies=None)


_DESCRIPTION: Final = "Monitors externally managed zones with DNS queries and reports missing or incorrect records."
MAX_PENDING_LINES: Final = 2 * MAX_LINES


class ServerData(Model):
    """One server of an external zone."""

    server: Annotated[str, Field(description="Server name, followed by the address if it has several.")]
    answer: Annotated[
        str, Field(description="NOERROR if the server is authoritative for the zone, otherwise the failure.")
    ]
    serial: Annotated[int | None, Field(ge=0, description="SOA serial returned by the server.")] = None


class ExternalZoneProviderData(Model):
    """Observed state of an external zone."""

    servers: Annotated[
        tuple[ServerData, ...], Field(max_length=64, description="Results for each queried name server."), ATOMIC_LIST
    ] = ()


class RecordSetData(Model):
    """Observed state of an external record set."""

    pending: Annotated[
        tuple[str, ...],
        Field(
            max_length=MAX_PENDING_LINES,
            description="Zone file lines to add to the zone. Comment lines list records to remove.",
        ),
        ATOMIC_LIST,
    ] = ()


def provider_manifest() -> dict[str, Any]:
    version = ProviderVersion(
        name=BINDING.provider_version,
        served=True,
        storage=True,
        zone_class=ZoneClassContract(
            schemas=ZoneClassSchemas(parameters=payload_schema(Parameters, "Settings of an external ZoneClass."))
        ),
        zone=ZoneContract(
            schemas=ZoneSchemas(
                adoption=empty_payload_schema("Must be empty. The external provider does not adopt zones."),
                status_provider_data=payload_schema(ExternalZoneProviderData, "Observed state of an external zone."),
            )
        ),
        record_set=RecordSetContract(
            supported_types=CORE_TYPES,
            escaped_names=True,
            extended_types=(ALL_TYPES,),
            schemas=RecordSetSchemas(
                options=empty_payload_schema("Must be empty. The external provider has no RecordSet options."),
                adoption=empty_payload_schema("Must be empty. The external provider does not adopt records."),
                status_provider_data=payload_schema(RecordSetData, "Observed state of an external record set."),
            ),
        ),
        record_withdrawal=RecordWithdrawalContract(
            schemas=RecordWithdrawalSchemas(status_provider_data=payload_schema(Evidence, "Evidence of a withdrawal."))
        ),
        zone_unit=ZoneUnitContract(parts=True, places=True, keep_records=True),
    )
    return build_provider_manifest(BINDING.provider_name, "External", _DESCRIPTION, version)
