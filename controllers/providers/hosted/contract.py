"""The hosted Provider manifest and the HostedZone CRD."""

from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.crd import AGE, KindDefinition, PrinterColumn
from controllers.api.delegation import CdsData
from controllers.api.endpoint import (
    NO_OPTIONS,
    ConversionInput,
    EndpointConversion,
    Fragment,
    Unconvertible,
    convert_to_standard_records,
)
from controllers.api.group import HOSTED_ZONES
from controllers.api.provider import (
    ProviderVersion,
    RecordSetContract,
    RecordSetSchemas,
    RecordWithdrawalContract,
    RecordWithdrawalSchemas,
    ValidationRule,
    ValidationToggle,
    ZoneClassContract,
    ZoneClassSchemas,
    ZoneContract,
    ZoneSchemas,
    ZoneUnitContract,
    build_provider_manifest,
    empty_payload_schema,
    payload_schema,
)
from controllers.api.routing import WeightedRouting
from controllers.providers.hosted.config import BINDING, PROVIDER_NAME, PROVIDER_VERSION
from controllers.providers.hosted.dnssec.status import DnssecStatus
from controllers.providers.hosted.parameters import Parameters
from controllers.providers.hosted.secondary.status import SecondaryStatus
from controllers.providers.shared.api import Payload
from controllers.providers.shared.health.contract import with_routing
from controllers.providers.shared.record_style import AliasRequest, RecordStyle
from controllers.providers.shared.withdrawal import Evidence
from lib.zonemodel.hosted_zone import HostedZoneSpec, HostedZoneStatus
from lib.zonemodel.name import APEX, NAME_PATTERN
from lib.zonemodel.records import ALL_TYPES, CORE_TYPES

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
    atomic=("spec",),
)


ENDPOINT_ALIAS_TTL_S: Final = 60


def convert_endpoint(endpoint: ConversionInput) -> tuple[Fragment, ...] | Unconvertible:
    """Convert an endpoint to standard records. A hostname target becomes A and AAAA aliases at the apex or on request."""
    fragments = convert_to_standard_records(endpoint, apex_alias=True)
    requested = endpoint.options or NO_OPTIONS
    needs_alias = endpoint.name == APEX or requested.alias
    if isinstance(fragments, Unconvertible) or not needs_alias or fragments[0].cname is None:
        return fragments
    ttl_s = requested.ttl or ENDPOINT_ALIAS_TTL_S
    options = Options(alias=AliasTarget(dns_name=fragments[0].cname.target)).dump()
    return tuple(Fragment(type=each, name=endpoint.name, ttl=ttl_s, options=options) for each in requested.alias_types)


ENDPOINT: Final = EndpointConversion(BINDING.provider, convert_endpoint, routing_policies=("weighted",))


def build_alias(request: AliasRequest) -> dict[str, Any]:
    return {"type": request.type.value, "ttl": request.ttl_s, "options": {"alias": {"dnsName": f"{request.target}."}}}


RECORD_STYLE: Final = RecordStyle(build_alias)


_DESCRIPTION: Final = "Serves zones from the built-in authoritative name servers. No cloud account is required."


class HostedZoneProviderData(CdsData):
    """Observed state of a hosted zone."""

    hosted_zone: Annotated[
        str | None,
        Field(description="Name of the HostedZone, in the Zone's namespace, that contains the published snapshot."),
    ] = None
    server_group: Annotated[
        str | None, Field(description="Group of name servers that serves the zone. Absent for the default group.")
    ] = None
    dnssec: Annotated[DnssecStatus | None, Field(description="Signing state. Absent if the zone is unsigned.")] = None
    secondary: Annotated[
        SecondaryStatus | None, Field(description="Transfer state. Absent unless this is a secondary zone.")
    ] = None
    missing_transfer_keys: Annotated[
        tuple[str, ...] | None, Field(description="TSIG keys that the transfer rules name and no name server has.")
    ] = None


class AliasTarget(Payload):
    """The name whose addresses an alias publishes."""

    dns_name: Annotated[
        str,
        Field(
            max_length=254,
            description="Absolute, lowercase name of the target. A trailing dot is optional.",
            json_schema_extra={"pattern": f"^{NAME_PATTERN}[.]?$"},
        ),
    ]


class Options(Payload):
    """Options of a hosted RecordSet."""

    alias: Annotated[
        AliasTarget | None,
        Field(description="Publishes the current addresses of another name in an A or AAAA RecordSet."),
    ] = None


_HAS_ALIAS: Final = "has(self.spec.options) && has(self.spec.options.alias)"
_HAS_DATA: Final = "has(self.spec.a) || has(self.spec.aaaa) || has(self.spec.rdata)"
_ALIAS_RULES: Final = (
    ValidationRule(
        rule=f"!({_HAS_ALIAS}) || (self.spec.type in ['A', 'AAAA'] && !({_HAS_DATA}))",
        message="spec.options.alias requires type A or AAAA and must not be combined with addresses.",
    ),
)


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
                status_provider_data=payload_schema(HostedZoneProviderData, "Observed state of a hosted zone."),
            )
        ),
        record_set=with_routing(
            RecordSetContract(
                supported_types=CORE_TYPES,
                escaped_names=True,
                extended_types=(ALL_TYPES,),
                validation_rules=_ALIAS_RULES,
                disable_validations=(
                    *(
                        ValidationToggle(name=name, when=_HAS_ALIAS)
                        for name in ("require-ttl", "require-a-addresses", "require-aaaa-addresses")
                    ),
                    ValidationToggle(name="forbid-txt-non-printable-ascii", when="true"),
                ),
                schemas=RecordSetSchemas(
                    options=payload_schema(Options, "Options of a hosted RecordSet."),
                    adoption=empty_payload_schema("Must be empty. The hosted provider does not adopt records."),
                    status_provider_data=empty_payload_schema("Always empty for hosted RecordSets."),
                ),
            ),
            WeightedRouting,
        ),
        zone_unit=ZoneUnitContract(
            parts=True,
            places=True,
            keep_records=True,
            atomic_replacement=True,
            zone_replacement=True,
            zone_transfers=True,
        ),
        record_withdrawal=RecordWithdrawalContract(
            schemas=RecordWithdrawalSchemas(status_provider_data=payload_schema(Evidence, "Evidence of a withdrawal."))
        ),
    )
    return build_provider_manifest(PROVIDER_NAME, "Hosted", _DESCRIPTION, version)
