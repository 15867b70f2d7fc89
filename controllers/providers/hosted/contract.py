"""The hosted Provider manifest and the HostedZone CRD."""

from __future__ import annotations

from functools import partial
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.crd import AGE, KindDefinition, PrinterColumn
from controllers.api.endpoint import EndpointConversion, convert_to_standard_records
from controllers.api.group import HOSTED_ZONES
from controllers.api.provider import (
    Display,
    ProviderSpec,
    ProviderVersion,
    RecordSetContract,
    RecordSetSchemas,
    RecordWithdrawalContract,
    RecordWithdrawalSchemas,
    ValidationToggle,
    ZoneClassContract,
    ZoneClassSchemas,
    ZoneContract,
    ZoneSchemas,
    build_provider_manifest,
    empty_payload_schema,
    payload_schema,
)
from controllers.providers.hosted.config import BINDING, PROVIDER_NAME, PROVIDER_VERSION
from controllers.providers.hosted.parameters import Parameters
from controllers.providers.shared.withdrawal import Evidence
from zonemodel.hosted_zone import HostedZoneSpec, HostedZoneStatus
from zonemodel.model import Model
from zonemodel.records import ALL_TYPES, CORE_TYPES

HOSTED_ZONE: Final = KindDefinition(
    HOSTED_ZONES,
    "Snapshot of a zone for the authoritative name servers, or one page of it. Written by controllers and servers only.",
    HostedZoneSpec,
    HostedZoneStatus,
    (
        PrinterColumn("Domain", ".spec.domainName"),
        PrinterColumn("Serial", ".spec.serial", "integer"),
        PrinterColumn("Digest", ".spec.digest", wide=True),
        PrinterColumn("Servers", ".status.servers[*].name", wide=True),
        AGE,
    ),
    immutable=("page.zone", "page.digest"),
)


convert_endpoint: Final = partial(convert_to_standard_records, apex_alias=False)

ENDPOINT: Final = EndpointConversion(BINDING.provider, convert_endpoint)


_DESCRIPTION: Final = "Serves zones from the built-in authoritative name servers. No cloud account is required."


class ZoneData(Model):
    """Observed state of a hosted zone."""

    hosted_zone: Annotated[
        str,
        Field(description="Name of the HostedZone, in the Zone's namespace, that contains the published snapshot."),
    ]


def provider_manifest() -> dict[str, Any]:
    version = ProviderVersion(
        name=PROVIDER_VERSION,
        served=True,
        storage=True,
        zone_class=ZoneClassContract(
            schemas=ZoneClassSchemas(parameters=payload_schema(Parameters, "Settings of a hosted ZoneClass."))
        ),
        zone=ZoneContract(
            schemas=ZoneSchemas(
                adoption=empty_payload_schema("Must be empty. The hosted provider does not adopt zones."),
                status_provider_data=payload_schema(ZoneData, "Observed state of a hosted zone."),
            )
        ),
        record_set=RecordSetContract(
            supported_types=CORE_TYPES,
            extended_types=(ALL_TYPES,),
            disable_validations=(ValidationToggle(name="forbid-txt-non-printable-ascii", when="true"),),
            schemas=RecordSetSchemas(
                options=empty_payload_schema("Must be empty. The hosted provider has no RecordSet options."),
                adoption=empty_payload_schema("Must be empty. The hosted provider does not adopt records."),
                status_provider_data=empty_payload_schema("Always empty for hosted RecordSets."),
            ),
        ),
        record_withdrawal=RecordWithdrawalContract(
            schemas=RecordWithdrawalSchemas(status_provider_data=payload_schema(Evidence, "Evidence of a withdrawal."))
        ),
    )
    spec = ProviderSpec(display=Display(name="Hosted", description=_DESCRIPTION), versions=(version,))
    return build_provider_manifest(PROVIDER_NAME, spec)
