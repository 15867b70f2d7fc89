"""Types shared by providers: controller bindings, identity status and zone policies."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Annotated, Any, Final

from pydantic import ConfigDict, Field, ValidationError

from controllers.api.condition import Condition, Conditions, ConditionStatus, current_condition
from controllers.api.meta import ApiObject, ProviderRef
from controllers.api.zone_class import ZoneClass
from lib.base.model import Model
from lib.kube.objects import ObjectKey

VERSION: Final = "v1alpha1"


@dataclass(frozen=True, slots=True)
class ProviderBinding:
    """The values that tie ZoneClasses to one provider controller.

    The controller handles the ZoneClasses whose `spec.controllerName` is `controller_name`. It accepts only those that
    reference the Provider `provider_name` in `provider_version`.
    """

    controller_name: str
    provider_name: str
    provider_version: str = VERSION

    @classmethod
    def for_provider(cls, provider_name: str) -> ProviderBinding:
        """Return a provider's default binding."""
        return cls(f"{provider_name}/controller", provider_name)

    @property
    def provider(self) -> ProviderRef:
        return ProviderRef(name=self.provider_name, version=self.provider_version)


READY: Final = "Ready"


class IdentityStatus(Model):
    """The status fields that all kinds of identity share: the conditions, and the times of the credential checks."""

    observed_generation: Annotated[
        int | None, Field(ge=0, description="Generation most recently observed by the controller.")
    ] = None
    conditions: Conditions = ()
    last_credential_check_time: Annotated[
        str | None,
        Field(description="When the credential was last checked.", json_schema_extra={"format": "date-time"}),
    ] = None
    next_credential_check_time: Annotated[
        str | None,
        Field(
            description="Approximate time of the next credential check. Absent if none is scheduled.",
            json_schema_extra={"format": "date-time"},
        ),
    ] = None


def identity_key(zone_class: ZoneClass) -> ObjectKey | None:
    """Return the key of the identity that a ZoneClass references, if any."""
    ref = zone_class.spec.identity_ref
    return ObjectKey(zone_class.meta.namespace, ref.name) if ref is not None else None


def identity_condition(identity: ApiObject[Any, Any], kind: str, reason: str, message: str = "") -> Condition:
    """Build an identity's Accepted or Ready condition. It is True only if the reason is Accepted or Ready too."""
    status = ConditionStatus.TRUE if reason == kind else ConditionStatus.FALSE
    generation = identity.meta.generation
    return Condition(type=str(kind), status=status, observed_generation=generation, reason=str(reason), message=message)


class CreationPolicy(StrEnum):
    """Whether a provider may create a zone at its DNS service for a Zone. With Deny, it uses only existing zones."""

    CREATE = "Create"
    DENY = "Deny"


class DeletionPolicy(StrEnum):
    """Whether deleting a Zone or RecordSet also deletes the zone or records at the DNS service, or retains them."""

    DELETE = "Delete"
    RETAIN = "Retain"


RecordDeletionPolicy = Annotated[
    DeletionPolicy,
    Field(
        description=(
            "Whether to Delete (the default) or Retain the records of a RecordSet that is deleted. "
            "With Retain, records are only created, updated and replaced."
        )
    ),
]
RECORD_DELETION_ERROR: Final = (
    "spec.parameters.recordDeletionPolicy: must not be Retain when zoneDeletionPolicy is Delete"
)


def is_ready[SpecT: Model, IdentityStatusT: IdentityStatus](identity: ApiObject[SpecT, IdentityStatusT]) -> bool:
    """Return whether the identity is Ready at its current generation."""
    ready = current_condition(identity, READY)
    return ready is not None and ready.status is ConditionStatus.TRUE


BY_NAME: Final = "(by name)"
"""Stands for the ID of a zone to adopt, if the Zone's domain selects that zone."""


class Payload(Model):
    """The base of the models for provider-specific fields, such as `spec.parameters`. Unknown fields are rejected."""

    model_config = ConfigDict(extra="forbid")


def parse_payload[P: Payload](model: type[P], payload: Mapping[str, Any] | None, field: str) -> P | str:
    """Parse a provider-specific payload into `model`, or return a message that lists its schema errors.

    `field` is the path of the payload, such as `spec.parameters`. The paths in the message start with it.
    """
    try:
        return model.model_validate(payload or {})
    except ValidationError as error:
        paths = (".".join([field, *(str(part) for part in each["loc"])]) for each in error.errors())
        messages = (str(each["msg"]) for each in error.errors())
        return "; ".join(f"{path}: {message}" for path, message in zip(paths, messages, strict=True))


class AdoptionMatch(StrEnum):
    """How closely the records at a DNS service must match a RecordSet for the RecordSet to adopt them.

    Exact requires identical records. Targets also adopts records that differ, for example in their TTL, as long as
    updating them redirects no traffic. Any adopts the records whatever their values are. If the records do not exist,
    Targets and Any create them.
    """

    EXACT = "Exact"
    TARGETS = "Targets"
    ANY = "Any"


class RecordAdoption(Payload):
    """A RecordSet's `spec.adoption`, which requests taking over records that already exist at the DNS service."""

    enabled: Annotated[
        bool,
        Field(description="Whether to adopt an existing record set with the same name, type, TTL and values."),
    ] = False
    match: Annotated[
        AdoptionMatch,
        Field(
            description=(
                "Exact (the default) requires an identical record set. Targets adopts and updates one whose "
                "values or alias target the RecordSet keeps, and creates one that is absent. Any also replaces other values."
            )
        ),
    ] = AdoptionMatch.EXACT


def parse_adoption(payload: Mapping[str, Any] | None) -> AdoptionMatch | None:
    """Return the adoption rule, or None if adoption is disabled or the payload is malformed."""
    try:
        return RecordAdoption.model_validate(payload).match if payload and payload.get("enabled") is True else None
    except ValidationError:
        return None


class ExistingZoneParameters(Payload):
    """The base of the ZoneClass parameters of a provider that neither creates nor deletes zones."""

    record_deletion_policy: RecordDeletionPolicy = DeletionPolicy.DELETE

    @property
    def zone_creation_policy(self) -> CreationPolicy:
        return CreationPolicy.DENY

    @property
    def zone_deletion_policy(self) -> DeletionPolicy:
        return DeletionPolicy.RETAIN
