"""The Provider kind, a static description of a DNS provider's schemas and validation rules."""

from typing import Annotated, Any

from pydantic import Field

from controllers.api.condition import ConditionStatus
from controllers.api.group import PROVIDERS
from controllers.api.meta import ApiObject, make_parser
from controllers.api.schema import structural_schema
from lib.base.model import Model
from lib.zonemodel.records import ALL_TYPES, CORE_TYPES, RecordType
from lib.zonemodel.records.model import ATOMIC_LIST

_MAP_BY_NAME = {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]}


class Logo(Model):
    """The provider's logo."""

    url: Annotated[str, Field(description="URL of the logo image.")]


class Display(Model):
    """Information about the provider for user interfaces."""

    name: Annotated[str, Field(description="Human-readable name of the provider.")]
    description: Annotated[str | None, Field(description="Short description of the provider.")] = None
    logo: Annotated[Logo | None, Field(description="Logo of the provider.")] = None


class IdentityResource(Model):
    """The resource kind that configures the provider's credentials."""

    group: Annotated[str, Field(description="API group of the identity kind.")]
    kind: Annotated[str, Field(description="Name of the identity kind.")]
    scope: Annotated[
        str, Field(description="Must be Namespaced. An identity is in the same namespace as its ZoneClass.")
    ] = "Namespaced"


class ProviderIdentity(Model):
    """The identity that the provider requires."""

    resource: Annotated[
        IdentityResource, Field(description="Resource kind that configures the provider's credentials.")
    ]


class PayloadSchema(Model):
    """The schema of a provider-specific field."""

    open_apiv3_schema: Annotated[
        dict[str, Any],
        Field(alias="openAPIV3Schema", description="OpenAPI v3 schema. Every property must have a description."),
    ]


class ValidationRule(Model):
    """A CEL validation rule. The validated object is available as `self`."""

    rule: Annotated[str, Field(description="CEL expression that must evaluate to true.")]
    message: Annotated[str | None, Field(description="Error message reported when the rule fails.")] = None


class ValidationToggle(Model):
    """A core validation that the provider disables."""

    name: Annotated[str, Field(description="Name of the validation.")]
    when: Annotated[str, Field(description="CEL expression. The validation is skipped when it evaluates to true.")]


class ConditionReason(Model):
    """A provider-specific condition reason."""

    condition_type: Annotated[str, Field(description="Condition type: Accepted or Programmed.")]
    status: Annotated[ConditionStatus, Field(description="Condition status that the reason is reported with.")]
    reason: Annotated[str, Field(description="The reason, in CamelCase.")]
    description: Annotated[str, Field(description="Explanation of when the reason is reported.")]


class ServiceReference(Model):
    """A reference to the Service of a conversion webhook."""

    namespace: Annotated[str, Field(description="Namespace of the Service.")]
    name: Annotated[str, Field(description="Name of the Service.")]
    path: Annotated[str, Field(description="URL path.")] = "/convert"
    port: Annotated[int, Field(ge=1, le=65535, description="Port of the Service.")] = 443


class ClientConfig(Model):
    """The connection settings of a conversion webhook."""

    service: Annotated[ServiceReference, Field(description="Service that hosts the webhook.")]
    ca_bundle: Annotated[
        str, Field(description="Base64-encoded PEM CA bundle used to verify the webhook's certificate.")
    ]


class ConversionWebhook(Model):
    """A webhook that converts payloads."""

    client_config: Annotated[ClientConfig, Field(description="Connection settings of the webhook.")]
    timeout_seconds: Annotated[int, Field(ge=1, le=30, description="Request timeout in seconds.")] = 10


class ToStorage(Model):
    """A conversion to the storage version. Set either cel or webhook. If empty, payloads cannot be converted."""

    cel: Annotated[str | None, Field(description="CEL expression that returns the converted payload.")] = None
    webhook: Annotated[ConversionWebhook | None, Field(description="Webhook that converts the payload.")] = None


class Conversion(Model):
    """How the provider-specific fields of one kind are converted to the Provider's storage version."""

    to_storage: Annotated[ToStorage, Field(description="Conversion to the storage version.")] = ToStorage()


