"""The webhook Provider manifest and its payloads."""

from collections.abc import Mapping
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.endpoint import (
    MAX_PROPERTIES,
    NO_OPTIONS,
    ConversionInput,
    EndpointConversion,
    Fragment,
    ProviderProperty,
    Unconvertible,
    convert_to_standard_records,
)
from controllers.api.provider import (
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
from controllers.providers.shared.api import ExistingZoneParameters, Payload, RecordAdoption, parse_payload
from controllers.providers.shared.health.contract import with_routing
from controllers.providers.shared.ownership import (
    OWNERSHIP_RULE,
    ImportRegistries,
    OwnershipParameter,
    OwnershipTracking,
)
from controllers.providers.webhook.config import BINDING, NAME_PATTERN, WebhookEndpoint
from lib.zonemodel.records import ALL_TYPES, CORE_TYPES, RecordType
from lib.zonemodel.records.model import ATOMIC_LIST

_DESCRIPTION: Final = "Manages records in existing zones through an external-dns webhook that the operator configured."


class Parameters(ExistingZoneParameters):
    """Settings of a webhook ZoneClass."""

    endpoint: Annotated[
        str, Field(pattern=NAME_PATTERN, description="Name of a webhook endpoint that the operator configured.")
    ]
    ownership: OwnershipTracking = OwnershipParameter()
    import_registries: ImportRegistries = ()


class Options(Payload):
    """Settings of a RecordSet at a webhook."""

    provider_specific: Annotated[
        tuple[ProviderProperty, ...],
        Field(max_length=MAX_PROPERTIES, description="Properties to send with the records, as in a DNSEndpoint."),
        ATOMIC_LIST,
    ] = ()


def convert_endpoint(request: ConversionInput) -> tuple[Fragment, ...] | Unconvertible:
    """Convert to standard records that carry the source's provider-specific properties."""
    fragments = convert_to_standard_records(request, apex_alias=False)
    properties = (request.options or NO_OPTIONS).provider_specific
    if isinstance(fragments, Unconvertible) or not properties:
        return fragments
    options = Options(provider_specific=properties).dump()
    return tuple(each.model_copy(update={"options": options}) for each in fragments)


ENDPOINT: Final = EndpointConversion(BINDING.provider, convert_endpoint)


def evaluate_parameters(payload: Mapping[str, Any] | None) -> Parameters | ConditionResult:
    """Parse the ZoneClass parameters, or return the condition that rejects them."""
    parameters = parse_payload(Parameters, payload, "spec.parameters")
    return condition_false(Reason.INVALID_PARAMETERS, f"{parameters}.") if isinstance(parameters, str) else parameters


def check_endpoint(
    endpoints: Mapping[str, WebhookEndpoint], parameters: Parameters, namespace: str
) -> ConditionResult | None:
    """Return why a ZoneClass in this namespace cannot use the endpoint that it names, if it cannot."""
    endpoint = endpoints.get(parameters.endpoint)
    if endpoint is None or not endpoint.allows(namespace):
        message = (
            f"spec.parameters.endpoint: no webhook endpoint named {parameters.endpoint} is configured for namespace "
            f"{namespace}. The operator sets them with --webhook-endpoints, or providers.webhook.endpoints in the chart."
        )
        return condition_false(Reason.DENIED_BY_POLICY, message)
    if parameters.ownership.owner is not None and RecordType.TXT not in endpoint.types:
        message = f"spec.parameters.ownership: requires TXT records, which endpoint {endpoint.name} does not support."
        return condition_false(Reason.INVALID_PARAMETERS, message)
    return None


def provider_manifest() -> dict[str, Any]:
    # There is no `atomicReplacement`: a webhook may apply one request in several steps, and in any order.
    version = ProviderVersion(
        name=BINDING.provider_version,
        served=True,
        storage=True,
        zone_class=ZoneClassContract(
            schemas=ZoneClassSchemas(parameters=payload_schema(Parameters, "Settings of a webhook ZoneClass.")),
            validation_rules=(OWNERSHIP_RULE,),
        ),
        zone=ZoneContract(
            schemas=ZoneSchemas(adoption=empty_payload_schema("Must be empty. The domain identifies the zone.")),
            always_adopts=True,
        ),
        record_set=with_routing(
            RecordSetContract(
                supported_types=CORE_TYPES,
                extended_types=(ALL_TYPES,),
                schemas=RecordSetSchemas(
                    options=payload_schema(Options, "Settings of a RecordSet at a webhook."),
                    adoption=payload_schema(RecordAdoption, "Adoption of an existing record set."),
                    status_provider_data=payload_schema(ObservedRecords, "Observed state of the records."),
                ),
            )
        ),
        zone_unit=ZoneUnitContract(parts=True, places=True, keep_records=True),
    )
    return build_provider_manifest(BINDING.provider_name, "Webhook", _DESCRIPTION, version)
