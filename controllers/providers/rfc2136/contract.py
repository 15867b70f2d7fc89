"""The RFC 2136 Provider manifest and its ZoneClass parameters."""

from collections.abc import Mapping
from functools import partial
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.delegation import DelegationData
from controllers.api.endpoint import EndpointConversion, convert_to_standard_records
from controllers.api.provider import (
    IdentityResource,
    ProviderIdentity,
    ProviderVersion,
    RecordSetContract,
    RecordSetSchemas,
    ZoneClassContract,
    ZoneClassSchemas,
    ZoneContract,
    ZoneSchemas,
    ZoneUnitContract,
    build_provider_manifest,
    empty_payload_schema,
    payload_schema,
)
from controllers.api.ttl import ObservedRecords
from controllers.probe.address import parse_server
from controllers.providers.rfc2136.config import BINDING, GROUP
from controllers.providers.rfc2136.identity.resource import RFC2136_IDENTITIES
from controllers.providers.shared.api import ExistingZoneParameters, RecordAdoption, parse_payload
from controllers.providers.shared.health.contract import with_routing
from controllers.providers.shared.ownership import (
    OWNERSHIP_RULE,
    ImportRegistries,
    OwnershipParameter,
    OwnershipTracking,
)
from lib.zonemodel.records import ALL_TYPES, CORE_TYPES
from lib.zonemodel.records.model import ATOMIC_LIST

MAX_NAME_SERVERS: Final = 32
ENDPOINT: Final = EndpointConversion(BINDING.provider, partial(convert_to_standard_records, apex_alias=False))
_DESCRIPTION: Final = "Manages records in existing zones of a DNS server with signed dynamic updates."


class Parameters(ExistingZoneParameters):
    """Settings of an RFC 2136 ZoneClass."""

    name_servers: Annotated[
        tuple[str, ...],
        Field(
            max_length=MAX_NAME_SERVERS,
            description=(
                "Servers that must answer with a record before it is Programmed, each an IP address or host name "
                "with an optional :port. Defaults to the identity's server."
            ),
        ),
        ATOMIC_LIST,
    ] = ()
    ownership: OwnershipTracking = OwnershipParameter()
    import_registries: ImportRegistries = ()


def evaluate_parameters(payload: Mapping[str, Any] | None) -> Parameters | ConditionResult:
    """Parse the ZoneClass parameters, or return the condition that rejects them."""
    parameters = parse_payload(Parameters, payload, "spec.parameters")
    if isinstance(parameters, str):
        return condition_false(Reason.INVALID_PARAMETERS, f"{parameters}.")
    for index, server in enumerate(parameters.name_servers):
        try:
            parse_server(server)
        except ValueError as error:
            return condition_false(Reason.INVALID_PARAMETERS, f"spec.parameters.nameServers[{index}]: {error}.")
    return parameters


def provider_manifest() -> dict[str, Any]:
    version = ProviderVersion(
        name=BINDING.provider_version,
        served=True,
        storage=True,
        identity=ProviderIdentity(resource=IdentityResource(group=GROUP, kind=RFC2136_IDENTITIES.kind)),
        zone_class=ZoneClassContract(
            schemas=ZoneClassSchemas(parameters=payload_schema(Parameters, "Settings of an RFC 2136 ZoneClass.")),
            validation_rules=(OWNERSHIP_RULE,),
        ),
        zone=ZoneContract(
            schemas=ZoneSchemas(
                adoption=empty_payload_schema("Must be empty. The domain identifies the zone."),
                status_provider_data=payload_schema(DelegationData, "Observed state of the zone."),
            ),
            always_adopts=True,
        ),
        record_set=with_routing(
            RecordSetContract(
                supported_types=CORE_TYPES,
                escaped_names=True,
                extended_types=(ALL_TYPES,),
                schemas=RecordSetSchemas(
                    adoption=payload_schema(RecordAdoption, "Adoption of an existing record set."),
                    status_provider_data=payload_schema(ObservedRecords, "Observed state of the records."),
                ),
            )
        ),
        zone_unit=ZoneUnitContract(parts=True, places=True, keep_records=True, atomic_replacement=True),
    )
    return build_provider_manifest(BINDING.provider_name, "RFC 2136", _DESCRIPTION, version)