class KindContract(Model):
    """The validation rules and the conversion that a Provider can declare for ZoneClasses, Zones and RecordSets."""

    validation_rules: Annotated[
        tuple[ValidationRule, ...], Field(description="CEL rules that validate the object."), ATOMIC_LIST
    ] = ()
    conversion: Annotated[Conversion | None, Field(description="Conversion of the payload to the storage version.")] = (
        None
    )


class ClaimContract(KindContract):
    """What a Provider can declare for Zones and RecordSets, but not for ZoneClasses: additional condition reasons."""

    additional_condition_reasons: Annotated[
        tuple[ConditionReason, ...], Field(description="Provider-specific condition reasons."), ATOMIC_LIST
    ] = ()


class ZoneClassSchemas(Model):
    """Schemas of ZoneClass payloads."""

    parameters: Annotated[PayloadSchema | None, Field(description="Schema of spec.parameters.")] = None


class ZoneClassContract(KindContract):
    """The schemas and rules for ZoneClasses."""

    schemas: Annotated[ZoneClassSchemas, Field(description="Schemas of provider-specific fields.")] = ZoneClassSchemas()


class ZoneSchemas(Model):
    """Schemas of Zone payloads."""

    adoption: Annotated[PayloadSchema | None, Field(description="Schema of spec.adoption.")] = None
    status_provider_data: Annotated[PayloadSchema | None, Field(description="Schema of status.provider.data.")] = None


class ZoneContract(ClaimContract):
    """The schemas and rules for Zones."""

    schemas: Annotated[ZoneSchemas, Field(description="Schemas of provider-specific fields.")] = ZoneSchemas()
    always_adopts: Annotated[
        bool | None,
        Field(
            description="Whether every Zone takes over a zone that already exists, even without spec.adoption. "
            "If true, allowedZones.adoption of the ZoneClass applies to all Zones."
        ),
    ] = None


class RecordSetSchemas(Model):
    """Schemas of RecordSet payloads."""

    options: Annotated[PayloadSchema | None, Field(description="Schema of spec.options.")] = None
    adoption: Annotated[PayloadSchema | None, Field(description="Schema of spec.adoption.")] = None
    status_provider_data: Annotated[PayloadSchema | None, Field(description="Schema of status.provider.data.")] = None


class RecordSetContract(ClaimContract):
    """The schemas and rules for RecordSets."""

    supported_types: Annotated[
        tuple[RecordType, ...],
        Field(description="Supported record types among A, AAAA, TXT, CNAME, MX, CAA and NS."),
        ATOMIC_LIST,
    ]
    extended_types: Annotated[
        tuple[str, ...] | None,
        Field(
            description='Other supported record types, or "*" for all. Listing TXT, MX or CAA allows spec.rdata for that type.'
        ),
        ATOMIC_LIST,
    ] = None
    escaped_names: Annotated[
        bool | None, Field(description="Whether spec.name can contain the decimal escapes of DNS-SD instance names.")
    ] = None
    schemas: Annotated[RecordSetSchemas, Field(description="Schemas of provider-specific fields.")] = RecordSetSchemas()
    disable_validations: Annotated[
        tuple[ValidationToggle, ...], Field(description="Core validations that the provider disables."), ATOMIC_LIST
    ] = ()

    @property
    def type_names(self) -> str:
        """The supported types, formatted for an error message."""
        return ", ".join(dict.fromkeys((*self.supported_types, *(self.extended_types or ()))))

    def supports(self, record_type: str) -> bool:
        return record_type in self.supported_types if record_type in CORE_TYPES else self.supports_rdata(record_type)

    def supports_rdata(self, record_type: str) -> bool:
        """Return whether the provider accepts `spec.rdata` for a record type."""
        return not {record_type, ALL_TYPES}.isdisjoint(self.extended_types or ())


