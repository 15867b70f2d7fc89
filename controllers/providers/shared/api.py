"""Types shared by providers: controller bindings, identity status and zone policies."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import Annotated, Final, TypeVar

from pydantic import ConfigDict, Field

from controllers.api.condition import Condition, Conditions, ConditionStatus, find_condition
from controllers.api.meta import ApiObject, ProviderRef, SpecT
from controllers.api.provider import ValidationRule
from controllers.api.zone_class import ZoneClass
from kube.objects import ObjectKey
from zonemodel.model import Model

VERSION: Final = "v1alpha1"


@dataclass(frozen=True, slots=True)
class ProviderBinding:
    """The ZoneClass `controllerName` that a controller handles, and the Provider version that it supports."""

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
    """Observed state of a provider identity."""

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


IdentityStatusT = TypeVar("IdentityStatusT", bound=IdentityStatus)


def identity_key(zone_class: ZoneClass) -> ObjectKey | None:
    """Return the key of the identity that a ZoneClass references, if any."""
    ref = zone_class.spec.identity_ref
    return ObjectKey(zone_class.meta.namespace, ref.name) if ref is not None else None


def current_condition(identity: ApiObject[SpecT, IdentityStatusT], condition_type: str) -> Condition | None:
    """Return the condition if it is for the identity's current generation."""
    condition = find_condition(identity.status.conditions, condition_type)
    return condition if condition is not None and condition.observed_generation == identity.meta.generation else None


class CreationPolicy(StrEnum):
    """Whether zones may be created at the provider."""

    CREATE = "Create"
    DENY = "Deny"


class DeletionPolicy(StrEnum):
    """Whether a zone or records at the provider are deleted or retained when their resource is deleted."""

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
PLAIN_NAME_RULE: Final = ValidationRule(
    rule=r"!self.spec.name.contains('\\')",
    message="spec.name: this provider does not support DNS-SD instance names with spaces or other escaped characters",
)
"""For providers whose API spells names in another way than a master file."""

RECORD_DELETION_RULE: Final = ValidationRule(
    rule="!has(self.spec.parameters) || self.spec.parameters.?recordDeletionPolicy.orValue('') != 'Retain'"
    " || self.spec.parameters.?zoneDeletionPolicy.orValue('') != 'Delete'",
    message=RECORD_DELETION_ERROR,
)
"""The admission rule for providers that have both deletion policies. Deleting a zone would delete its retained records."""


def is_ready(identity: ApiObject[SpecT, IdentityStatusT]) -> bool:
    """Return whether the identity is Ready at its current generation."""
    ready = current_condition(identity, READY)
    return ready is not None and ready.status is ConditionStatus.TRUE


class Payload(Model):
    """Base model that rejects unknown fields."""

    model_config = ConfigDict(extra="forbid")