class ZoneUnitContract(Model):
    """The optional ZoneUnit features that the provider supports, and the rules for RecordSets that share a DNS name."""

    parts: Annotated[
        bool | None,
        Field(
            description="Whether the provider's controller combines several ZoneUnits into one zone. If not, a Zone "
            "has one ZoneUnit, which limits its size."
        ),
    ] = None
    atomic_replacement: Annotated[
        bool | None,
        Field(
            description="Whether the provider replaces records in one step. If true, a RecordSet enters the ZoneUnit "
            "as soon as deletion is requested for the RecordSets that it conflicts with."
        ),
    ] = None
    zone_replacement: Annotated[
        bool | None,
        Field(
            description="Whether the provider serves one Zone per domain and switches to the next without a gap. If "
            "true, a ZoneUnit keeps the records that the next Zone also declares until the ZoneUnit is deleted."
        ),
    ] = None
    places: Annotated[
        bool | None,
        Field(
            description="Whether a Zone can move to the provider. Its controller must treat ZoneUnits with different "
            "spec.zone.place as separate zones, and follow a change of spec.zone.zoneClassRef."
        ),
    ] = None
    keep_records: Annotated[
        bool | None,
        Field(
            description="Whether the provider leaves the zone and its records as they are when a ZoneUnit with "
            "spec.zone.keepRecords is deleted. If not, the deletion of a Zone that asks for this waits."
        ),
    ] = None
    zone_transfers: Annotated[
        bool | None, Field(description="Whether a Zone can set spec.secondary or spec.catalog.")
    ] = None
    disable_validations: Annotated[
        tuple[ValidationToggle, ...], Field(description="Core validations that the provider disables."), ATOMIC_LIST
    ] = ()
    validation_rules: Annotated[
        tuple[ValidationRule, ...],
        Field(description="CEL rules that validate each pair of RecordSets with the same DNS name."),
        ATOMIC_LIST,
    ] = ()


class RecordWithdrawalSchemas(Model):
    """Schemas of RecordWithdrawal payloads."""

    status_provider_data: Annotated[PayloadSchema, Field(description="Schema of status.provider.data.")]


class RecordWithdrawalContract(Model):
    """The schemas for RecordWithdrawals."""

    schemas: Annotated[RecordWithdrawalSchemas, Field(description="Schemas of provider-specific fields.")]


class ProviderVersion(Model):
    """One version of the provider's schemas and rules."""

    name: Annotated[str, Field(description="Name of the version, such as v1alpha1.")]
    served: Annotated[bool, Field(description="Whether objects may reference this version.")]
    storage: Annotated[
        bool, Field(description="Whether ZoneUnits use this version. Must be true for exactly one version.")
    ]
    deprecated: Annotated[bool, Field(description="Whether new objects should use another version.")] = False
    identity: Annotated[
        ProviderIdentity | None,
        Field(description="Identity that the provider requires. Omit it if no credentials are needed."),
    ] = None
    zone_class: Annotated[ZoneClassContract, Field(description="Schemas and rules for ZoneClasses.")] = (
        ZoneClassContract()
    )
    zone: Annotated[ZoneContract, Field(description="Schemas and rules for Zones.")] = ZoneContract()
    record_set: Annotated[RecordSetContract, Field(description="Schemas and rules for RecordSets.")]
    zone_unit: Annotated[
        ZoneUnitContract,
        Field(description="Optional ZoneUnit features, and rules for RecordSets that share a DNS name."),
    ] = ZoneUnitContract()
    record_withdrawal: Annotated[
        RecordWithdrawalContract | None, Field(description="Set if this version supports RecordWithdrawals.")
    ] = None


class ProviderSpec(Model):
    """The description of a DNS provider."""

    display: Annotated[Display, Field(description="Information about the provider for user interfaces.")]
    versions: Annotated[
        tuple[ProviderVersion, ...],
        Field(description="Versions of the provider's schemas and rules.", json_schema_extra=_MAP_BY_NAME),
    ]


class EmptyProviderStatus(Model):
    """A placeholder: Provider has no status."""


type Provider = ApiObject[ProviderSpec, EmptyProviderStatus]
parse_provider = make_parser(ProviderSpec, EmptyProviderStatus)


def build_provider_manifest(name: str, title: str, description: str, version: ProviderVersion) -> dict[str, Any]:
    spec = ProviderSpec(display=Display(name=title, description=description), versions=(version,))
    return {
        "apiVersion": PROVIDERS.api_version,
        "kind": PROVIDERS.kind,
        "metadata": {"name": name},
        "spec": spec.model_dump(mode="json", by_alias=True, exclude_none=True, exclude_defaults=True),
    }


def payload_schema(model: type[Model], description: str) -> PayloadSchema:
    """Return the schema of a provider-specific field, generated from `model` with all of its value constraints."""
    return PayloadSchema(open_apiv3_schema={**structural_schema(model, strict=True), "description": description})


def empty_payload_schema(description: str) -> PayloadSchema:
    return PayloadSchema(open_apiv3_schema={"type": "object", "description": description, "properties": {}})
